//! Programs in a run: their starts, the faults that only they can carry out, and the progress that
//! they owe after the healing.
//!
//! The plan's clients only say how many there are. Not here: verdicts on single events (`judge`).

use core::net::Ipv4Addr;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use squall_checkers::model::kv::{Input, Kv, Output};
use squall_checkers::violation::{Property, Violation};
use squall_core::disk::Disk;
use squall_core::disk::mount::{Note, TICK_NS};
use squall_core::network::LinkWeather;
use squall_core::run::account::{Account, NO_ANSWER};
use squall_core::run::clients::{ClientContext, Totals};
use squall_core::run::record::course::Called;
use squall_core::run::settings::{self, SettingsError};
use squall_core::system::{
    Abilities, Asked, Begin, Caller, Clients, Context, Hooks, Next, Notice, Proposal, Setup, Sight,
    Standing, System, SystemKind, Turn, WrongAnswer,
};
use squall_core::world::Settings;
use squall_entropy::v1::mix;
use squall_linux::{Config, Image, Machine, Request, Workload};
use squall_raft::membership::Configuration;
use squall_raft::types::NodeId;

use super::clients::LastWords;
use super::commands::{Seat, Template};
use super::hosts::{self, Hosts};
use super::images::{Images, Refusal};
use super::judge::Judge;
use super::options::ECHO;
use super::upgrades::Upgrades;
use super::{ANSWERS, IDLE_CLIENT, Options, SIGNS_OF_PROGRESS, SMOKE};
use crate::How;
use crate::plan::{Ends, Operation, Plan};
use crate::scenario::{Expect, Nanos, What};
use crate::system::{ArenaAction, FIRST_ALARM, SystemAction};

/// The least time for progress after the healing, whatever a scenario allows the engine.
const SETTLE_NS_MIN: u64 = Nanos::ms(30_000).0;

/// A run continues for this long after that progress, so that reads can show what was lost.
const AFTERWARDS_NS: u64 = Nanos::ms(450).0;

/// A client that ends only at an error cannot show progress. So none is demanded once it has got
/// responses for this long.
const TALKING_NS: u64 = SETTLE_NS_MIN / 2;

/// The time before a client starts, at first and after its end.
const CLIENT_DELAY_NS: u64 = Nanos::ms(100).0;

/// The kinds of alarms.
const START_CLIENT: u8 = FIRST_ALARM;
const WRITE_BACK: u8 = FIRST_ALARM + 1;
pub(super) const RETRANSMIT: u8 = FIRST_ALARM + 2;
pub(super) const NEXT_RESTART: u8 = FIRST_ALARM + 3;
const HIT_CLIENT: u8 = FIRST_ALARM + 4;

/// The most faults of clients in a run, and their longest pause before it is scaled.
const CLIENT_FAULTS_MAX: u64 = 3;
const CLIENT_PAUSE_NS_MAX: u64 = Nanos::ms(3_000).0;

/// The checked options.
#[derive(Clone)]
pub(super) struct Spec {
    pub options: Options,
    pub servers: Vec<Template>,
    pub clients: Vec<Template>,
    pub older_servers: Vec<Template>,
    pub set_up: Option<Template>,
    pub images: Arc<Images>,
}

/// The results of a seed for which an outcome has no field.
#[derive(Default)]
pub(super) struct Notes {
    pub marks: BTreeSet<String>,
    /// The reason why the programs cannot be judged, with its exit code.
    pub refusal: Option<Refusal>,
    pub first_success_ns: Option<u64>,
}

/// The programs, for the runs of one seed.
#[derive(Clone)]
pub(super) struct Programs {
    pub spec: Arc<Spec>,
    pub notes: Arc<Mutex<Notes>>,
}

/// Starts and stops the programs of one run.
#[derive(Clone)]
pub(super) struct Operator {
    programs: Programs,
    hosts: Hosts,
    upgrades: Upgrades,
    clients: u8,
    client_starts: u64,
    /// By node, from its first start on: the sum of the jumps of its wall clock.
    jumps_ns: BTreeMap<u64, i64>,
    healed_ns: u64,
    served_ns: Option<u64>,
    has_fresh_clients: bool,
}

