//! A primary-backup protocol. There are no votes: the nodes take turns, and each turn is a *view*.
//!
//! The primary of a view puts all operations into one log. Backups fetch that log. The primary
//! answers an operation when a majority has it on its disks. A backup that misses its primary
//! begins the next view. The next primary collects the logs of a majority, and continues with the
//! latest one.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_sim::protocol::{self, Answer, Id, Protocol, Request, Store};

type Io<'a> = protocol::Io<'a, Node>;

/// The time between two calls of a primary.
const BEAT: Duration = Duration::from_millis(15);

/// Operations, and the last view whose primary has sent them.
#[derive(Clone, Debug, Default)]
pub struct Log {
    view: u64,
    entries: Vec<Request>,
}

/// The part of a view's log from the place `from` on.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Part {
    view: u64,
    from: usize,
    entries: Vec<Request>,
}

/// A message between nodes. Each one begins with a view.
#[derive(Clone, Debug)]
pub enum Message {
    /// The primary is alive.
    Beat(u64),
    /// A backup has this many entries of this view on its disk. `None` asks for the whole log.
    Has(u64, Option<usize>),
    /// The primary sends entries that a backup lacks.
    Ship(Part),
    /// All nodes should leave earlier views.
    Join(u64),
    /// A node has left all earlier views, and gives its log to the next primary.
    Offer(u64, Log),
}

/// A change that must survive a crash.
#[derive(Serialize, Deserialize)]
pub enum Record {
    /// The node has left all views before this one.
    View(u64),
    /// The log has changed.
    Part(Part),
}

/// The state of a primary.
#[derive(Debug, Default)]
struct Primary {
    /// The length of the durable log at each node.
    copies: BTreeMap<u64, usize>,
    applied: usize,
    store: Store,
    /// Clients repeat operations, so the first answer is kept.
    answers: BTreeMap<Id, Answer>,
}

/// One node.
#[derive(Debug, Default)]
pub struct Node {
    view: u64,
    /// The view and the length of the log on the disk.
    durable: (u64, usize),
    /// The logs for a view whose primary this node will be.
    offers: BTreeMap<u64, Log>,
    primary: Option<Primary>,
    log: Log,
}

fn primary_of(view: u64, io: &Io<'_>) -> u64 {
    view % io.nodes() + 1
}

impl Node {
    fn wait_for_primary(io: &mut Io<'_>) {
        let timeout = io.election_timeout();
        io.wake_after(timeout);
    }

    /// Leaves the present view for a later one.
    fn enter(&mut self, view: u64, io: &mut Io<'_>) {
        (self.view, self.primary) = (view, None);
        self.offers.clear();
        io.write(&Record::View(view));
        io.follows(view);
        Self::wait_for_primary(io);
    }

    /// Changes the log in memory.
    fn splice(&mut self, Part { view, from, entries }: Part) {
        self.log.view = view;
        self.log.entries.truncate(from);
        self.log.entries.extend(entries);
    }

    fn write(&mut self, part: Part, io: &mut Io<'_>) {
        io.write(&Record::Part(part.clone()));
        self.splice(part);
    }

    /// Takes a log for the present view, and leads once a majority has given theirs.
    fn collect(&mut self, from: u64, log: Log, io: &mut Io<'_>) {
        self.offers.insert(from, log);
        // A node offers its own log only once, so it never leads one view twice.
        if self.offers.contains_key(&io.me()) && self.offers.len() as u64 * 2 > io.nodes() {
            let logs = std::mem::take(&mut self.offers).into_values();
            let latest = logs.max_by_key(|log| (log.view, log.entries.len())).unwrap_or_default();
            self.write(Part { view: self.view, from: 0, entries: latest.entries }, io);
            self.primary = Some(Primary::default());
            io.leads(self.view);
            self.timer(io);
        }
    }

