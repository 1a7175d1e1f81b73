//! States by number. The search compares and copies only numbers, and computes each step only once.
//!
//! The search does not depend on the model. It uses a [`Machine`], which is compiled once for each
//! model. All code that is built on it is compiled only once.
//! Not here: the choice of steps (`search`), the states themselves (`interned`).
//! Read next: `pending`.

use crate::intern::mix;
use crate::mutants::mutant;

/// The number of a state, in the order in which the states were first reached.
pub(super) type StateId = u32;

/// For each state, the last return up to which it differs from the state that it fades into, and
/// that state.
pub(super) type Fades = Vec<(u64, StateId)>;

/// The interface of an object for the searches. Operations have the numbers of
/// [`super::pending::Pending::operation`].
pub(crate) trait Machine {
    /// Returns the number of the initial state.
    fn start(&mut self, now: u64, fades: &mut Fades) -> StateId;

    /// Returns the number of the state after an operation; `None` if it is impossible. A new state
    /// adds to `fades`.
    fn step(
        &mut self,
        from: StateId,
        operation: u32,
        now: u64,
        fades: &mut Fades,
    ) -> Option<StateId>;

    /// See [`crate::model::Model::absorbs`].
    fn absorbs(&self, later: u32, earlier: u32) -> bool;

    /// Returns the number of states.
    fn states(&self) -> usize;

    /// Memory in bytes.
    fn bytes(&self) -> usize;
}

/// A machine that can begin anew, for searches that go over a part of the history again.
pub(crate) trait Restart<'p>: Machine {
    /// See [`crate::model::Model::inert_from`].
    fn inert_from(&self, operation: u32) -> u64;

    /// Returns the same machine before its first step. With `foresight`, it uses the model's
    /// knowledge of the rest of the history.
    fn again(&self, foresight: bool) -> Anew<'p>;

    /// Returns a machine that begins in this state.
    fn begin_in(&self, state: StateId) -> Anew<'p>;

    /// Describes a state for people.
    fn describe(&self, state: StateId) -> String;
}

/// A machine that has not taken a step.
pub(super) type Anew<'p> = Box<dyn Restart<'p> + 'p>;

/// Stands for the state after an impossible operation.
const IMPOSSIBLE: StateId = StateId::MAX;

/// The result of an operation (`call`, by number) in a state.
#[derive(Debug, Clone, Copy)]
struct Remembered {
    from: StateId,
    call: u32,
    to: StateId,
}

/// The known steps of a machine.
#[derive(Debug, Clone)]
pub(super) struct States {
    fades: Fades,
    /// Known steps, each in a cell that its hash chooses. A new step replaces the one in its cell.
    steps: Vec<Remembered>,
}

impl States {
    /// Makes room for the steps of this many operations.
    pub(super) fn new(operations: usize) -> Self {
        let cells = (operations * 4).next_power_of_two().clamp(64, 1 << 16);
        let nothing = Remembered { from: IMPOSSIBLE, call: u32::MAX, to: IMPOSSIBLE };
        Self { fades: Vec::new(), steps: vec![nothing; cells] }
    }

    /// Memory in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.fades.len() * 16 + self.steps.len() * size_of::<Remembered>()
    }

    /// Returns the initial state, or the state that it has faded into.
    pub(super) fn start(&mut self, machine: &mut dyn Machine, now: u64) -> StateId {
        machine.start(now, &mut self.fades)
    }

    /// Returns the state that stands for this one if `now` is the next return: the one that it has
    /// faded into, if it has.
    pub(super) fn blur(&self, id: StateId, now: u64) -> StateId {
        let (until, into) = self.fades[id as usize];
        if until < now.saturating_add(u64::from(mutant!(FadesTooEarly))) { into } else { id }
    }

    /// Returns the state after an operation, or the state that it has faded into; `None` if the
    /// operation is impossible. Operations with the same number must be equal.
    pub(super) fn step(
        &mut self,
        machine: &mut dyn Machine,
        from: StateId,
        (number, operation): (u32, u32),
        now: u64,
    ) -> Option<StateId> {
        let known_from = if mutant!(StepsForgetTheirState) { 0 } else { from };
        let place = self.place(known_from, number);
        let known = self.steps[place];
        let to = if known.from == known_from && known.call == number {
            known.to
        } else {
            let to = machine.step(from, operation, now, &mut self.fades).unwrap_or(IMPOSSIBLE);
            self.steps[place] = Remembered { from: known_from, call: number, to };
            to
        };
        (to != IMPOSSIBLE).then(|| self.blur(to, now))
    }

    #[expect(clippy::cast_possible_truncation, reason = "a part of the hash is enough")]
    fn place(&self, from: StateId, number: u32) -> usize {
        mix(u64::from(from) << 32 | u64::from(number)) as usize & (self.steps.len() - 1)
    }

    /// Forgets all states and steps. The machine has this many new states, and none of them fades.
    pub(super) fn forget(&mut self, states: usize) {
        *self = Self::new(0);
        self.fades = vec![(u64::MAX, 0); states];
    }
}
