//! A test after a healthy run: the leader's disk fails, and its server stays up.
//!
//! During a run, a halted server is killed at once. A program that embeds the engine may well
//! continue, so its server must say that it has halted, and its clients must find the next leader.
//! Not here: the reasons for a halt (`run::sight::disks`).

use std::time::Duration;

use madsim::time::timeout;
use squall_checkers::violation::{Property, Violation};
use squall_raft::applier::StateMachine;
use squall_raft::applier::kv::Operation;
use squall_raft::core::role::Role;
use squall_raft::node::Node;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::process::DiskError;
use squall_raft::server::Server;
use squall_raft::server::cluster::ClusterClient;

use super::Madsim;
use super::env::SimEnv;
use super::shared::lock;
use crate::disk::{DiskFault, Kinds};

/// The time for each step, in longest election timeouts.
const TIMEOUTS: u64 = 40;

impl<M: StateMachine + Send + 'static> Madsim<M> {
    /// Halts the leader. Judges its server and the client of the whole cluster.
    pub(super) fn audit_halt(&self) -> Option<Box<Violation>> {
        let at = self.spare_leader().expect("a leader that the others can do without");
        let host = &self.hosts[at];
        let limit = Duration::from_nanos(
            host.config.raft.timing.election_timeout_max_ns.saturating_mul(TIMEOUTS),
        );
        let server = lock(&host.server).take()?;
        let what = self.halt(at, &server, limit).err();
        self.runtime.handle().kill(host.madsim);
        what.map(|what| {
            Violation::new(
                Property::Transport,
                format!("after the run, the disk of node {} fails: {what}", host.id),
            )
        })
    }

    /// The leader of at least three replicas with votes, if all are of this release and have intact
    /// disks.
    fn spare_leader(&self) -> Option<usize> {
        let can_be_spared = |node: &Node<M>| {
            node.core().is_some_and(|core| {
                let members = core.membership();
                let are_replicas = members.voters().iter().all(|id| !members.is_witness(*id));
                let are_enough = members.voters().len() > 2 && !members.is_joint() && are_replicas;
                matches!(core.role(), Role::Leader(_)) && are_enough
            })
        };
        let is_well = |at: usize| {
            !self.hosts[at].is_older && self.shared.machine(at).device.disk().is_intact()
        };
        let leads = |at: &usize| {
            lock(&self.hosts[*at].server).as_ref().is_some_and(|server| server.look(can_be_spared))
        };
        (0..self.hosts.len()).find(leads).filter(|_| (0..self.hosts.len()).all(is_well))
    }

    fn halt(&self, at: usize, server: &Server<M, SimEnv>, limit: Duration) -> Result<(), String> {
        let client = self.cluster.as_ref().expect("a client of the whole cluster").within(limit);
        let read = |when: &str| {
            let query = Operation::Get { key: "k0".into() }.encode();
            self.as_client(read_each_way(client.clone(), query, self.hosts.len()))
                .map_err(|error| format!("{when}, a client gets {error}"))
        };
        read("before")?;

        let fault = DiskFault::Errors {
            on: Kinds::ALL,
            error: DiskError::Io,
            times: None,
            outside_atlas: false,
        };
        self.shared.machine(at).device.inflict(u32::MAX, fault);

        let ask = || {
            self.runtime
                .block_on(async { timeout(limit, server.call(Request::Register)).await.ok() })
        };
        match ask() {
            // The followers may commit the entry before the leader's own write has failed, or
            // afterwards.
            Some(Reply::Registered { .. } | Reply::Unknown) => {}
            // A write of the log's time has failed first.
            Some(Reply::Refused(Refused::NotReady))
                if self.hosts[at].config.raft.session_expiry_ns > 0 => {}
            // Another node has taken over meanwhile.
            Some(Reply::Refused(Refused::NotLeader { .. })) => return Ok(()),
            other => {
                return Err(format!(
                    "found {other:?} as the answer to an open request, expected an unknown outcome"
                ));
            }
        }

        let has_halted =
            self.runtime.block_on(async { timeout(limit, server.until_halted()).await.is_ok() });
        if !has_halted || server.halted().is_none() || server.why_halted().is_none() {
            return Err("its server does not say that it has halted".to_owned());
        }

        match ask() {
            Some(Reply::Refused(Refused::NotReady)) => read("afterwards"),
            other => Err(format!(
                "found {other:?} as the answer of the halted server, expected a refusal"
            )),
        }
    }
}

/// Reads at the leader, and then locally until each member has had its turn.
async fn read_each_way(
    client: ClusterClient<SimEnv>,
    query: bytes::Bytes,
    members: usize,
) -> Result<(), String> {
    client.query(query.clone()).await.map_err(|failure| format!("no answer: {failure}"))?;
    for _ in 0..members {
        client
            .local_query(query.clone())
            .await
            .map_err(|failure| format!("no local answer: {failure}"))?;
    }
    Ok(())
}