/// Nodes and clients take turns among their commands.
fn in_turn(templates: &[Template], number: u64) -> &Template {
    &templates[usize::try_from(number - 1).unwrap_or(0) % templates.len()]
}

impl Spec {
    pub fn server(&self, node: u64) -> &Template {
        in_turn(&self.servers, node)
    }

    pub fn client(&self, number: u8) -> &Template {
        in_turn(&self.clients, number.into())
    }
}

impl Programs {
    pub fn notes(&self) -> MutexGuard<'_, Notes> {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl System for Programs {
    type Process = Machine;
    type Spec = Kv;
    type Caller = NoCaller;
    type Judge = Judge;
    type Hooks = Operator;

    const HAS_OUTSIDE: bool = true;
    const CLONES: bool = false;
    const HAS_WALL_CLOCK: bool = true;

    fn system_kind(&self) -> SystemKind {
        SystemKind::Programs
    }

    fn set_up(&self, plan: Arc<Plan>, _: How, _: Abilities) -> Result<Setup<Self>, SettingsError> {
        let (mut plan, Spec { options, clients, older_servers, .. }) =
            (Arc::unwrap_or_clone(plan), &*self.spec);
        let count = std::mem::take(&mut plan.clients)
            .len()
            .max(clients.len())
            .min(if clients.is_empty() { 0 } else { 100 });
        let mut ignored = plan.engine.changed();
        for fault in &mut plan.faults {
            // Nobody knows which nodes a program can do without.
            if fault.ends == Ends::Never {
                fault.ends = Ends::WithPhase;
                ignored.push("permanent");
            }
            let is_upgrade = matches!(fault.what, What::Upgrade(_) | What::Rollback(_));
            if fault.what.is_of_deployment()
                && (!is_upgrade || older_servers.is_empty())
                && !matches!(fault.what, What::Restart(_) | What::CutClients(_))
            {
                ignored.push(fault.what.kind());
            }
        }

        let (leader_text, stormy_ns) = (options.leader_text.clone(), plan.safety.0);
        let config = Config {
            nodes: plan.nodes,
            wall_ns: options.date,
            stormy_ns,
            leader_text,
            workload: options
                .maelstrom
                .as_ref()
                .map(|it| if it == ECHO { Workload::Echo } else { Workload::LinKv }),
            ..Config::default()
        };

        let mut nodes = Vec::from_iter(
            (1..=plan.nodes).map(|node| (NodeId(node), Config { node, ..config.clone() })),
        );
        // The same files were checked with the options.
        let disk = self.spec.image(0, plan.nodes).unwrap_or_default().disk;
        nodes.push((NodeId(plan.nodes + 1), Config { disk, ..config }));
        Ok(Setup {
            hooks: Operator {
                programs: self.clone(),
                hosts: Hosts::default(),
                upgrades: match older_servers[..] {
                    [] => Upgrades::default(),
                    _ => Upgrades::new(&plan, options.time_scale_percent),
                },
                clients: u8::try_from(count).unwrap_or_default(),
                client_starts: 0,
                jumps_ns: BTreeMap::new(),
                healed_ns: 0,
                served_ns: None,
                has_fresh_clients: false,
            },
            judge: |hooks, plan, watch| {
                Judge::new(hooks.programs.clone(), Sight::new(plan, watch).without_roles())
            },
            nodes,
            // The links of the one client carry the orders.
            settings: Settings {
                clients: 1,
                client_links: LinkWeather::calm(1, 1),
                ..settings::world(&plan)
            },
            plan: Arc::new(plan),
            driver: None,
            cluster_clients: Vec::new(),
            cannot: SystemKind::Programs.row().cannot,
            ignored,
        })
    }

    fn spec(&self) -> Option<Kv> {
        None
    }

    fn operation_words(&self, _: &Input, _: Option<&Output>) -> String {
        unreachable!("the run has no clients of its own")
    }

