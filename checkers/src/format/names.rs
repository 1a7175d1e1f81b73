//! The bundled models by name, for command lines.

use super::Wrong;
use super::spelling::{Spelling, TRANSACTIONS, initial};
use crate::model::Model;
use crate::model::append_list::AppendList;
use crate::model::cas_register::CasRegister;
use crate::model::counter::Counter;
use crate::model::kv::Kv;
use crate::model::lock::Lock;
use crate::model::owned_lock::OwnedLock;
use crate::model::queue::Queue;
use crate::model::register::Register;
use crate::model::set::Set;
use crate::model::unordered_queue::UnorderedQueue;
use crate::printable::printable;
use bytes::Bytes;

/// The names that [`with_model`] accepts.
pub const MODELS: &[&str] = &[
    "register",
    "cas-register",
    "kv",
    "append-list",
    "set",
    "counter",
    "queue",
    "unordered-queue",
    "lock",
    "owned-lock",
    "reentrant-lock",
];

/// Names of transactional workloads. [`with_model`] refuses them and names a checker for them.
#[doc(hidden)]
pub const TRANSACTIONAL: &[&str] = &["txn", "list-append", "rw-register", "wr-register"];

/// Work on a model whose type is chosen by name at run time.
pub trait ModelVisitor {
    /// The result.
    type Out;

    /// Does the work. `model` begins in the initial state that [`with_model`] was given.
    fn judge<M: Spelling>(self, model: &M) -> Self::Out;
}

/// The reason why [`with_model`] refused a name or an initial state.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum UnknownModel {
    /// No model has this name.
    #[
        error(
            "found model `{}`, expected one of: {}{}", printable(.0), MODELS.join(", "), advice(.0)
        )
    ]
    Name(String),
    /// The model has no initial value.
    #[deprecated(note = "every model has one; see `State`")]
    #[error(
        "found an initial value for the model `{0}`, expected it only for register and cas-register"
    )]
    #[doc(hidden)]
    Initial(String),
    /// The model's objects cannot begin in this state.
    #[
        error(
            "found {} as the initial state of the model `{model}`, expected {expected}",
            printable(.found)
        )
    ]
    State {
        /// The model's name.
        model: String,
        /// The given state.
        found: String,
        /// A description of the accepted states.
        expected: String,
    },
}

/// A hint for the names of transactional workloads.
fn advice(name: &str) -> String {
    if TRANSACTIONAL.contains(&name) { format!("; {TRANSACTIONS}") } else { String::new() }
}

/// Calls the visitor with the model of this name.
///
/// Its objects begin in the initial state, if one is given. For registers that is the value itself.
/// Other models read JSON: a list for collections, a number for counters. A string needs no quotes.
/// A JSON object gives the states of single keys.
///
/// # Errors
///
/// If there is no such model, or if its objects cannot begin in that state.
///
/// ```
/// use squall_checkers::format::spelling::Spelling;
/// use squall_checkers::format::{ModelVisitor, with_model};
///
/// struct Operations;
/// impl ModelVisitor for Operations {
///     type Out = usize;
///     fn judge<M: Spelling>(self, _: &M) -> usize {
///         M::OPERATIONS.len()
///     }
/// }
/// assert_eq!(with_model("queue", None, Operations), Ok(2));
/// assert_eq!(with_model("queue", Some("[1, 2]".into()), Operations), Ok(2));
/// assert!(
///     with_model("queue", Some("1".into()), Operations)
///         .unwrap_err().to_string().contains("expected a list")
/// );
/// assert!(with_model("stack", None, Operations).unwrap_err().to_string().contains("append-list"));
/// ```
pub fn with_model<V: ModelVisitor>(
    name: &str,
    initial: Option<Bytes>,
    visitor: V,
) -> Result<V::Out, UnknownModel> {
    let begun = Begun { name, initial, visitor };
    match name {
        "register" => Ok(begun.visitor.judge(&Register { initial: begun.initial })),
        "cas-register" => Ok(begun.visitor.judge(&CasRegister { initial: begun.initial })),
        "kv" => begun.with(Kv),
        "append-list" => begun.with(AppendList),
        "set" => begun.with(Set),
        "counter" => begun.with(Counter),
        "queue" => begun.with(Queue),
        "unordered-queue" => begun.with(UnorderedQueue),
        "lock" => begun.with(Lock),
        "owned-lock" => begun.with(OwnedLock::default()),
        "reentrant-lock" => begun.with(OwnedLock::reentrant()),
        name => Err(UnknownModel::Name(name.to_owned())),
    }
}

/// The arguments that do not depend on the type of the model.
struct Begun<'a, V> {
    name: &'a str,
    initial: Option<Bytes>,
    visitor: V,
}

impl<V: ModelVisitor> Begun<'_, V> {
    fn with<M: Spelling + Model<Key = Bytes>>(self, model: M) -> Result<V::Out, UnknownModel> {
        // The usual state is wrapped as well, so that the visitor is compiled only once for the
        // model.
        match initial::with_initial(model, self.initial.as_ref()) {
            Ok(model) => Ok(self.visitor.judge(&model)),
            Err(wrong) => Err(wrong_state(self.name, wrong)),
        }
    }
}

fn wrong_state(model: &str, wrong: Wrong) -> UnknownModel {
    UnknownModel::State { model: model.to_owned(), found: wrong.found, expected: wrong.expected }
}
