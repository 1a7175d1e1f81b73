//! Rare faults of links, of which most tell messages apart by their kind or their size.
//!
//! Links without such faults pay for them with one branch per message ([`Link::has_faults`]), and
//! this code is kept away from theirs. Not here: the weather of links ([`super::LinkWeather`]).

use squall_raft::process::Lane;

use super::{Draw, Field, Link, Passage};
use crate::entropy::v1::chance_ppm;
use crate::scenario::Mishap;

/// The longest time for which a payload waits until a link with a limited rate begins to pass it.
const QUEUE_NS_MAX: u64 = 1_000_000_000;

/// The faults of a directed link that its weather cannot express. The default is none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct LinkFaults {
    /// Other weather for messages of some kinds. There is one entry at most for each kind.
    pub kinds: Vec<KindWeather>,
    /// The rate at which the link passes payloads, one after the other. Messages without payload do
    /// not wait.
    pub bytes_per_second: Option<u64>,
    /// Messages per million whose bytes are changed on the way. The receiver notices it, and closes
    /// the connection.
    pub garble_ppm: u32,
}

/// Other weather for the messages of one kind. Absent values are those of the link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KindWeather {
    /// The kind, as in [`MessageLabel::kind`](squall_raft::process::MessageLabel::kind).
    pub kind: &'static str,
    /// The shortest and the longest latency. With it, these messages leave the order of their lane.
    pub latency_ns: Option<(u64, u64)>,
    /// Lost messages per million.
    pub loss_ppm: Option<u32>,
}

/// A fate that waits on a link for its message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trap {
    /// The kind of the message; any kind if absent.
    pub(crate) kind: Option<String>,
    /// The number of such messages that still pass.
    pub(crate) skip: u64,
    pub(crate) fate: Mishap,
}

/// The faults of a link, with the state that they need.
#[derive(Clone, Debug, Default)]
pub(super) struct InForce {
    faults: LinkFaults,
    traps: Vec<Trap>,
    /// The time at which the link has passed all payloads so far, if its rate is limited.
    pub(super) free_at_ns: u64,
}

/// A message as faults see it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sent<'a> {
    pub(crate) lane: Lane,
    pub(crate) kind: &'a str,
    pub(crate) payload_bytes: u64,
}

impl Link {
    /// True if messages must be sent with [`Self::send_with_faults`].
    #[inline]
    pub(crate) fn has_faults(&self) -> bool {
        self.faults.is_some()
    }

    /// Replaces the faults for messages sent from now on. False if they stay the same.
    pub(crate) fn set_faults(&mut self, faults: LinkFaults) -> bool {
        let free_at_ns = if faults.bytes_per_second.is_some() { self.free_at_ns() } else { 0 };
        let InForce { faults: old, traps, .. } =
            self.faults.take().map(|own| *own).unwrap_or_default();
        let changed = old != faults;
        if faults != LinkFaults::default() || !traps.is_empty() {
            self.faults = Some(Box::new(InForce { faults, traps, free_at_ns }));
        }
        changed
    }

    pub(crate) fn add_trap(&mut self, trap: Trap) {
        self.faults.get_or_insert_default().traps.push(trap);
    }

    pub(crate) fn clear_traps(&mut self) {
        self.faults.iter_mut().for_each(|own| own.traps.clear());
    }

    /// Counts a message, and takes out the fates that have waited for it.
    fn spring_traps(&mut self, kind: &str) -> Vec<Mishap> {
        let Some(own) = &mut self.faults else { return Vec::new() };
        let springs = |trap: &mut Trap| {
            let (fits, is_due) =
                (trap.kind.as_ref().is_none_or(|wanted| wanted == kind), trap.skip == 0);
            trap.skip = trap.skip.saturating_sub(fits.into());
            fits && is_due
        };
        own.traps.extract_if(.., springs).map(|trap| trap.fate).collect()
    }

    /// The time at which the link has passed all payloads so far. 0 if its rate is not limited.
    pub(crate) fn free_at_ns(&self) -> u64 {
        self.faults.as_ref().map_or(0, |own| own.free_at_ns)
    }

