//! The addresses, names and balancers of a run.
//!
//! An entry is about a host. So the port of an argument may be missing, and is ignored. A change
//! affects only later connections.

use core::net::IpAddr;
use std::sync::{Arc, Mutex, Weak};
use std::{fmt, io};

use squall_raft::types::NodeId;

use super::stream::Connection;
use super::{lock, position};
use crate::scenario::Defect;

/// The way in which a balancer picks the backend for a connection. It checks nobody's health.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Balancing {
    /// Any backend.
    Random,
    /// Each backend in turn.
    RoundRobin,
    /// A backend mostly reaches itself. Other connections go to any backend.
    PrefersLocal,
}

/// With [`Balancing::PrefersLocal`], one of this many connections goes to any backend.
const REMOTE_ONE_IN: u64 = 4;

enum Entry {
    Machine(NodeId),
    Name(Vec<String>),
    Balancer(Vec<String>, Balancing),
}

/// The facts about the network that all machines of a run share. Clones refer to the same ones.
#[derive(Clone, Default)]
pub struct Directory(Arc<Mutex<Facts>>);

#[derive(Default)]
struct Facts {
    hosts: Vec<(String, Entry)>,
    /// The number of connections through balancers.
    balanced: usize,
    /// The machines that run without their process.
    refusing: Vec<NodeId>,
    /// A machine that reaches the others only through balancers.
    excluded: Option<NodeId>,
    /// The present defects of programs.
    defects: Vec<(NodeId, Defect)>,
    dialled: u64,
    connections: Vec<Weak<Connection>>,
}

impl Directory {
    /// Gives an IP address to a machine, and takes it from its former owner. A machine may have
    /// several.
    pub fn bind(&self, address: &str, machine: NodeId) {
        self.set(address, Some(Entry::Machine(machine)));
    }

    /// Lets a name stand for these IP addresses. Without any, its lookup fails.
    pub fn name(&self, name: &str, addresses: Vec<String>) {
        self.set(name, Some(Entry::Name(addresses)));
    }

    /// Puts a balancer at an address. It only translates addresses, so packets take the link
    /// between the two ends.
    pub fn balance(&self, address: &str, backends: Vec<String>, how: Balancing) {
        self.set(address, Some(Entry::Balancer(backends, how)));
    }

    /// Lets a machine reach the others only through balancers.
    pub fn exclude(&self, machine: NodeId) {
        lock(&self.0).excluded = Some(machine);
    }

    /// Removes an address, a name or a balancer.
    pub fn unbind(&self, address: &str) {
        self.set(address, None);
    }

    /// Replaces the defects of all programs.
    pub fn set_defects(&self, defects: Vec<(NodeId, Defect)>) {
        lock(&self.0).defects = defects;
    }

    pub(super) fn has_defect(&self, machine: NodeId, defect: Defect) -> bool {
        lock(&self.0).defects.contains(&(machine, defect))
    }

    fn set(&self, address: &str, entry: Option<Entry>) {
        let (hosts, (host, _)) = (&mut lock(&self.0).hosts, split(address));
        hosts.retain(|(known, _)| known != host);
        hosts.extend(entry.map(|entry| (host.to_owned(), entry)));
    }

    /// The machine that has an IP address now.
    #[must_use]
    pub fn machine_at(&self, address: &str) -> Option<NodeId> {
        lock(&self.0).machine_at(address)
    }

    /// Breaks the connections between two machines. Their ends learn it with the next packet.
    pub fn reset(&self, one: NodeId, other: NodeId) {
        lock(&self.0)
            .connections
            .iter()
            .filter_map(Weak::upgrade)
            .for_each(|connection| connection.break_between(one, other));
    }

    /// The addresses behind a name, with its port. The list is never empty.
    pub(super) fn look_up(&self, name: &str) -> io::Result<Vec<String>> {
        let (host, port) = split(name);
        match lock(&self.0).entry(name) {
            Some(Entry::Name(all)) if !all.is_empty() => {
                Ok(all.iter().map(|one| format!("{}:{port}", split(one).0)).collect())
            }
            Some(Entry::Machine(_) | Entry::Balancer(..)) => Ok(vec![name.to_owned()]),
            None if host.parse::<IpAddr>().is_ok() => Ok(vec![name.to_owned()]),
            _ => Err(io::Error::other(
                "failed to lookup address information: Name or service not known",
            )),
        }
    }

    /// The newest IP address of a machine.
    pub(super) fn ip_of(&self, machine: NodeId) -> Option<String> {
        let is_own = |entry: &Entry| matches!(entry, Entry::Machine(owner) if *owner == machine);
        lock(&self.0).hosts.iter().rev().find(|(_, entry)| is_own(entry)).map(|(ip, _)| ip.clone())
    }

    /// Makes a connection to the machine behind an address, if there is one. `bits` are random.
    pub(super) fn connect(
        &self,
        from: NodeId,
        address: &str,
        bits: u64,
    ) -> Option<Arc<Connection>> {
        let facts = &mut *lock(&self.0);
        let direct = facts.machine_at(address).filter(|_| facts.excluded != Some(from));
        let to = if is_local(address) {
            from
        } else {
            direct.or_else(|| facts.backend(from, address, bits))?
        };
        facts.dialled += 1;
        let connection = Arc::new(Connection::new(facts.dialled, [from, to], address));
        facts.connections.retain(|known| known.strong_count() > 0);
        facts.connections.push(Arc::downgrade(&connection));
        Some(connection)
    }

    pub(super) fn set_refusing(&self, machine: NodeId, refuses: bool) {
        let refusing = &mut lock(&self.0).refusing;
        refusing.retain(|known| *known != machine);
        refusing.extend(refuses.then_some(machine));
    }

    pub(super) fn is_refusing(&self, machine: NodeId) -> bool {
        lock(&self.0).refusing.contains(&machine)
    }
}

impl fmt::Debug for Directory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} hosts", lock(&self.0).hosts.len())
    }
}

impl Facts {
    fn entry(&self, address: &str) -> Option<&Entry> {
        let (host, _) = split(address);
        self.hosts.iter().find_map(|(known, entry)| (known == host).then_some(entry))
    }

    fn machine_at(&self, address: &str) -> Option<NodeId> {
        if let Entry::Machine(machine) = self.entry(address)? { Some(*machine) } else { None }
    }

    fn backend(&mut self, from: NodeId, address: &str, bits: u64) -> Option<NodeId> {
        let Entry::Balancer(backends, how) = self.entry(address)? else { return None };
        let local = backends.iter().position(|backend| self.machine_at(backend) == Some(from));
        let at = match (how, local) {
            (Balancing::RoundRobin, _) => self.balanced.checked_rem(backends.len())?,
            (Balancing::PrefersLocal, Some(local)) if !bits.is_multiple_of(REMOTE_ONE_IN) => local,
            _ => position(bits, backends.len().max(1)),
        };
        let machine = self.machine_at(backends.get(at)?);
        self.balanced += 1;
        machine
    }
}

/// The host and the port of an address.
pub(super) fn split(address: &str) -> (&str, &str) {
    address.rsplit_once(':').unwrap_or((address, ""))
}

/// Returns whether an address means the machine that uses it.
pub(super) fn is_local(address: &str) -> bool {
    matches!(split(address).0, "0.0.0.0" | "127.0.0.1")
}
