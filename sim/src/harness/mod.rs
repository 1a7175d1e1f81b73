//! Puts a user's state machine or protocol under the storm, in one test target.
//!
//! Read next: [`trials`], the tests.

mod programs;
mod target;
mod trials;

use std::fmt::Display;
use std::ops::Range;
use std::process::ExitCode;
use std::sync::Arc;

use squall_harness::application::{self, Actors, Rules, Value, Version};
pub use squall_harness::application::{Context, Draw, Held, Owed, Sim, Testable};
use squall_raft::server::handle::Replicated;
use squall_raft::{ClusterClient, Failure, Machine, Raft};

pub use self::programs::Programs;
pub(crate) use self::target::Target;
use crate::disk::Volume;
use crate::run::subject::Subject;

/// A test target for a [`Machine`]: each scenario and each recorded failure is a test, and
/// `squall`'s commands run with it, as in `cargo test --test storm -- squall scenario list`.
///
/// The target needs `harness = false` in `Cargo.toml`, unless it calls [`Self::test`]. The
/// package's `README.md` has a profile that makes the runs fast.
///
/// ```no_run
/// # use serde::{Deserialize, Serialize};
/// # #[derive(Default, Serialize, Deserialize)]
/// # struct Counter(u64);
/// # impl squall_raft::Machine for Counter {
/// #     type Command = u64;
/// #     type Answer = u64;
/// #     fn apply(
/// #         &mut self, add: u64, _: &squall_raft::Applying
/// #     ) -> u64 { self.0 = self.0.wrapping_add(add); self.0 }
/// # }
/// fn main() -> std::process::ExitCode {
///     squall_sim::Storm::<Counter>::new().bundled(["leader-crash", "blackout"]).main()
/// }
/// ```
#[must_use = "`main` runs it"]
pub struct Storm<M: Testable> {
    name: String,
    bundled: Option<Vec<String>>,
    seeds: Option<Range<u64>>,
    rules: Rules<M>,
    actors: Actors,
    /// The old version, or the reason why it does not fit.
    old: Result<Option<Version>, String>,
    is_bare: bool,
}

impl<M: Machine> Default for Storm<M> {
    fn default() -> Self {
        Self::new()
    }
}

impl<M: Machine> Storm<M> {
    /// A storm whose operations are the variants of [`Machine::Command`]. Their fields are drawn
    /// from the seed, or taken from earlier answers. Some seeds draw extreme values.
    pub fn new() -> Self {
        let mut rules = Rules::<M>::new(
            <M as Replicated>::Inner::name(),
            Box::new(|_| Ok(Default::default())),
            false,
        );
        rules.state = Some(|state| Value::of(state).to_string());
        Self::of(rules)
    }

    /// Lets half of the runs begin with an older version, which an operator then replaces member by
    /// member. Old members run the tasks, clients and service code of `old`. A model, a check or an
    /// invariant there is an error; other settings are ignored.
    pub fn upgrade_from<Old: Machine>(mut self, old: Storm<Old>) -> Self {
        let (found, name) = (&old.rules.name, &self.rules.name);
        let has_checks = old.rules.model.is_some()
            || !old.rules.checks.is_empty()
            || !old.rules.invariants.is_empty();
        self.old = if has_checks {
            Err("found a model, a check or an invariant in the old version, expected them only in \
                 the new one"
                .to_owned())
        } else if found == name {
            Ok(Some(Version { code: Arc::new(old.rules), actors: old.actors }))
        } else {
            Err(format!(
                "found an old version named {found}, expected {name}: add `#[serde(rename = \
                 {name:?})]` to its type"
            ))
        };
        self
    }
}

impl<M: Testable> Storm<M> {
    /// A storm for a state machine that [persists](squall_raft::StateMachine::persist) its state in
    /// files of its own. `open` is called at each start of a node, with the files that a power loss
    /// has left. An error fails the run.
    pub fn on_disk<E: Display>(
        name: &str,
        open: impl Fn(Volume) -> Result<M::Inner, E> + Send + Sync + 'static,
    ) -> Self {
        let rules = Rules::new(
            name,
            Box::new(move |volume| open(volume).map_err(|why| why.to_string())),
            true,
        );
        Self::of(rules)
    }

