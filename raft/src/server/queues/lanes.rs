//! The messages that wait for one peer. There are two bounded queues, so that control messages
//! never wait behind bulk.
//!
//! Raft tolerates lost messages, so a full queue drops new messages and counts them. While the
//! peer's breaker is open, nothing is queued, because a peer that returns needs new messages and
//! not old ones.
//!
//! Not here: the stream ([`crate::server::peers::connection`]), when the breaker opens
//! ([`crate::server::peers::peer`]).

use std::collections::VecDeque;
use std::mem::discriminant;
use std::sync::Mutex;
use std::task::{Poll, Waker};

use super::breaker::Breaker;
use crate::core::audit::ensure;
use crate::message::Message;
use crate::process::{Label as _, Lane};
use crate::server::env::tasks::lock;
use crate::server::limits::Limits;
use crate::server::stats::{Counters, add, raise};

/// A full control lane that is shorter than this still takes one message of each kind. One input of
/// the node may send several kinds, such as a heartbeat and a read index. Each repetition would
/// lose the same one.
const SHORT_LANE: usize = 16;

/// The queues of one peer.
pub(in crate::server) struct Lanes {
    queues: Mutex<Queues>,
}

struct Queues {
    control: VecDeque<Message>,
    bulk: VecDeque<Message>,
    bulk_bytes: u64,
    /// True if the writer may still have parts of a bulk message.
    has_parts: bool,
    breaker: Breaker,
    /// The writer while it waits. This is not a `Notify`, because a task that wakes the writer has
    /// the lock anyway.
    writer: Option<Waker>,
    /// True if the writer must check its connection.
    called: bool,
    #[cfg(feature = "mutants")]
    bug: Option<crate::mutants::Mutant>,
    /// Mutant `ReconnectResendsBatch`: the last batch that was handed to a stream.
    #[cfg(feature = "mutants")]
    last_batch: bytes::BytesMut,
}

impl Lanes {
    pub(in crate::server) fn new(
        breaker: Breaker,
        #[cfg(feature = "mutants")] bug: Option<crate::mutants::Mutant>,
    ) -> Self {
        let queues = Queues {
            control: VecDeque::new(),
            bulk: VecDeque::new(),
            bulk_bytes: 0,
            has_parts: false,
            breaker,
            writer: None,
            called: false,
            #[cfg(feature = "mutants")]
            bug,
            #[cfg(feature = "mutants")]
            last_batch: bytes::BytesMut::new(),
        };
        Self { queues: Mutex::new(queues) }
    }

    /// Waits for a message or a [call](Self::call). Only one task may wait.
    pub(in crate::server) async fn ready(&self) {
        std::future::poll_fn(|cx| {
            let queues = &mut *lock(&self.queues);
            if std::mem::take(&mut queues.called)
                || !queues.control.is_empty()
                || !queues.bulk.is_empty()
            {
                return Poll::Ready(());
            }
            match &mut queues.writer {
                Some(writer) => writer.clone_from(cx.waker()),
                none => *none = Some(cx.waker().clone()),
            }
            Poll::Pending
        })
        .await;
    }

    /// Makes the writer check its connection, now or when it waits next.
    pub(in crate::server) fn call(&self) {
        let writer = {
            let queues = &mut *lock(&self.queues);
            queues.called = true;
            queues.writer.take()
        };
        if let Some(writer) = writer {
            writer.wake();
        }
    }

    /// Returns whether a control message would overtake a bulk message now.
    pub(in crate::server) fn has_bulk(&self) -> bool {
        let queues = lock(&self.queues);
        queues.has_parts || !queues.bulk.is_empty()
    }

    /// Queues a message, or drops it.
    pub(in crate::server) fn push(&self, message: Message, limits: &Limits, counters: &Counters) {
        let mut queues = lock(&self.queues);
        if !queues.takes(message.lane()) {
            return add(&counters.dropped_open, 1);
        }
        if !queues.has_room(&message, limits) {
            return add(&counters.dropped_full, 1);
        }

        match message.lane() {
            Lane::Control => queues.control.push_back(message),
            Lane::Bulk => {
                queues.bulk_bytes += message.payload_bytes();
                queues.bulk.push_back(message);
            }
        }

        raise(&counters.backlog_messages_max, (queues.control.len() + queues.bulk.len()) as u64);
        let writer = queues.writer.take();
        drop(queues);
        if let Some(writer) = writer {
            writer.wake();
        }
    }

