//! A node that has started without its state, because it could not read its snapshots.
//!
//! A leader's snapshot normally helps. But all members may have met read errors, and none of them
//! campaigns. So the node reads its own snapshots again, one at each election timeout.
//! Not here: the first attempts ([`super::booting`]), a leader's snapshot ([`super::receiving`]).

use std::collections::VecDeque;

use super::booting::fits;
use super::restore::{Restore, Restored};
use super::schedule::Schedule;
use super::{Node, NodePhase, Running};
use crate::applier::StateMachine;
use crate::process::{DiskError, DiskReply, Effects, OpId};
use crate::store::rereads::Condition;
use crate::types::{LocalTime, LogId};

/// The snapshots that may be intact.
#[derive(Clone, Debug)]
pub(super) struct Unreadable<S> {
    /// The unreadable snapshots, in the order of the next attempts. There is at least one.
    snapshots: VecDeque<LogId>,
    reading: Option<(OpId, Restore<S>)>,
}

impl<S> Unreadable<S> {
    /// Picks the unreadable snapshots from those that a boot has skipped. Returns `None` if there
    /// is none.
    pub fn among(skipped: &[(LogId, Condition)]) -> Option<Box<Self>> {
        let unreadable = skipped.iter().filter(|(_, condition)| *condition != Condition::Damaged);
        let snapshots = VecDeque::from_iter(unreadable.map(|(last, _)| *last));
        (!snapshots.is_empty()).then(|| Box::new(Self { snapshots, reading: None }))
    }
}

impl<S: StateMachine> Running<S> {
    /// Returns whether an operation is such a read.
    pub(super) fn rereads_with(&self, op: OpId) -> bool {
        self.unreadable
            .as_ref()
            .and_then(|unreadable| unreadable.reading.as_ref())
            .is_some_and(|(read, _)| *read == op)
    }
}

impl<S: StateMachine> Node<S> {
    /// Begins the next attempt, if the node needs one.
    #[inline]
    pub(super) fn reread_snapshot(&mut self, out: &mut Effects<Self>) {
        if let NodePhase::Running(running) = &mut self.phase
            && let Some(Unreadable { snapshots, reading: reading @ None }) =
                running.unreadable.as_deref_mut()
            && running.core.lacks_state()
        {
            let restore = Restore::begin(snapshots[0]);
            snapshots.rotate_left(1);
            *reading = Some((self.store.start_background_op(restore.next_read(), out), restore));
        }
    }

    /// Handles the completion of such a read. A bad one ends the attempt.
    #[cold]
    pub(super) fn reread_done(
        &mut self,
        now: LocalTime,
        result: &Result<DiskReply, DiskError>,
        out: &mut Effects<Self>,
    ) {
        let NodePhase::Running(running) = &mut self.phase else { return };
        let Running { core, snapshots, unreadable: Some(unreadable), .. } = &mut **running else {
            return;
        };
        let (Some((_, mut restore)), Ok(reply)) = (unreadable.reading.take(), result) else {
            return;
        };

        // A leader may have sent its snapshot meanwhile.
        let last = restore.last();
        if !core.lacks_state() || !fits(core.log(), last) || snapshots.kept.len_of(last).is_none() {
            return;
        }
        match restore.take(&self.config, reply) {
            Ok(Some(restored)) => self.continue_from(now, restored, out),
            Ok(None) => {
                unreadable.reading =
                    Some((self.store.start_background_op(restore.next_read(), out), restore))
            }
            Err(_) => {}
        }
    }

    fn continue_from(
        &mut self,
        now: LocalTime,
        (header, applier): Restored<S>,
        out: &mut Effects<Self>,
    ) {
        let NodePhase::Running(running) = &mut self.phase else { return };
        running.snapshots.kept.note_whole(header.last);
        running.snapshots.schedule = Schedule::after(&self.config, header.last.index);
        self.install_snapshot(now, Some(applier), &header, None, out);
    }
}
