//! The settings of a node: identity, timings and limits, and the relations that must hold between
//! them.
//!
//! Read next: `core`, which uses them.

use thiserror::Error;

pub use crate::limit::Limits;
use crate::membership::Configuration;
use crate::types::{ClusterId, NodeId, Peer};

/// A node's settings. All of them are fixed for a boot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// The cluster that the node belongs to.
    pub cluster: ClusterId,
    /// The node's identity and incarnation. The latter is 0, unless a present or former member
    /// starts with an empty folder. Then the change that
    /// [renews](crate::membership::Change::renewed) or adds it gives it another one.
    pub me: Peer,
    /// The members that the cluster starts with. A folder keeps them from its first entry on, and
    /// ignores later edits.
    pub membership: Configuration,
    /// Timings.
    pub timing: Timing,
    /// Election settings.
    pub elections: Elections,
    /// If true, a follower forwards a client's command to the leader that it knows, and answers
    /// when it has applied it.
    ///
    /// Default false. A client that is told the leader reaches it directly from then on, while
    /// every forwarded command takes one more hop. If the leader is lost, the outcome of a
    /// forwarded command is unknown instead of refused. Forwarding is useful if clients cannot
    /// reach every member. Members may differ in this setting.
    pub forward_proposals: bool,
    /// Limits.
    pub limits: Limits,
    /// The layout of the log on disk.
    pub log: Log,
    /// The schedule and the retention of snapshots.
    pub snapshots: Snapshots,
    /// If true, the node may start with a folder that holds no log. Default false: such a member
    /// has lost its log, and with it its vote, so it must not start. Set it for the first start of
    /// a new member, until that start has succeeded.
    pub initialize: bool,
    /// The time after which a session that is not used is closed. It is the log's time, which only
    /// passes while there is a leader, so no wall clock counts. 0, the default, closes sessions
    /// only for new ones (`limits.sessions_max`).
    ///
    /// Sessions begin to expire when a leader has met every member in a release that knows this
    /// setting, because the first release would keep them. No member may go back to that release
    /// afterwards.
    pub session_expiry_ns: u64,
    /// The maximum drift of this machine's clock from true time, in millionths. Only
    /// [`Request::LeaseQuery`](crate::node::request::Request::LeaseQuery) relies on it, at all
    /// members. Default 10,000, which is 1 %: clocks that are being corrected differ by at most a
    /// twentieth of it.
    ///
    /// No value covers a clock that stops, as that of a paused or migrating virtual machine may. Do
    /// not use leases there.
    pub clock_drift_ppm: u32,
    /// The maximum number of bytes that a start or a repair reads from the log at once, from
    /// [`PIECE_BYTES_MIN`] to [`PIECE_BYTES_MAX`]. Default 4 MiB, which is the maximum: a quarter
    /// of it makes a start a tenth slower, because one thread reads for another.
    pub piece_bytes: u64,
    /// The simulated duration of a command: the shortest and the longest. Default `(0, 0)`. It has
    /// no effect in a server, where each command takes the time that it needs.
    pub apply_time_ns: (u64, u64),
    /// The mutant that is active in this node, if any.
    #[cfg(feature = "mutants")]
    pub bug: Option<crate::mutants::Mutant>,
}

/// Durations on the node's own clock, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// Shortest time without a leader before a follower campaigns. Default 150 ms (paper, §9.3).
    pub election_timeout_min_ns: u64,
    /// Longest such time. Each timeout is drawn at random from this range. Default 300 ms.
    pub election_timeout_max_ns: u64,
    /// Time between two heartbeat rounds of an idle leader. Default 50 ms, a third of the shortest
    /// election timeout, so that single heartbeats may be lost.
    pub heartbeat_interval_ns: u64,
    /// Longest time for which the disk may have pending writes without completing any. After that,
    /// the node gives up its leadership and does not campaign.
    ///
    /// Default 1.5 s, five times the longest election timeout. Syncs of a busy disk occasionally
    /// take hundreds of milliseconds, and stepping down costs an election. Clients that wait for
    /// some seconds should still reach the next leader.
    pub disk_stall_ns: u64,
}

/// Election settings. Members may differ in them without harm, but each switch helps most if all
/// members have it on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Elections {
    /// If true, a node asks whether it could win an election before it raises its term (thesis,
    /// §9.6). So a node that was partitioned does not depose the leader when it returns. Default
    /// true.
    pub pre_vote: bool,
    /// If true, a leader that hears from no quorum for the longest election timeout steps down
    /// (thesis, §6.2). Default true: otherwise a leader that can send but not receive keeps its
    /// followers, commits nothing, and lets its clients wait.
    pub check_quorum: bool,
    /// Priority in elections, from 0 to [`PRIORITY_MAX`], the default. Each step below the maximum
    /// lengthens the node's election timeouts by the width of their range. If two nodes heard the
    /// leader last at the same time, the one with the higher priority campaigns first. A low
    /// priority never prevents a node from being elected. So without pre-vote, a leader that a
    /// follower's higher term has deposed campaigns once without that delay.
    pub priority: u8,
}

