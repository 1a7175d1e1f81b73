//! The real files of a running member are removed, replaced or damaged.

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use squall_raft::Raft;
use squall_raft::status::ProblemKind;

use crate::handle::hosts::{LONG, Notes, assert_says, notes, write};
use crate::kit::{HOUR, eventually, folder, until};

async fn start(folder: &Path) -> Raft<Notes> {
    let builder = Raft::builder(folder).listen("127.0.0.1:0").tune(|config| {
        (config.elections.check_quorum, config.timing.disk_stall_ns) = (false, HOUR);
        (config.snapshots.trailing_entries, config.log.segment_bytes) = (1, 1 << 20);
    });
    builder.start().await.unwrap().within(LONG)
}

/// An only member that needs both its snapshot and its log, and the first of its files whose name
/// begins so.
async fn member(case: &str, name: &str) -> (Raft<Notes>, PathBuf, PathBuf) {
    let folder = folder(&format!("{case}-{name}"));
    let raft = start(&folder).await;
    write(&raft, "a").await;
    raft.snapshot().await.unwrap();
    write(&raft, "b").await;
    let files = fs::read_dir(folder.join("log"))
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let file =
        files.filter(|file| file.starts_with(name) && !file.ends_with(".new")).min().unwrap();
    (raft, folder.join("log").join(file), folder)
}

fn overwrite(file: &Path, offset: u64) {
    fs::File::options().write(true).open(file).unwrap().write_all_at(b"rot", offset).unwrap();
}

fn cut(file: &Path) {
    let file = fs::File::options().write(true).open(file).unwrap();
    file.set_len(file.metadata().unwrap().len() - 1).unwrap();
}

fn remove(file: &Path) {
    fs::remove_file(file).unwrap();
}

fn replace_by_copy(file: &Path) {
    fs::copy(file, file.with_file_name("copy")).unwrap();
    fs::rename(file.with_file_name("copy"), file).unwrap();
}

fn problem(raft: &Raft<Notes>) -> Option<String> {
    raft.status()
        .problems
        .into_iter()
        .find(|problem| problem.kind == ProblemKind::Folder)
        .map(|problem| problem.text)
}

#[tokio::test]
async fn a_member_replaces_a_lost_file_and_can_then_restart() {
    let case = async |case, name: &str, harm: fn(&Path)| {
        let (raft, file, folder) = member(case, name).await;
        let snapshot = raft.status().snapshot;
        harm(&file);
        let harmed = fs::read(&file).ok();
        until(case, || {
            raft.status().snapshot > snapshot
                || name == "identity" && fs::read(&file).ok() != harmed
        })
        .await;
        until("that the problem ends", || problem(&raft).is_none()).await;
        raft.shutdown().await.unwrap();
        assert_eq!(notes(&start(&folder).await).await, "a b");
    };

    tokio::join!(
        case("removed", "snap", remove),
        case("rotten", "snap", |file| overwrite(file, 70)),
        case("cut", "snap", cut),
        case("edited", "snap", |file| {
            replace_by_copy(file);
            overwrite(file, 0);
        }),
        case("rotten", "identity", |file| overwrite(file, 20)),
        case("header", "wal", |file| overwrite(file, 20)),
        case("frame", "wal", |file| overwrite(file, 1_030)),
        case("cut", "wal", cut),
    );
}

#[tokio::test]
async fn a_member_without_its_log_or_its_identity_halts_and_creates_nothing() {
    let case = async |case, name, harm: fn(&Path)| {
        let (raft, file, _) = member(case, name).await;
        harm(&file);
        assert_says(eventually(case, || raft.status().halted).await, "was removed or replaced");
        assert!(raft.apply("c".to_owned()).await.is_err());
        assert_eq!(file.exists(), case == "replaced");
    };

    tokio::join!(
        case("gone", "wal", remove),
        case("replaced", "wal", replace_by_copy),
        case("gone", "identity", remove),
        case("gone", "member", remove),
        case("moved", "wal", |file| fs::rename(
            file.parent().unwrap(),
            file.parent().unwrap().with_extension("old")
        )
        .unwrap()),
    );
}

#[tokio::test]
async fn files_that_need_an_operator_are_named_until_they_are_right() {
    let case = async |case, name: &str, words| {
        let (raft, _, folder) = member(case, "member").await;
        let file = folder.join(name);
        until("the first `peers`", || folder.join("peers").exists()).await;
        let before = fs::read(&file);
        fs::write(&file, "something else").unwrap();
        assert_says(eventually(case, || problem(&raft)).await, words);

        before.map_or_else(|_| fs::remove_file(&file), |bytes| fs::write(&file, bytes)).unwrap();
        until("that the problem ends", || problem(&raft).is_none()).await;
    };

    tokio::join!(
        case("record", "log/member", "member is damaged"),
        case("boot", "boot", "squallctl wal repair"),
        case("peers", "peers", "peers:1: found `something else`"),
        case("stray", "log/notes-1.txt", "an unknown file"),
    );
}
