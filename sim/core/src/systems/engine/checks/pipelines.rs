//! The pipelines of leaders: the appends in flight to one follower keep to `inflight_appends_max`
//! and `inflight_bytes_max`.
//!
//! The judge counts what leaves and what is acknowledged. It begins when a follower has answered
//! the first append of a replication session, because from then on entries stream out. Within a
//! session, no entry is sent twice: only a rejection shows a loss, and it begins a new session. Not
//! here: the engine's own count (`squall_raft::core::inflight`).

use std::collections::VecDeque;

use squall_checkers::violation::{Property, Violation};
use squall_raft::message::{Body, Message};
use squall_raft::observation::Observation;
use squall_raft::types::Incarnation;

use super::{At, Check, Fact};
use crate::plan::Plan;

/// The pipelines between all nodes.
#[derive(Clone, Debug)]
pub struct Pipelines {
    /// For each leader, its pipeline to each follower.
    all: Vec<Vec<Pipeline>>,
    appends_max: u64,
    bytes_max: u64,
}

#[derive(Clone, Debug, Default)]
struct Pipeline {
    /// The leader's term, the follower's incarnation and the number of the replication session.
    session: (u64, u32, u32),
    streams: bool,
    /// The last index of the latest append of the session.
    sent: u64,
    /// The latest term in which the leader has found that the follower lost acknowledged entries.
    lost_in: Option<u64>,
    /// The latest term with an acknowledgement, the follower's last incarnation in it, and the
    /// highest index of that one.
    acknowledged: (u64, Incarnation, u64),
    /// The same term, and the highest index of any incarnation in it.
    acknowledged_by_any: (u64, u64),
    /// The last index and the payload bytes of each append, oldest first.
    in_flight: VecDeque<(u64, u64)>,
}

impl Check<Fact<'_>, ()> for Pipelines {
    #[inline(always)] // The caller knows the kind of the fact, so a single arm remains.
    fn judge(&mut self, At { node, .. }: At, fact: Fact<'_>, (): &()) -> Option<Box<Violation>> {
        match fact {
            Fact::Sent { message, .. } => return self.sent(node, message),
            Fact::Took { from, message, .. } => self.took(node, from, message),
            Fact::Observed(Observation::FollowerLostEntries { follower, .. }) => {
                self.lost(node, follower.0)
            }
            _ => {}
        }
        None
    }
}

impl Pipelines {
    pub fn new(plan: &Plan) -> Self {
        let (nodes, limits) = (0..plan.nodes, &plan.engine.limits);
        let row: Vec<Pipeline> = nodes.clone().map(|_| Pipeline::default()).collect();
        Self {
            all: nodes.map(|_| row.clone()).collect(),
            appends_max: limits.inflight_appends_max,
            bytes_max: limits.inflight_bytes_max,
        }
    }

    #[inline]
    fn between(&mut self, leader: u64, follower: u64) -> Option<&mut Pipeline> {
        self.all.get_mut(super::position(leader))?.get_mut(super::position(follower))
    }

    /// Judges an append that leaves a leader.
    #[inline]
    fn sent(&mut self, node: u64, message: &Message) -> Option<Box<Violation>> {
        let Body::Append { prev, entries, .. } = &message.body else { return None };
        if message.envelope.session == 0 {
            return None; // The answer to a removed node that campaigns.
        }

        let to = message.envelope.to;
        let session = (message.envelope.term.0, to.incarnation.0, message.envelope.session);
        let to = to.node.0;
        let (appends_max, bytes_max) = (self.appends_max, self.bytes_max);
        let pipeline = self.between(node, to)?;
        if pipeline.session != session {
            (pipeline.session, pipeline.streams, pipeline.sent) = (session, false, 0);
            pipeline.in_flight.clear();
        }

        let end = entries.last()?.id.index.0;
        if prev.index.0 < std::mem::replace(&mut pipeline.sent, end) {
            let again = format!(
                "sends the entries after {prev} to node {to} again, and no answer has shown them \
                 as lost"
            );
            return super::broken(Property::Bounded, node, &again);
        }

        let (appends, bytes) = (
            pipeline.in_flight.len() as u64,
            pipeline.in_flight.iter().map(|(_, bytes)| bytes).sum::<u64>(),
        );
        pipeline.in_flight.push_back((end, message.payload_bytes()));
        (pipeline.streams && (appends >= appends_max || bytes >= bytes_max)).then(|| {
            let found = format!(
                "node {node} sends one more append to node {to}, to which {appends} with {bytes} \
                 bytes are under way, and expected are at most {appends_max} with {bytes_max}"
            );
            Violation::new(Property::Bounded, found)
        })
    }

    /// The last incarnation of a follower that the leader of a term has heard, and its highest
    /// acknowledgement.
    pub fn acknowledged(&self, leader: u64, follower: u64, term: u64) -> (Incarnation, u64) {
        let acknowledged = self
            .of(leader, follower)
            .map(|pipeline| pipeline.acknowledged)
            .filter(|(of, ..)| *of == term);
        acknowledged.map(|(_, incarnation, index)| (incarnation, index)).unwrap_or_default()
    }

