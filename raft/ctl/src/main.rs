//! The program `squallctl`.

fn main() -> std::process::ExitCode {
    squall_ctl::program::main()
}
