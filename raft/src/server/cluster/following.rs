//! A client that learns the members from the cluster, and follows them when they change or move.
//!
//! Not here: the question to an address (`server/client/probe.rs`).

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use super::member::{Link, Local, Member};
use super::{ClientState, ClusterClient, Failure, SESSIONS_MAX};
use crate::scale::Scale;
use crate::server::client::probe::{Needed, Question, Sighting};
use crate::server::client::{Options, probe};
use crate::server::connecting::cluster_pin;
use crate::server::connecting::cluster_pin::ClusterPin;
use crate::server::env::Env;
use crate::server::env::tasks::{Boxed, lock};
use crate::server::pace::Pace;
use crate::status::Status;
use crate::types::NodeId;

/// The time between two looks at the members, while calls miss one that cannot be reached.
const LOOK_NS: u64 = 1_000_000_000;

/// At least one of this many looks is taken.
const LOOKS_WHILE_WELL: u64 = 30;

impl<E: Env> ClusterClient<E> {
    /// Connects to the cluster at these addresses: of members, of a load balancer, or names with
    /// several addresses. The client learns the members from it, and follows them when they change
    /// or move. It never turns to another cluster, even one with the same id.
    ///
    /// # Errors
    /// [`Failure::Address`] if members of two clusters answer, or with the trouble at each address
    /// if no member does. [`Self::new`] connects to members of older releases.
    pub async fn connect(env: E, addresses: impl Addresses) -> Result<Self, Failure> {
        Self::connect_to(env, addresses.into_list(), ClusterPin::default()).await
    }

    /// Like [`Self::connect`], for an operator's tool. It gets one of the few connections that
    /// members reserve, so it works while clients have taken all others. With TLS, that needs the
    /// certificate of an operator or a member.
    ///
    /// # Errors
    /// As [`Self::connect`].
    pub async fn connect_as_operator(env: E, addresses: impl Addresses) -> Result<Self, Failure> {
        Self::connect_to(env, addresses.into_list(), ClusterPin::new(Pace::default(), true)).await
    }

    #[inline(never)]
    fn connect_to(
        env: E,
        addresses: Vec<String>,
        cluster_pin: ClusterPin,
    ) -> Boxed<'static, Result<Self, Failure>> {
        Box::pin(async move {
            let seen = probe::discover(
                &env,
                &addresses,
                &cluster_pin.pace,
                cluster_pin.is_privileged,
                Needed::One,
            )
            .await;
            let client = Self::of_sightings(&env, &seen, cluster_pin).map_err(Failure::Address)?;
            env.spawn(keep_following(Arc::downgrade(&client.shared), env.clone(), addresses));
            Ok(client)
        })
    }

    /// Asks every address of every name for its status, all at the same time and whichever cluster
    /// answers. A load balancer is asked several times, and has one result for each member that has
    /// answered.
    pub async fn statuses_at(
        env: E,
        addresses: impl Addresses,
    ) -> Vec<(String, Result<Status, Failure>)> {
        Self::statuses_with_pace(env, addresses.into_list(), &Pace::default()).await
    }

    /// Like [`Self::statuses_at`]. Calls that share a pace wait no longer for a silent address than
    /// their cluster needs.
    #[doc(hidden)]
    pub async fn statuses_with_pace(
        env: E,
        names: Vec<String>,
        pace: &Pace,
    ) -> Vec<(String, Result<Status, Failure>)> {
        let all = probe::statuses(&env, &names, pace).await;
        all.into_iter()
            .map(|(address, status)| (address, status.map_err(Failure::Address)))
            .collect()
    }

    /// A client of the one cluster that has answered.
    pub(in crate::server) fn of_sightings(
        env: &E,
        seen: &[Sighting],
        cluster_pin: ClusterPin,
    ) -> Result<Self, String> {
        let answers = probe::answers(seen);
        if let Some(split) = cluster_pin::split(&answers) {
            return Err(format!("{split}; give the addresses of one cluster only"));
        }

        let Some((reached, status)) = probe::best(&answers) else {
            let troubles = Vec::from_iter(seen.iter().filter_map(|seen| seen.status().err()));
            return Err(if seen.is_empty() {
                "found no address, expected that of a member".to_owned()
            } else {
                troubles.join("; ")
            });
        };

        let mut entrances = Vec::from_iter(
            seen.iter()
                .filter(|seen| seen.is_detour() && !mutant!(BalancerUnused))
                .map(|seen| seen.name.clone()),
        );
        entrances.dedup();

        let cluster_pin = Arc::new(cluster_pin.through(entrances));
        status.origin.into_iter().for_each(|origin| _ = cluster_pin.origin.set(origin));
        let first = Member::connect(
            env,
            Options::new(
                status.cluster,
                status.id,
                cluster_pin::address_of(status).unwrap_or(reached),
            ),
            &cluster_pin,
        );

        let client = Self::of_members(env.clone(), cluster_pin, vec![first], SESSIONS_MAX);
        client.shared.follow(status, Some(reached));
        Ok(client)
    }

    /// A client within a member's process. That member's [status](Self::follow) names the others.
    pub(in crate::server) fn within_member(
        env: E,
        options: Options,
        scale: Scale,
        call: Local,
    ) -> Self {
        let own = Arc::new(Member { options, link: Link::Local(env.clone(), call) });
        Self::of_members(env, ClusterPin::of_member(scale).into(), vec![own], SESSIONS_MAX)
    }

    /// Takes the members from a status.
    pub(in crate::server) fn follow(&self, status: &Status) {
        status.origin.into_iter().for_each(|origin| _ = self.shared.cluster_pin.origin.set(origin));
        self.shared.follow(status, None);
    }

    /// Connects to a member at an address, unless that is its present one.
    pub(in crate::server) fn know(&self, node: NodeId, address: &str) {
        self.shared.know(node, address);
    }

    /// Asks a member no more.
    pub(in crate::server) fn forget(&self, gone: NodeId) {
        self.shared.forget(|node| node == gone);
    }

    /// Ends all connections. Requests in flight fail.
    pub(in crate::server) fn close(&self) {
        self.shared.forget(|_| true);
        self.shared.rerouted.notify_waiters();
    }
}

