//! The excuses for halts, and for the findings of checks. Each function returns whether its excuse
//! holds, and then counts it.

use squall_checkers::recoverability::GaveUp;
use squall_checkers::violation::{Property, Verdict, Violation};
use squall_raft::types::NodeId;

use super::Excuse;
use crate::clock::RATE_PPM_TRUE;
use crate::plan::Plan;
use crate::run::sight::{Sight, position};
use crate::system::{Context, Hooks, Judging as _, System, SystemKind};

/// Our engine halts at the error itself. Only the syncs that were queued beside it can still
/// complete.
const SYNCS_AFTER_ERROR_MAX: u64 = 32;

/// The drift of clocks for which leases are configured.
const LEASE_DRIFT_PPM: u32 = 100_000;

/// Judges a node that has ended itself.
pub(crate) fn halt<S: System>(
    cx: &Context<'_, S>,
    hooks: &S::Hooks,
    kind: SystemKind,
    gave_up: &GaveUp,
) -> Verdict {
    gave_up.judge()?;

    let (Sight { disks, excuses, .. }, &GaveUp { node, at_ns, ref reason, touched, intact }) =
        (cx.judge.sight(), gave_up);
    // Other systems may keep an error for as long as they like.
    let is_engine = matches!(kind, SystemKind::BareNodes | SystemKind::Handles);
    let is_recent = !is_engine
        || disks.syncs_since_error(node).is_some_and(|syncs| syncs < SYNCS_AFTER_ERROR_MAX);
    let is_excused = excuses.grant(Excuse::HaltAfterDiskFault, touched && is_recent)
        || impostor(cx.judge.sight(), node)
        || excuses.grant(Excuse::HaltAfterDamage, !intact && !hooks.can_repair(cx, NodeId(node)));
    if is_excused {
        return Ok(());
    }

    let although = if intact {
        "its disk has worked since any error"
    } else {
        "only payloads are damaged, which its peers can repair"
    };
    Err(Violation::new(
        Property::Recoverability,
        format!("node {node} gave up at {at_ns} ns ({reason}), although {although}"),
    ))
}

/// See [`Excuse::DiskError`].
pub fn disk_error(sight: &Sight, node: u64) -> bool {
    sight.excuses.grant(Excuse::DiskError, sight.disks.went_wrong(node))
}

/// See [`Excuse::DamagedDisk`].
pub fn damaged_disk(sight: &Sight, node: u64) -> bool {
    sight.excuses.grant(Excuse::DamagedDisk, sight.disks.was_damaged(node))
}

/// Either [`damaged_disk`] or [`disk_error`].
pub fn faulty_disk(sight: &Sight, node: u64) -> bool {
    damaged_disk(sight, node) || disk_error(sight, node)
}

/// See [`Excuse::Impostor`].
pub fn impostor(sight: &Sight, node: u64) -> bool {
    sight.excuses.grant(Excuse::Impostor, sight.disks.is_impostor(node))
}

/// See [`Excuse::ChangedMember`].
pub fn changed_member(sight: &Sight, node: u64) -> bool {
    sight.excuses.grant(Excuse::ChangedMember, sight.changed_members.contains(&node))
}

/// The clocks of a run, as far as leases rely on them. See [`Excuse::ClockFault`].
#[derive(Clone, Debug)]
pub struct Leases {
    drift_ppm: u32,
    /// A lease that began during a fault has ended after this time, also on a slow clock.
    span_ns: u64,
    /// By node: the time from which its leases are sound.
    sound_from_ns: Vec<u64>,
}

impl Leases {
    /// All clocks are true.
    pub fn new(plan: &Plan) -> Self {
        Self {
            drift_ppm: if plan.engine.lease_reads { LEASE_DRIFT_PPM } else { 0 },
            span_ns: plan.engine.election_timeout.high.0.saturating_mul(2),
            sound_from_ns: (0..plan.nodes).map(|_| 0).collect(),
        }
    }

    /// Notes the new rate of a clock.
    pub fn rate_set(&mut self, now_ns: u64, node: u64, rate_ppm: u32) {
        let Some(from_ns) = self.sound_from_ns.get_mut(position(node)) else { return };
        let drifts = rate_ppm.abs_diff(RATE_PPM_TRUE) > self.drift_ppm;
        *from_ns =
            if drifts { u64::MAX } else { now_ns.saturating_add(self.span_ns).min(*from_ns) };
    }

    /// Notes the jump of a clock.
    pub fn jumped(&mut self, now_ns: u64, node: u64) {
        let Some(from_ns) = self.sound_from_ns.get_mut(position(node)) else { return };
        *from_ns = now_ns.saturating_add(self.span_ns).max(*from_ns);
    }

    /// Returns whether all leases have been sound since a time.
    pub fn are_sound_since(&self, since_ns: u64) -> bool {
        self.sound_from_ns.iter().all(|from_ns| *from_ns <= since_ns)
    }
}
