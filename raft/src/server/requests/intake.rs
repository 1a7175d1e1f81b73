//! The entrance for every request, of a remote client or of this process. Requests that pass the
//! checks go to the node in batches.
//!
//! Read next: [`super::status`] and [`crate::server::shared_node::gate`], which see each request
//! first.

use crate::applier::StateMachine;
use crate::membership::ChangeError;
use crate::node::Node;
use crate::node::request::{Refused, Reply, Request};
use crate::process::{Input, RequestId};
use crate::server::env::Env;
use crate::server::env::tasks::let_others_run;
use crate::server::queues::answers::{Answer, ReplyTo};
use crate::server::queues::fence::take_fenced;
use crate::server::queues::waiting::Asked;
use crate::server::shared_node::{NodeState, SharedNode};
use crate::server::stats::add;
use crate::types::NodeId;

impl<S: StateMachine + Send + 'static, E: Env> SharedNode<S, E> {
    /// Sends the node a request. The answer comes once, now or later. A busy node gets it together
    /// with those of other ready tasks.
    pub(in crate::server) fn request(&self, request: Request, reply_to: ReplyTo) {
        self.accept(request, reply_to);
        if !self.waiting.is_busy() {
            return self.serve_accepted();
        }

        let has_task = self.waiting.set_task(true);
        if has_task {
            return;
        }

        // The caller's future may be dropped at any time, so a task of its own serves the queue.
        let this = self.this.clone();
        self.env.spawn(async move {
            let_others_run().await;
            if let Some(this) = this.upgrade() {
                this.waiting.set_task(false);
                this.serve_accepted();
            }
        });
    }

    /// Accepts a request. The caller may accept more, and must then call [`Self::serve_accepted`].
    pub(in crate::server) fn accept(&self, request: Request, reply_to: ReplyTo) {
        if let Some(asked) = self.answer_without_log(request, reply_to) {
            self.waiting.push(asked);
        }
    }

    /// Passes all waiting requests to the node, including those of other tasks. Does nothing if
    /// another task has done so meanwhile.
    pub(in crate::server) fn serve_accepted(&self) {
        // After a panic this guard takes the lock, so it must be dropped after the lock's own
        // guard.
        let _on_panic = self.report_panic();

        let mut more = true;
        while more {
            let state = &mut *self.state();
            let mut batch;
            (batch, more) = self.waiting.take(&self.limits);
            self.refuse_unreachable(&mut batch, state);
            add(&self.counters.batches, u64::from(batch.len() > 1));
            add(&self.counters.batches_full, u64::from(more));

            for part in [take_fenced(&mut batch, state.node.core()), batch] {
                if let Some(input) = self.open(part, state) {
                    self.step_locked(input, state);
                }
            }
        }
    }

    /// Refuses changes that add a node without an address. Such a node would never catch up.
    fn refuse_unreachable(&self, batch: &mut Vec<Asked>, state: &NodeState<S>) {
        let unreachable = |request: &Request| {
            let Request::Change(change) = request else { return None };
            let core = state
                .node
                .core()
                .filter(|core| core.leader() == Some(self.me) && state.halted.is_none())?;
            let next = change.apply_to(core.membership()).ok()?;

            let must_catch_up = |node: &NodeId| {
                let is_promoted = next.is_voter(*node) && !core.membership().is_voter(*node);
                !core.membership().contains(*node) || is_promoted
            };
            let is_known = |node: &NodeId| {
                *node == self.me || next.address(*node).is_some() || self.peers.contains_key(node)
            };
            next.members().into_iter().filter(must_catch_up).find(|node| !is_known(node))
        };

        for (request, reply_to) in
            batch.extract_if(.., |(request, _)| unreachable(request).is_some())
        {
            if let Some(node) = unreachable(&request) {
                reply_to.send(Answer::Reply(Reply::NotChanged(ChangeError::NoAddress(node)), None));
            }
        }
    }

    /// Gives each request an id and notes the destination of its answer. Refuses the whole batch if
    /// the node stops or has halted.
    fn open(&self, batch: Vec<Asked>, state: &mut NodeState<S>) -> Option<Input<Node<S>>> {
        if state.stopping || state.halted.is_some() {
            add(&self.counters.refused_stopping, batch.len() as u64);
            batch.into_iter().for_each(|(_, reply_to)| {
                reply_to.send(Answer::Reply(Reply::Refused(Refused::NotReady), None))
            });
            return None;
        }

        let mut open = |(request, reply_to)| {
            state.next_request += 1;
            let id = RequestId(state.next_request);
            state.open.push(id.0, reply_to);
            (id, request)
        };
        if batch.len() > 1 {
            return Some(Input::Requests(batch.into_iter().map(open).collect()));
        }

        batch.into_iter().next().map(|asked| {
            let (id, request) = open(asked);
            Input::Request { id, request }
        })
    }
}
