//! Resolves targets to nodes and cuts to links, at the moment when a fault begins.
//!
//! Not here: the effects of a fault ([`crate::run::faults`]).

use std::collections::BTreeMap;

use crate::entropy::Stream;
use crate::run::cluster::Cluster;
use crate::scenario::{Cut, Target};

/// A target that no node matches, because nodes are numbered from 1.
const NOBODY: Target = Target::Node(0);

/// Directed links, as pairs of sender and receiver.
pub(crate) type Links = Vec<(u64, u64)>;

/// Draws one of the nodes that match a target now.
fn resolve(target: &Target, cluster: &Cluster, stream: &mut Stream) -> Option<u64> {
    let fitting: Vec<u64> = cluster.ids().filter(|node| cluster.fits(target, *node)).collect();
    draw(&fitting, stream)
}

fn draw(from: &[u64], stream: &mut Stream) -> Option<u64> {
    let place = stream.below(from.len() as u64);
    from.get(usize::try_from(place).ok()?).copied()
}

/// Replaces named targets and the targets of a list by their nodes. Gives new names to the nodes
/// that it finds.
pub(crate) fn settle(
    who: &mut Target,
    names: &mut BTreeMap<String, u64>,
    cluster: &Cluster,
    stream: &mut Stream,
) {
    match who {
        Target::Each(items) => {
            *items =
                settle_list(items, names, cluster, stream).into_iter().map(Target::Node).collect()
        }
        _ => who.replace_items(&mut |item| settle_name(item, names, cluster, stream)),
    }
}

/// Finds another node for each target of a list. Targets that few nodes match go first, so that the
/// others leave them these.
fn settle_list(
    items: &mut [Target],
    names: &mut BTreeMap<String, u64>,
    cluster: &Cluster,
    stream: &mut Stream,
) -> Vec<u64> {
    for item in items.iter_mut().filter(|item| !matches!(item, Target::As(..))) {
        settle_name(item, names, cluster, stream);
    }
    items.sort_by_key(|item| cluster.ids().filter(|node| cluster.fits(item, *node)).count());

    let mut nodes = Vec::new();
    for item in items {
        let free: Vec<u64> = cluster
            .ids()
            .filter(|node| cluster.fits(item, *node) && !nodes.contains(node))
            .collect();
        let Some(node) = draw(&free, stream) else { continue };
        if let Target::As(name, _) = item {
            names.insert(name.clone(), node);
        }
        nodes.push(node);
    }
    nodes
}

fn settle_name(
    who: &mut Target,
    names: &mut BTreeMap<String, u64>,
    cluster: &Cluster,
    stream: &mut Stream,
) {
    let named = if let Target::Not(inner) = &*who { inner } else { &*who };
    let node = match named {
        Target::As(name, inner) => {
            resolve(inner, cluster, stream).inspect(|node| _ = names.insert(name.clone(), *node))
        }
        Target::Same(name) => names.get(name).copied(),
        _ => return,
    };
    *who = match (node, &*who) {
        (Some(node), Target::Not(_)) => Target::Not(Box::new(Target::Node(node))),
        (Some(node), _) => Target::Node(node),
        (None, _) => NOBODY,
    };
}

/// Every node for `All` and for a list that was [settled](settle), else the one that [`resolve`]
/// finds.
pub(crate) fn resolve_many(target: &Target, cluster: &Cluster, stream: &mut Stream) -> Vec<u64> {
    if target.is_several() {
        return cluster.ids().filter(|node| cluster.fits(target, *node)).collect();
    }
    resolve(target, cluster, stream).into_iter().collect()
}

/// The links of a cut, and the nodes that it hits. Both are empty if there is no link.
pub(crate) fn links_of(cut: &Cut, cluster: &Cluster, stream: &mut Stream) -> (Links, Vec<u64>) {
    let (links, nodes) = match cut {
        Cut::Isolate(target) => {
            let nodes = resolve_many(target, cluster, stream);
            // Each node is a group of its own, because isolated nodes cannot reach each other
            // either.
            let rest = others(cluster, &nodes);
            let groups: Vec<Vec<u64>> =
                nodes.iter().map(|node| vec![*node]).chain([rest]).collect();
            (between(&groups), nodes)
        }
        Cut::Split { with, size } => {
            split(with, stream.between(size.low, size.high), cluster, stream)
        }
        Cut::Groups(groups) => (between(groups), groups.first().cloned().unwrap_or_default()),
        Cut::OneWay { from, to } => directed(from, to, cluster, stream),
    };
    if links.is_empty() { (links, Vec::new()) } else { (links, nodes) }
}

fn split(with: &Target, size: u64, cluster: &Cluster, stream: &mut Stream) -> (Links, Vec<u64>) {
    let mut side = resolve_many(with, cluster, stream);
    if side.is_empty() {
        return (Vec::new(), Vec::new());
    }
    let mut rest = others(cluster, &side);
    while (side.len() as u64) < size
        && let Some(companion) = draw(&rest, stream)
    {
        side.push(companion);
        rest.retain(|node| *node != companion);
    }
    if rest.is_empty() {
        return (Vec::new(), Vec::new());
    }
    (between(&[side.clone(), rest]), side)
}

fn others(cluster: &Cluster, without: &[u64]) -> Vec<u64> {
    cluster.ids().filter(|node| !without.contains(node)).collect()
}

/// All links, in both directions, between nodes of different groups.
fn between(groups: &[Vec<u64>]) -> Links {
    let mut links = Vec::new();
    for (i, group) in groups.iter().enumerate() {
        for other in groups.iter().enumerate().filter(|(j, _)| i != *j).flat_map(|(_, other)| other)
        {
            links.extend(group.iter().map(|node| (*node, *other)));
        }
    }
    links
}

/// The links from one end to the other, and the nodes that they hit. Both are empty if there is no
/// link. `Others` at one end means every node except those at the other end.
pub(crate) fn directed(
    from: &Target,
    to: &Target,
    cluster: &Cluster,
    stream: &mut Stream,
) -> (Links, Vec<u64>) {
    let mut senders =
        if *from == Target::Others { Vec::new() } else { resolve_many(from, cluster, stream) };
    let mut receivers =
        if *to == Target::Others { Vec::new() } else { resolve_many(to, cluster, stream) };
    if senders.len() == 1 && senders == receivers {
        // A node has no link to itself, so one end is drawn again.
        let node = senders[0];
        let mut another = |target: &Target| {
            let fitting: Vec<u64> = cluster
                .ids()
                .filter(|other| *other != node && cluster.fits(target, *other))
                .collect();
            draw(&fitting, stream)
        };
        match another(to) {
            Some(receiver) => receivers = vec![receiver],
            None => senders = another(from).into_iter().collect(),
        }
    }

    let about = if *from == Target::Others { receivers.clone() } else { senders.clone() };
    if *from == Target::Others && !receivers.is_empty() {
        senders = others(cluster, &receivers);
    }

    if *to == Target::Others && !senders.is_empty() {
        receivers = others(cluster, &senders);
    }
    let links = senders
        .iter()
        .flat_map(|from| receivers.iter().map(|to| (*from, *to)))
        .filter(|(from, to)| from != to);
    let links: Links = links.collect();
    if links.is_empty() { (links, Vec::new()) } else { (links, about) }
}
