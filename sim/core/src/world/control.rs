//! The caller's operations on a world between two steps: faults, requests, wake-ups.
//!
//! Each call takes effect at once, at the virtual time of the last step, so that a fault can occur
//! between any two events. Faults, requests and wake-ups are events of the trace. A call returns
//! `false` if it changed nothing, for example because the node is already dead or does not exist.
//!
//! Not here: the times and targets of faults, which a plan decides.

use squall_raft::process::{Boot, Lane, Process};
use squall_raft::types::{BootNumber, NodeId};

use super::event::{Observer, WorldEvent};
use super::node::{Call, Packet};
use super::origin::Origin;
use super::settings::{ClientId, RequestHandle, Status};
use super::{Field, World};
use crate::clock::{Clock, RATE_PPM_MAX, RATE_PPM_MIN};
use crate::disk::mount::Note;
use crate::disk::{Disk, DiskFault, DiskWeather, FaultOutcome};
use crate::entropy::v1::{between, mix};
use crate::events::What;
use crate::network::{Link, LinkWeather, Passage};

/// The range of a boot's first clock time. It is drawn per boot, so that a time of one boot has no
/// meaning in another.
pub(crate) const CLOCK_ORIGIN_NS: (u64, u64) = (1_000_000_000, 1 << 44);

impl<P: Process> World<P> {
    /// Starts a node's process with the present content of its disk. The node must be down.
    pub fn start(&mut self, node: NodeId, observer: &mut impl Observer<P>) -> bool {
        let Some(at) = self.position(node).filter(|at| self.nodes[*at].status() == Status::Down)
        else {
            return false;
        };
        let boot = self.next_boot(at);
        self.trace.emit_slowly(self.now_ns, observer, WorldEvent::Booted { node, boot });
        let config = self.nodes[at].config.clone();
        let origin = Origin { node: node.0, at_ns: self.now_ns }.enter();
        self.nodes[at].process = Some(P::boot(config, boot, &mut self.effects));
        drop(origin);
        self.carry_out(at, observer);
        self.arm(at);
        true
    }

    fn next_boot(&mut self, at: usize) -> Boot {
        let node = &mut self.nodes[at];
        node.boot = BootNumber(node.boot.0 + 1);
        node.device.begin_boot(node.boot.0);
        let draw =
            |field: Field| mix(self.boot_key, node.id.0, u64::from(node.boot.0), 0, field as u64);
        let origin_ns = between(draw(Field::ClockOrigin), CLOCK_ORIGIN_NS.0, CLOCK_ORIGIN_NS.1);
        let origin_ns = origin_ns.saturating_add(node.clock_offset_ns);
        node.clock = Clock::new(self.now_ns, origin_ns, node.clock.rate_ppm());
        Boot {
            now: node.clock.local(self.now_ns),
            entropy: draw(Field::BootEntropy),
            number: node.boot,
        }
    }

    /// Gives a node another configuration from its next start on, for example another version.
    pub fn reconfigure(
        &mut self,
        node: NodeId,
        config: P::Config,
        observer: &mut impl Observer<P>,
    ) -> bool {
        let Some(at) = self.position(node) else { return false };
        self.nodes[at].config = config;
        self.trace.emit_slowly(self.now_ns, observer, WorldEvent::Reconfigured { node });
        true
    }

    /// Kills a process. Its writes stay in the page cache. A drawn part of its disk operations in
    /// flight is still executed.
    pub fn kill(&mut self, node: NodeId, observer: &mut impl Observer<P>) -> bool {
        let Some(at) = self.running(node) else { return false };
        let target = &mut self.nodes[at];
        let crash = target.device.crash();
        target.end_boot();
        self.trace.emit_slowly(
            self.now_ns,
            observer,
            WorldEvent::Killed { node, crash, disk: target.device.disk() },
        );
        true
    }

    /// Cuts a node's power: the process ends, and a drawn part of the unsynced changes is lost.
    /// This also works for a node that is down and has unsynced changes.
    pub fn power_loss(&mut self, node: NodeId, observer: &mut impl Observer<P>) -> bool {
        let Some(at) = self.position(node) else { return false };
        let target = &mut self.nodes[at];
        if target.process.is_none() && target.device.disk().unsynced() == 0 {
            return false;
        }
        let crash = target.device.crash();
        let loss = target.device.lose_power();
        target.end_boot();
        self.counters.lost_bytes += loss.lost_bytes;
        let event = WorldEvent::PowerLost { node, crash, loss: &loss, disk: target.device.disk() };
        self.trace.emit_slowly(self.now_ns, observer, event);
        true
    }

