//! The course of a run: the times of its faults and of its clients' operations. Events do not show
//! these.

use squall_checkers::history::Outcome;

use crate::arena::Arena;
use crate::entropy::Entropy;
use crate::run::Run;
use crate::system::System;

/// A fault that has begun.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Struck {
    /// Its place in the plan.
    pub fault: usize,
    pub at_ns: u64,
    pub ends_ns: u64,
    pub nodes: Vec<u64>,
    /// The leader at that time.
    pub leader: Option<u64>,
    /// The node at which its trigger fired.
    pub met: Option<u64>,
}

/// An operation that a client has begun.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Called {
    pub client: u64,
    pub at_ns: u64,
    pub ends_ns: u64,
    /// The operation in words, and the same with its outcome if that is known. Only runs with an
    /// observer have the words.
    pub question: String,
    pub outcome: Option<String>,
}

#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub struct Course {
    pub faults: Vec<Struck>,
    /// In the order of their ends.
    pub operations: Vec<Called>,
    pub end_ns: u64,
    pub events: u64,
    /// Messages that nodes have received from each other.
    pub delivered: u64,
}

/// Changes to a run beyond its plan.
#[derive(Clone, Copy, Debug, Default)]
#[doc(hidden)]
pub struct Steering {
    /// A run that has not failed at this time counts as passed.
    pub until_ns: Option<u64>,
    /// A number of events, and the seed that decides all chance after them.
    pub branch: Option<(u64, u64)>,
}

impl<S: System, A: Arena<S::Process>> Run<S, A> {
    /// Applies the steering before a step. Returns whether the run continues.
    pub(crate) fn steer(&mut self, steering: &mut Steering) -> bool {
        if let Some((_, seed)) =
            steering.branch.take_if(|(events, _)| *events <= self.arena.events())
        {
            self.arena.reseed(Entropy::new(seed));
            self.faults.reseed(Entropy::new(seed));
        }
        steering.until_ns.is_none_or(|until_ns| self.arena.now() <= until_ns)
    }

    /// Ends the clients, and returns the course so far.
    pub(crate) fn course(&mut self, with_words: bool) -> Course {
        self.clients.close(&self.system, self.arena.now());
        let mut operations = S::own_operations(&self.judge);
        for operation in self.clients.history().iter() {
            let words = |output| {
                if with_words {
                    self.system.operation_words(&operation.input, output)
                } else {
                    String::new()
                }
            };

            let outcome = match &operation.outcome {
                Outcome::Ok(output) => Some(words(Some(output))),
                Outcome::Unknown => None,
                _ => Some(words(None) + " is refused"),
            };
            let (at_ns, ends_ns) = (operation.invoked_at, operation.returned_at);
            operations.push(Called {
                client: operation.client,
                at_ns,
                ends_ns,
                question: words(None),
                outcome,
            });
        }

        let (end_ns, events, delivered) =
            (self.arena.now(), self.arena.events(), self.arena.counters().delivered);
        Course { faults: self.faults.struck.clone(), operations, end_ns, events, delivered }
    }
}
