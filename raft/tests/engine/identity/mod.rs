//! A member is who it says it is: operator errors and disk faults lose no write. Messages and disks
//! are moved by hand.

mod bootstrap;
mod digests;
mod folders;
mod renewal;
mod tails;

use bytes::Bytes;
use squall_raft::core::Core;
use squall_raft::core::role::Role;
use squall_raft::membership::Configuration;
use squall_raft::message::Message;
use squall_raft::node::request::{Reply, Request};
use squall_raft::observation::Observation;
use squall_raft::process::Process as _;
use squall_raft::types::{NodeId, SessionId};

use crate::disk::Files;
use crate::group::Group;
use crate::member::{Event, Member, Told};

const MS: u64 = 1_000_000;

fn voters(nodes: &[u64]) -> Configuration {
    Configuration::of_voters(nodes.iter().copied().map(NodeId)).expect("voters")
}

/// Cuts the link between the nodes 1 and 2.
fn between_first_two(message: &Message) -> bool {
    message.envelope.from.node.0 + message.envelope.to.node.0 == 3
}

/// A cluster with a session. Members are named by their positions, from 0 on.
struct Cluster {
    group: Group,
    sequence: u64,
}

impl Cluster {
    /// The first member leads, and all have the command `a`.
    fn new(voters: u64) -> Self {
        let mut cluster = Self { group: Group::new(voters), sequence: 0 };
        cluster.group.deliver();
        cluster.group.lead(0);
        assert!(matches!(
            cluster.ask(0, Request::Register),
            Some(Reply::Registered { session: SessionId(2) })
        ));
        assert!(cluster.write(0, "a"));
        cluster.pass(1_000);
        cluster
    }

    fn member(&mut self, at: usize) -> &mut Member<Told> {
        &mut self.group.members[at]
    }

    fn core(&self, at: usize) -> &Core {
        self.group.members[at].node.core().expect("it runs")
    }

    fn running(&self) -> impl Iterator<Item = usize> + '_ {
        (0..self.group.members.len())
            .filter(|at| !self.group.is_down[*at] && self.group.members[*at].halted.is_none())
    }

    /// Lets this many milliseconds pass.
    fn pass(&mut self, ms: u64) {
        let end = self.group.members[0].boot.now.plus_ns(ms * MS);
        self.group.deliver();
        loop {
            let deadlines =
                self.running().filter_map(|at| Some((self.group.members[at].node.deadline()?, at)));
            let Some((_, at)) = deadlines.min().filter(|(deadline, _)| *deadline <= end) else {
                break;
            };
            self.group.wake(at);
        }
        self.group.members.iter_mut().for_each(|member| member.boot.now = end);
    }

    /// The answer to a request, if it comes at once.
    fn ask(&mut self, at: usize, request: Request) -> Option<Reply> {
        self.member(at).events();
        self.member(at).ask(7, request);
        self.group.deliver();
        self.reply(at)
    }

    fn reply(&mut self, at: usize) -> Option<Reply> {
        self.member(at)
            .events()
            .into_iter()
            .find_map(|event| if let Event::Replied(7, reply) = event { Some(reply) } else { None })
    }

    /// Returns whether the command is acknowledged.
    fn write(&mut self, at: usize, text: &'static str) -> bool {
        self.sequence += 1;
        let (session, sequence, command) =
            (SessionId(2), self.sequence, Bytes::from_static(text.as_bytes()));
        matches!(
            self.ask(
                at,
                Request::Command { session, sequence, first_outstanding: sequence, command }
            ),
            Some(Reply::Applied { .. })
        )
    }

    fn leader(&self) -> Option<usize> {
        self.running().find(|at| matches!(self.core(*at).role(), Role::Leader(_)))
    }

    fn stop(&mut self, at: usize) {
        self.group.is_down[at] = true;
    }

    /// Starts a member with the files that it has.
    fn start(&mut self, at: usize) {
        self.group.is_down[at] = false;
        let member = self.member(at);
        member.boot.entropy += 100;
        member.halted = None;
        member.sent.clear();
        member.observed.clear();
        member.restart();
        self.group.deliver();
    }

    /// Starts a member with other files.
    fn start_with(&mut self, at: usize, files: Files) {
        self.member(at).files = files;
        self.start(at);
    }

    /// Starts one more node with an empty folder and these first members.
    fn add(&mut self, first: &[u64]) {
        self.group.join(1);
        let (at, now) = (self.group.members.len() - 1, self.group.members[0].boot.now);
        self.member(at).config.raft.membership = voters(first);
        self.member(at).boot.now = now;
        self.start_with(at, Files::new());
    }

    fn count(&self, at: usize, is_it: impl Fn(&Observation) -> bool) -> usize {
        self.group.members[at].observed.iter().filter(|observation| is_it(observation)).count()
    }

    #[track_caller]
    fn assert_halted(&self, at: usize, words: &str) {
        let reason = self.group.members[at].halted.expect("it has halted");
        assert!(reason.contains(words) && !reason.contains("initialize"), "{reason}");
    }

    /// Commits `b` on the first and the third member only.
    fn write_past_the_second(&mut self) {
        self.group.loses = between_first_two;
        assert!(self.write(0, "b"));
    }

    /// Checks that nobody leads without the first member, and that the second one has all commands
    /// when the first is back.
    #[track_caller]
    fn assert_waits_for_the_first(&mut self, commands: &str) {
        self.pass(5_000);
        assert_eq!(self.leader(), None);
        self.group.loses = |_| false;
        self.start(0);
        self.pass(2_000);
        assert_eq!(self.group.told(1), commands.as_bytes());
    }
}

/// Takes the identity files out of a folder, as if an older release had written it.
fn of_older_release(mut files: Files) -> Files {
    files.retain(|file, _| !file.0.starts_with("identity"));
    files
}
