//! Typed tables on top of keys and transactions. The members run none of the user's code.
//!
//! ```text
//!  an object:           table \0 TABLE \0 \0 ID                    -> (the keys of its index entries, the object) in CBOR
//!  an index entry:      table \0 TABLE \0 INDEX \0 LENGTH:VALUE ID -> ID
//!  a unique one:        the same without the ID in its key
//! ```
//!
//! An object keeps the keys of its entries, so they are removed with it even if the type's indexes have changed since.

mod commit;

use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures_core::Stream;
use serde::Serialize;
use serde::de::DeserializeOwned;
use squall_raft::server::env::Env;
use squall_raft::server::network::Standard;

pub use self::commit::Commit;
use super::error::Error;
use super::item::{Change, Event, Item, Revision};
use super::keys::Keys;
use super::store::Store;
use super::txn::{Op, Outcome, Range, Txn};
use super::watch::Watch;
use crate::link::other_answer;

/// The keys that one request reads. Even the longest ones fit into a transaction.
const READS_MAX: usize = 200;

/// A type whose values are kept in a table.
pub trait Object: Serialize + DeserializeOwned + 'static {
    /// The name of the table.
    const TABLE: &'static str;
    /// The secondary indexes. A new one finds an older object only after that object was updated.
    const INDEXES: &'static [Index<Self>] = &[];

    /// The id of this object in its table.
    fn id(&self) -> String;
}

/// A secondary index: a name, and the values under which an object is found.
#[derive(Debug)]
pub struct Index<T> {
    name: &'static str,
    values: fn(&T) -> Vec<String>,
    is_unique: bool,
}

impl<T> Index<T> {
    /// An index in which many objects may have the same value.
    ///
    /// # Panics
    /// If the name is empty. In [`Object::INDEXES`], that is an error of the compiler.
    pub const fn new(name: &'static str, values: fn(&T) -> Vec<String>) -> Self {
        assert!(!name.is_empty(), "found an index without a name");
        Self { name, values, is_unique: false }
    }

    /// An index that refuses a second object with the same value.
    pub const fn unique(name: &'static str, values: fn(&T) -> Vec<String>) -> Self {
        Self { is_unique: true, ..Self::new(name, values) }
    }
}

/// An object as the table has it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Versioned<T> {
    /// The object.
    pub object: T,
    /// The revision that wrote it. An update must name it.
    pub version: Revision,
}

/// A change of one object.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ObjectEvent<T> {
    /// It was created.
    Created(T),
    /// It was updated.
    Updated {
        /// The object before.
        old: T,
        /// The object afterwards.
        new: T,
    },
    /// It was removed.
    Removed(T),
}

/// The objects of one type in a store. Each call fails with an [`Error`] that says whether it may have taken effect.
#[derive(Debug)]
pub struct Table<T, E: Env = Standard>(Store<E>, PhantomData<fn() -> T>);

impl<T, E: Env> Clone for Table<T, E> {
    fn clone(&self) -> Self {
        Self(self.0.clone(), PhantomData)
    }
}

/// Tables.
impl<E: Env> Store<E> {
    /// The table of a type.
    #[must_use]
    pub fn table<T: Object>(&self) -> Table<T, E> {
        Table(self.clone(), PhantomData)
    }

    /// The item of each key, all at one revision. `None` stands for the present one.
    async fn get_all(&self, keys: &[Bytes], mut revision: Option<Revision>) -> Result<Vec<Option<Item>>, Error> {
        let mut items = Vec::new();
        while items.len() < keys.len() {
            let read = |key: &Bytes| Op::Range(Range { revision, ..Range::new(Keys::One(key.clone())) });
            let txn = Txn { then: keys[items.len()..].iter().take(READS_MAX).map(read).collect(), ..Txn::new() };
            for outcome in self.txn(txn).await?.outcomes {
                let Outcome::Found(mut found) = outcome else { return Err(other_answer()) };
                if found.more {
                    break;
                }
                revision = Some(found.revision);
                items.push(found.items.pop());
            }
        }
        Ok(items)
    }
}

impl<T: Object, E: Env> Table<T, E> {
    /// Adds an object with a new id, and returns its version.
    pub async fn create(&self, object: &T) -> Result<Revision, Error> {
        self.0.commit(Commit::new().create(object)).await
    }

    /// Replaces an object that still has this version, and returns its new one.
    pub async fn update(&self, object: &T, version: Revision) -> Result<Revision, Error> {
        self.0.commit(Commit::new().update(object, version)).await
    }