/// The highest priority. Four levels are enough for a preferred leader, its deputies, the other
/// members and a last resort. The longest timeout of the lowest level is less than four times that
/// of the highest.
pub const PRIORITY_MAX: u8 = 3;

/// Upper bound of all timings. A larger value was probably meant in another unit.
const HOUR_NS: u64 = 3_600_000_000_000;

/// The layout of the log on disk. It may differ between members, and between two boots of one
/// member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Log {
    /// Size of a segment in bytes. A batch that does not fit starts the next segment. Default 64
    /// MiB: old entries are removed by whole segments, and creating a segment costs three syncs.
    pub segment_bytes: u64,
    /// If true, a segment's space is reserved when the segment is created. Default true: a full
    /// disk is reported before any part of a batch is written, a sync need not write the file's
    /// length, and a truncated segment is recognised. Room for the next snapshot is reserved, too.
    pub preallocate: bool,
    /// Most bytes of reserved space that are overwritten with zeros at once, before small batches
    /// reach them; 0 turns it off. Small means at most a 128th of this size. Default 2 MiB: the
    /// first write to a reserved block makes its sync take half as long again, because the file
    /// system must record it.
    pub zero_ahead_bytes: u64,
}

/// When a node takes snapshots of its state machine, and what it keeps. Members may differ in these
/// settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Snapshots {
    /// Entries between two snapshots. The default is 0, but a handle's `Builder` sets 50,000. If
    /// `bytes` is 0 as well, snapshots are taken only on request and to replace damaged entries, so
    /// the log grows for ever without requests.
    ///
    /// Turn them on when all members run a release that knows them. A member that was away for long
    /// is then sent a snapshot, and an older release cannot read it.
    pub entries: u64,
    /// Payload bytes between two snapshots, if they come before `entries`. 0, the default, sets no
    /// such limit.
    pub bytes: u64,
    /// Entries that stay in the log although a snapshot covers them. A member that was away for a
    /// moment then needs no snapshot. Default 10,000.
    pub trailing_entries: u64,
    /// Snapshots that are kept. If the newest one is damaged, an older one helps only as long as
    /// the log reaches it, which depends on `trailing_entries`. Default 1.
    pub retained: u32,
}

impl Default for Snapshots {
    fn default() -> Self {
        Self { entries: 0, bytes: 0, trailing_entries: 10_000, retained: 1 }
    }
}

impl Snapshots {
    /// Checks the numbers.
    ///
    /// # Errors
    /// If no snapshot is retained.
    pub fn validate(&self) -> Result<(), ConfigError> {
        require(self.retained > 0, "snapshots.retained", 0, || "at least 1".into())
    }
}

/// The minimum of [`Config::piece_bytes`].
pub const PIECE_BYTES_MIN: u64 = 512;

/// The maximum of [`Config::piece_bytes`].
pub const PIECE_BYTES_MAX: u64 = 4 << 20;

/// Upper bound of [`Log::zero_ahead_bytes`]. A batch waits while the space is overwritten.
pub const ZERO_AHEAD_BYTES_MAX: u64 = 16 << 20;

/// The smallest segment: a header, a seal and two frames.
pub const SEGMENT_BYTES_MIN: u64 = 4 * 512;

impl Default for Log {
    fn default() -> Self {
        Self { segment_bytes: 64 << 20, preallocate: true, zero_ahead_bytes: 2 << 20 }
    }
}

impl Log {
    /// Checks the sizes.
    ///
    /// # Errors
    /// If `segment_bytes` is below [`SEGMENT_BYTES_MIN`] or above 1 GiB, or `zero_ahead_bytes` is
    /// above [`ZERO_AHEAD_BYTES_MAX`].
    pub fn validate(&self) -> Result<(), ConfigError> {
        require(
            (SEGMENT_BYTES_MIN..=1 << 30).contains(&self.segment_bytes),
            "log.segment_bytes",
            self.segment_bytes,
            || format!("{SEGMENT_BYTES_MIN} bytes to 1 GiB"),
        )?;
        require(
            self.zero_ahead_bytes <= ZERO_AHEAD_BYTES_MAX,
            "log.zero_ahead_bytes",
            self.zero_ahead_bytes,
            || format!("at most {ZERO_AHEAD_BYTES_MAX} bytes"),
        )
    }
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            election_timeout_min_ns: 150_000_000,
            election_timeout_max_ns: 300_000_000,
            heartbeat_interval_ns: 50_000_000,
            disk_stall_ns: 1_500_000_000,
        }
    }
}

