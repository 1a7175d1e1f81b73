//! Annotations: the faults that the nemesis injected during the operations.

use squall_checkers::format::{Annotation, ReadOptions, read_all};
use squall_checkers::model::register::Register;

fn annotations(text: &str) -> Vec<Annotation> {
    let mut runs = read_all(&Register::default(), "file", text.as_bytes(), &ReadOptions::default())
        .expect("a history");
    assert_eq!(runs.len(), 1);
    let run = runs.remove(0);
    assert_eq!(run.recorded.history.operations().len(), 1, "the write");
    run.annotations
}

fn nemesis(events: &[&str]) -> String {
    let line = |rest: &&str| format!("{{:process :nemesis, :type :info, {rest}}}\n");
    let events: String = events.iter().map(line).collect();
    format!(
        "{{:process 0, :type :invoke, :f :write, :value 1}}\n\
         {events}{{:process 0, :type :ok, :f :write, :value 1}}\n"
    )
}

#[test]
fn a_fault_lasts_until_it_is_taken_back() {
    let found = annotations(&nemesis(&[
        ":f :kill, :value :all",
        ":f :kill, :value {\"n1\" :killed}",
        ":f :pause",
        ":f :pause",
        ":f :start",
        ":f :start, :value {\"n1\" :started}",
    ]));

    let seen: Vec<_> = found
        .iter()
        .map(|one| (&*one.what, one.line, one.began_at, one.ended_at, one.undone_at))
        .collect();
    assert_eq!(
        seen,
        [
            ("kill", 2, 2, Some(3), Some(6)),
            ("pause", 4, 4, Some(5), None),
            ("start", 6, 6, Some(7), None)
        ]
    );

    assert_eq!(
        found.iter().map(|one| one.lasts).collect::<Vec<_>>(),
        [true, true, false],
        "a start after a kill is no fault"
    );
    assert_eq!(
        (&*found[0].by, &*found[0].details, &*found[1].details),
        ("nemesis", "{\"n1\" :killed}", "")
    );
}

#[test]
fn an_event_that_is_told_once_has_no_end_and_long_details_are_cut() {
    let nodes = "\"n1\" ".repeat(1000);
    let found = annotations(&nemesis(&[":f :start", &format!(":f :stop, :value [{nodes}]")]));
    assert_eq!(
        (found[0].ended_at, found[0].undone_at, found[1].ended_at),
        (None, Some(found[1].began_at), None)
    );
    assert!(found[1].details.starts_with("[\"n1\" \"n1\" ") && found[1].details.len() < 500);
}
