//! Shows a simulator what waits in a node, and compares the node's counts with what they count.
//!
//! Not here: limits that bind while the node works ([`crate::limit`]).

use super::applying::Pace;
use super::reserve::Room;
use super::{Node, Running, Work};
use crate::applier::{Applier, StateMachine};
use crate::core::audit::ensure;
use crate::core::role::Role;
use crate::log_view::View;
use crate::process::FileName;
use crate::store::names::Owner;
use crate::store::snapshot::SnapshotHeader;

/// The numbers of clients and messages that wait in a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Backlog {
    /// Clients that wait for a command.
    pub writes: usize,
    /// Clients that wait for a query.
    pub reads: usize,
    /// Messages that wait for the disk.
    pub messages: usize,
}

impl<S: StateMachine> Node<S> {
    /// The requests and messages that wait in the node.
    #[doc(hidden)]
    #[must_use]
    pub fn backlog(&self) -> Backlog {
        let Some(Running { waiting, outbox, .. }) = self.running() else {
            return Backlog::default();
        };
        Backlog { writes: waiting.writes(), reads: waiting.reads(), messages: outbox.len() }
    }

    /// Returns whether the disk may be too full for the next snapshot. The log may then wait for
    /// the operations of snapshots.
    #[doc(hidden)]
    #[must_use]
    pub fn may_lack_room(&self) -> bool {
        self.running().is_some_and(|running| running.snapshots.room() != Room::Enough)
    }

    /// Checks, between any two inputs, that the node's counts are right, that it keeps to its
    /// limits, and that it has left no work undone. Its cost grows with each entry and each answer
    /// that the node holds.
    ///
    /// # Errors
    /// The first difference, in words.
    pub fn audit(&self) -> Result<(), String> {
        let Some(running) = self.running() else { return Ok(()) };
        running.core.audit()?;
        self.store.audit()?;
        let (core, applied) = (&running.core, running.seat.applied());
        let order = [
            ("the purged head", core.log().head().index),
            ("the newest snapshot", core.snapshot().index),
            ("the applied index", applied),
            ("the commit index", core.commit_index()),
            ("the end of the log", core.log().last().index),
        ];

        // A node that waits for a snapshot has nothing but its log.
        let order = if core.lacks_state() { &order[3..] } else { &order[..] };
        if let Some([(first, one), (second, other)]) =
            order.array_windows().find(|[one, other]| one.1 > other.1)
        {
            return Err(format!("found {first} at {one}, after {second} at {other}"));
        }

        ensure!(
            core.lacks().is_none_or(|id| id.index > applied),
            "found a node that asks for an entry that it has applied"
        );

        let is_due = applied < core.commit_index()
            && matches!(core.log().payload(applied.next()), View::Ready(_));
        ensure!(
            !is_due || running.seat.has_job(),
            "found index {} committed, and no job that applies it",
            applied.next()
        );
        running.snapshots.audit(&self.config, applied)?;
        running.snapshots.audit_operations()?;
        ensure!(
            running.holds_rotation() || !self.store.holds_rotation(),
            "found a log that waits, and no snapshot that needs it"
        );

        // Beside those that are retained, the core may offer an old one, and each follower or
        // backup may be getting one.
        let retained = self.config.raft.snapshots.retained as usize;
        let kept = running.snapshots.kept.count_up_to(running.settled());
        let offers_old = running.snapshots.kept.count_up_to(core.snapshot().index) < kept;
        let kept_max = retained.saturating_add(
            usize::from(offers_old) + core.shipments().count() + running.snapshots.backups.count(),
        );
        ensure!(
            kept <= kept_max || core.lacks_state() || running.snapshots.is_restoring(),
            "found {kept} snapshots on the disk, expected at most {kept_max}"
        );

        for (to, last, _) in core
            .shipments()
            .filter(|(to, _, bytes)| *bytes > 0 && !core.membership().is_witness(*to))
        {
            ensure!(
                running.snapshots.kept.len_of(last).is_some(),
                "found the snapshot up to {last} removed, and node {to} is getting it"
            );
        }

        let named = SnapshotHeader::decode(&running.snapshots.newest())
            .map(|header| header.last.index)
            .unwrap_or_default();
        ensure!(
            named >= core.log().head().index || core.lacks_state(),
            "found a purge that names the snapshot up to index {named}"
        );

        if let Role::Leader(leader) = core.role()
            && self.pace == Pace::Simulated
            && applied >= leader.term_start
        {
            let (found, most) = (
                leader.uncommitted_bytes + core.unapplied_bytes(),
                self.config.raft.limits.uncommitted_bytes_max,
            );
            ensure!(
                found <= most,
                "found {found} bytes of commands that are not applied, expected at most {most}"
            );
        }

        let keeps_state =
            core.is_witness() && running.is_other_kind() && core.present_members().0 < applied;
        ensure!(!keeps_state || core.is_ahead_of_members(), "found a witness with a state machine");
        let (forwards, forwards_max) = (running.waiting.forwards(), running.forwards_max);
        ensure!(
            forwards <= forwards_max,
            "found {forwards} forwarded commands, expected at most {forwards_max}"
        );
        running.seat.here().map_or(Ok(()), Applier::audit)
    }

