//! A search: each disk operation of a start meets each fault, singly and in pairs. No fault here
//! damages durable data, so the node must come back with its vote, its log, its state and its
//! memory of the others, without any peer.
//!
//! The second fault of a pair may hit the same start, or the one that a halt or a crash has made
//! necessary.

use std::collections::VecDeque;

use bytes::Bytes;
use squall_raft::applier::kv::Kv;
use squall_raft::entry::HardState;
use squall_raft::node::request::Request;
use squall_raft::node::{Node, NodeConfig, remembered};
use squall_raft::process::{
    Boot, DiskError, DiskOp, DiskReply, Effect, Effects, Input, Process as _,
};
use squall_raft::store::names::{IDENTITY_NAMES, reserve_name};
use squall_raft::types::{BootNumber, LocalTime, LogId, LogIndex, NodeId, Peer};

use crate::disk::{Disk, Draws, Files};
use crate::member::Member;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Error,
    /// The reads among this many operations fail.
    ReadErrors(usize),
    NoSpace,
    /// The kernel forgets some of the data.
    FailedSync,
    FlippedBit,
    /// The last sector with data reads as zeros.
    ReadsZeros,
    ReadsOtherFile,
    Kill,
    PowerLoss,
    /// A power loss leaves garbage in place of a write.
    TornWrite,
}

/// The faults that can hit an operation.
fn faults_of(op: &DiskOp) -> &'static [Fault] {
    use Fault::*;
    match op {
        DiskOp::Read { .. } => &[
            Error,
            ReadErrors(3),
            ReadErrors(7),
            FlippedBit,
            ReadsZeros,
            ReadsOtherFile,
            PowerLoss,
        ],
        DiskOp::Write { .. } => &[Error, NoSpace, Kill, PowerLoss, TornWrite],
        DiskOp::WriteSync { .. } => &[Error, NoSpace, FailedSync, Kill, PowerLoss, TornWrite],
        _ if op.is_sync() => &[Error, NoSpace, FailedSync, Kill, PowerLoss],
        _ => &[Error, NoSpace, Kill, PowerLoss],
    }
}

/// All that a node must not forget.
#[derive(Debug, PartialEq, Eq)]
struct Facts {
    hard_state: HardState,
    last: LogId,
    applied: LogIndex,
    leader: Option<(u64, LogId)>,
}

#[derive(Clone)]
struct Machine {
    config: NodeConfig<Kv>,
    disk: Disk,
    draws: Draws,
    boots: u32,
    /// Each fault with the number of its operation.
    faults: Vec<(usize, Fault)>,
    operations: Vec<DiskOp>,
}

impl Machine {
    /// Starts the node until it runs and has its state.
    fn supervise(&mut self) -> Option<Facts> {
        let node = (0..20).find_map(|_| self.start())?;
        let is_identity = |name: &str| IDENTITY_NAMES.contains(&name);
        let identity = self
            .disk
            .contents()
            .into_iter()
            .filter(|(name, _)| is_identity(&name.0))
            .map(|(_, bytes)| bytes.into());
        let leader =
            remembered(&Vec::from_iter(identity), Peer { node: NodeId(1), ..Peer::default() });
        Some(Facts {
            hard_state: node.core()?.hard_state(),
            last: node.core()?.log().last(),
            applied: node.applied(),
            leader,
        })
    }

    /// Returns `None` if the process ends.
    fn start(&mut self) -> Option<Node<Kv>> {
        self.boots += 1;
        let (mut now, mut effects, mut queue) = (LocalTime(0), Effects::default(), VecDeque::new());
        let mut node = Node::boot(
            self.config.clone(),
            Boot { now, entropy: 1, number: BootNumber(self.boots) },
            &mut effects,
        );

        for _ in 0..200 {
            for effect in effects.drain() {
                match effect {
                    Effect::Disk { op, what } => queue.push_back((op, what)),
                    Effect::Halt { .. } => return None,
                    _ => {}
                }
            }

            if let Some((op, what)) = queue.pop_front() {
                node.handle(
                    now,
                    Input::DiskDone { op, result: self.execute(&what)? },
                    &mut effects,
                );
            } else if node.core().expect("it has started").lacks_state() {
                now = node.deadline().expect("it runs");
                node.handle(now, Input::Timer, &mut effects);
            } else {
                break;
            }
        }
        Some(node)
    }

