//! A migration: the cause of a failure of which only the message is left, as in a record.
//!
//! It knows the wording of the releases up to 52b872dc, and does not follow later changes. Only
//! released functions call it. Commands take the cause from the run, and run a record again to
//! learn its cause.

use squall_checkers::liveness::Demand;
use squall_checkers::violation::Property;

use crate::system::{Cause, Symptom, Template};

/// The demands on a healed cluster, each with words of its released message. The first one counts.
const DEMANDS: [(Demand, &str); 6] = [
    (Demand::Leader, "no leader"),
    (Demand::Tenure, "leaders do not stay"),
    (Demand::Commit, "nothing new is committed"),
    (Demand::Outcomes, "no outcome"),
    (Demand::Answers, "not answered"),
    (Demand::EqualReplicas, "replicas differ"),
];

/// The cause of a failure with this property and this message.
///
/// ```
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
    of_released_message(property, message).to_string()
}

pub(super) fn of_released_message(property: Property, message: &str) -> Cause {
    let check = check(message);
    let symptom = match property {
        Property::Liveness => DEMANDS
            .iter()
            .find(|(_, words)| message.contains(words))
            .map(|(demand, _)| Symptom::Unmet(*demand)),
        Property::Panic => source_line(message),
        Property::Expect if message.starts_with("found a run") => {
            Some(Symptom::MissingEnd(Template::of(message)))
        }
        Property::Expect => other_end(message),
        Property::Linearizability if check.is_none_or(|check| check == "history") => {
            Some(Symptom::WrongAnswer)
        }
        _ => None,
    };

    Cause {
        property,
        check: check.map(str::to_owned),
        symptom: symptom.unwrap_or_else(|| Symptom::Rule(Template::of(message))),
    }
}

/// The name of the check with which a message begins.
fn check(message: &str) -> Option<&str> {
    message
        .strip_prefix("check ")?
        .split_once(": ")
        .map(|(name, _)| name)
        .filter(|name| !name.contains(' '))
}

/// The line of code with which the message of a panic ends.
fn source_line(message: &str) -> Option<Symptom> {
    let (_, place) = message.rsplit_once(" at ")?;
    let (_, line) = place.rsplit_once(':')?;
    line.parse::<u32>().ok()?;
    Some(Symptom::PanicAt(place.to_owned()))
}

