//! Retries: decides after each attempt whether a request is repeated, and what its caller may
//! conclude.
//!
//! The answer to one attempt says nothing about an earlier, unanswered one. A leader may commit a
//! command and crash, and its successor may then refuse the retry. So a request remembers whether
//! any attempt may have taken effect. From then on, only the state machine's answer is definite.
//!
//! Not here: the choice of the member to ask ([`super::route`]).

use crate::node::request::{Refused, Reply};
use crate::server::client::Unanswered;
use crate::server::pace::Pace;
use crate::types::LocalTime;

/// The time that the first attempt waits for its answer before another member is asked. Each
/// attempt without an answer doubles it. Otherwise repeated requests would overload a slow cluster.
const TIMEOUT_NS: u64 = 500_000_000;

/// An attempt at a membership change waits for at least this many commit latencies. A change has up
/// to three commits, and a wait for its members.
const CHANGE_LATENCIES: u64 = 8;

/// A timeout or pause grows to at most 32 times its first value, so that a healed cluster is still
/// found.
const DOUBLINGS_MAX: u32 = 5;

/// The number of [`Reply::Unknown`] after which a request is repeated at once. Changes of the
/// leader cause a few. More of them mean that the request itself is the cause, as when its answer
/// is too long for a message.
const PROMPT_REPEATS: u32 = 3;

/// The first pause after them. Each further one doubles it.
const PAUSE_NS: u64 = 100_000_000;

/// A request that is sent to one member after the other until it has an answer.
#[derive(Debug, Default)]
pub(super) struct Retry {
    /// True if an attempt had no answer and may have taken effect.
    uncertain: bool,
    /// True if the request has no effect, so that each answer is definite.
    is_harmless: bool,
    is_change: bool,
    unanswered: u32,
    /// The member and the beginning of the first attempt without an answer.
    first_unanswered: Option<(usize, LocalTime)>,
    /// The number of attempts that got [`Reply::Unknown`].
    unknown: u32,
    /// The position of the member that was asked last.
    pub(super) asked: usize,
}

/// The next step after an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Repeat the request under the same number.
    Again,
    /// The request had no effect and never will have. Repeat it under a new number.
    Renumber,
    /// The request had no effect and never will have. Repeat it in a new session.
    Reopen,
    /// The request has this answer.
    Done(Reply),
    /// No member accepts the request.
    Refused(Refused),
    /// It can no longer be found out whether the request took effect.
    Unknown,
}

impl Retry {
    pub(super) fn for_barrier() -> Self {
        Self { is_harmless: true, ..Self::default() }
    }

    pub(super) fn for_change() -> Self {
        Self { is_change: true, ..Self::default() }
    }

    /// The time to wait for the next answer.
    pub(super) fn timeout_ns(&self, pace: &Pace) -> u64 {
        let least_ns = if self.is_change { CHANGE_LATENCIES * pace.latency_ns() } else { 0 };
        pace.of_attempts().ns(TIMEOUT_NS << self.unanswered.min(DOUBLINGS_MAX)).max(least_ns)
    }

    /// Measures the latency of a commit. A repetition may share the commit of the first attempt, so
    /// it counts from there.
    pub(super) fn measure(
        &mut self,
        pace: &Pace,
        asked_at: LocalTime,
        now: LocalTime,
        answer: &Result<Reply, Unanswered>,
    ) {
        match answer {
            Err(Unanswered::Unknown) => {
                _ = self.first_unanswered.get_or_insert((self.asked, asked_at))
            }
            Ok(Reply::Applied { .. } | Reply::Registered { .. } | Reply::SessionExpired) => {
                let began = self
                    .first_unanswered
                    .filter(|(at, _)| *at == self.asked)
                    .map_or(asked_at, |(_, began)| began);
                pace.note_latency(now.0.saturating_sub(began.0));
            }
            _ => {}
        }
    }

    /// The pause before the next attempt, after the answer [`Reply::Unknown`].
    pub(super) fn pause_ns(&self) -> Option<u64> {
        self.unknown
            .checked_sub(PROMPT_REPEATS + 1)
            .map(|doublings| PAUSE_NS << doublings.min(DOUBLINGS_MAX))
    }

    /// Returns whether the request may have taken effect.
    pub(super) const fn is_uncertain(&self) -> bool {
        self.uncertain && !self.is_harmless
    }

    /// Notes that an attempt may have taken effect in part.
    pub(super) const fn doubt(&mut self) {
        self.uncertain = true;
    }

