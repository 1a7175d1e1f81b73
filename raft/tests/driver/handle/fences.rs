//! Commands that only their own member may append.

use squall_raft::node::request::Refused;
use squall_raft::{Failure, Raft, Term};

use crate::handle::hosts::{LONG, Notes, hosts, notes, three, write};
use crate::kit::{eventually, in_time};

async fn assert_fenced_out(raft: &Raft<Notes>) {
    let client = raft.client().unwrap().within(LONG);
    for result in [
        raft.within(LONG).apply("fenced".into()).await,
        client.apply::<Notes>("fenced".into()).await,
    ] {
        assert!(matches!(result, Err(Failure::Refused(Refused::NotLeader { .. }))), "{result:?}");
    }
}

#[tokio::test]
async fn a_fence_ends_with_its_term_even_if_the_member_leads_again() {
    let [host] = hosts();
    let raft = host.start_steady().await;
    let term = Term(raft.apply("one".into()).await.unwrap().answer.2);
    assert_eq!(raft.as_leader_of(term).apply("two".into()).await.unwrap().answer.2, term.0);
    assert_fenced_out(&raft.as_leader_of(term.next())).await;
    let client = raft.as_leader_of(term).client().unwrap().clone();
    raft.shutdown().await.unwrap();
    assert!(matches!(client.apply::<Notes>("late".into()).await, Err(Failure::NoMember(_))));

    let raft = host.start_steady().await;
    raft.wait_for_leader().await.unwrap();
    write(&raft.without_forwarding(), "three").await;
    assert_fenced_out(&raft.as_leader_of(term).without_forwarding()).await;
    assert_eq!(notes(&raft.as_leader_of(term)).await, "one two three");
}

#[tokio::test]
async fn a_follower_passes_commands_on_unless_that_is_turned_off() {
    let [a, b] = hosts();
    let leader = a.start_steady().await;
    let builder = b.builder::<Notes>().tune(|config| config.forward_proposals = true);
    let follower = builder.join("a:1").learner().start().await.unwrap().within(LONG);
    // The second round has a session.
    for note in ["one", "two"] {
        assert_fenced_out(&follower.without_forwarding()).await;
        assert_fenced_out(&follower.as_leader_of(leader.status().term)).await;
        write(&follower, note).await;
    }
    assert_eq!(notes(&leader).await, "one two");
}

#[tokio::test]
async fn the_command_of_a_deposed_leader_is_unknown_and_never_reaches_its_successor() {
    let hosts = hosts::<3>();
    let rafts = three::<Notes>(&hosts).await;
    for raft in &rafts {
        write(raft, "session").await;
    }

    let depose = async {
        loop {
            let old =
                eventually("a leader", || rafts.iter().find(|raft| raft.status().is_leader()))
                    .await;
            let fenced = old.as_leader_of(old.status().term);
            hosts[0].network.isolate(old.address());
            match fenced.apply("stale".into()).await.unwrap_err() {
                Failure::Unknown(_) => return fenced,
                Failure::Refused(Refused::NotLeader { .. }) => hosts[0].network.connect_all(),
                other => panic!("{other}"),
            }
        }
    };

    let old = in_time("a lost leadership", depose).await;
    assert_fenced_out(&old).await;
    write(rafts.iter().find(|raft| raft.id() != old.id()).unwrap(), "new").await;
    hosts[0].network.connect_all();
    old.barrier().await.unwrap();
    assert_fenced_out(&old).await;
    assert_eq!(notes(&old).await, "session session session new");
}
