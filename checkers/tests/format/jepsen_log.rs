//! Jepsen's log in its old and its new form, and the meaning of a failed compare-and-set.

use super::{is_legal, judge, read};
use squall_checkers::format::{FailedCas, Format, ReadOptions, read as read_as, read_all};
use squall_checkers::history::Outcome;
use squall_checkers::model::cas_register::{CasRegister, Output};

const OLD: &str = "INFO  jepsen.util - 0\t:invoke\t:write\t3
INFO  jepsen.util - 0\t:ok\t:write\t3
INFO  jepsen.util - 1   :invoke :cas    [3 0]
INFO  jepsen.util - 1   :ok     :cas    [3 0]
INFO  jepsen.util - :nemesis\t:info\t:start\tnil
INFO  jepsen.core - nothing to see here
INFO  jepsen.util - 2\t:invoke\t:write\t4
INFO  jepsen.util - 2\t:info\t:write\t:timed-out
INFO  jepsen.util - 3\t:invoke\t:read\tnil
INFO  jepsen.util - 3\t:fail\t:read\t:timed-out
INFO  jepsen.util - 4\t:invoke\t:cas\t[1 2]
INFO  jepsen.util - 4\t:fail\t:cas\t[1 2]
INFO  jepsen.util - 5\t:invoke\t:cas\t[1 2]
INFO  jepsen.util - 5\t:fail\t:cas\t:timed-out
INFO  jepsen.util - 6\t:invoke\t:read\tnil
INFO  jepsen.util - 6\t:ok\t:read\t0
";

#[test]
fn old_logs_are_read_and_what_is_no_operation_is_counted() {
    let recorded = read(&CasRegister::default(), OLD).unwrap();
    let outcomes: Vec<_> =
        recorded.history.operations().iter().map(|operation| operation.outcome.clone()).collect();
    let ok = Outcome::Ok;
    let expected = [
        ok(Output::Done),
        ok(Output::Changed(true)),
        Outcome::Unknown,
        Outcome::Fail,
        Outcome::Fail,
        Outcome::Fail,
        ok(Output::Value(Some(bytes::Bytes::from_static(b"0")))),
    ];
    assert_eq!(outcomes, expected);
    assert_eq!(recorded.skipped, 2);
    assert!(judge(&CasRegister::default(), OLD));
}

/// A compare-and-set may have failed because of another value, or because there was no leader.
#[test]
fn a_failed_cas_saw_nothing_unless_that_is_assumed() {
    let model = CasRegister::default();
    let matched = OLD.replace("[1 2]", "[0 2]");
    assert!(judge(&model, &matched));
    let options = ReadOptions { failed_cas: FailedCas::SawAnotherValue, ..ReadOptions::default() };
    let outcomes = |text: &str| {
        let runs = read_all(&model, "log", text.as_bytes(), &options).unwrap();
        assert_eq!(is_legal(&model, &runs[0].recorded), text == OLD, "the cas would have matched");
        [4, 5].map(|at| runs[0].recorded.history.operations()[at].outcome.clone())
    };
    assert_eq!(
        outcomes(OLD),
        [Outcome::Ok(Output::Changed(false)), Outcome::Fail],
        "the second one has an error instead of its value"
    );
    assert_eq!(outcomes(&matched)[0], Outcome::Ok(Output::Changed(false)));

    let with_error = matched.replace(":fail\t:cas\t[0 2]", ":fail\t:cas\t[0 2]\tno leader");
    let runs = read_all(&model, "log", with_error.as_bytes(), &options).unwrap();
    assert_eq!(runs[0].recorded.history.operations()[4].outcome, Outcome::Fail);
}

#[test]
fn whatever_stands_in_front_is_not_looked_at() {
    let old = read(&CasRegister::default(), OLD).unwrap();
    for front in [
        "2020-11-21 16:00:00,042{GMT}\tINFO\t[jepsen worker 3] jepsen.util:",
        "2026-01-21 16:00:00,042{GMT}\tINFO\t[jepsen worker nemesis] jepsen.print:",
        "INFO [2026-01-21 16:00:00,042] jepsen worker 3 - jepsen.print",
        "control  | INFO [2026-01-21 16:00:00,042] jepsen worker 3 - jepsen.util",
        "16:00:00.042 [main] DEBUG my.own.Recorder 17 -",
    ] {
        let new = OLD.replace("INFO  jepsen.util -", front);
        assert_eq!(read(&CasRegister::default(), &new).unwrap(), old, "{front}");
        let asked_for =
            read_as(&CasRegister::default(), "log", new.as_bytes(), Some(Format::JepsenLog))
                .unwrap();
        assert_eq!(asked_for, old);
    }
}

#[test]
fn history_txt_is_the_log_without_its_prefix() {
    let lines: Vec<&str> =
        OLD.lines().filter_map(|line| line.strip_prefix("INFO  jepsen.util - ")).collect();
    let text = lines.join("\n") + "\n";
    let recorded = read(&CasRegister::default(), &text).unwrap();
    assert_eq!(recorded.history, read(&CasRegister::default(), OLD).unwrap().history);
    assert_eq!(recorded.skipped, 1, "the nemesis");
    assert_eq!(
        read(&CasRegister::default(), &text.replace('\t', "   ").replace('\n', "\r\n")).unwrap(),
        recorded
    );

    for (cut, message) in [
        ("6\t:o", "type :o, expected :invoke, :ok, :fail or :info"),
        ("6\t:ok\t:read", "the end of the line, expected a value: is the file cut off?"),
        ("hello", "a line without an operation, expected process, type, operation and value"),
    ] {
        let error =
            read(&CasRegister::default(), &text.replace("6\t:ok\t:read\t0", cut)).unwrap_err();
        assert_eq!(error.to_string(), format!("file:{}:1: found {message}", lines.len()));
    }
}

/// Jepsen prints errors without quotes, after the value of any operation.
#[test]
fn errors_are_free_text() {
    let file = |front: &str, write: &str, read: &str| {
        format!(
            "{front}0\t:invoke\t:write\t1\n\
             {front}0\t{write}\n\
             {front}1\t:invoke\t:read\tnil\n\
             {front}1\t:ok\t:read\t{read}\n"
        )
    };

    let model = CasRegister::default();
    for front in ["", "2026-01-21 16:00:00,042{GMT}\tINFO\t[jepsen worker 3] jepsen.print: "] {
        for error in [
            "[:not-found \"lease is gone\"]",
            "said: {\"ok\": 0",
            "no leader (try again",
            "a \"quote",
            "at a.B\n\tat c.D\n500 errors more",
            "#",
        ] {
            for info in ["", "1\t"].map(|value| format!(":info\t:write\t{value}{error}")) {
                assert!(
                    judge(&model, &file(front, &info, "1"))
                        && judge(&model, &file(front, &info, "nil")),
                    "{info}"
                );
            }
            let ok = format!(":ok\t:write\t1\t{error}");
            assert!(
                judge(&model, &file(front, &ok, "1")) && !judge(&model, &file(front, &ok, "nil")),
                "{ok}"
            );
            let fail = format!(":fail\t:write\t1\t{error}");
            assert!(
                !judge(&model, &file(front, &fail, "1"))
                    && judge(&model, &file(front, &fail, "nil")),
                "{fail}"
            );
        }
    }
}

#[test]
fn a_log_without_a_last_newline_is_whole_if_its_last_line_is_an_operation() {
    let cut = OLD.trim_end();
    assert_eq!(
        read(&CasRegister::default(), cut).unwrap(),
        read(&CasRegister::default(), OLD).unwrap()
    );
}
