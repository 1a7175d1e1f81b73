//! A circuit breaker per peer. After several failures in a row, no messages are queued for the peer
//! until it answers. During a trial, control messages are an exception.
//!
//! ```text
//!            success              failure, fewer than the threshold in a row
//!           +-------+             +-------+
//!           |       v             v       |
//!           |     +-----------------------+-+   failure, the last of the threshold    +------------------+
//!           +-----+ Closed { failures }     +---------------------------------------->| Open { until }   |
//!                 +-------------------------+                                         +------------------+
//!                    ^     success                               failure                ^             |
//!                    |                    +----------+                                  |             |
//!                    +--------------------+ HalfOpen +----------------------------------+             |
//!                                         +----------+                                                |
//!                                               ^                 trial, not before `until`           |
//!                                               +-----------------------------------------------------+
//! ```
//!
//! Without it, a node would fill the queues of a dead peer with messages that are stale when the
//! peer returns. Raft needs none of them: it repeats dropped messages, as after a lost packet.
//!
//! Not here: the length of the pauses ([`crate::server::backoff`]), clocks, sockets. The caller
//! decides what counts as a success. It should be an *answer* of the peer, because a broken peer
//! may still accept connections.

use std::num::NonZeroU32;

use crate::process::Lane;
use crate::types::LocalTime;

/// Decides whether messages for a peer are worth queueing.
///
/// ```
/// use std::num::NonZeroU32;
/// use squall_raft::process::Lane;
/// use squall_raft::server::breaker::Breaker;
/// use squall_raft::types::LocalTime;
///
/// let mut breaker = Breaker::new(NonZeroU32::new(2).unwrap());
/// breaker.on_failure(LocalTime(10));
/// assert!(breaker.allows(Lane::Bulk)); // one failure is nothing special
/// breaker.on_failure(LocalTime(20));
/// assert!(!breaker.allows(Lane::Control));
/// assert!(!breaker.on_trial(LocalTime(19)));
/// assert!(breaker.on_trial(LocalTime(20)));
/// assert!(breaker.allows(Lane::Control) && !breaker.allows(Lane::Bulk));
/// breaker.on_success();
/// assert!(breaker.allows(Lane::Bulk));
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Breaker {
    threshold: NonZeroU32,
    state: State,
}

/// The state of a [`Breaker`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// The peer works, or has not failed often enough.
    Closed {
        /// Failures since the last success; fewer than the threshold.
        failures: u32,
    },
    /// No messages are queued for the peer.
    Open {
        /// The time of the next trial.
        until: LocalTime,
    },
    /// One trial is in flight.
    HalfOpen,
}

impl Breaker {
    /// A closed breaker that opens after this many failures in a row.
    #[must_use]
    pub const fn new(threshold: NonZeroU32) -> Self {
        Self { threshold, state: State::Closed { failures: 0 } }
    }

    /// The present state.
    #[must_use]
    pub const fn state(&self) -> State {
        self.state
    }

    /// Returns whether a message of this lane may be queued now.
    ///
    /// During a trial only control messages may be queued. The trial consists of them, and they are
    /// small. They also let an election notice a returned peer without waiting for the next round.
    #[must_use]
    pub fn allows(&self, lane: Lane) -> bool {
        match self.state {
            State::Closed { .. } => true,
            State::HalfOpen => lane == Lane::Control,
            State::Open { .. } => false,
        }
    }

    /// The time of the next trial, if the breaker is open.
    #[must_use]
    pub const fn deadline(&self) -> Option<LocalTime> {
        match self.state {
            State::Open { until } => Some(until),
            State::Closed { .. } | State::HalfOpen => None,
        }
    }

    /// Notes a failure of the peer. If the breaker opens, the next trial is due at `retry_at`.
    ///
    /// An open breaker does not change. Otherwise failures that are reported late could put the
    /// trial off for ever.
    pub fn on_failure(&mut self, retry_at: LocalTime) {
        self.state = match self.state {
            State::Closed { failures } if failures + 1 < self.threshold.get() => {
                State::Closed { failures: failures + 1 }
            }
            State::Closed { .. } | State::HalfOpen => State::Open { until: retry_at },
            open @ State::Open { .. } => open,
        };
        self.check();
    }

    /// Begins a trial if the breaker is open and the trial is due. Returns whether it began.
    pub fn on_trial(&mut self, now: LocalTime) -> bool {
        let due = self.deadline().is_some_and(|until| until <= now);
        if due {
            self.state = State::HalfOpen;
        }
        due
    }

    /// Notes an answer of the peer. Closes the breaker from any state, and forgets the failures.
    pub fn on_success(&mut self) {
        self.state = State::Closed { failures: 0 };
    }

