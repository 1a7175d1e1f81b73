//! Rejects plans that cannot be run. An edited plan may contain anything.
//!
//! Not here: the comparison with the scenario and the seed. A plan may differ from their draws.

use std::collections::BTreeSet;

use super::{Client, Ends, Fault, Op, Pace, Plan, Value, When};
use crate::scenario::check::{self, Cluster, MILLION, OFFSET_MAX, SAFETY_MAX};
use crate::scenario::fault::deployment::{self, Timed};
use crate::scenario::path::Problems;
use crate::scenario::validate::{
    CLIENT_OPERATIONS_MAX, GROUP_CLIENTS_MAX, GROUPS_MAX, WINDOW_MAX, WRITTEN_BYTES_MAX,
};
use crate::scenario::{Event, Invalid, Nanos, Path, Range, Whose};

impl Plan {
    /// Checks that the plan can be run.
    ///
    /// # Errors
    /// The first problem. [`crate::scenario::ScenarioError::locate`] finds its position in the
    /// text.
    pub fn validate(&self) -> Result<(), Invalid> {
        let mut problems = Problems::default();
        self.settings(&mut problems);
        self.weather(&mut problems);
        self.check_clocks(&mut problems);

        let mut names = BTreeSet::new();
        for (n, fault) in self.faults.iter().enumerate() {
            let id = Path::new().field("faults").item(n).field("id");
            let found = format_args!("\"{}\" twice", fault.id);
            problems.require(
                names.insert(&fault.id),
                &id,
                found,
                "a name of its own for each fault",
            );
            self.fault(&mut problems, n, fault);
        }

        let timed = self.faults.iter().map(|fault| Timed {
            what: &fault.what,
            is_first: fault.when == When::At(Nanos(0)),
            is_permanent: fault.ends == Ends::Never,
        });
        deployment::check(&mut problems, &Vec::from_iter(timed));
        check_clients(
            &mut problems,
            &Path::new().field("clients"),
            &self.clients,
            self.engine.limits.command_bytes_max,
        );
        problems.first()
    }

    fn settings(&self, p: &mut Problems) {
        let root = Path::new();
        check::range(p, &root.field("nodes"), Range::fixed(self.nodes), 1, check::NODES_MAX);
        check::range(
            p,
            &root.field("safety"),
            Range::fixed(self.safety),
            Nanos::ms(100),
            SAFETY_MAX,
        );

        let settle = Range::fixed(self.settle_election_timeouts);
        check::range(p, &root.field("settle_election_timeouts"), settle, 1, 1_000);
        check::engine(p, &root.field("engine"), &self.engine.said());
        let priorities = root.field("priorities");
        let expected = format!("one for each of {} nodes, or none", self.nodes);
        let fits = self.priorities.is_empty() || self.priorities.len() as u64 == self.nodes;
        p.require(fits, &priorities, format!("{} priorities", self.priorities.len()), expected);
        for (n, priority) in self.priorities.iter().enumerate() {
            check::range(p, &priorities.item(n), Range::fixed(*priority), 0, check::PRIORITY_MAX);
        }
    }

    fn weather(&self, p: &mut Problems) {
        let network = Path::new().field("network");
        check::range(
            p,
            &network.field("latency"),
            self.network.latency,
            Nanos(0),
            check::LATENCY_MAX,
        );

        let rates = [
            ("loss_ppm", self.network.loss_ppm),
            ("duplicate_ppm", self.network.duplicate_ppm),
            ("reorder_ppm", self.network.reorder_ppm),
        ];
        for (name, rate) in rates {
            check::range(p, &network.field(name), Range::fixed(rate), 0, MILLION);
        }
        check::range(
            p,
            &network.field("reorder_delay"),
            self.network.reorder_delay,
            Nanos(0),
            check::LATENCY_MAX,
        );

        let disk = Path::new().field("disk");
        check::range(p, &disk.field("write"), self.disk.write, Nanos(0), check::LATENCY_MAX);
        check::range(p, &disk.field("fsync"), self.disk.fsync, Nanos(0), check::LATENCY_MAX);
        check::range(p, &disk.field("slow_ppm"), Range::fixed(self.disk.slow_ppm), 0, MILLION);
        check::range(p, &disk.field("slow"), self.disk.slow, Nanos(0), check::LATENCY_MAX);
    }

