//! Applying committed entries: within the step that commits them, or in the background.
//!
//! A command may take seconds, and consensus must not wait for it. So a driver takes the state
//! machine out of the node as a [`Job`], runs it on another thread, and gives it back:
//!
//! ```text
//!  commit ----> commands_waiting() ----> take_job() ----> Job::run() ----> finish() ----> answers, observations
//!                                          |   the node continues without   ^
//!                                          +---- its state machine ---------+
//! ```
//!
//! A simulated world has no threads. If its configuration gives commands a duration, the node does
//! the job itself when that time has passed.
//!
//! Not here: sessions and the state machine ([`crate::applier`]).

use std::any::Any;
use std::mem::take;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use super::persisted::Begun;
use super::{Node, NodePhase, Running, persisted};
use crate::applier::{Applier, Outcome, StateMachine};
use crate::config::Config;
use crate::core::Core;
use crate::digest::Digest;
use crate::entry::{Entry, Payload};
use crate::hash_encoding::Sink as _;
use crate::limit::{Bound, Limit};
use crate::log_view::View;
use crate::observation::Observation;
use crate::process::Effects;
use crate::store::snapshot::SnapshotHeader;
use crate::store::wal::Wal;
use crate::types::{LocalTime, LogId, LogIndex};

/// The moment at which a node applies committed entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pace {
    /// In the step that commits them.
    AtOnce,
    /// In the step that commits them, unless they are many, as after a restart. Those wait until
    /// the driver takes a job, and so does a snapshot of the state.
    Quickly,
    /// After a simulated time.
    Simulated,
    /// Commands are applied when the driver takes a job.
    WhenAsked,
}

impl Pace {
    pub const fn of(config: &Config) -> Self {
        if config.apply_time_ns.1 == 0 { Self::AtOnce } else { Self::Simulated }
    }
}

/// The place of the applier in a node.
#[derive(Clone, Debug)]
pub(super) struct Seat<S> {
    /// `None` while a job has it.
    applier: Option<Applier<S>>,
    /// The last applied entry, and the applier's counts, as of the time when the job was taken.
    applied: LogIndex,
    bound: Bound,
    /// The number of the job that may come back. Any other one has lost its place to a snapshot.
    job: u64,
    /// Entries up to this one are in `unapplied_bytes`.
    counted: LogIndex,
    /// Payload bytes between commit and apply.
    unapplied_bytes: u64,
    /// The entries of the next job. They are kept here, because a small cache may let them go again
    /// at any time.
    next: Vec<Entry>,
    /// The end of the simulated work.
    due: Option<LocalTime>,
}

impl<S: StateMachine> Seat<S> {
    pub const fn new(applier: Applier<S>) -> Self {
        let (applied, bound) = (applier.applied(), *applier.bound());
        Self {
            applier: Some(applier),
            applied,
            bound,
            job: 0,
            counted: applied,
            unapplied_bytes: 0,
            next: Vec::new(),
            due: None,
        }
    }

    /// The applier, unless a job has it.
    #[inline]
    pub const fn here(&self) -> Option<&Applier<S>> {
        self.applier.as_ref()
    }

    /// As [`Self::here`], to change it.
    pub const fn here_mut(&mut self) -> Option<&mut Applier<S>> {
        self.applier.as_mut()
    }

    /// Index of the last applied entry whose outcome the node knows.
    #[inline]
    pub fn applied(&self) -> LogIndex {
        self.here().map_or(self.applied, Applier::applied)
    }

    #[cfg(feature = "mutants")]
    pub fn plant(&mut self, bug: Option<crate::mutants::Mutant>, now: LocalTime) {
        self.here_mut().into_iter().for_each(|applier| applier.plant(bug, now));
    }

    pub fn bound(&self) -> &Bound {
        self.here().map_or(&self.bound, Applier::bound)
    }

