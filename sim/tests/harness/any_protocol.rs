//! Protocols with their own requests, models, rules and names: the example `gossip`, and a queue at
//! one node.

#[path = "../../examples/gossip/tests/storm.rs"]
mod gossip;

use std::collections::VecDeque;
use std::process::ExitCode;

use serde::{Deserialize, Serialize};
use squall_sim::protocol::{Answer, Id, Io, Protocol, Serves, Store, Storm};

use crate::protocols::Lone;
use crate::{CRASHES, Package, has, mistake};

const RUMOURS: &str = include_str!("../../examples/gossip/scenarios/rumours.ron");

#[derive(Debug)]
struct Queue(VecDeque<u64>);

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Job {
    Add(u64),
    Take,
}

fn step(queue: &mut VecDeque<u64>, job: Job) -> Option<u64> {
    match job {
        Job::Add(job) if queue.len() < 3 => queue.push_back(job),
        Job::Add(_) => return None,
        Job::Take => return queue.pop_front(),
    }
    Some(queue.len() as u64)
}

impl Protocol for Queue {
    type Message = ();
    type Record = (Id, Job);

    const KINDS: &[&str] = &["Nothing"];

    fn start(records: Vec<(Id, Job)>, io: &mut Io<'_, Self>) -> Self {
        let mut queue = VecDeque::new();
        records.into_iter().for_each(|(_, job)| _ = step(&mut queue, job));
        if io.me() == 1 {
            io.leads(1);
        }
        Self(queue)
    }

    fn written(&mut self, (id, job): (Id, Job), io: &mut Io<'_, Self>) {
        io.reply(id, step(&mut self.0, job));
    }
}

impl Serves for Queue {
    type Request = Job;
    type Answer = Option<u64>;

    fn serve(&mut self, id: Id, job: Job, io: &mut Io<'_, Self>) {
        match mistake() {
            "unlisted" => io.send_to_all(()),
            "answer" => io.answer(id, Answer::Done),
            _ if io.me() != 1 => io.redirect(id, Some(1)),
            "memory" => self.written((id, job), io),
            _ => io.write(&(id, job)),
        }
    }

    fn is_read(job: &Job) -> bool {
        matches!(job, Job::Take) && mistake() == "no-read"
    }
}

pub fn main(system: &str) -> Option<ExitCode> {
    let demand = |holds: bool| if holds { Ok(()) } else { Err("not so".to_owned()) };
    let lone = Storm::<Lone>::new("Lone");
    Some(match system {
        "gossip" => gossip::main(),
        "queue" => Storm::<Queue>::serving("queue").model(VecDeque::new(), step).main(),
        "unserved" => Storm::<Queue>::new("queue").main(),
        "misplaced" => lone.without("Get").main(),
        "weak" => lone.without_model().main(),
        "stored" => lone.model(Store::default(), |store, operation| store.apply(&operation)).main(),
        "checked" => lone
            .check("few-calls", move |calls| demand(calls.len() < 3 || mistake() != "many"))
            .main(),
        "pinging" => Storm::<Lone>::without_requests("Lone")
            .eventually("pinged", move |nodes, calls| {
                demand(calls.is_empty() && nodes[1].1.pings > 30)
            })
            .eventually("even", move |nodes, _| {
                demand(nodes[1].1.pings.is_multiple_of(2) || mistake() != "flaps")
            })
            .main(),
        _ => return None,
    })
}

fn with_rumours(name: &str, text: &str) -> Package {
    let package = Package::new(name, "");
    std::fs::write(package.0.join("rumours.ron"), text).expect("a file");
    package
}

pub fn a_gossip_map_passes_and_its_bugs_break_its_own_rules() {
    let (package, sound) = (with_rumours("gossip", RUMOURS), ("gossip", ""));
    package.run(sound, "squall scenario lint rumours.ron", 0);
    // A fault that hits nobody would make the campaign vacuous.
    package.run(sound, "squall run rumours.ron --strict", 0);
    package.run(sound, "squall run stray-messages general --seed 1", 0);
    for (bug, rule) in [
        ("silent", "check converged: "),
        ("tie", "check converged: "),
        ("hasty", "check nothing-lost: "),
    ] {
        let hunt = format!(
            "squall hunt rumours.ron --seed 1 --runs 64 --failures 1 --shrink 0 --out {bug}"
        );
        has(&package.run(("gossip", bug), &hunt, 11), &[rule, "n1 is Node { map: {"]);
    }

    package.run(("gossip", "silent"), "squall run rumours.ron --seed 1 --shrink 0", 11);
    let replay =
        format!("squall replay {} --kind Pull --kind client --until 200ms", package.record());
    has(&package.run(sound, &replay, 0), &["n1 -> n2 Pull", "Set { key: ", "Stored(("]);
}

