//! The simulator knows the nodes of our engine only as bare nodes, as handles, and below an
//! application. Everything else there works for any system.
//!
//! Not here: the directions between crates ([`super::directions`]).

use crate::finding::Finding;
use crate::tokens::{Token, tokens};
use crate::tree::{File, is_in_simulator};

/// The modules of `squall-raft` with the vocabulary that all systems share.
const SHARED: &[&str] =
    &["process", "types", "hash_encoding", "value_encoding", "digest", "shared"];

/// Shared names in other modules. Released signatures of the simulator have them.
const SHARED_NAMES: &[&str] =
    &["RoleKind", "Configuration", "ConfigurationError", "ConfigError", "Mutant"];

/// The sources that may know the engine, by the start of their paths, each with its reason.
const EXCEPTIONS: &[(&str, &str)] = &[
    ("sim/core/src/systems/engine/", "the engine as a system"),
    ("sim/handles/src/", "the handle as a system"),
    ("sim/harness/src/application/", "a user's state machine runs on the engine"),
    ("sim/src/campaign/bundled.rs", "chooses between bare nodes and handles"),
    ("sim/src/harness/", "the test target of that state machine"),
    ("sim/core/src/deprecated.rs", "released names"),
    ("sim/language/src/scenario/engine.rs", "scenario files have the engine's settings"),
    ("sim/language/src/scenario/check.rs", "the bounds of those settings"),
    (
        "sim/language/src/scenario/fault/message_kind.rs",
        "scenario files name the engine's kinds of messages",
    ),
    (
        "sim/core/src/run/clients/mod.rs",
        "the default type of request in the released `ClientAction`",
    ),
    (
        "sim/core/src/disk/",
        "the trait of a `Volume`, the zeros that a log writes ahead, and the segment in the \
         released `DiskFault::RotIn`",
    ),
    ("sim/core/src/world/fold.rs", "the same zeros, which are hashed by their length"),
    ("sim/src/cli/bugs.rs", "the engine's mutants"),
];

/// Checks that a source of the simulator names neither the engine's nodes nor their system.
/// Re-exports and tests may.
#[must_use]
pub fn knows_no_engine(file: &File) -> Vec<Finding> {
    let is_excepted = EXCEPTIONS.iter().any(|(start, _)| file.path.starts_with(start))
        || file.path.ends_with("tests.rs");
    if !is_in_simulator(&file.path) || !file.has_extension("rs") || is_excepted {
        return Vec::new();
    }

    let code = file.text().split("\n#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let tokens = tokens(code).unwrap_or_default();
    let word = |at: usize| tokens.get(at).map_or("", |token| token.text.as_str());
    let knows = |&(at, token): &(usize, &Token)| match token.text.as_str() {
        // A path has the two tokens `:` between its names.
        "squall_raft" => !SHARED.contains(&word(at + 3)) && !are_shared(&tokens[at..]),
        "systems" => word(at + 3) == "engine" && (at < 5 || word(at - 5) != "pub"),
        _ => false,
    };
    let expected = "a hook of `System`: only `sim/core/src/systems/engine` knows the engine";
    let finding = |(at, token): (usize, &Token)| {
        Finding::new(
            &file.path,
            token.line,
            format!("`{}::{}`", token.text, word(at + 3)),
            expected,
        )
    };
    tokens.iter().enumerate().filter(knows).map(finding).collect()
}

/// Returns whether a path that begins with a crate and a module continues with shared names only.
fn are_shared(path: &[Token]) -> bool {
    let rest = path.get(6..).unwrap_or_default();
    let is_list = rest.first().is_some_and(|token| token.text == "{");
    let names =
        if is_list { rest[1..].split(|token| token.text == "}").next() } else { rest.get(..1) };
    names.is_some_and(|names| {
        names.iter().all(|name| name.text == "," || SHARED_NAMES.contains(&name.text.as_str()))
    })
}
