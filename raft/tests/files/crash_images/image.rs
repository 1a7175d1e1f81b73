//! The states in which a power loss can leave a folder: a pure function from the recorded
//! operations to folders as values.
//!
//! The fault model is that of `squall_raft::store::recovery`, and as hostile as POSIX permits:
//!
//! - A sync of a file makes its writes and its length durable. Before that, each change is kept or
//!   lost independently.
//! - A sync of the folder makes created, removed and renamed names durable. Before that, each
//!   change is kept or lost independently.
//! - Data whose sync failed is kept or lost too, and no later sync makes it durable, because the
//!   kernel marks it as clean.
//! - An unsynced write may survive in any of its sectors. One of them may be new only up to some
//!   byte, or hold garbage (`tear`).
//!
//! Not here: images of faults without a power loss (rot), and the recovery of images (`life`).

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use squall_raft::process::{DiskOp, FileName};
use squall_raft::server::files::Executed;

use super::tear::{Pieces, put, tears};
use crate::draws::Draws;

/// Names and contents. Everything in it is durable.
pub type Image = BTreeMap<FileName, Vec<u8>>;

/// A moment of a record: this many operations have ended, and the next one may have begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Point {
    /// Operations that have ended.
    pub ended: usize,
    /// The next operation has made its changes, but has not reported its end.
    pub begun: bool,
}

/// The possible images of one moment.
#[derive(Debug)]
pub struct Images {
    /// All images, without duplicates.
    pub list: Vec<Image>,
    /// True if the list is complete.
    pub exhaustive: bool,
}

/// The moments of a record that differ in the possible images: before and during each operation
/// that changes something.
pub fn points(record: &[Executed]) -> Vec<Point> {
    let changes = |ended: &usize| !matches!(record[*ended].op, DiskOp::Read { .. } | DiskOp::List);
    let amid = (0..record.len())
        .filter(changes)
        .flat_map(|ended| [false, true].map(|begun| Point { ended, begun }));
    amid.chain([Point { ended: record.len(), begun: false }]).collect()
}

/// The possible images after a power loss at `point`. Before the record, the folder held `start`,
/// and all of it was durable.
///
/// If there are more than `max` combinations, `max` are drawn. The loss and the survival of all
/// unsynced changes are always among them.
pub fn images(
    start: &Image,
    record: &[Executed],
    point: Point,
    draws: &mut Draws,
    max: usize,
) -> Images {
    let mut folder = Folder::holding(start);
    record[..point.ended].iter().for_each(|executed| folder.end(executed));
    if point.begun {
        folder.begin(&record[point.ended].op);
    }
    folder.images(draws, max)
}

/// A change that no sync has made durable.
#[derive(Clone, Debug)]
enum Change {
    Write {
        inode: usize,
        offset: usize,
        bytes: Bytes,
    },
    SetLen {
        inode: usize,
        len: usize,
    },
    /// Names that refer to another file from now on, or to none.
    Names(Vec<(FileName, Option<usize>)>),
}

/// A change, and the sync that it still needs.
#[derive(Clone, Debug)]
struct Pending {
    change: Change,
    owed: Owed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Owed {
    /// The next sync makes it durable.
    Sync,
    /// Its sync failed, and the kernel has marked it as clean.
    Forgotten,
    /// It is durable, but is on top of a change that may be lost.
    Nothing,
}

/// One possible outcome of a change, as an edit of the durable state.
#[derive(Clone, Debug)]
enum Fate {
    Lost,
    Pieces { inode: usize, pieces: Pieces },
    SetLen { inode: usize, len: usize },
    Names(Vec<(FileName, Option<usize>)>),
}

/// The files by number, independent of their names.
#[derive(Clone, Debug, Default)]
struct Folder {
    /// The durable content of each file.
    contents: Vec<Vec<u8>>,
    /// The length of each file as the process sees it.
    lens: Vec<usize>,
    durable_names: BTreeMap<FileName, usize>,
    names: BTreeMap<FileName, usize>,
    pending: Vec<Pending>,
}

impl Folder {
    fn holding(start: &Image) -> Self {
        let names: BTreeMap<FileName, usize> = start.keys().cloned().zip(0..).collect();
        Self {
            contents: start.values().cloned().collect(),
            lens: start.values().map(Vec::len).collect(),
            durable_names: names.clone(),
            names,
            pending: Vec::new(),
        }
    }

