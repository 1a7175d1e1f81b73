//! A state machine with a disk of its own starts where that disk ends.

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use squall_raft::applier::StateMachine;
use squall_raft::applier::snapshot::{Part, RestoreError};
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::types::{ClusterId, LogIndex, SessionId};

use crate::member::Event::Applied;
use crate::member::{Event, Member, command};

/// A state and the note that came with it.
type Disk = Arc<Mutex<Option<(Vec<u8>, Vec<u8>)>>>;

/// All commands in order. A restart leaves what was there at the last `persist`.
#[derive(Clone, Default)]
struct Kept {
    disk: Disk,
    state: Vec<u8>,
    saves: Saves,
    is_unreadable: bool,
}

#[derive(Clone, Copy, Default)]
enum Saves {
    #[default]
    All,
    Nothing,
    OnlyFirstPart,
    TooMuch,
}

impl Kept {
    /// Opens the state machine that has this disk.
    fn open(disk: &Disk) -> Self {
        let state = disk
            .lock()
            .expect("no panic")
            .as_ref()
            .map(|(state, _)| state.clone())
            .unwrap_or_default();
        Self { disk: Arc::clone(disk), state, ..Self::default() }
    }
}

impl StateMachine for Kept {
    fn apply(&mut self, command: &[u8]) -> Bytes {
        self.state.extend_from_slice(command);
        Bytes::copy_from_slice(&self.state)
    }

    fn query(&self, _: &[u8]) -> Bytes {
        Bytes::copy_from_slice(&self.state)
    }

    fn digest(&self) -> u64 {
        self.state.len() as u64
    }

    fn save(&self, from: Option<&[u8]>) -> Option<Part> {
        let bytes = Bytes::copy_from_slice(&self.state);
        match self.saves {
            Saves::All => Some(Part { bytes, next: None }),
            Saves::Nothing => None,
            Saves::OnlyFirstPart => {
                from.is_none().then_some(Part { bytes, next: Some(Bytes::new()) })
            }
            // Nobody touches these pages, so they take no memory.
            Saves::TooMuch => Some(Part { bytes: vec![0; 1 << 30].into(), next: None }),
        }
    }

    fn restore(&mut self, part: &[u8]) -> Result<(), RestoreError> {
        self.state.extend_from_slice(part); // So it must be a fresh one.
        Ok(())
    }

    fn fresh(&self) -> Self {
        Self { state: Vec::new(), ..self.clone() }
    }

    fn persist(&mut self, note: &dyn Fn() -> Vec<u8>) {
        *self.disk.lock().expect("no panic") = Some((self.state.clone(), note()));
    }

    fn persisted(&self) -> Option<Bytes> {
        self.disk
            .lock()
            .expect("no panic")
            .as_ref()
            .filter(|_| !self.is_unreadable)
            .map(|(_, note)| Bytes::copy_from_slice(note))
    }

    fn failure(&self) -> Option<&str> {
        self.is_unreadable.then_some("input/output error")
    }
}

const SESSION: SessionId = SessionId(2);

/// A single voter that has applied `ab` and persisted its state, and then `c`.
fn member() -> Member<Kept> {
    let mut one = Member::new(1, 1, Kept::default());
    one.lead();
    assert_eq!(one.answers(Request::Register), Reply::Registered { session: SESSION });
    one.answers(command(SESSION, 1, b"a"));
    one.answers(command(SESSION, 2, b"b"));
    assert_eq!(one.answers(Request::Snapshot), Reply::SnapshotTaken { index: LogIndex(4) });
    one.answers(command(SESSION, 3, b"c"));
    one
}

/// Starts the member again on what its disks hold. Returns the entries that it applies.
fn restart(one: &mut Member<Kept>) -> Vec<Event> {
    one.config.machine = Kept::open(&one.config.machine.disk);
    one.events();
    one.restart();
    one.lead();
    one.events()
}

#[test]
fn only_later_entries_are_applied_again() {
    let mut one = member();
    one.files.retain(|name, _| !name.0.starts_with("snap-"));
    assert_eq!(restart(&mut one), [Applied(5), Applied(6)]);
    let output = |index, output| Reply::Applied {
        index: LogIndex(index),
        output: Bytes::from_static(output),
    };
    assert_eq!(
        one.answers(command(SESSION, 2, b"b")),
        output(7, b"ab"),
        "the session is there, too"
    );
    assert_eq!(one.answers(command(SESSION, 4, b"d")), output(8, b"abcd"));
}

