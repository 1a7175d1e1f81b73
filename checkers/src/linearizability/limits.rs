//! The limits of a check, and the meter that enforces them.
//!
//! Not here: the handling of the verdict `Unknown`.
//! Read next: `search`.

use std::fmt;
use std::time::Duration;

/// The maximum number of operations on one key that may be pending at the same time. Those of
/// unknown outcome stay pending for ever.
pub const PENDING_MAX: usize = 2048;

/// The limits of a check.
///
/// # Example: at most ten seconds
///
/// The checker reads no clock of its own, because a simulation must not depend on one.
///
/// ```
/// use squall_checkers::linearizability::{Limits, Time};
/// use std::time::Duration;
///
/// # #[expect(clippy::disallowed_types, clippy::disallowed_methods)]
/// let start = std::time::Instant::now();
/// let clock = || start.elapsed();
/// let limits = Limits {
///     time: Some(Time { limit: Duration::from_secs(10), clock: &clock }), ..Limits::default()
/// };
/// # let _ = limits;
/// ```
#[derive(Debug, Clone, Copy)]
pub struct Limits<'a> {
    /// The maximum number of configurations (a state with its pending operations) that may be
    /// explored per key. An ordinary history needs a few per operation, or none.
    pub configurations: u64,
    /// The maximum memory in bytes for the search of one key, beside the history itself. It is
    /// counted, not measured: the sizes of tables, states and steps are added up at least every
    /// thousand configurations.
    pub memory_bytes: u64,
    /// The limit on time; `None` if there is none.
    pub time: Option<Time<'a>>,
}

impl Default for Limits<'_> {
    /// A million configurations and a gibibyte per key. That takes seconds at most, and is far more
    /// than a client's history needs.
    fn default() -> Self {
        Self { configurations: 1_000_000, memory_bytes: 1 << 30, time: None }
    }
}

/// A limit on time, with its clock.
#[derive(Clone, Copy)]
pub struct Time<'a> {
    /// The check gives up soon after the clock has shown this.
    pub limit: Duration,
    /// Returns the time since the check began, or since any other moment from which the limit
    /// counts. It is read at least every thousand configurations, and at every key.
    pub clock: &'a dyn Fn() -> Duration,
}

impl fmt::Debug for Time<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Time").field("limit", &self.limit).finish_non_exhaustive()
    }
}

/// The limit that was hit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Limit {
    /// [`Limits::configurations`].
    Configurations(u64),
    /// [`Limits::memory_bytes`].
    Memory(u64),
    /// [`Limits::time`].
    Time(Duration),
    /// [`PENDING_MAX`]; this many operations were pending.
    Pending(usize),
}

impl fmt::Display for Limit {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Configurations(limit) => write!(formatter, "{limit} configurations explored"),
            Self::Memory(limit) => write!(formatter, "{limit} bytes of memory used"),
            Self::Time(limit) => write!(formatter, "{limit:?} passed"),
            Self::Pending(pending) => write!(
                formatter,
                "{pending} operations pending at once, at most {PENDING_MAX} are judged"
            ),
        }
    }
}

/// The weight of the configurations between two checks of memory and time.
const EVERY: u64 = 1024;

/// Counts the configurations that a search spends.
#[derive(Debug, Clone)]
pub(super) struct Meter<'a> {
    limits: Limits<'a>,
    spent: u64,
    /// The weight of the configurations since memory and time were checked.
    unchecked: u64,
    /// The number of configurations after which the search pauses, so that another search gets its
    /// turn.
    pub pause_at: u64,
}

/// The reason why a search stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Halt {
    /// A limit was hit.
    Limit(Limit),
    /// It may be continued.
    Pause,
}

impl<'a> Meter<'a> {
    pub(super) fn new(limits: Limits<'a>) -> Self {
        Self { limits, spent: 0, unchecked: 0, pause_at: u64::MAX }
    }

    /// Returns the number of configurations so far.
    pub(super) fn spent(&self) -> u64 {
        self.spent
    }

    /// Counts one more configuration. Its `weight` is 1 among few pending operations. `bytes`
    /// returns the memory that is in use.
    pub(super) fn spend(
        &mut self,
        weight: usize,
        bytes: impl FnOnce() -> usize,
    ) -> Result<(), Halt> {
        if self.limits.configurations <= self.spent {
            return Err(Halt::Limit(Limit::Configurations(self.limits.configurations)));
        }
        if self.pause_at <= self.spent {
            return Err(Halt::Pause);
        }
        self.spent += 1;
        self.unchecked += weight as u64;
        if self.unchecked < EVERY {
            return Ok(());
        }
        self.unchecked = 0;
        self.look(bytes()).map_err(Halt::Limit)
    }

    /// Compares memory and time with their limits.
    pub(super) fn look(&self, bytes: usize) -> Result<(), Limit> {
        if self.limits.memory_bytes < bytes as u64 {
            return Err(Limit::Memory(self.limits.memory_bytes));
        }
        match self.limits.time {
            Some(time) if time.limit <= (time.clock)() => Err(Limit::Time(time.limit)),
            _ => Ok(()),
        }
    }
}
