//! Acknowledged means durable: everything that a node told others, including its term, is in the
//! image that its disk has promised. A crash loses none of it.
//!
//! Many durability bugs never become visible to a client within one run. All of them show here, at
//! the moment at which a message leaves that relies on data that no disk has promised yet.

use super::committed::Committed;
use super::mirror::{Log, Mirror, Recovered, Slot, Voters};
use super::observation::Observation;
use crate::violation::{Evidence, Property, Verdict, Violation};

fn violation(message: String, evidence: impl IntoIterator<Item = Evidence>) -> Box<Violation> {
    Violation::new(Property::AcknowledgedDurable, message).because(evidence)
}

/// Updates the promised image from the reports of completed syncs.
impl Mirror {
    /// Returns whether the leader of a term may count on this disk for an entry.
    #[inline]
    fn has_promised(&self, term: u64, index: u64, hash: u64) -> bool {
        self.promised.log.may_hold(index, hash)
            || self.acked_before_loss.0 == term && self.acked_before_loss.1 >= index
    }

    /// Notes a completed sync. It also makes the state durable that was recovered at this boot.
    #[inline]
    pub(super) fn note_sync(&mut self) {
        self.seen = true;
        if let Some(recovered) = self.promised.recovered.take() {
            self.promised.log = recovered.log;
            (self.promised.term, self.promised.vote) = (recovered.term, recovered.vote);
        }
    }

    /// If no cut is in flight, the whole promised log is certain.
    #[inline]
    pub(super) fn settle(&mut self) {
        if self.promised.pending_cuts == 0 {
            self.promised.certain_to = None;
        }
    }

    /// Adds an entry to the promised image, which must have all entries before it.
    #[inline]
    pub(super) fn extend_promised(&mut self, index: u64, entry: Slot) -> Verdict {
        if index <= self.promised.log.last_index() {
            self.cut_promised(index.saturating_sub(1));
        }
        self.settle();
        if Some(index) != self.promised.log.last_index().checked_add(1) {
            return Err(self.hole_on_disk(index));
        }
        self.promised.log.push(entry);
        Ok(())
    }

    pub(super) fn cut_promised(&mut self, last_index: u64) {
        if self.stopped && self.promised.pending_cuts == 0 && self.promised.taken_away.is_none() {
            self.promised.taken_away = Some(self.promised.log.clone());
        }
        self.promised.log.truncate(last_index);
        self.promised.pending_cuts = self.promised.pending_cuts.saturating_sub(1);
    }

    /// Judges an acknowledgement that leaves the node. One of an earlier term is not judged,
    /// because the log that it refers to may have been replaced since, in memory and on disk.
    ///
    /// Its term must be durable as well. A node that forgets the term may follow an older leader,
    /// which replaces the acknowledged entries. A durable entry of that term is as good as the term
    /// itself.
    #[inline]
    pub(super) fn judge_ack(&self, term: u64, index: u64) -> Verdict {
        if term < self.term {
            return Ok(());
        }
        let is_durable = match self.log.hash_at(index) {
            None => self.log.is_unknown(index),
            Some(hash) => self.promised.log.may_hold(index, hash),
        };
        if !is_durable {
            return Err(self.acked_too_early(term, index));
        }
        if index > 0 && self.promised.term.max(self.promised.log.last_term()) < term {
            return Err(self.acked_in_a_term_to_forget(term, index));
        }
        Ok(())
    }

    #[cold]
    fn acked_in_a_term_to_forget(&self, term: u64, index: u64) -> Box<Violation> {
        let (node, promised) = (self.id, self.promised.term);
        let message = format!(
            "node {node} acknowledged index {index} in term {term}, but its disk has promised term \
             {promised} only"
        );
        violation(message, self.last_durable.map(|(by, what)| by.says(what)))
    }

