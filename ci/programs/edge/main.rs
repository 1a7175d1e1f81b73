//! Members and clients of our own services, as ordinary programs: `edge SERVICE ADDRESS MEMBERS`,
//! where a client's address is `-`.
//!
//! The counter uses TLS. `ci/programs/run` runs them under the storm.

#![expect(
    clippy::disallowed_types,
    reason = "an ordinary program, whose randomness the storm supplies"
)]

mod folder;

use std::hash::{BuildHasher as _, RandomState};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_raft::server::network::{Standard, Tcp, Tls};
use squall_raft::{Applying, ClusterClient, Machine, Native, Raft};
use squall_services::commit_log::{CommitLog, DistributedLog};
use squall_services::objects::{Objects, Store};

type Outcome<T = ()> = Result<T, Box<dyn std::error::Error>>;

#[derive(Default, Serialize, Deserialize)]
struct Counter(u64);

impl Machine for Counter {
    type Command = u64;
    type Answer = u64;
    fn apply(&mut self, add: u64, _: &Applying) -> u64 {
        self.0 = self.0.wrapping_add(add);
        self.0
    }
}

/// Runs the member of a builder, with frequent snapshots and small segments, until it halts or gets
/// SIGINT.
macro_rules! serve {
    ($builder:expr, $address:expr, $members:expr) => {{
        let builder = $builder.listen($address).join($members).snapshot_every(20);
        let raft = builder
            .tune(|config| {
                (config.snapshots.trailing_entries, config.log.segment_bytes) = (2, 4 << 20)
            })
            .start()
            .await?;
        tokio::select! {
            biased;
            halted = raft.ended() => Err(halted.into()),
            _ = tokio::signal::ctrl_c() => Ok(raft.shutdown().await?),
        }
    }};
}

#[tokio::main]
async fn main() -> Outcome {
    let words = Vec::from_iter(std::env::args().skip(1));
    let tls = |role| {
        Tls::from_files(
            "keys/authority.pem",
            format!("keys/{role}.pem"),
            format!("keys/{role}.key"),
        )
    };

    match Vec::from_iter(words.iter().map(String::as_str))[..] {
        ["counter", "-", members] => {
            let network =
                Standard::new(Native::without_disk(), tls("client")?.over(Tcp::default()));
            let client = ClusterClient::connect(network, members).await?;
            loop {
                record("add", "1", async {
                    Ok(client.apply::<Counter>(1).await?.answer.to_string())
                })
                .await?;
            }
        }
        ["objects", "-", members] => use_objects(Store::connect(members).await?).await,
        ["log", "-", members] => use_log(DistributedLog::connect(members).await?).await,
        ["counter", address, members] => {
            serve!(Raft::<Counter>::builder("deep/data").tls(tls("member")?), address, members)
        }
        ["objects", address, members] => {
            serve!(Raft::<Objects>::builder("deep/data"), address, members)
        }
        ["log", address, members] => serve!(CommitLog::builder("deep/data")?, address, members),
        ["folder"] => folder::check(),
        _ => Err("usage: edge counter|objects|log ADDRESS MEMBERS, or edge folder".into()),
    }
}

fn number() -> String {
    (RandomState::new().hash_one(()) >> 34).to_string()
}

async fn record(f: &str, value: &str, operation: impl Future<Output = Outcome<String>>) -> Outcome {
    println!(r#"{{"type":"invoke","f":"{f}","value":{value}}}"#);
    let answer = operation.await?;
    println!(r#"{{"type":"ok","f":"{f}","value":{answer}}}"#);
    tokio::time::sleep(Duration::from_millis(50)).await;
    Ok(())
}

async fn use_objects(store: Store) -> Outcome {
    loop {
        let (read, value) = (
            async {
                Ok(store
                    .get("k")
                    .await?
                    .map_or("null".into(), |it| it.value.escape_ascii().to_string()))
            },
            number(),
        );
        record("read", "null", read).await?;
        record("write", &value, async {
            Ok(store.put("k", value.clone()).await.map(|_| value.clone())?)
        })
        .await?;
    }
}

async fn use_log(log: DistributedLog) -> Outcome {
    loop {
        let value = number();
        record("append", &value, async {
            Ok(log.append(value.clone()).await.map(|_| value.clone())?)
        })
        .await?;
        let all = async {
            let records = log.read_batch(0, 8_000).await?;
            Ok(format!(
                "[{}]",
                Vec::from_iter(records.iter().map(|it| it.payload.escape_ascii().to_string()))
                    .join(",")
            ))
        };
        record("read", "null", all).await?;
    }
}
