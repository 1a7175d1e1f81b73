//! Times as fractions, negative numbers and dates.

use super::{is_legal, judge, read};
use squall_checkers::format::{Order, ReadOptions, read_all};
use squall_checkers::model::register::Register;

/// Pairs of an earlier and a later time.
const ORDERED: [(&str, &str); 9] = [
    ("1767261600.25", "1767261600.5"),
    ("1767261600.75", "1767261601"),
    ("1767261600.123456788", "1767261600.123456789"),
    ("9.5e-5", "0.0001"),
    ("-2", "-1"),
    ("\"9\"", "\"10\""),
    ("\"2024-02-29T23:59:59.9Z\"", "\"2024-03-01T00:00:00Z\""),
    ("\"2026-01-01T00:29:00+05:30\"", "\"2025-12-31T18:30:00-00:30\""),
    ("\"2026-01-01 10:00:00,001\"", "1767261600.002"),
];

/// A write at one time, and a read that misses it at another.
fn lines(written: &str, read: &str) -> String {
    format!(
        r#"{{"i":0,"c":0,"f":"write","a":1,"t0":{written},"t1":{written}}}
           {{"i":1,"c":1,"f":"read","t0" : {read},"t1":{read},"out":null}}
           {{"i":2,"c":2,"f":"write","a":2,"t0":{read},"t1":null}}"#
    )
}

#[test]
fn only_the_order_of_times_counts() {
    for (earlier, later) in ORDERED {
        assert!(!judge(&Register::default(), &lines(earlier, later)), "{earlier} {later}");
        assert!(judge(&Register::default(), &lines(later, earlier)), "{earlier} {later}");
        assert!(
            judge(&Register::default(), &lines(later, later)),
            "equal times are concurrent: {later}"
        );
    }
}

#[test]
fn such_times_give_the_order_of_events_too() {
    let options = ReadOptions { order: Order::OfTimes, ..ReadOptions::default() };
    let judge = |written: &str, read: &str| {
        let text = format!(
            "{{:process 0 :type :invoke :f :write :value 1 :time {written}}} {{:process 0 :type :ok :f :write :time {written}}}
             {{:process 1 :type :invoke :f :read :time {read}}} {{:process 1 :type :ok :f :read :time {read}}}"
        );
        is_legal(
            &Register::default(),
            &read_all(&Register::default(), "file", text.as_bytes(), &options).unwrap()[0].recorded,
        )
    };
    for (earlier, later) in ORDERED {
        assert!(!judge(earlier, later) && judge(later, earlier), "{earlier} {later}");
    }
}

#[test]
fn errors_have_the_times_of_the_file() {
    let refused = |text: &str| read(&Register::default(), text).unwrap_err().to_string();
    let overlapping = r#"{"i":0,"c":0,"f":"write","a":1,"t0":0.5,"t1":2.25}
                         {"i":1,"c":0,"f":"write","a":2,"t0":1.5,"t1":3}"#;
    let message = "file:2:1: found a second invocation of client 0 at 1.5, expected its operation \
                   of line 1 to return first, at 2.25";
    assert_eq!(refused(overlapping), message);
    assert_eq!(
        refused(&overlapping.replace("2.25", "0.25")),
        "file:1:1: found `t1` 0.25, expected `t0`, 0.5, or later"
    );

    for time in ["\"noon\"", "\"2026-13-01T00:00:00Z\"", "1e99", "true"] {
        let error = refused(&overlapping.replace("1.5", time));
        assert!(
            error.starts_with(&format!(
                "file:2:1: found {time}, expected a time as `t0`: a number, or a date"
            )),
            "{error}"
        );
    }
}
