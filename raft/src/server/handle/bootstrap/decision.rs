//! Decides from the answers of its list whether a node bootstraps a cluster, and which address is
//! its own. Pure functions.
//!
//! A node bootstraps a cluster only if all of this holds:
//!
//! 1. Its list is complete: it reaches this node, and at every address a node answers that has no
//!    cluster.
//! 2. The number of nodes is known. Either each name stands for one node, or the settings give the
//!    number. A name with several addresses and a load balancer show only the nodes that are up.
//! 3. All those nodes report that their lists reach the same nodes. Otherwise, with the lists {A,
//!    C} and {B, C}, both A and B could have the lowest id, and begin two clusters.
//! 4. It has the lowest id of those that may bootstrap.
//!
//! Not here: the questions, the waits and the calls from outside the list ([`super::discovery`]).

use core::net::SocketAddr;
use std::collections::BTreeSet;

use crate::checksum::crc32c;
use crate::server::client::probe::{Card, Sighting};
use crate::types::NodeId;

/// One round of answers, and the node that has asked.
#[derive(Clone, Copy, Debug)]
pub(in crate::server::handle) struct Round<'a> {
    /// The asking node's id, and the number of its start.
    pub me: (NodeId, Option<u64>),
    /// The asking node's address according to its settings.
    pub given: Option<&'a str>,
    /// The address of its listener.
    pub bound: &'a str,
    /// The number of nodes by the settings.
    pub expected: Option<usize>,
    pub seen: &'a [Sighting],
}

