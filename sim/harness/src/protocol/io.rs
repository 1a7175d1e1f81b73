//! The means by which a node of a user's protocol acts.
//!
//! A call only adds to a list. Not here: carrying that list out (`node`).

use std::marker::PhantomData;
use std::time::Duration;

use squall_raft::observation::RoleKind;
use squall_raft::value_encoding::encode;

use super::erased::{Context, Letter, Reply, Report, Value, Wish};
use super::{Answer, Id, Protocol, Reports, Serves};
use crate::entropy::v1::{between, mix};
use crate::plan::{Engine, Plan};
use crate::run::sight::position;
use crate::scenario::check::PRIORITY_MAX;

/// The clock, the network, the journal and the clients of one node.
pub struct Io<'a, P> {
    pub(super) context: &'a mut Context,
    protocol: PhantomData<P>,
}

impl<'a, P: Protocol> Io<'a, P> {
    pub(super) const fn new(context: &'a mut Context) -> Self {
        Self { context, protocol: PhantomData }
    }

    /// This node's id. That is its number, from 1, unless the protocol accepts other
    /// [ids](Protocol::IDS).
    #[must_use]
    pub const fn me(&self) -> u64 {
        self.context.me
    }

    /// The number of nodes.
    #[must_use]
    pub const fn nodes(&self) -> u64 {
        self.context.nodes
    }

    /// The ids of all nodes.
    #[must_use]
    pub fn ids(&self) -> &[u64] {
        &self.context.ids
    }

    /// The values that this run has drawn for the scenario's `engine`. List those that you follow
    /// in [`Protocol::SETTINGS`].
    #[must_use]
    pub fn settings(&self) -> &Engine {
        &self.context.plan.engine
    }

    /// This node's `priority` in elections, from 0 to 3.
    #[must_use]
    pub fn priority(&self) -> u64 {
        self.context
            .plan
            .priorities
            .get(position(self.context.number(self.me())))
            .copied()
            .unwrap_or(PRIORITY_MAX)
    }

    /// The longest time for a message, a durable write and the answer, without faults. An operator
    /// would set timeouts above it.
    #[must_use]
    pub fn round_trip(&self) -> Duration {
        let Plan { network, disk, .. } = &*self.context.plan;
        Duration::from_nanos(2 * network.latency.high.0 + disk.write.high.0 + disk.fsync.high.0)
    }

    /// Draws a setting of your own. One name has the same value at all nodes, for the whole run. It
    /// is off in a run without faults.
    #[must_use]
    pub fn switch(&self, name: &str) -> bool {
        let plan = &self.context.plan;
        !plan.faults.is_empty()
            && name
                .bytes()
                .fold(plan.seed, |hash, byte| mix(hash, byte.into(), 0, 0, 0))
                .is_multiple_of(2)
    }

    /// Draws the time that applying an entry takes, from the scenario's `apply_time`. Most entries
    /// take the shortest one.
    pub fn apply_time(&mut self) -> Duration {
        let time = self.settings().apply_time;
        let is_slow = time.low != time.high && self.random().is_multiple_of(32);
        Duration::from_nanos(if is_slow {
            between(self.random(), time.low.0, time.high.0)
        } else {
            time.low.0
        })
    }

    /// The time on this node's clock. It never goes back, but it has another origin at each node
    /// and after each start.
    #[must_use]
    pub const fn now(&self) -> Duration {
        Duration::from_nanos(self.context.now.0)
    }

    /// A number that is drawn from the seed.
    pub fn random(&mut self) -> u64 {
        self.context.random()
    }

    /// Draws a time from the scenario's `election_timeout`. A healed cluster must answer within 40
    /// of the longest ones, unless the scenario says otherwise.
    pub fn election_timeout(&mut self) -> Duration {
        let timeout = self.settings().election_timeout;
        Duration::from_nanos(between(self.random(), timeout.low.0, timeout.high.0))
    }

