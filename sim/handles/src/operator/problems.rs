//! A member's status names each problem in time, ends it in time, and names none without a cause.
//!
//! The times count only while no other fault disturbs the members. Not here: the facts
//! ([`super::symptoms`]).

use squall_raft::server::HaltCause;
use squall_raft::status::ProblemKind;
use squall_raft::store::snapshot::parse_name;
use squall_raft::{LogIndex, NodeId};

use super::checks::fail;
use super::folders::Kind;
use super::{LOOK_NS, Operator, SECOND_NS, id_of};
use crate::calls::{Return, Scale};
use crate::disk::Disk;
use crate::fault_model::Excuse;
use crate::fault_model::calm::{calm_despite, calm_ns};
use crate::report::Exit;
use crate::run::sight::position;
use crate::scenario::{Defect, Family, Mark, Nanos, What};
use crate::{Cx, store};

/// The seconds within which a problem is named, and within which it ends. `raft/docs/operating.md`
/// states them.
const TIMES: [(ProblemKind, u64, u64); 8] = [
    (ProblemKind::Split, 7, 7),
    (ProblemKind::Snapshot, 0, 7),
    (ProblemKind::Upgrade, 2, 3),
    (ProblemKind::Diverged, 15, 15),
    (ProblemKind::Lagging, 13, 3),
    (ProblemKind::Tend, 0, 1),
    (ProblemKind::Certificate, 2, 2),
    (ProblemKind::Folder, 7, 10),
];

/// The manual's 10 s for a lag and for a run of `tend`, on a clock that is a fifth too fast.
const SHORT_TEN_NS: u64 = 8 * SECOND_NS;

/// The cause of one problem at one member.
#[derive(Clone, Copy, Default)]
struct Cause {
    /// False if the process cannot have met it at any time.
    is_possible: bool,
    /// True if it is surely there now.
    is_there: bool,
    /// True if it is surely gone now.
    is_gone: bool,
}

/// The last end of such a fault, at one machine or at any. `None` if none has struck.
fn struck_until(cx: &Cx<'_>, machine: Option<u64>, fits: fn(&What) -> bool) -> Option<u64> {
    let there = cx
        .faults()
        .struck
        .iter()
        .filter(|struck| machine.is_none_or(|machine| struck.nodes.contains(&machine)));
    there
        .filter(|struck| fits(&cx.plan.faults[struck.fault].what))
        .map(|struck| struck.ends_ns)
        .max()
}

pub(super) fn is_flaw(what: &What) -> bool {
    matches!(what, What::Defect { kind, .. } if store::FLAWS.contains(kind))
}

/// Returns whether the member's record or its newest snapshot has rotted. Rot in the other files
/// may be in unused bytes.
fn has_rot(disk: &Disk, starts_from_snapshot: bool) -> bool {
    let newest =
        disk.names().filter(|file| starts_from_snapshot && parse_name(file).is_some()).last();
    newest.is_some_and(|file| disk.has_rotted(file)) || disk.has_rotted(&"member".into())
}

impl Operator {
    pub(super) fn check_problems(&self, cx: &mut Cx<'_>) {
        for machine in self.site.all() {
            let is_new = cx.judge.health.chart(machine).told_ns + LOOK_NS > cx.now_ns();
            if is_new && cx.judge.roster.seat(machine).serves {
                self.check_status(cx, machine);
            }
        }
    }

