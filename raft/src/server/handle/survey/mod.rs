//! Members ask each other twice a second what they can read, and what their states are.
//!
//! The questions are requests for a status, so the log and the messages of consensus know nothing
//! of them. A state machine of bytes has no survey: it has no versions, and the node compares its
//! digests.
//!
//! Read next: `peers` asks, `levels` and `states` decide, and `board` shows the results to the
//! state machine and the driver.

mod board;
mod levels;
mod peers;
mod states;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};

use tokio::sync::oneshot;

pub(super) use self::board::{Board, Sample, Surveyed};
pub(super) use self::levels::Level;
use self::levels::{agree, lost_learners, obstacles};
use self::peers::Peers;
use self::states::{Findings, Planner};
use super::driver::Read;
use super::start::replacement::long_silence;
use super::untyped::{Hooks, Inner};
use crate::node::request::{Reply, Request};
use crate::observation::Observation;
use crate::process::{DiskOp, DiskReply};
use crate::server::env::Env;
use crate::server::env::tasks::lock;
use crate::server::shared_node::gate::Gate;
use crate::status::{ProblemKind, Status};
use crate::types::LogIndex;

/// The time between two rounds, and the least one while a request waits.
const ROUND_NS: u64 = 500_000_000;
const HURRIED_NS: u64 = 50_000_000;

/// The pause after a sample is this many times as long as that work.
const REST: u64 = 100;

/// The same after a snapshot has failed again, and the least such pause.
const RETRY_REST: u64 = 10;
const RETRY_NS: u64 = 5_000_000_000;

/// The file and the offset of the agreed level. A member must know it after a restart, also while
/// another member is down.
const PLACE: (&str, u64) = (super::record::JOINED, 4);

/// The gate of a member. It lets only the first level pass until the survey knows better.
pub(super) fn gate<E: Env>(hooks: &Hooks<E>, env: E) -> Arc<dyn Gate> {
    let Some(board) = &hooks.board else { return Arc::new(hooks.can_read) };
    lock(&board.facts).agreed = Some(board.used());
    board.clock.get_or_init(|| Box::new(move || env.now()));
    board.surveyed.get_or_init(|| hooks.surveyed);
    board.doubt_members();
    Arc::<Board>::clone(board)
}

/// Begins the survey of a member that has read its disk. The survey ends with the member.
pub(super) async fn begin<E: Env>(inner: Arc<Inner<E>>) {
    let (Ok(_), Some(board)) = (inner.running(), inner.hooks.board.clone()) else { return };
    let env = inner.env.clone();
    let stored = match env
        .disk(DiskOp::Read { file: PLACE.0.into(), offset: PLACE.1, len: Level::BYTES })
        .await
    {
        Ok(DiskReply::Bytes(bytes)) => Level::decode(&bytes),
        _ => None,
    };

    lock(&board.facts).agreed = Some(stored.unwrap_or(Level::FIRST).min(board.own));
    let survey = Survey { inner, board, heard: Mutex::default() };
    env.spawn(async move {
        tokio::select! {
            biased;
            () = survey.inner.hub.closed() => {}
            () = survey.agree_on_level() => {}
            () = survey.store_level(stored) => {}
            () = survey.compare_states() => {}
            () = survey.retry_snapshots() => {}
        }
    });
}

/// Each of its loops may wait for something else: a peer, the disk, or the state machine.
struct Survey<E: Env> {
    inner: Arc<Inner<E>>,
    board: Arc<Board>,
    /// The answers of the last round.
    heard: Mutex<Vec<Status>>,
}

impl<E: Env> Survey<E> {
    fn note(&self, kind: ProblemKind, text: Option<String>) {
        if let Ok(shared) = self.inner.running() {
            shared.note_problem(kind, text);
        }
    }

    async fn agree_on_level(&self) {
        let (Self { inner, board, .. }, mut peers) = (self, Peers(BTreeMap::new()));
        loop {
            let doubts = lock(&board.facts).doubts;
            let own = inner.status();
            let (heard, mut told) =
                peers.ask(&inner.env, &own, board.used().version, inner.scale).await;

            // A member that catches up goes through the members of the past. One that has joined
            // and is alone has all entries.
            let has_all = leader(&own, &heard).map_or(
                inner.has_joined() && told.is_empty() && own.member(own.id).is_some(),
                |leader| leader.members.iter().all(|member| own.member(member.id).is_some()),
            );

            for lost in leader(&own, &heard)
                .into_iter()
                .flat_map(|leader| lost_learners(leader, &heard, long_silence(inner.scale)))
            {
                // The next leader counts the silence anew, and the learner's last version must not
                // lower the level then.
                peers.forget_level(lost);
                told.retain(|other| other.id != lost);
            }

            let level = agree(board.level(), board.own, &told, has_all);
            let wanted = {
                let facts = &mut *lock(&board.facts);
                (facts.agreed, facts.doubts) = (Some(level), facts.doubts - doubts);
                Level::new(board.own.version, facts.wants_second_format)
            };
            let problem = obstacles(wanted, &told, &inner.address)
                .filter(|_| !board.level().covers(wanted))
                .map(|obstacles| {
                    format!(
                        "an upgrade is not finished, so newer commands are refused and newer \
                         snapshots wait: {obstacles}"
                    )
                });

            self.note(ProblemKind::Upgrade, problem.filter(|_| !mutant!(UpgradeUnreported)));
            *lock(&self.heard) = heard;
            inner.pause(HURRIED_NS).await;
            crate::server::env::tasks::within(
                &inner.env,
                ROUND_NS - HURRIED_NS,
                board.hurry.notified(),
            )
            .await;
        }
    }

