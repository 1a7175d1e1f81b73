//! Permanent faults: the remaining nodes must make progress, a lack of progress must be found, and
//! the switches against such faults must be necessary. Outages: a healthy quorum must also answer
//! writes while faults happen.
//!
//! Not here: the choice of the healthy quorum (`run/phases/clique.rs`), the bundled scenarios
//! themselves (`scenarios.rs`).

// With planted nondeterminism, every verdict is `Nondeterminism`.
#![cfg(not(feature = "unordered"))]

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use squall_checkers::violation::Property;
use squall_raft::config::Config;
use squall_sim::campaign::single::{How, Judged, judge};
use squall_sim::campaign::sweep::{Job, Named, RUNS_FOR_MARKS, Report, Sweep};
use squall_sim::campaign::verdict::Verdict;
use squall_sim::plan::Plan;
use squall_sim::run::subject::KvSubject;
use squall_sim::run::{Options, Run};
use squall_sim::scenario::{self, Expect, Mark, Range, Scenario};

fn bundled(name: &str) -> Scenario {
    scenario::load(name).expect("bundled").remove(0).scenario().expect("valid")
}

fn run(scenario: &Scenario, seed: u64, how: How) -> Judged {
    judge(Arc::new(Plan::draw("liveness", scenario, seed)), &KvSubject, how)
        .expect("valid settings")
}

fn sweep(scenario: Scenario, seeds: u64) -> Report {
    let scenarios = [Named { name: "liveness".to_owned(), scenario }];
    let jobs: Vec<Job> = (0..seeds).map(|seed| Job { scenario: 0, seed, twice: false }).collect();
    let stop = AtomicBool::new(false);
    Sweep { scenarios: &scenarios, jobs: &jobs, workers: 1, how: How::default(), stop: &stop }
        .run(&|_, _| ())
        .expect("valid settings")
}

/// The message of the first liveness failure within this many seeds. No other failure may be found.
fn stall(scenario: &Scenario, seeds: u64, how: How) -> String {
    let failure =
        (0..seeds).find_map(|seed| run(scenario, seed, how).failure).expect("a stall is found");
    assert_eq!(
        (failure.property, failure.verdict.code()),
        (Property::Liveness, 11),
        "{}",
        failure.message
    );
    failure.message
}

