//! `squallctl` as a process, beside members on loopback.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, SanType, date_time_ymd,
};
use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;
use squall_raft::server::network::Tls;
use squall_raft::server::stores::{MemLog, MemSnapshots, export_stores};
use squall_raft::{Applying, Builder, Folder, Machine, Raft};
use squall_services::commit_log::{CommitLog, DistributedLog};

use crate::LONG;

/// A command that panics.
const POISON: u64 = 666;

/// A sum that cannot be written.
const UNWRITABLE: u64 = 13;

fn write_sum<S: Serializer>(sum: &u64, to: S) -> Result<S::Ok, S::Error> {
    if *sum == UNWRITABLE {
        Err(serde::ser::Error::custom("an unlucky sum"))
    } else {
        to.serialize_u64(*sum)
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Counter(#[serde(serialize_with = "write_sum")] u64);

impl Machine for Counter {
    type Command = u64;
    type Answer = u64;
    fn apply(&mut self, add: u64, _: &Applying) -> u64 {
        assert_ne!(add, POISON, "a planned panic");
        self.0 += add;
        self.0
    }
}

/// The working folder of one test.
struct Desk(PathBuf);

impl Desk {
    fn new(name: &str) -> Self {
        let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join("ctl").join(name);
        drop(fs::remove_dir_all(&path));
        fs::create_dir_all(&path).unwrap();
        Self(path)
    }

    /// The election timeout suits a busy machine.
    fn member(&self, name: &str) -> Builder<Counter> {
        let builder = Raft::builder(self.0.join(name))
            .election_timeout(Duration::from_secs(1))
            .join_within(LONG);
        builder.tune(|config| config.log.segment_bytes = 1 << 20)
    }

    /// Runs the program, and returns its exit code, and standard output followed by standard error.
    async fn run(&self, line: &str) -> (Option<i32>, String) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_squallctl"));
        command.current_dir(&self.0).args(line.split_whitespace());
        let output = tokio::task::spawn_blocking(move || command.output().unwrap()).await.unwrap();
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    async fn ctl(&self, code: i32, line: &str) -> String {
        let (found, said) = self.run(line).await;
        assert_eq!(found, Some(code), "{line}: {said}");
        said
    }

    async fn says(&self, code: i32, line: &str, words: &str) {
        let said = self.ctl(code, line).await;
        assert!(said.contains(words), "{line}: found `{said}`, expected `{words}` in it");
    }

    /// Asks for the status until it has these words.
    async fn comes_to_say(&self, at: &str, words: &str) -> String {
        let until = tokio::time::Instant::now() + LONG;
        loop {
            let (code, said) = self.run(&format!("status {at}")).await;
            if said.contains(words) {
                assert_eq!(code, Some((words != "no problems").into()), "{said}");
                return said;
            }
            assert!(
                tokio::time::Instant::now() < until,
                "found `{said}`, expected `{words}` in it"
            );
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }

    async fn json(&self, code: i32, line: &str) -> Value {
        serde_json::from_str(
            self.ctl(code, &format!("{line} --json")).await.lines().next().unwrap(),
        )
        .unwrap()
    }
}

async fn start(builder: Builder<Counter>) -> Raft<Counter> {
    builder.start().await.unwrap().within(LONG)
}

#[tokio::test]
async fn an_operator_looks_at_a_cluster_and_changes_it() {
    let desk = Desk::new("changes");
    let a = start(desk.member("a").name("alpha")).await;
    let b = start(desk.member("b").join(a.address())).await;
    let c = start(desk.member("c").join(a.address()).learner()).await;
    let at = format!("--at {}", b.address());
    desk.says(0, &format!("status {at}"), " of Counter\nID         NAME   ADDRESS").await;
    desk.says(0, &format!("add {} {at}", c.address()), &format!("node {} is a voter", c.id()))
        .await;
    assert_eq!(desk.json(0, &format!("hand-over {} {at}", c.address())).await["member"], c.id().0);
    assert_eq!(
        desk.json(0, &format!("snapshot {at}")).await["snapshots"].as_array().unwrap().len(),
        3
    );

    let d = start(desk.member("d").join(a.address()).learner()).await;
    a.shutdown().await.unwrap();
    desk.says(1, &format!("status {at}"), &format!("node {} does not answer", a.id())).await;
    desk.says(0, &format!("replace {} {} {at}", a.id(), d.address()), "has replaced").await;
    desk.says(0, &format!("remove {} {at}", b.address()), "is no member any more").await;
    let members = desk.json(0, &format!("members --at {},{}", a.address(), c.address())).await;
    let mut ids = [c.id().0, d.id().0];
    ids.sort_unstable();
    assert_eq!(
        Vec::from_iter(members["members"].as_array().unwrap().iter().map(|member| &member["id"])),
        ids.map(Value::from).each_ref()
    );
}

#[tokio::test]
async fn mistakes_are_named_and_change_nothing() {
    let desk = Desk::new("mistakes");
    let a = start(desk.member("a")).await;
    let at = format!("--at {}", a.address());
    desk.says(2, "status", "found no `--at`").await;
    desk.says(2, &format!("status {at} --authority ca.pem"), "--certificate").await;
    desk.says(1, &format!("remove 7 {at}"), "found no member 7, expected one of").await;
    desk.says(1, &format!("remove {} {at}", a.id()), "found no voters").await;
    assert_eq!(desk.json(1, &format!("hand-over {at}")).await["unknown"], false);
    desk.says(2, "wal repair a", "found a server running here").await;
    a.shutdown().await.unwrap();
    desk.says(1, &format!("status {at}"), "cannot connect to").await;
}

#[tokio::test]
async fn a_survivor_with_stores_of_its_own_begins_a_new_cluster() {
    for (has_log, has_snapshots) in [(true, true), (true, false), (false, true)] {
        let desk = Desk::new(&format!("export-{has_log}-{has_snapshots}"));
        let (mut log, mut snapshots) = (MemLog::new(), MemSnapshots::new());
        let builder = desk
            .member("a")
            .at_new_address(true)
            .tune(|config| config.snapshots.trailing_entries = 1);
        let builder = if has_log { builder.log_store(log.clone()) } else { builder };
        let a =
            start(if has_snapshots { builder.snapshot_store(snapshots.clone()) } else { builder })
                .await;
        for _ in 0..4 {
            a.apply(10).await.unwrap();
            a.snapshot().await.unwrap();
        }
        a.apply(2).await.unwrap();
        a.shutdown().await.unwrap();

        let open = |name| Folder::open(&desk.0.join(name)).unwrap();
        let mut old = open("a");
        let mut export = |has_log: bool, out| {
            export_stores(
                &mut old,
                has_log.then_some(&mut log),
                has_snapshots.then_some(&mut snapshots),
                open(out),
            )
        };
        assert!(
            export(!has_log, "wrong").unwrap_err().to_string().contains("a log store, expected")
        );
        export(has_log, "copy").unwrap();
        desk.says(
            0,
            "wal revive copy --out new --unsafe-new-cluster",
            "start your service in this folder",
        )
        .await;
        assert!(
            export(has_log, "new").unwrap_err().to_string().contains("expected an empty folder")
        );
        assert_eq!(start(desk.member("new")).await.read(|counter| counter.0).await, Ok(42));
    }
}

#[tokio::test]
async fn a_backup_and_a_survivor_each_begin_a_new_cluster() {
    let desk = Desk::new("backup");
    let a = start(desk.member("a")).await;
    let b = start(desk.member("b").join(a.address())).await;
    b.apply(40).await.unwrap();
    let backup = format!("backup monday --at {}", b.address());
    desk.says(0, &backup, "monday has everything up to entry").await;
    desk.says(2, &backup, "monday: found it there already").await;
    b.apply(2).await.unwrap();
    assert_eq!(tokio::join!(a.shutdown(), b.shutdown()), (Ok(()), Ok(())));

    let mut damaged = fs::read(desk.0.join("monday")).unwrap();
    *damaged.last_mut().unwrap() ^= 1;
    fs::write(desk.0.join("damaged"), damaged).unwrap();
    desk.says(2, "restore damaged --out restored", "found a damaged or incomplete backup").await;
    desk.says(2, "restore monday --out a", "a: found files in it").await;
    desk.says(0, "restore monday --out restored", "start your service in this folder").await;
    desk.says(
        0,
        "wal revive b --out revived",
        "squallctl wal revive b --out revived --unsafe-new-cluster",
    )
    .await;
    desk.says(
        0,
        "wal revive b --out revived --unsafe-new-cluster",
        "start your service in this folder",
    )
    .await;
    for (name, sum) in [("restored", 40), ("revived", 42)] {
        desk.ctl(0, &format!("wal inspect {name}")).await;
        let first = start(desk.member(name)).await;
        let second = start(desk.member(&format!("beside-{name}")).join(first.address())).await;
        assert_eq!(second.read(|counter| counter.0).await, Ok(sum));
    }
    ["a", "monday", "restored", "revived"]
        .iter()
        .for_each(|name| assert_private(&desk.0.join(name)));
}

#[tokio::test]
async fn with_tls_nobody_reads_joins_or_changes_members_without_the_right() {
    let desk = Desk::new("tls");
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    fs::write(desk.0.join("ca.pem"), authority.pem()).unwrap();
    let issue = |role: &str, name: &str, days: u64| {
        let (mut params, key) = (CertificateParams::default(), KeyPair::generate().unwrap());
        params.not_after = date_time_ymd(1970, 1, 1)
            + std::time::UNIX_EPOCH.elapsed().unwrap()
            + Duration::from_secs(days * 86_400);
        params
            .subject_alt_names
            .push(SanType::URI(format!("squall:{role}:{name}").try_into().unwrap()));
        fs::write(
            desk.0.join(format!("{name}.pem")),
            params.signed_by(&key, &authority).unwrap().pem(),
        )
        .unwrap();
        fs::write(desk.0.join(format!("{name}.key")), key.serialize_pem()).unwrap();
    };
    for (role, name) in [("member", "a"), ("member", "b"), ("operator", "ada"), ("client", "shop")]
    {
        issue(role, name, 365);
    }
    let file = |name: &str, ending: &str| desk.0.join(format!("{name}.{ending}"));
    let tls =
        |name| Tls::from_files(file("ca", "pem"), file(name, "pem"), file(name, "key")).unwrap();
    let a = start(desk.member("a").tls(tls("a"))).await;
    let b = start(desk.member("b").tls(tls("b")).join(a.address())).await;
    assert_eq!(b.status().name.as_deref(), Some("b"));

    let refusal = async |builder: Builder<Counter>| {
        builder.join(a.address()).join_within(Duration::ZERO).start().await.unwrap_err().to_string()
    };
    assert!(refusal(desk.member("c")).await.contains("TLS"));
    assert!(
        refusal(desk.member("c").tls(tls("shop")))
            .await
            .contains("found a certificate of the client shop, expected one of a member")
    );
    let at = format!("--at {}", a.address());
    let by =
        |name: &str| format!("{at} --authority ca.pem --certificate {name}.pem --key {name}.key");
    desk.says(1, &format!("status {at}"), "TLS").await;
    desk.says(2, &format!("status {}", by("nobody")), "nobody.pem").await;
    desk.says(0, &format!("members {}", by("shop")), b.address()).await;
    for order in ["backup stolen".to_owned(), "hand-over".to_owned(), format!("remove {}", b.id())]
    {
        desk.says(1, &format!("{order} {}", by("shop")), "it needs an operator or a member").await;
    }
    for (role, name) in [("member", "b"), ("operator", "ada")] {
        issue(role, name, 5);
        desk.comes_to_say(
            &by("ada"),
            &format!("{name}.pem: the certificate of {role} {name} expires within 5 days"),
        )
        .await;
        issue(role, name, 365);
        desk.comes_to_say(&by("ada"), "no problems").await;
    }
    desk.says(0, &format!("remove {} {}", b.id(), by("ada")), "is no member any more").await;
}

fn assert_private(path: &Path) {
    // A running member may have removed the file.
    let mode = path.metadata().map_or(0, |found| found.permissions().mode());
    assert_eq!(mode & 0o077, 0, "{} has mode {mode:o}", path.display());
    path.read_dir().into_iter().flatten().for_each(|entry| assert_private(&entry.unwrap().path()));
}

#[tokio::test]
async fn a_folder_that_existed_keeps_its_mode_and_gets_private_files() {
    let desk = Desk::new("modes");
    fs::set_permissions(&desk.0, fs::Permissions::from_mode(0o755)).unwrap();
    let a = start(desk.member("")).await;
    fs::write(desk.0.join("monday.unfinished"), "left by an interrupted backup").unwrap();
    desk.ctl(0, &format!("backup monday --at {}", a.address())).await;
    assert_eq!(desk.0.metadata().unwrap().permissions().mode() & 0o777, 0o755);
    desk.0.read_dir().unwrap().for_each(|entry| assert_private(&entry.unwrap().path()));
}

#[tokio::test]
async fn a_second_backup_of_one_name_leaves_the_first_one_alone() {
    let desk = Desk::new("same-name");
    let a = start(desk.member("a")).await;
    let (draft, line) =
        (desk.0.join("monday.unfinished"), format!("backup monday --at {}", a.address()));
    fs::write(&draft, "the first half").unwrap();
    let first = fs::File::open(&draft).unwrap();
    first.lock().unwrap();
    desk.says(2, &line, "found another backup at work on it").await;
    assert_eq!(
        (fs::read_to_string(&draft).unwrap().as_str(), desk.0.join("monday").exists()),
        ("the first half", false)
    );

    // Another test may start a process meanwhile, which would keep a lock that is only closed.
    first.unlock().unwrap();
    desk.ctl(0, &line).await;
    desk.says(2, &line, "found it there already").await;
    assert!(!draft.exists());
    desk.ctl(0, "restore monday --out restored").await;
}

#[tokio::test]
async fn status_asks_all_given_addresses() {
    let desk = Desk::new("split");
    let (a, other) = tokio::join!(start(desk.member("a")), start(desk.member("other")));
    let b = start(desk.member("b").join(a.address())).await;
    let c = start(desk.member("c").join(a.address()).learner().keep_running_when_removed()).await;
    let with = |second: &Raft<Counter>| format!("--at {},{}", a.address(), second.address());
    desk.comes_to_say(&with(&b), "no problems").await;

    let said = desk.comes_to_say(&with(&other), "split: found two clusters, expected one").await;
    assert!(
        said.contains(&format!("cluster {} at {}", other.status().cluster, other.address())),
        "{said}"
    );

    other.shutdown().await.unwrap();
    desk.comes_to_say(&with(&other), &format!("no member answers at {}", other.address())).await;
    a.remove(c.id()).await.unwrap();
    desk.comes_to_say(&with(&c), &format!("node {} at {} is no member", c.id(), c.address())).await;
    b.shutdown().await.unwrap();

    let said = desk.comes_to_say(&with(&b), "no quorum: found 1 of 2 voters").await;
    assert!(
        said.contains("`squallctl wal revive`") && !said.contains("no member answers"),
        "{said}"
    );
}

#[tokio::test]
async fn status_finds_a_second_cluster_behind_a_balancer() {
    let desk = Desk::new("balancer");
    let (a, b) = tokio::join!(start(desk.member("a")), start(desk.member("b")));
    let balancer = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (at, backends) = (
        format!("--at {}", balancer.local_addr().unwrap()),
        [&a, &b].map(|node| node.address().to_owned()),
    );
    tokio::spawn(async move {
        for backend in backends.iter().cycle() {
            let (mut near, mut far) = (
                balancer.accept().await.unwrap().0,
                tokio::net::TcpStream::connect(backend).await.unwrap(),
            );
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut near, &mut far).await });
        }
    });
    desk.comes_to_say(&at, "split: found two clusters").await;
}

#[tokio::test]
async fn a_command_that_panics_is_left_out_of_a_new_cluster() {
    let desk = Desk::new("poison");
    let a = start(desk.member("a")).await;
    a.apply(40).await.unwrap();
    desk.ctl(0, &format!("snapshot --at {}", a.address())).await;
    a.apply(2).await.unwrap();
    assert!(a.apply(POISON).await.is_err());
    let halt = a.ended().await.to_string();
    let entry = String::from_iter(
        halt.split_once("entry ").expect(&halt).1.chars().take_while(char::is_ascii_digit),
    );
    assert!(a.shutdown().await.is_err());

    desk.says(2, "wal revive a --out new --before 2", "the snapshot includes all entries up to")
        .await;
    desk.says(2, "wal revive a --out new --before 9999", "the log ends with entry").await;
    let revive = format!("wal revive a --out new --before {entry}");
    desk.says(0, &revive, &format!("squallctl {revive} --unsafe-new-cluster")).await;
    desk.says(0, &format!("{revive} --unsafe-new-cluster"), &format!("the entries {entry} to "))
        .await;
    let first = start(desk.member("new")).await;
    let second = start(desk.member("beside").join(first.address())).await;
    assert_eq!(second.apply(1).await.unwrap().answer, 43);
}

#[tokio::test]
async fn a_refused_snapshot_or_backup_tells_the_reason() {
    let desk = Desk::new("refused");
    let a = start(desk.member("a")).await;
    let at = format!("--at {}", a.address());
    a.apply(UNWRITABLE).await.unwrap();
    for command in ["snapshot", "backup monday", "status"] {
        desk.says(1, &format!("{command} {at}"), "an unlucky sum").await;
    }
    let status = &desk.json(1, &format!("status {at}")).await["members"][0]["status"];
    assert_eq!(
        (&status["problems"][0]["kind"], &status["version"]),
        (&"snapshot".into(), &Counter::VERSION.into())
    );
    a.apply(1).await.unwrap();
    desk.ctl(0, &format!("snapshot {at}")).await;
    desk.comes_to_say(&at, "no problems").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_folder_of_a_commit_log_is_inspected_and_revived() {
    let desk = Desk::new("records");
    let start = async |name: &str| {
        let builder =
            CommitLog::builder(desk.0.join(name)).unwrap().snapshot_every(20).join_within(LONG);
        builder
            .tune(|config| config.snapshots.trailing_entries = 0)
            .start()
            .await
            .unwrap()
            .within(LONG)
    };
    let member = start("old").await;
    for offset in 0..50 {
        DistributedLog::at(&member).unwrap().append(format!("record {offset}")).await.unwrap();
    }
    member.shutdown().await.unwrap();
    desk.says(0, "wal inspect old", "a whole commit log").await;
    desk.ctl(0, "wal revive old --out new --unsafe-new-cluster").await;
    let log = DistributedLog::at(&start("new").await).unwrap();
    assert_eq!(
        (log.read_batch(0, 99).await.unwrap().len(), log.usage().await.unwrap().restored_at),
        (50, Some(50))
    );

    let mut files =
        fs::read_dir(desk.0.join("old/records/log")).unwrap().map(|entry| entry.unwrap().path());
    let segment =
        files.find(|file| file.extension().is_some_and(|kind| kind == "segment")).unwrap();
    let mut bytes = fs::read(&segment).unwrap();
    bytes[600] ^= 1;
    fs::write(segment, bytes).unwrap();
    desk.says(17, "wal inspect old", "wrong checksum").await;
    desk.says(17, "wal revive old --out other", "--discard-acknowledged").await;
}
