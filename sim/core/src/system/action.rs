//! The parts of a fault that concern a system under test.
//!
//! The run carries out each action that needs only an arena. A system gets the others as a
//! [`SystemAction`].
//! Not here: the choice between the two (`run::phases::safety`).

use crate::run::faults::actions::{Order, RotPlace, Slip};

/// An action that the run leaves to the system. `fault` is the position of its fault in the plan.
#[derive(Clone, Copy, Debug)]
#[expect(missing_docs, reason = "the fields are those of `Action`")]
pub enum SystemAction<'a> {
    /// Send an admin request to a node, or to each leader.
    AdminRequest { fault: u32, to: Option<u64>, order: &'a Order },
    /// Make an operator error before the next start of a node.
    OperatorError { fault: u32, node: u64, error: &'a Slip },
    /// Give a node whose disk was wiped a new incarnation.
    Renew(u64),
    /// Flip bits in a place of the system's log.
    Rot(Rot),
    /// Begin or end a change of the deployment, such as an upgrade.
    Deployment { fault: u32, nodes: &'a [u64], begins: bool },
    /// Empty a disk. Only a system with [`super::System::EMPTIES_DISKS`] gets it.
    Wipe { fault: u32, node: u64 },
    /// Step the wall clock. Only a system with [`super::System::HAS_WALL_CLOCK`] gets it.
    WallClockJump { node: u64, by_ns: u64 },
}

/// Bit rot in a chosen place of a log.
#[derive(Clone, Copy, Debug)]
#[expect(missing_docs, reason = "the fields are those of `Action::Rot`")]
pub struct Rot {
    pub node: u64,
    pub fault: u32,
    pub key: u64,
    pub bits: u64,
    pub place: RotPlace,
    pub outside_atlas: bool,
}

/// An action that the run is about to carry out itself. A system may have to save or drop state
/// first.
#[derive(Clone, Copy, Debug)]
pub enum ArenaAction {
    /// The process of this node ends.
    Kill(u64),
    /// This node loses its power.
    PowerLoss(u64),
    /// The connections between these nodes are reset.
    Reset(u64, u64),
    /// Any other change of a process, link, disk or clock.
    Other,
}
