//! The mutation score as a table by file, from a list and the reports of `cargo gamma`.
//!
//! The storm judges the mutants in code that it runs, and the engine's own tests judge what is
//! left. A mutant that does not compile is none. Not here: making and judging mutants
//! (`ci/mutants`).

use std::collections::BTreeMap;
use std::fmt::Write as _;

use serde_json::Value;

/// Code that no simulation runs: real files, threads and names.
const NOT_SIMULATED: [&str; 3] = ["server/connecting/names.rs", "server/files/", "server/native/"];

/// The fate of a mutant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    /// The storm noticed it.
    Storm,
    /// Only the engine's own tests noticed it.
    Tests,
    /// Nobody has noticed it.
    Survived,
    /// It is listed as one that behaves like the original.
    Equivalent,
}

/// A mutant with its fate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mutant {
    /// Its name in `cargo gamma`.
    pub id: String,
    /// The file, below the engine's sources.
    pub file: String,
    /// The line in it.
    pub line: u64,
    /// The change.
    pub change: String,
    /// The fate.
    pub fate: Fate,
    /// The wall time until a judge noticed it, in milliseconds.
    pub noticed_ms: u64,
}

impl Mutant {
    /// Returns whether the storm runs its file.
    #[must_use]
    pub fn is_simulated(&self) -> bool {
        !NOT_SIMULATED.iter().any(|path| self.file.starts_with(path))
    }
}

/// Reads a list of mutants. `equivalent` is a TOML table of reasons by id, and `source` gives the
/// text of a file.
///
/// # Errors
///
/// A description of the missing or invalid part.
pub fn sample(
    list: &str,
    equivalent: &str,
    source: impl Fn(&str) -> Result<String, String>,
) -> Result<Vec<Mutant>, String> {
    let list: Vec<Value> =
        serde_json::from_str(list).map_err(|error| format!("found no list of mutants: {error}"))?;
    let equivalent = toml::de::DeTable::parse(equivalent)
        .map_err(|error| format!("found no table of reasons: {error}"))?;
    let mut mutants = Vec::new();

    // Every sample lists the mutants that the settings leave out.
    for listed in list.iter().filter(|listed| listed["suppression"].is_null()) {
        let text = |name: &str| {
            listed[name].as_str().ok_or_else(|| format!("found no `{name}` in {listed}"))
        };
        let (id, file, line) =
            (text("id")?, text("file")?, listed["line"].as_u64().unwrap_or_default());

        // Audits judge the engine. The settings can only leave out those in files of their own.
        if !is_switched_off(&source(file)?, line) && !text("item_path")?.contains("::audit") {
            mutants.push(Mutant {
                id: id.to_owned(),
                file: file.trim_start_matches("raft/src/").to_owned(),
                line,
                change: format!("{} in {}", text("mutator")?, text("item_path")?),
                fate: if equivalent.get_ref().contains_key(id) {
                    Fate::Equivalent
                } else {
                    Fate::Survived
                },
                noticed_ms: 0,
            });
        }
    }
    Ok(mutants)
}

/// Takes a judge's report. The mutants that it is the first to notice get the fate `noticed`.
///
/// # Errors
///
/// If it is no report.
pub fn judge(mutants: &mut Vec<Mutant>, report: &str, noticed: Fate) -> Result<(), String> {
    let report: Value =
        serde_json::from_str(report).map_err(|error| format!("found no JSON: {error}"))?;
    let files = report["files"]
        .as_object()
        .ok_or("found no `files`, expected a report of `cargo gamma`")?;
    for judged in files.values().filter_map(|file| file["mutants"].as_array()).flatten() {
        let Some(at) =
            mutants.iter().position(|mutant| judged["id"] == mutant.id && mutant.fate > noticed)
        else {
            continue;
        };
        // The report lists a mutant that hangs as a survivor.
        let hangs =
            judged["statusReason"].as_str().is_some_and(|reason| reason.starts_with("timed out"));
        if judged["status"] == "Killed" || hangs {
            mutants[at].fate = noticed;
            mutants[at].noticed_ms =
                judged["duration"].as_f64().map_or(0, |ms| format!("{ms:.0}").parse().unwrap_or(0));
        } else if judged["status"] == "CompileError" {
            mutants.remove(at);
        }
    }
    Ok(())
}

