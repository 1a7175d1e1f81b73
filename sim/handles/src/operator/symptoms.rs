//! The defects of programs, and the facts from which the problems of each member follow.
//!
//! Not here: the effects of a defect (`host`, `store`), and the judgement ([`super::problems`]).

use std::fmt;

use squall_raft::observation::Observation;
use squall_raft::process::Effect;
use squall_raft::status::{Problem, ProblemKind};
use squall_raft::{LogIndex, NodeId, Status};

use super::site::NEW;
use crate::entropy::{Entropy, Owner};
use crate::hooks::HandleHooks;
use crate::host::Sim;
use crate::report::Report;
use crate::run::sight::position;
use crate::scenario::{Defect, What};
use crate::system::At;
use crate::{Cx, calls, store};

/// A report of the built-in program.
#[derive(Clone, Debug)]
pub enum Symptom {
    /// The problems in its status, and whether that shows work on a snapshot.
    Problems(Vec<Problem>, bool),
    /// The command of this entry panics.
    Panics(LogIndex),
}

impl Symptom {
    pub fn of(status: &Status) -> Self {
        Self::Problems(status.problems.clone(), status.snapshot_bytes_done.is_some())
    }

    pub fn send(self, env: &Sim) {
        env.emit(Effect::Observe(Report::Symptom(self)));
    }
}

impl fmt::Display for Symptom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Problems(problems, _) => {
                write!(f, "problems in its status: {}", problems.len())?;
                problems.iter().try_for_each(|problem| write!(f, "; {}", problem.text))
            }
            Self::Panics(index) => write!(f, "panics at the command of entry {index}"),
        }
    }
}

/// The facts about the present process of a machine.
#[derive(Clone, Default)]
pub(super) struct Chart {
    pub booted_ns: u64,
    /// The time and the content of its last status.
    pub told_ns: u64,
    pub problems: Vec<Problem>,
    pub has_snapshot_in_flight: bool,
    /// The time since which its status says that states differ.
    pub diverged_ns: Option<u64>,
    /// The defect that its last command has left in the state. It is unknown while the state is
    /// that of a snapshot.
    pub flaw: Option<Defect>,
    pub knows_flaw: bool,
    /// The times of the last snapshot that was dropped, and of the last one that was taken or
    /// restored.
    pub dropped_ns: Option<u64>,
    pub snapshot_ns: Option<u64>,
    /// The times of the last panic of `tend`, and of its next look without one.
    pub tend_failed_ns: Option<u64>,
    pub tend_resumed_ns: Option<u64>,
    /// True if it has started without its state.
    pub has_lost_state: bool,
    /// True if its database replaces snapshots.
    pub is_light: bool,
    pub panicked_at: Option<LogIndex>,
    /// The time at which it has last applied an entry.
    pub applied_ns: u64,
    /// The time at which it has first applied a command of the built-in program's new version.
    pub newer_ns: Option<u64>,
    /// The last entry that it has vouched for.
    pub promised: u64,
    /// For each kind of problem: whether its cause was surely there or surely gone at the last
    /// look, and since when.
    pub certain: [Option<(bool, u64)>; ProblemKind::ALL.len()],
}

#[derive(Clone)]
pub(crate) struct Health {
    pub(super) charts: Vec<Chart>,
    /// The present defects, each with the place of its fault.
    defects: Vec<(u32, (NodeId, Defect))>,
}

impl Health {
    pub fn new(machines: u64) -> Self {
        Self { charts: (0..=machines).map(|_| Chart::default()).collect(), defects: Vec::new() }
    }

    pub(super) fn chart(&self, machine: u64) -> &Chart {
        &self.charts[position(machine)]
    }

    pub(super) fn has(&self, machine: u64, defect: Defect) -> bool {
        self.defects.iter().any(|(_, present)| *present == (NodeId(machine), defect))
    }

