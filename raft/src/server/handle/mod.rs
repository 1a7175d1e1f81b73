//! A typed handle on one member of a cluster. It joins by one address, and takes commands and reads
//! at any member.
//!
//! [`Raft`] is a [`Server`](super::Server) and a [`ClusterClient`] whose own member is a direct
//! link. So sessions, repetitions and the search for the leader are those of every other client. It
//! touches the outside through [`Env`] only, and a simulator can run it.
//!
//! | job | modules |
//! | --- | --- |
//! | a user's types | `machine` has the traits, `typed` adapts them to bytes, and `encoding` encodes values |
//! | a start | `builder` has the settings, `bootstrap` finds the cluster, `start` boots and joins, and `record` remembers that |
//! | calls | this file, `reads`, `events` and `backup` |
//! | background work | `maintenance` follows the membership, `survey` compares members, and `health` reports problems |
//! | type erasure | `untyped` is the handle without its state machine's type, and `driver` is its server |

mod backup;
mod bootstrap;
mod builder;
mod driver;
pub(crate) mod encoding;
mod events;
mod health;
mod machine;
mod maintenance;
mod progress_timeout;
mod reads;
mod record;
mod start;
mod survey;
mod typed;
mod untyped;

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use bytes::Bytes;

pub use self::backup::{Backup, RestoreFailure, Restored, restore};
#[doc(hidden)]
pub use self::backup::{restore_into, revive_record};
pub use self::builder::{BuildError, Builder};
#[doc(hidden)]
pub use self::encoding::sorting::{MapOrder, is_hashed, rust_name, sort_hashed};
pub use self::events::{Event, Leadership, Leaderships, Observer, Overflow};
pub use self::machine::{Machine, Raw, Replicated};
pub use self::reads::Consistency;
use self::typed::calls::Call;
use self::untyped::{Inner, Untyped};
use super::cluster::{Campaign, ClusterClient, Failure, Snapshot, Who};
use super::env::Env;
use super::network::Standard;
pub use super::shared_node::space::Space;
use super::stats::Stats;
use crate::membership::Change;
use crate::node::request::Refused;
use crate::status::{Member, ProblemKind, Status};
use crate::types::{LogIndex, NodeId, Term};

/// A handle on one member of a cluster. Clones are cheap. The member stops at once when the last
/// one is dropped; [`Self::shutdown`] stops it gracefully.
///
/// Each call has a time limit ([`Self::within`]), and its future may be dropped at any time. A
/// command that was given up may still take effect.
///
/// # Example
///
/// A write at one member is visible to a read at any other. `Counter` is a [`Machine`] that adds
/// numbers. Real members are started by a [`Builder`].
///
/// ```
/// # #[derive(Default, serde::Serialize, serde::Deserialize)]
/// # struct Counter(u64);
/// # impl squall_raft::Machine for Counter {
/// #     type Command = u64;
/// #     type Answer = u64;
/// #     fn apply(&mut self, add: u64, _: &squall_raft::Applying) -> u64 { self.0 += add; self.0 }
/// # }
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use squall_raft::Raft;
///
/// let (_network, members) = Raft::<Counter>::cluster_in_memory(3).await?;
///
/// let done = members[1].apply(5).await?;
/// assert_eq!(done.answer, 5);
/// assert_eq!(members[2].read(|counter| counter.0).await?, 5);
/// # Ok(())
/// # }
/// ```
pub struct Raft<M: Replicated, E: Env = Standard> {
    untyped: Untyped<E>,
    types: PhantomData<fn(M) -> M>,
}

/// A command that took effect.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Done<A> {
    /// The state machine's answer.
    pub answer: A,
    /// An entry up to which the log includes the command. If the command was repeated after a lost
    /// answer, it is the entry of the repetition; [`Applying`](crate::Applying) tells the state
    /// machine the first one.
    pub index: LogIndex,
}

/// The role that a node with an empty folder wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    Voter,
    Learner,
    /// The one that an operator gives it.
    Added,
}

