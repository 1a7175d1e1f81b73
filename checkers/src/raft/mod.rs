//! Raft's invariants, judged online: after every observation, incrementally.
//!
//! The checker keeps a mirror of each node (`mirror`), and records that survive crashes: leaders
//! and votes (`election_safety`), every entry ever written (`log_matching`), committed entries
//! (`committed`), applied entries (`state_machine_safety`, `exactly_once`), and the promises of
//! each disk (`durability`). Each file holds one or two properties. `honesty` compares what a node
//! says with its mirror.
//! Not here: client histories, and the end of a run ([`crate::liveness`]).
//! Read next: [`Observation`], which lists the events that an observer must report, and [`Claim`],
//! which it may report.
//!
//! The content of a log before the first observation of its node counts as right.

mod claim;
mod committed;
mod durability;
mod election_safety;
mod exactly_once;
mod honesty;
mod leader_append_only;
mod log_matching;
mod mirror;
mod monotone;
mod observation;
mod shared;
mod state_machine_safety;

use std::fmt;

pub use claim::{Claim, Refusal};
use committed::Committed;
use election_safety::Elections;
use exactly_once::Effects;
use log_matching::Ledger;
use mirror::{Ballot, Log, Mirror, Moment, OnDisk, Recovered, Sighting, Slot, Voters};
pub use observation::{Observation, Role};
use state_machine_safety::States;

use crate::sort;
use crate::violation::{Evidence, Verdict, Violation};

/// Judges the observations of one cluster, in the order in which they happened.
///
/// # Example: two leaders in one term
///
/// ```
/// use squall_checkers::raft::{Observation, RaftChecker, Role};
/// use squall_checkers::violation::Property;
///
/// let mut checker = RaftChecker::new(&[1, 2, 3]);
/// let leader = |node| Observation::Role { node, term: 7, role: Role::Leader };
/// checker.observe(1, 1_000, &leader(1)).unwrap();
/// let violation = checker.observe(2, 2_000, &leader(2)).unwrap_err();
/// assert_eq!(violation.property, Property::ElectionSafety);
/// assert_eq!(violation.message, "nodes 1 and 2 both became leader in term 7");
/// assert_eq!(violation.evidence[0].event, 1);
/// ```
///
/// After a violation the checker can continue, but later violations may follow from the first one.
/// Clones are cheap, however long the logs are.
#[derive(Clone, Debug)]
pub struct RaftChecker {
    /// Sorted by id.
    mirrors: Vec<Mirror>,
    judges_disks: bool,
    elections: Elections,
    ledger: Ledger,
    committed: Committed,
    states: States,
    effects: Effects,
}

impl RaftChecker {
    /// A checker for a cluster with these voters. Other nodes that appear are judged alike, but
    /// count in no quorum.
    #[must_use]
    pub fn new(nodes: &[u64]) -> Self {
        let mut mirrors: Vec<Mirror> = nodes.iter().map(|node| Mirror::new(*node, true)).collect();
        sort::by_number(&mut mirrors, |mirror| mirror.id);
        mirrors.dedup_by_key(|mirror| mirror.id);
        Self {
            mirrors,
            judges_disks: true,
            elections: Elections::default(),
            ledger: Ledger::default(),
            committed: Committed::default(),
            states: States::default(),
            effects: Effects::default(),
        }
    }

    /// Disables all checks that need to know what is durable, for streams that do not report it.
    #[must_use]
    pub fn without_disks(mut self) -> Self {
        self.judges_disks = false;
        self
    }

    /// Notes the sets of voters by which a node counts quorums from now on. An entry is committed
    /// when a majority of each set has promised it.
    pub fn know_voters(&mut self, node: u64, sets: Vec<Vec<u64>>) {
        let slot = self.slot_of(node);
        self.mirrors[slot].voters = Voters::Sets(sets);
    }

    /// Notes that a node's voters have changed. Its commits are not compared with the disks of
    /// others until [`Self::know_voters`].
    pub fn doubt_voters(&mut self, node: u64) {
        let slot = self.slot_of(node);
        self.mirrors[slot].voters = Voters::Unknown;
    }

    /// Forgets what a node has promised, because it lost its disk and begins anew. From now on it
    /// counts as another node, also in elections.
    pub fn begin_anew(&mut self, node: u64) {
        let slot = self.slot_of(node);
        let Mirror { voter, acked, life, .. } = self.mirrors[slot];
        // An old leader may still rely on the last acknowledgement.
        self.mirrors[slot] = Mirror { acked, life: life + 1, ..Mirror::new(node, voter) };
    }

