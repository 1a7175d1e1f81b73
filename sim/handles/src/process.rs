//! The program of a machine. It starts a member by the builder, and exits as a service does: when
//! the start fails, or the member ends.
//!
//! The outside runs the same program without a member. Not here: tasks, streams and disks
//! ([`super::host`]).

use std::cell::{OnceCell, RefCell};
use std::fmt;
use std::rc::Rc;
use std::sync::{Arc, Mutex};

use squall_raft::applier::kv::Kv;
use squall_raft::config::Config as EngineConfig;
use squall_raft::node::Node;
use squall_raft::observation::Observation;
use squall_raft::process::{Boot, Effect, Effects, Input, Process, RequestId};
use squall_raft::server::handle::{BuildError, Builder, Replicated};
use squall_raft::status::Status;
use squall_raft::types::{LocalTime, NodeId, SessionId};

use super::host::{Directory, Out, OwnStores, Packet, Runtime, Sim};
use super::report::{Exit, Reply, Report, Request};
use super::service::{Member, Service, Start};
use super::tap::Reporter;
use super::{calls, outside, view};
use crate::disk::annex::Mounted;
use crate::operator;
use crate::plan::Plan;
use crate::run::options::How;
use crate::runner::panics;
use crate::system::{Described, Gist, View};
use crate::systems::engine::settings;
use crate::systems::engine::words::OWN_WORDS;

/// Everything that a program knows at its start.
#[derive(Clone)]
pub struct Config {
    /// The number of its machine.
    pub me: NodeId,
    pub plan: Arc<Plan>,
    pub service: Arc<dyn Service>,
    pub directory: Directory,
    pub launch: operator::Launch,
    /// The stores on its disk.
    pub annex: Mounted,
    pub how: How,
}

impl Config {
    /// Gives a builder the settings of the launch and of the plan.
    pub fn configure<M: Replicated>(&self, builder: Builder<M>) -> Builder<M> {
        let (config, driver) = (self.clone(), settings::driver(&self.plan));
        let (swarm, engine) = (
            self.service.is_built_in().then(|| calls::Swarm::of(self.plan.seed)),
            self.plan.engine.limits,
        );
        self.launch.apply(builder).tune(move |engine| config.tune(engine)).tune_limits(
            move |limits| {
                (limits.control_messages_max, limits.bulk_messages_max) =
                    (driver.peer_messages_max, driver.peer_messages_max);
                limits.batch_requests_max = driver.batch_requests_max;
                swarm.iter().for_each(|swarm| swarm.tighten(limits, &engine));
            },
        )
    }

    fn tune(&self, engine: &mut EngineConfig) {
        settings::tune(&self.plan, self.me.0, engine);
        #[cfg(feature = "mutants")]
        {
            engine.bug = self.how.bug;
        }
    }
}

/// The state that the tasks of one process share.
pub struct Local {
    pub env: Sim,
    pub config: Config,
    pub boot: Boot,
    pub(crate) calls: calls::Local,
    member: OnceCell<Member>,
    /// The status of its node until there is a handle to ask.
    pub(super) early: RefCell<Arc<Mutex<Status>>>,
}

impl Local {
    /// The handle. `None` while the member starts, and at the outside.
    pub fn member(&self) -> Option<Member> {
        self.member.get().cloned()
    }

    pub fn report(&self, report: Report) {
        self.env.emit(Effect::Observe(report));
    }

    /// Ends the process. Later outputs are dropped.
    pub fn exit(&self, exit: Exit) {
        self.report(Report::Exits(exit));
        self.env.emit(Effect::Halt { reason: "its program has exited" });
    }

    async fn start(&self) -> Result<Member, BuildError> {
        let config @ Config { plan, launch, .. } = &self.config;
        let stores = OwnStores { log: launch.log_store, snapshots: launch.snapshot_store };
        let env = self
            .env
            .open(config.annex.clone(), stores)
            .await
            .map_err(|error| BuildError::Folder(error.to_string()))?;
        let env =
            env.with_apply_time((plan.engine.apply_time.low.0, plan.engine.apply_time.high.0));
        let tap = Box::new(Reporter::new(
            self.env.clone(),
            Arc::clone(&config.service),
            Arc::downgrade(&self.early.borrow()),
        ));
        config.service.start(Start { config, env, boot: self.boot.number, tap }).await
    }

    /// The `main` of a machine.
    async fn serve(self: Rc<Self>) {
        let member = match self.start().await {
            Ok(member) => self.member.get_or_init(|| member),
            Err(error) => {
                return self.exit(Exit::NotStarted(Arc::new(error), self.env.join_failure()));
            }
        };
        self.early.take();
        self.report(Report::Serves);

        let exit = async {
            let why = member.ended().await;
            // The calls that the end has woken return first, so that their failures are judged.
            self.env.sleep(1).await;
            self.exit(Exit::Ended(why));
        };
        tokio::join!(
            biased;
            calls::in_background(Rc::clone(&self)),
            exit,
            self.config.service.in_background(member.clone())
        );
    }