    /// Checks that nothing waits in a node that has nothing to do: all requests are answered, and
    /// all members have the same log.
    ///
    /// # Errors
    /// The first thing that still waits, in words.
    pub fn audit_idle(&self) -> Result<(), String> {
        let Some(running) = self.running() else { return Ok(()) };
        let mut waits = vec![
            ("requests", running.waiting.open()),
            ("messages behind the disk", running.outbox.len()),
            (
                "bytes to apply",
                usize::try_from(running.seat.unapplied_bytes()).unwrap_or(usize::MAX),
            ),
            (
                "bytes that hold commands back",
                usize::try_from(running.core.unapplied_bytes()).unwrap_or(usize::MAX),
            ),
            (
                "files that only need to be removed",
                running.snapshots.garbage() + self.store.purged_segments(),
            ),
        ];

        let is_receiving =
            running.snapshots.in_flight().is_some_and(|snapshot| snapshot.work == Work::Receiving);
        let is_due = running.snapshots.schedule.is_due(running.seat.applied());
        waits.push(("snapshots behind a transfer", usize::from(is_receiving && is_due)));
        if let Role::Leader(leader) = running.core.role() {
            let in_flight = leader.followers.iter().filter_map(|(_, progress)| progress.inflight());
            waits.push(("appends in flight", in_flight.map(|inflight| inflight.len()).sum()));
            waits.push(("reads", leader.reads.len()));
            waits.push((
                "uncommitted bytes",
                usize::try_from(leader.uncommitted_bytes).unwrap_or(usize::MAX),
            ));
        }

        match waits.into_iter().find(|(_, count)| *count > 0) {
            Some((what, count)) => {
                Err(format!("found {count} {what}, expected none in an idle node"))
            }
            None => Ok(()),
        }
    }

    /// Checks that the folder of a node that has nothing to do holds no file too many.
    ///
    /// # Errors
    /// The first kind of which there are too many, in words.
    #[doc(hidden)]
    pub fn audit_files<'a>(
        &self,
        files: impl IntoIterator<Item = &'a FileName>,
    ) -> Result<(), String> {
        let Some(running) = self.running() else { return Ok(()) };
        let [mut segments, mut snapshots, mut parts, mut unfinished] = [0; 4];
        for file in files {
            match Owner::of(file) {
                Owner::Segment(_) => segments += 1,
                Owner::Snapshot(_) => snapshots += 1,
                Owner::PartOfSnapshot(_) => parts += 1,
                Owner::Unfinished(_) | Owner::UnfinishedSnapshot(_) | Owner::SnapshotAside(_) => {
                    unfinished += 1
                }
                Owner::Reserve
                | Owner::Identity
                | Owner::Foreign
                | Owner::Hidden
                | Owner::Unknown => {}
            }
        }

        let kinds = [
            ("segments", segments, self.store.segments()),
            ("snapshots", snapshots, running.snapshots.kept.count()),
            // A leader may continue with the one that it was sending.
            ("parts of snapshots", parts, 1),
            ("unfinished files", unfinished, 0),
        ];

        match kinds.into_iter().find(|(_, found, expected)| found > expected) {
            Some((what, found, expected)) => {
                Err(format!("found {found} {what} on the disk, expected at most {expected}"))
            }
            None => Ok(()),
        }
    }
}
