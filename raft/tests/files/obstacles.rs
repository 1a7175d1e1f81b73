//! A tool reports the same obstacles in a server's folder as a start does, and changes nothing.

use std::fs;
use std::path::{Path, PathBuf};

use squall_raft::server::files::{Folder, Place};

fn fresh(test: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join("obstacles").join(test);
    if path.exists() {
        fs::remove_dir_all(&path).expect("an old folder goes");
    }
    drop(Folder::open(&path).expect("a new folder"));
    fs::write(path.join("log/wal"), "a log").expect("a file of the log");
    fs::canonicalize(path).expect("the folder is there")
}

/// Each file is replaced by a folder (`None`), by other bytes, or by nothing (`gone`).
#[test]
fn a_tool_refuses_what_a_start_refuses_and_in_its_words() {
    let folder: Option<&[u8]> = None;
    for (name, instead) in [
        ("lock", folder),
        ("boot", folder),
        ("boot.new", folder),
        ("log/probe.new", folder),
        ("log", Some(b"a file")),
        ("boot", Some(b"")),
        ("boot", Some(b"squall boot 1 crc32c 00000000\n")),
        ("boot", Some(b"gone")),
    ] {
        let path = fresh("same");
        let place = Place::find(&path).unwrap();
        assert!(place.obstacles().is_empty());
        let file = path.join(name);
        if file.is_dir() {
            fs::remove_dir_all(&file).unwrap();
        } else if file.exists() {
            fs::remove_file(&file).unwrap();
        }
        match instead {
            None => fs::create_dir(&file).unwrap(),
            Some(b"gone") => {}
            Some(bytes) => fs::write(&file, bytes).unwrap(),
        }
        let before = fs::metadata(&path).unwrap().modified().unwrap();
        let said: Vec<_> = place.obstacles().iter().map(ToString::to_string).collect();
        assert_eq!(
            fs::metadata(&path).unwrap().modified().unwrap(),
            before,
            "{name}: a look changed something"
        );
        assert_eq!(said, [Folder::open(&path).unwrap_err().to_string()], "{name}, {instead:?}");
    }
}

#[test]
fn the_next_start_takes_the_number_behind_the_one_that_was_set() {
    let path = fresh("set");
    fs::remove_file(path.join("boot")).unwrap();
    let place = Place::find(&path).unwrap();
    place.set_last_boot(&place.lock().unwrap(), squall_raft::types::BootNumber(77)).unwrap();
    assert_eq!(
        (place.last_boot().unwrap().unwrap().0, Folder::open(&path).unwrap().boot.0),
        (77, 78)
    );
}
