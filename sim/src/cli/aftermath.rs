//! The work on new records once they are safe: each one is shrunk within a small budget, gets its
//! story, and may get a page.

use std::path::{Path, PathBuf};

use clap::Args;
use squall_checkers::violation::Property;

use super::program::program;
use super::report::{Report, page_name, report};
use super::shrink::{Budget, Failing, shrink_command};
use super::{Refused, shown};
use crate::campaign::single::Judged;
use crate::seeds::folder;
use crate::seeds::record::Record;

/// The million events for each record, if nobody says otherwise.
pub(crate) const SHRINK: u32 = 5;

#[derive(Clone, Debug, Args)]
pub(crate) struct Aftermath {
    /// Shrink the first record of each cause for this many million simulated events; 0 leaves all
    /// plans as they are.
    #[arg(long, value_name = "N", default_value_t = SHRINK)]
    pub shrink: u32,
    /// Write a page for each recorded failure into this folder.
    #[arg(long, value_name = "DIR")]
    pub report: Option<PathBuf>,
}

impl Aftermath {
    /// Checks that pages can be written.
    pub(super) fn check(&self) -> Result<(), Refused> {
        self.report.iter().try_for_each(|pages| {
            folder::check(pages)
                .map_err(|error| Refused(format!("{}: {error}", shown::path(pages))))
        })
    }

    /// Works on records, and hands the run of each one to `show`. Returns false after Ctrl-C. An
    /// error leaves a record as it is.
    pub fn work(
        &self,
        records: &[PathBuf],
        jobs: usize,
        mut show: impl FnMut(&Path, Judged),
    ) -> bool {
        // The first record of each cause gets the whole budget, and all others share one more.
        let whole = u64::from(self.shrink) * 1_000_000;
        let (mut causes, mut shared) = (Vec::new(), whole);
        for path in records {
            // A run that is stuck would take its whole limit again, and one that is not
            // deterministic would end otherwise.
            let is_elusive = |record: Record| {
                [Property::Stuck, Property::Nondeterminism]
                    .map(Property::name)
                    .contains(&&*record.property)
            };

            if program().record(path).is_ok_and(is_elusive) {
                continue;
            }
            let Ok(mut failing) = Failing::read(path) else { continue };

            // Without a budget, this only writes the story into the record. That takes several
            // runs, which are dear with programs.
            if failing.is_fresh() && (whole > 0 || !program().system.has_programs()) {
                let is_first = !causes.contains(&failing.cause);
                causes.push(failing.cause.clone());
                match failing.shrink(
                    Budget {
                        events: if is_first { whole } else { shared },
                        until_ns: u64::MAX,
                        jobs,
                    },
                    path,
                ) {
                    Ok(shrunk) if shrunk.is_interrupted => return false,
                    Ok(shrunk) => {
                        shared = shared.saturating_sub(if is_first { 0 } else { shrunk.events });
                        if shrunk.after != shrunk.before {
                            eprintln!(
                                "{}: shrunk from {} to {}",
                                shown::path(path),
                                shrunk.before,
                                shrunk.after
                            );
                            failing.judged = shrunk.judged;
                        }
                        if !shrunk.is_complete && whole > 0 {
                            eprintln!(
                                "the budget for shrinking is spent; to continue: {}",
                                shrink_command(path)
                            );
                        }
                    }
                    Err(Refused(why)) => eprintln!("{why}"),
                }
            }

            show(path, failing.judged);
            if let Some(pages) = &self.report {
                // If the folder cannot be made, the page cannot be written, and that error is
                // shown.
                let _ = std::fs::create_dir_all(pages);
                if let Err(Refused(why)) = report(&Report {
                    record: path.clone(),
                    out: Some(pages.join(page_name(path))),
                    ..Report::default()
                }) {
                    eprintln!("{why}");
                }
            }
        }
        true
    }
}

/// Prints records in CI, because their files may be lost with the machine.
pub(crate) fn print_in_ci(records: &[PathBuf]) {
    if std::env::var_os("CI").is_some() {
        records
            .iter()
            .filter_map(|path| std::fs::read_to_string(path).ok())
            .for_each(|text| eprintln!("\n{text}"));
    }
}
