//! Edits that make settings, faults and clients plainer, and remove none of them.

use super::times::{dues, each_struck, set_dues};
use super::{Edit, FailingRun, edit};
use crate::plan::short::{
    CALM_DISK, CALM_ENGINE, CALM_NETWORK, DiskChanges, NetworkChanges, RETRIES, TIMEOUT,
};
use crate::plan::{Client, Op, Operation, Pace, Plan, Value};
use crate::scenario::check::SEGMENT_BYTES;
use crate::scenario::engine::EngineChanges;
use crate::scenario::fault::Fields;
use crate::scenario::range::Bound;
use crate::scenario::{Cut, Expect, Range, What};

/// Drops the expectations of the scenario that the failure does not need.
pub(super) fn expectations(_: &FailingRun) -> Vec<Edit> {
    vec![
        edit(|plan| plan.sometimes.clear()),
        edit(|plan| plan.never.clear()),
        edit(|plan| plan.expect = Expect::Pass),
    ]
}

/// Makes settings, links, disks and clocks calm: first as a whole, then field by field.
pub(super) fn conditions(FailingRun { plan, .. }: &FailingRun) -> Vec<Edit> {
    // A user's state machine decides these two settings.
    let mut calm = *CALM_ENGINE;
    (calm.cluster_clients, calm.database) = (plan.engine.cluster_clients, plan.engine.database);
    let mut edits = vec![
        edit(move |plan| plan.engine = calm),
        edit(move |plan| plan.engine.limits = calm.limits),
        edit(|plan| plan.network = CALM_NETWORK),
        edit(|plan| plan.disk = CALM_DISK),
        edit(|plan| plan.clocks.clear()),
        edit(|plan| plan.priorities.clear()),
        edit(|plan| {
            plan.faults
                .iter_mut()
                .filter(|it| matches!(it.what, What::Deploy { .. }))
                .for_each(|it| it.what = What::deploy())
        }),
    ];

    let engine = EngineChanges::between(&plan.engine, &calm).each().into_iter();
    edits.extend(
        engine.map(|change| edit(move |plan| plan.engine = change.applied_to(plan.engine))),
    );

    let network = NetworkChanges::between(&plan.network, &CALM_NETWORK).each().into_iter();
    edits.extend(
        network.map(|change| edit(move |plan| plan.network = change.applied_to(plan.network))),
    );

    let disk = DiskChanges::between(&plan.disk, &CALM_DISK).each().into_iter();
    edits.extend(disk.map(|change| edit(move |plan| plan.disk = change.applied_to(plan.disk))));
    edits.extend((0..plan.clocks.len()).map(|at| edit(move |plan| _ = plan.clocks.remove(at))));
    edits
}

/// Lowers the thresholds that only many operations reach.
pub(super) fn thresholds(best: &FailingRun) -> Vec<Edit> {
    if best.size().operations < 4 {
        return Vec::new();
    }
    vec![
        edit(|plan| plan.engine.snapshot_entries = plan.engine.snapshot_entries.div_ceil(2)),
        edit(|plan| plan.engine.trailing_entries /= 2),
        edit(|plan| {
            if plan.engine.segment_bytes < CALM_ENGINE.segment_bytes {
                plan.engine.segment_bytes = SEGMENT_BYTES.0;
            }
        }),
    ]
}

/// Lowers all thresholds at once, also those that are calm.
pub(super) fn lower_thresholds(plan: &mut Plan, divisor: u64) {
    let engine = &mut plan.engine;
    engine.snapshot_entries = engine.snapshot_entries.div_ceil(divisor);
    engine.trailing_entries /= divisor;
    engine.segment_bytes = (engine.segment_bytes / divisor).next_multiple_of(SEGMENT_BYTES.0);
}

/// Replaces faults by milder or plainer ones.
pub(super) fn faults(best: &FailingRun) -> Vec<Edit> {
    each_struck(best, |fault, _| {
        fault.what = match fault.what.clone() {
            What::PowerLoss(who) => What::Kill(who),
            What::Suspend(who) | What::Slow { who, .. } => What::Pause(who),
            What::Flap { cut, .. } => What::Cut(cut),
            What::Cut(Cut::Split { with, .. }) => What::Cut(Cut::Isolate(with)),
            What::Ask { order, .. } => *order,
            what => what,
        };
    })
}

