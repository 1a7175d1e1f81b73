//! A `Machine` whose commands are quick. All of its other work must stay in the background.

#![expect(clippy::disallowed_methods, reason = "the tests are about threads and their time")]

use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_raft::{Applying, Machine};

use crate::handle::hosts::{LIST, LONG, assert_says, hosts};
use crate::kit::{Log, in_time};

/// Each test's runtime runs on the test's own thread.
fn is_in_background() -> bool {
    thread::current().name() == Some("squall-apply")
}

/// Answers whether it works in the background. The command `true` panics.
#[derive(Default, Serialize, Deserialize)]
struct Where<const IS_QUICK: bool>;

impl<const IS_QUICK: bool> Machine for Where<IS_QUICK> {
    type Command = bool;
    type Answer = bool;
    const IS_QUICK: bool = IS_QUICK;

    fn apply(&mut self, panics: bool, _: &Applying) -> bool {
        assert!(!panics, "as ordered");
        is_in_background()
    }

    fn query(&self, _: bool) -> Option<bool> {
        Some(is_in_background())
    }
}

#[tokio::test]
async fn only_quick_commands_skip_the_thread_and_queries_never_do() {
    let [host] = hosts();
    let slow = host.start::<Where<false>>(&[]).await;
    assert!(slow.apply(false).await.unwrap().answer);
    slow.shutdown().await.unwrap();

    let quick = host.start::<Where<true>>(&[]).await;
    // A command is applied in the background if it commits while a read has the state.
    in_time("a quick command", async { while quick.apply(false).await.unwrap().answer {} }).await;
    assert!(host.client().await.read::<Where<true>>(false).await.unwrap());
    assert!(quick.read(|_| is_in_background()).await.unwrap());
}

#[tokio::test]
async fn the_panic_of_a_quick_command_halts_its_member_and_names_its_entry() {
    let [host] = hosts();
    let raft = host.start::<Where<true>>(&[]).await;
    raft.apply(false).await.unwrap();
    let why = tokio::select! {
        biased;
        why = raft.ended() => why,
        Ok(done) = raft.apply(true) => panic!("found {done:?}, expected no answer"),
    };
    let entry = raft.status().applied_index.next();
    assert_says(why, &format!("the command of entry {entry} panicked: as ordered"));
}

/// For each pass over a [`Large`] that has a command, whether it ran in the background.
static PASSES: Mutex<Vec<bool>> = Mutex::new(Vec::new());

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(from = "u64", into = "u64")]
struct Large(u64);

fn pass(commands: u64) -> u64 {
    PASSES.lock().unwrap().extend((commands > 0).then(is_in_background));
    commands
}

impl From<u64> for Large {
    fn from(commands: u64) -> Self {
        Self(pass(commands))
    }
}

impl From<Large> for u64 {
    fn from(state: Large) -> Self {
        pass(state.0)
    }
}

impl Machine for Large {
    type Command = ();
    type Answer = ();
    const IS_QUICK: bool = true;

    fn apply(&mut self, (): (), _: &Applying) {
        self.0 += 1;
    }
}

#[tokio::test]
async fn fingerprints_and_snapshots_of_a_quick_machine_stay_in_the_background() {
    let hosts = hosts::<4>();
    let start = async |at: usize| {
        let builder = hosts[at].builder::<Large>().join(&LIST[..]);
        let builder = builder.tune(|config| config.snapshots.trailing_entries = 0);
        builder.start().await.unwrap().within(LONG)
    };
    let rafts: [_; 3] = tokio::join!(start(0), start(1), start(2)).into();
    let write_until_fingerprints = async {
        while PASSES.lock().unwrap().len() < 3 {
            rafts[0].apply(()).await.unwrap();
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    in_time("fingerprints", write_until_fingerprints).await;

    // The new member gets a snapshot, and commands directly after it.
    for raft in &rafts {
        raft.snapshot().await.unwrap();
    }
    rafts[0].apply(()).await.unwrap();
    assert!(start(3).await.read(|state| state.0).await.unwrap() > 0);
    assert!(!PASSES.lock().unwrap().contains(&false));
}

#[derive(Default, Serialize, Deserialize)]
struct Sleeper;

impl Machine for Sleeper {
    type Command = ();
    type Answer = bool;
    const IS_QUICK: bool = true;

    fn apply(&mut self, (): (), _: &Applying) -> bool {
        thread::sleep(Duration::from_millis(60));
        is_in_background()
    }
}

#[tokio::test]
async fn slow_commands_that_claim_to_be_quick_move_to_the_background() {
    let ([host], log) = (hosts(), Log::listen());
    let raft = host.start::<Sleeper>(&[]).await;
    in_time("a quick command", async { while raft.apply(()).await.unwrap().answer {} }).await;
    raft.apply(()).await.unwrap();
    log.until(&["delayed consensus", "remove `Machine::IS_QUICK`"]).await;
    assert!(raft.apply(()).await.unwrap().answer, "the next command is in the background");
}
