//! Collections in which no value is put in twice: every small history, and random ones. The
//! decrease-and-conquer algorithm must agree with the twin, and must give a verdict often.
//!
//! Not here: collections with repeated values (`models`).

use super::exhaustive::{history, interval_orders};
use super::generate::{KEYS, Random, bytes};
use super::objects::{Drawn, QueueObject, SetObject, UnorderedQueueObject, draw_unique};
use super::twin::{OpOf, Twin};
use super::{compare_on, sample, stride};
use bytes::Bytes;
use squall_checkers::history::{Operation, Outcome};
use squall_checkers::linearizability::{Algorithm, Verdict};
use squall_checkers::model::{queue, set};

const HISTORIES: u64 = 100_000;

/// The number of linearizable and of other histories, and how many of each the decrease-and-conquer
/// algorithm could judge.
#[derive(Debug, Default)]
struct Counts {
    legal: u64,
    illegal: u64,
    conquered: [u64; 2],
}

impl Counts {
    fn add<O: Drawn>(&mut self, twin: &mut Twin<O>, operations: &[OpOf<O>]) {
        let found = compare_on(&O::model(), twin, operations);
        let is_legal = found.is_legal();
        self.legal += u64::from(is_legal);
        self.illegal += u64::from(!is_legal);
        let is_conquered = found
            .by
            .iter()
            .any(|(by, found)| *by == Algorithm::DecreaseAndConquer && found.is_some());
        self.conquered[usize::from(!is_legal)] += u64::from(is_conquered);
    }
}

fn random_histories<O: Drawn>(seed: u64, histories: u64) -> Counts {
    let (mut random, mut twin, mut counts) =
        (Random(seed), Twin::<O>::default(), Counts::default());
    for _ in 0..histories {
        let operations = draw_unique::<O>(&mut random, 10);
        counts.add(&mut twin, &operations);
    }
    println!("random: {counts:?}");
    counts
}

#[test]
fn random_histories_of_queues() {
    let counts = random_histories::<QueueObject>(21, sample(HISTORIES));
    assert!(counts.conquered[0] * 10 > counts.legal * 8, "{counts:?}");
    assert!(counts.conquered[1] * 10 > counts.illegal * 8, "{counts:?}");
    assert!(counts.illegal > sample(HISTORIES) / 8, "{counts:?}");
}

#[test]
fn random_histories_of_queues_without_order() {
    let counts = random_histories::<UnorderedQueueObject>(23, sample(HISTORIES));
    assert!(counts.conquered[0] * 10 > counts.legal * 8, "{counts:?}");
    assert!(counts.conquered[1] * 10 > counts.illegal * 8, "{counts:?}");
    assert!(counts.illegal > sample(HISTORIES) / 8, "{counts:?}");
}

#[test]
fn random_histories_of_sets() {
    let counts = random_histories::<SetObject>(22, sample(HISTORIES));
    assert!(counts.conquered[0] * 10 > counts.legal * 8, "{counts:?}");
    assert!(counts.conquered[1] * 10 > counts.illegal * 8, "{counts:?}");
    assert!(counts.illegal > sample(HISTORIES) / 5, "{counts:?}");
}

/// Either dequeue may have taken the value until one of them returned. The first one may have taken
/// it before the queue was seen empty.
#[test]
fn of_two_dequeues_of_one_value_the_second_to_return_is_blamed() {
    use queue::{Action, Input, Output};
    let dequeued = |value: Option<&str>| (Action::Dequeue, Output::Dequeued(value.map(bytes)));
    let enqueue = |value| (Action::Enqueue { value: bytes(value) }, Output::Done);
    let operation = |id, (action, output), (invoked_at, returned_at)| Operation {
        id,
        client: id,
        input: Input { key: bytes("x"), action },
        outcome: Outcome::Ok(output),
        invoked_at,
        returned_at,
    };

    let operations = [
        operation(1, enqueue("a"), (0, 1)),
        operation(2, dequeued(Some("a")), (2, 8)),
        operation(3, dequeued(None), (3, 4)),
        operation(4, dequeued(Some("a")), (5, 9)),
        operation(5, enqueue("b"), (6, 7)),
    ];
    let found = compare_on(&queue::Queue, &mut Twin::<QueueObject>::default(), &operations);
    assert!(matches!(found.verdict, Verdict::Illegal(illegal) if illegal.operation == 4));
}

