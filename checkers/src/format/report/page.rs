//! The data of a history's page: operations, faults, and the order that was found or why there is
//! none.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::Serialize;

use super::{Json, Places, as_object, sources};
use crate::format::{Annotation, UntypedRun};
use crate::history::Outcome;
use crate::linearizability::Explanation;
use crate::printable::{cut, printable};

/// The maximum number of characters of a call or a state on the page. The file has them in full.
const CALL_MAX: usize = 400;

/// The history of clients, with its verdict.
#[derive(Clone, Copy)]
pub struct Judged<'a> {
    /// The name of its file.
    pub file: &'a str,
    /// The name of its model.
    pub model: &'a str,
    /// The history.
    pub run: &'a dyn UntypedRun,
    /// `ok`, `illegal` or `unknown`.
    pub verdict: &'a str,
    /// The limit that prevented a verdict.
    pub limit: Option<&'a str>,
    /// An order that explains the answers, by key, as ids of operations.
    pub orders: &'a BTreeMap<usize, Vec<u64>>,
    /// The reason why there is no order, as data and as text.
    pub why: Option<(&'a Explanation<usize>, &'a str)>,
}

/// The data for the page's program.
#[derive(Debug, Serialize)]
struct HistoryJson<'a> {
    file: Cow<'a, str>,
    model: &'a str,
    verdict: &'a str,
    limit: Option<&'a str>,
    skipped: usize,
    /// Subtracted from all times, because the program's numbers are exact up to 2^53 only.
    base: String,
    keys: Vec<String>,
    operations: Vec<Row>,
    faults: Vec<FaultBand>,
    /// The places of operations in an order that explains them, by key, as far as there is one.
    #[serde(serialize_with = "as_object")]
    orders: Vec<(usize, Vec<usize>)>,
    illegal: Option<IllegalParts<'a>>,
}

/// Id, client, key, invocation, return, outcome (0 answered, 1 failed, 2 unknown), true for a read,
/// line, call.
type Row = (String, String, usize, u64, u64, u8, bool, usize, String);

/// Action, actor, details, start, end (`None` if it continued), line.
type FaultBand = (String, String, String, u64, Option<u64>, usize);

/// The explanation, with places instead of ids.
#[derive(Debug, Serialize)]
struct IllegalParts<'a> {
    key: usize,
    operation: usize,
    died_at: u64,
    core: Vec<usize>,
    is_minimal: bool,
    sources: Vec<usize>,
    explanation: &'a str,
}

/// Writes the data for the page's program.
pub fn page_data(judged: &Judged<'_>) -> serde_json::Result<Json> {
    serde_json::value::to_raw_value(&HistoryJson::new(judged))
}

impl<'a> HistoryJson<'a> {
    fn new(judged: &Judged<'a>) -> Self {
        let run = judged.run;
        let count = run.lines().len();
        let begins = run.annotations().iter().map(|annotation| annotation.began_at);
        let base = (0..count)
            .map(|place| run.operation(place).invoked_at)
            .chain(begins)
            .min()
            .unwrap_or_default();
        let places = Places::new(run);
        let illegal = judged.why.and_then(|(why, explanation)| {
            Some(IllegalParts {
                key: why.key,
                operation: places.get(why.operation)?,
                died_at: why.died_at - base,
                core: places.of(&why.core.operations),
                is_minimal: why.core.is_minimal,
                sources: places.distinct(&[&sources(why)]),
                explanation,
            })
        });

        let mut orders: Vec<_> =
            judged.orders.iter().map(|(key, order)| (*key, places.of(order))).collect();
        if let Some((why, order)) = judged.why.and_then(|(why, _)| Some((why, why.order.as_ref()?)))
        {
            orders.retain(|(key, _)| *key != why.key);
            orders.insert(
                orders.partition_point(|(key, _)| *key < why.key),
                (why.key, places.of(order)),
            );
        }

        Self {
            file: printable(judged.file),
            model: judged.model,
            verdict: judged.verdict,
            limit: judged.limit,
            skipped: run.skipped(),
            base: base.to_string(),
            keys: run.keys().iter().map(|key| cut(key, CALL_MAX)).collect(),
            operations: (0..count).map(|place| row(run, place, base)).collect(),
            faults: run.annotations().iter().map(|annotation| fault(annotation, base)).collect(),
            orders,
            illegal,
        }
    }
}

fn row(run: &dyn UntypedRun, place: usize, base: u64) -> Row {
    let operation = run.operation(place);
    let outcome = match operation.outcome {
        Outcome::Ok(()) => 0,
        Outcome::Fail => 1,
        Outcome::Unknown => 2,
    };

    // The model treats a failed operation as an unknown one.
    let call = run.call(place);
    let asked = call.strip_suffix("-> unknown").filter(|_| operation.outcome == Outcome::Fail);
    let call = asked.map(|asked| format!("{asked}-> failed")).unwrap_or(call);
    (
        operation.id.to_string(),
        operation.client.to_string(),
        run.key(place),
        operation.invoked_at - base,
        operation.returned_at - base,
        outcome,
        run.is_read_only(place),
        run.lines()[place],
        cut(&call, CALL_MAX),
    )
}

/// A band on the page. A fault that lasts ends when it was undone, and any other action when it was
/// done.
fn fault(annotation: &Annotation, base: u64) -> FaultBand {
    let Annotation { by, what, details, began_at, ended_at, undone_at, lasts, line, .. } =
        annotation;
    let ends_at = if *lasts { *undone_at } else { Some(ended_at.unwrap_or(*began_at)) };
    let [what, by, details] = [what, by, details].map(|text| cut(text, CALL_MAX));
    (what, by, details, began_at - base, ends_at.map(|at| at.max(*began_at) - base), *line)
}
