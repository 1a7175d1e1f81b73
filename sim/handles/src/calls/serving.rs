//! Carries out a planned operation: at the member of this process, or through a `ClusterClient` of
//! the outside.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use squall_raft::node::request::Refused;
use squall_raft::server::client::Options;
use squall_raft::server::cluster::Reading;
use squall_raft::server::env::Env as _;
use squall_raft::{ClusterClient, Failure, Status};

use super::draw::Swarm;
use super::making::Callee;
use super::methods::{Method, Promise};
use super::reports::{Invocation, Planned, Success};
use super::{Call, MS, Reply, Sampler, Scale, Timeouts};
use crate::operator::ENTRANCE;
use crate::process;
use crate::service::{Via, Work};

/// The pause after a failure, so that a client does not use up its operations at once.
const PAUSE_NS: u64 = 50 * MS;

/// The callees of one process, each with the client of the plan that uses it.
#[derive(Default)]
pub struct Local(RefCell<Vec<(u64, Arc<Callee>)>>);

impl Callee {
    pub(super) fn new(local: &process::Local, via: Via, first: Status) -> Self {
        let (env, service, swarm) = (
            local.env.clone(),
            Arc::clone(&local.config.service),
            Swarm::of(local.config.plan.seed),
        );
        Self {
            env,
            service,
            swarm,
            scale: Scale::of(&local.config.plan),
            via,
            first,
            link: None,
            is_standard: true,
        }
    }
}

pub async fn answer(local: Rc<process::Local>, Call(planned): Call) -> Reply {
    let (service, sampler) = (&local.config.service, &mut planned.sampler.clone());
    let Some(callee) = callee(&local, &planned, Sampler(!sampler.next())).await else {
        local.env.sleep(Scale::of(&local.config.plan).ns(PAUSE_NS)).await;
        return Reply::Absent;
    };

    let (Work::Command(bytes) | Work::Query(bytes)) = &planned.work else {
        let result = service.own(&planned.text, callee.via.clone(), callee.cluster()).await;
        return result.map_or(Reply::Unknown, |text| Reply::Done {
            answer: Bytes::new(),
            text,
            index: planned.index,
        });
    };

    let call = invocation(&callee, &planned, sampler);
    let end = callee
        .make(Invocation {
            client: planned.client,
            bytes: bytes.clone(),
            text: planned.text.clone(),
            ..call
        })
        .await;

    let index = end.found().and_then(|found| found.index).unwrap_or(planned.index);
    // The moment after an answer is the hardest one for a call that must reflect it.
    if service.is_built_in() && sampler.one_in(callee.swarm.rarity) {
        callee.make_further(index, sampler, &|promise| {
            !planned.is_healed || promise != Promise::HandOver
        });
    }

    if let Some(Success { answer: Some(answer), text, .. }) = end.found() {
        return Reply::Done { answer: answer.clone(), text: text.clone(), index };
    }
    if end.took_ns < call.timeout.drop_ns.unwrap_or(call.timeout.in_ns()) {
        local.env.sleep(callee.scale.ns(PAUSE_NS)).await;
    }

    match end.failure() {
        Some(Failure::Refused(Refused::Unreadable)) => Reply::Unreadable,
        _ if end.had_no_effect() => Reply::Failed,
        _ => Reply::Unknown,
    }
}

/// Draws the call of an operation. A user's service gets the plain ones, which tell their index.
fn invocation(callee: &Callee, planned: &Planned, sampler: &mut Sampler) -> Invocation {
    let is_query = matches!(planned.work, Work::Query(_));
    let timeout = Timeouts { limit_ns: Some(planned.wait_ns), drop_ns: None, scale: callee.scale };
    if !callee.service.is_built_in() {
        let call = callee.invocation(
            if is_query { Method::QueryAt } else { Method::CommandAt },
            0,
            sampler,
        );
        return Invocation {
            reading: if call.relies_on_lease() { Reading::Round } else { call.reading },
            timeout,
            ..call
        };
    }

    let method =
        sampler.method(callee.member().is_some(), &|promise| match (is_query, planned.is_healed) {
            (false, _) => promise == Promise::Command,
            (true, false) => promise.is_read(),
            (true, true) => promise == Promise::Fresh,
        });

    // A planned operation must be able to succeed at any member.
    let method = if method.is_fenced() { Method::Apply } else { method };
    let call = callee.invocation(method, planned.index, sampler);
    Invocation {
        index: planned.index,
        timeout: if planned.is_healed { timeout } else { call.timeout },
        ..call
    }
}

/// The callee of a client. One that follows the members is kept after failures, because it must
/// recover by itself.
async fn callee(
    local: &process::Local,
    planned: &Planned,
    mut sampler: Sampler,
) -> Option<Arc<Callee>> {
    let is_wanted =
        |callee: &Callee| planned.cluster.is_none_or(|cluster| cluster == callee.cluster());
    let may_vary = local.config.service.is_built_in() && !planned.is_healed;
    let is_kept = match local.calls.0.borrow().iter().find(|(client, _)| *client == planned.client)
    {
        Some((_, known)) if planned.outside.is_none() => Some(Arc::clone(known)),
        // A client of a cluster that was given up makes a few more calls. They must not reach the
        // new one.
        Some((_, known)) if may_vary => {
            (!sampler.one_in(if is_wanted(known) { 200 } else { 3 })).then(|| Arc::clone(known))
        }
        Some((_, known)) => (known.is_standard && is_wanted(known)).then(|| Arc::clone(known)),
        None => None,
    };

    if is_kept.is_some() {
        return is_kept;
    }
    let callee = Arc::new(if planned.outside.is_some() {
        Box::pin(connect(local, (may_vary && sampler.one_in(4)).then_some(sampler))).await?
    } else {
        let member = local.member()?;
        Callee::new(local, Via::Member(member.clone()), member.status())
    });
    let all = &mut *local.calls.0.borrow_mut();
    all.retain(|(client, _)| *client != planned.client);
    all.push((planned.client, Arc::clone(&callee)));
    Some(callee)
}

/// Makes a `ClusterClient`. With a sampler, it gets a fixed list of members and drawn settings.
async fn connect(local: &process::Local, sampler: Option<Sampler>) -> Option<Callee> {
    let env = local.env.clone();
    let mut client = ClusterClient::connect(env.clone(), ENTRANCE).await.ok()?;
    let limit = Duration::from_nanos(local.config.plan.engine.election_timeout.high.0);
    let first =
        client.within(limit).statuses().await.into_iter().find_map(|(.., status)| status.ok())?;
    if let Some(mut sampler) = sampler {
        let members =
            first.members.iter().filter_map(|member| Some((member.id, member.address.clone()?)));
        client = if sampler.one_in(3) {
            ClusterClient::new(env, first.cluster, &members.collect())
        } else {
            ClusterClient::with_connections(
                env,
                members.map(|(id, at)| sampler.options(Options::new(first.cluster, id, at))),
            )
        };
    }
    let callee = Callee::new(local, Via::Outside(client), first);
    Some(Callee { link: Some(local.env.entropy()), is_standard: sampler.is_none(), ..callee })
}
