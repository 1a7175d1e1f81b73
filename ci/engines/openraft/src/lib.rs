//! openraft as a [`Protocol`]. Each input of a node begins or wakes a task, and then all tasks run
//! until they wait.
//!
//! `runtime` gives openraft its tasks, time and chance, `network` its calls, and `storage` its log
//! and its state machine.

mod network;
mod runtime;
mod state;
mod storage;

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::fmt;
use std::io::Cursor;
use std::rc::Rc;
use std::sync::LazyLock;

use bytes::Bytes;
use openraft::{ChangeMembers, Config, EmptyNode, MessageSummary, ServerState, SnapshotPolicy};
use squall_sim::protocol::tasks::{self, Tasks};
use squall_sim::protocol::{Answer, Ids, Io, Order, Protocol, Request};

use self::network::{Body, Calls, Letter};
use self::storage::Storage;

openraft::declare_raft_types!(
    pub Types: D = Request, R = Answer, Node = EmptyNode, AsyncRuntime = runtime::Runtime
);

type Raft = openraft::Raft<Types>;

/// Set if the calls and options that trigger known findings are left out, so that runs get further.
static AVOIDS_KNOWN: LazyLock<bool> = LazyLock::new(|| std::env::var_os("AVOID_KNOWN").is_some());

/// Draws a switch that triggers a known finding.
fn may_trigger(switch: &str, io: &Io<'_, Node>) -> bool {
    !*AVOIDS_KNOWN && io.switch(switch)
}

/// One node.
pub struct Node {
    /// It is empty while openraft starts.
    raft: Rc<OnceCell<Raft>>,
    storage: Storage,
    calls: Calls,
    tasks: Tasks,
}

fn io<T>(act: impl FnOnce(&mut Io<'_, Node>) -> T) -> T {
    tasks::with_io(act)
}

pub fn encoded(value: &impl serde::Serialize) -> Vec<u8> {
    postcard::to_stdvec(value).expect("a plain value")
}

fn size(value: &impl serde::Serialize) -> u64 {
    postcard::serialize_with_flavor(value, postcard::ser_flavors::Size::default())
        .expect("a plain value") as u64
}

pub fn decoded<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> T {
    postcard::from_bytes(bytes).expect("the bytes that were written")
}

impl Protocol for Node {
    type Message = Letter;
    type Record = Bytes;

    const RAFT: bool = true;
    const DEDUPLICATES: bool = true;
    const REJOINS: bool = true;
    const IDS: Ids = Ids::Any;
    const SETTINGS: &'static [&'static str] = &[
        "heartbeat",
        "follower_reads",
        "apply_time",
        "database",
        "snapshot_entries",
        "trailing_entries",
        "append_bytes_max",
        "append_entries_max",
    ];

    fn start(records: Vec<Bytes>, io: &mut Io<'_, Self>) -> Self {
        let node = Self {
            raft: Rc::default(),
            storage: Storage::default(),
            calls: Calls::default(),
            tasks: Tasks::new(io),
        };
        node.recover(&records, io);

        let new = Raft::new(
            io.me(),
            config(io).into(),
            node.calls.clone(),
            node.storage.clone(),
            node.storage.clone(),
        );

        let (cell, voters) = (Rc::clone(&node.raft), BTreeSet::from_iter(io.ids().iter().copied()));
        node.tasks.spawn(async move {
            match new.await {
                // Each node may be given the first members. One that has a log or a vote refuses
                // them.
                Ok(raft) => _ = cell.get_or_init(|| raft).initialize(voters).await,
                Err(error) => self::io(|io| io.fail(format_args!("it does not start: {error}"))),
            }
        });
        node.run(io);
        node
    }

    fn request(&mut self, request: Request, io: &mut Io<'_, Self>) {
        let Some(raft) = self.raft.get().cloned() else { return io.redirect(request.id, None) };
        let (id, calls, storage) = (request.id, self.calls.clone(), self.storage.clone());
        self.tasks.spawn(async move {
            let answer = if request.operation.is_read() {
                await_read(&raft, &calls)
                    .await
                    .map(|()| storage.state.borrow_mut().replica.apply(&request))
            } else {
                raft.client_write(request).await.ok().map(|written| written.data)
            };
            let leader = raft.current_leader().await;
            self::io(|io| match answer {
                Some(answer) => io.answer(id, answer),
                None => io.redirect(id, leader),
            });
        });
        self.run(io);
    }

    fn message(&mut self, from: u64, Letter(number, body): Letter, io: &mut Io<'_, Self>) {
        if let Some(caller) = self.calls.take(number) {
            let _ = caller.send(body);
        } else if let Some(raft) = self.raft.get().cloned() {
            self.tasks.spawn(async move {
                if let Some(answer) = body.serve(raft).await {
                    self::io(|io| io.send(from, Letter(number, answer)));
                }
            });
        }
        self.run(io);
    }

    fn timer(&mut self, io: &mut Io<'_, Self>) {
        self.run(io);
    }

    fn written(&mut self, _: Bytes, io: &mut Io<'_, Self>) {
        let _ = self
            .storage
            .unwritten
            .borrow_mut()
            .pop_front()
            .expect("a sender for each record")
            .send(());
        self.run(io);
    }

    fn order(&mut self, order: Order, io: &mut Io<'_, Self>) -> bool {
        let Some(raft) = self.raft.get().cloned() else { return false };
        let leads = raft.metrics().borrow().state == ServerState::Leader;
        match order {
            Order::Campaign if !leads || may_trigger("leaders campaign", io) => {
                self.tasks.spawn(async move { _ = raft.trigger().elect().await })
            }
            Order::Snapshot if *AVOIDS_KNOWN => {
                self.tasks.spawn(async move { _ = raft.trigger().snapshot().await })
            }
            Order::Snapshot => self.tasks.spawn(async move {
                let applied = raft.metrics().borrow().last_applied.map_or(0, |id| id.index);
                let _ =
                    raft.trigger().purge_log(applied).await.and(raft.trigger().snapshot().await);
            }),
            Order::HandOver(to) if leads => io.send(to, Letter(0, Body::TakeOver)),
            Order::Members { voters, learners, .. }
                if leads && (voters.contains(&io.me()) || !*AVOIDS_KNOWN) =>
            {
                self.tasks
                    .spawn(async move { _ = change_members(&raft, &voters, &learners).await });
            }
            _ => return false,
        }
        self.run(io);
        true
    }

    fn kind(Letter(_, body): &Letter) -> Option<&'static str> {
        Some(body.kind())
    }

    fn size(Letter(_, body): &Letter) -> Option<u64> {
        Some(size(body))
    }
}

