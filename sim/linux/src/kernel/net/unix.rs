//! Unix sockets: their names and their connections. Not here: their bytes (`kernel::pipes`).

use std::collections::VecDeque;

use nix::errno::Errno;
use nix::libc::*;

use super::options::Options;
use crate::kernel::descriptors::{Id, Kind};
use crate::kernel::files::Node;
use crate::kernel::pipes::{Channel, End, SharedChannel};
use crate::kernel::processes::ProcessId;
use crate::kernel::{Answer, Break, Kernel, Wait, fail, require};
use crate::text::from_bytes;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::kernel) enum UnixAddress {
    Inode(usize),
    Abstract(Vec<u8>),
}

/// A socket of the family `AF_UNIX` or `AF_NETLINK`.
#[derive(Clone, Default)]
pub(in crate::kernel) struct LocalSocket {
    pub family: i32,
    pub kind: i32,
    /// Its `sockaddr`, if it is bound, and that of its peer.
    pub name: Vec<u8>,
    pub(super) peer_name: Vec<u8>,
    /// The process that has made its peer, or itself while it has none.
    pub(super) peer: ProcessId,
    pub(super) options: Options,
    /// If it listens: the connections that wait for `accept`.
    pub backlog: Option<VecDeque<Id>>,
}

/// Connects two ends in both directions.
fn join(one: &mut End, other: &mut End) {
    let [there, back] = [(); 2].map(|()| Channel::of_socket());
    one.write_to(&there);
    other.read_from(&there);
    other.write_to(&back);
    one.read_from(&back);
}

impl Kernel {
    pub(super) fn new_local_socket(&self, family: i32, kind: i32) -> End {
        let socket = LocalSocket { family, kind, peer: self.pid, ..LocalSocket::default() };
        let mut end = End { socket: Some(socket.into()), ..End::default() };
        if kind == SOCK_DGRAM {
            end.read_from(&Channel::of_socket());
        }
        end
    }

    pub(super) fn new_local_pair(&self, kind: i32) -> [End; 2] {
        let [mut one, mut other] = [(); 2].map(|()| self.new_local_socket(AF_UNIX, kind));
        join(&mut one, &mut other);
        [one, other]
    }

    pub(super) fn local_socket(&mut self, id: Id) -> Answer<&mut LocalSocket> {
        Ok(self.end(id)?.socket.as_mut().ok_or(Errno::ENOTSOCK)?)
    }

    /// Reads a `sockaddr_un`. Also returns its path, unless it is abstract.
    fn unix_name(&self, [from, len]: [u64; 2]) -> Answer<(Vec<u8>, Option<String>)> {
        require((2..=size_of::<sockaddr_un>()).contains(&(len as u32 as usize)), Errno::EINVAL)?;
        let name = self.guest().read(from, u64::from(len as u32))?;
        Ok(match name[2..].split(|byte| *byte == 0).next() {
            None | Some([]) => (name, None),
            Some(path) => ([&name[..2], path, &[0]].concat(), Some(from_bytes(path))),
        })
    }

    pub(super) fn bind_local(&mut self, id: Id, address: [u64; 2]) -> Answer {
        if self.local_socket(id)?.family == AF_NETLINK {
            return Ok(0);
        }
        require(self.local_socket(id)?.name.is_empty(), Errno::EINVAL)?;
        let (mut name, path) = self.unix_name(address)?;
        if name.len() == 2 {
            name.extend(format!("\0{id:05x}").bytes());
        }

        let address = match path
            .map(|path| self.create_at((AT_FDCWD as u64, &path), S_IFSOCK | 0o777, None))
        {
            Some(Err(Break::Error(Errno::EEXIST))) => return fail(Errno::EADDRINUSE),
            Some(inode) => UnixAddress::Inode(inode?),
            None => UnixAddress::Abstract(name.clone()),
        };
        require(self.bound_to(&address).is_none(), Errno::EADDRINUSE)?;
        self.objects.bound.insert(address, id);
        self.local_socket(id)?.name = name;
        Ok(0)
    }