/// Gives clients the usual settings and plain operations, and lets one client do the work of two.
pub(super) fn clients(best: &FailingRun) -> Vec<Edit> {
    let all = |change: fn(&mut Operation)| {
        edit(move |plan| plan.clients.iter_mut().flat_map(|it| &mut it.operations).for_each(change))
    };
    let called = best.probe.course.operations.clone();
    let mut edits = vec![
        edit(move |plan| {
            for client in plan.clients.iter_mut().filter(|client| client.pace != Pace::AfterDue) {
                let mut times = Vec::from_iter(
                    called.iter().filter(|it| it.client == client.id).map(|it| it.at_ns),
                );
                times.sort_unstable();
                set_dues(client, times);
            }
        }),
        edit(|plan| plan.clients.iter_mut().for_each(|client| client.timeout = TIMEOUT)),
        edit(|plan| plan.clients.iter_mut().for_each(|client| client.retries = RETRIES)),
        all(|operation| operation.late_duplicate = None),
        all(|operation| operation.key = 1),
        all(|operation| {
            if let Op::Append(value) | Op::Cas { new: value, .. } = &operation.op {
                operation.op = Op::Put(value.clone());
            }
        }),
        all(|operation| {
            if let Op::Put(value) | Op::Append(value) | Op::Cas { new: value, .. } =
                &mut operation.op
            {
                *value = Value::sized(value.tag(), 0);
            }
        }),
    ];

    let timed = |client: &Client| dues(client).into_iter().zip(client.operations.clone());
    edits.extend((1..best.plan.clients.len()).map(|at| {
        edit(move |plan| {
            let mut both =
                Vec::from_iter(timed(&plan.clients.remove(at)).chain(timed(&plan.clients[at - 1])));
            both.sort_by_key(|(due_ns, _)| *due_ns);
            let (dues, operations): (Vec<u64>, _) = both.into_iter().unzip();
            plan.clients[at - 1].operations = operations;
            set_dues(&mut plan.clients[at - 1], dues);
        })
    }));
    edits
}

/// Drops the first choice of a user's command that refers to answers, as in
/// `Ack($Take.id) spending own else Take`.
pub(super) fn choices(best: &FailingRun) -> Vec<Edit> {
    let mut edits = Vec::new();
    for (client, its) in best.plan.clients.iter().enumerate() {
        for (at, operation) in its.operations.iter().enumerate() {
            if let Op::Put(value) = &operation.op
                && let Some((_, rest)) =
                    value.tag().split_once(" else ").filter(|(first, _)| first.contains('$'))
            {
                let op = Op::Put(Value::sized(rest, 0));
                edits.push(edit(move |plan| plan.clients[client].operations[at].op = op.clone()));
            }
        }
    }
    edits
}

/// Gives the numbers of faults few digits, and replaces their ranges by single values.
pub(super) fn numbers(best: &FailingRun) -> Vec<Edit> {
    (1..=3)
        .flat_map(|digits| {
            each_struck(best, move |fault, _| fault.what.visit(&mut Rounding { digits }))
        })
        .collect()
}

struct Rounding {
    digits: u32,
}

impl Fields for Rounding {
    fn value<T: Bound>(&mut self, _: &'static str, value: &mut Range<T>, _: (T, T)) {
        let middle = value.low.to_u64().midpoint(value.high.to_u64());
        let unit = 10_u64.pow((middle.max(1).ilog10() + 1).saturating_sub(self.digits));
        *value = Range::fixed(T::drawn(middle / unit * unit));
    }

    fn spread<T: Bound>(&mut self, name: &'static str, spread: &mut Range<T>, bounds: (T, T)) {
        self.value(name, spread, bounds);
    }
}

/// Puts the faults into the order in which they begin, and numbers faults and clients from 1.
pub(super) fn names(FailingRun { plan, probe }: &FailingRun) -> Vec<Edit> {
    let began = Vec::from_iter(
        probe.course.faults.iter().map(|it| (plan.faults[it.fault].id.clone(), it.at_ns)),
    );
    let sorted = edit(move |plan| {
        plan.faults.sort_by_key(|fault| began.iter().find(|(id, _)| *id == fault.id).map(|it| it.1))
    });
    let clients =
        edit(|plan| plan.clients.iter_mut().zip(1..).for_each(|(client, id)| client.id = id));
    let faults = (0..plan.faults.len())
        .map(|at| edit(move |plan| plan.faults[at].id = format!("f{}", at + 1)));
    [sorted, clients].into_iter().chain(faults).collect()
}
