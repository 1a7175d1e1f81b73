//! The faults of a plan that were tried, and whether they took effect.

use std::collections::BTreeMap;

use super::sight::disks::Disks;
use crate::disk::{DiskFault, FaultOutcome};

#[derive(Clone, Debug, Default)]
pub(super) struct Tried {
    by_fault: BTreeMap<u32, bool>,
    lurking: Vec<Lurking>,
}

/// A disk fault in force. It takes effect only if it hits an operation.
#[derive(Clone, Copy, Debug)]
struct Lurking {
    node: u64,
    /// Its place in the plan.
    fault: u32,
    what: DiskFault,
    /// The operations of that node which such faults had hit before, and those that the atlas had
    /// spared.
    before: (u64, u64),
}

impl Tried {
    /// By place in the plan: true for a fault that took effect, false for one that the atlas
    /// forbade or a node refused.
    pub const fn by_fault(&self) -> &BTreeMap<u32, bool> {
        &self.by_fault
    }

    /// Notes an attempt. One with an effect is enough.
    pub fn note(&mut self, fault: u32, took_effect: bool) {
        *self.by_fault.entry(fault).or_default() |= took_effect;
    }

    /// Notes the outcome of a disk fault.
    pub fn injected(
        &mut self,
        node: u64,
        fault: u32,
        what: DiskFault,
        outcome: Option<FaultOutcome>,
        disks: &Disks,
    ) {
        match (outcome, disks.effects(node, &what)) {
            (Some(FaultOutcome::Done), Some(before)) => {
                self.lurking.push(Lurking { node, fault, what, before })
            }
            (Some(FaultOutcome::Done | FaultOutcome::Rotted { flipped: 1.., .. }), _) => {
                self.note(fault, true)
            }
            (Some(FaultOutcome::Suppressed | FaultOutcome::Rotted { .. }), _) => {
                self.note(fault, false)
            }
            (Some(FaultOutcome::Nothing) | None, _) => {}
        }
    }

    /// Decides whether disk faults have hit an operation: all of them, or `only` the one with this
    /// node and place.
    pub fn settle(&mut self, only: Option<(u64, u32)>, disks: &Disks) {
        let is_meant =
            |lurking: &mut Lurking| only.is_none_or(|only| only == (lurking.node, lurking.fault));
        for Lurking { node, fault, what, before } in self.lurking.extract_if(.., is_meant) {
            match disks.effects(node, &what) {
                Some((hit, _)) if hit > before.0 => _ = self.by_fault.insert(fault, true),
                Some((_, spared)) if spared > before.1 => {
                    _ = self.by_fault.entry(fault).or_default()
                }
                _ => {}
            }
        }
    }
}
