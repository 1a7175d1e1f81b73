//! An application on handles: `tend`, tasks, rules, clients, service code and versions, each with a
//! mistake.

use std::process::ExitCode;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use squall_raft::applier::StateMachine;
use squall_raft::applier::snapshot::{Part, RestoreError};
use squall_raft::server::env::Env;
use squall_raft::server::handle::Replicated;
use squall_raft::{Applying, Consistency, Failure, Machine, Raft};
use squall_sim::{Context, Sim, Storm};

use crate::jobs::{self, Acting, Answer, Command, Queue};
use crate::{Package, has, mistake};

/// Version 2 adds twice as much.
#[derive(Default, Serialize, Deserialize)]
struct Total<const VERSION: u32> {
    total: u64,
    #[serde(skip)]
    unsaved: u64,
    unanswered: u64,
}

impl<const VERSION: u32> Machine for Total<VERSION> {
    type Command = u8;
    type Answer = u64;
    const VERSION: u32 = VERSION;

    fn apply(&mut self, add: u8, at: &Applying) -> u64 {
        assert!(mistake() != "term" || at.term.0 == 1, "a new term");
        self.unsaved += u64::from(mistake() == "unsaved");
        self.unanswered = self.unsaved;
        self.total +=
            u64::from(add) * u64::from(if mistake() == "version" { VERSION } else { at.version });
        self.total
    }

    fn query(&self, add: u8) -> Option<u64> {
        (mistake() == "query" && add == 0).then_some(self.total)
    }

    async fn tend<E: Env>(_: Raft<Self, E>) {
        if mistake() == "tokio" {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }
}

/// A database without a state.
#[derive(Clone)]
struct Database;

impl StateMachine for Database {
    fn apply(&mut self, _: &[u8]) -> Bytes {
        "done".into()
    }

    fn query(&self, _: &[u8]) -> Bytes {
        Bytes::new()
    }

    fn digest(&self) -> u64 {
        0
    }

    fn save(&self, _: Option<&[u8]>) -> Option<Part> {
        (mistake() != "unsaved").then(|| Part { bytes: "empty".into(), next: None })
    }

    fn restore(&mut self, _: &[u8]) -> Result<(), RestoreError> {
        Ok(())
    }
}

impl Replicated for Database {
    type Command = u8;
    type Answer = ();
    type State = Self;
    type Inner = Self;

    fn encode(command: u8) -> Result<Bytes, Failure> {
        Ok(vec![command].into())
    }

    fn can_read(_: &[u8]) -> bool {
        mistake() != "unreadable"
    }

    fn decode(answer: Bytes) -> Result<(), String> {
        if answer.is_empty() { Err("it is no query".to_owned()) } else { Ok(()) }
    }

