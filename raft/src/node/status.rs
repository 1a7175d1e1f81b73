//! The part of a [`Status`] that a node knows without its driver.

use std::time::Duration;

use super::Node;
use crate::applier::StateMachine;
use crate::core::role::Role;
use crate::status::{Member, Status};
use crate::types::LocalTime;

impl<S: StateMachine> Node<S> {
    /// The node's status. A server adds names, breakers, the addresses of its settings and the
    /// reason of a halt.
    #[must_use]
    pub fn status(&self, now: LocalTime) -> Status {
        let snapshot_bytes_done =
            self.snapshots_under_way().iter().map(|work| work.bytes).reduce(u64::saturating_add);
        let (cluster, id) = (self.config.raft.cluster, self.config.raft.me.node);
        let starting = Status { cluster, id, snapshot_bytes_done, ..Status::default() };
        let Some(core) = self.core() else { return starting };

        let last_index = core.log().last().index;
        let since = |then: LocalTime| Some(Duration::from_nanos(now.0.saturating_sub(then.0)));
        let mut members = Member::all_of(core.membership());
        for member in &mut members {
            member.differs_at = self
                .differing_replicas()
                .iter()
                .find(|(node, _)| *node == member.id)
                .map(|(_, at)| *at);
            match core.role() {
                Role::Leader(leader) => {
                    let progress = leader.progress(member.id);
                    member.lag = Some(
                        progress
                            .map_or(0, |progress| last_index.0.saturating_sub(progress.matched.0)),
                    );
                    member.last_contact = progress.and_then(|progress| since(progress.heard_at));
                }
                Role::Follower(follower) if follower.leader == Some(member.id) => {
                    member.last_contact = since(follower.heard_at)
                }
                Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => {}
            }
        }

        Status {
            role: Some(core.role().kind()),
            term: core.hard_state().term,
            leader: core.leader(),
            first_index: core.log().head().index.next(),
            last_index,
            commit_index: core.commit_index(),
            applied_index: self.applied(),
            snapshot: self
                .running()
                .and_then(|running| running.snapshots.newest_beside_light())
                .unwrap_or(core.snapshot()),
            members,
            is_removed: core.is_removed(),
            ..starting
        }
    }
}