    /// Notes that a node's disk has gone back to an earlier state, which no leader knows yet. A
    /// leader may still commit by the node's last acknowledgement. Call it after
    /// [`Self::begin_anew`].
    pub fn excuse_last_ack(&mut self, node: u64) {
        let slot = self.slot_of(node);
        self.mirrors[slot].acked_before_loss = self.mirrors[slot].acked;
    }

    /// Judges one observation. The cost does not depend on the number of earlier ones.
    ///
    /// # Errors
    ///
    /// The violation that it reveals, with the events that led to it. This observation is the last
    /// of them.
    // Callers know the kind of observation, so a single arm of the dispatch remains.
    #[inline(always)]
    pub fn observe(&mut self, event: u64, at_ns: u64, observation: &Observation) -> Verdict {
        let now = Moment { event, at_ns };
        let slot = self.slot_of(observation.node());
        match self.dispatch(slot, now, observation) {
            Ok(()) => Ok(()),
            Err(violation) => {
                // A copy, so that other observations need not be in memory.
                let last = *observation;
                Err(with_last(violation, now, last.node(), &last))
            }
        }
    }

    /// Returns the position of a node's mirror, or the place for one. Ids are mostly consecutive.
    #[inline]
    fn find(&self, node: u64) -> Result<usize, usize> {
        let first = self.mirrors.first().map_or(0, |mirror| mirror.id);
        if let Ok(guess) = usize::try_from(node.wrapping_sub(first))
            && self.mirrors.get(guess).is_some_and(|mirror| mirror.id == node)
        {
            return Ok(guess);
        }
        self.mirrors.binary_search_by_key(&node, |mirror| mirror.id)
    }

    #[inline]
    fn slot_of(&mut self, node: u64) -> usize {
        self.find(node).unwrap_or_else(|slot| {
            self.mirrors.insert(slot, Mirror::new(node, false));
            slot
        })
    }

    #[inline(always)]
    fn dispatch(&mut self, slot: usize, now: Moment, observation: &Observation) -> Verdict {
        let mirror = &mut self.mirrors[slot];
        let by = now.on(mirror.id);
        match *observation {
            Observation::Started { term, vote, last_index, last_hash, .. } => {
                self.on_started(slot, now, (term, vote), last_index, last_hash)
            }
            Observation::StartedDamaged { term, vote, last_index, .. } => {
                self.on_started_damaged(slot, now, (term, vote), last_index)
            }
            Observation::Stopped { .. } => {
                (mirror.leads, mirror.ballot, mirror.stopped) = (None, None, true);
                // The crash may have erased this state again before any sync. The next start will
                // tell.
                mirror.promised.recovered = None;
                Ok(())
            }
            Observation::Term { term, .. } => mirror.adopt_term(now, term),
            Observation::Role { term, role, .. } => self.on_role(slot, now, term, role),
            Observation::Vote { term, candidate, .. } => {
                mirror.adopt_term(now, term)?;
                let log_end = mirror.log.end();
                self.elections.votes(mirror, Ballot { term, candidate, by, log_end })
            }
            Observation::Append { .. } if mirror.blind => Ok(()),
            Observation::Append { index, term, hash, .. } => {
                self.on_append(slot, index, Slot { term, hash, by })
            }
            Observation::Truncate { last_index, .. } if mirror.blind => {
                mirror.cut(last_index);
                mirror.log = Log::unknown();
                Ok(())
            }
            Observation::Truncate { last_index, .. } => on_truncate(mirror, last_index),
            Observation::Replace { index, hash, .. } => self.on_replaced(slot, index, hash),
            Observation::Repaired { index, hash, .. } if mirror.blind => {
                self.on_repaired(slot, index, hash)
            }
            Observation::Repaired { index, hash, .. }
                if mirror.log.hash_at(index) == Some(hash) =>
            {
                Ok(())
            }
            Observation::Repaired { index, term, hash, .. } => {
                self.on_append(slot, index, Slot { term, hash, by })
            }
            Observation::Commit { term, index, .. } => self.on_commit(slot, now, term, index),
            Observation::Apply { index, digest, .. } => {
                mirror.judge_applied(index)?;
                (mirror.applied, mirror.applied_digest, mirror.applied_at) = (index, digest, by);
                self.states.record(index, digest, by)
            }
            Observation::SessionApply { index, session, sequence, .. } => {
                self.effects.record(session, sequence, index, by)
            }
            Observation::DurableAppend { .. }
            | Observation::DurableTruncate { .. }
            | Observation::DurableReplace { .. }
            | Observation::DurableVote { .. } => {
                let verdict = on_durable(mirror, &self.ledger, by, observation);
                if self.judges_disks { verdict } else { Ok(()) }
            }
            Observation::VoteSent { term, candidate, .. } => {
                self.elections.sends(mirror, Ballot { term, candidate, by, log_end: None })?;
                if self.judges_disks { mirror.judge_vote_sent(term, candidate) } else { Ok(()) }
            }
            Observation::AckSent { term, index, .. } => {
                let verdict =
                    if self.judges_disks { mirror.judge_ack(term, index) } else { Ok(()) };
                mirror.last_ack = Some((by, *observation));
                mirror.acked = mirror.acked.max((term, index));
                verdict
            }
        }
    }

