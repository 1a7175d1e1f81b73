//! Three engines in one process, without links, clocks and disks.
//!
//! The first node leads. Commands are proposed there, and the messages are delivered one full inbox
//! at a time, until none is left. Every node applies the committed commands, so that the results
//! can be compared at the end. Clients read at the leader, too, and get its state as the answer.
//! Not here: the measurements (`benches/peers/trio.rs`). Read next: [`peer`] with its [`store`],
//! [`ours`].

pub mod ours;
pub mod peer;
pub mod store;

use std::ops::Range;

use bytes::Bytes;

/// The number of nodes in every cluster here.
pub const NODES: usize = 3;

/// The position of the leader.
const LEADER: usize = 0;

/// One engine as a member of a [`Trio`].
pub trait Member {
    /// The engine's messages to other members.
    type Message;

    /// Starts an election at once.
    fn campaign(&mut self, mail: &mut Mail<Self::Message>);

    /// Proposes all commands in this order.
    fn propose(&mut self, commands: &[Bytes], mail: &mut Mail<Self::Message>);

    /// Requests one linearizable read for each of these numbers.
    fn read(&mut self, reads: Range<u64>, mail: &mut Mail<Self::Message>);

    /// Processes a message.
    fn step(&mut self, message: Self::Message, mail: &mut Mail<Self::Message>);

    /// Carries out the effects of all inputs since the last call: writes become durable at once,
    /// committed commands are applied, and confirmed reads are answered.
    fn settle(&mut self, mail: &mut Mail<Self::Message>);

    /// As the leader, announces the commit index to the others.
    fn remind(&mut self, mail: &mut Mail<Self::Message>);

    /// The applied commands.
    fn applied(&self) -> Applied;
}

/// The cheapest state machine that still depends on every command and on their order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Applied {
    /// The number of applied commands.
    pub commands: u64,
    sum: u64,
}

impl Applied {
    /// Applies one command.
    pub fn apply(&mut self, command: &[u8]) {
        let word = first_word(command);
        self.commands += 1;
        self.sum = self.sum.wrapping_mul(31).wrapping_add(word);
    }
}

/// The number at the beginning of a command, or of the context of a read.
fn first_word(bytes: &[u8]) -> u64 {
    bytes.first_chunk().map_or(0, |word| u64::from_le_bytes(*word))
}

/// The answer to a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Answer {
    /// The number of the read.
    pub read: u64,
    /// The state that the client sees.
    pub state: Applied,
}

/// The messages on their way, in the order of sending, and the answers to clients.
pub struct Mail<M> {
    inboxes: [Vec<M>; NODES],
    carried: u64,
    answers: Vec<Answer>,
}

impl<M> Mail<M> {
    /// Sends a message to the node at this position.
    ///
    /// # Panics
    /// If there is no such node.
    pub fn send(&mut self, to: usize, message: M) {
        self.carried += 1;
        self.inboxes[to].push(message);
    }

    /// Answers a read.
    pub fn answer(&mut self, read: u64, state: Applied) {
        self.answers.push(Answer { read, state });
    }
}

/// The nodes and their messages.
pub struct Trio<N: Member> {
    nodes: Vec<N>,
    mail: Mail<N::Message>,
    /// A spare inbox that is swapped with the others, so that delivery allocates nothing.
    open: Vec<N::Message>,
}

impl<N: Member> Trio<N> {
    /// Builds the nodes by their positions and elects the first one.
    pub fn elect(node: impl FnMut(usize) -> N) -> Self {
        let mail = Mail { inboxes: [const { Vec::new() }; NODES], carried: 0, answers: Vec::new() };
        let mut trio = Self { nodes: (0..NODES).map(node).collect(), mail, open: Vec::new() };
        trio.at(LEADER, N::campaign);
        trio
    }

    /// Proposes a batch at the leader and delivers messages until none is left.
    pub fn propose(&mut self, commands: &[Bytes]) {
        self.at(LEADER, |leader, mail| leader.propose(commands, mail));
    }

    /// Requests reads at the leader, delivers messages until none is left, and returns the answers.
    pub fn read(&mut self, reads: Range<u64>) -> &[Answer] {
        self.mail.answers.clear();
        self.at(LEADER, |leader, mail| leader.read(reads, mail));
        &self.mail.answers
    }

