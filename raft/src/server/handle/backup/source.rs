//! Gets a snapshot for a backup: from the leader, or else from another member that has applied as
//! much.
//!
//! A member refuses a snapshot during an upgrade, and if its state cannot be decoded again. Older
//! releases do not check a large state. So they are asked last, and not at all if another member
//! may have found the state unreadable. If only an upgrade is in the way, a member exports its
//! state without writing a snapshot (`shared_node/exports.rs`).
//!
//! Not here: the bytes of a backup ([`crate::server::handle::backup`]).

use std::time::Duration;

use crate::node::request::Refused;
use crate::server::cluster::{ClusterClient, Failure};
use crate::server::env::Env;
use crate::server::env::tasks::Boxed;
use crate::server::handle::progress_timeout::{ProgressTimeout, is_at_work};
use crate::status::{Kind, ProblemKind, Status};
use crate::store::snapshot::SnapshotHeader;
use crate::types::{LogId, LogIndex, NodeId};

/// The time between two looks at a member's progress.
const LOOK_NS: u64 = 100_000_000;

/// The pause before a state machine of bytes is asked again.
const REPAIR_NS: u64 = 1_000_000_000;

const NO_SNAPSHOT: Failure = Failure::Refused(Refused::NoSnapshot);

impl<E: Env> ClusterClient<E> {
    /// The status of a member whose snapshot has every command that was answered before this call.
    #[inline(never)]
    pub(in crate::server::handle) fn snapshot_for_backup(
        &self,
    ) -> Boxed<'_, Result<Status, Failure>> {
        Box::pin(async move {
            let leader = self.leader_after_its_work().await?;
            let mut members =
                Vec::from_iter(leader.members.iter().filter(|member| member.kind != Kind::Witness));
            let odd = self.outvoted(&leader, members.len()).await;
            members.retain(|member| !odd.contains(&member.id));
            members.sort_by_key(|member| (member.id != leader.id, member.lag));
            let (mut first_failure, mut unchecked, mut is_in_doubt) = (None, Vec::new(), false);
            let mut upgraded = Vec::new();
            for member in members {
                let status = if member.id == leader.id {
                    Ok(leader.clone())
                } else {
                    self.status(member.id).await
                };
                let Some(status) = status.ok().filter(|status| status.role.is_some()) else {
                    continue;
                };
                if !checks_snapshots(&status) {
                    unchecked.push(member.id);
                    continue;
                }
                if mutant!(StaleBackup) && status.snapshot.index > LogIndex(0) {
                    return Ok(status);
                }
                let mut taken = self.snapshot_including(member.id, leader.applied_index).await;
                // A state machine with files may have come upon damage, which it repairs from the
                // others.
                if status.version.is_none() && taken.as_ref().err() == Some(&NO_SNAPSHOT) {
                    self.env().sleep_until(self.env().now().plus_ns(REPAIR_NS)).await;
                    taken = self.snapshot_including(member.id, leader.applied_index).await;
                }
                match taken {
                    Ok(status) => return Ok(status),
                    Err(failure) => {
                        upgraded.extend(
                            (failure == NO_SNAPSHOT && is_held_by_upgrade(&status))
                                .then_some(member.id),
                        );
                        is_in_doubt |= may_be_unreadable(&status, &failure);
                        first_failure.get_or_insert(failure);
                    }
                }
            }
            for node in unchecked.into_iter().filter(|_| !is_in_doubt) {
                match self.snapshot_including(node, leader.applied_index).await {
                    Ok(status) => return Ok(status),
                    Err(failure) => first_failure.get_or_insert(failure),
                };
            }
            // Exports come last, because the older program cannot restore them.
            for node in upgraded {
                match self.export_including(node, leader.applied_index).await {
                    Ok(status) => return Ok(status),
                    Err(failure) => first_failure = Some(failure),
                }
            }
            Err(first_failure.unwrap_or(NO_SNAPSHOT))
        })
    }

    /// The members whose state differs from one that most of this many members have.
    async fn outvoted(&self, leader: &Status, members: usize) -> Vec<NodeId> {
        let differing = |status: &Status| {
            Vec::from_iter(status.members.iter().filter_map(|it| it.differs_at.and(Some(it.id))))
        };
        if differing(leader).is_empty() || mutant!(BackupOfDivergedLeader) {
            return Vec::new();
        }
        let statuses = self.statuses().await.into_iter().filter_map(|(.., status)| status.ok());
        let views =
            Vec::from_iter(statuses.filter(checks_snapshots).map(|status| differing(&status)));
        views
            .iter()
            .find(|view| 2 * views.iter().filter(|other| other == view).count() > members)
            .cloned()
            .unwrap_or_default()
    }

    /// The status of the leader after a barrier, which has to wait while the leader encodes an
    /// earlier snapshot.
    async fn leader_after_its_work(&self) -> Result<Status, Failure> {
        let mut timeout = self.timeout();
        loop {
            let failure = match self.status_of_leader(self.deadline()).await {
                Err(failure @ Failure::OutOfTime(_)) => failure,
                result => return result,
            };
            if let Some(leader) = self.presumed_leader().await {
                // Its work may have ended a moment ago, so the first sight of a leader counts as
                // progress.
                timeout.reach(self.env().now(), ());
                if is_at_work(&leader) {
                    timeout.work(self.env().now());
                }
            }
            if timeout.left_ns(self.env().now()) == 0 {
                return Err(failure);
            }
        }
    }

    /// Lets a member take a snapshot that includes an entry, and returns its status afterwards.
    async fn snapshot_including(&self, node: NodeId, index: LogIndex) -> Result<Status, Failure> {
        let take = async {
            self.status_when(node, |status| status.applied_index >= index).await;
            self.within(Duration::MAX).snapshot(node).await?;
            let status = self.status_when(node, |_| true).await;
            if status.snapshot.index >= index { Ok(status) } else { Err(NO_SNAPSHOT) }
        };
        tokio::select! {
            biased;
            taken = take => taken,
            failure = self.stalled(node, index) => Err(failure),
        }
    }

    /// Lets a member export a state that includes an entry. Returns its status, with the export as
    /// its snapshot.
    async fn export_including(&self, node: NodeId, index: LogIndex) -> Result<Status, Failure> {
        let export = async {
            let status = self.status_when(node, |_| true).await;
            let header =
                self.within(Duration::MAX).read_snapshot(node, LogId::new(0, index.0), 0).await?;
            Ok(Status {
                snapshot: SnapshotHeader::decode(&header).or(Err(NO_SNAPSHOT))?.last,
                ..status
            })
        };
        tokio::select! {
            biased;
            exported = export => exported,
            failure = self.stalled(node, index) => Err(failure),
        }
    }

    /// Waits until a member's status meets a condition. The caller sets the deadline.
    async fn status_when(&self, node: NodeId, is_met: impl Fn(&Status) -> bool) -> Status {
        loop {
            match self.status(node).await {
                Ok(status) if is_met(&status) => return status,
                _ => self.env().sleep_until(self.env().now().plus_ns(LOOK_NS)).await,
            }
        }
    }

    /// Waits until a member has made no progress towards that snapshot for the time limit.
    async fn stalled(&self, node: NodeId, index: LogIndex) -> Failure {
        let (env, mut timeout) = (self.env(), self.timeout());
        loop {
            env.sleep_until(env.now().plus_ns(LOOK_NS)).await;
            let status = self.status(node).await;
            if let Some(status) = status.as_ref().ok().filter(|status| status.role.is_some()) {
                timeout.reach(
                    env.now(),
                    (status.applied_index.min(index), status.snapshot_bytes_done),
                );
                // A member that has applied the entry works on the request, though older releases
                // show nothing of that.
                if status.snapshot_bytes_done.is_some() || status.applied_index >= index {
                    timeout.work(env.now());
                }
            }

            if timeout.left_ns(env.now()) == 0 {
                let idle = |status| {
                    Failure::Address(format!(
                        "found no progress in time, expected a snapshot up to entry {index}; \
                         {status}"
                    ))
                };
                return status.map_or_else(|failure| failure, idle);
            }
        }
    }

    fn timeout<T: PartialEq>(&self) -> ProgressTimeout<T> {
        let (until, now) = (self.deadline(), self.env().now());
        ProgressTimeout::new(now, until.0.saturating_sub(now.0))
    }
}