    fn check_clocks(&self, p: &mut Problems) {
        for (n, clock) in self.clocks.iter().enumerate() {
            let path = Path::new().field("clocks").item(n);
            let who = path.field("who");
            match clock.who {
                Whose::All => {
                    p.require(
                        false,
                        &who,
                        "All",
                        "a single node: in a plan each clock has been drawn",
                    );
                }
                Whose::Node(node) => {
                    let found = format!("node {node}");
                    p.require(
                        (1..=self.nodes).contains(&node),
                        &who.item(0),
                        found,
                        format!("a node from 1 to {}", self.nodes),
                    );
                }
            }

            let twice = self.clocks[..n].iter().any(|other| other.who == clock.who);
            p.require(!twice, &who, "the same clock twice", "one entry for each");
            check::range(
                p,
                &path.field("offset"),
                Range::fixed(clock.offset),
                Nanos(0),
                OFFSET_MAX,
            );

            check::range(
                p,
                &path.field("rate_ppm"),
                Range::fixed(clock.rate_ppm),
                check::RATE_PPM.0,
                check::RATE_PPM.1,
            );
        }
    }

    fn fault(&self, p: &mut Problems, n: usize, fault: &Fault) {
        let path = Path::new().field("faults").item(n);
        let met = matches!(fault.when, When::On { .. } | When::DiskOp { .. });
        let cluster = Cluster { nodes: self.nodes, drawn: true, met };
        check::outside_atlas(p, &path, fault.outside_atlas, &fault.what, &self.expect);
        let id = path.field("id");
        p.require(!fault.id.is_empty(), &id, "an empty name", "a name");
        cluster.what(p, &path.field("what"), &fault.what);
        let start = self.start(p, &path.field("when"), cluster, &fault.when);
        self.end(p, &path.field("ends"), fault, start);
    }

    /// Checks a trigger; returns the earliest time at which it fires.
    fn start(&self, p: &mut Problems, path: &Path, cluster: Cluster, when: &When) -> Nanos {
        match when {
            When::At(at) => {
                let expected =
                    format!("a time before the end of the safety phase, {}", self.safety);
                p.require(*at < self.safety, &path.item(0), at, expected);
                *at
            }
            When::On { event, who, nth, after, plus } => {
                let expected = "a certain event: in a plan it has been drawn";
                p.require(*event != Event::Anything, &path.field("event"), "Anything", expected);
                let expected =
                    format!("a time before the end of the safety phase, {}", self.safety);
                p.require(*after < self.safety, &path.field("after"), after, expected);
                let (who, at) = crate::scenario::vocabulary::check_trigger(p, path, *event, who);
                cluster.counted(p, &at, who);
                check::range(p, &path.field("nth"), Range::fixed(*nth), 1, u64::MAX);
                check::range(p, &path.field("plus"), Range::fixed(*plus), Nanos(0), self.safety);
                *after
            }
            When::DiskOp { who, nth, after, executed: _ } => {
                let expected =
                    format!("a time before the end of the safety phase, {}", self.safety);
                p.require(*after < self.safety, &path.field("after"), after, expected);
                cluster.counted(p, &path.field("who"), who);
                check::range(p, &path.field("nth"), Range::fixed(*nth), 1, u64::MAX);
                *after
            }
        }
    }

    fn end(&self, p: &mut Problems, path: &Path, fault: &Fault, start: Nanos) {
        let instant = fault.what.is_instant();
        p.require(
            !instant || fault.ends == Ends::WithPhase,
            path,
            "an end of what is over at once",
            "no `ends`",
        );

        let at = path.item(0);
        match fault.ends {
            Ends::WithPhase | Ends::Never => {}
            Ends::After(span) => {
                let longest = Nanos(self.safety.0.saturating_sub(start.0));
                p.require(span.0 > 0, &at, span, "more than 0");
                let found = format!("{span}, which is beyond the safety phase");
                p.require(span <= longest, &at, found, format!("at most {longest}"));
            }
            Ends::At(end) => {
                p.require(
                    end <= self.safety,
                    &at,
                    end,
                    format!("a time within the safety phase of {}", self.safety),
                );
                p.require(
                    end > start,
                    &at,
                    format!("{end}, before the fault begins"),
                    format!("a time after {start}"),
                );
            }
        }
    }
}

