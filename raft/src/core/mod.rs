//! Consensus as one state machine: Raft with inputs and local time as arguments and effects as
//! values.
//!
//! This file has the state, the dispatch on the input, and functions that every concern needs
//! (terms, sending). `interface` has the inputs and effects.
//!
//! | to follow | read |
//! | --- | --- |
//! | a write | [`replication`], [`following`], [`commit`], `io` |
//! | a read | [`read`], [`lease`], [`follower_read`] |
//! | an election | [`pre_vote`], [`election`], [`stickiness`], [`check_quorum`] |
//! | a leadership transfer | [`handover`] |
//! | a membership change | [`membership`], [`witness`] |
//! | a snapshot | [`snapshots`] |
//! | a slow or damaged disk | [`own_disk`], [`fetching`], [`repair`] |
//! | a message that cannot be true | [`validation`] |
//!
//! [`quorum`], [`progress`], [`inflight`] and [`role`] are plain data and arithmetic.
//!
//! Not here: sessions and state machines ([`crate::applier`]), disks ([`crate::store`]).
//!
//! # Ordering
//! Everything persistent goes out as [`Effect::Persist`], numbered by one stream of
//! [`IoId`]s. A message that promises something persistent names the id that must be
//! durable first ([`Effect::Send`]'s `after`), so that a driver cannot send it too early.

pub(crate) mod audit;
pub mod check_quorum;
pub mod commit;
mod disk_probe;
pub mod election;
pub mod fetching;
pub mod follower_read;
pub mod following;
pub mod handover;
pub mod inflight;
mod interface;
mod io;
pub mod lease;
mod losses;
pub mod membership;
#[cfg(feature = "mutants")]
mod mutants;
pub mod own_disk;
pub mod pre_vote;
pub mod progress;
pub mod quorum;
pub mod random;
pub mod read;
mod readiness;
pub mod repair;
pub mod replication;
#[doc(hidden)]
pub mod role;
pub mod snapshots;
pub mod stickiness;
#[cfg(test)]
mod tests;
pub mod validation;
pub mod witness;

use self::follower_read::Asked;
use self::handover::{Attempt, Handover};
pub use self::interface::{Effect, Input, Output, Proposal, Proposals, RequestError, Restored};
use self::io::Io;
use self::losses::Losses;
use self::membership::Members;
use self::random::Random;
use self::readiness::{QUESTION, Readiness};
/// The released name of [`repair`].
pub use self::repair as mending;
use self::repair::Repairs;
use self::role::{Follower, Role};
pub use self::snapshots::SnapshotInput;
use self::witness::Witness;
use crate::config::{Config, Limits};
#[expect(deprecated, reason = "they stay for those who use them")]
pub use crate::deprecated::{doubt, loyalty};
use crate::entry::HardState;
use crate::limit::{Bound, Limit};
use crate::log_view::LogView;
use crate::membership::Configuration;
use crate::message::{Body, Claim, Envelope, Message};
use crate::observation::{Observation, Refusal, RoleKind};
use crate::process::Boot;
use crate::types::{BootNumber, IoId, LocalTime, LogId, LogIndex, NodeId, Peer, Term};

/// No honest member ever reaches such a term or index. A message with one is refused before the
/// number can overflow anything.
const ABSURD: u64 = 1 << 60;

/// One node's consensus.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Core {
    config: Config,
    boot: BootNumber,
    /// The `boot` in the envelopes of this node.
    signature: BootNumber,
    losses: Losses,
    /// The node grants no vote to others before this time.
    grants_from: LocalTime,
    /// The leader of an earlier term, and the time at which it was last heard. It may rely on this
    /// node for a while.
    heard_before: Option<(NodeId, LocalTime)>,
    /// True if the leader's last message was an append outside of any replication session. Only a
    /// removed node gets those.
    is_outside_replication: bool,
    /// The election deadline that followed the last answer of a voter with a later term.
    outrun_until: LocalTime,
    random: Random,
    hard: HardState,
    hard_changed: bool,
    log: LogView,
    /// The last entry that this node's newest snapshot covers.
    snapshot: LogId,
    /// See [`Self::take_parts_ahead`].
    parts_ahead_bytes: u64,
    /// A committed entry that this node cannot apply, because its payload is damaged.
    lacks: Option<LogId>,
    members: Members,
    /// Set while the log is damaged, or another member's request waits for this disk.
    repairs: Option<Box<Repairs>>,
    commit: LogIndex,
    /// Payload bytes of committed entries that the node has not applied.
    unapplied_bytes: u64,
    /// Reads for which this follower asks its leader.
    asked: Asked,
    /// A leadership transfer after which another node leads, or will.
    handed: Option<Handover>,
    attempt: Attempt,
    readiness: Readiness,
    witness: Witness,
    role: Role,
    io: Io,
    bound: Bound,
    #[cfg(feature = "mutants")]
    remembered: std::collections::BTreeMap<LogIndex, crate::entry::Payload>,
}

