//! The summary of a campaign for people: a table, and notes on everything that it does not show.
//!
//! Not here: failures, which are printed after it ([`super::failures`]).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use squall_checkers::printable::counted;
use squall_core::runner::single::Answers;

use super::output::{CheckersJson, traffic};
use super::program::program;
use super::results::{Results, describe_account};
use super::shown;
use crate::arena::{ArenaKind, Traffic};
use crate::campaign::sweep::{Named, Report, Tally, Untried};
use crate::campaign::verdict::Verdict;
use crate::plan::text::line;
use crate::run::finish::HANDLES;
use crate::scenario::Mark;

pub(super) const BARE_NODES: &str =
    "bare nodes instead of handles: `tend` does not run there, and the term is always 1";

/// The maximum number of faults of a scenario that are listed for one reason. The others are only
/// counted.
const FAULTS_MAX: usize = 5;

/// The maximum number of scenarios that get a row each without `--verbose`.
pub(super) const ROWS_MAX: usize = 10;

/// The table and its notes.
pub(super) fn whole(results: &Results<'_>, is_verbose: bool) -> String {
    let Results { scenarios, report, .. } = results;
    let account = results.account();
    let judged = arena(report)
        + &describe_account(&account.judged, &account.excused, &account.declined_calls);
    if is_verbose || scenarios.len() <= ROWS_MAX {
        return table(by_scenario(scenarios, report), report) + &judged + &warnings(results);
    }

    let ran = Vec::from_iter(report.tallies.iter().filter(|tally| tally.runs > 0));
    let passed =
        ran.iter().filter(|tally| tally.verdict.is_none_or(|verdict| verdict.code() == 0)).count();
    let sentence = format!(
        "{passed} of {} passed. --verbose shows each one, with its coverage marks and notes.\n",
        counted(ran.len(), "scenario")
    );
    table(by_folder(scenarios, report), report)
        + &judged
        + &bare_nodes(report)
        + &left_out(report)
        + &unjudged(results)
        + &sentence
}

/// All that a pass of each scenario leaves open.
pub(crate) fn warnings(results: &Results<'_>) -> String {
    let Results { scenarios, report, .. } = results;
    [
        bare_nodes(report),
        limits(results),
        unavailable(scenarios, report),
        untried(scenarios, report),
    ]
    .concat()
}

/// The demands that some scenario makes in vain.
fn unjudged(results: &Results<'_>) -> String {
    let marks = results.each().flat_map(|(_, _, tally)| tally.unreachable_marks().map(Mark::name));
    let mut demands = BTreeSet::<&str>::from_iter(marks);
    demands.extend(results.details.accounts.iter().flat_map(|account| account.unjudged()));
    if demands.is_empty() {
        String::new()
    } else {
        format!("not judged in some scenarios: {}\n", Vec::from_iter(demands).join(", "))
    }
}

/// The faults and conditions that a user's protocol cannot meet, over all scenarios.
fn left_out(report: &Report) -> String {
    if program().system.support().cannot.is_empty() {
        return String::new();
    }
    let mut counts = BTreeMap::<_, u64>::new();
    for (what, count) in report.tallies.iter().flat_map(|tally| &tally.inexpressible) {
        *counts.entry(what).or_default() += count;
    }
    // A protocol has none of the engine's settings, so their long list would say little.
    counts.retain(|what, _| !crate::plan::Engine::names().contains(what));
    let all =
        Vec::from_iter(counts.iter().map(|(what, count)| format!("{what} {count}"))).join(", ");
    if all.is_empty() { all } else { format!("{} cannot do: {all}\n", program().lacking("")) }
}

/// A row of the table.
#[derive(Default)]
struct Row {
    name: String,
    sums: Tally,
    marks_reached: usize,
    marks_listed: usize,
    /// The line below the row.
    counts: String,
}

impl Row {
    fn add(&mut self, named: &Named, tally: &Tally) {
        let listed = named.scenario.sometimes.len();
        self.marks_listed += listed;
        self.marks_reached += listed - tally.missing(&named.scenario).len();
        add(&mut self.sums, tally);
    }
}

/// A row for each scenario, with the counts of its marks.
fn by_scenario(scenarios: &[Named], report: &Report) -> Vec<Row> {
    let row = |(named, tally): (&Named, &Tally)| {
        let count = |mark| format!("{mark} {}", tally.marks.get(mark).copied().unwrap_or(0));
        let counts = named.scenario.sometimes.iter().map(count).collect::<Vec<_>>().join(", ");
        let mut row = Row { name: shown::name(&named.name).into_owned(), counts, ..Row::default() };
        row.add(named, tally);
        row
    };
    scenarios.iter().zip(&report.tallies).filter(|(_, tally)| tally.runs > 0).map(row).collect()
}

