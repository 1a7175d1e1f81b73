//! The content of the identity files: the history of this folder, its bootstrap, and its memory of
//! the other members.
//!
//! ```text
//!  0  8  magic "SQUALLID"
//!  8  4  checksum (CRC-32C) of the fields
//! 12  4  bytes of the fields
//! 16     the fields, in the order of `Record::encode`, and zeros
//! ```
//!
//! A later release may add fields at the end. Not here: the two files ([`super::files`]).

use bytes::Bytes;

use crate::checksum::crc32c;
use crate::config::Config;
use crate::digest::Digest;
use crate::entry::Payload;
use crate::greeting::fields::{Reader, Writer};
use crate::greeting::{Bootstrap, History, Objection, Position, STARTS_KEPT, Start};
use crate::hash_encoding::Sink as _;
use crate::log_view::{LogView, View};
use crate::membership::Configuration;
use crate::process::Boot;
use crate::store::Identity as Owner;
use crate::types::{BootNumber, ClusterId, Incarnation, LogId, LogIndex, NodeId, Peer};

const MAGIC: &[u8; 8] = b"SQUALLID";

/// A file's length is a multiple of this, so that it seldom grows. A full disk can then still be
/// written.
const ROUNDED_BYTES: usize = 1_024;

/// The bit that is set in each tag. Older releases put the number of their boot in its place, which
/// never gets so high.
const TAGGED: u32 = 1 << 31;

/// Returns whether the `boot` of an envelope is the tag of a start. Its sender then greets.
pub(super) const fn is_tag(boot: BootNumber) -> bool {
    boot.0 & TAGGED != 0
}

/// All that a folder knows about identities.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Record {
    /// Counts the writes, so that the newer file can be told.
    pub generation: u64,
    pub owner: Owner,
    pub history: History,
    /// The batches of the log at the last write.
    pub batches: u64,
    /// The members by which the node acts until its log names others.
    pub first: Configuration,
    pub bootstrap: Bootstrap,
    /// The reason why another member has refused this folder. It is never cleared.
    pub refused: Option<Objection>,
    pub known: Vec<Known>,
}

/// The memory of another member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Known {
    pub node: NodeId,
    /// The latest incarnation in which it is known to have had this folder.
    pub incarnation: Incarnation,
    /// The first incarnation for which this folder may answer. Earlier ones had another folder.
    pub since: Incarnation,
    pub folder: u64,
    pub start: Start,
    pub position: Position,
    /// True if the member was renewed, so that this folder may not become its next incarnation.
    pub is_renewed: bool,
}

/// The state of the identity files at a start.
#[derive(Clone, Debug, Default)]
pub(super) struct OnDisk {
    /// The newest whole record.
    pub record: Option<Record>,
    /// True if a file is damaged. It may have been the newer one.
    pub is_damaged: bool,
}

impl Record {
    /// The record of a start: the one that was found with one more start, or a new one.
    pub fn of_start(
        found: OnDisk,
        config: &Config,
        boot: Boot,
        log: &LogView,
        batches: u64,
    ) -> Self {
        let owner = Owner { cluster: config.cluster, me: config.me };
        let generation = found.record.as_ref().map_or(0, |record| record.generation);
        let is_empty = log.last().index == LogIndex(0);

        // The files may have outlived their log. The new log is then another folder.
        let is_of_this_log =
            |record: &Record| record.owner == owner && (batches > 0 || record.batches <= 1);
        let mut random = Digest::new(boot.entropy);
        random.pair(boot.now.0, boot.number.0.into());

        let mut record = found.record.filter(is_of_this_log).unwrap_or_else(|| {
            let adopted_at = (batches > 0 || found.is_damaged).then_some(batches);
            let (history, first) = (
                History { folder: random.value(), adopted_at, starts: Vec::new() },
                config.membership.clone(),
            );
            // Settings may have been edited since the members changed, so only those of an
            // unchanged cluster show how it was bootstrapped.
            let changes = |(_, payload): (_, View<&Payload>)| {
                matches!(payload, View::Ready(Payload::Configuration(_)))
            };
            let has_changed =
                log.head().index > LogIndex(0) || log.has_lost_members() || log.iter().any(changes);
            let bootstrap = if has_changed {
                Bootstrap::Unknown { members: first.clone(), first: first.clone() }
            } else {
                Bootstrap::Proposed(first.clone())
            };
            Self {
                generation,
                owner,
                history,
                batches,
                first,
                bootstrap,
                refused: None,
                known: Vec::new(),
            }
        });

        if matches!(record.bootstrap, Bootstrap::Proposed(_)) {
            if is_empty {
                record.first = config.membership.clone();
            }
            record.bootstrap = match (is_empty, record.first.contains(config.me.node)) {
                (true, _) => Bootstrap::Proposed(record.first.clone()),
                (false, true) => Bootstrap::Bootstrapped(record.first.clone()),
                (false, false) => Bootstrap::Unknown {
                    members: record.first.clone(),
                    first: record.first.clone(),
                },
            };
        }
        mutant!(config, FirstMembersFromSettings, record.first = config.membership.clone());
        let starts = &mut record.history.starts;
        let mut number = starts.last().map_or(1, |start| start.number.saturating_add(1));
        if found.is_damaged && !starts.is_empty() {
            // The damaged file may have known of later starts. Without a history, the others judge
            // by the batches alone.
            starts.clear();
            number = number.saturating_add(STARTS_KEPT as u64);
        }

        random.u64(number);
        let [a, b, c, d, ..] = random.value().to_le_bytes();
        starts.push(Start {
            number,
            tag: BootNumber(u32::from_le_bytes([a, b, c, d]) | TAGGED),
            batches,
        });
        starts.drain(..starts.len().saturating_sub(STARTS_KEPT));
        record.batches = batches;
        record
    }

