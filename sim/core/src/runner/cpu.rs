//! The CPU time that runs take. Nothing in a run sees it.

use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering};

use rustix::time::ClockId;

thread_local! {
    static OF_CHILDREN_NS: Cell<u64> = const { Cell::new(0) };
    static SYSTEM_CALLS: Cell<u64> = const { Cell::new(0) };
}
static OF_ALL_CHILDREN_NS: AtomicU64 = AtomicU64::new(0);

/// Counts the CPU time of a child process as that of this thread.
pub fn add_child(cpu_ns: u64) {
    OF_CHILDREN_NS.set(OF_CHILDREN_NS.get() + cpu_ns);
    OF_ALL_CHILDREN_NS.fetch_add(cpu_ns, Ordering::Relaxed);
}

/// Counts a system call of a program that this thread simulates.
pub fn add_system_call() {
    SYSTEM_CALLS.set(SYSTEM_CALLS.get() + 1);
}

/// The number of those calls. Unlike CPU time, it is the same on every machine.
#[must_use]
pub fn system_calls() -> u64 {
    SYSTEM_CALLS.get()
}

/// CPU time of this thread.
#[must_use]
pub fn cpu_ns() -> u64 {
    clock_ns(ClockId::ThreadCPUTime) + OF_CHILDREN_NS.get()
}

/// CPU time of all threads of this process.
#[must_use]
pub fn process_cpu_ns() -> u64 {
    clock_ns(ClockId::ProcessCPUTime) + OF_ALL_CHILDREN_NS.load(Ordering::Relaxed)
}

fn clock_ns(clock: ClockId) -> u64 {
    let time = rustix::time::clock_gettime(clock);
    let (seconds, nanos) =
        (u64::try_from(time.tv_sec).unwrap_or(0), u64::try_from(time.tv_nsec).unwrap_or(0));
    seconds * 1_000_000_000 + nanos
}
