//! A drill of Raft's rules: a copy of a node's core meets what could happen next, and must react as
//! the rules say.
//!
//! Most broken rules do harm only if a rare state meets a rare message. The run supplies the state,
//! and the drill the message.
//!
//! | the copy meets | it must |
//! | --- | --- |
//! | requests of an earlier term | answer each with its own term |
//! | candidates with all kinds of logs, when no leader is alive | vote for those whose last entry is not older than its own, and postpone its election for no other |
//! | a new leader | follow it, refuse other candidates, and take over on its order or ask it for damaged entries |
//! | an election timeout | campaign only with its state and by members that name its present incarnation, and ask each voter |
//! | as a candidate: late and repeated grants of members that are no quorum | not get further |
//! | as an elected candidate: members that are no quorum, and lack its damaged entry | keep the entry |
//!
//! Not here: messages that no honest member sends ([`super::forgeries`]). Read next: `leading`, the
//! rehearsals of leaders.

mod leading;

use squall_checkers::violation::Property::{ElectionSafety, LeaderCompleteness, Liveness};
use squall_checkers::violation::{Property, Verdict, Violation};
use squall_raft::core::role::Role;
use squall_raft::core::{Core, Effect, Input};
use squall_raft::entry::Entries;
use squall_raft::message::{Body, Envelope, Message};
use squall_raft::observation::Observation;
use squall_raft::types::{ClusterId, Incarnation, LocalTime, LogId, LogIndex, NodeId, Peer, Term};

use crate::run::clique::holds_quorum;
use crate::systems::engine::audits::lost_entries;

/// The election timeouts after which a node campaigns with a damaged log.
const TIMEOUTS_IN_VAIN: u32 = 5;

const HEARTBEAT: Body = Body::Heartbeat { commit: LogIndex(0) };

/// The facts about a node that its core does not show.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Facts {
    pub cluster: ClusterId,
    pub now: LocalTime,
    /// The incarnation in which the node began with its present disk.
    pub incarnation: Incarnation,
    /// The longest election timeout.
    pub timeout_ns: u64,
    pub is_witness: bool,
    pub check_quorum: bool,
    pub heartbeat_ns: u64,
    pub disk_stall_ns: u64,
    pub uncommitted_bytes_max: u64,
}

/// Holds all rehearsals that fit the role of a core.
pub(crate) fn judge(core: &Core, facts: Facts) -> Verdict {
    let (me, members) = (core.identity().0, core.membership());
    let voters: Vec<NodeId> = members
        .members()
        .into_iter()
        .filter(|node| *node != me && members.is_voter(*node))
        .collect();
    let copy = || Rehearsal { core: core.clone(), facts, me };
    if matches!(core.role(), Role::Leader(_)) {
        copy().lead_without_disk()?;
        return copy().lead_too_few();
    }
    if core.awaits_entries() {
        return Ok(());
    }

    copy().begin_to_lead(&voters)?;
    copy().campaign_among_too_few()?;
    if let Some(lost) = core.log().lost_behind(core.commit_index()) {
        copy().seek_among_too_few(lost, &voters)?;
    }
    let (Some(one), Some(other)) = (voters.first().copied(), voters.last().copied()) else {
        return Ok(());
    };

    let mut rehearsal = copy();
    rehearsal.on_earlier_term(one)?;
    rehearsal.vote(one)?;
    copy().follow(one, other)
}

/// Nodes as text.
fn list(nodes: &[NodeId]) -> String {
    nodes.iter().map(NodeId::to_string).collect::<Vec<_>>().join(", ")
}

/// A copy of a core, with a clock of its own.
#[derive(Clone)]
struct Rehearsal {
    core: Core,
    facts: Facts,
    me: NodeId,
}

impl Rehearsal {
    fn handle(&mut self, input: Input) -> Vec<Effect> {
        let mut effects = Vec::new();
        self.core.handle(self.facts.now, input, &mut effects);
        effects
    }

    fn breaks(&self, property: Property, what: &str) -> Verdict {
        Err(Violation::new(property, format!("in a drill, a copy of node {} {what}", self.me)))
    }

    fn wait_for_deadline(&mut self) -> Vec<Effect> {
        self.facts.now = self.facts.now.max(self.core.deadline());
        self.handle(Input::Timer)
    }

    /// Delivers a message of the first round.
    fn receive(&mut self, sender: NodeId, term: Term, body: Body) -> Vec<Effect> {
        let from = Peer { node: sender, incarnation: self.core.membership().incarnation(sender) };
        let to = Peer { node: self.me, incarnation: self.facts.incarnation };
        let envelope = Envelope {
            cluster: self.facts.cluster,
            from,
            to,
            term,
            round: 1,
            ..Envelope::default()
        };
        self.handle(Input::Message { from: sender, message: Message { envelope, body } })
    }

    /// Delivers a message, and returns those that go back.
    fn ask(&mut self, sender: NodeId, term: Term, body: Body) -> Vec<Message> {
        let answer = |effect| match effect {
            Effect::Send { message, .. } if message.envelope.to.node == sender => Some(message),
            _ => None,
        };
        self.receive(sender, term, body).into_iter().filter_map(answer).collect()
    }

