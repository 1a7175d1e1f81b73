//! Blocks of operations that must come in one piece, their zones, and the order of the blocks.
//!
//! The zone of a block reaches from its first return to its last invocation. If the return is
//! first, the block must last for the whole zone, so no two such zones may overlap. Otherwise the
//! whole block can happen at one moment in between, which must be outside of those zones.
//!
//! All results are for the history of the first `end` events. Operations that return later may have
//! taken effect, but need not have.
//! Not here: compare-and-sets that failed (`refused`).

use super::calls::{Call, Calls, NONE, Node};
use crate::mutants::mutant;
use crate::sort;

/// A block: a write, the operations that followed it, and their reads. It may begin with the
/// initial value instead.
#[derive(Debug, Clone, Copy)]
struct Block {
    first: Node,
    first_return: u32,
    last_invocation: u32,
}

/// The maximum number of blocks that a block may pass to make room for an operation that failed.
const REACH: usize = 256;

impl Block {
    fn is_forward(&self) -> bool {
        self.first_return < self.last_invocation
    }

    /// Returns the moment at which the block happens: when all its operations were invoked, or at
    /// the end of the zone around that moment. A block that must last for some time begins at its
    /// first return.
    fn begins(&self, zones: &[(u32, u32)]) -> u32 {
        if self.is_forward() { self.first_return } else { outside(zones, self.last_invocation) }
    }
}

/// The limits that the reads of one value set to the time of its block.
#[derive(Debug, Clone, Copy)]
struct Reads {
    first_return: u32,
    last_invocation: u32,
    /// The latest read that was noted; `Blocks::next_read` links to the others.
    last: u32,
}

pub(super) struct Blocks {
    /// By node.
    reads: Vec<Reads>,
    /// By node: the value that came right after it.
    after: Vec<Node>,
    /// By operation: the read of the same value that was noted before it.
    next_read: Vec<u32>,
    /// The blocks in their order.
    blocks: Vec<Block>,
    /// By node: whether some operation must have seen it, or written it by a compare-and-set.
    is_needed: Vec<bool>,
    needed: usize,
}

impl Blocks {
    /// `None` if there is no order of the operations in the first `end` events.
    pub(super) fn new(calls: &Calls, end: u32) -> Option<Self> {
        let nodes = calls.writers.len() + 1;
        let nothing = Reads { first_return: u32::MAX, last_invocation: 0, last: NONE };
        let mut blocks = Self {
            reads: vec![nothing; nodes],
            after: vec![NONE; nodes],
            next_read: vec![NONE; calls.calls.len()],
            blocks: Vec::new(),
            is_needed: vec![false; nodes],
            needed: 0,
        };

        for (operation, call) in (0..).zip(&calls.calls) {
            if calls.spans[operation as usize].returned <= end {
                blocks.note(calls, end, operation, *call)?;
            }
        }
        blocks.gather(calls, end)?;
        blocks.arrange()?;
        Some(blocks)
    }

    /// Notes the consequences of an answer.
    fn note(&mut self, calls: &Calls, end: u32, operation: u32, call: Call) -> Option<()> {
        match call {
            Call::Read(node) => {
                self.need(calls, end, node)?;
                let span = calls.spans[operation as usize];
                let reads = &mut self.reads[node as usize];
                reads.first_return = reads.first_return.min(span.returned);
                reads.last_invocation = reads.last_invocation.max(span.invoked);
                self.next_read[operation as usize] = std::mem::replace(&mut reads.last, operation);
                Some(())
            }
            Call::Swap { piece, .. } => self.need(calls, end, piece),
            Call::Write(_) | Call::Append(_) | Call::Refused(_) => Some(()),
        }
    }

    /// Marks a value as needed, and all values from which it grew.
    fn need(&mut self, calls: &Calls, end: u32, mut node: Node) -> Option<()> {
        loop {
            if node == NONE {
                return None;
            }
            if std::mem::replace(&mut self.is_needed[node as usize], true) {
                return Some(());
            }

            self.needed += 1;
            if node == calls.initial {
                return Some(());
            }
            if end < calls.span_of(node).invoked {
                return None;
            }
            let before = match calls.call_of(node) {
                Call::Append(piece) => calls.before[piece as usize],
                Call::Swap { expected, .. } => expected,
                _ => return Some(()),
            };
            if before == NONE || self.after[before as usize] != NONE {
                return None;
            }
            self.after[before as usize] = node;
            node = before;
        }
    }

