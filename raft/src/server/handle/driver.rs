//! A handle's server behind trait objects, so that the handle's code does not depend on the type of
//! the state machine.
//!
//! The server normally holds an [`AnyMachine`]. A user's [`Tap`] sees the node with its own type of
//! state machine, so that type then gets a server of its own.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use tokio::sync::{Semaphore, oneshot};

use super::events::{Feeder, Hub};
use crate::applier::StateMachine;
use crate::applier::erased::AnyMachine;
use crate::config::Config;
use crate::core::Core;
use crate::node::request::{Reply, Request};
use crate::node::{HaltReason, Needed, Node, NodeConfig, UnderWay};
use crate::observation::Observation;
use crate::process::{Effect, FileName};
use crate::server::cluster::LocalReply;
use crate::server::env::Env;
use crate::server::env::tasks::Boxed;
use crate::server::limits::Limits;
use crate::server::queues::answers::ReplyTo;
use crate::server::queues::fence::Fence;
use crate::server::queues::progress::Progress;
use crate::server::shared_node::SharedNode;
use crate::server::shared_node::applying::Lent;
use crate::server::shared_node::profile::Profile;
use crate::server::stats::Stats;
use crate::server::tap::Tap;
use crate::server::{Server, ServerConfig, Shutdown};
use crate::status::{ProblemKind, Status};
use crate::types::{BootNumber, NodeId};

/// The result of a [`Read`].
pub(super) type Value = Box<dyn Any + Send>;

/// A look at the state machine, which [`downcast`] finds in the argument. It returns `None` if the
/// state machine has failed.
pub(super) type Read = Box<dyn FnOnce(&dyn Any) -> Option<Value> + Send>;

/// The state machine of a server, whether or not it was erased.
pub(super) fn downcast<S: Any>(machine: &dyn Any) -> Option<&S> {
    machine.downcast_ref().or_else(|| machine.downcast_ref::<AnyMachine>()?.downcast_ref())
}

/// Everything that a server needs besides its state machine and its tap.
pub(super) struct Launch<E: Env> {
    pub env: E,
    pub raft: Config,
    pub boot: BootNumber,
    pub peers: BTreeMap<NodeId, String>,
    pub limits: Limits,
    pub listener: E::Listener,
    pub profile: Profile,
    pub hub: Arc<Hub>,
}

/// Boots a server with the state machine and the tap that it holds.
pub(super) type Launcher<E> = Box<dyn FnOnce(Launch<E>) -> Box<dyn AnyServer> + Send>;

pub(super) type OwnTap<S> = Option<Box<dyn Tap<S>>>;

/// Each instance of this function is one copy of the driver.
#[inline(never)]
pub(super) fn launcher<S: StateMachine + Send + 'static, E: Env>(
    machine: S,
    mut tap: OwnTap<S>,
) -> Launcher<E> {
    Box::new(|Launch { env, raft, boot, peers, limits, listener, mut profile, hub }| {
        // A `Machine` promises nothing about its queries, and the first one may decode its state.
        profile.has_slow_queries = profile.is_typed() || !machine.is_quick();
        tap.iter_mut().for_each(|tap| tap.launched(raft.cluster, raft.me.node, profile.origin));
        let feeder = Box::new(Feeder::new(hub, raft.me.node, tap));
        let config = ServerConfig {
            node: NodeConfig { raft, machine },
            boot,
            listen: String::new(),
            peers,
            limits,
        };
        Box::new(Server::boot(env, config, listener, profile, feeder))
    })
}

/// A [`Server`]. Dropping it ends the server.
pub(super) trait AnyServer: Send {
    fn node(&self) -> Weak<dyn AnyNode>;
    fn status(&self) -> Status;
    fn stats(&self) -> Stats;
    fn shutdown(self: Box<Self>) -> Boxed<'static, Shutdown>;
}

impl<S: StateMachine + Send + 'static, E: Env> AnyServer for Server<S, E> {
    fn node(&self) -> Weak<dyn AnyNode> {
        Arc::downgrade(&self.shared) as _
    }

    fn status(&self) -> Status {
        Self::status(self)
    }

    fn stats(&self) -> Stats {
        Self::stats(self)
    }

    fn shutdown(self: Box<Self>) -> Boxed<'static, Shutdown> {
        Box::pin(Self::shutdown(*self))
    }
}

