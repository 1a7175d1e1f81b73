//! `squall hunt`: budgets, a state file to continue from, shards, and causes.
//!
//! Not here: the choice of runs (`exploration.rs` in the library), and hunts of mutants
//! (`hunts.rs`).

use std::io::{BufRead as _, BufReader, Read as _};
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::support::{Folder, Said, brief};

/// A folder with two scenarios: `fine` passes, and `stalls` fails in each run.
fn folder(test: &str) -> Folder {
    let folder = Folder::new(test);
    folder.write(
        "fine.ron",
        brief("    faults: [(when: At(\"300ms\"), lasts: \"100ms\", what: Kill(Leader))],\n"),
    );
    folder.write("stalls.ron", brief("    expect: Stalls,\n"));
    folder
}

/// The line of JSON without the fields that may differ between two equal hunts: the CPU time, and
/// the failure that came first.
fn lasting(said: &Said) -> Value {
    let mut json = said.json();
    json.as_object_mut().unwrap().remove("cpu_ns");
    for cause in json["causes"].as_array_mut().unwrap() {
        cause.as_object_mut().unwrap().remove("seed_file");
    }
    json
}

#[test]
fn a_number_of_runs_ends_a_hunt_and_jobs_change_nothing() {
    let folder = folder("hunt-runs");
    let hunt = |jobs| {
        folder.squall(&[
            "hunt",
            "fine.ron",
            "stalls.ron",
            "--seed",
            "7",
            "--runs",
            "9",
            "--jobs",
            jobs,
            "--json",
        ])
    };

    let said = hunt("1");
    let json = said.json();
    assert_eq!(
        (said.code, &json["runs"], &json["failed"], &json["base_seed"]),
        (11, &9.into(), &4.into(), &7.into()),
        "{said:?}"
    );
    assert!(json["cpu_ns"].as_u64() > Some(0) && json["marks"].as_u64() > Some(0), "{json}");
    assert!(json["features"].as_u64() > json["marks"].as_u64(), "{json}");
    assert_eq!(
        (&json["results"][0]["name"], &json["results"][0]["runs"]),
        (&"fine".into(), &5.into()),
        "scenarios take turns"
    );
    assert_eq!(lasting(&hunt("4")), lasting(&said));
    assert!(said.err.starts_with("base seed 7: a hunt in 2 scenarios\n"), "{said:?}");
}

#[test]
fn a_passing_hunt_in_all_scenarios_ends_in_thirty_lines() {
    let folder = Folder::new("hunt-brief");
    let said = folder.squall(&["hunt", "--seed", "7", "--runs", "3", "--state", "state.ron"]);
    let summary =
        Vec::from_iter(said.err.lines().skip_while(|line| !line.starts_with("scenario ")));
    assert!(
        said.code == 0 && (9..=28).contains(&summary.len()) && said.err.contains("\ndisks/ ("),
        "{said:?}"
    );
    assert!(
        folder.squall(&["hunt", "--merge", "state.ron", "--verbose"]).err.contains("\ndisks/any ")
    );
}

#[test]
fn failures_with_one_cause_are_one_record_and_one_entry() {
    let folder = folder("hunt-causes");
    folder.write("violates.ron", brief("    expect: Violates(\"log-matching\"),\n"));
    let arguments = [
        "hunt",
        "stalls.ron",
        "violates.ron",
        "--seed",
        "7",
        "--runs",
        "8",
        "--jobs",
        "1",
        "--out",
        "records",
        "--json",
    ];

    let said = folder.squall(&arguments);
    let causes = said.json()["causes"].clone();
    let found = |n: usize| {
        (
            causes[n]["cause"].as_str().unwrap(),
            causes[n]["verdict"].as_str().unwrap(),
            causes[n]["runs"].as_u64(),
        )
    };

    assert_eq!(
        (said.code, causes.as_array().unwrap().len(), folder.list("records").len()),
        (10, 2, 2),
        "{said:?}"
    );
    assert_eq!(
        found(0),
        (
            "expect: found a run that passed, expected a violation of log-matching",
            "safety",
            Some(4)
        )
    );

    assert_eq!(
        found(1),
        ("expect: found a run that passed, expected a stall", "liveness", Some(4))
    );
    assert_eq!(
        said.err.matches(", recorded in records/").count(),
        2,
        "the others are only counted: {said:?}"
    );

    let file = causes[1]["seed_file"].as_str().unwrap();
    assert_eq!(folder.squall(&["replay", file]).code, 11);
    let replay: Vec<_> = causes[1]["replay"].as_str().unwrap().split(' ').skip(1).collect();
    assert_eq!(folder.squall(&replay).code, 11, "{replay:?}");
}

