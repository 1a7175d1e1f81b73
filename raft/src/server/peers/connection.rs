//! A connection between two members. Messages go from the lanes to the stream, and from the stream
//! to the node.
//!
//! The writer first sends all control messages, and then one part of a bulk message at a time. So a
//! control message waits for no more than the bytes that are already in the stream. The reader is a
//! task of its own. Otherwise two writers that each wait for the other side's reader would wait for
//! ever.
//!
//! Not here: when connections are made, and by which side ([`super::peer`]); bytes and frames
//! ([`crate::server::codec`]).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use super::handshake::Identified;
use crate::applier::StateMachine;
use crate::message::Message;
use crate::process::{Input, Label as _, Lane};
use crate::server::env::Env;
use crate::server::env::tasks::{Tasks, time_limit};
use crate::server::queues::lanes::Lanes;
use crate::server::shared_node::SharedNode;
use crate::server::stats::add;
use crate::server::wire::codec::{self, Incoming, Parts, Receiver};
use crate::server::wire::kind_of;
use crate::types::{LocalTime, NodeId};

/// The peer of a connection, and the resources that the connection uses.
pub(in crate::server) struct Link<'a, S: StateMachine, E: Env> {
    pub(in crate::server) shared: &'a Arc<SharedNode<S, E>>,
    pub(in crate::server) tasks: &'a Tasks<E>,
    pub(in crate::server) lanes: &'a Arc<Lanes>,
    pub(in crate::server) peer: NodeId,
}

/// The state that the reader and the writer share.
struct ReadSide {
    /// The time of the last read that counts as a sign of life, on the node's clock.
    heard_ns: AtomicU64,
    /// True if the reader has ended.
    deaf: AtomicBool,
}

/// Serves a connection until it breaks, falls silent or violates the protocol.
pub(in crate::server) async fn serve<S, E>(link: Link<'_, S, E>, identified: Identified<E>)
where
    S: StateMachine + Send + 'static,
    E: Env,
{
    let Identified { stream, receiver, .. } = identified;
    let kinds = receiver.abilities().kinds.min(link.shared.limits.kinds);
    link.shared.meet(link.peer, kinds);
    receiver
        .abilities()
        .address
        .iter()
        .for_each(|address| link.shared.learn_address(link.peer, address));

    let (read_half, write_half) = tokio::io::split(stream);
    let read_side = Arc::new(ReadSide {
        heard_ns: AtomicU64::new(link.shared.env.now().0),
        deaf: AtomicBool::new(false),
    });
    let reader = StreamReader {
        shared: Arc::clone(link.shared),
        read_side: Arc::clone(&read_side),
        lanes: Arc::clone(link.lanes),
        peer: link.peer,
    };
    let _reader = link.tasks.spawn_owned(reader.read(read_half, receiver));
    let Link { shared, lanes, peer, .. } = link;
    let mut writer =
        Writer { shared, lanes, peer, kinds, read_side, bytes: BytesMut::new(), parts: None };
    mutant!(shared, ReconnectResendsBatch, writer.bytes = lanes.last_batch());
    writer.write(write_half).await;
}

struct Writer<'a, S: StateMachine, E: Env> {
    shared: &'a Arc<SharedNode<S, E>>,
    lanes: &'a Lanes,
    peer: NodeId,
    /// The kinds of messages that both sides know.
    kinds: u64,
    read_side: Arc<ReadSide>,
    bytes: BytesMut,
    /// The bulk message that was sent in part, if there is one.
    parts: Option<Parts>,
}

impl<S: StateMachine + Send + 'static, E: Env> Writer<'_, S, E> {
    async fn write(&mut self, mut stream: impl AsyncWrite + Unpin) {
        let (env, limits) = (&self.shared.env, &self.shared.limits);
        let mut beat = std::pin::pin!(env.sleep_until(env.now().plus_ns(limits.keepalive_ns)));
        let mut silent = true;
        loop {
            if self.read_side.deaf.load(Ordering::Acquire) {
                return;
            }
            self.fill();
            if !self.bytes.is_empty() {
                silent = false;
                if !self.send(&mut stream).await {
                    return;
                }
                continue;
            }

            tokio::select! {
                biased;
                () = self.lanes.ready() => continue,
                () = &mut beat => {}
            }

            let now = env.now();
            if self.is_deaf(now) {
                return;
            }

            if silent {
                codec::encode_ping(&mut self.bytes);
                add(&self.shared.counters.frames_sent, 1);
            }
            silent = true;
            beat.set(env.sleep_until(now.plus_ns(limits.keepalive_ns)));
        }
    }

    /// Returns whether nothing has arrived for too long. Then the connection is over, and is
    /// counted as idle.
    fn is_deaf(&self, now: LocalTime) -> bool {
        let heard = LocalTime(self.read_side.heard_ns.load(Ordering::Acquire));
        let deaf = now >= heard.plus_ns(self.shared.limits.idle_ns);
        if deaf {
            add(&self.shared.counters.idle_closed, 1);
            self.shared.report_silence(now, self.peer, now.0.saturating_sub(heard.0));
        }
        deaf
    }

