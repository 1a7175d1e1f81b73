//! `replay --state-at`, and the causes in a trace.

use std::collections::{BTreeMap, BTreeSet};

use crate::support::{Folder, Said, brief};
use crate::traces::at_ns;

/// A folder with a short scenario.
fn folder(test: &str) -> Folder {
    let folder = Folder::new(test);
    folder.write("brief.ron", brief(""));
    folder
}

fn replay(folder: &Folder, more: &[&str]) -> Said {
    let said = folder.squall(&[&["replay", "brief.ron", "--seed", "3"], more].concat());
    assert_eq!(said.code, 0, "{said:?}");
    said
}

fn is_state(line: &&str) -> bool {
    line.starts_with("state at ") || line.starts_with("  n")
}

/// A commit in the middle of a trace is part of the state at its time, and of none before it.
#[test]
fn a_state_is_that_of_its_time_to_the_nanosecond() {
    let folder = folder("state-at");
    let trace = replay(&folder, &["--trace"]).out;
    let commits: Vec<_> = trace.lines().filter(|line| line.contains(" commits up to ")).collect();
    let commit = commits[commits.len() / 2];
    let (_, what) = commit.split_once(" n").unwrap();
    let words: Vec<_> = what.split(' ').collect();
    let (node, index): (usize, u64) = (words[0].parse().unwrap(), words[4].parse().unwrap());
    let commit_index = |at_ns: u64| {
        let json = replay(&folder, &["--state-at", &format!("{at_ns}ns"), "--json"]).json();
        assert_eq!(json["state"]["at_ns"], at_ns, "{json}");
        json["state"]["nodes"][node - 1]["commit_index"].as_u64().unwrap()
    };
    assert_eq!(commit_index(at_ns(commit)), index, "{commit}");
    assert!(commit_index(at_ns(commit) - 1) < index, "{commit}");
}

#[test]
fn a_state_stands_between_the_events_of_a_trace() {
    let folder = folder("state-in-trace");
    let trace = replay(&folder, &["--trace"]).out;
    let both = replay(&folder, &["--trace", "--state-at", "500ms"]).out;
    let lines: Vec<_> = both.lines().collect();
    assert_eq!(
        lines.iter().copied().filter(|line| !is_state(line)).collect::<Vec<_>>(),
        trace.lines().collect::<Vec<_>>()
    );
    let first = lines.iter().position(is_state).unwrap();
    let last = lines.iter().rposition(is_state).unwrap();
    assert!(lines[first..=last].iter().all(is_state), "{:?}", &lines[first..=last]);
    assert!(at_ns(lines[first - 1]) <= 500_000_000 && at_ns(lines[last + 1]) > 500_000_000);
    assert_eq!(
        replay(&folder, &["--state-at", "500ms"]).out.lines().collect::<Vec<_>>(),
        lines[first..=last]
    );
}

#[test]
fn a_time_after_the_end_gives_the_last_state_in_every_arena() {
    let folder = folder("state-after-end");
    for arena in ["world", "madsim"] {
        let said = replay(&folder, &["--state-at", "60m", "--arena", arena]).out;
        let lines: Vec<_> = said.lines().collect();
        assert!(lines[0].starts_with("state at 3600.000000000s, after event #"), "{said}");
        assert!(lines[0].ends_with(", the last one of the run"), "{said}");
        // Each node has a line, and the leader has one for each of the two others.
        assert_eq!(lines.len(), 1 + 3 + 2, "{said}");
        assert_eq!(said.matches(": last heard ").count(), 2, "{said}");
    }
}

/// The number of a line's event.
fn number(line: &str) -> &str {
    line.split(['#', ' ']).nth(2).unwrap()
}

/// The numbers of the causes that a line names.
fn causes(line: &str) -> Vec<&str> {
    let causes = line.strip_suffix(')').and_then(|line| line.rsplit_once(" (because of #"));
    causes
        .into_iter()
        .flat_map(|(_, causes)| causes.split(", #"))
        .map(|cause| cause.split(' ').next().unwrap())
        .collect()
}

#[test]
fn a_trace_names_the_decision_then_the_sync_that_let_a_message_go() {
    let folder = folder("causes");
    let trace = replay(&folder, &["--trace"]).out;
    let events: BTreeMap<_, _> = trace.lines().map(|line| (number(line), line)).collect();
    let commits: BTreeSet<_> = trace
        .lines()
        .filter_map(|line| {
            Some((at_ns(line), line.split_once(" n")?.1.split_once(" commits up to ")?.0))
        })
        .collect();
    let (mut acknowledged, mut told) = (0, 0);
    for line in trace.lines() {
        let causes = causes(line);
        let Some((_, what)) = line.split_once(" n").filter(|_| !causes.is_empty()) else {
            continue;
        };

        let node = what.split(' ').next().unwrap();
        if what.contains(" appended t") {
            let (first, second) = (events[causes[0]], events[causes[1]]);
            assert!(
                first.contains(&format!(" n{node} <- n")) && first.contains(" append (#"),
                "{line}: {first}"
            );
            assert!(
                second.contains(&format!(" n{node} disk: ")) && second.ends_with(" done"),
                "{line}: {second}"
            );
            acknowledged += 1;
        } else if what.contains(" heartbeat t") {
            assert!(
                causes.len() == 1 && commits.contains(&(at_ns(events[causes[0]]), node)),
                "{line}"
            );
            told += 1;
        }
    }

    assert!(acknowledged > 10 && told > 10, "{acknowledged} acknowledgements, {told} heartbeats");
    // Older builds write no causes, and their traces can still be compared.
    let without = |line: &str| line.split(" (because of #").next().unwrap().to_owned() + "\n";
    folder.write("older.txt", trace.lines().map(without).collect::<String>());
    assert_eq!(folder.squall(&["diff", "older.txt", "brief.ron@3"]).code, 0);
}
