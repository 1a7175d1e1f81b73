//! Verifies orders that the system itself reports.
//!
//! Not here: orders that an algorithm found ([`super::object::Object::is_explained_by`]).

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::keys::Keys;
use super::object::{Known, OperationOf, Replayed};
use crate::history::{History, Outcome};
use crate::model::Model;
use crate::mutants::mutant;
use crate::sort;

/// Verifies an order that the system itself reports. `positions` says for each operation of the
/// history when it took effect.
///
/// In a replicated log, the position of a write is its index. That of a read is the index up to
/// which its server had applied. Of operations with the same position, reads come last. `None` is
/// for operations that had no effect, so an answered operation must have a position.
///
/// The result is the same as in [`super::Verdict::Ok`]. `None` proves nothing, because the system
/// may be wrong only about the order. [`super::check`] decides.
///
/// # Panics
///
/// If the number of positions differs from the number of operations.
///
/// ```
/// use bytes::Bytes;
/// use squall_checkers::history::{History, Operation, Outcome};
/// use squall_checkers::linearizability::verify_witness;
/// use squall_checkers::model::kv::{Input, Kv, Output};
///
/// let key = Bytes::from_static(b"k");
/// let put = |id, value: &'static [u8]| Operation {
///     id,
///     client: id,
///     input: Input::Put { key: key.clone(), value: Bytes::from_static(value) },
///     outcome: Outcome::Ok(Output::Done),
///     invoked_at: 0,
///     returned_at: 9,
/// };
/// let read = Operation {
///     input: Input::Get { key: key.clone() },
///     outcome: Outcome::Ok(Output::Value(Some(Bytes::from_static(b"a")))),
///     ..put(3, b"")
/// };
/// let history = History::new(vec![put(1, b"a"), put(2, b"b"), read])?;
/// assert_eq!(
///     verify_witness(&Kv, &history, &[Some(7), Some(8), Some(7)]),
///     Some([(key, vec![1, 3, 2])].into())
/// );
/// assert_eq!(verify_witness(&Kv, &history, &[Some(7), Some(8), Some(8)]), None);
/// # Ok::<(), squall_checkers::history::HistoryError>(())
/// ```
#[doc(alias = "verify_order")]
pub fn verify_witness<M: Model>(
    model: &M,
    history: &History<M::Input, M::Output>,
    positions: &[Option<u64>],
) -> Option<BTreeMap<M::Key, Vec<u64>>> {
    assert_eq!(
        history.operations().len(),
        positions.len(),
        "each operation has a position, or none"
    );

    let operations = history.operations();
    // Operations are large and many. So only positions are sorted, and each operation is read when
    // its turn comes.
    let mut placed: Vec<(u64, u32)> =
        (0..).zip(positions).filter_map(|(place, at)| Some(((*at)?, place))).collect();
    sort::numbered(&mut placed);

    let mut replay =
        Replay { model, keys: Keys::default(), objects: Vec::new(), orders: Vec::new() };
    let mut ties = Vec::new();
    for at_once in placed.chunk_by(|(at, _), (next, _)| at == next) {
        if let [(_, place)] = at_once {
            replay.take(&operations[*place as usize])?;
            continue;
        }
        ties.extend(at_once.iter().map(|(_, place)| &operations[*place as usize]));
        let is_last = |operation: &OperationOf<M>| {
            model.is_read_only(Known::<M>::new(operation).call()) != mutant!(WitnessReadsFirst)
        };
        ties.sort_by_key(|operation| (is_last(operation), operation.invoked_at));
        ties.drain(..).try_for_each(|operation| replay.take(operation))?;
    }

    let left_out = operations.iter().zip(positions).filter(|(_, at)| at.is_none());
    left_out
        .map(|(operation, _)| operation)
        .try_for_each(|operation| replay.leave_out(operation))?;
    Some(replay.orders())
}

/// The objects of a history while a witness is replayed.
struct Replay<'m, M: Model> {
    model: &'m M,
    keys: Keys<M::Key>,
    objects: Vec<Replayed<M>>,
    /// By object, the ids of the operations that it took.
    orders: Vec<Vec<u64>>,
}

impl<M: Model> Replay<'_, M> {
    /// Applies an operation; `None` if it cannot come next. Failed operations are skipped.
    fn take(&mut self, operation: &OperationOf<M>) -> Option<()> {
        if operation.outcome == Outcome::Fail {
            return Some(());
        }
        let object = self.object(operation);
        self.orders[object].push(operation.id);
        self.objects[object].takes(self.model, &Known::new(operation)).then_some(())
    }

    /// Leaves out an operation; `None` if it was answered, because then it had an effect.
    fn leave_out(&mut self, operation: &OperationOf<M>) -> Option<()> {
        match operation.outcome {
            Outcome::Fail => {}
            Outcome::Ok(_) if !mutant!(WitnessLeavesOutAnswered) => return None,
            // An object on which no operation had an effect has an order, too.
            Outcome::Ok(_) | Outcome::Unknown => {
                self.object(operation);
            }
        }
        Some(())
    }

    /// Returns the number of the object that an operation is about.
    fn object(&mut self, operation: &OperationOf<M>) -> usize {
        let key = self.model.partition_key(&operation.input);
        let number = self.keys.number(Cow::Borrowed(&*key));
        if number == self.objects.len() {
            self.objects.push(Replayed::new(self.model.init_of(&key)));
            self.orders.push(Vec::new());
        }
        number
    }

    fn orders(self) -> BTreeMap<M::Key, Vec<u64>> {
        self.keys.into_vec().into_iter().zip(self.orders).collect()
    }
}
