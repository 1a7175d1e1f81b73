//! The work of each member beside its commands: it makes room, reads all its records again and
//! again, and repairs them.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use squall_raft::server::env::Env;
use squall_raft::status::ProblemKind;
use squall_raft::types::LocalTime;
use squall_raft::{ClusterClient, Consistency, Failure, NodeId, Raft};

use super::machine::REMEDY;
use super::{Answer, Command, CommitLog};
use crate::lock;
use crate::mutants::mutant;
use crate::peers::Peers;

/// The time between two rounds.
const ROUND_NS: u64 = 200_000_000;

/// The time between two checks that the member could restart. A removed file must be noticed within
/// 5 s.
const PROBE_NS: u64 = 4_000_000_000;

/// A round checks one page of records. Commands wait for that, so the next check waits this many
/// times as long.
const SCRUB_REST: u64 = 30;
const SCRUB_REST_NS_MAX: u64 = 30_000_000_000;

/// The time limit of a call to the cluster, and the pause after one that has not helped.
const TIMEOUT_NS: u64 = 2_000_000_000;

/// The result of one look at the state machine.
struct Findings {
    lack_of_room: Option<&'static str>,
    /// `None` if the member has not looked at it.
    damage: Option<Vec<(Range<u64>, String)>>,
    scrubbed: Option<u64>,
    cut: Option<u64>,
}

struct Maintenance<E: Env> {
    raft: Raft<CommitLog, E>,
    peers: Peers<E>,
    /// The offset of the next page to check.
    scrubbed: u64,
    scrubs_at: LocalTime,
    repairs_at: LocalTime,
    transfers_at: LocalTime,
    probes_at: LocalTime,
    /// The reason why the member could not restart.
    obstacle: Option<String>,
}

pub(super) async fn tend<E: Env>(raft: Raft<CommitLog, E>) {
    let (env, raft, now) = (raft.env(), raft.within(Duration::MAX), raft.env().now());
    // This task must hold no part of the disk, because a shutdown does not wait for it.
    let parts = |log: &CommitLog| {
        (Arc::clone(&log.shared.room.budget), Arc::clone(&log.shared.needs_maintenance))
    };
    let (budget, needed) = loop {
        match raft.read_with(Consistency::Local, parts).await {
            Ok(parts) => break parts,
            // A witness may get a state later.
            Err(_) => env.sleep_until(env.now().plus_ns(TIMEOUT_NS)).await,
        }
    };

    let mut maintenance = Maintenance {
        raft,
        peers: Peers(BTreeMap::new()),
        scrubbed: 0,
        scrubs_at: now,
        repairs_at: now,
        transfers_at: now,
        probes_at: now,
        obstacle: None,
    };

    loop {
        if let Ok(own) = maintenance.raft.client() {
            maintenance.peers.follow(own, &maintenance.raft.status(), &budget);
        }
        // The next round repeats whatever has failed.
        if maintenance.round(budget.successor()).await != Ok(true) {
            tokio::select! {
                biased;
                () = needed.notified(), if maintenance.raft.status().is_leader() => {}
                () = env.sleep_until(env.now().plus_ns(ROUND_NS)) => {}
            }
        }
    }
}

impl<E: Env> Maintenance<E> {
    /// Returns whether the next round should follow at once.
    async fn round(&mut self, successor: Option<NodeId>) -> Result<bool, Failure> {
        let limit = self.raft.client()?.pace().limit(Duration::from_nanos(TIMEOUT_NS));
        let (id, now, hasty) = (self.raft.id(), self.raft.env().now(), self.raft.within(limit));
        let (scrubbed, repairs, env) = (
            (now >= self.scrubs_at).then_some(self.scrubbed),
            now >= self.repairs_at,
            hasty.env().clone(),
        );
        let probes = now >= self.probes_at;
        let examine = move |log: &CommitLog| {
            (
                probes.then(|| log.obstacle_to_start()),
                env.now(),
                log.examine(scrubbed, repairs),
                env.now(),
            )
        };

        let (obstacle, began, found, ended) =
            self.raft.read_with(Consistency::Local, examine).await?;
        if let Some(obstacle) = obstacle {
            (self.obstacle, self.probes_at) = (obstacle, now.plus_ns(PROBE_NS));
        }

        if let Some(scrubbed) = found.scrubbed {
            (self.scrubbed, self.scrubs_at) = (
                scrubbed,
                ended.plus_ns(
                    ended
                        .0
                        .saturating_sub(began.0)
                        .saturating_mul(SCRUB_REST)
                        .min(SCRUB_REST_NS_MAX),
                ),
            );
        }

        let remedy = "truncate the log, lower `retain`, or enlarge the volume";
        self.raft.report(
            ProblemKind::Space,
            found.lack_of_room.map(|what| format!("node {id} {what}; {remedy}")),
        );

        let has_repaired =
            if let Some(damage) = found.damage { self.repair(damage).await? } else { false };
        if self.raft.status().is_leader() {
            if let Some(lowest) = found.cut {
                drop(hasty.apply(Command::Truncate(lowest)).await?);
            }
            if let Some(successor) =
                successor.filter(|_| found.lack_of_room.is_some() && now >= self.transfers_at)
            {
                self.transfers_at = now.plus_ns(2 * TIMEOUT_NS);
                hasty.hand_over_to(successor).await?;
            }
        }
        Ok(has_repaired)
    }

