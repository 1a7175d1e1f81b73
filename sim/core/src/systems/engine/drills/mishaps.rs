//! Damage that people and hardware do to the folder of a stopped node. A start must refuse it, or
//! lose nothing unnoticed.
//!
//! Not here: damage that one copy of a log cannot recognise ([`squall_raft::store::recovery`] lists
//! it).

use bytes::Bytes;
use squall_raft::log_view::View;
use squall_raft::process::{DiskOp, FileName};
use squall_raft::store::Recovered;
use squall_raft::store::format::{SECTOR_BYTES, SECTOR_ROOM_BYTES, SegmentId};

use super::copy::DiskCopy;
use super::{repair, same};
use crate::entropy::v1::mix;

/// The mishaps of a drill. Each one meets a copy of its own.
const MISHAPS: u64 = 4;

/// Half of the mishaps meet this many sectors at the end of a segment, where the last two starts
/// have written.
const LAST_SECTORS: usize = 5;

/// Judges starts and repairs after some mishaps.
pub(super) fn judge(disk: DiskCopy, before: &Recovered, key: u64) -> Result<(), String> {
    for number in 0..MISHAPS {
        let mut disk = disk.clone();
        let below = |field, end: usize| {
            usize::try_from(mix(key, number, field, 0, 0) % end as u64).unwrap_or_default()
        };
        let (mishap, ops) = draw(&mut disk, below);
        ops.iter().try_for_each(|op| disk.demand(op).map(drop))?;
        judge_repair(disk, before).map_err(|error| format!("after {mishap}, {error}"))?;
    }

    lose_log(disk.clone(), before)?;
    let mut of_another = disk;
    match key % 3 {
        0 => of_another.options.identity.cluster.0 ^= 1,
        1 => of_another.options.identity.me.node.0 += 1,
        _ => of_another.options.identity.me.incarnation.0 += 1,
    }
    of_another.start().map_or(Ok(()), |_| Err("a start accepts the log of another member".into()))
}

/// A folder with a snapshot is no new one, even if its log is gone and the node may begin one.
fn lose_log(mut disk: DiskCopy, before: &Recovered) -> Result<(), String> {
    if before.snapshots.is_empty() {
        return Ok(());
    }
    segments(&disk)
        .into_iter()
        .try_for_each(|(_, file)| disk.demand(&DiskOp::Remove { file }).map(drop))?;
    disk.options.initialize = true;
    disk.start().map_or(Ok(()), |_| {
        Err("after the removal of all segments, a start begins a new log beside a snapshot".into())
    })
}

/// A mishap in words, and its operations. `below` draws a number by its field.
fn draw(disk: &mut DiskCopy, below: impl Fn(u64, usize) -> usize) -> (String, Vec<DiskOp>) {
    let mut segments = segments(disk);
    // Half of them meet the newest segment, where damage is hard to tell from a torn write.
    let newest = segments.len() - 1;
    let at = below(0, 2 * segments.len()).min(newest);
    let file = segments.swap_remove(at).1;
    let (name, content) = (file.0.clone(), disk.read(&file));
    let sectors = written_sectors(&content);
    let among = if below(7, 2) == 0 { sectors } else { sectors.min(LAST_SECTORS) };
    let [sector, other] =
        [sectors - 1 - below(1, among), below(2, sectors)].map(|sector| sector * SECTOR_BYTES);

    // Headers are at the beginning of sectors.
    let byte = sector + below(3, SECTOR_BYTES >> below(4, 4));
    let write = |offset: usize, bytes: &[u8]| {
        vec![DiskOp::WriteSync {
            file: file.clone(),
            offset: offset as u64,
            bytes: Bytes::copy_from_slice(bytes),
        }]
    };

    match below(5, 9) {
        0 => (format!("the removal of {name}"), vec![DiskOp::Remove { file }]),
        1 if at < newest || disk.options.preallocate => {
            let len = [sector, byte][below(6, 2)] as u64;
            (format!("a cut of {name} at {len}"), vec![DiskOp::Truncate { file, len }])
        }
        2 => {
            let to = FileName::from(&*format!("{name}.bak"));
            (format!("a new name for {name}"), vec![DiskOp::Rename { from: file, to }])
        }
        3 => (
            format!("zeros in the sector at {sector} of {name}"),
            write(sector, &[0; SECTOR_BYTES]),
        ),
        4 => (
            format!("a copy of the sector at {other} to {sector} of {name}"),
            write(sector, &content[other..][..SECTOR_BYTES]),
        ),
        5 => (
            format!("rot that looks torn in the sector at {sector} of {name}"),
            write(sector, &looking_torn(&content[sector..])),
        ),
        _ => (
            format!("a flipped bit at {byte} of {name}"),
            write(byte, &[content[byte] ^ 1 << below(6, 8)]),
        ),
    }
}

/// Damages the end of the log so that its last frame looks torn, and puts a torn write after it.
/// Only that write shows that the frame was synced, and a start is about to erase it.
pub(super) fn rot_before_torn_write(disk: &mut DiskCopy) -> Result<(), String> {
    let Some((_, file)) = segments(disk).pop() else { return Ok(()) };
    let content = disk.read(&file);
    let offset = (written_sectors(&content) - 1) * SECTOR_BYTES;
    let Some(sector) = content.get(offset..offset + SECTOR_BYTES) else { return Ok(()) };
    let bytes = [looking_torn(sector), [0xa5; SECTOR_BYTES]].concat();
    disk.demand(&DiskOp::WriteSync { file, offset: offset as u64, bytes: bytes.into() }).map(drop)
}

/// The first sector of some bytes, without its stamp and with a flipped bit at the end of its data.
fn looking_torn(bytes: &[u8]) -> [u8; SECTOR_BYTES] {
    let mut sector = [0; SECTOR_BYTES];
    sector[..SECTOR_ROOM_BYTES].copy_from_slice(&bytes[..SECTOR_ROOM_BYTES]);
    sector[sector.iter().rposition(|byte| *byte != 0).unwrap_or_default()] ^= 1;
    sector
}

/// The unique ids and names of all segments, oldest first.
fn segments(disk: &DiskCopy) -> Vec<(u64, FileName)> {
    let mut segments: Vec<_> = disk
        .disk
        .names()
        .filter_map(|file| Some((SegmentId::parse(file)?.unique, file.clone())))
        .collect();
    segments.sort_unstable();
    segments
}

/// The number of sectors up to the last one that holds anything, and at least the header's.
fn written_sectors(content: &[u8]) -> usize {
    content
        .chunks_exact(SECTOR_BYTES)
        .rposition(|sector| sector != [0; SECTOR_BYTES])
        .map_or(1, |last| last + 1)
}

/// The log must stay the same, unless the operator is told of a loss.
pub(super) fn judge_repair(disk: DiskCopy, before: &Recovered) -> Result<(), String> {
    let Some(repaired) = repair::judge(disk)?.filter(|repaired| !repaired.plan.discards()) else {
        return Ok(());
    };
    let (after, ends) =
        (&repaired.recovered, |recovered: &Recovered| (recovered.log.head(), recovered.log.last()));
    same("term and vote", after.hard_state, before.hard_state)?;
    same("the ends of the log", ends(after), ends(before))?;

    for ((id, found), (former, expected)) in after.log.iter().zip(before.log.iter()) {
        if id != former
            || matches!(
                (found, expected), (View::Ready(found), View::Ready(expected)) if found != expected
            )
        {
            return Err(format!(
                "found another entry in the place of {former}, expected the same one or a report \
                 of damage"
            ));
        }
    }
    Ok(())
}
