//! raft-rs as a [`Protocol`]. It is driven by the asynchronous `Ready` loop of its documentation.
//!
//! This file has the inputs of a node. `ready` handles their results, and `storage` keeps them.

mod message;
mod ready;
mod storage;

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::LazyLock;
use std::time::Duration;

use protobuf::Message as _;
use raft::prelude::{ConfChangeSingle, ConfChangeType, ConfChangeV2};
use raft::{Config, RawNode, SnapshotStatus, StateRole};
use squall_sim::protocol::{Io, Order, Protocol, Request};

use self::message::Letter;
use self::ready::{Job, Unwritten};
use self::storage::{Record, Storage};

/// Set if the calls and options that trigger known findings are left out, so that runs get further.
static AVOIDS_KNOWN: LazyLock<bool> = LazyLock::new(|| std::env::var_os("AVOID_KNOWN").is_some());

/// Draws a switch that triggers a known finding.
fn may_trigger(switch: &str, io: &Io<'_, Node>) -> bool {
    !*AVOIDS_KNOWN && io.switch(switch)
}

/// One node.
pub struct Node {
    raw: RawNode<Storage>,
    tick: Duration,
    tick_at: Duration,
    /// The seed draws it. It replaces the one that raft-rs draws from the operating system.
    election_ticks: usize,
    /// One item for each record that is not durable yet.
    unwritten: VecDeque<Unwritten>,
    /// The number of the last `Ready` that is durable.
    durable: u64,
    /// The work of the state machine. Each job is paired with the number of the `Ready` that must
    /// be durable first.
    jobs: VecDeque<(u64, Job)>,
    /// The time at which the first job is done, once it has begun.
    job_ends_at: Option<Duration>,
    snapshot_index: u64,
    /// The receivers of snapshots whose sending is not reported yet.
    sent_snapshots: Vec<u64>,
    /// Reads that wait for their index, by their contexts.
    asked_reads: BTreeMap<Vec<u8>, Request>,
    /// Reads that wait until an index is applied.
    reads: Vec<(u64, Request)>,
}

impl Protocol for Node {
    type Message = Letter;
    type Record = Record;

    const RAFT: bool = true;
    const DEDUPLICATES: bool = true;
    const REJOINS: bool = true;
    const SETTINGS: &'static [&'static str] = &[
        "heartbeat",
        "pre_vote",
        "check_quorum",
        "forward_proposals",
        "follower_reads",
        "apply_time",
        "snapshot_entries",
        "trailing_entries",
        "append_bytes_max",
        "inflight_appends_max",
        "uncommitted_bytes_max",
    ];

    fn start(records: Vec<Record>, io: &mut Io<'_, Self>) -> Self {
        let (storage, settings) = (Storage::recover(io.ids(), records), *io.settings());
        let (timeout, limits) = (settings.election_timeout, settings.limits);
        let tick_ns = settings.heartbeat.0 / (10 * settings.heartbeat.0).div_ceil(timeout.low.0);
        let ticks = |ns| (ns / tick_ns) as usize;
        let config = Config {
            id: io.me(),
            applied: storage.applied,
            heartbeat_tick: ticks(settings.heartbeat.0),
            election_tick: ticks(timeout.low.0),
            max_election_tick: ticks(timeout.high.0) + 1,
            pre_vote: settings.pre_vote || *AVOIDS_KNOWN,
            check_quorum: settings.check_quorum,
            priority: if *AVOIDS_KNOWN { 0 } else { io.priority() as i64 },
            max_size_per_msg: limits.append_bytes_max,
            max_inflight_msgs: limits.inflight_appends_max as usize,
            max_uncommitted_size: limits.uncommitted_bytes_max.max(limits.append_bytes_max),
            skip_bcast_commit: !io.switch("announce commits"),
            batch_append: io.switch("batch_append"),
            ..Config::default()
        };

        io.raft().recovered(storage.hard.term, storage.last().0, storage.last().1);
        let raw = RawNode::new(&config, storage, &slog::Logger::root(slog::Discard, slog::o!()))
            .expect("valid settings");
        let mut node = Self {
            raw,
            tick: Duration::from_nanos(tick_ns),
            tick_at: io.now() + Duration::from_nanos(io.random() % tick_ns),
            election_ticks: config.election_tick,
            unwritten: VecDeque::new(),
            durable: 0,
            jobs: VecDeque::new(),
            job_ends_at: None,
            snapshot_index: 0,
            sent_snapshots: Vec::new(),
            asked_reads: BTreeMap::new(),
            reads: Vec::new(),
        };

        node.restored(io);
        node.report_members(io);
        node.advance(io);
        node
    }

    fn request(&mut self, request: Request, io: &mut Io<'_, Self>) {
        let (leader, is_read) = (
            Some(self.raw.raft.leader_id).filter(|id| *id != raft::INVALID_ID),
            request.operation.is_read(),
        );
        let may_forward =
            if is_read { io.settings().follower_reads } else { io.settings().forward_proposals };
        if !self.leads() && (!may_forward || leader.is_none()) {
            io.redirect(request.id, leader);
        } else if is_read {
            let context = io.random().to_be_bytes().to_vec();
            self.asked_reads.insert(context.clone(), request);
            self.raw.read_index(context);
        } else if self
            .raw
            .propose(Vec::new(), postcard::to_stdvec(&request).expect("a request"))
            .is_err()
        {
            io.redirect(request.id, None);
        }
        self.advance(io);
    }

    fn message(&mut self, _: u64, Letter(message): Letter, io: &mut Io<'_, Self>) {
        // An error is about this message only: its sender is not a member, or its proposal is
        // dropped.
        let _ = self.raw.step(message);
        self.advance(io);
    }

    fn timer(&mut self, io: &mut Io<'_, Self>) {
        if io.now() >= self.tick_at {
            self.tick_at = io.now() + self.tick;
            self.tick(io);
        }
        self.advance(io);
    }

    fn written(&mut self, _: Record, io: &mut Io<'_, Self>) {
        let written = self.unwritten.pop_front().expect("an item for each record");
        self.persisted(written, io);
        self.advance(io);
    }

    fn order(&mut self, order: Order, io: &mut Io<'_, Self>) -> bool {
        let has_begun = match order {
            Order::Campaign => {
                (self.raw.raft.promotable() || !*AVOIDS_KNOWN) && self.raw.campaign().is_ok()
            }
            Order::Snapshot if !self.leads() && may_trigger("request snapshots", io) => {
                self.raw.request_snapshot().is_ok()
            }
            Order::Snapshot => self.take_snapshot(io),
            Order::HandOver(to) => self.leads().then(|| self.raw.transfer_leader(to)).is_some(),
            Order::Members { voters, learners, .. } => {
                self.leads() && self.change_members(io.ids(), &voters, &learners)
            }
            _ => false,
        };
        self.advance(io);
        has_begun
    }

    fn kind(letter: &Letter) -> Option<&'static str> {
        letter.kind()
    }

    fn size(Letter(message): &Letter) -> Option<u64> {
        Some(message.compute_size().into())
    }
}

