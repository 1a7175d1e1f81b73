//! The calls that make, remove and list the entries of folders.

use std::rc::Rc;

use nix::errno::Errno;
use nix::libc::*;
use squall_core::disk::tree::Entry;
use squall_raft::process::{DiskOp, FileName};

use super::paths::Place;
use super::{Attributes, Inode, Node, ROOT};
use crate::kernel::descriptors::Kind;
use crate::kernel::pipes::Channel;
use crate::kernel::{Answer, Kernel, decline, fail, known_flags, require};
use crate::text::to_bytes;
use crate::tracer::words;

/// Linux sets it for each file, although the C library defines it as 0.
const LARGE_FILE: i32 = 0o100_000;

/// The flags that an open file keeps.
const KEPT: i32 = O_ACCMODE
    | O_APPEND
    | O_NONBLOCK
    | O_SYNC
    | O_DIRECT
    | O_NOATIME
    | O_CLOEXEC
    | O_DIRECTORY
    | O_NOFOLLOW
    | O_PATH;

/// A folder and a name in it.
type Slot = (usize, String);

impl Kernel {
    /// The name on the disk of an entry. `key` is that of a folder.
    fn disk_name(&self, (folder, name): &Slot, key: Option<&str>) -> FileName {
        Entry { parent: self.files.inodes[*folder].key.as_deref().unwrap_or_default(), name, key }
            .file_name()
    }

    fn name_for(&self, slot: &Slot, inode: usize) -> FileName {
        self.disk_name(slot, self.files.inodes[inode].key.as_deref())
    }

    fn attach(&mut self, slot: Slot, inode: usize) {
        let name = self.name_for(&slot, inode);
        self.files.inodes[inode].names.push(name);
        self.files.inodes[inode].parent = slot.0;
        self.change(inode);
        self.touch(slot.0).entries.insert(slot.1, inode);
    }

    pub(super) fn detach(&mut self, slot: &Slot, inode: usize) {
        let name = self.name_for(slot, inode);
        self.files.inodes[inode].names.retain(|other| *other != name);
        self.touch(slot.0).entries.remove(&slot.1);
    }

    fn handle_of(&self, inode: usize) -> FileName {
        format!("open file {}-{inode}", self.first).as_str().into()
    }

    /// The operation that gives a handle to a file.
    fn hold(&self, inode: usize) -> DiskOp {
        DiskOp::Rename {
            from: self.files.inodes[inode].names[0].clone(),
            to: self.handle_of(inode),
        }
    }

    /// Carries out operations by which an inode loses an entry. A file that is open stays.
    fn displace(&mut self, slot: &Slot, inode: usize, operations: Vec<DiskOp>) -> Answer<()> {
        if self.files.turn.is_none() {
            let its = &self.files.inodes[inode];
            self.call.done =
                (its.key.is_none() && its.names.len() == 1 && self.is_open(inode)).into();
            self.files.leaving = Some(inode);
        }
        let is_held = self.call.done == 1;
        self.disk(|kernel| {
            Ok(is_held.then(|| kernel.hold(inode)).into_iter().chain(operations).collect())
        })?;
        self.detach(slot, inode);
        if is_held {
            self.files.inodes[inode].names = vec![self.handle_of(inode)];
            self.drop_unused_handle(inode);
        }
        Ok(())
    }

    /// Makes an inode. The mode has the bits of its type.
    fn create(&mut self, slot: Slot, mode: u32, target: Option<String>) -> Answer<usize> {
        let inode = self.files.inodes.len();
        let key = (mode & S_IFMT == S_IFDIR).then(|| self.disk_name(&slot, None).to_string());
        let key = key.map(|key| {
            if self.files.keys.contains_key(&key) { format!("{key}~{inode}") } else { key }
        });
        self.disk(|kernel| {
            let mode = if target.is_some() { mode } else { mode & !(kernel.own().umask as u32) };
            let usual = Attributes::new(mode, kernel.now_ns + kernel.wall_offset_ns);
            kernel.files.next_attributes = Attributes { target, ..usual };
            Ok(vec![DiskOp::Create { file: kernel.disk_name(&slot, key.as_deref()) }])
        })?;

        self.files.keys.extend(key.clone().map(|key| (key, inode)));
        let attributes = std::mem::take(&mut self.files.next_attributes);
        self.files.inodes.push(Inode { key, attributes, ..Inode::default() });
        self.attach(slot, inode);
        Ok(inode)
    }

