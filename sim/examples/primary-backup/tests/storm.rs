//! Each of these bundled scenarios is a test, and so is each record in `seeds/`.

fn main() -> std::process::ExitCode {
    squall_sim::protocol::main::<primary_backup::Node>(
        "primary-backup",
        &["leader-crash", "lossy-network"],
    )
}
