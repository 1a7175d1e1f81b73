//! Finds out whether the next start could open a member's records, and writes removed files anew.
//!
//! An open file outlives its removal, so reads and writes succeed until the restart. Not here:
//! damaged records, and segments that are gone for good, which other members repair
//! ([`super::maintenance`]).

use std::path::Path;

use squall_raft::process::FileName;

use super::CommitLog;
use super::generations::{CURRENT, Generations, Prefixed};
use super::machine::explain;
use super::opening::copy;
use crate::commit_log::LogError;
use crate::commit_log::local::{Io, check_state, is_there, may_open};
use crate::lock;

/// More segments than a member keeps open. In a longer log, the scrub opens each one again, and so
/// notices its removal.
const SEGMENTS_MAX: usize = 64;

const DRAFT: &str = "removed.new";

impl CommitLog {
    /// The reason why a start would fail, if there is one.
    pub(super) fn obstacle_to_start(&self) -> Option<String> {
        let (folder, generations, records) =
            (self.shared.folder.get()?, &*self.shared.generations, lock(&self.records));
        let of_log = records
            .newest_files(SEGMENTS_MAX)?
            .into_iter()
            .map(|file| format!("g{}-{file}", records.generation));
        let mut files = of_log.chain([CURRENT.to_owned()]);

        let checked = may_open(folder).and_then(|()| {
            files.try_for_each(|file| {
                write_anew_if_removed(folder, &file.as_str().into(), &generations.writer)
            })?;
            Generations::read(
                generations.writer.clone(),
                generations.reader.clone(),
                generations.options.clone(),
            )?;
            check_state(generations.writer.of(records.generation))
        });
        checked.err().map(|error| format!("{}: {}", folder.display(), explain(&error)))
    }
}

fn write_anew_if_removed(folder: &Path, file: &FileName, disk: &Prefixed) -> Result<(), LogError> {
    let (mut io, draft) = (Io(disk.clone()), FileName::from(DRAFT));
    if is_there(folder, file)? || io.read(file, 0, 1)?.is_none() {
        return Ok(());
    }
    tracing::warn!(
        target: "squall", "{}: {file} was removed, and is written anew", folder.display()
    );
    copy((file, &draft), &mut Io(disk.clone()), &mut io)?;
    io.rename(&draft, file)?;
    io.sync_folder()
}
