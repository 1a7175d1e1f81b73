//! Waits that fail the test if they find no end.

use std::time::Duration;

/// The longest wait for an expected event, even on a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(120);

/// The pause between two looks.
pub const GLANCE: Duration = Duration::from_millis(3);

/// Polls until there is a result.
pub async fn eventually<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    in_time(what, async {
        loop {
            match look() {
                Some(found) => return found,
                None => tokio::time::sleep(GLANCE).await,
            }
        }
    })
    .await
}

/// Polls until the condition holds.
pub async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    eventually(what, || holds().then_some(())).await;
}

/// Awaits a future that must end.
pub async fn in_time<T>(what: &str, future: impl Future<Output = T>) -> T {
    match tokio::time::timeout(TIMEOUT, future).await {
        Ok(result) => result,
        Err(_) => panic!("found no end of it in {} s, expected {what}", TIMEOUT.as_secs()),
    }
}

/// Waits until this test's runtime has no task left: a test must not leak any.
pub async fn no_task_is_left() {
    let metrics = tokio::runtime::Handle::current().metrics();
    until("that no task is left", || metrics.num_alive_tasks() == 0).await;
}
