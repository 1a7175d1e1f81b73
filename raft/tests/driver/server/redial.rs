//! The pauses between dials of a dead peer grow, no backlog builds up for it, and it is found again
//! when it returns.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use squall_raft::server::env::Env as _;
use squall_raft::server::files::Folder;
use squall_raft::server::native::Native;
use squall_raft::server::network::{Accept, Connection, Network, Operation, Standard, Tcp};
use squall_raft::types::{LocalTime, LogIndex, NodeId};

use crate::kit::{HOUR, MS, Setup, addresses, folder, in_time, no_task_is_left, until};

/// Records each dial, and lets dials fail until `open` is set.
struct Watched {
    tcp: Tcp,
    clock: Native,
    dials: Arc<Mutex<Vec<LocalTime>>>,
    open: Arc<AtomicBool>,
}

impl Network for Watched {
    fn listen<'a>(&'a self, address: &'a str) -> Operation<'a, Box<dyn Accept>> {
        self.tcp.listen(address)
    }

    fn dial<'a>(&'a self, address: &'a str) -> Operation<'a, Connection> {
        self.dials.lock().unwrap().push(self.clock.now());
        if self.open.load(Ordering::SeqCst) {
            return self.tcp.dial(address);
        }
        Box::pin(async { Err(io::ErrorKind::ConnectionRefused.into()) })
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_dead_peer_costs_little_and_is_found_when_it_is_back() {
    const MIN: u64 = 5 * MS;
    const MAX: u64 = 80 * MS;
    let folder = folder("redial");
    let [here, there] = addresses();
    let mut setup = Setup::with_learner(&there);
    setup.limits.redial_min_ns = MIN;
    setup.limits.redial_max_ns = MAX;
    setup.limits.handshake_ns = HOUR;
    setup.limits.control_messages_max = 4;
    setup.limits.bulk_messages_max = 4;
    let Folder { boot, files } = Folder::open(&folder.join("node")).unwrap();
    let network = Watched {
        tcp: Tcp::default(),
        clock: Native::without_disk(),
        dials: Arc::default(),
        open: Arc::default(),
    };
    let (dials, open) = (Arc::clone(&network.dials), Arc::clone(&network.open));
    let server = setup.start_in(Standard::new(Native::new(files), network), boot).await;

    until("twelve dials", || dials.lock().unwrap().len() >= 12).await;
    let at = dials.lock().unwrap().clone();
    for (ordinal, pair) in (0_u32..).zip(at.windows(2)) {
        let pause = pair[1].0 - pair[0].0;
        let least = (MIN << ordinal.min(10)).min(MAX / 2);
        // The tolerance is larger than the rounding error of the delay's 32-bit floats.
        assert!(
            pause + MS / 10 >= least,
            "found a pause of {pause} ns before dial {}, expected {least}",
            ordinal + 2
        );
    }
    until("that messages are dropped", || server.stats().dropped_open >= 5).await;
    let stats = server.stats();
    assert!(stats.backlog_messages_max <= 8, "{stats:?}");
    assert_eq!((stats.connections, stats.reconnects), (0, 0));
    assert!(stats.dial_failures >= 12);

    // The learner cannot dial node 1, so node 1 must find it.
    let [nobody] = addresses();
    let mut learner = Setup::learner(&[here, there]);
    learner.peers.insert(NodeId(1), nobody);
    let learner = learner.start(&folder.join("learner")).await;
    open.store(true, Ordering::SeqCst);
    let before = dials.lock().unwrap().len();
    until("a connection", || server.stats().connections == 1).await;
    // One dial after the pause, and perhaps one that had started before `open` was set.
    let after = dials.lock().unwrap().len();
    assert!(after <= before + 2, "{} dials", after - before);
    let applied = || learner.inspect(|node| node.applier().map(|applier| applier.applied()));
    until("that it catches up", || applied() >= Some(LogIndex(1))).await;
    assert!(server.stats().backlog_messages_max <= 8);
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
    assert_eq!(in_time("a shutdown", learner.shutdown()).await.tasks_left, 0);
    no_task_is_left().await;
}
