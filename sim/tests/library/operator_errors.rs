//! The atlas holds back an operator error that nobody can notice, and the judges see the loss that
//! it would cause.

use std::sync::Arc;

use squall_checkers::violation::Property;
use squall_sim::arena::ArenaKind;
use squall_sim::campaign::single::{How, Judged, judge};
use squall_sim::plan::Plan;
use squall_sim::run::subject::KvSubject;
use squall_sim::scenario::{Mark, Scenario};

/// Node 3 is cut off from a time on. Node 2 gets a backup from 1.5 s, and is then alone with
/// node 3.
fn restored(cut_at: &str, is_free: bool, arena: ArenaKind) -> Judged {
    let expect = if is_free { "Stalls" } else { "Pass" };
    let text = format!(
        r#"Scenario(nodes: 3, safety: "7s", clients: [Kv()], expect: {expect}, faults: [
            (when: At("{cut_at}"), until: "4s", what: Cut(Isolate(Node(3)))),
            (when: At("3500ms"), until: "4s", outside_atlas: {is_free}, what: RestoreBackup(who: Node(2), age: "2s")),
            (when: At("4s"), until: "6s", what: Kill(Node(1))),
        ])"#
    );
    let plan = Plan::draw(
        "restored",
        &Scenario::parse("restored.ron", &text).expect("a valid scenario"),
        1,
    );
    judge(Arc::new(plan), &KvSubject, How { arena, ..How::default() }).expect("valid settings")
}

#[test]
fn a_backup_is_refused_if_the_others_have_heard_more_and_forbidden_otherwise() {
    for arena in ArenaKind::ALL {
        for (cut_at, is_noticed) in [("2500ms", true), ("1s", false)] {
            let Judged { failure, outcome, .. } = restored(cut_at, false, arena);
            let outcome = outcome.unwrap();
            let found = (
                outcome.marks.contains_key(&Mark::ImpostorHalted),
                outcome.suppressed.contains_key("restore_backup"),
            );
            assert_eq!((failure, found), (None, (is_noticed, !is_noticed)), "{arena} {cut_at}");
        }
    }
}

#[test]
fn a_backup_that_nobody_can_notice_loses_writes() {
    let violation = restored("1s", true, ArenaKind::World).outcome.unwrap().violation.unwrap();
    assert_eq!(violation.property, Property::LeaderCompleteness, "{violation}");
}
