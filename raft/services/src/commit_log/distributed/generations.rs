//! The local logs on one member's disk.
//!
//! A leader's snapshot that shares no record with a member goes into a new log, while the old one
//! still serves. Each log is a *generation*, and the names of its files begin with that number. The
//! file `current` names the generation that a start opens, and holds the state machine's
//! checkpoint. So one rename switches both.
//!
//! The node makes and saves state machines under its lock. So neither a new generation nor a reader
//! waits for a writer's sync.

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};

use bytes::Bytes;
use squall_raft::process::{DiskError, DiskOp, DiskReply, FileName};
use squall_raft::server::files::Disk;

use crate::commit_log::local::{Io, check_version, seal, unseal};
use crate::commit_log::{Damage, DamageKind, Log, LogError, LogOptions};
use crate::lock;

const MAGIC: &[u8; 8] = b"SQUALCUR";
pub(super) const CURRENT: &str = "current";
const DRAFT: &str = "current.new";

/// The offsets of a pin that only keeps its generation.
pub(super) const NO_RECORDS: Range<u64> = u64::MAX..u64::MAX;

const IDLE_ROUNDS: u64 = 10;

/// The two copies in `current` share no block of the disk.
const BLOCK_BYTES: usize = 4_096;

pub(super) struct Generations {
    pub writer: Prefixed,
    pub reader: Prefixed,
    current: AtomicU64,
    pub options: LogOptions,
    /// The last generation that was given, and all pins.
    in_use: Mutex<(u64, Vec<Weak<Pin>>)>,
}

/// Keeps a generation from being removed, and some of its records.
pub(super) struct Pin {
    pub generation: u64,
    pub offsets: Range<u64>,
    /// The rounds of upkeep since those were read last.
    idle_rounds: AtomicU64,
}

impl Pin {
    pub fn note_use(&self) {
        self.idle_rounds.store(0, Ordering::Relaxed);
    }

    pub fn note_round(&self) {
        self.idle_rounds.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns whether its reader seems to be gone, so that a full disk may take its records.
    pub fn is_idle(&self) -> bool {
        self.idle_rounds.load(Ordering::Relaxed) > IDLE_ROUNDS
    }
}

impl Generations {
    /// Reads a disk that is given twice. Returns the current generation and its checkpoint too,
    /// which is empty on a new disk.
    pub fn read(
        writer: impl Disk + Send + 'static,
        reader: impl Disk + Send + 'static,
        options: LogOptions,
    ) -> Result<(Self, u64, Bytes), LogError> {
        let (mut io, file) = (Io(Prefixed::whole(writer)), FileName::from(CURRENT));
        let last = io.list()?.iter().filter_map(|(file, _)| generation_of(file)).max();
        let (current, checkpoint) = match io.read(&file, 0, u32::MAX.into())? {
            Some(bytes) => {
                check_version(&file, MAGIC, &bytes)?;
                let block =
                    unseal(MAGIC, &bytes).or_else(|| unseal(MAGIC, &bytes[bytes.len() / 2..]));
                let ([current], rest) =
                    block.ok_or_else(|| Damage::new(&file, 0, 0..0, DamageKind::Flipped))?;
                (current, bytes.slice_ref(rest))
            }
            None if last.is_some() => {
                return Err(Damage::new(&file, 0, 0..0, DamageKind::Missing).into());
            }
            None => (0, Bytes::new()),
        };

        let in_use = Mutex::new((current.max(last.unwrap_or(0)), Vec::new()));
        let all = Self {
            writer: io.0,
            reader: Prefixed::whole(reader),
            current: current.into(),
            options,
            in_use,
        };
        Ok((all, current, checkpoint))
    }

    /// Makes the checkpoint durable that a start has read. Its name may be in the page cache only.
    pub fn confirm(&self, checkpoint: &[u8]) -> Result<(), LogError> {
        match self.publish(self.current.load(Ordering::Relaxed), checkpoint) {
            Err(error) if error.is_full() => {
                Io(self.writer.clone()).sync_folder().and_then(|()| self.sweep())
            }
            published => published,
        }
    }

    /// A generation that nobody has used.
    pub fn add(&self) -> Arc<Pin> {
        let generation = {
            let (last, _) = &mut *lock(&self.in_use);
            *last += 1;
            *last
        };
        self.pin(generation, NO_RECORDS)
    }

