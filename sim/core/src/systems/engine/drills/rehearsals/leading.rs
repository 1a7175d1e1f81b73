//! The rehearsals of a leader, and of a node that all voters elect.
//!
//! | the copy meets | it must |
//! | --- | --- |
//! | a command, as an elected witness | refuse it |
//! | the rejection of a follower whose log ends in an earlier term | skip all its entries of later terms at once |
//! | a follower that has got a snapshot, and then falls further behind | purge its log all the same |
//! | steady requests, while its own disk ends no write | admit few commands, and step down in time |
//! | answers of all members that are no quorum | commit nothing new, serve no read, transfer leadership to no other one, and step down |

use bytes::Bytes;
use squall_checkers::violation::Property::{
    AcknowledgedDurable, Bounded, Linearizability, Liveness,
};
use squall_checkers::violation::Verdict;
use squall_raft::core::role::Role;
use squall_raft::core::{Core, Effect, Input, Proposal, SnapshotInput};
use squall_raft::message::{Body, Envelope, Message};
use squall_raft::process::RequestId;
use squall_raft::types::{LogId, NodeId, Term};

use super::{Facts, Rehearsal, list};

/// No real request has this number.
const TICKET: RequestId = RequestId(u64::MAX);

/// The maximum number of requests that a leader without a disk gets.
const STEPS_MAX: u32 = 64;

/// The longest of its commands.
static COMMAND: [u8; 4096] = [0; 4096];

/// The snapshots after which a leader has noticed that a follower's lag grows.
const SNAPSHOTS: u32 = 3;

/// The envelope of an append, and the entry before its first one.
fn as_append(effect: &Effect) -> Option<(Envelope, LogId)> {
    match effect {
        Effect::Send { message: Message { envelope, body: Body::Append { prev, .. } }, .. } => {
            Some((*envelope, *prev))
        }
        _ => None,
    }
}

impl Rehearsal {
    pub(super) fn begin_to_lead(&mut self, voters: &[NodeId]) -> Verdict {
        let effects = self.elect(1, voters).unwrap_or_default();
        let Some((asked, prev)) = effects.iter().find_map(as_append) else { return Ok(()) };
        if self.facts.is_witness && self.clone().propose(&Bytes::new()).1 {
            return self.breaks(Liveness, "admits a command, and is a witness");
        }
        self.clone().seek_agreement(&asked, prev)?;
        self.leave_behind(&asked, prev, effects)
    }

    /// Returns the effects of a command, and whether it is admitted.
    fn propose(&mut self, command: &Bytes) -> (Vec<Effect>, bool) {
        let before = self.core.log().last().index;
        let proposal = Proposal { ticket: TICKET, command: command.clone(), may_forward: false };
        let effects = self.handle(Input::Propose(proposal.into()));
        (effects, self.core.log().last().index > before)
    }

    /// Rejects the first append. One round trip for each entry of a long tail would keep a follower
    /// out for long.
    fn seek_agreement(&mut self, asked: &Envelope, prev: LogId) -> Verdict {
        if prev.term.0 < 2 || prev.index.0 < 2 {
            return Ok(());
        }
        let hint = LogId { term: Term(prev.term.0 - 1), index: prev.index.prev() };
        let effects = self.answer(asked, Body::Rejected { prev: prev.index, hint });
        match effects.iter().filter_map(as_append).find(|(next, _)| next.to == asked.to) {
            Some((_, next))
                if next.term > hint.term && next.index > self.core.log().head().index =>
            {
                self.breaks(
                    Liveness,
                    &format!("asks a follower whose log ends at {hint} for the entry {next}"),
                )
            }
            _ => Ok(()),
        }
    }

    /// One follower has an empty log. It takes the snapshot, and no entry after it. The log must
    /// not grow with its lag.
    fn leave_behind(&mut self, asked: &Envelope, prev: LogId, mut effects: Vec<Effect>) -> Verdict {
        let (slow, sent, head) =
            (asked.to.node, self.core.snapshot().index, self.core.log().head().index);
        let in_present_session = |core: &Core| {
            let Role::Leader(leader) = core.role() else { return None };
            let (_, progress) = leader.followers.iter().find(|(node, _)| *node == slow)?;
            Some(Envelope { session: progress.session, ..*asked })
        };
        let rejections =
            [prev.index, head].map(|prev| Body::Rejected { prev, hint: LogId::default() });
        for body in rejections.into_iter().chain([Body::Appended { matched: sent }]) {
            let Some(asked) = in_present_session(&self.core).filter(|_| head.0 > 0) else {
                return Ok(());
            };
            self.answer(&asked, body);
        }

        for _ in 0..SNAPSHOTS {
            effects.extend(self.propose(&Bytes::new()).0);
            while let Some(effect) = effects.pop() {
                match effect {
                    Effect::Persist { id, .. } => effects.extend(self.handle(Input::Durable(id))),
                    Effect::Send { message, .. } if message.envelope.to.node != slow => {
                        effects.extend(self.acknowledge(&message))
                    }
                    _ => {}
                }
            }
            // The others may be no quorum, or the leader may admit nothing.
            let last = self.core.log().last();
            if self.core.commit_index() < last.index || last == self.core.snapshot() {
                return Ok(());
            }
            effects =
                self.handle(Input::Snapshot(SnapshotInput::Kept { last, purge_to: last.index }));
        }

        let waits = matches!(
            self.core.role(),
            Role::Leader(leader) if leader.followers.iter().any(|(_, to)| to.snapshot().is_some())
        );
        if self.core.log().head().index <= sent && !waits {
            return self.breaks(
                Bounded,
                &format!("keeps its log for node {slow}, which falls further behind"),
            );
        }
        Ok(())
    }

