//! Starts the tests of a system, or one of `squall`'s commands: from a `main`, or from an ordinary
//! `#[test]`.
//!
//! A process tests one system, because the words of scenarios and the handling of panics are
//! global. So a `#[test]` starts its own program again, with arguments that choose only this test.
//! The test runner takes the words of a command for further filters.

#![expect(clippy::disallowed_methods, reason = "the test runner names a test by its thread")]

use std::backtrace::Backtrace;
use std::ffi::OsString;
use std::ops::Range;
use std::panic::Location;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::sync::{Mutex, PoisonError};

use libtest_mimic::Arguments;
use squall_ctl::{shell, terminal};

use super::trials;
use crate::campaign::system::AnySystem;
use crate::cli::program::{PREFIX, Program};
use crate::scenario::{self, ScenarioError, Source};

/// The folder of the user's scenario files, below the package.
const SCENARIOS: &str = "scenarios";

/// The bundled scenarios of a test target that names none, and has no files of its own.
const DEFAULT_SCENARIOS: [&str; 3] = ["leader-crash", "lossy-network", "snapshots/any"];

/// The options with which the test runner runs one test, and prints little. The name of that test
/// follows.
const ONE_TEST: [&str; 5] = ["--exact", "--include-ignored", "--nocapture", "-q", "--"];

/// The line by which the second process shows that it has reached its storm.
const REACHED: &str = "the storm begins\n";

/// The name of a test, once for each storm that it has begun.
static STORMS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Makes the system of a name, or says why there is none. It changes the whole process.
type MakeSystem = dyn FnOnce(&str) -> Result<Box<dyn AnySystem>, String>;

/// A system under test, with the settings of its tests.
pub(crate) struct Target {
    pub name: String,
    pub system: Box<MakeSystem>,
    pub bundled: Option<Vec<String>>,
    pub seeds: Option<Range<u64>>,
}

impl Target {
    /// Runs the tests, or the command after the argument `squall`.
    #[track_caller]
    pub fn main(self) -> ExitCode {
        // The arguments would be those of the outer runner. As a filter they match no scenario, and
        // nothing would run.
        assert!(
            !is_inside_of_test(),
            "found `main()` of {} inside of a #[test], expected it in a target with `harness = \
             false`; call `.test()` here",
            self.name
        );
        let (prefix, arguments) =
            (vec![PREFIX.to_owned()], Vec::from_iter(std::env::args_os().skip(1)));
        // The prefix alone is a filter of `cargo test`, which all test targets get.
        let is_command = matches!(
            &arguments[..], [first, second, ..] if first == PREFIX && !is_option_of_runner(second)
        );
        self.run(prefix, Location::caller(), is_command.then_some(arguments), Arguments::from_args)
            .into()
    }

    /// Runs the tests in a process of their own, and panics if one fails.
    #[track_caller]
    pub fn test(self) {
        let thread = std::thread::current();
        let Some(test) = thread.name().filter(|name| *name != "main") else {
            panic!(
                "found `test()` of {} outside of the thread of a #[test]; in a `main`, call \
                 `.main()`",
                self.name
            );
        };
        let storm = next_storm(test);
        let prefix = Vec::from_iter(ONE_TEST.into_iter().chain([test, &storm]).map(str::to_owned));

        let arguments = Vec::from_iter(std::env::args_os().skip(1));
        let after_name =
            arguments.iter().position(|word| word == "--").and_then(|at| arguments.get(at + 2..));
        match after_name.unwrap_or_default() {
            line @ [first, rest @ ..] if *first == *storm => {
                if rest.is_empty() {
                    terminal::out(format_args!("{REACHED}"));
                }
                let code = self.run(
                    prefix,
                    Location::caller(),
                    (!rest.is_empty()).then(|| line.to_vec()),
                    Arguments::default,
                );
                std::process::exit(code.into());
            }
            // This process is meant for a later storm of the same test.
            [first, ..] if first.to_string_lossy().starts_with(&format!("{PREFIX}-")) => {}
            _ => run_apart(&self.name, &prefix),
        }
    }

    /// Makes it the system of this process. Then runs a command line, or else the tests.
    fn run(
        self,
        prefix: Vec<String>,
        caller: &Location<'_>,
        line: Option<Vec<OsString>>,
        arguments: fn() -> Arguments,
    ) -> u8 {
        let Self { name, system, bundled, seeds } = self;
        let system = match system(&name) {
            Ok(system) => &*Box::leak(system),
            Err(why) => return trials::refuse(&format!("{name}: {why}")),
        };
        let command = format!("{} {}", own_command(caller.file()), prefix.join(" ")).leak();
        Program {
            name: Some(name),
            prefix,
            system,
            scenarios: Box::new(move || scenarios(bundled.as_ref())),
        }
        .install();

        if let Some(line) = line {
            note_if_unoptimised(system, line[1] == "run" || line[1] == "hunt");
            return crate::cli::main_with(command, line);
        }
        let arguments = arguments();
        note_if_unoptimised(system, !arguments.list);
        trials::main(command, seeds, &arguments)
    }
}

