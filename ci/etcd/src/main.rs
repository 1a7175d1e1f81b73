//! Holds the handle and the object store against etcd, the handle against openraft, and the commit
//! log against a plain file. `ci/benchmarks.md` has the methods and the figures.

#![expect(clippy::disallowed_types, clippy::disallowed_methods, reason = "it measures real time")]

mod cpu;
mod etcd;
mod floor;
mod idle;
mod log;
mod messages;
#[cfg(feature = "openraft")]
mod openraft;
#[cfg(test)]
mod same;
mod size;
mod snapshot;
mod speed;
mod squall;
mod steady;

use std::path::Path;
use std::process::{Child, Command};

use squall_raft::Raft;
use squall_services::commit_log::CommitLog;
use squall_services::objects::Objects;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// Processes that are killed when it is dropped.
struct Processes(Vec<Child>);

impl Drop for Processes {
    fn drop(&mut self) {
        self.0.iter_mut().for_each(|child| _ = (child.kill(), child.wait()));
    }
}

/// Addresses on loopback that were free a moment ago.
fn free_addresses(count: usize) -> Result<Vec<String>> {
    let listeners = (0..count)
        .map(|_| std::net::TcpListener::bind("127.0.0.1:0"))
        .collect::<std::io::Result<Vec<_>>>()?;
    listeners.iter().map(|listener| Ok(listener.local_addr()?.to_string())).collect()
}

/// Starts this program three times as a member of this kind, and returns their addresses, too.
fn start_members(place: &Path, kind: &str) -> Result<(Processes, Vec<String>)> {
    let (addresses, mut processes) = (free_addresses(3)?, Processes(Vec::new()));
    for (at, address) in addresses.iter().enumerate() {
        let mut command = Command::new(std::env::current_exe()?);
        command.arg(kind).arg(place.join(at.to_string())).args([address, &addresses.join(",")]);
        processes.0.push(command.spawn()?);
    }
    Ok((processes, addresses))
}

#[tokio::main]
async fn main() -> Result<()> {
    // The temporary folder may be in memory, where a sync costs nothing.
    let place = std::env::current_exe()?.with_file_name("beside-etcd");
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let arguments = Vec::from_iter(arguments.iter().map(String::as_str));
    match arguments[..] {
        ["map", folder, address, list] => {
            return squall::serve(Raft::<squall::Map>::builder(folder), folder, address, list)
                .await;
        }
        ["quick-map", folder, address, list] => {
            let builder = Raft::<squall::QuickMap>::builder(folder);
            return squall::serve(builder, folder, address, list).await;
        }
        #[cfg(feature = "openraft")]
        ["openraft-member", folder, address, list] => {
            return openraft::serve(folder, address, list).await;
        }
        ["objects", folder, address, list] => {
            return squall::serve(Raft::<Objects>::builder(folder), folder, address, list).await;
        }
        ["commit-log", folder, address, list] => {
            return squall::serve(CommitLog::builder(folder)?, folder, address, list).await;
        }
        _ => drop(std::fs::remove_dir_all(&place)),
    }

    let measured = match arguments[..] {
        [] => speed::of_the_handle(&place).await,
        ["steady"] => steady::measure(&place).await,
        #[cfg(feature = "openraft")]
        ["in-memory"] => return speed::in_memory().await,
        #[cfg(feature = "openraft")]
        ["openraft"] => speed::beside_openraft(&place).await,
        ["snapshot"] => snapshot::measure(&place).await,
        ["store"] => speed::of_the_store(&place).await,
        ["store-idle"] => idle::measure(&place).await,
        ["store-size"] => size::measure(&place).await,
        ["log"] => log::beside_a_file(&place),
        ["log-space"] => log::space(&place).await,
        ["log-size"] => log::by_size(&place).await,
        _ => {
            let names = "`steady`, `snapshot`, `store`, `store-idle`, `store-size`, `log`, \
                         `log-size` or `log-space`";
            return Err(format!(
                "expected no argument, {names}; or `openraft` or `in-memory`, with the feature \
                 `openraft`"
            )
            .into());
        }
    };
    std::fs::remove_dir_all(&place)?;
    measured
}