    fn of(rules: Rules<M>) -> Self {
        let name = rules.name.clone();
        Self {
            name,
            bundled: None,
            seeds: None,
            rules,
            actors: Actors::default(),
            old: Ok(None),
            is_bare: false,
        }
    }

    /// Sets the name by which records know this system. The default is the name of the type, as
    /// serde knows it.
    pub fn named(mut self, name: impl Into<String>) -> Self {
        self.name = name.into();
        self
    }

    /// Adds bundled scenarios, by their names in `squall scenario list`.
    pub fn bundled(mut self, names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.bundled.get_or_insert_default().extend(names.into_iter().map(Into::into));
        self
    }

    /// Adds a scenario file, or a folder of them, by its path in the package. Unlike `scenarios/`,
    /// other test targets do not run it.
    pub fn scenarios(self, path: &str) -> Self {
        self.bundled([path])
    }

    /// Tests each scenario with these seeds, instead of 20 random ones. `SQUALL_SEED` still sets
    /// the first seed, and `SQUALL_SEEDS` their number. With fewer than 20, a scenario need not
    /// reach its marks, and the retries of a record are shorter by the same share. The commands of
    /// `squall` draw their own seeds.
    pub const fn seeds(mut self, seeds: Range<u64>) -> Self {
        self.seeds = Some(seeds);
        self
    }

    /// Adds an operation, or replaces the one with this name. `draw` must take all its randomness
    /// from its argument.
    pub fn operation(
        mut self,
        name: &str,
        draw: impl Fn(&mut Draw) -> M::Command + Send + Sync + 'static,
    ) -> Self {
        self.rules.commands.given.insert(name.to_owned(), Some(Box::new(draw)));
        self
    }

    /// Leaves an operation out. The model and the checks need not know it: if they fail after
    /// `tend` has sent it, a note says so, and the run is repeated without `tend`.
    pub fn without(mut self, name: &str) -> Self {
        self.rules.commands.values.left_out.push(name.to_owned());
        self.internal(name)
    }

    /// Names an operation that only `tend` or your tasks send. It is not drawn, but the model and
    /// the checks judge it.
    pub fn internal(mut self, name: &str) -> Self {
        self.rules.commands.given.insert(name.to_owned(), None);
        self
    }

    /// Shows a value of a type that serde cannot describe, such as a text with a syntax, or a whole
    /// command that holds one. Commands then get this value and similar ones.
    pub fn example(mut self, value: impl serde::Serialize) -> Self {
        self.rules.commands.values.examples.push(Value::of(&value));
        self
    }

    /// Draws only the small values of [`Draw::any`], for a state machine whose callers never send
    /// others.
    pub fn small_values(mut self) -> Self {
        self.rules.commands.values.are_small = true;
        self
    }

