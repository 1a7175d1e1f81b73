//! The local log, the distributed log and the replicator.

mod disks;
mod distributed;
mod local;
mod power;
mod replicator;

use std::path::{Path, PathBuf};

use squall_raft::Raft;
use squall_raft::status::ProblemKind;
use squall_services::commit_log::CommitLog;

/// The path of a folder that does not exist.
fn folder(name: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join("commit-log").join(name);
    drop(std::fs::remove_dir_all(&path));
    path
}

/// The files of a folder whose names have this ending, in their order.
fn files(folder: &Path, ending: &str) -> Vec<PathBuf> {
    let all = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let mut files = Vec::from_iter(all.filter(|path| path.to_string_lossy().ends_with(ending)));
    files.sort();
    files
}

/// Changes the first byte of a text in a file.
fn flip(file: &Path, text: &str) {
    use std::os::unix::fs::FileExt as _;
    let at = std::fs::read(file)
        .unwrap()
        .windows(text.len())
        .position(|bytes| bytes == text.as_bytes())
        .unwrap();
    std::fs::File::options().write(true).open(file).unwrap().write_all_at(b"#", at as u64).unwrap();
}

fn has_problem(member: &Raft<CommitLog>, kind: ProblemKind) -> bool {
    member.status().problems.iter().any(|problem| problem.kind == kind)
}

fn record(offset: u64) -> String {
    format!("record {offset:093}")
}
