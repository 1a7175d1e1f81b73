//! Damaged entries: asking other members for payloads that this disk has lost, and helping others
//! in the same way.
//!
//! Term and index determine an entry's payload, so every member that has the entry can help,
//! whatever its role.
//!
//! ```text
//!  a member with damaged entries                  another member
//!    RequestEntries { first: a damaged one } ------> reads them back, if they are not in memory
//!                                            <------ Entries { .. }: they follow, the log lacks the first one, or no help
//!    writes the payloads to its disk
//! ```
//!
//! A follower asks its leader. Without a leader, it asks all members at each election timeout.
//! While the payload of an uncommitted entry is lost, the follower acknowledges only the entries
//! before it. If nobody helps with an entry that the node has applied already, its own snapshot
//! replaces the entry.
//!
//! A leader must serve every entry, so a node with a damaged log leaves campaigning to others at
//! first. If nobody leads for long, the others may lack entries that it has. It then campaigns, and
//! asks for the payloads before it leads. If a quorum lacks an entry, the candidate removes it from
//! its own log and everything after it: it was never committed. It never will be, because these
//! members have reached the candidate's term, and accept nothing from earlier leaders. A damaged
//! entry that neither exists elsewhere nor is lacked by a quorum may be committed, so the candidate
//! waits for the other members. A node does not campaign either if a damaged entry may name the
//! members, because it does not know whose votes count.
//!
//! Not here: writing the payloads ([`crate::store`]); a snapshot in place of entries that the
//! leader has purged ([`super::snapshots`]).

use std::mem::take;

use super::role::Role;
use super::{Core, Effect, Output, quorum};
use crate::entry::{Entries, Entry, StoredEntry};
use crate::log_view::View;
use crate::message::{Body, Envelope};
use crate::observation::Observation;
use crate::types::{IoId, LocalTime, LogId, LogIndex, NodeId};

/// The number of unanswered requests after which a follower also asks for a snapshot, and a node
/// without a leader campaigns.
const TIMEOUT: u32 = 3;

/// Requests for payloads: this node's own, and those of other members.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Repairs {
    /// The next request is for the first damaged entry after this one.
    behind: LogIndex,
    asked_at: LocalTime,
    /// Number of requests since payloads last arrived.
    in_vain: u32,
    /// The entry that the disk last reported as damaged, and how often in a row.
    stays: (LogId, u32),
    /// How often a snapshot would have helped.
    wishes: u32,
    /// The first entry that was repaired.
    first: Option<LogId>,
    /// Requests of others that wait for this node's disk, one of each member at most.
    requests: Vec<(Envelope, LogId)>,
}

impl Core {
    /// Asks for the next damaged entry: the leader that has sent this heartbeat, or all members if
    /// there is none.
    #[cold]
    pub(super) fn request_repair(
        &mut self,
        now: LocalTime,
        heartbeat: Option<Envelope>,
        out: &mut impl Output,
    ) {
        let leader = heartbeat.map(|heartbeat| heartbeat.from.node);
        let repairs = self.repairs.get_or_insert_default();
        // A leader with many reads sends more heartbeats.
        if leader.is_some()
            && repairs.asked_at.is_within_ns(self.config.timing.heartbeat_interval_ns, now)
        {
            return;
        }

        (repairs.asked_at, repairs.in_vain) = (now, repairs.in_vain.saturating_add(1));
        // If nobody can help with one entry, the next request is for the next one.
        let next =
            self.log.lost_behind(repairs.behind).or_else(|| self.log.lost_behind(LogIndex(0)));
        let Some(first) = next else { return };

        repairs.behind = first.index;
        if repairs.in_vain > TIMEOUT && self.may_replace_log(leader) {
            self.want_snapshot(first, out);
        }
        if let Some(heartbeat) = heartbeat {
            return self.ask_sender(heartbeat, first, out);
        }

        for member in
            self.membership().members().into_iter().filter(|member| *member != self.config.me.node)
        {
            self.send(member, 0, 0, Body::RequestEntries { first }, IoId::NOTHING, out);
        }
    }

