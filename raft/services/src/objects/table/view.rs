//! Reads of several tables at one revision.

use squall_raft::server::env::Env;
use squall_raft::server::network::Standard;

use super::{Object, Versioned};
use crate::objects::error::Error;
use crate::objects::item::Revision;
use crate::objects::store::Store;

/// All tables as they were at one revision. It delays no writer, and its calls fail with
/// [`Error::Compacted`] once it is too old.
#[derive(Clone, Debug)]
pub struct View<E: Env = Standard> {
    store: Store<E>,
    revision: Revision,
}

/// Views.
impl<E: Env> Store<E> {
    /// The tables at the present revision.
    pub async fn view(&self) -> Result<View<E>, Error> {
        Ok(View { store: self.clone(), revision: self.usage().await?.revision })
    }
}

impl<E: Env> View<E> {
    /// The revision. A watch from the next one reports all later changes.
    #[must_use]
    pub const fn revision(&self) -> Revision {
        self.revision
    }

    /// The object with an id.
    pub async fn get<T: Object>(&self, id: &str) -> Result<Option<Versioned<T>>, Error> {
        self.store.table().get_at(id, Some(self.revision)).await
    }

    /// All objects of a table, in the order of their ids.
    pub async fn list<T: Object>(&self) -> Result<Vec<Versioned<T>>, Error> {
        Ok(self.store.table().list_at(Some(self.revision)).await?.0)
    }

    /// The objects that have a value in an index, in the order of their ids.
    pub async fn find<T: Object>(
        &self,
        index: &str,
        value: &str,
    ) -> Result<Vec<Versioned<T>>, Error> {
        self.store.table().find_at(index, value, Some(self.revision)).await
    }
}
