//! The life of a deployment: an operator who follows the manual, and the checks of the manual's
//! promises to that operator.
//!
//! Faults change the operator's intention. The operator looks at the deployment at a fixed pace,
//! and works towards it.
//!
//! | file | job |
//! | --- | --- |
//! | [`site`], [`launch`] | the intention: machines, addresses, names and command lines |
//! | [`jobs`] | planned work, one job at a time |
//! | [`members`], [`admin_requests`] | the calls that change the members |
//! | [`upgrades`] | dead members and old programs in an upgrade |
//! | [`recovery`] | restore and revival |
//! | [`folders`] | lost folders, operator errors and strangers |
//! | [`news`], [`checks`] | the reports that matter here, and their judgement |
//! | [`symptoms`], [`problems`] | the defects of programs, and the problems that a status must name |

mod admin_requests;
mod checks;
mod exits;
mod folders;
mod jobs;
mod launch;
mod members;
mod news;
mod problems;
mod recovery;
mod site;
mod symptoms;
mod upgrades;

use std::collections::VecDeque;
use std::sync::Arc;

use squall_raft::types::{ClusterId, NodeId};

pub(super) use self::admin_requests::answer;
pub use self::admin_requests::{Order, Reply};
use self::folders::{Folder, OtherFolders};
use self::jobs::{Job, Stage};
pub use self::launch::Launch;
use self::members::Changes;
pub(super) use self::news::Inbox;
pub use self::site::ENTRANCE;
use self::site::{Place, Site};
pub(super) use self::symptoms::Health;
pub use self::symptoms::Symptom;
use crate::entropy::{Entropy, Owner, Stream};
use crate::fault_model::Excuse;
use crate::hooks::HandleHooks;
use crate::host::Directory;
use crate::plan::Plan;
use crate::run::sight::position;
use crate::scenario::What;
use crate::service::Service;
use crate::system::{FIRST_ALARM, Notice, Proposal, SystemAction};
use crate::{Cx, report};

/// The kinds of the alarms for the operator's next look, and for starts between two looks.
const LOOK_ALARM: u8 = FIRST_ALARM;
const START_ALARM: u8 = FIRST_ALARM + 1;

/// The time between two looks.
const LOOK_NS: u64 = 50_000_000;

const SECOND_NS: u64 = 1_000_000_000;

/// The records of the operator.
#[derive(Clone)]
pub(super) struct Operator {
    service: Arc<dyn Service>,
    site: Site,
    machines: Vec<Machine>,
    waiting: VecDeque<Job>,
    stage: Stage,
    changes: Changes,
    /// The draws of the present job.
    draws: Stream,
    /// The id and the origin of the deployment's cluster, once a member of it has booted.
    cluster: Option<(ClusterId, Option<u64>)>,
    /// The number of restores and revivals.
    generation: u64,
    /// The last time at which a stranger could pass for the cluster with the data.
    rival_ns: Option<u64>,
    /// The term and the members' entry with which only dead members have delayed an upgrade, and
    /// the time since when.
    delayed: Option<((u64, u64), u64)>,
}

/// The state of a machine. [`Site`] has the intention for it.
#[derive(Clone, Default)]
struct Machine {
    folder: Folder,
    other_folders: OtherFolders,
    /// The operator starts it at this time, and keeps it down until then.
    held_until_ns: Option<u64>,
    /// True from an admin request to shut down until a process has done so.
    is_told_to_stop: bool,
    /// The term that it led at that admin request. A candidate may still win while it shuts down.
    led_term: Option<u64>,
    /// The settings and the time of its last start.
    launch: Launch,
    started_ns: Option<u64>,
    /// The time at which the present process had read its log.
    recovered_ns: Option<u64>,
    /// The time at which a start has last returned.
    served_ns: Option<u64>,
    /// The time at which a process has last exited.
    exited_ns: Option<u64>,
}

