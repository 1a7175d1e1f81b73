//! A thread for work that blocks, such as that of a server's state machine.
//!
//! The runtime's threads for blocking work may all be busy, and then commands would wait for a name
//! server.
//! Not here: the work ([`crate::server::shared_node::applying`]).

use std::sync::{Arc, Mutex, mpsc};
use std::thread;

use tokio::runtime::Handle;
use tokio::sync::oneshot;

use crate::server::env::tasks::{Boxed, lock};

type Work = Box<dyn FnOnce() + Send>;

/// The queue to the thread. The thread begins with the first piece of work, and ends when the last
/// clone is dropped.
#[derive(Clone, Debug, Default)]
pub(in crate::server) struct WorkThread(Arc<Mutex<Option<mpsc::Sender<Work>>>>);

impl WorkThread {
    /// Waits for a piece of work, which continues if this future is dropped. `None` if it has
    /// panicked.
    pub(in crate::server) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        let (done, result) = oneshot::channel();
        self.begin(&Handle::current, Box::new(move || drop(done.send(work()))));
        result.await.ok()
    }

    /// Lets the thread do a piece of work after all earlier ones. `runtime` returns that of the
    /// server.
    pub(in crate::server) fn begin(&self, runtime: &dyn Fn() -> Handle, work: Work) {
        let queue = &mut *lock(&self.0);
        let queue = queue.get_or_insert_with(|| {
            let (queue, waiting) = mpsc::channel::<Work>();
            let runtime = runtime();
            let run = move || {
                // The work may spawn tasks.
                let _runtime = runtime.enter();
                waiting.into_iter().for_each(|work| work());
            };
            if let Err(error) = thread::Builder::new().name("squall-apply".to_owned()).spawn(run) {
                tracing::error!(
                    target: "squall", %error, "the thread for the state machine cannot be started"
                );
            }
            queue
        });

        if let Err(mpsc::SendError(work)) = queue.send(work) {
            // There is no thread, so the runtime must do.
            runtime().spawn::<Boxed<'static, ()>>(Box::pin(async move { work() }));
        }
    }
}
