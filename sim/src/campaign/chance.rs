//! The chance of a failure over the time of its run.
//!
//! A branch repeats the run up to an event, and continues with other luck. Each fault that has not
//! begun then happens with even odds. So the curve rises at each fault or mishap that the failure
//! needs.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::campaign::in_order::in_order;
use crate::campaign::single::{How, Probe};
use crate::campaign::system::AnySystem;
use crate::plan::Plan;
use crate::run::record::course::Steering;

/// The number of evenly spaced points, and the most further ones that narrow the greatest rises
/// down.
const EVEN: u64 = 12;
const FURTHER: usize = 16;

/// By the number of an event: how many of the branches after it fail for the same cause. `step` is
/// called after each point.
pub(crate) fn curve(
    system: &dyn AnySystem,
    (plan, how, failed): (&Arc<Plan>, How, &Probe),
    (branches, jobs): (usize, usize),
    step: &dyn Fn(),
) -> BTreeMap<u64, usize> {
    let (cause, events) = (&failed.cause, failed.course.events);
    let point = |event: u64| {
        let branch = |n: usize| {
            system.probe(
                plan,
                how,
                Steering { branch: Some((event, !(n as u64))), ..failed.patience() },
            )
        };
        let mut count = 0;
        in_order(jobs, branches, branch, |_, probe| {
            count += usize::from(probe.is_some_and(|probe| probe.cause == *cause));
            true
        });
        step();
        (event, count)
    };

    let mut curve = BTreeMap::from_iter((0..=EVEN).map(|n| point(events * n / EVEN)));
    for _ in 0..FURTHER {
        let rises = curve
            .iter()
            .zip(curve.iter().skip(1))
            .filter(|((from, low), (to, high))| **to > **from + 1 && high > low);
        let Some((_, middle)) =
            rises.map(|((from, low), (to, high))| (high - low, from.midpoint(*to))).max()
        else {
            break;
        };
        curve.extend([point(middle)]);
    }
    curve
}
