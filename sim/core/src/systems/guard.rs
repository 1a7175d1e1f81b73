//! The guard around a user's code. It names that code's panics and endless loops, and collects the marks that it reaches.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use squall_checkers::violation::Property;

use crate::plan::Plan;
use crate::run::settings::SettingsError;
use crate::runner::apart::{self, Ended};
use crate::runner::cpu::cpu_ns;
use crate::runner::panics::{self, Panic};
use crate::runner::single::{How, Ran, judge_telling};
use crate::system::{Caught, System};

/// A call into the user's code is taken for an endless loop after this time, or at most twice as much.
const CALL_LIMIT: Duration = Duration::from_secs(5);

/// Follows the calls into the user's code during the runs of one seed.
pub(crate) struct Guard {
    pub name: String,
    present: Mutex<Calls>,
    marks: Mutex<BTreeSet<String>>,
}

/// The number of calls so far, and the one that has not returned.
type Calls = (u64, Option<&'static str>);

impl Guard {
    pub fn new(name: &str) -> Arc<Self> {
        Arc::new(Self { name: name.to_owned(), present: Mutex::default(), marks: Mutex::default() })
    }

    fn calls(&self) -> MutexGuard<'_, Calls> {
        self.present.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The user's marks that a run has reached.
    pub fn marks(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.marks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Calls the user's code. `what` completes the sentence "it panics ...".
    pub fn call<T>(&self, what: &'static str, call: impl FnOnce() -> T) -> T {
        let note = |what| {
            let calls = &mut *self.calls();
            *calls = (calls.0 + 1, what);
        };
        note(Some(what));
        let returned = catch_unwind(AssertUnwindSafe(call));
        note(None);
        returned.unwrap_or_else(|_| self.blame(what))
    }

    /// Passes on the panic of a call, with the name of the user's system.
    fn blame(&self, what: &str) -> ! {
        let Panic { message, place } = Panic::take();
        Panic { message: format!("{} panics {what}: {message}", self.name), place }.raise()
    }

    /// Judges a plan on a thread of its own, which is left behind if a call does not return. The system must use this guard.
    pub fn judge<S: System>(&self, plan: Arc<Plan>, system: S, how: How) -> Result<Ran, SettingsError> {
        let its_plan = Arc::clone(&plan);
        let work = move || Ok::<_, SettingsError>((judge_telling(its_plan, &system, how, &|_| ())?, cpu_ns()));
        let mut before = *self.calls();
        let hangs = || {
            let now = *self.calls();
            std::mem::replace(&mut before, now) == now && now.1.is_some()
        };
        let (mut ran, cpu_ns) = match apart::until(CALL_LIMIT, hangs, work) {
            Ended::Done(ended) => ended?,
            Ended::Vanished => panics::raise("the thread of the run ended without a result".to_owned()),
            Ended::Left => {
                let (what, seconds) = (before.1.unwrap_or_default(), CALL_LIMIT.as_secs());
                let message = format!("{} hangs {what}: a call has not returned after {seconds} s", self.name);
                return Ok(Ran::left(plan, how, &Caught::new(Property::Stuck, message)));
            }
        };
        ran.judged.cpu_ns_apart += cpu_ns;
        ran.own_marks = std::mem::take(&mut self.marks());
        if let Some(failure) = ran.judged.failure.as_mut().filter(|failure| failure.property == Property::Nondeterminism) {
            let rules = "it must use no clock, no randomness, no global state, and no `HashMap` or `HashSet`";
            failure.message = format!("{}; look at {}: {rules}", failure.message, self.name);
        }
        Ok(ran)
    }
}