/// A row for each folder, with the number of its scenarios.
fn by_folder(scenarios: &[Named], report: &Report) -> Vec<Row> {
    let mut folders = BTreeMap::<&str, (usize, Row)>::new();
    for (named, tally) in scenarios.iter().zip(&report.tallies).filter(|(_, tally)| tally.runs > 0)
    {
        let (count, row) = folders.entry(folder_of(&named.name)).or_default();
        *count += 1;
        row.add(named, tally);
    }
    folders
        .into_iter()
        .map(|(folder, (count, row))| Row {
            name: format!("{}/ ({count})", shown::name(folder)),
            ..row
        })
        .collect()
}

/// The folder in whose row a scenario is counted.
pub(super) fn folder_of(scenario: &str) -> &str {
    scenario.split_once('/').map_or(".", |(folder, _)| folder)
}

/// A table of these rows, and a row for their sums.
fn table(given: Vec<Row>, report: &Report) -> String {
    let head = [
        "scenario",
        "runs",
        "virtual",
        "messages",
        "operations",
        "leaders",
        "faults",
        "marks",
        "verdict",
    ];

    let mut rows = vec![head.map(str::to_owned)];
    let mut counts = vec![String::new()];
    let mut all = Tally::default();
    for Row { name, sums, marks_reached, marks_listed, counts: below } in given {
        rows.push(row(
            &name,
            &sums,
            format!("{marks_reached}/{marks_listed}"),
            sums.verdict.unwrap_or(Verdict::Pass),
        ));
        counts.push(below);
        add(&mut all, &sums);
    }

    counts.push(String::new());
    rows.push(row("all", &all, String::new(), report.verdict()));
    let mut widths = [0; 9];
    for row in &rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (*width).max(cell.chars().count());
        }
    }

    let mut out = String::new();
    for (row, counts) in rows.iter().zip(&counts) {
        let mut line = String::new();
        for (i, (width, cell)) in widths.iter().zip(row).enumerate() {
            let left = i == 0 || i == 8;
            // Writing into a string cannot fail.
            let _ = if left {
                write!(line, "{cell:<width$}  ")
            } else {
                write!(line, "{cell:>width$}  ")
            };
        }
        out.push_str(line.trim_end());
        out.push('\n');
        if !counts.is_empty() {
            let _ = writeln!(out, "  {counts}");
        }
    }
    out
}

fn row(name: &str, tally: &Tally, marks: String, verdict: Verdict) -> [String; 9] {
    let seconds = tally.virtual_ns / 1_000_000_000;
    [
        name.to_owned(),
        tally.runs.to_string(),
        format!("{seconds}s"),
        tally.messages.to_string(),
        tally.operations.to_string(),
        tally.leaders.to_string(),
        tally.faults.values().sum::<u64>().to_string(),
        marks,
        verdict.name().to_owned(),
    ]
}

fn add(all: &mut Tally, tally: &Tally) {
    all.verdict = all.verdict.into_iter().chain(tally.verdict).min();
    all.runs += tally.runs;
    all.virtual_ns += tally.virtual_ns;
    all.messages += tally.messages;
    all.operations += tally.operations;
    all.leaders += tally.leaders;
    *all.faults.entry(String::new()).or_default() += tally.faults.values().sum::<u64>();
}

/// Notes on the arena: the checkers that ran, and the network traffic.
fn arena(report: &Report) -> String {
    // The checkers of a program see only what it prints, so their number would say nothing.
    if program().system.has_programs() {
        return String::new();
    }

    let CheckersJson { ran, not_run } = report.arena.into();
    let mut out = format!("{} checkers ran", ran.len());
    if !not_run.is_empty() {
        // Only the arena `world` lacks a checker, because it has no byte streams.
        out += &format!("; the {} checker needs --arena {}", not_run.join(", "), ArenaKind::Madsim);
    }
    out.push('\n');

    if report.arena != ArenaKind::World {
        let Traffic { connections, frames, bytes, reconnects } = traffic(report);
        out += &format!(
            "{}: {connections} connections, {reconnects} reconnects, {frames} frames, {bytes} \
             bytes\n",
            report.arena
        );
    }
    out
}