#[test]
fn an_outdated_state_gives_way_to_a_snapshot_unless_that_is_damaged() {
    for (is_damaged, applied) in
        [(false, &[Applied(7)][..]), (true, &[Applied(5), Applied(6), Applied(7)])]
    {
        let mut one = member();
        one.config.raft.snapshots.trailing_entries = 9;
        restart(&mut one);
        let backup = one.config.machine.disk.lock().expect("no panic").clone();
        assert_eq!(one.answers(Request::Snapshot), Reply::SnapshotTaken { index: LogIndex(6) });
        *one.config.machine.disk.lock().expect("no panic") = backup;
        one.files
            .iter_mut()
            .filter(|(name, _)| is_damaged && name.0.starts_with("snap-"))
            .for_each(|(_, bytes)| bytes[60] ^= 1);
        assert_eq!(restart(&mut one), applied);
    }
}

/// A change to a kept state and its note.
type Change = fn(&mut Vec<u8>, &mut Vec<u8>);

/// The node believes a kept state only if it belongs to its log.
#[test]
fn a_state_that_does_not_fit_is_replaced_by_the_nodes_own_snapshot() {
    let changes: [Change; 4] = [
        |state, _| state.push(b'x'),
        |_, note| note.truncate(note.len() - 1),
        |_, note| note[60] ^= 1,
        |_, note| note.clear(),
    ];

    for how in changes {
        let mut one = member();
        if let Some((state, note)) = &mut *one.config.machine.disk.lock().expect("no panic") {
            how(state, note);
        }
        assert_eq!(restart(&mut one), [Applied(5), Applied(6)]);
        let reply = one.answers(Request::Query { query: Bytes::new() });
        assert_eq!(
            reply,
            Reply::Answered { applied: LogIndex(6), output: Bytes::from_static(b"abc") }
        );
    }

    // The state of another cluster.
    let (mut one, mut other) = (member(), Member::new(1, 1, Kept::default()));
    other.config.raft.cluster = ClusterId(9);
    other.files.clear();
    other.config.machine = Kept::open(&one.config.machine.disk);
    other.restart();
    other.lead();
    assert_eq!(
        other.answers(Request::Query { query: Bytes::new() }),
        Reply::Answered { applied: LogIndex(1), output: Bytes::new() }
    );
    assert_eq!(restart(&mut one), [Applied(5), Applied(6)]);
}

#[test]
fn a_snapshot_that_nobody_could_restore_costs_no_entry() {
    for saves in [Saves::OnlyFirstPart, Saves::TooMuch] {
        let mut one = Member::new(1, 1, Kept { saves, ..Kept::default() });
        one.lead();
        assert_eq!(one.answers(Request::Snapshot), Reply::Refused(Refused::NoSnapshot));
        assert_eq!(one.node.core().expect("it runs").log().head().index, LogIndex(0));
        assert!(one.files.keys().all(|name| !name.0.starts_with("snap-")));
    }
}

#[test]
fn a_database_without_snapshots_never_replaces_the_log() {
    let mut one = Member::new(1, 1, Kept { saves: Saves::Nothing, ..Kept::default() });
    one.lead();
    let earlier = one.files.clone();
    one.answers(Request::Register);
    assert_eq!(one.answers(Request::Snapshot), Reply::SnapshotTaken { index: LogIndex(2) });
    one.files = earlier;
    one.restart();
    let log = one.node.core().expect("it runs").log();
    assert_eq!((log.head().index, log.last().index), (LogIndex(0), LogIndex(1)));
}

#[test]
fn a_database_without_snapshots_goes_on_from_its_state() {
    let mut one = Member::new(1, 1, Kept { saves: Saves::Nothing, ..Kept::default() });
    one.lead();
    one.answers(Request::Register);
    one.answers(Request::Snapshot);
    one.restart();
    assert_eq!(one.node.applied(), LogIndex(2));
}

#[test]
fn a_database_that_cannot_be_read_ends_the_start_and_is_not_replaced() {
    let mut one = member();
    one.config.machine.is_unreadable = true;
    one.restart();
    assert_eq!(one.halted, Some("the state machine cannot go on"));
    assert_eq!(restart(&mut one), [Applied(5), Applied(6)]);
}
