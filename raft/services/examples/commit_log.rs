//! The distributed log in three processes. Four producers append, and a consumer follows, while
//! Raft's leader is killed three times.
//!
//! ```sh
//! cargo run -p squall-services --features commit-log --example commit_log
//! ```

mod processes;

use std::collections::BTreeMap;
use std::time::Duration;

use squall_services::commit_log::{CommitLog, DistributedLog};

use self::processes::{Members, Result};

const PRODUCERS: [&str; 4] = ["Ada", "Ben", "Cy", "Dee"];
const RECORDS_EACH: usize = 500;

#[tokio::main]
async fn main() -> Result<()> {
    if let [_, folder, address, list] = &Vec::from_iter(std::env::args())[..] {
        let _member = CommitLog::builder(folder)?
            .listen(address)
            .join(list)
            .snapshot_every(300)
            .start()
            .await?;
        return processes::until_the_end().await;
    }
    let mut members = Members::start().await?;
    let log = DistributedLog::connect(&members.addresses).await?.within(Duration::from_secs(60));
    let producers = PRODUCERS.map(|name| tokio::spawn(produce(log.clone(), name)));
    let appended = async {
        let mut appended = BTreeMap::new();
        for producer in producers {
            appended.extend(producer.await??);
        }
        Result::Ok(appended)
    };
    let (appended, consumed) = tokio::try_join!(appended, consume(&log, &mut members))?;
    assert_eq!(consumed, appended);
    println!(
        "the consumer got each of the records {:?} once, at the offset that its producer was told",
        log.usage().await?.offsets
    );
    Ok(())
}

async fn produce(log: DistributedLog, name: &str) -> Result<BTreeMap<u64, String>> {
    let mut appended = BTreeMap::new();
    for number in 0..RECORDS_EACH {
        let record = format!("record {number} of {name}");
        appended.insert(log.append(&record).await?, record);
    }
    Ok(appended)
}

async fn consume(log: &DistributedLog, members: &mut Members) -> Result<BTreeMap<u64, String>> {
    let (mut consumer, mut consumed) = (log.follow(0), BTreeMap::new());
    for count in 0..PRODUCERS.len() * RECORDS_EACH {
        let record = consumer.next().await?;
        if count > 0 && count % RECORDS_EACH == 0 {
            println!("offset {}: {}", record.offset, record.payload.escape_ascii());
            members.crash_leader(log.cluster()).await?;
        }
        consumed.insert(record.offset, String::from_utf8(record.payload.into())?);
    }
    Ok(consumed)
}