    #[cold]
    fn acked_too_early(&self, term: u64, index: u64) -> Box<Violation> {
        let (node, last, durable) =
            (self.id, self.log.last_index(), self.promised.log.last_index());
        let reason = match (self.log.hash_at(index), self.promised.log.hash_at(index)) {
            (None, _) => format!("its log ends at index {last}"),
            (_, None) => format!("its disk has promised its log up to index {durable} only"),
            (Some(own), Some(promised)) => {
                format!(
                    "its log has hash {own:016x} there, and its disk has promised hash \
                     {promised:016x}"
                )
            }
        };

        let own = self.log.slot(index).map(|slot| slot.evidence(index));
        let durable = self.last_durable.map(|(by, what)| by.says(what));
        violation(
            format!("node {node} acknowledged index {index} in term {term}, but {reason}"),
            own.into_iter().chain(durable),
        )
    }

    /// Judges a vote that leaves the node. A higher durable term is as good, because the node
    /// cannot vote in the lower one again.
    pub(super) fn judge_vote_sent(&self, term: u64, candidate: u64) -> Verdict {
        let (node, promised) = (self.id, self.promised.term);
        let vote = self.promised.vote;
        if promised > term || promised == term && vote == Some(candidate) {
            return Ok(());
        }

        let held =
            vote.map_or_else(|| "no vote".to_owned(), |vote| format!("a vote for node {vote}"));
        let message = format!(
            "the vote of node {node} for node {candidate} in term {term} left it, but its disk has \
             promised term {promised} with {held}"
        );
        let decided = self.ballot.filter(|ballot| ballot.term == term).map(|ballot| {
            let vote = Observation::Vote { node, term, candidate: ballot.candidate };
            ballot.by.says(vote)
        });
        Err(violation(
            message,
            decided.into_iter().chain(self.last_durable.map(|(by, what)| by.says(what))),
        ))
    }

    /// Judges a promised term and vote. Only those of a higher term may replace earlier ones.
    pub(super) fn judge_promise(&self, term: u64, vote: Option<u64>) -> Verdict {
        let kept = self.promised.vote.is_none_or(|kept| vote == Some(kept));
        if term > self.promised.term || term == self.promised.term && kept {
            return Ok(());
        }
        let message = format!(
            "the disk of node {} promised term {term} with vote {vote:?} after it had promised \
             term {} with vote {:?}",
            self.id, self.promised.term, self.promised.vote
        );
        Err(violation(message, self.disk_evidence()))
    }

    #[cold]
    fn hole_on_disk(&self, index: u64) -> Box<Violation> {
        let (node, last) = (self.id, self.promised.log.last_index());
        violation(
            format!(
                "the disk of node {node} promised index {index} without the entries after index \
                 {last}"
            ),
            self.disk_evidence(),
        )
    }

    /// Judges a recovery: the node must have everything that its disk had promised, except for cuts
    /// in flight. Entries that contradict committed ones may have given way to those: a leader's
    /// snapshot can be durable before the node reports it.
    pub(super) fn judge_recovery(
        &self,
        term: u64,
        vote: Option<u64>,
        recovered: &Recovered,
        committed: &Committed,
    ) -> Verdict {
        if !self.seen {
            return Ok(());
        }
        if term == self.promised.term && self.promised.vote.is_some() && vote != self.promised.vote
        {
            return Err(self.lost_vote(term, vote));
        }

        let promised = self.promised.taken_away.as_ref().unwrap_or(&self.promised.log);
        let certain = self
            .promised
            .certain_to
            .map_or(promised.last_index(), |certain| certain.min(promised.last_index()));
        let kept = recovered.log.last_index() >= certain
            && promised.hash_at(certain).is_none_or(|hash| recovered.log.may_hold(certain, hash));
        let shared = certain.min(recovered.log.last_index());
        let gave_way = committed.hash_at(shared).is_some_and(|hash| {
            recovered.log.hash_at(shared) == Some(hash) && !promised.may_hold(shared, hash)
        });
        if (kept || gave_way) && recovered.known {
            Ok(())
        } else {
            Err(self.lost_entries(promised, certain, recovered))
        }
    }

