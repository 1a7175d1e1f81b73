//! Heartbeats are not stuck behind a megabyte of entries. They wait only for bytes that the stream
//! has already taken.

use std::sync::atomic::Ordering;

use squall_raft::message::{Body, Envelope, Message};
use squall_raft::node::request::{Reply, Request};
use squall_raft::server::codec::{self, Incoming, Limits, Receiver};
use squall_raft::server::frame::{self, Decoder, Frame, HEADER_LEN, Kind};
use squall_raft::server::wire::Hello;
use squall_raft::types::{BootNumber, LogIndex, NodeId};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};

use crate::kit::{CLUSTER, HOUR, Setup, folder, in_time, leads, no_task_is_left, put, until};
use crate::server::piped;
use crate::server::raw::{hello_bytes, member};

/// The capacity of the pipe between both ends.
const PIPE_BYTES: usize = 4 << 10;

/// Node 2: it answers as a follower must, and reads as slowly as the test wants.
struct Follower {
    stream: DuplexStream,
    frames: Decoder,
    messages: Receiver,
    matched: LogIndex,
}

impl Follower {
    async fn greet(stream: DuplexStream) -> Self {
        let limits = Limits::default();
        let (frames, messages) = (Decoder::new(limits.frame_bytes_max), Receiver::new(limits));
        let mut follower = Self { stream, frames, messages, matched: LogIndex(0) };
        let (frame, said) = follower.next().await;
        assert!(
            frame.kind == Kind::Hello
                && matches!(said, Some(Incoming::Hello(Hello { to: NodeId(2), .. }))),
            "{said:?}"
        );
        let answer =
            Hello { cluster: CLUSTER, from: Some(member(2)), to: NodeId(1), boot: BootNumber(1) };
        follower.say(&hello_bytes(&answer)).await;
        follower
    }

    async fn say(&mut self, bytes: &[u8]) {
        in_time("that bytes are taken", self.stream.write_all(bytes))
            .await
            .expect("a leader that listens");
    }

    /// The next frame, and the message that it completes. Reads no more than needed.
    async fn next(&mut self) -> (Frame, Option<Incoming>) {
        loop {
            if let Some(frame) = self.frames.next().expect("frames of ours") {
                frame::encode(frame.kind, self.messages.buffer(), frame.payload.len(), |into| {
                    into.copy_from_slice(&frame.payload)
                });
                return (frame, self.messages.next().expect("messages of ours"));
            }
            let read =
                in_time("bytes", self.stream.read_buf(self.frames.buffer())).await.expect("a pipe");
            assert!(read > 0, "the leader hung up");
        }
    }

    async fn follow_to(&mut self, index: LogIndex) {
        while self.matched < index {
            let (_, said) = self.next().await;
            self.answer(said).await;
        }
    }

    async fn answer(&mut self, said: Option<Incoming>) {
        let Some(Incoming::Message(Message { envelope, body })) = said else { return };
        let body = match body {
            Body::Append { prev, entries, .. } => {
                self.matched = self.matched.max(LogIndex(prev.index.0 + entries.len() as u64));
                Body::Appended { matched: self.matched }
            }
            Body::Heartbeat { .. } => {
                Body::HeartbeatAck { tail: self.matched, matched: self.matched }
            }
            _ => return,
        };

        let envelope =
            Envelope { from: member(2), to: envelope.from, boot: BootNumber(1), ..envelope };
        let mut bytes = bytes::BytesMut::new();
        codec::encode_message(&Message { envelope, body }, &Limits::default(), &mut bytes)
            .expect("a short message");
        self.say(&bytes).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn heartbeats_pass_a_large_append() {
    let folder = folder("lanes");
    let mut setup = Setup::with_learner("node 2");
    setup.limits.write_ns = HOUR;
    setup.limits.idle_ns = HOUR;
    let (server, mut outside) = piped::start(&setup, &folder, PIPE_BYTES).await;
    let pipe = in_time("a dial", outside.dialled.recv()).await.expect("a pipe");
    let mut follower = Follower::greet(pipe).await;
    leads(&server, 1).await;

    let Reply::Registered { session } = in_time("a session", server.call(Request::Register)).await
    else {
        panic!("found another answer to a registration")
    };
    follower.follow_to(LogIndex(2)).await;
    let reply = in_time("an answer", server.call(put(session, 1, "large", &[7; 1_000_000]))).await;
    assert!(matches!(reply, Reply::Applied { .. }), "{reply:?}");
    loop {
        let (frame, said) = follower.next().await;
        if frame.kind == Kind::Part {
            break;
        }
        follower.answer(said).await;
    }

    // A part is started while the batch has room, so a batch may exceed its size by up to one part.
    let handed_over =
        setup.limits.write_bytes + setup.limits.codec.part_bytes as usize + HEADER_LEN + PIPE_BYTES;
    let (mut rounds, mut whole) = (0, false);
    while !whole {
        // Of two heartbeats, the first one is certainly in its lane.
        let sent = outside.heartbeats.load(Ordering::SeqCst);
        until("two heartbeats", || outside.heartbeats.load(Ordering::SeqCst) >= sent + 2).await;
        let (mut waited, mut heard) = (0, false);
        // Reads until a waiting heartbeat has arrived and the next part follows.
        loop {
            let (frame, said) = follower.next().await;
            whole |= frame.kind == Kind::Last;
            let is_part = matches!(frame.kind, Kind::Part | Kind::Last);
            if heard && (is_part || whole) {
                break;
            }
            heard |= matches!(
                said,
                Some(Incoming::Message(Message { body: Body::Heartbeat { .. }, .. }))
            );
            waited += HEADER_LEN + frame.payload.len();
            assert!(
                heard || waited <= handed_over,
                "found {waited} bytes before a heartbeat, expected at most {handed_over}"
            );
        }
        rounds += 1;
    }
    assert!(rounds >= 8, "heartbeats passed a megabyte {rounds} times");
    drop(follower);
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
    no_task_is_left().await;
}

/// The follower answers heartbeats while the appends after them are still in their lane.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn appends_that_heartbeats_pass_are_sent_once() {
    let mut setup = Setup::with_learner("node 2");
    (setup.limits.write_ns, setup.limits.idle_ns) = (HOUR, HOUR);
    let (server, mut outside) = piped::start(&setup, &folder("lanes-once"), PIPE_BYTES).await;
    let mut follower =
        Follower::greet(in_time("a dial", outside.dialled.recv()).await.expect("a pipe")).await;
    leads(&server, 1).await;

    let Reply::Registered { session } = in_time("a session", server.call(Request::Register)).await
    else {
        panic!("found another answer to a registration")
    };
    follower.follow_to(LogIndex(2)).await;
    for sequence in 1..=8 {
        in_time("an answer", server.call(put(session, sequence, "large", &[7; 500_000]))).await;
    }

    let (mut read, mut last) = (0, Some(put(session, 9, "small", b"")));
    while follower.matched < LogIndex(11) {
        // This command comes after all copies.
        if let Some(last) = last.take_if(|_| follower.matched == LogIndex(10)) {
            in_time("an answer", server.call(last)).await;
        }
        // Each read makes a heartbeat round.
        in_time("an answer", server.call(Request::Query { query: Default::default() })).await;
        let (frame, said) = follower.next().await;
        read += frame.payload.len();
        follower.answer(said).await;
    }

    assert!(read < 9 * 500_000, "found {read} bytes for eight commands of 500,000");
    drop(follower);
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
    no_task_is_left().await;
}

/// Reads make heartbeats faster than the follower takes them, so the control lane always holds more
/// than one write.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn appends_advance_while_heartbeats_fill_the_link() {
    const CONTROL_MAX: usize = 256;
    let mut setup = Setup::with_learner("node 2");
    (setup.limits.write_ns, setup.limits.idle_ns, setup.limits.handshake_ns) = (HOUR, HOUR, HOUR);
    (setup.limits.write_bytes, setup.limits.control_messages_max) = (1 << 10, CONTROL_MAX);

