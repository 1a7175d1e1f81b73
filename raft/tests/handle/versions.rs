//! Members with different releases of the state machine.

use serde::{Deserialize, Serialize};
use squall_raft::node::request::Refused;
use squall_raft::{Applying, Failure, Machine, Raft};

use crate::setup::{Host, LONG, assert_says, hosts};

#[derive(Default, Serialize, Deserialize)]
#[serde(rename = "Sum")]
struct Old {
    sum: u64,
}

#[derive(Serialize, Deserialize)]
enum OldCommand {
    Add { amount: u64 },
}

impl Machine for Old {
    type Command = OldCommand;
    type Answer = u64;
    fn apply(&mut self, OldCommand::Add { amount }: OldCommand, _: &Applying) -> u64 {
        self.sum += amount;
        self.sum
    }
}

/// The next release. With `V` = 1, its author has forgotten to raise the version.
#[derive(Default, Serialize, Deserialize)]
#[serde(rename = "Sum")]
struct New<const V: u32> {
    sum: u64,
    #[serde(default)]
    resets: u64,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Add {
        amount: u64,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        times: Option<u64>,
    },
    Reset,
    Panic,
}

impl<const V: u32> Machine for New<V> {
    type Command = Command;
    type Answer = u64;
    const VERSION: u32 = V;

    fn apply(&mut self, command: Command, _: &Applying) -> u64 {
        match command {
            Command::Add { amount, times } => self.sum += amount * times.unwrap_or(1),
            Command::Reset => (self.sum, self.resets) = (0, self.resets + 1),
            Command::Panic => panic!("a bug in the state machine"),
        }
        self.sum
    }

    fn version_of(command: &Command) -> u32 {
        if matches!(command, Command::Add { times: None, .. }) { 1 } else { V }
    }
}

const ADD_ONE: Command = Command::Add { amount: 1, times: None };

/// An upgraded leader, and a learner that is not upgraded.
async fn mixed<const V: u32>([a, b]: &[Host; 2]) -> (Raft<New<V>>, Raft<Old>) {
    let new = a.start(&[]).await;
    (new, b.builder().join("a:1").learner().start().await.unwrap().within(LONG))
}

#[tokio::test]
async fn a_member_halts_at_a_newer_command_and_goes_on_when_it_is_upgraded() {
    let hosts = hosts();
    let (new, old) = mixed::<2>(&hosts).await;
    new.apply(ADD_ONE).await.unwrap();
    assert_eq!(old.read(|state| state.sum).await, Ok(1));
    old.snapshot().await.unwrap();
    new.apply(Command::Reset).await.unwrap();
    assert_says(old.ended().await, "found a command of version 2 of Sum, expected at most 1; upgrade this member");
    assert!(matches!(old.read(|state| state.sum).await, Err(Failure::Halted(_))));
    assert!(old.status().halted.is_some() && old.shutdown().await.is_err());
    let upgraded = hosts[1].start::<New<2>>(&[]).await;
    assert_eq!(upgraded.read(|state| (state.sum, state.resets)).await, Ok((0, 1)));
}

#[tokio::test]
async fn a_forgotten_version_halts_the_member_too() {
    for command in [Command::Reset, Command::Add { amount: 1, times: Some(2) }] {
        let (new, old) = mixed::<1>(&hosts()).await;
        new.apply(command).await.unwrap();
        assert_says(old.ended().await, "found a command that version 1 of Sum cannot read");
    }
}

#[tokio::test]
async fn a_newer_client_cannot_halt_an_older_cluster() {
    let [host] = hosts();
    let old = host.start::<Old>(&[]).await;
    let client = host.client().await;
    assert_eq!(client.apply::<New<2>>(Command::Reset).await, Err(Failure::Refused(Refused::Unreadable)));
    assert_eq!(client.apply::<New<2>>(ADD_ONE).await.unwrap().answer, 1);
    assert_eq!(old.read(|state| state.sum).await, Ok(1));
}

#[tokio::test]
async fn a_start_refuses_a_newer_snapshot_and_keeps_it() {
    let [host] = hosts();
    let new = host.builder::<New<2>>().tune(|config| config.snapshots.trailing_entries = 0).start().await.unwrap().within(LONG);
    new.apply(ADD_ONE).await.unwrap();
    new.snapshot().await.unwrap();
    new.shutdown().await.unwrap();
    assert_says(host.builder::<Old>().start().await.unwrap_err(), "found a snapshot of version 2 of Sum, expected at most 1");
    assert_eq!(host.start::<New<2>>(&[]).await.read(|state| state.sum).await, Ok(1));
}

#[tokio::test]
async fn a_panic_of_the_state_machine_halts_its_member_and_the_outcome_is_unknown() {
    let [host] = hosts();
    let raft = host.start::<New<2>>(&[]).await;
    raft.apply(ADD_ONE).await.unwrap();
    assert!(raft.apply(Command::Panic).await.unwrap_err().is_unknown());
    assert_says(raft.ended().await, "a panic within the node");
}
