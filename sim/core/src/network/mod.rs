//! Links: latency, loss, duplication and reordering of messages.
//!
//! Each directed pair of nodes has its own link. Each client has one link to each node and one
//! back. The fate of a message is a stateless draw from the link's key, the send time in slots of 1
//! ms and the ordinal within the slot. Messages in other slots or on other links do not change it,
//! and neither do cuts and crashes. Lost and cut messages take an ordinal, too.
//!
//! A link is FIFO per lane, like a connection: a message never overtakes an earlier one. Second
//! copies and reordered messages are exempt from this order. A cut works like a packet filter: it
//! drops messages that are sent *or* arrive while it lasts. A message arrives if the cut began and
//! ended during its flight. Messages in flight survive the death of their sender. A reset loses all
//! messages in flight.
//!
//! Not here: the queue of events and the processes at both ends ([`crate::world`]). Read next:
//! `faults`.

mod faults;

use squall_raft::process::Lane;

use self::faults::InForce;
pub(crate) use self::faults::Sent;
pub use self::faults::{KindWeather, LinkFaults, Trap};
use crate::entropy::v1::{between, chance_ppm, mix};

const SLOT_NS: u64 = 1_000_000;

/// The purpose of a draw. The numbers are part of every recorded seed: never renumber.
#[derive(Clone, Copy)]
#[repr(u64)]
enum Field {
    Latency = 1,
    Lost = 2,
    Duplicated = 3,
    Reordered = 4,
    Extra = 5,
    CopyLatency = 6,
    CopyExtra = 7,
    Garbled = 8,
}

/// The behaviour of a link.
///
/// ```
/// # use squall_core as squall_sim;
/// use squall_sim::network::LinkWeather;
///
/// let lossy = LinkWeather { loss_ppm: 20_000, ..LinkWeather::calm(1_000_000, 10_000_000) };
/// assert_eq!(lossy.duplicate_ppm, 0);
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkWeather {
    /// The shortest latency.
    pub latency_min_ns: u64,
    /// The longest latency. All values in between are equally likely.
    pub latency_max_ns: u64,
    /// Lost messages per million.
    pub loss_ppm: u32,
    /// Messages per million that arrive a second time, later.
    pub duplicate_ppm: u32,
    /// Messages per million that are reordered: later ones may overtake them.
    pub reorder_ppm: u32,
    /// The least extra delay of reordered messages and second copies, beyond the latency.
    pub extra_min_ns: u64,
    /// The greatest extra delay.
    pub extra_max_ns: u64,
}

impl LinkWeather {
    /// A link without loss, duplication or reordering.
    #[must_use]
    pub const fn calm(latency_min_ns: u64, latency_max_ns: u64) -> Self {
        Self {
            latency_min_ns,
            latency_max_ns,
            loss_ppm: 0,
            duplicate_ppm: 0,
            reorder_ppm: 0,
            extra_min_ns: 0,
            extra_max_ns: 0,
        }
    }
}

/// The fate that was drawn for a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fate {
    /// The link was cut when the message was sent. Nothing else was drawn.
    pub cut: bool,
    /// The message is lost on the way.
    pub lost: bool,
    /// The message is reordered: later ones may overtake it.
    pub reordered: bool,
    /// The drawn latency. The message may also wait for earlier ones of its lane.
    pub delay_ns: u64,
    /// The latency of the second copy, if there is one.
    pub copy_delay_ns: Option<u64>,
}

impl Fate {
    /// True if the message is neither cut nor lost at the start. A later cut or reset may still
    /// drop it.
    #[must_use]
    pub const fn arrives(&self) -> bool {
        !self.cut && !self.lost
    }

    /// True if the message arrives once and in order.
    pub(crate) const fn is_plain(&self) -> bool {
        !(self.cut | self.lost | self.reordered) && self.copy_delay_ns.is_none()
    }
}

/// The passage of a message over a link: its fate, its due times, and random bits to break ties.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Passage {
    pub(crate) fate: Fate,
    pub(crate) due_ns: u64,
    pub(crate) tie: u64,
    pub(crate) copy_due_ns: Option<u64>,
}

