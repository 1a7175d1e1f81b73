//! Runs of a model that is chosen by name at run time.
//!
//! The code that depends on a model is compiled in this crate, once for each. A program that judges and shows files needs
//! none of the models' types.
//! Not here: the models by name ([`with_model`]), reading ([`read_all`]).

use super::other_start::{self, OtherStart};
use super::spelling::Spelling;
use super::{Annotation, Format, FormatError, ModelVisitor, ReadOptions, RecordingOf, UnknownModel, read_all, with_model};
use crate::history::Operation;
use crate::linearizability::{self, Explanation, Illegal, Limits, Progress, Verdict};
use crate::model::Call;
use bytes::Bytes;
use std::collections::BTreeMap;

/// One run of a file. Operations are named by their positions in the history, keys by their ranks in ascending order.
pub trait UntypedRun {
    /// The format of the file.
    fn format(&self) -> Format;

    /// The events beside the operations.
    fn annotations(&self) -> &[Annotation];

    /// The number of lines that are not operations of clients.
    fn skipped(&self) -> usize;

    /// The skipped lines that look like an operation, or like a part of one.
    fn suspect_lines(&self) -> &[usize] {
        &[]
    }

    /// For each operation the line of its invocation.
    fn lines(&self) -> &[usize];

    /// An operation without its input and output.
    fn operation(&self, place: usize) -> Operation<(), ()>;

    /// The input and output of an operation, for people.
    fn call(&self, place: usize) -> String;

    /// Returns whether an operation changes nothing.
    fn is_read_only(&self, place: usize) -> bool;

    /// The key of an operation.
    fn key(&self, place: usize) -> usize;

    /// All keys, for people.
    fn keys(&self) -> Vec<String>;

    /// See [`linearizability::check_watched`].
    fn check(&self, limits: Limits<'_>, watch: &mut dyn FnMut(Progress)) -> Verdict<usize>;

    /// See [`linearizability::explain`]. The explanation is also returned as text, with the lines of the operations.
    fn explain(&self, illegal: &Illegal<usize>, limits: Limits<'_>) -> (Explanation<usize>, String);

    /// Looks for an initial state with which this illegal history is legal. It tries the states that the answers suggest.
    fn other_start(&self, _illegal: &Illegal<usize>, _limits: Limits<'_>) -> Option<OtherStart> {
        None
    }
}

/// The reason why a file could not be read as a history of the named model.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// There is no such model.
    #[error(transparent)]
    Model(#[from] UnknownModel),
    /// The file is not a valid history of the model.
    #[error(transparent)]
    Format(#[from] FormatError),
}

/// Reads a history of the model with this name, and passes its runs to `take`. There is at least one.
///
/// # Errors
///
/// As [`with_model`] and [`read_all`].
///
/// # Example: any model
///
/// ```
/// use squall_checkers::format::{ReadOptions, read_untyped};
/// use squall_checkers::linearizability::{Limits, Verdict};
///
/// let file = br#"{"i":0,"c":0,"f":"enqueue","a":"x","t0":0,"t1":1}
/// {"i":1,"c":0,"f":"dequeue","t0":2,"t1":3,"out":null}"#;
/// let mut verdicts = Vec::new();
/// read_untyped("queue", None, "queue.jsonl", file.to_vec(), &ReadOptions::default(), &mut |runs| {
///     verdicts.extend(runs.iter().map(|run| run.check(Limits::default(), &mut |_| {})));
/// })?;
/// assert!(matches!(verdicts[..], [Verdict::Illegal(_)]));
/// # Ok::<(), squall_checkers::format::ReadError>(())
/// ```
pub fn read_untyped(
    model: &str,
    initial: Option<Bytes>,
    file: &str,
    bytes: Vec<u8>,
    options: &ReadOptions,
    take: &mut dyn FnMut(&[&dyn UntypedRun]),
) -> Result<(), ReadError> {
    Ok(with_model(model, initial, UntypedReader { name: model, file, bytes, options, take })??)
}

struct UntypedReader<'a> {
    /// The name of the model.
    name: &'a str,
    file: &'a str,
    bytes: Vec<u8>,
    options: &'a ReadOptions,
    take: &'a mut dyn FnMut(&[&dyn UntypedRun]),
}

impl ModelVisitor for UntypedReader<'_> {
    type Out = Result<(), FormatError>;

    fn judge<M: Spelling>(self, model: &M) -> Self::Out {
        let recordings = read_all(model, self.file, &self.bytes, self.options)?;
        // The search may need the memory.
        drop(self.bytes);
        let runs: Vec<RunOf<'_, M>> = recordings.iter().map(|recording| RunOf::new(self.name, model, recording)).collect();
        (self.take)(&runs.iter().map(|run| run as &dyn UntypedRun).collect::<Vec<_>>());
        Ok(())
    }
}

struct RunOf<'a, M: Spelling> {
    name: &'a str,
    model: &'a M,
    recording: &'a RecordingOf<M>,
    numbers: BTreeMap<M::Key, usize>,
}

