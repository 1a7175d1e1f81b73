//! Connects the run's clients to the driver: one connection to each node, which all clients share.
//!
//! It counts the requests without an answer. Clients ask again, which would hide one that was
//! forgotten.
//!
//! Not here: the clients' operations and their timing ([`crate::run::clients`]).

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use madsim::runtime::{NodeHandle, Runtime};
use squall_checkers::violation::{Property, Verdict, Violation};
use squall_raft::config::Config;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::server::client::{Client, Options};
use squall_raft::types::NodeId;

use super::env::{self, SimEnv};
use super::journal::Entry;
use super::shared::Shared;
use crate::systems::engine::operator::admin_requests::is_patient;
use crate::world::{ClientId, RequestHandle};

/// The longest pause between two attempts to connect.
pub(super) const REDIAL_MAX_NS: u64 = 100_000_000;

/// The longest time without a frame to a node, well below the time after which it closes a silent
/// connection.
const KEEPALIVE_NS: u64 = 300_000_000;

/// The longest wait before a shutdown, for an answer that shows that the node has read all earlier
/// requests.
const PROBE_NS: u64 = 50_000_000;

/// The options of a client's connection to the node on a machine.
pub(super) fn options(machine: usize, raft: &Config) -> Options {
    Options {
        redial_ns: (10_000_000, REDIAL_MAX_NS),
        keepalive_ns: KEEPALIVE_NS,
        patience_ns: raft.timing.election_timeout_max_ns,
        ..Options::new(raft.cluster, raft.me.node, env::address(machine))
    }
}

/// The longest time between two dials with these options. Connecting and the handshake have a limit
/// each, and one timer of madsim may be late by a millisecond.
pub(super) const fn dial_ns_max(raft: &Config) -> u64 {
    raft.timing.election_timeout_max_ns.saturating_mul(2).saturating_add(REDIAL_MAX_NS + 5_000_000)
}

/// The connection to one node.
pub(super) struct Gateway {
    node: NodeId,
    machine: usize,
    connection: Arc<Client<SimEnv>>,
    shared: Arc<Shared>,
    clients: NodeHandle,
    counts: Arc<Counts>,
}

/// Counts of requests.
#[derive(Default)]
struct Counts {
    /// The requests whose tasks have not run yet.
    unsent: AtomicU64,
    unanswered: AtomicU64,
    /// Admin requests without an answer.
    admin_requests: AtomicU64,
    lost: AtomicU64,
    not_ready: AtomicU64,
}

impl Counts {
    const fn waiting(&self, is_admin: bool) -> &AtomicU64 {
        if is_admin { &self.admin_requests } else { &self.unanswered }
    }
}

impl Gateway {
    /// Begins to connect to a node.
    pub(super) fn open(
        runtime: &Runtime,
        clients: &NodeHandle,
        env: &SimEnv,
        machine: usize,
        raft: &Config,
    ) -> Self {
        let (node, options, of_client) = (raft.me.node, options(machine, raft), env.clone());
        let opened = clients.spawn(async move { Arc::new(Client::new(of_client, options)) });
        let connection = runtime.block_on(opened).expect("nobody aborts it");
        let (shared, clients) = (Arc::clone(&env.shared), clients.clone());
        Self { node, machine, connection, shared, clients, counts: Arc::default() }
    }

    /// The number of requests that have neither an answer nor lost their connection. Admin requests
    /// do not count.
    pub(super) fn unanswered(&self) -> u64 {
        self.counts.unanswered.load(Relaxed)
    }

    /// The number of unanswered admin requests, which may wait for other members.
    pub(super) fn unanswered_requests(&self) -> u64 {
        self.counts.admin_requests.load(Relaxed)
    }

    /// The number of requests that have lost their connection before an answer came.
    pub(super) fn lost(&self) -> u64 {
        self.counts.lost.load(Relaxed)
    }

    /// The number of commands that the node has refused because it was not ready.
    pub(super) fn not_ready(&self) -> u64 {
        self.counts.not_ready.load(Relaxed)
    }

    /// Waits until the node has read everything that was sent to it. False if that takes too long,
    /// or a request is not sent yet.
    pub(super) async fn is_heard(&self) -> bool {
        let is_last = self.counts.unsent.load(Relaxed) == 0;
        self.connection.ask(Request::Members, PROBE_NS).await.is_ok() && is_last
    }

    /// Sends a request. Its answer, if there is one, comes through the journal.
    pub(super) fn ask(&self, client: ClientId, handle: RequestHandle, request: Request) {
        let (from, connection, shared) =
            (self.node, Arc::clone(&self.connection), Arc::clone(&self.shared));
        // This task is never awaited. The number of such tasks is bounded, because each client of
        // the run waits before it asks again.
        let (counts, is_admin) = (Arc::clone(&self.counts), is_patient(&request));
        counts.waiting(is_admin).fetch_add(1, Relaxed);
        counts.unsent.fetch_add(1, Relaxed);

        let machine = self.machine;
        self.clients.spawn(async move {
            counts.unsent.fetch_sub(1, Relaxed);
            let is_command = matches!(request, Request::Command { .. });
            let answer = connection.call(request).await;
            counts.waiting(is_admin).fetch_sub(1, Relaxed);
            if let Ok(reply) = answer {
                let is_not_ready = is_command && reply == Reply::Refused(Refused::NotReady);
                counts.not_ready.fetch_add(u64::from(is_not_ready), Relaxed);
                if is_command && reply == Reply::Refused(Refused::Busy) {
                    shared.judge(take_refusal(&shared, machine, from));
                }
                shared.write(Entry::Reply { client, handle, from, reply });
            } else {
                counts.lost.fetch_add(1, Relaxed);
            }
        });
    }
}

/// Judges a command that was refused as `Busy`. That promises that it has no effect, which only the
/// node can know.
fn take_refusal(shared: &Shared, machine: usize, node: NodeId) -> Verdict {
    let invented = || {
        Violation::new(
            Property::ExactlyOnce,
            format!("the server of node {node} refuses a command that its node took"),
        )
    };
    let refusals = &mut shared.machine(machine).refusals;
    *refusals = refusals.checked_sub(1).ok_or_else(invented)?;
    Ok(())
}
