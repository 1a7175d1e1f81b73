//! A drill of a whole node: it starts on a copy of its disk and catches up with a scripted leader,
//! while one thing goes wrong.
//!
//! 1. A leader sends a membership change and one part of a snapshot. It finishes neither.
//! 2. The next leader replaces the tail of the log, by entries or by its snapshot.
//! 3. The node takes a snapshot on order, loses power, and starts again.
//! 4. Its state must equal that of a node which got only the entries.
//!
//! A run's faults seldom hit one particular rename or read. A trial picks the kind of operation
//! first, so rare ones are hit as often as common ones. Not here: the node and its mishaps
//! ([`super::lone_node`]).

use bytes::Bytes;
use squall_raft::applier::StateMachine;
use squall_raft::config::Config;
use squall_raft::core::Core;
use squall_raft::entry::{Entries, Entry, Payload};
use squall_raft::membership::{Change, Configuration};
use squall_raft::message::{Body, Envelope, Message, SnapshotPart};
use squall_raft::node::request::{Reply, Request};
use squall_raft::process::{DiskOp, DiskReply, Effect, Input, RequestId};
use squall_raft::store::names::Owner;
use squall_raft::store::snapshot::file_name;
use squall_raft::types::{LogId, LogIndex, NodeId, Peer, Term};

use super::lone_node::{Jobs, LoneNode, Mishap, OpKind};
use super::{full_disks, same};
use crate::disk::{Disk, Stamp};
use crate::entropy::v1::{between, mix};

/// No cluster has this node.
const LEADER: NodeId = NodeId(999);

/// The trials with a mishap, beside one without.
const TRIALS: u64 = 6;

/// The maximum number of parts of the leader's snapshot. A restart keeps all but the last eight.
const PARTS_MAX: u64 = 16;

/// The maximum number of parts that the leader sends. It repeats those that the node has not
/// answered yet.
const SENT_MAX: u64 = 32 * PARTS_MAX;

/// The maximum number of entries that a node without a cache must apply. It may read a segment for
/// each one.
const READ_BACK_MAX: u64 = 100;

/// The history that the scripted leaders add to a node's log.
struct Script {
    config: Config,
    /// The last entry of the state from which the node starts.
    first: LogIndex,
    /// The first leader's append: the last entry of the log, and entries that make the node a
    /// witness.
    detour: (LogId, Entries),
    /// The last entry of the log that stays.
    kept: LogId,
    /// The entries after it.
    entries: Entries,
    /// The last of them.
    last: LogId,
    /// The leader's snapshot of all of them, and the offset at which the leader gives it up and
    /// sends the entries.
    snapshot: Option<(Bytes, u64)>,
}

/// Holds the drill with the intact disk of a node that is down. `machine` makes an empty state
/// machine.
pub(super) fn judge<M: StateMachine>(
    disk: &Disk,
    config: &Config,
    machine: &dyn Fn() -> M,
    key: u64,
) -> Result<(), String> {
    let config = Config { initialize: false, apply_time_ns: (0, 0), ..config.clone() };
    let mut model = LoneNode::boot(disk, &config, machine, key);
    // Other drills and the run itself judge a start without a mishap.
    let Some(mut script) =
        model.settle().ok().and_then(|()| Script::draw(&mut model, disk, &config))
    else {
        return Ok(());
    };

    let started = model.disk().clone();
    let is_witness = |members: &Configuration| members.is_witness(config.me.node);
    let has_been_witness = is_witness(&config.membership)
        || model.node.core().is_some_and(|core| is_witness(core.membership()));
    if let Err(error) = script.append(&mut model).and_then(|()| order_snapshot(&mut model)) {
        // The tail may hold a change that a witness cannot follow.
        return if has_been_witness { Ok(()) } else { Err(format!("by entries: {error}")) };
    }

    let expected = model.node.applier().map(|applier| (script.last.index, applier.digest()));
    script.vary(&mut model);
    if script.snapshot.is_some() {
        full_disks::judge(model.disk(), &config, machine, (script.last, key))
            .map_err(|error| format!("on a disk that stays full: {error}"))?;
    }

    let trial = |mishap: Option<(usize, Mishap)>| {
        let mut node = LoneNode::boot(&started, &script.config, machine, key);
        node.mishap = mishap;
        let judged = script
            .play(&mut node, mishap.is_some())
            .and_then(|found| same("the index and the digest", found, expected));
        judged.map(|()| node.operations).map_err(|error| match mishap {
            Some((before, mishap)) => {
                format!("with the mishap {mishap:?} after {before} operations: {error}")
            }
            None => format!("without a mishap: {error}"),
        })
    };

    let operations = trial(None)?;
    (0..TRIALS)
        .try_for_each(|number| trial(draw_mishap(&operations, mix(key, number, 0, 0, 1))).map(drop))
}

