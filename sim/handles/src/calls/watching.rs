//! A worker beside a member of the built-in service. It compares the member's streams with its
//! status, and makes calls of its own.
//!
//! It calls at each change of the leader, and at once after a pause of its process. A member's
//! knowledge is oldest at those moments.

use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use squall_raft::observation::Observation;
use squall_raft::server::env::Env as _;
use squall_raft::server::handle::{Leaderships, Observer};
use squall_raft::{Event, Failure, Leadership, LogIndex, NodeId, Overflow, Status};

use super::making::Callee;
use super::methods::{Method, Promise};
use super::{MS, Report, Sampler};
use crate::operator::Symptom;
use crate::process::Local;
use crate::service::{Member, Via};
use crate::store::{Command, Verb};

/// Works until the member has ended.
pub async fn in_background(local: Rc<Local>) {
    let Some(member) = local.member().filter(|_| local.config.service.is_built_in()) else {
        return;
    };
    if at_once(member.ended()).is_some() {
        // It has halted in the last step of its start, so an observer would come too late.
        return;
    }

    let (env, sampler) = (&local.env, &mut Sampler(local.env.entropy()));
    let callee = Arc::new(Callee::new(&local, Via::Member(member.clone()), member.status()));
    let mut streams = Streams::of(&member, sampler);
    let why = loop {
        let mut told = tokio::select! {
            biased;
            why = member.ended() => break why,
            Some(told) = streams.leaderships.next() => Some(told),
            () = env.sleep(callee.scale.ns((20 + sampler.below(400)) * MS)) => None,
        };
        let calls = if told.is_some_and(|told| told.is_leader) { 3 } else { 1 };
        while let Some(leadership) = told {
            Report::Told(leadership).send(env);
            (streams.leadership, told) =
                (leadership, at_once(streams.leaderships.next()).flatten());
        }
        let status = member.status();
        Symptom::of(&status).send(env);
        if let Err(what) = streams
            .drain()
            .and_then(|()| member.client().map_or(Ok(()), |_| streams.compare(&member, &status)))
        {
            Report::Contradiction(format!("{what} ({status})")).send(env);
        }
        // These calls write nothing, so an idle cluster comes to rest.
        let fits = |promise: Promise| {
            promise.is_read() || matches!(promise, Promise::WaitForLeader | Promise::WaitApplied)
        };
        for _ in 0..calls {
            callee.make_further(status.commit_index.0, sampler, &fits);
        }
        // An operator who sees a problem often takes a backup first.
        if !status.problems.is_empty() && callee.swarm.has(Promise::Backup) && sampler.one_in(16) {
            callee.make_further(0, sampler, &|promise| promise == Promise::Backup);
        }
        if status.is_leader() {
            let (call, callee) =
                (callee.invocation(Method::VerifyLeader, 0, sampler), Arc::clone(&callee));
            env.spawn(async move { drop(callee.make(call).await) });
        }
    };

    if let Err(what) = streams
        .drain()
        .and_then(|()| streams.ended(&why))
        .and_then(|()| refuses_calls(&callee, &why, sampler))
    {
        Report::Contradiction(format!("{what} ({why})")).send(env);
    }
}

/// The result of a future that does not have to wait.
fn at_once<T>(future: impl Future<Output = T>) -> Option<T> {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => Some(result),
        Poll::Pending => None,
    }
}

fn demand(holds: bool, otherwise: &'static str) -> Result<(), &'static str> {
    if holds { Ok(()) } else { Err(otherwise) }
}

fn refuses_calls(
    callee: &Callee,
    why: &Failure,
    sampler: &mut Sampler,
) -> Result<(), &'static str> {
    let mut call =
        callee.invocation(sampler.method(true, &|promise| promise != Promise::Status), 0, sampler);
    call.bytes = Command::new(sampler.next(), Verb::Recite).encode();
    let is_refused = at_once(callee.make(call)).is_some_and(|end| end.failure() == Some(why));
    demand(is_refused, "a call after `ended` does not fail at once with its reason")
}