    /// The next message: a control message if there is one, else a bulk message unless
    /// `control_only` is set.
    pub(in crate::server) fn next(&self, control_only: bool) -> Option<Message> {
        let queues = &mut *lock(&self.queues);
        queues.has_parts = control_only;
        if let Some(message) = queues.control.pop_front() {
            return Some(message);
        }
        let message = if control_only { None } else { queues.bulk.pop_front() }?;
        queues.bulk_bytes -= message.payload_bytes();
        queues.has_parts = true;
        Some(message)
    }

    #[cfg(feature = "mutants")]
    pub(in crate::server) fn keep_batch(&self, batch: &bytes::BytesMut) {
        lock(&self.queues).last_batch.clone_from(batch);
    }

    #[cfg(feature = "mutants")]
    pub(in crate::server) fn last_batch(&self) -> bytes::BytesMut {
        std::mem::take(&mut lock(&self.queues).last_batch)
    }

    /// Notes that the peer has answered, which closes its breaker.
    pub(in crate::server) fn peer_answered(&self) {
        mutant!(lock(&self.queues), BreakerNeverCloses, {
            if lock(&self.queues).breaker.state() == super::breaker::State::HalfOpen {
                return;
            }
        });
        self.with_breaker(Breaker::on_success);
    }

    pub(in crate::server) fn breaker_state(&self) -> super::breaker::State {
        lock(&self.queues).breaker.state()
    }

    /// Changes the breaker. If it is open afterwards, all waiting messages are dropped.
    pub(in crate::server) fn with_breaker<R>(&self, change: impl FnOnce(&mut Breaker) -> R) -> R {
        let queues = &mut *lock(&self.queues);
        let result = change(&mut queues.breaker);
        if !queues.takes(Lane::Control) {
            queues.control.clear();
            queues.bulk.clear();
            queues.bulk_bytes = 0;
        }
        result
    }

    /// Compares the count of bytes with the messages that wait.
    pub(in crate::server) fn audit(&self) -> Result<(), String> {
        let queues = lock(&self.queues);
        let (found, expected) =
            (queues.bulk_bytes, queues.bulk.iter().map(Message::payload_bytes).sum::<u64>());
        ensure!(
            found == expected,
            "found a count of {found} bytes that wait for a peer, expected {expected}"
        );
        Ok(())
    }
}

impl Queues {
    fn takes(&self, lane: Lane) -> bool {
        mutant!(self, UnboundedBacklog, return true);
        self.breaker.allows(lane)
    }

