//! Resolves paths. A path that the simulated disk lacks may be a device, a made-up file, or a
//! shared file of the real machine.

use std::os::unix::fs::MetadataExt as _;
use std::rc::Rc;

use nix::errno::Errno;
use nix::libc::*;

use super::{Node, ROOT, Real};
use crate::kernel::descriptors::Kind;
use crate::kernel::{Answer, Kernel, fail, known_flags, require};
use crate::text::to_bytes;

/// The symbolic links that Linux follows in one path.
const LINKS_MAX: usize = 40;

const OWN_DESCRIPTORS: &str = "/proc/self/fd";

/// The end of a path.
pub(in crate::kernel) struct Place {
    pub node: Option<Node>,
    /// The folder on the disk that has its last name or could have it, and that name.
    pub entry: Answer<(usize, String)>,
}

/// The result of a walk along a path.
enum Walked {
    To(Place),
    /// The walk continues with another path, from this folder.
    Further(usize, String),
}

/// An absolute path without empty names and dots.
fn plain(path: &str) -> String {
    let mut names = Vec::new();
    for name in path.split('/').filter(|name| !["", "."].contains(name)) {
        if name == ".." { _ = names.pop() } else { names.push(name) }
    }
    format!("/{}", names.join("/"))
}

fn canonical(path: &str) -> Option<String> {
    std::fs::canonicalize(path).ok()?.into_os_string().into_string().ok()
}

impl Kernel {
    pub(in crate::kernel) fn read_path(&self, at: u64) -> Answer<String> {
        Ok(self.guest().read_text(at, PATH_MAX as usize)?)
    }

    /// The place of an entry, which may be a symbolic link.
    pub(super) fn place(&mut self, from: u64, path_at: u64) -> Answer<Place> {
        let path = self.read_path(path_at)?;
        let bare = Some(path.trim_end_matches('/')).filter(|it| !it.is_empty()).unwrap_or(&path);
        let place = self.resolve(from, bare, false)?;
        let fits = bare == path || place.node.as_ref().is_none_or(|node| self.is_folder(node));
        require(fits, Errno::ENOTDIR).map(|()| place)
    }

    /// `follows` concerns a symbolic link at the end of the path.
    pub(in crate::kernel) fn resolve(
        &mut self,
        from: u64,
        path: &str,
        follows: bool,
    ) -> Answer<Place> {
        require(!path.is_empty(), Errno::ENOENT)?;
        let folder = match from as i32 {
            _ if path.starts_with('/') => Node::Inode(ROOT),
            AT_FDCWD => self.own().working_folder.clone(),
            _ => self.node_of(from)?,
        };
        require(self.is_folder(&folder), Errno::ENOTDIR)?;
        let mut next = match folder {
            Node::Inode(inode) => (inode, path.to_owned()),
            _ => (ROOT, format!("{}/{path}", self.path_of(&folder))),
        };

        for _ in 0..=LINKS_MAX {
            next = match self.walk(next.0, &next.1, follows || next.1.ends_with('/'))? {
                Walked::To(place) => return Ok(place),
                Walked::Further(folder, path) => {
                    (if path.starts_with('/') { ROOT } else { folder }, path)
                }
            };
        }
        fail(Errno::ELOOP)
    }

    fn walk(&mut self, mut at: usize, path: &str, follows: bool) -> Answer<Walked> {
        let (mut rest, mut entry) = (path, fail(Errno::EINVAL));
        while let Some(start) = rest.find(|it| it != '/') {
            let (folder, here) = (&self.files.inodes[at], &rest[start..]);
            let name = here.split('/').next().unwrap_or_default();
            rest = &here[name.len()..];
            require(folder.key.is_some(), Errno::ENOTDIR)?;
            require(name.len() <= NAME_MAX as usize, Errno::ENAMETOOLONG)?;

            (entry, at) = match (name, folder.entries.get(name)) {
                (".", _) => (fail(Errno::EINVAL), at),
                ("..", _) => (fail(Errno::EINVAL), folder.parent),
                (_, Some(&next)) => match &self.files.inodes[next].attributes.target {
                    Some(target) if follows || !rest.is_empty() => {
                        return Ok(Walked::Further(at, format!("{target}{rest}")));
                    }
                    _ => (Ok((at, name.to_owned())), next),
                },
                (_, None) => {
                    let can_have_it = rest.bytes().all(|it| it == b'/') && self.files.is_linked(at);
                    let entry = require(can_have_it, Errno::ENOENT).map(|()| (at, name.to_owned()));
                    let path = format!("{}/{here}", self.files.path_of(at));
                    return self.walk_outside(&path, follows, entry);
                }
            };
        }
        require(rest.is_empty() || self.files.inodes[at].key.is_some(), Errno::ENOTDIR)?;
        Ok(Walked::To(Place { node: Some(Node::Inode(at)), entry }))
    }

    fn walk_outside(
        &mut self,
        path: &str,
        follows: bool,
        entry: Answer<(usize, String)>,
    ) -> Answer<Walked> {
        let plain = plain(path);
        self.files.was_real = self.command.shares(&plain);
        if self.files.was_real {
            return Ok(Walked::To(Place {
                node: self.real(path, follows)?,
                entry: fail(Errno::EROFS),
            }));
        }
        if path.split_once("/..").is_some_and(|(before, _)| self.command.shares(before)) {
            return Ok(Walked::Further(ROOT, plain));
        }

        // No process has a controlling terminal.
        require(plain != "/dev/tty", Errno::ENXIO)?;
        let own = plain.replacen(&format!("/proc/{}/", self.pid), "/proc/self/", 1);
        Ok(match self.made_up(&own.replacen("/dev/fd", OWN_DESCRIPTORS, 1), follows) {
            Some(Node::Link(target)) if follows => Walked::Further(ROOT, target),
            node => Walked::To(Place { node, entry }),
        })
    }

