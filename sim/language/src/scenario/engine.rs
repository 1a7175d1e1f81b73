//! The engine's settings, with their forms in a scenario, in a plan and in the engine.
//!
//! Each setting is one row of a table. Limits come from the engine's own table
//! ([`squall_raft::limit`]), and scenarios and plans share one struct for them. Not here: relations
//! between settings (`super::check`).

use serde::{Deserialize, Serialize};
use squall_raft::config::{Config, PIECE_BYTES_MAX};

use super::check::{self, BATCH_REQUESTS_MAX, PEER_MESSAGES_MAX, PRIORITY_MAX};
use super::nanos::Nanos;
use super::range::{Bound, Range, given};
use crate::plan::short::changes;

/// Draws settings by their names.
pub(crate) trait Pick {
    /// Draws a value from a range.
    fn setting<T: Bound>(&self, name: &str, range: Range<T>) -> T;

    /// Draws the distribution of a setting.
    fn spread<T: Bound>(&self, name: &str, range: Range<T>) -> Range<T>;
}

/// The form of a setting in a scenario.
trait Said {
    /// True if each value of the other one can be drawn from this one.
    fn covers(&self, other: &Self) -> bool;
}

impl<T: Bound> Said for Range<T> {
    fn covers(&self, other: &Self) -> bool {
        self.low <= other.low && other.high <= self.high
    }
}

impl<T: Said> Said for Option<T> {
    fn covers(&self, other: &Self) -> bool {
        self.as_ref().zip(other.as_ref()).is_none_or(|(one, other)| one.covers(other))
    }
}