/// The word on a command line for the next storm of a test.
fn next_storm(test: &str) -> String {
    let mut storms = STORMS.lock().unwrap_or_else(PoisonError::into_inner);
    storms.push(test.to_owned());
    match storms.iter().filter(|other| *other == test).count() {
        1 => PREFIX.to_owned(),
        number => format!("{PREFIX}-{number}"),
    }
}

/// Starts this program for one replay.
pub(super) fn replay_apart(record: &Path) -> std::io::Result<std::process::Output> {
    let mut replay = Command::new(std::env::current_exe()?);
    replay
        .args(&crate::cli::program::program().prefix)
        .args(["replay", "--json"])
        .arg(record)
        .output()
}

/// Starts this program for one storm of one test, and passes its output on.
#[track_caller]
fn run_apart(name: &str, arguments: &[String]) {
    let output = match std::env::current_exe()
        .and_then(|program| Command::new(program).args(arguments).output())
    {
        Ok(output) => output,
        Err(error) => panic!("the storm of {name} cannot start its process: {error}"),
    };
    let (results, notes) =
        (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    let Some((_, results)) = results.split_once(REACHED) else {
        panic!(
            "found no storm of {name} in a second run of this test, expected each run to call \
             `test()` on its own thread\n\
             {results}{notes}"
        );
    };

    assert!(
        output.status.success(),
        "the storm of {name} has failed ({})\n{notes}{results}",
        output.status
    );
    // The runner would hide these of a test that passes.
    terminal::err(format_args!("\n{name}:\n{notes}"));
}

/// A user may also call `main` on a thread of their own, for its larger stack.
fn is_inside_of_test() -> bool {
    let thread = std::thread::current();
    let Some(name) = thread.name().filter(|name| *name != "main") else { return false };
    std::env::args_os().any(|word| word == name)
        || Backtrace::force_capture().to_string().contains("test::run_test")
}

fn is_option_of_runner(word: &OsString) -> bool {
    word.to_str().is_some_and(|word| {
        word.starts_with('-') && !["-h", "--help", "-V", "--version"].contains(&word)
    })
}

/// Tells why the tests, a campaign or a hunt will be slow. Programs spend their time in system
/// calls.
fn note_if_unoptimised(system: &dyn AnySystem, has_many_runs: bool) {
    if has_many_runs && !system.has_programs() && squall_harness::is_unoptimised() {
        terminal::err(format_args!(
            "note: the simulator is not optimised, so these runs take several times as long. Copy \
             all of `[profile.dev.package]` from \"Your own state machine\" in the README of \
             `squall-sim`.\n"
        ));
    }
}

/// The command that starts this program, up to its arguments.
fn own_command(source_file: &str) -> String {
    let program = std::env::current_exe().unwrap_or_default();
    let is_test = program.parent().is_some_and(|folder| folder.ends_with("deps"));
    let built = program.file_name().and_then(|name| Some(name.to_str()?.rsplit_once('-')?.0));
    let (Ok(package), Some(built), true) = (std::env::var("CARGO_PKG_NAME"), built, is_test) else {
        return shell::quoted(&program);
    };

    let is_unit_test = is_inside_of_test() && source_file.split('/').any(|part| part == "src");
    if is_unit_test {
        return format!("cargo test -p {package} --tests --");
    }
    // The name of the program has underscores where the name of the target has dashes.
    let target = source_file
        .trim_end_matches(".rs")
        .split('/')
        .rfind(|part| part.replace('-', "_") == built)
        .unwrap_or(built);
    format!("cargo test -p {package} --test {target} --")
}

/// The user's own scenarios, and the bundled ones with these names.
fn scenarios(bundled: Option<&Vec<String>>) -> Result<Vec<Source>, ScenarioError> {
    let mut sources =
        if Path::new(SCENARIOS).is_dir() { scenario::load(SCENARIOS)? } else { Vec::new() };
    let default = DEFAULT_SCENARIOS.into_iter().filter(|_| bundled.is_none() && sources.is_empty());
    for name in Vec::from_iter(bundled.into_iter().flatten().map(String::as_str).chain(default)) {
        for source in crate::cli::run::sources(name)? {
            // A user's file hides the bundled scenario of its name.
            if sources.iter().all(|known| known.name != source.name) {
                sources.push(source);
            }
        }
    }
    Ok(sources)
}
