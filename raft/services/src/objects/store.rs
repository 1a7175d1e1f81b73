//! The client of the store, within a member or in another process.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use squall_raft::node::request::Refused;
use squall_raft::server::cluster::Addresses;
use squall_raft::server::env::Env;
use squall_raft::server::network::Standard;
use squall_raft::types::LocalTime;
use squall_raft::{ClusterClient, Consistency, Failure, LogIndex, Machine as _, Raft};

use super::error::Error;
use super::item::{Item, LeaseId, Revision};
use super::keys::Keys;
use super::leases::{check_ttl, nanos};
use super::limits::Settings;
use super::machine::{Answer, Command, LeaseInfo, Objects, Usage};
use super::pump::Pump;
use super::table::Scans;
use super::txn::{Committed, Found, Op, Outcome, Range, Txn};
use super::watch::Watch;
use crate::link::{Link, other_answer};
use crate::mutants::mutant;

/// The pause before a renewal that has failed is repeated.
const PAUSE_NS: u64 = 20_000_000;

/// A client of the store. Clones are cheap, and share their connections.
///
/// Each change takes effect exactly once, and each read is linearizable unless it is
/// [local](Self::local). A call has a [time limit](Self::within), and its future may be dropped at
/// any time.
#[derive(Clone)]
pub struct Store<E: Env = Standard> {
    link: Link<Objects, E>,
    pump: Arc<Pump<E>>,
    pub(super) scans: Arc<Scans>,
    is_local: bool,
}

/// A lease, and the time until which its holder can rely on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lease {
    id: LeaseId,
    ttl: Duration,
    /// The time at which the grant or the renewal was sent.
    sent: LocalTime,
}

impl Lease {
    /// The id, for [`Op::put_with_lease`].
    #[must_use]
    pub const fn id(&self) -> LeaseId {
        self.id
    }

    /// The time to live.
    #[must_use]
    pub const fn ttl(&self) -> Duration {
        self.ttl
    }
}

impl<E: Env> fmt::Debug for Store<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store").field("member", &self.link.member).finish_non_exhaustive()
    }
}

impl Store {
    /// Connects over TCP to the cluster of the first address at which a member answers.
    /// [`Self::over`] takes any other network.
    ///
    /// # Errors
    /// The trouble at each address, if no member answers.
    pub async fn connect(addresses: impl Addresses) -> Result<Self, Error> {
        Ok(Self::of(Link::connect(addresses).await?))
    }
}

/// Connecting.
impl<E: Env> Store<E> {
    /// The store through a member in this process. It keeps that member running, as a clone of the
    /// handle does.
    ///
    /// # Errors
    /// The reason why the member has ended.
    pub fn at(member: &Raft<Objects, E>) -> Result<Self, Error> {
        Ok(Self::of(Link::at(member)?))
    }

    /// The store through a client, which may use TLS or [another way to
    /// read](ClusterClient::reading).
    #[must_use]
    pub fn over(client: ClusterClient<E>) -> Self {
        Self::of(Link::over(client))
    }

    fn of(link: Link<Objects, E>) -> Self {
        Self {
            pump: Arc::new(Pump::new(link.clone())),
            link,
            scans: Arc::default(),
            is_local: false,
        }
    }

    /// The same store with another time limit for each request. Default 10 s.
    #[must_use]
    pub fn within(&self, limit: Duration) -> Self {
        Self { link: self.link.within(limit), ..self.clone() }
    }

    /// The same store with reads that need no quorum, and may be old. Within a member they read its
    /// own copy, and elsewhere that of any member. They never go back in time. Changes work as
    /// before.
    #[must_use]
    pub fn local(&self) -> Self {
        Self { is_local: true, ..self.clone() }
    }

    pub(super) fn linearizable(&self) -> Self {
        Self { is_local: false, ..self.clone() }
    }

    /// The underlying client, for admin requests.
    #[must_use]
    pub const fn cluster(&self) -> &ClusterClient<E> {
        &self.link.client
    }

    pub(super) async fn read(&self, query: Command) -> Result<Answer, Error> {
        if !self.is_local && !mutant!(EachReadIsLocal) {
            return self.link.read(query).await?;
        }
        if let Some(member) = &self.link.member {
            return member
                .read_with(Consistency::Local, |objects| objects.query(query))
                .await?
                .unwrap_or_else(|| Err(other_answer()));
        }
        // The first entry is never waited for, so this is the last one that the client has seen.
        let seen = self.cluster().wait_applied(LogIndex(0)).await?;
        self.cluster().read_at_least::<Objects>(seen, query).await?.answer
    }

    /// Carries out a command of version 2. Returns `None` if a member is older.
    async fn apply_if_upgraded(&self, command: Command) -> Result<Option<Answer>, Error> {
        match self.link.apply_if_room(command).await {
            Err(Failure::Refused(Refused::Unreadable)) => Ok(None),
            answer => answer?.ok_or(Error::Full)?.map(Some),
        }
    }

