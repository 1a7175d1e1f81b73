//! The model of a queue that keeps no order: every value that was put in comes out at most once, in
//! any order.
//!
//! The operations are those of [`queue`](super::queue). As there, a dequeue that finds nothing
//! means that the queue is empty. A dequeue of unknown outcome takes any value that is there. It is
//! unknown which one, so the model does not choose: the state counts such dequeues, and keeps the
//! values that were there when each of them happened.
//! Not here: queues that are first in, first out (`queue`).

use super::queue::Queue;
pub use super::queue::{Action, Input, Output};
use super::{Call, Model, Queueing, text};
use bytes::Bytes;
use std::borrow::Cow;

/// The values in the queue, as far as they are known.
///
/// Between two layers, a dequeue took an unknown value from one of the earlier layers. The first
/// layers always hold more values than were taken from them. Otherwise all their values are gone,
/// and the layers are dropped.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct State {
    /// Each layer is in ascending order; there is at least one.
    layers: Vec<Vec<Bytes>>,
}

impl Default for State {
    fn default() -> Self {
        Self { layers: vec![Vec::new()] }
    }
}

impl FromIterator<Bytes> for State {
    fn from_iter<I: IntoIterator<Item = Bytes>>(values: I) -> Self {
        let mut state = Self::default();
        values.into_iter().for_each(|value| state.put(value));
        state
    }
}

impl State {
    /// Returns whether the queue is certainly empty. If not, it certainly holds a value.
    fn is_empty(&self) -> bool {
        self.layers.iter().all(Vec::is_empty)
    }

    fn put(&mut self, value: Bytes) {
        let newest = self.layers.last_mut().expect("there is always a layer");
        newest.insert(newest.partition_point(|other| *other <= value), value);
    }

    /// Removes this value; `false` if it is not there.
    fn take(&mut self, value: &Bytes) -> bool {
        // Of equal values the newest one is removed. A dequeue that may have taken it may have
        // taken the others as well.
        let layers = &mut self.layers;
        let place_in = |layer: &Vec<Bytes>| layer.binary_search(value).ok();
        let mut places = layers
            .iter()
            .enumerate()
            .filter_map(|(number, layer)| Some((number, place_in(layer)?)));
        let Some((number, place)) = places.next_back() else { return false };
        layers[number].remove(place);
        self.settle();
        true
    }

    /// Notes that an unknown value was taken, if there was any value.
    fn take_any(&mut self) {
        if !self.is_empty() {
            self.layers.push(Vec::new());
            self.settle();
        }
    }

    /// Drops the first layers if as many values were taken from them as they hold.
    fn settle(&mut self) {
        let mut held = 0;
        let all_gone = |(taken, layer): (usize, &Vec<Bytes>)| {
            held += layer.len();
            (held == taken).then_some(taken)
        };
        let gone = (1..self.layers.len()).zip(&self.layers).filter_map(all_gone).last();
        self.layers.drain(..gone.unwrap_or(0));
    }
}

/// The queue that keeps no order.
///
/// ```
/// use bytes::Bytes;
/// use squall_checkers::model::Model;
/// use squall_checkers::model::unordered_queue::{Action, Input, Output, UnorderedQueue};
///
/// let dequeue = Input { key: Bytes::new(), action: Action::Dequeue };
/// let state = ["1", "2"].map(Bytes::from).into_iter().collect();
/// let dequeued = |value: &'static str| Output::Dequeued(Some(Bytes::from(value)));
/// let state = UnorderedQueue.step(&state, &dequeue, Some(&dequeued("2")))
///     .expect("any of them may be first");
/// assert_eq!(UnorderedQueue.step(&state, &dequeue, Some(&dequeued("2"))), None, "it is gone");
/// ```
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct UnorderedQueue;

impl Model for UnorderedQueue {
    type Key = Bytes;
    type Input = Input;
    type Output = Output;
    type State = State;
    type Horizon = ();

