//! A client of openraft's leader. Its writers share one connection. It has no sessions, timeouts or
//! retries.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::task::Poll;

use squall_raft::server::network::Tcp;
use tokio::sync::{mpsc, oneshot};

use super::Command;
use super::frames::{BATCH_MAX, Reader, Writer};
use super::network::Opening;
use crate::Result;

/// A command, and the writer that waits for its success.
type Write = (Command, oneshot::Sender<bool>);

#[derive(Clone)]
pub struct Client(mpsc::UnboundedSender<Write>);

impl Client {
    pub async fn connect(address: &str) -> Result<Self> {
        let (reader, writer) = Opening::Writes.dial(&Tcp::default(), address).await?;
        let (queue, writes) = mpsc::unbounded_channel();
        tokio::spawn(exchange(writes, reader, writer));
        Ok(Self(queue))
    }

    pub async fn write(&self, command: Command) -> Result<()> {
        let (caller, has_succeeded) = oneshot::channel();
        self.0.send((command, caller))?;
        if has_succeeded.await? { Ok(()) } else { Err("openraft has refused a write".into()) }
    }
}

/// Puts the task at the end of the runtime's queue.
async fn let_others_run() {
    let mut polls = [Poll::Pending].into_iter();
    poll_fn(|context| {
        polls.next().inspect(|_| context.waker().wake_by_ref()).unwrap_or(Poll::Ready(()))
    })
    .await;
}

/// Responses come in the order of their commands.
async fn exchange(
    mut writes: mpsc::UnboundedReceiver<Write>,
    mut reader: Reader,
    mut writer: Writer,
) -> Result<()> {
    let (mut batch, mut callers) = (Vec::new(), VecDeque::<oneshot::Sender<bool>>::new());
    let mut was_shared = false;
    loop {
        tokio::select! {
            biased;
            response = reader.receive() => {
                _ = callers.pop_front().ok_or("found a response to nothing")?.send(response?);
            }
            1.. = writes.recv_many(&mut batch, BATCH_MAX) => {
                // As in Squall's client, writers that were answered together share one write.
                if was_shared {
                    let_others_run().await;
                    batch.extend(std::iter::from_fn(|| writes.try_recv().ok()));
                }
                was_shared = callers.len() + batch.len() > 1;

                let (commands, waiting): (Vec<_>, Vec<_>) = batch.drain(..).unzip();
                callers.extend(waiting);
                writer.send(commands).await?;
            }
        }
    }
}
