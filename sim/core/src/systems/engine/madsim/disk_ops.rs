//! Judges how a driver carries out the disk operations of its node: each one once, and with the
//! disk's own result.
//!
//! Not here: whether the node waits for a result before it relies on it, which the run's judge of
//! disks knows.

use std::collections::VecDeque;

use squall_checkers::violation::{Property, Violation};
use squall_raft::process::{DiskError, DiskOp, DiskReply, OpId};
use squall_raft::store::names::Owner;
use squall_raft::types::NodeId;

use crate::run::text::DiskOpText;

type DiskResult = Result<DiskReply, DiskError>;

/// The operations of one boot whose results the node does not have yet.
#[derive(Debug, Default)]
pub(super) struct DiskOps {
    asked: VecDeque<(OpId, DiskOp)>,
    /// Handed to the disk, which carries them out in this order.
    begun: VecDeque<(OpId, DiskOp)>,
    done: Vec<(OpId, DiskOp, DiskResult)>,
    has_halted: bool,
}

impl DiskOps {
    /// The node asks for an operation.
    pub(super) fn ask(&mut self, op: OpId, what: DiskOp) {
        self.asked.push_back((op, what));
    }

    /// The node halts. Its last operations may take either queue.
    pub(super) const fn halt(&mut self) {
        self.has_halted = true;
    }

    /// The driver has picked one of two queues for an operation.
    ///
    /// # Errors
    /// If it is the wrong one. A commit must not wait behind the writes of a snapshot.
    pub(super) fn enqueue(
        &self,
        node: NodeId,
        what: &DiskOp,
        is_of_snapshots: bool,
    ) -> Result<(), Box<Violation>> {
        let (DiskOp::Write { file, .. } | DiskOp::WriteSync { file, .. }) = what else {
            return Ok(());
        };
        let is_snapshot =
            matches!(Owner::of(file), Owner::PartOfSnapshot(_) | Owner::UnfinishedSnapshot(_));
        // A start writes the identity files before there is any commit.
        if is_snapshot == is_of_snapshots || self.has_halted || Owner::of(file) == Owner::Identity {
            return Ok(());
        }
        let found =
            format!("found `{}` of node {node} in the wrong queue to its disk", DiskOpText(what));
        Err(Violation::new(Property::Liveness, found))
    }

    /// The driver hands an operation to the disk.
    ///
    /// # Errors
    /// If the node does not wait for such an operation.
    pub(super) fn begin(&mut self, node: NodeId, what: &DiskOp) -> Result<(), Box<Violation>> {
        match self
            .asked
            .iter()
            .position(|(_, asked)| asked == what)
            .and_then(|at| self.asked.remove(at))
        {
            Some(order) => {
                self.begun.push_back(order);
                Ok(())
            }
            None => Err(violation(
                node,
                what,
                "carried out, expected only what the node asks for, and once",
            )),
        }
    }

    /// Returns whether the disk has an operation in flight.
    pub(super) fn has_begun(&self) -> bool {
        !self.begun.is_empty()
    }

    /// The disk has carried out the next operation.
    pub(super) fn end(&mut self, result: &DiskResult) {
        self.done.extend(self.begun.pop_front().map(|(op, what)| (op, what, result.clone())));
    }

    /// The node hears the result of an operation. If that is too early, the judge of disks finds
    /// out what the node does with it.
    ///
    /// # Errors
    /// If the disk had another result.
    pub(super) fn report(
        &mut self,
        node: NodeId,
        op: OpId,
        result: &DiskResult,
    ) -> Result<(), Box<Violation>> {
        let at = self.done.iter().position(|(done, ..)| *done == op);
        match at.map(|at| self.done.swap_remove(at)) {
            Some((_, what, had)) if had != *result => {
                Err(violation(node, &what, "reported with another result than the disk's"))
            }
            _ => Ok(()),
        }
    }
}

fn violation(node: NodeId, what: &DiskOp, how: &str) -> Box<Violation> {
    Violation::new(
        Property::AcknowledgedDurable,
        format!("found `{}` of node {node} {how}", DiskOpText(what)),
    )
}

#[cfg(test)]
mod tests {
    use squall_raft::types::BootNumber;

    use super::*;

    const NODE: NodeId = NodeId(2);

    fn op(seq: u64) -> OpId {
        OpId { boot: BootNumber(1), seq }
    }

    #[test]
    fn each_operation_is_carried_out_once_and_its_result_is_the_disks() {
        let mut disk_ops = DiskOps::default();
        disk_ops.ask(op(1), DiskOp::SyncDir);
        disk_ops.ask(op(2), DiskOp::List);
        disk_ops.begin(NODE, &DiskOp::SyncDir).expect("it was asked for");
        disk_ops.begin(NODE, &DiskOp::List).expect("the next one may begin before");
        disk_ops.end(&Err(DiskError::Io));
        assert!(
            disk_ops.begin(NODE, &DiskOp::SyncDir).is_err(),
            "a failed operation is not repeated"
        );
        assert!(
            disk_ops.report(NODE, op(2), &Ok(DiskReply::Done)).is_ok(),
            "another judge knows what comes of it"
        );
        assert!(disk_ops.report(NODE, op(1), &Ok(DiskReply::Done)).is_err());
        disk_ops.end(&Ok(DiskReply::Done));
        assert!(disk_ops.report(NODE, op(2), &Ok(DiskReply::Done)).is_ok());
    }
}
