//! Networks: the byte streams between members and clients, as a part that can be replaced.
//!
//! | network | for |
//! | --- | --- |
//! | [`Tcp`] | production |
//! | [`MemNetwork`] | tests that cut links |
//! | `Tls::over` | encryption and [roles](Role) over any other network; feature `tls` |
//! | [`SharedPort`] | Raft and another protocol on one port |
//! | [`Tunnel`] | Raft's traffic through a server that exists already |
//!
//! [`Standard`] makes an [`Env`](super::env::Env) of a network, for a server or a client.
//!
//! Not here: the bytes on a stream (`server::frame`), and deadlines, which the driver sets. The
//! manual is `docs/networks.md`.

mod connection;

mod standard;

mod tcp;

mod backlog;

mod memory;

mod tunnel;

mod shared_port;

#[cfg(feature = "tls")]
mod tls;

pub(super) mod failures;

use std::io;
use std::pin::Pin;
use std::sync::Arc;

pub use self::connection::{Connection, Stream};
pub use self::memory::MemNetwork;
pub use self::shared_port::{OtherProtocol, SharedPort};
pub use self::standard::Standard;
pub use self::tcp::Tcp;
#[cfg(feature = "tls")]
pub use self::tls::{Tls, TlsError, TlsMode};
pub use self::tunnel::Tunnel;
pub use super::env::denial::{Denial, Flaw};
pub use super::env::rights::{Identity, Role};

/// The future of a network's operation. It may be dropped at any time.
pub type Operation<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

/// Listens for connections and dials them. The meaning of an address is up to the network, but a
/// membership change takes only the form `host:port`.
///
/// A network that wraps another one must pass on all methods.
pub trait Network: Send + Sync + 'static {
    /// Listens at an address, until the listener is dropped.
    ///
    /// # Errors
    /// For example if the address is in use.
    fn listen<'a>(&'a self, address: &'a str) -> Operation<'a, Box<dyn Accept>>;

    /// Connects to an address.
    ///
    /// # Errors
    /// If nobody answers there. An error that holds a [`Denial`] is reported as that.
    fn dial<'a>(&'a self, address: &'a str) -> Operation<'a, Connection>;

    /// The addresses behind a name, the best first. By default there are no names, and an address
    /// stands for itself.
    ///
    /// # Errors
    /// If the name cannot be looked up.
    fn addresses<'a>(&'a self, name: &'a str) -> Operation<'a, Vec<String>> {
        Box::pin(async move { Ok(vec![name.to_owned()]) })
    }

    /// Runs the network's own handshake on an accepted connection. Returns `None` if the connection
    /// was not meant for Raft and has been passed on. Each call has a task of its own and a
    /// deadline, so it may wait for the other side.
    ///
    /// # Errors
    /// If the connection is refused. The server logs the error.
    fn admit(&self, accepted: Connection) -> Operation<'_, Option<Connection>> {
        Box::pin(async move { Ok(Some(accepted)) })
    }

    /// The reason why the certificates of this side need an operator, if there is one. A member
    /// shows it in its status.
    ///
    /// # Errors
    /// If that cannot be found out. The status then shows the error.
    fn certificate_problem(&self) -> Operation<'_, Option<String>> {
        Box::pin(async { Ok(None) })
    }
}

/// The listener of a [`Network`].
pub trait Accept: Send + 'static {
    /// The next connection. Must not wait for its bytes, because that would delay all others: see
    /// [`Network::admit`].
    ///
    /// # Errors
    /// If this connection failed. The next one may succeed.
    fn accept(&mut self) -> Operation<'_, Connection>;

    /// The address at which it listens, with the port that was chosen if 0 was asked for.
    fn address(&self) -> String;
}

impl<N: Network + ?Sized> Network for Arc<N> {
    fn listen<'a>(&'a self, address: &'a str) -> Operation<'a, Box<dyn Accept>> {
        N::listen(self, address)
    }

    fn dial<'a>(&'a self, address: &'a str) -> Operation<'a, Connection> {
        N::dial(self, address)
    }

    fn addresses<'a>(&'a self, name: &'a str) -> Operation<'a, Vec<String>> {
        N::addresses(self, name)
    }

    fn admit(&self, accepted: Connection) -> Operation<'_, Option<Connection>> {
        N::admit(self, accepted)
    }

    fn certificate_problem(&self) -> Operation<'_, Option<String>> {
        N::certificate_problem(self)
    }
}

/// The manual's examples must compile.
#[cfg(all(doctest, feature = "tls"))]
#[doc = include_str!("../../../docs/networks.md")]
struct Manual;
