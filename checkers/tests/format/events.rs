//! Jepsen's operations as JSON, with one event per line or all in an array.

use super::{is_legal, judge, read};
use squall_checkers::format::{Order, ReadOptions, read_all};
use squall_checkers::model::kv::Kv;
use squall_checkers::model::register::Register;

const EVENTS: [&str; 5] = [
    r#"{"process":0,"type":"invoke","f":"write","value":1,"time":10,"node":"n1","took":0.5}"#,
    r#"{"process":0,"type":"ok","f":"write","value":1,"time":20,"more":{"a":[null,{}]}}"#,
    r#"{"process":"nemesis","type":"info","f":"kill"}"#,
    r#"{"process":1,"type":"invoke","f":"read","time":30}"#,
    r#"{"process":1,"type":"ok","f":"read","value":1,"time":40}"#,
];

#[test]
fn events_stand_in_lines_in_an_array_or_over_several_lines() {
    let lines = EVENTS.join("\n");
    let pretty = lines.replace(",\"", ",\n  \"").replace('{', "{\n  ").replace('}', "\n}");
    let recorded = read(&Register::default(), &lines).unwrap();
    assert_eq!(
        (recorded.history.operations().len(), recorded.skipped, &*recorded.lines),
        (2, 1, &[1, 4][..])
    );

    for wrapped in [
        format!("[\n{}\n]\n", EVENTS.join(",\n")),
        format!("[{}]", EVENTS.join(", ")),
        EVENTS.join(",\r\n"),
        pretty.clone(),
        format!("[{}]", pretty.replace("\n}\n{", "\n},\n{")),
        format!("{{\"meta\":{{\"model\":\"register\"}}}}\n{lines}"),
    ] {
        assert_eq!(
            read(&Register::default(), &wrapped).unwrap().history,
            recorded.history,
            "{wrapped}"
        );
        assert!(judge(&Register::default(), &wrapped));
        let forgotten = wrapped
            .replace("\"value\":1,\"time\":40", "\"value\":2,\"time\":40")
            .replace("\"value\":1,\n  \"time\":40", "\"value\":2");
        assert!(!judge(&Register::default(), &forgotten), "{forgotten}");
    }
}

/// Other languages write times as fractions or dates, and enum values with capitals.
#[test]
fn times_may_be_what_only_people_compare() {
    let events = EVENTS.join("\n");
    for time in ["1767225600.25", "\"2026-01-01T00:00:00Z\"", "null", "1e3"] {
        let other = events
            .replace("\"time\":10", &format!("\"time\":{time}"))
            .replace("invoke", "INVOKE")
            .replace("\"ok\"", "\"Ok\"");
        assert!(judge(&Register::default(), &other.replace("read", "Read")), "{other}");
    }
}

#[test]
fn operations_may_stand_in_an_array_too() {
    let operations = [
        r#"{"i":0,"c":0,"f":"put","k":"x","a":1,"t0":0,"t1":1}"#,
        r#"{"i":1,"c":0,"f":"get","k":"x","t0":2,"t1":3,"out":1}"#,
    ];
    let array = format!("[{}]", operations.join(",\n"));
    assert_eq!(read(&Kv, &array).unwrap(), read(&Kv, &operations.join("\n")).unwrap());
}

#[test]
fn what_is_wrong_with_events_is_said_in_json() {
    for (text, message) in [
        (
            format!("{}\n{{\"process\":1,\"type\":\"begin\",\"f\":\"read\"}}", EVENTS[0]),
            "2:1: found type begin, expected invoke, ok, fail or info",
        ),
        (
            format!("{}\n{{\"process\":1,\"f\":\"read\"}}", EVENTS[0]),
            "2:1: found no `type`, expected it in every map",
        ),
        (
            format!("[{},\n{{\"process\":1", EVENTS[0]),
            "2:1: found the end of the file inside of an object, expected `}`: is the file cut \
             off?",
        ),
        (
            format!("[{},\n", EVENTS[0]),
            "2:1: found the end of the file inside of the array that began at line 1, expected \
             `]`: is the file cut off?",
        ),
        (format!("[{}\n, 7]", EVENTS[0]), "2:1: found `7`, expected an object"),
        (
            format!("{}\n{{\"process\":1,\n", EVENTS[0]),
            "2:12: found the end of the line inside of an object, expected a whole object: is the \
             file cut off?",
        ),
    ] {
        let error = read(&Register::default(), &text).unwrap_err().to_string();
        assert_eq!(error, format!("file:{message}"), "{text}");
    }
}

/// Some recorders write both events after the operation has returned. Others write one file per
/// client.
#[test]
fn times_can_give_the_order() {
    let file = [
        r#"{"process":1,"type":"invoke","f":"read","time":12}"#,
        r#"{"process":1,"type":"ok","f":"read","value":1,"time":13}"#,
        r#"{"process":0,"type":"invoke","f":"write","value":1,"time":10}"#,
        r#"{"process":0,"type":"ok","f":"write","value":1,"time":14}"#,
    ]
    .join("\n");

    let register = Register::default();
    assert!(!judge(&register, &file), "by the lines, the read came first");
    let options = ReadOptions { order: Order::OfTimes, ..ReadOptions::default() };
    let read = |text: &str| read_all(&register, "file", text.as_bytes(), &options);
    let runs = read(&file).unwrap();
    assert!(is_legal(&register, &runs[0].recorded));
    assert_eq!(runs[0].recorded.lines, [3, 1], "in the order of invocations");
    assert!(!is_legal(
        &register,
        &read(&file.replace("\"time\":10", "\"time\":14")).unwrap()[0].recorded
    ));

    let error = read(&file.replace(",\"time\":10", "")).unwrap_err().to_string();
    assert!(
        error.starts_with("file:3:1: found no `time`, expected a time in every map"),
        "{error}"
    );
}
