//! The permitted dependencies between the crates, checked in manifests and in sources.
//!
//! Sources are checked too, because a doc link or a fully qualified path often comes before a
//! dependency in the manifest.

use crate::finding::Finding;
use crate::manifest::Manifest;
use crate::tokens::Kind;
use crate::tree::File;

/// The folder of each crate, and the workspace crates on which it may depend.
const ALLOWED: &[(&str, &[&str])] = &[
    ("checkers", &[]),
    // This entry comes before `raft`, which contains its folder. It is a separate workspace, so
    // that only a fuzzer builds it.
    ("raft/fuzz", &["squall-raft"]),
    // Likewise. Its tests name itself, to turn the program on. That program reads the folders of
    // commit logs.
    ("raft/ctl", &["squall-raft", "squall-checkers", "squall-ctl", "squall-services"]),
    // Likewise. Its tests name itself, to turn the services on, and put them under the storm.
    ("raft/services", &["squall-raft", "squall-checkers", "squall-services", "squall-sim"]),
    // Likewise. They test the engine from outside and from inside.
    ("raft/tests", &["squall-raft"]),
    ("raft/unit", &[]),
    ("raft", &[]),
    // The crates of the simulator, from the bottom up.
    ("sim/allocator", &[]),
    ("sim/entropy", &["squall-raft"]),
    ("sim/language", &["squall-raft", "squall-checkers", "squall-entropy"]),
    ("sim/core", &["squall-raft", "squall-checkers", "squall-entropy", "squall-language"]),
    (
        "sim/handles",
        &["squall-raft", "squall-checkers", "squall-entropy", "squall-language", "squall-core"],
    ),
    ("sim/harness", BELOW_HARNESS),
    ("sim/unit", BELOW_HARNESS),
    ("sim/linux", &["squall-raft", "squall-entropy", "squall-core"]),
    // Its tests name itself, to turn the harness on.
    (
        "sim",
        &[
            "squall-raft",
            "squall-ctl",
            "squall-checkers",
            "squall-allocator",
            "squall-entropy",
            "squall-language",
            "squall-core",
            "squall-handles",
            "squall-harness",
            "squall-linux",
            "squall-sim",
        ],
    ),
    // This entry comes before `ci`, which contains its folder. It measures the product.
    ("ci/peers", &["squall-raft"]),
    // Likewise. Its findings stand without Squall, and its adapters use the simulator as any user
    // does.
    ("ci/engines/findings", &[]),
    ("ci/engines", &["squall-sim"]),
    // Likewise. It measures the handle beside etcd.
    ("ci/etcd", &["squall-raft", "squall-services"]),
    // Likewise. It has the services as programs.
    ("ci/programs", &["squall-raft", "squall-services"]),
    // Likewise. The tests of all crates use it.
    ("ci/effort", &[]),
    // Likewise. It judges mutants of the engine.
    ("ci/storm", &["squall-sim"]),
    // Likewise. It runs the engine beside its last release.
    ("ci/upgrade", &["squall-raft"]),
    // Likewise. It names the released paths.
    (
        "ci/released/paths",
        &["squall-raft", "squall-ctl", "squall-services", "squall-checkers", "squall-sim"],
    ),
    ("ci", &[]),
];

const BELOW_HARNESS: &[&str] = &[
    "squall-raft",
    "squall-checkers",
    "squall-entropy",
    "squall-language",
    "squall-core",
    "squall-handles",
];

/// The seeds and the effort of tests. It depends on none of our crates, so the tests of each one
/// may use it.
const EFFORT: &str = "squall-effort";

/// Simulators that override libc in every binary that links them.
const ONLY_IN_SIM: &[&str] = &["madsim", "madsim-tokio", "turmoil"];

/// Checks that no table of a manifest contains a forbidden dependency on a workspace crate.
#[must_use]
pub fn depends_on_allowed_crates(file: &File) -> Vec<Finding> {
    let Some(folder) = file.path.strip_suffix("/Cargo.toml") else { return Vec::new() };
    let manifest = match Manifest::parse(file.text()) {
        Ok(manifest) => manifest,
        Err((line, message)) => return vec![Finding::new(&file.path, line, message, "TOML")],
    };

    let Some(allowed) = allowed(folder) else {
        let expected = "a crate that the directions of `ci/src/rules/directions.rs` name";
        return vec![Finding::new(
            &file.path,
            1,
            format!("the unknown crate `{folder}`"),
            expected,
        )];
    };

    let forbidden = manifest.dependencies().into_iter().filter(|dependency| {
        let ours = dependency.package.starts_with("squall") || dependency.path.is_some();
        let is_for_tests =
            dependency.package == EFFORT && dependency.table.ends_with("dev-dependencies");
        (ours && !is_for_tests && !allowed.contains(&dependency.package.as_str()))
            || bound_to_sim(folder, &dependency.package)
    });

    let found = |dependency: &crate::manifest::Dependency| {
        format!("`{}` in [{}]", dependency.package, dependency.table)
    };
    forbidden
        .map(|dependency| {
            Finding::new(&file.path, dependency.line, found(&dependency), expected(folder, allowed))
        })
        .collect()
}

/// Checks that a source names no workspace crate on which its own crate may not depend.
#[must_use]
pub fn uses_allowed_crates(file: &File) -> Vec<Finding> {
    let Some(folder) = folder(&file.path).filter(|_| file.has_extension("rs")) else {
        return Vec::new();
    };
    let Some(allowed) = allowed(folder) else { return Vec::new() };

    let own = format!("squall-{}", folder.rsplit('/').next().unwrap_or(folder));
    let tokens = file.tokens().unwrap_or_default();
    let forbidden = tokens.iter().enumerate().filter(|(at, token)| {
        let package = token.text.replace('_', "-");
        let is_path = tokens.get(at + 1).is_some_and(|next| next.text == ":" || next.text == ";");
        let ours = package.starts_with("squall-")
            && package != own
            && package != EFFORT
            && !allowed.contains(&package.as_str());
        token.kind == Kind::Word && is_path && (ours || bound_to_sim(folder, &package))
    });

    let finding = |token: &crate::tokens::Token| {
        Finding::new(&file.path, token.line, format!("`{}`", token.text), expected(folder, allowed))
    };
    forbidden.map(|(_, token)| finding(token)).collect()
}

/// The crate to which a file belongs.
fn folder(path: &str) -> Option<&'static str> {
    let holds = |folder: &str| path.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'));
    ALLOWED.iter().map(|(folder, _)| *folder).find(|folder| holds(folder))
}

fn allowed(folder: &str) -> Option<&'static [&'static str]> {
    ALLOWED.iter().find(|(name, _)| *name == folder).map(|(_, allowed)| *allowed)
}

fn bound_to_sim(folder: &str, package: &str) -> bool {
    !matches!(folder, "sim" | "sim/core" | "sim/unit") && ONLY_IN_SIM.contains(&package)
}

fn expected(folder: &str, allowed: &[&str]) -> String {
    match allowed {
        [] => format!(
            "that `{folder}` depends on nothing in the workspace and on no simulator, tests \
             included"
        ),
        _ => {
            format!("that `{folder}` depends, in the workspace, on {} only", allowed.join(" and "))
        }
    }
}