    /// Ends a process that asked to halt.
    pub(super) fn halt(
        &mut self,
        at: usize,
        reason: &'static str,
        observer: &mut impl Observer<P>,
    ) {
        let node = &mut self.nodes[at];
        let crash = node.device.crash();
        node.end_boot();
        let event = WorldEvent::Halted { node: node.id, reason, crash, disk: node.device.disk() };
        self.trace.emit_slowly(self.now_ns, observer, event);
    }

    /// Pauses a process. Its clock and its disk continue, and its inputs wait.
    pub fn pause(&mut self, node: NodeId, observer: &mut impl Observer<P>) -> bool {
        let Some(at) = self.running(node).filter(|at| !self.nodes[*at].paused) else {
            return false;
        };
        self.nodes[at].paused = true;
        self.trace.emit_slowly(self.now_ns, observer, WorldEvent::Paused { node });
        true
    }

    /// Resumes a paused process. It receives all waiting inputs in order, and a timer event if its
    /// timer is due.
    pub fn resume(&mut self, node: NodeId, observer: &mut impl Observer<P>) -> bool {
        let Some(at) = self.running(node).filter(|at| self.nodes[*at].paused) else {
            return false;
        };
        self.nodes[at].paused = false;
        let waiting = self.nodes[at].held.len() as u64;
        self.trace.emit_slowly(self.now_ns, observer, WorldEvent::Resumed { node, waiting });
        self.schedule_held(at);
        self.arm(at);
        true
    }

    /// Adds a cut to a directed link, or removes one. Cuts add up: the link works again when all
    /// are removed.
    pub fn set_cut(
        &mut self,
        from: NodeId,
        to: NodeId,
        cut: bool,
        observer: &mut impl Observer<P>,
    ) -> bool {
        let Some(at) = self.link_position(from, to) else { return false };
        let link = &mut self.links[at];
        let changed = link.set_cut(cut);
        if changed {
            self.trace.emit_slowly(
                self.now_ns,
                observer,
                WorldEvent::CutChanged { from, to, cuts: link.cuts() },
            );
        }
        changed
    }

    /// Resets the connections between two running nodes. Messages in flight between them are lost,
    /// in both directions. Later messages do not queue behind them. Inputs that wait at a paused
    /// node have arrived and are kept.
    pub fn reset(&mut self, one: NodeId, other: NodeId, observer: &mut impl Observer<P>) -> bool {
        let (Some(a), Some(b)) = (self.running(one), self.running(other).filter(|_| one != other))
        else {
            return false;
        };
        self.reset_links(a, b, observer);
        true
    }

    /// Resets the links between the nodes at two positions. Links keep their queues while a node is
    /// down.
    fn reset_links(&mut self, a: usize, b: usize, observer: &mut impl Observer<P>) {
        let (one, other) = (self.nodes[a].id, self.nodes[b].id);
        let ways = [a * self.nodes.len() + b, b * self.nodes.len() + a];
        let way = |packet: &Packet<P::Message>| {
            packet.from as usize * self.nodes.len() + packet.to as usize
        };
        let is_lost = |packet: &&Packet<P::Message>| {
            ways.contains(&way(packet)) && !self.links[way(packet)].went_down_with(packet.sent())
        };
        let in_flight = self.packets.values().filter(is_lost).count() as u64;
        let number = self.trace.emit_slowly(
            self.now_ns,
            observer,
            WorldEvent::ConnectionReset { one, other, in_flight },
        );
        for way in ways {
            self.links[way].reset(number);
        }
    }

    /// Shortens delays that reach beyond a time. Connections that would still carry messages or
    /// requests after it are reset. A disk operation that would end after it is rescheduled as if
    /// it began now. Fates that still wait for a message are dropped.
    pub fn cut_short(&mut self, until_ns: u64, observer: &mut impl Observer<P>) {
        self.links.iter_mut().for_each(Link::clear_traps);
        let count = self.nodes.len();
        for at in 0..count {
            for other in at + 1..count {
                let ways = [at * count + other, other * count + at];
                if ways.into_iter().any(|way| self.links[way].is_idle_from_ns() > until_ns) {
                    self.reset_links(at, other, observer);
                }
            }
            if self.nodes[at].disk_event.is_some() && self.nodes[at].disk_due_ns > until_ns {
                self.schedule_disk(at);
            }
        }

        // Late answers do no harm, so the links to clients stay as they are.
        let next = self.trace.events() + 1;
        for links in
            self.client_links.iter_mut().filter(|links| links.to_node.is_idle_from_ns() > until_ns)
        {
            links.to_node.reset(next);
        }
    }

