//! Typed tables on top of keys and transactions. The members run none of the user's code.
//!
//! Read next: `layout` has the bytes, and `action`, `fields` and `commit` write them. `coverage`,
//! `unindexed` and `build` deal with the objects that an index lacks.

mod action;
mod build;
mod commit;
mod coverage;
mod fields;
mod layout;
mod unindexed;
mod view;

use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_core::Stream;
use serde::Serialize;
use serde::de::DeserializeOwned;
use squall_raft::server::env::Env;
use squall_raft::server::network::Standard;
use squall_raft::value_encoding::decode;

pub use self::commit::Commit;
pub(super) use self::coverage::Coverage;
use self::layout::{entry_key, id_of, object_key, split};
pub(super) use self::unindexed::Scans;
pub use self::view::View;
use super::error::Error;
use super::item::{Change, Event, Item, Revision};
use super::keys::Keys;
use super::store::Store;
use super::txn::{Op, Outcome, Range, Txn};
use super::watch::Watch;
use crate::link::other_answer;
use crate::mutants::mutant;

/// The ranges that one request reads. Even the longest ones fit into a transaction.
const READS_MAX: usize = 110;

/// A type whose values are kept in a table.
pub trait Object: Serialize + DeserializeOwned + 'static {
    /// The name of the table.
    const TABLE: &'static str;
    /// The secondary indexes. A new one is slow until [`Table::build_indexes`] has run.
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
    /// If the name is empty. In [`Object::INDEXES`], that is a compile error.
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

/// The objects of one type in a store. Each call fails with an [`Error`] that says whether it may
/// have taken effect.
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

    /// The items of some ranges, and the one revision that was read. `None` stands for the present
    /// one.
    async fn get_all(
        &self,
        mut ranges: &[Keys],
        mut revision: Option<Revision>,
    ) -> Result<(Vec<Item>, Revision), Error> {
        let mut items = Vec::new();
        while !ranges.is_empty() {
            let read = |keys: &Keys| Op::Range(Range { revision, ..Range::new(keys.clone()) });
            let txn = Txn { then: ranges.iter().take(READS_MAX).map(read).collect(), ..Txn::new() };
            for outcome in self.txn(txn).await?.outcomes {
                let (Outcome::Found(found), Some(keys)) = (outcome, ranges.split_off_first())
                else {
                    return Err(other_answer());
                };
                revision = Some(found.revision);
                if found.more {
                    items.extend(
                        self.range(Range::new(keys.clone()).at(found.revision)).await?.items,
                    );
                    break;
                }
                items.extend(found.items);
            }
        }
        Ok((items, revision.unwrap_or_default()))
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
        self.get_at(id, None).await
    }

    async fn get_at(
        &self,
        id: &str,
        revision: Option<Revision>,
    ) -> Result<Option<Versioned<T>>, Error> {
        self.0
            .range(Range { revision, ..Range::new(object_key(T::TABLE, id)) })
            .await?
            .items
            .first()
            .map(versioned)
            .transpose()
    }

    /// Waits until an object with this id exists. It has no time limit.
    pub async fn wait_for(&self, id: &str) -> Result<Versioned<T>, Error> {
        versioned(&self.0.wait_for(object_key(T::TABLE, id)).await?)
    }

    /// All objects in the order of their ids, and the revision that was read.
    pub async fn list(&self) -> Result<(Vec<Versioned<T>>, Revision), Error> {
        self.list_at(None).await
    }

    async fn list_at(
        &self,
        revision: Option<Revision>,
    ) -> Result<(Vec<Versioned<T>>, Revision), Error> {
        let found = self
            .0
            .range(Range { revision, ..Range::new(Keys::prefix(object_key(T::TABLE, ""))) })
            .await?;
        Ok((found.items.iter().map(versioned).collect::<Result<_, _>>()?, found.revision))
    }

    /// The objects that have a value in an index, in the order of their ids. It also reads each
    /// object that the index lacks.
    pub async fn find(&self, index: &str, value: &str) -> Result<Vec<Versioned<T>>, Error> {
        self.find_at(index, value, None).await
    }

    async fn find_at(
        &self,
        index: &str,
        value: &str,
        revision: Option<Revision>,
    ) -> Result<Vec<Versioned<T>>, Error> {
        if T::INDEXES.iter().all(|known| known.name != index) {
            let known = T::INDEXES.iter().map(|known| known.name.to_owned()).collect();
            return Err(Error::NoIndex {
                table: T::TABLE.to_owned(),
                index: index.to_owned(),
                known,
            });
        }

        let entries = self
            .0
            .range(Range {
                revision,
                ..Range::new(Keys::prefix(entry_key(T::TABLE, index, value, "")))
            })
            .await?;

        let key =
            |entry: &Item| Keys::One(object_key(T::TABLE, &String::from_utf8_lossy(&entry.value)));
        let keys = Vec::from_iter(entries.items.iter().map(key));
        let (mut items, revision) = self.0.get_all(&keys, Some(entries.revision)).await?;
        for item in self.0.unindexed(T::TABLE, index, revision).await? {
            let has_value =
                values_in(index, &versioned::<T>(&item)?.object).iter().any(|own| own == value);
            items.extend((has_value && !mutant!(FindOmitsOlderObjects)).then_some(item));
        }
        items.sort_by(|one, other| one.key.cmp(&other.key));
        items.iter().map(versioned).collect()
    }

    /// The changes of the table from a revision on, such as the one after that of [`Self::list`].
    #[must_use]
    pub fn watch(&self, from: Revision) -> ObjectWatch<T, E> {
        ObjectWatch(
            self.0.watch_with_previous(Keys::prefix(object_key(T::TABLE, "")), from),
            PhantomData,
        )
    }
}

/// A [`Watch`] of a table. It continues after a change that its type cannot decode.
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
    Ok(Change {
        revision: change.revision,
        events: change.events.iter().map(event).collect::<Result<_, _>>()?,
    })
}

fn values_in<T: Object>(index: &str, object: &T) -> Vec<String> {
    T::INDEXES
        .iter()
        .filter(|known| known.name == index)
        .flat_map(|index| (index.values)(object))
        .collect()
}

fn versioned<T: Object>(item: &Item) -> Result<Versioned<T>, Error> {
    let misfit =
        |why| Error::Encoding { table: T::TABLE.to_owned(), id: id_of(T::TABLE, &item.key), why };
    Ok(Versioned {
        object: split(&item.value).and_then(|(_, object)| decode(object)).map_err(misfit)?,
        version: item.modified,
    })
}
