//! The facts about one cluster by which calls are judged: its commands as members applied them, its
//! leaders, and its members.
//!
//! `tend` and users' tasks write commands that no client knows. So the ledger feeds the reference,
//! and not the clients' history.

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_checkers::violation::{Property, Violation};
use squall_raft::NodeId;
use squall_raft::membership::Configuration;
use squall_raft::observation::Observation;

use super::super::Cluster;
use super::super::reports::{Effected, Return};
use crate::roster::Seat;
use crate::service::{Broken, Reference};
use crate::system::WrongAnswer;

/// A command that has taken effect.
#[derive(Clone)]
pub struct Entry {
    pub effected: Effected,
    /// The time at which the first member applied it.
    pub at_ns: u64,
    /// The call that has got its answer.
    pub(super) claim: Option<Claim>,
    /// The calls that have read the state after it.
    reads: Vec<Claim>,
}

/// A result that the reference must confirm.
#[derive(Clone)]
pub(super) struct Claim {
    pub end: Arc<Return>,
    pub state: Option<String>,
    pub at_ns: u64,
}

#[derive(Clone, Default)]
pub struct Ledger {
    pub cluster: Cluster,
    pub entries: Vec<Entry>,
    /// The calls that have read the empty state.
    first_reads: Vec<Claim>,
    /// The last entry that any member has applied.
    pub(super) applied: u64,
    /// The number of commands up to the last one that was answered, or that a linearizable read has
    /// seen.
    pub(super) answered: usize,
    /// The digest after each entry. A restored cluster finds its parent by it.
    digests: BTreeMap<u64, u64>,
    /// The entry of each command, by its session and its number.
    numbered: BTreeMap<(u64, u64), u64>,
    /// The first entry of a command, by the entry of its repetition.
    repeated: BTreeMap<u64, u64>,
    /// Each leader with its term.
    leaders: Vec<(u64, NodeId)>,
    /// The highest term with a leader, and the last entry of that leader.
    pub(super) accepted: (u64, u64),
    /// The members by which the latest leaders have acted.
    pub(super) members: Vec<Configuration>,
}

impl Ledger {
    pub(super) fn new(cluster: Cluster) -> Self {
        Self { cluster, ..Self::default() }
    }

    /// The number of commands up to an index.
    pub(super) fn count(&self, index: u64) -> usize {
        self.entries.partition_point(|entry| entry.effected.at.index.0 <= index)
    }

    /// The index of the last one of this many commands.
    pub(super) fn index(&self, count: usize) -> u64 {
        self.entries[..count].last().map_or(0, |entry| entry.effected.at.index.0)
    }

    /// The place of the command that an entry holds or repeats.
    pub(super) fn place(&self, index: u64) -> Option<usize> {
        let index = *self.repeated.get(&index).unwrap_or(&index);
        self.count(index).checked_sub(1).filter(|place| self.index(place + 1) == index)
    }

    /// The last term that a member has led; 0 if there is none.
    pub(super) fn last_term_of(&self, member: NodeId) -> u64 {
        self.leaders.iter().rev().find(|(_, leader)| *leader == member).map_or(0, |(term, _)| *term)
    }

    /// The term of the first leader. Entries of earlier terms come from another cluster.
    pub(super) fn first_term(&self) -> u64 {
        self.leaders.first().map_or(u64::MAX, |(term, _)| *term)
    }

    pub(super) fn has_led(&self, term: u64, member: NodeId) -> bool {
        self.leaders.contains(&(term, member))
    }

    pub(super) fn push(&mut self, effected: Effected, at_ns: u64) {
        self.entries.push(Entry { effected, at_ns, claim: None, reads: Vec::new() });
    }

    /// Notes a read of the state after this many commands.
    pub(super) fn read(&mut self, count: usize, claim: Claim) {
        self.entries[..count]
            .last_mut()
            .map_or(&mut self.first_reads, |entry| &mut entry.reads)
            .push(claim);
    }

