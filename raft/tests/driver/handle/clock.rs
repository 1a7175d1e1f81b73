//! A member on a clock of the user's.

use std::io;
use std::time::Duration;

use squall_raft::process::{DiskError, DiskOp, DiskReply};
use squall_raft::server::env::Env;
use squall_raft::server::network::Standard;
use squall_raft::types::LocalTime;
use squall_raft::{Failure, LogIndex, Native};
use tokio::sync::watch;

use crate::handle::hosts::{LONG, hosts};
use crate::kit::{HOUR, in_time, until};

/// An environment whose clock is ahead by this many nanoseconds.
#[derive(Clone)]
struct Ahead(Standard, watch::Sender<u64>);

impl Env for Ahead {
    type Stream = <Standard as Env>::Stream;
    type Listener = <Standard as Env>::Listener;
    type Task = <Standard as Env>::Task;

    fn now(&self) -> LocalTime {
        self.0.now().plus_ns(*self.1.borrow())
    }

    fn sleep_until(&self, at: LocalTime) -> impl Future<Output = ()> + Send + 'static {
        let (env, mut ahead) = (self.0.clone(), self.1.subscribe());
        async move {
            loop {
                let at = LocalTime(at.0.saturating_sub(*ahead.borrow_and_update()));
                tokio::select! {
                    biased;
                    () = env.sleep_until(at) => return,
                    Ok(()) = ahead.changed() => {}
                }
            }
        }
    }

    fn spawn(&self, future: impl Future<Output = ()> + Send + 'static) -> Self::Task {
        // One type of task keeps the build short.
        self.0.spawn(Box::pin(future) as std::pin::Pin<Box<dyn Future<Output = ()> + Send>>)
    }

    async fn listen(&self, address: &str) -> io::Result<Self::Listener> {
        self.0.listen(address).await
    }

    async fn dial(&self, address: &str) -> io::Result<Self::Stream> {
        self.0.dial(address).await
    }

    async fn disk(&self, op: DiskOp) -> Result<DiskReply, DiskError> {
        self.0.disk(op).await
    }

    fn entropy(&self) -> u64 {
        self.0.entropy()
    }
}

#[tokio::test]
async fn timers_and_time_limits_follow_a_given_clock() {
    let ([host], hour) = (hosts(), Duration::from_nanos(HOUR));
    let env = Ahead(
        Standard::new(Native::in_memory(host.disk.clone()), host.network.at("a:1")),
        watch::Sender::new(0),
    );
    let raft = host
        .steady()
        .snapshot_interval(hour)
        .start_in(env.clone(), host.disk.next_boot())
        .await
        .unwrap();
    let index = raft.within(LONG).apply("one".into()).await.unwrap().index;
    assert_eq!(raft.status().snapshot.index, LogIndex(0));

    let (patient, jump) = (raft.within(hour), async { env.1.send_replace(2 * HOUR) });
    let (waited, _) =
        tokio::join!(biased; in_time("an hour", patient.wait_applied(LogIndex(1_000_000))), jump);
    assert!(matches!(waited, Err(Failure::OutOfTime(_))), "{waited:?}");
    until("a snapshot by time", || raft.status().snapshot.index >= index).await;
}
