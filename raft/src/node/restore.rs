//! Restores a state machine from the bytes of a snapshot, which come from the disk or from a
//! leader.
//!
//! Not here: the choice of the snapshot ([`super::booting`]), the parts from a leader
//! ([`super::receiving`]).

use bytes::Bytes;

use crate::applier::snapshot::Restoring;
use crate::applier::{Applier, StateMachine};
use crate::process::{DiskOp, DiskReply};
use crate::store::snapshot::{Records, SnapshotFault, SnapshotHeader, file_name};
use crate::types::LogId;

use super::NodeConfig;

/// The length of a read.
const READ_BYTES: u64 = 1 << 20;

/// A state machine that is being restored.
#[derive(Clone, Debug)]
pub(super) struct Restore<S> {
    last: LogId,
    offset: u64,
    records: Records,
    state: Option<(SnapshotHeader, Restoring<S>)>,
    /// True if the state machine may [skip parts](StateMachine::skip_parts), because no file needs
    /// them.
    pub may_skip: bool,
}

/// A restored applier and the header of its snapshot.
pub(super) type Restored<S> = (SnapshotHeader, Box<Applier<S>>);

impl<S: StateMachine> Restore<S> {
    pub fn begin(last: LogId) -> Self {
        Self { last, offset: 0, records: Records::default(), state: None, may_skip: false }
    }

    /// The last entry that the snapshot covers.
    pub const fn last(&self) -> LogId {
        self.last
    }

    /// The bytes that were taken.
    pub const fn bytes(&self) -> u64 {
        self.offset
    }

    pub fn next_read(&self) -> DiskOp {
        DiskOp::Read { file: file_name(self.last), offset: self.offset, len: READ_BYTES }
    }

    /// Handles the result of a read. Returns the applier after the snapshot's last record.
    pub fn take(
        &mut self,
        config: &NodeConfig<S>,
        reply: &DiskReply,
    ) -> Result<Option<Restored<S>>, SnapshotFault> {
        match reply {
            DiskReply::Bytes(bytes) if !bytes.is_empty() => self.add(config, bytes.clone()),
            _ => Err(SnapshotFault::Damaged), // The file ends before the snapshot.
        }
    }

    /// Takes the next bytes of the file, like [`Self::take`].
    pub fn add(
        &mut self,
        config: &NodeConfig<S>,
        bytes: Bytes,
    ) -> Result<Option<Restored<S>>, SnapshotFault> {
        self.offset += bytes.len() as u64;
        self.records.add_shared(bytes);
        while let Some(record) = self.records.take_record()? {
            match &mut self.state {
                None => {
                    // The header is kept, and must not keep all these bytes alive.
                    let header = SnapshotHeader::decode(&Bytes::copy_from_slice(&record))?;
                    self.check(config, &header)?;
                    let restoring = Restoring::begin(
                        config.machine.fresh(),
                        &config.raft.limits,
                        header.last.index,
                    );
                    self.state = Some((header, restoring));
                }
                Some((_, restoring)) => {
                    restoring.take(&record)?;
                    if self.may_skip {
                        restoring.skip_after(&record).for_each(|bytes| self.records.skip(bytes));
                    }
                }
            }

            if let Some((header, restoring)) =
                self.state.take_if(|(_, restoring)| restoring.is_whole())
            {
                return Ok(Some((header, Box::new(restoring.finish()?))));
            }
        }
        Ok(None)
    }

    /// See [`Records::take_gap`].
    pub const fn take_gap(&mut self, pending: u64) -> u64 {
        self.records.take_gap(pending)
    }

    fn check(&self, config: &NodeConfig<S>, header: &SnapshotHeader) -> Result<(), SnapshotFault> {
        let (found_cluster, cluster) = (header.cluster, config.raft.cluster);
        if (found_cluster, header.last) == (cluster, self.last) {
            return Ok(());
        }
        Err(SnapshotFault::Another {
            found_cluster,
            found: header.last,
            cluster,
            expected: self.last,
        })
    }
}
