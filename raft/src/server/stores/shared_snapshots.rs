//! A snapshot store that copies a node's snapshots to a store of the whole cluster, from which a
//! new node starts.

use std::io::{self, Read, Write};

use super::{SnapshotSink, SnapshotStore, open_snapshot};
use crate::types::{ClusterId, LogId};

/// A node's own [`SnapshotStore`], with copies in one that all members share.
///
/// A new node starts from the newest intact copy, so the leader sends it only the entries after
/// that. A node removes its copies with its own snapshots. It never depends on them, so errors of
/// the shared store are only logged.
#[derive(Clone, Debug)]
pub struct SharedSnapshots<O, S> {
    own: O,
    shared: S,
}

impl<O: SnapshotStore, S: SnapshotStore> SharedSnapshots<O, S> {
    /// Combines two stores. Several members may use the shared one at the same time.
    pub const fn new(own: O, shared: S) -> Self {
        Self { own, shared }
    }

    fn copy(&mut self, last: LogId, cluster: ClusterId) -> io::Result<()> {
        let (header, mut bytes) = open_snapshot(&mut self.shared, last)?;
        if header.cluster != cluster {
            let found = header.cluster;
            return Err(io::Error::other(format!(
                "found a snapshot of cluster {found}, expected cluster {cluster}"
            )));
        }
        let mut sink = self.own.create(last)?;
        match io::copy(&mut bytes, &mut sink) {
            Ok(_) => sink.publish(),
            Err(error) => {
                sink.cancel();
                Err(error)
            }
        }
    }
}

impl<O: SnapshotStore, S: SnapshotStore> SnapshotStore for SharedSnapshots<O, S> {
    fn create(&mut self, last: LogId) -> io::Result<Box<dyn SnapshotSink>> {
        Ok(Box::new(Both { own: self.own.create(last)?, shared: logged(self.shared.create(last)) }))
    }

    fn list(&mut self) -> io::Result<Vec<(LogId, u64)>> {
        self.own.list()
    }

    fn open(&mut self, last: LogId, offset: u64) -> io::Result<Box<dyn Read + Send>> {
        self.own.open(last, offset)
    }

    fn remove(&mut self, last: LogId) -> io::Result<()> {
        logged(self.shared.remove(last));
        self.own.remove(last)
    }

    fn seed(&mut self, cluster: ClusterId) -> io::Result<()> {
        self.shared.list()?.into_iter().find_map(|(last, _)| logged(self.copy(last, cluster)));
        Ok(())
    }
}

struct Both {
    own: Box<dyn SnapshotSink>,
    /// `None` after a failure.
    shared: Option<Box<dyn SnapshotSink>>,
}

impl Write for Both {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.own.write_all(bytes)?;
        if let Some(failed) =
            self.shared.take_if(|shared| logged(shared.write_all(bytes)).is_none())
        {
            failed.cancel();
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.own.flush()
    }
}

impl SnapshotSink for Both {
    fn publish(self: Box<Self>) -> io::Result<()> {
        let Self { own, shared } = *self;
        let published = own.publish();
        match shared {
            Some(shared) if published.is_ok() => _ = logged(shared.publish()),
            Some(shared) => shared.cancel(),
            None => {}
        }
        published
    }

    fn cancel(self: Box<Self>) {
        let Self { own, shared } = *self;
        own.cancel();
        shared.into_iter().for_each(SnapshotSink::cancel);
    }
}

fn logged<T>(result: io::Result<T>) -> Option<T> {
    result.inspect_err(
        |error| tracing::warn!(target: "squall", %error, "the shared snapshot store cannot be used")
    ).ok()
}
