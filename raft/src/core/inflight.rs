//! The appends in flight to one follower: their number and their bytes.
//!
//! Two limits apply, because many small appends fill a queue and a few large ones fill memory. The
//! number of appends never exceeds its limit. The bytes may exceed theirs by one append at most, so
//! that this limit never cuts an append short. An acknowledgement covers all earlier appends, so
//! appends leave the queue only at its front.
//!
//! A *window* fits the stream to its link, which may carry far less than the limits allow. It
//! begins small, and doubles with each round trip in which it is full. It does not grow while
//! appends queue up on the link. A loss begins a new stream.
//!
//! Not here: the content of the appends and the reasons to send them ([`super::progress`]).

use std::collections::VecDeque;

use crate::limit::Limit;
use crate::types::LogIndex;

/// The window of a new stream, in payload bytes. It is about as large as the first window of TCP.
const FIRST_WINDOW_BYTES: u64 = 16 << 10;

/// The limits on the appends in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Room {
    /// The number of appends.
    pub appends_max: u32,
    /// Payload bytes at which no further append is sent.
    pub bytes_max: u64,
}

/// The appends in flight, oldest first. The queue keeps its space, so a steady stream allocates
/// nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inflight {
    appends: VecDeque<Sent>,
    bytes: u64,
    /// The bytes by which the window has grown.
    grown_bytes: u64,
    /// True if the latest heartbeat has arrived before appends that were sent earlier.
    is_congested: bool,
}

/// One append that was not acknowledged yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sent {
    /// Its last index.
    pub end: LogIndex,
    /// Its payload bytes.
    pub bytes: u64,
}

impl Inflight {
    /// Adds an append that was sent.
    ///
    /// # Panics
    /// If it does not end after all earlier ones: a stream never sends an entry twice.
    pub fn push(&mut self, sent: Sent) {
        assert!(
            self.last().is_none_or(|last| last < sent.end),
            "{sent:?} ends after what is in flight"
        );
        self.bytes = self.bytes.saturating_add(sent.bytes);
        self.appends.push_back(sent);
    }

    /// Removes all appends that `matched` acknowledges.
    pub fn acknowledge(&mut self, matched: LogIndex) {
        let grows = self.fills_window() && !self.is_congested;
        while let Some(sent) = self.appends.pop_front_if(|sent| sent.end <= matched) {
            self.bytes -= sent.bytes;
            if grows {
                self.grown_bytes = self.grown_bytes.saturating_add(sent.bytes);
            }
        }
    }

    /// Returns whether the window forbids another append. Like the limit on bytes, it never cuts an
    /// append short.
    pub(super) const fn fills_window(&self) -> bool {
        self.bytes >= FIRST_WINDOW_BYTES.saturating_add(self.grown_bytes)
    }

    /// Notes whether appends queue up on the link.
    pub(super) const fn set_congested(&mut self, is_congested: bool) {
        self.is_congested = is_congested;
    }

    /// The last index that is in flight.
    #[must_use]
    pub fn last(&self) -> Option<LogIndex> {
        self.appends.back().map(|sent| sent.end)
    }

    /// The number of appends in flight.
    #[must_use]
    pub fn len(&self) -> usize {
        self.appends.len()
    }

    /// True if no append is in flight.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.appends.is_empty()
    }

    /// The last index of each append, oldest first.
    pub fn ends(&self) -> impl Iterator<Item = LogIndex> + '_ {
        self.appends.iter().map(|sent| sent.end)
    }

    /// The payload bytes in flight, by the running count and by the appends themselves.
    pub(super) fn bytes_counted_and_summed(&self) -> (u64, u64) {
        (self.bytes, self.appends.iter().map(|sent| sent.bytes).sum())
    }

    /// The limit that forbids another append, if any.
    #[must_use]
    pub fn bound_by(&self, room: Room) -> Option<Limit> {
        if self.appends.len() >= room.appends_max as usize {
            Some(Limit::InflightAppends)
        } else if self.bytes >= room.bytes_max {
            Some(Limit::InflightBytes)
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The definition: a list of appends that is evaluated as a whole each time.
    #[derive(Default)]
    struct Twin(Vec<Sent>);

    impl Twin {
        fn bound_by(&self, room: Room) -> Option<Limit> {
            let bytes: u64 = self.0.iter().map(|sent| sent.bytes).sum();
            match () {
                () if self.0.len() as u64 >= u64::from(room.appends_max) => {
                    Some(Limit::InflightAppends)
                }
                () if bytes >= room.bytes_max => Some(Limit::InflightBytes),
                () => None,
            }
        }
    }

    #[derive(Clone, Copy, Debug)]
    enum Step {
        Send { entries: u64, bytes: u64 },
        Acknowledge { index: u64 },
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![
            (1..4u64, 0..50u64).prop_map(|(entries, bytes)| Step::Send { entries, bytes }),
            (0..60u64).prop_map(|index| Step::Acknowledge { index }),
        ]
    }

    proptest! {
        #![proptest_config(squall_effort::cases(256))]

        #[test]
        fn it_equals_its_definition(
            steps in prop::collection::vec(step(), 0..60),
            room in (1..6u32, 1..120u64)
                .prop_map(|(appends_max, bytes_max)| Room { appends_max, bytes_max }),
        ) {
            let (mut inflight, mut twin, mut end) =
                (Inflight::default(), Twin::default(), LogIndex(0));
            for step in steps {
                match step {
                    Step::Send { entries, bytes } => {
                        end = LogIndex(end.0 + entries);
                        inflight.push(Sent { end, bytes });
                        twin.0.push(Sent { end, bytes });
                    }
                    Step::Acknowledge { index } => {
                        inflight.acknowledge(LogIndex(index));
                        twin.0.retain(|sent| sent.end.0 > index);
                    }
                }
                prop_assert_eq!(inflight.bound_by(room), twin.bound_by(room));
                prop_assert_eq!(inflight.last(), twin.0.iter().map(|sent| sent.end).max());
            }
        }
    }

    #[test]
    fn the_window_doubles_with_each_round_trip_unless_the_link_is_congested() {
        let (mut inflight, mut end) = (Inflight::default(), LogIndex(0));
        let mut round_trip = |appends_max, is_congested| {
            inflight.set_congested(is_congested);
            while !inflight.fills_window() && inflight.len() < appends_max {
                end = end.next();
                inflight.push(Sent { end, bytes: FIRST_WINDOW_BYTES / 4 });
            }
            let appends = inflight.len();
            inflight.acknowledge(end);
            appends
        };

        assert_eq!(
            [(); 9].map(|()| round_trip(3, false)),
            [3; 9],
            "a window that is never full does not grow"
        );
        assert_eq!(
            [false, false, true, true, false, false].map(|is| round_trip(99, is)),
            [4, 8, 16, 16, 16, 32]
        );
    }

    /// One append may exceed the limit, but no further one is sent after it.
    #[test]
    fn bytes_are_exceeded_by_one_append_at_most() {
        let room = Room { appends_max: 9, bytes_max: 100 };
        let mut inflight = Inflight::default();
        for end in 1.. {
            if inflight.bound_by(room).is_some() {
                break;
            }
            inflight.push(Sent { end: LogIndex(end), bytes: 60 });
        }
        assert_eq!(inflight.bytes, 120);
        inflight.acknowledge(LogIndex(1));
        assert_eq!(inflight.bound_by(room), None);
    }
}
