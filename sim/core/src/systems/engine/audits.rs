//! Looks into nodes while a run continues. A restart or the next heartbeat repairs most wrong
//! counts before the run ends.
//!
//! Nodes take turns. A node is also audited right after a rare event, such as a truncation.
//! Not here: the invariants of a single node ([`Node::audit`]), and those of an idle cluster
//! (`liveness::silence`).

use squall_checkers::violation::{Property, Violation};
use squall_raft::core::Core;
use squall_raft::core::progress::Progress;
use squall_raft::core::role::Role;
use squall_raft::entry::Payload;
use squall_raft::log_view::View;
use squall_raft::node::Node;
use squall_raft::observation::Observation;
use squall_raft::process::{DiskOp, FileName};
use squall_raft::server::codec::KINDS_AT_FIRST;
use squall_raft::store::names::Owner;
use squall_raft::store::revival::read_snapshot;
use squall_raft::store::snapshot::{SnapshotFault, file_name};
use squall_raft::types::{LocalTime, LogId, LogIndex, NodeId};

use super::checks::Fact;
use super::drills::{drill_fails, forgeries, rehearsals};
use super::hooks::EngineHooks;
use super::judge::Judge;
use super::operator::members::is_witness;
use super::settings;
use super::subject::Subject;
use crate::disk::{Disk, Stamp};
use crate::extras::PlanExtras;
use crate::fault_model::Excuse;
use crate::fault_model::checks::{damaged_disk, disk_error, faulty_disk};
use crate::run::context::Context;
use crate::scenario::Mark;

/// The fewest events between two turns.
const EVENTS_MIN: u64 = 256;

/// Further events for each entry in the log, so that audits take the same share of a run with a
/// long log.
const EVENTS_PER_ENTRY: u64 = 8;

/// One in this many turns has drills with copies of the core. The number is odd, so that leaders
/// and others get theirs.
const TURNS_PER_DRILL: u64 = 11;

/// The next turn.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Turn {
    number: u64,
    /// The number of events after which it is due.
    pub due: u64,
}

impl<S: Subject> EngineHooks<S> {
    /// Audits the nodes that are due.
    #[cold]
    pub(super) fn audit_nodes(&mut self, cx: &mut Context<'_, S>) {
        let mut nodes = Vec::new();
        for (node, at_ns, observation) in std::mem::take(&mut cx.judge.to_audit) {
            nodes.push(node);
            self.steps.observed(node, &observation);
            // In some arenas a step has many inputs, and the node has moved on.
            if at_ns == cx.now_ns() {
                self.audit_moment(cx, NodeId(node), observation);
            }
        }

        if cx.events() >= self.audit_turn.due {
            let node = self.take_audit_turn(cx);
            nodes.push(node);
            if self.audit_turn.number.is_multiple_of(TURNS_PER_DRILL) {
                self.drill_forgeries(cx, NodeId(node));
                self.rehearse(cx, NodeId(node));
            }
        }

        nodes.dedup();
        for node in nodes.into_iter().map(NodeId) {
            let audit = |process: &Node<S::Machine>| {
                process.audit()?;
                process.core().map_or(Ok(()), |core| audit_matched(cx.judge, node, core))
            };
            if let Some(Err(error)) = cx.with_process(node, audit) {
                found_in(cx.judge, node, &error);
            }
            self.audit_covered(cx, node);
            if cx.judge.nodes.has_regrouped {
                self.audit_members(cx, node);
            }
        }
    }

    /// A node keeps a snapshot of its purged entries, even one that it could not read. Only its
    /// database may stand in for it.
    fn audit_covered(&self, cx: &mut Context<'_, S>, node: NodeId) {
        let head = cx
            .with_process(node, |process| Some(process.core()?.log().head().index))
            .flatten()
            .unwrap_or_default();
        let covers = |file: &FileName| {
            matches!(
                Owner::of(file), Owner::Snapshot(last) if last.index >= head
            )
        };
        let lacks_file =
            head.0 > 0 && cx.with_disk(node, |disk| disk.names().any(covers)) == Some(false);
        if lacks_file && !self.database_covers(cx, node, head) {
            found_in(
                cx.judge,
                node,
                &format!(
                    "found the log purged up to index {head}, and no snapshot of that on the disk"
                ),
            );
        }
    }