#[test]
fn a_hunt_stops_after_enough_failures_or_when_the_time_is_over() {
    let folder = folder("hunt-stops");
    let said = folder.squall(&["hunt", "stalls.ron", "--failures", "3", "--jobs", "1", "--json"]);
    let json = said.json();
    assert_eq!((said.code, &json["stopped"]), (11, &"failures".into()), "{said:?}");
    assert!(json["failed"].as_u64() >= Some(3), "{said:?}");

    // The first run is from an earlier command, so that the result does not depend on the speed of
    // the machine.
    assert_eq!(folder.squall(&["hunt", "fine.ron", "--runs", "1", "--state", "state.ron"]).code, 0);
    let said = folder.squall(&[
        "hunt",
        "fine.ron",
        "--time-limit",
        "200ms",
        "--state",
        "state.ron",
        "--json",
    ]);
    assert_eq!((said.code, &said.json()["stopped"]), (0, &"time_limit".into()), "{said:?}");
    assert!(said.err.ends_with("stopped when the time was over\n"), "{said:?}");
}

#[test]
fn an_interrupted_hunt_sums_up_and_can_go_on() {
    let folder = folder("hunt-interrupt");
    let mut command =
        folder.command(&["hunt", "stalls.ron", "--seed", "7", "--state", "state.ron", "--json"]);
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut err = BufReader::new(child.stderr.take().unwrap());
    let mut line = String::new();
    while !line.contains(", recorded in ") {
        line.clear();
        assert!(err.read_line(&mut line).unwrap() > 0, "the hunt ended before its first failure");
    }

    assert!(
        Command::new("kill").args(["-INT", &child.id().to_string()]).status().unwrap().success()
    );
    let mut rest = String::new();
    err.read_to_string(&mut rest).unwrap();

    let said = Said::new(&child.wait_with_output().unwrap());
    let json = said.json();
    assert_eq!(
        (said.code, &json["stopped"], rest.lines().last()),
        (130, &"interrupted".into(), Some("interrupted")),
        "{rest}"
    );

    let runs = json["runs"].as_u64().unwrap();
    let more =
        folder.squall(&["hunt", "stalls.ron", "--state", "state.ron", "--runs", "1", "--json"]);
    assert_eq!(
        (runs > 0, more.code, more.json()["runs"].as_u64()),
        (true, 11, Some(runs + 1)),
        "{more:?}"
    );
}

#[test]
fn a_hunt_in_two_parts_finds_the_same_as_one_without_a_stop() {
    let folder = folder("hunt-resume");
    let hunt = |runs, state: &str| {
        let arguments = [
            "hunt",
            "fine.ron",
            "stalls.ron",
            "--runs",
            runs,
            "--jobs",
            "1",
            "--out",
            "records",
            "--json",
        ];
        folder.squall(&[&arguments[..], &["--seed", "7", "--state", state]].concat())
    };

    let whole = hunt("12", "whole.ron");
    assert_eq!(
        (hunt("5", "parts/state.ron").code, folder.list("parts")),
        (11, vec!["state.ron".to_owned()])
    );

    let rest = hunt("7", "parts/state.ron");
    assert_eq!(lasting(&rest), lasting(&whole));
    assert!(rest.err.contains("a hunt in 2 scenarios, after 5 earlier runs\n"), "{rest:?}");
    assert!(!rest.err.contains(", recorded in"), "the cause is known: {rest:?}");

    let without_time = |file: &str| {
        let text = folder.read(file);
        text.lines().filter(|line| !line.contains("cpu_ns")).collect::<Vec<_>>().join("\n")
    };
    assert_eq!(without_time("parts/state.ron"), without_time("whole.ron"));
}

#[test]
fn shards_run_different_seeds_and_are_added_up() {
    let folder = folder("hunt-shards");
    let shard = |shard: &str, runs: &str, file: &str| {
        let arguments =
            ["hunt", "fine.ron", "stalls.ron", "--seed", "7", "--out", "records", "--json"];
        folder
            .squall(
                &[&arguments[..], &["--shard", shard, "--runs", runs, "--state", file]].concat(),
            )
            .json()
    };
    let parts =
        [shard("1/3", "4", "a.ron"), shard("2/3", "6", "b.ron"), shard("3/3", "2", "c.ron")];
    let seeds: Vec<_> =
        parts.iter().map(|part| part["causes"][0]["seed"].as_u64().unwrap() % 3).collect();
    assert_eq!(seeds, [0, 1, 2].map(|step| (seeds[0] + step) % 3), "shards take turns");
    let merged = folder.squall(&["hunt", "--merge", "a.ron", "b.ron", "c.ron", "--json"]);
    let json = merged.json();
    assert_eq!(
        (merged.code, &json["runs"], &json["failed"]),
        (11, &12.into(), &6.into()),
        "{merged:?}"
    );
    assert_eq!(
        (json["causes"].as_array().unwrap().len(), &json["causes"][0]["runs"]),
        (1, &6.into()),
        "{merged:?}"
    );
    assert!(json.get("missing_shards").is_none() && json.get("shard").is_none(), "{json}");

    shard("2/3", "8", "again.ron");
    let merged = folder.squall(&["hunt", "--merge", "b.ron", "again.ron", "c.ron", "--json"]);
    assert_eq!(
        (merged.code, &merged.json()["missing_shards"], &merged.json()["runs"]),
        (11, &json!([1]), &10.into()),
        "{merged:?}"
    );
    assert!(
        merged.err.starts_with("shard 2/3 is there twice: again.ron counts, b.ron does not\n"),
        "{merged:?}"
    );
    assert!(merged.err.ends_with("missing shards of 3: 1\n"), "{merged:?}");
}

