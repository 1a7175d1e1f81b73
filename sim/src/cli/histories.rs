//! `squall run --history-out`: a file for the clients' history of each run.

use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use super::Refused;
use crate::campaign::single::Judged;
use crate::campaign::sweep::{Job, Named};

/// Writes histories, from any worker; the first error is kept until the end.
pub(super) struct Histories {
    folder: PathBuf,
    /// The names of the scenarios, in the order of the campaign.
    names: Vec<String>,
    failed: Mutex<Option<String>>,
}

impl Histories {
    /// Makes the folder.
    pub fn new(folder: &Path, scenarios: &[Named]) -> Result<Self, Refused> {
        std::fs::create_dir_all(folder)
            .map_err(|error| Refused(format!("{}: {error}", super::shown::path(folder))))?;
        let names = scenarios.iter().map(|named| named.name.clone()).collect();
        Ok(Self { folder: folder.to_owned(), names, failed: Mutex::new(None) })
    }

    /// Writes the history of a run, if the run has ended.
    pub fn write(&self, job: &Job, judged: &Judged) {
        let Some(text) = judged.outcome.as_ref().and_then(|outcome| outcome.history.as_ref())
        else {
            return;
        };
        let path = self.path(job);
        if let Err(error) = std::fs::write(&path, text) {
            let mut failed = self.failed.lock().unwrap_or_else(PoisonError::into_inner);
            failed.get_or_insert_with(|| format!("{}: {error}", path.display()));
        }
    }

    /// `NAME-SEED.jsonl`. If an earlier scenario has the same name, the scenario's place in the
    /// list comes between name and seed.
    fn path(&self, job: &Job) -> PathBuf {
        let name = &self.names[job.scenario];
        let is_first = !self.names[..job.scenario].contains(name);
        let which = if is_first { String::new() } else { format!("-{}", job.scenario + 1) };
        self.folder.join(format!("{}{which}-{}.jsonl", name.replace(['/', '\\'], "-"), job.seed))
    }

    /// The first error: the path of the file, and the reason.
    pub fn lost(&self) -> Option<String> {
        self.failed.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}