    /// Nodes with the same entry know the same members there. A node with wrong ones does harm only
    /// in a rare partition.
    fn audit_members(&self, cx: &mut Context<'_, S>, node: NodeId) {
        let own = |process: &Node<S::Machine>| {
            // Before its first entry, a node has only the members of its settings, and an operator
            // may have edited those.
            let core = process.core().filter(|core| core.log().last().index > LogIndex(0))?;
            (!is_joining(node, core, core.log().last().index))
                .then(|| (core.log().last(), core.membership().clone()))
        };

        let Some((last, members)) = cx.with_process(node, own).flatten() else { return };
        let differs = |other: NodeId, process: &Node<S::Machine>| {
            // A node knows no members before its snapshot.
            let is_known =
                |core: &&Core| core.log().holds(last) && core.snapshot().index <= last.index;
            process.core().filter(is_known).is_some_and(|core| {
                *core.members_at(last.index) != members && !is_joining(other, core, last.index)
            })
        };

        // Nor does it know them before the state from which it has started, though it may offer an
        // older snapshot. That state is not noted yet for a node that has come up in this step.
        let began_before = |other: &NodeId| {
            !cx.judge.sight.recovered.contains(&other.0)
                && self.restored.get(other).is_none_or(|restored| *restored <= last.index)
        };
        let is_excused = |node: NodeId, has_lost: fn(&Core) -> bool| {
            cx.with_process(node, |process| process.core().is_some_and(has_lost)) == Some(true)
                && faulty_disk(&cx.judge.sight, node.0)
        };
        let other = cx.node_ids().filter(began_before).find(|other| {
            cx.with_process(*other, |process| differs(*other, process)) == Some(true)
                && !is_excused(node, may_hide_members)
                && !is_excused(*other, |core| may_hide_members(core) || core.lacks_state())
        });

        if let Some(other) = other {
            let found = format!(
                "node {node} and node {other} have the entry {last}, and know different members \
                 there"
            );
            audit_fails(cx.judge, Property::ElectionSafety, found);
        }
    }

    /// Counts a drill, and returns the time on the node's clock. `None` if the node is down, or the
    /// run has no drills.
    fn begin_drill(&self, cx: &mut Context<'_, S>, node: NodeId) -> Option<LocalTime> {
        let is_wanted = self.subject.has_drills() && PlanExtras::of(cx.plan).drills;
        cx.local_now(node)
            .filter(|_| is_wanted)
            .inspect(|_| cx.judge.sight.marks.hit(Mark::Drilled))
    }

    /// Lets a copy of a node's core hear forged messages.
    fn drill_forgeries(&self, cx: &mut Context<'_, S>, node: NodeId) {
        let Some(now) = self.begin_drill(cx, node) else { return };
        let drill = |process: &Node<S::Machine>| {
            forgeries::judge(process.core()?, settings::cluster(cx.plan), now).err()
        };
        if let Some(error) = cx.with_process(node, drill).flatten() {
            drill_fails(
                cx,
                "forged-messages",
                node,
                Violation::new(Property::ElectionSafety, format!("node {node}: {error}")),
            );
        }
    }

