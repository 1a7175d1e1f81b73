//! Snapshots, as far as consensus is concerned: purging the log's head, and a follower that needs a
//! part of the log that is gone.
//!
//! ```text
//!  leader                                        follower
//!    Snapshot { offset: 0, .. }      ---------->   writes the part to its disk
//!                                    <----------   SnapshotAck { offset: the next one }
//!    ..                                            ..
//!    Snapshot { the last part }      ---------->   restores its state machine
//!                                    <----------   Appended { matched: the snapshot's last entry }
//! ```
//!
//! A follower with a damaged disk also asks for a snapshot, by a `SnapshotAck` beside each answer
//! to a heartbeat. There are two cases:
//!
//! - An entry's payload is damaged, and its [repair](super::repair) has failed. The leader sends a
//!   snapshot once it has applied that entry.
//! - Its own snapshot is damaged, so it lacks the state before its log. Meanwhile it votes, but
//!   does not campaign.
//!
//! One part is in flight at a time, unless the follower announces a larger window with
//! `SnapshotRoom`. The leader repeats parts that stay unanswered while heartbeats get through.
//!
//! A purge is a write of the persistent stream. A follower has installed a snapshot when that write
//! is durable, so its acknowledgement waits for it.
//!
//! Not here: files and state machines ([`crate::node`]).

use super::progress::Progress;
use super::replication::refuse;
use super::role::Role;
use super::{Core, Effect, Output};
use crate::log_view::View;
use crate::message::{Body, Envelope, SnapshotPart};
use crate::observation::{Observation, Refusal};
use crate::store::snapshot::SnapshotHeader;
use crate::types::{IoId, LocalTime, LogId, LogIndex, NodeId, Term};

/// An event of the node's snapshots.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SnapshotInput {
    /// A whole snapshot is durable on this node. The log may be purged up to `purge_to`.
    Kept {
        /// The last entry that it covers.
        last: LogId,
        /// The last entry to purge. It is not after `last`.
        purge_to: LogIndex,
    },
    /// A part of a snapshot was read for a follower.
    Read {
        /// The follower.
        to: NodeId,
        /// The part. `None` if there is no such snapshot any more.
        part: Option<Box<SnapshotPart>>,
    },
    /// A part that the leader sent was taken. It need not be durable yet.
    Written {
        /// The envelope of the leader's message.
        asked: Envelope,
        /// The last entry that the snapshot covers.
        last: LogId,
        /// The offset of the next part.
        offset: u64,
    },
    /// The leader's snapshot is whole, and no state machine could be restored from it.
    Damaged {
        /// The envelope of the leader's last message.
        asked: Envelope,
        /// The last entry that the snapshot covers.
        last: LogId,
    },
    /// The leader's snapshot is whole, and a state machine was restored from it.
    Restored {
        /// The envelope of the leader's last message; `None` at a boot.
        asked: Option<Envelope>,
        /// The last entry that the snapshot covers.
        last: LogId,
        /// Hash of the log up to that entry.
        hash: u64,
    },
}

#[doc(hidden)]
impl Core {
    pub(super) fn on_snapshot_input(
        &mut self,
        now: LocalTime,
        input: SnapshotInput,
        out: &mut impl Output,
    ) {
        match input {
            SnapshotInput::Kept { last, purge_to } => self.compact(now, last, purge_to, out),
            SnapshotInput::Read { to, part } => self.send_part(to, part, out),
            SnapshotInput::Written { asked, last, offset } if asked.term == self.hard.term => {
                let ack = Body::SnapshotAck { last, offset, damaged: false };
                self.answer(asked, ack, IoId::NOTHING, out);
            }
            SnapshotInput::Damaged { asked, last } if asked.term == self.hard.term => {
                let ack = Body::SnapshotAck { last, offset: 0, damaged: true };
                self.answer(asked, ack, IoId::NOTHING, out);
            }
            // The sender's term has ended while the disk worked.
            SnapshotInput::Written { .. } | SnapshotInput::Damaged { .. } => {}
            SnapshotInput::Restored { asked, last, hash } => {
                self.install_snapshot(now, asked, last, hash, out)
            }
        }
    }

