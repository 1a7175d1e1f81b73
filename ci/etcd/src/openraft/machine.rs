//! The bench's map as a state machine of openraft. It applies commands on the runtime, as a quick
//! `Machine` does.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use futures_util::{Stream, TryStreamExt as _};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::type_config::alias::{LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf};
use openraft::{Entry, EntryPayload, RaftSnapshotBuilder, StoredMembership};

use super::{Types, lock};

type Snapshot = SnapshotOf<Types, Vec<u8>>;

#[derive(Clone, Default)]
pub struct Machine {
    map: BTreeMap<u64, String>,
    applied: SnapshotMetaOf<Types>,
    /// Shared with the clones that build snapshots.
    latest: Arc<Mutex<Option<Snapshot>>>,
    file: Option<PathBuf>,
}

impl Machine {
    pub fn in_folder(folder: &Path) -> Self {
        Self { file: Some(folder.join("snapshot")), ..Self::default() }
    }
}

impl RaftSnapshotBuilder<Types> for Machine {
    type SnapshotData = Vec<u8>;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let snapshot = postcard::to_stdvec(&self.map).map_err(io::Error::other)?;
        if let Some(path) = self.file.clone() {
            let bytes = snapshot.clone();
            let write = move || {
                let mut file = File::create(path)?;
                file.write_all(&bytes).and_then(|()| file.sync_all())
            };
            tokio::task::spawn_blocking(write).await??;
        }
        Ok(lock(&self.latest).insert(Snapshot { meta: self.applied.clone(), snapshot }).clone())
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotData = Vec<u8>;
    type SnapshotBuilder = Self;

    async fn applied_state(
        &mut self,
    ) -> io::Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        Ok((self.applied.last_log_id, self.applied.last_membership.clone()))
    }

    async fn apply<S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send>(
        &mut self,
        mut entries: S,
    ) -> io::Result<()> {
        while let Some((Entry { log_id, payload }, responder)) = entries.try_next().await? {
            self.applied.last_log_id = Some(log_id);
            match payload {
                EntryPayload::Normal(command) => {
                    let (key, value) =
                        postcard::from_bytes(&command.0).map_err(io::Error::other)?;
                    self.map.insert(key, value);
                }
                EntryPayload::Membership(members) => {
                    self.applied.last_membership = StoredMembership::new(Some(log_id), members);
                }
                EntryPayload::Blank => {}
            }
            responder.into_iter().for_each(|responder| responder.send(()));
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMetaOf<Types>,
        bytes: Vec<u8>,
    ) -> io::Result<()> {
        self.map = postcard::from_bytes(&bytes).map_err(io::Error::other)?;
        self.applied = meta.clone();
        self.build_snapshot().await.map(drop)
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(lock(&self.latest).clone())
    }
}
