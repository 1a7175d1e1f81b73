//! Decides the version and the format that a member may write.
//!
//! The level rises when all members have told a higher one in one round, or when another member has
//! seen that. So a member that is down stops an upgrade, but not a cluster that has finished one.
//! The level falls again if a member goes back. A learner that has been silent for long does not
//! count: no quorum needs it, so it may halt when it returns.
//!
//! Not here: the floor that written commands and snapshots set ([`super::board`]).

use std::time::Duration;

use crate::checksum::crc32c;
use crate::server::handle::encoding::Format;
use crate::status::{Kind, Status};
use crate::types::NodeId;

/// The demands of a command or a snapshot on its reader, or the most that a reader can meet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::server::handle) struct Level {
    pub version: u32,
    pub format: Format,
}

impl Level {
    /// Every member can read this one.
    pub const FIRST: Self = Self::new(1, false);

    /// The length of a level on the disk.
    pub const BYTES: u64 = 9;

    pub const fn new(version: u32, has_second_format: bool) -> Self {
        Self { version, format: if has_second_format { Format::Second } else { Format::First } }
    }

    pub fn covers(self, other: Self) -> bool {
        self.max(other) == self
    }

    pub fn max(self, other: Self) -> Self {
        Self { version: self.version.max(other.version), format: self.format.max(other.format) }
    }

    pub fn min(self, other: Self) -> Self {
        Self { version: self.version.min(other.version), format: self.format.min(other.format) }
    }

    /// The version, the format, and the CRC-32C of both.
    pub fn encode(self) -> Vec<u8> {
        let fields =
            [&self.version.to_le_bytes()[..], &[(self.format == Format::Second).into()]].concat();
        [&fields[..], &crc32c(&fields).to_le_bytes()].concat()
    }

    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (version, rest) = bytes.split_first_chunk()?;
        Some(Self::new(u32::from_le_bytes(*version), *rest.first()? == 1))
            .filter(|level| level.encode() == bytes)
    }
}

/// The facts about another member after a round.
#[derive(Clone, Copy, Debug)]
pub(super) struct Told {
    pub id: NodeId,
    /// The level that it could read when it answered last.
    pub reads: Option<Level>,
    /// The level that it writes; `None` if it has not answered in this round.
    pub writes: Option<Level>,
}

/// The level after a round. `has_all` is true if the leader knows no members beside these.
pub(super) fn agree(before: Level, own: Level, others: &[Told], has_all: bool) -> Level {
    let readable = others.iter().filter_map(|other| other.reads).fold(own, Level::min);
    if has_all && others.iter().all(|other| other.writes.is_some()) {
        return readable;
    }
    others.iter().filter_map(|other| other.writes).fold(before, Level::max).min(readable)
}

/// The learners that a leader has not heard for this long, and that have not answered as running in
/// this round.
pub(super) fn lost_learners(
    leader: &Status,
    heard: &[Status],
    long_silence: Duration,
) -> Vec<NodeId> {
    let runs = |id: &NodeId| heard.iter().any(|status| status.id == *id && status.halted.is_none());
    let silent = leader
        .members
        .iter()
        .filter(|member| member.kind == Kind::Learner && member.last_contact >= Some(long_silence));
    silent.map(|member| member.id).filter(|id| !runs(id)).collect()
}

/// Names the members that keep a level from being written, if there are any. `at` is the address of
/// this member.
pub(super) fn obstacles(wanted: Level, others: &[Told], at: &str) -> Option<String> {
    let obstacle = |&Told { id, reads, writes }: &Told| match reads.filter(|_| writes.is_some()) {
        None => Some(format!(
            "node {id} does not tell its version (start it, or if it is lost for ever, run \
             `squallctl remove {id} --at {at}`)"
        )),
        Some(reads) if reads.version < wanted.version => {
            Some(format!("node {id} runs version {}", reads.version))
        }
        Some(reads) => {
            (!reads.covers(wanted)).then(|| format!("node {id} runs an older release of Squall"))
        }
    };
    others.iter().filter_map(obstacle).reduce(|all, next| format!("{all}, {next}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: Level = Level::new(1, true);
    const TWO: Level = Level::new(2, true);

    fn answers(reads: Level, writes: Level) -> Told {
        Told { id: NodeId(2), reads: Some(reads), writes: Some(writes) }
    }

    fn silent(reads: Option<Level>) -> Told {
        Told { id: NodeId(3), reads, writes: None }
    }

    #[test]
    fn the_level_rises_only_on_the_word_of_all_members() {
        assert_eq!(agree(ONE, TWO, &[answers(TWO, ONE)], true), TWO);
        assert_eq!(
            agree(ONE, TWO, &[answers(TWO, ONE)], false),
            ONE,
            "the leader may know more members"
        );
        assert_eq!(
            agree(ONE, TWO, &[answers(TWO, ONE), silent(Some(TWO))], true),
            ONE,
            "it may be going back"
        );
        assert_eq!(
            agree(ONE, TWO, &[answers(TWO, TWO), silent(None)], false),
            TWO,
            "the other one has heard them all"
        );
        assert_eq!(agree(TWO, TWO, &[silent(None)], true), TWO);
    }

    #[test]
    fn an_older_member_lowers_the_level() {
        assert_eq!(agree(TWO, TWO, &[answers(TWO, TWO), silent(Some(ONE))], true), ONE);
        let older = [answers(Level::new(3, false), Level::FIRST)];
        assert_eq!(agree(TWO, TWO, &older, true), Level::new(2, false));
        assert_eq!(
            obstacles(TWO, &older, "a:1").as_deref(),
            Some("node 2 runs an older release of Squall")
        );
    }

    #[test]
    fn a_torn_level_is_none() {
        let bytes = TWO.encode();
        assert_eq!(
            (bytes.len() as u64, &bytes[..5], Level::decode(&bytes)),
            (Level::BYTES, &[2, 0, 0, 0, 1][..], Some(TWO))
        );
        assert_eq!(Level::decode(&[&bytes[..5], &ONE.encode()[5..]].concat()), None);
    }
}
