//! System files, and nodes that speak Maelstrom's protocol. `ci/programs/run` has a whole Raft.

use super::{expect, with};

const CLIENT: &str = r#"client: "./counter ask {host}", model: "counter""#;

#[test]
fn a_mistake_in_a_system_file_gets_its_place_and_the_choices() {
    let Some(folder) = with("counter", "system-mistakes") else { return };
    for (field, words) in [
        (r#"modle: "kv""#, "s.ron:2:1: "),
        (r#"model: "kvv""#, "did you mean \"kv\"?"),
        ("model: Kv", "expected a string in quotes"),
        ("nodes: 12", "s.ron:2:8: "),
        ("nodes: [1, 2]", "expected one"),
        (r#"client: ["./counter", "./missing"]"#, "s.ron:2:23: "),
        (r#"write: {"a": "{adress}"}"#, "did you mean \"address\"?"),
        (r#"needs: {"/usr/no": "thing"}"#, "sudo apt-get install thing"),
        (r#"build: "exit 3""#, "a command that fails"),
        (r#"set_up: "sh -c 'echo why; exit 3'""#, "of n1, exits with code 3\n  it printed: why"),
    ] {
        folder
            .write("s.ron", format!("\u{feff}System(node: \"./counter serve well\",\r\n{field})"));
        expect(&folder, "run --system s.ron", 2, words);
    }
}

#[test]
fn a_system_is_built_set_up_and_warm_before_its_faults() {
    let Some(folder) = with("counter", "system-runs") else { return };
    let fields = r#"build: "cp counter {out}/built", file: "built", nodes: 1,
        write: {"delay": "{id}"}, set_up: "sh -c 'ln -s built server && cp delay seconds'",
        node: "sh -c 'sleep $(cat seconds) && exec ./server serve well'""#;
    folder.write("s.ron", format!("System({fields}, {CLIENT})"));
    let run = "run programs/short --seeds 8 --once --system s.ron";
    expect(&folder, run, 0, "runs that worked before their faults");

    let replay = "replay programs/crashes --seed 1 --trace --system s.ron --warm-up false";
    let said = expect(&folder, &format!("{replay} --time-scale-percent 50"), 0, "1 node, 2s");
    assert!(!said.err.contains("building"), "{said:?}");
    assert!((1..20).any(|seed| {
        let replay = format!("replay programs/short --seed {seed} --trace --system s.ron");
        expect(&folder, &replay, 0, "pass").out.contains("pause client")
    }));
}

#[test]
fn each_node_must_answer_again_unless_only_leaders_do() {
    let Some(folder) = with("counter", "system-nodes") else { return };
    let nodes = r#"["./counter serve well", "./counter serve stale-lock"]"#;
    let client = "./counter try {host}";
    folder.write("s.ron", format!(r#"System(node: {nodes}, client: "{client}")"#));
    let fault = r#"(when: At("2s"), lasts: "10ms", what: Kill(All))"#;
    folder.write(
        "k.ron",
        format!(r#"Scenario(nodes: 2, safety: "3s", clients: [Kv(count: 2)], faults: [{fault}])"#),
    );
    let run = "run k.ron --seed 1 --once --shrink 0 --system s.ron";
    expect(&folder, run, 11, "n2 has not answered again");
    expect(&folder, &format!("{run} --only-leaders-answer true"), 0, "pass");
}

#[test]
fn an_upgrade_replaces_the_older_command() {
    let Some(folder) = with("misfit", "system-upgrades") else { return };
    folder.write(
        "s.ron",
        r#"System(older_node: "./misfit print old {id}", node: "./misfit print new {id}")"#,
    );
    let trace =
        expect(&folder, "replay programs/upgrade --seed 1 --trace --system s.ron", 0, "pass").out;
    let places = ["n1 prints: old", "n3 prints: old", "n1 prints: new", "n3 prints: new"]
        .map(|it| trace.find(it));
    assert!(places[0].min(places[1]).is_some() && places[1..].is_sorted(), "{places:?}");
}

#[test]
fn a_node_of_maelstrom_is_judged_and_its_mistakes_are_named() {
    let Some(folder) = with("maelstrom", "maelstrom") else { return };
    for (options, code, words) in [
        ("echo --node ./maelstrom", 0, "signs of progress"),
        ("lin-kv --node ./maelstrom --nodes 1", 0, "judged: answers"),
        ("lin-kv --node ./maelstrom --nodes 1 --crashes true", 10, "linearizability"),
        ("lin-kv --node ./maelstrom", 10, "linearizability"),
        ("echo --node './maelstrom wrong'", 10, "expected that to \"echo\""),
        ("echo --node 'echo hello'", 2, "a log belongs on standard error"),
        ("echo --node 'sleep 99'", 15, "the set-up does not work"),
        ("broadcast --node ./maelstrom", 2, "'broadcast'"),
    ] {
        let line = format!("run programs/crashes --seed 1 --once --shrink 0 --maelstrom {options}");
        expect(&folder, &line, code, words);
    }
    expect(
        &folder,
        "replay calm.ron --trace --maelstrom echo --node ./maelstrom",
        0,
        "echo_ok echo=",
    );
}
