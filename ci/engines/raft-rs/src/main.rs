//! The tests of raft-rs in all bundled scenarios of bare nodes, and `squall`'s commands for it.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    let mut bundled = squall_sim::scenario::bundled();
    bundled.retain(|source| !source.name.starts_with("handles/"));
    squall_sim::protocol::main::<storm_raft_rs::Node>(
        "raft-rs",
        &Vec::from_iter(bundled.iter().map(|source| &*source.name)),
    )
}