    fn judge_history(&self, judge: &Judge, _: &Clients<Self>) -> Option<WrongAnswer> {
        judge.history.judge(&self.spec.options).unwrap_or_else(|why| {
            self.notes().refusal.get_or_insert((crate::cli::USAGE, why.clone()));
            Some(WrongAnswer::new(Violation::new(Property::GaveUp, why), None))
        })
    }

    fn history_text(&self, judge: &Judge, _: &Clients<Self>) -> Option<String> {
        Some(judge.history.text(self.spec.options.model.as_ref()?))
    }

    fn own_operations(judge: &Judge) -> Vec<Called> {
        judge.history.called()
    }

    fn totals(judge: &Judge, _: &Clients<Self>) -> Totals {
        judge.history.totals()
    }

    fn account(&self, plan: &Plan, judge: &Judge, account: &mut Account) {
        let Options { client: commands, model, .. } = &self.spec.options;
        account.count(ANSWERS, judge.history.answers());
        account.count(SIGNS_OF_PROGRESS, judge.signs);
        self.notes().first_success_ns = judge.first_success_ns;
        let was_warm = self.spec.options.warms_up() && judge.was_warm == Some(true);
        account.count("runs that worked before their faults", was_warm.into());
        account.declined_calls.extend(judge.declined.iter().map(|call| (call.clone(), 1)));
        account.count("printed terms", judge.leaders.len() as u64);
        account.excused.extend(
            judge.unusual_errors.iter().map(|class| (format!("client_error ({class})"), 1)),
        );

        account.excused.extend(judge.child_ends.iter().map(|end| (format!("child ({end})"), 1)));
        if !judge.child_ends.is_empty() && commands.is_empty() && model.is_none() {
            // Neither an exit with 0 nor its survival then shows that a script's program works.
            account.demand("children", judge.reports_progress);
        }

        for (at, command) in commands.iter().enumerate() {
            account.premise(
                judge.clients.has_worked(at, commands.len()),
                &format!("the client `{command}` never worked"),
            );
        }
        if let Some(model) = model {
            let otherwise = format!(
                "no answer depends on the state, so the model {model} could refute none; expected \
                 some reads"
            );
            account.premise(judge.history.is_refutable, &otherwise);
        }

        // A program that offers no service only has to survive.
        if !commands.is_empty()
            || !judge.listeners.is_empty()
            || plan.expect.ends().contains(&Expect::Progresses)
        {
            account.demand("progress", judge.signs > 0 || model.is_some());
        }
    }
}

impl Operator {
    fn prepare_server(&mut self, cx: &mut Context<'_, Programs>, node: NodeId) {
        let (spec, plan, now_ns) = (&self.programs.spec, cx.plan, cx.now_ns());
        let mut remains = self.hosts.take(cx, node);
        let jumps_ns = *self.jumps_ns.entry(node.0).or_insert_with(|| {
            let image = spec.image(node.0, plan.nodes).unwrap_or_else(|refusal| {
                cx.fail("support", Violation::new(Property::GaveUp, refusal.1.clone()));
                self.programs.notes().refusal.get_or_insert(refusal);
                Image::default()
            });
            cx.put_folder(node, image.disk);
            remains = Some(image.remains);
            plan.clocks
                .iter()
                .find(|clock| clock.node() == Some(node.0))
                .map_or(0, |clock| clock.offset.0.cast_signed())
        });

        let seat = Seat {
            id: node.0,
            nodes: plan.nodes,
            start: 0,
            seed: mix(plan.seed, node.0, 0, 0, 0) >> 33,
        };
        cx.tell_disk(node, Note::Evict);
        let listing = cx.with_disk(node, Disk::listing).unwrap_or_default();
        let templates =
            if self.upgrades.older.contains(&node.0) { &spec.older_servers } else { &spec.servers };
        cx.reconfigure(node, |config| {
            config.remains = remains.unwrap_or_default();
            (config.command, config.listing) =
                (Some(in_turn(templates, node.0).fill(seat)), listing);
            config.wall_ns = (spec.options.date + now_ns).saturating_add_signed(jumps_ns);
            config.stormy_ns = plan.safety.0.saturating_sub(now_ns);
        });
    }

