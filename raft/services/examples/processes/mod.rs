//! Three members as processes, for the examples. Each process is the example itself, with three
//! arguments.

#![expect(clippy::disallowed_methods, reason = "the process id names a folder")]

use std::io::Read as _;
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use squall_raft::server::network::{Standard, Tcp};
use squall_raft::status::Kind;
use squall_raft::{ClusterClient, Native};

pub type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// The members are killed, and their folders removed, when this value is dropped.
pub struct Members {
    folder: PathBuf,
    pub addresses: Vec<String>,
    processes: Vec<Child>,
}

/// Waits in a member until the first process has ended, which closes the member's input.
pub async fn until_the_end() -> Result<()> {
    Ok(tokio::task::spawn_blocking(|| std::io::stdin().read(&mut [0]).map(drop)).await??)
}

impl Members {
    /// Starts three members at free ports, and waits until all of them vote.
    pub async fn start() -> Result<Self> {
        let ports = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0"));
        let addresses = ports
            .into_iter()
            .map(|port| Ok(port?.local_addr()?.to_string()))
            .collect::<Result<_>>()?;
        let folder = std::env::temp_dir().join(format!("squall-example-{}", std::process::id()));
        let mut members = Self { folder, addresses, processes: Vec::new() };
        members.processes = (0..3).map(|at| members.spawn(at)).collect::<Result<_>>()?;
        for _ in 0..600 {
            tokio::time::sleep(Duration::from_millis(100)).await;
            let env = Standard::new(Native::without_disk(), Tcp::default());
            let Ok(client) = ClusterClient::connect(env, &members.addresses).await else {
                continue;
            };
            if client
                .members()
                .await
                .is_ok_and(|all| all.iter().filter(|it| it.kind == Kind::Voter).count() == 3)
            {
                return Ok(members);
            }
        }
        Err("found no three voters within a minute".into())
    }

    fn spawn(&self, at: usize) -> Result<Child> {
        let mut command = Command::new(std::env::current_exe()?);
        command
            .arg(self.folder.join(at.to_string()))
            .args([&self.addresses[at], &self.addresses.join(",")]);
        Ok(command.stdin(Stdio::piped()).spawn()?)
    }

    /// Kills Raft's leader, and starts it again with the same command line.
    pub async fn crash_leader(&mut self, client: &ClusterClient<Standard>) -> Result<()> {
        let leader = client.verify_leader().await?;
        let address = client
            .members()
            .await?
            .into_iter()
            .find(|member| member.id == leader)
            .and_then(|member| member.address);
        let at = self
            .addresses
            .iter()
            .position(|known| Some(known) == address.as_ref())
            .ok_or("found an unknown leader")?;
        println!("Raft's leader at {} is killed and restarted", self.addresses[at]);
        self.processes[at].kill()?;
        self.processes[at].wait()?;
        self.processes[at] = self.spawn(at)?;
        Ok(())
    }
}

impl Drop for Members {
    fn drop(&mut self) {
        self.processes.iter_mut().for_each(|process| _ = (process.kill(), process.wait()));
        drop(std::fs::remove_dir_all(&self.folder));
    }
}
