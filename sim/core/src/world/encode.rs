//! The canonical encoding of events for the trace hash.
//!
//! Each record begins with one word that holds the tag and the two parties. Parties that are too
//! large for it follow in words of their own under another tag, so that no two events have the same
//! encoding. A delivery refers to its message by the number of the sending event.
//!
//! Tags are part of every recorded seed: never renumber.
//! Not here: when events are folded (`trace`).

use squall_raft::hash_encoding::{HashEncode, Sink, tagged, tagged_pair, tagged_pair_with};
use squall_raft::process::Process;
use squall_raft::types::NodeId;

use super::event::WorldEvent;
use super::node::sending;
use super::settings::{ClientId, RequestHandle};
use crate::disk::{Crash, DiskAnomaly, DiskFault, DiskWeather, FaultOutcome, PowerLoss, WriteFate};
use crate::network::{Fate, LinkWeather};

/// Marks that time has advanced; every other tag is greater.
const TIME: u64 = 1;

/// Folds the time of the records that follow.
#[inline]
pub(super) fn time<S: Sink>(sink: &mut S, at_ns: u64) {
    tagged(sink, TIME, at_ns);
}

fn node<S: Sink>(sink: &mut S, tag: u64, node: NodeId) {
    tagged(sink, tag, node.0);
}

fn client<S: Sink>(sink: &mut S, tag: u64, client: ClientId, node: NodeId, handle: RequestHandle) {
    tagged_pair_with(sink, tag, u64::from(client.0), node.0, handle.0);
}

#[inline]
fn encode_fate<S: Sink>(sink: &mut S, fate: &Fate) {
    let copied = u64::from(fate.copy_delay_ns.is_some());
    let flags = u64::from(fate.cut)
        | u64::from(fate.lost) << 1
        | u64::from(fate.reordered) << 2
        | copied << 3;
    tagged(sink, flags, fate.delay_ns);
    if let Some(delay_ns) = fate.copy_delay_ns {
        sink.u64(delay_ns);
    }
}

