//! The words and rules that only the faults of a deployment need. Not here: their rows ([`What`]).

use serde::{Deserialize, Serialize};

use super::What;
use crate::scenario::capability::Capability;
use crate::scenario::lists;
use crate::scenario::path::{Path, Problems};
use crate::scenario::vocabulary::Vocabulary;

/// The addresses that the machines of a deployment give to `Builder::join`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Join {
    /// One list with the address of each machine.
    #[default]
    List,
    /// One list with a name for each machine. Order and spelling differ.
    Names,
    /// The address of one machine. That one has no list.
    Seed,
    /// One name with the addresses of all machines.
    Name,
    /// The address of a load balancer.
    Balancer,
}

/// A defect of a machine's program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Defect {
    /// `Machine::tend` panics.
    Tend,
    /// Each command panics.
    Panics,
    /// Commands and reads block.
    Hangs,
    /// Commands leave another state, and give the right answers.
    Diverges,
    /// Commands leave a state that cannot be decoded.
    Unreadable,
    /// Its certificate expires soon.
    Certificate,
    /// The volume of a state machine with files has room for at most 4 KiB more.
    FullVolume,
    /// Up to 512 adjacent bytes of one file on that volume change, once and for ever.
    RottenVolume,
}

/// A fault of a scenario or of a plan.
pub(crate) struct Timed<'a> {
    pub what: &'a What,
    /// True if it happens exactly once, at time 0.
    pub is_first: bool,
    pub is_permanent: bool,
}

impl What {
    /// [`Self::Deploy`] without any setting.
    #[must_use]
    pub fn deploy() -> Self {
        lists::parse("", "Deploy()").expect("each field has a default")
    }

    /// True if it is [`Self::Deploy`], or needs that.
    #[must_use]
    pub fn is_of_deployment(&self) -> bool {
        // `Anything` would collect the capabilities of all general faults.
        !matches!(self, Self::Anything(_)) && self.asks_for() == [Capability::Deployment]
    }
}

/// Checks that the faults of a deployment have exactly one `Deploy`.
pub(crate) fn check(problems: &mut Problems, faults: &[Timed<'_>]) {
    let deploy = faults.iter().position(|fault| matches!(fault.what, What::Deploy { .. }));
    for (n, fault) in faults.iter().enumerate().filter(|(_, fault)| fault.what.is_of_deployment()) {
        let (path, kind) = (Path::new().field("faults").item(n).field("what"), fault.what.kind());
        if matches!(fault.what, What::Deploy { .. }) {
            problems.require(deploy == Some(n), &path, "a second Deploy", "one for the whole run");
            let expected =
                "`when: At(\"0s\")` without `every` and `chance_ppm`; `stagger` delays the starts";
            problems.require(
                fault.is_first,
                &path,
                "a Deploy that may come later, or not at all",
                expected,
            );
        }

        let instead = if matches!(fault.what, What::Restart(_)) {
            "`Kill(..)` with `lasts`, or "
        } else {
            ""
        };
        let expected = format!(
            "{instead}also the fault (when: At(\"0s\"), what: Deploy()), which starts handles"
        );
        let is_deployed =
            deploy.is_some() || Vocabulary::installed().is_some_and(|own| own.has_programs);
        problems.require(
            is_deployed,
            &path,
            format!("a fault of the kind {kind} among bare nodes"),
            expected,
        );
        problems.require(
            !fault.is_permanent,
            &path,
            format!("a permanent fault of the kind {kind}"),
            "one that ends",
        );
    }
}
