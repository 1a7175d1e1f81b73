//! A watch: the reader's side of the pages that the [pump](super::pump) fetches.

use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures_core::Stream;
use squall_raft::server::env::Env;
use squall_raft::server::network::Standard;
use squall_raft::{Failure, LogIndex};
use tokio::sync::oneshot;

use super::error::Error;
use super::item::{Change, Event, Revision};
use super::keys::Keys;
use super::pages::Want;
use super::pump::{Delivered, Pump};
use super::txn::check_keys;
use crate::mutants::mutant;

/// The changes of some keys, in the order of their revisions. It misses and repeats none, and waits
/// while no member can be reached.
///
/// As a [`Stream`], it ends after its first error.
pub struct Watch<E: Env = Standard> {
    pump: Arc<Pump<E>>,
    /// The want that is in flight.
    want: Want,
    coming: Result<oneshot::Receiver<Delivered>, Error>,
    /// The page that is being read, and the number of its changes that were read.
    changes: Arc<[Change]>,
    read: usize,
    /// The events so far of a revision that continues in the next page.
    begun: Vec<Event>,
    /// True once the stream has yielded its error.
    has_ended: bool,
}

impl<E: Env> Watch<E> {
    pub(super) fn new(pump: Arc<Pump<E>>, keys: Keys, from: Revision, with_previous: bool) -> Self {
        // The first revision has no events.
        let want = Want { keys, from: (from.max(Revision(1)), 0), with_previous };
        let coming = check_keys(&want.keys).map(|()| pump.ask(want.clone(), LogIndex(0)));
        Self {
            pump,
            want,
            coming,
            changes: Arc::default(),
            read: 0,
            begun: Vec::new(),
            has_ended: false,
        }
    }

    /// Waits for the next change. It has no time limit, and its future may be dropped without
    /// losing a change.
    ///
    /// # Errors
    /// [`Error::Compacted`] if the next revision is no longer kept, [`Failure::NoMember`] if
    /// another cluster has replaced this one, or the reason why the member of
    /// [`Store::at`](super::Store::at) has ended. Each later call returns the same error.
    pub async fn next(&mut self) -> Result<Change, Error> {
        poll_fn(|context| self.poll_change(context)).await
    }

    fn poll_change(&mut self, context: &mut Context<'_>) -> Poll<Result<Change, Error>> {
        loop {
            let next = self.changes.get(self.read);
            if let Some(revision) = self.begun.first().map(|event| event.item.modified) {
                if let Some(rest) = next.filter(|next| next.revision == revision) {
                    self.begun.extend_from_slice(&rest.events);
                    self.read += 1;
                    continue;
                }
                if revision < self.want.from.0 {
                    return Poll::Ready(Ok(Change {
                        revision,
                        events: std::mem::take(&mut self.begun).into(),
                    }));
                }
            } else if let Some(change) = next {
                self.read += 1;
                if change.revision < self.want.from.0 || mutant!(WatchSplitsARevision) {
                    return Poll::Ready(Ok(change.clone()));
                }
                self.begun = change.events.to_vec();
            }

            let coming = self.coming.as_mut().map_err(|error| error.clone())?;
            // The pump is dropped only with its runtime.
            let delivered =
                ready!(Pin::new(coming).poll(context)).unwrap_or(Err(Failure::Stopped.into()));
            self.coming = delivered.map(|page| {
                (self.changes, self.read, self.want.from) = (page.changes, 0, page.next);
                if mutant!(WatchSkipsARevision) {
                    self.want.from.0 = page.next.0.next();
                }
                self.pump.ask(self.want.clone(), page.needs)
            });
        }
    }
}

impl<E: Env> Stream for Watch<E> {
    type Item = Result<Change, Error>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.has_ended {
            return Poll::Ready(None);
        }
        let next = ready!(self.poll_change(context));
        self.has_ended = next.is_err();
        Poll::Ready(Some(next))
    }
}

impl<E: Env> Drop for Watch<E> {
    fn drop(&mut self) {
        if let Ok(coming) = &mut self.coming {
            coming.close();
            self.pump.note_drop();
        }
    }
}

impl<E: Env> fmt::Debug for Watch<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Watch").field("keys", &self.want.keys).finish_non_exhaustive()
    }
}
