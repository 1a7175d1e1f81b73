//! The conditions of links, disks and clocks: the baseline, as changed by the faults in force.
//!
//! Not here: when faults begin and end ([`super`]), and faults of links beyond their weather
//! (`links`).

use super::actions::{Action, Outputs};
use super::holds::Of;
use super::{Faults, Hit, Weather};
use crate::plan::Network;
use crate::scenario::{Nanos, Range};

impl Faults {
    /// Outputs the conditions that now hold where a fault began or ended.
    pub(super) fn recompute(&self, changed: &Hit, outputs: &mut Outputs) {
        match changed {
            Hit::Weather(links, _) => {
                for &(from, to) in links {
                    outputs.actions.push(Action::LinkWeather {
                        from,
                        to,
                        weather: self.link_weather(from, to),
                    });
                }
            }
            Hit::Messages(links, _) | Hit::Bandwidth(links, _) | Hit::Garbled(links, _) => {
                for &(from, to) in links {
                    outputs.actions.push(Action::LinkFaults {
                        from,
                        to,
                        faults: self.link_faults(from, to),
                    });
                }
            }
            Hit::Syncs(nodes, _) | Hit::Stalled(nodes) => {
                for &node in nodes {
                    outputs.actions.push(Action::Disk {
                        node,
                        fsync: self.fsync(node),
                        stalled: self.is_stalled(node),
                    });
                }
            }
            Hit::ClockRate(nodes, _) | Hit::Suspended(nodes) => {
                for &node in nodes {
                    outputs.actions.push(Action::ClockRate { node, rate_ppm: self.rate_ppm(node) });
                }
            }
            Hit::Down(_)
            | Hit::Paused(_)
            | Hit::Slowed { .. }
            | Hit::Links(_)
            | Hit::Flapping { .. }
            | Hit::Storage(_)
            | Hit::Cloned(_)
            | Hit::Displaced(_)
            | Hit::Nothing => {}
        }
    }

    /// The effect of the last fault in the plan that changes this property.
    pub(super) fn last(&self, of: Of) -> Option<&Hit> {
        self.holds.last(of).and_then(|i| self.active.get(&i)).map(|active| &active.hit)
    }

    /// The value that this fault gives to one link condition, if it changes it.
    fn changed<T>(&self, of: Of, quality: impl FnOnce(&Weather) -> Option<T>) -> Option<T> {
        if let Some(Hit::Weather(_, weather)) = self.last(of) { quality(weather) } else { None }
    }

    /// The conditions of a directed link.
    #[must_use]
    pub fn link_weather(&self, from: u64, to: u64) -> Network {
        let calm = self.calm.network;
        Network {
            latency: self
                .changed(Of::Latency(from, to), |weather| weather.latency)
                .unwrap_or(calm.latency),
            loss_ppm: self
                .changed(Of::Loss(from, to), |weather| weather.loss_ppm)
                .unwrap_or(calm.loss_ppm),
            duplicate_ppm: self
                .changed(Of::Duplication(from, to), |weather| weather.duplicate_ppm)
                .unwrap_or(calm.duplicate_ppm),
            reorder_ppm: self
                .changed(Of::Reordering(from, to), |weather| weather.reorder_ppm)
                .unwrap_or(calm.reorder_ppm),
            reorder_delay: calm.reorder_delay,
        }
    }

    fn fsync(&self, node: u64) -> Range<Nanos> {
        if let Some(Hit::Syncs(_, fsync)) = self.last(Of::Fsync(node)) {
            *fsync
        } else {
            self.calm.fsync
        }
    }

    fn is_stalled(&self, node: u64) -> bool {
        self.holds.any(Of::Stall(node))
    }

    /// The rate of a node's clock.
    #[must_use]
    pub fn rate_ppm(&self, node: u64) -> u32 {
        match self.last(Of::ClockRate(node)) {
            _ if self.is_suspended(node) => 0,
            Some(Hit::ClockRate(_, rate_ppm)) => *rate_ppm,
            _ => self.calm.rates_ppm.get(&node).copied().unwrap_or(1_000_000),
        }
    }
}
