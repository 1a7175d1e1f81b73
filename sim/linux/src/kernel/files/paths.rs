//! Resolves paths. A path that the simulated disk lacks may be a device, a made-up file, or a
//! shared file of the real machine.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::rc::Rc;

use nix::errno::Errno;
use nix::libc::*;

use super::{Node, ROOT, Real};
use crate::kernel::{Answer, Kernel, fail, require};

/// The real files that each program may read: libraries, interpreters, time zones and certificates
/// of CAs.
const SYSTEM: [&str; 8] = [
    "/usr",
    "/lib",
    "/lib64",
    "/bin",
    "/nix/store",
    "/etc/ld.so.cache",
    "/etc/ssl/certs",
    "/etc/alternatives",
];

const OWN_EXECUTABLE: &str = "/proc/self/exe";

/// The end of a path.
pub(super) struct Place {
    pub node: Option<Node>,
    /// The folder on the disk that has its last name or could have it, and that name.
    pub entry: Answer<(usize, String)>,
    /// The path as the program has given it.
    pub path: String,
}

impl Kernel {
    pub(super) fn place(&mut self, from: u64, path_at: u64) -> Answer<Place> {
        let Ok(path) = String::from_utf8(self.guest.read_text(path_at)?) else {
            return self.unsupported("with a path that is not UTF-8");
        };
        require(!path.is_empty(), Errno::ENOENT)?;

        let mut at = match from as i32 {
            _ if path.starts_with('/') => ROOT,
            AT_FDCWD => self.files.working_folder,
            _ => match self.node_of(from)? {
                Node::Inode(inode) => inode,
                Node::Real(real) => {
                    return Ok(Place {
                        node: self.outside(&format!("{}/{path}", real.path)),
                        entry: fail(Errno::EROFS),
                        path,
                    });
                }
                _ => return fail(Errno::ENOTDIR),
            },
        };

        let (names, mut entry) =
            (Vec::from_iter(path.split('/').filter(|name| !name.is_empty())), fail(Errno::EINVAL));
        for (depth, &name) in names.iter().enumerate() {
            let folder = &self.files.inodes[at];
            require(folder.key.is_some(), Errno::ENOTDIR)?;
            require(name.len() <= NAME_MAX as usize, Errno::ENAMETOOLONG)?;
            (entry, at) = match (name, folder.entries.get(name)) {
                (".", _) => (fail(Errno::EINVAL), at),
                ("..", _) => (fail(Errno::EINVAL), folder.parent),
                (_, Some(next)) => (Ok((at, name.to_owned())), *next),
                (_, None) => {
                    let can_have_it =
                        depth + 1 == names.len() && (at == ROOT || !folder.names.is_empty());
                    let node =
                        self.outside(&format!("{}/{}", self.path_of(at), names[depth..].join("/")));
                    let entry =
                        if can_have_it { Ok((at, name.to_owned())) } else { fail(Errno::ENOENT) };
                    return Ok(Place {
                        entry: if self.files.was_real { fail(Errno::EROFS) } else { entry },
                        node,
                        path,
                    });
                }
            };
        }
        require(!path.ends_with('/') || self.files.inodes[at].key.is_some(), Errno::ENOTDIR)?;
        Ok(Place { node: Some(Node::Inode(at)), entry, path })
    }

    /// The absolute path of a folder; empty for the root.
    fn path_of(&self, folder: usize) -> String {
        let parent = self.files.inodes[folder].parent;
        let name = self.files.inodes[parent].entries.iter().find(|(_, inode)| **inode == folder);
        name.map_or_else(String::new, |(name, _)| format!("{}/{name}", self.path_of(parent)))
    }

    fn outside(&mut self, path: &str) -> Option<Node> {
        match path {
            "/dev/null" | "/dev/stdin" => Some(Node::Null),
            "/dev/zero" => Some(Node::Zero),
            "/dev/random" | "/dev/urandom" => Some(Node::Random),
            "/dev/stdout" => Some(Node::Terminal(0)),
            "/dev/stderr" => Some(Node::Terminal(1)),
            OWN_EXECUTABLE => self.real(&self.command.path.clone()),
            _ => self
                .made_up_file(path)
                .map(|bytes| Node::MadeUp(bytes.into()))
                .or_else(|| self.real(path)),
        }
    }

    fn real(&mut self, path: &str) -> Option<Node> {
        let mut plain = std::path::PathBuf::from("/");
        path.split('/')
            .for_each(|name| if name == ".." { _ = plain.pop() } else { plain.push(name) });
        let mut shared = SYSTEM.into_iter().chain(self.command.shared.iter().map(String::as_str));
        self.files.was_real = shared.any(|shared| plain.starts_with(shared));

        let about = self
            .files
            .was_real
            .then(|| std::fs::metadata(path).ok())?
            .filter(|about| about.is_dir() || about.is_file())?;
        let file = if about.is_file() { Some(std::fs::File::open(path).ok()?) } else { None };
        Some(Node::Real(Rc::new(Real {
            path: path.to_owned(),
            file,
            len: about.len(),
            modified_s: about.mtime() as u64,
        })))
    }

    pub(in crate::kernel) fn existing(
        &mut self,
        from: u64,
        path_at: u64,
        flags: u64,
    ) -> Answer<Node> {
        self.flags(
            flags,
            AT_SYMLINK_NOFOLLOW | AT_SYMLINK_FOLLOW | AT_NO_AUTOMOUNT | AT_EMPTY_PATH,
        )?;
        Ok(self.place(from, path_at)?.node.ok_or(Errno::ENOENT)?)
    }

    pub(super) fn is_folder(&self, node: &Node) -> bool {
        match node {
            Node::Inode(inode) => self.files.inodes[*inode].key.is_some(),
            Node::Real(real) => real.file.is_none(),
            _ => false,
        }
    }

    pub(in crate::kernel) fn read_link(
        &mut self,
        from: u64,
        path_at: u64,
        to: u64,
        most: u64,
    ) -> Answer {
        let place = self.place(from, path_at)?;
        let target = match place.node {
            Some(Node::Real(real)) if place.path == OWN_EXECUTABLE => {
                std::fs::canonicalize(&real.path).ok()
            }
            Some(Node::Real(real)) => std::fs::read_link(&real.path).ok(),
            // `realpath` asks for each folder on the way to a shared file.
            None if !self
                .command
                .shared
                .iter()
                .any(|it| Path::new(it).starts_with(&place.path)) =>
            {
                return fail(Errno::ENOENT);
            }
            _ => None,
        };

        let target = target.ok_or(Errno::EINVAL)?.into_os_string().into_encoded_bytes();
        let len = most.min(target.len() as u64);
        self.put(to, &target[..len as usize]).map(|_| len)
    }

    pub(in crate::kernel) fn working_folder(&self, to: u64, most: u64) -> Answer {
        let path =
            format!("/{}\0", self.path_of(self.files.working_folder).trim_start_matches('/'));
        require(path.len() as u64 <= most, Errno::ERANGE)?;
        self.put(to, path.as_bytes()).map(|_| path.len() as u64)
    }

    pub(in crate::kernel) fn change_folder(&mut self, node: &Node) -> Answer {
        require(self.is_folder(node), Errno::ENOTDIR)?;
        let Node::Inode(inode) = node else {
            return self.unsupported("for a folder of the real machine");
        };
        self.files.working_folder = *inode;
        Ok(0)
    }
}
