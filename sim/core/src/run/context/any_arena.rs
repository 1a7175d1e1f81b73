//! The part of [`Arena`] that a context needs, as a trait object. So a system's hooks are compiled
//! once for all arenas.
//!
//! Each method calls the one of [`Arena`] with the same name. Not here: steps, for which a run
//! keeps the arena's type.

use squall_raft::process::Process;
use squall_raft::types::{LocalTime, NodeId};

use crate::arena::Arena;
use crate::disk::mount::Note;
use crate::disk::{Disk, DiskFault, DiskWeather, FaultOutcome};
use crate::run::Both;
use crate::world::{ClientId, Nodes, Observer, RequestHandle, Status};

type Change<'a, P> = Box<dyn FnOnce(&mut <P as Process>::Config) + 'a>;

/// Any arena of the processes `P`, observed by the judge `J`.
pub(super) trait AnyArena<P: Process, J>: Nodes<P> {
    fn now(&self) -> u64;
    fn events(&self) -> u64;
    fn status(&self, node: NodeId) -> Option<Status>;
    fn local_now(&self, node: NodeId) -> Option<LocalTime>;
    fn take_persisted(&self, node: NodeId) -> Option<P>;
    fn with_process(&self, node: NodeId, look: &mut dyn FnMut(&P));
    fn with_disk(&self, node: NodeId, look: &mut dyn FnMut(&Disk));
    fn start(&mut self, node: NodeId, both: &mut Both<'_, P, J>);
    fn kill(&mut self, node: NodeId, both: &mut Both<'_, P, J>);
    fn reconfigure(&mut self, node: NodeId, change: Change<'_, P>, both: &mut Both<'_, P, J>);
    fn set_clock_rate(&mut self, node: NodeId, rate_ppm: u32, both: &mut Both<'_, P, J>);
    fn set_disk_weather(&mut self, node: NodeId, weather: DiskWeather, both: &mut Both<'_, P, J>);
    fn inflict(
        &mut self,
        node: NodeId,
        id: u32,
        fault: DiskFault,
        allowed: bool,
        both: &mut Both<'_, P, J>,
    ) -> Option<FaultOutcome>;
    fn put_folder(&mut self, node: NodeId, folder: Disk);
    fn tell_disk(&mut self, node: NodeId, note: Note);
    fn break_before_disk_op(&mut self, node: NodeId, nth: Option<u64>);
    fn request(
        &mut self,
        client: ClientId,
        handle: RequestHandle,
        to: NodeId,
        request: P::Request,
        both: &mut Both<'_, P, J>,
    );
    fn wake_at(&mut self, at_ns: u64, token: u64, both: &mut Both<'_, P, J>);
    fn send_for(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: P::Message,
        both: &mut Both<'_, P, J>,
    );
    fn came_to_rest(&mut self);
}

impl<P: Process, J: Observer<P>, A: Arena<P>> AnyArena<P, J> for A {
    fn now(&self) -> u64 {
        Arena::now(self)
    }

    fn events(&self) -> u64 {
        Arena::events(self)
    }

    fn status(&self, node: NodeId) -> Option<Status> {
        Arena::status(self, node)
    }

    fn local_now(&self, node: NodeId) -> Option<LocalTime> {
        Arena::local_now(self, node)
    }

    fn take_persisted(&self, node: NodeId) -> Option<P> {
        Arena::take_persisted(self, node)
    }

    fn with_process(&self, node: NodeId, look: &mut dyn FnMut(&P)) {
        Arena::with_process(self, node, look);
    }

    fn with_disk(&self, node: NodeId, look: &mut dyn FnMut(&Disk)) {
        Arena::with_disk(self, node, look);
    }

    fn start(&mut self, node: NodeId, both: &mut Both<'_, P, J>) {
        Arena::start(self, node, both);
    }

    fn kill(&mut self, node: NodeId, both: &mut Both<'_, P, J>) {
        Arena::kill(self, node, both);
    }

    fn reconfigure(&mut self, node: NodeId, change: Change<'_, P>, both: &mut Both<'_, P, J>) {
        Arena::reconfigure(self, node, change, both);
    }

    fn set_clock_rate(&mut self, node: NodeId, rate_ppm: u32, both: &mut Both<'_, P, J>) {
        Arena::set_clock_rate(self, node, rate_ppm, both);
    }

    fn set_disk_weather(&mut self, node: NodeId, weather: DiskWeather, both: &mut Both<'_, P, J>) {
        Arena::set_disk_weather(self, node, weather, both);
    }

    fn inflict(
        &mut self,
        node: NodeId,
        id: u32,
        fault: DiskFault,
        allowed: bool,
        both: &mut Both<'_, P, J>,
    ) -> Option<FaultOutcome> {
        Arena::inflict(self, node, id, fault, allowed, both)
    }

    fn put_folder(&mut self, node: NodeId, folder: Disk) {
        Arena::put_folder(self, node, folder);
    }

    fn tell_disk(&mut self, node: NodeId, note: Note) {
        Arena::tell_disk(self, node, note);
    }

    fn break_before_disk_op(&mut self, node: NodeId, nth: Option<u64>) {
        Arena::break_before_disk_op(self, node, nth);
    }

    fn request(
        &mut self,
        client: ClientId,
        handle: RequestHandle,
        to: NodeId,
        request: P::Request,
        both: &mut Both<'_, P, J>,
    ) {
        Arena::request(self, client, handle, to, request, both);
    }

    fn wake_at(&mut self, at_ns: u64, token: u64, both: &mut Both<'_, P, J>) {
        Arena::wake_at(self, at_ns, token, both);
    }

    fn send_for(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: P::Message,
        both: &mut Both<'_, P, J>,
    ) {
        Arena::send_for(self, from, to, message, both);
    }

    fn came_to_rest(&mut self) {
        Arena::came_to_rest(self);
    }
}
