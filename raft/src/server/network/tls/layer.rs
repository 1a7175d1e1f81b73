//! The TLS handshakes of both sides, as a network over another one.
//!
//! In TLS 1.3 the side that dials is done before the other side has checked its certificate. So it
//! learns of a refusal by its first read, in Raft's own handshake.
//!
//! Not here: deadlines, which the driver sets.

use std::io::{self, ErrorKind};
use std::net::Ipv4Addr;

use bytes::BytesMut;
use rustls::pki_types::ServerName;
use rustls::{CommonState, InvalidMessage};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::{Tls, TlsMode, verifier};
use crate::server::env::denial::TLS_HANDSHAKE;
use crate::server::network::{
    Accept, Connection, Denial, Flaw, Identity, Network, Operation, Stream,
};
use crate::server::wire::Hello;
use crate::server::wire::codec::encode_hello;
use crate::server::wire::frame::MAGIC;
use crate::types::{BootNumber, ClusterId, NodeId};

/// The maximum number of bytes that are read from a connection after its refusal.
const LINGER_BYTES_MAX: u64 = 64 << 10;

pub(super) struct Layer {
    pub(super) tls: Tls,
    pub(super) below: Box<dyn Network>,
}

impl Network for Layer {
    fn listen<'a>(&'a self, address: &'a str) -> Operation<'a, Box<dyn Accept>> {
        Box::pin(async move {
            self.tls.renew().await;
            self.tls
                .credentials()
                .check_member()
                .map_err(|error| io::Error::new(ErrorKind::InvalidInput, error))?;
            self.below.listen(address).await
        })
    }

    fn dial<'a>(&'a self, address: &'a str) -> Operation<'a, Connection> {
        Box::pin(async move {
            match self.connect(self.below.dial(address).await?).await {
                Err(error) if !is_hang_up(&error) && !is_other_protocol(&error) => Err(error),
                Err(_) if self.tls.mode == TlsMode::Optional => self.below.dial(address).await,
                Err(error)
                    if is_hang_up(&error)
                        && !self.answers_without_tls(address).await.unwrap_or(false) =>
                {
                    Err(io::Error::new(error.kind(), "it hung up in the TLS handshake"))
                }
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

    fn certificate_problem(&self) -> Operation<'_, Option<String>> {
        Box::pin(async move {
            self.tls.renew().await;
            Ok(self.tls.problem())
        })
    }
}

impl Layer {
    /// A member without TLS hangs up in a handshake, but so does a proxy whose member restarts.
    /// Only the first answers a greeting in plain text. That greeting names no cluster and no node,
    /// and its connection serves nothing else.
    async fn answers_without_tls(&self, address: &str) -> io::Result<bool> {
        let (mut connection, mut greeting) = (self.below.dial(address).await?, BytesMut::new());
        encode_hello(
            &Hello { cluster: ClusterId(0), from: None, to: NodeId(0), boot: BootNumber(0) },
            &mut greeting,
        );
        connection.write_all(&greeting).await?;
        connection.flush().await?;
        Ok(connection.peek(MAGIC.len()).await? == MAGIC)
    }

    async fn connect(&self, connection: Connection) -> io::Result<Connection> {
        self.tls.renew().await;
        // The name is neither sent nor checked.
        let (facts, name) = (connection.facts.clone(), ServerName::from(Ipv4Addr::UNSPECIFIED));
        let stream = TlsConnector::from(self.tls.credentials().dialling.clone())
            .connect(name, connection)
            .await?;
        let identity = identity(stream.get_ref().1).ok_or(Denial::Theirs(Flaw::WrongRole))?;
        Ok(Connection::new(stream).with_facts(facts).with_identity(identity))
    }

    async fn accept(&self, connection: Connection) -> io::Result<Connection> {
        self.tls.renew().await;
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

/// Waits until the refused side hangs up. Closing a socket with unread bytes resets it, and the
/// alert could get lost.
async fn linger(mut stream: impl Stream) {
    if stream.shutdown().await.is_ok() {
        // The connection ends either way.
        drop(tokio::io::copy(&mut stream.take(LINGER_BYTES_MAX), &mut tokio::io::sink()).await);
    }
}

fn is_hang_up(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset)
}

fn is_other_protocol(error: &io::Error) -> bool {
    let of_tls = error.get_ref().and_then(|inner| inner.downcast_ref());
    matches!(of_tls, Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)))
}
