//! Puts unchanged executables under the storm, in one test target. Not here: all the rest
//! ([`crate::programs`]).

use std::process::ExitCode;

use libtest_mimic::{Arguments, Trial};
use squall_ctl::shell::quoted;

use super::Target;
use crate::cli::program::PREFIX;
use crate::programs::{self, OTHER_PLATFORM, Options};

/// A test target for unchanged executables: each scenario and each recorded failure is a test, and
/// `squall`'s commands run with them. It needs Linux on x86-64. The guide is `docs/programs.md`.
///
/// ```no_run
/// # macro_rules! env { ($name:literal) => { "" } }
/// fn main() -> std::process::ExitCode {
///     squall_sim::Programs::new("shop")
///         .node(env!("CARGO_BIN_EXE_shop"), "data {address}")
///         .client(env!("CARGO_BIN_EXE_shopper"), "{address}")
///         .options("--model kv")
///         .main()
/// }
/// ```
#[must_use = "`main` runs it"]
pub struct Programs {
    name: String,
    options: String,
    bundled: Option<Vec<String>>,
}

impl Programs {
    /// A storm without programs yet. Records know it by this name.
    pub fn new(name: &str) -> Self {
        Self { name: name.to_owned(), options: String::new(), bundled: None }
    }

    /// Runs an executable on each node. With further calls, each node has its own.
    pub fn node(self, executable: &str, arguments: &str) -> Self {
        self.command("--node", executable, arguments)
    }

    /// Runs an executable as each client. With further calls, the clients take turns among them.
    pub fn client(self, executable: &str, arguments: &str) -> Self {
        self.command("--client", executable, arguments)
    }

    fn command(self, option: &str, executable: &str, arguments: &str) -> Self {
        self.options(&Options::text(&[
            option.to_owned(),
            format!("{} {arguments}", quoted(executable)),
        ]))
    }

    /// Adds options for programs as on a command line, such as `--model kv --file certificates`.
    pub fn options(mut self, options: &str) -> Self {
        self.options.extend([" ", options]);
        self
    }

    /// Adds bundled scenarios by their names, or files and folders by their paths in the package.
    pub fn bundled(mut self, names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.bundled.get_or_insert_default().extend(names.into_iter().map(Into::into));
        self
    }

    /// Runs the tests, or the command after the argument `squall`. It must be the `main` of a
    /// target with `harness = false`.
    #[must_use]
    #[track_caller]
    pub fn main(self) -> ExitCode {
        if !cfg!(programs) && std::env::args_os().nth(1).is_none_or(|first| first != PREFIX) {
            let skipped = Trial::test(format!("{} needs Linux on x86-64", self.name), || {
                Err(OTHER_PLATFORM.into())
            });
            return libtest_mimic::run(
                &Arguments::from_args(),
                vec![skipped.with_ignored_flag(true)],
            )
            .exit_code();
        }
        self.target().main()
    }

    /// Runs all scenarios and records as one ordinary `#[test]`, as [`crate::Storm::test`] does.
    ///
    /// # Panics
    /// If a scenario or a record fails, or on another platform. A running test cannot skip itself,
    /// so give it `#[cfg_attr(not(all(target_os = "linux", target_arch = "x86_64")), ignore)]`.
    #[track_caller]
    pub fn test(self) {
        self.target().test();
    }

    fn target(self) -> Target {
        let words = shlex::split(&self.options)
            .ok_or_else(|| format!("found an open quote in `{}`, expected its end", self.options));
        let mut options = words.and_then(|words| Options::read(&words));

        // A command with a record of an earlier release gets that release's file system.
        let (mut name, line) = (self.name, Vec::from_iter(std::env::args_os()));
        if let Ok(Options { file_system: unset @ None, .. }) = &mut options {
            let is_command = line.iter().any(|word| word.to_string_lossy().starts_with(PREFIX));
            if is_command && Options::recorded(&line).any(|system| system == name) {
                *unset = Some(programs::ORDERED.to_owned());
            } else {
                name = Options::name_with_default(&name);
            }
        }

        let bundled = self.bundled.unwrap_or_else(|| vec![programs::FOLDER.to_owned()]);
        Target {
            name,
            system: Box::new(|_| programs::system(options?)),
            bundled: Some(bundled),
            seeds: None,
        }
    }
}
