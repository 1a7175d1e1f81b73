//! One simulated machine: its process, its clock, its disk and its waiting inputs.
//!
//! The end of a boot drops everything that belongs to it: held inputs, disk operations, open
//! requests and the armed timer. Nothing of one boot can therefore reach the next.
//!
//! Not here: the delivery of inputs and the execution of effects ([`super`]).

use std::collections::VecDeque;

use squall_raft::process::{DiskError, DiskReply, OpId, Process, RequestId};
use squall_raft::types::{BootNumber, LocalTime, NodeId};

use super::settings::{ClientId, RequestHandle, Status};
use crate::clock::{Clock, RATE_PPM_TRUE};
use crate::disk::device::Device;
use crate::events::{Slab, Ticket};

/// A message in flight.
#[derive(Clone, Debug)]
pub(super) struct Packet<M> {
    /// Positions of sender and receiver. They are `u32`, so that a packet with a Raft message has
    /// 128 bytes. The compiler moves larger values by a function call instead of registers.
    pub(super) from: u32,
    pub(super) to: u32,
    /// See [`sending`].
    pub(super) sending: u64,
    pub(super) message: M,
}

/// Packs the number of the sending event and the flag for the second copy into one word.
pub(super) const fn sending(sent: u64, copy: bool) -> u64 {
    sent << 1 | copy as u64
}

impl<M> Packet<M> {
    pub(super) const fn sent(&self) -> u64 {
        self.sending >> 1
    }

    pub(super) const fn is_copy(&self) -> bool {
        self.sending & 1 == 1
    }
}

/// A request or a reply in flight between a client and a node.
#[derive(Clone, Debug)]
pub(super) struct Call<T> {
    pub(super) client: ClientId,
    pub(super) handle: RequestHandle,
    pub(super) node: usize,
    pub(super) sent: u64,
    pub(super) copy: bool,
    pub(super) body: T,
}

/// An input that waits at a node.
#[derive(Clone, Debug)]
pub(super) enum Arrival<P: Process> {
    Message(Packet<P::Message>),
    Request(Call<P::Request>),
    DiskDone(OpId, Result<DiskReply, DiskError>),
}

/// A request that the process has not answered yet.
#[derive(Clone, Copy, Debug)]
struct Open {
    id: RequestId,
    client: ClientId,
    handle: RequestHandle,
}

/// The queued event that will wake the process.
#[derive(Clone, Copy, Debug)]
pub(super) struct Armed {
    pub(super) local: LocalTime,
    pub(super) ticket: Ticket,
}

#[derive(Clone)]
pub(super) struct Node<P: Process> {
    pub(super) id: NodeId,
    pub(super) config: P::Config,
    pub(super) process: Option<P>,
    pub(super) paused: bool,
    /// The number of the latest boot; 0 before the first.
    pub(super) boot: BootNumber,
    pub(super) clock: Clock,
    pub(super) clock_offset_ns: u64,
    pub(super) timer: Option<Armed>,
    pub(super) device: Device,
    /// The queued completion of the disk operation in progress.
    pub(super) disk_event: Option<Ticket>,
    /// The time of that completion.
    pub(super) disk_due_ns: u64,
    pub(super) held: VecDeque<Arrival<P>>,
    /// The queued event that passes on the first held input.
    pub(super) held_event: Option<Ticket>,
    open: Slab<Open>,
    requests: u64,
}

impl<P: Process> Node<P> {
    pub(super) fn new(id: NodeId, config: P::Config, device: Device) -> Self {
        Self {
            id,
            config,
            process: None,
            paused: false,
            boot: BootNumber(0),
            clock: Clock::new(0, 0, RATE_PPM_TRUE),
            clock_offset_ns: 0,
            timer: None,
            device,
            disk_event: None,
            disk_due_ns: 0,
            held: VecDeque::new(),
            held_event: None,
            open: Slab::default(),
            requests: 0,
        }
    }

    pub(super) fn status(&self) -> Status {
        match (&self.process, self.paused) {
            (None, _) => Status::Down,
            (Some(_), false) => Status::Up,
            (Some(_), true) => Status::Paused,
        }
    }

    /// True if new inputs must wait, because the node is paused or older inputs wait.
    #[inline]
    pub(super) fn holds(&self) -> bool {
        self.paused || !self.held.is_empty()
    }

    /// Registers a request and returns the id under which the process answers it.
    pub(super) fn open(&mut self, client: ClientId, handle: RequestHandle) -> RequestId {
        self.requests += 1;
        let id = RequestId(self.requests << 32);
        let slot = self.open.insert(Open { id, client, handle });
        RequestId(id.0 | u64::from(slot))
    }

    /// Removes an open request and returns its client and handle. `None` if it was answered before
    /// or never existed.
    pub(super) fn close(&mut self, id: RequestId) -> Option<(ClientId, RequestHandle)> {
        let slot = u32::try_from(id.0 & u64::from(u32::MAX)).ok()?;
        let expected = RequestId(id.0 - u64::from(slot));
        self.open.get(slot).filter(|open| open.id == expected)?;
        self.open.take(slot).map(|open| (open.client, open.handle))
    }

    /// Ends the boot. The caller handles the disk, because a kill and a power loss differ there.
    pub(super) fn end_boot(&mut self) {
        self.process = None;
        self.paused = false;
        self.timer = None;
        self.disk_event = None;
        self.held.clear();
        self.held_event = None;
        self.open.clear();
    }
}