    fn bound_to(&self, address: &UnixAddress) -> Option<Id> {
        self.objects.bound.get(address).copied().filter(|id| self.objects.all.contains_key(id))
    }

    /// The socket of a kind that has a name. The file of a closed one stays, and refuses.
    fn find_local(&mut self, address: [u64; 2], kind: i32) -> Answer<Id> {
        let address = match self.unix_name(address)? {
            (name, None) => UnixAddress::Abstract(name),
            (_, Some(path)) => match self.resolve(AT_FDCWD as u64, &path, true)?.node {
                Some(Node::Inode(inode)) => UnixAddress::Inode(inode),
                node => return fail(node.map_or(Errno::ENOENT, |_| Errno::ECONNREFUSED)),
            },
        };
        let id = self.bound_to(&address).ok_or(Errno::ECONNREFUSED)?;
        require(self.end(id)?.kind() == kind, Errno::EPROTOTYPE).map(|()| id)
    }

    /// The channel for datagrams to a name.
    pub(super) fn receiver(&mut self, address: [u64; 2]) -> Answer<SharedChannel> {
        let id = self.find_local(address, SOCK_DGRAM)?;
        Ok(self.end(id)?.input.clone().ok_or(Errno::ECONNREFUSED)?)
    }

    pub(super) fn listen_local(&mut self, id: Id) -> Answer {
        require(self.end(id)?.kind() != SOCK_DGRAM, Errno::EOPNOTSUPP)?;
        require(
            self.end(id)?.input.is_none() && !self.local_socket(id)?.name.is_empty(),
            Errno::EINVAL,
        )?;
        self.local_socket(id)?.backlog.get_or_insert_default();
        Ok(0)
    }

    pub(super) fn connect_local(&mut self, id: Id, address: [u64; 2]) -> Answer {
        let own = self.local_socket(id)?.clone();
        let found = self.find_local(address, own.kind)?;
        let other = self.local_socket(found)?.clone();
        if own.kind == SOCK_DGRAM {
            let channel = self.receiver(address)?;
            self.end(id)?.write_to(&channel);
        } else {
            require(self.end(id)?.input.is_none() && own.backlog.is_none(), Errno::EISCONN)?;
            require(other.backlog.is_some(), Errno::ECONNREFUSED)?;
            let socket =
                LocalSocket { peer_name: own.name, peer: self.pid, backlog: None, ..other.clone() };
            let mut far = End { socket: Some(socket.into()), ..End::default() };
            join(self.end(id)?, &mut far);
            let far = self.objects.add(Kind::Local(far), O_RDWR);
            self.local_socket(found)?.backlog.get_or_insert_default().push_back(far);
            self.changed(found, EPOLLIN);
        }

        self.changed(id, EPOLLOUT);
        let own = self.local_socket(id)?;
        (own.peer_name, own.peer) = (other.name, other.peer);
        Ok(0)
    }

    pub(super) fn shut_down_local(&mut self, id: Id, how: i32) -> Answer {
        let End { input, output, .. } = self.end(id)?;
        let channels =
            input.iter().filter(|_| how != SHUT_WR).chain(output.iter().filter(|_| how != SHUT_RD));
        channels.for_each(|channel| channel.borrow_mut().shut());
        let waiting = self.local_socket(id)?.backlog.take_if(|_| how != SHUT_WR);
        waiting.into_iter().flatten().for_each(|connection| self.release(connection));
        self.wake(Wait::Change);
        Ok(0)
    }

    pub(super) fn local_name(&mut self, id: Id, of_peer: bool) -> Answer<Vec<u8>> {
        require(!of_peer || self.end(id)?.output.is_some(), Errno::ENOTCONN)?;
        let (pid, socket) = (self.pid, self.local_socket(id)?);
        Ok(match &(if of_peer { &socket.peer_name } else { &socket.name })[..] {
            _ if socket.family == AF_NETLINK => super::interfaces::netlink_name(pid),
            [] => (AF_UNIX as u16).to_le_bytes().into(),
            name => name.into(),
        })
    }
}
