//! A tool finds a log and its server's folder by the path that an operator gives.
//!
//! Not here: the reasons why a start would refuse that folder (`obstacles`).

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use squall_raft::process::{DiskOp, DiskReply};
use squall_raft::server::files::{Disk as _, Folder, OpenError, Place};

use crate::folder::{fresh, names};

fn find(path: &Path) -> Place {
    Place::find(path).expect("a folder")
}

fn of_server(path: &Path) -> Place {
    Place { log: path.join("log"), server: Some(path.to_owned()) }
}

#[test]
fn a_path_that_is_no_folder_is_refused() {
    let path = fresh("place-file");
    assert!(matches!(Place::find(&path), Err(OpenError::Failed(_))));
    fs::write(&path, "").expect("the name is still free");
    assert!(matches!(
        Place::find(&path),
        Err(OpenError::NotAFolder { path: named, found: "a file" }) if named == path
    ));
}

#[test]
fn any_one_of_its_parts_marks_a_servers_folder() {
    for part in ["lock", "boot", "log"] {
        let path = fresh("place-part");
        fs::create_dir(&path).expect("a folder");
        if part == "log" {
            fs::create_dir(path.join(part))
        } else {
            fs::write(path.join(part), "")
        }
        .expect("a part");
        assert_eq!(find(&path), of_server(&path), "{part}");
        assert_eq!(names(&path), [part]);
    }
}

#[test]
fn a_server_without_a_log_folder_has_an_empty_log() {
    let path = fresh("place-no-log");
    fs::create_dir(&path).and_then(|()| fs::write(path.join("lock"), "")).expect("a folder");
    assert_eq!(find(&path).read_only().execute(&DiskOp::List), Ok(DiskReply::Files(Vec::new())));
}

#[test]
fn a_copy_of_a_log_has_no_server() {
    let path = fresh("place-copy");
    drop(Folder::open(&path).expect("a new folder"));
    for copy in [path.join("copy"), path.with_file_name("log")] {
        fs::create_dir(&copy).expect("a folder");
        assert_eq!(find(&copy), Place { log: copy, server: None });
    }
}

/// A tool needs the server's folder for its lock.
#[test]
fn a_log_leads_to_its_server_through_links() {
    let path = fresh("place-link");
    drop(Folder::open(&path).expect("a new folder"));
    let (log, link, volume) =
        (path.join("log"), path.with_file_name("link"), path.with_file_name("volume"));
    symlink(&log, &link).expect("a link to the log");
    assert_eq!(find(&link), of_server(&path));
    fs::rename(&log, &volume).expect("the log moves");
    symlink(&volume, &log).expect("a link in its place");
    assert_eq!(find(&log), of_server(&path));
}

#[test]
fn a_log_in_use_is_locked_by_whatever_path_it_is_reached() {
    let (path, volume) = (fresh("place-linked"), fresh("place-linked-volume"));
    [&path, &volume].into_iter().for_each(|folder| fs::create_dir(folder).expect("a folder"));
    symlink(&volume, path.join("log")).expect("a link");
    let (server, place) = (Folder::open(&path).expect("a new folder"), find(&volume));
    assert_eq!((&place.server, place.is_locked().ok()), (&None, Some(true)));
    assert!(matches!(place.lock(), Err(OpenError::Locked { .. })));
    drop(server);
    let _tool = place.lock().expect("no server runs");
    assert!(matches!(Folder::open(&path), Err(OpenError::Locked { .. })));
}
