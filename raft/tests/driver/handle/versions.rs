//! Members with different releases of the state machine.

use serde::{Deserialize, Serialize};
use squall_raft::node::request::Refused;
use squall_raft::server::HaltCause;
use squall_raft::server::handle::restore;
use squall_raft::status::ProblemKind;
use squall_raft::{Applying, BuildError, Failure, Folder, Machine, Raft};

use crate::handle::errors::cause_of_halt;
use crate::handle::hosts::{Host, LIST, LONG, assert_says, hosts, three};
use crate::handle::values::problem;
use crate::kit::{until, unused_path};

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

    fn apply(&mut self, command: Command, at: &Applying) -> u64 {
        match command {
            // Version 2 adds a bonus to large amounts.
            Command::Add { amount: amount @ 100.., .. } if at.version >= 2 => {
                self.sum += amount + 1
            }
            Command::Add { amount, times } => self.sum += amount * times.unwrap_or(1),
            Command::Reset => (self.sum, self.resets) = (0, self.resets + 1),
            Command::Panic => panic!("a bug in the state machine"),
        }
        self.sum
    }

    fn version_of(command: &Command) -> u32 {
        if matches!(command, Command::Add { times: None, amount: ..100 }) { 1 } else { V }
    }
}

const ADD_ONE: Command = Command::Add { amount: 1, times: None };

/// An upgraded leader, and a learner that is not upgraded.
async fn mixed<const V: u32>([a, b]: &[Host; 2]) -> (Raft<New<V>>, Raft<Old>) {
    let new = a.start(&[]).await;
    (new, b.builder().join("a:1").learner().start().await.unwrap().within(LONG))
}

const TOO_NEW: Failure = Failure::Refused(Refused::Unreadable);

#[tokio::test]
async fn an_upgraded_leader_halts_nobody_and_can_go_back() {
    let hosts = hosts();
    let (new, old) = mixed::<2>(&hosts).await;
    assert_eq!(new.apply(Command::Reset).await, Err(TOO_NEW));
    new.apply(ADD_ONE).await.unwrap();
    assert_eq!(new.snapshot().await, Err(Failure::Refused(Refused::NoSnapshot)));
    let obstacle = format!("newer snapshots wait: node {} runs version 1", old.id());
    until("that the status says so", || problem(&new, ProblemKind::Upgrade).contains(&obstacle))
        .await;
    assert_eq!((new.status().version, new.status().cluster_version), (Some(2), Some(1)));
    assert_eq!(old.read(|state| state.sum).await, Ok(1));

    old.shutdown().await.unwrap();
    assert_eq!(
        new.apply(Command::Reset).await,
        Err(TOO_NEW),
        "a member that is down is not upgraded"
    );
    new.shutdown().await.unwrap();
    assert_eq!(hosts[0].start::<Old>(&[]).await.read(|state| state.sum).await, Ok(1));
}

#[tokio::test]
async fn an_upgrade_keeps_the_past_and_stays_finished_while_a_member_is_down() {
    let (hosts, mut new) = (hosts::<3>(), Vec::new());
    let old = three::<Old>(&hosts).await;
    for member in &old {
        member.apply(OldCommand::Add { amount: 100 }).await.unwrap();
        member.barrier().await.unwrap();
        member.snapshot().await.unwrap();
    }
    for (host, member) in hosts.iter().zip(old) {
        member.shutdown().await.unwrap();
        new.push(host.start::<New<2>>(&LIST).await);
    }
    for member in &new {
        assert_eq!(member.read(|state| state.sum).await, Ok(300));
        until("that it is finished", || {
            member.status().cluster_version == Some(2) && member.status().problems.is_empty()
        })
        .await;
    }
    tokio::time::sleep(std::time::Duration::from_millis(500)).await;
    for member in new {
        member.shutdown().await.unwrap();
    }
    let (a, _b) = tokio::join!(hosts[0].start::<New<2>>(&LIST), hosts[1].start::<New<2>>(&LIST));
    assert_eq!(a.apply(Command::Add { amount: 100, times: None }).await.unwrap().answer, 401);

    // It is too late to go back.
    let halt = match hosts[2].builder::<Old>().start().await {
        Ok(old) => old.ended().await.to_string(),
        Err(error) => error.to_string(),
    };
    assert_says(
        halt,
        "found a command of version 2 of Sum, expected at most 1; upgrade this member",
    );
    assert_eq!(hosts[2].start::<New<2>>(&LIST).await.read(|state| state.sum).await, Ok(401));
}

#[tokio::test]
async fn a_snapshot_that_has_waited_is_taken_when_the_older_member_is_gone() {
    let [a, b] = hosts();
    let new = a.builder::<New<2>>().snapshot_every(100).start().await.unwrap().within(LONG);
    let old = b.builder::<Old>().join("a:1").learner().start().await.unwrap();
    until("that it is noticed", || new.status().cluster_version == Some(1)).await;
    for _ in 0..100 {
        new.apply(ADD_ONE).await.unwrap();
    }
    until("that it waits", || {
        problem(&new, ProblemKind::Snapshot).contains("until all members are upgraded")
    })
    .await;
    assert_eq!(new.status().snapshot.index.0, 0);

    new.remove(old.id()).await.unwrap();
    until("that it is taken", || {
        new.status().snapshot.index.0 > 100 && new.status().problems.is_empty()
    })
    .await;
}

#[tokio::test]
async fn a_cluster_without_voters_is_refused() {
    let [host] = hosts();
    assert_says(
        host.builder::<Old>().voters(0).start().await.unwrap_err(),
        "voters: found 0, expected 1 to",
    );
}

