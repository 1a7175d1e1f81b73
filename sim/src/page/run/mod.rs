//! The page of a run: a lane for each node and client, the story of its failure, and the state at
//! any event.
//!
//! The data are packed with gzip, because states repeat nearly all of their words.

use std::collections::BTreeMap;
use std::io::{self, Write as _};

use base64::Engine as _;
use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value, json};
use squall_checkers::printable::cut;

use super::Page;
use crate::cli::brief;
use crate::plan::Plan;
use crate::run::record::course::{Called, Struck};
use crate::story::chronicle::{Chronicle, Entry, Kind};
use crate::system::Gist;

/// The page. `chance` has the failed ones among this many `branches`, by the event after which they
/// begin.
pub(crate) fn html(
    plan: &Plan,
    chronicle: &Chronicle,
    chance: &BTreeMap<u64, usize>,
    branches: usize,
    ends_early: bool,
) -> io::Result<String> {
    let (Chronicle { entries, skipped, before, probe, .. }, course) =
        (chronicle, &chronicle.probe.course);
    let verdict =
        probe.failure.as_ref().map_or_else(|| "pass".to_owned(), |failure| failure.headlined().0);
    let title = format!("{} seed {}: {verdict}", cut(&plan.scenario, 100), plan.seed);
    let event = |it: &Entry| {
        json!([it.at_ns / 1_000, it.number, it.node, kind(it.kind), it.cause, it.text, it.state])
    };
    let fault = |it: &Struck| {
        json!([it.at_ns / 1_000, it.ends_ns / 1_000, it.nodes, plan.faults[it.fault].what.kind()])
    };
    let operation = |it: &Called| {
        json!([
            it.at_ns / 1_000,
            it.ends_ns / 1_000,
            it.client,
            cut(&it.question, 160),
            it.outcome.as_ref().map(|text| cut(text, 160))
        ])
    };

    let from_ns = entries.first().map_or(0, |first| first.at_ns);
    let data = json!({
        "title": title,
        "message": Vec::from_iter(
            probe.failure.iter().flat_map(|failure| failure.message.lines())
                .map(|line| cut(&brief::times(line), 600))
        ),
        "nodes": entries.iter().map(
            |it| if let Kind::Sent { to, .. } = it.kind { to.max(it.node) } else { it.node }
        ).fold(plan.nodes, u64::max),
        "machines": plan.nodes,
        "skipped": skipped,
        "before": Vec::from_iter(before.iter().map(|(node, what)| (node, kind(*what)))),
        "events": Vec::from_iter(entries.iter().map(event)),
        "violation": chronicle.violation().filter(|_| !ends_early),
        "story": chronicle.story(),
        "faults": Vec::from_iter(course.faults.iter().map(fault)),
        "operations": Vec::from_iter(
            course.operations.iter().filter(|it| it.ends_ns >= from_ns).map(operation)
        ),
        "chance": Vec::from_iter(chance),
        "branches": branches,
    });

    let mut packed = GzEncoder::new(Vec::new(), Compression::default());
    packed.write_all(&serde_json::to_vec(&data)?)?;
    let scripts = &[include_str!("data.js"), include_str!("draw.js"), include_str!("page.js")];
    let page = Page {
        title: &title,
        style: include_str!("style.css"),
        body: include_str!("body.html"),
        scripts,
    };
    Ok(page.html(&base64::engine::general_purpose::STANDARD.encode(packed.finish()?))?)
}

/// A name and its details, for the kinds that the page draws.
fn kind(kind: Kind) -> Value {
    match kind {
        Kind::Sent { to, kind, fate } => {
            json!([if fate.arrives() { "sent" } else { "lost" }, to, kind])
        }
        Kind::Received { is_copy } => json!([if is_copy { "copy" } else { "received" }]),
        Kind::Dropped => json!(["dropped"]),
        Kind::Stopped => json!(["stopped"]),
        Kind::Observed(Gist::Role(role, term)) => json!(["role", term, role.to_string()]),
        Kind::Observed(Gist::Term(term)) => json!(["term", term]),
        Kind::Observed(Gist::Recovered(term, last)) => json!(["recovered", term, last]),
        Kind::Observed(Gist::Appended(term, index)) => json!(["appended", term, index]),
        Kind::Observed(Gist::Replaced(term, index)) => json!(["replaced", term, index]),
        Kind::Observed(Gist::Truncated(index)) => json!(["truncated", index]),
        Kind::Observed(Gist::Purged(index)) => json!(["purged", index]),
        Kind::Observed(Gist::Committed(index)) => json!(["committed", index]),
        _ => json!([]),
    }
}
