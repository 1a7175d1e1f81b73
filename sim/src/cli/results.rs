//! The results of a campaign by scenario, for its summary, its JSON, its JUnit file and a user's
//! tests alike.

use squall_core::fault_model::{Excuse, Waives};

use crate::campaign::sweep::{Details, Named, RUNS_FOR_MARKS, Report, Tally};
use crate::campaign::vacuity::{SEARCHED_RUNS_MAX, missing_premises};
use crate::campaign::verdict::Verdict;
use crate::run::account::{Account, Counts};

#[derive(Default)]
pub(crate) struct Results<'a> {
    pub scenarios: &'a [Named],
    pub report: Report,
    pub details: Details,
}

impl Results<'_> {
    /// The scenarios that had a run, each with its place.
    pub fn each(&self) -> impl Iterator<Item = (usize, &Named, &Tally)> {
        let all = self.scenarios.iter().zip(&self.report.tallies).enumerate();
        all.filter(|(_, (_, tally))| tally.runs > 0).map(|(at, (named, tally))| (at, named, tally))
    }

    /// Makes each scenario vacuous that leaves a fault untried or a demand unjudged.
    pub fn be_strict(&mut self) {
        for (tally, account) in self.report.tallies.iter_mut().zip(&self.details.accounts) {
            tally.be_strict();
            if tally.unreachable_marks().next().is_some() || account.unjudged().next().is_some() {
                tally.verdict = tally.verdict.map(|verdict| verdict.min(Verdict::Vacuous));
            }
        }
    }

    /// The demands and the kinds of faults of a scenario about which its pass says nothing.
    pub fn not_judged(&self, at: usize) -> Vec<&str> {
        self.details.accounts[at].unjudged().chain(self.report.tallies[at].not_judged()).collect()
    }

    /// Sentences that say why a scenario proves too little.
    pub fn vacuity(&self, at: usize) -> Vec<String> {
        let (Named { name, scenario }, tally) = (&self.scenarios[at], &self.report.tallies[at]);
        let (runs, mut sentences) = (tally.runs, Vec::new());

        let of_engine = tally.missing(scenario).into_iter().map(|mark| mark.name());
        let missing = Vec::from_iter(
            of_engine.chain(self.details.missed_marks[at].iter().map(String::as_str)),
        );
        if runs >= RUNS_FOR_MARKS && !missing.is_empty() {
            let is = if runs >= SEARCHED_RUNS_MAX { "is" } else { "may be" };
            sentences.push(format!(
                "{name} {is} vacuous: {} never happened in {runs} runs",
                missing.join(", ")
            ));
        }
        if tally.is_rarely_available() {
            sentences.push(format!(
                "{name} is vacuous: more than a tenth of its runs had no healthy quorum, {} of \
                 {runs}",
                tally.unavailable
            ));
        }
        if tally.verdict == Some(Verdict::Vacuous) {
            let premises = missing_premises(&self.details.accounts, at, runs);
            sentences.extend(
                premises.into_iter().map(|premise| format!("{name} is vacuous: {premise}")),
            );
        }
        sentences
    }

    pub fn account(&self) -> Account {
        Account::sum(&self.details.accounts)
    }
}

/// Says what some runs have judged, and what they have excused. Only JSON has the withheld faults,
/// which most runs have.
pub(crate) fn describe_account(judged: &Counts, excused: &Counts, declined: &Counts) -> String {
    let list = |counts: &Counts| {
        Vec::from_iter(counts.iter().map(|(name, count)| format!("{name} {count}"))).join(", ")
    };
    let judged =
        if judged.is_empty() { "only that nothing failed".to_owned() } else { list(judged) };
    let mut excused = excused.clone();
    excused.retain(|name, _| {
        Excuse::ALL.iter().all(|it| it.name() != name || it.waives() != Waives::Fault)
    });
    let excused = if excused.is_empty() {
        String::new()
    } else {
        format!("runs with an excuse: {}\n", list(&excused))
    };
    let declined = crate::programs::describe_declined(declined).map(|line| line + "\n");
    format!("judged: {judged}\n{excused}{}", declined.unwrap_or_default())
}
