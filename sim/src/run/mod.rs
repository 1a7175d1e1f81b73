//! One run: a plan in an arena, under all checkers, from the first boot to the verdict.
//!
//! ```text
//!  0                      safety                      + settle bound
//!  |---- faults, clients ----|---- healed, clients drain ----|
//!                            ^ everything ends               ^ all must be well before
//! ```
//!
//! In the safety phase the planned faults happen. Then every fault ends that is not permanent. Within a stated number
//! of election timeouts there must be a leader, a new commit, an outcome for every operation and equal replicas.
//! Without permanent faults this holds for all nodes, otherwise for a core of nodes that those faults leave alone. A
//! run without such a core ends at once.
//!
//! A run has one thread, and its plan is its only input. Not here: many runs and panics ([`crate::campaign`]). Read
//! next: [`Run`], then [`clients`], [`faults`], `phases`, [`finish`].

mod alarms;
mod audits;
pub mod clients;
mod crash;
mod databases;
pub(crate) mod disorder;
mod drills;
mod excluded;
pub mod faults;
mod judge;
mod phases;
pub(crate) mod record;
pub mod settings;

pub use self::clients::{live, subject};
pub use self::faults::atlas;
pub use self::judge::cluster;
pub use self::phases::{clique, finish};
pub use self::record::{tape, text};

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_checkers::violation::{Need, Property, Violation};
use squall_raft::applier::StateMachine;
use squall_raft::config::Config;
use squall_raft::membership::Configuration;
use squall_raft::message::Message;
use squall_raft::node::request::Request;
use squall_raft::node::{Node, NodeConfig};
use squall_raft::types::NodeId;

use self::alarms::AlarmToken;
use self::clients::{Client, ClientAction, ClientContext, HistoryOf, Sources, Totals};
use self::faults::actions::Outputs;
use self::faults::{Calm, Faults};
use self::finish::Outcome;
pub use self::judge::Judge;
use self::judge::marks::Marks;
use self::judge::releases::Releases;
use self::live::Live;
use self::phases::liveness::Tenure;
use self::phases::orders::OpenOrders;
use self::phases::renewal::Renewal;
use self::phases::safety::Lurking;
use self::phases::slips::Slips;
use self::phases::supervisor::Supervisor;
use self::settings::SettingsError;
use self::subject::Subject;
use crate::arena::{Arena, Watch};
#[expect(deprecated, reason = "it stays for those who use it")]
pub use crate::deprecated::orders;
use crate::entropy::Entropy;
use crate::plan::Plan;
use crate::scenario::Mark;
use crate::world::{ClientId, Observer, RequestHandle, Step, World, WorldEvent};

/// How long clients continue after the healing, in largest election timeouts. The upper limit is half of the settle time.
const WORK_AFTER_HEALING: u64 = 4;

/// The events that a run may need per virtual second. A run with more counts as stuck, however fast it executes.
const EVENTS_PER_SECOND_MAX: u64 = 4_000_000;

/// The events that may happen at one instant. With more, time does not advance.
const EVENTS_PER_INSTANT_MAX: u64 = 1_000_000;

/// Options of a run. None of them changes the trace hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// Turns checkers and marks on.
    pub checks: bool,
    /// The most configurations that the linearizability checker may explore. The limit is lower if more than 64
    /// operations are in flight on one key.
    pub search_max: u64,
    /// Keeps the clients' history as text, for [`Outcome::history`].
    pub history: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self { checks: true, search_max: 2_000_000, history: false }
    }
}

