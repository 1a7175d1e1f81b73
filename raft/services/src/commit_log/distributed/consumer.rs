//! A consumer follows the end of a distributed log.
//!
//! Members keep nothing for it. It asks for one page at a time, and at the end it waits for the
//! next entry of Raft's log.

use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_core::Stream;
use serde::{Deserialize, Serialize};
use squall_raft::server::env::Env;
use squall_raft::server::network::Standard;
use squall_raft::{Failure, LogIndex};

use super::{Command, CommitLog, DistributedLog, Error};
use crate::commit_log::Record;
use crate::mutants::mutant;

/// The pause after no member has answered.
const PAUSE_NS: u64 = 10_000_000;

/// At least one record, and the entry of Raft's log before which no further one exists.
type Fetched = Result<(Vec<Record>, LogIndex), Error>;

/// An offset, and the cluster in which it counts. A restored cluster reuses offsets, so a reader
/// should save both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Position {
    /// The id of the cluster.
    pub cluster: u64,
    /// The offset of the next record.
    pub offset: u64,
}

impl Position {
    /// A position from its saved numbers.
    #[must_use]
    pub const fn new(cluster: u64, offset: u64) -> Self {
        Self { cluster, offset }
    }
}

/// The records of a distributed log in their order. It misses and repeats none, and waits while no
/// member can be reached.
///
/// As a [`Stream`], it ends after its first error.
pub struct Consumer<E: Env = Standard> {
    log: Box<DistributedLog<E>>,
    position: Position,
    needs: LogIndex,
    page: std::vec::IntoIter<Record>,
    coming: Option<Pin<Box<dyn Future<Output = Fetched> + Send>>>,
    /// True once the stream has yielded an error.
    has_ended: bool,
}

impl<E: Env> Consumer<E> {
    pub(super) fn new(log: DistributedLog<E>, position: Position) -> Self {
        Self {
            log: Box::new(log),
            position,
            needs: LogIndex(0),
            page: Vec::new().into_iter(),
            coming: None,
            has_ended: false,
        }
    }

    /// The position of the next record, for [`DistributedLog::resume`].
    #[must_use]
    pub const fn position(&self) -> Position {
        self.position
    }

    /// The offset of the next record.
    #[must_use]
    pub const fn offset(&self) -> u64 {
        self.position.offset
    }

    /// Waits for the next record. It has no time limit, and its future may be dropped without
    /// losing a record.
    ///
    /// # Errors
    /// [`Error::OutOfRange`] if the record was removed, or the consumer began after the end.
    /// [`Error::Unreadable`]. The reason why the member of [`DistributedLog::at`] has ended.
    /// [`Error::Restored`], or [`Failure::NoMember`] if a restored cluster has taken the addresses.
    /// The next call tries the same offset again.
    pub async fn next(&mut self) -> Result<Record, Error> {
        poll_fn(|context| self.poll_record(context)).await
    }

    #[inline(never)]
    fn poll_record(&mut self, context: &mut Context<'_>) -> Poll<Result<Record, Error>> {
        loop {
            if let Some(record) = self.page.next() {
                self.position.offset += 1;
                return Poll::Ready(Ok(record));
            }
            let coming = self.coming.get_or_insert_with(|| {
                Box::pin(fetch(*self.log.clone(), self.position, self.needs))
            });
            let fetched = ready!(coming.as_mut().poll(context));
            self.coming = None;
            (self.page, self.needs) =
                fetched.map(|(records, needs)| (records.into_iter(), needs))?;
        }
    }
}

async fn fetch<E: Env>(log: DistributedLog<E>, from: Position, mut needs: LogIndex) -> Fetched {
    let env = log.cluster().env();
    loop {
        let fetched = tokio::select! {
            biased;
            why = log.link.ended() => return Err(why.into()),
            fetched = ask(&log, from, needs) => fetched,
        };
        match fetched {
            Ok((records, next)) if records.is_empty() => needs = next,
            Err(Error::Cluster(Failure::OutOfTime(_))) => {
                env.sleep_until(env.now().plus_ns(PAUSE_NS)).await
            }
            Err(Error::Cluster(Failure::NoMember(_))) if mutant!(ConsumerOutlivesItsCluster) => {
                std::future::pending().await
            }
            fetched => return fetched,
        }
    }
}

/// Asks once for a page, which may be empty.
async fn ask<E: Env>(log: &DistributedLog<E>, position: Position, needs: LogIndex) -> Fetched {
    let (Position { cluster: found, offset: from }, expected) =
        (position, log.cluster().cluster().0);
    if found != expected && !mutant!(PositionIsNotChecked) {
        return Err(Error::Restored {
            found,
            expected,
            restored_at: log.usage().await?.restored_at,
        });
    }

    let done = log
        .cluster()
        .read_at_least::<CommitLog>(needs, Command::Read { from, records_max: usize::MAX })
        .await?;
    let is_last = matches!(
        &done.answer,
        Ok(super::Answer::Records(records, all)) if from + records.len() as u64 == all.end
    );

    match log.page_of(from, usize::MAX, done.answer).await {
        // That member may be behind. Only a linearizable read tells whether the offset exists.
        Err(Error::OutOfRange { range, .. })
            if from > range.end && !mutant!(ConsumerTrustsAFollower) =>
        {
            Ok((log.read_page(from, usize::MAX).await?.0, done.index.next()))
        }
        page => Ok((page?.0, if is_last { done.index.next() } else { done.index })),
    }
}

impl<E: Env> Stream for Consumer<E> {
    type Item = Result<Record, Error>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.has_ended {
            return Poll::Ready(None);
        }
        let next = ready!(self.poll_record(context));
        self.has_ended = next.is_err();
        Poll::Ready(Some(next))
    }
}

impl<E: Env> fmt::Debug for Consumer<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Consumer").field("offset", &self.position.offset).finish_non_exhaustive()
    }
}
