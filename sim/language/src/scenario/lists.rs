//! Lists of targets in their short form: `[Node(4), Node(5)]` stands for
//! `Each([Node(4), Node(5)])`.
//!
//! ron cannot read either a name or a list in one place. So the name is inserted into the text
//! before it is parsed, and errors are moved back to their places in the file. Not here: the rules
//! for lists ([`super::check`]).

use serde::de::DeserializeOwned;

use super::error::{ScenarioError, parse_own};
use super::hints::TARGETED;
use super::text::{Place, Text};

/// The name of a list of targets.
pub(super) const NAME: &str = "Each";

/// Parses a scenario that has no choices, or a part of one.
pub(super) fn parse<T: DeserializeOwned>(file: &str, text: &str) -> Result<T, ScenarioError> {
    let scanned = Text::new(text);
    let insertions = insertions(&scanned);
    let mut long = text.to_owned();
    for (offset, inserted) in insertions.iter().rev() {
        long.insert_str(*offset, inserted);
    }
    parse_own(file, &long, "a scenario").or_else(|error| {
        let mut offset = Text::new(&long).offset(Place { line: error.line, column: error.column });
        for (at, inserted) in &insertions {
            if (*at..at + inserted.len()).contains(&offset) {
                // This field takes no list, and the error about the list itself says so.
                return parse_own(file, text, "a scenario");
            }
            if *at < offset {
                offset -= inserted.len();
            }
        }
        Err(if insertions.is_empty() {
            error
        } else {
            ScenarioError::at(file, &scanned, offset, error.found, error.expected)
        })
    })
}

/// The texts that make the long form, each with its byte offset, in ascending order.
fn insertions(text: &Text<'_>) -> Vec<(usize, String)> {
    let tokens = text.tokens();
    let is_list =
        |at: &usize| text.punct(*at) == Some('[') && TARGETED.contains(&text.says(tokens[*at - 2]));
    let mut insertions = Vec::new();
    for open in (2..tokens.len()).filter(is_list) {
        insertions.push((tokens[open].start, format!("{NAME}(")));
        insertions.push((tokens[text.skip_value(open) - 1].end, ")".to_owned()));
    }
    insertions.sort();
    insertions
}
