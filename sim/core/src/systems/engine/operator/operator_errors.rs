//! Operator errors: a node starts with another folder or other settings than it had, and cannot see
//! that itself.
//!
//! The atlas decides when the node starts. It allows an operator error if the cluster promises to
//! lose nothing by it:
//!
//! | operator error | allowed |
//! | --- | --- |
//! | a lost batch | if it has only entries, and a quorum of other disks has them, or every other node remembers them as committed there |
//! | an older or empty folder | if every other node remembers more than one batch that the folder lacks, the node is no quorum alone, and the other disks hold one |
//! | other first members | if the folder has entries; for an empty one, if the node is no quorum of them alone |
//!
//! A node with an older or empty folder is an *impostor*. Its disk counts as damaged until it is
//! renewed, and it must not keep running in a healed cluster. Not here: the times and targets of
//! operator errors ([`crate::run::faults`]).

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use squall_raft::membership::Configuration;
use squall_raft::node::{Node, remembered};
use squall_raft::store::names::IDENTITY_NAMES;
use squall_raft::types::{LogId, NodeId, Peer};

use super::members::is_witness;
use super::tail::{self, Tail};
use crate::disk::{Content, Disk, DiskFault, SlipKind};
use crate::fault_model::Excuse;
use crate::plan::Plan;
use crate::run::clique::holds_quorum;
use crate::run::context::Context;
use crate::run::faults::actions::Slip;
use crate::run::subject::Subject;
use crate::scenario::{Mark, Nanos, What};
use crate::systems::engine::hooks::{BACKUP_ALARM, EngineHooks};
use crate::systems::engine::judge::shadow::ShadowLog;
use crate::systems::engine::settings;

/// The time between two backups of each folder.
const BACKUP_EVERY_NS: u64 = 100_000_000;

/// The operator errors of a run. `M` is its state machine.
#[derive(Clone, Debug)]
pub(crate) struct OperatorErrors<M> {
    nodes: BTreeMap<u64, NodeErrors<M>>,
    /// The greatest age of a copy that the plan asks for. `None` if it needs no backups.
    age_max: Option<Nanos>,
    /// The nodes whose folders the other members refuse.
    pub impostors: BTreeSet<u64>,
}

#[derive(Clone, Debug)]
struct NodeErrors<M> {
    /// Copies of its folder with their times, the oldest one first.
    backups: VecDeque<(u64, Folder<M>)>,
    /// The operator errors that its next start meets.
    waiting: Vec<Waiting<M>>,
    /// The fault whose clone runs, and the folder of the original.
    original: Option<(u32, Folder<M>)>,
    /// The number of the last batch that it has lost.
    lost_batch: u64,
    /// The end of that batch, if the cluster has too few copies of it until the node has it again.
    missed: u64,
    /// True while its settings name other first members.
    is_edited: bool,
    /// True if a fault may have damaged its identity files.
    may_forget: bool,
    /// True if a clone has run in its place. Greetings of either folder may still be on their way.
    was_cloned: bool,
}

impl<M> Default for NodeErrors<M> {
    fn default() -> Self {
        let (backups, waiting) = Default::default();
        Self {
            backups,
            waiting,
            original: None,
            lost_batch: 0,
            missed: 0,
            is_edited: false,
            may_forget: false,
            was_cloned: false,
        }
    }
}

#[derive(Clone, Debug)]
struct Waiting<M> {
    fault: u32,
    slip: Slip,
    backup: Option<Folder<M>>,
}

/// All that a machine has stored, and what the run knows of it.
#[derive(Clone, Debug)]
struct Folder<M> {
    disk: Disk,
    database: Option<M>,
    shadow: ShadowLog,
    /// The members by which a node with this folder acts.
    members: Configuration,
}

impl<M> OperatorErrors<M> {
    pub fn new(plan: &Plan) -> Self {
        let age = |what: &What| match what {
            What::RestoreBackup { age, .. } | What::CloneMachine { age, .. } => Some(age.high),
            _ => None,
        };
        let age_max = plan.faults.iter().filter_map(|fault| age(&fault.what)).max();
        Self { nodes: BTreeMap::new(), age_max, impostors: BTreeSet::new() }
    }

