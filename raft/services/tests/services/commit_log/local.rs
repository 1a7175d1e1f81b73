//! The local log in real folders: its calls, its limits, and damage.

use std::fs;
use std::path::PathBuf;

use squall_services::commit_log::{Damage, DamageKind, Log, LogError, LogOptions};
use squall_sim::Volume;

use super::{files, flip, folder, record};

const SHORT: LogOptions = LogOptions::new().segment_bytes(1_000);

/// A closed log with three segments of ten records.
fn filled(name: &str) -> (PathBuf, Vec<PathBuf>) {
    let path = folder(name);
    let mut log = Log::open_with(&path, SHORT).unwrap();
    for first in [0, 10, 20] {
        assert_eq!(
            log.append_batch(&Vec::from_iter((first..first + 10).map(record))),
            Ok(first..first + 10)
        );
    }
    log.close().unwrap();
    let segments = files(&path.join("log"), ".segment");
    (path, segments)
}

fn damage<T: std::fmt::Debug>(result: Result<T, LogError>) -> Damage {
    if let Err(LogError::Damaged(damage)) = result {
        damage
    } else {
        panic!("found {result:?}, expected damage")
    }
}

#[test]
fn a_log_is_read_truncated_reset_and_removed() {
    let (path, segments) = filled("calls");
    let mut log = Log::open(&path).unwrap();
    assert!(matches!(Log::open(&path), Err(LogError::Locked { .. })));
    assert!(log.reader().map(|record| record.unwrap().payload).eq((0..30).map(record)));
    assert_eq!(log.offset_keeping(1_550), Ok(15));
    log.truncate(15).unwrap();
    assert_eq!((log.lowest(), log.highest(), log.payload_bytes()), (15, Some(29), 1_500));
    assert_eq!(files(&path.join("log"), ".segment"), segments[1..]);
    for offset in [14, 30, u64::MAX] {
        assert_eq!(log.read(offset), Err(LogError::OutOfRange { offset, range: 15..30 }));
    }
    assert_eq!(log.truncate(31), Err(LogError::OutOfRange { offset: 31, range: 15..30 }));
    log.reset().unwrap();
    assert_eq!((log.highest(), log.append("")), (None, Ok(0)));
    log.remove().unwrap();
    assert!(!path.exists());
}

#[test]
fn a_long_record_and_a_full_disk_refuse_their_batch_and_lose_nothing() {
    let volume = Volume::new();
    volume.set_capacity(Some(20_000));
    let mut log = Log::open_on(volume.clone(), SHORT.record_bytes_max(100)).unwrap();
    assert_eq!(
        log.append_batch(&[record(0), record(1) + "!"]),
        Err(LogError::TooLarge { bytes: 101, limit: 100 })
    );
    let (count, error) =
        (0..).find_map(|offset| Some((offset, log.append(record(offset)).err()?))).unwrap();
    assert!(error.is_full() && !log.has_failed(), "{error}");
    let mut log = Log::open_on(volume.after_power_loss(1), SHORT).unwrap();
    assert!(log.reader().map(|record| record.unwrap().payload).eq((0..count).map(record)));
    log.truncate(count - 1).unwrap();
    assert_eq!(log.append("again"), Ok(count));
}

#[test]
fn a_flipped_byte_is_named_and_other_segments_are_read() {
    let (path, segments) = filled("flipped");
    flip(&segments[1], &record(13));
    let mut log = Log::open(&path).unwrap();
    let found = damage(log.read(13));
    assert_eq!((found.kind, found.records.clone()), (DamageKind::Flipped, 13..20));
    assert!(segments[1].ends_with(&found.file));
    assert_eq!(log.verify(), Ok(vec![found]));
    assert_eq!([12, 20].map(|offset| log.read(offset).unwrap()), [12, 20].map(record));

    // The last record was durable, so its damage is no torn write.
    drop(log);
    flip(&segments[2], &record(29));
    assert_eq!(damage(Log::open(&path)).records, 29..30);
    assert_eq!(Log::open_with(&path, SHORT.accept_damage()).unwrap().append("next"), Ok(30));
}

#[test]
fn a_cut_missing_or_foreign_segment_is_named_and_nothing_is_changed() {
    let ((path, segments), (_, others)) = (filled("cut"), filled("foreign"));
    for ((segment, other), first) in segments.iter().zip(others).zip([0, 10, 20]) {
        let whole = fs::read(segment).unwrap();
        fs::write(segment, &whole[..1_200]).unwrap();
        let found = damage(Log::open(&path));
        assert!(
            matches!(found.kind, DamageKind::Cut { .. })
                && found.records == (first + 5..first + 10),
            "{found}"
        );
        fs::remove_file(segment).unwrap();
        assert_eq!(damage(Log::open(&path)).kind, DamageKind::Missing);
        fs::copy(other, segment).unwrap();
        assert_eq!(
            damage(Log::open(&path).and_then(|mut log| log.read(first))).kind,
            DamageKind::Foreign
        );
        fs::write(segment, whole).unwrap();
    }

    assert!(
        Log::open(&path)
            .unwrap()
            .reader()
            .map(|record| record.unwrap().payload)
            .eq((0..30).map(record))
    );
}

#[test]
fn an_index_and_one_state_file_are_made_again() {
    let (path, _) = filled("index");
    let indexes = files(&path.join("log"), ".index");
    fs::remove_file(&indexes[0]).unwrap();
    flip(&indexes[1], "IDX");
    for state in ["log/state.0", "log/state.1"] {
        flip(&path.join(state), "LOG");
        let mut log = Log::open(&path).unwrap();
        assert_eq!([5, 15].map(|offset| log.read(offset).unwrap()), [5, 15].map(record));
    }
    assert_eq!(files(&path.join("log"), ".index"), indexes);
}
