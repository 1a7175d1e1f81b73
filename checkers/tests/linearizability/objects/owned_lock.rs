//! A lock that knows its holder. Its tokens are numbers. If an answer does not contain the token,
//! every possible one is tried.

use super::lock::TOLD;
use super::{Drawn, Object, place};
use crate::linearizability::generate::{Random, bytes};
use bytes::Bytes;
use squall_checkers::model::owned_lock::{Action, Input, Output, OwnedLock};

/// The holder may acquire the lock up to `HOLDS` times.
pub struct OwnedLockObject<const HOLDS: u64>;

/// The holder (the first byte of its name), the number of its holds and its token; then the least
/// token that can come next.
type State = (Option<(u8, u64, u64)>, u64);

impl<const HOLDS: u64> Object for OwnedLockObject<HOLDS> {
    type Input = Input;
    type Output = Output;
    type State = State;

    fn key(input: &Input) -> usize {
        place(&input.key)
    }

    fn execute(
        &(holder, least): &State,
        input: &Input,
        answer: Option<&Output>,
        next: &mut Vec<State>,
    ) {
        let owner = input.owner[0];
        match (input.action, holder) {
            (Action::Acquire, None) => {
                for token in least..=least.max(TOLD) {
                    let fits = match answer {
                        None | Some(Output::Acquired(None)) => true,
                        Some(Output::Acquired(Some(told))) => *told == token,
                        Some(_) => false,
                    };
                    next.extend(fits.then_some((Some((owner, 1, token)), token + 1)));
                }
            }
            (Action::Acquire, Some((holder, holds, token))) if holder == owner && holds < HOLDS => {
                let told = [Output::Acquired(None), Output::Acquired(Some(token))];
                if answer.is_none_or(|answer| told.contains(answer)) {
                    next.push((Some((owner, holds + 1, token)), least));
                }
            }
            (Action::Acquire, Some(_)) if answer.is_none_or(|answer| *answer == Output::Busy) => {
                next.push((holder, least))
            }
            (Action::Release, Some((holder, holds, token))) if holder == owner => {
                let fits = answer.is_none_or(|answer| *answer == Output::Released);
                next.extend(
                    fits.then_some(((holds > 1).then_some((owner, holds - 1, token)), least)),
                );
            }
            (Action::Release, _) if answer.is_none_or(|answer| *answer == Output::NotHeld) => {
                next.push((holder, least))
            }
            _ => {}
        }
    }
}

impl<const HOLDS: u64> Drawn for OwnedLockObject<HOLDS> {
    type Model = OwnedLock;

    fn model() -> OwnedLock {
        OwnedLock::up_to(HOLDS)
    }

    fn input(random: &mut Random, key: Bytes) -> Input {
        let owner = bytes(random.pick(&["p", "p", "q"]));
        Input { key, owner, action: random.pick(&[Action::Acquire, Action::Release]) }
    }

    fn answer(random: &mut Random, &(holder, least): &State, input: &Input) -> Output {
        let told = |random: &mut Random, token: u64| {
            Output::Acquired(random.pick(&[None, Some(token)]).filter(|token| *token < TOLD))
        };
        let mine = holder.filter(|(owner, ..)| *owner == input.owner[0]);
        match (input.action, mine) {
            (Action::Acquire, None) if holder.is_some() => Output::Busy,
            (Action::Acquire, None) => {
                let more = random.below(2);
                told(random, least + more)
            }
            (Action::Acquire, Some((_, holds, token))) if holds < HOLDS => told(random, token),
            (Action::Acquire, Some(_)) => Output::Busy,
            (Action::Release, Some(_)) => Output::Released,
            (Action::Release, None) => Output::NotHeld,
        }
    }

    fn any_answer(random: &mut Random, input: &Input) -> Output {
        match input.action {
            Action::Acquire if random.below(4) == 0 => Output::Busy,
            Action::Acquire => Output::Acquired(random.pick(&[None, Some(0), Some(1), Some(2)])),
            Action::Release => random.pick(&[Output::NotHeld, Output::Released]),
        }
    }
}
