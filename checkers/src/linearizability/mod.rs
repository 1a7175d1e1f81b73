//! Linearizability: decides whether one order of the operations explains all answers.
//!
//! Every operation must seem to take effect at once, at some time between its invocation and its
//! return (Herlihy and Wing). Operations of unknown outcome may take effect at any time after their
//! invocation, or never. Objects do not influence each other, so each key is judged alone (the
//! property is local). The verdict is exact: [`Verdict::Unknown`] is returned only if a limit was
//! hit, and [`Verdict::Ok`] only with an order that was replayed.
//!
//! Not here: histories (`history`), the meaning of operations (`model`).
//! Read next: `any_history`, `object`, `algorithm`.

mod algorithm;
mod any_history;
mod bits;
mod config;
mod decrease;
mod depth;
mod explain;
mod interned;
mod keys;
mod limits;
mod object;
mod partition;
mod pending;
mod reported_order;
mod search;
mod states;
mod steps;
mod stream;
mod unique;

use std::collections::BTreeMap;

pub use algorithm::Algorithm;
use algorithm::SearchResult;
pub(crate) use any_history::{AnyHistory, HistoryOf};
#[cfg(feature = "format")]
pub(crate) use explain::explain_key;
pub use explain::{Answer, Core, Explanation, Reached, Relation, Source, explain};
pub(crate) use keys::OfKey;
pub use limits::{Limit, Limits, PENDING_MAX, Time};
use object::Object;
pub use stream::{SoFar, Stream, StreamError};

pub use self::reported_order::verify_witness;
use crate::history::History;
use crate::model::Model;

/// The result of a check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict<K> {
    /// Linearizable. For each key, the ids of its operations in an order that proves it. Operations
    /// that are not in the order had no effect.
    Ok(BTreeMap<K, Vec<u64>>),
    /// Not linearizable.
    Illegal(Illegal<K>),
    /// No key was found to be illegal, and this one could not be decided.
    Unknown {
        /// The first such key.
        key: K,
        /// The limit that was hit.
        limit: Limit,
    },
}

/// Evidence that a history is not linearizable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Illegal<K> {
    /// The object.
    pub key: K,
    /// The first operation that no order can explain. If the history of this key ended just before
    /// its return, it would be linearizable.
    pub operation: u64,
    /// The answered operations of this key up to and including that one, by return time. No shorter
    /// prefix is illegal, if operations that were pending then get the answers that they got later.
    pub prefix: Vec<u64>,
}

/// Judges a history.
///
/// # Panics
///
/// If the order that was found does not explain the history when it is replayed. Then the model
/// makes a false promise (see [`Model`]), or the search is wrong.
///
/// # Example: a stale read
///
/// ```
/// use bytes::Bytes;
/// use squall_checkers::history::{History, Operation, Outcome};
/// use squall_checkers::linearizability::{Limits, Verdict, check};
/// use squall_checkers::model::kv::{Input, Kv, Output};
///
/// let key = Bytes::from_static(b"k");
/// let put = Operation {
///     id: 1,
///     client: 1,
///     input: Input::Put { key: key.clone(), value: Bytes::from_static(b"v") },
///     outcome: Outcome::Ok(Output::Done),
///     invoked_at: 10,
///     returned_at: 20,
/// };
/// let read = Operation {
///     id: 2,
///     client: 2,
///     input: Input::Get { key: key.clone() },
///     outcome: Outcome::Ok(Output::Value(None)),
///     invoked_at: 15,
///     returned_at: 30,
/// };
/// // The read overlaps the put, so it may have come first ...
/// let history = History::new(vec![put.clone(), read.clone()])?;
/// assert_eq!(check(&Kv, &history, Limits::default()), Verdict::Ok([(key, vec![2, 1])].into()));
///
/// // ... but one that begins later is stale.
/// let history = History::new(vec![put, Operation { invoked_at: 25, ..read }])?;
/// let Verdict::Illegal(illegal) = check(&Kv, &history, Limits::default()) else { panic!() };
/// assert_eq!(illegal.operation, 2);
/// # Ok::<(), squall_checkers::history::HistoryError>(())
/// ```
pub fn check<M: Model>(
    model: &M,
    history: &History<M::Input, M::Output>,
    limits: Limits<'_>,
) -> Verdict<M::Key> {
    check_watched(model, history, limits, |_| {})
}

