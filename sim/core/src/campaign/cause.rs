//! The cause of a failure, as far as its message shows it. Failures with one cause are probably one bug.
//!
//! A cause is the property and the message, without everything that differs from run to run. It stays a guess: one bug may
//! have several messages. Not here: sums of failures by cause ([`super::findings`]).

use squall_checkers::violation::Property;

use crate::run::finish::HISTORY;
use crate::system::check_of;

/// The most characters of a cause.
const LENGTH_MAX: usize = 200;

/// The demands on a healed cluster, each by words of its message. A cluster that fails one of them usually fails later ones
/// for the same reason, so the first one counts.
const DEMANDS: [&str; 6] =
    ["no leader", "leaders do not stay", "nothing new is committed", "no outcome", "not answered", "replicas differ"];

/// The cause of a failure with this property and this message.
///
/// ```
/// # use squall_core as squall_sim;
/// use squall_checkers::violation::Property;
/// use squall_sim::campaign::cause::cause;
///
/// let first = cause(Property::ElectionSafety, "nodes 3 and 1 both became leader in term 7");
/// let second = cause(Property::ElectionSafety, "nodes 2 and 5 both became leader in term 12");
/// assert_eq!(first, "election-safety: nodes _ and _ both became leader in term _");
/// assert_eq!(first, second);
/// ```
#[must_use]
pub fn cause(property: Property, message: &str) -> String {
    let check = check_of(message).map(|(check, _)| check);
    let known = match property {
        Property::Liveness => DEMANDS.iter().find(|words| message.contains(**words)).map(|words| (*words).to_owned()),
        Property::Panic => source_line(message),
        Property::Expect => unexpected(message),
        // The message is about the values of one run only.
        Property::Linearizability if check.is_none_or(|check| check == HISTORY) => Some("no order of the operations".to_owned()),
        _ => None,
    };
    format!("{property}: {}", known.unwrap_or_else(|| stable(message)))
}

/// The line of code that panicked. The message of a panic may contain any value, and the line says enough.
fn source_line(message: &str) -> Option<String> {
    let (_, place) = message.rsplit_once(" at ")?;
    let (_, line) = place.rsplit_once(':')?;
    line.parse::<u32>().ok()?;
    Some(format!("at {place}"))
}

/// The cause of a violation where the scenario expects something else. The message quotes the violation.
fn unexpected(message: &str) -> Option<String> {
    let (found, expected) = message.strip_prefix("found a violation of ")?.rsplit_once(", expected ")?;
    let (name, message) = found.split_once(": ")?;
    Some(format!("found {}, expected {expected}", cause(Property::from_name(name)?, message)))
}

/// The first line of a message, with `_` for each number, hash, list and quoted name. Brackets with such details are left out.
fn stable(message: &str) -> String {
    let mut rest = message.lines().next().unwrap_or_default();
    let mut out = String::new();
    while let Some(first) = rest.chars().next() {
        let (part, behind) = rest.split_at(length(rest, first));
        match first {
            '(' if is_detail(part) => out.truncate(out.trim_end().len()),
            '[' | '"' | '`' => out.push('_'),
            _ if is_detail(part) => out.push('_'),
            _ => out.push_str(part),
        }
        rest = behind;
    }
    out.chars().take(LENGTH_MAX).collect()
}

/// The length of the first part of a text: a quoted name, a bracket with its content, a word, or a single character.
fn length(text: &str, first: char) -> usize {
    let end = match first {
        '"' | '`' => text[1..].find(first).map(|at| at + 2),
        '(' | '[' => behind_bracket(text),
        _ if first.is_alphanumeric() => text.find(|c: char| !c.is_alphanumeric()),
        _ => Some(first.len_utf8()),
    };
    end.unwrap_or(text.len())
}

/// The place behind the bracket that a text begins with.
fn behind_bracket(text: &str) -> Option<usize> {
    let mut depth = 0_usize;
    for (at, c) in text.char_indices() {
        match c {
            '(' | '[' => depth += 1,
            ')' | ']' => depth -= 1,
            _ => {}
        }
        if depth == 0 {
            return Some(at + 1);
        }
    }
    None
}

/// True for numbers, hashes and optional values, and for text that contains numbers or quotes.
fn is_detail(part: &str) -> bool {
    part.contains(|c: char| c.is_ascii_digit() || c == '"') || matches!(part, "Some" | "None")
}

#[cfg(test)]
mod tests {
    use squall_checkers::liveness::{EndOfRun, Replica};

    use super::*;

