//! Capabilities of arenas: the faults and the weather that they can produce.
//!
//! Not every arena has all capabilities. For example, a stream cannot lose a single message. Each
//! fault names the capabilities that it uses, and each mark those that it depends on. Not here: the
//! capabilities of each arena (`ArenaKind`).

use std::collections::BTreeSet;

use super::fault::When;
use super::schema::{Fault, Scenario};

macro_rules! capabilities {
    ($($variant:ident = $name:literal: $doc:literal,)+) => {
        /// A kind of fault or weather that a plan may use.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum Capability {
            $(#[doc = $doc] $variant,)+
        }

        impl Capability {
            /// All capabilities.
            pub const ALL: [Self; [$($name),+].len()] = [$(Self::$variant,)+];

            /// Its name in summaries. If a kind of fault uses only this capability, the two have
            /// the same name.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Self::$variant => $name,)+ }
            }
        }
    };
}

capabilities! {
    Kill = "kill": "A process that dies and is restarted.",
    PowerLoss = "power_loss": "A machine that loses power and unsynced writes.",
    Pause = "pause": "A process that is paused.",
    Suspend = "suspend": "A machine whose clock stands still while it is suspended.",
    Cut = "cut": "A link that is cut in both directions.",
    OneWayCut = "one_way": "A link that is cut in one direction.",
    Reset = "reset": "A connection that is reset.",
    Latency = "latency": "A separate latency for each link.",
    Loss = "loss": "Single messages that are lost.",
    Duplication = "duplication": "Messages that arrive twice.",
    Reordering = "reordering": "Messages that overtake earlier ones.",
    MessageKinds = "messages": "Messages of single kinds that are lost or late.",
    Bandwidth = "bandwidth": "A link that passes a limited number of bytes per second.",
    Garble = "garble": "Messages whose bytes are changed on the way.",
    DiskLatency = "slow_fsync": "A separate latency for each disk.",
    DiskStall = "stall_disk": "A disk that completes nothing for a while.",
    DiskErrors = "disk_errors": "Disk operations that fail.",
    FullDisk = "full_disk": "A disk without free space.",
    LyingFsync = "lying_fsync": "A disk whose syncs lie.",
    BitRot = "bit_rot": "Bits that flip on a disk.",
    RotAt = "rot_at": "Bits that flip in a chosen place of a log.",
    Misdirection = "misdirect": "Disk operations that hit a wrong place.",
    Wipe = "wipe_disk": "A disk that loses all its files.",
    Renewal = "renew": "A member that comes back with an empty disk and a new incarnation.",
    DiskReordering = "reorder_disk": "A disk that completes operations in another order.",
    DiskOps = "disk_op": "Single disk operations as triggers.",
    ClockOffset = "clock_offset": "A clock that starts ahead of others.",
    ClockRate = "clock_rate": "A clock that runs at another rate.",
    ClockJump = "clock_jump": "A clock that jumps.",
    Campaign = "campaign": "An operator who tells nodes to campaign.",
    HandOver = "hand_over": "An operator who tells leaders to transfer leadership.",
    Members = "members": "An operator who changes the members.",
    Snapshot = "snapshot": "An operator who tells nodes to take a snapshot.",
    Slip = "slip": "A node that starts with another folder or other settings than it had.",
    QuietHealing = "quiet_healing": "Clients that leave when the faults end.",
    Deployment = "deployment": "Machines that run handles, and their operator.",
}

impl Scenario {
    /// The capabilities that its faults, its network and its clocks use.
    #[must_use]
    pub fn asks_for(&self) -> BTreeSet<Capability> {
        self.asks_where(&[])
    }

    /// Returns whether it has the fault `Deploy`.
    #[doc(hidden)]
    #[must_use]
    pub fn has_handles(&self) -> bool {
        self.faults.iter().any(|fault| fault.what.is_of_deployment())
    }

    /// As [`Self::asks_for`], in an arena that lacks some capabilities. Faults whose trigger is
    /// impossible there use none.
    #[must_use]
    pub fn asks_where(&self, cannot: &[Capability]) -> BTreeSet<Capability> {
        let network = &self.network;
        let weather = [
            (network.loss_ppm.high > 0, Capability::Loss),
            (network.duplicate_ppm.high > 0, Capability::Duplication),
            (network.reorder_ppm.high > 0, Capability::Reordering),
            (!self.clocks.is_empty(), Capability::ClockRate),
            (
                self.faults.iter().any(|fault| matches!(fault.when, When::DiskOp { .. })),
                Capability::DiskOps,
            ),
        ];

        let weather =
            weather.into_iter().filter_map(|(asked, capability)| asked.then_some(capability));
        let begins = |fault: &&Fault| {
            !matches!(fault.when, When::DiskOp { .. }) || !cannot.contains(&Capability::DiskOps)
        };
        self.faults
            .iter()
            .filter(begins)
            .flat_map(|fault| fault.what.asks_for())
            .chain(weather)
            .collect()
    }
}
