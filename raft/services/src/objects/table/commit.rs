//! Several changes of objects as one revision.
//!
//! The client reads the objects and the unique entries that a commit concerns, and checks them. Its
//! transaction then holds only if none of them has changed since. Otherwise the client reads again,
//! which mostly finds the error.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use squall_raft::server::env::Env;

use super::Object;
use super::action::{Action, Claim, Expects};
use super::layout::{entry_key, id_of, prefix_of};
use crate::mutants::mutant;
use crate::objects::error::Error;
use crate::objects::item::{Item, Revision};
use crate::objects::keys::Keys;
use crate::objects::store::Store;
use crate::objects::txn::{Condition, Op, Relation, Target, Txn};

/// A commit reads again so often if a compaction passes its reads.
const REPEATS_MAX: usize = 16;

/// Changes of objects in any tables, for [`Store::commit`]. All of them take effect, or none.
#[derive(Clone, Debug, Default)]
#[must_use = "`Store::commit` carries it out"]
pub struct Commit {
    actions: Vec<Result<Action, Error>>,
    when: Vec<Condition>,
}

impl Commit {
    /// A commit that changes nothing.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds an object with a new id.
    pub fn create<T: Object>(self, object: &T) -> Self {
        self.with(Action::writing(object, Expects::Nothing))
    }

    /// Replaces an object that still has this version.
    pub fn update<T: Object>(self, object: &T, version: Revision) -> Self {
        self.with(Action::writing(object, Expects::Version(version)))
    }

    /// Removes an object, whatever its version.
    pub fn remove<T: Object>(self, id: &str) -> Self {
        self.with(Ok(Action::removing::<T>(id, Expects::AnyVersion)))
    }

    /// Removes an object that still has this version.
    pub fn remove_version<T: Object>(self, id: &str, version: Revision) -> Self {
        self.with(Ok(Action::removing::<T>(id, Expects::Version(version))))
    }

    /// Adds a condition, such as that a lock is still held. The commit fails with [`Error::Unmet`]
    /// unless all of them hold.
    pub fn when(mut self, condition: Condition) -> Self {
        self.when.push(condition);
        self
    }

    fn with(mut self, action: Result<Action, Error>) -> Self {
        self.actions.push(action);
        self
    }
}

/// Tables.
impl<E: Env> Store<E> {
    /// Carries out changes of objects as one revision, and returns it. It is the new version of
    /// each object.
    pub async fn commit(&self, Commit { actions, when }: Commit) -> Result<Revision, Error> {
        let (actions, mut keys) =
            (actions.into_iter().collect::<Result<Vec<_>, _>>()?, BTreeSet::new());
        if let Some(twice) = actions.iter().find(|action| !keys.insert(action.key.clone())) {
            return Err(Error::DuplicateKey { key: twice.key.clone() });
        }
        Write { actions, when, rivals: Rivals::All }.carry_out(&self.linearizable()).await
    }
}

/// A commit that names each object once.
pub(super) struct Write {
    pub actions: Vec<Action>,
    pub when: Vec<Condition>,
    pub rivals: Rivals,
}

/// The objects that must not have the unique values of a commit.
#[derive(PartialEq)]
pub(super) enum Rivals {
    All,
    /// The objects that have an index entry. A build of the index checks the others later.
    Indexed,
}

/// The items of some keys at one revision.
type Items = BTreeMap<Bytes, Item>;

/// Unique values by the keys of their entries.
type Claims<'a> = BTreeMap<&'a Bytes, (&'a Action, &'a Claim)>;

impl Write {
    pub async fn carry_out<E: Env>(&self, store: &Store<E>) -> Result<Revision, Error> {
        let mut repeats = 0..REPEATS_MAX;
        loop {
            let refusal = match self.prepare(store).await {
                Ok(txn) => match store.txn(txn).await? {
                    committed if committed.succeeded => return Ok(committed.revision),
                    _ => Ok(()),
                },
                Err(Error::Compacted { .. }) if repeats.next().is_some() => continue,
                Err(error @ Error::Cluster(_)) => return Err(error),
                Err(error) => Err(error),
            };
            // A former holder of a lock must learn of that, and not of the objects that its
            // successor has changed.
            if !self.when.is_empty()
                && !store.txn(Txn { when: self.when.clone(), ..Txn::new() }).await?.succeeded
            {
                return Err(Error::Unmet);
            }
            refusal?;
        }
    }

