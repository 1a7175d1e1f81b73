//! Reads a log's folder: first each segment frame by frame, then the whole log as a boot would.
//! Changes nothing, and holds no more than one frame at a time.
//!
//! The types here are the objects of `--json`, which `raft/docs/wal.md` documents. Fields are never
//! renamed.

use std::io;

use bytes::Bytes;
use serde::Serialize;
use squall_raft::entry::Entry;
use squall_raft::process::{DiskOp, DiskReply, FileName};
use squall_raft::server::files::{Disk, Place, ReadOnly};
use squall_raft::store::format::{FileHeader, HeaderFault, RecordHeader, SegmentId};
use squall_raft::store::inspect::{Found, Place as Piece, Walk};
use squall_raft::store::names::Owner;
use squall_raft::store::reader::{Frame, Record, Run};
use squall_raft::store::recovery::{DryRun, Forecast};
use squall_raft::store::revival::read_snapshot;
use squall_raft::store::snapshot::SnapshotFault;
use squall_raft::store::{Identity, StoreError};
use squall_raft::types::{LogId, NodeId};

use super::records::Records;
use super::{around, messages, text};
use crate::Refused;

/// The number of further attempts to read a log that a running server changes.
const AGAIN: usize = 3;

/// Everything about a log.
#[derive(Debug, Serialize)]
pub(super) struct Survey {
    /// The folder with the log's files.
    pub log: String,
    /// True if a server used the folder before or after it was read. Then the fields may show
    /// different moments.
    pub running: bool,
    /// The server's folder around it; `None` for a copy of a log, which no server can use.
    pub folder: Option<FolderJson>,
    /// The identity in the newest intact header.
    pub identity: Option<IdentityJson>,
    /// The segments, oldest first.
    pub segments: Vec<SegmentJson>,
    /// Files that are not segments.
    pub others: Vec<OtherJson>,
    pub totals: TotalsJson,
    pub boot: BootJson,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit_log: Option<Records>,
    /// The greatest boot number that the log shows, including the part after damage.
    #[serde(skip)]
    pub greatest_boot: u32,
}

/// The server's folder around a log.
#[derive(Debug, Serialize)]
pub(super) struct FolderJson {
    pub path: String,
    /// The number of the last boot, if it can be read.
    pub last_boot: Option<u32>,
    /// The greatest boot number that the log shows.
    pub greatest_boot: u32,
    /// Problems that a start would meet before it reads the log, and problems that would harm the
    /// log later.
    pub faults: Vec<String>,
}

impl Survey {
    /// Returns whether a boot accepts the log and no entry or record is damaged.
    pub fn is_fine(&self) -> bool {
        matches!(&self.boot, BootJson::Accepts(accepts) if accepts.damaged.is_empty())
            && self.commit_log.iter().all(|records| records.damage.is_empty())
    }
}

#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct IdentityJson {
    pub cluster: u64,
    pub node: u64,
    pub incarnation: u32,
}

