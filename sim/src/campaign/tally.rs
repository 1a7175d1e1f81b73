//! The sums over the runs of one scenario: its numbers, its marks, and the faults that were tried.
//!
//! Not here: running them ([`super::sweep`]).

use std::collections::{BTreeMap, BTreeSet};

use super::single::{Judged, Tried};
use super::vacuity;
use super::verdict::Verdict;
use crate::arena::Traffic;
use crate::scenario::{Capability, Family, Fault, Mark, Scenario, What, When};

/// The fewest runs from which marks are demanded.
pub const RUNS_FOR_MARKS: u64 = 20;

/// The fewest plans with an optional fault that say something about it. In fewer plans it may just
/// have been unlucky.
const PLANNED_MIN: u64 = 10;

/// At most one run of this many may be without a healthy quorum.
pub const UNAVAILABLE_ONE_IN: u64 = 10;

/// The sums over a scenario's runs.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    /// Runs that ended.
    pub runs: u64,
    /// Runs that met the expectation.
    pub passed: u64,
    /// Runs in which permanent faults left no healthy quorum, though the scenario did not expect
    /// that. They neither passed nor failed.
    pub unavailable: u64,
    /// Events. This field and the next ones are sums over all runs.
    pub events: u64,
    /// Messages between nodes.
    pub messages: u64,
    /// Operations with a definite outcome.
    pub operations: u64,
    /// Operations with an unknown outcome.
    pub unknown: u64,
    /// The maximum number of operations in flight at once in any run.
    pub max_in_flight: u64,
    /// Virtual time.
    pub virtual_ns: u64,
    /// CPU time.
    pub cpu_ns: u64,
    /// Connections, frames and bytes, in an arena that has connections.
    pub traffic: Traffic,
    /// Elections won.
    pub leaders: u64,
    /// Faults that took effect.
    pub faults: BTreeMap<String, u64>,
    /// Faults that the atlas forbade.
    pub suppressed: BTreeMap<&'static str, u64>,
    /// Requests that the arena could not carry out.
    pub inexpressible: BTreeMap<&'static str, u64>,
    /// Marks that were reached. Marks that the scenario lists are present even at zero.
    pub marks: BTreeMap<Mark, u64>,
    /// Listed marks that cannot be reached in the arena.
    pub excused: Vec<Mark>,
    /// The attempts at each fault of the scenario, in its order.
    pub attempts: Vec<Attempts>,
    /// Faults that took effect in no run, by their place in the scenario.
    pub untried: BTreeMap<usize, Untried>,
    /// The trace hash, if there was only one run.
    pub trace_hash: Option<u64>,
    /// The worst verdict of all runs.
    pub verdict: Option<Verdict>,
}

/// The number of runs in which a fault of the scenario got this far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Attempts {
    /// The plan contained the fault.
    pub planned: u64,
    /// The fault began.
    pub began: u64,
    /// The fault took effect.
    pub took_effect: u64,
}

/// The reason why a fault took effect in no run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Untried {
    /// Its trigger never came, no node matched its target then, or it hit nothing on the disk.
    Never,
    /// The atlas forbade it each time.
    Forbidden,
    /// Swarm or its own chance left it out of nearly every plan.
    SwitchedOff,
    /// The arena or the system cannot do it.
    Inexpressible,
    /// It is an admin request, and was refused each time.
    Refused,
}

impl Untried {
    /// The name in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Never => "never",
            Self::Forbidden => "forbidden",
            Self::SwitchedOff => "switched_off",
            Self::Inexpressible => "inexpressible",
            Self::Refused => "refused",
        }
    }

    /// True if the scenario is to blame. A pass then says nothing about this fault, and more runs
    /// or another arena will not help.
    #[must_use]
    pub const fn is_vacuous(self) -> bool {
        matches!(self, Self::Never | Self::Forbidden | Self::Refused)
    }
}

