//! The tests of openraft in all bundled scenarios, and `squall`'s commands for it.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    let bundled = squall_sim::scenario::bundled();
    squall_sim::protocol::main::<storm_openraft::Node>("openraft", &Vec::from_iter(bundled.iter().map(|source| &*source.name)))
}
