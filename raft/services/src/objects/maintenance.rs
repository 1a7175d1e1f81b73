//! The work of each member for its [room](super::room): it measures its volume, reports a lack of
//! room, and frees some.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_raft::server::env::Env;
use squall_raft::status::ProblemKind;
use squall_raft::{Consistency, Failure, Raft};
use tokio::sync::Notify;

use super::limits::{ITEM_BYTES, TXN_BYTES_MAX};
use super::room::{Level, Room, State};
use super::{Command, Objects, Revision, Usage};
use crate::peers::Peers;

/// The least and the most time between two measurements.
const ROUND_NS: (u64, u64) = (2_000_000, 500_000_000);

/// The least and the most pause after a snapshot. It doubles while snapshots do not end a shortage
/// and the state keeps its size.
const REST_NS: (u64, u64) = (10_000_000, 300_000_000_000);

/// A leader that stays full for this long transfers leadership. A snapshot often makes room sooner.
const TRANSFER_AFTER_NS: u64 = 200_000_000;

/// The pause after a transfer. Commands wait during each attempt.
const TRANSFER_PAUSE_NS: u64 = 4_000_000_000;

/// An item takes at most this many bytes in a snapshot, beside its key and its value.
const SAVED_ITEM_BYTES: u64 = 64;

pub(super) async fn tend<E: Env>(raft: Raft<Objects, E>) {
    let Some(room) = raft.space::<Room>().filter(|room| room.level().is_some()) else { return };
    let maintenance =
        Maintenance { raft: &raft, room, needs_snapshot: Notify::new(), is_full: Notify::new() };
    tokio::join!(
        biased;
        maintenance.keep_measuring(),
        maintenance.take_snapshots(),
        maintenance.transfer_leadership()
    );
}

struct Maintenance<'a, E: Env> {
    raft: &'a Raft<Objects, E>,
    room: &'a Room,
    needs_snapshot: Notify,
    is_full: Notify,
}

impl<E: Env> Maintenance<'_, E> {
    async fn pause(&self, span_ns: u64) {
        self.raft.env().sleep_until(self.raft.env().now().plus_ns(span_ns)).await;
    }

    async fn keep_measuring(&self) {
        let (mut peers, mut deletion) = (Peers(BTreeMap::new()), None);
        while let Ok(client) = self.raft.client() {
            peers.follow(client, &self.raft.status(), &self.room.budget);
            // The next round repeats whatever has failed.
            if let Some((level, usage)) = self.measure().await {
                self.act_on(&level);
                drop(self.compact_deletion(&level, &usage, &mut deletion).await);
            }
            tokio::select! {
                biased;
                () = self.room.runs_low.notified() => self.pause(ROUND_NS.0).await,
                () = self.pause(ROUND_NS.1) => {}
            }
        }
    }

    async fn measure(&self) -> Option<(Level, Usage)> {
        let (before, disk) = (self.room.level()?, self.raft.env().disk_usage().await?);
        let Ok(usage) = self.raft.read_with(Consistency::Local, Objects::usage).await else {
            // A witness has no state, but its log needs room.
            self.room.note(&before, disk, State { bytes: disk.snapshot, needs_revision: false });
            return None;
        };
        let state = State {
            bytes: usage.bytes + usage.history_bytes - usage.keys * (ITEM_BYTES - SAVED_ITEM_BYTES),
            needs_revision: usage.oldest == usage.revision && usage.history_bytes > TXN_BYTES_MAX,
        };
        Some((self.room.note(&before, disk, state), usage))
    }

    fn act_on(&self, level: &Level) {
        if level.needs_snapshot() {
            self.needs_snapshot.notify_waiters();
        }
        if level.credit() == 0 {
            self.is_full.notify_waiters();
        }
        let problem = (level.credit() == 0).then(|| {
            format!(
                "node {} has no room for more data, so it refuses puts as a leader, and may lag as \
                 a follower; keys and history may take a third of its volume; lower `set_history`, \
                 delete keys and compact, or enlarge the volume",
                self.raft.id()
            )
        });
        self.raft.report(ProblemKind::Space, problem);
    }

    /// No compaction reaches the deletions of the newest revision. A full member completes it as
    /// soon as there is a later one.
    async fn compact_deletion(
        &self,
        level: &Level,
        usage: &Usage,
        deletion: &mut Option<Revision>,
    ) -> Result<(), Failure> {
        if level.state.needs_revision {
            *deletion = Some(usage.revision);
        } else if *deletion == Some(usage.oldest) && level.credit() == 0 {
            self.raft.apply(Command::Compact(usage.oldest.next())).await?;
        }
        Ok(())
    }

    async fn take_snapshots(&self) {
        let (raft, mut rest_ns) = (self.raft.within(Duration::MAX), REST_NS.0);
        loop {
            self.needs_snapshot.notified().await;
            // A snapshot needs a new entry. The last one may have left the log to a follower that
            // has caught up since.
            let status = raft.status();
            if status.snapshot.index >= status.applied_index {
                drop(self.raft.apply(Command::Usage).await);
            }
            drop(raft.snapshot().await);

            let (until, state) = (
                raft.env().now().plus_ns(rest_ns),
                self.room.level().map(|level| level.state.bytes),
            );
            let is_stuck = || {
                self.room
                    .level()
                    .is_some_and(|it| it.needs_snapshot() && Some(it.state.bytes) == state)
            };
            self.room.runs_low.notify_one();
            self.pause(REST_NS.0).await;
            while is_stuck() && raft.env().now() < until {
                self.pause(rest_ns.min(ROUND_NS.1)).await;
            }
            rest_ns = if is_stuck() { (2 * rest_ns).min(REST_NS.1) } else { REST_NS.0 };
        }
    }

    async fn transfer_leadership(&self) {
        loop {
            self.is_full.notified().await;
            self.pause(TRANSFER_AFTER_NS).await;
            let stays_full = self.room.level().is_some_and(|level| level.credit() == 0);
            if let Some(successor) = self
                .room
                .budget
                .successor()
                .filter(|_| stays_full && self.raft.status().is_leader())
            {
                drop(self.raft.hand_over_to(successor).await);
                self.pause(TRANSFER_PAUSE_NS).await;
            }
        }
    }
}
