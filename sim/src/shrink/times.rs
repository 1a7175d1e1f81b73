//! Edits of times: of operations, of triggers, and of the whole run.

use super::{Edit, FailingRun, edit};
use crate::entropy::Stream;
use crate::plan::{Client, Ends, Fault, Pace, Plan, When};
use crate::run::record::course::Struck;
use crate::scenario::{Nanos, Target};
use crate::seeds::retry::start;

const MS: u64 = 1_000_000;

/// The shortest safety phase.
const PHASE_MIN_NS: u64 = 100 * MS;

/// The times at which the operations of a client are due, if its pace is [`Pace::AfterDue`].
pub(super) fn dues(client: &Client) -> Vec<u64> {
    let mut due_ns = 0;
    let due = |think: Nanos| {
        due_ns += think.0;
        due_ns
    };
    client.operations.iter().map(|operation| operation.think).map(due).collect()
}

/// Lets the operations be due at these times.
pub(super) fn set_dues(client: &mut Client, dues: impl IntoIterator<Item = u64>) {
    let mut last_ns = 0;
    for (operation, due_ns) in client.operations.iter_mut().zip(dues) {
        operation.think = Nanos(due_ns.saturating_sub(last_ns));
        last_ns = last_ns.max(due_ns);
    }
    client.pace = Pace::AfterDue;
}

/// Gives operations the times that they had in the run. After that, the removal of one does not
/// move the others.
pub(super) fn of_operations(best: &FailingRun) -> Vec<Edit> {
    let called = best.probe.course.operations.clone();
    vec![edit(move |plan| {
        for client in plan.clients.iter_mut().filter(|client| client.pace == Pace::AfterOutcome) {
            let ends = [0]
                .into_iter()
                .chain(called.iter().filter(|it| it.client == client.id).map(|it| it.ends_ns));
            let dues = Vec::from_iter(
                ends.zip(&client.operations).map(|(ended_ns, next)| ended_ns + next.think.0),
            );
            set_dues(client, dues);
        }
    })]
}

/// Removes faults after the safety phase, and lets longer ones end with it.
pub(super) fn fit_into_phase(plan: &mut Plan) {
    plan.faults.retain_mut(|fault| {
        let start_ns = *start(fault);
        fault.ends = match fault.ends {
            Ends::After(span) if start_ns + span.0 > plan.safety.0 => Ends::WithPhase,
            Ends::At(end) if end > plan.safety => Ends::WithPhase,
            Ends::At(end) if end.0 <= start_ns => Ends::At(Nanos(start_ns + 1)),
            ends => ends,
        };
        start_ns < plan.safety.0
    });
}

/// Moves some faults and all clients by a little.
pub(super) fn jitter(plan: &mut Plan, stream: &mut Stream) {
    let reach = 1 << stream.between(1, 7);
    let mut shift = |at_ns: &mut u64| {
        if stream.below(2) == 0 {
            *at_ns = (*at_ns + stream.below(2 * reach) * MS).saturating_sub(reach * MS);
        }
    };
    plan.faults.iter_mut().map(start).filter(|start_ns| **start_ns > 0).for_each(&mut shift);
    plan.clients
        .iter_mut()
        .filter_map(|client| client.operations.first_mut())
        .for_each(|first| shift(&mut first.think.0));
}

/// The part of the safety phase that the run has used.
pub(super) fn busy_ns(best: &FailingRun) -> u64 {
    best.probe.failed_at_ns.min(best.plan.safety.0)
}

/// Cuts a span of this length out of the run. Operations within it are dropped, or happen at its
/// beginning.
pub(super) fn cuts(best: &FailingRun, length_ns: u64) -> Vec<Edit> {
    let (length_ns, mut edits) = (length_ns / MS * MS, Vec::new());
    if length_ns < 20 * MS || best.plan.safety.0 < length_ns + PHASE_MIN_NS {
        return edits;
    }

    let drops = best.size().operations > 30;
    for from_ns in
        (0..).map(|n| n * length_ns / 2).take_while(|from_ns| from_ns + length_ns <= busy_ns(best))
    {
        let struck = best.probe.course.faults.clone();
        let moved = move |at_ns: u64| at_ns.min(at_ns.saturating_sub(length_ns).max(from_ns));
        edits.push(edit(move |plan| {
            plan.safety.0 -= length_ns;
            for (at, fault) in plan.faults.iter_mut().enumerate() {
                let began_ns =
                    struck.iter().find(|it| it.fault == at).map_or(*start(fault), |it| it.at_ns);
                *start(fault) = moved(*start(fault));
                match &mut fault.ends {
                    Ends::After(span) => {
                        span.0 = (moved(began_ns + span.0) - moved(began_ns)).max(MS)
                    }
                    Ends::At(end) => end.0 = moved(end.0),
                    Ends::WithPhase | Ends::Never => {}
                }
            }
            for client in plan.clients.iter_mut().filter(|client| client.pace == Pace::AfterDue) {
                let timed = dues(client).into_iter().zip(std::mem::take(&mut client.operations));
                let stays =
                    |due_ns: &u64| !drops || !(from_ns..from_ns + length_ns).contains(due_ns);
                let (dues, operations): (Vec<u64>, _) =
                    timed.filter(|(due_ns, _)| stays(due_ns)).unzip();
                client.operations = operations;
                set_dues(client, dues.into_iter().map(moved));
            }
        }));
    }
    edits
}

