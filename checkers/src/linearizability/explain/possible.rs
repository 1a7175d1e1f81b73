//! Tests whether some operations can be ordered if others may be left out.
//!
//! All explanations are built from this test. Configuration sets already support operations that
//! may be left out: these are free while they are pending, and gone after their return.
//!
//! Not here: the questions that are asked (`core`, `sources`).

use super::super::PENDING_MAX;
use super::super::limits::{Halt, Limits, Meter};
use super::super::object::{Bare, Object};
use super::super::partition::{Event, NEVER};
use super::super::search::{Frontier, pending};
use crate::lookup::Lookup;
use crate::model::{Access, Value};

/// The history of one key up to the return at which it died.
pub(super) struct Prefix<'a> {
    object: &'a dyn Object,
    /// The operations that were invoked until then, by invocation, as positions in the object.
    places: Vec<u32>,
    /// The operation that died, as a position in `places`.
    pub culprit: usize,
    /// True for operations that had returned by then. Others may have had their effect, with the
    /// answer that they got later.
    returned: Vec<bool>,
}

/// The role of an operation in a question.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    /// It must be in the order, with its answer and at a time between its invocation and its
    /// return.
    Certain,
    /// It may be in the order.
    Optional,
    /// It must not be in the order.
    Absent,
}

impl<'a> Prefix<'a> {
    pub(super) fn new(object: &'a dyn Object, culprit: u64) -> Self {
        let partition = object.partition();
        let culprit = partition.returned().find(|operation| object.bare(*operation).id == culprit);
        let culprit = culprit.expect("the evidence is about this history");
        let died = partition.ops[culprit as usize].returned;
        let invoked = partition.events[..died as usize].iter().filter_map(|event| match event {
            Event::Invoke(index) => Some(*index),
            Event::Return(_) => None,
        });
        let places: Vec<u32> = invoked.collect();
        let returned =
            places.iter().map(|place| partition.ops[*place as usize].returned <= died).collect();
        let culprit = places
            .iter()
            .position(|place| *place == culprit)
            .expect("it was invoked before it returned");
        Self { object, places, culprit, returned }
    }

    /// Returns the number of operations.
    pub(super) fn len(&self) -> usize {
        self.places.len()
    }

    /// Returns an operation by its position here.
    pub(super) fn operation(&self, place: usize) -> Bare {
        self.object.bare(self.places[place])
    }

    /// Returns the positions of the operations that were answered until then.
    pub(super) fn answered(&self) -> impl Iterator<Item = usize> {
        (0..self.len()).filter(|place| self.returned[*place])
    }

