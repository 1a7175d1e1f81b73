//! Calm: the time since the last fault. The times that the manual promises for handles count only
//! in it.

use super::Excuse;
use crate::plan::Plan;
use crate::scenario::{Defect, Family, What};
use crate::system::{Context, Judging as _, System};

const SECOND_NS: u64 = 1_000_000_000;

/// A join replaces a listed voter after 10 s of silence, on a clock that may be a fifth too fast.
const SILENCE_NS: u64 = 8 * SECOND_NS;

/// Returns whether a fault has disturbed the last `span_ns`. See [`Excuse::RecentFault`].
pub fn recent_fault<S: System>(cx: &Context<'_, S>, span_ns: u64) -> bool {
    recent_fault_despite(cx, span_ns, &|_, _| false)
}

/// Like [`recent_fault`], but without the faults that do no harm at the nodes which they have hit.
pub fn recent_fault_despite<S: System>(
    cx: &Context<'_, S>,
    span_ns: u64,
    is_harmless: &dyn Fn(&What, &[u64]) -> bool,
) -> bool {
    cx.excuses(Excuse::RecentFault, calm_despite(cx, is_harmless) <= span_ns)
}

/// Returns whether any clock has jumped.
pub fn has_clock_jumped<S: System>(cx: &Context<'_, S>) -> bool {
    cx.faults()
        .struck
        .iter()
        .any(|struck| matches!(cx.plan.faults[struck.fault].what, What::ClockJump { .. }))
}

/// Returns whether a fault may ever have kept a member silent for long.
pub fn may_have_been_silent<S: System>(cx: &Context<'_, S>) -> bool {
    has_clock_jumped(cx)
        || cx.faults().struck.first().is_some_and(|it| it.at_ns + SILENCE_NS <= cx.now_ns())
}

/// See [`Excuse::SilentMember`]. The operator has left the member in service for the last
/// `in_service_ns`.
pub fn silent_member<S: System>(cx: &Context<'_, S>, in_service_ns: u64) -> bool {
    cx.excuses(
        Excuse::SilentMember,
        may_have_been_silent(cx) && calm_ns(cx).min(in_service_ns) <= SILENCE_NS,
    )
}

/// The time for which no fault has disturbed anything. It stays 0 if the baseline is too rough for
/// any promise about times.
pub fn calm_ns<S: System>(cx: &Context<'_, S>) -> u64 {
    calm_despite(cx, &|_, _| false)
}

/// Like [`calm_ns`], but without the faults that do no harm at the nodes which they have hit.
pub fn calm_despite<S: System>(
    cx: &Context<'_, S>,
    is_harmless: &dyn Fn(&What, &[u64]) -> bool,
) -> u64 {
    let Plan { network, disk, engine, faults, .. } = cx.plan;
    let step_ns = network.latency.high.0
        + disk.write.high.0
        + disk.fsync.high.0
        + 10 * engine.apply_time.high.0;
    if network.loss_ppm + network.reorder_ppm + disk.slow_ppm > 0
        || step_ns > engine.election_timeout.low.0.min(SECOND_NS / 5) / 10
    {
        return 0;
    }

    let is_intact = |node: &u64| !cx.judge.sight().disks.was_damaged(*node);
    let ends = cx.faults().struck.iter().map(|struck| match &faults[struck.fault].what {
        what if what.family() == Family::Operator || is_harmless(what, &struck.nodes) => 0,
        What::CloneMachine { .. } | What::CutClients(_) => 0,
        What::Defect { kind, .. }
            if !matches!(
                kind,
                Defect::Panics | Defect::Hangs | Defect::FullVolume | Defect::RottenVolume
            ) =>
        {
            0
        }
        // A held or queued message may arrive at any time before the quiet part of the healing.
        What::Message { .. } | What::Bandwidth { .. } => {
            cx.healing().quiet_at_ns.max(struck.ends_ns)
        }
        What::BitRot { .. } | What::RotAt { .. } | What::Misdirect { .. } => {
            if struck.nodes.iter().all(is_intact) {
                cx.healing().quiet_at_ns.max(struck.ends_ns)
            } else {
                u64::MAX
            }
        }
        What::Link { latency: Some(span), .. }
        | What::Messages { latency: Some(span), .. }
        | What::SlowFsync { fsync: span, .. } => struck.ends_ns.saturating_add(span.high.0),
        _ => struck.ends_ns,
    });
    cx.now_ns().saturating_sub(ends.max().unwrap_or(0))
}