    fn of(&mut self, node: NodeId) -> &mut NodeErrors<M> {
        self.nodes.entry(node.0).or_default()
    }
}

impl<S: Subject> EngineHooks<S> {
    /// Copies the folder of each healthy node, if the plan needs backups, and plans the next
    /// copies.
    pub(crate) fn back_up(&mut self, cx: &mut Context<'_, S>) {
        let Some(age_max) = self.operator_errors.age_max.filter(|_| cx.is_in_safety_phase()) else {
            return;
        };
        let now_ns = cx.now_ns();
        for node in (1..=cx.plan.nodes).map(NodeId) {
            let runs = cx.judge.sight.cluster.get(node.0).is_some_and(|view| view.running);
            let Some(folder) = self.folder(cx, node).filter(|_| runs && !cx.is_damaged(self, node))
            else {
                continue;
            };
            let backups = &mut self.operator_errors.of(node).backups;
            backups.push_back((now_ns, folder));
            while backups.get(1).is_some_and(|(at_ns, _)| at_ns + age_max.0 <= now_ns) {
                backups.pop_front();
            }
        }
        cx.wake(now_ns + BACKUP_EVERY_NS, BACKUP_ALARM, 0);
    }

    fn folder(&self, cx: &Context<'_, S>, node: NodeId) -> Option<Folder<S::Machine>> {
        let persisted =
            |process: &Node<S::Machine>| self.subject.after_crash(process.applier()?.machine());
        let running =
            cx.plan.engine.database.then(|| cx.with_process(node, persisted)).flatten().flatten();
        Some(Folder {
            disk: cx.with_disk(node, Disk::with_room)?,
            database: running.or_else(|| self.databases.get(&node).cloned()),
            shadow: cx.judge.nodes.shadow(node.0)?.clone(),
            members: self.members_of(cx, node),
        })
    }

    /// Notes an operator error for the next start of a node. Its backup is the newest one that is
    /// old enough, or else the oldest one.
    pub(crate) fn plan_operator_error(
        &mut self,
        cx: &Context<'_, S>,
        node: NodeId,
        fault: u32,
        slip: Slip,
    ) {
        let now_ns = cx.now_ns();
        let backup = match slip {
            Slip::Backup(Nanos(0)) => self.folder(cx, node),
            Slip::Backup(age) | Slip::Clone(age) => {
                let backups = &self.operator_errors.of(node).backups;
                let is_old_enough = |(at_ns, _): &&(u64, _)| at_ns + age.0 <= now_ns;
                backups
                    .iter()
                    .rfind(is_old_enough)
                    .or(backups.front())
                    .map(|(_, folder)| folder.clone())
            }
            Slip::LostTail | Slip::EmptyFolder | Slip::Original | Slip::FirstMembers(_) => None,
        };
        self.operator_errors.of(node).waiting.push(Waiting { fault, slip, backup });
    }

    /// True if an operator error has left a node without data that it has promised.
    pub(crate) fn has_operator_error(&self, cx: &Context<'_, S>, node: NodeId) -> bool {
        let misses = |operator_errors: &NodeErrors<S::Machine>| {
            operator_errors.missed > 0 && last_on_disk(cx, node) < operator_errors.missed
        };
        self.operator_errors.impostors.contains(&node.0)
            || self.operator_errors.nodes.get(&node.0).is_some_and(misses)
    }

    /// True if an operator has given a node other first members.
    pub(crate) fn has_edited_members(&self, node: NodeId) -> bool {
        self.operator_errors
            .nodes
            .get(&node.0)
            .is_some_and(|operator_errors| operator_errors.is_edited)
    }

