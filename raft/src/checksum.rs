//! CRC-32C, the checksum of files and frames. The library uses the instructions that the processor
//! offers.
//!
//! Its code for all processors is marked for inlining. So these functions are not inlined, or each
//! caller would get a copy.

use crc_fast::{CrcAlgorithm, Digest};

/// The checksum of some bytes.
#[inline(never)]
pub(crate) fn crc32c(bytes: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(bytes)
}

/// Continues a checksum: `before` covers the preceding bytes, and the result covers both parts.
#[expect(
    clippy::cast_possible_truncation,
    reason = "all widths have one type there; this one has 32 bits"
)]
#[inline(never)]
pub(crate) fn crc32c_append(before: u32, bytes: &[u8]) -> u32 {
    if before == 0 {
        return crc32c(bytes); // The common case: no preceding bytes.
    }
    let mut digest = Digest::new_with_init_state(CrcAlgorithm::Crc32Iscsi, u64::from(!before));
    digest.update(bytes);
    digest.finalize() as u32
}

/// Merges the checksum of the preceding bytes into the next eight bytes. The plain checksum of the
/// result then equals that of [`crc32c_append`], because a CRC combines its state with its first
/// input by exclusive or. This is for short inputs, for which setting up a digest costs most.
#[inline]
pub(crate) const fn seeded(before: u32, first: u64) -> u64 {
    first ^ before as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares both functions with another library: many lengths, also on the wide path, in two
    /// parts and at every alignment.
    #[test]
    fn both_are_those_of_another_library() {
        let bytes: Vec<u8> =
            (0..9_000_u32).map(|at| at.wrapping_mul(2_654_435_761).to_le_bytes()[3]).collect();
        let lengths = (0..600).chain([1_023, 4_096, 8_191, 8_900]);
        for (number, len) in lengths.enumerate() {
            let some = &bytes[number % 9..][..len];
            let (first, second) = some.split_at(len * (number % 5) / 5);
            assert_eq!(crc32c(some), crc32c::crc32c(some), "{len} bytes");
            assert_eq!(crc32c_append(crc32c(first), second), crc32c(some), "{len} bytes");
            assert_eq!(crc32c_append(77, some), crc32c::crc32c_append(77, some), "{len} bytes");
            if let Some((first, rest)) = some.split_first_chunk() {
                let seeded = seeded(0x8765_4321, u64::from_le_bytes(*first)).to_le_bytes();
                assert_eq!(
                    crc32c(&[&seeded, rest].concat()),
                    crc32c::crc32c_append(0x8765_4321, some),
                    "{len} bytes"
                );
            }
        }
    }
}