/// A run in progress. If the arena can be cloned, so can the run, and both copies continue identically.
#[derive(Clone)]
pub struct Run<S: Subject, A = World<Node<<S as Subject>::Machine>>> {
    plan: Arc<Plan>,
    subject: S,
    options: Options,
    arena: A,
    judge: Judge,
    faults: Faults,
    clients: Vec<Client<S>>,
    /// A reused buffer, empty between steps.
    actions: Vec<ClientAction>,
    history: HistoryOf<S>,
    sources: Option<Sources>,
    live: Option<Live<S::Model>>,
    totals: Totals,
    late: Vec<(ClientId, NodeId, Request)>,
    phase: Phase,
    /// The nodes that must make progress, in ascending order: every node, or the core in the liveness phase.
    core: Vec<NodeId>,
    /// The nodes that clients ask, in ascending order: the core, and a leader that has removed all of it.
    asked: Vec<NodeId>,
    /// By place in the plan: true for a fault that took effect, false for one that the atlas forbade or a node refused.
    tried: BTreeMap<u32, bool>,
    lurking: Vec<Lurking>,
    open_orders: OpenOrders,
    slips: Slips<S::Machine>,
    /// The time at which each mark of `never` was reached.
    excluded_at_ns: BTreeMap<Mark, u64>,
    /// Restarts nodes that halted.
    supervisor: Supervisor,
    /// Members that have lost their disk and do not vote yet.
    lost: BTreeMap<u64, Renewal>,
    /// Copies of databases, which their nodes have not opened yet.
    databases: BTreeMap<NodeId, S::Machine>,
    /// The members that each node knew last; empty if they never changed.
    members: BTreeMap<NodeId, Configuration>,
    /// The tenure of the leader that a quorum follows, in the liveness phase.
    tenure: Option<Tenure>,
    /// The end of the safety phase.
    healed_at_ns: u64,
    /// The commit index that the time limit of the liveness phase allows for.
    backlog: u64,
    /// From this time on nothing disturbs the cluster, not even late duplicates.
    quiet_at_ns: u64,
    instant: (u64, u64),
    audit_turn: audits::Turn,
    /// The settings of each node, for drills.
    configs: BTreeMap<NodeId, Config>,
    /// The number of drills so far.
    drills: u32,
    /// The steps of the nodes' logs so far, for drills.
    steps: drills::Steps,
    ended: Option<Ending>,
    /// The marks before the last leader was killed. Later ones do not count.
    marks_before_silence: Option<Marks>,
    /// The time of the answer for which the clients' history has no place.
    wrong_at_ns: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Faults happen.
    Safety,
    /// All is healed; clients still begin operations. Holds the commit index at the healing.
    Healed { commit_index: u64 },
    /// Clients begin no more operations.
    Draining { commit_index: u64 },
    /// A new leader after this term gets one last request.
    Silent { commit_index: u64, after_term: u64, asked: bool },
}

/// The reason why a run is over.
#[derive(Clone, Debug)]
pub(crate) enum Ending {
    /// Every demand of the liveness phase is met.
    Settled,
    /// The permanent faults leave no core, so no progress can be demanded.
    Unavailable,
    /// A property is violated.
    Violated(Box<Violation>),
}

/// Passes events to the run's own observer and to a second one. The second one is a trait object, so that a run is
/// compiled only once for each arena.
struct Both<'a, M: StateMachine> {
    judge: &'a mut Judge,
    other: &'a mut dyn Observer<Node<M>>,
    is_watched: bool,
}

impl<'a, M: StateMachine> Both<'a, M> {
    #[inline]
    fn of(judge: &'a mut Judge, other: &'a mut dyn Observer<Node<M>>) -> Self {
        let is_watched = other.wants_events();
        Self { judge, other, is_watched }
    }

    /// The event is copied here, so that it takes no memory if nobody watches.
    #[inline(always)]
    fn tell_other(&mut self, at_ns: u64, number: u64, event: &WorldEvent<'_, Node<M>>) {
        if self.is_watched {
            self.other.event(at_ns, number, *event);
        }
    }
}

