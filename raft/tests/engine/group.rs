//! A cluster whose messages and disks are moved by hand.

use squall_raft::core::role::Role;
use squall_raft::log_view::View;
use squall_raft::message::{Body, Message};
use squall_raft::process::{Input, Process as _};

use crate::member::{Member, Told};

/// Nodes with the numbers from 1 on. Those that are down hear nothing and do nothing.
pub struct Group {
    pub members: Vec<Member<Told>>,
    pub is_down: Vec<bool>,
    /// Messages of other kinds than these get lost.
    pub hears: fn(&Body) -> bool,
    /// These get lost, too.
    pub loses: fn(&Message) -> bool,
}

pub const ALL: fn(&Body) -> bool = |_| true;

impl Group {
    /// A cluster with this many voters.
    pub fn new(voters: u64) -> Self {
        let members = (1..=voters).map(|id| Member::new(id, voters, Told::default())).collect();
        Self {
            members,
            is_down: vec![false; usize::try_from(voters).expect("a few")],
            hears: ALL,
            loses: |_| false,
        }
    }

    /// Starts another node, which is not a member yet. It knows `voters` voters.
    pub fn join(&mut self, voters: u64) {
        self.members.push(Member::new(self.members.len() as u64 + 1, voters, Told::default()));
        self.is_down.push(false);
    }

    fn up(&self) -> impl Iterator<Item = usize> + '_ {
        (0..self.members.len()).filter(|at| !self.is_down[*at])
    }

    pub fn deliver(&mut self) {
        for _ in 0..1_000 {
            self.members
                .iter_mut()
                .zip(&self.is_down)
                .filter(|(_, down)| !**down)
                .for_each(|(member, _)| member.disk_works());
            if !self.pass_on() {
                return;
            }
        }
        panic!("they talk for ever");
    }

    /// Delivers the messages that wait; false if there are none.
    fn pass_on(&mut self) -> bool {
        let sent: Vec<Message> =
            self.members.iter_mut().flat_map(|member| member.sent.drain(..)).collect();
        let has_sent = !sent.is_empty();
        for message in sent {
            let [from, to] = [message.envelope.from, message.envelope.to]
                .map(|peer| usize::try_from(peer.node.0).expect("a few") - 1);
            let is_up = |at: usize| self.is_down.get(at) == Some(&false);
            if is_up(from) && is_up(to) && (self.hears)(&message.body) && !(self.loses)(&message) {
                let from = message.envelope.from.node;
                self.members[to].input(Input::Message { from, message });
            }
        }
        has_sent
    }

    /// Lets time pass up to the next timer.
    pub fn tick(&mut self) {
        self.wake(self.up().min_by_key(|at| self.members[*at].node.deadline()).expect("one is up"));
    }

    /// Lets time pass up to a member's next timer.
    pub fn wake(&mut self, at: usize) {
        let now = self.members[at].node.deadline().expect("it runs");
        self.members.iter_mut().for_each(|member| member.boot.now = member.boot.now.max(now));
        self.members[at].input(Input::Timer);
        self.deliver();
    }

    /// The leader, after at most this many timers.
    pub fn leader(&mut self, ticks: usize) -> Option<usize> {
        for _ in 0..ticks {
            let leads = |at: &usize| {
                let core = self.members[*at].node.core().expect("it runs");
                matches!(core.role(), Role::Leader(_))
                    && core.log().term_at(core.commit_index()) == Some(core.hard_state().term)
            };
            if let Some(leader) = self.up().find(leads) {
                return Some(leader);
            }
            self.tick();
        }
        None
    }

    /// Lets this member lead.
    pub fn lead(&mut self, at: usize) {
        self.greet();
        self.wake(at);
        assert_eq!(self.leader(1), Some(at));
    }

    /// Damages the payload of a command on a member's disk.
    pub fn rot(&mut self, at: usize, command: &[u8]) {
        self.members[at].rot(command);
    }

    pub fn restart(&mut self, at: usize) {
        self.members[at].sent.clear();
        self.members[at].restart();
        self.greet();
    }

    /// Delivers the greetings that wait, and their answers, but no other message.
    pub fn greet(&mut self) {
        let is_greeting = |message: &Message| matches!(message.body, Body::Greeting { .. });
        let others: Vec<_> = self
            .members
            .iter_mut()
            .map(|member| member.sent.drain(..).partition(is_greeting))
            .collect();
        let mut kept = Vec::new();
        for (member, (greetings, others)) in self.members.iter_mut().zip(others) {
            member.sent = greetings;
            kept.push(others);
        }
        while self.pass_on() {}
        self.members.iter_mut().zip(kept).for_each(|(member, others)| member.sent = others);
    }

    pub fn lost(&self, at: usize) -> Vec<u64> {
        let log = self.members[at].node.core().expect("it runs").log();
        log.iter()
            .filter(|(_, payload)| matches!(payload, View::Damaged(_)))
            .map(|(id, _)| id.index.0)
            .collect()
    }

    pub fn told(&self, at: usize) -> &[u8] {
        &self.members[at].node.applier().expect("it runs").machine().0
    }
}
