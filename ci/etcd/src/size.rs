//! Measures how the object store grows with its keys: one member in a process of its own, with the
//! default settings.

use std::path::Path;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use squall_raft::Native;
use squall_raft::server::network::{Standard, Tcp};
use squall_services::objects::{Op, Store, Txn};
use tokio::task::JoinSet;

use crate::speed::VALUE;
use crate::squall::Client;
use crate::{Processes, Result, free_addresses};

const KEYS_PER_TXN: u64 = 1_000;
const CALLERS: u64 = 256;

/// This many puts include several snapshots, also of the largest store.
const PUTS: u64 = 2_048_000;
const GETS: u64 = 256_000;

pub async fn measure(place: &Path) -> Result<()> {
    println!(
        "| keys | puts per second | gets per second | start | memory after it |\n\
         | --- | --- | --- | --- | --- |"
    );
    for keys in [10_000, 100_000, 1_000_000] {
        let (folder, address) = (place.join(keys.to_string()), free_addresses(1)?.swap_remove(0));
        let (member, client) = start("objects", &folder, &address).await?;
        let store = Store::over(client);
        for first in (0..keys).step_by(KEYS_PER_TXN.try_into()?) {
            store
                .txn(
                    (first..first + KEYS_PER_TXN)
                        .map(|number| Op::put(key(number), VALUE))
                        .fold(Txn::new(), Txn::then),
                )
                .await?;
        }
        let (puts, gets) = (
            per_second(&store, keys, PUTS, true).await?,
            per_second(&store, keys, GETS, false).await?,
        );
        store.cluster().snapshot(address.as_str()).await?;
        drop((member, store));

        let began = Instant::now();
        let (member, client) = start("objects", &folder, &address).await?;
        let store = Store::over(client);
        assert_eq!(store.usage().await?.keys, keys);
        println!(
            "| {keys} | {puts} | {gets} | {} ms | {} MiB |",
            began.elapsed().as_millis(),
            memory_mib(&member)?
        );
    }
    Ok(())
}

fn key(number: u64) -> String {
    format!("keys/{number:011}")
}

pub fn memory_mib(member: &Processes) -> Result<u64> {
    mib_of(&member.0[0], "VmRSS:")
}

pub fn mib_of(process: &Child, field: &str) -> Result<u64> {
    let status = std::fs::read_to_string(format!("/proc/{}/status", process.id()))?;
    let kib = status
        .split_once(field)
        .and_then(|(_, rest)| rest.split_whitespace().next())
        .unwrap_or_default();
    Ok(kib.parse::<u64>()? >> 10)
}

pub async fn start(machine: &str, folder: &Path, address: &str) -> Result<(Processes, Client)> {
    let member = Processes(vec![
        Command::new(std::env::current_exe()?)
            .arg(machine)
            .arg(folder)
            .args([address, ""])
            .spawn()?,
    ]);
    for _ in 0..6_000 {
        tokio::time::sleep(Duration::from_millis(10)).await;
        if let Ok(client) =
            Client::connect(Standard::new(Native::without_disk(), Tcp::default()), address).await
        {
            return Ok((member, client.within(Duration::from_secs(60))));
        }
    }
    Err("found no member within a minute".into())
}

async fn per_second(store: &Store, keys: u64, calls: u64, are_puts: bool) -> Result<u128> {
    let began = Instant::now();
    let call = |caller: u64| {
        let store = store.clone();
        async move {
            for call in (caller..calls).step_by(CALLERS.try_into()?) {
                // A large prime spreads the calls over the keys.
                let key = key(call * 2_654_435_761 % keys);
                if are_puts {
                    store.put(key, VALUE).await.map(drop)?
                } else {
                    store.get(key).await.map(drop)?
                }
            }
            Result::Ok(())
        }
    };

    JoinSet::from_iter((0..CALLERS).map(call))
        .join_all()
        .await
        .into_iter()
        .collect::<Result<()>>()?;
    Ok(u128::from(calls) * 1_000_000 / began.elapsed().as_micros())
}
