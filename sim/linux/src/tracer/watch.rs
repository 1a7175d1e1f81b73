//! The real processor of a child: its core, and the limit for a step without a call. No decision of
//! a run depends on either.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError};
use std::time::Duration;

use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

/// The CPU time of one step after which the child is stopped.
pub(super) const LIMIT_SECONDS: u64 = 10;

const THIS_THREAD: Pid = Pid::from_raw(0);

static CHILDREN: Mutex<BTreeMap<Pid, Seen>> = Mutex::new(BTreeMap::new());

/// The number of tracing threads on each core.
static TRACERS: Mutex<BTreeMap<usize, usize>> = Mutex::new(BTreeMap::new());

thread_local! {
    /// The number of this thread's children. With any: its core, and the cores that it had before.
    static PIN: Cell<(usize, Option<(usize, CpuSet)>)> = const { Cell::new((0, None)) };
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[derive(Default)]
struct Seen {
    steps: Arc<AtomicU64>,
    /// The last step that the watchdog has seen, and the child's CPU time at that moment.
    step: u64,
    cpu: Duration,
    has_spun: bool,
}

/// A child under the watchdog.
pub(super) struct Watched(Pid, Arc<AtomicU64>);

impl Watched {
    #[expect(clippy::disallowed_methods, reason = "a thread beside runs, which can only end them")]
    pub fn new(pid: Pid) -> Self {
        static WATCHDOG: Once = Once::new();
        WATCHDOG.call_once(|| {
            std::thread::spawn(|| {
                loop {
                    std::thread::sleep(Duration::from_millis(500));
                    lock(&CHILDREN).iter_mut().for_each(|(pid, seen)| seen.look(*pid));
                }
            });
        });
        Self(pid, Arc::clone(&lock(&CHILDREN).entry(pid).or_default().steps))
    }

    pub fn step(&self) {
        self.1.fetch_add(1, Ordering::Relaxed);
    }

    pub fn has_spun(&self) -> bool {
        lock(&CHILDREN).get(&self.0).is_some_and(|seen| seen.has_spun)
    }

    /// Forgets the child before its number is free again. Returns its CPU time in nanoseconds.
    pub fn end(&self) -> u64 {
        lock(&CHILDREN).remove(&self.0);
        cpu_of(self.0).as_nanos() as u64
    }
}

impl Seen {
    fn look(&mut self, pid: Pid) {
        let (step, cpu) = (self.steps.load(Ordering::Relaxed), cpu_of(pid));
        if step != self.step {
            (self.step, self.cpu) = (step, cpu);
        } else if cpu.saturating_sub(self.cpu).as_secs() >= LIMIT_SECONDS {
            self.has_spun = true;
            let _ = kill(pid, Signal::SIGSTOP);
        }
    }
}

fn cpu_of(pid: Pid) -> Duration {
    nix::time::clock_getcpuclockid(pid)
        .and_then(nix::time::clock_gettime)
        .map(Duration::from)
        .unwrap_or_default()
}

/// Keeps a thread and its new children on one core. They take turns, and to wake another core costs
/// more than a call.
pub(super) struct Pinned(PhantomData<*const ()>);

impl Pinned {
    pub fn new() -> Self {
        let (children, pin) = PIN.get();
        PIN.set((children + 1, pin.or_else(pin_to_free_core)));
        Self(PhantomData)
    }
}

fn pin_to_free_core() -> Option<(usize, CpuSet)> {
    let (allowed, present, mut one) =
        (sched_getaffinity(THIS_THREAD).ok()?, sched_getcpu().ok()?, CpuSet::new());
    let (mut tracers, cores) =
        (lock(&TRACERS), (0..CpuSet::count()).filter(|core| allowed.is_set(*core) == Ok(true)));
    let core =
        cores.min_by_key(|core| (tracers.get(core).copied().unwrap_or(0), *core != present))?;
    one.set(core).and_then(|()| sched_setaffinity(THIS_THREAD, &one)).ok()?;
    *tracers.entry(core).or_default() += 1;
    Some((core, allowed))
}

impl Drop for Pinned {
    fn drop(&mut self) {
        let (children, mut pin) = PIN.get();
        if let Some((core, allowed)) = pin.take_if(|_| children == 1) {
            lock(&TRACERS).entry(core).and_modify(|tracers| *tracers -= 1);
            let _ = sched_setaffinity(THIS_THREAD, &allowed);
        }
        PIN.set((children - 1, pin));
    }
}
