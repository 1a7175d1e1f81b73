//! A connection of any network: a boxed stream, and the known facts about its other side.
//!
//! Not here: connections between members, with their lanes (`server::connection`).

use std::fmt;
use std::io::{self, IoSlice};
use std::os::fd::RawFd;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::{Buf as _, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};

use crate::server::env::rights::Identity;
use crate::server::native::descriptors;

/// The least room for one read of [`Connection::peek`]. Raft's handshake fits in it.
const PEEK_BYTES: usize = 512;

/// Reliable, ordered bytes in both directions. Every type with these traits is one.
pub trait Stream: AsyncRead + AsyncWrite + Unpin + Send + 'static {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send + 'static> Stream for S {}

/// A connection of a [`Network`](super::Network). It is a [`Stream`] itself.
pub struct Connection {
    stream: Box<dyn Stream>,
    /// Bytes that were peeked at. Reads return them first.
    peeked: BytesMut,
    pub(super) facts: Facts,
}

/// The facts that outlast a change of the stream, as by TLS.
#[derive(Clone, Debug, Default)]
pub(super) struct Facts {
    remote: Option<String>,
    identity: Option<Identity>,
    /// The number of the socket, if there is one.
    pub(super) descriptor: Option<RawFd>,
}

impl Connection {
    /// A connection over this stream. The other side has every right, unless
    /// [`Self::with_identity`] says otherwise.
    #[must_use]
    pub fn new(stream: impl Stream) -> Self {
        Self { stream: Box::new(stream), peeked: BytesMut::new(), facts: Facts::default() }
    }

    /// Notes the address of the other side, for log lines.
    #[must_use]
    pub fn with_remote(mut self, address: impl Into<String>) -> Self {
        self.facts.remote = Some(address.into());
        self
    }

    /// Notes who the other side has proved to be. It then has only the rights of that role.
    #[must_use]
    pub fn with_identity(mut self, identity: Identity) -> Self {
        self.facts.identity = Some(identity);
        self
    }

    /// Puts a layer around the stream, such as compression. Address and identity stay.
    #[must_use]
    pub fn layer<S: Stream>(self, layer: impl FnOnce(Self) -> S) -> Self {
        let facts = self.facts.clone();
        Self::new(layer(self)).with_facts(facts)
    }

    /// The address of the other side, if it is known.
    #[must_use]
    pub fn remote(&self) -> Option<&str> {
        self.facts.remote.as_deref()
    }

    /// The identity of the other side, if it has proved one.
    #[must_use]
    pub const fn identity(&self) -> Option<&Identity> {
        self.facts.identity.as_ref()
    }

    pub(super) fn with_facts(self, facts: Facts) -> Self {
        Self { facts, ..self }
    }

    /// Returns whether the connection leaves the descriptors free that servers have reserved.
    pub(super) fn has_room(&self) -> bool {
        self.facts.descriptor.as_ref().is_none_or(descriptors::has_room_for_client)
    }

    /// Waits for the first `count` bytes, and leaves them to be read.
    pub(super) async fn peek(&mut self, count: usize) -> io::Result<&[u8]> {
        while self.peeked.len() < count {
            self.peeked.reserve(PEEK_BYTES);
            if self.stream.read_buf(&mut self.peeked).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        Ok(&self.peeked[..count])
    }
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection")
            .field("remote", &self.remote())
            .field("identity", &self.identity())
            .finish_non_exhaustive()
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.peeked.is_empty() {
            return Pin::new(&mut self.stream).poll_read(context, into);
        }
        let count = self.peeked.len().min(into.remaining());
        into.put_slice(&self.peeked[..count]);
        self.peeked.advance(count);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    // TLS writes several records by one call.
    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        all: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, all)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
