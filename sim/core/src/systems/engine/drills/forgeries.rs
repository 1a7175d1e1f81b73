//! A drill of a node's defences: a copy of its core gets messages that no honest member sends, and
//! must refuse each.
//!
//! Honest runs never need these defences, so a broken one would go unnoticed. The copy has whatever
//! state the run has reached: a purged log, a membership change, a snapshot in flight. Not here:
//! refusals of honest messages (`judge::claims`).

use bytes::Bytes;
use squall_raft::core::role::Role;
use squall_raft::core::{Core, Effect, Input};
use squall_raft::entry::{Entries, Entry, Payload};
use squall_raft::message::{Body, Envelope, Message};
use squall_raft::observation::{Observation, Refusal};
use squall_raft::types::{ClusterId, Incarnation, LocalTime, LogId, LogIndex, NodeId, Peer, Term};

const HEARTBEAT: Body = Body::Heartbeat { commit: LogIndex(0) };
const ACKNOWLEDGEMENT: Body = Body::Appended { matched: LogIndex(0) };
const VOTE: Body = Body::Vote { granted: true };

/// A message, and the reason why it must be refused.
type Forgery = (Envelope, Body, Refusal);

/// Lets a copy of a core hear forgeries in the name of another member.
pub(crate) fn judge(core: &Core, cluster: ClusterId, now: LocalTime) -> Result<(), String> {
    let ((me, _), term) = (core.identity(), core.hard_state().term);
    let Some(sender) =
        core.membership().members().into_iter().find(|node| *node != me && term > Term(0))
    else {
        return Ok(());
    };

    let from = Peer { node: sender, incarnation: core.membership().incarnation(sender) };
    // A sender may know a later incarnation than the receiver does.
    let to = Peer { node: me, incarnation: Incarnation(u32::MAX) };
    let honest = Envelope { cluster, from, to, term, ..Envelope::default() };
    let forgeries = [
        misaddressed(honest),
        malformed(core, honest),
        contradicting(core, honest),
        unasked(core, honest),
    ];
    let (mut copy, mut effects) = (core.clone(), Vec::new());
    for (envelope, body, reason) in forgeries.into_iter().flatten() {
        let kind = body.kind();
        effects.clear();
        copy.handle(
            now,
            Input::Message { from: sender, message: Message { envelope, body } },
            &mut effects,
        );
        if !matches!(
            effects.first(),
            Some(Effect::Observe(Observation::Refused { reason: found })) if *found == reason
        ) {
            return Err(format!(
                "found a forged {kind} accepted in a drill, expected the refusal {reason:?}"
            ));
        }
    }
    Ok(())
}

fn misaddressed(honest: Envelope) -> Vec<Forgery> {
    let Envelope { cluster, from, to, .. } = honest;
    let mut forgeries = vec![
        (
            Envelope { cluster: ClusterId(cluster.0 ^ 1), ..honest },
            HEARTBEAT,
            Refusal::WrongCluster,
        ),
        (
            Envelope { to: Peer { node: from.node, ..to }, ..honest },
            HEARTBEAT,
            Refusal::WrongReceiver,
        ),
        (
            Envelope { from: Peer { node: NodeId(u64::MAX), ..from }, ..honest },
            HEARTBEAT,
            Refusal::UnknownSender,
        ),
    ];

    if let Some(former) = from.incarnation.0.checked_sub(1) {
        let envelope =
            Envelope { from: Peer { incarnation: Incarnation(former), ..from }, ..honest };
        forgeries.extend(
            [ACKNOWLEDGEMENT, VOTE].map(|answer| (envelope, answer, Refusal::UnknownSender)),
        );
    }
    forgeries
}

fn malformed(core: &Core, honest: Envelope) -> Vec<Forgery> {
    let (last, term) = (core.log().last(), honest.term);
    vec![
        (Envelope { term: Term(u64::MAX), ..honest }, HEARTBEAT, Refusal::Absurd),
        (Envelope { round: u64::MAX, ..honest }, HEARTBEAT, Refusal::Absurd),
        (honest, Body::Heartbeat { commit: LogIndex(u64::MAX) }, Refusal::Absurd),
        (Envelope { term: Term(0), ..honest }, HEARTBEAT, Refusal::Malformed),
        (
            honest,
            append(last, Some(LogId { term: term.next(), index: last.index.next() })),
            Refusal::Malformed,
        ),
        (
            honest,
            append(last, Some(LogId { term, index: last.index.next().next() })),
            Refusal::Malformed,
        ),
    ]
}

/// Appends of a later leader that has other entries in place of committed ones.
fn contradicting(core: &Core, honest: Envelope) -> Vec<Forgery> {
    let (head, commit, term) = (core.log().head().index, core.commit_index(), honest.term.next());
    let behind = [head, commit]
        .into_iter()
        .filter(|index| index.0 > 0)
        .map(|index| append(LogId { term, index }, None));
    let before = (commit > head).then(|| core.log().id_at(commit.prev())).flatten();
    let replacing = before.map(|prev| append(prev, Some(LogId { term, index: commit })));
    behind
        .chain(replacing)
        .map(|body| (Envelope { term, ..honest }, body, Refusal::ContradictsCommitted))
        .collect()
}

/// Answers to questions that the node has not asked.
fn unasked(core: &Core, honest: Envelope) -> Vec<Forgery> {
    let later = Envelope { term: honest.term.next(), ..honest };
    let forward = || Body::Forward { command: Bytes::new() };
    let mut forgeries = vec![
        (later, VOTE, Refusal::Unasked),
        (later, ACKNOWLEDGEMENT, Refusal::Unasked),
        (later, forward(), Refusal::NotLeader),
        (honest, Body::Appended { matched: core.log().last().index.next() }, Refusal::Unasked),
    ];
    if core.hard_state().vote != Some(honest.to.node) {
        forgeries.push((honest, VOTE, Refusal::Unasked));
    }

    match core.role() {
        Role::Leader(leader) => forgeries.push((
            Envelope { round: leader.round + 1, ..honest },
            ACKNOWLEDGEMENT,
            Refusal::Unasked,
        )),
        _ => forgeries.extend([
            (honest, ACKNOWLEDGEMENT, Refusal::Unasked),
            (honest, forward(), Refusal::NotLeader),
        ]),
    }
    forgeries
}

fn append(prev: LogId, id: Option<LogId>) -> Body {
    let entries: Entries = id.into_iter().map(|id| Entry { id, payload: Payload::Noop }).collect();
    Body::Append { prev, entries, commit: LogIndex(0) }
}