impl<M: Replicated, E: Env> Clone for Raft<M, E> {
    fn clone(&self) -> Self {
        self.untyped.clone().typed()
    }
}

impl<M: Replicated, E: Env> fmt::Debug for Raft<M, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Raft({})", self.status())
    }
}

/// Commands and shutdown.
impl<M: Replicated, E: Env> Raft<M, E> {
    /// The same member with another time limit for each call. Default 10 s, or ten longest election
    /// timeouts if that is more.
    #[doc(alias = "timeout")]
    #[must_use]
    pub fn within(&self, limit: Duration) -> Self {
        self.untyped.within(limit).typed()
    }

    /// Returns a fenced handle: its commands are appended only by this member, and only while it
    /// leads this term. So a decision of a deposed leader never takes effect after a command of its
    /// successor. [`Self::leadership`] returns the term.
    ///
    /// Otherwise a command fails with [`Refused::NotLeader`], and has no effect. One that is in
    /// flight when the leadership ends fails with [`Failure::Unknown`]: if it takes effect, its
    /// entry has this term. The same holds for commands through [`Self::client`]. Reads, barriers
    /// and admin requests are not fenced.
    #[doc(alias = "fence")]
    #[must_use]
    pub fn as_leader_of(&self, term: Term) -> Self {
        self.untyped.fenced(Some(term)).typed()
    }

    /// Like [`Self::as_leader_of`], for any term that this member leads. A handle that has a term
    /// keeps it.
    #[must_use]
    pub fn without_forwarding(&self) -> Self {
        self.untyped.fenced(None).typed()
    }

    /// The same member with other types, so that a simulator needs only one type of handle. The
    /// caller vouches for them.
    #[doc(hidden)]
    #[must_use]
    pub fn retyped<N: Replicated>(self) -> Raft<N, E> {
        self.untyped.typed()
    }

    /// Commits and applies a command exactly once, whichever member leads.
    ///
    /// # Errors
    /// After [`Failure::Unknown`], the command may have taken effect. After [`Failure::Answer`] it
    /// has. After any other, it never will.
    #[doc(alias("propose", "client_write"))]
    pub async fn apply(&self, command: M::Command) -> Result<Done<M::Answer>, Failure> {
        #[cfg(feature = "metrics")]
        let began = self.untyped.inner.env.now();
        let done = self.client()?.apply::<M>(command).await;
        #[cfg(feature = "metrics")]
        self.untyped
            .inner
            .apply_seconds
            .record(Duration::from_nanos(self.untyped.inner.env.now().0.saturating_sub(began.0)));
        done.map_err(|failure| match failure {
            Failure::NoMember(_) => self.untyped.inner.hub.view().err().unwrap_or(failure),
            other => other,
        })
    }

    /// Stops the member. It answers the requests that it has accepted, and a leader transfers
    /// leadership first. The folder is free afterwards. Later calls of any clone fail with
    /// [`Failure::Stopped`], but this one may be repeated.
    ///
    /// # Errors
    /// [`Failure::Halted`] if the member had halted before. It is stopped nevertheless.
    pub async fn shutdown(&self) -> Result<(), Failure> {
        self.untyped.shutdown().await
    }

    /// Waits until the member has ended, and returns why: [`Failure::Stopped`],
    /// [`Failure::Removed`] or [`Failure::Halted`]. It has no time limit. A service should exit
    /// then: a shutdown is complete, including the leadership transfer.
    pub async fn ended(&self) -> Failure {
        self.untyped.inner.hub.ended().await
    }

    /// This member's client of the whole cluster, which can also send admin requests to other
    /// members.
    ///
    /// # Errors
    /// The reason why this member has ended.
    pub fn client(&self) -> Result<&ClusterClient<E>, Failure> {
        self.untyped.client()
    }
}

/// Status and events.
impl<M: Replicated, E: Env> Raft<M, E> {
    /// The id of this member. It belongs to the folder.
    #[must_use]
    pub fn id(&self) -> NodeId {
        self.untyped.inner.id
    }