    /// Notes the length of a node's durable log, and answers all operations that have enough
    /// copies.
    fn count(&mut self, node: u64, len: usize, io: &mut Io<'_>) {
        let Some(primary) = &mut self.primary else { return };
        let known = primary.copies.entry(node).or_default();
        *known = len.max(*known);
        // The bug: the primary answers as soon as its own disk has the operation.
        let needed = if cfg!(feature = "bug") { 1 } else { io.nodes() / 2 + 1 };
        while primary.copies.values().filter(|len| **len > primary.applied).count() as u64 >= needed
        {
            let Request { id, operation, .. } = &self.log.entries[primary.applied];
            let answer =
                primary.answers.entry(*id).or_insert_with(|| primary.store.apply(operation));
            io.answer(*id, answer.clone());
            primary.applied += 1;
        }
    }

    /// The length of the present view's log on this node's disk, if it has begun to store that log.
    fn stored(&self) -> Option<usize> {
        (self.durable.0 == self.view).then_some(self.durable.1)
    }
}

impl Protocol for Node {
    type Message = Message;
    type Record = Record;

    const DEDUPLICATES: bool = true;

    fn start(records: Vec<Record>, io: &mut Io<'_>) -> Self {
        let mut node = Self::default();
        for record in records {
            match record {
                Record::View(view) => node.view = view,
                Record::Part(part) => node.splice(part),
            }
        }
        node.durable = (node.log.view, node.log.entries.len());
        Self::wait_for_primary(io);
        node
    }

    fn request(&mut self, request: Request, io: &mut Io<'_>) {
        if self.primary.is_some() {
            self.write(
                Part { view: self.view, from: self.log.entries.len(), entries: vec![request] },
                io,
            );
        } else {
            io.redirect(request.id, Some(primary_of(self.view, io)));
        }
    }

    fn timer(&mut self, io: &mut Io<'_>) {
        if self.primary.is_some() {
            io.send_to_all(Message::Beat(self.view));
            io.wake_after(BEAT);
        } else {
            self.enter(self.view + 1, io);
            io.send_to_all(Message::Join(self.view));
        }
    }

    fn message(&mut self, from: u64, message: Message, io: &mut Io<'_>) {
        let (Message::Beat(view)
        | Message::Has(view, _)
        | Message::Ship(Part { view, .. })
        | Message::Join(view)
        | Message::Offer(view, _)) = message;
        if view > self.view {
            self.enter(view, io);
        }
        match message {
            _ if view < self.view => {}
            Message::Beat(_) => {
                Self::wait_for_primary(io);
                io.send(from, Message::Has(view, self.stored()));
            }
            Message::Has(_, len) if self.primary.is_some() => {
                let first = len.unwrap_or(0);
                self.count(from, first, io);
                if len != Some(self.log.entries.len()) {
                    io.send(
                        from,
                        Message::Ship(Part {
                            view,
                            from: first,
                            entries: self.log.entries[first..].to_vec(),
                        }),
                    );
                }
            }
            Message::Ship(part) => {
                // Within one view a log only grows, so a shorter part is a late one.
                let is_new =
                    self.log.view < view || part.from + part.entries.len() > self.log.entries.len();
                if is_new {
                    self.write(part, io);
                }
            }
            Message::Offer(_, log) if self.log.view < view => self.collect(from, log, io),
            Message::Has(..) | Message::Join(_) | Message::Offer(..) => {}
        }
    }

    fn written(&mut self, record: Record, io: &mut Io<'_>) {
        let primary = primary_of(self.view, io);
        match record {
            Record::View(view) if view < self.view || self.log.view == view => {}
            Record::View(_) if primary == io.me() => self.collect(primary, self.log.clone(), io),
            Record::View(view) => io.send(primary, Message::Offer(view, self.log.clone())),
            Record::Part(part) => {
                self.durable = (part.view, part.from + part.entries.len());
                // A backup tells its length when the next beat comes.
                if let Some(len) = self.stored() {
                    self.count(io.me(), len, io);
                }
            }
        }
    }
}
