//! The promises of folders that no client sees: a boot number never comes twice, and a published
//! snapshot stays.

use std::fs::File;
use std::io::{Read as _, Write as _};

use squall_raft::Folder;
use squall_raft::server::stores::{FolderSnapshots, SnapshotStore as _};
use squall_raft::types::{LogId, LogIndex, Term};

use crate::Outcome;

/// A durable number, as the length of a file. Its folder exists already, so its syncs help nobody
/// else.
struct Note(File);

impl Note {
    fn open(name: &str) -> Outcome<(Self, u64)> {
        let file = File::options().create(true).append(true).open(format!("/run/{name}"))?;
        File::open("/run")?.sync_all()?;
        let number = file.metadata()?.len();
        Ok((Self(file), number))
    }

    fn set(&self, number: u64) -> Outcome {
        self.0.set_len(number)?;
        Ok(self.0.sync_all()?)
    }
}

pub fn check() -> Outcome {
    let ((note, last), boot) =
        (Note::open("boot")?, Folder::open("deep/data".as_ref())?.boot.0.into());
    assert!(last < boot, "boot {boot} follows boot {last}");
    note.set(boot)?;

    let ((note, last), mut store) =
        (Note::open("snapshot")?, FolderSnapshots::new("/var/lib/deep/snapshots")?);
    let id = |index| LogId { term: Term(1), index: LogIndex(index) };
    if last > 0 {
        let mut text = String::new();
        store.open(id(last), 0)?.read_to_string(&mut text)?;
        assert_eq!(text, "whole");
    }
    let mut sink = store.create(id(boot))?;
    sink.write_all(b"whole")?;
    sink.publish()?;
    note.set(boot)
}
