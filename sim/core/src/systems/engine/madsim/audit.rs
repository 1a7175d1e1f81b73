//! Audits the counters of a server at the end of its life: its traffic and its guarantees.
//!
//! All peers in this arena run our own code, and streams lose data only together with the
//! connection. If a server refuses received data, then either it has split the data wrongly or the
//! sender has encoded it wrongly. The only excuse is a fault that changed bytes on the way.
//!
//! A connection may be closed as idle only if it was. The other side dials again at once, so
//! nothing else shows a mistake.
//!
//! Not here: single messages ([`super::transport`]).

use squall_checkers::violation::{Property, Violation};
use squall_raft::server::Shutdown;
use squall_raft::server::stats::Stats;
use squall_raft::types::{LocalTime, NodeId};

use crate::arena::Traffic;
use crate::scenario::check::PEER_MESSAGES_MAX;

/// The maximum number of messages that wait for a peer, in both lanes together.
const BACKLOG_OF_PEER_MAX: u64 = 2 * PEER_MESSAGES_MAX;

/// The tasks of an idle server for itself and its two clients, and those for each other node.
const TASKS_MAX: usize = 10;
const TASKS_PER_NODE_MAX: usize = 3;

/// The network traffic of a server.
pub(super) fn traffic(stats: &Stats) -> Traffic {
    Traffic {
        connections: stats.connections + stats.sessions,
        frames: stats.frames_sent,
        bytes: stats.bytes_sent,
        reconnects: stats.reconnects,
    }
}

/// The first guarantee that a server has violated. `garbled` is the number of times that its data
/// was changed on the way.
pub(super) fn violation(node: NodeId, stats: &Stats, garbled: u64) -> Option<Box<Violation>> {
    let backlog = stats.backlog_messages_max;
    if backlog > BACKLOG_OF_PEER_MAX {
        let found = format!(
            "found {backlog} messages that waited for one peer of node {node}, expected at most \
             {BACKLOG_OF_PEER_MAX}"
        );
        return Some(Violation::new(Property::Bounded, found));
    }

    let (malformed, impostors) = (stats.malformed, stats.impostors);
    (malformed > garbled || impostors > 0).then(|| {
        let found = format!(
            "found connections that node {node} closed because of what came over them: {malformed} \
             malformed, {impostors} of another sender; expected at most {garbled} malformed, as \
             all others are of our own"
        );
        Violation::new(Property::Transport, found)
    })
}

/// Judges the report of a shutdown. `had_time` is true if none of its steps has reached its time
/// limit. `busy` names a part of the machine that still works.
pub(super) fn shutdown(
    node: NodeId,
    shutdown: Shutdown,
    had_time: bool,
    busy: Option<&str>,
) -> Option<Box<Violation>> {
    let found = match (shutdown.tasks_left, busy) {
        (0, Some(part)) => format!("reports no task, and its {part} still works"),
        (left @ 1.., _) if had_time => format!("gives up {left} tasks before its time is over"),
        _ if had_time && !shutdown.drained => {
            "gives up requests before its time is over".to_owned()
        }
        _ => return None,
    };
    Some(Violation::new(Property::Liveness, format!("the shutdown of node {node} {found}")))
}

/// Judges a server over a span without faults and requests, in which it got `new` connections.
/// Clients and peers dial again at once, which hides a lost one.
pub(super) fn rest(node: NodeId, new: u64, tasks: usize, nodes: usize) -> Option<Box<Violation>> {
    if new > 0 {
        let found = format!(
            "found {new} new connections at node {node}, though nothing disturbed the old ones"
        );
        return Some(Violation::new(Property::Transport, found));
    }
    let tasks_max = TASKS_MAX + TASKS_PER_NODE_MAX * nodes;
    (tasks > tasks_max).then(|| {
        Violation::new(
            Property::Bounded,
            format!("found {tasks} tasks at the idle node {node}, expected at most {tasks_max}"),
        )
    })
}

