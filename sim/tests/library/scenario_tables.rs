//! The tables of the language, held against all bundled scenarios.

use squall_sim::plan::Plan;
use squall_sim::plan::written::canonical;
use squall_sim::scenario::text::Text;
use squall_sim::scenario::{Capability, Mark, Path, Scenario, What, bundled};

#[test]
fn names_differ_and_those_of_kinds_of_faults_mean_these() {
    let mut names: Vec<_> = Capability::ALL.iter().map(|capability| capability.name()).collect();
    names.sort_unstable();
    names.dedup();
    assert_eq!(names.len(), Capability::ALL.len());
    assert!(
        Mark::ALL
            .iter()
            .all(|mark| !names.contains(&mark.name()) && !What::KINDS.contains(&mark.name()))
    );

    let scenarios: Vec<Scenario> =
        bundled().iter().map(|source| source.scenario().expect("a valid scenario")).collect();
    for what in scenarios.iter().flat_map(|scenario| &scenario.faults).map(|fault| &fault.what) {
        let asked = what.asks_for();
        assert!(!asked.is_empty(), "{what:?}");
        if names.contains(&what.kind()) {
            assert_eq!(
                asked.iter().map(|capability| capability.name()).collect::<Vec<_>>(),
                [what.kind()]
            );
        }
    }
}

/// Marks that need certain faults or weather are useful only in scenarios that have these.
#[test]
fn marks_of_bundled_scenarios_need_what_their_faults_and_weather_ask_for() {
    for source in bundled() {
        let scenario = source.scenario().expect("a valid scenario");
        let mut asked = scenario.asks_for();
        asked.insert(Capability::DiskLatency);
        for mark in &scenario.sometimes {
            let needs = mark.needs();
            assert!(
                needs.is_empty() || needs.iter().any(|need| asked.contains(need)),
                "{}: {mark} {asked:?}",
                source.name
            );
        }
    }
}

#[test]
fn the_layout_is_that_of_every_plan() {
    for (source, seed) in bundled().iter().zip(0..).step_by(squall_effort::pick(8, 1)) {
        let scenario = source.scenario().expect("a valid scenario");
        let mut plan = Plan::draw(&source.name, &scenario, seed);
        // Further operations only repeat these lines.
        plan.clients.iter_mut().for_each(|client| client.operations.truncate(40));
        let plan = plan.to_ron();
        assert_eq!(canonical(&Text::new(&plan).value(&Path::new())), plan, "{}", source.name);
    }
}
