//! Explains why a history is not linearizable: as data, and as a text that fits a screen.
//!
//! An explanation has four parts, all for the key that is illegal: the operation without a place,
//! with the states that the object may have had at that time; an order of all operations that
//! returned before; a minimal set of operations that cannot be ordered (the core); and the possible
//! sources of each answer in the core.
//!
//! Not here: the decision (`algorithm`).
//! Read next: `core`, which finds the minimal set.

mod conflict;
mod death;
mod minimal;
mod possible;
mod sources;
mod text;

use possible::Prefix;

use super::algorithm::{self, SearchResult};
use super::limits::Limits;
use super::object::Bare;
use super::{AnyHistory, HistoryOf, Illegal};
use crate::history::{History, Outcome};
use crate::model::Model;

/// The maximum number of operations of a core whose sources are searched.
const ANSWERS_MAX: usize = 32;

/// The reason why a history is not linearizable.
///
/// Operations are named by their ids. Times are those of the history.
///
/// # Example: a stale read
///
/// ```
/// use bytes::Bytes;
/// use squall_checkers::history::{History, Operation, Outcome};
/// use squall_checkers::linearizability::{Limits, Relation, Verdict, check, explain};
/// use squall_checkers::model::register::{Action, Input, Output, Register};
///
/// let call = |id, action, output| Operation {
///     id,
///     client: 10 + id,
///     input: Input { key: Bytes::from_static(b"x"), action },
///     outcome: Outcome::Ok(output),
///     invoked_at: 100 * id,
///     returned_at: 100 * id + 50,
/// };
/// let value = |value: &'static str| Bytes::from_static(value.as_bytes());
/// let history = History::new(vec![
///     call(0, Action::Write { value: value("1") }, Output::Done),
///     call(1, Action::Write { value: value("2") }, Output::Done),
///     call(2, Action::Read, Output::Value(Some(value("2")))),
///     call(3, Action::Read, Output::Value(Some(value("1")))),
/// ])?;
/// let register = Register::default();
/// let Verdict::Illegal(illegal) = check(&register, &history, Limits::default()) else { panic!() };
/// let explanation = explain(&register, &history, &illegal, Limits::default());
///
/// // The two reads cannot be ordered, whichever other operations are taken into account.
/// assert_eq!(
///     (&explanation.core.operations[..], explanation.core.is_minimal), (&[2, 3][..], true)
/// );
/// // Without the return of the last read, there is an order.
/// assert_eq!((explanation.operation, explanation.died_at), (3, 350));
/// assert_eq!(explanation.order, Some(vec![0, 1, 2]));
/// // What was read was written before.
/// let read =
///     explanation.answers.iter().find(|answer| answer.operation == 3).expect("it is in the core");
/// assert_eq!((read.sources[0].operation, read.sources[0].relation), (0, Relation::Before));
/// assert!(explanation.text(&register, &history).contains("cannot be ordered"));
/// # Ok::<(), squall_checkers::history::HistoryError>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Explanation<K> {
    /// The object.
    pub key: K,
    /// The first operation that no order can explain. Without its return, the history up to then is
    /// linearizable. Operations that were pending at that time count with the answers that they got
    /// later.
    pub operation: u64,
    /// The time of its return.
    pub died_at: u64,
    /// The number of operations of this key that were answered until then, including this one.
    pub answered: usize,
    /// An order of all operations that returned before: the longest prefix that is linearizable. It
    /// may contain operations that had not returned. `None` if a limit was hit.
    pub order: Option<Vec<u64>>,
    /// The possible states of the object just before that return, as the model describes them. If
    /// there are many, these are some of them.
    pub states: Vec<Reached>,
    /// The other operations that were pending at that time, by invocation.
    pub pending: Vec<u64>,
    /// Operations that cannot be ordered.
    pub core: Core,
    /// The sources of the answers in the core, by invocation. If the core has more than 32
    /// operations, only the last ones and the unexplained one are included.
    pub answers: Vec<Answer>,
}

impl<K> Explanation<K> {
    /// The same explanation with another name for the key.
    pub(crate) fn with_key<L>(self, key: L) -> Explanation<L> {
        let Self { key: _, operation, died_at, answered, order, states, pending, core, answers } =
            self;
        Explanation { key, operation, died_at, answered, order, states, pending, core, answers }
    }
}

/// A state that an order leads to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reached {
    /// The state, as the model describes it.
    pub state: String,
    /// The last few operations of the order that leads there.
    pub after: Vec<u64>,
}

/// An unsatisfiable core: operations that cannot be ordered, whichever other operations are taken
/// into account.
///
/// That means: they have no order by themselves, and none together with any selection of the other
/// operations of the prefix. The set is *minimal* if this is true of no set with one operation
/// less: its operations can then be ordered, together with some selection.
///
/// The simpler definition "not linearizable, but linearizable without any one of its operations"
/// would not do. A read of the old value would then be a core by itself as soon as its write is
/// left out, and explain nothing. Leaving out a write can even make a correct read look wrong. With
/// the definition used here, an operation that is left out may still have taken place, so the
/// remaining ones are to blame.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Core {
    /// By invocation. The unexplained operation is always among them.
    pub operations: Vec<u64>,
    /// True if it is known that no operation can be left out. Otherwise a limit was hit.
    pub is_minimal: bool,
}