    /// Returns whether a disk fault may coincide with operator errors, and notes it. A node that
    /// has lost both identity files has only its settings, so nobody could notice that these were
    /// edited. It would also take an impostor for the member.
    pub(crate) fn admit_despite_operator_errors(
        &mut self,
        cx: &Context<'_, S>,
        node: NodeId,
        fault: &DiskFault,
    ) -> bool {
        let damages_files =
            matches!(fault, DiskFault::Misdirect { writes: 1.., .. } | DiskFault::Rot { .. });
        if damages_files
            && cx.node_ids().any(|other| other != node && self.has_operator_error(cx, other))
        {
            return false;
        }

        // A node with a new folder may hear the wrong one of two clones first, and then refuses the
        // other one for ever.
        if *fault == DiskFault::Wipe
            && self
                .operator_errors
                .nodes
                .iter()
                .any(|(other, operator_errors)| *other != node.0 && operator_errors.was_cloned)
        {
            return false;
        }

        let operator_errors = self.operator_errors.of(node);
        operator_errors.may_forget |= damages_files && !operator_errors.is_edited;
        !(damages_files && operator_errors.is_edited)
    }

    /// Carries out the operator errors of a node that is about to start. The settings come last,
    /// because their danger depends on the folder.
    pub(crate) fn slip(&mut self, cx: &mut Context<'_, S>, node: NodeId) {
        let mut waiting = std::mem::take(&mut self.operator_errors.of(node).waiting);
        waiting.sort_by_key(|waiting| matches!(waiting.slip, Slip::FirstMembers(_)));
        for Waiting { fault, slip, backup } in waiting {
            let is_free =
                cx.plan.faults.get(fault as usize).is_some_and(|fault| fault.outside_atlas);
            let (kind, happened) = match slip {
                Slip::LostTail => (SlipKind::LostTail, self.lose_tail(cx, node, is_free)),
                Slip::Backup(_) => {
                    (SlipKind::Backup, backup.map(|backup| self.impose(cx, node, backup, is_free)))
                }
                Slip::EmptyFolder => {
                    (SlipKind::EmptyFolder, Some(self.empty_folder(cx, node, is_free)))
                }
                Slip::Clone(age) => (
                    SlipKind::Clone,
                    self.start_clone(cx, node, fault, backup.filter(|_| age.0 > 0), is_free),
                ),
                Slip::Original => {
                    (SlipKind::Original, self.bring_original_back(cx, node, fault, is_free))
                }
                Slip::FirstMembers(voters) => {
                    (SlipKind::FirstMembers, self.edit_members(cx, node, &voters, is_free))
                }
            };

            if let Some(happened) = happened {
                cx.excuses(Excuse::UndetectableMistake, !happened);
                cx.note_operator_error(node, fault, kind, happened);
            }
        }
    }

    /// Gives a node its own settings back, for its next start.
    pub(crate) fn correct_settings(&mut self, cx: &mut Context<'_, S>, node: NodeId) {
        if std::mem::take(&mut self.operator_errors.of(node).is_edited) {
            let first = self.configs[&node].membership.clone();
            cx.reconfigure(node, |config| config.raft.membership = first);
        }
    }

    /// Forgets the operator errors and the backups of a node that begins a new incarnation.
    pub(crate) fn forget_operator_errors(&mut self, cx: &mut Context<'_, S>, node: NodeId) {
        self.correct_settings(cx, node);
        self.operator_errors.nodes.remove(&node.0);
        self.operator_errors.impostors.remove(&node.0);
    }

    /// Returns whether the atlas allows the loss. `None` if there is no batch to lose. The next
    /// functions answer likewise.
    fn lose_tail(&mut self, cx: &mut Context<'_, S>, node: NodeId, is_free: bool) -> Option<bool> {
        let folder = self.folder(cx, node)?;
        let tail = Tail::of(&folder.disk).filter(Tail::is_last_write)?;
        // Two losses without a write in between would take two batches.
        let is_single =
            tail.number() >= self.operator_errors.of(node).lost_batch && !cx.is_damaged(self, node);
        let last = tail.last_of_plain_entries().filter(|_| is_single);
        let is_held = last.is_some_and(|last| self.others_hold(cx, node, last));
        let is_noticed = last
            .is_some_and(|last| self.others_remember(cx, node, |(_, committed)| committed >= last));
        if !(is_held || is_noticed && self.survives_damage(cx, node) || is_free) {
            return Some(false);
        }

        self.put_folder(
            cx,
            node,
            Folder { disk: tail.removed_from(&folder.disk)?, ..folder },
            false,
        );

        let operator_errors = self.operator_errors.of(node);
        (operator_errors.lost_batch, operator_errors.missed) =
            (tail.number(), last.filter(|_| !is_held).map_or(0, |last| last.index.0));
        cx.judge.sight.marks.hit(Mark::TailLost);
        Some(true)
    }