/// The streams of one member, and their last news.
struct Streams {
    leaderships: Leaderships,
    leadership: Leadership,
    /// An observer with room for all events.
    whole: Observer,
    /// An observer with the same filter, whose queue overflows.
    small: Observer,
    capacity: usize,
    overflow: Overflow,
    has_overflowed: bool,
    applied: Option<LogIndex>,
    members: Vec<NodeId>,
    last: Option<Event>,
}

fn passes(event: &Event) -> bool {
    let Event::Engine(observation) = event else { return true };
    matches!(observation, Observation::Applied { .. } | Observation::Restored { .. })
}

fn take(observer: &mut Observer) -> Vec<Event> {
    std::iter::from_fn(|| at_once(observer.next()).flatten()).collect()
}

impl Streams {
    fn of(member: &Member, sampler: &mut Sampler) -> Self {
        let (capacity, overflow) =
            (sampler.pick(&[1, 4, 16]), sampler.pick(&[Overflow::Drop, Overflow::End]));
        Self {
            leaderships: member.leadership(),
            leadership: Leadership::default(),
            whole: member.observe(passes, usize::MAX, Overflow::End),
            small: member.observe(passes, capacity, overflow),
            capacity,
            overflow,
            has_overflowed: false,
            applied: None,
            members: member.status().members.iter().map(|member| member.id).collect(),
            last: None,
        }
    }

    /// Reads both observers.
    fn drain(&mut self) -> Result<(), &'static str> {
        let mut events = take(&mut self.whole);
        for event in &events {
            demand(passes(event), "`observe` gives an event that its filter refuses")?;
            match *event {
                Event::Engine(Observation::Applied { index, .. }) => {
                    demand(
                        self.applied.replace(index).is_none_or(|last| last.next() == index),
                        "`observe` skips an entry",
                    )?;
                }
                Event::Engine(Observation::Restored { index, .. }) => self.applied = Some(index),
                Event::Members(ref members) => {
                    self.members = members.iter().map(|member| member.id).collect()
                }
                _ => {}
            }
        }

        self.last = events.last().cloned().or(self.last.take());
        let excess = events.len().saturating_sub(self.capacity);
        if self.has_overflowed {
            events.clear();
        } else if self.overflow == Overflow::Drop {
            events.drain(..excess);
        } else if excess > 0 {
            events.truncate(self.capacity);
            events.push(Event::Overflowed);
            self.has_overflowed = true;
        }

        demand(
            take(&mut self.small) == events,
            "the queue of an observer breaks its rule for an overflow",
        )?;
        demand(
            self.small.observed() + self.small.dropped() == self.whole.observed(),
            "an observer miscounts its events",
        )
    }

    fn compare(&self, member: &Member, status: &Status) -> Result<(), &'static str> {
        let Leadership { term, leader, is_leader, .. } = self.leadership;
        let is_same = (term, leader, is_leader) == (status.term, status.leader, status.is_leader());
        let has_members = status.members.iter().map(|member| &member.id).eq(&self.members);
        let has_address = status
            .member(member.id())
            .is_none_or(|me| me.address.as_deref() == Some(member.address()));
        demand(has_address, "`address` differs from the status")?;
        demand(
            is_leader || leader.is_none() || member.stats().bytes_received > 0,
            "`stats` has not counted the leader's bytes",
        )?;
        demand(
            is_same || status.role.is_none(),
            "the last item of `leadership` differs from the status",
        )?;
        demand(
            has_members || status.role.is_none(),
            "the last members of `observe` differ from the status",
        )
    }

    fn ended(&mut self, why: &Failure) -> Result<(), &'static str> {
        while let Some(leadership) =
            at_once(self.leaderships.next()).ok_or("`leadership` outlives its member")?
        {
            self.leadership = leadership;
        }
        demand(
            !self.leadership.is_leader,
            "`leadership` ends with the news that its member leads",
        )?;
        let has_ended = matches!(&self.last, Some(Event::Ended(told)) if told == why)
            && at_once(self.whole.next()) == Some(None);
        demand(has_ended, "`observe` does not end with the reason of `ended`")
    }
}
