//! One run: a plan in an arena, under all checkers, from the first boot to the verdict.
//!
//! ```text
//!  0                      safety                      + settle bound
//!  |---- faults, clients ----|---- healed, clients drain ----|
//!                            ^ everything ends               ^ all must be well before
//! ```
//!
//! In the safety phase the planned faults happen. Then every fault ends that is not permanent.
//! Within a stated number of election timeouts there must be a leader, a new commit, an outcome for
//! every operation and equal replicas. Without permanent faults this holds for all nodes, otherwise
//! for a *healthy quorum*, which those faults leave alone. A run without one
//! ends at once.
//!
//! A run has one thread, and its plan is its only input. It is the same for every system under
//! test.
//!
//! Not here: many runs and panics ([`crate::runner`]). Read next: [`Run`], then [`clients`],
//! [`faults`], `phases`, [`finish`]. A system sees only `context`.

#[doc(hidden)]
pub mod account;
mod alarms;
pub mod clients;
#[doc(hidden)]
pub mod context;
mod crash;
#[doc(hidden)]
pub mod disorder;
mod excluded;
pub mod faults;
#[doc(hidden)]
pub mod options;
pub(crate) mod phases;
#[doc(hidden)]
pub mod record;
pub mod settings;
#[doc(hidden)]
pub mod sight;
mod tried;

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_checkers::violation::{Need, Property, Violation};
use squall_raft::process::Process;
use squall_raft::types::NodeId;

use self::alarms::AlarmToken;
use self::clients::all::Clients;
use self::clients::{Client, ClientAction, ClientContext, Sources};
pub use self::clients::{live, subject};
use self::faults::actions::Outputs;
pub use self::faults::atlas;
use self::faults::{Calm, Faults};
use self::finish::Outcome;
use self::live::Live;
use self::options::How;
pub use self::options::Options;
use self::phases::liveness::Healing;
use self::phases::supervisor::Supervisor;
pub use self::phases::{clique, finish};
pub use self::record::{tape, text};
use self::settings::SettingsError;
use self::sight::Sight;
pub use self::sight::cluster;
use self::tried::Tried;
use crate::arena::{Arena, Watch};
#[expect(deprecated, reason = "it stays for those who use it")]
pub use crate::deprecated::orders;
use crate::entropy::Entropy;
use crate::plan::Plan;
use crate::scenario::Mark;
use crate::system::{
    Abilities, Caught, Described, Hooks, Judging, Notice, RequestOf, Setup, System, Watcher,
};
pub use crate::systems::engine::judge::Judge;
use crate::world::{ClientId, Observer, RequestHandle, Step, World, WorldEvent};

/// How long clients continue after the healing, in largest election timeouts. The upper limit is
/// half of the settle time.
const WORK_AFTER_HEALING: u64 = 4;

/// The events that a run may need per virtual second. A run with more counts as stuck, however fast
/// it executes.
const EVENTS_PER_SECOND_MAX: u64 = 4_000_000;

/// The events that may happen at one instant. With more, time does not advance.
const EVENTS_PER_INSTANT_MAX: u64 = 1_000_000;

/// The client and the handle of the requests that a system sends by itself.
const OPERATOR: (ClientId, RequestHandle) = (ClientId(0), RequestHandle(0));

/// A run in progress. If the arena can be cloned, so can the run, and both copies continue
/// identically.
///
/// `S` is the system under test, such as a [`Subject`](crate::run::subject::Subject).
#[derive(Clone)]
pub struct Run<S: System, A = World<<S as System>::Process>> {
    plan: Arc<Plan>,
    system: S,
    hooks: S::Hooks,
    options: Options,
    arena: A,
    judge: S::Judge,
    faults: Faults,
    tried: Tried,
    clients: Clients<S>,
    /// A reused buffer, empty between steps.
    actions: Vec<ClientAction<RequestOf<S>>>,
    /// Finished requests that are sent once more, as a slow network would.
    late: Vec<(ClientId, NodeId, RequestOf<S>)>,
    phase: Phase,
    healing: Healing,
    /// The time at which each mark of `never` was reached.
    excluded_at_ns: BTreeMap<Mark, u64>,
    /// Restarts nodes that halted.
    supervisor: Supervisor,
    /// Set if a fault of the plan has the target `Spare`. Other runs save the look at all disks.
    hits_spare: bool,
    /// The present virtual time, and the number of events when it began.
    instant: (u64, u64),
    ended: Option<Ending>,
    /// The time of the answer for which the clients' history has no place.
    wrong_at_ns: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Faults happen.
    Safety,
    /// All is healed; clients still begin operations.
    Healed,
    /// Clients begin no more operations.
    Draining,
}