    /// The same at a path that must be free.
    pub(in crate::kernel) fn create_at(
        &mut self,
        (from, path): (u64, &str),
        mode: u32,
        target: Option<String>,
    ) -> Answer<usize> {
        let place = self.resolve(from, path, false)?;
        self.create(require(place.node.is_none(), Errno::EEXIST).and(place.entry)?, mode, target)
    }

    pub(in crate::kernel) fn open(
        &mut self,
        from: u64,
        path_at: u64,
        flags: u64,
        mode: u64,
    ) -> Answer {
        let known = KEPT | O_CREAT | O_EXCL | O_TRUNC | O_NOCTTY | O_TMPFILE | LARGE_FILE;
        let flags = self.supported_flags(flags, known)?;
        // Many file systems lack it, so libraries have another way.
        if flags & O_TMPFILE == O_TMPFILE {
            return decline(Errno::EOPNOTSUPP, "O_TMPFILE");
        }
        if self.files.thread_at_disk() != Some(self.current) {
            self.free_descriptor(0)?;
        }

        let (path, must_be_new) =
            (self.read_path(path_at)?, flags & (O_CREAT | O_EXCL) == O_CREAT | O_EXCL);
        let Place { node, entry } =
            self.resolve(from, &path, flags & O_NOFOLLOW == 0 && !must_be_new)?;
        let node = match node {
            None if flags & O_CREAT == 0 => return fail(self.missed(path)),
            None if path.ends_with('/') => return fail(Errno::EISDIR),
            None => Node::Inode(self.create(entry?, S_IFREG | mode as u32 & 0o7777, None)?),
            Some(_) if must_be_new => return fail(Errno::EEXIST),
            Some(node) => return self.open_existing(node, flags),
        };
        self.install(Kind::File(node), flags & KEPT | LARGE_FILE)
    }

    fn open_existing(&mut self, node: Node, flags: i32) -> Answer {
        match (&node, self.mode_of(&node) & S_IFMT) {
            (_, S_IFDIR) => require(flags & (O_ACCMODE | O_CREAT) == 0, Errno::EISDIR)?,
            _ if flags & O_DIRECTORY != 0 => return fail(Errno::ENOTDIR),
            (&Node::Inode(inode), _) if self.files.leaving == Some(inode) => {
                return Err(super::WAIT);
            }
            _ if flags & O_PATH != 0 => {}
            (_, S_IFLNK) => return fail(Errno::ELOOP),
            (&Node::Open(id), S_IFIFO) => return self.duplicate(id, 0, flags & O_CLOEXEC != 0),
            (Node::Open(_), _) | (_, S_IFSOCK) => return fail(Errno::ENXIO),
            (&Node::Inode(inode), S_IFIFO) => {
                let channel =
                    self.files.inodes[inode].channel.upgrade().unwrap_or_else(Channel::of_pipe);
                self.files.inodes[inode].channel = Rc::downgrade(&channel);
                return self.open_pipe(&channel, flags & KEPT);
            }
            (Node::Real(_) | Node::MadeUp(_), _) => require(flags & O_ACCMODE == 0, Errno::EROFS)?,
            (Node::Inode(_), _) if flags & O_TRUNC != 0 => _ = self.truncate(&node, 0)?,
            _ => {}
        }
        self.install(Kind::File(node), flags & KEPT | LARGE_FILE)
    }

