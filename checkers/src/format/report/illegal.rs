//! The explanation of an illegal history as JSON.
//!
//! Not here: the meaning of the fields (`crate::linearizability::Explanation`), and the text for
//! people.

use serde::Serialize;

use super::{Json, Places, as_object, sources};
use crate::format::{OtherStart, UntypedRun};
use crate::history::Outcome;
use crate::linearizability::{Answer, Explanation, Illegal, Relation, Source};
use crate::sort;

/// The reason why there is no order. Operations are named by their ids.
#[derive(Debug, Default, Serialize)]
pub struct IllegalJson {
    pub key: String,
    /// The operation that has no place in any order.
    pub operation: u64,
    /// The line of its invocation.
    pub line: Option<usize>,
    /// The time of its return.
    pub died_at: u64,
    /// The operations of the key that were answered up to then, including this one.
    pub prefix: Vec<u64>,
    /// An order of the operations before it; `null` if a limit was hit.
    pub order: Option<Vec<u64>>,
    /// An unsatisfiable core: operations that cannot be ordered, whichever other operations are
    /// taken into account.
    pub core: CoreJson,
    /// The possible sources of the answers in the core.
    pub answers: Vec<AnswerJson>,
    /// The possible states of the object just before that return.
    pub states: Vec<StateJson>,
    /// The other operations that were pending at that time.
    pub pending: Vec<u64>,
    /// The operations of the core and their sources.
    pub operations: Vec<OperationJson>,
    /// The line of each operation that is named here.
    #[serde(serialize_with = "as_object")]
    pub lines: Vec<(u64, usize)>,
    /// The whole explanation as text for people.
    pub explanation: String,
    /// Another initial state with which the whole history is legal, if one was found.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub legal_with: Option<StartJson>,
}

/// The values of the options `--model` and `--initial`.
#[derive(Debug, Serialize)]
pub struct StartJson {
    pub model: String,
    /// `null` if the option must be left out.
    pub initial: Option<String>,
}

impl From<OtherStart> for StartJson {
    fn from(start: OtherStart) -> Self {
        Self { model: start.model, initial: start.initial }
    }
}

#[derive(Debug, Default, Serialize)]
pub struct CoreJson {
    pub operations: Vec<u64>,
    /// `false` if a limit was hit, so that a smaller core may exist.
    pub is_minimal: bool,
}

#[derive(Debug, Serialize)]
pub struct AnswerJson {
    operation: u64,
    /// True if the operation could have this answer before any other operation.
    fits_initially: bool,
    sources: Vec<SourceJson>,
    /// `false` if a limit was hit before all sources were known.
    is_complete: bool,
}

#[derive(Debug, Serialize)]
struct SourceJson {
    operation: u64,
    /// `before`, `concurrent`, `unknown`, `after` or `failed`, seen from the answer.
    relation: &'static str,
}

#[derive(Debug, Serialize)]
pub struct StateJson {
    state: String,
    /// The last operations of an order that leads to this state.
    after: Vec<u64>,
}

#[derive(Debug, Serialize)]
pub struct OperationJson {
    id: u64,
    client: u64,
    /// The operation's input and output.
    call: String,
    invoked_at: u64,
    /// `null` if the outcome is unknown.
    returned_at: Option<u64>,
    /// The line of its invocation.
    line: Option<usize>,
}

impl IllegalJson {
    /// Describes an explanation. `text` is the same for people.
    pub fn new(
        run: &dyn UntypedRun,
        illegal: Illegal<usize>,
        why: &Explanation<usize>,
        text: String,
    ) -> Self {
        let places = Places::new(run);
        let operations = operations(run, &places, why);
        let states = why.states.iter().map(|reached| StateJson {
            state: reached.state.clone(),
            after: reached.after.clone(),
        });
        Self {
            key: run.keys()[illegal.key].clone(),
            operation: illegal.operation,
            line: operations
                .iter()
                .find(|one| one.id == illegal.operation)
                .and_then(|one| one.line),
            died_at: why.died_at,
            lines: lines(run, &places, &illegal, why),
            prefix: illegal.prefix,
            order: why.order.clone(),
            core: CoreJson {
                operations: why.core.operations.clone(),
                is_minimal: why.core.is_minimal,
            },
            answers: why.answers.iter().map(AnswerJson::new).collect(),
            states: states.collect(),
            pending: why.pending.clone(),
            operations,
            explanation: text,
            legal_with: None,
        }
    }

    /// Writes it.
    pub fn json(&self) -> serde_json::Result<Json> {
        serde_json::value::to_raw_value(self)
    }

    /// Returns whether a limit was hit, so that a better explanation may exist.
    pub fn hit_limit(&self) -> bool {
        !self.core.is_minimal
            || self.order.is_none()
            || self.answers.iter().any(|answer| !answer.is_complete)
    }
}

/// The lines of all operations that an explanation names.
fn lines(
    run: &dyn UntypedRun,
    places: &Places,
    illegal: &Illegal<usize>,
    why: &Explanation<usize>,
) -> Vec<(u64, usize)> {
    let (sources, order) = (sources(why), why.order.as_deref().unwrap_or_default());
    let mut lists = vec![order, &illegal.prefix, &why.core.operations, &why.pending, &sources];
    lists.extend(why.states.iter().map(|reached| &reached.after[..]));
    places
        .distinct(&lists)
        .into_iter()
        .map(|place| (run.operation(place).id, run.lines()[place]))
        .collect()
}

impl AnswerJson {
    fn new(answer: &Answer) -> Self {
        let source = |source: &Source| SourceJson {
            operation: source.operation,
            relation: relation(source.relation),
        };
        Self {
            operation: answer.operation,
            fits_initially: answer.fits_initially,
            sources: answer.sources.iter().map(source).collect(),
            is_complete: answer.is_complete,
        }
    }
}

const fn relation(relation: Relation) -> &'static str {
    match relation {
        Relation::Before => "before",
        Relation::Concurrent => "concurrent",
        Relation::Unknown => "unknown",
        Relation::After => "after",
        Relation::Failed => "failed",
    }
}

/// The operations of the core and their sources, by invocation.
fn operations(
    run: &dyn UntypedRun,
    places: &Places,
    why: &Explanation<usize>,
) -> Vec<OperationJson> {
    let mut places = places.distinct(&[&why.core.operations, &sources(why)]);
    sort::by_number(&mut places, |place| run.operation(*place).invoked_at);
    let described =
        places.into_iter().map(|place| (place, run.operation(place))).map(|(place, operation)| {
            OperationJson {
                id: operation.id,
                client: operation.client,
                call: run.call(place),
                invoked_at: operation.invoked_at,
                returned_at: (operation.outcome != Outcome::Unknown)
                    .then_some(operation.returned_at),
                line: Some(run.lines()[place]),
            }
        });
    described.collect()
}
