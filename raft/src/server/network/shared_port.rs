//! Raft and the user's own protocol on one port, told apart by the first bytes of a connection.
//!
//! Raft's frames begin with a magic number, and its TLS handshakes name its protocol. So members
//! need no prefix, and those of older releases can dial a shared port.
//!
//! Not here: a port that the user's server owns ([`super::tunnel`]).

use std::io::{self, ErrorKind};

use tokio::sync::mpsc;

use super::backlog::BACKLOG;
use super::{Accept, Connection, Denial, Network, Operation};
use crate::server::env::denial::{PROTOCOL, TLS_HANDSHAKE};
use crate::server::wire::frame::MAGIC;

/// The length of a TLS record's header. Its last two bytes are the length of the rest.
const RECORD_HEADER_LEN: usize = 5;

/// A network that passes connections of other protocols on to an [`OtherProtocol`].
///
/// Their clients must speak first, within
/// [`Limits::handshake_ns`](crate::server::limits::Limits::handshake_ns), and must not begin with
/// `Sq`. The port is open while Raft's server runs.
#[derive(Debug)]
pub struct SharedPort<N> {
    network: N,
    others: mpsc::Sender<Connection>,
}

/// The connections to a [`SharedPort`] that are not Raft's. If 1,024 of them wait, further ones are
/// closed.
#[derive(Debug)]
pub struct OtherProtocol(mpsc::Receiver<Connection>);

impl<N: Network> SharedPort<N> {
    /// Shares the port at which this network will listen.
    #[must_use]
    pub fn new(network: N) -> (Self, OtherProtocol) {
        let (others, waiting) = mpsc::channel(BACKLOG);
        (Self { network, others }, OtherProtocol(waiting))
    }
}

impl OtherProtocol {
    /// The next connection, with all of its bytes unread. `None` once the [`SharedPort`] is
    /// dropped.
    pub async fn accept(&mut self) -> Option<Connection> {
        self.0.recv().await
    }
}

impl<N: Network> Network for SharedPort<N> {
    fn listen<'a>(&'a self, address: &'a str) -> Operation<'a, Box<dyn Accept>> {
        self.network.listen(address)
    }

    fn dial<'a>(&'a self, address: &'a str) -> Operation<'a, Connection> {
        self.network.dial(address)
    }

    fn addresses<'a>(&'a self, name: &'a str) -> Operation<'a, Vec<String>> {
        self.network.addresses(name)
    }

    fn certificate_problem(&self) -> Operation<'_, Option<String>> {
        self.network.certificate_problem()
    }

    fn admit(&self, accepted: Connection) -> Operation<'_, Option<Connection>> {
        Box::pin(async move {
            let Some(mut connection) = self.network.admit(accepted).await? else { return Ok(None) };
            if is_raft(&mut connection).await? {
                return Ok(Some(connection));
            }
            if connection.has_room() && self.others.try_send(connection).is_ok() {
                return Ok(None);
            }
            Err(io::Error::new(
                ErrorKind::ConnectionRefused,
                "it speaks another protocol, whose server takes no more connections",
            ))
        })
    }
}

/// Waits for no more bytes than the decision needs, because the first message of another protocol
/// may be a single byte.
async fn is_raft(connection: &mut Connection) -> io::Result<bool> {
    let first = connection.peek(1).await?[0];
    if first == MAGIC[0] {
        return Ok(connection.peek(MAGIC.len()).await? == MAGIC);
    }
    if first != TLS_HANDSHAKE || !Denial::is_tls(connection.peek(2).await?) {
        return Ok(false);
    }
    let header = connection.peek(RECORD_HEADER_LEN).await?;
    let len = RECORD_HEADER_LEN + usize::from(u16::from_be_bytes([header[3], header[4]]));
    // The record needs no parser: no host name contains a slash, and random bytes do not spell the
    // name.
    Ok(connection.peek(len).await?.windows(PROTOCOL.len()).any(|bytes| bytes == PROTOCOL))
}
