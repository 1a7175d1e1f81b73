//! Processes that have a low limit of open files and use all of them.
//!
//! The limit applies to a whole process, so each test runs itself again in a child process.

use std::fs::File;
use std::path::Path;
use std::process::Command;

use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use squall_raft::applier::erased::AnyMachine;
use squall_raft::server::Server;
use squall_raft::server::codec::Incoming;
use squall_raft::server::env::Env as _;
use squall_raft::server::files::Folder;
use squall_raft::server::native::Native;

use crate::kit::{
    HOUR, Log, Setup, addresses, client_env, connect, folder, in_time, leads, register, test_name,
    until, write,
};
use crate::server::raw::{Raw, hello, hello_bytes};

/// Set in the child process.
const CHILD: &str = "SQUALL_FEW_FILES";

const OPEN_MAX: usize = 160;

fn with_few_files(story: impl Future<Output = ()>) {
    if std::env::var_os(CHILD).is_some() {
        setrlimit(
            Resource::Nofile,
            Rlimit { current: Some(OPEN_MAX as u64), ..getrlimit(Resource::Nofile) },
        )
        .expect("a lower limit");
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        return runtime.block_on(story);
    }

    let program = std::env::current_exe().expect("this program");
    let output = Command::new(program)
        .args(["--exact", &test_name(), "--nocapture"])
        .env(CHILD, "1")
        .output()
        .expect("a second process");
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success() && said.contains("1 passed"),
        "{said}\n{}",
        String::from_utf8_lossy(&output.stderr)
    );
}

/// Opens files until the limit is reached.
fn use_up() -> Vec<File> {
    let mut open = Vec::new();
    loop {
        match File::open("/dev/null") {
            Ok(file) => open.push(file),
            Err(error) => {
                assert_eq!(error.raw_os_error(), Some(Errno::MFILE.raw_os_error()));
                return open;
            }
        }
    }
}

fn small_segments(mut setup: Setup) -> Setup {
    setup.raft.log.segment_bytes = 64 << 10;
    setup.limits.session_idle_ns = HOUR;
    setup
}

async fn write_segments(server: &Server<AnyMachine, Native>, folder: &Path) {
    let client = connect(&client_env(folder), 1, server.address());
    let session = register(&client).await;
    let used_up = use_up();
    for sequence in 1..=20 {
        write(&client, session, sequence, "key", &[7; 30_000]).await;
    }
    assert_eq!(server.halted(), None);
    drop(used_up);
}

#[test]
fn clients_are_refused_where_the_rest_is_kept_for_files_and_peers() {
    with_few_files(async {
        let folder = folder("few-clients");
        let [nobody] = addresses::<1>();
        let server = small_segments(Setup::with_learner(&nobody)).start(&folder.join("node")).await;
        leads(&server, 1).await;
        let mut idle = Vec::new();
        for client in 1.. {
            let raw = Raw::greet(server.address(), None).await;
            let refused = || server.stats().strangers_refused;
            until("that it has a place or is refused", || {
                server.stats().sessions + refused() == client
            })
            .await;
            if refused() > 0 {
                break;
            }
            idle.push(raw);
        }
        assert!((20..OPEN_MAX / 2).contains(&idle.len()), "{} clients", idle.len());
        // A peer can still connect.
        let mut peer = Raw::connect(server.address()).await;
        peer.say(&hello_bytes(&hello(Some(2)))).await;
        assert!(matches!(peer.hear().await, Some(Incoming::Hello(_))));
        assert!(matches!(peer.hear().await, Some(Incoming::Message(_))));
        // A client can connect too, once others have left.
        idle.truncate(10);
        write_segments(&server, &folder).await;
        assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
    });
}

/// The log creates segment after segment with the descriptors that it already holds.
#[test]
fn a_log_goes_on_while_the_program_around_it_has_all_files() {
    with_few_files(async {
        let folder = folder("few-files");
        let server = small_segments(Setup::single()).start(&folder.join("node")).await;
        write_segments(&server, &folder).await;
        let segments = std::fs::read_dir(folder.join("node/log")).expect("a log").count();
        assert!(segments > 5, "{segments} segments");
        assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
    });
}

/// A boot has no open file yet that it could close to make room.
#[test]
fn a_boot_waits_until_it_can_open_a_file() {
    with_few_files(async {
        let folder = folder("few-boot");
        let Folder { boot, files } =
            Folder::open(&folder.join("node")).expect("a folder that nobody uses");
        let server = Server::start(Native::new(files), Setup::single().config(boot), ())
            .await
            .expect("a start");
        let used_up = use_up();
        for _ in 0..20 {
            tokio::time::sleep(std::time::Duration::from_millis(5)).await;
            assert_eq!((server.halted(), crate::kit::leader(&server)), (None, None));
        }
        let refused =
            Folder::open(&folder.join("other")).expect_err("no file can be opened").to_string();
        assert!(refused.contains("Too many open files"), "{refused}");
        drop(used_up);
        leads(&server, 1).await;
        assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
    });
}

#[test]
fn operators_are_warned_if_all_servers_together_keep_more_than_half() {
    with_few_files(async {
        let log = Log::listen();
        let warnings = || log.count(&["may open few files"]);
        let [first, second, third] = std::array::from_fn(|_| Native::without_disk());
        first.keep_descriptors(OPEN_MAX / 2);
        assert_eq!(warnings(), 0);
        second.keep_descriptors(1);
        assert_eq!(warnings(), 1);
        first.release();
        third.keep_descriptors(OPEN_MAX / 2 - 1);
        assert_eq!(warnings(), 1, "a server that has ended keeps nothing");
    });
}
