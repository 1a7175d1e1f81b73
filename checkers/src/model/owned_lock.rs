//! The model of a lock that records its holder: only the holder may release it.
//!
//! The holder of a reentrant lock may take it again, and the lock is free after as many releases.
//! Fencing tokens are judged if the lock returns them: each holder's token is greater than all
//! before, and stays the same while it holds the lock.
//!
//! The lock determines what counts as an owner: a client, a session, a thread. Record the expiry of
//! a lease as a release in the owner's name, of unknown outcome.
//! Not here: locks that every client with the token may release (`lock`).

use super::{Call, Model, text};
use bytes::Bytes;
use std::borrow::Cow;

/// An operation on a lock.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Input {
    /// The key of the lock.
    pub key: Bytes,
    /// The owner in whose name the operation is.
    pub owner: Bytes,
    /// The action.
    pub action: Action,
}

/// An action of an owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Action {
    /// Take the lock; answered by [`Output::Acquired`] or [`Output::Busy`].
    Acquire,
    /// Give the lock back; answered by [`Output::Released`] or [`Output::NotHeld`].
    Release,
}

/// An answer to an owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Output {
    /// The owner holds the lock, with this token; `None` if the lock returns no token.
    Acquired(Option<u64>),
    /// The lock cannot be taken: another owner holds it, or this one does and may not take it
    /// again.
    Busy,
    /// The lock was released once.
    Released,
    /// The owner does not hold the lock, so nothing was done.
    NotHeld,
}

/// The state of a lock.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct State {
    /// The holder; `None` if the lock is free.
    pub holder: Option<Holder>,
    /// The least token that can be given next, or that a holder with an unknown token can have. The
    /// type is wider than a token, so that there is a number after the last token.
    pub next: u128,
}

/// The holder of a lock.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Holder {
    /// The owner.
    pub owner: Bytes,
    /// The number of releases that free the lock.
    pub holds: u64,
    /// The token, if it is known.
    pub token: Option<u64>,
}

/// The lock that records its holder.
///
/// ```
/// use bytes::Bytes;
/// use squall_checkers::model::Model;
/// use squall_checkers::model::owned_lock::{Action, Input, Output, OwnedLock};
///
/// let input =
///     |owner, action| Input { key: Bytes::new(), owner: Bytes::from_static(owner), action };
/// let lock = OwnedLock::default();
/// let held = lock.step(&lock.init(), &input(b"a", Action::Acquire), Some(&Output::Acquired(None)))
///     .expect("it is free");
/// assert_eq!(
///     lock.step(&held, &input(b"b", Action::Release), Some(&Output::Released)),
///     None,
///     "it is not theirs"
/// );
/// assert_eq!(
///     lock.step(&held, &input(b"a", Action::Acquire), Some(&Output::Acquired(None))),
///     None,
///     "it has it"
/// );
///
/// let lock = OwnedLock::reentrant();
/// assert!(
///     lock.step(&held, &input(b"a", Action::Acquire), Some(&Output::Acquired(None))).is_some(),
///     "once more"
/// );
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OwnedLock {
    holds_max: u64,
}

impl Default for OwnedLock {
    /// A lock that is not reentrant.
    fn default() -> Self {
        Self::up_to(1)
    }
}

impl OwnedLock {
    /// A lock that its holder may take again, as often as it likes.
    pub const fn reentrant() -> Self {
        Self::up_to(u64::MAX)
    }

    /// A lock that its holder may take up to `holds_max` times. Further attempts are refused.
    pub const fn up_to(holds_max: u64) -> Self {
        Self { holds_max }
    }

    fn acquire(self, state: &State, owner: &Bytes, output: Option<&Output>) -> Option<State> {
        let free = Holder { owner: owner.clone(), holds: 0, token: None };
        let holder = state.holder.as_ref().unwrap_or(&free);
        if holder.owner != *owner || self.holds_max <= holder.holds {
            return matches!(output, None | Some(Output::Busy)).then(|| state.clone());
        }
        let told = match output {
            None | Some(Output::Acquired(None)) => None,
            Some(Output::Acquired(token)) => *token,
            Some(_) => return None,
        };

        let is_possible = match (told, holder.token) {
            (Some(told), Some(token)) => told == token,
            (Some(told), None) => state.next <= told.into(),
            (None, _) => true,
        };
        let token = holder.token.or(told);
        let next = token.map_or(state.next, |token| u128::from(token) + 1);
        let holder = Holder { owner: owner.clone(), holds: holder.holds + 1, token };
        is_possible.then_some(State { holder: Some(holder), next })
    }

    fn release(state: &State, owner: &Bytes, output: Option<&Output>) -> Option<State> {
        let Some(holder) = state.holder.as_ref().filter(|holder| holder.owner == *owner) else {
            return matches!(output, None | Some(Output::NotHeld)).then(|| state.clone());
        };
        if !matches!(output, None | Some(Output::Released)) {
            return None;
        }
        let holds = holder.holds - 1;
        if 0 < holds {
            return Some(State {
                holder: Some(Holder { holds, ..holder.clone() }),
                next: state.next,
            });
        }
        // Everything that is possible after a greater token is also possible after the least one.
        Some(State { holder: None, next: state.next + u128::from(holder.token.is_none()) })
    }
}

impl Model for OwnedLock {
    type Key = Bytes;
    type Input = Input;
    type Output = Output;
    type State = State;
    type Horizon = ();

