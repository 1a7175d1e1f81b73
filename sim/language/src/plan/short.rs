//! The short text of a plan, as records of format 2 have it. It names only what differs from calm
//! conditions.
//!
//! The calm conditions are a part of the format. They never change, even if scenarios get other
//! defaults. Not here: the text with all fields ([`super::text`]).

use std::fmt::Write as _;
use std::sync::LazyLock;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::text::{field, line, list, operation_line};
use super::{Client, Clock, Disk, Ends, Engine, Fault, Network, Op, Operation, Pace, Plan};
use crate::scenario::engine::EngineChanges;
use crate::scenario::{self, Expect, Invalid, Kv, Mark, Nanos, Range, Scenario, given};

#[doc(hidden)]
pub static CALM_ENGINE: LazyLock<Engine> = LazyLock::new(|| {
    let text = r#"(
        election_timeout: ("150ms", "300ms"), heartbeat: "50ms", pre_vote: true, check_quorum: true, disk_stall: "1.5s",
        segment_bytes: 65536, preallocate: true, cluster_clients: true, piece_bytes: 65536,
        limits: (
            inflight_appends_max: 256, inflight_bytes_max: 16777216, append_bytes_max: 1048576, append_entries_max: 1024,
            command_bytes_max: 1048576, uncommitted_bytes_max: 67108864, pending_reads_max: 4096, forwards_max: 1024,
            sessions_max: 4096, session_answers_max: 128, log_cache_bytes_max: 67108864,
        ),
    )"#;
    scenario::error::parse_own("", text, "").expect("a later setting has a default")
});

#[doc(hidden)]
pub const CALM_NETWORK: Network = Network {
    latency: Range { low: Nanos::ms(1), high: Nanos::ms(10) },
    loss_ppm: 0,
    duplicate_ppm: 0,
    reorder_ppm: 0,
    reorder_delay: Range { low: Nanos::ms(10), high: Nanos::ms(400) },
};

#[doc(hidden)]
pub const CALM_DISK: Disk = Disk {
    write: Range { low: Nanos::us(5), high: Nanos::us(50) },
    fsync: Range { low: Nanos::us(300), high: Nanos::ms(2) },
    slow_ppm: 0,
    slow: super::slow(),
};

#[doc(hidden)]
pub const TIMEOUT: Nanos = Nanos::ms(400);
#[doc(hidden)]
pub const RETRIES: u64 = 20;
const SETTLE_ELECTION_TIMEOUTS: u64 = 40;

/// Defines the difference between two values of a struct. It has the fields that differ, and may
/// have one nested difference.
macro_rules! changes {
    (
        $changes:ident of $whole:ty { $($name:ident: $type:ty,)* } $(and $part:ident: $of_part:ty)?
    ) => {
        #[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
        #[serde(deny_unknown_fields, default)]
        #[doc(hidden)]
        pub struct $changes {
            $(
                #[
                    serde(skip_serializing_if = "Option::is_none", with = "given")
                ] pub $name: Option<$type>,
            )*
            $(#[serde(skip_serializing_if = "crate::plan::short::is_default")] $part: $of_part,)?
        }

        impl $changes {
            pub fn between(old: &$whole, new: &$whole) -> Self {
                Self {
                    $($name: (old.$name != new.$name).then_some(new.$name),)*
                    $($part: <$of_part>::between(&old.$part, &new.$part),)?
                }
            }

            pub fn applied_to(&self, mut old: $whole) -> $whole {
                $(old.$name = self.$name.unwrap_or(old.$name);)*
                $(old.$part = self.$part.applied_to(old.$part);)?
                old
            }

            /// Splits it into changes of one field each.
            pub fn each(&self) -> Vec<Self> {
                let mut each = vec![$(Self { $name: self.$name, ..Self::default() },)*];
                $(
                    each.extend(
                        self.$part.each().into_iter().map(|$part| Self { $part, ..Self::default() })
                    );
                )?
                each.retain(|change| *change != Self::default());
                each
            }
        }
    };
}
pub(crate) use changes;

changes!(NetworkChanges of Network {
    latency: Range<Nanos>,
    loss_ppm: u32,
    duplicate_ppm: u32,
    reorder_ppm: u32,
    reorder_delay: Range<Nanos>,
});

changes!(
    DiskChanges of Disk {
        write: Range<Nanos>, fsync: Range<Nanos>, slow_ppm: u32, slow: Range<Nanos>,
    }
);

pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// A plan as its short text has it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename = "Plan")]
#[doc(hidden)]
pub struct ShortPlan {
    scenario: String,
    seed: u64,
    nodes: u64,
    safety: Nanos,
    #[serde(default, with = "given")]
    settle_election_timeouts: Option<u64>,
    #[serde(default)]
    engine: EngineChanges,
    #[serde(default)]
    priorities: Vec<u64>,
    #[serde(default)]
    network: NetworkChanges,
    #[serde(default)]
    disk: DiskChanges,
    #[serde(default)]
    clocks: Vec<Clock>,
    #[serde(default)]
    faults: Vec<Fault>,
    #[serde(default, deserialize_with = "read_clients")]
    clients: Vec<Client>,
    #[serde(default, with = "given")]
    drawn: Option<Drawn>,
    #[serde(default)]
    sometimes: Vec<Mark>,
    #[serde(default)]
    never: Vec<Mark>,
    #[serde(default)]
    expect: Expect,
}

/// More clients, which the seed draws as it does for a scenario. One line stands for thousands of
/// operations.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Drawn {
    #[serde(default)]
    swarm: bool,
    clients: Vec<Kv>,
}

impl ShortPlan {
    /// The plan, which still has to be validated.
    pub fn into_plan(self) -> Result<Plan, Invalid> {
        let mut plan = Plan {
            scenario: self.scenario,
            seed: self.seed,
            nodes: self.nodes,
            safety: self.safety,
            settle_election_timeouts: self
                .settle_election_timeouts
                .unwrap_or(SETTLE_ELECTION_TIMEOUTS),
            engine: self.engine.applied_to(*CALM_ENGINE),
            priorities: self.priorities,
            network: self.network.applied_to(CALM_NETWORK),
            disk: self.disk.applied_to(CALM_DISK),
            clocks: self.clocks,
            faults: self.faults,
            clients: self.clients,
            sometimes: self.sometimes,
            never: self.never,
            expect: self.expect,
        };

        if let Some(Drawn { swarm, clients }) = self.drawn {
            plan.validate()?;
            let scenario = Scenario {
                nodes: Range::fixed(plan.nodes),
                safety: plan.safety,
                settle_election_timeouts: plan.settle_election_timeouts,
                engine: plan.engine.said(),
                clients,
                network: scenario::Network::default(),
                disk: scenario::Disk::default(),
                clocks: Vec::new(),
                faults: Vec::new(),
                swarm,
                sometimes: Vec::new(),
                never: Vec::new(),
                expect: Expect::Pass,
            };
            scenario.validate().map_err(|invalid| invalid.within("drawn"))?;
            plan.clients.extend(Plan::draw("", &scenario, plan.seed).clients);
        }
        Ok(plan)
    }
}

impl Plan {
    /// The short text. Records hold its hash, so its layout never changes.
    #[doc(hidden)]
    pub fn to_short_ron(&self) -> String {
        let mut out = String::from("(\n");
        field(&mut out, "scenario", &self.scenario);
        field(&mut out, "seed", &self.seed);
        self.write_conditions(&mut out);
        unless_default(&mut out, "engine", &EngineChanges::between(&CALM_ENGINE, &self.engine));
        unless_default(&mut out, "priorities", &self.priorities);

        if !self.faults.is_empty() {
            let _ = writeln!(
                out,
                "    faults: [\n{}    ],",
                String::from_iter(self.faults.iter().map(fault_line))
            );
        }

        let _ = writeln!(out, "    clients: {},", clients_text(&self.clients));
        unless_default(&mut out, "sometimes", &self.sometimes);
        unless_default(&mut out, "never", &self.never);
        unless_default(&mut out, "expect", &self.expect);
        out + ")\n"
    }

    /// Writes the fields that have the same form in a scenario.
    pub(crate) fn write_conditions(&self, out: &mut String) {
        field(out, "nodes", &self.nodes);
        field(out, "safety", &self.safety);
        if self.settle_election_timeouts != SETTLE_ELECTION_TIMEOUTS {
            field(out, "settle_election_timeouts", &self.settle_election_timeouts);
        }
        unless_default(out, "network", &NetworkChanges::between(&CALM_NETWORK, &self.network));
        unless_default(out, "disk", &DiskChanges::between(&CALM_DISK, &self.disk));
        list(out, "clocks", &self.clocks);
    }
}