    fn check_status(&self, cx: &mut Cx<'_>, machine: u64) {
        // A member that starts anew may hide or end a problem between two looks.
        let started_ns =
            self.machines.iter().filter_map(|machine| machine.started_ns).max().unwrap_or(0);
        let causes_lag = |what: &What, _: &[u64]| {
            matches!(what, What::StallDisk(_) | What::Defect { kind: Defect::Hangs, .. })
        };

        for (kind, named_s, ended_s) in TIMES {
            let (cause, now_ns) = (self.cause(cx, machine, kind), cx.now_ns());
            let chart = cx.judge.health.chart(machine);
            let named = chart
                .problems
                .iter()
                .find(|problem| problem.kind == kind)
                .map(|problem| problem.text.clone());
            if let Some(text) = named.as_ref().filter(|_| !cause.is_possible) {
                return fail(
                    cx,
                    "problems",
                    format!("the status of node {machine} names a problem without a cause: {text}"),
                );
            }

            let is_certain =
                cause.is_there || cause.is_gone && named.is_some() && self.is_whole(cx);
            let certain = &mut cx.judge.health.charts[position(machine)].certain[kind as usize];
            *certain = is_certain.then(|| {
                certain
                    .filter(|(was, _)| *was == cause.is_there)
                    .unwrap_or((cause.is_there, now_ns))
            });
            let Some((is_there, since_ns)) = *certain else { continue };

            let (limit, name) = (
                Nanos(Scale::of(cx.plan).ns(SECOND_NS * if is_there { named_s } else { ended_s })),
                kind.name(),
            );
            let calm_ns = match kind {
                ProblemKind::Lagging if is_there => calm_despite(cx, &causes_lag),
                ProblemKind::Folder => {
                    calm_despite(cx, &|what, _| matches!(what, What::BitRot { .. }))
                }
                _ => calm_ns(cx),
            };

            let is_overdue = now_ns - since_ns.max(started_ns) > limit.0 + LOOK_NS;
            if !is_overdue || calm_ns <= limit.0 + LOOK_NS {
                cx.excuses(Excuse::RecentFault, is_overdue && is_there != named.is_some());
                continue;
            }

            match (is_there, named) {
                (true, Some(_)) => cx.judge.sight.marks.hit(Mark::ProblemNamed),
                (true, None) => fail(
                    cx,
                    "problems",
                    format!("the status of node {machine} lacks the problem {name} after {limit}"),
                ),
                (false, _) => fail(
                    cx,
                    "problems",
                    format!("the problem {name} of node {machine} outlasts its cause by {limit}"),
                ),
            }
        }
    }

    /// A backup lacks the flaw of a single member, once all members know that it differs.
    pub(super) fn backed_up(&self, cx: &mut Cx<'_>, end: &Return) {
        let (wanted, span_ns) = (self.site.wanted(), 2 * end.took_ns + SECOND_NS);
        let knows = |machine: &u64| {
            cx.judge
                .health
                .chart(*machine)
                .diverged_ns
                .is_some_and(|at_ns| at_ns + span_ns < cx.now_ns())
        };

        let flawed =
            cx.faults().struck.iter().filter(|struck| is_flaw(&cx.plan.faults[struck.fault].what));
        let is_outvoted = wanted.len() > 2
            && wanted.iter().all(knows)
            && flawed.flat_map(|struck| &struck.nodes).count() == 1;
        let can_ask = end.call.is_standard
            && end.call.timeout.limit().as_millis() >= 500
            && calm_ns(cx) > span_ns;
        let state = || {
            end.found().and_then(|found| store::in_backup(&found.backup, LogIndex(found.index?)))
        };

        if is_outvoted
            && can_ask
            && self.is_whole(cx)
            && state().is_some_and(|state| state.has_flaw())
        {
            fail(
                cx,
                "backups",
                "a backup has the state of the member that differs from all others".to_owned(),
            );
        }
    }

