//! Raft's traffic through a server that the user has already.
//!
//! Not here: a port that Raft owns and shares ([`super::shared_port`]).

use std::fmt;
use std::io;
use std::sync::{Arc, Mutex};

use super::backlog::Backlog;
use super::{Accept, Connection, Network, Operation};
use crate::server::env::tasks::lock;

/// A network that opens no port. The user's server accepts connections and [hands them
/// in](Self::hand_in), and the user's function dials. An upgraded HTTP request or a streaming call
/// can be such a connection. Clones are the same tunnel.
#[derive(Clone)]
pub struct Tunnel {
    dial: Arc<dyn Fn(String) -> Operation<'static, Connection> + Send + Sync>,
    backlog: Arc<Mutex<Backlog>>,
}

impl Tunnel {
    /// A tunnel that dials with this function. It gets the address of a member.
    #[must_use]
    pub fn new<F>(dial: impl Fn(String) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = io::Result<Connection>> + Send + 'static,
    {
        Self { dial: Arc::new(move |address| Box::pin(dial(address))), backlog: Arc::default() }
    }

    /// Hands in a connection that another tunnel has dialled. Does not wait.
    ///
    /// # Errors
    /// If no server listens on this tunnel, or 1,024 connections wait for it. The connection is
    /// then closed.
    pub fn hand_in(&self, connection: Connection) -> io::Result<()> {
        lock(&self.backlog).push(connection)
    }
}

impl fmt::Debug for Tunnel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tunnel").finish_non_exhaustive()
    }
}

impl Network for Tunnel {
    fn listen<'a>(&'a self, address: &'a str) -> Operation<'a, Box<dyn Accept>> {
        Box::pin(async move { lock(&self.backlog).listen(address) })
    }

    fn dial<'a>(&'a self, address: &'a str) -> Operation<'a, Connection> {
        (self.dial)(address.to_owned())
    }
}
