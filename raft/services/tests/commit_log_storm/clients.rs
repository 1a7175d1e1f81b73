//! The public client of the log, and the demands on what it sees.

use std::sync::Mutex;
use std::time::Duration;

use bytes::Bytes;
use squall_raft::server::handle::Replicated as _;
use squall_raft::status::ProblemKind;
use squall_raft::{Consistency, Failure, Raft, StateMachine as _};
use squall_services::commit_log::{Answer, Command, CommitLog, DistributedLog, Error, Position};
use squall_sim::{Context, Sim};

pub type Client = DistributedLog<Sim>;

const PAUSE: Duration = Duration::from_millis(100);

/// A record that a client has seen at an offset, or whose append has had no effect.
#[derive(Debug)]
pub struct Seen(Option<u64>, Bytes);

/// Only the records of these clients are unique.
pub fn has_one_offset(all: &[Seen]) -> bool {
    let Some((Seen(offset, record), earlier)) = all.split_last() else { return true };
    earlier.iter().all(|Seen(its_offset, other)| match other == record {
        true => its_offset == offset || !record.starts_with(b"client"),
        false => its_offset != offset || offset.is_none(),
    })
}

/// Lets a client end with an error that faults or other clients can cause.
pub fn excused(result: Result<(), Error>) -> Result<(), Failure> {
    match result {
        Err(Error::Cluster(failure @ (Failure::Answer(_) | Failure::Invalid(_)))) => {
            panic!("a call fails: {failure}")
        }
        Err(Error::Cluster(failure)) => Err(failure),
        Err(Error::OutOfRange { offset, range }) if offset < range.start => Ok(()),
        Ok(()) | Err(Error::Full | Error::Unreadable(_)) => Ok(()),
        Err(error) => panic!("a call fails without a cause: {error}"),
    }
}

/// Appends a batch, and returns its last offset.
async fn append(log: &Client, cx: &Context) -> Result<u64, Error> {
    let draw = &mut cx.draw();
    let record = |_| {
        Bytes::from(format!("client {}{}", draw.unique(), ".".repeat(draw.pick(&[0, 0, 40, 300]))))
    };
    let records = Vec::from_iter((0..cx.draw().between(1, 3)).map(record));
    let appended = log
        .within(Duration::from_millis(cx.draw().pick(&[15, 900, 9_000, 9_000])))
        .append_batch(&records)
        .await;
    if !appended.as_ref().is_err_and(Error::is_unknown) {
        let mut offsets = appended.clone().unwrap_or_default();
        records.into_iter().for_each(|record| cx.tell(Seen(offsets.next(), record)));
    }
    Ok(appended?.end - 1)
}

/// Reads its own record in each way.
pub async fn produce(log: Client, cx: Context) -> Result<(), Error> {
    let offset = append(&log, &cx).await?;
    cx.tell(Seen(Some(offset), log.read(offset).await?));
    let from = offset.saturating_sub(cx.draw().between(0, 20));
    match log.read_relaxed(from).await {
        Err(Error::OutOfRange { .. }) => {}
        record => cx.tell(Seen(Some(from), record?)),
    }
    let batch = log.read_batch(from, 3).await?;
    assert!(
        (1..=3).contains(&batch.len()) && batch[0].offset == from,
        "found {batch:?}, expected the records from {from} on"
    );
    batch.into_iter().for_each(|record| cx.tell(Seen(Some(record.offset), record.payload)));
    Ok(())
}

/// Follows the log up to a record that it appends meanwhile. Many of its waits are dropped.
pub async fn consume(log: Client, cx: Context) -> Result<(), Error> {
    let offsets = log.usage().await?.offsets;
    let mut next = offsets.end.saturating_sub(cx.draw().between(0, 9)).max(offsets.start);
    let (mut consumer, mut last, mut patience) =
        (log.follow(next), None, Duration::from_millis(cx.draw().between(1, 60)));
    let mut appending = std::pin::pin!(async {
        cx.sleep(Duration::from_millis(cx.draw().between(0, 200))).await;
        append(&log, &cx).await
    });
    let _owed = cx.owe("a record or an error for a consumer");
    while last.is_none_or(|last| next <= last) {
        tokio::select! {
            biased;
            appended = &mut appending, if last.is_none() => last = Some(appended?),
            () = cx.sleep(patience) => patience *= 2,
            record = consumer.next() => {
                assert!(
                    !matches!(record, Err(Error::Cluster(Failure::OutOfTime(_)))),
                    "a consumer has given up"
                );
                let record = record?;
                assert_eq!(
                    (record.offset, consumer.offset()),
                    (next, next + 1),
                    "a consumer skips or repeats"
                );
                cx.tell(Seen(Some(next), record.payload));
                next += 1;
            }
        }
    }
    Ok(())
}

