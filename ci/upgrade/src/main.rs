//! Upgrades a cluster of real processes one by one under writes, and takes it back.
//!
//! `ci/upgrade/run` builds this program against the last release and against today's engine, so it
//! may use only names that both have. It is a member, a client, or the test that starts those.
//! Read next: [`cluster`].
#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "real processes, on the wall clock"
)]

mod cluster;
mod roles;

use std::collections::BTreeMap;
use std::error::Error;
use std::path::Path;
use std::process::ExitCode;

use squall_raft::NodeId;

use crate::cluster::{Cluster, Release, Stop};

type Outcome<T> = Result<T, Box<dyn Error + Send + Sync>>;

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

#[tokio::main(worker_threads = 2)]
async fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match run(&arguments.iter().map(String::as_str).collect::<Vec<_>>()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn run(arguments: &[&str]) -> Outcome<()> {
    let by_node = |addresses: &[&str]| -> BTreeMap<_, _> {
        NODES.into_iter().zip(addresses.iter().map(ToString::to_string)).collect()
    };
    match *arguments {
        ["test", old, new, folder] => {
            test([Path::new(old), Path::new(new)], Path::new(folder)).await
        }
        [mode @ ("begin" | "serve"), id, folder, ref addresses @ ..] => {
            roles::serve(
                mode == "begin",
                NodeId(id.parse()?),
                Path::new(folder),
                by_node(addresses),
            )
            .await
        }
        ["write", key, ref addresses @ ..] => roles::write(key, &by_node(addresses)).await,
        _ => Err("expected the arguments `test OLD NEW FOLDER`; ci/upgrade/run gives them".into()),
    }
}

async fn test(programs: [&Path; 2], folder: &Path) -> Outcome<()> {
    use Release::{New, Old};
    // The second upgrade meets folders that the old release has written to after the new one.
    let upgraded = [(New, Stop::Shutdown), (Old, Stop::Kill), (New, Stop::Kill)];
    for (bootstrapper, rounds) in [(Old, &upgraded[..]), (New, &[(Old, Stop::Shutdown)][..])] {
        let folder = folder.join(format!("founded-by-{bootstrapper}"));
        let rolled = roll(programs, &folder, bootstrapper, rounds).await;
        rolled.map_err(|error| format!("{error}; the logs are in {}", folder.display()))?;
    }
    Ok(())
}

/// Bootstraps a cluster, and in each round restarts one member after the other with a release.
async fn roll(
    programs: [&Path; 2],
    folder: &Path,
    bootstrapper: Release,
    rounds: &[(Release, Stop)],
) -> Outcome<()> {
    println!("the {bootstrapper} release founds a cluster");
    let mut cluster = Cluster::start(programs, folder, bootstrapper)?;
    cluster.writes_go_on().await?;
    for (release, stop) in rounds {
        for node in NODES {
            // The member misses so many writes that it needs a snapshot. The two others are the
            // only quorum meanwhile.
            cluster.stop(node, *stop).await?;
            cluster.writes_go_on().await?;
            cluster.restart(node, *release)?;
            cluster.has_all_writes(node).await?;
            // Each release leads the other one, and takes over from it.
            for leader in NODES {
                cluster.hand_over(leader).await?;
                cluster.writes_go_on().await?;
            }
            println!(
                "node {node} runs the {release} release after a {stop:?}, has every write, and \
                 each member has led"
            );
        }
    }
    println!("every member has all {} acknowledged writes, each once", cluster.finish().await?);
    Ok(())
}
