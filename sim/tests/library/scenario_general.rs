//! The general scenario draws every setting, every fault and every event, and other files can do
//! the same.

use std::collections::{BTreeMap, BTreeSet};

use squall_sim::plan::{Plan, When};
use squall_sim::scenario::{Event, GENERAL, Range, Scenario, What, load};

#[test]
fn its_plans_are_valid_and_have_every_row_of_the_tables() {
    let scenario = load(GENERAL).unwrap()[0].scenario().unwrap();
    let (mut kinds, mut events) = (BTreeSet::new(), BTreeSet::new());
    let mut settings: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for seed in 0..60 {
        let plan = Plan::draw(GENERAL, &scenario, seed);
        assert_eq!(plan.validate(), Ok(()), "seed {seed}");
        for fault in &plan.faults {
            kinds.insert(fault.what.kind());
            events.extend(if let When::On { event, .. } = fault.when { Some(event) } else { None });
        }
        let engine = serde_json::to_value(plan.engine).unwrap();
        for part in [
            serde_json::to_value(&scenario.engine).unwrap(),
            serde_json::to_value(scenario.engine.limits).unwrap(),
        ] {
            for name in part.as_object().unwrap().keys().filter(|name| *name != "priority") {
                let drawn = engine.get(name).or(engine["limits"].get(name));
                settings.entry(name.clone()).or_default().insert(format!("{drawn:?}"));
            }
        }
    }

    assert_eq!(
        (kinds, events),
        (What::bare_kinds().chain(["light_snapshots"]).collect(), Event::ALL.into())
    );
    settings.retain(|_, values| values.len() < 2);
    assert_eq!(settings, BTreeMap::new());
}

#[test]
fn a_file_keeps_the_settings_that_it_names() {
    let parse = |engine: &str| {
        Scenario::parse(
            "mine.ron",
            &format!("Scenario(nodes: 3, safety: \"2s\", clients: [Kv()],\nengine: {engine})"),
        )
    };

    for written in [
        "Anything(witnesses: 1)",
        "Anything(witnesses: 1,)",
        "Anything(\n    witnesses: 1, // one\n)",
    ] {
        let engine = parse(written).unwrap().engine;
        assert_eq!(
            (engine.witnesses, engine.database),
            (Range::fixed(1), Range { low: false, high: true }),
            "{written}"
        );
    }

    assert_eq!(parse("Anything()").unwrap().engine, parse("Anything").unwrap().engine);
    let error = parse("Anything(witneses: 1)").unwrap_err();
    assert_eq!((error.line, error.column), (2, 18), "{error}");
    assert!(
        ["Anything(", "Anything(,", "Anything(,,)"]
            .into_iter()
            .all(|broken| parse(broken).is_err())
    );
}
