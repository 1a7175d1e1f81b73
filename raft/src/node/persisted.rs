//! State machines that keep their state on a disk of their own, such as an embedded database.
//!
//! The node gives them a note with everything that it knows beside the state: the last applied
//! entry and the sessions. It has the format of a snapshot without the parts of the state machine.
//! A start compares the note's digest with the state, and applies the log from there.
//!
//! Not here: snapshots in the node's folder ([`super::snapshots`]).

use bytes::Bytes;

use super::NodeConfig;
use super::booting::fits;
use super::restore::Restored;
use crate::applier::snapshot::{Restoring, Saving};
use crate::applier::{Applier, StateMachine};
use crate::log_view::LogView;
use crate::store::Recovered;
use crate::store::snapshot::{Records, SnapshotHeader, put_record};
use crate::types::{LogId, LogIndex};

/// Records are taken from pieces of this length.
const PIECE_BYTES: usize = 1 << 20;

/// The beginning of a snapshot: the part that needs the state machine.
#[derive(Clone, Debug)]
pub(super) struct Begun<S> {
    pub header: SnapshotHeader,
    /// True if the persisted state counts as a [light snapshot](super::light).
    pub is_light: bool,
    /// True if a [stream](super::stream) replaces a file.
    pub is_streamed: bool,
    /// The source of a file; `None` if none is needed, or the state machine has no snapshots.
    pub saving: Option<Saving<S>>,
}

/// Persists the state, and takes a view of it unless a light snapshot is enough.
pub(super) fn begin<S: StateMachine>(
    applier: &mut Applier<S>,
    header: SnapshotHeader,
    needs_file: bool,
) -> Begun<S> {
    persist(applier, &header);
    let is_light = applier.witness().is_none() && is_light_snapshot(applier.machine(), &header);
    let machine = applier.machine();
    let is_streamed = applier.witness().is_none()
        && machine.streams_snapshots()
        && machine.has_light_snapshots()
        && machine.save(None).is_some();
    Begun {
        header,
        is_light,
        is_streamed,
        saving: (needs_file || !is_light && !is_streamed).then(|| Saving::begin(applier)).flatten(),
    }
}

/// A `persist` returns no error, so the note must show that it has worked. Without snapshots,
/// followers may need each entry.
fn is_light_snapshot<S: StateMachine>(machine: &S, header: &SnapshotHeader) -> bool {
    let is_noted = |note: Bytes| {
        let mut first = Vec::new();
        put_record(&header.encode(), &mut first);
        note.starts_with(&first)
    };
    machine.has_light_snapshots()
        && machine.failure().is_none()
        && machine.persisted().is_some_and(is_noted)
        && machine.save(None).is_some()
}

/// Lets the state machine make its state durable, if it has a disk.
fn persist<S: StateMachine>(applier: &mut Applier<S>, header: &SnapshotHeader) {
    applier.persist(|parts| {
        let mut note = Vec::new();
        put_record(&header.encode(), &mut note);
        parts.iter().for_each(|part| put_record(part, &mut note));
        note
    });
}

/// Returns whether the node has a newer snapshot of its log than a persisted state, as after the
/// restore of a database's backup. A node that started from the older state could send followers no
/// snapshot until it has taken another one. With light snapshots, it must take one for them anyway.
pub(super) fn is_outdated<S: StateMachine>(
    config: &NodeConfig<S>,
    state: &SnapshotHeader,
    recovered: &Recovered,
) -> bool {
    let is_newer =
        |(last, _): &(LogId, u64)| last.index > state.last.index && recovered.log.holds(*last);
    !config.machine.has_light_snapshots() && recovered.snapshots.iter().any(is_newer)
}

/// Starts from the state that the state machine has kept, if it belongs to this log.
pub(super) fn restore<S: StateMachine>(
    config: &NodeConfig<S>,
    log: &LogView,
) -> Option<Restored<S>> {
    let (mut records, mut state) = (Records::default(), None);
    for piece in config.machine.persisted()?.chunks(PIECE_BYTES) {
        records.add(piece);
        while let Some(record) = records.take_record().ok()? {
            let Some((_, restoring)) = &mut state else {
                let header = SnapshotHeader::decode(&record).ok()?;
                // A crash may leave entries that a leader had replaced. A light snapshot has no
                // older file to fall back on.
                let replaces =
                    config.machine.has_light_snapshots() && header.last.index > log.head().index;
                if header.cluster != config.raft.cluster || !(fits(log, header.last) || replaces) {
                    return None;
                }
                // The state would replace the whole log. Without snapshots, no follower could get
                // those entries from this node.
                if !log.holds(header.last)
                    && log.head().index == LogIndex(0)
                    && config.machine.save(None).is_none()
                {
                    return None;
                }
                let restoring = Restoring::begin(
                    config.machine.clone(),
                    &config.raft.limits,
                    header.last.index,
                );
                state = Some((header, restoring));
                continue;
            };
            Restoring::take(restoring, &record).ok()?;
        }
    }
    let (header, restoring) = state?;
    Some((header, Box::new(restoring.finish().ok()?)))
}
