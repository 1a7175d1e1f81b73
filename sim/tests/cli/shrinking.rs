//! A failure becomes a short record, a story, a scenario and a page. Not here: pages in a browser
//! (`ci/pages`).

use crate::support::Folder;

/// Only the death of the leader breaks the promise of this scenario.
const NOISY: &str = r#"Scenario(nodes: 3, safety: "2s", clients: [Kv(count: 3)], never: ["leader_changed"], faults: [
    (when: At("500ms"), every: "200ms", lasts: "20ms", what: Pause(Follower)),
    (when: At("1s"), what: Kill(Leader)),
])"#;

fn recorded(test: &str, options: &[&str]) -> (Folder, String, String) {
    let folder = Folder::new(test);
    folder.write("noisy.ron", NOISY);
    let said = folder.squall(&[&["run", "noisy.ron", "--seed", "1", "--json"], options].concat());
    assert_eq!(said.code, 11, "{said:?}");
    (folder, said.json()["failures"][0]["seed_file"].as_str().unwrap().to_owned(), said.err)
}

#[test]
fn a_run_shrinks_its_failure_and_tells_the_same_story_everywhere() {
    let (folder, file, told) = recorded("shrunk", &["--report", "pages"]);
    let (text, story) = (folder.read(&file), folder.squall(&["replay", &file, "--story"]).out);
    assert!(text.lines().count() < 60 && !text.contains("Pause"), "{text}");
    assert!(
        (10..=30).contains(&story.lines().count()) && story.contains("Kill(Leader)"),
        "{story}"
    );
    assert!(
        story.lines().all(|line| text.contains(line) && told.contains(line)),
        "{story}\n{text}\n{told}"
    );
    assert_eq!(folder.squall(&["replay", &file, "--json"]).json()["same_hash"], true);
    folder.squall(&["run", "noisy.ron", "--seed", "1"]);
    assert_eq!((folder.list("pages").len(), folder.list("seeds").len()), (1, 1));
    assert_eq!(folder.squall(&["scenario", "new", "short", "--from", &file]).code, 0);
    assert_eq!(folder.squall(&["replay", "short.ron", "--seed", "1"]).code, 11);

    let chance =
        folder.squall(&["report", &file, "--branches", "16", "--json"]).json()["chance"].clone();
    let failed = Vec::from_iter(
        chance.as_array().unwrap().iter().map(|point| point["failed"].as_u64().unwrap()),
    );
    assert!(failed[0] < 14 && failed.last() == Some(&16), "{chance}");
}

#[test]
fn a_story_has_the_lost_write_and_the_late_message_in_words() {
    let folder = Folder::new("story-mishaps");
    let scenario = r#"Scenario(nodes: 3, safety: "2s", clients: [Kv(count: 1, value_bytes: 300, load: Closed(think: "0s"))], never: ["leader_changed"], faults: [
        (when: On(event: Append, who: Leader, after: "1s", plus: "200us"), what: PowerLoss(Met)),
        (when: At("900ms"), what: Message(from: All, to: All, kind: "request-vote", fate: Late("60ms"))),
    ])"#;
    folder.write("lost.ron", scenario);

    let story = folder.squall(&["replay", "lost.ron", "--seed", "1", "--story"]).out;
    for part in
        ["512 bytes (never durable)", "unsynced bytes; this hits wal-", "(sent 60ms ago)", "+295"]
    {
        assert!(story.contains(part), "found no {part:?} in\n{story}");
    }

    // The client begins each operation at the instant at which the one before ends.
    let steps = Vec::from_iter(
        story
            .lines()
            .filter_map(|line| Some((line.split_once(' ')?.0, line.split_once("     c1 ")?.1))),
    );
    let at_once = Vec::from_iter(steps.windows(2).filter(|pair| pair[0].0 == pair[1].0));
    assert!(
        !at_once.is_empty() && at_once.iter().all(|pair| pair[0].1.starts_with("is done")),
        "{story}"
    );

    let trace = folder
        .squall(&["replay", "lost.ron", "--seed", "1", "--kind", "client", "--until", "1s"])
        .out;
    assert!(
        trace.contains("\" put \"c1-") && !trace.contains("\\x") && !trace.contains("...."),
        "{trace}"
    );
}

#[test]
fn a_result_does_not_depend_on_jobs_and_loses_nothing() {
    let (folder, file, _) = recorded("shrink-jobs", &["--shrink", "0"]);
    let text = format!(
        "\u{feff}// mine\n{}",
        folder.read(&file).replace("status: New", "status: Open(\"why\")")
    )
    .replace('\n', "\r\n");
    folder.write(&file, &text);
    assert_eq!(folder.squall(&["shrink", &file, "--jobs", "1", "--out", "one.ron"]).code, 0);

    let json = folder.squall(&["shrink", &file, "--jobs", "5", "--json"]).json();
    assert_eq!(
        (&json["before"]["faults"], &json["after"]["faults"]),
        (&9.into(), &1.into()),
        "{json}"
    );
    assert_eq!(
        (folder.read(&file), folder.read(&format!("{file}.orig"))),
        (folder.read("one.ron"), text)
    );
    assert!(["// mine\n", "Open(\"why\")"].iter().all(|kept| folder.read(&file).contains(kept)));
}

#[test]
fn a_record_that_passes_or_is_nonsense_gets_a_sentence() {
    let (folder, file, _) = recorded("shrink-refused", &[]);
    let text = folder.read(&file);
    for (edited, expected) in [
        (text.replace("Kill(Leader)", "Kill(Follower)"), "found an edited plan that passes"),
        (text[..text.len() - 30].to_owned(), ", expected "),
        (
            text.replace("Kill(Leader)", "Message(from: All, to: All, kind: \"vot\", fate: Lost)"),
            "a kind of message",
        ),
        (
            text.replace("operations: [", "operations: [(key: 1, op: Get),"),
            "`at` in each operation",
        ),
    ] {
        folder.write("bad.ron", &edited);
        for command in ["shrink", "report"] {
            let said = folder.squall(&[command, "bad.ron"]);
            assert!(
                said.code == 2
                    && said.only_line().contains(expected)
                    && folder.read("bad.ron") == edited,
                "{said:?}"
            );
        }
    }

    folder.write(
        "odd.ron",
        text.replace("scenario: \"noisy\"", r#"scenario: "</title><b>\u{1b}\n""#),
    );
    assert!(!folder.squall(&["shrink", "odd.ron"]).err.contains('\u{1b}'));
    assert_eq!(folder.squall(&["report", "odd.ron", "--branches", "0"]).code, 0);
    assert!(!folder.read("odd.html").contains("<b>"));
}

#[test]
fn a_fault_hits_a_single_message() {
    let folder = Folder::new("single-message");
    for (fate, shown) in
        [("Lost", "(lost)"), ("Late(\"90ms\")", "(held back)"), ("Twice(\"90ms\")", ", copy)")]
    {
        let what = format!(
            "Message(from: Leader, to: Follower, kind: \"heartbeat\", skip: 1, fate: {fate})"
        );
        folder.write(
            "one.ron",
            crate::support::brief(&format!("faults: [(when: At(\"400ms\"), what: {what})],")),
        );
        let trace = folder.squall(&["replay", "one.ron", "--seed", "1", "--trace"]).out;
        let hit = Vec::from_iter(trace.lines().filter(|line| line.contains(shown)));
        assert!(hit.len() == 1 && hit[0].contains("heartbeat"), "{fate}: {hit:?}");
    }
}
