//! Broken programs and set-ups, none of which may pass.

use super::impossible::{DEMANDS, scenario};
use super::{expect, with};

const PAIR: &str =
    "--node './register serve' --client './register ask' --model register --initial 0";

#[test]
fn a_set_up_that_does_not_work_ends_at_its_smoke_run() {
    let Some(folder) = with("register", "set-ups") else { return };
    let cases = [
        ("--node './register idle' --client './register ask silent'", 15, "no node has listened"),
        (
            "--node './register serve localhost' --client './register ask' --model register",
            11,
            "no other machine reaches",
        ),
        ("--node './register exit 3 no-settings'", 12, "no-settings"),
        (&format!("{PAIR} --client './register exit 1 no-script'"), 15, "no-script` never worked"),
    ];

    for (programs, code, words) in cases {
        for command in ["run", "hunt"] {
            let said = expect(&folder, &format!("{command} --json {programs}"), code, words);
            assert!(
                said.err.contains("the set-up does not work") && said.json()["runs"] == 1,
                "{said:?}"
            );
            let (_, again) = said.err.trim().rsplit_once("again: squall ").unwrap();
            expect(&folder, again, if code == 15 { 11 } else { code }, words);
        }
    }
    assert_eq!(folder.list(""), ["calm.ron", "register"]);
}

#[test]
fn a_pass_needs_something_to_judge_and_says_what() {
    let Some(folder) = with("register", "vacuous") else { return };
    let cases = [
        (PAIR, 0, "judged: answers"),
        (&PAIR.replace("ask", "ask writes"), 15, "could refute none"),
        (&PAIR.replace("serve", "serve wrong"), 10, "of client 1 (read"),
        ("--node './register serve' --client './register ask silent'", 0, "not judged: progress"),
        ("--node './register serve' --strict", 15, "not judged: progress"),
        ("--node './register idle' --strict", 0, "judged: only that nothing failed"),
        (
            r#"--node './register idle "squall: leader term=7"' --nodes 2"#,
            10,
            "have both printed that they lead term 7",
        ),
    ];

    folder.write("one.ron", r#"Scenario(nodes: 1, safety: "200ms", clients: [Kv(count: 1)])"#);
    for (programs, code, words) in cases {
        expect(&folder, &format!("run one.ron --seed 1 --shrink 0 {programs}"), code, words);
    }
}

#[test]
fn a_disk_error_excuses_an_exit_and_an_abort_but_no_crash() {
    let Some(folder) = with("register", "excuses") else { return };
    let fault = r#"(when: At("300ms"), lasts: "400ms", what: DiskErrors(who: All, on: [Sync]))"#;
    folder.write(
        "disk.ron",
        format!(r#"Scenario(nodes: 1, safety: "1s", clients: [Kv(count: 1)], faults: [{fault}])"#),
    );

    for (end, code, words) in [
        ("exits", 0, "halt_after_disk_fault 1"),
        ("aborts", 0, "halt_after_disk_fault 1"),
        ("crashes", 12, "SIGSEGV"),
    ] {
        expect(
            &folder,
            &format!(
                "run disk.ron --seed 1 --shrink 0 {}",
                PAIR.replace("serve", &format!("serve {end}"))
            ),
            code,
            words,
        );
    }
}

#[test]
fn a_client_may_end_at_its_connection_but_not_at_an_assertion() {
    let Some(folder) = with("register", "assertions") else { return };
    for (error, code, words) in [
        ("ConnectionResetError", 0, "client_error 1"),
        ("AssertionError", 12, "does not catch AssertionError"),
    ] {
        let client = format!(
            r#"./register exit 1 "squall: progress" "Traceback (most recent call last):" {error}"#
        );
        expect(
            &folder,
            &format!("run calm.ron --seed 1 --shrink 0 {PAIR} --client '{client}'"),
            code,
            words,
        );
    }
}

#[test]
fn each_impossible_demand_fails_or_is_named() {
    let Some(folder) = with("register", "impossible") else { return };
    for (demand, fault, code) in DEMANDS {
        folder.write("demand.ron", scenario(demand, fault));
        let is_unjudged = demand.contains("ServesWithin") || demand.contains("Progresses");
        let (code, words) =
            if is_unjudged { (15, "not judged: ") } else { (code, "not as the scenario expects") };
        expect(
            &folder,
            &format!(
                "run demand.ron --seed 1 --shrink 0 --strict --clients 1 --leader-text serving \
                 {PAIR}"
            ),
            code,
            words,
        );
    }
}

#[test]
fn a_silent_client_that_exits_at_each_error_tells_whether_its_server_is_back() {
    let Some(folder) = with("register", "silent") else { return };
    let fault = r#"(when: At("500ms"), lasts: "400ms", what: Kill(All))"#;
    folder.write(
        "kill.ron",
        format!(r#"Scenario(nodes: 1, safety: "1s", clients: [Kv(count: 1)], faults: [{fault}])"#),
    );

    for (server, code, words) in
        [("serve", 0, "pass"), ("serve once", 11, "no program has made progress")]
    {
        let programs =
            format!("--node './register {server}' --client './register ask silent exits'");
        expect(
            &folder,
            &format!("run kill.ron --seed 1 --once --shrink 0 {programs}"),
            code,
            words,
        );
    }
}

#[test]
fn a_shutdown_excuses_no_crash_and_an_allowed_exit_no_other_code() {
    let Some(folder) = with("register", "boundaries") else { return };
    let faults = r#"(when: At("0s"), what: Deploy()), (when: At("500ms"), what: Restart(All))"#;
    folder.write(
        "stop.ron",
        format!(r#"Scenario(nodes: 1, safety: "1s", clients: [Kv(count: 1)], faults: [{faults}])"#),
    );

    let cases = [
        (PAIR.replace("serve", "serve aborts"), 0, "failed_shutdown 1"),
        (PAIR.replace("serve", "serve crashes"), 12, "SIGSEGV"),
        (
            r#"--node './register exit 3 "squall: progress"' --may-exit 3"#.to_owned(),
            0,
            "allowed_exit 1",
        ),
        (r#"--node './register exit 4 "squall: progress"' --may-exit 3"#.to_owned(), 12, "code 4"),
    ];

    for (programs, code, words) in cases {
        expect(&folder, &format!("run stop.ron --seed 1 --shrink 0 {programs}"), code, words);
    }
}
