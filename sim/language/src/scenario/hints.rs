//! Hints for people who are used to other formats: comments with `#`, other quotes, or a number
//! instead of a node.
//!
//! Hints appear only in errors. The parser accepts only the forms of the guide. Not here: names
//! from other tools (`words.rs`).

use super::lists;
use super::text::{Kind, Text, Token};

/// Names that are followed by a target: fields, and faults whose only value is a target.
pub(super) const TARGETED: &[&str] = &[
    "Kill",
    "PowerLoss",
    "Pause",
    "Suspend",
    "Renew",
    "Snapshot",
    "voter",
    "learner",
    "without",
    "StallDisk",
    "Campaign",
    "HandOver",
    "Members",
    "LyingFsync",
    "WipeDisk",
    "ReorderDisk",
    "Isolate",
    "Not",
    "LoseTail",
    "Reinitialize",
    "voters",
    "Anything",
    "Restart",
    "Upgrade",
    "Rollback",
    "Restore",
    "Revive",
    "Unmount",
    "Stranger",
    "CutClients",
    "who",
    "from",
    "to",
    "with",
];

/// The correct form of a token that is valid nowhere.
pub(super) fn anywhere(text: &Text<'_>, token: Token) -> Option<String> {
    let says = text.says(token);
    let is_dashes = || {
        says == "-"
            && text
                .token(token.end)
                .is_some_and(|next| next.start == token.end && text.says(next) == "-")
    };

    match says.chars().next()? {
        '#' | ';' => Some("a comment with `//` in front".to_owned()),
        '-' if is_dashes() => Some("a comment with `//` in front".to_owned()),
        '\'' => Some(format!("\"{}\", in double quotes", says.trim_matches('\''))),
        '\u{2018}'..='\u{201f}' | '\u{ab}' | '\u{bb}' | '`' => {
            Some("plain double quotes, as in \"150ms\"".to_owned())
        }
        '\u{a0}' | '\u{200b}'..='\u{200d}' | '\u{2060}' | '\u{feff}' => {
            Some("a plain space: this one cannot be seen".to_owned())
        }
        _ => None,
    }
}

/// The correct form of a value in place of a name.
pub(super) fn for_name(text: &Text<'_>, token: Token) -> Option<String> {
    let at = text.tokens().partition_point(|other| other.start < token.start);
    let wants = text.says(*text.tokens().get(at.checked_sub(2)?)?);
    let says = text.says(token);
    let bare = says.trim_matches('"');
    let is_number = !bare.is_empty() && bare.bytes().all(|byte| byte.is_ascii_digit());
    match token.kind {
        _ if (TARGETED.contains(&wants) || is_in_list(text, at)) && is_number => {
            Some(format!("`Node({bare})`"))
        }
        Kind::Punct('[') if TARGETED.contains(&wants) => {
            Some("one target, such as `Node(1)`".to_owned())
        }
        Kind::Punct('(') if wants == "when" => {
            Some("a trigger, such as `Between(\"1s\", \"2s\")`".to_owned())
        }
        Kind::Number | Kind::Text if wants == "when" && is_number => {
            Some(format!("`At(\"{bare}s\")`, with a unit"))
        }
        Kind::Number | Kind::Text if wants == "when" => Some(format!("`At(\"{bare}\")`")),
        Kind::Text => Some(format!("`{bare}`, a name without quotes")),
        _ => None,
    }
}

/// True if the token at this position begins an item of a list of targets.
fn is_in_list(text: &Text<'_>, at: usize) -> bool {
    text.calls(lists::NAME).any(|name| text.items(name + 2).iter().any(|item| item.start == at))
}

/// The expectation for a value of a field, if it says more than the form of the field's type.
pub(super) fn for_value(text: &Text<'_>, token: Token) -> Option<String> {
    let at = text.tokens().partition_point(|other| other.start < token.start);
    let colon = (1..at).rev().find(|before| text.punct(*before) == Some(':'))?;
    let is_negative = text.says(token).trim_start_matches('"').starts_with('-');
    (is_negative && text.says(text.tokens()[colon - 1]) == "by").then(|| {
        "a duration without a sign, such as \"1s\": clocks jump only forward, because nodes read a \
         monotonic clock"
            .to_owned()
    })
}