    fn start_client(&mut self, cx: &mut Context<'_, Programs>, number: u8) {
        self.client_starts += 1;
        let (nodes, start) = (cx.plan.nodes, self.client_starts);
        let seat =
            Seat { id: number.into(), nodes, start, seed: mix(cx.plan.seed, 0, start, 0, 0) >> 33 };
        cx.request(
            NodeId(nodes + 1),
            Request::Start(number, self.programs.spec.client(number).fill(seat)),
        );
    }

    /// Draws the times at which clients are hit. A plan has no words for that, and one without
    /// faults stays calm.
    fn plan_client_faults(&self, cx: &mut Context<'_, Programs>) {
        let (seed, safety_ns) = (cx.plan.seed, cx.plan.safety.0);
        if self.programs.spec.options.has_client_faults()
            && self.clients > 0
            && !cx.plan.faults.is_empty()
        {
            for n in 0..mix(seed, 0, 0, 0, 3) % (CLIENT_FAULTS_MAX + 1) {
                cx.wake(mix(seed, n, 0, 0, 4) % safety_ns, HIT_CLIENT, 0);
            }
        }
    }

    /// Kills a client, or pauses it at most until the healing.
    fn hit_client(&mut self, cx: &mut Context<'_, Programs>) {
        let [who, how, span] = [5, 6, 7].map(|field| mix(cx.plan.seed, cx.now_ns(), 0, 0, field));
        let number = 1 + who.to_le_bytes()[0] % self.clients;
        if how.is_multiple_of(2) {
            return self.start_client(cx, number);
        }
        let span_ns =
            span % CLIENT_PAUSE_NS_MAX * self.programs.spec.options.time_scale_percent / 100;
        let left_ns = cx.plan.safety.0.saturating_sub(cx.now_ns());
        cx.request(NodeId(cx.plan.nodes + 1), Request::Pause(number, span_ns.min(left_ns)));
    }

    /// Connections live in the simulated kernels, so the arena cannot end them.
    fn end_connections(&mut self, cx: &mut Context<'_, Programs>, action: ArenaAction) {
        match action {
            ArenaAction::Kill(node) => self.hosts.crash(cx, NodeId(node), false),
            ArenaAction::PowerLoss(node) => self.hosts.crash(cx, NodeId(node), true),
            ArenaAction::Reset(one, other) => [(one, other), (other, one)]
                .into_iter()
                .for_each(|(at, with)| cx.request(NodeId(at), Request::Reset(with))),
            ArenaAction::Other => {}
        }
    }

    fn inject(&mut self, cx: &mut Context<'_, Programs>, action: SystemAction<'_>) {
        match action {
            SystemAction::WallClockJump { node, by_ns } => {
                let by_ns = by_ns.cast_signed()
                    * if mix(cx.plan.seed, node, by_ns, 0, 1).is_multiple_of(2) { 1 } else { -1 };
                self.jumps_ns.entry(node).and_modify(|sum| *sum += by_ns);
                cx.request(NodeId(node), Request::StepClock(by_ns));
            }
            SystemAction::Deployment { fault, nodes, begins: true } => {
                match &cx.plan.faults[fault as usize].what {
                    What::Restart(_) => {
                        nodes.iter().for_each(|node| cx.request(NodeId(*node), Request::Stop));
                        cx.tried(fault, true);
                    }
                    what @ (What::Upgrade(_) | What::Rollback(_)) => {
                        let restarts =
                            self.upgrades.begin(cx, nodes, matches!(what, What::Rollback(_)));
                        cx.tried(fault, restarts);
                    }
                    _ => {}
                }
            }
            _ => {}
        }
    }

    /// The progress that is still missing, in words.
    fn missing(&self, judge: &Judge) -> Option<String> {
        let what = match [true, false].map(|reads| judge.history.is_served(reads, self.healed_ns)) {
            [_, Some(false)] => "no write that began after the healing has succeeded",
            [Some(false), _] => "no read that began after the healing has succeeded",
            [None, None]
                if judge.history.is_empty() && self.programs.spec.options.model.is_some() =>
            {
                &format!(
                    "no program has ever printed an operation, such as {}",
                    super::history::EXAMPLE
                )
            }
            [None, None]
                if !judge.reports_progress
                    && judge.clients.keeps_talking(TALKING_NS, self.healed_ns) =>
            {
                return None;
            }
            [None, None] if judge.expects_progress && judge.progress_ns <= self.healed_ns => {
                "no program has made progress"
            }
            _ => return None,
        };
        Some(what.to_owned())
    }

