//! A steady load of puts for a minute, which includes snapshots. One system runs at a time.

use std::path::Path;
use std::time::Duration;

use squall_services::objects::Store;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::size::mib_of;
use crate::speed::{Client, KEYS};
use crate::{Processes, Result, etcd, squall};

const PUTS_PER_SECOND: u32 = 4_000;
const SECONDS: u32 = 60;
const WRITERS: u32 = 250;

pub async fn measure(place: &Path) -> Result<()> {
    println!(
        "| system | median | 99th percentile | 99.9th | most memory of a member |\n|{}",
        " --- |".repeat(5)
    );

    let (members, client) = etcd::start(&place.join("etcd"), 3).await?;
    load("etcd", members, Client::Etcd(client)).await?;
    let snapshots = std::fs::read_dir(place.join("etcd/0/member/snap"))?.flatten();
    assert!(
        snapshots.filter(|file| file.path().extension().is_some_and(|it| it == "snap")).count() > 0,
        "etcd took no snapshot"
    );

    for (name, machine) in [("the handle", "map"), ("the object store", "objects")] {
        let (members, client) = squall::start(&place.join(machine), machine, false).await?;
        let puts = if machine == "map" {
            Client::Map(client.clone())
        } else {
            Client::Store(Store::over(client.clone()), String::new())
        };
        let _members = load(name, members, puts).await?;
        for (.., status) in client.statuses().await {
            assert!(status?.snapshot.index.0 > 0, "a member of {name} took no snapshot");
        }
    }
    Ok(())
}

/// A latency counts from the time at which the put was due. So a stall delays all puts that should
/// have begun during it.
async fn load(name: &str, members: Processes, client: Client) -> Result<Processes> {
    let began = Instant::now();
    let write = |(writer, client): (u32, Client)| async move {
        let mut latencies = Vec::new();
        for put in (writer..PUTS_PER_SECOND * SECONDS).step_by(WRITERS.try_into()?) {
            // Timers have steps of a millisecond.
            let due =
                began + Duration::from_millis(u64::from(put) * 1_000 / u64::from(PUTS_PER_SECOND));
            let was_late = Instant::now() > due;
            tokio::time::sleep_until(due).await;
            let from = if was_late { due } else { Instant::now() };
            client.put(writer.into(), u64::from(put) % KEYS).await?;
            latencies.push(from.elapsed().as_micros());
        }
        Result::Ok(latencies)
    };

    let writers = JoinSet::from_iter((0..WRITERS).zip(std::iter::repeat(client)).map(write));
    let mut latencies = writers.join_all().await.into_iter().collect::<Result<Vec<_>>>()?.concat();
    latencies.sort_unstable();
    let [median, high, highest] =
        [500, 990, 999].map(|share| latencies[latencies.len() * share / 1_000]);
    let memory = members
        .0
        .iter()
        .try_fold(0, |most, member| mib_of(member, "VmHWM:").map(|mib| mib.max(most)))?;
    println!("| {name} | {median} µs | {high} µs | {highest} µs | {memory} MiB |");
    Ok(members)
}