    fn state(inner: &Self) -> Option<&Self> {
        Some(inner)
    }
}

async fn careless(raft: Raft<Queue, Sim>, command: Command, _: Context) -> Result<Answer, Failure> {
    let hasty = raft.within(Duration::from_millis(60));
    if matches!(command, Command::Count) && mistake() == "local" && raft.status().is_leader() {
        return raft
            .read_with(Consistency::Local, |queue| queue.query(command).expect("a query"))
            .await;
    }

    if matches!(command, Command::Ack(_)) && mistake() == "deadlock" {
        std::future::pending::<()>().await;
    }
    match (hasty.apply(command.clone()).await, mistake(), &command) {
        // An acknowledgement is idempotent.
        (Err(unknown @ Failure::Unknown { .. }), "", Command::Ack(_)) => {
            drop(hasty.apply(command).await);
            Err(unknown)
        }
        (Err(unknown @ Failure::Unknown { .. }), "retry", _) => {
            Ok(raft.apply(command).await.map_err(|_| unknown)?.answer)
        }
        (Err(_), "denial", _) => Err(Failure::Stopped),
        (result, ..) => Ok(result?.answer),
    }
}

/// The `main` of a user's test target.
pub fn main(system: &str) -> ExitCode {
    let (queue, total) = (Storm::<Queue>::new(), Storm::<Total<2>>::new());
    let counts_on_its_job = async |raft: Raft<Queue, Sim>, cx: Context| {
        raft.apply(Command::Push).await?;
        cx.sleep(Duration::from_millis(200)).await;
        assert!(raft.apply(Command::Take).await?.answer != Answer::Nothing, "its job is gone");
        Ok(())
    };
    let knows = |(): &mut (), command: &Command, _: &Answer| match command {
        Command::Expire(_) if mistake() == "panic" => unreachable!("it is left out"),
        Command::Expire(_) => Err("it is left out".to_owned()),
        _ => Ok(()),
    };

    match system {
        "app" => jobs::storm().main(),
        "app-alone" => jobs::storm()
            .rule("at most one worker acts", |acting: &[Acting]| acting.len() <= 1)
            .main(),
        "app-client" => queue.without("Push").client("Own", counts_on_its_job).main(),
        "app-without" => queue.without("Expire").check("known", (), knows).main(),
        "app-internal" => queue.internal("Expire").check("known", (), knows).main(),
        "app-acked" => queue
            .check("no ack", (), |(), command, answer| {
                if matches!((command, answer), (Command::Ack(_), Answer::Done)) {
                    Err("one is done".to_owned())
                } else {
                    Ok(())
                }
            })
            .main(),
        "app-service" => queue.service(careless).main(),
        "app-useless" => total
            .client("Audit", async |_, _| Err(Failure::Invalid("a wrong name".to_owned())))
            .main(),
        "app-unwritable" => queue
            .service(async |raft, it, cx| {
                if matches!(it, Command::Count) {
                    careless(raft, it, cx).await
                } else {
                    Err(Failure::Stopped)
                }
            })
            .main(),
        "app-database" => {
            Storm::<Database>::on_disk("database", |_| Ok::<_, String>(Database)).main()
        }
        "app-task" => total
            .task("Sweep", async |_, _| Err(Failure::Stopped))
            .rule("swept", |_: &[u8]| false)
            .client("Wait", async |_, _| std::future::pending().await)
            .main(),
        "app-total" => total.main(),
        "app-bare" => total.bare_nodes().main(),
        "app-rules" => total
            .invariant("small", |it| it.total < 9)
            .invariant("other", |it| it.total != 4)
            .main(),
        "app-upgrade" => total.upgrade_from(Storm::<Total<1>>::new()).main(),
        "app-stranger" => total.upgrade_from(queue).main(),
        other => panic!("no system {other}"),
    }
}

const CUT: &str =
    r#"faults: [(when: At("1s"), lasts: "800ms", what: Cut(OneWay(from: Others, to: Leader)))],"#;

const FIND: &str = "squall run --seeds 999 --jobs 1 --fail-fast --shrink 0";

fn package(name: &str, fields: &str) -> Package {
    let package = Package::new(name, "");
    let clients = r#"[Kv(count: 4, load: Closed(think: ("30ms", "90ms")))]"#;
    let text = format!(r#"Scenario({fields} nodes: 3, safety: "2s", clients: {clients})"#);
    std::fs::write(package.0.join("scenarios/brief.ron"), text).expect("a file");
    package
}

pub fn the_queue_of_the_guide_passes_and_shows_its_own_things() {
    let (guide, code) = (include_str!("../../docs/state-machines.md"), include_str!("jobs.rs"));
    let squeezed = |text: &str| text.replace([' ', '\n'], "");
    for paragraph in code.split("\n\n").skip(1) {
        assert!(squeezed(guide).contains(&squeezed(paragraph)), "the guide lacks:\n{paragraph}");
    }

    let package = Package::new("app", "");
    let scenario = guide
        .split("```ron\n")
        .nth(1)
        .and_then(|rest| rest.split("```").next())
        .expect("a scenario");
    std::fs::write(package.0.join("scenarios/brief.ron"), scenario).expect("a file");
    package.run(("app", ""), "", 0);
    package.run(("app", ""), "squall run handles/recovery --seeds 3", 0);

    let said = package.run(
        ("app", ""),
        "squall replay scenarios/brief.ron --seed 1 --trace --state-at 1900ms",
        0,
    );
    has(
        &said,
        &[
            "has the state (waiting: [",
            "logs INFO harness::jobs: expires receipt=",
            "holds `Acting { term: ",
            "`Push`",
        ],
    );
    assert!(!said.contains("b\""), "{said}");
}

pub fn a_rule_across_members_finds_a_deposed_worker() {
    let said =
        package("app-alone", &CUT.replace("OneWay(from: Others, to: Leader)", "Isolate(Leader)"))
            .run(("app-alone", ""), FIND, 10);
    has(
        &said,
        &[
            "\"at most one worker acts\" is violated",
            "these facts break the rule: `Acting { term: ",
        ],
    );
}

pub fn the_record_of_an_async_client_shrinks() {
    let (package, system) = (package("app-client", ""), ("app-client", ""));
    has(
        &package.run(system, "", 101),
        &["Queue panics in a client: its job is gone", "shrunk to: 1 node,", "2 operations"],
    );
    let replay = format!("squall replay {}", package.record());
    has(&package.run(system, &replay, 12), &["`@Own "]);
    has(&package.run(("app", ""), &replay, 2), &["it has no client \"Own\""]);
}

pub fn service_code_must_keep_the_promises_of_apply() {
    let package = package("app-service", CUT);
    package.run(("app-service", ""), "", 0);
    has(
        &package.run(("app-service", "retry"), FIND, 10),
        &["takes effect twice", " carries out `"],
    );
    has(&package.run(("app-service", "denial"), FIND, 10), &["excludes that"]);
    has(&package.run(("app-service", "deadlock"), FIND, 11), &["has not returned from `Ack("]);
    let paused = self::package(
        "app-paused",
        &CUT.replace("Cut(OneWay(from: Others, to: Leader))", "Pause(Leader)"),
    );
    has(&paused.run(("app-service", "local"), FIND, 10), &["no state in that time"]);
}

pub fn two_versions_meet() {
    let package = package("app-upgrade", "");
    package.run(("app-upgrade", ""), "", 0);
    // An old member cannot read a query of version 2, which is no mistake.
    package.run(("app-upgrade", "query"), "squall run --seeds 20", 0);
    has(
        &package.run(("app-upgrade", "version"), FIND, 10),
        &["differ in their answers to `", "they run different versions"],
    );
    has(
        &package.run(("app-stranger", ""), "", 2),
        &["found an old version named Queue, expected Total"],
    );
}

pub fn terms_are_real_unless_bare_nodes_serve() {
    let package = package("app-term", CUT);
    has(&package.run(("app-total", "term"), FIND, 12), &["Total panics in `apply`: a new term"]);
    has(
        &package.run(("app-total", "tokio"), "squall run --seed 1", 0),
        &["cannot be simulated", "1 of 1 run had bare nodes"],
    );
    let said = package.run(
        ("app-bare", "term"),
        "squall replay scenarios/brief.ron --seed 1 --kind client --state-at 1s",
        0,
    );
    has(&said, &["has the state (total: ", "this run has bare nodes"]);
    assert!(!said.contains("b\""), "{said}");
}

pub fn replicas_differ_in_a_field_that_no_answer_shows() {
    has(
        &package("app-field", "").run(("app-total", "unsaved"), FIND, 10),
        &["a copy from a snapshot", "`unanswered` is "],
    );
    let fields = r#"engine: (snapshot_entries: 5), faults: [(when: At("1s"), lasts: "50ms", what: Kill(Follower))],"#;
    has(
        &package("app-field", fields).run(("app-total", "unsaved"), FIND, 10),
        &["differ in their states after `", "`unanswered` is "],
    );
}

pub fn an_open_record_excuses_only_its_own_rule() {
    let (package, system) = (package("app-rules", ""), ("app-rules", ""));
    package.run(system, "squall run --seed 1 --shrink 0", 10);
    let path = package.0.join(package.record());
    let text = std::fs::read_to_string(&path).expect("a record");
    std::fs::write(&path, text.replace("status: New", "status: Open(\"known\")")).expect("a file");
    let said =
        package.run(system, "squall hunt --runs 8 --seed 1 --shrink 0 --out new --known seeds", 10);
    has(&said, &["\"small\"", "\"other\"", "recorded in seeds/"]);
}

pub fn a_check_need_not_know_an_operation_that_is_left_out() {
    let package = package("app-without", "");
    for (mistake, code) in [("", 10), ("panic", 12)] {
        has(
            &package.run(("app-without", mistake), "squall run --seeds 8", 0),
            &["it is left out", "name it by `internal`"],
        );
        has(&package.run(("app-internal", mistake), FIND, code), &["it is left out"]);
    }
}

pub fn a_record_with_a_renamed_field_of_an_answer_is_refused() {
    let (package, system) = (package("app-renamed", ""), ("app-acked", ""));
    package.run(system, FIND, 10);
    let path = package.0.join(package.record());
    let text = std::fs::read_to_string(&path).expect("a record");
    std::fs::write(&path, text.replace("Job.receipt", "Job.ticket")).expect("a file");
    has(
        &package.run(system, "seeds", 101),
        &["no answer has $Take.Job.ticket now", "$Take.Job.receipt"],
    );
}
