//! `squall check`: judges recorded histories.
//!
//! Standard error gets a table with the verdict of each file. Below it, an explanation follows for
//! each history without a valid order. `--json` prints all of it as one line on standard output
//! ([`report`]), and `--html` draws it ([`crate::page::history`]).
//! Not here: any work for each operation, because this crate is not optimised.
//! `squall_checkers::format` reads, judges and writes the large parts of the JSON.

mod report;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use indicatif::{ProgressBar, ProgressStyle};
use squall_checkers::format::report::{IllegalJson, StartJson, count};
use squall_checkers::format::{self, FailedCas, Order, ReadOptions, UntypedRun};
use squall_checkers::history::Outcome;
use squall_checkers::linearizability::{
    Explanation, Limit, Limits, Progress, Time, Verdict as Linearizability,
};

use self::report::{FileJson, Verdict};
use super::arguments::Check;
use super::run::wall;
use super::{Refused, USAGE, output, shown};
use crate::page::history::{self, Judged};
use crate::scenario::error::read_bytes;

/// The maximum number of operations, over all files, of which the orders are kept for `--json`.
const ORDERED_MAX: usize = 4_000_000;

pub(super) fn check(arguments: &Check) -> Result<u8, Refused> {
    if arguments.html.is_some() && 1 < arguments.files.len() {
        return Err(Refused(format!(
            "--html: found {} files, expected one, because a page is about one",
            arguments.files.len()
        )));
    }

    let (mut files, mut room) = (Vec::new(), ORDERED_MAX);
    for file in &arguments.files {
        match judge_file(file, arguments) {
            Ok(mut runs) => {
                runs.iter_mut().for_each(|run| run.bound_orders(&mut room));
                files.extend(runs.into_iter().map(Ok));
            }
            Err(refused) => files.push(Err(refused)),
        }
    }

    let judged: Vec<_> = files.iter().filter_map(|file| file.as_ref().ok()).collect();
    if !judged.is_empty() {
        eprint!("{}", report::table(&judged));
        judged.iter().for_each(|file| eprint!("{}", report::explanation(file)));
    }

    for Refused(why) in files.iter().filter_map(|file| file.as_ref().err()) {
        eprintln!("{why}");
    }
    if arguments.json && !judged.is_empty() {
        output::json(&report::CheckJson::new(&judged))?;
    }

    let is_refused = judged.len() < files.len();
    Ok(if is_refused {
        USAGE
    } else {
        Verdict::worst(judged.iter().map(|file| file.verdict)).code()
    })
}

/// Judges each run in a file.
fn judge_file(file: &str, arguments: &Check) -> Result<Vec<FileJson>, Refused> {
    let options = read_options(arguments);
    if let Ok(metadata) = std::fs::metadata(file) {
        options.admit(file, metadata.len())?;
    }

    let bytes = read_bytes(Path::new(file))?;
    let model = match &arguments.model {
        Some(model) => model.clone(),
        None => format::model_named(&bytes).ok_or_else(|| Refused(no_model(file)))?,
    };
    let initial =
        arguments.initial.as_ref().map(|initial| Bytes::copy_from_slice(initial.as_bytes()));
    let bar = progress(format!("reading {}", shown::name(file)));
    let one = One { file, model: &model, arguments, bar: &bar };
    let mut judged = Ok(Vec::new());
    let read = format::read_untyped(&model, initial, file, bytes, &options, &mut |runs| {
        judged = one.runs(runs)
    });
    bar.finish_and_clear();

    match read {
        Ok(()) => judged,
        Err(format::ReadError::Model(unknown)) => {
            Err(Refused(format!("{}: {unknown}", shown::name(file))))
        }
        Err(format::ReadError::Format(wrong)) => Err(wrong.into()),
    }
}

/// The options for reading files.
fn read_options(arguments: &Check) -> ReadOptions {
    let default = ReadOptions::default();
    ReadOptions {
        format: arguments.format,
        failed_cas: if arguments.failed_cas_saw_another_value {
            FailedCas::SawAnotherValue
        } else {
            FailedCas::DidNotHappen
        },
        order: if arguments.order == "times" { Order::OfTimes } else { Order::OfLines },
        memory_bytes: arguments
            .read_memory
            .map_or(default.memory_bytes, |mib| mib.saturating_mul(1 << 20)),
    }
}

fn no_model(file: &str) -> String {
    format!(
        "{}: found no --model, and no model in the file's meta line, expected one of: {} (kv for \
         get, put, app and cas on keys)",
        shown::name(file),
        format::MODELS.join(", ")
    )
}

/// A file whose model is known.
struct One<'a> {
    file: &'a str,
    model: &'a str,
    arguments: &'a Check,
    bar: &'a ProgressBar,
}

