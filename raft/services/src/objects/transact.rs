//! Carries out transactions. All that can fail is checked before the first key changes.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use squall_raft::Machine as _;

use super::chunks::Version;
use super::error::{Error, Part};
use super::item::{Item, LeaseId, Revision, bytes_of};
use super::limits::{ANSWER_BYTES_MAX, at_most};
use super::machine::Objects;
use super::txn::{Committed, Condition, Found, Op, Outcome, Range, Relation, Target, Txn};
use crate::mutants::mutant;

impl Objects {
    pub(super) fn transact(&mut self, txn: Txn, version: u32) -> Result<Committed, Error> {
        let ((succeeded, mut room), past_bytes) =
            (self.admit(&txn, version)?, self.history.past_bytes);
        let ops = if succeeded { txn.then } else { txn.otherwise };
        let wanted = |replaced: Option<Arc<Version>>| {
            replaced.filter(|_| txn.with_previous).map(|version| version.0.clone())
        };
        let carry_out = |op| match op {
            Op::Put { key, value, lease } => Outcome::Put(wanted(self.put(key, value, lease))),
            Op::Delete(keys) => {
                let keys =
                    Vec::from_iter(self.history.range(&keys, None).map(|item| item.key.clone()));
                let count = keys.len() as u64;
                Outcome::Deleted {
                    count,
                    previous: keys.into_iter().filter_map(|key| wanted(self.delete(key))).collect(),
                }
            }
            read => self.read(&read, &mut room),
        };
        let outcomes = ops.into_iter().map(carry_out).collect();
        Ok(Committed { succeeded, outcomes, revision: self.commit_since(past_bytes) })
    }

    /// Runs a transaction that only reads.
    pub(super) fn look(&self, txn: &Txn) -> Result<Committed, Error> {
        let (succeeded, mut room) = self.admit(txn, Self::VERSION)?;
        let outcomes = if succeeded { &txn.then } else { &txn.otherwise }
            .iter()
            .map(|op| self.read(op, &mut room))
            .collect();
        Ok(Committed { revision: self.history.revision, succeeded, outcomes })
    }

    /// Returns whether the conditions hold, and the bytes of the answer that are left for ranges.
    fn admit(&self, txn: &Txn, version: u32) -> Result<(bool, u64), Error> {
        txn.check()?;
        let succeeded = txn.when.iter().all(|condition| self.holds(condition));
        let (mut added, mut deleted) = (0, 0);
        let (ops, mut revisions) = (if succeeded { &txn.then } else { &txn.otherwise }, Ok(()));
        for op in ops {
            match op {
                Op::Put { key, value, lease } => {
                    lease.map(|lease| self.leases.get(lease)).transpose()?;
                    added += bytes_of(key.len() + value.len());
                }
                Op::Delete(keys) if txn.with_previous => {
                    deleted += self.history.range(keys, None).map(Item::bytes).sum::<u64>()
                }
                Op::Delete(_) => {}
                Op::Range(Range { revision, .. }) | Op::Count(Range { revision, .. }) => {
                    revisions = revisions.and_then(|()| {
                        revision.map_or(Ok(()), |revision| self.history.keeps(revision))
                    });
                }
            }
        }

        // A missing lease is reported first, as in etcd.
        revisions?;
        // The lookups are needless if all puts fit as new keys.
        let old_bytes = |op: &Op| {
            if let Op::Put { key, .. } = op { self.history.get(key).map(Item::bytes) } else { None }
        };
        let replaced = if txn.with_previous || self.has_room(added).is_err() {
            ops.iter().filter_map(old_bytes).sum()
        } else {
            0
        };
        let growth = added.saturating_sub(replaced);
        self.has_room(if version > 1 { self.less_deletions(growth, ops) } else { growth })?;

        let previous = if txn.with_previous { replaced + deleted } else { 0 };
        at_most(Part::Answer, previous, ANSWER_BYTES_MAX)?;
        Ok((succeeded, ANSWER_BYTES_MAX - previous))
    }

    /// Subtracts each deleted item once.
    fn less_deletions(&self, mut bytes: u64, ops: &[Op]) -> u64 {
        let (ranges, mut seen) = (
            ops.iter().filter_map(|op| if let Op::Delete(keys) = op { Some(keys) } else { None }),
            BTreeSet::new(),
        );
        let mut items = ranges
            .flat_map(|keys| self.history.range(keys, None))
            .filter(|item| seen.insert(&item.key));
        while let Some(item) = items.next().filter(|_| bytes > 0) {
            bytes = bytes.saturating_sub(item.bytes());
        }
        bytes
    }