    /// Takes the applier out for the next job.
    fn take(&mut self) -> Option<Applier<S>> {
        let applier = self.applier.take()?;
        self.job += 1;
        (self.applied, self.bound) = (applier.applied(), *applier.bound());
        Some(applier)
    }

    /// Drops the applier after a panic, as if its job never came back. Returns the entry of the
    /// command, which the applier has counted already.
    fn abandon(&mut self) -> LogIndex {
        drop(self.take());
        let entry = self.applied;
        self.applied = entry.prev();
        entry
    }

    /// Puts an applier in its place that was restored from a snapshot. A job that is in flight
    /// counts no more.
    pub fn replace(&mut self, applier: Applier<S>) {
        *self = Self { job: self.job + 1, ..Self::new(applier) };
    }

    /// Returns whether a job is in flight, or waits with its entries.
    pub const fn has_job(&self) -> bool {
        self.applier.is_none() || !self.next.is_empty()
    }

    /// Payload bytes that are committed and not applied, as far as they were counted.
    pub const fn unapplied_bytes(&self) -> u64 {
        self.unapplied_bytes
    }

    /// Forgets the count of what waits. The next job counts anew.
    #[inline]
    pub fn count_anew(&mut self, core: &mut Core) {
        if self.unapplied_bytes > 0 {
            self.counted = self.applied();
            self.unapplied_bytes = 0;
        }
        // In any case, because a snapshot clears only the count here.
        core.note_unapplied(0);
    }

    /// The time at which simulated work ends.
    #[inline]
    pub fn due(&self) -> LocalTime {
        self.due.unwrap_or(LocalTime(u64::MAX))
    }
}

/// A state machine on loan, and the committed commands that it must apply next.
#[derive(Clone, Debug)]
pub struct Job<S> {
    number: u64,
    applier: Applier<S>,
    /// The facts about a snapshot that must be begun first, and whether it needs a file even if it
    /// is a light one.
    saves: Option<(SnapshotHeader, bool)>,
    saved: Option<Begun<S>>,
    entries: Vec<Entry>,
    done: Vec<Applied>,
}

/// An entry that was applied.
#[derive(Clone, Debug)]
pub(super) struct Applied {
    id: LogId,
    bytes: u64,
    outcome: Outcome,
    digest: u64,
    began: Option<Limit>,
    expired: u64,
}

impl Applied {
    /// Applies an entry.
    #[inline]
    pub fn by<S: StateMachine>(applier: &mut Applier<S>, id: LogId, payload: &Payload) -> Self {
        let outcome = applier.apply_entry(id, payload);
        let (began, expired) = (applier.take_began(), applier.take_expired());
        Self { id, bytes: payload.len_bytes(), outcome, digest: applier.digest(), began, expired }
    }
}

impl<S: StateMachine> Job<S> {
    #[cfg(feature = "driver")]
    pub(crate) const fn applier(&self) -> &Applier<S> {
        &self.applier
    }

    /// Applies the commands, at least one of them, until `continues` returns false. The others stay
    /// with the node.
    pub fn run(&mut self, mut continues: impl FnMut() -> bool) {
        if let Some((header, needs_file)) = self.saves.take() {
            self.saved = Some(persisted::begin(&mut self.applier, header, needs_file));
        }
        for Entry { id, payload } in self.entries.drain(..) {
            self.done.push(Applied::by(&mut self.applier, id, &payload));
            if !continues() {
                break;
            }
        }
    }
}

/// The driver's side.
impl<S: StateMachine> Node<S> {
    /// Leaves the work of the state machine to [`Self::take_job`], unless its commands are
    /// [quick](StateMachine::is_quick).
    ///
    /// The node then continues while a command takes its time. It has no [applier](Self::applier)
    /// meanwhile.
    pub fn apply_when_asked(&mut self) {
        self.set_quick(self.config.machine.is_quick() && self.pace == Pace::AtOnce);
    }

