//! The leases in the replicated state. It has no clock.
//!
//! Each grant and each renewal gives its lease a new *stamp*. A member that has seen a stamp for a whole time to live asks for
//! the expiry of that stamp ([`super::expiry`]). The request has no effect if a renewal has come before it in the log.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::error::Error;
use super::item::LeaseId;
use super::limits::{ITEM_BYTES, TTL_MAX, TTL_MIN};
use crate::mutants;

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Granted {
    pub id: LeaseId,
    pub ttl: Duration,
    pub stamp: u64,
}

#[derive(Debug, Default)]
pub(super) struct Leases {
    /// The last stamp that was given. The id of a lease is its first stamp.
    pub stamp: u64,
    pub by_stamp: BTreeMap<u64, Granted>,
    /// The present stamp and the keys of each lease.
    by_id: BTreeMap<LeaseId, (u64, BTreeSet<Bytes>)>,
}

pub(super) fn check_ttl(ttl: Duration) -> Result<(), Error> {
    if (TTL_MIN..=TTL_MAX).contains(&ttl) { Ok(()) } else { Err(Error::Ttl(ttl)) }
}

impl Leases {
    pub fn grant(&mut self, ttl: Duration) -> LeaseId {
        self.stamp += 1;
        self.insert(Granted { id: LeaseId(self.stamp), ttl, stamp: self.stamp });
        LeaseId(self.stamp)
    }

    pub fn renew(&mut self, id: LeaseId) -> Result<Duration, Error> {
        let Granted { ttl, stamp, .. } = self.get(id)?.0;
        if !mutants::is_on("objects/expiry-outlives-a-renewal") {
            self.by_stamp.remove(&stamp);
        }
        self.stamp += 1;
        self.insert(Granted { id, ttl, stamp: self.stamp });
        Ok(ttl)
    }

    pub fn insert(&mut self, lease: Granted) {
        self.by_id.entry(lease.id).or_default().0 = lease.stamp;
        self.by_stamp.insert(lease.stamp, lease);
    }

    /// Ends a lease, and returns its keys.
    pub fn remove(&mut self, id: LeaseId) -> Result<BTreeSet<Bytes>, Error> {
        let (stamp, keys) = self.by_id.remove(&id).ok_or(Error::NoLease(id))?;
        self.by_stamp.remove(&stamp);
        Ok(keys)
    }

    pub fn get(&self, id: LeaseId) -> Result<(Granted, &BTreeSet<Bytes>), Error> {
        let found = self.by_id.get(&id).and_then(|(stamp, keys)| Some((*self.by_stamp.get(stamp)?, keys)));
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
