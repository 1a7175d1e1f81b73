//! The weights of events in a user's system. Its values, printed lines and crashes say more than
//! the chain of causes.
//!
//! Not here: which words are values ([`super::values`]).

use std::collections::{BTreeMap, BTreeSet};

use super::chronicle::{Chronicle, Entry, Kind};
use super::{MISHAP, NAMED, WORTH, is_of_engine, values};
use crate::system::Gist;

/// The weight of an event with a blamed value that no other event has. It falls by one for every
/// second further event.
const BLAMED: u32 = 116;

/// The weight of a server's line after the first blamed value. It falls by four for each line of
/// the same form.
const PRINTED: u32 = 118;

/// The weight of such a line soon before or after its node handles a blamed value.
const BESIDE_BLAMED: u32 = 94;
const BESIDE_NS: u64 = 200_000_000;

/// A file that is written again and again keeps a value. Of alike events with a value, this many
/// first and last ones count.
const ALIKE_MAX: usize = 2;

/// This many of the latest faults and crashes after the first blamed value are always told.
const FAULTS_MAX: usize = 6;

/// This many disk operations before and after a lost write show where its sync is missing.
const BESIDE_LOSS: usize = 2;

impl Chronicle {
    /// Changes the weights of all entries up to the failure.
    pub(super) fn weigh_for_user(&self, message: &str, weights: &mut [u32]) {
        let (entries, effects) = (&self.entries[..weights.len()], self.first_effects());
        if self.has_programs {
            weigh_programs(entries, weights);
        }

        // The engine's indexes look like values. Requests and routine reports only repeat the
        // operations.
        let is_meant = |at: usize| match effects.is_empty() {
            true => !matches!(entries[at].kind, Kind::Observed(Gist::Routine) | Kind::Asked),
            false => !is_of_engine(&entries[at], effects.contains(&at)),
        };
        let mentions = without_alike(entries, values::mentions(entries, message, &is_meant));
        if let Some(first) = mentions.keys().next().copied() {
            follow_values(entries, (first, &mentions), weights);
            keep_faults(&entries[first..], &mut weights[first..]);
        }
        if effects.is_empty() {
            surround_loss(entries, weights);
        }
    }
}

/// Lowers the steps of the scheduler and the lines of clients, and raises the beginning of the
/// operation that has failed.
fn weigh_programs(entries: &[Entry], weights: &mut [u32]) {
    let failed = entries.last().and_then(client_of);
    for (entry, weight) in entries.iter().zip(&mut *weights).filter(|(_, weight)| **weight < NAMED)
    {
        if entry.kind == Kind::Timer {
            *weight = 0;
        } else if is_line_of_client(entry) && client_of(entry) != failed {
            *weight = WORTH.min(*weight);
        }
    }

    if let Some(at) = entries
        .iter()
        .rposition(|entry| entry.kind == Kind::Operation && client_of(entry) == failed)
    {
        weights[at] = weights[at].max(BLAMED);
    }
}

/// Leaves out the middle of each long series of alike writes or messages.
fn without_alike(
    entries: &[Entry],
    mut mentions: BTreeMap<usize, usize>,
) -> BTreeMap<usize, usize> {
    let mut series = BTreeMap::<_, Vec<usize>>::new();
    for (&at, &count) in mentions
        .iter()
        .filter(|(at, _)| matches!(entries[**at].kind, Kind::Disk | Kind::Received { .. }))
    {
        let (node, letters) = form(&entries[at]);
        series
            .entry((count, node, String::from_iter(letters.chars().take(12))))
            .or_default()
            .push(at);
    }
    for at in series.values().flat_map(|places| places.iter().skip(ALIKE_MAX).rev().skip(ALIKE_MAX))
    {
        mentions.remove(at);
    }
    mentions
}

