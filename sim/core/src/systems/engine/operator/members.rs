//! The members as each node knows them, and the operators who change them and their leaders.
//!
//! Not here: the healthy quorum that must make progress ([`crate::run::clique`]).

use squall_raft::core::role::Role;
use squall_raft::membership::{Change, Configuration};
use squall_raft::node::Node;
use squall_raft::node::request::Request;
use squall_raft::store::snapshot::{Records, SnapshotHeader, file_name};
use squall_raft::types::NodeId;

use crate::disk::Disk;
use crate::entropy::v1::mix;
use crate::fault_model::Excuse;
use crate::plan::Plan;
use crate::run::context::Context;
use crate::run::subject::Subject;
use crate::systems::engine::checks::Fact;
use crate::systems::engine::hooks::EngineHooks;
use crate::systems::engine::settings;

/// More than the first record of a snapshot takes.
const HEADER_BYTES: usize = 4 << 10;

/// A careless operator requests one of this many changes without a look at the disks.
const CARELESS_ONE_IN: u64 = 8;

impl<S: Subject> EngineHooks<S> {
    /// All configurations that are effective or uncommitted on any node, each once.
    pub(crate) fn configurations(&self, cx: &Context<'_, S>) -> Vec<Configuration> {
        if self.members.is_empty() {
            return vec![first_members(cx.plan)]; // They never changed.
        }
        let mut all = Vec::new();
        for node in cx.node_ids() {
            let members = self.members_of(cx, node);
            if !all.contains(&members) {
                all.push(members);
            }
        }
        all
    }

    /// The members that a node knows. A node that is down will come back with those that it knew
    /// last.
    pub(crate) fn members_of(&self, cx: &Context<'_, S>, node: NodeId) -> Configuration {
        let known = || self.members.get(&node).cloned();
        present_members_of(cx, node).or_else(known).unwrap_or_else(|| first_members(cx.plan))
    }

    /// Tells the checkers about nodes whose members may have changed in the last step.
    pub(crate) fn follow_members(&mut self, cx: &mut Context<'_, S>) {
        for node in std::mem::take(&mut cx.judge.regrouped).into_iter().map(NodeId) {
            // A node may have gone down in the same step, before anybody could look.
            let Some(members) = present_members_of(cx, node) else { continue };
            cx.judge.know_members(cx.at(node), &members);
            self.members.insert(node, members);
        }
    }

    /// A change of the place of some nodes: each one gets a vote, only the log, or neither. Half of
    /// several nodes stay. `None` if the operator sees that it would leave the quorum to damaged
    /// disks.
    pub(super) fn drawn_change(
        &self,
        cx: &Context<'_, S>,
        leader: NodeId,
        nodes: &[u64],
        key: u64,
    ) -> Option<Change> {
        let is_careless = cx.plan.engine.careless_operators
            && mix(key, leader.0, 5, 0, 0).is_multiple_of(CARELESS_ONE_IN);
        Some(self.draw_change(cx, leader, nodes, key))
            .filter(|change| is_careless || !self.relies_on_damage(cx, leader, change))
    }

    /// The change that gives nodes certain roles. `None` if a witness would join as a learner, for
    /// which it has no state machine.
    pub(super) fn certain_change(
        &self,
        cx: &Context<'_, S>,
        leader: NodeId,
        voters: &[u64],
        learners: &[u64],
        without: &[u64],
    ) -> Option<Change> {
        let mut change = Change::default();
        (change.witnesses, change.voters) =
            voters.iter().copied().map(NodeId).partition(|node| is_witness(cx.plan, *node));
        change.learners.extend(learners.iter().copied().map(NodeId));
        change.gone.extend(without.iter().copied().map(NodeId));
        let (members, mut witnesses) = (
            self.members_of(cx, leader),
            change.learners.iter().filter(|node| is_witness(cx.plan, **node)),
        );
        if witnesses.clone().next().is_none() {
            return Some(change);
        }
        // The leader refuses it while the witness is a member, so the admin request has that
        // condition.
        witnesses.all(|witness| members.contains(*witness)).then(|| change.clone().only_if(members))
    }

    /// The number of admin requests that a healed node need not answer. A change waits for its
    /// voters, and those outside the healthy quorum may never come.
    pub(crate) fn orders_that_may_wait(&self, cx: &Context<'_, S>, node: NodeId) -> u64 {
        let waits = |process: &Node<S::Machine>| match process.core()?.role() {
            Role::Leader(leader) => Some(
                leader
                    .plan
                    .as_ref()?
                    .to
                    .voters()
                    .iter()
                    .any(|voter| !cx.healing().quorum.contains(voter)),
            ),
            _ => None,
        };
        u64::from(cx.with_process(node, waits).flatten() == Some(true))
    }

    /// True if a change leaves no quorum of intact disks. No progress could be demanded after it.
    fn relies_on_damage(&self, cx: &Context<'_, S>, leader: NodeId, change: &Change) -> bool {
        let has_no_quorum = |next: Configuration| {
            let damaged = next.voters().iter().filter(|voter| cx.is_damaged(self, **voter)).count();
            damaged * 2 >= next.voters().len()
        };
        cx.excuses(
            Excuse::LastIntactQuorum,
            change.apply_to(&self.members_of(cx, leader)).is_ok_and(has_no_quorum),
        )
    }

