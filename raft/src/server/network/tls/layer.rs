//! The TLS handshakes of both sides, as a network over another one.
//!
//! In TLS 1.3 the side that dials is done before the other side has checked its certificate. So it learns of a refusal by its first
//! read, in Raft's own handshake.
//!
//! Not here: deadlines, which the driver sets.

use std::io::{self, ErrorKind};
use std::net::Ipv4Addr;

use rustls::pki_types::ServerName;
use rustls::{CommonState, InvalidMessage};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::{Tls, TlsMode, verifier};
use crate::server::network::denial::TLS_HANDSHAKE;
use crate::server::network::{Accept, Connection, Denial, Flaw, Identity, Network, Operation, Stream};

/// The most bytes that are read from a connection after its refusal.
const LINGER_BYTES_MAX: u64 = 64 << 10;

pub(super) struct Layer {
    pub(super) tls: Tls,
    pub(super) below: Box<dyn Network>,
}

impl Network for Layer {
    fn listen<'a>(&'a self, address: &'a str) -> Operation<'a, Box<dyn Accept>> {
        Box::pin(async move {
            self.tls.credentials().check_member().map_err(|error| io::Error::new(ErrorKind::InvalidInput, error))?;
            self.below.listen(address).await
        })
    }

    fn dial<'a>(&'a self, address: &'a str) -> Operation<'a, Connection> {
        Box::pin(async move {
            match self.connect(self.below.dial(address).await?).await {
                Err(error) if !speaks_no_tls(&error) => Err(error),
                Err(_) if self.tls.mode == TlsMode::Optional => self.below.dial(address).await,
                Err(_) => Err(Denial::SpeaksNoTls.into()),
                connected => connected,
            }
        })
    }

    fn addresses<'a>(&'a self, name: &'a str) -> Operation<'a, Vec<String>> {
        self.below.addresses(name)
    }

    fn admit(&self, accepted: Connection) -> Operation<'_, Option<Connection>> {
        Box::pin(async move {
            let Some(mut connection) = self.below.admit(accepted).await? else { return Ok(None) };
            if connection.peek(1).await? == [TLS_HANDSHAKE] {
                return self.accept(connection).await.map(Some);
            }
            if self.tls.mode == TlsMode::Optional {
                return Ok(Some(connection));
            }
            connection.write_all(&Denial::NEEDS_TLS).await?;
            connection.flush().await?;
            Err(Denial::SpeaksNoTls.into())
        })
    }
}

impl Layer {
    async fn connect(&self, connection: Connection) -> io::Result<Connection> {
        // The name is neither sent nor checked.
        let (facts, name) = (connection.facts.clone(), ServerName::from(Ipv4Addr::UNSPECIFIED));
        let stream = TlsConnector::from(self.tls.credentials().dialling.clone()).connect(name, connection).await?;
        let identity = identity(stream.get_ref().1).ok_or(Denial::Theirs(Flaw::WrongRole))?;
        Ok(Connection::new(stream).with_facts(facts).with_identity(identity))
    }

    async fn accept(&self, connection: Connection) -> io::Result<Connection> {
        let facts = connection.facts.clone();
        let acceptor = TlsAcceptor::from(self.tls.credentials().accepting.clone());
        let mut stream = match acceptor.accept(connection).into_fallible().await {
            Ok(stream) => stream,
            Err((error, connection)) => {
                linger(connection).await;
                return Err(error);
            }
        };
        let Some(identity) = identity(stream.get_ref().1) else {
            stream.write_all(&Denial::WRONG_ROLE).await?;
            linger(stream).await;
            return Err(Denial::Theirs(Flaw::WrongRole).into());
        };
        Ok(Connection::new(stream).with_facts(facts).with_identity(identity))
    }
}

/// The identity of the other side, after the handshake.
fn identity(session: &CommonState) -> Option<Identity> {
    verifier::identity(session.peer_certificates()?.first()?).ok()
}

/// Waits until the refused side hangs up. Closing a socket with unread bytes resets it, and the alert could get lost.
async fn linger(mut stream: impl Stream) {
    if stream.shutdown().await.is_ok() {
        // The connection ends either way.
        drop(tokio::io::copy(&mut stream.take(LINGER_BYTES_MAX), &mut tokio::io::sink()).await);
    }
}

/// Returns whether the other side has hung up, as a member without TLS does, or has answered in another protocol.
fn speaks_no_tls(error: &io::Error) -> bool {
    let of_tls = error.get_ref().and_then(|inner| inner.downcast_ref());
    matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset)
        || matches!(of_tls, Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)))
}
