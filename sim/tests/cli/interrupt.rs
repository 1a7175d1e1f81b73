//! Ctrl-C: the summary so far, and exit code 130.

use std::io::{BufRead, BufReader, Read};
use std::process::{Command, Stdio};

use crate::support::{Folder, Said, brief, wait_until_busy};

/// The command must not wait for the end of the run, which would take minutes.
#[test]
fn one_long_run_is_interrupted_at_once_in_every_command() {
    let folder = Folder::new("interrupt-one");
    let long = brief("").replace("600ms", "600s").replace("count: 4", "count: 16");
    folder.write("long.ron", long);
    let commands: [&[&str]; 4] = [
        &["run", "long.ron", "--seed", "1", "--json"],
        &["replay", "long.ron", "--seed", "1"],
        &["crashpoints", "long.ron", "--seed", "1"],
        &["diff", "long.ron@1", "long.ron@1"],
    ];

    for arguments in commands {
        let child = folder
            .command(arguments)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        wait_until_busy(&child);
        assert!(
            Command::new("kill")
                .args(["-INT", &child.id().to_string()])
                .status()
                .unwrap()
                .success()
        );

        let said = Said::new(&child.wait_with_output().unwrap());
        assert_eq!(said.code, 130, "{arguments:?}: {said:?}");
        assert!(
            said.err.lines().last().unwrap().starts_with("interrupted"),
            "{arguments:?}: {said:?}"
        );

        if arguments[0] == "run" {
            assert_eq!(said.json()["stopped"], "interrupted", "{arguments:?}");
        }
    }
}

#[test]
fn an_interrupted_campaign_sums_up_what_it_has() {
    let folder = Folder::new("interrupt");
    let mut command = folder.command(&[
        "run",
        "calm",
        "leader-crash",
        "--seeds",
        "1000000",
        "--jobs",
        "2",
        "--json",
    ]);

    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut err = BufReader::new(child.stderr.take().unwrap());
    let mut line = String::new();
    err.read_line(&mut line).unwrap();
    assert!(line.starts_with("base seed "), "Ctrl-C has a summary from this line on: {line}");

    let killed = Command::new("kill").args(["-INT", &child.id().to_string()]).status().unwrap();
    assert!(killed.success());
    let (mut out, mut rest) = (String::new(), String::new());
    child.stdout.take().unwrap().read_to_string(&mut out).unwrap();
    err.read_to_string(&mut rest).unwrap();
    assert_eq!(child.wait().unwrap().code(), Some(130), "{rest}");

    let json: serde_json::Value = serde_json::from_str(&out).unwrap();
    assert!(json["runs"].as_u64().unwrap() < 100_000, "{json}");
    assert_eq!(json["passed"], json["runs"]);
    assert!(
        rest.starts_with("scenario ") && rest.lines().any(|line| line.starts_with("all ")),
        "{rest}"
    );
}