    fn partition_key<'a>(&self, input: &'a Input) -> Cow<'a, Bytes> {
        Cow::Borrowed(&input.key)
    }

    fn init(&self) -> State {
        State::default()
    }

    fn step(&self, state: &State, input: &Input, output: Option<&Output>) -> Option<State> {
        self.advance(state.clone(), input, output)
    }

    fn advance(&self, mut state: State, input: &Input, output: Option<&Output>) -> Option<State> {
        let fits = match (&input.action, output) {
            (Action::Enqueue { value }, None | Some(Output::Done)) => {
                state.put(value.clone());
                true
            }
            (Action::Dequeue, Some(Output::Dequeued(Some(value)))) => state.take(value),
            (Action::Dequeue, Some(Output::Dequeued(None))) => state.is_empty(),
            (Action::Dequeue, None) => {
                state.take_any();
                true
            }
            _ => false,
        };
        fits.then_some(state)
    }

    fn queueing_unordered<'a>(&self, call: Call<'a, Input, Output>) -> Option<Queueing<'a>> {
        Queue.queueing(call)
    }

    fn is_read_only(&self, call: Call<'_, Input, Output>) -> bool {
        Queue.is_read_only(call)
    }

    fn describe(&self, input: &Input, output: Option<&Output>) -> String {
        Queue.describe(input, output)
    }

    fn describe_state(&self, state: &State) -> String {
        let values = text::list(state.layers.iter().flatten());
        match state.layers.len() - 1 {
            0 => values,
            taken => format!("{values} without {taken} of them"),
        }
    }

    fn describe_key(&self, key: &Bytes) -> String {
        text::quoted(key)
    }

    fn state_bytes(&self, state: &State) -> usize {
        let layers = state
            .layers
            .iter()
            .map(|layer| size_of::<Vec<Bytes>>() + layer.len() * size_of::<Bytes>());
        size_of::<State>() + layers.sum::<usize>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the state after these steps: a value is put in, `-` takes a value out, `?` takes out
    /// an unknown one, `0` finds nothing.
    fn after(steps: &str) -> Option<State> {
        steps.split(' ').try_fold(State::default(), |state, step| {
            let value = |value: &str| Bytes::copy_from_slice(value.as_bytes());
            let (action, output) = match (step, step.strip_prefix('-')) {
                ("?", _) => (Action::Dequeue, None),
                ("0", _) => (Action::Dequeue, Some(Output::Dequeued(None))),
                (_, Some(taken)) => (Action::Dequeue, Some(Output::Dequeued(Some(value(taken))))),
                _ => (Action::Enqueue { value: value(step) }, Some(Output::Done)),
            };
            UnorderedQueue.advance(state, &Input { key: Bytes::new(), action }, output.as_ref())
        })
    }

    #[test]
    fn any_value_leaves_and_none_twice() {
        assert_eq!(after("a b -b -a 0"), Some(State::default()));
        assert_eq!((after("a -a -a"), after("a 0"), after("-a")), (None, None, None));
        assert_eq!(after("a a -a -a"), Some(State::default()));
    }

    #[test]
    fn an_unknown_dequeue_takes_one_of_those_that_were_there() {
        assert_eq!(after("a ? 0"), Some(State::default()));
        assert_eq!(after("a ? -a"), None, "it was the only one");
        assert_eq!(after("a b ? -a 0"), Some(State::default()), "it took the other one");
        assert_eq!(after("a b ? -a -b"), None);
        assert_eq!(after("a b ? c -c -a 0"), Some(State::default()));
        assert_eq!(after("a b ? c -a -b"), None, "it was there before the third one came");
        assert_eq!(after("a b ? a -a -b -a"), None);
        assert!(after("a b ? a -a -a").is_some(), "it took the other one");
        assert!(after("a b ? a -a -b").is_some(), "the new one is there, or the old one");
        assert_eq!(after("? a -a"), Some(State::default()), "there was nothing to take");
        let state = after("a b ? c").expect("it is possible");
        assert_eq!(
            UnorderedQueue.describe_state(&state),
            "[\"a\", \"b\", \"c\"] without 1 of them"
        );
    }
}
