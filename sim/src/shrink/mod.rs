//! Shrinks a failing plan, and keeps the [`Cause`] of its failure.
//!
//! A pass tries a list of edits, and keeps each one after which the run still fails. Nearly every
//! edit shifts the timing of all later events, so a plan that passes gets more tries with other
//! luck. Their number grows whenever a round has gained nothing.
//!
//! This file has the order of the passes. `search` runs candidates. The others make edits:
//! `halves`, `removals`, `times`, `simpler`, and `explicit`, which turns chance into faults. Not
//! here: records and progress (`cli::shrink`).

mod explicit;
mod halves;
pub(crate) mod removals;
mod search;
mod simpler;
mod times;

use std::fmt;

use serde::Serialize;
use squall_checkers::printable::counted;
use squall_checkers::violation::Property;

pub(crate) use self::search::{FailingRun, Search};
use crate::plan::{Plan, When};
use crate::scenario::Expect;
use crate::system::{Cause, Symptom};

/// A change of the smallest plan so far.
type Edit = Box<dyn Fn(&mut Plan) + Sync>;

fn edit(change: impl Fn(&mut Plan) + Sync + 'static) -> Edit {
    Box::new(change)
}

/// The maximum number of faults that may replace the weather. A longer list says less than a rate.
const EXPLICIT_MAX: usize = 12;

/// The size of a failing run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Size {
    nodes: u64,
    faults: usize,
    operations: usize,
    /// Messages that were delivered.
    messages: u64,
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { nodes, faults, operations, messages } = *self;
        let parts = [
            counted(nodes, "node"),
            counted(faults, "fault"),
            counted(operations, "operation"),
            counted(messages, "message"),
        ];
        f.write_str(&parts.join(", "))
    }
}

impl FailingRun {
    pub fn size(&self) -> Size {
        let operations = self.plan.clients.iter().map(|client| client.operations.len()).sum();
        Size {
            nodes: self.plan.nodes,
            faults: self.plan.faults.len(),
            operations,
            messages: self.probe.course.delivered,
        }
    }
}

/// The reason why a failure cannot be shrunk, if there is one.
pub(crate) fn obstacle(cause: &Cause) -> Option<&'static str> {
    match cause.property {
        Property::Nondeterminism => Some("a run that is not deterministic"),
        Property::GaveUp => Some("a run without a verdict"),
        _ if matches!(cause.symptom, Symptom::MissingEnd(_)) => {
            Some("a run that only lacks the end that its file expects")
        }
        _ => None,
    }
}

