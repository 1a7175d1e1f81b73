//! The work and the CPU time of one turn of a contender.

use rustix::time::{ClockId, clock_gettime};

/// An amount of work (proposals or reads) and its messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Work {
    /// The amount, in the unit of the row.
    pub amount: u64,
    /// The messages between nodes.
    pub messages: u64,
    /// Allocations and reallocations; `None` if the row does not count them.
    pub allocations: Option<u64>,
    /// The CPU time of this thread that is not counted.
    pub left_out_ns: u64,
}

/// The CPU time of this thread.
pub fn cpu_ns() -> u64 {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    (time.tv_sec * 1_000_000_000 + time.tv_nsec).cast_unsigned()
}

/// The number of allocations and reallocations by this thread.
pub fn allocations() -> u64 {
    let asked = densa_alloc::thread_stats();
    asked.allocs + asked.reallocs
}

/// Work and its CPU time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sample {
    /// The work.
    pub work: Work,
    /// The CPU time of this thread.
    pub cpu_ns: u64,
}

impl Sample {
    /// Does the work `repeats` times, and measures the time.
    pub fn of(repeats: u64, mut work: impl FnMut() -> Work) -> Self {
        let (mut done, began_ns) = (Work::default(), cpu_ns());
        for _ in 0..repeats {
            let Work { amount, messages, allocations, left_out_ns } = work();
            done.amount += amount;
            done.messages += messages;
            done.allocations = allocations.map(|count| count + done.allocations.unwrap_or(0));
            done.left_out_ns += left_out_ns;
        }
        let cpu_ns = cpu_ns() - began_ns - done.left_out_ns;
        Self { work: done, cpu_ns: cpu_ns.max(1) }
    }
}
