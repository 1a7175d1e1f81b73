//! Checks that a plan in a file is the recorded one, for files of any release.
//!
//! A record holds the hash of its plan's canonical text at the time of recording. Later releases
//! add fields, so the canonical text of the same plan is longer today. The hash is therefore
//! computed from the tokens in the file, laid out as [`Plan::to_ron`](super::Plan::to_ron) does it.
//! Comments, layout and later fields make no difference.

use squall_raft::hash_encoding::Sink as _;

use crate::entropy::v1::Fold;
use crate::scenario::Path;
use crate::scenario::text::{Kind, Text};

/// Lists with one line per entry. Never remove a name, because the layout of records depends on it.
const LISTS: [&str; 4] = ["clocks", "faults", "clients", "operations"];

/// True if the text of the plan at a path has this hash.
#[doc(hidden)]
pub fn has_hash(text: &Text<'_>, path: &Path, hash: u64) -> bool {
    let plan = canonical(&text.value(path));
    [by_blocks(plan.as_bytes()), by_words(plan.as_bytes())].contains(&hash)
}

/// The hash of a plan's text.
#[doc(hidden)]
pub fn by_blocks(text: &[u8]) -> u64 {
    let mut fold = Fold::new();
    fold.bytes(text);
    fold.value()
}

/// The hash of a plan's text, as in the first records.
fn by_words(text: &[u8]) -> u64 {
    let mut fold = Fold::new();
    fold.u64(text.len() as u64);
    for word in text.chunks(8) {
        let mut eight = [0; 8];
        eight[..word.len()].copy_from_slice(word);
        fold.u64(u64::from_le_bytes(eight));
    }
    fold.value()
}

#[doc(hidden)]
pub fn canonical(tokens: &[(Kind, &str)]) -> String {
    let is_close = |at: usize| matches!(tokens.get(at), Some((Kind::Punct(')' | ']' | '}'), _)));
    let is_list = |at: usize| {
        at == 0 || at > 1 && tokens[at - 1].1 == ":" && LISTS.contains(&tokens[at - 2].1)
    };
    let mut out = String::new();

    // One flag per open bracket: true if its entries have lines of their own.
    let mut open: Vec<bool> = Vec::new();
    for (at, (kind, text)) in tokens.iter().enumerate() {
        match kind {
            Kind::Punct('(' | '[' | '{') => {
                open.push(is_list(at));
                out += text;
                if is_list(at) && !is_close(at + 1) {
                    new_line(&mut out, &open);
                }
            }
            Kind::Punct(')' | ']' | '}') => {
                if open.pop() == Some(true) {
                    out += if out.ends_with('[') { "" } else { "," };
                    new_line(&mut out, &open);
                }
                out += text;
            }
            Kind::Punct(',') if is_close(at + 1) => {}
            Kind::Punct(',') if open.last() == Some(&true) => {
                out += text;
                new_line(&mut out, &open);
            }
            Kind::Punct(',' | ':') => {
                out += text;
                out.push(' ');
            }
            _ => out += text,
        }
    }
    out + "\n"
}

fn new_line(out: &mut String, open: &[bool]) {
    out.push('\n');
    open.iter().filter(|has_lines| **has_lines).for_each(|_| out.push_str("    "));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hash_of(text: &str) -> u64 {
        by_blocks(text.as_bytes())
    }

    #[test]
    fn comments_and_layout_do_not_count_and_every_value_does() {
        let plan = "(\n    seed: 7,\n    engine: (heartbeat: \"50ms\", limits: (a: 1)),\n    \
                    clients: [\n    ],\n)\n";
        let says = |text: &str| has_hash(&Text::new(text), &Path::new(), hash_of(plan));
        assert!(says(plan));
        assert!(says(
            "(seed:7,/* mine */engine:(heartbeat:\"50ms\",limits:(a:1,),),clients:[]) // so"
        ));
        for (from, to) in
            [("7", "8"), ("50ms", "50 ms"), ("a: 1", "b: 1"), ("limits", "limit"), ("seed: 7,", "")]
        {
            assert!(!says(&plan.replace(from, to)), "{from} -> {to}");
        }
    }
}
