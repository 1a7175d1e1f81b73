//! Every crash point of a run: a node crashes at each of its disk operations, and again at each
//! operation of the recovery that follows.
//!
//! ```text
//! the run   ----o-------o-------o----      each o is the end of a disk operation
//!               |\
//!               | crash, start --o---o---o-- up, faults end, all must be well
//!               |                |
//!               |                crash, start ------ up: all that was promised is there
//! ```
//!
//! The world is cloned at every point, so that the part before it runs only once. Handles cannot be
//! cloned, so their branches repeat that part. A node crashes in three ways at each operation. The
//! power fails during the operation, which is then executed wholly, partly or not at all, as drawn.
//! The power fails after the node has learned of the end. Or the process is killed at that moment,
//! and the page cache survives. During recoveries the power fails, during the operation and after
//! it. Every operation is tried. The unsynced data that survive a power loss are drawn, and differ
//! from point to point.
//!
//! Not here: the plan of a scenario ([`crate::plan`]); the command line.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::str::FromStr;
use std::sync::Arc;

use squall_checkers::violation::{Property, Violation};
use squall_raft::process::Process;
use squall_raft::types::NodeId;

use super::panics;
use super::single::{How, start};
use crate::plan::Plan;
use crate::run::Run;
use crate::run::settings::SettingsError;
pub use crate::system::Facts;
use crate::system::{Survey, System};
use crate::world::{Observer, WorldEvent};

/// The maximum number of events between a start and the end of a recovery. A recovery with more
/// events hangs.
const RECOVERY_EVENTS_MAX: u64 = 200_000;

/// The way in which a node crashes at an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Death {
    /// The power fails during the operation.
    Under,
    /// The power fails after the node has learned of the end.
    After,
    /// The process is killed at that moment.
    Killed,
}

impl Death {
    const ALL: [Self; 3] = [Self::Under, Self::After, Self::Killed];

    const fn name(self) -> &'static str {
        match self {
            Self::Under => "under",
            Self::After => "after",
            Self::Killed => "killed",
        }
    }
}

/// A crash point: `2:57:under` or, in the recovery from that, `2:57:under:3:after`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Point {
    /// The node that owns the disk.
    pub node: u64,
    /// The number of the node's disk operation, counted from 1 over the whole run.
    pub op: u64,
    /// The way in which the node crashes.
    pub death: Death,
    /// A second crash: the operation of the recovery, and the way.
    pub again: Option<(u64, Death)>,
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.node, self.op, self.death.name())?;
        self.again.map_or(Ok(()), |(op, death)| write!(f, ":{op}:{}", death.name()))
    }
}

impl FromStr for Point {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let refused =
            || format!("found {text:?}, expected a point such as 2:57:under or 2:57:under:3:after");
        let parts: Vec<&str> = text.split(':').collect();
        let number =
            |at: usize| parts.get(at).and_then(|part| part.parse::<u64>().ok()).ok_or_else(refused);
        let death = |at: usize| {
            let named = |death: &Death| parts.get(at) == Some(&death.name());
            Death::ALL.into_iter().find(named).ok_or_else(refused)
        };
        let again = match parts.len() {
            3 => None,
            5 => Some((number(3)?, death(4)?)),
            _ => return Err(refused()),
        };
        Ok(Self { node: number(0)?, op: number(1)?, death: death(2)?, again })
    }
}

/// The result of a walk.
#[derive(Clone, Debug, Default)]
pub struct Walk {
    /// Crashes at operations of the run.
    pub points: u64,
    /// The crash points within the recoveries from the first crashes.
    pub recovery_points: u64,
    /// Facts about the run itself.
    pub facts: Facts,
    /// Crash points with a violation.
    pub failures: Vec<(Point, Box<Violation>)>,
}

/// The part of a run to walk.
#[derive(Clone, Copy, Debug, Default)]
pub struct Part {
    /// The only crash point to try, if one is chosen.
    pub only: Option<Point>,
    /// Walk every nth operation of the run; 0 and 1 mean every one.
    pub every: u64,
    /// The number of failures that ends the walk; 0 means no limit.
    pub failures_max: usize,
}