/// One direction of a link between two ends.
#[derive(Clone, Debug)]
pub(crate) struct Link {
    key: u64,
    weather: LinkWeather,
    /// The number of active cuts. Overlapping cuts add up.
    cuts: u32,
    slot: u64,
    ordinal: u64,
    /// The due time of the last message in each lane.
    last_due_ns: [u64; 2],
    /// The latest due time of a lost or reordered message or a second copy.
    last_stray_ns: u64,
    /// Messages that were sent before the event with this number were lost in a reset.
    lost_before: u64,
    /// `None` if there are no faults, so that the check is fast.
    faults: Option<Box<InForce>>,
}

impl Link {
    pub(crate) fn new(key: u64, weather: LinkWeather) -> Self {
        Self {
            key,
            weather,
            cuts: 0,
            slot: 0,
            ordinal: 0,
            last_due_ns: [0; 2],
            last_stray_ns: 0,
            lost_before: 0,
            faults: None,
        }
    }

    /// Gives later messages other fates.
    pub(crate) fn reseed(&mut self, key: u64) {
        self.key ^= key;
    }

    pub(crate) fn weather(&self) -> LinkWeather {
        self.weather
    }

    pub(crate) fn set_weather(&mut self, weather: LinkWeather) {
        self.weather = weather;
    }

    /// Adds a cut to the link, or removes one. False if there was none to remove.
    pub(crate) fn set_cut(&mut self, cut: bool) -> bool {
        let changed = if cut { self.cuts.checked_add(1) } else { self.cuts.checked_sub(1) };
        self.cuts = changed.unwrap_or(self.cuts);
        changed.is_some()
    }

    pub(crate) fn cuts(&self) -> u32 {
        self.cuts
    }

    #[inline]
    pub(crate) fn is_cut(&self) -> bool {
        self.cuts > 0
    }

    /// Resets the connection. `number` is the number of the reset event.
    pub(crate) fn reset(&mut self, number: u64) {
        self.lost_before = number;
        (self.last_due_ns, self.last_stray_ns) = ([0; 2], 0);
        if let Some(faults) = &mut self.faults {
            faults.free_at_ns = 0;
        }
    }

    /// The time at which all messages in flight have arrived.
    pub(crate) fn is_idle_from_ns(&self) -> u64 {
        self.last_due_ns.into_iter().fold(self.last_stray_ns, u64::max)
    }

    /// True if a reset lost the message whose sending event has this number.
    #[inline]
    pub(crate) fn went_down_with(&self, sent: u64) -> bool {
        sent < self.lost_before
    }

    /// Sends a message now and decides its fate.
    #[inline(always)]
    pub(crate) fn send(&mut self, now_ns: u64, lane: Lane) -> Passage {
        let draw = self.next_draw(now_ns);
        if self.is_cut() {
            let fate = Fate { cut: true, ..Fate::default() };
            return Passage { fate, due_ns: now_ns, tie: 0, copy_due_ns: None };
        }

        let latency = draw.bits(Field::Latency);
        let mut fate = Fate { delay_ns: self.latency_ns(latency), ..Fate::default() };
        if self.weather.loss_ppm > 0 {
            fate.lost = chance_ppm(draw.bits(Field::Lost), self.weather.loss_ppm);
        }

        if !fate.lost {
            self.disturb(&draw, &mut fate);
        }
        let copy_due_ns = fate.copy_delay_ns.map(|delay_ns| now_ns.saturating_add(delay_ns));
        if let Some(due_ns) = copy_due_ns {
            self.last_stray_ns = self.last_stray_ns.max(due_ns);
        }

        // The tie-break uses the lowest bits of the latency draw. They are independent of the
        // latency, which uses the highest.
        Passage { fate, due_ns: self.due_ns(now_ns, lane, &fate), tie: latency, copy_due_ns }
    }