    let (server, mut outside) = piped::start(&setup, &folder("lanes-starved"), 1 << 10).await;
    let mut follower =
        Follower::greet(in_time("a dial", outside.dialled.recv()).await.expect("a pipe")).await;
    leads(&server, 1).await;

    let Reply::Registered { session } = in_time("a session", server.call(Request::Register)).await
    else {
        panic!("found another answer to a registration")
    };
    follower.follow_to(LogIndex(2)).await;

    let make_heartbeats = async |count| {
        for _ in 0..count {
            in_time("an answer", server.call(Request::Query { query: Default::default() })).await;
        }
    };
    make_heartbeats(2 * CONTROL_MAX).await;

    // An append in one frame, and one in three parts.
    for (sequence, bytes) in [(1, 10), (2, 40_000)] {
        in_time("an answer", server.call(put(session, sequence, "key", &vec![7; bytes]))).await;
    }

    let mut frames = 0;
    while follower.matched < LogIndex(4) {
        make_heartbeats(2).await;
        let (_, said) = follower.next().await;
        follower.answer(said).await;
        frames += 1;
        assert!(
            frames < 16 * CONTROL_MAX,
            "found {frames} frames, expected both appends among them"
        );
    }

    drop(follower);
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
    no_task_is_left().await;
}

/// The clock stands still, so neither a heartbeat nor a ping wakes the writer between two parts.
#[tokio::test(flavor = "current_thread")]
async fn the_parts_of_a_large_append_follow_each_other_at_once() {
    let mut setup = Setup::with_learner("node 2");
    (setup.limits.handshake_ns, setup.limits.idle_ns) = (HOUR, HOUR);
    let (server, mut outside, clock) =
        piped::start_on_a_clock(&setup, &folder("lanes-at-once"), 1 << 20).await;
    let mut follower =
        Follower::greet(in_time("a dial", outside.dialled.recv()).await.expect("a pipe")).await;
    until("that the connection is in use", || server.stats().connections == 1).await;
    until("that the node runs", || server.inspect(|node| node.core().is_some())).await;
    clock.pass(setup.raft.timing.election_timeout_max_ns).await;
    leads(&server, 1).await;
    let Reply::Registered { session } = in_time("a session", server.call(Request::Register)).await
    else {
        panic!("found another answer to a registration")
    };
    follower.follow_to(LogIndex(2)).await;

    let value = vec![7; 5 * setup.limits.write_bytes];
    in_time("an answer", server.call(put(session, 1, "large", &value))).await;
    clock.pass(0).await;
    let sent = server.stats().bytes_sent;
    assert!(sent > value.len() as u64, "found {sent} bytes sent, expected the whole value");
    follower.follow_to(LogIndex(3)).await;
    drop(follower);
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
    no_task_is_left().await;
}
