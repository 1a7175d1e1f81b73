//! The messages of raft-rs in the words of traces and faults.

use std::fmt;

use raft::prelude::{Message, MessageType};

#[derive(Clone)]
pub struct Letter(pub Message);

impl Letter {
    pub fn kind(&self) -> Option<&'static str> {
        Some(match self.0.msg_type {
            MessageType::MsgRequestPreVote => "request-pre-vote",
            MessageType::MsgRequestPreVoteResponse => "pre-vote",
            MessageType::MsgRequestVote => "request-vote",
            MessageType::MsgRequestVoteResponse => "vote",
            MessageType::MsgAppend => "append",
            MessageType::MsgAppendResponse if self.0.reject => "rejected",
            MessageType::MsgAppendResponse => "appended",
            MessageType::MsgPropose => "forward",
            MessageType::MsgSnapshot => "snapshot",
            MessageType::MsgTimeoutNow => "take-over",
            MessageType::MsgReadIndex => "request-read-index",
            MessageType::MsgReadIndexResp => "read-index",
            MessageType::MsgHeartbeat => "heartbeat",
            MessageType::MsgHeartbeatResponse => "heartbeat-ack",
            _ => return None,
        })
    }
}

impl fmt::Debug for Letter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(message) = self;
        let fields = [
            (" term ", message.term),
            (" log_term ", message.log_term),
            (" index ", message.index),
            (" entries ", message.entries.len() as u64),
            (" commit ", message.commit),
            (" snapshot ", message.get_snapshot().get_metadata().index),
            (" reject ", message.reject.into()),
        ];

        write!(f, "{:?}", message.msg_type)?;
        fields
            .iter()
            .filter(|(_, value)| *value > 0)
            .try_for_each(|(name, value)| write!(f, "{name}{value}"))?;

        let is_read =
            matches!(message.msg_type, MessageType::MsgReadIndex | MessageType::MsgReadIndexResp);
        let context = if is_read { &message.entries[0].data } else { &message.context };
        context
            .first_chunk()
            .map_or(Ok(()), |bytes| write!(f, " context {:x}", u32::from_be_bytes(*bytes)))
    }
}
