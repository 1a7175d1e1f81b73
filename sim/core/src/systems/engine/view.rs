//! A node's own view of the cluster, as data and as text.
//!
//! `replay --state-at` prints it, and a liveness failure has it as evidence. Not here: the cluster
//! as seen from outside ([`crate::run::cluster`]).

use serde::{Serialize, Serializer};
use squall_raft::applier::StateMachine;
use squall_raft::core::Core;
use squall_raft::core::progress::Progress;
use squall_raft::core::role::{Leader, Role};
use squall_raft::log_view::View;
use squall_raft::node::{Backlog, Node};
use squall_raft::observation::RoleKind;
use squall_raft::types::{LocalTime, LogId, LogIndex, NodeId};

use crate::scenario::Nanos;
use crate::system;

/// The state of a node that takes part, as the node itself knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct OwnView {
    #[serde(serialize_with = "name")]
    role: RoleKind,
    term: u64,
    vote: Option<u64>,
    leader: Option<u64>,
    /// The nodes that granted a candidate their vote, or a pre-candidate their pre-vote.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    granted: Vec<u64>,
    /// The first entry; 0 in an empty log.
    first_index: u64,
    first_term: u64,
    last_index: u64,
    last_term: u64,
    /// The end of the durable log. A follower acknowledges nothing after it.
    durable_index: u64,
    commit_index: u64,
    applied_index: u64,
    /// The reason why the next committed entry is not applied, if the log has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    blocked: Option<String>,
    waiting_writes: usize,
    waiting_reads: usize,
    /// Messages that wait for the disk.
    unsent_messages: usize,
    /// A leader's records.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    followers: Vec<FollowerRecord>,
}

/// A leader's record of one follower.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct FollowerRecord {
    node: u64,
    /// The time on the leader's clock since the follower answered a new heartbeat, or since the
    /// leadership began.
    heard_ns_ago: Option<u64>,
    /// The latest heartbeat round that the follower answered, and the latest one that was sent.
    round_answered: u64,
    round_sent: u64,
    matched_index: u64,
    next_index: u64,
    /// Appends in flight. `None` while the leader looks for the point of agreement.
    in_flight: Option<usize>,
    in_flight_max: u32,
    /// The limits that delay this follower.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    bound_by: Vec<&'static str>,
}

/// The view of a node, with a line for itself and one for each follower that it leads. `None` while
/// it reads its disk.
pub(super) fn of<M: StateMachine>(
    process: &Node<M>,
    now: Option<LocalTime>,
) -> Option<system::View> {
    let view = OwnView::of(process, now)?;
    let lines = std::iter::once(view.line())
        .chain(view.followers.iter().map(FollowerRecord::line))
        .collect();
    Some(system::View { lines, fields: serde_json::to_value(&view).ok()? })
}

impl OwnView {
    fn of<M: StateMachine>(process: &Node<M>, now: Option<LocalTime>) -> Option<Self> {
        let core = process.core()?;
        let (hard, log) = (core.hard_state(), core.log());
        let first = if log.is_empty() { None } else { log.id_at(log.head().index.next()) };
        let LogId { term: first_term, index: first_index } = first.unwrap_or_default();
        let applied = process.applied();
        let Backlog { writes, reads, messages } = process.backlog();
        let (granted, followers) = match core.role() {
            Role::Follower(_) => (Vec::new(), Vec::new()),
            Role::PreCandidate(asker) => (numbers(&asker.granted), Vec::new()),
            Role::Candidate(candidate) => (numbers(&candidate.granted), Vec::new()),
            Role::Leader(leader) => (Vec::new(), FollowerRecord::all(core, leader, now)),
        };
        Some(Self {
            role: core.role().kind(),
            term: hard.term.0,
            vote: hard.vote.map(|node| node.0),
            leader: core.leader().map(|node| node.0),
            granted,
            first_index: first_index.0,
            first_term: first_term.0,
            last_index: log.last().index.0,
            last_term: log.last().term.0,
            durable_index: core.durable_log().index.0,
            commit_index: core.commit_index().0,
            applied_index: applied.0,
            blocked: blocked(core, applied.next()),
            waiting_writes: writes,
            waiting_reads: reads,
            unsent_messages: messages,
            followers,
        })
    }

