//! A run's events as they happen: printed, written to a file, or handed to `tracing`.

use std::io::{self, Write};

use crate::plan::Plan;
use crate::run::record::causes::{Causes, with_causes};
use crate::run::record::logs::{self, Origin};
use crate::run::record::state_at::StateAt;
use crate::run::text::{Clients, Seconds, about};
use crate::scenario::MessageKind;
use crate::system::Described;
use crate::world::{Observer, WorldEvent};

/// Kinds of events beside those of messages.
const KINDS: [&str; 5] = ["client", "disk", "fault", "log", "node"];

/// The events that a trace shows. The default shows all.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    /// Nodes whose events are shown.
    pub nodes: Vec<u64>,
    /// Pairs of nodes whose messages to each other are shown.
    pub links: Vec<[u64; 2]>,
    /// Kinds of events.
    pub kinds: Vec<String>,
    /// Requests and answers of clients are left out.
    pub no_clients: bool,
}

impl Filter {
    /// The names of all kinds.
    pub fn kinds() -> impl Iterator<Item = &'static str> {
        MessageKind::all().map(MessageKind::name).chain(KINDS)
    }

    /// True if it leaves something out.
    pub fn is_set(&self) -> bool {
        !(self.nodes.is_empty() && self.links.is_empty() && self.kinds.is_empty())
            || self.no_clients
    }

    fn shows(&self, (ends, kind): ([Option<u64>; 2], &str)) -> bool {
        let has_place = self.nodes.is_empty() && self.links.is_empty()
            || self.nodes.iter().any(|node| ends.contains(&Some(*node)))
            || self.links.iter().any(|[one, other]| {
                ends == [Some(*one), Some(*other)] || ends == [Some(*other), Some(*one)]
            });
        has_place
            && (self.kinds.is_empty() || self.kinds.iter().any(|wanted| wanted == kind))
            && !(self.no_clients && kind == "client")
    }
}

/// Writes the line of every event between two times, and bridges observations to `tracing`.
#[doc(hidden)]
pub struct Tracer<W> {
    out: Option<W>,
    from_ns: u64,
    until_ns: u64,
    filter: Filter,
    clients: Clients,
    causes: Causes,
    /// A state that belongs between two events and is not written yet.
    state: Option<StateAt>,
    failed: Option<io::Error>,
}

impl<W: Write> Tracer<W> {
    /// A tracer for a run of this plan.
    pub fn new(plan: &Plan, out: Option<W>, from_ns: u64, until_ns: u64) -> Self {
        let (filter, clients, causes) = (Filter::default(), Clients::of(plan), Causes::default());
        Self { out, from_ns, until_ns, filter, clients, causes, state: None, failed: None }
    }

    /// Shows only some events.
    pub fn only(mut self, filter: Filter) -> Self {
        self.filter = filter;
        self
    }

    /// Writes this state between the events before it and the events after it.
    pub fn with_state(mut self, state: Option<StateAt>) -> Self {
        self.state = state;
        self
    }

    fn write(&mut self, text: impl std::fmt::Display) {
        if self.failed.is_none()
            && let Some(out) = &mut self.out
        {
            self.failed = writeln!(out, "{text}").err();
        }
    }

    fn write_logs(&mut self) {
        for (Origin { node, at_ns }, line) in logs::take() {
            if (self.from_ns..=self.until_ns).contains(&at_ns)
                && self.filter.shows(([Some(node), None], "log"))
            {
                self.write(format!("{} {:7} {line}", Seconds(at_ns), ""));
            }
        }
    }

    /// Flushes and returns the output. Fails if anything could not be written.
    pub fn finish(mut self) -> io::Result<Option<W>> {
        self.write_logs();
        if let Some(state) = self.state.take() {
            self.write(state);
        }
        if let Some(out) = &mut self.out {
            out.flush()?;
        }
        self.failed.map_or(Ok(self.out), Err)
    }
}

impl<W: Write, P: Described> Observer<P> for Tracer<W> {
    fn event(&mut self, at_ns: u64, number: u64, event: WorldEvent<'_, P>) {
        self.write_logs();
        let because = self.causes.follow(at_ns, number, &event);
        if let Some(state) = self.state.take_if(|state| state.event < number) {
            self.write(state);
        }
        if at_ns < self.from_ns || at_ns > self.until_ns {
            return;
        }

        if let WorldEvent::Observed { node, observation } = event {
            tracing::debug!(
                target: "squall",
                at = %Seconds(at_ns),
                node = node.0,
                "{}",
                P::observation(observation)
            );
        }

        if self.failed.is_none()
            && self.out.is_some()
            && self.filter.shows(about(&event))
            && let Some(line) = self.clients.line_of(at_ns, number, &event)
        {
            self.write(with_causes(line, because));
        }
    }
}
