//! The files of a machine. Their bytes are on the world's disk, and the kernel keeps their names
//! and lengths.
//!
//! A call that needs the disk waits for its turn, starts its operations, and waits again. It is
//! then tried once more, finds their result, and only now changes what the kernel keeps. Not here:
//! what survives a power loss (`squall_core::disk`).
//! Read next: `paths`, `entries`, `content`.

mod attributes;
mod content;
mod entries;
mod locks;
mod mapped;
mod paths;
mod proc;

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::rc::{Rc, Weak};

use bytes::Bytes;
use nix::errno::Errno;
use nix::libc::{O_PATH, S_IFDIR, S_IFREG};
use squall_core::disk::mount::{Details, Listed, Listing, Note};
use squall_core::disk::tree::Entry;
use squall_raft::process::{DiskError, DiskOp, DiskReply, FileName};

pub(super) use self::attributes::Attributes;
use self::locks::{Lock, Owner};
use self::mapped::{Mapped, WHOLE_FILE};
use super::descriptors::{Id, Kind};
use super::pipes::Channel;
use super::{Answer, Break, Kernel, NEVER, Output, Wait, fail, require};
use crate::tracer::ThreadId;
use crate::{Exit, HOME};

/// The folder that Linux keeps in memory.
const SHARED_MEMORY: &str = "/dev/shm";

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
    /// A made-up folder, with its path and its entries.
    Folder(String, Vec<String>),
    /// A symbolic link that is not on the disk.
    Link(String),
    /// An open object that is no file, as `/dev/stdout` may be.
    Open(Id),
    Null,
    Zero,
    Random,
    /// The standard output, or standard error.
    Terminal(usize),
}

pub(super) struct Real {
    pub path: String,
    /// The loader tells libraries apart by their numbers.
    number: u64,
    mode: u32,
    len: u64,
    modified_s: u64,
}

#[derive(Default)]
struct Inode {
    /// Its names on the disk. An open file that has lost them has a handle instead.
    names: Vec<FileName>,
    len: u64,
    /// It has only zeros after this length.
    data_len: u64,
    attributes: Attributes,
    /// False if an `fsync` has to write its attributes.
    has_synced_attributes: bool,
    /// If it is a named pipe that is open.
    channel: Weak<RefCell<Channel>>,
    /// If it is a folder: its key on the disk, and the folder that has it.
    key: Option<String>,
    parent: usize,
    entries: BTreeMap<String, usize>,
}

/// The disk operations of one call.
struct Turn {
    thread: ThreadId,
    /// The number of the operation in flight, and those that follow it.
    number: u64,
    rest: VecDeque<DiskOp>,
    result: Option<Result<DiskReply, DiskError>>,
}

#[derive(Default)]
pub(super) struct Files {
    /// By the numbers that the disk gives them.
    inodes: Vec<Inode>,
    /// The attributes of the next inode. A crash may come just after the disk has made it.
    next_attributes: Attributes,
    /// The details of operations that the disk has.
    details: Option<Details>,
    turn: Option<Turn>,
    /// The inode that loses a name in that turn. Nobody may open it meanwhile.
    leaving: Option<usize>,
    operations: u64,
    locks: Vec<Lock>,
    mapped: BTreeMap<usize, Mapped>,
    /// Set if the stores into those files cannot be simulated.
    pub refusal: Option<Exit>,
    /// The made-up numbers of real files, by their devices and their real numbers.
    real_numbers: BTreeMap<(u64, u64), u64>,
    /// True if the last call was about a real file.
    pub was_real: bool,
    /// The last paths that `open` did not find.
    missed: VecDeque<String>,
    /// The keys of all folders that the disk may still know.
    keys: BTreeMap<String, usize>,
}

impl Inode {
    fn wrote_up_to(&mut self, end: u64) {
        (self.len, self.data_len) = (self.len.max(end), self.data_len.max(end));
    }
}

