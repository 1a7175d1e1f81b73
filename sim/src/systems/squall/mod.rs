//! Our engine as a system under test, with any [`Subject`] as its state machine.
//!
//! This module holds the records of the engine's hooks, and passes each hook on. Only code below it knows the engine's nodes,
//! messages and files.
//!
//! | module | job |
//! | --- | --- |
//! | [`caller`], [`subject`] | the requests of clients |
//! | [`judge`], [`checks`] | the judgement of events |
//! | `audits`, `drills` | looks into nodes, and scripts for copies of them |
//! | [`operator`] | orders, slips, renewals and chosen rot |
//! | `liveness` | the demands for progress |
//! | [`words`], `view` | events and states as text |
//! | `madsim` | the arena that also runs the driver |

mod audits;
mod caller;
#[cfg(test)]
mod causes_tests;
mod checks;
mod databases;
mod drills;
mod history;
pub(crate) mod judge;
mod liveness;
pub mod log_order;
#[cfg(madsim)]
pub mod madsim;
pub(crate) mod operator;
pub(crate) mod settings;
mod starts;
pub mod subject;
mod survey;
mod view;
pub(crate) mod words;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use squall_checkers::model::Model;
use squall_checkers::recoverability::GaveUp;
use squall_raft::config::Config;
use squall_raft::membership::Configuration;
use squall_raft::node::request::{Reply, Request};
use squall_raft::node::{Node, NodeConfig};
use squall_raft::types::{LogIndex, NodeId};

use self::caller::Session;
use self::judge::Judge;
use self::liveness::demands::Tenure;
use self::liveness::outages::Outages;
use self::liveness::silence::Silence;
use self::operator::orders::OpenOrders;
use self::operator::renewal::Renewal;
use self::operator::slips::Slips;
use self::subject::Subject;
use crate::arena::{Arena, ArenaKind};
use crate::campaign::single::How;
use crate::disk::DiskFault;
use crate::plan::Plan;
use crate::run::clients::ClientAction;
use crate::run::faults::actions::Action;
use crate::run::settings::SettingsError;
use crate::run::{Options, Parts, Run};
use crate::system::{At, InArena, Standing, Survey, System, Watcher, WrongAnswer, words_of};
use crate::world::{Observer, World};

/// The kind of the alarm at which the operator looks after a node that has lost its disk. Traces contain it.
const RENEWAL_ALARM: u8 = 11;

/// The kind of the alarm at which folders are copied. Traces contain it.
const BACKUP_ALARM: u8 = 20;

/// The records that the engine's hooks keep during a run. `M` is the state machine.
#[derive(Clone)]
pub struct State<M> {
    /// The settings of each node.
    configs: BTreeMap<NodeId, Config>,
    /// Nodes that have been up with their present disk.
    known: BTreeSet<NodeId>,
    /// By node: the last entry of the state from which it has started.
    restored: BTreeMap<NodeId, LogIndex>,
    /// Copies of databases, which their nodes have not opened yet.
    databases: BTreeMap<NodeId, M>,
    /// The members that each node knew last; empty if they never changed.
    members: BTreeMap<NodeId, Configuration>,
    open_orders: OpenOrders,
    slips: Slips<M>,
    /// Members that have lost their disk and do not vote yet.
    lost: BTreeMap<u64, Renewal>,
    outages: Outages,
    /// The tenure of the leader that a quorum follows, in the liveness phase.
    tenure: Option<Tenure>,
    /// The commit index that the time limit of the liveness phase allows for.
    backlog: u64,
    /// The last part of a healthy run, once it has begun.
    silence: Option<Silence>,
    audit_turn: audits::Turn,
    /// The number of drills so far.
    drills: u32,
    /// The steps of the nodes' logs so far, for drills.
    steps: drills::Steps,
}

impl<S: Subject> Run<S> {
    /// Boots every node in a [`World`] and sets the first alarms.
    ///
    /// # Errors
    /// If the engine rejects the plan's settings.
    pub fn new(
        plan: Arc<Plan>,
        subject: S,
        options: Options,
        observer: &mut dyn Observer<Node<S::Machine>>,
    ) -> Result<Self, SettingsError> {
        Self::with_engine(plan, subject, options, |_, _| {}, observer)
    }
}

