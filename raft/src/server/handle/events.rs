//! Tells a program what happens to its member: observers, changes of the leader, and the end.
//!
//! Events arise under the node's lock, and the node never waits for a reader. So each observer has
//! a bounded queue, and chooses what happens when it is full.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::task::{Context, Poll, Waker};

use futures_core::Stream;
use tokio::sync::Notify;

use crate::applier::StateMachine;
use crate::node::Node;
use crate::observation::Observation;
use crate::process::{Effect, Input};
use crate::server::Halted;
use crate::server::cluster::Failure;
use crate::server::env::tasks::lock;
use crate::server::tap::{Tap, Tracing};
use crate::status::Member;
use crate::types::{LocalTime, LogIndex, NodeId, Term};

/// The changes of the leader that wait for a reader. Older ones are dropped.
const LEADERSHIPS_MAX: usize = 64;

/// The leader, as one member sees it. The term shows that a member has lost its leadership and won
/// it again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Leadership {
    /// The member's term.
    pub term: Term,
    /// The leader of that term, if it knows one.
    pub leader: Option<NodeId>,
    /// True if it is that leader. Another one may have been elected a moment ago, so do not use
    /// this as a lock. [`Raft::as_leader_of`](super::Raft::as_leader_of) fences the commands of a
    /// leader.
    pub is_leader: bool,
}

/// Something that has happened to a member.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// It has another leader, another term, or no leader any more.
    Leadership(Leadership),
    /// Its membership configuration has changed.
    Members(Vec<Member>),
    /// A step of the engine, such as a vote, a snapshot or an applied entry.
    Engine(Observation),
    /// It was shut down, was removed, or has halted. No event follows.
    Ended(Failure),
    /// The queue of an observer with [`Overflow::End`] was full. No event follows.
    Overflowed,
}

/// The rule for a full queue of an observer. A member never waits for an observer, because it would
/// lose its leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Overflow {
    /// The oldest event is dropped.
    Drop,
    /// The observer gets all events so far, then [`Event::Overflowed`], and ends. So it never
    /// misses an event without knowing.
    End,
}

/// A stream of the events that pass a filter. Dropping it ends the observation.
pub struct Observer(Arc<Mutex<Queue>>);

struct Queue {
    filter: Box<dyn Fn(&Event) -> bool + Send>,
    capacity: usize,
    overflow: Overflow,
    events: VecDeque<Event>,
    observed: u64,
    dropped: u64,
    is_closed: bool,
    reader: Option<Waker>,
}

impl Queue {
    fn offer(&mut self, event: &Event) {
        // The filter runs under the node's lock, where a panic would halt the member.
        match catch_unwind(AssertUnwindSafe(|| (self.filter)(event))) {
            Ok(false) => return,
            Ok(true) if self.is_closed => self.dropped += 1,
            Ok(true) if self.events.len() >= self.capacity && self.overflow == Overflow::End => {
                (self.is_closed, self.dropped) = (true, self.dropped + 1);
                self.events.push_back(Event::Overflowed);
            }
            Ok(true) => {
                if self.events.len() >= self.capacity {
                    self.events.pop_front();
                    (self.observed, self.dropped) = (self.observed - 1, self.dropped + 1);
                }
                self.events.push_back(event.clone());
                self.observed += 1;
            }
            Err(_) => {
                self.filter = Box::new(|_| false);
                self.is_closed = true;
            }
        }
        self.reader.take().into_iter().for_each(Waker::wake);
    }

    fn close(&mut self) {
        self.is_closed = true;
        self.reader.take().into_iter().for_each(Waker::wake);
    }
}

impl Observer {
    /// The next event; `None` after the last one.
    pub async fn next(&mut self) -> Option<Event> {
        poll_fn(|context| Pin::new(&mut *self).poll_next(context)).await
    }

    /// The number of events that have passed the filter, and were read or wait in the queue.
    #[must_use]
    pub fn observed(&self) -> u64 {
        lock(&self.0).observed
    }

    /// The number of events that have passed the filter, and were lost because the queue was full.
    #[must_use]
    pub fn dropped(&self) -> u64 {
        lock(&self.0).dropped
    }
}

impl Stream for Observer {
    type Item = Event;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Event>> {
        let queue = &mut *lock(&self.0);
        if queue.events.is_empty() && !queue.is_closed {
            queue.reader = Some(context.waker().clone());
            return Poll::Pending;
        }
        Poll::Ready(queue.events.pop_front())
    }
}