    /// The environment of the member, for the clock and the tasks of code beside it.
    #[must_use]
    pub fn env(&self) -> &E {
        &self.untyped.inner.env
    }

    /// The guard that [`Machine::new_space`] has made for this member, if [`Space::as_any`] gives
    /// this type.
    #[must_use]
    pub fn space<T: 'static>(&self) -> Option<&T> {
        self.untyped.inner.hooks.space.as_ref()?.as_any()?.downcast_ref()
    }

    /// The address at which members and clients reach this member.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.untyped.inner.address
    }

    /// This member's status: its role, term, leader and indexes, and the lag, last contact and
    /// breaker of each peer.
    #[must_use]
    pub fn status(&self) -> Status {
        self.untyped.inner.status()
    }

    /// Shows a problem of the state machine in this member's status, its log and its metrics.
    /// `None` ends it. The handle itself sets each kind but [`ProblemKind::Space`],
    /// [`ProblemKind::Damage`] and [`ProblemKind::Other`].
    pub fn report(&self, kind: ProblemKind, text: Option<String>) {
        health::note(&self.untyped.inner, kind, text);
    }

    /// The counters of its connections since the start.
    #[must_use]
    pub fn stats(&self) -> Stats {
        self.untyped.inner.stats()
    }

    /// The present leadership, and then each change of it.
    #[must_use]
    pub fn leadership(&self) -> Leaderships {
        self.untyped.inner.hub.leaderships()
    }

    /// The events from now on that pass a filter, in a queue of this capacity. The filter runs
    /// under the node's lock, so it must be quick and must not call the handle.
    #[must_use]
    pub fn observe(
        &self,
        filter: impl Fn(&Event) -> bool + Send + 'static,
        capacity: usize,
        overflow: Overflow,
    ) -> Observer {
        self.untyped.inner.hub.observe(Box::new(filter), capacity, overflow)
    }

    /// Waits until this member knows a leader, and returns it.
    ///
    /// # Errors
    /// [`Failure::OutOfTime`], or the reason why this member has ended.
    pub async fn wait_for_leader(&self) -> Result<NodeId, Failure> {
        self.untyped.wait_for_leader().await
    }

    /// Waits until this member has applied the entry with an index, and returns the last one that
    /// it has applied.
    ///
    /// # Errors
    /// As [`Self::wait_for_leader`].
    pub async fn wait_applied(&self, index: LogIndex) -> Result<LogIndex, Failure> {
        self.untyped.wait_applied(index).await
    }
}

/// Admin requests. Each works at any member, and fails as the call of the same name on
/// [`ClusterClient`].
impl<M: Replicated, E: Env> Raft<M, E> {
    /// The members as the leader sees them: [`ClusterClient::members`].
    pub async fn members(&self) -> Result<Vec<Member>, Failure> {
        self.client()?.members().await
    }

    /// Makes the node at an address a voter: [`ClusterClient::add`].
    pub async fn add(&self, address: &str) -> Result<NodeId, Failure> {
        self.client()?.add(address).await
    }

    /// Makes the node at an address a learner: [`ClusterClient::add_learner`].
    pub async fn add_learner(&self, address: &str) -> Result<NodeId, Failure> {
        self.client()?.add_learner(address).await
    }

    /// Removes a member, which may be this one: [`ClusterClient::remove`].
    pub async fn remove(&self, who: impl Into<Who>) -> Result<NodeId, Failure> {
        self.client()?.remove(who).await
    }

    /// Puts the node at an address in place of a member: [`ClusterClient::replace`].
    pub async fn replace(&self, old: impl Into<Who>, address: &str) -> Result<NodeId, Failure> {
        self.client()?.replace(old, address).await
    }

    /// Carries out any membership change: [`ClusterClient::change`].
    pub async fn change(&self, change: Change) -> Result<(), Failure> {
        self.client()?.change(change).await
    }

    /// Transfers leadership to any other voter: [`ClusterClient::hand_over`].
    #[doc(alias = "transfer_leadership")]
    pub async fn hand_over(&self) -> Result<NodeId, Failure> {
        self.client()?.hand_over().await
    }