impl<'a> Round<'a> {
    fn under(self, name: &str) -> impl Iterator<Item = &'a Sighting> {
        self.seen.iter().filter(move |seen| seen.name == name)
    }

    fn is_me(self, seen: &Sighting) -> bool {
        match &seen.card {
            Ok(card) => card.process() == self.me,
            // A node may be unable to reach itself through the address that others use.
            Err(_) => {
                let is_name_silent = || self.under(&seen.name).all(|seen| seen.card.is_err());
                self.given == Some(&seen.address)
                    || self.given == Some(&seen.name) && is_name_silent()
            }
        }
    }

    /// The other nodes that have answered.
    pub fn others(self) -> impl Iterator<Item = (&'a Sighting, &'a Card)> {
        self.seen
            .iter()
            .filter(move |seen| !self.is_me(seen))
            .filter_map(|seen| Some((seen, seen.card.as_ref().ok()?)))
    }

    /// The addresses at which a node may be missing.
    pub fn silent(self) -> impl Iterator<Item = &'a Sighting> {
        // A node that goes by a name need not listen at all addresses of its host.
        let is_host = move |name: &str| {
            self.names() > 1
                && self
                    .under(name)
                    .any(|seen| seen.card.as_ref().is_ok_and(|card| card.address() == Some(name)))
        };
        self.seen
            .iter()
            .filter(move |seen| seen.card.is_err() && !self.is_me(seen) && !is_host(&seen.name))
    }

    fn names(self) -> usize {
        BTreeSet::from_iter(self.seen.iter().map(|seen| &seen.name)).len()
    }

    /// This node, and those that have answered.
    pub fn nodes(self) -> BTreeSet<NodeId> {
        self.others().map(|(_, card)| card.node).chain([self.me.0]).collect()
    }

    pub fn is_listed(self) -> bool {
        self.seen.iter().any(|seen| self.is_me(seen))
    }

    /// Returns whether the list is empty, or leads to this node only.
    pub fn is_alone(self) -> bool {
        self.seen.iter().all(|seen| self.is_me(seen))
    }

    /// A majority of the nodes in the list, or 0 if this node is not among them. Two spellings of a
    /// node count once.
    pub fn majority(self) -> usize {
        // A name without an answer is one node, unless it is another spelling of an earlier one.
        let mut taken = BTreeSet::new();
        let is_new = |name: &&[Sighting]| {
            name.iter().filter(|seen| !taken.insert(seen.address.clone())).count() == 0
        };
        let is_silent =
            |name: &&[Sighting]| name.iter().all(|seen| seen.card.is_err() && !self.is_me(seen));
        let silent = self
            .seen
            .chunk_by(|one, other| one.name == other.name)
            .filter(is_silent)
            .filter(is_new)
            .count();

        let listed =
            if mutant!(SpellingsCountTwice) { self.names() } else { self.nodes().len() + silent };
        self.expected.or(self.is_listed().then_some(listed)).map_or(0, |nodes| nodes / 2 + 1)
    }

    /// Returns whether this node has reached itself without a proxy between.
    fn is_direct(self, seen: &Sighting) -> bool {
        let parse =
            |address: &str| address.parse().ok().map(|at: SocketAddr| at.ip().to_canonical());
        let port = |address: &str| address.rsplit(':').next().map(str::to_owned);
        if parse(self.bound).is_none_or(|host| !host.is_unspecified()) {
            return seen.address == self.bound;
        }

        // A connection to one of a host's own addresses comes from that address.
        let is_source = |from: &str| match (parse(from), parse(&seen.address)) {
            (Some(from), Some(to)) => from == to || from.is_loopback() && to.is_loopback(),
            _ => from == seen.address,
        };
        let came_from_itself = |card: &Card| card.told.seen_from.as_deref().is_none_or(is_source);
        port(self.bound) == port(&seen.address) && seen.card.as_ref().is_ok_and(came_from_itself)
    }

    /// The address at which the others reach this node. It is never a name or a balancer that leads
    /// to others, too.
    pub fn own_address(self, has_peers: bool) -> Option<&'a str> {
        let has_name_for_each = self.names() >= self.expected.unwrap_or(1 + usize::from(has_peers));
        let is_own_name = |seen: &Sighting| {
            has_name_for_each && self.under(&seen.name).all(|seen| self.is_me(seen))
        };
        let own = || self.seen.iter().filter(|seen| self.is_me(seen));
        let direct = || own().filter(|seen| self.is_direct(seen));

        // A forwarded port cannot be told from a balancer, but a list that names the others one by
        // one names this node, too.
        let forwarded = || {
            own().find(|seen| is_own_name(seen) && (!self.is_alone() || self.expected == Some(1)))
        };

        self.given
            .or_else(|| direct().find(|seen| is_own_name(seen)).map(|seen| seen.name.as_str()))
            .or_else(|| direct().next().map(|seen| seen.address.as_str()))
            .or_else(|| forwarded().map(|seen| seen.name.as_str()))
    }

    /// Returns whether a name may stand for more nodes than have answered.
    fn is_open(self, seen: &Sighting) -> bool {
        if self.is_alone() {
            let is_fixed = seen.name == seen.address || seen.name.starts_with("localhost:");
            let is_only_mine = self.is_direct(seen) && (is_fixed || self.given.is_none());
            return self.given != Some(&seen.name) && !is_only_mine;
        }

        let node = |seen: &Sighting| {
            if self.is_me(seen) {
                Some(self.me.0)
            } else {
                seen.card.as_ref().ok().map(|card| card.node)
            }
        };
        BTreeSet::from_iter(self.under(&seen.name).filter_map(node)).len() > 1
    }

    /// Checks the rules 1 and 2. Returns the digest of the nodes, or the reason to wait.
    pub fn bootstrappers(self) -> Result<u64, String> {
        let nodes = self.nodes();
        if self.others().any(|(_, card)| card.cluster.is_some()) {
            return Err("a node of the list has a cluster, so this node bootstraps none".to_owned());
        }
        if !self.is_listed() && !self.seen.is_empty() {
            return Err("the list does not reach this node, so it bootstraps no cluster".to_owned());
        }

        match (self.expected, self.seen.iter().find(|seen| self.is_open(seen))) {
            (Some(expected), _) if nodes.len() < expected && !mutant!(BootstrapBeforeAllAnswer) => {
                Err(format!(
                    "found {} of the {expected} nodes that a new cluster needs, {TOGETHER}",
                    nodes.len()
                ))
            }
            (None, Some(open)) if !mutant!(BootstrapBeforeAllAnswer) => Err(uncounted(&open.name)),
            _ if self.silent().next().is_some() => {
                Err(format!("a new cluster needs an answer from the whole list, {TOGETHER}"))
            }
            _ => Ok(digest(nodes.iter().map(ToString::to_string))),
        }
    }

    /// The digest that this node announces after this round. `before` is its last one.
    ///
    /// The digest stays while one of the same nodes claims the bootstrap. Otherwise A would claim,
    /// B would see that and withdraw its digest, and A's second round would fail for that reason.
    /// Other nodes still see the claim at A.
    pub fn bootstrappers_to_announce(self, before: Option<u64>) -> Option<u64> {
        let is_claimed = self.others().any(|(_, card)| card.cluster.is_some())
            && self.others().all(|(_, card)| card.told.is_starting)
            && self.silent().next().is_none();
        let are_same_nodes =
            |before: &u64| *before == digest(self.nodes().iter().map(ToString::to_string));
        if is_claimed { before.filter(are_same_nodes) } else { self.bootstrappers().ok() }
    }

    /// Checks all rules. Returns the reason why this node does not bootstrap the cluster.
    pub fn bootstraps(self) -> Result<(), String> {
        let ours = self.bootstrappers()?;
        for (Sighting { address, .. }, Card { node, told, .. }) in self.others() {
            match if mutant!(ListsNotCompared) { Some(ours) } else { told.bootstrappers } {
                Some(theirs) if theirs != ours => {
                    return Err(format!(
                        "{address}: found a list that reaches other nodes, expected the same \
                         `join` on all"
                    ));
                }
                // A node of 37f09a7 announces no digest. It bootstraps if it has the lowest id,
                // too.
                None if told.start.is_some() => {
                    return Err(format!(
                        "{address} is not ready to bootstrap a cluster; see its log"
                    ));
                }
                _ if *node <= self.me.0 && !told.yields => {
                    return Err(format!("the bootstrap is left to {address}; see its log"));
                }
                _ => {}
            }
        }
        Ok(())
    }
}