/// The releases that decode each snapshot are those whose handles tell the number of their start.
const fn checks_snapshots(status: &Status) -> bool {
    status.start.is_some()
}

/// A state may also wait for the second format, which only the problem shows.
fn is_held_by_upgrade(status: &Status) -> bool {
    status.version > status.cluster_version
        || status.problems.iter().any(|problem| problem.kind == ProblemKind::Upgrade)
}

/// Returns whether the state itself may be the reason why a member with this status has taken no
/// snapshot.
fn may_be_unreadable(status: &Status, failure: &Failure) -> bool {
    let waits_for_upgrade = status.version > status.cluster_version;
    !waits_for_upgrade
        && (*failure == NO_SNAPSHOT
            || status.problems.iter().any(|problem| problem.kind == ProblemKind::Snapshot))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::Problem;

    #[test]
    fn only_an_upgrade_explains_a_refusal() {
        let mut status = Status { version: Some(2), cluster_version: Some(2), ..Status::default() };
        assert!(may_be_unreadable(&status, &NO_SNAPSHOT));
        status.cluster_version = Some(1);
        assert!(!may_be_unreadable(&status, &NO_SNAPSHOT));
        status.problems.push(Problem { kind: ProblemKind::Snapshot, text: String::new() });
        assert!(!may_be_unreadable(&status, &NO_SNAPSHOT), "a scheduled snapshot waits, too");
        status.cluster_version = Some(2);
        assert!(may_be_unreadable(&status, &Failure::Stopped));
    }
}
