//! Reads the folder that `ci/mutants` fills, from the root of the repository.
//!
//! `score storm FOLDER` and `score tests FOLDER` print the mutants that are left for this judge.
//! `score table FOLDER` prints the score. Exit codes: 0 printed, 1 the storm noticed no mutant, 2 a
//! file cannot be read.

use std::path::Path;
use std::process::ExitCode;

use squall_ci::score::{Fate, Mutant, judge, sample, table};

const USAGE: &str = "usage: score storm|tests|table FOLDER";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let printed = if let [what, folder] = &arguments[..] {
        print(what, folder)
    } else {
        Err(USAGE.to_owned())
    };
    printed.unwrap_or_else(|error| {
        eprintln!("score: {error}");
        ExitCode::from(2)
    })
}

fn print(what: &str, folder: &str) -> Result<ExitCode, String> {
    let mutants = read(folder)?;
    match what {
        "storm" | "tests" => {
            let left = mutants.iter().filter(|mutant| {
                mutant.fate == Fate::Survived && (what == "tests" || mutant.is_simulated())
            });
            println!("{}", left.map(|mutant| mutant.id.as_str()).collect::<Vec<_>>().join(" "));
        }
        "table" => {
            println!("{}", table(&mutants));
            if !mutants.iter().any(|mutant| mutant.fate == Fate::Storm) {
                eprintln!(
                    "found no mutant that the storm noticed, expected some: the storm is blind"
                );
                return Ok(ExitCode::FAILURE);
            }
        }
        _ => return Err(USAGE.to_owned()),
    }
    Ok(ExitCode::SUCCESS)
}

/// The sample, with the verdicts of the judges that have run.
fn read(folder: &str) -> Result<Vec<Mutant>, String> {
    let text =
        |file: &str| std::fs::read_to_string(file).map_err(|error| format!("{file}: {error}"));
    let mut mutants = sample(
        &text(&format!("{folder}/sample.json"))?,
        &text("ci/equivalent-mutants.toml")?,
        text,
    )?;
    for (name, noticed) in [("storm", Fate::Storm), ("tests", Fate::Tests)] {
        let report = format!("{folder}/{name}/gamma-report.json");
        if Path::new(&report).exists() {
            judge(&mut mutants, &text(&report)?, noticed)
                .map_err(|error| format!("{report}: {error}"))?;
        }
    }
    Ok(mutants)
}