    /// Announces the last commit to all nodes, which also renews the leader's lease.
    pub fn remind(&mut self) {
        self.at(LEADER, N::remind);
    }

    /// The number of delivered messages.
    #[must_use]
    pub const fn messages(&self) -> u64 {
        self.mail.carried
    }

    /// The applied commands, which must be the same on all nodes.
    ///
    /// # Panics
    /// If the nodes differ.
    pub fn applied(&self) -> Applied {
        let first = self.nodes[LEADER].applied();
        for node in &self.nodes {
            assert_eq!(node.applied(), first, "every node has applied the same");
        }
        first
    }

    fn at(&mut self, at: usize, input: impl FnOnce(&mut N, &mut Mail<N::Message>)) {
        input(&mut self.nodes[at], &mut self.mail);
        self.nodes[at].settle(&mut self.mail);
        while let Some(at) = self.mail.inboxes.iter().position(|inbox| !inbox.is_empty()) {
            std::mem::swap(&mut self.mail.inboxes[at], &mut self.open);
            for message in self.open.drain(..) {
                self.nodes[at].step(message, &mut self.mail);
            }
            self.nodes[at].settle(&mut self.mail);
        }
    }
}

#[cfg(test)]
mod tests {
    use raft::ReadOnlyOption;
    use raft::storage::MemStorage;

    use super::*;

    fn everything_is_applied_everywhere<N: Member>(node: impl FnMut(usize) -> N, messages: u64) {
        let mut trio = Trio::elect(node);
        let commands: Vec<Bytes> =
            (0..50u64).map(|n| Bytes::copy_from_slice(&[n.to_le_bytes(); 2].concat())).collect();
        trio.propose(&commands[..1]);
        let before = trio.messages();
        for batch in commands[1..].chunks(7) {
            trio.propose(batch);
        }
        let carried = trio.messages() - before;
        trio.remind();
        let mut expected = Applied::default();
        commands.iter().for_each(|command| expected.apply(command));
        assert_eq!(trio.applied(), expected);
        assert_eq!(carried, messages, "for 7 batches");
    }

    #[test]
    fn the_peer_applies_everything_everywhere() {
        // Each batch needs an append and an acknowledgement for each of two followers. If commits
        // are announced, it needs as many again.
        everything_is_applied_everywhere(|at| peer::Node::<MemStorage>::new(at, false), 28);
        everything_is_applied_everywhere(|at| peer::Node::<store::Lean>::new(at, false), 28);
        everything_is_applied_everywhere(|at| peer::Node::<store::Lean>::new(at, true), 56);
    }

    #[test]
    fn the_engine_applies_everything_everywhere() {
        everything_is_applied_everywhere(ours::Direct::new, 28);
        everything_is_applied_everywhere(ours::Ready::new, 28);
    }

    fn reads_see_the_last_write<N: Member>(node: impl FnMut(usize) -> N, messages: u64) {
        let mut trio = Trio::elect(node);
        let mut state = Applied::default();
        for number in 1..=3u64 {
            let command = Bytes::copy_from_slice(&number.to_le_bytes());
            state.apply(&command);
            trio.propose(&[command]);
            trio.remind();
            let before = trio.messages();
            let reads = number * 10..number * 10 + 5;
            let expected: Vec<Answer> = reads.clone().map(|read| Answer { read, state }).collect();
            assert_eq!(trio.read(reads), expected);
            assert_eq!(trio.messages() - before, messages, "for 5 reads");
        }
    }

    #[test]
    fn reads_of_the_peer_see_the_last_write() {
        // Each read has its own heartbeats.
        reads_see_the_last_write(
            |at| peer::Node::<store::Lean>::reading(at, ReadOnlyOption::Safe),
            20,
        );
        reads_see_the_last_write(
            |at| peer::Node::<store::Lean>::reading(at, ReadOnlyOption::LeaseBased),
            0,
        );
    }

    #[test]
    fn reads_of_the_engine_see_the_last_write() {
        // The first read begins a round at once. The others share the next one.
        reads_see_the_last_write(ours::Direct::new, 8);
        reads_see_the_last_write(ours::Ready::new, 8);
        reads_see_the_last_write(ours::Direct::with_lease, 0);
    }
}
