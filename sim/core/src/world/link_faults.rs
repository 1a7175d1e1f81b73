//! Messages over links with rare faults, and the end of connections over which a garbled message
//! came.
//!
//! Not here: what the faults do to a message ([`crate::network`]), and all other links (`effects`).

use squall_raft::process::{Label as _, Process};
use squall_raft::types::NodeId;

use super::World;
use super::effects::index;
use super::event::{Observer, WorldEvent};
use super::node::{Packet, sending};
use crate::events::What;
use crate::network::{LinkFaults, Passage, Sent, Trap};

/// A message whose bytes were changed on the way.
#[derive(Clone, Copy, Debug)]
pub(super) struct Garbled {
    from: usize,
    to: usize,
    /// The number of the sending event.
    sent: u64,
}

impl<P: Process> World<P> {
    /// Sets how the payload of a message is measured. Before, all are empty, and pass links with a
    /// limited rate at once.
    pub fn measure(&mut self, payload_bytes: fn(&P::Message) -> u64) {
        self.payload_bytes = payload_bytes;
    }

    /// Replaces the faults of a directed link for messages sent from now on. The trace shows this
    /// as a change of its weather. When a limit of its rate ends, the messages on their way are
    /// lost, because they would arrive as late as before.
    pub fn set_link_faults(
        &mut self,
        from: NodeId,
        to: NodeId,
        faults: LinkFaults,
        observer: &mut impl Observer<P>,
    ) -> bool {
        let Some(at) = self.link_position(from, to) else { return false };
        let link = &mut self.links[at];
        let was_busy = link.free_at_ns() > self.now_ns;
        if !link.set_faults(faults) {
            return false;
        }
        let weather = link.weather();
        let number = self.trace.emit_slowly(
            self.now_ns,
            observer,
            WorldEvent::LinkWeatherSet { from, to, weather },
        );
        if was_busy && link.free_at_ns() == 0 {
            link.reset(number);
        }
        true
    }

    /// Lets a fate wait on a directed link for its message. The trace shows it with that message.
    pub(crate) fn add_trap(&mut self, from: NodeId, to: NodeId, trap: Trap) {
        if let Some(at) = self.link_position(from, to) {
            self.links[at].add_trap(trap);
        }
    }

    /// Sends a message over a link with faults. A function of its own keeps the usual way short.
    #[cold]
    #[inline(never)]
    pub(super) fn send_with_faults(
        &mut self,
        from: usize,
        to: usize,
        message: P::Message,
        observer: &mut impl Observer<P>,
    ) {
        let link = &mut self.links[from * self.nodes.len() + to];
        let seen = Sent {
            lane: message.lane(),
            kind: message.label().kind,
            payload_bytes: (self.payload_bytes)(&message),
        };
        let (Passage { fate, due_ns, tie, copy_due_ns }, is_garbled) =
            link.send_with_faults(self.now_ns, seen);
        self.count(&fate);

        let event = WorldEvent::Sent {
            from: self.nodes[from].id,
            to: self.nodes[to].id,
            message: &message,
            fate,
            due_ns,
        };

        let sent = self.trace.emit_slowly(self.now_ns, observer, event);
        if is_garbled {
            let slot = self.garbled.insert(Garbled { from, to, sent });
            self.queue.push(due_ns, tie, What::Garbled(slot));
        }
        if !fate.arrives() {
            return;
        }

        if let Some(copy_due_ns) = copy_due_ns {
            self.send_copy(from, to, sent, &message, copy_due_ns, tie);
        }
        let packet =
            Packet { from: index(from), to: index(to), sending: sending(sent, false), message };
        let slot = self.packets.insert(packet);
        self.queue.push(due_ns, tie, What::Deliver(slot));
    }

    /// Resets the connection over which a garbled message arrives. A node refuses all that follows
    /// such a message.
    pub(super) fn refuse(&mut self, slot: u32, observer: &mut impl Observer<P>) -> bool {
        let Some(Garbled { from, to, sent }) = self.garbled.take(slot) else { return false };
        let link = &self.links[from * self.nodes.len() + to];
        let arrives = !link.went_down_with(sent) && !link.is_cut();
        arrives && self.reset(self.nodes[from].id, self.nodes[to].id, observer)
    }
}