    /// Sends a transaction in version 1, which all members read, and in version 2 only if that can
    /// help.
    async fn write(&self, txn: Txn) -> Result<Answer, Error> {
        let copy = (txn.deletes_and_puts() && !mutant!(QuotaIgnoresDeletions)).then(|| txn.clone());
        match (self.link.apply_if_room(Command::Txn(txn)).await?.ok_or(Error::Full)?, copy) {
            (Err(full @ Error::Quota { .. }), Some(txn)) => {
                self.apply_if_upgraded(Command::Exchange(txn)).await?.ok_or(full)
            }
            (answer, _) => answer,
        }
    }

    async fn change(&self, command: Command) -> Result<Revision, Error> {
        if let Answer::Done(revision) = self.link.apply(command).await?? {
            Ok(revision)
        } else {
            Err(other_answer())
        }
    }
}

/// Keys. Each call fails with an [`Error`] that says whether it may have taken effect.
impl<E: Env> Store<E> {
    /// Carries out a transaction. One that only reads does not pass through the log.
    pub async fn txn(&self, txn: Txn) -> Result<Committed, Error> {
        txn.check()?;
        let answer = if txn.is_read() {
            self.read(Command::Txn(txn)).await?
        } else {
            self.write(txn).await?
        };
        if let Answer::Txn(committed) = answer { Ok(committed) } else { Err(other_answer()) }
    }

    /// Sets the value of a key, and returns the new revision.
    pub async fn put(
        &self,
        key: impl AsRef<[u8]>,
        value: impl AsRef<[u8]>,
    ) -> Result<Revision, Error> {
        Ok(self.txn(Txn::new().then(Op::put(key, value))).await?.revision)
    }

    /// Sets the value of a key that the end of a lease deletes, and returns the new revision.
    pub async fn put_with_lease(
        &self,
        key: impl AsRef<[u8]>,
        value: impl AsRef<[u8]>,
        lease: LeaseId,
    ) -> Result<Revision, Error> {
        Ok(self.txn(Txn::new().then(Op::put_with_lease(key, value, lease))).await?.revision)
    }

    /// Deletes keys in one revision, and returns their number.
    pub async fn delete(&self, keys: impl Into<Keys>) -> Result<u64, Error> {
        if let Outcome::Deleted { count, .. } = self.one(Op::delete(keys)).await? {
            Ok(count)
        } else {
            Err(other_answer())
        }
    }

    /// The item of a key.
    pub async fn get(&self, key: impl AsRef<[u8]>) -> Result<Option<Item>, Error> {
        Ok(self.range(Range::new(key)).await?.items.pop())
    }

    /// The items of a range, all at one revision. A long range takes several requests.
    pub async fn range(&self, range: impl Into<Range>) -> Result<Found, Error> {
        let (mut range, mut items) = (range.into(), Vec::new());
        loop {
            let Outcome::Found(found) = self.one(Op::Range(range.clone())).await? else {
                return Err(other_answer());
            };
            range.limit = range.limit.map(|limit| limit.saturating_sub(found.items.len() as u64));
            items.extend(found.items);
            let Some(last) = items.last().filter(|_| found.more && range.limit != Some(0)) else {
                return Ok(Found { items, ..found });
            };
            range = Range {
                keys: range.keys.beyond(&last.key, range.is_reversed),
                revision: Some(found.revision),
                ..range
            };
        }
    }

    /// The number of keys in a range.
    pub async fn count(&self, range: impl Into<Range>) -> Result<u64, Error> {
        if let Outcome::Count(count) = self.one(Op::Count(range.into())).await? {
            Ok(count)
        } else {
            Err(other_answer())
        }
    }

    async fn one(&self, op: Op) -> Result<Outcome, Error> {
        self.txn(Txn::new().then(op)).await?.outcomes.pop().ok_or_else(other_answer)
    }

    /// The changes of some keys from a revision on, which may be in the future.
    #[must_use]
    pub fn watch(&self, keys: impl Into<Keys>, from: Revision) -> Watch<E> {
        Watch::new(Arc::clone(&self.pump), keys.into(), from, false)
    }

    /// Like [`Self::watch`]. Each event has the item that it replaces, too.
    #[must_use]
    pub fn watch_with_previous(&self, keys: impl Into<Keys>, from: Revision) -> Watch<E> {
        Watch::new(Arc::clone(&self.pump), keys.into(), from, true)
    }

