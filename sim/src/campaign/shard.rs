//! One part of an exploration that is spread over machines, such as the third of 64.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The maximum number of parts.
const COUNT_MAX: u32 = 10_000;

/// A part, and the number of all parts.
///
/// ```
/// use squall_sim::campaign::shard::Shard;
///
/// let shard: Shard = "3/64".parse().unwrap();
/// assert_eq!((shard.number(), shard.count()), (3, 64));
/// assert!("65/64".parse::<Shard>().is_err());
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Shard {
    number: u32,
    count: u32,
}

impl Shard {
    /// Its number, counted from 1.
    #[must_use]
    pub const fn number(self) -> u32 {
        self.number
    }

    /// The number of all parts.
    #[must_use]
    pub const fn count(self) -> u32 {
        self.count
    }
}

/// The whole, as one part.
impl Default for Shard {
    fn default() -> Self {
        Self { number: 1, count: 1 }
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number, self.count)
    }
}

/// The text is no shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a part and the number of parts, such as 3/64 (at most {} parts)", COUNT_MAX)]
pub struct NotAShard;

impl FromStr for Shard {
    type Err = NotAShard;

    fn from_str(text: &str) -> Result<Self, NotAShard> {
        let numbers = text
            .split_once('/')
            .and_then(|(number, count)| Some((number.parse().ok()?, count.parse().ok()?)));
        match numbers {
            Some((number @ 1.., count)) if number <= count && count <= COUNT_MAX => {
                Ok(Self { number, count })
            }
            _ => Err(NotAShard),
        }
    }
}

impl TryFrom<String> for Shard {
    type Error = NotAShard;

    fn try_from(text: String) -> Result<Self, NotAShard> {
        text.parse()
    }
}

impl From<Shard> for String {
    fn from(shard: Shard) -> Self {
        shard.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shard_is_one_of_those_that_there_are() {
        for text in ["1/1", "64/64", "10000/10000"] {
            assert_eq!(text.parse::<Shard>().map(String::from).as_deref(), Ok(text));
        }
        for text in ["", "/", "0/4", "5/4", "1/0", "1/10001", "-1/4", "1/4/4", "1 /4", "a/b"] {
            assert_eq!(text.parse::<Shard>(), Err(NotAShard), "{text}");
        }
    }
}
