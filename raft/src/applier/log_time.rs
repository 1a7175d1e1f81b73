//! The time of the log, by which sessions expire.
//!
//! Leaders advance it by entries, each with the time that has passed on the leader's monotonic
//! clock since the last one or since its election. So it is the same at every member, and no wall
//! clock counts. It may run late, because a leader's time before its first entry is lost. Sessions
//! then live longer, and never shorter.
//!
//! Not here: the entries ([`crate::node`]), the sessions ([`super::session`]).

use std::collections::VecDeque;

use super::session::take_numbers;
use crate::digest::Digest;
use crate::hash_encoding::Sink as _;
use crate::types::LogIndex;

/// More entries than leaders write within the life of an unused session.
const MARKS_MAX: usize = 64;

/// The present time, and the time at some entries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct LogTime {
    now_ns: u64,
    /// Oldest first.
    marks: VecDeque<(LogIndex, u64)>,
}

impl LogTime {
    /// Advances the time at an entry. Returns the last entry that is at least `span_ns` old, if
    /// there is a new one.
    pub fn pass(&mut self, index: LogIndex, passed_ns: u64, span_ns: u64) -> Option<LogIndex> {
        self.now_ns = self.now_ns.saturating_add(passed_ns);
        let now_ns = self.now_ns;
        let mut old = None;
        while let Some((mark, _)) = self.marks.pop_front_if(|(_, at_ns)| now_ns - *at_ns >= span_ns)
        {
            old = Some(mark);
        }
        if self.marks.len() == MARKS_MAX {
            self.marks.pop_front();
        }
        self.marks.push_back((index, self.now_ns));
        old
    }

    /// The time since the first entry.
    pub const fn now_ns(&self) -> u64 {
        self.now_ns
    }

    /// The digest; 0 for a time that never advanced.
    pub fn digest(&self) -> u64 {
        if self.marks.is_empty() {
            return 0;
        }
        let mut digest = Digest::new(self.now_ns);
        self.marks
            .iter()
            .flat_map(|(index, at_ns)| [index.0, *at_ns])
            .for_each(|number| digest.u64(number));
        digest.value()
    }

    pub fn save(&self) -> Vec<u8> {
        let marks = self.marks.iter().flat_map(|(index, at_ns)| [index.0, *at_ns]);
        std::iter::once(self.now_ns).chain(marks).flat_map(u64::to_le_bytes).collect()
    }

    pub fn restore(mut part: &[u8]) -> Option<Self> {
        let [now_ns] = take_numbers(&mut part)?;
        let mut time = Self { now_ns, marks: VecDeque::new() };
        while !part.is_empty() {
            let [index, at_ns] = take_numbers(&mut part)?;
            time.marks.push_back((LogIndex(index), at_ns));
        }
        Some(time)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_is_old_after_the_span_and_is_reported_once() {
        let mut time = LogTime::default();
        assert_eq!(time.pass(LogIndex(3), 5, 20), None);
        assert_eq!(time.pass(LogIndex(7), 10, 20), None);
        assert_eq!(time.pass(LogIndex(9), 9, 20), None, "entry 3 is 19 old");
        assert_eq!(time.pass(LogIndex(12), 30, 20), Some(LogIndex(9)));
        assert_eq!(time.pass(LogIndex(13), 1, 20), None);
        assert_eq!(LogTime::restore(&time.save()), Some(time.clone()));
        assert_eq!(LogTime::restore(&time.save()[1..]), None);
        // Snapshots hold these numbers.
        let numbers: Vec<u8> =
            [55u64, 12, 54, 13, 55].into_iter().flat_map(u64::to_le_bytes).collect();
        assert_eq!(time.save(), numbers);
    }

    #[test]
    fn it_never_grows_beyond_its_limit() {
        let mut time = LogTime::default();
        (1..=1_000).for_each(|index| assert_eq!(time.pass(LogIndex(index), 0, 1), None));
        assert_eq!(time.marks.len(), MARKS_MAX);
    }
}