    fn on_started(
        &mut self,
        slot: usize,
        now: Moment,
        hard: (u64, Option<u64>),
        last_index: u64,
        last_hash: u64,
    ) -> Verdict {
        let mirror = &mut self.mirrors[slot];
        let (term, vote) = hard;
        let recovered = Recovered::find(
            [&mirror.log, &mirror.promised.log],
            &self.ledger,
            last_index,
            last_hash,
        );
        let verdict = if self.judges_disks {
            mirror
                .judge_recovered_term(term)
                .and_then(|()| mirror.judge_recovery(term, vote, &recovered, &self.committed))
        } else {
            Ok(())
        };

        if mirror.seen {
            mirror.promised.recovered = Some(OnDisk { log: recovered.log.clone(), term, vote });
            mirror.promised.pending_cuts = 0;
        } else {
            // The state before the first observation counts as durable.
            mirror.promised.log = recovered.log.clone();
            (mirror.promised.term, mirror.promised.vote) = hard;
        }

        mirror.restart(now, term, vote, recovered.log);
        mirror.blind = false;
        verdict
    }

    /// As [`Self::on_started`], for a log of which only the last index is known.
    fn on_started_damaged(
        &mut self,
        slot: usize,
        now: Moment,
        hard: (u64, Option<u64>),
        last_index: u64,
    ) -> Verdict {
        let mirror = &mut self.mirrors[slot];
        let (term, vote) = hard;
        let recovered = Recovered { log: Log::ending_at(last_index, None), known: true };
        let verdict = if self.judges_disks {
            mirror
                .judge_recovered_term(term)
                .and_then(|()| mirror.judge_recovery(term, vote, &recovered, &self.committed))
        } else {
            Ok(())
        };
        mirror.promised.pending_cuts = 0;
        mirror.restart(now, term, vote, Log::unknown());
        mirror.blind = true;
        verdict
    }

    /// Returns whether any node ever had a log with this end.
    #[must_use]
    pub fn has_seen(&self, last_index: u64, last_hash: u64) -> bool {
        last_index == 0 || self.ledger.find(last_index, last_hash).is_some()
    }

    fn on_role(&mut self, slot: usize, now: Moment, term: u64, role: Role) -> Verdict {
        let mirror = &mut self.mirrors[slot];
        mirror.adopt_term(now, term)?;
        let by = now.on(mirror.id);
        mirror.leads = (role == Role::Leader).then_some((term, by));
        if role == Role::Candidate {
            mirror.stood = (term, mirror.log.end());
        }
        if role != Role::Leader {
            return Ok(());
        }
        self.elections.leads(term, by)?;
        self.committed.judge_leader(mirror, term, by)
    }

    #[inline]
    fn on_append(&mut self, slot: usize, index: u64, entry: Slot) -> Verdict {
        let mirror = &mut self.mirrors[slot];
        mirror.seen = true;
        if index <= mirror.log.last_index() {
            // An append that overwrites entries implies a cut before it.
            on_truncate(mirror, index.saturating_sub(1))?;
        }
        if Some(index) != mirror.log.last_index().checked_add(1) {
            return Err(log_matching::hole(mirror, index, entry.term));
        }
        if mirror.log.last_term() > entry.term {
            return Err(log_matching::term_falls(mirror, index, entry.term));
        }
        let before = mirror.log.last_hash();
        mirror.log.push(entry);
        self.ledger.record(index, entry, before)
    }

