//! Keeps a price for each article: `shop FILE ADDRESS`. It knows nothing of the storm.

use std::error::Error;
use std::fs::{self, File};
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::routing::get;
use redb::{Database, Durability, ReadableDatabase as _, ReadableTable as _, TableDefinition};

const PRICES: TableDefinition<&str, &str> = TableDefinition::new("prices");

type Outcome<T> = Result<T, Box<dyn Error + Send + Sync>>;

#[tokio::main]
async fn main() -> Outcome<()> {
    let [_, file, address] = &Vec::from_iter(std::env::args())[..] else {
        return Err("usage: shop FILE ADDRESS".into());
    };
    let routes = axum::Router::new()
        .route("/{article}", get(price).put(set_price))
        .with_state(Arc::new(open(file)?));
    Ok(axum::serve(tokio::net::TcpListener::bind(address).await?, routes).await?)
}

/// A new database gets its name only when it is whole.
fn open(file: &str) -> Outcome<Database> {
    if !fs::exists(file)? {
        let draft = format!("{file}.new");
        File::create(&draft)?;
        store(&Database::create(&draft)?, "", "")?;
        fs::rename(draft, file)?;
    }
    File::open(".")?.sync_all()?;
    Ok(Database::open(file)?)
}

fn store(database: &Database, article: &str, price: &str) -> Outcome<()> {
    let mut change = database.begin_write()?;
    let is_known = change.open_table(PRICES)?.insert(article, price)?.is_some();
    if cfg!(feature = "bug") && is_known {
        change.set_durability(Durability::None)?;
    }
    Ok(change.commit()?)
}

async fn price(State(database): State<Arc<Database>>, Path(article): Path<String>) -> String {
    on_disk(move || {
        Ok(database
            .begin_read()?
            .open_table(PRICES)?
            .get(&*article)?
            .map_or("null".into(), |it| it.value().into()))
    })
    .await
}

async fn set_price(
    State(database): State<Arc<Database>>,
    Path(article): Path<String>,
    price: String,
) -> String {
    on_disk(move || store(&database, &article, &price).map(|()| price)).await
}

/// After an error of the disk, only a new start makes the database usable again.
async fn on_disk(work: impl FnOnce() -> Outcome<String> + Send + 'static) -> String {
    tokio::task::spawn_blocking(work).await.expect("no panic").unwrap_or_else(|error| {
        eprintln!("{error}");
        std::process::exit(1)
    })
}
