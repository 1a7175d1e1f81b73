//! The admin requests that nodes have taken, and what is due to their answers.
//!
//! A snapshot covers everything that its node had applied when it was asked for. A leadership
//! transfer ends within the time that it was given, and never at a witness. The leader's log stands
//! still from its order to take over on, for an election timeout at most. It no longer leads once
//! it has reported success. Admin requests cannot be told apart, so each answer counts for the
//! admin request that it fits best. The checks read events, so they find nothing in an arena that
//! does not report requests.
//! Not here: admin requests that are never answered ([`super::obligations`]).

use std::collections::{BTreeMap, BTreeSet};

use squall_checkers::violation::{Property, Violation};
use squall_raft::message::{Body, Message};
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::observation::{Observation, RoleKind};
use squall_raft::types::NodeId;

use super::{At, Check, Fact, Known, OPERATORS};
use crate::plan::Plan;
use crate::systems::engine::settings;

/// The open admin requests of all nodes. There are only a few at a time.
#[derive(Clone, Debug)]
pub struct Operators {
    /// Nodes, and the last entry that each had applied when it was asked for a snapshot.
    snapshots: Vec<(u64, u64)>,
    /// Nodes, and the end of the time in which each was to transfer leadership.
    handovers: Vec<(u64, u64)>,
    /// Nodes that have told another one to take over since a time, in their present role.
    transferring: BTreeMap<u64, u64>,
    /// Nodes that have said that they have transferred leadership, in their present role.
    handed_over: BTreeSet<u64>,
    /// For each node, the last time at which it may send an operator to another leader.
    refuses_until_ns: BTreeMap<u64, u64>,
    /// The time that a leader needs to notice such an end.
    timeout_ns: u64,
    /// The longest time for which a leader waits for its successor to take over.
    pause_ns: u64,
    /// The last node with a state machine. Witnesses follow.
    replicas: u64,
}

impl Check<Fact<'_>, Known<'_>> for Operators {
    #[inline(always)] // The caller knows the kind of the fact, so a single arm remains.
    fn judge(
        &mut self,
        At { ns, node, .. }: At,
        fact: Fact<'_>,
        known: &Known<'_>,
    ) -> Option<Box<Violation>> {
        match fact {
            Fact::Sent { message, .. } => return self.sent(ns, node, message),
            Fact::Asked { by, request } => {
                if by == OPERATORS {
                    self.asked(ns, node, request);
                }
                self.took(ns, node, request, known.raft.last_applied(node));
            }
            Fact::Replied { to: OPERATORS, reply } => {
                return self.refused_late(ns, node, reply).or_else(|| self.answered(node, reply));
            }
            Fact::Appended if self.is_transferring_leadership(ns, node) => {
                return appended_in_transfer(node, known);
            }
            Fact::Observed(Observation::RoleChanged { .. }) => self.changed_role(node),
            Fact::Resumed => self.lost_track(node),
            Fact::Ended => self.ended(node),
            _ => {}
        }
        None
    }
}

impl Operators {
    pub fn new(plan: &Plan) -> Self {
        let timeout_ns = plan.engine.heartbeat.0.saturating_mul(3);
        Self {
            snapshots: Vec::new(),
            handovers: Vec::new(),
            transferring: BTreeMap::new(),
            handed_over: BTreeSet::new(),
            refuses_until_ns: BTreeMap::new(),
            timeout_ns,
            pause_ns: super::stability::longest(plan.engine.election_timeout.high.0)
                .saturating_add(timeout_ns),
            replicas: settings::replicas(plan),
        }
    }

    /// Returns whether a node has no state machine.
    const fn is_witness(&self, node: u64) -> bool {
        node > self.replicas
    }

    /// Records an admin request. `applied` is the last entry that the node has applied.
    fn took(&mut self, at_ns: u64, node: u64, request: &Request, applied: u64) {
        match request {
            Request::Snapshot => self.snapshots.push((node, applied)),
            // A clock may be a fifth too slow.
            Request::HandOver { within_ns, .. } => {
                self.handovers.push((
                    node,
                    at_ns.saturating_add(within_ns + within_ns / 4 + self.timeout_ns),
                ));
            }
            _ => {}
        }
    }

    /// Notes any request under the operators' name. Only a read may be refused later.
    fn asked(&mut self, at_ns: u64, node: u64, request: &Request) {
        let is_read = matches!(
            request,
            Request::Query { .. } | Request::LeaseQuery { .. } | Request::FollowerQuery { .. }
        );
        let until_ns = self.refuses_until_ns.entry(node).or_default();
        *until_ns = if is_read { u64::MAX } else { at_ns.max(*until_ns) };
    }

