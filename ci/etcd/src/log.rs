//! Measures the local log beside a plain file, and how the distributed log grows with its records.

use std::fs::{self, File};
use std::hint::black_box;
use std::io::{Read as _, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::{Duration, Instant};

use squall_raft::Raft;
use squall_raft::server::stores::{MemDisk, MemLog, MemSnapshots};
use squall_services::commit_log::{CommitLog, DistributedLog, Log, LogOptions};
use tokio::task::JoinSet;

use crate::size::{memory_mib, start};
use crate::speed::{ROUNDS, median};
use crate::{Result, free_addresses};

const RECORD: [u8; 1_024] = [b'x'; 1_024];

/// The records of one turn.
const RECORDS: usize = 128 << 10;

const PRODUCERS: u64 = 8;
const BATCH: [&[u8]; 256] = [&RECORD; 256];
const READS: u64 = 2_000;

pub fn beside_a_file(place: &Path) -> Result<()> {
    println!(
        "| records per batch | plain writes | appends | plain reads | reader |\n\
         | --- | --- | --- | --- | --- |"
    );
    for count in [16, 256, 4_096] {
        let (batch, mut figures) =
            (vec![RECORD; count], (Vec::new(), Vec::new(), Vec::new(), Vec::new()));
        for _ in 0..ROUNDS {
            let (mut log, path) = (Log::open(place.join("log"))?, place.join("plain"));
            let (mut file, mut buffer, batches) =
                (File::create(&path)?, vec![0; 256 << 10], 0..RECORDS / count);
            let write = |_| file.write_all(batch.as_flattened()).and_then(|()| file.sync_data());
            let written = mib_per_second(|| Ok(batches.clone().try_for_each(write)?))?;
            let appended = mib_per_second(|| {
                Ok(batches.clone().try_for_each(|_| log.append_batch(&batch).map(drop))?)
            })?;
            let mut read_file = || {
                let mut file = File::open(&path)?;
                while file.read(black_box(&mut buffer))? > 0 {}
                Ok(())
            };
            let mut read_log =
                || Ok(log.reader().try_for_each(|record| black_box(record).map(drop))?);

            // Both are read from the page cache.
            read_file().and(read_log())?;
            figures.extend([(
                written,
                appended,
                mib_per_second(read_file)?,
                mib_per_second(read_log)?,
            )]);
            log.remove()?;
            fs::remove_file(path)?;
        }

        let [written, appended, read, iterated] = <[_; 4]>::from(figures).map(median);
        let (of_writes, of_reads) = (appended * 100 / written, iterated * 100 / read);
        println!("| {count} | {written} MiB/s | {of_writes} % | {read} MiB/s | {of_reads} % |");
    }
    Ok(())
}

fn mib_per_second(turn: impl FnOnce() -> Result<()>) -> Result<u128> {
    let began = Instant::now();
    turn()?;
    Ok((RECORDS as u128 >> 10) * 1_000_000 / began.elapsed().as_micros())
}

/// Fills one member in a process of its own, and kills it at each size.
pub async fn by_size(place: &Path) -> Result<()> {
    println!(
        "| records | appends | a read | memory | start after a kill |\n\
         | --- | --- | --- | --- | --- |"
    );

    let (address, mut count) = (free_addresses(1)?.swap_remove(0), 0);
    let (mut member, client) = start("commit-log", place, &address).await?;
    let log = DistributedLog::over(client);
    for mib in [128, 1_024, 10_240] {
        let (began, new) = (Instant::now(), (mib << 10) - std::mem::replace(&mut count, mib << 10));
        let produce = async |log: DistributedLog, batches| {
            for _ in 0..batches {
                log.append_batch(&BATCH).await?;
            }
            Result::Ok(())
        };
        let producers =
            (0..PRODUCERS).map(|_| produce(log.clone(), new / PRODUCERS / BATCH.len() as u64));
        JoinSet::from_iter(producers).join_all().await.into_iter().collect::<Result<()>>()?;
        let (appends, began) =
            (u128::from(new >> 10) * 1_000_000 / began.elapsed().as_micros(), Instant::now());
        for read in 0..READS {
            // A large prime spreads the reads over the log.
            assert_eq!(log.read(read * 2_654_435_761 % count).await?, RECORD[..]);
        }
        let (read, memory): (Duration, _) =
            (began.elapsed() / u32::try_from(READS)?, memory_mib(&member)?);
        drop(member);

        let began = Instant::now();
        (member, _) = start("commit-log", place, &address).await?;
        assert_eq!(log.usage().await?.offsets, 0..count);
        println!(
            "| {mib} MiB | {appends} MiB/s | {} µs | {memory} MiB | {} ms |",
            read.as_micros(),
            began.elapsed().as_millis()
        );
    }
    Ok(())
}

/// Finds the most bytes in a leader's folder, while clients append under a limit, a backup is
/// taken, and a member joins.
pub async fn space(place: &Path) -> Result<()> {
    let (folder, mut most) = (place.join("leader"), 0);
    let leader = CommitLog::builder(&folder)?.start().await?;
    let log = DistributedLog::at(&leader)?;
    log.retain(Some(64 << 20)).await?;

    let append = async |mib| {
        for _ in 0..4 * mib {
            log.append_batch(&BATCH).await?;
        }
        Result::Ok(())
    };
    let copy = async {
        let mut backup = log.cluster().backup().await?;
        while backup.next().await?.is_some() {}
        let joiner = CommitLog::open_on(MemDisk::new(), LogOptions::new())?;
        let builder =
            Raft::<CommitLog>::builder_with(place.join("learner"), CommitLog::NAME, joiner)
                .learner()
                .join(leader.address());
        Result::Ok(
            builder
                .log_store(MemLog::default())
                .snapshot_store(MemSnapshots::default())
                .start()
                .await?
                .shutdown()
                .await?,
        )
    };

    let mut work =
        std::pin::pin!(async { append(512).await.and(tokio::try_join!(append(512), copy)) });
    while tokio::time::timeout(Duration::from_millis(5), &mut work)
        .await
        .ok()
        .transpose()?
        .is_none()
    {
        let files = ["log", "records/log"]
            .into_iter()
            .flat_map(|part| fs::read_dir(folder.join(part)))
            .flatten()
            .flatten();
        most =
            most.max(files.flat_map(|file| file.metadata()).map(|file| file.blocks() * 512).sum());
    }
    println!("a leader with 64 MiB of records has taken at most {} MiB", most >> 20);
    Ok(leader.shutdown().await?)
}