const TOGETHER: &str = "so start all nodes without waiting for the first (in a StatefulSet: \
                        `podManagementPolicy: Parallel`)";

/// The reason to wait at a name that does not tell how many nodes there are.
pub(in crate::server::handle) fn uncounted(name: &str) -> String {
    format!(
        "{name} may stand for more nodes than have answered; to bootstrap a cluster, give their \
         number with `Builder::expect_nodes`, or give `join` the address of each node as in its \
         `listen` or `advertise`"
    )
}

/// A digest of a set of texts. Nodes of different releases compare it.
pub(in crate::server::handle) fn digest(texts: impl Iterator<Item = String>) -> u64 {
    crc32c(Vec::from_iter(BTreeSet::from_iter(texts)).join(",").as_bytes()).into()
}

#[cfg(test)]
mod tests {
    use proptest::collection::{btree_set, vec};
    use proptest::prelude::*;

    use super::*;
    use crate::server::connecting::dialling::Trouble;
    use crate::server::wire::Introduction;

    fn address(node: u64) -> String {
        format!("10.0.0.{node}:1")
    }

    fn seen(name: &str, at: &str, node: Option<u64>) -> Sighting {
        let told = Introduction {
            start: node,
            seen_from: Some("10.0.0.0:999".into()),
            ..Introduction::default()
        };
        let card = node.map(|node| Card { node: NodeId(node), told, ..Card::default() });
        Sighting {
            name: name.into(),
            address: at.into(),
            card: card.ok_or(Trouble::Silent { address: at.into() }),
        }
    }

