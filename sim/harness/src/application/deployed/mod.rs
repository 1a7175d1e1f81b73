//! A user's application as the service of a deployment of handles.
//!
//! Read next: `actors` has the user's async code, `running` runs it with a `context`, and `facts`
//! and `served` judge it.

mod actors;
mod context;
mod facts;
mod running;
mod served;

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, Weak};

use bytes::Bytes;
use squall_checkers::violation::{Property, Violation};
use squall_core::fault_model::{Excuse, Excuses};
use squall_raft::applier::erased::AnyMachine;
use squall_raft::node::Node;
use squall_raft::server::env::Env as _;
use squall_raft::{Applying, BuildError, Failure, LogIndex, StateMachine as _};

pub use self::actors::Actors;
pub use self::context::{Context, Held, Owed};
use self::facts::Facts;
use self::served::Served;
use super::comparison::{self, Comparison};
use super::replica::{Place, Replica};
use super::reuse::Memory;
use super::trial::{Copy, Trial};
use super::{Value, lock, operations};
use crate::disk::Volume;
use crate::disk::annex::Stored;
use crate::handle::calls::{Cluster, Ledger};
use crate::handle::host::Sim;
use crate::handle::process::Program;
use crate::handle::report::Report;
use crate::handle::service::{self, Member, Reference, Script, Service, Start, Task, Via};
use crate::plan::{Operation, Plan};
use crate::run::account::Account;
use crate::system::{Caught, Turn, WrongAnswer};
use crate::world::WorldEvent;

/// Fewer failures of a client in one run may be bad luck, such as a refusal during an election.
const CLIENT_FAILURES_MIN: usize = 5;

/// The application in one run. A run has one thread; the locks exist only because a service must be
/// `Sync`.
#[derive(Clone)]
pub(super) struct Deployed(Arc<Parts>);

struct Parts {
    trial: Arc<Trial>,
    /// By their numbers.
    machines: Vec<Mutex<Machine>>,
    numbers: AtomicU64,
    memory: Mutex<Memory>,
    facts: Mutex<Facts>,
    served: Arc<Mutex<Served>>,
    comparisons: Mutex<Vec<(Cluster, Comparison)>>,
    /// The words of each [`Owed`].
    debts: Mutex<Vec<Weak<String>>>,
    /// For a client or the service's writes, in words: whether each call has succeeded.
    successes: Mutex<BTreeMap<String, Vec<bool>>>,
    /// The end of the safety phase.
    healing_ns: u64,
    called_clients: Mutex<BTreeSet<String>>,
    /// The clients with a call after that time, and whether such a call has returned.
    healed_clients: Mutex<BTreeMap<String, bool>>,
    failed_tasks: Mutex<BTreeSet<String>>,
    excuses: Excuses,
}

/// The application in the present process of a machine.
#[derive(Default)]
struct Machine {
    volume: Volume,
    is_old: bool,
    cluster: Cluster,
    /// The values of [`Context::local`].
    locals: Vec<Arc<dyn Any + Send + Sync>>,
    /// The text of the state after an entry, if the trial is thorough.
    state: Option<(LogIndex, String)>,
}

impl Deployed {
    pub fn new(trial: &Arc<Trial>, plan: &Plan) -> Self {
        let (numbers, memory, facts, served, comparisons, debts, successes) = Default::default();
        let machines = (0..plan.nodes + 2).map(|_| Mutex::default()).collect();
        Self(Arc::new(Parts {
            trial: Arc::clone(trial),
            machines,
            successes,
            numbers,
            memory,
            facts,
            served,
            comparisons,
            debts,
            healing_ns: plan.safety.0,
            called_clients: Mutex::default(),
            healed_clients: Mutex::default(),
            failed_tasks: Mutex::default(),
            excuses: Excuses::default(),
        }))
    }

    /// See [`Excuse::SpoiltVolume`].
    pub fn spoilt_volume(&self, env: &Sim) -> bool {
        self.0.excuses.grant(Excuse::SpoiltVolume, self.machine(env).volume.is_spoilt())
    }

