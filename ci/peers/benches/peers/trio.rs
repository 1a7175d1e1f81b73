//! Three nodes in one process: commands of 16 bytes are proposed in batches and replicated
//! completely.
//!
//! Each cluster is built and warmed up, which is not measured. It then takes a limited number of
//! proposals before the next cluster follows, so that its log stays small. The bench takes no
//! snapshots of Squall.
//!
//! Commands are created beforehand, because that is not the engine's work.

use bytes::Bytes;
use squall_peers::trio::{Member, Trio};

use crate::sample::{Work, allocations, cpu_ns};

/// Proposals per cluster for the warm-up, which are not counted.
const WARM_UP: usize = 4_096;
/// Proposals per cluster that are counted.
const COUNTED: usize = 16_384;
/// An append and its acknowledgement for each of two followers.
const MESSAGES_PER_BATCH_MIN: u64 = 4;

/// Counts proposals that all nodes have applied.
pub fn batches<N: Member>(
    size: usize,
    mut node: impl FnMut(usize) -> N + Copy,
) -> impl FnMut() -> Work {
    let commands = commands(size);
    move || {
        let began_ns = cpu_ns();
        let mut trio = Trio::elect(&mut node);
        propose(&mut trio, &commands, WARM_UP);
        let (messages, allocated, warm_ns) = (trio.messages(), allocations(), cpu_ns());
        propose(&mut trio, &commands, COUNTED);
        let (messages, allocations) = (trio.messages() - messages, Some(allocations() - allocated));
        trio.remind();
        assert_eq!(
            trio.applied().commands,
            (WARM_UP + COUNTED) as u64,
            "every proposal is applied on every node"
        );
        assert!(
            messages >= (COUNTED / size) as u64 * MESSAGES_PER_BATCH_MIN,
            "{messages} messages"
        );
        Work { amount: COUNTED as u64, messages, allocations, left_out_ns: warm_ns - began_ns }
    }
}

fn propose<N: Member>(trio: &mut Trio<N>, commands: &[Bytes], proposals: usize) {
    for _ in 0..proposals / commands.len() {
        trio.propose(commands);
    }
}

/// The commands are parts of one buffer, as if received over a connection.
fn commands(size: usize) -> Vec<Bytes> {
    let buffer: Bytes =
        (0..size as u64).flat_map(|n| [n.to_le_bytes(); 2].concat()).collect::<Vec<u8>>().into();
    (0..size).map(|at| buffer.slice(at * 16..at * 16 + 16)).collect()
}
