//! The driver's counters: connections, frames, bytes, and everything that was refused.
//!
//! Not here: what the engine reports about consensus ([`crate::observation`]).

use std::sync::atomic::{AtomicU64, Ordering};

macro_rules! counters {
    ($($(#[$doc:meta])* $name:ident,)+) => {
        /// The counters themselves; shared by all tasks of a server.
        #[derive(Debug, Default)]
        pub(super) struct Counters {
            $(pub(super) $name: AtomicU64,)+
        }

        /// A reading of the counters since the server's start.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        pub struct Stats {
            $($(#[$doc])* pub $name: u64,)+
        }

        impl Counters {
            pub(super) fn read(&self) -> Stats {
                Stats { $($name: self.$name.load(Ordering::Relaxed),)+ }
            }
        }
    };
}

counters! {
    /// Connections to peers that have completed their handshake, whoever dialled.
    connections,
    /// Those among them that replaced an earlier one to the same peer.
    reconnects,
    /// Client connections that have completed their handshake.
    sessions,
    /// Dials that failed, handshakes included.
    dial_failures,
    /// Frames that were handed to a stream.
    frames_sent,
    /// Bytes that were handed to a stream.
    bytes_sent,
    /// Messages, requests, answers and handshakes that were read whole.
    frames_received,
    /// Bytes that were read.
    bytes_received,
    /// Connections that were closed because of what came over them: no frame, too long, wrong
    /// version, no message.
    malformed,
    /// Connections that ended inside of a frame or a message, as those to a process that was killed
    /// may.
    cut_off,
    /// Handshakes from another cluster, for another node, or from an unknown sender.
    strangers_refused,
    /// Messages whose envelope names another sender or receiver than the connection's.
    impostors,
    /// Connections that were closed because nothing came over them, handshakes that never came
    /// included.
    idle_closed,
    /// Writes that missed their deadline.
    write_timeouts,
    /// Messages that were dropped because the peer's queue was full.
    dropped_full,
    /// Messages that were dropped because the peer's breaker was open.
    dropped_open,
    /// Messages and answers that were dropped because they exceed the size limit.
    dropped_too_long,
    /// Long answers to commands that were replaced by an unknown outcome, because too many were on
    /// their way to clients.
    answers_without_room,
    /// Messages that were not sent because the peer runs a release that does not know them.
    dropped_unknown,
    /// Messages of a later release, which were skipped.
    unknown_messages,
    /// The maximum number of messages that have waited for one peer.
    backlog_messages_max,
    /// Batches of more than one request that were handed to the node.
    batches,
    /// Batches that left requests waiting for the next one, because there are limits.
    batches_full,
    /// Requests that were turned away because the server stops.
    refused_stopping,
}

/// Adds to a counter.
pub(super) fn add(counter: &AtomicU64, by: u64) {
    counter.fetch_add(by, Ordering::Relaxed);
}

/// Raises a high-water mark.
pub(super) fn raise(counter: &AtomicU64, to: u64) {
    // The mark rarely rises, and a load is cheaper than a write.
    if counter.load(Ordering::Relaxed) < to {
        counter.fetch_max(to, Ordering::Relaxed);
    }
}
