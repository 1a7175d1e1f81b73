//! When a leader writes the time into its log. The clock and the disk are moved by hand.
//!
//! Not here: the sessions that expire by this time (`applying`).

use squall_raft::applier::command::Command;
use squall_raft::entry::Payload;
use squall_raft::log_view::View;
use squall_raft::node::request::Request;
use squall_raft::process::Input;

use crate::member::{Member, Told};

/// The time between two entries. It is far shorter than every timeout.
const PERIOD_NS: u64 = 100;

fn leader(expiry_ns: u64) -> Member<Told> {
    let mut member = Member::new(1, 1, Told::default());
    member.config.raft.session_expiry_ns = expiry_ns;
    member.config.raft.log.preallocate = false;
    member.files.clear();
    member.restart();
    member.lead();
    pass(&mut member, 0);
    member
}

/// Advances the clock and fires the timer. Returns the time that a new entry names, if there is
/// one.
fn pass(member: &mut Member<Told>, ns: u64) -> Option<u64> {
    let before = member.node.core().expect("it runs").log().last();
    member.boot.now = member.boot.now.plus_ns(ns);
    member.input(Input::Timer);
    let (_, payload) = member
        .node
        .core()
        .expect("it runs")
        .log()
        .iter()
        .find(|(id, _)| id.index > before.index)?;

    let View::Ready(Payload::Command(bytes)) = payload else {
        panic!("found {payload:?}, expected a command")
    };
    let Some(Command::Time { passed_ns, expiry_ns }) = Command::decode(bytes) else {
        panic!("found {bytes:?}, expected a time")
    };
    assert_eq!(expiry_ns, member.config.raft.session_expiry_ns);
    Some(passed_ns)
}

#[test]
fn the_time_is_written_only_while_a_session_can_expire() {
    for (expiry_ns, written) in [(0, None), (8 * PERIOD_NS, Some(PERIOD_NS))] {
        let mut member = leader(expiry_ns);
        assert_eq!(pass(&mut member, 20 * PERIOD_NS), None, "there is no session");
        member.answers(Request::Register);
        for _ in 0..2 {
            assert_eq!(pass(&mut member, PERIOD_NS - 1), None);
            assert_eq!(pass(&mut member, 1), written);
            member.disk_works();
        }
    }
}

#[test]
fn the_next_entry_waits_until_the_last_one_is_applied_and_loses_no_time() {
    let mut member = leader(8 * PERIOD_NS);
    member.answers(Request::Register);
    assert_eq!(pass(&mut member, PERIOD_NS), Some(PERIOD_NS));
    assert_eq!(pass(&mut member, 3 * PERIOD_NS), None);
    member.disk_works();
    assert_eq!(pass(&mut member, 1), Some(3 * PERIOD_NS + 1));
}

#[test]
fn a_new_leader_counts_from_its_election() {
    let mut member = leader(8 * PERIOD_NS);
    member.answers(Request::Register);
    member.restart();
    member.lead();
    assert_eq!(pass(&mut member, 0), None);
    assert_eq!(pass(&mut member, PERIOD_NS), Some(PERIOD_NS));
}

/// Each round of reads postpones the leader's timer.
#[test]
fn the_time_is_written_without_a_timer_while_clients_read() {
    let mut member = leader(8 * PERIOD_NS);
    member.answers(Request::Register);
    let before = member.node.applied();
    member.boot.now = member.boot.now.plus_ns(PERIOD_NS);
    member.query(1);
    member.disk_works();
    assert_eq!(member.node.applied(), before.next());
}
