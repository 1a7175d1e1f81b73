//! The local logs on one member's disk.
//!
//! A member restores a leader's snapshot into a new log while the old one still serves. Each log is a *generation*, and the names of
//! its files begin with that number. The file `current` names the generation that a start opens, and holds the state machine's
//! checkpoint. So one rename switches both.
//!
//! The node makes and saves state machines under its lock. So neither a new generation nor a reader waits for a writer's sync.

use std::sync::{Arc, Mutex, Weak};

use bytes::Bytes;
use squall_raft::process::{DiskError, DiskOp, DiskReply, FileName};
use squall_raft::server::files::Disk;

use crate::commit_log::local::{Io, check_version, seal, unseal};
use crate::commit_log::{Damage, DamageKind, Log, LogError, LogOptions};
use crate::lock;

const MAGIC: &[u8; 8] = b"SQUALCUR";
const CURRENT: &str = "current";
const DRAFT: &str = "current.new";

pub(super) struct Generations {
    writer: Prefixed,
    reader: Prefixed,
    pub options: LogOptions,
    /// The last generation that was given, and all pins.
    in_use: Mutex<(u64, Vec<Weak<Pin>>)>,
}

/// Keeps a generation from being removed, and its records from an offset on.
pub(super) struct Pin {
    pub generation: u64,
    lowest: u64,
}

impl Generations {
    /// Opens a disk that is given twice. Returns the current generation and its checkpoint too, which is empty on a new disk.
    pub fn open(
        writer: impl Disk + Send + 'static,
        reader: impl Disk + Send + 'static,
        options: LogOptions,
    ) -> Result<(Self, u64, Bytes), LogError> {
        let (mut io, file) = (Io(Prefixed::whole(writer)), FileName::from(CURRENT));
        let last = io.list()?.iter().filter_map(|(file, _)| generation_of(file)).max();
        let (current, checkpoint) = match io.read(&file, 0, u32::MAX.into())? {
            Some(bytes) => {
                check_version(&file, MAGIC, &bytes)?;
                let ([current], rest) = unseal(MAGIC, &bytes).ok_or_else(|| Damage::new(&file, 0, 0..0, DamageKind::Flipped))?;
                (current, bytes.slice_ref(rest))
            }
            None if last.is_some() => return Err(Damage::new(&file, 0, 0..0, DamageKind::Missing).into()),
            None => (0, Bytes::new()),
        };
        let in_use = Mutex::new((current.max(last.unwrap_or(0)), Vec::new()));
        let all = Self { writer: io.0, reader: Prefixed::whole(reader), options, in_use };
        // The name may be in the page cache only. Other generations may go once it is durable.
        all.publish(current, &checkpoint)?;
        Ok((all, current, checkpoint))
    }

    /// A generation that nobody has used.
    pub fn add(&self) -> Arc<Pin> {
        let generation = {
            let (last, _) = &mut *lock(&self.in_use);
            *last += 1;
            *last
        };
        self.pin(generation, u64::MAX)
    }

    pub fn pin(&self, generation: u64, lowest: u64) -> Arc<Pin> {
        let (pin, (_, pins)) = (Arc::new(Pin { generation, lowest }), &mut *lock(&self.in_use));
        pins.retain(|pin| pin.strong_count() > 0);
        pins.push(Arc::downgrade(&pin));
        pin
    }

    /// The lowest pinned offset of a generation; `None` if it has no pin.
    pub fn pinned(&self, generation: u64) -> Option<u64> {
        let (_, pins) = &*lock(&self.in_use);
        pins.iter().filter_map(Weak::upgrade).filter(|pin| pin.generation == generation).map(|pin| pin.lowest).min()
    }

    /// Opens the log of a generation, or begins it.
    pub fn log(&self, generation: u64) -> Result<Log<Prefixed>, LogError> {
        Log::open_on(self.writer.of(generation), self.options.clone())
    }

    pub fn reader(&self, generation: u64) -> Prefixed {
        self.reader.of(generation)
    }

    /// Makes a generation the current one, and removes all others that have no pin.
    pub fn publish(&self, current: u64, checkpoint: &[u8]) -> Result<(), LogError> {
        let (mut io, draft) = (Io(self.writer.clone()), FileName::from(DRAFT));
        io.create(&draft)?;
        io.write(&draft, 0, seal(MAGIC, [current], checkpoint))?;
        io.sync(&draft)?;
        io.rename(&draft, &CURRENT.into())?;
        io.sync_folder()?;
        let is_unused = |generation| generation != current && self.pinned(generation).is_none();
        io.list()?.iter().filter(|(file, _)| generation_of(file).is_some_and(is_unused)).try_for_each(|(file, _)| io.remove(file))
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
    fn whole(disk: impl Disk + Send + 'static) -> Self {
        Self { disk: Arc::new(Mutex::new(disk)), prefix: String::new() }
    }

    fn of(&self, generation: u64) -> Self {
        Self { disk: Arc::clone(&self.disk), prefix: format!("g{generation}-") }
    }
}

impl Disk for Prefixed {
    fn execute(&mut self, op: &DiskOp) -> Result<DiskReply, DiskError> {
        let (mut op, widen) = (op.clone(), |file: &mut FileName| file.0 = [&self.prefix, &*file.0].concat().into());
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
        let narrow = |(file, len): (FileName, u64)| Some((file.0.strip_prefix(&self.prefix)?.into(), len));
        Ok(match lock(&self.disk).execute(&op)? {
            DiskReply::Files(files) => DiskReply::Files(files.into_iter().filter_map(narrow).collect()),
            reply => reply,
        })
    }
}