impl Part {
    /// Returns whether it may have the operation with this number, at any node.
    fn has(self, op: u64) -> bool {
        self.only.map_or(op.is_multiple_of(self.every.max(1)), |only| only.op == op)
    }
}

/// Walks the crash points of a run.
///
/// Calls `told` after each operation of the run, with the virtual time and the results so far.
///
/// # Errors
/// If the engine rejects the plan's settings.
pub fn walk<S: System>(
    plan: &Arc<Plan>,
    subject: &S,
    how: How,
    part: Part,
    mut told: impl FnMut(u64, &Walk),
) -> Result<Walk, SettingsError> {
    let mut spy = Spy { done: None, survey: S::survey(plan), facts: Facts::default() };
    let mut trunk = start(plan, subject, how, &mut spy)?;
    let mut walker = Walker { walk: Walk::default(), part, plan, subject, how };
    let mut ops = vec![0_u64; usize::try_from(plan.nodes).unwrap_or(0) + 1];
    while trunk.is_in_safety_phase() {
        // A copy costs much more than a step.
        let before = ops[1..].iter().any(|op| part.has(op + 1)).then(|| Saved::of(&trunk, None));
        spy.done = None;
        trunk.step(&mut spy);
        let Some(node) = spy.done else { continue };
        let Some(op) = usize::try_from(node.0).ok().and_then(|at| ops.get_mut(at)) else {
            continue;
        };

        *op += 1;
        if trunk.is_in_safety_phase() {
            if let Some(before) = before.filter(|_| part.has(*op)) {
                walker.at(node, *op, &before, &Saved::of(&trunk, None));
            }
            walker.walk.facts = spy.facts.clone();
            told(trunk.now_ns(), &walker.walk);
        }

        if part.failures_max > 0 && walker.walk.failures.len() >= part.failures_max {
            break;
        }
    }

    walker.walk.facts = spy.facts;
    // A run that fails without a crash says nothing about crash points.
    if let Some(violation) = trunk.is_over().then(|| trunk.finish(&mut ()).violation).flatten() {
        walker
            .walk
            .failures
            .push((Point { node: 0, op: 0, death: Death::After, again: None }, violation));
    }
    Ok(walker.walk)
}

/// An earlier crash of a branch, after this many events.
type Crashed = (u64, Point);

/// A moment of a run, from which branches begin.
struct Saved<S: System> {
    /// `None` if the system cannot be cloned.
    copy: Option<Run<S>>,
    events: u64,
    crashed: Option<Crashed>,
}

impl<S: System> Saved<S> {
    fn of(run: &Run<S>, crashed: Option<Crashed>) -> Self {
        Self {
            copy: if S::CLONES { Some(run.clone()) } else { None },
            events: run.arena().events(),
            crashed,
        }
    }
}

struct Walker<'a, S> {
    walk: Walk,
    part: Part,
    plan: &'a Arc<Plan>,
    subject: &'a S,
    how: How,
}