impl<'a, M: Spelling> RunOf<'a, M> {
    fn new(name: &'a str, model: &'a M, recording: &'a RecordingOf<M>) -> Self {
        let mut numbers = BTreeMap::new();
        for operation in recording.recorded.history.operations() {
            let key = model.partition_key(&operation.input);
            if !numbers.contains_key(&*key) {
                numbers.insert(key.into_owned(), 0);
            }
        }
        numbers.values_mut().zip(0..).for_each(|(number, next)| *number = next);
        Self { name, model, recording, numbers }
    }

    fn typed(&self, place: usize) -> &'a Operation<M::Input, M::Output> {
        &self.recording.recorded.history.operations()[place]
    }
}

impl<M: Spelling> UntypedRun for RunOf<'_, M> {
    fn format(&self) -> Format {
        self.recording.format
    }

    fn annotations(&self) -> &[Annotation] {
        &self.recording.annotations
    }

    fn skipped(&self) -> usize {
        self.recording.recorded.skipped
    }

    fn suspect_lines(&self) -> &[usize] {
        &self.recording.suspect_lines
    }

    fn lines(&self) -> &[usize] {
        &self.recording.recorded.lines
    }

    fn operation(&self, place: usize) -> Operation<(), ()> {
        self.typed(place).bare()
    }

    fn call(&self, place: usize) -> String {
        let operation = self.typed(place);
        self.model.describe(&operation.input, operation.outcome.output())
    }

    fn is_read_only(&self, place: usize) -> bool {
        let operation = self.typed(place);
        self.model.is_read_only(Call { input: &operation.input, output: operation.outcome.output() })
    }

    fn key(&self, place: usize) -> usize {
        self.numbers[&*self.model.partition_key(&self.typed(place).input)]
    }

    fn keys(&self) -> Vec<String> {
        self.numbers.keys().map(|key| self.model.describe_key(key)).collect()
    }

    fn check(&self, limits: Limits<'_>, watch: &mut dyn FnMut(Progress)) -> Verdict<usize> {
        match linearizability::check_watched(self.model, &self.recording.recorded.history, limits, watch) {
            Verdict::Ok(orders) => Verdict::Ok(orders.into_iter().map(|(key, order)| (self.numbers[&key], order)).collect()),
            Verdict::Illegal(Illegal { key, operation, prefix }) => {
                Verdict::Illegal(Illegal { key: self.numbers[&key], operation, prefix })
            }
            Verdict::Unknown { key, limit } => Verdict::Unknown { key: self.numbers[&key], limit },
        }
    }

    fn explain(&self, illegal: &Illegal<usize>, limits: Limits<'_>) -> (Explanation<usize>, String) {
        let recorded = &self.recording.recorded;
        let key = self.numbers.keys().nth(illegal.key).expect("the evidence is about this run").clone();
        let typed = Illegal { key, operation: illegal.operation, prefix: illegal.prefix.clone() };
        let explanation = linearizability::explain(self.model, &recorded.history, &typed, limits);
        let text = explanation.text_with_lines(self.model, &recorded.history, &recorded.lines);
        (explanation.with_key(illegal.key), text)
    }

    fn other_start(&self, illegal: &Illegal<usize>, limits: Limits<'_>) -> Option<OtherStart> {
        let mut places = vec![Vec::new(); self.numbers.len()];
        (0..self.lines().len()).for_each(|place| places[self.key(place)].push(place));
        let of_key = |key: usize| places[key].iter().map(|place| other_start::spell(self.model, self.typed(*place))).collect();
        other_start::find(self.name, (places.len(), illegal.key), &of_key, limits)
    }
}
