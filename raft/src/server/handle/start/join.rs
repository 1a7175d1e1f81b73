//! Makes a running node a member, by changes that it sends to the leader.
//!
//! The node becomes a learner, catches up, and then gets its vote. That last change also removes
//! the members whose place it takes. Each step looks at the members first, so a start continues
//! wherever an earlier one ended. Catching up is no change in flight, so nodes that join at the
//! same time do not hinder each other.
//!
//! Not here: the choice of the members that leave ([`super::replacement`]), the search for members
//! that have moved ([`crate::server::handle::maintenance`]).

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use thiserror::Error;

use super::replacement::{Absent, Joiner, Occupant};
use crate::membership::{Change, ChangeError, Configuration};
use crate::node::request::Refused;
use crate::server::client::probe::member_at;
use crate::server::cluster::Failure;
use crate::server::connecting::backoff::Backoff;
use crate::server::env::{Env, JoinFailure};
use crate::server::handle::progress_timeout::{ProgressTimeout, is_at_work};
use crate::server::handle::{BuildError, Consistency, Role, Untyped, nanos};
use crate::status::{Kind, Member, Status};
use crate::types::{LocalTime, Term};

/// The shortest and the longest pause between two steps.
const PAUSE_NS: (u64, u64) = (10_000_000, 300_000_000);

/// Time limit for each call of a step, and the time between two log lines about a wait.
const STEP: Duration = Duration::from_secs(5);

/// The goal of a join.
#[derive(Clone, Copy, Debug)]
pub(in crate::server::handle) struct Join<'a> {
    pub role: Role,
    /// The addresses of [`Builder::join`](crate::server::handle::Builder::join).
    pub list: &'a [String],
    /// The number of voters that the cluster must have before the start returns.
    pub voters: usize,
    /// The longest time without progress.
    pub within_ns: u64,
    /// The longest election timeout.
    pub silence: Duration,
}

/// The reason why a step has not reached the goal.
#[derive(Debug, Error)]
enum Wait {
    #[error("nobody has added it")]
    NotAdded,
    #[error(
        "it does not catch up; the members must be able to reach its address, on a link that suits \
         the election timeout"
    )]
    Behind,
    #[error("its disk has no room for the state of the members")]
    NoRoom,
    #[error("{} {} is silent; this node takes its place unless it returns soon", .0.kind, .0.id)]
    Silent(Absent),
    #[error("{0} has the address of this node, and still answers")]
    AddressInUse(Member),
    #[error("found {found} voters, expected {expected}, which are most of the list")]
    Voters { found: usize, expected: usize },
    #[error(
        "{0}; a join needs a quorum, so start the missing members; if most of them are lost for \
         ever, keep the folders that are left, and run `squallctl wal revive` on the newest one"
    )]
    NoQuorum(Failure),
    #[error("{0}")]
    Failed(Failure),
}

impl From<Failure> for Wait {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

/// The facts that a join keeps from step to step.
#[derive(Debug, Default)]
struct Seen {
    /// True if the leader has listed this node during this start.
    was_member: bool,
    /// A term, and a time at which its leader had answered and this node had caught up. Only later
    /// contacts prove that a member lives, because a machine may have been stopped a moment ago,
    /// and a new leader counts everybody as heard.
    caught_up: Option<(Term, LocalTime)>,
    /// The furthest that a leader has got with a snapshot for this node. It reads all of its state
    /// before it sends a byte.
    prepared_bytes: Option<u64>,
}

impl<E: Env> Untyped<E> {
    /// Takes steps until the node has its role.
    pub(in crate::server::handle) async fn join(&self, join: Join<'_>) -> Result<(), BuildError> {
        let env = &self.inner.env;
        let mut pauses = Backoff::new(PAUSE_NS.0, PAUSE_NS.1, env.entropy());
        let (mut timeout, mut seen, mut told_at) =
            (ProgressTimeout::new(env.now(), join.within_ns), Seen::default(), env.now());
        loop {
            let hasty = self.within(
                Duration::from_nanos(timeout.left_ns(env.now()))
                    .clamp(STEP / 5, self.inner.scale.time(STEP)),
            );
            let (why, is_worth_waiting) = match hasty.step(join, &mut seen).await {
                Ok(()) => return Ok(()),
                Err(Wait::Failed(Failure::Halted(halted))) => {
                    return Err(BuildError::Halted(halted));
                }
                Err(Wait::Failed(Failure::Removed)) => return Err(BuildError::Removed),
                Err(Wait::Failed(Failure::Refused(Refused::Unreadable))) => {
                    env.join_failed(JoinFailure::TooOld);
                    return Err(too_old(&self.inner.status()));
                }
                Err(Wait::Failed(refused @ Failure::Refused(_))) => {
                    return Err(BuildError::Join(refused.to_string()));
                }
                Err(why) => hasty.examine(why, &mut seen).await,
            };

            let (status, now) = (self.inner.status(), env.now());
            // A node that has caught up makes no progress by following the writes of clients.
            if matches!(why, Wait::Behind | Wait::NotAdded) {
                timeout.reach(
                    now,
                    (status.applied_index, status.snapshot_bytes_done, seen.prepared_bytes),
                );
            }

            if is_worth_waiting {
                timeout.work(now);
            }
            if timeout.left_ns(now) == 0 {
                if matches!(why, Wait::Behind) {
                    env.join_failed(JoinFailure::Lagging);
                }
                let Status { id, cluster, .. } = status;
                return Err(BuildError::Join(format!(
                    "node {id} has not joined cluster {cluster} in time: {why}"
                )));
            }

            if now >= told_at.plus_ns(nanos(STEP)) {
                tracing::info!(
                    target: "squall", node = status.id.0, "still joins: {why}; {status}"
                );
                told_at = now;
            }
            self.inner.pause(pauses.next_delay_ns()).await;
        }
    }

