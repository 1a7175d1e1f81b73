//! The handle as a system under test. Each node of the world is a machine that starts a real
//! [`Raft`](squall_raft::Raft) by its builder.
//!
//! One more node, the *outside*, hosts the cluster's clients and the operator. A plan chooses this
//! system by its fault `Deploy`.
//!
//! | module | job |
//! | --- | --- |
//! | `host` | the environment of a process: tasks, streams, disks and stores |
//! | `process`, `tap`, `report`, `view` | the program of a machine, and its reports |
//! | `service`, `store` | any state machine behind a trait object, and the built-in one |
//! | `calls` | the calls of clients, and their checks |
//! | `operator`, `admin_calls` | the operator, and the checks of starts |
//! | `judge`, `roster`, `consensus` | the observer, the member of each machine, and Raft's checks |
//! | `hooks`, `demands`, `outages` | the calls of the run, and the demands for progress |
//!
//! This crate is an inner part of `squall-sim`, whose paths are the public ones.
#![allow(
    rustdoc::private_intra_doc_links,
    reason = "no page shows the inner modules, whose readers see private items too"
)]

mod admin_calls;
#[doc(hidden)]
pub mod calls;
mod consensus;
mod demands;
mod hooks;
#[doc(hidden)]
pub mod host;
mod judge;
pub(crate) mod operator;
mod outages;
#[doc(hidden)]
pub mod process;
#[doc(hidden)]
pub mod report;
mod roster;
#[doc(hidden)]
pub mod service;
mod store;
mod tap;
mod view;

use std::sync::{Arc, LazyLock};

use squall_checkers::model::Model;
use squall_core::{arena, disk, fault_model, run, runner, system, systems, world};
use squall_entropy as entropy;
use squall_language::{extras, plan, scenario};
use squall_raft::types::NodeId;

use self::hooks::HandleHooks;
use self::host::Directory;
use self::judge::Judge;
use self::process::{Config, Program};
use self::report::Report;
use self::service::Service;
use crate::disk::annex::Mounted;
use crate::plan::{Ends, Plan};
use crate::run::account::Account;
use crate::run::clients::all::Clients;
use crate::run::context::Context;
use crate::run::options::How;
use crate::run::settings::{self, SettingsError};
use crate::runner::system::AnySystem;
use crate::system::{Abilities, Setup, Survey, System, SystemKind, WrongAnswer};
use crate::systems::engine::survey;
use crate::systems::raft::end_partial_faults;

type Cx<'a> = Context<'a, Handles>;

/// The outputs of a program beside its packets and disk operations.
type Own = squall_raft::process::Effect<Program>;

/// The settings of a plan that only bare nodes have.
const IGNORED: [&str; 10] = [
    "addresses",
    "careless_operators",
    "database",
    "disk_drills",
    "older_again",
    "older_nodes",
    "older_release",
    "refused_snapshots_ppm",
    "tight_driver",
    "witnesses",
];

/// A deployment of one service.
#[derive(Clone)]
pub struct Handles {
    /// The state machine that its members run.
    pub service: Arc<dyn Service>,
}

impl Default for Handles {
    /// The members run the bundled key-value store.
    fn default() -> Self {
        Self { service: Arc::new(store::Stores) }
    }
}

/// Handles with the bundled key-value store.
#[must_use]
// Otherwise each caller would compile the runs again, at its own level of optimisation.
#[inline(never)]
pub fn key_value() -> &'static dyn AnySystem {
    static HANDLES: LazyLock<Handles> = LazyLock::new(Handles::default);
    &*HANDLES
}

/// The settings of a plan that have no effect on handles.
pub(crate) fn ignored(plan: &Plan) -> Vec<&'static str> {
    plan.engine.changed().into_iter().filter(|name| IGNORED.contains(name)).collect()
}

/// The node after the last machine.
pub(crate) const fn outside(plan: &Plan) -> NodeId {
    NodeId(plan.nodes + 1)
}

impl System for Handles {
    type Process = Program;
    type Spec = calls::Spec;
    type Caller = calls::Caller;
    type Judge = Judge;
    type Hooks = HandleHooks;

    const HAS_OUTSIDE: bool = true;
    const CLONES: bool = false;

    fn system_kind(&self) -> SystemKind {
        SystemKind::Handles
    }

    fn for_run(&self, plan: &Plan) -> Self {
        self.service.for_run(plan).map_or_else(|| self.clone(), |service| Self { service })
    }

    fn set_up(
        &self,
        mut plan: Arc<Plan>,
        how: How,
        _: Abilities,
    ) -> Result<Setup<Self>, SettingsError> {
        // Wrong settings are an error of the plan, and no failure of a start.
        settings::engine(&plan, 1)?;
        let mut ignored = ignored(&plan);
        if plan.faults.iter().any(|fault| fault.ends == Ends::Never) {
            ignored.extend(end_partial_faults(Arc::make_mut(&mut plan)).then_some("permanent"));
        }

        let directory = Directory::default();
        let operator = operator::Operator::new(&plan, &directory, Arc::clone(&self.service));
        let node = |me| {
            let (plan, service, directory) =
                (Arc::clone(&plan), Arc::clone(&self.service), directory.clone());
            (
                NodeId(me),
                Config {
                    me: NodeId(me),
                    plan,
                    service,
                    directory,
                    launch: operator::Launch::default(),
                    annex: Mounted::default(),
                    how,
                },
            )
        };

        let mut world = settings::world(&plan);
        // A client of the plan is a task of the program that it asks, so no network is between
        // them.
        world.client_links = settings::client_links(&settings::calm(&plan.network));
        Ok(Setup {
            nodes: (1..=outside(&plan).0).map(node).collect(),
            hooks: HandleHooks {
                system: self.clone(),
                directory,
                operator,
                goal: demands::Goal::default(),
                outages: outages::of(&plan),
            },
            judge: |hooks, plan, watch| Judge::new(&hooks.system, plan, watch),
            settings: world,
            driver: None,
            cluster_clients: Vec::new(),
            cannot: SystemKind::Handles.row().cannot,
            ignored,
            plan,
        })
    }

    fn spec(&self) -> Option<calls::Spec> {
        None
    }

    fn operation_words(
        &self,
        input: &<calls::Spec as Model>::Input,
        output: Option<&<calls::Spec as Model>::Output>,
    ) -> String {
        calls::words(input, output)
    }

    fn judge_history(&self, judge: &Judge, _: &Clients<Self>) -> Option<WrongAnswer> {
        judge.calls.finish()
    }

    fn history_text(&self, judge: &Judge, _: &Clients<Self>) -> Option<String> {
        judge.calls.history_text()
    }

    fn account(&self, _: &Plan, _: &Judge, account: &mut Account) {
        self.service.account(account);
    }

    fn survey(plan: &Plan) -> Survey<Program> {
        survey::of(plan, |report| {
            if let Report::Node(observation) = report { Some(observation) } else { None }
        })
    }
}
