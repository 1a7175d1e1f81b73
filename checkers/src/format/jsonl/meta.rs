//! The meta line, which describes the file.

use super::super::error::{Misplaced, Place, Wrong};
use serde::Deserialize;
use serde_json::Value as Json;

/// The description of a file. Other fields are for people.
#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
pub(super) struct Meta {
    /// The number of operations.
    pub ops: Option<u64>,
    /// The spelling of "nothing there": only `null` if this is given, otherwise also an empty
    /// string.
    absent: Option<Absent>,
    /// The name of the model.
    pub model: Option<String>,
}

#[derive(Debug, PartialEq, Eq, Deserialize)]
enum Absent {
    #[serde(rename = "null")]
    Null,
}

impl Meta {
    /// Parses a meta line; `None` if the line is not one.
    pub fn parse(line: &str, number: usize) -> Result<Option<Self>, Misplaced> {
        let Ok(Json::Object(mut pairs)) = serde_json::from_str(line) else { return Ok(None) };
        if pairs.len() != 1 {
            return Ok(None);
        }
        let Some(meta) = pairs.remove("meta") else { return Ok(None) };
        match Self::deserialize(meta) {
            Ok(meta) => Ok(Some(meta)),
            Err(error) => {
                let expected = "`meta` with a number as `ops`, a name as `model`, and \"null\" as \
                                `absent`, each if at all";
                Err(Wrong::new(format!("a meta line that is none ({error})"), expected)
                    .at(Place::line(number)))
            }
        }
    }

    /// Returns whether an empty string is a value like any other.
    pub fn empty_is_present(&self) -> bool {
        self.absent.is_some()
    }
}