pub fn misspelt_names_of_a_protocol_are_refused_at_their_place() {
    let single = r#"Message(from: All, to: All, kind: "Posh", fate: Lost)"#;
    for (right, wrong, expected) in [
        (
            "[\"Push",
            "[\"Posh",
            r#":8:72: found `"Posh"`, expected a kind of message: "Pull", "Push"; did you mean "Push"?"#,
        ),
        (
            "[\"Push",
            "[\"vote",
            r#":8:72: found `"vote"`, expected a kind of message: "Pull", "Push""#,
        ),
        (
            "(\"Pull",
            "(\"Pul",
            r#":10:46: found `who` "Pul", expected a kind of message: "Pull", "Push""#,
        ),
        (
            "(\"over",
            "(\"ovr",
            r#":9:42: found `who` "ovrwritten", expected one of the protocol's `MARKS`, which are ["overwritten"]"#,
        ),
        (
            "lasts: \"50ms\", what: PowerLoss(Met)",
            &format!("what: {single}"),
            r#""Posh", expected a kind of message: "Pull""#,
        ),
        ("Set:", "Sat:", ":6:18: found `Sat`, expected one of the operations Set, Get"),
    ] {
        let package = with_rumours("misspelt-names", &RUMOURS.replace(right, wrong));
        has(&package.run(("gossip", ""), "squall run rumours.ron", 2), &[expected]);
        has(&package.run(("gossip", ""), "squall scenario lint rumours.ron", 2), &[expected]);
    }

    let waits_for = |kind| {
        Package::new(
            "misspelt-names",
            &format!(
                "faults: [(when: On(event: Sent, who: With({kind:?}, Any)), what: Kill(Met))],"
            ),
        )
    };

    has(
        &waits_for("Ping").run(("lone", ""), "squall run", 2),
        &["or one that the protocol lists in `KINDS`"],
    );
    has(&waits_for("vote").run(("plain", ""), "squall run", 2), &["Sent, expected another event"]);
}

pub fn a_protocol_is_judged_by_its_own_model_and_rules() {
    let package = Package::new("own-rules", CRASHES);
    for (system, mistake, code, expected) in [
        ("queue", "", 0, ""),
        ("queue", "memory", 10, "a restarted leader gives a wrong answer to `"),
        ("queue", "no-read", 12, "found that Take changes the state"),
        (
            "queue",
            "unlisted",
            12,
            "found a message of the kind \"message\", expected one of `KINDS`",
        ),
        ("queue", "answer", 12, "expected `io.reply`"),
        ("unserved", "", 10, "found no method `request`"),
        ("misplaced", "", 2, "found a call of `without`"),
        ("weak", "memory", 0, ""),
        ("stored", "", 0, ""),
        ("stored", "memory", 10, "linearizability is violated"),
        ("checked", "memory", 10, "linearizability is violated"),
        ("checked", "many", 10, "few-calls does not hold"),
        ("pinging", "", 0, ""),
        ("pinging", "flaps", 11, "check even: it does not hold 12s after"),
    ] {
        has(
            &package.run((system, mistake), "squall hunt --runs 4 --seed 1 --shrink 0", code),
            &[expected],
        );
    }
}

pub fn the_guide_for_protocols_shows_code_that_runs() {
    let sources = [
        include_str!("../../examples/gossip/tests/storm.rs"),
        include_str!("any_protocol.rs"),
        RUMOURS,
    ]
    .concat();
    let blocks = include_str!("../../docs/protocols.md")
        .split("```")
        .filter_map(|block| block.split_once('\n'));
    for (_, block) in blocks.filter(|(language, _)| ["rust", "ron"].contains(language)) {
        block.lines().for_each(|line| {
            assert!(sources.contains(line.trim()), "found no source with {line:?}")
        });
    }
}
