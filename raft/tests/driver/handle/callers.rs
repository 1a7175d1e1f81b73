//! Callers that do not keep to the usual way: they stop polling, have no runtime, or share a batch
//! with slow ones.

use std::sync::mpsc;
use std::task::{Context, Waker};
use std::time::Duration;

use squall_raft::server::handle::Consistency;

use crate::handle::hosts::{LONG, hosts};

#[tokio::test]
async fn a_first_command_and_a_read_that_are_polled_once_hold_no_other_call_back() {
    let [host] = hosts();
    let raft = host.steady().start().await.unwrap().within(LONG);
    let (mut command, mut read) = (
        Box::pin(raft.apply("left".to_owned())),
        Box::pin(raft.read_with(Consistency::Local, |_| ())),
    );
    let context = &mut Context::from_waker(Waker::noop());
    assert!(
        command.as_mut().poll(context).is_pending() && read.as_mut().poll(context).is_pending()
    );
    raft.apply("awaited".to_owned()).await.unwrap();
    assert_eq!(raft.read(|notes| notes.0.clone()).await.unwrap(), ["awaited"]);
}

#[tokio::test]
async fn a_read_does_not_wait_for_a_later_one() {
    let [host] = hosts();
    let raft = host.steady().start().await.unwrap().within(LONG);
    let (tell, told) = mpsc::channel();
    let first = async { tell.send(raft.read_with(Consistency::Local, |_| ()).await).unwrap() };
    let ((), second) = tokio::join!(
        biased; first, raft.read_with(Consistency::Local, move |_| told.recv_timeout(LONG))
    );
    assert_eq!(second, Ok(Ok(Ok(()))));
}

#[tokio::test]
async fn a_thread_without_a_runtime_can_call() {
    let [host] = hosts();
    let raft = host.steady().start().await.unwrap().within(LONG);
    let (tell, told) = tokio::sync::oneshot::channel();
    #[expect(clippy::disallowed_methods, reason = "the test is about a real thread")]
    std::thread::spawn(move || {
        let mut calls = std::pin::pin!(async {
            raft.apply("a".to_owned()).await.and(raft.read(|notes| notes.0.len()).await)
        });
        loop {
            if let std::task::Poll::Ready(count) =
                calls.as_mut().poll(&mut Context::from_waker(Waker::noop()))
            {
                return tell.send(count);
            }
            std::thread::park_timeout(Duration::from_millis(1));
        }
    });
    assert_eq!(told.await.unwrap(), Ok(1));
}