    pub(in crate::kernel) fn make_folder(&mut self, from: u64, path_at: u64, mode: u64) -> Answer {
        self.create_at((from, &self.read_path(path_at)?), S_IFDIR | mode as u32 & 0o1777, None)
            .map(|_| 0)
    }

    pub(in crate::kernel) fn make_link(
        &mut self,
        target_at: u64,
        from: u64,
        path_at: u64,
    ) -> Answer {
        let target = self.read_path(target_at)?;
        require(!target.is_empty(), Errno::ENOENT)?;
        self.create_at((from, &self.read_path(path_at)?), S_IFLNK | 0o777, Some(target)).map(|_| 0)
    }

    pub(in crate::kernel) fn make_node(&mut self, from: u64, path_at: u64, mode: u64) -> Answer {
        let mode = u32::from(mode as u16) | if mode as u32 & S_IFMT == 0 { S_IFREG } else { 0 };
        require([S_IFREG, S_IFIFO, S_IFSOCK].contains(&(mode & S_IFMT)), Errno::EPERM)?;
        self.create_at((from, &self.read_path(path_at)?), mode, None).map(|_| 0)
    }

    /// An entry on the disk, and its inode.
    fn entry(&mut self, from: u64, path_at: u64) -> Answer<(Slot, usize)> {
        let place = self.place(from, path_at)?;
        if let Node::Inode(inode) = place.node.ok_or(Errno::ENOENT)? {
            Ok((place.entry?, inode))
        } else {
            fail(Errno::EROFS)
        }
    }

    /// Checks that an inode may go, as a folder or as a file.
    fn may_remove(&self, inode: usize, as_folder: bool) -> Answer<()> {
        let Inode { key, entries, .. } = &self.files.inodes[inode];
        require(
            key.is_some() == as_folder,
            if as_folder { Errno::ENOTDIR } else { Errno::EISDIR },
        )?;
        require(entries.is_empty(), Errno::ENOTEMPTY)
    }

    pub(in crate::kernel) fn remove(&mut self, from: u64, path_at: u64, flags: u64) -> Answer {
        let (slot, inode) = self.entry(from, path_at)?;
        self.may_remove(inode, known_flags(flags, AT_REMOVEDIR)? != 0)?;
        self.displace(&slot, inode, vec![DiskOp::Remove { file: self.name_for(&slot, inode) }])
            .map(|()| 0)
    }

    pub(in crate::kernel) fn rename(
        &mut self,
        [from, old_at, to, new_at]: [u64; 4],
        flags: u64,
    ) -> Answer {
        let may_replace = known_flags(flags, RENAME_NOREPLACE as i32)? == 0;
        let ((old, inode), Place { node, entry, .. }) =
            (self.entry(from, old_at)?, self.place(to, new_at)?);
        let (new, is_folder) = (entry?, self.files.inodes[inode].key.is_some());
        let mut above = std::iter::successors(Some(new.0), |at| {
            (*at != ROOT).then(|| self.files.inodes[*at].parent)
        });
        require(above.all(|folder| folder != inode), Errno::EINVAL)?;

        let rename =
            DiskOp::Rename { from: self.name_for(&old, inode), to: self.name_for(&new, inode) };
        match node {
            Some(_) if !may_replace => return fail(Errno::EEXIST),
            Some(Node::Inode(other)) if other == inode => return Ok(0),
            Some(Node::Inode(other)) => {
                self.may_remove(other, is_folder)?;
                // The name of a folder contains its key, so one never replaces another.
                let removal =
                    is_folder.then(|| DiskOp::Remove { file: self.name_for(&new, other) });
                self.displace(&new, other, removal.into_iter().chain([rename]).collect())?;
            }
            _ => drop(self.disk(|_| Ok(vec![rename]))?),
        }

        self.detach(&old, inode);
        self.attach(new, inode);
        Ok(0)
    }

