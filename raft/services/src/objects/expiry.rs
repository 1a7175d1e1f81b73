//! The timers of leases, which each member keeps beside its state.
//!
//! A timer begins when its member first sees a [stamp](super::leases), which is after the client has sent the grant or the renewal.
//! So no member's timer ends early, and it does not matter who leads. Only the leader acts on its timers, to keep the log short.

use std::collections::BTreeSet;
use std::time::Duration;

use squall_raft::server::env::Env;
use squall_raft::types::LocalTime;
use squall_raft::{Consistency, Failure, Raft};

use super::machine::{Command, Objects};

/// The time between two looks at the leases.
const LOOK_NS: u64 = 50_000_000;

/// A new leader ends no lease for so long, because nobody could renew while there was no leader.
const GRACE_NS: u64 = 1_000_000_000;

/// A timer runs longer by this part of its time, because the clock of the holder may be slower.
const DRIFT_PART: u64 = 16;

/// The most stamps in one look and in one command.
const STAMPS_MAX: usize = 4_096;

#[derive(Default)]
struct Timers {
    /// The last stamp that has a timer.
    seen: u64,
    /// The end of each timer, and its stamp.
    ends: BTreeSet<(LocalTime, u64)>,
    leads_since: Option<LocalTime>,
}

pub(super) async fn tend<E: Env>(raft: Raft<Objects, E>) {
    let (env, mut timers) = (raft.env(), Timers::default());
    loop {
        // The next look repeats a look that has failed.
        if timers.look(&raft).await != Ok(true) {
            env.sleep_until(env.now().plus_ns(LOOK_NS)).await;
        }
    }
}

impl Timers {
    /// Begins timers for new stamps, and acts on those that have ended. Returns whether more stamps wait.
    async fn look<E: Env>(&mut self, raft: &Raft<Objects, E>) -> Result<bool, Failure> {
        let (seen, now) = (self.seen, raft.env().now());
        let ended = Vec::from_iter(self.ends.iter().take_while(|(end, _)| *end <= now).take(STAMPS_MAX).copied());
        let timers = self.ends.len();
        let look = move |objects: &Objects| {
            let stamps = &objects.leases.by_stamp;
            let new = Vec::from_iter(stamps.range(seen + 1..).take(STAMPS_MAX).map(|(stamp, lease)| (*stamp, lease.ttl)));
            let (due, void): (Vec<_>, Vec<_>) = ended.into_iter().partition(|(_, stamp)| stamps.contains_key(stamp));
            // The timer of a lease that was renewed or revoked may have a year to go.
            let present = (timers > 2 * stamps.len() + STAMPS_MAX).then(|| BTreeSet::from_iter(stamps.keys().copied()));
            (new, due, void, present)
        };
        let (new, due, void, present) = raft.read_with(Consistency::Local, look).await?;
        void.iter().for_each(|timer| _ = self.ends.remove(timer));
        present.iter().for_each(|present| self.ends.retain(|(_, stamp)| present.contains(stamp)));
        let now = raft.env().now();
        for (stamp, ttl) in &new {
            self.ends.insert((now.plus_ns(nanos(*ttl) + nanos(*ttl) / DRIFT_PART), *stamp));
            self.seen = *stamp;
        }
        self.leads_since = raft.status().is_leader().then(|| self.leads_since.unwrap_or(now));
        if !due.is_empty() && self.leads_since.is_some_and(|since| since.plus_ns(GRACE_NS) <= now) {
            raft.apply(Command::Expire(due.into_iter().map(|(_, stamp)| stamp).collect())).await?;
            return Ok(true);
        }
        Ok(new.len() == STAMPS_MAX || void.len() == STAMPS_MAX)
    }
}

/// A time to live in the engine's unit.
pub(super) fn nanos(ttl: Duration) -> u64 {
    u64::try_from(ttl.as_nanos()).unwrap_or(u64::MAX / 2)
}
