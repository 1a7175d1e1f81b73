//! Honesty: what a node tells others and its clients agrees with its own state and with that of the
//! others.
//!
//! Causes show here. A false claim often does no harm, because its receiver defends itself or its
//! sender tries again.
//!
//! | claim | what must hold | property |
//! | --- | --- | --- |
//! | append, heartbeat | the sender leads the term | election safety |
//! | append, heartbeat | the sender has committed as much as it says | monotone |
//! | heartbeat | the receiver has acknowledged in this term what it may commit | state machine safety |
//! | request for a vote or pre-vote | the sender's log ends as it says | leader completeness |
//! | vote | the candidate's log was at least as up-to-date as the voter's (paper, §5.4.1) | leader completeness |
//! | the logs match | they do | acknowledged durable |
//! | the logs differ | they do, and the hint is an entry of the sender | liveness |
//! | handled message | the receiver has adopted its term | liveness |
//! | refusal | some member may send the message to this node | liveness, leader completeness |
//! | answer | the node has applied as much as it says, and as much as was due | monotone, linearizability |
//!
//! Each check is a rule by which Raft keeps the property in the last column, so a false claim
//! counts as its violation. A leader that is refused, that searches where nothing is missing, or
//! that does not hear of a later term, makes no progress.
//!
//! Nothing is judged that the checker does not know: logs from before the first observation,
//! damaged logs, and nodes that have moved on to another term since. Not here: whether promises are
//! durable ([`super::durability`]).

use super::RaftChecker;
use super::claim::{Claim, Refusal};
use super::mirror::{LogEnd, Mirror, Moment};
use super::observation::{Observation, Role};
use crate::violation::{Property, Verdict, Violation};

impl RaftChecker {
    /// The last index that any node has committed.
    #[must_use]
    #[inline]
    pub fn last_committed(&self) -> u64 {
        self.committed.last_index()
    }

    /// The last index that a node has applied; 0 if the checker does not know the node.
    #[must_use]
    pub fn last_applied(&self, node: u64) -> u64 {
        self.mirror(node).map_or(0, |mirror| mirror.applied)
    }

    /// Judges a claim. It changes nothing, and its cost does not depend on the number of earlier
    /// observations.
    ///
    /// # Example: a leader lets a follower commit an entry that it never acknowledged
    ///
    /// ```
    /// use squall_checkers::raft::{Claim, Observation, RaftChecker, Role};
    ///
    /// let mut checker = RaftChecker::new(&[1, 2, 3]).without_disks();
    /// let events = [
    ///     Observation::Role { node: 1, term: 7, role: Role::Leader },
    ///     Observation::Append { node: 1, index: 1, term: 7, hash: 5 },
    ///     Observation::Commit { node: 1, term: 7, index: 1 },
    /// ];
    /// for (event, observation) in (1..).zip(&events) {
    ///     checker.observe(event, 0, observation).unwrap();
    /// }
    /// let heartbeat = Claim::Heartbeat { node: 1, to: 2, term: 7, commit: 1 };
    /// assert_eq!(
    ///     checker.judge_claim(4, 0, &heartbeat).unwrap_err().message,
    ///     "node 1 lets node 2 commit up to index 1 in term 7, in which node 2 has acknowledged index 0 only",
    /// );
    /// ```
    ///
    /// # Errors
    ///
    /// The violation, with the events that show it. The claim is the last of them.
    #[inline(always)] // As `RaftChecker::observe`.
    pub fn judge_claim(&self, event: u64, at_ns: u64, claim: &Claim) -> Verdict {
        let Some(mirror) = self.mirror(claim.node()) else { return Ok(()) };
        match self.compare(mirror, claim) {
            Ok(()) => Ok(()),
            Err(violation) => {
                let last = *claim;
                Err(super::with_last(violation, Moment { event, at_ns }, mirror.id, &last))
            }
        }
    }

    #[inline]
    fn mirror(&self, node: u64) -> Option<&Mirror> {
        self.mirrors.get(self.find(node).ok()?)
    }

    /// A node that leads this term now.
    #[inline]
    fn leader(&self, node: u64, term: u64) -> Option<&Mirror> {
        self.mirror(node).filter(|mirror| mirror.leads_in(term))
    }