    /// Lets copies of a node's core meet what could happen next.
    fn rehearse(&self, cx: &mut Context<'_, S>, node: NodeId) {
        let Some(now) = self.begin_drill(cx, node) else { return };
        let facts = rehearsals::Facts {
            cluster: settings::cluster(cx.plan),
            now,
            incarnation: cx.judge.nodes.incarnation(node.0),
            timeout_ns: cx.plan.engine.election_timeout.high.0,
            is_witness: is_witness(cx.plan, node) && !self.has_edited_members(node),
            check_quorum: cx.plan.engine.check_quorum,
            heartbeat_ns: cx.plan.engine.heartbeat.0,
            disk_stall_ns: cx.plan.engine.disk_stall.0,
            uncommitted_bytes_max: cx.plan.engine.limits.uncommitted_bytes_max,
        };
        let drill = |process: &Node<S::Machine>| rehearsals::judge(process.core()?, facts).err();
        if let Some(violation) = cx.with_process(node, drill).flatten() {
            drill_fails(cx, "voting-and-leading", node, violation);
        }
    }

    /// Judges what must hold at the instant of an event.
    fn audit_moment(&self, cx: &mut Context<'_, S>, node: NodeId, observation: Observation) {
        if let Observation::Recovered { .. } = observation {
            // A database that is ahead of the log replaces it, and gets a file only later. The node
            // does not rely on that file. With light snapshots, it relies on no file that its
            // database covers.
            let ends = cx
                .with_process(node, |process| {
                    process.core().map(|core| (core.log().head(), core.snapshot()))
                })
                .flatten();
            let relies_on_file = |(head, last): &(LogId, LogId)| {
                head != last && !self.has_light_database(node)
                    || !self.database_covers(cx, node, last.index)
            };
            let restored = ends.filter(relies_on_file).map(|(_, last)| file_name(last));
            audit_synced(cx, node, |file| {
                matches!(Owner::of(file), Owner::Segment(_)) || restored.as_ref() == Some(file)
            });
            let damage = |process: &Node<S::Machine>| {
                process.core().map(|core| (lost_entries(core), core.log().has_lost_members()))
            };
            let (lost, doubts_members) =
                cx.with_process(node, damage).flatten().unwrap_or_default();
            cx.judge.check_rare(cx.at(node), Fact::Lacks { lost: &lost, doubts_members });
            self.rehearse(cx, node);
        }

        if let Observation::MembersChanged { index, .. } = observation
            && let Some(id) = cx
                .with_process(node, |process| entry_with_members(process.core()?, index))
                .flatten()
        {
            cx.judge.check_rare(cx.at(node), Fact::NamesMembers(id));
        }

        if let Observation::MembersChanged { .. } = observation {
            self.rehearse(cx, node);
        }
        if let Observation::SnapshotTaken { last } | Observation::LogReplaced { last, .. } =
            observation
        {
            let snapshot = file_name(last);
            audit_synced(cx, node, |file| *file == snapshot);
            audit_whole(cx, node, last);
        }

        if let Observation::SnapshotTaken { last } | Observation::StatePersisted { last } =
            observation
        {
            audit_purge(cx, node, last.index);
        }

        if let Observation::Purged { through } = observation
            && let Some(needed) = needed_after(cx, node).filter(|needed| *needed < through)
        {
            found_in(
                cx.judge,
                node,
                &format!(
                    "found the log purged up to index {through}, and a follower gets a snapshot up \
                     to {needed}"
                ),
            );
        }
    }

    /// The node whose turn it is. The leader has every other one.
    fn take_audit_turn(&mut self, cx: &Context<'_, S>) -> u64 {
        let number = self.audit_turn.number + 1;
        let node = cx
            .judge
            .sight
            .cluster
            .leader()
            .filter(|_| number.is_multiple_of(2))
            .unwrap_or(1 + number / 2 % cx.plan.nodes);
        let entries = |process: &Node<S::Machine>| {
            process.core().map(|core| core.log().last().index.0 - core.log().head().index.0)
        };
        let entries = cx.with_process(NodeId(node), entries).flatten().unwrap_or(0);
        self.audit_turn =
            Turn { number, due: cx.events() + EVENTS_MIN + EVENTS_PER_ENTRY * entries };
        node
    }
}

