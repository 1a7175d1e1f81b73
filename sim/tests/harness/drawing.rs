//! Drawn commands: their types, their values, the answers that they reuse, and hash maps.
#![expect(clippy::disallowed_types, reason = "users have hash maps")]

use std::collections::{BTreeMap, HashMap, HashSet};
use std::process::ExitCode;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use squall_raft::{Applying, Machine};
use squall_sim::Storm;
use uuid::Uuid;

use crate::{Package, has, mistake};

/// A job queue. Its receipts have many forms, and no names that would give them away.
#[derive(Default, Serialize, Deserialize)]
struct Queue {
    waiting: u8,
    workers: HashMap<u64, String>,
    done: HashSet<u64>,
}

#[derive(Serialize, Deserialize)]
enum Work {
    Add,
    Take(String),
    Number(u64),
    Text { who: String, proof: String },
    Id(Uuid),
    Pair(Pair),
}

#[derive(Serialize, Deserialize)]
struct Pair(u64, u64);

#[derive(Serialize, Deserialize)]
enum Reply {
    Waiting(u8),
    Jobs(Vec<(u64, String, Uuid, Pair)>),
    Done,
    Torn,
}

impl Machine for Queue {
    type Command = Work;
    type Answer = Option<Reply>;

    fn apply(&mut self, work: Work, at: &Applying) -> Option<Reply> {
        let receipt = match work {
            Work::Add => {
                self.waiting = self.waiting.saturating_add(2);
                return Some(Reply::Waiting(self.waiting));
            }
            Work::Take(worker) => {
                self.waiting = self.waiting.checked_sub(1)?;
                let n = at.index.0 * 1_009;
                self.workers.insert(n, worker);
                let (text, id, pair) =
                    (format!("r{n}"), Uuid::from_u128(n.into()), Pair(n + 1, n + 2));
                return Some(Reply::Jobs(vec![(n, text, id, pair)]));
            }
            Work::Number(n) => n,
            Work::Text { who, proof } => proof
                .strip_prefix('r')?
                .parse()
                .ok()
                .filter(|n| self.workers.get(n) == Some(&who))?,
            Work::Id(id) => id.as_u128().try_into().ok()?,
            Work::Pair(Pair(one, two)) if two == one.wrapping_add(1) => one.wrapping_sub(1),
            // Half a receipt gets a refusal of its own.
            Work::Pair(Pair(one, _)) => {
                return self.workers.get(&one.wrapping_sub(1)).map(|_| Reply::Torn);
            }
        };

        assert!(mistake() != "twice" || !self.done.contains(&receipt), "it is done twice");
        self.workers.remove(&receipt)?;
        self.done.insert(receipt);
        Some(Reply::Done)
    }
}

/// It keeps its last command.
#[derive(Default, Serialize, Deserialize)]
struct Last(Option<Shape>);

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "op", rename_all = "kebab-case")]
enum Shape {
    NoFields,
    Json {
        id: Uuid,
        value: Value,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        hidden: Option<(i8, char)>,
    },
    Flat {
        limit: Option<u16>,
        #[serde(flatten)]
        rest: HashMap<String, bool>,
    },
    Mixed {
        items: Vec<Untagged>,
    },
    Mail {
        to: Address,
    },
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(untagged)]
enum Untagged {
    Number(u8),
    Point { x: i32, y: f32 },
    Adjacent(Adjacent),
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "t", content = "c")]
enum Adjacent {
    None,
    Peer(std::net::IpAddr),
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(try_from = "String")]
struct Address(String);

impl TryFrom<String> for Address {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, &'static str> {
        if text.contains('@') { Ok(Self(text)) } else { Err("it has no @") }
    }
}

impl Machine for Last {
    type Command = Shape;
    type Answer = ();

    fn apply(&mut self, shape: Shape, _: &Applying) {
        self.0 = Some(shape);
    }
}

/// Parts of commands that must be drawn.
const SHAPES: [&str; 10] = [
    "Object {",
    "Array [",
    "hidden: Some",
    "limit: Some",
    ": true",
    "[Number",
    "Point",
    "Adjacent(None",
    "Peer",
    "@",
];

#[derive(Default, Serialize, Deserialize)]
struct Store {
    sums: HashMap<String, u128>,
    listed: Vec<String>,
    additions: u64,
}

#[derive(Serialize, Deserialize)]
enum Edit {
    Add(String, u128),
    Keep(HashSet<String>, BTreeMap<Uuid, Value>),
    Get(String),
}

impl Machine for Store {
    type Command = Edit;
    type Answer = HashMap<String, u128>;

