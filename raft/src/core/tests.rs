//! Sums, times and positions that no effect shows, in a single core.

use super::*;
use crate::entry::{Entry, Payload};
use crate::message::{Body, Envelope, Message};
use crate::process::RequestId;
use crate::types::{ClusterId, Peer};

const SECOND: u64 = 1_000_000_000;

/// A leader whose log holds a command of 30 bytes from an earlier term.
fn leader() -> Core {
    let members = Configuration::of_voters([NodeId(1)]).expect("a voter");
    let mut log = LogView::default();
    log.append(&Entry { id: LogId::new(1, 1), payload: Payload::Command(vec![0; 30].into()) });
    let restored = Restored { hard_state: HardState { term: Term(1), vote: None }, log };
    let boot = Boot { now: LocalTime(0), entropy: 1, number: BootNumber(1) };
    let mut core = Core::new(Config::new(ClusterId(7), NodeId(1), members), boot, restored);
    core.handle(LocalTime(0), Input::Campaign { ticket: RequestId(1) }, &mut Vec::new());
    sync(&mut core);
    core
}

fn sync(core: &mut Core) {
    let last = core.io.last;
    core.handle(LocalTime(0), Input::Durable(last), &mut Vec::new());
}

#[test]
fn a_new_leader_counts_the_uncommitted_bytes_that_it_inherits() {
    let mut core = leader();
    let counted = |core: &Core| {
        if let Role::Leader(leader) = &core.role { Some(leader.uncommitted_bytes) } else { None }
    };
    assert_eq!(counted(&core), Some(30));
    sync(&mut core);
    assert_eq!((counted(&core), core.commit), (Some(0), LogIndex(2)));
}

#[test]
fn a_disk_that_ends_the_parts_of_a_longer_job_is_not_stalled() {
    let (mut idle, mut busy) = (leader(), leader());
    for now in [SECOND, 2 * SECOND].map(LocalTime) {
        busy.disk_worked(now);
        for core in [&mut idle, &mut busy] {
            core.handle(now, Input::Timer, &mut Vec::new());
        }
    }
    assert_eq!([&idle, &busy].map(|core| core.role.kind()), [RoleKind::Follower, RoleKind::Leader]);
}

/// Entries 1 to 4 have a write each, and some of them have ended. Then a new leader replaces
/// entry 3.
#[test]
fn writes_from_before_a_truncation_prove_only_their_own_entries_that_are_left() {
    let append = |core: &mut Core, term, prev: LogId| {
        let [from, to] = [term + 1, 1].map(|node| Peer { node: NodeId(node), ..Peer::default() });
        let envelope =
            Envelope { cluster: ClusterId(7), from, to, term: Term(term), ..Envelope::default() };
        let entries =
            [Entry { id: LogId::new(term, prev.index.0 + 1), payload: Payload::Noop }].into();
        let message =
            Message { envelope, body: Body::Append { prev, entries, commit: LogIndex(0) } };
        core.handle(LocalTime(0), Input::Message { from: from.node, message }, &mut Vec::new());
        core.io.last
    };

    let id = |index| if index == 0 { LogId::default() } else { LogId::new(1, index) };
    for ended in 0..=4 {
        let members = Configuration::of_voters([1, 2, 3].map(NodeId)).expect("three voters");
        let boot = Boot { now: LocalTime(0), entropy: 1, number: BootNumber(1) };
        let mut core =
            Core::new(Config::new(ClusterId(7), NodeId(1), members), boot, Restored::default());
        let writes = (1..=4).map(|index| (index, append(&mut core, 1, id(index - 1))));
        let (before, after): (Vec<_>, Vec<_>) = writes.partition(|(index, _)| *index <= ended);
        for (_, write) in before {
            core.handle(LocalTime(0), Input::Durable(write), &mut Vec::new());
        }
        append(&mut core, 2, id(2));
        assert_eq!(core.durable_log(), id(ended.min(2)));
        for (index, write) in after {
            core.handle(LocalTime(0), Input::Durable(write), &mut Vec::new());
            assert_eq!(core.durable_log(), id(index.min(2)), "{ended} writes had ended");
        }
        sync(&mut core);
        assert_eq!(core.durable_log(), LogId::new(2, 3));
    }
}

#[test]
fn a_leader_that_replaces_its_own_entries_commits_only_those_that_are_left() {
    let members = Configuration::of_voters([1, 2, 3].map(NodeId)).expect("three voters");
    let boot = Boot { now: LocalTime(0), entropy: 1, number: BootNumber(1) };
    let mut core =
        Core::new(Config::new(ClusterId(7), NodeId(1), members), boot, Restored::default());
    let [from, to] = [2, 1].map(|node| Peer { node: NodeId(node), ..Peer::default() });
    let envelope =
        Envelope { cluster: ClusterId(7), from, to, term: Term(2), ..Envelope::default() };
    let append = |term, last| {
        let entries = (1..=last)
            .map(|index| Entry { id: LogId::new(term, index), payload: Payload::Noop })
            .collect();
        Body::Append { prev: LogId::default(), entries, commit: LogIndex(0) }
    };

    for body in [append(1, 3), append(2, 2), Body::Heartbeat { commit: LogIndex(3) }] {
        core.handle(
            LocalTime(0),
            Input::Message { from: from.node, message: Message { envelope, body } },
            &mut Vec::new(),
        );
    }

    assert_eq!((core.log.last(), core.commit), (LogId::new(2, 2), LogIndex(2)));
}
