//! An exploration decides which runs come next, from the sums of all runs before.
//!
//! It continues in generations. The base seed, the scenarios and the sums of earlier generations
//! decide the runs of the next one. So neither the number of workers nor the order in which runs
//! end can change a plan. A scenario whose runs lately showed something new gets more runs, and
//! each scenario keeps a few. Not here: running ([`super::sweep`]), budgets and files.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::findings::Findings;
use super::shard::Shard;
use super::sweep::Job;
use super::turns::{HANDLES_ONE_IN, has_handles, is_general};
use crate::entropy::v1::mix;
use crate::scenario::{GENERAL, Mark};

/// The number of runs of a generation. Workers wait for each other at its end, so it should last
/// some seconds.
const RUNS: u64 = 512;

/// The fewest runs of a generation for each scenario, on average. Only many scenarios make a
/// generation longer.
const RUNS_PER_SCENARIO: u64 = 4;

/// This many runs of `general` cost as much as one run of another scenario.
const GENERAL_RUNS: u64 = 3;

/// The novelty that each scenario is credited with, so that the shares become even when nothing is
/// new any more.
const CREDIT: u64 = 100;

/// The runs of a scenario after which a mark counts as missing.
pub const RUNS_TO_MISS: u64 = 128;

/// One in this many runs of a scenario is run twice, to compare the two.
const TWICE_ONE_IN: u64 = 64;

/// The distance between the first seeds of two scenarios. One seed would give all of them the same
/// arena, and alike settings.
const SEEDS_APART: u64 = 1_000_000_000;

/// Seeds below this one are short enough to be typed.
const FIRST_SEED_END: u64 = 1_000_000_000_000;

/// The state of an exploration. Equal states continue in the same way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Exploration {
    /// The seed that decides all others.
    pub base_seed: u64,
    /// The part of all seeds that it runs.
    pub shard: Shard,
    /// The number of complete generations.
    pub generations: u64,
    /// The scenarios, in the order of the jobs.
    pub scenarios: Vec<Explored>,
}

/// A scenario, and all that is known from its runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Explored {
    /// The name of the scenario.
    pub name: String,
    /// A hash of its text.
    pub text_hash: String,
    /// True if its runs differ more than those of others.
    pub swarm: bool,
    /// The number of its runs in complete generations.
    pub runs: u64,
    /// New findings per 1,000 runs. The last generation counts half, the one before a quarter, and
    /// so on.
    pub novelty: u64,
    /// The number of findings after the last complete generation.
    pub known: u64,
    /// The seeds of the present generation whose runs have ended.
    pub ended: BTreeSet<u64>,
    /// Features and failures of its runs.
    pub findings: Findings,
    /// The marks that its runs must reach, and that no complete generation has reached.
    #[serde(default)]
    pub sought: Vec<Mark>,
}

impl Explored {
    /// A scenario before its first run.
    #[must_use]
    pub fn new(name: String, text_hash: String, swarm: bool) -> Self {
        let (ended, findings) = (BTreeSet::new(), Findings::default());
        Self {
            name,
            text_hash,
            swarm,
            runs: 0,
            novelty: 0,
            known: 0,
            ended,
            findings,
            sought: Vec::new(),
        }
    }

    /// The marks that it should have reached by now, and has not.
    #[must_use]
    pub fn missing(&self) -> Vec<Mark> {
        let is_missing =
            |mark: &Mark| self.runs_ended() >= RUNS_TO_MISS && !self.findings.has_reached(*mark);
        self.sought.iter().copied().filter(is_missing).collect()
    }

    /// The number of its runs that have ended.
    #[must_use]
    pub fn runs_ended(&self) -> u64 {
        self.runs.saturating_add(self.ended.len() as u64)
    }

    fn end_generation(&mut self) {
        let (runs, known) = (self.ended.len() as u64, self.findings.count());
        let new = known.saturating_sub(self.known).saturating_mul(1_000) / runs.max(1);
        self.novelty = self.novelty / 2 + new / 2;
        self.known = known;
        self.runs = self.runs_ended();
        self.ended.clear();
        self.sought.retain(|mark| !self.findings.has_reached(*mark));
    }
}

