//! The failures of a campaign or a hunt. They are recorded and named when they happen. At the end,
//! the first one of each cause is described in full.
//!
//! If a record cannot be written, the seed and the command that repeats the run are printed all the
//! same. Not here: the content of a record ([`crate::seeds`]).

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::Serialize;
use squall_checkers::printable::counted;

use super::aftermath::{Aftermath, print_in_ci};
use super::program::program;
use super::shell::{command, quoted};
use super::{Refused, brief};
use crate::campaign::single::{How, Judged, Ran};
use crate::campaign::sweep::{Job, Tally};
use crate::campaign::verdict::Verdict;
use crate::seeds::folder;
use crate::seeds::record::Record;
use crate::seeds::replay::how_of;
use crate::story::chronicle::Chronicle;
use crate::system::Cause;

/// The folder for records, if `--out` is not given.
pub(crate) const OUT: &str = "seeds";

/// The maximum number of records of a campaign per scenario and property. Further failures are only
/// named.
const RECORDS_MAX: usize = 5;

/// The maximum number of causes of which a failure is described in full.
const SHOWN_MAX: usize = 5;

#[derive(Clone, Debug, Serialize)]
pub(super) struct FailureJson {
    pub name: String,
    pub seed: u64,
    pub property: &'static str,
    pub verdict: Verdict,
    #[serde(skip)]
    pub message: String,
    /// The check that has found it. A panic, for example, needs none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub check: Option<String>,
    pub seed_file: Option<String>,
    pub replay: String,
    /// The reason why the record could not be written.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub record_error: Option<String>,
}

/// The place of a job in the order of jobs: all scenarios of a seed, then the next seed.
type JobOrder = (u64, usize);

/// The failures that are recorded and named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Recorded {
    /// Of each scenario and property, the first ones are recorded. All are named.
    SomeOfProperty,
    /// Of each cause, the first one is recorded and named. The others are only counted.
    OneOfCause,
}

/// All failures so far, from any worker.
pub(super) struct Failures {
    folder: PathBuf,
    recorded: Recorded,
    how: How,
    parts: Mutex<FailureParts>,
}

#[derive(Default)]
struct FailureParts {
    told: BTreeMap<JobOrder, FailureJson>,
    /// Failures that are probably one bug, by their cause.
    causes: BTreeMap<String, AlikeFailures>,
    /// Failures whose evidence is not complete, because the run that writes it is still going on.
    pending: BTreeMap<JobOrder, (Ran, String)>,
    /// The number of failures by scenario and property.
    counts: BTreeMap<(usize, &'static str), usize>,
    worst: Option<Verdict>,
    is_closed: bool,
}

/// The failures with one cause.
#[derive(Default)]
struct AlikeFailures {
    count: usize,
    /// The first one in the order of jobs, with its run if it may be shown.
    first: Option<(JobOrder, Option<Judged>)>,
    /// The first record.
    seed_file: Option<String>,
}

impl Failures {
    /// Checks that failures can be recorded in `out`. If only the default folder is unusable, they
    /// are named without records.
    pub fn new(out: Option<&Path>, recorded: Recorded) -> Result<Self, Refused> {
        let folder = out.unwrap_or(Path::new(OUT)).to_owned();
        if let Err(error) = folder::check(&folder) {
            let why = format!("{}: {error}", folder.display());
            if out.is_some() {
                return Err(Refused(why));
            }
            eprintln!("{why}: failures will be named, but not recorded; --out says where else");
        }
        Ok(Self { folder, recorded, how: How::default(), parts: Mutex::default() })
    }

    /// States the settings of the runs, so that records and stories have their mutant.
    pub fn of_runs(self, how: How) -> Self {
        Self { how, ..self }
    }

    /// Adds the records of an earlier part of the hunt, by cause. These causes need no other
    /// record.
    pub fn knowing(self, records: &BTreeMap<String, String>) -> Self {
        let alike = |file: &String| AlikeFailures {
            count: 1,
            seed_file: Some(file.clone()),
            ..AlikeFailures::default()
        };
        self.lock().causes =
            records.iter().map(|(cause, file)| (cause.clone(), alike(file))).collect();
        self
    }

