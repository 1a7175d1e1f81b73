//! The object store in three processes. Three workers take turns as the leader of an election,
//! while Raft's own leader is killed.
//!
//! ```sh
//! cargo run -p squall-services --features objects --example objects
//! ```

mod lock;
#[path = "../processes/mod.rs"]
mod processes;

use std::time::Duration;

use squall_raft::Raft;
use squall_services::objects::{Error, Objects, Op, Revision, Store};

use self::processes::{Members, Result};

const TTL: Duration = Duration::from_secs(3);

#[tokio::main]
async fn main() -> Result<()> {
    if let [_, folder, address, list] = &Vec::from_iter(std::env::args())[..] {
        let _member = Raft::<Objects>::builder(folder).listen(address).join(list).start().await?;
        return processes::until_the_end().await;
    }
    let mut members = Members::start().await?;
    let store = Store::connect(&members.addresses).await?;
    let workers = ["Ada", "Ben", "Cy"].map(|name| tokio::spawn(work(store.clone(), name)));
    let mut orders = store.watch("order", Revision(1));
    for turn in 0..workers.len() {
        let change = orders.next().await?;
        println!("revision {}: {}", change.revision, change.events[0].item.value.escape_ascii());
        if turn == 0 {
            println!(
                "{} leads the workers",
                lock::leader(&store, "election").await?.as_deref().unwrap_or("nobody")
            );
            members.crash_leader(store.cluster()).await?;
        }
    }
    for worker in workers {
        worker.await??;
    }
    Ok(())
}

/// Leads once and gives an order. Ben then vanishes without a word, so his lease has to expire.
async fn work(store: Store, name: &str) -> Result<()> {
    loop {
        let lease = store.grant(TTL).await?;
        let lead = async {
            let held = lock::campaign(&store, "election", lease, name).await?;
            let order =
                Op::put("order", format!("{name} gives an order, with the token {}", held.token));
            store.txn(held.txn().then(order)).await.map(|done| done.succeeded)
        };
        let has_led = tokio::select! {
            biased;
            lost = store.keep_alive(lease) => Err(lost),
            has_led = lead => has_led,
        };
        match has_led {
            Ok(true) if name == "Ben" => return Ok(()),
            Ok(true) => return Ok(store.revoke(lease.id()).await.map(drop)?),
            Ok(false) | Err(Error::LeaseLost(_) | Error::NoLease(_)) => {
                println!("{name} has lost the lease, and campaigns again")
            }
            Err(other) => return Err(other.into()),
        }
    }
}
