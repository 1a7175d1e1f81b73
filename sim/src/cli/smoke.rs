//! The smoke run: a campaign of programs begins with one short run without faults.
//!
//! A set-up that cannot work would fail each run in the same way, slowly, and shrinking would find
//! nothing to remove.

use std::sync::Arc;

use super::failures::{self, FailureJson};
use super::loaded::Scenarios;
use super::program::program;
use super::{Refused, brief};
use crate::campaign::single::{How, Ran};
use crate::campaign::sweep::Job;
use crate::campaign::verdict::Verdict;
use crate::programs;
use crate::scenario::Expect;

/// The failure of a smoke run.
pub(crate) struct SmokeFailure {
    pub(super) json: FailureJson,
    pub text: String,
    /// True if some program has never worked. Otherwise it is an ordinary bug, which the campaign
    /// can record and shrink.
    pub is_of_set_up: bool,
}

/// Makes the smoke run, with as many nodes and clients as the first scenario has.
pub(crate) fn smoke_run(scenarios: &Scenarios, seed: u64) -> Result<Option<SmokeFailure>, Refused> {
    let mut ends = scenarios.named.iter().flat_map(|named| named.scenario.expect.ends());
    let expects_failure = ends.any(|end| matches!(end, Expect::Violates(_) | Expect::Stalls));
    if !program().system.has_programs() || scenarios.named.is_empty() || expects_failure {
        return Ok(None);
    }

    let first = scenarios.plan(seed);
    let smoke = Scenarios::of(&programs::smoke(first.nodes, first.clients.len() as u64))?;
    let (Ran { judged, cause, .. }, account) =
        program().system.judge_with_account(Arc::new(smoke.plan(seed)), How::default(), &|_| ())?;
    let Some(failure) = &judged.failure else { return Ok(None) };

    let check = cause.and_then(|cause| cause.check);
    let has_idle_client = check.as_deref() == Some(programs::IDLE_CLIENT);
    let has_not_begun = matches!(failure.verdict, Verdict::Panic | Verdict::Liveness)
        && !programs::has_worked(&account);
    let (is_of_set_up, verdict) = (
        has_idle_client || has_not_begun,
        if has_idle_client { Verdict::Vacuous } else { failure.verdict },
    );

    let (name, replay) = (
        judged.plan.scenario.clone(),
        smoke.replay(&Job { scenario: 0, seed, twice: false }, judged.arena),
    );
    let head = if is_of_set_up { "the set-up does not work" } else { &failure.headlined().0 };
    let (message, lines) = (brief::times(&failure.message), failures::evidence(&judged, &[]));
    let text = format!(
        "{name} seed {seed}: {head}, even without faults\n  {message}\n{lines}  again: {replay}\n"
    );
    let json = FailureJson {
        name,
        seed,
        property: failure.property.name(),
        verdict,
        check,
        message,
        seed_file: None,
        replay,
        record_error: None,
    };
    Ok(Some(SmokeFailure { json, text, is_of_set_up }))
}

impl SmokeFailure {
    /// Prints the failure, and returns its exit code.
    pub(super) fn tell(&self) -> u8 {
        eprint!("{}", self.text);
        self.json.verdict.code()
    }
}