/// The reason why a run is over.
#[derive(Clone, Debug)]
enum Ending {
    /// Every demand of the liveness phase is met.
    Settled,
    /// The permanent faults leave no healthy quorum, so no progress can be demanded.
    Unavailable,
    /// A property is violated.
    Violated(Box<Caught>),
}

impl Ending {
    fn found_by(check: &str, violation: Box<Violation>) -> Self {
        Self::Violated(Caught::by(check, violation))
    }
}

/// Passes events to the run's own observer and to a second one. The second one is a trait object,
/// so that a run is compiled only once for each arena.
struct Both<'a, P, J> {
    judge: &'a mut J,
    other: &'a mut dyn Observer<P>,
    is_watched: bool,
}

impl<'a, P: Process, J> Both<'a, P, J> {
    #[inline]
    pub fn of(judge: &'a mut J, other: &'a mut dyn Observer<P>) -> Self {
        let is_watched = other.wants_events();
        Self { judge, other, is_watched }
    }

    /// The event is copied here, so that it takes no memory if nobody watches.
    #[inline(always)]
    fn notify_watcher(&mut self, at_ns: u64, number: u64, event: &WorldEvent<'_, P>) {
        if self.is_watched {
            self.other.event(at_ns, number, *event);
        }
    }
}

impl<P: Process, J: Observer<P>> Observer<P> for Both<'_, P, J> {
    /// Always inlined, as the judge's own dispatch is.
    #[inline(always)]
    fn event(&mut self, at_ns: u64, number: u64, event: WorldEvent<'_, P>) {
        self.judge.event(at_ns, number, event);
        self.notify_watcher(at_ns, number, &event);
    }
}

impl<S: System, A: Arena<S::Process>> Run<S, A> {
    /// Boots a run of a system.
    ///
    /// # Errors
    /// If the system rejects the plan's settings.
    #[inline(never)]
    pub(crate) fn boot(
        plan: Arc<Plan>,
        system: &S,
        how: How,
        observer: &mut Watcher<'_, S>,
    ) -> Result<Self, SettingsError> {
        let system = system.for_run(&plan);
        let setup = system.set_up(plan, how, Abilities::of::<_, A>())?;
        Ok(Self::assemble(system, setup, how.options, observer))
    }

    /// Puts a run together, and begins it.
    #[inline(never)]
    pub(crate) fn assemble(
        system: S,
        setup: Setup<S>,
        options: Options,
        observer: &mut Watcher<'_, S>,
    ) -> Self {
        let Setup { plan, hooks, judge, nodes, settings, driver, cluster_clients, .. } = setup;
        let Setup { cannot, ignored, .. } = setup;

        let (entropy, mut outputs) = (Entropy::new(plan.seed), Outputs::default());
        let faults = Faults::new(
            Arc::new(plan.faults.clone()),
            entropy,
            calm(&plan),
            plan.safety.0,
            &mut outputs,
        );
        let mut faults = faults.without(A::CANNOT).without(&cannot);
        faults.ignores(ignored);

        // A check runs only if the arena provides the observations that it needs.
        let (checks, spec) = (options.checks, system.spec());
        let disks = checks && A::PROVIDES.contains(&Need::GhostDisks);
        let watch = Watch {
            checks,
            disks,
            triggers: faults.waits_for_events(),
            commands: options.history || spec.is_none(),
        };
        let spec = spec.filter(|_| checks && A::PROVIDES.contains(&Need::ClientHistory));
        let live = spec.map(|spec| Live::new(spec, options.search_max));

        let mut run = Self {
            arena: A::new(entropy, nodes, settings),
            judge: judge(&hooks, &plan, watch),
            faults,
            tried: Tried::default(),
            clients: Clients::new(
                &plan,
                &cluster_clients,
                watch.commands.then(Sources::default),
                live,
            ),
            actions: Vec::new(),
            late: Vec::new(),
            phase: Phase::Safety,
            healing: Healing::new(plan.nodes),
            excluded_at_ns: BTreeMap::new(),
            supervisor: Supervisor::new(entropy),
            hits_spare: plan.faults.iter().any(|fault| fault.what.hits_spare()),
            instant: (0, 0),
            ended: None,
            wrong_at_ns: None,
            plan,
            system,
            hooks,
            options,
        };

        run.arena.watched(watch);
        run.arena.measure(S::Process::payload_bytes);
        if let Some(limits) = driver {
            run.arena.limit_driver(limits);
        }
        run.begin(outputs, observer);
        run
    }