impl Node {
    fn recover(&self, records: &[Bytes], io: &mut Io<'_, Self>) {
        let state = &mut *self.storage.state.borrow_mut();
        records.iter().for_each(|bytes| state.take(decoded(bytes)));
        let (term, last) = (
            state::term(state.vote.unwrap_or_default().leader_id, io),
            state::entry(state.last(), io),
        );
        io.raft().recovered(term, last.0, last.1);
        state.report_restored(state.applied, io);
        io.raft().committed(state.committed.map_or(0, |id| id.index));
    }

    /// Runs the tasks, and reports what only the metrics show: a fatal error, and a new role with
    /// the same vote.
    fn run(&self, io: &mut Io<'_, Self>) {
        self.tasks.run(io);
        let Some(metrics) = self.raft.get().map(Raft::metrics) else { return };
        let (metrics, state) = (metrics.borrow(), self.storage.state.borrow());
        if let Err(error) = &metrics.running_state {
            io.fail(error);
        } else if Some(metrics.vote) == state.vote {
            state.report_role(
                matches!(metrics.state, ServerState::Leader | ServerState::Candidate),
                io,
            );
        }
    }
}

fn config(io: &Io<'_, Node>) -> Config {
    // The defaults come from a parser of arguments, which is slow.
    static DEFAULTS: LazyLock<Config> = LazyLock::new(Config::default);
    let (settings, ms) = (io.settings(), |ns: u64| ns.div_ceil(1_000_000));

    // The heartbeat interval is also the timeout of an append, so it must be well above a round
    // trip.
    let heartbeat_interval = ms(settings.heartbeat.0).max(2 * io.round_trip().as_millis() as u64);
    let election_timeout_min = ms(settings.election_timeout.low.0).max(2 * heartbeat_interval);
    let config = Config {
        heartbeat_interval,
        election_timeout_min,
        election_timeout_max: ms(settings.election_timeout.high.0).max(2 * election_timeout_min),
        install_snapshot_timeout: 4 * heartbeat_interval,
        max_payload_entries: settings.limits.append_entries_max,
        snapshot_max_chunk_size: settings.limits.append_bytes_max,
        max_in_snapshot_log_to_keep: settings.trailing_entries,
        snapshot_policy: match settings.snapshot_entries {
            0 => SnapshotPolicy::Never,
            entries => SnapshotPolicy::LogsSinceLast(entries),
        },
        ..DEFAULTS.clone()
    };
    config.validate().expect("valid settings")
}

/// Waits until a read of the state machine is linearizable. `None` if another node must be asked.
async fn await_read(raft: &Raft, calls: &Calls) -> Option<()> {
    let other = raft
        .current_leader()
        .await
        .filter(|leader| io(|io| *leader != io.me() && io.settings().follower_reads));
    let Some(leader) = other else { return raft.ensure_linearizable().await.ok().map(drop) };
    let Body::ReadIndex(index @ Some(_)) = calls.call(leader, Body::RequestReadIndex).await else {
        return None;
    };
    raft.wait(None).applied_index_at_least(index, "a read").await.ok().map(drop)
}

/// New members join as learners first. `None` if a step is refused.
async fn change_members(raft: &Raft, voters: &[u64], learners: &[u64]) -> Option<()> {
    let members = || raft.metrics().borrow().membership_config.membership().clone();
    for id in voters.iter().chain(learners).filter(|id| members().get_node(id).is_none()) {
        raft.add_learner(*id, EmptyNode {}, false).await.ok()?;
    }
    let keeps_voters = members().voter_ids().any(|id| learners.contains(&id));
    raft.change_membership(voters.to_vec(), keeps_voters).await.ok()?;
    let leaving = BTreeSet::from_iter(members().learner_ids().filter(|id| !learners.contains(id)));
    if !leaving.is_empty() {
        raft.change_membership(ChangeMembers::RemoveNodes(leaving), false).await.ok()?;
    }
    Some(())
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(metrics) = self.raft.get().map(|raft| raft.metrics().borrow().clone()) else {
            return f.write_str("starting");
        };
        let (last, applied) =
            (self.storage.state.borrow().last().summary(), metrics.last_applied.summary());
        write!(
            f,
            "{:?} {}, vote {}, log to {last}, applied {applied}",
            metrics.state, metrics.id, metrics.vote
        )?;
        write!(
            f,
            ", purged {}, voters {:?}",
            metrics.purged.summary(),
            metrics.membership_config.membership().get_joint_config()
        )?;
        metrics
            .replication
            .iter()
            .flatten()
            .try_for_each(|(id, matched)| write!(f, "; {id} has {}", matched.summary()))
    }
}
