//! Plans the changes that make a boot accept a refused folder, and tells what is lost by them.
//!
//! No data is invented. The planner sets files aside, gives a segment its original length back (in
//! zeros), or ends the log after its last intact frame. A dry run of the recovery checks each
//! change on the folder *as it would be afterwards*. The search ends when one is accepted or
//! nothing is left to try. So a plan is right because the recovery accepts it, not because the
//! planner understands damage. Damage that many files may share (unknown files, lost lengths) needs
//! no dry run per file, so the work grows only with the log.
//!
//! *Losses.* A plan loses nothing if it only removes segments that the remaining chain does not
//! need. If the log ends earlier than before, acknowledged entries and votes may be lost:
//! [`Plan::discards`].
//!
//! *Crashes.* [`Plan::changes`] have a safe order: after each change, the folder is either refused
//! or read like the final one. Files are set aside first, the newest first. Then segments are made
//! longer, and last zeros are written. After an interruption, a new plan is needed.
//!
//! Not here: copies of removed files, and the execution of a plan (the `squall` binary).

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::format::{RECORD_HEADER_BYTES, SegmentId, frame_bytes};
use super::names::Owner;
use super::recovery::{DryRun, Forecast};
use super::segments::zeros;
use super::{Identity, StoreError};
use crate::process::{DiskOp, DiskReply, FileName};
use crate::types::BootNumber;

/// A change to a folder before a recovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Move a file out of the log's folder.
    SetAside {
        /// The file.
        file: FileName,
    },
    /// Make a file longer, with zeros.
    Lengthen {
        /// The file.
        file: FileName,
        /// The new length in bytes.
        len: u64,
    },
    /// Write zeros from an offset to the end of the file.
    Zero {
        /// The file.
        file: FileName,
        /// Offset of the first zero.
        from: u64,
    },
}

impl Change {
    /// The file that changes.
    #[must_use]
    pub const fn file(&self) -> &FileName {
        match self {
            Self::SetAside { file } | Self::Lengthen { file, .. } | Self::Zero { file, .. } => file,
        }
    }

    /// The operations that make the change and sync it, in a file of `bytes` bytes. None for
    /// [`Self::SetAside`], because the caller chooses the new place.
    #[must_use]
    pub fn ops(&self, bytes: u64) -> Vec<DiskOp> {
        let sync = DiskOp::Sync { file: self.file().clone() };
        match self {
            Self::SetAside { .. } => Vec::new(),
            Self::Lengthen { file, len } => {
                vec![DiskOp::Allocate { file: file.clone(), len: *len }, sync]
            }
            Self::Zero { file, from } => {
                zeros(file, *from, bytes.saturating_sub(*from)).chain([sync]).collect()
            }
        }
    }
}

/// Changes against one error of a recovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remedy {
    /// The error that the recovery reports without them.
    pub against: StoreError,
    /// The changes.
    pub changes: Vec<Change>,
    /// True if acknowledged entries and votes may be lost by them.
    pub discards: bool,
}

/// Everything that makes a boot accept the folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The changes to make first. Empty if the folder is accepted as it is.
    pub remedies: Vec<Remedy>,
    /// The result of the recovery that follows.
    pub forecast: Forecast,
}

impl Plan {
    /// Returns whether the plan may lose acknowledged entries and votes.
    #[must_use]
    pub fn discards(&self) -> bool {
        self.remedies.iter().any(|remedy| remedy.discards)
    }

    /// All changes, in the order in which they must be made.
    #[must_use]
    pub fn changes(&self) -> Vec<Change> {
        let all = || self.remedies.iter().flat_map(|remedy| &remedy.changes);
        let goes: BTreeSet<_> = all()
            .filter(|change| matches!(change, Change::SetAside { .. }))
            .map(Change::file)
            .collect();

        // A file that is set aside needs no other change.
        let is_needed = |change: &&Change| {
            matches!(change, Change::SetAside { .. }) || !goes.contains(change.file())
        };
        let mut changes: Vec<_> = all().filter(is_needed).cloned().collect();
        changes.sort_by_key(|change| match change {
            Change::SetAside { file } => {
                (0, u64::MAX - SegmentId::parse(file).map_or(0, |segment| segment.unique))
            }
            Change::Lengthen { .. } => (1, 0),
            Change::Zero { .. } => (2, 0),
        });
        changes
    }
}

/// A set of remedies, and the folder that results from them.
#[derive(Clone, Debug, Default)]
struct Attempt {
    remedies: Vec<Remedy>,
    /// The combined effect of all changes on each file.
    effects: BTreeMap<FileName, FileChange>,
}

/// Attempts that wait. Among those that discard data, the newest keeps most of the log, because its
/// damage is furthest on.
#[derive(Clone, Debug, Default)]
struct Others {
    harmless: Vec<Attempt>,
    discarding: Vec<Attempt>,
}

