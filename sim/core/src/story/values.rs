//! Follows the values that a failure names through commands, answers, messages, files and printed
//! lines.
//!
//! The simulator does not know a user's formats. So a value is any word of the failure that few
//! events have.

use std::collections::{BTreeMap, BTreeSet};

use super::chronicle::{Entry, Kind};

/// A word in more events is no value of one operation.
const MENTIONS_MAX: usize = 60;

/// The bytes that an excerpt has of the beginning of a text, and of its end. In HTTP, these are the
/// request and the body.
const HEAD_BYTES: usize = 50;
const TAIL_BYTES: usize = 80;

/// A number after one of these words is the simulator's own.
const OWN_NUMBERS: [&str; 11] =
    ["operation", "client", "node", "entry", "index", "term", "port", "to", "at", "these", "code"];

/// The beginning and the end of some bytes, if they are text.
#[must_use]
pub fn excerpt(bytes: &[u8]) -> Option<String> {
    let (head, rest) = bytes.split_at(bytes.len().min(HEAD_BYTES));
    let (middle, tail) = rest.split_at(rest.len().saturating_sub(TAIL_BYTES));
    let is_text =
        |part: &[u8]| part.iter().all(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace());
    let shown = |part: &[u8]| part.escape_ascii().to_string().replace("\\\"", "\"");
    match (is_text(head) && !head.is_empty(), is_text(tail)) {
        (false, _) => None,
        (true, false) => Some(format!("{}...", shown(head))),
        (true, true) => Some(format!(
            "{}{}{}",
            shown(head),
            if middle.is_empty() { "" } else { "..." },
            shown(tail)
        )),
    }
}

/// For each entry that mentions a blamed value, the number of entries with the rarest such value.
pub(super) fn mentions(
    entries: &[Entry],
    message: &str,
    is_meant: &dyn Fn(usize) -> bool,
) -> BTreeMap<usize, usize> {
    let (blamed, mut places) = (values(message), BTreeMap::<&str, Vec<usize>>::new());
    // The arrival of a message says all that its sending does.
    let counts = |entry: &Entry| match entry.kind {
        Kind::Sent { fate, .. } => !fate.arrives(),
        kind => !matches!(
            kind,
            Kind::Fault
                | Kind::Condition
                | Kind::Client
                | Kind::DiskDone
                | Kind::Started
                | Kind::Stopped
        ),
    };
    for (at, entry) in
        entries.iter().enumerate().filter(|(at, entry)| counts(entry) && is_meant(*at))
    {
        values(&entry.text)
            .intersection(&blamed)
            .for_each(|value| places.entry(value).or_default().push(at));
    }

    let mut rarest = BTreeMap::new();
    for places in places.values().filter(|places| places.len() <= MENTIONS_MAX) {
        for at in places {
            rarest
                .entry(*at)
                .and_modify(|count: &mut usize| *count = places.len().min(*count))
                .or_insert(places.len());
        }
    }
    rarest
}

/// The words of a text that have a digit, or stand alone in quotes, and its whole commands.
fn values(text: &str) -> BTreeSet<&str> {
    let is_of_word = |sign: char| sign.is_alphanumeric() || matches!(sign, '-' | '_' | '.');
    let words = text.split("\\n").flat_map(|line| line.split(|sign| !is_of_word(sign)));
    let words = Vec::from_iter(words.filter(|word| !word.is_empty()));
    let is_name = |word: &str| word.len() == 2 && word.starts_with(['n', 'c']);
    let is_own = |at: usize| {
        at > 0 && OWN_NUMBERS.contains(&words[at - 1])
            || matches!(words.get(at + 1), Some(&("bytes" | "answered")))
            || is_name(words[at])
    };

    let numbered = (0..words.len())
        .filter(|at| words[*at].contains(|sign: char| sign.is_ascii_digit()) && !is_own(*at));
    let quoted = text
        .split('"')
        .skip(1)
        .step_by(2)
        .filter(|inside| !inside.is_empty() && inside.chars().all(is_of_word));
    numbered.map(|at| words[at]).chain(quoted).chain(text.split('`').skip(1).step_by(2)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_numbers_of_the_simulator_are_no_values() {
        let found = values(
            r#"n1 <- n2 data from port 7 to 8, 12 bytes: PUT "tea" c3-67\n41, operation 5 of client 2"#,
        );
        assert_eq!(Vec::from_iter(found), ["41", "c3-67", "tea"]);
    }

    #[test]
    fn an_excerpt_has_the_body_after_long_headers() {
        let text = excerpt(format!("PUT /k\r\n{}\r\n\r\n\"v7\"", "x".repeat(300)).as_bytes())
            .expect("text");
        assert!(
            text.starts_with("PUT /k") && text.ends_with("\"v7\"") && text.len() < 150,
            "{text}"
        );
        assert_eq!(excerpt(&[0, 1]), None);
    }
}
