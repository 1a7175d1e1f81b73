//! Unchanged executables as a system under test. `squall-linux` runs them, and this module starts and judges them.
//!
//! Read next: `options`, `system`, `judge`.

#![cfg_attr(not(programs), allow(dead_code, reason = "other targets only refuse the options"))]

#[cfg(programs)]
mod commands;
#[cfg(programs)]
mod history;
#[cfg(programs)]
mod judge;
mod options;
#[cfg(programs)]
mod system;
#[cfg(programs)]
mod target;

pub(crate) use self::options::Options;
#[cfg(programs)]
pub(crate) use self::target::system;
use crate::scenario::Source;

/// The beginning of the names of [`scenarios`].
pub(crate) const FOLDER: &str = "programs/";

#[cfg(not(programs))]
pub(crate) fn system(_: Options) -> Result<Box<dyn squall_core::runner::system::AnySystem>, String> {
    Err("found programs on another platform, expected Linux with glibc on x86-64".to_owned())
}

/// The scenarios that run if a command names none. They are short, and demand only what any service should survive.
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
    ];
    files
        .map(|(name, text)| Source { name: format!("{FOLDER}{name}"), file: format!("{FOLDER}{name}"), text: text.into() })
        .into()
}
