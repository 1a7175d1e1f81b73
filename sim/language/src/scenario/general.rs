//! `engine: Anything`: every setting with the values of the column `general` of its table.
//!
//! The settings are written into the text before it is parsed, because they contain
//! [choices](super::choices). Lines stay as they are.
//! Not here: the fault and the event `Anything`, which a plan draws ([`crate::plan::draw`]).

use std::fmt::Write as _;

use super::engine::Engine;
use super::text::Text;

/// The name of the bundled scenario that draws every setting and every fault.
pub const GENERAL: &str = "general";

const NAME: &str = "Anything";

/// The text with all settings that `engine: Anything` or `engine: Anything(..)` does not name.
pub(super) fn spell_out(text: &str) -> String {
    let scanned = Text::new(text);
    let tokens = scanned.tokens();
    let is_meant = |at: &usize| {
        [2, 1, 0].map(|before| scanned.says(tokens[at - before])) == ["engine", ":", NAME]
    };
    let Some(at) = (2..tokens.len()).find(is_meant) else { return text.to_owned() };

    let has_fields = scanned.punct(at + 1) == Some('(');
    let fields = if has_fields { scanned.items(at + 1) } else { Vec::new() };
    let mut rest = String::new();
    for (name, values) in Engine::general() {
        if fields.iter().all(|field| scanned.says(tokens[field.start]) != name) {
            // Writing into a string cannot fail.
            let _ = write!(rest, "{name}: {values}, ");
        }
    }

    let (name, before) = (tokens[at], &text[..tokens[at].start]);
    if !has_fields {
        return format!("{before}({rest}){}", &text[name.end..]);
    }

    // The rest follows the given fields, so that these keep their columns.
    let last = fields.last().map_or(at + 1, |field| field.end.max(field.start + 1) - 1);
    let (end, comma) =
        (tokens[last].end, if fields.is_empty() || rest.is_empty() { "" } else { ", " });
    format!(
        "{before}{}{}{comma}{}{}",
        " ".repeat(NAME.len()),
        &text[name.end..end],
        rest.trim_end_matches(", "),
        &text[end..]
    )
}
