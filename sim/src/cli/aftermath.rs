//! The work on new records once they are safe: each one is shrunk within a small budget, gets its story, and may get a page.

use std::path::{Path, PathBuf};

use clap::Args;
use squall_checkers::violation::Property;

use super::program::program;
use super::report::{Report, page_name, report};
use super::run::wall;
use super::shrink::{Budget, Failing};
use super::{Refused, shown};
use crate::campaign::single::Judged;
use crate::seeds::folder;
use crate::seeds::record::Record;

/// The million events for each record, if nobody says otherwise.
pub(crate) const SHRINK: u32 = 5;

/// The wall time that all records together may take, for each million events of that budget.
const NS_PER_MILLION: u64 = 6_000_000_000;

#[derive(Clone, Debug, Args)]
pub(crate) struct Aftermath {
    /// Shrink each new record for this many million simulated events; 0 leaves its plan as it is.
    #[arg(long, value_name = "N", default_value_t = SHRINK)]
    pub shrink: u32,
    /// Write a page for each recorded failure into this folder.
    #[arg(long, value_name = "DIR")]
    pub report: Option<PathBuf>,
}

impl Aftermath {
    /// Checks that pages can be written.
    pub(super) fn check(&self) -> Result<(), Refused> {
        self.report
            .iter()
            .try_for_each(|pages| folder::check(pages).map_err(|error| Refused(format!("{}: {error}", shown::path(pages)))))
    }

    /// Works on records, and hands the run of each one to `show`. Returns false after Ctrl-C. An error leaves a record as it is.
    pub fn work(&self, records: &[PathBuf], jobs: usize, mut show: impl FnMut(&Path, Judged)) -> bool {
        let until_ns = wall().saturating_add(NS_PER_MILLION.saturating_mul(self.shrink.into()));
        for path in records {
            // A run that is stuck would take its whole limit again, and one that is not deterministic would end otherwise.
            let is_elusive =
                |record: Record| [Property::Stuck, Property::Nondeterminism].map(Property::name).contains(&&*record.property);
            if program().record(path).is_ok_and(is_elusive) {
                continue;
            }
            let Ok(mut failing) = Failing::read(path) else { continue };
            if failing.is_fresh() {
                match failing.shrink(Budget { million_events: self.shrink, until_ns, jobs }, path) {
                    Ok(shrunk) if shrunk.is_interrupted => return false,
                    Ok(shrunk) if shrunk.after == shrunk.before => {}
                    Ok(shrunk) => {
                        eprintln!("{}: shrunk from {} to {}", shown::path(path), shrunk.before, shrunk.after);
                        failing.judged = shrunk.judged;
                    }
                    Err(Refused(why)) => eprintln!("{why}"),
                }
            }
            show(path, failing.judged);
            if let Some(pages) = &self.report {
                // If the folder cannot be made, the page cannot be written, and that error is shown.
                let _ = std::fs::create_dir_all(pages);
                if let Err(Refused(why)) =
                    report(&Report { record: path.clone(), out: Some(pages.join(page_name(path))), ..Report::default() })
                {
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
        records.iter().filter_map(|path| std::fs::read_to_string(path).ok()).for_each(|text| eprintln!("\n{text}"));
    }
}