    /// Any byte in the file says that the member has joined, so the level waits for that.
    async fn store_level(&self, mut stored: Option<Level>) {
        loop {
            let level = self.board.level();
            if stored != Some(level) && self.inner.has_joined() {
                let write = DiskOp::WriteSync {
                    file: PLACE.0.into(),
                    offset: PLACE.1,
                    bytes: level.encode().into(),
                };
                stored = self.inner.env.disk(write).await.ok().map(|_| level);
            }
            self.inner
                .pause(if stored == Some(self.board.own) { ROUND_NS } else { HURRIED_NS })
                .await;
        }
    }

    async fn compare_states(&self) {
        let Self { inner, board, .. } = self;
        let (mut planner, mut findings, mut ordered) =
            (Planner::default(), Findings::default(), None);
        loop {
            inner.pause(ROUND_NS).await;
            self.finish_sample().await;
            let (mut own, heard) = (inner.status(), lock(&self.heard).clone());
            let has_rested = inner.env.now() >= lock(&board.facts).rests_until;

            // A member that is alone has nobody to compare with.
            own.gossip.compare_at = planner
                .next(own.applied_index, has_rested)
                .filter(|_| own.is_leader() && !heard.is_empty());
            lock(&board.facts).compare_at = own.gossip.compare_at;

            let at = leader(&own, &heard).and_then(|leader| leader.gossip.compare_at);
            if let Some(at) = at.filter(|at| ordered.replace(*at) != Some(*at))
                && let Ok(node) = inner.running()
            {
                // A step with quick commands relies on no sample being due among them.
                node.between_steps(&|| board.order_sample(at));
            }
            findings.compare(&own, &heard);
            self.publish(&findings);
            if let Some(at) = board.sample_due().filter(|at| *at <= own.applied_index) {
                self.sample_now(at).await;
                self.finish_sample().await;
            }
        }
    }

    /// Takes the sample of an idle member. A busy one takes it before its next command.
    async fn sample_now(&self, at: LogIndex) {
        let Ok(shared) = self.inner.running() else { return };
        let (_turn, applied, surveyed) =
            (shared.turns().acquire().await, shared.applied(), self.inner.hooks.surveyed);
        let sample: Read = Box::new(move |machine| {
            surveyed(machine).map(|typed| typed.sample(at, applied.index())).and(None)
        });
        if let Ok(lent) = shared.read_in_background(sample) {
            drop(lent.await);
        }
    }

    async fn finish_sample(&self) {
        let Some((at, sample, took_ns)) = lock(&self.board.facts).offered.take() else { return };
        let (env, (tell, finished)) = (self.inner.env.clone(), oneshot::channel());
        self.inner.env.work_apart(move || {
            let (began, fingerprint) = (env.now(), catch_unwind(AssertUnwindSafe(sample)));
            let took_ns = took_ns.saturating_add(env.now().0.saturating_sub(began.0));
            // A state without a fingerprint has no snapshots either, and the status shows that.
            _ = tell.send((
                fingerprint.ok().and_then(Result::ok),
                env.now().plus_ns(took_ns.saturating_mul(REST)),
            ));
        });
        if let Ok((fingerprint, rests_until)) = finished.await {
            let facts = &mut *lock(&self.board.facts);
            (facts.sample, facts.rests_until) =
                (fingerprint.map(|fingerprint| (at, fingerprint)), rests_until);
        }
    }

    /// Shows the findings in the status, and tells observers of each new one.
    fn publish(&self, findings: &Findings) {
        let Ok(shared) = self.inner.running() else { return };
        let before =
            std::mem::replace(&mut lock(&self.board.facts).differing, findings.differing());
        shared.note_problem(ProblemKind::Diverged, findings.problem());
        for (member, index) in
            findings.differing().into_iter().filter(|(member, _)| !before.contains_key(member))
        {
            shared.observe(Observation::ReplicasDiffer { member, index });
        }
    }

    /// Repeats a snapshot that has failed or has waited, so that the problem ends with its cause.
    async fn retry_snapshots(&self) {
        let Self { inner, board, .. } = self;
        loop {
            inner.pause(ROUND_NS).await;
            let status = inner.status();
            let has_failed =
                status.problems.iter().any(|problem| problem.kind == ProblemKind::Snapshot);
            if !has_failed
                || status.snapshot_bytes_done.is_some()
                || board.level().version < board.own.version
            {
                continue;
            }
            let (began, Ok(shared)) = (inner.env.now(), inner.running()) else { return };

            if let Reply::NothingNew { .. } = Arc::clone(&shared).call(Request::Snapshot).await {
                shared.note_problem(ProblemKind::Snapshot, None);
            }
            drop(shared);
            inner
                .pause(
                    inner
                        .env
                        .now()
                        .0
                        .saturating_sub(began.0)
                        .saturating_mul(RETRY_REST)
                        .max(RETRY_NS),
                )
                .await;
        }
    }
}

/// The status of the leader of the latest term, if it is among these.
fn leader<'a>(own: &'a Status, heard: &'a [Status]) -> Option<&'a Status> {
    heard
        .iter()
        .chain([own])
        .max_by_key(|status| (status.term, status.is_leader()))
        .filter(|status| status.is_leader())
}
