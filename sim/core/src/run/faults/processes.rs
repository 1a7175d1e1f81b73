//! Faults that stop processes: those that end and start again, are paused, or run in bursts.
//!
//! A process may be held by several faults at once. It continues when the last one has ended. A
//! pause ends with its process, too.
//! Not here: which nodes are hit (`targets`).

use std::collections::BTreeMap;

use super::actions::{Action, Outputs, Slip};
use super::{Faults, Hit};

impl Faults {
    /// Ends processes. They stay down until the last fault that holds them has ended.
    pub(super) fn take_down(
        &mut self,
        nodes: Vec<u64>,
        how: fn(u64) -> Action,
        outputs: &mut Outputs,
    ) -> (Hit, Vec<u64>) {
        for &node in &nodes {
            *self.down.entry(node).or_default() += 1;
            outputs.actions.push(how(node));
        }
        (Hit::Down(nodes.clone()), nodes)
    }

    /// Ends processes, whose next start meets an operator error.
    pub(super) fn operator_error(
        &mut self,
        fault: u32,
        nodes: Vec<u64>,
        slip: &Slip,
        outputs: &mut Outputs,
    ) -> (Hit, Vec<u64>) {
        let how =
            if matches!(slip, Slip::FirstMembers(_)) { Action::Kill } else { Action::PowerLoss };
        let (hit, nodes) = self.take_down(nodes, how, outputs);
        outputs.actions.extend(nodes.iter().map(|node| Action::Slip {
            node: *node,
            fault,
            slip: slip.clone(),
        }));
        (hit, nodes)
    }

    /// Exchanges machines for their clones, or the reverse, and starts them at once.
    pub(super) fn swap(&mut self, fault: u32, nodes: &[u64], slip: &Slip, outputs: &mut Outputs) {
        self.operator_error(fault, nodes.to_vec(), slip, outputs);
        self.let_start(nodes, outputs);
    }

    /// Starts the processes that no other fault holds down.
    pub(super) fn let_start(&mut self, nodes: &[u64], outputs: &mut Outputs) {
        let free = nodes.iter().filter(|node| release(&mut self.down, **node));
        outputs.actions.extend(free.map(|node| Action::Start(*node)));
    }

    /// Ends the pauses of a node that starts a new process. Returns the rate of its clock, if that
    /// stood still.
    pub(crate) fn starts(&mut self, node: u64) -> Option<u32> {
        let was_suspended = self.is_suspended(node);
        self.paused.remove(&node);
        was_suspended.then(|| self.rate_ppm(node))
    }

    pub(super) fn is_suspended(&self, node: u64) -> bool {
        let suspends = |i: &u32| {
            self.active.get(i).is_some_and(|active| matches!(active.hit, Hit::Suspended(_)))
        };
        self.paused.get(&node).is_some_and(|faults| faults.iter().any(suspends))
    }

    /// Lets a fault pause processes.
    pub(super) fn pause(&mut self, i: u32, nodes: &[u64], outputs: &mut Outputs) {
        for &node in nodes {
            self.paused.entry(node).or_default().insert(i);
            outputs.actions.push(Action::Pause(node));
        }
    }

    /// Resumes the processes that no other fault pauses.
    pub(super) fn resume(&mut self, i: u32, nodes: &[u64], outputs: &mut Outputs) {
        for &node in nodes {
            if self
                .paused
                .get_mut(&node)
                .is_some_and(|faults| faults.remove(&i) && faults.is_empty())
            {
                outputs.actions.push(Action::Resume(node));
            }
        }
    }
}

/// Removes one holder of a node; true if it was the last.
fn release(held: &mut BTreeMap<u64, u32>, node: u64) -> bool {
    let Some(count) = held.get_mut(&node) else {
        return false;
    };
    *count -= 1;
    let free = *count == 0;
    if free {
        held.remove(&node);
    }
    free
}
