//! Status, the stream of leaderships, observers and metrics.

use squall_raft::observation::Observation;
use squall_raft::status::Breaker;
use squall_raft::{Event, Failure, Overflow, Raft};

use crate::handle::hosts::{LONG, Notes, SHORT, assert_says, hosts, three, write};
use crate::kit::until;

#[tokio::test]
async fn the_status_shows_a_peer_that_is_gone_also_from_outside() {
    let hosts = hosts::<3>();
    let [a, b, c] = three::<Notes>(&hosts).await;
    let (client, gone) = (hosts[0].client().await, c.id());
    drop(c);
    write(&a, "one").await;

    let misses = |raft: &Raft<Notes>| {
        let peer = raft.status().member(gone).cloned().unwrap();
        peer.lag > Some(0) && peer.last_contact > Some(SHORT) && peer.breaker == Some(Breaker::Open)
    };
    until("that the leader shows it", || misses(&a) || misses(&b)).await;

    let status = client.status("b:1").await.unwrap();
    assert_eq!(
        (status.id, status.machine.as_deref(), status.members.len()),
        (b.id(), Some("Notes"), 3)
    );
    assert_says(&status, &format!("node {} of cluster {}: ", b.id(), status.cluster));

    let all = client.statuses().await;
    assert_eq!(all.iter().filter(|(.., status)| status.is_ok()).count(), 2);
    assert_says(all.iter().find(|(id, ..)| *id == gone).unwrap().2.as_ref().unwrap_err(), "c:1");
}

#[tokio::test]
async fn a_member_tells_its_leader_its_indexes_and_its_counters() {
    let [a, b] = hosts();
    let a = a.start_steady().await;
    let b = b.builder::<Notes>().join("a:1").learner().start().await.unwrap().within(LONG);
    let index = a.apply("one".into()).await.unwrap().index;
    assert!(b.wait_applied(index).await.unwrap() >= index);
    assert_eq!(b.wait_for_leader().await, Ok(a.id()));
    until("the leader's address", || b.status().leader_address() == Some("a:1")).await;
    let status = b.status();
    assert!(a.status().is_leader() && !status.is_leader());
    assert!(status.last_index >= index && status.applied_index >= index, "{status}");
    assert!(b.stats().bytes_received > 0);
}

#[tokio::test]
async fn the_leadership_is_a_stream_that_ends_with_its_member() {
    let hosts = hosts::<3>();
    let rafts = three::<Notes>(&hosts).await;
    let mut stream = rafts[0].leadership();
    for to in [1, 0, 2, 0] {
        rafts[1].hand_over_to(rafts[to].id()).await.unwrap();
    }
    hosts[0].network.isolate("a:1");
    until("that it steps down", || rafts[0].status().leader.is_none()).await;
    assert!(matches!(rafts[0].within(SHORT).wait_for_leader().await, Err(Failure::OutOfTime(_))));

    rafts[0].shutdown().await.unwrap();
    let mut seen = Vec::new();
    while let Some(leadership) = stream.next().await {
        seen.push(leadership);
    }

    assert!(seen.is_sorted_by_key(|leadership| leadership.term), "{seen:?}");
    assert!(seen.iter().filter(|leadership| leadership.is_leader).count() >= 2, "{seen:?}");
    assert_eq!(seen.last().unwrap().leader, None);
}

#[tokio::test]
async fn observers_filter_and_count_and_never_hold_the_member_up() {
    let [a, b] = hosts();
    let raft = a.start::<Notes>(&[]).await;
    let is_command = |event: &Event| {
        matches!(event, Event::Engine(Observation::Applied { command: Some(_), .. }))
    };
    let (mut dropping, mut ending) =
        (raft.observe(is_command, 2, Overflow::Drop), raft.observe(is_command, 2, Overflow::End));
    let mut changes = raft.observe(
        |event| matches!(event, Event::Members(_) | Event::Ended(_)),
        16,
        Overflow::End,
    );
    let mut broken = raft.observe(|_| panic!("a filter with a bug"), 1, Overflow::Drop);
    for _ in 0..5 {
        write(&raft, "x").await;
    }
    assert_eq!(
        [&dropping, &ending].map(|observer| (observer.observed(), observer.dropped())),
        [(2, 3); 2]
    );
    let sequence = |event| match event {
        Some(Event::Engine(Observation::Applied { command: Some((_, sequence)), .. })) => sequence,
        other => panic!("found {other:?}"),
    };
    assert_eq!(
        [dropping.next().await, dropping.next().await, ending.next().await, ending.next().await]
            .map(sequence),
        [4, 5, 1, 2]
    );
    assert_eq!(
        [ending.next().await, ending.next().await, broken.next().await],
        [Some(Event::Overflowed), None, None]
    );

    let _second = b.start::<Notes>(&["a:1"]).await;
    assert!(matches!(changes.next().await, Some(Event::Members(members)) if members.len() == 2));
    drop(raft);
    while changes.next().await.unwrap() != Event::Ended(Failure::Stopped) {}
    assert_eq!(changes.next().await, None);
}

#[tokio::test]
async fn metrics_reach_a_recorder() {
    let recorder = metrics_exporter_prometheus::PrometheusBuilder::new().build_recorder();
    let (metrics, _for_this_thread) =
        (recorder.handle(), metrics::set_default_local_recorder(&recorder));
    let [host] = hosts();
    let raft = host.start::<Notes>(&[]).await;
    write(&raft, "one").await;
    let line = |name: &str| format!("{name}{{node=\"{}\"}} 1\n", raft.id());
    until("that it shows the leader", || metrics.render().contains(&line("squall_is_leader")))
        .await;
    assert_says(metrics.render(), &line("squall_apply_seconds_count"));
}
