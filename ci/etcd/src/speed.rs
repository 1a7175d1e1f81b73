//! Measures the handle and the object store beside etcd, in one run.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use squall_services::objects::{Revision, Store};
use tokio::task::JoinSet;

use crate::messages::{Done, Put, Range, RangeResponse, WatchCreate, WatchResponse};
use crate::{Result, etcd, squall};

pub const VALUE: &str = match str::from_utf8(&[b'x'; 256]) {
    Ok(value) => value,
    Err(_) => unreachable!(),
};
const KEYS: u64 = 1_000;
const WATCHERS: u64 = 1_000;

/// The watchers are spread over so many clients, each with a connection of its own.
const WATCHING_CLIENTS: u64 = 4;

/// The systems take turns so often, because a shared machine changes its speed. The median counts.
pub const ROUNDS: usize = 5;
const SPAN: Duration = Duration::from_secs(2);

#[derive(Clone)]
enum Client {
    Etcd(etcd::Client),
    Map(squall::Client),
    /// A store for the callers, and its address for the watchers.
    Store(Store, String),
}

#[derive(Clone, Copy, Debug)]
enum Work {
    Puts,
    Ranges,
    /// Puts of one key, whose events are counted.
    Events,
}

impl Client {
    async fn put(&self, caller: u64, key: u64) -> Result<()> {
        match self {
            Self::Etcd(client) => {
                let put = Put { key: key.to_string().into(), value: VALUE.into(), ..Put::default() };
                client.call(caller, "KV/Put", &put).await.map(|Done { .. }| ())
            }
            Self::Map(client) => Ok(client.apply::<squall::Map>((key, VALUE.to_owned())).await.map(drop)?),
            Self::Store(store, _) => Ok(store.put(key.to_string(), VALUE).await.map(drop)?),
        }
    }

    async fn range(&self, caller: u64, key: u64) -> Result<()> {
        let found = match self {
            Self::Etcd(client) => {
                let range = Range { key: key.to_string().into(), ..Range::default() };
                client.call::<RangeResponse>(caller, "KV/Range", &range).await?.items.len()
            }
            Self::Store(store, _) => store.range(key.to_string()).await?.items.len(),
            Self::Map(_) => 0,
        };
        if found == 1 { Ok(()) } else { Err(format!("found {found} items of the key {key}, expected one").into()) }
    }

    /// Begins the watchers of key 0, which add their events to a count.
    async fn watch(&self, events: &Arc<AtomicU64>) -> Result<JoinSet<Result<()>>> {
        let (mut watchers, each) = (JoinSet::new(), WATCHERS / WATCHING_CLIENTS);
        for client in 0..WATCHING_CLIENTS {
            if let Self::Etcd(etcd) = self {
                let create = WatchCreate { key: "0".into(), ..WatchCreate::default() };
                let (mut answers, events) = (etcd.watch(client * 64, &create, each.try_into()?).await?, Arc::clone(events));
                watchers.spawn(async move {
                    loop {
                        events.fetch_add(answers.next::<WatchResponse>().await?.events.len() as u64, Ordering::Relaxed);
                    }
                });
            } else if let Self::Store(_, address) = self {
                let store = Store::connect(address).await?;
                let from: Revision = store.usage().await?.revision.next();
                for _ in 0..each {
                    let (mut watch, events) = (store.watch("0", from), Arc::clone(events));
                    watchers.spawn(async move {
                        loop {
                            events.fetch_add(watch.next().await?.events.len() as u64, Ordering::Relaxed);
                        }
                    });
                }
            }
        }
        Ok(watchers)
    }
}

/// Returns the calls or events per second, and the 99th percentile of the calls' latency in microseconds.
async fn measure(client: &Client, work: Work, callers: u64) -> Result<(u128, u128)> {
    let events = Arc::default();
    let watchers = if matches!(work, Work::Events) { Some(client.watch(&events).await?) } else { None };
    let began = Instant::now();
    let call = |caller: u64| {
        let client = client.clone();
        tokio::spawn(async move {
            let mut latencies = Vec::new();
            while began.elapsed() < SPAN {
                let (sent, key) = (Instant::now(), (caller + latencies.len() as u64 * callers) % KEYS);
                match work {
                    Work::Puts => client.put(caller, key).await?,
                    Work::Ranges => client.range(caller, key).await?,
                    Work::Events => client.put(caller, 0).await?,
                }
                latencies.push(sent.elapsed().as_micros());
            }
            Result::Ok(latencies)
        })
    };
    let mut latencies = Vec::new();
    for caller in Vec::from_iter((0..callers).map(call)) {
        latencies.extend(caller.await??);
    }
    let mut count = latencies.len() as u64;
    if let Some(mut watchers) = watchers {
        // The time ends when each watcher has each event.
        count *= WATCHERS;
        while events.load(Ordering::Relaxed) < count {
            watchers.try_join_next().transpose()?.transpose()?;
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }
    let per_second = u128::from(count) * 1_000_000 / began.elapsed().as_micros();
    latencies.sort_unstable();
    Ok((per_second, latencies[latencies.len() * 99 / 100]))
}

pub fn median(mut turns: Vec<u128>) -> u128 {
    *turns.select_nth_unstable(ROUNDS / 2).1
}

/// Prints a table. The first system is etcd.
async fn compare(systems: &[(&str, Client)], rows: &[(Work, u64)]) -> Result<()> {
    println!("| work | callers | system | per second | of etcd's | 99th percentile |\n| --- | --- | --- | --- | --- | --- |");
    for &(work, callers) in rows {
        let mut figures = vec![(Vec::new(), Vec::new()); systems.len()];
        for _ in 0..ROUNDS {
            for ((_, client), figures) in systems.iter().zip(&mut figures) {
                figures.extend([measure(client, work, callers).await?]);
            }
        }
        let figures = Vec::from_iter(figures.into_iter().map(|(rates, latencies)| (median(rates), median(latencies))));
        for ((name, _), (rate, latency_us)) in systems.iter().zip(&figures) {
            println!("| {work:?} | {callers} | {name} | {rate} | {} % | {latency_us} µs |", rate * 100 / figures[0].0);
        }
    }
    Ok(())
}

pub async fn of_the_handle(place: &Path) -> Result<()> {
    let (_etcd, of_etcd) = etcd::start(&place.join("etcd"), 3).await?;
    let (_plain, plain) = squall::start(&place.join("plain"), "map", false).await?;
    let (_secure, secure) = squall::start(&place.join("tls"), "map", true).await?;
    let systems = [("etcd", Client::Etcd(of_etcd)), ("Squall", Client::Map(plain)), ("Squall with TLS", Client::Map(secure))];
    compare(&systems, &[1, 16, 256].map(|writers| (Work::Puts, writers))).await
}

pub async fn of_the_store(place: &Path) -> Result<()> {
    let (_etcd, of_etcd) = etcd::start(&place.join("etcd"), 3).await?;
    let (_members, client) = squall::start(&place.join("store"), "objects", false).await?;
    let address = client.members().await?.swap_remove(0).address.unwrap_or_default();
    let systems = [("etcd", Client::Etcd(of_etcd)), ("Squall", Client::Store(Store::over(client), address))];
    compare(&systems, &[(Work::Puts, 256), (Work::Ranges, 256), (Work::Events, 1), (Work::Events, 16)]).await
}
