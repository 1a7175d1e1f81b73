//! The storm, as a user's task, client or service code sees it.

use std::any::Any;
use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use squall_raft::server::env::Env as _;

use super::facts::{self, List};
use super::{Deployed, lock};
use crate::application::Draw;
use crate::disk::Volume;
use crate::entropy::{Entropy, Owner};
use crate::handle::host::Sim;
use crate::handle::report::Report;

/// Sets the unique numbers of tasks apart from those of the plan's clients.
const FIRST_DRAW: u64 = 100_000;

/// The clock, the randomness and the memory of the process in which a task, a client or service
/// code runs.
#[derive(Clone)]
pub struct Context {
    run: Deployed,
    env: Sim,
    /// A restored cluster lacks a part of the past, so each cluster has its own facts.
    cluster: super::Cluster,
    seed: Arc<AtomicU64>,
    /// The number of its values [`Owed`].
    debts: Arc<AtomicU64>,
}

/// An obligation that the run waits for. It is met when this value is dropped, or its process ends.
#[must_use = "the work counts as done when this is dropped"]
pub struct Owed {
    _words: Arc<String>,
    debts: Arc<AtomicU64>,
}

impl Drop for Owed {
    fn drop(&mut self) {
        self.debts.fetch_sub(1, Relaxed);
    }
}

/// A fact that stands until this value is dropped, or its process ends.
#[must_use = "the fact ends when this is dropped"]
pub struct Held {
    cx: Context,
    number: u64,
    text: String,
}

impl Context {
    pub(super) fn new(run: &Deployed, env: &Sim, seed: u64) -> Self {
        Self {
            run: run.clone(),
            env: env.clone(),
            cluster: run.machine(env).cluster,
            seed: Arc::new(seed.into()),
            debts: Arc::default(),
        }
    }

    /// The context of a client, which may run at the outside.
    pub(super) fn of_cluster(self, cluster: super::Cluster) -> Self {
        Self { cluster, ..self }
    }

    /// The number of this machine, as in `n2` of a trace. Remote clients have the number after the
    /// last member's.
    #[must_use]
    pub fn node(&self) -> u64 {
        self.env.machine().0
    }

    /// The time on this machine's clock. Clocks of different machines may disagree.
    #[must_use]
    pub fn now(&self) -> Duration {
        Duration::from_nanos(self.env.now().0)
    }

    /// Waits on that clock.
    pub fn sleep(&self, span: Duration) -> impl Future<Output = ()> + Send + use<> {
        self.env.sleep(u64::try_from(span.as_nanos()).unwrap_or(u64::MAX))
    }

    /// New randomness, as in `cx.draw().between(1, 9)`.
    #[must_use]
    pub fn draw(&self) -> Draw {
        let stream = Entropy::new(self.seed.fetch_add(1, Relaxed)).stream(Owner::Client, 0);
        self.run.0.trial.app.operations.draw(Draw::new(stream, FIRST_DRAW + self.run.number()))
    }

    /// The value of this type that all code of this process shares, such as a cache. A restart
    /// begins with the default again.
    #[must_use]
    pub fn local<T: Default + Send + Sync + 'static>(&self) -> Arc<T> {
        self.local_value(|known| known.is::<T>(), || Arc::new(T::default()))
            .downcast()
            .expect("it was chosen by its type")
    }

    /// The files of this machine, which a state machine of `Storm::on_disk` uses, too. A restart
    /// leaves what a power loss would.
    #[must_use]
    pub fn volume(&self) -> Volume {
        self.run.machine(&self.env).volume.clone()
    }

    /// States a fact for the rest of the run, such as "job 7 was carried out". The rules for its
    /// type are checked at once.
    ///
    /// # Panics
    /// If no rule takes facts of this type.
    #[track_caller]
    pub fn tell<F: Debug + Send + 'static>(&self, fact: F) {
        self.state("tells", &format!("{fact:?}"), Box::new(vec![fact]));
    }

    /// As [`Self::tell`], for a fact that ends, such as "this worker acts".
    #[track_caller]
    pub fn hold<F: Debug + Send + 'static>(&self, fact: F) -> Held {
        let text = format!("{fact:?}");
        Held { number: self.state("holds", &text, Box::new(vec![fact])), cx: self.clone(), text }
    }

    /// Names work that must end, such as "an event for the watch". The run waits for it, and fails
    /// if it is still owed long after all faults have ended. A client is not dropped while it owes
    /// anything.
    pub fn owe(&self, what: &str) -> Owed {
        let (words, debts) = (
            Arc::new(format!("node {} still owes {what}", self.node())),
            &mut *lock(&self.run.0.debts),
        );
        debts.retain(|debt| debt.strong_count() > 0);
        debts.push(Arc::downgrade(&words));
        self.debts.fetch_add(1, Relaxed);
        Owed { _words: words, debts: Arc::clone(&self.debts) }
    }

    pub(super) fn owes(&self) -> bool {
        self.debts.load(Relaxed) > 0
    }

    fn local_value(
        &self,
        fits: fn(&dyn Any) -> bool,
        make: fn() -> Arc<dyn Any + Send + Sync>,
    ) -> Arc<dyn Any + Send + Sync> {
        let locals = &mut self.run.machine(&self.env).locals;
        locals.iter().find(|known| fits(&***known)).cloned().unwrap_or_else(|| {
            let value = make();
            locals.push(Arc::clone(&value));
            value
        })
    }

    #[track_caller]
    fn state(&self, verb: &str, text: &str, fact: Box<dyn List>) -> u64 {
        let (rules, number) = (&self.run.0.trial.app.new.actors.rules, self.run.number());
        assert!(
            facts::is_judged(&*fact, rules),
            "found the fact `{text}`, expected one of a type that a `rule` takes"
        );
        let broken = lock(&self.run.0.facts).add((self.cluster, number), fact, text, rules);
        let caught = broken.map(|(rule, facts)| self.run.0.trial.broken_rule(&rule, &facts));
        Report::own(&self.env, format!("{verb} `{text}`"), caught);
        number
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        lock(&self.cx.run.0.facts).remove(self.number);
        Report::own(&self.cx.env, format!("no longer holds `{}`", self.text), None);
    }
}
