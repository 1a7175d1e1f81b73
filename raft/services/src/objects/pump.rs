//! The task that fetches events for all watches of a client.
//!
//! Members keep nothing for a watch. A watch is a position in the history, which is the same at all
//! members, so any of them serves its next page. One request carries the positions of all watches
//! that want a page, and equal ones only once. A watch wants a page only when its reader has begun
//! the one before, so a slow reader costs two pages and delays nobody.
//!
//! Read next: [`super::quiet`] keeps the watches whose page was empty, and [`super::pages`] is the
//! member's side.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use squall_raft::server::env::Env;
use squall_raft::types::LocalTime;
use squall_raft::{Failure, LogIndex};
use tokio::sync::{Notify, oneshot};

use super::chunks::Position;
use super::error::Error;
use super::item::Change;
use super::keys::Keys;
use super::machine::{Answer, Command, Objects};
use super::pages::{Page, Want};
use super::quiet::Quiet;
use crate::link::{Link, other_answer};
use crate::mutants::mutant;

/// The wants in one request. Their keys stay below the limit of a request.
const WANTS_MAX: usize = 1_024;
const KEYS_BYTES_MAX: usize = 512 << 10;

/// The pause after no member has answered.
const PAUSE_NS: u64 = 100_000_000;

/// Up to this many quiet watches ask for their pages at once, which saves their next event a
/// request.
const FEW: usize = 8;

/// Quiet watches rest between two requests, for this part of the time since the last one became
/// quiet.
const REST_PART: u64 = 8;
const REST_MAX_NS: u64 = 100_000_000;

/// The queries of version 2 are left out for this long after a member could not read one.
const OLD_NS: u64 = 1_000_000_000;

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
pub(super) struct Readers {
    senders: Vec<oneshot::Sender<Delivered>>,
    needs: LogIndex,
}

impl Readers {
    /// Removes the watches that were dropped, and returns whether any is left.
    pub fn sweep(&mut self) -> bool {
        self.senders.retain(|sender| !sender.is_closed());
        !self.senders.is_empty()
    }

    fn tell(self, delivered: &Delivered) {
        // A watch that was dropped needs no page.
        self.senders.into_iter().for_each(|sender| drop(sender.send(delivered.clone())));
    }
}

#[derive(Default)]
struct Wants {
    all: BTreeMap<Want, Readers>,
    /// The number of watches that were dropped since the last sweep.
    dropped: usize,
    is_pumped: bool,
}

impl Wants {
    /// Each `needs` of one want is right, so the highest one counts.
    fn add(&mut self, want: Want, Readers { senders, needs }: Readers) {
        let readers = self.all.entry(want).or_default();
        readers.needs = readers.needs.max(needs);
        readers.senders.extend(senders);
    }
}

pub(super) struct Pump<E: Env> {
    link: Link<Objects, E>,
    wants: Mutex<Wants>,
    /// Notified when a want has come or gone.
    changed: Notify,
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
            wants.add(want, Readers { senders: vec![sender], needs });
            std::mem::replace(&mut wants.is_pumped, true)
        };
        if was_pumped {
            self.changed.notify_one();
        } else {
            self.link.client.env().spawn(Arc::clone(self).run());
        }
        receiver
    }

    /// Notes that a watch has closed its receiver.
    pub fn note_drop(&self) {
        self.wants().dropped += 1;
        self.changed.notify_one();
    }

    /// Works as long as a watch wants a page.
    async fn run(self: Arc<Self>) {
        let (due, quiet, quiet_needs, quiet_since, rests_until, is_old_until) = Default::default();
        let mut task =
            Task { pump: &self, due, quiet, quiet_needs, quiet_since, rests_until, is_old_until };
        let ended = tokio::select! {
            biased;
            why = self.link.ended() => Err(why.into()),
            ended = task.work() => ended,
        };
        if let Err(error) = ended {
            let Wants { all, .. } = std::mem::take(&mut *self.wants());
            let all = all.into_iter().chain(task.due).chain(task.quiet.take(&Keys::all()));
            all.for_each(|(_, readers)| readers.tell(&Err(error.clone())));
        }
    }
}

/// The state of a pump while it runs.
struct Task<'a, E: Env> {
    pump: &'a Pump<E>,
    /// The watches whose pages are being fetched.
    due: Vec<(Want, Readers)>,
    quiet: Quiet,
    /// The entry of the log before which no quiet watch has an event.
    quiet_needs: LogIndex,
    /// The time at which a watch last became quiet.
    quiet_since: LocalTime,
    rests_until: LocalTime,
    is_old_until: LocalTime,
}

