//! Describes a log's folder for people: a line for each segment, all damaged places, and the
//! outcome of a boot.

use std::io;
use std::path::Path;

use squall_checkers::printable::counted;
use squall_raft::process::DiskOp;
use squall_raft::store::reader::Frame;

use super::messages::in_log;
use super::records::Records;
use super::survey::{AcceptsJson, BootJson, FrameJson, SegmentJson, Survey};
use crate::shell;

/// The most damaged entries that are listed. `--json` has all of them.
const IDS_MAX: usize = 10;

/// Prints the findings. If a boot would refuse the log, also prints the command that plans a
/// repair.
pub(super) fn survey(survey: &Survey, dir: &Path) -> io::Result<()> {
    let mut out = describe(survey);
    out.extend(survey.commit_log.as_ref().map(Records::describe));
    if matches!(survey.boot, BootJson::Refuses { .. }) {
        out += &format!(
            "to see what can be done about it: {} wal repair {}\n",
            shell::command(),
            shell::quoted(dir)
        );
    }
    print!("{out}");
    Ok(())
}

/// Prints one line for each record of a frame.
pub(super) fn frame(file: &str, frame: &Frame) -> io::Result<()> {
    let FrameJson { offset, frame: number, records, .. } = FrameJson::new(file, frame);
    for record in records {
        let number_of = |number: Option<u64>| {
            number.map_or_else(|| "-".to_owned(), |number| number.to_string())
        };
        let state = if record.intact { "intact" } else { "DAMAGED" };
        let next = record.next.map_or_else(String::new, |next| format!("  next {next}"));
        let (index, term) = (number_of(record.index), number_of(record.term));
        let (kind, bytes) = (record.kind, record.payload_bytes);
        println!(
            "{file}:{offset}  frame {number}  {kind:<13}  index {index}  term {term}  {bytes} \
             bytes  {state}{next}"
        );
    }
    Ok(())
}

fn describe(survey: &Survey) -> String {
    let log = shell::quoted(&survey.log);
    let mut out = match &survey.identity {
        Some(of) => format!(
            "{log}: node {} (incarnation {}) of cluster {}\n",
            of.node, of.incarnation, of.cluster
        ),
        None => format!("{log}: no header says whose log this is\n"),
    };

    if survey.running {
        out += "a server runs here, so the picture may be moving\n";
    }
    out += &table(survey);
    for segment in &survey.segments {
        out += &damage(segment);
    }

    for other in &survey.others {
        out += &format!(
            "{}: {} bytes, {}\n",
            other.file,
            other.bytes,
            match other.what {
                "unfinished" => "never was whole",
                "reserve" => "room for the next snapshot",
                "snapshot" => "a whole snapshot",
                "damaged_snapshot" => "a damaged snapshot",
                "foreign" => "no file of a log, and left alone",
                _ => "no file of a log",
            }
        );
    }

    let first = if let BootJson::Refuses { error, .. } = &survey.boot { error } else { "" };
    let faults = survey.folder.iter().flat_map(|folder| &folder.faults);
    faults.filter(|fault| *fault != first).for_each(|fault| out += &format!("{fault}\n"));
    out + &boot(Path::new(&survey.log), &survey.boot)
}

fn table(survey: &Survey) -> String {
    let head = [
        "segment",
        "base",
        "previous",
        "bytes",
        "reserved",
        "frames",
        "records",
        "entries",
        "payloads",
        "damaged",
        "sealed by",
    ];

    let mut rows = vec![head.map(str::to_owned)];
    rows.extend(survey.segments.iter().map(row));
    let all = &survey.totals;
    let [bytes, frames, records, entries, payloads, damaged] =
        [all.bytes, all.frames, all.records, all.entries, all.payload_bytes, all.damaged]
            .map(|number| number.to_string());
    let none = String::new;
    rows.push([
        "all".to_owned(),
        none(),
        none(),
        bytes,
        none(),
        frames,
        records,
        entries,
        payloads,
        damaged,
        none(),
    ]);

    let mut widths = [0; 11];
    for row in &rows {
        widths.iter_mut().zip(row).for_each(|(width, cell)| *width = cell.len().max(*width));
    }

    let mut out = String::new();
    for row in &rows {
        let cells: Vec<_> =
            row.iter().zip(widths).map(|(cell, width)| format!("{cell:>width$}")).collect();
        out += cells.join("  ").trim_end();
        out.push('\n');
    }
    out
}

