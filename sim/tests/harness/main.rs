//! The test target of a user, as a user meets it. This program starts itself as that target, in a
//! folder of its own.

mod any_protocol;
mod applications;
mod drawing;
mod impossible;
mod jobs;
mod maps;
mod protocols;
mod raw_node;
mod systems;
mod verdicts;

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use libtest_mimic::{Arguments, Trial};

use self::systems::mistake;

const SYSTEM: &str = "SQUALL_TEST_SYSTEM";

/// A user's package, with the scenario `brief`.
struct Package(PathBuf);

impl Package {
    fn new(name: &str, fields: &str) -> Self {
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("harness").join(name);
        drop(std::fs::remove_dir_all(&folder));
        std::fs::create_dir_all(folder.join("scenarios")).expect("a folder");
        let package = Self(folder);
        package.scenario(fields);
        package
    }

    fn scenario(&self, fields: &str) {
        self.write(&format!("Scenario(\n{fields}\n nodes: 3, safety: \"400ms\", clients: [Kv()])"));
    }

    fn write(&self, scenario: &str) {
        std::fs::write(self.0.join("scenarios/brief.ron"), scenario).expect("a file");
    }

    /// The command that starts the target.
    fn command(&self, (system, mistake): (&str, &str), arguments: &str) -> Command {
        let mut command = Command::new(std::env::current_exe().expect("this program"));
        command
            .args(arguments.split_whitespace())
            .current_dir(&self.0)
            .env(SYSTEM, system)
            .env(systems::MISTAKE, mistake);
        // Only the shortest runs try their records with other seeds.
        command.env("BUG", mistake).env("SQUALL_RETRY", if system == "lone" { "1" } else { "0" });
        // The failures of this one need not become minimal, which would take long.
        command.envs((system == "store").then_some(("SQUALL_SHRINK", "1")));
        command.env("SQUALL_SEED", "1").env("SQUALL_SEEDS", "2").env_remove("CI");
        command
    }

    #[track_caller]
    fn run(&self, system: (&str, &str), arguments: &str, code: i32) -> String {
        finish(&mut self.command(system, arguments), code)
    }

    fn record(&self) -> String {
        let files =
            Vec::from_iter(std::fs::read_dir(self.0.join("seeds")).expect("a record").flatten());
        assert_eq!(files.len(), 1);
        format!("seeds/{}", files[0].file_name().display())
    }
}

/// Runs a command, checks its exit code, and returns all its output.
#[track_caller]
fn finish(command: &mut Command, code: i32) -> String {
    let output = command.output().expect("it starts");
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(code), "{said}");
    said
}

#[track_caller]
fn has(said: &str, parts: &[&str]) {
    for part in parts {
        assert!(said.contains(part), "found no {part:?} in:\n{said}");
    }
}

const SOUND: (&str, &str) = ("plain", "");

fn a_failure_is_recorded_replayed_and_a_regression_test_from_then_on() {
    let (package, broken, fixed) =
        (Package::new("life", ""), ("invariant", "wrong"), ("invariant", ""));
    let said = package.run(broken, "", 101);
    let record = package.record();
    let again = format!("again: cargo test -p squall-sim --test harness -- squall replay {record}");
    has(
        &said,
        &["in Sum, `Add(3)` of client", "breaks the invariant \"a multiple of three\"", &again],
    );
    has(
        &package.run(broken, &format!("squall replay {record}"), 10),
        &["as recorded", "a multiple of three"],
    );
    has(&package.run(broken, "seeds", 101), &[&again]);
    has(&said, &["shrunk to: 1 node,", "begins `Add(3)`"]);
    package.run(broken, &format!("squall report {record} --branches 2"), 0);
    package.run(broken, &format!("squall scenario new short --from {record}"), 0);
    package.run(broken, "squall replay short.ron --seed 1", 10);
    // The fix changes the trace, which is no nondeterminism.
    assert!(!package.run(fixed, &format!("squall replay {record}"), 0).contains("recorded"));
    has(&package.run(fixed, "", 0), &["2 passed"]);
    has(
        &package.run(fixed, "--list --format terse", 0),
        &["brief: test", &format!("{record}: test")],
    );

    has(
        &package.run(("other", ""), &format!("squall replay {record}"), 2),
        &["of the system Sum, expected one of the system Other"],
    );
    has(
        &package.run(("other", ""), "", 0),
        &[
            "1 passed",
            "1 ignored",
            r#"of "Sum" and this target tests "Other""#,
            r#"`system: "Other"`"#,
        ],
    );
    has(
        &package.run(("other", ""), "--list --format terse --ignored", 0),
        &[&format!("{record}: test")],
    );
    let refused = squall_sim::seeds::record::Record::read(&package.0.join(&record))
        .expect_err("it is not of the key-value store");
    has(&refused.to_string(), &["of the system Sum, expected one of Squall's key-value store"]);

    let text = std::fs::read_to_string(package.0.join(&record)).expect("a record");
    std::fs::write(package.0.join(&record), text.replacen("Put(\"Add(", "Put(\"Plus(", 1))
        .expect("a file");
    has(&package.run(fixed, "seeds", 101), &["`op` \"Plus(", "expected a command of Sum"]);
}

