//! Handles of the last release and of today in one cluster, on loopback and real folders.
//!
//! `ci/upgrade/run` links this program with both engines, as the crates `old` and `new`.

mod services;

use std::fmt::Debug;
use std::net::TcpListener;
use std::path::Path;
use std::time::Duration;

use new::status::ProblemKind;
use serde::{Deserialize, Serialize};

type Outcome = Result<(), Box<dyn std::error::Error>>;

/// The longest wait for anything, even on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Version `V` of a state machine.
#[derive(Default, Serialize, Deserialize)]
struct Sum<const V: u32>(u64);

#[derive(Serialize, Deserialize)]
enum Command {
    /// Adds 1, and has this version.
    Add(u32),
    /// Only the second format of values carries `Some(())`.
    Echo(Option<()>),
    /// Its answer has this many bytes.
    Long(usize),
}

/// The state machine and its start, in one engine.
macro_rules! release {
    ($engine:ident, $start:ident) => {
        impl<const V: u32> $engine::Machine for Sum<V> {
            type Command = Command;
            type Answer = (Option<()>, String);
            const VERSION: u32 = V;

            fn apply(&mut self, command: Command, _: &$engine::Applying) -> Self::Answer {
                match command {
                    Command::Add(_) => self.0 += 1,
                    Command::Echo(value) => return (value, String::new()),
                    Command::Long(bytes) => return (None, "x".repeat(bytes)),
                }
                (Some(()), self.0.to_string())
            }

            fn version_of(command: &Command) -> u32 {
                if let Command::Add(version) = command { *version } else { 1 }
            }
        }

        async fn $start<const V: u32>(
            site: &Site<'_>,
            at: usize,
        ) -> Result<$engine::Raft<Sum<V>>, $engine::BuildError> {
            let builder = $engine::Raft::builder(site.folder.join(at.to_string()))
                .listen(&site.list[at])
                .join(&site.list);
            let builder = builder.tune(|config| {
                (config.snapshots.trailing_entries, config.log.segment_bytes) = (0, 4 << 20)
            });
            Ok(builder
                .election_timeout(Duration::from_secs(1))
                .join_within(TIMEOUT)
                .start()
                .await?
                .within(TIMEOUT))
        }
    };
}
release!(old, start_old);
release!(new, start_new);

struct Site<'a> {
    folder: &'a Path,
    list: Vec<String>,
}

async fn eventually(what: &str, holds: impl Fn() -> bool) -> Outcome {
    let wait = async {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, wait).await.map_err(|_| format!("expected that {what}").into())
}

#[track_caller]
fn assert_too_new(result: Result<impl Debug, new::Failure>) {
    assert!(
        matches!(result, Err(new::Failure::Refused(new::node::request::Refused::Unreadable))),
        "found {result:?}"
    );
}

#[tokio::main(worker_threads = 2)]
async fn main() -> Outcome {
    let folder = std::env::args().nth(1).ok_or("expected a folder; ci/upgrade/run gives one")?;
    // These ports are below those that the system gives out, so no connection takes one while its
    // member is down.
    let ports = (0..1_000)
        .map(|port| format!("127.0.0.1:{}", 29_000 + std::process::id() % 100 * 10 + port));
    let site = &Site {
        folder: Path::new(&folder),
        list: ports.filter(|at| TcpListener::bind(at).is_ok()).take(3).collect(),
    };

    services::commit_log(site).await?;
    services::objects(site).await?;

    println!(
        "handles of both releases found one cluster, and each client gets answers that it can read"
    );
    let (a, b, c) =
        tokio::join!(start_new::<2>(site, 0), start_old::<2>(site, 1), start_old::<2>(site, 2));
    let (a, b, c) = (a?, b?, c?);
    a.hand_over_to(a.id()).await?;
    assert_eq!(a.apply(Command::Add(2)).await?.answer, (Some(()), "1".to_owned()));
    assert_eq!(b.apply(Command::Add(2)).await?.answer, (None, "2".to_owned()));
    assert_too_new(a.apply(Command::Echo(Some(()))).await);

    println!("an old member takes over a snapshot with dropped answers");
    c.shutdown().await?;
    for _ in 0..9 {
        let client = old::ClusterClient::connect(old::Native::without_disk(), a.address())
            .await?
            .within(TIMEOUT);
        client.apply::<Sum<2>>(Command::Long(4 << 20)).await?;
    }
    a.snapshot().await?;
    let c = start_old::<2>(site, 2).await?;
    assert_eq!(c.read(|sum| sum.0).await?, 2);
    assert!(c.status().snapshot.index.0 > 0);

    println!("a newer version halts no old member, and can go back to the old release");
    a.shutdown().await?;
    let a = start_new::<3>(site, 0).await?;
    a.hand_over_to(a.id()).await?;
    assert_too_new(a.apply(Command::Add(3)).await);
    a.apply(Command::Add(2)).await?;
    let obstacle = format!("node {} runs version 2", b.id());
    let says_so = || {
        a.status()
            .problems
            .iter()
            .any(|it| it.kind == ProblemKind::Upgrade && it.text.contains(&obstacle))
    };
    eventually("the status names the old member", says_so).await?;
    a.client()?.backup().await?;
    a.shutdown().await?;
    let a = start_old::<2>(site, 0).await?;
    assert_eq!(a.read(|sum| sum.0).await?, 3);

    println!("the new version and the new format are used as soon as the last member is upgraded");
    let mut upgraded = Vec::new();
    for (at, member) in [a, b, c].into_iter().enumerate() {
        member.shutdown().await?;
        upgraded.push(start_new::<3>(site, at).await?);
    }
    eventually("the upgrade ends", || {
        upgraded.iter().all(|member| member.status().cluster_version == Some(3))
    })
    .await?;
    assert_eq!(upgraded[2].apply(Command::Echo(Some(()))).await?.answer.0, Some(()));
    assert_eq!(upgraded[2].apply(Command::Add(3)).await?.answer.1, "4");
    eventually("no problem is left", || {
        upgraded.iter().all(|member| member.status().problems.is_empty())
    })
    .await
}