impl<M: StateMachine> Observer<Node<M>> for Both<'_, M> {
    /// Always inlined, as the judge's own dispatch is.
    #[inline(always)]
    fn event(&mut self, at_ns: u64, number: u64, event: WorldEvent<'_, Node<M>>) {
        self.judge.event(at_ns, number, event);
        if let Some(step) = faults::snapshots::step(&event) {
            self.judge.happened.push(step);
        }
        self.tell_other(at_ns, number, &event);
    }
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
        let entropy = Entropy::new(plan.seed);
        let mut nodes = Vec::new();
        for node in 1..=plan.nodes {
            let mut raft = settings::engine(&plan, node)?;
            change(node, &mut raft);
            nodes.push((NodeId(node), NodeConfig { raft, machine: databases::empty(&plan, &subject) }));
        }
        let mut outputs = Outputs::default();
        let faults =
            Faults::new(Arc::new(plan.faults.clone()), entropy, calm(&plan), plan.safety.0, &mut outputs).without(A::CANNOT);
        let disks = options.checks && A::PROVIDES.contains(&Need::GhostDisks);
        let triggers = faults.waits_for_events();
        let follows_log = subject.log_judge().is_some();
        let watch = Watch { checks: options.checks, disks, triggers, commands: options.history || follows_log };
        let client = |position| {
            let client = Client::new(Arc::clone(&plan), position);
            let of_cluster = A::HAS_CLUSTER_CLIENT && settings::uses_cluster_client(&plan, client.id());
            client.through_cluster_client(of_cluster)
        };
        let clients = (0..plan.clients.len()).map(client).collect();
        let mut run = Self {
            configs: nodes.iter().map(|(node, config)| (*node, config.raft.clone())).collect(),
            drills: 0,
            steps: drills::Steps::default(),
            arena: A::new(entropy, nodes, settings::world(&plan)),
            judge: Judge::new(&plan, watch),
            faults,
            clients,
            actions: Vec::new(),
            history: HistoryOf::<S>::default(),
            sources: watch.commands.then(Sources::default),
            live: (options.checks && !follows_log && A::PROVIDES.contains(&Need::ClientHistory))
                .then(|| Live::new(subject.model(), options.search_max)),
            totals: Totals::default(),
            late: Vec::new(),
            phase: Phase::Safety,
            core: (1..=plan.nodes).map(NodeId).collect(),
            asked: (1..=plan.nodes).map(NodeId).collect(),
            tried: BTreeMap::new(),
            lurking: Vec::new(),
            open_orders: OpenOrders::default(),
            slips: Slips::new(&plan),
            excluded_at_ns: BTreeMap::new(),
            supervisor: Supervisor::new(entropy),
            lost: BTreeMap::new(),
            databases: BTreeMap::new(),
            members: BTreeMap::new(),
            tenure: None,
            healed_at_ns: 0,
            backlog: 0,
            quiet_at_ns: u64::MAX,
            instant: (0, 0),
            audit_turn: audits::Turn::default(),
            ended: None,
            marks_before_silence: None,
            wrong_at_ns: None,
            plan,
            subject,
            options,
        };
        run.arena.watched(watch);
        run.arena.limit_driver(settings::driver(&run.plan));
        if A::HAS_CLUSTER_CLIENT {
            run.judge.releases = Releases::of(settings::driver(&run.plan));
        } else {
            run.faults.ignores(run.plan.engine.changed_in_driver());
        }
        run.arena.measure(Message::payload_bytes);
        run.begin(outputs, observer);
        Ok(run)
    }

    fn begin(&mut self, outputs: Outputs, observer: &mut dyn Observer<Node<S::Machine>>) {
        let plan = Arc::clone(&self.plan);
        let mut both = Both::of(&mut self.judge, observer);
        for clock in &plan.clocks {
            let Some(node) = clock.node() else { continue };
            self.arena.set_clock_offset(NodeId(node), clock.offset.0, &mut both);
            self.arena.set_clock_rate(NodeId(node), clock.rate_ppm, &mut both);
        }
        for node in 1..=plan.nodes {
            self.start_node(node, observer);
        }
        let mut both = Both::of(&mut self.judge, observer);
        self.arena.wake_at(plan.safety.0, AlarmToken::SafetyEnds.pack(), &mut both);
        self.obey(outputs, observer);
        self.back_up(observer);
        for client in disorder::start_order(self.clients.len()) {
            self.with_client(client, observer, |client, context| client.start(context));
        }
        observer.stepped(self.arena.now(), self.arena.events(), &self.arena);
    }

    /// Virtual time since the start.
    #[must_use]
    pub fn now_ns(&self) -> u64 {
        self.arena.now()
    }

    /// True if the run is over.
    #[must_use]
    pub const fn is_over(&self) -> bool {
        self.ended.is_some()
    }

    /// The arena as it is now.
    #[must_use]
    pub const fn arena(&self) -> &A {
        &self.arena
    }

    /// By place in the plan: true for a fault that took effect, false for one that the atlas forbade or a node refused.
    #[must_use]
    pub const fn tried(&self) -> &BTreeMap<u32, bool> {
        &self.tried
    }

    /// Runs to the end and judges it.
    pub fn finish(self, observer: &mut dyn Observer<Node<S::Machine>>) -> Outcome {
        self.finish_with_time(observer).0
    }

    /// As [`Self::finish`]. Also returns the time of a wrong answer to a client.
    pub(crate) fn finish_with_time(mut self, observer: &mut dyn Observer<Node<S::Machine>>) -> (Outcome, Option<u64>) {
        while self.ended.is_none() {
            self.step(observer);
        }
        finish::judge(self)
    }

    /// Carries out one event of the arena and everything that follows from it.
    pub fn step(&mut self, observer: &mut dyn Observer<Node<S::Machine>>) {
        let step = self.arena.step(&mut Both::of(&mut self.judge, observer));
        // Before the run acts, because the judge has seen everything that the nodes did until now.
        if self.options.checks && (self.arena.events() >= self.audit_turn.due || !self.judge.to_audit.is_empty()) {
            self.audit_nodes();
        }
        if self.judge.disk_ops.as_ref().is_some_and(|ops| !ops.is_empty()) {
            self.drill_outages();
        }
        match step {
            Step::Internal => {}
            Step::AtDiskOp { node, nth } => self.at_disk_op(node, nth, observer),
            Step::Idle => self.stuck("nothing is left to happen".into()),
            Step::External { token } => self.on_token(token, observer),
            Step::Reply { client, handle, from, reply } => {
                if (client, handle) == (ClientId(0), RequestHandle(0)) {
                    self.order_answered(from, &reply);
                }
                self.with_client(client.0 as usize, observer, |client, context| client.on_reply(handle.0, from, reply, context));
            }
        }
        if !self.judge.regrouped.is_empty() {
            self.follow_members();
        }
        if !self.judge.saved.is_empty() {
            self.look_at_snapshots();
        }
        if self.options.checks && self.arena.now() >= self.judge.outages.due_ns {
            self.judge_outage();
        }
        self.fire_triggers(observer);
        if let Some(violation) = self.judge.violation.take().or_else(|| self.arena.violation()) {
            self.ended = Some(Ending::Violated(violation));
        }
        if !self.judge.halted.is_empty() {
            for gave_up in std::mem::take(&mut self.judge.halted) {
                self.halted(&gave_up, observer);
            }
        }
        if !self.judge.recovered.is_empty() {
            for node in std::mem::take(&mut self.judge.recovered) {
                self.came_up(node, observer);
            }
            self.judge_comebacks();
        }
        self.check_budget();
        if !self.plan.never.is_empty() {
            self.watch_excluded();
        }
        if self.ended.is_some() {
            self.settle_lurking(|_| true);
            self.settle_orders();
        }
        observer.stepped(self.arena.now(), self.arena.events(), &self.arena);
    }

    fn stuck(&mut self, why: String) {
        self.ended.get_or_insert_with(|| Ending::Violated(Violation::new(Property::Stuck, why)));
    }

    fn check_budget(&mut self) {
        let (now_ns, events) = (self.arena.now(), self.arena.events());
        if self.instant.0 != now_ns {
            self.instant = (now_ns, events);
        }
        let at_this_instant = events - self.instant.1;
        let budget = EVENTS_PER_INSTANT_MAX + now_ns / 1_000 * (EVENTS_PER_SECOND_MAX / 1_000_000);
        if at_this_instant > EVENTS_PER_INSTANT_MAX {
            self.stuck(format!("{at_this_instant} events at {now_ns} ns, and time does not advance"));
        } else if events > budget {
            self.stuck(format!("{events} events until {now_ns} ns, more than the budget of {budget}"));
        }
    }

    fn on_token(&mut self, word: u64, observer: &mut dyn Observer<Node<S::Machine>>) {
        match AlarmToken::unpack(word) {
            Some(AlarmToken::Client { client, generation }) => {
                self.with_client(client as usize, observer, |client, context| client.on_wake(generation, context));
            }
            Some(AlarmToken::Reminder(client)) => self.with_client(client as usize, observer, Client::on_reminder),
            Some(AlarmToken::Fault(what)) => {
                let mut outputs = Outputs::default();
                self.faults.on_alarm(self.arena.now(), what, &self.judge.cluster, &mut outputs);
                self.obey(outputs, observer);
            }
            Some(AlarmToken::Late(i)) => self.send_late(i, observer),
            Some(AlarmToken::Supervisor(node)) => self.start_if_down(node, observer),
            Some(AlarmToken::Backup) => self.back_up(observer),
            Some(AlarmToken::Renewal(node)) => self.renew(node, observer),
            // The phase may have ended early, see `Run::end_safety_phase`.
            Some(AlarmToken::SafetyEnds) if self.phase == Phase::Safety => self.heal(observer),
            Some(AlarmToken::WorkEnds) => {
                if let Phase::Healed { commit_index } = self.phase {
                    self.phase = Phase::Draining { commit_index };
                }
            }
            Some(AlarmToken::Poll) => {
                self.mark_left_behind();
                self.poll(observer);
            }
            Some(AlarmToken::SafetyEnds) | None => {}
        }
    }

    fn wake(&mut self, at_ns: u64, token: AlarmToken, observer: &mut dyn Observer<Node<S::Machine>>) {
        self.arena.wake_at(at_ns, token.pack(), &mut Both::of(&mut self.judge, observer));
    }
}

