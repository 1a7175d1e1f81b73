//! Checks the times of events against their order in the file.
//!
//! The order of the lines counts. Recorders take the time before they wait for their turn to write,
//! so the times of two processes may be swapped in a correct history. Within a process, time never
//! runs backwards. Among processes it may, by such a wait or by the difference between the clocks
//! of two machines. A larger step means that the lines are not in the order of events.

use super::Order;
use super::error::Wrong;
use crate::lookup::Lookup;

/// The maximum by which an event's time may be before that of another process, in nanoseconds.
const SWAPPED_MAX_NS: i128 = 1_000_000_000;

/// The latest time of all, and of each process.
#[derive(Default)]
pub(super) struct Clocks {
    latest: Option<i128>,
    by_process: Lookup<u64, i128>,
}

impl Clocks {
    /// Checks the time of the next event. `process` is `None` if the event belongs to no numbered
    /// process.
    pub fn check(
        &mut self,
        process: Option<u64>,
        time: i128,
        order: Order,
        describe: impl Fn(i128) -> String,
    ) -> Result<(), Wrong> {
        let last = process
            .map(|process| std::mem::replace(self.by_process.or_insert(process, time), time));
        if let Some(last) = last.filter(|last| time < *last) {
            return Err(Wrong::new(
                describe(time),
                format!("{}, when this process was last seen, or later", describe(last)),
            ));
        }

        let is_swapped = |latest: &i128| {
            order == Order::OfLines && time.saturating_add(SWAPPED_MAX_NS) < *latest
        };
        if let Some(latest) = self.latest.filter(is_swapped) {
            let expected = format!(
                "{latest}, the latest so far, or at most a second before; if lines do not stand in \
                 the order of events, times can give it (--order times)"
            );
            return Err(Wrong::new(time.to_string(), expected));
        }
        self.latest = self.latest.max(Some(time));
        Ok(())
    }
}