/// One address, several in a list or with commas between them, or none.
pub trait Addresses {
    /// The single addresses.
    fn into_list(self) -> Vec<String>;
}

impl Addresses for &str {
    fn into_list(self) -> Vec<String> {
        self.split(',')
            .map(str::trim)
            .filter(|address| !address.is_empty())
            .map(str::to_owned)
            .collect()
    }
}

impl Addresses for &String {
    fn into_list(self) -> Vec<String> {
        self.as_str().into_list()
    }
}

impl Addresses for String {
    fn into_list(self) -> Vec<String> {
        self.as_str().into_list()
    }
}

impl<T: AsRef<str>> Addresses for &[T] {
    fn into_list(self) -> Vec<String> {
        self.iter().flat_map(|text| text.as_ref().into_list()).collect()
    }
}

impl<T: AsRef<str>> Addresses for &Vec<T> {
    fn into_list(self) -> Vec<String> {
        self.as_slice().into_list()
    }
}

impl<T: AsRef<str>> Addresses for Vec<T> {
    fn into_list(self) -> Vec<String> {
        self.as_slice().into_list()
    }
}

impl<T: AsRef<str>, const N: usize> Addresses for [T; N] {
    fn into_list(self) -> Vec<String> {
        self.as_slice().into_list()
    }
}

impl<T: AsRef<str>> Addresses for Option<T> {
    fn into_list(self) -> Vec<String> {
        self.as_slice().into_list()
    }
}

