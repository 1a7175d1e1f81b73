//! Requests and replies must be read as they were written. A client that cannot read a refusal only
//! asks again.
//!
//! Not here: messages between nodes ([`super::transport`]); commands, queries and their outputs,
//! which the history judges.

use bytes::BytesMut;
use squall_checkers::violation::{Property, Verdict, Violation};
use squall_raft::node::request::{Reply, Request};
use squall_raft::server::codec::{self, Incoming, Limits, Receiver, TooLong};

/// Judges the encoding of a request.
pub(super) fn request(request: &Request) -> Verdict {
    if matches!(request, Request::Command { .. } | Request::Query { .. }) {
        return Ok(());
    }
    let sent = Incoming::Request { id: 1, request: request.clone() };
    round_trip(&sent, |limits, bytes| codec::encode_request(1, request, limits, bytes))
}

/// Judges the encoding of a reply.
pub(super) fn reply(reply: &Reply) -> Verdict {
    if matches!(reply, Reply::Applied { .. } | Reply::Answered { .. }) {
        return Ok(());
    }
    round_trip(&Incoming::Reply { id: 1, reply: reply.clone() }, |limits, bytes| {
        codec::encode_reply(1, reply, limits, bytes)
    })
}

fn round_trip(
    sent: &Incoming,
    encode: impl FnOnce(&Limits, &mut BytesMut) -> Result<(), TooLong>,
) -> Verdict {
    let limits = Limits::default();
    let mut receiver = Receiver::new(limits);
    match encode(&limits, receiver.buffer()).map(|()| receiver.next()) {
        Ok(Ok(Some(read))) if read == *sent => Ok(()),
        Ok(read) => Err(Violation::new(
            Property::Transport,
            format!("found {read:?} on the wire, expected {sent:?}"),
        )),
        Err(_) => Ok(()), // It is never sent.
    }
}