/// Judges files on which a node begins to rely. A power loss seldom comes at the moment that shows
/// a missing sync.
fn audit_synced<S: Subject>(
    cx: &mut Context<'_, S>,
    node: NodeId,
    is_meant: impl Fn(&FileName) -> bool,
) {
    // A node may write a snapshot once more under the same name. A power loss then brings back an
    // equal one.
    let is_safe = |disk: &Disk, file: &FileName| {
        disk.is_synced(file)
            || matches!(Owner::of(file), Owner::Snapshot(_)) && disk.has_equal_promise(file)
    };
    let unsynced =
        |disk: &Disk| disk.names().find(|file| is_meant(file) && !is_safe(disk, file)).cloned();
    if let Some(file) =
        cx.with_disk(node, unsynced).flatten().filter(|_| !damaged_disk(&cx.judge.sight, node.0))
    {
        let found =
            format!("node {node} relies on {}, and has not synced the file or its name", file.0);
        audit_fails(cx.judge, Property::AcknowledgedDurable, found);
    }
}

/// Judges a frame that a running node begins to write. A start takes a frame for rotten if torn
/// data follows it.
pub(super) fn audit_frame<S: Subject>(cx: &mut Context<'_, S>, node: NodeId, op: &DiskOp) {
    if let DiskOp::WriteSync { file, .. } = op
        && matches!(Owner::of(file), Owner::Segment(_))
        && cx.judge.sight.cluster.get(node.0).is_some_and(|view| view.running)
    {
        audit_synced(cx, node, |other| other == file);
    }
}

/// Reads a new snapshot of a node whose disk or state machine may have failed. The next snapshot
/// would replace one with a hole before anybody reads it.
fn audit_whole<S: Subject>(cx: &mut Context<'_, S>, node: NodeId, last: LogId) {
    let has_hole = |disk: &Disk| {
        let mut copy = disk.clone();
        let is_there = disk.is_intact() && disk.names().any(|file| *file == file_name(last));
        is_there
            && read_snapshot::<SnapshotFault>(
                last,
                &mut |op| copy.execute(op, Stamp::default()),
                |_| Ok(()),
            )
            .is_err()
    };

    let disks = &cx.judge.sight.disks;
    let may_have_failed = disks.went_wrong(node.0) || cx.plan.engine.refused_snapshots_ppm > 0;
    if may_have_failed && cx.with_disk(node, has_hole) == Some(true) {
        let found = format!(
            "node {node} relies on the snapshot up to {last}, and has not written all of it"
        );
        audit_fails(cx.judge, Property::AcknowledgedDurable, found);
    }
}

fn audit_fails(judge: &mut Judge, property: Property, found: String) {
    judge.sight.found_by("audit", Some(Violation::new(property, found)));
}

fn found_in(judge: &mut Judge, node: NodeId, error: &str) {
    audit_fails(judge, Property::Bounded, format!("node {node}: {error}"));
}

/// Compares a leader's records with the acknowledgements that it got. Records may begin anew when
/// the members change.
fn audit_matched(judge: &Judge, node: NodeId, core: &Core) -> Result<(), String> {
    let Role::Leader(leader) = core.role() else { return Ok(()) };
    let (pipelines, term, members) =
        (&judge.counts.pipelines, core.hard_state().term.0, core.membership());
    for (follower, progress) in &leader.followers {
        let expected = match pipelines.acknowledged(node.0, follower.0, term) {
            // A removed node counts for no quorum. The leader forgets its incarnation with the next
            // purge, and calls it by the first.
            _ if !members.contains(*follower) => {
                pipelines.acknowledged_by_any(node.0, follower.0, term)
            }
            (heard, _) if heard < members.incarnation(*follower) => 0,
            (_, index) => index,
        };

        let found = progress.matched.0;
        let may_forget = || {
            let acknowledged = if members.contains(*follower) { expected } else { 0 };
            pipelines.has_lost(node.0, follower.0, term)
                || judge.nodes.may_forget(&judge.sight, node.0, follower.0, acknowledged)
        };
        if found > expected || found < expected && !may_forget() {
            return Err(format!(
                "found node {follower} matched at {found}, and it has acknowledged index {expected}"
            ));
        }
    }
    Ok(())
}