    /// Returns the operations with all answers that they got in the end.
    pub(super) fn whole(&self) -> Box<dyn Object + 'a> {
        self.object.part(&self.places.iter().map(|place| (*place, true)).collect::<Vec<_>>())
    }

    /// Returns the operations as they are known just before the death. Those that had not returned
    /// have an unknown outcome.
    pub(super) fn just_before(&self) -> Box<dyn Object + 'a> {
        let is_answered = |place: usize| place != self.culprit && self.returned[place];
        let parts: Vec<_> = self
            .places
            .iter()
            .enumerate()
            .map(|(place, operation)| (*operation, is_answered(place)))
            .collect();
        self.object.part(&parts)
    }

    /// Returns the ids of the operations that were pending at the death, except the one that died.
    pub(super) fn pending(&self) -> Vec<u64> {
        (0..self.len())
            .filter(|place| !self.returned[*place])
            .map(|place| self.operation(place).id)
            .collect()
    }

    fn is_read(&self, place: usize) -> bool {
        self.object.partition().ops[self.places[place] as usize].read_only
    }

    fn access(&self, place: usize) -> Option<Access<'a>> {
        self.object.access(self.places[place])
    }

    /// Returns whether there is an order; `None` if a limit was hit. The cost is added to `spent`.
    pub(super) fn is_possible(
        &self,
        parts: &[Part],
        limits: Limits<'_>,
        spent: &mut u64,
    ) -> Option<bool> {
        assert_eq!(parts.len(), self.len(), "each operation has its part");
        let parts = self.without_the_useless(parts);
        let kept = || parts.iter().zip(&self.places).filter(|(part, _)| **part != Part::Absent);
        let object = self.object.part(&kept().map(|(_, place)| (*place, true)).collect::<Vec<_>>());
        let certain: Vec<bool> = kept().map(|(part, _)| *part == Part::Certain).collect();
        let mut meter = Meter::new(limits);
        let found = match object.partition().pending_max() {
            0..=64 => walk::<1>(&*object, &certain, &mut meter),
            65..=256 => walk::<4>(&*object, &certain, &mut meter),
            257..=PENDING_MAX => walk::<{ PENDING_MAX / 64 }>(&*object, &certain, &mut meter),
            _ => {
                // Most other questions are too wide as well, and each one costs a pass over the
                // history.
                *spent = spent.saturating_add(limits.configurations).saturating_add(1);
                return None;
            }
        };

        *spent = spent.saturating_add(
            meter.spent() + object.partition().events.len() as u64 / EVENTS_PER_CONFIGURATION,
        );
        found.ok()
    }

    /// Leaves out optional operations that cannot help. Reads only add requirements. Writes of
    /// values that no operation sees do not help either, if the object holds one value and no
    /// operation requires that it is *not* some value.
    fn without_the_useless(&self, parts: &[Part]) -> Vec<Part> {
        let mut parts = parts.to_vec();
        for (place, part) in parts.iter_mut().enumerate() {
            if *part == Part::Optional && self.is_read(place) {
                *part = Part::Absent;
            }
        }

        if let Some(seen) = self.seen_values(&parts) {
            for (place, part) in
                parts.iter_mut().enumerate().filter(|(_, part)| **part == Part::Optional)
            {
                let written = self.access(place).and_then(|access| written(&access));
                if written.is_some_and(|value| seen.get(&value).is_none()) {
                    *part = Part::Absent;
                }
            }
        }
        parts
    }

    /// Returns the values that matter, if nothing else about the object does.
    fn seen_values(&self, parts: &[Part]) -> Option<Lookup<Value<'a>, ()>> {
        let mut seen = Lookup::default();
        let mut swaps = Vec::new();
        for (place, part) in parts.iter().enumerate().filter(|(_, part)| **part != Part::Absent) {
            match (self.access(place)?, part) {
                (Access::Append(_) | Access::Swap { done: Some(false), .. }, _) => return None,
                (Access::Write(_), _) => {}
                (Access::Read(value) | Access::Swap { expected: value, .. }, Part::Certain) => {
                    seen.or_insert(value, ());
                }
                (Access::Swap { expected, new, .. }, _) => swaps.push((expected, new)),
                (Access::Read(_), _) => {}
            }
        }

        loop {
            let before = seen.len();
            swaps.retain(|(expected, new)| {
                let matters = seen.get(new).is_some();
                if matters {
                    seen.or_insert(*expected, ());
                }
                !matters
            });
            if before == seen.len() {
                return Some(seen);
            }
        }
    }
}

/// The number of events that cost about as much as one configuration.
const EVENTS_PER_CONFIGURATION: u64 = 32;

fn written<'a>(access: &Access<'a>) -> Option<Value<'a>> {
    match access {
        Access::Write(value) | Access::Swap { new: value, .. } => Some(*value),
        Access::Read(_) | Access::Append(_) => None,
    }
}

/// Follows all configurations through the events. Returns whether one is left.
fn walk<const W: usize>(
    object: &dyn Object,
    certain: &[bool],
    meter: &mut Meter<'_>,
) -> Result<bool, Halt> {
    let partition = object.partition();
    assert_eq!(certain.len(), partition.ops.len(), "both left out the same operations");
    meter.look(0).map_err(Halt::Limit)?;
    let mut machine = object.machine();
    let numbers = object.numbers();
    let mut frontier = Frontier::<W>::new(&mut *machine, partition.ops.len(), None);
    for event in &partition.events {
        match *event {
            Event::Invoke(index) => {
                let is_free =
                    !certain[index as usize] || partition.ops[index as usize].returned == NEVER;
                let pending = pending(&*machine, partition, &numbers, index);
                frontier.invoke(&mut *machine, pending, is_free);
            }
            Event::Return(index) => {
                if !frontier.give_back(&mut *machine, index, meter)? {
                    return Ok(false);
                }
            }
        }
    }
    Ok(true)
}