impl HandleHooks {
    pub(super) fn operator_notice(&mut self, cx: &mut Cx<'_>, notice: &Notice<'_, crate::Handles>) {
        let operator = &mut self.operator;
        operator.read_news(cx);
        match *notice {
            Notice::Began => operator.begin(cx),
            Notice::Alarm(LOOK_ALARM, _) => {
                operator.look(cx);
                self.start_due(cx);
            }
            Notice::Alarm(START_ALARM, _) => {
                operator.direct_clients(cx);
                self.start_due(cx);
            }
            Notice::FaultBegins(..) => operator.guard_seed(cx),
            Notice::Inject(SystemAction::OperatorError { node, fault, error }) => {
                operator.plan_operator_error(cx, node, fault, error)
            }
            Notice::Inject(SystemAction::Deployment { fault, nodes, begins })
                if symptoms::defect_of(cx, fault).is_some() =>
            {
                self.set_defect(cx, fault, if begins { nodes } else { &[] });
            }
            Notice::Inject(SystemAction::Deployment { fault, begins: false, .. }) => {
                operator.end_displacement(cx, fault)
            }
            Notice::Inject(action) => operator.waiting.extend(Job::of(action)),
            Notice::Answered(_, report::Reply::Order(reply)) => operator.answered(cx, reply),
            Notice::Heals => {
                cx.excuses(Excuse::BusyOperator, !operator.waiting.is_empty());
                operator.waiting.clear();
                operator.finish_recovery(cx);
                // The run is about to send the clients to its healthy quorum, which has the
                // machines that are off, too.
                cx.wake(cx.now_ns(), START_ALARM, 0);
            }
            _ => {}
        }
    }

    pub(super) fn operator_agrees(&mut self, cx: &mut Cx<'_>, proposal: &Proposal<'_>) -> bool {
        self.operator.read_news(cx);
        match *proposal {
            Proposal::Start(node) => {
                node.0 > cx.plan.nodes || self.operator.prepare_start(cx, node.0)
            }
            Proposal::Restart(node) => {
                !problems::exited_at_panic(cx, node.0) && !self.operator.exited(cx, node.0)
            }
            Proposal::DiskFault(_, fault) => self.operator.admits(cx, fault),
            Proposal::StopClients | Proposal::End { .. } => true,
        }
    }

    /// The operator's demand that a healed deployment does not meet, if there is one.
    pub(super) fn operator_unmet(&self, cx: &Cx<'_>) -> Option<String> {
        let old = || {
            self.operator
                .old_machine()
                .map(|machine| format!("the upgrade has not reached node {machine}"))
        };
        self.operator
            .unfinished(cx)
            .or_else(old)
            .filter(|_| cx.node_ids().all(|node| cx.is_well(self, node)))
    }

    fn start_due(&mut self, cx: &mut Cx<'_>) {
        for node in cx.node_ids() {
            let is_due = self
                .operator
                .machine_mut(node.0)
                .held_until_ns
                .take_if(|at_ns| *at_ns <= cx.now_ns())
                .is_some();
            if is_due && !cx.faults().holds_down(node.0) {
                cx.start(self, node);
            }
        }
    }
}

impl Operator {
    pub fn new(plan: &Plan, directory: &Directory, service: Arc<dyn Service>) -> Self {
        let mut draws = Entropy::new(plan.seed).stream(Owner::Operator, 1);
        let site = Site::new(plan, directory.clone(), &mut draws);
        let machine = |_| {
            let held_until_ns =
                Some(draws.between(0, site.settings.stagger.0)).filter(|at_ns| *at_ns > 0);
            Machine { held_until_ns, ..Machine::default() }
        };
        let machines = (0..plan.nodes).map(machine).collect();
        let (waiting, stage, changes) = Default::default();
        Self {
            service,
            site,
            machines,
            waiting,
            stage,
            changes,
            draws,
            cluster: None,
            generation: 0,
            rival_ns: None,
            delayed: None,
        }
    }

    /// True if the operator wants a member on this machine.
    pub fn must_serve(&self, machine: u64) -> bool {
        self.site.slot(machine).place.is_wanted()
    }