/// Judges how much of its log a node keeps, at the instant when it has taken a snapshot up to
/// `last`.
fn audit_purge<S: Subject>(cx: &mut Context<'_, S>, node: NodeId, last: LogIndex) {
    let needed = needed_after(cx, node).map_or(u64::MAX, |needed| needed.0);
    let audit = |process: &Node<S::Machine>| {
        let core = process.core()?;
        let due = last.0.saturating_sub(cx.plan.engine.trailing_entries).min(needed);
        // A witness that was removed forgets its kind with this very purge, and with it what it had
        // to keep.
        let due =
            if is_witness(cx.plan, node) { due.min(core.kept_for_replicas()?.0) } else { due };
        let (head, due) = (core.log().head().index.0, due.min(core.durable_log().index.0));
        // A node may keep the last room of its disk for a later purge, which frees more.
        let saves_room = || {
            process.may_lack_room()
                && core.leader().is_none()
                && disk_error(&cx.judge.sight, node.0)
        };
        let has_first_release =
            cx.judge.nodes.driver.is_some_and(|driver| driver.older_kinds == KINDS_AT_FIRST);
        let waits_for_upgrade =
            || process.knows_older_release() && cx.excuses(Excuse::FirstRelease, has_first_release);
        (head < due && !saves_room() && !waits_for_upgrade()).then(|| {
            format!(
                "found the log purged up to index {head} beside a new snapshot, expected index \
                 {due}"
            )
        })
    };

    if let Some(error) = cx.with_process(node, audit).flatten() {
        found_in(cx.judge, node, &error);
    }
}

/// The end of the oldest snapshot that a leader sends to a follower that answers and can store it.
/// That follower continues with the log after it, and keeps it while it catches up.
fn needed_after<S: Subject>(cx: &Context<'_, S>, node: NodeId) -> Option<LogIndex> {
    let (now, span_ns) = (cx.local_now(node)?, cx.plan.engine.election_timeout.high.0);
    cx.with_process(node, |process| {
        let Role::Leader(leader) = process.core()?.role() else { return None };
        let heard = leader
            .followers
            .iter()
            .filter(|(_, progress)| progress.heard_at.is_within_ns(span_ns, now));
        let behind = |progress: &Progress| {
            let caught_up_to = progress.catches_up().then_some(progress.matched);
            progress
                .snapshot()
                .map(|sent| sent.index)
                .filter(|_| !progress.is_stuck())
                .or(caught_up_to)
        };
        heard.filter_map(|(_, progress)| behind(progress)).min()
    })?
}

/// Returns whether the damage of a log may hide its members.
fn may_hide_members(core: &Core) -> bool {
    core.log().has_lost_members() || core.log().is_damaged()
}

/// True if a node still acts by its first members at an entry, and these leave it out. It keeps
/// such settings, and has no vote.
fn is_joining(node: NodeId, core: &Core, index: LogIndex) -> bool {
    let members = core.members_at(index);
    !members.contains(node) && members == core.members_at(LogIndex(0))
}

/// The entries whose payloads a node has lost.
pub(super) fn lost_entries(core: &Core) -> Vec<LogId> {
    std::iter::successors(core.log().lost_behind(LogIndex(0)), |id| {
        core.log().lost_behind(id.index)
    })
    .collect()
}

/// The entry at an index, if it names members.
fn entry_with_members(core: &Core, index: LogIndex) -> Option<LogId> {
    core.log()
        .id_at(index)
        .filter(|_| matches!(core.log().payload(index), View::Ready(Payload::Configuration(_))))
}