    /// True if the intact disks of other nodes are a quorum that has an entry.
    fn others_hold(&self, cx: &Context<'_, S>, node: NodeId, entry: LogId) -> bool {
        let holds = |other: &NodeId| {
            !cx.is_damaged(self, *other) && entries_on_disk(cx, *other).contains(&entry)
        };
        let holders: Vec<NodeId> =
            cx.node_ids().filter(|other| *other != node).filter(holds).collect();
        self.configurations(cx).iter().all(|members| holds_quorum(members, &holders))
    }

    /// True if every other node has such a memory of a member on an intact disk: its batches, and
    /// its last committed entry.
    fn others_remember(
        &self,
        cx: &Context<'_, S>,
        node: NodeId,
        suffices: impl Fn((u64, LogId)) -> bool,
    ) -> bool {
        let remembers = |other: NodeId| {
            let members = self.members_of(cx, other);
            let member = Peer { node, incarnation: members.incarnation(node) };
            let known =
                cx.with_disk(other, |disk| remembered(&identity_files(disk), member)).flatten();
            members.contains(node)
                && !cx.is_damaged(self, other)
                && !cx.faults().may_damage(other.0)
                && !self.may_run_older_release(cx.plan, other)
                && known.is_some_and(&suffices)
        };
        !self.may_run_older_release(cx.plan, node)
            && cx.node_ids().filter(|other| *other != node).all(remembers)
    }

    /// Members of older releases neither greet nor judge greetings.
    pub(crate) fn may_run_older_release(&self, plan: &Plan, node: NodeId) -> bool {
        self.abilities.has_driver && node.0 <= plan.engine.older_nodes
    }

    fn survives_damage(&self, cx: &Context<'_, S>, node: NodeId) -> bool {
        cx.atlas_allows(self, node, &DiskFault::Wipe)
    }

    /// Lets a node start with a folder that lacks what it has promised.
    fn impose(
        &mut self,
        cx: &mut Context<'_, S>,
        node: NodeId,
        mut folder: Folder<S::Machine>,
        is_free: bool,
    ) -> bool {
        folder.disk.lose_unsynced();
        let batches = Tail::of(&folder.disk).map_or(0, |tail| tail.number());
        let is_noticed = self.others_remember(cx, node, |(known, _)| known > batches + 1);
        // A folder without entries takes its members from the settings, and edited ones may make
        // the node a quorum.
        let may_be_quorum = holds_quorum(&folder.members, &[node]) || self.has_edited_members(node);
        let is_allowed = is_free || is_noticed && !may_be_quorum && self.survives_damage(cx, node);
        if is_allowed {
            self.put_folder(cx, node, folder, true);
        }
        is_allowed
    }

    fn empty_folder(&mut self, cx: &mut Context<'_, S>, node: NodeId, is_free: bool) -> bool {
        let members = settings::members(cx.plan).expect("a cluster has nodes");
        let empty = Folder {
            disk: Disk::default(),
            database: None,
            shadow: ShadowLog::new(node.0),
            members,
        };
        let is_allowed = self.impose(cx, node, empty, is_free);
        if is_allowed {
            self.lose_database(cx.plan, node);
            self.forget_starts(cx, node);
            cx.reconfigure(node, |config| config.raft.initialize = true);
        }
        is_allowed
    }

    /// A clone without a backup has all that the original has, so nothing is wrong until that one
    /// is back.
    fn start_clone(
        &mut self,
        cx: &mut Context<'_, S>,
        node: NodeId,
        fault: u32,
        backup: Option<Folder<S::Machine>>,
        is_free: bool,
    ) -> Option<bool> {
        if cx.is_damaged(self, node) || self.operator_errors.of(node).original.is_some() {
            return Some(false);
        }
        let original = self.folder(cx, node)?;

        // A node that has forgotten the member accepts the clone, and then refuses the original for
        // ever.
        let may_mislead = !is_free
            && self
                .operator_errors
                .nodes
                .iter()
                .any(|(other, operator_errors)| *other != node.0 && operator_errors.may_forget);

        let is_allowed = backup.map(|backup| {
            !cx.excuses(Excuse::LostMemory, may_mislead) && self.impose(cx, node, backup, is_free)
        });
        let operator_errors = self.operator_errors.of(node);
        operator_errors.original = (is_allowed != Some(false)).then_some((fault, original));
        operator_errors.was_cloned |= operator_errors.original.is_some();
        is_allowed
    }

