//! A program may call its server from threads that have no tokio, or another runtime.

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};

use bytes::Bytes;
use squall_raft::applier::erased::AnyMachine;
use squall_raft::node::request::{Reply, Request};
use squall_raft::server::Server;
use squall_raft::server::env::Env as _;
use squall_raft::server::native::Native;

use crate::kit::{Setup, client_env, folder, get, in_time, leads, put, value};

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// Runs a future on this thread, without any runtime.
fn block_on<T>(future: impl Future<Output = T>) -> T {
    #[expect(clippy::disallowed_methods, reason = "the test is about real threads")]
    let waker = Waker::from(Arc::new(Unpark(thread::current())));
    let mut future = pin!(future);
    loop {
        match future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(result) => return result,
            Poll::Pending => thread::park(),
        }
    }
}

async fn on_a_plain_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let (done, result) = tokio::sync::oneshot::channel();
    #[expect(clippy::disallowed_methods, reason = "the test is about real threads")]
    thread::spawn(move || done.send(work()));
    in_time("the end of the thread", result).await.expect("no panic")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_thread_without_tokio_may_ask_for_anything() {
    let server: Arc<Server<AnyMachine, Native>> =
        Arc::new(Setup::single().start(&folder("plain-thread")).await);
    leads(&server, 1).await;
    let shared = Arc::clone(&server);
    on_a_plain_thread(move || {
        let call = |request| block_on(shared.call(request));
        let Reply::Registered { session } = call(Request::Register) else {
            panic!("found no session")
        };
        for sequence in 1..=3 {
            assert!(matches!(call(put(session, sequence, "a", b"1")), Reply::Applied { .. }));
            assert!(matches!(call(Request::Snapshot), Reply::SnapshotTaken { .. }));
            assert_eq!(value(&call(get("a"))), Some(Bytes::from_static(b"1")));
        }
    })
    .await;
    assert_eq!(server.halted(), None);
}

/// A task that waits for the state machine must not end with the runtime of the caller that caused
/// it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_tasks_of_a_server_stay_on_its_runtime() {
    let env = client_env(&folder("own-runtime"));
    env.spawn(async {});
    for has_runtime in [false, true] {
        let ((go, may_go), (done, is_done)) =
            (tokio::sync::oneshot::channel(), tokio::sync::oneshot::channel());
        let env = env.clone();
        on_a_plain_thread(move || {
            let other = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
            let _entered = has_runtime.then(|| other.enter());
            env.spawn(async move { _ = done.send(may_go.await) });
        })
        .await;
        go.send(()).expect("the task waits");
        assert_eq!(in_time("the task", is_done).await, Ok(Ok(())));
    }
}
