//! Measures what an [`Outcome`](crate::run::finish::Outcome) lacks for a comparison of systems:
//! bytes, and times without a leader.

use squall_raft::observation::RoleKind;
use squall_raft::types::NodeId;

use crate::system::{Described, Gist};
use crate::world::{Observer, WorldEvent};

/// An observer for [`watch`](super::single::watch).
#[derive(Clone, Debug, Default)]
pub struct Meter {
    /// The bytes of all messages between nodes, as a network would carry them.
    pub bytes: u64,
    /// For each crash of a leader: the time until a node leads again.
    pub leaderless_ns: Vec<u64>,
    leader: Option<NodeId>,
    crashed_at_ns: Option<u64>,
}

impl<P: Described> Observer<P> for Meter {
    fn event(&mut self, at_ns: u64, _: u64, event: WorldEvent<'_, P>) {
        match event {
            WorldEvent::Sent { message, .. } => self.bytes += P::wire_bytes(message),
            WorldEvent::Killed { node, .. } | WorldEvent::PowerLost { node, .. }
                if self.leader == Some(node) =>
            {
                (self.leader, self.crashed_at_ns) = (None, Some(at_ns));
            }
            WorldEvent::Observed { node, observation }
                if matches!(P::gist(observation), Gist::Role(RoleKind::Leader, _)) =>
            {
                self.leader = Some(node);
                self.leaderless_ns
                    .extend(self.crashed_at_ns.take().map(|crashed_at_ns| at_ns - crashed_at_ns));
            }
            _ => {}
        }
    }
}
