//! The rules that must hold eventually: at the nodes of the healthy quorum, after the faults have
//! ended and the clients have stopped.
//!
//! The rules must also keep holding for a while, or replicas that swap their values for ever could
//! pass at a lucky moment.
//! Not here: the answers that a healed cluster owes before that (`system`).

use squall_checkers::violation::{Property, Violation};
use squall_raft::types::NodeId;

use super::caller::calls;
use super::system::{OwnProtocol, with_nodes};
use crate::run::context::Context;
use crate::scenario::Nanos;

/// The time for which all rules must hold, in longest election timeouts.
const STEADY: u64 = 4;

/// The times of one run.
#[derive(Clone, Copy, Default)]
pub(super) struct Waiting {
    /// The first look at the rules.
    began_ns: Option<u64>,
    /// The first look since which all rules have held.
    held_ns: Option<u64>,
}

/// Looks at a cluster whose clients have stopped, and returns whether the run may end. It fails the
/// run when the time is up.
pub(super) fn hold(protocol: &OwnProtocol, cx: &mut Context<'_, OwnProtocol>) -> bool {
    let (now_ns, timeout_ns) = (cx.now_ns(), cx.plan.engine.election_timeout.high.0);
    let began_ns = *cx.judge.waiting.began_ns.get_or_insert(now_ns);
    let Some((name, why)) = first_broken(protocol, cx) else {
        return now_ns - *cx.judge.waiting.held_ns.get_or_insert(now_ns) >= STEADY * timeout_ns;
    };

    cx.judge.waiting.held_ns = None;
    let bound_ns = cx.plan.settle_election_timeouts.saturating_mul(timeout_ns);
    if now_ns - began_ns >= bound_ns {
        // Only the first line decides the cause, so shrinking may change the values that the rule
        // names.
        let message = format!(
            "it does not hold {} after the last fault and the last answer:\n  {why}",
            Nanos(bound_ns)
        );
        let violation = cx.with_states(Violation::new(Property::Liveness, message));
        cx.judge.sight.found_by(name, Some(violation));
    }
    false
}

/// The name of the first rule that does not hold now, and the reason.
fn first_broken<'a>(
    protocol: &'a OwnProtocol,
    cx: &Context<'_, OwnProtocol>,
) -> Option<(&'a str, String)> {
    let (calls, quorum, mut broken) = (calls(cx.clients), &cx.healing().quorum, None);
    with_nodes(cx, &|node| quorum.contains(&NodeId(node)), &mut |nodes| {
        broken = protocol.rules.eventually.iter().find_map(|(name, holds)| {
            let why = match nodes.len() == quorum.len() {
                true => protocol
                    .guard
                    .call("in a rule of `eventually`", || holds(nodes, &calls))
                    .err()?,
                false => "a healthy node has not started".to_owned(),
            };
            Some((name.as_str(), why))
        });
    });
    broken
}