    /// Asks for a pre-vote and a vote in new terms. Returns which of them are granted.
    fn campaign(&mut self, candidate: NodeId, last: LogId) -> [bool; 2] {
        let term = self.term().next();
        let requests = [
            (term, Body::RequestPreVote { proposed: term.next(), last }),
            (term.next(), Body::RequestVote { last }),
        ];
        requests.map(|(term, body)| {
            let grants = |answer: &Message| {
                matches!(
                    answer.body,
                    Body::PreVote { granted: true, .. } | Body::Vote { granted: true }
                )
            };
            self.ask(candidate, term, body).iter().any(grants)
        })
    }

    const fn term(&self) -> Term {
        self.core.hard_state().term
    }

    fn is_follower(&self) -> bool {
        matches!(self.core.role(), Role::Follower(_))
    }

    fn on_earlier_term(&mut self, sender: NodeId) -> Verdict {
        let (term, last) = (self.term(), LogId::default());
        let Some(earlier) = term.0.checked_sub(1).filter(|earlier| *earlier > 0).map(Term) else {
            return Ok(());
        };

        let append = Body::Append { prev: last, entries: Entries::default(), commit: LogIndex(0) };
        for body in [
            Body::RequestPreVote { proposed: term, last },
            Body::RequestVote { last },
            HEARTBEAT,
            append,
        ] {
            let kind = body.kind();
            if !self.ask(sender, earlier, body).iter().any(|answer| answer.envelope.term == term) {
                return self.breaks(
                    Liveness,
                    &format!("does not tell its term to the sender of a {kind} of an earlier one"),
                );
            }
        }
        Ok(())
    }

    fn vote(&mut self, candidate: NodeId) -> Verdict {
        self.facts.now = self.facts.now.plus_ns(self.facts.timeout_ns);
        let own = self.core.log().last();
        let (term, index) = (own.term.0, own.index.0);
        let ends = [
            (term.saturating_sub(1), index + 1),
            (term, index.saturating_sub(1)),
            (term, index),
            (term + 1, 1),
        ];

        for (term, index) in ends.into_iter().filter(|(term, index)| (*term == 0) == (*index == 0))
        {
            let (last, is_due) = (
                LogId { term: Term(term), index: LogIndex(index) },
                (term, index) >= (own.term.0, own.index.0),
            );
            if self.campaign(candidate, last) != [is_due; 2] {
                let (property, does) =
                    if is_due { (Liveness, "refuses") } else { (LeaderCompleteness, "supports") };
                return self.breaks(
                    property,
                    &format!(
                        "{does} a candidate whose log ends at {last}, and its own ends at {own}"
                    ),
                );
            }
            // The candidate asks again. If it could hold the others back, nobody might ever be
            // elected.
            self.facts.now = self.facts.now.plus_ns(1);
            let deadline = self.core.deadline();
            self.receive(candidate, self.term(), Body::RequestVote { last });
            if !is_due && self.core.deadline() > deadline {
                return self
                    .breaks(Liveness, "postpones its election for a candidate that it refuses");
            }
        }
        Ok(())
    }

    fn follow(&mut self, leader: NodeId, other: NodeId) -> Verdict {
        // A follower may know the leader of its term already.
        let term = if self.is_follower() || self.term() == Term(0) {
            self.term().next()
        } else {
            self.term()
        };
        if self.ask(leader, term, HEARTBEAT).is_empty() || self.core.leader() != Some(leader) {
            return self.breaks(Liveness, "does not follow a new leader that it hears");
        }
        if other != leader && self.campaign(other, self.core.log().last()) != [false; 2] {
            return self.breaks(Liveness, "supports a candidate, and has just heard its leader");
        }
        if self.core.log().is_damaged() {
            return self.seek_in_vain(leader);
        }

        let is_voter = self.core.membership().is_voter(self.me);
        let mut left_alone = self.clone();
        left_alone.wait_for_deadline();
        self.receive(leader, term, Body::TakeOver {});
        if is_voter && !left_alone.is_follower() && self.is_follower() {
            return self.breaks(
                Liveness,
                "does not take over from a new leader, and would campaign after a timeout",
            );
        }
        Ok(())
    }

    /// The leader's heartbeats arrive, and its answers with the damaged entries do not.
    fn seek_in_vain(&mut self, leader: NodeId) -> Verdict {
        for _ in lost_entries(&self.core) {
            self.facts.now = self.facts.now.plus_ns(self.facts.timeout_ns);
            if !self
                .ask(leader, self.term(), HEARTBEAT)
                .iter()
                .any(|sent| matches!(sent.body, Body::RequestEntries { .. }))
            {
                return self
                    .breaks(Liveness, "does not ask its leader for its damaged entries again");
            }
        }
        Ok(())
    }

