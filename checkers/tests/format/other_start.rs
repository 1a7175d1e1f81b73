//! The search for an initial state with which an illegal history is legal.

use squall_checkers::format::{ReadOptions, read_untyped};
use squall_checkers::linearizability::{Limits, Verdict};

/// Returns the model and the state that are found for these operations, which follow each other. An
/// operation that begins with `?` has an unknown outcome.
fn found(model: &str, initial: Option<&'static str>, operations: &[&str]) -> Option<String> {
    let line = |(at, rest): (usize, &&str)| {
        let (rest, t1) = rest
            .strip_prefix('?')
            .map_or((*rest, (2 * at + 1).to_string()), |rest| (rest, "null".to_owned()));
        format!(
            "{{\"i\":{at},\"c\":0,\"t0\":{},\"t1\":{t1},\"f\":{}}}\n",
            2 * at,
            rest.replace('\'', "\"")
        )
    };

    let text: String = operations.iter().enumerate().map(line).collect();
    let mut start = None;
    read_untyped(
        model,
        initial.map(Into::into),
        "file",
        text.into_bytes(),
        &ReadOptions::default(),
        &mut |runs| {
            let Verdict::Illegal(illegal) = runs[0].check(Limits::default(), &mut |_| {}) else {
                panic!("{operations:?} are legal")
            };
            start = runs[0].other_start(&illegal, Limits::default());
        },
    )
    .expect("a history");

    start.map(|start| {
        format!(
            "{} {}",
            start.model,
            start.initial.unwrap_or_else(|| "empty".to_owned()).replace('"', "'")
        )
    })
}

#[test]
fn every_model_finds_the_state_that_explains_its_answers() {
    for (operations, expected) in [
        (&["'read','out':0", "'write','a':1"][..], "register 0"),
        (&["'read','k':'x','out':0", "'read','k':'y','out':0"], "register 0"),
        (&["'cas','a':3,'b':4,'out':true", "'read','out':4"], "cas-register 3"),
        (&["'app','k':'x','a':'b'", "'get','k':'x','out':'ab'"], "kv 'a'"),
        (&["'del','k':'x','out':true"], "kv 'anything'"),
        (
            &["'get','k':'x','out':1", "'get','k':'y','out':null", "'get','k':'z','out':2"],
            "kv {'x':'1','z':'2'}",
        ),
        (
            &[
                "'add','a':2",
                "?'add','a':5",
                "'read','out':-1",
                "'read','out':-1",
                "'add','a':1,'out':5",
            ],
            "counter -3",
        ),
        (&["'append','a':2", "'read','out':[1,2]"], "append-list ['1']"),
        (&["'remove','a':1,'out':true", "'add','a':2", "'read','out':[2,3]"], "set ['1','3']"),
        (
            &["'enqueue','a':3", "'dequeue','out':1", "'dequeue','out':2", "'dequeue','out':3"],
            "queue ['1','2']",
        ),
        (&["'enqueue','a':3", "'dequeue','out':3", "'dequeue','out':2"], "unordered-queue ['2']"),
        (&["'acquire','out':false"], "lock true"),
        (&["'release','a':4"], "owned-lock '4'"),
        (&["'release','a':4"], "reentrant-lock '4'"),
    ] {
        let model = expected.split(' ').next().unwrap();
        assert_eq!(found(model, None, operations).as_deref(), Some(expected));
    }
}

#[test]
fn a_given_state_may_be_the_mistake_and_registers_may_differ() {
    assert_eq!(found("register", Some("0"), &["'read','out':null"]).unwrap(), "register empty");
    assert_eq!(found("counter", Some("1"), &["'read','out':2"]).unwrap(), "counter 2");
    assert_eq!(
        found("register", None, &["'read','k':'x','out':1", "'read','k':'y','out':2"]).unwrap(),
        "kv {'x':'1','y':'2'}"
    );
}

#[test]
fn no_state_excuses_a_real_fault() {
    for (model, operations) in [
        ("register", &["'write','a':1", "'read','out':2"][..]),
        ("register", &["'read','out':0", "'write','a':1", "'read','out':0"]),
        ("kv", &["'get','k':'x','out':0", "'put','k':'y','a':1", "'get','k':'y','out':0"]),
        ("counter", &["'read','out':5", "'add','a':1", "'read','out':5"]),
        ("queue", &["'enqueue','a':1", "'dequeue','out':null"]),
    ] {
        assert_eq!(found(model, None, operations), None, "{operations:?}");
    }
}
