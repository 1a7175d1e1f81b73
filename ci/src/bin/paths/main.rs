//! Prints the list of `ci/released/paths`. Each argument is a folder with rustdoc's JSON of all
//! crates of one release.
//!
//! Not here: making the JSON (`ci/released/paths/write`), and the macros that the list calls
//! (`ci/released/paths/src/lib.rs`).
//! Read next: `release`, `syntax`.

mod release;

mod syntax;

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;

use serde_json::Value;

use crate::release::{Item, Release, list, text, variant};
use crate::syntax::Syntax;

/// The traits that the list abbreviates as `Auto`.
const AUTO: [&str; 5] = ["RefUnwindSafe", "Send", "Sync", "Unpin", "UnwindSafe"];

/// Stable Rust cannot name these traits.
const UNSTABLE: [&str; 4] = ["Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin"];

/// The words of each line, by the start of the line and the name of their list.
#[derive(Default)]
struct Lines(BTreeMap<String, BTreeMap<&'static str, BTreeSet<String>>>);

fn main() -> Result<(), Box<dyn Error>> {
    let mut lines = Lines::default();
    for folder in std::env::args().skip(1) {
        let release = Release::read(&folder)?;
        let paths = release.paths();
        for (path, item) in &paths {
            let (module, name) = path.rsplit_once("::").ok_or("found a path without a crate")?;
            lines.add(format!("module!({module}"), "has", name);
            // The types of `squall_ctl` are hidden, and gain a field with each new flag.
            if let Some(item) = item.filter(|_| !path.starts_with("squall_ctl")) {
                lines.add_item(&Syntax { item, paths: &paths, this: "This".to_owned() });
            }
        }
    }
    lines.print();
    Ok(())
}

impl Lines {
    fn add(&mut self, start: String, list: &'static str, word: &str) {
        self.0.entry(start).or_default().entry(list).or_default().insert(word.to_owned());
    }

    /// The result is `None`, here and below, if a user cannot write one of the types. That part is
    /// left out.
    fn add_item(&mut self, syntax: &Syntax<'_>) -> Option<()> {
        let (kind, inner) = syntax.item.inner();
        let generics = &inner["generics"];
        let name =
            format!("{}{}", syntax.name(&syntax.item.json["id"])?, syntax::arguments_of(generics));
        match kind {
            "struct" | "enum" => {
                for block in syntax.item.all(&inner["impls"]) {
                    self.add_impl(syntax, block.inner().1);
                }
                self.add(
                    format!("of!({name} {}", syntax.generics(&[generics], None)?),
                    "matches",
                    &pattern(syntax.item),
                );
            }
            "trait" => {
                for member in syntax.item.all(&inner["items"]) {
                    self.add_call(syntax, generics, Some(&name), member);
                }
            }
            _ => {}
        }
        Some(())
    }

    fn add_impl(&mut self, syntax: &Syntax<'_>, block: &Value) -> Option<()> {
        let (generics, of_trait) = (&block["generics"], &block["trait"]);
        let short = text(&of_trait["path"]).rsplit("::").next()?;
        if !block["blanket_impl"].is_null()
            || block["is_negative"] == true
            || UNSTABLE.contains(&short)
        {
            return None;
        }

        let syntax = &Syntax { this: syntax.of_type(&block["for"])?, ..*syntax };
        // Rustdoc leaves the bounds of the type itself out of the block of an auto trait.
        let mut scope = generics.clone();
        if block["is_synthetic"] == true {
            let own = &syntax.item.inner().1["generics"];
            scope["params"] = own["params"].clone();
            scope["where_predicates"]
                .as_array_mut()?
                .extend_from_slice(list(&own["where_predicates"]));
        }

        let start = format!("of!({} {}", syntax.this, syntax.generics(&[&scope], None)?);
        if of_trait.is_null() {
            for member in syntax.item.all(&block["items"]) {
                let own = &member.inner().1["generics"];
                if syntax::types_of(own).next().is_none()
                    && list(&own["where_predicates"]).is_empty()
                {
                    self.add(start.clone(), "has", member.name());
                } else {
                    self.add_call(syntax, generics, None, member);
                }
            }
        } else if short == "Deserialize" && list(&generics["params"]).len() == 1 {
            self.add(format!("of!({} []", syntax.this), "is", "DeserializeOwned");
        } else {
            // The macro checks a bound in a function of its own, which cannot see the parameters of
            // the block.
            let bound = syntax
                .path(of_trait)
                .filter(|bound| !bound.contains('<') || start.ends_with("[]"))?;
            self.add(
                start,
                "is",
                &bound.replace("'_", "'static").replace("&'static ", "&").replace('&', "&'static "),
            );
        }
        Some(())
    }

    /// Generic methods and the items of traits cannot be named without types, so the line makes a
    /// call.
    fn add_call(
        &mut self,
        syntax: &Syntax<'_>,
        outer: &Value,
        of_trait: Option<&str>,
        method: Item<'_>,
    ) -> Option<()> {
        let (kind, function) = method.inner();
        let owner = of_trait.map_or(syntax.this.clone(), |name| format!("This as {name}"));
        let named =
            syntax::types_of(&function["generics"]).filter(|name| !name.starts_with("impl "));
        let types = syntax::enclosed("::<", &named.map(str::to_owned).collect::<Vec<_>>(), ">");
        let inputs = ('a'..).zip(list(&function["sig"]["inputs"]));
        let inputs: Option<Vec<_>> = inputs
            .map(|(name, input)| Some(format!("{name}: {}", syntax.of_type(&input[1])?)))
            .collect();
        let generics = syntax.generics(&[outer, &function["generics"]], of_trait)?;
        let path = format!("<{owner}>::{}{types}", method.name());
        let callee = match kind {
            "assoc_const" => format!("|| {path}"),
            "assoc_type" => format!("size_of::<&{path}>"),
            _ => path,
        };
        self.0.entry(format!("call!({callee}, ({}) {generics}", inputs?.join(", "))).or_default();
        Some(())
    }

    fn print(self) {
        for (start, lists) in self.0 {
            print!("{start}");
            for (name, mut words) in lists {
                if AUTO.iter().all(|name| words.contains(*name)) {
                    words.retain(|word| !AUTO.contains(&word.as_str()));
                    words.insert("Auto".to_owned());
                }
                words.remove("Self { .. }");
                print!("{}", syntax::enclosed(&format!(" {name}["), &Vec::from_iter(words), "]"));
            }
            println!(");");
        }
    }
}

/// A pattern with all public variants and fields. It is exhaustive wherever a user's pattern can
/// be.
fn pattern(item: Item<'_>) -> String {
    let (kind, inner) = item.inner();
    let is_open = list(&item.json["attrs"]).iter().any(|attribute| attribute == "non_exhaustive");
    if kind == "enum" {
        let rest = (is_open || inner["has_stripped_variants"] == true).then(|| "_".to_owned());
        let variants: Vec<_> = item.all(&inner["variants"]).map(pattern).chain(rest).collect();
        return if variants.is_empty() { "_".to_owned() } else { variants.join(" | ") };
    }

    let name = if kind == "struct" { "Self".to_owned() } else { format!("Self::{}", item.name()) };
    let (form, body) = variant(&inner["kind"]);
    let is_open =
        is_open || body["has_stripped_fields"] == true || list(body).contains(&Value::Null);
    let fields =
        item.all(body.get("fields").unwrap_or(body)).map(|field| format!("{}: _", field.name()));
    let fields: Vec<_> = fields.chain(is_open.then(|| "..".to_owned())).collect();
    match form {
        "tuple" if !is_open => format!("{name}({})", vec!["_"; fields.len()].join(", ")),
        _ if body.is_null() && !is_open => name,
        _ => format!("{name} {{ {} }}", fields.join(", ")),
    }
}
