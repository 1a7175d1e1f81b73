//! The ways to draw the commands of one type, behind a trait without that type.

use std::collections::BTreeMap;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::draw::{self, Draw, Spread};
use super::value::{self, Value};

type DrawFn<C> = Box<dyn Fn(&mut Draw) -> C + Send + Sync>;

/// All that the user has said about drawing.
#[doc(hidden)]
pub struct Commands<C> {
    /// Operations that were added or replaced; `None` for one that was left out.
    pub given: BTreeMap<String, Option<DrawFn<C>>>,
    pub values: Values,
}

#[derive(Default)]
#[doc(hidden)]
pub struct Values {
    pub examples: Vec<Value>,
    pub are_small: bool,
    /// The names of the operations that are async functions.
    pub clients: Vec<String>,
    /// The names of the operations that the model and the checks need not know.
    pub left_out: Vec<String>,
}

impl<C> Default for Commands<C> {
    fn default() -> Self {
        Self { given: BTreeMap::new(), values: Values::default() }
    }
}

#[doc(hidden)]
pub trait Drawn {
    /// The names of the operations.
    fn names(&self, draw: &mut Draw) -> Result<Vec<String>, String>;

    /// Draws a command of an operation.
    fn draw(&self, operation: &str, draw: &mut Draw) -> Result<Value, String>;

    /// Returns whether the user's code draws an operation. Its commands are sent as they are.
    fn is_given(&self, operation: &str) -> bool;

    fn is_command(&self, text: &str) -> bool;

    fn values(&self) -> &Values;
}

impl<C: Serialize + DeserializeOwned> Drawn for Commands<C> {
    fn names(&self, draw: &mut Draw) -> Result<Vec<String>, String> {
        let variants = match draw::variants::<C>(draw) {
            [] if self.given.is_empty() || self.given.values().any(Option::is_none) => {
                draw::tags::<C>(draw)
            }
            variants => variants.iter().map(|name| (*name).to_owned()).collect(),
        };
        let mut names = variants.clone();
        for (name, given) in &self.given {
            match (names.iter().position(|known| known == name), given) {
                (None, Some(_)) => names.push(name.clone()),
                (Some(at), None) => drop(names.remove(at)),
                (None, None) => {
                    let method =
                        if self.values.left_out.contains(name) { "without" } else { "internal" };
                    return Err(format!(
                        "found `{method}({name:?})`, expected one of {}",
                        variants.join(", ")
                    ));
                }
                (Some(_), Some(_)) => {}
            }
        }
        Ok(names)
    }

    fn draw(&self, operation: &str, draw: &mut Draw) -> Result<Value, String> {
        let Some(Some(given)) = self.given.get(operation) else {
            return draw
                .variant::<C>(Some(operation))
                .map(|command| Value::of(&command))
                .map_err(|why| why.to_string());
        };
        let spread = std::mem::replace(&mut draw.spread, Spread::Small);
        let command = given(draw);
        draw.spread = spread;
        Ok(Value::of(&command))
    }

    fn is_given(&self, operation: &str) -> bool {
        self.given.contains_key(operation)
    }

    fn is_command(&self, text: &str) -> bool {
        value::parse::<C>(text).is_ok()
    }

    fn values(&self) -> &Values {
        &self.values
    }
}
