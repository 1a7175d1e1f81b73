//! Exports: snapshots in memory, for backups while an upgrade keeps a member from writing a
//! snapshot.
//!
//! No follower gets an export, and the folder stays readable for the older program. A client orders
//! one by reading the snapshot of term 0 and the index that it needs. The response is `Busy` at
//! first, and then the header. The export is read like a snapshot.
//!
//! Not here: the choice of the member (`handle/backup/source.rs`).

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::oneshot;

use super::SharedNode;
use super::gate::Gate;
use crate::applier::snapshot::Saving;
use crate::applier::{Applier, StateMachine};
use crate::node::request::{Refused, Reply};
use crate::server::env::Env;
use crate::server::env::tasks::lock;
use crate::store::snapshot::{SnapshotHeader, put_record};
use crate::types::{LocalTime, LogId, LogIndex, Term};

/// The maximum number of exports. Each has a copy of the encoded state, so further backups wait.
const EXPORTS_MAX: usize = 3;

/// An export stays for this time after its last read.
const IDLE_NS: u64 = 60_000_000_000;

/// The exports of a member.
#[derive(Debug, Default)]
pub(in crate::server) struct Exports {
    ready: Vec<Export>,
    is_in_flight: bool,
    /// The applied index at the last failure.
    failed_at: Option<LogIndex>,
}

#[derive(Debug)]
struct Export {
    header: SnapshotHeader,
    bytes: Bytes,
    read_at: LocalTime,
    /// The number of backups that have begun with it, and have not reached its end.
    readers: usize,
}

impl<S: StateMachine + Send + 'static, E: Env> SharedNode<S, E> {
    /// Responds to a read of a snapshot, if it concerns an export.
    pub(in crate::server) fn read_export(
        &self,
        last: LogId,
        offset: u64,
        len: u64,
    ) -> Option<Reply> {
        let exports = &mut *lock(&self.profile.exports);
        if last.term == Term(0) && self.profile.gate.is_some() {
            return self.order_export(exports, last.index);
        }
        let export = exports.ready.iter_mut().find(|export| export.header.last == last)?;
        let total = export.bytes.len();
        let [from, to] = [offset, offset.saturating_add(len)]
            .map(|at| usize::try_from(at).map_or(total, |at| at.min(total)));
        (export.read_at, export.readers) =
            (self.env.now(), export.readers.saturating_sub((to == total).into()));
        Some(Reply::SnapshotBytes(export.bytes.slice(from..to)))
    }

    fn order_export(&self, exports: &mut Exports, least: LogIndex) -> Option<Reply> {
        if let Some(export) =
            exports.ready.iter_mut().find(|export| export.header.last.index >= least)
        {
            (export.read_at, export.readers) = (self.env.now(), export.readers + 1);
            return Some(Reply::SnapshotBytes(export.header.encode().into()));
        }
        if exports.failed_at >= Some(least) {
            return Some(Reply::Refused(Refused::NoSnapshot));
        }

        // The last piece of a finished export may be lost and read again, so that one goes only for
        // lack of room.
        if exports.ready.len() == EXPORTS_MAX
            && let Some(finished) = exports.ready.iter().position(|export| export.readers == 0)
        {
            exports.ready.remove(finished);
        }
        if !exports.is_in_flight
            && exports.ready.len() < EXPORTS_MAX
            && self.applied.index() >= least
        {
            self.env.spawn(self.this.upgrade()?.keep_export());
            exports.is_in_flight = true;
        }
        Some(Reply::Refused(Refused::Busy))
    }

    /// Makes an export, and keeps it until it is idle.
    async fn keep_export(self: Arc<Self>) {
        let (applied, made) = (self.applied.index(), self.make_export().await);
        let last = {
            let exports = &mut *lock(&self.profile.exports);
            (exports.is_in_flight, exports.failed_at) = (false, made.is_none().then_some(applied));
            let Some(export) = made else { return };
            exports.ready.push_mut(Export { read_at: self.env.now(), ..export }).header.last
        };

        // A shutdown waits for the node's last owner.
        let (node, env, pause_ns) = (self.this.clone(), self.env.clone(), self.profile.scale.0);
        drop(self);
        while node.upgrade().is_some_and(|node| node.retains_export(last)) {
            env.sleep_until(env.now().plus_ns(pause_ns)).await;
        }
    }

    /// Removes the idle exports, and returns whether this one is left.
    fn retains_export(&self, last: LogId) -> bool {
        let idle_ns = self.profile.scale.ns(IDLE_NS);
        let ready = &mut lock(&self.profile.exports).ready;
        ready.retain(|export| export.read_at.is_within_ns(idle_ns, self.env.now()));
        ready.iter().any(|export| export.header.last == last)
    }

    async fn make_export(&self) -> Option<Export> {
        let begin = |applier: &Applier<S>, gate: Arc<dyn Gate>| {
            if gate.prepare_export(applier.machine()) { Saving::begin(applier) } else { None }
        };
        let turn = self.turns.acquire().await;
        let (index, saving) =
            self.read_applier(self.profile.gate.clone()?, begin).ok()?.await.ok()?;
        drop(turn);

        let (mut saving, header) = (saving.ok()??, self.look(|node| node.header_at(index))?);
        let (send, made) = oneshot::channel();
        self.env.work_apart(move || {
            let mut bytes = Vec::new();
            put_record(&header.encode(), &mut bytes);
            while let Some(part) = saving.next_part() {
                put_record(&part, &mut bytes);
            }
            if !saving.has_failed() {
                drop(send.send(Export {
                    header,
                    bytes: bytes.into(),
                    read_at: LocalTime(0),
                    readers: 0,
                }));
            }
        });
        made.await.ok()
    }
}
