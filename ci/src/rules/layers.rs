//! The permitted dependencies between the modules of one crate, which the compiler does not check.
//!
//! Not here: those between crates ([`super::directions`]).

use crate::finding::Finding;
use crate::tokens::{Token, closing, tokens};
use crate::tree::File;

/// A folder, the name of its module, and its layers from the top down. The modules of one layer may
/// use each other.
const LAYERS: &[(&str, &str, &str)] = &[
    (
        "raft/src/server/",
        "server",
        "compiled > handle > cluster > listener > requests > peers > shared_node > queues > client \
         > network > native > stores > limits > files > connecting > wire > env > pace stats tap > \
         halted outstanding",
    ),
    // A system and its run call each other, and both ask the fault model.
    (
        "sim/core/src/",
        "crate",
        "systems > runner story > run system fault_model > arena > world > network disk > events \
         clock",
    ),
];

/// Checks that a source uses no higher layer. Tests may, and so may the re-exports that keep
/// released paths.
#[must_use]
pub fn uses_lower_layers(file: &File) -> Vec<Finding> {
    let Some((folder, root, layers)) =
        LAYERS.iter().find(|(folder, ..)| file.path.starts_with(folder))
    else {
        return Vec::new();
    };
    let Some(inner) = file.path[folder.len()..].strip_suffix(".rs") else { return Vec::new() };
    let module: Vec<&str> = inner.trim_end_matches("/mod").split('/').collect();
    let layer_of = |name: &str| {
        layers.split('>').position(|layer| layer.split_whitespace().any(|it| it == name))
    };
    let Some(own) = layer_of(module[0]).filter(|_| !module.contains(&"tests")) else {
        return Vec::new();
    };

    let code = file.text().split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let tokens = tokens(code).unwrap_or_default();
    let relative = vec!["super"; module.len()].join(" : : ");
    let named = [root, relative.as_str()].into_iter().flat_map(|root| names_below(&tokens, root));

    let expected = format!("a layer below `{}`; `ci/src/rules/layers.rs` has the order", module[0]);
    named
        .filter(|name| layer_of(&name.text).is_some_and(|layer| layer < own))
        .map(|name| {
            Finding::new(&file.path, name.line, format!("`{}`", name.text), expected.clone())
        })
        .collect()
}

/// The names that follow a path, except in re-exports.
fn names_below<'a>(tokens: &'a [Token], path: &str) -> Vec<&'a Token> {
    let pattern = format!("{path} : :");
    let mut names = Vec::new();
    for start in crate::tokens::find(tokens, &pattern) {
        let mut before = tokens[..start]
            .iter()
            .rev()
            .map(|token| token.text.as_str())
            .skip_while(|text| [":", "crate"].contains(text));
        if (before.next(), before.next()) == (Some("use"), Some("pub")) {
            continue;
        }

        let next = start + pattern.split(' ').count();
        match tokens.get(next) {
            Some(list) if list.text == "{" => names.extend(&tokens[next..closing(tokens, next)]),
            name => names.extend(name),
        }
    }
    names
}
