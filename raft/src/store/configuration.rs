//! A configuration as the payload of a record.
//!
//! ```text
//! u32 voters, u32 outgoing voters, u32 learners, u32 1 + details, or 0 if only roles are known
//! u64 node                                                  for each of these sets, in this order
//! u32 highest incarnation                                   \ only with details
//! u64 node, u32 incarnation, u32 bytes of address, address  / the latter for each detail
//! ```
//!
//! The highest bit of an address's length marks a witness. Releases that know none take it for an
//! absurd length, and refuse it.
//!
//! Releases that know only roles refuse a configuration with details. A member cannot return to
//! them once a change has made one.

use bytes::Bytes;

use super::Fault;
use super::format::{u32_at, u64_at};
use crate::membership::{ADDRESS_BYTES_MAX, Configuration, Detail, Details};
use crate::types::{Incarnation, NodeId};

const WITNESS: u32 = 1 << 31;

/// The maximum number of bytes that a configuration takes for each member: its place in three sets,
/// and its detail.
pub(super) const MEMBER_BYTES_MAX: u64 = 3 * 8 + 16 + ADDRESS_BYTES_MAX as u64;

/// Appends a configuration's payload to `out`.
pub fn encode_configuration(configuration: &Configuration, out: &mut Vec<u8>) {
    let count = |number: usize| {
        u32::try_from(number).expect("a cluster has fewer than 2^32 members").to_le_bytes()
    };
    let sets = [configuration.voters(), configuration.outgoing(), configuration.learners()];
    for set in sets {
        out.extend_from_slice(&count(set.len()));
    }

    let details = configuration.details();
    out.extend_from_slice(&count(details.map_or(0, |details| 1 + details.members.len())));
    for node in sets.into_iter().flatten() {
        out.extend_from_slice(&node.0.to_le_bytes());
    }
    let Some(Details { latest, members }) = details else { return };

    out.extend_from_slice(&latest.0.to_le_bytes());
    for Detail { node, incarnation, is_witness, address } in members {
        let address = address.as_deref().unwrap_or_default().as_bytes();
        out.extend_from_slice(&node.0.to_le_bytes());
        out.extend_from_slice(&incarnation.0.to_le_bytes());
        out.extend_from_slice(&count(
            address.len() | if *is_witness { WITNESS as usize } else { 0 },
        ));
        out.extend_from_slice(address);
    }
}

/// Reads a configuration's payload.
///
/// # Errors
/// If the payload is not exactly one configuration.
pub fn decode_configuration(payload: &Bytes, record: u32) -> Result<Configuration, Fault> {
    decode(payload).ok_or(Fault::Configuration { record })
}

fn decode(payload: &[u8]) -> Option<Configuration> {
    let (counts, rest) = payload.split_at_checked(16)?;
    let [voters, outgoing, learners] = [0, 4, 8].map(|at| u32_at(counts, at) as usize);
    let listed = [voters, outgoing, learners].iter().map(|count| *count as u64).sum::<u64>();
    let (nodes, rest) = rest.split_at_checked(usize::try_from(listed.checked_mul(8)?).ok()?)?;
    let nodes = || nodes.chunks_exact(8).map(|node| NodeId(u64_at(node, 0)));
    let (first, second) = (nodes().take(voters), nodes().skip(voters).take(outgoing));
    let roles = Configuration::from_parts(first, second, nodes().skip(voters + outgoing)).ok()?;
    match u32_at(counts, 12).checked_sub(1) {
        None => rest.is_empty().then_some(roles),
        Some(count) => roles.with_details(decode_details(count, rest)?),
    }
}

fn decode_details(count: u32, mut rest: &[u8]) -> Option<Details> {
    let latest = Incarnation(u32_at(take(&mut rest, 4)?, 0));
    let mut members = Vec::new();
    for _ in 0..count {
        let fixed = take(&mut rest, 16)?;
        let (is_witness, len) = (u32_at(fixed, 12) & WITNESS != 0, u32_at(fixed, 12) & !WITNESS);
        let address = std::str::from_utf8(take(&mut rest, len as usize)?).ok()?;
        let address = (!address.is_empty()).then(|| address.into());
        let (node, incarnation) = (NodeId(u64_at(fixed, 0)), Incarnation(u32_at(fixed, 8)));
        members.push(Detail { node, incarnation, is_witness, address });
    }
    rest.is_empty().then_some(Details { latest, members })
}

fn take<'a>(rest: &mut &'a [u8], count: usize) -> Option<&'a [u8]> {
    let (taken, left) = rest.split_at_checked(count)?;
    *rest = left;
    Some(taken)
}