    /// The memory of a member.
    pub fn known(&self, node: NodeId) -> Option<&Known> {
        self.known.iter().find(|known| known.node == node)
    }

    /// Replaces the memory of a member. Returns whether it has changed.
    pub fn remember(&mut self, new: Known) -> bool {
        match self.known.iter_mut().find(|known| known.node == new.node) {
            Some(known) => std::mem::replace(known, new) != new,
            None => {
                self.known.push(new);
                true
            }
        }
    }

    pub fn encode(&self) -> Bytes {
        let mut to = Writer::default();
        let Owner { cluster, me } = self.owner;
        to.number(self.generation)
            .number(cluster.0)
            .number(me.node.0)
            .number(me.incarnation.0.into());
        self.history.write(&mut to);
        to.number(self.batches).members(&self.first);
        self.bootstrap.write(&mut to);
        to.number(Objection::number(self.refused));
        to.list(
            &self.known,
            |to, Known { node, incarnation, since, folder, start, position, is_renewed }| {
                to.number(node.0)
                    .number(incarnation.0.into())
                    .number(since.0.into())
                    .number(*folder);
                position.write(
                    to.number(start.number).number(start.tag.0.into()).number(start.batches),
                );
                to.number((*is_renewed).into());
            },
        );

        let fields = to.into_bytes();
        let len = u32::try_from(fields.len()).expect("a cluster has far fewer members");
        let mut bytes =
            [&MAGIC[..], &crc32c(&fields).to_le_bytes(), &len.to_le_bytes(), &fields].concat();
        bytes.resize(bytes.len().next_multiple_of(ROUNDED_BYTES), 0);
        bytes.into()
    }

    /// Reads a file; `None` if it is damaged.
    pub fn decode(file: &Bytes) -> Option<Self> {
        let (checksum, rest) = file.strip_prefix(MAGIC)?.split_first_chunk()?;
        let (len, rest) = rest.split_first_chunk()?;
        let fields = rest.get(..u32::from_le_bytes(*len) as usize)?;
        if crc32c(fields) != u32::from_le_bytes(*checksum) {
            return None;
        }

        let from = &mut Reader::of(file.slice_ref(fields));
        let (generation, cluster) = (from.number()?, ClusterId(from.number()?));
        Some(Self {
            generation,
            owner: Owner {
                cluster,
                me: Peer { node: NodeId(from.number()?), incarnation: from.incarnation()? },
            },
            history: History::read(from)?,
            batches: from.number()?,
            first: from.members()?,
            bootstrap: Bootstrap::read(from)?,
            refused: Objection::of_number(from.number()?),
            known: from.list(|from| {
                Some(Known {
                    node: NodeId(from.number()?),
                    incarnation: from.incarnation()?,
                    since: from.incarnation()?,
                    folder: from.number()?,
                    start: Start {
                        number: from.number()?,
                        tag: from.tag()?,
                        batches: from.number()?,
                    },
                    position: Position::read(from)?,
                    is_renewed: from.number()? != 0,
                })
            })?,
        })
    }
}

/// The position of a member's present incarnation by the identity files of another one: the batches
/// of its log, and its last committed entry. A simulator tells by it which losses that one can
/// notice.
#[doc(hidden)]
#[must_use]
pub fn remembered(files: &[Bytes], member: Peer) -> Option<(u64, LogId)> {
    let record = files.iter().filter_map(Record::decode).max_by_key(|record| record.generation)?;
    let known = record
        .known(member.node)
        .filter(|known| known.incarnation >= member.incarnation && !known.is_renewed)?;
    Some((known.position.batches, known.position.committed))
}
