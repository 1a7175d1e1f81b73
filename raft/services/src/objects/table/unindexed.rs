//! Reads the objects that an index lacks. Searches and unique values need them beside the entries.
//!
//! A member [knows them](super::coverage). With a member of version 1, the client scans the table.

use std::collections::BTreeMap;
use std::sync::Mutex;

use bytes::Bytes;
use squall_raft::Failure;
use squall_raft::server::env::Env;

use super::coverage::KEYS_MAX;
use super::layout::{index_prefix, lacks, object_key};
use crate::link::other_answer;
use crate::lock;
use crate::mutants::mutant;
use crate::objects::error::Error;
use crate::objects::item::{Item, Revision};
use crate::objects::keys::Keys;
use crate::objects::machine::{Answer, Command};
use crate::objects::pages::{Page, Want};
use crate::objects::store::Store;
use crate::objects::txn::Range;

/// A revision at which an index lacked nothing, by the prefix of that index. The events since then
/// save the next scan.
pub(in crate::objects) type Scans = Mutex<BTreeMap<Bytes, Revision>>;

impl<E: Env> Store<E> {
    pub(super) async fn unindexed(
        &self,
        table: &str,
        index: &str,
        revision: Revision,
    ) -> Result<Vec<Item>, Error> {
        let (index, objects) = (index_prefix(table, index), Keys::prefix(object_key(table, "")));
        let (mut keys, mut items) = (objects.clone(), Vec::new());
        // A member cannot tell where such a name ends.
        if table.contains('\0') {
            return self.scan(index, objects, revision).await;
        }

        loop {
            let found = match self
                .read(Command::Unindexed { index: index.clone(), keys: keys.clone(), revision })
                .await
            {
                Ok(Answer::Keys(found)) => found,
                Ok(_) => return Err(other_answer()),
                Err(Error::Cluster(Failure::Invalid(_))) => {
                    return self.scan(index, objects, revision).await;
                }
                Err(error) => return Err(error),
            };

            items.extend(
                self.get_all(&Vec::from_iter(found.iter().cloned().map(Keys::One)), Some(revision))
                    .await?
                    .0,
            );
            let Some(last) = found.get(KEYS_MAX - 1) else { return Ok(items) };
            keys = keys.beyond(last, false);
        }
    }

    async fn scan(
        &self,
        index: Bytes,
        objects: Keys,
        revision: Revision,
    ) -> Result<Vec<Item>, Error> {
        let mut items = Vec::new();
        if !self.is_still_whole(&index, &objects, revision).await? {
            items = self.range(Range::new(objects).at(revision)).await?.items;
            items.retain(|item| lacks(&item.value, &index));
        }
        if items.is_empty() {
            lock(&self.scans).insert(index, revision);
        }
        Ok(items)
    }

    async fn is_still_whole(
        &self,
        index: &Bytes,
        objects: &Keys,
        revision: Revision,
    ) -> Result<bool, Error> {
        let Some(whole) = lock(&self.scans).get(index).copied() else { return Ok(false) };
        // A concurrent call may have noted a later revision. The replaced items tell the way back
        // from there.
        let want = Want {
            keys: objects.clone(),
            from: (whole.min(revision).next(), 0),
            with_previous: whole > revision,
        };
        let Answer::Pages(pages) = self.read(Command::Pull(vec![want])).await? else {
            return Err(other_answer());
        };
        let [Ok(Page { events, next, .. })] = &pages[..] else { return Ok(false) };
        let mut items = events.iter().flat_map(|event| event.previous.iter().chain([&event.item]));
        Ok(next.0 > whole.max(revision) && !items.any(|item| lacks(&item.value, index))
            || mutant!(OneScanIsTrusted))
    }
}