    /// Judges answers by a simpler implementation. `step` gets all commands and queries in the
    /// order of the log. Without a model, a fresh copy of the state machine gives the right
    /// answers.
    pub fn model<T: Clone + Send + Sync + 'static>(
        mut self,
        initial: T,
        step: fn(&mut T, M::Command) -> M::Answer,
    ) -> Self {
        self.rules.model = Some(Box::new(move || {
            let mut state = initial.clone();
            Box::new(move |command| step(&mut state, command))
        }));
        self
    }

    /// Adds a checker with a state of its own. `step` gets all commands and queries with their
    /// answers, in the order of the log, and says what is wrong. Unlike a [model](Self::model), it
    /// need not make the answers.
    pub fn check<T: Clone + Send + Sync + 'static>(
        mut self,
        name: &str,
        initial: T,
        step: impl Fn(&mut T, &M::Command, &M::Answer) -> Result<(), String>
        + Copy
        + Send
        + Sync
        + 'static,
    ) -> Self {
        let make = move || {
            let mut state = initial.clone();
            Box::new(move |command: &_, answer: &_| step(&mut state, command, answer)) as _
        };
        self.rules.checks.push((name.to_owned(), Box::new(make)));
        self
    }

    /// Adds a rule that must hold after each command.
    pub fn invariant(
        mut self,
        name: &str,
        holds: impl Fn(&M::State) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.rules.invariants.push((name.to_owned(), Box::new(holds)));
        self
    }

    /// Adds a mark, which a run reaches if a command and its answer match. A scenario that lists
    /// the mark in `sometimes` fails if none of its runs reaches it.
    pub fn mark(
        mut self,
        name: &str,
        is_reached: impl Fn(&M::Command, &M::Answer) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.rules.marks.push((name.to_owned(), Box::new(is_reached)));
        self
    }

    /// Adds a task that each member runs from its start, such as a worker that acts while it leads.
    /// A crash drops it. After a failure it begins again.
    pub fn task<F>(
        mut self,
        name: &str,
        task: impl Fn(Raft<M, Sim>, Context) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Result<(), Failure>> + 'static,
    {
        self.actors.task(name, task);
        self
    }

    /// Adds a rule across members. It gets all standing facts of one type, oldest first, whenever
    /// [`Context::tell`] or [`Context::hold`] adds one.
    pub fn rule<F: 'static>(
        mut self,
        name: &str,
        holds: impl Fn(&[F]) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.actors.rule(name, holds);
        self
    }

    /// Adds an operation that is an async function at any member. It makes a few calls, and may
    /// `assert!` what it expects. A failure only ends it, and after 15 s it is dropped.
    pub fn client<F>(
        mut self,
        name: &str,
        client: impl Fn(Raft<M, Sim>, Context) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Result<(), Failure>> + 'static,
    {
        self.rules.commands.values.clients.push(name.to_owned());
        self.actors.client(name, client);
        self
    }

    /// As [`Self::client`], in a process outside of the cluster, which never crashes.
    pub fn remote_client<F>(
        mut self,
        name: &str,
        client: impl Fn(ClusterClient<Sim>, Context) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Result<(), Failure>> + 'static,
    {
        self.rules.commands.values.clients.push(name.to_owned());
        self.actors.remote_client(name, client);
        self
    }

    /// Sends each drawn command through this code at a member, such as the handler of a request. It
    /// must keep the promises of [`Raft::apply`]: a linearizable answer, at most one change of the
    /// state, and none after a failure that excludes it.
    pub fn service<F>(
        mut self,
        serve: impl Fn(Raft<M, Sim>, M::Command, Context) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Result<M::Answer, Failure>> + 'static,
    {
        self.actors.service(serve);
        self
    }

    /// Runs the state machine on the engine's nodes without handles, unless a scenario has the
    /// fault `Deploy`. That is faster, but `tend` does not run, and the term is always 1.
    pub const fn bare_nodes(mut self) -> Self {
        self.is_bare = true;
        self
    }

    /// Runs the tests, or the command after the argument `squall`. It must be the `main` of a
    /// target with `harness = false`.
    ///
    /// # Panics
    /// Inside of a `#[test]`, which needs [`Self::test`].
    #[must_use]
    #[track_caller]
    pub fn main(self) -> ExitCode {
        self.target().main()
    }

    /// Runs all scenarios and records as one ordinary `#[test]`. It starts that test again in a
    /// second process, so the code before this call runs twice. Storms with one [name](Self::named)
    /// share their records.
    ///
    /// # Panics
    /// If a scenario or a record fails.
    #[track_caller]
    pub fn test(self) {
        self.target().test();
    }

    fn target(self) -> Target {
        let Self { name, bundled, seeds, rules, actors, old, is_bare } = self;
        let new = Version { code: Arc::new(rules), actors };
        Target {
            name,
            system: Box::new(move |name| application::system(name, new, old?, is_bare)),
            bundled,
            seeds,
        }
    }
}

/// As [`Storm::main`], for a state machine of bytes with its own model. The simulator is compiled
/// again for the subject's type.
#[must_use]
#[track_caller]
pub fn subject_main<S: Subject + Sync>(name: &str, subject: S, bundled: &[&str]) -> ExitCode {
    let bundled = Some(bundled.iter().map(|name| (*name).to_owned()).collect());
    Target {
        name: name.to_owned(),
        system: Box::new(|_| Ok(Box::new(subject))),
        bundled,
        seeds: None,
    }
    .main()
}
