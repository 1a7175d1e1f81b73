//! EDN, as Jepsen's `history.edn`: a map for each invocation and each return.
//!
//! Either one map a line, or all in one vector or list; records such as `#jepsen.history.Op{..}`
//! are maps. Their keys:
//!
//! | key | |
//! | --- | --- |
//! | `:process` | a whole number; events of others, such as `:nemesis`, are annotations |
//! | `:type` | `:invoke`, then `:ok`, `:fail` (it had no effect) or `:info` (its outcome is unknown) |
//! | `:f` | the operation, see [`super::spelling`] |
//! | `:value` | the argument, `[expected new]` of a compare-and-set; in a read's return the value read, `nil` if there is none |
//! | `:key` | the key; without it, a value of the form `[key value]` is an operation on that key, unless reads have no key |
//! | `:time` | if given, nanoseconds: it must not run backwards within a process, nor by more than a second among processes |
//! | `:index` | if given and not -1, it must rise; if it begins again at 0, another run begins, on an empty system |
//!
//! Other keys are ignored. The order of the maps is the order of events. Recorders take the time
//! before they wait for their turn to write, so the times of two processes may be swapped by some
//! milliseconds in a correct history. [`Order::OfTimes`](super::Order) orders events by their times
//! instead.
//!
//! An operation that ends in `:info`, or never, has an unknown outcome and may take effect at any
//! later time. An `:info` of a process without an open operation is an annotation. A
//! compare-and-set that `:fail`ed had no effect, for whatever reason. It counts as an observation
//! of another value only if [`FailedCas`](super::FailedCas) says so. Transactions (`:f :txn`) are
//! refused.
//!
//! Not here: the syntax of EDN (`syntax`), the meaning of the maps (`maps`), and matching returns
//! to invocations (`events`).

pub(super) mod syntax;

use super::error::Misplaced;
use super::maps::Maps;
use super::operations::Operations;
use super::{Format, ReadOptions};
use syntax::Forms;

/// Reads a whole file. `expected` is the approximate number of operations.
pub(super) fn read(
    operations: &mut dyn Operations,
    text: &str,
    options: &ReadOptions,
    expected: usize,
) -> Result<(), Misplaced> {
    let all = || Forms::of_history(text).into_iter().flatten().flatten().map(|(_, map)| map);
    let mut maps = Maps::new(operations, Format::Edn, options, expected, all);
    let mut forms = Forms::of_history(text)?;
    let mut histories = 1;
    while let Some(form) = forms.next() {
        let (place, map) = form?;
        if histories < forms.histories {
            histories = forms.histories;
            maps.next_run()?;
        }
        maps.map(&map, place)?;
        maps.runs.events.skipped += std::mem::take(&mut forms.comments);
    }
    maps.runs.events.skipped += forms.comments;
    maps.runs.finish()
}