    fn cause(&self, cx: &Cx<'_>, machine: u64, kind: ProblemKind) -> Cause {
        let (health, roster, now_ns) = (&cx.judge.health, &cx.judge.roster, cx.now_ns());
        let (chart, seat, launch) =
            (health.chart(machine), roster.seat(machine), &self.machine(machine).launch);
        let serving = || self.site.all().filter(|other| roster.seat(*other).serves);
        let is_member = |other: u64| {
            seat.members.as_ref().zip(id_of(cx, other)).is_some_and(|(all, id)| all.contains(id))
        };
        let peers = || {
            serving().filter(|other| *other != machine && is_member(*other) && is_member(machine))
        };
        let has_one_version =
            serving().all(|other| self.machine(other).launch.version == launch.version);
        let (is_possible, is_there, is_gone) = match kind {
            ProblemKind::Split => {
                let is_listed =
                    |other| launch.join.iter().any(|address| self.site.is_at(other, address));
                let is_stranger = |other| {
                    other != machine && matches!(self.machine(other).folder.kind, Kind::Stranger(_))
                };
                (
                    cx.judge.calls.ledgers.len() > 1,
                    serving().any(|other| is_stranger(other) && is_listed(other)),
                    true,
                )
            }
            ProblemKind::Snapshot => {
                let is_unreadable = chart.flaw == Some(Defect::Unreadable);
                let has_failed =
                    chart.dropped_ns > chart.snapshot_ns && chart.dropped_ns < Some(chart.told_ns);
                (
                    chart.dropped_ns.is_some(),
                    has_failed && is_unreadable,
                    !is_unreadable && has_one_version,
                )
            }
            // A silent member may run any version.
            ProblemKind::Upgrade => {
                let is_awaited = |peer| {
                    self.machine(peer).launch.version < launch.version && !self.may_be_too_old(peer)
                };
                (true, peers().any(is_awaited), has_one_version)
            }
            ProblemKind::Diverged => {
                let has_struck = struck_until(cx, None, is_flaw);
                let is_compared = has_struck.is_some()
                    && has_one_version
                    && serving().all(|other| health.chart(other).knows_flaw);
                let differs =
                    is_compared && peers().any(|peer| health.chart(peer).flaw != chart.flaw);
                (
                    has_struck.is_some(),
                    differs && roster.leader().is_some(),
                    is_compared && !differs,
                )
            }
            ProblemKind::Lagging => {
                let is_stalled = |peer| {
                    struck_until(cx, Some(peer), |what| matches!(what, What::StallDisk(_)))
                        > Some(now_ns)
                };
                let misses_peer = seat.leads
                    && peers()
                        .any(|peer| is_stalled(peer) && health.chart(peer).promised < seat.last);
                let hangs = health.has(machine, Defect::Hangs) && seat.applied < seat.commit;
                let has_snapshot =
                    serving().any(|other| health.chart(other).has_snapshot_in_flight);
                let has_wrong_time =
                    struck_until(cx, Some(machine), |what| what.family() == Family::Clock)
                        .is_some();
                (
                    has_wrong_time || now_ns > chart.booted_ns + SHORT_TEN_NS,
                    (misses_peer || hangs) && !has_snapshot,
                    true,
                )
            }
            ProblemKind::Folder => {
                let has_failed =
                    struck_until(cx, None, |what| what.family() == Family::Storage).is_some();
                let look = |disk: &Disk| {
                    if disk.is_intact() {
                        (false, true)
                    } else {
                        (has_rot(disk, !chart.is_light), false)
                    }
                };
                let (has_rot, is_intact) = cx.with_disk(NodeId(machine), look).unwrap_or_default();
                (has_failed || chart.has_lost_state, has_rot, is_intact && !chart.has_lost_state)
            }
            ProblemKind::Tend => {
                let Some(failed_ns) = chart.tend_failed_ns else { return Cause::default() };
                let ran_ns = now_ns - chart.tend_resumed_ns.unwrap_or(now_ns);
                let is_recent = ran_ns < SHORT_TEN_NS
                    && failed_ns < chart.told_ns
                    && calm_ns(cx) > now_ns - failed_ns;
                (true, is_recent, ran_ns > failed_ns - chart.booted_ns + 12 * SECOND_NS)
            }
            _ => {
                let end_ns = struck_until(cx, Some(machine), |what| {
                    matches!(what, What::Defect { kind: Defect::Certificate, .. })
                });
                (
                    end_ns.is_some(),
                    health.has(machine, Defect::Certificate),
                    end_ns < Some(now_ns.saturating_sub(SECOND_NS / 2)),
                )
            }
        };
        Cause { is_possible, is_there, is_gone }
    }
}

/// Returns whether a command that has panicked explains the exit of a process, and then plans its
/// restart.
pub(super) fn exited_at_panic(cx: &mut Cx<'_>, machine: u64) -> bool {
    let Some(index) = cx.judge.health.charts[position(machine)].panicked_at.take() else {
        return false;
    };
    // The member may have halted for another reason while the command ran.
    let halted = cx.judge.roster.seat(machine).exit.as_ref().and_then(Exit::halted);
    let Some(halted) = halted.filter(|halted| halted.cause() == HaltCause::Panic) else {
        return false;
    };

    // The manual promises that the message names the entry and quotes the panic.
    let words = halted.to_string();
    if !words.contains(&format!("entry {index} ")) || !words.contains(store::PANIC) {
        fail(
            cx,
            "problems",
            format!(
                "node {machine} halts at the panic of entry {index}, without its entry or its \
                 words: {words}"
            ),
        );
    }
    cx.restart_later(NodeId(machine));
    true
}
