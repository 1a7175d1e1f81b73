//! The inputs of processes and clients: messages, requests, completions, timers, replies.
//!
//! A paused process receives nothing. Its inputs wait in order and are handed over after it
//! resumes, one event each. The requests among them are handed over as one input. The disk
//! continues during a pause, because it belongs to the machine.
//!
//! Not here: the effects that the process returns (`effects`).

use squall_raft::process::{DiskError, DiskReply, Input, OpId, Process, RequestId};

use super::effects::index;
use super::event::{DropReason, Observer, WorldEvent};
use super::node::{Arrival, Call, Packet};
use super::settings::Step;
use super::{Field, World};
use crate::disk::device::Completed;
use crate::entropy::v1::mix;
use crate::events::{Ticket, What};

/// The maximum number of requests in one input, as in the engine's own driver.
const TOGETHER_MAX: usize = 256;

impl<P: Process> World<P> {
    #[inline]
    pub(super) fn deliver(&mut self, slot: u32, observer: &mut impl Observer<P>) -> bool {
        let Some(packet) = self.packets.get(slot) else { return false };
        let (from, to) = (packet.from as usize, packet.to as usize);
        let link = &self.links[from * self.nodes.len() + to];
        let node = &self.nodes[to];
        if link.went_down_with(packet.sent())
            || link.is_cut()
            || node.process.is_none()
            || node.holds()
        {
            self.keep_packet(slot, observer);
        } else if let Some(packet) = self.packets.take(slot) {
            self.take_packet(packet, observer);
        }
        true
    }

    /// Drops or holds a message that its receiver cannot take now.
    #[cold]
    fn keep_packet(&mut self, slot: u32, observer: &mut impl Observer<P>) {
        let Some(packet) = self.packets.take(slot) else { return };
        let (from, to) = (packet.from as usize, packet.to as usize);
        let link = &self.links[from * self.nodes.len() + to];
        if link.went_down_with(packet.sent()) {
            self.counters.reset += 1;
            self.drop_packet(&packet, DropReason::Reset, observer);
        } else if link.is_cut() {
            self.counters.cut += 1;
            self.drop_packet(&packet, DropReason::Cut, observer);
        } else if self.nodes[to].process.is_none() {
            self.counters.undeliverable += 1;
            self.drop_packet(&packet, DropReason::Down, observer);
        } else {
            self.hold(to, Arrival::Message(packet), observer);
        }
    }

    #[cold]
    fn drop_packet(
        &mut self,
        packet: &Packet<P::Message>,
        why: DropReason,
        observer: &mut impl Observer<P>,
    ) {
        let (from, to) = (self.nodes[packet.from as usize].id, self.nodes[packet.to as usize].id);
        let event =
            WorldEvent::Dropped { from, to, message: &packet.message, sent: packet.sent(), why };
        self.trace.emit_slowly(self.now_ns, observer, event);
    }

    #[inline(always)]
    fn take_packet(&mut self, packet: Packet<P::Message>, observer: &mut impl Observer<P>) {
        self.counters.delivered += 1;
        let (sent, copy, at) = (packet.sent(), packet.is_copy(), packet.to as usize);
        let (from, to) = (self.nodes[packet.from as usize].id, self.nodes[at].id);
        let message = packet.message;
        self.trace.emit(
            self.now_ns,
            observer,
            WorldEvent::Delivered { from, to, message: &message, sent, copy },
        );
        self.step_node(at, Input::Message { from, message }, observer);
    }

    pub(super) fn deliver_request(&mut self, slot: u32, observer: &mut impl Observer<P>) -> bool {
        let Some(call) = self.requests.take(slot) else { return false };
        let node = &self.nodes[call.node];
        let link = call.client.0 as usize * self.nodes.len() + call.node;
        if self.client_links[link].to_node.went_down_with(call.sent) {
            self.drop_request(&call, DropReason::Reset, observer);
        } else if self.client_links[link].to_node.is_cut() {
            self.drop_request(&call, DropReason::Cut, observer);
        } else if node.process.is_none() {
            self.drop_request(&call, DropReason::Down, observer);
        } else if node.holds() {
            self.hold(call.node, Arrival::Request(call), observer);
        } else {
            self.take_request(call, observer);
        }
        true
    }