    #[cold]
    fn lost_vote(&self, term: u64, vote: Option<u64>) -> Box<Violation> {
        let message = format!(
            "node {} recovered term {term} with vote {vote:?}, and its disk had promised vote {:?}",
            self.id, self.promised.vote
        );
        violation(message, self.disk_evidence())
    }

    #[cold]
    fn lost_entries(&self, promised: &Log, certain: u64, recovered: &Recovered) -> Box<Violation> {
        let (node, last) = (self.id, recovered.log.last_index());
        let reason = if last < certain {
            format!(
                "its disk had promised it up to index {certain} of term {}",
                promised.term_at(certain)
            )
        } else if let (true, Some(hash)) = (recovered.known, promised.hash_at(certain)) {
            let found = recovered.log.hash_at(certain).unwrap_or_default();
            format!(
                "which has hash {found:016x} at index {certain}, and its disk had promised hash \
                 {hash:016x}"
            )
        } else {
            let found = recovered.log.hash_at(last).unwrap_or_default();
            format!(
                "and with hash {found:016x} there, which no node ever had; its disk had promised \
                 index {certain}"
            )
        };

        violation(
            format!("node {node} recovered a log up to index {last}, {reason}"),
            self.disk_evidence(),
        )
    }
}

/// Judges the first commit of an index: a quorum must have promised it.
pub(super) fn judge_quorum(
    mirrors: &[Mirror],
    committer: &Mirror,
    committed: &Committed,
    term: u64,
) -> Verdict {
    let index = committed.last_index();
    let Some(hash) = committer.log.hash_at(index) else {
        return Ok(());
    };
    let sets = match &committer.voters {
        Voters::Fixed => None,
        Voters::Unknown => return Ok(()),
        Voters::Sets(sets) => Some(sets),
    };

    if let Some(sets) = sets {
        let has_promised = |id: &&u64| {
            mirrors.iter().any(|mirror| mirror.id == **id && mirror.has_promised(term, index, hash))
        };
        let lacks = |set: &&Vec<u64>| set.iter().filter(has_promised).count() * 2 <= set.len();
        return sets.iter().find(lacks).map_or(Ok(()), |set| {
            let holders: Vec<&u64> = set.iter().filter(has_promised).collect();
            let message = format!(
                "node {} committed index {index} (hash {hash:016x}) in term {term}, but of the \
                 voters {set:?}, only the disks of {holders:?} have promised it",
                committer.id,
            );
            Err(violation(message, committer.log.slot(index).map(|slot| slot.evidence(index))))
        });
    }

    let voters = mirrors.iter().filter(|mirror| mirror.voter).count();
    let holders = mirrors
        .iter()
        .filter(|mirror| mirror.voter && mirror.has_promised(term, index, hash))
        .count();
    if holders > voters / 2 {
        Ok(())
    } else {
        Err(no_quorum(mirrors, committer, term, index, hash))
    }
}

#[cold]
fn no_quorum(
    mirrors: &[Mirror],
    committer: &Mirror,
    term: u64,
    index: u64,
    hash: u64,
) -> Box<Violation> {
    let (holders, others): (Vec<&Mirror>, Vec<&Mirror>) = mirrors
        .iter()
        .filter(|mirror| mirror.voter)
        .partition(|mirror| mirror.has_promised(term, index, hash));
    let ids = |mirrors: &[&Mirror]| mirrors.iter().map(|mirror| mirror.id).collect::<Vec<u64>>();
    let message = format!(
        "node {} committed index {index} (hash {hash:016x}) in term {term}, but only the disks of \
         nodes {:?} have promised it, not those of {:?}",
        committer.id,
        ids(&holders),
        ids(&others)
    );

    let own = committer.log.slot(index).map(|slot| slot.evidence(index));
    violation(
        message,
        own.into_iter().chain(others.iter().flat_map(|mirror| mirror.disk_evidence())),
    )
}