impl Exploration {
    /// An exploration before its first run.
    #[must_use]
    pub const fn new(base_seed: u64, shard: Shard, scenarios: Vec<Explored>) -> Self {
        Self { base_seed, shard, generations: 0, scenarios }
    }

    /// The jobs of the present generation that have not ended.
    #[must_use]
    pub fn jobs(&self) -> Vec<Job> {
        let mut jobs = self.generation();
        jobs.retain(|job| !self.scenarios[job.scenario].ended.contains(&job.seed));
        jobs
    }

    /// Adds the findings of a job that has ended. Returns true if they are new. `None` if the job
    /// is not one of [`Self::jobs`], and nothing was added.
    pub fn add(&mut self, job: &Job, findings: &Findings) -> Option<bool> {
        let shares = self.shares();
        let share = *shares.get(job.scenario)?;
        let turn =
            job.seed.wrapping_sub(self.job(job.scenario, 0).seed) / u64::from(self.shard.count());
        let is_planned = turn < share && self.job(job.scenario, turn).seed == job.seed;
        if !is_planned || !self.scenarios[job.scenario].ended.insert(job.seed) {
            return None;
        }

        let is_new = self.scenarios[job.scenario].findings.add(findings);
        if self
            .scenarios
            .iter()
            .zip(shares)
            .all(|(scenario, share)| scenario.ended.len() as u64 >= share)
        {
            self.scenarios.iter_mut().for_each(Explored::end_generation);
            self.generations = self.generations.saturating_add(1);
        }
        Some(is_new)
    }

    /// Adds the runs of another shard with the same scenarios. The sum is for a summary, and has no
    /// next generation.
    pub fn merge(&mut self, other: &Self) {
        for (scenario, other) in self.scenarios.iter_mut().zip(&other.scenarios) {
            scenario.runs = scenario.runs.saturating_add(other.runs);
            scenario.ended.extend(&other.ended);
            scenario.findings.add(&other.findings);
        }
    }

    /// The number of runs that have ended.
    #[must_use]
    pub fn runs(&self) -> u64 {
        self.scenarios.iter().fold(0, |sum, scenario| sum.saturating_add(scenario.runs_ended()))
    }

    /// Features and failures of all runs.
    #[must_use]
    pub fn findings(&self) -> Findings {
        let mut all = Findings::default();
        for scenario in &self.scenarios {
            all.add(&scenario.findings);
        }
        all
    }

    /// All jobs of the present generation. The runs of each scenario are spread evenly, so that a
    /// generation that is cut short has kept to the shares.
    fn generation(&self) -> Vec<Job> {
        let shares = self.shares();
        let count = shares.len() as u64;
        let mut jobs = Vec::new();
        for (scenario, share) in shares.into_iter().enumerate() {
            let place = |turn: u64| ((turn * count + scenario as u64) << 16) / share;
            jobs.extend((0..share).map(|turn| (place(turn), self.job(scenario, turn))));
        }
        jobs.sort_by_key(|(place, _)| *place);
        jobs.into_iter().map(|(_, job)| job).collect()
    }

    /// The job of a turn. Shards count the seeds of a scenario in steps of their number, so no two
    /// have a seed in common.
    fn job(&self, scenario: usize, turn: u64) -> Job {
        let run = self.scenarios[scenario].runs.wrapping_add(turn);
        let step = run
            .wrapping_mul(self.shard.count().into())
            .wrapping_add(u64::from(self.shard.number()) - 1);
        // The base seed is mixed, or hunts with the base seeds 1 and 2 would have nearly all runs
        // in common.
        let first =
            mix(self.base_seed, 0, 0, 0, 0) % FIRST_SEED_END + SEEDS_APART * scenario as u64;
        let seed = first.wrapping_add(step);
        Job {
            scenario,
            seed,
            twice: run.wrapping_add(scenario as u64).is_multiple_of(TWICE_ONE_IN),
        }
    }

