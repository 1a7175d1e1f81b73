//! The tape: the random decisions during a run that differ from the baseline.
//!
//! A second run of a failing plan writes the tape, so that the first run does not have to count
//! messages. A line names its message by label and not by number, so it still means the same
//! message after a change of the engine. Not here: the decisions before the run, which the plan
//! holds.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};
use squall_checkers::violation::{Evidence, Violation};
use squall_raft::process::{Label, MessageLabel};

use crate::disk::FaultOutcome;
use crate::plan::Plan;
use crate::run::record::causes::{Causes, with_causes};
use crate::run::record::text::Clients;
use crate::scenario::Nanos;
use crate::system::Described;
use crate::world::{Observer, WorldEvent};

/// The maximum number of lines that are kept. The record says how many are missing.
pub const LINES_MAX: usize = 20_000;

/// The number of last events that are kept as text.
const LAST_EVENTS: usize = 32;

/// One random decision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Line {
    /// The virtual time.
    pub at: Nanos,
    /// The decision.
    pub what: Decision,
}

/// The kinds of random decisions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Decision {
    /// A message was lost, duplicated or held back.
    Message {
        /// The message.
        message: MessageName,
        /// It was lost.
        lost: bool,
        /// It was held back.
        reordered: bool,
        /// The latency of the second copy, if there was one.
        copy: Option<Nanos>,
        /// The latency of the message itself.
        delay: Nanos,
    },
    /// A fault found its targets.
    Target {
        /// The fault's id in the plan.
        fault: String,
        /// The nodes that it hit.
        nodes: Vec<u64>,
    },
    /// The connections between two nodes were reset.
    Reset {
        /// One end.
        one: u64,
        /// The other.
        other: u64,
        /// Messages and copies that were in flight.
        lost: u64,
    },
    /// The atlas forbade a disk fault or a part of it.
    Suppressed {
        /// The node that owns the disk.
        node: u64,
        /// The forbidden fault.
        what: String,
        /// The number of bits, operations or promises that were spared; 1 for a whole fault.
        spared: u64,
    },
    /// Bits of a disk rotted.
    Rotted {
        /// The node that owns the disk.
        node: u64,
        /// The number of bits.
        bits: u64,
    },
    /// A disk operation did something other than it was told.
    Disk {
        /// The node that owns the disk.
        node: u64,
        /// The number of the operation within its boot.
        operation: u64,
        /// The anomaly.
        what: String,
    },
    /// A node lost power. Some of its unsynced data may have survived.
    PowerLoss {
        /// The node.
        node: u64,
        /// Bytes that did not survive.
        lost_bytes: u64,
        /// Unsynced writes with a drawn fate.
        writes: u64,
        /// The number of these writes that survived completely.
        kept: u64,
    },
}

/// The name of a message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MessageName {
    /// The sender.
    pub from: u64,
    /// The receiver.
    pub to: u64,
    /// The kind.
    pub kind: String,
    /// The sender's term.
    pub term: u64,
    /// The last log index that the message names.
    pub last_index: u64,
    /// The number of the message among those with this label, counted from 1.
    pub occurrence: u64,
}

/// Writes the tape of a run, and keeps its last events as text.
#[derive(Clone, Debug, Default)]
pub struct Recorder {
    lines: Vec<Line>,
    dropped: u64,
    occurrences: BTreeMap<(u64, u64, MessageLabel), u64>,
    last_events: VecDeque<String>,
    /// Events after this time do not belong to the last ones. `None` if all do.
    until_ns: Option<u64>,
    clients: Clients,
    causes: Causes,
    violation: Option<Box<Violation>>,
    /// The causes of the events that led to the violation.
    behind: Vec<Evidence>,
}

impl Recorder {
    /// A recorder for a run of this plan, whose last events end at a time if one is given.
    #[must_use]
    pub fn of(plan: &Plan, until_ns: Option<u64>) -> Self {
        Self { until_ns, clients: Clients::of(plan), ..Self::default() }
    }

    /// Finds the causes of the events that led to a violation, too. It must be of a run of the same
    /// plan.
    #[must_use]
    pub fn explaining(self, violation: Box<Violation>) -> Self {
        Self { violation: Some(violation), ..self }
    }

    /// The events that led to the violation and their causes, oldest first.
    #[must_use]
    pub fn evidence(&self) -> Vec<Evidence> {
        self.violation
            .clone()
            .map(|violation| violation.because(self.behind.clone()).evidence)
            .unwrap_or_default()
    }

    /// The tape.
    #[must_use]
    pub fn lines(&self) -> &[Line] {
        &self.lines
    }

    /// The number of lines beyond [`LINES_MAX`].
    #[must_use]
    pub const fn dropped(&self) -> u64 {
        self.dropped
    }

    /// The last events of the run, oldest first.
    pub fn last_events(&self) -> impl Iterator<Item = &str> {
        self.last_events.iter().map(String::as_str)
    }

    /// Records the targets that a fault found.
    pub fn target(&mut self, at_ns: u64, fault: &str, nodes: &[u64]) {
        self.add(at_ns, Decision::Target { fault: fault.to_owned(), nodes: nodes.to_vec() });
    }

    fn add(&mut self, at_ns: u64, what: Decision) {
        if self.lines.len() < LINES_MAX {
            self.lines.push(Line { at: Nanos(at_ns), what });
        } else {
            self.dropped += 1;
        }
    }

