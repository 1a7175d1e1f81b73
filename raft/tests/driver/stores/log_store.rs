//! One server on a log store: its cache, stores that fail, and stores and folders that do not
//! belong together.

use std::io;
use std::ops::Range;
use std::sync::mpsc;

use bytes::Bytes;
use squall_raft::node::request::{Reply, Request};
use squall_raft::server::stores::{LogBatch, LogStore, MemDisk, MemLog};
use squall_raft::store::StoreError;
use squall_raft::{ClusterId, Configuration, Folder, Native, NodeId};

use crate::kit::{until, unused_path};
use crate::stores::member::{Member, halt_of, has, snapshot, write};
use crate::stores::watched::Garble;

async fn used() -> Member {
    let member = Member::single().with_log();
    member.fill(0..5).await;
    member
}

/// Checks that the member starts, and has all that [`used`] wrote.
async fn is_intact(member: &Member) {
    let server = member.start().await;
    has(&server, 0..5).await;
    server.shutdown().await;
}

#[tokio::test]
async fn recent_entries_come_from_the_cache_and_older_ones_from_the_store() {
    let mut member = used().await;
    assert_eq!(member.log().count("read"), 0);
    is_intact(&member).await;
    assert_eq!(member.log().count("read"), 1, "only the start reads");
    member.raft.limits.log_cache_bytes_max = 0;
    is_intact(&member).await;
    assert!(member.log().count("read") > 2, "entries are read again to be applied");
}

#[tokio::test]
async fn term_and_vote_outlive_a_restart() {
    let [mut member, _absent] = Member::voters().map(Member::with_log);
    member.raft.elections.pre_vote = false;
    let server = member.start().await;
    until("the first state and two campaigns", || member.log().notes().batches.len() >= 3).await;
    server.shutdown().await;
    // The node gets no chance to campaign again.
    member.raft.timing.election_timeout_min_ns = 3_000_000_000_000;
    member.raft.timing.election_timeout_max_ns = 3_600_000_000_000;
    member.raft.timing.disk_stall_ns = 3_600_000_000_000;
    let server = member.start().await;
    until("a start", || server.look(|node| node.core().is_some())).await;
    let state = server.look(|node| node.core().unwrap().hard_state());
    assert!(state.term.0 >= 2 && state.vote == Some(NodeId(1)), "{state:?}");
}

#[tokio::test]
async fn a_write_that_fails_or_panics_halts_the_node_with_the_cause_and_is_not_acknowledged() {
    for (fails, panics, cause) in
        [("write", "", "no luck in write"), ("", "write", "it panicked: a bug in write")]
    {
        let member = Member::single().with_log();
        let server = member.start().await;
        write(&member.client(), 0..5).await;
        member.log().notes().fails = fails;
        member.log().notes().panics = panics;
        let reply = server.call(Request::Register).await;
        assert!(matches!(reply, Reply::Unknown | Reply::Refused(_)), "{reply:?}");
        let expected = format!("node 1 has halted: the log store failed: writing a batch: {cause}");
        assert_eq!(halt_of(server).await.to_string(), expected);
        member.log().notes().fails = "";
        member.log().notes().panics = "";
        is_intact(&member).await;
    }
}

#[tokio::test]
async fn a_store_that_cannot_be_read_is_not_taken_for_an_empty_one() {
    let member = used().await;
    for (fails, panics, cause) in [
        ("state", "", "reading the state: no luck in state"),
        ("read", "", "reading the log: no luck in read"),
        ("", "read", "reading the log: it panicked: a bug in read"),
    ] {
        member.log().notes().fails = fails;
        member.log().notes().panics = panics;
        let halted = member.refusal().await;
        assert_eq!((halted.reason, halted.store.as_deref()), ("the log store failed", Some(cause)));
    }
}

#[tokio::test]
async fn wrong_records_halt_the_node_with_their_index() {
    let member = used().await;
    let garbles: [(Garble, &str); 3] = [
        (|records| records.clear(), "found no record at index 1,"),
        (
            |records| drop(records.remove(2)),
            "found the record of index 4, expected that of index 3",
        ),
        (|records| records[3].truncate(500), "found a damaged record at index 4,"),
    ];
    for (garble, cause) in garbles {
        member.log().notes().garbles = Some(garble);
        let halted = member.refusal().await.to_string();
        assert!(halted.contains(&format!("the log store is damaged: {cause}")), "{halted}");
    }
}

