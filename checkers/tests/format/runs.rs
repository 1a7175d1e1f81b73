//! Files with several runs, each of which started on an empty system.

use super::{is_legal, read};
use squall_checkers::format::{Order, ReadOptions, model_named, read_all};
use squall_checkers::model::register::Register;

/// True if each run of a file is linearizable.
fn verdicts(text: &str) -> Vec<bool> {
    let register = Register::default();
    let runs = read_all(&register, "file", text.as_bytes(), &ReadOptions::default())
        .unwrap_or_else(|error| panic!("{error}\n{text}"));
    runs.iter().map(|run| is_legal(&register, &run.recorded)).collect()
}

#[test]
fn a_console_log_has_all_tests_of_a_command() {
    let log = |line: &str| format!("INFO [2026-01-01 10:00:00,001] jepsen worker 0 - {line}\n");
    let run = |read: &str| {
        let lines = [
            "0\t:invoke\t:read\tnil",
            &format!("0\t:ok\t:read\t{read}"),
            "0\t:invoke\t:write\t1",
            "0\t:ok\t:write\t1",
        ];
        lines.map(|line| log(&format!("jepsen.print {line}"))).concat()
    };

    let begins = log("jepsen.core Running test:");
    let ends = log("jepsen.core Run complete, writing")
        + &log("jepsen.core Analyzing...")
        + &log("jepsen.core Analysis complete");
    assert_eq!(
        verdicts(
            &[&begins, &run("nil"), &begins, &run("nil"), &begins].map(|part| &**part).concat()
        ),
        [true, true]
    );
    assert_eq!(verdicts(&[run("nil"), ends.clone(), run("1"), ends].concat()), [true, false]);

    let two = [begins.clone(), run("nil"), begins, run("nil")].concat();
    let error = read(&Register::default(), &two).unwrap_err().to_string();
    assert_eq!(error, "file:7:1: found 2 runs, the last of which begins here, expected one");
}

#[test]
fn joined_files_are_several_runs() {
    let run = |read: &str| {
        format!(
            "{{:index 0, :process 0, :type :invoke, :f :read, :time 3000000000}} {{:index 1, :process 0, :type :ok, :f :read, :value {read}}}
             {{:index 2, :process 0, :type :invoke, :f :write, :value 1}}\n"
        )
    };
    assert_eq!(verdicts(&(run("nil") + &run("nil").replace("3000000000", "0"))), [true, true]);
    assert_eq!(
        verdicts(&format!("[{}]\n[] ({})", run("nil"), run("1")).replace(":index", ":number")),
        [true, false]
    );

    let jsonl = r#"{"meta":{"ops":2}}
{"i":0,"c":0,"f":"read","t0":0,"t1":1,"out":null}
{"i":1,"c":0,"f":"write","a":1,"t0":2,"t1":3}
"#;
    assert_eq!(verdicts(&jsonl.repeat(2)), [true, true]);

    let cut: String =
        jsonl.lines().take(2).chain(jsonl.lines()).map(|line| format!("{line}\n")).collect();
    let error = read(&Register::default(), &cut).unwrap_err().to_string();
    assert_eq!(
        error,
        "file:3:1: found 1 operations, expected 2, as the meta line says: is the file cut off?"
    );
}

#[test]
fn by_their_times_the_joined_files_of_clients_are_one_run() {
    let event = |(process, kind, f, time, index): &(u64, &str, &str, u64, u64)| {
        format!(
            "{{:process {process} :type :{kind} :f :{f} :value {} :time {time} :index {index}}}\n",
            1 + process
        )
    };
    let runs = |events: &[_]| {
        let (text, options) = (
            events.iter().map(event).collect::<String>(),
            ReadOptions { order: Order::OfTimes, ..ReadOptions::default() },
        );
        read_all(&Register::default(), "file", text.as_bytes(), &options).expect("a history").len()
    };

    let joined = [
        (0, "invoke", "write", 1, 0),
        (0, "ok", "write", 2, 1),
        (1, "invoke", "read", 3, 0),
        (1, "ok", "read", 4, 1),
    ];
    let late = [
        (1, "invoke", "read", 2, 1),
        (1, "ok", "read", 3, 2),
        (0, "invoke", "write", 1, 0),
        (0, "ok", "write", 4, 3),
    ];
    assert_eq!([runs(&joined), runs(&late), runs(&[joined, joined].concat())], [1, 1, 2]);
    assert_eq!(
        runs(&[&late[..], &[(2, "invoke", "read", 1, 0)]].concat()),
        2,
        "all clients share one count"
    );

    let renumbered =
        [(0, "invoke", "write", 1, 0), (0, "info", "write", 2, 1), (2, "invoke", "write", 3, 2)];
    assert_eq!(runs(&[&renumbered[..], &joined[2..]].concat()), 1);
}

#[test]
fn all_runs_have_one_model() {
    let run = |model: &str| {
        format!(
            "{{\"meta\":{{\"model\":\"{model}\"}}}}\n{}\n",
            r#"{"i":0,"c":0,"f":"write","a":1,"t0":2,"t1":3}"#
        )
    };
    let error =
        read(&Register::default(), &(run("register") + &run("kv"))).unwrap_err().to_string();
    assert_eq!(error, "file:3:1: found the model `kv`, expected `register`, as in the run before");
    assert_eq!(
        model_named(format!("[{}]", run("register")).as_bytes()).as_deref(),
        Some("register")
    );
}