#[derive(Debug, Default, Serialize)]
pub(super) struct SegmentJson {
    pub file: String,
    /// The unique id of this segment, as in names of files.
    pub unique: String,
    /// The unique id of the segment before this one, by this segment's header.
    pub previous: Option<String>,
    /// The unique id of the segment that the seal names.
    pub sealed_by: Option<String>,
    /// Index of the first entry that the segment could hold.
    pub base: u64,
    /// The length of the file.
    pub bytes: u64,
    /// The length that was reserved for the file when it was made; 0 if none was.
    pub reserved_bytes: Option<u64>,
    pub frames: u64,
    pub records: u64,
    pub entries: u64,
    pub payload_bytes: u64,
    /// Payloads that do not match their checksums.
    pub damaged: u64,
    /// Frames with such payloads that were not written to their ends. They are torn writes if
    /// nothing follows.
    pub unwritten_frames: u64,
    /// Offset after the last frame.
    pub end: u64,
    /// Pieces that are neither frames nor all zeros.
    pub pieces: Vec<PieceJson>,
    /// The reason why the segment has no header, or could not be read to its end.
    pub error: Option<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct PieceJson {
    pub offset: u64,
    pub end: u64,
    pub fault: String,
    /// True if the frame that begins there was written to its end. Then a power loss is not the
    /// cause.
    pub written: bool,
    /// True if an intact frame follows.
    pub followed: bool,
}

#[derive(Debug, Serialize)]
pub(super) struct OtherJson {
    pub file: String,
    pub bytes: u64,
    /// `unfinished` for a segment that was never complete, `reserve` for room that is set aside,
    /// `foreign` for one that a boot ignores beside segments, `snapshot`, `damaged_snapshot`, or
    /// `unknown`.
    pub what: &'static str,
}

#[derive(Debug, Default, Serialize)]
pub(super) struct TotalsJson {
    pub bytes: u64,
    pub frames: u64,
    pub records: u64,
    pub entries: u64,
    pub payload_bytes: u64,
    pub damaged: u64,
    pub pieces: u64,
}

/// The outcome of a boot.
#[derive(Debug, Serialize)]
#[serde(tag = "outcome", rename_all = "snake_case")]
pub(super) enum BootJson {
    Accepts(Box<AcceptsJson>),
    Refuses {
        reason: &'static str,
        file: Option<String>,
        error: String,
        /// The outcome of a boot if the folder were repaired. Only present if the folder is refused
        /// before the log is read.
        #[serde(skip_serializing_if = "Option::is_none")]
        then: Option<Box<BootJson>>,
    },
}

#[derive(Debug, Serialize)]
pub(super) struct AcceptsJson {
    pub term: u64,
    pub vote: Option<u64>,
    pub purged: IdJson,
    pub entries: u64,
    pub last: u64,
    pub damaged: Vec<IdJson>,
    pub frames: u64,
    pub segments: Vec<String>,
    pub torn_bytes: u64,
    /// True if no whole snapshot has the purged entries, so that a leader must send one.
    pub lacks_snapshot: bool,
    /// The changes that the boot would make, in words and in order. Syncs alone are not listed.
    pub does: Vec<String>,
}

#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct IdJson {
    pub index: u64,
    pub term: u64,
}

impl From<LogId> for IdJson {
    fn from(id: LogId) -> Self {
        Self { index: id.index.0, term: id.term.0 }
    }
}

/// A line of `--records --json`.
#[derive(Debug, Serialize)]
pub(super) struct FrameJson<'a> {
    pub file: &'a str,
    pub offset: u64,
    pub bytes: u64,
    pub frame: u64,
    pub boot: u32,
    pub seq: u64,
    pub records: Vec<RecordJson>,
}

