//! Syncs that fail in normal service and in recoveries, once or several times in a row.
//!
//! Linux marks pages as clean even if it could not write them. The next boot finds them in the page
//! cache and its syncs succeed, but the data is not on the disk.
//!
//! Everything that a store has recovered or acknowledged must survive the next power loss, whatever
//! failed before.

use proptest::prelude::*;
use squall_raft::store::Options;

use crate::disk::Draws;
use crate::store::crash::{any_step, live, options, proceed, program, zeroing};
use crate::store::model::{Do, Ended, Life, Planted};

/// A store whose process was killed after `after` operations. The page cache holds all its writes.
/// `None` if the program ended earlier.
fn killed(
    options: Options,
    planted: Planted,
    program: &[Do],
    after: usize,
) -> Result<Option<Life>, String> {
    let mut life = Life::new(options, planted);
    let ended = live(&mut life, program, Some(after))?;
    life.kill();
    Ok((ended == Ended::Crashed).then_some(life))
}

/// Boots `boots` times, and in each boot the sync with this number fails. Returns false if a
/// recovery has fewer syncs.
fn fail_boots(
    life: &mut Life,
    sync: usize,
    boots: usize,
    draws: &mut Draws,
) -> Result<bool, String> {
    for _ in 0..boots {
        life.disk.fail_syncs(sync, 1, draws.next());
        life.boot(None)?;
        life.kill();
        if life.disk.heal() > 0 {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Kills the process at every operation, and fails each sync of the next recoveries. The store must
/// then work as usual.
fn fail_everywhere(
    options: Options,
    planted: Planted,
    program: &[Do],
    boots: usize,
    seed: u64,
) -> Result<usize, String> {
    let mut draws = Draws(seed);
    for after in 0.. {
        let Some(life) = killed(options, planted, program, after)? else { return Ok(after) };
        for sync in 0.. {
            let mut life = life.clone();
            if !fail_boots(&mut life, sync, boots, &mut draws)? {
                break;
            }
            proceed(life, &mut draws).map_err(|error| {
                format!("killed after {after}, sync {sync} fails {boots} times: {error}")
            })?;
        }
    }
    unreachable!("a program ends")
}

/// The model's first objection within `seeds` seeds.
fn objection(planted: Planted, seeds: u64) -> Option<String> {
    let failed = |seed| fail_everywhere(options(), planted, &program(), 1, seed).err();
    (0..seeds).find_map(failed)
}

#[test]
fn what_is_recovered_after_syncs_that_failed_is_durable() {
    for options in [options(), zeroing(), Options { preallocate: false, ..options() }] {
        for boots in squall_effort::pick(2..=2, 1..=3) {
            let killed =
                fail_everywhere(options, Planted::default(), &program(), boots, boots as u64);
            assert!(matches!(killed, Ok(50..)), "{boots} in a row, {options:?}: {killed:?}");
        }
    }
}

/// One recovery fails at a sync. In the next one, the power fails after each operation. The
/// critical moment is between its repeated writes and their sync.
#[test]
fn a_power_loss_in_the_recovery_after_a_failed_one_takes_nothing() {
    let mut draws = Draws(7);
    let program = program();
    for after in (0..).step_by(squall_effort::pick(13, 3)) {
        let Some(life) = killed(options(), Planted::default(), &program, after).unwrap() else {
            break;
        };
        for sync in 0.. {
            let mut life = life.clone();
            if !fail_boots(&mut life, sync, 1, &mut draws).unwrap() {
                break;
            }
            for op in life.ops.. {
                let mut again = life.clone();
                let ended = again.boot(Some(op)).unwrap();
                again.lose_power(&mut draws);
                proceed(again, &mut draws).unwrap_or_else(|error| {
                    panic!("killed after {after}, sync {sync}, {op}: {error}")
                });
                if ended == Ended::Quiet {
                    break;
                }
            }
        }
    }
}

#[test]
fn the_model_notices_a_recovery_that_only_syncs() {
    let planted = Planted { no_renewal_at_boot: true, ..Planted::default() };
    assert!(objection(planted, 20).is_some());
}

#[cfg(feature = "mutants")]
#[test]
fn the_model_notices_the_planted_recovery_that_only_syncs() {
    let options = Options { bug: Some(squall_raft::mutants::Mutant::D19), ..options() };
    assert!(
        (0..20)
            .any(|seed| fail_everywhere(options, Planted::default(), &program(), 1, seed).is_err())
    );
}

proptest! {
    #![proptest_config(squall_effort::cases(1_024))]

    /// Each boot has a failing sync if it gets that far. It ends with a killed process or a power
    /// loss.
    #[test]
    fn whatever_failed_before_what_is_acknowledged_is_durable(
        lives in proptest::collection::vec(
            (proptest::collection::vec(any_step(), 0..8), 0..12_usize, 1..3_usize, 0..3_u8), 1..8
        ),
        seed in any::<u64>(),
        preallocate in any::<bool>(),
        zero_ahead_bytes in prop_oneof![Just(0), Just(64 << 10)],
    ) {
        let mut draws = Draws(seed);
        let mut life =
            Life::new(Options { preallocate, zero_ahead_bytes, ..options() }, Planted::default());
        for (program, later, times, end) in lives {
            life.disk.fail_syncs(later, times, draws.next());
            let lived = live(&mut life, &program, None);
            prop_assert!(lived.is_ok(), "{lived:?}");
            life.disk.heal();
            if end == 0 { life.lose_power(&mut draws) } else { life.kill() }
        }
        let lived = proceed(life, &mut draws);
        prop_assert!(lived.is_ok(), "{lived:?}");
    }
}