/// The possible sources of an answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    /// The operation that was answered.
    pub operation: u64,
    /// True if the answer is possible before any other operation.
    pub fits_initially: bool,
    /// The operations that make this answer possible, by invocation. If a single operation
    /// suffices, these are all that do (for a value that was read, its writes). Otherwise they are
    /// operations that the answer needs together. Empty if the answer fits initially, or if no
    /// operations lead to it.
    pub sources: Vec<Source>,
    /// True if the sources are complete. Otherwise a limit was hit.
    pub is_complete: bool,
}

/// An operation whose effect an answer may show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Source {
    /// The operation.
    pub operation: u64,
    /// The time of the operation, relative to the answer.
    pub relation: Relation,
}

/// The time of a source, relative to the answered operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Relation {
    /// It had returned before the answered operation was invoked.
    Before,
    /// Neither returned before the other was invoked.
    Concurrent,
    /// Its outcome is unknown, and it was invoked before the answer came.
    Unknown,
    /// It was invoked only after the answer.
    After,
    /// It had no effect.
    Failed,
}

/// Explains a verdict: why there is no order of the operations on `illegal.key`.
///
/// It runs several searches, each within `limits`. All searches for the core together stay within
/// the same number of configurations. Parts that were not found within the limits are left open and
/// marked so. The result depends only on the arguments, unless there is a limit on time.
///
/// # Panics
///
/// If `illegal` is not about this history.
pub fn explain<M: Model>(
    model: &M,
    history: &History<M::Input, M::Output>,
    illegal: &Illegal<M::Key>,
    limits: Limits<'_>,
) -> Explanation<M::Key> {
    let mut of_key = Vec::new();
    for (place, operation) in (0..).zip(history.operations()) {
        if *model.partition_key(&operation.input) == illegal.key {
            of_key.push(place);
        }
    }
    explain_key(&HistoryOf::new(model, history), &of_key, illegal.operation, limits)
        .with_key(illegal.key.clone())
}

/// The explanation without the types of the model. `of_key` has the positions of all operations on
/// the illegal key.
pub(crate) fn explain_key(
    history: &dyn AnyHistory,
    of_key: &[u32],
    culprit: u64,
    limits: Limits<'_>,
) -> Explanation<()> {
    let object = history.object(of_key);
    let alone = |answered| sources::alone(history, of_key, answered);
    let prefix = Prefix::new(&*object, culprit);
    let culprit = prefix.operation(prefix.culprit);
    let mut death = death::situation(&prefix, limits);
    let order = order(&prefix, limits);
    if death.states.is_empty() {
        death.states.extend(order.as_ref().and_then(|(_, reached)| reached.clone()));
    }

    let core = conflict::find(&prefix, limits);
    let id = |place: &usize| prefix.operation(*place).id;
    let skipped = core.places.len().saturating_sub(ANSWERS_MAX);
    let told = core
        .places
        .iter()
        .enumerate()
        .filter(|(number, place)| skipped <= *number || **place == prefix.culprit);
    let answers =
        told.map(|(_, place)| sources::answer(&prefix, alone(id(place)), *place, limits)).collect();
    Explanation {
        key: (),
        operation: culprit.id,
        died_at: culprit.returned_at,
        answered: prefix.answered().count(),
        order: order.map(|(order, _)| order).or(death.order),
        states: death.states,
        pending: prefix.pending(),
        core: Core {
            operations: core.places.iter().map(id).collect(),
            is_minimal: core.is_minimal,
        },
        answers,
    }
}

/// Returns an order of all operations that returned before the death, and the state that it leads
/// to.
fn order(prefix: &Prefix<'_>, limits: Limits<'_>) -> Option<(Vec<u64>, Option<Reached>)> {
    let object = prefix.just_before();
    let SearchResult::Order(order) = algorithm::judge(&*object, limits) else { return None };
    let ids = object.ids(&order);
    let reached =
        object.state_after(&order).map(|state| Reached { state, after: death::tail(&ids) });
    Some((ids, reached))
}

/// Returns the time of `source`, relative to the answer to `operation`.
fn relation(source: &Bare, operation: &Bare) -> Relation {
    match source.outcome {
        Outcome::Fail => Relation::Failed,
        _ if operation.returned_at < source.invoked_at => Relation::After,
        Outcome::Unknown => Relation::Unknown,
        Outcome::Ok(_) if source.returned_at < operation.invoked_at => Relation::Before,
        Outcome::Ok(_) => Relation::Concurrent,
    }
}
