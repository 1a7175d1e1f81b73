//! Every command takes a scenario with handles.

use crate::support::Folder;

/// Only the death of the leader breaks the promise of this scenario.
const DEPLOYED: &str = r#"Scenario(nodes: 3, safety: "2500ms", clients: [Kv(count: 2, load: Closed(think: "200ms"))], never: ["leader_killed"], faults: [
    (when: At("0s"), what: Deploy()),
    (when: At("1500ms"), lasts: "20ms", what: Pause(Follower)),
    (when: At("2300ms"), what: Kill(Leader)),
])"#;

fn deployed(test: &str) -> Folder {
    let folder = Folder::new(test);
    folder.write("deployed.ron", DEPLOYED);
    folder
}

#[test]
fn a_failure_of_handles_is_shrunk_replayed_and_drawn() {
    let folder = deployed("handles-shrunk");
    let said = folder.squall(&["run", "deployed.ron", "--seed", "1", "--json"]);
    assert_eq!(said.code, 11, "{said:?}");
    let file = said.json()["failures"][0]["seed_file"].as_str().unwrap().to_owned();
    let text = folder.read(&file);
    assert!(text.contains("Deploy(") && !text.contains("Pause"), "{text}");
    assert_eq!(folder.squall(&["replay", &file, "--json"]).json()["same_hash"], true);
    let state = folder.squall(&["replay", &file, "--state-at", "2200ms"]).out;
    assert!(state.contains(": leader in term ") && state.contains("n4 is the outside"), "{state}");
    assert_eq!(folder.squall(&["report", &file, "--branches", "1"]).code, 0);
}

#[test]
fn only_the_seed_decides_a_run_of_handles() {
    let folder = deployed("handles-alike");
    let trace = |seed, arena| {
        folder.squall(&["replay", "deployed.ron", "--seed", seed, "--arena", arena, "--trace"]).out
    };
    let first = trace("1", "world");
    assert!(first.contains("n3 is member ") && first != trace("2", "world"));
    assert!(!cfg!(madsim) || first == trace("1", "madsim"));
}

#[test]
fn crash_points_of_handles_are_walked_without_copies() {
    let said = deployed("handles-crashed").squall(&[
        "crashpoints",
        "deployed.ron",
        "--seed",
        "1",
        "--only",
        "2:30:under:3:after",
        "--json",
    ]);
    assert_eq!((said.code, &said.json()["recovery_points"]), (0, &1.into()), "{said:?}");
}

/// Shrinking turns a lossy network into such faults, and its record must be readable.
#[test]
fn a_fault_names_a_packet_without_a_message() {
    let folder = Folder::new("handles-packet");
    let lost = r#"what: Message(from: All, to: All, kind: "data", fate: Lost)"#;
    folder.write("lost.ron", DEPLOYED.replace(r#"lasts: "20ms", what: Pause(Follower)"#, lost));
    let said = folder.squall(&["run", "lost.ron", "--seed", "1", "--shrink", "0", "--json"]);
    assert_eq!(
        folder.squall(&["replay", said.json()["failures"][0]["seed_file"].as_str().unwrap()]).code,
        11
    );
}