    /// Finds the cause of a wait, and whether that is work which ends by itself.
    async fn examine(&self, why: Wait, seen: &mut Seen) -> (Wait, bool) {
        match why {
            Wait::Silent(_) => (why, true),
            Wait::Behind => {
                let own = self.inner.status();
                let leader =
                    if own.term > Term(0) { self.client.presumed_leader().await } else { None };
                let prepared = leader
                    .filter(|it| own.last_index.next() < it.first_index)
                    .and_then(|it| it.snapshot_bytes_done);
                seen.prepared_bytes = seen.prepared_bytes.max(prepared);
                if self
                    .inner
                    .running()
                    .is_ok_and(|shared| shared.profile().lacks_room.load(Ordering::Relaxed))
                {
                    return (Wait::NoRoom, false);
                }
                let is_away = self.inner.running().is_ok_and(|shared| shared.is_machine_away());
                (why, is_away || is_at_work(&own) || prepared.is_some())
            }
            // A leader applies nothing while it encodes its state.
            Wait::Failed(
                failure @ (Failure::OutOfTime(_) | Failure::Unknown(_) | Failure::NoMember(_)),
            ) => match self.client.presumed_leader().await {
                Some(leader) => (Wait::Failed(failure), is_at_work(&leader)),
                None => (Wait::NoQuorum(failure), false),
            },
            _ => (why, false),
        }
    }

    /// Takes the next steps.
    async fn step(&self, join: Join<'_>, seen: &mut Seen) -> Result<(), Wait> {
        let (me, client) = (self.inner.id, self.client()?);
        if join.role == Role::Added {
            self.inner.status().member(me).ok_or(Wait::NotAdded)?;
            return self.catch_up_with_leader().await;
        }

        if client.members().await?.iter().all(|member| member.id != me) {
            if seen.was_member {
                return Err(Failure::Removed.into());
            }
            client.change(Change::default().learner(me).at(me, &self.inner.address)).await?;
        }

        seen.was_member = true;
        self.catch_up_with_leader().await?;
        self.take_place(join, seen).await?;
        let found = voters_among(&client.members().await?);
        if found < join.voters {
            Err(Wait::Voters { found, expected: join.voters })
        } else {
            Ok(())
        }
    }

    async fn catch_up_with_leader(&self) -> Result<(), Wait> {
        match self.wait_for_state(Consistency::Linearizable).await {
            Err(Failure::OutOfTime(_)) => Err(Wait::Behind),
            result => Ok(result?),
        }
    }

