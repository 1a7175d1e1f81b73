//! The engine's own part of a run: its records, and the dispatch of the run's calls.
//!
//! Not here: the work itself, which the modules beside this one do.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use squall_raft::config::Config;
use squall_raft::membership::Configuration;
use squall_raft::node::NodeConfig;
use squall_raft::node::request::Request;
use squall_raft::types::{LogIndex, NodeId};

use super::caller::judge_lost_session;
use super::judge::Judge;
use super::liveness::demands::{Tenure, commit_index, is_left_behind};
use super::liveness::outages::Backlog;
use super::liveness::silence::Silence;
use super::operator::admin_requests::OpenRequests;
use super::operator::members::look_at_snapshots;
use super::operator::operator_errors::OperatorErrors;
use super::operator::renewal::Renewal;
use super::operator::rot::has_only_damaged_payloads;
use super::subject::Subject;
use super::{audits, databases, drills, settings};
use crate::arena::Watch;
use crate::fault_model::Excuse;
use crate::fault_model::outages::Outages;
use crate::plan::Plan;
use crate::run::clients::ClientAction;
use crate::run::context::Context;
use crate::run::settings::SettingsError;
use crate::system::{
    Abilities, ArenaAction, FIRST_ALARM, Hooks, Notice, Proposal, Setup, Standing, SystemKind,
};

/// The kind of the alarm at which the operator looks after a node that has lost its disk. Traces
/// contain it.
pub(super) const RENEWAL_ALARM: u8 = FIRST_ALARM;

/// The kind of the alarm at which folders are copied. Traces contain it.
pub(super) const BACKUP_ALARM: u8 = FIRST_ALARM + 9;

/// The records that the engine's hooks keep during a run.
#[derive(Clone)]
pub struct EngineHooks<S: Subject> {
    pub(super) subject: S,
    /// The abilities of the arena.
    pub(super) abilities: Abilities,
    /// The settings of each node.
    pub(super) configs: BTreeMap<NodeId, Config>,
    /// Nodes that have been up with their present disk.
    pub(super) known: BTreeSet<NodeId>,
    /// By node: the last entry of the state from which it has started.
    pub(super) restored: BTreeMap<NodeId, LogIndex>,
    /// The last copy of the database of each node.
    pub(super) databases: BTreeMap<NodeId, S::Machine>,
    /// The members that each node knew last; empty if they never changed.
    pub(super) members: BTreeMap<NodeId, Configuration>,
    pub(super) open_requests: OpenRequests,
    pub(super) operator_errors: OperatorErrors<S::Machine>,
    /// Members that have lost their disk and do not vote yet.
    pub(super) lost: BTreeMap<u64, Renewal>,
    pub(super) outages: Outages,
    /// By node: the work that may prolong an outage.
    pub(super) backlogs: BTreeMap<NodeId, Backlog>,
    /// The tenure of the leader that a quorum follows, in the liveness phase.
    pub(super) tenure: Option<Tenure>,
    /// The commit index that the time limit of the liveness phase allows for.
    pub(super) backlog: u64,
    /// The last part of a healthy run, once it has begun.
    pub(super) silence: Option<Silence>,
    pub(super) audit_turn: audits::Turn,
    /// The number of drills so far.
    pub(super) drills: u32,
    /// The steps of the nodes' logs so far, for drills.
    pub(super) steps: drills::Steps,
}

impl<S: Subject> EngineHooks<S> {
    /// Prepares a run. `change` may adjust each node's engine settings.
    pub(super) fn set_up(
        plan: Arc<Plan>,
        subject: &S,
        abilities: Abilities,
        change: &dyn Fn(u64, &mut Config),
    ) -> Result<Setup<S>, SettingsError> {
        let mut nodes = Vec::new();
        for node in 1..=plan.nodes {
            let mut raft = settings::engine(&plan, node)?;
            change(node, &mut raft);
            nodes.push((
                NodeId(node),
                NodeConfig { raft, machine: databases::empty(&plan, subject) },
            ));
        }

        let hooks = Self {
            subject: subject.clone(),
            abilities,
            configs: nodes.iter().map(|(node, config)| (*node, config.raft.clone())).collect(),
            known: BTreeSet::new(),
            restored: BTreeMap::new(),
            databases: BTreeMap::new(),
            members: BTreeMap::new(),
            open_requests: OpenRequests::default(),
            operator_errors: OperatorErrors::new(&plan),
            lost: BTreeMap::new(),
            outages: Outages::new(&plan, 0),
            backlogs: BTreeMap::new(),
            tenure: None,
            backlog: 0,
            silence: None,
            audit_turn: audits::Turn::default(),
            drills: 0,
            steps: drills::Steps::default(),
        };

        let of_cluster =
            |id: &u64| abilities.has_driver && settings::uses_cluster_client(&plan, *id);
        Ok(Setup {
            hooks,
            judge: Self::new_judge,
            nodes,
            settings: crate::run::settings::world(&plan),
            driver: Some(settings::driver(&plan)),
            cluster_clients: plan
                .clients
                .iter()
                .map(|client| client.id)
                .filter(of_cluster)
                .collect(),
            cannot: SystemKind::BareNodes.row().cannot,
            ignored: if abilities.has_driver {
                Vec::new()
            } else {
                plan.engine.changed_in_driver()
            },
            plan,
        })
    }