impl<S: Subject, A: Arena<Node<S::Machine>>> Run<S, A> {
    /// As [`Self::new`], but in any arena. `change` may adjust each node's engine settings.
    ///
    /// # Errors
    /// If the engine rejects the plan's settings.
    pub fn with_engine(
        plan: Arc<Plan>,
        subject: S,
        options: Options,
        change: impl Fn(u64, &mut Config),
        observer: &mut dyn Observer<Node<S::Machine>>,
    ) -> Result<Self, SettingsError> {
        let mut nodes = Vec::new();
        for node in 1..=plan.nodes {
            let mut raft = settings::engine(&plan, node)?;
            change(node, &mut raft);
            nodes.push((NodeId(node), NodeConfig { raft, machine: databases::empty(&plan, &subject) }));
        }
        let state = State {
            configs: nodes.iter().map(|(node, config)| (*node, config.raft.clone())).collect(),
            known: BTreeSet::new(),
            restored: BTreeMap::new(),
            databases: BTreeMap::new(),
            members: BTreeMap::new(),
            open_orders: OpenOrders::default(),
            slips: Slips::new(&plan),
            lost: BTreeMap::new(),
            outages: Outages::new(&plan),
            tenure: None,
            backlog: 0,
            silence: None,
            audit_turn: audits::Turn::default(),
            drills: 0,
            steps: drills::Steps::default(),
        };
        let parts = Parts { system: subject, state, nodes, settings: crate::run::settings::world(&plan), cannot: Vec::new() };
        let (mut run, outputs) = Self::assemble(plan, options, parts, Judge::new);
        if !run.system.has_drills() {
            run.judge.disk_ops = None;
        }
        run.arena.limit_driver(settings::driver(&run.plan));
        if A::HAS_CLUSTER_CLIENT {
            run.judge.nodes.driver = Some(settings::driver(&run.plan)).filter(|driver| driver.older_nodes > 0);
            let clients = std::mem::take(&mut run.clients).into_iter().map(|client| {
                let of_cluster = settings::uses_cluster_client(&run.plan, client.id());
                client.through_cluster_client(of_cluster)
            });
            run.clients = clients.collect();
        } else {
            run.faults.ignores(run.plan.engine.changed_in_driver());
        }
        run.begin(outputs, observer);
        Ok(run)
    }

    /// The present moment at a node.
    fn at(&self, node: NodeId) -> At {
        At { ns: self.arena.now(), event: self.arena.events(), node: node.0 }
    }
}

impl<S: Subject> System for S {
    type Process = Node<S::Machine>;
    type Spec = S::Model;
    type Caller = Session;
    type Judge = Judge;
    type State = State<S::Machine>;

    fn boot<A: Arena<Self::Process>>(
        &self,
        plan: Arc<Plan>,
        how: How,
        observer: &mut Watcher<'_, S>,
    ) -> Result<Run<S, A>, SettingsError> {
        let change = |_: u64, config: &mut Config| {
            #[cfg(feature = "mutants")]
            {
                config.bug = how.bug;
            }
            let _ = config;
        };
        Run::with_engine(plan, self.clone(), how.options, change, observer)
    }

    fn in_arena<W: InArena<S>>(kind: ArenaKind, work: W) -> Result<W::Output, SettingsError> {
        match kind {
            ArenaKind::World => work.work::<World<Self::Process>>(),
            #[cfg(madsim)]
            ArenaKind::Madsim => work.work::<madsim::Madsim<S::Machine>>(),
            #[cfg(not(madsim))]
            ArenaKind::Madsim => Err(crate::arena::NotBuilt(kind).into()),
        }
    }

    fn spec(&self) -> Option<S::Model> {
        self.log_judge().is_none().then(|| self.model())
    }

    fn operation_words(&self, input: &<S::Model as Model>::Input, output: Option<&<S::Model as Model>::Output>) -> String {
        words_of(&self.model(), input, output)
    }

    fn judge_history<A: Arena<Self::Process>>(run: &Run<S, A>) -> Option<WrongAnswer> {
        run.system.log_judge().map_or_else(|| run.search_history(), |judge| run.judge_in_log_order(judge))
    }

    fn history_text<A: Arena<Self::Process>>(run: &Run<S, A>) -> Option<String> {
        run.written_history()
    }

    fn survey(plan: &Plan) -> Survey<Self::Process> {
        survey::of(plan)
    }

    fn began<A: Arena<Self::Process>>(run: &mut Run<S, A>, observer: &mut Watcher<'_, S>) {
        run.back_up(observer);
    }

    #[inline]
    fn audit<A: Arena<Self::Process>>(run: &mut Run<S, A>) {
        if run.options.checks && (run.arena.events() >= run.state.audit_turn.due || !run.judge.to_audit.is_empty()) {
            run.audit_nodes();
        }
        if run.judge.disk_ops.as_ref().is_some_and(|ops| !ops.is_empty()) {
            run.drill_outages();
        }
    }

