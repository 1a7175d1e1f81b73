//! Maps whose type serde does not show. Ordered ones keep their order, and runs with hashed ones
//! repeat.
#![expect(clippy::disallowed_types, reason = "users have hash maps")]

use std::{collections, fmt};

use serde::de::{MapAccess, Visitor};
use serde::ser::SerializeMap as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use squall_raft::{Applying, Machine};

use crate::Package;

type Hashed = collections::HashMap<String, u8>;

/// Writes a map as most crates do.
fn one_by_one<'a, S: Serializer>(
    mut all: impl ExactSizeIterator<Item = (&'a String, &'a u8)>,
    to: S,
) -> Result<S::Ok, S::Error> {
    let mut map = to.serialize_map(Some(all.len()))?;
    all.try_for_each(|(key, value)| map.serialize_entry(key, value))?;
    map.end()
}

/// A map in the order of insertion.
#[derive(Default)]
struct LinkedHashMap(Vec<(String, u8)>);

impl Serialize for LinkedHashMap {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        one_by_one(self.0.iter().map(|(key, value)| (key, value)), to)
    }
}

impl<'de> Deserialize<'de> for LinkedHashMap {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_map(Self::default())
    }
}

impl<'de> Visitor<'de> for LinkedHashMap {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self, A::Error> {
        std::iter::from_fn(|| map.next_entry().transpose()).collect::<Result<_, _>>().map(Self)
    }
}

/// The hash map of another crate.
#[derive(Default, Deserialize)]
struct HashMap(Hashed);

impl Serialize for HashMap {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        one_by_one(self.0.iter(), to)
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Flat<T> {
    #[serde(flatten)]
    map: T,
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "kind")]
enum Tagged {
    Sizes(Hashed),
}

#[derive(Default, Serialize, Deserialize)]
pub struct Queues {
    plain: LinkedHashMap,
    flat: Flat<LinkedHashMap>,
    hashed: (Flat<Hashed>, Box<HashMap>, Option<Tagged>),
}

impl Machine for Queues {
    type Command = u8;
    type Answer = [Option<u8>; 2];

    fn apply(&mut self, size: u8, at: &Applying) -> Self::Answer {
        let queues = [&mut self.plain.0, &mut self.flat.map.0];
        let oldest = queues.map(|queue| {
            queue.push((format!("{size} at {}", at.index), size));
            (queue.len() > 4).then(|| queue.remove(0).1)
        });
        let sizes = || Hashed::from_iter(self.plain.0.iter().cloned());
        self.hashed =
            (Flat { map: sizes() }, HashMap(sizes()).into(), Some(Tagged::Sizes(sizes())));
        oldest
    }
}

pub fn ordered_maps_keep_their_order_and_hashed_ones_repeat() {
    Package::new("maps", "engine: (snapshot_entries: 5),").run(("maps", ""), "brief --exact", 0);
}
