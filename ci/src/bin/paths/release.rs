//! The crates of one release as rustdoc describes them, and all public paths to their items.

use std::error::Error;
use std::fs;

use serde_json::Value;

/// Users name these crates. Other crates count only as far as these re-export them.
const PUBLIC: [&str; 5] =
    ["squall_checkers", "squall_ctl", "squall_raft", "squall_services", "squall_sim"];

/// Rustdoc's JSON is unstable. With another format, parts could be left out silently.
const FORMAT: u64 = 57;

pub struct Release(Vec<Value>);

/// A path, with its item if one of our crates defines it.
pub type Path<'a> = (String, Option<Item<'a>>);

#[derive(Clone, Copy)]
pub struct Item<'a> {
    pub json: &'a Value,
    /// The crate in which the ids of this item are valid.
    home: &'a Value,
    release: &'a Release,
}

impl Release {
    pub fn read(folder: &str) -> Result<Self, Box<dyn Error>> {
        let mut crates = Vec::new();
        for file in fs::read_dir(folder)? {
            let json: Value = serde_json::from_slice(&fs::read(file?.path())?)?;
            if json["format_version"] != FORMAT {
                return Err(format!(
                    "{folder}: found format {}, expected {FORMAT}",
                    json["format_version"]
                )
                .into());
            }
            crates.push(json);
        }
        Ok(Self(crates))
    }

    /// All public paths, the shortest first.
    pub fn paths(&self) -> Vec<Path<'_>> {
        let mut paths = Vec::new();
        for root in self.0.iter().filter_map(|home| self.item(home, &home["root"].to_string())) {
            if PUBLIC.contains(&root.name()) {
                root.walk(root.name(), &mut paths);
            }
        }
        paths.sort_by_key(|(path, _)| (path.len(), path.clone()));
        paths
    }

    fn item<'a>(&'a self, home: &'a Value, id: &str) -> Option<Item<'a>> {
        Some(Item { json: home["index"].get(id)?, home, release: self })
    }
}

impl<'a> Item<'a> {
    pub fn name(self) -> &'a str {
        text(&self.json["name"])
    }

    /// The kind of the item, and its details.
    pub fn inner(self) -> (&'a str, &'a Value) {
        variant(&self.json["inner"])
    }

    /// The kind and the defining path of an id. The path may lead through private modules.
    pub fn origin(self, id: &Value) -> &'a Value {
        &self.home["paths"][id.to_string()]
    }

    /// The item of an id, in whichever of our crates defines it.
    pub fn find(self, id: &Value) -> Option<Self> {
        self.release.item(self.home, &id.to_string()).or_else(|| {
            let origin = self.origin(id);
            let home = self.release.0.iter().find(|home| {
                home["index"][home["root"].to_string()]["name"] == origin["path"][0]
            })?;
            let mut paths = home["paths"].as_object()?.iter();
            let (id, _) = paths.find(|(_, other)| {
                other["path"] == origin["path"] && other["kind"] == origin["kind"]
            })?;
            self.release.item(home, id)
        })
    }

    pub fn all(self, ids: &'a Value) -> impl Iterator<Item = Self> {
        list(ids).iter().filter_map(move |id| self.find(id))
    }

    fn walk(self, prefix: &str, paths: &mut Vec<Path<'a>>) {
        let inner = self.inner().1;
        for child in self.all(inner.get("variants").unwrap_or(&inner["items"])) {
            let (name, item) = match child.inner() {
                ("use", import) if import["is_glob"] == true => {
                    self.find(&import["id"])
                        .expect("globs name our own modules")
                        .walk(prefix, paths);
                    continue;
                }
                ("use", import) => (text(&import["name"]), self.find(&import["id"])),
                _ => (child.name(), Some(child)),
            };
            let path = format!("{prefix}::{name}");
            if let Some(module) = item.filter(|item| item.inner().0 == "module") {
                module.walk(&path, paths);
            }
            paths.push((path, item));
        }
    }
}

pub fn text(json: &Value) -> &str {
    json.as_str().unwrap_or_default()
}

pub fn list(json: &Value) -> &[Value] {
    json.as_array().map_or(&[], Vec::as_slice)
}

/// The name and the content of an enum's variant.
pub fn variant(json: &Value) -> (&str, &Value) {
    json.as_object()
        .and_then(|object| object.iter().next())
        .map_or((text(json), &Value::Null), |(name, content)| (name, content))
}
