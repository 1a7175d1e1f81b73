//! Inspection of a folder: a walk finds the frames of each segment, and a dry run predicts the
//! recovery.

use proptest::prelude::*;
use squall_raft::log_view::View;
use squall_raft::process::{DiskOp, DiskReply};
use squall_raft::store::inspect::{Found, Walk};
use squall_raft::store::recovery::{DryRun, Forecast};
use squall_raft::store::{Identity, StoreError};

use crate::disk::Disk;
use crate::store::folders::random::{any_harm, any_step};
use crate::store::folders::sample::{Files, Sample, frames, recover, small};
use crate::store::folders::{program, samples};

/// Walks through a file in the pieces that the walk asks for.
fn walk(content: &[u8]) -> Vec<Found> {
    let (mut walk, mut found) = (Walk::of(content.len() as u64), Vec::new());
    for _ in 0..10_000 {
        let Some((offset, len)) = walk.wants() else { return found };
        walk.take(&content[small(offset)..small(offset + len)], |what| found.push(what));
    }
    panic!("the walk does not end");
}

/// The forecast of a boot. A dry run may only list and read.
pub fn dry_run(files: &Files) -> Result<Forecast, StoreError> {
    let mut disk = Disk::holding(files.iter().map(|(name, content)| (name, content.clone())));
    let (mut dry_run, mut op) = DryRun::start(Identity::default());
    for _ in 0..10_000 {
        assert!(matches!(op, DiskOp::List | DiskOp::Read { .. }), "{op:?} is no look");
        match dry_run.step(disk.carry_out(&op).expect("a healthy disk"))? {
            Ok(next) => op = next,
            Err(forecast) => return Ok(forecast),
        }
    }
    panic!("the dry_run does not end");
}

#[test]
fn an_intact_segment_is_a_header_and_its_frames() {
    for sample in samples() {
        for (name, content) in sample.files() {
            let found = walk(content);
            let expected: Vec<_> = frames(content).into_iter().map(Found::Frame).collect();
            assert!(
                matches!(found[0], Found::Header(header) if header.segment.file_name() == *name)
            );
            assert_eq!(found[1..], expected, "{name}");
        }
    }
}

/// A lost sector must not hide any other frame.
#[test]
fn frames_behind_a_lost_sector_are_found() {
    let sample = Sample::live(true, &program());
    for (name, content) in sample.files() {
        let whole = frames(content);
        for frame in &whole {
            for fill in [0, 0xa5] {
                let mut lost = content.clone();
                let at = small(frame.offset);
                lost[at..at + 512].fill(fill);
                let found = walk(&lost);
                let seen: Vec<_> = found
                    .iter()
                    .filter_map(
                        |what| if let Found::Frame(frame) = what { Some(frame) } else { None },
                    )
                    .collect();
                let rest: Vec<_> =
                    whole.iter().filter(|other| other.offset != frame.offset).collect();
                assert_eq!(seen, rest, "{name} at {at}");

                let places: Vec<_> = found
                    .iter()
                    .filter(
                        |what| matches!(what, Found::Bytes(place) if place.offset == frame.offset),
                    )
                    .collect();
                let is_last = frame.offset == whole[whole.len() - 1].offset;
                assert_eq!(
                    places.len(),
                    usize::from(!(is_last && fill == 0 && frame.len == 512)),
                    "{name} at {at}: {found:?}"
                );
            }
        }
    }
}

#[test]
fn a_damaged_payload_changes_no_other_finding() {
    let mut followed = 0;
    for (name, content) in Sample::live(true, &program()).files() {
        let intact = walk(content);
        for (at, frame) in (1..).zip(frames(content)) {
            let Some(payload) = frame.payload_place(0) else { continue };
            let mut rotten = content.clone();
            rotten[small(payload.start)] ^= 1;
            let mut found = walk(&rotten);
            let damaged = std::mem::replace(&mut found[at], intact[at].clone());
            assert!(matches!(
                damaged, Found::Frame(seen) if (seen.offset, seen.damaged) == (frame.offset, 1)
            ));
            assert_eq!(found, intact, "{name} at {}", payload.start);
            followed += usize::from(at + 1 < found.len());
        }
    }
    assert!(followed > 0, "no damaged frame had another one behind it");
}

#[test]
fn a_file_that_became_shorter_ends_there() {
    let sample = Sample::live(false, &program());
    let (_, content, whole) = sample.newest();
    let (mut walk, mut found) = (Walk::of(content.len() as u64 + 5_000_000), Vec::new());
    while let Some((offset, len)) = walk.wants() {
        let end = small(offset + len).min(content.len());
        walk.take(&content[small(offset).min(end)..end], |what| found.push(what));
    }
    assert_eq!(found.len(), 1 + whole.len());
}

/// A recovery must do what the dry run predicted, or fail with the predicted error.
fn compare(files: &Files) -> Result<(), TestCaseError> {
    let (recovered, after) = recover(files);
    let (found, forecast) = match (recovered, dry_run(files)) {
        (Err(error), Err(foretold)) => {
            prop_assert_eq!(error, foretold);
            return Ok(());
        }
        (Ok(found), Ok(forecast)) => (found, forecast),
        (found, forecast) => {
            return Err(TestCaseError::fail(format!("found {found:?}, foretold {forecast:?}")));
        }
    };

    let damaged: Vec<_> = found
        .log
        .iter()
        .filter(|(_, payload)| matches!(payload, View::Damaged(_)))
        .map(|(id, _)| id)
        .collect();
    prop_assert_eq!(
        (found.hard_state, found.purged, damaged),
        (forecast.hard_state, forecast.purged, forecast.damaged)
    );
    prop_assert_eq!(
        (found.log.len() as u64, found.frames, found.torn_bytes),
        (forecast.entries, forecast.frames, forecast.torn_bytes)
    );
    prop_assert_eq!(found.segments, forecast.segments.len() as u64);
    prop_assert_eq!(forecast.last.0, found.log.last().index.0);

    let mut disk = Disk::holding(files.iter().map(|(name, content)| (name, content.clone())));
    for op in &forecast.ops {
        prop_assert_eq!(disk.carry_out(op), Ok(DiskReply::Done));
    }
    prop_assert!(disk.contents() == after, "what was foretold leaves another folder");
    Ok(())
}

proptest! {
    #![proptest_config(squall_effort::cases(48))]

    #[test]
    fn a_dry_run_foretells_every_recovery(
        program in proptest::collection::vec(any_step(), 1..40),
        preallocate in any::<bool>(),
        harms in proptest::collection::vec(proptest::collection::vec(any_harm(), 0..3), 24),
    ) {
        let sample = Sample::live(preallocate, &program);
        for harm in harms {
            let changed = harm.iter()
                .fold(sample.files().clone(), |files, harm| harm.strike(&files, &sample));
            compare(&changed)?;
            changed.iter().for_each(|(_, content)| _ = walk(content));
        }
    }

    #[test]
    fn any_bytes_are_walked_through(
        content in proptest::collection::vec(any::<u8>(), 0..5_000), behind_a_log in any::<bool>()
    ) {
        let content = if behind_a_log {
            [Sample::live(false, &program()).newest().1, &content[..]].concat()
        } else { content };
        walk(&content);
    }
}