    /// Follows each block from its beginning. A write or append that no operation saw is a block by
    /// itself.
    fn gather(&mut self, calls: &Calls, end: u32) -> Option<()> {
        let mut followed = 0;
        if self.is_needed[calls.initial as usize] {
            followed += self.follow(calls, end, calls.initial)?;
        }

        for (piece, writer) in (0..).zip(&calls.writers) {
            let is_write = matches!(calls.calls[*writer as usize], Call::Write(_));
            let span = calls.spans[*writer as usize];
            if self.is_needed[piece as usize] {
                if is_write {
                    followed += self.follow(calls, end, piece)?;
                }
            } else if span.returned <= end {
                self.blocks.push(Block {
                    first: piece,
                    first_return: span.returned,
                    last_invocation: span.invoked,
                });
            }
        }
        // The remaining values wait for each other in a cycle.
        (followed == self.needed || mutant!(CirclesAreBlocks)).then_some(())
    }

    /// Adds the block that begins with `first`, if it has an order. Returns the number of its
    /// values.
    fn follow(&mut self, calls: &Calls, end: u32, first: Node) -> Option<usize> {
        let mut block = Block { first, first_return: u32::MAX, last_invocation: 0 };
        let (mut node, mut values) = (first, 0);
        while node != NONE {
            values += 1;
            if node == calls.initial {
                block.first_return = 0;
            } else {
                let span = calls.span_of(node);
                let returned = if span.returned <= end { span.returned } else { u32::MAX };
                block.add(returned, span.invoked)?;
            }
            let reads = self.reads[node as usize];
            block.add(reads.first_return, reads.last_invocation)?;
            node = self.after[node as usize];
        }
        self.blocks.push(block);
        Some(values)
    }

    /// Sorts the blocks by their moments; `None` if one has none.
    fn arrange(&mut self) -> Option<()> {
        let forward = self.blocks.iter().filter(|block| block.is_forward());
        let mut zones: Vec<(u32, u32)> =
            forward.map(|block| (block.first_return, block.last_invocation)).collect();
        zones.sort_unstable();
        if zones.windows(2).any(|pair| pair[1].0 < pair[0].1) && !mutant!(ZonesOverlap) {
            return None;
        }
        if self.blocks.iter().any(|block| block.first_return < block.begins(&zones))
            && !mutant!(BlocksWithinZones)
        {
            return None;
        }

        // A zone that ends where another block begins comes first, because it began earlier.
        sort::by_number(&mut self.blocks, |block| {
            2 * u64::from(block.begins(&zones)) + u64::from(!block.is_forward())
        });
        Some(())
    }

    /// For each of these failed operations, moves a block to a place where the value is not the
    /// expected one; `None` if no block can be moved.
    ///
    /// Blocks change places only if real time allows both orders.
    pub(super) fn make_way(&mut self, calls: &Calls, end: u32, homeless: &[u32]) -> Option<()> {
        homeless.iter().try_for_each(|refused| self.make_way_for(calls, end, *refused))
    }

    fn make_way_for(&mut self, calls: &Calls, end: u32, refused: u32) -> Option<()> {
        let Call::Refused(unexpected) = calls.calls[refused as usize] else { return None };
        let until = calls.spans[refused as usize].returned;
        // The failed operation must come before this block, which has an operation that was invoked
        // after its return.
        let late = self
            .blocks
            .iter()
            .position(|block| until < block.last_invocation)
            .unwrap_or(self.blocks.len());

        if let Some(place) = self.movable_from_before(late, unexpected) {
            self.blocks[place..late].rotate_left(1);
        } else if let Some(place) = self.movable_from_behind(calls, late, until, unexpected) {
            self.blocks[late..=place].rotate_right(1);
        } else {
            let may_precede = |block: &Block| {
                self.blocks.get(late).is_none_or(|late| block.last_invocation <= late.first_return)
            };
            let block = self
                .unneeded(calls, end)
                .find(|block| block.last_invocation <= until && may_precede(block))?;
            self.blocks.insert(late, block);
        }
        Some(())
    }

