//! The output of campaigns for programs: one JSON line. Also prints the JSON lines of other
//! commands.
//!
//! Fields are never renamed. Not here: the summary for people ([`super::summary`]).

use std::collections::BTreeMap;
use std::io;

use serde::{Deserialize, Serialize, Serializer};
use squall_checkers::violation::Property;
use squall_core::runner::single::Answers;

use super::failures::FailureJson;
use super::results::Results;
use crate::arena::{ArenaKind, Traffic};
use crate::campaign::sweep::{Named, Report, Tally, Untried};
use crate::campaign::verdict::Verdict;
use crate::run::account::{Account, Counts};
use crate::seeds::record::hex;

/// The one JSON line of `run`.
#[derive(Debug, Serialize)]
pub(super) struct RunJson {
    pub runs: u64,
    pub passed: u64,
    pub failed: u64,
    pub unavailable: u64,
    pub events: u64,
    pub messages: u64,
    pub operations: u64,
    pub unknown: u64,
    pub max_in_flight: u64,
    #[serde(flatten)]
    pub traffic: TrafficJson,
    pub virtual_ns: u64,
    pub cpu_ns: u64,
    pub wall_ns: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub base_seed: Option<u64>,
    /// The reason why the command ended early, if it did.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopped: Option<Stopped>,
    pub checkers: CheckersJson,
    pub judged: Counts,
    /// For each excuse, the runs that had it.
    pub excused: Counts,
    /// For each optional system call that has failed, the runs that had it.
    #[serde(skip_serializing_if = "Counts::is_empty")]
    pub declined_calls: Counts,
    pub results: Vec<ResultJson>,
    pub failures: Vec<FailureJson>,
    #[serde(skip_serializing_if = "Answers::is_empty")]
    pub answers: Answers,
    /// Panics of squall itself.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub panics: Vec<PanicJson>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct PanicJson {
    pub name: String,
    pub seed: u64,
    pub message: String,
    pub replay: String,
}

/// The reason why a command ended early.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stopped {
    Interrupted,
    TimeLimit,
    FirstFailure,
    Failures,
}

impl Stopped {
    pub const fn describe(self) -> &'static str {
        match self {
            Self::Interrupted => "interrupted",
            Self::TimeLimit => "stopped when the time was over",
            Self::FirstFailure => "stopped at the first failure",
            Self::Failures => "stopped after enough failures",
        }
    }
}

impl Serialize for Stopped {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(match self {
            Self::Interrupted => "interrupted",
            Self::TimeLimit => "time_limit",
            Self::FirstFailure => "first_failure",
            Self::Failures => "failures",
        })
    }
}

#[derive(Debug, Serialize)]
pub(super) struct ResultJson {
    pub name: String,
    pub arena: &'static str,
    pub verdict: Verdict,
    pub runs: u64,
    pub unavailable: u64,
    pub operations: u64,
    #[serde(flatten)]
    pub traffic: TrafficJson,
    pub leaders: u64,
    pub faults: BTreeMap<String, u64>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub suppressed: BTreeMap<&'static str, u64>,
    pub inexpressible: BTreeMap<&'static str, u64>,
    pub marks: BTreeMap<&'static str, u64>,
    pub not_judged: Vec<String>,
    /// The reasons why the scenario proves too little.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub vacuous: Vec<String>,
    /// Faults that took effect in no run.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub untried: Vec<UntriedJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trace_hash: Option<String>,
}

/// The network traffic, in an arena that has connections.
#[derive(Debug, Serialize)]
pub(super) struct TrafficJson {
    connections: u64,
    frames: u64,
    bytes: u64,
    reconnects: u64,
}

impl From<Traffic> for TrafficJson {
    fn from(traffic: Traffic) -> Self {
        let Traffic { connections, frames, bytes, reconnects } = traffic;
        Self { connections, frames, bytes, reconnects }
    }
}

