//! Effects of the core that were not handed to the caller yet.

use std::collections::{BTreeMap, VecDeque};
use std::iter::once_with;
use std::mem::take;
use std::sync::Arc;

use bytes::Bytes;

use super::storage::Content;
use super::{OperatorOutcome, ReadState, Snapshot, Write};
use crate::core::handover::Handover;
use crate::core::{Effect, Output, Proposal, RequestError};
use crate::message::{Envelope, Message, SnapshotPart};
use crate::observation::{Observation, Refusal};
use crate::process::RequestId;
use crate::types::{IoId, LogId, NodeId};

/// The core's effects, in the caller's terms.
#[derive(Clone, Debug)]
pub(super) struct Pending {
    pub messages: Vec<Message>,
    pub read_states: Vec<ReadState>,
    pub dropped_reads: Vec<(Bytes, RequestError)>,
    pub observations: Vec<Observation>,
    /// Outcomes of accepted changes and leadership transfers.
    pub operator_outcomes: VecDeque<(RequestId, OperatorOutcome)>,
    /// Parts of snapshots that the node must read or take.
    pub parts: VecDeque<PartWork>,
    /// Batches that end with a snapshot, and the ids of their last writes. Later writes belong to
    /// the next batch.
    ended: VecDeque<(IoId, Content)>,
    writes: Vec<Write>,
    /// The id of the last write.
    written: IoId,
    /// The last durable write; `None` if not even the start of this boot is durable.
    durable: Option<IoId>,
    /// Messages that must wait, in the order in which they were made.
    waiting: VecDeque<(IoId, Message)>,
    /// Reads that are neither confirmed nor dropped.
    reads: BTreeMap<RequestId, Bytes>,
    /// The number of requests so far.
    tickets: u64,
    /// The request in progress. Its outcome is returned at once, and is not part of the next
    /// `Ready`.
    present: Option<RequestId>,
    /// The outcomes of proposals, and the refusals of other requests.
    outcomes: Vec<(RequestId, Result<LogId, RequestError>)>,
    /// Open membership changes. The outcome of each is an entry, as that of a proposal is.
    changes: Vec<RequestId>,
    /// The newest accepted leadership transfer.
    pub handover: Option<Handover>,
    /// A leadership transfer whose leader learned of a later term, and not who began it.
    pub lost_transfer: Option<Handover>,
}

/// Work on a part of a snapshot.
#[derive(Clone, Debug)]
pub(super) enum PartWork {
    /// Read it for a follower.
    Read { to: NodeId, last: LogId, offset: u64 },
    /// Take it from the leader.
    Keep { asked: Box<Envelope>, part: Box<SnapshotPart> },
}

impl Pending {
    /// The state of a node that has not persisted its start yet.
    pub fn new(start: Write) -> Self {
        Self {
            messages: Vec::new(),
            read_states: Vec::new(),
            dropped_reads: Vec::new(),
            observations: Vec::new(),
            operator_outcomes: VecDeque::new(),
            parts: VecDeque::new(),
            ended: VecDeque::new(),
            writes: vec![start],
            written: IoId::NOTHING,
            durable: None,
            waiting: VecDeque::new(),
            reads: BTreeMap::new(),
            tickets: 0,
            present: None,
            outcomes: Vec::new(),
            changes: Vec::new(),
            handover: None,
            lost_transfer: None,
        }
    }

