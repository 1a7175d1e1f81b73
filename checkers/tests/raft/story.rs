//! A cluster as a sequence of events, numbered from 1, with 1,000 ns between them.
//!
//! The story keeps the logs, so that hashes are correct unless a test changes them.

use std::collections::BTreeMap;

use squall_checkers::raft::{Claim, Observation, RaftChecker, Role};
use squall_checkers::violation::{Property, Violation};

/// Term and hash of each entry.
type Log = Vec<(u64, u64)>;

/// A chained hash. `payload` distinguishes two entries of the same index and term.
fn chain(before: u64, index: u64, term: u64, payload: u64) -> u64 {
    let mixed =
        [index, term, payload].into_iter().fold(before ^ 0x9e37_79b9_7f4a_7c15, |hash, field| {
            (hash ^ field).wrapping_mul(0xff51_afd7_ed55_8ccd).rotate_left(29)
        });
    mixed | 1
}

/// An index or a length as a position in memory.
pub fn position(index: u64) -> usize {
    usize::try_from(index).expect("logs in tests are short")
}

#[derive(Clone)]
pub struct Story {
    pub checker: RaftChecker,
    event: u64,
    logs: BTreeMap<u64, Log>,
    durable: BTreeMap<u64, usize>,
}

impl Story {
    /// Nodes 1 to `nodes`, started with empty disks: events 1 to `nodes`.
    pub fn of(nodes: u64) -> Self {
        let ids: Vec<u64> = (1..=nodes).collect();
        let mut story = Self {
            checker: RaftChecker::new(&ids),
            event: 0,
            logs: BTreeMap::new(),
            durable: BTreeMap::new(),
        };

        for node in ids {
            story.ok(Observation::Started {
                node,
                boot: 1,
                term: 0,
                vote: None,
                last_index: 0,
                last_hash: 0,
            });
        }
        story
    }

    fn tell(&mut self, observation: Observation) -> Result<(), Box<Violation>> {
        self.event += 1;
        self.checker.observe(self.event, self.event * 1_000, &observation)
    }

    /// Observes a legal event and returns its number.
    #[track_caller]
    pub fn ok(&mut self, observation: Observation) -> u64 {
        if let Err(violation) = self.tell(observation) {
            panic!("{observation} is legal, but: {violation} {:#?}", violation.evidence);
        }
        self.event
    }

    /// Observes an event that must break a property, and checks the message and the earlier events
    /// that it names.
    #[track_caller]
    pub fn breaks(
        mut self,
        observation: Observation,
        property: Property,
        message: &str,
        earlier: &[u64],
    ) {
        let violation = self.tell(observation).expect_err("it breaks a property");
        assert_eq!(violation.property, property, "{violation}");
        assert_eq!(violation.message, message);
        let events: Vec<u64> = violation.evidence.iter().map(|evidence| evidence.event).collect();
        assert_eq!(events, [earlier, &[self.event]].concat(), "{:#?}", violation.evidence);
        assert!(violation.evidence.iter().all(|evidence| evidence.at_ns == evidence.event * 1_000));
        assert!(
            violation
                .evidence
                .iter()
                .all(|evidence| evidence.what.contains(&format!("node {}", evidence.node)))
        );
        assert_eq!(
            violation.evidence.last().expect("the event itself").what,
            observation.to_string()
        );
    }

    /// A node makes a claim that is true.
    #[track_caller]
    pub fn is_true(&self, claim: Claim) {
        if let Err(violation) = self.checker.judge_claim(self.event + 1, 0, &claim) {
            panic!("{claim} is true, but: {violation} {:#?}", violation.evidence);
        }
    }

    /// A node makes a claim that is false. Checks the message and the earlier events that it names.
    #[track_caller]
    pub fn is_false(&self, claim: Claim, property: Property, message: &str, earlier: &[u64]) {
        let event = self.event + 1;
        let violation =
            self.checker.judge_claim(event, event * 1_000, &claim).expect_err("the claim is false");
        assert_eq!((violation.property, violation.message.as_str()), (property, message));
        let events: Vec<u64> = violation.evidence.iter().map(|evidence| evidence.event).collect();
        assert_eq!(events, [earlier, &[event]].concat(), "{:#?}", violation.evidence);
        assert_eq!(violation.evidence.last().expect("the claim itself").what, claim.to_string());
    }

    pub fn log(&mut self, node: u64) -> &mut Log {
        self.logs.entry(node).or_default()
    }

    pub fn last_index(&mut self, node: u64) -> u64 {
        self.log(node).len() as u64
    }

    pub fn hash_at(&mut self, node: u64, index: u64) -> u64 {
        match index {
            0 => 0,
            _ => self.log(node)[position(index - 1)].1,
        }
    }

    /// The next append of a node. It is not observed yet.
    pub fn next_append(&mut self, node: u64, term: u64, payload: u64) -> Observation {
        let index = self.last_index(node) + 1;
        let before = self.hash_at(node, index - 1);
        Observation::Append { node, index, term, hash: chain(before, index, term, payload) }
    }

