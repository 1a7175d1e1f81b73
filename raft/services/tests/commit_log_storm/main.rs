//! The distributed log under the storm. Each member keeps its records in short segments on a disk
//! that loses power, fills up and rots.

mod clients;
mod replicators;

use std::process::ExitCode;

use bytes::Bytes;
use squall_raft::process::{DiskError, DiskOp, DiskReply};
use squall_raft::server::files::Disk;
use squall_services::commit_log::{Answer, Command, CommitLog, Error, LogOptions};
use squall_sim::{Draw, Storm, Volume};

use self::clients::{Client, excused};

fn main() -> ExitCode {
    Storm::<CommitLog>::on_disk("commit-log", |volume| {
        CommitLog::open_on(Reticent(volume), LogOptions::new().segment_bytes(2_048))
    })
    .scenarios("tests/commit_log_storm/scenarios")
    .bundled(["general"])
    .seeds(squall_effort::seeds(3, 20))
    .operation(
        "Append", |draw| Command::Append((0..draw.between(0, 6)).map(|_| record(draw)).collect())
    )
    .operation("Truncate", |draw| Command::Truncate(offset(draw) / 2))
    .operation(
        "Retain",
        |draw| Command::Retain(draw.pick(&[None, None, Some(8_000), Some(2_000), Some(300)]))
    )
    .operation(
        "Read", |draw| Command::Read { from: offset(draw), records_max: draw.pick(&[1, 3, 20]) }
    )
    .client(
        "Produce",
        async |raft, cx| excused(async { clients::produce(Client::at(&raft)?, cx).await }.await)
    )
    .client(
        "Consume",
        async |raft, cx| excused(async { clients::consume(Client::at(&raft)?, cx).await }.await)
    )
    .client(
        "MakeRoom",
        async |raft, cx| excused(async { clients::make_room(Client::at(&raft)?, cx).await }.await)
    )
    .remote_client(
        "ProduceRemotely",
        async |client, cx| excused(clients::produce(Client::over(client), cx).await)
    )
    .remote_client(
        "ConsumeRemotely",
        async |client, cx| excused(clients::consume(Client::over(client), cx).await)
    )
    .remote_client(
        "Resume", async |client, cx| excused(clients::resume(Client::over(client), cx).await)
    )
    .remote_client(
        "Linger", async |client, cx| excused(clients::linger(Client::over(client), cx).await)
    )
    .remote_client(
        "Cut", async |client, cx| excused(clients::truncate(Client::over(client), cx).await)
    )
    .remote_client(
        "BackUp", async |client, cx| excused(clients::back_up(Client::over(client), cx).await)
    )
    .client("Replicate", replicators::replicate)
    .internal("Restored")
    .task("recovery", clients::recover)
    .rule("each record has one offset, and a refused one has none", clients::has_one_offset)
    .check("offsets", Records::default(), Records::check)
    .mark(
        "records_read",
        |_,
        answer| matches!(
            answer, Ok(Answer::Records(records, all)) if records.len() > 1 && all.start > 0
        )
    )
    .mark(
        "record_gone",
        |_,
        answer| matches!(answer, Err(Error::OutOfRange { offset, range }) if *offset < range.start)
    )
    .main()
}

/// Half of the full volumes do not tell their room, so that only a failed write shows it.
#[derive(Clone)]
struct Reticent(Volume);

impl Disk for Reticent {
    fn execute(&mut self, op: &DiskOp) -> Result<DiskReply, DiskError> {
        self.0.execute(op)
    }

    fn room(&self) -> Option<(u64, u64)> {
        self.0.room().filter(|(_, all)| all.is_multiple_of(2))
    }
}

fn record(draw: &mut Draw) -> Bytes {
    draw.unique().to_string().repeat(draw.pick(&[0, 1, 1, 4])).into()
}

/// An offset that grows about as the log does.
fn offset(draw: &mut Draw) -> u64 {
    let so_far = draw.unique() % 1_000_000;
    draw.between(so_far, 4 * so_far)
}

/// All records that were ever appended.
#[derive(Clone, Default)]
struct Records {
    all: Vec<Bytes>,
    lowest: u64,
    limit: Option<u64>,
}

impl Records {
    fn from(&self, offset: u64) -> &[Bytes] {
        &self.all[usize::try_from(offset).expect("a run is short")..]
    }

    fn bytes(&self) -> u64 {
        self.from(self.lowest).iter().map(|record| record.len() as u64).sum()
    }

    fn check(&mut self, command: &Command, answer: &Result<Answer, Error>) -> Result<(), String> {
        let before = self.all.len() as u64;
        match command {
            Command::Append(records) => self.all.extend_from_slice(records),
            Command::Truncate(lowest) if *lowest <= before => {
                self.lowest = self.lowest.max(*lowest)
            }
            Command::Retain(limit) => self.limit = *limit,
            _ => {}
        }

        if let Some(limit) = self.limit.filter(|limit| self.bytes() > limit + limit / 16) {
            while self.bytes() > limit {
                self.lowest += 1;
            }
        }

        let range = self.lowest..self.all.len() as u64;
        let expected = match (command, answer) {
            (Command::Append(_), _) => Ok(Answer::Appended(before..range.end)),
            (&Command::Read { from, records_max }, _)
                if range.contains(&from) || from == range.end =>
            {
                Ok(Answer::Records(
                    self.from(from).iter().take(records_max).cloned().collect(),
                    range,
                ))
            }
            (&Command::Read { from: offset, .. }, _) => Err(Error::OutOfRange { offset, range }),
            (&Command::Truncate(offset), _) if offset > range.end => {
                Err(Error::OutOfRange { offset, range })
            }
            (_, Ok(Answer::Usage(it)))
                if (&it.offsets, it.bytes, it.retained_bytes)
                    == (&range, self.bytes(), self.limit) =>
            {
                return Ok(());
            }
            _ => {
                return Err(format!(
                    "found {answer:?}, expected the offsets {range:?} with {} bytes",
                    self.bytes()
                ));
            }
        };

        if *answer == expected {
            Ok(())
        } else {
            Err(format!("found {answer:?}, expected {expected:?}"))
        }
    }
}