impl Tally {
    pub(super) fn of(scenario: &Scenario) -> Self {
        let marks = scenario.sometimes.iter().map(|mark| (*mark, 0)).collect();
        Self {
            marks,
            attempts: vec![Attempts::default(); scenario.faults.len()],
            ..Self::default()
        }
    }

    /// Adds the faults that a run has tried. `stems` are the names of the scenario's faults, in its
    /// order.
    pub(super) fn add_faults(&mut self, stems: &[String], judged: &Judged, tried: &Tried) {
        let plan = judged.plan.faults.iter().zip(0_u32..);
        let occurrences: Vec<_> = plan
            .filter_map(|(fault, i)| Some((fault.id.rsplit_once('.')?.0, tried.get(&i))))
            .collect();
        for (stem, attempts) in stems.iter().zip(&mut self.attempts) {
            let mut own =
                occurrences.iter().filter(|(of, _)| of == stem).map(|(_, tried)| *tried).peekable();
            attempts.planned += u64::from(own.peek().is_some());
            let tried: Vec<bool> = own.flatten().copied().collect();
            attempts.began += u64::from(!tried.is_empty());
            attempts.took_effect += u64::from(tried.contains(&true));
        }
    }

    pub(super) fn add(&mut self, judged: &Judged, cpu_ns: u64) {
        self.runs += 1;
        self.passed += u64::from(judged.verdict() == Verdict::Pass);
        self.unavailable += u64::from(judged.verdict() == Verdict::Unavailable);
        self.cpu_ns += cpu_ns;
        self.verdict =
            Some(self.verdict.map_or(judged.verdict(), |verdict| verdict.min(judged.verdict())));
        let Some(outcome) = &judged.outcome else {
            return;
        };

        self.events += outcome.events;
        self.messages += outcome.messages;
        self.operations += outcome.operations;
        self.unknown += outcome.unknown;
        self.max_in_flight = self.max_in_flight.max(outcome.max_in_flight);
        self.virtual_ns += outcome.virtual_ns;
        self.leaders += outcome.leaders;
        self.traffic += outcome.traffic;
        self.trace_hash = (self.runs == 1).then_some(outcome.hash);
        for (kind, count) in &outcome.faults {
            *self.faults.entry(kind.clone()).or_default() += count;
        }

        for (kind, count) in &outcome.suppressed {
            *self.suppressed.entry(kind).or_default() += count;
        }
        for (what, count) in &outcome.inexpressible {
            *self.inexpressible.entry(what).or_default() += count;
        }

        for (mark, count) in &outcome.marks {
            *self.marks.entry(*mark).or_default() += count;
        }
    }

    /// Finds the untried faults and the excused marks. `cannot` has the capabilities that the arena
    /// or the system lacks.
    pub(super) fn close(&mut self, scenario: &Scenario, cannot: &[Capability]) {
        let faults = scenario.faults.iter().zip(&self.attempts).enumerate();
        self.untried = faults
            .filter_map(|(place, (fault, attempts))| {
                Some((place, why(scenario, fault, *attempts, cannot)?))
            })
            .collect();
        let asked = scenario.asks_for();
        let possible = scenario.asks_where(cannot);
        // Faults that never begin need other capabilities, too. These are out of reach if no other
        // fault asks for them.
        let cannot: Vec<Capability> =
            cannot.iter().chain(asked.difference(&possible)).copied().collect();
        let lacks_handles =
            asked.contains(&Capability::Deployment) && cannot.contains(&Capability::Deployment);
        let out_of_reach = |mark: &Mark| lacks_handles || is_out_of_reach(*mark, &asked, &cannot);
        self.excused = scenario.sometimes.iter().copied().filter(out_of_reach).collect();
    }

    /// True if more than a tenth of the runs had no healthy quorum, by more than chance explains.
    /// The scenario then proves little.
    #[must_use]
    pub const fn is_rarely_available(&self) -> bool {
        self.runs >= RUNS_FOR_MARKS && vacuity::is_clearly_above_limit(self.unavailable, self.runs)
    }

