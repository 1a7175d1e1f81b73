//! A client's link to one member: a connection, or a call within the process.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use tokio::sync::oneshot;

use crate::node::request::{Reply, Request};
use crate::server::client::{Client, Options, Pending, Unanswered};
use crate::server::connecting::cluster_pin::ClusterPin;
use crate::server::connecting::dialling::Trouble;
use crate::server::env::Env;
use crate::server::env::tasks::Boxed;
use crate::server::queues::answers::Answer;
use crate::server::queues::fence::Fence;
use crate::types::NodeId;

/// Passes a request to a server in this process. Returns `None` if that server has ended.
pub(in crate::server) type Local =
    Box<dyn Fn(Request, Option<Fence>) -> Option<LocalReply> + Send + Sync>;

/// The reply that a server in this process will give.
pub(in crate::server) enum LocalReply {
    /// The request is in the node's queue. It may wait for long, so it does not keep the node
    /// alive.
    Queued(oneshot::Receiver<Answer>),
    /// A query needs its caller's task to be answered.
    Call(Boxed<'static, Reply>),
}

impl Future for LocalReply {
    type Output = Reply;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Reply> {
        match self.get_mut() {
            Self::Queued(answer) => Pin::new(answer).poll(context).map(|answer| match answer {
                Ok(Answer::Reply(reply, _)) => reply,
                _ => Reply::Unknown,
            }),
            Self::Call(call) => call.as_mut().poll(context),
        }
    }
}

/// The attempts of one query that may still get an answer.
pub(super) type Attempts = BTreeMap<NodeId, Pending>;

/// A member, and the way to it.
pub(super) struct Member<E: Env> {
    pub options: Options,
    pub link: Link<E>,
}

pub(super) enum Link<E: Env> {
    Remote(Client<E>),
    Local(E, Local),
    /// The node is no longer a member. It keeps its place in the route.
    Gone,
}

impl<E: Env> Member<E> {
    pub fn connect(env: &E, options: Options, cluster_pin: &Arc<ClusterPin>) -> Arc<Self> {
        Arc::new(Self {
            link: Link::Remote(Client::bound(
                env.clone(),
                options.clone(),
                Arc::clone(cluster_pin),
            )),
            options,
        })
    }

    pub const fn is_gone(&self) -> bool {
        matches!(self.link, Link::Gone)
    }

    /// The reason why the last attempt to connect failed, if it did.
    pub fn trouble(&self) -> Option<Trouble> {
        match &self.link {
            Link::Remote(client) => client.trouble(),
            Link::Local(..) | Link::Gone => None,
        }
    }

    /// Returns whether the member may be elsewhere. One that is full has responded.
    pub fn is_lost(&self) -> bool {
        self.trouble().is_some_and(|trouble| !matches!(trouble, Trouble::Full { .. }))
    }

    /// Returns whether a request could not be sent since the last call.
    pub fn was_missed(&self) -> bool {
        matches!(&self.link, Link::Remote(client) if client.was_missed())
    }

    /// Makes one attempt. A query is sent only once over a connection: a member answers each one,
    /// and copies would only queue behind it. Other requests are sent again, because their way
    /// through the log may lose them.
    pub async fn ask(
        &self,
        request: Request,
        timeout_ns: u64,
        earlier: &mut Attempts,
    ) -> Result<Reply, Unanswered> {
        let is_query = matches!(
            request,
            Request::Query { .. }
                | Request::LeaseQuery { .. }
                | Request::FollowerQuery { .. }
                | Request::LocalQuery { .. }
        );

        match &self.link {
            Link::Remote(client) => {
                let pending = if is_query {
                    earlier.entry(self.options.node).or_default()
                } else {
                    &mut None
                };
                // Allocators are slower for a future above 1 KiB than for two smaller ones.
                Box::pin(client.ask_or_wait(request, timeout_ns, pending)).await
            }
            Link::Local(env, call) => {
                let reply = call(request, None).ok_or(Unanswered::NeverSent)?;
                tokio::select! {
                    biased;
                    reply = reply => Ok(reply),
                    () = env.sleep_until(env.now().plus_ns(timeout_ns)) => Err(Unanswered::Unknown),
                }
            }
            Link::Gone => Err(Unanswered::NeverSent),
        }
    }
}