/// A stream of the present leadership and all its changes. It ends with its member.
pub struct Leaderships(Observer);

impl Leaderships {
    /// The next leadership; `None` after the member has ended.
    pub async fn next(&mut self) -> Option<Leadership> {
        poll_fn(|context| Pin::new(&mut *self).poll_next(context)).await
    }
}

impl Stream for Leaderships {
    type Item = Leadership;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Leadership>> {
        let leadership =
            |event| if let Event::Leadership(leadership) = event { Some(leadership) } else { None };
        Pin::new(&mut self.0).poll_next(context).map(|event| event.and_then(leadership))
    }
}

/// The facts that callers wait for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct View {
    /// True once the disk was read.
    pub is_running: bool,
    pub leadership: Leadership,
    pub applied: LogIndex,
}

/// The place where a member's tap and its handles meet.
#[derive(Default)]
pub(super) struct Hub {
    state: Mutex<HubState>,
    has_observers: AtomicBool,
    /// True if a peer has proved the removal of this member.
    is_removed: AtomicBool,
    /// Notified when the view has changed, and at the end.
    changed: Notify,
    /// True from the beginning of a shutdown. Each call checks it, so it needs no lock.
    is_closed: AtomicBool,
    /// Notified at both ends of a shutdown. Tasks wait here for a member's whole life, and
    /// `changed` would wake them at each commit.
    ending: Notify,
}

#[derive(Default)]
struct HubState {
    view: View,
    /// The reason why calls are refused, from the beginning of a shutdown.
    ended: Option<Failure>,
    /// True once that shutdown is complete.
    is_over: bool,
    observers: Vec<Weak<Mutex<Queue>>>,
}

impl HubState {
    fn publish(&mut self, event: &Event) {
        self.observers
            .retain(|queue| queue.upgrade().inspect(|queue| lock(queue).offer(event)).is_some());
    }
}

impl Hub {
    pub fn observe(
        &self,
        filter: Box<dyn Fn(&Event) -> bool + Send>,
        capacity: usize,
        overflow: Overflow,
    ) -> Observer {
        self.observe_from(filter, capacity, overflow, |_| None)
    }

    pub fn leaderships(&self) -> Leaderships {
        let filter = Box::new(|event: &Event| matches!(event, Event::Leadership(_)));
        Leaderships(self.observe_from(filter, LEADERSHIPS_MAX, Overflow::Drop, |view| {
            Some(Event::Leadership(view.leadership))
        }))
    }

    fn observe_from(
        &self,
        filter: Box<dyn Fn(&Event) -> bool + Send>,
        capacity: usize,
        overflow: Overflow,
        first: fn(View) -> Option<Event>,
    ) -> Observer {
        let state = &mut *lock(&self.state);
        let (events, capacity, is_closed) =
            (VecDeque::from_iter(first(state.view)), capacity.max(1), state.is_over);
        let observed = events.len() as u64;
        let queue = Arc::new(Mutex::new(Queue {
            filter,
            capacity,
            overflow,
            events,
            observed,
            dropped: 0,
            is_closed,
            reader: None,
        }));

        state.observers.push(Arc::downgrade(&queue));
        self.has_observers.store(true, Ordering::Release);
        Observer(queue)
    }

    /// The present view, or the reason why the member has ended.
    pub fn view(&self) -> Result<View, Failure> {
        let state = lock(&self.state);
        state.ended.clone().map_or(Ok(state.view), Err)
    }

    /// Waits until `find` finds something in the view, or the member has ended.
    pub async fn until<T>(&self, find: impl Fn(View) -> Option<T>) -> Result<T, Failure> {
        loop {
            let changed = self.changed.notified();
            if let Some(found) = find(self.view()?) {
                return Ok(found);
            }
            changed.await;
        }
    }

    /// Fails with the reason why the member has ended, if it has.
    pub fn ensure_open(&self) -> Result<(), Failure> {
        if self.is_closed.load(Ordering::Acquire) { self.view().map(drop) } else { Ok(()) }
    }

    /// Waits for [`Self::close`].
    pub async fn closed(&self) {
        let ending = self.ending.notified();
        if self.view().is_ok() {
            ending.await;
        }
    }

    pub fn is_removed(&self) -> bool {
        self.is_removed.load(Ordering::Acquire)
    }

    pub fn note_removal(&self) {
        self.is_removed.store(true, Ordering::Release);
    }

