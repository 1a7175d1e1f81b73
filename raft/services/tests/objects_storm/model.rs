//! The checker of the store. It keeps the present keys and all events, and shares no code with the
//! store.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt::Debug;

use bytes::Bytes;
use squall_services::objects::limits::ITEM_BYTES;
use squall_services::objects::{
    Answer, Command, Condition, Error, Item, LeaseId, Op, Outcome, Page, Range, Relation, Revision,
    Settings, Target, Txn, Want,
};

type Items = BTreeMap<Bytes, Item>;
type Checked = Result<(), String>;

#[derive(Clone)]
pub struct Model {
    items: Items,
    revision: Revision,
    /// Each changed item, and the one before it.
    events: Vec<(Item, Option<Item>)>,
    compacted: Revision,
    settings: Settings,
    /// Each lease with the number of its last grant or renewal, and the count of those.
    leases: BTreeMap<LeaseId, u64>,
    stamps: u64,
}

impl Default for Model {
    fn default() -> Self {
        let (items, events, compacted, settings, leases, stamps) = Default::default();
        Self { items, revision: Revision(1), events, compacted, settings, leases, stamps }
    }
}

fn same<T: PartialEq + Debug>(what: &str, found: T, expected: T) -> Checked {
    if found == expected {
        Ok(())
    } else {
        Err(format!("{what}: found {found:?}, expected {expected:?}"))
    }
}

fn bytes(item: &Item) -> u64 {
    (item.key.len() + item.value.len()) as u64 + ITEM_BYTES
}

impl Model {
    pub fn check(&mut self, command: &Command, answer: &Result<Answer, Error>) -> Checked {
        same("the error", answer.as_ref().err(), self.refusal(command).as_ref())?;
        let Ok(answer) = answer else { return Ok(()) };
        match (command, answer) {
            (Command::Txn(txn) | Command::Exchange(txn), Answer::Txn(done)) => {
                let ((succeeded, ops), next) = (self.branch(txn), self.revision.next());
                same("the branch", (done.succeeded, done.outcomes.len()), (succeeded, ops.len()))?;
                ops.iter()
                    .zip(&done.outcomes)
                    .try_for_each(|(op, outcome)| self.operate(next, op, outcome))?;
                same("the revision", done.revision, self.revision)?;
            }
            (Command::Pull(wants), Answer::Pages(pages)) => self.watch(&wants[0], &pages[0])?,
            (Command::Grant(_) | Command::Renew(_), Answer::Granted(id, _)) => {
                self.stamps += 1;
                same(
                    "the lease",
                    *id,
                    if let Command::Renew(id) = command { *id } else { LeaseId(self.stamps) },
                )?;
                self.leases.insert(*id, self.stamps);
            }
            (Command::Revoke(id), Answer::Done(_)) => self.end(*id),
            // A timer that began before the last renewal must end nothing.
            (Command::Expire(stamps), Answer::Done(_)) => {
                let ended = stamps
                    .iter()
                    .filter_map(|stamp| self.leases.iter().find(|(_, last)| *last == stamp));
                Vec::from_iter(ended.map(|(id, _)| *id)).into_iter().for_each(|id| self.end(id));
            }
            (Command::Lease(id), Answer::Lease(lease)) => {
                same("the keys of the lease", &lease.keys, &self.keys_of(*id))?
            }
            (Command::Compact(oldest), Answer::Done(_)) => self.compacted = *oldest,
            (Command::Configure(settings), Answer::Done(_)) => self.settings = *settings,
            (Command::SetQuota(bytes), Answer::Done(_)) => self.settings.quota_bytes = *bytes,
            (Command::SetHistory { revisions, bytes }, Answer::Done(_)) => {
                self.settings = self.settings.with_history(*revisions, *bytes)
            }
            (Command::Tick { .. }, Answer::Ticked(_)) => {}
            (Command::Restored { .. }, Answer::Done(revision)) => self.begin_epoch(*revision),
            (Command::Usage, Answer::Usage(usage)) => {
                same(
                    "the keys and leases",
                    (usage.keys, usage.leases),
                    (self.items.len() as u64, self.leases.len() as u64),
                )?;
                same(
                    "the limits",
                    (usage.settings, usage.bytes, usage.oldest),
                    (self.settings, self.bytes(), self.compacted.max(Revision(1))),
                )?;
            }
            _ => return Err(format!("found {answer:?}, expected an answer to this command")),
        }

        self.compact();
        if let Answer::Done(revision) = answer {
            same("the revision", *revision, self.revision)
        } else {
            Ok(())
        }
    }

