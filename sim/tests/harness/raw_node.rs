//! Our own `RawNode` under the storm, in the way of any other Raft. So it also meets ids that are
//! not 1 to n.
//!
//! The bench of `ci/engines` has this module too. Each parent supplies an encoding, and the name of
//! a planted mistake.

use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

use bytes::BytesMut;
use ciborium::Value;
use serde::{Deserialize, Serialize};
use squall_raft::compat::ready::{Batch, MemStorage, RawNode, ReadState, Snapshot, Ticks, Write};
use squall_raft::config::Config;
use squall_raft::entry::{Entry, HardState, Payload};
use squall_raft::membership::{Change, Configuration};
use squall_raft::message::Message;
use squall_raft::observation::Observation;
use squall_raft::server::codec;
use squall_raft::store::configuration::{decode_configuration, encode_configuration};
use squall_raft::types::{BootNumber, ClusterId, LogId, LogIndex, NodeId, Term};
use squall_sim::protocol::{Ids, Io, Order, Protocol, Replica, Request, RoleKind};

use super::{decoded, encoded, mistake};

pub struct Node {
    raw: RawNode,
    /// The batches that are not durable yet, each with its last entry.
    unwritten: VecDeque<(Batch, Option<LogId>)>,
    replica: Replica,
    applied: LogIndex,
    reads: Vec<ReadState>,
}

#[derive(Clone)]
pub struct Letter(Message);

impl Protocol for Node {
    type Message = Letter;
    /// The bytes of a list of [`Part`].
    type Record = Value;

    const RAFT: bool = true;
    const DEDUPLICATES: bool = true;
    const REJOINS: bool = true;
    const IDS: Ids = Ids::Any;
    const SETTINGS: &'static [&'static str] =
        &["heartbeat", "snapshot_entries", "trailing_entries"];

    fn start(records: Vec<Value>, io: &mut Io<'_, Self>) -> Self {
        let mut disk = MemStorage::default();
        let parts = records
            .iter()
            .flat_map(|record| decoded::<Vec<Part>>(record.as_bytes().expect("bytes")));
        parts.for_each(|part| part.put_into(&mut disk, io));

        let raw = match records.is_empty() {
            true => RawNode::start(config(io), io.random()).expect("valid settings"),
            false => {
                RawNode::restart(&disk, LogIndex(0), io.random()).expect("a storage with a start")
            }
        };

        if mistake() != "unannounced" {
            io.raft().recovered(
                disk.hard_state().term.0,
                disk.last_index().0,
                raw.core().log().last().term.0,
            );
        }

        let mut node = Self {
            raw,
            unwritten: VecDeque::new(),
            replica: Replica::default(),
            applied: LogIndex(0),
            reads: Vec::new(),
        };

        node.report_members(disk.last_index(), io);
        node.timer(io);
        node
    }

    fn request(&mut self, request: Request, io: &mut Io<'_, Self>) {
        let bytes = encoded(&request).into();
        let taken = if request.operation.is_read() {
            self.raw.read_index(bytes)
        } else {
            self.raw.propose(bytes).map(drop)
        };
        if taken.is_err() {
            io.redirect(request.id, self.raw.core().leader().map(|leader| leader.0));
        }
        self.advance(io);
    }

    fn message(&mut self, _: u64, Letter(message): Letter, io: &mut Io<'_, Self>) {
        // A node that ignores heartbeats learns of a commit only from the next entry.
        if mistake() != "lazy" || io.me() != io.ids()[0] || message.body.kind() != "heartbeat" {
            let _ = self.raw.step(message);
        }
        self.advance(io);
    }

    fn timer(&mut self, io: &mut Io<'_, Self>) {
        // A follower that trusts its leader for ever leaves a healthy quorum without one.
        if mistake() != "trusting"
            || self.raw.core().leader().is_none_or(|leader| leader.0 == io.me())
        {
            self.raw.tick();
        }
        io.wake_after(Duration::from_nanos(io.settings().heartbeat.0 / 4));
        self.advance(io);
    }

    fn written(&mut self, _: Value, io: &mut Io<'_, Self>) {
        let Some((batch, last)) = self.unwritten.pop_front() else { return };
        last.inspect(|last| io.raft().stored(last.index.0, last.term.0));
        if let Some(Snapshot { last, state, .. }) = batch.restore() {
            (self.replica, self.applied) = (decoded(state), last.index);
            io.raft().restored(last.index.0, last.term.0, self.replica.digest());
        }
        self.raw.persisted(batch.persisted());
        self.advance(io);
    }

    fn order(&mut self, order: Order, io: &mut Io<'_, Self>) -> bool {
        let has_begun = match order {
            Order::Campaign => self.raw.campaign().is_ok(),
            Order::Snapshot => self.take_snapshot(),
            Order::HandOver(to) => self.raw.hand_over(Some(NodeId(to)), 20).is_ok(),
            Order::Members { voters, learners, .. } => {
                let place = |change: Change, id: &u64| match NodeId(*id) {
                    node if voters.contains(id) => change.voter(node),
                    node if learners.contains(id) => change.learner(node),
                    node if self.raw.core().membership().contains(node) => change.without(node),
                    _ => change,
                };
                self.raw.change(io.ids().iter().fold(Change::default(), place)).is_ok()
            }
            _ => false,
        };
        self.advance(io);
        has_begun
    }

    fn kind(Letter(message): &Letter) -> Option<&'static str> {
        Some(message.body.kind())
    }

    fn size(Letter(message): &Letter) -> Option<u64> {
        let mut bytes = BytesMut::new();
        codec::encode_message(message, &codec::Limits::default(), &mut bytes)
            .ok()
            .map(|()| bytes.len() as u64)
    }
}

