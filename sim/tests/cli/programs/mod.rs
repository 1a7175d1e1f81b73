//! Unchanged executables under the storm. They are written in C, which can make any system call
//! with any argument.
//!
//! Not here: our own services and other people's programs (`ci/programs`).

#[path = "../../harness/impossible.rs"]
mod impossible;
mod linux;
mod systems;
mod verdicts;

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use crate::support::{Folder, Said};

const CLIENT: &str = "--client './counter ask {host}' --model counter";

/// A test's folder with a compiled program. `None` on a machine that forbids tracing, once `squall`
/// has said so in one line. `.ci/run programs` fails on such a machine.
fn with(program: &str, test: &str) -> Option<Folder> {
    let (folder, source) =
        (Folder::new(&format!("programs-{test}")), format!("tests/cli/programs/c/{program}.c"));
    assert!(
        Command::new("cc")
            .args(["-w", "-pthread", &source, "-o"])
            .arg(folder.path(program))
            .status()
            .unwrap()
            .success()
    );

    folder.write("calm.ron", r#"Scenario(nodes: 1, safety: "3s", clients: [Kv()])"#);
    let said = squall(&folder, &format!("scenario list --node ./{program}"));
    assert!(
        said.code == 0
            || said.only_line().contains("cannot be traced, because this machine refuses"),
        "{said:?}"
    );
    (said.code == 0).then_some(folder)
}

fn command(folder: &Folder, line: &str) -> Command {
    let mut command = folder.command(&[]);
    command.args(shlex::split(line).unwrap());
    command
}

fn squall(folder: &Folder, line: &str) -> Said {
    Said::new(&command(folder, line).output().unwrap())
}

#[track_caller]
fn expect(folder: &Folder, line: &str, code: i32, words: &str) -> Said {
    let said = squall(folder, line);
    assert!(
        said.code == code && (said.err.contains(words) || said.out.contains(words)),
        "{line}: {}\n{}",
        said.code,
        said.err
    );
    said
}

#[test]
fn calls_do_the_same_as_on_linux() {
    for program in ["files", "sockets", "waiting", "threads", "machine", "processes"] {
        let Some(folder) = with(program, program) else { return };
        let real = Said::new(
            &Command::new(folder.path(program)).current_dir(folder.path("")).output().unwrap(),
        );
        assert!(real.code == 0 && real.out.lines().count() > 50, "{real:?}");
        let trace =
            expect(&folder, &format!("replay calm.ron --trace --node ./{program}"), 0, "pass");
        let simulated = Vec::from_iter(
            trace.out.lines().filter_map(|line| Some(line.split_once(" prints: ")?.1)),
        );
        real.out
            .lines()
            .zip(&simulated)
            .for_each(|(real, simulated)| assert_eq!(real, *simulated, "{program}: {}", trace.err));
        assert_eq!(real.out.lines().count(), simulated.len());
    }
}

#[test]
fn a_correct_server_passes_and_writes_no_real_file() {
    let Some(folder) = with("counter", "correct") else { return };
    expect(
        &folder,
        &format!("run --seeds 1 --once --node './counter serve well' {CLIENT}"),
        0,
        "programs/disks",
    );
    assert_eq!(folder.list(""), ["calm.ron", "counter"]);
}

#[test]
fn streams_stay_whole_on_bad_links_and_programs_notice_their_faults() {
    let Some(folder) = with("witness", "faults") else { return };
    let scenario = r#"Scenario(
        nodes: 1, safety: "4s", clients: [Kv(count: 2)],
        network: (loss_ppm: 50_000, duplicate_ppm: 100_000, reorder_ppm: 100_000),
        faults: [
            (when: At("200ms"), lasts: "200ms", what: DiskErrors(who: Any, on: [Write])),
            (when: At("2s"), lasts: "1s", what: FullDisk(who: Any, free: 500)),
            (when: On(event: Mark, who: With("full", Any)), what: Restart(Met)),
            (when: At("3s"), lasts: "900ms", what: Kill(Any)),
        ],
        sometimes: ["whole", "broken", "short", "full", "signal", "refused"],
    )"#;
    folder.write("faults.ron", scenario);
    expect(&folder, "run faults.ron --node ./witness --client './witness {host}'", 0, "pass");
}

