//! One suite of types, in each place that stores a user's value: commands, answers, states, tables
//! and a protocol's journal.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use squall_raft::server::network::MemNetwork;
use squall_raft::server::stores::MemDisk;
use squall_raft::{Applying, Machine, Raft};
use squall_services::objects::Object;
use squall_sim::protocol::{self, Io, Protocol, Request};
use squall_sim::{How, Plan, Scenario, judge};

use crate::LONG;
use crate::objects::setup::single;

const HOME: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Sample {
    Numbers(u128, i64, f32),
    Text(String, Bytes),
    Patch(Option<Option<u8>>),
    Flag(Option<()>),
    Json(Option<Value>),
    Address(IpAddr),
    Tagged(Tagged),
    Untagged(Untagged),
    Flat {
        #[serde(flatten)]
        rest: BTreeMap<i8, u8>,
    },
    Nested(Box<Sample>),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind")]
enum Tagged {
    Port { number: u16 },
    Host { address: IpAddr },
    Done { result: () },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
enum Untagged {
    Port(u16),
    Host(IpAddr),
}

fn nested(levels: usize) -> Sample {
    (0..levels).fold(Sample::Flag(None), |inner, _| Sample::Nested(inner.into()))
}

/// The values that plain CBOR brings back.
fn plain() -> Vec<Sample> {
    vec![
        Sample::Numbers(u128::MAX, i64::MIN, 0.1),
        Sample::Text("é".repeat(3_000), Bytes::from_static(b"\xfc\xfd")),
        Sample::Patch(Some(Some(1))),
        Sample::Json(Some(json!({ "list": [null, 1.5] }))),
        Sample::Address(HOME),
        Sample::Tagged(Tagged::Port { number: 80 }),
        Sample::Untagged(Untagged::Port(80)),
        nested(40),
    ]
}

/// The values that it changes or refuses.
fn fragile() -> Vec<Sample> {
    vec![
        Sample::Patch(Some(None)),
        Sample::Flag(Some(())),
        Sample::Json(Some(Value::Null)),
        Sample::Tagged(Tagged::Host { address: HOME }),
        Sample::Tagged(Tagged::Done { result: () }),
        Sample::Untagged(Untagged::Host(HOME)),
        Sample::Flat { rest: [(-1, 2)].into() },
        nested(300),
    ]
}

fn suite() -> Vec<Sample> {
    [plain(), fragile()].concat()
}

#[derive(Default, Serialize, Deserialize)]
struct Samples(Vec<Sample>);

impl Machine for Samples {
    type Command = Sample;
    type Answer = Sample;

    fn apply(&mut self, sample: Sample, _: &Applying) -> Sample {
        self.0.push(sample.clone());
        sample
    }
}

#[tokio::test]
async fn commands_answers_and_states_keep_each_value() {
    let (network, disk) = (MemNetwork::new(), MemDisk::new());
    let start = async || {
        Raft::<Samples>::builder("")
            .in_memory(&network, "a:1", disk.clone())
            .start()
            .await
            .unwrap()
            .within(LONG)
    };
    let raft = start().await;
    for sample in suite() {
        assert_eq!(raft.apply(sample.clone()).await.unwrap().answer, sample);
    }
    raft.snapshot().await.unwrap();
    raft.shutdown().await.unwrap();
    assert_eq!(start().await.read(|samples| samples.0.clone()).await, Ok(suite()));
}

/// A row whose newer type has more fields. An address comes first, where a tag could be.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Row<T> {
    host: IpAddr,
    fields: T,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Older {
    known: Sample,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Newer {
    known: Sample,
    added: Sample,
}

impl<T: Serialize + serde::de::DeserializeOwned + Send + Sync + 'static> Object for Row<T> {
    const TABLE: &'static str = "rows";

    fn id(&self) -> String {
        "only".to_owned()
    }
}

const fn row<T>(fields: T) -> Row<T> {
    Row { host: HOME, fields }
}

/// Releases up to 0.1.3 write and read tables with ciborium.
#[tokio::test]
async fn a_table_keeps_each_value_in_its_released_bytes_or_in_some_that_old_readers_refuse() {
    let store = single().await;
    for row in suite().into_iter().map(row) {
        store.table().create(&row).await.unwrap();
        assert_eq!(store.table::<Row<Sample>>().get("only").await.unwrap().unwrap().object, row);

        let (stored, mut released) =
            (store.get("table\0rows\0\0only").await.unwrap().unwrap().value, Vec::new());
        if plain().contains(&row.fields) {
            ciborium::into_writer(&([(); 0], &row), &mut released).unwrap();
            assert_eq!(stored, released);
        } else {
            ciborium::from_reader::<ciborium::Value, _>(&stored[..]).unwrap_err();
        }
        store.table::<Row<Sample>>().remove("only").await.unwrap();
    }
}

#[tokio::test]
async fn updates_by_an_older_type_keep_each_value_while_the_format_changes() {
    let store = single().await;
    let (rows, first, second) =
        (store.table::<Row<Newer>>(), Sample::Address(HOME), Sample::Patch(Some(None)));
    for added in suite() {
        let newer = |known: &Sample| row(Newer { known: known.clone(), added: added.clone() });
        let mut version = rows.create(&newer(&first)).await.unwrap();
        for known in [&second, &second, &first, &first, &second] {
            version =
                store.table().update(&row(Older { known: known.clone() }), version).await.unwrap();
            assert_eq!(rows.get("only").await.unwrap().unwrap().object, newer(known));
        }
        rows.remove("only").await.unwrap();
    }
}

static HAS_RECOVERED: AtomicBool = AtomicBool::new(false);

/// A node that writes the suite at its first start, and checks it at the next one.
#[derive(Debug)]
struct Diary;

impl Protocol for Diary {
    type Message = ();
    type Record = Sample;

    fn start(records: Vec<Sample>, io: &mut Io<'_, Self>) -> Self {
        if records.is_empty() {
            suite().iter().for_each(|sample| io.write(sample));
        }
        HAS_RECOVERED.fetch_or(records == suite(), Relaxed);
        Self
    }

    fn request(&mut self, request: Request, io: &mut Io<'_, Self>) {
        io.refuse(request.id);
    }
}

#[test]
fn a_journal_keeps_each_value() {
    let text = r#"Scenario(nodes: 1, safety: "1s", clients: [Kv()], faults: [(when: At("500ms"), lasts: "50ms", what: Kill(Any))])"#;
    let plan = Plan::draw("", &Scenario::parse("", text).unwrap(), 1);
    let judged = judge(plan.into(), &protocol::system::<Diary>("diary"), How::default()).unwrap();
    assert!(HAS_RECOVERED.load(Relaxed), "{:?}", judged.failure);
}
