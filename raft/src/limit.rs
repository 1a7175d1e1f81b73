//! The table of limits, and how often each was hit since the boot. The counts show operators what
//! holds a node back.
//!
//! A limit that rejects requests is counted for each request. A limit that delays something is
//! counted each time the delay begins, so a pipeline that stays full counts once.
//! Not here: the relations between limits ([`crate::config::Limits::validate`]).

use std::fmt;

/// Passes the table of limits to a macro.
///
/// A row has a description, the field with type and default, the valid range, the value that bounds
/// nothing, and the effect of the limit. [`Limits`](crate::config::Limits), [`Limit`] and the
/// settings of simulated runs are made from it.
#[doc(hidden)]
#[macro_export]
macro_rules! with_limits {
    ($make:ident) => {
        $make! {
            /// Appends in flight to one follower. Default 256.
            inflight_appends_max: u32 = 256, 1 to 1 << 20, off 1 << 20;
            InflightAppends: "A follower is sent nothing more until it has acknowledged an append.",

            /// Payload bytes in flight to one follower. No append is sent once they are reached, so
            /// at most one append exceeds them. Default 16 MiB: a round trip of 10 ms at 10 Gbit/s,
            /// and far less than 256 appends of full size would keep in memory for a follower that
            /// hangs.
            inflight_bytes_max: u64 = 16 << 20, 1 to 1 << 30, off 1 << 30;
            InflightBytes: "The same for bytes.",

            /// Payload bytes in one append, unless a single entry is larger. Default 1 MiB.
            append_bytes_max: u64 = 1 << 20, 1 to 1 << 30, off 1 << 30;
            AppendBytes: "An append was cut short: its entries are too large.",

            /// Entries in one append. Default 1,024.
            append_entries_max: u32 = 1_024, 1 to 1 << 20, off 1 << 20;
            AppendEntries: "An append was cut short: its entries are too many.",

            /// Payload bytes of one command. Default 1 MiB.
            command_bytes_max: u64 = 1 << 20, 1 to 64 << 20, off 64 << 20;
            CommandBytes: "A command was turned away: it is too large.",

            /// Payload bytes that a leader holds uncommitted or not applied before it answers
            /// *busy*. Default 64 MiB.
            uncommitted_bytes_max: u64 = 64 << 20, 1 to 1 << 30, off 1 << 30;
            UncommittedBytes:
                "A command was turned away: too much is not committed or not applied yet.",

            /// Reads that wait for a round before a leader answers *busy*. Default 4,096.
            pending_reads_max: u32 = 4_096, 1 to 1 << 20, off 1 << 20;
            PendingReads: "A read was turned away: too many wait.",

            /// Commands that a follower has passed on and not seen applied; those beyond are
            /// refused with the leader's name. Default 1,024.
            forwards_max: u32 = 1_024, 1 to 1 << 20, off 1;
            Forwards: "A command was not passed on: too many were, and are not settled.",

            /// Client sessions; the one that was used least recently is evicted. Default 4,096.
            sessions_max: u32 = 4_096, 1 to 1 << 20, off 1 << 20;
            Sessions: "A session gave way to a new one.",

            /// Cached answers of one session before its oldest is evicted. Default 128.
            session_answers_max: u32 = 128, 1 to 1 << 20, off 1 << 20;
            SessionAnswers: "A cached answer gave way to a new one of its session.",

            /// Durable payload bytes of the log that stay in memory. Older ones are read back from
            /// the disk when they are needed, and a quarter of the cache is for those. Default 64
            /// MiB: enough for a follower that was away for some seconds.
            log_cache_bytes_max: u64 = 64 << 20, 0 to 1 << 30, off 1 << 30;
            LogCacheBytes: "Payloads of the log were let go, to be read back when they are needed.",
        }
    };
}

macro_rules! limits {
    ($(
        $(#[$doc:meta])*
        $field:ident: $type:ty = $default:expr, $least:literal to $most:expr, off $off:expr;
        $limit:ident: $bound:literal,
    )*) => {
        /// A limit of [`crate::config::Limits`].
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        // As wide as the words beside it, for the reason given at `message::Body`.
        #[repr(u64)]
        pub enum Limit {
            $(#[doc = $bound] $limit,)*
        }

        impl Limit {
            /// All of them, in the order of the guide.
            pub const ALL: [Self; [$($bound),*].len()] = [$(Self::$limit,)*];

            /// The name of its field.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Self::$limit => stringify!($field),)* }
            }
        }

        /// Upper bounds on what a node holds or sends.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub struct Limits {
            $($(#[$doc])* pub $field: $type,)*
        }

        impl Default for Limits {
            fn default() -> Self {
                Self { $($field: $default,)* }
            }
        }

        impl Limits {
            /// The first limit that is below its least value, as a path, with both.
            pub(crate) fn too_low(&self) -> Option<(&'static str, u64, u64)> {
                let all =
                    [$((concat!("limits.", stringify!($field)), u64::from(self.$field), $least),)*];
                all.into_iter().find(|(_, found, least)| found < least)
            }
        }
    };
}

with_limits!(limits);

const LIMITS: usize = Limit::ALL.len();

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// How often each limit was hit.
///
/// ```
/// use squall_raft::limit::{Bound, Limit};
///
/// let mut bound = Bound::default();
/// assert!(bound.note(Limit::PendingReads), "it begins to bind");
/// assert!(!bound.note(Limit::PendingReads), "it still does");
/// bound.release(Limit::PendingReads);
/// assert!(bound.note(Limit::PendingReads));
/// assert_eq!(bound.count(Limit::PendingReads), 3);
/// ```
#[derive(Clone, Copy, Debug, Default)]
pub struct Bound {
    counts: [u64; LIMITS],
    /// The limits that are reached now, as one bit each.
    binding: u64,
}

/// Counts decide nothing, so whoever compares what counts, as `Core: Eq` does, sees no difference.
impl PartialEq for Bound {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Bound {}

impl Bound {
    /// Counts a hit of a limit. Returns true for the first hit since the last release.
    pub fn note(&mut self, limit: Limit) -> bool {
        self.counts[limit as usize] += 1;
        let before = self.binding;
        self.binding |= 1 << limit as u64;
        self.binding != before
    }

    /// Notes that a limit is no longer reached.
    #[inline]
    pub const fn release(&mut self, limit: Limit) {
        self.binding &= !(1 << limit as u64);
    }

    /// How often a limit was hit.
    #[must_use]
    pub const fn count(&self, limit: Limit) -> u64 {
        self.counts[limit as usize]
    }

    /// Every limit with its count.
    pub fn counts(&self) -> impl Iterator<Item = (Limit, u64)> + '_ {
        Limit::ALL.into_iter().map(|limit| (limit, self.count(limit)))
    }

    /// The counts of both.
    #[must_use]
    pub fn and(mut self, other: &Self) -> Self {
        for (count, more) in self.counts.iter_mut().zip(other.counts) {
            *count += more;
        }
        self.binding |= other.binding;
        self
    }
}