#[tokio::test]
async fn a_store_of_another_cluster_or_node_is_refused() {
    let member = used().await;
    let mut other = member.clone();
    other.raft.cluster = ClusterId(8);
    let halted = other.refusal().await;
    assert!(
        halted.to_string().ends_with("the log store: found a log of cluster 7, expected cluster 8"),
        "{halted}"
    );

    let mut other = Member { disk: MemDisk::new(), ..member.clone() };
    other.raft.me.node = NodeId(2);
    other.raft.membership = Configuration::of_voters([NodeId(2)]).unwrap();
    other.peers = [(NodeId(2), "127.0.0.1:0".to_owned())].into();
    assert!(matches!(other.refusal().await.error, Some(StoreError::WrongNode { .. })));
    is_intact(&member).await;
}

#[tokio::test]
async fn a_lost_store_or_folder_is_refused() {
    let member = used().await;
    let halted = member.clone().with_log().refusal().await;
    assert!(
        halted.to_string().contains("the log is missing: found an empty log store"),
        "although it may initialize: {halted}"
    );

    let halted = Member { disk: MemDisk::new(), ..member.clone() }.refusal().await;
    assert_eq!(halted.reason, "the folder does not belong to the log store");

    let mut both = Member { disk: MemDisk::new(), ..member.clone() }.with_log();
    both.raft.initialize = false;
    assert!(matches!(both.refusal().await.error, Some(StoreError::NoLog { .. })));
    is_intact(&member).await;
}

#[tokio::test]
async fn a_folder_cannot_change_between_the_built_in_log_and_a_store() {
    let built_in = Member::single();
    built_in.fill(0..5).await;
    assert_eq!(
        built_in.clone().with_log().refusal().await.reason,
        "the folder was used with the built-in log"
    );
    is_intact(&built_in).await;

    let member = used().await;
    let halted = Member { log: None, ..member.clone() }.refusal().await;
    assert!(
        halted
            .to_string()
            .ends_with("this folder was used with a log store, so start the node with that store"),
        "{halted}"
    );
    is_intact(&member).await;
}

#[tokio::test]
async fn a_real_folder_keeps_the_snapshots_of_a_log_store() {
    let (member, path) = (Member::single().with_log(), unused_path("beside_a_log_store"));
    for keys in [0..5, 5..10] {
        let Folder { boot, files } = Folder::open(&path).unwrap();
        let server =
            member.start_in(Native::new(files).with_log_store(member.log().clone()), boot).await;
        write(&member.client(), keys.clone()).await;
        has(&server, 0..keys.end).await;
        snapshot(&server).await;
        write(&member.client(), 0..1).await;
        server.shutdown().await;
        assert!(member.log().notes().kept.start > u64::from(keys.end), "the log was purged");
    }
}

/// A store whose first write tells of itself, and then waits for an order.
struct Slow {
    log: MemLog,
    begun: Option<tokio::sync::oneshot::Sender<()>>,
    /// Its other end learns when the store is dropped.
    _open: mpsc::Sender<()>,
    order: mpsc::Receiver<()>,
}

impl LogStore for Slow {
    fn state(&mut self) -> io::Result<Option<Bytes>> {
        self.log.state()
    }

    fn read(&mut self, indexes: Range<u64>, bytes_max: u64) -> io::Result<Vec<Bytes>> {
        self.log.read(indexes, bytes_max)
    }

    fn write(&mut self, batch: &LogBatch) -> io::Result<()> {
        self.begun.take().map(|begun| begun.send(()));
        self.order.recv().map_err(io::Error::other)?;
        self.log.write(batch)
    }
}

#[tokio::test]
async fn the_next_start_waits_until_the_store_of_a_dropped_server_is_closed() {
    let (member, mut log) = (Member::single(), MemLog::new());
    let ((begun, writes), (open, closed), (orders, order)) =
        (tokio::sync::oneshot::channel(), mpsc::channel(), mpsc::channel());
    let env = member.env().with_log_store(Slow {
        log: log.clone(),
        begun: Some(begun),
        _open: open,
        order,
    });
    let server = member.start_in(env, member.disk.next_boot()).await;
    writes.await.unwrap();
    drop(server);
    assert_eq!(closed.try_recv(), Err(mpsc::TryRecvError::Empty), "the write goes on");
    orders.send(()).unwrap();
    let boot = member.disk.next_boot();
    assert_eq!(closed.try_recv(), Err(mpsc::TryRecvError::Disconnected));

    // The first start has ended between its first state and its marker.
    assert!(log.state().unwrap().is_some() && member.files().is_empty());
    let server = member.start_in(member.env().with_log_store(log), boot).await;
    write(&member.client(), 0..1).await;
    has(&server, 0..1).await;
}