    /// The number of runs of each scenario in the present generation: one for each, and the others
    /// by weight. Runs in search of a mark come on top. A general scenario gets as much time as all
    /// others of its system together. Further runs give handles their share.
    fn shares(&self) -> Vec<u64> {
        let mut shares = self.weighted_shares();
        let mut double = |handles: bool| {
            let system =
                || (0..shares.len()).filter(|at| has_handles(&self.scenarios[*at].name) == handles);
            let general = system().find(|at| is_general(&self.scenarios[*at].name))?;
            let others = system().map(|at| shares[at]).sum::<u64>() - shares[general];
            shares[general] = shares[general].max(others);
            Some((general, others + shares[general]))
        };

        if let (Some((bare, bare_runs)), Some((handles, handle_runs))) =
            (double(false), double(true))
        {
            // The general scenario gets every other missing run. The rest go round, and one with
            // `swarm: true` gets three in each round.
            let is_other =
                |(at, scenario): &(usize, &Explored)| *at != handles && has_handles(&scenario.name);
            let turns = |(at, scenario): (usize, &Explored)| {
                std::iter::repeat_n(at, if scenario.swarm { 3 } else { 1 })
            };
            let mut others =
                self.scenarios.iter().enumerate().filter(is_other).flat_map(turns).cycle();
            for run in 0..(bare_runs / (HANDLES_ONE_IN - 1)).saturating_sub(handle_runs) {
                shares[if run.is_multiple_of(2) {
                    handles
                } else {
                    others.next().unwrap_or(handles)
                }] += 1;
            }
            shares[bare] += (handle_runs * (HANDLES_ONE_IN - 1)).saturating_sub(bare_runs);
        }

        let cheap =
            shares.iter_mut().zip(&self.scenarios).filter(|(_, scenario)| scenario.name == GENERAL);
        cheap.for_each(|(share, _)| *share *= GENERAL_RUNS);
        shares
    }

    fn weighted_shares(&self) -> Vec<u64> {
        let count = self.scenarios.len() as u64;
        let spare = u128::from(RUNS.max(count * RUNS_PER_SCENARIO) - count);
        let weights = self.weights();
        let all: u128 = weights.iter().sum();
        let mut below = 0;
        let share = |weight: &u128| {
            let before = below * spare / all;
            below += weight;
            1 + u64::try_from(below * spare / all - before).unwrap_or(0)
        };

        // A part of the engine that does nothing breaks no rule. Only a missing mark shows it, so
        // the search for one is quick.
        let seeks = |scenario: &Explored| {
            if scenario.sought.is_empty() {
                0
            } else {
                scenario.runs.saturating_mul(7).min(RUNS_TO_MISS.saturating_sub(scenario.runs))
            }
        };

        weights
            .iter()
            .map(share)
            .zip(&self.scenarios)
            .map(|(share, scenario)| share.max(seeks(scenario)))
            .collect()
    }

