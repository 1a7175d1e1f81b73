//! The admin requests that operators give to the nodes of a Raft. Not here: their times and targets
//! (`run::faults`).

use squall_raft::types::NodeId;

use super::reports::Members;
use crate::entropy::v1::mix;
use crate::protocol::erased::Asking;
use crate::protocol::system::OwnProtocol;
use crate::run::context::Context;
use crate::run::faults::actions::Order as Planned;
use crate::run::sight::position;

/// An admin request. Like a client's request, it may come late or twice, and to a node that does
/// not lead any more.
#[doc(alias = "AdminRequest")]
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Order {
    /// Begin an election.
    Campaign,
    /// Take a snapshot.
    Snapshot,
    /// Transfer leadership to the node with this id.
    HandOver(u64),
    /// Change the members to these ids. A node that leaves keeps running, and may join again. It
    /// keeps its journal, unless the protocol [rejoins](crate::protocol::Protocol::REJOINS).
    #[non_exhaustive]
    Members {
        /// There is at least one voter.
        voters: Vec<u64>,
        /// They get only the log.
        learners: Vec<u64>,
    },
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Voter,
    Learner,
    Outside,
}

/// Sends an admin request to a node, or to each one that leads.
pub(crate) fn give(
    protocol: &OwnProtocol,
    cx: &mut Context<'_, OwnProtocol>,
    (fault, to, planned): (u32, Option<u64>, &Planned),
) {
    let ids = protocol.claims.ids.draw(cx.plan.seed, cx.plan.nodes);
    for node in to.map_or_else(|| cx.judge.sight.cluster.leaders().collect(), |to| vec![to]) {
        let Some(order) = order_for(node, planned, cx.judge.raft.node(node).members, &ids) else {
            continue;
        };
        cx.request(NodeId(node), Asking::Order(fault, order));
    }
}

/// `None` if no voter would be left, or none could take over.
fn order_for(asked: u64, planned: &Planned, members: Members, ids: &[u64]) -> Option<Order> {
    let present = |node| match node {
        _ if members.voters.has(node) => Place::Voter,
        _ if members.learners.has(node) => Place::Learner,
        _ => Place::Outside,
    };
    let change = |place: &dyn Fn(u64) -> Place| {
        let with = |wanted| {
            Vec::from_iter(
                (1..).zip(ids).filter(|(node, _)| place(*node) == wanted).map(|(_, id)| *id),
            )
        };
        let (voters, learners) = (with(Place::Voter), with(Place::Learner));
        (!voters.is_empty()).then_some(Order::Members { voters, learners })
    };

    #[deny(clippy::wildcard_enum_match_arm)]
    match planned {
        Planned::Campaign => Some(Order::Campaign),
        Planned::Snapshot => Some(Order::Snapshot),
        Planned::HandOver(to) => [*to]
            .into_iter()
            .chain(members.voters.iter())
            .find(|to| *to != asked)
            .map(|to| Order::HandOver(ids[position(to)])),
        Planned::Members { nodes, key } => {
            change(&|node| match (present(node), mix(*key, node, asked, 0, 0) % 8) {
                (place, drawn) if !nodes.contains(&node) || nodes.len() > 1 && drawn >= 4 => place,
                (Place::Voter, 0 | 1) | (Place::Outside, 0) => Place::Learner,
                (Place::Voter, _) | (Place::Learner, 0) => Place::Outside,
                _ => Place::Voter,
            })
        }
        Planned::Change { voters, learners, without } => change(&|node| {
            let places =
                [(voters, Place::Voter), (learners, Place::Learner), (without, Place::Outside)];
            places
                .iter()
                .find(|(nodes, _)| nodes.contains(&node))
                .map_or(present(node), |(_, place)| *place)
        }),
        _ => unreachable!("clippy demands an arm for each variant"),
    }
}
