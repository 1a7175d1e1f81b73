//! A boot reads the next piece of the log while the node processes the previous one.

use std::sync::atomic::Ordering;

use crate::kit::{
    Setup, client_env, committed, connect, folder, get, in_time, leads, no_task_is_left, register,
    until, value, write,
};
use crate::server::piped;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_piece_is_read_while_the_node_looks_at_the_one_before() {
    let folder = folder("boot-ahead");
    let node = folder.join("node");
    let setup = Setup::single();
    let server = setup.start(&node).await;
    leads(&server, 1).await;
    let env = client_env(&folder);
    let client = connect(&env, 1, server.address());
    let session = register(&client).await;
    for sequence in 1..=20 {
        write(&client, session, sequence, "large", &[7; 512 << 10]).await;
    }
    drop(client);
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);

    let (server, outside) = piped::start(&setup, &folder, 1).await;
    leads(&server, 1).await;
    // Count before the first request: later reads may run beside a write and would raise the count.
    assert_eq!(outside.disk_ops.most.load(Ordering::SeqCst), 2);
    until("a commit", || committed(&server) > 0).await;
    let large = value(&in_time("an answer", server.call(get("large"))).await);
    assert_eq!(large.map(|value| value.len()), Some(512 << 10));
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
    no_task_is_left().await;
}
