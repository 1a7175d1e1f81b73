//! The choice of calls, their arguments and their time limits.
//!
//! A draw depends on the seed and on the content of its operation, so removing another operation
//! does not shift it.

use std::fmt::Display;
use std::time::Duration;

use squall_raft::hash_encoding::Sink as _;
use squall_raft::server::client::Options;
use squall_raft::server::limits::Limits;

use super::methods::{Method, Promise, ROWS};
use super::{MS, Report};
use crate::entropy::v1::{Fold, below, between, mix};
use crate::host::Sim;
use crate::plan::{self, Op, Operation};
use crate::store::{Command, Verb};
use crate::system::Turn;

/// The time limit that the manual gives as the default.
const LIMIT_NS: u64 = 10_000 * MS;

/// A limit for messages between the longest append and the longest answer.
pub(super) const MESSAGE_BYTES: u32 = 1_200 << 10;

/// The manual's factor for default times: the longest election timeout in seconds, but at least 1.
#[derive(Clone, Copy, Debug, Default)]
pub struct Scale(u64);

impl Scale {
    pub const fn of(plan: &plan::Plan) -> Self {
        Self(plan.engine.election_timeout.high.0)
    }

    pub const fn is_slow(self) -> bool {
        self.0 > 1_000 * MS
    }

    pub const fn ns(self, default_ns: u64) -> u64 {
        if self.is_slow() { (default_ns / MS).saturating_mul(self.0 / 1_000) } else { default_ns }
    }
}

/// A short stream of random numbers.
#[derive(Clone, Copy, Debug)]
pub struct Sampler(pub(super) u64);

impl Sampler {
    pub fn of(turn: Turn<'_>, operation: &Operation) -> Self {
        let mut content = Fold::new();
        match &operation.op {
            Op::Put(value) | Op::Append(value) | Op::Cas { new: value, .. } => {
                content.bytes(value.tag().as_bytes())
            }
            Op::Get | Op::Delete => content.u64((operation.op == Op::Get).into()),
        }
        Self(mix(turn.plan.seed, turn.client.id, operation.key, operation.think.0, content.value()))
    }

    pub const fn bits(self) -> u64 {
        self.0
    }

    pub(super) const fn next(&mut self) -> u64 {
        self.0 = mix(self.0, 0, 0, 0, 0);
        self.0
    }

    pub(super) const fn below(&mut self, count: u64) -> u64 {
        below(self.next(), count)
    }

    pub(super) const fn one_in(&mut self, count: u64) -> bool {
        self.below(count) == 0
    }

    pub(super) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[usize::try_from(self.below(choices.len() as u64)).unwrap_or_default()]
    }

    /// A time of up to 2 s. Each order of magnitude from 0.1 ms on is as likely.
    const fn span_ns(&mut self) -> u64 {
        let high_us = 128 << self.below(15);
        1_000 * between(self.next(), high_us / 2, high_us)
    }

    /// One of the methods that fit, by their weights.
    pub(super) fn method(&mut self, has_handle: bool, fits: &dyn Fn(Promise) -> bool) -> Method {
        let rows = ROWS
            .iter()
            .filter(|row| (has_handle || !row.method.is_of_handle()) && fits(row.promise));
        let mut left = self.below(rows.clone().map(|row| row.weight).sum());
        for row in rows {
            let Some(rest) = left.checked_sub(row.weight) else { return row.method };
            left = rest;
        }
        unreachable!("some method fits")
    }

    /// Other settings for the connections of a client.
    pub(super) fn options(mut self, mut options: Options) -> Options {
        options.requests_max = self.pick(&[1, 3, 256]);
        options.patience_ns = self.pick(&[100, 1_000]) * MS;
        options.keepalive_ns = self.pick(&[100, 10_000]) * MS;
        options.silence_ns = self.pick(&[150, 3_000]) * MS;
        options.redial_ns = self.pick(&[(MS, 50 * MS), options.redial_ns]);
        options
    }
}

/// The kinds of calls that a run makes. Those that cost much, or that would hide faults of other
/// calls, are off in most runs.
#[derive(Clone, Copy)]
pub struct Swarm {
    /// One in this many planned operations is followed by a further call.
    pub rarity: u64,
    pub has_bursts: bool,
    has_elections: bool,
    has_snapshots: bool,
    pub has_long_values: bool,
    /// True if servers have little room for requests and answers.
    pub is_tight: bool,
}

