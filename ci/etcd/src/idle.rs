//! Measures the cost of a write beside watchers of other keys: one member in a process of its own,
//! with the default settings.

use std::path::Path;
use std::time::{Duration, Instant};

use squall_services::objects::{Keys, Store};
use tokio::task::JoinSet;

use crate::cpu::threads_ns;
use crate::speed::{ROUNDS, VALUE, median};
use crate::{Result, free_addresses, size};

const WATCHERS: u64 = 10_000;
const SPAN: Duration = Duration::from_secs(3);

/// The time in which new watchers get their first, empty page.
const SETTLING: Duration = Duration::from_secs(1);

pub async fn measure(place: &Path) -> Result<()> {
    let address = free_addresses(1)?.swap_remove(0);
    let (member, client) = size::start("objects", place, &address).await?;
    let (store, watching) = (Store::over(client), Store::connect(&address).await?);
    let processes = [member.0[0].id().to_string(), "self".to_owned()];
    println!(
        "| writers | pause | process | CPU time of a put | beside the watchers | of that |\n|{}",
        " --- |".repeat(6)
    );

    for (writers, pause) in
        [(16, 0), (1, 0), (1, 5), (1, 30)].map(|(writers, ms)| (writers, Duration::from_millis(ms)))
    {
        let (mut alone, mut watched) = (Vec::new(), Vec::new());
        for _ in 0..ROUNDS {
            alone.push(costs_ns(&store, &processes, writers, pause).await?);
            let mut watchers = watch(&watching).await?;
            watched.push(costs_ns(&store, &processes, writers, pause).await?);
            assert!(watchers.try_join_next().is_none(), "an idle watch has ended");
            watchers.shutdown().await;
        }
        for (at, process) in ["member", "client"].iter().enumerate() {
            let [alone, watched] = [&alone, &watched]
                .map(|turns| median(turns.iter().map(|costs| costs[at]).collect()));
            println!(
                "| {writers} | {pause:?} | {process} | {alone} ns | {watched} ns | {} % |",
                watched * 100 / alone
            );
        }
    }
    Ok(())
}

/// Half of the watchers have a key, and the others a prefix. The written keys are between theirs.
async fn watch(store: &Store) -> Result<JoinSet<()>> {
    let from = store.usage().await?.revision.next();
    let keys = (0..WATCHERS / 2).flat_map(|number| {
        [format!("{number}/key").into(), Keys::prefix(format!("{number}/prefix/"))]
    });
    let watchers = keys
        .map(|keys| store.watch(keys, from))
        .map(|mut watch| async move { drop(watch.next().await) })
        .collect();
    tokio::time::sleep(SETTLING).await;
    Ok(watchers)
}

/// The CPU time of each process for one put.
async fn costs_ns(
    store: &Store,
    processes: &[String],
    writers: u128,
    pause: Duration,
) -> Result<Vec<u128>> {
    let (began, before) = (
        Instant::now(),
        processes.iter().map(|process| threads_ns(process, "")).collect::<Result<Vec<_>>>()?,
    );
    let write = |(writer, store): (u128, Store)| async move {
        let mut puts = 0;
        while began.elapsed() < SPAN {
            store.put(format!("{}/other", (writer + puts * writers) % 5_000), VALUE).await?;
            puts += 1;
            if !pause.is_zero() {
                tokio::time::sleep(pause).await;
            }
        }
        Result::Ok(puts)
    };

    let writers = JoinSet::from_iter((0..writers).zip(std::iter::repeat(store.clone())).map(write));
    let puts = writers.join_all().await.into_iter().sum::<Result<u128>>()?;
    processes
        .iter()
        .zip(before)
        .map(|(process, before)| Ok(threads_ns(process, "")?.saturating_sub(before) / puts))
        .collect()
}