    /// The weight of each scenario. If nothing is new, scenarios with `swarm: true` get half of all
    /// runs, as in [`super::turns`].
    fn weights(&self) -> Vec<u128> {
        let swarms = self.scenarios.iter().filter(|scenario| scenario.swarm).count() as u64;
        let others = self.scenarios.len() as u64 - swarms;
        let credit =
            |swarm: bool| if swarm { CREDIT * (others / swarms.max(1)).max(1) } else { CREDIT };
        self.scenarios
            .iter()
            .map(|scenario| u128::from(credit(scenario.swarm)) + u128::from(scenario.novelty))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// Three scenarios. The last one has `swarm: true`.
    fn exploration(base_seed: u64, shard: &str) -> Exploration {
        let scenario = |name: &str, swarm| Explored::new(name.to_owned(), String::new(), swarm);
        let scenarios =
            vec![scenario("one", false), scenario("two", false), scenario("swarm", true)];
        Exploration::new(base_seed, shard.parse().expect("a shard"), scenarios)
    }

    fn features(names: &[String]) -> Findings {
        Findings {
            features: names.iter().map(|name| (name.clone(), 1)).collect(),
            causes: BTreeMap::new(),
        }
    }

    /// Runs of the scenario `two` are always new. Those of the others have one of five features.
    fn run(job: &Job) -> Findings {
        features(&[if job.scenario == 1 {
            format!("new {}", job.seed)
        } else {
            format!("old {}", job.seed % 5)
        }])
    }

    fn add_all(exploration: &mut Exploration, jobs: impl IntoIterator<Item = Job>) {
        for job in jobs {
            assert!(exploration.add(&job, &run(&job)).is_some(), "{job:?}");
        }
    }

    fn shares(exploration: &Exploration) -> Vec<usize> {
        let jobs = exploration.jobs();
        (0..3).map(|scenario| jobs.iter().filter(|job| job.scenario == scenario).count()).collect()
    }

    #[test]
    fn a_mark_is_sought_until_it_is_reached_or_missing() {
        let seeking = |n: u64| Explored {
            sought: vec![Mark::Busy],
            ..Explored::new(n.to_string(), String::new(), false)
        };
        let mut exploration =
            Exploration::new(7, Shard::default(), (0..128).map(seeking).collect());
        for runs in [4, 32, RUNS_TO_MISS] {
            assert_eq!(exploration.scenarios[0].missing(), []);
            for job in exploration.jobs() {
                exploration.add(
                    &job,
                    &features(&[if job.scenario == 0 { "other" } else { "mark busy" }.to_owned()]),
                );
            }
            assert_eq!(exploration.scenarios[0].runs, runs);
        }

        assert_eq!(exploration.scenarios[0].missing(), [Mark::Busy]);
        assert_eq!(
            (exploration.scenarios[1].runs, exploration.scenarios[1].missing()),
            (12, Vec::new())
        );
    }

    #[test]
    fn the_order_in_which_runs_end_changes_nothing() {
        let (mut one, mut other) = (exploration(7, "1/1"), exploration(7, "1/1"));
        for generation in 0..5 {
            let jobs = one.jobs();
            assert_eq!((one.generations, jobs.len() as u64), (generation, RUNS));
            assert_eq!(jobs, other.jobs());
            add_all(&mut one, jobs.iter().copied());
            add_all(&mut other, jobs.iter().rev().copied());
            assert_eq!(one, other);
        }
        assert_eq!(one.runs(), 5 * RUNS);
        let seeds = |base_seed| {
            exploration(base_seed, "1/1").jobs().iter().map(|job| job.seed).collect::<BTreeSet<_>>()
        };
        assert!(seeds(7).is_disjoint(&seeds(8)));
    }

    #[test]
    fn a_stopped_exploration_goes_on_like_one_that_never_stopped() {
        let (mut whole, mut stopped) = (exploration(7, "2/3"), exploration(7, "2/3"));
        for runs in [1, 300, 211, 512, 700, 3] {
            let mut left = runs;
            while left > 0 {
                let jobs: Vec<_> = stopped.jobs().into_iter().take(left).collect();
                left -= jobs.len();
                add_all(&mut stopped, jobs);
            }
            let text = ron::to_string(&stopped).expect("text");
            stopped = ron::from_str(&text).expect("the same exploration");
        }
        while whole.runs() < stopped.runs() {
            let next = whole.jobs()[0];
            add_all(&mut whole, [next]);
        }
        assert_eq!(whole, stopped);
    }

    #[test]
    fn a_scenario_that_shows_something_new_gets_more_runs_and_none_is_left_out() {
        let mut exploration = exploration(7, "1/1");
        assert_eq!(shares(&exploration), [128, 128, 256], "nothing is known yet");
        for _ in 0..8 {
            let jobs = exploration.jobs();
            add_all(&mut exploration, jobs);
        }
        let shares = shares(&exploration);
        assert!(shares[1] > 300 && shares[0] > 0 && shares[2] > shares[0], "{shares:?}");
    }

    #[test]
    fn the_general_scenario_has_three_quarters_of_each_part_of_a_generation() {
        let named = |n: u64| {
            Explored::new(
                if n == 9 { GENERAL.to_owned() } else { n.to_string() },
                String::new(),
                n < 10,
            )
        };
        let jobs = Exploration::new(7, Shard::default(), (0..150).map(named).collect()).jobs();
        for part in [&jobs[..], &jobs[..100]] {
            assert!(
                part.iter().filter(|job| job.scenario == 9).count().abs_diff(part.len() * 3 / 4)
                    <= 4
            );
        }
    }

    #[test]
    fn handles_have_their_share_of_each_part_of_a_generation() {
        let names = ["general".to_owned(), "handles/general".to_owned()].into_iter();
        let names = names
            .chain((2..150).map(|n| if n < 12 { format!("handles/{n}") } else { n.to_string() }));
        let jobs = Exploration::new(
            7,
            Shard::default(),
            names.map(|name| Explored::new(name, String::new(), false)).collect(),
        )
        .jobs();
        assert!((2..12).all(|at| jobs.iter().filter(|job| job.scenario == at).count() > 8));

        let runs_of = |scenarios: std::ops::Range<usize>| {
            jobs.iter().filter(|job| scenarios.contains(&job.scenario)).count()
        };
        assert!(runs_of(1..2) >= runs_of(2..12), "the general scenario has half of them");

        for part in [&jobs[..], &jobs[..200]] {
            let handles = part.iter().filter(|job| (1..12).contains(&job.scenario)).count() as u64;
            let general = part.iter().filter(|job| job.scenario == 0).count() as u64;
            let costly = part.len() as u64 - general + general / GENERAL_RUNS;
            assert!(handles.abs_diff(costly / HANDLES_ONE_IN) <= 8, "{handles} of {costly}");
        }
    }

    #[test]
    fn shards_and_scenarios_have_no_seed_in_common() {
        let mut seen = BTreeSet::new();
        for shard in ["1/3", "2/3", "3/3"] {
            let mut exploration = exploration(u64::MAX - 100, shard);
            for _ in 0..3 {
                let jobs = exploration.jobs();
                assert!(jobs.iter().all(|job| seen.insert(job.seed)));
                add_all(&mut exploration, jobs);
            }
        }
        assert_eq!(seen.len() as u64, 9 * RUNS);
    }

    #[test]
    fn a_job_counts_once_and_only_if_it_was_planned() {
        let mut exploration = exploration(7, "1/1");
        let job = exploration.jobs()[0];
        assert_eq!(exploration.add(&job, &run(&job)), Some(true));
        assert_eq!(exploration.add(&job, &run(&job)), None);
        assert_eq!(exploration.add(&Job { scenario: 3, ..job }, &run(&job)), None);
        assert_eq!(exploration.add(&Job { seed: 6, ..job }, &run(&job)), None);
        assert_eq!(exploration.runs(), 1);
        assert!(Exploration::new(7, Shard::default(), Vec::new()).jobs().is_empty());
    }

    #[test]
    fn many_scenarios_make_a_generation_longer() {
        let scenarios =
            (0..1000).map(|n| Explored::new(n.to_string(), String::new(), n % 100 == 0)).collect();
        let jobs = Exploration::new(7, Shard::default(), scenarios).jobs();
        assert_eq!(
            (jobs.len(), jobs.iter().map(|job| job.scenario).collect::<BTreeSet<_>>().len()),
            (4000, 1000)
        );
        let swarms = |jobs: &[Job]| jobs.iter().filter(|job| job.scenario % 100 == 0).count();
        assert!(
            (swarms(&jobs[..400]) * 10).abs_diff(swarms(&jobs)) < 200,
            "the first tenth keeps to the shares"
        );
    }
}