macro_rules! settings {
    ($(
        $(#[$doc:meta])*
        $name:ident {
            said: $said:ty = $default:expr, [$($said_serde:tt)*];
            drawn: $drawn:ty, [$($drawn_serde:tt)*];
            general: $general:literal;
            draw($pick:ident, $engine:ident): $draw:expr;
            say($value:ident): $say:expr;
            set($config:ident): $set:expr;
        }
    )*) => {
        /// Timings, switches, sizes and limits of the engine in a scenario.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(deny_unknown_fields, default)]
        pub struct Engine {
            $($(#[$doc])* #[serde($($said_serde)*)] pub $name: $said,)*
            /// The priority of each node in elections. The node with the highest one campaigns
            /// first.
            pub priority: Range<u64>,
            /// Upper bounds.
            pub limits: Limits,
        }

        impl Default for Engine {
            fn default() -> Self {
                Self {
                    $($name: $default,)* priority: Range::fixed(PRIORITY_MAX),
                    limits: Limits::default()
                }
            }
        }

        /// The same settings, drawn for a cluster. Older plans lack newer settings and get the
        /// values that applied then.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(deny_unknown_fields)]
        pub struct DrawnEngine {
            $($(#[$doc])* #[serde($($drawn_serde)*)] pub $name: $drawn,)*
            /// Upper bounds.
            pub limits: DrawnLimits,
        }

        changes!(EngineChanges of DrawnEngine { $($name: $drawn,)* } and limits: LimitChanges);

        impl Engine {
            /// Each field with the values that `Anything` gives it, as they are written in a
            /// scenario.
            pub(crate) fn general() -> Vec<(&'static str, String)> {
                let settings = [$((stringify!($name), $general.to_owned()),)*];
                let priority = format!("OneOf({PRIORITY_MAX}, (0, {PRIORITY_MAX}))");
                settings.into_iter()
                    .chain([("priority", priority), ("limits", Limits::general())]).collect()
            }

            /// Draws each setting by its name.
            pub(crate) fn draw(&self, pick: &impl Pick) -> DrawnEngine {
                DrawnEngine {
                    $($name: { let ($pick, $engine) = (pick, self); $draw },)*
                    limits: self.limits.map(|name, range| pick.setting(name, *range)),
                }
            }
        }

        impl DrawnEngine {
            /// The scenario settings from which only these values can be drawn.
            pub(crate) fn said(&self) -> Engine {
                Engine {
                    $($name: { let $value = self.$name; $say },)*
                    limits: self.limits.map(|_, limit| Range::fixed(*limit)),
                    ..Engine::default()
                }
            }

            /// The names of all settings and limits.
            #[doc(hidden)]
            pub fn names() -> Vec<&'static str> {
                let limits = Limits::default().bounded().into_iter().map(|(name, ..)| name);
                [$(stringify!($name),)*].into_iter().chain(limits).collect()
            }

            /// The names of the settings and limits with a value that their defaults do not give.
            #[doc(hidden)]
            pub fn changed(&self) -> Vec<&'static str> {
                let said = self.said();
                let usual = Engine {
                    election_timeout: said.election_timeout, ..Engine::default()
                }.disk_stall();
                let usual = Engine { disk_stall: Some(usual), ..Engine::default() };
                let settings = [$((stringify!($name), usual.$name.covers(&said.$name)),)*];
                let limits = usual.limits.bounded().into_iter().zip(said.limits.bounded());
                let limits =
                    limits.map(|((name, usual, ..), (_, said, ..))| (name, usual.covers(&said)));
                settings.into_iter()
                    .chain(limits).filter(|(_, is_usual)| !is_usual).map(|(name, _)| name).collect()
            }

            /// The same settings in words, each with its value.
            pub(crate) fn changed_with_values(&self) -> Vec<String> {
                let mut values =
                    vec![$((stringify!($name), crate::plan::text::line(&self.$name)),)*];
                self.limits.map(|name, limit| values.push((name, limit.to_string())));
                let changed = self.changed();
                let words = |(name, value): (&str, String)| match &*value {
                    "true" => name.to_owned(),
                    "false" => format!("no {name}"),
                    _ => format!(
                        "{name} {}", value.replace(['"', '(', ')'], "").replace(", ", " to ")
                    ),
                };
                values.into_iter().filter(|(name, _)| changed.contains(name)).map(words).collect()
            }

            /// Writes these settings into the engine's configuration.
            #[doc(hidden)]
            pub fn set(&self, config: &mut Config) {
                $({ let ($config, $name) = (&mut *config, self.$name); $set; })*
                config.limits = self.limits.engine();
            }
        }
    };
}

settings! {
    /// The range from which a node draws each election timeout.
    election_timeout {
        said: Range<Nanos> = Range { low: Nanos::ms(150), high: Nanos::ms(300) }, [];
        drawn: Range<Nanos>, [];
        general: r#"OneOf(("150ms", "300ms"), ("150ms", "300ms"), ("200ms", "400ms"))"#;
        draw(_pick, engine): engine.election_timeout;
        say(timeout): timeout;
        set(config): {
            config.timing.election_timeout_min_ns = election_timeout.low.0;
            config.timing.election_timeout_max_ns = election_timeout.high.0;
        };
    }

    /// The time between two heartbeat rounds.
    heartbeat {
        said: Range<Nanos> = Range::fixed(Nanos::ms(50)), [];
        drawn: Nanos, [];
        general: r#"("20ms", "70ms")"#;
        draw(pick, engine): pick.setting("heartbeat", engine.heartbeat);
        say(heartbeat): Range::fixed(heartbeat);
        set(config): config.timing.heartbeat_interval_ns = heartbeat.0;
    }

    /// True if nodes ask for pre-votes before they campaign.
    pre_vote {
        said: Range<bool> = Range::fixed(true), [];
        drawn: bool, [default];
        general: "OneOf(true, true, false)";
        draw(pick, engine): pick.setting("pre_vote", engine.pre_vote);
        say(pre_vote): Range::fixed(pre_vote);
        set(config): config.elections.pre_vote = pre_vote;
    }

    /// True if a leader that hears from no quorum steps down.
    check_quorum {
        said: Range<bool> = Range::fixed(true), [];
        drawn: bool, [default];
        general: "OneOf(true, true, false)";
        draw(pick, engine): pick.setting("check_quorum", engine.check_quorum);
        say(check_quorum): Range::fixed(check_quorum);
        set(config): config.elections.check_quorum = check_quorum;
    }

    /// True if followers forward commands to their leader. It is drawn once for the cluster.
    forward_proposals {
        said: Range<bool> = Range::fixed(false), [];
        drawn: bool, [default];
        general: "(false, true)";
        draw(pick, engine): pick.setting("forward_proposals", engine.forward_proposals);
        say(forward_proposals): Range::fixed(forward_proposals);
        set(config): config.forward_proposals = forward_proposals;
    }

    /// The longest time for which a disk may have pending writes without completing any. After it,
    /// the node steps down and does not campaign. If absent, it is five times the longest election
    /// timeout.
    disk_stall {
        said: Option<Range<Nanos>> = None,
        [skip_serializing_if = "Option::is_none", with = "given"];
        drawn: Nanos, [default = "never"];
        general: r#"("400ms", "3s")"#;
        draw(pick, engine): pick.setting("disk_stall", engine.disk_stall());
        say(disk_stall): Some(Range::fixed(disk_stall));
        set(config): config.timing.disk_stall_ns = disk_stall.0;
    }

    /// The size of a log segment. The default is small, so that a run has several segments.
    segment_bytes {
        said: Range<u64> = Range { low: 32 << 10, high: 256 << 10 }, [];
        drawn: u64, [default = "one_segment"];
        general: "(2_048, 131_072)";
        draw(pick, engine): pick.setting("segment_bytes", engine.segment_bytes);
        say(segment_bytes): Range::fixed(segment_bytes);
        set(config): config.log.segment_bytes = segment_bytes;
    }

    /// True if the space of a segment is reserved when the segment is created.
    preallocate {
        said: Range<bool> = Range::fixed(true), [];
        drawn: bool, [default];
        general: "(false, true)";
        draw(pick, engine): pick.setting("preallocate", engine.preallocate);
        say(preallocate): Range::fixed(preallocate);
        set(config): config.log.preallocate = preallocate;
    }

    /// The number of reserved bytes that are zeroed at once, before small batches reach them.
    zero_ahead_bytes {
        said: Range<u64> = Range { low: 0, high: 256 << 10 }, [];
        drawn: u64, [default];
        general: "OneOf((0, 65_536), (0, 65_536), 524_288)";
        draw(pick, engine): pick.setting("zero_ahead_bytes", engine.zero_ahead_bytes);
        say(zero_ahead_bytes): Range::fixed(zero_ahead_bytes);
        set(config): config.log.zero_ahead_bytes = zero_ahead_bytes;
    }

    /// The entries between two snapshots of a node; 0 for none.
    snapshot_entries {
        said: Range<u64> = Range::fixed(0), [];
        drawn: u64, [default, skip_serializing_if = "is_nothing"];
        general: "OneOf(0, (5, 40), (20, 200))";
        draw(pick, engine): pick.setting("snapshot_entries", engine.snapshot_entries);
        say(snapshot_entries): Range::fixed(snapshot_entries);
        set(config): config.snapshots.entries = snapshot_entries;
    }

    /// The payload bytes between two snapshots, if they come before `snapshot_entries`; 0 for no
    /// such limit.
    snapshot_bytes {
        said: Range<u64> = Range::fixed(0), [];
        drawn: u64, [default, skip_serializing_if = "is_nothing"];
        general: "OneOf(0, 0, (2_000, 20_000))";
        draw(pick, engine): pick.setting("snapshot_bytes", engine.snapshot_bytes);
        say(snapshot_bytes): Range::fixed(snapshot_bytes);
        set(config): config.snapshots.bytes = snapshot_bytes;
    }

    /// The entries that stay in the log although a snapshot covers them.
    trailing_entries {
        said: Range<u64> = Range::fixed(0), [];
        drawn: u64, [default, skip_serializing_if = "is_nothing"];
        general: "(0, 100)";
        draw(pick, engine): pick.setting("trailing_entries", engine.trailing_entries);
        say(trailing_entries): Range::fixed(trailing_entries);
        set(config): config.snapshots.trailing_entries = trailing_entries;
    }

    /// The snapshots that a node keeps beside its newest one.
    older_snapshots {
        said: Range<u64> = Range::fixed(0), [];
        drawn: u64, [default, skip_serializing_if = "is_nothing"];
        general: "OneOf(0, (0, 2))";
        draw(pick, engine): pick.setting("older_snapshots", engine.older_snapshots);
        say(older_snapshots): Range::fixed(older_snapshots);
        set(config): config.snapshots.retained =
            u32::try_from(older_snapshots).unwrap_or(u32::MAX).saturating_add(1);
    }

    /// The time that a command takes. Most take the shortest, and one in 32 takes any time of the
    /// spread.
    apply_time {
        said: Range<Nanos> = Range::fixed(Nanos(0)), [];
        drawn: Range<Nanos>, [default = "no_time", skip_serializing_if = "takes_no_time"];
        general: r#"OneOf("0s", ("0s", "100ms"), ("1ms", "4ms"))"#;
        draw(pick, engine): Range {
            high: pick.spread("apply_time", engine.apply_time).high, ..engine.apply_time
        };
        say(apply_time): apply_time;
        set(config): config.apply_time_ns = (apply_time.low.0, apply_time.high.0);
    }

    /// The time after which an unused session is closed; 0 for never.
    session_expiry {
        said: Range<Nanos> = Range::fixed(Nanos(0)), [];
        drawn: Nanos, [default = "no_nanos", skip_serializing_if = "are_no_nanos"];
        general: r#"OneOf("0s", ("300ms", "3s"))"#;
        draw(pick, engine): pick.setting("session_expiry", engine.session_expiry);
        say(session_expiry): Range::fixed(session_expiry);
        set(config): config.session_expiry_ns = session_expiry.0;
    }

    /// True if clients let leaders answer reads by lease. Clocks may then differ from true time by
    /// a tenth.
    lease_reads {
        said: Range<bool> = Range::fixed(false), [];
        drawn: bool, [default, skip_serializing_if = "is_off"];
        general: "OneOf(false, false, true)";
        draw(pick, engine): pick.setting("lease_reads", engine.lease_reads);
        say(lease_reads): Range::fixed(lease_reads);
        set(config): if lease_reads { config.clock_drift_ppm = 100_000 };
    }

    /// True if clients send half of their reads to any node. Followers answer them with the help of
    /// their leader.
    follower_reads {
        said: Range<bool> = Range::fixed(false), [];
        drawn: bool, [default, skip_serializing_if = "is_off"];
        general: "(false, true)";
        draw(pick, engine): pick.setting("follower_reads", engine.follower_reads);
        say(follower_reads): Range::fixed(follower_reads);
        set(_config): { let _of_the_clients = follower_reads; };
    }

    /// True if every other client uses the driver's client of the whole cluster, where there is
    /// one.
    cluster_clients {
        said: Range<bool> = Range::fixed(true), [];
        drawn: bool, [default, skip_serializing_if = "is_off"];
        general: "OneOf(true, true, false)";
        draw(pick, engine): pick.setting("cluster_clients", engine.cluster_clients);
        say(cluster_clients): Range::fixed(cluster_clients);
        set(_config): { let _of_the_clients = cluster_clients; };
    }

    /// The maximum number of bytes that a start or a repair reads from the log at once.
    piece_bytes {
        said: Range<u64> = Range { low: 2 << 10, high: 64 << 10 }, [];
        drawn: u64, [default = "large_pieces", skip_serializing_if = "are_large_pieces"];
        general: "(512, 65_536)";
        draw(pick, engine): pick.setting("piece_bytes", engine.piece_bytes);
        say(piece_bytes): Range::fixed(piece_bytes);
        set(config): config.piece_bytes = piece_bytes;
    }

    /// The messages that wait for one peer, in each of the driver's two lanes. Further ones are
    /// dropped.
    peer_messages_max {
        said: Range<u64> = Range::fixed(PEER_MESSAGES_MAX), [];
        drawn: u64, [default = "peer_messages_max", skip_serializing_if = "are_all_peer_messages"];
        general: "OneOf(64, (2, 64))";
        draw(pick, engine): pick.setting("peer_messages_max", engine.peer_messages_max);
        say(peer_messages_max): Range::fixed(peer_messages_max);
        set(_config): { let _of_the_driver = peer_messages_max; };
    }

    /// The requests that the driver hands to its node together.
    batch_requests_max {
        said: Range<u64> = Range::fixed(BATCH_REQUESTS_MAX), [];
        drawn: u64,
        [default = "batch_requests_max", skip_serializing_if = "are_all_batch_requests"];
        general: "OneOf(256, (2, 32))";
        draw(pick, engine): pick.setting("batch_requests_max", engine.batch_requests_max);
        say(batch_requests_max): Range::fixed(batch_requests_max);
        set(_config): { let _of_the_driver = batch_requests_max; };
    }

    /// True if the driver's other limits are so low that runs reach them, and its streams take only
    /// parts of some writes.
    tight_driver {
        said: Range<bool> = Range::fixed(false), [];
        drawn: bool, [default, skip_serializing_if = "is_off"];
        general: "OneOf(false, false, true)";
        draw(pick, engine): pick.setting("tight_driver", engine.tight_driver);
        say(tight_driver): Range::fixed(tight_driver);
        set(_config): { let _of_the_driver = tight_driver; };
    }

    /// True if each state machine persists its state on a disk of its own.
    database {
        said: Range<bool> = Range::fixed(false), [];
        drawn: bool, [default, skip_serializing_if = "is_off"];
        general: "OneOf(false, false, true)";
        draw(pick, engine): pick.setting("database", engine.database);
        say(database): Range::fixed(database);
        set(_config): { let _of_the_subject = database; };
    }

    /// The states of which the state machine gives no whole snapshot. If that is all of them, it
    /// has no snapshots.
    refused_snapshots_ppm {
        said: Range<u64> = Range::fixed(0), [];
        drawn: u64, [default, skip_serializing_if = "is_nothing"];
        general: "OneOf(0, 0, 0, 0, (10_000, 300_000), 1_000_000)";
        draw(pick, engine): pick.setting("refused_snapshots_ppm", engine.refused_snapshots_ppm);
        say(refused_snapshots_ppm): Range::fixed(refused_snapshots_ppm);
        set(_config): { let _of_the_subject = refused_snapshots_ppm; };
    }

    /// True if copies of some crashed disks are damaged, repaired and revived.
    disk_drills {
        said: Range<bool> = Range::fixed(false), [];
        drawn: bool, [default, skip_serializing_if = "is_off"];
        general: "OneOf(false, false, true)";
        draw(pick, engine): pick.setting("disk_drills", engine.disk_drills);
        say(disk_drills): Range::fixed(disk_drills);
        set(_config): { let _of_the_run = disk_drills; };
    }

    /// True if clients send some reads through the log, and also ask single members for their state
    /// and their members.
    other_reads {
        said: Range<bool> = Range::fixed(false), [];
        drawn: bool, [default, skip_serializing_if = "is_off"];
        general: "(false, true)";
        draw(pick, engine): pick.setting("other_reads", engine.other_reads);
        say(other_reads): Range::fixed(other_reads);
        set(_config): { let _of_the_clients = other_reads; };
    }

    /// True if a drawn membership change also writes the address of one member into the log.
    addresses {
        said: Range<bool> = Range::fixed(false), [];
        drawn: bool, [default, skip_serializing_if = "is_off"];
        general: "(false, true)";
        draw(pick, engine): pick.setting("addresses", engine.addresses);
        say(addresses): Range::fixed(addresses);
        set(_config): { let _of_the_operators = addresses; };
    }

    /// True if drawn membership changes have a condition, and some are invalid.
    careless_operators {
        said: Range<bool> = Range::fixed(false), [];
        drawn: bool, [default, skip_serializing_if = "is_off"];
        general: "OneOf(false, false, true)";
        draw(pick, engine): pick.setting("careless_operators", engine.careless_operators);
        say(careless_operators): Range::fixed(careless_operators);
        set(_config): { let _of_the_operators = careless_operators; };
    }

    /// The voters without a state machine, which are the last nodes.
    witnesses {
        said: Range<u64> = Range::fixed(0), [];
        drawn: u64, [default, skip_serializing_if = "is_nothing"];
        general: "OneOf(0, 0, (1, 2))";
        draw(pick, engine): pick.setting("witnesses", engine.witnesses);
        say(witnesses): Range::fixed(witnesses);
        set(_config): { let _of_the_members = witnesses; };
    }

    /// The nodes that run the network format of an older release until they restart.
    older_nodes {
        said: Range<u64> = Range::fixed(0), [];
        drawn: u64, [default, skip_serializing_if = "is_nothing"];
        general: "OneOf(0, 0, (1, 2))";
        draw(pick, engine): pick.setting("older_nodes", engine.older_nodes);
        say(older_nodes): Range::fixed(older_nodes);
        set(_config): { let _of_the_driver = older_nodes; };
    }

    /// That release, counted by its network format. 0 is the first one.
    older_release {
        said: Range<u64> = Range::fixed(0), [];
        drawn: u64, [default, skip_serializing_if = "is_nothing"];
        general: "(0, 5)";
        draw(pick, engine): pick.setting("older_release", engine.older_release);
        say(older_release): Range::fixed(older_release);
        set(_config): { let _of_the_driver = older_release; };
    }

    /// The starts after which these nodes run it again; 0 for never.
    older_again {
        said: Range<u64> = Range::fixed(0), [];
        drawn: u64, [default, skip_serializing_if = "is_nothing"];
        general: "OneOf(0, 0, (2, 3))";
        draw(pick, engine): pick.setting("older_again", engine.older_again);
        say(older_again): Range::fixed(older_again);
        set(_config): { let _of_the_driver = older_again; };
    }
}

impl DrawnEngine {
    /// The names of the changed settings that only the driver has.
    #[doc(hidden)]
    pub fn changed_in_driver(&self) -> Vec<&'static str> {
        let of_driver = [
            "peer_messages_max",
            "batch_requests_max",
            "tight_driver",
            "older_nodes",
            "older_release",
            "older_again",
        ];
        self.changed().into_iter().filter(|name| of_driver.contains(name)).collect()
    }
}

impl Engine {
    /// The value of `disk_stall`, or its default.
    #[must_use]
    pub fn disk_stall(&self) -> Range<Nanos> {
        self.disk_stall
            .unwrap_or_else(|| Range::fixed(Nanos(self.election_timeout.high.0.saturating_mul(5))))
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde calls it so")]
const fn is_nothing(number: &u64) -> bool {
    *number == 0
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde calls it so")]
const fn is_off(switch: &bool) -> bool {
    !*switch
}

const fn no_nanos() -> Nanos {
    Nanos(0)
}

fn are_no_nanos(nanos: &Nanos) -> bool {
    *nanos == no_nanos()
}

const fn no_time() -> Range<Nanos> {
    Range::fixed(Nanos(0))
}

fn takes_no_time(apply_time: &Range<Nanos>) -> bool {
    *apply_time == no_time()
}

const fn peer_messages_max() -> u64 {
    PEER_MESSAGES_MAX
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde calls it so")]
const fn are_all_peer_messages(max: &u64) -> bool {
    *max == PEER_MESSAGES_MAX
}

const fn batch_requests_max() -> u64 {
    BATCH_REQUESTS_MAX
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde calls it so")]
const fn are_all_batch_requests(max: &u64) -> bool {
    *max == BATCH_REQUESTS_MAX
}

const fn large_pieces() -> u64 {
    PIECE_BYTES_MAX
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde calls it so")]
const fn are_large_pieces(bytes: &u64) -> bool {
    *bytes == PIECE_BYTES_MAX
}

const fn one_segment() -> u64 {
    check::SEGMENT_BYTES.1
}

const fn never() -> Nanos {
    check::DISK_STALL_MAX
}

macro_rules! limits {
    ($(
        $(#[$doc:meta])*
        $field:ident: $type:ty = $default:expr, $least:literal to $most:expr, off $off:expr;
        $limit:ident: $bound:literal,
    )*) => {
        /// Upper bounds on the data that a node holds or sends: ranges in a scenario, values in a
        /// plan.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[
            serde(
                deny_unknown_fields,
                default,
                bound(deserialize = "T: Deserialize<'de>, LimitsOf<T>: Default")
            )
        ]
        pub struct LimitsOf<T> {
            $($(#[$doc])* pub $field: T,)*
        }

        changes!(LimitChanges of DrawnLimits { $($field: u64,)* });

        /// The engine's defaults.
        impl Default for LimitsOf<Range<u64>> {
            fn default() -> Self {
                Self { $($field: Range::fixed($default),)* }
            }
        }

        /// No limits, because a plan without a limit is older than that limit.
        impl Default for LimitsOf<u64> {
            fn default() -> Self {
                Self { $($field: $off,)* }
            }
        }

        impl<T> LimitsOf<T> {
            /// Converts each limit. `each` also receives its name.
            pub(crate) fn map<U>(
                &self, mut each: impl FnMut(&'static str, &T) -> U
            ) -> LimitsOf<U> {
                LimitsOf { $($field: each(stringify!($field), &self.$field),)* }
            }
        }

        impl Limits {
            /// Each limit with its name, its least and its greatest valid value.
            pub(crate) fn bounded(&self) -> Vec<(&'static str, Range<u64>, u64, u64)> {
                vec![$((stringify!($field), self.$field, $least, $most),)*]
            }
        }

        impl DrawnLimits {
            /// The engine's form of these limits.
            fn engine(&self) -> squall_raft::config::Limits {
                squall_raft::config::Limits {
                    $($field: <$type>::try_from(self.$field).unwrap_or(<$type>::MAX),)*
                }
            }
        }
    };
}

squall_raft::with_limits!(limits);

/// Limits in a scenario.
pub type Limits = LimitsOf<Range<u64>>;

impl Limits {
    /// The values that `Anything` gives the limits, as they are written in a scenario. Each one is
    /// low in a part of the runs.
    fn general() -> String {
        let values = |(name, default, least, _): (&str, Range<u64>, u64, u64)| match name {
            // Each of these must be at least as large as another one, or as a client's values.
            "append_bytes_max" => format!("{name}: (200, 4_096)"),
            "command_bytes_max" => format!("{name}: (1_024, 4_096)"),
            "inflight_bytes_max" | "uncommitted_bytes_max" => {
                format!("{name}: OneOf({default}, (4_096, 16_384))")
            }
            _ if name.ends_with("_bytes_max") => {
                format!("{name}: OneOf({default}, ({least}, 65_536))")
            }
            _ => format!("{name}: OneOf({default}, {default}, ({least}, {}))", least + 15),
        };
        let limits: Vec<String> = Self::default().bounded().into_iter().map(values).collect();
        format!("({})", limits.join(", "))
    }
}

/// Limits in a plan.
pub type DrawnLimits = LimitsOf<u64>;