pub(crate) fn check_clients(
    p: &mut Problems,
    path: &Path,
    clients: &[Client],
    command_bytes_max: u64,
) {
    let most = GROUPS_MAX as u64 * GROUP_CLIENTS_MAX;
    let count = clients.len() as u64;
    p.require(count <= most, path, format!("{count} clients"), format!("at most {most}"));
    let mut bytes = 0_u64;
    let mut ids = BTreeSet::new();
    for (n, client) in clients.iter().enumerate() {
        let here = path.item(n);
        p.require(
            ids.insert(client.id),
            &here.field("id"),
            format!("{} twice", client.id),
            "a number of its own for each client",
        );
        check_client(p, &here, client, command_bytes_max);
        bytes = client
            .operations
            .iter()
            .fold(bytes, |sum, operation| sum.saturating_add(written(&operation.op)));
    }

    p.require(
        bytes <= WRITTEN_BYTES_MAX,
        path,
        format!("{bytes} bytes to write"),
        format!("at most {WRITTEN_BYTES_MAX}"),
    );
}

fn check_client(p: &mut Problems, path: &Path, client: &Client, command_bytes_max: u64) {
    check::range(
        p,
        &path.field("timeout"),
        Range::fixed(client.timeout),
        Nanos::ms(1),
        check::LATENCY_MAX,
    );

    check::range(p, &path.field("retries"), Range::fixed(client.retries), 0, 10_000);
    if let Pace::Window(size) = client.pace {
        check::range(p, &path.field("pace").item(0), Range::fixed(size), 1, WINDOW_MAX);
    }

    let operations = client.operations.len() as u64;
    let expected = format!("at most {CLIENT_OPERATIONS_MAX}");
    p.require(
        operations <= CLIENT_OPERATIONS_MAX,
        &path.field("operations"),
        format!("{operations} of them"),
        expected,
    );

    let value_max = command_bytes_max.saturating_sub(check::COMMAND_OVERHEAD_BYTES);
    // A value of this length is there to be refused.
    let is_overlong =
        |op: &Op| new_value(op).is_some_and(|value| value.len() == command_bytes_max + 1);
    for (n, operation) in client.operations.iter().enumerate() {
        let fits = operation.key > 0
            && operation.think <= SAFETY_MAX
            && operation.late_duplicate.is_none_or(|late| late <= SAFETY_MAX)
            && (written(&operation.op) <= value_max || is_overlong(&operation.op));
        // Paths are built only for errors, because there are thousands of operations.
        if !fits {
            check_operation(p, &path.field("operations").item(n), operation, value_max);
        }
    }
}

fn check_operation(p: &mut Problems, path: &Path, operation: &super::Operation, value_max: u64) {
    p.require(operation.key > 0, &path.field("key"), operation.key, "a key from 1 on");
    p.require(
        operation.think <= SAFETY_MAX,
        &path.field("think"),
        operation.think,
        format!("at most {SAFETY_MAX}"),
    );

    if let Some(late) = operation.late_duplicate {
        p.require(
            late <= SAFETY_MAX,
            &path.field("late_duplicate"),
            late,
            format!("at most {SAFETY_MAX}"),
        );
    }

    let bytes = written(&operation.op);
    p.require(
        bytes <= value_max,
        &path.field("op"),
        format!("{bytes} bytes of values"),
        format!("at most {value_max}"),
    );
}

/// The approximate number of bytes that an operation adds to the log.
fn written(op: &Op) -> u64 {
    let expected = if let Op::Cas { expected, .. } = op { expected.value() } else { None };
    [new_value(op), expected].into_iter().flatten().map(Value::len).sum()
}

const fn new_value(op: &Op) -> Option<&Value> {
    match op {
        Op::Get | Op::Delete => None,
        Op::Put(value) | Op::Append(value) | Op::Cas { new: value, .. } => Some(value),
    }
}

impl super::Expected {
    /// The value, if the plan gives it explicitly.
    #[must_use]
    pub const fn value(&self) -> Option<&Value> {
        match self {
            Self::LastSeen | Self::Absent => None,
            Self::Value(value) => Some(value),
        }
    }
}
