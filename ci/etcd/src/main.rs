//! Measures writes through the handle beside those of etcd, in one run. `ci/peers/README.md` has the method and the figures.

#![expect(clippy::disallowed_types, clippy::disallowed_methods, reason = "it measures real time")]

mod etcd;
mod squall;

use std::path::Path;
use std::process::Child;
use std::time::{Duration, Instant};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

const VALUE_BYTES: usize = 256;
const KEYS: u64 = 1_000;
const WRITERS: [u64; 3] = [1, 16, 256];

/// The systems take turns so often, because a shared machine changes its speed. The median counts.
const ROUNDS: usize = 5;
const SPAN: Duration = Duration::from_secs(2);

/// A cluster of three processes, which are killed when it is dropped.
struct Processes(Vec<Child>);

impl Drop for Processes {
    fn drop(&mut self) {
        self.0.iter_mut().for_each(|child| _ = (child.kill(), child.wait()));
    }
}

#[derive(Clone)]
enum Client {
    Etcd(etcd::Client),
    Squall(squall::Client),
}

impl Client {
    async fn put(&self, writer: u64, key: u64, value: &str) -> Result<()> {
        match self {
            Self::Etcd(client) => client.put(writer, key, value).await,
            Self::Squall(client) => Ok(client.apply::<squall::Map>((key, value.to_owned())).await.map(drop)?),
        }
    }
}

/// Addresses on loopback that were free a moment ago.
fn free_addresses(count: usize) -> Result<Vec<String>> {
    let listeners = (0..count).map(|_| std::net::TcpListener::bind("127.0.0.1:0")).collect::<std::io::Result<Vec<_>>>()?;
    listeners.iter().map(|listener| Ok(listener.local_addr()?.to_string())).collect()
}

/// Returns the writes per second, and the 99th percentile of their latency in microseconds.
async fn measure(client: &Client, writers: u64) -> Result<(u128, u128)> {
    let began = Instant::now();
    let write = |writer: u64| {
        let (client, value) = (client.clone(), "x".repeat(VALUE_BYTES));
        tokio::spawn(async move {
            let mut latencies = Vec::new();
            while began.elapsed() < SPAN {
                let sent = Instant::now();
                client.put(writer, (writer + latencies.len() as u64 * writers) % KEYS, &value).await?;
                latencies.push(sent.elapsed().as_micros());
            }
            Result::Ok(latencies)
        })
    };
    let mut latencies = Vec::new();
    for writer in Vec::from_iter((0..writers).map(write)) {
        latencies.extend(writer.await??);
    }
    let per_second = latencies.len() as u128 * 1_000_000 / began.elapsed().as_micros();
    latencies.sort_unstable();
    Ok((per_second, latencies[latencies.len() * 99 / 100]))
}

async fn compare(place: &Path) -> Result<()> {
    let (_etcd, of_etcd) = etcd::start(&place.join("etcd")).await?;
    let (_plain, plain) = squall::start(&place.join("plain"), false).await?;
    let (_secure, secure) = squall::start(&place.join("tls"), true).await?;
    let systems =
        [("etcd", Client::Etcd(of_etcd)), ("Squall", Client::Squall(plain)), ("Squall with TLS", Client::Squall(secure))];
    println!("| writers | system | writes per second | of etcd's | 99th percentile |\n| --- | --- | --- | --- | --- |");
    for writers in WRITERS {
        let mut figures = [(); 3].map(|()| (Vec::new(), Vec::new()));
        for _ in 0..ROUNDS {
            for ((_, client), figures) in systems.iter().zip(&mut figures) {
                figures.extend([measure(client, writers).await?]);
            }
        }
        let median = |mut all: Vec<u128>| *all.select_nth_unstable(ROUNDS / 2).1;
        let figures = figures.map(|(rates, latencies)| (median(rates), median(latencies)));
        for ((name, _), (rate, latency_us)) in systems.iter().zip(figures) {
            println!("| {writers} | {name} | {rate} | {} % | {latency_us} µs |", rate * 100 / figures[0].0);
        }
    }
    Ok(())
}

#[tokio::main]
async fn main() -> Result<()> {
    if let [_, folder, address, list] = &Vec::from_iter(std::env::args())[..] {
        return squall::serve(folder.as_ref(), address, list).await;
    }
    // The temporary folder may lie in memory, where a sync costs nothing.
    let place = std::env::current_exe()?.with_file_name("beside-etcd");
    drop(std::fs::remove_dir_all(&place));
    let compared = compare(&place).await;
    std::fs::remove_dir_all(&place)?;
    compared
}