    pub fn reported(&mut self, At { node, ns, .. }: At, report: &Report) {
        let flaw = store::FLAWS.into_iter().find(|flaw| self.has(node, *flaw));
        let chart = &mut self.charts[position(node)];
        match *report {
            Report::Is { .. } => *chart = Chart { booted_ns: ns, ..Chart::default() },
            Report::Symptom(Symptom::Problems(ref problems, is_busy)) => {
                (chart.told_ns, chart.problems, chart.has_snapshot_in_flight) =
                    (ns, problems.clone(), is_busy);
                let has_diverged =
                    problems.iter().any(|problem| problem.kind == ProblemKind::Diverged);
                chart.diverged_ns = has_diverged.then(|| chart.diverged_ns.unwrap_or(ns));
            }
            Report::Symptom(Symptom::Panics(index)) => chart.panicked_at = Some(index),
            Report::Call(calls::Report::Effected(ref effected)) => {
                (chart.flaw, chart.knows_flaw) = (flaw, true);
                // The version follows the checksum of the state machine's name.
                let is_newer = effected.command.get(4..8) == Some(&NEW.to_le_bytes());
                chart.newer_ns = chart.newer_ns.or(is_newer.then_some(ns));
            }
            Report::Call(calls::Report::Tends { panics: true }) => {
                (chart.tend_failed_ns, chart.tend_resumed_ns) = (Some(ns), None)
            }
            Report::Call(calls::Report::Tends { .. }) => {
                _ = chart.tend_resumed_ns.get_or_insert(ns)
            }
            Report::Node(Observation::SnapshotDropped { .. }) => chart.dropped_ns = Some(ns),
            Report::Node(Observation::SnapshotTaken { .. }) => chart.snapshot_ns = Some(ns),
            Report::Node(Observation::Restored { .. }) => {
                (chart.snapshot_ns, chart.flaw, chart.knows_flaw) = (Some(ns), None, false)
            }
            Report::Node(Observation::StateLost { .. }) => chart.has_lost_state = true,
            Report::Node(Observation::StatePersisted { .. }) => chart.is_light = true,
            Report::Node(Observation::Applied { .. }) => chart.applied_ns = ns,
            Report::Promised { index, .. } => chart.promised = index,
            _ => {}
        }
    }
}

pub(super) fn defect_of(cx: &Cx<'_>, fault: u32) -> Option<Defect> {
    if let What::Defect { kind, .. } = cx.plan.faults[fault as usize].what {
        Some(kind)
    } else {
        None
    }
}

impl HandleHooks {
    /// Gives the defect of a fault to these machines, and takes it from all others.
    pub(super) fn set_defect(&self, cx: &mut Cx<'_>, fault: u32, machines: &[u64]) {
        let service = &self.system.service;
        let is_of_volume =
            |defect: &Defect| matches!(defect, Defect::FullVolume | Defect::RottenVolume);
        let defect = defect_of(cx, fault).filter(|it| {
            if is_of_volume(it) { service.has_files() } else { service.is_built_in() }
        });
        if !machines.is_empty() {
            cx.tried(fault, defect.is_some());
        }

        let defects = &mut cx.judge.health.defects;
        defects.retain(|(of, _)| *of != fault);
        defects.extend(
            machines.iter().filter_map(|machine| Some((fault, (NodeId(*machine), defect?)))),
        );
        self.directory.set_defects(defects.iter().map(|(_, defect)| *defect).collect());

        let mut draws = Entropy::new(cx.plan.seed ^ cx.now_ns()).stream(Owner::Operator, 2);
        for node in cx.node_ids().filter(|_| service.has_files()) {
            let mut volume = cx.with_disk(node, |disk| disk.annex.volume()).unwrap_or_default();
            match defect.filter(|_| machines.contains(&node.0)) {
                Some(Defect::FullVolume) => volume.fill(draws.below(2) * draws.below(4_096)),
                Some(Defect::RottenVolume) => _ = volume.rot(&mut draws),
                _ if cx.judge.health.has(node.0, Defect::FullVolume) => {}
                _ => volume.set_capacity(None),
            }
        }
    }
}
