//! Three members and a client of each release, as child processes.
//!
//! Not here: what the children do ([`crate::roles`]), and the order of the steps ([`crate`]).

use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use squall_raft::node::request::{Reply, Request};
use squall_raft::server::client::{Client, Options};
use squall_raft::{Native, NodeId};

use crate::roles::{self, CLUSTER, SNAPSHOT_ENTRIES, TIMEOUT};
use crate::{NODES, Outcome};

/// The pause between two looks at something that is awaited.
const GLANCE: Duration = Duration::from_millis(10);

/// The engine that a program was built against.
#[derive(Clone, Copy)]
pub enum Release {
    Old,
    New,
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(["old", "new"][*self as usize])
    }
}

/// The way in which a member ends.
#[derive(Clone, Copy, Debug)]
pub enum Stop {
    Shutdown,
    Kill,
}

/// A child, which is killed when this is dropped.
struct Process {
    name: String,
    child: Child,
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Process {
    /// Asks the child to end, and waits for its success.
    async fn shut_down(&mut self) -> Outcome<()> {
        self.child.stdin.take();
        let since = Instant::now();
        while since.elapsed() < TIMEOUT {
            match self.child.try_wait()? {
                Some(status) if status.success() => return Ok(()),
                Some(status) => return Err(format!("{} has ended with {status}", self.name).into()),
                None => tokio::time::sleep(GLANCE).await,
            }
        }
        Err(format!("{} does not end", self.name).into())
    }
}

pub struct Cluster<'a> {
    /// The programs, by release.
    programs: [&'a Path; 2],
    folder: &'a Path,
    addresses: BTreeMap<NodeId, String>,
    members: BTreeMap<NodeId, Process>,
    clients: Vec<Process>,
    /// The number of acknowledged writes of each client, by its key.
    acknowledged: BTreeMap<String, Arc<AtomicU64>>,
}

impl<'a> Cluster<'a> {
    pub fn start(
        programs: [&'a Path; 2],
        folder: &'a Path,
        bootstrapper: Release,
    ) -> Outcome<Self> {
        std::fs::create_dir_all(folder)?;
        // These ports are below those that the system gives out, so no connection takes one while
        // its member is down.
        let ports = (0..1_000)
            .map(|port| format!("127.0.0.1:{}", 30_000 + std::process::id() % 100 * 10 + port));
        let addresses = NODES
            .into_iter()
            .zip(ports.filter(|address| TcpListener::bind(address).is_ok()))
            .collect();
        let mut cluster = Self {
            programs,
            folder,
            addresses,
            members: BTreeMap::new(),
            clients: Vec::new(),
            acknowledged: BTreeMap::new(),
        };

        for node in NODES {
            cluster.start_member("begin", node, bootstrapper)?;
        }
        for release in [Release::Old, Release::New] {
            let (key, count) = (release.to_string(), Arc::new(AtomicU64::new(0)));
            let mut client = cluster.spawn(format!("client-{key}"), release, &["write", &key])?;
            let lines =
                BufReader::new(client.child.stdout.take().ok_or("found no output of a client")?)
                    .lines();
            cluster.acknowledged.insert(key, Arc::clone(&count));
            cluster.clients.push(client);
            std::thread::spawn(move || {
                lines.map_while(Result::ok).for_each(|_| _ = count.fetch_add(1, Ordering::Relaxed))
            });
        }
        Ok(cluster)
    }

    fn spawn(&self, name: String, release: Release, arguments: &[&str]) -> Outcome<Process> {
        let log = File::options()
            .create(true)
            .append(true)
            .open(self.folder.join(format!("{name}.log")))?;
        let mut command = Command::new(self.programs[release as usize]);
        command
            .args(arguments)
            .args(self.addresses.values())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(log);
        Ok(Process { name, child: command.spawn()? })
    }

    fn start_member(&mut self, mode: &str, node: NodeId, release: Release) -> Outcome<()> {
        let name = format!("node-{node}");
        let folder = self.folder.join(&name);
        self.members.insert(
            node,
            self.spawn(name, release, &[mode, &node.to_string(), &folder.to_string_lossy()])?,
        );
        Ok(())
    }

    pub fn restart(&mut self, node: NodeId, release: Release) -> Outcome<()> {
        self.start_member("serve", node, release)
    }

    pub async fn stop(&mut self, node: NodeId, stop: Stop) -> Outcome<()> {
        let mut member = self.members.remove(&node).ok_or("found no such member")?;
        match stop {
            Stop::Shutdown => member.shut_down().await,
            Stop::Kill => Ok(member.child.kill()?),
        }
    }

    /// Waits until something is true. It is an error if a child ends meanwhile.
    async fn until(
        &mut self,
        what: &str,
        is_true: impl AsyncFn(&Self) -> Outcome<bool>,
    ) -> Outcome<()> {
        let since = Instant::now();
        while since.elapsed() < TIMEOUT {
            for Process { name, child } in self.members.values_mut().chain(&mut self.clients) {
                if let Some(status) = child.try_wait()? {
                    let log = std::fs::read_to_string(self.folder.join(format!("{name}.log")))?;
                    let last: Vec<_> =
                        log.lines().skip(log.lines().count().saturating_sub(3)).collect();
                    return Err(
                        format!("{name} has ended with {status}:\n{}\n", last.join("\n")).into()
                    );
                }
            }
            if is_true(self).await? {
                return Ok(());
            }
            tokio::time::sleep(GLANCE).await;
        }
        Err(format!("found no end of the wait in {} s, expected that {what}", TIMEOUT.as_secs())
            .into())
    }

    fn counts(&self) -> BTreeMap<String, u64> {
        self.acknowledged
            .iter()
            .map(|(key, count)| (key.clone(), count.load(Ordering::Relaxed)))
            .collect()
    }

    /// Sends a member a request; `None` if there is no answer.
    async fn ask(&self, node: NodeId, request: Request) -> Option<Reply> {
        Client::new(Native::without_disk(), Options::new(CLUSTER, node, self.addresses.get(&node)?))
            .call(request)
            .await
            .ok()
    }

    /// Waits until each client has written enough for another snapshot.
    pub async fn writes_go_on(&mut self) -> Outcome<()> {
        let before = self.counts();
        let have_written = async |this: &Self| {
            Ok(this.counts().iter().all(|(key, now)| before[key] + SNAPSHOT_ENTRIES <= *now))
        };
        self.until("the writes of both clients go on", have_written).await
    }

    /// Waits until a member's own state has every write that was acknowledged so far.
    pub async fn has_all_writes(&mut self, node: NodeId) -> Outcome<()> {
        for (key, count) in self.counts() {
            let has_them = async |this: &Self| match this
                .ask(node, Request::LocalQuery { query: roles::get(&key).into() })
                .await
            {
                Some(Reply::Answered { output, .. }) => Ok(count <= roles::count(&output)?),
                _ => Ok(false),
            };
            self.until(&format!("node {node} has {count} writes of the {key} client"), has_them)
                .await?;
        }
        Ok(())
    }

    /// Makes a member the leader.
    pub async fn hand_over(&mut self, to: NodeId) -> Outcome<()> {
        let leads = async |this: &Self| {
            for node in NODES.into_iter().filter(|node| *node != to) {
                this.ask(node, Request::HandOver { to: Some(to), within_ns: 2_000_000_000 }).await;
            }
            // Only a leader answers this query.
            Ok(matches!(
                this.ask(to, Request::Query { query: roles::get("nothing").into() }).await,
                Some(Reply::Answered { .. })
            ))
        };
        self.until(&format!("node {to} takes over"), leads).await
    }

    /// Ends the clients, checks every member, and returns the number of acknowledged writes.
    pub async fn finish(mut self) -> Outcome<u64> {
        while let Some(mut client) = self.clients.pop() {
            client.shut_down().await?;
        }
        let is_counted = async |this: &Self| {
            Ok(this.acknowledged.values().all(|count| Arc::strong_count(count) == 1))
        };
        self.until("the output of the clients ends", is_counted).await?;
        for node in NODES {
            self.has_all_writes(node).await?;
        }
        Ok(self.counts().values().sum())
    }
}
