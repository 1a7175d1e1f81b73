//! Upper bounds of the driver: queues, frames, waits. Every queue has one and every wait has a
//! deadline.
//!
//! Not here: the limits of consensus ([`crate::config::Limits`]). Read next: `shared_node`.

pub(super) mod places;

use std::num::NonZeroU32;

use thiserror::Error;
use tokio::sync::Semaphore;

use super::files::OPEN_FILES_MAX;
use super::wire::codec;
use crate::config::Config;
use crate::scale::Scale;
#[doc(inline)]
pub use crate::server::wire::codec::Limits as CodecLimits;

const MS: u64 = 1_000_000;

/// The driver's limits. Times are on the node's own clock.
///
/// ```
/// use squall_raft::config::Config;
/// use squall_raft::membership::Configuration;
/// use squall_raft::server::limits::Limits;
/// use squall_raft::types::{ClusterId, NodeId};
///
/// let members = Configuration::of_voters([NodeId(1)]).unwrap();
/// let config = Config::new(ClusterId(7), NodeId(1), members);
/// assert!(Limits::for_config(&config).validate().is_ok());
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Sizes of frames and messages.
    pub codec: codec::Limits,
    /// The kinds of messages that this member uses ([`codec::KINDS`]). A simulator lowers it to run
    /// a member of an older release.
    #[doc(hidden)]
    pub kinds: u64,
    /// Control messages that wait for one peer. More are dropped, because a late heartbeat is
    /// useless. Below 16, a message is dropped only if one of its kind waits. Default 1,024.
    pub control_messages_max: usize,
    /// Messages with entries that wait for one peer. No more appends are in flight to it. Default
    /// 1,024.
    pub bulk_messages_max: usize,
    /// Payload bytes of those messages. A single message may exceed it. Appends in flight stay
    /// below it. Default 16 MiB.
    pub bulk_bytes_max: u64,
    /// Bytes that are handed to the stream at once. Control messages wait for no more bulk than
    /// these and one part. A write that control messages alone would fill grows until it has one
    /// part of bulk. Default 64 KiB.
    pub write_bytes: usize,
    /// Connections that have not completed their handshake. Default 64.
    pub strangers_max: usize,
    /// Clients that are connected at the same time. Default 1,024. There are fewer if the process
    /// may not open enough files: see [`Self::descriptors_kept`]. Members and operators have
    /// reserved connections.
    pub sessions_max: usize,
    /// Requests of one client that wait for an answer. The next one is not read before one of them
    /// is answered. Default 256.
    pub session_requests_max: usize,
    /// Bytes of all long answers on their way to clients. Answers of at most [`Self::write_bytes`]
    /// do not count, because each client has one buffer for them. Queries and commands have half of
    /// the limit each, and a single answer may be longer than that. One client has one answer to a
    /// query at a time, and a quarter of the half for commands. Default 64 MiB.
    pub answers_bytes_max: usize,
    /// Requests that are handed to the node together. Further ones form the next batch. All other
    /// inputs of the node, heartbeats included, wait for a whole batch. Default 256: larger batches
    /// save little more.
    pub batch_requests_max: usize,
    /// Payload bytes of one batch, unless a single request is larger. Default 1 MiB, which one
    /// append carries by default.
    pub batch_bytes_max: u64,
    /// A client that sends nothing for this long is disconnected. Default 60 s.
    pub session_idle_ns: u64,
    /// Disk operations that wait for the disk. The store never has more than 3: it writes one
    /// batch, reads one piece back and repairs one segment, or reads two pieces ahead during a
    /// recovery. Default 256.
    pub disk_ops_max: usize,
    /// Time limit for each of these: looking up a peer's name, connecting to one of its addresses,
    /// and the handshake, no matter which side dialled. Default: the longest election timeout.
    pub handshake_ns: u64,
    /// If nothing is sent on a connection for this long, a ping follows, at the latest after twice
    /// this time. A client gets pings at this interval while its next request is not read. Default:
    /// half of the longest election timeout.
    pub keepalive_ns: u64,
    /// A connection on which nothing arrives for this long is closed. Default: twice the longest
    /// election timeout.
    pub idle_ns: u64,
    /// Time limit for a write, to which [`Self::write_ns_per_kib`] is added. Default: the longest
    /// election timeout.
    pub write_ns: u64,
    /// Additional time for each KiB of a write. Default 1 ms, which is a megabyte per second.
    pub write_ns_per_kib: u64,
    /// Pause after the first failed dial. Default 10 ms.
    pub redial_min_ns: u64,
    /// The longest pause between two dials. Default: the longest election timeout.
    pub redial_max_ns: u64,
    /// Failed dials in a row after which messages for the peer are dropped and not kept. Default 3.
    pub breaker_failures: NonZeroU32,
    /// Time limit for each step of a shutdown: answering the requests in flight, sending the
    /// answers, and ending the tasks. Default 2 s each, or twice the longest election timeout if
    /// that is more.
    pub drain_ns: u64,
}

/// A relation between limits that does not hold.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("server.{field}: found {found}, expected {expected}")]
pub struct LimitsError {
    /// The field.
    pub field: &'static str,
    /// Its value.
    pub found: u64,
    /// The valid values.
    pub expected: &'static str,
}