#[test]
fn planted_bugs_are_found() {
    let Some(folder) = with("counter", "bugs") else { return };
    for (bug, options, code) in [
        ("no-sync", "", 10),
        ("early-unlock", "", 10),
        ("stale-lock", "", 11),
        ("well", "--file-system posix", 10),
    ] {
        let line = format!(
            "run programs/short --seeds 500 --fail-fast --shrink 0 --node './counter serve {bug}' \
             {CLIENT} {options}"
        );
        let said = expect(&folder, &line, code, "is violated");
        assert_eq!(said.err.contains("needs the weaker promises"), bug == "well", "{said:?}");
    }

    let hunt = format!(
        "hunt programs/short --failures 1 --shrink 0 --node './counter serve early-unlock' {CLIENT}"
    );
    expect(&folder, &hunt, 10, "a node gives a wrong answer to `");
}

#[test]
fn a_failure_is_replayed_shrunk_and_drawn_and_its_plan_guards_another_build() {
    let Some(folder) = with("counter", "records") else { return };
    expect(
        &folder,
        "hunt programs/short --failures 1 --shrink 0 --node './counter alone no-sync'",
        10,
        "the sum is behind",
    );
    let record = format!("seeds/{}", folder.list("seeds")[0]);
    expect(&folder, &format!("replay {record}"), 10, "as recorded");
    expect(&folder, &format!("shrink {record} --time-limit 2s"), 0, "n1 prints: squall: fail");
    expect(&folder, &format!("report {record} --out page.html"), 0, "page.html");
    expect(&folder, &format!("replay {record} --node './counter alone well'"), 0, "other seeds");
}