    /// Finds a block that can also be the last one before `late`.
    fn movable_from_before(&self, late: usize, unexpected: Node) -> Option<usize> {
        let ahead = late.checked_sub(1)?;
        let mut overtaken = self.blocks[ahead].last_invocation;
        (late.saturating_sub(REACH)..ahead).rev().find(|place| {
            let block = &self.blocks[*place];
            let in_time = overtaken <= block.first_return || mutant!(BlocksMoveBack);
            let fits = in_time && self.last_value(block) != unexpected;
            overtaken = overtaken.max(block.last_invocation);
            fits
        })
    }

    /// Finds a block after `late` that can also be before it, and that may have begun by `until`.
    fn movable_from_behind(
        &self,
        calls: &Calls,
        late: usize,
        until: u32,
        unexpected: Node,
    ) -> Option<usize> {
        let mut overtakes = self.blocks.get(late)?.first_return;
        (late + 1..self.blocks.len().min(late + REACH)).find(|place| {
            let block = &self.blocks[*place];
            let may_begin = ![calls.initial, unexpected].contains(&block.first)
                && calls.span_of(block.first).invoked <= until;
            let in_time = block.last_invocation <= overtakes || mutant!(BlocksMoveAhead);
            let fits = may_begin && in_time;
            overtakes = overtakes.min(block.first_return);
            fits
        })
    }

    /// Returns writes of unknown outcome that no operation saw, and that have not been placed yet.
    fn unneeded<'a>(&'a self, calls: &'a Calls, end: u32) -> impl Iterator<Item = Block> + 'a {
        (0..).zip(&calls.writers).filter_map(move |(first, writer)| {
            let span = calls.spans[*writer as usize];
            let is_write =
                matches!(calls.calls[*writer as usize], Call::Write(_) | Call::Append(_));
            let is_free = is_write
                && span.invoked <= end
                && end < span.returned
                && !self.is_needed[first as usize];
            let is_new = || self.blocks.iter().all(|block| block.first != first);
            (is_free && is_new()).then_some(Block {
                first,
                first_return: u32::MAX,
                last_invocation: span.invoked,
            })
        })
    }

    fn last_value(&self, block: &Block) -> Node {
        let mut node = block.first;
        while self.after[node as usize] != NONE {
            node = self.after[node as usize];
        }
        node
    }

    /// Returns all operations except the failed ones, in the order of the blocks, each with the
    /// value after it.
    pub(super) fn order(&self, calls: &Calls) -> Vec<(u32, Node)> {
        let mut order = Vec::with_capacity(calls.calls.len());
        for block in &self.blocks {
            let mut node = block.first;
            while node != NONE {
                if node != calls.initial {
                    order.push((calls.writers[node as usize], node));
                }
                let (mut read, from) = (self.reads[node as usize].last, order.len());
                while read != NONE {
                    order.push((read, node));
                    read = self.next_read[read as usize];
                }
                order[from..].sort_unstable_by_key(|(read, _)| calls.spans[*read as usize].invoked);
                node = self.after[node as usize];
            }
        }
        order
    }
}

impl Block {
    /// Adds the next part of the block; `None` if that part returned before an earlier part was
    /// invoked.
    fn add(&mut self, first_return: u32, last_invocation: u32) -> Option<()> {
        if first_return < self.last_invocation && !mutant!(BlocksHaveNoOrder) {
            return None;
        }
        self.first_return = self.first_return.min(first_return);
        self.last_invocation = self.last_invocation.max(last_invocation);
        Some(())
    }
}

/// Returns this moment, or the end of the zone around it.
fn outside(zones: &[(u32, u32)], moment: u32) -> u32 {
    let before = zones.partition_point(|(from, _)| *from < moment);
    before.checked_sub(1).map_or(moment, |zone| zones[zone].1.max(moment))
}
