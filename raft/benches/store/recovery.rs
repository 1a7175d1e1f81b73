//! Recovery of a log from a warm page cache, and reading back all its entries, compared with plain
//! reads of its files.
//!
//! - Plain reads go through one buffer of 1 MiB and ignore the content.
//! - A recovery checks every byte and ends with the newest entries in memory, as many as the cache
//!   holds.
//! - A dry run checks the same bytes but only counts entries. It shows how much of a recovery is
//!   checking.
//!
//! Contenders take turns, and figures are medians. Contenders for the same kind of log share one
//! folder, because two logs are stored in the page cache differently.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::Path;
use std::time::{Duration, Instant};

use squall_raft::server::files::{Disk as _, Place};
use squall_raft::store::recovery::DryRun;
use squall_raft::store::{Identity, Options};
use squall_raft::types::LogIndex;

use super::contest::{Contender, Shape, empty};
use super::squall::{Store, options};
use super::table::decimal;

const LOG_BYTES: usize = 1 << 30;
const BUFFER_BYTES: usize = 1 << 20;

/// A contender: a log that is filled as for appends, and a way to recover it.
pub struct Recoverer {
    pub name: &'static str,
    pub log: Contender,
    /// Recovers this many entries and returns the time that it took.
    pub recover: fn(&Path, usize) -> Duration,
}

/// The store.
pub const fn squall() -> Recoverer {
    Recoverer { name: "squall", log: super::squall::contender(), recover }
}

/// A dry run of the store, which keeps no entries in memory.
pub const fn dry_run() -> Recoverer {
    Recoverer { name: "dry run", recover: recover_dry, ..squall() }
}

/// Plain reads of the store's files. A recovery can hardly be faster.
pub const fn reading() -> Recoverer {
    Recoverer { name: "reading", recover: |folder, _| read(&folder.join("log")), ..squall() }
}

/// The store with an empty cache, reading every entry from the first one on, as for a follower far
/// behind.
pub const fn reading_back() -> Recoverer {
    Recoverer { recover: read_back, ..squall() }
}

/// Measures and prints the rows that begin with `what`. The first contender is compared with the
/// others.
pub fn measure(
    folder: &Path,
    what: &str,
    recoverers: &[Recoverer],
    rounds: usize,
    wanted: &dyn Fn(&str) -> bool,
) {
    let shapes = [(256, 256), (4 << 10, 16), (64 << 10, 16), (1 << 20, 1)];
    let shapes = shapes.map(|(payload_bytes, batch)| Shape {
        payload_bytes,
        batch,
        syncs: false,
        appends: LOG_BYTES / (payload_bytes * batch),
    });
    let name = |shape: &Shape| format!("{what}-{}-x{}", shape.payload_bytes, shape.batch);
    let wanted: Vec<Shape> = shapes.into_iter().filter(|shape| wanted(&name(shape))).collect();
    if wanted.is_empty() {
        return;
    }

    println!("\n{:<28}{:<18}{:>12}{:>12}{:>8}", "row", "contender", "ms", "MB/s", "ratio");
    for shape in wanted {
        let medians_us = row(folder, &shape, recoverers, rounds);
        for (at, us) in medians_us.iter().enumerate() {
            let row = if at == 0 { name(&shape) } else { String::new() };
            let ratio = if at == 0 { String::new() } else { decimal(*us, medians_us[0]) };
            let megabytes = decimal((shape.appends * shape.batch_bytes()) as u64, *us);
            println!(
                "{row:<28}{:<18}{:>12}{megabytes:>12}{ratio:>8}",
                recoverers[at].name,
                decimal(*us, 1_000)
            );
        }
    }
}

/// The median time of each contender in microseconds.
fn row(folder: &Path, shape: &Shape, recoverers: &[Recoverer], rounds: usize) -> Vec<u64> {
    let folders: Vec<_> = recoverers
        .iter()
        .map(|recoverer| folder.join(format!("recovery-{}", recoverer.log.name)))
        .collect();
    let recover = |at: usize| (recoverers[at].recover)(&folders[at], shape.appends * shape.batch);
    for (at, recoverer) in recoverers.iter().enumerate() {
        if !folders[..at].contains(&folders[at]) {
            fill(&folders[at], shape, &recoverer.log);
            sync(&folders[at]);
        }
        recover(at);
    }

    let mut figures_us = vec![Vec::new(); recoverers.len()];
    for round in 0..rounds {
        for turn in 0..recoverers.len() {
            let at = (round + turn) % recoverers.len();
            figures_us[at].push(u64::try_from(recover(at).as_micros()).unwrap_or(u64::MAX));
        }
    }

    folders.iter().for_each(|folder| empty(folder));
    figures_us.iter_mut().for_each(|figures| figures.sort_unstable());
    figures_us.iter().map(|figures| figures[figures.len() / 2]).collect()
}

fn fill(folder: &Path, shape: &Shape, contender: &Contender) {
    empty(folder);
    let payloads = shape.payloads();
    let mut log = (contender.open)(folder, shape);
    for _ in 0..shape.appends {
        log.prepare(&payloads);
        log.append();
    }
}

/// Syncs all files, because a later write-back would slow down the measured reads.
fn sync(folder: &Path) {
    for entry in fs::read_dir(folder).expect("a folder of benches") {
        let path = entry.expect("it can be listed").path();
        if path.is_dir() {
            sync(&path);
        } else {
            File::open(path).and_then(|file| file.sync_all()).expect("a file of benches");
        }
    }
}

fn recover(folder: &Path, count: usize) -> Duration {
    let began = Instant::now();
    let (store, recovered) = Store::recover(folder);
    let elapsed = began.elapsed();
    assert_eq!(recovered.log.len(), count);
    drop(store);
    elapsed
}

fn read_back(folder: &Path, count: usize) -> Duration {
    let (mut store, recovered) = Store::boot(folder, Options { cache_bytes: 0, ..options() });
    let began = Instant::now();
    let mut next = LogIndex(1);
    while let Some(id) = recovered.log.id_at(next) {
        next = store.read_back(id).last().expect("the entry itself, at least").id.index.next();
    }
    let elapsed = began.elapsed();
    assert_eq!(next, LogIndex(count as u64 + 1));
    elapsed
}

fn recover_dry(folder: &Path, count: usize) -> Duration {
    let mut files = Place::find(folder).expect("a folder of benches").read_only();
    let began = Instant::now();
    let (mut dry_run, mut op) = DryRun::start(Identity::default());
    loop {
        let reply = files.execute(&op).expect("a file of benches");
        match dry_run.step(reply).expect("an intact log") {
            Ok(next) => op = next,
            Err(forecast) => {
                assert_eq!(forecast.entries, count as u64);
                return began.elapsed();
            }
        }
    }
}

fn read(log: &Path) -> Duration {
    let mut buffer = vec![0; BUFFER_BYTES];
    let began = Instant::now();
    for entry in fs::read_dir(log).expect("a folder of benches") {
        let mut file =
            File::open(entry.expect("it can be listed").path()).expect("a file of benches");
        while file.read(&mut buffer).expect("a file of benches") > 0 {}
    }
    began.elapsed()
}
