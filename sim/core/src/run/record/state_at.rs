//! The state of all nodes at a virtual time.
//!
//! A step may pass the wanted time, and only its end shows that. So a first run counts the steps up
//! to that time ([`StepCount`]), and a second one looks at the nodes after the last of them
//! ([`Glance`]). Not here: the text for the state of one node ([`Described::view`]).

use std::fmt;

use serde::{Serialize, Serializer};

use super::text::Seconds;
use crate::system::{Described, View};
use crate::world::{Nodes, Observer, Status, WorldEvent};

/// One node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[doc(hidden)]
pub struct NodeState {
    pub node: u64,
    #[serde(serialize_with = "word")]
    pub status: Status,
    /// `None` if the node is down, or still reads its disk.
    #[serde(flatten, serialize_with = "fields")]
    pub view: Option<View>,
}

impl NodeState {
    /// The states of all nodes.
    pub fn all<P: Described>(nodes: &dyn Nodes<P>) -> Vec<Self> {
        let mut states = Vec::new();
        nodes.each_node(&mut |look| {
            let view = look.process.and_then(|process| process.view(look.local));
            states.push(Self { node: look.node.0, status: look.status, view });
        });
        states
    }

    /// The state in sentences, each of which begins with the node.
    pub fn lines(&self) -> Vec<String> {
        let node = self.node;
        let mut paused = match self.status {
            Status::Down => return vec![format!("n{node} is down")],
            Status::Up => "",
            Status::Paused => "is paused and ",
        };
        let Some(view) = &self.view else { return vec![format!("n{node} {paused}reads its disk")] };
        view.lines
            .iter()
            .map(|line| format!("n{node} {}{line}", std::mem::take(&mut paused)))
            .collect()
    }
}

fn word<S: Serializer>(status: &Status, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(match status {
        Status::Down => "down",
        Status::Up => "up",
        Status::Paused => "paused",
    })
}

fn fields<S: Serializer>(view: &Option<View>, to: S) -> Result<S::Ok, S::Error> {
    view.as_ref().map(|view| &view.fields).serialize(to)
}

/// The state of all nodes at a time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[doc(hidden)]
pub struct StateAt {
    /// The wanted time.
    pub at_ns: u64,
    /// The number and the time of the last event that the state includes.
    pub event: u64,
    pub event_at_ns: u64,
    /// Events up to the wanted time that the state does not include. Some arenas can only be looked
    /// at between long steps.
    pub later_events: u64,
    /// True if the run ended before the wanted time. This is then its last state.
    pub after_end: bool,
    pub nodes: Vec<NodeState>,
}

/// A title and a line for each node, then for each follower that it leads.
impl fmt::Display for StateAt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { at_ns, event, event_at_ns, later_events, after_end, nodes } = self;
        write!(
            f,
            "state at {}, after event #{event} at {}",
            Seconds(*at_ns),
            Seconds(*event_at_ns)
        )?;
        if *after_end {
            f.write_str(", the last one of the run")?;
        }

        if *later_events > 0 {
            write!(
                f,
                "; {later_events} later events are missing, because this arena shows its nodes \
                 only between long steps"
            )?;
        }
        nodes.iter().flat_map(NodeState::lines).try_for_each(|line| write!(f, "\n  {line}"))
    }
}

/// Counts the steps of a run up to a time.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct StepCount {
    at_ns: u64,
    steps: u64,
    /// The number of the last event up to that time.
    last_event: u64,
    has_passed: bool,
}

impl StepCount {
    pub const fn until(at_ns: u64) -> Self {
        Self { at_ns, steps: 0, last_event: 0, has_passed: false }
    }
}

impl<P: Described> Observer<P> for StepCount {
    fn event(&mut self, at_ns: u64, number: u64, _event: WorldEvent<'_, P>) {
        if at_ns <= self.at_ns {
            self.last_event = number;
        }
    }

    fn stepped(&mut self, at_ns: u64, _number: u64, _nodes: &dyn Nodes<P>) {
        self.has_passed |= at_ns > self.at_ns;
        self.steps += u64::from(!self.has_passed);
    }
}

/// Looks at the nodes after as many steps as were counted.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Glance {
    counted: StepCount,
    steps: u64,
    event_at_ns: u64,
    seen: Option<StateAt>,
}

