//! Refuses a membership change that adds a node whose program cannot read the cluster's data.
//!
//! The leader asks the node, because an old program may also have an old release of Squall. A node
//! that tells no version is added, and halts at the first data that it cannot read.

use crate::applier::StateMachine;
use crate::membership::Change;
use crate::node::request::{Refused, Reply, Request};
use crate::scale::Scale;
use crate::server::client::probe::member_at;
use crate::server::connecting::dialling::in_time;
use crate::server::env::Env;
use crate::server::queues::answers::{Answer, ReplyTo};
use crate::server::queues::waiting::Asked;
use crate::server::shared_node::SharedNode;
use crate::types::{ClusterId, LogIndex, NodeId};

/// The time limit for the questions. A connection, its handshakes and a status take a round trip
/// each.
const ANSWER_NS: u64 = 2_000_000_000;

impl<S: StateMachine + Send + 'static, E: Env> SharedNode<S, E> {
    /// Returns a change that may go to the node at once. Any other one waits for the versions of
    /// its new members.
    #[cold]
    pub(super) fn check_newcomers(&self, change: Change, reply_to: ReplyTo) -> Option<Asked> {
        let (own, since) = (self.status(), self.members_since());
        let newcomers = Vec::from_iter(
            change.addresses.iter().filter(|(id, _)| own.member(*id).is_none()).cloned(),
        );
        let needed = self.profile.gate.as_ref().and_then(|gate| gate.needed_version());
        let Some(needed) = needed.filter(|_| own.is_leader() && !newcomers.is_empty()) else {
            return Some((Request::Change(change), reply_to));
        };

        let (node, env) = (self.this.clone(), self.env.clone());
        let scale = self.profile.scale;
        self.env.spawn(async move {
            let has_older = in_time(
                &env,
                scale.ns(ANSWER_NS),
                has_older(&env, own.cluster, &newcomers, needed, scale),
            )
            .await;
            let Some(node) = node.upgrade() else { return };
            let refused = match has_older {
                // A repetition of this request may have overtaken it, and this one must not undo
                // the changes since.
                _ if node.members_since() != since => Refused::Busy,
                Ok(true) => Refused::Unreadable,
                _ => {
                    node.waiting.push((Request::Change(change), reply_to));
                    return node.serve_accepted();
                }
            };
            reply_to.send(Answer::Reply(Reply::Refused(refused), None));
        });
        None
    }

    fn members_since(&self) -> Option<LogIndex> {
        self.look(|node| node.core().map(|core| core.present_members().0))
    }
}

async fn has_older<E: Env>(
    env: &E,
    cluster: ClusterId,
    nodes: &[(NodeId, String)],
    needed: u32,
    scale: Scale,
) -> bool {
    for (id, address) in nodes {
        let status = member_at(env, address, Some(cluster), scale)
            .await
            .ok()
            .filter(|status| status.id == *id);
        if status.and_then(|status| status.version).is_some_and(|version| version < needed) {
            return true;
        }
    }
    false
}