    /// Node 0, on all interfaces.
    fn round(seen: &[Sighting]) -> Round<'_> {
        Round { me: (NodeId(0), Some(0)), given: None, bound: "0.0.0.0:1", expected: None, seen }
    }

    /// The nodes that found if each reaches those of its view: 0 by their addresses, 1 by one name,
    /// 2 through a balancer.
    fn bootstrap(views: &[BTreeSet<u64>], way: usize, expected: Option<usize>) -> Vec<usize> {
        let mut told = vec![None; views.len()];
        let mut step = |me: usize| {
            let sight = |node: &u64| {
                let own = address(*node);
                let (name, at) =
                    [(&*own, &*own), ("name:1", &*own), ("10.9.9.9:1", "10.9.9.9:1")][way];
                let bootstrappers = told.get(usize::try_from(*node).unwrap());
                let mut seen = seen(name, at, bootstrappers.map(|_| *node));
                seen.card
                    .iter_mut()
                    .for_each(|card| card.told.bootstrappers = *bootstrappers.unwrap());
                seen
            };
            let (seen, id) = (Vec::from_iter(views[me].iter().map(sight)), me as u64);
            let round = Round {
                me: (NodeId(id), Some(id)),
                given: Some(&address(id)),
                bound: &address(id),
                expected,
                seen: &seen,
            };
            told[me] = round.bootstrappers().ok();
            round.bootstraps().is_ok()
        };
        (0..views.len()).for_each(|me| _ = step(me));
        (0..views.len()).filter(|me| step(*me)).collect()
    }

    proptest! {
        #![proptest_config(squall_effort::cases(256))]

        /// Node 5 is down. The nodes share a few views, so that they often agree.
        #[test]
        fn founders_have_no_node_in_common(
            few in vec(btree_set(0..6_u64, 1..5), 3),
            picks in vec(0..3_usize, 5),
            way in 0..3_usize,
            expected in proptest::option::of(3..5_usize),
        ) {
            let view = |me: u64, pick| few.iter().cycle()
                .skip(pick).take(3).find(|view| view.contains(&me)).unwrap_or(&few[0]).clone();
            let views = Vec::from_iter((0..).zip(picks).map(|(me, pick)| view(me, pick)));
            let bootstrappers = bootstrap(&views, way, expected);
            let reached =
                Vec::from_iter(bootstrappers.iter().flat_map(|bootstrapper| &views[*bootstrapper]));
            prop_assert!(
                BTreeSet::from_iter(&reached).len() == reached.len() && !reached.contains(&&5)
            );
            prop_assert!(way == 0 || bootstrappers.len() <= usize::from(expected.is_some()));
        }

        #[test]
        fn nodes_that_all_reach_each_other_have_one_founder(
            nodes in 1..8_usize, way in 0..3_usize
        ) {
            let views = vec![BTreeSet::from_iter(0..nodes as u64); nodes];
            prop_assert_eq!(bootstrap(&views, way, (way > 0).then_some(nodes)), [0]);
        }
    }

    #[test]
    fn a_node_takes_no_shared_name_and_no_balancer_for_its_address() {
        let (own, other) =
            (seen("name:1", "10.0.0.0:1", Some(0)), seen("b:1", "10.0.0.1:1", Some(1)));
        let proxy = seen("proxy:1", "10.9.9.9:1", Some(0));
        for (seen, has_peers, expected) in [
            (vec![own.clone()], false, Some("name:1")),
            (vec![own.clone()], true, Some("10.0.0.0:1")),
            (vec![own.clone(), seen("name:1", "10.0.0.1:1", None)], false, Some("10.0.0.0:1")),
            (vec![proxy.clone(), own, other.clone()], true, Some("name:1")),
            (vec![proxy.clone()], false, None),
            (vec![proxy.clone(), other.clone()], true, Some("proxy:1")),
            (vec![proxy, seen("proxy:1", "10.9.9.9:1", Some(1)), other], true, None),
        ] {
            assert_eq!(round(&seen).own_address(has_peers), expected, "{seen:?}");
        }
    }

    #[test]
    fn two_spellings_of_a_node_count_once() {
        let spelt = |node| {
            [address(node), format!("n{node}:1")]
                .map(|name| seen(&name, &address(node), (node < 2).then_some(node)))
        };
        assert_eq!(round(&[0, 1, 2].map(spelt).concat()).majority(), 2);
    }
}
