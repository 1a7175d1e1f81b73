//! Problems that a member finds by itself, their end, and their metrics.

use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use squall_raft::server::env::Env;
use squall_raft::server::stores::{LogBatch, LogStore, MemLog};
use squall_raft::status::ProblemKind;
use squall_raft::{Applying, Machine, Raft};
use tokio::sync::Mutex;

use crate::handle::hosts::{LONG, Notes, hosts, write};
use crate::kit::until;

fn problem<M: Machine>(raft: &Raft<M>, kind: ProblemKind) -> String {
    raft.status()
        .problems
        .into_iter()
        .filter(|problem| problem.kind == kind)
        .map(|problem| problem.text)
        .collect()
}

/// Its `tend` panics until a command has repaired it.
#[derive(Default, Serialize, Deserialize)]
struct Timers(bool);

impl Machine for Timers {
    type Command = ();
    type Answer = ();

    fn apply(&mut self, (): (), _: &Applying) {
        self.0 = true;
    }

    async fn tend<E: Env>(raft: Raft<Self, E>) {
        assert!(raft.read(|timers| timers.0).await == Ok(true), "a planned panic");
        std::future::pending().await
    }
}

#[tokio::test]
async fn a_panic_in_tend_is_named_until_a_later_run_lasts() {
    let [host] = hosts();
    let raft = host.start::<Timers>(&[]).await;
    let is_repeated =
        |text: String| text.contains("a planned panic") && !text.contains("after 1 s");
    until("that the pause grows", || is_repeated(problem(&raft, ProblemKind::Tend))).await;
    raft.apply(()).await.unwrap();
    until("that the problem ends", || raft.status().problems.is_empty()).await;
}

#[tokio::test]
async fn a_member_whose_state_machine_is_blocked_is_named_until_it_catches_up() {
    static BLOCKS: AtomicBool = AtomicBool::new(false);
    let [a, b] = hosts();
    let (a, b) = (
        a.start::<Notes>(&[]).await,
        b.builder::<Notes>().join("a:1").learner().start().await.unwrap(),
    );
    let ((release, released), reader) = (mpsc::channel::<()>(), b.clone());
    tokio::spawn(async move {
        reader.read(move |_| (BLOCKS.swap(true, Ordering::Relaxed), released.recv())).await
    });
    until("that the read blocks", || BLOCKS.load(Ordering::Relaxed)).await;
    write(&a, "waits").await;
    until("that it is named", || {
        problem(&b, ProblemKind::Lagging).contains("does not catch up: it has applied")
    })
    .await;
    assert_eq!(problem(&a, ProblemKind::Lagging), "");
    drop(release);
    until("that the problem ends", || b.status().problems.is_empty()).await;
}

/// A log whose writes wait for a lock.
pub struct Gated(pub MemLog, pub Arc<Mutex<()>>);

impl LogStore for Gated {
    fn state(&mut self) -> io::Result<Option<Bytes>> {
        self.0.state()
    }

    fn read(&mut self, indexes: Range<u64>, bytes_max: u64) -> io::Result<Vec<Bytes>> {
        self.0.read(indexes, bytes_max)
    }

    fn write(&mut self, batch: &LogBatch) -> io::Result<()> {
        let _open = self.1.blocking_lock();
        self.0.write(batch)
    }
}

#[tokio::test]
async fn the_leader_names_a_member_whose_disk_hangs_until_it_catches_up() {
    let ([a, b], gate) = (hosts(), Arc::new(Mutex::new(())));
    let a = a.start::<Notes>(&[]).await;
    let b = b
        .builder::<Notes>()
        .log_store(Gated(MemLog::new(), Arc::clone(&gate)))
        .join("a:1")
        .learner()
        .start()
        .await
        .unwrap();
    let closed = gate.lock().await;
    write(&a, "waits").await;
    let words = format!("node {} does not catch up: its log lacks", b.id());
    until("that it is named", || problem(&a, ProblemKind::Lagging).contains(&words)).await;
    drop(closed);
    until("that the problem ends", || a.status().problems.is_empty()).await;
}

#[tokio::test]
async fn an_only_voter_whose_disk_hangs_names_itself() {
    let ([a], gate) = (hosts(), Arc::new(Mutex::new(())));
    let a = a
        .builder::<Notes>()
        .log_store(Gated(MemLog::new(), Arc::clone(&gate)))
        .start()
        .await
        .unwrap()
        .within(LONG);
    let closed = gate.lock().await;
    tokio::join!(write(&a, "waits"), async {
        until("that it is named", || problem(&a, ProblemKind::Lagging).contains("its disk")).await;
        drop(closed);
    });
}

#[tokio::test]
async fn alarms_in_the_metrics_end_with_their_causes() {
    let recorder = metrics_exporter_prometheus::PrometheusBuilder::new().build_recorder();
    let _local = metrics::set_default_local_recorder(&recorder);
    let shows = async |line: String| {
        until(&line, || recorder.handle().render().lines().any(|found| found == line)).await
    };
    let [a, b] = hosts();
    let (a, b) = (
        a.start::<Timers>(&[]).await,
        b.builder::<Timers>().join("a:1").learner().start().await.unwrap(),
    );
    let tend = format!(r#"squall_problem{{node="{}",kind="tend"}}"#, b.id());
    let breaker = format!(r#"squall_peer_breaker_open{{node="{}",peer="{}"}}"#, a.id(), b.id());
    shows(format!("{tend} 1")).await;
    b.shutdown().await.unwrap();
    shows(format!("{tend} 0")).await;
    shows(format!("{breaker} 1")).await;
    a.remove(b.id()).await.unwrap();
    shows(format!("{breaker} 0")).await;
}
