//! Replicators on disks that lose power, with a network in memory; and their mistakes on real
//! ports.

use squall_raft::server::network::MemNetwork;
use squall_services::commit_log::{Log, LogOptions, Replicator, ReplicatorError};
use squall_sim::Volume;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::folder;
use crate::{soon, until};

async fn start(network: &MemNetwork, name: &str, volume: &Volume) -> Replicator {
    let address = format!("{name}:1");
    Replicator::builder("", name)
        .disk(volume.clone())
        .network(network.at(&address))
        .listen(address)
        .start()
        .await
        .unwrap()
}

/// All records of a server, once it has at least this many.
async fn records(server: &Replicator, count: usize) -> Vec<String> {
    let (lowest, mut records) = (server.range().await.unwrap().start, Vec::new());
    while records.len() < count {
        records.extend(soon(server.next_batch(lowest + records.len() as u64)).await.unwrap());
    }
    records.iter().map(|record| record.payload.escape_ascii().to_string()).collect()
}

async fn until_trouble(server: &Replicator, text: &str) {
    until(async || {
        server.sources().await.unwrap()[0]
            .trouble
            .as_ref()
            .is_some_and(|trouble| trouble.contains(text))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn servers_that_follow_each_other_copy_each_record_once_through_power_losses() {
    let (network, names, mut servers) = (MemNetwork::new(), ["a", "b", "c"], Vec::new());
    let mut volumes = names.map(|_| Volume::new());
    for (name, volume) in names.iter().zip(&volumes) {
        let server = start(&network, name, volume).await;
        for other in names.iter().filter(|other| *other != name) {
            server.join(other, &format!("{other}:1")).await.unwrap();
        }
        servers.push(server);
    }

    for turn in 0..60 {
        for (name, server) in names.iter().zip(&servers) {
            server.append(format!("{name}{turn}")).await.unwrap();
        }
        if turn % 5 == 0 {
            let at = turn % 3;
            records(&servers[at], 3 * turn).await;
            volumes[at] = volumes[at].after_power_loss(turn as u64);
            servers[at].close().await.unwrap();
            servers[at] = start(&network, names[at], &volumes[at]).await;
        }
    }

    for server in &servers {
        until(async || server.sources().await.unwrap().iter().all(|source| source.offset >= 180))
            .await;
        let all = records(server, 180).await;
        for name in names {
            assert!(
                all.iter()
                    .filter(|it| it.starts_with(name))
                    .cloned()
                    .eq((0..60).map(|turn| format!("{name}{turn}"))),
                "{all:?}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_source_from_a_backup_hides_no_record_and_gets_its_lost_ones_back() {
    let (network, volume) = (MemNetwork::new(), Volume::new());
    Log::open_on(volume.clone(), LogOptions::new()).unwrap().append("plain").unwrap();
    let (a, b) = (start(&network, "a", &volume).await, start(&network, "b", &Volume::new()).await);
    let backup = volume.after_kill();
    b.join("a", "a:1").await.unwrap();
    a.append("lost").await.unwrap();
    assert_eq!(records(&b, 2).await, ["plain", "lost"]);

    a.close().await.unwrap();
    network.disconnect("a:1", "b:1");
    let a = start(&network, "a", &backup).await;
    assert_eq!(a.append_batch(&["new", "newer"]).await, Ok(1..3));
    network.connect_all();
    a.join("b", "b:1").await.unwrap();
    assert_eq!(records(&b, 4).await, ["plain", "lost", "new", "newer"]);
    assert_eq!(records(&a, 4).await, ["plain", "new", "newer", "lost"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn truncated_records_are_counted_as_missed_and_never_copied_again() {
    let (network, volume) = (MemNetwork::new(), Volume::new());
    let (a, b) = (start(&network, "a", &Volume::new()).await, start(&network, "b", &volume).await);
    a.append_batch(&["0", "1", "2"]).await.unwrap();
    a.truncate(1).await.unwrap();
    b.join("a", "a:1").await.unwrap();
    assert_eq!(records(&b, 2).await, ["1", "2"]);
    assert_eq!(b.sources().await.unwrap()[0].missed, 1);
    b.truncate(2).await.unwrap();
    let volume = volume.after_power_loss(1);
    b.close().await.unwrap();

    let b = start(&network, "b", &volume).await;
    assert_eq!((b.leave("a").await, b.leave("a").await), (Ok(true), Ok(false)));
    a.append("3").await.unwrap();
    b.append("own").await.unwrap();
    b.join("a", "a:1").await.unwrap();
    assert_eq!(records(&b, 2).await, ["own", "3"]);

    volume.set_capacity(Some(0));
    a.append("4").await.unwrap();
    until_trouble(&b, "cannot be").await;
    volume.set_capacity(None);
    assert_eq!(records(&b, 3).await, ["own", "3", "4"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_mistake_is_named() {
    let path = folder("replicator");
    let start = async |folder, name, address| {
        Replicator::builder(path.join(folder), name).listen(address).start().await
    };
    assert!(
        start("a", "a", "0.0.0.0:0").await.unwrap_err().to_string().contains("trust_the_network")
    );
    let (a, b) = (
        start("a", "a", "127.0.0.1:0").await.unwrap(),
        start("b", "b", "127.0.0.1:0").await.unwrap(),
    );
    let address = a.address().unwrap();
    a.append("one").await.unwrap();
    for (name, address) in [("b", address), ("", address), ("a", "127.0.0.1"), ("a", "a/b:1")] {
        assert!(
            matches!(b.join(name, address).await, Err(ReplicatorError::Settings(_))),
            "{name} {address}"
        );
    }
    b.join("c", address).await.unwrap();
    until_trouble(&b, r#"found the server "a", expected "c""#).await;
    assert_eq!(b.range().await, Ok(0..0));

    for bytes in [
        b"GET / HTTP/1.1\r\n",
        b"SQUALREP\x01\0\0\0\xff\xff\xff\xff",
        b"SQUALREP\x01\0\0\0\0\0\0\0",
    ] {
        let mut stranger = tokio::net::TcpStream::connect(address).await.unwrap();
        stranger.write_all(bytes).await.unwrap();
        assert_eq!(soon(stranger.read(&mut [0])).await.unwrap(), 0);
    }
    b.join("a", address).await.unwrap();
    assert_eq!(records(&b, 1).await, ["one"]);

    assert_eq!(
        tokio::join!(a.next_batch(1), a.close(), a.close()),
        (Err(ReplicatorError::Closed), Ok(()), Ok(()))
    );
    assert!(
        start("a", "b", "127.0.0.1:0")
            .await
            .unwrap_err()
            .to_string()
            .contains(r#"found the log of the server "a""#)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_log_at_a_source_counts_the_records_that_it_has_removed() {
    let network = MemNetwork::new();
    let (source, copy) =
        (start(&network, "a", &Volume::new()).await, start(&network, "b", &Volume::new()).await);
    source.append_batch(&["old"; 5]).await.unwrap();
    copy.join("a", "a:1").await.unwrap();
    records(&copy, 5).await;
    network.disconnect("a:1", "b:1");
    source.close().await.unwrap();
    let source = start(&network, "a", &Volume::new()).await;
    source.append_batch(&["new"; 8]).await.unwrap();
    source.truncate(5).await.unwrap();
    network.connect_all();
    records(&copy, 8).await;
    assert_eq!(copy.sources().await.unwrap()[0].missed, 5);
}
