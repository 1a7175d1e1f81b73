//! The results of a step: messages, writes, and work for the state machine.

use protobuf::Message as _;
use raft::prelude::{ConfChangeV2, Entry, EntryType, Message, MessageType, Snapshot};
use raft::{StateRole, Storage as _};
use squall_sim::protocol::{Io, Request, RoleKind};

use crate::storage::WHOLE_LOG;
use crate::{Letter, Node, may_trigger};

/// The things that wait for a record.
pub struct Unwritten {
    /// The number of the last `Ready` that is durable with it.
    ready: u64,
    /// The index and the term of the last entry of the log.
    last: (u64, u64),
    messages: Vec<Message>,
}

pub enum Job {
    Apply(Entry),
    Restore(Snapshot),
}

impl Node {
    /// Does all that can be done now, and sets the timer.
    pub(crate) fn advance(&mut self, io: &mut Io<'_, Self>) {
        loop {
            if self.raw.has_ready() {
                self.handle_ready(io);
            } else if !self.finish_job(io) {
                break;
            }
        }
        let storage = self.raw.mut_store();
        for (_, read) in self.reads.extract_if(.., |(index, _)| *index <= storage.applied) {
            io.answer(read.id, storage.replica.apply(&read));
        }
        io.wake_after(
            self.job_ends_at
                .map_or(self.tick_at, |at| at.min(self.tick_at))
                .saturating_sub(io.now()),
        );
    }

    fn handle_ready(&mut self, io: &mut Io<'_, Self>) {
        let mut ready = self.raw.ready();
        let (number, snapshot) = (
            ready.number(),
            Some(ready.snapshot()).filter(|snapshot| !snapshot.is_empty()).cloned(),
        );
        self.report(snapshot.as_ref(), ready.entries(), io);
        self.send(ready.take_messages(), io);
        for read in ready.take_read_states() {
            self.reads.extend(
                self.asked_reads.remove(&read.request_ctx).map(|request| (read.index, request)),
            );
        }

        if let Some(hard) = ready.hs() {
            self.raw.mut_store().hard = hard.clone();
        }

        // The commit index must be durable before an entry has a lasting effect. Only a membership
        // change has one.
        let has_change = ready
            .committed_entries()
            .iter()
            .any(|entry| entry.entry_type != EntryType::EntryNormal);

        if ready.must_sync() || has_change {
            self.write(
                snapshot.as_ref().map(|snapshot| (snapshot, WHOLE_LOG)),
                ready.take_entries(),
                io,
            );
        }

        if let Some(snapshot) = snapshot {
            // raft-rs has the snapshot's members already, so older changes must not be applied any
            // more.
            (self.jobs, self.job_ends_at) = ([(number, Job::Restore(snapshot))].into(), None);
        }

        let waits_for = if has_change { number } else { 0 };
        self.jobs.extend(
            ready.take_committed_entries().into_iter().map(|entry| (waits_for, Job::Apply(entry))),
        );

        let messages = ready.take_persisted_messages();
        self.raw.advance_append_async(ready);
        if let Some(newest) = self.unwritten.back_mut() {
            newest.ready = number;
            newest.messages.extend(messages);
        } else {
            self.raw.on_persist_ready(number);
            self.send(messages, io);
        }
    }

    fn write(
        &mut self,
        snapshot: Option<(&Snapshot, u64)>,
        entries: Vec<Entry>,
        io: &mut Io<'_, Self>,
    ) {
        io.write(&self.raw.mut_store().write(snapshot, entries));
        self.unwritten.push_back(Unwritten {
            ready: 0,
            last: self.raw.store().last(),
            messages: Vec::new(),
        });
    }

    pub(crate) fn persisted(
        &mut self,
        Unwritten { ready, last, messages }: Unwritten,
        io: &mut Io<'_, Self>,
    ) {
        io.raft().stored(last.0, last.1);
        self.durable = self.durable.max(ready);
        self.raw.on_persist_ready(ready);
        self.send(messages, io);
    }

