//! Rules for every Rust source: its first line, its length, and no unfinished parts.
//!
//! Read next: `determinism`, the rules that depend on the crate.

use crate::finding::Finding;
use crate::tokens::{Kind, closing, find};
use crate::tree::File;

/// A longer file should be split, because it contains a part that deserves its own name.
pub const LINES_MAX: usize = 1_000;

/// The same as `max_width` in `rustfmt.toml`.
const COLUMNS_MAX: usize = 100;

/// Checks that a source can be split into tokens. Other rules would find nothing in it.
#[must_use]
pub fn is_rust(file: &File) -> Vec<Finding> {
    if !file.has_extension("rs") {
        return Vec::new();
    }
    match &file.text {
        Ok(_) => file
            .tokens()
            .err()
            .map(|line| Finding::new(&file.path, line, "no Rust", "tokens"))
            .into_iter()
            .collect(),
        Err(offset) => {
            vec![Finding::new(&file.path, 1, format!("no UTF-8 at byte {offset}"), "UTF-8")]
        }
    }
}

/// Checks that the first line describes the file.
#[must_use]
pub fn opens_with_doc(file: &File) -> Vec<Finding> {
    let first = file.text().lines().next().unwrap_or("");
    if !file.has_extension("rs")
        || first.strip_prefix("//!").is_some_and(|rest| !rest.trim().is_empty())
    {
        return Vec::new();
    }
    let expected = "`//!` and what the file is, what it is not, and what to read next";
    vec![Finding::new(&file.path, 1, format!("`{first}`"), expected)]
}

/// Checks that no source is longer than [`LINES_MAX`].
#[must_use]
pub fn is_short(file: &File) -> Vec<Finding> {
    let lines = file.text().lines().count();
    if !file.has_extension("rs") || lines <= LINES_MAX {
        return Vec::new();
    }
    vec![Finding::new(
        &file.path,
        lines,
        format!("{lines} lines"),
        format!("at most {LINES_MAX}: split it by concern"),
    )]
}

/// Checks the width of lines, because rustfmt wraps neither comments, strings nor macros.
///
/// Tables and code blocks in comments may be wider, and so may literals whose line breaks count.
#[must_use]
pub fn is_narrow(file: &File) -> Vec<Finding> {
    if !file.has_extension("rs") || file.path.starts_with("ci/released/") {
        return Vec::new();
    }
    let is_verbatim =
        |text: &str| text.starts_with(['r', 'b']) || text.replace("\\\n", "").contains('\n');
    let literals = file
        .tokens()
        .unwrap_or_default()
        .iter()
        .filter(|token| token.kind == Kind::Literal && is_verbatim(&token.text));
    let verbatim = Vec::from_iter(literals.map(|it| it.line..it.line + it.text.lines().count()));

    let (mut findings, mut is_in_block) = (Vec::new(), false);
    for (line, number) in file.text().lines().zip(1..) {
        let comment = line
            .trim_start()
            .strip_prefix("//")
            .unwrap_or_default()
            .trim_start_matches(['/', '!', ' ']);
        is_in_block ^= comment.starts_with("```");
        let is_exempt = is_in_block
            || comment.starts_with('|')
            || verbatim.iter().any(|lines| lines.contains(&number));

        let columns = line.chars().count();
        if columns > COLUMNS_MAX && !is_exempt {
            let expected = format!("at most {COLUMNS_MAX}");
            findings.push(Finding::new(&file.path, number, format!("{columns} columns"), expected));
        }
    }
    findings
}

/// Checks for tests that do not run, or that pass when something panics. They assert nothing.
#[must_use]
pub fn runs_its_tests(file: &File) -> Vec<Finding> {
    if !file.has_extension("rs") {
        return Vec::new();
    }
    let tokens = file.tokens().unwrap_or_default();
    let expected = "a test that runs and asserts; a long one takes its size from `squall_effort`";
    let mut findings = Vec::new();
    for start in find(tokens, "# [") {
        let attribute = &tokens[start..=closing(tokens, start + 1)];
        for token in attribute
            .iter()
            .filter(|token| matches!(token.text.as_str(), "ignore" | "should_panic"))
        {
            findings.push(Finding::new(
                &file.path,
                token.line,
                format!("`#[{}]`", token.text),
                expected,
            ));
        }
    }

    // The harness shows users which of their own tests it skips.
    let is_of_users = file.path.starts_with("sim/src/harness/");
    for start in find(tokens, "with_ignored_flag").into_iter().filter(|_| !is_of_users) {
        findings.push(Finding::new(
            &file.path,
            tokens[start].line,
            "`with_ignored_flag`",
            expected,
        ));
    }
    findings.extend(ignored_examples(file));
    findings
}

