//! Draws values of any serde type from a seed. Most values come from small sets, so that operations
//! meet at the same keys.
//!
//! Read next: `random` for types that say what they need, `samples` for the others.

mod random;
mod samples;

use std::sync::Arc;

use serde::de::DeserializeOwned;

pub(super) use self::random::{tags, variants};
pub(super) use self::samples::Samples;
use super::value::Value;
use crate::entropy::{Entropy, Owner, Stream};

/// The tries for a type that refuses some values.
const TRIES: usize = 100;

/// From this depth on, lists are empty and options are `None`, so that recursive types end.
const DEPTH_FULL: usize = 6;

const NUMBERS: [&str; 14] = [
    "u8", "u16", "u32", "u64", "u128", "usize", "i8", "i16", "i32", "i64", "i128", "isize", "f32",
    "f64",
];

/// The values of one seed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Spread {
    /// As [`Draw::any`] promises.
    Small,
    /// Many different keys, so that a state grows.
    Wide,
    /// Small values, and some at the limits of their types.
    Extreme,
}

/// The randomness for one client's operations.
#[derive(Debug)]
pub struct Draw {
    stream: Stream,
    unique: u64,
    pub(super) spread: Spread,
    pub(super) samples: Arc<Samples>,
}

impl Draw {
    pub(super) fn new(stream: Stream, client: u64) -> Self {
        // A client has fewer operations than this, and people can read the number.
        Self {
            stream,
            unique: client.saturating_mul(1_000_000_000),
            spread: Spread::Small,
            samples: Arc::default(),
        }
    }

    /// The randomness for work that is the same for all seeds.
    pub(super) fn fixed() -> Self {
        Self::new(Entropy::new(0).stream(Owner::Client, 0), 0)
    }

    /// A number from `low` to `high`, both included.
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        self.stream.between(low.min(high), high.max(low))
    }

    /// One of some values.
    ///
    /// # Panics
    /// If there are none.
    pub fn pick<T: Clone>(&mut self, values: &[T]) -> T {
        assert!(!values.is_empty(), "found no values to pick from, expected at least one");
        values[self.below(values.len())].clone()
    }

    /// A number that no other call in this run returns.
    pub const fn unique(&mut self) -> u64 {
        self.unique += 1;
        self.unique
    }

    /// Any value of a type. Most numbers are below 4, and all are at most 100. Texts are `a` to
    /// `d`, and lists have up to 3 items.
    ///
    /// # Panics
    /// If the type accepts none of these, and the storm has no example of it.
    pub fn any<T: DeserializeOwned>(&mut self) -> T {
        self.variant(None).unwrap_or_else(|why| {
            panic!("`Draw::any` cannot draw a value ({why}); add one by `.example(value)`")
        })
    }

    /// As [`Self::any`], with a given variant of an enum.
    pub(super) fn variant<T: DeserializeOwned>(
        &mut self,
        variant: Option<&str>,
    ) -> Result<T, random::Error> {
        let mut tries_left = TRIES;
        loop {
            match random::value(self, variant) {
                Err(_) if tries_left > 0 => tries_left -= 1,
                drawn => return drawn,
            }
        }
    }

    pub(super) fn below(&mut self, count: usize) -> usize {
        usize::try_from(self.stream.below(count as u64)).unwrap_or_default()
    }

    fn is_extreme(&mut self) -> bool {
        self.spread == Spread::Extreme && self.below(8) == 0
    }

    fn usual(&mut self) -> u64 {
        let high =
            if self.below(if self.spread == Spread::Wide { 2 } else { 8 }) == 0 { 100 } else { 3 };
        self.between(0, high)
    }

    /// A number of one of the [`NUMBERS`].
    fn number(&mut self, name: &'static str) -> Value {
        let (family, bits) = (&name[..1], name[1..].parse().unwrap_or(64_u32));
        let is_negative = family == "i" && self.below(4) == 0;
        let digits = match (family, self.is_extreme()) {
            ("f", false) => format!("{}.0", self.usual()),
            ("f", true) => self
                .pick(&["0.1", "-1.5", "1e-30", if bits == 32 { "3e38" } else { "1e308" }])
                .to_owned(),
            (_, false) => {
                (self.usual().cast_signed() * if is_negative { -1 } else { 1 }).to_string()
            }
            (_, true) => {
                let most = u128::MAX >> (128 - bits + u32::from(family == "i"));
                // The limits of narrower types find casts.
                let edge = (1 << self.pick(&[7, 8, 16, 31, 32, 63, 64])) - self.pick(&[0, 1]);
                let size = self.pick(&[most, most, most - 1, most / 2 + 1, edge, edge]).min(most);
                if is_negative { format!("-{}", size + 1) } else { size.to_string() }
            }
        };
        Value::Number(digits, name)
    }

    fn text(&mut self) -> String {
        if self.is_extreme() {
            let (text, count) = self.pick(&[
                ("", 1),
                ("", 1),
                (" ", 1),
                ("A/b:c.d", 1),
                ("é", 1),
                ("€", 90),
                ("x", 256),
                ("x", 5_000),
            ]);
            return text.repeat(count);
        }

        let letter = self.pick(&["a", "b", "c", "d"]);
        if self.spread == Spread::Wide {
            format!("{letter}{}", self.below(25))
        } else {
            letter.to_owned()
        }
    }

    /// The length of a list or a map.
    fn length(&mut self, depth: usize) -> usize {
        match depth {
            ..=2 if self.is_extreme() && self.below(4) == 0 => 40,
            ..DEPTH_FULL => self.below(4),
            _ => 0,
        }
    }
}