impl Core {
    /// Starts a node from its durable state.
    #[must_use]
    #[doc(hidden)]
    pub fn new(config: Config, boot: Boot, restored: Restored) -> Self {
        let mut random = Random::new(boot.entropy);
        let election_at = draw_deadline(&mut random, boot.now, &config);
        let grants_from = stickiness::grants_from(boot, config.timing.election_timeout_min_ns);
        let members = Members::of(&restored.log, &config.membership);
        mutant!(config, RestartForgetsLease, grants_from = boot.now);
        mutant!(config, StartWithOldestMembers, members = members.oldest());
        Self {
            boot: boot.number,
            signature: boot.number,
            losses: Losses::default(),
            grants_from,
            heard_before: None,
            is_outside_replication: false,
            outrun_until: LocalTime(0),
            random,
            hard: restored.hard_state,
            hard_changed: false,
            snapshot: LogId::default(),
            parts_ahead_bytes: 0,
            lacks: None,
            members,
            repairs: None,
            commit: LogIndex(0),
            unapplied_bytes: 0,
            asked: Asked::new(boot.number),
            handed: None,
            attempt: Attempt::default(),
            readiness: Readiness::default(),
            witness: Witness::default(),
            role: Role::Follower(Follower::new(None, boot.now, election_at)),
            io: Io::new(IoId { boot: boot.number, seq: 0 }, restored.log.last()),
            log: restored.log,
            bound: Bound::default(),
            #[cfg(feature = "mutants")]
            remembered: std::collections::BTreeMap::new(),
            config,
        }
    }

    /// Handles one input and emits the resulting effects.
    // The caller knows the kind of input. An input is large, so a call would copy it first.
    #[inline(always)]
    #[doc(hidden)]
    pub fn handle(&mut self, now: LocalTime, input: Input, out: &mut impl Output) {
        self.io.look(now);
        match input {
            Input::Timer => self.on_timer(now, out),
            Input::Message { from, message } => self.on_message(now, from, message, out),
            Input::Propose(mut proposals) => {
                mutant!(self.config, RequestsDelayElection, self.starve(now));
                self.on_propose(proposals.as_mut_slice(), out);
            }
            Input::Read { ticket } => self.on_read(now, ticket, out),
            Input::LeaseRead { ticket } => self.on_lease_read(now, ticket, out),
            Input::FollowerRead { ticket } => self.on_follower_read(now, ticket, out),
            Input::Campaign { ticket } => self.on_campaign(now, ticket, out),
            Input::Change { ticket, change } => self.on_change(now, ticket, &change, out),
            Input::HandOver { ticket, to, within_ns } => {
                self.on_transfer_leadership(now, ticket, to, within_ns, out)
            }
            Input::Durable(id) => self.on_durable(now, id, out),
            Input::Fetched(entries) => self.on_fetched(now, entries, out),
            Input::Snapshot(input) => self.on_snapshot_input(now, input, out),
            Input::DiskFailed => self.on_disk_failed(now, out),
        }

        self.continue_change(now, out);
        self.refuse_reads_of_another_leadership(out);
        self.follow_successor(now, out);
        self.persist_hard_state_if_changed(out);
        self.io.look_away();

        debug_assert!(
            self.commit <= self.log.last().index,
            "commit {} after the log's end {}",
            self.commit,
            self.log.last()
        );

        let durable = self.io.log;
        debug_assert!(
            durable.index < self.log.head().index || self.log.holds(durable),
            "the durable end {durable} is in the log"
        );
    }

    /// The time at which the core wants an `Input::Timer`.
    #[must_use]
    pub const fn deadline(&self) -> LocalTime {
        self.role.deadline()
    }

    /// The present term and vote. They may not be durable yet.
    #[must_use]
    pub const fn hard_state(&self) -> HardState {
        self.hard
    }

    /// The log.
    #[must_use]
    pub const fn log(&self) -> &LogView {
        &self.log
    }

    /// The commit index: entries up to it are committed.
    #[must_use]
    pub const fn commit_index(&self) -> LogIndex {
        self.commit
    }

