//! One shared run of zeros, and the search for bytes that are not zero.
//!
//! The log writes these zeros, and a simulated disk returns them for space that was never written.
//! They are recognised without a comparison. That matters because each start reads the whole
//! reserve of a segment, by default 64 MiB.

use std::sync::LazyLock;

use bytes::Bytes;

static ZEROS: LazyLock<Vec<u8>> = LazyLock::new(|| vec![0; 4 << 20]);

/// This many zeros without a copy; `None` if they are more than 4 MiB.
#[must_use]
pub fn shared(len: usize) -> Option<Bytes> {
    ZEROS.get(..len).map(Bytes::from_static)
}

/// Position of the last byte that is not zero. Zeros are skipped in blocks.
#[must_use]
pub fn last_nonzero(bytes: &[u8]) -> Option<usize> {
    const BLOCK: usize = 4096;
    if ZEROS.as_ptr_range().contains(&bytes.as_ptr()) {
        return None;
    }
    let block = bytes.chunks(BLOCK).rposition(|block| *block != ZEROS[..block.len()])?;
    let start = block * BLOCK;
    let within = bytes[start..].iter().take(BLOCK).rposition(|byte| *byte != 0)?;
    Some(start + within)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_byte_that_is_not_zero_is_found_wherever_it_is() {
        assert_eq!(last_nonzero(&[]), None);
        assert_eq!(last_nonzero(&[0; 10_000]), None);
        assert_eq!(last_nonzero(&shared(10_000).expect("few enough")[7..]), None);
        for at in [0, 1, 4095, 4096, 8191, 9_999] {
            let mut bytes = vec![0; 10_000];
            bytes[0] = 1;
            bytes[at] = 1;
            assert_eq!(last_nonzero(&bytes), Some(at));
        }
    }
}
