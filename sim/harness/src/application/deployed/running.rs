//! Runs a user's tasks, clients and service code in a process.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;

use squall_raft::Failure;
use squall_raft::server::env::Env as _;

use super::actors::{Actors, named};
use super::served::Operation;
use super::{Context, Deployed, Machine, lock};
use crate::application::operations;
use crate::handle::host::Sim;
use crate::handle::report::Report;
use crate::handle::service::{Member, Task, Via, is_of_outage};
use crate::run::record::logs::Origin;

/// The pause after a failure, before a task begins again or a client continues.
const PAUSE_NS: u64 = 100_000_000;

/// A call of a client is dropped after this time, so that calls without an end do not pile up.
const CLIENT_NS_MAX: u64 = 15_000_000_000;

impl Deployed {
    fn actors(&self, env: &Sim) -> &Actors {
        &self.0.trial.app.version(self.machine(env).is_old).actors
    }

    async fn guarded<T>(&self, what: &'static str, mut work: Task<'_, T>) -> T {
        poll_fn(|context| self.0.trial.guard.call(what, || work.as_mut().poll(context))).await
    }

    pub(super) async fn run_tasks(&self, member: Member) {
        let (member, env) = (&member, member.env());
        let tasks = self.actors(env).tasks.iter().map(|(name, task)| -> Task<'_, ()> {
            Box::pin(async move {
                let begin = || task(member.clone(), Context::new(self, env, env.entropy()));
                while let Err(failure) = self.guarded("in a task", begin()).await {
                    Report::own(
                        env,
                        format!("begins its task {name:?} again, after the failure: {failure}"),
                        None,
                    );
                    lock(&self.0.failed_tasks).insert(name.clone());
                    env.sleep(PAUSE_NS).await;
                }
            })
        });

        let mut tasks = Vec::from_iter(tasks);
        if self.actors(env).service.is_some() {
            tasks.push(Box::pin(self.read_after_pauses(member)));
        }
        all(tasks).await;
    }

    /// Repeats recent reads when a paused process continues. A real request may then be served
    /// before the node's timers fire, but the world hands it over only after them.
    async fn read_after_pauses(&self, member: &Member) {
        let env = member.env();
        loop {
            let due = env.now().plus_ns(PAUSE_NS);
            env.sleep_until(due).await;
            if env.now() > due.plus_ns(PAUSE_NS) {
                let read = |text: String| -> Task<'_, ()> {
                    Box::pin(async move { drop(self.serve(&text, member.clone(), env).await) })
                };
                let reads = lock(&self.0.served).recent_reads();
                all(reads.into_iter().map(read).collect()).await;
            }
        }
    }

    pub(super) async fn run_operation(
        &self,
        text: &str,
        via: Via,
        cluster: super::Cluster,
    ) -> Result<String, Failure> {
        let env = &match &via {
            Via::Member(member) => member.env().clone(),
            Via::Outside(client) => client.env().clone(),
        };
        let result = match (operations::client(text), via) {
            (Some((name, seed)), via) => {
                self.run_client(name, Context::new(self, env, seed).of_cluster(cluster), via, env)
                    .await
            }
            (None, Via::Member(member)) => self.serve(text, member, env).await,
            (None, Via::Outside(_)) => unreachable!("service code runs at members"),
        };

        if let Err(failure) = &result {
            Report::own(env, format!("fails `{text}`: {failure}"), None);
            env.sleep(PAUSE_NS).await;
        }
        result
    }

    async fn run_client(
        &self,
        name: &str,
        cx: Context,
        via: Via,
        env: &Sim,
    ) -> Result<String, Failure> {
        self.follow_commands(env);
        let work = match via {
            Via::Member(member) => {
                named(&self.actors(env).clients, name).map(|client| client(member, cx.clone()))
            }
            Via::Outside(remote) => named(&self.actors(env).remote_clients, name)
                .map(|client| client(remote, cx.clone())),
        };
        let Some(work) = work else { return Ok("skipped by the old version".to_owned()) };
        lock(&self.0.called_clients).insert(name.to_owned());
        let is_healed = Origin::present().is_some_and(|now| now.at_ns >= self.0.healing_ns);
        if is_healed {
            lock(&self.0.healed_clients).entry(name.to_owned()).or_default();
        }

        let (mut work, mut limit) =
            (pin!(self.guarded("in a client", work)), pin!(env.sleep(CLIENT_NS_MAX)));
        let result = poll_fn(|context| match work.as_mut().poll(context) {
            Poll::Ready(result) => {
                lock(&self.0.healed_clients).extend(is_healed.then(|| (name.to_owned(), true)));
                Poll::Ready(result.map(|()| "done".to_owned()))
            }
            Poll::Pending if cx.owes() => Poll::Pending,
            Poll::Pending => limit.as_mut().poll(context).map(|()| Ok("dropped".to_owned())),
        })
        .await;

        if !result.as_ref().is_err_and(is_of_outage) {
            lock(&self.0.successes)
                .entry(format!("the client {name:?}"))
                .or_default()
                .push(result.is_ok());
        }
        result
    }

    async fn serve(&self, text: &str, member: Member, env: &Sim) -> Result<String, Failure> {
        let (trial, served, now) =
            (&self.0.trial, &self.0.served, || Origin::present().unwrap_or_default());
        let Machine { cluster, is_old, .. } = *self.machine(env);
        let ((bytes, is_query), place) =
            (trial.encode(text, is_old), lock(served).operations.len());
        let alive = Arc::new(());
        let operation = Operation {
            cluster,
            text: text.to_owned(),
            bytes: bytes.clone(),
            began: now(),
            sent: Vec::new(),
            future: Arc::downgrade(&alive),
            end: None,
        };

        lock(served).operations.push(operation);
        let mut work: Task<'_, _> = match &self.actors(env).service {
            Some(serve) => serve((member, text.to_owned()), Context::new(self, env, env.entropy())),
            // The old version has no service code.
            None => Box::pin(async move {
                let answer = if is_query {
                    member.client()?.query(bytes).await?
                } else {
                    member.apply(bytes).await?.answer
                };
                Ok(trial.answer_text(answer, is_query))
            }),
        };

        let result = poll_fn(|context| {
            lock(served).present = Some(place);
            let polled = trial.guard.call("in its service code", || work.as_mut().poll(context));
            lock(served).present = None;
            polled
        })
        .await;

        if !is_query {
            lock(&self.0.successes)
                .entry("the writes of the service".to_owned())
                .or_default()
                .push(result.is_ok());
        }
        lock(served).operations[place].end = Some((result.clone(), now().at_ns));
        result
    }
}

/// Waits for several futures at once.
async fn all(mut tasks: Vec<Task<'_, ()>>) {
    poll_fn(|context| {
        tasks.retain_mut(|task| task.as_mut().poll(context).is_pending());
        if tasks.is_empty() { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
}