#[derive(Debug, Serialize)]
pub(super) struct RecordJson {
    pub kind: &'static str,
    /// An index. For a hard state it is the vote, and a seal has none.
    pub index: Option<u64>,
    pub term: Option<u64>,
    pub payload_bytes: u32,
    pub intact: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

impl<'a> FrameJson<'a> {
    pub fn new(file: &'a str, frame: &Frame) -> Self {
        let records = frame
            .records
            .iter()
            .zip(&frame.headers)
            .map(|(record, header)| RecordJson::new(record, header))
            .collect();
        let (boot, seq) = (frame.header.io.boot.0, frame.header.io.seq);
        Self {
            file,
            offset: frame.offset,
            bytes: frame.len,
            frame: frame.header.sequence,
            boot,
            seq,
            records,
        }
    }
}

impl RecordJson {
    fn new(record: &Record, header: &RecordHeader) -> Self {
        let plain = |kind, index, term| Self {
            kind,
            index,
            term,
            payload_bytes: header.payload_bytes,
            intact: true,
            next: None,
        };

        match record {
            Record::HardState(state) => {
                plain("hard_state", state.vote.map(|vote| vote.0), Some(state.term.0))
            }
            Record::Truncate { last } => plain("truncate", Some(last.0), None),
            Record::Purge { through } => {
                plain("purge", Some(through.index.0), Some(through.term.0))
            }
            Record::Sealed { next } => {
                Self { next: Some(unique(*next)), ..plain("sealed", None, None) }
            }
            Record::Entry(Entry { id, .. })
            | Record::Intact(Run { first: id, .. })
            | Record::Damaged(id) => {
                let intact = !matches!(record, Record::Damaged(_));
                Self { intact, ..plain(header.kind_name(), Some(id.index.0), Some(id.term.0)) }
            }
        }
    }
}

/// A unique id, as in names of files.
pub(super) fn unique(number: u64) -> String {
    format!("{number:016x}")
}

/// Reads the whole folder, and passes every frame to `told`.
pub(super) fn survey(
    place: &Place,
    mut told: impl FnMut(&str, &Frame) -> io::Result<()>,
) -> Result<Survey, Refused> {
    let mut disk = place.read_only();
    let was_running = place.is_locked()?;
    let (mut segments, mut others, mut identity, mut greatest_boot) =
        (Vec::new(), Vec::new(), None, 0);
    let mut whole = Vec::new();
    let mut files = list(&mut disk)?;
    files.sort_by_key(|(file, _)| SegmentId::parse(file).map(|segment| segment.unique));

    for (file, bytes) in files {
        greatest_boot = greatest_boot.max(around::boot_of(&file));
        let Some(id) = SegmentId::parse(&file) else {
            let what = match Owner::of(&file) {
                Owner::Unfinished(_) | Owner::UnfinishedSnapshot(_) | Owner::PartOfSnapshot(_) => {
                    "unfinished"
                }
                Owner::Snapshot(last) | Owner::SnapshotAside(last) => {
                    let is_whole = is_whole_snapshot(&mut disk, last);
                    whole.extend(is_whole.then_some(last));
                    if is_whole { "snapshot" } else { "damaged_snapshot" }
                }
                Owner::Reserve => "reserve",
                Owner::Identity => "identity",
                Owner::Foreign | Owner::Hidden => "foreign",
                _ => "unknown",
            };
            others.push(OtherJson { file: file.to_string(), bytes, what });
            continue;
        };

        let mut segment = SegmentJson {
            file: file.to_string(),
            unique: unique(id.unique),
            base: id.base.0,
            bytes,
            ..Default::default()
        };

        let mut told = |file: &str, frame: &Frame| {
            greatest_boot = greatest_boot.max(boot_in(frame));
            told(file, frame)
        };
        if let Some(header) = segment.walk(&mut disk, &file, &mut told)? {
            greatest_boot = greatest_boot
                .max(around::boot_of_unique(header.segment.unique.max(header.previous)));
            identity = identity.max(Some((
                id.unique,
                header.identity.cluster.0,
                header.identity.me.node.0,
                header.identity.me.incarnation.0,
            )));
        }
        segments.push(segment);
    }

    let identity =
        identity.map(|(_, cluster, node, incarnation)| IdentityJson { cluster, node, incarnation });
    let commit_log = Records::of(place);
    let checkpoint = commit_log.as_ref().and_then(Records::header);
    whole.extend(
        checkpoint
            .filter(|it| identity.is_some_and(|own| own.cluster == it.cluster.0))
            .map(|it| it.last),
    );

    let running = place.is_locked()? || was_running;
    let mut found = boot(&mut disk, identity, &whole);
    for _ in 0..AGAIN {
        // A file may have been made or removed between the listing and the reading.
        if running && matches!(found, BootJson::Refuses { .. }) {
            found = boot(&mut disk, identity, &whole);
        }
    }

    let totals = TotalsJson::of(&segments);
    let (folder, boot) = with_folder(place, greatest_boot, found);
    Ok(Survey {
        log: place.log.display().to_string(),
        running,
        folder,
        identity,
        segments,
        others,
        totals,
        boot,
        commit_log,
        greatest_boot,
    })
}

/// Returns whether all records of a snapshot are intact, and the last one is there.
fn is_whole_snapshot(disk: &mut ReadOnly, last: LogId) -> bool {
    read_snapshot(last, &mut |op| disk.execute(op), |_| Ok::<(), SnapshotFault>(())).is_ok()
}

/// The greatest boot number that a frame shows.
fn boot_in(frame: &Frame) -> u32 {
    let named = frame.records.iter().map(|record| match record {
        Record::Sealed { next } => around::boot_of_unique(*next),
        _ => 0,
    });
    named.max().unwrap_or(0).max(frame.header.io.boot.0)
}

/// Describes the server's folder, and the outcome of a boot with it. A boot checks the folder
/// before the log.
fn with_folder(place: &Place, greatest_boot: u32, log: BootJson) -> (Option<FolderJson>, BootJson) {
    let Some(server) = &place.server else { return (None, log) };
    let faults = around::folder_repairs(place, greatest_boot)
        .into_iter()
        .map(|folder_repair| folder_repair.against)
        .collect();
    let last_boot = place.last_boot().ok().flatten().map(|last| last.0);
    let folder =
        FolderJson { path: server.display().to_string(), last_boot, greatest_boot, faults };
    let Some(first) = place.obstacles().into_iter().next() else { return (Some(folder), log) };

    let file = around::path_of(&first).file_name().map(|name| name.to_string_lossy().into_owned());
    let error = messages::at(around::path_of(&first), &first.to_string());
    (
        Some(folder),
        BootJson::Refuses {
            reason: around::reason(&first),
            file,
            error,
            then: Some(Box::new(log)),
        },
    )
}

/// Lists the files in the folder, with their lengths.
pub(super) fn list(disk: &mut ReadOnly) -> Result<Vec<(FileName, u64)>, Refused> {
    match disk.execute(&DiskOp::List) {
        Ok(DiskReply::Files(files)) => Ok(files),
        _ => Err(Refused(failure(disk))),
    }
}

fn failure(disk: &ReadOnly) -> String {
    disk.last_failure().map_or_else(
        || "the disk gave the reply of another operation".to_owned(),
        ToString::to_string,
    )
}

impl TotalsJson {
    fn of(segments: &[SegmentJson]) -> Self {
        let sum = |pick: fn(&SegmentJson) -> u64| segments.iter().map(pick).sum();
        Self {
            bytes: sum(|one| one.bytes),
            frames: sum(|one| one.frames),
            records: sum(|one| one.records),
            entries: sum(|one| one.entries),
            payload_bytes: sum(|one| one.payload_bytes),
            damaged: sum(|one| one.damaged),
            pieces: sum(|one| one.pieces.len() as u64),
        }
    }
}

impl SegmentJson {
    /// Reads the segment. Returns its header, if it has an intact one.
    fn walk(
        &mut self,
        disk: &mut ReadOnly,
        file: &FileName,
        told: &mut impl FnMut(&str, &Frame) -> io::Result<()>,
    ) -> io::Result<Option<FileHeader>> {
        let (mut walk, mut header, mut said) = (Walk::of(self.bytes), None, Ok(()));
        while let Some((offset, len)) = walk.wants() {
            // An entry without bytes may be something else than a file, and must not be opened.
            let read = DiskOp::Read { file: file.clone(), offset, len };
            let bytes = match (len > 0).then(|| disk.execute(&read)) {
                None => Bytes::new(),
                Some(Ok(DiskReply::Bytes(bytes))) => bytes,
                Some(_) => {
                    self.error = Some(failure(disk));
                    break;
                }
            };

            walk.take(&bytes, |found| match found {
                Found::Header(found) => header = Some(self.header(found)),
                Found::NoHeader(fault) => self.error = Some(no_header(fault)),
                Found::Bytes(piece) => self.pieces.push(PieceJson::from(piece)),
                Found::Frame(frame) => {
                    self.count(&frame);
                    if said.is_ok() {
                        said = told(&self.file, &frame);
                    }
                }
            });
        }
        said.map(|()| header)
    }

