//! The faults of a link that its weather cannot express, added up over all faults in force.
//!
//! Not here: the weather of links ([`super::Faults::link_weather`]), and the effect on a message
//! ([`crate::network`]).

use super::holds::Of;
use super::{Faults, Hit};
use crate::network::{KindWeather, LinkFaults};
use crate::scenario::{MessageKind, Nanos, Range};

/// Other weather for messages of some kinds.
#[derive(Clone, Debug)]
pub(super) struct Chosen {
    pub(super) kinds: Vec<MessageKind>,
    pub(super) latency: Option<Range<Nanos>>,
    pub(super) loss_ppm: Option<u32>,
}

impl Faults {
    /// The faults of a directed link beyond its weather.
    #[must_use]
    pub fn link_faults(&self, from: u64, to: u64) -> LinkFaults {
        let rate = self.last(Of::Bandwidth(from, to));
        let bytes_per_second =
            if let Some(Hit::Bandwidth(_, rate)) = rate { Some(*rate) } else { None };
        let garbled = self.last(Of::Garbling(from, to));
        let garble_ppm = if let Some(Hit::Garbled(_, ppm)) = garbled { *ppm } else { 0 };
        let kinds =
            MessageKind::all().filter_map(|kind| self.kind_weather(from, to, kind)).collect();
        LinkFaults { kinds, bytes_per_second, garble_ppm }
    }

    fn kind_weather(&self, from: u64, to: u64, kind: MessageKind) -> Option<KindWeather> {
        let latency =
            self.chosen(Of::KindLatency(from, to, kind)).and_then(|chosen| chosen.latency);
        let loss_ppm = self.chosen(Of::KindLoss(from, to, kind)).and_then(|chosen| chosen.loss_ppm);
        let latency_ns = latency.map(|latency| (latency.low.0, latency.high.0));
        let changes = latency_ns.is_some() || loss_ppm.is_some();
        changes.then_some(KindWeather { kind: kind.name(), latency_ns, loss_ppm })
    }

    fn chosen(&self, of: Of) -> Option<&Chosen> {
        if let Some(Hit::Messages(_, chosen)) = self.last(of) { Some(chosen) } else { None }
    }
}
