//! The repository's README is true: its commands work one after the other, and print what it shows.
//!
//! A block of RON is saved as the file that the next command names. A block of text is the standard
//! output of the block of commands before it. `UPDATE=1 cargo test --test cli readme` writes
//! today's output into the README.

use std::fs;

use squall_sim::seeds::record::Record;
use squall_sim::seeds::replay;

use crate::support::{Folder, SQUALL, Said};

const README: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../README.md");

/// The README's name of the program.
const PROGRAM: &str = "cargo run -- ";

/// The exit codes of its commands: all scenarios pass, the example and its replay fail, and the
/// page is drawn.
const CODES: [i32; 4] = [0, 11, 11, 0];

/// Runs a line of the README in a shell, with the program of this build.
fn run(folder: &Folder, line: &str) -> Said {
    let arguments = line
        .strip_prefix(PROGRAM)
        .unwrap_or_else(|| panic!("found `{line}`, expected `{PROGRAM}..`"));
    // Each scenario is a test of its own, so one of them stands for all here.
    let arguments = arguments.replace("run --seeds", "run calm --seeds");
    Said::new(
        &folder.program("sh", &["-c", &format!("\"$0\" {arguments}"), SQUALL]).output().unwrap(),
    )
}

/// Does all steps. Returns the README with today's output in its blocks of text, and the result of
/// each command.
fn follow(folder: &Folder, readme: &str) -> (String, Vec<Said>) {
    let (mut scenario, mut results) = (None, Vec::new());
    let mut parts: Vec<String> = readme.split("```").map(str::to_owned).collect();
    for block in parts.iter_mut().skip(1).step_by(2) {
        match block.split_once('\n').unwrap() {
            ("ron", text) => scenario = Some(text.to_owned()),
            ("sh", commands) => {
                if let Some(scenario) = scenario.take() {
                    folder.write(
                        commands.split_whitespace().find(|word| word.ends_with(".ron")).unwrap(),
                        scenario,
                    );
                }
                // `cargo test` is what runs this test.
                let lines = commands.lines().filter(|line| !line.starts_with("cargo test"));
                results.extend(lines.map(|line| run(folder, line)));
            }
            ("text", _) => {
                *block =
                    format!("text\n{}", results.last().expect("a command before its output").out)
            }
            _ => {}
        }
    }
    assert_eq!(scenario, None, "a scenario that no command runs");
    (parts.join("```"), results)
}

#[test]
fn the_steps_work_in_their_order_and_print_what_is_shown() {
    let (folder, readme) = (Folder::new("readme"), fs::read_to_string(README).unwrap());
    let (real, results) = follow(&folder, &readme);
    assert_eq!(Vec::from_iter(results.iter().map(|said| said.code)), CODES, "{results:#?}");
    assert_eq!(
        folder.squall(&["scenario", "lint", "disruption.ron"]).out,
        "disruption.ron: fine\n"
    );

    // The reader's next `cargo test` passes.
    for path in replay::files(&folder.path("seeds")).unwrap() {
        assert_eq!(replay::check(&Record::read(&path).unwrap()), Ok(()), "{}", path.display());
    }
    assert_eq!(replay::files(&folder.path("")).unwrap().len(), 2, "the scenario, and one record");

    // The text around the output tells this story, whichever nodes take part in it.
    let mut rest = real.split("```text").nth(1).unwrap().split("```").next().unwrap();
    for step in
        ["is leader of term 1", "Isolate", " ends", "is follower", "is candidate", "is leader"]
    {
        rest = rest
            .split_once(step)
            .unwrap_or_else(|| {
                panic!("found no `{step}` in `{rest}`, expected it: try another seed")
            })
            .1;
    }

    if std::env::var_os("UPDATE").is_some() {
        fs::write(README, &real).unwrap();
    } else {
        let differing: Vec<_> = real.lines().filter(|line| !readme.contains(line)).collect();
        assert!(
            real == readme,
            "the README is outdated; `UPDATE=1 cargo test --test cli readme` writes {differing:#?}"
        );
    }
}