/// Examples in documentation are tests too.
fn ignored_examples(file: &File) -> Vec<Finding> {
    let fences = file.text().lines().enumerate().filter_map(|(number, line)| {
        let doc = line
            .trim_start()
            .strip_prefix("///")
            .or_else(|| line.trim_start().strip_prefix("//!"))?;
        let words = doc.trim_start().strip_prefix("```")?;
        let bad = words
            .split(',')
            .map(str::trim)
            .find(|word| matches!(*word, "ignore" | "should_panic"))?;
        Some((number + 1, bad))
    });
    let expected = "an example that runs, or ```text";
    fences
        .map(|(line, bad)| Finding::new(&file.path, line, format!("```{bad}"), expected))
        .collect()
}

/// Checks that each property test takes its seed from `squall_effort`. Otherwise it would draw one
/// at a desk, too.
#[must_use]
pub fn seeds_its_property_tests(file: &File) -> Vec<Finding> {
    if !file.has_extension("rs") {
        return Vec::new();
    }
    let tokens = file.tokens().unwrap_or_default();
    let is_seeded = |part| !find(part, "squall_effort : : cases|seeded").is_empty();

    let blocks = find(tokens, "proptest ! {")
        .into_iter()
        .filter(|at| !is_seeded(&tokens[*at..=closing(tokens, at + 2)]));
    let runners = find(tokens, "TestRunner : : new").into_iter().filter(|_| !is_seeded(tokens));
    let unseeded = blocks.chain(runners).chain(find(tokens, "TestRunner : : default"));
    let expected = "a configuration from `squall_effort::cases`";
    unseeded
        .map(|at| {
            Finding::new(
                &file.path,
                tokens[at].line,
                "a property test with a random seed",
                expected,
            )
        })
        .collect()
}

/// Checks for debug assertions in the crates that the tests compile without them.
#[must_use]
pub fn has_no_idle_assertions(file: &File) -> Vec<Finding> {
    const WITHOUT: [&str; 4] =
        ["checkers/src/", "sim/core/src/", "sim/handles/src/", "sim/harness/src/"];
    if !file.has_extension("rs") || !WITHOUT.iter().any(|folder| file.path.starts_with(folder)) {
        return Vec::new();
    }
    let tokens = file.tokens().unwrap_or_default();
    let starts = find(tokens, "debug_assert|debug_assert_eq|debug_assert_ne !").into_iter();
    let expected = "`assert!`, because no simulated run has the debug assertions of this crate";
    starts
        .map(|at| {
            Finding::new(&file.path, tokens[at].line, format!("`{}!`", tokens[at].text), expected)
        })
        .collect()
}

/// Checks that no source contains a placeholder for missing code.
#[must_use]
pub fn is_finished(file: &File) -> Vec<Finding> {
    if !file.has_extension("rs") {
        return Vec::new();
    }
    let tokens = file.tokens().unwrap_or_default();
    let starts = find(tokens, "todo|unimplemented|dbg !").into_iter();
    starts
        .map(|at| {
            Finding::new(
                &file.path,
                tokens[at].line,
                format!("`{}!`", tokens[at].text),
                "finished code",
            )
        })
        .collect()
}

/// Checks every `select!` for `biased`. Without it, the order comes from a random source without a
/// seed.
#[must_use]
pub fn selects_in_order(file: &File) -> Vec<Finding> {
    if !file.has_extension("rs") {
        return Vec::new();
    }
    let tokens = file.tokens().unwrap_or_default();
    let unordered = find(tokens, "select !").into_iter().filter(|at| {
        let opens =
            tokens.get(at + 2).is_some_and(|token| matches!(token.text.as_str(), "{" | "(" | "["));
        opens && tokens.get(at + 3).is_none_or(|token| token.text != "biased")
    });
    let expected = "`biased;` first: without it the order is drawn at random";
    unordered.map(|at| Finding::new(&file.path, tokens[at].line, "`select!`", expected)).collect()
}