/// Draws a kind of operation, one operation of that kind, and its mishap.
fn draw_mishap(operations: &[OpKind], key: u64) -> Option<(usize, Mishap)> {
    let pick =
        |field, count: usize| usize::try_from(mix(key, field, 0, 0, 0)).ok()?.checked_rem(count);
    let mut kinds = Vec::new();
    for kind in operations {
        if !kinds.contains(kind) {
            kinds.push(*kind);
        }
    }

    let kind = kinds[pick(0, kinds.len())?];
    let places: Vec<usize> =
        (0..operations.len()).filter(|place| operations[*place] == kind).collect();
    let place = places[pick(1, places.len())?];
    let is_read =
        kind.0 == std::mem::discriminant(&DiskOp::Read { file: "".into(), offset: 0, len: 0 });
    Some(match pick(2, 4)? {
        1.. if is_read => (place, Mishap::WrongRead),
        0 => (place, Mishap::Error),
        1 => (place, Mishap::Kill),
        _ => (place + pick(3, 2)?, Mishap::PowerLoss),
    })
}

impl Script {
    /// Draws a history that fits a node which has just started. `None` if a snapshot on its disk is
    /// of another history.
    fn draw<M: StateMachine>(
        node: &mut LoneNode<'_, M>,
        disk: &Disk,
        config: &Config,
    ) -> Option<Self> {
        let (dropped, count) = (node.draw(8), 1 + node.draw(3));
        let core = node.node.core().filter(|core| !core.log().is_damaged())?;
        if disk.names().any(|file| {
            matches!(
                Owner::of(file), Owner::Snapshot(last) if last.index > core.commit_index()
            )
        }) {
            return None;
        }

        let (end, term) = (core.log().last(), core.hard_state().term.next());
        let kept = core
            .log()
            .id_at(LogIndex(end.index.0.saturating_sub(dropped)).max(core.commit_index()))?;
        let entries = entries_after(kept, term.next(), (0..count).map(|_| Payload::Noop));
        let detour = (end, entries_after(end, term, rejoin_as_witness(core).unwrap_or_default()));
        Some(Self {
            config: config.clone(),
            first: core.commit_index(),
            detour,
            kept,
            last: entries.last()?.id,
            entries,
            snapshot: None,
        })
    }

    /// Draws the way to the same state. The leader's snapshot is that of a node which has got
    /// there.
    fn vary<M: StateMachine>(&mut self, model: &mut LoneNode<'_, M>) {
        let read = DiskOp::Read { file: file_name(self.last), offset: 0, len: u64::MAX };
        if let Ok(DiskReply::Bytes(file)) = model.disk().clone().execute(&read, Stamp::default()) {
            let len = file.len() as u64;
            self.config.limits.append_bytes_max = len.div_ceil(1 + model.draw(PARTS_MAX));
            let sent = [0, between(model.draw(u64::MAX), 0, len), len, len];
            self.snapshot = Some((file, sent[usize::try_from(model.draw(4)).unwrap_or(0)]));
        }
        self.config.apply_time_ns = (0, model.draw(2));
        if self.last.index.0 - self.first.0 <= READ_BACK_MAX && model.draw(2) == 0 {
            self.config.limits.log_cache_bytes_max = 0;
        }
        self.config.snapshots.retained = 1;
    }