    fn send(&mut self, messages: Vec<Message>, io: &mut Io<'_, Self>) {
        for message in messages {
            self.sent_snapshots
                .extend((message.msg_type == MessageType::MsgSnapshot).then_some(message.to));
            io.send(message.to, Letter(message));
        }
    }

    /// Returns whether the state machine has finished a job.
    fn finish_job(&mut self, io: &mut Io<'_, Self>) -> bool {
        let is_done = |(waits_for, _): &mut (u64, Job)| {
            *waits_for <= self.durable
                && *self.job_ends_at.get_or_insert_with(|| io.now() + io.apply_time()) <= io.now()
        };
        match self.jobs.pop_front_if(is_done) {
            None => return false,
            Some((_, Job::Apply(entry))) => self.apply(&entry, io),
            Some((_, Job::Restore(snapshot))) => {
                self.raw.mut_store().restore(&snapshot);
                self.restored(io);
            }
        }

        let applied = self.raw.store().applied;
        self.job_ends_at = None;
        self.raw.advance_apply_to(applied);
        if (1..=applied - self.snapshot_index).contains(&io.settings().snapshot_entries) {
            self.take_snapshot(io);
        }
        true
    }

    fn apply(&mut self, entry: &Entry, io: &mut Io<'_, Self>) {
        if entry.entry_type == EntryType::EntryConfChangeV2 {
            match self
                .raw
                .apply_conf_change(&ConfChangeV2::parse_from_bytes(&entry.data).expect("a change"))
            {
                Ok(members) => self.raw.mut_store().members = members,
                Err(error) => io.fail(error),
            }
            self.report_members(io);
            if !may_trigger("removed leaders linger", io) {
                self.stop_if_removed();
            }
        } else if !entry.data.is_empty() {
            let request: Request = postcard::from_bytes(&entry.data).expect("a request");
            io.answer(request.id, self.raw.mut_store().replica.apply(&request));
        }
        self.raw.mut_store().applied = entry.index;
        io.raft().applied(entry.index, self.raw.store().replica.digest());
    }

    /// Returns whether the state had anything new.
    pub(crate) fn take_snapshot(&mut self, io: &mut Io<'_, Self>) -> bool {
        let Ok(snapshot) = self.raw.store().snapshot(self.snapshot_index + 1, 0) else {
            return false;
        };
        self.snapshot_index = self.raw.store().applied;
        self.write(
            Some((&snapshot, self.snapshot_index.saturating_sub(io.settings().trailing_entries))),
            Vec::new(),
            io,
        );
        io.raft().snapshot_taken(self.snapshot_index);
        io.raft().purged(self.raw.store().head.0, self.raw.store().head.1);
        true
    }

    pub(crate) fn restored(&mut self, io: &mut Io<'_, Self>) {
        let storage = self.raw.store();
        self.snapshot_index = storage.applied;
        if storage.applied > 0 {
            io.raft().restored(
                storage.applied,
                storage.term(storage.applied).expect("a term"),
                storage.replica.digest(),
            );
        }
    }

    fn report(&self, snapshot: Option<&Snapshot>, entries: &[Entry], io: &mut Io<'_, Self>) {
        let raft = &self.raw.raft;
        let role = match raft.state {
            StateRole::Follower => RoleKind::Follower,
            StateRole::PreCandidate => RoleKind::PreCandidate,
            StateRole::Candidate => RoleKind::Candidate,
            StateRole::Leader => RoleKind::Leader,
        };
        if raft.vote != raft::INVALID_ID {
            io.raft().voted(raft.term, raft.vote);
        }
        io.raft().role(role, raft.term);
        if let Some(last) = snapshot.map(Snapshot::get_metadata) {
            io.raft().purged(last.index, last.term);
            io.raft().truncated(last.index);
            self.report_members(io);
        }
        entries.iter().for_each(|entry| io.raft().appended(entry.index, entry.term));
        io.raft().committed(raft.raft_log.committed);
    }

    pub(crate) fn report_members(&self, io: &mut Io<'_, Self>) {
        let members = self.raw.raft.prs().conf().to_conf_state();
        io.raft().members(&members.voters, &members.voters_outgoing, &members.learners);
    }
}