    #[cfg(feature = "driver")]
    pub(crate) fn is_quick(&self) -> bool {
        self.pace == Pace::Quickly
    }

    /// Chooses whether later steps apply the commands that they commit, or leave them to jobs.
    pub(crate) const fn set_quick(&mut self, is_quick: bool) {
        self.pace = if is_quick { Pace::Quickly } else { Pace::WhenAsked };
    }

    /// The indexes of the commands in the next job. `None` if there is no job, or if one is in
    /// flight. A job without commands begins a snapshot.
    #[must_use]
    pub fn commands_waiting(&self) -> Option<Range<u64>> {
        let Running { seat, snapshots, .. } =
            self.running().filter(|_| matches!(self.pace, Pace::Quickly | Pace::WhenAsked))?;
        let applied = seat.here()?.applied();
        let next = applied.next().0;
        let waits = !seat.next.is_empty() || snapshots.may_take(applied);
        waits.then_some(next..next + seat.next.len() as u64)
    }

    /// Takes the state machine out of the node, with the commands that it must apply next. No more
    /// than [`append_bytes_max`](crate::config::Limits::append_bytes_max) bytes of them, unless one
    /// is larger.
    pub fn take_job(&mut self) -> Option<Job<S>> {
        self.commands_waiting()?;
        self.lend()
    }

    /// Takes the state machine out of the node for a read, as a job without commands. `None` if it
    /// is not there.
    #[cfg(feature = "driver")]
    pub(crate) fn take_for_reading(&mut self) -> Option<Job<S>> {
        let NodePhase::Running(running) = &mut self.phase else { return None };
        let applier = running.seat.take()?;
        Some(Job {
            number: running.seat.job,
            applier,
            saves: None,
            saved: None,
            entries: Vec::new(),
            done: Vec::new(),
        })
    }

    /// The header of a snapshot up to an applied entry; `None` if the log no longer has that entry.
    #[cfg(feature = "driver")]
    pub(crate) fn header_at(&self, index: LogIndex) -> Option<SnapshotHeader> {
        self.core()
            .filter(|core| core.log().id_at(index).is_some())
            .map(|core| header(&self.config.raft, core, index))
    }

    /// The reason why the state machine cannot continue. During a restore, the state machine in the
    /// settings reports it.
    #[cfg(feature = "driver")]
    #[inline]
    pub(crate) fn machine_failure(&self) -> Option<&str> {
        self.config.machine.failure().or_else(|| self.applier()?.machine().failure())
    }

    fn lend(&mut self) -> Option<Job<S>> {
        let NodePhase::Running(running) = &mut self.phase else { return None };
        let Running { core, seat, snapshots, .. } = &mut **running;
        let applier = seat.take()?;
        let saves = snapshots.may_take(seat.applied).then(|| {
            (header(&self.config.raft, core, seat.applied), snapshots.needs_file(seat.applied))
        });
        Some(Job {
            number: seat.job,
            applier,
            saves,
            saved: None,
            entries: take(&mut seat.next),
            done: Vec::new(),
        })
    }

    /// Takes the state machine back, and answers the clients whose commands it has applied.
    pub fn finish(&mut self, now: LocalTime, job: Job<S>, out: &mut Effects<Self>) {
        let NodePhase::Running(running) = &mut self.phase else { return };
        if running.seat.job != job.number {
            return; // A leader's snapshot has taken its place.
        }
        running.seat.applier = Some(job.applier);
        for applied in job.done {
            running.seat.unapplied_bytes =
                running.seat.unapplied_bytes.saturating_sub(applied.bytes);
            running.publish(applied, out);
        }
        running.core.note_unapplied(running.seat.unapplied_bytes);

        if let Some(begun) = job.saved {
            self.begin_snapshot(now, begun, out);
            // That snapshot has reset the schedule, and lacks the commands of this job.
            if let NodePhase::Running(running) = &mut self.phase {
                running.schedule_wanted_snapshot();
            }
        }
        self.follow_up(now, out);
    }
}

