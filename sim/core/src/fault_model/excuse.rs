//! The names and reasons of all excuses. The tables of `docs/fault-model.md` are made from them.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use crate::run::account::Counts;

/// The part of a run that an excuse waives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Waives {
    /// A fault is not injected.
    Fault,
    /// Progress is demanded later, or not at all.
    Progress,
    /// A crash or a finding does not fail the run.
    Check,
}

macro_rules! excuses {
    ($($waives:ident { $($variant:ident = $name:literal: $reason:literal,)+ })+) => {
        /// An exception of the fault model.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Excuse {
            $($(#[doc = $reason] $variant,)+)+
        }

        impl Excuse {
            /// All excuses, in the order of the manual.
            pub const ALL: &[Self] = &[$($(Self::$variant,)+)+];

            /// Its name in summaries.
            pub const fn name(self) -> &'static str {
                match self { $($(Self::$variant => $name,)+)+ }
            }

            /// Its cause and its end, in the words of the manual.
            pub const fn reason(self) -> &'static str {
                match self { $($(Self::$variant => $reason,)+)+ }
            }

            /// The part of a run that it waives.
            pub const fn waives(self) -> Waives {
                match self { $($(Self::$variant)|+ => Waives::$waives,)+ }
            }
        }
    };
}

excuses! {
    Fault {
        LastIntactQuorum = "last_intact_quorum":
            "Damage, a lost folder or a drawn membership change would leave no quorum of intact \
             disks.",
        UndetectableDamage = "undetectable_damage":
            "The loss would look like a torn write: after a lying fsync, or in the last frame of a \
             log.",
        UndetectableMistake = "undetectable_mistake":
            "No member could notice this [operator error](faults.md#operator-errors).",
        LostMemory = "lost_memory":
            "Members notice an operator error by their identity files. Such an error is never \
             combined with damage of those files.",
        BusyOperator = "busy_operator":
            "The operator of a deployment does one job at a time. Other jobs wait, and no folder \
             is damaged meanwhile.",
        SeedWithoutList = "seed_without_list":
            "An empty node without addresses to join bootstraps a second cluster, unless its old \
             cluster connects first. At each fault, the operator gives it those addresses.",
        DrillOnFaultyDisk = "drill_on_faulty_disk":
            "A [drill](drills.md) injects its own faults, so it needs a disk that has had none.",
    }
    Progress {
        NoQuorum = "no_quorum":
            "Permanent faults or damaged disks leave no healthy quorum, or stop a node that the \
             bootstrap needs.",
        NodeOutsideQuorum = "node_outside_quorum":
            "A permanent fault or damage keeps a node out of the healthy quorum. Joins and changes \
             may wait for it. If only payloads are damaged, it must still repair them.",
        WitnessAhead = "witness_ahead":
            "After a membership change or a disk fault, a witness has purged entries that no \
             healthy replica has.",
        FirstRelease = "first_release":
            "A node or its leader runs release 0.1.0, which has no snapshots and repairs nobody.",
        RefusedSnapshots = "refused_snapshots":
            "The state machine refuses all snapshots, and only a snapshot repairs damage outside \
             of payloads.",
        SlowCatchUp = "slow_catch_up":
            "The time limit grows by the time to apply slow commands twice, and to send the log \
             after a membership change.",
        UnfinishedUpgrade = "unfinished_upgrade":
            "Newer commands are refused while a machine has the old program, and for 20 s after \
             the last restart.",
        OutageWithoutQuorum = "outage_without_quorum":
            "No quorum is [healthy and well linked](expectations.md#outages).",
        OutageBesideOutsider = "outage_beside_outsider":
            "A node with a fault leads or campaigns, and the quorum hears it. Without `pre_vote` \
             or `check_quorum`, any running node with a fault counts.",
        OutageDuringBacklog = "outage_during_backlog":
            "The quorum has slow commands to apply, or needs a node that catches up.",
        OutageDuringMaintenance = "outage_during_maintenance":
            "A deployment has wrong settings or a `Defect`, or is being restored or moved.",
        RecentFault = "recent_fault":
            "A handle misses a [promised time](expectations.md#checks-of-a-deployment), and a \
             fault has happened within that time.",
    }
    Check {
        HaltAfterDiskFault = "halt_after_disk_fault":
            "A node halts, exits or fails an assertion after one of its disk operations has \
             failed. This ends with its process, and for our engine after 32 successful syncs.",
        HaltAfterDamage = "halt_after_damage":
            "A node halts because its disk lacks promised data. Damaged payloads alone are no \
             reason for our engine.",
        DiskError = "disk_error":
            "A disk operation of this process went wrong, so it may leave a file behind, purge \
             more or less of its log, or lack its state.",
        DamagedDisk = "damaged_disk":
            "A node lacks data that its disk has lost. This ends when it restarts with a repaired \
             disk.",
        Impostor = "impostor":
            "A node with an older copy of its folder ignores messages and halts, until it gets \
             another folder.",
        ChangedMember = "changed_member":
            "An admin request has added, removed or renewed a member. Messages of its earlier \
             incarnation are refused, and its leader may forget its progress until it has \
             acknowledged the change.",
        SilentMember = "silent_member":
            "Faults may have kept a member silent for so long that it loses its place. This ends \
             after 8 s without faults.",
        RefusedMember = "refused_member":
            "A handle ends because its time to join is over, its program is too old, or a copy of \
             its cluster runs.",
        ClockFault = "clock_fault":
            "A handle's read by lease is stale while a clock drifts by more than 10 %, or up to \
             two election timeouts after that or a jump.",
        SpoiltVolume = "spoilt_volume":
            "A state machine takes no snapshot, and its own volume has rotted or has been full \
             since its start.",
        AllowedExit = "allowed_exit":
            "A program exits with a code of `--may-exit`, and without an uncaught error.",
        FailedShutdown = "failed_shutdown":
            "A program ends at an uncaught error or an abort after `Restart` has asked it to stop.",
        ClientError = "client_error":
            "A client program or a task ends at an error that is no assertion, even without a \
             fault. The summary names tasks and unusual errors.",
    }
}

const _: () = assert!(Excuse::ALL.len() <= u64::BITS as usize);

/// The excuses that one run has needed. Checks have only a shared reference to it, and no decision
/// depends on it.
#[derive(Debug, Default)]
pub struct Excuses(AtomicU64);

impl Clone for Excuses {
    fn clone(&self) -> Self {
        Self(self.0.load(Relaxed).into())
    }
}

impl Excuses {
    /// Returns `has_cause`, and counts the excuse if that is true.
    pub fn grant(&self, excuse: Excuse, has_cause: bool) -> bool {
        if has_cause {
            self.0.fetch_or(1 << excuse as u8, Relaxed);
        }
        has_cause
    }

    /// A count of one for each granted excuse.
    pub fn counts(&self) -> Counts {
        let granted =
            Excuse::ALL.iter().filter(|excuse| self.0.load(Relaxed) >> **excuse as u8 & 1 == 1);
        granted.map(|excuse| (excuse.name().to_owned(), 1)).collect()
    }
}