    fn partition_key<'a>(&self, input: &'a Input) -> Cow<'a, Bytes> {
        Cow::Borrowed(&input.key)
    }

    fn init(&self) -> State {
        State { holder: None, next: 0 }
    }

    fn step(&self, state: &State, input: &Input, output: Option<&Output>) -> Option<State> {
        match input.action {
            Action::Acquire => self.acquire(state, &input.owner, output),
            Action::Release => Self::release(state, &input.owner, output),
        }
    }

    fn is_read_only(&self, call: Call<'_, Input, Output>) -> bool {
        matches!(call.output, Some(Output::Busy | Output::NotHeld))
    }

    fn describe(&self, input: &Input, output: Option<&Output>) -> String {
        let action = match input.action {
            Action::Acquire => "acquire",
            Action::Release => "release",
        };
        let answer = output.map(|output| match output {
            Output::Acquired(None) | Output::Released => None,
            Output::Acquired(Some(token)) => Some(token.to_string()),
            Output::Busy => Some("busy".to_owned()),
            Output::NotHeld => Some("not held".to_owned()),
        });
        text::call(&format!("{action} by {}", text::quoted(&input.owner)), answer)
    }

    fn describe_state(&self, state: &State) -> String {
        let Some(Holder { owner, holds, token }) = &state.holder else {
            return format!("free, the next token is at least {}", state.next);
        };
        let times = if *holds == 1 { String::new() } else { format!(" {holds} times") };
        match token {
            Some(token) => format!("held{times} by {} with token {token}", text::quoted(owner)),
            None => format!(
                "held{times} by {} with an unknown token, at least {}",
                text::quoted(owner),
                state.next
            ),
        }
    }

    fn describe_key(&self, key: &Bytes) -> String {
        text::quoted(key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Step = (&'static str, Action, Option<Output>);

    /// Returns the position of the impossible step, if there is one.
    fn stops_at(lock: OwnedLock, steps: &[Step]) -> Option<usize> {
        let mut state = lock.init();
        for (at, (owner, action, output)) in steps.iter().enumerate() {
            let input = Input {
                key: Bytes::new(),
                owner: Bytes::from_static(owner.as_bytes()),
                action: *action,
            };
            match lock.step(&state, &input, output.as_ref()) {
                Some(next) => state = next,
                None => return Some(at),
            }
        }
        None
    }

    const fn acquired(owner: &'static str, token: u64) -> Step {
        (owner, Action::Acquire, Some(Output::Acquired(Some(token))))
    }

    const fn untold(owner: &'static str) -> Step {
        (owner, Action::Acquire, Some(Output::Acquired(None)))
    }

    const fn released(owner: &'static str) -> Step {
        (owner, Action::Release, Some(Output::Released))
    }

    const fn busy(owner: &'static str) -> Step {
        (owner, Action::Acquire, Some(Output::Busy))
    }

    #[test]
    fn only_the_holder_releases() {
        let lock = OwnedLock::default();
        assert_eq!(stops_at(lock, &[untold("a"), released("a"), untold("b"), released("b")]), None);
        assert_eq!(stops_at(lock, &[untold("a"), released("b")]), Some(1));
        assert_eq!(stops_at(lock, &[released("a")]), Some(0));
        assert_eq!(
            stops_at(
                lock,
                &[
                    untold("a"),
                    busy("b"),
                    ("b", Action::Release, Some(Output::NotHeld)),
                    untold("b")
                ]
            ),
            Some(3)
        );

        assert_eq!(
            stops_at(lock, &[untold("a"), ("a", Action::Release, Some(Output::NotHeld))]),
            Some(1)
        );
        assert_eq!(
            stops_at(lock, &[untold("a"), busy("a"), untold("a")]),
            Some(2),
            "not reentrant"
        );
        assert_eq!(
            stops_at(lock, &[("a", Action::Acquire, Some(Output::Released))]),
            Some(0),
            "no answer of an acquire"
        );
    }

    #[test]
    fn a_reentrant_lock_is_free_after_as_many_releases() {
        let steps =
            [untold("a"), untold("a"), released("a"), busy("b"), released("a"), untold("b")];
        assert_eq!(stops_at(OwnedLock::reentrant(), &steps), None);
        assert_eq!(
            stops_at(
                OwnedLock::reentrant(),
                &[untold("a"), untold("a"), released("a"), untold("b")]
            ),
            Some(3)
        );
        assert_eq!(stops_at(OwnedLock::reentrant(), &[untold("a"), busy("a")]), Some(1));
        assert_eq!(
            stops_at(OwnedLock::up_to(2), &[untold("a"), untold("a"), busy("a"), untold("a")]),
            Some(3)
        );
    }

    #[test]
    fn tokens_grow_from_holder_to_holder_and_stay_while_it_is_held() {
        let lock = OwnedLock::reentrant();
        assert_eq!(
            stops_at(
                lock,
                &[
                    acquired("a", 3),
                    acquired("a", 3),
                    released("a"),
                    released("a"),
                    acquired("a", 4)
                ]
            ),
            None
        );

        assert_eq!(stops_at(lock, &[acquired("a", 3), acquired("a", 4)]), Some(1));
        assert_eq!(stops_at(lock, &[acquired("a", 3), released("a"), acquired("b", 3)]), Some(2));
        assert_eq!(stops_at(lock, &[acquired("a", u64::MAX), released("a"), untold("b")]), None);
        let maybe = ("a", Action::Acquire, None);
        assert_eq!(
            stops_at(
                lock,
                &[maybe, acquired("a", 0), released("a"), released("a"), acquired("b", 0)]
            ),
            Some(4)
        );

        assert_eq!(
            stops_at(lock, &[maybe, released("a"), acquired("b", 0)]),
            Some(2),
            "the unknown token was at least 0"
        );
    }
}
