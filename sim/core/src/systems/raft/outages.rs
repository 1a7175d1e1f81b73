//! The terms on which any Raft must serve while faults happen. Not here: the judges, which each system has for itself.

use crate::plan::{Network, Plan};

/// The least bound of a scenario that states none, in longest election timeouts T. A leader that cannot serve steps down within
/// 2 T, stickiness ends within T, and the lowest priority waits 3 T longer. The rest is for elections that fail by chance.
const ELECTION_TIMEOUTS: u64 = 15;

/// The most messages per million that a healthy link loses, and the most that it holds back.
const MISHAPS_PPM_MAX: u32 = 50_000;

/// The longest outage in a scenario that states no bound.
pub fn usual_bound_ns(plan: &Plan) -> u64 {
    ELECTION_TIMEOUTS.max(plan.settle_election_timeouts / 3).saturating_mul(plan.engine.election_timeout.high.0)
}

/// Returns whether most elections succeed in this weather. A vote must take far less time than the timeouts differ.
pub fn allows_elections(plan: &Plan, weather: &Network) -> bool {
    let (timeout, disk) = (plan.engine.election_timeout, plan.disk);
    let vote_ns = weather.latency.high.0.saturating_add(disk.fsync.high.0).saturating_add(disk.write.high.0).saturating_mul(2);
    let is_fast = vote_ns <= timeout.low.0.min(timeout.high.0 - timeout.low.0) / 2;
    let has_fast_disks = disk.slow_ppm == 0 || disk.slow_ppm <= MISHAPS_PPM_MAX && disk.slow.high <= timeout.high;
    is_fast && has_fast_disks && weather.loss_ppm.max(weather.reorder_ppm) <= MISHAPS_PPM_MAX
}