    /// Gives the node its role and its address, and removes the members that it succeeds, all in
    /// one change.
    async fn take_place(&self, join: Join<'_>, seen: &mut Seen) -> Result<(), Wait> {
        let (me, client) = (self.inner.id, self.client()?);
        let members = client.configuration(client.deadline()).await?;
        if members.is_joint() {
            return Err(Failure::Change(ChangeError::UnderWay).into());
        }

        let (leader, absent) = self.find_absent(join, &members, seen).await?;
        let gets_vote = join.role == Role::Voter && !members.is_voter(me);
        let is_missed =
            |member: &Absent| member.kind != Kind::Learner && member.silent_for >= join.silence;
        let has_full_list = gets_vote
            && absent.iter().any(is_missed)
            && self.is_full(join.list, &leader, &absent).await;
        let is_growth =
            self.inner.status().gossip.voters.is_some_and(|wanted| members.voters().len() < wanted);
        let leaving = Joiner { gets_vote, is_growth, has_full_list, silence: join.silence }
            .succeeds(&absent)
            .map_err(Wait::Silent)?;
        if !gets_vote && leaving.is_empty() && members.address(me) == Some(&self.inner.address) {
            return Ok(());
        }

        // An earlier attempt may still give this node its vote. It must not remove a second voter
        // then.
        let change = leaving
            .iter()
            .copied()
            .fold(Change::default().only_if(members).at(me, &self.inner.address), Change::without);
        client.change(if gets_vote { change.voter(me) } else { change }).await?;
        for old in leaving.iter().filter_map(|id| leader.member(*id)) {
            tracing::info!(
                target: "squall", node = me.0, "has taken the place of {old}, which was silent"
            );
        }
        Ok(())
    }

    /// The status of the leader, and the other members that it misses.
    async fn find_absent(
        &self,
        join: Join<'_>,
        logged: &Configuration,
        seen: &mut Seen,
    ) -> Result<(Status, Vec<Absent>), Wait> {
        let (env, asked_at) = (&self.inner.env, self.inner.env.now());
        let leader = self.client.status_of_leader(self.client.deadline()).await?;
        seen.caught_up.take_if(|(term, _)| *term != leader.term);
        let (_, since) = *seen.caught_up.get_or_insert((leader.term, env.now()));

        // The leader measures the silence, and its clock may be slower.
        let recently =
            Duration::from_nanos(asked_at.0.saturating_sub(since.0) / 2).min(join.silence);
        let mut absent = Vec::new();
        for member in leader.members.iter().filter(|member| member.id != self.inner.id) {
            let is_here = member.address.as_deref() == Some(&self.inner.address);
            let Some(silent_for) = member.last_contact.filter(|span| *span >= recently) else {
                if is_here {
                    return Err(Wait::AddressInUse(member.clone()));
                }
                continue;
            };

            let at_its_address = match &member.address {
                _ if is_here => Occupant::Joiner,
                Some(address) if silent_for >= join.silence => {
                    match member_at(env, address, Some(leader.cluster), self.inner.scale).await {
                        Ok(found) if found.id == self.inner.id => Occupant::Joiner,
                        Ok(found) if found.id == member.id && found.halted.is_none() => {
                            Occupant::Itself
                        }
                        // The leader may have an older address from its file `peers`. Nothing else
                        // would remove this learner.
                        _ if member.kind == Kind::Learner
                            && logged.address(member.id) == Some(&self.inner.address) =>
                        {
                            Occupant::Joiner
                        }
                        _ => Occupant::Neither,
                    }
                }
                _ => Occupant::Neither,
            };
            absent.push(Absent { id: member.id, kind: member.kind, silent_for, at_its_address });
        }
        Ok((leader, absent))
    }

    /// See [`Joiner::has_full_list`]. A name with several addresses counts once, because it may
    /// omit a member that restarts.
    async fn is_full(&self, list: &[String], leader: &Status, absent: &[Absent]) -> bool {
        let mut found = BTreeSet::new();
        for address in list {
            let Ok(status) =
                member_at(&self.inner.env, address, Some(leader.cluster), self.inner.scale).await
            else {
                return false;
            };
            // A voter that has just returned would fill the list, and lose its place for that
            // reason.
            let was_missed = |member: &Absent| {
                member.id == status.id && member.at_its_address == Occupant::Neither
            };
            if status.halted.is_none() && absent.iter().any(was_missed) {
                return false;
            }
            found.insert(status.id);
        }
        found.len() >= voters_among(&leader.members)
    }
}

fn too_old(own: &Status) -> BuildError {
    BuildError::Contradiction(format!(
        "cluster {}: found data of a newer version, expected at most {}, the version of this \
         program; upgrade this node",
        own.cluster,
        own.version.unwrap_or_default()
    ))
}

fn voters_among(members: &[Member]) -> usize {
    members.iter().filter(|member| member.kind != Kind::Learner).count()
}
