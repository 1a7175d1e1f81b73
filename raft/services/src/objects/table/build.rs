//! Gives older objects their index entries.
//!
//! Each step is an ordinary commit, and the objects themselves show the progress. So a build has no
//! state that a crash could leave.

use squall_raft::server::env::Env;

use super::action::Action;
use super::commit::{Rivals, Write};
use super::layout::object_key;
use super::{Object, Table};
use crate::objects::error::Error;
use crate::objects::keys::Keys;
use crate::objects::txn::Range;

/// The maximum number of objects in one step.
const OBJECTS_MAX: u64 = 256;

impl<T: Object, E: Env> Table<T, E> {
    /// Reads the whole table, and rewrites each object whose entries differ from those of
    /// [`Object::INDEXES`]. Returns their number. They keep their content, and get new versions.
    /// Other clients may write or build meanwhile.
    ///
    /// # Errors
    /// [`Error::Taken`] if two objects have one value in a unique index; [`Self::find`] returns
    /// both. The work so far stays after any error, so call it again.
    pub async fn build_indexes(&self) -> Result<u64, Error> {
        let store = self.0.linearizable();
        let (mut keys, mut limit, mut count) =
            (Keys::prefix(object_key(T::TABLE, "")), OBJECTS_MAX, 0);
        loop {
            let found = store.range(Range::new(keys.clone()).limit(limit)).await?;
            let actions =
                found.items.iter().filter_map(|item| Action::indexing::<T>(item).transpose());
            let write = Write {
                actions: actions.collect::<Result<_, _>>()?,
                when: Vec::new(),
                rivals: Rivals::Indexed,
            };

            match if write.actions.is_empty() {
                Ok(found.revision)
            } else {
                write.carry_out(&store).await
            } {
                Ok(_) => {
                    count += write.actions.len() as u64;
                    let Some(last) = found.items.last().filter(|_| found.more) else {
                        return Ok(count);
                    };
                    (keys, limit) =
                        (keys.beyond(&last.key, false), OBJECTS_MAX.min(limit + limit / 4 + 1));
                }
                Err(Error::Stale { .. } | Error::NotFound { .. }) => limit = limit.div_ceil(2),
                Err(Error::TooLarge { .. }) if limit > 1 => limit /= 2,
                Err(error) => return Err(error),
            }
        }
    }
}
