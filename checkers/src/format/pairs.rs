//! Decides whether a vector of two is a key with a value, as Jepsen writes independent keys, or is
//! itself the value.
//!
//! The reads of a file tell. With independent keys they are invoked with `[key nil]`, and otherwise
//! without a key.
//! Not here: the use of the key (`events`).

use super::spelling::{Named, Shape, named};
use super::value::Value;

/// The name and the value of each invocation of a file that has no field for its key.
pub(super) type Invocations<'a> = Box<dyn Iterator<Item = (Value, Value)> + 'a>;

/// The meaning of pairs in a file. It is decided at the first pair, so files without pairs are read
/// only once.
pub(super) struct Pairs<'a> {
    invocations: Invocations<'a>,
    have_keys: Option<bool>,
}

impl<'a> Pairs<'a> {
    pub fn new(invocations: Invocations<'a>) -> Self {
        Self { invocations, have_keys: None }
    }

    /// Splits the value of an invocation into a key and a value, if it has both. `names` are the
    /// operations of the model.
    pub fn split<'v>(
        &mut self,
        names: &[Named],
        shape: Shape,
        value: &'v Value,
    ) -> Option<&'v [Value; 2]> {
        let pair = pair(shape, value)?;
        self.have_keys
            .get_or_insert_with(|| have_keys(names, &mut self.invocations))
            .then_some(pair)
    }
}

/// Pairs have keys, unless there are reads and none of them has a key.
fn have_keys(names: &[Named], invocations: &mut Invocations<'_>) -> bool {
    let mut has_read = false;
    for (f, value) in invocations {
        let shape = f.name().and_then(|f| named(names, f).ok()).map(|named| named.shape);
        if let Some(shape @ (Shape::Read | Shape::ReadAll)) = shape {
            if pair(shape, &value).is_some() {
                return true;
            }
            has_read = true;
        }
    }
    !has_read
}

/// Returns a vector that has the form of a key and a value.
fn pair(shape: Shape, value: &Value) -> Option<&[Value; 2]> {
    let Value::List(values) = value else { return None };
    let pair: &[Value; 2] = values.as_slice().try_into().ok()?;
    let fits = match shape {
        Shape::Read | Shape::Write => true,
        // Some recorders fill in the list at the invocation already.
        Shape::ReadAll => matches!(pair[1], Value::Null | Value::List(_)),
        Shape::Cas => matches!(pair[1], Value::List(_)),
    };
    fits.then_some(pair)
}
