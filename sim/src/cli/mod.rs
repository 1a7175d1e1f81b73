//! The `squall` command: arguments in, exit code out.
//!
//! This is the edge of the project: the wall clock, the terminal and files are used here, and never
//! inside of a run. Exit codes: 0 pass, 1 differs (`diff`) or not found (`bugs hunt`), 2 usage, bad
//! input or lost output, 10 to 16 see [`Verdict`](crate::campaign::verdict::Verdict), 17 a damaged
//! log (`wal`), 18 a program that is not supported, 70 a panic of squall itself, 130 interrupted.

#[macro_use]
mod printing;

pub(crate) mod aftermath;
pub(crate) mod arguments;
pub(crate) mod brief;
#[cfg(feature = "mutants")]
mod bugs;
mod campaign;
mod check;
mod crashpoints;
mod diff;
pub(crate) mod failures;
mod histories;
mod hunt;
mod interrupt;
mod junit;
pub(crate) mod loaded;
pub(crate) mod logging;
mod output;
pub(crate) mod program;
mod progress;
mod replay;
mod report;
pub(crate) mod results;
pub(crate) mod run;
mod scenario;
mod shrink;
pub(crate) mod smoke;
pub(crate) mod summary;
mod watchdog;

use std::ffi::OsString;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;

use clap::{CommandFactory as _, Parser as _};
use squall_ctl::{Refused, shell, shown, terminal, wal};

use self::arguments::{Cli, Command};

/// Exit code after a panic of squall itself.
const PANIC: u8 = 70;
/// Exit code for wrong usage or bad input.
pub(crate) const USAGE: u8 = 2;
/// Exit code for a program that cannot be simulated.
#[cfg(programs)]
pub(crate) const UNSUPPORTED: u8 = 18;
/// Exit code after an interruption by a signal.
const INTERRUPTED: u8 = 130;

/// Runs the command line.
#[must_use]
pub fn main() -> ExitCode {
    let mut words = std::env::args_os().collect();
    let code = match program::choose_programs(&mut words) {
        Ok(None) => main_with(own_command(), words),
        Ok(Some(options)) => main_with(format!("{} {options}", own_command()).leak(), words),
        Err(why) => {
            eprintln!("{}", why.trim_end());
            USAGE
        }
    };
    code.into()
}

/// Ends the process in the middle of a command, for a reason that standard error has already.
#[cfg(programs)]
pub(crate) fn leave(code: u8, why: &str, plan: &std::sync::Arc<crate::Plan>) -> ! {
    replay::trace_refused(plan);
    if code == UNSUPPORTED && std::env::args_os().any(|word| word == "--json") {
        let _ = output::json(&serde_json::json!({ "verdict": "not_supported", "message": why }));
    }
    watchdog::Watchdog.dismiss();
    std::process::exit(code.into())
}

/// Runs a command line, whose first word is the program. `command` starts this program again.
pub(crate) fn main_with(command: &'static str, words: Vec<OsString>) -> u8 {
    crate::campaign::panics::keep_quiet();
    shell::set_command(command);
    logging::install_subscriber(words.get(1).is_some_and(|command| command == "replay"));
    #[cfg(feature = "mutants")]
    if std::env::var_os("SQUALL_UNORDERED").is_some() {
        crate::run::disorder::plant();
    }

    let cli = match Cli::try_parse_from(&words) {
        Ok(cli) => cli,
        Err(error) => {
            // Help and version arrive here, too. They are no errors, and neither is a broken pipe
            // while they are printed.
            let error = terminal::escaped_error::<Cli>(error, words);
            let _ = error.print();
            return u8::try_from(error.exit_code()).unwrap_or(USAGE);
        }
    };

    // If this fails, Ctrl-C still ends the process, but without a summary.
    let _ = interrupt::install();
    let code = match catch_unwind(AssertUnwindSafe(|| dispatch(cli.command))) {
        Ok(Ok(code)) => code,
        Ok(Err(Refused(why))) => {
            eprintln!("{why}");
            USAGE
        }
        Err(_) => {
            eprintln!("{}", program::program().blame(&crate::campaign::panics::take()));
            PANIC
        }
    };
    terminal::exit_code(code)
}

/// The command that starts this program: `cargo run` if cargo has started it.
fn own_command() -> &'static str {
    let by_cargo = std::env::var_os("CARGO_MANIFEST_DIR").is_some();
    match (by_cargo, cfg!(feature = "mutants")) {
        (true, true) => "cargo run --release -p squall-sim --features mutants --",
        // The other profile would cost a second build.
        (true, false) if cfg!(debug_assertions) => "cargo run --",
        (true, false) => "cargo run --release --",
        (false, _) => "squall",
    }
}

fn dispatch(command: Command) -> Result<u8, Refused> {
    match command {
        Command::Run(arguments) => run::run(&arguments),
        Command::Hunt(arguments) => hunt::hunt(&arguments),
        Command::Replay(arguments) => replay::replay(&arguments),
        Command::Shrink(arguments) => shrink::shrink(&arguments),
        Command::Report(arguments) => report::report(&arguments),
        Command::Crashpoints(arguments) => crashpoints::crashpoints(&arguments),
        Command::Check(arguments) => check::check(&arguments),
        Command::Diff { a, b } => diff::diff(&a, &b),
        Command::Wal { command } => wal::wal(&command),
        Command::Scenario { command } => scenario::scenario(&command),
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "squall", &mut script);
            print!("{}", String::from_utf8_lossy(&script));
            Ok(0)
        }
        Command::Watchdog => Ok(watchdog::watchdog()),
        #[cfg(feature = "mutants")]
        Command::Bugs { command } => bugs::bugs(&command),
    }
}
