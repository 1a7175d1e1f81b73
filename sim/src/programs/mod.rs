//! Unchanged executables as a system under test. `squall-linux` runs them, and this module starts
//! and judges them.
//!
//! Read next: `options`, `system`, `judge`.

#![cfg_attr(not(programs), allow(dead_code, reason = "other targets only refuse the options"))]

#[cfg(programs)]
mod clients;
#[cfg(programs)]
mod commands;
#[cfg(programs)]
mod history;
#[cfg(programs)]
mod hosts;
#[cfg(programs)]
mod images;
#[cfg(programs)]
mod judge;
mod options;
#[cfg(programs)]
mod pace;
#[cfg(programs)]
mod system;
#[cfg(programs)]
mod system_file;
#[cfg(programs)]
mod target;
#[cfg(programs)]
mod uncaught;
#[cfg(programs)]
mod upgrades;

pub(crate) use self::options::{LINUX, ORDERED, Options};
#[cfg(programs)]
pub(crate) use self::target::system;
use crate::run::account::{Account, Counts};
use crate::scenario::Source;

/// The beginning of the names of [`scenarios`].
pub(crate) const FOLDER: &str = "programs/";

/// The beginning of the name of a smoke run's scenario. Its numbers of nodes and clients follow.
const SMOKE: &str = "programs/smoke-";

/// The names of [`scenarios`] that would test nothing of this process's system.
static UNFIT_SCENARIOS: std::sync::OnceLock<Vec<&str>> = std::sync::OnceLock::new();

/// The check by which a smoke run fails if a client never works.
pub(crate) const IDLE_CLIENT: &str = "clients";

/// The names under which an account counts that programs have done their work.
const ANSWERS: &str = "answers";
const SIGNS_OF_PROGRESS: &str = "signs of progress";

#[cfg(any(not(programs), feature = "harness"))]
pub(crate) const OTHER_PLATFORM: &str =
    "found programs on another platform, expected Linux with glibc on x86-64";

#[cfg(not(programs))]
pub(crate) fn system(
    _: Options,
) -> Result<Box<dyn squall_core::runner::system::AnySystem>, String> {
    Err(OTHER_PLATFORM.to_owned())
}

/// The scenarios that run if a command names none. They are short, and demand only what any service
/// should survive.
pub(crate) fn scenarios() -> Vec<Source> {
    let files = [
        ("short", include_str!("scenarios/short.ron")),
        ("races", include_str!("scenarios/races.ron")),
        ("crashes", include_str!("scenarios/crashes.ron")),
        ("recoveries", include_str!("scenarios/recoveries.ron")),
        ("network", include_str!("scenarios/network.ron")),
        ("time", include_str!("scenarios/time.ron")),
        ("disks", include_str!("scenarios/disks.ron")),
        ("mixed", include_str!("scenarios/mixed.ron")),
        ("upgrade", include_str!("scenarios/upgrade.ron")),
    ];

    let unfit = UNFIT_SCENARIOS.get().map_or(&[][..], Vec::as_slice);
    files
        .into_iter()
        .filter(|(name, _)| !unfit.contains(name))
        .map(|(name, text)| Source {
            name: format!("{FOLDER}{name}"),
            file: format!("{FOLDER}{name}"),
            text: text.into(),
        })
        .collect()
}

/// The scenario of a smoke run.
pub(crate) fn smoke(nodes: u64, clients: u64) -> Source {
    let name = format!("{SMOKE}{nodes}-{clients}");
    let text = format!(
        r#"Scenario(nodes: {nodes}, safety: "200ms", clients: [Kv(count: {})])"#,
        clients.clamp(1, 64)
    );
    Source { file: name.clone(), name, text }
}

/// The same by its name, for a replay.
pub(crate) fn smoke_named(name: &str) -> Option<Source> {
    let (nodes, clients) = name.strip_prefix(SMOKE)?.split_once('-')?;
    Some(smoke(nodes.parse().ok()?, clients.parse().ok()?))
}

/// Names the optional calls that have failed, if any have.
pub(crate) fn describe_declined(calls: &Counts) -> Option<String> {
    let names = Vec::from_iter(calls.keys().map(String::as_str)).join(", ");
    (!calls.is_empty())
        .then(|| format!("optional calls that failed as on an older kernel: {names}"))
}

/// Returns whether any program of a run has reported a success.
pub(crate) fn has_worked(account: &Account) -> bool {
    [ANSWERS, SIGNS_OF_PROGRESS].iter().any(|name| account.judged.contains_key(*name))
}