    /// Purges the entries that a durable snapshot covers, unless followers still need them.
    fn compact(&mut self, now: LocalTime, last: LogId, purge_to: LogIndex, out: &mut impl Output) {
        self.snapshot = self.snapshot.max(last);

        // Other members can commit an entry before this disk has it, so a snapshot may be ahead of
        // the durable log.
        let through = purge_to.min(last.index).min(self.io.log.index);
        if let Role::Leader(leader) = &mut self.role {
            for (_, progress) in &mut leader.followers {
                progress.compare_lag(through, self.log.last().index);
            }
        }

        let through = through.min(self.needed_after(now));
        if through > self.log.head().index
            && let Some(through) = self.log.id_at(through)
        {
            self.purge(through, out);
        }
    }

    /// Lets leaders have this many bytes of a snapshot in flight to this node. By default, they
    /// send one part at a time.
    pub const fn take_parts_ahead(&mut self, bytes: u64) {
        self.parts_ahead_bytes = bytes;
    }

    /// Offers followers another snapshot than the newest one, which cannot be read. The log must
    /// hold its last entry.
    pub(crate) const fn offer_snapshot(&mut self, last: LogId) {
        self.snapshot = last;
    }

    /// Notes a committed entry that cannot be applied, because its payload is damaged.
    #[cold]
    pub const fn lack(&mut self, id: LogId) {
        self.lacks = Some(id);
    }

    /// Starts a node whose log has lost its head, and whose snapshot of that part is damaged. It
    /// can get another one only from a leader. `header` is the damaged one's, as the log names it.
    #[cold]
    pub fn lack_state(&mut self, header: &SnapshotHeader, out: &mut impl Output) {
        self.know_members(header.last.index, &header.members);
        self.commit_to(header.last.index, out);
        self.lacks = Some(self.log.head());
        out.push(Effect::Observe(Observation::StateLost { last: header.last }));
    }

    /// Returns whether the node needs a snapshot, because its state machine lacks entries that its
    /// log has no more.
    #[must_use]
    pub fn lacks_state(&self) -> bool {
        self.lacks.is_some_and(|lacks| lacks.index <= self.log.head().index)
    }

    /// Returns whether a snapshot is on its way to a follower.
    #[must_use]
    pub fn is_sending(&self, last: LogId) -> bool {
        self.shipments().any(|(_, sent, _)| sent == last)
    }