    pub(in crate::kernel) fn link(
        &mut self,
        [from, old_at, to, new_at]: [u64; 4],
        flags: u64,
    ) -> Answer {
        let of_link =
            if known_flags(flags, AT_SYMLINK_FOLLOW)? == 0 { AT_SYMLINK_NOFOLLOW } else { 0 };
        let Node::Inode(inode) = self.existing(from, old_at, of_link as u64)? else {
            return fail(Errno::EXDEV);
        };
        require(
            self.files.inodes[inode].names.iter().all(|it| Entry::of(it).is_some()),
            Errno::ENOENT,
        )?;
        let place = self.place(to, new_at)?;
        let (new, handle) =
            (require(place.node.is_none(), Errno::EEXIST).and(place.entry)?, self.handle_of(inode));
        require(self.files.inodes[inode].key.is_none(), Errno::EPERM)?;
        self.disk(|kernel| {
            Ok(vec![
                kernel.hold(inode),
                DiskOp::Rename { from: handle.clone(), to: kernel.name_for(&new, inode) },
            ])
        })?;
        self.start(DiskOp::Remove { file: handle });
        self.attach(new, inode);
        Ok(0)
    }

    pub(in crate::kernel) fn list(&mut self, descriptor: u64, to: u64, most: u32) -> Answer {
        let node = self.node_of(descriptor)?;
        require(self.is_folder(&node), Errno::ENOTDIR)?;
        if self.object(descriptor)?.position == 0 {
            let dots = [".", ".."].map(|name| (name.to_owned(), 1, DT_DIR));
            self.object(descriptor)?.entries =
                dots.into_iter().chain(self.entries_of(&node)).zip(1..).map(record).collect();
        }

        let (object, mut bytes) = (self.object(descriptor)?, Vec::new());
        while let Some(next) = object.entries.get(object.position as usize) {
            if bytes.len() + next.len() > most as usize {
                require(!bytes.is_empty(), Errno::EINVAL)?;
                break;
            }
            bytes.extend_from_slice(next);
            object.position += 1;
        }
        self.put(to, &bytes).map(|_| bytes.len() as u64)
    }

    /// Each name with its number and its type. Linux promises no order, so those of
    /// the disk have a drawn one.
    fn entries_of(&self, folder: &Node) -> Vec<(String, u64, u8)> {
        let mut entries = Vec::new();
        if let Node::Inode(folder) = folder {
            let all = self.files.inodes[*folder].entries.iter();
            entries.extend(all.map(|(name, inode)| {
                (name.clone(), *inode as u64 + 1, (self.mode_of(&Node::Inode(*inode)) >> 12) as u8)
            }));
            entries.sort_by_key(|(_, number, _)| {
                squall_entropy::v1::mix(self.first, *number, 0, 0, 0)
            });
        } else if let Node::Real(real) = folder {
            let all = std::fs::read_dir(&real.path).into_iter().flatten().flatten();
            entries.extend(all.filter_map(|entry| {
                let kind = match entry.file_type().ok()? {
                    kind if kind.is_symlink() => DT_UNKNOWN,
                    kind if kind.is_dir() => DT_DIR,
                    _ => DT_REG,
                };
                Some((entry.file_name().into_string().ok()?, 1, kind))
            }));
            entries.sort();
        } else if let Node::Folder(_, names) = folder {
            entries.extend(names.iter().map(|name| (name.clone(), 1, DT_UNKNOWN)));
        }
        entries
    }
}

/// An entry as a `linux_dirent64`.
fn record(((name, number, kind), next): ((String, u64, u8), u64)) -> Vec<u8> {
    let name = to_bytes(&name);
    let len = (20 + name.len()).next_multiple_of(8);
    let mut bytes =
        [&words(&[number, next])[..], &(len as u16).to_le_bytes(), &[kind], &name].concat();
    bytes.resize(len, 0);
    bytes
}