/// The simulated time.
impl<S: StateMachine> Node<S> {
    /// Ends the simulated work if its time has passed.
    pub(super) fn work_until(&mut self, now: LocalTime, out: &mut Effects<Self>) {
        let NodePhase::Running(running) = &mut self.phase else { return };
        if running.seat.due.take_if(|at| *at <= now).is_some()
            && let Some(mut job) = self.lend()
        {
            job.run(|| true);
            self.finish(now, job, out);
        }
    }
}

impl<S: StateMachine> Running<S> {
    /// Returns whether this step applies what is committed.
    #[inline]
    pub(super) fn applies_at_once(&self, config: &Config, pace: Pace) -> bool {
        match pace {
            Pace::AtOnce => true,
            Pace::Quickly => {
                let many = u64::from(config.limits.append_entries_max);
                let (applied, commit) = (self.seat.applied(), self.core.commit_index());
                let is_slow = |applier: &Applier<S>| applier.machine().has_slow_work(commit);
                self.seat.next.is_empty()
                    && commit.0 <= applied.0.saturating_add(many)
                    && !(applied < commit && self.seat.here().is_some_and(is_slow))
            }
            Pace::Simulated | Pace::WhenAsked => false,
        }
    }

    /// Applies what is committed. Returns the panic of a command if it is to be caught.
    #[inline]
    pub(super) fn apply_committed(
        &mut self,
        catches_panics: bool,
        store: &mut Wal,
        out: &mut Effects<Node<S>>,
    ) -> Option<Box<CommandPanic>> {
        while self.seat.applied() < self.core.commit_index() {
            let index = self.seat.applied().next();
            // Entries are applied in order, so a payload that is not in memory delays all later
            // ones.
            let payload = match self.core.log().payload(index) {
                View::Ready(payload) => payload,
                View::Pending => {
                    self.core.log().id_at(index).into_iter().for_each(|id| store.fetch(id));
                    break;
                }
                View::Damaged(id) => {
                    self.core.lack(id);
                    break;
                }
            };

            let id = LogId { term: self.core.log().term_at(index).unwrap_or_default(), index };
            let Some(applier) = self.seat.here_mut() else { break };
            match catch_unwind(AssertUnwindSafe(|| Applied::by(applier, id, payload))) {
                Ok(applied) => self.publish(applied, out),
                Err(panic) if catches_panics => {
                    return Some(Box::new((self.seat.abandon(), words_of(&*panic))));
                }
                Err(panic) => resume_unwind(panic),
            }
        }
        self.seat.count_anew(&mut self.core);
        None
    }

    /// Prepares the next job: counts what waits, and reads it if it is not in memory.
    pub(super) fn prepare_job(
        &mut self,
        now: LocalTime,
        config: &Config,
        pace: Pace,
        store: &mut Wal,
    ) {
        let Self { core, seat, .. } = self;
        seat.counted = seat.counted.max(seat.applied());
        while seat.counted < core.commit_index() {
            seat.counted = seat.counted.next();
            seat.unapplied_bytes += core.log().payload_bytes(seat.counted);
        }
        core.note_unapplied(seat.unapplied_bytes);
        if seat.applier.is_none() || !seat.next.is_empty() {
            return;
        }

        let next = seat.applied().next();
        if next <= core.commit_index() {
            match core.log().payload(next) {
                View::Ready(_) => {
                    let entries =
                        core.log().run(next, core.commit_index(), config.limits.append_bytes_max);
                    seat.next = entries.take(config.limits.append_entries_max as usize).collect();
                }
                View::Pending => core.log().id_at(next).into_iter().for_each(|id| store.fetch(id)),
                View::Damaged(id) => core.lack(id),
            }
        }

        if pace == Pace::Simulated
            && seat.due.is_none()
            && (!seat.next.is_empty() || self.snapshots.may_take(seat.applied()))
        {
            let commands = seat.next.iter().map(|entry| entry.id.index.0);
            let took_ns = commands
                .map(|index| duration_ns(config.apply_time_ns, config.cluster.0, index))
                .sum();
            seat.due = Some(now.plus_ns(took_ns));
        }
    }

