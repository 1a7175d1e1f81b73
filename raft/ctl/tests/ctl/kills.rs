//! Real processes are killed, and lose their folders, while clients write and read. The checker
//! judges the history.
//!
//! The test starts itself as the members, each time with the same settings.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use squall_checkers::model::kv::{Input, Kv, Output};
use squall_checkers::{History, Limits, Operation, Outcome, Verdict, check};
use squall_raft::{Applying, ClusterClient, Machine, Native, Raft};
use tokio::runtime::Runtime;

use crate::LONG;

/// The variables that turn the test into a member.
const SETTINGS: [&str; 3] = ["SQUALL_KILLS_FOLDER", "SQUALL_KILLS_ADDRESS", "SQUALL_KILLS_LIST"];

const CLIENTS: u64 = 4;
const KILLS: usize = 8;

/// The operations that must succeed between two kills.
const BETWEEN: u64 = 60;

#[derive(Default, Serialize, Deserialize)]
struct Texts(BTreeMap<String, String>);

impl Machine for Texts {
    /// A key, and the text to append; none for a read.
    type Command = (String, Option<String>);
    type Answer = Option<String>;

    fn apply(&mut self, (key, text): Self::Command, _: &Applying) -> Option<String> {
        self.0.entry(key).or_default().push_str(&text?);
        None
    }

    fn query(&self, (key, _): Self::Command) -> Option<Option<String>> {
        Some(self.0.get(&key).cloned())
    }
}

#[test]
fn no_acknowledged_write_is_lost_or_repeated() {
    match SETTINGS.map(std::env::var) {
        [Ok(folder), Ok(address), Ok(list)] => serve(&folder, &address, &list),
        _ => kill_members(),
    }
}

/// Serves until the test closes the standard input.
fn serve(folder: &str, address: &str, list: &str) {
    let builder = Raft::<Texts>::builder(folder)
        .listen(address)
        .join(list)
        .join_within(LONG)
        .snapshot_every(40);
    let builder = builder.tune(|config| {
        (config.snapshots.trailing_entries, config.log.segment_bytes) = (10, 64 << 10)
    });
    let runtime = Runtime::new().unwrap();
    let started = runtime.spawn(async move {
        let raft = builder
            .start()
            .await
            .inspect_err(|error| eprintln!("{error}"))
            .unwrap_or_else(|_| std::process::exit(1));
        println!("{}", raft.id());
        raft
    });
    let _ = std::io::stdin().read(&mut [0]);
    started.abort();
}

/// A process that is killed when this is dropped.
struct Member(Child);

impl Drop for Member {
    fn drop(&mut self) {
        let _ = (self.0.kill(), self.0.wait());
    }
}

impl Member {
    fn start(folder: &Path, address: &str, list: &str) -> Self {
        let mut command = Command::new(std::env::current_exe().unwrap());
        // With one test thread and without `--quiet`, the name of the test would begin the line of
        // the id.
        command.args([
            "kills::no_acknowledged_write_is_lost_or_repeated",
            "--exact",
            "--nocapture",
            "--quiet",
        ]);
        command
            .envs(SETTINGS.into_iter().zip([folder.to_str().unwrap(), address, list]))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        Self(command.spawn().unwrap())
    }

    /// Waits until it has started, and returns its id.
    fn id(&mut self) -> u64 {
        let mut lines = BufReader::new(self.0.stdout.as_mut().unwrap()).lines();
        lines.find_map(|line| line.unwrap().parse().ok()).expect("the member starts")
    }
}

#[derive(Default)]
struct Recorder {
    clock: AtomicU64,
    succeeded: AtomicU64,
    is_over: AtomicBool,
    operations: Mutex<Vec<Operation<Input, Output>>>,
}

