//! Several changes of objects as one revision.
//!
//! The client reads the objects and the unique entries that a commit concerns, and checks them. Its transaction then holds only
//! if none of them has changed since. Otherwise the client reads again, which mostly finds the error.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::de::IgnoredAny;
use squall_raft::server::env::Env;

use super::{Object, decode, entry_key, object_key};
use crate::objects::error::Error;
use crate::objects::item::{Item, Revision};
use crate::objects::keys::Keys;
use crate::objects::store::Store;
use crate::objects::txn::{Condition, Op, Txn};

/// Changes of objects in any tables, for [`Store::commit`]. All of them take effect, or none.
#[derive(Clone, Debug, Default)]
#[must_use = "`Store::commit` carries it out"]
pub struct Commit(Vec<Result<Action, Error>>);

#[derive(Clone, Debug)]
struct Action {
    table: &'static str,
    id: String,
    key: Bytes,
    expects: Expects,
    /// `None` for a removal.
    value: Option<Bytes>,
    entries: Vec<Entry>,
}

#[derive(Clone, Copy, Debug)]
enum Expects {
    Nothing,
    AnyVersion,
    Version(Revision),
}

#[derive(Clone, Debug)]
struct Entry {
    key: Bytes,
    /// The index and the value, if the index is unique.
    unique: Option<(&'static str, String)>,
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

    fn with(mut self, action: Result<Action, Error>) -> Self {
        self.0.push(action);
        self
    }
}

impl Action {
    fn removing<T: Object>(id: &str, expects: Expects) -> Self {
        Self { table: T::TABLE, id: id.to_owned(), key: object_key::<T>(id), expects, value: None, entries: Vec::new() }
    }

    fn writing<T: Object>(object: &T, expects: Expects) -> Result<Self, Error> {
        let mut action = Self::removing::<T>(&object.id(), expects);
        for index in T::INDEXES {
            action.entries.extend((index.values)(object).into_iter().map(|value| Entry {
                key: entry_key::<T>(index.name, &value, if index.is_unique { "" } else { &action.id }),
                unique: index.is_unique.then_some((index.name, value)),
            }));
        }
        let (keys, mut value) = (Vec::from_iter(action.entries.iter().map(|entry| &entry.key)), Vec::new());
        ciborium::into_writer(&(keys, object), &mut value).map_err(|error| match error {
            ciborium::ser::Error::Value(why) => action.misfit(why),
            ciborium::ser::Error::Io(why) => action.misfit(why.to_string()),
        })?;
        Ok(Self { value: Some(value.into()), ..action })
    }

    fn misfit(&self, why: String) -> Error {
        Error::Encoding { table: self.table.to_owned(), id: self.id.clone(), why }
    }

    /// Checks the present item of the object, and returns the keys of its entries.
    fn check(&self, present: Option<&Item>) -> Result<Vec<Bytes>, Error> {
        let (table, id) = (self.table.to_owned(), self.id.clone());
        match (self.expects, present) {
            (Expects::Nothing, None) => Ok(Vec::new()),
            (Expects::Nothing, Some(_)) => Err(Error::Exists { table, id }),
            (_, None) => Err(Error::NotFound { table, id }),
            (Expects::Version(expected), Some(item)) if item.modified != expected => {
                Err(Error::Stale { table, id, expected, found: item.modified })
            }
            (_, Some(item)) => decode::<IgnoredAny>(item).map(|(keys, _)| keys).map_err(|why| self.misfit(why)),
        }
    }
}

/// Tables.
impl<E: Env> Store<E> {
    /// Carries out changes of objects as one revision, and returns it. It is the new version of each object.
    pub async fn commit(&self, commit: Commit) -> Result<Revision, Error> {
        let actions = commit.0.into_iter().collect::<Result<Vec<_>, _>>()?;
        let mut keys = Vec::from_iter(actions.iter().map(|action| action.key.clone()));
        keys.sort();
        if let Some(twice) = keys.windows(2).find(|pair| pair[0] == pair[1]) {
            return Err(Error::DuplicateKey { key: twice[0].clone() });
        }
        let entries = actions.iter().flat_map(|action| &action.entries);
        keys.extend(entries.filter(|entry| entry.unique.is_some()).map(|entry| entry.key.clone()));
        loop {
            let present = BTreeMap::from_iter(keys.iter().zip(self.get_all(&keys, None).await?));
            let committed = self.txn(transaction(&actions, &present)?).await?;
            if committed.succeeded {
                return Ok(committed.revision);
            }
        }
    }
}

fn transaction(actions: &[Action], present: &BTreeMap<&Bytes, Option<Item>>) -> Result<Txn, Error> {
    let unchanged =
        |(key, item): (&&Bytes, &Option<Item>)| Condition::modified(key, item.as_ref().map_or(Revision(0), |item| item.modified));
    let mut txn = Txn { when: present.iter().map(unchanged).collect(), ..Txn::new() };
    // The id in each entry of these objects, before and afterwards.
    let (mut before, mut afterwards) = (BTreeMap::new(), BTreeMap::new());
    for action in actions {
        before.extend(action.check(present[&action.key].as_ref())?.into_iter().map(|key| (key, &action.id)));
        let key = action.key.clone();
        txn.then.push(match action.value.clone() {
            Some(value) => Op::Put { key, value, lease: None },
            None => Op::Delete(Keys::One(key)),
        });
    }
    for (action, Entry { key, unique }) in actions.iter().flat_map(|action| action.entries.iter().map(move |it| (action, it))) {
        let rival = afterwards.insert(key, &action.id).filter(|other| **other != action.id).cloned();
        let holder = present.get(key).and_then(Option::as_ref).filter(|_| !before.contains_key(key));
        let by = rival.or_else(|| holder.map(|item| String::from_utf8_lossy(&item.value).into_owned()));
        if let (Some((index, value)), Some(by)) = (unique, by) {
            return Err(Error::Taken { table: action.table.to_owned(), index: (*index).to_owned(), value: value.clone(), by });
        }
    }
    txn.then.extend(before.keys().filter(|key| !afterwards.contains_key(key)).map(Op::delete));
    txn.then.extend(afterwards.iter().filter(|(key, id)| before.get(**key) != Some(id)).map(|(key, id)| Op::put(key, id)));
    Ok(txn)
}
