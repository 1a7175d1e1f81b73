//! Finds the cluster of a node with an empty folder, or decides that the node founds one.
//!
//! The node asks each address of its list, and answers the same question meanwhile ([`Responder`]).
//!
//! - If a member answers anywhere, or dials this node, the node joins that cluster. So a founder that has lost its disk joins, too.
//! - If the list names this node itself, all others wait as well, and this node has the lowest id, it claims the founding. It then
//!   asks all again, and founds only if all still wait. Of two nodes that claim at once, at least one sees the other.
//! - Silence never founds a cluster. A node without a list is a list of one.
//!
//! Not here: the changes that make the node a member ([`super::joining`]).

use std::collections::BTreeMap;

use super::record::Record;
use super::{BuildError, Role};
use crate::membership::Configuration;
use crate::server::backoff::Backoff;
use crate::server::dialling::Trouble;
use crate::server::env::Env;
use crate::server::probe::{Found, Responder, probe, status_at};
use crate::server::tasks::lock;
use crate::status::{Kind, Status};
use crate::types::{ClusterId, LocalTime, NodeId, Peer};

/// The shortest and the longest pause between two rounds of questions.
const PAUSE_NS: (u64, u64) = (20_000_000, 300_000_000);

/// The time between two log lines about a wait.
const TELL_NS: u64 = 5_000_000_000;

/// A search for a cluster.
pub(super) struct Search<'a, E> {
    pub env: &'a E,
    pub responder: &'a Responder,
    pub list: &'a [String],
    /// The address of this node, as far as it is known.
    pub own_address: Option<String>,
    pub machine: &'a str,
    /// The only cluster that the node may belong to.
    pub cluster: Option<ClusterId>,
    pub role: Role,
    /// The node founds nothing before this time, because members of its former cluster need a moment to dial it.
    pub quiet_until: LocalTime,
    /// The reason why it must not found a cluster, if there is one.
    pub no_founding: Option<String>,
    pub until: LocalTime,
}

/// The answers of all addresses but the node's own.
type Answers = Vec<(String, Result<Found, Trouble>)>;

