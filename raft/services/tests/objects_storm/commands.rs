//! Drawn commands, which the [model](super::model) judges. Their keys are not those of the clients.

use std::time::Duration;

use squall_services::objects::{
    Answer, Command, Condition, Error, Keys, LeaseId, Objects, Op, Range, Revision, Settings,
    Target, Txn, Want,
};
use squall_sim::{Draw, Storm};

use super::model::Model;

const KEYS: [&str; 5] = ["a", "b", "c", "d", "e"];

/// Only clients and members send these. Drawn ones would end the leases of clients, or keep them
/// alive.
const INTERNAL: [&str; 10] = [
    "Renew",
    "Revoke",
    "Expire",
    "Tick",
    "Restored",
    "Follow",
    "Touched",
    "Unindexed",
    "SetQuota",
    "SetHistory",
];

pub fn add(storm: Storm<Objects>) -> Storm<Objects> {
    INTERNAL
        .into_iter()
        .fold(storm, Storm::internal)
        .operation("Exchange", |draw| Command::Exchange(txn(draw)))
        .operation("Txn", |draw| Command::Txn(txn(draw)))
        .operation("Range", |draw| Command::Txn(Txn::new().then(read(draw))))
        .operation("Pull", |draw| {
            Command::Pull(vec![Want {
                keys: keys(draw),
                from: (revision(draw), 0),
                with_previous: draw.any(),
            }])
        })
        .operation("Compact", |draw| Command::Compact(revision(draw)))
        .operation("Configure", |draw| {
            Command::Configure(Settings::default().with_history(draw.between(0, 60), u64::MAX))
        })
        .operation("Grant", |draw| Command::Grant(Duration::from_millis(draw.between(100, 3_000))))
        .operation("Lease", |draw| Command::Lease(lease(draw)))
        .check("transactions, watches and leases", Model::default(), Model::check)
        .mark(
            "condition_failed",
            |_, answer| matches!(answer, Ok(Answer::Txn(done)) if !done.succeeded),
        )
        .mark("events_watched", |_, answer| {
            matches!(
                answer, Ok(Answer::Pages(it)) if it[0].as_ref().is_ok_and(|it| it.events.len() > 3)
            )
        })
        .mark("watch_too_old", |_, answer| {
            matches!(
                answer, Ok(Answer::Pages(it)) if matches!(it[0], Err(Error::Compacted { .. }))
            )
        })
        .mark("lease_renewed", |command, answer| {
            matches!((command, answer), (Command::Renew(_), Ok(_)))
        })
        .mark(
            "lease_has_keys",
            |_, answer| matches!(answer, Ok(Answer::Lease(lease)) if !lease.keys.is_empty()),
        )
}

/// A number that grows during a run, about as the revision does.
fn revision(draw: &mut Draw) -> Revision {
    let so_far = draw.unique() % 1_000_000;
    Revision(draw.between(1, so_far))
}

fn lease(draw: &mut Draw) -> LeaseId {
    LeaseId(revision(draw).0.div_ceil(4))
}

fn keys(draw: &mut Draw) -> Keys {
    let choices = [
        draw.pick(&KEYS).into(),
        Keys::between(draw.pick(&KEYS), draw.pick(&KEYS)),
        Keys::between("a", "f"),
    ];
    draw.pick(&choices)
}

fn read(draw: &mut Draw) -> Op {
    let mut range = Range::new(keys(draw));
    range.revision = (draw.between(0, 2) == 0).then(|| revision(draw));
    (range.limit, range.is_reversed) = draw.any();
    Op::range(range)
}

fn txn(draw: &mut Draw) -> Txn {
    let mut txn = Txn::new();
    for _ in 0..draw.between(0, 2) {
        let target = if draw.any() {
            Target::Version(draw.between(0, 3))
        } else {
            Target::Modified(revision(draw))
        };
        txn.when.push(Condition::new(keys(draw), draw.any(), target));
    }

    for (branch, key) in (0..2).flat_map(|branch| KEYS.map(|key| (branch, key))) {
        let value = draw.between(0, 999).to_string();
        if branch == 0 { &mut txn.then } else { &mut txn.otherwise }.push(
            match draw.between(0, 17) {
                0..=2 => Op::put(key, value),
                3 | 4 => Op::put_with_lease(key, value, lease(draw)),
                5 => Op::delete(key),
                6 => read(draw),
                _ => continue,
            },
        );
    }
    txn
}
