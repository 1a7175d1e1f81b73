//! The reason why a server has halted, as one sentence for operators: the place, the cause, and the
//! next command to run.
//!
//! Programs use the fields of [`Halted`]. Not here: the errors of a log
//! ([`crate::store::StoreError`]).

use std::fmt;
use std::path::{Path, PathBuf};

use crate::greeting::Objection;
use crate::node::{FailedWrites, HaltReason};
use crate::process::DiskError;
use crate::store::StoreError;
use crate::store::log_store::MARKER;
use crate::store::names::Owner;
use crate::types::NodeId;

/// The remedy for a handle whose own folder is lost. The present folder may be the last copy of the
/// data, so it is kept in each case.
pub(in crate::server) const REJOIN: &str = "ask the other members with `squallctl status`: if they \
                                            have a leader, move this member's data aside, and the \
                                            node joins as a new member; if most members are lost, \
                                            keep all folders, and run `squallctl wal revive` on \
                                            the newest one";

/// The remedy for a server without a handle.
const RENEW: &str = "send `Change::renewed` to the leader, move this folder aside, and start the \
                     member in its new incarnation";

/// The reason why a server has halted. It is displayed as one line.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Halted {
    /// The member that has halted.
    pub node: NodeId,
    /// The kind of failure, in a few fixed words.
    pub reason: &'static str,
    /// The state machine's message, if it [cannot continue](crate::StateMachine::failure).
    pub machine: Option<String>,
    /// The store's error with file and offset, if the store caused the halt.
    pub error: Option<StoreError>,
    /// The folder of the log, if it is in a file system.
    pub folder: Option<PathBuf>,
    /// The operating system's error of the last disk operation that failed, with file and offset.
    pub failure: Option<String>,
    /// The failure of a user's log store or snapshot store, or the reason why it was refused.
    pub store: Option<String>,
    /// True if the member runs in a handle, which has other remedies than a server.
    pub(in crate::server) has_handle: bool,
    pub(in crate::server) failed_writes: FailedWrites,
    pub(in crate::server) kind: HaltReason,
    pub(in crate::server) too_new: Option<TooNew>,
}

/// Data that a newer version of the state machine has written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TooNew {
    /// A command in the log.
    Command,
    /// A snapshot.
    Snapshot,
}

/// The part of a member that has caused its halt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum HaltCause {
    /// Entries or the vote cannot be written or read. [`Halted::vote_failed`] and
    /// [`Halted::append_failed`] say which.
    Log,
    /// The snapshot store cannot be used, or no snapshot has the entries that the log has dropped.
    Snapshot,
    /// The state machine cannot continue, for example because it cannot read a command or restore a
    /// snapshot.
    Machine,
    /// A command has panicked, or other code within the node.
    Panic,
    /// Anything else, such as a folder that the other members refuse. A later release may give it a
    /// variant.
    Other,
}

/// The same as `Display`, because a `main` that returns an error prints this.
impl fmt::Debug for Halted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for Halted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "node {} has halted: ", self.node)?;
        if let Some(finding) = self.wrong_folder() {
            let remedy = if self.has_handle { REJOIN } else { RENEW };
            return write!(f, "{finding}. If that is lost, {remedy}");
        }

        f.write_str(self.reason)?;
        self.machine.iter().try_for_each(|words| write!(f, ": {words}"))?;
        if let Some(cause) = &self.store {
            return write!(f, ": {cause}");
        }
        if matches!(&self.error, Some(StoreError::UnknownFile { file }) if &*file.0 == MARKER) {
            return write!(
                f,
                ": found {MARKER}; this folder was used with a log store, so start the node with \
                 that store"
            );
        }

        let is_disk = matches!(self.error, Some(StoreError::Disk { .. }));
        match (&self.failure, &self.error) {
            (Some(failure), _) if is_disk => write!(f, ": {failure}")?,
            (_, Some(error)) => write!(f, ": {error}")?,
            (_, None) => {}
        }

        if let Some(folder) = &self.folder {
            if self.error.as_ref().is_some_and(|error| error.file().is_some()) {
                write!(f, ", in {}", folder.display())?;
            }
            self.advise(folder, f)?;
        }
        Ok(())
    }
}

impl Halted {
    /// The part that has caused the halt.
    #[must_use]
    pub fn cause(&self) -> HaltCause {
        match self.kind {
            HaltReason::Log(_) | HaltReason::FileGone => HaltCause::Log,
            HaltReason::SnapshotUnreadable
            | HaltReason::SnapshotMissing
            | HaltReason::DatabaseLost
            | HaltReason::SnapshotStore => HaltCause::Snapshot,
            HaltReason::Machine => HaltCause::Machine,
            HaltReason::Panic => HaltCause::Panic,
            HaltReason::FolderRefused(_)
            | HaltReason::FolderInUseTwice
            | HaltReason::WitnessNeedsState
            | HaltReason::DiskQueueFull
            | HaltReason::Ended => HaltCause::Other,
        }
    }

    /// The data for which this member's program is too old. The simulator's checks ask for it.
    #[doc(hidden)]
    #[must_use]
    pub const fn too_new(&self) -> Option<TooNew> {
        self.too_new
    }

    /// Returns whether the log failed before a new term or vote was durable.
    #[must_use]
    pub const fn vote_failed(&self) -> bool {
        self.failed_writes.vote
    }

    /// Returns whether the log failed before new entries were durable. One write can hold a vote
    /// and entries, so both can fail.
    #[must_use]
    pub const fn append_failed(&self) -> bool {
        self.failed_writes.entries
    }

