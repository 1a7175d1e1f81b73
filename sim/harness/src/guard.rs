//! The guard around a user's code. It names that code's panics and endless loops, and collects the
//! marks that it reaches.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use squall_checkers::violation::Property;

use super::application::review::Step;
use crate::plan::Plan;
use crate::run::account::Account;
use crate::run::settings::SettingsError;
use crate::runner::apart::{self, Ended};
use crate::runner::cpu::cpu_ns;
use crate::runner::panics::{self, Panic};
use crate::runner::single::{Accounted, How, Ran, judge_telling};
use crate::runner::verdict::Failure;
use crate::system::{Caught, Cause, System};

/// A call into the user's code is taken for an endless loop after this time, or at most twice as
/// much.
const CALL_LIMIT: Duration = Duration::from_secs(5);

pub(crate) const DETERMINISM: &str = "it must use no clock, no randomness, no global state, and \
                                      not the order of a `HashMap` or `HashSet`";

/// Follows the calls into the user's code during the runs of one seed.
pub(crate) struct Guard {
    pub name: String,
    present: Mutex<Calls>,
    marks: Mutex<BTreeSet<String>>,
    log: Mutex<Vec<Step>>,
    /// The failure of the first run, which nondeterminism hides in the verdict.
    pub first_failure: Arc<OnceLock<Option<(Failure, Cause)>>>,
}

/// The number of calls so far, and the one that has not returned.
type Calls = (u64, Option<&'static str>);

impl Guard {
    pub fn new(name: &str) -> Arc<Self> {
        let (present, marks, log, first_failure) = Default::default();
        Arc::new(Self { name: name.to_owned(), present, marks, log, first_failure })
    }

    fn calls(&self) -> MutexGuard<'_, Calls> {
        self.present.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The user's marks that a run has reached.
    pub fn marks(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.marks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Keeps the longest log that a user's state machine has had in any run.
    pub fn keep_log(&self, log: Vec<Step>) {
        let mut kept = self.log.lock().unwrap_or_else(PoisonError::into_inner);
        if log.len() > kept.len() {
            *kept = log;
        }
    }

    pub fn take_log(&self) -> Vec<Step> {
        std::mem::take(&mut self.log.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Calls the user's code. `what` completes the sentence "it panics ...".
    pub fn call<T>(&self, what: &'static str, call: impl FnOnce() -> T) -> T {
        self.watch(what, call).unwrap_or_else(|| self.blame(what))
    }

    /// As [`Self::call`], but it returns the message of a panic.
    pub fn attempt<T>(&self, what: &'static str, call: impl FnOnce() -> T) -> Result<T, String> {
        self.watch(what, call).ok_or_else(panics::take)
    }

    fn watch<T>(&self, what: &'static str, call: impl FnOnce() -> T) -> Option<T> {
        self.during(what, || catch_unwind(AssertUnwindSafe(call))).ok()
    }

    /// Names an endless loop in some work, but none of its panics. The work may make further calls.
    pub fn during<T>(&self, what: &'static str, work: impl FnOnce() -> T) -> T {
        let note = |what| {
            let calls = &mut *self.calls();
            std::mem::replace(calls, (calls.0 + 1, what)).1
        };
        let outer = note(Some(what));
        let returned = work();
        note(outer);
        returned
    }

    /// Passes on the panic of a call, with the name of the user's system.
    fn blame(&self, what: &str) -> ! {
        let Panic { message, place } = Panic::take();
        Panic { message: format!("{} panics {what}: {message}", self.name), place }.raise()
    }

    /// Does work on a thread of its own, which is left behind if a call does not return.
    pub fn apart<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Ended<T> {
        let mut before = *self.calls();
        let hangs = || {
            let now = *self.calls();
            std::mem::replace(&mut before, now) == now && now.1.is_some()
        };
        apart::until(CALL_LIMIT, hangs, work)
    }

    /// Judges a plan [apart](Self::apart). The system must use this guard.
    pub fn judge<S: System>(
        &self,
        plan: Arc<Plan>,
        system: S,
        how: How,
    ) -> Result<Accounted, SettingsError> {
        let (its_plan, first) = (Arc::clone(&plan), Arc::clone(&self.first_failure));
        let failed =
            move |ran: &Ran| _ = first.set(ran.judged.failure.clone().zip(ran.cause.clone()));
        let work = move || {
            Ok::<_, SettingsError>((judge_telling(its_plan, &system, how, &failed)?, cpu_ns()))
        };
        let ((mut ran, account), cpu_ns) = match self.apart(work) {
            Ended::Done(ended) => ended?,
            Ended::Vanished => {
                panics::raise("the thread of the run ended without a result".to_owned())
            }
            Ended::Left => {
                let (what, seconds) = (self.calls().1.unwrap_or_default(), CALL_LIMIT.as_secs());
                let message = format!(
                    "{} hangs {what}: a call has not returned after {seconds} s",
                    self.name
                );
                return Ok((
                    Ran::left(plan, how, &Caught::new(Property::Stuck, message)),
                    Account::default(),
                ));
            }
        };

        ran.judged.cpu_ns_apart += cpu_ns;
        ran.own_marks = std::mem::take(&mut self.marks());
        if let Some(failure) = ran
            .judged
            .failure
            .as_mut()
            .filter(|failure| failure.property == Property::Nondeterminism)
        {
            failure.message = format!("{}; look at {}: {DETERMINISM}", failure.message, self.name);
        }
        Ok((ran, account))
    }
}
