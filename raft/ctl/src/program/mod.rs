//! The program: arguments in, exit code out.
//!
//! Read next: `statuses` asks a cluster, `problems` judges it, `status` shows it, and `backup`
//! writes and reads its files.

mod arguments;
mod backup;
mod problems;
mod status;
mod statuses;

use std::process::ExitCode;
use std::time::Duration;

use clap::Parser as _;
use serde_json::{Value, json};
use squall_raft::node::request::Refused as Refusal;
use squall_raft::server::cluster::Addresses as _;
use squall_raft::server::env::Env as _;
use squall_raft::server::network::{Standard, Tcp, Tls};
use squall_raft::status::ProblemKind;
use squall_raft::{ClusterClient, Failure, Native, Snapshot, Who};

use self::arguments::{Cli, Cluster, Command, Online};
use self::statuses::Statuses;
use crate::{Refused, shown, terminal, wal};

/// Exit code for a call that had no effect, and for a cluster with problems.
const FAILED: u8 = 1;
/// Exit code for wrong usage or a bad file.
const USAGE: u8 = 2;
/// Exit code for a call that may have taken effect.
const UNKNOWN: u8 = 3;

/// The least time to connect. One silent address among several must not use up a short `--timeout`.
const CONNECT_MIN: Duration = Duration::from_secs(4);