/// A scenario with three nodes, of which these are dead for ever.
fn dead(nodes: &[u64], more: &str) -> Scenario {
    let kills: Vec<_> = nodes
        .iter()
        .map(|n| format!(r#"(when: At("300ms"), permanent: true, what: Kill(Node({n})))"#))
        .collect();
    let text = format!(
        r#"Scenario(nodes: 3, safety: "600ms", clients: [Kv()], faults: [{}], {more})"#,
        kills.join(", ")
    );
    Scenario::parse("dead", &text).expect("a valid scenario")
}

#[test]
fn a_leader_that_is_heard_and_hears_nobody_needs_check_quorum() {
    let mut scenario = bundled("deaf-for-ever");
    assert_eq!(sweep(scenario.clone(), 5).verdict(), Verdict::Pass);
    scenario.engine.check_quorum = Range::fixed(false);
    let message = stall(&scenario, 2, How::default());
    assert!(
        message.contains("after all but node") && message.contains("nothing new is committed"),
        "{message}"
    );
}

#[test]
fn a_leader_that_reaches_too_few_needs_check_quorum_where_some_stay_loyal() {
    let mut scenario = bundled("partial-mesh");
    assert_eq!(sweep(scenario.clone(), 5).verdict(), Verdict::Pass);
    scenario.engine.check_quorum = Range::fixed(false);
    let message = stall(&scenario, 40, How::default());
    assert!(
        message.contains("all but nodes 4, 5 was healed") && message.contains("there is no leader"),
        "{message}"
    );
}

#[test]
fn nodes_that_come_and_go_need_pre_votes() {
    let mut scenario = bundled("flapping-for-ever");
    assert_eq!(sweep(scenario.clone(), 5).verdict(), Verdict::Pass);
    scenario.engine.pre_vote = Range::fixed(false);
    let message = stall(&scenario, 2, How::default());
    assert!(message.contains("leaders do not stay"), "{message}");
}

#[test]
fn a_hub_that_is_up_to_date_leads_without_a_clique_because_of_check_quorum() {
    let mut scenario = bundled("quorum-loss");
    assert_eq!(sweep(scenario.clone(), 5).verdict(), Verdict::Pass);
    scenario.engine.check_quorum = Range::fixed(false);
    stall(&scenario, 2, How::default());
}

/// The stall is expected because the hub's log is behind. Without that, the run passes, and this is
/// reported.
#[test]
fn a_hub_that_is_behind_is_why_nobody_is_elected() {
    let mut scenario = bundled("constrained-election");
    assert_eq!(sweep(scenario.clone(), 5).verdict(), Verdict::Pass);
    scenario.faults.remove(0);
    let judged = run(&scenario, 1, How::default());
    let failure = judged.failure.expect("it is not as expected");
    assert_eq!((failure.verdict.code(), failure.property), (11, Property::Expect));
    assert!(
        failure.message.starts_with("found a run that passed, expected a stall"),
        "{}",
        failure.message
    );
}

/// Without their expectations, the two scenarios with a hub count as unavailable, because nothing
/// can be demanded of them.
#[test]
fn what_a_file_expects_overrides_the_oracle() {
    for name in ["quorum-loss", "constrained-election"] {
        let mut scenario = bundled(name);
        scenario.expect = Expect::Pass;
        let judged = run(&scenario, 1, How::default());
        assert_eq!(
            (judged.verdict(), judged.verdict().code()),
            (Verdict::Unavailable, 0),
            "{name}"
        );
        assert!(
            judged
                .outcome
                .is_some_and(|outcome| outcome.unavailable && outcome.violation.is_none()),
            "{name}"
        );
    }
}

#[test]
fn runs_without_a_core_are_counted_apart_and_too_many_of_them_are_vacuous() {
    let few = sweep(dead(&[1, 2], ""), 3);
    let tally = &few.tallies[0];
    assert_eq!((tally.runs, tally.passed, tally.unavailable, few.failed.len()), (3, 0, 3, 0));
    assert_eq!((few.verdict(), few.verdict().code()), (Verdict::Unavailable, 0));

    let many = sweep(dead(&[1, 2], ""), RUNS_FOR_MARKS);
    assert_eq!(
        (many.verdict(), many.verdict().code(), many.failed.len()),
        (Verdict::Vacuous, 15, 0)
    );

    let expected = sweep(dead(&[1, 2], "expect: Unavailable"), RUNS_FOR_MARKS);
    assert_eq!((expected.verdict(), expected.tallies[0].passed), (Verdict::Pass, RUNS_FOR_MARKS));
    let wrong = sweep(dead(&[1], "expect: Unavailable"), 2);
    assert_eq!((wrong.verdict().code(), wrong.failed.len()), (11, 2));
    assert_eq!(
        wrong.failed[0].failure.message,
        "found a run that passed, expected a run without a healthy quorum"
    );
}

#[test]
fn the_loss_of_spare_nodes_leaves_a_core() {
    let parse = |faults: &str| {
        Scenario::parse(
            "spare",
            &format!(r#"Scenario(nodes: 5, safety: "2s", clients: [Kv()], faults: [{faults}])"#),
        )
    };
    let kills =
        r#"(when: At("1500ms"), every: "100ms", permanent: true, what: Kill(As("lost", Spare)))"#;
    let wipe = r#"(when: At("1s"), what: WipeDisk(Node(1))),"#;
    let shrink = r#"(when: At("1s"), what: Change(learner: [Node(3), Node(4), Node(5)])),"#;
    for (before, killed) in [("", 2), (wipe, 1), (shrink, 3)] {
        let tally = sweep(parse(&format!("{before}{kills}")).expect("valid"), 3).tallies.remove(0);
        assert_eq!((tally.passed, tally.faults["kill"]), (3, 3 * killed), "{before}");
    }
    let error = parse("(when: On(event: Append), what: Kill(Spare))").expect_err("it has no time");
    assert!(error.to_string().contains("the trigger `At` or `Between`"), "{error}");
}

#[test]
fn who_is_dead_for_ever_is_outside_the_core_and_nothing_waits_for_it() {
    let judged = run(&dead(&[2], ""), 3, How::default());
    assert_eq!(judged.verdict(), Verdict::Pass, "{:?}", judged.failure);
    let outcome = judged.outcome.expect("it ends");
    assert_eq!(outcome.marks.get(&Mark::CoreSmallerThanCluster), Some(&1));
    assert_eq!(
        outcome.leaders,
        run(&dead(&[2], ""), 3, How::default()).outcome.expect("it ends").leaders
    );
}

/// With this mutant, the first leader stays leader for ever. So the cluster stalls once a permanent
/// fault hits it.
#[cfg(feature = "mutants")]
#[test]
fn a_cluster_that_elects_once_is_found_where_its_leader_is_lost_for_ever() {
    let how = How { bug: Some(squall_raft::mutants::Mutant::Z01), ..How::default() };
    for name in ["deaf-for-ever", "mute-for-ever", "deaf-candidate", "quorum-loss"] {
        stall(&bundled(name), 2, how);
    }
}

/// Node 1 has halted when the healing comes, and its disk is damaged. So it starts later.
#[test]
fn delays_end_with_the_healing_for_a_node_that_is_down() {
    let text = r#"Scenario(nodes: 5, safety: "3s", clients: [Kv()], faults: [
        (when: At("1s"), what: RotAt(who: Node(1), bits: 1, entry: 20)),
        (when: At("1500ms"), lasts: "500ms", what: Link(from: All, to: All, latency: "60s")),
        (when: At("2s"), what: DiskErrors(who: Node(1))),
        (when: At("2100ms"), lasts: "10ms", what: Kill(Node(1)))])"#;
    assert_eq!(
        sweep(Scenario::parse("late", text).expect("a valid scenario"), 4).verdict(),
        Verdict::Pass
    );
}

#[test]
fn marks_of_cuts_go_by_the_links_of_the_leader() {
    let marks = |cut: &str| {
        let text = format!(
            r#"Scenario(nodes: 5, safety: "1500ms", clients: [Kv()], faults: [(when: At("1s"), what: Cut({cut}))])"#
        );
        let outcome =
            run(&Scenario::parse("cut", &text).expect("a valid scenario"), 1, How::default())
                .outcome;
        let marks = outcome.expect("an outcome").marks;
        [Mark::OneWayCutOfLeader, Mark::MinorityPartition, Mark::MajorityPartition]
            .map(|mark| marks.contains_key(&mark))
    };
    assert_eq!(marks("OneWay(from: Follower, to: Leader)"), [true, false, false]);
    assert_eq!(marks("Groups([[1], [2], [3], [4], [5]])"), [false, true, false]);
    assert_eq!(marks("Split(with: Leader, size: 3)"), [false, false, true]);
}

fn with_writers(fields: &str) -> String {
    format!(
        r#"Scenario(nodes: 3, safety: "12s", clients: [Kv(value_bytes: 400, load: Rate(per_second: 20))], {fields})"#
    )
}

fn plan_with_writers(fields: &str) -> Arc<Plan> {
    Arc::new(Plan::draw(
        "outages",
        &Scenario::parse("outages.ron", &with_writers(fields)).expect("a valid scenario"),
        1,
    ))
}

/// Returns whether a run has an outage. It may have no other failure.
fn has_outage(faults: &str, expect: &str) -> bool {
    let judged = judge(
        plan_with_writers(&format!("faults: [{faults}], expect: {expect}")),
        &KvSubject,
        How::default(),
    )
    .expect("valid settings");
    let Some(failure) = judged.failure else { return false };
    assert_eq!(
        (failure.property, failure.verdict.code()),
        (Property::Liveness, 11),
        "{}",
        failure.message
    );
    assert!(failure.message.starts_with("check outages: found an outage"), "{}", failure.message);
    true
}

/// The leader refuses each command as if it were busy.
#[test]
fn an_outage_ends_a_run_before_the_healing() {
    let no_room = |_, config: &mut Config| config.limits.uncommitted_bytes_max = 100;
    let run = Run::<KvSubject>::with_engine(
        plan_with_writers(""),
        KvSubject,
        Options::default(),
        no_room,
        &mut (),
    )
    .expect("valid settings");

    let outcome = run.finish(&mut ());
    let violation = outcome.violation.expect("no write is answered");
    assert!(
        violation.message.contains("the nodes 1, 2, 3 were a healthy and linked quorum"),
        "{violation}"
    );
    assert!(
        (4_500..6_000).contains(&(outcome.virtual_ns / 1_000_000)),
        "15 election timeouts are 4.5 s: {violation}"
    );
}

#[test]
fn an_election_counts_against_the_bound_of_a_scenario() {
    let kill = r#"(when: At("2s"), what: Kill(Leader))"#;
    assert!(has_outage(kill, r#"ServesWithin("50ms")"#));
    assert!(!has_outage(kill, r#"ServesWithin("2s")"#));
    assert!(!has_outage("", r#"ServesWithin("100ms")"#), "the first election does not count");
}

#[test]
fn no_answer_is_demanded_without_a_healthy_quorum() {
    let faults = [
        "Kill(All)",
        "Pause(All)",
        "StallDisk(All)",
        "Cut(OneWay(from: All, to: All))",
        "Link(from: All, to: All, loss_ppm: 950_000)",
        "Messages(from: Leader, to: Others, kinds: [\"append\"], loss_ppm: 1_000_000)",
    ];

    for what in faults {
        assert!(
            !has_outage(
                &format!(r#"(when: At("2s"), lasts: "8s", what: {what})"#),
                r#"ServesWithin("2s")"#
            ),
            "{what}"
        );
    }
}

/// The quorum needs a follower that has missed two seconds of writes, and its link is very narrow.
#[test]
fn only_the_usual_bound_leaves_time_to_catch_up() {
    let faults = r#"(when: At("1s"), until: "3s", what: Kill(As("late", Follower))),
        (when: At("2900ms"), what: Kill(Follower)),
        (when: At("2900ms"), what: Bandwidth(from: All, to: All, bytes_per_second: 2_000))"#;
    assert!(!has_outage(faults, "Pass"));
    assert!(has_outage(faults, r#"ServesWithin("6s")"#));
}

#[test]
fn a_bound_of_no_time_is_refused() {
    let error = Scenario::parse("outages.ron", &with_writers(r#"expect: ServesWithin("0s")"#))
        .expect_err("no cluster is that fast");
    assert!(error.to_string().contains("10ms"), "{error}");
}
