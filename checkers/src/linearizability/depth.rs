//! Depth-first search with memory: it follows one order as far as possible, then the next one.
//!
//! Wing and Gong's search with Lowe's memory of tried configurations. It finds an order early if
//! there are many, while configuration sets carry all of them along. A memory entry is small: all
//! operations that returned before the next return took effect, and the others that did are a
//! subset of the pending ones. So no set of all operations is stored.
//!
//! It uses two of the rules of `pending`: a read that fits takes effect at once, and of
//! interchangeable operations the one that returns first is taken first.
//! Not here: configuration sets (`search`).

use super::bits::Bits;
use super::limits::Meter;
use super::partition::{Event, NEVER, Partition, position};
use super::search::Stop;
use super::states::{Anew, StateId, States};
use super::steps::Cut;
use crate::intern::{Index, mix};
use crate::mutants::mutant;

/// The progress of an order: the next event that it cannot pass, the state, and the pending
/// operations that took effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Branch<const W: usize> {
    at: u32,
    state: StateId,
    done: Bits<W>,
}

impl<const W: usize> Branch<W> {
    fn hash(&self) -> u64 {
        mix(mix(u64::from(self.at) << 32 | u64::from(self.state)) ^ self.done.hash())
    }

    /// Returns the part that is remembered, which is everything.
    fn remembered(mut self) -> Self {
        if mutant!(MemoryForgetsTheState) {
            self.state = 0;
        }
        if mutant!(MemoryForgetsWhatIsDone) {
            self.done = Bits::EMPTY;
        }
        self
    }
}

/// A place with the operations that are still to be tried there.
struct Choice<const W: usize> {
    place: Branch<W>,
    /// The length of the order at this place.
    length: usize,
    /// The slots that are still to be tried, and whether the operation that returns next is one of
    /// them.
    rest: Bits<W>,
    is_target_left: bool,
}

/// A depth-first search that can be halted and continued.
pub(super) struct Depth<'p, const W: usize> {
    machine: Anew<'p>,
    partition: &'p Partition,
    numbers: &'p [u32],
    states: States,
    /// The slot of each operation, and the pending operation in each slot.
    slots: Vec<u32>,
    occupants: Vec<u32>,
    order: Vec<u32>,
    choices: Vec<Choice<W>>,
    tried: Vec<Branch<W>>,
    index: Index,
    /// The event at which the search begins.
    start: u32,
    /// The farthest event that any order reached.
    farthest: u32,
    has_begun: bool,
}

impl<'p, const W: usize> Depth<'p, W> {
    /// Searches the part after a moment at which nothing was pending, without knowledge of the rest
    /// of the history.
    pub(super) fn new(partition: &'p Partition, numbers: &'p [u32], from: &Cut<'p>) -> Self {
        let (slots, width) = slots(partition);
        assert!(width <= W * 64, "the sets are wide enough for what is pending");
        Self {
            machine: from.machine.again(false),
            partition,
            numbers,
            states: States::new(partition.ops.len()),
            slots,
            occupants: vec![NEVER; width],
            order: Vec::new(),
            choices: Vec::new(),
            tried: Vec::new(),
            index: Index::default(),
            start: position(from.at),
            farthest: position(from.at),
            has_begun: false,
        }
    }

    /// Continues the search. Returns an order, or the reason why there is none.
    pub(super) fn run(&mut self, meter: &mut Meter<'_>) -> Result<Vec<u32>, Stop> {
        if !self.has_begun {
            meter.spend(1, || 0)?;
            self.has_begun = true;
            let state = self.states.start(&mut *self.machine, u64::MAX);
            let start = Branch { at: self.start, state, done: Bits::EMPTY };
            if self.arrive(start) {
                return Ok(self.order.clone());
            }
        }

        while !self.choices.is_empty() {
            meter.spend(1, || self.bytes())?;
            let Some((slot, place)) = self.choose() else {
                self.retreat();
                continue;
            };
            let operation = self.occupants[slot];
            let Some(state) = self.step(place.state, operation) else { continue };
            self.order.push(operation);
            let mut next = Branch { state, ..place };
            next.done.set(slot);
            if self.arrive(next) {
                return Ok(self.order.clone());
            }
        }

        let Event::Return(dead) = self.partition.events[self.farthest as usize] else {
            unreachable!("only a return stops an order")
        };
        Err(Stop::Dead(dead))
    }

    fn bytes(&self) -> usize {
        let choices = self.choices.capacity() * size_of::<Choice<W>>();
        choices
            + self.tried.capacity() * size_of::<Branch<W>>()
            + self.index.bytes()
            + self.states.bytes()
            + self.machine.bytes()
    }

    fn step(&mut self, from: StateId, operation: u32) -> Option<StateId> {
        self.states.step(
            &mut *self.machine,
            from,
            (self.numbers[operation as usize], operation),
            u64::MAX,
        )
    }

