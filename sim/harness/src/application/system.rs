//! A user's application as a system under test. Each plan runs it on handles ([`super::deployed`])
//! or on bare nodes ([`super::bare`]).
//!
//! Not here: the user's types ([`super::typed`]), and the choice of commands
//! ([`super::operations`]).

use std::io::{self, Write as _};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Once, OnceLock};

use squall_checkers::violation::Property;

use super::bare::{Bare, Words};
use super::deployed::{Actors, Deployed};
use super::nodes;
use super::operations::{self, Operations};
use super::reuse::{Links, study};
use super::review::Review;
use super::trial::Trial;
use super::typed::Code;
use crate::arena::ArenaKind;
use crate::extras::ScenarioExtras;
use crate::guard::Guard;
use crate::handle::Handles;
use crate::plan::{Client, Plan};
use crate::run::finish::HANDLES;
use crate::run::record::course::Steering;
use crate::run::settings::SettingsError;
use crate::runner::crashpoints::{Part, Walk};
use crate::runner::probes::{Followed, Follower};
use crate::runner::single::{Accounted, How, Ran};
use crate::runner::system::{AnySystem, Named};
use crate::runner::verdict::Failure;
use crate::scenario::{Invalid, Path, ScenarioError, Source};
use crate::system::{Cause, Symptom};
use crate::systems::engine::words::OWN_WORDS;

const USE_THE_ENV: &str = "take time, tasks and randomness from `raft.env()`, use `select!` with \
                           `biased;`, and sort what a hash map gives";

/// One version of an application.
#[doc(hidden)]
pub struct Version {
    pub code: Arc<dyn Code>,
    pub actors: Actors,
}

/// All that a user has put under the storm.
pub(super) struct App {
    pub name: String,
    pub new: Version,
    pub old: Option<Version>,
    /// Set if the user wants bare nodes.
    pub is_bare: bool,
    pub operations: Operations,
}

impl App {
    pub fn version(&self, is_old: bool) -> &Version {
        self.old.as_ref().filter(|_| is_old).unwrap_or(&self.new)
    }

    pub fn needs_handles(&self) -> bool {
        self.old.is_some() || !self.new.actors.is_empty()
    }
}

/// The user's code as a system. An error says what is wrong with its settings.
pub fn system(
    name: &str,
    new: Version,
    old: Option<Version>,
    is_bare: bool,
) -> Result<Box<dyn AnySystem>, String> {
    squall_raft::server::handle::sort_hashed();
    let operations =
        Operations::of(new.code.commands(), &|command| Ok(new.code.encode(command)?.1))?;
    OWN_WORDS.get_or_init(|| Box::new(Words(Arc::clone(&new.code))));
    let app = Arc::new(App { name: name.to_owned(), new, old, is_bare, operations });
    if is_bare && app.needs_handles() {
        return Err(
            "found `bare_nodes` with a task, a client, service code or an upgrade, expected only \
             one of them"
                .to_owned(),
        );
    }
    Ok(Box::new(OwnSystem { app, links: OnceLock::new(), note: Once::new() }))
}

struct OwnSystem {
    app: Arc<App>,
    /// Only new plans and references need them.
    links: OnceLock<Links>,
    /// The note about a `tend` that cannot be simulated.
    note: Once,
}

impl OwnSystem {
    /// The plan that an arena runs. Handles run only in the world.
    fn in_arena(&self, plan: &Arc<Plan>, how: How) -> (Arc<Plan>, How) {
        if how.arena == ArenaKind::World || !nodes::has_handles(plan) {
            return (Arc::clone(plan), how);
        }
        let in_world = (Arc::clone(plan), How { arena: ArenaKind::World, ..how });
        nodes::without_handles(plan, &self.app).map_or(in_world, |bare| (Arc::new(bare), how))
    }

    fn has_async_code(&self, plan: &Plan) -> bool {
        nodes::has_handles(plan) && (self.app.new.code.tends() || self.app.needs_handles())
    }