    /// Returns whether the operator leaves the cluster in service: no restore is in flight, and no
    /// member has an outdated address.
    pub fn is_at_rest(&self, cx: &Cx<'_>) -> bool {
        let has_moved = |machine: u64| {
            let logged = cx
                .judge
                .operator
                .members()
                .zip(id_of(cx, machine))
                .and_then(|(members, id)| members.address(id));
            logged.is_some_and(|address| !self.site.is_at(machine, address))
        };
        !matches!(self.stage, Stage::Recovering(_))
            && !self.site.is_wrong
            && !self.site.all().any(has_moved)
    }

    /// True if the machines begin with the old version of the program.
    pub const fn begins_old(&self) -> bool {
        self.site.settings.begins_old
    }

    fn machine(&self, machine: u64) -> &Machine {
        &self.machines[position(machine)]
    }

    fn machine_mut(&mut self, machine: u64) -> &mut Machine {
        &mut self.machines[position(machine)]
    }

    fn begin(&mut self, cx: &mut Cx<'_>) {
        for at_ns in self.machines.iter().filter_map(|machine| machine.held_until_ns) {
            cx.wake(at_ns, START_ALARM, 0);
        }
        for (_, fault) in cx
            .plan
            .faults
            .iter()
            .zip(0..)
            .filter(|(fault, _)| matches!(fault.what, What::Deploy { .. }))
        {
            cx.tried(fault, true);
        }
        self.look(cx);
    }

    fn look(&mut self, cx: &mut Cx<'_>) {
        self.watch_learners(cx);
        self.check_times(cx);
        self.check_problems(cx);
        self.check_memories(cx);
        self.check_upgrade(cx);
        if self.site.is_wrong
            && (cx.now_ns() >= self.site.settings.wrong_until.0 || !cx.is_in_safety_phase())
        {
            self.site.correct();
            self.site.all().for_each(|machine| self.restart(cx, machine));
        }

        self.tend_folders(cx);
        self.end_surges(cx);
        self.remove_orphans(cx);
        self.work(cx);
        self.finish_upgrade(cx);
        self.change_members(cx);
        self.site.publish(cx.now_ns());
        self.direct_clients(cx);
        cx.wake(cx.now_ns() + LOOK_NS, LOOK_ALARM, 0);
    }

    /// Tells the clients which cluster and machines to ask.
    fn direct_clients(&self, cx: &mut Cx<'_>) {
        let is_ours = |machine: &u64| {
            self.site.slot(*machine).place != Place::Off && self.machine(*machine).folder.is_ours()
        };
        let is_asked = |node: &NodeId| cx.is_in_safety_phase() || cx.faults().is_well(node.0);
        let asked = Vec::from_iter(self.site.all().filter(is_ours).map(NodeId).filter(is_asked));
        cx.clients
            .callers_mut()
            .for_each(|caller| caller.cluster = self.cluster.or(caller.cluster));
        if !asked.is_empty() {
            cx.clients.asked = asked;
        }
    }

    /// Gives a machine its folder and its command line. Returns false if it stays as it is.
    fn prepare_start(&mut self, cx: &mut Cx<'_>, machine: u64) -> bool {
        let is_held = self.site.slot(machine).place == Place::Off
            || self.machine(machine).held_until_ns.is_some();
        if is_held || !cx.is_down(NodeId(machine)) {
            return false;
        }
        self.slip(cx, machine);
        let launch = self.launch(cx, machine);
        let state = self.machine_mut(machine);
        (state.started_ns, state.recovered_ns) = (Some(cx.now_ns()), None);
        if state.launch != launch {
            state.launch = launch.clone();
            cx.reconfigure(NodeId(machine), |config| config.launch = launch);
        }
        true
    }

    /// Kills a process. The operator starts the machine again with the next look.
    fn restart(&mut self, cx: &mut Cx<'_>, machine: u64) {
        cx.kill(NodeId(machine));
        self.machine_mut(machine).held_until_ns.get_or_insert(cx.now_ns());
    }
}

/// The member whose folder a machine has shown last.
fn id_of(cx: &Cx<'_>, machine: u64) -> Option<NodeId> {
    cx.judge.roster.seat(machine).member.map(|(_, id)| id)
}