    /// Asks the sender of a message for entries. This log may not know its incarnation, and cannot
    /// grow before it is repaired.
    fn ask_sender(&self, heard: Envelope, first: LogId, out: &mut impl Output) {
        self.answer(
            Envelope { session: 0, round: 0, ..heard },
            Body::RequestEntries { first },
            IoId::NOTHING,
            out,
        );
    }

    /// A witness may have the only copy of its entries, until a leader says otherwise.
    fn may_replace_log(&self, leader: Option<NodeId>) -> bool {
        leader.is_some() || !self.is_witness()
    }

    /// Lets the node's own snapshot replace an entry that stays damaged. The state machine may have
    /// applied it before it rotted. A snapshot may fail too, so this is repeated, ever more rarely.
    fn want_snapshot(&mut self, lost: LogId, out: &mut impl Output) {
        let Some(repairs) =
            self.repairs.as_mut().filter(|_| lost.index <= self.commit && self.lacks.is_none())
        else {
            return;
        };
        repairs.wishes = repairs.wishes.saturating_add(1);
        if repairs.wishes.is_power_of_two() {
            out.push(Effect::SnapshotWanted { covering: lost.index });
        }
    }

    /// Asks for the payloads without which an elected candidate cannot lead. It leaves the next
    /// campaigns to others, because each of its own restarts their timers.
    pub(super) fn repair_before_leading(&mut self, now: LocalTime, out: &mut impl Output) {
        self.repairs.get_or_insert_default().in_vain = 0;
        self.request_repair(now, None, out);
    }

    /// Returns whether the log is damaged and nobody has helped for long. A single voter has nobody
    /// to wait for.
    pub(super) fn has_asked_for_repair_in_vain(&self) -> bool {
        let members = self.membership();
        let has_others = members
            .voters()
            .iter()
            .chain(members.outgoing())
            .any(|voter| *voter != self.config.me.node);
        has_others && self.repairs.as_ref().is_some_and(|repairs| repairs.in_vain > TIMEOUT)
    }

    /// The last entry up to `end` that this node may acknowledge. It has the identifiers of all of
    /// them.
    #[inline]
    pub(super) fn vouched(&self, end: LogIndex) -> LogIndex {
        if !self.log.is_damaged() {
            return end; // The common case.
        }
        self.log.lost_behind(self.commit).map_or(end, |lost| end.min(lost.index.prev()))
    }

    /// Answers another member's request, or keeps it until the payload has been read back.
    #[cold]
    pub(super) fn on_request_entries(
        &mut self,
        asked: Envelope,
        first: LogId,
        out: &mut impl Output,
    ) {
        let is_purged = first.index <= self.log.head().index;
        let lacks = !is_purged && !self.log.holds(first);
        let entries =
            if is_purged || lacks { View::Damaged(first) } else { self.batch_from(first.index) };
        let entries = match entries {
            View::Ready(entries) => entries,
            View::Damaged(_) => Entries::default(),
            View::Pending => {
                self.fetch(first.index, out);
                let requests = &mut self.repairs.get_or_insert_default().requests;
                requests.retain(|(other, _)| other.from != asked.from);
                requests.push((asked, first));
                return;
            }
        };

        // A node that forgot this term could still get the entry from an earlier leader.
        self.persist_hard_state_if_changed(out);
        let after = if lacks { self.everything_so_far() } else { IoId::NOTHING };
        self.answer(asked, Body::Entries { first, lacks, entries }, after, out);
    }

    /// Answers the requests that waited for payloads, after some were read back.
    #[inline]
    pub(super) fn answer_requests(&mut self, out: &mut impl Output) {
        let Some(repairs) = &mut self.repairs else { return };
        for (asked, first) in take(&mut repairs.requests) {
            self.on_request_entries(asked, first, out);
        }
        self.repairs.take_if(|repairs| !self.log.is_damaged() && repairs.requests.is_empty());
    }

