//! Every record below `seeds/` as a test of its own: it must meet the demands of its status.
//!
//! With the feature `mutants`, the records of mutants run with their mutant and must fail as
//! recorded. Without the feature, they run without it and must pass. A record whose trace has
//! changed is also tried with other seeds.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};

use libtest_mimic::{Arguments, Failed, Trial};
use squall_sim::campaign::panics;
use squall_sim::seeds::record::{Record, Status};
use squall_sim::seeds::replay;

/// The events for the other seeds of one record at full effort, unless `SQUALL_RETRY` gives this
/// many millions.
const EVENTS: u64 = 50_000;

static TRIES: AtomicU64 = AtomicU64::new(0);

fn main() -> ExitCode {
    panics::keep_quiet();
    let arguments = Arguments::from_args();
    let root = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../seeds");
    let files = match replay::files(&root) {
        Ok(files) if files.is_empty() => {
            eprintln!("{}: found no record, expected those of this repository", root.display());
            return ExitCode::from(2);
        }
        Ok(files) => files,
        Err(error) => {
            eprintln!("{}: {error}", root.display());
            return ExitCode::from(2);
        }
    };

    let trials = files.into_iter().map(|path| {
        let name = path.strip_prefix(&root).unwrap_or(&path).display().to_string();
        Trial::test(name, move || check(&path))
    });
    let conclusion = libtest_mimic::run(&arguments, trials.collect());
    if let tries @ 1.. = TRIES.load(Ordering::Relaxed) {
        eprintln!(
            "the plans of records whose traces have changed were tried with {tries} other seeds"
        );
    }
    conclusion.exit_code()
}

fn check(path: &Path) -> Result<(), Failed> {
    let record = Record::read(path)?;
    if record.is_edited() {
        return Err(format!(
            "{}: found an edited plan, expected the one that was recorded",
            path.display()
        )
        .into());
    }

    let millions = |text: String| {
        text.parse::<u32>().map_err(|_| format!("SQUALL_RETRY: found {text:?}, expected a number"))
    };
    let millions = std::env::var("SQUALL_RETRY").ok().map(millions).transpose()?;

    // The search for a failure that must be there needs its whole budget.
    let is_fixed = record.status == Status::Fixed
        && record.bug.as_ref().is_none_or(|_| !cfg!(feature = "mutants"));
    let default = if is_fixed { squall_effort::pick(1, EVENTS) } else { EVENTS };
    let events = millions.map_or(default, |millions| u64::from(millions) * 1_000_000);
    let out = Path::new(env!("CARGO_TARGET_TMPDIR")).join("seeds");
    let tries =
        replay::guard(&record, events, &out).map_err(|why| format!("{}: {why}", path.display()))?;
    TRIES.fetch_add(tries, Ordering::Relaxed);
    Ok(())
}