/// The violation that a message quotes, and the end that the scenario expects instead.
fn other_end(message: &str) -> Option<Symptom> {
    let (found, expected) =
        message.strip_prefix("found a violation of ")?.rsplit_once(", expected ")?;
    let (name, message) = found.split_once(": ")?;
    Some(Symptom::OtherEnd(
        Box::new(of_released_message(Property::from_name(name)?, message)),
        expected.to_owned(),
    ))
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
                    "the disk of node 3 promised term 1 with vote None after it had promised term \
                     1 with vote Some(3)",
                    "the disk of node 4 promised term 5 with vote Some(2) after it had promised \
                     term 10 with vote Some(4)",
                ],
                "the disk of node _ promised term _ with vote _ after it had promised term _ with \
                 vote _",
            ),
            (
                Property::AcknowledgedDurable,
                &[
                    "node 1 committed index 65 (hash 2ce3ae20011ab6b0) in term 1, but only the \
                     disks of nodes [3] have promised it, not those of [1, 2]",
                    "node 4 committed index 19 (hash fadbf3f32266a80d) in term 1, but only the \
                     disks of nodes [2, 4] have promised it, not those of [1, 3]",
                ],
                "node _ committed index _ in term _, but only the disks of nodes _ have promised \
                 it, not those of _",
            ),
            (
                Property::Recoverability,
                &["node 3 gave up at 3398118047 ns (the log is damaged), although no \
                     operation of \
                   its disk went wrong"],
                "node _ gave up at _ ns (the log is damaged), although no operation of its disk \
                 went wrong",
            ),
            (
                Property::Linearizability,
                &[
                    "key \"k1\": no place for operation 542 of client 3 (get -> \"c5-2.(\", 1..2), \
                     of 541 answered operations\nthese 3 ..",
                    "key \"k2\": no place for operation 9 of client 1 (put \"c1-9\" -> ok, 5..7), \
                     of 12 answered operations\nit ..",
                ],
                "no order of the operations",
            ),
            (
                Property::Transport,
                &[
                    "found `heartbeat` of term 1 up to index 32 from node 3 at node 5, expected \
                     only what was sent",
                    "found `append` of term 7 up to index 2 from node 1 at node 2, expected only \
                     what was sent",
                ],
                "found _ of term _ up to index _ from node _ at node _, expected only what was \
                 sent",
            ),
            (
                Property::Panic,
                &[
                    "assertion failed: [1, 2] is not sorted at raft/src/core/mod.rs:88",
                    "index out of bounds: the len is 3 but the index is 7 at \
                     raft/src/core/mod.rs:88",
                ],
                "at raft/src/core/mod.rs:88",
            ),
            (
                Property::Panic,
                &["the thread of the run ended without a result"],
                "the thread of the run ended without a result",
            ),
            (
                Property::Expect,
                &[
                    "found a violation of monotone: node 3 is in term 2 after it was in term 4, \
                     expected a stall",
                    "found a violation of monotone: node 1 is in term 1 after it was in term 9, \
                     expected a stall",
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
        let panics = [
            "no value at raft/src/core/mod.rs:88",
            "no value at raft/src/core/mod.rs:89",
            "no value",
        ];
        let others = [
            "found a run that passed, expected a stall",
            "found a run that passed, expected progress",
        ];
        let mut causes: Vec<_> =
            panics.iter().map(|message| cause(Property::Panic, message)).collect();
        causes.extend(others.iter().map(|message| cause(Property::Expect, message)));
        causes.sort_unstable();
        causes.dedup();
        assert_eq!(causes.len(), 5, "{causes:?}");
    }

    #[test]
    fn a_released_message_names_its_check_and_its_first_demand() {
        let message = "check settling: 40 election timeouts after everything was healed, 1 \
                       operation has no outcome; replicas differ";
        let Cause { check: name, symptom, .. } = of_released_message(Property::Liveness, message);
        assert_eq!(
            (name.as_deref(), symptom),
            (Some("settling"), Symptom::Unmet(Demand::Outcomes))
        );
        assert_eq!(check("check the disk: it is full"), None);
    }

    #[test]
    fn a_cluster_without_progress_is_known_by_the_first_demand_that_it_fails() {
        let replica =
            Replica { node: 1, last_index: 9, commit_index: 9, applied_index: 9, digest: 5 };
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
            EndOfRun {
                leader: None,
                committed_since_heal: false,
                replicas: apart.clone(),
                ..well.clone()
            },
            EndOfRun {
                reign_ns: Some(3),
                reign_election_timeouts: 8,
                unanswered: vec![(1, 2)],
                ..well.clone()
            },
            EndOfRun { committed_since_heal: false, unanswered: vec![(1, 2)], ..well.clone() },
            EndOfRun { unanswered: vec![(1, 2), (3, 4)], owed: vec![(1, 1)], ..well.clone() },
            EndOfRun { owed: vec![(1, 7)], replicas: apart.clone(), ..well.clone() },
            EndOfRun { replicas: apart, outside: vec![3], ..well },
        ];

        for (end, (demand, words)) in ends.iter().zip(DEMANDS) {
            assert_eq!(end.first_unmet(), Some(demand));
            assert_eq!(
                cause(Property::Liveness, &format!("at 7 ns, {words}")),
                format!("liveness: {words}")
            );
        }
    }

    #[test]
    fn any_text_has_a_cause() {
        for message in [
            "",
            "(",
            "[[",
            "\"",
            "``",
            ")",
            "ä(1",
            "Größe \u{1f980}7",
            " at :",
            "found a violation of x, expected ",
        ] {
            for property in Property::ALL {
                assert!(cause(property, message).starts_with(property.name()), "{message:?}");
            }
        }
        assert!(cause(Property::Stuck, &"ä".repeat(1000)).chars().count() < 300);
    }
}
