//! The message by which a member shows who it is: its folder, its starts, its bootstrap, and how
//! far it has got.
//!
//! The content is private, so that later releases can add to it. A transport of one's own carries
//! the bytes of [`Greeting::encode`].
//! Not here: when members greet, and what they conclude (`node/identity`).

pub(crate) mod fields;

use std::fmt;

use bytes::Bytes;

use self::fields::{Reader, Writer};
use crate::membership::Configuration;
use crate::types::{BootNumber, LogId, LogIndex};

/// The starts that a folder remembers.
pub(crate) const STARTS_KEPT: usize = 16;

/// The handshake by which a member proves its identity: its folder, its starts and its cluster.
#[doc(alias = "Handshake")]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Greeting {
    pub(crate) purpose: Purpose,
    pub(crate) history: History,
    pub(crate) position: Position,
    pub(crate) bootstrap: Bootstrap,
    /// The last entry that the sender has applied, and the digest of its state there.
    pub(crate) applied: Option<(LogIndex, u64)>,
    /// The sender's conclusion from the last greeting of the receiver.
    pub(crate) opinion: Option<Opinion>,
}

/// The reason for a greeting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The sender wants a greeting in return.
    Asks,
    /// The sender has an update, and wants an answer only if the receiver objects.
    Tells,
    /// The sender answers a greeting.
    Answers,
}

/// A folder and its last starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct History {
    /// A random number, drawn at the first start in this folder.
    pub folder: u64,
    /// The batches of the log at that start, if the log is older than the number. An older release
    /// has begun it, or the number was lost.
    pub adopted_at: Option<u64>,
    /// The starts of the folder, in ascending order. The last one is the present start.
    pub starts: Vec<Start>,
}

/// One start of a folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Start {
    /// Ascends from start to start.
    pub number: u64,
    /// A random number that tells this start from a start of a copy. Each message bears it as its
    /// `Envelope::boot`.
    pub tag: BootNumber,
    /// The batches that the start found in the log.
    pub batches: u64,
}

/// The progress of a folder. Neither number ever falls, unless the disk loses data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Position {
    /// The durable batches since the log began.
    pub batches: u64,
    /// The last durable entry that the member knows to be committed.
    pub committed: LogId,
}

/// The members with which a node's cluster began, as far as the node knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Bootstrap {
    /// The node has no entry and has met no cluster. Its settings name these members.
    Proposed(Configuration),
    /// The cluster began with these members.
    Bootstrapped(Configuration),
    /// An older release bootstrapped the cluster. These are its present members, and the first ones
    /// by this node's settings.
    Unknown { members: Configuration, first: Configuration },
}

/// A member's conclusion about one start of another member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Opinion {
    /// The tag of that start.
    pub start: BootNumber,
    /// The reason why the start counts for nothing, if there is one.
    pub objection: Option<Objection>,
    /// The last committed entry that its folder is known to have had.
    pub committed: LogId,
    /// The entry at which the two state machines were found to differ; 0 if there is none.
    pub differs_at: LogIndex,
}

/// The reason why a node is not the member that it claims to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Objection {
    /// The member is known to have another folder. This one was emptied, or belongs to another
    /// machine.
    OtherFolder,
    /// The folder lacks a start or batches that the member is known to have had: it is a backup or
    /// a clone.
    OlderCopy,
    /// The member was renewed, and this is its folder from before.
    Renewed,
    /// The node began with other first members, so it belongs to another cluster with the same id.
    OtherFounding,
}

impl Objection {
    /// The order gives the numbers in files and messages.
    pub(crate) const ALL: [Self; 4] =
        [Self::OtherFolder, Self::OlderCopy, Self::Renewed, Self::OtherFounding];

    /// The number in files and messages; 0 for no objection.
    pub(crate) fn number(objection: Option<Self>) -> u64 {
        objection.map_or(0, |objection| objection as u64 + 1)
    }

    /// The reverse of [`Self::number`]. An objection of a later release counts as the first one.
    pub(crate) fn of_number(number: u64) -> Option<Self> {
        let at = usize::try_from(number.checked_sub(1)?).unwrap_or(usize::MAX);
        Some(Self::ALL.get(at).copied().unwrap_or(Self::OtherFolder))
    }
}

