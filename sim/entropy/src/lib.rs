//! The source of every random decision of a run: one 64-bit seed.
//!
//! There are two kinds of draws. *Streams* (ChaCha8) serve owners that draw in an order of their
//! own: a client, a boot, the swarm. If the order can shift between two variants of a run, draws
//! are *stateless*: `v1::mix` of a key and the subject of the draw. A removed fault or message then
//! leaves every other draw unchanged.
//!
//! This crate is an inner part of `squall-sim`, whose paths are the public ones.
//! Not here: the decisions that use the draws. Read next: `v1`, which never changes.

// Items are hidden only in the docs of this crate, so that `squall-sim` can show them and
// `missing_docs` still applies.
#[cfg_attr(doc, doc(hidden))]
pub mod v1;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

/// The owner of a key or a stream. The number is part of every recorded seed: never reuse one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u64)]
#[cfg_attr(doc, doc(hidden))]
pub enum Owner {
    /// The choices of the swarm, and every drawn setting of a plan.
    Plan = 1,
    /// A client's operations.
    Client = 2,
    /// A node's boots: their 64 bits of entropy and their first clock times.
    Boot = 3,
    /// A directed link between nodes.
    Link = 4,
    /// A node's disk.
    Disk = 5,
    /// Tie-breaks of events at the same instant.
    Tie = 6,
    /// Targets of faults, drawn when the fault begins.
    Target = 7,
    /// Links between clients and nodes.
    ClientLink = 8,
    /// madsim's executor and network.
    Executor = 9,
    /// The times at which halted nodes are restarted.
    Operator = 10,
}

/// The seed of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(doc, doc(hidden))]
pub struct Entropy {
    seed: u64,
}

impl Entropy {
    /// The source of all draws for a seed.
    #[must_use]
    pub const fn new(seed: u64) -> Self {
        Self { seed }
    }

    /// A sequential stream for the `n`th owner of a kind.
    #[must_use]
    pub fn stream(self, owner: Owner, n: u64) -> Stream {
        let mut key = [0; 32];
        for (slot, word) in
            key.chunks_exact_mut(8).zip([self.seed, owner as u64, n, 0x7371_7561_6c6c_0001])
        {
            slot.copy_from_slice(&word.to_le_bytes());
        }
        Stream { rng: ChaCha8Rng::from_seed(key) }
    }

    /// A key for stateless draws of the `n`th owner of a kind.
    #[must_use]
    pub fn key(self, owner: Owner, n: u64) -> u64 {
        self.stream(owner, n).u64()
    }
}

/// A sequential source of random numbers with one owner.
///
/// ```
/// use squall_entropy::{Entropy, Owner};
///
/// let mut mine = Entropy::new(7).stream(Owner::Client, 1);
/// let mut same = Entropy::new(7).stream(Owner::Client, 1);
/// let mut other = Entropy::new(7).stream(Owner::Client, 2);
/// assert_eq!(mine.u64(), same.u64());
/// assert_ne!(mine.u64(), other.u64());
/// ```
#[derive(Clone, Debug)]
#[cfg_attr(doc, doc(hidden))]
pub struct Stream {
    rng: ChaCha8Rng,
}

impl Stream {
    /// 64 random bits.
    pub fn u64(&mut self) -> u64 {
        self.rng.next_u64()
    }

    /// A number from 0 to `n - 1`; 0 if `n` is 0.
    pub fn below(&mut self, n: u64) -> u64 {
        v1::below(self.u64(), n)
    }

    /// A number from `low` to `high`, both included; `low` if they are the wrong way round.
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        v1::between(self.u64(), low, high)
    }

    /// True with a probability of `ppm` in a million.
    pub fn chance_ppm(&mut self, ppm: u32) -> bool {
        v1::chance_ppm(self.u64(), ppm)
    }
}
