//! The judge of calls. It holds each result against the `ledger` of its cluster, at the moment of
//! the return.
//!
//! `commands` has the promise of exactly once, `results` those of the other calls, and `failures`
//! the reasons for which a call may fail or be late. `calm` knows when a cluster has no such
//! reason. Answers and states are compared at the end of a run.

mod calm;
mod commands;
mod failures;
mod ledger;
mod results;

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_checkers::history::{Operation, Outcome};
use squall_checkers::violation::{Property, Violation};
use squall_raft::Failure;
use squall_raft::observation::Observation;
use squall_raft::types::NodeId;

use self::calm::Calm;
use self::commands::Commands;
pub use self::ledger::Entry;
pub use self::ledger::Ledger;
use super::methods::Promise;
use super::reports::{Effected, Invocation, Return};
use super::{Cluster, Report};
use crate::fault_model::{Excuse, Excuses};
use crate::plan::Plan;
use crate::process::Program;
use crate::report;
use crate::roster::Roster;
use crate::run::sight::Sight;
use crate::service::{Service, is_of_outage};
use crate::system::{At, Caught, Symptom, Template, WrongAnswer};
use crate::world::WorldEvent;

/// A broken promise. Its rule names the cause, whichever call has shown it.
struct Breach {
    check: &'static str,
    property: Property,
    rule: &'static str,
    detail: String,
}

type Verdict = Result<(), Breach>;