    /// Lets a snapshot become due if the state machine wants one, and has applied anything since
    /// the latest one.
    #[inline]
    fn schedule_wanted_snapshot(&mut self) {
        if self.seat.here().is_some_and(|applier| applier.machine().wants_snapshot()) {
            let schedule = &mut self.snapshots.schedule;
            schedule.take_by(schedule.latest().next());
        }
    }

    /// Tells observers and clients about an applied entry.
    #[inline(always)] // The outcome then stays in registers.
    pub(super) fn publish(&mut self, applied: Applied, out: &mut Effects<Node<S>>) {
        let Applied { id, bytes, outcome, digest, began, expired } = applied;
        self.snapshots.schedule.note_applied(bytes);
        self.schedule_wanted_snapshot();
        if self.seat.here().is_some_and(|applier| applier.witness().is_some()) {
            return; // Nothing happened.
        }

        let command = match outcome {
            Outcome::Applied { session, sequence, .. } => Some((session, sequence)),
            _ => None,
        };
        out.observe(Observation::Applied { index: id.index, digest, command });
        self.digests.applied(id.index, digest, |alarm| out.observe(alarm));
        if let Some(limit) = began {
            out.observe(Observation::LimitBound { limit });
        }

        if expired > 0 {
            out.observe(Observation::SessionsExpired { index: id.index, count: expired });
        }
        self.report(id, outcome, out);
    }
}

/// The entry of a quick command that has panicked, and the panic's message.
pub(crate) type CommandPanic = (LogIndex, String);

/// The message of a panic, in one short line.
pub(crate) fn words_of(panic: &(dyn Any + Send)) -> String {
    let words = panic
        .downcast_ref::<&str>()
        .copied()
        .or_else(|| panic.downcast_ref::<String>().map(String::as_str));
    words
        .unwrap_or("no message")
        .chars()
        .take(500)
        .map(|letter| if letter.is_control() { ' ' } else { letter })
        .collect()
}

/// The facts about a snapshot of the state at an applied index.
pub(super) fn header(config: &Config, core: &Core, applied: LogIndex) -> SnapshotHeader {
    let last = core.log().id_at(applied).unwrap_or_default();
    mutant!(
        config,
        SnapshotIndexTooHigh,
        last = core.log().id_at(last.index.next()).unwrap_or(last)
    );
    let hash = core.log().hash_at(last.index).unwrap_or_default();
    let members = core.members_at(last.index);
    mutant!(config, SnapshotHasOldMembers, members = core.members_before_last_change(last.index));
    SnapshotHeader { cluster: config.cluster, last, hash, members: members.clone() }
}

/// The simulated duration of the command at an index, which is the same at all members. Most
/// commands take the shortest time, and one in 32 takes any time up to the longest.
#[doc(hidden)]
#[must_use]
pub fn duration_ns((shortest, longest): (u64, u64), cluster: u64, index: u64) -> u64 {
    let mut digest = Digest::new(cluster);
    digest.u64(index);
    let drawn = digest.value();
    if !drawn.is_multiple_of(32) {
        return shortest;
    }
    shortest + (drawn >> 5) % (longest.saturating_sub(shortest) + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_commands_are_slow_and_those_take_any_time_up_to_the_longest() {
        let durations = (1..=3_200).map(|index| duration_ns((10, 17), 7, index));
        let mut slow: Vec<u64> = durations.filter(|took_ns| *took_ns != 10).collect();
        assert!((60..120).contains(&slow.len()), "{} of 3,200", slow.len());
        slow.sort_unstable();
        slow.dedup();
        assert_eq!(slow, Vec::from_iter(11..=17));
    }
}