    /// Refuses all calls from now on. The first reason stays.
    pub fn close(&self, why: Failure) {
        let state = &mut *lock(&self.state);
        if state.ended.is_some() {
            return;
        }
        if state.view.leadership.leader.is_some() {
            state.view.leadership =
                Leadership { term: state.view.leadership.term, ..Leadership::default() };
            state.publish(&Event::Leadership(state.view.leadership));
        }
        state.ended = Some(why);
        self.is_closed.store(true, Ordering::Release);
        self.ending.notify_waiters();
        self.changed.notify_waiters();
    }

    /// Closes, and tells the program that it may exit.
    pub fn end(&self, why: Failure) {
        self.close(why.clone());
        let state = &mut *lock(&self.state);
        state.publish(&Event::Ended(state.ended.clone().unwrap_or(why)));
        state
            .observers
            .drain(..)
            .filter_map(|queue| queue.upgrade())
            .for_each(|queue| lock(&queue).close());
        state.is_over = true;
        self.ending.notify_waiters();
    }

    /// Waits for [`Self::end`], and returns the reason.
    pub async fn ended(&self) -> Failure {
        loop {
            let ending = self.ending.notified();
            if lock(&self.state).is_over || mutant!(EndedTooEarly) && self.view().is_err() {
                return self.view().err().unwrap_or(Failure::Stopped);
            }
            ending.await;
        }
    }

    fn publish(&self, event: impl FnOnce() -> Event) {
        if self.has_observers.load(Ordering::Acquire) {
            let state = &mut *lock(&self.state);
            state.publish(&event());
            self.has_observers.store(!state.observers.is_empty(), Ordering::Release);
        }
    }
}

/// Ends a hub when it is dropped, because the future of a shutdown may be dropped, too.
pub(super) struct Ending<'a>(pub &'a Hub);

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        self.0.end(Failure::Stopped);
    }
}

/// The tap of a handle's server. It feeds the hub, and passes everything on to the program's own
/// tap.
pub(super) struct Feeder<S> {
    hub: Arc<Hub>,
    me: NodeId,
    view: View,
    /// The entry that names the members which were told last.
    members_since: Option<(LogIndex, Option<Term>)>,
    next: Box<dyn Tap<S>>,
}

impl<S: StateMachine + 'static> Feeder<S> {
    pub fn new(hub: Arc<Hub>, me: NodeId, next: Option<Box<dyn Tap<S>>>) -> Self {
        let next = next.unwrap_or_else(|| Box::new(Tracing { node: me }));
        Self { hub, me, view: View::default(), members_since: None, next }
    }
}

impl<S: StateMachine + 'static> Tap<S> for Feeder<S> {
    fn input(&mut self, now: LocalTime, input: &Input<Node<S>>) {
        self.next.input(now, input);
    }

    fn effect(&mut self, now: LocalTime, effect: &Effect<Node<S>>) {
        self.next.effect(now, effect);
        if let Effect::Observe(observation) = effect {
            self.hub.publish(|| Event::Engine(*observation));
        }
    }

    fn stored(&mut self, now: LocalTime) {
        self.next.stored(now);
    }

    fn applied(&mut self, now: LocalTime) {
        self.next.applied(now);
    }

    fn settled(&mut self, now: LocalTime, node: &Node<S>) {
        self.next.settled(now, node);
        let Some(core) = node.core() else { return };
        let (since, members) = core.present_members();
        let since = Some((since, core.log().term_at(since)));
        if std::mem::replace(&mut self.members_since, since) != since {
            self.hub.publish(|| Event::Members(Member::all_of(members)));
        }

        let leader = core.leader();
        let leadership =
            Leadership { term: core.hard_state().term, leader, is_leader: leader == Some(self.me) };
        let view = View { is_running: true, leadership, applied: node.applied() };
        if std::mem::replace(&mut self.view, view) != view {
            let state = &mut *lock(&self.hub.state);
            if state.ended.is_none()
                && std::mem::replace(&mut state.view, view).leadership != leadership
            {
                state.publish(&Event::Leadership(leadership));
            }
            self.hub.changed.notify_waiters();
        }
    }

    fn halted(&mut self, halted: &Halted) {
        self.next.halted(halted);
        self.hub.end(Failure::Halted(Box::new(halted.clone())));
    }

    fn silence(&mut self, now: LocalTime, peer: NodeId, silent_ns: u64) {
        self.next.silence(now, peer, silent_ns);
    }

    fn silence_of_client(&mut self, now: LocalTime, silent_ns: u64) {
        self.next.silence_of_client(now, silent_ns);
    }
}