    /// The highest acknowledgement that the leader of a term has heard from any incarnation of a
    /// follower.
    pub fn acknowledged_by_any(&self, leader: u64, follower: u64, term: u64) -> u64 {
        self.of(leader, follower)
            .map(|pipeline| pipeline.acknowledged_by_any)
            .filter(|(of, _)| *of == term)
            .map_or(0, |(_, index)| index)
    }

    /// Notes that a leader has found acknowledged entries to be lost.
    fn lost(&mut self, leader: u64, follower: u64) {
        if let Some(pipeline) = self.between(leader, follower) {
            pipeline.lost_in = Some(pipeline.session.0);
        }
    }

    /// Returns whether the leader of a term has forgotten acknowledgements of a follower for that
    /// reason.
    pub fn has_lost(&self, leader: u64, follower: u64, term: u64) -> bool {
        self.of(leader, follower).is_some_and(|pipeline| pipeline.lost_in == Some(term))
    }

    fn of(&self, leader: u64, follower: u64) -> Option<&Pipeline> {
        self.all.get(super::position(leader))?.get(super::position(follower))
    }

    /// Notes an answer that a leader takes.
    #[inline]
    fn took(&mut self, node: u64, from: u64, message: &Message) {
        let (Body::Appended { matched } | Body::HeartbeatAck { matched, .. }) = message.body else {
            return;
        };
        let (term, session) = (message.envelope.term.0, message.envelope.session);
        let Some(pipeline) = self.between(node, from) else { return };

        // An answer that only carries a later term acknowledges nothing. A leader ignores that of a
        // removed node.
        if matched.0 > 0 {
            pipeline.acknowledged =
                pipeline.acknowledged.max((term, message.envelope.from.incarnation, matched.0));
            pipeline.acknowledged_by_any = pipeline.acknowledged_by_any.max((term, matched.0));
        }

        if pipeline.session.0 != term {
            return;
        }
        while pipeline.in_flight.pop_front_if(|(end, _)| *end <= matched.0).is_some() {}

        let answers =
            matches!(message.body, Body::Appended { .. }) && pipeline.session.2 == session;
        if !pipeline.streams && answers && pipeline.in_flight.is_empty() {
            pipeline.streams = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use squall_raft::entry::{Entry, Payload};
    use squall_raft::message::Envelope;
    use squall_raft::types::{LogId, LogIndex, NodeId, Peer, Term};

    use super::*;
    use crate::scenario::Scenario;

    fn pipelines() -> Pipelines {
        let limits = "(inflight_appends_max: 2, inflight_bytes_max: 100, append_bytes_max: 100)";
        let text = format!(
            r#"Scenario(nodes: 3, safety: "2s", clients: [Kv()], engine: (limits: {limits}))"#
        );
        Pipelines::new(&Plan::draw(
            "brief",
            &Scenario::parse("brief.ron", &text).expect("a valid scenario"),
            7,
        ))
    }

    fn message(session: u32, body: Body) -> Message {
        let to = Peer { node: NodeId(2), ..Peer::default() };
        Message { envelope: Envelope { to, session, term: Term(4), ..Envelope::default() }, body }
    }

    fn append(session: u32, index: u64, bytes: usize) -> Message {
        let entry =
            Entry { id: LogId::new(4, index), payload: Payload::Command(vec![0; bytes].into()) };
        message(
            session,
            Body::Append {
                prev: LogId::new(4, index - 1),
                entries: [entry].into(),
                commit: LogIndex(0),
            },
        )
    }

    fn appended(session: u32, matched: u64) -> Message {
        message(session, Body::Appended { matched: LogIndex(matched) })
    }

    #[test]
    fn an_append_is_repeated_only_in_a_new_session() {
        for (session, may_repeat) in [(2, true), (1, false)] {
            let mut pipelines = pipelines();
            assert!(pipelines.sent(1, &append(1, 5, 1)).is_none());
            pipelines.took(
                1,
                2,
                &message(1, Body::HeartbeatAck { tail: LogIndex(4), matched: LogIndex(0) }),
            );
            assert_eq!(pipelines.sent(1, &append(session, 5, 1)).is_none(), may_repeat);
        }
    }

    #[test]
    fn a_stream_keeps_to_its_limits() {
        let mut pipelines = pipelines();
        assert!(
            (1..9).all(|index| pipelines.sent(1, &append(1, index, 1)).is_none()),
            "the stream has not begun"
        );

        pipelines.took(1, 2, &appended(1, 8));
        assert!(
            pipelines.sent(1, &append(1, 9, 10)).is_none()
                && pipelines.sent(1, &append(1, 10, 90)).is_none()
        );
        assert!(pipelines.clone().sent(1, &append(1, 11, 0)).is_some());

        pipelines.took(1, 2, &appended(1, 9));
        assert!(pipelines.clone().sent(1, &append(1, 11, 0)).is_none(), "90 bytes are under way");
        let other = &mut pipelines.clone();
        assert!(
            other.sent(1, &append(2, 11, 0)).is_none()
                && other.sent(1, &append(2, 12, 0)).is_none(),
            "a new session"
        );

        pipelines.took(1, 2, &appended(1, 10));
        assert!(pipelines.sent(1, &append(1, 11, 100)).is_none());
        assert!(pipelines.sent(1, &append(1, 12, 0)).is_some(), "100 bytes are under way");
    }
}
