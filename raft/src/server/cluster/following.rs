//! A client that learns the members from the cluster, and follows them when they change or move.
//!
//! Not here: the question to an address (`server/probe.rs`).

use std::sync::{Arc, Weak};

use super::member::{Link, Local, Member};
use super::{ClientState, ClusterClient, Failure, SESSIONS_MAX};
use crate::server::client::Options;
use crate::server::env::Env;
use crate::server::probe::member_at;
use crate::server::tasks::lock;
use crate::status::Status;
use crate::types::NodeId;

/// The time between two looks at the members, while one of them cannot be reached.
const LOOK_NS: u64 = 1_000_000_000;

/// Otherwise, one of so many looks is taken.
const LOOKS_WHILE_WELL: u64 = 30;

impl<E: Env> ClusterClient<E> {
    /// Connects to the cluster of the first address at which a member answers. The client learns the other members from it, and
    /// follows them when they change or move. It never turns to another cluster.
    ///
    /// # Errors
    /// [`Failure::Address`] with the trouble at each address, if no member answers. [`Self::new`] connects to members of older
    /// releases.
    pub async fn connect(env: E, addresses: impl Addresses) -> Result<Self, Failure> {
        let (addresses, mut troubles) = (addresses.into_list(), Vec::new());
        for address in &addresses {
            let status = match member_at(&env, address, None).await {
                Ok(status) => status,
                Err(trouble) => {
                    troubles.push(trouble);
                    continue;
                }
            };
            let first = Member::connect(&env, Options::new(status.cluster, status.id, address.as_str()));
            let client = Self::of_members(env.clone(), vec![first], SESSIONS_MAX);
            client.shared.follow(&status, Some(address));
            env.spawn(keep_following(Arc::downgrade(&client.shared), env.clone(), addresses.clone()));
            return Ok(client);
        }
        Err(Failure::Address(if troubles.is_empty() {
            "found no address, expected that of a member".to_owned()
        } else {
            troubles.join("; ")
        }))
    }

    /// Asks each address for its status, whichever cluster answers.
    pub async fn statuses_at(env: E, addresses: impl Addresses) -> Vec<(String, Result<Status, Failure>)> {
        let mut all = Vec::new();
        for address in addresses.into_list() {
            let status = member_at(&env, &address, None).await.map_err(Failure::Address);
            all.push((address, status));
        }
        all
    }

    /// A client within a member's process. That member's [status](Self::follow) tells it the others.
    pub(in crate::server) fn within_member(env: E, options: Options, call: Local) -> Self {
        let own = Arc::new(Member { options, link: Link::Local(env.clone(), call) });
        Self::of_members(env, vec![own], SESSIONS_MAX)
    }

    /// Takes the members from a status.
    pub(in crate::server) fn follow(&self, status: &Status) {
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

    /// Ends all connections. Requests under way fail.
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
        self.split(',').map(str::trim).filter(|address| !address.is_empty()).map(str::to_owned).collect()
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

/// Looks at the members now and then, until the client is dropped.
async fn keep_following<E: Env>(client: Weak<ClientState<E>>, env: E, first: Vec<String>) {
    for look in 1_u64.. {
        env.sleep_until(env.now().plus_ns(LOOK_NS)).await;
        let Some(members) = client.upgrade().map(|client| client.present()) else { return };
        if members.iter().all(|member| member.trouble().is_none()) && !look.is_multiple_of(LOOKS_WHILE_WELL) {
            continue;
        }
        let cluster = members.first().map(|member| member.options.cluster);
        let (well, troubled): (Vec<_>, Vec<_>) = members.into_iter().partition(|member| member.trouble().is_none());
        // A node that has replaced a member often has its address.
        let addresses = Vec::from_iter(well.into_iter().chain(troubled).map(|member| member.options.address.clone()));
        for address in addresses.iter().chain(&first) {
            let Ok(status) = member_at(&env, address, cluster).await else { continue };
            client.upgrade().iter().for_each(|client| client.follow(&status, Some(address)));
            if status.leader.is_some() {
                break;
            }
        }
    }
}

impl<E: Env> ClientState<E> {
    /// The members that are not gone.
    pub(super) fn present(&self) -> Vec<Arc<Member<E>>> {
        lock(&self.members).iter().filter(|member| !member.is_gone()).cloned().collect()
    }

    /// Takes the members from a status. Its sender has answered at `reached`, which may be the end of a tunnel.
    pub(super) fn follow(&self, status: &Status, reached: Option<&str>) {
        // A node that catches up goes through the members of the past.
        if status.member(status.id).is_none() && !status.is_removed {
            return;
        }
        for member in &status.members {
            if let Some(address) = reached.filter(|_| member.id == status.id).or(member.address.as_deref()) {
                self.know(member.id, address);
            }
        }
        if status.leader.is_some() {
            self.forget(|node| status.member(node).is_none() && node != status.id);
        }
    }

    pub(super) fn know(&self, node: NodeId, address: &str) {
        let (mut route, mut members) = (lock(&self.route), lock(&self.members));
        let Some(first) = members.first().filter(|_| members.iter().any(|member| !member.is_gone())) else { return };
        let options = Options { node, address: address.to_owned(), ..first.options.clone() };
        match members.iter_mut().find(|member| member.options.node == node) {
            Some(known) if matches!(known.link, Link::Local(..)) || known.options.address == address && !known.is_gone() => {
                return;
            }
            Some(known) => *known = Member::connect(&self.env, options),
            None => {
                members.push(Member::connect(&self.env, options));
                route.add_leader(node, self.env.entropy());
            }
        }
        self.rerouted.notify_waiters();
    }

    fn forget(&self, is_gone: impl Fn(NodeId) -> bool) {
        for member in lock(&self.members).iter_mut().filter(|member| !member.is_gone() && is_gone(member.options.node)) {
            *member = Arc::new(Member { options: member.options.clone(), link: Link::Gone });
        }
    }
}
