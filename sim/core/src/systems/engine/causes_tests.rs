//! Causes are compared with a full record of the same run.

use std::sync::Arc;

use squall_checkers::violation::{Evidence, Property, Violation};

use std::collections::BTreeMap;

use squall_raft::message::{Body, Message};
use squall_raft::node::Node;
use squall_raft::observation::Observation;
use squall_raft::process::Label as _;
use squall_raft::types::NodeId;

use crate::plan::Plan;
use crate::run::record::causes::*;
use crate::run::subject::{KvSubject, Subject};
use crate::run::tape::Recorder;
use crate::run::{Options, Run};
use crate::scenario::Scenario;
use crate::world::Observer;
use crate::world::WorldEvent;

type Machine = <KvSubject as Subject>::Machine;

const BRIEF: &str = r#"Scenario(
    nodes: 3,
    safety: "600ms",
    clients: [Kv(count: 4)],
    network: (loss_ppm: 20_000, duplicate_ppm: 50_000, reorder_ppm: 50_000),
    faults: [(when: At("300ms"), lasts: "100ms", what: Kill(Leader))],
)"#;

fn plan(seed: u64) -> Arc<Plan> {
    Arc::new(Plan::draw(
        "brief",
        &Scenario::parse("brief.ron", BRIEF).expect("a valid scenario"),
        seed,
    ))
}

fn run(seed: u64, observer: &mut dyn Observer<Node<Machine>>) {
    let run =
        Run::new(plan(seed), KvSubject, Options::default(), observer).expect("valid settings");
    assert_eq!(run.finish(observer).violation, None, "seed {seed}");
}

/// The numbers of an event and of its causes.
#[derive(Clone, Copy, Debug)]
struct Numbers {
    event: u64,
    decision: u64,
    release: Option<u64>,
}

/// Remembers all inputs, appends and commits, and checks the causes of each message.
#[derive(Default)]
struct Twin {
    causes: Causes,
    last_input: BTreeMap<NodeId, u64>,
    /// Each append that arrived: its receiver and its last index.
    appends: BTreeMap<u64, (NodeId, u64)>,
    /// Each commit: the node, the index, and the input before it.
    commits: Vec<(NodeId, u64, u64)>,
    /// Acknowledgements that waited for the disk.
    waited: Vec<Numbers>,
    /// Heartbeats with a commit index.
    told: u64,
}

impl Twin {
    fn sent(&mut self, from: NodeId, message: &Message, causes: Option<Numbers>) {
        let input = self.last_input.get(&from).copied();
        match message.body {
            Body::Appended { matched } => {
                let causes = causes.expect("an acknowledgement has a cause");
                assert_eq!(
                    self.appends.get(&causes.decision),
                    Some(&(from, matched.0)),
                    "{causes:?}"
                );
                assert_eq!(Some(causes.release.unwrap_or(causes.decision)), input, "{causes:?}");
                self.waited.extend(causes.release.map(|_| causes));
            }
            Body::Heartbeat { commit } if commit.0 > 0 => {
                let causes = causes.expect("a commit index has a cause");
                let first = self
                    .commits
                    .iter()
                    .find(|(node, index, _)| *node == from && *index >= commit.0);
                assert_eq!(
                    (Some(causes.decision), causes.release),
                    (first.map(|(.., input)| *input), None),
                    "{causes:?}"
                );
                self.told += 1;
            }
            _ => {}
        }
    }
}

impl Observer<Node<Machine>> for Twin {
    fn event(&mut self, at_ns: u64, number: u64, event: WorldEvent<'_, Node<Machine>>) {
        let causes = self.causes.follow(at_ns, number, &event).map(|because| {
            let events = Vec::from_iter(because.evidence().map(|evidence| evidence.event));
            Numbers { event: number, decision: events[0], release: events.get(1).copied() }
        });
        match event {
            WorldEvent::Booted { node, .. } => self.commits.retain(|(of, ..)| *of != node),
            WorldEvent::Delivered { to: node, message, .. } => {
                self.last_input.insert(node, number);
                if matches!(message.body, Body::Append { .. }) {
                    self.appends.insert(number, (node, message.label().last_index));
                }
            }
            WorldEvent::TimerFired { node, .. }
            | WorldEvent::RequestDelivered { to: node, .. }
            | WorldEvent::DiskDone { node, .. } => {
                self.last_input.insert(node, number);
            }
            WorldEvent::Observed { node, observation: Observation::Committed { index, .. } } => {
                self.commits.push((node, index.0, self.last_input[&node]));
            }
            WorldEvent::Sent { from, message, .. } => self.sent(from, message, causes),
            _ => {}
        }
    }
}

#[test]
fn messages_point_to_the_input_that_decided_about_them() {
    for seed in 0..4 {
        let mut twin = Twin::default();
        run(seed, &mut twin);
        assert!(
            twin.waited.len() > 20 && twin.told > 20,
            "seed {seed}: {} waited, {} told",
            twin.waited.len(),
            twin.told
        );
    }
}

/// The evidence of a made-up violation names an acknowledgement.
#[test]
fn evidence_has_the_decision_then_the_sync_then_the_message() {
    let mut twin = Twin::default();
    run(7, &mut twin);
    let Numbers { event, decision, release } = twin.waited[twin.waited.len() / 2];
    let judged = Evidence { event, at_ns: 0, node: 1, what: "acknowledged too early".to_owned() };
    let violation =
        Violation::new(Property::AcknowledgedDurable, "made up".to_owned()).because([judged]);
    let mut recorder = Recorder::of(&plan(7), None).explaining(violation);
    run(7, &mut recorder);
    let evidence = recorder.evidence();
    let events: Vec<_> = evidence.iter().map(|evidence| Some(evidence.event)).collect();
    assert_eq!(events, [Some(decision), release, Some(event)]);
    assert!(evidence[0].what.contains(" received append from node "), "{evidence:?}");
    assert!(evidence[1].what.ends_with(" completed a sync"), "{evidence:?}");
}