    /// A failed operation may have changed something, but it made nothing durable.
    fn end(&mut self, executed: &Executed) {
        self.begin(&executed.op);
        let synced = executed.op.synced_file().and_then(|file| self.names.get(file).copied());
        match (synced, &executed.result) {
            (Some(inode), Ok(_)) => self.settle(Some(inode)),
            (Some(inode), Err(_)) => self.forget(inode),
            (None, Ok(_)) if executed.op == DiskOp::SyncDir => self.settle(None),
            (None, _) => {}
        }
    }

    /// The effect of an operation without its sync. If a name is missing or taken, the operation
    /// fails and changes nothing.
    fn begin(&mut self, op: &DiskOp) {
        match op {
            DiskOp::Create { file } if !self.names.contains_key(file) => {
                self.contents.push(Vec::new());
                self.lens.push(0);
                self.rename([(file, Some(self.lens.len() - 1))]);
            }
            DiskOp::Rename { from, to } if from != to => {
                if let Some(inode) = self.names.get(from).copied() {
                    self.rename([(from, None), (to, Some(inode))]);
                }
            }
            DiskOp::Remove { file } => self.rename([(file, None)]),
            DiskOp::Write { file, offset, bytes } | DiskOp::WriteSync { file, offset, bytes }
                if !bytes.is_empty() =>
            {
                let Some(inode) = self.names.get(file).copied() else { return };
                let offset = small(*offset);
                self.lens[inode] = self.lens[inode].max(offset + bytes.len());
                self.push(Change::Write { inode, offset, bytes: bytes.clone() });
            }
            DiskOp::Truncate { file, len } => self.set_len(file, |_| small(*len)),
            DiskOp::Allocate { file, len } => self.set_len(file, |before| before.max(small(*len))),
            _ => {}
        }
    }

    fn rename<const N: usize>(&mut self, names: [(&FileName, Option<usize>); N]) {
        let names = names.map(|(name, inode)| (name.clone(), inode)).to_vec();
        give(&mut self.names, &names);
        self.push(Change::Names(names));
    }

    fn set_len(&mut self, file: &FileName, len: impl FnOnce(usize) -> usize) {
        let Some(inode) = self.names.get(file).copied() else { return };
        self.lens[inode] = len(self.lens[inode]);
        self.push(Change::SetLen { inode, len: self.lens[inode] });
    }

    fn push(&mut self, change: Change) {
        self.pending.push(Pending { change, owed: Owed::Sync });
    }

    /// Makes the changes of a file durable, or those of the folder for `None`.
    fn settle(&mut self, inode: Option<usize>) {
        let mut has_forgotten = false;
        for mut pending in std::mem::take(&mut self.pending) {
            has_forgotten |= pending.change.inode() == inode && pending.owed == Owed::Forgotten;
            if pending.change.inode() != inode || pending.owed != Owed::Sync {
                self.pending.push(pending);
            } else if has_forgotten {
                pending.owed = Owed::Nothing;
                self.pending.push(pending);
            } else {
                pending.change.kept().apply(&mut self.contents, &mut self.durable_names);
            }
        }
    }

    fn forget(&mut self, inode: usize) {
        let unsynced = self
            .pending
            .iter_mut()
            .filter(|pending| pending.change.inode() == Some(inode) && pending.owed == Owed::Sync);
        unsynced.for_each(|pending| pending.owed = Owed::Forgotten);
    }

    fn images(&self, draws: &mut Draws, max: usize) -> Images {
        let mut exhaustive = true;
        let fates: Vec<Vec<Fate>> =
            self.pending.iter().map(|pending| pending.fates(draws, &mut exhaustive)).collect();
        let count = fates
            .iter()
            .try_fold(1_usize, |count, fates| count.checked_mul(fates.len()))
            .filter(|count| *count <= max);
        let list: BTreeSet<Image> = match count {
            Some(count) => (0..count).map(|number| self.image(&nth(&fates, number))).collect(),
            None => (0..max).map(|number| self.image(&some(&fates, number, draws))).collect(),
        };
        Images { list: list.into_iter().collect(), exhaustive: exhaustive && count.is_some() }
    }

