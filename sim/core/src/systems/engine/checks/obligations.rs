//! The obligations of a single node, whatever other nodes do. It must answer each request that it
//! takes, at once if it does not lead and asks no leader. As a leader it must also step down if its
//! own disk makes no progress.
//!
//! These are promises of the engine. A healed cluster and clients that ask again would hide a
//! broken one. The checks read events, so they find nothing in an arena that does not report
//! requests or disk operations. Not here: the obligations of a cluster
//! ([`squall_checkers::liveness`]).

use squall_checkers::violation::{Property, Violation};
use squall_raft::message::{Body, Message};
use squall_raft::node::request::Reply;
use squall_raft::observation::RoleKind;
use squall_raft::process::DiskOp;
use squall_raft::store::names::Owner;

use super::{At, Check, Fact, Known};
use crate::plan::Plan;
use crate::systems::engine::operator::admin_requests::is_patient;

/// The open obligations of all nodes.
#[derive(Clone, Debug)]
pub struct Obligations {
    nodes: Vec<Debts>,
    /// How long a leader may send heartbeats while its disk makes no progress, in true time.
    timeout_ns: u64,
    /// True if a follower may wait for its leader, to answer a command or a read.
    asks_leader: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct Debts {
    requests: u64,
    /// Admin requests among them, at most. Their answers wait for the next leader, for a snapshot,
    /// or for new members.
    patient: u64,
    disk_ops: u64,
    /// The time since which the disk has made no progress, while the log has entries to write.
    disk_idle_since_ns: Option<u64>,
}

impl Check<Fact<'_>, Known<'_>> for Obligations {
    #[inline(always)] // The caller knows the kind of the fact, so a single arm remains.
    fn judge(
        &mut self,
        At { ns, node, .. }: At,
        fact: Fact<'_>,
        known: &Known<'_>,
    ) -> Option<Box<Violation>> {
        match fact {
            Fact::Asked { request, .. } => self.took_request(node, is_patient(request)),
            Fact::Replied { reply, .. } => self.answered(node, answers_patient(reply)),
            Fact::RepliedToNobody(id) => {
                return super::broken(
                    Property::ExactlyOnce,
                    node,
                    &format!("answers request {id}, which it has answered before or never had"),
                );
            }
            Fact::Took { .. } if known.sight.cluster.get(node)?.role != RoleKind::Leader => {
                return self.follows(node);
            }
            Fact::Sent { message: Message { body: Body::Heartbeat { .. }, .. }, .. } => {
                return self.sent_heartbeat(node, ns);
            }
            Fact::Appended => self.appended(node, ns),
            // A leader whose log waits for nothing has no reason to step down.
            Fact::DiskBegan(what) if is_write(what) && !writes_identity(what) => {
                self.disk_began(node)
            }
            Fact::DiskEnded { what, is_ok } if is_write(what) => {
                if writes_identity(what) {
                    // It counts only now, because the log may have waited for it.
                    self.disk_began(node);
                }
                // An operation that fails does not show that the disk works.
                self.disk_ended(node, is_ok.then_some(ns));
            }
            Fact::Resumed => self.resumed(node, ns),
            Fact::Ended => self.ended(node),
            _ => {}
        }
        None
    }
}

impl Obligations {
    pub fn new(plan: &Plan) -> Self {
        // A clock may be a fifth too slow. A node checks its disk before each round of heartbeats.
        let local_ns =
            plan.engine.disk_stall.0.saturating_add(plan.engine.heartbeat.0.saturating_mul(2));
        let nodes = (0..plan.nodes).map(|_| Debts::default()).collect();
        let asks_leader = plan.engine.forward_proposals || plan.engine.follower_reads;
        Self { nodes, timeout_ns: local_ns.saturating_add(local_ns / 4), asks_leader }
    }

    fn of(&mut self, node: u64) -> Option<&mut Debts> {
        self.nodes.get_mut(usize::try_from(node.checked_sub(1)?).ok()?)
    }

    /// Nodes with unanswered requests, and the number of these requests. `may_wait` is the number
    /// of a node's admin requests that wait for members which are lost for ever.
    pub fn owed(&self, may_wait: impl Fn(u64) -> u64) -> impl Iterator<Item = (u64, u64)> {
        let owes = move |(node, debts): (u64, &Debts)| {
            (node, debts.requests - debts.patient.min(may_wait(node)))
        };
        (1..).zip(&self.nodes).map(owes).filter(|(_, owed)| *owed > 0)
    }

    fn took_request(&mut self, node: u64, may_wait: bool) {
        if let Some(debts) = self.of(node) {
            debts.requests += 1;
            debts.patient += u64::from(may_wait);
        }
    }

    /// Checks, at the next input of a node that does not lead, that the ones before left no request
    /// open.
    #[inline]
    fn follows(&self, node: u64) -> Option<Box<Violation>> {
        let debts = self
            .nodes
            .get(super::position(node))
            .filter(|debts| debts.requests > debts.patient && !self.asks_leader)?;
        let found = format!(
            "node {node} does not lead, and leaves {} requests without an answer",
            debts.requests
        );
        Some(Violation::new(Property::Liveness, found))
    }