    fn machine(&self, env: &Sim) -> MutexGuard<'_, Machine> {
        self.numbered(env.machine().0)
    }

    fn numbered(&self, machine: u64) -> MutexGuard<'_, Machine> {
        lock(&self.0.machines[usize::try_from(machine).unwrap_or_default()])
    }

    /// A number that is new in this run.
    fn number(&self) -> u64 {
        self.0.numbers.fetch_add(1, Relaxed)
    }

    /// Lets the judge of service code know the sender of each command in a process.
    fn follow_commands(&self, env: &Sim) {
        if self.0.trial.app.new.actors.service.is_some() {
            let served = Arc::clone(&self.0.served);
            env.on_submit(Box::new(move |command| lock(&served).note_sent(command)));
        }
    }

    /// Compares a member's replica with those that have applied the same entry.
    pub fn applied(
        &self,
        env: &Sim,
        replica: &Replica,
        at: &Applying,
        (command, answer): (&[u8], &Bytes),
    ) {
        let (trial, is_sampled) = (&self.0.trial, comparison::is_sampled(at));
        if !is_sampled && !trial.is_thorough.load(Relaxed) {
            return;
        }

        let (Machine { cluster, is_old, .. }, all) =
            (&*self.machine(env), &mut *lock(&self.0.comparisons));
        let place = all.iter().position(|(known, _)| known == cluster).unwrap_or(all.len());
        all.resize_with(all.len().max(place + 1), || (*cluster, Comparison::default()));
        if replica.differs(&mut all[place].1, *is_old, at, (command, answer)) && is_sampled {
            let violation = Violation::new(
                Property::StateMachineSafety,
                format!("two members differ after entry {}", at.index),
            );
            Report::own(
                env,
                "differs from another member".to_owned(),
                Some(Caught::by("replicas", violation)),
            );
        }
    }
}

impl Service for Deployed {
    fn for_run(&self, plan: &Plan) -> Option<Arc<dyn Service>> {
        Some(Arc::new(Self::new(&self.0.trial, plan)))
    }

    fn start<'a>(&'a self, start: Start<'a>) -> Task<'a, Result<Member, BuildError>> {
        let (trial, env) = (&self.0.trial, start.env.clone());
        let is_old = start.config.launch.version == 1 && trial.app.old.is_some();
        let volume = start.config.annex.with(|Stored { volume, .. }| {
            volume.0 = volume.0.after_power_loss(env.entropy());
            volume.0.clone()
        });
        *self.machine(&env) = Machine { volume: volume.clone(), is_old, ..Machine::default() };
        self.follow_commands(&env);
        let (its_trial, place) = (Arc::clone(trial), Place::Handle(self.clone(), env));
        let wrap = Box::new(|inner| {
            AnyMachine::new(Replica { inner, trial: its_trial, place, refused_ppm: 0 })
        });
        trial
            .guard
            .call("at its start", || trial.app.version(is_old).code.start(start, volume, wrap))
    }

    fn has_files(&self) -> bool {
        self.0.trial.code().has_files()
    }

    fn database(&self, volume: Volume) -> Option<AnyMachine> {
        let trial = &self.0.trial;
        self.has_files()
            .then(|| trial.guard.call("at its start", || trial.code().replica(volume)))
            .filter(AnyMachine::has_light_snapshots)
    }

