//! A drill of operators' requests in an idle cluster. A run accepts an admin request that fails, so
//! a leader that refuses all would pass.
//!
//! | the copies meet | they must |
//! | --- | --- |
//! | a leadership transfer to the leader itself, a learner or a witness; an admin request to campaign | refuse it |
//! | a leadership transfer to a voter | follow that voter at once, and say so |
//! | a change that takes the votes of all other replicas, and one that gives them back | commit each at once |
//! | the removal of the leader | commit it, and follow another leader at once |
//!
//! Not here: admin requests among faults (`systems::engine::checks::operators`).

use squall_raft::applier::StateMachine;
use squall_raft::core::Core;
use squall_raft::core::role::Role;
use squall_raft::membership::{Change, Configuration};
use squall_raft::node::Node;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::types::NodeId;

use super::Copies;

impl<M: StateMachine> Copies<M> {
    pub(super) fn judge_orders(&mut self) -> Result<(), String> {
        let Some(members) = self.settled_members() else { return Ok(()) };
        let can_lead = |node: &NodeId| members.is_voter(*node) && !members.is_witness(*node);
        for node in self.nodes.keys().copied().collect::<Vec<_>>() {
            self.expect(node, Request::Campaign, |reply| {
                *reply == Reply::Refused(Refused::MayNotCampaign)
            })?;
            if node == self.leader || !can_lead(&node) {
                self.expect(self.leader, self.handover(node), |reply| {
                    matches!(reply, Reply::NotHandedOver(_))
                })?;
            }
        }

        let Some(successor) = self.followers().into_iter().find(can_lead) else { return Ok(()) };
        self.pass_interval()?;
        // A leadership transfer waits for the state machine, and that of a copy may wait for its
        // time or for a read.
        if self.nodes[&successor].0.applied() < self.nodes[&self.leader].0.applied() {
            return Ok(());
        }

        self.hand_over(successor)?;
        let replicas = self.followers().into_iter().filter(can_lead);
        if self.change(replicas.clone().fold(Change::default(), Change::learner))? {
            self.change(replicas.fold(Change::default(), Change::voter))?;
        }
        self.remove_leader()
    }

    fn core(&self, node: NodeId) -> Option<&Core> {
        self.nodes[&node].0.core()
    }

    /// The members, if nothing excuses an admin request that fails. A copy never ends a snapshot
    /// that the original has begun.
    fn settled_members(&self) -> Option<Configuration> {
        let core = self.core(self.leader).filter(|core| core.durable_log() == core.log().last())?;
        let is_able =
            |node: &Node<M>| !node.knows_older_release() && node.snapshots_under_way().is_empty();
        let (members, me) = (core.membership(), self.leader);
        let is_settled = matches!(
            core.role(), Role::Leader(leader) if leader.plan.is_none() && leader.handover.is_none()
        ) && members.is_voter(me)
            && !members.is_witness(me);
        (is_settled && self.is_in_step() && self.nodes.values().all(|(node, _)| is_able(node)))
            .then(|| members.clone())
    }

    const fn handover(&self, to: NodeId) -> Request {
        Request::HandOver { to: Some(to), within_ns: self.timeout_ns }
    }

    /// Demands an answer at once.
    fn expect(
        &mut self,
        node: NodeId,
        order: Request,
        is_right: impl Fn(&Reply) -> bool,
    ) -> Result<(), String> {
        match self.ask(node, order.clone())?.replies {
            replies if replies.iter().any(is_right) => Ok(()),
            replies => {
                Err(format!("node {node} answers the admin request {order:?} with {replies:?}"))
            }
        }
    }

    fn hand_over(&mut self, to: NodeId) -> Result<(), String> {
        self.expect(self.leader, self.handover(to), |reply| *reply == Reply::HandedOver { to })?;
        self.leader = to;
        if self.is_in_step() {
            Ok(())
        } else {
            Err(format!("node {to} does not lead all members at once after a handover"))
        }
    }

    /// Returns whether the change fits the members. Its answer may wait for the state machine, so
    /// the leader's log shows its end.
    fn change(&mut self, change: Change) -> Result<bool, String> {
        let leader = self.leader;
        let Some(Ok(expected)) = self.core(leader).map(|core| change.apply_to(core.membership()))
        else {
            return Ok(false);
        };

        let replies = self.ask(leader, Request::Change(change.clone()))?.replies;
        let is_done = |core: &Core| {
            *core.membership() == expected && core.present_members().0 <= core.commit_index()
        };
        if self.core(leader).is_some_and(is_done)
            && !replies.iter().any(|reply| matches!(reply, Reply::NotChanged(_)))
        {
            return Ok(true);
        }

        Err(format!(
            "node {leader} does not commit {change:?} at once; its answers are {replies:?}"
        ))
    }

    fn remove_leader(&mut self) -> Result<(), String> {
        let removed = self.leader;
        if !self.change(Change::default().without(removed))? {
            return Ok(());
        }
        let leads = |core: &Core| matches!(core.role(), Role::Leader(_)) && !core.is_witness();
        if self.core(removed).is_some_and(leads) {
            return Err(format!("node {removed} leads on after its removal"));
        }
        if self.followers().into_iter().any(|node| self.core(node).is_some_and(leads)) {
            return Ok(());
        }
        Err(format!("no replica leads at once after the removal of node {removed}"))
    }
}
