//! The output of a campaign besides verdicts: faults that never took effect, counts of marks, and
//! the reason for its end.

use serde_json::json;

use crate::support::{Folder, brief};

/// Two triggers that never fire, and a fault that works.
const FAULTS: &str = "    faults: [
        (when: On(event: Truncate, nth: 900), lasts: \"10ms\", what: Kill(Any)),
        (when: On(event: Apply, who: Leader, nth: 1000000), what: Cut(Isolate(Leader))),
        (when: At(\"400ms\"), lasts: \"100ms\", what: Kill(Follower)),
    ],
    sometimes: [\"read_confirmed_by_round\"],\n";

#[test]
fn a_fault_that_never_takes_effect_is_told_and_vacuous_if_that_is_asked_for() {
    let folder = Folder::new("untried");
    folder.write("never.ron", brief(FAULTS));
    let said = folder.squall(&["run", "never.ron", "--seeds", "3", "--json"]);
    let never = |fault, kind| json!({"fault": fault, "kind": kind, "why": "never"});
    let untried = json!([never(0, "kill"), never(1, "isolate")]);
    assert_eq!((said.code, &said.json()["results"][0]["untried"]), (0, &untried), "{said:?}");
    assert!(
        said.err.contains("never: 2 of 3 faults never took effect")
            && said.err.contains("Cut(Isolate(Leader))"),
        "{said:?}"
    );

    let strict = folder.squall(&["run", "never.ron", "--seeds", "3", "--json", "--strict"]);
    assert_eq!(
        (strict.code, strict.json()["results"][0]["verdict"].as_str()),
        (15, Some("vacuous")),
        "{strict:?}"
    );

    let lint = folder.squall(&["scenario", "lint", "never.ron"]);
    let about = |line: u32| {
        lint.out.lines().any(|said| {
            said.starts_with(&format!("never.ron:{line}:")) && said.contains("no effect")
        })
    };
    assert!(lint.code == 0 && about(7) && about(8) && !about(9), "{lint:?}");
}

/// The scenario is not to blame for a fault that the draw left out, or that the arena does not
/// support.
#[test]
fn other_reasons_are_told_apart() {
    let folder = Folder::new("untried-otherwise");
    let rare = "    faults: [(when: At(\"300ms\"), chance_ppm: 0, what: Kill(Leader))],\n";
    folder.write("rare.ron", brief(rare));
    let said = folder.squall(&["run", "rare.ron", "--seeds", "2", "--json", "--strict"]);
    assert_eq!(
        (said.code, &said.json()["results"][0]["untried"][0]["why"]),
        (0, &"switched_off".into()),
        "{said:?}"
    );

    let lossy =
        "    faults: [(when: At(\"300ms\"), what: Link(from: All, to: All, loss_ppm: 9))],\n";
    folder.write("lossy.ron", brief(lossy));
    let said = folder.squall(&[
        "run",
        "lossy.ron",
        "--seeds",
        "1",
        "--json",
        "--strict",
        "--arena",
        "madsim",
    ]);

    assert_eq!(
        (said.code, &said.json()["results"][0]["untried"][0]["why"]),
        (0, &"inexpressible".into()),
        "{said:?}"
    );
}

#[test]
fn marks_are_counted_and_failures_come_last() {
    let folder = Folder::new("order");
    folder.write(
        "stalls.ron",
        brief("    sometimes: [\"read_confirmed_by_round\", \"busy\"],\n    expect: Stalls,\n"),
    );

    let said = folder.squall(&["run", "stalls.ron", "--seed", "3", "--out", "records"]);
    let lines: Vec<_> = said.err.lines().collect();
    let marks = lines.iter().find(|line| line.starts_with("  read_confirmed_by_round ")).unwrap();
    assert!(
        marks.ends_with(", busy 0") && !marks.starts_with("  read_confirmed_by_round 0"),
        "{said:?}"
    );

    let commands = &lines[lines.len() - 2..];
    assert!(
        commands.iter().all(|line| line.contains(": squall replay records/stalls-")),
        "{said:?}"
    );
}

#[test]
fn a_campaign_stops_at_the_first_failure_or_when_the_time_is_over() {
    let folder = Folder::new("stops");
    folder.write("stalls.ron", brief("    expect: Stalls,\n"));
    let endless = ["--seeds", "100000", "--jobs", "1", "--json", "--out", "records"];
    let said = folder.squall(&[&["run", "stalls.ron", "--fail-fast"], &endless[..]].concat());
    let json = said.json();
    assert_eq!(
        (said.code, &json["stopped"], &json["failed"]),
        (11, &"first_failure".into(), &1.into()),
        "{said:?}"
    );

    folder.write("fine.ron", brief(""));
    let said = folder.squall(&[&["run", "fine.ron", "--time-limit", "4s"], &endless[..]].concat());
    let json = said.json();
    assert_eq!((said.code, &json["stopped"]), (0, &"time_limit".into()), "{said:?}");
    assert!(
        json["runs"].as_u64().unwrap() < 100_000 && said.err.ends_with("of 100000 runs ended\n"),
        "{said:?}"
    );
}

#[test]
fn a_command_to_paste_names_the_file_that_was_run() {
    let folder = Folder::new("paste");
    folder.write("my $storms/it's.ron", brief("    expect: Stalls,\n"));
    let said = folder.squall(&[
        "run",
        "my $storms/it's.ron",
        "--seeds",
        "6",
        "--json",
        "--out=-records here",
    ]);

    let failures = said.json()["failures"].clone();
    for failure in failures.as_array().unwrap() {
        let replay =
            failure["replay"].as_str().unwrap().replacen("squall", env!("CARGO_BIN_EXE_squall"), 1);
        let status = std::process::Command::new("bash")
            .args(["-c", &replay])
            .current_dir(folder.path("."))
            .output()
            .unwrap()
            .status;
        assert_eq!(status.code(), Some(11), "{replay}");
    }
}

#[test]
fn a_disk_fault_takes_effect_only_if_it_hits_something() {
    let folder = Folder::new("idle-disk-faults");
    let faults = r#"    faults: [
        (when: At("400ms"), what: DiskErrors(who: All, on: [Read])),
        (when: At("400ms"), what: RotAt(who: Any, bits: 1, entry: 90000)),
        (when: At("400ms"), what: LyingFsync(All)),
    ],
"#;
    folder.write("idle.ron", brief(faults));
    let said = folder.squall(&["run", "idle.ron", "--seeds", "20", "--json"]);
    let never = json!([
        {"fault": 0, "kind": "disk_errors", "why": "never"},
        {"fault": 1, "kind": "rot_at", "why": "never"}
    ]);
    assert_eq!(said.json()["results"][0]["untried"], never, "{said:?}");
}

#[test]
fn a_walk_without_any_crash_point_is_vacuous() {
    let folder = Folder::new("no-crash-points");
    folder.write("own.ron", brief(""));
    for (more, code) in [
        (&["--only", "9:1:under"][..], 15),
        (&["--only", "1:7:under:900:under"], 15),
        (&["--every", "100000"], 15),
        (&["--only", "1:7:under", "--every", "10"], 0),
    ] {
        assert_eq!(
            folder.squall(&[&["crashpoints", "own.ron", "--seed", "1"], more].concat()).code,
            code,
            "{more:?}"
        );
    }
}

#[test]
fn more_runs_than_a_campaign_can_list_are_refused() {
    let said =
        Folder::new("too-many-runs").squall(&["run", "--seeds", "10000000", "--time-limit", "1s"]);
    assert!(said.code == 2 && said.only_line().contains("expected at most 100000000"), "{said:?}");
}

#[test]
fn junit_has_a_case_for_each_scenario() {
    let folder = Folder::new("junit");
    folder.write("sound.ron", brief(""));
    folder.write("a&b.ron", brief("expect: Stalls"));
    assert_eq!(
        folder.squall(&["run", "sound.ron", "a&b.ron", "--seed", "1", "--junit", "out.xml"]).code,
        11
    );
    let xml = folder.read("out.xml");
    for part in [
        r#"tests="2" failures="1""#,
        r#"name="a&amp;b""#,
        r#"<failure message="liveness""#,
        "again: squall replay",
    ] {
        assert!(xml.contains(part), "{part}: {xml}");
    }
}