    /// Observations count too: a caller that never took them would collect them without end.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.messages.is_empty()
            && self.writes.is_empty()
            && self.ended.is_empty()
            && self.read_states.is_empty()
            && self.dropped_reads.is_empty()
            && self.observations.is_empty()
    }

    /// Takes the next batch, and the id of its last write.
    #[inline]
    pub fn take_batch(&mut self) -> Option<(IoId, Content)> {
        if self.ended.is_empty() && !self.writes.is_empty() {
            return Some((
                self.written,
                Content { writes: take(&mut self.writes), ..Content::default() },
            ));
        }
        self.ended.pop_front()
    }

    /// Ends the present batch with a snapshot to persist, together with the log's new head, and one
    /// to restore.
    pub fn end_batch(
        &mut self,
        snapshot: Option<(Arc<Snapshot>, LogId)>,
        restore: Option<Arc<Snapshot>>,
    ) {
        self.ended.push_back((
            self.written,
            Content { writes: take(&mut self.writes), snapshot, restore },
        ));
    }

    /// The vector for the next writes.
    pub const fn space_for_writes(&mut self) -> &mut Vec<Write> {
        &mut self.writes
    }

    /// Releases the messages that waited for writes up to `durable`.
    pub fn release(&mut self, durable: IoId) {
        self.durable = Some(durable);
        for _ in 0..self.waiting.len() {
            if let Some((after, message)) = self.waiting.pop_front() {
                // Messages that still wait go to the back, so all keep their order.
                self.send(after, message);
            }
        }
    }

    #[inline(always)]
    fn send(&mut self, after: IoId, message: Message) {
        match self.durable {
            Some(durable) if after.seq == 0 || after <= durable => put(&mut self.messages, message),
            _ => self.waiting.extend(once_with(|| (after, message))),
        }
    }

    /// Begins a request.
    pub const fn begin(&mut self) -> RequestId {
        self.tickets += 1;
        let ticket = RequestId(self.tickets);
        self.present = Some(ticket);
        ticket
    }

    /// Begins a membership change.
    pub fn begin_change(&mut self) -> RequestId {
        let ticket = self.begin();
        self.changes.push(ticket);
        ticket
    }

    /// Ends a change. Returns false if the request is none, or has ended.
    fn end_change(&mut self, ticket: RequestId) -> bool {
        let at = self.changes.iter().position(|change| *change == ticket);
        at.map(|at| self.changes.swap_remove(at)).is_some()
    }

    /// Takes the outcome of a request if it is a refusal. The caller gets it at once.
    pub fn take_refusal_of(&mut self, ticket: RequestId) -> Option<OperatorOutcome> {
        let is_refusal = |outcome: &_| {
            matches!(outcome, OperatorOutcome::Change(Err(_)) | OperatorOutcome::HandOver(Err(_)))
        };
        let at = self
            .operator_outcomes
            .iter()
            .position(|(of, outcome)| *of == ticket && is_refusal(outcome))?;
        self.operator_outcomes.remove(at).map(|(_, outcome)| outcome)
    }

    /// Begins a request to propose several commands.
    pub fn begin_all(&mut self, batch: impl IntoIterator<Item = Bytes>) -> Vec<Proposal> {
        let proposal = |command| Proposal { ticket: self.begin(), command, may_forward: false };
        let proposals = batch.into_iter().map(proposal).collect();
        self.present = None;
        proposals
    }

    pub fn add_read(&mut self, ticket: RequestId, context: Bytes) {
        self.reads.insert(ticket, context);
    }

    /// Ends a request. The error says why it was refused.
    pub fn end(&mut self) -> Result<(), RequestError> {
        self.end_proposal().map_or(Ok(()), |outcome| outcome.map(|_| ()))
    }

    /// Ends a proposal and returns its outcome.
    pub fn end_proposal(&mut self) -> Option<Result<LogId, RequestError>> {
        self.present = None;
        self.outcomes.pop().map(|(_, outcome)| outcome)
    }

    /// Ends a batch and returns its outcomes in the order of the proposals. The core reports
    /// refusals first.
    pub fn end_all(&mut self) -> impl Iterator<Item = Result<LogId, RequestError>> + '_ {
        self.outcomes.sort_unstable_by_key(|(ticket, _)| *ticket);
        self.outcomes.drain(..).map(|(_, outcome)| outcome)
    }

    /// The reason why a message was refused, if an observation from this position on has one.
    #[inline]
    pub fn refusal_from(&self, position: usize) -> Option<Refusal> {
        let reason = |observation: &_| {
            if let Observation::Refused { reason } = observation { Some(*reason) } else { None }
        };
        self.observations[position..].iter().rev().find_map(reason)
    }
}

