//! The orders that were found, as JSON.
//!
//! Not here: the search. Each of its algorithms finds one order for each key.

use super::{Json, Places};
use crate::format::UntypedRun;
use serde::Serialize;
use std::collections::BTreeMap;

/// An order of the operations on one key that explains all their answers.
#[derive(Serialize)]
struct OrderJson<'a> {
    key: &'a str,
    /// The ids of the operations. Operations that are missing had no effect.
    operations: &'a [u64],
    /// For each operation, the line of its invocation.
    lines: Vec<usize>,
}

/// Writes the orders of all keys.
pub fn orders(
    run: &dyn UntypedRun,
    orders: &BTreeMap<usize, Vec<u64>>,
) -> serde_json::Result<Json> {
    let (places, keys, lines) = (Places::new(run), run.keys(), run.lines());
    let mut all = Vec::with_capacity(orders.len());
    for (key, operations) in orders {
        let lines =
            operations.iter().map(|id| places.get(*id).map_or(0, |place| lines[place])).collect();
        all.push(OrderJson { key: &keys[*key], operations, lines });
    }
    serde_json::value::to_raw_value(&all)
}