/// Every history of `count` operations from these calls, or one in `step` of them.
fn every_history<O: Drawn>(
    calls: &[(O::Input, Outcome<O::Output>)],
    count: u32,
    step: usize,
) -> Counts {
    let (mut twin, mut counts) = (Twin::<O>::default(), Counts::default());
    for intervals in interval_orders(count as usize) {
        for number in (0..calls.len().pow(count)).step_by(step) {
            counts.add(&mut twin, &history(calls, &intervals, number));
        }
    }
    println!("{count} operations, one in {step}: {counts:?}");
    assert!(counts.conquered.iter().all(|count| *count > 0), "{counts:?}");
    counts
}

/// Up to three operations on two keys, and four or five on one key.
fn every_small_history<O: Drawn>(
    calls_on: impl Fn(&Bytes) -> Vec<(O::Input, Outcome<O::Output>)>,
    step: usize,
) {
    let [one, both] = [&KEYS[..1], &KEYS[..]]
        .map(|keys| keys.iter().flat_map(|key| calls_on(&bytes(key))).collect::<Vec<_>>());
    for (count, step) in [(1, 1), (2, 1), (3, stride(1))] {
        every_history::<O>(&both, count, step);
    }
    every_history::<O>(&one, 4, if squall_effort::is_nightly() { 1 } else { stride(step) });
}

fn calls_of_queues(key: &Bytes) -> Vec<(queue::Input, Outcome<queue::Output>)> {
    use queue::{Action, Input, Output};
    let input = |action| Input { key: key.clone(), action };
    let enqueue = |value| input(Action::Enqueue { value: bytes(value) });
    let dequeued = |value: Option<&str>| {
        (input(Action::Dequeue), Outcome::Ok(Output::Dequeued(value.map(bytes))))
    };
    let mut calls = vec![(input(Action::Dequeue), Outcome::Unknown), (enqueue("a"), Outcome::Fail)];
    for value in ["a", "b"] {
        calls.extend(
            [Outcome::Ok(Output::Done), Outcome::Unknown].map(|outcome| (enqueue(value), outcome)),
        );
    }
    calls.extend([None, Some("a"), Some("b")].map(dequeued));
    calls
}

fn calls_of_sets(key: &Bytes) -> Vec<(set::Input, Outcome<set::Output>)> {
    use set::{Action, Input, Output};
    let mut calls = Vec::new();
    let mut add = |action: Action, outputs: &[Output], is_unknown: bool| {
        let input = Input { key: key.clone(), action };
        calls.extend(outputs.iter().map(|output| (input.clone(), Outcome::Ok(output.clone()))));
        calls.extend(is_unknown.then(|| (input, Outcome::Unknown)));
    };
    let changed = [Output::Done, Output::Changed(true), Output::Changed(false)];
    for element in ["a", "b"].map(bytes) {
        add(Action::Add { element: element.clone() }, &changed, true);
        add(Action::Remove { element: element.clone() }, &changed, true);
        add(Action::Contains { element }, &[true, false].map(Output::Contains), false);
    }

    let seen = [&[][..], &["a"], &["b"], &["a", "b"]];
    add(
        Action::Read,
        &seen.map(|seen| Output::Elements(seen.iter().copied().map(bytes).collect())),
        false,
    );
    calls
}

#[test]
fn small_histories_of_queues() {
    every_small_history::<QueueObject>(calls_of_queues, 1);
}

#[test]
fn small_histories_of_queues_without_order() {
    every_small_history::<UnorderedQueueObject>(calls_of_queues, 1);
}

#[test]
fn small_histories_of_sets() {
    // Coprime to the number of calls, so that a sample contains every call in every position.
    every_small_history::<SetObject>(calls_of_sets, 31);
}

/// A smaller set of comparisons, for the mutants.
#[cfg(feature = "mutants")]
pub fn compare_collections() {
    every_history::<QueueObject>(&calls_of_queues(&bytes(KEYS[0])), 3, 1);
    every_history::<UnorderedQueueObject>(&calls_of_queues(&bytes(KEYS[0])), 3, 1);
    every_history::<SetObject>(&calls_of_sets(&bytes(KEYS[0])), 3, 5);
    random_histories::<QueueObject>(21, 20_000);
    random_histories::<UnorderedQueueObject>(23, 20_000);
    random_histories::<SetObject>(22, 20_000);
}
