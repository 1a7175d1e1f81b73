//! Looks for other clusters and for copies of this member at the addresses of its list: at its
//! start, and while it runs.
//!
//! Members refuse the copy of a peer (`node/identity`). But the only voter of a cluster needs no
//! peer, so each copy of its folder leads and takes writes. Such copies halt when they meet, and
//! their folders remember that.
//!
//! Not here: a copy that answers before the server boots ([`super::discovery`]).

use crate::node::HaltReason;
use crate::server::client::probe;
use crate::server::client::probe::{Question, Sighting};
use crate::server::connecting::cluster_pin;
use crate::server::connecting::cluster_pin::side;
use crate::server::env::Env;
use crate::server::env::tasks::lock;
use crate::server::handle::{Inner, record};
use crate::server::wire::Introduction;
use crate::status::{Breaker, Kind, ProblemKind, Status};
use crate::types::{LogIndex, NodeId};

/// The time between two rounds of questions, for a member that is the only voter or has no leader.
const ROUND_NS: u64 = 500_000_000;

/// Any other member asks in one of this many rounds.
const ROUNDS_WHILE_WELL: u64 = 10;

/// Works until it is dropped.
pub(in crate::server::handle) async fn watch<E: Env>(inner: &Inner<E>, list: &[String]) {
    for round in 0_u64.. {
        inner.pause(ROUND_NS).await;
        let own = inner.status();
        let is_due =
            is_only_voter(&own) || own.leader.is_none() || round.is_multiple_of(ROUNDS_WHILE_WELL);
        if own.role.is_some() && is_due {
            act_on(inner, &ask(inner, list, &own).await).await;
        }
    }
}

/// Asks the names at which no connected member is. The question tells who asks, so a copy learns of
/// this member, too.
async fn ask<E: Env>(inner: &Inner<E>, list: &[String], own: &Status) -> Vec<Sighting> {
    let is_taken = |name: &String| {
        own.members
            .iter()
            .any(|member| member.address.as_ref() == Some(name) && is_reached(own, member.id))
    };
    let names = Vec::from_iter(list.iter().filter(|name| !is_taken(name)).cloned());
    let (address, member) = (Some(inner.address.clone()), Some(own.id.0));
    let question = Question::of_member(inner.scale);
    let told =
        Introduction { start: own.start, origin: own.origin, address, member, ..question.told };
    probe::survey(
        &inner.env,
        &names,
        &Question { cluster: own.cluster, told, samples: 0, ..question },
    )
    .await
}

async fn act_on<E: Env>(inner: &Inner<E>, seen: &[Sighting]) {
    let own = inner.status();
    let caller = inner.shared.upgrade().and_then(|shared| lock(&shared.profile().copy).take());
    let caller = caller
        .filter(|(_, origin)| is_only_voter(&own) || cluster_pin::differ(own.origin, *origin));
    let called =
        caller.map(|(address, _)| about_copy(&address, &format!("this one is {}", side(&own))));
    if let Some(words) =
        copy_among(&own, seen).or(called).filter(|_| !mutant!(RestoredCopiesContinue))
    {
        // This comes first, because a service exits when its member halts.
        if let Err(error) = record::note_copy(&inner.env).await {
            tracing::warn!(target: "squall", node = own.id.0, "{error}");
        }
        if let Some(shared) = inner.shared.upgrade() {
            shared.halt_because(HaltReason::FolderInUseTwice, words);
        }
        return;
    }

    members_among(&own, seen)
        .filter(|(node, _)| !is_reached(&own, *node))
        .for_each(|(node, address)| inner.learn_address(node, address));
    if let Some(shared) = inner.shared.upgrade() {
        shared.note_problem(
            ProblemKind::Split,
            strangers(&own, seen)
                .next()
                .filter(|_| !mutant!(OtherClusterUnreported))
                .map(|(at, theirs)| about_stranger(&own, at, theirs)),
        );
    }
}

