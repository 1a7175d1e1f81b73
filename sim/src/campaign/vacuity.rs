//! The evidence that a scenario is vacuous. Seeds are random, so a few runs may look vacuous by
//! chance.
//!
//! Pure arithmetic. Not here: the further runs that a suspicion causes ([`super::sweep`]).

use super::tally::{RUNS_FOR_MARKS, UNAVAILABLE_ONE_IN};
use crate::run::account::Account;

/// A search continues until a scenario has this many runs. They miss a mark of one run in 50 with a
/// chance of 2 in 10^9.
pub(crate) const SEARCHED_RUNS_MAX: u64 = 1_000;

/// One judgement is a false alarm with a chance below e^-16. A search makes at most seven, which
/// stays below 1 in 10^6.
const CONFIDENCE: u128 = 16;

/// The premises of a pass that no run of a scenario had. A few runs may lack one by chance, so they
/// count only if the whole campaign lacks it.
pub(crate) fn missing_premises(accounts: &[Account], scenario: usize, runs: u64) -> Vec<&str> {
    let counts = |premise: &&str| {
        runs >= RUNS_FOR_MARKS || Account::sum(accounts).lacks().any(|other| other == *premise)
    };
    accounts[scenario].lacks().filter(counts).collect()
}

/// The size of the next step of a search, which doubles the runs so far.
pub(super) fn further_runs(runs: u64) -> u64 {
    runs.min(SEARCHED_RUNS_MAX.saturating_sub(runs))
}

/// True if more than a tenth of these runs were unavailable, which may be chance.
pub(super) const fn is_above_limit(unavailable: u64, runs: u64) -> bool {
    unavailable > runs / UNAVAILABLE_ONE_IN
}

/// True if the unavailable runs exceed a tenth by more than chance explains.
///
/// By Bernstein's inequality, a count with variance v exceeds its mean by t with a chance below
/// e^(-t² / (2v + 2t/3)).
pub(crate) const fn is_clearly_above_limit(unavailable: u64, runs: u64) -> bool {
    let (one_in, runs) = (UNAVAILABLE_ONE_IN as u128, runs as u128);
    // These are t and v, scaled by `one_in` and by its square, so that they are whole numbers.
    let excess = (unavailable as u128 * one_in).saturating_sub(runs);
    let variance = runs * (one_in - 1);
    excess.saturating_mul(3 * excess) > CONFIDENCE * (6 * variance + 2 * one_in * excess)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_evidence_needed_is_that_of_the_guide() {
        let fewest =
            |runs| (0..=runs).find(|unavailable| is_clearly_above_limit(*unavailable, runs));
        assert_eq!(
            [0, 20, 100, 1_000, 10_000].map(fewest),
            [None, Some(17), Some(34), Some(160), Some(1_176)]
        );
        assert!(is_clearly_above_limit(u64::MAX, u64::MAX));
    }

    /// Follows the binomial distribution through a whole search. Chances are rounded up.
    #[test]
    fn a_scenario_at_the_limit_raises_less_than_one_false_alarm_in_a_million_searches() {
        const CERTAIN: u64 = 1 << 60;
        let (mut chances, mut judged_at, mut alarm) = (vec![CERTAIN], RUNS_FOR_MARKS, 0);
        for runs in 1..=SEARCHED_RUNS_MAX {
            let pairs = chances.iter().chain(&[0]).zip([0].iter().chain(&chances));
            chances = pairs.map(|(same, fewer)| (same * 9 + fewer).div_ceil(10)).collect();
            if runs == judged_at {
                let alarming = (0..)
                    .zip(&chances)
                    .filter(|(unavailable, _)| is_clearly_above_limit(*unavailable, runs));
                alarm += alarming.map(|(_, chance)| chance).sum::<u64>();
                judged_at += further_runs(runs);
            }
        }
        assert_eq!(judged_at, SEARCHED_RUNS_MAX);
        assert!(alarm < CERTAIN / 1_000_000, "one in {}", CERTAIN / alarm);
    }
}
