//! Scenario files with admin requests, and the reports about them.

use crate::support::{Folder, Said};

/// Runs a command on a scenario with these fields.
fn squall(test: &str, fields: &str, command: &[&str], options: &[&str]) -> Said {
    let folder = Folder::new(test);
    folder.write("story.ron", format!("// A short story.\nScenario(clients: [Kv()],\n{fields})"));
    folder.squall(&[command, &["story.ron"], options].concat())
}

#[test]
fn a_change_names_several_nodes_or_all_the_others() {
    let fields = r#"nodes: 5, safety: "4s", faults: [
        (when: At("1s"), what: Change(without: [Node(4), Node(5)])),
        (when: At("2s"), what: Change(voter: All)),
        (when: At("3s"), what: Change(voter: All, learner: [Node(1), Node(2)]))]"#;
    let said = squall("several-nodes", fields, &["replay"], &["--seed", "1", "--trace"]);
    assert_eq!(said.code, 0, "{}", said.err);

    let orders: Vec<&str> =
        said.out.lines().filter(|line| line.contains("change the members")).collect();
    for wanted in ["n4 leaves, n5 leaves", "n1 votes, n2 votes, n3 votes, n4 votes, n5 votes"] {
        assert!(orders.iter().any(|order| order.contains(wanted)), "{wanted}: {orders:#?}");
    }

    let said = squall("several-nodes", fields, &["run"], &["--seed", "1", "--strict", "--json"]);
    assert_eq!(
        (said.code, &said.json()["results"][0]["faults"]["change"]),
        (0, &3.into()),
        "{said:?}"
    );
}

#[test]
fn a_list_hits_another_node_with_each_target() {
    let fields = r#"nodes: 3, safety: "2s", faults: [(when: At("1s"), what: Kill([Any, Follower, Leader]))]"#;
    for seed in ["1", "2", "3"] {
        let said = squall(
            "whole-list",
            fields,
            &["replay"],
            &["--seed", seed, "--trace", "--until", "1500ms"],
        );
        assert_eq!(
            said.out.lines().filter(|line| line.contains("killed")).count(),
            3,
            "{}",
            said.err
        );
    }
}

#[test]
fn an_error_in_a_list_or_behind_it_has_its_place() {
    for (what, place, expected) in [
        ("Kill([Node(1), Node(9)])", "Node(9", "a node from 1 to 3"),
        ("Kill([Node(1), All])", "All", "one node"),
        ("Kill([Node(1), 2])", "2]", "`Node(2)`"),
        ("Change(voter: [Node(1)], learner: [Node(2)], witout: Node(3))", "witout", "`without`"),
        ("Ask(who: Leader, order: Kill(Any))", "Kill", "HandOver, Members or Change"),
        ("ClockJump(who: All, by: \"-1h\")", "\"-1h", "clocks jump only forward"),
    ] {
        let line = format!(
            r#"nodes: 3, safety: "2s", sometimes: ["busy"], faults: [(when: At("1s"), what: {what})]"#
        );
        let said = squall("list-errors", &line, &["scenario", "lint"], &[]);
        let column =
            1 + line.find(place).unwrap() + if place == "Node(9" { "Node(".len() } else { 0 };
        assert!(
            said.code == 2
                && said.out.contains(&format!(":3:{column}: "))
                && said.out.contains(expected),
            "{said:?}"
        );
    }
}

#[test]
fn refused_orders_have_no_effect_unless_the_refusal_is_the_point() {
    let fields = r#"nodes: 3, safety: "3s", engine: (witnesses: 1), faults: [
        (when: At("1s"), what: HandOver(Node(3))),
        (when: At("1500ms"), what: Change(voter: Node(1), without: Node(1))),
        (when: At("2s"), what: Campaign(Follower)),
        (when: At("2500ms"), what: Ask(who: Follower, order: Change(learner: Node(1))))]"#;
    for arena in ["world", "madsim"] {
        let options = ["--seed", "1", "--strict", "--json", "--arena", arena];
        let said = squall("refused-orders", fields, &["run"], &options);
        let result = &said.json()["results"][0];
        let reasons: Vec<_> = result["untried"]
            .as_array()
            .unwrap()
            .iter()
            .map(|fault| fault["why"].as_str())
            .collect();
        assert_eq!(
            (said.code, reasons, &result["faults"]),
            (15, vec![Some("refused"); 4], &serde_json::json!({})),
            "{said:?}"
        );

        let said = squall(
            "refused-orders",
            &format!(r#"{fields}, sometimes: ["order_refused"]"#),
            &["run"],
            &options,
        );
        assert_eq!(said.code, 0, "{said:?}");
    }
}

#[test]
fn each_step_of_a_snapshot_is_a_trigger_in_both_arenas() {
    for arena in ["world", "madsim"] {
        let said = Folder::new("under-way").squall(&[
            "run",
            "snapshots/under-way",
            "--seeds",
            "3",
            "--strict",
            "--arena",
            arena,
        ]);
        assert_eq!(said.code, 0, "{said:?}");
    }
}

#[test]
fn a_node_that_went_back_before_snapshots_is_named_and_the_world_says_what_it_ignores() {
    let fields = r#"nodes: 3, safety: "5s", sometimes: ["log_purged"],
        engine: (older_nodes: 1, older_again: 3, snapshot_entries: 30),
        faults: [(when: At("1s"), lasts: "100ms", what: Kill(Node(1))), (when: At("2s"), until: "4s", what: Kill(Node(1)))]"#;
    for command in ["run", "replay"] {
        let said = squall("left-behind", fields, &[command], &["--seed", "1", "--arena", "madsim"]);
        assert!(
            said.code == 0 && said.err.contains("went back to an older release without snapshots"),
            "{said:?}"
        );
        let said = squall("left-behind", fields, &[command], &["--seed", "1"]);
        assert!(said.code == 0 && said.err.contains("world cannot do: older_again"), "{said:?}");
    }

    assert!(
        squall("left-behind", fields, &["scenario", "lint"], &[])
            .out
            .contains("cannot take a snapshot over")
    );
}

#[test]
fn an_excluded_mark_is_reported_with_its_moment() {
    for mark in ["leader_killed", "client_retried"] {
        let fields = format!(
            r#"nodes: 3, safety: "5s", never: ["{mark}"], faults: [(when: At("2s"), what: Kill(Leader))]"#
        );
        let said = squall(
            "excluded-mark",
            &fields.replace("what: Kill(Leader)", "what: Kill(All)"),
            &["run"],
            &["--seed", "1"],
        );
        let at =
            said.err.split("lists in `never`, at ").nth(1).unwrap_or_else(|| panic!("{said:?}"));
        let last =
            said.err.split("  beside another build").next().unwrap().lines().next_back().unwrap();
        assert!(
            said.code == 11 && (mark != "leader_killed" || at.starts_with("2.000s")),
            "{said:?}"
        );

        let (at, last) = (
            at.lines().next().unwrap(),
            last.split_whitespace().find(|word| word.ends_with('s')).unwrap(),
        );
        assert!(last <= at && at < "3", "{said:?}");
    }
}
