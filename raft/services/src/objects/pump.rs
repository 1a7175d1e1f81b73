//! The task that fetches events for all watches of a client.
//!
//! Members keep nothing for a watch. A watch is a position in the history, which is the same at all members, so any of them serves
//! its next page. One request carries the positions of all watches that want a page, and equal ones only once. A watch wants a page
//! only when its reader has begun the one before, so a slow reader costs two pages and delays nobody.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use squall_raft::server::env::Env;
use squall_raft::{Failure, LogIndex};
use tokio::sync::{Notify, oneshot};

use super::chunks::Position;
use super::error::Error;
use super::history::{Page, Want};
use super::item::Change;
use super::machine::{Answer, Command, Objects};
use crate::link::{Link, other_answer};

/// The wants in one request. Their keys stay below the limit of a request.
const WANTS_MAX: usize = 1_024;
const KEYS_BYTES_MAX: usize = 512 << 10;

/// The pause after no member has answered.
const PAUSE_NS: u64 = 100_000_000;

/// A page as its readers share it.
#[derive(Clone)]
pub(super) struct Delivery {
    pub changes: Arc<[Change]>,
    pub next: Position,
    /// The entry of the log before which no next page exists.
    pub needs: LogIndex,
}

pub(super) type Delivered = Result<Delivery, Error>;

/// The watches with the same want.
#[derive(Default)]
struct Readers {
    senders: Vec<oneshot::Sender<Delivered>>,
    needs: LogIndex,
}

#[derive(Default)]
struct Wants {
    all: BTreeMap<Want, Readers>,
    is_pumped: bool,
}

impl Wants {
    /// Each `needs` of one want is right, so the highest one counts.
    fn add(&mut self, want: Want, needs: LogIndex, senders: impl IntoIterator<Item = oneshot::Sender<Delivered>>) {
        let readers = self.all.entry(want).or_default();
        readers.needs = readers.needs.max(needs);
        readers.senders.extend(senders);
    }
}

pub(super) struct Pump<E: Env> {
    link: Link<Objects, E>,
    wants: Mutex<Wants>,
    /// Notified when a want has come or gone.
    pub changed: Notify,
}

impl<E: Env> Pump<E> {
    pub fn new(link: Link<Objects, E>) -> Self {
        Self { link, wants: Mutex::default(), changed: Notify::new() }
    }

    fn wants(&self) -> MutexGuard<'_, Wants> {
        crate::lock(&self.wants)
    }

    /// Asks for the next page that has events, or that ends a revision which the reader has begun.
    #[inline(never)]
    pub fn ask(self: &Arc<Self>, want: Want, needs: LogIndex) -> oneshot::Receiver<Delivered> {
        let (sender, receiver) = oneshot::channel();
        let was_pumped = {
            let wants = &mut *self.wants();
            wants.add(want, needs, [sender]);
            std::mem::replace(&mut wants.is_pumped, true)
        };
        if was_pumped {
            self.changed.notify_one();
        } else {
            self.link.client.env().spawn(Arc::clone(self).run());
        }
        receiver
    }

    /// Works as long as a watch wants a page.
    async fn run(self: Arc<Self>) {
        tokio::select! {
            biased;
            why = self.link.ended() => {
                let Wants { all, .. } = std::mem::take(&mut *self.wants());
                all.into_values().for_each(|readers| readers.tell(&Err(why.clone().into())));
            }
            () = self.pump() => {}
        }
    }

    async fn pump(&self) {
        while let Some(needs) = self.first_need() {
            let applied = tokio::select! {
                biased;
                applied = self.link.client.wait_applied(needs) => applied,
                () = self.changed.notified() => continue,
            };
            let Ok(applied) = applied else { continue };
            let mut due = Vec::from_iter(self.wants().all.extract_if(.., |_, readers| readers.needs <= applied));
            while !due.is_empty() {
                self.serve(applied, &mut due).await;
            }
        }
    }

    /// The first entry that any watch waits for; `None` if no watch is left.
    fn first_need(&self) -> Option<LogIndex> {
        let wants = &mut *self.wants();
        wants.all.retain(|_, readers| {
            readers.senders.retain(|sender| !sender.is_closed());
            !readers.senders.is_empty()
        });
        wants.is_pumped = !wants.all.is_empty();
        wants.all.values().map(|readers| readers.needs).min()
    }

    /// Fetches pages for the first watches, and takes these out of the list.
    async fn serve(&self, applied: LogIndex, due: &mut Vec<(Want, Readers)>) {
        let (client, mut bytes) = (&self.link.client, 0);
        let fits = |want: &&Want| {
            bytes += want.keys.length();
            bytes <= KEYS_BYTES_MAX
        };
        let wants = Vec::from_iter(due.iter().map(|(want, _)| want).take(WANTS_MAX).take_while(fits).cloned());
        let done = client.read_at_least::<Objects>(applied, Command::Pull(wants)).await.map_err(Error::from);
        let pages = done.and_then(|done| match done.answer? {
            Answer::Pages(pages) if (1..=due.len()).contains(&pages.len()) => Ok((done.index, pages)),
            _ => Err(other_answer()),
        });
        match pages {
            Ok((index, pages)) => {
                due.drain(..pages.len()).zip(pages).for_each(|((want, readers), page)| self.deliver(want, readers, index, page));
            }
            Err(Error::Cluster(Failure::OutOfTime(_))) => {
                due.drain(..).for_each(|(want, readers)| self.wants().add(want, readers.needs, readers.senders));
                client.env().sleep_until(client.env().now().plus_ns(PAUSE_NS)).await;
            }
            Err(error) => due.drain(..).for_each(|(_, readers)| readers.tell(&Err(error.clone()))),
        }
    }

    fn deliver(&self, want: Want, readers: Readers, index: LogIndex, page: Result<Page, Error>) {
        let Page { events, next, is_last } = match page {
            Ok(page) => page,
            Err(error) => return readers.tell(&Err(error)),
        };
        let needs = if is_last { index.next() } else { index };
        // A watch without events moves on here, so it does not get too old while its keys are quiet.
        if events.is_empty() && want.from.1 == 0 {
            return self.wants().add(Want { from: next, ..want }, needs, readers.senders);
        }
        let revisions = events.chunk_by(|one, other| one.item.modified == other.item.modified);
        let changes = revisions.map(|events| Change { revision: events[0].item.modified, events: events.into() }).collect();
        readers.tell(&Ok(Delivery { changes, next, needs }));
    }
}

impl Readers {
    fn tell(self, delivered: &Delivered) {
        // A watch that was dropped needs no page.
        self.senders.into_iter().for_each(|sender| drop(sender.send(delivered.clone())));
    }
}