    /// Like [`Self::send`], on a link with faults. Also returns true if the receiver will refuse
    /// the message.
    ///
    /// It makes the same draws as without faults, and only reads them differently. So a message
    /// that is lost anyway is also lost with a higher rate.
    #[cold]
    #[inline(never)]
    pub(crate) fn send_with_faults(&mut self, now_ns: u64, message: Sent<'_>) -> (Passage, bool) {
        let (weather, last_due_ns) = (self.weather, self.last_due_ns);
        let mut leaves_lane = self.set_weather_for(now_ns, message);
        let mut passage = self.send(now_ns, message.lane);
        self.weather = weather;
        for fate in self.spring_traps(message.kind) {
            #[deny(clippy::wildcard_enum_match_arm)]
            match fate {
                _ if !passage.fate.arrives() => {}
                Mishap::Lost => {
                    (passage.fate.lost, passage.fate.copy_delay_ns, self.last_due_ns) =
                        (true, None, last_due_ns)
                }
                Mishap::Late(delay) => (passage.fate.delay_ns, leaves_lane) = (delay.low.0, true),
                Mishap::Twice(delay) => passage.fate.copy_delay_ns = Some(delay.low.0),
                _ => unreachable!("clippy demands an arm for each variant"),
            }
            passage.copy_due_ns =
                passage.fate.copy_delay_ns.map(|delay_ns| now_ns.saturating_add(delay_ns));
            self.last_stray_ns = self.last_stray_ns.max(passage.copy_due_ns.unwrap_or(0));
        }

        if leaves_lane && passage.fate.arrives() {
            // The lane does not wait for this message, and this message does not wait for the lane.
            self.last_due_ns = last_due_ns;
            passage.fate.reordered = true;
            passage.due_ns = now_ns.saturating_add(passage.fate.delay_ns);
            self.last_stray_ns = self.last_stray_ns.max(passage.due_ns);
        }

        let is_garbled = passage.fate.arrives() && self.garbled_last();
        if is_garbled {
            passage.fate.lost = true;
            (passage.fate.copy_delay_ns, passage.copy_due_ns) = (None, None);
        }
        (passage, is_garbled)
    }

    /// True if the bytes of the message that was sent last are changed on the way.
    fn garbled_last(&self) -> bool {
        let draw = Draw { key: self.key, slot: self.slot, ordinal: self.ordinal };
        self.faults
            .as_ref()
            .is_some_and(|own| chance_ppm(draw.bits(Field::Garbled), own.faults.garble_ppm))
    }

    /// Gives the link the weather of one message. True if this message leaves the order of its
    /// lane.
    fn set_weather_for(&mut self, now_ns: u64, message: Sent<'_>) -> bool {
        let is_cut = self.is_cut();
        let (Some(own), weather) = (&mut self.faults, &mut self.weather) else { return false };
        let chosen = own.faults.kinds.iter().find(|chosen| chosen.kind == message.kind);
        let latency_ns = chosen.and_then(|chosen| chosen.latency_ns);
        if let Some(latency_ns) = latency_ns {
            (weather.latency_min_ns, weather.latency_max_ns) = latency_ns;
        }

        if let Some(loss_ppm) = chosen.and_then(|chosen| chosen.loss_ppm) {
            weather.loss_ppm = loss_ppm;
        }
        if message.payload_bytes > 0 && !is_cut {
            if let Some(wait_ns) = own.pass(now_ns, message.payload_bytes) {
                weather.latency_min_ns = weather.latency_min_ns.saturating_add(wait_ns);
                weather.latency_max_ns = weather.latency_max_ns.saturating_add(wait_ns);
            } else {
                weather.loss_ppm = 1_000_000;
            }
        }
        latency_ns.is_some()
    }
}

impl InForce {
    /// The time until the link has passed this payload. `None` if too many others wait for the
    /// link, so that it is lost.
    fn pass(&mut self, now_ns: u64, bytes: u64) -> Option<u64> {
        let Some(rate) = self.faults.bytes_per_second else { return Some(0) };
        let begins_ns = self.free_at_ns.max(now_ns);
        if begins_ns - now_ns > QUEUE_NS_MAX {
            return None;
        }
        self.free_at_ns =
            begins_ns.saturating_add(bytes.saturating_mul(1_000_000_000) / rate.max(1));
        Some(self.free_at_ns - now_ns)
    }
}