    /// Plays the script. Returns the applied index and the digest of the state at its end.
    fn play<M: StateMachine>(
        &self,
        node: &mut LoneNode<'_, M>,
        has_mishap: bool,
    ) -> Result<Option<(LogIndex, u64)>, String> {
        node.settle()?;
        let ((prev, entries), former) = (self.detour.clone(), Term(self.last.term.0 - 1));
        self.send(node, former, Body::Append { prev, entries, commit: LogIndex(0) })?;
        if node.draw(2) == 0 {
            let last = LogId { term: former, index: prev.index.next() };
            let part = SnapshotPart {
                last,
                file_bytes: 1 << 20,
                offset: 0,
                bytes: Bytes::from_static(&[0]),
            };
            self.send(node, former, Body::Snapshot { part: Box::new(part) })?;
        }

        node.jobs = [Jobs::Run, Jobs::Last, Jobs::Wait][usize::try_from(node.draw(3)).unwrap_or(0)];
        if node.draw(2) == 0 {
            self.send(node, self.last.term, Body::Heartbeat { commit: self.kept.index })?;
        }

        // The one mishap may spoil the first attempt.
        let has_caught_up = self.catch_up(node)? || has_mishap && self.catch_up(node)?;
        if !has_caught_up {
            return Err("does not catch up and take a snapshot".to_owned());
        }

        if !has_mishap {
            node.node.audit_idle().and_then(|()| node.node.audit_files(node.disk().names()))?;
        }
        node.restart(true);

        // The mishap may still come, and cost one heartbeat.
        for _ in 0..2 {
            node.settle()?;
            self.send(node, self.last.term, Body::Heartbeat { commit: self.last.index })?;
            node.settle()?;
        }
        Ok(node.node.applier().map(|applier| (applier.applied(), applier.digest())))
    }

    /// Returns whether the node has acknowledged the last entry, and has a snapshot of it if its
    /// state machine has any.
    fn catch_up<M: StateMachine>(&self, node: &mut LoneNode<'_, M>) -> Result<bool, String> {
        let is_whole = self.transfer(node)?;
        if !is_whole {
            self.append(node)?;
        }
        node.jobs = Jobs::Run;
        node.settle()?;
        let acknowledgement = Body::Appended { matched: self.last.index };
        let has_all = node.told.iter().any(
            |told| matches!(told, Effect::Send { message, .. } if message.body == acknowledgement),
        );
        let has_snapshot = order_snapshot(node)? == Some(self.last.index);
        Ok(has_all && has_snapshot == self.snapshot.is_some())
    }

    /// Sends the parts that the node asks for. Its disk may stall at first. Returns whether the
    /// leader has kept to its snapshot until the end.
    fn transfer<M: StateMachine>(&self, node: &mut LoneNode<'_, M>) -> Result<bool, String> {
        let Some((file, given_up_at)) = &self.snapshot else { return Ok(false) };
        let (last, file_bytes, mut offset, mut session) = (self.last, file.len() as u64, 0, 0);
        let stalls_for = node.draw(2) * PARTS_MAX;
        for sent in 0..SENT_MAX {
            if offset >= *given_up_at {
                return Ok(false);
            }
            let [from, to] = [offset, file_bytes.min(offset + self.config.limits.append_bytes_max)]
                .map(usize::try_from);
            let bytes = file.slice(from.unwrap_or(0)..to.unwrap_or(0));
            let heard = node.told.len();

            // Halfway, the leader begins a new replication session. It ignores the answers of the
            // old one.
            session = session.max(u32::from(offset >= file_bytes / 2));
            let part = Box::new(SnapshotPart { last, file_bytes, offset, bytes });
            deliver(
                node,
                Envelope { session, ..envelope(&self.config, last.term) },
                Body::Snapshot { part },
            )?;
            node.node.audit()?;
            if sent >= stalls_for {
                take_steps(node)?;
            }

            for told in &node.told[heard..] {
                match told {
                    Effect::Send {
                        message: Message { body: Body::SnapshotAck { offset: next, .. }, envelope },
                        ..
                    } if envelope.session == session => offset = *next,
                    Effect::Send {
                        message: Message { body: Body::Appended { matched }, envelope },
                        ..
                    } if (envelope.term, *matched) == (last.term, last.index) => {
                        return Ok(true);
                    }
                    _ => {}
                }
            }
        }

        Err(format!(
            "gets {SENT_MAX} parts of a snapshot, and still asks for offset {offset} of \
             {file_bytes}"
        ))
    }

