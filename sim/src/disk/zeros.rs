//! Shared zeros for reads of space that was never written. Each start reads the whole reserve of a segment, by default 64 MiB.

use std::sync::LazyLock;

use bytes::Bytes;

static ZEROS: LazyLock<Vec<u8>> = LazyLock::new(|| vec![0; 4 << 20]);

/// So many zeros without a copy; `None` if they are too many.
pub(super) fn shared(len: usize) -> Option<Bytes> {
    ZEROS.get(..len).map(Bytes::from_static)
}

/// Returns whether all bytes are zero. Shared ones need no comparison.
pub(crate) fn are_all(bytes: &[u8]) -> bool {
    bytes.chunks(ZEROS.len()).all(|chunk| std::ptr::eq(chunk, &ZEROS[..chunk.len()]) || *chunk == ZEROS[..chunk.len()])
}