    /// A client whose command has not worked so far, with the words for that.
    fn idle_client(&self, judge: &Judge) -> Option<(u8, String)> {
        let commands = &self.programs.spec.options.client;
        if !commands.is_empty() && !judge.clients.has_answer {
            return Some((
                1,
                format!(
                    "{NO_ANSWER}; expected data from a node, or `squall: progress` of a client"
                ),
            ));
        }

        let (number, (_, command)) = (1..=self.clients)
            .zip(commands.iter().enumerate())
            .find(|(_, (at, _))| !judge.clients.has_worked(*at, commands.len()))?;
        Some((
            number,
            format!(
                "the client `{command}` never worked; expected an `ok`, `squall: progress` or the \
                 exit code 0"
            ),
        ))
    }

    /// Returns whether the run may end. A slow client gets more time, and a smoke run fails if that
    /// was not enough.
    fn may_end(&self, cx: &mut Context<'_, Programs>, is_overdue: bool) -> bool {
        match self.idle_client(cx.judge) {
            Some((client, what)) if is_overdue && cx.plan.scenario.starts_with(SMOKE) => {
                cx.fail(
                    IDLE_CLIENT,
                    no_progress(cx.judge, &what, cx.judge.clients.last_failure(client)),
                );
                true
            }
            Some(_) => is_overdue,
            None => self.served_ns.is_some_and(|at_ns| cx.now_ns() >= at_ns + AFTERWARDS_NS),
        }
    }
}

/// A lack of progress, with all that may explain it.
fn no_progress(judge: &Judge, what: &str, failure: Option<&LastWords>) -> Box<Violation> {
    let listeners = match Vec::from_iter(judge.listeners.iter().map(ToString::to_string)).join(", ")
    {
        none if none.is_empty() => "no node has listened on any address".to_owned(),
        local if judge.listeners.iter().all(|it| *it.ip() == Ipv4Addr::LOCALHOST) => {
            format!(
                "the nodes have listened on {local}, which no other machine reaches; expected \
                 {{ip}} or 0.0.0.0"
            )
        }
        all => format!("the nodes have listened on {all}"),
    };
    let (end, lines) = failure.cloned().unzip();
    let message = Vec::from_iter([what.to_owned(), listeners].into_iter().chain(end)).join("\n  ");
    Violation::new(Property::Liveness, message)
        .because(judge.last_lines().into_iter().chain(lines.unwrap_or_default()))
}

impl Hooks<Programs> for Operator {
    fn is_due(&self, judge: &Judge, _: u64, _: u64) -> bool {
        !judge.chores.is_empty() || !judge.ended_clients.is_empty()
    }

    fn notice(&mut self, cx: &mut Context<'_, Programs>, notice: Notice<'_, Programs>) {
        match notice {
            Notice::Began => {
                (1..=self.clients)
                    .for_each(|number| cx.wake(CLIENT_DELAY_NS, START_CLIENT, number.into()));
                cx.wake(TICK_NS, WRITE_BACK, 0);
                self.plan_client_faults(cx);
            }
            Notice::FaultBegins(..) => {
                _ = cx.judge.was_warm.get_or_insert(cx.judge.first_success_ns.is_some())
            }
            Notice::Alarm(HIT_CLIENT, _) => self.hit_client(cx),
            Notice::Alarm(NEXT_RESTART, _) => self.upgrades.restart_next(cx),
            Notice::Alarm(WRITE_BACK, _) => {
                hosts::tick(cx);
                cx.wake(cx.now_ns() + TICK_NS, WRITE_BACK, 0);
            }
            Notice::Alarm(RETRANSMIT, node) => self.hosts.advance(cx, NodeId(node.into()), None),
            Notice::Alarm(_, number) => self.start_client(cx, number.to_le_bytes()[0]),
            Notice::Starts(node) if cx.is_down(node) => self.prepare_server(cx, node),
            Notice::ArenaActs(action) => self.end_connections(cx, action),
            Notice::Inject(action) => self.inject(cx, action),
            Notice::Heals => {
                self.healed_ns = cx.now_ns();
                self.upgrades.stop();
            }
            Notice::Stepped => {
                for (node, chore) in std::mem::take(&mut cx.judge.chores) {
                    self.hosts.work(cx, node, chore);
                }
                for (number, failures) in std::mem::take(&mut cx.judge.ended_clients) {
                    // A client that can never work would else start hundreds of times.
                    cx.wake(
                        cx.now_ns() + (CLIENT_DELAY_NS << (failures.clamp(4, 9) - 4)),
                        START_CLIENT,
                        number.into(),
                    );
                }
            }
            _ => {}
        }
    }