impl Swarm {
    pub fn of(seed: u64) -> Self {
        let sampler = &mut Sampler(seed);
        Self {
            rarity: sampler.pick(&[2, 8, 8, 32]),
            has_bursts: sampler.one_in(12),
            has_elections: sampler.one_in(4),
            has_snapshots: sampler.one_in(2),
            has_long_values: sampler.one_in(8),
            is_tight: sampler.one_in(5),
        }
    }

    /// Lowers the limits of a server to those that a run can reach.
    pub fn tighten(self, limits: &mut Limits, engine: &plan::Limits) {
        if self.has_long_values
            && engine.append_bytes_max.max(engine.command_bytes_max) <= 1 << 20
            && engine.append_entries_max <= 1_024
        {
            limits.codec.message_bytes_max = MESSAGE_BYTES;
        }
        if self.is_tight {
            (limits.session_requests_max, limits.write_bytes, limits.answers_bytes_max) =
                (4, 256, 16 << 10);
        }
    }

    pub fn has(self, promise: Promise) -> bool {
        match promise {
            Promise::HandOver | Promise::Campaign => self.has_elections,
            Promise::Snapshot | Promise::Backup => self.has_snapshots || self.has_long_values,
            _ => true,
        }
    }

    /// The command or query of a call that no client has planned. `unique` differs for each one.
    pub fn command(self, method: Method, sampler: &mut Sampler, unique: u64) -> Option<Command> {
        let is_long = self.has_long_values
            && !matches!(method, Method::Command | Method::CommandAt)
            && sampler.one_in(if method.row().promise.is_read() { 8 } else { 2 });
        let verbs: &[Verb] = match (method, method.row().promise) {
            (_, Promise::Command) if is_long => &[Verb::Recite, Verb::Ballast, Verb::Tick],
            (_, Promise::Command) => &[Verb::Tick, Verb::Refund, Verb::Mumble, Verb::Garble],
            (_, promise) if !promise.is_read() => return None,
            _ if is_long => &[Verb::Recite],
            (Method::ClientRead | Method::ClientReadLocal | Method::ClientReadAtLeast, _) => {
                &[Verb::Get, Verb::Tick, Verb::Mumble]
            }
            _ => &[Verb::Get],
        };

        let mut command = Command::new(unique << 8 | sampler.below(256), sampler.pick(verbs));
        match command.verb {
            Verb::Get => "k1".clone_into(&mut command.key),
            Verb::Tick if is_long => {
                command.new = ".".repeat(sampler.pick(&[5 << 10, 5 << 10, 70 << 10, 1 << 20]))
            }
            _ => {}
        }
        Some(command)
    }
}

/// The time limit of a call, and the time after which its future is dropped.
#[derive(Clone, Copy, Debug, Default)]
pub struct Timeouts {
    /// `None` for the default.
    pub(super) limit_ns: Option<u64>,
    pub(super) drop_ns: Option<u64>,
    pub(super) scale: Scale,
}

impl Timeouts {
    pub fn draw(bits: u64, scale: Scale) -> Self {
        let sampler = &mut Sampler(bits);
        let span_ns = Some(if sampler.one_in(16) { 0 } else { scale.ns(sampler.span_ns()) });
        match sampler.below(8) {
            0 => Self { limit_ns: None, drop_ns: span_ns, scale },
            1 | 2 => Self { limit_ns: span_ns, drop_ns: None, scale },
            3..6 => Self {
                limit_ns: Some(scale.ns((500 + sampler.below(1_500)) * MS)),
                drop_ns: None,
                scale,
            },
            _ => Self { scale, ..Self::default() },
        }
    }

    pub fn limit(self) -> Duration {
        Duration::from_nanos(self.in_ns())
    }

    pub(super) fn in_ns(self) -> u64 {
        self.limit_ns.unwrap_or(self.scale.ns(LIMIT_NS))
    }

    /// Waits for a call, and reports it if it outlasts its limit.
    pub async fn timed<T>(
        self,
        env: &Sim,
        name: &(dyn Display + Sync),
        call: impl Future<Output = T>,
    ) -> T {
        let alarm = async {
            env.sleep(self.in_ns()).await;
            // A second sleep lets the call end first after a pause of its process.
            env.sleep(MS).await;
            Report::Overdue(name.to_string()).send(env);
            std::future::pending().await
        };
        tokio::select! {
            biased;
            result = call => result,
            never = alarm => never,
        }
    }

    /// Waits for a call. Returns `None` if its future was dropped.
    pub async fn run<T>(self, env: &Sim, call: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            result = call => Some(result),
            () = env.sleep(self.drop_ns.unwrap_or_default()), if self.drop_ns.is_some() => None,
        }
    }
}