/// Nobody can tell whether the missing shard has found something.
#[test]
fn a_missing_shard_is_no_success() {
    let folder = folder("hunt-missing");
    assert_eq!(
        folder
            .squall(&[
                "hunt", "fine.ron", "--seed", "7", "--shard", "2/2", "--runs", "2", "--state",
                "b.ron"
            ])
            .code,
        0
    );

    assert_eq!(folder.squall(&["hunt", "--merge", "b.ron"]).code, 2);
    let unrun = folder.read("b.ron").replace("2/2", "1/2");
    let (before, rest) = unrun.split_once("ended: [").unwrap();
    folder.write("a.ron", format!("{before}ended: []{}", rest.split_once(']').unwrap().1));

    let merged = folder.squall(&["hunt", "--merge", "a.ron", "b.ron", "--json"]);
    assert_eq!(
        (merged.code, &merged.json()["missing_shards"]),
        (2, &json!([1])),
        "it was killed before its first run"
    );
}

#[test]
fn a_shard_that_is_killed_keeps_what_it_has_found() {
    let folder = folder("hunt-killed");
    let mut child = folder
        .command(&["hunt", "stalls.ron", "--state", "state.ron"])
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
    assert!(lines.any(|line| line.unwrap().contains(", recorded in ")));
    child.kill().unwrap();
    child.wait().unwrap();
    assert_eq!(folder.squall(&["hunt", "--merge", "state.ron"]).code, 11);
}

#[test]
fn a_panic_of_an_earlier_command_still_counts() {
    let folder = folder("hunt-panicked");
    assert_eq!(folder.squall(&["hunt", "fine.ron", "--runs", "1", "--state", "state.ron"]).code, 0);
    let panics = r#"panics: [(name: "fine", seed: 3, message: "boom", replay: "squall replay fine")], exploration:"#;
    folder.write("state.ron", folder.read("state.ron").replacen("exploration:", panics, 1));
    for more in
        [&["--merge", "state.ron"][..], &["fine.ron", "--runs", "1", "--state", "state.ron"]]
    {
        let said = folder.squall(&[&["hunt"], more].concat());
        assert!(
            said.code == 70 && said.err.contains("fine seed 3: squall panicked: boom"),
            "{said:?}"
        );
    }
}

#[test]
fn a_hunt_in_which_no_progress_is_demanded_is_vacuous() {
    let folder = folder("hunt-unavailable");
    folder.write(
        "dead.ron",
        brief("    faults: [(when: At(\"10ms\"), permanent: true, what: Kill(All))],\n"),
    );
    let said = folder.squall(&["hunt", "dead.ron", "--arena", "world", "--runs", "128", "--json"]);
    assert_eq!(
        (said.code, &said.json()["results"][0]["unavailable"]),
        (15, &128.into()),
        "{said:?}"
    );
}

