//! A dropped server frees its folder and its address for the next one, whatever it was doing.
//!
//! Not here: shutdowns (`shutdown`).

use std::path::Path;
use std::sync::mpsc;

use bytes::Bytes;
use squall_raft::applier::erased::AnyMachine;
use squall_raft::process::{DiskOp, DiskReply};
use squall_raft::server::Server;
use squall_raft::server::env::Env as _;
use squall_raft::server::files::Folder;
use squall_raft::server::native::Native;

use crate::kit::{
    Setup, addresses, client_env, connect, folder, in_time, leads, no_task_is_left, read, register,
    until, write,
};

async fn start(setup: &Setup, folder: &Path) -> Server<AnyMachine, Native> {
    let Folder { boot, files } =
        Folder::open(folder).expect("the folder of a server that was dropped");
    Server::start(Native::new(files), setup.config(boot), ())
        .await
        .expect("the address of a server that was dropped")
}

/// Drops a server during its boot, during writes, and at rest. The client's environment outlives
/// each server.
async fn a_start_right_behind_a_drop_works(test: &str) {
    let folder = folder(test);
    let node = folder.join("node");
    let [listen] = addresses::<1>();
    let setup = Setup { listen, ..Setup::single() };
    drop(start(&setup, &node).await);

    let client = connect(&client_env(&folder), 1, &setup.listen);
    for round in 0..10_u8 {
        let server = start(&setup, &node).await;
        leads(&server, 1).await;
        let session = register(&client).await;
        write(&client, session, 1, "round", &[round]).await;
        let large = crate::kit::put(session, 2, "large", &[round; 900_000]);
        {
            let mut writing = std::pin::pin!(client.call(large));
            let taken = server.stats().bytes_received + 900_000;
            tokio::select! {
                biased;
                _ = &mut writing => {}
                () = until("a write under way", || server.stats().bytes_received > taken) => {}
            }
        }
        drop(server);
        drop(start(&setup, &node).await);
    }

    let server = start(&setup, &node).await;
    assert_eq!(read(&client, "round").await, Some(Bytes::from_static(&[9])));
    drop((server, client));
    no_task_is_left().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_start_right_behind_a_drop_works_on_several_threads() {
    a_start_right_behind_a_drop_works("dropped-threads").await;
}

/// No task can end before the test awaits something.
#[tokio::test(flavor = "current_thread")]
async fn a_start_right_behind_a_drop_works_on_one_thread() {
    a_start_right_behind_a_drop_works("dropped-thread").await;
}

#[tokio::test(flavor = "current_thread")]
async fn the_folder_is_free_when_the_operation_under_way_has_ended() {
    let path = folder("released").join("node");
    for _ in 0..5 {
        let env =
            Native::new(Folder::open(&path).expect("a folder that is about to be free").files);
        let file = || "large".into();
        if env.disk(DiskOp::Create { file: file() }).await.is_ok() {
            assert_eq!(env.disk(DiskOp::SyncDir).await, Ok(DiskReply::Done));
        }
        let bytes = Bytes::from(vec![1; 32 << 20]);
        let mut write = Box::pin(env.disk(DiskOp::WriteSync { file: file(), offset: 0, bytes }));
        std::future::poll_fn(|context| {
            assert!(write.as_mut().poll(context).is_pending());
            std::task::Poll::Ready(())
        })
        .await;
        env.release();
        assert!(env.disk(DiskOp::List).await.is_err(), "it is somebody else's");
    }
}

/// The runtime's blocking threads serve name lookups and the embedding program. Here there is only
/// one, and it is busy.
#[test]
fn the_disk_waits_for_nothing_but_itself() {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .max_blocking_threads(1)
        .enable_all()
        .build();
    let runtime = runtime.expect("a runtime");
    let (end, ended) = mpsc::channel::<()>();
    let lookup = runtime.spawn_blocking(move || ended.recv());
    runtime.block_on(async {
        let folder = folder("disk-thread");
        let server = Setup::single().start(&folder.join("node")).await;
        let client = connect(&client_env(&folder), 1, server.address());
        let session = register(&client).await;
        write(&client, session, 1, "key", b"value").await;
        drop(client);
        assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
        end.send(()).expect("a thread that waits");
        assert_eq!(lookup.await.expect("no panic"), Ok(()));
    });
}