    fn agrees(&mut self, cx: &mut Context<'_, Programs>, proposal: Proposal<'_>) -> bool {
        match proposal {
            // The judge has seen its exit, and has failed the run if that was wrong.
            Proposal::Restart(node) => {
                cx.restart_later(node);
                false
            }
            Proposal::End { is_overdue } => self.may_end(cx, is_overdue),
            _ => true,
        }
    }

    fn voters(&self, cx: &Context<'_, Programs>) -> Vec<Configuration> {
        Vec::from_iter(Configuration::of_voters(cx.node_ids()))
    }

    fn progress(&self, _: &Context<'_, Programs>) -> u64 {
        0
    }

    fn standing(&mut self, cx: &mut Context<'_, Programs>) -> Standing {
        let bound_ns = cx
            .plan
            .settle_election_timeouts
            .saturating_mul(cx.plan.engine.election_timeout.high.0)
            .max(SETTLE_NS_MIN * self.programs.spec.options.time_scale_percent.max(100) / 100);
        cx.judge.clients.look(cx.now_ns());

        let waited_ns = cx.now_ns() - self.healed_ns;
        // A node to which not even the fresh clients turn has no chance to answer.
        let asked_since_ns =
            if waited_ns < bound_ns / 2 { 0 } else { self.healed_ns + bound_ns / 3 };
        let silent = cx.judge.clients.silent_node(self.healed_ns, asked_since_ns);
        let missing = self.missing(cx.judge).or_else(|| {
            let node = silent.filter(|_| self.programs.spec.options.demands_each_node())?;
            Some(format!(
                "n{node} has not answered again; if it need not, set `only_leaders_answer: true`"
            ))
        });
        self.served_ns = self.served_ns.or(Some(cx.now_ns())).filter(|_| missing.is_none());
        // A client without a timeout waits for ever for a machine that has lost power. That is no
        // fault of the server.
        let is_waiting = missing.is_some() || self.idle_client(cx.judge).is_some();
        if is_waiting
            && waited_ns >= bound_ns / 3
            && !std::mem::replace(&mut self.has_fresh_clients, true)
        {
            (1..=self.clients).for_each(|number| self.start_client(cx, number));
        }

        let violation = |what| {
            no_progress(
                cx.judge,
                &format!("{} after the faults have ended, {what}", Nanos(bound_ns)),
                cx.judge.last_failure.as_ref(),
            )
        };

        Standing {
            verdict: missing.map(violation).map_or(Ok(()), Err),
            unmet: None,
            is_overdue: waited_ns >= bound_ns,
        }
    }
}

/// Stands in for the run's own clients, of which there are none.
#[derive(Clone, Default)]
pub(super) struct NoCaller;

impl Caller<Programs> for NoCaller {
    fn begin(
        &mut self,
        _: Turn<'_>,
        _: &Operation,
        _: &mut ClientContext<'_, Programs>,
    ) -> Begin<Programs> {
        unreachable!("the run has no clients of its own")
    }

    fn answered(
        &mut self,
        _: Turn<'_>,
        _: Option<&Asked<Programs>>,
        _: (NodeId, Request),
        _: &mut ClientContext<'_, Programs>,
    ) -> Next<Programs> {
        Next::Nothing
    }
}
