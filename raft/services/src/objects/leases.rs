//! The leases in the replicated state.
//!
//! Each grant and each renewal gives its lease a new *stamp*. A member that has seen a stamp for a
//! whole time to live asks for the expiry of that stamp ([`super::expiry`]). The request has no
//! effect if a renewal has come before it in the log.
//!
//! The leases have a clock that only commands advance. The first tick after a stamp gives the lease
//! its end by that clock.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::error::Error;
use super::item::LeaseId;
use super::limits::{ITEM_BYTES, TTL_MAX, TTL_MIN};
use crate::mutants::mutant;

/// A lease lasts longer by this part of its time, because the clock of the holder may be slower.
const DRIFT_PART: u64 = 16;

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Granted {
    pub id: LeaseId,
    pub ttl: Duration,
    pub stamp: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end_ns: Option<u64>,
}

impl Granted {
    /// The time that members wait from the stamp on.
    pub fn span_ns(&self) -> u64 {
        nanos(self.ttl) + if mutant!(TimerIgnoresDrift) { 0 } else { nanos(self.ttl) / DRIFT_PART }
    }
}

#[derive(Debug, Default)]
pub(super) struct Leases {
    /// The last stamp that was given. The id of a lease is its first stamp.
    pub stamp: u64,
    pub by_stamp: BTreeMap<u64, Granted>,
    pub clock_ns: u64,
    /// The end and the stamp of each lease that a tick has met.
    pub by_end: BTreeSet<(u64, u64)>,
    /// The present stamp and the keys of each lease.
    by_id: BTreeMap<LeaseId, (u64, BTreeSet<Bytes>)>,
}

pub(super) fn check_ttl(ttl: Duration) -> Result<(), Error> {
    if (TTL_MIN..=TTL_MAX).contains(&ttl) { Ok(()) } else { Err(Error::Ttl(ttl)) }
}

/// A time to live in the engine's unit.
pub(super) fn nanos(ttl: Duration) -> u64 {
    u64::try_from(ttl.as_nanos()).unwrap_or(u64::MAX / 2)
}

impl Leases {
    pub fn grant(&mut self, ttl: Duration) -> LeaseId {
        self.stamp += 1;
        self.insert(Granted { id: LeaseId(self.stamp), ttl, stamp: self.stamp, end_ns: None });
        LeaseId(self.stamp)
    }

    pub fn renew(&mut self, id: LeaseId) -> Result<Duration, Error> {
        let Granted { ttl, stamp, .. } = self.get(id)?.0;
        if !mutant!(ExpiryOutlivesARenewal) {
            self.remove_stamp(stamp);
        }
        self.stamp += 1;
        self.insert(Granted { id, ttl, stamp: self.stamp, end_ns: None });
        Ok(ttl)
    }

    pub fn renew_all(&mut self) {
        Vec::from_iter(self.by_id.keys().copied()).into_iter().for_each(|id| drop(self.renew(id)));
    }

    /// Advances the clock, unless another tick has come first. The sender had seen the stamps up to
    /// this one.
    pub fn tick(&mut self, from_ns: u64, to_ns: u64, stamp: u64) -> bool {
        if from_ns != self.clock_ns || to_ns <= from_ns {
            return false;
        }
        self.clock_ns = to_ns;
        let began_ns = if mutant!(LeaseBeginsAtTheTickBefore) { from_ns } else { to_ns };
        for (stamp, lease) in
            self.by_stamp.range_mut(..=stamp).rev().take_while(|(_, lease)| lease.end_ns.is_none())
        {
            self.by_end
                .insert((*lease.end_ns.insert(began_ns.saturating_add(lease.span_ns())), *stamp));
        }
        true
    }

    fn remove_stamp(&mut self, stamp: u64) {
        if let Some(end_ns) = self.by_stamp.remove(&stamp).and_then(|lease| lease.end_ns) {
            self.by_end.remove(&(end_ns, stamp));
        }
    }

    pub fn insert(&mut self, lease: Granted) {
        self.by_end.extend(lease.end_ns.map(|end_ns| (end_ns, lease.stamp)));
        self.by_id.entry(lease.id).or_default().0 = lease.stamp;
        self.by_stamp.insert(lease.stamp, lease);
    }

    /// Ends a lease, and returns its keys.
    pub fn remove(&mut self, id: LeaseId) -> Result<BTreeSet<Bytes>, Error> {
        let (stamp, keys) = self.by_id.remove(&id).ok_or(Error::NoLease(id))?;
        self.remove_stamp(stamp);
        Ok(keys)
    }

    pub fn get(&self, id: LeaseId) -> Result<(Granted, &BTreeSet<Bytes>), Error> {
        let found =
            self.by_id.get(&id).and_then(|(stamp, keys)| Some((*self.by_stamp.get(stamp)?, keys)));
        found.ok_or(Error::NoLease(id))
    }

    /// Moves a key from one lease to another. Leases that have ended are left out.
    pub fn move_key(&mut self, key: &Bytes, from: Option<LeaseId>, to: Option<LeaseId>) {
        if let Some((_, keys)) = from.and_then(|id| self.by_id.get_mut(&id)) {
            keys.remove(key);
        }
        if let Some((_, keys)) = to.and_then(|id| self.by_id.get_mut(&id)) {
            keys.insert(key.clone());
        }
    }

    /// The bytes with which the leases count against the quota.
    pub fn bytes(&self) -> u64 {
        self.by_id.len() as u64 * ITEM_BYTES
    }
}
