//! Squall's core as a member: driven directly, or through the interface with a `Ready`.

use std::ops::Range;

use bytes::Bytes;
use squall_raft::compat::ready::{RawNode, Ticks};
use squall_raft::config::Config;
use squall_raft::core::{Core, Effect, Input, Output, Proposal, Proposals, Restored};
use squall_raft::entry::Payload;
use squall_raft::log_view::View;
use squall_raft::membership::Configuration;
use squall_raft::message::Message;
use squall_raft::process::{Boot, RequestId};
use squall_raft::types::{BootNumber, ClusterId, IoId, LocalTime, LogIndex, NodeId};

use super::{Applied, Mail, Member, NODES, first_word};

fn config(at: usize) -> Config {
    let voters =
        Configuration::of_voters((0..NODES).map(node)).unwrap_or_else(|error| panic!("{error:?}"));
    Config::new(ClusterId(7), node(at), voters)
}

fn node(at: usize) -> NodeId {
    NodeId(at as u64 + 1)
}

fn position(node: NodeId) -> usize {
    usize::try_from(node.0 - 1).unwrap_or(usize::MAX)
}

fn apply(applied: &mut Applied, payload: &Payload) {
    if let Payload::Command(command) = payload {
        applied.apply(command);
    }
}

/// The core alone. Its effects are carried out as they arrive.
pub struct Direct {
    core: Core,
    now: LocalTime,
    written: IoId,
    durable: IoId,
    applied: Applied,
    applied_index: LogIndex,
    tickets: u64,
    reads_by_lease: bool,
    /// Reads that may be answered when the index is applied.
    confirmed: Vec<(RequestId, LogIndex)>,
}

impl Direct {
    /// The node at this position. It confirms reads by a round.
    #[must_use]
    pub fn new(at: usize) -> Self {
        let boot = Boot { now: LocalTime(0), entropy: at as u64, number: BootNumber(1) };
        let core = Core::new(config(at), boot, Restored::default());
        Self {
            core,
            now: boot.now,
            written: IoId::NOTHING,
            durable: IoId::NOTHING,
            applied: Applied::default(),
            applied_index: LogIndex(0),
            tickets: 0,
            reads_by_lease: false,
            confirmed: Vec::new(),
        }
    }

    /// The same, but it answers reads by its lease.
    #[must_use]
    pub fn with_lease(at: usize) -> Self {
        Self { reads_by_lease: true, ..Self::new(at) }
    }

    fn input(&mut self, input: Input, mail: &mut Mail<Message>) {
        let Self { written, confirmed, .. } = self;
        self.core.handle(self.now, input, &mut EffectSink { written, confirmed, mail });
    }

    fn ticket(&mut self) -> RequestId {
        self.tickets += 1;
        RequestId(self.tickets)
    }
}

struct EffectSink<'a> {
    written: &'a mut IoId,
    confirmed: &'a mut Vec<(RequestId, LogIndex)>,
    mail: &'a mut Mail<Message>,
}

impl Output for EffectSink<'_> {
    fn push(&mut self, effect: Effect) {
        match effect {
            Effect::Persist { id, .. } => *self.written = id,
            // Messages that wait for the disk do wait, because they are delivered only after their
            // sender has settled.
            Effect::Send { message, .. } => {
                self.mail.send(position(message.envelope.to.node), message)
            }
            Effect::ReadReady { ticket, index } => self.confirmed.push((ticket, index)),
            Effect::Refused { why, .. } => panic!("{why}"),
            _ => {}
        }
    }
}

impl Member for Direct {
    type Message = Message;

    fn campaign(&mut self, mail: &mut Mail<Message>) {
        let ticket = self.ticket();
        self.input(Input::Campaign { ticket }, mail);
    }

    fn propose(&mut self, commands: &[Bytes], mail: &mut Mail<Message>) {
        let mut proposal = |command: &Bytes| Proposal {
            ticket: self.ticket(),
            command: command.clone(),
            may_forward: false,
        };
        let batch = match commands {
            [one] => proposal(one).into(),
            many => Proposals::Many(many.iter().map(proposal).collect()),
        };
        self.input(Input::Propose(batch), mail);
    }