    #[inline]
    fn next_draw(&mut self, now_ns: u64) -> Draw {
        let slot = now_ns / SLOT_NS;
        self.ordinal = if slot == self.slot { self.ordinal + 1 } else { 0 };
        self.slot = slot;
        Draw { key: self.key, slot, ordinal: self.ordinal }
    }

    fn latency_ns(&self, bits: u64) -> u64 {
        between(bits, self.weather.latency_min_ns, self.weather.latency_max_ns)
    }

    fn extra_ns(&self, bits: u64) -> u64 {
        between(bits, self.weather.extra_min_ns, self.weather.extra_max_ns)
    }

    #[inline(always)]
    fn disturb(&self, draw: &Draw, fate: &mut Fate) {
        let weather = &self.weather;
        if weather.reorder_ppm > 0 && chance_ppm(draw.bits(Field::Reordered), weather.reorder_ppm) {
            fate.reordered = true;
            fate.delay_ns = fate.delay_ns.saturating_add(self.extra_ns(draw.bits(Field::Extra)));
        }
        if weather.duplicate_ppm > 0
            && chance_ppm(draw.bits(Field::Duplicated), weather.duplicate_ppm)
        {
            let latency_ns = self.latency_ns(draw.bits(Field::CopyLatency));
            fate.copy_delay_ns =
                Some(latency_ns.saturating_add(self.extra_ns(draw.bits(Field::CopyExtra))));
        }
    }

    #[inline]
    fn due_ns(&mut self, now_ns: u64, lane: Lane, fate: &Fate) -> u64 {
        let due_ns = now_ns.saturating_add(fate.delay_ns);
        if fate.reordered || !fate.arrives() {
            self.last_stray_ns = self.last_stray_ns.max(due_ns);
            return due_ns;
        }
        let last_ns = &mut self.last_due_ns[lane as usize];
        // Strictly later than the message before, because a tie-break would decide at the same
        // instant.
        *last_ns = due_ns.max(last_ns.saturating_add(1));
        *last_ns
    }
}

struct Draw {
    key: u64,
    slot: u64,
    ordinal: u64,
}

impl Draw {
    #[inline]
    fn bits(&self, field: Field) -> u64 {
        mix(self.key, self.slot, self.ordinal, 0, field as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    #[test]
    fn a_lane_is_a_queue_and_lanes_are_independent() {
        let mut link = Link::new(7, LinkWeather::calm(MS, 10 * MS));
        let mut last = [0; 2];
        let mut bulk_overtook = false;
        for n in 0..1000 {
            let lane = if n % 3 == 0 { Lane::Bulk } else { Lane::Control };
            let due_ns = link.send(n * 10_000, lane).due_ns;
            assert!(due_ns > last[lane as usize]);
            bulk_overtook |= lane == Lane::Bulk && due_ns < last[Lane::Control as usize];
            last[lane as usize] = due_ns;
        }
        assert!(bulk_overtook);
    }

    #[test]
    fn rates_are_what_was_asked_for() {
        let weather = LinkWeather {
            loss_ppm: 20_000,
            duplicate_ppm: 30_000,
            reorder_ppm: 40_000,
            ..LinkWeather::calm(1, 2)
        };
        let mut link = Link::new(3, weather);
        let fates: Vec<Fate> =
            (0..100_000).map(|n| link.send(n * 300_000, Lane::Bulk).fate).collect();
        let share = |which: fn(&Fate) -> bool| fates.iter().filter(|fate| which(fate)).count();
        assert!((1_800..2_200).contains(&share(|fate| fate.lost)));
        assert!((2_700..3_200).contains(&share(|fate| fate.copy_delay_ns.is_some())));
        assert!((3_600..4_200).contains(&share(|fate| fate.reordered)));
    }

    #[test]
    fn overlapping_cuts_add_up() {
        let mut link = Link::new(3, LinkWeather::calm(1, 2));
        assert!(!link.set_cut(false));
        assert!(link.set_cut(true) && link.set_cut(true) && link.set_cut(false));
        assert!(link.is_cut());
        assert!(link.set_cut(false) && !link.is_cut());
    }
}