#[doc(hidden)]
pub fn unless_default<T: Default + PartialEq + Serialize>(out: &mut String, name: &str, value: &T) {
    if !is_default(value) {
        field(out, name, value);
    }
}

fn fault_line(Fault { id, when, ends, outside_atlas, what }: &Fault) -> String {
    let ends =
        if *ends == Ends::WithPhase { String::new() } else { format!(" ends: {},", line(ends)) };
    let outside = if *outside_atlas { " outside_atlas: true," } else { "" };
    format!(
        "        (id: {}, when: {},{ends}{outside} what: {}),\n",
        line(id),
        line(when),
        line(what)
    )
}

/// A list of clients, with a line for each operation.
pub(crate) fn clients_text(clients: &[Client]) -> String {
    let mut out = String::from("[\n");
    for client in clients {
        let (mut lines, mut due) = (String::new(), Nanos(0));
        for operation in &client.operations {
            due.0 = due.0.saturating_add(operation.think.0);
            let (name, time) = if client.pace == Pace::AfterDue {
                ("at", due)
            } else {
                ("think", operation.think)
            };
            operation_line(&mut lines, name, time, operation);
        }
        let client = ShortClient::of(&Client { operations: Vec::new(), ..*client });
        let list = if lines.is_empty() { "[]".to_owned() } else { format!("[\n{lines}        ]") };
        let _ = writeln!(out, "        {},", line(&client).replace("[]", &list));
    }
    out + "    ]"
}

/// A client without a `pace` begins each operation `at` a time of the run, or as soon as the one
/// before has ended.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename = "Client")]
struct ShortClient {
    id: u64,
    #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
    pace: Option<Pace>,
    #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
    timeout: Option<Nanos>,
    #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
    retries: Option<u64>,
    operations: Vec<ShortOperation>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename = "Operation")]
struct ShortOperation {
    #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
    at: Option<Nanos>,
    #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
    think: Option<Nanos>,
    key: u64,
    op: Op,
    #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
    late_duplicate: Option<Nanos>,
}

impl ShortClient {
    fn of(client: &Client) -> Self {
        let (pace, mut due_ns) = (Some(client.pace).filter(|pace| *pace != Pace::AfterDue), 0_u64);
        let short = |Operation { think, key, op, late_duplicate }| {
            due_ns = due_ns.saturating_add(think.0);
            ShortOperation {
                at: pace.is_none().then_some(Nanos(due_ns)),
                think: pace.map(|_| think),
                key,
                op,
                late_duplicate,
            }
        };

        Self {
            id: client.id,
            pace,
            timeout: Some(client.timeout).filter(|timeout| *timeout != TIMEOUT),
            retries: Some(client.retries).filter(|retries| *retries != RETRIES),
            operations: client.operations.iter().cloned().map(short).collect(),
        }
    }

    /// The client. Operations with times may stand in any order. `None` if one lacks its time, or
    /// has the wrong kind of time.
    fn into_client(mut self) -> Option<Client> {
        self.operations.sort_by_key(|operation| operation.at);
        let mut due_ns = 0;
        let long = |ShortOperation { at, think, key, op, late_duplicate }| {
            let think = match (self.pace, at, think) {
                (None, Some(at), None) => Nanos(at.0 - std::mem::replace(&mut due_ns, at.0)),
                (Some(_), None, Some(think)) => think,
                _ => return None,
            };
            Some(Operation { think, key, op, late_duplicate })
        };

        Some(Client {
            id: self.id,
            pace: self.pace.unwrap_or(Pace::AfterDue),
            timeout: self.timeout.unwrap_or(TIMEOUT),
            retries: self.retries.unwrap_or(RETRIES),
            operations: self.operations.into_iter().map(long).collect::<Option<_>>()?,
        })
    }
}

pub(crate) fn read_clients<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Client>, D::Error> {
    let long = |client: ShortClient| {
        let expected = format!(
            "`at` in each operation of client {}, or else a `pace` and `think` in each",
            client.id
        );
        client
            .into_client()
            .ok_or_else(|| D::Error::invalid_value(serde::de::Unexpected::Seq, &&*expected))
    };
    Vec::deserialize(from)?.into_iter().map(long).collect()
}

pub(crate) fn write_clients<S: Serializer>(clients: &[Client], to: S) -> Result<S::Ok, S::Error> {
    to.collect_seq(clients.iter().map(ShortClient::of))
}