impl<S: System> Walker<'_, S> {
    /// A run at a saved moment.
    fn branch(&self, saved: &Saved<S>) -> Run<S> {
        if S::CLONES {
            return saved.copy.clone().expect("it was cloned");
        }
        let mut run = start(self.plan, self.subject, self.how, &mut ())
            .expect("the trunk has the same settings");
        let proceed = |run: &mut Run<S>, events| {
            while run.arena().events() < events && !run.is_over() {
                run.step(&mut ());
            }
        };
        if let Some((events, Point { node, death, .. })) = saved.crashed {
            proceed(&mut run, events);
            run.crash(NodeId(node), death != Death::Killed, &mut ());
            run.restart(NodeId(node), &mut ());
        }
        proceed(&mut run, saved.events);
        run
    }

    /// Walks the crash points of one operation.
    #[inline(never)]
    fn at(&mut self, node: NodeId, op: u64, before: &Saved<S>, after: &Saved<S>) {
        for death in Death::ALL {
            let point = Point { node: node.0, op, death, again: None };
            if self.part.only.is_some_and(|only| {
                (only.node, only.op, only.death) != (point.node, point.op, point.death)
            }) {
                continue;
            }
            let at = if death == Death::Under { before } else { after };
            let mut branch = self.branch(at);
            if !branch.crash(node, death != Death::Killed, &mut ()) {
                continue;
            }
            self.walk.points += 1;
            let outcome = guarded(|| self.recover(branch, node, (at.events, point)));
            if let Err(violation) = outcome {
                self.walk.failures.push((point, violation));
            }
        }
    }

    /// Starts a node that crashed, walks its recovery, and checks that the cluster recovers in the
    /// end.
    fn recover(
        &mut self,
        mut branch: Run<S>,
        node: NodeId,
        crashed: Crashed,
    ) -> Result<(), Box<Violation>> {
        branch.restart(node, &mut ());
        let mut spy = Done { node, done: false };
        let (mut op, mut events) = (0, 0);
        while !branch.is_running(node) {
            let before = Saved::of(&branch, Some(crashed));
            spy.done = false;
            branch.step(&mut spy);
            events += 1;
            if branch.is_over() || events > RECOVERY_EVENTS_MAX {
                break;
            }
            if spy.done {
                op += 1;
                self.in_recovery(node, op, &before, &Saved::of(&branch, Some(crashed)), crashed.1);
            }
        }

        if events > RECOVERY_EVENTS_MAX {
            return Err(Violation::new(
                Property::Stuck,
                format!("node {} does not come up again: {events} events", node.0),
            ));
        }
        if self.part.only.is_some_and(|only| only.again.is_some()) {
            return Ok(());
        }
        branch.end_safety_phase(&mut ());
        branch.finish(&mut ()).violation.map_or(Ok(()), Err)
    }

    fn in_recovery(
        &mut self,
        node: NodeId,
        op: u64,
        before: &Saved<S>,
        after: &Saved<S>,
        point: Point,
    ) {
        for (death, at) in [(Death::Under, before), (Death::After, after)] {
            let point = Point { again: Some((op, death)), ..point };
            if self.part.only.is_some_and(|only| only != point) {
                continue;
            }
            let mut branch = self.branch(at);
            if !branch.crash(node, true, &mut ()) {
                continue;
            }
            self.walk.recovery_points += 1;
            if let Err(violation) = guarded(|| come_up(branch, node)) {
                self.walk.failures.push((point, violation));
            }
        }
    }
}

/// Starts a node for the second time, without another crash. The checkers compare the recovered log
/// with the promises of its disk.
fn come_up<S: System>(mut branch: Run<S>, node: NodeId) -> Result<(), Box<Violation>> {
    branch.restart(node, &mut ());
    let mut events = 0;
    while !branch.is_running(node) && !branch.is_over() {
        branch.step(&mut ());
        events += 1;
        if events > RECOVERY_EVENTS_MAX {
            return Err(Violation::new(
                Property::Stuck,
                format!("node {} does not come up again: {events} events", node.0),
            ));
        }
    }
    if branch.is_over() { branch.finish(&mut ()).violation.map_or(Ok(()), Err) } else { Ok(()) }
}

/// Turns a panic of the system under test into a violation.
fn guarded(walk: impl FnOnce() -> Result<(), Box<Violation>>) -> Result<(), Box<Violation>> {
    catch_unwind(AssertUnwindSafe(walk))
        .unwrap_or_else(|_| Err(Violation::new(Property::Panic, panics::take())))
}

/// Notes the node that has completed a disk operation, and collects the facts about the run.
struct Spy<P: Process> {
    done: Option<NodeId>,
    survey: Survey<P>,
    facts: Facts,
}

impl<P: Process> Observer<P> for Spy<P> {
    fn event(&mut self, _: u64, _: u64, event: WorldEvent<'_, P>) {
        (self.survey)(&event, &mut self.facts);
        if let WorldEvent::DiskDone { node, result: Ok(_), .. } = event {
            self.done = Some(node);
            self.facts.disk_operations += 1;
        }
    }
}

/// Notes that one node's disk has completed an operation.
struct Done {
    node: NodeId,
    done: bool,
}

impl<P: Process> Observer<P> for Done {
    fn event(&mut self, _: u64, _: u64, event: WorldEvent<'_, P>) {
        if let WorldEvent::DiskDone { node, .. } = event {
            self.done |= node == self.node;
        }
    }
}
