//! The planned operations as inputs of the key-value model.
//!
//! Not here: the requests that a system makes of them ([`crate::system::Caller`]).

use bytes::Bytes;
use squall_checkers::model::kv::{Input, Output};

use crate::plan::{Expected, Op, Operation, Value};

/// The input of an operation. `seen` is the value that its client last read or wrote at that key.
#[doc(hidden)]
pub fn input(operation: &Operation, seen: Option<&Bytes>) -> Input {
    let key = key_name(operation.key);
    match &operation.op {
        Op::Get => Input::Get { key },
        Op::Put(value) => Input::Put { key, value: bytes_of(value) },
        Op::Append(value) => Input::Append { key, value: bytes_of(value) },
        Op::Cas { expected, new } => {
            let expected = match expected {
                Expected::LastSeen => seen.cloned(),
                Expected::Absent => None,
                Expected::Value(value) => Some(bytes_of(value)),
            };
            Input::Cas { key, expected, value: bytes_of(new) }
        }
        Op::Delete => Input::Delete { key },
    }
}

/// The value that a client has now seen at the key. `None` if this answer does not tell.
#[doc(hidden)]
pub fn seen(input: &Input, output: &Output) -> Option<Option<Bytes>> {
    match (input, output) {
        (Input::Get { .. }, Output::Value(value)) => Some(value.clone()),
        (Input::Put { value, .. }, _) => Some(Some(value.clone())),
        (Input::Cas { value, .. }, Output::Changed(true)) => Some(Some(value.clone())),
        (Input::Delete { .. }, _) => Some(None),
        _ => None,
    }
}

/// The name of a key: `k0`, `k1` and so on. Nearly all keys are among the first ones, which need no
/// formatting.
fn key_name(key: u64) -> Bytes {
    const FIRST: [&str; 8] = ["k0", "k1", "k2", "k3", "k4", "k5", "k6", "k7"];
    match usize::try_from(key).ok().and_then(|key| FIRST.get(key)) {
        Some(name) => Bytes::from_static(name.as_bytes()),
        None => Bytes::from(format!("k{key}")),
    }
}

fn bytes_of(value: &Value) -> Bytes {
    value.to_bytes().into()
}
