//! `OneOf(2, 4)`: each seed picks one of the values, and all other draws stay the same. An
//! ambiguous list is refused.
//!
//! Not here: whether every field with a range accepts choices (`scenario_guide.rs`).

use std::collections::BTreeSet;

use squall_sim::plan::{Ends, Plan};
use squall_sim::scenario::{Nanos, Range, Scenario};

fn scenario(more: &str) -> Scenario {
    let text = format!("Scenario(\n    safety: \"3s\", {more}\n)");
    Scenario::parse("storm.ron", &text).unwrap_or_else(|error| panic!("{error}"))
}

fn plans(scenario: &Scenario) -> impl Iterator<Item = Plan> {
    (0..40).map(|seed| Plan::draw("storm", scenario, seed))
}

#[test]
fn every_value_is_picked_and_nothing_between() {
    let scenario = scenario(
        r#"nodes: OneOf(2, 4, 7), clients: [Kv(keys: OneOf(1, 9)), Kv(keys: OneOf(1, 9), value_bytes: OneOf(8, (100, 200)))],
        engine: (election_timeout: OneOf(("100ms", "200ms"), ("1s", "2s")), heartbeat: "20ms", pre_vote: OneOf(true, false)),
        faults: [(when: At("1s"), lasts: OneOf("100ms", "1s"), what: Kill(Any))]"#,
    );
    assert_eq!(
        (scenario.nodes, scenario.clients[0].keys),
        (Range { low: 2, high: 7 }, Range { low: 1, high: 9 })
    );

    let mut seen = [const { BTreeSet::new() }; 4];
    let mut pairs = BTreeSet::new();
    for plan in plans(&scenario) {
        assert_eq!(plan.validate(), Ok(()));
        seen[0].insert(plan.nodes);
        seen[1].insert(plan.engine.election_timeout.low.0);
        seen[2].insert(u64::from(plan.engine.pre_vote));
        let Ends::After(lasts) = plan.faults[0].ends else { panic!("it has an end") };
        seen[3].insert(lasts.0);
        let most = |group: u64| {
            let clients = plan.clients.iter().filter(|client| client.id / 100 == group);
            clients.flat_map(|client| &client.operations).map(|operation| operation.key).max()
        };
        pairs.insert((most(0), most(1)));
    }

    let ms = |ms| Nanos::ms(ms).0;
    let wanted = [vec![2, 4, 7], vec![ms(100), ms(1_000)], vec![0, 1], vec![ms(100), ms(1_000)]];
    assert_eq!(seen.map(|seen| seen.into_iter().collect::<Vec<_>>()), wanted);
    assert_eq!(pairs.len(), 4, "equal sets are picked from apart: {pairs:?}");
}

#[test]
fn whatever_has_no_choices_is_drawn_as_before() {
    let rest = r#"clients: [Kv(keys: (1, 9))], network: (loss_ppm: (0, 90_000)),
        faults: [(when: Between("1s", "2s"), every: "300ms", lasts: ("10ms", "300ms"), what: Cut(Isolate(Any)))]"#;
    let (chosen, fixed) =
        (scenario(&format!("nodes: OneOf(3, 5), {rest}")), scenario(&format!("nodes: 3, {rest}")));
    for (chosen, fixed) in plans(&chosen).zip(plans(&fixed)) {
        assert_eq!(Plan { nodes: 3, ..chosen }, fixed);
    }
}

/// Comments and line breaks do not influence the draw.
#[test]
fn the_draw_depends_on_what_is_written_and_not_how() {
    let (one, other) = (
        scenario("nodes: OneOf(3, 5), clients: [Kv()]"),
        scenario("nodes: OneOf( // odd\n  3,\n  5,\n), clients: [Kv()]"),
    );
    assert!(plans(&one).eq(plans(&other)));
}