    /// Continues from a place until there is a choice; `true` if that is the end of the history.
    fn arrive(&mut self, mut place: Branch<W>) -> bool {
        let before = self.choices.last().map_or(self.start, |choice| choice.place.at);
        loop {
            self.pass(&mut place);
            if !self.read(&mut place) {
                break;
            }
        }
        if place.at as usize == self.partition.events.len() {
            return true;
        }

        self.farthest = self.farthest.max(place.at);
        let known = place.remembered();
        let hash = known.hash();
        let is_known = self.index.find(hash, |index| self.tried[index as usize] == known).is_some();
        if is_known {
            self.go_back(place.at, before);
            self.order.truncate(self.choices.last().map_or(0, |choice| choice.length));
            return false;
        }

        let (index, tried) = (position(self.tried.len()), &self.tried);
        self.index.insert(hash, index, &|index| tried[index as usize].hash());
        self.tried.push(known);
        let rest = self.candidates(&place);
        self.choices.push(Choice { place, length: self.order.len(), rest, is_target_left: true });
        false
    }

    /// Passes events up to the return of an operation that has not taken effect.
    fn pass(&mut self, place: &mut Branch<W>) {
        while let Some(event) = self.partition.events.get(place.at as usize) {
            match *event {
                Event::Invoke(index) => self.occupants[self.slots[index as usize] as usize] = index,
                Event::Return(index) => {
                    let slot = self.slots[index as usize] as usize;
                    if !place.done.has(slot) {
                        return;
                    }
                    place.done.clear(slot);
                    self.occupants[slot] = NEVER;
                }
            }
            place.at += 1;
        }
    }

    /// Lets reads that fit take effect; `true` if there was one.
    fn read(&mut self, place: &mut Branch<W>) -> bool {
        let mut found = false;
        for slot in 0..self.occupants.len() {
            let operation = self.occupants[slot];
            if operation == NEVER
                || place.done.has(slot)
                || !self.partition.ops[operation as usize].read_only
            {
                continue;
            }
            if self.step(place.state, operation) == Some(place.state) {
                place.done.set(slot);
                self.order.push(operation);
                found = true;
            }
        }
        found
    }

    /// Returns the pending operations. Of interchangeable ones it returns only the one that returns
    /// first.
    fn candidates(&self, place: &Branch<W>) -> Bits<W> {
        let mut candidates = Bits::EMPTY;
        let pending = |slot: &usize| self.occupants[*slot] != NEVER && !place.done.has(*slot);
        for slot in (0..self.occupants.len()).filter(pending) {
            let operation = self.occupants[slot];
            let returned =
                |operation: u32| (self.partition.ops[operation as usize].returned, operation);
            let is_ahead = |other: usize| {
                let other = self.occupants[other];
                let [first, last] =
                    if mutant!(LastReturnFirst) { [operation, other] } else { [other, operation] };
                self.numbers[other as usize] == self.numbers[operation as usize]
                    && returned(first) < returned(last)
            };
            if !(0..self.occupants.len()).filter(pending).any(is_ahead) {
                candidates.set(slot);
            }
        }
        candidates
    }

    /// Returns the next operation to try. The operation that returns next comes first.
    fn choose(&mut self) -> Option<(usize, Branch<W>)> {
        let choice = self.choices.last_mut()?;
        let Event::Return(target) = self.partition.events[choice.place.at as usize] else {
            unreachable!("only a return stops an order")
        };
        let target = self.slots[target as usize] as usize;
        let slot = if std::mem::take(&mut choice.is_target_left) {
            target
        } else {
            choice.rest.first()?
        };
        choice.rest.clear(slot);
        Some((slot, choice.place))
    }

    /// Leaves a place at which everything was tried.
    fn retreat(&mut self) {
        let left = self.choices.pop().expect("there is a choice to leave");
        let (at, length) =
            self.choices.last().map_or((self.start, 0), |choice| (choice.place.at, choice.length));
        self.go_back(left.place.at, at);
        self.order.truncate(if mutant!(DeadEndsStay) { left.length } else { length });
    }

    /// Reverses the effect of passing these events.
    fn go_back(&mut self, from: u32, to: u32) {
        for event in self.partition.events[to as usize..from as usize].iter().rev() {
            match *event {
                Event::Invoke(index) => self.occupants[self.slots[index as usize] as usize] = NEVER,
                Event::Return(index) => self.occupants[self.slots[index as usize] as usize] = index,
            }
        }
    }
}

/// Gives each operation a slot of its own while it is pending. Also returns the number of slots.
fn slots(partition: &Partition) -> (Vec<u32>, usize) {
    let (mut slots, mut vacant, mut count) = (vec![NEVER; partition.ops.len()], Vec::new(), 0);
    for event in &partition.events {
        match *event {
            Event::Return(index) => vacant.push(slots[index as usize]),
            Event::Invoke(index) => {
                slots[index as usize] = vacant.pop().unwrap_or_else(|| {
                    count += 1;
                    count - 1
                });
            }
        }
    }
    (slots, count as usize)
}