/// One edit for each fault that has begun.
pub(super) fn each_struck(
    best: &FailingRun,
    change: impl Fn(&mut Fault, &Struck) + Copy + Sync + 'static,
) -> Vec<Edit> {
    best.probe
        .course
        .faults
        .iter()
        .cloned()
        .map(|it| edit(move |plan| change(&mut plan.faults[it.fault], &it)))
        .collect()
}

/// Lets triggers wait for the first event after a time, and names the leader where a fault has hit
/// it. Such faults still hit the same situation when earlier events are gone.
pub(super) fn near_triggers(best: &FailingRun) -> Vec<Edit> {
    let near = each_struck(best, |fault, struck| {
        if let When::On { nth: nth @ 4.., after, plus, .. } = &mut fault.when {
            (*nth, after.0) = (1, struck.at_ns - plus.0);
        }
    });
    let aimed = each_struck(best, |fault, struck| {
        let hits_leader = struck.leader.is_some_and(|leader| struck.nodes == [leader]);
        fault.what.replace_whole_targets(|who| {
            if hits_leader && *who == Target::Any {
                *who = Target::Leader;
            }
        });
    });

    [aimed, near]
        .into_iter()
        .map(|edits| edit(move |plan| edits.iter().for_each(|edit| edit(plan))))
        .collect()
}

/// Lets triggers count fewer events, and from an earlier time on.
pub(super) fn earlier_triggers(best: &FailingRun) -> Vec<Edit> {
    let mut edits = Vec::new();
    for way in 0..3 {
        edits.extend(each_struck(best, move |fault, struck| match (way, &mut fault.when) {
            (0, When::On { after, .. } | When::DiskOp { after, .. }) => after.0 = 0,
            (1, When::On { nth, .. } | When::DiskOp { nth, .. }) => *nth = nth.div_ceil(2),
            (2, When::On { nth: 4.., .. } | When::DiskOp { nth: 20.., .. }) => {
                fix_trigger(fault, struck)
            }
            _ => {}
        }));
    }
    edits
}

/// Replaces triggers by the times at which they have fired.
pub(super) fn fixed_triggers(best: &FailingRun) -> Vec<Edit> {
    each_struck(best, fix_trigger)
}

fn fix_trigger(fault: &mut Fault, struck: &Struck) {
    if let Some(node) = struck.met {
        // A fault on a disk operation comes right before that operation, and one on an event right
        // after it.
        let at_ns = if matches!(fault.when, When::DiskOp { .. }) {
            struck.at_ns.saturating_sub(1)
        } else {
            struck.at_ns + 1
        };
        (fault.when, fault.what) = (When::At(Nanos(at_ns)), fault.what.met(node));
    }
}

/// Rounds each time as much as the failure allows.
pub(super) fn rounded(best: &FailingRun) -> Vec<Edit> {
    let mut edits = Vec::new();
    for (unit, is_up) in
        [100 * MS, 10 * MS, MS, MS / 100].into_iter().flat_map(|unit| [(unit, false), (unit, true)])
    {
        let round = move |ns: &mut u64| {
            *ns = if is_up { ns.next_multiple_of(unit) } else { *ns / unit * unit }
        };
        edits.extend(each_struck(best, move |fault, _| round(start(fault))));
        edits.extend(each_struck(best, move |fault, _| {
            if let Ends::After(end) | Ends::At(end) = &mut fault.ends {
                round(&mut end.0);
            }
        }));
        for (at, client) in
            best.plan.clients.iter().enumerate().filter(|(_, client)| client.pace == Pace::AfterDue)
        {
            let length = client.operations.len().div_ceil(8).max(1);
            edits.extend((0..client.operations.len()).step_by(length).map(|from| {
                edit(move |plan| {
                    let mut dues = dues(&plan.clients[at]);
                    dues.iter_mut().skip(from).take(length).for_each(round);
                    set_dues(&mut plan.clients[at], dues);
                })
            }));
        }
    }
    edits
}

/// Ends the safety phase at a round time after the failure, and leaves out the ends of faults that
/// the run does not reach.
pub(super) fn end_of_phase(best: &FailingRun) -> Vec<Edit> {
    let end_ns = best.probe.failed_at_ns;
    let mut edits = each_struck(best, move |fault, struck| {
        if struck.ends_ns > end_ns {
            fault.ends = Ends::WithPhase;
        }
    });
    edits.push(edit(move |plan| {
        plan.safety.0 = plan.safety.0.min(end_ns + 1).next_multiple_of(PHASE_MIN_NS)
    }));
    edits
}