    /// The clients judge the size of the jump.
    fn begin_epoch(&mut self, revision: Revision) {
        (self.revision, self.compacted, self.stamps) = (revision, revision, revision.0);
        for stamp in self.leases.values_mut() {
            self.stamps += 1;
            *stamp = self.stamps;
        }
    }

    fn compact(&mut self) {
        self.compacted = self
            .compacted
            .max(Revision(self.revision.0.saturating_sub(self.settings.history_revisions)));
        let mut past = 0;
        let too_many =
            self.events.iter().rev().take_while(|(item, _)| item.modified >= self.compacted).find(
                |(item, before)| {
                    past += before.as_ref().map_or(0, bytes)
                        + if item.version == 0 { bytes(item) } else { 0 };
                    past > self.settings.history_bytes
                },
            );
        self.compacted =
            too_many.map_or(self.compacted, |(item, _)| item.modified.next().min(self.revision));
    }

    fn bytes(&self) -> u64 {
        self.items.values().map(bytes).sum::<u64>() + self.leases.len() as u64 * ITEM_BYTES
    }

    /// The bytes that some operations add. Only version 2 subtracts deletions.
    fn growth(&self, ops: &[Op], counts_deletions: bool) -> u64 {
        let is_freed = |item: &&Item| {
            ops.iter().any(|op| match op {
                Op::Put { key, .. } => *key == item.key,
                op => {
                    counts_deletions && matches!(op, Op::Delete(keys) if keys.contains(&item.key))
                }
            })
        };

        let put = |op: &Op| {
            if let Op::Put { key, value, .. } = op {
                (key.len() + value.len()) as u64 + ITEM_BYTES
            } else {
                0
            }
        };

        ops.iter()
            .map(put)
            .sum::<u64>()
            .saturating_sub(self.items.values().filter(is_freed).map(bytes).sum())
    }

    /// Undoes the later events.
    fn items_at(&self, revision: Revision) -> Items {
        let mut items = self.items.clone();
        for (item, before) in
            self.events.iter().rev().take_while(|(item, _)| item.modified > revision)
        {
            items.remove(&item.key);
            items.extend(before.clone().map(|before| (item.key.clone(), before)));
        }
        items
    }

    fn too_old(&self, found: Revision) -> Error {
        Error::Compacted { found, oldest: self.compacted, newest: self.revision }
    }

    fn refusal(&self, command: &Command) -> Option<Error> {
        let of_lease = |id: LeaseId| (!self.leases.contains_key(&id)).then_some(Error::NoLease(id));
        let of_revision = |found: Revision| match self.revision {
            newest if found > newest => Some(Error::FutureRevision { found, newest }),
            _ => (found < self.compacted).then(|| self.too_old(found)),
        };
        let of_growth = |bytes: u64| {
            let (needed, quota) = (self.bytes() + bytes, self.settings.quota_bytes);
            (bytes > 0 && needed > quota).then_some(Error::Quota { needed, quota })
        };

        match command {
            Command::Grant(_) => of_growth(ITEM_BYTES),
            Command::Txn(txn) | Command::Exchange(txn) => {
                let ops = || self.branch(txn).1.iter();
                let lease = ops().find_map(|op| {
                    if let Op::Put { lease, .. } = op { of_lease((*lease)?) } else { None }
                });
                lease
                    .or_else(|| {
                        ops().find_map(|op| {
                            if let Op::Range(range) = op {
                                of_revision(range.revision?)
                            } else {
                                None
                            }
                        })
                    })
                    .or_else(|| {
                        of_growth(
                            self.growth(
                                self.branch(txn).1,
                                matches!(command, Command::Exchange(_)),
                            ),
                        )
                    })
            }
            Command::Compact(oldest) if *oldest == self.compacted => Some(self.too_old(*oldest)),
            Command::Compact(oldest) => of_revision(*oldest),
            Command::Renew(id) | Command::Revoke(id) | Command::Lease(id) => of_lease(*id),
            _ => None,
        }
    }

