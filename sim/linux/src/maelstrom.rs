//! Maelstrom's protocol. A node reads messages from its standard input and prints its own, each as
//! one line of JSON. The clients of its workloads are no programs, but print operations as those
//! do.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use serde_json::{Value, json};
use squall_entropy::{Entropy, Owner, Stream};

use crate::command::address_of_client;
use crate::kernel::{Kernel, MS, SECOND};
use crate::{Exit, Report, Segment, address_of};

/// The sender of `init`.
const OPERATOR: &str = "c0";

const KEYS: u64 = 3;
const TIMEOUT_NS: u64 = SECOND;
const THINK_NS_MAX: u64 = 120 * MS;

/// The errors after which an operation has certainly not happened.
const DEFINITE_ERRORS: [u64; 9] = [1, 10, 11, 12, 14, NO_SUCH_KEY, 21, OTHER_VALUE, 30];
const NO_SUCH_KEY: u64 = 20;
const OTHER_VALUE: u64 = 22;

/// The types of messages that get labels of their own.
const TYPES_MAX: usize = 200;

/// A workload of Maelstrom.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Workload {
    /// Each node returns what it was sent.
    Echo,
    /// Reads, writes and compare-and-sets, which must be linearizable.
    LinKv,
}

/// The standard streams of one start of a node.
pub(crate) struct Streams {
    node: u64,
    nodes: u64,
    /// The messages that wait for its `init_ok`. `None` after that.
    early: Option<Vec<Segment>>,
}

/// A type of messages for as long as this process lives.
fn label(kind: &str) -> &'static str {
    static TYPES: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let mut types = TYPES.lock().unwrap_or_else(PoisonError::into_inner);
    if !types.contains(kind) && types.len() < TYPES_MAX {
        types.insert(kind.to_owned().leak());
    }
    types.get(kind).copied().unwrap_or("message")
}

/// The fields of a message's body without its type, for people.
pub(crate) fn fields_of(line: &[u8]) -> String {
    let message: Value = serde_json::from_slice(line).unwrap_or_default();
    let fields =
        message["body"].as_object().into_iter().flatten().filter(|(name, _)| *name != "type");
    let fields = fields.map(|(name, value)| match value.to_string() {
        long if long.len() > 40 => format!(" {name}={}...", &long[..long.floor_char_boundary(37)]),
        short => format!(" {name}={short}"),
    });
    fields.collect()
}

impl Streams {
    pub fn open(kernel: &mut Kernel, node: u64, nodes: u64) -> Self {
        let (id, ids) =
            (format!("n{node}"), Vec::from_iter((1..=nodes).map(|it| format!("n{it}"))));
        let body = json!({ "type": "init", "msg_id": 1, "node_id": id, "node_ids": ids });
        kernel.open_input();
        kernel.feed_line(
            json!({ "id": 0, "src": OPERATOR, "dest": id, "body": body }).to_string().as_bytes(),
        );
        Self { node, nodes, early: Some(Vec::new()) }
    }

    pub fn deliver(&mut self, kernel: &mut Kernel, message: &Segment) {
        match &mut self.early {
            Some(early) => early.push(message.clone()),
            None => kernel.feed_line(&message.bytes),
        }
    }

    /// The message in a line of the standard output, if it has to travel. An error ends the run.
    pub fn printed(
        &mut self,
        kernel: &mut Kernel,
        line: String,
    ) -> Result<Option<Segment>, Box<Report>> {
        let wrong = |expected: &str| {
            let line = &line[..line.floor_char_boundary(150)];
            Report::Misuse(format!("prints {line}; expected {expected}")).into()
        };
        let message: Value = serde_json::from_str(&line).unwrap_or_default();
        let [Some(_), Some(to), Some(kind)] =
            [&message["src"], &message["dest"], &message["body"]["type"]].map(Value::as_str)
        else {
            return Err(wrong(
                "JSON with `src`, `dest` and `body.type`; a log belongs on standard error",
            ));
        };

        let number = |prefix| to.strip_prefix(prefix)?.parse::<u8>().ok();
        let to = match (number('n').map(u64::from), number('c')) {
            _ if to == OPERATOR && kind != "init_ok" => return Err(wrong("`init_ok`")),
            _ if to == OPERATOR => {
                self.early.take().iter().flatten().for_each(|it| kernel.feed_line(&it.bytes));
                return Ok(None);
            }
            (Some(node), _) if (1..=self.nodes).contains(&node) => address_of(node),
            (_, Some(client)) => address_of_client(client),
            _ if ["lin-kv", "seq-kv", "lww-kv", "lin-tso"].contains(&to) => {
                let exit = Exit::Unsupported(format!("uses Maelstrom's service {to}"));
                return Err(Report::Ended(0, Box::new(exit.into())).into());
            }
            _ => return Err(wrong("a client or one of `node_ids` as `dest`")),
        };
        Ok(Some(Segment::message([address_of(self.node), to], label(kind), line)))
    }
}

