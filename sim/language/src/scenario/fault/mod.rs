//! The vocabulary of faults: effects, triggers and targets. Scenarios and plans share it.
//!
//! One row of the table ([`What`]) contains all properties of a kind of fault, except its effect.
//! Not here: the resolution of targets and the effects of faults (`squall_core::run::faults`).
//! Read next: [`super::schema`], which contains faults.

mod columns;
mod cut;
pub(crate) mod deployment;
mod disk;
mod fields;
mod general;
mod life;
mod message_kind;
mod mishap;
mod target;
mod when;

use serde::{Deserialize, Serialize};

pub use self::cut::Cut;
pub use self::deployment::{Defect, Join};
pub use self::disk::{DiskFailure, OpKind};
#[doc(hidden)]
pub use self::fields::Fields;
pub use self::message_kind::MessageKind;
#[doc(hidden)]
pub use self::message_kind::check_kinds;
pub(crate) use self::message_kind::expected_kind;
pub use self::mishap::Mishap;
pub use self::target::Target;
pub use self::when::{Event, When};
use super::capability::Capability;
use super::check::{LATENCY_MAX, MILLION, NODES_MAX, OFFSET_MAX, RATE_PPM, SAFETY_MAX};
use super::nanos::Nanos;
use super::range::{Range, given};
use crate::plan::short::is_default;

/// The part of the system that a fault hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    /// Processes and machines.
    Process,
    /// Links and connections.
    Network,
    /// The speed of a disk.
    DiskSpeed,
    /// The content and the operations of a disk. The disk itself reports the outcome of such a
    /// fault.
    Storage,
    /// Clocks.
    Clock,
    /// Admin requests.
    Operator,
}

/// The requests that a healed cluster does not get.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Quiet {
    /// Only the clients that never write continue.
    NoWrites,
    /// No client continues.
    NoRequests,
}