impl Node {
    fn leads(&self) -> bool {
        self.raw.raft.state == StateRole::Leader
    }

    fn tick(&mut self, io: &mut Io<'_, Self>) {
        if self.raw.raft.election_elapsed == 0 {
            self.election_ticks =
                (io.election_timeout().as_nanos() / self.tick.as_nanos()) as usize;
        }
        self.raw.raft.set_randomized_election_timeout(self.election_ticks);
        self.raw.tick();

        for to in self.sent_snapshots.drain(..) {
            // A transport that has timed out does not know whether the snapshot has arrived.
            self.raw.report_snapshot(
                to,
                if io.random().is_multiple_of(8) {
                    SnapshotStatus::Failure
                } else {
                    SnapshotStatus::Finish
                },
            );
        }

        if io.random().is_multiple_of(32) {
            self.stop_if_removed();
        }
    }

    /// By the documentation, the caller takes removed peers offline. A leader that has become a
    /// learner gets no such help.
    fn stop_if_removed(&mut self) {
        let stays = self.raw.store().members.learners.contains(&self.raw.raft.id) && !*AVOIDS_KNOWN;
        if self.leads() && !self.raw.raft.promotable() && !stays {
            self.raw.raft.become_follower(self.raw.raft.term, raft::INVALID_ID);
        }
    }

    fn change_members(&mut self, all: &[u64], voters: &[u64], learners: &[u64]) -> bool {
        let place = |id, voters: &[u64], learners: &[u64]| match id {
            _ if voters.contains(&id) => ConfChangeType::AddNode,
            _ if learners.contains(&id) => ConfChangeType::AddLearnerNode,
            _ => ConfChangeType::RemoveNode,
        };
        let step = |&node_id| ConfChangeSingle {
            node_id,
            change_type: place(node_id, voters, learners),
            ..Default::default()
        };
        let now = &self.raw.store().members;
        let steps = all
            .iter()
            .map(step)
            .filter(|step| step.change_type != place(step.node_id, &now.voters, &now.learners));
        let change = ConfChangeV2 { changes: steps.collect(), ..Default::default() };
        !change.changes.is_empty() && self.raw.propose_conf_change(Vec::new(), change).is_ok()
    }
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (raft, log) = (&self.raw.raft, &self.raw.raft.raft_log);
        write!(
            f,
            "{:?} {} of term {}, log to {}.{}",
            raft.state,
            raft.id,
            raft.term,
            log.last_term(),
            log.last_index()
        )?;

        write!(
            f,
            ", commit {}, applied {}, {:?}",
            log.committed,
            log.applied,
            self.raw.store().members
        )?;

        let mut followers = raft.prs().iter().filter(|_| self.leads());
        followers.try_for_each(|(id, known)| {
            write!(f, "; {id} {:?} {}..{}", known.state, known.matched, known.next_idx)
        })
    }
}
