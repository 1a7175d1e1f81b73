//! The keys and values of tables.
//!
//! ```text
//!  an object:           table \0 TABLE \0 \0 ID                    -> (its list, the object) in CBOR
//!  an index entry:      table \0 TABLE \0 INDEX \0 LENGTH:VALUE ID -> ID
//!  a unique one:        the same without the ID in its key
//! ```
//!
//! An object's *list* has the keys of its entries, so they are removed with it even if the type's
//! indexes have changed since. For an index without a value, it has the prefix
//! `table \0 TABLE \0 INDEX \0`. So the list names each index that the writer knew. The object has
//! the encoding of commands and states. Members read only the list.

use bytes::Bytes;
use squall_raft::value_encoding::{Format, encode_as};

/// The first byte of a pair in CBOR.
const PAIR: u8 = 0x82;

pub(super) fn object_key(table: &str, id: &str) -> Bytes {
    format!("table\0{table}\0\0{id}").into()
}

pub(super) fn id_of(table: &str, key: &[u8]) -> String {
    String::from_utf8_lossy(key.get(object_key(table, "").len()..).unwrap_or_default()).into_owned()
}

pub(super) fn index_prefix(table: &str, index: &str) -> Bytes {
    format!("table\0{table}\0{index}\0").into()
}

pub(super) fn entry_key(table: &str, index: &str, value: &str, id: &str) -> Bytes {
    format!("table\0{table}\0{index}\0{}:{value}{id}", value.len()).into()
}

/// The prefix that a key shares with all objects of its table, or with all entries of its index.
pub(super) fn prefix_of(key: &[u8]) -> Option<&[u8]> {
    let rest = key.strip_prefix(b"table\0")?.splitn(3, |byte| *byte == 0).nth(2)?;
    Some(&key[..key.len() - rest.len()])
}

/// The list and the encoded object in a value.
pub(super) fn split(value: &[u8]) -> Result<(Vec<Bytes>, &[u8]), String> {
    let mut rest = value.strip_prefix(&[PAIR]).unwrap_or_default();
    Ok((ciborium::from_reader(&mut rest).map_err(why_undecodable)?, rest))
}

pub(super) fn join(list: &[Bytes], object: &[u8]) -> Result<Bytes, String> {
    Ok([&[PAIR], &encode_as(Format::First, &list)?[..], object].concat().into())
}

/// Returns whether a value is an object whose writer did not know the index with this prefix.
pub(super) fn lacks(value: &[u8], index: &[u8]) -> bool {
    split(value).is_ok_and(|(list, _)| !list.iter().any(|key| key.starts_with(index)))
}

fn why_undecodable(error: ciborium::de::Error<std::io::Error>) -> String {
    if let ciborium::de::Error::Semantic(_, why) = error {
        why
    } else {
        "its value is not an object in CBOR".to_owned()
    }
}
