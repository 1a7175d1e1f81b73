//! The state machine by itself: a state that was restored from its pieces continues as the original
//! does.

use std::time::Duration;

use proptest::prelude::*;
use squall_raft::types::ClusterId;
use squall_raft::{Applying, Epoch, Machine};
use squall_services::objects::{
    Answer, Command, Keys, LeaseId, Objects, Op, Range, Revision, Settings, Txn,
};

fn op() -> impl Strategy<Value = Op> {
    let key = || (0..40_u8).prop_map(|key| [key]);
    // Long values fill several chunks.
    let value = || prop_oneof![Just(0), Just(30_000)].prop_map(|length| vec![7; length]);
    prop_oneof![
        6 => (key(), value()).prop_map(|(key, value)| Op::put(key, value)),
        2 => (key(), value(), 1..4_u64)
            .prop_map(|(key, value, lease)| Op::put_with_lease(key, value, LeaseId(lease))),
        1 => (0..40_u8).prop_map(|first| Op::delete(Keys::between([first], [first + 4]))),
        1 => (1..60_u64).prop_map(
            |revision| Op::range(Range::new(Keys::all()).keys_only().at(Revision(revision)))
        ),
    ]
}

fn command() -> impl Strategy<Value = Command> {
    prop_oneof![
            20 => prop::collection::vec(op(), 1..4)
                .prop_map(|ops| Command::Txn(ops.into_iter().fold(Txn::new(), Txn::then))),
            2 => (0..60_u64).prop_map(|revision| Command::Compact(Revision(revision))),
            2 => Just(Command::Grant(Duration::from_secs(1))),
            1 => (1..4_u64).prop_map(|lease| Command::Renew(LeaseId(lease))),
    2 => (0..3_u64, 1..6_u64)
        .prop_map(|(from_ns, stamp)| Command::Tick { from_ns, to_ns: from_ns + 1, stamp }),
            1 => (1..6_u64).prop_map(|stamp| Command::Expire(vec![stamp])),
            1 => (0..30_u64).prop_map(
                |revisions| Command::Configure(Settings::default().with_history(revisions, 200_000))
            ),
        ]
}

fn encoded(objects: &Objects) -> Vec<u8> {
    let mut bytes = Vec::new();
    ciborium::into_writer(objects, &mut bytes).unwrap();
    bytes
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..squall_effort::cases(48) })]

    #[test]
    fn pieces_keep_the_state_of_their_moment(
        commands in prop::collection::vec(command(), 120), moment in 0..120_usize
    ) {
        let (at, mut original, mut restored) =
            (Applying::default(), Objects::default(), Objects::default());
        let (before, behind) = commands.split_at(moment);
        before.iter().for_each(|command| drop(original.apply(command.clone(), &at)));
        let pieces = original.pieces();
        let answers =
            Vec::from_iter(behind.iter().map(|command| original.apply(command.clone(), &at)));
        for piece in pieces {
            prop_assert!(encoded(&piece).len() < 200_000);
            restored.merge(ciborium::from_reader(&encoded(&piece)[..]).unwrap()).unwrap();
        }
        for (command, answer) in behind.iter().zip(answers) {
            prop_assert_eq!(restored.apply(command.clone(), &at), answer);
        }
        prop_assert_eq!(restored.usage(), original.usage());
        prop_assert!(encoded(&restored) == encoded(&original));

        // Nothing of the past stays behind a compaction.
        for command in [
            Command::Configure(Settings::default().with_history(0, 0)),
            Command::Txn(Txn::new().then(Op::put("last", "")))
        ] {
            original.apply(command, &at).unwrap();
        }
        prop_assert_eq!(original.usage().history_bytes, 0);
    }
}

#[test]
fn each_restore_of_one_backup_has_its_own_numbers() {
    let restored = |epochs: &[(u64, u64)]| {
        let (at, mut objects) = (Applying::default(), Objects::default());
        objects.apply(Command::Txn(Txn::new().then(Op::put("kept", ""))), &at).unwrap();
        for (cluster, began) in epochs {
            objects
                .apply(
                    Objects::after_restore(&Epoch::new(
                        ClusterId(*cluster),
                        Duration::from_secs(*began),
                    ))
                    .unwrap(),
                    &at,
                )
                .unwrap();
        }
        let (usage, ttl) = (objects.usage(), Duration::from_secs(1));
        assert_eq!((usage.oldest, usage.keys), (usage.revision, 1));
        assert_eq!(
            objects.apply(Command::Grant(ttl), &at),
            Ok(Answer::Granted(LeaseId(usage.revision.0 + 1), ttl))
        );
        usage.revision.0
    };

    assert_eq!(
        [restored(&[(7, 5)]), restored(&[(8, 6)]), restored(&[(7, 5), (7, 5)])],
        [5_000_000, 6_000_000, 5_000_000]
    );
    assert_eq!(restored(&[(7, 5), (8, 4)]), 5_000_008 + (1 << 40), "the clock is behind");
}

#[test]
fn a_transaction_of_version_1_keeps_its_answer_at_the_quota() {
    let mut objects = Objects::default();
    let mut apply = |command: Command| {
        assert_eq!(Objects::version_of(&command), 1);
        objects.apply(command, &Applying::default().with_version(1)).is_ok()
    };
    assert!(
        apply(Command::Txn(Txn::new().then(Op::put("job", ""))))
            && apply(Command::Configure(Settings::default().with_quota(1)))
    );
    assert!(!apply(Command::Txn(Txn::new().then(Op::delete("job")).then(Op::put("a", "")))));
}

#[test]
fn only_the_first_of_two_rival_ticks_counts() {
    let mut objects = Objects::default();
    for (from_ns, to_ns, counts) in [(0, 5, true), (0, 9, false), (5, 5, false), (5, 6, true)] {
        assert_eq!(
            objects.apply(Command::Tick { from_ns, to_ns, stamp: 0 }, &Applying::default()),
            Ok(Answer::Ticked(counts))
        );
    }
}
