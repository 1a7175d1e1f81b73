//! The rules and their list.
//!
//! A new rule needs a function here, and a fixture in `tests/tidy` that it refuses.
//!
//! Not here: rules that clippy and rustc already have (`clippy.toml`, the workspace's lints). Some
//! rules exist in both places. An `expect` can silence clippy, but only a change of this crate can
//! silence tidy.

use crate::finding::Finding;
use crate::tree::{File, Tree};

pub mod sources;

pub mod words;

pub mod determinism;

pub mod directions;

pub mod layers;

pub mod systems;

pub mod manifests;

pub mod modules;

pub mod scenarios;

pub mod text;

pub mod links;

pub mod workflows;

/// Checks one file. A file that does not concern the rule gives no findings.
type FileRule = fn(&File) -> Vec<Finding>;

/// Checks all files together.
type TreeRule = fn(&Tree) -> Vec<Finding>;

const FILE_RULES: &[FileRule] = &[
    sources::is_rust,
    sources::opens_with_doc,
    sources::is_short,
    sources::is_narrow,
    words::uses_common_terms,
    sources::runs_its_tests,
    sources::seeds_its_property_tests,
    sources::has_no_idle_assertions,
    sources::is_finished,
    sources::selects_in_order,
    determinism::is_deterministic,
    determinism::has_no_floats,
    directions::uses_allowed_crates,
    directions::depends_on_allowed_crates,
    layers::uses_lower_layers,
    systems::knows_no_engine,
    manifests::inherits_lints,
    manifests::checks_overflow,
    manifests::keeps_default_members,
    manifests::keeps_mutants_apart,
    manifests::draws_from_seeds_only,
    manifests::names_no_registry,
    scenarios::opens_with_story,
    text::has_no_machine_path,
    text::has_no_registry_host,
    text::builds_no_bare_workspace,
    workflows::only_calls_the_script,
];

const TREE_RULES: &[TreeRule] = &[
    determinism::has_no_stale_edges,
    manifests::dependencies_are_explained,
    modules::have_one_form,
    scenarios::are_not_listed_in_code,
    scenarios::are_found_by_the_build,
    scenarios::records_are_small,
    links::resolve,
];

/// The findings of all rules, sorted by path and line.
#[must_use]
pub fn check(tree: &Tree) -> Vec<Finding> {
    let of_files =
        tree.files.iter().flat_map(|file| FILE_RULES.iter().flat_map(move |rule| rule(file)));
    let mut findings: Vec<_> =
        of_files.chain(TREE_RULES.iter().flat_map(|rule| rule(tree))).collect();
    findings.sort();
    findings
}