impl Default for Elections {
    fn default() -> Self {
        Self { pre_vote: true, check_quorum: true, priority: PRIORITY_MAX }
    }
}

/// A relation between settings that does not hold.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{field}: found {found}, expected {expected}")]
pub struct ConfigError {
    /// The field, as a path.
    pub field: &'static str,
    /// Its value.
    pub found: u64,
    /// The valid values, in words.
    pub expected: String,
}

impl Config {
    /// The defaults for one member of a cluster.
    #[must_use]
    pub fn new(cluster: ClusterId, node: NodeId, membership: Configuration) -> Self {
        Self {
            cluster,
            me: Peer { node, ..Peer::default() },
            membership,
            timing: Timing::default(),
            elections: Elections::default(),
            forward_proposals: false,
            limits: Limits::default(),
            log: Log::default(),
            snapshots: Snapshots::default(),
            initialize: false,
            session_expiry_ns: 0,
            clock_drift_ppm: 10_000,
            piece_bytes: PIECE_BYTES_MAX,
            apply_time_ns: (0, 0),
            #[cfg(feature = "mutants")]
            bug: None,
        }
    }

    /// Checks every relation between the settings.
    ///
    /// # Errors
    /// If a relation does not hold. The error names the first field that breaks one.
    ///
    /// ```
    /// # use squall_raft::{config::Config, membership::Configuration, types::{ClusterId, NodeId}};
    /// let members = Configuration::of_voters([NodeId(1)]).unwrap();
    /// let mut config = Config::new(ClusterId(7), NodeId(1), members);
    /// assert!(config.validate().is_ok());
    /// config.timing.heartbeat_interval_ns = config.timing.election_timeout_min_ns;
    /// assert_eq!(config.validate().unwrap_err().field, "timing.heartbeat_interval");
    /// ```
    pub fn validate(&self) -> Result<(), ConfigError> {
        self.timing.validate()?;
        self.elections.validate()?;
        self.limits.validate()?;
        self.snapshots.validate()?;
        require(
            (PIECE_BYTES_MIN..=PIECE_BYTES_MAX).contains(&self.piece_bytes),
            "piece_bytes",
            self.piece_bytes,
            || format!("{PIECE_BYTES_MIN} to {PIECE_BYTES_MAX} bytes"),
        )?;

        let members = &self.membership;
        let witnesses =
            members.voters().iter().filter(|node| members.is_witness(**node)).count() as u64;
        require(members.can_serve(), "membership", witnesses, || {
            "witnesses to be at most half of the voters".into()
        })?;
        self.log.validate()
    }
}

fn require(
    holds: bool,
    field: &'static str,
    found: u64,
    expected: impl FnOnce() -> String,
) -> Result<(), ConfigError> {
    if holds { Ok(()) } else { Err(ConfigError { field, found, expected: expected() }) }
}

impl Timing {
    /// Checks the relations between timings.
    ///
    /// # Errors
    /// If a relation does not hold. The error names the first field that breaks one.
    pub fn validate(&self) -> Result<(), ConfigError> {
        let (min, max) = (self.election_timeout_min_ns, self.election_timeout_max_ns);
        require(self.heartbeat_interval_ns > 0, "timing.heartbeat_interval", 0, || {
            "more than 0".into()
        })?;
        require(
            self.heartbeat_interval_ns.saturating_mul(2) <= min,
            "timing.heartbeat_interval",
            self.heartbeat_interval_ns,
            || format!("at most half of the shortest election timeout, {} ns", min / 2),
        )?;
        require(max > min, "timing.election_timeout_max", max, || {
            format!("more than the minimum of {min} ns: equal timeouts split votes for ever")
        })?;
        require(max <= HOUR_NS, "timing.election_timeout_max", max, || "at most an hour".into())?;
        require(self.disk_stall_ns >= max, "timing.disk_stall", self.disk_stall_ns, || {
            format!(
                "at least the longest election timeout, {max} ns: nobody could be elected sooner"
            )
        })?;
        require(self.disk_stall_ns <= HOUR_NS, "timing.disk_stall", self.disk_stall_ns, || {
            "at most an hour".into()
        })
    }
}

impl Elections {
    /// Checks the priority.
    ///
    /// # Errors
    /// If it is above [`PRIORITY_MAX`].
    pub fn validate(&self) -> Result<(), ConfigError> {
        require(self.priority <= PRIORITY_MAX, "elections.priority", self.priority.into(), || {
            format!("at most {PRIORITY_MAX}")
        })
    }

    /// The time by which the node's priority lengthens its election timeouts, if these are drawn
    /// from a range of this width.
    #[must_use]
    pub const fn stretch_ns(&self, width_ns: u64) -> u64 {
        (PRIORITY_MAX.saturating_sub(self.priority) as u64).saturating_mul(width_ns)
    }
}

