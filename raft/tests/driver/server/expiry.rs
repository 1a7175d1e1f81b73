//! Sessions do not expire beside a member of the first release, which would keep them.

use std::time::Duration;

use squall_raft::applier::Applier;
use squall_raft::node::request::{Reply, Request};
use squall_raft::server::codec::KINDS_AT_FIRST;

use crate::kit::{MS, Setup, addresses, folder, in_time, leads, until};

const EXPIRY_NS: u64 = 8 * MS;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sessions_expire_only_after_every_member_was_met_in_a_release_that_knows_it() {
    let (folder, addresses) = (folder("expiry"), addresses::<2>());
    let mut setup = Setup { listen: addresses[0].clone(), ..Setup::with_learner(&addresses[1]) };
    setup.raft.session_expiry_ns = EXPIRY_NS;
    let leader = setup.start(&folder.join("1")).await;
    leads(&leader, 1).await;
    let log_time_ns = || leader.inspect(|node| node.applier().map_or(0, Applier::log_time_ns));
    // Each request gives the leader an occasion to write the time.
    let use_sessions = async || {
        for _ in 0..5 {
            assert!(matches!(leader.call(Request::Register).await, Reply::Registered { .. }));
            tokio::time::sleep(Duration::from_nanos(EXPIRY_NS)).await;
        }
    };
    use_sessions().await;
    assert_eq!(log_time_ns(), 0, "the member that is down may be an old one");

    let mut old = Setup::learner(&addresses);
    old.limits.kinds = KINDS_AT_FIRST;
    let member = old.start(&folder.join("2")).await;
    until("that the leader meets it", || leader.look(|node| node.knows_older_release())).await;
    use_sessions().await;
    assert_eq!(log_time_ns(), 0, "the member is an old one");

    member.shutdown().await;
    let mut upgraded = Setup::learner(&addresses);
    upgraded.raft.initialize = false;
    let member = upgraded.start(&folder.join("2")).await;
    until("that time passes in the log", || log_time_ns() > 0).await;

    // From now on a member that is down keeps no session open.
    member.shutdown().await;
    leader.shutdown().await;
    setup.raft.initialize = false;
    let leader = setup.start(&folder.join("1")).await;
    leads(&leader, 1).await;
    let Reply::Registered { .. } = leader.call(Request::Register).await else {
        panic!("found no session")
    };
    let log_time_ns = || leader.inspect(|node| node.applier().map_or(0, Applier::log_time_ns));
    let before_ns = log_time_ns();
    in_time("that time goes on", async {
        while log_time_ns() == before_ns {
            leader.call(Request::Register).await;
        }
    })
    .await;
}
