//! Edits that replace chance by what it has decided in the run: targets by nodes, and rates by
//! single mishaps.

use std::collections::BTreeMap;

use super::times::each_struck;
use super::{Edit, FailingRun};
use crate::plan::{Ends, Fault, Plan, When};
use crate::run::settings::calm;
use crate::scenario::{Cut, Mishap, Nanos, Range, Target, What};
use crate::story::chronicle::{Chronicle, Kind};

/// Each function spells out one source of chance. It returns `None` if the plan does not have it.
pub(super) const SOURCES: [fn(&Plan, &Chronicle) -> Option<Plan>; 2] = [messages, slow_disks];

/// The maximum number of mishaps that are tried.
const MISHAPS_MAX: usize = 500;

/// Names the nodes of targets that are drawn, and the places of a drawn membership change.
pub(super) fn targets(best: &FailingRun) -> Vec<Edit> {
    let is_drawn = |who: &Target| {
        !matches!(who, Target::Node(_) | Target::Leader | Target::Met | Target::Others)
    };
    let nodes = best.plan.nodes;
    let mut edits = each_struck(best, move |fault, struck| {
        if let What::Cut(cut @ Cut::Split { .. }) = &mut fault.what {
            let (side, rest) = (1..=nodes).partition(|node| struck.nodes.contains(node));
            *cut = Cut::Groups(vec![side, rest]);
        }
    });

    for node in 1..=nodes {
        for place in 0..3 {
            edits.extend(each_struck(best, move |fault, _| {
                if let What::Members(_) = fault.what {
                    let [voter, learner, without] =
                        [0, 1, 2].map(|field| (field == place).then_some(Target::Node(node)));
                    fault.what = What::Change { voter, learner, without };
                }
            }));
        }
    }

    // Later targets go first, because their draws follow those of earlier ones.
    for (place, node) in (0..3).rev().flat_map(|place| (1..=nodes).map(move |node| (place, node))) {
        edits.extend(each_struck(best, move |fault, _| {
            let mut places = 0..;
            fault.what.replace_targets(|who| {
                if places.next() == Some(place) && is_drawn(who) {
                    *who = Target::Node(node);
                }
            });
        }));
    }
    edits
}

fn messages(old: &Plan, chronicle: &Chronicle) -> Option<Plan> {
    let mut plan = Plan { network: calm(&old.network), ..old.clone() };
    plan.faults.retain_mut(|fault| match &mut fault.what {
        What::Link { latency, loss_ppm, duplicate_ppm, reorder_ppm, .. } => {
            (*loss_ppm, *duplicate_ppm, *reorder_ppm) = (None, None, None);
            latency.is_some()
        }
        what => !matches!(what, What::Messages { .. }),
    });

    if plan == *old {
        return None;
    }
    plan.faults.retain(|fault| !matches!(fault.what, What::Message { .. }));

    let mut sent: BTreeMap<_, Vec<u64>> = BTreeMap::new();
    for entry in &chronicle.entries {
        let Kind::Sent { to, kind, fate } = entry.kind else { continue };
        // The fault waits from shortly after the message before, so that it still finds this one if
        // the timing shifts.
        let earlier = sent.entry((entry.node, to, kind)).or_default();
        let skip = earlier.iter().rev().take_while(|at_ns| **at_ns == entry.at_ns).count();
        let at_ns =
            earlier.iter().rev().nth(skip).map_or(0, |before_ns| before_ns.midpoint(entry.at_ns));
        earlier.push(entry.at_ns);

        let after = |ns| Range::fixed(Nanos(ns));
        let late = fate.reordered.then(|| Mishap::Late(after(fate.delay_ns)));
        for fate in [
            fate.lost.then_some(Mishap::Lost),
            late,
            fate.copy_delay_ns.map(after).map(Mishap::Twice),
        ]
        .into_iter()
        .flatten()
        {
            let (from, to, kind, skip) = (
                Target::Node(entry.node),
                Target::Node(to),
                Some(kind.to_owned()),
                Range::fixed(skip as u64),
            );
            add(&mut plan, at_ns, Ends::WithPhase, What::Message { from, to, kind, skip, fate })?;
        }
    }
    Some(plan)
}

fn slow_disks(old: &Plan, chronicle: &Chronicle) -> Option<Plan> {
    let mut plan = (old.disk.slow_ppm > 0).then(|| old.clone())?;
    plan.disk.slow_ppm = 0;
    let mut free_at = BTreeMap::new();
    for done in chronicle.entries.iter().filter(|entry| entry.kind == Kind::DiskDone) {
        let issued_ns = done.cause.map_or(done.at_ns, |cause| chronicle.entries[cause].at_ns);
        let began_ns = free_at.insert(done.node, done.at_ns).unwrap_or(0).max(issued_ns);
        let took = Nanos(done.at_ns - began_ns);
        if took >= old.disk.slow.low && took > old.disk.fsync.high {
            add(
                &mut plan,
                began_ns + 1,
                Ends::After(took),
                What::StallDisk(Target::Node(done.node)),
            )?;
        }
    }
    Some(plan)
}

/// Adds a fault. `None` if the plan has too many now.
fn add(plan: &mut Plan, at_ns: u64, ends: Ends, what: What) -> Option<()> {
    let id = format!("{}.{}", what.kind(), plan.faults.len());
    plan.faults.push(Fault { id, when: When::At(Nanos(at_ns)), ends, outside_atlas: false, what });
    (plan.faults.len() <= MISHAPS_MAX).then_some(())
}
