//! Draws the operations of clients.
//!
//! Each client has a stream of its own, so that adding or removing a client changes nothing for the
//! others. A run has thousands of operations. So their functions are `#[inline]`, and the optimised
//! caller compiles them.
//! Not here: the clients' reactions to answers, which belong to the run.

use super::draw::Sampler;
use super::{Client, Expected, Op, Operation, Pace, Value};
use crate::entropy::{Owner, Stream};
use crate::scenario::validate::{CLIENT_OPERATIONS_MAX, OPERATION_NS_MIN};
use crate::scenario::{Kv, Load, Mix, Nanos, Range, Scenario};

/// Clients of one group are numbered within their own hundred, so that groups do not shift each
/// other.
const GROUP_NUMBERS: u64 = 100;

#[inline]
pub(super) fn clients(
    sampler: Sampler,
    scenario: &Scenario,
    command_bytes_max: u64,
) -> Vec<Client> {
    if let Some(script) = scenario.script() {
        return script.to_vec();
    }
    let mut clients = Vec::new();
    for (group, first) in scenario.clients.iter().zip((0..).map(|n| n * GROUP_NUMBERS)) {
        let drawn = Group::draw(sampler, first, group, command_bytes_max);
        let count = sampler.setting(&format!("clients {first} count"), group.count);
        clients.extend((1..=count).map(|n| drawn.client(sampler, first + n, scenario.safety)));
    }
    clients
}

/// Settings that the clients of a group share.
struct Group {
    keys: u64,
    pace: Pace,
    think: Range<Nanos>,
    mix: Mix,
    value_bytes: Range<u64>,
    empty_ppm: u32,
    overlong_ppm: u32,
    /// The length of a value that no command has room for.
    overlong_bytes: u64,
    timeout: Nanos,
    retries: u64,
    late_duplicates_ppm: u32,
    late_duplicate_delay: Range<Nanos>,
}

impl Group {
    fn draw(sampler: Sampler, first: u64, group: &Kv, command_bytes_max: u64) -> Self {
        let name = |field: &str| format!("clients {first} {field}");
        let (pace, think) = match group.load {
            Load::Closed { think } => (Pace::AfterOutcome, sampler.spread(&name("think"), think)),
            Load::Rate { per_second } => {
                (Pace::AfterDue, gaps(sampler.setting(&name("rate"), per_second)))
            }
            Load::Window { size, think } => (
                Pace::Window(sampler.setting(&name("window"), size)),
                sampler.spread(&name("think"), think),
            ),
            Load::Script(_) => unreachable!("a script is not drawn"),
        };

        Self {
            keys: sampler.setting(&name("keys"), group.keys),
            pace,
            think,
            mix: swarm_mix(sampler, &name("mix"), group.mix),
            value_bytes: sampler.spread(&name("value_bytes"), group.value_bytes),
            empty_ppm: sampler.setting(&name("empty"), group.empty_ppm),
            overlong_ppm: sampler.setting(&name("overlong"), group.overlong_ppm),
            overlong_bytes: command_bytes_max + 1,
            timeout: sampler.setting(&name("timeout"), group.timeout),
            retries: group.retries,
            late_duplicates_ppm: sampler
                .setting(&name("late_duplicates"), group.late_duplicates_ppm),
            late_duplicate_delay: sampler
                .spread(&name("late_duplicate_delay"), group.late_duplicate_delay),
        }
    }

    #[inline]
    fn client(&self, sampler: Sampler, id: u64, safety: Nanos) -> Client {
        let mut stream = sampler.entropy.stream(Owner::Client, id);
        let (pace, at_a_time) =
            (self.pace, if let Pace::Window(size) = self.pace { size } else { 1 });
        let enough_ns = safety.0.saturating_mul(at_a_time);
        let mut operations = Vec::new();
        let mut elapsed = 0_u64;
        while elapsed < enough_ns && (operations.len() as u64) < CLIENT_OPERATIONS_MAX {
            let operation = self.operation(sampler, &mut stream, id, operations.len() as u64 + 1);
            let beside = if pace == Pace::AfterDue { 0 } else { OPERATION_NS_MIN };
            elapsed = elapsed.saturating_add(operation.think.0).saturating_add(beside);
            operations.push(operation);
        }
        Client { id, pace, timeout: self.timeout, retries: self.retries, operations }
    }

    #[inline]
    fn operation(&self, sampler: Sampler, stream: &mut Stream, id: u64, n: u64) -> Operation {
        // Draws are uniform even in a swarm, because the swarm has already chosen the ranges.
        let even = Sampler { swarm: false, ..sampler };
        let think = even.pick(stream, self.think);
        let key = stream.between(1, self.keys);
        let value = |stream: &mut Stream| {
            if self.empty_ppm > 0 && stream.chance_ppm(self.empty_ppm) {
                return Value::sized("", 0);
            }
            let is_overlong = self.overlong_ppm > 0 && stream.chance_ppm(self.overlong_ppm);
            Value::sized(
                tag(id, n),
                if is_overlong { self.overlong_bytes } else { even.pick(stream, self.value_bytes) },
            )
        };

        let op = match weighted(stream, &self.mix) {
            0 => Op::Get,
            1 => Op::Put(value(stream)),
            2 => Op::Append(value(stream)),
            3 => Op::Cas { expected: expected(stream, id, n), new: value(stream) },
            _ => Op::Delete,
        };

        let late = stream.chance_ppm(self.late_duplicates_ppm);
        let late_duplicate = late.then(|| even.pick(stream, self.late_duplicate_delay));
        Operation { think, key, op, late_duplicate }
    }
}

/// A tag that is unique among all clients' values. Concatenated by hand, because formatting took 1
/// % of a run.
#[inline]
fn tag(id: u64, n: u64) -> String {
    ["c", &id.to_string(), "-", &n.to_string()].concat()
}

/// The gaps between requests: from none to twice the mean.
fn gaps(per_second: u64) -> Range<Nanos> {
    let mean_us = 1_000_000 / per_second.max(1);
    Range { low: Nanos(0), high: Nanos::us(2 * mean_us) }
}

/// Draws the expected value of a compare-and-set. Most hold if no other client wrote in between;
/// some never hold.
#[inline]
fn expected(stream: &mut Stream, id: u64, n: u64) -> Expected {
    match stream.below(8) {
        0 => Expected::Absent,
        1 => Expected::Value(Value::sized(format!("c{id}-{n}-never"), 0)),
        _ => Expected::LastSeen,
    }
}

/// Draws the kind of an operation: 0 get, 1 put, 2 append, 3 cas, 4 delete.
#[inline]
fn weighted(stream: &mut Stream, mix: &Mix) -> usize {
    let mut drawn = stream.below(mix.total());
    for (kind, weight) in [mix.get, mix.put, mix.append, mix.cas].into_iter().enumerate() {
        if drawn < weight {
            return kind;
        }
        drawn -= weight;
    }
    4
}

/// A swarm leaves each kind of write out in a quarter of its seeds, but never all of them.
fn swarm_mix(sampler: Sampler, name: &str, mix: Mix) -> Mix {
    if !sampler.swarm {
        return mix;
    }
    let mut stream = sampler.named(name);
    let mut keep = |weight| if stream.below(4) == 0 { 0 } else { weight };
    let thinned = Mix {
        get: mix.get,
        put: keep(mix.put),
        append: keep(mix.append),
        cas: keep(mix.cas),
        delete: keep(mix.delete),
    };
    if thinned.total() == mix.get { mix } else { thinned }
}
