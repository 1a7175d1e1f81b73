//! `squallctl` as a process, beside members on loopback.

#![expect(clippy::unwrap_used, reason = "helpers of tests fail as tests do")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, SanType};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use squall_raft::server::network::Tls;
use squall_raft::{Applying, Builder, Machine, Raft};

const LONG: Duration = Duration::from_secs(90);

#[derive(Default, Serialize, Deserialize)]
struct Counter(u64);

impl Machine for Counter {
    type Command = u64;
    type Answer = u64;
    fn apply(&mut self, add: u64, _: &Applying) -> u64 {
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
        let builder = Raft::builder(self.0.join(name)).election_timeout(Duration::from_secs(1)).join_within(LONG);
        builder.tune(|config| config.log.segment_bytes = 1 << 20)
    }

    /// Runs the program, checks its exit code, and returns standard output followed by standard error.
    async fn ctl(&self, code: i32, line: &str) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_squallctl"));
        command.current_dir(&self.0).args(line.split_whitespace());
        let output = tokio::task::spawn_blocking(move || command.output().unwrap()).await.unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {said}");
        said
    }

    async fn says(&self, code: i32, line: &str, words: &str) {
        let said = self.ctl(code, line).await;
        assert!(said.contains(words), "{line}: found `{said}`, expected `{words}` in it");
    }

    async fn json(&self, code: i32, line: &str) -> Value {
        serde_json::from_str(self.ctl(code, &format!("{line} --json")).await.lines().next().unwrap()).unwrap()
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
    desk.says(0, &format!("add {} {at}", c.address()), &format!("node {} is a voter", c.id())).await;
    assert_eq!(desk.json(0, &format!("hand-over {} {at}", c.address())).await["member"], c.id().0);
    assert_eq!(desk.json(0, &format!("snapshot {at}")).await["snapshots"].as_array().unwrap().len(), 3);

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
    desk.says(0, "wal revive b --out revived", "squallctl wal revive b --out revived --unsafe-new-cluster").await;
    desk.says(0, "wal revive b --out revived --unsafe-new-cluster", "start your service in this folder").await;
    for (name, sum) in [("restored", 40), ("revived", 42)] {
        desk.ctl(0, &format!("wal inspect {name}")).await;
        let first = start(desk.member(name)).await;
        let second = start(desk.member(&format!("beside-{name}")).join(first.address())).await;
        assert_eq!(second.read(|counter| counter.0).await, Ok(sum));
    }
}

#[tokio::test]
async fn with_tls_nobody_reads_joins_or_changes_members_without_the_right() {
    let desk = Desk::new("tls");
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    fs::write(desk.0.join("ca.pem"), authority.pem()).unwrap();
    for (role, name) in [("member", "a"), ("member", "b"), ("operator", "ada"), ("client", "shop")] {
        let (mut params, key) = (CertificateParams::default(), KeyPair::generate().unwrap());
        params.subject_alt_names.push(SanType::URI(format!("squall:{role}:{name}").try_into().unwrap()));
        fs::write(desk.0.join(format!("{name}.pem")), params.signed_by(&key, &authority).unwrap().pem()).unwrap();
        fs::write(desk.0.join(format!("{name}.key")), key.serialize_pem()).unwrap();
    }
    let file = |name: &str, ending: &str| desk.0.join(format!("{name}.{ending}"));
    let tls = |name| Tls::from_files(file("ca", "pem"), file(name, "pem"), file(name, "key")).unwrap();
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
    let by = |name: &str| format!("{at} --authority ca.pem --certificate {name}.pem --key {name}.key");
    desk.says(1, &format!("status {at}"), "TLS").await;
    desk.says(2, &format!("status {}", by("nobody")), "nobody.pem").await;
    desk.says(0, &format!("members {}", by("shop")), b.address()).await;
    for order in ["backup stolen".to_owned(), "hand-over".to_owned(), format!("remove {}", b.id())] {
        desk.says(1, &format!("{order} {}", by("shop")), "it needs an operator or a member").await;
    }
    desk.says(0, &format!("remove {} {}", b.id(), by("ada")), "is no member any more").await;
}
