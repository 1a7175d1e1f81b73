//! The `squall` binary; everything is in [`squall_sim::cli`].

use std::process::ExitCode;

use squall_allocator as _;

fn main() -> ExitCode {
    squall_sim::cli::main()
}