    /// The finding, if the member was started without its own log. It replaces the engine's words,
    /// which suit no handle.
    fn wrong_folder(&self) -> Option<String> {
        let place = self
            .folder
            .as_ref()
            .map(|folder| format!(" in {}", folder.display()))
            .unwrap_or_default();
        let reason = self.reason;
        match (&self.error, &self.store) {
            (Some(StoreError::NoLog { cluster, .. }), store)
                if self.has_handle || store.is_some() =>
            {
                Some(match store {
                    Some(cause) => {
                        format!("{reason}: {cause}; start the member with its own store")
                    }
                    None => {
                        format!(
                            "{reason}: found no log{place}, expected that of a member of cluster \
                             {cluster}; mount its volume"
                        )
                    }
                })
            }
            (Some(StoreError::UnknownFile { file }), _)
                if matches!(Owner::of(file), Owner::Snapshot(_) | Owner::SnapshotAside(_)) =>
            {
                Some(format!(
                    "the log is missing: found {file}{place}, expected segments beside it; start \
                     the member with its whole folder"
                ))
            }
            _ => {
                let HaltReason::FolderRefused(objection) = self.kind else { return None };
                let finding = match objection {
                    Objection::OtherFolder => {
                        "another member knows this member with another folder"
                    }
                    Objection::OlderCopy => {
                        "this folder is a backup or a clone, or its drive has lost writes"
                    }
                    // Without a handle, the operator has sent the renewal already.
                    Objection::Renewed if self.has_handle => {
                        "this member was renewed, and this is its folder from before"
                    }
                    _ => return None,
                };
                Some(format!(
                    "{finding}, so the log{place} may lack votes and entries; start the member \
                     with its newest folder"
                ))
            }
        }
    }

    /// Adds the next step for the operator. There is none for a missing log or one of another
    /// member: the configuration is wrong then, and the error says so.
    fn advise(&self, folder: &Path, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let folder = format!("'{}'", folder.display().to_string().replace('\'', r"'\''"));
        match &self.error {
            None
            | Some(
                StoreError::NoLog { .. }
                | StoreError::WrongCluster { .. }
                | StoreError::WrongNode { .. },
            ) => Ok(()),
            Some(StoreError::NewerVersion { .. }) => {
                write!(f, "; start the release that wrote it, or a later one")
            }
            Some(StoreError::Disk { error: DiskError::NoSpace, .. }) => {
                write!(f, "; make room and start it again")
            }
            Some(StoreError::Disk { .. }) => {
                write!(
                    f,
                    "; look for errors of the device in the kernel's log, then run `squallctl wal \
                     inspect {folder}`"
                )
            }
            Some(_) => write!(f, "; run `squallctl wal inspect {folder}`"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::process::FileName;
    use crate::store::Fault;

    fn halted(error: StoreError) -> Halted {
        let failure =
            Some("/data/it's/log/wal.log: cannot be synced: Input/output error".to_owned());
        Halted {
            node: NodeId(2),
            reason: error.reason(),
            kind: HaltReason::Log(error.reason()),
            too_new: None,
            error: Some(error),
            folder: Some("/data/it's/log".into()),
            failure,
            store: None,
            machine: None,
            has_handle: false,
            failed_writes: FailedWrites::default(),
        }
    }

    #[test]
    fn a_snapshot_without_segments_is_a_missing_log() {
        let file = crate::store::snapshot::file_name(crate::types::LogId::new(1, 9));
        let text = halted(StoreError::UnknownFile { file }).to_string();
        assert!(text.contains("the log is missing") && !text.contains("unknown"), "{text}");
    }

    #[test]
    fn a_damaged_log_is_named_with_its_place_and_the_next_command() {
        let damaged = StoreError::Damaged {
            file: FileName::from("wal.log"),
            offset: 512,
            fault: Fault::FrameHeader,
        };
        assert_eq!(
            halted(damaged).to_string(),
            "node 2 has halted: the log is damaged: wal.log: damaged at byte 512: the frame header \
             does not match its checksum, in /data/it's/log; run `squallctl wal inspect \
             '/data/it'\\''s/log'`"
        );
    }

    #[test]
    fn a_handle_with_a_wrong_folder_is_told_to_keep_it() {
        let missing = halted(StoreError::NoLog {
            cluster: crate::ClusterId(7),
            me: crate::types::Peer::default(),
        });
        let refused = |objection: Objection| Halted {
            reason: objection.reason(),
            kind: HaltReason::FolderRefused(objection),
            error: None,
            ..missing.clone()
        };

        for server in [
            refused(Objection::OtherFolder),
            refused(Objection::OlderCopy),
            refused(Objection::Renewed),
            missing,
        ] {
            assert!(server.to_string().contains("new incarnation"), "{server}");
            let said = Halted { has_handle: true, ..server }.to_string();
            assert!(
                said.ends_with(REJOIN) && !said.contains("Change::") && !said.contains("empty"),
                "{said}"
            );
        }
    }

    #[test]
    fn a_disk_that_failed_is_told_in_the_words_of_the_system() {
        let failed =
            halted(StoreError::Disk { doing: "appending", error: DiskError::Io }).to_string();
        let begins = "node 2 has halted: a disk operation failed: /data/it's/log/wal.log: cannot \
                      be synced: Input/output error; look";
        assert!(failed.starts_with(begins), "{failed}");
        let full =
            halted(StoreError::Disk { doing: "appending", error: DiskError::NoSpace }).to_string();
        assert!(full.ends_with("; make room and start it again"), "{full}");
    }
}