    /// The line of an event that may be one of the last. The wrong answer to a client has one,
    /// other answers that arrive have none.
    fn last_line<P: Described>(
        &self,
        at_ns: u64,
        number: u64,
        event: &WorldEvent<'_, P>,
    ) -> Option<String> {
        match self.until_ns {
            Some(until_ns) if at_ns > until_ns => None,
            Some(until_ns)
                if at_ns == until_ns && matches!(event, WorldEvent::ReplyDelivered { .. }) =>
            {
                Some(self.clients.line_anyway(at_ns, number, event))
            }
            _ => self.clients.line_of(at_ns, number, event),
        }
    }

    fn occurrence(&mut self, from: u64, to: u64, label: MessageLabel) -> u64 {
        let count = self.occurrences.entry((from, to, label)).or_default();
        *count += 1;
        *count
    }
}

impl<P: Described> Observer<P> for Recorder {
    fn event(&mut self, at_ns: u64, number: u64, event: WorldEvent<'_, P>) {
        match event {
            WorldEvent::Sent { from, to, message, fate, .. } => {
                let label = message.label();
                let occurrence = self.occurrence(from.0, to.0, label);
                if fate.lost || fate.reordered || fate.copy_delay_ns.is_some() {
                    let message = MessageName {
                        from: from.0,
                        to: to.0,
                        kind: label.kind.to_owned(),
                        term: label.term,
                        last_index: label.last_index,
                        occurrence,
                    };
                    let what = Decision::Message {
                        message,
                        lost: fate.lost,
                        reordered: fate.reordered,
                        copy: fate.copy_delay_ns.map(Nanos),
                        delay: Nanos(fate.delay_ns),
                    };
                    self.add(at_ns, what);
                }
            }
            WorldEvent::ConnectionReset { one, other, in_flight } => {
                self.add(at_ns, Decision::Reset { one: one.0, other: other.0, lost: in_flight });
            }
            WorldEvent::DiskTouched { node, op, touch } => {
                let what = format!("{touch:?}");
                self.add(at_ns, Decision::Disk { node: node.0, operation: op.seq, what });
            }
            WorldEvent::DiskFaulted { node, fault, dealt, .. } => {
                let (spared, bits) = match dealt {
                    FaultOutcome::Suppressed => (1, 0),
                    FaultOutcome::Rotted { flipped, spared } => (spared, flipped),
                    FaultOutcome::Done | FaultOutcome::Nothing => (0, 0),
                };
                if spared > 0 {
                    self.add(
                        at_ns,
                        Decision::Suppressed { node: node.0, what: format!("{fault:?}"), spared },
                    );
                }
                if bits > 0 {
                    self.add(at_ns, Decision::Rotted { node: node.0, bits });
                }
            }
            WorldEvent::PowerLost { node, loss, .. } => {
                if loss.spared > 0 {
                    let what = "loss of what was promised".to_owned();
                    self.add(
                        at_ns,
                        Decision::Suppressed { node: node.0, what, spared: loss.spared },
                    );
                }
                let kept = loss
                    .writes
                    .iter()
                    .filter(|(_, fate)| matches!(fate, crate::disk::WriteFate::Kept))
                    .count() as u64;
                let writes = loss.writes.len() as u64;
                self.add(
                    at_ns,
                    Decision::PowerLoss { node: node.0, lost_bytes: loss.lost_bytes, writes, kept },
                );
            }
            // All others follow from these, from the plan and from the engine.
            WorldEvent::Delivered { .. }
            | WorldEvent::Dropped { .. }
            | WorldEvent::Held { .. }
            | WorldEvent::DiskStarted { .. }
            | WorldEvent::DiskDone { .. }
            | WorldEvent::DiskRelieved { .. }
            | WorldEvent::Requested { .. }
            | WorldEvent::RequestDelivered { .. }
            | WorldEvent::RequestDropped { .. }
            | WorldEvent::Replied { .. }
            | WorldEvent::RepliedToNobody { .. }
            | WorldEvent::ReplyDelivered { .. }
            | WorldEvent::ReplyDropped { .. }
            | WorldEvent::Observed { .. }
            | WorldEvent::TimerFired { .. }
            | WorldEvent::Booted { .. }
            | WorldEvent::Killed { .. }
            | WorldEvent::Halted { .. }
            | WorldEvent::Paused { .. }
            | WorldEvent::Resumed { .. }
            | WorldEvent::CutChanged { .. }
            | WorldEvent::ClientCutChanged { .. }
            | WorldEvent::LinkWeatherSet { .. }
            | WorldEvent::ClientWeatherSet { .. }
            | WorldEvent::DiskWeatherSet { .. }
            | WorldEvent::Reconfigured { .. }
            | WorldEvent::ClockRateSet { .. }
            | WorldEvent::ClockShifted { .. }
            | WorldEvent::ClockOffsetSet { .. }
            | WorldEvent::WakeSet { .. }
            | WorldEvent::Woken { .. } => {}
        }

        let because = self.causes.follow(at_ns, number, &event);
        if let (Some(because), Some(violation)) = (because, &self.violation)
            && violation.evidence.iter().any(|evidence| evidence.event == number)
        {
            self.behind.extend(because.evidence());
        }

        if let Some(line) =
            self.last_line(at_ns, number, &event).map(|line| with_causes(line, because))
        {
            if self.last_events.len() == LAST_EVENTS {
                self.last_events.pop_front();
            }
            self.last_events.push_back(line);
        }
    }
}