    fn links(&self) -> &Links {
        self.links.get_or_init(|| study(&self.app.operations, &self.app.new.code))
    }

    fn note(&self, what: &str) {
        self.note
            .call_once(|| drop(writeln!(io::stderr(), "note: `tend` of {} {what}", self.app.name)));
    }

    fn judge_once(&self, plan: &Arc<Plan>, how: How) -> Result<Accounted, SettingsError> {
        let trial = Trial::new(&self.app);
        let (mut ran, account) = match nodes::has_handles(plan) {
            true => trial.guard.judge(Arc::clone(plan), handles(&trial, plan), how)?,
            false => trial.guard.judge(Arc::clone(plan), Bare::new(&trial), how)?,
        };
        if let Some(outcome) = ran.judged.outcome.as_mut().filter(|_| !nodes::has_handles(plan)) {
            outcome.inexpressible.insert(HANDLES, 1);
        }

        // Async code may be correct although it does not repeat. The failure that it has led to is
        // real.
        if self.has_async_code(plan)
            && ran.cause.as_ref().is_some_and(|cause| cause.property == Property::Nondeterminism)
            && let Some(Some((mut failure, cause))) = trial.guard.first_failure.get().cloned()
        {
            failure.message = format!(
                "{}; a second run has differed, so for a replay {USE_THE_ENV}",
                failure.message
            );
            (ran.judged.failure, ran.cause) = (Some(failure), Some(cause));
        }

        if ran.cause.as_ref().is_some_and(|cause| !cause.is_in_history()) {
            trial.keep_applied();
        }
        if let Some(failure) =
            ran.judged.failure.as_ref().filter(|_| trial.is_beyond_model.load(Relaxed))
            && let Some(bare) = nodes::without_handles(plan, &self.app)
        {
            let remedy = "name it by `internal` in the place of `without`, or else such runs \
                          continue without `tend`";
            self.note(&format!(
                "sends an operation that is left out, and then a run fails ({}); {remedy}",
                failure.message
            ));
            return self.judge_once(&Arc::new(bare), how);
        }

        trial.name(ran.judged.failure.as_mut(), ran.cause.as_mut());
        Review::of(&**trial.code(), &trial.guard).amend(&mut ran, how);
        if ran.cause.as_ref().is_some_and(may_be_difference) {
            let thorough = Trial::new(&self.app);
            thorough.is_thorough.store(true, Relaxed);
            system_of(&thorough, plan).follow(plan, how, None, ().into())?;
            add_difference(ran.judged.failure.as_mut(), &thorough);
        }
        Ok((ran, account))
    }
}

fn handles(trial: &Arc<Trial>, plan: &Plan) -> Handles {
    Handles { service: Arc::new(Deployed::new(trial, plan)) }
}

fn system_of(trial: &Arc<Trial>, plan: &Plan) -> Box<dyn AnySystem> {
    if nodes::has_handles(plan) {
        Box::new(handles(trial, plan))
    } else {
        Box::new(Bare::new(trial))
    }
}

/// Returns whether replicas that differ could explain a failure. They can explain any wrong answer,
/// also one of service code.
const fn may_be_difference(cause: &Cause) -> bool {
    match cause.property {
        Property::StateMachineSafety => !matches!(cause.symptom, Symptom::Own(_)),
        property => matches!(property, Property::Linearizability),
    }
}

fn add_difference(failure: Option<&mut Failure>, trial: &Trial) {
    if let Some((failure, difference)) = failure.zip(trial.difference.get()) {
        failure.message = format!("{}; look at {}: {difference}", failure.message, trial.app.name);
    }
}

/// Returns whether code beside the state machine may have reached out of the simulation. Tokio's
/// panic has nothing but its words.
fn has_escaped(failure: &Failure) -> bool {
    failure.property == Property::Nondeterminism
        || failure.property == Property::Panic && failure.message.contains("Tokio 1.x runtime")
}

