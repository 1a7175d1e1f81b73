//! The explanation as text for a terminal. It fits a screen, and names the parts that it leaves
//! out.
//!
//! Not here: the explanation itself (`super`).

use super::super::{AnyHistory, HistoryOf};
use super::{Answer, Explanation, Relation};
use crate::history::{History, Outcome};
use crate::model::Model;
use crate::printable::{cut, printable};
use crate::sort;

/// The maximum number of lines of each part, and of characters of an operation.
const CORE_SHOWN: usize = 10;
const ANSWERS_SHOWN: usize = 4;
const SOURCES_SHOWN: usize = 3;
const STATES_SHOWN: usize = 3;
const PENDING_SHOWN: usize = 4;
const CALL_SHOWN: usize = 60;

impl<K> Explanation<K> {
    /// Formats the explanation for people, in at most forty lines. The history must be the
    /// explained one. Operations that it does not contain are named only by their ids.
    pub fn text<M: Model<Key = K>>(
        &self,
        model: &M,
        history: &History<M::Input, M::Output>,
    ) -> String {
        self.text_with_lines(model, history, &[])
    }

    /// The same with the line of each operation in its file. `lines` has them in the order of the
    /// history. An operation without a line is named without it.
    pub fn text_with_lines<M: Model<Key = K>>(
        &self,
        model: &M,
        history: &History<M::Input, M::Output>,
        lines: &[usize],
    ) -> String {
        self.without_key().told(
            &HistoryOf::new(model, history),
            &model.describe_key(&self.key),
            lines,
        )
    }

    fn without_key(&self) -> Explanation<()> {
        Explanation {
            key: (),
            operation: self.operation,
            died_at: self.died_at,
            answered: self.answered,
            order: self.order.clone(),
            states: self.states.clone(),
            pending: self.pending.clone(),
            core: self.core.clone(),
            answers: self.answers.clone(),
        }
    }
}

impl Explanation<()> {
    /// The text without the types of the model.
    pub(crate) fn told(&self, history: &dyn AnyHistory, key: &str, lines: &[usize]) -> String {
        let ids = (0..history.len()).map(|place| history.bare(place).id).collect();
        Teller { history, ids, lines }.all(self, key)
    }
}

/// The data for describing operations.
struct Teller<'a> {
    history: &'a dyn AnyHistory,
    /// Ids, by position in the history. A text names so few that it needs no index.
    ids: Vec<u64>,
    /// Lines in the file, by position in the history.
    lines: &'a [usize],
}

impl Teller<'_> {
    fn all(&self, explanation: &Explanation<()>, key: &str) -> String {
        let mut lines = vec![format!(
            "key {}: no place for {}, of {} answered operations until then",
            printable(key),
            self.operation(explanation.operation),
            explanation.answered,
        )];
        self.core(explanation, &mut lines);
        self.answers(explanation, &mut lines);
        self.states(explanation, &mut lines);
        self.pending(explanation, &mut lines);
        lines.join("\n")
    }

    fn operation(&self, id: u64) -> String {
        let Some(place) = self.ids.iter().position(|other| *other == id) else {
            return format!("operation {id}");
        };
        let (operation, call) = (self.history.bare(place), self.history.describe(place));
        let returned = match operation.outcome {
            Outcome::Unknown => String::new(),
            Outcome::Ok(()) | Outcome::Fail => operation.returned_at.to_string(),
        };
        let line = self.lines.get(place).map(|line| format!(" in line {line}")).unwrap_or_default();
        let mut call = cut(&call, CALL_SHOWN);

        // The model describes a failed operation like one of unknown outcome.
        if let (Outcome::Fail, Some(asked)) = (&operation.outcome, call.strip_suffix("-> unknown"))
        {
            call = format!("{asked}-> failed");
        }
        format!(
            "operation {id} of client {}{line} ({call}, {}..{returned})",
            operation.client, operation.invoked_at
        )
    }

    fn core(&self, explanation: &Explanation<()>, lines: &mut Vec<String>) {
        let core = &explanation.core.operations;
        let minimal = if explanation.core.is_minimal {
            "without any one of them there is an order"
        } else {
            "a limit was hit, so fewer might do"
        };
        lines.push(match core.len() {
            1 => "it cannot be ordered, whichever other operations are taken into account:"
                .to_owned(),
            many => format!(
                "these {many} cannot be ordered, whichever others are taken into account \
                 ({minimal}):"
            ),
        });

        // The last ones are the closest to the death.
        let hidden = core.len().saturating_sub(CORE_SHOWN);
        if 0 < hidden {
            lines.push(format!("    {hidden} earlier ones"));
        }

        let shown = &core[hidden..];
        lines.extend(shown.iter().map(|id| format!("  - {}", self.operation(*id))));
        if !shown.contains(&explanation.operation) {
            lines.push(format!("  - {}", self.operation(explanation.operation)));
        }
    }

    fn answers(&self, explanation: &Explanation<()>, lines: &mut Vec<String>) {
        let is_reported = |answer: &&Answer| !answer.fits_initially;
        let died_first = |answer: &&Answer| u64::from(answer.operation != explanation.operation);
        let mut answers: Vec<_> = explanation.answers.iter().filter(is_reported).collect();
        sort::by_number(&mut answers, died_first);
        for answer in answers.iter().take(ANSWERS_SHOWN) {
            let id = answer.operation;
            if answer.sources.is_empty() {
                lines.push(match answer.is_complete {
                    true => format!("no operation leads to the answer of operation {id}"),
                    false => format!(
                        "a limit was hit before it was known what leads to the answer of operation \
                         {id}"
                    ),
                });
                continue;
            }
            lines.push(format!("the answer of operation {id} could come from:"));
            let shown = answer.sources.iter().take(SOURCES_SHOWN);
            lines.extend(shown.map(|source| {
                format!("  - {}, {}", self.operation(source.operation), when(source.relation))
            }));
            more(answer.sources.len(), SOURCES_SHOWN, lines);
        }
        more(answers.len(), ANSWERS_SHOWN, lines);
    }

    fn states(&self, explanation: &Explanation<()>, lines: &mut Vec<String>) {
        if explanation.states.is_empty() {
            return;
        }
        lines.push(format!("just before {} the value may be", explanation.died_at));
        for reached in explanation.states.iter().take(STATES_SHOWN) {
            let after = match reached.after.last() {
                None => "initially".to_owned(),
                Some(last) => format!("after {}", self.operation(*last)),
            };
            lines.push(format!("  - {}, {after}", cut(&reached.state, CALL_SHOWN)));
        }
        more(explanation.states.len(), STATES_SHOWN, lines);
    }

    fn pending(&self, explanation: &Explanation<()>, lines: &mut Vec<String>) {
        if explanation.pending.is_empty() {
            return;
        }
        lines.push("pending then, and of no help:".to_owned());
        let shown = explanation.pending.iter().take(PENDING_SHOWN);
        lines.extend(shown.map(|id| format!("  - {}", self.operation(*id))));
        more(explanation.pending.len(), PENDING_SHOWN, lines);
    }
}

fn more(all: usize, shown: usize, lines: &mut Vec<String>) {
    if shown < all {
        lines.push(format!("    and {} more", all - shown));
    }
}

fn when(relation: Relation) -> &'static str {
    match relation {
        Relation::Before => "before",
        Relation::Concurrent => "at the same time",
        Relation::Unknown => "if it took effect",
        Relation::After => "but only after it",
        Relation::Failed => "but that had no effect",
    }
}
