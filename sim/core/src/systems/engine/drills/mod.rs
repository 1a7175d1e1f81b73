//! Drills: an operator's tools meet copies of the disks that crashes have left, in runs with the
//! setting `disk_drills`.
//!
//! ```text
//!  copy -+-> repair and start ---> a mishap ---> start, and repair: the same log, or a refusal
//!        +-> starts that meet an error or lose power, one after the other: the same log
//!        +-> revive: the same state in a new cluster
//!        +-> a whole node catches up with a leader, while one operation goes wrong: the same state
//!        +-> that node's disk is full for ever: it makes room, and continues
//! ```
//!
//! Copies of running nodes' disks lose power, too (`outages`). In every run, copies of their cores
//! hear `forgeries` and hold `rehearsals`. The nodes notice nothing of it, and it is no part of the
//! trace. Two tests use the same tools: `idle` and `stores`.
//! Not here: faults of running nodes ([`crate::run::faults`]). Read next: `copy`, `repair`,
//! `mishaps`, `revival`, `catch_ups`, `full_disks`, `outages`.

mod catch_ups;
mod copy;
pub(super) mod forgeries;
mod full_disks;
#[cfg(test)]
mod idle;
mod lone_node;
mod mishaps;
mod outages;
pub(super) mod rehearsals;
mod repair;
mod revival;
#[cfg(test)]
mod stores;

use std::collections::BTreeSet;

use squall_checkers::violation::{Evidence, Property, Violation};
use squall_raft::store::{Options, Recovered};
use squall_raft::types::NodeId;

use self::copy::DiskCopy;
pub(super) use self::outages::Steps;
use super::audits::audit_frame;
use super::hooks::EngineHooks;
use super::subject::Subject;
use crate::disk::Disk;
use crate::entropy::v1::{between, mix};
use crate::fault_model::Excuse;
use crate::run::context::Context;
use crate::run::text::DiskOpText;
use crate::scenario::Capability;

/// One in this many starts with an intact disk has a drill.
const ONE_IN: u64 = 4;

/// The maximum number of drills in a run. Each one reads the log about thirty times.
const DRILLS_MAX: u32 = 2;

/// The starts in a row that lose power.
const INTERRUPTIONS: u64 = 8;

/// One in this many of those starts comes after a start that meets an error.
const ERROR_ONE_IN: u64 = 2;

impl<S: Subject> EngineHooks<S> {
    /// Perhaps holds a drill with the disk of a node that is about to start.
    pub(super) fn drill(&mut self, cx: &mut Context<'_, S>, node: NodeId) {
        let key = mix(cx.plan.seed, node.0, cx.now_ns(), 0, 0);
        let is_wanted = cx.judge.disk_ops.is_some()
            && cx.has_checks()
            && self.drills < DRILLS_MAX
            && cx.now_ns() > 0;
        if !is_wanted
            || !cx.is_down(node)
            || !key.is_multiple_of(ONE_IN) && !cx.is_damaged(self, node)
        {
            return;
        }

        self.drills += 1;
        let judge = |disk: &Disk| {
            drill(&self.copy_of(node, disk), key)?;
            // A misdirected write may show only after a power loss. A database may have state that
            // this disk lacks.
            let is_damaged = !disk.is_intact() || cx.judge.sight.disks.was_damaged(node.0);
            if cx.plan.engine.database || cx.excuses(Excuse::DrillOnFaultyDisk, is_damaged) {
                return Ok(());
            }
            catch_ups::judge(disk, &self.configs[&node], &|| self.subject.machine(), key)
                .map_err(|error| format!("a catch-up {error}"))
        };

        if let Some(Err(error)) = cx.with_disk(node, judge) {
            let found = format!("a drill with a copy of the disk of node {node}: {error}");
            drill_fails(cx, "crashed-disk", node, Violation::new(Property::Recoverability, found));
        }
    }

    /// Returns whether damage has hit more than payloads on a node's disk, so that a start would
    /// refuse it.
    pub(super) fn has_broken_segment(&self, cx: &Context<'_, S>, node: NodeId) -> bool {
        cx.with_disk(node, |disk| self.copy_of(node, disk).start().is_err()) == Some(true)
    }

    fn copy_of(&self, node: NodeId, disk: &Disk) -> DiskCopy {
        DiskCopy::of(disk, Options { initialize: false, ..Options::from(&self.configs[&node]) })
    }

