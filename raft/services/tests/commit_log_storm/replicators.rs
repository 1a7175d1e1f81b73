//! A replicator beside each member, on the same volume. All of them follow each other.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_raft::process::{DiskError, DiskOp, DiskReply};
use squall_raft::server::files::Disk;
use squall_raft::{Failure, Raft};
use squall_services::commit_log::{CommitLog, LogOptions, Replicator, ReplicatorError};
use squall_sim::{Context, Sim, Volume};
use tokio::sync::Mutex;

/// Hides the member's files, whose names would make a local log refuse the folder.
struct Beside(Volume);

impl Disk for Beside {
    fn execute(&mut self, op: &DiskOp) -> Result<DiskReply, DiskError> {
        let mut reply = self.0.execute(op)?;
        if let DiskReply::Files(files) = &mut reply {
            files.retain(|(file, _)| !file.0.starts_with("wal-") && &*file.0 != "current");
        }
        Ok(reply)
    }
}

/// The replicator of a process. Its records are a number of this start, and their count.
struct Running {
    replicator: Replicator<Sim>,
    start: u64,
    count: u64,
}

fn beside(address: &str) -> String {
    format!("{}:9999", address.rsplit_once(':').expect("a port").0)
}

pub async fn replicate(raft: Raft<CommitLog, Sim>, cx: Context) -> Result<(), Failure> {
    match append_and_check(&raft, &cx).await {
        // The machine may have moved.
        Ok(()) | Err(ReplicatorError::Settings(_)) => Ok(()),
        Err(ReplicatorError::Log(error)) if error.is_full() => Ok(()),
        Err(error) => panic!("a replicator fails without a cause: {error}"),
    }
}

async fn append_and_check(
    raft: &Raft<CommitLog, Sim>,
    cx: &Context,
) -> Result<(), ReplicatorError> {
    let replicator =
        append(raft, cx, &mut *cx.local::<Mutex<Option<Running>>>().lock().await).await?;
    let members = raft.status().members;
    if members.is_empty() {
        return Ok(());
    }

    let (other, _owed) =
        (cx.draw().pick(&members), cx.owe("the records of a replicator's sources"));
    if let Some(address) =
        other.address.filter(|_| other.id != raft.id() && cx.draw().between(0, 2) == 0)
    {
        if cx.draw().between(0, 3) == 0 {
            replicator.leave(&other.id.to_string()).await?;
        }
        replicator.join(&other.id.to_string(), &beside(&address)).await?;
    }

    while replicator
        .sources()
        .await?
        .iter()
        .any(|source| source.lag != Some(0) && source.trouble.is_none())
    {
        cx.sleep(Duration::from_millis(50)).await;
    }

    let sources = replicator.sources().await?;
    let (records, mut counts) = (replicator.next_batch(0).await?, BTreeMap::new());
    for record in &records {
        let (start, number) = str::from_utf8(&record.payload)
            .ok()
            .and_then(|text| text.split_once(' '))
            .expect("a record");
        let count = counts.entry(start).or_insert(0);
        assert_eq!(
            number.parse(),
            Ok(*count),
            "a replicator skips or repeats a record of the start {start}"
        );
        *count += 1;
    }

    assert!(
        sources.iter().all(|it| it.missed == 0 && it.offset <= records.len() as u64),
        "records are missing: {sources:?}"
    );
    Ok(())
}

async fn append(
    raft: &Raft<CommitLog, Sim>,
    cx: &Context,
    own: &mut Option<Running>,
) -> Result<Replicator<Sim>, ReplicatorError> {
    let Running { replicator, start, count } = match own {
        Some(running) => running,
        None => {
            let builder = Replicator::builder("", raft.id().to_string())
                .disk(Beside(cx.volume()))
                .listen(beside(raft.address()));
            let replicator = builder
                .options(LogOptions::new().segment_bytes(16 << 10))
                .start_in(raft.env().clone())
                .await?;
            own.insert(Running { replicator, start: cx.draw().unique(), count: 0 })
        }
    };
    replicator.append(format!("{start} {count}")).await?;
    *count += 1;
    Ok(replicator.clone())
}
