//! Makes a running node a member, by changes that it sends to the leader.
//!
//! The node becomes a learner, catches up, and then gets its vote. That last change also removes members that had its address
//! before: they are its own former lives. Each step looks at the members first, so a start goes on wherever an earlier one ended.
//! Catching up is no change under way, so nodes that join at the same time do not take each other's place.

use std::time::Duration;

use super::{BuildError, Consistency, Raft, Replicated, Role};
use crate::membership::Change;
use crate::server::backoff::Backoff;
use crate::server::cluster::Failure;
use crate::server::env::Env;
use crate::status::{Kind, Member};

/// The shortest and the longest pause between two steps.
const PAUSE_NS: (u64, u64) = (10_000_000, 300_000_000);

/// Time limit for one step. A log line follows one that has reached it.
const STEP: Duration = Duration::from_secs(5);

/// The goal of a join.
#[derive(Clone, Copy, Debug)]
pub(super) struct Join<'a> {
    pub list: &'a [String],
    pub role: Role,
    /// The number of voters that the cluster must have before the start returns.
    pub voters: usize,
    /// The longest time without progress.
    pub within_ns: u64,
    /// A member that was heard so recently is not replaced.
    pub silence: Duration,
}

impl<M: Replicated, E: Env> Raft<M, E> {
    /// Takes steps until the node has its role.
    pub(super) async fn join(&self, join: Join<'_>) -> Result<(), BuildError> {
        let env = &self.inner.env;
        let mut pauses = Backoff::new(PAUSE_NS.0, PAUSE_NS.1, env.entropy());
        let (mut reached, mut until) = (None, env.now().plus_ns(join.within_ns));
        loop {
            let began = env.now();
            let left = Duration::from_nanos(until.0.saturating_sub(began.0));
            let why = match self.within(STEP.min(left).max(STEP / 5)).step(join).await {
                Ok(None) => return Ok(()),
                Ok(Some(why)) => why,
                Err(Failure::Halted(halted)) => return Err(BuildError::Halted(halted)),
                Err(Failure::Removed) => return Err(BuildError::Removed),
                Err(refused @ Failure::Refused(_)) => return Err(BuildError::Join(refused.to_string())),
                Err(failure) => failure.to_string(),
            };
            let status = self.status();
            // A node that has caught up makes no progress by following the writes of clients.
            let progress = Some((status.applied_index, status.snapshot_bytes_done));
            if why == CATCHES_UP && std::mem::replace(&mut reached, progress) != progress {
                until = env.now().plus_ns(join.within_ns);
            } else if env.now() >= until {
                return Err(BuildError::Join(format!(
                    "node {} has not joined cluster {} in time: {why}",
                    status.id, status.cluster
                )));
            }
            if env.now().0.saturating_sub(began.0) >= super::nanos(STEP) {
                tracing::info!(target: "squall", node = status.id.0, "still joins: {why}; {status}");
            }
            env.sleep_until(env.now().plus_ns(pauses.next_delay_ns())).await;
        }
    }

    /// Takes the next steps. Returns the reason why it must wait, or `None` at the goal.
    async fn step(&self, join: Join<'_>) -> Result<Option<String>, Failure> {
        let (me, address, client) = (self.id(), self.address(), self.client()?);
        if join.role == Role::Added && self.status().member(me).is_none() {
            return Ok(Some("nobody has added it".to_owned()));
        }
        if join.role != Role::Added && client.members().await?.iter().all(|member| member.id != me) {
            client.change(Change::default().learner(me).at(me, address)).await?;
        }
        match self.read_with(Consistency::Linearizable, |_| ()).await {
            Err(Failure::OutOfTime(_)) => return Ok(Some(CATCHES_UP.to_owned())),
            result => result?,
        }
        if join.role == Role::Added {
            return Ok(None);
        }
        let members = client.members().await?;
        let mut change = Change::default();
        for old in members.iter().filter(|member| member.id != me && member.address.as_deref() == Some(address)) {
            if old.last_contact.is_none_or(|span| span < join.silence) {
                return Ok(Some(format!("member {} has the address {address}, too, and still answers", old.id)));
            }
            tracing::info!(target: "squall", node = me.0, "takes the place of member {}, which had the address {address}", old.id);
            change = change.without(old.id);
        }
        let votes = |member: &&Member| member.kind != Kind::Learner;
        if join.role == Role::Voter && members.iter().filter(votes).all(|member| member.id != me) {
            change = change.voter(me);
        }
        if change != Change::default() || !self.inner.is_address_in_log() {
            client.change(change.at(me, address)).await?;
        }
        let voters = client.members().await?.iter().filter(votes).count();
        Ok((voters < join.voters).then(|| format!("found {voters} voters, expected {}, which are most of the list", join.voters)))
    }
}

const CATCHES_UP: &str = "it does not catch up; the members must be able to reach its address";