    #[cold]
    fn drop_request(
        &mut self,
        call: &Call<P::Request>,
        why: DropReason,
        observer: &mut impl Observer<P>,
    ) {
        let to = self.nodes[call.node].id;
        let event = WorldEvent::RequestDropped {
            client: call.client,
            handle: call.handle,
            to,
            sent: call.sent,
            why,
        };
        self.trace.emit_slowly(self.now_ns, observer, event);
    }

    fn take_request(&mut self, call: Call<P::Request>, observer: &mut impl Observer<P>) {
        let at = call.node;
        let (id, request) = self.open_request(call, observer);
        self.step_node(at, Input::Request { id, request }, observer);
    }

    fn open_request(
        &mut self,
        call: Call<P::Request>,
        observer: &mut impl Observer<P>,
    ) -> (RequestId, P::Request) {
        let Call { client, handle, node: at, sent, copy, body: request } = call;
        let node = &mut self.nodes[at];
        let (to, id) = (node.id, node.open(client, handle));
        let event =
            WorldEvent::RequestDelivered { client, handle, to, request: &request, id, sent, copy };
        self.trace.emit(self.now_ns, observer, event);
        (id, request)
    }

    /// Passes on a request that was held, and all that wait behind it.
    fn take_held_requests(
        &mut self,
        at: usize,
        first: Call<P::Request>,
        observer: &mut impl Observer<P>,
    ) {
        if !self.nodes[at].held.iter().any(|next| matches!(next, Arrival::Request(_))) {
            return self.take_request(first, observer);
        }
        let mut together = vec![self.open_request(first, observer)];
        for next in std::mem::take(&mut self.nodes[at].held) {
            match next {
                Arrival::Request(call) if together.len() < TOGETHER_MAX => {
                    together.push(self.open_request(call, observer))
                }
                next => self.nodes[at].held.push_back(next),
            }
        }
        self.step_node(at, Input::Requests(together), observer);
    }

    pub(super) fn deliver_reply(
        &mut self,
        slot: u32,
        observer: &mut impl Observer<P>,
    ) -> Option<Step<P::Reply>> {
        let Call { client, handle, node: at, sent, copy, body: reply } = self.replies.take(slot)?;
        let from = self.nodes[at].id;
        if self.client_links[client.0 as usize * self.nodes.len() + at].to_client.is_cut() {
            self.trace.emit_slowly(
                self.now_ns,
                observer,
                WorldEvent::ReplyDropped { client, handle, from, sent },
            );
            return Some(Step::Internal);
        }
        self.counters.replies += 1;
        let event = WorldEvent::ReplyDelivered { client, handle, from, reply: &reply, sent, copy };
        self.trace.emit(self.now_ns, observer, event);
        Some(Step::Reply { client, handle, from, reply })
    }

    #[inline]
    pub(super) fn disk_done(
        &mut self,
        at: usize,
        ticket: Ticket,
        observer: &mut impl Observer<P>,
    ) -> Option<Step<P::Reply>> {
        let node = &mut self.nodes[at];
        if node.disk_event != Some(ticket) {
            return None;
        }
        if let Some(nth) = node.device.take_break() {
            let step = Step::AtDiskOp { node: node.id, nth };
            // The operation still completes at this instant, unless the caller ends the boot at the
            // breakpoint.
            node.disk_event = Some(self.queue.push(self.now_ns, nth, What::Disk(index(at))));
            return Some(step);
        }

        let Completed { issued, result, touch } = node.device.complete()?;
        self.counters.disk_ops += 1;
        self.counters.syncs += u64::from(issued.what.is_sync() && result.is_ok());
        if let Some(touch) = touch {
            self.trace.emit_slowly(
                self.now_ns,
                observer,
                WorldEvent::DiskTouched { node: node.id, op: issued.op, touch },
            );
        }

        let disk = node.device.disk();
        let event = WorldEvent::DiskDone {
            node: node.id,
            op: issued.op,
            what: &issued.what,
            result: &result,
            disk,
        };

        self.trace.emit(self.now_ns, observer, event);
        self.schedule_disk(at);
        if self.nodes[at].holds() {
            self.hold(at, Arrival::DiskDone(issued.op, result), observer);
        } else {
            self.take_disk_done(at, issued.op, result, observer);
        }
        Some(Step::Internal)
    }