    /// Checks that the store may grow by this many bytes.
    pub(super) fn has_room(&self, bytes: u64) -> Result<(), Error> {
        let (needed, quota) =
            (self.history.present_bytes + self.leases.bytes() + bytes, self.settings.quota_bytes);
        if bytes > 0 && needed > quota { Err(Error::Quota { needed, quota }) } else { Ok(()) }
    }

    fn holds(&self, Condition { keys, relation, target }: &Condition) -> bool {
        let holds = |item: &Item| {
            let order = match target {
                Target::Value(value) => item.value.cmp(value),
                Target::Created(revision) => item.created.cmp(revision),
                Target::Modified(revision) => item.modified.cmp(revision),
                Target::Version(version) => item.version.cmp(version),
                Target::Lease(lease) => item.lease.cmp(lease),
            };
            match relation {
                Relation::Equal => order == Ordering::Equal,
                Relation::NotEqual => order != Ordering::Equal,
                Relation::Less => order == Ordering::Less,
                Relation::Greater => order == Ordering::Greater,
            }
        };

        let mut items = self.history.range(keys, None).peekable();
        match items.peek() {
            Some(first) if mutant!(ConditionSeesOneKey) => holds(first),
            Some(_) => items.all(holds),
            None => !matches!(target, Target::Value(_)) && holds(&Item::default()),
        }
    }

    fn read(&self, op: &Op, room: &mut u64) -> Outcome {
        let (Op::Range(range) | Op::Count(range)) = op else {
            unreachable!("the callers carry out all other operations")
        };
        let Range { keys, revision, limit, is_reversed, keys_only } = range;
        let (mut left, mut items) = (self.history.range(keys, *revision), Vec::new());
        if matches!(op, Op::Count(_)) {
            return Outcome::Count(left.count() as u64);
        }

        let more = loop {
            let Some(item) = (if *is_reversed { left.next_back() } else { left.next() }) else {
                break false;
            };
            if *room == 0 || *limit == Some(items.len() as u64) {
                break true;
            }
            let item = if *keys_only {
                Item { value: Bytes::new(), ..item.clone() }
            } else {
                item.clone()
            };
            *room = room.saturating_sub(item.bytes());
            items.push(item);
        };
        Outcome::Found(Found { revision: revision.unwrap_or_else(|| self.newest()), items, more })
    }

    fn put(&mut self, key: Bytes, value: Bytes, lease: Option<LeaseId>) -> Option<Arc<Version>> {
        let modified = self.history.revision.next();
        self.write(match self.history.get(&key) {
            // All versions of a key share its bytes.
            Some(before) => Item {
                value,
                modified,
                version: before.version + 1,
                lease,
                key: before.key.clone(),
                ..*before
            },
            None => Item { key, value, created: modified, modified, version: 1, lease },
        })
    }

    pub(super) fn delete(&mut self, key: Bytes) -> Option<Arc<Version>> {
        self.write(Item { key, modified: self.history.revision.next(), ..Item::default() })
    }

    fn write(&mut self, item: Item) -> Option<Arc<Version>> {
        let before = self.history.chunks.last().filter(|(revision, _)| *revision == item.modified);
        self.add(Arc::new(Version(item, before.map_or(0, |(_, number)| number + 1))))
    }

    /// Adds a version, which is new or comes from a snapshot. Returns the one that it replaces.
    pub(super) fn add(&mut self, version: Arc<Version>) -> Option<Arc<Version>> {
        let replaced = self.history.push(Arc::clone(&version));
        self.coverage.note(&version.0);
        self.leases.move_key(
            &version.0.key,
            replaced.as_ref().and_then(|replaced| replaced.0.lease),
            version.0.lease,
        );
        replaced
    }

    /// The revision that includes the changes in flight.
    fn newest(&self) -> Revision {
        self.history
            .chunks
            .last()
            .map_or(self.history.revision, |(revision, _)| revision.max(self.history.revision))
    }

    /// Commits the changes that began at this many past bytes, and notes whether they were large.
    pub(super) fn commit_since(&mut self, past_bytes: u64) -> Revision {
        if self.history.past_bytes - past_bytes > self.settings.history_bytes / 2 {
            self.history.dropped.last_large = self.newest();
        }
        self.commit()
    }

    /// Ends the changes in flight, compacts by the settings, and returns the revision.
    pub(super) fn commit(&mut self) -> Revision {
        self.history.revision = self.newest();
        let (history, settings) = (&mut self.history, self.settings);
        let oldest = Revision(history.revision.0.saturating_sub(settings.history_revisions));
        if oldest > history.compacted {
            history.compact(oldest);
        }
        while history.past_bytes > settings.history_bytes && history.compacted < history.revision {
            history.compact(history.compacted.next());
        }
        history.revision
    }
}