    /// Evaluates the answer to an attempt.
    pub(super) fn on_response(&mut self, answer: Result<Reply, Unanswered>) -> Verdict {
        let definite = |verdict| if self.is_uncertain() { Verdict::Unknown } else { verdict };
        match answer {
            Ok(Reply::SessionExpired) => definite(Verdict::Reopen),
            Ok(Reply::Forgotten) => definite(Verdict::Renumber),
            Ok(Reply::Refused(
                refused @ (Refused::TooLarge
                | Refused::NotAllowed
                | Refused::Unreadable
                | Refused::NoRoom),
            )) => definite(Verdict::Refused(refused)),
            Ok(Reply::Refused(_)) | Err(Unanswered::NeverSent) => Verdict::Again,
            Ok(Reply::Unknown) => {
                self.uncertain = true;
                self.unknown = self.unknown.saturating_add(1);
                Verdict::Again
            }
            Err(Unanswered::Unknown) => {
                self.uncertain = true;
                self.unanswered += 1;
                Verdict::Again
            }
            Ok(reply) => Verdict::Done(reply),
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::types::LogIndex;

    const NOT_LEADER: Reply = Reply::Refused(Refused::NotLeader { leader: None });

    fn applied() -> Reply {
        Reply::Applied { index: LogIndex(7), output: Bytes::new() }
    }

    #[test]
    fn what_was_never_sent_or_refused_may_still_end_in_any_way() {
        for (last, verdict) in [
            (Reply::SessionExpired, Verdict::Reopen),
            (Reply::Forgotten, Verdict::Renumber),
            (Reply::Refused(Refused::TooLarge), Verdict::Refused(Refused::TooLarge)),
            (Reply::Refused(Refused::NotAllowed), Verdict::Refused(Refused::NotAllowed)),
            (applied(), Verdict::Done(applied())),
        ] {
            let mut retry = Retry::default();
            for harmless in
                [Err(Unanswered::NeverSent), Ok(NOT_LEADER), Ok(Reply::Refused(Refused::Busy))]
            {
                assert_eq!(retry.on_response(harmless), Verdict::Again);
            }
            assert!(!retry.is_uncertain());
            assert_eq!(retry.on_response(Ok(last)), verdict);
        }
    }

    /// An expired session cannot tell whether the first attempt took effect. Neither can a refusal.
    #[test]
    fn what_may_have_happened_is_answered_or_unknown() {
        for lost in [Err(Unanswered::Unknown), Ok(Reply::Unknown)] {
            for last in [
                Reply::SessionExpired,
                Reply::Forgotten,
                Reply::Refused(Refused::TooLarge),
                Reply::Refused(Refused::NotAllowed),
            ] {
                let mut retry = Retry::default();
                assert_eq!(retry.on_response(lost.clone()), Verdict::Again);
                assert_eq!(retry.on_response(Ok(NOT_LEADER)), Verdict::Again);
                assert!(retry.is_uncertain());
                assert_eq!(retry.on_response(Ok(last)), Verdict::Unknown);
                assert_eq!(retry.on_response(Ok(applied())), Verdict::Done(applied()));
            }
        }
    }

    #[test]
    fn a_late_barrier_succeeds_and_gives_the_next_request_more_time() {
        let (mut retry, pace) = (Retry::for_barrier(), Pace::default());
        let attempts = [(0, 1, Err(Unanswered::Unknown)), (1, 3, Ok(Reply::SessionExpired))];
        let verdicts = attempts.map(|(began, ended, answer)| {
            retry.measure(
                &pace,
                LocalTime(began * TIMEOUT_NS),
                LocalTime(ended * TIMEOUT_NS),
                &answer,
            );
            retry.on_response(answer)
        });
        assert_eq!(verdicts, [Verdict::Again, Verdict::Reopen]);
        assert_eq!(Retry::default().timeout_ns(&pace), 3 * TIMEOUT_NS);
    }

    #[test]
    fn a_request_whose_outcome_stays_unknown_is_repeated_ever_more_rarely() {
        let mut retry = Retry::default();
        let pauses = [(); 6].map(|()| {
            retry.on_response(Ok(Reply::Unknown));
            retry.pause_ns().map_or(0, |pause_ns| pause_ns / PAUSE_NS)
        });
        assert_eq!(pauses, [0, 0, 0, 1, 2, 4]);
    }

    #[test]
    fn each_attempt_without_an_answer_is_followed_by_more_patience() {
        let mut retry = Retry::default();
        let timeout: Vec<u64> = (0..8)
            .map(|_| {
                let timeout_ns = retry.timeout_ns(&Pace::default());
                retry.on_response(Err(Unanswered::Unknown));
                timeout_ns / TIMEOUT_NS
            })
            .collect();
        assert_eq!(timeout, [1, 2, 4, 8, 16, 32, 32, 32]);
    }
}