impl Files {
    /// The files of a new disk have no attributes yet, and get the present time.
    pub fn new(listing: &Listing, attributes: &BTreeMap<usize, Attributes>, wall_ns: u64) -> Self {
        let attributes_of = |inode, kind| {
            attributes
                .get(&inode)
                .cloned()
                .unwrap_or_else(|| Attributes::new(kind | 0o700, wall_ns))
        };
        let mut files = Self::default();
        files.inodes.resize_with(listing.last_inode + 1, Inode::default);
        files.inodes[ROOT].key = Some(String::new());
        files.inodes[ROOT].attributes = attributes_of(ROOT, S_IFDIR);

        let entries = || listing.names.iter().filter_map(|it| Some((it, Entry::of(&it.name)?)));
        files.keys.insert(String::new(), ROOT);
        files
            .keys
            .extend(entries().filter_map(|(it, entry)| Some((entry.key?.to_owned(), it.inode))));

        for (&Listed { ref name, inode, len, data_len, .. }, entry) in entries() {
            // A power loss may have taken the folder. Its entries stay out of reach, and its key is
            // never used again.
            let parent = *files.keys.entry(entry.parent.to_owned()).or_insert(usize::MAX);
            if let Some(folder) = files.inodes.get_mut(parent) {
                folder.entries.insert(entry.name.to_owned(), inode);
                let its = &mut files.inodes[inode];
                (its.len, its.data_len, its.parent) = (len, data_len, parent);
                its.attributes = attributes_of(inode, entry.key.map_or(S_IFREG, |_| S_IFDIR));
                its.key = entry.key.map(str::to_owned);
                its.names.push(name.clone());
            }
        }

        // A power loss may still bring back a file that was removed.
        for (inode, its) in attributes.range(..files.inodes.len()) {
            files.inodes[*inode].attributes = its.clone();
        }
        files
    }

    pub fn attributes(&self) -> BTreeMap<usize, Attributes> {
        let all = self.inodes.iter().map(|inode| &inode.attributes).chain([&self.next_attributes]);
        all.cloned().enumerate().collect()
    }

    pub fn home(&self) -> Node {
        Node::Inode(self.inodes[ROOT].entries.get(&HOME[1..]).copied().unwrap_or(ROOT))
    }

    pub fn thread_at_disk(&self) -> Option<ThreadId> {
        self.turn.as_ref().map(|turn| turn.thread)
    }

    fn is_linked(&self, folder: usize) -> bool {
        folder == ROOT || !self.inodes[folder].names.is_empty()
    }

    /// An absolute path of an inode. It is empty for the root, and for one that was removed.
    fn path_of(&self, inode: usize) -> String {
        let entry = self.inodes[inode].names.first().and_then(Entry::of);
        entry.map_or_else(String::new, |it| {
            format!("{}/{}", self.path_of(self.keys[it.parent]), it.name)
        })
    }
}

impl Kernel {
    /// Carries out operations until one fails, and returns the last result. A call may use it once.
    fn disk(
        &mut self,
        operations: impl FnOnce(&mut Self) -> Answer<Vec<DiskOp>>,
    ) -> Answer<DiskReply> {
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

    /// Gives the disk the details of the following operations.
    fn set_details(&mut self, range: std::ops::Range<u64>, has_attributes: bool) {
        let mut details = Details::default();
        (details.range, details.has_attributes) = (Some(range), has_attributes);
        if self.files.details.replace(details.clone()).as_ref() != Some(&details) {
            self.notes.push(Note::Details(details));
        }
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

    /// Removes the files that only a killed process had open, and after a power loss those that
    /// Linux would have kept in memory.
    pub(super) fn remove_volatile_files(&mut self, listing: &Listing, has_lost_power: bool) {
        for Listed { name, inode, .. } in &listing.names {
            match Entry::of(name) {
                None => {}
                Some(Entry { parent: SHARED_MEMORY, name, .. }) if has_lost_power => {
                    let folder = self.files.inodes[*inode].parent;
                    self.detach(&(folder, name.to_owned()), *inode);
                }
                Some(_) => continue,
            }
            self.start(DiskOp::Remove { file: name.clone() });
        }
    }

    fn is_open(&self, inode: usize) -> bool {
        self.objects
            .all
            .values()
            .any(|object| matches!(object.kind, Kind::File(Node::Inode(it)) if it == inode))
    }

    pub(super) fn closed_file(&mut self, id: Id, node: &Node) {
        self.files.was_real = matches!(node, Node::Real(_));
        if let Node::Inode(inode) = *node {
            self.unlock_all(inode, Owner::Object(id));
            if self.files.mapped.contains_key(&inode) && !self.is_open(inode) {
                self.collect_stores(inode, WHOLE_FILE);
                self.files.mapped.remove(&inode);
            }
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
        let Kind::File(node) = &self.objects.all[&self.id(descriptor)?].kind else {
            return fail(Errno::EINVAL);
        };
        self.files.was_real = matches!(node, Node::Real(_));
        Ok(node.clone())
    }

    /// The same for a call that needs more than the file's place.
    pub(super) fn content_of(&mut self, descriptor: u64) -> Answer<Node> {
        require(self.object(descriptor)?.flags & O_PATH == 0, Errno::EBADF)?;
        self.node_of(descriptor)
    }

    /// Notes a path that was not found, and returns the error for it.
    pub(super) fn missed(&mut self, path: String) -> Errno {
        if !self.files.was_real {
            self.files.missed.truncate(7);
            self.files.missed.push_front(path);
        }
        Errno::ENOENT
    }

    /// The last paths that the program has tried to open in vain.
    pub fn missed_paths(&self) -> Vec<String> {
        self.files.missed.clone().into()
    }
}
