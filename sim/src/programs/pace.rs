//! Fits a plan to its system. Scenarios are written for a server that starts at once, and survives
//! crashes.

use squall_entropy::v1::mix;

use crate::plan::{Ends, Plan, When};
use crate::scenario::{Nanos, What};

/// One seed in this many has no warm-up, and so tests the first start.
const COLD_ONE_IN: u64 = 8;

/// Another seed may need one more election and a client's timeout before its first success.
const MARGIN: Nanos = Nanos::ms(1_500);

/// Stretches the times of a plan, and lets its faults wait until the system works. A plan that
/// would get too long stays as it is.
pub(super) fn fit(plan: &mut Plan, percent: u64, first_success_ns: Option<u64>) {
    let is_cold = mix(plan.seed, plan.content_hash(), 0, 0, 2).is_multiple_of(COLD_ONE_IN);
    let scaled = |Nanos(ns): Nanos| ns.saturating_mul(percent).div_ceil(100);
    let warm_up_ns = first_success_ns.filter(|_| !is_cold).map_or(0, |ns| ns + scaled(MARGIN));

    let mut fitted = plan.clone();
    fitted.safety.0 = warm_up_ns + scaled(plan.safety);
    for fault in &mut fitted.faults {
        let (When::At(begin) | When::On { after: begin, .. } | When::DiskOp { after: begin, .. }) =
            &mut fault.when;
        begin.0 = warm_up_ns + scaled(*begin);
        match &mut fault.ends {
            Ends::After(span) => span.0 = scaled(*span),
            Ends::At(end) => end.0 = warm_up_ns + scaled(*end),
            Ends::WithPhase | Ends::Never => {}
        }
    }
    if fitted.validate().is_ok() {
        *plan = fitted;
    }
}

/// Pauses the nodes that a plan would crash, and restarts none.
pub(super) fn spare_memory(plan: &mut Plan) {
    plan.faults.retain(|fault| {
        !matches!(fault.what, What::Restart(_)) && !matches!(fault.when, When::DiskOp { .. })
    });
    for fault in &mut plan.faults {
        if let What::Kill(who) | What::PowerLoss(who) = &fault.what {
            fault.what = What::Pause(who.clone());
        }
    }
}