/// Follows the end for a while. If other calls find the cluster gone meanwhile, the consumer must
/// do so too.
pub async fn linger(log: Client, cx: Context) -> Result<(), Error> {
    let mut consumer = log.follow(log.usage().await?.offsets.end);
    let look = async {
        cx.sleep(15 * PAUSE).await;
        if let Err(Error::Cluster(Failure::NoMember(_))) = log.usage().await {
            let _owed = cx.owe("an error for the consumer of a cluster that is gone");
            while log.usage().await.is_err() {
                cx.sleep(10 * PAUSE).await;
            }
        }
    };
    tokio::select! {
        biased;
        error = async { loop { consumer.next().await?; } } => error,
        () = look => Ok(()),
    }
}

/// Continues where an earlier reader has stopped, perhaps in another cluster.
pub async fn resume(log: Client, cx: Context) -> Result<(), Error> {
    let (saved, last) = (cx.local::<Mutex<Option<(Position, Bytes)>>>(), append(&log, &cx).await?);
    let before = saved.lock().expect("no panic").clone();
    if let Some((position, record)) = before {
        let is_own = position.cluster == log.cluster().cluster().0;
        if is_own && position.offset > last {
            return Ok(());
        }
        match log.resume(position).next().await {
            Err(Error::Restored { .. }) => assert!(!is_own, "no restore has happened"),
            next => {
                assert_eq!(next?.offset, position.offset);
                assert_eq!(
                    log.read(position.offset - 1).await?,
                    record,
                    "a reader goes on in another history"
                );
                assert!(is_own, "a position of another cluster is accepted");
            }
        }
    }

    let mut consumer = log.follow(last);
    let record = consumer.next().await?;
    *saved.lock().expect("no panic") = Some((consumer.position(), record.payload));
    Ok(())
}

pub async fn truncate(log: Client, cx: Context) -> Result<(), Error> {
    let offsets = log.usage().await?.offsets;
    let lowest = cx.draw().between(offsets.start, offsets.start.midpoint(offsets.end));
    let truncated = log.truncate(lowest).await;
    assert!(truncated != Err(Error::Full), "a truncation is refused for lack of room");
    assert!(truncated?.offsets.start >= lowest);
    Ok(())
}

/// Cures full volumes. They must be the only fault.
pub async fn make_room(log: Client, cx: Context) -> Result<(), Error> {
    for _ in 0..30 {
        if append(&log, &cx).await != Err(Error::Full) {
            return Ok(());
        }
        let log = log.within(Duration::from_secs(3));
        let end = log.usage().await.expect("full members answer reads").offsets.end;
        log.truncate(end).await.expect("full members truncate");
        cx.sleep(PAUSE).await;
    }
    panic!("an empty log still refuses appends");
}

/// Tries until it has a whole backup.
pub async fn back_up(log: Client, cx: Context) -> Result<(), Error> {
    let _owed = cx.owe("a whole backup");
    let attempt = async || {
        let mut backup = log.cluster().backup().await?;
        while backup.next().await?.is_some() {}
        Ok(())
    };
    while let Err(Failure::Refused(_)) = attempt().await {
        cx.sleep(PAUSE).await;
    }
    Ok(())
}

/// Demands that a member's own copy becomes whole, and that its problems end.
pub async fn recover(raft: Raft<CommitLog, Sim>, cx: Context) -> Result<(), Failure> {
    let mut owed = None;
    loop {
        cx.sleep(10 * PAUSE).await;
        let problem = raft
            .status()
            .problems
            .into_iter()
            .find(|it| matches!(it.kind, ProblemKind::Space | ProblemKind::Damage));
        let trouble = raft
            .read_with(Consistency::Local, first_error)
            .await?
            .or(problem.map(|problem| problem.text));
        drop(std::mem::replace(
            &mut owed,
            trouble.map(|trouble| cx.owe(&format!("the end of this trouble: {trouble}"))),
        ));
    }
}

fn first_error(log: &CommitLog) -> Option<String> {
    let mut left = log.usage().offsets;
    while !left.is_empty() {
        let query =
            CommitLog::encode(Command::Read { from: left.start, records_max: usize::MAX }).ok()?;
        match CommitLog::decode(log.query(&query)) {
            Ok(Ok(Answer::Records(records, _))) => left.start += records.len() as u64,
            other => return Some(format!("{other:?}")),
        }
    }
    None
}
