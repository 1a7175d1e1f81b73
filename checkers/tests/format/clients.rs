//! Each operation of a client is judged, with the key and the values that the file means.

use super::{judge, read};
use squall_checkers::model::kv::Kv;
use squall_checkers::model::register::Register;

#[test]
fn a_client_with_a_name_is_judged_in_a_log() {
    assert!(!judge(
        &Register::default(),
        "0 :invoke :write 1\n0 :ok :write 1\n:final :invoke :read nil\n:final :ok :read 7\n"
    ));
}

#[test]
fn a_client_with_a_name_goes_on_after_a_timeout_and_has_no_other_operations() {
    let event =
        |kind: &str, f: &str| format!("{{:process \"a\" :type :{kind} :f :{f} :value 1}}\n");
    let written = event("invoke", "write") + &event("info", "write");
    assert!(judge(
        &Register::default(),
        &(written.clone() + &event("invoke", "read") + &event("ok", "read"))
    ));
    assert!(read(&Register::default(), &(written + &event("invoke", "cas"))).is_err());
}

#[test]
fn a_return_has_the_key_of_its_invocation() {
    let text = "{:process 0 :type :invoke :f :read :key \"y\"}\n\
             {:process 0 :type :ok :f :read :key \"x\" :value nil}";
    let error = read(&Register::default(), text).unwrap_err().to_string();
    assert!(error.ends_with("expected the key that process 0 has invoked in line 1"), "{error}");
}

#[test]
fn events_go_by_the_meta_line_about_empty_strings() {
    let events = r#"{"process":0,"type":"invoke","f":"get","key":"x"}
{"process":0,"type":"ok","f":"get","key":"x","value":""}"#;
    assert!(
        judge(&Kv, events)
            && !judge(&Kv, &format!("{}\n{events}", r#"{"meta":{"absent":"null"}}"#))
    );
}

#[test]
fn operations_that_begin_at_one_time_may_come_in_any_order() {
    let lines = |t1| {
        [
            r#"{"i":1,"c":0,"f":"read","t0":5,"t1":9,"out":1}"#.to_owned(),
            format!(r#"{{"i":0,"c":0,"f":"write","a":1,"t0":5,"t1":{t1}}}"#),
        ]
    };
    assert!(judge(&Register::default(), &lines(5).join("\n")));
    assert!(read(&Register::default(), &lines(6).join("\n")).is_err());
}