/// The calls that a handle makes on a [`SharedNode`].
pub(super) trait AnyNode: Send + Sync {
    fn call(self: Arc<Self>, request: Request) -> Boxed<'static, Reply>;
    fn request(&self, request: Request, reply_to: ReplyTo);
    fn turns(&self) -> &Semaphore;
    fn read_in_background(&self, read: Read) -> Result<Lent<Option<Value>>, Read>;
    fn applied(&self) -> Arc<Progress>;
    fn profile(&self) -> &Profile;
    /// Returns whether the disk was read, and the core meets a condition.
    fn has_core_that(&self, holds: &dyn Fn(&Core) -> bool) -> bool;
    fn has_address_in_log(&self, address: &str) -> bool;
    /// Does some short work under the node's lock.
    fn between_steps(&self, work: &dyn Fn());
    /// The state machine is away from the node while it decodes a state or applies commands.
    fn is_machine_away(&self) -> bool;
    fn snapshots_under_way(&self) -> Vec<UnderWay>;
    fn needed_files(&self) -> Vec<Needed>;
    fn replace_file(&self, file: &FileName);
    fn learn_address(&self, member: NodeId, address: &str);
    fn note_problem(&self, kind: ProblemKind, text: Option<String>);
    /// Shows the tap an observation of the handle's own.
    fn observe(&self, observation: Observation);
    fn halt_because(&self, reason: HaltReason, words: String);
}

impl dyn AnyNode {
    /// Passes on a request of this member's own client.
    pub(super) fn submit(self: Arc<Self>, request: Request, fence: Option<Fence>) -> LocalReply {
        if fence.is_none() && !matches!(request, Request::Command { .. }) {
            return LocalReply::Call(self.call(request));
        }
        let (caller, answer) = oneshot::channel();
        match fence {
            Some(fence) => self.request(request, ReplyTo::Fenced(fence, caller)),
            None => self.request(request, ReplyTo::Caller(caller)),
        }
        LocalReply::Queued(answer)
    }
}

impl<S: StateMachine + Send + 'static, E: Env> AnyNode for SharedNode<S, E> {
    fn call(self: Arc<Self>, request: Request) -> Boxed<'static, Reply> {
        Box::pin(async move { Self::call(&self, request).await })
    }

    fn request(&self, request: Request, reply_to: ReplyTo) {
        Self::request(self, request, reply_to);
    }

    fn turns(&self) -> &Semaphore {
        &self.turns
    }

    fn read_in_background(&self, read: Read) -> Result<Lent<Option<Value>>, Read> {
        Self::read_in_background(self, read, |machine, read| read(machine))
    }

    fn applied(&self) -> Arc<Progress> {
        Arc::clone(&self.applied)
    }

    fn profile(&self) -> &Profile {
        &self.profile
    }

    fn has_core_that(&self, holds: &dyn Fn(&Core) -> bool) -> bool {
        self.look(|node| node.core().is_some_and(holds))
    }

    fn has_address_in_log(&self, address: &str) -> bool {
        self.look(|node| node.members().address(self.me) == Some(address))
    }

    fn between_steps(&self, work: &dyn Fn()) {
        self.look(|_| work());
    }

    fn is_machine_away(&self) -> bool {
        self.look(|node| node.applier().is_none())
    }

    fn snapshots_under_way(&self) -> Vec<UnderWay> {
        self.look(Node::snapshots_under_way)
    }

    fn needed_files(&self) -> Vec<Needed> {
        self.look(Node::needed_files)
    }

    fn replace_file(&self, file: &FileName) {
        let _told = self.report_panic();
        let (state, now) = (&mut *self.state(), self.env.now());
        if state.halted.is_none() {
            state.node.replace_file(now, file, &mut state.effects);
            self.carry_out(now, state);
        }
    }

    fn learn_address(&self, member: NodeId, address: &str) {
        Self::learn_address(self, member, address);
    }

    fn note_problem(&self, kind: ProblemKind, text: Option<String>) {
        Self::note_problem(self, kind, text);
    }

    fn observe(&self, observation: Observation) {
        self.state().tap.effect(self.env.now(), &Effect::Observe(observation));
    }

    fn halt_because(&self, reason: HaltReason, words: String) {
        Self::halt_because(self, reason, words);
    }
}