impl<P: Process> WorldEvent<'_, P> {
    /// Writes the event into the sink. Fields that earlier events determine are left out.
    #[inline(always)]
    pub(super) fn encode<S: Sink>(&self, sink: &mut S) {
        match self {
            Self::Sent { from, to, message, fate, due_ns } => {
                tagged_pair_with(sink, 2, from.0, to.0, *due_ns);
                encode_fate(sink, fate);
                message.encode(sink);
            }
            Self::Delivered { from, to, sent, copy, message: _ } => {
                tagged_pair_with(sink, 3, from.0, to.0, sending(*sent, *copy));
            }
            Self::DiskStarted { node: at, op, what } => {
                tagged_pair(sink, 4, at.0, op.seq);
                what.encode(sink);
            }
            Self::DiskDone { node: at, op, result, what: _, disk: _ } => {
                tagged_pair(sink, 5, at.0, op.seq);
                result.encode(sink);
            }
            Self::Observed { node: at, observation } => {
                node(sink, 6, *at);
                observation.encode(sink);
            }
            Self::TimerFired { node: at, local } => {
                node(sink, 7, *at);
                sink.u64(local.0);
            }
            Self::Requested { client: who, handle, to, request, fate, due_ns } => {
                client(sink, 32, *who, *to, *handle);
                encode_fate(sink, fate);
                sink.u64(*due_ns);
                request.encode(sink);
            }
            Self::RequestDelivered { client: who, handle, to, id, sent, copy, request: _ } => {
                client(sink, 33, *who, *to, *handle);
                sink.u64(sending(*sent, *copy));
                sink.u64(id.0);
            }
            Self::Replied { client: who, handle, from, reply, fate, due_ns } => {
                client(sink, 35, *who, *from, *handle);
                encode_fate(sink, fate);
                sink.u64(*due_ns);
                reply.encode(sink);
            }
            Self::ReplyDelivered { client: who, handle, from, sent, copy, reply: _ } => {
                client(sink, 37, *who, *from, *handle);
                sink.u64(sending(*sent, *copy));
            }
            Self::WakeSet { at_ns, token } => {
                tagged(sink, 56, *at_ns);
                sink.u64(*token);
            }
            Self::Woken { token } => tagged(sink, 57, *token),
            Self::Held { node: at, waiting } => rare(sink, 10, at.0, &[*waiting]),
            Self::Booted { node: at, boot } => {
                rare(sink, 11, at.0, &[boot.now.0, boot.entropy, u64::from(boot.number.0)]);
            }
            Self::Killed { node: at, crash, disk: _ } => {
                rare(sink, 12, at.0, &[crash.in_flight, crash.executed])
            }
            Self::PowerLost { node: at, crash, loss, disk: _ } => {
                rare(sink, 13, at.0, &[crash.in_flight, crash.executed]);
                encode_loss(sink, loss);
            }
            Self::Halted { node: at, reason, crash, disk: _ } => {
                encode_halt(sink, *at, reason, crash)
            }
            Self::Paused { node: at } => rare(sink, 15, at.0, &[]),
            Self::Resumed { node: at, waiting } => rare(sink, 16, at.0, &[*waiting]),
            Self::Dropped { from, to, sent, why, message: _ } => {
                rare_pair(sink, 9, (from.0, to.0), &[*sent, *why as u64]);
            }
            Self::RequestDropped { client: who, handle, to, sent, why } => {
                rare_client(sink, 34, (*who, *to, *handle), &[*sent, *why as u64]);
            }
            Self::RepliedToNobody { from, id, reply } => {
                rare(sink, 36, from.0, &[id.0]);
                reply.encode(sink);
            }
            Self::ReplyDropped { client: who, handle, from, sent } => {
                rare_client(sink, 38, (*who, *from, *handle), &[*sent]);
            }
            Self::CutChanged { from, to, cuts } => {
                rare_pair(sink, 48, (from.0, to.0), &[u64::from(*cuts)])
            }
            Self::ClientCutChanged { client: who, node, cuts } => {
                rare_pair(sink, 49, (u64::from(who.0), node.0), &[u64::from(*cuts)]);
            }
            Self::LinkWeatherSet { from, to, weather } => {
                rare_pair(sink, 50, (from.0, to.0), &link_weather(weather))
            }
            Self::ClientWeatherSet { client: who, weather } => {
                rare_pair(sink, 51, (u64::from(who.0), 0), &link_weather(weather));
            }
            Self::DiskWeatherSet { node: at, weather } => {
                rare(sink, 52, at.0, &[]);
                encode_disk_weather(sink, weather);
            }
            Self::ClockRateSet { node: at, rate_ppm } => {
                rare(sink, 53, at.0, &[u64::from(*rate_ppm)])
            }
            Self::ClockShifted { node: at, by_ns } => rare(sink, 54, at.0, &[*by_ns]),
            Self::ClockOffsetSet { node: at, offset_ns } => rare(sink, 55, at.0, &[*offset_ns]),
            Self::Reconfigured { node: at } => rare(sink, 58, at.0, &[]),
            Self::ConnectionReset { one, other, in_flight } => {
                rare_pair(sink, 59, (one.0, other.0), &[*in_flight])
            }
            Self::DiskTouched { node: at, op, touch } => {
                rare_pair(sink, 60, (at.0, op.seq), &[touch_word(*touch)])
            }
            Self::DiskFaulted { node: at, id, fault, dealt, disk: _ } => {
                rare_pair(sink, 61, (at.0, u64::from(*id)), &fault_words(fault));
                dealt_words(*dealt).into_iter().for_each(|word| sink.u64(word));
            }
            Self::DiskRelieved { node: at, id } => rare_pair(sink, 62, (at.0, u64::from(*id)), &[]),
        }
    }
}

/// Encodes a rare event. It is never inlined, so that its code does not slow down the frequent
/// events.
#[cold]
#[inline(never)]
fn rare<S: Sink>(sink: &mut S, tag: u64, party: u64, words: &[u64]) {
    tagged(sink, tag, party);
    words.iter().for_each(|word| sink.u64(*word));
}

/// Like [`rare`], with two parties.
#[cold]
#[inline(never)]
fn rare_pair<S: Sink>(sink: &mut S, tag: u64, (one, other): (u64, u64), words: &[u64]) {
    tagged_pair(sink, tag, one, other);
    words.iter().for_each(|word| sink.u64(*word));
}

/// Like [`rare`], with a client, a node and the client's handle for a request.
#[cold]
#[inline(never)]
fn rare_client<S: Sink>(
    sink: &mut S,
    tag: u64,
    (who, node, handle): (ClientId, NodeId, RequestHandle),
    words: &[u64],
) {
    client(sink, tag, who, node, handle);
    words.iter().for_each(|word| sink.u64(*word));
}

#[cold]
fn encode_halt<S: Sink>(sink: &mut S, at: NodeId, reason: &str, crash: &Crash) {
    node(sink, 14, at);
    sink.bytes(reason.as_bytes());
    [crash.in_flight, crash.executed].into_iter().for_each(|word| sink.u64(word));
}

