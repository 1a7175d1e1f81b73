//! Version 1 of the bytes in a [`LogStore`](super::LogStore). Integers are little-endian.
//!
//! ```text
//! State                                          Record
//!     0  4  CRC-32C of all other bytes               0  4  CRC-32C of all other bytes
//!     4  4  version (1)                              4  8  index
//!     8  8  cluster                                 12  8  term
//!    16  8  node                                    20  1  kind, as in a segment
//!    24  8  incarnation                             21     payload, as in a segment
//!    32  8  batches since the log began
//!    40  8  term
//!    48  8  1 if there is a vote
//!    56  8  vote
//!    64  8  index \ of the last entry
//!    72  8  term  / that was purged
//!    80  8  index of the last entry
//!    88     header of the snapshot that has the purged entries, or nothing
//! ```
//!
//! A later version keeps the checksum and the version of the state in their places.

use std::ops::Range;

use bytes::Bytes;

use super::Stop;
use crate::checksum::crc32c;
use crate::entry::{Entry, HardState, Payload};
use crate::store::configuration::decode_configuration;
use crate::store::format::{
    KIND_COMMAND, KIND_CONFIGURATION, KIND_NOOP, NUMBERS_END, u32_at, u64_at,
};
use crate::store::writer::payload_of;
use crate::store::{Identity, StoreError};
use crate::types::{ClusterId, Incarnation, LogId, LogIndex, NodeId, Peer, Term};

const VERSION: u32 = 1;
const STATE_BYTES: usize = 88;
const RECORD_BYTES: usize = 21;

/// The name of the store in errors that name a file.
pub(super) const PLACE: &str = "the log store";

/// The state of a log, without its entries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct State {
    pub owner: Identity,
    pub batches: u64,
    pub hard_state: HardState,
    pub purged: LogId,
    pub last: LogIndex,
    pub snapshot: Bytes,
}

impl State {
    /// The indexes of the entries.
    pub const fn kept(&self) -> Range<u64> {
        self.purged.index.0 + 1..self.last.0 + 1
    }

    pub fn encode(&self) -> Bytes {
        let Self {
            owner: Identity { cluster, me },
            batches,
            hard_state: HardState { term, vote },
            purged,
            last,
            ..
        } = *self;

        let owner = [cluster.0, me.node.0, me.incarnation.0.into()];
        let vote = [term.0, vote.is_some().into(), vote.unwrap_or_default().0];
        let numbers = owner.into_iter().chain([batches]).chain(vote).chain([
            purged.index.0,
            purged.term.0,
            last.0,
        ]);
        let mut bytes = [[0; 4], VERSION.to_le_bytes()].concat();
        bytes.extend(numbers.flat_map(u64::to_le_bytes));
        bytes.extend_from_slice(&self.snapshot);
        sealed(bytes)
    }

    pub fn decode(bytes: &Bytes) -> Result<Self, Stop> {
        let damaged = || {
            Stop::damaged(format!(
                "found a state of {} bytes that no node wrote, expected the last one",
                bytes.len()
            ))
        };
        let version = if is_intact(bytes, 8) { u32_at(bytes, 4) } else { 0 };
        if version > VERSION {
            return Err(StoreError::NewerVersion {
                file: PLACE.into(),
                found: version,
                supported: VERSION,
            }
            .into());
        }

        if version != VERSION || bytes.len() < STATE_BYTES {
            return Err(damaged());
        }
        let number = |at| u64_at(bytes, at);
        let me = Peer { node: NodeId(number(16)), incarnation: Incarnation(u32_at(bytes, 24)) };
        let state = Self {
            owner: Identity { cluster: ClusterId(number(8)), me },
            batches: number(32),
            hard_state: HardState {
                term: Term(number(40)),
                vote: (number(48) == 1).then(|| NodeId(number(56))),
            },
            purged: LogId::new(number(72), number(64)),
            last: LogIndex(number(80)),
            snapshot: bytes.slice(STATE_BYTES..),
        };

        let is_sound = [32, 40, 72, 80].into_iter().all(|at| number(at) < NUMBERS_END)
            && state.purged.index <= state.last;
        if is_sound { Ok(state) } else { Err(damaged()) }
    }
}

pub(super) fn encode_record(entry: &Entry) -> Bytes {
    let mut scratch = Vec::new();
    let (kind, payload) = payload_of(entry, &mut scratch);
    sealed(
        [
            &[0; 4][..],
            &entry.id.index.0.to_le_bytes(),
            &entry.id.term.0.to_le_bytes(),
            &[kind],
            payload,
        ]
        .concat(),
    )
}