    fn append<M: StateMachine>(&self, node: &mut LoneNode<'_, M>) -> Result<(), String> {
        self.send(
            node,
            self.last.term,
            Body::Append {
                prev: self.kept,
                entries: self.entries.clone(),
                commit: self.last.index,
            },
        )
    }

    /// Delivers a message, and lets the node work.
    fn send<M: StateMachine>(
        &self,
        node: &mut LoneNode<'_, M>,
        term: Term,
        body: Body,
    ) -> Result<(), String> {
        deliver(node, envelope(&self.config, term), body).and_then(|()| take_steps(node))
    }
}

/// The envelope of the scripted leader of a term.
pub(super) fn envelope(config: &Config, term: Term) -> Envelope {
    let (from, to) = (Peer { node: LEADER, ..Peer::default() }, config.me);
    Envelope { cluster: config.cluster, from, to, term, ..Envelope::default() }
}

pub(super) fn deliver<M: StateMachine>(
    node: &mut LoneNode<'_, M>,
    envelope: Envelope,
    body: Body,
) -> Result<(), String> {
    node.handle(Input::Message { from: LEADER, message: Message { envelope, body } })
}

/// The node takes some steps before the next message, or all.
fn take_steps<M: StateMachine>(node: &mut LoneNode<'_, M>) -> Result<(), String> {
    match node.draw(8) {
        0 | 1 => node.settle(),
        steps => node.work(steps - 2).map(drop),
    }
}

/// Returns the last index of the snapshot that the node says it has taken.
pub(super) fn order_snapshot<M: StateMachine>(
    node: &mut LoneNode<'_, M>,
) -> Result<Option<LogIndex>, String> {
    node.settle()?;
    let (heard, boots) = (node.told.len(), node.boots);
    node.handle(Input::Request { id: RequestId(1), request: Request::Snapshot })?;
    node.settle()?;
    match node.told[heard..]
        .iter()
        .find_map(|told| if let Effect::Reply { reply, .. } = told { Some(reply) } else { None })
    {
        Some(Reply::SnapshotTaken { index } | Reply::NothingNew { index }) => Ok(Some(*index)),
        None if node.boots == boots => Err("does not answer a request for a snapshot".to_owned()),
        _ => Ok(None),
    }
}

pub(super) fn entries_after(
    prev: LogId,
    term: Term,
    payloads: impl IntoIterator<Item = Payload>,
) -> Entries {
    let entry = |(index, payload)| Entry { id: LogId { term, index: LogIndex(index) }, payload };
    (prev.index.0 + 1..).zip(payloads).map(entry).collect()
}

/// The entries by which a replica leaves, and joins again without a state machine.
fn rejoin_as_witness(core: &Core) -> Option<Vec<Payload>> {
    let me = core.identity().0;
    let without = Change::default().without(me).apply_to(core.membership()).ok()?;
    let again = Change::default().witness(me).apply_to(&without).ok()?;
    Some([without, again].map(|members| Payload::Configuration(members.into())).into())
}
