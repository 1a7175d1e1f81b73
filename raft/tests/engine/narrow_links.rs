//! A follower that catches up over a link which carries little. Heartbeats overtake the appends
//! that wait for the link.
//!
//! Not here: the window by itself (`core::inflight`), and slow parts of snapshots
//! (`core::progress`).

use std::collections::VecDeque;

use squall_raft::message::{Body, Message};
use squall_raft::node::request::Request;
use squall_raft::process::{Input, Label as _, Lane};
use squall_raft::types::{NodeId, SessionId};

use crate::group::Group;
use crate::member::command;

static COMMAND: [u8; 1_000] = [7; 1_000];

/// The bulk lane from the leader to the third member. It drops appends that find its queue full.
#[derive(Default)]
struct Link {
    queue: VecDeque<Message>,
    /// The bytes that the link has passed of the first message in the queue.
    passed_bytes: u64,
    entries_sent: usize,
}

/// The bytes that the link passes between two heartbeats: three commands.
const BYTES_PER_HEARTBEAT: u64 = 3_200;

/// The link's queue holds what it passes during twenty heartbeats.
const QUEUE_BYTES: u64 = 20 * BYTES_PER_HEARTBEAT;

impl Link {
    /// Moves all messages that need not wait.
    fn carry(&mut self, group: &mut Group) {
        loop {
            group.members.iter_mut().for_each(|member| member.disk_works());
            let sent: Vec<Message> =
                group.members.iter_mut().flat_map(|member| member.sent.drain(..)).collect();
            if sent.is_empty() {
                return;
            }

            for message in sent {
                if message.envelope.to.node != NodeId(3) || message.lane() == Lane::Control {
                    arrive(group, message);
                    continue;
                }
                if let Body::Append { entries, .. } = &message.body {
                    self.entries_sent += entries.len();
                }
                if self.queue.iter().map(Message::payload_bytes).sum::<u64>() < QUEUE_BYTES {
                    self.queue.push_back(message);
                }
            }
        }
    }

    /// Lets the time between two heartbeats pass.
    fn pass(&mut self, group: &mut Group) {
        self.passed_bytes += BYTES_PER_HEARTBEAT;
        while let Some(message) =
            self.queue.pop_front_if(|message| message.payload_bytes() <= self.passed_bytes)
        {
            self.passed_bytes -= message.payload_bytes();
            arrive(group, message);
            self.carry(group);
        }
        if self.queue.is_empty() {
            self.passed_bytes = 0;
        }
        group.members[0].tick();
        self.carry(group);
    }
}

fn arrive(group: &mut Group, message: Message) {
    let to = usize::try_from(message.envelope.to.node.0).expect("a few") - 1;
    group.members[to].input(Input::Message { from: message.envelope.from.node, message });
}

/// The follower misses 200 commands. Then one more comes with each heartbeat, so it can catch up
/// within 100 heartbeats.
#[test]
fn each_entry_is_sent_about_once() {
    for append_bytes_max in [1_000, 4_096, 30_000, 1 << 20] {
        let (mut group, mut link) = (Group::new(3), Link::default());
        group.members[0].config.raft.limits.append_bytes_max = append_bytes_max;
        group.restart(0);
        group.lead(0);
        group.members[0].ask(1, Request::Register);
        group.deliver();
        group.is_down[2] = true;
        for sequence in 1..=200 {
            group.members[0].ask(sequence, command(SessionId(2), sequence, &COMMAND));
            group.deliver();
        }

        for sequence in 201..=320 {
            group.members[0].ask(sequence, command(SessionId(2), sequence, &COMMAND));
            link.carry(&mut group);
            link.pass(&mut group);
        }

        let (applied, sent) = (group.told(2).len() / COMMAND.len(), link.entries_sent);
        assert!(
            applied >= 319 && sent <= 350,
            "appends of {append_bytes_max} bytes: {sent} entries sent, {applied} applied"
        );
    }
}