/// True if a line belongs to a statement with the attribute that switches our own mutants on. Such
/// code is not compiled, but `cargo gamma` looks only at the attributes of whole items.
fn is_switched_off(source: &str, line: u64) -> bool {
    let lines: Vec<&str> = source.lines().collect();
    let indent = |line: &str| line.len() - line.trim_start().len();
    let place = usize::try_from(line).unwrap_or_default().min(lines.len());
    let Some(attribute) =
        lines[..place].iter().rposition(|line| line.trim() == r#"#[cfg(feature = "mutants")]"#)
    else {
        return false;
    };
    let is_end =
        |line: &&str| indent(line) == indent(lines[attribute]) && line.ends_with([';', '}', ',']);
    let length = lines[attribute + 1..].iter().position(is_end).map_or(0, |last| last + 1);
    place <= attribute + 1 + length
}

/// The table, with rows for files, for parts and for all, and then the survivors. The score counts
/// storm and tests together, and leaves equivalent mutants out.
#[must_use]
pub fn table(mutants: &[Mutant]) -> String {
    let mut rows: BTreeMap<(usize, &str), [usize; 4]> = BTreeMap::new();
    for mutant in mutants {
        let part = mutant
            .file
            .split('/')
            .next()
            .filter(|_| mutant.is_simulated())
            .unwrap_or("unsimulated files");
        for row in [&mutant.file, part, "all"].into_iter().enumerate() {
            rows.entry(row).or_default()[mutant.fate as usize] += 1;
        }
    }

    let mut out = "| code | storm | only tests | survived | equivalent | score |\n\
         | --- | --- | --- | --- | --- | --- |\n"
        .to_owned();
    for ((_, name), [storm, tests, survived, equivalent]) in rows {
        let score = 100 * (storm + tests) / (storm + tests + survived).max(1);
        // Writing into a string cannot fail.
        let _ =
            writeln!(out, "| {name} | {storm} | {tests} | {survived} | {equivalent} | {score} % |");
    }

    let mut times: Vec<u64> = mutants
        .iter()
        .filter(|mutant| mutant.fate == Fate::Storm)
        .map(|mutant| mutant.noticed_ms)
        .collect();
    times.sort_unstable();

    let _ = writeln!(
        out,
        "\nThe storm needs {} ms for half of those that it notices.",
        times.get(times.len() / 2).unwrap_or(&0)
    );
    for Mutant { id, file, line, change, .. } in
        mutants.iter().filter(|mutant| mutant.fate == Fate::Survived)
    {
        let _ = write!(out, "\nsurvived: {id} {file}:{line}: {change}");
    }
    out
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn report(verdicts: &[(&str, &str, &str)]) -> String {
        let mutants: Vec<_> = verdicts
            .iter()
            .map(|(id, status, why)| json!({"id": id, "status": status, "statusReason": why}))
            .collect();
        json!({"files": {"any.rs": {"mutants": mutants}}}).to_string()
    }

    #[test]
    fn tests_count_only_where_the_storm_saw_nothing() {
        let file = |id| {
            if id == "g" { "raft/src/server/connecting/names.rs" } else { "raft/src/core/io.rs" }
        };
        let list = ["a", "b", "c", "d", "e", "f", "g"].map(
            |id| json!({"id": id, "file": file(id), "line": 4, "mutator": "m", "item_path": "p"}),
        );
        let mut mutants =
            sample(&json!(list).to_string(), "f = 'Both branches do the same.'", |_| {
                Ok(String::new())
            })
            .expect("a list");
        let storm = [
            ("a", "Killed", ""),
            ("b", "Survived", "timed out: 9 s"),
            ("c", "Survived", ""),
            ("e", "CompileError", ""),
        ];
        judge(&mut mutants, &report(&storm), Fate::Storm).expect("a report");
        judge(&mut mutants, &report(&["a", "c", "g"].map(|id| (id, "Killed", ""))), Fate::Tests)
            .expect("a report");

        let table = table(&mutants);
        let sums = "| core | 2 | 1 | 1 | 1 | 75 % |\n\
                 | unsimulated files | 0 | 1 | 0 | 0 | 100 % |\n\
                 | all | 2 | 2 | 1 | 1 | 80 % |\n";
        assert!(
            table.contains(sums) && table.ends_with("\n\nsurvived: d core/io.rs:4: m in p"),
            "{table}"
        );
    }

    #[test]
    fn our_own_mutants_are_no_code_of_the_engine() {
        let source = "fn f() {\n    #[cfg(feature = \"mutants\")]\n    if bug {\n        \
                      return;\n    }\n    g();\n}\n";
        let off: Vec<_> = (1..=7).filter(|line| is_switched_off(source, *line)).collect();
        assert_eq!(off, [2, 3, 4, 5]);
    }

    #[test]
    fn an_audit_is_no_code_of_the_engine() {
        let list = ["Lanes::audit", "Lanes::push"].map(|item| {
            json!({
                "id": item,
                "file": "raft/src/server/queues/lanes.rs",
                "line": 4,
                "mutator": "m",
                "item_path": item
            })
        });
        let mutants = sample(&json!(list).to_string(), "", |_| Ok(String::new())).expect("a list");
        assert_eq!(
            mutants.into_iter().map(|mutant| mutant.id).collect::<Vec<_>>(),
            ["Lanes::push"]
        );
    }

    #[test]
    fn what_is_no_report_is_refused() {
        assert!(
            judge(&mut Vec::new(), "[]", Fate::Storm)
                .is_err_and(|error| error.contains("expected a report"))
        );
        assert!(
            sample("{}", "", |_| Ok(String::new()))
                .is_err_and(|error| error.contains("no list of mutants"))
        );
    }
}