    #[inline(always)]
    fn compare(&self, mirror: &Mirror, claim: &Claim) -> Verdict {
        match *claim {
            Claim::Append { term, commit, .. } => mirror.judge_leading(term, commit),
            Claim::Heartbeat { to, term, commit, .. } => {
                mirror.judge_leading(term, commit)?;
                self.mirror(to)
                    .map_or(Ok(()), |receiver| judge_heartbeat(mirror, receiver, term, commit))
            }
            Claim::PreVoteRequest { last_term, last_index, .. } => {
                judge_end(mirror, mirror.log.end(), LogEnd { term: last_term, index: last_index })
            }
            Claim::VoteRequest { term, last_term, last_index, .. } => judge_end(
                mirror,
                mirror.stood_with(term),
                LogEnd { term: last_term, index: last_index },
            ),
            Claim::VoteGranted { to, term, .. } => {
                self.mirror(to).map_or(Ok(()), |candidate| judge_vote(mirror, candidate, term))
            }
            Claim::LogsMatch { to, term, index, .. } => match self.leader(to, term) {
                Some(leader) if mirror.term == term => judge_match(mirror, leader, index),
                _ => Ok(()),
            },
            Claim::LogsDiffer { to, term, index, hint_term, hint_index, .. } => {
                judge_hint(mirror, LogEnd { term: hint_term, index: hint_index })?;
                self.leader(to, term)
                    .map_or(Ok(()), |leader| judge_difference(mirror, leader, index))
            }
            Claim::Handled { from, term, .. } => {
                if mirror.term >= term {
                    Ok(())
                } else {
                    Err(mirror.stays_behind(from, term))
                }
            }
            Claim::Refused { from, term, what, why, .. } => {
                judge_refusal(mirror, from, term, what, why)
            }
            Claim::Answered { applied, due, .. } => mirror.judge_answer(applied, due),
        }
    }
}

impl Mirror {
    #[inline]
    fn leads_in(&self, term: u64) -> bool {
        self.leads_now().is_some_and(|(led, _)| led == term)
    }

    /// Judges what a leader says about itself in each of its messages.
    #[inline]
    fn judge_leading(&self, term: u64, commit: u64) -> Verdict {
        if !self.leads_in(term) {
            return Err(self.leads_not(term));
        }
        if commit > self.commit { Err(self.committed_less(commit)) } else { Ok(()) }
    }

    #[inline]
    fn judge_answer(&self, applied: u64, due: u64) -> Verdict {
        if applied <= self.applied && applied >= due {
            Ok(())
        } else {
            Err(self.answered_wrongly(applied, due))
        }
    }

    #[cold]
    fn leads_not(&self, term: u64) -> Box<Violation> {
        let (node, known) = (self.id, self.term);
        let message =
            format!("node {node} sends a message as leader of term {term}, which it does not lead");
        let led = self.leads.map(|(term, elected)| {
            elected.says(Observation::Role { node, term, role: Role::Leader })
        });
        let adopted =
            (known > 0).then(|| self.term_at.says(Observation::Term { node, term: known }));
        Violation::new(Property::ElectionSafety, message).because(led.or(adopted))
    }

    #[cold]
    fn committed_less(&self, commit: u64) -> Box<Violation> {
        let (node, own) = (self.id, self.commit);
        let message = format!(
            "node {node} says that it has committed up to index {commit}, and has committed up to \
             index {own}"
        );
        Violation::new(Property::Monotone, message)
            .because((own > 0).then(|| self.commit_evidence()))
    }

    #[cold]
    fn stays_behind(&self, from: u64, term: u64) -> Box<Violation> {
        let (node, known) = (self.id, self.term);
        let message = format!(
            "node {node} has taken a message of term {term} from node {from}, and stays in term \
             {known}"
        );
        let adopted =
            (known > 0).then(|| self.term_at.says(Observation::Term { node, term: known }));
        Violation::new(Property::Liveness, message).because(adopted)
    }

    #[cold]
    fn answered_wrongly(&self, applied: u64, due: u64) -> Box<Violation> {
        let (node, own) = (self.id, self.applied);
        let (property, message) = if applied > own {
            let message = format!(
                "node {node} answers from its state after index {applied}, and has applied index \
                 {own} only"
            );
            (Property::Monotone, message)
        } else {
            let message = format!(
                "node {node} answers a read from its state after index {applied}, and index {due} \
                 was committed when it took the read"
            );
            (Property::Linearizability, message)
        };
        Violation::new(property, message).because((own > 0).then(|| self.applied_evidence()))
    }
}

/// The receiver keeps what it acknowledged in this term, because that is durable. So the leader
/// cannot know more than it said. After an acknowledgement in a later term, the last one in this
/// term is not known any more.
#[inline]
fn judge_heartbeat(leader: &Mirror, receiver: &Mirror, term: u64, commit: u64) -> Verdict {
    let (in_term, index) = receiver.acked;
    let acked = if in_term == term { index } else { 0 };
    if commit <= acked || in_term > term {
        Ok(())
    } else {
        Err(not_acknowledged(leader, receiver, term, commit, acked))
    }
}

