//! The tests of raft-rs in all bundled scenarios, and `squall`'s commands for it.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    let bundled = squall_sim::scenario::bundled();
    squall_sim::protocol::main::<storm_raft_rs::Node>("raft-rs", &Vec::from_iter(bundled.iter().map(|source| &*source.name)))
}
