//! A small disk with volatile writes. After a power loss, each unsynced sector may or may not
//! survive.
//!
//! After a failed sync, some sectors are not on the disk, but still read back from the page cache.
//! No later sync writes them. Linux does the same.
//!
//! The disk follows the fault model of `squall_raft::store::recovery`.

use std::collections::BTreeMap;

use bytes::Bytes;
use squall_raft::process::{DiskError, DiskOp, DiskReply, FileName};

use super::{Files, carry_out, grow, put, resize, small};

const SECTOR: usize = 512;

/// Random numbers from a seed (SplitMix64).
#[derive(Clone, Debug)]
pub struct Draws(pub u64);

impl Draws {
    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    pub fn below(&mut self, n: usize) -> usize {
        small(self.next() % n as u64)
    }

    pub fn coin(&mut self) -> bool {
        self.next() & 1 == 1
    }
}

#[derive(Clone, Debug)]
enum Pending {
    Write { offset: usize, bytes: Bytes },
    Truncate { len: usize },
}

#[derive(Clone, Debug, Default)]
struct File {
    durable: Vec<u8>,
    pending: Vec<Pending>,
}

/// The operations that this disk reports as done without doing them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lies {
    pub sync: bool,
    pub sync_dir: bool,
}

/// The syncs that fail.
#[derive(Clone, Debug)]
struct Failing {
    /// The number of syncs that succeed first.
    later: usize,
    /// The number of syncs that still have to fail.
    times: usize,
    draws: Draws,
}

/// Each change is absolute, so that any of them can be lost.
#[derive(Clone, Debug)]
enum Change {
    Link(FileName, usize),
    Unlink(FileName, usize),
    Rename(FileName, FileName, usize),
}

type Folder = BTreeMap<FileName, usize>;

#[derive(Clone, Debug, Default)]
pub struct Disk {
    cache: Files,
    files: Vec<File>,
    live: Folder,
    durable: Folder,
    changes: Vec<Change>,
    pub lies: Lies,
    failing: Option<Failing>,
}

impl Disk {
    /// An empty folder on a disk that pretends to carry out some operations.
    pub fn lying(lies: Lies) -> Self {
        Self { lies, ..Self::default() }
    }

    /// A folder with these files, all durable.
    pub fn holding<'a>(files: impl IntoIterator<Item = (&'a FileName, Vec<u8>)>) -> Self {
        let mut disk = Self::default();
        for (name, content) in files {
            disk.live.insert(name.clone(), disk.files.len());
            disk.cache.insert(name.clone(), content.clone());
            disk.files.push(File { durable: content, pending: Vec::new() });
        }
        disk.durable = disk.live.clone();
        disk
    }

    /// The next `later` syncs succeed, and the `times` after them fail.
    pub fn fail_syncs(&mut self, later: usize, times: usize, seed: u64) {
        self.failing = Some(Failing { later, times, draws: Draws(seed) });
    }

    /// Ends the failures and returns how many were still to come.
    pub fn heal(&mut self) -> usize {
        self.failing.take().map_or(0, |failing| failing.times)
    }

    /// Zeroes a file on the disk from an offset on. Only the page cache still has the content, and
    /// no sync will write it.
    pub fn forget_from(&mut self, name: &FileName, offset: u64) {
        self.file(name).durable[small(offset)..].fill(0);
    }

    /// Names and contents as a process reads them.
    pub fn contents(&self) -> Vec<(FileName, Vec<u8>)> {
        Vec::from_iter(self.cache.clone())
    }

    /// The folder's only file.
    pub fn only(&self) -> (FileName, Vec<u8>) {
        let [one] = &self.contents()[..] else { panic!("one file") };
        one.clone()
    }

    pub fn carry_out(&mut self, op: &DiskOp) -> Result<DiskReply, DiskError> {
        let reply = carry_out(&mut self.cache, op)?;
        self.note(op).and(Ok(reply))
    }

    /// Notes the effect on the medium of an operation that the cache has taken.
    fn note(&mut self, op: &DiskOp) -> Result<(), DiskError> {
        match op {
            DiskOp::Create { file } => {
                self.files.push(File::default());
                self.change(Change::Link(file.clone(), self.files.len() - 1));
            }
            DiskOp::Rename { from, to } => {
                self.change(Change::Rename(from.clone(), to.clone(), self.live[from]))
            }
            DiskOp::Remove { file } => self.change(Change::Unlink(file.clone(), self.live[file])),
            DiskOp::Write { file, offset, bytes } => {
                self.file(file)
                    .pending
                    .push(Pending::Write { offset: small(*offset), bytes: bytes.clone() });
            }
            DiskOp::WriteSync { file, offset, bytes } => {
                self.note(&DiskOp::Write {
                    file: file.clone(),
                    offset: *offset,
                    bytes: bytes.clone(),
                })?;
                self.note(&DiskOp::Sync { file: file.clone() })?;
            }
            DiskOp::Allocate { file, .. } | DiskOp::Truncate { file, .. } => {
                let len = self.cache[file].len();
                self.file(file).pending.push(Pending::Truncate { len });
            }
            DiskOp::Sync { file } => {
                if let Some(mut draws) = self.failure() {
                    self.file(file).forget(&mut draws);
                    return Err(DiskError::Io);
                }
                if !self.lies.sync {
                    self.file(file).sync();
                }
            }
            DiskOp::SyncDir => {
                let mut failure = self.failure();
                if failure.is_none() && self.lies.sync_dir {
                    return Ok(());
                }
                for change in std::mem::take(&mut self.changes) {
                    if failure.as_mut().is_none_or(Draws::coin) {
                        apply(&mut self.durable, &change);
                    }
                }
                if failure.is_some() {
                    return Err(DiskError::Io);
                }
            }
            DiskOp::Read { .. } | DiskOp::List => {}
        }
        Ok(())
    }

    /// The random draws for a failure if this sync must fail.
    fn failure(&mut self) -> Option<Draws> {
        let failing = self.failing.as_mut().filter(|failing| failing.times > 0)?;
        if let Some(later) = failing.later.checked_sub(1) {
            failing.later = later;
            return None;
        }
        failing.times -= 1;
        Some(Draws(failing.draws.next()))
    }

    fn file(&mut self, name: &FileName) -> &mut File {
        &mut self.files[self.live[name]]
    }

    fn change(&mut self, change: Change) {
        apply(&mut self.live, &change);
        self.changes.push(change);
    }

    /// Keeps a random part of the unsynced changes.
    pub fn lose_power(&mut self, draws: &mut Draws) {
        for change in std::mem::take(&mut self.changes) {
            if draws.coin() {
                apply(&mut self.durable, &change);
            }
        }
        self.live = self.durable.clone();
        self.files.iter_mut().for_each(|file| file.lose_power(draws));
        self.cache = self
            .live
            .iter()
            .map(|(name, at)| (name.clone(), self.files[*at].durable.clone()))
            .collect();
    }
}

