//! The numbers of a session's commands: those that are awaited, and the next one.
//!
//! The state machine forgets the answers below the first awaited number, and never carries out a
//! command below it. So a command that is given up must remove its number. Once no lower number is
//! awaited either, the next command keeps it from taking effect.
//!
//! Not here: how a member uses the numbers ([`crate::applier::session`]).

use crate::types::SessionId;

/// The most that the next number may be ahead of the first awaited one. By default members cache
/// this many answers, and refuse commands after them.
const SPAN: u64 = u128::BITS as u64;

/// The open session, if there is one, and its outstanding sequence numbers.
#[derive(Debug, Default)]
pub(super) struct Window {
    session: Option<SessionId>,
    last: u64,
    /// Bit `n` is set if the number `last - n` is awaited.
    awaited: u128,
}

/// The session and the number of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Number {
    pub(super) session: SessionId,
    pub(super) sequence: u64,
}

/// Why there is no number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NoNumber {
    /// A session must be opened first.
    NoSession,
    /// The first awaited number is too far behind.
    Full,
}

impl Window {
    /// Starts a new session. The awaited numbers of an earlier one are forgotten.
    pub(super) fn open(&mut self, session: SessionId) {
        *self = Self { session: Some(session), ..Self::default() };
    }

    /// Forgets a session that has expired, unless another one has replaced it already.
    pub(super) fn close(&mut self, session: SessionId) {
        if self.session == Some(session) {
            *self = Self::default();
        }
    }

    pub(super) const fn is_open(&self) -> bool {
        self.session.is_some()
    }

    /// Takes the next number, which is awaited from now on.
    pub(super) fn begin(&mut self) -> Result<Number, NoNumber> {
        let session = self.session.ok_or(NoNumber::NoSession)?;
        let sequence = self.last + 1;
        if self.first().is_some_and(|first| sequence - first >= SPAN) {
            return Err(NoNumber::Full);
        }
        self.last = sequence;
        self.awaited = self.awaited << 1 | 1;
        Ok(Number { session, sequence })
    }

    /// Notes that a number is not awaited any more. Returns whether that may help a command that
    /// has found the window full. That window may have belonged to an expired session.
    pub(super) fn end(&mut self, number: Number) -> bool {
        let age = self.last.wrapping_sub(number.sequence);
        if self.session != Some(number.session) || age >= SPAN {
            return true;
        }
        self.awaited &= !(1 << age);
        age == SPAN - 1
    }

    fn first(&self) -> Option<u64> {
        self.awaited.checked_ilog2().map(|age| self.last - u64::from(age))
    }

    /// The first awaited number, which a command carries whenever it is sent.
    pub(super) fn first_awaited(&self, number: Number) -> u64 {
        let first = self.first().filter(|_| self.session == Some(number.session));
        // After a session has expired, we no longer know which of its commands are outstanding.
        first.unwrap_or(1).min(number.sequence)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: SessionId = SessionId(1);
    const TWO: SessionId = SessionId(2);

    fn open() -> Window {
        let mut window = Window::default();
        assert_eq!(window.begin(), Err(NoNumber::NoSession));
        window.open(ONE);
        window
    }

    #[test]
    fn who_gives_up_holds_nobody_back() {
        let mut window = open();
        let [first, second, third] = [(); 3].map(|()| window.begin().unwrap());
        assert_eq!([first.sequence, second.sequence, third.sequence], [1, 2, 3]);
        assert_eq!(window.first_awaited(third), 1);
        window.end(second);
        assert_eq!(window.first_awaited(third), 1);
        window.end(first);
        assert_eq!(window.first_awaited(third), 3);
        window.end(third);
        let next = window.begin().unwrap();
        assert_eq!((next.sequence, window.first_awaited(next)), (4, 4));
    }

    /// Otherwise the members would forget answers that are awaited.
    #[test]
    fn nobody_runs_away_from_the_slowest() {
        let mut window = open();
        let slow = window.begin().unwrap();
        for _ in 1..SPAN {
            let quick = window.begin().unwrap();
            assert!(!window.end(quick));
        }
        assert_eq!(window.begin(), Err(NoNumber::Full));
        assert!(window.end(slow), "waiting commands must be woken");
        assert_eq!(window.begin().unwrap().sequence, SPAN + 1);
    }

    #[test]
    fn a_session_that_has_expired_leaves_the_next_one_alone() {
        let mut window = open();
        let old = window.begin().unwrap();
        window.close(ONE);
        assert!(!window.is_open());
        window.open(TWO);
        let new = window.begin().unwrap();
        assert_eq!(new, Number { session: TWO, sequence: 1 });
        window.end(old);
        window.close(ONE);
        assert_eq!((window.first_awaited(old), window.first_awaited(new)), (1, 1));
        assert_eq!(window.begin().unwrap().sequence, 2);
    }
}