    /// Lowers the verdict to vacuous if the scenario leaves a fault untried.
    pub fn be_strict(&mut self) {
        if self.runs > 0 && self.untried.values().any(|why| why.is_vacuous()) {
            self.verdict = self.verdict.map(|verdict| verdict.min(Verdict::Vacuous));
        }
    }

    /// The listed marks that should have come up but never did.
    #[must_use]
    pub fn missing(&self, scenario: &Scenario) -> Vec<Mark> {
        scenario
            .sometimes
            .iter()
            .copied()
            .filter(|mark| self.never(*mark) && !self.excused.contains(mark))
            .collect()
    }

    /// Names of things that are not judged, because the scenario asks for them and the arena cannot
    /// do them. They are marks that never came up for that reason, and kinds of faults of which
    /// none took effect for that reason.
    #[must_use]
    pub fn not_judged(&self) -> Vec<&'static str> {
        let marks = self.unreachable_marks().map(Mark::name);
        let untried = |kind: &&&str| {
            What::KINDS.contains(*kind) && self.faults.get(**kind).copied().unwrap_or(0) == 0
        };
        marks.chain(self.inexpressible.keys().filter(untried).copied()).collect()
    }

    /// The marks of `sometimes` that are not demanded, and never came up.
    pub(crate) fn unreachable_marks(&self) -> impl Iterator<Item = Mark> {
        self.excused.iter().copied().filter(|mark| self.never(*mark))
    }

    fn never(&self, mark: Mark) -> bool {
        self.marks.get(&mark).copied().unwrap_or(0) == 0
    }
}

/// The reason why a fault took effect in no run. `None` if it did, or if the scenario is about its
/// refusal.
fn why(
    scenario: &Scenario,
    fault: &Fault,
    attempts: Attempts,
    cannot: &[Capability],
) -> Option<Untried> {
    let is_optional = scenario.swarm || fault.chance_ppm.is_some();
    let cannot_begin =
        matches!(fault.when, When::DiskOp { .. }) && cannot.contains(&Capability::DiskOps);
    match attempts {
        Attempts { took_effect: 1.., .. } => None,
        Attempts { planned: 0..PLANNED_MIN, .. } if is_optional => Some(Untried::SwitchedOff),
        _ if cannot_begin
            || fault.what.asks_for().iter().all(|capability| cannot.contains(capability)) =>
        {
            Some(Untried::Inexpressible)
        }
        Attempts { began: 1.., .. } if fault.what.family() == Family::Operator => {
            (!scenario.sometimes.contains(&Mark::OrderRefused)).then_some(Untried::Refused)
        }
        Attempts { began: 1.., .. }
            if scenario.sometimes.contains(&Mark::FaultSuppressedByAtlas) =>
        {
            None
        }
        Attempts { began: 1.., .. } => Some(Untried::Forbidden),
        _ => Some(Untried::Never),
    }
}

