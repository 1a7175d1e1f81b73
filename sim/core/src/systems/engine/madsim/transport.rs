//! Checks the guarantees of a stream transport: each message arrives at most once, unchanged, and
//! in order within its lane.
//!
//! A bulk message never overtakes a control message. Messages may be lost when a connection breaks
//! or a queue is full. No other deviation is allowed.
//!
//! Not here: the engine's reaction to a violation. The engine tolerates worse networks.

use std::collections::{BTreeMap, VecDeque};

use squall_checkers::violation::{Property, Violation};
use squall_raft::message::Message;
use squall_raft::process::{Label as _, Lane};
use squall_raft::types::NodeId;

/// Messages that were sent and have not arrived, by sender, receiver and lane.
#[derive(Clone, Debug, Default)]
pub(super) struct Transport {
    in_flight: BTreeMap<(NodeId, NodeId, bool), VecDeque<(u64, Message)>>,
}

impl Transport {
    /// Records a sent message; `number` is the number of its event.
    pub(super) fn sent(&mut self, number: u64, from: NodeId, to: NodeId, message: Message) {
        self.in_flight
            .entry((from, to, is_bulk(&message)))
            .or_default()
            .push_back((number, message));
    }

    /// Records the arrival of a message. Returns the number of the event that sent it.
    ///
    /// # Errors
    /// If no message was sent that could have arrived.
    pub(super) fn delivered(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &Message,
    ) -> Result<u64, Box<Violation>> {
        let queue = self.in_flight.entry((from, to, is_bulk(message))).or_default();
        // Earlier messages that are still here are lost, because the lane is a queue.
        while let Some((number, sent)) = queue.pop_front() {
            if sent == *message {
                if let Some(control) =
                    self.in_flight.get_mut(&(from, to, false)).filter(|_| is_bulk(message))
                {
                    while control.pop_front_if(|(earlier, _)| *earlier < number).is_some() {}
                }
                return Ok(number);
            }
        }

        let label = message.label();
        let found = format!(
            "found `{}` of term {} up to index {} from node {from} at node {to}, expected only \
             what was sent, once and in order, and ahead of later bulk messages",
            label.kind, label.term, label.last_index
        );
        Err(Violation::new(Property::Transport, found))
    }
}

fn is_bulk(message: &Message) -> bool {
    message.lane() == Lane::Bulk
}

#[cfg(test)]
mod tests {
    use squall_raft::message::{Body, Envelope};
    use squall_raft::types::LogIndex;

    use super::*;

    const A: NodeId = NodeId(1);
    const B: NodeId = NodeId(2);

    fn beat(commit: u64) -> Message {
        Message {
            envelope: Envelope::default(),
            body: Body::Heartbeat { commit: LogIndex(commit) },
        }
    }

    #[test]
    fn losses_are_allowed_and_repetitions_are_not() {
        let mut transport = Transport::default();
        for number in 1..=4 {
            transport.sent(number, A, B, beat(number));
        }
        assert_eq!(transport.delivered(A, B, &beat(2)).unwrap(), 2);
        assert_eq!(transport.delivered(A, B, &beat(4)).unwrap(), 4);
        let repeated = transport.delivered(A, B, &beat(4)).unwrap_err();
        assert_eq!(repeated.property, Property::Transport);
    }

    #[test]
    fn only_a_control_message_may_overtake_the_other_lane() {
        let append =
            Message { envelope: Envelope::default(), body: Body::Forward { command: "c".into() } };
        assert!(is_bulk(&append));
        for (first, second, is_allowed) in [(&append, &beat(1), true), (&beat(1), &append, false)] {
            let mut transport = Transport::default();
            transport.sent(1, A, B, first.clone());
            transport.sent(2, A, B, second.clone());
            transport.delivered(A, B, second).unwrap();
            assert_eq!(transport.delivered(A, B, first).is_ok(), is_allowed);
        }
    }

    #[test]
    fn overtaking_invention_and_the_wrong_way_are_not_allowed() {
        for arrived in [(A, B, 1), (A, B, 9), (B, A, 3)] {
            let mut transport = Transport::default();
            for number in 1..=3 {
                transport.sent(number, A, B, beat(number));
            }
            transport.delivered(A, B, &beat(2)).unwrap();
            let (from, to, commit) = arrived;
            assert!(transport.delivered(from, to, &beat(commit)).is_err(), "{arrived:?}");
        }
    }
}
