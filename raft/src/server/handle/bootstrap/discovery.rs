//! Discovery: a node asks for its peers before its server boots. With an empty folder it finds its
//! cluster, or bootstraps one. With a used folder it looks for copies of that folder, and for its
//! own address.
//!
//! The node asks every address of its list, and answers the same question meanwhile
//! ([`Responder`]).
//!
//! - If a cluster with a quorum answers, an empty node joins it. So a bootstrapper that has lost
//!   its disk joins, too.
//! - If the [rules](super::decision) allow it, the node claims the bootstrap. It then asks all
//!   again, and bootstraps only if that still holds. Of two nodes that claim at once, at least one
//!   sees the other.
//! - A member that calls stops the bootstrap. The node joins that caller only if its list names no
//!   other node, because another deployment may have had the address before.
//!
//! Not here: the changes that make the node a member ([`crate::server::handle::start::join`]).

use core::net::SocketAddr;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::decision::{Round, uncounted};
use super::responder::Responder;
use super::split_detection;
use crate::membership::Configuration;
use crate::scale::Scale;
use crate::server::client::probe;
use crate::server::client::probe::{Invitation, Question, SAMPLES, Sighting};
use crate::server::cluster::ClusterClient;
use crate::server::connecting::backoff::Backoff;
use crate::server::connecting::cluster_pin;
use crate::server::connecting::cluster_pin::{ClusterPin, DRAWN_DIGITS};
use crate::server::env::Env;
use crate::server::env::tasks::lock;
use crate::server::handle::builder::Settings;
use crate::server::handle::progress_timeout::is_at_work;
use crate::server::handle::record::Record;
use crate::server::handle::{BuildError, record};
use crate::server::wire::Introduction;
use crate::status::{Kind, Status};
use crate::types::{ClusterId, LocalTime, NodeId, Peer};

/// The shortest and the longest pause between two rounds of questions.
const PAUSE_NS: (u64, u64) = (20_000_000, 300_000_000);

/// The time between two log lines about a wait.
const LOG_INTERVAL_NS: u64 = 5_000_000_000;

/// The time in which a leader must show that it has a quorum.
const QUORUM: Duration = Duration::from_secs(5);

/// A search for a cluster.
pub(in crate::server::handle) struct Search<'a, E> {
    pub env: &'a E,
    pub responder: &'a Responder,
    pub settings: &'a Settings,
    /// The address of this node by its settings.
    pub given: Option<String>,
    /// The address of its listener.
    pub bound: String,
    /// The node bootstraps nothing before this time, because members of its former cluster need a
    /// moment to dial it.
    pub quiet_until: LocalTime,
    /// The reason why its folder forbids a bootstrap, if there is one.
    pub no_bootstrap: Option<String>,
    pub until: LocalTime,
    pub scale: Scale,
}

/// A folder that has its cluster.
pub(in crate::server::handle) struct Known {
    pub record: Record,
    pub has_peers: bool,
    /// True if a cluster begins with this folder, as after a restore.
    pub is_new_cluster: bool,
    pub has_met_copy: bool,
}

/// The result of a search.
pub(in crate::server::handle) struct Outcome {
    pub record: Record,
    pub address: String,
    /// The last answers of the list.
    pub seen: Vec<Sighting>,
    /// The voters that a start waits for, if the node has not joined yet.
    pub voters: usize,
}

/// The reason why a round has no result.
enum Obstacle {
    /// The obstacle may be temporary. The start ends with this error if it lasts too long.
    Passing(BuildError),
    Final(BuildError),
}

fn wait(reason: String) -> Obstacle {
    Obstacle::Passing(BuildError::Join(reason))
}

fn refuse(reason: String) -> Obstacle {
    Obstacle::Final(BuildError::Contradiction(reason))
}