    fn has_room(&self, message: &Message, limits: &Limits) -> bool {
        mutant!(self, UnboundedBacklog, return true);
        match message.lane() {
            Lane::Control => {
                let is_new_kind = || {
                    self.control
                        .iter()
                        .all(|waiting| discriminant(&waiting.body) != discriminant(&message.body))
                };
                self.control.len() < limits.control_messages_max
                    || self.control.len() < SHORT_LANE && is_new_kind()
            }
            Lane::Bulk => {
                let fits = self.bulk_bytes.saturating_add(message.payload_bytes())
                    <= limits.bulk_bytes_max;
                self.bulk.is_empty() || (fits && self.bulk.len() < limits.bulk_messages_max)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::task::{Context, Wake};

    use bytes::Bytes;

    use super::*;
    use crate::config::Config;
    use crate::entry::{Entry, Payload};
    use crate::membership::Configuration;
    use crate::message::{Body, Envelope};
    use crate::types::{ClusterId, LocalTime, LogId, LogIndex, NodeId};

    struct Bench {
        lanes: Lanes,
        limits: Limits,
        counters: Counters,
    }

    impl Bench {
        /// Limits of three messages in each lane, and of 100 bytes of bulk.
        fn new() -> Self {
            let config = Config::new(
                ClusterId(1),
                NodeId(1),
                Configuration::of_voters([NodeId(1)]).unwrap(),
            );
            let limits = Limits {
                control_messages_max: 3,
                bulk_messages_max: 3,
                bulk_bytes_max: 100,
                ..Limits::for_config(&config)
            };
            let lanes = Lanes::new(
                Breaker::new(NonZeroU32::MIN),
                #[cfg(feature = "mutants")]
                None,
            );
            Self { lanes, limits, counters: Counters::default() }
        }

        fn push(&self, body: Body) {
            self.lanes.push(
                Message { envelope: Envelope::default(), body },
                &self.limits,
                &self.counters,
            );
        }

        fn push_bulk(&self, bytes: usize) {
            let entry = Entry {
                id: LogId::default(),
                payload: Payload::Command(Bytes::from(vec![0; bytes])),
            };
            self.push(Body::Append {
                prev: LogId::default(),
                entries: [entry].into(),
                commit: LogIndex(0),
            });
        }

        fn push_control(&self, commit: u64) {
            self.push(Body::Heartbeat { commit: LogIndex(commit) });
        }

        fn dropped(&self) -> (u64, u64) {
            let stats = self.counters.read();
            (stats.dropped_full, stats.dropped_open)
        }

        /// The index that the next control message carries.
        fn next_control(&self) -> Option<u64> {
            self.lanes.next(true).map(|message| message.label().last_index)
        }

        fn next_bulk(&self) -> bool {
            self.lanes.next(false).is_some_and(|message| message.lane() == Lane::Bulk)
        }

        /// Returns whether `what` wakes a waiting writer, which then need not wait any more.
        fn is_told_of(&self, what: impl FnOnce()) -> bool {
            let told = Arc::new(Told::default());
            let waker = Waker::from(Arc::clone(&told));
            let cx = &mut Context::from_waker(&waker);
            let mut ready = std::pin::pin!(self.lanes.ready());
            assert!(ready.as_mut().poll(cx).is_pending() && !told.0.load(Ordering::SeqCst));
            what();
            told.0.load(Ordering::SeqCst) && ready.poll(cx).is_ready()
        }
    }

    #[derive(Default)]
    struct Told(AtomicBool);

    impl Wake for Told {
        fn wake(self: Arc<Self>) {
            self.0.store(true, Ordering::SeqCst);
        }
    }

    #[test]
    fn what_is_taken_out_makes_room() {
        let bench = Bench::new();
        for round in 0..20 {
            bench.push_bulk(60);
            bench.push_bulk(40);
            bench.push_control(round);
            assert_eq!(bench.dropped(), (round, 0));
            bench.push_bulk(1);
            assert_eq!(bench.dropped(), (round + 1, 0), "100 bytes and one more");
            assert_eq!(bench.next_control(), Some(round));
            assert!(bench.next_bulk() && bench.next_bulk() && !bench.next_bulk());
        }
        bench.push_bulk(1_000);
        assert!(bench.next_bulk(), "alone it may be longer");
    }

    #[test]
    fn each_lane_is_a_queue_with_a_bound_of_its_own() {
        let bench = Bench::new();
        (0..5).for_each(|commit| bench.push_control(commit));
        (0..5).for_each(|_| bench.push_bulk(1));
        assert_eq!(bench.dropped(), (4, 0));
        assert_eq!([(); 4].map(|()| bench.next_control()), [Some(0), Some(1), Some(2), None]);
        assert_eq!([(); 4].map(|()| bench.next_bulk()), [true, true, true, false]);
    }

    /// A writer that is not woken sends the message with the next heartbeat. That is only a little
    /// later, so no test of time notices it.
    #[test]
    fn the_writer_is_told_of_both_lanes() {
        let bench = Bench::new();
        assert!(!bench.is_told_of(|| ()));
        assert!(bench.is_told_of(|| bench.push_bulk(1)) && bench.next_bulk());
        assert!(bench.is_told_of(|| bench.push_control(1)) && bench.next_control() == Some(1));
        assert!(bench.is_told_of(|| bench.lanes.call()));
        assert!(!bench.is_told_of(|| ()), "once is enough");
    }

    #[test]
    fn while_the_breaker_is_open_nothing_waits_and_nothing_is_kept() {
        let bench = Bench::new();
        bench.push_bulk(100);
        bench.push_control(1);
        bench.lanes.with_breaker(|breaker| breaker.on_failure(LocalTime(10)));
        bench.push_bulk(1);
        bench.push_control(2);
        assert_eq!(bench.dropped(), (0, 2));
        assert!(bench.next_control().is_none() && !bench.next_bulk());
        bench.lanes.with_breaker(|breaker| breaker.on_trial(LocalTime(10)));
        bench.push_bulk(1);
        bench.push_control(3);
        assert_eq!(bench.dropped(), (0, 3), "bulk waits for an answer");
        bench.lanes.peer_answered();
        bench.push_bulk(60);
        bench.push_bulk(40);
        assert_eq!(bench.dropped(), (0, 3), "what was dropped takes no room");
    }
}
