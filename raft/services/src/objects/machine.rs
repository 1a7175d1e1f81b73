//! The state machine of the store: its commands, and its snapshots.
//!
//! Each command of version 1 keeps its bytes and its effect, so older members and clients take
//! part. Version 2 only adds commands.
//! Not here: transactions ([`super::transact`]).

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize, Serializer};
use squall_raft::server::env::Env;
use squall_raft::server::handle::Space;
use squall_raft::{Applying, Epoch, Machine, Raft};

use super::chunks::Version;
use super::error::{Error, Part};
use super::history::History;
use super::item::{LeaseId, Revision, bytes_of};
use super::keys::Keys;
use super::leases::{Granted, Leases, check_ttl};
use super::limits::{ANSWER_BYTES_MAX, ITEM_BYTES, Settings, at_most};
use super::pages::{Page, Want};
use super::room::Room;
use super::table::Coverage;
use super::txn::{Committed, Txn, is_default};
use crate::mutants::mutant;

/// The leases in one piece of a snapshot.
const LEASES_PER_PIECE: usize = 1_024;

/// The state machine of the store. A member is a `Raft<Objects>`, and [`Store`](super::Store) is
/// its client.
#[derive(Debug, Default, Deserialize)]
#[serde(try_from = "Saved")]
pub struct Objects {
    pub(super) settings: Settings,
    pub(super) history: History,
    pub(super) leases: Leases,
    pub(super) coverage: Coverage,
    /// The cluster that the last restore has begun.
    pub(super) epoch: Option<u64>,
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
    /// A transaction whose deletions make room for its puts.
    Exchange(Txn),
    SetQuota(u64),
    SetHistory {
        revisions: u64,
        bytes: u64,
    },
    Tick {
        from_ns: u64,
        to_ns: u64,
        stamp: u64,
    },
    Restored {
        cluster: u64,
        began_us: u64,
    },
    Follow {
        wants: Vec<Want>,
        are_current: bool,
    },
    Touched(Revision),
    Unindexed {
        index: Bytes,
        keys: Keys,
        revision: Revision,
    },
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
    Ticked(bool),
    /// The keys with events before this revision; `None` stands for all keys.
    Touched(Option<Vec<Keys>>, Revision),
    Keys(Vec<Bytes>),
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

/// The statistics of the store.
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

    const VERSION: u32 = 2;

    fn version_of(command: &Command) -> u32 {
        use Command::{Compact, Configure, Expire, Grant, Lease, Pull, Renew, Revoke, Txn, Usage};
        match command {
            Txn(_) | Compact(_) | Configure(_) | Grant(_) | Renew(_) | Revoke(_) | Expire(_)
            | Lease(_) | Usage | Pull(_) => 1,
            _ => 2,
        }
    }

    fn after_restore(epoch: &Epoch) -> Option<Command> {
        Some(Command::Restored {
            cluster: epoch.cluster.0,
            began_us: epoch.began.as_micros().try_into().unwrap_or_default(),
        })
    }

    fn apply(&mut self, command: Command, at: &Applying) -> Self::Answer {
        match command {
            Command::Txn(txn) | Command::Exchange(txn) => {
                return self.transact(txn, at.version).map(Answer::Txn);
            }
            Command::Grant(ttl) => {
                check_ttl(ttl)?;
                self.has_room(ITEM_BYTES)?;
                return Ok(Answer::Granted(self.leases.grant(ttl), ttl));
            }
            Command::Renew(id) => return self.leases.renew(id).map(|ttl| Answer::Granted(id, ttl)),
            Command::Compact(oldest) if oldest <= self.history.compacted => {
                return Err(self.history.too_old(oldest));
            }
            Command::Compact(oldest) => {
                self.history.keeps(oldest)?;
                self.history.compact(oldest);
            }
            Command::Configure(settings) => self.settings = settings,
            Command::SetQuota(bytes) if mutant!(QuotaResetsTheHistory) => {
                self.settings = Settings::default().with_quota(bytes);
            }
            Command::SetQuota(bytes) => self.settings = self.settings.with_quota(bytes),
            Command::SetHistory { revisions, bytes } => {
                self.settings = self.settings.with_history(revisions, bytes)
            }
            Command::Tick { from_ns, to_ns, stamp } => {
                return Ok(Answer::Ticked(self.leases.tick(from_ns, to_ns, stamp)));
            }
            Command::Restored { cluster, began_us } => self.begin_epoch(cluster, began_us),
            Command::Revoke(id) => self.end_lease(id)?,
            Command::Expire(stamps) => {
                for stamp in stamps {
                    self.leases
                        .by_stamp
                        .get(&stamp)
                        .map(|lease| lease.id)
                        .map_or(Ok(()), |id| self.end_lease(id))?;
                }
            }
            // The answer to a command must not depend on the events that this member has dropped.
            Command::Follow { wants, .. } => return Ok(Answer::Pages(self.history.pull(&wants))),
            Command::Touched(from) => return Ok(Answer::Touched(None, from)),
            Command::Lease(_) | Command::Usage | Command::Pull(_) | Command::Unindexed { .. } => {
                return self.query(command).expect("these are queries");
            }
        }
        Ok(Answer::Done(self.commit()))
    }

