//! Followers pass commands on to their leader. Messages and disks are moved by hand.

use squall_raft::limit::Limit;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::observation::Observation;
use squall_raft::types::{NodeId, SessionId};

use crate::group::Group;
use crate::member::{Event, command};

#[test]
fn a_follower_with_too_many_forwards_names_its_leader_and_reports_the_limit_once() {
    let mut group = Group::new(3);
    let config = &mut group.members[1].config.raft;
    (config.forward_proposals, config.limits.forwards_max) = (true, 1);
    group.restart(1);
    group.lead(0);
    group.members[0].ask(1, Request::Register);
    group.deliver();

    let follower = &mut group.members[1];
    follower.events();
    (1..=3).for_each(|sequence| follower.ask(sequence, command(SessionId(2), sequence, b"-one-")));
    let refused =
        |id| Event::Replied(id, Reply::Refused(Refused::NotLeader { leader: Some(NodeId(1)) }));
    assert_eq!(follower.events(), [refused(2), refused(3)]);
    let reports = follower
        .observed
        .iter()
        .filter(|seen| **seen == Observation::LimitBound { limit: Limit::Forwards });
    assert_eq!(reports.count(), 1);
}
