//! The program: arguments in, exit code out.
//!
//! Read next: `status` shows a cluster, and `backup` writes and reads its files.

mod arguments;
mod backup;
mod status;

use std::process::ExitCode;
use std::time::Duration;

use clap::Parser as _;
use serde_json::{Value, json};
use squall_raft::server::network::{Standard, Tcp, Tls};
use squall_raft::{ClusterClient, Failure, Native, Snapshot, Who};

use self::arguments::{Cli, Cluster, Command, Online};
use crate::{Refused, shown, terminal, wal};

/// Exit code for a call that had no effect, and for a cluster with problems.
const FAILED: u8 = 1;
/// Exit code for wrong usage or a bad file.
const USAGE: u8 = 2;
/// Exit code for a call that may have taken effect.
const UNKNOWN: u8 = 3;

/// The time between two lines of progress.
const PROGRESS: Duration = Duration::from_secs(2);

type Client = ClusterClient<Standard>;

/// The result of a command, for people and for programs.
struct Report {
    text: String,
    json: Value,
    code: u8,
}

impl Report {
    const fn done(text: String, json: Value) -> Self {
        Self { text, json, code: 0 }
    }
}

/// The reason why a command has ended early.
enum Stop {
    Cluster(Failure),
    Input(Refused),
}

impl From<Failure> for Stop {
    fn from(failure: Failure) -> Self {
        Self::Cluster(failure)
    }
}

impl From<Refused> for Stop {
    fn from(refused: Refused) -> Self {
        Self::Input(refused)
    }
}

/// Runs the command line.
#[must_use]
pub fn main() -> ExitCode {
    let Cli { command, cluster, json } =
        Cli::try_parse().unwrap_or_else(|error| terminal::escaped_error::<Cli>(error, std::env::args_os()).exit());
    let ended = match command {
        Command::Wal { command } => wal::wal(&command).map_err(Stop::from),
        Command::Restore { file, out } => backup::restore(&file, &out).map_err(Stop::from).map(|report| show(&report, json)),
        Command::Online(command) => run(&cluster, &command).map(|report| show(&report, json)),
    };
    let code = ended.unwrap_or_else(|stop| {
        let (why, code) = match stop {
            Stop::Input(Refused(why)) => (why, USAGE),
            Stop::Cluster(failure) if failure.is_unknown() => {
                (format!("{failure}; `squallctl status` shows the result"), UNKNOWN)
            }
            Stop::Cluster(failure) => (failure.to_string(), FAILED),
        };
        terminal::err(format_args!("{why}\n"));
        if json {
            show(&Report::done(String::new(), json!({ "error": why, "unknown": code == UNKNOWN })), json);
        }
        code
    });
    ExitCode::from(terminal::exit_code(code))
}

fn show(report: &Report, json: bool) -> u8 {
    match shown::json(&report.json) {
        Ok(line) if json => println!("{line}"),
        _ => println!("{}", report.text),
    }
    report.code
}

fn run(cluster: &Cluster, command: &Online) -> Result<Report, Stop> {
    if cluster.at.is_empty() {
        return Err(Refused("found no `--at`, expected the address of a member, such as `--at 10.0.0.4:7000`".to_owned()).into());
    }
    let env = match (&cluster.authority, &cluster.certificate, &cluster.key) {
        (Some(authority), Some(certificate), Some(key)) => {
            let tls = Tls::from_files(authority, certificate, key).map_err(Refused::from)?;
            Standard::new(Native::without_disk(), tls.over(Tcp::default()))
        }
        _ => Standard::new(Native::without_disk(), Tcp::default()),
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(Refused::from)?;
    let report = runtime.block_on(async {
        let client = ClusterClient::connect(env, &cluster.at).await?.within(cluster.timeout);
        carry_out(&client, command).await
    });
    // The lookup of a name may still wait.
    runtime.shutdown_background();
    report
}

async fn carry_out(client: &Client, command: &Online) -> Result<Report, Stop> {
    let (member, text) = match command {
        Online::Status => return Ok(status::of_all(client).await),
        Online::Members => return Ok(status::members(&watched(client, client.members()).await?)),
        Online::Snapshot { member } => return snapshots(client, member.as_deref()).await,
        Online::Backup { file } => return backup::backup(client, file).await,
        Online::Add { address, learner: false } => (watched(client, client.add(address)).await?, "is a voter".to_owned()),
        Online::Add { address, learner: true } => {
            (watched(client, client.add_learner(address)).await?, "is a learner".to_owned())
        }
        Online::Remove { member } => (watched(client, client.remove(member)).await?, "is no member any more".to_owned()),
        Online::Replace { member, address } => {
            (watched(client, client.replace(member, address)).await?, format!("has replaced {member}"))
        }
        Online::HandOver { to: Some(to) } => (watched(client, client.hand_over_to(to)).await?, "leads".to_owned()),
        Online::HandOver { to: None } => (watched(client, client.hand_over()).await?, "leads".to_owned()),
    };
    Ok(Report::done(format!("node {member} {text}"), json!({ "member": member.0 })))
}

async fn snapshots(client: &Client, member: Option<&str>) -> Result<Report, Stop> {
    let members = match member {
        Some(member) => vec![Who::from(member)],
        None => watched(client, client.members()).await?.iter().map(|member| member.id.into()).collect(),
    };
    let (mut lines, mut objects, mut code) = (Vec::new(), Vec::new(), 0);
    for member in members {
        let (text, index, is_new, error) = match watched(client, client.snapshot(member.clone())).await {
            Ok(Snapshot::Taken(index)) => (format!("has taken a snapshot up to entry {index}"), Some(index.0), true, None),
            Ok(Snapshot::NothingNew(index)) => (format!("has nothing new since entry {index}"), Some(index.0), false, None),
            Ok(other) => (format!("{other:?}"), None, false, None),
            Err(failure) => {
                code = FAILED;
                (failure.to_string(), None, false, Some(failure.to_string()))
            }
        };
        lines.push(format!("{member}: {text}"));
        objects.push(json!({ "member": member.to_string(), "index": index, "new": is_new, "error": error }));
    }
    Ok(Report { text: lines.join("\n"), json: json!({ "snapshots": objects }), code })
}

/// Waits for a call, and says now and then what the cluster is doing.
async fn watched<T>(client: &Client, call: impl Future<Output = T>) -> T {
    let watch = async {
        loop {
            tokio::time::sleep(PROGRESS).await;
            terminal::err(format_args!("waiting: {}\n", status::progress(client).await));
        }
    };
    tokio::select! {
        biased;
        result = call => result,
        never = watch => never,
    }
}