    /// Boots every node and sets the first alarms.
    fn begin(&mut self, outputs: Outputs, observer: &mut Watcher<'_, S>) {
        let mut both = Both::of(&mut self.judge, observer);
        for clock in &self.plan.clocks {
            let Some(node) = clock.node() else { continue };
            self.arena.set_clock_offset(NodeId(node), clock.offset.0, &mut both);
            self.arena.set_clock_rate(NodeId(node), clock.rate_ppm, &mut both);
        }

        if S::HAS_OUTSIDE {
            self.arena.start(NodeId(self.plan.nodes + 1), &mut both);
        }
        for node in 1..=self.plan.nodes {
            self.start_node(node, observer);
        }

        self.wake(self.plan.safety.0, AlarmToken::SafetyEnds, observer);
        self.inject(outputs, observer);
        self.notify(Notice::Began, observer);

        for client in disorder::start_order(self.plan.clients.len()) {
            self.with_client(client, observer, |client, context| client.start(context));
        }
        observer.stepped(self.arena.now(), self.arena.events(), &self.arena);
    }

    #[inline]
    fn sight(&self) -> &Sight {
        self.judge.sight()
    }

    #[inline]
    fn sight_mut(&mut self) -> &mut Sight {
        self.judge.sight_mut()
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

    /// The arena and the judge, for tests that inject a bug which no fault explains.
    #[doc(hidden)]
    pub const fn tamper(&mut self) -> (&mut A, &mut S::Judge) {
        (&mut self.arena, &mut self.judge)
    }

    /// Gives the arena up, for tests that continue without the run.
    #[cfg(all(test, madsim))]
    pub(crate) fn into_arena(self) -> A {
        self.arena
    }

    /// By place in the plan: true for a fault that took effect, false for one that the atlas
    /// forbade or a node refused.
    #[must_use]
    pub const fn tried(&self) -> &BTreeMap<u32, bool> {
        self.tried.by_fault()
    }

    /// Runs to the end and judges it.
    pub fn finish(self, observer: &mut Watcher<'_, S>) -> Outcome {
        self.finish_with_cause(observer).outcome
    }

    /// As [`Self::finish`]. Also returns the cause and the time of a violation.
    pub(crate) fn finish_with_cause(mut self, observer: &mut Watcher<'_, S>) -> finish::Finished {
        while self.ended.is_none() {
            self.step(observer);
        }
        self.into_outcome()
    }

    /// Carries out one event of the arena and everything that follows from it.
    #[inline(never)]
    pub fn step(&mut self, observer: &mut Watcher<'_, S>) {
        // The judge sees each event while it happens. Only alarms and replies come back here.
        let step = self.arena.step(&mut Both::of(&mut self.judge, observer));
        if self.are_hooks_due() {
            self.notify(Notice::Stepped, observer);
        }

        match step {
            Step::Internal => {}
            Step::AtDiskOp { node, nth } => self.at_disk_op(node, nth, observer),
            Step::Idle => self.stuck("nothing is left to happen".into()),
            Step::External { token } => self.on_alarm(token, observer),
            Step::Reply { client, handle, from, reply } => {
                if (client, handle) == OPERATOR {
                    self.notify(Notice::Answered(from, &reply), observer);
                }
                self.with_client(client.0 as usize, observer, |client, context| {
                    client.on_reply(handle.0, from, reply, context)
                });
            }
        }

        if self.are_hooks_due() {
            self.notify(Notice::Acted, observer);
        }
        self.fire_triggers(observer);

        let of_arena =
            |arena: &mut A| arena.violation().map(|violation| Caught::by("driver", violation));
        if let Some(violation) =
            self.sight_mut().violation.take().or_else(|| of_arena(&mut self.arena))
        {
            self.ended = Some(Ending::Violated(violation));
        }

        let needs_supervisor =
            !self.sight().halted.is_empty() || !self.sight().recovered.is_empty();
        if needs_supervisor {
            self.supervise(observer);
        }
        self.check_budget();
        if !self.plan.never.is_empty() {
            self.watch_excluded();
        }

        if self.ended.is_some() {
            self.tried.settle(None, &self.judge.sight().disks);
            self.notify(Notice::Ended, observer);
        }
        observer.stepped(self.arena.now(), self.arena.events(), &self.arena);
    }

    #[inline]
    fn are_hooks_due(&self) -> bool {
        self.hooks.is_due(&self.judge, self.arena.now(), self.arena.events())
    }

    /// Ends the run with a violation that a check has found, unless it is over.
    fn fail(&mut self, check: &str, violation: Box<Violation>) {
        self.ended.get_or_insert_with(|| Ending::found_by(check, violation));
    }

    fn stuck(&mut self, why: String) {
        self.ended.get_or_insert_with(|| Ending::Violated(Caught::new(Property::Stuck, why)));
    }

    fn check_budget(&mut self) {
        let (now_ns, events) = (self.arena.now(), self.arena.events());
        if self.instant.0 != now_ns {
            self.instant = (now_ns, events);
        }

        let at_this_instant = events - self.instant.1;
        let budget = EVENTS_PER_INSTANT_MAX + now_ns / 1_000 * (EVENTS_PER_SECOND_MAX / 1_000_000);
        if at_this_instant > EVENTS_PER_INSTANT_MAX {
            self.stuck(format!(
                "{at_this_instant} events at {now_ns} ns, and time does not advance"
            ));
        } else if events > budget {
            self.stuck(format!(
                "{events} events until {now_ns} ns, more than the budget of {budget}"
            ));
        }
    }

    fn on_alarm(&mut self, word: u64, observer: &mut Watcher<'_, S>) {
        match AlarmToken::unpack(word) {
            Some(AlarmToken::Client { client, generation }) => {
                self.with_client(client as usize, observer, |client, context| {
                    client.on_wake(generation, context)
                });
            }
            Some(AlarmToken::Reminder(client)) => {
                self.with_client(client as usize, observer, Client::on_reminder)
            }
            Some(AlarmToken::Fault(what)) => {
                self.find_spare_nodes(what);
                let mut outputs = Outputs::default();
                self.faults.on_alarm(
                    self.arena.now(),
                    what,
                    &self.judge.sight().cluster,
                    &mut outputs,
                );
                self.inject(outputs, observer);
            }
            Some(AlarmToken::Late(i)) => self.send_late(i, observer),
            Some(AlarmToken::Supervisor(node)) => self.start_if_down(node, observer),
            Some(AlarmToken::OfSystem { kind, number }) => {
                self.notify(Notice::Alarm(kind, number), observer)
            }
            // The phase may have ended early, see `Run::end_safety_phase`.
            Some(AlarmToken::SafetyEnds) if self.phase == Phase::Safety => self.heal(observer),
            Some(AlarmToken::WorkEnds) => self.end_work(observer),
            Some(AlarmToken::Poll) => self.poll(observer),
            Some(AlarmToken::SafetyEnds) | None => {}
        }
    }

    fn wake(&mut self, at_ns: u64, token: AlarmToken, observer: &mut Watcher<'_, S>) {
        self.arena.wake_at(at_ns, token.pack(), &mut Both::of(&mut self.judge, observer));
    }
}

/// Clients.
impl<S: System, A: Arena<S::Process>> Run<S, A> {
    fn with_client(
        &mut self,
        position: usize,
        observer: &mut Watcher<'_, S>,
        call: impl FnOnce(&mut Client<S>, &mut ClientContext<'_, S>),
    ) {
        let (clients, mut context) =
            self.clients.lend(&self.system, self.arena.now(), self.phase, &mut self.actions);
        let Some(client) = clients.get_mut(position) else { return };
        call(client, &mut context);

        let mut actions = std::mem::take(&mut self.actions);
        let id = ClientId(u32::try_from(position).unwrap_or(u32::MAX));
        for action in actions.drain(..) {
            self.perform_client_action(id, action, observer);
        }
        self.actions = actions;

        if self.clients.totals().in_flight == 0 {
            self.judge_so_far();
        }
    }

    /// Judges the history so far. It is called when no operation is in flight.
    fn judge_so_far(&mut self) {
        let Some(live) = self.clients.live.as_mut().filter(|live| live.has_news()) else { return };
        if live.verdict() == Some(false) {
            match self.judge_history() {
                Some(wrong) => self.ended = Some(Ending::Violated(self.in_history(wrong))),
                // The search over the whole history treats events of one instant as concurrent, and
                // its verdict counts.
                None => self.clients.live = None,
            }
        }
    }

    fn perform_client_action(
        &mut self,
        client: ClientId,
        action: ClientAction<RequestOf<S>>,
        observer: &mut Watcher<'_, S>,
    ) {
        match action {
            ClientAction::Send { to, handle, request } => {
                let mut both = Both::of(&mut self.judge, observer);
                self.arena.request(client, RequestHandle(handle), to, request, &mut both);
            }
            ClientAction::SendToCluster { handle, request, patience_ns } => {
                let mut both = Both::of(&mut self.judge, observer);
                self.arena.request_of_cluster(
                    client,
                    RequestHandle(handle),
                    request,
                    patience_ns,
                    &mut both,
                );
            }
            ClientAction::Wake { at_ns, generation } => {
                self.wake(at_ns, AlarmToken::Client { client: client.0, generation }, observer)
            }
            ClientAction::Remind { at_ns } => {
                self.wake(at_ns, AlarmToken::Reminder(client.0), observer)
            }
            ClientAction::Accuse { found } => {
                self.fail("answers", Violation::new(Property::Linearizability, found))
            }
            ClientAction::LostSession { .. } => self.notify(Notice::ClientActs(&action), observer),
            ClientAction::SendLate { at_ns, to, ref request } => {
                self.notify(Notice::ClientActs(&action), observer);
                let i = u32::try_from(self.late.len()).unwrap_or(u32::MAX);
                self.late.push((client, to, request.clone()));
                self.wake(at_ns, AlarmToken::Late(i), observer);
            }
        }
    }

    /// Sends a late duplicate of a finished request. No client waits for handle 0.
    fn send_late(&mut self, i: u32, observer: &mut Watcher<'_, S>) {
        // Each duplicate is an entry of the log, and replicas can only become equal when no more
        // entries come.
        let is_quiet_healing = self.phase != Phase::Safety && self.healing.quiet.is_some();
        if is_quiet_healing || self.arena.now() >= self.healing.quiet_at_ns {
            return;
        }

        if let Some((client, to, request)) = self.late.get(i as usize).cloned() {
            let to = self.sight().cluster.leader().map_or(to, NodeId);
            let mut both = Both::of(&mut self.judge, observer);
            self.arena.request(client, RequestHandle(0), to, request, &mut both);
        }
    }
}

fn calm(plan: &Plan) -> Calm {
    let rates_ppm =
        plan.clocks.iter().filter_map(|clock| Some((clock.node()?, clock.rate_ppm))).collect();
    Calm { network: plan.network, fsync: plan.disk.fsync, rates_ppm }
}
