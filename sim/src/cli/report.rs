//! `squall report`: writes the page of a failure. Not here: its content ([`crate::page`]).

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::Args;

use super::arguments::time;
use super::campaign::cores;
use super::program::program;
use super::progress::Progress;
use super::shrink::{Failing, write};
use super::{Refused, output, shown};
use crate::arena::ArenaKind;
use crate::campaign::chance;
use crate::page;
use crate::story::chronicle::Chronicle;

/// The events that one point of the curve may cost, unless `--branches` is given.
const POINT_EVENTS: u64 = 400_000;

#[derive(Debug, Default, Args)]
pub(super) struct Report {
    /// The record of a failure.
    pub record: PathBuf,
    /// The page [default: the record's name with .html, in this folder].
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// End the page at this virtual time, such as 1.5s. A page has only the last 120,000 events.
    #[arg(long, value_name = "T", value_parser = time)]
    pub until: Option<u64>,
    /// The runs for each point of the curve of chance; 0 for no curve [default: 32, fewer for a
    /// long run, 0 for programs].
    #[arg(long, value_name = "N")]
    pub branches: Option<u16>,
    /// One line of JSON on standard output.
    #[arg(long)]
    pub json: bool,
}

pub(super) fn report(arguments: &Report) -> Result<u8, Refused> {
    let Failing { how, judged, .. } = Failing::read(&arguments.record)?;
    let out = arguments.out.clone().unwrap_or_else(|| page_name(&arguments.record));
    if out.extension().is_some_and(|extension| extension == "ron") || out == arguments.record {
        return Err(Refused(format!(
            "found the page {}, expected a name that no record has",
            shown::path(&out)
        )));
    }

    let (system, plan) = (program().system, &judged.plan);
    let chronicle = Chronicle::of(system, plan, how, arguments.until, true);
    let chronicle = chronicle
        .ok_or_else(|| Refused("found a run that hangs, expected one that ends".to_owned()))?;
    let ends_early =
        arguments.until.is_some_and(|until_ns| until_ns < chronicle.probe.failed_at_ns);
    let affordable = u16::try_from(POINT_EVENTS / chronicle.probe.course.events.max(1))
        .unwrap_or(u16::MAX)
        .min(32);
    let branches = usize::from(arguments.branches.unwrap_or(if system.has_programs() {
        0
    } else {
        affordable
    }));
    let mut curve = BTreeMap::new();
    if how.arena == ArenaKind::World && branches > 0 && !ends_early {
        let progress = Progress::new(0, "{spinner} {pos} points of the curve of chance");
        curve = chance::curve(system, (plan, how, &chronicle.probe), (branches, cores()), &|| {
            progress.bar.inc(1);
            progress.tick(|| format!("{} points of the curve of chance", progress.bar.position()));
        });
        progress.bar.finish_and_clear();
    }

    write(&out, &page::run::html(plan, &chronicle, &curve, branches, ends_early)?)?;
    let (events, skipped) = (chronicle.entries.len(), chronicle.skipped);
    let window = if skipped > 0 {
        format!("; {skipped} earlier ones are left out, and --until moves the window")
    } else {
        String::new()
    };
    eprintln!("{}: a page of {events} events{window}", shown::path(&out));

    if arguments.json {
        let chance = Vec::from_iter(
            curve
                .iter()
                .map(|(event, failed)| serde_json::json!({ "event": event, "failed": failed })),
        );
        let page = out.display().to_string();
        output::json(&serde_json::json!({
            "page": page,
            "events": events,
            "skipped": skipped,
            "branches": branches,
            "chance": chance
        }))?;
    }
    Ok(0)
}

pub(super) fn page_name(record: &Path) -> PathBuf {
    Path::new(record.file_name().unwrap_or_default()).with_extension("html")
}