/// Raises the events with blamed values and the rare lines after them. Lowers other operations, and
/// the faults before them.
fn follow_values(
    entries: &[Entry],
    (first, mentions): (usize, &BTreeMap<usize, usize>),
    weights: &mut [u32],
) {
    let is_line =
        |entry: &Entry| entry.kind == Kind::Observed(Gist::Printed) && !is_line_of_client(entry);
    let mut lines = BTreeMap::<_, u32>::new();
    entries
        .iter()
        .filter(|entry| is_line(entry))
        .for_each(|entry| *lines.entry(form(entry).1).or_default() += 1);

    let mut told = BTreeSet::new();
    for (at, entry) in entries.iter().enumerate().rev() {
        let is_near = |other: &usize| {
            entries[*other].node == entry.node
                && entries[*other].at_ns.abs_diff(entry.at_ns) <= BESIDE_NS
        };
        let of_line = || {
            let by_rarity =
                if at > first { PRINTED.saturating_sub(4 * lines[&form(entry).1]) } else { 0 };
            by_rarity.max(if mentions.keys().any(is_near) { BESIDE_BLAMED } else { 0 })
        };
        weights[at] = match (mentions.get(&at), entry.kind) {
            (Some(count), _) => weights[at].max(BLAMED - u32::try_from(count / 2).unwrap_or(0)),
            (None, _)
                if is_line(entry) && of_line() >= BESIDE_BLAMED && told.insert(form(entry)) =>
            {
                weights[at].max(of_line())
            }
            (None, Kind::Fault | Kind::Stopped | Kind::Started) if at < first => {
                weights[at] * 2 / 3
            }
            (None, Kind::Operation | Kind::Observed(Gist::Applied(_))) if weights[at] < MISHAP => {
                weights[at] * 2 / 3
            }
            _ => weights[at],
        };
    }
}

/// The line of a crash says all that the line of its fault does.
fn keep_faults(entries: &[Entry], weights: &mut [u32]) {
    let restarts =
        entries.iter().filter(|entry| matches!(entry.kind, Kind::Stopped | Kind::Started));
    let restarts_ns = BTreeSet::from_iter(restarts.map(|entry| entry.at_ns));
    let counts = |entry: &Entry| {
        entry.kind == Kind::Stopped
            || entry.kind == Kind::Fault && !restarts_ns.contains(&entry.at_ns)
    };
    for (_, weight) in
        entries.iter().zip(weights).rev().filter(|(entry, _)| counts(entry)).take(FAULTS_MAX)
    {
        *weight = BLAMED.max(*weight);
    }
}

/// Raises the disk operations around the lost one that weighs most.
fn surround_loss(entries: &[Entry], weights: &mut [u32]) {
    let losses =
        (0..entries.len()).filter(|at| entries[*at].kind == Kind::Disk && entries[*at].is_mishap);
    let Some(lost) = losses.max_by_key(|at| weights[*at]) else { return };

    let of_node = |at: &usize| entries[*at].node == entries[lost].node;
    let is_of_boot = |at: &usize| entries[*at].kind != Kind::Stopped;
    let is_operation = |at: &usize| entries[*at].kind == Kind::Disk;
    let before = (0..lost)
        .rev()
        .filter(of_node)
        .take_while(is_of_boot)
        .filter(is_operation)
        .take(BESIDE_LOSS);
    let after = (lost + 1..entries.len())
        .filter(of_node)
        .take_while(is_of_boot)
        .filter(is_operation)
        .take(BESIDE_LOSS);
    before.chain(after).for_each(|at| weights[at] = weights[at].max(weights[lost].min(MISHAP)));
}

/// The node of an event, and its text without numbers and signs.
fn form(entry: &Entry) -> (u64, String) {
    (entry.node, entry.text.chars().filter(char::is_ascii_alphabetic).collect())
}

fn client_of(entry: &Entry) -> Option<u64> {
    entry.text.strip_prefix('c')?.split_once(' ')?.0.parse().ok()
}

fn is_line_of_client(entry: &Entry) -> bool {
    matches!(entry.kind, Kind::Observed(_)) && client_of(entry).is_some()
}
