//! No stream makes the checker panic, and the same stream gets the same verdict twice.

use proptest::prelude::*;
use proptest::test_runner::RngAlgorithm;
use squall_checkers::raft::{Claim, Observation, RaftChecker, Refusal, Role};

/// Mostly small numbers, so that events refer to each other, and the extremes.
fn number() -> impl Strategy<Value = u64> {
    prop_oneof![
        6 => 0u64..6,
        1 => Just(u64::MAX),
        1 => Just(u64::MAX - 1),
        1 => 0u64..200,
        1 => any::<u64>()
    ]
}

fn role() -> impl Strategy<Value = Role> {
    prop_oneof![Just(Role::Follower), Just(Role::Candidate), Just(Role::Leader)]
}

fn observation() -> impl Strategy<Value = Observation> {
    let (n, v) = (number, || proptest::option::of(number()));
    prop_oneof![
        (n(), n(), n(), v(), n(), n()).prop_map(
            |(node, boot, term, vote, last_index, last_hash)| Observation::Started {
                node,
                boot,
                term,
                vote,
                last_index,
                last_hash
            }
        ),
        n().prop_map(|node| Observation::Stopped { node }),
        (n(), n()).prop_map(|(node, term)| Observation::Term { node, term }),
        (n(), n(), role()).prop_map(|(node, term, role)| Observation::Role { node, term, role }),
        (n(), n(), n()).prop_map(|(node, term, candidate)| Observation::Vote {
            node,
            term,
            candidate
        }),
        (n(), n(), n(), n()).prop_map(|(node, index, term, hash)| Observation::Append {
            node,
            index,
            term,
            hash
        }),
        (n(), n()).prop_map(|(node, last_index)| Observation::Truncate { node, last_index }),
        (n(), n(), n()).prop_map(|(node, term, index)| Observation::Commit { node, term, index }),
        (n(), n(), n()).prop_map(|(node, index, digest)| Observation::Apply {
            node,
            index,
            digest
        }),
        (n(), n(), n(), n()).prop_map(|(node, index, session, sequence)| {
            Observation::SessionApply { node, index, session, sequence }
        }),
        (n(), n(), n(), n()).prop_map(|(node, index, term, hash)| Observation::DurableAppend {
            node,
            index,
            term,
            hash
        }),
        (n(), n()).prop_map(|(node, last_index)| Observation::DurableTruncate { node, last_index }),
        (n(), n(), v()).prop_map(|(node, term, vote)| Observation::DurableVote {
            node,
            term,
            vote
        }),
        (n(), n(), n()).prop_map(|(node, term, candidate)| Observation::VoteSent {
            node,
            term,
            candidate
        }),
        (n(), n(), n()).prop_map(|(node, term, index)| Observation::AckSent { node, term, index }),
    ]
}

fn claim() -> impl Strategy<Value = Claim> {
    let n = number;
    let why = prop_oneof![
        Just(Refusal::Impossible),
        Just(Refusal::ContradictsCommitted),
        Just(Refusal::ForTheLeader)
    ];
    prop_oneof![
        (n(), n(), n(), n()).prop_map(|(node, to, term, commit)| Claim::Append {
            node,
            to,
            term,
            commit
        }),
        (n(), n(), n(), n()).prop_map(|(node, to, term, commit)| Claim::Heartbeat {
            node,
            to,
            term,
            commit
        }),
        (n(), n(), n(), n()).prop_map(|(node, to, last_term, last_index)| Claim::PreVoteRequest {
            node,
            to,
            last_term,
            last_index
        }),
        (n(), n(), n(), n(), n()).prop_map(|(node, to, term, last_term, last_index)| {
            Claim::VoteRequest { node, to, term, last_term, last_index }
        }),
        (n(), n(), n()).prop_map(|(node, to, term)| Claim::VoteGranted { node, to, term }),
        (n(), n(), n(), n()).prop_map(|(node, to, term, index)| Claim::LogsMatch {
            node,
            to,
            term,
            index
        }),
        (n(), n(), n(), n(), n(), n()).prop_map(
            |(node, to, term, index, hint_term, hint_index)| Claim::LogsDiffer {
                node,
                to,
                term,
                index,
                hint_term,
                hint_index
            }
        ),
        (n(), n(), n()).prop_map(|(node, from, term)| Claim::Handled {
            node,
            from,
            term,
            what: "vote"
        }),
        (n(), n(), n(), why).prop_map(|(node, from, term, why)| Claim::Refused {
            node,
            from,
            term,
            what: "append",
            why
        }),
        (n(), n(), n()).prop_map(|(node, applied, due)| Claim::Answered { node, applied, due }),
    ]
}

/// Appends that fit the log, so that the stream also makes progress.
fn fitting(last: &mut [u64; 3], node: u64, term: u64) -> Observation {
    let last = &mut last[super::story::position(node % 3)];
    *last += 1;
    Observation::Append { node: node % 3, index: *last, term, hash: *last * 1_000 + term }
}

proptest! {
    // Each alternative that is drawn seeds a generator of its own. With ChaCha that takes most of
    // the time.
    #![
        proptest_config(
            ProptestConfig { rng_algorithm: RngAlgorithm::XorShift, ..squall_effort::cases(512) }
        )
    ]

    #[test]
    fn nothing_panics_and_the_last_evidence_is_the_event(
        stream in proptest::collection::vec((observation(), claim()), 0..200),
    ) {
        let mut checker = RaftChecker::new(&[0, 1, 2]);
        let mut twin = RaftChecker::new(&[2, 1, 0, 0]);
        let mut last = [0; 3];
        for (event, (observation, claim)) in (0u64..).zip(stream) {
            let verdict = checker.judge_claim(event, event, &claim);
            prop_assert_eq!(&verdict, &twin.judge_claim(event, event, &claim));
            let judged =
                verdict.err().and_then(|violation| Some(violation.evidence.last()?.what.clone()));
            prop_assert!(judged.is_none_or(|judged| judged == claim.to_string()));
            let helped = if event % 4 == 0 {
                fitting(&mut last, observation.node(), 1)
            } else { observation };
            let verdict = checker.observe(event, event, &helped);
            prop_assert_eq!(&verdict, &twin.observe(event, event, &helped));
            twin = if event % 16 == 0 { checker.clone() } else { twin };
            if let Err(violation) = verdict {
                let last = violation.evidence.last().unwrap();
                prop_assert_eq!((last.event, last.node), (event, helped.node()));
                prop_assert!(violation.evidence.is_sorted_by_key(|evidence| evidence.event));
            }
        }
    }
}
