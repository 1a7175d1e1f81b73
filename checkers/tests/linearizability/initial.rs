//! Objects with an initial state, as if earlier operations had produced it.
//!
//! Not here: the notation of initial states in files (`tests/format`).

use super::ALGORITHMS;
use super::generate::Random;
use super::objects::{
    AppendListObject, CounterObject, Drawn, KvObject, LockObject, OwnedLockObject, QueueObject,
    RegisterObject, SetObject, UnorderedQueueObject, draw, draw_unique,
};
use super::twin::OpOf;
use bytes::Bytes;
use squall_checkers::history::{History, Operation, Outcome};
use squall_checkers::linearizability::{Limits, Verdict, check, check_by, explain, verify_witness};
use squall_checkers::model::Model;
use squall_checkers::model::initial::WithInitial;

const HISTORIES: u64 = 2_000;

/// Compares a history with extra operations at its start to the same history without them. The
/// second one begins in the state that the extra operations lead to. Both must get the same
/// verdict.
fn begins_as_after<O: Drawn>(seed: u64, draw: impl Fn(&mut Random) -> Vec<OpOf<O>>)
where
    O::Model: Clone,
{
    let mut random = Random(seed);
    let mut verdicts = [0, 0];
    for _ in 0..HISTORIES {
        let model = O::model();
        let mut operations = draw(&mut random);
        let mut begun = WithInitial::new(model.clone(), model.init());
        let mut before: Vec<OpOf<O>> = Vec::new();
        for id in 0..random.below(4) {
            let input =
                O::input(&mut random, Bytes::from_static(super::generate::KEYS[0].as_bytes()));
            let output = O::any_answer(&mut random, &input);
            let key = model.partition_key(&input).into_owned();
            if let Some(state) = model.step(&begun.init_of(&key), &input, Some(&output)) {
                begun = begun.key(key, state);
                let at = 2 * id;
                before.push(Operation {
                    id: 100 + id,
                    client: 9,
                    input,
                    outcome: Outcome::Ok(output),
                    invoked_at: at,
                    returned_at: at + 1,
                });
            }
        }

        operations.iter_mut().for_each(|one| {
            (one.invoked_at, one.returned_at) = (one.invoked_at + 10, one.returned_at + 10)
        });
        let short = History::new(operations.clone()).expect("it is well-formed");
        let long = History::new(before.into_iter().chain(operations).collect())
            .expect("it is well-formed");
        let expected = check(&model, &long, Limits::default());
        for algorithm in ALGORITHMS {
            let found = check_by(algorithm, &begun, &short, Limits::default());
            assert_same(found.as_ref(), &expected, &short);
        }

        let found = check(&begun, &short, Limits::default());
        assert_same(Some(&found), &expected, &short);
        evidence_holds(&begun, &short, &found);
        verdicts[usize::from(matches!(found, Verdict::Illegal(_)))] += 1;
    }
    assert!(verdicts.iter().all(|count| *count > HISTORIES / 20), "one-sided: {verdicts:?}");
}

fn assert_same<I: std::fmt::Debug, O: std::fmt::Debug>(
    found: Option<&Verdict<Bytes>>,
    expected: &Verdict<Bytes>,
    of: &History<I, O>,
) {
    match (found, expected) {
        (None, _) | (Some(Verdict::Ok(_)), Verdict::Ok(_)) => {}
        (Some(Verdict::Illegal(found)), Verdict::Illegal(expected))
            if found.operation == expected.operation => {}
        _ => panic!("found {found:?}, expected {expected:?}\n{of:#?}"),
    }
}

/// The evidence holds too: orders are valid witnesses, and explanations begin in the right state.
fn evidence_holds<M: Model<Key = Bytes>>(
    model: &M,
    history: &History<M::Input, M::Output>,
    verdict: &Verdict<Bytes>,
) {
    match verdict {
        Verdict::Ok(orders) => {
            let ids: Vec<u64> = orders.values().flatten().copied().collect();
            let place = |operation: &OperationOf<M>| {
                ids.iter().position(|id| *id == operation.id).map(|place| place as u64)
            };
            let places: Vec<_> = history.operations().iter().map(place).collect();
            assert!(verify_witness(model, history, &places).is_some(), "{orders:?}");
        }
        Verdict::Illegal(illegal) => {
            let explanation = explain(model, history, illegal, Limits::default());
            assert!(
                explanation.order.is_some()
                    && !explanation.states.is_empty()
                    && explanation.core.is_minimal
            );
        }
        Verdict::Unknown { .. } => panic!("no verdict on a small history"),
    }
}

type OperationOf<M> = Operation<<M as Model>::Input, <M as Model>::Output>;

#[test]
fn values_begin_as_they_were_left() {
    begins_as_after::<RegisterObject>(31, |random| draw::<RegisterObject>(random, 6));
    begins_as_after::<KvObject>(32, |random| draw::<KvObject>(random, 6));
    begins_as_after::<CounterObject>(33, |random| draw::<CounterObject>(random, 6));
}

#[test]
fn collections_begin_as_they_were_left() {
    begins_as_after::<AppendListObject>(34, |random| draw::<AppendListObject>(random, 6));
    begins_as_after::<SetObject>(35, |random| draw_unique::<SetObject>(random, 6));
    begins_as_after::<QueueObject>(36, |random| draw_unique::<QueueObject>(random, 6));
    begins_as_after::<UnorderedQueueObject>(37, |random| {
        draw_unique::<UnorderedQueueObject>(random, 6)
    });
}

#[test]
fn locks_begin_as_they_were_left() {
    begins_as_after::<LockObject>(38, |random| draw::<LockObject>(random, 6));
    begins_as_after::<OwnedLockObject<2>>(39, |random| draw::<OwnedLockObject<2>>(random, 6));
}
