//! Storms in an ordinary `#[test]`. Each test starts itself in a folder of its own, where it plays
//! the user's test.

use std::path::Path;
use std::process::Command;

use serde::{Deserialize, Serialize};
use squall_raft::{Applying, Machine};
use squall_sim::Storm;

/// Set in the user's test, to the name of the storm that must fail.
const BROKEN: &str = "SQUALL_TEST_BROKEN";

#[derive(Default, Serialize, Deserialize)]
struct Count(u64);

impl Machine for Count {
    type Command = ();
    type Answer = u64;

    fn apply(&mut self, (): (), _: &Applying) -> u64 {
        self.0 += 1;
        self.0
    }
}

/// Makes a package whose one scenario has a fault that hits nobody. Returns a function that runs
/// this program there.
fn package(name: &str) -> impl Fn(&str, &str, i32) -> String {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("plain").join(name);
    drop(std::fs::remove_dir_all(&folder));
    std::fs::create_dir_all(folder.join("scenarios")).expect("a folder");
    let scenario = r#"Scenario(nodes: 1, safety: "400ms", clients: [Kv()], faults: [(when: At("350ms"), what: Kill(Follower))])"#;
    std::fs::write(folder.join("scenarios/brief.ron"), scenario).expect("a file");

    move |broken, arguments, code| {
        let mut command = Command::new(std::env::current_exe().expect("this program"));
        command
            .args(arguments.split(' '))
            .current_dir(&folder)
            .env(BROKEN, broken)
            .env_remove("CI");
        let output = command
            .envs([
                ("SQUALL_SEED", "1"),
                ("SQUALL_SEEDS", "1"),
                ("SQUALL_SHRINK", "0"),
                ("SQUALL_RETRY", "0"),
            ])
            .output()
            .expect("it starts");
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert_eq!(output.status.code(), Some(code), "{arguments}: {said}");
        said
    }
}

#[test]
fn several_storms_warn_fail_and_replay() {
    if let Ok(broken) = std::env::var(BROKEN) {
        for name in ["first", "second"] {
            let most = if name == broken { 3 } else { u64::MAX };
            Storm::<Count>::new()
                .named(name)
                .invariant("small", move |count| count.0 <= most)
                .test();
        }
        return;
    }

    let run = package("several");
    let said = run("", "several_storms_warn --test-threads 1", 0);
    assert!(said.contains("never took effect") && said.contains("judged: answers"), "{said}");
    for broken in ["first", "second"] {
        let said = run(
            broken,
            "--exact plain_tests::several_storms_warn_fail_and_replay --nocapture",
            101,
        );
        let again = said.lines().find_map(|line| {
            line.strip_prefix("  again: cargo test -p squall-sim --test library -- ")
        });
        assert!(run(broken, again.expect(&said), 10).contains("as recorded"));
    }
}

#[test]
fn main_inside_of_a_test_fails() {
    if std::env::var_os(BROKEN).is_some() {
        let _ignored = Storm::<Count>::new().main();
        return;
    }
    for arguments in ["main_inside_of", "plain_tests::main_inside_of_a_test_fails --exact"] {
        assert!(package("main")("", arguments, 101).contains("call `.test()` here"));
    }
}
