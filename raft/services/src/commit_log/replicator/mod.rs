//! The replicator: a local log that copies the records of other such logs, without consensus.
//!
//! Read next: the modules in the order of their declaration.

mod ledger;

mod wire;

mod tasks;

mod builder;

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use squall_raft::server::env::Env;
use squall_raft::server::network::Standard;
use tokio::sync::watch;

pub use self::builder::ReplicatorBuilder;
use self::ledger::Followed;
use self::tasks::Shared;
use super::{LogError, Record};
use crate::lock;

const NAME_BYTES_MAX: usize = 255;

/// A named server with a local log. It copies each record of the servers that it follows exactly
/// once, and others can follow it.
///
/// Clones are cheap. It is closed in the background when the last one is dropped. A call whose
/// future is dropped may still take effect.
#[derive(Clone)]
pub struct Replicator<E: Env = Standard>(Arc<Owner<E>>);

struct Owner<E: Env> {
    shared: Arc<Shared<E>>,
    address: Option<String>,
    /// This channel has a receiver as long as the address is in use.
    listening: watch::Sender<()>,
}

impl<E: Env> Drop for Owner<E> {
    fn drop(&mut self) {
        drop(self.shared.close());
    }
}

/// A server that a [`Replicator`] follows.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Source {
    /// Its name.
    pub name: String,
    /// Its address.
    pub address: String,
    /// The offset in its log that is asked for next.
    pub offset: u64,
    /// The number of its records from there on, at its last answer; `None` while it does not
    /// answer.
    pub lag: Option<u64>,
    /// The number of records that it has removed before they were asked for.
    pub missed: u64,
    /// The reason why nothing is being copied. The replicator keeps trying.
    pub trouble: Option<String>,
}

/// The reason why a call of a [`Replicator`] has failed.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ReplicatorError {
    /// A name or an address is wrong, or does not fit the folder.
    #[error("{0}")]
    Settings(String),
    /// The local log has refused the call.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The replicator was closed, and the call had no effect.
    #[error("the replicator was closed")]
    Closed,
}

/// The same as `Display`, because a `main` that returns an error prints this.
impl fmt::Debug for ReplicatorError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Servers.
impl<E: Env> Replicator<E> {
    /// The address at which others can follow this server, if it listens.
    #[must_use]
    pub fn address(&self) -> Option<&str> {
        self.0.address.as_deref()
    }

    /// Follows a server from now on, also after a restart. It need not run yet. A known name gets
    /// the new address.
    pub async fn join(&self, name: &str, address: &str) -> Result<(), ReplicatorError> {
        check_name(name)?;
        let (shared, name, address) =
            (Arc::clone(&self.0.shared), name.to_owned(), address.to_owned());
        if name == shared.name {
            return Err(ReplicatorError::Settings(format!(
                "found this server's own name {name:?}, expected that of another one"
            )));
        }
        if address.contains(['/', ',', ' '])
            || address.rsplit_once(':').is_none_or(|(_, port)| port.parse::<u16>().is_err())
        {
            return Err(ReplicatorError::Settings(format!(
                "found {address:?}, expected a host and a port such as 10.0.0.4:7000"
            )));
        }

        self.0
            .shared
            .with(move |ledger| {
                ledger
                    .follow(&name, Some(&address))
                    .map(|()| shared.begin_following(&name, &address))
            })
            .await
    }

    /// Stops following a server, and returns whether it was followed. Its records stay.
    pub async fn leave(&self, name: &str) -> Result<bool, ReplicatorError> {
        let (shared, name) = (Arc::clone(&self.0.shared), name.to_owned());
        self.0
            .shared
            .with(move |ledger| {
                ledger.follow(&name, None).map(|()| lock(&shared.following).remove(&name).is_some())
            })
            .await
    }

    /// The servers that are followed, in the order of their names.
    pub async fn sources(&self) -> Result<Vec<Source>, ReplicatorError> {
        let source = |(name, Followed { address, cursor, missed, .. })| {
            let lag = lock(&self.0.shared.following)
                .get(&name)
                .and_then(|following| following.lag.clone())
                .transpose();
            Source {
                name,
                address,
                offset: cursor.offset,
                missed,
                lag: lag.clone().ok().flatten(),
                trouble: lag.err(),
            }
        };

        Ok(self
            .0
            .shared
            .with(|ledger| Ok(ledger.sources().clone()))
            .await?
            .into_iter()
            .map(source)
            .collect())
    }

    /// Stops all copying. The folder and the address are free afterwards. It may be called again.
    pub async fn close(&self) -> Result<(), ReplicatorError> {
        let closed = self.0.shared.close().await;
        self.0.listening.closed().await;
        closed
    }
}

/// Records. The offsets are those of this server's log. Each call fails as that of
/// [`Log`](super::Log).
impl<E: Env> Replicator<E> {
    /// Appends a record, and returns its offset. It is durable at this server then.
    pub async fn append(&self, record: impl AsRef<[u8]>) -> Result<u64, ReplicatorError> {
        Ok(self.append_batch(&[record.as_ref()]).await?.start)
    }

    /// Appends records, and returns their offsets. They are durable at this server then.
    pub async fn append_batch(
        &self,
        records: &[impl AsRef<[u8]>],
    ) -> Result<Range<u64>, ReplicatorError> {
        let records =
            records.iter().map(|record| Bytes::copy_from_slice(record.as_ref())).collect();
        self.0.shared.with(|ledger| ledger.append(records)).await
    }

    /// The record at an offset.
    pub async fn read(&self, offset: u64) -> Result<Bytes, ReplicatorError> {
        self.0.shared.with(move |ledger| ledger.log.read(offset)).await
    }

    /// The next records from an offset on, up to about 1 MiB. At the end of the log it waits for a
    /// record, without a time limit.
    pub async fn next_batch(&self, from: u64) -> Result<Vec<Record>, ReplicatorError> {
        loop {
            let records = self.0.shared.with(move |ledger| ledger.read(from)).await?;
            if !records.is_empty() {
                return Ok(records);
            }
            self.0.shared.wait_for(from).await;
        }
    }

    /// The offsets of all records.
    pub async fn range(&self) -> Result<Range<u64>, ReplicatorError> {
        self.0.shared.with(|ledger| Ok(ledger.log.range())).await
    }

    /// Removes the records before an offset. They are not copied again.
    pub async fn truncate(&self, lowest: u64) -> Result<(), ReplicatorError> {
        self.0.shared.with(move |ledger| ledger.truncate(lowest)).await
    }
}

impl<E: Env> fmt::Debug for Replicator<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Replicator")
            .field("name", &self.0.shared.name)
            .field("address", &self.0.address)
            .finish_non_exhaustive()
    }
}

fn check_name(name: &str) -> Result<(), ReplicatorError> {
    match name.len() {
        1..=NAME_BYTES_MAX => Ok(()),
        bytes => Err(ReplicatorError::Settings(format!(
            "found a name of {bytes} bytes, expected 1 to {NAME_BYTES_MAX}"
        ))),
    }
}
