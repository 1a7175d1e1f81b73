//! A start ends: it reads no place of a file again and again.
//!
//! No progress is demanded of a node with a damaged disk, so such a loop would pass for a node that
//! stays out.
//! Not here: the reasons for a halt ([`crate::run::sight::disks`]).

use std::collections::BTreeMap;

use squall_checkers::violation::{Property, Violation};
use squall_raft::process::{DiskOp, FileName};

use super::{At, Check, Fact, Known, broken};

/// Far more than the attempts after errors and wrong bytes.
const READS_MAX: u32 = 16;

/// The reads of nodes that have not finished their start.
#[derive(Clone, Debug, Default)]
pub struct Starts {
    /// Counted by node, file and offset.
    reads: BTreeMap<(u64, FileName, u64), u32>,
}

impl Check<Fact<'_>, Known<'_>> for Starts {
    #[inline(always)] // The caller knows the kind of the fact, so a single arm remains.
    fn judge(
        &mut self,
        At { node, .. }: At,
        fact: Fact<'_>,
        known: &Known<'_>,
    ) -> Option<Box<Violation>> {
        match fact {
            Fact::Booted => self.booted(node),
            Fact::DiskBegan(what) if !known.sight.cluster.get(node)?.running => {
                return self.disk_began(node, what);
            }
            _ => {}
        }
        None
    }
}

impl Starts {
    /// Forgets the last start of a node.
    fn booted(&mut self, node: u64) {
        self.reads.retain(|(by, ..), _| *by != node);
    }

    /// Judges a disk operation of a starting node.
    fn disk_began(&mut self, node: u64, what: &DiskOp) -> Option<Box<Violation>> {
        let DiskOp::Read { file, offset, .. } = what else { return None };
        let reads = self.reads.entry((node, file.clone(), *offset)).or_default();
        *reads += 1;
        if *reads <= READS_MAX {
            return None;
        }
        broken(
            Property::Recoverability,
            node,
            &format!("does not finish its start, and reads {file} again and again"),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_start_that_reads_the_same_place_too_often_is_a_violation() {
        let read = |offset| DiskOp::Read { file: "snapshot".into(), offset, len: 512 };
        let mut starts = Starts::default();
        assert!(
            (0..READS_MAX)
                .all(|_| [1, 2].iter().all(|node| starts.disk_began(*node, &read(0)).is_none()))
        );
        assert!(starts.disk_began(1, &read(512)).is_none());
        starts.booted(2);
        assert!(starts.disk_began(2, &read(0)).is_none());
        assert!(starts.disk_began(1, &read(0)).is_some());
    }
}