#[test]
fn a_state_that_does_not_fit_is_refused_and_stays_as_it_is() {
    let folder = folder("hunt-refused");
    assert_eq!(
        folder
            .squall(&["hunt", "fine.ron", "--seed", "7", "--runs", "2", "--state", "good.ron"])
            .code,
        0
    );

    let good = folder.read("good.ron");
    let replaced = |from: &str, to: &str| {
        assert!(good.contains(from), "{from} in {good}");
        good.replacen(from, to, 1)
    };
    let cases = [
        ("empty", String::new(), "found an empty file, expected the state of a hunt"),
        ("cut", good[..good.len() / 2].to_owned(), ", expected "),
        ("scenario", folder.read("fine.ron"), ", expected "),
        (
            "newer",
            replaced("format: 1,", "format: 2,\n    weather: [1],"),
            "found `format` 2, expected a format from 1 to 1: this hunt",
        ),
        ("build", replaced("fingerprint: \"", "fingerprint: \"0"), "found `fingerprint` build 0"),
        (
            "arena",
            replaced("\"both\"", "\"moon\""),
            "found `arena` \"moon\", expected \"world\" or \"madsim\" or \"both\"",
        ),
        ("shard", replaced("\"1/1\"", "\"5/4\""), "a part and the number of parts, such as 3/64"),
        ("text", replaced("text_hash: \"", "text_hash: \"0"), "found `text_hash` text 0"),
    ];

    for (name, text, message) in cases {
        folder.write("bad.ron", &text);
        let said = folder.squall(&["hunt", "fine.ron", "--runs", "1", "--state", "bad.ron"]);
        assert!(
            said.code == 2
                && said.only_line().starts_with("bad.ron:")
                && said.err.contains(message),
            "{name}: {said:?}"
        );
        assert_eq!(folder.read("bad.ron"), text, "{name}");
        assert_eq!(folder.squall(&["hunt", "--merge", "good.ron", "bad.ron"]).code, 2, "{name}");
    }

    let others: [(&[&str], &str); 4] = [
        (&["stalls.ron"], "found `scenarios` fine, expected stalls, as in this command"),
        (&["fine.ron", "--seed", "8"], "found `base_seed` 7, expected 8, as in this command"),
        (
            &["fine.ron", "--arena", "madsim"],
            "found `arena` both, expected madsim, as in this command",
        ),
        (
            &["fine.ron", "--seed", "7", "--shard", "1/2"],
            "found `shard` one of 1, expected one of 2, as in this command",
        ),
    ];

    for (arguments, message) in others {
        let said =
            folder.squall(&[&["hunt", "--runs", "1", "--state", "good.ron"], arguments].concat());
        assert!(said.code == 2 && said.only_line().contains(message), "{arguments:?}: {said:?}");
    }
    assert_eq!(folder.read("good.ron"), good);
}

#[test]
fn wrong_usage_is_refused_before_anything_runs() {
    let folder = folder("hunt-usage");
    folder.write("file", "no folder");
    let cases: [(&[&str], &str); 7] = [
        (&["--runs", "0"], "0 is not in 1.."),
        (&["--shard", "1/4"], "--seed <N>"),
        (
            &["--seed", "1", "--shard", "0/4"],
            "found \"0/4\", expected a part and the number of parts, such as 3/64",
        ),
        (&["fine.ron", "--merge", "a.ron"], "cannot be used with"),
        (&["--merge", "none.ron"], "none.ron:1:1: found no such file, expected an existing file"),
        (&["fine.ron", "--runs", "1", "--state", "file/state.ron"], "file/state.ron: "),
        (&["fine.ron", "--runs", "1", "--out", "file"], "file: "),
    ];

    for (arguments, message) in cases {
        let said = folder.squall(&[&["hunt"], arguments].concat());
        assert!(
            said.code == 2 && said.out.is_empty() && said.err.contains(message),
            "{arguments:?}: {said:?}"
        );
    }
}

#[test]
fn a_mark_that_many_runs_do_not_reach_fails_the_hunt() {
    let folder = Folder::new("hunt-marks");
    folder.write(
        "idle.ron",
        r#"Scenario(nodes: 1, safety: "1s", clients: [Kv(count: 1)], sometimes: ["busy"])"#,
    );
    let hunt =
        |runs| folder.squall(&["hunt", "idle.ron", "--arena", "world", "--runs", runs, "--json"]);
    assert_eq!(hunt("8").code, 0, "the mark may be rare");
    let said = hunt("128");
    assert_eq!(
        (said.code, &said.json()["results"][0]["missing"]),
        (15, &json!(["busy"])),
        "{said:?}"
    );
    assert!(said.err.contains("idle: found no busy in 128 runs"), "{said:?}");
}

#[test]
fn a_hunt_names_the_settings_and_faults_that_never_met() {
    let folder = folder("hunt-pairs");
    let pause = r#"faults: [(when: At("300ms"), lasts: "10ms", what: Pause(Any))]"#;
    folder.write(
        "paused.ron",
        brief(&format!("engine: (database: true, tight_driver: true), {pause}")),
    );

    let said = folder.squall(&[
        "hunt",
        "fine.ron",
        "paused.ron",
        "--seed",
        "7",
        "--runs",
        "8",
        "--arena",
        "world",
        "--json",
    ]);

    let json = said.json();
    let unmet = json!([["fault kill", "fault pause"], ["fault kill", "setting database"]]);
    assert_eq!((&json["met_pairs"], &json["unmet_pairs"]), (&1.into(), &unmet), "{said:?}");
    assert!(
        json["unused"].as_array().unwrap().contains(&"setting tight_driver".into()),
        "the world ignores it: {json}"
    );
    assert!(said.err.contains("2 never met\n  fault kill and fault pause\n"), "{said:?}");
}
