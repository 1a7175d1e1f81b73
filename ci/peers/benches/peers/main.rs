//! Squall's engine compared with raft-rs: `cargo bench -p squall-peers`.
//!
//! All contenders of a row take turns in one process, one at a time. Only the CPU time of the
//! working thread is measured.
//! Read next: `rows`, the list of measurements; `trio` and `reads`, their implementations;
//! `report`.

mod reads;
mod report;
mod rows;
mod sample;
mod trio;

use densa_alloc::CountingAllocator;
use mimalloc::MiMalloc;

/// The number of turns per contender. The median of this many is stable even beside a busy process.
const ROUNDS: usize = 15;

/// All contenders share this allocator. Counting costs one addition in thread-local memory.
#[global_allocator]
static ALLOCATOR: CountingAllocator<MiMalloc> = CountingAllocator::new(MiMalloc);

fn main() {
    assert!(densa_alloc::is_active(), "allocations are counted");
    // Cargo adds its own options. Each other argument selects a row; without any, all rows run.
    let wanted: Vec<String> =
        std::env::args().skip(1).filter(|argument| !argument.starts_with('-')).collect();
    let wants = |row: &rows::Row| wanted.is_empty() || wanted.iter().any(|word| word == row.name);
    let measured: Vec<_> =
        rows::all().into_iter().filter(wants).map(|row| row.measure(ROUNDS)).collect();
    report::print(&measured);
    report::write(&measured);
}