    /// Judges the time of a refusal. An admin request that was begun may still take effect.
    fn refused_late(&self, at_ns: u64, node: u64, reply: &Reply) -> Option<Box<Violation>> {
        let is_late = matches!(reply, Reply::Refused(Refused::NotLeader { .. }))
            && *self.refuses_until_ns.get(&node)? < at_ns;
        if is_late {
            super::broken(Property::ExactlyOnce, node, "refuses an admin request that it has begun")
        } else {
            None
        }
    }

    /// Judges an answer to an admin request.
    fn answered(&mut self, node: u64, reply: &Reply) -> Option<Box<Violation>> {
        let of_node = |orders: &[(u64, u64)], most: u64| {
            let fitting =
                orders.iter().enumerate().filter(|(_, (of, due))| *of == node && *due <= most);
            fitting.max_by_key(|(_, (_, due))| *due).map(|(at, _)| at)
        };
        match reply {
            Reply::SnapshotTaken { index } | Reply::NothingNew { index } => {
                match of_node(&self.snapshots, index.0) {
                    Some(at) => _ = self.snapshots.swap_remove(at),
                    None => {
                        let (_, due) = self.snapshots.iter().find(|(of, _)| *of == node)?;
                        let found = format!(
                            "node {node} names a snapshot up to index {index}, and had applied \
                             index {due} when it was asked for one"
                        );
                        return Some(Violation::new(Property::Recoverability, found));
                    }
                }
            }
            Reply::HandedOver { to } if to.0 == node => {
                return Some(Violation::new(
                    Property::Liveness,
                    format!("node {node} says that it has transferred leadership to itself"),
                ));
            }
            Reply::HandedOver { .. } => {
                self.handed_over.insert(node);
                self.forget_transfer(node);
            }
            Reply::NotHandedOver(_) | Reply::Unknown => self.forget_transfer(node),
            Reply::Refused(why) => {
                self.forget_transfer(node);
                // Other refusals answer late duplicates of clients, which bear the same name.
                if let Some(at) = of_node(&self.snapshots, u64::MAX)
                    .filter(|_| matches!(why, Refused::NoSnapshot | Refused::NotReady))
                {
                    self.snapshots.swap_remove(at);
                }
            }
            _ => {}
        }
        None
    }

    /// Returns whether a node must not add to its log, if it leads. The member that takes over
    /// needs all entries.
    #[inline]
    fn is_transferring_leadership(&self, at_ns: u64, node: u64) -> bool {
        !self.transferring.is_empty()
            && self.transferring.get(&node).is_some_and(|since_ns| *since_ns < at_ns)
    }

    /// Notes that a node has another role.
    fn changed_role(&mut self, node: u64) {
        self.transferring.remove(&node);
        self.handed_over.remove(&node);
    }

    fn forget_transfer(&mut self, node: u64) {
        self.transferring.remove(&node);
        let first = self
            .handovers
            .iter()
            .enumerate()
            .filter(|(_, (of, _))| *of == node)
            .min_by_key(|(_, (_, until_ns))| *until_ns);
        if let Some((at, _)) = first {
            self.handovers.swap_remove(at);
        }
    }

    /// Judges a message of a leader.
    #[inline]
    fn sent(&mut self, at_ns: u64, node: u64, message: &Message) -> Option<Box<Violation>> {
        let found = match message.body {
            Body::TakeOver {} if self.is_witness(message.envelope.to.node.0) => {
                format!(
                    "node {node} tells node {} to take over, which is a witness",
                    message.envelope.to.node
                )
            }
            Body::TakeOver {}
                if !self.is_witness(node) && self.handovers.iter().any(|(of, _)| *of == node) =>
            {
                let since_ns = *self.transferring.entry(node).or_insert(at_ns);
                if at_ns - since_ns <= self.pause_ns {
                    return None;
                }
                format!(
                    "node {node} has refused commands since {since_ns} ns for a successor that \
                     does not take over"
                )
            }
            Body::Heartbeat { .. } if self.handed_over.contains(&node) => {
                format!("node {node} has said that it has transferred leadership, and still leads")
            }
            Body::Heartbeat { .. } if !self.handovers.is_empty() => {
                let (_, until_ns) = self
                    .handovers
                    .iter()
                    .find(|(of, until_ns)| *of == node && *until_ns < at_ns)?;
                format!(
                    "node {node} still leads, and should have transferred leadership or given up \
                     before {until_ns} ns"
                )
            }
            _ => return None,
        };
        Some(Violation::new(Property::Liveness, found))
    }