impl<E: Env> Search<'_, E> {
    fn me(&self) -> NodeId {
        lock(&self.responder.answer).node
    }

    fn round<'a>(&'a self, seen: &'a [Sighting]) -> Round<'a> {
        let me = lock(&self.responder.answer).process();
        Round {
            me,
            given: self.given.as_deref(),
            bound: &self.bound,
            expected: self.settings.expected,
            seen,
        }
    }

    /// Asks these names. A node that has found itself in its list also sends the digest of that
    /// list.
    async fn ask(&self, names: &[String], is_listed: bool) -> Vec<Sighting> {
        let own = lock(&self.responder.answer).told.clone();
        let told = Introduction {
            takes_any: true,
            is_privileged: true,
            list: own.list.filter(|_| is_listed),
            ..own
        };

        // A load balancer shows one node at a time, so its address is asked several times for each
        // node.
        let samples = SAMPLES.max(3 * self.settings.expected.unwrap_or(0));
        probe::survey(
            self.env,
            names,
            &Question { cluster: ClusterId(0), told, samples, scale: self.scale },
        )
        .await
    }

    /// Asks until the node has a cluster and an address.
    pub async fn run(&self, known: Option<&Known>) -> Result<Outcome, BuildError> {
        let env = self.env;
        let mut pauses = Backoff::new(PAUSE_NS.0, PAUSE_NS.1, env.entropy());
        let mut log_at = env.now().plus_ns(LOG_INTERVAL_NS);
        let mut is_listed = false;
        self.check_own_address().await?;

        loop {
            let seen = self.ask(&self.settings.list, is_listed).await;
            let round = self.round(&seen);
            is_listed = round.is_listed();
            let attempt = match known {
                Some(known) => self.resume(round, known).await,
                None => self.begin(round).await,
            };

            match attempt {
                Ok((record, address)) if mutant!(RestartSkipsBootstrapWait) && known.is_some() => {
                    return Ok(Outcome { voters: 0, record, address, seen });
                }
                Ok((record, address)) => {
                    return Ok(Outcome {
                        voters: record.voters.min(round.majority()),
                        record,
                        address,
                        seen,
                    });
                }
                Err(Obstacle::Passing(why)) if env.now() < self.until => {
                    if env.now() >= log_at {
                        tracing::warn!(
                            target: "squall", node = self.me().0, "waits for a cluster: {why}"
                        );
                        log_at = env.now().plus_ns(LOG_INTERVAL_NS);
                    }
                }
                Err(Obstacle::Passing(BuildError::Join(why))) => {
                    return Err(BuildError::Join(format!("found no cluster in time: {why}")));
                }
                Err(Obstacle::Passing(error) | Obstacle::Final(error)) => return Err(error),
            }
            env.sleep_until(env.now().plus_ns(pauses.next_delay_ns())).await;
        }
    }

    /// Checks that no other node answers at this node's address. It would lose its place in the
    /// cluster to this one.
    async fn check_own_address(&self) -> Result<(), BuildError> {
        let seen = self.ask(self.given.as_slice(), false).await;
        let Some((Sighting { name, .. }, other)) = self.round(&seen).others().next() else {
            return Ok(());
        };
        Err(BuildError::Settings(format!(
            "advertise: found node {} at {name}, expected the address of this node",
            other.node
        )))
    }

    fn own_address(&self, round: Round<'_>, has_peers: bool) -> Result<String, Obstacle> {
        round.own_address(has_peers).map(str::to_owned).ok_or_else(|| {
            let error = BuildError::Settings(format!(
                "{}listen: found {}, which names no single address of this node; expected \
                 `advertise`, or its address in the list of `join`",
                troubles(round),
                self.settings.listen
            ));
            if mutant!(LateNameFailsStart) {
                return Obstacle::Final(error);
            }
            // A name may resolve late.
            let has_name =
                self.settings.list.iter().any(|name| name.parse::<SocketAddr>().is_err());
            if has_name || round.silent().next().is_some() {
                Obstacle::Passing(error)
            } else {
                Obstacle::Final(error)
            }
        })
    }

    /// Evaluates a round of answers for a node whose folder belongs to a cluster.
    async fn resume(&self, round: Round<'_>, known: &Known) -> Result<(Record, String), Obstacle> {
        let Known { record, has_peers, is_new_cluster, has_met_copy } = known;
        let mut copies = round.others().filter(|(_, card)| {
            (card.cluster, card.node) == (Some(record.cluster), record.me.node)
        });
        let blocking = copies.find(|(_, copy)| *has_met_copy || !copy.told.yields);
        if let Some((seen, copy)) = blocking
            && !mutant!(RestoredCopiesContinue)
        {
            // A supervisor may restart this node while the copy is down, so the folder remembers
            // it. That matters only for a bootstrapper, which could lead alone.
            if !has_met_copy && record.is_bootstrapper() {
                record::note_copy(self.env).await.map_err(Obstacle::Final)?;
            }
            let theirs = seen.status().map_or_else(|_| "starting".to_owned(), cluster_pin::side);
            let sides = format!("that one is {theirs}, and this one has not started");
            return Err(refuse(split_detection::about_copy(
                copy.address().unwrap_or(&seen.address),
                &sides,
            )));
        }

        // A node that works already is compared with this one after the boot.
        let starting = round.others().filter(|(seen, _)| {
            !seen.status().is_ok_and(|it| it.role.is_some() || it.halted.is_some())
        });
        let mut of_other_clusters = starting.filter_map(|(seen, card)| {
            Some((&seen.address, card.cluster.filter(|it| *it != record.cluster)?))
        });

        if let Some((address, other)) =
            of_other_clusters.next().filter(|_| *is_new_cluster && !mutant!(RestoresSplitCluster))
        {
            return Err(refuse(format!(
                "{address}: found a node of cluster {other} that starts, expected an empty one, \
                 because cluster {} begins with this folder; restore on one machine only, keep the \
                 folders of the others, and start those with new folders",
                record.cluster
            )));
        }

        if *has_met_copy {
            let is_node_missing = round.silent().next().is_some()
                || round.expected.is_some_and(|nodes| round.nodes().len() < nodes);
            if is_node_missing {
                return Err(Obstacle::Passing(BuildError::Contradiction(format!(
                    "{}this folder has met a copy of itself, so it starts only when the whole list \
                     answers without one; start the other nodes, or remove {} if this is the one \
                     folder to keep",
                    troubles(round),
                    record::path_of(self.env, record::COPIED)
                ))));
            }
            let address = self.own_address(round, *has_peers)?;
            record::forget_copy(self.env).await.map_err(Obstacle::Final)?;
            return Ok((record.clone(), address));
        }
        Ok((record.clone(), self.own_address(round, *has_peers)?))
    }

    /// Evaluates a round of answers for a node with an empty folder, which joins or bootstraps.
    async fn begin(&self, round: Round<'_>) -> Result<(Record, String), Obstacle> {
        let is_ready = self.no_bootstrap.is_none() && self.check_calls(round).is_ok();
        let before = lock(&self.responder.answer).told.bootstrappers;
        lock(&self.responder.answer).told.bootstrappers =
            round.bootstrappers_to_announce(before).filter(|_| is_ready);

        let mut seen = self.ask(self.caller_to_join(round).as_slice(), false).await;
        seen.extend(round.others().map(|(seen, _)| seen.clone()));

        let result = match self.find_member(&seen).await {
            Ok(Some(record)) => self.own_address(round, true).map(|address| (record, address)),
            Ok(None) => self.bootstrap(round).await,
            Err(obstacle) => Err(obstacle),
        };
        match result {
            Ok((record, address)) => Ok((Record { voters: round.majority(), ..record }, address)),
            Err(Obstacle::Passing(BuildError::Join(why))) => {
                let answers = String::from_iter(BTreeSet::from_iter(seen.iter().map(describe)));
                Err(wait(format!("{}{answers}{why}", troubles(round))))
            }
            Err(other) => Err(other),
        }
    }

    /// The address that an operator or a member has left by calling this node, if the node may join
    /// there.
    fn caller_to_join(&self, round: Round<'_>) -> Option<String> {
        let calls = lock(&self.responder.calls).clone();
        let has_no_list = round.seen.is_empty();
        let operator = calls.operator.filter(|_| has_no_list || round.is_listed());

        // A calling member may belong to another deployment that had this address before.
        let names_only_itself = || round.is_alone() && round.bootstrappers().is_ok();
        let former = calls.member.filter(|(_, has_same_list)| {
            has_no_list || *has_same_list && names_only_itself() || mutant!(JoinAnyCaller)
        });
        operator.or(former.map(|(member, _)| member))?.address
    }

    /// Returns the record for the cluster that has answered, if one has.
    async fn find_member(&self, seen: &[Sighting]) -> Result<Option<Record>, Obstacle> {
        let answers = probe::answers(seen);
        answers.iter().try_for_each(|(address, status)| self.check(status, address))?;
        if let Some(split) = cluster_pin::split(&answers) {
            return Err(refuse(format!(
                "{split}; give `join` the nodes of one cluster only, or stop those of the other one"
            )));
        }
        let Some((reached, status)) =
            probe::best(&answers).filter(|(_, status)| cluster_pin::is_working(status))
        else {
            return Ok(None);
        };

        // A folder that took the id of a cluster without a quorum would stand in the way of that
        // cluster's revival.
        let client = ClusterClient::of_sightings(self.env, seen, ClusterPin::of_member(self.scale))
            .map_err(wait)?;
        let left = Duration::from_nanos(self.until.0.saturating_sub(self.env.now().0));

        // A leader applies no barrier while it encodes its state. The join waits for that.
        let is_busy = answers.iter().any(|(_, status)| status.is_leader() && is_at_work(status));
        if !is_busy
            && !mutant!(JoinWithoutQuorum)
            && let Err(failure) =
                client.within(left.clamp(QUORUM, self.scale.time(QUORUM))).barrier().await
        {
            return Err(wait(format!(
                "cluster {} cannot take a member: {failure}; start its other members, or if most \
                 of them are lost for ever, run `squallctl wal revive` on the folder of a survivor",
                status.cluster
            )));
        }

        // The drawn id is taken already.
        if status.member(self.me()).is_some() {
            lock(&self.responder.answer).node = draw_id(self.env);
            return Ok(None);
        }

        let voters = status.members.iter().filter(|member| member.kind != Kind::Learner);
        let Ok(first) = Configuration::of_voters(voters.map(|member| member.id)) else {
            return Ok(None);
        };

        let mut peers = BTreeMap::from_iter(
            status.members.iter().filter_map(|member| Some((member.id, member.address.clone()?))),
        );
        peers.entry(status.id).or_insert_with(|| reached.to_owned());

        let origin = answers
            .iter()
            .filter(|(_, other)| cluster_pin::is_working(other))
            .find_map(|(_, other)| other.origin);
        let me = Peer { node: self.me(), ..Peer::default() };
        Ok(Some(Record {
            cluster: status.cluster,
            me,
            machine: status.machine.clone().unwrap_or_else(|| self.settings.machine.clone()),
            first,
            peers,
            origin,
            voters: 0,
            is_restored: false,
        }))
    }

    /// Checks that a member belongs to a cluster that this node may join.
    fn check(&self, status: &Status, address: &str) -> Result<(), Obstacle> {
        let cluster = status.cluster;
        let found = match (self.settings.cluster, &status.machine) {
            (Some(expected), _) if expected != cluster => {
                format!("found a member of cluster {cluster}, expected one of cluster {expected}")
            }
            (_, Some(other)) if let Some(foreign) = self.settings.foreign_machine(other) => {
                format!("found a cluster of {foreign}")
            }
            _ => return Ok(()),
        };
        Err(refuse(format!("{address}: {found}")))
    }

    /// Checks that no caller forbids a bootstrap.
    fn check_calls(&self, round: Round<'_>) -> Result<(), String> {
        let calls = lock(&self.responder.calls).clone();
        if let Some(Invitation { cluster, address }) =
            calls.operator.or(calls.member.map(|(member, _)| member))
        {
            return Err(format!(
                "a member of cluster {cluster} expects a member here, so this node bootstraps \
                 none; if this node belongs to that cluster, add {} to `join`; if not, give it \
                 another address, or its own cluster id with `Builder::cluster`",
                address.as_deref().unwrap_or("the address of a member")
            ));
        }
        let is_shared = calls.has_sibling && round.is_alone() && round.expected.is_none();
        round.seen.first().filter(|_| is_shared).map_or(Ok(()), |seen| Err(uncounted(&seen.name)))
    }

    /// Bootstraps a cluster if it is this node's turn.
    async fn bootstrap(&self, round: Round<'_>) -> Result<(Record, String), Obstacle> {
        if !self.settings.bootstraps() {
            return Err(wait(
                "the folder is empty, and the settings forbid this node to bootstrap a cluster"
                    .to_owned(),
            ));
        }

        let bootstrappers =
            self.check_calls(round).and_then(|()| round.bootstrappers()).map_err(wait)?;
        let address = self.own_address(round, !round.is_alone())?;
        if self.env.now() < self.quiet_until {
            let why = "no member has called; a bootstrap waits six election timeouts for that, so \
                       `join_within` must be longer";
            return Err(wait(why.to_owned()));
        }

        if let Some(reason) = &self.no_bootstrap {
            return Err(refuse(reason.clone()));
        }
        round.bootstraps().map_err(wait)?;

        // The node claims first, and asks again afterwards. In the other order, two nodes could
        // both see no claim, and then both bootstrap.
        let me = self.me();
        let cluster =
            self.settings.cluster.unwrap_or_else(|| ClusterId(draw(self.env, DRAWN_DIGITS)));
        lock(&self.responder.answer).cluster = Some(cluster);

        let seen = self.ask(&self.settings.list, true).await;
        let again = self.round(&seen);
        let has_same_nodes = again.bootstrappers() == Ok(bootstrappers);
        if has_same_nodes && again.bootstraps().is_ok() && self.check_calls(again).is_ok() {
            tracing::info!(target: "squall", node = me.0, "bootstraps cluster {cluster}");
            return Ok((
                Record::of_bootstrapper(cluster, me, self.settings.machine.clone()),
                address,
            ));
        }

        lock(&self.responder.answer).cluster = None;
        Err(wait("the answers of the list have changed".to_owned()))
    }
}

/// The answer at one address, as a part of a message.
fn describe(seen: &Sighting) -> String {
    match (&seen.card, seen.status()) {
        (Ok(card), _) if card.cluster.is_none() => {
            format!("{} waits for a cluster, too; ", seen.address)
        }
        (_, Ok(status)) => format!("{}: {status}; ", seen.address),
        (_, Err(why)) => format!("{why}; "),
    }
}

/// The trouble at each silent address, as the beginning of a message.
fn troubles(round: Round<'_>) -> String {
    round.silent().filter_map(|seen| seen.status().err()).map(|trouble| trouble + "; ").collect()
}

/// The id of a node with an empty folder. So a node that has lost its disk is a new member, and no
/// old promise counts for it.
pub(in crate::server::handle) fn draw_id<E: Env>(env: &E) -> NodeId {
    NodeId(draw(env, 9))
}

/// A random number with this many digits.
pub(in crate::server::handle) fn draw<E: Env>(env: &E, digits: u32) -> u64 {
    let least = 10_u64.pow(digits - 1);
    least + env.entropy() % (9 * least)
}