    fn draw_change(&self, cx: &Context<'_, S>, leader: NodeId, nodes: &[u64], key: u64) -> Change {
        let members = self.members_of(cx, leader);
        let mut change = Change::default();
        let is_left_out =
            |node: &NodeId| nodes.len() > 1 && mix(key, node.0, 1, 0, 0).is_multiple_of(2);
        for node in nodes.iter().copied().map(NodeId).filter(|node| !is_left_out(node)) {
            let (votes, joined) = (members.is_voter(node), members.contains(node));
            match mix(key, node.0, 0, leader.0, 0) % 4 {
                _ if is_witness(cx.plan, node) && !joined => change.witnesses.push(node),
                _ if is_witness(cx.plan, node) => change.gone.push(node),
                0 => change.learners.push(node),
                1 if joined => change.gone.push(node),
                _ if votes => change.gone.push(node),
                _ => change.voters.push(node),
            }
        }

        let named = NodeId(1 + mix(key, 0, 2, 0, 0) % cx.plan.nodes);
        if members.contains(named) && !change.gone.contains(&named) {
            change = with_new_address(cx.plan, change, named, mix(key, leader.0, 3, 0, 0));
        }

        if cx.plan.engine.careless_operators {
            self.spoil(cx, change, leader, named, mix(key, leader.0, 4, 0, 0))
        } else {
            change
        }
    }

    /// Gives a change a condition that may be outdated, or a mistake that the leader must refuse.
    fn spoil(
        &self,
        cx: &Context<'_, S>,
        change: Change,
        leader: NodeId,
        node: NodeId,
        draw: u64,
    ) -> Change {
        match draw % 16 {
            0 => change.learner(node).without(node),
            1 => change.at(node, "no port"),
            2 => change.renewed(leader),
            // A member stays of its kind. The admin request would be valid after a removal of the
            // witness, so it has a condition.
            3 if is_witness(cx.plan, node) && self.members_of(cx, leader).contains(node) => {
                change.learner(node).only_if(self.members_of(cx, leader))
            }
            3..10 => change.only_if(self.members_of(cx, node)),
            _ => change.only_if(self.members_of(cx, leader)),
        }
    }
}

/// Sends an admin request, and notes the nodes whose place it names.
pub(super) fn send<S: Subject>(cx: &mut Context<'_, S>, to: NodeId, request: Request) {
    if let Request::Change(change) = &request {
        let named =
            [&change.voters, &change.witnesses, &change.learners, &change.gone, &change.renewed];
        cx.judge.sight.changed_members.extend(named.into_iter().flatten().map(|node| node.0));
    }
    cx.request(to, request);
}

fn first_members(plan: &Plan) -> Configuration {
    settings::members(plan).expect("a cluster has nodes")
}

/// True if operators let a node join without a state machine only. It keeps its disk when it
/// leaves, so it never has the state.
pub(crate) fn is_witness(plan: &Plan, node: NodeId) -> bool {
    node.0 > settings::replicas(plan)
}

/// The members that a running node acts by.
fn present_members_of<S: Subject>(cx: &Context<'_, S>, node: NodeId) -> Option<Configuration> {
    cx.with_process(node, |process| process.core().map(|core| core.membership().clone())).flatten()
}

/// Lets the judge look at the beginnings of new snapshots.
pub(crate) fn look_at_snapshots<S: Subject>(cx: &mut Context<'_, S>) {
    for (node, last) in std::mem::take(&mut cx.judge.saved) {
        let first = |disk: &Disk| {
            let mut bytes = vec![0; HEADER_BYTES];
            let len = disk.promised(&file_name(last))?.read(0, &mut bytes);
            snapshot_header(&bytes[..len])
        };
        if let Some(header) = cx.with_disk(NodeId(node), first).flatten() {
            cx.judge.check_rare(cx.at(NodeId(node)), Fact::Saved(&header));
        }
    }
}

/// The header at the start of a snapshot, or of the note in a database.
pub(crate) fn snapshot_header(bytes: &[u8]) -> Option<SnapshotHeader> {
    let mut records = Records::default();
    records.add(&bytes[..bytes.len().min(HEADER_BYTES)]);
    SnapshotHeader::decode(&records.take_record().ok()??).ok()
}

/// The nodes that lead. Two may do so at once, and each has its own operator.
pub(crate) fn leaders<S: Subject>(cx: &Context<'_, S>) -> Vec<NodeId> {
    let leads = |node: &NodeId| {
        let of = |process: &Node<S::Machine>| {
            process.core().is_some_and(|core| matches!(core.role(), Role::Leader(_)))
        };
        cx.with_process(*node, of).unwrap_or(false)
    };
    cx.node_ids().filter(leads).collect()
}

/// Lets a change name another address of a node, if the run has addresses.
pub(super) fn with_new_address(plan: &Plan, change: Change, node: NodeId, draw: u64) -> Change {
    let address = || settings::name(usize::try_from(node.0 - 1).unwrap_or_default(), draw % 1_000);
    if plan.engine.addresses { change.at(node, address()) } else { change }
}