    fn read(&mut self, reads: Range<u64>, mail: &mut Mail<Message>) {
        for ticket in reads.map(RequestId) {
            let input = if self.reads_by_lease {
                Input::LeaseRead { ticket }
            } else {
                Input::Read { ticket }
            };
            self.input(input, mail);
        }
    }

    fn step(&mut self, message: Message, mail: &mut Mail<Message>) {
        self.input(Input::Message { from: message.envelope.from.node, message }, mail);
    }

    fn settle(&mut self, mail: &mut Mail<Message>) {
        while self.durable < self.written {
            self.durable = self.written;
            self.input(Input::Durable(self.durable), mail);
        }
        while self.applied_index < self.core.commit_index() {
            self.applied_index = self.applied_index.next();
            let View::Ready(payload) = self.core.log().payload(self.applied_index) else {
                panic!("every payload is at hand")
            };
            apply(&mut self.applied, payload);
        }
        for (RequestId(read), index) in self.confirmed.drain(..) {
            assert!(index <= self.applied_index, "every committed command is applied");
            mail.answer(read, self.applied);
        }
    }

    fn remind(&mut self, mail: &mut Mail<Message>) {
        self.now = self.core.deadline();
        self.input(Input::Timer, mail);
    }

    fn applied(&self) -> Applied {
        self.applied
    }
}

/// The core behind `step`, `tick`, `ready` and `advance`.
pub struct Ready {
    raw: RawNode,
    applied: Applied,
    applied_index: LogIndex,
}

impl Ready {
    /// The node at this position.
    ///
    /// # Panics
    /// If the engine refuses the settings.
    #[must_use]
    pub fn new(at: usize) -> Self {
        let timing = Ticks { election: 10, heartbeat: 1 }.timing();
        let raw = RawNode::start(Config { timing, ..config(at) }, at as u64)
            .unwrap_or_else(|error| panic!("{error}"));
        Self { raw, applied: Applied::default(), applied_index: LogIndex(0) }
    }
}

impl Member for Ready {
    type Message = Message;

    fn campaign(&mut self, _: &mut Mail<Message>) {
        self.raw.campaign().unwrap_or_else(|error| panic!("{error}"));
    }

    fn propose(&mut self, commands: &[Bytes], _: &mut Mail<Message>) {
        match commands {
            [one] => _ = self.raw.propose(one.clone()).unwrap_or_else(|error| panic!("{error}")),
            many => self
                .raw
                .propose_all(many.iter().cloned())
                .for_each(|outcome| assert!(outcome.is_ok(), "{outcome:?}")),
        }
    }

    fn read(&mut self, reads: Range<u64>, _: &mut Mail<Message>) {
        for read in reads {
            let context = Bytes::copy_from_slice(&read.to_le_bytes());
            self.raw.read_index(context).unwrap_or_else(|error| panic!("{error}"));
        }
    }

    fn step(&mut self, message: Message, _: &mut Mail<Message>) {
        // A late vote is refused. Any other refusal would show when the nodes are compared.
        let _ = self.raw.step(message);
    }

    fn settle(&mut self, mail: &mut Mail<Message>) {
        while self.raw.has_ready() {
            let mut ready = self.raw.ready();
            for message in ready.messages.drain(..) {
                mail.send(position(message.envelope.to.node), message);
            }
            for entry in ready.committed_entries.drain(..) {
                apply(&mut self.applied, &entry.payload);
                self.applied_index = entry.id.index;
            }
            for read in ready.read_states.drain(..) {
                assert!(read.index <= self.applied_index, "every committed command is applied");
                mail.answer(first_word(&read.context), self.applied);
            }
            self.raw.advance(ready);
        }
    }

    fn remind(&mut self, _: &mut Mail<Message>) {
        self.raw.tick();
    }

    fn applied(&self) -> Applied {
        self.applied
    }
}
