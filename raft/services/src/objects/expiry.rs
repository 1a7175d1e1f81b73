//! The timers of leases, which each member keeps beside its state.
//!
//! A timer begins when its member first sees a [stamp](super::leases), which is after the client
//! has sent the grant or the renewal. So no member's timer ends early, and it does not matter who
//! leads. Only the leader acts on its timers, to keep the log short.
//!
//! A restart loses the timers. So the leader also advances the clock of the leases, by *ticks* in
//! the log. A tick adds the time since its sender has sent or first seen the tick before. That
//! clock may thus lose time, but it never gains any.

use std::collections::BTreeSet;
use std::time::Duration;

use squall_raft::server::env::Env;
use squall_raft::types::LocalTime;
use squall_raft::{Consistency, Failure, Raft};

use super::leases::Granted;
use super::machine::{Answer, Command, Objects};
use crate::mutants::mutant;

/// The time between two looks at the leases.
const LOOK_NS: u64 = 50_000_000;

/// The least time between two ticks of a leader. Its first one comes sooner, because it may not
/// lead for long.
const TICK_NS: u64 = 500_000_000;
const FIRST_TICK_NS: u64 = 100_000_000;

/// A restart loses the time since the last tick. So ticks are at most this part of a leader's time
/// in office apart, and of the time until the next expiry.
const TICK_PART: u64 = 16;
const TICK_NS_MAX: u64 = 60_000_000_000;

/// A new leader spares leases for this long, because nobody could renew while there was no leader.
const GRACE_NS: u64 = 1_000_000_000;

/// A deposed leader waits this long for the answer to its command, and looks at no stamps
/// meanwhile.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The maximum number of stamps in one look and in one command.
const STAMPS_MAX: usize = 4_096;

#[derive(Default)]
struct Timers {
    /// The last stamp that has a timer.
    seen: u64,
    /// The end of each timer, and its stamp.
    ends: BTreeSet<(LocalTime, u64)>,
    /// The latest tick that this member knows.
    tick: Option<Tick>,
    /// The time at which this member began to lead, and the clock of the leases then.
    leads_since: Option<(LocalTime, u64)>,
}

#[derive(Clone, Copy)]
struct Tick {
    clock_ns: u64,
    /// The time at which this member has sent it, or has first seen it.
    at: LocalTime,
    pause_ns: u64,
}

impl Tick {
    const fn clock_at(self, now: LocalTime) -> u64 {
        self.clock_ns.saturating_add(now.0.saturating_sub(self.at.0))
    }
}

/// The result of a look at the state.
struct Look {
    clock_ns: u64,
    last_stamp: Option<u64>,
    /// The time from the last tick to the first end of a lease; 0 if a lease still needs a tick to
    /// get its end.
    quiet_ns: u64,
    new: Vec<Granted>,
    /// The timers that have ended, with and without a lease.
    due: Vec<(LocalTime, u64)>,
    void: Vec<(LocalTime, u64)>,
    /// The ends and the stamps of the leases that are over by their clock.
    over: Vec<(u64, u64)>,
    /// All stamps, if most timers are void. The timer of a lease that was renewed or revoked may
    /// have a year to go.
    present: Option<BTreeSet<u64>>,
}

pub(super) async fn tend<E: Env>(raft: Raft<Objects, E>) {
    let (env, mut timers) = (raft.env(), Timers::default());
    loop {
        // The next step repeats a step that has failed.
        if timers.step(&raft).await != Ok(true) {
            env.sleep_until(env.now().plus_ns(LOOK_NS)).await;
        }
    }
}