    fn made_up(&self, path: &str, follows: bool) -> Option<Node> {
        let descriptor = match path {
            "/dev/null" => return Some(Node::Null),
            "/dev/zero" => return Some(Node::Zero),
            "/dev/random" | "/dev/urandom" => return Some(Node::Random),

            OWN_DESCRIPTORS => {
                let names = self.own().descriptors.keys().map(u32::to_string).collect();
                return Some(Node::Folder(path.to_owned(), names));
            }
            // Without it, `initdb` compares each time zone with the local one.
            "/etc/localtime" => return Some(Node::Link("/usr/share/zoneinfo/UTC".to_owned())),
            "/dev/stdin" => 0,
            "/dev/stdout" => 1,
            "/dev/stderr" => 2,
            _ => match path.strip_prefix("/proc/self/fd/") {
                Some(number) => number.parse().ok()?,
                None => {
                    let file = self.made_up_file(path).map(|bytes| Node::MadeUp(bytes.into()));
                    return file.or_else(|| self.process_file(path));
                }
            },
        };

        let id = self.id(descriptor).ok()?;
        Some(match &self.objects.all[&id].kind {
            Kind::File(node @ (Node::Inode(_) | Node::Real(_))) if !follows => {
                Node::Link(self.path_of(node))
            }
            Kind::File(node) => node.clone(),
            _ => Node::Open(id),
        })
    }

    /// The path of a real file without links, if programs may read it by that path too.
    pub(super) fn shared_target(&self, path: &str) -> Option<String> {
        canonical(path).filter(|target| self.command.shares(target))
    }

    /// A link that leads out of the shared files looks like its target.
    fn real(&mut self, path: &str, follows: bool) -> Answer<Option<Node>> {
        if !follows
            && let Ok(target) = std::fs::read_link(path)
            && self.shared_target(path).is_some()
        {
            return Ok(Some(Node::Link(target.display().to_string())));
        }
        let about = match std::fs::metadata(path) {
            Ok(about) if about.is_dir() || about.is_file() => about,
            Err(error) if error.raw_os_error() == Some(ENOTDIR) => return fail(Errno::ENOTDIR),
            _ => return Ok(None),
        };

        let next = self.files.real_numbers.len() as u64 + 1;
        Ok(Some(Node::Real(Rc::new(Real {
            path: path.to_owned(),
            number: *self.files.real_numbers.entry((about.dev(), about.ino())).or_insert(next),
            mode: about.mode() & (S_IFMT | 0o555),
            len: about.len(),
            modified_s: about.mtime() as u64,
        }))))
    }

    /// The absolute path of a file or a folder.
    pub(in crate::kernel) fn path_of(&self, node: &Node) -> String {
        match node {
            Node::Inode(ROOT) => "/".to_owned(),
            Node::Inode(inode) => self.files.path_of(*inode),
            Node::Real(real) if self.is_folder(node) => {
                self.shared_target(&real.path).unwrap_or_else(|| plain(&real.path))
            }
            Node::Real(real) => real.path.clone(),
            Node::Folder(path, _) => path.clone(),
            _ => String::new(),
        }
    }

    pub(in crate::kernel) fn existing(
        &mut self,
        from: u64,
        path_at: u64,
        flags: u64,
    ) -> Answer<Node> {
        let flags = known_flags(flags, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_EMPTY_PATH)?;
        let path = if path_at == 0 && flags & AT_EMPTY_PATH != 0 {
            String::new()
        } else {
            self.read_path(path_at)?
        };
        if !path.is_empty() || flags & AT_EMPTY_PATH == 0 {
            return Ok(self
                .resolve(from, &path, flags & AT_SYMLINK_NOFOLLOW == 0)?
                .node
                .ok_or(Errno::ENOENT)?);
        }
        match from as i32 {
            AT_FDCWD => Ok(self.own().working_folder.clone()),
            _ => self.node_of(from).or_else(|_| self.id(from).map(Node::Open)),
        }
    }

    pub(in crate::kernel) fn is_folder(&self, node: &Node) -> bool {
        self.mode_of(node) & S_IFMT == S_IFDIR
    }

    pub(super) fn target_of(&self, node: &Node) -> Option<Vec<u8>> {
        match node {
            Node::Link(target) => Some(to_bytes(target)),
            Node::Inode(inode) => {
                self.files.inodes[*inode].attributes.target.as_deref().map(to_bytes)
            }
            _ => None,
        }
    }

    pub(in crate::kernel) fn read_link(
        &mut self,
        from: u64,
        path_at: u64,
        to: u64,
        most: u64,
    ) -> Answer {
        let node = self.existing(from, path_at, AT_SYMLINK_NOFOLLOW as u64)?;
        let target = self.target_of(&node).ok_or(Errno::EINVAL)?;
        let len = most.min(target.len() as u64);
        self.put(to, &target[..len as usize]).map(|_| len)
    }

    pub(in crate::kernel) fn working_folder(&self, to: u64, most: u64) -> Answer {
        let path = to_bytes(&(self.path_of(&self.own().working_folder) + "\0"));
        require(path.len() > 1, Errno::ENOENT)?;
        require(path.len() as u64 <= most, Errno::ERANGE)?;
        self.put(to, &path).map(|_| path.len() as u64)
    }

    pub(in crate::kernel) fn change_folder(&mut self, node: &Node) -> Answer {
        require(self.is_folder(node), Errno::ENOTDIR)?;
        self.own_mut().working_folder = node.clone();
        Ok(0)
    }
}
