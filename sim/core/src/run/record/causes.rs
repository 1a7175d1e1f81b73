//! The causes of events that do not simply follow from the input before them.
//!
//! A message with a promise waits for the disk, so a sync lets it go. An earlier input made the
//! node decide to send it. A heartbeat carries a commit that an earlier input caused. The tracker
//! keeps only the inputs to which such an event can point. It sees events and nothing else, so it
//! works in every arena and changes no run.
//!
//! After a pause, a node handles the end of a sync without an event. A leader's commit may then
//! point to the message before it.
//! Not here: the text of events ([`super::text`]).

use std::collections::{BTreeMap, VecDeque};

use squall_checkers::violation::Evidence;
use squall_raft::process::Label as _;
use squall_raft::types::NodeId;

use crate::system::{Described, Meaning, Question, Reported, Waits};
use crate::world::WorldEvent;

/// An input of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Cause {
    event: u64,
    at_ns: u64,
    node: u64,
    what: CauseKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CauseKind {
    /// A message, with the number of the event that sent it.
    Message {
        from: u64,
        kind: &'static str,
        sent: u64,
    },
    /// A request of a client or an operator.
    Request,
    /// The end of a sync.
    Sync,
    Timer,
}

impl CauseKind {
    const fn name(self) -> &'static str {
        match self {
            Self::Message { kind, .. } => kind,
            Self::Request => "request",
            Self::Sync => "sync",
            Self::Timer => "timer",
        }
    }
}

impl From<Cause> for Evidence {
    fn from(Cause { event, at_ns, node, what }: Cause) -> Self {
        let what = match what {
            CauseKind::Message { from, kind, sent } => {
                format!("node {node} received {kind} from node {from} (event {sent})")
            }
            CauseKind::Request => format!("node {node} received a request"),
            CauseKind::Sync => format!("the disk of node {node} completed a sync"),
            CauseKind::Timer => format!("the timer of node {node} fired"),
        };
        Self { event, at_ns, node, what }
    }
}

/// The causes of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Because {
    /// The input that decided about the event.
    decision: Cause,
    /// The later input that let it happen, if it had to wait for one.
    release: Option<Cause>,
    /// True if the node has had other inputs since the decision.
    is_earlier: bool,
}

impl Because {
    /// `last` is the node's last input. A release before the decision is none.
    fn new(decision: Cause, release: Option<Cause>, last: Option<Cause>) -> Self {
        let release = release.filter(|release| release.event > decision.event);
        Self { decision, release, is_earlier: last != Some(decision) }
    }

    /// The number of the event that decided.
    pub const fn decision(self) -> u64 {
        self.decision.event
    }

    /// The causes, the decision first.
    pub fn evidence(self) -> impl Iterator<Item = Evidence> {
        std::iter::once(self.decision).chain(self.release).map(Evidence::from)
    }
}

/// The beginning of the causes in an event's line. They end the line with a closing bracket.
#[doc(hidden)]
pub const BECAUSE_OF: &str = " (because of #";

/// Adds the causes of an event to its line, unless the only one is the input right before it.
pub(crate) fn with_causes(line: String, because: Option<Because>) -> String {
    let Some(Because { decision, release, is_earlier: true }) = because else { return line };
    let release = release.map_or_else(String::new, |release| {
        format!(", #{} {}", release.event, release.what.name())
    });
    format!("{line}{BECAUSE_OF}{} {}{release})", decision.event, decision.what.name())
}

/// The inputs of one boot to which later events can point.
#[derive(Clone, Debug, Default)]
struct Inputs {
    last: Option<Cause>,
    /// The sender of the last input and the number of the event that sent it, if it told a commit
    /// index.
    told_by: Option<(NodeId, u64)>,
    last_sync: Option<Cause>,
    /// The input that made the node a candidate.
    campaign: Option<Cause>,
    /// Questions without an answer, oldest first.
    questions: VecDeque<(Question, Cause)>,
    /// Every commit index so far and the input that caused it, in ascending order.
    commits: Vec<(u64, Cause)>,
}

impl Inputs {
    fn take(&mut self, input: Cause) {
        (self.last, self.told_by) = (Some(input), None);
    }

    fn take_message(&mut self, (from, sent): (NodeId, u64), meaning: Meaning, input: Cause) {
        self.take(input);
        self.told_by = meaning.tells_commit.then_some((from, sent));
        self.questions.extend(meaning.asks.map(|question| (question, input)));
    }