fn row(segment: &SegmentJson) -> [String; 11] {
    let some = |what: &Option<String>| what.clone().unwrap_or_else(|| "-".to_owned());
    [
        segment.unique.clone(),
        segment.base.to_string(),
        some(&segment.previous),
        segment.bytes.to_string(),
        segment.reserved_bytes.map_or_else(|| "-".to_owned(), |bytes| bytes.to_string()),
        segment.frames.to_string(),
        segment.records.to_string(),
        segment.entries.to_string(),
        segment.payload_bytes.to_string(),
        segment.damaged.to_string(),
        some(&segment.sealed_by),
    ]
}

fn damage(segment: &SegmentJson) -> String {
    let mut out = String::new();
    if let Some(error) = &segment.error {
        out += &format!("{}: {error}\n", segment.file);
    }

    for piece in &segment.pieces {
        let after = match (piece.followed, piece.written) {
            (true, _) => "an intact frame follows",
            (false, true) => "written to its end, and no intact frame follows",
            (false, false) => "not written to its end, and no intact frame follows",
        };
        let (offset, bytes) = (piece.offset, piece.end - piece.offset);
        out += &format!(
            "{}: {bytes} bytes at {offset} are no frame: {}; {after}\n",
            segment.file, piece.fault
        );
    }

    if segment.damaged > 0 {
        out +=
            &format!("{}: {} payloads do not match their checksums", segment.file, segment.damaged);
        if segment.unwritten_frames > 0 {
            out += &format!(
                "; frames of them that were not written to their ends: {}",
                segment.unwritten_frames
            );
        }
        out += " (--records shows them)\n";
    }
    out
}

fn boot(log: &Path, boot: &BootJson) -> String {
    match boot {
        BootJson::Refuses { error, then: Some(then), .. } => {
            format!(
                "a boot would refuse this folder, and not look at the log: {error}\n\
                 if that were mended, {}",
                self::boot(log, then)
            )
        }
        BootJson::Refuses { file, error, .. } => {
            let error = in_log(log, file.as_deref(), error);
            format!("a boot would refuse this log, and change nothing: {error}\n")
        }
        BootJson::Accepts(accepts) => self::accepts(accepts),
    }
}

/// Describes the outcome of a boot that accepts the log, with the changes that it makes.
pub(super) fn accepts(found: &AcceptsJson) -> String {
    let vote = found.vote.map_or_else(|| "no vote".to_owned(), |vote| format!("vote for {vote}"));
    let mut out = format!(
        "a boot would accept it: term {}, {vote}, purged through {}, {} up to {}, from {} in {}\n",
        found.term,
        found.purged.index,
        entries(found.entries),
        found.last,
        counted(found.frames, "frame"),
        counted(found.segments.len(), "segment")
    );

    if !found.damaged.is_empty() {
        let mut ids: Vec<_> = found
            .damaged
            .iter()
            .take(IDS_MAX)
            .map(|id| format!("{} of term {}", id.index, id.term))
            .collect();
        if found.damaged.len() > IDS_MAX {
            ids.push(format!("and {} more", found.damaged.len() - IDS_MAX));
        }
        out += &format!(
            "a peer must send {} again, because of damage: {}\n",
            entries(found.damaged.len() as u64),
            ids.join(", ")
        );
    }

    if found.lacks_snapshot {
        out += "no whole snapshot has the purged entries, so one must come from a peer\n";
    }
    for does in &found.does {
        out += &format!("a boot would {does}\n");
    }
    out
}

fn entries(count: u64) -> String {
    if count == 1 { "1 entry".to_owned() } else { format!("{count} entries") }
}

/// Describes an operation of a recovery; `None` for a sync.
pub(super) fn op(op: &DiskOp) -> Option<String> {
    match op {
        DiskOp::Remove { file } => Some(format!("remove {file}, which the log does not need")),
        DiskOp::Rename { from, to } => Some(format!("rename {from} to {to}")),
        DiskOp::Write { file, offset, bytes } => Some(format!(
            "overwrite {} bytes of a torn write at {offset} of {file} with zeros",
            bytes.len()
        )),
        DiskOp::WriteSync { file, offset, bytes } => {
            Some(format!("write a frame of {} bytes at {offset} of {file}", bytes.len()))
        }
        _ => None,
    }
}