    fn execute(&mut self, op: &DiskOp) -> Option<Result<DiskReply, DiskError>> {
        let number = self.operations.len();
        self.operations.push(op.clone());
        let hits = |&&(at, fault): &&(usize, Fault)| match fault {
            Fault::ReadErrors(count) => {
                (at..at + count).contains(&number) && matches!(op, DiskOp::Read { .. })
            }
            _ => at == number,
        };
        let Some(&(_, fault)) = self.faults.iter().rfind(hits) else {
            return Some(self.disk.carry_out(op));
        };

        match fault {
            Fault::Error | Fault::ReadErrors(_) => Some(Err(DiskError::Io)),
            Fault::NoSpace => Some(Err(DiskError::NoSpace)),
            Fault::FailedSync => {
                self.disk.fail_syncs(0, 1, self.draws.next());
                Some(self.disk.carry_out(op))
            }
            Fault::FlippedBit | Fault::ReadsZeros | Fault::ReadsOtherFile => {
                Some(Ok(DiskReply::Bytes(self.misread(op, fault))))
            }
            Fault::Kill | Fault::PowerLoss | Fault::TornWrite => {
                match op.clone() {
                    DiskOp::Write { file, offset, bytes }
                    | DiskOp::WriteSync { file, offset, bytes }
                        if fault == Fault::TornWrite =>
                    {
                        _ = self.disk.carry_out(&DiskOp::WriteSync {
                            file,
                            offset,
                            bytes: vec![7; bytes.len()].into(),
                        });
                    }
                    DiskOp::WriteSync { file, offset, bytes } => {
                        _ = self.disk.carry_out(&DiskOp::Write { file, offset, bytes })
                    }
                    DiskOp::Sync { .. } | DiskOp::SyncDir => {}
                    op => _ = self.disk.carry_out(&op),
                }
                if fault != Fault::Kill {
                    self.disk.lose_power(&mut self.draws);
                }
                None
            }
        }
    }

    fn misread(&mut self, read: &DiskOp, fault: Fault) -> Bytes {
        let Ok(DiskReply::Bytes(right)) = self.disk.carry_out(read) else {
            panic!("found no bytes for {read:?}")
        };
        // A power loss can leave a file without a byte to misread.
        if right.is_empty() {
            return right;
        }

        let mut wrong = right.to_vec();
        let last_sector = right.iter().rposition(|byte| *byte != 0).unwrap_or(0) / 512 * 512;
        if fault == Fault::FlippedBit {
            wrong[self.draws.below(right.len().min(64))] ^= 1;
        } else if fault == Fault::ReadsZeros {
            wrong[last_sector..].fill(0);
        } else {
            let mut files = self.disk.contents();
            (_, wrong) = files.swap_remove(self.draws.below(files.len()));
            wrong.resize(right.len(), 0);
        }

        // Two wrong reads of the log's end that agree cannot be told from a torn write. So the
        // second one differs.
        let is_second = self.operations.len() > self.faults[0].0 + 1;
        wrong[last_sector] ^= u8::from(is_second) << 7;
        wrong.into()
    }

    /// Judges the start with these faults, and the one after the next power loss. Returns the
    /// operations of the first one.
    fn judge(&self, faults: &[(usize, Fault)], expected: &Facts) -> Vec<DiskOp> {
        // The draws of the first fault must not depend on the second one.
        let mut machine = Self {
            faults: faults.to_vec(),
            draws: Draws(self.draws.0 ^ faults[0].0 as u64),
            ..self.clone()
        };
        let found = machine.supervise();
        let operations = machine.operations.clone();
        assert_eq!(found.as_ref(), Some(expected), "with {faults:?}");

        machine.faults.clear();
        machine.disk.lose_power(&mut machine.draws);
        assert_eq!(
            machine.supervise().as_ref(),
            Some(expected),
            "after {faults:?} and a power loss"
        );
        operations
    }
}