    /// The commands up to an entry, if this cluster had that state there.
    pub(super) fn past(&self, index: u64, digest: u64) -> Option<Vec<Entry>> {
        (self.digests.get(&index) == Some(&digest))
            .then(|| self.entries[..self.count(index)].to_vec())
    }

    pub(super) fn observed(&mut self, observation: &Observation) {
        match *observation {
            Observation::Applied { index, digest, .. }
            | Observation::Restored { index, digest }
                if index.0 > self.applied =>
            {
                self.applied = index.0;
                self.digests.insert(index.0, digest);
                if let Observation::Applied { command: Some((session, sequence)), .. } =
                    *observation
                {
                    self.numbered.insert((session.0, sequence), index.0);
                }
            }
            Observation::SessionDeduplicated { index, session, sequence } => {
                self.repeated.extend(
                    self.numbered.get(&(session.0, sequence)).map(|first| (index.0, *first)),
                );
            }
            _ => {}
        }
    }

    /// Follows a member that leads.
    pub(super) fn led(&mut self, member: NodeId, seat: &Seat) {
        if self.last_term_of(member) != seat.term {
            self.leaders.push((seat.term, member));
        }
        if seat.term >= self.accepted.0 {
            self.accepted = (seat.term, seat.last);
            if self.members.last() != seat.members.as_ref() {
                self.members.extend(seat.members.clone());
            }
        }
    }

    /// Lets a reference follow the commands, and compares each answer and each state that a call
    /// has got.
    pub(super) fn replay(&self, reference: &mut dyn Reference) -> Result<(), WrongAnswer> {
        self.first_reads.iter().try_for_each(|read| read.confirm_read(reference, 0))?;
        for Entry { effected: Effected { at, command, .. }, at_ns, claim, reads } in &self.entries {
            let right = reference.apply(at, command).map_err(|(property, what)| {
                let sender = claim
                    .as_ref()
                    .map(|claim| format!(" of client {}", claim.end.call.client))
                    .unwrap_or_default();
                let text = reference.command_text(command);
                let message = format!("`{text}`{sender} at entry {} {what}", at.index);
                WrongAnswer::new(Violation::new(property, message), Some(*at_ns)).to(&text)
            })?;
            claim.iter().try_for_each(|claim| {
                claim.confirm(&right).map_err(|broken| claim.wrong("at", at.index.0, broken))
            })?;
            reads.iter().try_for_each(|read| read.confirm_read(reference, at.index.0))?;
        }
        Ok(())
    }
}

impl Claim {
    fn confirm(&self, right: &str) -> Result<(), Broken> {
        let Some(found) = self.end.found().filter(|found| found.text != right) else {
            return Ok(());
        };
        Err((
            Property::Linearizability,
            format!("got the answer {}, but a copy without faults answers {right}", found.text),
        ))
    }

    fn confirm_read(&self, reference: &mut dyn Reference, index: u64) -> Result<(), WrongAnswer> {
        let (query, wrong) = (&self.end.call.bytes, |broken| self.wrong("after", index, broken));
        let is_too_new =
            self.end.found().is_some_and(|found| reference.is_too_new(query, &found.text));
        if self.end.call.promise().is_read() && !is_too_new {
            self.confirm(&reference.query(query))
                .and_then(|()| reference.read(query))
                .map_err(wrong)?;
        }
        let states = self.state.as_ref().and_then(|found| Some((found, reference.state_text()?)));
        let Some((found, right)) = states.filter(|(found, right)| *found != right) else {
            return Ok(());
        };
        Err(wrong((
            Property::Linearizability,
            format!("got the state ({found}), but a copy without faults has ({right})"),
        )))
    }

    fn wrong(&self, place: &str, index: u64, (property, what): Broken) -> WrongAnswer {
        let call = &self.end.call;
        let who = if call.client == 0 {
            call.to_string()
        } else {
            format!("`{}` of client {}", call.text, call.client)
        };
        let violation = Violation::new(property, format!("{who} {place} entry {index} {what}"));
        WrongAnswer::new(violation, Some(self.at_ns)).to(call.method.row().name)
    }
}