/// The reason why a member that has read its folder must not continue, if there is one.
pub(in crate::server::handle) fn objection(own: &Status, seen: &[Sighting]) -> Option<String> {
    // A peer that has lost its disk and has begun anew must not keep the members with the data from
    // starting.
    let has_begun_empty = |theirs: &Status| {
        let is_at_peer = own
            .members
            .iter()
            .any(|member| member.address.as_deref() == cluster_pin::address_of(theirs));
        is_at_peer
            && theirs.snapshot.index == LogIndex(0)
            && theirs.last_index < own.last_index
            && own.member(theirs.id).is_none()
    };

    let is_confirmed = seen.iter().flat_map(|seen| &seen.card).any(|card| {
        card.cluster == Some(own.cluster) && card.node != own.id && own.member(card.node).is_some()
    }) || members_among(own, seen).next().is_some();
    let stranger = strangers(own, seen)
        .find(|(_, theirs)| !is_confirmed && !has_begun_empty(theirs) || mutant!(YieldToEmptyPeer));
    copy_among(own, seen).or_else(|| stranger.map(|(at, theirs)| about_stranger(own, at, theirs)))
}

/// The other nodes of this member's cluster that have answered, each with its own address.
pub(in crate::server::handle) fn members_among<'a>(
    own: &'a Status,
    seen: &'a [Sighting],
) -> impl Iterator<Item = (NodeId, &'a str)> {
    seen.iter().filter_map(|seen| {
        let card = seen
            .card
            .as_ref()
            .ok()
            .filter(|card| card.node != own.id && card.cluster == Some(own.cluster))?;
        let is_kin = seen.status().map_or_else(
            |_| own.member(card.node).is_some(),
            |theirs| cluster_pin::are_kin(own, theirs),
        );
        // A plain server tells no address.
        let address = card.address().or_else(|| {
            seen.status().is_ok_and(cluster_pin::is_working).then_some(&*seen.address)
        })?;
        is_kin.then_some((card.node, address))
    })
}

/// The working members of other clusters. A node that has never joined one has no data, and does
/// not count.
fn strangers<'a>(
    own: &'a Status,
    seen: &'a [Sighting],
) -> impl Iterator<Item = (&'a str, &'a Status)> {
    probe::answers(seen)
        .into_iter()
        .filter(|(_, theirs)| cluster_pin::is_working(theirs) && !cluster_pin::are_kin(own, theirs))
}

/// Describes a copy of this member that takes writes apart from it. The member's own status must be
/// newer than the answers.
fn copy_among(own: &Status, seen: &[Sighting]) -> Option<String> {
    probe::answers(seen).into_iter().find_map(|(name, theirs)| {
        let is_twin =
            (theirs.cluster, theirs.id) == (own.cluster, own.id) && theirs.start != own.start;
        // No member can be ahead of the only voter.
        let is_ahead = cluster_pin::are_kin(own, theirs) && theirs.commit_index > own.last_index;
        let is_copy = if is_only_voter(own) {
            is_twin || is_ahead
        } else {
            is_twin && cluster_pin::differ(own.origin, theirs.origin)
        };
        let sides = || format!("that one is {}, and this one is {}", side(theirs), side(own));
        (is_copy && !mutant!(RestoredCopiesContinue))
            .then(|| about_copy(cluster_pin::address_of(theirs).unwrap_or(name), &sides()))
    })
}

fn is_only_voter(own: &Status) -> bool {
    own.members
        .iter()
        .filter(|member| member.kind != Kind::Learner)
        .map(|member| member.id)
        .eq([own.id])
}

fn is_reached(own: &Status, node: NodeId) -> bool {
    node == own.id || own.member(node).is_some_and(|member| member.breaker == Some(Breaker::Closed))
}

pub(in crate::server::handle) fn about_copy(address: &str, sides: &str) -> String {
    format!(
        "{address}: found a cluster that runs on a copy of this folder, expected one node for each \
         folder; {sides}; each copy may have writes of its own, so keep them all, compare them \
         with `squallctl wal inspect`, run one of them, and give the other nodes new folders"
    )
}

fn about_stranger(own: &Status, name: &str, theirs: &Status) -> String {
    format!(
        "{}: found {}, expected one of cluster {}, to which this folder belongs; this node is {}; \
         each side may have data that the other lacks, so keep all folders, and correct `join`, or \
         stop the nodes of the cluster that you do not want",
        cluster_pin::address_of(theirs).unwrap_or(name),
        side(theirs),
        own.cluster,
        side(own)
    )
}