/// A client. It has one request at a time, and tries the next node if its own does not serve.
pub(crate) struct Caller {
    workload: Workload,
    number: u8,
    node: u64,
    nodes: u64,
    draws: Stream,
    /// The id of its last request, which is also the value that this writes.
    id: u64,
    /// The operation that waits for its answer.
    open: Option<Value>,
    /// The last value that it has seen of each key.
    seen: [u64; KEYS as usize],
    pub due_ns: u64,
}

impl Caller {
    /// Its ids follow those of its last start.
    pub fn new(
        workload: Workload,
        number: u8,
        nodes: u64,
        [entropy, now_ns]: [u64; 2],
        last: Option<Self>,
    ) -> Self {
        let id = last.map_or(u64::from(number) * 1_000_000, |last| last.id);
        let (node, draws) =
            (u64::from(number - 1) % nodes + 1, Entropy::new(entropy ^ id).stream(Owner::Boot, 0));
        Self { workload, number, node, nodes, draws, id, open: None, seen: [0; _], due_ns: now_ns }
    }

    /// Acts at its deadline. Returns a line that it prints, and perhaps a request.
    pub fn act(&mut self, now_ns: u64) -> (String, Option<Segment>) {
        if self.open.is_some() {
            self.node = self.node % self.nodes + 1;
            return (self.finish("info", now_ns), None);
        }

        self.id += 1;
        let (id, key) = (self.id, self.draws.below(KEYS));
        let from = self.seen[key as usize];
        let (kind, f, value, mut body) = match (self.workload, self.draws.below(5)) {
            (Workload::Echo, _) => (
                "echo",
                "echo",
                json!(format!("text {id}")),
                json!({ "echo": format!("text {id}") }),
            ),
            (_, 0 | 1) => ("read", "get", Value::Null, json!({ "key": key })),
            (_, 2 | 3) => ("write", "put", json!(id), json!({ "key": key, "value": id })),
            _ => ("cas", "cas", json!([from, id]), json!({ "key": key, "from": from, "to": id })),
        };
        (body["type"], body["msg_id"]) = (kind.into(), id.into());
        (self.open, self.due_ns) =
            (Some(json!({ "f": f, "key": key, "value": value })), now_ns + TIMEOUT_NS);

        let (from, to) = (format!("c{}", self.number), format!("n{}", self.node));
        let request = json!({ "id": id, "src": from, "dest": to, "body": body }).to_string();
        let ends = [address_of_client(self.number), address_of(self.node)];
        (self.line("invoke"), Some(Segment::message(ends, kind, request)))
    }

    /// Takes a message. Returns a line that it prints, unless the message is late.
    pub fn receive(&mut self, message: &Segment, now_ns: u64) -> Option<String> {
        let message: Value = serde_json::from_slice(&message.bytes).ok()?;
        let body = &message["body"];
        let wrong = |expected: &str| {
            Some(format!("squall: fail found the answer {body}, expected {expected}"))
        };
        let Some(id) = body["in_reply_to"].as_u64() else { return wrong("one with `in_reply_to`") };
        let open = self.open.as_mut().filter(|_| id == self.id)?;

        // A field that is 0 may be left out.
        let outcome =
            match (open["f"].as_str()?, body["type"].as_str()?, body["code"].as_u64().unwrap_or(0))
            {
                ("echo", "echo_ok", _) if body["echo"] == open["value"] => "ok",
                ("put", "write_ok", _) | ("cas", "cas_ok", _) | ("get", "error", NO_SUCH_KEY) => {
                    "ok"
                }
                ("get", "read_ok", _) => {
                    open["value"] = body["value"].clone();
                    "ok"
                }
                ("cas", "error", NO_SUCH_KEY | OTHER_VALUE) => "fail",
                (_, "error", code) => {
                    self.node = self.node % self.nodes + 1;
                    if DEFINITE_ERRORS.contains(&code) { "fail" } else { "info" }
                }
                _ => return wrong(&format!("that to {} {}", open["f"], open["value"])),
            };
        if outcome == "ok" {
            self.seen[open["key"].as_u64()? as usize] = open["value"].as_u64().unwrap_or(id);
        }
        Some(self.finish(outcome, now_ns))
    }

    fn finish(&mut self, outcome: &str, now_ns: u64) -> String {
        let line = self.line(outcome);
        (self.open, self.due_ns) = (None, now_ns + self.draws.between(MS, THINK_NS_MAX));
        line
    }

    fn line(&self, kind: &str) -> String {
        let mut event = self.open.clone().unwrap_or_default();
        event["type"] = kind.into();
        match (self.workload, kind) {
            (Workload::LinKv, _) => event.to_string(),
            (Workload::Echo, "ok") => "squall: progress".to_owned(),
            (Workload::Echo, "invoke") => format!("asks for {}", event["value"]),
            (Workload::Echo, _) => "gets no echo".to_owned(),
        }
    }
}