impl Node {
    fn advance(&mut self, io: &mut Io<'_, Self>) {
        while self.raw.has_ready() {
            let ready = self.raw.ready();
            ready.observations.into_iter().for_each(|observation| self.report(observation, io));
            self.report_members(self.raw.core().log().last().index, io);
            ready
                .messages
                .into_iter()
                .for_each(|message| io.send(message.envelope.to.node.0, Letter(message)));

            if let Some(batch) = ready.batch {
                let (parts, last) = Part::all_of(&batch);
                io.write(&Value::Bytes(encoded(&parts)));
                if mistake() == "hasty" {
                    self.raw.persisted(batch.persisted())
                } else {
                    self.unwritten.push_back((batch, last))
                }
            }
            ready.committed_entries.iter().for_each(|entry| self.apply(entry, io));
            self.reads.extend(ready.read_states);
        }

        for read in self.reads.extract_if(.., |read| read.index <= self.applied) {
            let request: Request = decoded(&read.context);
            io.answer(request.id, self.replica.apply(&request));
        }
    }

    fn apply(&mut self, Entry { id, payload }: &Entry, io: &mut Io<'_, Self>) {
        if let Payload::Command(bytes) = payload
            && (mistake() != "skips" || io.me() != io.ids()[0])
        {
            let request: Request = decoded(bytes);
            io.answer(request.id, self.replica.apply(&request));
        }
        self.applied = id.index;
        io.raft().applied(id.index.0, self.replica.digest());
        if id.index.0.is_multiple_of(io.settings().snapshot_entries) {
            self.take_snapshot();
        }
    }

    fn take_snapshot(&mut self) -> bool {
        self.raw.compact(self.applied, encoded(&self.replica).into()).is_ok()
    }

    fn report(&self, observation: Observation, io: &mut Io<'_, Self>) {
        match observation {
            Observation::TermAdopted { term } => io.raft().role(RoleKind::Follower, term.0),
            Observation::RoleChanged { term, role } => io.raft().role(role, term.0),
            Observation::Voted { term, candidate } if mistake() != "unelected" => {
                io.raft().voted(term.0, candidate.0)
            }
            Observation::Appended { id, .. } => io.raft().appended(id.index.0, id.term.0),
            Observation::Truncated { last, .. } => io.raft().truncated(last.0),
            Observation::Committed { index, .. } => io.raft().committed(index.0),
            Observation::LogReplaced { last, .. } => io.raft().purged(last.index.0, last.term.0),
            Observation::SnapshotTaken { last } => io.raft().snapshot_taken(last.index.0),
            Observation::MembersChanged { index, .. } => self.report_members(index, io),
            _ => {}
        }
    }

    fn report_members(&self, index: LogIndex, io: &mut Io<'_, Self>) {
        let (members, ids) = (self.raw.core().members_at(index), |nodes: &[NodeId]| {
            Vec::from_iter(nodes.iter().map(|node| node.0))
        });
        io.raft().members(
            &ids(members.voters()),
            &ids(members.outgoing()),
            &ids(members.learners()),
        );
    }
}

