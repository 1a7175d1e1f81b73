//! Measures the handle and the object store beside a peer, in one run.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use squall_services::objects::{Revision, Store};
use tokio::task::JoinSet;

use crate::cpu::{LAYERS, layers_ns};
use crate::messages::{Done, Put, Range, RangeResponse, WatchCreate, WatchResponse};
#[cfg(feature = "openraft")]
use crate::openraft::{self, Command};
use crate::{Processes, Result, etcd, floor, squall};

pub const VALUE: &str = match str::from_utf8(&[b'x'; 256]) {
    Ok(value) => value,
    Err(_) => unreachable!(),
};
pub const KEYS: u64 = 1_000;
const WATCHERS: u64 = 1_000;

/// The watchers are spread over this many clients, each with a connection of its own.
const WATCHING_CLIENTS: u64 = 4;

/// The systems take turns so often, because a shared machine changes its speed. The median counts.
pub const ROUNDS: usize = 5;
const SPAN: Duration = Duration::from_secs(2);

#[derive(Clone)]
pub enum Client {
    Etcd(etcd::Client),
    Map(squall::Client),
    /// A store for the callers, and its address for the watchers.
    Store(Store, String),
    #[cfg(feature = "openraft")]
    Handle(squall_raft::Raft<squall::Map>),
    #[cfg(feature = "openraft")]
    QuickHandle(squall_raft::Raft<squall::QuickMap>),
    #[cfg(feature = "openraft")]
    Openraft(openraft::Raft),
    #[cfg(feature = "openraft")]
    RemoteOpenraft(openraft::Client),
}