async fn work(cluster: ClusterClient<Native>, client: u64, recorder: Arc<Recorder>) {
    while !recorder.is_over.load(SeqCst) {
        let invoked_at = recorder.clock.fetch_add(1, SeqCst);
        let (key, text) = (format!("k{}", invoked_at % 5), format!("{invoked_at},"));
        let (input, answer) = if invoked_at.is_multiple_of(3) {
            let answer = cluster.read::<Texts>((key.clone(), None)).await;
            (
                Input::Get { key: key.into() },
                answer.map(|text| Output::Value(text.map(Bytes::from))),
            )
        } else {
            let answer = cluster.apply::<Texts>((key.clone(), Some(text.clone()))).await;
            (Input::Append { key: key.into(), value: text.into() }, answer.map(|_| Output::Done))
        };

        recorder.succeeded.fetch_add(answer.is_ok().into(), SeqCst);
        let outcome = answer.map_or_else(
            |failure| if failure.is_unknown() { Outcome::Unknown } else { Outcome::Fail },
            Outcome::Ok,
        );
        let returned_at = recorder.clock.fetch_add(1, SeqCst);
        recorder.operations.lock().unwrap().push(Operation {
            id: invoked_at,
            client,
            input,
            outcome,
            invoked_at,
            returned_at,
        });
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Free addresses below the ports that the system gives out, so that no other test gets one while
/// its member is down.
fn addresses() -> [String; 3] {
    #[expect(
        clippy::disallowed_methods,
        reason = "two runs of the tests on one machine need different ports"
    )]
    let mut all =
        (30_000 + std::process::id() % 200 * 10..32_768).map(|port| format!("127.0.0.1:{port}"));
    [(); 3].map(|()| {
        all.find(|address| std::net::TcpListener::bind(address).is_ok()).expect("a free port")
    })
}

fn kill_members() {
    let place = Path::new(env!("CARGO_TARGET_TMPDIR")).join("kills");
    drop(std::fs::remove_dir_all(&place));
    let addresses = addresses();
    let (list, folder) = (addresses.join(","), |at: usize| place.join(at.to_string()));
    let start = |at: usize| Member::start(&folder(at), &addresses[at], &list);
    let mut members = [0, 1, 2].map(start);
    let mut ids = members.each_mut().map(Member::id);

    let (runtime, recorder) = (Runtime::new().unwrap(), Arc::new(Recorder::default()));
    let cluster = runtime
        .block_on(ClusterClient::connect(Native::without_disk(), &list))
        .unwrap()
        .within(LONG);
    // The first client gives up early, so that the history has failures and unknown outcomes.
    let patience = |client| if client == 0 { Duration::from_millis(100) } else { LONG };
    let clients = Vec::from_iter((0..CLIENTS).map(|client| {
        runtime.spawn(work(cluster.within(patience(client)), client, Arc::clone(&recorder)))
    }));
    let proceed = || {
        let goal = recorder.succeeded.load(SeqCst) + BETWEEN;
        let wait = async {
            while recorder.succeeded.load(SeqCst) < goal {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        runtime
            .block_on(async { tokio::time::timeout(LONG, wait).await })
            .expect("the cluster goes on");
    };
    for kill in 0..KILLS {
        proceed();
        let leader = runtime.block_on(cluster.verify_leader()).unwrap();
        let leader = ids.iter().position(|id| *id == leader.0).unwrap();
        // The leader, the leader with its folder, a follower with its folder, and all at once.
        let victims =
            [vec![leader], vec![leader], vec![(leader + 1) % 3], vec![0, 1, 2]][kill % 4].clone();
        victims.iter().for_each(|at| _ = (members[*at].0.kill(), members[*at].0.wait()));
        let loses_folder = matches!(kill % 4, 1 | 2);
        for at in victims.clone() {
            if loses_folder {
                std::fs::remove_dir_all(folder(at)).unwrap();
            }
            members[at] = start(at);
        }
        for at in victims {
            let id = members[at].id();
            assert_eq!(std::mem::replace(&mut ids[at], id) != id, loses_folder, "kill {kill}");
        }
    }
    proceed();
    recorder.is_over.store(true, SeqCst);
    clients.into_iter().for_each(|client| runtime.block_on(client).unwrap());
    assert_eq!(runtime.block_on(cluster.members()).unwrap().len(), 3);

    let mut operations = std::mem::take(&mut *recorder.operations.lock().unwrap());
    let judge = |operations: &[_]| {
        check(&Kv, &History::new(operations.to_vec()).unwrap(), Limits::default())
    };
    assert!(matches!(judge(&operations), Verdict::Ok(_)), "{:?}", judge(&operations));
    // The same history with a lost write must be refused.
    let last_read = operations
        .iter_mut()
        .rfind(|operation| matches!(operation.outcome, Outcome::Ok(Output::Value(Some(_)))))
        .unwrap();
    last_read.outcome = Outcome::Ok(Output::Value(None));
    assert!(matches!(judge(&operations), Verdict::Illegal(_)));
}
