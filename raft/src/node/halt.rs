//! The reasons for which a node halts.
//!
//! [`Effect::Halt`] carries only the text of a reason, so the driver asks the node for the value.
//! Not here: the message for operators (`server/halted.rs`).

use super::{Node, NodePhase};
use crate::applier::StateMachine;
use crate::greeting::Objection;
use crate::process::{Effect, Effects};
use crate::store::StoreError;

/// The reason why a node or its driver cannot continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(not(feature = "driver"), expect(dead_code, reason = "some are the driver's"))]
pub(crate) enum HaltReason {
    /// The log has failed. The text is the store's.
    Log(&'static str),
    /// The member would forget its votes and acknowledgements at its next start.
    FileGone,
    SnapshotUnreadable,
    SnapshotMissing,
    /// A light snapshot relies on the state machine's own files, and those lack its state.
    DatabaseLost,
    SnapshotStore,
    Machine,
    Panic,
    FolderRefused(Objection),
    FolderInUseTwice,
    WitnessNeedsState,
    DiskQueueFull,
    Ended,
}

impl HaltReason {
    /// Traces contain these texts, and released programs may compare them.
    pub const fn text(self) -> &'static str {
        match self {
            Self::Log(text) => text,
            Self::FileGone => "a file of its log or its identity was removed or replaced",
            Self::SnapshotUnreadable => {
                "the head of the log was purged, and its snapshot cannot be read now"
            }
            Self::SnapshotMissing => {
                "the head of the log was purged, and no whole snapshot covers it"
            }
            Self::DatabaseLost => {
                "the head of the log was purged, and the state machine's own files are lost, \
                 damaged or older, or lack room"
            }
            Self::SnapshotStore => "the snapshot store cannot be used",
            Self::Machine => "the state machine cannot go on",
            Self::Panic => "a panic within the node",
            Self::FolderRefused(objection) => objection.reason(),
            Self::FolderInUseTwice => "its folder is in use twice",
            Self::WitnessNeedsState => {
                "a witness joins with a state machine, and needs an empty folder and its new \
                 incarnation"
            }
            Self::DiskQueueFull => "more disk operations wait than the store ever starts",
            Self::Ended => "the server has ended",
        }
    }
}

impl<S: StateMachine> Node<S> {
    #[cold]
    pub(super) fn halt(
        &mut self,
        reason: HaltReason,
        error: Option<Box<StoreError>>,
        out: &mut Effects<Self>,
    ) {
        self.phase = NodePhase::Halted(error);
        // Effects after the first halt are not carried out, so the first reason counts.
        self.halt_reason.get_or_insert(reason);
        out.push(Effect::Halt { reason: reason.text() });
    }
}