impl One<'_> {
    fn runs(&self, runs: &[&dyn UntypedRun]) -> Result<Vec<FileJson>, Refused> {
        if self.arguments.html.is_some() && 1 < runs.len() {
            let (runs, file) = (runs.len(), shown::name(self.file));
            return Err(Refused(format!(
                "--html: found {runs} runs in {file}, expected one, because a page is about one"
            )));
        }
        let mut judged = runs.iter().map(|run| self.run(*run)).collect::<Result<Vec<_>, _>>()?;
        if 1 < judged.len() {
            judged.iter_mut().zip(1..).for_each(|(json, run)| json.run = Some(run));
        }
        Ok(judged)
    }

    /// Judges one run of the file, and draws it if `--html` is given.
    fn run(&self, run: &dyn UntypedRun) -> Result<FileJson, Refused> {
        let file = shown::name(self.file);
        let began = wall();
        let clock = || Duration::from_nanos(wall().saturating_sub(began));
        let verdict = run.check(limits(self.arguments, &clock), &mut |judged| {
            self.bar.set_message(judging(&judged, &file))
        });
        let wall_ns = wall().saturating_sub(began);
        self.bar.set_message(format!("explaining the verdict on {file}"));

        let (mut json, orders, why) = describe(run, verdict, limits(self.arguments, &clock));
        if self.arguments.json && json.verdict == Verdict::Ok {
            json.orders = Some(format::report::orders(run, &orders)?);
        }
        json.file = self.file.to_owned();
        json.model = self.model.to_owned();
        json.format = run.format().name();
        json.wall_ns = wall_ns;

        if let Some(page) = &self.arguments.html {
            self.bar.set_message(format!("drawing {file}"));
            let (limit, verdict) = (json.told_limit(), json.verdict.name());
            let why = why.as_ref().zip(json.illegal.as_ref().map(|illegal| &*illegal.explanation));
            let judged = Judged {
                file: self.file,
                model: self.model,
                run,
                verdict,
                limit: limit.as_deref(),
                orders: &orders,
                why,
            };
            std::fs::write(page, history::html(&judged)?)
                .map_err(|error| Refused(format!("{}: {error}", shown::path(page))))?;
        }
        Ok(json)
    }
}

/// The limits of the search.
fn limits<'a>(arguments: &Check, clock: &'a dyn Fn() -> Duration) -> Limits<'a> {
    let default = Limits::default();
    Limits {
        configurations: arguments.configurations.unwrap_or(default.configurations),
        memory_bytes: arguments
            .memory_limit
            .map_or(default.memory_bytes, |mib| mib.saturating_mul(1 << 20)),
        time: arguments.time_limit.map(|limit| Time { limit: Duration::from_nanos(limit), clock }),
    }
}

/// The option that raises a limit, if there is one.
const fn option(limit: &Limit) -> Option<&'static str> {
    match limit {
        Limit::Configurations(_) => Some("--configurations"),
        Limit::Memory(_) => Some("--memory-limit"),
        Limit::Time(_) => Some("--time-limit"),
        Limit::Pending(_) => None,
    }
}

/// The progress in a file, as a message.
fn judging(Progress { keys, of_keys, operations, of_operations }: &Progress, file: &str) -> String {
    format!("judged {keys} of {of_keys} keys, {operations} of {of_operations} operations of {file}")
}

/// A spinner with the elapsed time, on standard error. It is invisible if that is not a terminal.
fn progress(message: String) -> ProgressBar {
    let bar = ProgressBar::new_spinner();
    if let Ok(style) = ProgressStyle::with_template("{spinner} {elapsed} {msg}") {
        bar.set_style(style);
    }
    bar.set_message(message);
    bar.enable_steady_tick(Duration::from_millis(200));
    bar
}

/// For each key, an order of operations as ids.
type Orders = BTreeMap<usize, Vec<u64>>;

/// Describes a judged run, without the fields about its file. Also returns the orders that were
/// found, or the explanation why there is none.
fn describe(
    run: &dyn UntypedRun,
    verdict: Linearizability<usize>,
    limits: Limits<'_>,
) -> (FileJson, Orders, Option<Explanation<usize>>) {
    let operations = run.lines().len();
    let keys = run.keys();
    let mut json = FileJson {
        operations,
        unknown: count(run, &Outcome::Unknown),
        failed: count(run, &Outcome::Fail),
        keys: keys.len(),
        skipped: run.skipped(),
        suspect_lines: run.suspect_lines().to_vec(),
        ..FileJson::default()
    };

    match verdict {
        Linearizability::Ok(orders) => {
            json.verdict = Verdict::Ok;
            (json, orders, None)
        }
        Linearizability::Illegal(illegal) => {
            json.verdict = Verdict::Illegal;
            let (why, text) = run.explain(&illegal, limits);
            let legal_with = run.other_start(&illegal, limits).map(StartJson::from);
            json.illegal =
                Some(IllegalJson { legal_with, ..IllegalJson::new(run, illegal, &why, text) });
            (json, Orders::new(), Some(why))
        }
        Linearizability::Unknown { key, limit } => {
            json.verdict = Verdict::Unknown;
            json.limit = Some(format!("key {}: {limit}", keys[key]));
            json.limit_option = option(&limit);
            (json, Orders::new(), None)
        }
    }
}