/// Reads the records that a store has returned for some indexes. There must be at least one.
pub(super) fn decode_records(indexes: Range<u64>, records: &[Bytes]) -> Result<Vec<Entry>, Stop> {
    let (first, last) = (indexes.start, indexes.end - 1);
    if records.is_empty() {
        return Err(Stop::damaged(format!(
            "found no record at index {first}, expected all up to index {last}"
        )));
    }
    indexes.zip(records).map(|(index, record)| decode_record(index, record)).collect()
}

fn decode_record(index: u64, record: &Bytes) -> Result<Entry, Stop> {
    let damaged = || {
        Stop::damaged(format!(
            "found a damaged record at index {index}, expected the bytes that were written"
        ))
    };
    if !is_intact(record, RECORD_BYTES) || u64_at(record, 12) >= NUMBERS_END {
        return Err(damaged());
    }

    let id = LogId::new(u64_at(record, 12), u64_at(record, 4));
    if id.index.0 != index {
        return Err(Stop::damaged(format!(
            "found the record of index {}, expected that of index {index}",
            id.index
        )));
    }

    let payload = record.slice(RECORD_BYTES..);
    let payload = match record[RECORD_BYTES - 1] {
        KIND_NOOP => Payload::Noop,
        KIND_COMMAND => Payload::Command(payload),
        KIND_CONFIGURATION => {
            Payload::Configuration(decode_configuration(&payload, 0).map_err(|_| damaged())?.into())
        }
        _ => return Err(damaged()),
    };
    Ok(Entry { id, payload })
}

/// Puts the checksum into the first bytes.
fn sealed(mut bytes: Vec<u8>) -> Bytes {
    let checksum = crc32c(&bytes[4..]);
    bytes[..4].copy_from_slice(&checksum.to_le_bytes());
    bytes.into()
}

fn is_intact(bytes: &[u8], len_min: usize) -> bool {
    bytes.len() >= len_min && crc32c(&bytes[4..]) == u32_at(bytes, 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state() -> State {
        State {
            owner: Identity {
                cluster: ClusterId(1),
                me: Peer { node: NodeId(2), incarnation: Incarnation(3) },
            },
            batches: 4,
            hard_state: HardState { term: Term(9), vote: Some(NodeId(0)) },
            purged: LogId::new(5, 6),
            last: LogIndex(7),
            snapshot: Bytes::from_static(b"header"),
        }
    }

    fn entry() -> Entry {
        Entry { id: LogId::new(5, 7), payload: Payload::Command(Bytes::from_static(b"x")) }
    }

    /// Each way to flip one bit, or to cut the end off.
    fn damaged(bytes: &Bytes) -> impl Iterator<Item = Bytes> {
        let flipped = |bit: usize| {
            bytes
                .iter()
                .enumerate()
                .map(|(at, byte)| byte ^ u8::from(at == bit / 8) << (bit % 8))
                .collect()
        };
        (0..bytes.len() * 8).map(flipped).chain((0..bytes.len()).map(|len| bytes.slice(..len)))
    }

    #[test]
    fn the_bytes_stay_readable_for_later_releases() {
        let numbers = [1_u64, 2, 3, 4, 9, 1, 0, 6, 5, 7].map(u64::to_le_bytes).concat();
        assert_eq!(state().encode()[4..], [&[1, 0, 0, 0][..], &numbers, b"header"].concat());
        assert_eq!(encode_record(&entry())[4..], *b"\x07\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x03x");
        assert_eq!(State::decode(&state().encode()).ok(), Some(state()));
        assert_eq!(decode_record(7, &encode_record(&entry())).ok(), Some(entry()));
    }

    #[test]
    fn damage_is_found_wherever_it_is() {
        assert!(damaged(&state().encode()).all(|bytes| State::decode(&bytes).is_err()));
        assert!(damaged(&encode_record(&entry())).all(|bytes| decode_record(7, &bytes).is_err()));
        assert!(decode_record(8, &encode_record(&entry())).is_err(), "a record of another index");
        assert!(State::decode(&State { last: LogIndex(u64::MAX), ..state() }.encode()).is_err());
    }

    #[test]
    fn a_later_version_is_named() {
        let stop = State::decode(&sealed(vec![0, 0, 0, 0, 2, 0, 0, 0])).unwrap_err();
        assert_eq!(stop.cause, "the log store: found format version 2, expected at most 1");
    }
}
