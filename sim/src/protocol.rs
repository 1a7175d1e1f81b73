//! Puts a protocol of your own under the storm.
//!
//! A [`Protocol`] is one node. It takes requests, messages and timeouts, and acts through an
//! [`Io`]. The storm draws faults and operations from a scenario file. [`main`] tests a
//! linearizable key-value store. [`Storm`] also takes a protocol that [`Serves`] its own requests,
//! another model or none, and rules that must hold eventually. The guide is `docs/protocols.md`.
//!
//! ```no_run
//! use squall_sim::protocol::{Io, Protocol, Request, Store};
//!
//! /// Node 1 keeps everything in its memory, so it loses writes when it is killed.
//! #[derive(Debug, Default)]
//! struct Forgetful(Store);
//!
//! impl Protocol for Forgetful {
//!     type Message = ();
//!     type Record = ();
//!
//!     fn start(_: Vec<()>, io: &mut Io<'_, Self>) -> Self {
//!         if io.me() == 1 {
//!             io.leads(1);
//!         }
//!         Self::default()
//!     }
//!
//!     fn request(&mut self, request: Request, io: &mut Io<'_, Self>) {
//!         match io.me() {
//!             1 => io.answer(request.id, self.0.apply(&request.operation)),
//!             _ => io.redirect(request.id, Some(1)),
//!         }
//!     }
//! }
//!
//! fn main() -> std::process::ExitCode {
//!     squall_sim::protocol::main::<Forgetful>("forgetful", &["leader-crash"])
//! }
//! ```

use std::fmt::Debug;
use std::marker::PhantomData;
use std::process::ExitCode;

use serde::Serialize;
use serde::de::DeserializeOwned;
#[doc(inline)]
pub use squall_checkers::history::Outcome;
use squall_harness::application::Value;
#[doc(inline)]
pub use squall_harness::protocol::{
    Answer, Call, Capability, Id, Ids, Io, Operation, Order, Protocol, Replica, Reports, Request,
    RoleKind, Serves, Store, system, tasks,
};
use squall_harness::protocol::{Requests, Rules, Workload, guarded};

use crate::Draw;
use crate::harness::Target;

/// Runs the tests of a protocol, or the command after the argument `squall`. It must be the `main`
/// of a target with `harness = false`.
///
/// Each file in the folder `scenarios/` is a test, and so are the `bundled` scenarios and the
/// records in `seeds/`. Records know the protocol by its `name`.
#[must_use]
#[track_caller]
pub fn main<P: Protocol>(name: &str, bundled: &[&str]) -> ExitCode {
    Storm::<P>::new(name).bundled(bundled.iter().copied()).main()
}

/// The test target of the protocol `P`, whose clients send requests `Q` and get answers `A`.
#[must_use = "`main` runs it"]
pub struct Storm<P, Q = Operation, A = Answer> {
    name: String,
    bundled: Vec<String>,
    workload: Workload<Q>,
    rules: Rules,
    /// The first call that does not fit the workload.
    misplaced: Option<&'static str>,
    types: PhantomData<fn() -> (P, A)>,
}

impl<P: Protocol> Storm<P> {
    /// A storm of key-value operations, whose answers must be linearizable. Records know the
    /// protocol by its `name`.
    pub fn new(name: &str) -> Self {
        Self::with(name, Workload::KeyValue)
    }

    /// A storm of the protocol's own requests. It has no [model](Self::model) yet.
    pub fn serving(name: &str) -> Storm<P, P::Request, P::Answer>
    where
        P: Serves,
    {
        Storm::with(name, Workload::Own(Requests::of::<P>())).without_model()
    }

    /// A storm whose clients send nothing, for a protocol such as an election or a failure
    /// detector.
    pub fn without_requests(name: &str) -> Self {
        Self::with(name, Workload::Nothing).without_model()
    }
}

