//! State machines that keep their state on a disk of their own, such as an embedded database.
//!
//! The node gives them a note with everything that it knows beside the state: the last applied entry and the sessions. It has the
//! format of a snapshot without the parts of the state machine. A start compares the note's digest with the state, and applies the
//! log from there.
//!
//! Not here: snapshots in the node's folder ([`super::snapshots`]).

use super::NodeConfig;
use super::booting::fits;
use super::restore::Restored;
use crate::applier::snapshot::Restoring;
use crate::applier::{Applier, StateMachine};
use crate::log_view::LogView;
use crate::store::snapshot::{Records, SnapshotHeader, put_record};
use crate::types::LogIndex;

/// Records are taken from pieces of this length.
const PIECE_BYTES: usize = 1 << 20;

/// Lets the state machine make its state durable, if it has a disk.
pub(super) fn persist<S: StateMachine>(applier: &mut Applier<S>, header: &SnapshotHeader) {
    applier.persist(|parts| {
        let mut note = Vec::new();
        put_record(&header.encode(), &mut note);
        parts.iter().for_each(|part| put_record(part, &mut note));
        note
    });
}

/// Starts from the state that the state machine has kept, if it belongs to this log.
pub(super) fn restore<S: StateMachine>(config: &NodeConfig<S>, log: &LogView) -> Option<Restored<S>> {
    let (mut records, mut state) = (Records::default(), None);
    for piece in config.machine.persisted()?.chunks(PIECE_BYTES) {
        records.add(piece);
        while let Some(record) = records.take_record().ok()? {
            let Some((_, restoring)) = &mut state else {
                let header = SnapshotHeader::decode(&record).ok()?;
                if header.cluster != config.raft.cluster || !fits(log, header.last) {
                    return None;
                }
                // The state would replace the whole log. Without snapshots, no follower could get those entries from this node.
                if !log.holds(header.last) && log.head().index == LogIndex(0) && config.machine.save(None).is_none() {
                    return None;
                }
                let restoring = Restoring::begin(config.machine.clone(), &config.raft.limits, header.last.index);
                state = Some((header, restoring));
                continue;
            };
            Restoring::take(restoring, &record).ok()?;
        }
    }
    let (header, restoring) = state?;
    Some((header, Box::new(restoring.finish().ok()?)))
}
