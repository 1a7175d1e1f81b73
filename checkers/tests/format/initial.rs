//! Initial states per model, as a command line gives them, and the messages for invalid ones.

use squall_checkers::format::{MODELS, ReadError, ReadOptions, UnknownModel, read_untyped};
use squall_checkers::linearizability::{Limits, Verdict};

/// Judges operations that come one after the other.
fn judged(model: &str, initial: Option<&str>, operations: &[&str]) -> Result<bool, UnknownModel> {
    let line = |(at, rest): (usize, &&str)| {
        format!("{{\"i\":{at},\"c\":0,\"t0\":{},\"t1\":{},{rest}}}\n", 2 * at, 2 * at + 1)
    };
    let text: String = operations.iter().enumerate().map(line).collect();
    let (initial, mut is_legal) = (initial.map(|initial| initial.to_owned().into()), false);
    let read = read_untyped(
        model,
        initial,
        "f",
        text.clone().into(),
        &ReadOptions::default(),
        &mut |runs| {
            is_legal = matches!(runs[0].check(Limits::default(), &mut |_| {}), Verdict::Ok(_));
        },
    );

    match read {
        Ok(()) => Ok(is_legal),
        Err(ReadError::Model(unknown)) => Err(unknown),
        Err(ReadError::Format(error)) => panic!("{error}\n{text}"),
    }
}

fn is_legal(model: &str, initial: &str, operations: &[&str]) -> Result<bool, UnknownModel> {
    judged(model, Some(initial), operations)
}

/// For each model: an initial state, an operation that is possible in it, and one that is not.
const BEGUN: [(&str, &str, &str, &str); 17] = [
    ("register", "7", r#""f":"read","out":7"#, r#""f":"read","out":null"#),
    ("register", "[1]", r#""f":"read","out":"[1]""#, r#""f":"read","out":1"#),
    (
        "cas-register",
        "a",
        r#""f":"cas","a":"a","b":2,"out":true"#,
        r#""f":"cas","a":"b","b":2,"out":true"#,
    ),
    ("kv", "7", r#""f":"get","k":"x","out":7"#, r#""f":"get","k":"x","out":null"#),
    ("kv", "a b", r#""f":"get","k":"x","out":"a b""#, r#""f":"get","k":"x","out":null"#),
    ("kv", r#"{"x":"7"}"#, r#""f":"get","k":"x","out":7"#, r#""f":"get","k":"y","out":7"#),
    ("append-list", "[1,\"b\"]", r#""f":"read","out":[1,"b"]"#, r#""f":"read","out":["b",1]"#),
    ("set", "[2,1]", r#""f":"read","out":[1,2]"#, r#""f":"read","out":[1]"#),
    ("counter", "-3", r#""f":"read","out":-3"#, r#""f":"read","out":0"#),
    ("queue", "[1,2]", r#""f":"dequeue","out":1"#, r#""f":"dequeue","out":2"#),
    ("unordered-queue", "[1,2]", r#""f":"dequeue","out":2"#, r#""f":"dequeue","out":3"#),
    ("lock", "7", r#""f":"release","a":7"#, r#""f":"acquire""#),
    ("lock", "true", r#""f":"release","a":9"#, r#""f":"acquire","out":1"#),
    ("lock", "null", r#""f":"acquire","out":1"#, r#""f":"release","a":1"#),
    ("owned-lock", "4", r#""f":"release","a":4"#, r#""f":"release""#),
    (
        "owned-lock",
        r#"{"k":"a"}"#,
        r#""f":"release","k":"k","a":"a""#,
        r#""f":"release","k":"j","a":"a""#,
    ),
    ("reentrant-lock", "0", r#""f":"acquire""#, r#""f":"acquire","a":1"#),
];

#[test]
fn every_model_begins_as_it_is_told() {
    for (model, initial, possible, impossible) in BEGUN {
        assert_eq!(
            is_legal(model, initial, &[possible]),
            Ok(true),
            "{model} {initial}: {possible}"
        );
        assert_eq!(
            is_legal(model, initial, &[impossible]),
            Ok(false),
            "{model} {initial}: {impossible}"
        );
    }
    for model in MODELS {
        assert!(BEGUN.iter().any(|(name, ..)| name == model), "{model}");
    }
}

#[test]
fn what_a_model_does_not_take_is_refused_with_what_it_takes() {
    let example = "or an object that says it for some keys, such as {\"k\":..}";
    for (model, initial, found, expected) in [
        ("kv", "", "an empty value", "a value that every key has, or null"),
        ("append-list", "1", "1", "a list of the elements, the oldest first"),
        ("set", "[1,1]", "2 elements, 1 of them different", "a list of the elements, each once"),
        ("counter", "many", "\"many\"", "the sum, a whole number"),
        ("queue", "[1,", "\"[1,\"", "a list of the values, the oldest first"),
        ("queue", r#"{"k":[1],"j":2}"#, "2", "a list of the values, the oldest first"),
        ("unordered-queue", "true", "true", "a list of all values"),
        (
            "lock",
            "-1",
            "-1",
            "the token of the holder, true (held, with an unknown one) or null (free)",
        ),
    ] {
        let error = is_legal(model, initial, &[]).unwrap_err().to_string();
        let expected = format!(
            "found {found} as the initial state of the model `{model}`, expected {expected}; \
             {example}"
        );
        assert_eq!(error, expected);
    }
}

#[test]
fn transactions_are_refused_by_name_with_where_to_go() {
    for name in ["txn", "list-append", "rw-register"] {
        let error = judged(name, None, &[]).unwrap_err().to_string();
        assert!(
            error.starts_with(&format!("found model `{name}`")) && error.contains("by Elle"),
            "{error}"
        );
    }
    let error = judged("\u{1b}[2J", None, &[]).unwrap_err().to_string();
    assert!(
        error.starts_with("found model `\\u{1b}[2J`, expected one of: register, ")
            && !error.contains("Elle"),
        "{error}"
    );
}