    /// Removes an object, whatever its version.
    pub async fn remove(&self, id: &str) -> Result<Revision, Error> {
        self.0.commit(Commit::new().remove::<T>(id)).await
    }

    /// The object with an id.
    pub async fn get(&self, id: &str) -> Result<Option<Versioned<T>>, Error> {
        self.0.get(object_key::<T>(id)).await?.as_ref().map(versioned).transpose()
    }

    /// Waits until an object with this id exists. It has no time limit.
    pub async fn wait_for(&self, id: &str) -> Result<Versioned<T>, Error> {
        versioned(&self.0.wait_for(object_key::<T>(id)).await?)
    }

    /// All objects in the order of their ids, and the revision that was read.
    pub async fn list(&self) -> Result<(Vec<Versioned<T>>, Revision), Error> {
        let found = self.0.range(Keys::prefix(object_key::<T>(""))).await?;
        Ok((found.items.iter().map(versioned).collect::<Result<_, _>>()?, found.revision))
    }

    /// The objects that have a value in an index, in the order of their ids.
    pub async fn find(&self, index: &str, value: &str) -> Result<Vec<Versioned<T>>, Error> {
        if T::INDEXES.iter().all(|known| known.name != index) {
            let known = T::INDEXES.iter().map(|known| known.name.to_owned()).collect();
            return Err(Error::NoIndex { table: T::TABLE.to_owned(), index: index.to_owned(), known });
        }
        let entries = self.0.range(Keys::prefix(entry_key::<T>(index, value, ""))).await?;
        let keys = Vec::from_iter(entries.items.iter().map(|entry| object_key::<T>(&String::from_utf8_lossy(&entry.value))));
        self.0.get_all(&keys, Some(entries.revision)).await?.iter().flatten().map(versioned).collect()
    }

    /// The changes of the table from a revision on, such as the one behind that of [`Self::list`].
    #[must_use]
    pub fn watch(&self, from: Revision) -> ObjectWatch<T, E> {
        ObjectWatch(self.0.watch_with_previous(Keys::prefix(object_key::<T>("")), from), PhantomData)
    }
}

/// A [`Watch`] of a table. It goes on behind a change that its type cannot decode.
#[derive(Debug)]
pub struct ObjectWatch<T, E: Env = Standard>(Watch<E>, PhantomData<fn() -> T>);

impl<T: Object, E: Env> ObjectWatch<T, E> {
    /// Waits for the next commit that changes the table.
    ///
    /// # Errors
    /// Those of [`Watch::next`], and [`Error::Encoding`].
    pub async fn next(&mut self) -> Result<Change<ObjectEvent<T>>, Error> {
        typed(&self.0.next().await?)
    }
}

impl<T: Object, E: Env> Stream for ObjectWatch<T, E> {
    type Item = Result<Change<ObjectEvent<T>>, Error>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        Pin::new(&mut self.0).poll_next(context).map(|next| next.map(|change| typed(&change?)))
    }
}

fn typed<T: Object>(change: &Change) -> Result<Change<ObjectEvent<T>>, Error> {
    let object = |item: &Item| versioned(item).map(|versioned| versioned.object);
    let event = |Event { item, previous }: &Event| match previous {
        None => object(item).map(ObjectEvent::Created),
        Some(old) if item.is_deletion() => object(old).map(ObjectEvent::Removed),
        Some(old) => Ok(ObjectEvent::Updated { old: object(old)?, new: object(item)? }),
    };
    Ok(Change { revision: change.revision, events: change.events.iter().map(event).collect::<Result<_, _>>()? })
}

fn object_key<T: Object>(id: &str) -> Bytes {
    format!("table\0{}\0\0{id}", T::TABLE).into()
}

fn entry_key<T: Object>(index: &str, value: &str, id: &str) -> Bytes {
    format!("table\0{}\0{index}\0{}:{value}{id}", T::TABLE, value.len()).into()
}

fn versioned<T: Object>(item: &Item) -> Result<Versioned<T>, Error> {
    let id = || String::from_utf8_lossy(item.key.get(object_key::<T>("").len()..).unwrap_or_default()).into_owned();
    let (_, object) = decode(item).map_err(|why| Error::Encoding { table: T::TABLE.to_owned(), id: id(), why })?;
    Ok(Versioned { object, version: item.modified })
}

/// The keys of an object's index entries, and the object.
fn decode<T: DeserializeOwned>(item: &Item) -> Result<(Vec<Bytes>, T), String> {
    ciborium::from_reader(&item.value[..]).map_err(|error| match error {
        ciborium::de::Error::Semantic(_, why) => why,
        _ => "its value is not an object in CBOR".to_owned(),
    })
}