    async fn answer(self: Rc<Self>, to: RequestId, request: Request) {
        let reply = match request {
            Request::Call(call) => {
                Reply::Call(Box::pin(calls::answer(Rc::clone(&self), call)).await)
            }
            Request::Order(order) => {
                Reply::Order(Box::pin(operator::answer(Rc::clone(&self), order)).await)
            }
            Request::AdminCall(admin_call) => {
                Reply::AdminCall(admin_call, Box::pin(admin_call.run(self.member())).await)
            }
        };
        self.env.emit(Effect::Reply { to, reply });
    }
}

/// One run of the program.
pub struct Program {
    pub(crate) local: Rc<Local>,
    runtime: Runtime,
}

impl Clone for Program {
    fn clone(&self) -> Self {
        unreachable!("found a copy of a process with futures, expected none: see `System::CLONES`")
    }
}

impl Program {
    fn run(&mut self, now: LocalTime, effects: &mut Effects<Self>) {
        #[cfg(feature = "mutants")]
        let _planted = squall_raft::server::mutants::plant(self.local.config.how.bug);
        let mut push = |out| {
            effects.push(match out {
                Out::Send { to, packet } => Effect::Send { to, message: packet },
                Out::Disk { op, what } => Effect::Disk { op, what },
                Out::Own(effect) => effect,
            });
        };
        panics::without_catching(|| {
            self.local.config.service.step(&mut || self.runtime.run(now, &mut push))
        });
    }

    fn ask(&mut self, id: RequestId, request: Request) {
        self.runtime.spawn_local(Rc::clone(&self.local).answer(id, request));
    }
}

impl Process for Program {
    type Config = Config;
    type Message = Packet;
    type Request = Request;
    type Reply = Reply;
    type Observation = Report;

    fn boot(config: Config, boot: Boot, out: &mut Effects<Self>) -> Self {
        let mut runtime = Runtime::new(config.me, boot, config.directory.clone());
        runtime.expect_round_trip(config.plan.network.latency.high.0.saturating_mul(2));
        let (calls, member, early) = Default::default();
        let local = Rc::new(Local { env: runtime.env(), config, boot, calls, member, early });
        if local.config.me != outside(&local.config.plan) {
            runtime.spawn_local(Rc::clone(&local).serve());
        }
        let mut program = Self { local, runtime };
        program.run(boot.now, out);
        program
    }

    fn handle(&mut self, now: LocalTime, input: Input<Self>, out: &mut Effects<Self>) {
        match input {
            Input::Timer => {}
            Input::Message { from, message } => self.runtime.packet(from, message),
            Input::Request { id, request } => self.ask(id, request),
            Input::Requests(requests) => {
                requests.into_iter().for_each(|(id, request)| self.ask(id, request))
            }
            Input::DiskDone { op, result } => self.runtime.disk_done(op, result),
        }
        self.run(now, out);
    }

    fn deadline(&self) -> Option<LocalTime> {
        self.runtime.deadline()
    }
}

impl Described for Program {
    fn message(packet: &Packet) -> impl fmt::Display {
        packet
    }

    fn request(request: &Request) -> impl fmt::Display {
        request
    }

    fn reply(reply: &Reply) -> impl fmt::Display {
        reply
    }

    fn observation(report: &Report) -> impl fmt::Display {
        report
    }

    fn gist(report: &Report) -> Gist {
        match report {
            // A handle's barrier looks like a repeated command, and `Report::Members` tells more
            // about a change.
            Report::Node(
                Observation::SessionDeduplicated { session: SessionId(0), .. }
                | Observation::MembersChanged { .. },
            ) => Gist::Routine,
            Report::Node(observation) => Node::<Kv>::gist(observation),
            Report::Call(calls::Report::Effected(effected)) if OWN_WORDS.get().is_some() => {
                Gist::Applied(effected.at.index.0)
            }
            Report::Own(..) => Gist::Printed,
            Report::Is { .. } | Report::Members(..) | Report::Serves | Report::Exits(_) => {
                Gist::Rare
            }
            Report::Voted { .. }
            | Report::Promised { .. }
            | Report::Part { .. }
            | Report::Symptom(_)
            | Report::Call(_) => Gist::Routine,
        }
    }

    fn member(report: &Report) -> Option<NodeId> {
        if let Report::Is { id, .. } = report { Some(*id) } else { None }
    }

    fn payload_bytes(packet: &Packet) -> u64 {
        packet.payload_bytes()
    }

    fn view(&self, _: Option<LocalTime>) -> Option<View> {
        Some(view::of(&self.local))
    }
}