/// The time limit without `--timeout`, in a quick cluster.
const TIMEOUT: Duration = Duration::from_secs(30);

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
    /// A refusal of the cluster, with the reason that a member has given.
    Explained(String),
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
    let Cli { command, cluster, json } = Cli::try_parse()
        .unwrap_or_else(|error| terminal::escaped_error::<Cli>(error, std::env::args_os()).exit());
    let ended = match command {
        Command::Wal { command } => wal::wal(&command).map_err(Stop::from),
        Command::Restore { file, out } => {
            backup::restore(&file, &out).map_err(Stop::from).map(|report| show(&report, json))
        }
        Command::Status => {
            run(&cluster, |env| look(env, &cluster)).map(|report| show(&report, json))
        }
        Command::Online(command) => run(&cluster, |env| carry_out(env, &cluster, &command))
            .map(|report| show(&report, json)),
    };

    let code = ended.unwrap_or_else(|stop| {
        let (why, code) = match stop {
            Stop::Input(Refused(why)) => (why, USAGE),
            Stop::Explained(why) => (why, FAILED),
            Stop::Cluster(failure) if failure.is_unknown() => {
                (format!("{failure}; `squallctl status` shows the result"), UNKNOWN)
            }
            Stop::Cluster(failure) => (failure.to_string(), FAILED),
        };
        terminal::err(format_args!("{why}\n"));
        if json {
            show(
                &Report::done(String::new(), json!({ "error": why, "unknown": code == UNKNOWN })),
                json,
            );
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

fn run<F: Future<Output = Result<Report, Stop>>>(
    cluster: &Cluster,
    command: impl FnOnce(Standard) -> F,
) -> Result<Report, Stop> {
    if cluster.at.as_slice().into_list().is_empty() {
        return Err(Refused(
            "found no `--at`, expected the address of a member, such as `--at 10.0.0.4:7000`"
                .to_owned(),
        )
        .into());
    }

    let env = match (&cluster.authority, &cluster.certificate, &cluster.key) {
        (Some(authority), Some(certificate), Some(key)) => {
            let tls = Tls::from_files(authority, certificate, key).map_err(Refused::from)?;
            Standard::new(Native::without_disk(), tls.over(Tcp::default()))
        }
        _ => Standard::new(Native::without_disk(), Tcp::default()),
    };

    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(Refused::from)?;
    let report = runtime.block_on(command(env));

    // The lookup of a name may still wait.
    runtime.shutdown_background();
    report
}

async fn look(env: Standard, cluster: &Cluster) -> Result<Report, Stop> {
    let statuses = Statuses::take(&env, cluster.at.as_slice().into_list(), cluster.timeout).await?;
    Ok(status::of_all(&statuses, env.certificate_problem().await))
}

async fn carry_out(env: Standard, cluster: &Cluster, command: &Online) -> Result<Report, Stop> {
    let connecting = ClusterClient::connect_as_operator(env, &cluster.at);
    let client = match cluster.timeout {
        Some(limit) => {
            tokio::time::timeout(limit.max(CONNECT_MIN), connecting).await.map_err(|_| {
                Failure::Address(format!(
                    "{}: found no status within the time limit",
                    cluster.at.join(",")
                ))
            })?
        }
        None => connecting.await,
    }?;

    let client = &client.within(cluster.timeout.unwrap_or_else(|| client.pace().limit(TIMEOUT)));
    let (member, text) = match command {
        Online::Members => return Ok(status::members(&watched(client, client.members()).await?)),
        Online::Snapshot { member } => return snapshots(client, member.as_deref()).await,
        Online::Backup { file } => return backup::backup(client, file).await,
        Online::Add { address, learner: false } => {
            (watched(client, client.add(address)).await?, "is a voter".to_owned())
        }
        Online::Add { address, learner: true } => {
            (watched(client, client.add_learner(address)).await?, "is a learner".to_owned())
        }
        Online::Remove { member } => {
            (watched(client, client.remove(member)).await?, "is no member any more".to_owned())
        }
        Online::Replace { member, address } => (
            watched(client, client.replace(member, address)).await?,
            format!("has replaced {member}"),
        ),
        Online::HandOver { to: Some(to) } => {
            (watched(client, client.hand_over_to(to)).await?, "leads".to_owned())
        }
        Online::HandOver { to: None } => {
            (watched(client, client.hand_over()).await?, "leads".to_owned())
        }
    };
    Ok(Report::done(format!("node {member} {text}"), json!({ "member": member.0 })))
}

async fn snapshots(client: &Client, member: Option<&str>) -> Result<Report, Stop> {
    let members = match member {
        Some(member) => vec![Who::from(member)],
        None => {
            watched(client, client.members()).await?.iter().map(|member| member.id.into()).collect()
        }
    };
    let (mut lines, mut objects, mut code) = (Vec::new(), Vec::new(), 0);
    for member in members {
        let (text, index, is_new, error) =
            match watched(client, client.snapshot(member.clone())).await {
                Ok(Snapshot::Taken(index)) => {
                    (format!("has taken a snapshot up to entry {index}"), Some(index.0), true, None)
                }
                Ok(Snapshot::NothingNew(index)) => {
                    (format!("has nothing new since entry {index}"), Some(index.0), false, None)
                }
                Ok(other) => (format!("{other:?}"), None, false, None),
                Err(failure) => {
                    code = FAILED;
                    let why = refusal_of_snapshot(client, Some(member.clone()), &failure)
                        .await
                        .unwrap_or_else(|| failure.to_string());
                    (why.clone(), None, false, Some(why))
                }
            };

        lines.push(format!("{member}: {text}"));
        objects.push(
            json!({ "member": member.to_string(), "index": index, "new": is_new, "error": error }),
        );
    }
    Ok(Report { text: lines.join("\n"), json: json!({ "snapshots": objects }), code })
}

/// The reason why this member, or any, has refused a snapshot. The refusal carries none, but the
/// member's status does.
async fn refusal_of_snapshot(
    client: &Client,
    member: Option<Who>,
    failure: &Failure,
) -> Option<String> {
    if *failure != Failure::Refused(Refusal::NoSnapshot) {
        return None;
    }
    let statuses = match member {
        Some(member) => vec![client.status(member).await],
        None => client.statuses().await.into_iter().map(|(.., status)| status).collect(),
    };
    let problems =
        Vec::from_iter(statuses.into_iter().flatten().flat_map(|status| status.problems));
    let of_kind = |kind| problems.iter().find(|problem| problem.kind == kind);
    let reasons = [ProblemKind::Snapshot, ProblemKind::Upgrade].into_iter().filter_map(of_kind);
    let reason =
        reasons.map(|problem| problem.text.clone()).reduce(|all, next| format!("{all}; {next}"))?;
    Some(format!("the request was refused: {reason}"))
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