impl Output for Pending {
    #[inline(always)] // Each caller knows the kind of its effect, so one arm is left.
    fn push(&mut self, effect: Effect) {
        match effect {
            Effect::Persist { id, what } => {
                self.written = id;
                put(&mut self.writes, what.into());
            }
            Effect::Send { message, after } => self.send(after, message),
            Effect::Proposed { ticket, id } if self.changes.is_empty() => {
                put(&mut self.outcomes, (ticket, Ok(id)))
            }
            Effect::Observe(observation) => put(&mut self.observations, observation),
            other => self.push_other(other),
        }
    }
}

impl Pending {
    /// Takes an effect that no steady stream of commands has.
    #[inline(never)]
    fn push_other(&mut self, effect: Effect) {
        match effect {
            Effect::Persist { .. } | Effect::Send { .. } | Effect::Observe(_) => {
                unreachable!("`push` takes it")
            }
            Effect::Proposed { ticket, id } if self.end_change(ticket) => {
                self.operator_outcomes.push_back((ticket, OperatorOutcome::Change(Ok(id))));
            }
            Effect::Proposed { ticket, id } => self.outcomes.push((ticket, Ok(id))),
            Effect::ChangeRefused { ticket, why } => {
                self.end_change(ticket);
                self.operator_outcomes.push_back((ticket, OperatorOutcome::Change(Err(why))));
            }
            Effect::HandedOver { ticket, to } => {
                self.operator_outcomes.push_back((ticket, OperatorOutcome::HandOver(Ok(to))));
            }
            Effect::NotHandedOver { ticket, why } => {
                self.operator_outcomes.push_back((ticket, OperatorOutcome::HandOver(Err(why))));
            }
            Effect::Abandoned { ticket }
                if self.handover.is_some_and(|handover| handover.ticket == ticket) =>
            {
                self.lost_transfer = self.handover.take();
            }
            Effect::Abandoned { ticket } => {
                self.end_change(ticket);
                self.operator_outcomes.push_back((ticket, OperatorOutcome::Unknown));
            }
            // The batch that ends after this input has the log's new head.
            Effect::Purge { id, .. } => self.written = id,
            Effect::ReadPart { to, last, offset } => {
                self.parts.push_back(PartWork::Read { to, last, offset })
            }
            Effect::KeepPart { asked, part } => {
                self.parts.push_back(PartWork::Keep { asked, part })
            }
            Effect::ReadReady { ticket, index } => {
                if let Some(context) = self.reads.remove(&ticket) {
                    self.read_states.push(ReadState { context, index });
                }
            }
            // A campaign has no further outcome, and commands are never forwarded here.
            Effect::Campaigning { .. } | Effect::Forwarded { .. } => {}
            Effect::Refused { ticket, why } => self.turn_away(ticket, why),
            // All payloads stay in memory, because this interface never evicts them. So none is
            // lost, either.
            Effect::Fetch { .. } | Effect::Mend { .. } | Effect::SnapshotWanted { .. } => {}
            // The snapshot is in memory, so it was damaged on its way. The core sends it again.
            Effect::SnapshotDamaged { .. } => {}
        }
    }

    /// An accepted read can still be dropped later. All other refusals are immediate.
    fn turn_away(&mut self, ticket: RequestId, why: RequestError) {
        self.end_change(ticket);
        match self.reads.remove(&ticket) {
            Some(context) if self.present != Some(ticket) => {
                self.dropped_reads.push((context, why))
            }
            _ => self.outcomes.push((ticket, Err(why))),
        }
    }
}

/// Pushes a value, in the way of [`Effects::push_with`](crate::process::Effects::push_with).
#[inline(always)]
fn put<T>(list: &mut Vec<T>, value: T) {
    list.extend(once_with(|| value));
}

/// Takes over the space of a vector that the caller has returned, if it is needed.
#[inline]
pub(super) fn reuse<T>(own: &mut Vec<T>, mut back: Vec<T>) {
    if own.capacity() == 0 {
        back.clear();
        *own = back;
    }
}
