//! The object store in three processes. Three workers take turns as the leader of an election, while Raft's own leader is killed.
//!
//! ```sh
//! cargo run -p squall-services --features objects --example objects
//! ```

#![expect(clippy::disallowed_methods, reason = "the process id names a folder")]

mod lock;

use std::io::Read as _;
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use squall_raft::Raft;
use squall_raft::status::Kind;
use squall_services::objects::{Error, Objects, Op, Revision, Store};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

const TTL: Duration = Duration::from_secs(3);

#[tokio::main]
async fn main() -> Result<()> {
    if let [_, folder, address, list] = &Vec::from_iter(std::env::args())[..] {
        let _member = Raft::<Objects>::builder(folder).listen(address).join(list).start().await?;
        // The input ends when the first process does.
        tokio::task::spawn_blocking(|| std::io::stdin().read(&mut [0])).await??;
        return Ok(());
    }
    let folder = std::env::temp_dir().join(format!("squall-objects-{}", std::process::id()));
    let mut members = start(&folder)?;
    let shown = show(&mut members).await;
    for (_, member) in &mut members {
        member.kill()?;
        member.wait()?;
    }
    std::fs::remove_dir_all(folder)?;
    shown
}

/// Starts this program three times as a member, each at a free port.
fn start(folder: &Path) -> Result<Vec<(String, Child)>> {
    let ports = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0"));
    let addresses = ports.into_iter().map(|port| Ok(port?.local_addr()?.to_string())).collect::<Result<Vec<_>>>()?;
    let start = |(at, address): (usize, &String)| {
        let mut command = Command::new(std::env::current_exe()?);
        command.arg(folder.join(at.to_string())).args([address, &addresses.join(",")]);
        Ok((address.clone(), command.stdin(Stdio::piped()).spawn()?))
    };
    addresses.iter().enumerate().map(start).collect()
}

async fn show(members: &mut [(String, Child)]) -> Result<()> {
    let store = connect(&Vec::from_iter(members.iter().map(|(address, _)| address.clone()))).await?;
    let workers = ["Ada", "Ben", "Cy"].map(|name| tokio::spawn(work(store.clone(), name)));
    let mut orders = store.watch("order", Revision(1));
    for turn in 0..workers.len() {
        let change = orders.next().await?;
        println!("revision {}: {}", change.revision, change.events[0].item.value.escape_ascii());
        if turn == 0 {
            println!("{} leads the workers", lock::leader(&store, "election").await?.as_deref().unwrap_or("nobody"));
            let leader = store.cluster().members().await?.into_iter().find(|member| Some(member.id) == store.cluster().leader());
            if let Some((address, member)) =
                members.iter_mut().find(|(at, _)| Some(at) == leader.as_ref().and_then(|it| it.address.as_ref()))
            {
                println!("Raft's leader at {address} is killed");
                member.kill()?;
            }
        }
    }
    for worker in workers {
        worker.await??;
    }
    Ok(())
}

/// Waits until all three members vote.
async fn connect(addresses: &[String]) -> Result<Store> {
    for _ in 0..600 {
        tokio::time::sleep(Duration::from_millis(100)).await;
        let Ok(store) = Store::connect(addresses).await else { continue };
        if store.cluster().members().await.is_ok_and(|members| members.iter().filter(|it| it.kind == Kind::Voter).count() == 3) {
            return Ok(store);
        }
    }
    Err("found no three voters within a minute".into())
}

/// Leads once and gives an order. Ben then vanishes without a word, so his lease has to expire.
async fn work(store: Store, name: &str) -> Result<()> {
    loop {
        let lease = store.grant(TTL).await?;
        let lead = async {
            let held = lock::campaign(&store, "election", lease, name).await?;
            let order = Op::put("order", format!("{name} gives an order, with the token {}", held.token));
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