    fn branch<'a>(&self, txn: &'a Txn) -> (bool, &'a [Op]) {
        if txn.when.iter().all(|condition| self.holds(condition)) {
            (true, &txn.then)
        } else {
            (false, &txn.otherwise)
        }
    }

    fn holds(&self, Condition { keys, relation, target, .. }: &Condition) -> bool {
        let mut items =
            Vec::from_iter(self.items.values().filter(|item| keys.contains(&item.key)).cloned());
        items.resize(items.len().max(1), Item::default());
        let order = |item: &Item| match target {
            Target::Version(version) => item.version.cmp(version),
            Target::Modified(revision) => item.modified.cmp(revision),
            Target::Created(revision) => item.created.cmp(revision),
            other => unreachable!("no client draws {other:?}"),
        };
        items.iter().map(order).all(match relation {
            Relation::Equal => Ordering::is_eq,
            Relation::Less => Ordering::is_lt,
            Relation::Greater => Ordering::is_gt,
            _ => Ordering::is_ne,
        })
    }

    fn operate(&mut self, next: Revision, op: &Op, outcome: &Outcome) -> Checked {
        match (op, outcome) {
            (Op::Put { key, value, lease, .. }, Outcome::Put(None)) => {
                self.write(next, key, Some((value.clone(), *lease)));
                Ok(())
            }
            (Op::Delete(keys), Outcome::Deleted { count, .. }) => {
                let keys =
                    Vec::from_iter(self.items.keys().filter(|key| keys.contains(key)).cloned());
                keys.iter().for_each(|key| self.write(next, key, None));
                same("the deleted keys", *count, keys.len() as u64)
            }
            (
                Op::Range(Range { keys, revision, limit, is_reversed, .. }),
                Outcome::Found(found),
            ) => {
                let state = self.items_at(revision.unwrap_or(self.revision));
                let mut all =
                    Vec::from_iter(state.values().filter(|item| keys.contains(&item.key)).cloned());
                is_reversed.then(|| all.reverse());
                let count = limit
                    .and_then(|limit| limit.try_into().ok())
                    .unwrap_or(usize::MAX)
                    .min(all.len());
                same(
                    "the range",
                    (&found.items[..], found.more),
                    (&all[..count], count < all.len()),
                )
            }
            _ => Err(format!("found {outcome:?}, expected the outcome of {op:?}")),
        }
    }

    /// Puts or deletes a key.
    fn write(&mut self, revision: Revision, key: &Bytes, put: Option<(Bytes, Option<LeaseId>)>) {
        let (items, mut item) = (&mut self.items, Item::default());
        let before = items.remove(key);
        (item.key, item.modified) = (key.clone(), revision);
        if let Some(put) = put {
            (item.value, item.lease) = put;
            (item.created, item.version) = before
                .as_ref()
                .map_or((revision, 1), |before| (before.created, before.version + 1));
            items.insert(key.clone(), item.clone());
        }
        self.events.push((item, before));
        self.revision = revision;
    }

    fn keys_of(&self, lease: LeaseId) -> Vec<Bytes> {
        self.items
            .values()
            .filter(|item| item.lease == Some(lease))
            .map(|item| item.key.clone())
            .collect()
    }

    fn end(&mut self, lease: LeaseId) {
        let next = self.revision.next();
        self.leases.remove(&lease);
        self.keys_of(lease).iter().for_each(|key| self.write(next, key, None));
    }

    /// A page has each event from its revision on, once and in order, and the next page begins
    /// after them.
    fn watch(
        &self,
        Want { keys, from: (from, _), with_previous }: &Want,
        page: &Result<Page, Error>,
    ) -> Checked {
        same(
            "the error of the watch",
            page.as_ref().err(),
            (*from < self.compacted).then(|| self.too_old(*from)).as_ref(),
        )?;
        let Ok(Page { events, next, is_last }) = page else { return Ok(()) };

        let expected = self.events.iter().filter(|(item, _)| {
            (*from..next.0).contains(&item.modified) && keys.contains(&item.key)
        });
        let expected = Vec::from_iter(
            expected.map(|(item, before)| (item, before.as_ref().filter(|_| *with_previous))),
        );

        // A long page may end within a revision.
        let whole = events.iter().filter(|event| !(event.item.modified == next.0 && next.1 > 0));
        same(
            "the events",
            Vec::from_iter(whole.map(|event| (&event.item, event.previous.as_ref()))),
            expected,
        )?;
        if *is_last {
            same("the next page", *next, (self.revision.next().max(*from), 0))
        } else {
            Ok(())
        }
    }
}
