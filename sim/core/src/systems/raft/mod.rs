//! The checks and marks that hold for any Raft. They see only the neutral observations of
//! [`squall_checkers::raft`].
//!
//! Not here: the promises of our engine ([`super::engine`]).

mod logs;
mod own_terms;

use squall_checkers::raft::{Observation, RaftChecker, Role};
use squall_checkers::violation::Violation;
use squall_raft::observation::RoleKind;

use self::logs::Logs;
use self::own_terms::OwnTerms;
use crate::plan::{Ends, Plan};
use crate::run::sight::Sight;
use crate::scenario::What;
use crate::system::{At, Check, checks};

checks! {
    /// The rules of the paper.
    RaftChecks judge &Observation, knowing () {
        raft: RaftChecker,
        own_terms: OwnTerms,
    }
}

impl Check<&Observation, ()> for RaftChecker {
    #[inline(always)] // As `RaftChecker::observe`.
    fn judge(&mut self, at: At, seen: &Observation, (): &()) -> Option<Box<Violation>> {
        self.observe(at.event, at.ns, seen).err()
    }
}

/// Follows the nodes of a Raft cluster.
#[derive(Clone, Debug)]
pub struct AnyRaft {
    pub checks: RaftChecks,
    pub logs: Logs,
}

impl AnyRaft {
    /// `has_disks` is true if the observations tell what each disk has promised.
    pub fn new(nodes: u64, has_disks: bool) -> Self {
        let checker = RaftChecker::new(&Vec::from_iter(1..=nodes));
        let raft = if has_disks { checker } else { checker.without_disks() };
        Self {
            checks: RaftChecks { raft, own_terms: OwnTerms::new(nodes) },
            logs: Logs::new(nodes),
        }
    }

    /// Judges an observation and counts its marks, if checks are on.
    // The caller knows the kind of the observation, so a single arm of each check remains.
    #[inline(always)]
    pub fn see(&mut self, at: At, seen: &Observation, sight: &mut Sight) {
        if sight.watch.checks && sight.violation.is_none() {
            self.logs.see(seen, sight);
            sight.found(self.checks.judge(at, seen, &()));
        }
    }
}

pub const fn role_of(role: RoleKind) -> Role {
    match role {
        // A pre-candidate has made no promise and has not raised its term. To the checkers it is a
        // follower.
        RoleKind::Follower | RoleKind::PreCandidate => Role::Follower,
        RoleKind::Candidate => Role::Candidate,
        RoleKind::Leader => Role::Leader,
    }
}

/// Lets permanent faults end with the safety phase, unless they keep nodes down. Raft itself
/// promises no progress beside a node that is only half there. Returns whether the plan had such a
/// fault.
pub fn end_partial_faults(plan: &mut Plan) -> bool {
    let partial = plan
        .faults
        .iter_mut()
        .filter(|fault| !matches!(fault.what, What::Kill(_) | What::PowerLoss(_)));
    partial
        .filter(|fault| fault.ends == Ends::Never)
        .map(|fault| fault.ends = Ends::WithPhase)
        .count()
        > 0
}