    fn answered(&mut self, node: u64, has_waited: bool) {
        if let Some(debts) = self.of(node) {
            debts.requests = debts.requests.saturating_sub(1);
            debts.patient = debts.patient.saturating_sub(u64::from(has_waited)).min(debts.requests);
        }
    }

    /// Removes the obligations of a process that ended.
    fn ended(&mut self, node: u64) {
        if let Some(debts) = self.of(node) {
            *debts = Debts::default();
        }
    }

    fn disk_began(&mut self, node: u64) {
        if let Some(debts) = self.of(node) {
            debts.disk_ops += 1;
        }
    }

    /// Records the end of an operation, with its time if it has succeeded.
    fn disk_ended(&mut self, node: u64, worked_ns: Option<u64>) {
        if let Some(debts) = self.of(node) {
            debts.disk_ops = debts.disk_ops.saturating_sub(1);
            debts.disk_idle_since_ns = debts
                .disk_idle_since_ns
                .filter(|_| debts.disk_ops > 0)
                .map(|since| worked_ns.unwrap_or(since));
        }
    }

    /// Restarts the measurement for a process that was paused. It learns only now which disk
    /// operations have ended.
    fn resumed(&mut self, node: u64, at_ns: u64) {
        if let Some(debts) = self.of(node) {
            debts.disk_idle_since_ns = debts.disk_idle_since_ns.map(|_| at_ns);
        }
    }

    /// Records that the node's log grew, so its disk has work to do.
    fn appended(&mut self, node: u64, at_ns: u64) {
        if let Some(debts) = self.of(node) {
            debts.disk_idle_since_ns.get_or_insert(at_ns);
        }
    }

    /// Checks that a node may send a heartbeat as leader.
    fn sent_heartbeat(&mut self, node: u64, at_ns: u64) -> Option<Box<Violation>> {
        let timeout_ns = self.timeout_ns;
        let debts = self.of(node)?;
        let since_ns = debts
            .disk_idle_since_ns
            .filter(|since| debts.disk_ops > 0 && at_ns.saturating_sub(*since) > timeout_ns)?;
        Some(Violation::new(
            Property::Liveness,
            format!(
                "node {node} sends heartbeats, though its disk has owed something and done nothing \
                 since {since_ns} ns, {} ns",
                at_ns - since_ns
            ),
        ))
    }
}

/// True if only a patient admin request has this answer.
const fn answers_patient(reply: &Reply) -> bool {
    use Reply::{Changed, HandedOver, NotChanged, NotHandedOver, NothingNew, SnapshotTaken};
    matches!(
        reply,
        HandedOver { .. }
            | NotHandedOver(_)
            | SnapshotTaken { .. }
            | NothingNew { .. }
            | Changed { .. }
            | NotChanged(_)
    )
}

/// True for all but reads. Reads are no obligation of a node: it reads entries back for other
/// nodes.
pub(super) const fn is_write(what: &DiskOp) -> bool {
    !matches!(what, DiskOp::Read { .. })
}

pub(super) fn writes_identity(what: &DiskOp) -> bool {
    what.synced_file().is_some_and(|file| Owner::of(file) == Owner::Identity)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::Scenario;

    fn obligations() -> Obligations {
        let text =
            r#"Scenario(nodes: 3, safety: "2s", clients: [Kv()], engine: (disk_stall: "1s"))"#;
        Obligations::new(&Plan::draw(
            "brief",
            &Scenario::parse("brief.ron", text).expect("a valid scenario"),
            7,
        ))
    }

    #[test]
    fn a_leader_with_a_stalled_disk_must_fall_silent() {
        const SECOND: u64 = 1_000_000_000;
        let mut obligations = obligations();
        obligations.disk_began(1);
        assert!(
            obligations.sent_heartbeat(1, 9 * SECOND).is_none(),
            "the disk owes nothing of the log"
        );
        obligations.appended(1, 10 * SECOND);
        assert!(obligations.sent_heartbeat(1, 11 * SECOND).is_none());
        assert!(obligations.sent_heartbeat(1, 12 * SECOND).is_some());
        assert!(obligations.sent_heartbeat(2, 12 * SECOND).is_none());
        obligations.disk_began(1);
        obligations.disk_ended(1, Some(12 * SECOND));
        assert!(obligations.sent_heartbeat(1, 13 * SECOND).is_none(), "it got something done");
        obligations.disk_ended(1, Some(14 * SECOND));
        assert!(obligations.sent_heartbeat(1, 99 * SECOND).is_none(), "all is done");
    }

    #[test]
    fn requests_are_owed_until_they_are_answered_or_the_process_ends() {
        let mut obligations = obligations();
        [1, 1, 3].into_iter().for_each(|node| obligations.took_request(node, false));
        obligations.answered(1, false);
        assert_eq!(obligations.owed(|_| 0).collect::<Vec<_>>(), [(1, 1), (3, 1)]);
        obligations.ended(3);
        assert!(obligations.follows(1).is_some() && obligations.follows(2).is_none());
        obligations.answered(1, false);
        assert_eq!((obligations.owed(|_| 0).count(), obligations.follows(1)), (0, None));
    }
}