impl Glance {
    pub const fn after(counted: StepCount) -> Self {
        Self { counted, steps: 0, event_at_ns: 0, seen: None }
    }

    pub fn seen(self) -> Option<StateAt> {
        self.seen
    }
}

impl<P: Described> Observer<P> for Glance {
    fn event(&mut self, at_ns: u64, _number: u64, _event: WorldEvent<'_, P>) {
        self.event_at_ns = at_ns;
    }

    fn stepped(&mut self, _at_ns: u64, number: u64, nodes: &dyn Nodes<P>) {
        self.steps += 1;
        let StepCount { at_ns, steps, last_event, has_passed } = self.counted;
        if self.steps == steps {
            self.seen = Some(StateAt {
                at_ns,
                event: number,
                event_at_ns: self.event_at_ns,
                later_events: last_event.saturating_sub(number),
                after_end: !has_passed,
                nodes: NodeState::all(nodes),
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use squall_raft::node::Node;
    use squall_raft::observation::Observation;

    use super::*;
    use crate::plan::Plan;
    use crate::run::subject::{KvSubject, Subject};
    use crate::run::{Options, Run};
    use crate::scenario::Scenario;

    type Machine = <KvSubject as Subject>::Machine;

    fn run(observer: &mut dyn Observer<Node<Machine>>) {
        let text = r#"Scenario(nodes: 3, safety: "600ms", clients: [Kv(count: 2)])"#;
        let scenario = Scenario::parse("brief.ron", text).expect("a valid scenario");
        let plan = Arc::new(Plan::draw("brief", &scenario, 5));
        let run = Run::new(plan, KvSubject, Options::default(), observer).expect("valid settings");
        run.finish(observer);
    }

    fn state_at(at_ns: u64) -> StateAt {
        let mut counted = StepCount::until(at_ns);
        run(&mut counted);
        let mut glance = Glance::after(counted);
        run(&mut glance);
        glance.seen().expect("a state")
    }

    /// Every change of a commit index: its time, the node and the index. A restart begins with 0.
    #[derive(Default)]
    struct Commits(Vec<(u64, u64, u64)>);

    impl Observer<Node<Machine>> for Commits {
        fn event(&mut self, at_ns: u64, _number: u64, event: WorldEvent<'_, Node<Machine>>) {
            match event {
                WorldEvent::Booted { node, .. } => self.0.push((at_ns, node.0, 0)),
                WorldEvent::Observed {
                    node,
                    observation: Observation::Committed { index, .. },
                } => {
                    self.0.push((at_ns, node.0, index.0));
                }
                _ => {}
            }
        }
    }

    #[test]
    fn a_state_has_everything_up_to_its_time_and_nothing_later() {
        let mut commits = Commits::default();
        run(&mut commits);
        let (middle_ns, ..) = commits.0[commits.0.len() / 2];
        for at_ns in [0, middle_ns - 1, middle_ns, u64::MAX] {
            let mut expected: BTreeMap<u64, u64> = (1..=3).map(|node| (node, 0)).collect();
            expected.extend(
                commits
                    .0
                    .iter()
                    .filter(|(then_ns, ..)| *then_ns <= at_ns)
                    .map(|(_, node, index)| (*node, *index)),
            );

            let state = state_at(at_ns);
            let commit_index = |state: &NodeState| {
                state
                    .view
                    .as_ref()
                    .and_then(|view| view.fields["commit_index"].as_u64())
                    .unwrap_or(0)
            };

            assert_eq!(
                state
                    .nodes
                    .iter()
                    .map(|state| (state.node, commit_index(state)))
                    .collect::<BTreeMap<_, _>>(),
                expected
            );

            assert_eq!(
                (state.at_ns, state.later_events, state.after_end),
                (at_ns, 0, at_ns == u64::MAX)
            );
        }
    }

    #[test]
    fn the_text_names_the_time_and_tells_of_every_node_and_follower() {
        let state = state_at(u64::MAX);
        let text = state.to_string();
        assert!(
            text.starts_with("state at ") && text.contains(", the last one of the run\n  n1 "),
            "{text}"
        );
        assert_eq!(text.lines().count(), 1 + 3 + 2, "{text}");
        assert_eq!(text.matches(" leads in term ").count(), 1, "{text}");
        assert_eq!(text.matches(": last heard ").count(), 2, "{text}");
    }
}
