//! Values of every kind that EDN and JSON have.

use super::{judge, read};
use squall_checkers::model::cas_register::CasRegister;
use squall_checkers::model::counter::Counter;
use squall_checkers::model::queue::Queue;
use squall_checkers::model::register::Register;
use squall_checkers::model::set::Set;

/// One operation after the other, each with its name, its argument and its answer.
fn edn(operations: &[(&str, &str, &str)]) -> String {
    let maps = |(f, asked, answer): &(&str, &str, &str)| {
        format!(
            "{{:process 0 :type :invoke :f :{f} :value {asked}}}\n\
             {{:process 0 :type :ok :f :{f} :value {answer}}}\n"
        )
    };
    operations.iter().map(maps).collect()
}

#[test]
fn values_of_edn_are_compared_by_their_meaning() {
    for (written, same, other) in [
        (":a", ":a", ":b"),
        (":a", ":a", "\"a\""),
        ("true", "true", "false"),
        ("false", "false", "nil"),
        ("1.5", "1.50M", "1.05"),
        ("-0.001", "-1e-3", "0.001"),
        ("2", "2.0", "2.5"),
        ("1/3", "1/3", "1/4"),
        ("\\a", "\\a", "\\b"),
        ("a/symbol", "a/symbol", "another"),
        ("1e999999", "10e999998", "1e999998"),
        ("#uuid \"0-1\"", "#uuid \"0-1\"", "#uuid \"0-2\""),
        ("{:a 1, :b [2 nil]}", "{:b [2 nil] :a 1}", "{:a 1, :b [nil 2]}"),
        ("[\"a b\" \"c\"]", "(\"a b\", \"c\")", "[\"a\" \"b c\"]"),
        ("[1 2]", "[1 2]", "[2 1]"),
        ("[1 nil]", "[1 nil]", "nil"),
        ("#{1 :b}", "#{:b 1}", "#{1}"),
        ("[]", "[]", "{}"),
    ] {
        for (seen, is_legal) in [(same, true), (other, false)] {
            let register = edn(&[("write", written, same), ("read", "nil", seen)]);
            assert_eq!(judge(&Register::default(), &register), is_legal, "{register}");
            let log = format!(
                "0 :invoke :write {written}\n\
                 0 :ok :write {same}\n\
                 0 :invoke :read nil\n\
                 0 :ok :read {seen}\n"
            );
            assert_eq!(judge(&Register::default(), &log), is_legal, "{log}");
            let cas = format!("[{seen} {written}]");
            let swapped =
                edn(&[("write", written, written), ("cas", &cas, &cas), ("read", "nil", same)]);
            assert_eq!(judge(&CasRegister::default(), &swapped), is_legal, "{swapped}");
            let queue = edn(&[("enqueue", written, written), ("dequeue", "nil", seen)]);
            assert_eq!(judge(&Queue, &queue), is_legal, "{queue}");
        }
        assert!(
            judge(
                &Set,
                &edn(&[("add", written, written), ("read", "nil", &format!("#{{{same}}}"))])
            ),
            "{written}"
        );
    }
}

#[test]
fn values_of_json_are_compared_by_their_meaning() {
    for (written, same, other) in [
        ("true", "true", "false"),
        ("1.5", "15e-1", "1.25"),
        ("0.10000000000000000001", "0.100000000000000000010", "0.10000000000000000002"),
        ("18446744073709551617", "18446744073709551617", "18446744073709551618"),
        ("[1,2]", "[1, 2.0]", "[2,1]"),
        (r#"{"a":1,"t0":[null]}"#, r#"{"t0":[null],"\u0061":1}"#, r#"{"a":1}"#),
    ] {
        for (seen, is_legal) in [(same, true), (other, false)] {
            let lines = format!(
                r#"{{"i":0,"c":0,"f":"write","k":{written},"a":{written},"t0":0,"t1":1}}
                   {{"i":1,"c":0,"f":"read","k":{same},"t0":2,"t1":3,"out":{seen}}}"#
            );
            assert_eq!(judge(&Register::default(), &lines), is_legal, "{lines}");
            let events = format!(
                r#"{{"process":0,"type":"invoke","f":"write","value":{written}}}
                   {{"process":0,"type":"ok","f":"write","value":{same}}}
                   {{"process":0,"type":"invoke","f":"read"}}
                   {{"process":0,"type":"ok","f":"read","value":{seen}}}"#
            );
            assert_eq!(judge(&Register::default(), &events), is_legal, "{events}");
        }
    }
}

#[test]
fn a_pair_has_a_key_if_reads_have_one() {
    let keyed = |seen| {
        edn(&[
            ("write", "[:x [1 2]]", "nil"),
            ("write", "[:y 3]", "nil"),
            ("read", "[:x nil]", seen),
        ])
    };

    assert!(
        judge(&Register::default(), &keyed("[:x [1 2]]"))
            && !judge(&Register::default(), &keyed("[:x 3]"))
    );

    let mixed = edn(&[
        ("read", "nil", "nil"),
        ("write", "[:x 1]", "nil"),
        ("read", "nil", "nil"),
        ("read", "[:x nil]", "[:x 1]"),
    ]);
    assert!(judge(&Register::default(), &mixed));
}

#[test]
fn deep_json_is_refused() {
    let deep = format!(
        r#"{{"i":0,"c":0,"f":"write","t0":0,"t1":1,"a":{}{}}}"#,
        "[".repeat(100_000),
        "]".repeat(100_000)
    );
    let error = read(&Register::default(), &deep).unwrap_err().to_string();
    assert!(error.contains("found values nested more than 64 levels deep"), "{error}");
}

#[test]
fn nil_is_a_counter_that_nobody_has_added_to() {
    assert!(judge(
        &Counter,
        &edn(&[("read", "nil", "nil"), ("add", "2", "2"), ("read", "nil", "2")])
    ));
    assert!(!judge(&Counter, &edn(&[("add", "2", "2"), ("read", "nil", "nil")])));
    assert!(judge(&Counter, &edn(&[("add", "2.0", "2.0"), ("read", "nil", "\"2\"")])));
}