    /// A snapshot replaces the whole log. It must cover a log that some node had.
    #[cold]
    fn on_replaced(&mut self, slot: usize, index: u64, hash: u64) -> Verdict {
        let mirror = &mut self.mirrors[slot];
        let verdict = leader_append_only::judge_cut(mirror, mirror.commit)
            .and_then(|()| mirror.judge_reach(mirror.commit, index));
        let replaced =
            Recovered::find([&mirror.log, &mirror.promised.log], &self.ledger, index, hash);
        // A crash may leave the old log or the new one. What is committed is in both.
        mirror.cut(mirror.commit);
        (mirror.log, mirror.blind) = (replaced.log, false);
        if replaced.known { verdict } else { Err(log_matching::from_nowhere(mirror, index, hash)) }
    }

    /// A snapshot replaces the damaged part of a log. It must cover a log that some node had.
    #[cold]
    fn on_repaired(&mut self, slot: usize, index: u64, hash: u64) -> Verdict {
        let mirror = &mut self.mirrors[slot];
        let repaired =
            Recovered::find([&mirror.log, &mirror.promised.log], &self.ledger, index, hash);
        (mirror.log, mirror.blind) = (repaired.log, false);
        if repaired.known { Ok(()) } else { Err(log_matching::from_nowhere(mirror, index, hash)) }
    }

    #[inline]
    fn on_commit(&mut self, slot: usize, now: Moment, term: u64, index: u64) -> Verdict {
        let mirror = &mut self.mirrors[slot];
        mirror.adopt_term(now, term)?;
        mirror.judge_commit(index)?;
        (mirror.commit, mirror.commit_term, mirror.commit_at) = (index, term, now.on(mirror.id));

        let mirror = &self.mirrors[slot];
        self.committed.judge(mirror, index)?;
        if !self.committed.extend(now, mirror, term, index) {
            return Ok(());
        }

        for leader in &self.mirrors {
            // After a late commit in an old term, the leaders of higher terms must have the entry
            // already.
            if let Some((led, elected)) = leader.leads_now().filter(|(led, _)| *led > term) {
                self.committed.judge_leader(leader, led, elected)?;
            }
        }

        if self.judges_disks {
            durability::judge_quorum(&self.mirrors, mirror, &self.committed, term)
        } else {
            Ok(())
        }
    }
}

fn on_truncate(mirror: &mut Mirror, last_index: u64) -> Verdict {
    let verdict = leader_append_only::judge_cut(mirror, last_index)
        .and_then(|()| mirror.judge_reach(mirror.commit, last_index.min(mirror.log.last_index())));
    mirror.cut(last_index);
    verdict
}

/// Records one part of a completed sync.
#[inline]
fn on_durable(
    mirror: &mut Mirror,
    ledger: &Ledger,
    by: Sighting,
    observation: &Observation,
) -> Verdict {
    mirror.note_sync();
    let verdict = match *observation {
        Observation::DurableAppend { index, term, hash, .. } => {
            mirror.extend_promised(index, Slot { term, hash, by })
        }
        Observation::DurableTruncate { last_index, .. } => {
            mirror.cut_promised(last_index);
            mirror.settle();
            Ok(())
        }
        Observation::DurableReplace { index, hash, .. } => {
            let replaced =
                Recovered::find([&mirror.log, &mirror.promised.log], ledger, index, hash);
            mirror.cut_promised(index);
            mirror.promised.log = replaced.log;
            mirror.settle();
            Ok(())
        }
        Observation::DurableVote { term, vote, .. } => {
            mirror.settle();
            let verdict = mirror.judge_promise(term, vote);
            (mirror.promised.term, mirror.promised.vote) = (term, vote);
            verdict
        }
        Observation::Started { .. }
        | Observation::StartedDamaged { .. }
        | Observation::Stopped { .. }
        | Observation::Term { .. }
        | Observation::Role { .. }
        | Observation::Vote { .. }
        | Observation::Append { .. }
        | Observation::Truncate { .. }
        | Observation::Replace { .. }
        | Observation::Repaired { .. }
        | Observation::Commit { .. }
        | Observation::Apply { .. }
        | Observation::SessionApply { .. }
        | Observation::VoteSent { .. }
        | Observation::AckSent { .. } => return Ok(()),
    };
    mirror.last_durable = Some((by, *observation));
    verdict
}

/// Adds the event that was judged, as the last evidence.
#[cold]
fn with_last(
    mut violation: Box<Violation>,
    now: Moment,
    node: u64,
    what: &dyn fmt::Display,
) -> Box<Violation> {
    let Moment { event, at_ns } = now;
    // If a check has already listed this event as a cause, it is listed only once.
    violation.evidence.retain(|evidence| (evidence.event, evidence.node) != (event, node));
    violation.evidence.push(Evidence { event, at_ns, node, what: what.to_string() });
    violation
}
