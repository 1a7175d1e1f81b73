//! The means by which a node of a user's protocol acts.
//!
//! A call only adds to a list. Not here: carrying that list out (`node`).

use std::marker::PhantomData;
use std::time::Duration;

use squall_raft::observation::RoleKind;

use super::erased::{Context, Letter, Reply, Report, Wish};
use super::{Answer, Id, Protocol};
use crate::entropy::v1::{between, mix};
use crate::plan::text::line;

/// The clock, the network, the journal and the clients of one node.
pub struct Io<'a, P> {
    context: &'a mut Context,
    protocol: PhantomData<P>,
}

impl<'a, P: Protocol> Io<'a, P> {
    pub(super) const fn new(context: &'a mut Context) -> Self {
        Self { context, protocol: PhantomData }
    }

    /// This node's number. Nodes are numbered from 1.
    #[must_use]
    pub const fn me(&self) -> u64 {
        self.context.me
    }

    /// The number of nodes.
    #[must_use]
    pub const fn nodes(&self) -> u64 {
        self.context.nodes
    }

    /// The time on this node's clock. It never goes back, but it has another origin at each node and after each start.
    #[must_use]
    pub const fn now(&self) -> Duration {
        Duration::from_nanos(self.context.now.0)
    }

    /// A number that is drawn from the seed.
    pub fn random(&mut self) -> u64 {
        self.context.draws += 1;
        mix(self.context.entropy, self.context.draws, 0, 0, 0)
    }

    /// Draws a time from the scenario's `election_timeout`. A healed cluster must answer within 40 of the longest ones, unless the
    /// scenario says otherwise.
    pub fn election_timeout(&mut self) -> Duration {
        let timeout = self.context.election_timeout;
        Duration::from_nanos(between(self.random(), timeout.low.0, timeout.high.0))
    }

    /// Sets the node's only timer, in place of an earlier setting.
    pub fn wake_after(&mut self, span: Duration) {
        self.context.wake_at = Some(self.context.now.plus_ns(u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)));
    }

    /// Sends a message. It may be lost, late, or delivered twice.
    ///
    /// # Panics
    /// If `to` is no other node.
    #[track_caller]
    pub fn send(&mut self, to: u64, message: P::Message) {
        let (me, nodes) = (self.me(), self.nodes());
        assert!(to != me && (1..=nodes).contains(&to), "node {me} sends to node {to}, expected another node from 1 to {nodes}");
        self.context.wishes.push(Wish::Send(to, Letter::of(message)));
    }

    /// Sends a message to each other node.
    pub fn send_to_all(&mut self, message: P::Message) {
        let (me, letter) = (self.me(), Letter::of(message));
        let others = (1..=self.nodes()).filter(|to| *to != me);
        self.context.wishes.extend(others.map(|to| Wish::Send(to, letter.clone())));
    }

    /// Appends a record to the journal. A crash may lose it until [`Protocol::written`] has been called with it.
    pub fn write(&mut self, record: &P::Record) {
        self.context.wishes.push(Wish::Write(line(record)));
    }

    /// Answers a request. Nothing happens if no client waits for it at this node, so every replica may answer what it applies.
    pub fn answer(&mut self, id: Id, answer: Answer) {
        self.context.wishes.push(Wish::Reply(id, Reply::Answer(answer)));
    }

    /// Tells a client to ask another node, perhaps this leader. This attempt must have had no effect.
    pub fn redirect(&mut self, id: Id, leader: Option<u64>) {
        self.context.wishes.push(Wish::Reply(id, Reply::Redirect(leader)));
    }

    /// Tells a client that its operation has no effect and never will, for example because the protocol lacks that kind.
    pub fn refuse(&mut self, id: Id) {
        self.context.wishes.push(Wish::Reply(id, Reply::Refusal));
    }

    /// Reports that this node leads in an epoch. A fault with the target `Leader` hits the node with the highest one.
    pub fn leads(&mut self, epoch: u64) {
        self.context.wishes.push(Wish::Report(Report::Role(RoleKind::Leader, epoch)));
    }

    /// Reports that this node does not lead. Each node begins so.
    pub fn follows(&mut self, epoch: u64) {
        self.context.wishes.push(Wish::Report(Report::Role(RoleKind::Follower, epoch)));
    }

    /// Reports that the run has reached a situation. Traces show it, and scenarios can demand it in `sometimes`.
    ///
    /// # Panics
    /// If the name is not among [`Protocol::MARKS`].
    #[track_caller]
    pub fn mark(&mut self, name: &'static str) {
        assert!(P::MARKS.contains(&name), "found the mark {name:?}, expected one of `MARKS`, which are {:?}", P::MARKS);
        self.context.wishes.push(Wish::Report(Report::Mark(name)));
    }
}