impl Timers {
    /// Begins timers for new stamps, and acts on those that have ended. Returns whether more stamps
    /// wait.
    async fn step<E: Env>(&mut self, raft: &Raft<Objects, E>) -> Result<bool, Failure> {
        let look = raft.read_with(Consistency::Local, self.look(raft.env().now())).await?;
        let (now, status, raft) =
            (raft.env().now(), raft.status(), raft.within(raft.client()?.pace().limit(TIMEOUT)));
        let tick = self.note(&look, now);
        self.leads_since =
            status.is_leader().then(|| self.leads_since.unwrap_or((now, look.clock_ns)));

        let may_tick =
            status.is_leader() && status.cluster_version > Some(1) && !mutant!(RestartCountsAnew);
        if let Some(stamp) =
            look.last_stamp.filter(|_| may_tick && self.next_tick(tick, &look) <= now)
        {
            let (from_ns, to_ns) = (tick.clock_ns, tick.clock_at(now));
            if raft.apply(Command::Tick { from_ns, to_ns, stamp }).await?.answer
                == Ok(Answer::Ticked(true))
            {
                self.tick = Some(Tick { clock_ns: to_ns, at: now, pause_ns: TICK_NS });
            }
        }

        let expired = self.expired(&look, now);
        if !expired.is_empty() {
            raft.apply(Command::Expire(expired.into_iter().collect())).await?;
            return Ok(true);
        }
        Ok(look.new.len() == STAMPS_MAX || look.void.len() == STAMPS_MAX)
    }

    fn next_tick(&self, last: Tick, look: &Look) -> LocalTime {
        let led_ns = self.leads_since.map_or(0, |(since, _)| last.at.0.saturating_sub(since.0));
        last.at.plus_ns((led_ns.min(look.quiet_ns) / TICK_PART).clamp(last.pause_ns, TICK_NS_MAX))
    }

    fn look(&self, now: LocalTime) -> impl FnOnce(&Objects) -> Look + use<> {
        let (seen, tick, timers) = (self.seen, self.tick, self.ends.len());
        let ended = Vec::from_iter(
            self.ends.iter().take_while(|(end, _)| *end <= now).take(STAMPS_MAX).copied(),
        );
        move |Objects { leases, .. }| {
            let (stamps, clock_ns) = (&leases.by_stamp, leases.clock_ns);
            let (due, void) = ended.into_iter().partition(|(_, stamp)| stamps.contains_key(stamp));
            // A later tick may have lost time, and leases have begun by that tick.
            let now_ns = tick
                .filter(|tick| tick.clock_ns == clock_ns)
                .map_or(clock_ns, |tick| tick.clock_at(now));
            let first_end = leases.by_end.first().filter(|_| leases.by_end.len() == stamps.len());
            Look {
                clock_ns,
                last_stamp: stamps.last_key_value().map(|(stamp, _)| *stamp),
                quiet_ns: first_end.map_or(0, |(end_ns, _)| end_ns.saturating_sub(clock_ns)),
                new: stamps.range(seen + 1..).take(STAMPS_MAX).map(|(_, lease)| *lease).collect(),
                due,
                void,
                over: leases
                    .by_end
                    .range(..=(now_ns, u64::MAX))
                    .take(STAMPS_MAX)
                    .copied()
                    .collect(),
                present: (timers > 2 * stamps.len() + STAMPS_MAX)
                    .then(|| stamps.keys().copied().collect()),
            }
        }
    }

    /// Brings the timers in line with a look, and returns the latest tick.
    fn note(&mut self, look: &Look, now: LocalTime) -> Tick {
        look.void.iter().for_each(|timer| _ = self.ends.remove(timer));
        look.present
            .iter()
            .for_each(|present| self.ends.retain(|(_, stamp)| present.contains(stamp)));
        for lease in &look.new {
            self.ends.insert((now.plus_ns(lease.span_ns()), lease.stamp));
            self.seen = lease.stamp;
        }
        self.tick.take_if(|tick| tick.clock_ns < look.clock_ns);
        *self.tick.get_or_insert(Tick { clock_ns: look.clock_ns, at: now, pause_ns: FIRST_TICK_NS })
    }

    /// The stamps that this member ends now.
    fn expired(&self, Look { due, over, .. }: &Look, now: LocalTime) -> BTreeSet<u64> {
        match self.leads_since {
            Some((since, _)) if since.plus_ns(GRACE_NS) <= now => {
                due.iter().map(|it| it.1).chain(over.iter().map(|it| it.1)).collect()
            }
            // A lease that was over under an earlier leader has had its grace.
            Some((_, clock_ns)) if !mutant!(EachLeaderSparesLeases) => over
                .iter()
                .filter(|(end_ns, _)| *end_ns <= clock_ns)
                .map(|(_, stamp)| *stamp)
                .collect(),
            _ => BTreeSet::new(),
        }
    }
}