    fn check(&self) {
        if let State::Closed { failures } = self.state {
            debug_assert!(
                failures < self.threshold.get(),
                "{self:?} is closed in spite of its failures"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[derive(Clone, Copy, Debug)]
    enum Step {
        Failure { wait: u64 },
        Success,
        Trial,
        Pass { time: u64 },
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![
            4 => (0..20u64).prop_map(|wait| Step::Failure { wait }),
            1 => Just(Step::Success),
            3 => Just(Step::Trial),
            2 => (0..30u64).prop_map(|time| Step::Pass { time }),
        ]
    }

    /// A model that derives the state from the history: the events since the last success, and the
    /// trials.
    #[derive(Default)]
    struct Model {
        failures: u32,
        /// The time of the next trial, while the breaker is open.
        due: Option<u64>,
        on_trial: bool,
    }

    impl Model {
        fn take(&mut self, step: Step, now: u64, threshold: u32) {
            match step {
                Step::Success => *self = Self::default(),
                Step::Failure { wait } => {
                    self.failures += 1;
                    let opens = self.on_trial || (self.due.is_none() && self.failures >= threshold);
                    if opens {
                        (self.due, self.on_trial) = (Some(now + wait), false);
                    }
                }
                Step::Trial => {
                    if self.due.is_some_and(|due| due <= now) {
                        (self.due, self.on_trial) = (None, true);
                    }
                }
                Step::Pass { .. } => {}
            }
        }

        fn state(&self) -> State {
            match self.due {
                Some(due) => State::Open { until: LocalTime(due) },
                None if self.on_trial => State::HalfOpen,
                None => State::Closed { failures: self.failures },
            }
        }
    }

    proptest! {
        #![proptest_config(squall_effort::cases(256))]

        #[test]
        fn follows_the_model_and_never_sticks(
            threshold in 1..5u32,
            steps in prop::collection::vec(step(), 0..60),
        ) {
            let mut breaker = Breaker::new(NonZeroU32::new(threshold).unwrap());
            let (mut model, mut now) = (Model::default(), 0);
            for step in steps {
                match step {
                    Step::Failure { wait } => breaker.on_failure(LocalTime(now + wait)),
                    Step::Success => breaker.on_success(),
                    Step::Trial => {
                        let due = breaker.deadline().is_some_and(|until| until.0 <= now);
                        prop_assert_eq!(breaker.on_trial(LocalTime(now)), due);
                    }
                    Step::Pass { time } => now += time,
                }
                model.take(step, now, threshold);
                prop_assert_eq!(breaker.state(), model.state());
                let (control, bulk) = (breaker.allows(Lane::Control), breaker.allows(Lane::Bulk));
                prop_assert_eq!(control, !matches!(breaker.state(), State::Open { .. }));
                prop_assert_eq!(bulk, matches!(breaker.state(), State::Closed { .. }));
                never_sticks(breaker)?;
            }
        }
    }

    /// Checks that every state leads back to closed: a due trial begins, its success closes the
    /// breaker, and its failure opens it again.
    fn never_sticks(mut breaker: Breaker) -> Result<(), TestCaseError> {
        if let State::Open { until } = breaker.state() {
            let mut early = breaker;
            prop_assert!(until.0 == 0 || !early.on_trial(LocalTime(until.0 - 1)));
            prop_assert!(breaker.on_trial(until));
        }
        if breaker.state() == State::HalfOpen {
            prop_assert!(!breaker.on_trial(LocalTime(u64::MAX)), "one trial at a time");
            let mut fails = breaker;
            fails.on_failure(LocalTime(u64::MAX));
            prop_assert_eq!(fails.state(), State::Open { until: LocalTime(u64::MAX) });
            breaker.on_success();
            prop_assert_eq!(breaker.state(), State::Closed { failures: 0 });
        }
        Ok(())
    }

    #[test]
    fn late_failures_do_not_put_the_trial_off() {
        let mut breaker = Breaker::new(NonZeroU32::MIN);
        breaker.on_failure(LocalTime(10));
        breaker.on_failure(LocalTime(u64::MAX));
        assert_eq!(breaker.deadline(), Some(LocalTime(10)));
        assert!(breaker.on_trial(LocalTime(10)));
    }

    #[test]
    fn counts_failures_in_a_row_only() {
        let mut breaker = Breaker::new(NonZeroU32::new(3).unwrap());
        for _ in 0..100 {
            breaker.on_failure(LocalTime(1));
            breaker.on_failure(LocalTime(1));
            assert_eq!(breaker.state(), State::Closed { failures: 2 });
            breaker.on_success();
        }
        (0..3).for_each(|_| breaker.on_failure(LocalTime(1)));
        assert_eq!(breaker.state(), State::Open { until: LocalTime(1) });
    }
}
