//! Reports on judged histories, for people and for programs.

use std::fmt::Write as _;

use serde::ser::Error as _;
use serde::{Serialize, Serializer};
use squall_checkers::format::report::{IllegalJson, Json, StartJson};

use crate::campaign::verdict;
use crate::cli::{shell, shown};
use crate::run::text::Seconds;

/// The maximum number of lines of an explanation that people are shown. `--json` has all of them.
const LINES_MAX: usize = 40;

/// The most suspect lines of a run that people are shown.
const SUSPECTS_MAX: usize = 5;

/// The maximum number of bytes of an initial state that people are shown.
const STATE_BYTES_MAX: usize = 400;

/// The verdict on a history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Verdict {
    /// An order explains the history.
    #[default]
    Ok,
    /// The search reached a limit.
    Unknown,
    /// No order explains the history.
    Illegal,
}

impl Verdict {
    /// The worst of several.
    pub fn worst(all: impl Iterator<Item = Self>) -> Self {
        all.max().unwrap_or_default()
    }

    /// The exit code.
    pub const fn code(self) -> u8 {
        match self {
            Self::Ok => verdict::Verdict::Pass.code(),
            Self::Unknown => verdict::Verdict::GaveUp.code(),
            Self::Illegal => verdict::Verdict::Safety.code(),
        }
    }

    /// The name in JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Unknown => "unknown",
            Self::Illegal => "illegal",
        }
    }
}

/// The one JSON line: the worst verdict, and all files that could be judged.
#[derive(Debug, Serialize)]
pub(super) struct CheckJson<'a> {
    verdict: Verdict,
    files: &'a [&'a FileJson],
}

impl<'a> CheckJson<'a> {
    pub fn new(files: &'a [&'a FileJson]) -> Self {
        Self { verdict: Verdict::worst(files.iter().map(|file| file.verdict)), files }
    }
}

/// One run of a file.
#[derive(Debug, Default, Serialize)]
pub(super) struct FileJson {
    pub file: String,
    /// The number of the run, counted from 1, if the file has several.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run: Option<usize>,
    pub format: &'static str,
    pub model: String,
    pub verdict: Verdict,
    pub operations: usize,
    /// Operations of unknown outcome.
    pub unknown: usize,
    /// Operations that surely had no effect.
    pub failed: usize,
    pub keys: usize,
    /// Lines that are not operations of clients.
    pub skipped: usize,
    /// The skipped lines that look like an operation, or like a part of one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub suspect_lines: Vec<usize>,
    /// The time that the judgement took, without reading the file.
    pub wall_ns: u64,
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "written")]
    pub illegal: Option<IllegalJson>,
    /// For each key, an order that explains all answers. Only for `--json`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub orders: Option<Json>,
    /// The key at which the search gave up, and the reason.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limit: Option<String>,
    /// The option that raises the limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limit_option: Option<&'static str>,
}

/// Lets the checkers write an explanation, because it may name millions of operations.
fn written<S: Serializer>(illegal: &Option<IllegalJson>, serializer: S) -> Result<S::Ok, S::Error> {
    illegal
        .as_ref()
        .map(IllegalJson::json)
        .transpose()
        .map_err(S::Error::custom)?
        .serialize(serializer)
}

impl FileJson {
    /// The file and the number of the run, for people.
    fn name(&self) -> String {
        let file = shown::name(&self.file);
        self.run.map_or_else(|| file.clone().into_owned(), |run| format!("{file}, run {run}"))
    }

    /// Drops the orders if `room` is too small for them. Otherwise subtracts their size from
    /// `room`.
    pub fn bound_orders(&mut self, room: &mut usize) {
        match room.checked_sub(self.operations) {
            Some(left) if self.orders.is_some() => *room = left,
            Some(_) => {}
            None => self.orders = None,
        }
    }

    /// The limit that was reached, with advice on how to go further.
    pub fn told_limit(&self) -> Option<String> {
        let advice = match self.limit_option {
            Some(option) => format!("{option} allows more"),
            None => "no option allows more, but fewer operations of unknown outcome on a key help"
                .to_owned(),
        };
        self.limit.as_ref().map(|limit| format!("{limit}; {advice}"))
    }
}