    /// Forgets the times of a process that was paused. Its clock may have stood still.
    fn lost_track(&mut self, node: u64) {
        self.handovers.retain(|(of, _)| *of != node);
        self.transferring.remove(&node);
    }

    /// Removes the admin requests of a process that ended.
    fn ended(&mut self, node: u64) {
        self.snapshots.retain(|(of, _)| *of != node);
        self.lost_track(node);
        self.changed_role(node);
    }
}

/// Judges an entry of a node that has been asked to transfer leadership. Only a leader that was
/// removed may continue with that change.
#[cold]
fn appended_in_transfer(node: u64, known: &Known<'_>) -> Option<Box<Violation>> {
    known.sight.cluster.get(node).filter(|view| view.role == RoleKind::Leader)?;
    known.counts.changes.members(node).filter(|members| members.is_voter(NodeId(node)))?;
    super::broken(Property::Liveness, node, "appends to its log while it transfers leadership")
}

#[cfg(test)]
mod tests {
    use squall_raft::message::Envelope;
    use squall_raft::types::{LogIndex, NodeId, Peer};

    use super::*;
    use crate::scenario::Scenario;

    const SECOND: u64 = 1_000_000_000;

    fn operators() -> Operators {
        let text = r#"Scenario(nodes: 4, safety: "2s", clients: [Kv()], engine: (witnesses: 1))"#;
        Operators::new(&Plan::draw(
            "brief",
            &Scenario::parse("brief.ron", text).expect("a valid scenario"),
            7,
        ))
    }

    #[test]
    fn a_snapshot_covers_what_was_applied_when_it_was_asked_for() {
        let taken = |index| Reply::SnapshotTaken { index: LogIndex(index) };
        let mut operators = operators();
        assert!(operators.answered(1, &taken(3)).is_none(), "nobody asked");
        [(1, 10), (1, 20), (2, 30)]
            .into_iter()
            .for_each(|(node, applied)| operators.took(0, node, &Request::Snapshot, applied));
        operators.answered(1, &Reply::Refused(Refused::NotLeader { leader: None }));
        assert!(operators.answered(1, &taken(15)).is_none());
        assert!(operators.answered(1, &taken(15)).is_some(), "the other order came later");
        operators.ended(1);
        assert!(operators.answered(1, &taken(3)).is_none());
    }

    #[test]
    fn clients_wait_only_briefly_for_a_successor() {
        let order = Message { envelope: Envelope::default(), body: Body::TakeOver {} };
        let mut operators = operators();
        operators.took(0, 1, &Request::HandOver { to: None, within_ns: 60 * SECOND }, 0);
        assert!(!operators.is_transferring_leadership(SECOND, 1), "the successor catches up");
        assert!(
            operators.sent(SECOND, 1, &order).is_none()
                && operators.is_transferring_leadership(SECOND + 1, 1)
        );
        assert!(
            operators.sent(SECOND + SECOND / 5, 1, &order).is_none()
                && operators.sent(2 * SECOND, 1, &order).is_some()
        );
    }

    #[test]
    fn a_handover_ends_in_time_and_at_no_witness() {
        let sent = |operators: &Operators, at_ns, to, body| {
            let envelope = Envelope {
                to: Peer { node: NodeId(to), ..Peer::default() },
                ..Envelope::default()
            };
            operators.clone().sent(at_ns, 1, &Message { envelope, body }).is_some()
        };

        let beat = || Body::Heartbeat { commit: LogIndex(0) };
        let mut operators = operators();
        operators.took(0, 1, &Request::HandOver { to: None, within_ns: SECOND }, 0);
        assert!(!sent(&operators, SECOND, 2, beat()) && sent(&operators, 2 * SECOND, 2, beat()));

        let mut paused = operators.clone();
        paused.lost_track(1);
        operators.answered(1, &Reply::Unknown);
        assert!(!sent(&paused, 2 * SECOND, 2, beat()) && !sent(&operators, 2 * SECOND, 2, beat()));

        operators.answered(1, &Reply::HandedOver { to: NodeId(2) });
        assert!(sent(&operators, 0, 2, beat()), "it leads on");
        operators.changed_role(1);
        assert!(!sent(&operators, 0, 2, beat()));
        assert!(
            !sent(&operators, 0, 3, Body::TakeOver {}) && sent(&operators, 0, 4, Body::TakeOver {})
        );
    }
}
