//! The discrete-event world as an arena. It supports every fault of a plan, and it has no real
//! connections.
//!
//! Each method calls the method of [`World`] with the same name, which has the full documentation.

use std::collections::BTreeMap;

use squall_checkers::violation::Need;
use squall_raft::process::Process;
use squall_raft::types::{LocalTime, NodeId};

use super::{Arena, Traffic};
use crate::disk::mount::Note;
use crate::disk::{Disk, DiskFault, DiskWeather, FaultOutcome};
use crate::entropy::Entropy;
use crate::network::{LinkFaults, LinkWeather, Trap};
use crate::scenario::Capability;
use crate::world::{ClientId, Counters, Observer, RequestHandle, Settings, Status, Step, World};

pub(super) const PROVIDES: &[Need] =
    &[Need::GlobalOrder, Need::GhostDisks, Need::NodeOrder, Need::ClientHistory];

impl<P: Process> Arena<P> for World<P> {
    const PROVIDES: &'static [Need] = PROVIDES;
    const CANNOT: &'static [Capability] = &[];

    fn new(entropy: Entropy, nodes: Vec<(NodeId, P::Config)>, settings: Settings) -> Self {
        Self::new(entropy, nodes, settings)
    }

    #[inline]
    fn step(&mut self, observer: &mut impl Observer<P>) -> Step<P::Reply> {
        self.step(observer)
    }

    fn measure(&mut self, payload_bytes: fn(&P::Message) -> u64) {
        self.measure(payload_bytes);
    }

    #[inline]
    fn now(&self) -> u64 {
        self.now()
    }

    #[inline]
    fn events(&self) -> u64 {
        self.events()
    }

    fn hash(&self) -> u64 {
        self.hash()
    }

    fn blocks(&self) -> Vec<u64> {
        self.blocks().iter().copied().collect()
    }

    fn counters(&self) -> Counters {
        *self.counters()
    }

    fn traffic(&self) -> Traffic {
        Traffic::default()
    }

    fn inexpressible(&self) -> BTreeMap<&'static str, u64> {
        BTreeMap::new()
    }

    fn node_ids(&self) -> impl Iterator<Item = NodeId> {
        self.nodes()
    }

    #[inline]
    fn with_process<R>(&self, node: NodeId, look: impl FnOnce(&P) -> R) -> Option<R> {
        self.process(node).map(look)
    }

    fn status(&self, node: NodeId) -> Option<Status> {
        self.status(node)
    }

    fn local_now(&self, node: NodeId) -> Option<LocalTime> {
        self.local_now(node)
    }

    fn reconfigure(
        &mut self,
        node: NodeId,
        change: impl FnOnce(&mut P::Config),
        observer: &mut impl Observer<P>,
    ) -> bool {
        let Some(mut config) = self.config(node).cloned() else { return false };
        change(&mut config);
        self.reconfigure(node, config, observer)
    }

    fn start(&mut self, node: NodeId, observer: &mut impl Observer<P>) -> bool {
        self.start(node, observer)
    }

    fn kill(&mut self, node: NodeId, observer: &mut impl Observer<P>) -> bool {
        self.kill(node, observer)
    }

    fn power_loss(&mut self, node: NodeId, observer: &mut impl Observer<P>) -> bool {
        self.power_loss(node, observer)
    }

    fn pause(&mut self, node: NodeId, observer: &mut impl Observer<P>) -> bool {
        self.pause(node, observer)
    }

    fn resume(&mut self, node: NodeId, observer: &mut impl Observer<P>) -> bool {
        self.resume(node, observer)
    }

    fn set_cut(
        &mut self,
        from: NodeId,
        to: NodeId,
        cut: bool,
        observer: &mut impl Observer<P>,
    ) -> bool {
        self.set_cut(from, to, cut, observer)
    }

    fn reset(&mut self, one: NodeId, other: NodeId, observer: &mut impl Observer<P>) -> bool {
        self.reset(one, other, observer)
    }

    fn set_link_weather(
        &mut self,
        from: NodeId,
        to: NodeId,
        weather: LinkWeather,
        observer: &mut impl Observer<P>,
    ) -> bool {
        self.set_link_weather(from, to, weather, observer)
    }

    fn set_link_faults(
        &mut self,
        from: NodeId,
        to: NodeId,
        faults: LinkFaults,
        observer: &mut impl Observer<P>,
    ) -> bool {
        self.set_link_faults(from, to, faults, observer)
    }

    fn add_trap(&mut self, from: NodeId, to: NodeId, trap: Trap) {
        self.add_trap(from, to, trap);
    }

    fn send_for(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: P::Message,
        observer: &mut impl Observer<P>,
    ) {
        self.send_for(from, to, message, observer);
    }

    fn reseed(&mut self, entropy: Entropy) {
        self.reseed(entropy);
    }

    fn set_client_weather(
        &mut self,
        client: ClientId,
        weather: LinkWeather,
        observer: &mut impl Observer<P>,
    ) -> bool {
        self.set_client_weather(client, weather, observer)
    }

    fn cut_short(&mut self, until_ns: u64, observer: &mut impl Observer<P>) {
        self.cut_short(until_ns, observer);
    }

    fn set_disk_weather(
        &mut self,
        node: NodeId,
        weather: DiskWeather,
        observer: &mut impl Observer<P>,
    ) -> bool {
        self.set_disk_weather(node, weather, observer)
    }

    fn inflict(
        &mut self,
        node: NodeId,
        id: u32,
        fault: DiskFault,
        allowed: bool,
        observer: &mut impl Observer<P>,
    ) -> Option<FaultOutcome> {
        self.inflict(node, id, fault, allowed, observer)
    }

    fn relieve(&mut self, node: NodeId, id: u32, observer: &mut impl Observer<P>) -> bool {
        self.relieve(node, id, observer)
    }

    fn put_folder(&mut self, node: NodeId, folder: Disk) -> bool {
        Self::put_folder(self, node, folder)
    }

    fn tell_disk(&mut self, node: NodeId, note: Note) {
        Self::tell_disk(self, node, note);
    }

    fn with_disk<R>(&self, node: NodeId, look: impl FnOnce(&Disk) -> R) -> Option<R> {
        self.disk(node).map(look)
    }

    fn break_before_disk_op(&mut self, node: NodeId, nth: Option<u64>) -> bool {
        self.break_before_disk_op(node, nth)
    }

    fn decide_crash(&mut self, node: NodeId, executed: bool) -> bool {
        self.decide_crash(node, executed)
    }

    fn set_clock_rate(
        &mut self,
        node: NodeId,
        rate_ppm: u32,
        observer: &mut impl Observer<P>,
    ) -> bool {
        self.set_clock_rate(node, rate_ppm, observer)
    }

    fn shift_clock(&mut self, node: NodeId, by_ns: u64, observer: &mut impl Observer<P>) -> bool {
        self.shift_clock(node, by_ns, observer)
    }

    fn set_clock_offset(
        &mut self,
        node: NodeId,
        offset_ns: u64,
        observer: &mut impl Observer<P>,
    ) -> bool {
        self.set_clock_offset(node, offset_ns, observer)
    }

    #[inline]
    fn request(
        &mut self,
        client: ClientId,
        handle: RequestHandle,
        to: NodeId,
        request: P::Request,
        observer: &mut impl Observer<P>,
    ) -> bool {
        self.request(client, handle, to, request, observer)
    }

    #[inline]
    fn wake_at(&mut self, at_ns: u64, token: u64, observer: &mut impl Observer<P>) {
        self.wake_at(at_ns, token, observer);
    }
}