    /// The last entry that this node's newest snapshot covers; index 0 if there is none.
    #[must_use]
    pub const fn snapshot(&self) -> LogId {
        self.snapshot
    }

    /// The node's id and the number of its boot.
    #[must_use]
    pub const fn identity(&self) -> (NodeId, BootNumber) {
        (self.config.me.node, self.boot)
    }

    /// The configuration in force, which determines the voters and the quorums. All code in the
    /// core reads it here.
    #[must_use]
    pub const fn membership(&self) -> &Configuration {
        &self.members.current
    }

    /// The node's limits.
    #[must_use]
    pub const fn limits(&self) -> &Limits {
        &self.config.limits
    }

    /// The last entry that is both in the log and durable.
    #[must_use]
    pub const fn durable_log(&self) -> LogId {
        self.io.log
    }

    /// The role and its data.
    #[must_use]
    pub const fn role(&self) -> &Role {
        &self.role
    }

    /// The number of times that each limit was hit since the start.
    #[must_use]
    pub const fn bound(&self) -> &Bound {
        &self.bound
    }

    /// Counts a limit that turned something away. Observers are notified of the first hit in a row.
    #[cold]
    fn note_bound(&mut self, limit: Limit, out: &mut impl Output) {
        if self.bound.note(limit) {
            out.push(Effect::Observe(Observation::LimitBound { limit }));
        }
    }

    /// The leader of the present term, as far as is known.
    #[must_use]
    pub fn leader(&self) -> Option<NodeId> {
        match &self.role {
            Role::Leader(_) => Some(self.config.me.node),
            Role::Follower(follower) => follower.leader,
            Role::PreCandidate(_) | Role::Candidate(_) => None,
        }
    }

    fn on_timer(&mut self, now: LocalTime, out: &mut impl Output) {
        if now < self.deadline() {
            return;
        }
        match &self.role {
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => {
                self.on_election_timeout(now, out)
            }
            Role::Leader(_) => self.on_heartbeat_timeout(now, out),
        }
    }

    fn on_message(
        &mut self,
        now: LocalTime,
        from: NodeId,
        message: Message,
        out: &mut impl Output,
    ) {
        let Message { envelope, body } = message;
        let refusal = self.refusal(from, &envelope, &body);
        let refusal = refusal.or_else(|| {
            let claim = body.claim(&envelope);
            self.ignores(now, &envelope, &body, claim).or_else(|| self.objection(&envelope, claim))
        });
        if let Some(reason) = refusal {
            out.push(Effect::Observe(Observation::Refused { reason }));
            if reason == Refusal::LeaderIsAlive {
                self.notify_removed(&envelope, &body, out);
            }
            return;
        }
        mutant!(
            self.config,
            OldVotesCount | HeartbeatAckTermIgnored | PurgedAppendTruncates | PreVoteIgnoresTerms,
            {
                if self.mishandles(now, &envelope, &body, out) {
                    return;
                }
            }
        );

        if envelope.term > self.hard.term {
            self.on_later_term(now, &envelope, &body, out);
        }

        if envelope.term < self.hard.term {
            self.on_stale_term(envelope, &body, out);
            return;
        }

        match body {
            Body::RequestPreVote { proposed, last } => {
                self.on_request_pre_vote(now, envelope, proposed, last, out)
            }
            Body::PreVote { proposed, granted } => {
                self.on_pre_vote(now, from, proposed, granted, out)
            }
            Body::TakeOver {} => self.on_take_over(now, envelope, out),
            Body::RequestVote { last } | Body::RequestHandedVote { last } => {
                self.on_request_vote(now, envelope, last, out)
            }
            Body::Vote { granted } => self.on_vote(now, from, granted, out),

            Body::Append { prev, entries, commit } => {
                self.on_append(now, envelope, prev, entries, commit, out)
            }
            Body::Appended { matched } => self.on_appended(now, envelope, matched, out),
            Body::Rejected { prev, hint } => self.on_rejected(envelope, prev, hint, out),
            Body::Forward { command } => self.on_forward(command, out),

            Body::Heartbeat { commit } if envelope.session == QUESTION => {
                self.on_question(now, envelope, commit, out)
            }
            Body::Heartbeat { commit } => {
                self.on_heartbeat(now, envelope, commit, out);
                self.note_replicated(&envelope, commit);
            }
            Body::RequestReadIndex { number } => {
                self.on_request_read_index(now, envelope, number, out)
            }
            Body::ReadIndex { number, index } => self.on_read_index(now, number, index, out),

            Body::Snapshot { part } => self.on_part(now, envelope, part, out),
            Body::SnapshotAck { last, offset, damaged } => {
                self.on_part_answered(now, envelope, (last, damaged), offset, out)
            }
            Body::SnapshotRoom { last, bytes } => self.on_snapshot_room(envelope, last, bytes, out),

            Body::HeartbeatAck { tail, .. } if envelope.session == QUESTION => {
                self.on_ready(now, envelope, tail, out)
            }
            Body::HeartbeatAck { tail, matched } => {
                self.on_heartbeat_ack(now, envelope, tail, matched, out)
            }

            Body::RequestEntries { first } => self.on_request_entries(envelope, first, out),
            Body::Entries { first, lacks, entries } => {
                self.on_entries(now, envelope, first, lacks, &entries, out)
            }
            Body::Greeting { .. } => {} // It was refused above.
        }
    }

