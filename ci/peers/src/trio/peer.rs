//! tikv's raft-rs as a member: one `Ready` per inbox, persisted at once.
//!
//! These are its best settings. The size of messages is unlimited, so it is never computed. Entries
//! that all nodes have are compacted away, so that the log stays in the CPU cache.

use std::ops::Range;

use bytes::Bytes;
use raft::eraftpb::{Entry, Message, MessageType};
use raft::{Config, RawNode, ReadOnlyOption};
use slog::{Discard, Logger, o};

use super::store::Store;
use super::{Applied, Mail, Member, NODES, first_word};

/// The most applied entries that are kept before a compaction.
const KEPT_MAX: u64 = 2_048;

/// One member of a cluster.
pub struct Node<S: Store> {
    raw: RawNode<S>,
    applied: Applied,
    compacted: u64,
}

impl<S: Store> Node<S> {
    /// The node at this position. With `announces_commits` (the default of raft-rs), followers
    /// learn of a commit at once, and not with the next append.
    ///
    /// # Panics
    /// If raft-rs refuses the settings.
    #[must_use]
    pub fn new(at: usize, announces_commits: bool) -> Self {
        Self::of(Config { skip_bcast_commit: !announces_commits, ..config(at) })
    }

    /// The node at this position, with this way to confirm reads. Leases need check-quorum.
    ///
    /// # Panics
    /// If raft-rs refuses the settings.
    #[must_use]
    pub fn reading(at: usize, read_only_option: ReadOnlyOption) -> Self {
        Self::of(Config {
            read_only_option,
            check_quorum: read_only_option == ReadOnlyOption::LeaseBased,
            ..config(at)
        })
    }

    fn of(config: Config) -> Self {
        let ids: Vec<u64> = (1..).take(NODES).collect();
        let raw = RawNode::new(&config, S::of_voters(ids), &Logger::root(Discard, o!()))
            .unwrap_or_else(|error| panic!("{error}"));
        Self { raw, applied: Applied::default(), compacted: 0 }
    }

    fn apply(&mut self, entries: &[Entry]) {
        // The first entry of a term is empty.
        for entry in entries.iter().filter(|entry| !entry.data.is_empty()) {
            self.applied.apply(&entry.data);
        }
    }

    /// Compaction is safe here, because no follower ever lacks an old entry.
    fn compact(&mut self) {
        let applied = self.raw.raft.raft_log.applied;
        if applied - self.compacted > KEPT_MAX {
            self.compacted = applied;
            self.raw.mut_store().compact(applied);
        }
    }
}

fn config(at: usize) -> Config {
    Config {
        max_size_per_msg: u64::MAX,
        max_inflight_msgs: 256,
        skip_bcast_commit: true,
        ..Config::new(at as u64 + 1)
    }
}

fn post(messages: Vec<Message>, mail: &mut Mail<Message>) {
    for message in messages {
        mail.send(usize::try_from(message.to - 1).unwrap_or(usize::MAX), message);
    }
}

impl<S: Store> Member for Node<S> {
    type Message = Message;

    fn campaign(&mut self, _: &mut Mail<Message>) {
        self.raw.campaign().unwrap_or_else(|error| panic!("{error}"));
    }

    fn propose(&mut self, commands: &[Bytes], _: &mut Mail<Message>) {
        let entry = |command: &Bytes| Entry { data: command.clone(), ..Entry::default() };
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgPropose);
        message.set_entries(commands.iter().map(entry).collect::<Vec<_>>().into());
        // `RawNode::propose` accepts only one command. This builds the same message for several.
        self.raw.raft.step(message).unwrap_or_else(|error| panic!("{error}"));
    }

    fn read(&mut self, reads: Range<u64>, _: &mut Mail<Message>) {
        for read in reads {
            self.raw.read_index(read.to_le_bytes().to_vec());
        }
    }

    fn step(&mut self, message: Message, _: &mut Mail<Message>) {
        self.raw.step(message).unwrap_or_else(|error| panic!("{error}"));
    }

    fn settle(&mut self, mail: &mut Mail<Message>) {
        while self.raw.has_ready() {
            let mut ready = self.raw.ready();
            post(ready.take_messages(), mail);
            self.apply(&ready.take_committed_entries());
            let reads = ready.take_read_states();
            let storage = self.raw.mut_store();
            storage.append(ready.take_entries());
            if let Some(state) = ready.hs() {
                storage.set_state(state.clone());
            }
            post(ready.take_persisted_messages(), mail);

            let mut light = self.raw.advance_append(ready);
            if let Some(commit) = light.commit_index() {
                self.raw.mut_store().set_commit(commit);
            }
            post(light.take_messages(), mail);
            self.apply(&light.take_committed_entries());
            self.raw.advance_apply();

            for read in reads {
                assert!(
                    read.index <= self.raw.raft.raft_log.applied,
                    "every committed command is applied"
                );
                mail.answer(first_word(&read.request_ctx), self.applied);
            }
        }
        self.compact();
    }

    fn remind(&mut self, _: &mut Mail<Message>) {
        self.raw.ping();
    }

    fn applied(&self) -> Applied {
        self.applied
    }
}
