//! The store on real files, and every state in which a power loss can leave them.
//!
//! A store runs in a folder over several boots, and every operation on its files is recorded. From
//! the record, `image` builds the folders that a power loss at any moment can leave. The real code
//! then recovers each of them from real files.
//!
//! Everything acknowledged must be there. Unacknowledged batches must be there as a whole or not at
//! all. The log must accept new entries.
//!
//! Not here: a simulated disk that loses power (`store/crash.rs`), processes that are killed
//! (`kill.rs`).
//! Read next: the modules in the order of their declaration.

mod tear;

mod image;

mod image_tests;

mod disk;

mod life;

mod judge;

use crate::draws::Draws;
use disk::Lie;
use judge::{Arena, Count, Judge};
use life::{Act, Life, options};
use squall_raft::store::Options;

/// Appends, votes and truncations in batches of one sector to many sectors, over several boots.
const PROGRAM: [Act; 40] = [
    Act::Vote,
    Act::Settle,
    Act::Append(&[10, 1_900, 0]),
    Act::Settle,
    Act::Append(&[600]),
    Act::Vote,
    Act::Append(&[1]),
    Act::Step, // writes the entries above as one batch
    Act::Append(&[1]),
    Act::Append(&[900]),
    Act::Settle, // writes these only after the first batch is durable
    Act::Truncate(2),
    Act::Settle,
    Act::Append(&[20, 20]),
    Act::Kill { ops: 0 }, // in the middle of its write
    Act::Append(&[3_000]),
    Act::Kill { ops: 1 }, // after its write
    Act::Truncate(1),
    Act::Append(&[0, 400]),
    Act::Kill { ops: 0 },
    Act::Append(&[7_000, 20]),
    Act::Vote,
    Act::Settle,
    Act::Truncate(3),
    Act::Vote,
    Act::Append(&[1, 2, 3]),
    Act::Settle,
    Act::Append(&[40]),
    Act::Purge(2),
    Act::Settle,
    Act::Append(&[1_500]),
    Act::Fail { ops: 0 },
    Act::Vote,
    Act::Fail { ops: 0 },
    Act::Append(&[700]),
    Act::Settle,
    Act::Append(&[900]),
    Act::Purge(0),
    Act::Append(&[1]),
    Act::Settle,
];

/// The number of steps in a random program.
const DRAWN_STEPS: usize = 24;

fn drawn(draws: &mut Draws) -> Vec<Act> {
    let act = |draws: &mut Draws| match draws.below(14) {
        0 => Act::Vote,
        1 | 2 => Act::Append(&[1]),
        3 => Act::Append(&[300, 0]),
        4 => Act::Append(&[900, 20, 20]),
        5 => Act::Append(&[5_000]),
        6 => Act::Truncate(draws.below(4)),
        7 => Act::Step,
        8 => Act::Kill { ops: draws.below(9) },
        9 => Act::Purge(draws.below(4)),
        10 => Act::Fail { ops: draws.below(9) },
        _ => Act::Settle,
    };
    (0..DRAWN_STEPS).map(|_| act(draws)).collect()
}

/// Runs a program and checks its record.
fn judge(
    test: &str,
    program: &[Act],
    options: Options,
    lie: Lie,
    draws: &mut Draws,
) -> Result<Count, String> {
    let arena = Arena::new(test);
    let mut life = Life::first_boot(arena.path(), options, lie)?;
    program.iter().try_for_each(|act| life.act(act))?;
    let mut judge = Judge { arena: &arena, options, draws, count: Count::default() };
    judge.judge(&life.into_record())?;
    Ok(judge.count)
}

/// Segments of one batch, of a few batches, and one for all. The space is reserved or not, and may
/// be zeroed ahead.
fn layouts() -> impl Iterator<Item = Options> {
    let zeroed = |zero_ahead_bytes, segment_bytes| Options {
        zero_ahead_bytes,
        ..options(segment_bytes, true)
    };
    let all = [
        options(2_048, true),
        options(2_048, false),
        options(8_192, true),
        options(8_192, false),
        options(1 << 16, true),
        zeroed(64 << 10, 2_048),  // ahead of batches of one sector
        zeroed(256 << 10, 4_096), // ahead of batches of up to four sectors
        zeroed(1 << 20, 8_192),   // ahead of all batches
    ];

    // A low effort takes one that is not reserved, and one that is zeroed.
    let (first, stride) = squall_effort::pick((1, 5), (0, 1));
    all.into_iter().skip(first).step_by(stride)
}

#[test]
fn what_was_acknowledged_survives_every_power_loss() {
    let mut draws = Draws(squall_effort::seed());
    let mut images = 0;
    for options in layouts() {
        let count = judge("survives", &PROGRAM, options, Lie::None, &mut draws).unwrap();
        println!("segments of {} bytes: {count:?}", options.segment_bytes);
        assert!(
            count.images > 1_000
                && count.nested > 100
                && count.exhaustive_points > count.points / 2,
            "{count:?}"
        );
        images += count.images;
    }
    println!("{images} images");
}

#[test]
fn what_a_random_program_was_told_survives_every_power_loss() {
    let mut draws = Draws(squall_effort::seed());
    let mut images = 0;
    for options in layouts() {
        let program = drawn(&mut draws);
        match judge("random", &program, options, Lie::None, &mut draws) {
            Ok(count) => images += count.images,
            Err(error) => {
                panic!("segments of {} bytes, {program:?}: {error}", options.segment_bytes)
            }
        }
    }
    println!("{images} images");
}

fn objection(test: &str, lie: Lie) -> String {
    judge(test, &PROGRAM, options(8_192, true), lie, &mut Draws(squall_effort::seed()))
        .expect_err("the disk lies")
}

/// True if acknowledged data is lost, or the log holds remains that one torn write cannot leave.
fn is_of_the_disk(objection: &str) -> bool {
    ["recovered term", "the store failed: wal-", "is damaged"]
        .iter()
        .any(|mess| objection.contains(mess))
}

#[test]
fn a_sync_that_is_skipped_is_noticed() {
    let objection = objection("no-sync", Lie::Sync);
    assert!(is_of_the_disk(&objection), "{objection}");
}

#[test]
fn a_folder_that_is_not_synced_is_noticed() {
    let objection = objection("no-sync-dir", Lie::SyncDir);
    assert!(
        objection.contains("recovered term 0 vote None, 0 entries"),
        "the whole log is gone: {objection}"
    );
}

/// The next boot sees the batch in the page cache, and writes it again before it relies on it.
#[test]
fn a_batch_whose_sync_failed_may_stay() {
    judge(
        "not-taken-back",
        &PROGRAM,
        options(8_192, true),
        Lie::NothingTakenBack,
        &mut Draws(squall_effort::seed()),
    )
    .unwrap();
}

/// The syncs of the next boot succeed, but do not make the batch durable.
#[test]
fn a_batch_whose_sync_failed_and_that_is_not_written_again_is_noticed() {
    let objection = objection("not-written-again", Lie::NothingWrittenAgain);
    assert!(is_of_the_disk(&objection), "{objection}");
}

#[test]
fn a_segment_whose_name_is_not_synced_is_noticed() {
    let objection = objection("no-sync-dir-later", Lie::SyncDirLater);
    assert!(is_of_the_disk(&objection), "{objection}");
}

#[test]
fn a_recovery_that_trusts_the_page_cache_is_noticed() {
    let objection = objection("no-sync-at-boot", Lie::SyncAtBoot);
    assert!(is_of_the_disk(&objection), "{objection}");
}
