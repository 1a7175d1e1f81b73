//! The store's requests and answers as etcd's messages.

use bytes::Bytes;
use squall_services::objects::{
    self as ours, Committed, Condition, Error, Item, Keys, Outcome, Relation, Target,
};

use crate::messages::{
    Compare, Delete, DeleteResponse, Event, Header, KeyValue, Op, OpResponse, Put, PutResponse,
    Range, RangeResponse, Txn, TxnResponse,
};

/// The first key and the end. Etcd has no empty key, and an end of one zero is no end.
pub fn keys(keys: &Keys) -> (Bytes, Bytes) {
    const ZERO: Bytes = Bytes::from_static(&[0]);
    match keys.clone() {
        Keys::One(key) => (key, Bytes::new()),
        Keys::Between(first, end) => (first, end),
        Keys::From(first) => (first.max(ZERO), ZERO),
        other => panic!("found {other:?}, expected keys that are drawn"),
    }
}

pub fn txn(txn: &ours::Txn) -> Txn {
    let ops = |ops: &[ours::Op]| ops.iter().map(|one| op(one.clone(), txn.with_previous)).collect();
    Txn {
        when: txn.when.iter().map(compare).collect(),
        then: ops(&txn.then),
        otherwise: ops(&txn.otherwise),
    }
}

fn compare(condition: &Condition) -> Compare {
    let relations = [Relation::Equal, Relation::Greater, Relation::Less, Relation::NotEqual];
    let relation =
        relations.iter().take_while(|relation| **relation != condition.relation).count() as u64;
    let (key, end) = keys(&condition.keys);
    let compare = Compare { relation, key, end, ..Compare::default() };
    match condition.target.clone() {
        Target::Version(version) => Compare { target: 0, version: Some(version), ..compare },
        Target::Created(revision) => Compare { target: 1, created: Some(revision.0), ..compare },
        Target::Modified(revision) => Compare { target: 2, modified: Some(revision.0), ..compare },
        Target::Value(value) => Compare { target: 3, value: Some(value), ..compare },
        Target::Lease(lease) => {
            Compare { target: 4, lease: Some(lease.map_or(0, |lease| lease.0)), ..compare }
        }
        other => panic!("found {other:?}, expected a target that is drawn"),
    }
}

fn op(op: ours::Op, with_previous: bool) -> Op {
    let count_only = matches!(op, ours::Op::Count(_));
    match op {
        ours::Op::Put { key, value, lease, .. } => Op {
            put: Some(Put { key, value, lease: lease.map_or(0, |lease| lease.0), with_previous }),
            ..Op::default()
        },
        ours::Op::Delete(deleted) => {
            let (key, end) = keys(&deleted);
            Op { delete: Some(Delete { key, end, with_previous }), ..Op::default() }
        }
        ours::Op::Range(range) | ours::Op::Count(range) => {
            let ((key, end), keys_only) = (keys(&range.keys), range.keys_only);
            let (limit, revision) =
                (range.limit.unwrap_or(0), range.revision.unwrap_or_default().0);
            let order = if range.is_reversed { 2 } else { 0 };
            Op {
                range: Some(Range { key, end, limit, revision, order, keys_only, count_only }),
                ..Op::default()
            }
        }
        other => panic!("found {other:?}, expected an operation that is drawn"),
    }
}

/// Leaves out what the store does not tell: the member, and the count of a range that did not ask
/// for it.
pub fn their_answer(txn: &ours::Txn, mut answer: TxnResponse) -> TxnResponse {
    answer.header.iter_mut().for_each(|header| header.member = 0);
    for (op, outcome) in
        if answer.succeeded { &txn.then } else { &txn.otherwise }.iter().zip(&mut answer.outcomes)
    {
        outcome
            .range
            .iter_mut()
            .filter(|_| matches!(op, ours::Op::Range(_)))
            .for_each(|range| range.count = 0);
    }
    answer
}

pub fn our_answer(done: &Committed) -> TxnResponse {
    let range = |items: &[Item], more, count| OpResponse {
        range: Some(RangeResponse { items: items.iter().map(item).collect(), more, count }),
        ..OpResponse::default()
    };
    let outcome = |outcome: &Outcome| match outcome {
        Outcome::Put(previous) => OpResponse {
            put: Some(PutResponse { previous: previous.as_ref().map(item) }),
            ..OpResponse::default()
        },
        Outcome::Deleted { count, previous, .. } => OpResponse {
            delete: Some(DeleteResponse {
                count: *count,
                previous: previous.iter().map(item).collect(),
            }),
            ..OpResponse::default()
        },
        Outcome::Found(found) => range(&found.items, found.more, 0),
        Outcome::Count(count) => range(&[], false, *count),
        other => panic!("found {other:?}, expected the outcome of an operation that is drawn"),
    };

    let header = Some(Header { member: 0, revision: done.revision.0 });
    TxnResponse {
        header,
        succeeded: done.succeeded,
        outcomes: done.outcomes.iter().map(outcome).collect(),
    }
}

pub fn event(event: &ours::Event) -> Event {
    Event {
        is_deletion: event.is_deletion(),
        item: Some(item(&event.item)),
        previous: event.previous.as_ref().map(item),
    }
}

fn item(item: &Item) -> KeyValue {
    let Item { key, value, created, modified, version, lease, .. } = item.clone();
    KeyValue {
        key,
        value,
        created: created.0,
        modified: modified.0,
        version,
        lease: lease.map_or(0, |lease| lease.0),
    }
}

pub fn their_error(message: &str) -> String {
    let kinds = [
        ("compacted", "compacted"),
        ("future", "future"),
        ("duplicate", "duplicate"),
        ("lease not found", "no lease"),
    ];
    kinds
        .into_iter()
        .find(|(words, _)| message.contains(words))
        .map_or(message, |(_, kind)| kind)
        .to_owned()
}

pub fn our_error(error: &Error) -> String {
    match error {
        Error::Compacted { .. } => "compacted".to_owned(),
        Error::FutureRevision { .. } => "future".to_owned(),
        Error::DuplicateKey { .. } => "duplicate".to_owned(),
        Error::NoLease(_) => "no lease".to_owned(),
        other => other.to_string(),
    }
}