/// One row per file.
pub(super) fn table(files: &[&FileJson]) -> String {
    let head = ["file", "model", "operations", "unknown", "failed", "keys", "time", "verdict"];
    let mut rows = vec![head.map(str::to_owned)];
    rows.extend(files.iter().map(|file| row(file)));
    let mut widths = [0; 8];
    for row in &rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (*width).max(cell.chars().count());
        }
    }

    let mut out = String::new();
    for row in &rows {
        let mut line = String::new();
        for (i, (width, cell)) in widths.iter().zip(row).enumerate() {
            let left = matches!(i, 0 | 1 | 7);
            // Writing into a string cannot fail.
            let _ = if left {
                write!(line, "{cell:<width$}  ")
            } else {
                write!(line, "{cell:>width$}  ")
            };
        }
        out.push_str(line.trim_end());
        out.push('\n');
    }
    out
}

fn row(file: &FileJson) -> [String; 8] {
    [
        file.name(),
        file.model.clone(),
        file.operations.to_string(),
        file.unknown.to_string(),
        file.failed.to_string(),
        file.keys.to_string(),
        Seconds(file.wall_ns).to_string(),
        file.verdict.name().to_owned(),
    ]
}

/// Explains why a history has no order, or why the search gave up.
pub(super) fn explanation(file: &FileJson) -> String {
    let mut out = skipped(file);
    if let Some(illegal) = &file.illegal {
        let at = illegal.line.map(|line| format!(":{line}:1")).unwrap_or_default();
        out += &format!("\n{}{at}: not linearizable\n", shown::name(&file.file));
        let lines: Vec<_> = illegal.explanation.lines().collect();
        for line in lines.iter().take(LINES_MAX) {
            out += &format!("  {line}\n");
        }
        if lines.len() > LINES_MAX {
            out += &format!("  and {} more lines, which --json has\n", lines.len() - LINES_MAX);
        }
        if illegal.hit_limit() {
            out += "  --configurations, --memory-limit and --time-limit allow to look for longer\n";
        }
        if let Some(start) = &illegal.legal_with {
            out += &format!(
                "  with another initial state the history is linearizable: {}\n",
                options(start, &file.model)
            );
        }
    }

    if let Some(limit) = file.told_limit() {
        out += &format!("\n{}: nobody knows, because a limit was reached: {limit}\n", file.name());
    }
    out
}

/// Says how many lines were skipped, and warns of those that may have been operations.
fn skipped(file: &FileJson) -> String {
    let mut out = match file.skipped {
        0 => String::new(),
        1 => format!("\n{}: skipped 1 line that is no operation of a client\n", file.name()),
        many => {
            format!("\n{}: skipped {many} lines that are no operations of clients\n", file.name())
        }
    };

    for line in file.suspect_lines.iter().take(SUSPECTS_MAX) {
        let warning = "this skipped line looks like an operation or a part of one, so the verdict \
                       may be wrong";
        out += &format!("{}:{line}:1: warning: {warning}\n", shown::name(&file.file));
    }

    if SUSPECTS_MAX < file.suspect_lines.len() {
        out += &format!(
            "and {} more such lines, which --json has\n",
            file.suspect_lines.len() - SUSPECTS_MAX
        );
    }
    out
}

/// The options that set an initial state, for a file that was judged by `model`.
fn options(start: &StartJson, model: &str) -> String {
    let other_model =
        if start.model == model { String::new() } else { format!("--model {} ", start.model) };
    match &start.initial {
        None => "leave out --initial".to_owned(),
        Some(state) if STATE_BYTES_MAX < state.len() => {
            format!("{other_model}--initial with the state that --json has")
        }
        // A state that begins with a dash must not be taken for an option.
        Some(state) if state.starts_with('-') => {
            shell::word(format!("--initial={state}").as_bytes())
        }
        Some(state) => format!("{other_model}--initial {}", shell::word(state.as_bytes())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_verdict_decides() {
        assert_eq!(
            Verdict::worst([Verdict::Ok, Verdict::Illegal, Verdict::Unknown].into_iter()).code(),
            10
        );
        assert_eq!(Verdict::worst([Verdict::Unknown, Verdict::Ok].into_iter()).code(), 14);
        assert_eq!(Verdict::worst([Verdict::Ok].into_iter()).code(), 0);
    }

    #[test]
    fn a_long_explanation_is_cut_to_a_screen() {
        let explanation = (0..100).map(|line| format!("line {line}\n")).collect();
        let illegal =
            IllegalJson { operation: 7, line: Some(3), explanation, ..IllegalJson::default() };
        let file = FileJson { file: "f".to_owned(), illegal: Some(illegal), ..FileJson::default() };
        let said = super::explanation(&file);
        assert!(said.starts_with("\nf:3:1: not linearizable\n  line 0\n"), "{said}");
        assert!(said.contains("  line 39\n  and 60 more lines, which --json has\n"), "{said}");
    }
}
