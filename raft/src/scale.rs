//! Fits default times to a slow cluster.
//!
//! The constants of the node and the driver suit a longest election timeout of up to one second.
//! Above it, they all grow in proportion. Leases and the limits that a user has set never pass
//! through here.

use crate::config::Timing;

pub const MS: u64 = 1_000_000;

/// The longest election timeout that the constants suit.
pub const BASE_NS: u64 = 1_000 * MS;

/// A longest election timeout in nanoseconds, as a factor for default times.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Scale(pub u64);

impl Scale {
    pub const fn of(timing: &Timing) -> Self {
        Self(timing.election_timeout_max_ns)
    }

    /// The value for a handshake; `None` if no time grows.
    pub fn to_announce(self) -> Option<u64> {
        (self.0 > BASE_NS).then_some(self.0)
    }

    pub fn ns(self, default_ns: u64) -> u64 {
        self.to_announce().map_or(default_ns, |timeout_ns| {
            (default_ns / MS).saturating_mul(timeout_ns / (BASE_NS / MS))
        })
    }

    #[cfg(feature = "driver")]
    pub fn time(self, default: core::time::Duration) -> core::time::Duration {
        u64::try_from(default.as_nanos())
            .map_or(default, |default_ns| core::time::Duration::from_nanos(self.ns(default_ns)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_grow_in_proportion_and_never_shrink() {
        let grown = [0, 300 * MS, BASE_NS, 2_500 * MS, u64::MAX]
            .map(|timeout_ns| Scale(timeout_ns).ns(2_000 * MS));
        assert_eq!(grown, [2_000 * MS, 2_000 * MS, 2_000 * MS, 5_000 * MS, u64::MAX]);
    }
}
