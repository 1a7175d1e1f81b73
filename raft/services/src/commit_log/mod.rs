//! A log of records: on one machine, replicated by Raft, or copied from other servers.
//!
#![doc = include_str!("../../docs/commit-log.md")]

mod distributed;
mod local;
mod replicator;

pub use self::distributed::{
    Answer, BATCH_BYTES_MAX, Checkpoint, Command, CommitLog, Consumer, DistributedLog, Error,
    Position, RECORD_BYTES_MAX, Server, Usage,
};
pub use self::local::{Damage, DamageKind, Log, LogError, LogOptions, Reader, Record};
pub use self::replicator::{Replicator, ReplicatorBuilder, ReplicatorError, Source};

/// The checksum of some bytes. Each direct caller of the library would get a copy of its code for
/// all processors.
#[inline(never)]
fn crc32c(bytes: &[u8]) -> u32 {
    // Without AVX-512, the other library spends up to half of its time on joining the lanes of a
    // short input.
    #[cfg(target_arch = "x86_64")]
    if (256..8_192).contains(&bytes.len()) && !is_x86_feature_detected!("avx512vl") {
        return crc32c::crc32c(bytes);
    }
    crc_fast::crc32_iscsi(bytes)
}

/// Appends a value in CBOR to some bytes.
fn encode(value: &impl serde::Serialize, mut bytes: Vec<u8>) -> Vec<u8> {
    ciborium::into_writer(value, &mut bytes).expect("the types of this module can be encoded");
    bytes
}

/// The value in some bytes of CBOR, if they hold nothing else.
fn decode<T: serde::de::DeserializeOwned>(mut bytes: &[u8]) -> Option<T> {
    ciborium::from_reader(&mut bytes).ok().filter(|_| bytes.is_empty())
}
