//! The owner of each file in a log's folder, judged by its name: the log, somebody else, or
//! unknown.
//!
//! A log may have a volume of its own, and people open its folder with many tools. File systems and
//! tools leave files there. No list of such names would ever be complete, so one rule tells which
//! files are harmless.
//!
//! *Every release names its files with lower-case letters, digits, `-` and `.`. Each name begins
//! with a letter, has an ending and contains a number.* A file with another name is ignored
//! (`lost+found`, `.DS_Store`, `desktop.ini`), unless the name looks like a damaged or changed name
//! of a segment. A file that follows the rule and is no segment may belong to a later release, so
//! the log is refused.
//!
//! Not here: whether the segments belong together ([`super::recovery`]).

use super::format::SegmentId;
use super::snapshot;
use crate::process::FileName;
use crate::types::{LogId, LogIndex};

/// The owner of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Owner {
    /// A segment of the log.
    Segment(SegmentId),
    /// A snapshot up to an entry.
    Snapshot(LogId),
    /// A snapshot that a node was writing.
    UnfinishedSnapshot(LogId),
    /// A snapshot that a leader was sending.
    PartOfSnapshot(LogId),
    /// An unfinished segment, or a file that is named like one.
    Unfinished(SegmentId),
    /// Room for the next snapshot, without content.
    Reserve,
    /// A file of somebody else. It cannot matter to the log.
    Foreign,
    /// A hidden file of somebody else, with a name made from a segment's. Editors, file managers
    /// and copy tools leave such files. It cannot matter beside a log. In a folder without segments
    /// it may be all that is left of one.
    Hidden,
    /// Either a damaged name or a file of a later release.
    Unknown,
    /// A whole snapshot that a boot was renaming.
    SnapshotAside(LogId),
    /// One of the two files in which a node keeps its identity and its memory of the other members.
    /// The log does not need them.
    Identity,
}

/// The names of the identity files. They contain no number, so that older releases take them for
/// foreign files and still start.
pub const IDENTITY_NAMES: [&str; 2] = ["identity-a", "identity-b"];

impl Owner {
    /// Finds the owner by the file's name.
    ///
    /// ```
    /// use squall_raft::store::names::Owner;
    ///
    /// assert_eq!(Owner::of(&"lost+found".into()), Owner::Foreign);
    /// assert_eq!(
    ///     Owner::of(&"wal-0000000000000001-0000000100000001.log.bak".into()), Owner::Unknown
    /// );
    /// ```
    #[must_use]
    pub fn of(file: &FileName) -> Self {
        if let Some(segment) = SegmentId::parse(file) {
            return Self::Segment(segment);
        }
        if let Some(segment) = SegmentId::parse_unfinished(file) {
            return if segment == RESERVE { Self::Reserve } else { Self::Unfinished(segment) };
        }
        if let Some(last) = snapshot::parse_name(file) {
            return Self::Snapshot(last);
        }
        if let Some(last) = snapshot::parse_aside(file) {
            return Self::SnapshotAside(last);
        }
        if let Some(last) = snapshot::parse_draft(file) {
            return Self::UnfinishedSnapshot(last);
        }
        if let Some(last) = snapshot::parse_part(file) {
            return Self::PartOfSnapshot(last);
        }
        if IDENTITY_NAMES.contains(&&*file.0) {
            return Self::Identity;
        }

        match (file.0.starts_with('.'), resembles_segment(&file.0), is_of_a_release(&file.0)) {
            (true, true, _) => Self::Hidden,
            (false, true, _) | (_, _, true) => Self::Unknown,
            (_, false, false) => Self::Foreign,
        }
    }
}

/// No segment has these numbers.
const RESERVE: SegmentId = SegmentId { base: LogIndex(0), unique: 0 };

/// The name of the file that sets room aside. It is one of an unfinished segment, which every
/// release removes at a start.
#[must_use]
pub fn reserve_name() -> FileName {
    RESERVE.unfinished_name()
}

/// Returns whether the name contains the beginning or the ending of a segment's name. One of them
/// remains if a single byte changes, or if anything after the beginning is cut off or added.
fn resembles_segment(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    ["wal", ".log", ".new"].iter().any(|part| name.contains(part))
}

/// Returns whether any release could give a file this name.
fn is_of_a_release(name: &str) -> bool {
    let is_ours = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.');
    let bears = |sign: fn(char) -> bool| name.contains(sign);
    name.starts_with(|first: char| first.is_ascii_lowercase())
        && bears(|sign| sign == '.')
        && bears(|sign| sign.is_ascii_digit())
        && name.bytes().all(is_ours)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::LogIndex;

    const SEGMENT: SegmentId = SegmentId { base: LogIndex(1), unique: 5 };

    fn owner(name: &str) -> Owner {
        Owner::of(&name.into())
    }

    #[test]
    fn what_file_systems_and_file_managers_leave_is_foreign() {
        for name in [
            "lost+found",
            ".DS_Store",
            "._.DS_Store",
            ".nfs00000000018c2f1b00000a3d",
            ".fuse_hidden0000001200000001",
            ".Trash-1000",
            ".snapshot",
            "@eaDir",
            "#recycle",
            "$RECYCLE.BIN",
            "System Volume Information",
            "Thumbs.db",
            "desktop.ini",
            "aquota.user",
            "notes.txt",
            "old",
            "\u{fffd}\u{fffd}",
        ] {
            assert_eq!(owner(name), Owner::Foreign, "{name}");
        }
    }

    #[test]
    fn what_may_be_of_a_later_release_or_a_changed_name_is_unknown() {
        let file = SEGMENT.file_name();
        for name in [
            "notes-2.txt",
            "snapshot-0000000000000009.snap",
            "wal",
            "wal-1-5.log",
            "index.v2",
            "manifest.new",
        ] {
            assert_eq!(owner(name), Owner::Unknown, "{name}");
        }

        for (before, behind) in
            [("", ".bak"), ("", "~"), ("Copy of ", ""), ("", " (1)"), ("", ".gz")]
        {
            assert_eq!(owner(&format!("{before}{file}{behind}")), Owner::Unknown);
        }

        assert_eq!(owner(&file.0.to_uppercase()), Owner::Unknown);
        for hidden in [format!("._{file}"), format!(".{file}.swp"), format!(".{file}.Xa9bQz")] {
            assert_eq!(owner(&hidden), Owner::Hidden);
        }
    }

    #[test]
    fn a_segment_whose_name_was_damaged_is_never_foreign() {
        for file in [SEGMENT.file_name(), SEGMENT.unfinished_name()] {
            let name = file.0.as_bytes();
            for at in 0..name.len() {
                for byte in 0..=255 {
                    let mut damaged = name.to_vec();
                    damaged[at] = byte;
                    let damaged = String::from_utf8_lossy(&damaged);
                    assert_ne!(owner(&damaged), Owner::Foreign, "{damaged}");
                }
                assert!(at < 3 || owner(&file.0[..at]) == Owner::Unknown, "cut off at {at}");
            }
        }
    }
}
