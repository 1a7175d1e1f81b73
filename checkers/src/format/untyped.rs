//! Runs of a model that is chosen by name at run time.
//!
//! The code that depends on a model is compiled in this crate, once for each. A program that judges
//! and shows files needs none of the models' types.
//! Not here: the models by name ([`with_model`](super::with_model)), reading
//! ([`read_all`](super::read_all)).

use super::any_model::{SpelledHistory, with_any_model};
use super::operations::Beside;
use super::other_start::{self, OtherStart};
use super::{Annotation, Format, FormatError, ReadOptions, UnknownModel};
use crate::history::Operation;
use crate::linearizability::{self, Explanation, Illegal, Limits, OfKey, Progress, Verdict};
use bytes::Bytes;
use std::cell::OnceCell;

/// One run of a file. Operations are named by their positions in the history, keys by their ranks
/// in ascending order.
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

    /// See [`linearizability::explain`]. The explanation is also returned as text, with the lines
    /// of the operations.
    fn explain(&self, illegal: &Illegal<usize>, limits: Limits<'_>)
    -> (Explanation<usize>, String);

    /// Looks for an initial state with which this illegal history is legal. It tries the states
    /// that the answers suggest.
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

/// Reads a history of the model with this name, and passes its runs to `take`. There is at least
/// one.
///
/// # Errors
///
/// As [`with_model`](super::with_model) and [`read_all`](super::read_all).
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
    mut bytes: Vec<u8>,
    options: &ReadOptions,
    take: &mut dyn FnMut(&[&dyn UntypedRun]),
) -> Result<(), ReadError> {
    let (name, mut read) = (model, Ok(()));
    with_any_model(name, initial, &mut |model| {
        // The bytes are dropped at once, because the search may need the memory.
        read = super::runs(model, &std::mem::take(&mut bytes), options);
        if read.is_ok() {
            let besides = std::mem::take(model.besides());
            let run = |(number, beside)| FileRun::new(name, model.history(number), beside);
            let runs: Vec<_> = besides.iter().enumerate().map(run).collect();
            take(&runs.iter().map(|run| run as &dyn UntypedRun).collect::<Vec<_>>());
        }
    })?;
    read.map_err(|misplaced| misplaced.in_file(file).into())
}

struct FileRun<'a> {
    /// The name of the model.
    name: &'a str,
    history: Box<dyn SpelledHistory + 'a>,
    beside: &'a Beside,
    keys: Vec<OfKey>,
    /// The key of each operation. A check does not need it.
    ranks: OnceCell<Vec<usize>>,
}

impl<'a> FileRun<'a> {
    fn new(name: &'a str, history: Box<dyn SpelledHistory + 'a>, beside: &'a Beside) -> Self {
        Self { name, keys: history.by_key(), history, beside, ranks: OnceCell::new() }
    }

    fn describe_key(&self, of_key: &OfKey) -> String {
        self.history.describe_key(of_key.places[0] as usize)
    }
}

impl UntypedRun for FileRun<'_> {
    fn format(&self) -> Format {
        self.beside.format
    }

    fn annotations(&self) -> &[Annotation] {
        &self.beside.annotations
    }

    fn skipped(&self) -> usize {
        self.beside.skipped
    }

    fn suspect_lines(&self) -> &[usize] {
        &self.beside.suspect_lines
    }

    fn lines(&self) -> &[usize] {
        &self.beside.lines
    }

    fn operation(&self, place: usize) -> Operation<(), ()> {
        self.history.bare(place)
    }

    fn call(&self, place: usize) -> String {
        self.history.describe(place)
    }

    fn is_read_only(&self, place: usize) -> bool {
        self.history.is_read_only(place)
    }

    fn key(&self, place: usize) -> usize {
        let ranks = self.ranks.get_or_init(|| {
            let mut ranks = vec![0; self.history.len()];
            for (rank, of_key) in self.keys.iter().enumerate() {
                of_key.places.iter().for_each(|place| ranks[*place as usize] = rank);
            }
            ranks
        });
        ranks[place]
    }

    fn keys(&self) -> Vec<String> {
        self.keys.iter().map(|of_key| self.describe_key(of_key)).collect()
    }

    fn check(&self, limits: Limits<'_>, watch: &mut dyn FnMut(Progress)) -> Verdict<usize> {
        linearizability::check_keys(&*self.history, &self.keys, &|rank| rank, None, limits, watch)
            .expect("it never declines")
    }

    fn explain(
        &self,
        illegal: &Illegal<usize>,
        limits: Limits<'_>,
    ) -> (Explanation<usize>, String) {
        let of_key = self.keys.get(illegal.key).expect("the evidence is about this run");
        let explanation =
            linearizability::explain_key(&*self.history, &of_key.places, illegal.operation, limits);
        let text = explanation.told(&*self.history, &self.describe_key(of_key), self.lines());
        (explanation.with_key(illegal.key), text)
    }

    fn other_start(&self, illegal: &Illegal<usize>, limits: Limits<'_>) -> Option<OtherStart> {
        let of_key = |key: usize| {
            self.keys[key].places.iter().map(|place| self.history.spell(*place as usize)).collect()
        };
        other_start::find(self.name, (self.keys.len(), illegal.key), &of_key, limits)
    }
}
