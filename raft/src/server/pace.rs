//! Fits a client's times to a slow cluster. It learns the election timeout from handshakes, and
//! measures how long responses take.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use crate::scale::{BASE_NS, MS, Scale};

/// A longest election timeout that suits a latency is this many times as long.
const LATENCIES_PER_TIMEOUT: u64 = 4;

/// A slower response counts as this slow. It has more likely waited for the end of an outage.
const LATENCY_MAX_NS: u64 = 4_000 * MS;

/// The scale for a cluster that has never responded. A dial with TLS then has time for three round
/// trips of 2 s.
const UNKNOWN: Scale = Scale(8 * BASE_NS);

/// A client's knowledge of how slow its cluster is.
#[derive(Debug, Default)]
pub struct Pace {
    /// The longest election timeout of any member; 0 until one is known.
    timeout_ns: AtomicU64,
    /// A moving average over handshakes and commits. Whole milliseconds spare a quick cluster most
    /// stores.
    latency_ms: AtomicU64,
}

impl Pace {
    /// A default time limit, grown with the cluster's election timeout.
    #[must_use]
    pub fn limit(&self, default: Duration) -> Duration {
        self.of_limits().time(default)
    }

    pub(super) fn known(scale: Scale) -> Self {
        Self { timeout_ns: scale.0.max(BASE_NS).into(), ..Self::default() }
    }

    /// Notes the election timeout that a handshake has told, and its round trip.
    pub(super) fn note_handshake(&self, timeout_ns: Option<u64>, took_ns: u64) {
        let is_first =
            self.timeout_ns.fetch_max(timeout_ns.unwrap_or(0).max(BASE_NS), Relaxed) == 0;
        if is_first {
            self.latency_ms.store(took_ns.min(LATENCY_MAX_NS) / MS, Relaxed);
        }
        self.note_latency(took_ns);
    }

    pub(super) fn note_latency(&self, took_ns: u64) {
        let before_ms = self.latency_ms.load(Relaxed);
        let after_ms = before_ms.midpoint(took_ns.min(LATENCY_MAX_NS) / MS);
        if after_ms != before_ms {
            self.latency_ms.store(after_ms, Relaxed);
        }
    }

    pub(super) fn latency_ns(&self) -> u64 {
        self.latency_ms.load(Relaxed) * MS
    }

    /// The scale of limits that a caller sees. It depends on settings alone.
    pub(super) fn of_limits(&self) -> Scale {
        Scale(self.timeout_ns.load(Relaxed).max(BASE_NS))
    }

    /// The scale of attempts, which are repeated when their time is over.
    pub(super) fn of_attempts(&self) -> Scale {
        self.of_limits().max(Scale(self.latency_ns() * LATENCIES_PER_TIMEOUT))
    }

    /// The scale after a dial has timed out. If no member has ever responded, they may all be far
    /// away.
    pub(super) fn after_timeout(&self) -> Scale {
        if self.timeout_ns.load(Relaxed) == 0 { UNKNOWN } else { self.of_attempts() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latency_stretches_attempts_while_it_lasts_and_limits_never() {
        let pace = Pace::default();
        assert_eq!((pace.of_attempts(), pace.after_timeout()), (Scale(BASE_NS), UNKNOWN));
        pace.note_handshake(None, 700 * MS);
        assert_eq!((pace.after_timeout(), pace.of_limits()), (Scale(2_800 * MS), Scale(BASE_NS)));
        (0..2).for_each(|_| pace.note_latency(MS));
        assert_eq!(pace.of_attempts(), Scale(BASE_NS));
    }
}
