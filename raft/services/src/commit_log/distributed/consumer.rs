//! A consumer follows the end of a distributed log.
//!
//! Members keep nothing for it. It asks for one page at a time, and at the end it waits for the next entry of Raft's log.

use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_core::Stream;
use squall_raft::server::env::Env;
use squall_raft::server::network::Standard;
use squall_raft::{Failure, LogIndex};

use super::{Command, CommitLog, DistributedLog, Error};
use crate::commit_log::Record;

/// The pause after no member has answered.
const PAUSE_NS: u64 = 10_000_000;

/// At least one record, and the entry of Raft's log before which no further one exists.
type Fetched = Result<(Vec<Record>, LogIndex), Error>;

/// The records of a distributed log in their order. It misses and repeats none, and waits while no member can be reached.
///
/// As a [`Stream`], it ends behind its first error.
pub struct Consumer<E: Env = Standard> {
    log: Box<DistributedLog<E>>,
    offset: u64,
    needs: LogIndex,
    page: std::vec::IntoIter<Record>,
    coming: Option<Pin<Box<dyn Future<Output = Fetched> + Send>>>,
    /// True once the stream has yielded an error.
    has_ended: bool,
}

impl<E: Env> Consumer<E> {
    pub(super) fn new(log: DistributedLog<E>, offset: u64) -> Self {
        Self { log: Box::new(log), offset, needs: LogIndex(0), page: Vec::new().into_iter(), coming: None, has_ended: false }
    }

    /// The offset of the next record. Another consumer can go on from there.
    #[must_use]
    pub const fn offset(&self) -> u64 {
        self.offset
    }

    /// Waits for the next record. It has no time limit, and its future may be dropped without losing a record.
    ///
    /// # Errors
    /// [`Error::OutOfRange`] if the record was removed, or the consumer began behind the end. [`Error::Unreadable`]. The reason why
    /// the member of [`DistributedLog::at`] has ended. The next call tries the same offset again.
    pub async fn next(&mut self) -> Result<Record, Error> {
        poll_fn(|context| self.poll_record(context)).await
    }

    #[inline(never)]
    fn poll_record(&mut self, context: &mut Context<'_>) -> Poll<Result<Record, Error>> {
        loop {
            if let Some(record) = self.page.next() {
                self.offset += 1;
                return Poll::Ready(Ok(record));
            }
            let coming = self.coming.get_or_insert_with(|| Box::pin(fetch(*self.log.clone(), self.offset, self.needs)));
            let fetched = ready!(coming.as_mut().poll(context));
            self.coming = None;
            (self.page, self.needs) = fetched.map(|(records, needs)| (records.into_iter(), needs))?;
        }
    }
}

async fn fetch<E: Env>(log: DistributedLog<E>, from: u64, mut needs: LogIndex) -> Fetched {
    let env = log.cluster().env();
    loop {
        let fetched = tokio::select! {
            biased;
            why = log.link.ended() => return Err(why.into()),
            fetched = ask(&log, from, needs) => fetched,
        };
        match fetched {
            Ok((records, next)) if records.is_empty() => needs = next,
            Err(Error::Cluster(Failure::OutOfTime(_))) => env.sleep_until(env.now().plus_ns(PAUSE_NS)).await,
            fetched => return fetched,
        }
    }
}

/// Asks once for a page, which may be empty.
async fn ask<E: Env>(log: &DistributedLog<E>, from: u64, needs: LogIndex) -> Fetched {
    let done = log.cluster().read_at_least::<CommitLog>(needs, Command::Read { from, records_max: usize::MAX }).await?;
    let is_last = matches!(&done.answer, Ok(super::Answer::Records(records, all)) if from + records.len() as u64 == all.end);
    match log.page_of(from, usize::MAX, done.answer).await {
        // That member may be behind. Only a linearizable read tells whether the offset exists.
        Err(Error::OutOfRange { range, .. }) if from > range.end => {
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
        f.debug_struct("Consumer").field("offset", &self.offset).finish_non_exhaustive()
    }
}
