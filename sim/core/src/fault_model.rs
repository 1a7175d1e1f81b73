//! The named exceptions to the rule that a run fails at each crash, and at each lack of progress.
//!
//! The table in `docs/verdicts.md` is made from this one, and summaries count the runs with each excuse.
//! Not here: the faults that are withheld ([`crate::run::atlas`]).

use crate::run::account::Counts;

macro_rules! excuses {
    ($($variant:ident = $name:literal: $reason:literal,)+) => {
        /// A reason why a run does not fail.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Excuse {
            $(#[doc = $reason] $variant,)+
        }

        impl Excuse {
            /// Each excuse with its name in summaries, and its reason.
            pub const ALL: &[(Self, &str, &str)] = &[$((Self::$variant, $name, $reason),)+];
        }
    };
}

excuses! {
    NoQuorum = "no_quorum": "Permanent faults or damaged disks left no healthy quorum, so no progress was demanded.",
    NodeOutsideQuorum = "node_outside_quorum": "They kept a node out of the healthy quorum, so it did not have to serve.",
    HaltAfterDiskFault = "halt_after_disk_fault": "A node halted, exited or aborted after its disk had failed.",
    AllowedExit = "allowed_exit": "A node exited with a code of `--may-exit`.",
    FailedShutdown = "failed_shutdown": "A node ended at an uncaught error or an abort after `Restart` had asked it to stop.",
    ClientError = "client_error": "A client program ended at an error that was no assertion.",
}

/// The excuses of one run.
#[derive(Clone, Copy, Debug, Default)]
pub struct Excuses(u128);

impl Excuses {
    /// Notes that an excuse has kept the run from failing.
    pub const fn note(&mut self, excuse: Excuse) {
        self.0 |= 1 << excuse as u8;
    }

    pub(crate) fn counts(self) -> Counts {
        let noted = Excuse::ALL.iter().filter(|(excuse, ..)| self.0 >> *excuse as u8 & 1 == 1);
        noted.map(|(_, name, _)| ((*name).to_owned(), 1)).collect()
    }
}