    #[inline]
    fn stepped<A: Arena<Self::Process>>(run: &mut Run<S, A>) {
        if !run.judge.regrouped.is_empty() {
            run.follow_members();
        }
        if std::mem::take(&mut run.judge.has_persisted) {
            run.copy_databases();
        }
        if !run.judge.saved.is_empty() {
            run.look_at_snapshots();
        }
        if run.options.checks && run.arena.now() >= run.state.outages.due_ns {
            run.judge_outage();
        }
    }

    fn ended<A: Arena<Self::Process>>(run: &mut Run<S, A>) {
        run.settle_orders();
        run.forget_marks_of_silence();
    }

    fn order_answered<A: Arena<Self::Process>>(run: &mut Run<S, A>, from: NodeId, reply: &Reply) {
        run.order_answered(from, reply);
    }

    fn wished<A: Arena<Self::Process>>(run: &mut Run<S, A>, wish: &ClientAction) {
        match *wish {
            ClientAction::LostSession { unused_ns } => run.judge_lost_session(unused_ns),
            ClientAction::SendLate { request: Request::Command { session, sequence, .. }, .. } => {
                run.judge.marks.sent_late(session.0, sequence);
            }
            _ => {}
        }
    }

    fn alarm<A: Arena<Self::Process>>(run: &mut Run<S, A>, kind: u8, number: u32, observer: &mut Watcher<'_, S>) {
        match kind {
            RENEWAL_ALARM => run.renew(number.into(), observer),
            BACKUP_ALARM => run.back_up(observer),
            _ => unreachable!("found an alarm of kind {kind}, expected one that the engine has set"),
        }
    }

    fn fault_began<A: Arena<Self::Process>>(run: &mut Run<S, A>, fault: usize, nodes: &[u64]) {
        run.state.outages.fault_began(&run.plan.faults[fault].what, nodes);
    }

    fn act<A: Arena<Self::Process>>(run: &mut Run<S, A>, action: &Action, observer: &mut Watcher<'_, S>) {
        run.copy_databases();
        run.operate(action, observer);
    }

    fn admits<A: Arena<Self::Process>>(run: &mut Run<S, A>, node: NodeId, fault: &DiskFault) -> bool {
        run.admit_beside_slips(node, fault)
    }

    fn lets_start<A: Arena<Self::Process>>(run: &mut Run<S, A>, node: NodeId, observer: &mut Watcher<'_, S>) -> bool {
        run.prepare_folder(node, observer)
    }

    fn starts<A: Arena<Self::Process>>(run: &mut Run<S, A>, node: NodeId, observer: &mut Watcher<'_, S>) {
        run.open_database(node, observer);
    }

    fn came_up<A: Arena<Self::Process>>(run: &mut Run<S, A>, node: NodeId, observer: &mut Watcher<'_, S>) {
        run.came_up(node, observer);
    }

    fn retires<A: Arena<Self::Process>>(run: &mut Run<S, A>, halt: &GaveUp) -> bool {
        let is_replaced = run.is_renewed_twice(NodeId(halt.node), &halt.reason);
        run.state.slips.impostors.extend(is_replaced.then_some(halt.node));
        is_replaced
    }

    fn voters<A: Arena<Self::Process>>(run: &Run<S, A>) -> Vec<Configuration> {
        run.configurations()
    }

    fn has_lost_data<A: Arena<Self::Process>>(run: &Run<S, A>, node: NodeId) -> bool {
        run.state.lost.contains_key(&node.0) || run.has_slipped(node)
    }

    fn is_excused<A: Arena<Self::Process>>(run: &Run<S, A>, node: NodeId) -> bool {
        // A node takes a snapshot for damaged after three failed reads, though its media may be intact. Only a leader helps it then.
        let lacks_state = |process: &Node<S::Machine>| process.core().is_some_and(|core| core.lacks_state());
        run.is_left_behind(node) || run.arena.with_process(node, lacks_state) == Some(true)
    }

    fn heals<A: Arena<Self::Process>>(run: &mut Run<S, A>) {
        // Members that have come back must get the log now. The others stay away.
        run.state.lost.retain(|_, renewal| matches!(renewal, Renewal::Lost(_)));
    }

    fn has_enough<A: Arena<Self::Process>>(run: &Run<S, A>, quorum: &[NodeId]) -> bool {
        run.can_serve(quorum)
    }

    fn progress<A: Arena<Self::Process>>(run: &Run<S, A>) -> u64 {
        run.commit_index()
    }

    fn standing<A: Arena<Self::Process>>(run: &mut Run<S, A>, observer: &mut Watcher<'_, S>) -> Standing {
        run.judge_demands(observer)
    }

    fn settled<A: Arena<Self::Process>>(run: &mut Run<S, A>, is_overdue: bool, observer: &mut Watcher<'_, S>) -> bool {
        run.go_silent(is_overdue, observer)
    }
}