    /// The snapshots that this leader sends: the follower, the last entry, and the bytes that have
    /// arrived.
    pub fn shipments(&self) -> impl Iterator<Item = (NodeId, LogId, u64)> + '_ {
        let leader = if let Role::Leader(leader) = &self.role { Some(leader) } else { None };
        let followers = leader.into_iter().flat_map(|leader| &leader.followers);
        followers.filter_map(|(to, progress)| {
            progress.shipment().map(|(last, bytes)| (*to, last, bytes))
        })
    }

    /// The transfers whose first part was sent several times in vain, although the follower answers
    /// heartbeats.
    pub(crate) fn ignored_transfers(&self) -> impl Iterator<Item = (NodeId, LogId)> + '_ {
        let is_ignored = |to| {
            matches!(
                &self.role,
                Role::Leader(leader) if leader.progress(to).is_some_and(Progress::ignores_snapshot)
            )
        };
        self.shipments().filter(move |(to, ..)| is_ignored(*to)).map(|(to, last, _)| (to, last))
    }

    /// An index after which the log is still needed: followers that receive a snapshot, or have
    /// just got one, continue there. Without these entries, a slow follower would need the next
    /// snapshot as soon as it has installed one. Followers that are silent or cannot store it do
    /// not count, or the log would grow for ever.
    fn needed_after(&self, now: LocalTime) -> LogIndex {
        let Role::Leader(leader) = &self.role else { return LogIndex(u64::MAX) };
        let span_ns = self.config.timing.election_timeout_max_ns;
        let heard = leader
            .followers
            .iter()
            .filter(|(_, progress)| progress.heard_at.is_within_ns(span_ns, now));
        let progressing = heard.filter(|(_, progress)| !progress.is_stuck());

        let resumes_after = |progress: &Progress| {
            progress
                .snapshot()
                .map(|last| last.index)
                .or(progress.catches_up().then_some(progress.matched))
        };
        progressing
            .filter_map(|(_, progress)| resumes_after(progress))
            .min()
            .unwrap_or(LogIndex(u64::MAX))
    }

    fn purge(&mut self, through: LogId, out: &mut impl Output) {
        self.log.purge(through);
        self.members.purge(through.index);
        mutant!(self.config, PurgeForgetsTerm, self.log.purge(LogId { term: Term(0), ..through }));
        let id = self.number_write();
        self.io.marks.push_back((id, self.log.last()));
        out.push(Effect::Observe(Observation::Purged { through: through.index }));
        out.push(Effect::Purge { id, through });
    }

    /// Installs a snapshot that covers more than the node has committed, or a damaged entry. A
    /// log that lacks its last entry begins anew after it.
    fn install_snapshot(
        &mut self,
        now: LocalTime,
        asked: Option<Envelope>,
        last: LogId,
        hash: u64,
        out: &mut impl Output,
    ) {
        if !matches!(self.role, Role::Follower(_)) && last.index > self.commit {
            // The node has campaigned meanwhile, with its present log. The next leader will send
            // another snapshot.
            return;
        }

        // A crash may lose the write of a term, and leave a snapshot or a database with entries
        // of that term.
        if last.term > self.hard.term {
            self.adopt_term(now, last.term, out);
        }
        self.snapshot = self.snapshot.max(last);
        self.lacks = self.lacks.filter(|lacks| lacks.index > last.index);

        let was_damaged = self.log.is_damaged();
        if last.index > self.commit {
            self.persist_hard_state_if_changed(out);

            // If the log has the snapshot's last entry, the later ones must stay: this node may
            // have acknowledged them. Otherwise they are a deposed leader's, and must go.
            let is_known = self.log.holds(last);
            mutant!(
                self.config,
                SnapshotKeepsConflicts,
                is_known = is_known || last.index <= self.log.last().index
            );
            if !is_known {
                if last.index <= self.log.last().index {
                    self.truncate(last.index.prev(), out);
                }
                out.push(Effect::Observe(Observation::LogReplaced { last, hash }));
                // Entries that are still being written count no more. Nothing of the new log is
                // durable before the purge.
                self.io.marks.iter_mut().for_each(|(_, mark)| *mark = LogId::default());
                self.io.log = LogId::default();
                self.purge(last, out);
            }
            self.commit_to(last.index, out);
        }

        // The node's own hashes are wrong after an entry that was damaged when it started.
        self.log.know_hash(last.index, hash);
        if was_damaged {
            self.report_repair(last, out);
        }

        if let Some(asked) = asked.filter(|asked| asked.term == self.hard.term) {
            if let Role::Follower(follower) = &mut self.role {
                (follower.tail, follower.gap) = (follower.tail.max(last.index), None);
                follower.heard_at = now;
            }
            let ack = Body::Appended { matched: last.index };
            self.answer(asked, ack, self.everything_so_far(), out);
        }
    }

    /// Reports the entries after a snapshot that replaced a damaged one, unless there is another
    /// damaged one.
    #[cold]
    pub(super) fn report_repair(&self, last: LogId, out: &mut impl Output) {
        let later = || self.log.iter().filter(|(id, _)| id.index > last.index);
        if later().any(|(_, payload)| matches!(payload, View::Damaged(_))) {
            return;
        }
        for id in [last].into_iter().chain(later().map(|(id, _)| id)) {
            if let Some(hash) = self.log.hash_at(id.index) {
                out.push(Effect::Observe(Observation::Repaired { id, hash }));
            }
        }
    }

    /// A follower's side: a part of the leader's snapshot.
    #[cold]
    pub(super) fn on_part(
        &mut self,
        now: LocalTime,
        asked: Envelope,
        part: Box<SnapshotPart>,
        out: &mut impl Output,
    ) {
        if !self.follow(now, asked.from.node, out) {
            return;
        }
        let is_known = part.last.index <= self.commit
            && self.lacks.is_none_or(|lacks| lacks.index > part.last.index);
        mutant!(self.config, OldSnapshotInstalled, is_known = false);

        if is_known {
            // The follower got these entries meanwhile. They are committed, so both logs have them.
            let after = self.everything_so_far();
            self.answer(asked, Body::Appended { matched: part.last.index }, after, out);
        } else {
            // Each attempt to send a snapshot begins with its first part.
            if part.offset == 0 && self.parts_ahead_bytes > 0 {
                let room = Body::SnapshotRoom { last: part.last, bytes: self.parts_ahead_bytes };
                self.answer(asked, room, IoId::NOTHING, out);
            }
            out.push(Effect::KeepPart { asked: Box::new(asked), part });
        }
    }

    /// The leader's side: the follower takes several parts at a time.
    #[cold]
    pub(super) fn on_snapshot_room(
        &mut self,
        answer: Envelope,
        last: LogId,
        bytes: u64,
        out: &mut impl Output,
    ) {
        let bytes = bytes.min(self.config.limits.inflight_bytes_max);
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(progress) = leader.progress_mut(answer.from.node) else { return };
        if answer.session == progress.session {
            progress.has_room(last, bytes);
            self.replicate(out);
        } else {
            refuse(Refusal::StaleSession, out);
        }
    }

    /// The leader's side: handles a `SnapshotAck`, which usually asks for the next part.
    ///
    /// With `damaged`, the follower asks for a snapshot to repair its disk, repeats that request
    /// during the transfer, or reports that the snapshot itself is unreadable.
    #[cold]
    pub(super) fn on_part_answered(
        &mut self,
        now: LocalTime,
        answer: Envelope,
        (last, damaged): (LogId, bool),
        offset: u64,
        out: &mut impl Output,
    ) {
        let newest = self.snapshot_for(answer.from.node);
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(progress) = leader.progress_mut(answer.from.node) else { return };
        if damaged && progress.snapshot().is_none() {
            // No transfer is in flight, so this is the request of a follower with a damaged disk.
            let covering = last.index.max(LogIndex(1));
            if newest.index >= covering {
                progress.begin_repair(newest);
                self.replicate(out);
            } else {
                // The newest snapshot stays on offer for others, because the state machine may
                // refuse the next one.
                out.push(Effect::SnapshotWanted { covering });
            }
            return;
        }

        let repeats_request = damaged && last.term == Term(0);
        if repeats_request {
            return progress.asks_again();
        }

        let is_present = answer.session == progress.session && progress.snapshot() == Some(last);
        if is_present && damaged {
            progress.feed_snapshot(newest);
            out.push(Effect::SnapshotDamaged { last });
        }

        if is_present && (damaged || progress.part_arrived(offset)) {
            self.acknowledge_round(now, answer.from.node, answer.round, out);
            self.replicate(out);
        } else {
            refuse(Refusal::StaleSession, out);
        }
    }

    /// Asks the leader for a snapshot, if this follower cannot continue without one.
    pub(super) fn ask_for_snapshot(&self, asked: Envelope, out: &mut impl Output) {
        let stays_damaged = self.has_asked_for_repair_in_vain() || self.repairs_in_vain();
        let lacks = self.lacks.filter(|_| self.lacks_state() || stays_damaged);
        // The node does not acknowledge a damaged entry, so it never learns that the others have
        // committed that one.
        let blocks = || self.log.lost_behind(self.commit).filter(|_| stays_damaged);
        if let Some(lacks) = lacks.or_else(blocks) {
            // Term 0 distinguishes this request from the report of a snapshot that arrived damaged.
            let last = LogId { term: Term(0), ..lacks };
            self.answer(
                asked,
                Body::SnapshotAck { last, offset: 0, damaged: true },
                IoId::NOTHING,
                out,
            );
        }
    }

    fn send_part(&mut self, to: NodeId, part: Option<Box<SnapshotPart>>, out: &mut impl Output) {
        let newest = self.snapshot_for(to);
        let Role::Leader(leader) = &mut self.role else { return };
        let round = leader.round;
        let Some(progress) = leader.progress_mut(to) else { return };

        match part {
            Some(part) if progress.part_leaves(&part) => {
                let (session, next) = (progress.session, progress.take_wanted_part());
                self.send(to, session, round, Body::Snapshot { part }, IoId::NOTHING, out);
                if let Some((last, offset)) = next {
                    out.push(Effect::ReadPart { to, last, offset });
                }
            }
            // The snapshot was damaged or removed. The newest one takes its place.
            None if progress.snapshot().is_some() => progress.feed_snapshot(newest),
            // The follower has moved on during the read.
            Some(_) | None => {}
        }
    }
}