    /// Waits until a key exists, and returns its item. It has no time limit.
    pub async fn wait_for(&self, key: impl AsRef<[u8]>) -> Result<Item, Error> {
        let mut found = self.range(Range::new(&key)).await?;
        loop {
            if let Some(item) = found.items.pop() {
                return Ok(item);
            }
            match self.watch(&key, found.revision.next()).next().await {
                // A local copy may lack the event.
                Ok(_) | Err(Error::Compacted { .. }) => {
                    found = self.linearizable().range(Range::new(&key)).await?
                }
                Err(other) => return Err(other),
            }
        }
    }

    /// Drops the history before a revision.
    pub async fn compact(&self, oldest: Revision) -> Result<(), Error> {
        self.change(Command::Compact(oldest)).await.map(drop)
    }

    /// The revisions, the size and the limits of the store.
    pub async fn usage(&self) -> Result<Usage, Error> {
        if let Answer::Usage(usage) = self.read(Command::Usage).await? {
            Ok(usage)
        } else {
            Err(other_answer())
        }
    }

    /// Changes the quota for all members, and keeps the other limits.
    pub async fn set_quota(&self, bytes: u64) -> Result<(), Error> {
        self.set(Command::SetQuota(bytes), |settings| settings.with_quota(bytes)).await
    }

    /// Changes the limits of the history for all members, and keeps the quota.
    pub async fn set_history(&self, revisions: u64, bytes: u64) -> Result<(), Error> {
        self.set(Command::SetHistory { revisions, bytes }, |settings| {
            settings.with_history(revisions, bytes)
        })
        .await
    }

    async fn set(
        &self,
        command: Command,
        change: impl FnOnce(Settings) -> Settings,
    ) -> Result<(), Error> {
        match self.apply_if_upgraded(command).await? {
            Some(_) => Ok(()),
            None => self.configure(change(self.linearizable().usage().await?.settings)).await,
        }
    }

    /// Replaces all limits for all members. [`Self::set_quota`] and [`Self::set_history`] change
    /// single ones.
    pub async fn configure(&self, settings: Settings) -> Result<(), Error> {
        self.change(Command::Configure(settings)).await.map(drop)
    }
}

/// Leases.
impl<E: Env> Store<E> {
    /// Grants a lease. It lasts at least its time to live from the beginning of this call.
    pub async fn grant(&self, ttl: Duration) -> Result<Lease, Error> {
        check_ttl(ttl)?;
        self.lease_by(Command::Grant(ttl)).await
    }

    /// Lets a lease last at least its time to live from the beginning of this call.
    pub async fn renew(&self, lease: LeaseId) -> Result<Lease, Error> {
        self.lease_by(Command::Renew(lease)).await
    }

    async fn lease_by(&self, command: Command) -> Result<Lease, Error> {
        let sent = self.cluster().env().now();
        if let Answer::Granted(id, ttl) =
            self.link.apply_if_room(command).await?.ok_or(Error::Full)??
        {
            let sent =
                if mutant!(HolderCountsFromTheAnswer) { self.cluster().env().now() } else { sent };
            Ok(Lease { id, ttl, sent })
        } else {
            Err(other_answer())
        }
    }

    /// Renews a lease of this client after each third of its time to live, as long as the future is
    /// polled. It returns before the lease can expire, with [`Error::LeaseLost`]. It also returns
    /// when a renewal finds that the lease was revoked, or that another cluster has replaced this
    /// one.
    pub async fn keep_alive(&self, mut lease: Lease) -> Error {
        let env = self.cluster().env();
        loop {
            let renewal = async {
                env.sleep_until(lease.sent.plus_ns(nanos(lease.ttl) / 3)).await;
                loop {
                    match self.renew(lease.id).await {
                        Err(Error::Cluster(Failure::NoMember(_))) => {
                            return Err(Error::LeaseLost(lease.id));
                        }
                        Err(Error::Cluster(_)) => {
                            env.sleep_until(env.now().plus_ns(PAUSE_NS)).await
                        }
                        answered => return answered,
                    }
                }
            };

            let lasts = if mutant!(HolderIsToldLate) { 2 * lease.ttl } else { lease.ttl };
            lease = tokio::select! {
                biased;
                () = env.sleep_until(lease.sent.plus_ns(nanos(lasts))) =>
                    return Error::LeaseLost(lease.id),
                renewed = renewal => match renewed {
                    Ok(_) if mutant!(HolderForgetsItsRenewal) => lease,
                    Ok(renewed) => renewed,
                    Err(error) => return error,
                },
            };
        }
    }

    /// Ends a lease and deletes its keys. Returns the revision afterwards.
    pub async fn revoke(&self, lease: LeaseId) -> Result<Revision, Error> {
        self.change(Command::Revoke(lease)).await
    }

    /// The time to live and the keys of a lease.
    pub async fn lease(&self, lease: LeaseId) -> Result<LeaseInfo, Error> {
        if let Answer::Lease(info) = self.read(Command::Lease(lease)).await? {
            Ok(info)
        } else {
            Err(other_answer())
        }
    }
}
