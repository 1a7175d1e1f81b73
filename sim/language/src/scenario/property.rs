//! The names of the properties that a scenario may expect to be violated: `expect: Violates(..)`.
//!
//! Not here: the checkers of these properties ([`squall_checkers`]).

use std::fmt;

use serde::de::{self, Unexpected, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use squall_checkers::violation::Property as Judged;

use super::error::suggest;

/// A property with a checker, identified by its stable name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Property(&'static str);

impl Property {
    /// Every name with its promise. The properties are those of online checkers and of clients'
    /// histories.
    pub const ALL: &'static [(&'static str, &'static str)] = &judged();

    /// The property with this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().find(|(known, _)| *known == name).map(|(known, _)| Self(known))
    }

    /// Its name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.0
    }
}

/// True if `Violates(..)` accepts the property. Liveness is excluded, because
/// [`Expect`](super::Expect) has variants for it.
const fn is_expected(property: Judged) -> bool {
    !property.needs().is_empty() && !matches!(property, Judged::Liveness)
}

const COUNT: usize = {
    let (mut at, mut count) = (0, 0);
    while at < Judged::ALL.len() {
        count += is_expected(Judged::ALL[at]) as usize;
        at += 1;
    }
    count
};

const fn judged() -> [(&'static str, &'static str); COUNT] {
    let mut judged = [("", ""); COUNT];
    let (mut at, mut count) = (0, 0);
    while at < Judged::ALL.len() {
        let property = Judged::ALL[at];
        if is_expected(property) {
            judged[count] = (property.name(), property.promise());
            count += 1;
        }
        at += 1;
    }
    judged
}

impl fmt::Display for Property {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

impl Serialize for Property {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.0)
    }
}

impl<'de> Deserialize<'de> for Property {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(PropertyVisitor)
    }
}

struct PropertyVisitor;

impl Visitor<'_> for PropertyVisitor {
    type Value = Property;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<_> = Property::ALL.iter().map(|(name, _)| *name).collect();
        write!(f, "the name of a property (one of {})", names.join(", "))
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<Property, E> {
        Property::from_name(name).ok_or_else(|| {
            let hint = suggest(name, Property::ALL.iter().map(|(name, _)| *name));
            let names: Vec<_> = Property::ALL.iter().map(|(name, _)| *name).collect();
            let expected = format!("one of {}{hint}", names.join(", "));
            E::invalid_value(Unexpected::Str(name), &expected.as_str())
        })
    }
}