    /// Adds a cut to both links between a client and a node, or removes one.
    pub fn set_client_cut(
        &mut self,
        client: ClientId,
        node: NodeId,
        cut: bool,
        observer: &mut impl Observer<P>,
    ) -> bool {
        let Some(at) = self.client_link_position(client, node) else { return false };
        let links = &mut self.client_links[at];
        let changed = links.to_node.set_cut(cut) && links.to_client.set_cut(cut);
        if changed {
            let event = WorldEvent::ClientCutChanged { client, node, cuts: links.to_node.cuts() };
            self.trace.emit_slowly(self.now_ns, observer, event);
        }
        changed
    }

    /// Changes the weather of a directed link for messages sent from now on.
    pub fn set_link_weather(
        &mut self,
        from: NodeId,
        to: NodeId,
        weather: LinkWeather,
        observer: &mut impl Observer<P>,
    ) -> bool {
        let Some(at) = self.link_position(from, to) else { return false };
        self.links[at].set_weather(weather);
        self.trace.emit_slowly(
            self.now_ns,
            observer,
            WorldEvent::LinkWeatherSet { from, to, weather },
        );
        true
    }

    /// Changes the weather of all links of a client, in both directions, for messages sent from now
    /// on.
    pub fn set_client_weather(
        &mut self,
        client: ClientId,
        weather: LinkWeather,
        observer: &mut impl Observer<P>,
    ) -> bool {
        let nodes = self.nodes.len();
        let Some(mine) = self.client_links.chunks_mut(nodes.max(1)).nth(client.0 as usize) else {
            return false;
        };
        for links in mine {
            links.to_node.set_weather(weather);
            links.to_client.set_weather(weather);
        }
        self.trace.emit_slowly(
            self.now_ns,
            observer,
            WorldEvent::ClientWeatherSet { client, weather },
        );
        true
    }

    /// Changes the speed of a disk from its next operation on. A stall begins or ends at once.
    pub fn set_disk_weather(
        &mut self,
        node: NodeId,
        weather: DiskWeather,
        observer: &mut impl Observer<P>,
    ) -> bool {
        let Some(at) = self.position(node) else { return false };
        let anew = self.nodes[at].device.set_weather(weather);
        self.trace.emit_slowly(self.now_ns, observer, WorldEvent::DiskWeatherSet { node, weather });
        if anew {
            self.schedule_disk(at);
        }
        true
    }

    /// Injects a disk fault under an id, by which [`Self::relieve`] can clear it. A fault that is
    /// not `allowed` is only reported as suppressed. Returns `None` if there is no such node.
    /// [`DiskFault::Wipe`] works only while the node is down.
    pub fn inflict(
        &mut self,
        node: NodeId,
        id: u32,
        fault: DiskFault,
        allowed: bool,
        observer: &mut impl Observer<P>,
    ) -> Option<FaultOutcome> {
        let at = self.position(node)?;
        let target = &mut self.nodes[at];
        let dealt = if !allowed {
            FaultOutcome::Suppressed
        } else if matches!(fault, DiskFault::Wipe | DiskFault::Replace) && target.process.is_some()
        {
            FaultOutcome::Nothing
        } else {
            target.device.inflict(id, fault)
        };
        let event = WorldEvent::DiskFaulted { node, id, fault, dealt, disk: target.device.disk() };
        self.trace.emit_slowly(self.now_ns, observer, event);
        Some(dealt)
    }

    /// Gives a node that is down the files of another disk. False if it runs.
    pub fn put_folder(&mut self, node: NodeId, folder: Disk) -> bool {
        let Some(at) = self.position(node).filter(|at| self.nodes[*at].process.is_none()) else {
            return false;
        };
        self.nodes[at].device.put_folder(folder);
        true
    }

    pub(crate) fn tell_disk(&mut self, node: NodeId, note: Note) {
        if let Some(at) = self.position(node) {
            self.nodes[at].device.take_note(note);
        }
    }

    /// Clears the disk fault with this id.
    pub fn relieve(&mut self, node: NodeId, id: u32, observer: &mut impl Observer<P>) -> bool {
        let Some(at) = self.position(node) else { return false };
        let ended = self.nodes[at].device.relieve(id);
        if ended {
            self.trace.emit_slowly(self.now_ns, observer, WorldEvent::DiskRelieved { node, id });
        }
        ended
    }

    /// Requests [`Step::AtDiskOp`](super::Step::AtDiskOp) once, before the `nth` disk operation of
    /// a node's current boot completes. The request itself is not an event of the trace.
    pub fn break_before_disk_op(&mut self, node: NodeId, nth: Option<u64>) -> bool {
        let Some(at) = self.running(node) else { return false };
        self.nodes[at].device.break_before(nth);
        true
    }

