//! A state machine with a disk of its own: a key-value store in redb, an embedded database.
//!
//! ```text
//! cargo run --release -p squall-raft --features server --example database
//! ```
//!
//! The node writes some keys, ends, and starts again. It then continues from the state that the
//! database has kept, and applies only the commands after it. A command is `key=value`, and a query
//! is a key.

use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use redb::{
    Database, ReadTransaction, ReadableDatabase as _, ReadableTable as _,
    ReadableTableMetadata as _, TableDefinition, WriteTransaction,
};
use squall_raft::applier::snapshot::{Part, RestoreError};
use squall_raft::{Raft, Raw, StateMachine};

const PAIRS: TableDefinition<'_, &str, &str> = TableDefinition::new("pairs");
const NOTES: TableDefinition<'_, (), &[u8]> = TableDefinition::new("notes");

const STATE: &str = "state.redb";
/// The folder for states that were never persisted. The node may apply commands to one while it
/// restores another.
const FRESH: &str = "fresh";

/// The pairs in one part of a snapshot.
const PART_PAIRS: usize = 1_000;

/// A handle to the database. A database that cannot write must not continue, so every error is a
/// panic, which halts the node.
#[derive(Clone)]
struct Store {
    folder: PathBuf,
    database: Arc<Database>,
    /// The changes since the last [`StateMachine::persist`]. Without a commit, nothing of them
    /// outlives a crash.
    change: Arc<Mutex<Option<WriteTransaction>>>,
    /// The state as it was, for a snapshot.
    view: Option<Arc<ReadTransaction>>,
    fresh: Option<Arc<FreshFile>>,
}

/// The file of a state that was never persisted. It is removed with its last handle.
struct FreshFile(PathBuf);

impl Drop for FreshFile {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0); // It is gone already if it was persisted.
    }
}

impl Store {
    fn open(folder: &Path, file: &Path) -> Self {
        let database = Arc::new(Database::create(file).expect("a database"));
        let tables = database.begin_write().expect("a transaction");
        tables.open_table(PAIRS).expect("a table");
        tables.open_table(NOTES).expect("a table");
        tables.commit().expect("tables");
        Self {
            folder: folder.to_owned(),
            database,
            change: Arc::default(),
            view: None,
            fresh: None,
        }
    }

    fn change<R>(&self, work: impl FnOnce(&WriteTransaction) -> R) -> R {
        let mut change = self.change.lock().expect("no panic before");
        work(change.get_or_insert_with(|| self.database.begin_write().expect("a transaction")))
    }

    fn put<'a>(&self, pairs: impl Iterator<Item = (&'a str, &'a str)>) {
        self.change(|change| {
            let mut table = change.open_table(PAIRS).expect("a table");
            pairs.for_each(|(key, value)| drop(table.insert(key, value).expect("a pair")));
        });
    }
}

fn pairs(lines: &[u8]) -> impl Iterator<Item = (&str, &str)> {
    str::from_utf8(lines).unwrap_or_default().split('\n').filter_map(|line| line.split_once('='))
}

impl StateMachine for Store {
    fn apply(&mut self, command: &[u8]) -> Bytes {
        self.put(pairs(command));
        Bytes::new()
    }

    fn query(&self, key: &[u8]) -> Bytes {
        self.change(|change| {
            let table = change.open_table(PAIRS).expect("a table");
            let value = table.get(str::from_utf8(key).unwrap_or_default()).expect("an answer");
            value.map(|value| Bytes::copy_from_slice(value.value().as_bytes())).unwrap_or_default()
        })
    }

    /// The database has checksums of its own.
    fn digest(&self) -> u64 {
        0
    }

    /// The node persists the state right before it takes a view.
    fn view(&self) -> Self {
        Self {
            view: Some(Arc::new(self.database.begin_read().expect("a transaction"))),
            ..self.clone()
        }
    }

    fn save(&self, from: Option<&[u8]>) -> Option<Part> {
        let Some(view) = &self.view else { return self.view().save(from) };
        let from = from.map_or("", |key| str::from_utf8(key).expect("a key"));
        let table = view.open_table(PAIRS).expect("a table");
        let mut rest = table.range(from..).expect("a range").map(|pair| pair.expect("a pair"));
        let lines: Vec<String> = rest
            .by_ref()
            .take(PART_PAIRS)
            .map(|(key, value)| format!("{}={}\n", key.value(), value.value()))
            .collect();
        let next = rest.next().map(|(key, _)| Bytes::copy_from_slice(key.value().as_bytes()));
        Some(Part { bytes: lines.concat().into(), next })
    }

    fn restore(&mut self, part: &[u8]) -> Result<(), RestoreError> {
        self.put(pairs(part));
        Ok(())
    }

    fn fresh(&self) -> Self {
        static MADE: AtomicU64 = AtomicU64::new(0);
        let file = self.folder.join(FRESH).join(MADE.fetch_add(1, Ordering::Relaxed).to_string());
        let empty = Self::open(&self.folder, &file);
        Self { fresh: Some(Arc::new(FreshFile(file))), ..empty }
    }

    fn persist(&mut self, note: &dyn Fn() -> Vec<u8>) {
        self.change(|change| {
            drop(
                change.open_table(NOTES).expect("a table").insert((), &note()[..]).expect("a note"),
            )
        });
        let change = self.change.lock().expect("no panic before").take();
        change.into_iter().for_each(|change| change.commit().expect("a durable state"));
        if let Some(fresh) = self.fresh.take() {
            fs::rename(&fresh.0, self.folder.join(STATE)).expect("a file");
            fs::File::open(&self.folder)
                .and_then(|folder| folder.sync_all())
                .expect("a durable name");
        }
    }

    fn persisted(&self) -> Option<Bytes> {
        let table =
            self.database.begin_read().expect("a transaction").open_table(NOTES).expect("a table");
        table.get(()).expect("an answer").map(|note| Bytes::copy_from_slice(note.value()))
    }
}

async fn start(folder: &Path) -> Result<Raft<Raw<Store>>, Box<dyn Error>> {
    // The database has a lock, so no other node uses the folder from here on.
    let store = Store::open(folder, &folder.join(STATE));
    if folder.join(FRESH).exists() {
        fs::remove_dir_all(folder.join(FRESH))?; // A crash may have left some.
    }
    fs::create_dir(folder.join(FRESH))?;
    println!(
        "the node starts with {} keys in its database",
        store.database.begin_read()?.open_table(PAIRS)?.len()?
    );
    Ok(Raft::builder_for(folder.join("log"), "pairs", store).snapshot_every(1_000).start().await?)
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    #[expect(clippy::disallowed_methods, reason = "two runs on one machine need different folders")]
    let folder = std::env::temp_dir().join(format!("squall-database-{}", std::process::id()));
    if folder.exists() {
        fs::remove_dir_all(&folder)?; // Of a run that was stopped.
    }
    fs::create_dir_all(&folder)?;
    let raft = start(&folder).await?;
    for number in 1..=1_500 {
        raft.apply(format!("key {number}=value {number}").into()).await?;
    }
    println!("the node wrote 1500 keys");
    raft.shutdown().await?;
    drop(raft); // This closes the database.

    let raft = start(&folder).await?;
    for key in ["key 1", "key 1500"] {
        println!(
            "{key}: {}",
            String::from_utf8_lossy(&raft.read(|store| store.query(key.as_bytes())).await?)
        );
    }
    raft.shutdown().await?;
    fs::remove_dir_all(&folder)?;
    Ok(())
}