impl Limits {
    /// Checks the relations between limits.
    ///
    /// # Errors
    /// If a relation does not hold. The error names the first field that breaks one.
    pub fn validate(&self) -> Result<(), ConfigError> {
        if let Some((field, found, _)) = self.too_low() {
            return Err(ConfigError { field, found, expected: "more than 0".to_owned() });
        }
        require(
            self.command_bytes_max <= 64 << 20,
            "limits.command_bytes_max",
            self.command_bytes_max,
            || "at most 64 MiB".into(),
        )?;
        require(
            self.inflight_bytes_max >= self.append_bytes_max,
            "limits.inflight_bytes_max",
            self.inflight_bytes_max,
            || {
                format!(
                    "at least one full append, {} bytes: less would cut appends short all the time",
                    self.append_bytes_max
                )
            },
        )?;

        require(
            self.uncommitted_bytes_max >= self.command_bytes_max,
            "limits.uncommitted_bytes_max",
            self.uncommitted_bytes_max,
            || format!("at least the largest command, {} bytes", self.command_bytes_max),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config() -> Config {
        Config::new(
            ClusterId(7),
            NodeId(1),
            Configuration::of_voters([NodeId(1)]).expect("a voter"),
        )
    }

    #[track_caller]
    fn breaks(field: &str, change: impl FnOnce(&mut Config)) {
        let mut config = config();
        change(&mut config);
        assert_eq!(config.validate().expect_err(field).field, field);
    }

    #[test]
    fn the_defaults_are_valid() {
        assert_eq!(config().validate(), Ok(()));
    }

    #[test]
    fn timings_that_do_not_fit_each_other_are_refused() {
        breaks("timing.heartbeat_interval", |config| config.timing.heartbeat_interval_ns = 0);
        breaks("timing.heartbeat_interval", |config| {
            config.timing.heartbeat_interval_ns = 76_000_000
        });
        breaks("timing.election_timeout_max", |config| {
            config.timing.election_timeout_max_ns = 150_000_000
        });
        breaks("timing.disk_stall", |config| config.timing.disk_stall_ns = 299_999_999);
        breaks("timing.disk_stall", |config| config.timing.disk_stall_ns = HOUR_NS + 1);
        let mut shortest = config();
        shortest.timing.disk_stall_ns = shortest.timing.election_timeout_max_ns;
        assert_eq!(shortest.validate(), Ok(()));
    }

    #[test]
    fn limits_that_do_not_fit_each_other_are_refused() {
        breaks("limits.inflight_bytes_max", |config| {
            config.limits.inflight_bytes_max = config.limits.append_bytes_max - 1
        });
        breaks("limits.uncommitted_bytes_max", |config| {
            config.limits.uncommitted_bytes_max = config.limits.command_bytes_max - 1
        });
        breaks("limits.command_bytes_max", |config| {
            config.limits.command_bytes_max = (64 << 20) + 1
        });

        let mut smallest = config();
        smallest.limits = Limits {
            inflight_appends_max: 1,
            inflight_bytes_max: 1,
            append_bytes_max: 1,
            append_entries_max: 1,
            command_bytes_max: 1,
            uncommitted_bytes_max: 1,
            pending_reads_max: 1,
            forwards_max: 1,
            log_cache_bytes_max: 0,
            sessions_max: 1,
            session_answers_max: 1,
        };
        assert_eq!(smallest.validate(), Ok(()));
    }

    #[test]
    fn segments_have_room_for_frames_and_are_files() {
        breaks("log.segment_bytes", |config| config.log.segment_bytes = SEGMENT_BYTES_MIN - 1);
        breaks("log.segment_bytes", |config| config.log.segment_bytes = (1 << 30) + 1);
        breaks("log.zero_ahead_bytes", |config| {
            config.log.zero_ahead_bytes = ZERO_AHEAD_BYTES_MAX + 1
        });
    }

    #[test]
    fn no_limit_may_be_nothing() {
        breaks("limits.inflight_appends_max", |config| config.limits.inflight_appends_max = 0);
        breaks("limits.append_bytes_max", |config| config.limits.append_bytes_max = 0);
        breaks("membership", |config| {
            let one = Configuration::of_voters([NodeId(1)]).expect("a voter");
            let two = one.with_witness(NodeId(2)).expect("a new member");
            config.membership = two.with_witness(NodeId(3)).expect("a new member");
        });
        breaks("limits.append_entries_max", |config| config.limits.append_entries_max = 0);
        breaks("limits.command_bytes_max", |config| config.limits.command_bytes_max = 0);
        breaks("limits.pending_reads_max", |config| config.limits.pending_reads_max = 0);
        breaks("limits.forwards_max", |config| config.limits.forwards_max = 0);
        breaks("limits.sessions_max", |config| config.limits.sessions_max = 0);
        breaks("limits.session_answers_max", |config| config.limits.session_answers_max = 0);
    }
}