impl Others {
    fn push(&mut self, attempt: Attempt) {
        let discards = attempt.remedies.iter().any(|remedy| remedy.discards);
        if discards { self.discarding.push(attempt) } else { self.harmless.push(attempt) }
    }

    fn pop(&mut self) -> Option<Attempt> {
        self.harmless.pop().or_else(|| self.discarding.pop())
    }
}

/// The combined effect of changes on one file.
#[derive(Clone, Copy, Debug, Default)]
struct FileChange {
    is_gone: bool,
    len: Option<u64>,
    zero_from: Option<u64>,
}

impl Attempt {
    fn add(&mut self, remedy: Remedy) {
        for change in &remedy.changes {
            let effect = self.effects.entry(change.file().clone()).or_default();
            match change {
                Change::SetAside { .. } => effect.is_gone = true,
                Change::Lengthen { len, .. } => effect.len = Some(*len),
                Change::Zero { from, .. } => {
                    effect.zero_from =
                        Some(effect.zero_from.map_or(*from, |earlier| earlier.min(*from)));
                }
            }
        }
        self.remedies.push(remedy);
    }
}

/// The search for a plan, one disk operation at a time; all of them only read.
#[derive(Clone, Debug)]
pub struct Planner {
    identity: Identity,
    /// The files of the folder as it is, with their lengths.
    files: Vec<(FileName, u64)>,
    attempt: Attempt,
    /// The attempts that wait. Those that lose nothing are tried first.
    others: Others,
    /// Number of dry runs that are still allowed. With this limit, a bug in the planner ends in a
    /// refusal and not in an endless search.
    attempts_left: usize,
    dry_run: DryRun,
    op: DiskOp,
    /// The error that a recovery reports for the folder as it is.
    first: Option<StoreError>,
}

/// The next step after an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// Another operation.
    Do(DiskOp),
    /// The changes that make a boot accept the folder; none if it is accepted already.
    Plan(Plan),
    /// No plan was found. The error is that of the folder as it is.
    Hopeless(StoreError),
}

impl Planner {
    /// Starts a search. Returns its first operation.
    #[must_use]
    pub fn start(identity: Identity) -> (Self, DiskOp) {
        let (dry_run, op) = DryRun::start(identity);
        let (attempt, others) = (Attempt::default(), Others::default());
        let planner = Self {
            identity,
            files: Vec::new(),
            attempt,
            others,
            attempts_left: 0,
            dry_run,
            op: op.clone(),
            first: None,
        };
        (planner, op)
    }

    /// Handles the result of the operation in flight.
    pub fn step(&mut self, reply: DiskReply) -> Next {
        let reply = match reply {
            DiskReply::Files(files) => {
                self.attempts_left = 8 + 4 * files.len();
                self.files = files;
                DiskReply::Files(self.files.clone())
            }
            DiskReply::Bytes(bytes) => DiskReply::Bytes(self.changed(bytes)),
            DiskReply::Done => DiskReply::Done,
        };

        let mut stepped = self.dry_run.step(reply);
        loop {
            let error = match stepped {
                Ok(Ok(op)) => {
                    self.op = op.clone();
                    return Next::Do(op);
                }
                Ok(Err(forecast)) => {
                    return Next::Plan(Plan { remedies: self.attempt.remedies.clone(), forecast });
                }
                Err(error) => error,
            };

            self.first.get_or_insert_with(|| error.clone());
            if let StoreError::Cut { file, expected, .. } = &error {
                // If another segment follows, that one shows whether a frame is missing.
                let discards = self.dry_run.is_at_newest();
                let changes = vec![Change::Lengthen { file: file.clone(), len: *expected }];
                self.attempt.add(Remedy { against: error.clone(), changes, discards });
                stepped = self.dry_run.continue_with_length(*expected);
                continue;
            }

            let is_repaired =
                matches!(error, StoreError::UnknownFile { .. }) && self.set_unknown_aside();
            if !is_repaired {
                self.consider(&error);
                let (Some(next), Some(left)) =
                    (self.others.pop(), self.attempts_left.checked_sub(1))
                else {
                    return Next::Hopeless(self.first.clone().unwrap_or(error));
                };
                (self.attempt, self.attempts_left) = (next, left);
            }
            self.dry_run = DryRun::start(self.identity).0;
            stepped = self.dry_run.step(DiskReply::Files(self.listing()));
        }
    }

    /// Sets all unknown files aside. The log needs none of them, whatever else is wrong. False if
    /// there are none: then a snapshot is all that is left.
    fn set_unknown_aside(&mut self) -> bool {
        let mut unknown = self.listing();
        unknown.retain(|(file, _)| matches!(Owner::of(file), Owner::Hidden | Owner::Unknown));
        let found = !unknown.is_empty();
        for (file, _) in unknown {
            let against = StoreError::UnknownFile { file: file.clone() };
            self.attempt.add(Remedy {
                against,
                changes: vec![Change::SetAside { file }],
                discards: false,
            });
        }
        found
    }

