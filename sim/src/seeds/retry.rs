//! Looks for the failure of a record whose trace has changed.
//!
//! One more random number shifts all later events, so a record may pass although its bug is back.
//! Other seeds are often not enough, because shrinking has fitted the plan's times to one seed. So
//! most tries also loosen the plan. They are the same in each test run. Not here: the demands of a
//! record's status ([`super::replay`]).

use std::sync::Arc;

use squall_checkers::violation::Property;

use super::record::{Record, hex};
use super::replay::{how_of, must_fail};
use crate::campaign::single::{How, Judged, Ran};
use crate::campaign::system::AnySystem;
use crate::entropy::{Entropy, Owner, Stream};
use crate::plan::{Ends, Fault, Plan, When};
use crate::run::settings::SettingsError;
use crate::scenario::{Event, Expect, Mark, Nanos, Target};

/// The start of a run costs as much as this many events.
pub(crate) const START_EVENTS: u64 = 1_000;

/// A record that misses one of its marks gets this many tries to reach them all, whatever these
/// cost.
const TRIES_FOR_MARKS: u64 = 50;

/// The tries for one record.
#[derive(Default)]
pub(crate) struct Retried {
    pub tries: u64,
    /// The last try, if it has failed.
    pub failed: Option<Ran>,
    /// True if one of the tries has reached all marks of the record.
    pub has_marks: bool,
}

/// Tries a record's plan for about this many events, if its replay has passed with another trace.
pub(crate) fn retry(
    system: &dyn AnySystem,
    record: &Record,
    replay: &Judged,
    events: u64,
) -> Result<Retried, SettingsError> {
    let has_changed =
        replay.outcome.as_ref().is_some_and(|outcome| hex(outcome.hash) != record.trace_hash);
    let how = How { twice: record.property == Property::Nondeterminism.name(), ..how_of(record) };

    // A bug that is back may show in another way. But a known failure must stay the same, and a
    // promise may depend on its seed.
    let takes_any = !must_fail(record) && !has_promise(&record.plan);
    let counts = |property: Property| {
        property.name() == record.property || takes_any && property != Property::GaveUp
    };

    // An event of a program costs far more.
    let events = if system.has_programs() { events / 5 } else { events };
    let (mut retried, mut spent) = (Retried::default(), 0);
    let has_marks = |run: &Judged| {
        run.outcome
            .as_ref()
            .is_some_and(|it| record.marks.iter().all(|mark| it.marks.contains_key(mark)))
    };
    let seeks_marks = |so_far: &Retried| {
        events > 0 && so_far.tries < TRIES_FOR_MARKS && !so_far.has_marks && !has_marks(replay)
    };

    while has_changed
        && replay.failure.is_none()
        && (spent < events || seeks_marks(&retried))
        && retried.failed.is_none()
    {
        retried.tries += 1;
        let plan = Arc::new(varied(&record.plan, retried.tries));
        let ran = system.judge(plan, how, &|_| ())?;
        let Judged { outcome, failure, .. } = &ran.judged;
        spent += START_EVENTS
            + outcome.as_ref().or(replay.outcome.as_ref()).map_or(0, |outcome| outcome.events);
        retried.has_marks |= has_marks(&ran.judged);
        if failure.as_ref().is_some_and(|failure| counts(failure.property)) {
            retried.failed = Some(ran);
        }
    }
    Ok(retried)
}

/// Returns whether a plan demands more than the checks do. That holds only for its own times.
fn has_promise(plan: &Plan) -> bool {
    plan.expect != Expect::Pass || plan.never.iter().any(|mark| *mark != Mark::Drilled)
}

/// The plan of one try.
fn varied(recorded: &Plan, number: u64) -> Plan {
    let stream = &mut Entropy::new(recorded.seed).stream(Owner::Plan, number);
    let seed = stream.below(1 << 48);
    let mut plan = Plan { seed, ..recorded.clone() };
    for loosen in [jitter, stretch, delay, wait_for_events] {
        if stream.below(3) == 0 && !has_promise(recorded) {
            loosen(&mut plan, stream);
        }
    }
    // A user's commands are longer as text than in the log, so they are not validated.
    let clients = std::mem::take(&mut plan.clients);
    if plan.validate().is_ok() {
        Plan { clients, ..plan }
    } else {
        Plan { seed, ..recorded.clone() }
    }
}

/// The earliest time at which a fault can begin.
pub(crate) const fn start(fault: &mut Fault) -> &mut u64 {
    let (When::At(start) | When::On { after: start, .. } | When::DiskOp { after: start, .. }) =
        &mut fault.when;
    &mut start.0
}

/// Changes the start and the end of each fault, and the pause before each operation.
fn each_time(plan: &mut Plan, change: &mut dyn FnMut(&mut u64)) {
    for fault in &mut plan.faults {
        change(start(fault));
        if let Ends::After(end) | Ends::At(end) = &mut fault.ends {
            change(&mut end.0);
        }
    }
    for client in &mut plan.clients {
        client.operations.iter_mut().for_each(|operation| change(&mut operation.think.0));
    }
}

/// Moves each time by a little.
fn jitter(plan: &mut Plan, stream: &mut Stream) {
    let reach_ns = Nanos::ms(1 << stream.below(7)).0;
    plan.safety.0 += 2 * reach_ns;
    each_time(plan, &mut |ns| {
        let reach_ns = reach_ns.min(*ns / 2);
        *ns = (*ns - reach_ns).saturating_add(stream.between(0, 2 * reach_ns));
    });
}

/// Gives each step more time. A shrunk plan leaves only as much as its seed has needed.
fn stretch(plan: &mut Plan, stream: &mut Stream) {
    let percent = stream.between(100, 250);
    let longer = &mut |ns: &mut u64| *ns = ns.saturating_mul(percent) / 100;
    longer(&mut plan.safety.0);
    each_time(plan, longer);
}

/// Lets everything happen later, because another seed may need longer for its first election.
/// Faults of the start stay there.
fn delay(plan: &mut Plan, stream: &mut Stream) {
    let by_ns = stream.between(0, plan.engine.election_timeout.high.0);
    plan.safety.0 += by_ns;
    for fault in &mut plan.faults {
        if *start(fault) > 0 {
            *start(fault) += by_ns;
        }
        if let Ends::At(end) = &mut fault.ends {
            end.0 += by_ns;
        }
    }
    for first in plan.clients.iter_mut().filter_map(|client| client.operations.first_mut()) {
        first.think.0 = first.think.0.saturating_add(by_ns);
    }
}

/// Lets some faults wait for an event near their time. A fixed time often stands for a short
/// moment, such as that before a sync.
fn wait_for_events(plan: &mut Plan, stream: &mut Stream) {
    let step_ns = plan.network.latency.high.0 + plan.disk.fsync.high.0;
    for fault in &mut plan.faults {
        let When::At(Nanos(at_ns @ 1..)) = fault.when else { continue };
        let (event, nth) = match stream.below(5) {
            0 => (Event::Sync, stream.between(1, 3)),
            1 => (Event::Append, stream.between(1, 3)),
            2 => (Event::BecomeLeader, 1),
            _ => continue,
        };
        let after = Nanos(at_ns.saturating_sub(stream.between(0, 4 * step_ns)));
        let plus = Nanos(stream.below(3) * stream.between(0, step_ns));
        fault.when = When::On { event, who: Target::Any, nth, after, plus };
    }
}