/// A follower with a vote, a snapshot, a purged head and later entries. It remembers its leader.
fn follower() -> Member<Kv> {
    let mut members = [1, 2].map(|id| {
        let mut member = Member::new(id, 2, Kv::default());
        member.config.raft.log.segment_bytes = 4_096;
        member.files.clear();
        member.sent.clear();
        member.restart();
        member
    });

    for round in 0..40 {
        members[0].tick();
        members[1].boot.now = members[0].boot.now;
        match round {
            3..=6 | 9 | 10 => members[0].ask(round, Request::Register),
            8 => members[1].ask(round, Request::Snapshot),
            _ => {}
        }
        for from in [0, 1].repeat(8) {
            members[from].disk_works();
            while let Some(message) = members[from].sent.pop_front() {
                members[1 - from]
                    .input(Input::Message { from: message.envelope.from.node, message });
            }
        }
    }

    let [_, mut follower] = members;
    // Without a schedule, the node reserves no room, which each case would copy.
    (follower.config.raft.snapshots.entries, follower.config.raft.snapshots.bytes) = (0, 0);
    follower.config.raft.initialize = false;
    follower.restart();
    follower.files.remove(&reserve_name());
    follower
}

fn search(prepare: fn(&mut Files)) {
    let Member { config, mut files, .. } = follower();
    prepare(&mut files);
    let disk = Disk::holding(files.iter().map(|(name, bytes)| (name, bytes.clone())));
    let machine = Machine {
        config,
        disk,
        draws: Draws(squall_effort::seed()),
        boots: 9,
        faults: Vec::new(),
        operations: Vec::new(),
    };

    let mut calm = machine.clone();
    let expected = calm.supervise().expect("it starts");
    assert!(expected.leader.is_some() && expected.hard_state.vote.is_some(), "{expected:?}");
    assert!(
        LogIndex(0) < expected.applied && expected.applied < expected.last.index,
        "{expected:?}"
    );

    let cases = |ops: Vec<DiskOp>| {
        ops.into_iter()
            .enumerate()
            .flat_map(|(at, op)| faults_of(&op).iter().map(move |fault| (at, *fault)))
    };
    for first in cases(calm.operations) {
        for second in cases(machine.judge(&[first], &expected)).filter(|second| second.0 > first.0)
        {
            if calm.draws.below(squall_effort::pick(16, 1)) == 0 {
                machine.judge(&[first, second], &expected);
            }
        }
    }
}

#[test]
fn a_whole_folder_loses_nothing() {
    search(|_| {});
}

#[test]
fn a_folder_with_torn_writes_loses_nothing_else() {
    search(|files| {
        files.get_mut(&IDENTITY_NAMES[0].into()).unwrap()[20] ^= 1;
        let log = files.values_mut().next_back().unwrap();
        let end = log.iter().rposition(|byte| *byte != 0).unwrap().next_multiple_of(512);
        log[end..end + 40].fill(7);
    });
}

/// Restarts a member on a disk that cannot read the files whose names begin so.
fn restart_without(member: &mut Member<Kv>, unreadable: &str) {
    member.begin_restart();
    while let Some((op, what)) = member.disk.front().cloned() {
        if matches!(what, DiskOp::Read { file, .. } if file.0.starts_with(unreadable)) {
            member.disk.pop_front();
            member.input(Input::DiskDone { op, result: Err(DiskError::Io) });
        } else {
            member.disk_works_once();
        }
    }
}

#[test]
fn a_bad_sector_in_one_identity_file_stops_no_start() {
    for file in IDENTITY_NAMES {
        let mut member = follower();
        restart_without(&mut member, file);
        assert!(member.node.core().is_some(), "{:?}", member.halted);
    }
}

#[test]
fn lasting_read_errors_in_both_identity_files_end_the_start_and_change_nothing() {
    let mut member = follower();
    let before = member.files.clone();
    restart_without(&mut member, "identity");
    assert_eq!(
        member.node.store_error().unwrap().to_string(),
        "reading the identity files: input/output error"
    );
    assert!(member.files == before);
}

#[test]
fn an_only_member_keeps_a_snapshot_that_it_cannot_read() {
    for (trailing_entries, error) in
        [(0, Some("reading the snapshot: input/output error")), (9, None)]
    {
        let mut member = Member::new(1, 1, Kv::default());
        member.config.raft.snapshots.trailing_entries = trailing_entries;
        member.restart();
        member.lead();
        member.answers(Request::Snapshot);

        restart_without(&mut member, "snap");
        assert_eq!(member.node.store_error().map(ToString::to_string).as_deref(), error);
        member.restart();
        assert_eq!(member.node.applied(), LogIndex(1));
    }
}