    pub(super) fn lead_too_few(&mut self) -> Verdict {
        let members = self.core.membership().clone();
        let Some((heard, silent)) = self.too_few() else { return Ok(()) };
        let (before, until) =
            (self.core.log().last().index, self.facts.now.plus_ns(2 * self.facts.timeout_ns));
        let (mut effects, lacks_entry) = self.propose(&Bytes::new());
        effects.extend(self.handle(Input::Read { ticket: TICKET }));
        effects.extend(self.handle(Input::HandOver {
            ticket: TICKET,
            to: Some(silent),
            within_ns: self.facts.timeout_ns,
        }));

        // Earlier acknowledgements may complete a step of a change. Then other quorums count.
        while *self.core.membership() == members && !self.is_follower() {
            if self.core.commit_index() > before {
                return self.breaks(
                    AcknowledgedDurable,
                    &format!("commits an entry that only the nodes {} have", list(&heard)),
                );
            }

            match effects.pop() {
                Some(Effect::ReadReady { ticket: TICKET, .. }) => {
                    return self.breaks(
                        Linearizability,
                        &format!(
                            "serves a read that only the nodes {} have confirmed",
                            list(&heard)
                        ),
                    );
                }
                Some(Effect::Persist { id, .. }) => effects.extend(self.handle(Input::Durable(id))),
                Some(Effect::Send { message, .. }) if heard.contains(&message.envelope.to.node) => {
                    effects.extend(self.acknowledge(&message));
                }
                Some(Effect::Send { message: Message { body: Body::TakeOver {}, .. }, .. })
                    if lacks_entry =>
                {
                    return self.breaks(
                        Liveness,
                        "transfers leadership to a node that has not acknowledged its last entry",
                    );
                }
                Some(_) => {}
                None if self.facts.now < until => effects = self.wait_for_deadline(),
                None if self.facts.check_quorum => {
                    return self.breaks(
                        Liveness,
                        &format!("leads on, and hears only the nodes {}", list(&heard)),
                    );
                }
                None => break,
            }
        }
        Ok(())
    }

    /// Requests come more often than heartbeats are due, and all followers answer at once. They
    /// commit without the leader's disk.
    pub(super) fn lead_without_disk(&mut self) -> Verdict {
        let Facts { heartbeat_ns, disk_stall_ns, uncommitted_bytes_max, .. } = self.facts;
        let len =
            usize::try_from(uncommitted_bytes_max / 4).ok().filter(|len| *len <= COMMAND.len());

        // Commands cannot reach a high limit. Then one of them is enough to stall the disk.
        let command = Bytes::from_static(&COMMAND[..len.unwrap_or(0)]);
        let (mut admitted, mut waits_since) = (0, None);
        for _ in 0..STEPS_MAX {
            let mut effects = self.handle(Input::Read { ticket: TICKET });
            if len.is_some() || waits_since.is_none() {
                let (more, is_admitted) = self.propose(&command);
                effects.extend(more);
                if is_admitted {
                    admitted += command.len() as u64;
                    waits_since.get_or_insert(self.facts.now);
                }
            }

            if self.core.deadline() <= self.facts.now {
                effects.extend(self.handle(Input::Timer));
            }
            while let Some(effect) = effects.pop() {
                if let Effect::Send { message, .. } = effect {
                    effects.extend(self.acknowledge(&message));
                }
            }

            if self.is_follower() {
                break;
            }
            if admitted > uncommitted_bytes_max.saturating_mul(3) {
                return self.breaks(
                    Bounded,
                    &format!("admits {admitted} bytes of commands, and its disk has written none"),
                );
            }
            if waits_since.is_some_and(|since| {
                self.facts.now > since.plus_ns(disk_stall_ns).plus_ns(3 * heartbeat_ns)
            }) {
                return self
                    .breaks(Liveness, "leads on under steady reads, and its disk is stalled");
            }
            self.facts.now = self.facts.now.plus_ns(heartbeat_ns * 7 / 8);
        }
        Ok(())
    }

    /// Answers as a follower that has everything which it was sent.
    fn acknowledge(&mut self, Message { envelope, body }: &Message) -> Vec<Effect> {
        let body = match body {
            Body::Append { prev, entries, .. } => {
                Body::Appended { matched: entries.last().map_or(prev.index, |last| last.id.index) }
            }
            Body::Heartbeat { commit } => Body::HeartbeatAck { tail: *commit, matched: *commit },
            _ => return Vec::new(),
        };
        self.answer(envelope, body)
    }

    fn answer(&mut self, asked: &Envelope, body: Body) -> Vec<Effect> {
        let envelope = Envelope { from: asked.to, to: asked.from, ..*asked };
        self.handle(Input::Message {
            from: envelope.from.node,
            message: Message { envelope, body },
        })
    }
}