#[tokio::test]
async fn a_program_that_is_too_old_is_refused_before_it_joins() {
    for has_snapshot in [false, true] {
        let [a, b] = hosts();
        let new = a.start::<New<2>>(&[]).await;
        new.apply(if has_snapshot { ADD_ONE } else { Command::Reset }).await.unwrap();
        if has_snapshot {
            new.snapshot().await.unwrap();
        }
        let refusal = b.builder::<Old>().join("a:1").start().await.unwrap_err();
        assert_says(refusal, "found data of a newer version, expected at most 1");
        assert_eq!(new.members().await.unwrap().len(), 1);
        assert_eq!(b.start::<New<2>>(&["a:1"]).await.members().await.unwrap().len(), 2);
    }
}

#[tokio::test]
async fn a_dead_old_voter_stops_no_backup_and_the_way_back_stays_open() {
    let hosts = hosts::<3>();
    let old = three::<Old>(&hosts).await;
    let command = format!("`squallctl remove {} --at a:1`", old[2].id());
    for member in old {
        member.shutdown().await.unwrap();
    }
    let (a, b) = tokio::join!(hosts[0].start::<New<2>>(&LIST), hosts[1].start::<New<2>>(&LIST));
    until("that the status gives the command", || {
        problem(&a, ProblemKind::Upgrade).contains(&command)
    })
    .await;

    // The first backup outlasts more later ones than a member keeps.
    a.apply(ADD_ONE).await.unwrap();
    let client = hosts[0].client().await;
    let (mut first, mut bytes) = (client.backup().await.unwrap(), Vec::new());
    for _ in 0..3 {
        let written = a.apply(ADD_ONE).await.unwrap().index;
        let mut later = client.backup().await.unwrap();
        assert!(later.index() >= written);
        while later.next().await.unwrap().is_some() {}
    }
    while let Some(piece) = first.next().await.unwrap() {
        bytes.extend(piece);
    }
    let path = unused_path("exported");
    restore(&bytes[..], Folder::open(&path).unwrap()).unwrap();
    assert_eq!(
        Raft::<New<2>>::builder(&path)
            .start()
            .await
            .unwrap()
            .within(LONG)
            .read(|state| state.sum)
            .await,
        Ok(1)
    );

    assert_says(a.apply(Command::Reset).await.unwrap_err(), "`squallctl remove`");
    for member in [a, b] {
        member.shutdown().await.unwrap();
    }
    for member in &three::<Old>(&hosts).await {
        assert_eq!(member.read(|state| state.sum).await, Ok(4));
    }
}

/// The follower sees no reason to refuse the command, because the version was not raised.
#[tokio::test]
async fn a_forwarded_command_does_not_halt_a_leader_that_cannot_read_it() {
    let [a, b] = hosts();
    let old = a.start::<Old>(&[]).await;
    let _new = b
        .builder::<New<1>>()
        .tune(|config| config.forward_proposals = true)
        .join("a:1")
        .learner()
        .start()
        .await
        .unwrap();
    let client = a.client().await;
    client.apply::<New<1>>(ADD_ONE).await.unwrap();
    a.network.disconnect("client:1", "a:1");
    client.apply::<New<1>>(ADD_ONE).await.unwrap();
    client.within(crate::handle::hosts::SHORT).apply::<New<1>>(Command::Reset).await.unwrap_err();
    assert_eq!(old.read(|state| state.sum).await, Ok(2));
}

#[tokio::test]
async fn a_forgotten_version_halts_the_member_too() {
    for command in [Command::Reset, Command::Add { amount: 1, times: Some(2) }] {
        let (new, old) = mixed::<1>(&hosts()).await;
        new.apply(command).await.unwrap();
        assert_says(old.ended().await, "found a command that version 1 of Sum cannot read");
        assert_eq!(cause_of_halt(&old).await, HaltCause::Machine);
    }
}

#[tokio::test]
async fn a_newer_client_cannot_halt_an_older_cluster() {
    let [host] = hosts();
    let old = host.start::<Old>(&[]).await;
    let client = host.client().await;
    assert_eq!(
        client.apply::<New<2>>(Command::Reset).await,
        Err(Failure::Refused(Refused::Unreadable))
    );
    assert_eq!(client.apply::<New<2>>(ADD_ONE).await.unwrap().answer, 1);
    assert_eq!(old.read(|state| state.sum).await, Ok(1));
}

#[tokio::test]
async fn a_start_refuses_a_newer_snapshot_and_keeps_it() {
    let [host] = hosts();
    let new = host
        .builder::<New<2>>()
        .tune(|config| config.snapshots.trailing_entries = 0)
        .start()
        .await
        .unwrap()
        .within(LONG);

    new.apply(ADD_ONE).await.unwrap();
    new.snapshot().await.unwrap();
    new.shutdown().await.unwrap();
    let refusal = host.builder::<Old>().start().await.unwrap_err();
    assert!(
        matches!(&refusal, BuildError::Halted(halted) if halted.cause() == HaltCause::Machine),
        "{refusal}"
    );
    assert_says(refusal, "found a snapshot of version 2 of Sum, expected at most 1");
    assert_eq!(host.start::<New<2>>(&[]).await.read(|state| state.sum).await, Ok(1));
}

#[tokio::test]
async fn a_panic_of_the_state_machine_halts_its_member_and_the_outcome_is_unknown() {
    let [host] = hosts();
    let raft = host.start::<New<2>>(&[]).await;
    let before = raft.apply(ADD_ONE).await.unwrap().index;
    assert!(raft.apply(Command::Panic).await.unwrap_err().is_unknown());
    assert_eq!(cause_of_halt(&raft).await, HaltCause::Panic);
    let entry = before.next();
    assert_says(
        raft.ended().await,
        &format!(
            "a panic within the node: the command of entry {entry} panicked: a bug in the state"
        ),
    );
}
