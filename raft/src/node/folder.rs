//! The files that the next start of a running node needs, and the replacement of one that is lost.
//!
//! Not here: looking at the files (`server/handle/health`).

use super::{Node, NodePhase};
use crate::applier::StateMachine;
use crate::process::{Effects, FileName};
use crate::store::names::{IDENTITY_NAMES, Owner};
use crate::store::snapshot::file_name;
use crate::types::LocalTime;

/// A file that the next start reads.
#[derive(Clone, Debug)]
pub(crate) struct Needed {
    pub file: FileName,
    /// The durable bytes of a segment or a snapshot.
    pub bytes: u64,
    /// True for a snapshot that the node no longer relies on. A new one may get the same name.
    pub is_given_up: bool,
}

impl Needed {
    pub const fn new(file: FileName, bytes: u64) -> Self {
        Self { file, bytes, is_given_up: false }
    }
}

impl<S: StateMachine> Node<S> {
    /// The identity files, the newest snapshot and the log. There are none while the node starts.
    pub(crate) fn needed_files(&self) -> Vec<Needed> {
        let Some(running) = self.running() else { return Vec::new() };
        let mut needed = Vec::from(IDENTITY_NAMES.map(|name| Needed::new(name.into(), 0)));

        let starts_from_snapshot = !running.snapshots.is_light() && !running.core.lacks_state();
        if let Some((last, bytes)) =
            running.snapshots.kept.newest().filter(|_| starts_from_snapshot)
        {
            needed.push(Needed {
                file: file_name(last),
                bytes,
                is_given_up: !running.snapshots.can_send(last),
            });
        }

        needed.extend(
            self.store.durable_files().into_iter().map(|(file, bytes)| Needed::new(file, bytes)),
        );
        needed
    }

    /// Begins to replace one of these files from memory. The attempt may fail, as each snapshot
    /// may.
    pub(crate) fn replace_file(
        &mut self,
        now: LocalTime,
        file: &FileName,
        out: &mut Effects<Self>,
    ) {
        let NodePhase::Running(running) = &mut self.phase else { return };
        match Owner::of(file) {
            Owner::Identity => {
                self.identity.iter_mut().for_each(|identity| identity.write_again(file))
            }
            Owner::Snapshot(last) => {
                running.snapshots.kept.note_damaged(last);
                running.offer_another(last);
                if !running.snapshots.is_taking() {
                    running.snapshots.schedule.take_by(last.index);
                }
            }
            Owner::Segment(_) => {
                let Some(end) = self.store.close_segment(file) else { return };
                // The segment with the latest purge stays until there is a later one.
                let end = end.max(running.core.log().head().index.next());
                running.damaged_through = running.damaged_through.max(end);
                running.snapshots.schedule.take_by(end);
            }
            _ => {}
        }
        self.follow_up(now, out);
    }
}
