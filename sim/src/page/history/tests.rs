//! Tests that a page holds its data, and that no value in a history can change its markup.

use super::*;
use serde_json::json;
use squall_checkers::format::{self, ReadOptions};
use squall_checkers::linearizability::{Limits, Verdict};
use std::collections::BTreeMap;

/// The page of a register's history, read as a file.
fn page(file: &str, edn: &str) -> String {
    let mut page = String::new();
    let bytes = edn.as_bytes().to_vec();
    let read =
        format::read_untyped("register", None, file, bytes, &ReadOptions::default(), &mut |runs| {
            let Verdict::Illegal(illegal) = runs[0].check(Limits::default(), &mut |_| {}) else {
                panic!("the read is stale")
            };
            let (why, text) = runs[0].explain(&illegal, Limits::default());
            let (verdict, orders) = ("illegal", BTreeMap::new());
            let why = Some((&why, &*text));
            let judged = Judged {
                file,
                model: "register",
                run: runs[0],
                verdict,
                limit: None,
                orders: &orders,
                why,
            };
            page = html(&judged).expect("numbers and text are JSON");
        });
    read.expect("a history");
    page
}

fn stale(value: &str) -> String {
    format!(
        "[{{:process 0, :type :invoke, :f :write, :value {value}}}
 {{:process 0, :type :ok, :f :write, :value {value}}}
 {{:process 3, :type :invoke, :f :write, :value 9}}
 {{:process 1, :type :invoke, :f :write, :value 2}}
 {{:process 1, :type :ok, :f :write, :value 2}}
 {{:process 2, :type :invoke, :f :read, :value nil}}
 {{:process 2, :type :ok, :f :read, :value {value}}}]"
    )
}

/// The page without the parts that all pages share.
fn without_assets(page: &str) -> String {
    let page = page.replace(&[super::super::STYLE, STYLE].concat(), "(style)\n");
    page.replace(&SCRIPTS.concat(), "(script)\n")
}

#[expect(clippy::disallowed_methods, reason = "insta names its files by it")]
#[test]
fn a_small_page_as_a_whole() {
    insta::assert_snapshot!(without_assets(&page("stale.edn", &stale("1"))));
}

#[test]
fn hostile_values_and_names_stay_text() {
    let value =
        "</script><script>alert(1)</script><!-- {{script}} {{data}} &lt; \u{2028} \u{1f980}";
    let hostile =
        page("<img src=x onerror=alert(1)>&{{data}}.edn", &stale(&format!("\"{value}\"")));
    let harmless = page("stale.edn", &stale("1"));
    let count = |page: &str, part: &str| page.matches(part).count();
    for part in ["<", ">", "<script", "</script", "<!--"] {
        assert_eq!(count(&hostile, part), count(&harmless, part), "{part}");
    }

    let data = hostile
        .split_once("id=\"data\">")
        .and_then(|(_, rest)| rest.split_once("</script>"))
        .expect("it has data")
        .0;
    let data: serde_json::Value = serde_json::from_str(data).expect("JSON");
    assert_eq!(data["file"], "<img src=x onerror=alert(1)>&{{data}}.edn");

    let call = data["operations"][0][8].as_str().expect("a call");
    assert!(
        call.starts_with("write \"</script><script>alert(1)</script><!-- {{script}}"),
        "{call}"
    );
}

#[test]
fn faults_have_names_and_an_end_if_they_had_one() {
    let nemesis =
        |f: &str| format!("{{:process :nemesis, :type :info, :f {f}, :value \"</script>\"}}\n");
    let faults = nemesis(":kill") + &nemesis(":kill") + &nemesis(":start") + &nemesis(":partition");
    let page = page("faulty.edn", &stale("1").replacen('[', &format!("[{faults}"), 1));
    let data = page
        .split_once("\"faults\":")
        .and_then(|(_, rest)| rest.split_once(",\"orders\""))
        .expect("it has faults")
        .0;
    let data: serde_json::Value = serde_json::from_str(data).expect("JSON");
    let details = "\"</script>\"";
    let kill = json!(["kill", "nemesis", details, 0, 2, 1]);
    assert_eq!(
        data,
        json!([
            kill,
            ["start", "nemesis", details, 2, 2, 3],
            ["partition", "nemesis", details, 3, null, 4]
        ])
    );
}

#[test]
fn names_turn_nothing_around() {
    let page = page("a\u{202e}\u{1b}\n\u{200b}b.edn", &stale("1"));
    assert!(page.contains(r"<title>a\u{202e}\u{1b}\n\u{200b}b.edn: illegal</title>"), "{page}");
    let is_shown =
        |character: char| character == '\n' || squall_checkers::printable::is_printable(character);
    assert_eq!(page.chars().find(|character| !is_shown(*character)), None);
}

#[test]
fn nothing_is_loaded_from_elsewhere() {
    let page = page("stale.edn", &stale("1"));
    for part in ["http:", "https:", "url(", "@import", "import(", "fetch(", "src="] {
        assert!(!page.contains(part), "{part}");
    }
    assert!(page.contains("default-src 'none'"));
}
