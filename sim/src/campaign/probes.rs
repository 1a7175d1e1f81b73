//! Single runs of any system that are looked into, and many of them at a time. Shrinking, stories and pages build on them.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use super::cause::cause;
use super::single::{How, Probe, probe};
use crate::plan::Plan;
use crate::run::record::course::Steering;
use crate::story::chronicle::Chronicler;
use crate::system::System;

/// Runs plans once. Each `None` stands for a plan that the system rejects, or for a run that hangs.
pub(crate) trait Prober: Sync {
    fn probe(&self, plan: &Arc<Plan>, how: How, steering: Steering) -> Option<Probe>;

    fn follow(&self, plan: &Arc<Plan>, how: How, chronicler: Chronicler) -> Option<(Probe, Chronicler)>;
}

impl<S: System + Sync> Prober for S {
    fn probe(&self, plan: &Arc<Plan>, how: How, steering: Steering) -> Option<Probe> {
        let (probe, ended) = probe(plan, self, how, steering, ()).ok()?;
        ended.map(|()| probe)
    }

    fn follow(&self, plan: &Arc<Plan>, how: How, chronicler: Chronicler) -> Option<(Probe, Chronicler)> {
        let (probe, chronicler) = probe(plan, self, how, Steering::default(), chronicler).ok()?;
        Some((probe, chronicler?))
    }
}

impl Probe {
    /// The cause of its failure. `None` if it has passed.
    pub fn cause(&self) -> Option<String> {
        self.failure.as_ref().map(|failure| cause(failure.property, &failure.message))
    }

    /// Stops a similar run that has not failed long after this one has.
    pub const fn patience(&self) -> Steering {
        Steering { until_ns: Some(self.course.end_ns + self.course.end_ns / 4 + 700_000_000), branch: None }
    }
}

/// Does the works from 0 to `count - 1` on some threads, and hands their results to `take` in that order until it returns false.
/// So the number of threads changes nothing.
#[expect(clippy::disallowed_methods, reason = "threads beside runs, never inside of one")]
pub(crate) fn in_order<T: Send>(
    jobs: usize,
    count: usize,
    work: impl Fn(usize) -> T + Sync,
    take: impl FnMut(usize, T) -> bool + Send,
) {
    let (next, is_enough) = (AtomicUsize::new(0), AtomicBool::new(false));
    let shared = Mutex::new((BTreeMap::new(), 0, take));
    let worker = || {
        while let Some(n) =
            Some(next.fetch_add(1, Ordering::Relaxed)).filter(|n| *n < count && !is_enough.load(Ordering::Relaxed))
        {
            let result = work(n);
            let (waiting, due, take) = &mut *shared.lock().unwrap_or_else(PoisonError::into_inner);
            waiting.insert(n, result);
            while let Some(result) = waiting.remove(due).filter(|_| !is_enough.load(Ordering::Relaxed)) {
                is_enough.store(!take(*due, result), Ordering::Relaxed);
                *due += 1;
            }
        }
    };
    std::thread::scope(|scope| {
        (1..jobs.min(count)).for_each(|_| drop(scope.spawn(worker)));
        worker();
    });
}
