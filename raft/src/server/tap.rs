//! A view of everything that goes into a node and comes out of it, for metrics, traces and
//! checkers.
//!
//! A tap sees each input before the node handles it, and each effect before it is carried out. It
//! runs under the node's lock, so it sees them in their only order. It also learns when the driver
//! closes a silent connection. It must be quick and cannot change anything. Production uses
//! [`Tracing`], which hands observations to `tracing`.
//!
//! Not here: the meaning of observations ([`crate::observation`]).

use super::halted::Halted;
use crate::applier::StateMachine;
use crate::node::Node;
use crate::observation::Audience;
use crate::process::{Effect, Input};
use crate::types::{ClusterId, LocalTime, NodeId};

/// An observer of a node's inputs and effects.
pub trait Tap<S: StateMachine>: Send + 'static {
    /// Called before a handle boots its node. Copies of a restored folder differ only in their
    /// origin.
    #[doc(hidden)]
    fn launched(&mut self, _cluster: ClusterId, _id: NodeId, _origin: Option<u64>) {}

    /// Called before the node handles an input.
    fn input(&mut self, now: LocalTime, input: &Input<Node<S>>) {
        let _ = (now, input);
    }

    /// Called before an effect is carried out.
    fn effect(&mut self, now: LocalTime, effect: &Effect<Node<S>>) {
        let _ = (now, effect);
    }

    /// Called before the node learns that an operation of its log store has ended. The effects
    /// follow.
    fn stored(&mut self, now: LocalTime) {
        let _ = now;
    }

    /// Called before the node learns that commands were applied. The effects follow.
    fn applied(&mut self, now: LocalTime) {
        let _ = now;
    }

    /// Called when the effects of an input have been carried out.
    fn settled(&mut self, now: LocalTime, node: &Node<S>) {
        let _ = (now, node);
    }

    /// Called when the node has halted.
    fn halted(&mut self, halted: &Halted) {
        let _ = halted;
    }

    /// Called when the connection to a member is closed because nothing has come over it for
    /// `silent_ns`.
    fn silence(&mut self, now: LocalTime, peer: NodeId, silent_ns: u64) {
        let _ = (now, peer, silent_ns);
    }

    /// Called when the connection of a client is closed because nothing has come over it for
    /// `silent_ns`.
    fn silence_of_client(&mut self, now: LocalTime, silent_ns: u64) {
        let _ = (now, silent_ns);
    }
}

/// Ignores everything.
impl<S: StateMachine> Tap<S> for () {}

/// Passes every observation to `tracing`, with the target `squall`. Observations that each request
/// causes have the level `trace`, the others `debug`.
///
/// The server logs messages for operators itself, without this tap.
#[derive(Clone, Copy, Debug)]
pub struct Tracing {
    /// The node that makes the observations.
    pub node: NodeId,
}

impl<S: StateMachine> Tap<S> for Tracing {
    fn effect(&mut self, now: LocalTime, effect: &Effect<Node<S>>) {
        let Effect::Observe(observation) = effect else { return };
        if observation.audience() == Audience::Requests {
            tracing::trace!(target: "squall", node = self.node.0, local_ns = now.0, ?observation);
        } else {
            tracing::debug!(target: "squall", node = self.node.0, local_ns = now.0, ?observation);
        }
    }
}