/// The checkers that could run in the arena, and those that could not.
#[derive(Debug, Serialize)]
pub(super) struct CheckersJson {
    pub ran: Vec<&'static str>,
    pub not_run: Vec<&'static str>,
}

impl From<ArenaKind> for CheckersJson {
    fn from(arena: ArenaKind) -> Self {
        let (ran, not_run) = super::program::program().system.properties(arena);
        let names =
            |properties: Vec<Property>| properties.into_iter().map(Property::name).collect();
        Self { ran: names(ran), not_run: names(not_run) }
    }
}

#[derive(Debug, Serialize)]
pub(super) struct UntriedJson {
    /// The fault's place in the scenario's list, counted from 0.
    fault: usize,
    kind: &'static str,
    /// `never`, `forbidden`, `refused`, `switched_off` or `inexpressible`.
    why: &'static str,
}

impl RunJson {
    pub fn new(results: &Results<'_>, failures: Vec<FailureJson>, one_seed: bool) -> Self {
        let (report, Account { judged, excused, declined_calls, .. }) =
            (&results.report, results.account());
        let sum = |pick: fn(&Tally) -> u64| report.tallies.iter().map(pick).sum();
        Self {
            runs: sum(|tally| tally.runs),
            passed: sum(|tally| tally.passed),
            failed: sum(|tally| tally.runs - tally.passed - tally.unavailable),
            unavailable: sum(|tally| tally.unavailable),
            events: sum(|tally| tally.events),
            messages: sum(|tally| tally.messages),
            operations: sum(|tally| tally.operations),
            unknown: sum(|tally| tally.unknown),
            max_in_flight: report
                .tallies
                .iter()
                .map(|tally| tally.max_in_flight)
                .max()
                .unwrap_or(0),
            traffic: traffic(report).into(),
            virtual_ns: sum(|tally| tally.virtual_ns),
            cpu_ns: sum(|tally| tally.cpu_ns),
            wall_ns: 0,
            base_seed: None,
            stopped: None,
            checkers: report.arena.into(),
            judged,
            excused,
            declined_calls,
            results: results
                .each()
                .map(|(at, ..)| ResultJson::new(results, at, one_seed))
                .collect(),
            failures,
            answers: results.details.answers.clone(),
            panics: Vec::new(),
        }
    }
}

impl ResultJson {
    fn new(results: &Results<'_>, at: usize, one_seed: bool) -> Self {
        let (named, tally, arena) =
            (&results.scenarios[at], &results.report.tallies[at], results.report.arena);
        Self {
            name: named.name.clone(),
            arena: arena.name(),
            verdict: tally.verdict.unwrap_or(Verdict::Pass),
            runs: tally.runs,
            unavailable: tally.unavailable,
            operations: tally.operations,
            traffic: tally.traffic.into(),
            leaders: tally.leaders,
            faults: tally.faults.clone(),
            suppressed: tally.suppressed.clone(),
            inexpressible: tally.inexpressible.clone(),
            marks: tally.marks.iter().map(|(mark, count)| (mark.name(), *count)).collect(),
            not_judged: results.not_judged(at).into_iter().map(str::to_owned).collect(),
            vacuous: results.vacuity(at),
            untried: untried(named, tally),
            trace_hash: tally.trace_hash.filter(|_| one_seed).map(hex),
        }
    }
}

fn untried(named: &Named, tally: &Tally) -> Vec<UntriedJson> {
    let json = |(&fault, why): (&usize, &Untried)| {
        Some(UntriedJson {
            fault,
            kind: named.scenario.faults.get(fault)?.what.kind(),
            why: why.name(),
        })
    };
    tally.untried.iter().filter_map(json).collect()
}

pub(super) fn traffic(report: &Report) -> Traffic {
    let mut all = Traffic::default();
    report.tallies.iter().for_each(|tally| all += tally.traffic);
    all
}

/// Prints one line of JSON on standard output.
pub(super) fn json(value: &impl Serialize) -> io::Result<()> {
    println!("{}", super::shown::json(value)?);
    Ok(())
}