    fn apply(&mut self, edit: Edit, _: &Applying) -> Self::Answer {
        match (edit, mistake()) {
            (Edit::Add(key, add), mistake) => {
                self.additions += 1;
                let is_met = [
                    ("empty", key.is_empty()),
                    ("long", key.len() > 255),
                    ("deep", self.additions > 24),
                ];
                assert!(!is_met.contains(&(mistake, true)), "too {mistake}");
                let sum = self.sums.entry(key).or_default();
                *sum = if mistake == "overflow" { *sum + add } else { sum.wrapping_add(add) };
            }
            (Edit::Keep(..), "order") => self.listed = self.sums.keys().cloned().collect(),
            (Edit::Keep(keys, _), _) => {
                self.sums.retain(|key, _| keys.contains(key));
                self.additions = 0;
            }
            (Edit::Get(_), "placeholder") => return HashMap::new(),
            (Edit::Get(_), "query") => {}
            (get, _) => return self.query(get).unwrap_or_default(),
        }
        self.sums.clone()
    }

    fn query(&self, query: Edit) -> Option<Self::Answer> {
        let Edit::Get(key) = query else { return None };
        Some(self.sums.get(&key).map(|sum| (key, *sum)).into_iter().collect())
    }
}

/// The `main` of a user's test target.
pub fn main(system: &str) -> ExitCode {
    let mark = |storm: Storm<Last>, part| {
        storm.mark(part, move |shape, ()| format!("{shape:?}").contains(part))
    };
    match system {
        "receipts" => Storm::<Queue>::new().main(),
        "shapes" => SHAPES
            .into_iter()
            .fold(Storm::new(), mark)
            .example(Address("me@here".to_owned()))
            .main(),
        "no-example" => Storm::<Last>::new().main(),
        "store" => Storm::<Store>::new().main(),
        "maps" => Storm::<crate::maps::Queues>::new().main(),
        other => panic!("no system {other}"),
    }
}

pub fn most_receipts_are_valid_in_each_form() {
    let said = Package::new("receipts", "").run(("receipts", ""), "squall run --json", 0);
    let json: Value = serde_json::from_str(said.lines().next().expect("a line")).expect("JSON");
    for operation in ["Number", "Text", "Id", "Pair"] {
        let [valid, refused] = ["Some(Done)", "None"]
            .map(|kind| json["answers"][operation][kind].as_u64().expect(&said));
        has(&said, &[&format!("  {operation}: Some(Done) {valid}, None {refused}")]);
    }
}

pub fn a_record_with_a_stale_receipt_shrinks_and_replays() {
    let (package, broken) = (Package::new("stale-receipt", ""), ("receipts", "twice"));
    has(&package.run(broken, "squall run --seed 1", 12), &["done twice", " 4 operations"]);
    let path = package.0.join(package.record());
    let text = std::fs::read_to_string(&path).expect("a record");
    has(&text, &["$Take.Jobs.*.", " spent else Take("]);
    has(&package.run(broken, &format!("squall replay {}", package.record()), 12), &["done twice"]);
    package.run(("receipts", ""), "seeds", 0);
    std::fs::write(&path, text.replace("spent else", "spnt else")).expect("a file");
    has(
        &package.run(broken, "seeds", 101),
        &["found `spnt`, expected own, other, spent or a number"],
    );
}

pub fn types_that_serde_does_not_describe_are_drawn() {
    let package = Package::new("shapes", &format!("sometimes: {SHAPES:?},"));
    has(
        &package.run(("shapes", ""), "squall run --seeds 4", 0),
        &["  no-fields: () ", "  mail: () "],
    );
    has(
        &package.run(("no-example", ""), "", 2),
        &["the operation mail cannot be drawn", "is enough: add `.example(value)`"],
    );
}

pub fn plain_bugs_are_found() {
    let package = Package::new("plain-bugs", "");
    let run = "squall run --seeds 999 --fail-fast --jobs 1 --shrink 0";
    for mistake in ["overflow", "empty", "long", "deep"] {
        has(&package.run(("store", mistake), run, 12), &["Store panics in `apply`", mistake]);
    }
    package.run(("store", "placeholder"), "brief --exact", 0);
    has(
        &package.run(("store", "query"), "brief --exact", 101),
        &["for `Get(", "`query` answers {", "shrunk to"],
    );
}

pub fn the_order_of_a_hash_map_counts_only_if_it_decides() {
    let package = Package::new("order", "engine: (snapshot_entries: 5),");
    package.run(("store", ""), "squall run scenarios/brief.ron snapshots/any --seed 1", 0);
    package.run(("store", "order"), "squall run --seeds 999 --fail-fast --jobs 1", 13);
    for _ in 0..3 {
        has(
            &package.run(("store", "order"), "seeds", 101),
            &["nondeterminism", "states after `Keep(", "`listed[", "\" in one and \""],
        );
    }
}