fn apply(folder: &mut Folder, change: &Change) {
    match change {
        Change::Link(name, at) => _ = folder.insert(name.clone(), *at),
        Change::Unlink(name, at) => folder.retain(|known, file| (known, *file) != (name, *at)),
        Change::Rename(from, to, at) => {
            folder.retain(|known, file| (known, *file) != (from, *at));
            folder.insert(to.clone(), *at);
        }
    }
}

impl File {
    fn sync(&mut self) {
        for change in std::mem::take(&mut self.pending) {
            match change {
                Pending::Truncate { len } => resize(&mut self.durable, len),
                Pending::Write { offset, bytes } => put(&mut self.durable, offset, &bytes),
            }
        }
    }

    /// A failed sync: some sectors are written, and the others are marked as clean.
    fn forget(&mut self, draws: &mut Draws) {
        for change in std::mem::take(&mut self.pending) {
            match change {
                Pending::Truncate { len } if draws.coin() => resize(&mut self.durable, len),
                Pending::Truncate { .. } => {}
                Pending::Write { offset, bytes } => {
                    let all = [None, Some(false), Some(true)][draws.below(3)];
                    let mut at = offset;
                    while at < offset + bytes.len() {
                        let next = ((at / SECTOR + 1) * SECTOR).min(offset + bytes.len());
                        if all.unwrap_or_else(|| draws.coin()) {
                            put(&mut self.durable, at, &bytes[at - offset..next - offset]);
                        }
                        at = next;
                    }
                }
            }
        }
    }

    fn lose_power(&mut self, draws: &mut Draws) {
        for change in std::mem::take(&mut self.pending) {
            match change {
                Pending::Truncate { len } if draws.coin() => resize(&mut self.durable, len),
                Pending::Truncate { .. } => {}
                Pending::Write { offset, bytes } => self.tear(offset, &bytes, draws),
            }
        }
    }

    /// Each sector is old, new, new up to some byte, or garbage. Sometimes all sectors are old, or
    /// all are new.
    fn tear(&mut self, offset: usize, bytes: &[u8], draws: &mut Draws) {
        let end = offset + bytes.len();
        if draws.below(4) == 0 {
            grow(&mut self.durable, end); // only the new length was written
        }

        let all = [None, None, Some(0), Some(1)][draws.below(4)];
        let mut at = offset;
        while at < end {
            let next = ((at / SECTOR + 1) * SECTOR).min(end);
            let new = &bytes[at - offset..next - offset];
            match all.unwrap_or_else(|| draws.below(4)) {
                0 => {}
                1 => put(&mut self.durable, at, new),
                2 => put(&mut self.durable, at, &new[..draws.below(new.len())]),
                _ => {
                    let garbage: Vec<u8> =
                        new.iter().map(|_| draws.next().to_le_bytes()[0]).collect();
                    put(&mut self.durable, at, &garbage);
                }
            }
            at = next;
        }
    }
}