#[cold]
fn encode_loss<S: Sink>(sink: &mut S, loss: &PowerLoss) {
    sink.u64(loss.lost_bytes);
    sink.u64(loss.writes.len() as u64);
    for (stamp, fate) in &loss.writes {
        if let WriteFate::Sectors { garbage: garbage @ 1.., .. } = *fate {
            sink.u64(garbage);
        }
        let (tag, kept, of) = match *fate {
            WriteFate::Kept => (0, 0, 0),
            WriteFate::Lost => (1, 0, 0),
            WriteFate::Sectors { kept, of, garbage: 0 } => (2, kept, of),
            WriteFate::Sectors { kept, of, garbage: _ } => (4, kept, of),
            WriteFate::Cut { kept } => (3, kept, 0),
        };
        [u64::from(stamp.boot), stamp.ordinal, tag, kept, of]
            .into_iter()
            .for_each(|word| sink.u64(word));
    }

    sink.u64(loss.changes.len() as u64);
    for (stamp, kept) in &loss.changes {
        [u64::from(stamp.boot), stamp.ordinal, u64::from(*kept)]
            .into_iter()
            .for_each(|word| sink.u64(word));
    }

    if loss.spared > 0 || loss.broken > 0 {
        [loss.spared, loss.broken].into_iter().for_each(|word| sink.u64(word));
    }
}

fn link_weather(weather: &LinkWeather) -> [u64; 7] {
    let LinkWeather {
        latency_min_ns,
        latency_max_ns,
        loss_ppm,
        duplicate_ppm,
        reorder_ppm,
        extra_min_ns,
        extra_max_ns,
    } = *weather;
    let [loss, duplicate, reorder] = [loss_ppm, duplicate_ppm, reorder_ppm].map(u64::from);
    [latency_min_ns, latency_max_ns, extra_min_ns, extra_max_ns, loss, duplicate, reorder]
}

#[cold]
fn encode_disk_weather<S: Sink>(sink: &mut S, weather: &DiskWeather) {
    let DiskWeather {
        write_min_ns,
        write_max_ns,
        read_min_ns,
        read_max_ns,
        fsync_min_ns,
        fsync_max_ns,
        slow_ppm,
        slow_min_ns,
        slow_max_ns,
        stalled,
    } = weather;

    let words = [write_min_ns, write_max_ns, read_min_ns, read_max_ns, fsync_min_ns, fsync_max_ns];
    words.into_iter().for_each(|word| sink.u64(*word));
    if *stalled {
        sink.u64(1);
    }

    if *slow_ppm > 0 {
        [u64::from(*slow_ppm), *slow_min_ns, *slow_max_ns]
            .into_iter()
            .for_each(|word| sink.u64(word));
    }
}

fn touch_word(touch: DiskAnomaly) -> u64 {
    match touch {
        DiskAnomaly::NoRoom => 1,
        DiskAnomaly::Lied => 2,
        DiskAnomaly::ReadAstray => 3,
        DiskAnomaly::WroteAstray => 4,
        DiskAnomaly::Spared => 5,
        DiskAnomaly::OutOfOrder => 6,
        DiskAnomaly::Failed(error) => 16 + error as u64,
    }
}

fn fault_words(fault: &DiskFault) -> [u64; 5] {
    match *fault {
        DiskFault::Errors { on, error, times, outside_atlas } => [
            1,
            on.bits(),
            error as u64,
            times.map_or(0, |times| times.saturating_add(1)),
            u64::from(outside_atlas),
        ],
        DiskFault::Full { free_bytes } => [2, free_bytes, 0, 0, 0],
        DiskFault::Lying { outside_atlas } => [3, u64::from(outside_atlas), 0, 0, 0],
        DiskFault::Misdirect { reads, writes, outside_atlas } => {
            [4, reads, writes, u64::from(outside_atlas), 0]
        }
        DiskFault::Reorder => [5, 0, 0, 0, 0],
        DiskFault::Rot { key, bits, within_ppm: (from, to), outside_atlas } => {
            [6, key, bits, u64::from(from) << 32 | u64::from(to), u64::from(outside_atlas)]
        }
        DiskFault::Wipe => [7, 0, 0, 0, 0],
        DiskFault::Slip(kind) => [11, kind as u64, 0, 0, 0],
        DiskFault::Replace => [9, 0, 0, 0, 0],
        // No file of a simulated disk reaches 4 GiB.
        DiskFault::RotIn { key, bits, segment, bytes: (from, to), outside_atlas } => [
            8,
            key,
            bits << 1 | u64::from(outside_atlas),
            segment.unique,
            from << 32 | to & 0xFFFF_FFFF,
        ],
    }
}

fn dealt_words(dealt: FaultOutcome) -> [u64; 3] {
    match dealt {
        FaultOutcome::Done => [1, 0, 0],
        FaultOutcome::Nothing => [2, 0, 0],
        FaultOutcome::Suppressed => [3, 0, 0],
        FaultOutcome::Rotted { flipped, spared } => [4, flipped, spared],
    }
}
