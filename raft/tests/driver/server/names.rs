//! Names with slow or failing lookups, and names with several addresses of which at most one
//! answers.
//!
//! The tests bring their own resolver. Not here: the system's resolver (`dial`).

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use squall_raft::server::client::{Client, Lost, Options};
use squall_raft::server::files::Folder;
use squall_raft::server::names::Names;
use squall_raft::server::native::Native;
use squall_raft::types::NodeId;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::Semaphore;

use crate::kit::{
    CLUSTER, MS, Setup, addresses, folder, get, in_time, no_task_is_left, read, until,
};

const NAME: &str = "member.test:7000";

/// An address that never answers, like one behind a firewall that drops every packet: its backlog
/// is full.
struct Silent {
    address: SocketAddr,
    _listener: TcpListener,
    _backlog: Vec<TcpStream>,
}

impl Silent {
    async fn begin() -> Self {
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.bind(at("127.0.0.1:0")).expect("a free port");
        let listener = socket.listen(1).expect("a listener");
        let address = listener.local_addr().expect("an address");
        let mut backlog = Vec::new();
        while let Ok(stream) =
            tokio::time::timeout(Duration::from_millis(300), TcpStream::connect(address)).await
        {
            backlog.push(stream.expect("a place in the backlog"));
        }
        Self { address, _listener: listener, _backlog: backlog }
    }
}

/// A resolver that answers only when the test permits it, and counts the lookups.
struct Resolver {
    names: Arc<Names>,
    permits: Arc<Semaphore>,
    asked: Arc<AtomicUsize>,
}

impl Resolver {
    fn new(addresses: Vec<SocketAddr>) -> Self {
        let (permits, asked) = (Arc::new(Semaphore::new(0)), Arc::new(AtomicUsize::new(0)));
        let (of_lookup, count) = (Arc::clone(&permits), Arc::clone(&asked));
        let names = Names::new(move |name| {
            assert_eq!(name, NAME);
            count.fetch_add(1, SeqCst);
            let (permits, addresses) = (Arc::clone(&of_lookup), addresses.clone());
            async move {
                permits
                    .acquire()
                    .await
                    .map_err(|_| io::Error::other("no name server answers"))?
                    .forget();
                Ok(addresses)
            }
        });
        Self { names, permits, asked }
    }

    fn client(&self, patience_ns: u64) -> Client<Native> {
        let env = Native::without_disk().with_names(Arc::clone(&self.names));
        Client::new(env, Options { patience_ns, ..Options::new(CLUSTER, NodeId(1), NAME) })
    }
}

fn at(address: &str) -> SocketAddr {
    address.parse().expect("an address")
}

/// Each address needs its own deadline. A shared one would expire at the first address.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_finds_the_one_address_that_answers() {
    let server = Setup::single().start(&folder("answers").join("node")).await;
    let (silent, mute) = (Silent::begin().await, TcpListener::bind("127.0.0.1:0").await.unwrap());
    let [nobody] = addresses();
    let mute_at = mute.local_addr().unwrap();
    let all = vec![
        silent.address,
        mute_at,
        silent.address,
        at(&nobody),
        silent.address,
        at(server.address()),
    ];

    let resolver = Resolver::new(all);
    resolver.permits.add_permits(1_000);
    let client = resolver.client(200 * MS);
    assert_eq!(read(&client, "key").await, None);

    drop(client);
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
    no_task_is_left().await;
}

/// With a dead name server, a lookup takes longer than a connection attempt may.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lookup_outlives_the_attempt_and_serves_the_next_ones() {
    let folder = folder("outlives");
    let server = Setup::single().start(&folder.join("node")).await;
    let address = server.address().to_owned();
    let resolver = Resolver::new(vec![at(&address)]);
    let client = resolver.client(5 * MS);
    for _ in 0..5 {
        assert_eq!(in_time("the end of an attempt", client.call(get("key"))).await, Err(Lost));
    }

    assert_eq!(resolver.asked.load(SeqCst), 1);
    // The one lookup ends now. Later lookups would not, and none is needed.
    resolver.permits.add_permits(1);
    drop(client);

    let client = resolver.client(500 * MS);
    assert_eq!(read(&client, "key").await, None);
    // After a lost connection, a failing lookup does no harm either.
    resolver.permits.close();
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);

    let setup = Setup { listen: address, ..Setup::single() };
    let server = setup.start(&folder.join("node")).await;
    assert_eq!(read(&client, "key").await, None);
    drop(client);
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
    no_task_is_left().await;
}

/// Each lookup holds a thread that disk operations may need.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_clients_of_one_name_have_one_lookup() {
    let resolver = Resolver::new(Vec::new());
    let clients: Vec<_> = (0..600).map(|_| resolver.client(5 * MS)).collect();
    for client in &clients {
        assert_eq!(in_time("the end of an attempt", client.call(get("key"))).await, Err(Lost));
    }
    assert_eq!(resolver.asked.load(SeqCst), 1);
    drop(clients);
    resolver.permits.close();
    no_task_is_left().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_finds_its_peer_behind_a_slow_name_and_a_silent_address() {
    let folder = folder("peer");
    let [nobody, there] = addresses();
    let silent = Silent::begin().await;
    let resolver = Resolver::new(vec![silent.address, silent.address, at(&there)]);
    let Folder { boot, files } = Folder::open(&folder.join("node")).unwrap();
    let env = Native::new(files).with_names(Arc::clone(&resolver.names));
    let server = Setup::with_learner(NAME).start_in(env, boot).await;
    until("two dials", || server.stats().dial_failures >= 2).await;
    assert_eq!(resolver.asked.load(SeqCst), 1);
    resolver.permits.add_permits(1_000);
    // The learner cannot reach node 1 itself, so node 1 must find it.
    let learner = Setup::learner(&[nobody, there]).start(&folder.join("learner")).await;
    until("a connection", || server.stats().connections == 1).await;
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
    assert_eq!(in_time("a shutdown", learner.shutdown()).await.tasks_left, 0);
    no_task_is_left().await;
}
