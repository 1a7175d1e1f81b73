//! A type-erased change to one object.
//!
//! Not here: the transaction that carries it out ([`super::commit`]).

use bytes::Bytes;
use squall_raft::value_encoding::encode_checked;

use super::layout::{entry_key, id_of, index_prefix, join, object_key, split};
use super::{Object, fields, versioned};
use crate::mutants::mutant;
use crate::objects::error::Error;
use crate::objects::item::{Item, Revision};
use crate::objects::keys::Keys;
use crate::objects::txn::Op;

#[derive(Clone, Debug)]
pub(super) struct Action {
    pub table: &'static str,
    pub id: String,
    pub key: Bytes,
    expects: Expects,
    /// The encoded object; `None` for a removal.
    object: Option<Vec<u8>>,
    /// The [list](super::layout) of the object.
    pub list: Vec<Bytes>,
    pub claims: Vec<Claim>,
    /// The values of any object of this table in an index.
    pub values_of: fn(&Item, &str) -> Result<Vec<String>, Error>,
    with_unknown: fn(&[u8], &[u8]) -> Option<Vec<u8>>,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Expects {
    Nothing,
    AnyVersion,
    Version(Revision),
}

/// A value in a unique index.
#[derive(Clone, Debug)]
pub(super) struct Claim {
    pub index: &'static str,
    pub value: String,
    /// The key of its entry. It is the prefix of the entries from the time when the index was not
    /// unique.
    pub key: Bytes,
}

impl Action {
    pub fn removing<T: Object>(id: &str, expects: Expects) -> Self {
        Self {
            table: T::TABLE,
            id: id.to_owned(),
            key: object_key(T::TABLE, id),
            expects,
            object: None,
            list: Vec::new(),
            claims: Vec::new(),
            values_of: |item, index| Ok(super::values_in(index, &versioned::<T>(item)?.object)),
            with_unknown: fields::with_unknown::<T>,
        }
    }

    pub fn writing<T: Object>(object: &T, expects: Expects) -> Result<Self, Error> {
        let action = Self::removing::<T>(&object.id(), expects).with_entries(object);
        // An object that its own type cannot read would fail each `list`.
        Ok(Self {
            object: Some(encode_checked(object).map_err(|why| action.misfit(why))?),
            ..action
        })
    }

    /// Gives an object the entries of its type, if it has others. Its bytes stay, and so do the
    /// entries of a newer type's indexes.
    pub fn indexing<T: Object>(item: &Item) -> Result<Option<Self>, Error> {
        let action =
            Self::removing::<T>(&id_of(T::TABLE, &item.key), Expects::Version(item.modified));
        let mut action = action.with_entries(&versioned::<T>(item)?.object);
        let (mut list, object) = split(&item.value).map_err(|why| action.misfit(why))?;
        let is_own = |key: &Bytes| {
            T::INDEXES.iter().any(|index| key.starts_with(&index_prefix(T::TABLE, index.name)))
        };
        action.list.extend(list.iter().filter(|key| !is_own(key)).cloned());
        action.list.sort();
        list.sort();
        Ok((action.list != list).then(|| Self {
            object: Some(object.to_vec()),
            with_unknown: |_, _| None,
            ..action
        }))
    }

    fn with_entries<T: Object>(mut self, object: &T) -> Self {
        for index in T::INDEXES {
            let values = (index.values)(object);
            self.list.extend(values.is_empty().then(|| index_prefix(T::TABLE, index.name)));
            for value in values {
                let key = entry_key(
                    T::TABLE,
                    index.name,
                    &value,
                    if index.is_unique { "" } else { &self.id },
                );
                self.list.push(key.clone());
                self.claims.extend(index.is_unique.then_some(Claim {
                    index: index.name,
                    value,
                    key,
                }));
            }
        }
        self
    }

    /// Checks the present item of the object. Returns its list, and the operation that replaces it.
    pub fn replace(&self, present: Option<&Item>) -> Result<(Vec<Bytes>, Op), Error> {
        let (table, id, key) = (self.table.to_owned(), self.id.clone(), self.key.clone());
        let (list, stored) = match (self.expects, present) {
            (Expects::Nothing, None) => Default::default(),
            (Expects::Nothing, Some(_)) => return Err(Error::Exists { table, id }),
            (_, None) => return Err(Error::NotFound { table, id }),
            (Expects::Version(expected), Some(item)) if item.modified != expected => {
                return Err(Error::Stale { table, id, expected, found: item.modified });
            }
            (_, Some(item)) => split(&item.value).map_err(|why| self.misfit(why))?,
        };
        let Some(object) = &self.object else { return Ok((list, Op::Delete(Keys::One(key)))) };
        let merged =
            (self.with_unknown)(stored, object).filter(|_| !mutant!(UpdateDropsUnknownFields));
        let value =
            join(&self.list, merged.as_ref().unwrap_or(object)).map_err(|why| self.misfit(why))?;
        Ok((list, Op::Put { key, value, lease: None }))
    }

    pub fn taken(&self, Claim { index, value, .. }: &Claim, by: String) -> Error {
        Error::Taken {
            table: self.table.to_owned(),
            index: (*index).to_owned(),
            value: value.clone(),
            by,
        }
    }

    fn misfit(&self, why: String) -> Error {
        Error::Encoding { table: self.table.to_owned(), id: self.id.clone(), why }
    }
}
