//! The admin requests: how faults of this family become actions.
//!
//! Not here: carrying them out (each system).

use super::Hit;
use super::actions::{Action, Order, Outputs};
use super::targets::resolve_many;
use crate::entropy::Stream;
use crate::run::cluster::Cluster;
use crate::scenario::{Target, What};

/// Outputs an operator's requests. Returns the nodes that they name; none if the fault is not an
/// operator's.
///
/// `asked` gets the admin requests that are otherwise meant for leaders.
pub(super) fn admin_request(
    fault: u32,
    what: &What,
    asked: Option<u64>,
    cluster: &Cluster,
    stream: &mut Stream,
    outputs: &mut Outputs,
) -> Vec<u64> {
    let mut give =
        |to: Option<u64>, order: Order| outputs.actions.push(Action::Order { fault, to, order });
    let mut each = |who: &Target, order: &dyn Fn(u64) -> (Option<u64>, Order)| {
        let nodes = resolve_many(who, cluster, stream);
        nodes.iter().map(|node| order(*node)).for_each(|(to, order)| give(to, order));
        nodes
    };

    match what {
        What::HandOver(to) => each(to, &|node| (asked, Order::HandOver(node))),
        What::Campaign(who) => each(who, &|node| (Some(node), Order::Campaign)),
        What::Snapshot(who) => each(who, &|node| (Some(node), Order::Snapshot)),
        What::Members(who) => {
            let nodes = resolve_many(who, cluster, stream);
            give(asked, Order::Members { nodes: nodes.clone(), key: stream.between(0, u64::MAX) });
            nodes
        }
        What::Change { voter, learner, without } => {
            let places = places([voter, learner, without].map(Option::as_ref), cluster, stream);
            let nodes = places.concat();
            if !nodes.is_empty() {
                let [voters, learners, without] = places;
                give(asked, Order::Change { voters, learners, without });
            }
            nodes
        }
        _ => Vec::new(),
    }
}

/// The nodes for each place of a change. `All` leaves out the nodes of the other places.
fn places(targets: [Option<&Target>; 3], cluster: &Cluster, stream: &mut Stream) -> [Vec<u64>; 3] {
    let named = |who: Option<&Target>| {
        who.filter(|who| **who != Target::All).map(|who| resolve_many(who, cluster, stream))
    };
    let mut places = targets.map(named).map(Option::unwrap_or_default);
    if let Some(all) = targets.iter().position(|who| *who == Some(&Target::All)) {
        let named = places.concat();
        places[all] = cluster.ids().filter(|node| !named.contains(node)).collect();
    }
    places
}

/// Outputs a step in the life of a deployment.
pub(super) fn deployment(
    fault: u32,
    what: &What,
    nodes: Vec<u64>,
    outputs: &mut Outputs,
) -> (Hit, Vec<u64>) {
    if !nodes.is_empty() {
        outputs.actions.push(Action::Life { fault, nodes: nodes.clone(), begins: true });
    }
    (if what.is_instant() { Hit::Nothing } else { Hit::Displaced(nodes.clone()) }, nodes)
}

/// Cuts machines off from the outside, which is the node after the last machine.
pub(super) fn cut_outside(
    nodes: Vec<u64>,
    cluster: &Cluster,
    outputs: &mut Outputs,
) -> (Hit, Vec<u64>) {
    let outside = cluster.ids().count() as u64 + 1;
    let links = Vec::from_iter(nodes.iter().flat_map(|node| [(*node, outside), (outside, *node)]));
    outputs.actions.extend(links.iter().map(|&(from, to)| Action::Cut { from, to }));
    (Hit::Links(links), nodes)
}
