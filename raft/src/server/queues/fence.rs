//! The condition of a command that only this member may append.
//!
//! A fence travels with the destination of the answer, so it is neither on the wire nor in the log.
//! Not here: the caller's side (`cluster/fenced.rs`).

use super::answers::{Answer, ReplyTo};
use super::waiting::Asked;
use crate::core::Core;
use crate::core::role::Role;
use crate::node::request::{Refused, Reply};
use crate::types::Term;

/// The member must lead.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::server) struct Fence {
    /// `None` if any term will do.
    pub term: Option<Term>,
}

impl Fence {
    fn refusal(self, core: Option<&Core>) -> Option<Refused> {
        let Some(core) = core.filter(|core| matches!(core.role(), Role::Leader(_))) else {
            return Some(Refused::NotLeader { leader: core.and_then(Core::leader) });
        };
        self.term
            .is_some_and(|term| term != core.hard_state().term)
            .then_some(Refused::NotLeader { leader: None })
    }
}

/// Takes the fenced requests out of a batch. Returns those whose fence holds, and refuses the
/// others.
///
/// They must be the node's next input, under the same lock. Any other request of the batch might
/// end the leadership first.
pub(in crate::server) fn take_fenced(batch: &mut Vec<Asked>, core: Option<&Core>) -> Vec<Asked> {
    let mut passed = Vec::new();
    for (request, reply_to) in batch.extract_if(.., |(_, reply_to)| fence_of(reply_to).is_some()) {
        match fence_of(&reply_to).and_then(|fence| fence.refusal(core)) {
            Some(refused) => reply_to.send(Answer::Reply(Reply::Refused(refused), None)),
            None => passed.push((request, reply_to)),
        }
    }
    passed
}

const fn fence_of(reply_to: &ReplyTo) -> Option<Fence> {
    if let ReplyTo::Fenced(fence, _) = reply_to { Some(*fence) } else { None }
}
