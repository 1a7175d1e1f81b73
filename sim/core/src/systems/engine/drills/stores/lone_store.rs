//! A log store without a node, on a disk that works in a drawn order. Each of its events is
//! compared with the model.
//!
//! Not here: the values that it gets ([`super`]).

use std::collections::VecDeque;

use bytes::Bytes;
use squall_raft::entry::{Persist, StoredEntry};
use squall_raft::process::{DiskError, DiskOp, DiskReply, OpId};
use squall_raft::store::format::SECTOR_BYTES;
use squall_raft::store::snapshot::SnapshotHeader;
use squall_raft::store::wal::Wal;
use squall_raft::store::{Options, Recovered, StoreEvent};
use squall_raft::types::{BootNumber, IoId, LogId};

use super::model::{Model, entry, members};
use crate::disk::device::{Completed, Device};
use crate::disk::{Disk, DiskFault, Kinds};
use crate::entropy::v1::mix;

/// The maximum number of operations until the store has nothing left to do.
const OPERATIONS_MAX: u64 = 1 << 16;

/// The number of the fault that fails an operation.
const ERROR: u32 = 1;

/// The store, its disk and its model.
#[derive(Clone, Debug)]
pub(super) struct LoneStore {
    pub options: Options,
    /// The reads of entries until one gives a wrong byte. The next one is always right.
    pub right_reads: u64,
    wal: Wal,
    device: Device,
    /// Operations that the store has started, and the device does not know yet.
    started: Vec<(OpId, DiskOp)>,
    /// The id of the last value. Its number is 0 in a new boot.
    last: IoId,
    /// The durable content first, and then the content after each later value. A crash leaves one
    /// of them.
    contents: VecDeque<Model>,
    is_open: bool,
    /// True if an operation of this boot may have failed.
    may_fail: bool,
    /// Entries that were requested, and have not come yet.
    wanted: Vec<LogId>,
    /// Entries whose payloads may be lost.
    damaged: Vec<LogId>,
    key: u64,
    draws: u64,
}

impl LoneStore {
    /// Boots a store on an empty disk.
    pub fn boot(options: Options, key: u64) -> Self {
        let (mut device, mut started, boot) =
            (Device::with_copy_of(&Disk::default(), key), Vec::new(), BootNumber(1));
        device.inflict(0, DiskFault::Reorder);
        device.begin_boot(boot.0);
        Self {
            options,
            right_reads: 0,
            wal: Wal::boot(options, boot, &mut started),
            device,
            started,
            last: IoId { boot, seq: 0 },
            contents: [Model::default()].into(),
            is_open: false,
            may_fail: false,
            wanted: Vec::new(),
            damaged: Vec::new(),
            key,
            draws: 0,
        }
    }

    pub fn disk(&self) -> &Disk {
        self.device.disk()
    }

    /// Draws a number below a bound.
    pub fn draw(&mut self, bound: u64) -> u64 {
        self.draws += 1;
        mix(self.key, self.draws, 0, 0, 0) % bound
    }

    /// Returns whether the store has recovered its log, and takes values.
    pub const fn is_open(&self) -> bool {
        self.is_open
    }

    /// The content after all values.
    pub fn content(&self) -> &Model {
        self.contents.back().expect("the durable content stays")
    }

    /// The entries that are durable, and that no later value removes.
    pub fn durable_entries(&self) -> Vec<LogId> {
        self.contents[0]
            .entries
            .iter()
            .copied()
            .filter(|id| self.content().entries.contains(id))
            .collect()
    }

    pub fn persist(&mut self, what: Persist) {
        let id = self.add_value(|content| content.persist(&what));
        self.wal.persist(id, what);
    }

    pub fn purge(&mut self, through: LogId) {
        let id = self.add_value(|content| content.purge(through));
        let snapshot = SnapshotHeader {
            cluster: self.options.identity.cluster,
            last: through,
            hash: 0,
            members: members(3),
        };
        self.wal.publish(id, through, snapshot.encode().into());
    }

    fn add_value(&mut self, change: impl FnOnce(&mut Model)) -> IoId {
        let mut content = self.content().clone();
        change(&mut content);
        self.contents.push_back(content);
        self.last.seq += 1;
        self.last
    }

    pub fn fetch(&mut self, id: LogId) {
        self.wanted.push(id);
        self.wal.fetch(id);
    }

    /// Gives the store the payload of the one damaged entry, and lets it work.
    pub fn mend(&mut self, id: LogId) -> Result<(), String> {
        self.wal.mend(vec![entry(id)]);
        self.wanted.push(id);
        self.damaged.clear();
        self.settle()
    }

    /// Overwrites bytes without the store knowing. These entries may lose their payloads.
    pub fn damage(&mut self, write: DiskOp, entries: Vec<LogId>) -> Result<(), String> {
        self.started.push((OpId { boot: BootNumber(0), seq: 0 }, write));
        self.damaged = entries;
        self.settle()
    }