impl AnySystem for OwnSystem {
    fn split(
        &self,
        source: &Source,
        is_bundled: bool,
    ) -> Result<(String, ScenarioExtras), ScenarioError> {
        operations::split(
            source,
            is_bundled,
            Some(&self.app.operations),
            &self.app.new.code.marks(),
        )
    }

    fn plan(&self, named: &Named, extras: &ScenarioExtras, seed: u64) -> Plan {
        let App { name, new: Version { code, .. }, operations, .. } = &*self.app;
        let mut plan = Plan::draw(&named.name, &named.scenario, seed);
        nodes::choose(&mut plan, &named.scenario, &self.app);
        if named.scenario.script().is_none() {
            operations.fill(
                &mut plan,
                &extras.weights,
                code.commands(),
                self.links(),
                &Guard::new(name),
            );
        }
        plan
    }

    fn admit(&self, clients: &[Client], path: &Path) -> Result<(), Invalid> {
        let code = &self.app.new.code;
        let read = |planned: &str| match operations::client(planned) {
            Some((name, _))
                if code.commands().values().clients.iter().any(|known| known == name) =>
            {
                Ok(false)
            }
            Some((name, _)) => Err(format!("it has no client {name:?}")),
            None => {
                if planned.contains('$') {
                    self.links().check_paths(planned)?;
                }
                Ok(code.encode(planned)?.1)
            }
        };
        operations::admit(clients, path, &read, &self.app.name)
    }

    fn has_handles(&self) -> bool {
        true
    }

    fn is_of_user(&self) -> bool {
        true
    }

    fn judge_with_account(
        &self,
        plan: Arc<Plan>,
        how: How,
        _: &dyn Fn(&Ran),
    ) -> Result<Accounted, SettingsError> {
        let ((plan, how), app) = (self.in_arena(&plan, how), &self.app);
        let (mut ran, account) = self.judge_once(&plan, how)?;
        // The review has judged the state machine alone.
        let is_explained = ran.cause.as_ref().is_some_and(Review::has_found);
        let Some(failure) = ran
            .judged
            .failure
            .as_mut()
            .filter(|it| self.has_async_code(&plan) && !is_explained && has_escaped(it))
        else {
            return Ok((ran, account));
        };

        let Some(bare) = nodes::without_handles(&plan, app) else {
            failure.message =
                format!("{}; `tend`, tasks and clients must {USE_THE_ENV}", failure.message);
            return Ok((ran, account));
        };

        // Such a `tend` is correct in production.
        self.note(&format!(
            "cannot be simulated or repeated, so some runs continue without it; {USE_THE_ENV}"
        ));
        self.judge_once(&Arc::new(bare), How { twice: true, ..how })
    }

    fn follow(
        &self,
        plan: &Arc<Plan>,
        how: How,
        steering: Option<Steering>,
        follower: Follower,
    ) -> Result<Followed, SettingsError> {
        let (trial, (plan, how)) = (Trial::new(&self.app), self.in_arena(plan, how));
        trial.is_thorough.store(follower.wants_states(), Relaxed);
        let mut followed = system_of(&trial, &plan).follow(&plan, how, steering, follower)?;
        if let Some((probe, _)) = &mut followed {
            trial.name(probe.failure.as_mut(), probe.cause.as_mut());
            Review::of(&**trial.code(), &trial.guard).amend_probe(probe);
            add_difference(probe.failure.as_mut(), &trial);
        }
        Ok(followed)
    }

    fn walk(
        &self,
        plan: &Arc<Plan>,
        how: How,
        part: Part,
        told: &mut dyn FnMut(u64, &Walk),
    ) -> Result<Walk, SettingsError> {
        // A walk copies bare nodes at each point, but must repeat the whole run of handles.
        let bare = nodes::without_handles(plan, &self.app).filter(|_| !self.app.new.code.tends());
        let (plan, how) = self.in_arena(&bare.map_or_else(|| Arc::clone(plan), Arc::new), how);
        system_of(&Trial::new(&self.app), &plan).walk(&plan, how, part, told)
    }
}
