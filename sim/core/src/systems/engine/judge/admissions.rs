//! Follows which start of each member a node hears. A node drops the messages of a start until that
//! start has greeted it.
//!
//! The other judges must not count a dropped message as heard. Not here: whether a node was right
//! to refuse another one.

use std::collections::BTreeMap;

use squall_raft::message::{Body, Message};
use squall_raft::types::BootNumber;

/// The starts that each node hears.
#[derive(Clone, Debug, Default)]
pub struct Admissions {
    /// For each receiver and sender: the sender's boot whose messages the receiver accepts.
    heard: BTreeMap<(u64, u64), BootNumber>,
    /// The `boot` in the messages of each node's present start.
    present: BTreeMap<u64, BootNumber>,
    /// The last delivery, if its start was not heard: the receiver, the sender and the message. A
    /// member of an older release does not greet, so it is admitted by its first message.
    unheard: Option<(u64, u64, Message)>,
}

impl Admissions {
    /// Notes a message that arrives. Returns whether its receiver's core takes it.
    #[inline]
    pub fn receives(&mut self, node: u64, from: u64, message: &Message) -> bool {
        let is_greeting = matches!(message.body, Body::Greeting { .. });
        let is_heard = self.heard.get(&(node, from)) == Some(&message.envelope.boot);
        self.unheard = (!is_heard && !is_greeting).then(|| (node, from, message.clone()));
        is_heard && !is_greeting
    }

    /// Notes that a node hears another start, or none. Returns the message that it takes now, if
    /// one has led to that.
    pub fn admitted(
        &mut self,
        node: u64,
        member: u64,
        start: Option<BootNumber>,
    ) -> Option<Message> {
        match start {
            Some(start) => self.heard.insert((node, member), start),
            None => self.heard.remove(&(node, member)),
        };
        let is_it = |(by, from, message): &mut (u64, u64, Message)| {
            (*by, *from, Some(message.envelope.boot)) == (node, member, start)
        };
        self.unheard.take_if(is_it).map(|(.., message)| message)
    }

    /// Notes a message that leaves a node.
    #[inline]
    pub fn sent(&mut self, node: u64, message: &Message) {
        self.present.insert(node, message.envelope.boot);
    }

    /// Returns whether a message comes from its sender's present start.
    pub fn is_of_present_start(&self, from: u64, message: &Message) -> bool {
        self.present.get(&from) == Some(&message.envelope.boot)
    }

    /// Returns whether a node has started anew, and no member accepts messages of that start yet.
    #[cfg(test)]
    pub fn is_unheard(&self, node: u64) -> bool {
        let mut tags =
            self.heard.iter().filter(|((_, from), _)| *from == node).map(|(_, tag)| tag).peekable();
        tags.peek().is_some() && tags.all(|tag| Some(tag) != self.present.get(&node))
    }

    /// Notes a start, which has heard nobody yet.
    pub fn booted(&mut self, node: u64) {
        self.heard.retain(|(by, _), _| *by != node);
        self.present.remove(&node);
    }
}
