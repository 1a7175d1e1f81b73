//! The test of a [`SnapshotStore`].

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};

use bytes::Bytes;

use super::{ContractError, compare, require, sample, step};
use crate::server::stores::SnapshotStore;
use crate::server::stores::snapshots::read_at_most;
use crate::types::LogId;

#[derive(Clone, Copy)]
enum Action {
    Publish,
    Cancel,
    Drop,
    Remove,
}

/// The steps: a name, the action, the last entry's term and index, and the length.
const SCRIPT: [(&str, Action, u64, u64, usize); 10] = [
    ("a cancelled snapshot", Action::Cancel, 1, 5, 100),
    ("the first snapshot", Action::Publish, 1, 9, 1_000),
    ("a long snapshot", Action::Publish, 12, 5 << 32, 2_500_000),
    ("an older snapshot", Action::Publish, 2, 100, 300),
    ("the removal of the newest snapshot", Action::Remove, 12, 5 << 32, 0),
    ("a dropped snapshot", Action::Drop, 3, 200, 100),
    ("a cancelled snapshot of a published entry", Action::Cancel, 1, 9, 100),
    ("a shorter snapshot of a published entry", Action::Publish, 1, 9, 500),
    ("the removal of a missing snapshot", Action::Remove, 3, 200, 0),
    ("a snapshot that was dropped before", Action::Publish, 3, 200, 50),
];

/// Tests a [`SnapshotStore`] against its contract: publishing, cancelling, replacing and removing,
/// the order of the list, reads from offsets, and the content after it is opened again. It cannot
/// tell whether a store syncs.
///
/// `open` must return the same store each time, which is empty at first. The one before is dropped
/// by then. The test leaves data in it.
///
/// # Errors
/// The first wrong answer, error or panic of the store.
pub fn check_snapshot_store<S: SnapshotStore>(
    mut open: impl FnMut() -> io::Result<S>,
) -> Result<(), ContractError> {
    let mut model = Model::default();
    let mut store = step("opening an empty store", &mut open)?;
    step("in an empty store", || model.compare(&mut store))?;
    for (name, action, term, index, len) in SCRIPT {
        let last = LogId::new(term, index);
        step(&format!("during {name}"), || model.act(&mut store, action, last, sample(name, len)))?;
        step(&format!("after {name}"), || model.compare(&mut store))?;
        drop(store);
        store = step(&format!("opening it again after {name}"), &mut open)?;
        step(&format!("opened again after {name}"), || model.compare(&mut store))?;
    }
    Ok(())
}

/// The published snapshots.
#[derive(Default)]
struct Model(BTreeMap<LogId, Bytes>);

impl Model {
    fn act(
        &mut self,
        store: &mut impl SnapshotStore,
        action: Action,
        last: LogId,
        bytes: Bytes,
    ) -> io::Result<()> {
        if let Action::Remove = action {
            self.0.remove(&last);
            return store.remove(last);
        }

        let mut sink = store.create(last)?;
        bytes.chunks(bytes.len() / 3 + 1).try_for_each(|piece| sink.write_all(piece))?;
        // A leader sends one snapshot while it writes the next.
        self.compare(store)?;
        match action {
            Action::Publish => {
                self.0.insert(last, bytes);
                sink.publish()?;
            }
            Action::Cancel => sink.cancel(),
            Action::Drop | Action::Remove => drop(sink),
        }
        Ok(())
    }

    fn compare(&self, store: &mut impl SnapshotStore) -> io::Result<()> {
        let (found, expected) =
            (store.list()?, self.0.iter().rev().map(|(last, bytes)| (*last, bytes.len() as u64)));
        let expected: Vec<_> = expected.collect();
        require(found == expected, || format!("the list: found {found:?}, expected {expected:?}"))?;
        for (last, bytes) in &self.0 {
            for offset in [0, bytes.len() / 2, bytes.len()] {
                let found =
                    read_at_most(store.open(*last, offset as u64)?, bytes.len() as u64 + 1)?;
                compare(
                    &format!("the snapshot up to {last} from byte {offset}"),
                    Some(&found),
                    Some(&bytes.slice(offset..)),
                )?;
            }
        }

        let all = SCRIPT.iter().map(|(_, _, term, index, _)| LogId::new(*term, *index));
        for last in all.filter(|last| !self.0.contains_key(last)) {
            let found = store.open(last, 0).map(|_| "a snapshot").map_err(|error| error.kind());
            require(found == Err(ErrorKind::NotFound), || {
                format!("opening {last}: found {found:?}, expected the error NotFound")
            })?;
        }
        Ok(())
    }
}
