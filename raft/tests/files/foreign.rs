//! A log folder that contains foreign files, as on a volume of its own or after somebody has
//! browsed it. The store leaves them alone.
//!
//! Not here: the rules for names (`store/names.rs`).

use std::fs;
use std::path::Path;

use squall_raft::process::{DiskOp, OpId};
use squall_raft::server::files::{Disk as _, Folder, OpenError, Place};
use squall_raft::store::recovery::DryRun;
use squall_raft::store::wal::Wal;
use squall_raft::store::{Identity, Options, StoreError, StoreEvent};

use crate::folder::{fresh, names};

/// The result of a boot on the folder.
fn boot(path: &Path) -> StoreEvent {
    let Folder { boot, mut files } = Folder::open(path).expect("a folder that nobody uses");
    let mut out: Vec<(OpId, DiskOp)> = Vec::new();
    let mut wal = Wal::boot(Options::new(Identity::default()), boot, &mut out);
    loop {
        let (op, what) = out.pop().expect("an operation is under way");
        let result = files.execute(&what);
        if let Some(event) = wal.disk_done(op, result, &mut out) {
            return event;
        }
    }
}

/// The result of a dry run, as the tools do it while no server runs.
fn dry_run(path: &Path) -> Result<(), StoreError> {
    let mut disk = Place::find(path).expect("a log").read_only();
    let (mut dry_run, mut op) = DryRun::start(Identity::default());
    loop {
        match dry_run.step(disk.execute(&op).expect("it can be read"))? {
            Ok(next) => op = next,
            Err(_) => return Ok(()),
        }
    }
}

#[test]
fn what_others_leave_beside_a_log_is_left_alone() {
    let path = fresh("foreign");
    let log = path.join("log");
    // A new volume has this folder before the first boot.
    fs::create_dir_all(log.join("lost+found")).unwrap();
    for round in 0..3 {
        let event = boot(&path);
        assert!(
            matches!(&event, StoreEvent::Recovered(found) if found.segments == 1),
            "{round}: {event:?}"
        );
        assert_eq!(dry_run(&path), Ok(()));
        let segment =
            names(&log).into_iter().find(|name| name.starts_with("wal-")).expect("a segment");
        for name in [".DS_Store", "Thumbs.db", &format!("._{segment}"), &format!(".{segment}.swp")]
        {
            fs::write(log.join(name), "precious").unwrap();
        }
        fs::create_dir_all(log.join(".Trash-0/files")).unwrap();
    }
    assert_eq!(fs::read(log.join(".DS_Store")).unwrap(), b"precious");
    assert!(log.join("lost+found").is_dir());
}

#[test]
fn what_may_be_a_part_of_the_log_is_refused_by_all() {
    let path = fresh("perhaps-ours");
    let log = path.join("log");
    assert!(matches!(boot(&path), StoreEvent::Recovered(_)));
    let segment = names(&log).remove(0);
    for name in
        ["notes-2.txt", &format!("{segment}.bak"), &format!("Copy of {segment}"), "snapshot-1.snap"]
    {
        fs::write(log.join(name), "").unwrap();
        let expected = StoreError::UnknownFile { file: name.into() };
        assert_eq!(boot(&path), StoreEvent::Failed(expected.clone()));
        assert_eq!(dry_run(&path), Err(expected));
        fs::remove_file(log.join(name)).unwrap();
    }

    // The log's only segment is hidden under another name. The store must not create a second log
    // beside it.
    let hidden = format!(".{segment}.Xa9bQz");
    fs::rename(log.join(&segment), log.join(&hidden)).unwrap();

    let expected = StoreError::UnknownFile { file: hidden.as_str().into() };
    assert_eq!(boot(&path), StoreEvent::Failed(expected.clone()));
    assert_eq!(dry_run(&path), Err(expected));
    fs::remove_file(path.join("boot")).unwrap();
    assert!(
        matches!(Folder::open(&path), Err(OpenError::BootMissing { log, .. }) if log == hidden)
    );
}

/// A killed start leaves this file. The next start removes it before it reads the folder.
#[test]
fn the_rest_of_a_start_is_no_reason_to_refuse_a_log() {
    let path = fresh("probe");
    assert!(matches!(boot(&path), StoreEvent::Recovered(_)));
    fs::write(path.join("log/probe.new"), "").unwrap();
    assert_eq!(dry_run(&path), Ok(()));
    assert!(matches!(boot(&path), StoreEvent::Recovered(_)));
    assert!(!path.join("log/probe.new").exists());
}