impl Limits {
    /// The defaults for an engine with these timings.
    #[must_use]
    pub fn for_config(config: &Config) -> Self {
        let timeout_ns = config.timing.election_timeout_max_ns;
        Self {
            codec: codec::Limits::default(),
            kinds: codec::KINDS,
            control_messages_max: 1_024,
            bulk_messages_max: 1_024,
            bulk_bytes_max: 16 << 20,
            write_bytes: 64 << 10,
            strangers_max: 64,
            sessions_max: 1_024,
            session_requests_max: 256,
            answers_bytes_max: 64 << 20,
            batch_requests_max: 256,
            batch_bytes_max: 1 << 20,
            session_idle_ns: 60_000 * MS,
            disk_ops_max: 256,
            handshake_ns: timeout_ns,
            keepalive_ns: timeout_ns / 2,
            idle_ns: timeout_ns.saturating_mul(2),
            write_ns: timeout_ns,
            write_ns_per_kib: MS,
            redial_min_ns: 10 * MS,
            redial_max_ns: timeout_ns.max(10 * MS),
            breaker_failures: NonZeroU32::MIN.saturating_add(2),
            drain_ns: Scale::of(&config.timing).ns(2_000 * MS),
        }
    }

    /// Checks every relation between the limits.
    ///
    /// # Errors
    /// Names the first field that breaks one.
    pub fn validate(&self) -> Result<(), LimitsError> {
        let counts = [
            ("control_messages_max", self.control_messages_max),
            ("bulk_messages_max", self.bulk_messages_max),
            ("write_bytes", self.write_bytes),
            ("strangers_max", self.strangers_max),
            ("sessions_max", self.sessions_max),
            ("session_requests_max", self.session_requests_max),
            ("answers_bytes_max", self.answers_bytes_max),
            ("batch_requests_max", self.batch_requests_max),
            ("disk_ops_max", self.disk_ops_max),
        ];

        for (field, found) in counts {
            require(found > 0, field, found as u64, "more than 0")?;
            // Channels and semaphores panic above this limit.
            require(
                found <= Semaphore::MAX_PERMITS,
                field,
                found as u64,
                "at most an eighth of the largest number",
            )?;
        }

        require(self.disk_ops_max >= 3, "disk_ops_max", self.disk_ops_max as u64, "at least 3")?;
        require(self.batch_bytes_max > 0, "batch_bytes_max", self.batch_bytes_max, "more than 0")?;
        let waits = [
            ("handshake_ns", self.handshake_ns),
            ("write_ns", self.write_ns),
            ("keepalive_ns", self.keepalive_ns),
            ("session_idle_ns", self.session_idle_ns),
        ];
        for (field, found) in waits {
            require(found > 0, field, found, "more than 0")?;
        }
        require(
            self.idle_ns > self.keepalive_ns.saturating_mul(2),
            "idle_ns",
            self.idle_ns,
            "more than twice keepalive_ns, or quiet connections are closed",
        )?;
        require(self.redial_min_ns > 0, "redial_min_ns", self.redial_min_ns, "more than 0")?;
        require(
            self.redial_max_ns >= self.redial_min_ns,
            "redial_max_ns",
            self.redial_max_ns,
            "at least redial_min_ns",
        )
    }

    /// The number of descriptors that are reserved, and so not available to clients. They are for
    /// the files of this server's disk, two connections to each peer, the requests of members and
    /// operators, and [`Self::strangers_max`]. A peer needs two, because a new connection replaces
    /// the old one. A peer may also be among the unidentified connections.
    ///
    /// Clients may use the rest of the process's limit (`ulimit -n`), which all servers in the
    /// process share. At most half of that limit is reserved.
    #[must_use]
    pub const fn descriptors_kept(&self, peers: usize) -> usize {
        let connections = peers.saturating_mul(2).saturating_add(places::beyond_clients(peers));
        OPEN_FILES_MAX.saturating_add(connections).saturating_add(self.strangers_max)
    }

    /// Lowers the appends in flight to one follower to what its queue holds. A longer pipeline
    /// would lose its end there each time, and the follower would catch up a few entries at a time.
    pub(super) fn fit_pipelines(&self, limits: &mut crate::config::Limits) {
        let appends_max = u32::try_from(self.bulk_messages_max).unwrap_or(u32::MAX);
        // The last append may exceed the limit of bytes in flight.
        let bytes_max = self.bulk_bytes_max.saturating_sub(limits.append_bytes_max).max(1);
        limits.inflight_appends_max = limits.inflight_appends_max.min(appends_max);
        limits.inflight_bytes_max = limits.inflight_bytes_max.min(bytes_max);
    }

    /// Time limit for a write of this many bytes.
    #[must_use]
    pub fn write_deadline_ns(&self, bytes: usize) -> u64 {
        let kib = (bytes as u64).div_ceil(1024);
        self.write_ns.saturating_add(kib.saturating_mul(self.write_ns_per_kib))
    }
}

fn require(
    holds: bool,
    field: &'static str,
    found: u64,
    expected: &'static str,
) -> Result<(), LimitsError> {
    if holds { Ok(()) } else { Err(LimitsError { field, found, expected }) }
}
