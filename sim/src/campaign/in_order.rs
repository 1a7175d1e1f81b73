//! Work on many threads whose results come in a fixed order.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

/// Does the works from 0 to `count - 1` on some threads, and hands their results to `take` in that
/// order until it returns false. So the number of threads changes nothing.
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
        while let Some(n) = Some(next.fetch_add(1, Ordering::Relaxed))
            .filter(|n| *n < count && !is_enough.load(Ordering::Relaxed))
        {
            let result = work(n);
            let (waiting, due, take) = &mut *shared.lock().unwrap_or_else(PoisonError::into_inner);
            waiting.insert(n, result);
            while let Some(result) =
                waiting.remove(due).filter(|_| !is_enough.load(Ordering::Relaxed))
            {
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