    pub fn fail_next_operation(&mut self) {
        if !std::mem::replace(&mut self.may_fail, true) {
            let error = DiskError::Io;
            self.device.inflict(
                ERROR,
                DiskFault::Errors { on: Kinds::ALL, error, times: Some(1), outside_atlas: false },
            );
        }
    }

    /// Ends the process, and boots the next one. No operation of the next one fails unless it is
    /// told to.
    pub fn restart(&mut self, loses_power: bool) {
        self.device.crash();
        self.device.relieve(ERROR);
        if loses_power {
            self.device.lose_power();
        }
        self.last = IoId { boot: BootNumber(self.last.boot.0 + 1), seq: 0 };
        (self.is_open, self.may_fail, self.wanted, self.started) = Default::default();
        self.device.begin_boot(self.last.boot.0);
        self.wal = Wal::boot(self.options, self.last.boot, &mut self.started);
    }

    /// Works until nothing is left to do. Then all values are durable, and all requests are
    /// answered.
    pub fn settle(&mut self) -> Result<(), String> {
        if self.work(OPERATIONS_MAX)? {
            return Err("it never comes to rest".to_owned());
        }
        if !self.is_open || self.contents.len() > 1 {
            return Err(
                "it rests before its log is recovered and all values are durable".to_owned()
            );
        }
        match self.wanted.iter().find(|id| self.content().entries.contains(id)) {
            Some(id) => Err(format!("it does not answer the request for entry {id}")),
            None => Ok(()),
        }
    }

    /// Ends this many operations. Returns whether there were as many.
    pub fn work(&mut self, operations: u64) -> Result<bool, String> {
        self.flush();
        for _ in 0..operations {
            let Some(Completed { issued, mut result, .. }) = self.device.complete() else {
                return Ok(false);
            };
            if let (Ok(DiskReply::Bytes(bytes)), true) = (&mut result, self.is_open) {
                self.perhaps_spoil(bytes);
            }

            match self.wal.disk_done(issued.op, result, &mut self.started) {
                Some(StoreEvent::Recovered(recovered)) => self.recovered(&recovered)?,
                Some(StoreEvent::Durable(id)) => self.became_durable(id)?,
                Some(StoreEvent::Fetched(entries)) => self.fetched(&entries)?,
                Some(StoreEvent::Failed(error)) if !self.may_fail => {
                    return Err(format!("it stops without a fault: {error}"));
                }
                Some(StoreEvent::Failed(_)) => {
                    let loses_power = self.draw(2) == 0;
                    self.restart(loses_power);
                }
                None => {}
            }
            self.flush();
        }
        Ok(true)
    }

    fn perhaps_spoil(&mut self, read: &mut Bytes) {
        if self.right_reads > 0 {
            self.right_reads -= 1;
            return;
        }
        let (mut wrong, at) = (read.to_vec(), self.draw(SECTOR_BYTES as u64));
        wrong.iter_mut().skip(usize::try_from(at).unwrap_or(0)).take(1).for_each(|byte| *byte ^= 1);
        (*read, self.right_reads) = (wrong.into(), 1 + self.draw(2));
    }

    fn flush(&mut self) {
        self.wal.flush(&mut self.started);
        self.started.drain(..).for_each(|(op, what)| _ = self.device.issue(op, what));
    }

    fn recovered(&mut self, recovered: &Recovered) -> Result<(), String> {
        let found = Model::of(recovered, &self.damaged)?;
        if !self.contents.contains(&found) {
            return Err(format!(
                "a start finds {found:?}, expected {:?} or a later content",
                self.contents[0]
            ));
        }
        (self.contents, self.is_open) = ([found].into(), true);
        Ok(())
    }

    fn became_durable(&mut self, id: IoId) -> Result<(), String> {
        let later = self.last.seq.checked_sub(id.seq).and_then(|later| usize::try_from(later).ok());
        let earlier = later
            .and_then(|later| self.contents.len().checked_sub(later + 1))
            .filter(|earlier| *earlier > 0);
        self.contents.drain(
            ..earlier.ok_or_else(|| {
                format!("it reports {id} as durable, which is no value under way")
            })?,
        );
        Ok(())
    }

    fn fetched(&mut self, entries: &[StoredEntry]) -> Result<(), String> {
        for StoredEntry { id, payload } in entries {
            self.wanted.retain(|wanted| wanted != id);
            match payload {
                Some(payload) if *payload != entry(*id).payload => {
                    return Err(format!("it reads another payload for entry {id}"));
                }
                None if !self.damaged.contains(id) && self.content().entries.contains(id) => {
                    return Err(format!("it takes the intact entry {id} for damaged"));
                }
                _ => {}
            }
        }
        Ok(())
    }
}
