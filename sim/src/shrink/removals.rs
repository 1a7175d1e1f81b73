//! Edits that remove nodes, faults, clients and operations. One client always stays, because
//! operators use its links.

use std::collections::BTreeSet;

use super::{Edit, FailingRun, edit};
use crate::plan::{Client, Operation, Pace, Plan, When};
use crate::scenario::{Cut, Nanos, Range, Target, What, Whose};

/// The time after a failure that stays in the safety phase, so that it may come a little later.
const SLACK: Nanos = Nanos::ms(500);

/// Removes what the run has never begun: operations, faults, and the rest of the safety phase.
pub(super) fn unused(FailingRun { plan, probe }: &FailingRun) -> Vec<Edit> {
    let (course, end_ns) = (&probe.course, probe.failed_at_ns);
    let begun = |client: &Client| {
        course.operations.iter().filter(|it| it.client == client.id && it.at_ns <= end_ns).count()
    };
    let counts: Vec<usize> = plan.clients.iter().map(begun).collect();
    let ids: BTreeSet<String> =
        course.faults.iter().map(|struck| plan.faults[struck.fault].id.clone()).collect();
    vec![
        // The next operation may have asked for a session.
        edit(move |plan| {
            plan.clients
                .iter_mut()
                .zip(&counts)
                .for_each(|(client, count)| client.operations.truncate(count + 1))
        }),
        edit(move |plan| plan.faults.retain(|fault| ids.contains(&fault.id))),
        edit(move |plan| {
            plan.safety =
                plan.safety.min(Nanos((end_ns + SLACK.0).next_multiple_of(Nanos::ms(100).0)))
        }),
    ]
}

pub(super) fn three_nodes() -> Edit {
    edit(|plan| (4..=plan.nodes).rev().for_each(|node| remove_node(plan, node)))
}

/// Leaves three nodes, or removes any single one.
pub(super) fn nodes(best: &FailingRun) -> Vec<Edit> {
    let two_fewer = edit(|plan| {
        (plan.nodes.max(3) - 1..=plan.nodes).rev().for_each(|node| remove_node(plan, node))
    });
    let ends = [best.plan.nodes, 1].into_iter().filter(|_| best.plan.nodes > 1);
    [three_nodes(), two_fewer]
        .into_iter()
        .chain(ends.map(|node| edit(move |plan| remove_node(plan, node))))
        .collect()
}

/// Removes a node. Later ones move up, and its faults hit a neighbour.
pub(crate) fn remove_node(plan: &mut Plan, gone: u64) {
    plan.nodes -= 1;
    let nodes = plan.nodes;
    let renumber = |node: &mut u64| *node = (*node - u64::from(*node > gone)).min(nodes);
    let retarget = |who: &mut Target| {
        let who = if let Target::With(_, inner) = who { inner } else { who };
        if let Target::Node(node) =
            if let Target::Not(inner) | Target::As(_, inner) = who { inner } else { who }
        {
            renumber(node);
        }
    };

    plan.priorities = plan
        .priorities
        .iter()
        .zip(1..)
        .filter(|(_, node)| *node != gone)
        .map(|(priority, _)| *priority)
        .collect();

    plan.clocks.retain(|clock| clock.node() != Some(gone));
    for clock in &mut plan.clocks {
        if let Whose::Node(node) = &mut clock.who {
            renumber(node);
        }
    }

    for fault in &mut plan.faults {
        fault.what.replace_targets(retarget);
        if let When::On { who, .. } | When::DiskOp { who, .. } = &mut fault.when {
            retarget(who);
        }
        let (What::Cut(cut) | What::Flap { cut, .. }) = &mut fault.what else { continue };
        match cut {
            Cut::Split { size, .. } => *size = Range::fixed(size.low.min(nodes - 1)),
            Cut::Groups(groups) => groups.retain_mut(|group| {
                group.retain(|node| *node != gone);
                group.iter_mut().for_each(renumber);
                !group.is_empty()
            }),
            Cut::Isolate(_) | Cut::OneWay { .. } => {}
        }
    }
}

/// Removes all faults, all operations, or all faults of a kind that has many.
pub(super) fn whole_kinds(best: &FailingRun) -> Vec<Edit> {
    let has_many = |kind: &&str| {
        best.plan.faults.iter().filter(|fault| fault.what.kind() == *kind).count() > 2
    };
    let kinds = What::KINDS
        .into_iter()
        .filter(has_many)
        .map(|kind| edit(move |plan| plan.faults.retain(|it| it.what.kind() != kind)));
    let operations =
        edit(|plan| plan.clients.iter_mut().for_each(|client| client.operations.clear()));
    [edit(|plan| plan.faults.clear()), operations].into_iter().chain(kinds).collect()
}

/// Removes this many faults in a row.
pub(super) fn faults(best: &FailingRun, length: usize) -> Vec<Edit> {
    let count = best.plan.faults.len();
    (0..count)
        .step_by(length)
        .map(|from| edit(move |plan| drop(plan.faults.drain(from..count.min(from + length)))))
        .collect()
}

pub(super) fn clients(best: &FailingRun) -> Vec<Edit> {
    let count = best.plan.clients.len();
    let each =
        (0..count).filter(|_| count > 1).map(|at| edit(move |plan| drop(plan.clients.remove(at))));
    [
        edit(|plan| plan.clients.truncate(1)),
        edit(move |plan| plan.clients.truncate(count.div_ceil(2))),
    ]
    .into_iter()
    .chain(each)
    .collect()
}

/// Removes this many operations in a row, counted over all clients.
pub(super) fn operations(best: &FailingRun, length: usize) -> Vec<Edit> {
    let without = |from: usize| {
        edit(move |plan| {
            let mut places = 0..;
            for client in &mut plan.clients {
                retain(client, |_| {
                    places.next().is_some_and(|place| !(from..from + length).contains(&place))
                });
            }
        })
    };
    (0..best.size().operations).step_by(length).map(without).collect()
}

/// Asks for each operation in turn whether it stays. Those that stay keep their times.
pub(super) fn retain(client: &mut Client, mut stays: impl FnMut(&Operation) -> bool) {
    let (mut carried_ns, lanes) =
        (0, if let Pace::Window(lanes) = client.pace { lanes } else { 1 });
    client.operations.retain_mut(|operation| {
        let stays = stays(operation);
        if stays {
            operation.think.0 += std::mem::take(&mut carried_ns);
        } else {
            carried_ns += operation.think.0 / lanes;
        }
        stays
    });
}
