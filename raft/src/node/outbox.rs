//! Messages that promise something persistent wait here until it is durable.

use std::collections::VecDeque;

use super::Node;
use crate::applier::StateMachine;
use crate::message::{Message, Promise};
use crate::process::{Effect, Effects};
use crate::types::IoId;

/// Messages in the order of the ids that they wait for.
#[derive(Clone, Debug, Default)]
pub(super) struct Outbox {
    durable: IoId,
    waiting: VecDeque<(IoId, Message)>,
}

impl Outbox {
    /// The number of waiting messages.
    pub fn len(&self) -> usize {
        self.waiting.len()
    }

    /// Sends a message, or keeps it until `after` is durable.
    #[inline(always)]
    pub fn send<S: StateMachine>(
        &mut self,
        message: Message,
        after: IoId,
        out: &mut Effects<Node<S>>,
    ) {
        let promises_something = after.seq > 0;
        if promises_something && after > self.durable {
            self.waiting.push_back((after, message));
        } else {
            push(message, out);
        }
    }

    /// Sends everything that waited for ids up to `durable`.
    ///
    /// An acknowledgement covers all earlier ones, so only the last one to each leader is sent.
    pub fn release<S: StateMachine>(&mut self, durable: IoId, out: &mut Effects<Node<S>>) {
        self.durable = durable;
        while let Some((_, message)) = self.waiting.pop_front_if(|(id, _)| *id <= durable) {
            let covered = self
                .waiting
                .iter()
                .take_while(|(id, _)| *id <= durable)
                .any(|(_, later)| covers(later, &message));
            if !covered {
                push(message, out);
            }
        }
    }
}

fn covers(later: &Message, earlier: &Message) -> bool {
    let same_way =
        later.envelope.to == earlier.envelope.to && later.envelope.term == earlier.envelope.term;
    match (later.body.promise(), earlier.body.promise()) {
        (Promise::Log(matched), Promise::Log(before)) => same_way && matched >= before,
        (Promise::Nothing | Promise::Vote | Promise::OwnVote | Promise::Log(_), _) => false,
    }
}

fn push<S: StateMachine>(message: Message, out: &mut Effects<Node<S>>) {
    out.push_with(|| Effect::Send { to: message.envelope.to.node, message });
}
