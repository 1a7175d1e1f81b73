//! TCP as a [`Network`].
//!
//! Not here: the options of its sockets ([`Native`]), and lookups of names ([`Names`]).

use std::os::fd::AsRawFd as _;
use std::sync::Arc;

use super::{Accept, Connection, Network, Operation};
use crate::server::connecting::names::Names;
use crate::server::env::{Env, Listener};
use crate::server::native::Native;

/// TCP without encryption. An address is `host:port`. Everybody who can connect has every right.
#[derive(Clone, Debug)]
pub struct Tcp(Native);

impl Default for Tcp {
    fn default() -> Self {
        Self(Native::without_disk())
    }
}

impl Tcp {
    /// Uses these lookups of names instead of the system's.
    #[must_use]
    pub fn with_names(self, names: Arc<Names>) -> Self {
        Self(self.0.with_names(names))
    }
}

impl Network for Tcp {
    fn listen<'a>(&'a self, address: &'a str) -> Operation<'a, Box<dyn Accept>> {
        Box::pin(
            async move { Ok(Box::new(Port(self.0.listen(address).await?)) as Box<dyn Accept>) },
        )
    }

    fn dial<'a>(&'a self, address: &'a str) -> Operation<'a, Connection> {
        Box::pin(async move { self.0.dial(address).await.map(connection) })
    }

    fn addresses<'a>(&'a self, name: &'a str) -> Operation<'a, Vec<String>> {
        Box::pin(self.0.addresses(name))
    }
}

struct Port(<Native as Env>::Listener);

impl Accept for Port {
    fn accept(&mut self) -> Operation<'_, Connection> {
        Box::pin(async move { Listener::accept(&mut self.0).await.map(connection) })
    }

    fn address(&self) -> String {
        self.0.address()
    }
}

fn connection(socket: <Native as Env>::Stream) -> Connection {
    let (descriptor, remote) = (socket.as_raw_fd(), socket.peer_addr());
    let mut connection = Connection::new(socket);
    connection.facts.descriptor = Some(descriptor);
    match remote {
        Ok(remote) => connection.with_remote(remote.to_string()),
        Err(_) => connection,
    }
}