impl<E: Env> Search<'_, E> {
    fn me(&self) -> NodeId {
        lock(&self.responder.answer).node
    }

    /// Asks each address of the list. Returns whether one of them is this node's own, too.
    async fn ask_all(&mut self) -> (Answers, bool) {
        let (mut answers, mut is_listed) = (Vec::new(), false);
        for address in self.list {
            let is_own = self.own_address.as_ref() == Some(address);
            match if is_own { None } else { Some(probe(self.env, address, None).await) } {
                Some(answer) if answer.as_ref().ok().is_none_or(|found| found.node != self.me()) => {
                    answers.push((address.clone(), answer))
                }
                _ => {
                    self.own_address.get_or_insert_with(|| address.clone());
                    is_listed = true;
                }
            }
        }
        (answers, is_listed)
    }

    /// Checks that the list does not contradict a folder that has its cluster already. Returns the members that have answered.
    pub async fn confirm(&mut self, cluster: ClusterId) -> Result<Vec<(NodeId, String)>, BuildError> {
        let (answers, _) = self.ask_all().await;
        let members = Vec::from_iter(answers.into_iter().filter_map(|(address, found)| Some((found.ok()?, address))));
        let (ours, others): (Vec<_>, Vec<_>) = members.into_iter().partition(|(found, _)| found.cluster == Some(cluster));
        if let Some((other, address)) = others.iter().find_map(|(found, address)| Some((found.cluster?, address)))
            && ours.is_empty()
        {
            return Err(BuildError::Contradiction(format!(
                "found a member of cluster {other} at {address}, expected one of cluster {cluster}, to which this folder belongs; \
                 correct the address, or join with an empty folder"
            )));
        }
        Ok(ours.into_iter().map(|(found, address)| (found.node, address)).collect())
    }

    /// Checks that no other node answers at this node's address. It would lose its place in the cluster to this one.
    pub async fn check_own_address(&self) -> Result<(), BuildError> {
        let Some(address) = &self.own_address else { return Ok(()) };
        match probe(self.env, address, None).await {
            Ok(found) if found.node != self.me() => Err(BuildError::Settings(format!(
                "advertise: found node {} at {address}, expected the address of this node",
                found.node
            ))),
            // A node may be unable to reach itself through the address that others use.
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// Searches until the node has a cluster. Returns its record, and whether it is one of a list that is the same everywhere.
    pub async fn run(&mut self) -> Result<(Record, bool), BuildError> {
        let (env, mut pauses) = (self.env, Backoff::new(PAUSE_NS.0, PAUSE_NS.1, self.env.entropy()));
        let mut tell_at = env.now().plus_ns(TELL_NS);
        loop {
            let (mut answers, is_listed) = self.ask_all().await;
            let is_founder = is_listed || self.list.is_empty();
            let invitation = lock(&self.responder.invitation).clone().filter(|_| is_founder);
            let mut reasons = Vec::new();
            if let Some(invitation) = &invitation {
                reasons
                    .push(format!("a member of cluster {} expects a member here, so this node founds none", invitation.cluster));
                if let Some(address) = &invitation.address {
                    answers.push((address.clone(), probe(env, address, None).await));
                }
            }
            if let Some(record) = self.find_member(&answers, &mut reasons).await? {
                return Ok((record, is_listed));
            }
            let may_found = is_founder && invitation.is_none() && self.role == Role::Voter && env.now() >= self.quiet_until;
            if may_found && let Some(record) = self.found(&answers).await? {
                return Ok((record, is_listed));
            }
            let reasons = if reasons.is_empty() { "no member has called".to_owned() } else { reasons.join("; ") };
            if env.now() >= self.until {
                return Err(BuildError::Join(format!("found no cluster in time: {reasons}")));
            }
            if env.now() >= tell_at {
                tracing::warn!(target: "squall", node = self.me().0, "waits for a cluster: {reasons}");
                tell_at = env.now().plus_ns(TELL_NS);
            }
            env.sleep_until(env.now().plus_ns(pauses.next_delay_ns())).await;
        }
    }

    /// Returns the record for the cluster that has answered, if one has. Adds the reason why each address was of no use.
    async fn find_member(&self, answers: &Answers, reasons: &mut Vec<String>) -> Result<Option<Record>, BuildError> {
        let mut found: Option<(Status, &String)> = None;
        for (address, answer) in answers {
            let status = match answer {
                Ok(Found { cluster: Some(cluster), node }) => status_at(self.env, *cluster, *node, address).await,
                Ok(Found { cluster: None, .. }) => Err(format!("{address} waits for a cluster, too")),
                Err(trouble) => Err(trouble.to_string()),
            };
            match status {
                Ok(status) => {
                    self.check(&status, address, found.as_ref().map(|(first, _)| first.cluster))?;
                    if status.role.is_none() || status.member(status.id).is_none() {
                        reasons.push(format!("{address} is no working member at present: {status}"));
                    } else if found.as_ref().is_none_or(|(best, _)| best.commit_index < status.commit_index) {
                        found = Some((status, address));
                    }
                }
                Err(reason) => reasons.push(reason),
            }
        }
        Ok(found.and_then(|(status, address)| self.record_for(&status, address)))
    }

    /// Checks that a member belongs to a cluster that this node may join.
    fn check(&self, status: &Status, address: &str, of_others: Option<ClusterId>) -> Result<(), BuildError> {
        let (cluster, machine) = (status.cluster, self.machine);
        let found = match (self.cluster.or(of_others), &status.machine) {
            (Some(expected), _) if expected != cluster => {
                format!("found a member of cluster {cluster}, expected one of cluster {expected}")
            }
            (_, Some(other)) if other != machine => {
                format!("found a cluster of the state machine {other}, expected one of {machine}")
            }
            _ => return Ok(()),
        };
        Err(BuildError::Contradiction(format!("{address}: {found}")))
    }

    /// The record of a node that joins through the member with this status.
    fn record_for(&self, status: &Status, address: &str) -> Option<Record> {
        if status.member(self.me()).is_some() {
            lock(&self.responder.answer).node = draw_id(self.env);
            return None;
        }
        let voters = status.members.iter().filter(|member| member.kind != Kind::Learner);
        let first = Configuration::of_voters(voters.map(|member| member.id)).ok()?;
        let mut peers =
            BTreeMap::from_iter(status.members.iter().filter_map(|member| Some((member.id, member.address.clone()?))));
        peers.insert(status.id, address.to_owned());
        let me = Peer { node: self.me(), ..Peer::default() };
        Some(Record { cluster: status.cluster, me, machine: self.machine.to_owned(), first, peers })
    }

    /// Founds a cluster if it is this node's turn.
    async fn found(&mut self, answers: &Answers) -> Result<Option<Record>, BuildError> {
        let me = self.me();
        let all_wait =
            |answers: &Answers| answers.iter().all(|(_, found)| matches!(found, Ok(Found { cluster: None, node }) if *node > me));
        if !all_wait(answers) {
            return Ok(None);
        }
        if let Some(reason) = self.no_founding.take() {
            return Err(BuildError::Contradiction(reason));
        }
        // JSON has exact numbers of 15 digits.
        let cluster = self.cluster.unwrap_or_else(|| ClusterId(draw(self.env, 15)));
        lock(&self.responder.answer).cluster = Some(cluster);
        if all_wait(&self.ask_all().await.0) && lock(&self.responder.invitation).is_none() {
            tracing::info!(target: "squall", node = me.0, "founds cluster {cluster}");
            return Ok(Some(Record::of_founder(cluster, me, self.machine.to_owned())));
        }
        lock(&self.responder.answer).cluster = None;
        Ok(None)
    }
}

/// The id of a node with an empty folder. So a node that has lost its disk is a new member, and no old promise counts for it.
pub(super) fn draw_id<E: Env>(env: &E) -> NodeId {
    NodeId(draw(env, 9))
}

/// A random number with so many digits.
pub(super) fn draw<E: Env>(env: &E, digits: u32) -> u64 {
    let least = 10_u64.pow(digits - 1);
    least + env.entropy() % (9 * least)
}
