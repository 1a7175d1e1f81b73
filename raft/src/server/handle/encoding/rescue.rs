//! Opens snapshots that the first release of the handle wrote and could not read, although they
//! replaced its log.
//!
//! Inside tagged and flattened types, serde writes an address in its compact form and reads only
//! its text. It also takes `()` for `None` there. So the reader guesses which items are addresses.
//! A guess counts only if the state then encodes to the same bytes.

use core::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4, SocketAddrV6};

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::read::{Guess, Limits, Skips, read, read_first, read_noting_skips};
use super::{Format, encode_as};

/// A variant `V4` or `V6` is nearly always an address. A bare list of small numbers may be
/// anything, so it is tried last. It is a static, because the functions in a constant would be
/// generated in each crate that uses it.
static GUESSES: [&[Guess]; 2] = [
    &[text::<IpAddr>, text::<SocketAddr>],
    &[
        text::<IpAddr>,
        text::<SocketAddr>,
        text::<Ipv4Addr>,
        text::<Ipv6Addr>,
        text::<SocketAddrV4>,
        text::<SocketAddrV6>,
    ],
];

/// Decodes the state in a snapshot. `skipped` gets the name of the first field that the type has
/// dropped.
pub(in super::super) fn decode_state<T: Serialize + DeserializeOwned>(
    bytes: &[u8],
    skipped: &dyn Fn(&[u8]),
) -> Result<T, String> {
    let is_same = |state: &T| {
        encode_as(Format::First, state, Vec::new())
            .is_ok_and(|again| counts(&again) == counts(bytes))
    };
    let rescue = |guesses| {
        read(bytes, Limits::Guessing(guesses), |state| Some(state).filter(is_same)).ok().flatten()
    };
    let decoded = read_noting_skips(bytes, Limits::Own, |state, Skips { first: field, .. }| {
        if let Some(field) = field {
            skipped(field);
        }
        state
    });
    decoded.or_else(|why| GUESSES.into_iter().find_map(rescue).ok_or(why))
}

fn text<T: Serialize + DeserializeOwned + ToString>(bytes: &[u8]) -> Option<(String, &[u8])> {
    let address: T = read_first(bytes)?;
    Some((
        address.to_string(),
        bytes.strip_prefix(&encode_as(Format::First, &address, Vec::new()).ok()?[..])?,
    ))
}

/// How often each byte occurs. The order of a hash map does not change that.
fn counts(bytes: &[u8]) -> [u64; 256] {
    let mut counts = [0; 256];
    bytes.iter().for_each(|byte| counts[usize::from(*byte)] += 1);
    counts
}