fn a_drawn_seed_is_printed_and_repeats_the_tests() {
    let package = Package::new("drawn", "");
    let mut command = package.command(("invariant", "wrong"), "brief --exact");
    let said = finish(
        command.env_remove("SQUALL_SEED").env("SQUALL_SEEDS", "50").env("SQUALL_SHRINK", "0"),
        101,
    );
    let seed = said
        .split_once("SQUALL_SEED=")
        .and_then(|(_, rest)| rest.split_once(" repeats them"))
        .expect("a seed")
        .0;
    has(
        &finish(command.env("SQUALL_SEED", seed), 101),
        &[&format!("recorded in {}", package.record())],
    );
}

fn an_open_record_postpones_its_cause_and_no_other() {
    let (package, broken) = (Package::new("postponed", ""), ("invariant", "wrong"));
    finish(package.command(broken, "").env("SQUALL_SHRINK", "0"), 101);
    let path = package.0.join(package.record());
    let text = std::fs::read_to_string(&path).expect("a record");
    std::fs::write(&path, text.replace("status: New", "status: Open(\"later\")")).expect("a file");
    has(
        &package.run(broken, "", 0),
        &["1 passed; 0 failed; 1 ignored", "brief is skipped, because it fails with the cause"],
    );
    has(&package.run(broken, "--list --format terse --ignored", 0), &["brief: test"]);

    // With this scenario, the same build fails in another way.
    package.scenario(r#"never: ["read_confirmed_by_round"], operations: (Add: 0, Get: 1),"#);
    has(
        &finish(package.command(broken, "").env("SQUALL_SHRINK", "0"), 101),
        &["1 passed; 1 failed; 0 ignored"],
    );
}

fn a_model_judges_the_answers() {
    has(
        &Package::new("model", "").run(("model", "wrong"), "", 101),
        &["linearizability", "`Add(3)`", "but the model answers"],
    );
}

fn a_sound_state_machine_passes_under_faults() {
    let package = Package::new("sound", "");
    package.run(
        SOUND,
        "squall run impatient-clients snapshots/any snapshots/none evicted-sessions --seed 1",
        0,
    );
    has(&package.run(("bytes", ""), "", 0), &["single-node", "2 passed"]);
    package.run(SOUND, "squall hunt --runs 8 --seed 1", 0);
    has(
        &package.run(SOUND, "squall crashpoints scenarios/brief.ron --seed 1 --every 25", 0),
        &["all well"],
    );
    has(
        &package.run(SOUND, "squall diff scenarios/brief.ron@1 scenarios/brief.ron@2", 1),
        &["the first difference"],
    );
    has(&package.run(SOUND, "squall --nocapture", 0), &["1 filtered out"]);
}

fn mistakes_in_the_code_are_named_as_the_users() {
    let package = Package::new("mistakes", "");
    let fails = |mistake| package.run(("plain", mistake), "brief --exact", 101);
    has(
        &fails("panic"),
        &[
            "brief seed 1",
            "Sum panics in `apply`: three is too much at sim/tests/harness/systems.rs",
        ],
    );

    let hunted = package.run(
        ("plain", "panic"),
        "squall hunt --runs 2 --seed 1 --shrink 0 --out new --json",
        12,
    );
    has(&hunted, &["panic: at sim/tests/harness/systems.rs:"]);
    for mistake in ["clock", "map"] {
        has(
            &fails(mistake),
            &["brief seed 1: nondeterminism", "look at Sum: it must use no clock", "applies"],
        );
    }

    has(
        &package.run(("plain", "unsaved"), "squall run snapshots/any --seed 1 --shrink 0", 10),
        &["look at Sum", "#[serde(skip)]"],
    );
    has(
        &package.run(("misspelt", ""), "", 2),
        &["found `without(\"Rest\")`, expected one of Add, Reset, Get"],
    );
}

fn an_endless_loop_is_named_as_the_users() {
    has(
        &Package::new("loop", "").run(("plain", "loop"), "", 101),
        &["brief seed 1", "Sum hangs in `apply`"],
    );
}

fn scenario_files_give_weights_and_demand_marks() {
    let package = Package::new("weights", "operations: (Reset: 1, Get: 1, Add: 0),");
    // No command meets the mistake.
    package.run(("plain", "panic"), "", 0);

    // It runs a thousand times, and an exact end gets bare nodes, which are quick.
    package.write(
        r#"Scenario(nodes: 1, safety: "400ms", clients: [Kv(count: 1)], expect: Progresses, sometimes: ["large", "huge"])"#,
    );

    let said = package.run(SOUND, "squall run", 15);
    has(&said, &["brief is vacuous: huge never happened"]);
    for (fields, expected) in [
        (
            "operations: (Ad: 1),",
            "2:14: found `Ad`, expected one of the operations Add, Reset, Get; did you mean \
             \"Add\"?",
        ),
        ("operations: (Add: -1),", "2:19: found `-1`, expected a weight from 0 to"),
        ("operations: (Add: 1, Add: 2),", "2:22: found `Add`, expected each operation once"),
        ("operations: (Add: 0),", "2:13: found `(`, expected weights such as (Add: 3)"),
        ("operations: 7,", "2:13: found `7`, expected weights"),
        (
            "sometimes: [\"larg\"],",
            "2:13: found `\"larg\"`, expected a mark of the engine, or one of large, huge",
        ),
        ("operations: (Add: 1), nods: 3,", "2:23: found unknown field `nods`"),
    ] {
        package.scenario(fields);
        has(&package.run(SOUND, "squall run", 2), &[expected]);
        has(
            &package.run(SOUND, "squall scenario lint scenarios", 2),
            &[expected.split_once(": ").expect("a place").1],
        );
    }
}

const LONE: (&str, &str) = ("lone", "");

const CRASHES: &str =
    r#"faults: [(when: At("100ms"), every: "120ms", lasts: "30ms", what: PowerLoss(Leader))],"#;

fn a_protocol_that_loses_a_write_is_recorded_and_passes_once_it_is_fixed() {
    let package = Package::new(
        "protocol",
        &format!(r#"{CRASHES} sometimes: ["recovered", "leader_power_lost"],"#),
    );
    has(
        &package.run(("lone", "memory"), "squall run --seed 1 --shrink 0", 10),
        &["linearizability is violated", "check history: "],
    );

    let replay = format!("squall replay {}", package.record());
    has(
        &package.run(
            ("lone", "memory"),
            &format!("squall shrink {} --out short.ron", package.record()),
            0,
        ),
        &["1 fault, 2 operations"],
    );

    let said = package.run(
        ("lone", "memory"),
        &format!("{replay} --kind Ping --kind node --state-at 90ms"),
        10,
    );
    has(
        &said,
        &[
            "as recorded",
            "n1 -> n2 Ping(",
            "n1 is leader of epoch 1",
            "n1 is Lone { store: Store({",
        ],
    );

    package.run(LONE, &replay, 0);
    has(&package.run(SOUND, &replay, 2), &["of the system Lone, expected one of the system Sum"]);
    package.run(LONE, "squall run --seeds 20", 0);
    package.write(r#"Scenario(nodes: 3, safety: "100ms", clients: [Kv(count: 1)], sometimes: ["unheard_of"])"#);
    has(&package.run(LONE, "squall run", 15), &["unheard_of never happened"]);
}

fn a_protocol_that_cannot_be_cloned_meets_all_commands_and_faults_of_its_journal() {
    let package = Package::new("commands", CRASHES);
    has(
        &package.run(LONE, "squall crashpoints scenarios/brief.ron --seed 1 --every 9", 0),
        &["all well"],
    );
    package.run(LONE, "squall hunt --runs 8 --seed 1", 0);
    has(
        &package.run(LONE, "squall diff scenarios/brief.ron@1 scenarios/brief.ron@2", 1),
        &["the first difference"],
    );
    has(&package.run(LONE, "squall run --arena madsim", 2), &["possible values: world"]);
    package.scenario(
        r#"network: (duplicate_ppm: 200_000), sometimes: ["halted_node_came_back"],
        faults: [
            (when: Between("1ms", "99ms"), every: "150ms", lasts: "20ms", what: DiskErrors(who: Node(1))),
            (when: Between("1ms", "99ms"), every: "150ms", lasts: "20ms", what: FullDisk(who: Node(1), free: (0, 99))),
            (when: Between("1ms", "99ms"), every: ("1ms", "90ms"), lasts: "1ms", what: PowerLoss(Node(1))),
        ],"#,
    );
    package.run(LONE, "squall run --seeds 100", 0);
}

fn faults_that_a_protocol_cannot_meet_are_counted() {
    let faults = r#"faults: [(when: At("99ms"), what: Pause(Any)), (when: At("99ms"), what: WipeDisk(Node(1)))],"#;
    let package = Package::new(
        "cannot",
        &format!("network: (loss_ppm: 1_000_000), engine: (lease_reads: true), {faults}"),
    );
    let said = package.run(LONE, "squall run --seeds 2 --strict", 0);
    has(
        &said,
        &[
            "brief asked for what Lone cannot do: lease_reads 2, loss 2, pause 2, wipe_disk 2",
            "4 checkers ran",
        ],
    );
}

fn mistakes_in_a_protocol_are_named() {
    let package = Package::new("protocol-mistakes", "");
    for (mistake, code, expected) in [
        (
            "panic",
            12,
            "Lone panics in `request`: node 1 sends to itself, expected another node at \
             sim/tests/harness/",
        ),
        ("clock", 13, "look at Lone: it must use no clock"),
        ("silent", 11, "check settling: 12s after the faults have ended, "),
        ("refuses", 11, "no write that began after the healing is answered"),
        ("lost", 12, "names node 9, expected one of [1] at sim/tests/harness/"),
        ("pinged", 10, "was pinged twice"),
    ] {
        has(&package.run(("lone", mistake), "squall run --seed 1", code), &[expected]);
    }

    has(
        &Package::new("no-leader", CRASHES).run(("lone", "modest"), "", 101),
        &["expected a call of `io.leads`"],
    );
    has(&package.run(("lone", "loop"), "squall run --seed 1", 16), &["Lone hangs in `request`"]);
}

fn a_rate_shrinks_to_a_single_message_and_a_hunt_excuses_its_open_record() {
    let (package, echo) =
        (Package::new("echo", "network: (duplicate_ppm: 900_000),"), ("lone", "echo"));
    has(&package.run(echo, "squall run --seed 1", 10), &["fails: an echo"]);
    let (path, hunt) = (
        package.0.join(package.record()),
        "squall hunt --runs 8 --seed 1 --shrink 0 --out new --known seeds",
    );
    let text = std::fs::read_to_string(&path).expect("a record");
    assert!(text.contains("fate: Twice(") && !text.contains("duplicate_ppm"), "{text}");
    package.run(echo, hunt, 10);
    // An older build may have had other words for the same failure.
    let text = text.replace("an echo", "no leader");
    std::fs::write(&path, text.replace("status: New", "status: Open(\"theirs\")")).expect("a file");
    has(&package.run(echo, hunt, 0), &["an echo", "recorded in seeds/"]);
    package.run(("lone", "pinged"), &format!("{hunt}/missing"), 2);
}

fn a_known_stale_read_hides_no_other_one() {
    let (package, forgets) = (Package::new("stale", CRASHES), ("lone", "memory and k5"));
    let hunt = "squall hunt --runs 1 --seed 1 --shrink 0";
    has(&package.run(forgets, hunt, 10), &["a restarted leader gives a wrong answer to a read"]);
    let path = package.0.join(package.record());
    let text = std::fs::read_to_string(&path).expect("a record");
    std::fs::write(&path, text.replace("status: New", "status: Open(\"theirs\")")).expect("a file");

    let hunt = format!("{hunt} --known seeds --out new");
    has(
        &package.run(forgets, &hunt, 0),
        &["known from seeds/", "1 of 1 run ended at a known cause"],
    );
    package.run(
        forgets,
        &hunt.replace("--known seeds", &format!("brief --known {}", package.record())),
        0,
    );

    // The second mistake needs more keys, and no crash.
    std::fs::write(
        package.0.join("scenarios/brief.ron"),
        r#"Scenario(nodes: 3, safety: "1s", clients: [Kv(keys: 5)])"#,
    )
    .expect("a file");
    has(&package.run(forgets, &hunt, 10), &["the leader gives a wrong answer to a read"]);
}

fn a_record_whose_trace_has_changed_goes_on_guarding() {
    let (package, shifted) = (Package::new("shifted", ""), ("lone", "shifted"));
    package.run(("lone", "unlucky"), "squall hunt --runs 40 --seed 1 --jobs 1 --failures 1", 10);
    let record = package.record();
    package.run(shifted, &format!("squall replay {record}"), 0);
    let said = package.run(shifted, &record, 101);
    has(&said, &["its trace has changed, so its plan was tried with", "bad luck"]);
    let again = said
        .lines()
        .find_map(|line| line.strip_prefix("  again: ")?.split_once(" -- "))
        .expect("a command");
    package.run(shifted, again.1, 10);
    has(&package.run(LONE, &record, 0), &["other seeds; the failure has not come back"]);
    let text = std::fs::read_to_string(package.0.join(&record)).expect("a record");
    std::fs::write(package.0.join(&record), text.replace("status: New", "status: Open(\"later\")"))
        .expect("a file");
    has(&package.run(shifted, &record, 0), &["so it is still open"]);
}

fn a_raft_with_drawn_ids_passes_and_gets_orders() {
    let faults = r#"faults: [(when: At("350ms"), what: Change(without: Follower))], sometimes: ["members_changed"],"#;
    let package = Package::new("raft", faults);
    package.run(("raft", ""), "squall run --strict", 0);
    let runs = squall_effort::pick(8, 60);
    let hunt = format!(
        "squall hunt stray-messages quiet-healing members/any disks/lost-promises --runs {runs} \
         --seed 1"
    );
    package.run(("raft", ""), &hunt, 0);
}

fn a_removed_node_of_a_raft_returns_empty() {
    let package = Package::new("raft-rejoins", "");
    let faults = r#"faults: [(when: At("600ms"), lasts: "10ms", what: Renew(Any))], sometimes: ["member_renewed"]"#;
    package
        .write(&format!(r#"Scenario(nodes: 3, safety: "2s", clients: [Kv(count: 1)], {faults})"#));
    package.run(("raft", ""), "squall run --strict --seeds 20", 0);
    let trace = package.run(("raft", ""), "squall replay brief --seed 1 --trace", 0);
    let (_, after) = trace.split_once("is replaced by an empty one").expect("a new disk");
    has(after, &["recovered term 0, log up to 0.0", "has the voters [1, 2, 3]"]);
}

fn a_healthy_quorum_of_a_raft_must_serve_beside_a_lasting_fault() {
    let package = Package::new("raft-outage", "");
    let faults = r#"faults: [(when: At("1s"), what: Cut(Isolate(Leader)))]"#;
    package
        .write(&format!(r#"Scenario(nodes: 3, safety: "7s", clients: [Kv(count: 1)], {faults})"#));
    package.run(("raft", ""), "squall run", 0);
    has(
        &package.run(("raft", "trusting"), "squall run --shrink 0", 11),
        &["check outages: there is no leader, though a quorum"],
    );
}

fn mistakes_in_a_raft_are_named() {
    let package = Package::new(
        "raft-mistakes",
        r#"faults: [(when: At("1ms"), what: QuietHealing(NoWrites))],"#,
    );
    for (mistake, code, expected) in [
        ("unannounced", 10, "expected `recovered` as its first report"),
        ("unelected", 10, "with the votes of the nodes [], expected a quorum"),
        ("hasty", 10, "which the nodes [] have stored, expected a quorum"),
        ("skips", 10, "are in different states after applying index"),
        ("lazy", 11, "node 1 has committed up to index"),
    ] {
        has(
            &package.run(("raft", mistake), "squall hunt --runs 16 --seed 1 --shrink 0", code),
            &[expected],
        );
    }
}

fn encoded(value: &impl serde::Serialize) -> Vec<u8> {
    let mut bytes = Vec::new();
    ciborium::into_writer(value, &mut bytes).expect("a plain value");
    bytes
}

fn decoded<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> T {
    ciborium::from_reader(bytes).expect("the bytes that were written")
}

macro_rules! trials {
    ($($test:path),* $(,)?) => {
        vec![$(Trial::test(stringify!($test), || {
            $test();
            Ok(())
        })),*]
    };
}

fn main() -> ExitCode {
    if let Ok(system) = std::env::var(SYSTEM) {
        return systems::main(&system);
    }
    let trials = trials![
        a_failure_is_recorded_replayed_and_a_regression_test_from_then_on,
        a_drawn_seed_is_printed_and_repeats_the_tests,
        an_open_record_postpones_its_cause_and_no_other,
        a_model_judges_the_answers,
        applications::the_queue_of_the_guide_passes_and_shows_its_own_things,
        applications::a_rule_across_members_finds_a_deposed_worker,
        applications::the_record_of_an_async_client_shrinks,
        applications::service_code_must_keep_the_promises_of_apply,
        applications::two_versions_meet,
        applications::a_record_with_a_renamed_field_of_an_answer_is_refused,
        applications::a_check_need_not_know_an_operation_that_is_left_out,
        applications::terms_are_real_unless_bare_nodes_serve,
        applications::replicas_differ_in_a_field_that_no_answer_shows,
        applications::an_open_record_excuses_only_its_own_rule,
        drawing::most_receipts_are_valid_in_each_form,
        drawing::a_record_with_a_stale_receipt_shrinks_and_replays,
        drawing::types_that_serde_does_not_describe_are_drawn,
        drawing::plain_bugs_are_found,
        drawing::the_order_of_a_hash_map_counts_only_if_it_decides,
        maps::ordered_maps_keep_their_order_and_hashed_ones_repeat,
        a_sound_state_machine_passes_under_faults,
        mistakes_in_the_code_are_named_as_the_users,
        an_endless_loop_is_named_as_the_users,
        scenario_files_give_weights_and_demand_marks,
        a_protocol_that_loses_a_write_is_recorded_and_passes_once_it_is_fixed,
        a_protocol_that_cannot_be_cloned_meets_all_commands_and_faults_of_its_journal,
        faults_that_a_protocol_cannot_meet_are_counted,
        mistakes_in_a_protocol_are_named,
        a_rate_shrinks_to_a_single_message_and_a_hunt_excuses_its_open_record,
        a_known_stale_read_hides_no_other_one,
        a_record_whose_trace_has_changed_goes_on_guarding,
        any_protocol::a_gossip_map_passes_and_its_bugs_break_its_own_rules,
        any_protocol::misspelt_names_of_a_protocol_are_refused_at_their_place,
        any_protocol::a_protocol_is_judged_by_its_own_model_and_rules,
        any_protocol::the_guide_for_protocols_shows_code_that_runs,
        a_raft_with_drawn_ids_passes_and_gets_orders,
        a_removed_node_of_a_raft_returns_empty,
        a_healthy_quorum_of_a_raft_must_serve_beside_a_lasting_fault,
        mistakes_in_a_raft_are_named,
        verdicts::each_impossible_demand_fails_or_is_named,
        verdicts::tests_warn_of_an_unjudged_demand_and_fail_if_they_are_strict,
        verdicts::a_campaign_without_an_answer_or_with_a_useless_client_is_vacuous,
        verdicts::a_full_volume_excuses_only_the_snapshots_of_its_own_node,
        verdicts::only_an_unfinished_upgrade_excuses_refused_commands,
        verdicts::the_healing_finishes_an_upgrade,
    ];

    // Two tests mostly wait for a limit. This runner does not read the variable that lets others
    // run meanwhile.
    let mut arguments = Arguments::from_args();
    arguments.test_threads =
        arguments.test_threads.or_else(|| std::env::var("RUST_TEST_THREADS").ok()?.parse().ok());
    libtest_mimic::run(&arguments, trials).exit_code()
}