#[test]
fn what_code_changes_stays_changed() {
    let mut scenario = scenario(
        r#"nodes: OneOf(3, 5), clients: [Kv()], network: (loss_ppm: OneOf(0, 7)),
        faults: [(when: At("1s"), what: Kill(Any)), (when: At("1s"), lasts: OneOf("1ms", "5ms"), what: Pause(Any))]"#,
    );
    scenario.nodes = Range::fixed(4);
    scenario.faults.remove(0);
    let mut seen = BTreeSet::new();
    for plan in plans(&scenario) {
        let Ends::After(lasts) = plan.faults[0].ends else { panic!("it has an end") };
        assert_eq!((plan.nodes, plan.faults.len()), (4, 1));
        seen.insert((plan.network.loss_ppm, lasts));
    }
    assert_eq!(seen.len(), 4, "{seen:?}");
}

#[test]
fn choices_that_cannot_be_are_refused_at_their_place() {
    for (more, wanted) in [
        (
            "nodes: OneOf(2), clients: [Kv()]",
            "2:26: found `OneOf` with 1 values, expected 2 to 64 values",
        ),
        ("nodes: OneOf(), clients: [Kv()]", "found `OneOf` with 0 values"),
        ("nodes: OneOf(2, 9), clients: [Kv()]", "2:35: found `nodes` 9, expected from 1 to 7"),
        ("nodes: OneOf(2, OneOf(3, 4)), clients: [Kv()]", "2:35: found choices within choices"),
        ("nodes: OneOf(2, \"4s\"), clients: [Kv()]", "2:35: found `\"4s\"`, expected an integer"),
        (
            "nodes: 3, clients: [Kv()], swarm: OneOf(true, false)",
            "found `OneOf`, expected a single value",
        ),
        (
            "nodes: 3, clients: [Kv()], faults: [(when: At(\"1s\"), what: Kill(OneOf(Leader, \
             Any)))]",
            "found `OneOf`, expected a single value",
        ),
        // Each value is valid alone, but not with every value of the other field.
        (
            "nodes: 3, clients: [Kv()], engine: (election_timeout: OneOf((\"50ms\", \"90ms\"), \
             (\"1s\", \"2s\")), heartbeat: OneOf(\"20ms\", \"400ms\"))",
            "found `heartbeat` 400ms, expected at most half of the shortest election timeout",
        ),
        (
            "nodes: 3, clients: [Kv()], engine: (election_timeout: OneOf(\"1s\", \"2s\"))",
            "found `election_timeout` the single value 1s",
        ),
    ] {
        let error =
            Scenario::parse("storm.ron", &format!("Scenario(\n    safety: \"3s\", {more}\n)"))
                .expect_err(more)
                .to_string();
        assert!(error.contains(wanted), "{more}\n  says {error}\n  not  {wanted}");
    }
}

#[test]
fn a_range_that_may_mean_two_values_is_refused_with_both_readings() {
    for (written, readings) in [
        ("[2, 4]", "(2, 4) for anything from 2 to 4, or OneOf(2, 4) for one of these values"),
        ("[2, 3, 4]", "OneOf(2, 3, 4)"),
        ("(2, 3, 4)", "OneOf(2, 3, 4)"),
        ("Any(2, 4)", "OneOf(2, 4)"),
        ("Choice(2, 4)", "OneOf(2, 4)"),
    ] {
        let text = format!("Scenario(\n    nodes: {written}, safety: \"3s\", clients: [Kv()],\n)");
        let error = Scenario::parse("storm.ron", &text).expect_err(written);
        assert_eq!(
            (error.line, error.column, error.found),
            (2, 12, format!("`{written}`")),
            "{written}"
        );
        assert!(error.expected.contains(readings), "{}", error.expected);
    }

    for written in ["(2, 4)", "Between(2, 4)", "( 2, // two\n 4 )"] {
        assert_eq!(
            scenario(&format!("nodes: {written}, clients: [Kv()]")).nodes,
            Range { low: 2, high: 4 }
        );
    }
}
