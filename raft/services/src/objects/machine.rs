//! The state machine of the store: its commands, and its snapshots.
//!
//! Not here: transactions ([`super::transact`]).

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize, Serializer};
use squall_raft::server::env::Env;
use squall_raft::{Applying, Machine, Raft};

use super::chunks::Version;
use super::error::{Error, Part};
use super::history::{History, Page, Want};
use super::item::{LeaseId, Revision, bytes_of};
use super::leases::{Granted, Leases, check_ttl};
use super::limits::{ANSWER_BYTES_MAX, ITEM_BYTES, Settings, at_most};
use super::txn::{Committed, Txn};
use crate::mutants;

/// The leases in one piece of a snapshot.
const LEASES_PER_PIECE: usize = 1_024;

/// The state machine of the store. A member is a `Raft<Objects>`, and [`Store`](super::Store) is its client.
#[derive(Debug, Default, Deserialize)]
#[serde(try_from = "Saved")]
pub struct Objects {
    pub(super) settings: Settings,
    pub(super) history: History,
    pub(super) leases: Leases,
}

/// A command or query of [`Objects`]. Each is a method of [`Store`](super::Store).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[doc(hidden)]
pub enum Command {
    Txn(Txn),
    Compact(Revision),
    Configure(Settings),
    Grant(Duration),
    Renew(LeaseId),
    Revoke(LeaseId),
    /// Ends the leases that still have these stamps.
    Expire(Vec<u64>),
    Lease(LeaseId),
    Usage,
    Pull(Vec<Want>),
}

/// The answer to a [`Command`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[doc(hidden)]
pub enum Answer {
    Txn(Committed),
    Done(Revision),
    Granted(LeaseId, Duration),
    Lease(LeaseInfo),
    Usage(Usage),
    Pages(Vec<Result<Page, Error>>),
}

/// A lease as the store has it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LeaseInfo {
    /// The time to live that was granted.
    pub ttl: Duration,
    /// The keys that its end deletes.
    pub keys: Vec<Bytes>,
}

/// The figures of the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Usage {
    /// The present revision.
    pub revision: Revision,
    /// The oldest revision that can be read or watched.
    pub oldest: Revision,
    /// The number of keys.
    pub keys: u64,
    /// The number of leases.
    pub leases: u64,
    /// The bytes that count against the quota.
    pub bytes: u64,
    /// The bytes of replaced and deleted items.
    pub history_bytes: u64,
    /// The limits.
    pub settings: Settings,
}

impl Machine for Objects {
    type Command = Command;
    type Answer = Result<Answer, Error>;

    fn apply(&mut self, command: Command, _: &Applying) -> Self::Answer {
        match command {
            Command::Txn(txn) => return self.transact(txn).map(Answer::Txn),
            Command::Grant(ttl) => {
                check_ttl(ttl)?;
                self.has_room(ITEM_BYTES)?;
                return Ok(Answer::Granted(self.leases.grant(ttl), ttl));
            }
            Command::Renew(id) => return self.leases.renew(id).map(|ttl| Answer::Granted(id, ttl)),
            Command::Compact(oldest) if oldest <= self.history.compacted => return Err(self.history.too_old(oldest)),
            Command::Compact(oldest) => {
                self.history.keeps(oldest)?;
                self.history.compact(oldest);
            }
            Command::Configure(settings) => self.settings = settings,
            Command::Revoke(id) => self.end_lease(id)?,
            Command::Expire(stamps) => {
                for stamp in stamps {
                    self.leases.by_stamp.get(&stamp).map(|lease| lease.id).map_or(Ok(()), |id| self.end_lease(id))?;
                }
            }
            Command::Lease(_) | Command::Usage | Command::Pull(_) => return self.query(command).expect("these are queries"),
        }
        Ok(Answer::Done(self.commit()))
    }

    fn query(&self, query: Command) -> Option<Self::Answer> {
        Some(match query {
            Command::Txn(txn) if txn.is_read() => self.look(&txn).map(Answer::Txn),
            Command::Lease(id) => self.lease(id).map(Answer::Lease),
            Command::Usage => Ok(Answer::Usage(self.usage())),
            Command::Pull(wants) => Ok(Answer::Pages(self.history.pages(&wants))),
            _ => return None,
        })
    }