    fn lock(&self) -> MutexGuard<'_, FailureParts> {
        self.parts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Keeps a failure whose evidence is still being written.
    pub fn expect(&self, job: &Job, ran: &Ran, again: &str) {
        self.lock().pending.insert((job.seed, job.scenario), (ran.clone(), again.to_owned()));
    }

    /// The failures whose evidence is still being written.
    pub fn pending(&self) -> Vec<(Job, Ran)> {
        let job = |&(seed, scenario): &JobOrder| Job { scenario, seed, twice: false };
        self.lock().pending.iter().map(|(place, (ran, _))| (job(place), ran.clone())).collect()
    }

    /// Records a failure, and returns the line that reports it. `again` is the command that repeats
    /// the run without a record.
    pub fn add(&self, job: &Job, ran: &Ran, again: &str) -> Option<String> {
        let mut parts = self.lock();
        if parts.is_closed {
            return None;
        }
        parts.pending.remove(&(job.seed, job.scenario));
        self.keep(&mut parts, (job.seed, job.scenario), ran, again)
    }

    /// Returns all failures, in the order of the jobs. Failures without complete evidence are
    /// recorded without it. Later failures are ignored.
    pub fn close(&self) -> Vec<FailureJson> {
        let mut parts = self.lock();
        parts.is_closed = true;
        for (place, (ran, again)) in std::mem::take(&mut parts.pending) {
            if let Some(line) = self.keep(&mut parts, place, &ran, &again) {
                eprintln!("{line}");
            }
        }
        parts.told.values().cloned().collect()
    }

    /// Adds the failed runs that the sums lack, because their evidence was not complete when those
    /// were taken.
    pub fn count_late_ones(&self, tallies: &mut [Tally]) {
        let parts = self.lock();
        for (at, tally) in tallies.iter_mut().enumerate() {
            let verdicts = parts
                .told
                .iter()
                .filter(|((_, scenario), _)| *scenario == at)
                .map(|(_, told)| told.verdict);
            tally.runs =
                tally.runs.max(tally.passed + tally.unavailable + verdicts.clone().count() as u64);
            tally.verdict = verdicts.chain(tally.verdict).min();
        }
    }

    /// The worst verdict. It includes failures that ended too late to be counted among the runs.
    pub fn worst(&self) -> Option<Verdict> {
        self.lock().worst
    }

    /// The first record of each cause.
    pub fn records(&self) -> BTreeMap<String, String> {
        let parts = self.lock();
        parts
            .causes
            .iter()
            .filter_map(|(cause, alike)| Some((cause.clone(), alike.seed_file.clone()?)))
            .collect()
    }

    /// Works on the records. Then describes the first failure of each cause in full, and gives the
    /// number of the others. After Ctrl-C there is no `aftermath`, and nothing runs again. Returns
    /// false if Ctrl-C has ended this work.
    pub fn finish(&self, aftermath: Option<&Aftermath>, jobs: usize) -> bool {
        let parts = self.lock();
        let mut causes: Vec<_> =
            parts.causes.values().filter_map(|of| Some((of.first.as_ref()?, of.count))).collect();
        causes.sort_unstable_by_key(|((place, _), _)| *place);

        // The failures that will be shown get their budget first.
        let mut told = Vec::from_iter(&parts.told);
        told.sort_by_key(|(place, _)| causes.iter().all(|((first, _), _)| first != *place));
        let records = Vec::from_iter(
            told.iter().filter_map(|(_, told)| told.seed_file.as_ref()).map(PathBuf::from),
        );
        let mut runs = BTreeMap::new();
        if aftermath.is_some() && !records.is_empty() {
            eprintln!(
                "each new record runs again for its story, beyond any time limit; Ctrl-C skips that"
            );
        }

        let is_done = aftermath.is_some_and(|it| {
            it.work(&records, jobs, |path, judged| drop(runs.insert(path.to_owned(), judged)))
        });
        print_in_ci(&records);

        let mut out = String::new();
        // Writing into a string cannot fail.
        for ((place, judged), count) in causes.iter().take(SHOWN_MAX) {
            let Some((judged, FailureJson { seed_file, replay, .. })) =
                judged.as_ref().zip(parts.told.get(place))
            else {
                continue;
            };

            let recorded = seed_file.as_ref().and_then(|file| runs.get(Path::new(file)));
            let told = describe(
                judged,
                recorded,
                is_done.then_some(How { arena: judged.arena, ..self.how }),
                replay,
            );
            let _ = match count {
                1 => write!(out, "\n{told}"),
                _ => {
                    write!(out, "\n{count} failures are alike, and this is the first one:\n{told}")
                }
            };
        }

        if causes.len() > SHOWN_MAX {
            let rest: usize = causes[SHOWN_MAX..].iter().map(|(_, count)| count).sum();
            let _ = writeln!(out, "\nand {}, named above", counted(rest, "more failure"));
        }
        eprint!("{out}");
        is_done
    }