/// A name, the processes of the members, and their client.
struct System(&'static str, Processes, Client);

#[derive(Clone, Copy, Debug)]
enum Work {
    Puts,
    Ranges,
    /// Puts of one key, whose events are counted.
    Events,
}

impl Client {
    pub async fn put(&self, caller: u64, key: u64) -> Result<()> {
        match self {
            Self::Etcd(client) => {
                let put =
                    Put { key: key.to_string().into(), value: VALUE.into(), ..Put::default() };
                client.call(caller, "KV/Put", &put).await.map(|Done { .. }| ())
            }
            Self::Map(client) => {
                Ok(client.apply::<squall::Map>((key, VALUE.to_owned())).await.map(drop)?)
            }
            Self::Store(store, _) => Ok(store.put(key.to_string(), VALUE).await.map(drop)?),
            #[cfg(feature = "openraft")]
            Self::Handle(raft) => Ok(raft.apply((key, VALUE.to_owned())).await.map(drop)?),
            #[cfg(feature = "openraft")]
            Self::QuickHandle(raft) => Ok(raft.apply((key, VALUE.to_owned())).await.map(drop)?),
            #[cfg(feature = "openraft")]
            Self::Openraft(raft) => {
                Ok(raft.client_write(Command::encode(&(key, VALUE.to_owned()))?).await.map(drop)?)
            }
            #[cfg(feature = "openraft")]
            Self::RemoteOpenraft(client) => {
                client.write(Command::encode(&(key, VALUE.to_owned()))?).await
            }
        }
    }

    /// A member that has lost its leadership passes its writes on, which is other work.
    fn is_at_follower(&self) -> bool {
        match self {
            #[cfg(feature = "openraft")]
            Self::Handle(raft) => !raft.status().is_leader(),
            #[cfg(feature = "openraft")]
            Self::QuickHandle(raft) => !raft.status().is_leader(),
            _ => false,
        }
    }

    async fn range(&self, caller: u64, key: u64) -> Result<()> {
        let found = match self {
            Self::Etcd(client) => {
                let range = Range { key: key.to_string().into(), ..Range::default() };
                client.call::<RangeResponse>(caller, "KV/Range", &range).await?.items.len()
            }
            Self::Store(store, _) => store.range(key.to_string()).await?.items.len(),
            _ => 0,
        };
        if found == 1 {
            Ok(())
        } else {
            Err(format!("found {found} items of the key {key}, expected one").into())
        }
    }

    /// Begins the watchers of key 0, which add their events to a count.
    async fn watch(&self, events: &Arc<AtomicU64>) -> Result<JoinSet<Result<()>>> {
        let (mut watchers, each) = (JoinSet::new(), WATCHERS / WATCHING_CLIENTS);
        for client in 0..WATCHING_CLIENTS {
            if let Self::Etcd(etcd) = self {
                let create = WatchCreate { key: "0".into(), ..WatchCreate::default() };
                let (mut answers, events) =
                    (etcd.watch(client * 64, &create, each.try_into()?).await?, Arc::clone(events));
                watchers.spawn(async move {
                    loop {
                        events.fetch_add(
                            answers.next::<WatchResponse>().await?.events.len() as u64,
                            Ordering::Relaxed,
                        );
                    }
                });
            } else if let Self::Store(_, address) = self {
                let store = Store::connect(address).await?;
                let from: Revision = store.usage().await?.revision.next();
                for _ in 0..each {
                    let (mut watch, events) = (store.watch("0", from), Arc::clone(events));
                    watchers.spawn(async move {
                        loop {
                            events.fetch_add(
                                watch.next().await?.events.len() as u64,
                                Ordering::Relaxed,
                            );
                        }
                    });
                }
            }
        }
        Ok(watchers)
    }
}

/// Returns the calls or events per second, the 99th percentile of the calls' latency in
/// microseconds, and the CPU time of a call in each layer.
async fn measure(
    System(_, members, client): &System,
    work: Work,
    callers: u64,
) -> Result<Vec<u128>> {
    let events = Arc::default();
    let watchers =
        if matches!(work, Work::Events) { Some(client.watch(&events).await?) } else { None };
    let (before_ns, began) = (layers_ns(members)?, Instant::now());
    let call = |caller: u64| {
        let client = client.clone();
        tokio::spawn(async move {
            let mut latencies = Vec::new();
            while began.elapsed() < SPAN {
                let (sent, key) =
                    (Instant::now(), (caller + latencies.len() as u64 * callers) % KEYS);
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

    if client.is_at_follower() {
        return Err("found another leader than at the start, expected the same; run again".into());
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
    let costs_ns = layers_ns(members)?
        .into_iter()
        .zip(before_ns)
        .map(|(now, before)| now.saturating_sub(before));
    latencies.sort_unstable();
    let costs_ns = costs_ns.map(|ns| ns / latencies.len() as u128);
    Ok([per_second, latencies[latencies.len() * 99 / 100]].into_iter().chain(costs_ns).collect())
}

pub fn median(mut turns: Vec<u128>) -> u128 {
    let middle = turns.len() / 2;
    *turns.select_nth_unstable(middle).1
}

/// Prints a table. The first system is the peer.
async fn compare(systems: &[System], rows: &[(Work, u64)]) -> Result<()> {
    let layers = LAYERS.join(" | ");
    println!(
        "| work | callers | system | per second | of the peer's | 99th percentile | CPU time: \
         {layers} |"
    );
    println!("|{}", " --- |".repeat(6 + LAYERS.len()));

    for &(work, callers) in rows {
        let mut turns = vec![Vec::new(); systems.len()];
        for _ in 0..ROUNDS {
            for (system, turns) in systems.iter().zip(&mut turns) {
                turns.push(measure(system, work, callers).await?);
            }
        }

        let figure = |system: usize, at: usize| {
            median(turns[system].iter().map(|figures| figures[at]).collect())
        };
        for (at, System(name, ..)) in systems.iter().enumerate() {
            let (rate, latency_us) = (figure(at, 0), figure(at, 1));
            let cost = |layer| {
                Some(figure(at, 2 + layer))
                    .filter(|ns| *ns > 0)
                    .map(|ns| format!("{ns} ns"))
                    .unwrap_or_default()
            };
            let costs = Vec::from_iter((0..LAYERS.len()).map(cost)).join(" | ");
            println!(
                "| {work:?} | {callers} | {name} | {rate} | {} % | {latency_us} µs | {costs} |",
                rate * 100 / figure(0, 0)
            );
        }
    }
    Ok(())
}

async fn etcd(place: &Path) -> Result<System> {
    let (members, client) = etcd::start(&place.join("etcd"), 3).await?;
    Ok(System("etcd", members, Client::Etcd(client)))
}

pub async fn of_the_handle(place: &Path) -> Result<()> {
    compare_synced(place, etcd(place).await?, &HANDLES).await
}

#[cfg(feature = "openraft")]
pub async fn beside_openraft(place: &Path) -> Result<()> {
    let (members, client) = openraft::start(&place.join("openraft")).await?;
    let peer = System("openraft", members, Client::RemoteOpenraft(client));
    compare_synced(place, peer, &HANDLES[..2]).await
}

/// The name of a row, its kind of member, and whether it has TLS.
type Handle = (&'static str, &'static str, bool);

const HANDLES: [Handle; 3] = [
    ("Squall, quick", "quick-map", false),
    ("Squall, default", "map", false),
    ("Squall, quick with TLS", "quick-map", true),
];

async fn compare_synced(place: &Path, peer: System, handles: &[Handle]) -> Result<()> {
    let mut systems = vec![peer];
    for &(name, kind, has_tls) in handles {
        let (members, client) = squall::start(&place.join(name), kind, has_tls).await?;
        systems.push(System(name, members, Client::Map(client)));
    }
    floor::print(place)?;
    compare(&systems, &[1, 16, 256].map(|writers| (Work::Puts, writers))).await
}

pub async fn of_the_store(place: &Path) -> Result<()> {
    let (members, client) = squall::start(&place.join("store"), "objects", false).await?;
    let address = client.members().await?.swap_remove(0).address.unwrap_or_default();
    let systems = [
        etcd(place).await?,
        System("Squall", members, Client::Store(Store::over(client), address)),
    ];
    compare(
        &systems,
        &[(Work::Puts, 256), (Work::Ranges, 256), (Work::Events, 1), (Work::Events, 16)],
    )
    .await
}

/// All members run in this process, so their CPU time counts as the client's.
#[cfg(feature = "openraft")]
pub async fn in_memory() -> Result<()> {
    use squall_raft::{Machine, Raft};

    fn leader<M: Machine>(members: &[Raft<M>]) -> Result<Raft<M>> {
        Ok(members.iter().find(|it| it.status().is_leader()).ok_or("found no leader")?.clone())
    }

    let (_, quick) = Raft::cluster_in_memory(3).await?;
    let (_, default) = Raft::cluster_in_memory(3).await?;
    let systems = [
        ("openraft", Client::Openraft(openraft::start_in_memory().await?)),
        ("Squall, quick", Client::QuickHandle(leader(&quick)?)),
        ("Squall, default", Client::Handle(leader(&default)?)),
    ];
    let systems = systems.map(|(name, client)| System(name, Processes(Vec::new()), client));
    compare(&systems, &[1, 256, 4_096].map(|writers| (Work::Puts, writers))).await
}
