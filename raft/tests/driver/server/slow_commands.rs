//! A server continues while a command takes its time.

use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use squall_raft::applier::StateMachine;
use squall_raft::applier::erased::AnyMachine;
use squall_raft::core::Core;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::server::Server;
use squall_raft::server::codec::{self, Incoming};
use squall_raft::server::native::Native;
use squall_raft::types::LogIndex;

use crate::kit::{
    HOUR, Setup, client_env, committed, connect, folder, in_time, no_task_is_left, register, until,
};
use crate::server::piped;
use crate::server::raw::{Raw, hello, hello_bytes, request_bytes};

/// The number of applied commands. The command `wait` tells the test that it has begun, and waits
/// for it.
#[derive(Clone)]
struct Slow {
    applied: u64,
    begun: SyncSender<()>,
    may_end: Arc<Mutex<Receiver<()>>>,
    _database: Option<Database>,
}

/// A handle to a database, which takes its time to close.
#[derive(Clone)]
struct Database {
    _open: Arc<()>,
}

impl Drop for Database {
    fn drop(&mut self) {
        #[expect(clippy::disallowed_methods, reason = "a real thread must be slow here")]
        std::thread::sleep(Duration::from_millis(200));
    }
}

impl StateMachine for Slow {
    fn apply(&mut self, command: &[u8]) -> Bytes {
        if command == b"wait" {
            self.begun.send(()).expect("the test is there");
            self.may_end.lock().expect("no panic").recv().expect("the test is there");
        }
        self.applied += 1;
        self.applied.to_string().into()
    }

    fn query(&self, query: &[u8]) -> Bytes {
        if query == b"long" {
            #[expect(clippy::disallowed_methods, reason = "a real thread must be slow here")]
            std::thread::sleep(Duration::from_millis(20));
        }
        self.applied.to_string().into()
    }

    fn digest(&self) -> u64 {
        self.applied
    }
}

/// A state machine, and the test's ends of the channels: the command has begun, and it may end.
fn slow(database: Option<Database>) -> (AnyMachine, Receiver<()>, SyncSender<()>) {
    let (begun, has_begun) = sync_channel(1);
    let (end, may_end) = sync_channel(1);
    (
        AnyMachine::new(Slow {
            applied: 0,
            begun,
            may_end: Arc::new(Mutex::new(may_end)),
            _database: database,
        }),
        has_begun,
        end,
    )
}

async fn start(
    folder: &Path,
    database: Option<Database>,
) -> (Server<AnyMachine, Native>, Receiver<()>, SyncSender<()>) {
    let (machine, has_begun, end) = slow(database);
    (Setup { machine, ..Setup::single() }.start(&folder.join("node")).await, has_begun, end)
}

