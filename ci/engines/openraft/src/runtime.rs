//! openraft's runtime, on the tasks, the clock and the seed of a simulated node.

use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use openraft::async_runtime::TokioOneShotSender;
use openraft::{AsyncRuntime, Instant as _, OptionalSend};
use rand::SeedableRng;
use rand::rngs::StdRng;
use squall_sim::protocol::tasks::{self, Sleep};
use tokio::sync::oneshot;

use crate::io;

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Runtime;

impl AsyncRuntime for Runtime {
    type JoinError = oneshot::error::RecvError;
    type JoinHandle<T: OptionalSend + 'static> = oneshot::Receiver<T>;
    type Sleep = Sleep;
    type Instant = Instant;
    type TimeoutError = &'static str;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = Timeout<T>;
    type ThreadLocalRng = StdRng;
    type OneshotSender<T: OptionalSend> = TokioOneShotSender<T>;
    type OneshotReceiverError = oneshot::error::RecvError;
    type OneshotReceiver<T: OptionalSend> = oneshot::Receiver<T>;

    fn spawn<T: Future + 'static>(future: T) -> oneshot::Receiver<T::Output> {
        let (sender, receiver) = oneshot::channel();
        tasks::spawn(async { _ = sender.send(future.await) });
        receiver
    }

    fn sleep(span: Duration) -> Sleep {
        tasks::sleep(span)
    }

    fn sleep_until(deadline: Instant) -> Sleep {
        tasks::sleep(deadline - Instant::now())
    }

    fn timeout<R, F: Future<Output = R>>(span: Duration, future: F) -> Timeout<F> {
        Timeout(Box::pin(future), tasks::sleep(span))
    }

    fn timeout_at<R, F: Future<Output = R>>(deadline: Instant, future: F) -> Timeout<F> {
        Self::timeout(deadline - Instant::now(), future)
    }

    /// A panic ends the whole run.
    fn is_panic(_: &Self::JoinError) -> bool {
        false
    }

    fn thread_rng() -> StdRng {
        StdRng::seed_from_u64(io(|io| io.random()))
    }

    fn oneshot<T>() -> (TokioOneShotSender<T>, oneshot::Receiver<T>) {
        let (sender, receiver) = oneshot::channel();
        (TokioOneShotSender(sender), receiver)
    }
}

pub struct Timeout<F>(Pin<Box<F>>, Sleep);

impl<F: Future> Future for Timeout<F> {
    type Output = Result<F::Output, &'static str>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match self.0.as_mut().poll(context) {
            Poll::Pending => Pin::new(&mut self.1).poll(context).map(|()| Err("the time is up")),
            ready => ready.map(Ok),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Instant(Duration);

impl openraft::Instant for Instant {
    /// The clock begins at an hour, because openraft subtracts timeouts from it.
    fn now() -> Self {
        Self(io(|io| io.now()) + Duration::from_secs(3_600))
    }
}

impl Add<Duration> for Instant {
    type Output = Self;

    fn add(self, span: Duration) -> Self {
        Self(self.0 + span)
    }
}

impl Sub<Duration> for Instant {
    type Output = Self;

    fn sub(self, span: Duration) -> Self {
        Self(self.0 - span)
    }
}

impl Sub for Instant {
    type Output = Duration;

    fn sub(self, earlier: Self) -> Duration {
        self.0.saturating_sub(earlier.0)
    }
}

impl AddAssign<Duration> for Instant {
    fn add_assign(&mut self, span: Duration) {
        self.0 += span;
    }
}

impl SubAssign<Duration> for Instant {
    fn sub_assign(&mut self, span: Duration) {
        self.0 -= span;
    }
}
