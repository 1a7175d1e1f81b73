//! The steps of a snapshot that triggers count. Nodes do not report them, so they are read from
//! messages and disk operations.
//!
//! Not here: the events that nodes report (`reports`).

use squall_raft::applier::StateMachine;
use squall_raft::message::Body;
use squall_raft::node::Node;
use squall_raft::process::DiskOp;
use squall_raft::store::names::Owner;

use crate::scenario::Event;
use crate::world::WorldEvent;

/// The step that an event of the arena is, with its node.
#[inline(always)] // The caller knows the kind of the event, so a single arm remains.
pub(super) fn step<M: StateMachine>(event: &WorldEvent<'_, Node<M>>) -> Option<(Event, u64)> {
    match event {
        WorldEvent::Sent { from, message, .. } if matches!(message.body, Body::Snapshot { .. }) => {
            Some((Event::SnapshotPartSent, from.0))
        }
        WorldEvent::Delivered { to, message, .. }
            if matches!(message.body, Body::Snapshot { .. }) =>
        {
            Some((Event::SnapshotPartReceived, to.0))
        }
        WorldEvent::DiskStarted { node, what, .. } if begins_snapshot(what) => {
            Some((Event::SnapshotBegun, node.0))
        }
        _ => None,
    }
}

/// True if an operation makes the file of a new snapshot.
#[inline]
pub fn begins_snapshot(what: &DiskOp) -> bool {
    let (DiskOp::Create { file } | DiskOp::Rename { to: file, .. }) = what else { return false };
    matches!(Owner::of(file), Owner::UnfinishedSnapshot(_))
}