    /// Messages of recorded failures. Those in one row have one cause.
    #[test]
    fn numbers_names_and_hashes_make_no_new_cause() {
        let rows: [(Property, &[&str], &str); 8] = [
            (
                Property::AcknowledgedDurable,
                &[
                    "the disk of node 3 promised term 1 with vote None after it had promised term 1 with vote Some(3)",
                    "the disk of node 4 promised term 5 with vote Some(2) after it had promised term 10 with vote Some(4)",
                ],
                "the disk of node _ promised term _ with vote _ after it had promised term _ with vote _",
            ),
            (
                Property::AcknowledgedDurable,
                &[
                    "node 1 committed index 65 (hash 2ce3ae20011ab6b0) in term 1, but only the disks of nodes [3] have promised it, not those of [1, 2]",
                    "node 4 committed index 19 (hash fadbf3f32266a80d) in term 1, but only the disks of nodes [2, 4] have promised it, not those of [1, 3]",
                ],
                "node _ committed index _ in term _, but only the disks of nodes _ have promised it, not those of _",
            ),
            (
                Property::Recoverability,
                &["node 3 gave up at 3398118047 ns (the log is damaged), although no operation of its disk went wrong"],
                "node _ gave up at _ ns (the log is damaged), although no operation of its disk went wrong",
            ),
            (
                Property::Linearizability,
                &[
                    "key \"k1\": no place for operation 542 of client 3 (get -> \"c5-2.(\", 1..2), of 541 answered operations\nthese 3 ..",
                    "key \"k2\": no place for operation 9 of client 1 (put \"c1-9\" -> ok, 5..7), of 12 answered operations\nit ..",
                ],
                "no order of the operations",
            ),
            (
                Property::Transport,
                &[
                    "found `heartbeat` of term 1 up to index 32 from node 3 at node 5, expected only what was sent",
                    "found `append` of term 7 up to index 2 from node 1 at node 2, expected only what was sent",
                ],
                "found _ of term _ up to index _ from node _ at node _, expected only what was sent",
            ),
            (
                Property::Panic,
                &[
                    "assertion failed: [1, 2] is not sorted at raft/src/core/mod.rs:88",
                    "index out of bounds: the len is 3 but the index is 7 at raft/src/core/mod.rs:88",
                ],
                "at raft/src/core/mod.rs:88",
            ),
            (Property::Panic, &["the thread of the run ended without a result"], "the thread of the run ended without a result"),
            (
                Property::Expect,
                &[
                    "found a violation of monotone: node 3 is in term 2 after it was in term 4, expected a stall",
                    "found a violation of monotone: node 1 is in term 1 after it was in term 9, expected a stall",
                ],
                "found monotone: node _ is in term _ after it was in term _, expected a stall",
            ),
        ];
        for (property, messages, wanted) in rows {
            for message in messages {
                assert_eq!(cause(property, message), format!("{property}: {wanted}"));
            }
        }
    }

    #[test]
    fn different_messages_and_lines_of_code_are_different_causes() {
        let panics = ["no value at raft/src/core/mod.rs:88", "no value at raft/src/core/mod.rs:89", "no value"];
        let others = ["found a run that passed, expected a stall", "found a run that passed, expected progress"];
        let mut causes: Vec<_> = panics.iter().map(|message| cause(Property::Panic, message)).collect();
        causes.extend(others.iter().map(|message| cause(Property::Expect, message)));
        causes.sort_unstable();
        causes.dedup();
        assert_eq!(causes.len(), 5, "{causes:?}");
    }

    /// The words in [`DEMANDS`] are those of the judge.
    #[test]
    fn a_cluster_without_progress_is_known_by_the_first_demand_that_it_fails() {
        let replica = Replica { node: 1, last_index: 9, commit_index: 9, applied_index: 9, digest: 5 };
        let well = EndOfRun {
            leader: Some(1),
            reign_ns: None,
            reign_election_timeouts: 0,
            outside: Vec::new(),
            committed_since_heal: true,
            unanswered: Vec::new(),
            owed: Vec::new(),
            replicas: vec![replica, Replica { node: 2, ..replica }],
            elapsed_ns: 100,
            election_timeout_ns: 10,
            bound_election_timeouts: 10,
        };
        let apart = vec![replica, Replica { node: 2, commit_index: 3, ..replica }];
        let ends = [
            EndOfRun { leader: None, committed_since_heal: false, replicas: apart.clone(), ..well.clone() },
            EndOfRun { reign_ns: Some(3), reign_election_timeouts: 8, unanswered: vec![(1, 2)], ..well.clone() },
            EndOfRun { committed_since_heal: false, unanswered: vec![(1, 2)], ..well.clone() },
            EndOfRun { unanswered: vec![(1, 2), (3, 4)], owed: vec![(1, 1)], ..well.clone() },
            EndOfRun { owed: vec![(1, 7)], replicas: apart.clone(), ..well.clone() },
            EndOfRun { replicas: apart, outside: vec![3], ..well },
        ];
        for (end, words) in ends.iter().zip(DEMANDS) {
            let violation = end.judge().expect_err("something is missing");
            assert_eq!(cause(violation.property, &violation.message), format!("liveness: {words}"), "{violation}");
        }
    }

    #[test]
    fn any_text_has_a_cause() {
        for message in ["", "(", "[[", "\"", "``", ")", "ä(1", "Größe \u{1f980}7", " at :", "found a violation of x, expected "]
        {
            for property in Property::ALL {
                assert!(cause(property, message).starts_with(property.name()), "{message:?}");
            }
        }
        assert!(cause(Property::Stuck, &"ä".repeat(1000)).chars().count() < 300);
    }
}