    fn query(&self, query: Command) -> Option<Self::Answer> {
        Some(match query {
            Command::Txn(txn) if txn.is_read() => self.look(&txn).map(Answer::Txn),
            Command::Lease(id) => self.lease(id).map(Answer::Lease),
            Command::Usage => Ok(Answer::Usage(self.usage())),
            Command::Pull(wants) => Ok(Answer::Pages(self.history.pull(&wants))),
            Command::Follow { wants, are_current } => {
                Ok(Answer::Pages(self.history.follow(&wants, are_current)))
            }
            Command::Touched(from) => {
                Ok(Answer::Touched(self.history.touched(from), self.history.revision.next()))
            }
            Command::Unindexed { index, keys, revision } => {
                self.unindexed(&index, &keys, revision).map(Answer::Keys)
            }
            _ => return None,
        })
    }

    /// The leases come first, so that each key finds its lease. Each piece has the counters.
    fn pieces(&self) -> Vec<Self> {
        let empty = || {
            let mut piece = Self { settings: self.settings, epoch: self.epoch, ..Self::default() };
            piece.leases.clock_ns = self.leases.clock_ns;
            (piece.history.revision, piece.history.compacted) =
                (self.history.revision, self.history.compacted);
            piece.leases.stamp =
                if mutant!(SnapshotForgetsTheStamp) { 0 } else { self.leases.stamp };
            piece
        };

        let (mut pieces, mut leases) = (Vec::new(), self.leases.by_stamp.iter().peekable());
        while pieces.is_empty() || leases.peek().is_some() {
            let mut piece = empty();
            piece.leases.by_stamp = leases
                .by_ref()
                .take(LEASES_PER_PIECE)
                .map(|(stamp, lease)| (*stamp, *lease))
                .collect();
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

    fn new_space() -> Option<Arc<dyn Space>> {
        Some(Arc::<Room>::default())
    }

    async fn tend<E: Env>(raft: Raft<Self, E>) {
        tokio::join!(biased; super::expiry::tend(raft.clone()), super::maintenance::tend(raft));
    }
}

impl Objects {
    /// The statistics of this state.
    #[must_use]
    pub fn usage(&self) -> Usage {
        let Self { settings, history, leases, .. } = self;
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
        let past_bytes = self.history.past_bytes;
        self.leases.remove(id)?.into_iter().for_each(|key| drop(self.delete(key)));
        self.commit_since(past_bytes);
        Ok(())
    }

    fn saved(&self) -> Saved {
        let Self { settings, history, leases, .. } = self;
        Saved {
            settings: *settings,
            revision: history.revision,
            compacted: history.compacted,
            stamp: leases.stamp,
            leases: leases.by_stamp.values().copied().collect(),
            versions: history.chunks.from((Revision(0), 0)).cloned().collect(),
            clock_ns: leases.clock_ns,
            epoch: self.epoch,
        }
    }

    fn restore(&mut self, saved: Saved) -> Result<(), String> {
        let Saved { settings, revision, compacted, stamp, leases, versions, clock_ns, epoch } =
            saved;
        (self.leases.clock_ns, self.epoch) = (clock_ns, epoch);
        (self.settings, self.history.revision, self.history.compacted, self.leases.stamp) =
            (settings, revision, compacted, stamp);
        leases.into_iter().for_each(|lease| self.leases.insert(lease));

        for version in versions {
            if self.history.chunks.last() >= Some(version.position())
                || version.0.modified > revision
            {
                return Err(format!(
                    "found an item of revision {} out of its order",
                    version.0.modified
                ));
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
    #[serde(default, skip_serializing_if = "is_default")]
    clock_ns: u64,
    #[serde(default, skip_serializing_if = "is_default")]
    epoch: Option<u64>,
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