/// A heartbeat takes four ticks.
fn config(io: &Io<'_, Node>) -> Config {
    let (voters, settings) =
        (Configuration::of_voters(io.ids().iter().copied().map(NodeId)), io.settings());
    let mut config = Config::new(ClusterId(7), NodeId(io.me()), voters.expect("voters"));
    let election = u32::try_from(4 * settings.election_timeout.low.0 / settings.heartbeat.0)
        .expect("few ticks");
    config.timing = Ticks { election, heartbeat: 4 }.timing();
    config.snapshots.trailing_entries = settings.trailing_entries;
    config
}

fn bytes_of(members: &Configuration) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_configuration(members, &mut bytes);
    bytes
}

/// One change of the storage. An entry is named by its term and its index.
#[derive(Serialize, Deserialize)]
enum Part {
    Start(u32),
    Vote(u64, Option<u64>),
    Noop([u64; 2]),
    Command([u64; 2], Vec<u8>),
    Members([u64; 2], Vec<u8>),
    Truncate(u64),
    Snapshot { head: [u64; 2], last: [u64; 2], hash: u64, members: Vec<u8>, state: Vec<u8> },
}

impl Part {
    /// The parts of a batch, and the last entry that it makes durable.
    fn all_of(batch: &Batch) -> (Vec<Self>, Option<LogId>) {
        let (mut parts, mut last, pair) = (Vec::new(), None, |id: LogId| [id.term.0, id.index.0]);
        let of_entry = |Entry { id, payload }: &Entry| match payload {
            Payload::Noop => Self::Noop(pair(*id)),
            Payload::Command(bytes) => Self::Command(pair(*id), bytes.to_vec()),
            Payload::Configuration(members) => Self::Members(pair(*id), bytes_of(members)),
        };

        for write in batch.writes() {
            match write {
                Write::Start { boot, .. } => parts.push(Self::Start(boot.0)),
                Write::HardState(hard) => {
                    parts.push(Self::Vote(hard.term.0, hard.vote.map(|node| node.0)))
                }
                Write::Truncate { last } => parts.push(Self::Truncate(last.0)),
                Write::Entries(entries) => parts
                    .extend(entries.iter().inspect(|entry| last = Some(entry.id)).map(of_entry)),
            }
        }

        if let Some((snapshot, head)) = batch.snapshot().zip(batch.log_head()) {
            let (members, state) = (bytes_of(&snapshot.members), snapshot.state.to_vec());
            parts.push(Self::Snapshot {
                head: pair(head),
                last: pair(snapshot.last),
                hash: snapshot.hash,
                members,
                state,
            });
        }
        (parts, last.max(batch.snapshot().map(|snapshot| snapshot.last)))
    }

    fn put_into(self, disk: &mut MemStorage, io: &Io<'_, Node>) {
        let members = |bytes: Vec<u8>| decode_configuration(&bytes.into(), 0).expect("members");
        let id = |[term, index]: [u64; 2]| LogId { term: Term(term), index: LogIndex(index) };
        let entry = |pair, payload| Write::Entries([Entry { id: id(pair), payload }].into());
        let write = match self {
            Self::Start(boot) => Write::Start { config: config(io).into(), boot: BootNumber(boot) },
            Self::Vote(term, vote) => {
                Write::HardState(HardState { term: Term(term), vote: vote.map(NodeId) })
            }
            Self::Noop(pair) => entry(pair, Payload::Noop),
            Self::Command(pair, bytes) => entry(pair, Payload::Command(bytes.into())),
            Self::Members(pair, bytes) => {
                entry(pair, Payload::Configuration(members(bytes).into()))
            }
            Self::Truncate(last) => Write::Truncate { last: LogIndex(last) },
            Self::Snapshot { head, last, hash, members: bytes, state } => {
                return disk.write_snapshot(
                    Snapshot { last: id(last), hash, members: members(bytes), state: state.into() },
                    id(head),
                );
            }
        };
        disk.write(&write);
    }
}

impl fmt::Debug for Letter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let core = self.raw.core();
        write!(
            f,
            "{} of term {}, log to {}, {:?}",
            core.role().kind(),
            core.hard_state().term,
            core.log().last(),
            core.membership()
        )
    }
}
