//! Judges how often clients dial a member that they cannot reach. They ask another member
//! meanwhile, which would hide long pauses.

use std::collections::BTreeMap;

use squall_checkers::violation::{Property, Verdict, Violation};

/// The last failed dials of clients.
#[derive(Debug)]
pub(super) struct Dials {
    /// The time of the last dial to each machine, if it failed.
    failed_ns: BTreeMap<usize, u64>,
    /// The longest time from one dial to the next.
    pause_ns_max: u64,
    /// The number of dials to each machine.
    counts: BTreeMap<usize, u64>,
}

impl Dials {
    pub(super) const fn new(pause_ns_max: u64) -> Self {
        Self { failed_ns: BTreeMap::new(), pause_ns_max, counts: BTreeMap::new() }
    }

    /// A client dials a machine.
    ///
    /// # Errors
    /// If the last attempt is too long ago.
    pub(super) fn begin(&mut self, machine: usize, now_ns: u64) -> Verdict {
        *self.counts.entry(machine).or_default() += 1;
        let (before_ns, max_ns) =
            (self.failed_ns.insert(machine, now_ns).unwrap_or(now_ns), self.pause_ns_max);
        let paused_ns = now_ns - before_ns;
        if paused_ns <= max_ns {
            return Ok(());
        }
        let found = format!(
            "found {paused_ns} ns between two dials of a client to machine {machine}, expected at \
             most {max_ns} ns"
        );
        Err(Violation::new(Property::Transport, found))
    }

    /// How often clients have dialled a machine.
    pub(super) fn count(&self, machine: usize) -> u64 {
        self.counts.get(&machine).copied().unwrap_or(0)
    }

    /// The dial has succeeded.
    pub(super) fn succeed(&mut self, machine: usize) {
        self.failed_ns.remove(&machine);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_dials_again_soon_until_it_reaches_the_machine() {
        let mut dials = Dials::new(100);
        assert!(dials.begin(1, 1_000).is_ok() && dials.begin(1, 1_100).is_ok());
        assert!(dials.begin(0, 1_500).is_ok(), "another machine");
        assert!(dials.begin(1, 1_201).is_err());
        dials.succeed(1);
        assert!(dials.begin(1, 9_000).is_ok());
    }
}
