//! Automation in Rust: *tidy*, which tests the house rules, and the comparison of runs between
//! builds.
//!
//! A rule is a small pure function from files to [`finding::Finding`]s. So a fixture can prove that
//! each rule fails, before the rule is applied to the repository. Rules never run a build and need
//! no git.
//!
//! Not here: the steps of continuous integration (`.ci/run`). Nothing here depends on the other
//! crates, so that a broken crate cannot break its own checks.
//! Read next: the modules in the order of their declaration.

pub mod finding;

pub mod tree;

pub mod tokens;

pub mod manifest;

pub mod rules;

pub mod traces;

pub mod score;
