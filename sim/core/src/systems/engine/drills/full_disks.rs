//! A drill of a whole node: others take the rest of its disk for ever, and a scripted leader sends
//! entries as fast as it takes them.
//!
//! The node may halt, and is started again. It must make room by snapshots, though its settings ask
//! for none. A run cannot show that, because its disks get their room back. Not here: the node
//! ([`super::lone_node`]).

use squall_raft::applier::StateMachine;
use squall_raft::config::Config;
use squall_raft::entry::Payload;
use squall_raft::message::Body;
use squall_raft::types::LogId;

use super::catch_ups::{deliver, entries_after, envelope, order_snapshot};
use super::lone_node::{LoneNode, STEPS_MAX};
use crate::disk::Disk;

/// The size of a segment. Each entry takes a sector, so it holds about six.
const SEGMENT_BYTES: u64 = 4_096;

/// The entries after the last snapshot before the disk is full, and the entries afterwards.
const ENTRIES: u64 = 24;

/// The maximum number of starts after the first one.
const RESTARTS_MAX: u32 = 3;

/// Holds the drill with the disk of a follower. Its log ends with `last`, and a snapshot covers all
/// of it.
pub(super) fn judge<M: StateMachine>(
    disk: &Disk,
    config: &Config,
    machine: &dyn Fn() -> M,
    (mut last, key): (LogId, u64),
) -> Result<(), String> {
    let mut config = config.clone();
    (config.log.segment_bytes, config.log.preallocate) = (SEGMENT_BYTES, true);
    (config.snapshots.entries, config.snapshots.bytes, config.snapshots.trailing_entries) =
        (0, 0, key % 2 * ENTRIES);
    // A state machine that is lent to jobs falls behind the log.
    config.apply_time_ns = (0, key / 2 % 2);
    let mut node = LoneNode::boot(disk, &config, machine, key);
    node.settle()?;
    append(&mut node, &config, &mut last)?;
    order_snapshot(&mut node)?;
    (0..ENTRIES).try_for_each(|_| append(&mut node, &config, &mut last))?;
    node.fill_disk(RESTARTS_MAX);
    (0..ENTRIES).try_for_each(|_| append(&mut node, &config, &mut last))?;
    node.settle()
}

/// Sends one more entry, and again after each start. Returns as soon as it is durable, while a
/// snapshot may still be in flight.
fn append<M: StateMachine>(
    node: &mut LoneNode<'_, M>,
    config: &Config,
    last: &mut LogId,
) -> Result<(), String> {
    let (prev, commit) = (*last, last.index.next());
    last.index = commit;
    let (mut told_boot, first_boot) = (0, node.boots);
    for _ in 0..STEPS_MAX {
        let durable = node.node.core().map(|core| core.durable_log().index);
        if durable.is_some() && told_boot < node.boots {
            told_boot = node.boots;
            // The leader may find the node only after the snapshot with which it starts.
            if told_boot > first_boot && node.draw(2) == 0 {
                node.settle()?;
            }
            let entries = entries_after(prev, prev.term, [Payload::Noop]);
            deliver(node, envelope(config, prev.term), Body::Append { prev, entries, commit })?;
        } else if durable == Some(commit) {
            return node.node.audit();
        } else if !node.work(1)? {
            break;
        }
    }
    Err(format!("never makes index {commit} durable"))
}