    /// The boot that wrote the last frame that was read.
    #[must_use]
    pub const fn last_boot(&self) -> BootNumber {
        self.dry_run.last_boot()
    }

    /// Adds every remedy against an error as a new attempt, on top of the current remedies.
    fn consider(&mut self, error: &StoreError) {
        for (changes, discards) in self.remedies(error).into_iter().rev() {
            if changes.is_empty() {
                continue;
            }
            let mut attempt = self.attempt.clone();
            attempt.add(Remedy { against: error.clone(), changes, discards });
            self.others.push(attempt);
        }
    }

    /// The possible remedies against an error, the best first: the changes, and whether they
    /// discard data.
    fn remedies(&self, error: &StoreError) -> Vec<(Vec<Change>, bool)> {
        match error {
            StoreError::StraySegment { file, behind, .. } => [file, behind]
                .map(|file| (vec![Change::SetAside { file: file.clone() }], false))
                .into(),
            // The original exists under its own name, so this file is a copy.
            StoreError::WrongName { file, found }
                if self.listing().iter().any(|(there, _)| there == found) =>
            {
                let copy = (vec![Change::SetAside { file: file.clone() }], false);
                vec![copy, self.without_head(file), self.without_tail(file)]
            }
            StoreError::Damaged { file, offset: 0, .. } | StoreError::WrongName { file, .. } => {
                vec![self.without_head(file), self.without_tail(file)]
            }
            StoreError::Damaged { file, offset, .. } => {
                let mut changes = self.of_chain(file, |unique, this| unique > this);
                changes.push(Change::Zero { file: file.clone(), from: *offset });
                vec![self.without_head(file), (changes, true)]
            }
            StoreError::MissingSegment { file, what: "is followed by", .. } => {
                let seal_bytes = frame_bytes(RECORD_HEADER_BYTES) as u64;
                let from = self.dry_run.offset().saturating_sub(seal_bytes);
                vec![(vec![Change::Zero { file: file.clone(), from }], true)]
            }
            StoreError::MissingSegment { file, .. } => vec![self.without_tail(file)],
            // `step` handles the first two itself. The others need a decision by a person, another
            // release, or a working disk.
            StoreError::UnknownFile { .. }
            | StoreError::Cut { .. }
            | StoreError::NewerVersion { .. }
            | StoreError::WrongCluster { .. }
            | StoreError::WrongNode { .. }
            | StoreError::NoLog { .. }
            | StoreError::Disk { .. }
            | StoreError::ShortRead { .. }
            | StoreError::UnexpectedReply { .. } => Vec::new(),
        }
    }

    /// Sets a segment and all before it aside. Perhaps they hold only purged entries. If not, the
    /// dry run refuses the folder.
    fn without_head(&self, file: &FileName) -> (Vec<Change>, bool) {
        (self.of_chain(file, |unique, this| unique <= this), false)
    }

    /// Sets a segment and all after it aside.
    fn without_tail(&self, file: &FileName) -> (Vec<Change>, bool) {
        (self.of_chain(file, |unique, this| unique >= this), true)
    }

    /// Sets all segments aside for which `stands` holds. Its arguments are their unique id and that
    /// of `file`.
    fn of_chain(&self, file: &FileName, stands: impl Fn(u64, u64) -> bool) -> Vec<Change> {
        let unique = |file: &FileName| SegmentId::parse(file).map(|segment| segment.unique);
        let Some(this) = unique(file) else { return Vec::new() };
        let listing = self.listing();
        let stands = |other: &FileName| unique(other).is_some_and(|unique| stands(unique, this));
        let there = listing.into_iter().map(|(other, _)| other).filter(stands);
        there.map(|file| Change::SetAside { file }).collect()
    }

    fn listing(&self) -> Vec<(FileName, u64)> {
        let listed = |(file, len): &(FileName, u64)| {
            let effect = self.attempt.effects.get(file).copied().unwrap_or_default();
            (!effect.is_gone).then(|| (file.clone(), effect.len.unwrap_or(*len)))
        };
        self.files.iter().filter_map(listed).collect()
    }

    /// The bytes that would be read if the changes were made.
    fn changed(&self, bytes: Bytes) -> Bytes {
        let DiskOp::Read { file, offset, len } = &self.op else { return bytes };
        let Some(effect) = self.attempt.effects.get(file) else { return bytes };
        let mut changed = bytes.to_vec();
        if effect.len.is_some() {
            changed.resize(usize::try_from(*len).unwrap_or(usize::MAX).max(changed.len()), 0);
        }
        if let Some(from) = effect.zero_from {
            let kept = usize::try_from(from.saturating_sub(*offset))
                .unwrap_or(usize::MAX)
                .min(changed.len());
            changed[kept..].fill(0);
        }
        changed.into()
    }
}
