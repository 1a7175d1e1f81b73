//! A user's protocol as a system under test. `squall_sim::protocol` has the guide.

mod caller;
pub(crate) mod erased;
mod eventually;
mod ids;
mod io;
mod journal;
mod model;
mod node;
mod raft;
mod requests;
mod rules;
mod store;
pub(crate) mod system;
mod target;
pub mod tasks;

use std::fmt::Debug;

use serde::Serialize;
use serde::de::DeserializeOwned;
pub use squall_raft::observation::RoleKind;

pub use self::ids::Ids;
pub use self::io::Io;
pub use self::raft::admin_requests::Order;
pub use self::raft::reports::Reports;
pub use self::requests::{Requests, Serves};
pub use self::rules::{Call, Rules};
pub use self::store::{Answer, Id, Operation, Replica, Request, Store};
pub use self::target::{Workload, guarded, system};
pub use crate::scenario::Capability;

/// One node of a protocol. It must be deterministic: all that it knows of time and chance comes
/// from its [`Io`].
///
/// A node need not be `Clone`. Its `Debug` text is its state in `replay --state-at` and in failures
/// of progress.
///
/// # Example
///
/// Node 1 serves alone, and answers a request only when it is durable. `protocol::main` and
/// `protocol::Storm` make a test target of such a type.
///
/// ```
/// # use squall_harness as squall_sim;
/// use squall_sim::protocol::{Io, Protocol, Request, Store};
///
/// #[derive(Debug)]
/// struct Single(Store);
///
/// impl Protocol for Single {
///     type Message = ();
///     type Record = Request;
///
///     fn start(journal: Vec<Request>, io: &mut Io<'_, Self>) -> Self {
///         // Faults with the target `Leader` need this report.
///         if io.me() == 1 {
///             io.leads(1);
///         }
///
///         let mut store = Store::default();
///         for request in &journal {
///             store.apply(&request.operation);
///         }
///         Self(store)
///     }
///
///     fn request(&mut self, request: Request, io: &mut Io<'_, Self>) {
///         match io.me() {
///             1 => io.write(&request),
///             _ => io.redirect(request.id, Some(1)),
///         }
///     }
///
///     fn written(&mut self, request: Request, io: &mut Io<'_, Self>) {
///         io.answer(request.id, self.0.apply(&request.operation));
///     }
/// }
/// ```
#[expect(unused_variables, reason = "the names of the arguments describe them")]
pub trait Protocol: Debug + Sized + 'static {
    /// A message between nodes. Traces show its `Debug` text, and the trace hash covers that text.
    type Message: Clone + Debug + 'static;

    /// A record in a node's journal, which survives crashes.
    type Record: Serialize + DeserializeOwned;

    /// Set it if the protocol carries out a write only once, however often its [`Id`] comes.
    /// Clients then repeat writes that got no answer, and the network duplicates requests.
    /// Otherwise they give such a write up, and its outcome is unknown.
    const DEDUPLICATES: bool = false;

    /// The faults and conditions that the protocol does not claim to survive. They are left out of
    /// each run, and counted.
    const CANNOT: &'static [Capability] = &[];

    /// The names of its own [marks](Io::mark), which scenarios may list in `sometimes` and wait
    /// for.
    const MARKS: &'static [&'static str] = &[];

    /// All [kinds](Self::kind) of its messages. With them, the faults and triggers of its test
    /// target can choose messages.
    const KINDS: &'static [&'static str] = &[];

    /// Set it if the protocol is a Raft. Its nodes then [report](Io::raft) what they do, and Raft's
    /// rules judge that. They also get [admin requests](Self::order), and meet faults of single
    /// [kinds](Self::kind) of messages.
    const RAFT: bool = false;

    /// Set it if a Raft lets a removed node join again with its old id and an empty journal. It
    /// then meets the fault `Renew`.
    const REJOINS: bool = false;

    /// The ids that its nodes accept.
    const IDS: Ids = if Self::RAFT { Ids::Positive } else { Ids::Numbers };

    /// The names of the [settings](Io::settings) and limits that it follows, beside
    /// `election_timeout`. Others are counted as left out. With `follower_reads`, clients follow
    /// that setting too.
    const SETTINGS: &'static [&'static str] = &[];

    /// Starts a node with the records of its journal, oldest first. All that were
    /// [written](Self::written) are among them, and later ones may be.
    fn start(records: Vec<Self::Record>, io: &mut Io<'_, Self>) -> Self;

    /// Handles a client's key-value request. It may be answered in any later call. A protocol that
    /// [`Serves`] its own gets none.
    fn request(&mut self, request: Request, io: &mut Io<'_, Self>) {
        io.fail(
            "found no method `request`, expected one, or a test target with `Storm::serving` or \
             `without_requests`",
        );
    }

    /// Handles a message from another node.
    fn message(&mut self, from: u64, message: Self::Message, io: &mut Io<'_, Self>) {}

    /// Called at the time that was last given to [`Io::wake_after`].
    fn timer(&mut self, io: &mut Io<'_, Self>) {}

    /// Called for each record of [`Io::write`] when it is durable, in their order.
    fn written(&mut self, record: Self::Record, io: &mut Io<'_, Self>) {}

    /// Handles an admin request, and returns whether it has begun to carry it out. Only a
    /// [Raft](Self::RAFT) gets admin requests.
    fn order(&mut self, order: Order, io: &mut Io<'_, Self>) -> bool {
        false
    }

    /// The kind by which faults and traces choose a message, such as `"append"`. The default is the
    /// first word of its `Debug` text.
    fn kind(message: &Self::Message) -> Option<&'static str> {
        None
    }

    /// The bytes of a message on a network. The default is the length of its `Debug` text.
    fn size(message: &Self::Message) -> Option<u64> {
        None
    }

    /// Checks a rule over all nodes that run, each with its id. It is called after each event.
    ///
    /// # Errors
    /// A sentence that says what is wrong. The run then fails.
    fn invariant(nodes: &[(u64, &Self)]) -> Result<(), String> {
        Ok(())
    }
}