    /// Encodes messages from the lanes, up to the size of one write.
    ///
    /// A write grows beyond that size until it has a frame of the bulk lane, if one waits.
    /// Otherwise control messages that fill a slow link would starve that lane. The frame cannot go
    /// ahead of them, because bulk never overtakes a control message.
    fn fill(&mut self) {
        let limits = &self.shared.limits;
        let mut frames = 0;
        // The write may grow by a full control lane, and by as many messages that come meanwhile.
        let mut extra = limits.control_messages_max.saturating_mul(2);
        while self.bytes.len() < limits.write_bytes || (extra > 0 && self.lanes.has_bulk()) {
            extra -= usize::from(self.bytes.len() >= limits.write_bytes);
            if let Some(message) = self.lanes.next(self.parts.is_some()) {
                if kind_of(&message.body) > self.kinds {
                    add(&self.shared.counters.dropped_unknown, 1);
                } else if codec::fits_a_frame(&message, &limits.codec) {
                    frames += self.put(&message);
                    if message.lane() == Lane::Bulk {
                        extra = 0;
                    }
                } else {
                    // The server's start checks that the engine creates no message that is too
                    // long.
                    self.parts = Parts::new(&message, &limits.codec).ok();
                    add(&self.shared.counters.dropped_too_long, u64::from(self.parts.is_none()));
                }
            } else if let Some(parts) = &mut self.parts {
                if !parts.next_into(&mut self.bytes) {
                    self.parts = None;
                }
                frames += 1;
                extra = 0;
            } else {
                break;
            }
        }
        add(&self.shared.counters.frames_sent, frames);
    }

    /// Encodes a message in one frame. Returns the number of frames, which is 0 if the message is
    /// too long.
    fn put(&mut self, message: &Message) -> u64 {
        let put =
            codec::encode_message(message, &self.shared.limits.codec, &mut self.bytes).is_ok();
        add(&self.shared.counters.dropped_too_long, u64::from(!put));
        u64::from(put)
    }

    /// Writes the encoded bytes to the stream. The time limit grows with their number.
    async fn send(&mut self, stream: &mut (impl AsyncWrite + Unpin)) -> bool {
        let (env, limits) = (&self.shared.env, &self.shared.limits);
        let now = env.now();
        // Checked here too, because a writer with many messages never comes to a beat.
        if self.is_deaf(now) {
            return false;
        }

        let deadline = now.plus_ns(limits.write_deadline_ns(self.bytes.len()));
        add(&self.shared.counters.bytes_sent, self.bytes.len() as u64);
        mutant!(self.shared, ReconnectResendsBatch, self.lanes.keep_batch(&self.bytes));
        let bytes = &mut self.bytes;
        let sent = async {
            stream.write_all_buf(bytes).await?;
            stream.flush().await
        };
        tokio::select! {
            biased;
            sent = sent => sent.is_ok(),
            () = time_limit(env, deadline) => {
                add(&self.shared.counters.write_timeouts, 1);
                false
            }
        }
    }
}

struct StreamReader<S: StateMachine, E: Env> {
    shared: Arc<SharedNode<S, E>>,
    read_side: Arc<ReadSide>,
    lanes: Arc<Lanes>,
    peer: NodeId,
}

impl<S: StateMachine + Send + 'static, E: Env> StreamReader<S, E> {
    async fn read(self, mut stream: impl AsyncRead + Unpin, mut receiver: Receiver) {
        let (env, limits) = (&self.shared.env, &self.shared.limits);
        // A frame with a wrong length swallows all that follows. So an incomplete frame is a sign
        // of life only for as long as its sender may write it.
        let timeout_ns = limits
            .write_deadline_ns(limits.codec.frame_bytes_max as usize)
            .saturating_add(limits.idle_ns);
        let mut incomplete_since: Option<LocalTime> = None;
        while let Some(frames) = self.take_all(&mut receiver) {
            if frames > 0 || receiver.buffer().is_empty() {
                incomplete_since = None;
            }
            mutant!(self.shared, PartialFrameDropped, receiver.buffer().clear());
            match stream.read_buf(receiver.buffer()).await {
                Ok(read) if read > 0 => add(&self.shared.counters.bytes_received, read as u64),
                _ => {
                    add(&self.shared.counters.cut_off, u64::from(receiver.end().is_err()));
                    break;
                }
            }
            let now = env.now();
            if now < incomplete_since.get_or_insert(now).plus_ns(timeout_ns) {
                self.read_side.heard_ns.store(now.0, Ordering::Release);
            }
        }
        self.read_side.deaf.store(true, Ordering::Release);
        self.lanes.call();
    }

    /// Passes on every message that has arrived completely. Returns their number, or `None` if the
    /// connection must end.
    fn take_all(&self, receiver: &mut Receiver) -> Option<u64> {
        let mut frames = 0;
        loop {
            match receiver.next() {
                Ok(None) => return Some(frames),
                Ok(Some(incoming)) => {
                    frames += 1;
                    add(&self.shared.counters.frames_received, 1);
                    if !self.take(incoming) {
                        return None;
                    }
                }
                Err(_) => {
                    add(&self.shared.counters.malformed, 1);
                    return None;
                }
            }
        }
    }

    fn take(&self, incoming: Incoming) -> bool {
        match incoming {
            // This is how the first release treats what it does not know.
            Incoming::Message(message) if kind_of(&message.body) > self.shared.limits.kinds => {
                add(&self.shared.counters.malformed, 1);
                false
            }
            Incoming::UnknownMessage => {
                add(&self.shared.counters.unknown_messages, 1);
                true
            }
            Incoming::Message(message) if message.envelope.from.node == self.peer => {
                if self.shared.lets_pass(&message.body) {
                    self.shared.handle(Input::Message { from: self.peer, message });
                }
                true
            }
            Incoming::Ping => true,
            Incoming::Message(_) => {
                add(&self.shared.counters.impostors, 1);
                false
            }
            Incoming::Hello(_) | Incoming::Request { .. } | Incoming::Reply { .. } => {
                add(&self.shared.counters.malformed, 1);
                false
            }
        }
    }
}
