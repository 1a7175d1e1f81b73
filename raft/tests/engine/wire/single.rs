//! The public encoding of one message.

use bytes::BytesMut;
use squall_raft::message::{Body, Message};
use squall_raft::server::DecodeError;
use squall_raft::server::codec::{Incoming, KINDS, Limits};
use squall_raft::server::frame::{self, Kind};

use crate::wire::hostile::encoded;
use crate::wire::protobuf::number;
use crate::wire::samples::samples;

fn messages() -> impl Iterator<Item = Message> {
    samples().into_iter().filter_map(|sample| {
        if let Incoming::Message(message) = sample.said { Some(message) } else { None }
    })
}

/// The golden files pin the bytes of the wire.
#[test]
fn each_message_comes_back_from_the_bytes_that_members_send() {
    for message in messages() {
        assert_eq!(Message::from_bytes(&message.to_bytes()).as_ref(), Ok(&message));
        assert_eq!(message.to_bytes(), encoded(&Incoming::Message(message), &Limits::default()));
    }
    let long = Message {
        body: Body::Forward { command: vec![7; 200_000].into() },
        ..messages().next().unwrap()
    };
    assert!(Message::from_bytes(&long.to_bytes()) == Ok(long), "a stream would carry it in parts");
}

#[test]
fn bytes_that_are_flipped_cut_or_continued_are_refused() {
    for bytes in messages().map(|message| message.to_bytes()) {
        for at in 0..bytes.len() {
            let mut flipped = bytes.to_vec();
            flipped[at] ^= 1 << (at % 8);
            assert!(Message::from_bytes(&flipped).is_err(), "{flipped:?}");
            assert!(matches!(Message::from_bytes(&bytes[..at]), Err(DecodeError::Damaged(_))));
        }
        assert!(matches!(Message::from_bytes(&bytes.repeat(2)), Err(DecodeError::Damaged(_))));
    }
}

#[test]
fn a_later_release_is_told_from_nonsense() {
    let framed = |kind, payload: &[u8]| {
        let mut bytes = BytesMut::new();
        frame::encode(kind, &mut bytes, payload.len(), |into| into.copy_from_slice(payload));
        Message::from_bytes(&bytes)
    };
    let valid = messages().next().unwrap().to_bytes().slice(frame::HEADER_LEN..);
    for (kind, payload) in
        [(Kind::Message, &b""[..]), (Kind::Message, b"\xff"), (Kind::Request, &valid)]
    {
        assert!(matches!(framed(kind, payload), Err(DecodeError::Invalid(_))), "{payload:?}");
    }
    assert_eq!(framed(Kind::Message, &number(KINDS + 1, 0)), Err(DecodeError::Newer));
    assert_eq!(Message::from_bytes(b"Sq\x02 and another layout"), Err(DecodeError::Newer));
}
