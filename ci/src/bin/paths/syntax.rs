//! Rustdoc's types and generics as Rust source. The result is `None` for a private type, and for a
//! form that no release has.

use serde_json::Value;

use crate::release::{Item, Path, list, text, variant};

/// The modules of other crates whose names the program has in scope.
const IN_SCOPE: &str = "borrow boxed bytes clone cmp convert de default hash marker ops option \
                        panic result ser string vec";

pub struct Syntax<'a> {
    /// The item whose parts are written.
    pub item: Item<'a>,
    pub paths: &'a [Path<'a>],
    /// The type that `Self` means.
    pub this: String,
}

impl Syntax<'_> {
    /// The shortest public path of an id.
    pub fn name(&self, id: &Value) -> Option<String> {
        let origin: Vec<_> = list(&self.item.origin(id)["path"]).iter().map(text).collect();
        match origin[..] {
            [home, ..] if home.starts_with("squall") => {
                let wanted = self.item.find(id)?.json;
                let mut paths = self
                    .paths
                    .iter()
                    .filter(|(_, item)| item.is_some_and(|item| std::ptr::eq(item.json, wanted)));
                paths.next().map(|(path, _)| path.clone())
            }
            [_, "fmt", name @ ("Debug" | "Display")] => Some(name.to_owned()),
            [_, module, .., name] if IN_SCOPE.split(' ').any(|known| known == module) => {
                Some(name.to_owned())
            }
            // These crates define their items in private modules, and export them from the first
            // level.
            ["std" | "core" | "alloc", module, .., name] => Some(format!("std::{module}::{name}")),
            [home @ ("tokio" | "futures_core"), module, .., name] => {
                Some(format!("{home}::{module}::{name}"))
            }
            _ => None,
        }
    }

    pub fn path(&self, path: &Value) -> Option<String> {
        Some(self.name(&path["id"])? + &self.arguments(&path["args"])?)
    }

    pub fn of_type(&self, json: &Value) -> Option<String> {
        let (kind, inner) = variant(json);
        Some(match kind {
            "generic" if inner == "Self" => self.this.clone(),
            "generic" | "primitive" | "lifetime" => text(inner).to_owned(),
            "type" => self.of_type(inner)?,
            "const" => text(&inner["expr"]).to_owned(),
            "resolved_path" => self.path(inner)?,
            "tuple" => {
                format!("({})", each(inner, |part| Some(self.of_type(part)? + ","))?.join(" "))
            }
            "slice" => format!("[{}]", self.of_type(inner)?),
            "array" => format!("[{}; {}]", self.of_type(&inner["type"])?, text(&inner["len"])),
            "impl_trait" => format!("impl {}", self.bounds(inner)?),
            "dyn_trait" => format!(
                "dyn {}",
                each(&inner["traits"], |one| self.path(&one["trait"]))?.join(" + ")
            ),
            "borrowed_ref" => {
                let lifetime =
                    inner["lifetime"].as_str().map(|name| format!("{name} ")).unwrap_or_default();
                let (mutable, to) = (
                    if inner["is_mutable"] == true { "mut " } else { "" },
                    self.of_type(&inner["type"])?,
                );
                format!(
                    "&{lifetime}{mutable}{}",
                    if to.contains('+') { format!("({to})") } else { to }
                )
            }
            "qualified_path" => {
                let (owner, name) = (self.of_type(&inner["self_type"])?, text(&inner["name"]));
                let is_short = inner["trait"]["path"] == "" && !owner.contains(':');
                if is_short {
                    format!("{owner}::{name}")
                } else {
                    format!("<{owner} as {}>::{name}", self.path(&inner["trait"])?)
                }
            }
            _ => return None,
        })
    }

    /// `[parameters] where[bounds]`. The methods of a trait get the parameter `This`.
    pub fn generics(&self, all: &[&Value], of_trait: Option<&str>) -> Option<String> {
        let mut parameters = Vec::from_iter(of_trait.map(|name| format!("This: {name}")));
        for parameter in all.iter().flat_map(|generics| list(&generics["params"])) {
            let name = text(&parameter["name"]);
            match variant(&parameter["kind"]) {
                ("const", inner) => {
                    parameters.push(format!("const {name}: {}", self.of_type(&inner["type"])?))
                }
                (_, inner) if inner["is_synthetic"] == true => {}
                (_, inner) if list(&inner["bounds"]).is_empty() => parameters.push(name.to_owned()),
                (_, inner) => {
                    parameters.push(format!("{name}: {}", self.bounds(&inner["bounds"])?))
                }
            }
        }

        parameters.sort_by_key(|parameter| !parameter.starts_with('\''));
        let mut bounds = Vec::new();
        for predicate in all.iter().flat_map(|generics| list(&generics["where_predicates"])) {
            let inner = variant(predicate).1;
            bounds.push(format!(
                "{}: {}",
                self.of_type(&inner["type"])?,
                self.bounds(&inner["bounds"])?
            ));
        }
        Some(format!("[{}]{}", parameters.join(", "), enclosed(" where[", &bounds, "]")))
    }

    fn bounds(&self, bounds: &Value) -> Option<String> {
        let bound = |bound: &Value| match variant(bound) {
            ("outlives", lifetime) => Some(text(lifetime).to_owned()),
            (_, inner) if inner["modifier"] == "maybe" => Some("?Sized".to_owned()),
            (_, inner) => {
                let lifetimes =
                    each(&inner["generic_params"], |one| Some(text(&one["name"]).to_owned()))?;
                Some(enclosed("for<", &lifetimes, "> ") + &self.path(&inner["trait"])?)
            }
        };
        Some(each(bounds, bound)?.join(" + "))
    }

    fn arguments(&self, arguments: &Value) -> Option<String> {
        let (kind, inner) = variant(arguments);
        if kind == "parenthesized" {
            let output = if inner["output"].is_null() {
                String::new()
            } else {
                format!(" -> {}", self.of_type(&inner["output"])?)
            };
            return Some(format!(
                "({}){output}",
                each(&inner["inputs"], |input| self.of_type(input))?.join(", ")
            ));
        }

        let constraint = |one: &Value| match variant(&one["binding"]) {
            ("constraint", bounds) => {
                Some(format!("{}: {}", text(&one["name"]), self.bounds(bounds)?))
            }
            (_, equal) => Some(format!("{} = {}", text(&one["name"]), self.of_type(equal)?)),
        };
        Some(enclosed(
            "<",
            &[
                each(&inner["args"], |one| self.of_type(one))?,
                each(&inner["constraints"], constraint)?,
            ]
            .concat(),
            ">",
        ))
    }
}

/// The names of all parameters, as `<'a, T>`.
pub fn arguments_of(generics: &Value) -> String {
    enclosed(
        "<",
        &Vec::from_iter(list(&generics["params"]).iter().map(|one| text(&one["name"]).to_owned())),
        ">",
    )
}

/// The names of the parameters that are not lifetimes.
pub fn types_of(generics: &Value) -> impl Iterator<Item = &str> {
    list(&generics["params"])
        .iter()
        .map(|one| text(&one["name"]))
        .filter(|name| !name.starts_with('\''))
}

/// A list in brackets, or nothing if it is empty.
pub fn enclosed(open: &str, parts: &[String], close: &str) -> String {
    if parts.is_empty() { String::new() } else { format!("{open}{}{close}", parts.join(", ")) }
}

fn each(json: &Value, write: impl Fn(&Value) -> Option<String>) -> Option<Vec<String>> {
    list(json).iter().map(write).collect()
}