    /// Sets the node's only timer, in place of an earlier setting.
    pub fn wake_after(&mut self, span: Duration) {
        self.context.wake_at =
            Some(self.context.now.plus_ns(u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)));
    }

    /// Sends a message. It may be lost, late, or delivered twice.
    ///
    /// # Panics
    /// If `to` is no other node.
    #[track_caller]
    pub fn send(&mut self, to: u64, message: P::Message) {
        assert!(to != self.me(), "node {to} sends to itself, expected another node");
        let to = self.context.number(to);
        self.context.wishes.push(Wish::Send(to, Letter::of::<P>(message)));
    }

    /// Sends a message to each other node.
    #[track_caller]
    pub fn send_to_all(&mut self, message: P::Message) {
        let (me, letter) = (self.context.number(self.me()), Letter::of::<P>(message));
        let others = (1..=self.nodes()).filter(|to| *to != me);
        self.context.wishes.extend(others.map(|to| Wish::Send(to, letter.clone())));
    }

    /// Appends a record to the journal. A crash may lose it until [`Protocol::written`] has been
    /// called with it.
    ///
    /// # Panics
    /// If serde cannot write it.
    pub fn write(&mut self, record: &P::Record) {
        let bytes = encode(record)
            .unwrap_or_else(|error| panic!("a record cannot be written as CBOR: {error}"));
        self.context.wishes.push(Wish::Write(bytes.into()));
    }

    /// Answers a request. Nothing happens if no client waits for it at this node, so every replica
    /// may answer what it applies.
    pub fn answer(&mut self, id: Id, answer: Answer) {
        self.context.wishes.push(Wish::Reply(id, Reply::Answer(answer)));
    }

    /// As [`Self::answer`], for a request of the protocol's [own type](Serves).
    pub fn reply(&mut self, id: Id, answer: P::Answer)
    where
        P: Serves,
    {
        self.context.wishes.push(Wish::Reply(id, Reply::Own(Value::of(answer))));
    }

    /// Tells a client to ask another node, perhaps this leader. This attempt must have had no
    /// effect.
    ///
    /// # Panics
    /// If `leader` is not a node.
    #[track_caller]
    pub fn redirect(&mut self, id: Id, mut leader: Option<u64>) {
        if let Some(leader) = &mut leader {
            *leader = self.context.number(*leader);
        }
        self.context.wishes.push(Wish::Reply(id, Reply::Redirect(leader)));
    }

    /// Tells a client that its operation has no effect and never will, for example because the
    /// protocol lacks that kind.
    pub fn refuse(&mut self, id: Id) {
        self.context.wishes.push(Wish::Reply(id, Reply::Refusal));
    }

    /// Reports that this node leads in an epoch. A fault with the target `Leader` hits the node
    /// with the highest one.
    pub fn leads(&mut self, epoch: u64) {
        self.context.wishes.push(Wish::Report(Report::Role(RoleKind::Leader, epoch)));
    }

    /// Reports that this node does not lead. Each node begins so.
    pub fn follows(&mut self, epoch: u64) {
        self.context.wishes.push(Wish::Report(Report::Role(RoleKind::Follower, epoch)));
    }

    /// The reports of a Raft. They replace [`Self::leads`] and [`Self::follows`].
    ///
    /// # Panics
    /// If [`Protocol::RAFT`] is not set.
    #[track_caller]
    pub fn raft(&mut self) -> Reports<'_> {
        assert!(P::RAFT, "found a call of `io.raft`, expected `const RAFT: bool = true` beside it");
        Reports(self.context)
    }

    /// Fails the run, because the node has met an error after which it cannot continue.
    pub fn fail(&mut self, error: impl std::fmt::Display) {
        self.context.wishes.push(Wish::Report(Report::Failed(error.to_string())));
    }

    /// Reports that the run has reached a situation. Traces show it, and scenarios can demand it or
    /// wait for it.
    ///
    /// # Panics
    /// If the name is not among [`Protocol::MARKS`].
    #[track_caller]
    pub fn mark(&mut self, name: &'static str) {
        assert!(
            P::MARKS.contains(&name),
            "found the mark {name:?}, expected one of `MARKS`, which are {:?}",
            P::MARKS
        );
        self.context.wishes.push(Wish::Report(Report::Mark(name)));
    }
}