    fn new_judge(&self, plan: &Plan, watch: Watch) -> Judge {
        let mut judge = Judge::new(plan, watch);
        judge.disk_ops.take_if(|_| !self.subject.has_drills());
        judge.nodes.driver = Some(settings::driver(plan))
            .filter(|driver| self.abilities.has_driver && driver.older_nodes > 0);
        judge
    }

    #[inline]
    fn is_audit_due(&self, judge: &Judge, events: u64) -> bool {
        judge.sight.watch.checks && (events >= self.audit_turn.due || !judge.to_audit.is_empty())
    }

    #[inline]
    fn is_outage_due(&self, judge: &Judge, now_ns: u64) -> bool {
        judge.sight.watch.checks && now_ns >= self.outages.due_ns
    }
}

impl<S: Subject> Hooks<S> for EngineHooks<S> {
    #[inline]
    fn is_due(&self, judge: &Judge, now_ns: u64, events: u64) -> bool {
        self.is_audit_due(judge, events)
            || self.is_outage_due(judge, now_ns)
            || judge.disk_ops.as_ref().is_some_and(|ops| !ops.is_empty())
            || !judge.regrouped.is_empty()
            || judge.has_persisted
            || !judge.saved.is_empty()
    }

    fn notice(&mut self, cx: &mut Context<'_, S>, notice: Notice<'_, S>) {
        match notice {
            Notice::Stepped => {
                if self.is_audit_due(cx.judge, cx.events()) {
                    self.audit_nodes(cx);
                }
                self.drill_outages(cx);
            }
            Notice::Acted => {
                self.follow_members(cx);
                if std::mem::take(&mut cx.judge.has_persisted) {
                    self.copy_databases(cx);
                }
                look_at_snapshots(cx);
                if self.is_outage_due(cx.judge, cx.now_ns()) {
                    self.judge_outage(cx);
                }
            }
            Notice::Answered(from, reply) => self.admin_request_answered(cx, from, reply),
            Notice::ClientActs(ClientAction::LostSession { unused_ns }) => {
                judge_lost_session(cx, *unused_ns)
            }
            Notice::ClientActs(ClientAction::SendLate {
                request: Request::Command { session, sequence, .. },
                ..
            }) => {
                cx.judge.marks.sent_late(session.0, *sequence);
            }
            Notice::ClientActs(_) => {}
            Notice::Began | Notice::Alarm(BACKUP_ALARM, _) => self.back_up(cx),
            Notice::Alarm(RENEWAL_ALARM, node) => self.renew(cx, node.into()),
            Notice::Alarm(kind, _) => {
                unreachable!("found an alarm of kind {kind}, expected one that the engine has set")
            }
            Notice::FaultBegins(what, nodes) => self.outages.fault_began(what, nodes),
            Notice::ArenaActs(action) => {
                self.copy_databases(cx);
                if let ArenaAction::Kill(node) | ArenaAction::PowerLoss(node) = action {
                    self.open_requests.crashed(node);
                }
            }
            Notice::Inject(action) => {
                self.copy_databases(cx);
                self.inject(cx, action);
            }
            Notice::Starts(node) => self.open_database(cx, node),
            Notice::CameUp(node) => self.came_up(cx, node),
            // Members that have come back must get the log now. The others stay away.
            Notice::Heals => self.lost.retain(|_, renewal| matches!(renewal, Renewal::Lost(_))),
            Notice::Ended => {
                self.settle_admin_requests(cx);
                self.forget_marks_of_silence(cx.judge);
            }
        }
    }

    fn agrees(&mut self, cx: &mut Context<'_, S>, proposal: Proposal<'_>) -> bool {
        match proposal {
            Proposal::DiskFault(node, fault) => !cx
                .excuses(Excuse::LostMemory, !self.admit_despite_operator_errors(cx, node, fault)),
            Proposal::Start(node) => self.prepare_folder(cx, node),
            Proposal::Restart(_) | Proposal::StopClients => true,
            Proposal::End { is_overdue } => self.go_silent(cx, is_overdue),
        }
    }

    fn voters(&self, cx: &Context<'_, S>) -> Vec<Configuration> {
        self.configurations(cx)
    }

    fn has_lost_data(&self, cx: &Context<'_, S>, node: NodeId) -> bool {
        self.lost.contains_key(&node.0) || self.has_operator_error(cx, node)
    }

    fn can_repair(&self, cx: &Context<'_, S>, node: NodeId) -> bool {
        !self.has_lost_data(cx, node) && has_only_damaged_payloads(cx, node)
    }

    fn is_excused(&self, cx: &Context<'_, S>, node: NodeId) -> bool {
        is_left_behind(cx, node)
    }

    fn has_enough(&self, cx: &Context<'_, S>, quorum: &[NodeId]) -> bool {
        self.can_serve(cx, quorum)
    }

    fn progress(&self, cx: &Context<'_, S>) -> u64 {
        commit_index(cx)
    }

    fn standing(&mut self, cx: &mut Context<'_, S>) -> Standing {
        self.judge_demands(cx)
    }
}
