//! A refusal tells a client that its command has no effect. Only a node that has not taken the
//! command on can know that.
//!
//! So a refusal comes at once, and a command takes effect only if some copy of it was not refused.
//! Clients repeat a refused command under the same number, which would hide a false refusal. Not
//! here: reads, which may be refused at any time ([`super::reads`]).

use std::collections::BTreeSet;

use squall_checkers::violation::{Property, Violation};
use squall_raft::node::request::{Reply, Request};
use squall_raft::types::SessionId;

use super::{At, Check, Fact, Known, broken};
use crate::world::{ClientId, RequestHandle};

/// A node, and a request to it.
type Asked = (u64, ClientId, RequestHandle);

/// The session of a command, and its number there.
type Number = (SessionId, u64);

/// The commands that nodes have taken.
#[derive(Clone, Debug, Default)]
pub struct Commands {
    /// The commands without an answer, with the times of their arrival, oldest first.
    waiting: Vec<(Asked, Number, u64)>,
    /// The commands that may take effect although nobody waits for them.
    uncertain: BTreeSet<Number>,
    /// False in an arena that does not show requests.
    are_shown: bool,
}

impl Check<Fact<'_>, Known<'_>> for Commands {
    #[inline(always)] // The caller knows the kind of the fact, so a single arm remains.
    fn judge(
        &mut self,
        At { ns, node, .. }: At,
        fact: Fact<'_>,
        _: &Known<'_>,
    ) -> Option<Box<Violation>> {
        match fact {
            Fact::Asked {
                by: (client, handle),
                request: Request::Command { session, sequence, .. },
            } => {
                self.took(ns, (node, client, handle), (*session, *sequence));
            }
            Fact::Replied { to: (client, handle), reply } => {
                return self.answered(ns, (node, client, handle), reply);
            }
            Fact::AppliedFirst { command, .. } => return self.applied(node, command?),
            Fact::Ended => self.ended(node),
            _ => {}
        }
        None
    }
}

impl Commands {
    /// Records a command. One without a handle of its own gets no answer that could be told from
    /// others.
    fn took(&mut self, at_ns: u64, asked @ (.., handle): Asked, number: Number) {
        self.are_shown = true;
        if handle.0 > 0 {
            self.waiting.push((asked, number, at_ns))
        } else {
            _ = self.uncertain.insert(number)
        }
    }

    /// Judges an answer. A refusal counts for the newest copy of its request, and any other answer
    /// for the oldest.
    fn answered(
        &mut self,
        at_ns: u64,
        asked @ (node, ..): Asked,
        reply: &Reply,
    ) -> Option<Box<Violation>> {
        let is_refusal = matches!(reply, Reply::Refused(_));
        let mut copies = (0..self.waiting.len()).filter(|at| self.waiting[*at].0 == asked);
        let at = if is_refusal { copies.next_back() } else { copies.next() }?;
        let (_, number, took_ns) = self.waiting.remove(at);
        if matches!(reply, Reply::Unknown) {
            self.uncertain.insert(number);
        }
        if is_refusal && took_ns < at_ns {
            return broken(
                Property::ExactlyOnce,
                node,
                &format!("refuses a command that it took on at {took_ns} ns"),
            );
        }
        None
    }

    /// Judges a command that takes effect, at the first node that applies it.
    fn applied(&self, node: u64, number @ (session, sequence): Number) -> Option<Box<Violation>> {
        if !self.are_shown
            || self.waiting.iter().any(|(_, other, _)| *other == number)
            || self.uncertain.contains(&number)
        {
            return None;
        }
        broken(
            Property::ExactlyOnce,
            node,
            &format!("applies command {sequence} of session {}, which was refused", session.0),
        )
    }

    /// Gives up the commands of a process that ended.
    fn ended(&mut self, node: u64) {
        self.uncertain.extend(
            self.waiting.extract_if(.., |((of, ..), ..)| *of == node).map(|(_, number, _)| number),
        );
    }
}

#[cfg(test)]
mod tests {
    use squall_raft::node::request::Refused;

    use super::*;

    #[test]
    fn a_command_takes_effect_only_if_a_copy_was_not_refused() {
        let (asked, number) = ((1, ClientId(0), RequestHandle(5)), (SessionId(3), 7));
        let mut commands = Commands::default();
        commands.took(9, asked, number);
        assert_eq!(commands.applied(2, number), None);
        for (reply, may_apply) in [(Reply::Unknown, true), (Reply::Refused(Refused::Busy), false)] {
            let mut commands = commands.clone();
            assert_eq!(commands.answered(9, asked, &reply), None);
            assert_eq!(commands.applied(2, number).is_none(), may_apply);
        }
        commands.ended(1);
        assert_eq!(commands.applied(2, number), None);
    }
}