    /// The reason to refuse a message before it has any effect, if there is one.
    fn refusal(&self, from: NodeId, envelope: &Envelope, body: &Body) -> Option<Refusal> {
        if envelope.cluster != self.config.cluster {
            return Some(Refusal::WrongCluster);
        }

        // A message for an earlier incarnation was meant for a disk that this node has lost. A
        // later one is fine: the node was removed, and added again with its folder.
        let me = self.config.me;
        mutant!(self.config, IncarnationIgnored, me = Peer { node: me.node, ..Peer::default() });
        if envelope.to.node != me.node || envelope.to.incarnation < me.incarnation {
            return Some(Refusal::WrongReceiver);
        }

        // Either side may have outdated members, so unknown senders and incarnations are accepted.
        // But a vote or an acknowledgement of an earlier incarnation would count a disk that is
        // gone.
        let vouches =
            || matches!(body.claim(envelope), Claim::Sent(_) | Claim::AskedForVote { .. });
        let is_former = envelope.from.incarnation < self.members.incarnation(from) && vouches();
        mutant!(self.config, IncarnationIgnored, is_former = false);
        if envelope.from.node != from || from == me.node || is_former {
            return Some(Refusal::UnknownSender);
        }

        let (term, index) = body.largest_numbers();
        if envelope.term.max(term).0.max(index.0) >= ABSURD || envelope.round >= ABSURD {
            return Some(Refusal::Absurd);
        }
        let has_possible_terms = term <= envelope.term && envelope.term >= body.first_term();
        if !has_possible_terms || !body.is_well_formed(envelope.term) {
            return Some(Refusal::Malformed);
        }
        None
    }

    /// Adopts the later term of a message, before the message is handled.
    fn on_later_term(
        &mut self,
        now: LocalTime,
        envelope: &Envelope,
        body: &Body,
        out: &mut impl Output,
    ) {
        if matches!(body, Body::RequestHandedVote { .. }) {
            self.note_successor(envelope.from.node, out);
        }
        let has_led = matches!(self.role, Role::Leader(_));
        self.adopt_term(now, envelope.term, out);

        let Role::Follower(follower) = &mut self.role else { return };
        match body {
            Body::Vote { .. } => self.outrun_until = follower.election_at,
            // The sender may campaign in vain again and again. A leader of low priority would never
            // catch up with its terms, so it campaigns without its usual delay.
            Body::HeartbeatAck { .. } if has_led && !self.config.elections.pre_vote => {
                follower.election_at.0 =
                    follower.election_at.0.saturating_sub(stretch_ns(&self.config));
            }
            _ => {}
        }
    }

    /// Answers a sender with an earlier term, so that it learns the present one.
    #[cold]
    fn on_stale_term(&mut self, stale: Envelope, body: &Body, out: &mut impl Output) {
        out.push(Effect::Observe(Observation::Refused { reason: Refusal::StaleTerm }));
        let Some(answer) = body.told_if_late() else { return };
        // The session and round belong to an earlier leadership. If they were echoed and the sender
        // led again, this would look like an answer to its new requests.
        self.answer(Envelope { session: 0, round: 0, ..stale }, answer, IoId::NOTHING, out);
    }

    fn on_durable(&mut self, now: LocalTime, id: IoId, out: &mut impl Output) {
        let is_pending = id.boot == self.boot && self.io.durable < id && id <= self.io.last;
        if !is_pending {
            return;
        }

        (self.io.durable, self.io.worked_at) = (id, now);
        while let Some((_, end)) = self.io.marks.pop_front_if(|(mark, _)| *mark <= id) {
            self.io.log = end;
        }

        match &self.role {
            Role::Candidate(_) => self.count_own_vote(now, out),
            Role::Leader(_) => self.advance_commit(out),
            Role::Follower(_) | Role::PreCandidate(_) => {}
        }
    }

