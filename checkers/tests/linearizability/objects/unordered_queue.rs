//! An unordered queue as a number whose hexadecimal digits count the values of each letter.

use super::{Drawn, Object, QueueObject, place};
use crate::linearizability::generate::Random;
use bytes::Bytes;
use squall_checkers::model::unordered_queue::{Action, Input, Output, UnorderedQueue};

pub struct UnorderedQueueObject;

/// One value of a letter.
fn one(value: &[u8]) -> u64 {
    assert!(matches!(value[..], [b'a'..=b'o']), "the twin is for fifteen letters");
    1 << (4 * (value[0] - b'a'))
}

/// The letters in the queue, each once.
fn letters(state: u64) -> impl Iterator<Item = Bytes> {
    (b'a'..=b'o')
        .filter(move |letter| state & (15 * one(&[*letter])) != 0)
        .map(|letter| Bytes::from(vec![letter]))
}

impl Object for UnorderedQueueObject {
    type Input = Input;
    type Output = Output;
    type State = u64;

    fn key(input: &Input) -> usize {
        place(&input.key)
    }

    fn execute(state: &u64, input: &Input, answer: Option<&Output>, next: &mut Vec<u64>) {
        match (&input.action, answer) {
            (Action::Enqueue { value }, None | Some(Output::Done)) => next.push(state + one(value)),
            (Action::Dequeue, None | Some(Output::Dequeued(None))) if *state == 0 => next.push(0),
            (Action::Dequeue, None) => {
                next.extend(letters(*state).map(|letter| state - one(&letter)))
            }
            (Action::Dequeue, Some(Output::Dequeued(Some(value))))
                if letters(*state).any(|letter| letter == value) =>
            {
                next.push(state - one(value));
            }
            _ => {}
        }
    }
}

impl Drawn for UnorderedQueueObject {
    type Model = UnorderedQueue;

    fn model() -> UnorderedQueue {
        UnorderedQueue
    }

    fn input(random: &mut Random, key: Bytes) -> Input {
        QueueObject::input(random, key)
    }

    fn input_with(random: &mut Random, key: Bytes, letter: &'static str, style: u64) -> Input {
        QueueObject::input_with(random, key, letter, style)
    }

    fn answer(random: &mut Random, state: &u64, input: &Input) -> Output {
        if let Action::Enqueue { .. } = input.action {
            return Output::Done;
        }
        let there: Vec<Bytes> = letters(*state).collect();
        let places: Vec<usize> = (0..there.len()).collect();
        Output::Dequeued((*state != 0).then(|| there[random.pick(&places)].clone()))
    }

    fn any_answer(random: &mut Random, input: &Input) -> Output {
        QueueObject::any_answer(random, input)
    }
}
