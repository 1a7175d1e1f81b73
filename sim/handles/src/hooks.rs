//! The part of a run that belongs to handles: its records, and the dispatch of the run's calls.
//!
//! Not here: the operator ([`crate::operator`]), and the demands on a healed cluster
//! ([`super::demands`]).

use squall_raft::membership::Configuration;
use squall_raft::types::NodeId;

use super::demands::{self, Goal};
use super::host::Directory;
use super::judge::Judge;
use super::report::Reply;
use super::{Cx, Handles};
use crate::admin_calls;
use crate::fault_model::outages::Outages;
use crate::operator::Operator;
use crate::run::clients::Client;
use crate::scenario::Mark;
use crate::system::{ArenaAction, Hooks, Notice, Proposal, Standing, SystemAction};
use crate::systems::engine::operator::rot;

#[derive(Clone)]
pub struct HandleHooks {
    pub(super) system: Handles,
    pub(super) directory: Directory,
    pub(super) operator: Operator,
    pub(super) goal: Goal,
    pub(super) outages: Outages,
}

impl HandleHooks {
    const fn is_outage_due(&self, judge: &Judge, now_ns: u64) -> bool {
        judge.sight.watch.checks && now_ns >= self.outages.due_ns
    }
}

impl Hooks<Handles> for HandleHooks {
    fn is_due(&self, judge: &Judge, now_ns: u64, _: u64) -> bool {
        judge.operator.is_due() || self.is_outage_due(judge, now_ns)
    }

    fn notice(&mut self, cx: &mut Cx<'_>, notice: Notice<'_, Handles>) {
        match notice {
            Notice::Acted if self.is_outage_due(cx.judge, cx.now_ns()) => self.judge_outage(cx),
            Notice::FaultBegins(what, nodes) => self.outages.fault_began(what, nodes),
            Notice::Inject(SystemAction::AdminRequest { fault, to, order }) => {
                admin_calls::give(cx, fault, to, order)
            }
            Notice::Starts(node) => {
                let annex = cx.with_disk(node, |disk| disk.annex.mount()).unwrap_or_default();
                cx.reconfigure(node, |config| config.annex = annex);
            }
            Notice::ArenaActs(ArenaAction::Reset(one, other)) => {
                self.directory.reset(NodeId(one), NodeId(other))
            }
            Notice::Inject(SystemAction::Rot(rot)) => rot::inflict(self, cx, rot),
            Notice::Answered(_, Reply::AdminCall(admin_call, result)) => {
                cx.tried(admin_call.fault, result.is_ok());
                cx.judge.sight.marks.hit_if(result.is_err(), Mark::OrderRefused);
            }
            _ => {}
        }
        self.operator_notice(cx, &notice);
    }

    fn agrees(&mut self, cx: &mut Cx<'_>, proposal: Proposal<'_>) -> bool {
        if !matches!(proposal, Proposal::StopClients) {
            return self.operator_agrees(cx, &proposal);
        }
        let is_served =
            demands::unserved(cx, [0; 2]).is_none() || cx.clients.iter().all(Client::is_finished);
        self.goal.is_draining = is_served && self.operator_agrees(cx, &proposal);
        self.goal.is_draining
    }

    fn voters(&self, cx: &Cx<'_>) -> Vec<Configuration> {
        demands::voters(cx)
    }

    fn has_lost_data(&self, cx: &Cx<'_>, node: NodeId) -> bool {
        node.0 > cx.plan.nodes || self.operator.is_impostor(node.0)
    }

    fn can_repair(&self, cx: &Cx<'_>, node: NodeId) -> bool {
        rot::has_only_damaged_payloads(cx, node)
    }

    fn has_enough(&self, cx: &Cx<'_>, quorum: &[NodeId]) -> bool {
        // A bootstrap waits for all machines.
        cx.judge.roster.of_main().any(|(_, seat)| seat.has_served)
            || quorum.len() as u64 == cx.plan.nodes
    }

    fn progress(&self, cx: &Cx<'_>) -> u64 {
        cx.judge.roster.of_main().map(|(_, seat)| seat.commit).max().unwrap_or(0)
    }

    fn standing(&mut self, cx: &mut Cx<'_>) -> Standing {
        self.judge_demands(cx)
    }
}
