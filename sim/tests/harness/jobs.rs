//! The job queue of `docs/state-machines.md`. A test keeps that page equal to this file.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_raft::server::env::Env;
use squall_raft::{Applying, ClusterClient, Failure, Machine, Raft};
use squall_sim::{Context, Sim, Storm};

#[derive(Default, Serialize, Deserialize)]
pub struct Queue {
    waiting: VecDeque<u64>,
    /// The jobs that workers have, by their receipts.
    taken: BTreeMap<u64, u64>,
    pushed: usize,
    done: usize,
}

#[derive(Clone, Serialize, Deserialize)]
pub enum Command {
    Push,
    Take,
    Ack(u64),
    Expire(u64),
    Count,
}

#[derive(PartialEq, Serialize, Deserialize)]
pub enum Answer {
    Job { job: u64, receipt: u64 },
    Count(usize),
    Done,
    Nothing,
}

impl Machine for Queue {
    type Command = Command;
    type Answer = Answer;

    fn apply(&mut self, command: Command, at: &Applying) -> Answer {
        match command {
            Command::Push => {
                self.pushed += 1;
                self.waiting.push_back(at.index.0);
            }
            Command::Take => {
                let Some(job) = self.waiting.pop_front() else { return Answer::Nothing };
                self.taken.insert(at.index.0, job);
                return Answer::Job { job, receipt: at.index.0 };
            }
            Command::Ack(receipt) if self.taken.remove(&receipt).is_some() => self.done += 1,
            Command::Ack(_) => return Answer::Nothing,
            Command::Expire(receipt) => self.waiting.extend(self.taken.remove(&receipt)),
            Command::Count => return Answer::Count(self.pushed),
        }
        Answer::Done
    }

    fn query(&self, query: Command) -> Option<Answer> {
        matches!(query, Command::Count).then_some(Answer::Count(self.pushed))
    }

    /// The leader takes a job back from its worker after half a second.
    async fn tend<E: Env>(raft: Raft<Self, E>) {
        loop {
            let oldest = raft.read(|queue| queue.taken.keys().next().copied()).await;
            raft.env().sleep_until(raft.env().now().plus_ns(500_000_000)).await;
            if let (Ok(Some(receipt)), true) = (oldest, raft.status().is_leader()) {
                tracing::info!(receipt, "expires");
                drop(raft.apply(Command::Expire(receipt)).await);
            }
        }
    }
}

#[derive(Debug, PartialEq)]
pub struct Acting {
    term: u64,
}

#[derive(Debug, PartialEq)]
struct Finished(u64);

async fn worker(raft: Raft<Queue, Sim>, cx: Context) -> Result<(), Failure> {
    loop {
        cx.sleep(Duration::from_millis(20)).await;
        let status = raft.status();
        if status.is_leader() {
            let _acting = cx.hold(Acting { term: status.term.0 });
            let Answer::Job { job, receipt } = raft.apply(Command::Take).await?.answer else {
                continue;
            };
            cx.sleep(Duration::from_millis(cx.draw().between(1, 200))).await;
            if raft.apply(Command::Ack(receipt)).await?.answer == Answer::Done {
                cx.tell(Finished(job));
            }
        }
    }
}

fn last_is_new<T: PartialEq>(facts: &[T]) -> bool {
    facts.split_last().is_none_or(|(last, earlier)| !earlier.contains(last))
}

async fn ack_twice(client: ClusterClient<Sim>, _: Context) -> Result<(), Failure> {
    if let Answer::Job { receipt, .. } = client.apply::<Queue>(Command::Take).await?.answer {
        client.apply::<Queue>(Command::Ack(receipt)).await?;
        let again = client.apply::<Queue>(Command::Ack(receipt)).await?;
        assert!(again.answer == Answer::Nothing, "receipt {receipt} counts twice");
    }
    Ok(())
}

async fn serve<E: Env>(raft: Raft<Queue, E>, command: Command) -> Result<Answer, Failure> {
    match command {
        Command::Count => raft.read(|queue| Answer::Count(queue.pushed)).await,
        other => Ok(raft.within(Duration::from_millis(300)).apply(other).await?.answer),
    }
}

pub fn storm() -> Storm<Queue> {
    Storm::<Queue>::new()
        .internal("Expire")
        .invariant("no job is lost", |queue| {
            queue.waiting.len() + queue.taken.len() + queue.done == queue.pushed
        })
        .mark("expired", |command, _| matches!(command, Command::Expire(_)))
        .task("worker", worker)
        .rule("at most one worker acts in a term", last_is_new::<Acting>)
        .rule("each job is finished once", last_is_new::<Finished>)
        .remote_client("AckTwice", ack_twice)
        .service(async |raft, command, _| serve(raft, command).await)
}