/// True if the arena can do none of the things that the scenario asks for and that could cause this
/// mark.
fn is_out_of_reach(mark: Mark, asked: &BTreeSet<Capability>, cannot: &[Capability]) -> bool {
    let mut causes = asked
        .iter()
        .filter(|capability| mark.needs().is_empty() || mark.needs().contains(capability))
        .peekable();
    causes.peek().is_some() && causes.all(|capability| cannot.contains(capability))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ran(faults: &[(&str, u64)], inexpressible: &[(&'static str, u64)]) -> Tally {
        Tally {
            runs: RUNS_FOR_MARKS,
            faults: faults.iter().map(|(kind, count)| ((*kind).to_owned(), *count)).collect(),
            inexpressible: inexpressible.iter().copied().collect(),
            ..Tally::default()
        }
    }

    #[test]
    fn each_reason_for_an_untried_fault_has_its_name() {
        let fault = r#"(when: At("500ms"), what: Kill(Candidate))"#;
        let scenario = |fault: &str, marks: &str| {
            let text = format!(
                r#"Scenario(nodes: 3, safety: "1s", clients: [Kv()], faults: [{fault}], sometimes: [{marks}])"#
            );
            Scenario::parse("brief.ron", &text).expect("a valid scenario")
        };
        let why = |scenario: &Scenario, planned, began, took_effect| {
            let attempts = vec![Attempts { planned, began, took_effect }];
            let mut tally =
                Tally { runs: 20, verdict: Some(Verdict::Pass), attempts, ..Tally::default() };
            tally.close(scenario, &[]);
            tally.be_strict();
            (tally.untried.get(&0).map(|why| why.name()), tally.verdict == Some(Verdict::Vacuous))
        };

        let plain = scenario(fault, "");
        assert_eq!(why(&plain, 20, 20, 1), (None, false));
        assert_eq!(why(&plain, 20, 0, 0), (Some("never"), true));
        assert_eq!(why(&plain, 20, 20, 0), (Some("forbidden"), true));

        let story = scenario(fault, r#""fault_suppressed_by_atlas""#);
        assert_eq!(why(&story, 20, 20, 0).0, None, "it is there to be forbidden");
        let rare = scenario(&fault.replace("what", "chance_ppm: 100_000, what"), "");
        assert_eq!(why(&rare, 2, 0, 0), (Some("switched_off"), false));
        assert_eq!(why(&rare, 12, 0, 0), (Some("never"), true));
    }

    #[test]
    fn marks_are_out_of_reach_only_where_nothing_that_brings_them_about_is_possible() {
        let out = |mark, asked: &[Capability], cannot: &[Capability]| {
            is_out_of_reach(mark, &asked.iter().copied().collect(), cannot)
        };
        assert!(out(Mark::MessageLost, &[Capability::Loss, Capability::Kill], &[Capability::Loss]));
        assert!(!out(Mark::MessageLost, &[Capability::Loss], &[Capability::Duplication]));
        assert!(
            !out(
                Mark::LinkFlapped,
                &[Capability::Cut, Capability::OneWayCut],
                &[Capability::OneWayCut]
            ),
            "the other cut will do"
        );

        assert!(
            out(Mark::ClientRetried, &[Capability::Loss], &[Capability::Loss]),
            "nothing else goes wrong"
        );
        assert!(
            !out(Mark::ClientRetried, &[Capability::Loss, Capability::Kill], &[Capability::Loss]),
            "a kill will do"
        );
        assert!(
            !out(Mark::Busy, &[], &Capability::ALL),
            "nothing was asked for, so nothing is an excuse"
        );
    }

    #[test]
    fn what_is_not_judged_is_no_vacuity_and_what_is_judged_still_is() {
        let text = r#"Scenario(nodes: 3, safety: "1s", clients: [Kv()], sometimes: ["message_lost", "busy"])"#;
        let scenario = Scenario::parse("brief.ron", text).expect("a valid scenario");
        let mut tally = ran(&[("kill", 3)], &[("link", 4), ("kill", 1), ("loss", 20)]);
        tally.close(&scenario, &[]);
        assert_eq!(tally.missing(&scenario), [Mark::MessageLost, Mark::Busy]);
        let mut tally = ran(&[("kill", 3)], &[("link", 4), ("kill", 1), ("loss", 20)]);
        tally.excused = vec![Mark::MessageLost];
        assert_eq!(tally.missing(&scenario), [Mark::Busy]);
        assert_eq!(
            tally.not_judged(),
            ["message_lost", "link"],
            "some kills took effect, and loss is no fault"
        );
        tally.marks.insert(Mark::MessageLost, 1);
        assert_eq!(tally.not_judged(), ["link"], "what came up after all counts");
    }
}