/// The name of a check, and the property that it guards.
#[derive(Clone, Copy)]
struct Rules(&'static str, Property);

impl Rules {
    fn breach(self, rule: &'static str, detail: String) -> Breach {
        Breach { check: self.0, property: self.1, rule, detail }
    }

    fn demand(self, holds: bool, otherwise: &'static str) -> Verdict {
        if holds { Ok(()) } else { Err(self.breach(otherwise, String::new())) }
    }

    /// Demands that an index is at least another one.
    fn reaches(self, found: u64, least: u64, otherwise: &'static str) -> Verdict {
        if found >= least {
            Ok(())
        } else {
            Err(self.breach(otherwise, format!(" (found entry {found}, expected {least})")))
        }
    }
}

const LIMITS: Rules = Rules("time-limits", Property::Bounded);
const STREAMS: Rules = Rules("streams", Property::Linearizability);
const REPLICAS: Rules = Rules("replicas", Property::StateMachineSafety);

/// A call, with the facts at its beginning.
#[derive(Clone)]
struct Begun {
    call: Arc<Invocation>,
    at: At,
    /// The place of its ledger, and the values of that ledger.
    ledger: usize,
    commands: usize,
    answered: usize,
    applied: u64,
    accepted: (u64, u64),
    members: usize,
    /// The term and the applied index of the member at which it is made.
    own: (u64, u64),
    /// Its end, with the time.
    end: Option<(Arc<Return>, u64)>,
    /// The number of commands up to its own one, or in the state that it has read.
    count: Option<usize>,
}

/// The writes since the judge of outages has last looked.
#[derive(Clone, Default)]
pub(crate) struct Writes {
    pub is_answered: bool,
    /// The nodes at which one is in flight, or has failed for lack of a working leader.
    pub callers: Vec<NodeId>,
}

#[derive(Clone)]
pub struct Checks {
    pub(crate) service: Arc<dyn Service>,
    pub(crate) ledgers: Vec<Ledger>,
    calls: Vec<Begun>,
    /// The places of the calls that are in flight.
    open: Vec<usize>,
    commands: Commands,
    calm: Calm,
    writes: Writes,
    command_bytes_max: u64,
}

impl Checks {
    pub(crate) fn new(plan: &Plan, service: &Arc<dyn Service>) -> Self {
        let (ledgers, calls, open, commands, writes) = Default::default();
        let command_bytes_max = plan.engine.limits.command_bytes_max;
        Self {
            service: Arc::clone(service),
            ledgers,
            calls,
            open,
            commands,
            calm: Calm::new(plan),
            writes,
            command_bytes_max,
        }
    }

    pub(crate) fn event(
        &mut self,
        at: At,
        event: &WorldEvent<'_, Program>,
        roster: &Roster,
        sight: &mut Sight,
    ) {
        self.calm.event(at, event);
        match event {
            WorldEvent::Observed { observation: report::Report::Call(report), .. } => {
                if let (Err(Breach { check, property, rule, detail }), true) =
                    (self.reported(at, report, roster, &sight.excuses), sight.watch.checks)
                {
                    let violation = Violation::new(
                        property,
                        format!("{rule}{detail}; node {}: {report}", at.node),
                    );
                    let symptom = Symptom::Rule(Template::of(&format!("check {check}: {rule}")));
                    sight.found(Some(Caught::by(check, violation).showing(Some(symptom))));
                }
            }
            WorldEvent::Observed { observation, .. } => self.follow(at, observation, roster),
            WorldEvent::Killed { .. }
            | WorldEvent::PowerLost { .. }
            | WorldEvent::Halted { .. } => {
                self.open.retain(|place| self.calls[*place].at.node != at.node);
            }
            _ => {}
        }
    }

    pub(crate) fn take_writes(&mut self) -> Writes {
        let open = self
            .open
            .iter()
            .map(|place| &self.calls[*place])
            .filter(|begun| begun.call.needs_any_leader());
        self.writes.callers.extend(open.map(|begun| NodeId(begun.at.node)));
        std::mem::take(&mut self.writes)
    }

    fn ledger(&mut self, cluster: Cluster) -> usize {
        self.ledgers.iter().position(|ledger| ledger.cluster == cluster).unwrap_or_else(|| {
            self.ledgers.push(Ledger::new(cluster));
            self.ledgers.len() - 1
        })
    }

    /// The place of the ledger of a machine's member.
    fn ledger_at(&mut self, machine: u64, roster: &Roster) -> usize {
        let seat = roster.seat(machine);
        self.ledger((seat.member.unwrap_or_default().0, seat.origin))
    }

    /// Keeps the ledger of a member's cluster up to date.
    fn follow(&mut self, at: At, report: &report::Report, roster: &Roster) {
        let seat = roster.seat(at.node);
        let Some((_, member)) = seat.member else { return };
        let ledger = self.ledger_at(at.node, roster);
        if let report::Report::Node(observation) = report {
            if let (Observation::Restored { index, digest }, 0) =
                (*observation, self.ledgers[ledger].applied)
            {
                self.ledgers[ledger].entries = self
                    .ledgers
                    .iter()
                    .find_map(|old| old.past(index.0, digest))
                    .unwrap_or_default();
            }
            self.ledgers[ledger].observed(observation);
        }

        if seat.leads {
            self.ledgers[ledger].led(member, seat);
        }
    }

    fn reported(&mut self, at: At, report: &Report, roster: &Roster, excuses: &Excuses) -> Verdict {
        match report {
            Report::Invoked(call) => {
                self.invoked(at, call, roster);
                self.judge_waiting(at, roster)
            }
            Report::Returned(end) => {
                let open = self
                    .open
                    .iter()
                    .position(|place| Arc::ptr_eq(&self.calls[*place].call, &end.call));
                let place = self.open.remove(open.expect("a call returns once"));
                self.calls[place].end = Some((Arc::clone(end), at.ns));
                if end.call.promise() == Promise::Command {
                    self.writes.is_answered |=
                        end.found().is_some() || matches!(end.failure(), Some(Failure::Answer(_)));
                    let is_unserved = end.failure().is_none_or(is_of_outage);
                    self.writes.callers.extend(
                        (is_unserved && end.call.needs_any_leader()).then_some(NodeId(at.node)),
                    );
                    self.command_returned(place, end, at)?;
                }
                self.judge_result(place, end, at, roster)?;

                let begun = &self.calls[place];
                let is_stale = end.call.promise() == Promise::Fresh
                    && begun.count.is_some_and(|count| count < begun.answered);
                excuses.grant(Excuse::ClockFault, is_stale);
                self.judge_failure(begun, end, roster)
            }
            Report::Effected(effected) => self.effected(at, effected, roster),
            Report::Told(told) => {
                let ledger = self.ledger_at(at.node, roster);
                let has_led = told
                    .leader
                    .is_none_or(|leader| self.ledgers[ledger].has_led(told.term.0, leader));
                STREAMS.demand(has_led, "`leadership` names a member that has not led that term")
            }
            Report::Tends { .. } => Ok(()),
            Report::Overdue(_) => LIMITS.demand(false, "a call outlasts its time limit"),
            Report::Contradiction(_) => STREAMS.demand(false, "a handle contradicts itself"),
        }
    }

    fn invoked(&mut self, at: At, call: &Arc<Invocation>, roster: &Roster) {
        let (ledger, seat, place) =
            (self.ledger(call.cluster), roster.seat(at.node), self.calls.len());
        let Ledger { answered, applied, accepted, ref entries, ref members, .. } =
            self.ledgers[ledger];
        let (commands, members, own) = (entries.len(), members.len(), (seat.term, seat.applied));
        let (call, end, count) = (Arc::clone(call), None, None);
        self.calls.push(Begun {
            call,
            at,
            ledger,
            commands,
            answered,
            applied,
            accepted,
            members,
            own,
            end,
            count,
        });
        self.command_invoked(place);
        self.open.push(place);
    }

    fn effected(&mut self, at: At, effected: &Effected, roster: &Roster) -> Verdict {
        let (place, index) = (self.ledger_at(at.node, roster), effected.at.index.0);
        let ledger = &mut self.ledgers[place];
        if index > ledger.index(ledger.entries.len()) {
            ledger.push(effected.clone(), at.ns);
            return self.command_effected(place, effected);
        }
        let first = ledger.place(index).map(|place| &ledger.entries[place].effected);
        let is_same =
            first.is_some_and(|first| first.at == effected.at && first.command == effected.command);
        REPLICAS.demand(is_same, "members carry out different commands at one entry")
    }

    /// Compares all answers and states so far with those of the service's reference.
    pub(crate) fn finish(&self) -> Option<WrongAnswer> {
        self.ledgers.iter().find_map(|ledger| {
            ledger
                .replay(&mut *self.service.reference())
                .and_then(|()| self.service.judge_own(ledger))
                .err()
        })
    }

    /// The commands and linearizable reads of the first cluster. Later ones may begin with another
    /// state.
    pub(crate) fn history_text(&self) -> Option<String> {
        let first =
            self.calls.iter().find(|begun| begun.call.client != 0).map(|begun| begun.ledger);
        let counts = |begun: &Begun| {
            Some(begun.ledger) == first
                && (begun.call.promise() == Promise::Command || self.is_fresh(begun))
        };
        let mut busy_ns = BTreeMap::new();
        let operation = |(id, begun): (u64, &Begun)| {
            let (mut client, bytes, invoked_at) =
                (begun.call.client, &begun.call.bytes, begun.at.ns);
            let (outcome, returned_at) = match &begun.end {
                Some((end, ns)) if end.had_no_effect() => (Outcome::Fail, *ns),
                Some((end, ns)) => (
                    end.found()
                        .and_then(|found| found.answer.clone())
                        .map_or(Outcome::Unknown, Outcome::Ok),
                    *ns,
                ),
                None => (Outcome::Unknown, invoked_at),
            };
            // A client of a history has one call at a time, so further ones get other numbers.
            while busy_ns.get(&client) >= Some(&invoked_at) {
                client += 1_000;
            }
            busy_ns.insert(client, returned_at);
            let rank = if begun.call.promise().is_read() { 1 + id } else { 0 };
            let witness =
                begun.count.map(|count| count as u64 * (1 + self.calls.len() as u64) + rank);
            (
                Operation { id, client, input: bytes.clone(), outcome, invoked_at, returned_at },
                witness,
            )
        };

        self.service.history_text(
            (0..).zip(&self.calls).filter(|(_, begun)| counts(begun)).map(operation).collect(),
        )
    }

    /// Returns whether a read must have every command that was answered before.
    fn is_fresh(&self, Begun { call, at, .. }: &Begun) -> bool {
        call.promise() == Promise::Fresh
            && (!call.relies_on_lease() || self.calm.leases.are_sound_since(at.ns))
    }
}