/// Clients.
impl<S: Subject, A: Arena<Node<S::Machine>>> Run<S, A> {
    fn with_client(
        &mut self,
        position: usize,
        observer: &mut dyn Observer<Node<S::Machine>>,
        call: impl FnOnce(&mut Client<S>, &mut ClientContext<'_, S>),
    ) {
        let Some(client) = self.clients.get_mut(position) else {
            return;
        };
        let mut actions = std::mem::take(&mut self.actions);
        let mut context = ClientContext {
            now_ns: self.arena.now(),
            open: !matches!(self.phase, Phase::Draining { .. } | Phase::Silent { .. }),
            may_give_up: self.phase == Phase::Safety,
            nodes: &self.asked,
            subject: &self.subject,
            history: &mut self.history,
            sources: self.sources.as_mut(),
            live: self.live.as_mut(),
            totals: &mut self.totals,
            wishes: &mut actions,
        };
        call(client, &mut context);
        let id = ClientId(u32::try_from(position).unwrap_or(u32::MAX));
        for action in actions.drain(..) {
            self.grant(id, action, observer);
        }
        self.actions = actions;
        if self.totals.in_flight == 0 {
            self.judge_so_far();
        }
    }

    /// Judges the history so far. It is called when no operation is in flight.
    fn judge_so_far(&mut self) {
        let Some(live) = self.live.as_mut().filter(|live| live.has_news()) else { return };
        if live.verdict() == Some(false) {
            match finish::linearizability(self) {
                Some((violation, wrong_at_ns)) => {
                    self.wrong_at_ns = wrong_at_ns;
                    self.ended = Some(Ending::Violated(violation));
                }
                // The search over the whole history treats events of one instant as concurrent, and its verdict counts.
                None => self.live = None,
            }
        }
    }

    fn grant(&mut self, client: ClientId, action: ClientAction, observer: &mut dyn Observer<Node<S::Machine>>) {
        match action {
            ClientAction::Send { to, handle, request } => {
                let mut both = Both::of(&mut self.judge, observer);
                self.arena.request(client, RequestHandle(handle), to, request, &mut both);
            }
            ClientAction::SendToCluster { handle, request, patience_ns } => {
                let mut both = Both::of(&mut self.judge, observer);
                self.arena.request_of_cluster(client, RequestHandle(handle), request, patience_ns, &mut both);
            }
            ClientAction::Wake { at_ns, generation } => {
                self.wake(at_ns, AlarmToken::Client { client: client.0, generation }, observer)
            }
            ClientAction::Remind { at_ns } => self.wake(at_ns, AlarmToken::Reminder(client.0), observer),
            ClientAction::Accuse { found } => {
                self.ended.get_or_insert_with(|| Ending::Violated(Violation::new(Property::Linearizability, found)));
            }
            ClientAction::LostSession { unused_ns } => self.judge_lost_session(unused_ns),
            ClientAction::SendLate { at_ns, to, request } => {
                let i = u32::try_from(self.late.len()).unwrap_or(u32::MAX);
                if let Request::Command { session, sequence, .. } = &request {
                    self.judge.marks.sent_late(session.0, *sequence);
                }
                self.late.push((client, to, request));
                self.wake(at_ns, AlarmToken::Late(i), observer);
            }
        }
    }

    /// Judges the end of a session. It needs a full table, or enough time without a command.
    #[cold]
    fn judge_lost_session(&mut self, unused_ns: u64) {
        let (expiry_ns, sessions_max) = (self.plan.engine.session_expiry.0, self.plan.engine.limits.sessions_max);
        let may_be_full = self.judge.registrations_max() > sessions_max;
        let may_be_old = expiry_ns > 0 && self.judge.led_ns_max(unused_ns) >= expiry_ns;
        if self.options.checks && !may_be_full && !may_be_old {
            let found = format!("found a session closed at most {unused_ns} ns after its last command, and there is room for it");
            self.ended.get_or_insert_with(|| Ending::Violated(Violation::new(Property::ExactlyOnce, found)));
        }
    }

    /// Sends a late duplicate of a finished request. No client waits for handle 0.
    fn send_late(&mut self, i: u32, observer: &mut dyn Observer<Node<S::Machine>>) {
        // Each duplicate is an entry of the log, and replicas can only become equal when no more entries come.
        if self.arena.now() >= self.quiet_at_ns {
            return;
        }
        if let Some((client, to, request)) = self.late.get(i as usize).cloned() {
            let to = self.judge.cluster.leader().map_or(to, NodeId);
            let mut both = Both::of(&mut self.judge, observer);
            self.arena.request(client, RequestHandle(0), to, request, &mut both);
        }
    }
}

pub(crate) fn calm(plan: &Plan) -> Calm {
    let rates_ppm = plan.clocks.iter().filter_map(|clock| Some((clock.node()?, clock.rate_ppm))).collect();
    Calm { network: plan.network, fsync: plan.disk.fsync, rates_ppm }
}