    fn header(&mut self, header: FileHeader) -> FileHeader {
        self.previous = (header.previous != 0).then(|| unique(header.previous));
        self.reserved_bytes = Some(header.file_bytes);
        self.end = squall_raft::store::format::SECTOR_BYTES as u64;
        header
    }

    fn count(&mut self, frame: &Frame) {
        self.frames += 1;
        self.records += frame.records.len() as u64;
        self.payload_bytes += frame.header.payload_bytes;
        self.damaged += u64::from(frame.damaged);
        self.unwritten_frames += u64::from(frame.damaged > 0 && !frame.written);
        self.end = frame.offset + frame.len;
        for record in &frame.records {
            match record {
                Record::Entry(_) | Record::Damaged(_) => self.entries += 1,
                Record::Intact(run) => self.entries += run.commands.len() as u64,
                Record::Sealed { next } => self.sealed_by = Some(unique(*next)),
                _ => {}
            }
        }
    }
}

fn no_header(fault: HeaderFault) -> String {
    match fault {
        HeaderFault::Damaged => "the file header does not match its checksum".to_owned(),
        HeaderFault::Newer(version) => {
            format!("found format version {version}, which a later release has written")
        }
    }
}

impl From<Piece> for PieceJson {
    fn from(piece: Piece) -> Self {
        let Piece { offset, end, fault, written, followed } = piece;
        Self { offset, end, fault: fault.to_string(), written, followed }
    }
}

/// The identity to read the log with, as a boot does.
pub(super) fn identity(found: Option<IdentityJson>) -> Identity {
    use squall_raft::types::{ClusterId, Incarnation, NodeId, Peer};
    let Some(IdentityJson { cluster, node, incarnation }) = found else {
        return Identity::default();
    };
    Identity {
        cluster: ClusterId(cluster),
        me: Peer { node: NodeId(node), incarnation: Incarnation(incarnation) },
    }
}

/// Predicts the outcome of a boot. The identity was read from the log itself, so the boot refuses a
/// log for its identity only if segments of several logs are mixed.
fn boot(disk: &mut ReadOnly, found: Option<IdentityJson>, whole: &[LogId]) -> BootJson {
    let (mut dry_run, mut op) = DryRun::start(identity(found));
    loop {
        let reply = match disk.execute(&op) {
            Ok(reply) => reply,
            Err(_) => {
                let reason = "a disk operation failed";
                return BootJson::Refuses { reason, file: None, error: failure(disk), then: None };
            }
        };
        match dry_run.step(reply) {
            Ok(Ok(next)) => op = next,
            Ok(Err(forecast)) => return BootJson::foretold(&forecast, &dry_run, found, whole),
            Err(error) => return BootJson::refuses(&error, found.is_some()),
        }
    }
}

/// The reason why a boot refuses an intact log.
pub(super) const NO_SNAPSHOT: &str = "no whole snapshot";

impl BootJson {
    /// A log whose head was purged is accepted only beside a whole snapshot that reaches it, or if
    /// a leader can send one.
    fn foretold(
        forecast: &Forecast,
        dry_run: &DryRun,
        found: Option<IdentityJson>,
        whole: &[LogId],
    ) -> Self {
        let (purged, last) = (forecast.purged.index, forecast.last);
        let lacks_snapshot =
            purged.0 > 0 && !whole.iter().any(|snapshot| (purged..=last).contains(&snapshot.index));
        let lost = forecast.published.as_ref().zip(found);
        let has_others = lost.is_some_and(|(lost, me)| {
            lost.has_others(NodeId(me.node)) || dry_run.changes_members_behind(lost.last.index)
        });
        if lacks_snapshot && !has_others {
            let error = format!(
                "found no whole snapshot from {purged} to {last}, expected one because the log \
                 begins after {purged}"
            );
            return Self::Refuses { reason: NO_SNAPSHOT, file: None, error, then: None };
        }
        Self::Accepts(Box::new(AcceptsJson { lacks_snapshot, ..AcceptsJson::from(forecast) }))
    }

    fn refuses(error: &StoreError, has_identity: bool) -> Self {
        let text = match error {
            StoreError::NoLog { .. } if !has_identity => "found no log".to_owned(),
            error => error.to_string(),
        };
        Self::Refuses {
            reason: error.reason(),
            file: error.file().map(ToString::to_string),
            error: text,
            then: None,
        }
    }
}

impl From<&Forecast> for AcceptsJson {
    fn from(forecast: &Forecast) -> Self {
        Self {
            term: forecast.hard_state.term.0,
            vote: forecast.hard_state.vote.map(|vote| vote.0),
            purged: forecast.purged.into(),
            entries: forecast.entries,
            last: forecast.last.0,
            damaged: forecast.damaged.iter().copied().map(IdJson::from).collect(),
            frames: forecast.frames,
            segments: forecast.segments.iter().map(ToString::to_string).collect(),
            torn_bytes: forecast.torn_bytes,
            lacks_snapshot: false,
            does: forecast.ops.iter().filter_map(text::op).collect(),
        }
    }
}
