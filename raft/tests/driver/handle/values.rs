//! Values keep their meaning in commands, answers and snapshots, and members notice when their
//! states differ.

#![expect(clippy::disallowed_types, reason = "the order of a hash set must not matter")]

use std::collections::{BTreeMap, HashSet};
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering};

use serde::{Deserialize, Serialize};
use squall_raft::node::request::Refused;
use squall_raft::status::ProblemKind;
use squall_raft::{Applying, Failure, Machine, Raft};

use crate::handle::hosts::{LONG, assert_says, hosts, three};
use crate::kit::until;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind")]
enum Target {
    Host { ip: IpAddr },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Value {
    Text(String),
    Update(Option<Option<()>>),
    Target(Target),
    Chain(Vec<Value>),
    Set(HashSet<u64>),
    /// Serde cannot read this back while the list is empty.
    Careless {
        #[serde(skip_serializing_if = "Vec::is_empty")]
        list: Vec<u8>,
    },
    /// Nothing in its encoding shows that it cannot be read back.
    #[serde(skip_deserializing)]
    Unread,
}

/// It has one piece for each value if it has the key [`IN_PIECES`]. It cannot merge [`UNMERGED`],
/// and loses [`FORGOTTEN`].
#[derive(Default, Serialize, Deserialize)]
struct Values(BTreeMap<u8, Value>);

const IN_PIECES: u8 = 0;
const FORGOTTEN: u8 = 254;
const UNMERGED: u8 = 255;

#[derive(Serialize, Deserialize)]
enum Command {
    Put(u8, Value),
    Remove(u8),
    Text(u8, usize),
    Careless(u8),
    Unread(u8),
    /// One of three members stores another value than the others.
    Gamble(u8),
}

static GAMBLES: AtomicU64 = AtomicU64::new(0);

impl Machine for Values {
    type Command = Command;
    type Answer = Option<Value>;

    fn apply(&mut self, command: Command, _: &Applying) -> Option<Value> {
        match command {
            Command::Put(key, value) => self.0.insert(key, value),
            Command::Remove(key) => self.0.remove(&key).and(None),
            Command::Text(key, bytes) => self.0.insert(key, Value::Text("x".repeat(bytes))),
            Command::Careless(key) => self.0.insert(key, Value::Careless { list: Vec::new() }),
            Command::Unread(key) => self.0.insert(key, Value::Unread),
            Command::Gamble(key) => self
                .0
                .insert(key, Value::Set([GAMBLES.fetch_add(1, Ordering::Relaxed) % 3 / 2].into())),
        }
    }

    fn query(&self, _: Command) -> Option<Option<Value>> {
        panic!("a bug in a query")
    }

    fn pieces(&self) -> Vec<Self> {
        let values = self.0.iter().filter(|_| self.0.contains_key(&IN_PIECES));
        values.map(|(key, value)| Self([(*key, value.clone())].into())).collect()
    }