    fn in_background(&self, member: Member) -> Task<'_, ()> {
        Box::pin(self.run_tasks(member))
    }

    fn own<'a>(
        &'a self,
        text: &'a str,
        via: Via,
        cluster: Cluster,
    ) -> Task<'a, Result<String, Failure>> {
        Box::pin(self.run_operation(text, via, cluster))
    }

    fn step(&self, work: &mut dyn FnMut()) {
        let trial = &self.0.trial;
        if trial.code().tends() { trial.guard.during("in `tend`", work) } else { work() }
    }

    fn account(&self, account: &mut Account) {
        account.excused.extend(self.0.excuses.counts());
        let of_task = |name| (format!("{} (task {name})", Excuse::ClientError.name()), 1);
        account.excused.extend(lock(&self.0.failed_tasks).iter().cloned().map(of_task));

        let actors = &self.0.trial.app.new.actors;
        let has_all_clients = lock(&self.0.called_clients).len()
            >= actors.clients.len() + actors.remote_clients.len();
        lock(&self.0.facts).account(&actors.rules, has_all_clients, account);
        for (name, has_returned) in &*lock(&self.0.healed_clients) {
            account.demand(&format!("the client {name:?} after the healing"), *has_returned);
        }

        for (who, calls) in &*lock(&self.0.successes) {
            let has_worked = calls.contains(&true);
            if has_worked || calls.len() >= CLIENT_FAILURES_MIN {
                account.premise(has_worked, &format!("{who} failed each time"));
            }
        }
    }

    fn unfinished(&self) -> Option<String> {
        if let Some(debt) = lock(&self.0.debts).iter().find_map(Weak::upgrade) {
            return Some(debt.to_string());
        }
        let served = lock(&self.0.served);
        let open =
            served.operations.iter().find(|operation| operation.future.strong_count() > 0)?;
        Some(format!(
            "the service code has not returned from `{}` at node {}",
            open.text, open.began.node
        ))
    }

    fn script(&self) -> Box<dyn Script> {
        Box::new(Planned { run: self.clone(), client: 0 })
    }

    fn answer_text(&self, answer: Bytes, is_query: bool) -> String {
        self.0.trial.answer_text(answer, is_query)
    }

    fn state_text(&self, machine: &AnyMachine) -> Option<String> {
        let app = &self.0.trial.app;
        app.new.code.state(machine).or_else(|| app.old.as_ref()?.code.state(machine))
    }

    fn settled(&self, env: &Sim, node: &Node<AnyMachine>) {
        let Some(applier) = node.applier().filter(|_| self.0.trial.is_thorough.load(Relaxed))
        else {
            return;
        };
        let state = &mut self.machine(env).state;
        if state.as_ref().is_none_or(|(index, _)| *index != node.applied()) {
            *state = self.state_text(applier.machine()).map(|text| (node.applied(), text));
        }
    }

    fn shown_state(&self, env: &Sim) -> Option<String> {
        self.machine(env).state.as_ref().map(|(_, text)| text.clone())
    }

    fn event(&self, event: &WorldEvent<'_, Program>) {
        match *event {
            WorldEvent::Observed { node, observation: &Report::Is { cluster, origin, .. } } => {
                self.numbered(node.0).cluster = (cluster, origin);
            }
            WorldEvent::Killed { node, .. }
            | WorldEvent::PowerLost { node, .. }
            | WorldEvent::Halted { node, .. } => {
                self.numbered(node.0).locals.clear();
            }
            _ => {}
        }
    }

    fn reference(&self) -> Box<dyn Reference + '_> {
        Box::new(Copy::new(&self.0.trial))
    }

    fn judge_own(&self, ledger: &Ledger) -> Result<(), WrongAnswer> {
        lock(&self.0.served).judge(&self.0.trial, ledger)
    }
}

/// The planned operations of one client.
struct Planned {
    run: Deployed,
    client: u64,
}

impl Script for Planned {
    fn work(
        &mut self,
        turn: Turn<'_>,
        operation: &Operation,
        version: u32,
    ) -> (service::Work, String) {
        let (Parts { trial, memory, .. }, planned) = (&*self.run.0, operations::command(operation));
        let actors = &trial.app.new.actors;
        self.client = turn.client.id;
        if let Some((name, _)) = operations::client(planned) {
            return (
                service::Work::Own {
                    is_outside: actors::named(&actors.remote_clients, name).is_some(),
                },
                planned.to_owned(),
            );
        }

        let text = lock(memory)
            .resolve(self.client, planned, &|command| trial.code().commands().is_command(command));
        if actors.service.is_some() {
            return (service::Work::Own { is_outside: false }, text);
        }
        let (bytes, is_query) = trial.encode(&text, version == 1);
        (if is_query { service::Work::Query(bytes) } else { service::Work::Command(bytes) }, text)
    }

    fn heard(&mut self, _: u64, (_, command): (&Bytes, &str), (_, answer): (&Bytes, &str)) {
        if let (Ok(command), Ok(answer)) = (Value::parse(command), Value::parse(answer)) {
            lock(&self.run.0.memory).note(self.client, &command, &answer);
        }
    }
}