    /// Decides whether a crash before the next completion still executes that disk operation.
    /// Without this call it is drawn.
    pub fn decide_crash(&mut self, node: NodeId, executed: bool) -> bool {
        let Some(at) = self.running(node) else { return false };
        self.nodes[at].device.decide_crash(executed);
        true
    }

    /// Changes the rate of a clock. The rate survives restarts. With 0 the clock stands still.
    /// Other rates outside 800,000 to 1,200,000 ppm are refused.
    pub fn set_clock_rate(
        &mut self,
        node: NodeId,
        rate_ppm: u32,
        observer: &mut impl Observer<P>,
    ) -> bool {
        if rate_ppm > 0 && !(RATE_PPM_MIN..=RATE_PPM_MAX).contains(&rate_ppm) {
            return false;
        }
        let Some(at) = self.position(node) else { return false };
        self.nodes[at].clock.set_rate(self.now_ns, rate_ppm);
        self.trace.emit_slowly(self.now_ns, observer, WorldEvent::ClockRateSet { node, rate_ppm });
        self.rearm(at);
        true
    }

    /// Moves a running node's clock forward. A backward jump would not be monotonic.
    pub fn shift_clock(
        &mut self,
        node: NodeId,
        by_ns: u64,
        observer: &mut impl Observer<P>,
    ) -> bool {
        let Some(at) = self.running(node) else { return false };
        self.nodes[at].clock.shift(self.now_ns, by_ns);
        self.trace.emit_slowly(self.now_ns, observer, WorldEvent::ClockShifted { node, by_ns });
        self.rearm(at);
        true
    }

    /// Sets an offset that is added to the first clock time at each later start.
    pub fn set_clock_offset(
        &mut self,
        node: NodeId,
        offset_ns: u64,
        observer: &mut impl Observer<P>,
    ) -> bool {
        let Some(at) = self.position(node) else { return false };
        self.nodes[at].clock_offset_ns = offset_ns;
        self.trace.emit_slowly(
            self.now_ns,
            observer,
            WorldEvent::ClockOffsetSet { node, offset_ns },
        );
        true
    }

    /// Arms the timer again after a clock change, because the same deadline now has another world
    /// time.
    fn rearm(&mut self, at: usize) {
        self.nodes[at].timer = None;
        if !self.nodes[at].paused {
            self.arm(at);
        }
    }

    /// Sends a message for a node without its process, as the kernel of a machine does.
    pub(crate) fn send_for(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: P::Message,
        observer: &mut impl Observer<P>,
    ) {
        if let Some(at) = self.position(from) {
            self.send(at, to, message, observer);
        }
    }

    /// Sends a client's request to a node. Answers come back as
    /// [`Step::Reply`](super::Step::Reply): none, one, or several.
    pub fn request(
        &mut self,
        client: ClientId,
        handle: RequestHandle,
        to: NodeId,
        request: P::Request,
        observer: &mut impl Observer<P>,
    ) -> bool {
        let Some(at) = self.client_link_position(client, to) else { return false };
        self.counters.requests += 1;
        let Passage { fate, due_ns, tie, copy_due_ns } =
            self.client_links[at].to_node.send(self.now_ns, Lane::Control);
        let event = WorldEvent::Requested { client, handle, to, request: &request, fate, due_ns };
        let sent = self.trace.emit(self.now_ns, observer, event);
        if !fate.arrives() {
            return true;
        }

        let node = at % self.nodes.len();
        if let Some(copy_due_ns) = copy_due_ns {
            let call = Call { client, handle, node, sent, copy: true, body: request.clone() };
            self.queue.push(copy_due_ns, tie, What::Request(self.requests.insert(call)));
        }

        let call = Call { client, handle, node, sent, copy: false, body: request };
        self.queue.push(due_ns, tie, What::Request(self.requests.insert(call)));
        true
    }

    /// Requests [`Step::External`](super::Step::External) at a time, or at once if that time has
    /// passed.
    pub fn wake_at(&mut self, at_ns: u64, token: u64, observer: &mut impl Observer<P>) {
        let at_ns = at_ns.max(self.now_ns);
        self.trace.emit(self.now_ns, observer, WorldEvent::WakeSet { at_ns, token });
        let tie = mix(self.tie_key, token, at_ns, 0, Field::WakeTie as u64);
        let slot = self.wakes.insert(token);
        self.queue.push(at_ns, tie, What::Wake(slot));
    }

    fn running(&self, node: NodeId) -> Option<usize> {
        self.position(node).filter(|at| self.nodes[*at].process.is_some())
    }
}