impl<P: Protocol, Q: Clone + Debug + Serialize + DeserializeOwned + 'static, A: Clone + 'static>
    Storm<P, Q, A>
{
    fn with(name: &str, workload: Workload<Q>) -> Self {
        let (bundled, rules, misplaced, types) = Default::default();
        Self { name: name.to_owned(), bundled, workload, rules, misplaced, types }
    }

    /// Adds bundled scenarios by their names in `squall scenario list`, or files and folders by
    /// their paths in the package.
    pub fn bundled(mut self, names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.bundled.extend(names.into_iter().map(Into::into));
        self
    }

    /// Adds a scenario file, or a folder of them, as [`crate::Storm::scenarios`] does.
    pub fn scenarios(self, path: &str) -> Self {
        self.bundled([path])
    }

    /// Adds an operation, or replaces the one with this name. `draw` must take all its randomness
    /// from its argument.
    pub fn operation(
        self,
        name: &str,
        draw: impl Fn(&mut Draw) -> Q + Send + Sync + 'static,
    ) -> Self {
        self.drawing("operation", |own| {
            drop(own.commands.given.insert(name.to_owned(), Some(Box::new(draw))))
        })
    }

    /// Leaves an operation out.
    pub fn without(self, name: &str) -> Self {
        self.drawing("without", |own| drop(own.commands.given.insert(name.to_owned(), None)))
    }

    /// Shows a value of a type that serde cannot describe, as [`crate::Storm::example`] does.
    pub fn example(self, value: impl Serialize) -> Self {
        self.drawing("example", |own| own.commands.values.examples.push(Value::of(&value)))
    }

    /// Draws only the small values of [`Draw::any`].
    pub fn small_values(self) -> Self {
        self.drawing("small_values", |own| own.commands.values.are_small = true)
    }

    fn drawing(mut self, call: &'static str, change: impl FnOnce(&mut Requests<Q>)) -> Self {
        match &mut self.workload {
            Workload::Own(requests) => change(requests),
            Workload::KeyValue | Workload::Nothing => {
                self.misplaced = self.misplaced.or(Some(call))
            }
        }
        self
    }

    /// Demands that the answers are linearizable: `step` must give them, in some order that
    /// respects real time. States of the model count as equal if their `Debug` texts are.
    pub fn model<T: Clone + Debug + Send + Sync + 'static>(
        self,
        initial: T,
        step: fn(&mut T, Q) -> A,
    ) -> Self
    where
        A: PartialEq,
    {
        self.model_by_key(|_| (), initial, step)
    }

    /// As [`Self::model`], with one copy of `initial` for each key. That search is much shorter.
    pub fn model_by_key<K: Debug + 'static, T: Clone + Debug + Send + Sync + 'static>(
        mut self,
        key: fn(&Q) -> K,
        initial: T,
        step: fn(&mut T, Q) -> A,
    ) -> Self
    where
        A: PartialEq,
    {
        self.rules.model(key, initial, step);
        self
    }

    /// Drops the demand that the answers are linearizable.
    pub fn without_model(mut self) -> Self {
        self.rules.without_model();
        self
    }

    /// Adds a rule over all calls of a run, in the order of their ends. An `Err` says what is
    /// wrong.
    pub fn check(
        mut self,
        name: &str,
        holds: impl Fn(&[Call<Q, A>]) -> Result<(), String> + Send + Sync + 'static,
    ) -> Self {
        self.rules.check(name, holds);
        self
    }

    /// Adds a rule that must come to hold after the faults have ended and the clients have stopped.
    /// It gets the healthy and linked nodes, each with its id, and all calls. An `Err` says what is
    /// still wrong.
    pub fn eventually(
        mut self,
        name: &str,
        holds: impl Fn(&[(u64, &P)], &[Call<Q, A>]) -> Result<(), String> + Send + Sync + 'static,
    ) -> Self {
        self.rules.eventually(name, holds);
        self
    }

    /// Runs the tests, or the command after the argument `squall`. It must be the `main` of a
    /// target with `harness = false`.
    #[must_use]
    #[track_caller]
    pub fn main(self) -> ExitCode {
        self.target().main()
    }

    /// Runs all scenarios and records as one ordinary `#[test]`, as [`crate::Storm::test`] does.
    ///
    /// # Panics
    /// If a scenario or a record fails.
    #[track_caller]
    pub fn test(self) {
        self.target().test();
    }

    fn target(self) -> Target {
        let Self { name, bundled, workload, rules, misplaced, .. } = self;
        let system = Box::new(move |name: &str| match misplaced {
            Some(call) => {
                Err(format!("found a call of `{call}`, expected it only after `Storm::serving`"))
            }
            None => guarded(system::<P>(name), workload, rules),
        });
        Target { name, system, bundled: Some(bundled), seeds: None }
    }
}
