//! Both services on real handles.
//!
//! Not here: their state machines under the storm (`objects_storm`, `commit_log_storm`).

#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

mod commit_log;
mod objects;
mod values;

use std::time::Duration;

/// Long enough for a very busy machine.
const LONG: Duration = Duration::from_secs(90);

async fn soon<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(LONG, future).await.expect("it ends")
}

async fn until(holds: impl AsyncFn() -> bool) {
    soon(async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
}
