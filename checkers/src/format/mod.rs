//! Reads and writes histories as files, and refuses invalid ones.
//!
//! Three formats, told apart by their content ([`Format::guess`]):
//!
//! - **JSON**: one operation a line, read and written, or Jepsen's events ([`jsonl`]);
//! - **EDN**, as Jepsen's `history.edn`: one map per invocation and return ([`edn`]);
//! - **Jepsen's log** and its `history.txt`: one line per invocation and return ([`jepsen_log`]).
//!
//! Each may be compressed with gzip. [`spelling`] lists the names of each model's operations in all
//! formats. The guide in `checkers/docs/formats.md` has an example of each.
//!
//! Errors name the file, line and column, what was found and what was expected. These are refused:
//! files that are empty, cut off, too large for the memory or not text, lines that are not
//! operations, operations of another model, values of the wrong type, returns without an
//! invocation, a second invocation of a process whose first is open, ids used twice, times that run
//! backwards. An invocation that never returns is valid: its outcome is unknown.
//!
//! This module opens no files: it takes bytes and returns text.
//! Read next: [`read`], `maps`, `events`.

mod annotations;
mod any_model;
mod clocks;
mod detect;
pub mod edn;
mod error;
mod events;
pub mod jepsen_log;
pub mod jsonl;
mod maps;
mod names;
mod number;
mod operations;
mod options;
mod other_start;
mod packed;
mod pairs;
mod recording;
#[doc(hidden)]
pub mod report;
mod room;
pub mod spelling;
mod text;
mod times;
mod untyped;
mod value;

#[expect(deprecated, reason = "they stay for those who use them")]
pub use crate::deprecated::{Judge, NAMES};
pub use annotations::Annotation;
pub use detect::Format;
pub use error::{FormatError, Place, Wrong};
pub use names::{MODELS, ModelVisitor, TRANSACTIONAL, UnknownModel, with_model};
pub use options::{FailedCas, Order, ReadOptions};
pub use other_start::OtherStart;
pub use recording::{Recorded, RecordedOf, Recording, RecordingOf};
pub use untyped::{ReadError, UntypedRun, read_untyped};
pub use value::Value;

use error::Misplaced;
use operations::{Operations, OperationsOf};
use spelling::Spelling;

/// The part of a compressed file in which its meta line is looked for.
const META_BYTES_MAX: u64 = 1 << 20;

/// Reads a history. `file` is the name for messages. The format is guessed if it is not given.
///
/// # Errors
///
/// [`FormatError`] names the first place where the file is not a valid history of the model.
///
/// # Example: a register that forgot
///
/// ```
/// use squall_checkers::format;
/// use squall_checkers::linearizability::{Limits, Verdict, check};
/// use squall_checkers::model::register::Register;
///
/// let file = b"[{:process 0, :type :invoke, :f :write, :value 7}
///               {:process 0, :type :ok,     :f :write, :value 7}
///               {:process 1, :type :invoke, :f :read,  :value nil}
///               {:process 1, :type :ok,     :f :read,  :value nil}]";
/// let model = Register::default();
/// let recorded = format::read(&model, "history.edn", file, None)?;
/// assert!(matches!(check(&model, &recorded.history, Limits::default()), Verdict::Illegal(_)));
///
/// let error = format::read(&model, "history.edn", &file[..140], None).unwrap_err();
/// assert_eq!(
///     error.to_string(),
///     "history.edn:3:15: found the end of the file inside of a map, expected `}`: is the file cut off?",
/// );
/// # Ok::<(), squall_checkers::format::FormatError>(())
/// ```
pub fn read<M: Spelling>(
    model: &M,
    file: &str,
    bytes: &[u8],
    format: Option<Format>,
) -> Result<RecordedOf<M>, FormatError> {
    let options = ReadOptions { format, ..ReadOptions::default() };
    let mut runs = read_all(model, file, bytes, &options)?;
    match (runs.pop(), runs.len()) {
        (Some(run), 0) => Ok(run.recorded),
        (run, others) => {
            let line = run.and_then(|run| run.recorded.lines.first().copied()).unwrap_or(1);
            let wrong =
                Wrong::new(format!("{} runs, the last of which begins here", others + 1), "one");
            Err(wrong.at(Place::line(line)).in_file(file))
        }
    }
}

/// Reads all runs of a file; there is at least one. `file` is the name for messages.
///
/// # Errors
///
/// As [`read`].
///
/// # Example: faults of the nemesis
///
/// ```
/// use squall_checkers::format::{ReadOptions, read_all};
/// use squall_checkers::model::register::Register;
///
/// let file = b"{:process 0, :type :invoke, :f :write, :value 7}
///              {:process :nemesis, :type :info, :f :start-partition}
///              {:process :nemesis, :type :info, :f :start-partition, :value [:isolated #{n1}]}
///              {:process 0, :type :ok, :f :write, :value 7}
///              {:process :nemesis, :type :info, :f :stop-partition}
///              {:process :nemesis, :type :info, :f :stop-partition}";
/// let runs = read_all(&Register::default(), "history.edn", file, &ReadOptions::default())?;
/// let [partition, repair] = &runs[0].annotations[..] else { panic!("there are two") };
/// assert_eq!(
///     (&*partition.what, &*partition.details, partition.line),
///     ("start-partition", "[:isolated [n1]]", 2)
/// );
/// assert_eq!((partition.ended_at, partition.undone_at), (Some(3), Some(repair.began_at)));
/// # Ok::<(), squall_checkers::format::FormatError>(())
/// ```
pub fn read_all<M: Spelling>(
    model: &M,
    file: &str,
    bytes: &[u8],
    options: &ReadOptions,
) -> Result<Vec<RecordingOf<M>>, FormatError> {
    let mut operations = OperationsOf::new(model);
    runs(&mut operations, bytes, options).map_err(|misplaced| misplaced.in_file(file))?;
    Ok(operations.into_runs())
}

fn runs(
    operations: &mut dyn Operations,
    bytes: &[u8],
    options: &ReadOptions,
) -> Result<(), Misplaced> {
    let bytes = packed::unpack(bytes, options.memory_bytes)?;
    let text = &*text::decode(&bytes)?;
    if text.trim().is_empty() {
        let found = if text.is_empty() { "an empty file" } else { "nothing but white space" };
        return Err(Wrong::new(found, "a history").at(Place::line(1)));
    }

    let guessed = Format::guess(text);
    let format = options.format.or(guessed).ok_or_else(|| {
        Wrong::new(
            "none of the known formats",
            "JSONL, EDN or Jepsen's log; a format can be asked for",
        )
        .at(Place::line(1))
    })?;

    let expected = room::operations(text, format, operations.each_bytes(), options)?;
    let read = match format {
        Format::Jsonl => jsonl::read(operations, text, options, expected),
        Format::Edn => edn::read(operations, text, options, expected),
        Format::JepsenLog => jepsen_log::read(operations, text, options, expected),
    };
    read.map_err(|mut misplaced| {
        if let Some(other) = guessed.filter(|guessed| *guessed != format) {
            misplaced.wrong.found += &format!(" (the file looks like {other})");
        }
        misplaced
    })
}

/// Returns the name of the model in the file, if there is one.
pub fn model_named(bytes: &[u8]) -> Option<String> {
    let bytes = packed::beginning(bytes, META_BYTES_MAX).ok()?;
    // The beginning may end inside of a character.
    let text =
        (0..4).find_map(|cut| text::decode(&bytes[..bytes.len().saturating_sub(cut)]).ok())?;
    jsonl::model(&text)
}
