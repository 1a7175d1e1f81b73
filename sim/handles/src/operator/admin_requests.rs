//! The operator's requests to a program, which carries them out by public calls: of its handle, or
//! outside of a new client.
//!
//! Not here: their choice ([`super::members`], [`super::jobs`]).

use std::fmt;
use std::rc::Rc;

use bytes::Bytes;
use squall_raft::membership::Change;
use squall_raft::process::{HashEncode, Sink};
use squall_raft::server::cluster::Who;
use squall_raft::types::NodeId;
use squall_raft::{ClusterClient, Failure};

use super::ENTRANCE;
use crate::calls::{Scale, Timeouts, fetch_backup};
use crate::process::Local;

/// A public call, named after its method.
#[derive(Clone, Debug)]
pub(super) enum Call {
    Shutdown,
    Backup,
    Add(String),
    AddLearner(String),
    Remove(Who),
    Replace(Who, String),
    Change(Box<Change>),
}

#[derive(Clone, Debug)]
pub struct Order {
    pub(super) call: Call,
    /// Random bits. They decide the time limit, and the reply repeats them.
    pub(super) key: u64,
}

#[derive(Clone, Debug)]
pub struct Reply {
    pub(super) key: u64,
    /// `None` if the future was dropped.
    pub(super) result: Option<Result<Answer, Failure>>,
}

#[derive(Clone, Debug)]
pub(super) enum Answer {
    Done,
    Member(NodeId),
    Backup(Bytes),
}

pub(crate) async fn answer(local: Rc<Local>, Order { call, key }: Order) -> Reply {
    let timeout = Timeouts::draw(key, Scale::of(&local.config.plan));
    // A handle and a client have these methods, but share no trait.
    macro_rules! change {
        ($on:expr) => {
            match &call {
                Call::Add(address) => $on.add(address).await.map(Answer::Member),
                Call::AddLearner(address) => $on.add_learner(address).await.map(Answer::Member),
                Call::Remove(who) => $on.remove(who.clone()).await.map(Answer::Member),
                Call::Replace(who, address) => {
                    $on.replace(who.clone(), address).await.map(Answer::Member)
                }
                Call::Change(change) => $on.change((**change).clone()).await.map(|()| Answer::Done),
                Call::Shutdown | Call::Backup => Err(Failure::Stopped),
            }
        };
    }

    let work = async {
        if let Some(member) = local.member() {
            let member = member.within(timeout.limit());
            return timeout.timed(&local.env, &call, async { change!(member) }).await;
        }
        let client = ClusterClient::connect_as_operator(local.env.clone(), ENTRANCE)
            .await?
            .within(timeout.limit());
        if matches!(call, Call::Backup) {
            return fetch_backup(&client).await.map(|(_, bytes)| Answer::Backup(bytes.into()));
        }
        timeout.timed(&local.env, &call, async { change!(client) }).await
    };

    let result = match (&call, local.member()) {
        (Call::Shutdown, Some(member)) => {
            // Another part of a service may shut its clone down at the same time.
            let second =
                async { if key.is_multiple_of(2) { member.shutdown().await } else { Ok(()) } };
            let (first, second) = tokio::join!(biased; member.shutdown(), second);
            Some(first.and(second).map(|()| Answer::Done))
        }
        _ => timeout.run(&local.env, Box::pin(work)).await,
    };
    Reply { key, result }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Shutdown => f.write_str("shutdown()"),
            Self::Backup => f.write_str("backup()"),
            Self::Add(address) => write!(f, "add({address})"),
            Self::AddLearner(address) => write!(f, "add_learner({address})"),
            Self::Remove(who) => write!(f, "remove({who})"),
            Self::Replace(who, address) => write!(f, "replace({who}, {address})"),
            Self::Change(_) => f.write_str("change(..)"),
        }
    }
}

impl fmt::Display for Order {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.call.fmt(f)
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.result {
            Some(Ok(_)) => f.write_str("the operator's call is done"),
            Some(Err(failure)) => write!(f, "the operator's call fails: {failure}"),
            None => f.write_str("the operator's call is dropped"),
        }
    }
}

impl HashEncode for Order {
    fn encode<S: Sink>(&self, sink: &mut S) {
        sink.u64(self.key);
    }
}

impl HashEncode for Reply {
    fn encode<S: Sink>(&self, sink: &mut S) {
        sink.pair(self.key, matches!(self.result, Some(Ok(_))).into());
    }
}