impl Search<'_> {
    /// Shrinks until no edit helps, or the budget is spent. Returns whether the budget was enough.
    pub fn shrink(&mut self) -> bool {
        self.pass(1, simpler::expectations);
        self.pass(1, times::of_operations);
        self.pass(1, removals::unused);
        let property = self.best.probe.failure.as_ref().map(|failure| failure.property);
        // A scenario's own promise holds only for its nodes, settings and times. Other ones would
        // break it for another reason.
        let is_promise =
            property == Some(Property::Expect) || self.best.plan.expect != Expect::Pass;
        // Most failures need few of their faults, and expensive runs may not get any further than
        // this.
        if !is_promise {
            self.halving(2 * self.best.plan.faults.len(), |search, length| {
                search.pass(1, |best| removals::faults(best, length))
            });
        }

        let reserve = self.budget / 5;
        self.budget -= reserve;
        for tries in if is_promise { &[1][..] } else { &[2, 8, 32, 128] } {
            loop {
                let before = self.best.size();
                if is_promise {
                    self.remove(1)
                } else {
                    self.round(*tries)
                }
                let after = self.best.size();
                let parts = |size: Size| (size.nodes, size.faults, size.operations);
                if parts(after) >= parts(before) && after.messages * 5 >= before.messages * 4 {
                    break;
                }
            }
        }
        let is_complete = self.budget > 0;
        self.budget += reserve;
        if !is_promise {
            self.spell_out_chance();
            self.pass(1, times::fixed_triggers);
            self.pass(1, explicit::targets);
            self.pass(1, simpler::choices);
            self.pass(1, simpler::numbers);
            self.pass(1, times::rounded);
            self.pass(1, times::end_of_phase);
        }
        self.pass(1, simpler::names);
        is_complete && self.budget > 0
    }

    fn round(&mut self, tries: usize) {
        self.pass(1, times::near_triggers);
        loop {
            let before = self.best.probe.course.events;
            self.pass(tries, halves::all);
            self.pass(1, removals::unused);
            if self.best.probe.course.events * 2 >= before {
                break;
            }
        }

        self.fail_sooner(4 * tries);
        self.pass(1, removals::unused);
        self.pass(4 * tries, removals::nodes);
        self.pass(tries, removals::whole_kinds);
        self.halving(self.best.plan.faults.len(), |search, length| {
            search.pass(tries, |best| removals::faults(best, length))
        });
        self.cut_time(tries);
        self.pass(tries, simpler::conditions);
        self.pass(tries, simpler::thresholds);
        self.remove(tries);
        self.pass(tries, simpler::faults);
        self.pass(tries, simpler::clients);
        if self.best.plan.faults.iter().any(|fault| !matches!(fault.when, When::At(_))) {
            self.pass(tries, times::earlier_triggers);
        }
    }

    fn remove(&mut self, tries: usize) {
        self.pass(tries, removals::clients);
        self.halving(self.best.size().operations, |search, length| {
            // Many small removals cost much, and a later round has fewer operations.
            if search.best.size().operations <= 32 * length {
                search.pass(tries, |best| removals::operations(best, length));
            }
        });
        self.pass(tries, |best| removals::faults(best, 1));
        self.pass(1, removals::unused);
    }

    fn cut_time(&mut self, tries: usize) {
        for parts in [2, 4, 8] {
            let length_ns = times::busy_ns(&self.best) / parts;
            self.pass(tries, |best| times::cuts(best, length_ns));
        }
    }

    /// Calls `pass` with half of a length, a quarter, and so on down to 1.
    fn halving(&mut self, length: usize, mut pass: impl FnMut(&mut Self, usize)) {
        std::iter::successors(Some(length.div_ceil(2).max(1)), |length| {
            (*length > 1).then(|| length.div_ceil(2))
        })
        .for_each(|length| pass(self, length));
    }

    /// Replaces rates by the single mishaps that they have caused, and keeps those that the failure
    /// needs.
    fn spell_out_chance(&mut self) {
        for source in explicit::SOURCES {
            let Some(plan) =
                self.chronicle().and_then(|chronicle| source(&self.best.plan, &chronicle))
            else {
                continue;
            };

            // The plan first gains hundreds of faults. Nobody gets it in that state, because the
            // search may be stopped at any time.
            let mut trial = Search { best: self.best.clone(), found: &|_| (), ..*self };
            let fails =
                trial.first(32, &[edit(move |old| old.clone_from(&plan))], u64::MAX).is_some();
            if fails {
                trial.halving(trial.best.plan.faults.len(), |search, length| {
                    search.pass(4, |best| removals::faults(best, length))
                });
                trial.pass(8, simpler::conditions);
                trial.remove(8);
            }

            (self.budget, self.runs) = (trial.budget, trial.runs);
            if fails && trial.best.plan.faults.len() <= self.best.plan.faults.len() + EXPLICIT_MAX {
                self.keep(trial.best);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use super::*;
    use crate::campaign::key_value;
    use crate::campaign::single::How;
    use crate::run::record::course::Steering;
    use crate::scenario::Scenario;

    #[test]
    fn a_search_that_is_stopped_never_leaves_the_many_faults_that_replace_a_rate() {
        let text = r#"Scenario(nodes: 3, safety: "2s", clients: [Kv(count: 3)], network: (loss_ppm: 50_000),
            faults: [(when: At("1s"), what: Kill(Leader))], never: ["leader_killed"])"#;
        let plan = Arc::new(Plan::draw(
            "lossy",
            &Scenario::parse("lossy.ron", text).expect("a valid scenario"),
            1,
        ));
        let (system, how, told) = (key_value(), How::default(), Mutex::new(Vec::new()));
        let best = FailingRun {
            probe: system.probe(&plan, how, Steering::default()).expect("a run"),
            plan,
        };
        let found = &|it: &FailingRun| {
            told.lock().expect("no panic").push((it.plan.faults.len(), it.plan.network.loss_ppm))
        };
        Search {
            system,
            how,
            control: None,
            jobs: 1,
            budget: 200_000,
            runs: 0,
            best,
            found,
            spent: &|_| true,
        }
        .spell_out_chance();
        assert_eq!(*told.lock().expect("no panic"), [(1, 0)]);
    }
}