    /// Perhaps holds drills with the disks on which operations have begun in this step.
    #[cold]
    pub(super) fn drill_outages(&mut self, cx: &mut Context<'_, S>) {
        for (node, op) in cx.judge.disk_ops.as_mut().map(std::mem::take).unwrap_or_default() {
            let key = mix(cx.plan.seed, node, cx.events(), 1, 0);
            // In an arena without single disk operations, the disk has moved on.
            let is_known = !self.abilities.cannot.contains(&Capability::DiskOps);
            if !is_known
                || cx.excuses(
                    Excuse::DrillOnFaultyDisk,
                    !cx.judge.sight.disks.has_never_failed(node),
                )
            {
                continue;
            }

            audit_frame(cx, NodeId(node), &op);
            if !self.steps.picks(node, &op, key) {
                continue;
            }

            let judge = |disk: &_| {
                outages::judge(self.copy_of(NodeId(node), disk), &op, !cx.plan.engine.database, key)
            };
            if let Some(Err(error)) = cx.with_disk(NodeId(node), judge) {
                let found = format!(
                    "a drill with a copy of the disk of node {node} during `{}`: {error}",
                    DiskOpText(&op)
                );
                drill_fails(
                    cx,
                    "running-disk",
                    NodeId(node),
                    Violation::new(Property::Recoverability, found),
                );
            }
        }
    }
}

/// Keeps the violation of a drill. The trace does not show a drill, so the evidence names the event
/// at which it was held.
pub(super) fn drill_fails<S: Subject>(
    cx: &mut Context<'_, S>,
    drill: &str,
    node: NodeId,
    violation: Box<Violation>,
) {
    let what = format!("node {node} was copied for a drill, which the trace does not show");
    let held = Evidence { event: cx.events(), at_ns: cx.now_ns(), node: node.0, what };
    cx.judge.sight.found_by(&format!("drill-{drill}"), Some(violation.because([held])));
}

fn drill(crashed: &DiskCopy, key: u64) -> Result<(), String> {
    let Some(repaired) = repair::judge(crashed.clone())? else { return Ok(()) };
    if crashed.disk.is_intact() {
        if crashed.clone().writes_beside_reserve() {
            return Err(
                "a start makes a file before it takes the room that was set aside, so a full disk \
                 would stop it"
                    .into(),
            );
        }
        let mut disk = crashed.clone();
        disk.disk.tear_unsynced(key);
        interrupt_starts(disk.clone(), key)
            .map_err(|error| format!("after starts that failed or lost power, {error}"))?;
        mishaps::rot_before_torn_write(&mut disk)?;
        interrupt_starts(disk, key).map_err(|error| {
            format!("after rot before a torn write, and starts that failed or lost power, {error}")
        })?;
    }

    if repaired.plan.remedies.is_empty() {
        revival::judge(crashed.clone(), &repaired.recovered)
            .map_err(|error| format!("in a revival, {error}"))?;
    }

    // The first start has removed the segments that it took for needless.
    let mut disk = repaired.disk;
    let again = disk
        .start_and_skip(1)
        .map_err(|error| format!("a second start refuses the log: {error}"))?;
    same(
        "the snapshot that the log names at a second start",
        &again.published,
        &repaired.recovered.published,
    )?;

    // The files that a start has removed may come back.
    disk.disk.lose_unsynced();
    mishaps::judge(disk, &Recovered { hard_state: again.hard_state, ..repaired.recovered }, key)
}

/// Starts that meet an error, or lose power while they write, must leave the log as one whole start
/// does.
fn interrupt_starts(mut disk: DiskCopy, key: u64) -> Result<(), String> {
    let mut whole = disk.clone();
    let Ok(expected) = whole.start() else { return Ok(()) };
    let operations = whole.operations() - disk.operations();
    for number in 0..INTERRUPTIONS {
        if number % ERROR_ONE_IN == key % ERROR_ONE_IN {
            disk.start_with_error(between(mix(key, number, 0, 3, 0), 1, operations));
        }
        disk.start_until(between(mix(key, number, 0, 1, 0), 1, 4), mix(key, number, 0, 2, 0));
    }

    let found = disk.start().map_err(|error| format!("a start refuses the log: {error}"))?;
    let snapshots = |recovered: &Recovered| BTreeSet::from_iter(recovered.snapshots.clone());
    same("the snapshots", snapshots(&found), snapshots(&expected))?;

    // A frame and its backup may have rot in different sectors. A torn write of one over the other
    // can then heal the frame.
    let has_new_damage =
        |recovered: &Recovered| recovered.log.is_damaged() && !expected.log.is_damaged();
    let facts = |recovered: &Recovered| {
        (recovered.hard_state, recovered.log.last(), has_new_damage(recovered))
    };
    same(
        "term and vote, the last entry and whether there is new damage",
        facts(&found),
        facts(&expected),
    )
}

/// Compares two values.
fn same<T: PartialEq + std::fmt::Debug>(what: &str, found: T, expected: T) -> Result<(), String> {
    if found == expected {
        Ok(())
    } else {
        Err(format!("found {found:?} as {what}, expected {expected:?}"))
    }
}