/// Looks at the members now and then, until the client is dropped. The pauses double while a member
/// stays away and no call needs it.
async fn keep_following<E: Env>(client: Weak<ClientState<E>>, env: E, first: Vec<String>) {
    let (mut lost_before, mut looks_alike) = (Vec::new(), 0_u64);
    for look in 1_u64.. {
        env.sleep_until(env.now().plus_ns(LOOK_NS)).await;
        let Some((members, cluster_pin)) =
            client.upgrade().map(|client| (client.present(), Arc::clone(&client.cluster_pin)))
        else {
            return;
        };
        let lost = Vec::from_iter(
            members.iter().filter(|member| member.is_lost()).map(|member| member.options.node),
        );
        let missed =
            members.iter().filter(|member| member.was_missed() && member.is_lost()).count();
        looks_alike = if lost == lost_before { looks_alike + 1 } else { 1 };
        let is_due = missed > 0
            || !lost.is_empty() && looks_alike.is_power_of_two()
            || look.is_multiple_of(LOOKS_WHILE_WELL);
        lost_before = lost;
        if !is_due {
            continue;
        }

        let question =
            Question::for_status(cluster_pin.pace.of_attempts(), cluster_pin.is_privileged);
        // A node that has replaced a member often has its address.
        let addresses =
            Vec::from_iter(members.into_iter().map(|member| member.options.address.clone()));
        let names =
            Vec::from_iter(BTreeSet::from_iter(addresses.into_iter().chain(first.iter().cloned())));
        let seen = probe::survey(&env, &names, &Question { samples: 0, ..question }).await;
        let Some(client) = client.upgrade() else { return };
        let ours = Vec::from_iter(seen.iter().filter(|seen| client.is_own(seen)).cloned());
        let has_leader =
            |seen: &Sighting| seen.status().is_ok_and(|status| status.leader.is_some());
        client
            .last_applied
            .sees_successor
            .store(ours.is_empty() && seen.iter().any(has_leader), Ordering::Relaxed);
        if let Some((reached, status)) = probe::best(&probe::answers(&ours)) {
            client.follow(status, Some(reached));
        }
    }
}

impl<E: Env> ClientState<E> {
    /// Returns whether a member of this client's cluster has answered.
    fn is_own(&self, seen: &Sighting) -> bool {
        let members = lock(&self.members);
        let (Ok(card), Ok(status), Some(first)) = (&seen.card, seen.status(), members.first())
        else {
            return false;
        };
        let is_known = |node| members.iter().any(|member| member.options.node == node);
        cluster_pin::is_kin(
            first.options.cluster,
            self.cluster_pin.origin.get().copied(),
            is_known,
            status,
        ) && self.cluster_pin.admits(card.node, card.boot, &card.told)
    }

    /// The members that are not gone.
    pub(super) fn present(&self) -> Vec<Arc<Member<E>>> {
        lock(&self.members).iter().filter(|member| !member.is_gone()).cloned().collect()
    }

    /// Takes the members from a status. Its sender has answered at `reached`, which may be a load
    /// balancer. So that address counts only if the sender tells none, as a plain server does.
    pub(super) fn follow(&self, status: &Status, reached: Option<&str>) {
        // A node that catches up goes through the members of the past.
        if status.member(status.id).is_none() && !status.is_removed {
            return;
        }
        for member in &status.members {
            if let Some(address) =
                member.address.as_deref().or(reached.filter(|_| member.id == status.id))
            {
                self.know(member.id, address);
            }
        }
        if status.leader.is_some() {
            self.forget(|node| status.member(node).is_none() && node != status.id);
        }
    }

    pub(super) fn know(&self, node: NodeId, address: &str) {
        let (mut route, mut members) = (lock(&self.route), lock(&self.members));
        let Some(first) =
            members.first().filter(|_| members.iter().any(|member| !member.is_gone()))
        else {
            return;
        };

        let options = Options { node, address: address.to_owned(), ..first.options.clone() };
        match members.iter_mut().find(|member| member.options.node == node) {
            Some(known)
                if matches!(known.link, Link::Local(..))
                    || known.options.address == address && !known.is_gone() =>
            {
                return;
            }
            Some(known) => {
                let own = self.own.clone().filter(|own| own.options.node == node);
                *known =
                    own.unwrap_or_else(|| Member::connect(&self.env, options, &self.cluster_pin));
            }
            None => {
                members.push(Member::connect(&self.env, options, &self.cluster_pin));
                route.add_leader(node, self.env.entropy());
            }
        }
        self.rerouted.notify_waiters();
    }

    fn forget(&self, is_gone: impl Fn(NodeId) -> bool) {
        for member in lock(&self.members)
            .iter_mut()
            .filter(|member| !member.is_gone() && is_gone(member.options.node))
        {
            *member = Arc::new(Member { options: member.options.clone(), link: Link::Gone });
        }
    }
}
