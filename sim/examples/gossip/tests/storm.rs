//! A map in which the last writer wins, spread by gossip. Its replicas converge, and it loses no
//! answered write.
//!
//! `BUG=silent cargo test` plants a bug, and so do `BUG=tie` and `BUG=hasty`.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_sim::protocol::{Call, Id, Io, Outcome, Protocol, Serves, Storm};

/// A logical clock, and the writer's id to break ties.
type Stamp = (u64, u64);
type Map = BTreeMap<u8, (Stamp, u64)>;

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Request {
    Set { key: u8, value: u64 },
    Get { key: u8 },
}

#[derive(Clone, Debug)]
enum Answer {
    Stored(Stamp),
    Value(Option<u64>),
}

#[derive(Clone, Debug)]
enum Message {
    Pull,
    Push(Map),
}

#[derive(Debug, Default)]
struct Node {
    map: Map,
    clock: u64,
}

impl Node {
    fn merge(&mut self, key: u8, (stamp, value): (Stamp, u64), io: &mut Io<'_, Self>) {
        self.clock = self.clock.max(stamp.0);
        let known = self.map.entry(key).or_insert((stamp, value));
        if bug("tie") && known.0.0 == stamp.0 {
            return;
        }
        if known.0 < stamp {
            *known = (stamp, value);
            io.mark("overwritten");
        }
    }
}

impl Protocol for Node {
    type Message = Message;
    type Record = (Id, u8, (Stamp, u64));

    const KINDS: &[&str] = &["Pull", "Push"];
    const MARKS: &[&str] = &["overwritten"];

    fn start(records: Vec<Self::Record>, io: &mut Io<'_, Self>) -> Self {
        let mut node = Self::default();
        records.into_iter().for_each(|(_, key, entry)| node.merge(key, entry, io));
        node.timer(io);
        node
    }

    fn timer(&mut self, io: &mut Io<'_, Self>) {
        io.send_to_all(Message::Pull);
        io.wake_after(Duration::from_millis(100));
    }

    fn message(&mut self, from: u64, message: Message, io: &mut Io<'_, Self>) {
        match message {
            Message::Pull if bug("silent") => {}
            Message::Pull => io.send(from, Message::Push(self.map.clone())),
            Message::Push(map) => {
                map.into_iter().for_each(|(key, entry)| self.merge(key, entry, io))
            }
        }
    }

    fn written(&mut self, (id, key, entry): Self::Record, io: &mut Io<'_, Self>) {
        self.merge(key, entry, io);
        io.reply(id, Answer::Stored(entry.0));
    }
}

impl Serves for Node {
    type Request = Request;
    type Answer = Answer;

    fn serve(&mut self, id: Id, request: Request, io: &mut Io<'_, Self>) {
        match request {
            Request::Get { key } => {
                io.reply(id, Answer::Value(self.map.get(&key).map(|entry| entry.1)))
            }
            Request::Set { key, value } => {
                self.clock += 1;
                let record = (id, key, ((self.clock, io.me()), value));
                if bug("hasty") {
                    return self.written(record, io);
                }
                io.write(&record);
            }
        }
    }

    fn is_read(request: &Request) -> bool {
        matches!(request, Request::Get { .. })
    }
}

fn converged(nodes: &[(u64, &Node)], _: &[Call<Request, Answer>]) -> Result<(), String> {
    let differing = nodes.windows(2).find(|two| two[0].1.map != two[1].1.map);
    differing.map_or(Ok(()), |two| Err(format!("the nodes {} and {} differ", two[0].0, two[1].0)))
}

/// A node has each write that it has answered, or a later one.
fn nothing_lost(nodes: &[(u64, &Node)], calls: &[Call<Request, Answer>]) -> Result<(), String> {
    for call in calls {
        if let (Request::Set { key, .. }, Outcome::Ok(Answer::Stored(stamp))) =
            (&call.request, &call.outcome)
            && let Some((id, node)) = nodes.iter().find(|(id, _)| call.node == Some(*id))
            && node.map.get(key).is_none_or(|entry| entry.0 < *stamp)
        {
            return Err(format!("node {id} has lost {:?}", call.request));
        }
    }
    Ok(())
}

/// A read gives only values that a client has sent.
fn nothing_invented(calls: &[Call<Request, Answer>]) -> Result<(), String> {
    let was_sent = |read| {
        calls.iter().any(|call| matches!(call.request, Request::Set { value, .. } if value == read))
    };
    let wrong = calls.iter().find(
        |call| matches!(call.outcome, Outcome::Ok(Answer::Value(Some(read))) if !was_sent(read)),
    );
    wrong.map_or(Ok(()), |call| Err(format!("nobody has sent the value in {call:?}")))
}

pub fn main() -> std::process::ExitCode {
    Storm::<Node>::serving("gossip")
        .bundled(["blackout"])
        .eventually("converged", converged)
        .eventually("nothing-lost", nothing_lost)
        .check("nothing-invented", nothing_invented)
        .main()
}

fn bug(name: &str) -> bool {
    static BUG: std::sync::LazyLock<String> =
        std::sync::LazyLock::new(|| std::env::var("BUG").unwrap_or_default());
    *BUG == name
}