fn bare_nodes(report: &Report) -> String {
    let bare: u64 =
        report.tallies.iter().filter_map(|tally| tally.inexpressible.get(HANDLES)).sum();
    let runs = counted(report.tallies.iter().map(|tally| tally.runs).sum::<u64>(), "run");
    if bare > 0 { format!("{bare} of {runs} had {BARE_NODES}\n") } else { String::new() }
}

/// Everything that the arena or the system could not do or judge.
fn limits(results: &Results<'_>) -> String {
    let (mut out, report) = (String::new(), &results.report);
    for (at, named, tally) in results.each() {
        let lacking = tally.inexpressible.iter().filter(|(what, _)| **what != HANDLES);
        let what: Vec<_> = lacking.map(|(what, count)| format!("{what} {count}")).collect();
        if !what.is_empty() {
            out += &format!(
                "{} asked for what {} cannot do: {}\n",
                shown::name(&named.name),
                program().lacking(if named.scenario.has_handles() {
                    "handles"
                } else {
                    report.arena.name()
                }),
                what.join(", ")
            );
        }

        if let Some(runs) = tally.marks.get(&Mark::OlderReleaseLeftBehind).filter(|runs| **runs > 0)
        {
            out += &format!(
                "{}: {} (runs: {runs})\n",
                shown::name(&named.name),
                Mark::OlderReleaseLeftBehind.describe()
            );
        }

        let not_judged = results.not_judged(at);
        if !not_judged.is_empty() {
            out += &format!("{} not judged: {}\n", shown::name(&named.name), not_judged.join(", "));
        }
    }
    out
}

/// Runs that count neither as passed nor as failed.
fn unavailable(scenarios: &[Named], report: &Report) -> String {
    let some = scenarios.iter().zip(&report.tallies).filter(|(_, tally)| tally.unavailable > 0);
    some.map(|(named, tally)| {
        format!(
            "{}: {} of {} unavailable, the faults that stayed left no healthy quorum\n",
            shown::name(&named.name),
            tally.unavailable,
            counted(tally.runs, "run")
        )
    })
    .collect()
}

/// Faults that took effect in no run, so that a pass says nothing about them.
fn untried(scenarios: &[Named], report: &Report) -> String {
    let mut out = String::new();
    for (named, tally) in scenarios.iter().zip(&report.tallies).filter(|(_, tally)| tally.runs > 0)
    {
        let of = |wanted: Untried| {
            tally.untried.iter().filter(move |(_, why)| **why == wanted).map(|(place, _)| *place)
        };
        for (why, said) in [
            (Untried::Never, "never took effect: no trigger, or nothing to hit"),
            (Untried::Forbidden, "never took effect: the atlas forbade it"),
            (Untried::Refused, "never took effect: the admin request was refused"),
            (Untried::SwitchedOff, "left out of nearly every run by the draw"),
            (Untried::Inexpressible, "impossible in this arena"),
        ] {
            let count = of(why).count();
            if count == 0 {
                continue;
            }
            let (name, faults, runs) = (
                shown::name(&named.name),
                counted(named.scenario.faults.len(), "fault"),
                tally.runs,
            );
            let _ = writeln!(out, "{name}: {count} of {faults} {said} (runs: {runs})");
            let shown = if why.is_vacuous() { FAULTS_MAX } else { 0 };
            for fault in of(why).take(shown).filter_map(|place| named.scenario.faults.get(place)) {
                let _ = writeln!(out, "  {}", line(fault));
            }
        }
    }
    out
}

/// The kinds of answers of each of a user's operations, the most frequent first.
pub(super) fn answers(answers: &Answers) -> String {
    let mut text = String::from(if answers.is_empty() { "" } else { "answers:\n" });
    for (operation, kinds) in answers {
        let mut sorted = Vec::new();
        for (kind, count) in kinds {
            sorted.insert(sorted.partition_point(|(more, _)| *more >= count), (count, kind));
        }
        let kinds = Vec::from_iter(sorted.iter().map(|(count, kind)| format!("{kind} {count}")));
        text += &format!("  {operation}: {}\n", kinds.join(", "));
    }
    text
}

/// The speed of a campaign.
pub(super) fn speed(virtual_ns: u64, cpu_ns: u64, wall_ns: u64) -> String {
    let ratio = virtual_ns.checked_div(cpu_ns).unwrap_or(0);
    format!(
        "{} virtual in {} CPU ({ratio} : 1), {} wall",
        rounded(virtual_ns),
        rounded(cpu_ns),
        rounded(wall_ns)
    )
}

