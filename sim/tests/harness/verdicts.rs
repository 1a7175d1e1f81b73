//! No kind of system passes a demand that it cannot meet, or a campaign that has judged nothing.
//!
//! Not here: programs, which meet the same demands in `cli/programs`.

use squall_core::system::SystemKind;

use crate::impossible::{DEMANDS, scenario};
use crate::{LONE, Package, SOUND, finish, has};

pub fn each_impossible_demand_fails_or_is_named() {
    let deploy = r#"(when: At("0s"), what: Deploy()),"#;
    for (system, kind) in ["app-bare", "app-total", "raft", "lone"].into_iter().zip(SystemKind::ALL)
    {
        let first_fault = if kind == SystemKind::Handles { deploy } else { "" };
        let package = Package::new(&format!("impossible-{system}"), "");
        for (demand, fault, code) in DEMANDS {
            package.write(&scenario(demand, &format!("{first_fault}{fault}")));
            let is_unjudged = demand.contains("ServesWithin") && !kind.row().judges_serves_within;
            let said = package.run(
                (system, ""),
                "squall run --seed 1 --shrink 0 --strict",
                if is_unjudged { 15 } else { code },
            );
            assert_eq!(
                said.contains("brief not judged: ServesWithin"),
                is_unjudged,
                "{system}: {said}"
            );
        }
    }
}

pub fn tests_warn_of_an_unjudged_demand_and_fail_if_they_are_strict() {
    let package = Package::new("unjudged", r#"never: ["snapshot_taken"],"#);
    has(&package.run(LONE, "", 0), &["brief not judged: never snapshot_taken", "judged: answers"]);
    finish(package.command(LONE, "").env("SQUALL_STRICT", "1"), 101);
}

pub fn a_campaign_without_an_answer_or_with_a_useless_client_is_vacuous() {
    let package =
        Package::new("vacuous", r#"faults: [(when: At("1ms"), what: QuietHealing(NoRequests))],"#);
    for (command, code) in [("", 101), ("squall run", 15), ("squall hunt --runs 2", 15)] {
        has(
            &package.run(("lone", "refuses"), command, code),
            &["brief is vacuous: no client got an answer"],
        );
    }

    package.scenario("");
    has(&package.run(("app-useless", ""), "", 101), &[r#"the client "Audit" failed each time"#]);
    has(
        &package.run(("app-unwritable", ""), "", 101),
        &["the writes of the service failed each time"],
    );
    has(
        &package.run(("app-task", ""), "", 0),
        &[
            "client_error (task Sweep) 2",
            r#"not judged: the client "Wait" after"#,
            r#"the rule "swept""#,
        ],
    );
    package.scenario("operations: (Add: 1),");
    package.run(SOUND, "", 0);
}

pub fn the_healing_finishes_an_upgrade() {
    let package = Package::new("late-upgrade", "");
    package.write(&scenario(
        r#"sometimes: ["upgrade_completed"]"#,
        r#"(when: At("0s"), what: Deploy()), (when: At("2990ms"), what: Upgrade(Any))"#,
    ));
    let said = package.run(("app-upgrade", ""), "squall run --seed 1", 0);
    assert!(said.contains("upgrade_completed ") && !said.contains("upgrade_completed 0"), "{said}");
}

pub fn a_full_volume_excuses_only_the_snapshots_of_its_own_node() {
    let package = Package::new("spoilt-volume", "");
    for (full, code, words) in [("All", 0, "spoilt_volume 1"), ("Node(2)", 12, "takes no snapshot")]
    {
        let fault = format!(r#"(when: At("1ms"), what: Defect(who: {full}, kind: FullVolume))"#);
        package.write(&scenario(
            "engine: (snapshot_entries: 20)",
            &format!(r#"(when: At("0s"), what: Deploy()), {fault}"#),
        ));
        has(
            &package.run(("app-database", "unsaved"), "squall run --seed 1 --shrink 0", code),
            &[words],
        );
    }
}

pub fn only_an_unfinished_upgrade_excuses_refused_commands() {
    let package = Package::new("refused-commands", "");
    for (stays_down, code, words) in
        [(true, 15, "unfinished_upgrade 1"), (false, 11, "no write that began after the healing")]
    {
        let kill = format!(r#"(when: At("2s"), permanent: {stays_down}, what: Kill(Node(3)))"#);
        let faults = format!(
            r#"(when: At("0s"), what: Deploy()), {kill}, (when: At("2500ms"), what: Upgrade(All))"#
        );
        package.write(&scenario("expect: Pass", &faults));
        has(
            &package.run(("app-database", "unreadable"), "squall run --seed 1 --shrink 0", code),
            &[words],
        );
    }
}