    fn merge(&mut self, piece: Self) -> Result<(), String> {
        self.0.extend(piece.0);
        self.0.remove(&FORGOTTEN);
        if self.0.contains_key(&UNMERGED) { Err("it does not fit".to_owned()) } else { Ok(()) }
    }
}

/// The text of a member's problem; empty if it has none of this kind.
pub fn problem<M: Machine>(raft: &Raft<M>, kind: ProblemKind) -> String {
    raft.status()
        .problems
        .into_iter()
        .filter(|problem| problem.kind == kind)
        .map(|problem| problem.text)
        .collect()
}

#[tokio::test]
async fn ordinary_values_come_back_from_commands_answers_and_large_snapshots() {
    let values = [
        Value::Update(Some(None)),
        Value::Update(Some(Some(()))),
        Value::Target(Target::Host { ip: [10, 0, 0, 4].into() }),
        (0..300).fold(Value::Update(None), |below, _| Value::Chain(vec![below])),
    ];

    for first in [IN_PIECES, 1] {
        let [host] = hosts();
        let raft = host.start::<Values>(&[]).await;
        raft.apply(Command::Text(first, 1_100_000)).await.unwrap();
        for (key, value) in (2..).zip(values.clone()) {
            raft.apply(Command::Put(key, value)).await.unwrap();
        }
        raft.snapshot().await.unwrap();
        raft.shutdown().await.unwrap();
        let (_raft, client) = (host.start::<Values>(&[]).await, host.client().await);
        for (key, value) in (2..).zip(values.clone()) {
            assert_eq!(
                client.apply::<Values>(Command::Text(key, 0)).await.unwrap().answer,
                Some(value)
            );
        }
    }
}

#[tokio::test]
async fn a_state_that_cannot_be_read_back_makes_no_snapshot_and_no_backup_until_it_can() {
    let refuses = async |first, key, command, why| {
        let [host] = hosts();
        let builder = host.builder::<Values>().tune(|config| config.snapshots.trailing_entries = 0);
        let raft = builder.start().await.unwrap().within(LONG);
        raft.apply(Command::Text(first, 1_100_000)).await.unwrap();
        raft.apply(command).await.unwrap();
        assert_eq!(
            raft.client().unwrap().backup().await.err(),
            Some(Failure::Refused(Refused::NoSnapshot))
        );
        assert_says(problem(&raft, ProblemKind::Snapshot), why);
        assert_eq!(raft.status().first_index.0, 1);
        raft.apply(Command::Remove(key)).await.unwrap();
        until("that the problem ends", || {
            raft.status().problems.is_empty() && raft.status().first_index.0 > 1
        })
        .await;
    };

    tokio::join!(
        refuses(1, 2, Command::Careless(2), "missing field `list`"),
        refuses(1, 1, Command::Unread(1), "unknown variant"),
        refuses(IN_PIECES, 2, Command::Unread(2), "unknown variant"),
        refuses(IN_PIECES, UNMERGED, Command::Text(UNMERGED, 1), "it does not fit"),
    );
}

#[tokio::test]
async fn a_value_that_the_pieces_lose_stays_in_the_snapshot() {
    let [host] = hosts();
    let raft = host.start::<Values>(&[]).await;
    for key in [IN_PIECES, FORGOTTEN] {
        raft.apply(Command::Text(key, 1)).await.unwrap();
    }
    // The first one fails if a busy machine makes the state seem large.
    raft.snapshot().await.or(raft.snapshot().await).unwrap();
    raft.shutdown().await.unwrap();
    assert_eq!(host.start::<Values>(&[]).await.read(|values| values.0.len()).await, Ok(2));
}

#[tokio::test]
async fn the_alarm_names_the_odd_member_and_ends_with_its_cause_whatever_the_order_of_sets() {
    let members = three::<Values>(&hosts::<3>()).await;
    let all_say = |holds: &dyn Fn(String) -> bool| {
        members.iter().all(|member| holds(problem(member, ProblemKind::Diverged)))
    };
    let put_set = async |key| {
        members[0].apply(Command::Put(key, Value::Set((0..50).collect()))).await.unwrap()
    };
    put_set(1).await;
    members[0].apply(Command::Gamble(99)).await.unwrap();
    let mut odd = None;
    for member in &members {
        if member.read(|values| values.0[&99] == Value::Set([1].into())).await.unwrap() {
            odd = Some(member);
        }
    }
    let odd = odd.unwrap();
    let named = format!("the state of node {} differs from that of the majority", odd.id());
    until("that all name it", || all_say(&|text| text.contains(&named))).await;
    assert!(members[0].status().members.iter().any(|member| member.differs_at.is_some()));
    odd.hand_over_to(odd.id()).await.unwrap();
    odd.client().unwrap().backup().await.unwrap();
    assert_eq!(odd.status().snapshot.index.0, 0, "the backup has the state of the majority");

    // Now the state has many pieces, and the cluster is never idle.
    members[0].apply(Command::Remove(99)).await.unwrap();
    let writes = async {
        for key in (IN_PIECES..70).cycle() {
            put_set(key).await;
            tokio::time::sleep(std::time::Duration::from_millis(10)).await;
        }
    };
    tokio::select! {
        biased;
        () = until("that the alarm ends", || all_say(&|text| text.is_empty())) => {}
        () = writes => {}
    }
}

#[tokio::test]
async fn errors_name_their_causes() {
    let [host] = hosts();
    let (raft, client) = (host.start::<Values>(&[]).await, host.client().await);
    assert_says(
        client.read::<Values>(Command::Remove(1)).await.unwrap_err(),
        "the query panicked: a bug in a query",
    );
    assert_says(
        raft.apply(Command::Put(1, Value::Careless { list: Vec::new() })).await.unwrap_err(),
        "missing field `list`",
    );
    raft.apply(Command::Text(1, 17 << 20)).await.unwrap();
    assert_says(
        client.apply::<Values>(Command::Text(1, 0)).await.unwrap_err(),
        "took effect, but its answer is too long",
    );
}
