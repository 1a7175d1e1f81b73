//! A test of the log store by itself: it gets a drawn series of values and reads, and must agree
//! with a model.
//!
//! A cluster seldom reads a segment while it is purged, or damages the one entry that names
//! members. Here any step may follow any other.
//!
//! | the store meets | it must |
//! | --- | --- |
//! | a crash, or an operation that fails | recover all that it has reported as durable, and of the rest whole values in their order |
//! | requests for entries, beside writes and purges; some reads give a wrong byte | return each entry that stays in the log, as it was written |
//! | a flipped bit in a payload | report this entry as damaged, know if it names members, and repair it durably |
//! | a sector that is destroyed | answer a read, and at a start refuse the log or lose nothing unnoticed |
//!
//! Not here: the meaning of the values ([`super::catch_ups`]). Read next: `model`, `lone_store`.

mod lone_store;
mod model;

use bytes::Bytes;
use squall_raft::entry::{HardState, Persist};
use squall_raft::process::DiskOp;
use squall_raft::store::Options;
use squall_raft::store::format::SECTOR_BYTES;
use squall_raft::types::{LogId, LogIndex, NodeId};

use self::lone_store::LoneStore;
use self::model::entry;
use super::copy::DiskCopy;
use super::mishaps;
use crate::systems::engine::operator::rot;
use crate::systems::engine::operator::rot::RotPlace;

/// The steps before the damage.
const STEPS: u32 = 120;

/// The entries that are damaged in each way. Each damage meets a copy of its own.
const DAMAGES: u32 = 2;

/// Holds the drill on an empty disk, with the settings of a node.
pub(super) fn judge(options: Options, key: u64) -> Result<(), String> {
    let mut store = LoneStore::boot(Options { initialize: true, ..options }, key);
    store.settle()?;
    (0..STEPS).try_for_each(|_| take_step(&mut store))?;
    store.restart(false);
    store.right_reads = u64::MAX;
    store.settle()?;
    append(&mut store, 4);
    store.settle()?;

    // A destroyed sector of the last frame looks like a torn write.
    begin_term(&mut store);
    store.settle()?;
    for _ in 0..DAMAGES {
        let Some(id) = draw_durable(&mut store) else { break };
        flip_bit(store.clone(), id)
            .map_err(|error| format!("after a flipped bit in entry {id}, {error}"))?;
        destroy_sector(store.clone(), id)
            .map_err(|error| format!("after the loss of a sector near entry {id}, {error}"))?;
    }
    Ok(())
}

fn take_step(store: &mut LoneStore) -> Result<(), String> {
    match store.draw(32) {
        _ if !store.is_open() => {}
        0..8 => {
            let count = 1 + store.draw(4);
            append(store, count);
        }
        8 => begin_term(store),
        9 => {
            let vote = store.content().hard_state.vote.or(Some(NodeId(store.draw(3))));
            store.persist(Persist::HardState(HardState { vote, ..store.content().hard_state }));
        }
        10 | 11 => {
            let last = draw_index(store);
            begin_term(store);
            store.persist(Persist::Truncate { last });
        }
        12..15 => purge(store),
        15..22 => draw_durable(store).into_iter().for_each(|id| store.fetch(id)),
        22 => store.fail_next_operation(),
        _ => {}
    }

    match store.draw(48) {
        0 => store.restart(false),
        1 => store.restart(true),
        2..6 => return store.settle(),
        _ => {}
    }
    let operations = store.draw(3);
    store.work(operations).map(drop)
}

fn begin_term(store: &mut LoneStore) {
    store.persist(Persist::HardState(HardState {
        term: store.content().hard_state.term.next(),
        vote: None,
    }));
}

fn append(store: &mut LoneStore, count: u64) {
    if store.content().hard_state.term.0 == 0 {
        begin_term(store);
    }
    let (term, last) = (store.content().hard_state.term, store.content().last().index.0);
    store.persist(Persist::Append(
        (last + 1..=last + count)
            .map(|index| entry(LogId { term, index: LogIndex(index) }))
            .collect(),
    ));
}

/// Removes some of the first entries, or all and more, as a leader's snapshot does.
fn purge(store: &mut LoneStore) {
    let through = if store.draw(8) == 0 {
        begin_term(store);
        let index = LogIndex(store.content().last().index.0 + 1 + store.draw(8));
        Some(LogId { term: store.content().hard_state.term, index })
    } else {
        let index = draw_index(store);
        store.content().entries.iter().copied().find(|id| id.index == index)
    };
    through.into_iter().for_each(|through| store.purge(through));
}

/// The index of an entry in the log, or of the last purged one.
fn draw_index(store: &mut LoneStore) -> LogIndex {
    let (purged, entries) = (store.content().purged.index.0, store.content().entries.len() as u64);
    LogIndex(purged + store.draw(entries + 1))
}

fn draw_durable(store: &mut LoneStore) -> Option<LogId> {
    let durable = store.durable_entries();
    let at = store.draw(durable.len().max(1) as u64);
    durable.get(usize::try_from(at).ok()?).copied()
}

fn flip_bit(mut store: LoneStore, id: LogId) -> Result<(), String> {
    let Some((segment, place)) = rot::find(store.disk(), RotPlace::Entry(id.index.0)) else {
        return Ok(());
    };
    let (file, mut byte) = (segment.file_name(), [0]);
    store
        .disk()
        .promised(&file)
        .into_iter()
        .for_each(|content| _ = content.read(place.start, &mut byte));
    store.damage(
        DiskOp::WriteSync { file, offset: place.start, bytes: vec![byte[0] ^ 1].into() },
        vec![id],
    )?;
    if store.draw(2) == 0 {
        store.restart(true);
        store.settle()?;
    }
    store.fetch(id);
    store.settle()?;
    store.mend(id)?;
    store.restart(true);
    store.settle()
}

fn destroy_sector(mut store: LoneStore, id: LogId) -> Result<(), String> {
    const SECTOR: u64 = SECTOR_BYTES as u64;
    let Some((segment, place)) = rot::find(store.disk(), RotPlace::Entry(id.index.0)) else {
        return Ok(());
    };

    let before = DiskCopy::of(store.disk(), store.options)
        .start()
        .map_err(|error| format!("a start refuses: {error}"))?;

    // The frame's header is in the sector of the payload, or shortly before it.
    let offset = (place.start / SECTOR).saturating_sub(store.draw(2)).max(1) * SECTOR;
    let bytes = Bytes::from(vec![if store.draw(2) == 0 { 0 } else { 0xa5 }; SECTOR_BYTES]);
    let doubtful = store.durable_entries();
    store.damage(DiskOp::WriteSync { file: segment.file_name(), offset, bytes }, doubtful)?;
    store.fetch(id);
    store.settle()?;
    mishaps::judge_repair(
        DiskCopy::of(store.disk(), Options { initialize: false, ..store.options }),
        &before,
    )
}

#[cfg(test)]
mod tests {
    use squall_raft::store::Identity;

    use super::*;

    #[test]
    fn the_store_agrees_with_the_model_under_all_settings() {
        for key in 0..squall_effort::pick(24, 96) {
            let options = Options {
                segment_bytes: [2_048, 16_384, 1 << 20]
                    [usize::try_from(key % 3).expect("a small number")],
                preallocate: key & 1 == 0,
                zero_ahead_bytes: (key & 2) << 12,
                cache_bytes: (key & 4) << 14,
                ..Options::new(Identity::default())
            };
            assert_eq!(judge(options, key), Ok(()), "key {key}");
        }
    }
}