impl fmt::Display for Objection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::OtherFolder => "it has another folder than that member",
            Self::OlderCopy => "its folder is an older copy of that member's",
            Self::Renewed => "it has the folder from before its renewal",
            Self::OtherFounding => "it began with other first members",
        })
    }
}

impl History {
    /// The present start.
    pub fn present(&self) -> Start {
        *self.starts.last().expect("a history has a start, which its reader checks")
    }

    pub fn write(&self, to: &mut Writer) {
        to.number(self.folder).optional(self.adopted_at, |to, batches| _ = to.number(batches));
        to.list(&self.starts, |to, start| {
            _ = to.number(start.number).number(start.tag.0.into()).number(start.batches)
        });
    }

    pub fn read(from: &mut Reader) -> Option<Self> {
        let (folder, adopted_at) = (from.number()?, from.optional(Reader::number)?);
        let starts = from.list(|from| {
            Some(Start { number: from.number()?, tag: from.tag()?, batches: from.number()? })
        })?;
        (!starts.is_empty()).then_some(Self { folder, adopted_at, starts })
    }
}

impl Position {
    pub fn write(self, to: &mut Writer) {
        to.number(self.batches).id(self.committed);
    }

    pub fn read(from: &mut Reader) -> Option<Self> {
        Some(Self { batches: from.number()?, committed: from.id()? })
    }
}

impl Bootstrap {
    pub fn write(&self, to: &mut Writer) {
        match self {
            Self::Proposed(members) => to.number(0).members(members),
            Self::Bootstrapped(members) => to.number(1).members(members),
            Self::Unknown { members, first } => to.number(2).members(members).members(first),
        };
    }

    pub fn read(from: &mut Reader) -> Option<Self> {
        match (from.number()?, from.members()?) {
            (0, members) => Some(Self::Proposed(members)),
            (1, members) => Some(Self::Bootstrapped(members)),
            (2, members) => Some(Self::Unknown { members, first: from.members()? }),
            _ => None,
        }
    }
}

impl Greeting {
    /// The greeting as bytes. Later releases may add bytes at the end.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut to = Writer::default();
        to.number(self.purpose as u64);
        self.history.write(&mut to);
        self.position.write(&mut to);
        self.bootstrap.write(&mut to);
        to.optional(self.applied, |to, (index, digest)| _ = to.number(index.0).number(digest));
        to.optional(self.opinion, |to, Opinion { start, objection, committed, differs_at }| {
            to.number(start.0.into())
                .number(Objection::number(objection))
                .id(committed)
                .number(differs_at.0);
        });
        to.into_bytes().into()
    }

    /// Reads the bytes of [`Self::encode`]; `None` if they are no greeting.
    #[must_use]
    pub fn decode(bytes: Bytes) -> Option<Self> {
        let from = &mut Reader::of(bytes);
        let purposes = [Purpose::Asks, Purpose::Tells, Purpose::Answers];
        Some(Self {
            purpose: *purposes.get(usize::try_from(from.number()?).ok()?)?,
            history: History::read(from)?,
            position: Position::read(from)?,
            bootstrap: Bootstrap::read(from)?,
            applied: from.optional(|from| Some((LogIndex(from.number()?), from.number()?)))?,
            opinion: from.optional(|from| {
                let (start, objection) = (from.tag()?, Objection::of_number(from.number()?));
                Some(Opinion {
                    start,
                    objection,
                    committed: from.id()?,
                    differs_at: LogIndex(from.number()?),
                })
            })?,
        })
    }
}

/// A readable form for traces.
impl fmt::Display for Greeting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let purpose = match self.purpose {
            Purpose::Asks => "asks",
            Purpose::Tells => "tells",
            Purpose::Answers => "answers",
        };
        let (start, Position { batches, committed }) =
            (self.history.present().number, self.position);
        write!(f, "{purpose}: start {start}, {batches} batches, commit {committed}")?;
        match self.opinion.and_then(|opinion| opinion.objection) {
            Some(objection) => write!(f, "; refuses the receiver, because {objection}"),
            None => Ok(()),
        }
    }
}