    /// A node appends an entry in memory.
    #[track_caller]
    pub fn append(&mut self, node: u64, term: u64) -> u64 {
        let append = self.next_append(node, term, 0);
        self.keep(append);
        self.ok(append)
    }

    fn keep(&mut self, append: Observation) {
        if let Observation::Append { node, term, hash, .. } = append {
            self.log(node).push((term, hash));
        }
    }

    /// A node cuts its log in memory.
    #[track_caller]
    pub fn truncate(&mut self, node: u64, last_index: u64) -> u64 {
        self.log(node).truncate(position(last_index));
        self.ok(Observation::Truncate { node, last_index })
    }

    /// A sync makes everything durable that was appended since the last one. Cuts must be reported
    /// before, with [`Self::sync_cut`].
    #[track_caller]
    pub fn sync(&mut self, node: u64) -> u64 {
        let durable = self.durable.get(&node).copied().unwrap_or_default();
        let new: Vec<_> = self.log(node).iter().copied().enumerate().skip(durable).collect();
        for (position, (term, hash)) in new {
            self.ok(Observation::DurableAppend { node, index: position as u64 + 1, term, hash });
            self.durable.insert(node, position + 1);
        }
        self.event
    }

    #[track_caller]
    pub fn sync_cut(&mut self, node: u64, last_index: u64) -> u64 {
        self.durable.insert(node, position(last_index));
        self.ok(Observation::DurableTruncate { node, last_index })
    }

    /// A node appends an entry and makes it durable. Returns the number of the append.
    #[track_caller]
    pub fn append_durably(&mut self, node: u64, term: u64) -> u64 {
        let event = self.append(node, term);
        self.sync(node);
        event
    }

    /// A node replaces its log by that of another from the first difference on, makes it durable,
    /// and acknowledges it.
    #[track_caller]
    pub fn follow(&mut self, node: u64, leader: u64, term: u64) {
        self.ok(Observation::Term { node, term });
        let (theirs, own) = (self.log(leader).clone(), self.log(node).clone());
        let agreed = own.iter().zip(&theirs).take_while(|(own, theirs)| own == theirs).count();
        if agreed < own.len() {
            self.truncate(node, agreed as u64);
            self.sync_cut(node, agreed as u64);
        }
        for (position, (term, hash)) in theirs.into_iter().enumerate().skip(agreed) {
            let append = Observation::Append { node, index: position as u64 + 1, term, hash };
            self.keep(append);
            self.ok(append);
        }
        self.sync(node);
        let index = self.last_index(node);
        self.ok(Observation::AckSent { node, term, index });
    }

    /// A vote is decided, made durable and sent. Returns the number of the decision.
    #[track_caller]
    pub fn vote(&mut self, node: u64, term: u64, candidate: u64) -> u64 {
        let event = self.ok(Observation::Vote { node, term, candidate });
        self.ok(Observation::DurableVote { node, term, vote: Some(candidate) });
        self.ok(Observation::VoteSent { node, term, candidate });
        event
    }

    /// A candidate requests and receives votes, but has not won yet.
    #[track_caller]
    pub fn campaign(&mut self, node: u64, term: u64, voters: &[u64]) {
        self.ok(Observation::Role { node, term, role: Role::Candidate });
        self.vote(node, term, node);
        for voter in voters {
            self.vote(*voter, term, node);
        }
    }

    /// A candidate campaigns and wins. Returns the number of the event in which it becomes leader.
    #[track_caller]
    pub fn elect(&mut self, node: u64, term: u64, voters: &[u64]) -> u64 {
        self.campaign(node, term, voters);
        self.ok(leader(node, term))
    }

    /// A node crashes and restarts from its disk. Returns the number of the start.
    #[track_caller]
    pub fn restart(&mut self, node: u64, term: u64, vote: Option<u64>, last_index: u64) -> u64 {
        self.ok(Observation::Stopped { node });
        let started = self.started(node, term, vote, last_index);
        self.log(node).truncate(position(last_index));
        self.ok(started)
    }

    /// A start with the first `last_index` entries of the node's log. It is not observed yet.
    pub fn started(
        &mut self,
        node: u64,
        term: u64,
        vote: Option<u64>,
        last_index: u64,
    ) -> Observation {
        let last_hash = self.hash_at(node, last_index);
        Observation::Started { node, boot: 2, term, vote, last_index, last_hash }
    }

    #[track_caller]
    pub fn commit(&mut self, node: u64, term: u64, index: u64) -> u64 {
        self.ok(Observation::Commit { node, term, index })
    }

    /// Node 1 of 3 leads term 1 and has committed `entries` entries, which all nodes hold.
    #[track_caller]
    pub fn with_entries(entries: u64) -> Self {
        let mut story = Self::of(3);
        story.elect(1, 1, &[2, 3]);
        for _ in 0..entries {
            story.append_durably(1, 1);
        }
        for node in [2, 3] {
            story.follow(node, 1, 1);
        }
        for node in 1..=3 {
            story.commit(node, 1, entries);
        }
        story
    }
}

pub fn leader(node: u64, term: u64) -> Observation {
    Observation::Role { node, term, role: Role::Leader }
}