impl<E: Env> Task<'_, E> {
    fn now(&self) -> LocalTime {
        self.pump.link.client.env().now()
    }

    fn is_old(&self) -> bool {
        self.now() < self.is_old_until
    }

    /// An error ends all watches.
    async fn work(&mut self) -> Result<(), Error> {
        let (client, changed) = (&self.pump.link.client, &self.pump.changed);
        while self.has_watches() {
            let (asked, rests) = (
                self.pump.wants().all.values().map(|it| it.needs).min(),
                self.now() < self.rests_until,
            );
            let needs = asked
                .into_iter()
                .chain((self.quiet.count > 0 && !rests).then_some(self.quiet_needs))
                .min();
            let applied = tokio::select! {
                biased;
                applied = client.wait_applied(needs.unwrap_or_default()),
                if needs.is_some() => applied,
                () = client.env().sleep_until(self.rests_until), if rests => continue,
                () = changed.notified() => continue,
            };

            match applied {
                Ok(applied) => self.round(applied).await?,
                Err(Failure::OutOfTime(_)) => {}
                Err(_) if mutant!(WatchOutlivesItsCluster) => std::future::pending().await,
                Err(failure) => return Err(failure.into()),
            }
        }
        Ok(())
    }

    /// A sweep looks at all watches, so it waits until half of them may be gone.
    fn has_watches(&mut self) -> bool {
        let wants = &mut *self.pump.wants();
        if 2 * wants.dropped >= wants.all.len() + self.quiet.count {
            wants.all.retain(|_, readers| readers.sweep());
            self.quiet.sweep();
            wants.dropped = 0;
        }
        wants.is_pumped = wants.all.len() + self.quiet.count > 0;
        wants.is_pumped
    }

    /// Serves all watches that may have an event up to an entry.
    async fn round(&mut self, applied: LogIndex) -> Result<(), Error> {
        self.due
            .extend(self.pump.wants().all.extract_if(.., |_, readers| readers.needs <= applied));
        self.serve(applied, false).await?;
        if self.quiet.count > 0 && self.quiet_needs <= applied && self.rests_until <= self.now() {
            self.wake(applied).await?;
            self.serve(applied, true).await?;
            // A member of version 1 keeps no dropped events, so a rest could let a compaction pass
            // these watches.
            let quiet_ns =
                if self.is_old() { 0 } else { self.now().0.saturating_sub(self.quiet_since.0) };
            self.rests_until = self.now().plus_ns((quiet_ns / REST_PART).min(REST_MAX_NS));
        }
        Ok(())
    }

    /// Makes those quiet watches due whose keys may have changed, and moves the others on.
    async fn wake(&mut self, applied: LogIndex) -> Result<(), Error> {
        if self.quiet.count > FEW
            && !self.is_old()
            && let Some((index, Answer::Touched(Some(touched), next))) =
                self.read(applied, Command::Touched(self.quiet.next)).await?
        {
            self.due.extend(touched.iter().flat_map(|keys| self.quiet.take(keys)));
            (self.quiet.next, self.quiet_needs) = (next.max(self.quiet.next), index.next());
        } else {
            self.due.extend(self.quiet.take(&Keys::all()));
        }
        Ok(())
    }

    /// Fetches a page for each watch that is due.
    async fn serve(&mut self, applied: LogIndex, are_current: bool) -> Result<(), Error> {
        while !self.due.is_empty() {
            let mut bytes = 0;
            let fits = |want: &&Want| {
                bytes += want.keys.length();
                bytes <= KEYS_BYTES_MAX
            };
            let wants = Vec::from_iter(
                self.due.iter().map(|(want, _)| want).take(WANTS_MAX).take_while(fits).cloned(),
            );
            let query = if self.is_old() {
                Command::Pull(wants)
            } else {
                Command::Follow { wants, are_current }
            };

            match self.read(applied, query).await? {
                Some((index, Answer::Pages(pages)))
                    if (1..=self.due.len()).contains(&pages.len()) =>
                {
                    let (served, quiet) =
                        (Vec::from_iter(self.due.drain(..pages.len())), self.quiet.count);
                    served.into_iter().zip(pages).for_each(|((want, readers), page)| {
                        self.deliver(want, readers, index, page)
                    });
                    if !are_current && self.quiet.count > quiet {
                        (self.quiet_since, self.rests_until) = (self.now(), self.now());
                    }
                }
                Some(_) => return Err(other_answer()),
                None => self.due.retain_mut(|(_, readers)| readers.sweep()),
            }
        }
        Ok(())
    }

    /// Returns an answer and its entry, or `None` if another try may help.
    async fn read(
        &mut self,
        applied: LogIndex,
        query: Command,
    ) -> Result<Option<(LogIndex, Answer)>, Error> {
        let (client, is_new) = (&self.pump.link.client, !matches!(query, Command::Pull(_)));
        match client.read_at_least::<Objects>(applied, query).await {
            Ok(done) => return Ok(Some((done.index, done.answer?))),
            Err(Failure::Invalid(_)) if is_new && !mutant!(WatchNeedsNewMembers) => {
                self.is_old_until = self.now().plus_ns(OLD_NS);
            }
            Err(Failure::OutOfTime(_)) => {
                client.env().sleep_until(self.now().plus_ns(PAUSE_NS)).await
            }
            Err(failure) => return Err(failure.into()),
        }
        Ok(None)
    }

    fn deliver(
        &mut self,
        want: Want,
        readers: Readers,
        index: LogIndex,
        page: Result<Page, Error>,
    ) {
        let Page { events, next, is_last } = match page {
            Ok(page) => page,
            Err(error) => return readers.tell(&Err(error)),
        };

        let needs = if is_last { index.next() } else { index };
        if !events.is_empty() || want.from.1 > 0 {
            let revisions = events.chunk_by(|one, other| one.item.modified == other.item.modified);
            let changes = revisions
                .map(|events| Change { revision: events[0].item.modified, events: events.into() })
                .collect();
            readers.tell(&Ok(Delivery { changes, next, needs }));
        } else if is_last {
            self.quiet_needs =
                if self.quiet.count == 0 { needs } else { needs.min(self.quiet_needs) };
            self.quiet.add(Want { from: next, ..want }, readers);
        } else {
            self.pump.wants().add(Want { from: next, ..want }, Readers { needs, ..readers });
        }
    }
}