/// The progress of a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    /// The number of keys that were judged.
    pub keys: usize,
    /// The number of all keys.
    pub of_keys: usize,
    /// The number of operations on the judged keys.
    pub operations: usize,
    /// The number of all operations, without those that failed.
    pub of_operations: usize,
}

impl Progress {
    fn before(keys: &[OfKey]) -> Self {
        let of_keys = keys.iter().filter(|of_key| 0 < of_key.judged).count();
        Self {
            keys: 0,
            of_keys,
            operations: 0,
            of_operations: keys.iter().map(|of_key| of_key.judged).sum(),
        }
    }
}

/// The same as [`check`]. It calls `watch` with its progress, at first and after each key.
///
/// # Panics
///
/// As [`check`].
pub fn check_watched<M: Model>(
    model: &M,
    history: &History<M::Input, M::Output>,
    limits: Limits<'_>,
    mut watch: impl FnMut(Progress),
) -> Verdict<M::Key> {
    check_typed(model, history, None, limits, &mut watch).expect("it never declines")
}

/// Judges a history by one algorithm only; `None` if it declines. [`check`] chooses the algorithm
/// itself.
#[doc(hidden)]
pub fn check_by<M: Model>(
    algorithm: Algorithm,
    model: &M,
    history: &History<M::Input, M::Output>,
    limits: Limits<'_>,
) -> Option<Verdict<M::Key>> {
    check_typed(model, history, Some(algorithm), limits, &mut |_| {})
}

fn check_typed<M: Model>(
    model: &M,
    history: &History<M::Input, M::Output>,
    only: Option<Algorithm>,
    limits: Limits<'_>,
    watch: &mut dyn FnMut(Progress),
) -> Option<Verdict<M::Key>> {
    let history = HistoryOf::new(model, history);
    let keys = history.by_key();
    let key = |rank: usize| {
        model.partition_key(&history.operations[keys[rank].places[0] as usize].input).into_owned()
    };
    check_keys(&history, &keys, &key, only, limits, watch)
}

/// Judges each object; `None` as soon as the `only` algorithm declines one. `key` names a key by
/// its position in `keys`.
pub(crate) fn check_keys<K: Ord>(
    history: &dyn AnyHistory,
    keys: &[OfKey],
    key: &dyn Fn(usize) -> K,
    only: Option<Algorithm>,
    limits: Limits<'_>,
    watch: &mut dyn FnMut(Progress),
) -> Option<Verdict<K>> {
    let mut orders = BTreeMap::new();
    let mut undecided = None;
    let mut progress = Progress::before(keys);
    watch(progress);
    for (rank, of_key) in keys.iter().enumerate().filter(|(_, of_key)| 0 < of_key.judged) {
        let object = &*history.object(&of_key.places);
        let found = match only {
            Some(algorithm) => algorithm::judge_by(algorithm, object, limits)?,
            None => algorithm::judge(object, limits),
        };
        match found {
            SearchResult::Order(order) => {
                orders.insert(key(rank), object.ids(&order));
            }
            SearchResult::Dead(operation) => {
                let prefix = returned_with(object, operation);
                return Some(Verdict::Illegal(Illegal {
                    key: key(rank),
                    operation: object.id(operation),
                    prefix,
                }));
            }
            SearchResult::Limit(limit) => undecided = undecided.or(Some((rank, limit))),
        }

        progress.keys += 1;
        progress.operations += of_key.judged;
        watch(progress);
    }

    Some(
        undecided.map_or(Verdict::Ok(orders), |(rank, limit)| Verdict::Unknown {
            key: key(rank),
            limit,
        }),
    )
}

/// Returns the evidence: the operations that had returned before this one, and this one.
fn returned_with(object: &dyn Object, operation: u32) -> Vec<u64> {
    let partition = object.partition();
    let count = partition.returned().take_while(|returned| *returned != operation).count();
    partition.returned().take(count + 1).map(|returned| object.id(returned)).collect()
}