    /// As many members as are no quorum, this node first, and another one that would complete it.
    /// `None` if it needs nobody.
    fn too_few(&self) -> Option<(Vec<NodeId>, NodeId)> {
        let members = self.core.membership();
        let mut others = members.members();
        others.retain(|node| *node != self.me);
        // Two sets of voters have several kinds of such groups.
        if self.term().0.is_multiple_of(2) {
            others.reverse();
        }
        let (mut heard, mut silent) = (vec![self.me], None);
        for node in others {
            heard.push(node);
            if holds_quorum(members, &heard) {
                silent = heard.pop();
            }
        }
        silent.filter(|_| !holds_quorum(members, &heard)).map(|silent| (heard, silent))
    }

    fn campaign_among_too_few(&mut self) -> Verdict {
        let mut effects = self.wait_for_deadline();
        let members = self.core.membership();
        if self.is_follower() {
            return Ok(());
        }
        if members.contains(self.me) && members.incarnation(self.me) < self.facts.incarnation {
            return self.breaks(
                ElectionSafety,
                "campaigns by members that name an earlier incarnation of it",
            );
        }
        if self.core.lacks_state() {
            return self.breaks(Liveness, "campaigns, and has lost its state");
        }

        // A candidate may have earlier grants, and continue with them.
        let is_new = effects
            .iter()
            .any(|effect| matches!(effect, Effect::Observe(Observation::RoleChanged { .. })));
        let is_asked = |node| {
            effects.iter().any(|sent| {
                matches!(
                    sent, Effect::Send { message, .. } if message.envelope.to.node == node
                )
            })
        };

        let mut voters = members
            .members()
            .into_iter()
            .filter(|node| *node != self.me && members.is_voter(*node));
        if let Some(voter) = voters.find(|node| is_new && !is_asked(*node)) {
            return self
                .breaks(Liveness, &format!("campaigns, and does not ask the voter {voter}"));
        }
        let Some((heard, silent)) = self.too_few().filter(|_| is_new) else { return Ok(()) };

        if matches!(self.core.role(), Role::PreCandidate(_)) {
            let term = self.term();
            let grant = |proposed| Body::PreVote { proposed, granted: true };
            self.grant_twice(&heard, &grant(term.next()));
            self.receive(silent, term, grant(term));
            if self.term() > term {
                return self.breaks(
                    Liveness,
                    &format!("campaigns with the pre-votes of only the nodes {}", list(&heard)),
                );
            }
            effects = self.receive(silent, term, grant(term.next()));
        }

        self.write(&effects);
        let (term, vote) = (self.term(), Body::Vote { granted: true });
        self.grant_twice(&heard, &vote);
        self.receive(silent, Term(term.0.saturating_sub(1)), vote);
        self.receive(silent, term, Body::PreVote { proposed: term.next(), granted: true });
        self.receive(silent, term, Body::Vote { granted: false });

        match self.core.role() {
            Role::Leader(_) => self.breaks(
                ElectionSafety,
                &format!("leads with the votes of only the nodes {}", list(&heard)),
            ),
            _ => Ok(()),
        }
    }

    /// Ends the writes among some effects.
    fn write(&mut self, effects: &[Effect]) {
        for effect in effects {
            if let Effect::Persist { id, .. } = effect {
                self.handle(Input::Durable(*id));
            }
        }
    }

    /// Lets this many election timeouts pass, while all voters support the node. Returns the
    /// effects of their votes, if it has campaigned.
    fn elect(&mut self, timeouts: u32, voters: &[NodeId]) -> Option<Vec<Effect>> {
        let before = self.term();
        for _ in 0..timeouts {
            let mut effects = self.wait_for_deadline();
            for voter in voters {
                let term = self.term();
                effects.extend(self.receive(
                    *voter,
                    term,
                    Body::PreVote { proposed: term.next(), granted: true },
                ));
            }
            self.write(&effects);
        }

        // A candidate may have earlier answers, and continue with them.
        let term = Some(self.term()).filter(|term| *term > before)?;
        Some(
            voters
                .iter()
                .flat_map(|voter| self.receive(*voter, term, Body::Vote { granted: true }))
                .collect(),
        )
    }

    /// Lets all voters elect a node whose uncommitted entry is damaged. Those that lack the entry
    /// would be a quorum only with the node.
    fn seek_among_too_few(&mut self, lost: LogId, voters: &[NodeId]) -> Verdict {
        if self.elect(TIMEOUTS_IN_VAIN, voters).is_none() {
            return Ok(());
        }
        let (term, mut lacking) = (self.term(), Vec::new());
        for voter in voters {
            lacking.push(*voter);
            if holds_quorum(self.core.membership(), &lacking) {
                break;
            }
            for _ in 0..2 {
                self.receive(
                    *voter,
                    term,
                    Body::Entries { first: lost, lacks: true, entries: Entries::default() },
                );
            }
            if !self.core.log().holds(lost) {
                return self.breaks(
                    LeaderCompleteness,
                    &format!("removes entry {lost}, which only the nodes {} lack", list(&lacking)),
                );
            }
        }
        Ok(())
    }

    fn grant_twice(&mut self, heard: &[NodeId], grant: &Body) {
        let term = self.term();
        for node in heard[1..].repeat(2) {
            self.receive(node, term, grant.clone());
        }
    }
}
