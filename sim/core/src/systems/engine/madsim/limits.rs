//! The driver's limits in this arena. Production's are so high that no run would reach them.

use squall_raft::server::codec::{self, PART_BYTES_MIN};
use squall_raft::server::limits::Limits;
use squall_raft::types::NodeId;

use crate::arena::DriverLimits;
use crate::scenario::check::PEER_MESSAGES_MAX;

/// The time after which a node closes the connection of clients that are silent.
pub(super) const SESSION_IDLE_NS: u64 = 1_000_000_000;

/// The maximum number of requests that a client's connection has in flight. Runs reach it.
const SESSION_REQUESTS_MAX: usize = 8;

/// The longest duration of each step of a shutdown.
pub(super) const DRAIN_NS: u64 = 200_000_000;

/// The parts of long messages from this node are as short as they may be, so that messages end
/// anywhere in them.
const NODE_OF_SHORT_PARTS: NodeId = NodeId(2);

/// The limits of one boot.
pub(super) fn limits(
    raft: &squall_raft::config::Config,
    drawn: Option<DriverLimits>,
    is_older: bool,
) -> Limits {
    let defaults = Limits::for_config(raft);
    let has_short_parts = drawn.is_some() && raft.me.node == NODE_OF_SHORT_PARTS;
    // A stream of madsim carries one write per millisecond. With a write for each short part,
    // heartbeats would wait for seconds.
    let defaults = if drawn.is_some_and(|drawn| drawn.is_tight) && !has_short_parts {
        tightened(defaults)
    } else {
        defaults
    };

    let part_bytes = if has_short_parts { PART_BYTES_MIN } else { defaults.codec.part_bytes };
    let queue_max = drawn
        .map_or(usize::try_from(PEER_MESSAGES_MAX).unwrap_or(usize::MAX), |drawn| {
            drawn.peer_messages_max
        });
    Limits {
        codec: codec::Limits { part_bytes, ..defaults.codec },
        kinds: drawn.filter(|_| is_older).map_or(defaults.kinds, |drawn| drawn.older_kinds),
        control_messages_max: queue_max,
        bulk_messages_max: queue_max,
        batch_requests_max: drawn
            .map_or(defaults.batch_requests_max, |drawn| drawn.batch_requests_max),
        // All clients of a run share one connection to each node, which must not wait until this
        // many requests are handed over.
        session_requests_max: drawn.map_or(defaults.session_requests_max, |drawn| {
            (drawn.batch_requests_max / 2).clamp(2, SESSION_REQUESTS_MAX)
        }),
        drain_ns: if drawn.is_some() { DRAIN_NS } else { defaults.drain_ns },
        // Short enough that a run sees it.
        session_idle_ns: if drawn.is_some() { SESSION_IDLE_NS } else { defaults.session_idle_ns },
        ..defaults
    }
}

/// Limits that values of some hundred bytes reach. Places for connections run out only if they are
/// not given back.
const fn tightened(limits: Limits) -> Limits {
    Limits {
        write_bytes: 256,
        answers_bytes_max: 1 << 10,
        batch_bytes_max: 512,
        disk_ops_max: 3,
        strangers_max: 4,
        sessions_max: 16,
        ..limits
    }
}
