//! A listener whose connections come from within the process, through a bounded queue.
//!
//! Read next: its users, [`super::memory`] and [`super::tunnel`].

use std::io::{self, ErrorKind};

use tokio::sync::mpsc::{self, error::TrySendError};

use super::{Accept, Connection, Operation};

/// Connections that have arrived and are not accepted yet.
pub(super) const BACKLOG: usize = 1_024;

/// The way to a listener, if there is one.
#[derive(Debug, Default)]
pub(super) struct Backlog(Option<mpsc::Sender<Connection>>);

impl Backlog {
    /// Makes a listener, unless an earlier one still lives.
    pub(super) fn listen(&mut self, address: &str) -> io::Result<Box<dyn Accept>> {
        if self.0.as_ref().is_some_and(|queue| !queue.is_closed()) {
            return Err(ErrorKind::AddrInUse.into());
        }
        let (queue, waiting) = mpsc::channel(BACKLOG);
        self.0 = Some(queue);
        Ok(Box::new(Waiting { address: address.to_owned(), waiting }))
    }

    /// Leaves a connection for the listener.
    pub(super) fn push(&self, connection: Connection) -> io::Result<()> {
        let cause = match self.0.as_ref().map(|queue| queue.try_send(connection)) {
            Some(Ok(())) => return Ok(()),
            Some(Err(TrySendError::Full(_))) => "too many connections wait to be accepted",
            Some(Err(TrySendError::Closed(_))) | None => "nobody listens",
        };
        Err(io::Error::new(ErrorKind::ConnectionRefused, cause))
    }
}

struct Waiting {
    address: String,
    waiting: mpsc::Receiver<Connection>,
}

impl Accept for Waiting {
    fn accept(&mut self) -> Operation<'_, Connection> {
        Box::pin(
            async move { self.waiting.recv().await.ok_or_else(|| ErrorKind::NotConnected.into()) },
        )
    }

    fn address(&self) -> String {
        self.address.clone()
    }
}