async fn begins(has_begun: Receiver<()>) {
    let begun = tokio::task::spawn_blocking(move || has_begun.recv());
    in_time("the command", begun).await.expect("no panic").expect("it began");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_server_goes_on_while_a_command_takes_its_time() {
    let folder = folder("slow-commands");
    let (server, has_begun, end) = start(&folder, None).await;
    let server = Arc::new(server);
    let client = Arc::new(connect(&client_env(&folder), 1, server.address()));
    let session = register(&client).await;

    let call = |request| {
        let client = Arc::clone(&client);
        tokio::spawn(async move { client.call(request).await })
    };
    let command =
        |sequence, command| Request::Command { session, sequence, first_outstanding: 1, command };
    let slow = call(command(1, Bytes::from_static(b"wait")));
    begins(has_begun).await;

    // The node answers what needs no state machine. Everything else waits.
    assert_eq!(
        in_time("an answer", client.call(Request::Campaign)).await,
        Ok(Reply::Refused(Refused::MayNotCampaign))
    );
    let next = call(command(2, Bytes::new()));
    let query = call(Request::Query { query: Bytes::new() });
    let from_within = {
        let server = Arc::clone(&server);
        tokio::spawn(async move { server.call(Request::Query { query: Bytes::new() }).await })
    };
    let committed = || server.look(|node| node.core().map(Core::commit_index));
    until("that the next command is committed", || committed() == Some(LogIndex(4))).await;
    assert!(
        !slow.is_finished()
            && !next.is_finished()
            && !query.is_finished()
            && !from_within.is_finished()
    );

    end.send(()).expect("the command waits");
    for (sequence, answer) in [(1, slow), (2, next)] {
        let reply = in_time("an answer", answer).await.expect("no panic");
        assert!(
            matches!(&reply, Ok(Reply::Applied { output, .. }) if output == &sequence.to_string()),
            "{reply:?}"
        );
    }
    let reply = in_time("an answer", query).await.expect("no panic");
    assert!(matches!(reply, Ok(Reply::Answered { .. })), "{reply:?}");
    assert!(matches!(
        in_time("an answer", from_within).await.expect("no panic"),
        Reply::Answered { .. }
    ));
    assert_eq!(
        server.inspect(|node| node.applier().map(|applier| applier.machine().query(b""))),
        Some("2".into())
    );
    drop(client);
    let server = Arc::into_inner(server).expect("nobody else has it");
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);

    // A restarted server applies the command again, and no client waits for it. The shutdown does.
    let open = Arc::new(());
    let (server, has_begun, end) =
        start(&folder, Some(Database { _open: Arc::clone(&open) })).await;
    begins(has_begun).await;
    let shutdown = tokio::spawn(server.shutdown());
    tokio::time::sleep(Duration::from_millis(200)).await;
    assert!(!shutdown.is_finished());
    end.send(()).expect("the command waits");
    assert_eq!(in_time("a shutdown", shutdown).await.expect("no panic").tasks_left, 0);
    assert_eq!(
        Arc::strong_count(&open),
        1,
        "found the database open after the shutdown, so the next start would fail"
    );
    no_task_is_left().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_inspection_waits_for_the_present_command_only() {
    let (server, has_begun, end) = start(&folder("inspected"), None).await;
    let committed = || server.look(|node| node.core().map(Core::commit_index));
    until("a leader", || committed() > Some(LogIndex(0))).await;
    let Reply::Registered { session } = server.call(Request::Register).await else {
        panic!("found no session, expected one")
    };
    let server = Arc::new(server);
    let send = |sequence| {
        let (server, command) = (Arc::clone(&server), Bytes::from_static(b"wait"));
        tokio::spawn(async move {
            server.call(Request::Command { session, sequence, first_outstanding: 1, command }).await
        })
    };
    let commands = [1, 2].map(send);
    until("two commands", || {
        server.look(|node| node.core().map(Core::commit_index)) == Some(LogIndex(4))
    })
    .await;
    until("the first one", || has_begun.try_recv().is_ok()).await;

    let (inspected, (tell, has_come)) = (Arc::clone(&server), sync_channel(1));
    let inspection = tokio::task::spawn_blocking(move || {
        tell.send(()).expect("the test is there");
        inspected.inspect(|node| node.applier().map(|applier| applier.machine().query(b"")))
    });
    begins(has_come).await;
    tokio::time::sleep(Duration::from_millis(500)).await;
    end.send(()).expect("the command waits");
    assert_eq!(in_time("an inspection", inspection).await.expect("no panic"), Some("1".into()));

    end.send(()).expect("the command waits");
    for command in commands {
        assert!(matches!(
            in_time("an answer", command).await.expect("no panic"),
            Reply::Applied { .. }
        ));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_that_reads_nothing_does_not_keep_the_state_machine() {
    let mut setup = Setup::single();
    (setup.limits.write_ns, setup.limits.handshake_ns) = (HOUR, HOUR);
    let (machine, has_begun, end) = slow(None);
    let (server, outside) =
        piped::start(&Setup { machine, ..setup }, &folder("deaf-in-line"), 1).await;
    until("a leader", || committed(&server) > 0).await;
    let Reply::Registered { session } = server.call(Request::Register).await else {
        panic!("found no session, expected one")
    };
    let command = |sequence, command| {
        server.call(Request::Command { session, sequence, first_outstanding: 1, command })
    };

    // The client's query waits for the slow command, and the answer to its ping waits for the
    // client.
    let mut deaf = Raw::on(outside.dial());
    let gets_in_line = async {
        begins(has_begun).await;
        deaf.say(&hello_bytes(&hello(None))).await;
        assert!(matches!(deaf.hear().await, Some(Incoming::Hello(_))));
        let mut bytes =
            BytesMut::from(&request_bytes(1, &Request::LocalQuery { query: Bytes::new() })[..]);
        codec::encode_ping(&mut bytes);
        deaf.say(&bytes).await;
        until("the handshake and an answer to the ping", || server.stats().frames_sent == 2).await;
        end.send(()).expect("the command waits");
    };
    tokio::join!(command(1, Bytes::from_static(b"wait")), gets_in_line);

    assert!(matches!(
        in_time("the next command", command(2, Bytes::new())).await,
        Reply::Applied { .. }
    ));
    assert!(matches!(deaf.hear().await, Some(Incoming::Ping)));
    assert!(matches!(
        deaf.hear().await,
        Some(Incoming::Reply { id: 1, reply: Reply::Answered { .. } })
    ));
}

/// The ping stands after a request that finds no place, so the server does not read it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_whose_requests_take_all_places_hears_that_the_server_is_alive() {
    let mut setup = Setup::single();
    (setup.limits.session_requests_max, setup.limits.write_ns, setup.limits.handshake_ns) =
        (2, HOUR, HOUR);
    let (machine, has_begun, end) = slow(None);
    let (server, outside) =
        piped::start(&Setup { machine, ..setup }, &folder("no-place"), 1 << 16).await;
    until("a leader", || committed(&server) > 0).await;
    let Reply::Registered { session } = server.call(Request::Register).await else {
        panic!("found no session, expected one")
    };

    let mut client = Raw::on(outside.dial());
    client.say(&hello_bytes(&hello(None))).await;
    assert!(matches!(client.hear().await, Some(Incoming::Hello(_))));
    let command = Request::Command {
        session,
        sequence: 1,
        first_outstanding: 1,
        command: Bytes::from_static(b"wait"),
    };
    client.say(&request_bytes(0, &command)).await;
    begins(has_begun).await;
    let mut bytes = BytesMut::from_iter(
        (1..=4).flat_map(|id| request_bytes(id, &Request::LocalQuery { query: Bytes::new() })),
    );
    codec::encode_ping(&mut bytes);
    client.say(&bytes).await;
    for _ in 0..3 {
        assert_eq!(client.hear().await, Some(Incoming::Ping));
    }

    end.send(()).expect("the command waits");
    let mut answered = 0;
    while answered < 5 {
        answered += u32::from(client.hear().await.expect("an open connection") != Incoming::Ping);
    }
}

/// The second query follows a pause.
#[tokio::test(flavor = "multi_thread")]
async fn a_caller_within_the_process_needs_no_timers() {
    let (server, ..) = start(&folder("caller-without-timers"), None).await;
    until("that the node runs", || server.look(|node| node.core().is_some())).await;
    let caller = tokio::task::spawn_blocking(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        [(); 2]
            .map(|()| runtime.block_on(server.call(Request::LocalQuery { query: "long".into() })))
    });
    let replies = in_time("two answers", caller).await.expect("no panic");
    assert!(replies.iter().all(|reply| matches!(reply, Reply::Answered { .. })), "{replies:?}");
}
