//! A log store of one's own: log and vote in redb, an embedded database.
//!
//! ```text
//! cargo run --release -p squall-raft --features server --example redb_log
//! ```
//!
//! The example tests the store against the contract. Then a node writes a key, ends, starts again,
//! and reads the key.

use std::error::Error;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use bytes::Bytes;
use redb::{Database, ReadableDatabase as _, ReadableTable as _, TableDefinition};
use squall_raft::applier::kv::{Answer, Kv, Operation};
use squall_raft::server::stores::{LogBatch, LogStore, check_log_store};
use squall_raft::{Raft, Raw, StateMachine as _};

const RECORDS: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("records");
const STATE: TableDefinition<'_, (), &[u8]> = TableDefinition::new("state");

/// Long enough for a very busy machine.
const TIMEOUT: Duration = Duration::from_secs(120);

struct RedbLog(Database);

/// Runs some calls of redb, which has several types of errors.
fn with_redb<T>(work: impl FnOnce() -> Result<T, redb::Error>) -> io::Result<T> {
    work().map_err(io::Error::other)
}

impl RedbLog {
    fn open(file: &Path) -> io::Result<Self> {
        let database = with_redb(|| {
            let database = Database::create(file)?;
            let tables = database.begin_write()?;
            tables.open_table(RECORDS)?;
            tables.open_table(STATE)?;
            tables.commit()?;
            Ok(database)
        })?;
        // The name of a new file must be durable, too.
        file.parent().map_or(Ok(()), |folder| fs::File::open(folder)?.sync_all())?;
        Ok(Self(database))
    }
}

impl LogStore for RedbLog {
    fn state(&mut self) -> io::Result<Option<Bytes>> {
        with_redb(|| {
            Ok(self
                .0
                .begin_read()?
                .open_table(STATE)?
                .get(())?
                .map(|state| Bytes::copy_from_slice(state.value())))
        })
    }

    fn read(&mut self, indexes: Range<u64>, bytes_max: u64) -> io::Result<Vec<Bytes>> {
        with_redb(|| {
            let table = self.0.begin_read()?.open_table(RECORDS)?;
            let (mut records, mut bytes) = (Vec::new(), 0);
            for pair in table.range(indexes)? {
                let record = Bytes::copy_from_slice(pair?.1.value());
                bytes += record.len() as u64;
                records.push(record);
                if bytes >= bytes_max {
                    break;
                }
            }
            Ok(records)
        })
    }

    fn write(&mut self, batch: &LogBatch) -> io::Result<()> {
        with_redb(|| {
            let change = self.0.begin_write()?;
            let mut table = change.open_table(RECORDS)?;
            for (index, record) in batch.records() {
                table.insert(index, &record[..])?;
            }
            table.retain_in(..batch.kept().start, |_, _| false)?;
            table.retain_in(batch.kept().end.., |_, _| false)?;
            drop(table);
            change.open_table(STATE)?.insert((), &batch.state()[..])?;
            Ok(change.commit()?) // redb syncs by default.
        })
    }
}

type Outcome<T> = Result<T, Box<dyn Error>>;

async fn start(folder: &Path) -> Outcome<Raft<Raw<Kv>>> {
    let log = RedbLog::open(&folder.join("log.redb"))?;
    Ok(Raft::builder_for(folder.join("node"), "kv", Kv::default())
        .log_store(log)
        .start()
        .await?
        .within(TIMEOUT))
}

#[tokio::main]
async fn main() -> Outcome<()> {
    #[expect(clippy::disallowed_methods, reason = "two runs on one machine need different folders")]
    let folder = std::env::temp_dir().join(format!("squall-redb-log-{}", std::process::id()));
    fs::create_dir(&folder)?;
    check_log_store(|| RedbLog::open(&folder.join("check.redb")))?;
    println!("the store keeps the contract");

    let (key, value) = (Bytes::from("colour"), Bytes::from("green"));
    let raft = start(&folder).await?;
    raft.apply(Operation::Put { key: key.clone(), value: value.clone() }.encode()).await?;
    raft.shutdown().await?;

    let raft = start(&folder).await?;
    let found = Answer::decode(&raft.read(|kv| kv.query(&Operation::Get { key }.encode())).await?);
    raft.shutdown().await?;
    fs::remove_dir_all(&folder)?;
    if found != Some(Answer::Value(Some(value))) {
        return Err(format!(
            "found {found:?} after the restart, expected the value that was written"
        )
        .into());
    }
    println!("the value has outlived a restart");
    Ok(())
}

#[test]
fn a_log_in_redb_keeps_the_contract_and_outlives_a_restart() {
    main().unwrap();
}
