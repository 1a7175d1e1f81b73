//! Every mutant of the algorithms must be caught by the tests that all algorithms must pass.
//!
//! The tests are the comparisons with the twin, on fewer histories. Without a mutant they all pass.
//! Not here: wrong models and histories (`planted`).

use super::objects::{
    AppendListObject, CasRegisterObject, CounterObject, Drawn, QueueObject, UnorderedQueueObject,
};
use super::{collections, corners, exhaustive, large, models, random, streamed, wide, witnessed};
use squall_checkers::mutants::Mutant;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// A group of tests.
type Part = (&'static str, fn());

/// The quick groups come first.
const PARTS: [Part; 10] = [
    ("all histories of two operations", || {
        assert_ne!(exhaustive::compare_all(2, 1, |_| true), [0, 0])
    }),
    ("histories by hand", corners::all_have_an_order),
    ("witnesses", || witnessed::compare_witnesses(2_000)),
    ("streams", || streamed::compare_streams(500)),
    ("long streams", streamed::judge_many_states),
    ("long histories", large::judge_long),
    ("many pending", || wide::compare_wide(1_000)),
    ("random histories", || random::compare_random(1, 20_000)),
    ("queues and sets", collections::compare_collections),
    ("other models", || {
        models::agrees_with_the_twin::<CasRegisterObject>(&CasRegisterObject::model(), 2_000);
        models::agrees_with_the_twin::<AppendListObject>(&AppendListObject::model(), 2_000);
        models::agrees_with_the_twin::<QueueObject>(&QueueObject::model(), 2_000);
        models::agrees_with_the_twin::<UnorderedQueueObject>(&UnorderedQueueObject::model(), 2_000);
        models::agrees_with_the_twin::<CounterObject>(&CounterObject::model(), 2_000);
    }),
];

/// The first group that fails, and the first line of its message. It moves to the front, because
/// the next mutant is often alike.
fn first_failure(parts: &mut [Part]) -> Option<(&'static str, String)> {
    let fails =
        |(at, (_, part)): (usize, &Part)| Some((at, catch_unwind(AssertUnwindSafe(part)).err()?));
    let (at, said) = parts.iter().enumerate().find_map(fails)?;
    parts[..=at].rotate_right(1);
    let said =
        said.downcast_ref::<String>().map(String::as_str).or(said.downcast_ref::<&str>().copied());
    Some((parts[0].0, said.and_then(|said| said.lines().next()).unwrap_or_default().to_owned()))
}

#[test]
fn without_a_bug_all_is_silent() {
    assert_eq!(first_failure(&mut PARTS.to_vec()), None);
}

#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "each mutant has its own thread, and their order decides nothing"
)]
fn every_bug_is_caught() {
    let survives = |bug: &Mutant, parts: &mut [Part]| {
        let _planted = bug.plant();
        match first_failure(parts) {
            Some((part, said)) if !said.starts_with("one-sided") => {
                println!("{bug:?}: caught by {part}: {said}");
                false
            }
            _ => true,
        }
    };

    // A bug is planted in one thread. The threads take turns with the list, because some bugs take
    // longer than others.
    let workers = std::thread::available_parallelism().map_or(1, usize::from);
    let survivors: Vec<&Mutant> = std::thread::scope(|scope| {
        let work = |worker| {
            move || {
                let mut parts = PARTS;
                Mutant::ALL
                    .iter()
                    .skip(worker)
                    .step_by(workers)
                    .filter(|bug| survives(bug, &mut parts))
                    .collect::<Vec<_>>()
            }
        };
        let all: Vec<_> = (0..workers).map(|worker| scope.spawn(work(worker))).collect();
        all.into_iter().flat_map(|worker| worker.join().expect("no panic")).collect()
    });
    assert!(survivors.is_empty(), "found mutants that nothing catches: {survivors:?}");
}