/// Seconds with three digits, or all digits in front of the point.
fn rounded(ns: u64) -> String {
    let (seconds, ms) = (ns / 1_000_000_000, ns / 1_000_000 % 1_000);
    match seconds {
        0 => format!("0.{ms:03}s"),
        1..10 => format!("{seconds}.{:02}s", ms / 10),
        10..100 => format!("{seconds}.{}s", ms / 100),
        _ => format!("{seconds}s"),
    }
}

#[cfg(test)]
mod tests {
    use super::super::output::RunJson;
    use super::*;
    use crate::scenario::Scenario;

    fn report(arena: ArenaKind, inexpressible: &[(&'static str, u64)]) -> (Vec<Named>, Report) {
        let text = r#"Scenario(nodes: 3, safety: "1s", clients: [Kv()])"#;
        let scenario = Scenario::parse("brief.ron", text).expect("a valid scenario");
        let traffic = Traffic { connections: 6, frames: 70, bytes: 800, reconnects: 2 };
        let tally = Tally {
            runs: 1,
            traffic,
            inexpressible: inexpressible.iter().copied().collect(),
            ..Tally::default()
        };
        let report = Report { arena, tallies: vec![tally.clone(), tally], ..Report::default() };
        (
            ["one", "two"]
                .map(|name| Named { name: name.to_owned(), scenario: scenario.clone() })
                .into(),
            report,
        )
    }

    fn results<'a>(scenarios: &'a [Named], report: &Report) -> Results<'a> {
        let mut results = Results { scenarios, report: report.clone(), ..Results::default() };
        results.details.accounts.resize_with(scenarios.len(), Default::default);
        results.details.missed_marks.resize_with(scenarios.len(), Vec::new);
        results
    }

    #[test]
    fn many_scenarios_are_summed_up_by_folder() {
        let (scenarios, found) = report(ArenaKind::World, &[("loss", 3)]);
        let name = |n: usize| format!("{}{n}", ["", "disks/", "reads/"][n % 3]);
        let scenarios =
            Vec::from_iter((0..30).map(|n| Named { name: name(n), ..scenarios[0].clone() }));
        let mut found = Report { tallies: vec![found.tallies[0].clone(); 30], ..found };
        found.tallies[1].verdict = Some(Verdict::Vacuous);

        let short = whole(&results(&scenarios, &found), false);
        let lines = Vec::from_iter(short.lines());
        assert_eq!(lines.len(), 8, "{short}");
        assert!(
            lines[2].starts_with("disks/ (10)")
                && lines[2].ends_with("vacuous")
                && lines[3].ends_with("pass"),
            "{short}"
        );
        assert!(lines[7].starts_with("29 of 30 scenarios passed"), "{short}");
        assert!(
            whole(&results(&scenarios, &found), true)
                .contains("\nreads/29 asked for what world cannot do")
        );
        assert_eq!(
            [5, 1_234, 12_345, 1_234_567].map(|ms| rounded(ms * 1_000_000)),
            ["0.005s", "1.23s", "12.3s", "1234s"]
        );
    }

    #[test]
    fn another_arena_than_the_world_says_what_went_over_its_wires_and_what_it_cannot_do() {
        let (scenarios, found) = report(ArenaKind::Madsim, &[("loss", 3), ("link", 1)]);
        let said = whole(&results(&scenarios, &found), false);
        assert!(
            said.contains("madsim: 12 connections, 4 reconnects, 140 frames, 1600 bytes\n"),
            "{said}"
        );
        assert!(said.contains("two asked for what madsim cannot do: link 1, loss 3\n"), "{said}");
        assert!(said.contains("one not judged: link\n"), "{said}");

        let json =
            serde_json::to_value(RunJson::new(&results(&scenarios, &found), Vec::new(), false))
                .expect("JSON");
        assert_eq!((&json["reconnects"], &json["results"][1]["bytes"]), (&4.into(), &800.into()));
        assert_eq!(
            (&json["results"][0]["arena"], &json["results"][0]["inexpressible"]["loss"]),
            (&"madsim".into(), &3.into())
        );
        assert_eq!(json["results"][0]["not_judged"], serde_json::json!(["link"]));
        let (_, found) = report(ArenaKind::World, &[]);
        assert_eq!(arena(&found), "12 checkers ran; the transport checker needs --arena madsim\n");
    }
}
