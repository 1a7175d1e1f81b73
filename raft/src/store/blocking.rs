//! The log for callers who wait for each operation. It must not be used again after an error.

use super::revival::Execute;
use super::wal::Wal;
use super::{Options, Recovered, StoreError, StoreEvent};
use crate::entry::Persist;
use crate::process::{DiskOp, OpId};
use crate::types::{BootNumber, IoId};

/// A log whose operations are carried out one after the other.
#[derive(Debug)]
pub(crate) struct BlockingWal {
    wal: Wal,
    out: Vec<(OpId, DiskOp)>,
    last: IoId,
}

impl BlockingWal {
    pub fn boot(
        options: Options,
        boot: BootNumber,
        disk: &mut Execute<'_>,
    ) -> Result<(Self, Recovered), StoreError> {
        let mut out = Vec::new();
        let wal = Wal::boot(options, boot, &mut out);
        let mut store = Self { wal, out, last: IoId { boot, seq: 0 } };
        match store.run(disk)? {
            StoreEvent::Recovered(recovered) => Ok((store, recovered)),
            event => unreachable!("a boot ends with the log: {event:?}"),
        }
    }

    /// Writes a value. It is durable on return.
    pub fn persist(&mut self, what: Persist, disk: &mut Execute<'_>) -> Result<(), StoreError> {
        self.write(disk, |wal, id| wal.persist(id, what))
    }

    pub fn write(
        &mut self,
        disk: &mut Execute<'_>,
        what: impl FnOnce(&mut Wal, IoId),
    ) -> Result<(), StoreError> {
        self.last.seq += 1;
        let id = self.last;
        let event = self.act(disk, |wal| what(wal, id))?;
        assert_eq!(event, StoreEvent::Durable(id), "one value at a time");
        Ok(())
    }

    pub fn act(
        &mut self,
        disk: &mut Execute<'_>,
        what: impl FnOnce(&mut Wal),
    ) -> Result<StoreEvent, StoreError> {
        what(&mut self.wal);
        self.wal.flush(&mut self.out);
        self.run(disk)
    }

    /// Carries out operations until the store reports something.
    fn run(&mut self, disk: &mut Execute<'_>) -> Result<StoreEvent, StoreError> {
        loop {
            let (op, what) = self.out.pop().expect("an operation is under way");
            let result = disk(&what);
            match self.wal.disk_done(op, result, &mut self.out) {
                Some(StoreEvent::Failed(error)) => return Err(error),
                Some(event) => return Ok(event),
                None => {}
            }
        }
    }
}