    fn claims(&self) -> impl Iterator<Item = (&Action, &Claim)> {
        self.actions
            .iter()
            .flat_map(|action| action.claims.iter().map(move |claim| (action, claim)))
    }

    async fn prepare<E: Env>(&self, store: &Store<E>) -> Result<Txn, Error> {
        let mut keys =
            Vec::from_iter(self.actions.iter().map(|action| Keys::One(action.key.clone())));
        keys.extend(self.claims().map(|(_, claim)| Keys::prefix(&claim.key)));
        let (items, revision) = store.get_all(&keys, None).await?;
        let present = Items::from_iter(items.into_iter().map(|item| (item.key.clone(), item)));
        let (mut txn, new) = self.transaction(&present)?;
        if !mutant!(UniqueValueHasNoCondition) {
            let unchanged = |key| {
                Condition::new(Keys::prefix(key), Relation::Less, Target::Modified(revision.next()))
            };
            txn.when.extend(new.keys().map(unchanged));
        }

        if !mutant!(CommitIgnoresItsCondition) {
            txn.when.extend(self.when.iter().cloned());
        }
        if self.rivals == Rivals::All && !mutant!(UniqueIndexOmitsOlderObjects) {
            let indexes = BTreeMap::from_iter(
                new.values().map(|(action, claim)| ((action.table, claim.index), *action)),
            );
            for ((table, index), action) in indexes {
                for item in store
                    .unindexed(table, index, revision)
                    .await?
                    .iter()
                    .filter(|item| !present.contains_key(&item.key))
                {
                    let values = (action.values_of)(item, index)?;
                    if let Some((_, claim)) =
                        values.iter().find_map(|value| new.get(&entry_key(table, index, value, "")))
                    {
                        return Err(action.taken(claim, id_of(table, &item.key)));
                    }
                }
            }
        }
        Ok(txn)
    }

    /// Returns the changes, and the unique values that are new to their objects.
    fn transaction(&self, present: &Items) -> Result<(Txn, Claims<'_>), Error> {
        // The id in each entry of these objects, before and afterwards.
        let (mut txn, mut before, mut afterwards) = (Txn::new(), BTreeMap::new(), BTreeMap::new());
        let is_entry = |key: &Bytes| prefix_of(key) != Some(key);
        for action in &self.actions {
            let item = present.get(&action.key);
            let (list, op) = action.replace(item)?;
            if !mutant!(CommitOverwritesAChange) {
                txn.when.push(Condition::modified(
                    &action.key,
                    item.map_or(Revision(0), |item| item.modified),
                ));
            }
            txn.then.push(op);
            before.extend(list.into_iter().filter(is_entry).map(|key| (key, &action.id)));
            afterwards.extend(
                action.list.iter().filter(|key| is_entry(key)).map(|key| (key, &action.id)),
            );
        }

        if !mutant!(UpdateKeepsOldEntries) {
            txn.then
                .extend(before.keys().filter(|key| !afterwards.contains_key(key)).map(Op::delete));
        }
        txn.then.extend(
            afterwards
                .iter()
                .filter(|(key, id)| before.get(**key) != Some(id))
                .map(|(key, id)| Op::put(key, id)),
        );
        Ok((txn, self.new_claims(present, &before)?))
    }

    /// Checks the unique values against each other and against the entries of other objects.
    fn new_claims(
        &self,
        present: &Items,
        before: &BTreeMap<Bytes, &String>,
    ) -> Result<Claims<'_>, Error> {
        let mut claims = Claims::new();
        for (action, claim) in self.claims() {
            if let Some((rival, _)) = claims
                .insert(&claim.key, (action, claim))
                .filter(|(other, _)| other.id != action.id)
            {
                return Err(action.taken(claim, rival.id.clone()));
            }
        }

        claims.retain(|key, (action, _)| before.get(*key) != Some(&&action.id));
        for (action, claim) in claims.values() {
            let mut entries = present
                .range::<Bytes, _>(&claim.key..)
                .take_while(|(key, _)| key.starts_with(&claim.key));
            if let Some((_, entry)) = entries.find(|(key, _)| !before.contains_key(*key)) {
                return Err(action.taken(claim, String::from_utf8_lossy(&entry.value).into_owned()));
            }
        }
        Ok(claims)
    }
}