    fn take_disk_done(
        &mut self,
        at: usize,
        op: OpId,
        result: Result<DiskReply, DiskError>,
        observer: &mut impl Observer<P>,
    ) {
        // Most results are `Done`, and a new `Done` is a single word. Moving the old value would
        // read it in larger pieces than it was just written in, which stalls the processor.
        let result =
            if matches!(result, Ok(DiskReply::Done)) { Ok(DiskReply::Done) } else { result };
        self.step_node(at, Input::DiskDone { op, result }, observer);
    }

    pub(super) fn timer(
        &mut self,
        at: usize,
        ticket: Ticket,
        observer: &mut impl Observer<P>,
    ) -> bool {
        let node = &mut self.nodes[at];
        if node.timer.is_none_or(|armed| armed.ticket != ticket) {
            return false;
        }

        node.timer = None;
        if node.paused {
            // `resume` arms the timer again.
            return false;
        }

        let local = node.clock.local(self.now_ns);
        let Some(deadline) = node.process.as_ref().and_then(Process::deadline) else {
            return false;
        };
        if deadline > local {
            self.arm(at);
            return false;
        }

        self.counters.timers += 1;
        self.trace.emit(self.now_ns, observer, WorldEvent::TimerFired { node: node.id, local });
        self.step_node(at, Input::Timer, observer);
        true
    }

    pub(super) fn wake(
        &mut self,
        slot: u32,
        observer: &mut impl Observer<P>,
    ) -> Option<Step<P::Reply>> {
        let token = self.wakes.take(slot)?;
        self.trace.emit(self.now_ns, observer, WorldEvent::Woken { token });
        Some(Step::External { token })
    }

    #[cold]
    fn hold(&mut self, at: usize, arrival: Arrival<P>, observer: &mut impl Observer<P>) {
        let node = &mut self.nodes[at];
        node.held.push_back(arrival);
        let event = WorldEvent::Held { node: node.id, waiting: node.held.len() as u64 };
        self.trace.emit_slowly(self.now_ns, observer, event);
    }

    /// Queues the event that passes on the first held input, if there is one and the node is not
    /// paused.
    pub(super) fn schedule_held(&mut self, at: usize) {
        let node = &mut self.nodes[at];
        node.held_event = (!node.paused && !node.held.is_empty()).then(|| {
            let tie = mix(
                self.tie_key,
                node.id.0,
                self.now_ns,
                node.held.len() as u64,
                Field::HeldTie as u64,
            );
            self.queue.push(self.now_ns, tie, What::Held(index(at)))
        });
    }

    pub(super) fn deliver_held(
        &mut self,
        at: usize,
        ticket: Ticket,
        observer: &mut impl Observer<P>,
    ) -> bool {
        let node = &mut self.nodes[at];
        if node.paused || node.held_event != Some(ticket) {
            return false;
        }
        let Some(first) = node.held.pop_front() else { return false };
        match first {
            Arrival::Message(packet) => self.take_packet(packet, observer),
            Arrival::Request(call) => self.take_held_requests(at, call, observer),
            Arrival::DiskDone(op, result) => self.take_disk_done(at, op, result, observer),
        }
        self.schedule_held(at);
        true
    }
}