    pub fn pin(&self, generation: u64, offsets: Range<u64>) -> Arc<Pin> {
        let (pin, (_, pins)) = (
            Arc::new(Pin { generation, offsets, idle_rounds: 0.into() }),
            &mut *lock(&self.in_use),
        );
        pins.retain(|pin| pin.strong_count() > 0);
        pins.push(Arc::downgrade(&pin));
        pin
    }

    pub fn pins(&self, generation: u64) -> Vec<Arc<Pin>> {
        let (_, pins) = &*lock(&self.in_use);
        pins.iter().filter_map(Weak::upgrade).filter(|pin| pin.generation == generation).collect()
    }

    /// Opens the log of a generation, or begins it.
    pub fn log(&self, generation: u64) -> Result<Log<Prefixed>, LogError> {
        // A disk that was full at its first start has no such file yet.
        if Io(self.writer.clone()).read(&CURRENT.into(), 0, 1)?.is_none() {
            self.publish(0, &[])?;
        }
        let mut log = Log::open_on(self.writer.of(generation), self.options.clone())?;
        log.keep_lengths();
        Ok(log)
    }

    /// Makes a generation the current one, and sweeps.
    pub fn publish(&self, current: u64, checkpoint: &[u8]) -> Result<(), LogError> {
        let (mut io, draft) = (Io(self.writer.clone()), FileName::from(DRAFT));
        let mut block = seal(MAGIC, [current], checkpoint);
        block.resize(block.len().next_multiple_of(BLOCK_BYTES), 0);
        io.create(&draft)?;
        io.write(&draft, 0, block.repeat(2))?;
        io.sync(&draft)?;
        io.rename(&draft, &CURRENT.into())?;
        io.sync_folder()?;
        self.current.store(current, Ordering::Relaxed);
        self.sweep()
    }

    /// Removes the generations that are neither current nor pinned.
    pub fn sweep(&self) -> Result<(), LogError> {
        let mut io = Io(self.writer.clone());
        let is_unused = |generation| {
            self.pins(generation).is_empty() && generation != self.current.load(Ordering::Relaxed)
        };
        io.list()?
            .iter()
            .filter(|(file, _)| generation_of(file).is_some_and(is_unused))
            .try_for_each(|(file, _)| io.remove(file))
    }
}

fn generation_of(file: &FileName) -> Option<u64> {
    file.0.strip_prefix('g')?.split_once('-')?.0.parse().ok()
}

/// The files of a disk whose names have a prefix, as a disk of their own.
#[derive(Clone)]
pub(super) struct Prefixed {
    disk: Arc<Mutex<dyn Disk + Send>>,
    prefix: String,
}

impl Prefixed {
    pub fn whole(disk: impl Disk + Send + 'static) -> Self {
        Self { disk: Arc::new(Mutex::new(disk)), prefix: String::new() }
    }

    pub fn of(&self, generation: u64) -> Self {
        Self { disk: Arc::clone(&self.disk), prefix: format!("g{generation}-") }
    }
}

impl Disk for Prefixed {
    fn room(&self) -> Option<(u64, u64)> {
        lock(&self.disk).room()
    }

    fn execute(&mut self, op: &DiskOp) -> Result<DiskReply, DiskError> {
        let (mut op, widen) =
            (op.clone(), |file: &mut FileName| file.0 = [&self.prefix, &*file.0].concat().into());
        match &mut op {
            DiskOp::Create { file }
            | DiskOp::Write { file, .. }
            | DiskOp::WriteSync { file, .. }
            | DiskOp::Allocate { file, .. }
            | DiskOp::Read { file, .. }
            | DiskOp::Sync { file }
            | DiskOp::Remove { file }
            | DiskOp::Truncate { file, .. } => widen(file),
            DiskOp::Rename { from, to } => [from, to].into_iter().for_each(widen),
            DiskOp::SyncDir | DiskOp::List => {}
        }

        let narrow =
            |(file, len): (FileName, u64)| Some((file.0.strip_prefix(&self.prefix)?.into(), len));
        Ok(match lock(&self.disk).execute(&op)? {
            DiskReply::Files(files) => {
                DiskReply::Files(files.into_iter().filter_map(narrow).collect())
            }
            reply => reply,
        })
    }
}