    /// Takes out the question of the last input if it is this one.
    fn take_last_question(&mut self, is_this: impl FnOnce(&Question) -> bool) -> Option<Cause> {
        let last = self.last;
        self.questions
            .pop_back_if(|(question, input)| Some(*input) == last && is_this(question))
            .map(|(_, input)| input)
    }

    /// Takes out a question that gets its answer. Answers that waited leave in the order of their
    /// questions, and each covers the earlier ones.
    fn take_question(&mut self, question: Question) -> Option<Cause> {
        self.take_last_question(|last| *last == question).or_else(|| {
            let at = self.questions.iter().position(|(asked, _)| *asked == question)?;
            self.questions.drain(..=at).next_back().map(|(_, input)| input)
        })
    }

    /// The input that caused the commit of an index.
    fn commit(&self, index: u64) -> Option<Cause> {
        let at = self.commits.partition_point(|(committed, _)| *committed < index);
        self.commits.get(at).filter(|_| index > 0).map(|(_, input)| *input)
    }

    fn of_message(&mut self, waits: Waits) -> Option<Because> {
        match waits {
            Waits::Nothing => None,
            Waits::Campaign => Some(Because::new(self.campaign?, self.last_sync, self.last)),
            Waits::Commit(index) => Some(Because::new(self.commit(index)?, None, self.last)),
            Waits::Refusal => {
                self.take_last_question(|_| true);
                None
            }
            Waits::Answer(question) => {
                Some(Because::new(self.take_question(question)?, self.last_sync, self.last))
            }
        }
    }
}

/// Finds the causes of events. It must see every event of a run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Causes(BTreeMap<NodeId, Inputs>);

impl Causes {
    /// The causes of an event; `None` if it is none of those that may have an earlier one.
    pub fn follow<P: Described>(
        &mut self,
        at_ns: u64,
        number: u64,
        event: &WorldEvent<'_, P>,
    ) -> Option<Because> {
        let cause = |node: NodeId, what| Cause { event: number, at_ns, node: node.0, what };
        match event {
            WorldEvent::Booted { node, .. } => {
                self.0.insert(*node, Inputs::default());
            }
            WorldEvent::Delivered { from, to, message, sent, .. } => {
                let what =
                    CauseKind::Message { from: from.0, kind: message.label().kind, sent: *sent };
                self.0.get_mut(to)?.take_message(
                    (*from, *sent),
                    P::meaning(message),
                    cause(*to, what),
                );
            }
            WorldEvent::TimerFired { node, .. } => {
                self.0.get_mut(node)?.take(cause(*node, CauseKind::Timer))
            }
            WorldEvent::RequestDelivered { to, .. } => {
                self.0.get_mut(to)?.take(cause(*to, CauseKind::Request))
            }
            WorldEvent::DiskDone { node, what, result: Ok(_), .. } if what.is_sync() => {
                let (inputs, sync) = (self.0.get_mut(node)?, cause(*node, CauseKind::Sync));
                inputs.take(sync);
                inputs.last_sync = Some(sync);
            }
            WorldEvent::Sent { from, message, .. } => {
                return self.0.get_mut(from)?.of_message(P::meaning(message).waits);
            }
            WorldEvent::Observed { node, observation } => {
                return self.observed(
                    *node,
                    P::reported(*node, observation)?,
                    cause(*node, CauseKind::Request),
                );
            }
            _ => {}
        }
        None
    }

    /// `order` is the observation itself, as a cause. Not every arena shows requests when a node
    /// receives them.
    fn observed(&mut self, node: NodeId, reported: Reported, order: Cause) -> Option<Because> {
        let inputs = self.0.get_mut(&node)?;
        match reported {
            Reported::Ordered => inputs.take(order),
            Reported::Campaigns => inputs.campaign = inputs.last,
            Reported::Committed(index) => {
                let (input, told_by) = (inputs.last?, inputs.told_by);
                inputs.commits.push((index, input));
                // A leader that has restarted since may have learned of the commit once more.
                let decision = told_by.and_then(|(leader, sent)| {
                    let caused = self.0.get(&leader)?.commit(index);
                    caused.filter(|caused| caused.event < sent)
                });
                return Some(Because::new(decision.unwrap_or(input), Some(input), Some(input)));
            }
        }
        None
    }
}