    /// Handles the answer of another member, and asks it for the next damaged entry.
    #[cold]
    pub(super) fn on_entries(
        &mut self,
        now: LocalTime,
        answer: Envelope,
        first: LogId,
        lacks: bool,
        entries: &Entries,
        out: &mut impl Output,
    ) {
        let lost: Vec<Entry> =
            entries.iter().filter(|entry| self.has_lost(entry.id)).cloned().collect();
        if let Some(last) = entries.last().filter(|_| !lost.is_empty()) {
            let repairs = self.repairs.get_or_insert_default();
            (repairs.behind, repairs.in_vain) = (last.id.index, 0);
            out.push(Effect::Mend { entries: lost });
            if let Some(first) = self.log.lost_behind(last.id.index) {
                self.ask_sender(answer, first, out);
            }
        } else if lacks && first.index > self.commit && self.has_lost(first) && self.is_elected() {
            self.note_lacking(now, answer.from.node, first, out);
        }
    }

    fn has_lost(&self, id: LogId) -> bool {
        matches!(self.log.payload(id.index), View::Damaged(lost) if lost == id)
    }

    /// Counts the members that lack a damaged entry of this elected candidate.
    fn note_lacking(&mut self, now: LocalTime, from: NodeId, id: LogId, out: &mut impl Output) {
        let Role::Candidate(candidate) = &mut self.role else { return };
        let (counted, members) = &mut candidate.lacking;
        if *counted != id {
            (*counted, *members) = (id, Vec::new());
        }
        if !members.contains(&from) {
            members.push(from);
        }
        if let Role::Candidate(candidate) = &self.role
            && quorum::elects(self.membership(), &candidate.lacking.1)
        {
            self.truncate(id.index.prev(), out);
            // The votes were for the longer log.
            self.become_follower(now, None, out);
        }
    }

    /// Takes entries that the disk reports while the log is damaged. A segment is repaired as a
    /// whole, so the disk needs all its lost payloads, also those that are still in memory.
    #[cold]
    pub(super) fn note_damage(&mut self, entries: &[StoredEntry], out: &mut impl Output) {
        let damaged =
            || entries.iter().filter(|entry| entry.payload.is_none()).map(|entry| entry.id);
        let (Some(first), Some(repairs)) = (damaged().next(), &mut self.repairs) else { return };
        repairs.stays =
            (first, if repairs.stays.0 == first { repairs.stays.1.saturating_add(1) } else { 1 });
        if repairs.stays.1 > 1 {
            if self.repairs_in_vain() && self.may_replace_log(self.leader()) {
                self.want_snapshot(first, out);
            }
            return; // The disk has got them before.
        }

        let in_memory = |id: LogId| match self.log.payload(id.index) {
            View::Ready(payload) if self.log.holds(id) => {
                Some(Entry { id, payload: payload.clone() })
            }
            View::Ready(_) | View::Pending | View::Damaged(_) => None,
        };
        let entries: Vec<Entry> = damaged().filter_map(in_memory).collect();
        if !entries.is_empty() {
            out.push(Effect::Mend { entries });
        }
    }

    /// Returns whether the same damage has outlasted several repairs. It may be outside of the
    /// payloads.
    pub(super) fn repairs_in_vain(&self) -> bool {
        self.repairs.as_ref().is_some_and(|repairs| repairs.stays.1 > TIMEOUT)
    }

    /// Notes that the disk has the payloads of these entries again.
    #[cold]
    pub(super) fn on_repaired(
        &mut self,
        now: LocalTime,
        repaired: &[LogId],
        out: &mut impl Output,
    ) {
        repaired.iter().for_each(|id| out.push(Effect::Observe(Observation::Mended { id: *id })));
        self.lacks = self.lacks.filter(|lacks| !repaired.contains(lacks));
        let repairs = self.repairs.get_or_insert_default();
        (repairs.stays, repairs.wishes) = Default::default();
        repairs.first =
            repairs.first.into_iter().chain(repaired.iter().copied()).min_by_key(|id| id.index);
        self.members.look_into(&self.log);
        if let Some(first) = repairs.first.filter(|_| !self.log.is_damaged()) {
            self.report_repair(first, out);
            self.lead_if_elected(now, out);
        }
    }
}
