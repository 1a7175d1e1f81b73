//! A user's protocol, as campaigns and records know it.

use std::fmt::Debug;
use std::marker::PhantomData;
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;
use squall_checkers::violation::Property;

use crate::application::operations::{self, Operations};
use crate::application::reuse::Links;
use crate::arena::ArenaKind;
use crate::extras::ScenarioExtras;
use crate::plan::{Client, Engine, Plan};
use crate::protocol::erased::{Claims, Typed};
use crate::protocol::rules::Answers;
use crate::protocol::system::OwnProtocol;
use crate::protocol::{Protocol, Requests, Rules};
use crate::run::record::course::Steering;
use crate::run::settings::SettingsError;
use crate::runner::crashpoints::{Part, Walk};
use crate::runner::probes::{Followed, Follower};
use crate::runner::single::{Accounted, How, Ran};
use crate::runner::system::{AnySystem, Named, Support};
use crate::scenario::error::suggest;
use crate::scenario::text::{Text, blanked};
use crate::scenario::vocabulary::Vocabulary;
use crate::scenario::{Event, Invalid, MessageKind, Path, ScenarioError, Source};
use crate::system::System as _;

/// A protocol as the second argument of [`judge`](crate::runner::single::judge), for programs that
/// run single plans.
#[must_use]
pub fn system<P: Protocol>(name: &str) -> OwnProtocol {
    OwnProtocol::new(name, Arc::new(Typed::<P>(PhantomData)))
}

/// The requests that a protocol's clients send.
pub enum Workload<Q> {
    /// The key-value operations of the scenario.
    KeyValue,
    /// Requests of its own type.
    Own(Requests<Q>),
    /// No requests.
    Nothing,
}

/// A protocol for the campaigns of this process, whose scenarios then take its names. An error says
/// which of its claims is wrong.
pub fn guarded<Q: Debug + Serialize + DeserializeOwned + 'static>(
    protocol: OwnProtocol,
    workload: Workload<Q>,
    rules: Rules,
) -> Result<Box<dyn AnySystem>, String> {
    let has_requests = !matches!(workload, Workload::Nothing);
    let requests =
        if let Workload::Own(requests) = workload { Some(Arc::new(requests) as _) } else { None };
    install(OwnProtocol { requests, rules: Arc::new(rules), ..protocol }, has_requests)
}

fn install(protocol: OwnProtocol, has_requests: bool) -> Result<Box<dyn AnySystem>, String> {
    let Claims { settings, kinds, marks, is_raft, .. } = protocol.claims;
    if let Some(found) = settings.iter().find(|found| !Engine::names().contains(found)) {
        let hint = suggest(found, Engine::names().into_iter());
        return Err(format!(
            "found {found:?} in `SETTINGS`, expected a field of `engine` or `limits`{hint}"
        ));
    }
    if let Some(at) = (0..kinds.len()).find(|at| kinds[..*at].contains(&kinds[*at])) {
        return Err(format!("found {:?} twice in `KINDS`, expected each kind once", kinds[at]));
    }

    let events: &[_] =
        if is_raft { &Event::ALL } else { &[Event::Sync, Event::Recovered, Event::BecomeLeader] };
    Vocabulary { kinds, marks, events, has_programs: false }.install();
    let operations = protocol
        .requests
        .as_ref()
        .map(|own| Operations::of(own.commands(), &|text| own.is_read(text)));
    Ok(Box::new(Guarded { operations: operations.transpose()?, protocol, has_requests }))
}

/// A protocol whose runs each get a guard.
struct Guarded {
    protocol: OwnProtocol,
    /// The operations of its own requests.
    operations: Option<Operations>,
    has_requests: bool,
}

/// Takes out each field `kind` or `kinds` that names a message which the protocol lacks. Its fault
/// then hits any of its own kinds.
fn without_foreign_kinds(bundled: &str) -> String {
    let text = Text::new(bundled);
    let says = |at: usize| text.says(text.tokens()[at]);
    let is_foreign = |at| {
        says(at).starts_with('"') && MessageKind::from_name(says(at).trim_matches('"')).is_none()
    };
    let fields = (0..text.tokens().len())
        .filter(|at| text.punct(*at) == Some('('))
        .flat_map(|open| text.items(open));
    let foreign = fields.filter(|field| {
        matches!(says(field.start), "kind" | "kinds") && field.clone().any(is_foreign)
    });
    blanked(bundled, &Vec::from_iter(foreign.map(|field| text.with_comma(field))))
}

impl AnySystem for Guarded {
    fn split(
        &self,
        source: &Source,
        is_bundled: bool,
    ) -> Result<(String, ScenarioExtras), ScenarioError> {
        let marks = self.protocol.claims.marks;
        match is_bundled {
            true => operations::split(
                &Source { text: without_foreign_kinds(&source.text), ..source.clone() },
                true,
                None,
                marks,
            ),
            false => operations::split(source, false, self.operations.as_ref(), marks),
        }
    }

    fn plan(&self, named: &Named, extras: &ScenarioExtras, seed: u64) -> Plan {
        let mut plan = Plan::draw(&named.name, &named.scenario, seed);
        if !self.has_requests {
            plan.clients.iter_mut().for_each(|client| client.operations.clear());
        }
        if let (Some(operations), Some(own), None) =
            (&self.operations, &self.protocol.requests, named.scenario.script())
        {
            operations.fill(
                &mut plan,
                &extras.weights,
                own.commands(),
                &Links::default(),
                &self.protocol.anew().guard,
            );
        }
        plan
    }

    fn admit(&self, clients: &[Client], path: &Path) -> Result<(), Invalid> {
        let Some(own) = &self.protocol.requests else { return Ok(()) };
        operations::admit(clients, path, &|text| own.is_read(text), &self.protocol.guard.name)
    }

    fn support(&self) -> Support {
        let (cannot, has_listed_kinds) =
            (self.protocol.cannot(), !self.protocol.claims.kinds.is_empty());
        Support {
            arenas: &[ArenaKind::World],
            cannot,
            has_listed_kinds,
            shows_leaders: false,
            surveys_log: false,
        }
    }

    fn properties(&self, _: ArenaKind) -> (Vec<Property>, Vec<Property>) {
        let mut properties = self.protocol.system_kind().row().properties;
        let has_model = !matches!(self.protocol.rules.answers, Answers::Any);
        properties.retain(|property| has_model || *property != Property::Linearizability);
        (properties, Vec::new())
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
        let protocol = self.protocol.anew();
        Arc::clone(&protocol.guard).judge(plan, protocol, how)
    }

    fn follow(
        &self,
        plan: &Arc<Plan>,
        how: How,
        steering: Option<Steering>,
        follower: Follower,
    ) -> Result<Followed, SettingsError> {
        self.protocol.follow(plan, how, steering, follower)
    }

    fn walk(
        &self,
        plan: &Arc<Plan>,
        how: How,
        part: Part,
        told: &mut dyn FnMut(u64, &Walk),
    ) -> Result<Walk, SettingsError> {
        self.protocol.walk(plan, how, part, told)
    }
}
