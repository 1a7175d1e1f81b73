//! The files of a process. Their bytes are on the world's disk, and the kernel keeps their names
//! and lengths.
//!
//! A call that needs the disk waits for its turn, starts its operations, and waits again. It is
//! then tried once more, finds their result, and only now changes what the kernel keeps. Not here:
//! what survives a power loss (`squall_core::disk::tree`).
//! Read next: `paths`, `entries`, `content`.

mod attributes;
mod content;
mod entries;
mod locks;
mod mappings;
mod paths;

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use bytes::Bytes;
use nix::errno::Errno;
use squall_core::disk::tree::Entry;
use squall_raft::process::{DiskError, DiskOp, DiskReply, FileName};

use self::locks::Lock;
use self::mappings::Mapping;
use super::descriptors::{Id, Kind};
use super::{Answer, Break, Kernel, NEVER, Output, Wait, fail};
use crate::HOME;

/// Each name on a disk, with the number and the length of its file.
pub(crate) type Listing = Vec<(FileName, usize, u64)>;

/// The number of the root folder.
const ROOT: usize = 0;

const WAIT: Break = Break::Wait(Wait::Disk, NEVER);

/// The file or folder that a path names.
#[derive(Clone)]
pub(super) enum Node {
    /// A file or a folder on the simulated disk.
    Inode(usize),
    /// One of the real machine, such as a library. It can only be read.
    Real(Rc<Real>),
    MadeUp(Bytes),
    Null,
    Zero,
    Random,
    /// The standard output, or standard error.
    Terminal(usize),
}

pub(super) struct Real {
    path: String,
    /// `None` for a folder.
    file: Option<std::fs::File>,
    len: u64,
    modified_s: u64,
}

#[derive(Default)]
struct Inode {
    /// Its names on the disk. An open file that has lost them has a handle instead.
    names: Vec<FileName>,
    len: u64,
    mode: Option<u64>,
    modified_ns: Option<u64>,
    /// If it is a folder: its key on the disk, and the folder that has it.
    key: Option<String>,
    parent: usize,
    entries: BTreeMap<String, usize>,
}

/// The disk operations of one call.
struct Turn {
    thread: usize,
    /// The number of the operation in flight, and those that follow it.
    number: u64,
    rest: VecDeque<DiskOp>,
    result: Option<Result<DiskReply, DiskError>>,
}

#[derive(Default)]
pub(super) struct Files {
    inodes: Vec<Inode>,
    working_folder: usize,
    pub umask: u64,
    turn: Option<Turn>,
    /// The inode that loses a name in that turn. Nobody may open it meanwhile.
    leaving: Option<usize>,
    operations: u64,
    locks: Vec<Lock>,
    pub mappings: Vec<Mapping>,
    /// The real file that the child has open for its mappings, with that descriptor.
    mapped: Option<(String, u64)>,
    /// True if the last call was about a real file.
    pub was_real: bool,
    /// The last paths that `open` did not find.
    missed: VecDeque<String>,
    /// The keys of all folders that the disk may still know.
    keys: BTreeMap<String, usize>,
}

impl Files {
    pub fn new(listing: &Listing) -> Self {
        let mut files = Self { umask: 0o022, ..Self::default() };
        files.inodes.resize_with(
            2 + listing.iter().map(|(_, number, _)| *number).max().unwrap_or(0),
            Inode::default,
        );
        files.inodes[ROOT].key = Some(String::new());

        let entries = || {
            listing
                .iter()
                .filter_map(|(name, number, len)| Some((name, Entry::of(name)?, number + 1, *len)))
        };
        files.keys.insert(String::new(), ROOT);
        files.keys.extend(
            entries().filter_map(|(_, entry, number, _)| Some((entry.key?.to_owned(), number))),
        );

        for (name, entry, number, len) in entries() {
            // A power loss may have taken the folder. Its entries stay out of reach, and its key is
            // never used again.
            let parent = *files.keys.entry(entry.parent.to_owned()).or_insert(usize::MAX);
            if let Some(folder) = files.inodes.get_mut(parent) {
                folder.entries.insert(entry.name.to_owned(), number);
                let inode = &mut files.inodes[number];
                (inode.len, inode.parent, inode.key) = (len, parent, entry.key.map(str::to_owned));
                inode.names.push(name.clone());
            }
        }

        files.working_folder =
            files.keys.get(HOME).copied().filter(|it| *it < files.inodes.len()).unwrap_or(ROOT);
        files
    }
}

