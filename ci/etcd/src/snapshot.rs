//! Measures the check of a large snapshot: three members with the default settings, whose state has
//! no pieces.

use std::path::Path;
use std::time::{Duration, Instant};

use tokio::task::JoinSet;

use crate::Result;
use crate::size::mib_of;
use crate::speed::VALUE;
use crate::squall::{self, Map};

/// This many keys take 200 MB in a snapshot.
const KEYS: u64 = 760_000;
const CALLERS: u16 = 256;

pub async fn measure(place: &Path) -> Result<()> {
    let (members, client) = squall::start(place, "map", false).await?;
    let client = client.within(Duration::from_secs(60));
    let fill = |caller: u16| {
        let client = client.clone();
        async move {
            for key in (caller.into()..KEYS).step_by(CALLERS.into()) {
                client.apply::<Map>((key, VALUE.to_owned())).await?;
            }
            Result::Ok(())
        }
    };

    JoinSet::from_iter((0..CALLERS).map(fill))
        .join_all()
        .await
        .into_iter()
        .collect::<Result<()>>()?;

    let most = |field| {
        members.0.iter().try_fold(0, |most, member| Result::Ok(mib_of(member, field)?.max(most)))
    };
    let leader = async || client.status(client.verify_leader().await?).await;
    println!(
        "| snapshot at the leader | elections | memory before | peak so far |\n\
         | --- | --- | --- | --- |"
    );

    for _ in 0..5 {
        let (before, memory, began) = (leader().await?, most("VmRSS:")?, Instant::now());
        client.snapshot(before.id).await?;
        let (took_ms, elections) =
            (began.elapsed().as_millis(), leader().await?.term.0 - before.term.0);
        println!("| {took_ms} ms | {elections} | {memory} MiB | {} MiB |", most("VmHWM:")?);
    }
    Ok(())
}