    /// The leases come first, so that each key finds its lease. Each piece has the counters.
    fn pieces(&self) -> Vec<Self> {
        let empty = || {
            let mut piece = Self { settings: self.settings, ..Self::default() };
            (piece.history.revision, piece.history.compacted) = (self.history.revision, self.history.compacted);
            piece.leases.stamp = if mutants::is_on("objects/snapshot-forgets-the-stamp") { 0 } else { self.leases.stamp };
            piece
        };
        let (mut pieces, mut leases) = (Vec::new(), self.leases.by_stamp.iter().peekable());
        while pieces.is_empty() || leases.peek().is_some() {
            let mut piece = empty();
            piece.leases.by_stamp = leases.by_ref().take(LEASES_PER_PIECE).map(|(stamp, lease)| (*stamp, *lease)).collect();
            pieces.push(piece);
        }
        for chunk in self.history.chunks.split() {
            let mut piece = empty();
            piece.history.chunks = chunk;
            pieces.push(piece);
        }
        pieces
    }

    fn merge(&mut self, piece: Self) -> Result<(), String> {
        self.restore(piece.saved())
    }

    fn tend<E: Env>(raft: Raft<Self, E>) -> impl Future<Output = ()> + Send {
        super::expiry::tend(raft)
    }
}

impl Objects {
    /// The figures of this state.
    #[must_use]
    pub fn usage(&self) -> Usage {
        let Self { settings, history, leases } = self;
        Usage {
            revision: history.revision,
            oldest: history.compacted.max(Revision(1)),
            keys: history.keys,
            leases: leases.by_stamp.len() as u64,
            bytes: history.present_bytes + leases.bytes(),
            history_bytes: history.past_bytes,
            settings: *settings,
        }
    }

    fn lease(&self, id: LeaseId) -> Result<LeaseInfo, Error> {
        let (lease, keys) = self.leases.get(id)?;
        at_most(Part::Answer, keys.iter().map(|key| bytes_of(key.len())).sum(), ANSWER_BYTES_MAX)?;
        Ok(LeaseInfo { ttl: lease.ttl, keys: keys.iter().cloned().collect() })
    }

    /// Deletes the keys of a lease in one revision.
    fn end_lease(&mut self, id: LeaseId) -> Result<(), Error> {
        self.leases.remove(id)?.into_iter().for_each(|key| drop(self.delete(key)));
        self.commit();
        Ok(())
    }

    fn saved(&self) -> Saved {
        let Self { settings, history, leases } = self;
        Saved {
            settings: *settings,
            revision: history.revision,
            compacted: history.compacted,
            stamp: leases.stamp,
            leases: leases.by_stamp.values().copied().collect(),
            versions: history.chunks.from((Revision(0), 0)).cloned().collect(),
        }
    }

    fn restore(&mut self, Saved { settings, revision, compacted, stamp, leases, versions }: Saved) -> Result<(), String> {
        (self.settings, self.history.revision, self.history.compacted, self.leases.stamp) =
            (settings, revision, compacted, stamp);
        leases.into_iter().for_each(|lease| self.leases.insert(lease));
        for version in versions {
            if self.history.chunks.last() >= Some(version.position()) || version.0.modified > revision {
                return Err(format!("found an item of revision {} out of its order", version.0.modified));
            }
            self.add(version);
        }
        Ok(())
    }
}

/// The state or a piece of it in a snapshot. Folders and clusters keep this name.
#[derive(Serialize, Deserialize)]
#[serde(rename = "SquallObjects")]
struct Saved {
    settings: Settings,
    revision: Revision,
    compacted: Revision,
    stamp: u64,
    leases: Vec<Granted>,
    versions: Vec<Arc<Version>>,
}

impl Serialize for Objects {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.saved().serialize(serializer)
    }
}

impl TryFrom<Saved> for Objects {
    type Error = String;

    fn try_from(saved: Saved) -> Result<Self, String> {
        let mut objects = Self::default();
        objects.restore(saved).map(|()| objects)
    }
}