    fn line(&self) -> String {
        let Self { term, first_term, first_index, last_term, last_index, .. } = self;
        let Self { durable_index, commit_index, applied_index, .. } = self;
        let role = match self.role {
            RoleKind::Leader => "leads".to_owned(),
            RoleKind::Follower => self.leader.map_or_else(
                || "knows no leader".to_owned(),
                |leader| format!("follows n{leader}"),
            ),
            RoleKind::PreCandidate => {
                format!("asks for pre-votes and has those of {}", listed(&self.granted))
            }
            RoleKind::Candidate => {
                format!("campaigns and has the votes of {}", listed(&self.granted))
            }
        };

        let vote = self
            .vote
            .map_or_else(|| "has not voted".to_owned(), |vote| format!("voted for n{vote}"));
        let blocked =
            self.blocked.as_ref().map_or_else(String::new, |blocked| format!("; {blocked}"));
        format!(
            "{role} in term {term}, {vote}: log {first_term}.{first_index} to \
             {last_term}.{last_index}, durable up to {durable_index}, committed up to \
             {commit_index}, applied up to {applied_index}{blocked}; waiting: {} writes, {} reads, \
             {} messages",
            self.waiting_writes, self.waiting_reads, self.unsent_messages
        )
    }
}

impl FollowerRecord {
    fn all(core: &Core, leader: &Leader, now: Option<LocalTime>) -> Vec<Self> {
        let in_flight_max = core.limits().inflight_appends_max;
        let of = |(node, progress): &(NodeId, Progress)| Self {
            node: node.0,
            heard_ns_ago: now.map(|now| now.0.saturating_sub(progress.heard_at.0)),
            round_answered: progress.round_acked,
            round_sent: leader.round,
            matched_index: progress.matched.0,
            next_index: progress.next.0,
            in_flight: progress.inflight().map(|inflight| inflight.len()),
            in_flight_max,
            bound_by: progress.bound.iter().flatten().map(|limit| limit.name()).collect(),
        };
        leader.followers.iter().map(of).collect()
    }

    fn line(&self) -> String {
        let Self {
            node, round_answered, round_sent, matched_index, next_index, in_flight_max, ..
        } = self;

        // Microseconds are exact enough, and shorter.
        let heard = self
            .heard_ns_ago
            .map_or_else(String::new, |ns| format!(" {} ago", Nanos(ns / 1_000 * 1_000)));
        let in_flight = match self.in_flight {
            Some(in_flight) => format!("{in_flight} of {in_flight_max} appends in flight"),
            None => "looks for the point of agreement".to_owned(),
        };
        let limits: String =
            self.bound_by.iter().map(|limit| format!(", bound by {limit}")).collect();
        format!(
            "about n{node}: last heard{heard} (heartbeat {round_answered} of {round_sent}), equal \
             up to {matched_index}, next entry {next_index}, {in_flight}{limits}"
        )
    }
}

/// The reason why a committed entry is not applied, if the log has one.
fn blocked(core: &Core, next: LogIndex) -> Option<String> {
    if next > core.commit_index() {
        return None;
    }
    match core.log().payload(next) {
        View::Ready(_) => None,
        View::Pending => Some(format!("entry {next} is being read from its disk")),
        View::Damaged(_) => Some(format!("entry {next} is damaged on its disk")),
    }
}

fn name<S: Serializer>(role: &RoleKind, to: S) -> Result<S::Ok, S::Error> {
    to.collect_str(role)
}

fn numbers(nodes: &[NodeId]) -> Vec<u64> {
    nodes.iter().map(|node| node.0).collect()
}

fn listed(nodes: &[u64]) -> String {
    if nodes.is_empty() {
        return "nobody".to_owned();
    }
    nodes.iter().map(|node| format!("n{node}")).collect::<Vec<_>>().join(", ")
}