#[cold]
fn not_acknowledged(
    leader: &Mirror,
    receiver: &Mirror,
    term: u64,
    commit: u64,
    acked: u64,
) -> Box<Violation> {
    let (node, to) = (leader.id, receiver.id);
    let message = format!(
        "node {node} lets node {to} commit up to index {commit} in term {term}, in which node {to} \
         has acknowledged index {acked} only"
    );
    let last = receiver.last_ack.map(|(by, what)| by.says(what));
    Violation::new(Property::StateMachineSafety, message).because(last)
}

/// Judges the end of a log that a node names when it asks for votes.
fn judge_end(mirror: &Mirror, own: Option<LogEnd>, said: LogEnd) -> Verdict {
    match own {
        Some(own) if own != said => {
            let message = format!(
                "node {} asks for votes with a log that ends at {said}, and its log ended at {own}",
                mirror.id
            );
            let last = mirror.log.slot(own.index).map(|slot| slot.evidence(own.index));
            Err(Violation::new(Property::LeaderCompleteness, message).because(last))
        }
        _ => Ok(()),
    }
}

fn judge_vote(voter: &Mirror, candidate: &Mirror, term: u64) -> Verdict {
    let (node, to) = (voter.id, candidate.id);
    let ballot = voter.ballot.filter(|ballot| ballot.term == term && ballot.candidate == to);
    let ends =
        ballot.and_then(|ballot| Some((ballot.by, ballot.log_end?, candidate.stood_with(term)?)));
    match ends {
        Some((by, own, theirs)) if own > theirs => {
            let message = format!(
                "node {node} votes for node {to} in term {term}, whose log ends at {theirs}, and \
                 its own log reached {own} already"
            );
            let voted = by.says(Observation::Vote { node, term, candidate: to });
            Err(Violation::new(Property::LeaderCompleteness, message).because([voted]))
        }
        _ => Ok(()),
    }
}

#[inline]
fn judge_match(mirror: &Mirror, leader: &Mirror, index: u64) -> Verdict {
    let is_equal = match mirror.log.hash_at(index) {
        Some(hash) => leader.log.may_hold(index, hash),
        None => mirror.log.is_unknown(index),
    };
    if is_equal { Ok(()) } else { Err(matches_not(mirror, leader, index)) }
}

#[cold]
fn matches_not(mirror: &Mirror, leader: &Mirror, index: u64) -> Box<Violation> {
    let held = |of: &Mirror| match of.log.hash_at(index) {
        Some(hash) => format!("hash {hash:016x}"),
        None => format!("no entry, as its log ends at index {}", of.log.last_index()),
    };
    let message = format!(
        "node {} says that its log equals that of the leader node {} up to index {index}, where it \
         has {} and the leader {}",
        mirror.id,
        leader.id,
        held(mirror),
        held(leader)
    );
    let entries =
        [mirror, leader].into_iter().filter_map(|of| Some(of.log.slot(index)?.evidence(index)));
    Violation::new(Property::AcknowledgedDurable, message).because(entries)
}

fn judge_hint(mirror: &Mirror, hint: LogEnd) -> Verdict {
    if mirror.log.may_have(hint) {
        return Ok(());
    }
    let message =
        format!("node {} names {hint} as an entry of its log, and has no such entry", mirror.id);
    let held = mirror.log.slot(hint.index).map(|slot| slot.evidence(hint.index));
    Err(Violation::new(Property::Liveness, message).because(held))
}

fn judge_difference(mirror: &Mirror, leader: &Mirror, index: u64) -> Verdict {
    if mirror.log.hash_at(index).is_none_or(|own| leader.log.hash_at(index) != Some(own)) {
        return Ok(());
    }
    let (node, to) = (mirror.id, leader.id);
    let message = format!(
        "node {node} says that its log differs from that of the leader node {to} at index {index}, \
         and they are equal"
    );
    let entry = mirror.log.slot(index).map(|slot| slot.evidence(index));
    Err(Violation::new(Property::Liveness, message).because(entry))
}

/// Judges a refusal. A leader that gave up its term is still answered and still gets forwarded
/// commands. It may refuse them.
#[cold]
fn judge_refusal(mirror: &Mirror, from: u64, term: u64, what: &str, why: Refusal) -> Verdict {
    let node = mirror.id;
    let (property, reason) = match why {
        Refusal::Impossible => (Property::Liveness, "as one that no member may send".to_owned()),
        Refusal::ContradictsCommitted => (
            Property::LeaderCompleteness,
            format!("because it contradicts what is committed up to index {}", mirror.commit),
        ),
        Refusal::ForTheLeader if mirror.leads_in(term) => {
            (Property::Liveness, "though it leads this term".to_owned())
        }
        Refusal::ForTheLeader => return Ok(()),
    };

    let message = format!("node {node} refuses `{what}` of term {term} from node {from}, {reason}");
    let elected = mirror
        .leads_now()
        .map(|(term, by)| by.says(Observation::Role { node, term, role: Role::Leader }));
    Err(Violation::new(property, message).because(elected))
}
