//! Released names that nothing here uses any more. Each says what to use instead.
//!
//! They are found where they always were. Not here: the former words of scenario files, records and
//! flags, which their readers know.

use std::fmt;

use squall_raft::observation::Observation;

use crate::run::cluster::Cluster;

/// The former name of [`crate::run::faults::actions`].
#[deprecated(note = "moved to `run::faults::actions`")]
pub mod orders {
    pub use crate::run::faults::actions::{Action, Alarm, AlarmKind, Outputs as Orders};
}

/// The former name of the outcome of a fault.
#[deprecated(note = "renamed to `FaultOutcome`")]
pub type Dealt = crate::disk::FaultOutcome;

/// The former name of what a disk operation suffers.
#[deprecated(note = "renamed to `DiskAnomaly`")]
pub type Touch = crate::disk::DiskAnomaly;

/// The former name of what a client does.
#[deprecated(note = "renamed to `ClientAction`")]
pub type Wish<R = squall_raft::node::request::Request> = crate::run::clients::ClientAction<R>;

/// The former name of what clients share.
#[deprecated(note = "renamed to `ClientContext`")]
pub type Desk<'a, S> = crate::run::clients::ClientContext<'a, S>;

/// An observation in words.
#[deprecated(note = "`Observation` has a `Display` of its own")]
#[derive(Debug)]
pub struct Reported<'a>(pub &'a Observation);

#[expect(deprecated, reason = "it stays for those who use it")]
impl fmt::Display for Reported<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Cluster {
    /// A node reported something about itself.
    #[deprecated(note = "`came_up`, `set_term` and `set_role` say what changed")]
    pub fn observe(&mut self, node: u64, observation: &Observation) {
        if let Observation::Recovered { term, .. } = *observation {
            self.came_up(node, term.0);
        }
        if let Observation::TermAdopted { term } | Observation::RoleChanged { term, .. } =
            *observation
        {
            self.set_term(node, term.0);
        }
        if let Observation::RoleChanged { role, .. } = *observation {
            self.set_role(node, role);
        }
    }
}