    /// If the clone has been the member meanwhile, the original is the impostor.
    fn bring_original_back(
        &mut self,
        cx: &mut Context<'_, S>,
        node: NodeId,
        fault: u32,
        is_free: bool,
    ) -> Option<bool> {
        let (_, original) =
            self.operator_errors.of(node).original.take_if(|(of, _)| *of == fault)?;
        let was_refused = matches!(
            cx.plan.faults.get(fault as usize)?.what,
            What::CloneMachine { age, .. } if age.low.0 > 0
        );

        // Nobody refuses a node that is not a member. If it has joined again since, the clone has
        // become the member.
        let has_joined = self
            .configurations(cx)
            .iter()
            .any(|members| members.incarnation(node) > original.members.incarnation(node));
        if was_refused && !has_joined && self.operator_errors.impostors.contains(&node.0) {
            self.put_folder(cx, node, original, false);
            return Some(true);
        }
        Some(self.impose(cx, node, original, is_free))
    }

    fn edit_members(
        &mut self,
        cx: &mut Context<'_, S>,
        node: NodeId,
        voters: &[u64],
        is_free: bool,
    ) -> Option<bool> {
        // The list is wrong about who votes, but each node stays of its kind.
        let (witnesses, replicas): (Vec<_>, Vec<_>) =
            voters.iter().copied().map(NodeId).partition(|id| is_witness(cx.plan, *id));
        let first = witnesses
            .into_iter()
            .try_fold(Configuration::of_voters(replicas).ok()?, Configuration::with_witness)
            .ok()?;
        let is_allowed = if self.operator_errors.impostors.contains(&node.0) {
            !holds_quorum(&first, &[node])
        } else {
            !cx.is_damaged(self, node)
                && last_on_disk(cx, node) > 0
                && !self.operator_errors.of(node).may_forget
        };

        if is_allowed || is_free {
            cx.reconfigure(node, |config| config.raft.membership = first);
            self.operator_errors.of(node).is_edited = true;
            cx.judge.sight.marks.hit(Mark::FirstMembersEdited);
        }
        Some(is_allowed || is_free)
    }

    fn put_folder(
        &mut self,
        cx: &mut Context<'_, S>,
        node: NodeId,
        folder: Folder<S::Machine>,
        is_impostor: bool,
    ) {
        let Folder { disk, database, shadow, .. } = folder;
        cx.judge.went_back(cx.at(node), shadow, &disk, is_impostor);
        if Tail::of(&disk).is_some() {
            // An empty folder before this one may have allowed a new log.
            cx.reconfigure(node, |config| config.raft.initialize = false);
        }
        cx.put_folder(node, disk);
        self.databases.extend(database.map(|database| (node, database)));
        if is_impostor {
            self.operator_errors.impostors.insert(node.0);
        } else {
            self.operator_errors.impostors.remove(&node.0);
        }
    }
}

fn entries_on_disk<S: Subject>(cx: &Context<'_, S>, node: NodeId) -> Vec<LogId> {
    cx.with_disk(node, tail::entries).unwrap_or_default()
}

fn last_on_disk<S: Subject>(cx: &Context<'_, S>, node: NodeId) -> u64 {
    entries_on_disk(cx, node).last().map_or(0, |last| last.index.0)
}

/// The promised content of the files in which a node remembers the other members.
pub fn identity_files(disk: &Disk) -> Vec<Bytes> {
    let files = IDENTITY_NAMES.into_iter().filter_map(|name| disk.promised(&name.into()));
    let read = |content: &Content| {
        let mut bytes = vec![0; usize::try_from(content.len()).unwrap_or_default()];
        content.read(0, &mut bytes);
        Bytes::from(bytes)
    };
    files.map(read).collect()
}