impl Kernel {
    /// Carries out operations until one fails, and returns the last result. A call may use it once.
    fn disk(&mut self, operations: impl FnOnce(&Self) -> Answer<Vec<DiskOp>>) -> Answer<DiskReply> {
        match &self.files.turn {
            Some(Turn { thread, result: Some(result), .. }) if *thread == self.current => {
                return result.clone().or_else(|error| {
                    fail(if error == DiskError::NoSpace { Errno::ENOSPC } else { Errno::EIO })
                });
            }
            Some(_) => {}
            None => {
                self.files.turn = Some(Turn {
                    thread: self.current,
                    number: 0,
                    rest: operations(self)?.into(),
                    result: None,
                });
                self.disk_done(0, Ok(DiskReply::Done));
            }
        }
        Err(WAIT)
    }

    pub fn disk_done(&mut self, number: u64, result: Result<DiskReply, DiskError>) {
        let Some(mut turn) = self.files.turn.take_if(|turn| turn.number == number) else { return };
        match turn.rest.pop_front().filter(|_| result.is_ok()) {
            Some(next) => turn.number = self.start(next),
            None => {
                turn.result = Some(result);
                self.threads.entry(turn.thread).and_modify(|thread| thread.ready_ns = 0);
            }
        }
        self.files.turn = Some(turn);
    }

    fn start(&mut self, operation: DiskOp) -> u64 {
        self.files.operations += 1;
        self.outputs.push(Output::Disk(self.files.operations, operation));
        self.files.operations
    }

    /// Ends the current thread's turn, if it has one.
    pub(super) fn end_disk_turn(&mut self) {
        if self.files.turn.take_if(|turn| turn.thread == self.current).is_some() {
            self.files.leaving = None;
            self.wake(Wait::Disk);
        }
    }

    /// Frees the files that only a killed process had open.
    pub(super) fn remove_old_handles(&mut self, listing: &Listing) {
        for (file, ..) in listing.iter().filter(|(name, ..)| Entry::of(name).is_none()) {
            self.start(DiskOp::Remove { file: file.clone() });
        }
    }

    fn is_open(&self, inode: usize) -> bool {
        self.table
            .objects
            .values()
            .any(|object| matches!(object.kind, Kind::File(Node::Inode(it)) if it == inode))
    }

    pub(super) fn closed_file(&mut self, id: Id, node: &Node) {
        self.files.was_real = matches!(node, Node::Real(_));
        if let Node::Inode(inode) = *node {
            self.unlock_all(id);
            self.drop_unused_handle(inode);
        }
    }

    fn drop_unused_handle(&mut self, inode: usize) {
        if !self.is_open(inode)
            && let Some(file) =
                self.files.inodes[inode].names.pop_if(|name| Entry::of(name).is_none())
        {
            self.start(DiskOp::Remove { file });
        }
    }

    pub(super) fn node_of(&mut self, descriptor: u64) -> Answer<Node> {
        let Kind::File(node) = &self.table.get(descriptor)?.kind else {
            return fail(Errno::EINVAL);
        };
        self.files.was_real = matches!(node, Node::Real(_));
        Ok(node.clone())
    }

    /// The last paths that the program has tried to open in vain.
    pub fn missed_paths(&self) -> Vec<String> {
        self.files.missed.clone().into()
    }
}