/// Judges the time that comes with an input. Leases rely on it, and a wrong one shows only after a
/// long pause.
pub(super) fn time(node: NodeId, given: LocalTime, clock: LocalTime) -> Option<Box<Violation>> {
    (given != clock).then(|| {
        let found = format!(
            "found an input of node {node} with the time {} ns, and its clock shows {} ns",
            given.0, clock.0
        );
        Violation::new(Property::Transport, found)
    })
}

/// Judges a connection that a node closes because nothing came over it for `silent_ns`. `heard` is
/// the time of the peer's last message. A message may have arrived together with the handshake,
/// shortly after the measurement began. So only one within the second half of the silence counts.
pub(super) fn silence(
    (node, peer): (NodeId, NodeId),
    now: LocalTime,
    heard: Option<LocalTime>,
    silent_ns: u64,
) -> Option<Box<Violation>> {
    let ago_ns = now.0.saturating_sub(heard?.0);
    (ago_ns < silent_ns / 2).then(|| {
        let found = format!(
            "found a connection that node {node} closed because nothing had come from node {peer} \
             for {silent_ns} ns, and a message had come {ago_ns} ns before"
        );
        Violation::new(Property::Transport, found)
    })
}

/// Judges a client's connection that a node closes because nothing came over it for `silent_ns`.
/// `longest_ns` is the longest silence of all its connections. Nodes connect as clients, too, when
/// they look for a missing leader.
pub(super) fn silence_of_client(
    node: NodeId,
    longest_ns: u64,
    silent_ns: u64,
) -> Option<Box<Violation>> {
    (longest_ns < silent_ns).then(|| {
        let found = format!(
            "found a client's connection that node {node} closed because nothing had come over it \
             for {silent_ns} ns, and no connection had been silent for more than {longest_ns} ns"
        );
        Violation::new(Property::Transport, found)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_refused_or_waits_without_bound_breaks_a_promise() {
        let full = Stats {
            backlog_messages_max: BACKLOG_OF_PEER_MAX,
            dropped_full: 9,
            idle_closed: 9,
            ..Stats::default()
        };
        let judged =
            |stats: Stats| violation(NodeId(1), &stats, 2).map(|violation| violation.property);
        assert_eq!(judged(full), None, "to drop is allowed");
        assert_eq!(
            judged(Stats { backlog_messages_max: BACKLOG_OF_PEER_MAX + 1, ..full }),
            Some(Property::Bounded)
        );
        assert_eq!(judged(Stats { malformed: 2, ..full }), None, "faults changed two of them");
        assert_eq!(judged(Stats { malformed: 3, ..full }), Some(Property::Transport));
        assert_eq!(judged(Stats { impostors: 1, ..full }), Some(Property::Transport));
    }

    #[test]
    fn a_shutdown_waits_as_long_as_it_may_and_reports_what_is_left() {
        let passes = |drained, tasks_left, had_time, busy| {
            shutdown(NodeId(1), Shutdown { drained, tasks_left }, had_time, busy).is_none()
        };
        assert!(passes(true, 0, true, None) && passes(false, 1, false, Some("disk")));
        assert!(!passes(true, 0, false, Some("disk")));
        assert!(!passes(true, 1, true, Some("disk")) && !passes(false, 0, true, None));
    }

    #[test]
    fn only_a_silent_connection_is_closed_as_idle() {
        let judged = |heard| {
            silence((NodeId(1), NodeId(2)), LocalTime(1_000), heard, 600)
                .map(|violation| violation.property)
        };
        assert_eq!(judged(None), None, "nothing ever came");
        assert_eq!(judged(Some(LocalTime(400))), None);
        assert_eq!(judged(Some(LocalTime(401))), None, "it came with the handshake");
        assert_eq!(judged(Some(LocalTime(990))), Some(Property::Transport));
        let of_client = |longest_ns| {
            silence_of_client(NodeId(1), longest_ns, 600).map(|violation| violation.property)
        };
        assert_eq!(of_client(600), None);
        assert_eq!(of_client(599), Some(Property::Transport));
    }
}