#[test]
fn crash_points_show_a_missing_sync_of_a_folder() {
    let Some(folder) = with("counter", "points") else { return };
    folder.write("once.ron", r#"Scenario(nodes: 1, safety: "100ms", clients: [Kv()])"#);
    let stride = squall_effort::pick(9, 3);
    expect(
        &folder,
        &format!("crashpoints once.ron --seed 1 --every {stride} --node './counter alone well'"),
        0,
        "all well",
    );
    expect(
        &folder,
        "crashpoints once.ron --seed 1 --node './counter alone no-folder-sync' --file-system \
         ordered",
        10,
        "the sum is behind",
    );
}

#[test]
fn seeds_repeat_across_processes_and_jobs() {
    let Some(folder) = with("counter", "seeds") else { return };
    let seeds = if squall_effort::is_nightly() { 1_000 } else { 4 };
    // The ids of two processes decide the times of the history.
    folder.write("start", "#!/bin/sh\ntrue & sleep 0.1$! | cat\n./counter serve well\n");
    let programs = format!("--file counter --node ./start {CLIENT}");
    let all = expect(
        &folder,
        &format!("run programs/short --seeds {seeds} --jobs 3 --json --history-out all {programs}"),
        0,
        "pass",
    );

    for seed in (all.json()["base_seed"].as_u64().unwrap()..).take(seeds) {
        expect(
            &folder,
            &format!("run programs/short --seed {seed} --jobs 1 --history-out each {programs}"),
            0,
            "pass",
        );
    }

    assert_eq!(folder.list("all").len(), seeds);
    // A history has the nanosecond of each operation.
    folder.list("all").iter().for_each(|name| {
        assert_eq!(folder.read(&format!("all/{name}")), folder.read(&format!("each/{name}")))
    });
    expect(&folder, &format!("check all/{}", folder.list("all")[0]), 0, "ok");
}

#[test]
fn each_way_to_end_a_run_has_its_code_and_its_sentence() {
    let Some(folder) = with("misfit", "ends") else { return };
    let ends = [
        ("./misfit forks", 18, "for more than 200 processes"),
        ("./misfit x32", 18, "build it for x86-64"),
        ("./misfit random", 0, "pass"),
        ("./misfit io_uring", 0, "as on an older kernel: `io_uring_setup`"),
        ("./misfit option", 0, "as on an older kernel: `getsockopt` TCP_INFO"),
        ("./misfit option needed", 12, "SIGABRT\n  optional calls that failed"),
        ("./misfit udp", 18, "on a UDP socket\n  it printed: last words\n  next: "),
        ("./misfit mapping", 18, "maps files with more than 256 MiB"),
        ("./misfit flag", 18, "with the flag 0x2000"),
        ("./misfit loop", 18, "without a system call"),
        ("./misfit output", 18, "prints without end"),
        ("./misfit crash", 12, "dies of SIGSEGV"),
        ("./misfit abort", 12, "dies of SIGABRT"),
        ("./misfit open calm.ron", 12, "`--file calm.ron` puts it there"),
        (r#"./misfit print "thread 'a' panicked at a.rs:1:" why"#, 12, "panics at a.rs:1: why"),
        ("./misfit print 'squall: fial'", 2, "expected fail, mark"),
        (r#"./misfit print '{"f":"get"}'"#, 2, "expected --model"),
        ("./misfit print 'INFO app: squall: fail why'", 10, "fails: why"),
        ("./missing", 2, "found no file"),
        ("./calm.ron", 2, "expected an executable"),
        ("./misfit {adress}", 2, "did you mean \"address\"?"),
        ("./misfit > log", 2, "no shell runs it"),
    ];

    for (node, code, words) in ends {
        expect(
            &folder,
            &format!("run calm.ron --seed 1 --shrink 0 --node {}", shlex::try_quote(node).unwrap()),
            code,
            words,
        );
    }

    expect(&folder, "replay calm.ron --trace --node './misfit udp'", 18, "n1 prints: last words");
    expect(
        &folder,
        "run calm.ron --seed 1 --node './misfit open a/b' --file calm.ron=a/b",
        0,
        "pass",
    );
    expect(
        &folder,
        "run programs/time --seeds 500 --fail-fast --shrink 0 --node './misfit clock'",
        10,
        "has gone back",
    );
}

#[test]
fn each_option_changes_the_result() {
    let Some(folder) = with("misfit", "options") else { return };
    let (real, read) = (
        folder.path("calm.ron"),
        r#"'{"type":"invoke","f":"read"}' '{"type":"ok","f":"read","value":7}'"#,
    );
    let cases = [
        ("open missing", "", "--may-exit 1", "pass"),
        (&format!("open {real:?}"), "", &format!("--share {real:?}"), "exits with code 0"),
        ("print boss", "", "--leader-text boss", "n1 is leader"),
        ("print oops", "", "--fail-text oops", "is violated"),
        ("print {peers,}", "", "--nodes 2", "n1 prints: 127.1.0.2:7000"),
        ("print", "--client './misfit print {id}'", "--clients 6", "client 6 prints: 6"),
        (&format!("say {read}"), "--model register", "--initial 7", "pass"),
    ];

    for (arguments, common, option, words) in cases {
        let node = format!("./misfit {arguments}");
        let line = format!(
            "replay calm.ron --seed 1 --trace --node {} {common}",
            shlex::try_quote(&node).unwrap()
        );
        let says = |said: Said| said.out.contains(words) || said.err.contains(words);
        assert_eq!(
            [line.clone(), format!("{line} {option}")].map(|line| says(squall(&folder, &line))),
            [false, true],
            "{option}"
        );
    }
}

#[test]
fn a_machine_that_forbids_tracing_gets_one_sentence() {
    let Some(folder) = with("misfit", "forbidden") else { return };
    let arguments = ["without-ptrace", env!("CARGO_BIN_EXE_squall"), "run", "--node", "./misfit"];
    let said = Said::new(
        &Command::new(folder.path("misfit"))
            .args(arguments)
            .current_dir(folder.path(""))
            .output()
            .unwrap(),
    );
    assert!(
        said.code == 2
            && said.only_line().contains("cannot be traced, because this machine refuses ptrace"),
        "{said:?}"
    );
}

#[test]
#[expect(clippy::disallowed_methods, reason = "waits for a real process")]
fn a_replay_stops_for_a_debugger_and_its_children_die_with_it() {
    let Some(folder) = with("counter", "debugger") else { return };
    let mut replay = command(
        &folder,
        &format!("replay calm.ron --seed 1 --debug-at 200 --node './counter serve well' {CLIENT}"),
    );
    let (mut storm, mut line) = (
        replay.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap(),
        String::new(),
    );
    BufReader::new(storm.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();

    let status = format!("/proc/{}/status", line.trim().strip_prefix("n1: gdb -p ").unwrap());
    let comes_to = |holds: fn(&str) -> bool| {
        (0..3_000).any(|_| {
            std::thread::sleep(std::time::Duration::from_millis(10));
            holds(&std::fs::read_to_string(&status).unwrap_or_default())
        })
    };
    assert!(comes_to(|status| status.contains("T (stopped)") && status.contains("TracerPid:\t0")));
    storm.kill().and_then(|()| storm.wait()).unwrap();
    assert!(comes_to(|status| status.is_empty() || status.contains("zombie")));
}