    /// Patches damage, and reports it. Returns whether any patch was written.
    async fn repair(&mut self, damage: Vec<(Range<u64>, String)>) -> Result<bool, Failure> {
        let (id, mut has_repaired) = (self.raft.id(), false);
        let mut trouble = None;
        for (offsets, why) in damage.iter().filter(|_| !mutant!(DamageStays)) {
            let (start, count) =
                (offsets.start, usize::try_from(offsets.end - offsets.start).unwrap_or(usize::MAX));
            let Some(records) = read_from(self.peers.reachable(), start, count).await else {
                let end = offsets.end;
                trouble = Some(format!(
                    "{why}; no member that answers has them; if all do answer, joins and backups \
                     need `truncate({end})` first"
                ));
                continue;
            };

            let patch =
                move |log: &CommitLog| lock(&log.records).patch(start, &records, &log.shared.room);
            match self.raft.read_with(Consistency::Local, patch).await? {
                Ok(true) => {
                    tracing::warn!(
                        target: "squall",
                        node = id.0,
                        "repairs records from another member; look at this disk: {why}"
                    );
                    has_repaired = true;
                }
                Ok(false) => {
                    trouble = Some(format!("{why}; it has no room for a repair; {REMEDY}"))
                }
                Err(error) => {
                    trouble = Some(format!("{why}; their repair has failed: {error}; {REMEDY}"))
                }
            }
        }

        let trouble = trouble.or_else(|| Some(format!("{}; it repairs them", damage.first()?.1)));
        let obstacle = self
            .obstacle
            .as_ref()
            .map(|why| format!("node {id} may not be able to restart: {why}"));
        self.raft.report(
            ProblemKind::Damage,
            obstacle.or(trouble.map(|trouble| format!("node {id} has damaged records: {trouble}"))),
        );
        if !has_repaired && !damage.is_empty() {
            self.repairs_at = self.raft.env().now().plus_ns(TIMEOUT_NS);
        }
        Ok(has_repaired)
    }
}

/// Some records from an offset on, from the first member that can read them.
async fn read_from<E: Env>(
    members: Vec<ClusterClient<E>>,
    from: u64,
    records_max: usize,
) -> Option<Vec<Bytes>> {
    for member in members {
        let answer = member
            .read_local::<CommitLog>(Command::Read { from, records_max })
            .await
            .map(|done| done.answer);
        if let Ok(Ok(Answer::Records(records, _))) = answer
            && !records.is_empty()
        {
            return Some(records);
        }
    }
    None
}

impl CommitLog {
    fn examine(&self, scrubbed: Option<u64>, repairs: bool) -> Findings {
        let (records, room, offsets) =
            (&mut *lock(&self.records), &self.shared.room, self.usage().offsets);
        // A full follower cannot get the entry of a truncation, so it goes by the others.
        let lowest = offsets.start.max(room.budget.lowest());
        let swept = if room.is_tight() { self.shared.generations.sweep() } else { Ok(()) };
        self.shared.generations.pins(records.generation).iter().for_each(|pin| pin.note_round());
        if let Err(error) = swept
            .and_then(|()| records.follow_pins())
            .and_then(|()| records.make_room(lowest, room))
        {
            self.fail_at(&error);
        }

        let is_current = offsets == (lowest..records.end());
        room.note_reusable(if is_current {
            self.usage().bytes
        } else {
            records.bytes_from(lowest).unwrap_or(0)
        });

        let from =
            scrubbed.map(|scrubbed| if scrubbed < offsets.end { scrubbed } else { 0 }.max(lowest));
        Findings {
            lack_of_room: room.trouble(),
            scrubbed: from.map(|from| records.scrub(from)),
            damage: repairs.then(|| records.damage(lowest)),
            cut: self.surplus(),
        }
    }
}
