//! Requests that wait for the node. Those that arrive while it is busy are handed over together.
//!
//! No request waits for a batch to fill up. A task that brings a request takes the node's lock as
//! soon as it can get it. It then passes on all requests that have arrived meanwhile, including
//! those of other tasks. So batches grow with the load of the node. Callers in the node's own
//! process each bring one request, so a busy node first lets the other ready tasks run. The queue
//! is bounded, because a place for each answer is reserved before.
//!
//! Not here: how the node handles a batch ([`crate::node`]).

use std::collections::VecDeque;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use super::answers::ReplyTo;
use crate::node::request::Request;
use crate::server::env::tasks::lock;
use crate::server::limits::Limits;

/// One request and the destination of its answer.
pub(in crate::server) type Asked = (Request, ReplyTo);

/// The queue, oldest first.
#[derive(Default)]
pub(in crate::server) struct Waiting {
    queue: Mutex<VecDeque<Asked>>,
    /// True if the node owes answers.
    is_busy: AtomicBool,
    /// True if a task is about to serve the queue.
    has_task: AtomicBool,
}

impl Waiting {
    /// Adds a request. The caller must take a batch afterwards.
    pub(in crate::server) fn push(&self, asked: Asked) {
        lock(&self.queue).push_back(asked);
    }

    pub(in crate::server) fn len(&self) -> usize {
        lock(&self.queue).len()
    }

    pub(in crate::server) fn set_busy(&self, is_busy: bool) {
        self.is_busy.store(is_busy, Ordering::Relaxed);
    }

    pub(in crate::server) fn is_busy(&self) -> bool {
        self.is_busy.load(Ordering::Relaxed)
    }

    /// Notes whether a task is about to serve the queue, and returns whether one was.
    pub(in crate::server) fn set_task(&self, has_task: bool) -> bool {
        self.has_task.swap(has_task, Ordering::AcqRel)
    }

    /// Takes the next batch, and returns whether more requests are left.
    pub(in crate::server) fn take(&self, limits: &Limits) -> (Vec<Asked>, bool) {
        let mut waiting = lock(&self.queue);
        let mut bytes = 0;
        let fits = |(request, _): &&Asked| {
            let is_first = bytes == 0;
            bytes = payload_bytes(request).saturating_add(bytes).max(1);
            is_first || bytes <= limits.batch_bytes_max
        };
        let count = waiting.iter().take(limits.batch_requests_max).take_while(fits).count();
        let batch = waiting.drain(..count).collect();
        (batch, !waiting.is_empty())
    }
}

const fn payload_bytes(request: &Request) -> u64 {
    match request {
        Request::Command { command, .. } => command.len() as u64,
        Request::Query { query }
        | Request::LeaseQuery { query }
        | Request::FollowerQuery { query }
        | Request::LocalQuery { query } => query.len() as u64,
        Request::Register
        | Request::Campaign
        | Request::Snapshot
        | Request::Change(_)
        | Request::HandOver { .. }
        | Request::Members
        | Request::Status
        | Request::WaitApplied { .. }
        | Request::ReadSnapshot { .. } => 0,
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use tokio::sync::oneshot;

    use super::*;
    use crate::config::Config;
    use crate::membership::Configuration;
    use crate::types::{ClusterId, NodeId};

    fn query(bytes: usize) -> Asked {
        (
            Request::Query { query: Bytes::from(vec![0; bytes]) },
            ReplyTo::Caller(oneshot::channel().0),
        )
    }

    #[test]
    fn a_batch_obeys_both_limits_and_is_never_empty() {
        let members = Configuration::of_voters([NodeId(1)]).expect("one voter");
        let config = Config::new(ClusterId(7), NodeId(1), members);
        let limits =
            Limits { batch_requests_max: 3, batch_bytes_max: 10, ..Limits::for_config(&config) };
        let waiting = Waiting::default();
        [4, 6, 1, 0, 0, 0, 0, 11, 10, 1].into_iter().for_each(|bytes| waiting.push(query(bytes)));

        let mut batches = Vec::new();
        loop {
            let (batch, more) = waiting.take(&limits);
            batches
                .push(batch.iter().map(|(request, _)| payload_bytes(request)).collect::<Vec<_>>());
            if !more {
                break;
            }
        }
        assert_eq!(batches, [vec![4, 6], vec![1, 0, 0], vec![0, 0], vec![11], vec![10], vec![1]]);
        assert_eq!(waiting.take(&limits).0.len(), 0);
    }
}
