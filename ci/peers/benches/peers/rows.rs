//! The rows and their contenders.

use raft::ReadOnlyOption;
use raft::storage::MemStorage;
use squall_peers::trio::ours::{Direct, Ready};
use squall_peers::trio::peer::Node;
use squall_peers::trio::store::Lean;

use crate::sample::{Sample, Work};
use crate::{reads, trio};

/// A contender in a row.
pub struct Contender {
    /// The name in the table.
    pub name: &'static str,
    /// True if the contender is a peer, with which the others are compared.
    pub is_peer: bool,
    work: Box<dyn FnMut() -> Work>,
}

/// A row of the table.
pub struct Row {
    /// The name in the table.
    pub name: &'static str,
    /// The unit of the figure.
    pub unit: &'static str,
    /// The unit for the counts of messages and allocations.
    pub per: &'static str,
    repeats: u64,
    contenders: Vec<Contender>,
}

/// The results of one contender.
pub struct Measured {
    /// The name of the contender.
    pub name: &'static str,
    /// True if it is a peer.
    pub is_peer: bool,
    /// One sample per round.
    pub samples: Vec<Sample>,
}

impl Row {
    /// Runs a warm-up turn of each contender, and then one turn of each per round. Each round
    /// starts with another contender.
    pub fn measure(mut self, rounds: usize) -> (Self, Vec<Measured>) {
        let mut measured: Vec<Measured> = Vec::new();
        for contender in &mut self.contenders {
            Sample::of(1, &mut contender.work);
            measured.push(Measured {
                name: contender.name,
                is_peer: contender.is_peer,
                samples: Vec::new(),
            });
        }
        for round in 0..rounds {
            for turn in 0..measured.len() {
                let at = (turn + round) % measured.len();
                measured[at].samples.push(Sample::of(self.repeats, &mut self.contenders[at].work));
            }
        }
        (self, measured)
    }
}

fn peer(name: &'static str, work: impl FnMut() -> Work + 'static) -> Contender {
    Contender { name, is_peer: true, work: Box::new(work) }
}

fn ours(name: &'static str, work: impl FnMut() -> Work + 'static) -> Contender {
    Contender { name, is_peer: false, work: Box::new(work) }
}

/// All rows.
pub fn all() -> Vec<Row> {
    vec![
        in_process("in-process-1", 1, 2),
        in_process("in-process-16", 16, 4),
        in_process("in-process-256", 256, 8),
        reads("reads-1", 1),
        reads("reads-16", 16),
        reads("reads-256", 256),
    ]
}

/// Three nodes without links, clocks and disks. Each batch is proposed and its messages are
/// delivered until none is left; then the next one follows.
fn in_process(name: &'static str, size: usize, repeats: u64) -> Row {
    Row {
        name,
        unit: "proposals per CPU second",
        per: "proposal",
        repeats,
        contenders: vec![
            peer("raft-rs", trio::batches(size, |at| Node::<Lean>::new(at, true))),
            ours("squall", trio::batches(size, Direct::new)),
            peer("raft-rs, quiet", trio::batches(size, |at| Node::<Lean>::new(at, false))),
            ours("squall, ready", trio::batches(size, Ready::new)),
            peer(
                "raft-rs, quiet, MemStorage",
                trio::batches(size, |at| Node::<MemStorage>::new(at, false)),
            ),
        ],
    }
}

/// Clients read at the leader of the same three nodes. Each batch is answered before the next one
/// is requested.
fn reads(name: &'static str, size: u64) -> Row {
    Row {
        name,
        unit: "reads per CPU second",
        per: "read",
        repeats: 4,
        contenders: vec![
            peer(
                "raft-rs, lease",
                reads::by_lease(size, |at| Node::<Lean>::reading(at, ReadOnlyOption::LeaseBased)),
            ),
            ours("squall, lease", reads::by_lease(size, Direct::with_lease)),
            peer(
                "raft-rs, safe",
                reads::by_round(size, |at| Node::<Lean>::reading(at, ReadOnlyOption::Safe)),
            ),
            ours("squall, round", reads::by_round(size, Direct::new)),
            ours("squall, ready, round", reads::by_round(size, Ready::new)),
        ],
    }
}
