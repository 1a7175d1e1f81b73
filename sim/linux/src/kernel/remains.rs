//! A machine between two starts of its program.
//!
//! After a kill or an exit, TCP still delivers what was written, and refuses all else. After a
//! power loss, only the attributes of files are left.

use std::collections::BTreeMap;
use std::fmt;

use squall_core::disk::mount::Note;

use super::files::Attributes;
use super::net::Network;
use super::{Kernel, NEVER, Segment};
use crate::Exit;

/// All of a machine that outlives its processes, beside its disk.
#[derive(Clone, Default)]
pub struct Remains {
    pub(super) network: Option<Network>,
    pub(super) attributes: BTreeMap<usize, Attributes>,
    pub(super) has_lost_power: bool,
    now_ns: u64,
    /// The last notes for the disk.
    pub notes: Vec<Note>,
    /// Set if those lack some stores, because there were too many.
    pub refusal: Option<Exit>,
}

impl Remains {
    /// The monotonic clock, if the machine has power. It continues across restarts.
    pub(crate) fn now_ns(&self) -> Option<u64> {
        self.network.as_ref().map(|_| self.now_ns)
    }

    /// The same after an orderly shutdown.
    pub(crate) fn switched_off(self) -> Self {
        Self { network: None, ..self }
    }

    /// Ends its connections in silence.
    pub fn lose_power(&mut self) {
        (self.network, self.has_lost_power) = (None, true);
    }

    /// Lets time pass, and perhaps takes a segment. Returns those that the machine sends.
    pub fn advance(&mut self, by_ns: u64, segment: Option<&Segment>) -> Vec<Segment> {
        self.now_ns += by_ns;
        let Some(network) = &mut self.network else { return Vec::new() };
        segment.inspect(|segment| network.receive(segment, self.now_ns));
        network.fire_timers(self.now_ns);
        std::mem::take(&mut network.outgoing)
    }

    /// The time until [`Self::advance`] has work without a segment.
    #[must_use]
    pub fn wait_ns(&self) -> Option<u64> {
        let deadline_ns = self.network.as_ref()?.deadline_ns();
        (deadline_ns < NEVER).then(|| deadline_ns.saturating_sub(self.now_ns))
    }
}

impl fmt::Debug for Remains {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Remains").finish_non_exhaustive()
    }
}

impl Kernel {
    /// Kills all processes.
    pub fn into_remains(mut self) -> Remains {
        self.collect_all_stores();
        self.network.close_all(self.now_ns);
        Remains {
            attributes: self.files.attributes(),
            network: Some(self.network),
            has_lost_power: false,
            now_ns: self.now_ns,
            notes: self.notes,
            refusal: self.files.refusal,
        }
    }
}