    fn image(&self, fates: &[&Fate]) -> Image {
        let (mut contents, mut names) = (self.contents.clone(), self.durable_names.clone());
        fates.iter().for_each(|fate| fate.apply(&mut contents, &mut names));
        names.into_iter().map(|(name, inode)| (name, contents[inode].clone())).collect()
    }
}

impl Pending {
    fn fates(&self, draws: &mut Draws, exhaustive: &mut bool) -> Vec<Fate> {
        if self.owed == Owed::Nothing {
            vec![self.change.kept()]
        } else {
            self.change.fates(draws, exhaustive)
        }
    }
}

impl Change {
    /// The file whose sync makes the change durable; `None` if that is the folder's sync.
    fn inode(&self) -> Option<usize> {
        match self {
            Self::Write { inode, .. } | Self::SetLen { inode, .. } => Some(*inode),
            Self::Names(_) => None,
        }
    }

    fn kept(&self) -> Fate {
        match self.clone() {
            Self::Write { inode, offset, bytes } => {
                Fate::Pieces { inode, pieces: vec![(offset, bytes)] }
            }
            Self::SetLen { inode, len } => Fate::SetLen { inode, len },
            Self::Names(names) => Fate::Names(names),
        }
    }

    /// The possible outcomes. The first one is a total loss, the last one the whole change.
    fn fates(&self, draws: &mut Draws, exhaustive: &mut bool) -> Vec<Fate> {
        let Self::Write { inode, offset, bytes } = self else {
            return vec![Fate::Lost, self.kept()];
        };
        let tears = tears(*offset, bytes, draws);
        *exhaustive &= tears.exhaustive;
        tears.fates.into_iter().map(|pieces| Fate::Pieces { inode: *inode, pieces }).collect()
    }
}

impl Fate {
    fn apply(&self, contents: &mut [Vec<u8>], names: &mut BTreeMap<FileName, usize>) {
        match self {
            Self::Lost => {}
            Self::Pieces { inode, pieces } => {
                pieces.iter().for_each(|(at, bytes)| put(&mut contents[*inode], *at, bytes))
            }
            Self::SetLen { inode, len } => contents[*inode].resize(*len, 0),
            Self::Names(changed) => give(names, changed),
        }
    }
}

fn give(names: &mut BTreeMap<FileName, usize>, changed: &[(FileName, Option<usize>)]) {
    for (name, inode) in changed {
        match inode {
            Some(inode) => names.insert(name.clone(), *inode),
            None => names.remove(name),
        };
    }
}

/// The combination with this number: one outcome for each change.
fn nth(fates: &[Vec<Fate>], mut number: usize) -> Vec<&Fate> {
    let digit = |fates: &'_ Vec<Fate>| {
        let digit = number % fates.len();
        number /= fates.len();
        digit
    };
    let digits: Vec<usize> = fates.iter().map(digit).collect();
    fates.iter().zip(digits).map(|(fates, digit)| &fates[digit]).collect()
}

/// Everything lost, everything kept, then random combinations. In a third of these, only one change
/// may survive. In another third, only one may be lost.
fn some<'a>(fates: &'a [Vec<Fate>], number: usize, draws: &mut Draws) -> Vec<&'a Fate> {
    let one = draws.below(fates.len());
    let pick = |(at, fates): (usize, &'a Vec<Fate>)| match number {
        0 => &fates[0],
        1 => &fates[fates.len() - 1],
        _ if at != one && number % 3 == 2 => &fates[0],
        _ if at != one && number.is_multiple_of(3) => &fates[fates.len() - 1],
        _ => &fates[draws.below(fates.len())],
    };
    fates.iter().enumerate().map(pick).collect()
}

fn small(number: u64) -> usize {
    usize::try_from(number).expect("files in tests fit into memory")
}
