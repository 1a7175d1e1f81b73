//! Three nodes in one process: clients read at the leader in batches, and each answer is checked.
//!
//! A command is written between two groups of reads, so that an old answer is a wrong one. Only the
//! reads are measured, with the check of their answers.

use bytes::Bytes;
use squall_peers::trio::{Answer, Applied, Member, Trio};

use crate::sample::{Work, allocations, cpu_ns};

/// Reads between two commands.
const GROUP: u64 = 4_096;
/// Groups per cluster. The first one is the warm-up, which is not counted.
const GROUPS: u64 = 17;
/// A heartbeat and its answer for each of two followers.
const MESSAGES_PER_ROUND: u64 = 4;

/// Counts reads that the leader answers without a message.
pub fn by_lease<N: Member>(size: u64, node: impl FnMut(usize) -> N + Copy) -> impl FnMut() -> Work {
    move || {
        let work = answered(size, node);
        assert_eq!(work.messages, 0, "a lease needs no messages");
        work
    }
}

/// Counts reads that wait for a quorum.
pub fn by_round<N: Member>(size: u64, node: impl FnMut(usize) -> N + Copy) -> impl FnMut() -> Work {
    move || {
        let work = answered(size, node);
        assert!(
            work.messages >= work.amount / size * MESSAGES_PER_ROUND,
            "{} messages",
            work.messages
        );
        work
    }
}

fn answered<N: Member>(size: u64, node: impl FnMut(usize) -> N) -> Work {
    let began_ns = cpu_ns();
    let (mut trio, mut state) = (Trio::elect(node), Applied::default());
    let (mut work, mut reading_ns) = (Work::default(), 0);
    for group in 0..GROUPS {
        let command = Bytes::copy_from_slice(&group.to_le_bytes());
        state.apply(&command);
        trio.propose(&[command]);
        trio.remind();
        let (messages, allocated, group_ns) = (trio.messages(), allocations(), cpu_ns());
        read(&mut trio, group * GROUP, size, state);
        if group > 0 {
            reading_ns += cpu_ns() - group_ns;
            work.amount += GROUP;
            work.messages += trio.messages() - messages;
            work.allocations = Some(work.allocations.unwrap_or(0) + allocations() - allocated);
        }
    }
    drop(trio);
    Work { left_out_ns: cpu_ns() - began_ns - reading_ns, ..work }
}

/// Reads a group in batches. Every client must see all commands so far.
fn read<N: Member>(trio: &mut Trio<N>, first: u64, size: u64, state: Applied) {
    for batch in 0..GROUP / size {
        let reads = first + batch * size..first + (batch + 1) * size;
        let answers = trio.read(reads.clone());
        assert_eq!(answers.len() as u64, size, "every read is answered");
        for (answer, read) in answers.iter().zip(reads) {
            assert_eq!(*answer, Answer { read, state }, "a read sees the last write");
        }
    }
}