    fn keep(
        &self,
        parts: &mut FailureParts,
        place: JobOrder,
        ran: &Ran,
        again: &str,
    ) -> Option<String> {
        let (judged, failure, cause) =
            (&ran.judged, ran.judged.failure.as_ref()?, ran.cause.as_ref()?);
        let ((seed, scenario), property) = (place, failure.property.name());
        let is_recorded = parts.count((scenario, property), &cause.to_string(), self.recorded);
        if self.recorded == Recorded::OneOfCause && !is_recorded {
            return None;
        }

        parts.worst = Some(parts.worst.map_or(failure.verdict, |worst| worst.min(failure.verdict)));
        #[cfg(feature = "mutants")]
        let bug = self.how.bug.map(squall_raft::mutants::Mutant::id);
        #[cfg(not(feature = "mutants"))]
        let bug = None;

        let written = Record::of(judged, bug)
            .filter(|_| is_recorded)
            .map(|record| write(record, cause, &self.folder));
        let (file, error) = written.map_or((None, None), |written| {
            written.map_or_else(|e| (None, Some(e)), |f| (Some(f), None))
        });
        let name = judged.plan.scenario.clone();
        let replay = file.as_ref().map_or_else(|| again.to_owned(), |file| replay_command(file));
        let (what, _) = failure.headlined();
        let line = match (&file, &error) {
            (Some(file), _) => {
                format!("{name} seed {seed}: {what}, recorded in {}", file.display())
            }
            (None, Some(error)) => {
                format!("{name} seed {seed}: {what}, NOT recorded: {error}; again: {replay}")
            }
            (None, None) => format!("{name} seed {seed}: {what}"),
        };

        let seed_file = file.map(|file| file.display().to_string());
        parts.keep_first(cause.to_string(), place, seed_file.as_ref(), judged);
        let check = cause.check.clone();
        parts.told.insert(
            place,
            FailureJson {
                name,
                seed,
                property,
                verdict: failure.verdict,
                message: brief::times(&failure.message),
                check,
                seed_file,
                replay,
                record_error: error,
            },
        );
        Some(line)
    }
}

impl FailureParts {
    /// Counts a failure. Returns true if it is to be recorded.
    fn count(
        &mut self,
        of_property: (usize, &'static str),
        cause: &str,
        recorded: Recorded,
    ) -> bool {
        let alike = self.causes.entry(cause.to_owned()).or_default();
        alike.count += 1;
        let count = self.counts.entry(of_property).or_default();
        *count += 1;
        match recorded {
            Recorded::SomeOfProperty => *count <= RECORDS_MAX,
            Recorded::OneOfCause => alike.count == 1,
        }
    }

    /// Keeps the run and the record of a failure if it is the first one of its cause.
    fn keep_first(
        &mut self,
        cause: String,
        place: JobOrder,
        seed_file: Option<&String>,
        judged: &Judged,
    ) {
        let is_before =
            |of: &AlikeFailures| of.first.as_ref().is_some_and(|(first, _)| *first < place);
        let is_shown = self.causes.values().filter(|of| is_before(of)).count() < SHOWN_MAX;
        let alike = self.causes.entry(cause).or_default();
        if !is_before(alike) {
            alike.first = Some((place, is_shown.then(|| judged.clone())));
        }
        if alike.seed_file.is_none() {
            alike.seed_file = seed_file.cloned();
        }
    }
}

/// Writes a record of this program's system into a folder. It needs no tape, because each replay
/// has the same one.
pub(crate) fn write(record: Record, cause: &Cause, folder: &Path) -> Result<PathBuf, String> {
    let record = Record { tape: Vec::new(), tape_dropped: 0, ..record };
    // After half a fix, a shrunk record may pass while its first seed still fails.
    let fails_alike =
        |known: &Record| cause_of(known).is_ok_and(|known| known.as_ref() == Some(cause));
    let stands_for_it = |known: &Record| known.plan == record.plan || fails_alike(known);
    let system = program().name.as_deref();
    let written = record.write_of(system, folder, &stands_for_it);
    if written.is_err() && std::env::var_os("CI").is_some() {
        // There is no file that could be printed later.
        eprintln!("\n{}", record.to_ron_of(system, &[]));
    }
    written.map_err(|error| format!("{}: {error}", folder.display()))
}

/// The cause with which a record fails in this build. Its message may have the wording of another
/// one.
pub(crate) fn cause_of(record: &Record) -> Result<Option<Cause>, Refused> {
    Ok(program().system.judge(Arc::new(record.plan.clone()), how_of(record), &|_| ())?.cause)
}

pub(crate) fn replay_command(record: &Path) -> String {
    format!("{} replay {}", command(), quoted(record))
}

/// Describes a failure in full. `replay` is the command that repeats it. With `how`, it is run
/// again for its story. `recorded` is the run of its record, which is shown instead if it has been
/// shrunk.
pub(crate) fn describe(
    first: &Judged,
    recorded: Option<&Judged>,
    how: Option<How>,
    replay: &str,
) -> String {
    let shrunk = recorded.filter(|recorded| recorded.plan != first.plan);
    let (judged, origin) = shrunk.map_or((first, "drawn"), |shrunk| (shrunk, "shrunk to"));
    let Some(failure) = &judged.failure else { return String::new() };
    let (name, (headline, message)) = (&judged.plan.scenario, failure.headlined());
    let head = format!("{name} seed {}: {headline}", first.plan.seed);
    let evidence = evidence(judged, &how.map(|how| story(judged, how)).unwrap_or_default());
    let body = brief::times(&format!("  {message}\n  {origin}: {}\n", judged.plan.summary()));
    let remark =
        how.filter(|_| !hangs(judged)).and_then(|_| program().system.remark_on(&judged.plan));
    let body = body + &remark.map(|remark| format!("  {remark}\n")).unwrap_or_default();
    format!(
        "{head}\n\
         {body}{evidence}  beside another build: {replay} --against BINARY\n  again: {replay}\n"
    )
}

/// Returns whether a run has never ended.
pub(super) fn hangs(judged: &Judged) -> bool {
    judged.outcome.is_none() && judged.last_events.is_empty()
}

/// The events that have led to a failure. Of two runs that differ, these are the events before they
/// part.
pub(super) fn story(judged: &Judged, how: How) -> Vec<String> {
    let lines = match &judged.failure {
        Some(failure) if failure.verdict == Verdict::Nondeterminism => {
            Some(judged.last_events.clone())
        }
        Some(_) if !hangs(judged) => {
            Chronicle::of(program().system, &judged.plan, how, None, false)
                .map(|it| it.story_lines())
        }
        _ => None,
    };
    lines.iter().flatten().map(|line| brief::times(line)).collect()
}

/// The facts that the check has named, and the story.
pub(super) fn evidence(judged: &Judged, story: &[String]) -> String {
    let because = judged
        .failure
        .iter()
        .flat_map(|failure| &failure.evidence)
        .map(|line| format!("  because of {}\n", brief::times(line)));
    let title = (!story.is_empty()).then(|| "  story:\n".to_owned());
    because.chain(title).chain(story.iter().map(|line| format!("    {line}\n"))).collect()
}