life::faults_with_life! {
    /// The process dies and is restarted at the end. Its writes survive in the page cache.
    Kill(Target) = ["kill"] in Process {
        Self::Kill(who) => {
            kind: "kill",
            is_instant: false,
            is_in_atlas: false,
            asks_for: [Capability::Kill],
            general: ["Kill(Met)", "Kill([Met, Any])"],
            fields(v): v.target(None, who),
        }
    }

    /// The machine loses power. A drawn part of the unsynced writes survives.
    PowerLoss(Target) = ["power_loss"] in Process {
        Self::PowerLoss(who) => {
            kind: "power_loss",
            is_instant: false,
            is_in_atlas: false,
            asks_for: [Capability::PowerLoss],
            general: ["PowerLoss(Met)", "PowerLoss(Met)", "PowerLoss(All)"],
            fields(v): v.target(None, who),
        }
    }

    /// The process is paused, but its clock runs on.
    Pause(Target) = ["pause"] in Process {
        Self::Pause(who) => {
            kind: "pause",
            is_instant: false,
            is_in_atlas: false,
            asks_for: [Capability::Pause],
            general: ["Pause(Met)"],
            fields(v): v.target(None, who),
        }
    }

    /// The machine is suspended: its process is paused, and its clock stands still.
    Suspend(Target) = ["suspend"] in Process {
        Self::Suspend(who) => {
            kind: "suspend",
            is_instant: false,
            is_in_atlas: false,
            asks_for: [Capability::Suspend],
            general: ["Suspend(Met)"],
            fields(v): v.target(None, who),
        }
    }

    /// The process is slow: it is paused again and again. The target is resolved only once.
    Slow {
        /// The node.
        who: Target,
        /// The duration of each pause, drawn each time.
        stops: Range<Nanos>,
        /// The time between two pauses, drawn each time.
        runs: Range<Nanos>,
    } = ["slow"] in Process {
        Self::Slow { who, stops, runs } => {
            kind: "slow",
            is_instant: false,
            is_in_atlas: false,
            asks_for: [Capability::Pause],
            general: [
                r#"Slow(who: Met, stops: ("1ms", "60ms"), runs: ("1ms", "20ms"))"#,
                r#"Slow(who: All, stops: ("1ms", "10ms"), runs: ("1ms", "5ms"))"#,
            ],
            fields(v): {
                v.target(Some("who"), who);
                v.spread("stops", stops, (Nanos(1_000), SAFETY_MAX));
                v.spread("runs", runs, (Nanos(1_000), SAFETY_MAX));
            },
        }
    }

    /// Links are cut.
    Cut(Cut) = ["isolate", "split", "groups", "one_way"] in Network {
        Self::Cut(cut) => {
            kind: cut.kind(),
            is_instant: false,
            is_in_atlas: false,
            asks_for: [cut.asks_for()],
            general: [
                "Cut(Isolate(Met))",
                "Cut(Split(with: Met, size: (1, 2)))",
                "Cut(Groups([[1], [2]]))",
                "Cut(OneWay(from: Met, to: Others))",
                "Cut(OneWay(from: Others, to: Met))",
            ],
            fields(v): v.cut(None, cut),
        }
    }

    /// Links are cut and restored again and again. The target is resolved only once.
    Flap {
        /// The links that are cut.
        cut: Cut,
        /// The duration of each cut, drawn each time.
        down: Range<Nanos>,
        /// The time between two cuts, drawn each time.
        up: Range<Nanos>,
    } = ["flap"] in Network {
        Self::Flap { cut, down, up } => {
            kind: "flap",
            is_instant: false,
            is_in_atlas: false,
            asks_for: [cut.asks_for()],
            general: [r#"Flap(cut: Isolate(Met), down: ("20ms", "400ms"), up: ("20ms", "400ms"))"#],
            fields(v): {
                v.cut(Some("cut"), cut);
                v.spread("down", down, (Nanos::ms(1), SAFETY_MAX));
                v.spread("up", up, (Nanos::ms(1), SAFETY_MAX));
            },
        }
    }

    /// Links get other conditions. Absent fields change nothing.
    Link {
        /// The senders.
        from: Target,
        /// The receivers.
        to: Target,
        /// The latency of each message.
        #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
        latency: Option<Range<Nanos>>,
        /// Lost messages per million.
        #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
        loss_ppm: Option<Range<u32>>,
        /// Duplicated messages per million.
        #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
        duplicate_ppm: Option<Range<u32>>,
        /// Messages per million that are held back, so that later ones overtake them.
        #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
        reorder_ppm: Option<Range<u32>>,
    } = ["link"] in Network {
        Self::Link { from, to, latency, loss_ppm, duplicate_ppm, reorder_ppm } => {
            kind: "link",
            is_instant: false,
            is_in_atlas: false,
            asks_for: {
                let asked = [
                    latency.map(|_| Capability::Latency),
                    loss_ppm.map(|_| Capability::Loss),
                    duplicate_ppm.map(|_| Capability::Duplication),
                    reorder_ppm.map(|_| Capability::Reordering),
                ];
                asked.into_iter().flatten().collect::<Vec<_>>()
            },
            general: [
                r#"Link(from: Others, to: Met, latency: ("10ms", "200ms"))"#,
                "Link(from: All, to: All, loss_ppm: (0, 300_000), duplicate_ppm: (0, 300_000), \
                 reorder_ppm: (0, 300_000))",
            ],
            fields(v): {
                v.ends(from, to);
                if let Some(latency) = latency {
                    v.spread("latency", latency, (Nanos(0), LATENCY_MAX));
                }
                let mut changes = latency.is_some();
                for (name, rate) in [
                    ("loss_ppm", loss_ppm),
                    ("duplicate_ppm", duplicate_ppm),
                    ("reorder_ppm", reorder_ppm)
                ] {
                    if let Some(rate) = rate {
                        v.value(name, rate, (0, MILLION));
                        changes = true;
                    }
                }
                v.rule(
                    changes,
                    "weather that changes nothing",
                    "a latency or a rate, such as loss_ppm: 100_000"
                );
            },
        }
    }

    /// Messages of some kinds get other conditions. Other messages may overtake them.
    Messages {
        /// The senders.
        from: Target,
        /// The receivers.
        to: Target,
        /// The kinds of messages. If empty, one or two are drawn for each occurrence.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        kinds: Vec<MessageKind>,
        /// The latency of each of these messages.
        #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
        latency: Option<Range<Nanos>>,
        /// Lost messages per million of these.
        #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
        loss_ppm: Option<Range<u32>>,
    } = ["messages"] in Network {
        Self::Messages { from, to, kinds, latency, loss_ppm } => {
            kind: "messages",
            is_instant: false,
            is_in_atlas: false,
            asks_for: [Capability::MessageKinds],
            general: [
                r#"Messages(from: Others, to: Met, loss_ppm: (0, 1_000_000), latency: ("1ms", "600ms"))"#,
                r#"Messages(from: All, to: All, loss_ppm: (0, 500_000), latency: ("1ms", "300ms"))"#,
            ],
            fields(v): {
                v.ends(from, to);
                v.messages("kinds", kinds);
                let changes = latency.is_some() || loss_ppm.is_some();
                if let Some(latency) = latency {
                    v.spread("latency", latency, (Nanos(0), LATENCY_MAX));
                }
                if let Some(loss_ppm) = loss_ppm {
                    v.value("loss_ppm", loss_ppm, (0, MILLION));
                }
                v.rule(
                    changes,
                    "weather that changes nothing",
                    "a latency or a rate, such as loss_ppm: 900_000"
                );
            },
        }
    }

    /// Links pass payloads one after the other, at a limited rate.
    Bandwidth {
        /// The senders.
        from: Target,
        /// The receivers.
        to: Target,
        /// The rate of each link.
        bytes_per_second: Range<u64>,
    } = ["bandwidth"] in Network {
        Self::Bandwidth { from, to, bytes_per_second } => {
            kind: "bandwidth",
            is_instant: false,
            is_in_atlas: false,
            asks_for: [Capability::Bandwidth],
            general: [
                "Bandwidth(from: Leader, to: Others, bytes_per_second: (5_000, 100_000))",
                "Bandwidth(from: Others, to: Met, bytes_per_second: (5_000, 100_000))",
            ],
            fields(v): {
                v.ends(from, to);
                v.value("bytes_per_second", bytes_per_second, (1_000, 1 << 30));
            },
        }
    }

    /// Bytes of messages are changed on the way. The receiver notices it, and closes the
    /// connection.
    Garble {
        /// The senders.
        from: Target,
        /// The receivers.
        to: Target,
        /// Changed messages per million.
        ppm: Range<u32>,
    } = ["garble"] in Network {
        Self::Garble { from, to, ppm } => {
            kind: "garble",
            is_instant: false,
            is_in_atlas: false,
            asks_for: [Capability::Garble],
            general: ["Garble(from: Met, to: Others, ppm: (1_000, 50_000))"],
            fields(v): {
                v.ends(from, to);
                v.value("ppm", ppm, (1, MILLION));
            },
        }
    }

    /// The connections between the two ends are reset, once. Messages in flight are lost in both
    /// directions.
    Reset {
        /// One end.
        from: Target,
        /// The other end.
        to: Target,
    } = ["reset"] in Network {
        Self::Reset { from, to } => {
            kind: "reset",
            is_instant: true,
            is_in_atlas: false,
            asks_for: [Capability::Reset],
            general: ["Reset(from: Met, to: Others)"],
            fields(v): v.ends(from, to),
        }
    }

    /// Syncs of a disk take another time.
    SlowFsync {
        /// The owner of the disk.
        who: Target,
        /// The duration of each sync.
        fsync: Range<Nanos>,
    } = ["slow_fsync"] in DiskSpeed {
        Self::SlowFsync { who, fsync } => {
            kind: "slow_fsync",
            is_instant: false,
            is_in_atlas: false,
            asks_for: [Capability::DiskLatency],
            general: [r#"SlowFsync(who: Met, fsync: ("5ms", "400ms"))"#],
            fields(v): {
                v.target(Some("who"), who);
                v.spread("fsync", fsync, (Nanos(0), LATENCY_MAX));
            },
        }
    }

    /// A disk completes no operation until the fault ends.
    StallDisk(Target) = ["stall_disk"] in DiskSpeed {
        Self::StallDisk(who) => {
            kind: "stall_disk",
            is_instant: false,
            is_in_atlas: false,
            asks_for: [Capability::DiskStall],
            general: ["StallDisk(Met)"],
            fields(v): v.target(None, who),
        }
    }

    /// Disk operations fail. A part of a failed write may be in the page cache. A failed sync marks
    /// unwritten data clean, so that no later sync makes it durable.
    DiskErrors {
        /// The owner of the disk.
        who: Target,
        /// The kinds of operations that fail; all if empty.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        on: Vec<OpKind>,
        /// The error that they return.
        #[serde(default)]
        error: DiskFailure,
        /// The number of operations that fail; all if absent.
        #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
        times: Option<Range<u64>>,
    } = ["disk_errors"] in Storage {
        Self::DiskErrors { who, on, error, times } => {
            kind: "disk_errors",
            is_instant: false,
            is_in_atlas: true,
            asks_for: [Capability::DiskErrors],
            general: [
                "DiskErrors(who: Met, times: (1, 4))",
                "DiskErrors(who: Met, on: [Sync], error: NoSpace, times: (1, 3))",
                "DiskErrors(who: Met, on: [Read], times: (1, 3))",
            ],
            fields(v): {
                v.target(Some("who"), who);
                v.kinds("on", on);
                if let Some(times) = times {
                    v.value("times", times, (1, 1_000_000));
                }
            },
        }
    }

    /// A disk has little space left.
    FullDisk {
        /// The owner of the disk.
        who: Target,
        /// The number of bytes by which its files may still grow.
        free: Range<u64>,
    } = ["full_disk"] in Storage {
        Self::FullDisk { who, free } => {
            kind: "full_disk",
            is_instant: false,
            is_in_atlas: false,
            asks_for: [Capability::FullDisk],
            general: ["FullDisk(who: Met, free: (0, 16_384))"],
            fields(v): {
                v.target(Some("who"), who);
                v.value("free", free, (0, 1 << 30));
            },
        }
    }

    /// Syncs of a disk return Ok, but make nothing durable.
    LyingFsync(Target) = ["lying_fsync"] in Storage {
        Self::LyingFsync(who) => {
            kind: "lying_fsync",
            is_instant: false,
            is_in_atlas: true,
            asks_for: [Capability::LyingFsync],
            general: ["LyingFsync(Met)"],
            fields(v): v.target(None, who),
        }
    }

    /// Bits on a disk flip, once.
    BitRot {
        /// The owner of the disk.
        who: Target,
        /// The number of bits.
        bits: Range<u64>,
        /// The part of each file's data in which bits may flip.
        #[serde(default = "whole")]
        within_ppm: Range<u32>,
    } = ["bit_rot"] in Storage {
        Self::BitRot { who, bits, within_ppm } => {
            kind: "bit_rot",
            is_instant: true,
            is_in_atlas: true,
            asks_for: [Capability::BitRot],
            general: ["BitRot(who: Met, bits: (1, 8))"],
            fields(v): {
                v.target(Some("who"), who);
                v.value("bits", bits, (1, 1_000));
                v.part("within_ppm", *within_ppm);
            },
        }
    }

    /// Bits in a chosen segment or entry of the log flip, once.
    RotAt {
        /// The owner of the disk.
        who: Target,
        /// The number of bits.
        bits: Range<u64>,
        /// The segment, counted from the newest one, which is 1.
        #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
        segment: Option<Range<u64>>,
        /// The index of the entry whose payload is hit.
        #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
        entry: Option<Range<u64>>,
    } = ["rot_at"] in Storage {
        Self::RotAt { who, bits, segment, entry } => {
            kind: "rot_at",
            is_instant: true,
            is_in_atlas: true,
            asks_for: [Capability::RotAt],
            general: [
                "RotAt(who: Met, bits: (1, 4), segment: (1, 2))",
                "RotAt(who: Met, bits: 1, entry: (1, 300))"
            ],
            fields(v): {
                v.target(Some("who"), who);
                v.value("bits", bits, (1, 1_000));
                let is_one = segment.is_some() != entry.is_some();
                for (name, place) in [("segment", segment), ("entry", entry)] {
                    if let Some(place) = place {
                        v.value(name, place, (1, 1_000_000));
                    }
                }
                v.rule(
                    is_one,
                    "no single place",
                    "either a segment or an entry, such as entry: (5, 50)"
                );
            },
        }
    }

    /// The next operations of a disk hit a wrong place of the file, or another file.
    Misdirect {
        /// The owner of the disk.
        who: Target,
        /// The number of reads.
        #[serde(default)]
        reads: Range<u64>,
        /// The number of writes.
        #[serde(default)]
        writes: Range<u64>,
    } = ["misdirect"] in Storage {
        Self::Misdirect { who, reads, writes } => {
            kind: "misdirect",
            is_instant: false,
            is_in_atlas: true,
            asks_for: [Capability::Misdirection],
            general: ["Misdirect(who: Met, reads: (1, 3))", "Misdirect(who: Met, writes: (1, 2))"],
            fields(v): {
                v.target(Some("who"), who);
                let some = reads.high > 0 || writes.high > 0;
                v.value("reads", reads, (0, 1_000));
                v.value("writes", writes, (0, 1_000));
                v.rule(
                    some,
                    "operations of which none goes astray",
                    "reads or writes, such as writes: 1"
                );
            },
        }
    }

    /// The machine loses power and all its files. At the end it is restarted, and the node must
    /// notice the loss.
    WipeDisk(Target) = ["wipe_disk"] in Storage {
        Self::WipeDisk(who) => {
            kind: "wipe_disk",
            is_instant: false,
            is_in_atlas: true,
            asks_for: [Capability::Wipe],
            general: ["WipeDisk(Met)"],
            fields(v): v.target(None, who),
        }
    }

    /// The machine loses power and all its files, and gets a new disk. Its operator gives it a new
    /// incarnation, and starts it again when the others know.
    Renew(Target) = ["renew"] in Storage {
        Self::Renew(who) => {
            kind: "renew",
            is_instant: false,
            is_in_atlas: true,
            asks_for: [Capability::Renewal],
            general: ["Renew(Met)"],
            fields(v): v.target(None, who),
        }
    }

    /// A disk completes independent operations in any order.
    ReorderDisk(Target) = ["reorder_disk"] in Storage {
        Self::ReorderDisk(who) => {
            kind: "reorder_disk",
            is_instant: false,
            is_in_atlas: false,
            asks_for: [Capability::DiskReordering],
            general: ["ReorderDisk(Met)", "ReorderDisk(All)"],
            fields(v): v.target(None, who),
        }
    }

    /// A clock runs at another rate.
    ClockRate {
        /// The owner of the clock.
        who: Target,
        /// The rate; 1,000,000 is true time.
        rate_ppm: Range<u32>,
    } = ["clock_rate"] in Clock {
        Self::ClockRate { who, rate_ppm } => {
            kind: "clock_rate",
            is_instant: false,
            is_in_atlas: false,
            asks_for: [Capability::ClockRate],
            general: ["ClockRate(who: Met, rate_ppm: (800_000, 1_200_000))"],
            fields(v): {
                v.target(Some("who"), who);
                v.value("rate_ppm", rate_ppm, RATE_PPM);
            },
        }
    }

    /// A clock jumps forward, once.
    ClockJump {
        /// The owner of the clock.
        who: Target,
        /// The length of the jump.
        by: Range<Nanos>,
    } = ["clock_jump"] in Clock {
        Self::ClockJump { who, by } => {
            kind: "clock_jump",
            is_instant: true,
            is_in_atlas: false,
            asks_for: [Capability::ClockJump],
            general: [r#"ClockJump(who: Met, by: ("10ms", "2s"))"#],
            fields(v): {
                v.target(Some("who"), who);
                v.value("by", by, (Nanos(1), OFFSET_MAX));
            },
        }
    }

    /// An operator asks the leader to transfer leadership to the node, once. If the node leads, any
    /// other member may take over.
    HandOver(Target) = ["hand_over"] in Operator {
        Self::HandOver(to) => {
            kind: "hand_over",
            is_instant: true,
            is_in_atlas: false,
            asks_for: [Capability::HandOver],
            general: ["HandOver(Met)"],
            fields(v): v.target(None, to),
        }
    }

    /// An operator changes the roles of nodes, once: each one gets a vote, only the log, or
    /// neither. Half of several nodes stay.
    Members(Target) = ["members"] in Operator {
        Self::Members(who) => {
            kind: "members",
            is_instant: true,
            is_in_atlas: false,
            asks_for: [Capability::Members],
            general: ["Members(Met)", "Members(All)"],
            fields(v): v.target(None, who),
        }
    }

    /// An operator gives nodes certain roles, once. `All` means all nodes that the other fields do
    /// not name.
    Change {
        /// It gets a vote.
        #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
        voter: Option<Target>,
        /// It gets only the log.
        #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
        learner: Option<Target>,
        /// It is no longer a member.
        #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
        without: Option<Target>,
    } = ["change"] in Operator {
        Self::Change { voter, learner, without } => {
            kind: "change",
            is_instant: true,
            is_in_atlas: false,
            asks_for: [Capability::Members],
            general: [
                "Change(voter: All)",
                "Change(voter: All, learner: Met)",
                "Change(without: Met)",
                "Change(voter: Met, learner: All)",
                "Change(voter: [Met, Any], without: All)",
            ],
            fields(v): {
                let all = [&*voter, &*learner, &*without]
                    .into_iter().filter(|who| **who == Some(Target::All)).count();
                v.rule(all <= 1, "All in two places", "one place for each node");
                let changes = voter.is_some() || learner.is_some() || without.is_some();
                for (name, who) in [("voter", voter), ("learner", learner), ("without", without)] {
                    if let Some(who) = who {
                        v.target(Some(name), who);
                    }
                }
                v.rule(
                    changes, "a change of nothing", "a node and its place, such as voter: Node(4)"
                );
            },
        }
    }

    /// An operator tells the node to take a snapshot, once.
    Snapshot(Target) = ["snapshot"] in Operator {
        Self::Snapshot(who) => {
            kind: "snapshot",
            is_instant: true,
            is_in_atlas: false,
            asks_for: [Capability::Snapshot],
            general: ["Snapshot(Met)"],
            fields(v): v.target(None, who),
        }
    }

    /// An operator tells the node to campaign, once.
    Campaign(Target) = ["campaign"] in Operator {
        Self::Campaign(who) => {
            kind: "campaign",
            is_instant: true,
            is_in_atlas: false,
            asks_for: [Capability::Campaign],
            general: ["Campaign(Met)"],
            fields(v): v.target(None, who),
        }
    }

    /// An operator sends an admin request to a certain node, once. Without this, each node that
    /// leads gets it.
    Ask {
        /// The node that gets the admin request.
        who: Target,
        /// The admin request: `HandOver`, `Members` or `Change`.
        order: Box<What>,
    } = ["ask"] in Operator {
        Self::Ask { who, order } => {
            kind: "ask",
            is_instant: true,
            is_in_atlas: false,
            asks_for: order.asks_for(),
            general: ["Ask(who: Met, order: HandOver(Any))", "Ask(who: Met, order: Members(Any))"],
            fields(v): {
                v.target(Some("who"), who);
                v.order("order", order);
            },
        }
    }

    /// The machine loses power, and its drive loses the last batch of the log, though a sync had
    /// promised it.
    LoseTail(Target) = ["lose_tail"] in Storage {
        Self::LoseTail(who) => {
            kind: "lose_tail",
            is_instant: false,
            is_in_atlas: true,
            asks_for: [Capability::Slip],
            general: ["LoseTail(Met)"],
            fields(v): v.target(None, who),
        }
    }

    /// The machine is switched off. At the end it starts with an older copy of its folder.
    RestoreBackup {
        /// The owner of the folder.
        who: Target,
        /// The age of the copy when the fault begins.
        age: Range<Nanos>,
    } = ["restore_backup"] in Storage {
        Self::RestoreBackup { who, age } => {
            kind: "restore_backup",
            is_instant: false,
            is_in_atlas: true,
            asks_for: [Capability::Slip],
            general: [r#"RestoreBackup(who: Met, age: ("300ms", "2s"))"#],
            fields(v): {
                v.target(Some("who"), who);
                v.value("age", age, (Nanos(0), SAFETY_MAX));
            },
        }
    }

    /// The machine is switched off. At the end it starts as the same member, with an empty folder
    /// and `initialize`.
    Reinitialize(Target) = ["reinitialize"] in Storage {
        Self::Reinitialize(who) => {
            kind: "reinitialize",
            is_instant: false,
            is_in_atlas: true,
            asks_for: [Capability::Slip],
            general: ["Reinitialize(Met)"],
            fields(v): v.target(None, who),
        }
    }

    /// A clone runs in place of the machine. At the end the original is back, with the folder that
    /// it had.
    CloneMachine {
        /// The original.
        who: Target,
        /// The time since the clone was made.
        #[serde(default)]
        age: Range<Nanos>,
    } = ["clone_machine"] in Storage {
        Self::CloneMachine { who, age } => {
            kind: "clone_machine",
            is_instant: false,
            is_in_atlas: true,
            asks_for: [Capability::Slip],
            general: ["CloneMachine(who: Met)", r#"CloneMachine(who: Met, age: ("500ms", "2s"))"#],
            fields(v): {
                v.target(Some("who"), who);
                v.value("age", age, (Nanos(0), SAFETY_MAX));
            },
        }
    }

    /// The process dies. At the end it is restarted with settings that name other first members.
    FirstMembers {
        /// The node whose settings are edited.
        who: Target,
        /// The voters that they name.
        voters: Target,
    } = ["first_members"] in Storage {
        Self::FirstMembers { who, voters } => {
            kind: "first_members",
            is_instant: false,
            is_in_atlas: true,
            asks_for: [Capability::Slip],
            general: [
                "FirstMembers(who: Met, voters: [Met, Any])", "FirstMembers(who: Met, voters: Met)"
            ],
            fields(v): {
                v.target(Some("who"), who);
                v.target(Some("voters"), voters);
            },
        }
    }

    /// A single message on each of some links is lost, late or repeated.
    Message {
        /// The senders.
        from: Target,
        /// The receivers.
        to: Target,
        /// The kind of the message, as traces name it; any kind if absent.
        #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
        kind: Option<String>,
        /// The number of such messages that pass first.
        #[serde(default, skip_serializing_if = "is_default")]
        skip: Range<u64>,
        /// Its fate.
        fate: Mishap,
    } = ["message"] in Network {
        Self::Message { from, to, kind, skip, fate } => {
            kind: "message",
            is_instant: true,
            is_in_atlas: false,
            asks_for: [fate.asks_for()],
            general: [
                r#"Message(from: Met, to: Others, skip: (0, 3), fate: Late(("100ms", "3s")))"#,
                r#"Message(from: Others, to: Met, skip: (0, 3), fate: Twice(("100ms", "3s")))"#,
            ],
            fields(v): {
                v.ends(from, to);
                v.value("skip", skip, (0, 1_000_000));
                if let Mishap::Late(delay) | Mishap::Twice(delay) = fate {
                    v.value("fate", delay, (Nanos(0), LATENCY_MAX));
                }
            },
        }
    }

    /// Clients leave at the end of the safety phase. The healed cluster must bring its replicas up
    /// to date without a new entry.
    QuietHealing(Quiet) = ["quiet_healing"] in Process {
        Self::QuietHealing(quiet) => {
            kind: "quiet_healing",
            is_instant: true,
            is_in_atlas: false,
            asks_for: [Capability::QuietHealing],
            general: ["QuietHealing(NoWrites)"],
            fields(v): {},
        }
    }

    /// A fault of any kind above, drawn for each occurrence. A plan has the drawn fault.
    Anything(Target) = ["anything"] in Process {
        Self::Anything(who) => {
            kind: "anything",
            is_instant: false,
            is_in_atlas: false,
            asks_for: What::general().iter().flat_map(What::asks_for).collect::<Vec<_>>(),
            general: [],
            fields(v): v.target(None, who),
        }
    }
}

const fn whole() -> Range<u32> {
    Range { low: 0, high: 1_000_000 }
}
