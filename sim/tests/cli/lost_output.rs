//! Output that is closed, full or not writable: no result is lost, and the exit code still reflects
//! the work.

use std::fs::OpenOptions;
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use crate::support::{Folder, Said, brief, wait_until_busy};

/// A scenario that fails quickly in each run.
fn stalls(test: &str) -> Folder {
    let folder = Folder::new(test);
    folder.write("stalls.ron", brief("    expect: Stalls,\n"));
    folder
}

fn full() -> Stdio {
    OpenOptions::new().write(true).open("/dev/full").unwrap().into()
}

/// Runs the command with its standard output closed at once. Returns its exit code and standard
/// error.
fn without_reader(folder: &Folder, arguments: &[&str]) -> Said {
    let mut child =
        folder.command(arguments).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    drop(child.stdout.take());
    Said::new(&child.wait_with_output().unwrap())
}

#[test]
fn a_reader_who_leaves_costs_no_record() {
    let folder = stalls("reader-left");
    let mut command = folder.command(&["run", "stalls.ron", "--seeds", "20", "--out", "records"]);
    let mut child = command.stderr(Stdio::piped()).spawn().unwrap();
    let mut line = String::new();
    BufReader::new(child.stderr.take().unwrap()).read_line(&mut line).unwrap();
    assert!(line.starts_with("base seed "), "{line}");
    assert_eq!((child.wait().unwrap().code(), folder.list("records").len()), (Some(11), 5));
}

#[test]
fn a_full_standard_error_costs_neither_records_nor_json() {
    let folder = stalls("full-error");
    let mut command =
        folder.command(&["run", "stalls.ron", "--seeds", "7", "--json", "--out", "records"]);
    let said = Said::new(&command.stderr(full()).output().unwrap());
    assert_eq!((said.code, folder.list("records").len()), (11, 5));
    assert_eq!(said.json()["failures"].as_array().map(Vec::len), Some(7));
}

#[test]
fn lost_json_is_said_and_failures_still_decide() {
    let folder = stalls("full-output");
    folder.write("fine.ron", brief(""));
    for (scenario, code) in [("stalls.ron", 11), ("fine.ron", 2)] {
        let mut command =
            folder.command(&["run", scenario, "--seed", "4", "--json", "--out", "records"]);
        let said = Said::new(&command.stdout(full()).output().unwrap());
        assert_eq!(said.code, code, "{said:?}");
        assert!(
            said.err.lines().last().unwrap().starts_with("standard output: No space left"),
            "{said:?}"
        );
        assert_eq!(said.err.contains(" seed 4: "), scenario == "stalls.ron", "{said:?}");
    }
    assert_eq!(folder.list("records").len(), 1);
}

#[test]
fn a_folder_that_cannot_be_written_is_refused_before_anything_runs() {
    let folder = stalls("out-refused");
    folder.write("file", "in the way");
    for out in ["file", "file/below", "/proc/none"] {
        let said = folder.squall(&["run", "stalls.ron", "--seeds", "1000000", "--out", out]);
        assert_eq!(
            (said.code, said.only_line().starts_with(&format!("{out}: "))),
            (2, true),
            "{said:?}"
        );
    }
}

/// A passing campaign leaves no empty folder behind, not even the one named by `--out`.
#[test]
fn looking_at_the_folder_leaves_no_trace() {
    let folder = Folder::new("out-clean");
    folder.write("fine.ron", brief(""));
    assert_eq!(
        folder.squall(&["run", "fine.ron", "--seed", "1", "--out", "made/on/the/way"]).code,
        0
    );
    assert_eq!(folder.squall(&["run", "fine.ron", "--seed", "1"]).code, 0);
    assert_eq!(folder.list("."), ["fine.ron"]);
}

/// There is room at first, but not for a record, as on a disk that fills up.
#[test]
fn a_record_without_room_is_named_by_its_seed() {
    let folder = stalls("no-room");
    let squall = env!("CARGO_BIN_EXE_squall");
    let script = format!(
        "trap '' XFSZ; ulimit -f 1; exec '{squall}' run stalls.ron --seed 31 --json --out records"
    );
    let output = Command::new("bash")
        .args(["-c", &script])
        .current_dir(folder.path("."))
        .env_remove("CI")
        .output()
        .unwrap();
    let said = Said::new(&output);
    let failure = said.json()["failures"][0].clone();
    assert_eq!(
        (said.code, &failure["seed"], &failure["seed_file"]),
        (11, &31.into(), &serde_json::Value::Null),
        "{said:?}"
    );
    assert!(failure["record_error"].as_str().unwrap().starts_with("records: "), "{failure}");
    assert!(
        failure["replay"].as_str().unwrap().ends_with("replay stalls.ron --seed 31"),
        "{failure}"
    );
    assert!(
        said.err.contains("stalls seed 31: the run is not as the scenario expects, NOT recorded: "),
        "{said:?}"
    );
    assert_eq!(folder.list("records"), Vec::<String>::new(), "no part of a record is left");
}

#[test]
fn a_campaign_that_is_killed_is_survived_by_the_names_of_its_seeds() {
    let folder = Folder::new("killed");
    folder.write("long.ron", brief("").replace("600ms", "600s").replace("count: 4", "count: 16"));
    let mut child = folder
        .command(&["run", "long.ron", "--seed", "77", "--jobs", "1"])
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    wait_until_busy(&child);
    child.kill().unwrap();
    let said = Said::new(&child.wait_with_output().unwrap());
    assert!(said.err.contains("again: squall replay long.ron --seed 77"), "{said:?}");
}

#[test]
fn no_command_minds_a_reader_who_leaves() {
    let folder = stalls("closed");
    folder.write(
        "history.jsonl",
        "{\"i\":0,\"c\":0,\"f\":\"get\",\"k\":\"x\",\"t0\":3,\"t1\":4,\"out\":\"1\"}\n",
    );

    let cases: [(&[&str], i32); 11] = [
        (&["--help"], 0),
        (&["scenario", "list"], 0),
        (&["scenario", "list", "--json"], 0),
        (&["scenario", "lint", "stalls.ron"], 0),
        (&["run", "stalls.ron", "--seed", "1", "--json", "--out", "records"], 11),
        (&["replay", "stalls.ron", "--seed", "1", "--trace"], 11),
        (&["replay", "stalls.ron", "--seed", "1", "--json"], 11),
        (&["diff", "calm@1", "calm@2"], 1),
        (&["crashpoints", "stalls.ron", "--seed", "1", "--only", "1:1:under"], 0),
        (&["check", "history.jsonl", "--model", "kv", "--json"], 10),
        (&["wal", "inspect", "."], 17),
    ];

    for (arguments, code) in cases {
        let (heard, unheard) = (folder.squall(arguments), without_reader(&folder, arguments));
        assert_eq!(
            (heard.code, unheard.code),
            (code, code),
            "{arguments:?}: {heard:?} {unheard:?}"
        );
        assert!(
            !unheard.err.contains("panicked") && !unheard.err.contains("pipe"),
            "{arguments:?}: {unheard:?}"
        );
    }
}