    /// Transfers leadership to one member: [`ClusterClient::hand_over_to`].
    #[doc(alias("transfer_leadership", "transfer_leader"))]
    pub async fn hand_over_to(&self, who: impl Into<Who>) -> Result<NodeId, Failure> {
        self.client()?.hand_over_to(who).await
    }

    /// Lets this member campaign now: [`ClusterClient::campaign`].
    pub async fn campaign(&self) -> Result<(), Failure> {
        self.client()?.campaign(self.id()).await
    }

    /// Like [`Self::campaign`], but tells whether this member leads:
    /// [`ClusterClient::campaign_unless_leader`].
    pub async fn campaign_unless_leader(&self) -> Result<Campaign, Failure> {
        self.client()?.campaign_unless_leader(self.id()).await
    }

    /// Lets this member take a snapshot: [`ClusterClient::snapshot`]. It has the commands that this
    /// member has applied. A follower may apply a command after its answer, so call
    /// [`Self::wait_applied`] first if the snapshot must have that command.
    pub async fn snapshot(&self) -> Result<Snapshot, Failure> {
        self.client()?.snapshot(self.id()).await
    }
}

/// Typed calls from outside of the members.
impl<E: Env> ClusterClient<E> {
    /// Commits and applies a typed command exactly once, like [`Raft::apply`].
    ///
    /// # Errors
    /// As [`Raft::apply`]. A cluster of another state machine, or of an older version, refuses the
    /// command.
    pub async fn apply<M: Replicated>(
        &self,
        command: M::Command,
    ) -> Result<Done<M::Answer>, Failure> {
        let command = M::encode(command)?;
        let answered = if let Some(former) = M::former_name() {
            self.call_by_either_name(Call::Command, command.clone(), &former).await
        } else {
            self.env().submits(&command);
            self.command_at(command.clone()).await
        };
        let (index, answer) = answered.map_err(|failure| match failure {
            Failure::Refused(Refused::Unreadable) => {
                M::why_unreadable(&command).map_or(failure, Failure::Invalid)
            }
            other => other,
        })?;
        Ok(Done { answer: M::decode(answer).map_err(Failure::Answer)?, index })
    }

    /// Asks [`Machine::query`] at a state that reflects every command that was answered before.
    /// [`Self::reading`] chooses the way.
    ///
    /// # Errors
    /// [`Failure::Invalid`] if the state machine does not answer this command as a query, and those
    /// of [`Self::query`].
    pub async fn read<M: Replicated>(&self, query: M::Command) -> Result<M::Answer, Failure> {
        self.read_as::<M>(Call::Query, M::encode(query)?).await.map(|done| done.answer)
    }

    /// Like [`Self::read`], at the state that any member has now, which may be old. The index says
    /// how old.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub async fn read_local<M: Replicated>(
        &self,
        query: M::Command,
    ) -> Result<Done<M::Answer>, Failure> {
        self.read_as::<M>(Call::LocalQuery, M::encode(query)?).await
    }

    /// Like [`Self::read_local`], at a state that includes the entry with an index. It waits for
    /// that entry without polling. So a stream follows the state by asking for the entry after that
    /// of its last answer.
    ///
    /// # Errors
    /// As [`Self::read`] and [`Self::wait_applied`].
    pub async fn read_at_least<M: Replicated>(
        &self,
        index: LogIndex,
        query: M::Command,
    ) -> Result<Done<M::Answer>, Failure> {
        self.read_as::<M>(Call::QueryAtLeast(index), M::encode(query)?).await
    }

    async fn read_as<M: Replicated>(
        &self,
        call: Call,
        query: Bytes,
    ) -> Result<Done<M::Answer>, Failure> {
        let (index, answer) = match M::former_name() {
            Some(former) => self.call_by_either_name(call, query, &former).await?,
            None => self.call_once(call, query).await?,
        };
        Ok(Done { answer: M::decode(answer).map_err(Failure::Invalid)?, index })
    }
}

/// A duration in the engine's unit. One beyond its range is for ever.
fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}
