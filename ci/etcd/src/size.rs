//! Measures how the object store grows with its keys: one member in a process of its own, with the default settings.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use squall_services::objects::{Op, Store, Txn};
use tokio::task::JoinSet;

use crate::speed::VALUE;
use crate::{Processes, Result, free_addresses};

const KEYS_PER_TXN: u64 = 1_000;
const CALLERS: u64 = 256;

/// So many puts include several snapshots, also of the largest store.
const PUTS: u64 = 2_048_000;
const GETS: u64 = 256_000;

pub async fn measure(place: &Path) -> Result<()> {
    println!("| keys | puts per second | gets per second | start | memory after it |\n| --- | --- | --- | --- | --- |");
    for keys in [10_000, 100_000, 1_000_000] {
        let (folder, address) = (place.join(keys.to_string()), free_addresses(1)?.swap_remove(0));
        let (member, store) = start(&folder, &address).await?;
        for first in (0..keys).step_by(KEYS_PER_TXN.try_into()?) {
            store
                .txn((first..first + KEYS_PER_TXN).map(|number| Op::put(key(number), VALUE)).fold(Txn::new(), Txn::then))
                .await?;
        }
        let (puts, gets) = (per_second(&store, keys, PUTS, true).await?, per_second(&store, keys, GETS, false).await?);
        store.cluster().snapshot(address.as_str()).await?;
        drop((member, store));

        let began = Instant::now();
        let (member, store) = start(&folder, &address).await?;
        assert_eq!(store.usage().await?.keys, keys);
        let (start_ms, status) =
            (began.elapsed().as_millis(), std::fs::read_to_string(format!("/proc/{}/status", member.0[0].id()))?);
        let kib = status.split_once("VmRSS:").and_then(|(_, rest)| rest.split_whitespace().next()).unwrap_or_default();
        println!("| {keys} | {puts} | {gets} | {start_ms} ms | {} MiB |", kib.parse::<u64>()? >> 10);
    }
    Ok(())
}

fn key(number: u64) -> String {
    format!("keys/{number:011}")
}

async fn start(folder: &Path, address: &str) -> Result<(Processes, Store)> {
    let member = Processes(vec![Command::new(std::env::current_exe()?).arg("objects").arg(folder).args([address, ""]).spawn()?]);
    for _ in 0..6_000 {
        tokio::time::sleep(Duration::from_millis(10)).await;
        if let Ok(store) = Store::connect(address).await {
            return Ok((member, store.within(Duration::from_secs(60))));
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
                if are_puts { store.put(key, VALUE).await.map(drop)? } else { store.get(key).await.map(drop)? }
            }
            Result::Ok(())
        }
    };
    JoinSet::from_iter((0..CALLERS).map(call)).join_all().await.into_iter().collect::<Result<()>>()?;
    Ok(u128::from(calls) * 1_000_000 / began.elapsed().as_micros())
}
