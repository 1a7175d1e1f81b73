//! Values on a stream, each after its length. Values that are ready together share one write.

use std::io;

use bytes::{Buf as _, BytesMut};
use futures_util::{Stream, StreamExt as _, stream};
use serde::Serialize;
use serde::de::DeserializeOwned;
use squall_raft::server::network::Connection;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, ReadHalf, WriteHalf};

/// The maximum number of values in one write.
pub const BATCH_MAX: usize = 256;

const LENGTH_BYTES: usize = size_of::<usize>();
const READ_BYTES: usize = 64 << 10;

pub struct Reader(ReadHalf<Connection>, BytesMut);

pub struct Writer(WriteHalf<Connection>, Vec<u8>);

pub fn split(connection: Connection) -> (Reader, Writer) {
    let (read, write) = tokio::io::split(connection);
    (Reader(read, BytesMut::new()), Writer(write, Vec::new()))
}

impl Reader {
    /// Dropping the future loses nothing.
    pub async fn receive<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        let Self(stream, bytes) = self;
        loop {
            if let Some((length, rest)) = bytes.split_first_chunk()
                && let Some(frame) = rest.get(..usize::from_le_bytes(*length))
            {
                let value = postcard::from_bytes(frame).map_err(io::Error::other);
                bytes.advance(LENGTH_BYTES + frame.len());
                return value;
            }

            bytes.reserve(READ_BYTES);
            if stream.read_buf(bytes).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }

    pub fn receive_all<T: DeserializeOwned>(self) -> impl Stream<Item = T> {
        stream::unfold(self, |mut this| async { Some((this.receive().await.ok()?, this)) })
    }
}

impl Writer {
    pub async fn send<T: Serialize>(
        &mut self,
        values: impl IntoIterator<Item = T>,
    ) -> io::Result<()> {
        let Self(stream, bytes) = self;
        bytes.clear();
        for value in values {
            bytes.extend([0; LENGTH_BYTES]);
            let start = bytes.len();
            postcard::to_io(&value, &mut *bytes).map_err(io::Error::other)?;
            let length = (bytes.len() - start).to_le_bytes();
            bytes[start - LENGTH_BYTES..start].copy_from_slice(&length);
        }
        stream.write_all(bytes).await
    }

    pub async fn send_all<T: Serialize>(
        &mut self,
        values: impl Stream<Item = T> + Unpin,
    ) -> io::Result<()> {
        let mut batches = values.ready_chunks(BATCH_MAX);
        while let Some(batch) = batches.next().await {
            self.send(batch).await?;
        }
        Ok(())
    }
}
