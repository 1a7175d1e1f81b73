//! Random requests. Keys, values and revisions come from small sets, so that they meet.

use bytes::Bytes;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};
use squall_services::objects::{
    Condition, Keys, LeaseId, Op, Range, Relation, Revision, Target, Txn,
};

const KEYS: [&[u8]; 10] =
    [b"a", b"a\0", b"a/1", b"a/2", b"a\xff", b"b", b"b/1", b"c", b"\xff", b"\xff\xff"];
const VALUES: [&str; 4] = ["", "1", "10", "2"];

pub struct Draw {
    numbers: ChaCha8Rng,
    /// The facts that the draws stay close to.
    pub revision: u64,
    pub compacted: u64,
    pub last_lease: u64,
}

impl Draw {
    pub fn new(seed: u64) -> Self {
        Self { numbers: ChaCha8Rng::seed_from_u64(seed), revision: 1, compacted: 0, last_lease: 0 }
    }

    pub fn below(&mut self, end: u64) -> u64 {
        self.numbers.next_u64() % end
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.numbers.next_u32() as usize % all.len()]
    }

    /// A revision that is kept, or one just outside of these.
    pub fn some_revision(&mut self) -> Revision {
        let first = self.compacted.saturating_sub(2).max(1);
        Revision(first + self.below(self.revision + 3 - first))
    }

    pub fn lease(&mut self) -> LeaseId {
        LeaseId((self.last_lease + 1).saturating_sub(self.below(6)).max(1))
    }

    pub fn keys(&mut self, may_be_open: bool) -> Keys {
        match self.below(if may_be_open { 8 } else { 6 }) {
            0..3 => self.pick(&KEYS).into(),
            3 => Keys::prefix(self.pick(&KEYS[..8])),
            4 | 5 => Keys::between(self.pick(&KEYS), self.pick(&KEYS)),
            6 => Keys::From(Bytes::from_static(self.pick(&KEYS))),
            _ => Keys::all(),
        }
    }

    pub fn txn(&mut self) -> Txn {
        let mut txn = Txn::new();
        txn.with_previous = self.below(2) == 0;
        txn.when = (0..self.pick(&[0, 0, 1, 1, 2])).map(|_| self.condition()).collect();
        for branch in [&mut txn.then, &mut txn.otherwise] {
            let count = self.pick(&[0, 1, 1, 1, 2, 3, 4]);
            *branch = (0..count).map(|_| self.op(count == 1)).collect();
        }
        txn
    }

    fn condition(&mut self) -> Condition {
        let target = match self.below(5) {
            0 => Target::Value(self.pick(&VALUES).into()),
            1 => Target::Created(self.some_revision()),
            2 => Target::Modified(self.some_revision()),
            3 => Target::Version(self.below(3)),
            _ => Target::Lease((self.below(2) == 0).then(|| self.lease())),
        };
        let relation =
            self.pick(&[Relation::Equal, Relation::NotEqual, Relation::Less, Relation::Greater]);
        Condition::new(self.keys(true), relation, target)
    }

    /// Etcd does not notice that a deletion without an end covers a put of its transaction. So such
    /// a deletion stands alone.
    fn op(&mut self, is_alone: bool) -> Op {
        match self.below(12) {
            0..4 => Op::put(self.pick(&KEYS), self.pick(&VALUES)),
            4 | 5 => Op::put_with_lease(self.pick(&KEYS), self.pick(&VALUES), self.lease()),
            6 => Op::delete(self.keys(is_alone)),
            kind => {
                let mut range = Range::new(self.keys(true));
                range.revision = (self.below(2) == 0).then(|| self.some_revision());
                range.limit = self.pick(&[None, None, Some(1), Some(3)]);
                (range.is_reversed, range.keys_only) = (self.below(3) == 0, self.below(4) == 0);
                if kind == 7 { Op::Count(range) } else { Op::Range(range) }
            }
        }
    }
}