    #[cold]
    fn adopt_term(&mut self, now: LocalTime, term: Term, out: &mut impl Output) {
        assert!(term > self.hard.term, "terms only rise");
        self.hard = HardState { term, vote: None };
        self.hard_changed = true;
        out.push(Effect::Observe(Observation::TermAdopted { term }));
        if let Role::Follower(Follower { leader: Some(leader), heard_at, .. }) = &self.role {
            self.heard_before = Some((*leader, *heard_at));
        }

        // A leader has no election deadline, and a candidate's belongs to its old term, so both
        // draw a new one. Others keep theirs: otherwise a node that often raises the term could
        // prevent them from campaigning.
        match &mut self.role {
            Role::Follower(follower) => *follower = Follower::new(None, now, follower.election_at),
            Role::PreCandidate(asker) => {
                self.role = Role::Follower(Follower::new(None, now, asker.election_at));
                self.observe_role(RoleKind::Follower, out);
            }
            Role::Candidate(_) | Role::Leader(_) => self.become_follower(now, None, out),
        }
    }

    #[cold]
    fn become_follower(&mut self, now: LocalTime, leader: Option<NodeId>, out: &mut impl Output) {
        self.refuse_reads(out);
        self.leave_change(out);
        self.leave_to_successor();
        mutant!(self.config, FollowerForgetsVote, {
            self.hard_changed = true;
            self.hard.vote = None;
        });
        let election_at = self.draw_election_deadline(now);
        self.role = Role::Follower(Follower::new(leader, now, election_at));
        self.observe_role(RoleKind::Follower, out);
    }

    fn observe_role(&self, role: RoleKind, out: &mut impl Output) {
        out.push(Effect::Observe(Observation::RoleChanged { term: self.hard.term, role }));
    }

    fn draw_election_deadline(&mut self, now: LocalTime) -> LocalTime {
        let at = draw_deadline(&mut self.random, now, &self.config);
        // A replica should lead, if it can be elected.
        let timing = &self.config.timing;
        let width_ns =
            timing.election_timeout_max_ns.saturating_sub(timing.election_timeout_min_ns);
        if self.is_witness() { at.plus_ns(width_ns) } else { at }
    }

    fn send(
        &self,
        to: NodeId,
        session: u32,
        round: u64,
        body: Body,
        after: IoId,
        out: &mut impl Output,
    ) {
        let Peer { node, incarnation } = self.config.me;
        let from = Peer { node, incarnation: incarnation.max(self.members.incarnation(node)) };
        let to = Peer { node: to, incarnation: self.members.incarnation(to) };
        self.send_as((from, to), (session, round), body, after, out);
    }

    /// Answers a message as the one to whom it was addressed, echoing its session and round.
    fn answer(&self, asked: Envelope, body: Body, after: IoId, out: &mut impl Output) {
        self.send_as((asked.to, asked.from), (asked.session, asked.round), body, after, out);
    }

    fn send_as(
        &self,
        (from, to): (Peer, Peer),
        (session, round): (u32, u64),
        body: Body,
        after: IoId,
        out: &mut impl Output,
    ) {
        let envelope = Envelope {
            cluster: self.config.cluster,
            from,
            to,
            term: self.hard.term,
            boot: self.signature,
            session,
            round,
        };
        out.push(Effect::Send { message: Message { envelope, body }, after });
    }
}

/// The time to campaign if no leader is heard from now on. Each timeout is drawn anew from the
/// random stream of this boot, so that timers that once expired together do not do so again.
fn draw_deadline(random: &mut Random, now: LocalTime, config: &Config) -> LocalTime {
    mutant!(config, TimeoutsNotRandom, {
        let tick_ns = config.timing.election_timeout_min_ns;
        return LocalTime((now.0 / tick_ns + 2).saturating_mul(tick_ns));
    });
    let (min_ns, max_ns) =
        (config.timing.election_timeout_min_ns, config.timing.election_timeout_max_ns);
    random.deadline(
        now,
        min_ns.saturating_add(stretch_ns(config)),
        max_ns.saturating_add(stretch_ns(config)),
    )
}

/// The time by which the node's priority delays its campaigns.
const fn stretch_ns(config: &Config) -> u64 {
    config.elections.stretch_ns(
        config.timing.election_timeout_max_ns.saturating_sub(config.timing.election_timeout_min_ns),
    )
}
