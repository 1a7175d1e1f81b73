//! A `RawNode` on the durable log, and the queries of both storages.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use squall_raft::compat::ready::{MemStorage, RawNode, Snapshot, Start, Storage, Ticks};
use squall_raft::entry::{Entry, HardState, Payload};
use squall_raft::message::Message;
use squall_raft::server::stores::FileLog;
use squall_raft::types::{LogId, LogIndex, Term};
use squall_raft::{Config, Configuration, NodeId};

use crate::kit::{CLUSTER, unused_path};

fn config(me: u64, voters: u64) -> Config {
    let mut config = Config::new(
        CLUSTER,
        NodeId(me),
        Configuration::of_voters((1..=voters).map(NodeId)).unwrap(),
    );
    config.timing = Ticks { election: 10, heartbeat: 1 }.timing();
    config.log.segment_bytes = 8 << 10;
    config.snapshots.trailing_entries = 0;
    config.limits.pending_reads_max = 77;
    config.elections.pre_vote = false;
    config
}

/// A node, its log, and a state machine that joins all commands.
struct Host {
    node: RawNode,
    log: FileLog,
    applied: LogIndex,
    state: Vec<u8>,
}

impl Host {
    fn start(path: &Path, config: Config) -> Self {
        let entropy = config.me.node.0;
        Self::new(RawNode::start(config, entropy).unwrap(), FileLog::open(path).unwrap())
    }

    fn restart(path: &Path, entropy: u64) -> Self {
        let log = FileLog::open(path).unwrap();
        Self::new(RawNode::restart_from(&log, LogIndex(0), entropy).unwrap(), log)
    }

    const fn new(node: RawNode, log: FileLog) -> Self {
        Self { node, log, applied: LogIndex(0), state: Vec::new() }
    }
}

/// Ticks, and delivers the messages between these hosts, until the condition holds.
fn run(hosts: &mut [Host], mut holds: impl FnMut(&mut [Host]) -> bool) {
    for _ in 0..1_000 {
        let mut messages = Vec::new();
        for host in &mut *hosts {
            host.node.tick();
            while host.node.has_ready() {
                let mut ready = host.node.ready();
                ready.batch.iter().for_each(|batch| host.log.save_batch(batch).unwrap());
                if let Some(snapshot) = ready.batch.as_ref().and_then(|batch| batch.restore()) {
                    (host.applied, host.state) = (snapshot.last.index, snapshot.state.to_vec());
                }
                for Entry { id, payload } in &ready.committed_entries {
                    host.applied = id.index;
                    if let Payload::Command(command) = payload {
                        host.state.extend_from_slice(command);
                    }
                }
                messages.append(&mut ready.messages);
                host.node.advance(ready);
            }
        }

        if holds(hosts) {
            return;
        }
        for message in messages {
            if let Some(host) = hosts
                .iter_mut()
                .find(|host| host.node.core().identity().0 == message.envelope.to.node)
            {
                let _ = host.node.step(Message::from_bytes(&message.to_bytes()).unwrap());
            }
        }
    }
    panic!("found no end of the run");
}

fn commit(hosts: &mut [Host], command: &'static str) {
    run(hosts, |hosts| hosts.iter_mut().any(|host| host.node.propose(command.into()).is_ok()));
    run(hosts, |hosts| hosts.iter().all(|host| host.state.ends_with(command.as_bytes())));
}

#[test]
fn raw_nodes_restart_from_their_folders_alone() {
    let paths = [1, 2, 3].map(|me| unused_path(&format!("raw-{me}")));
    let mut hosts: Vec<Host> =
        (1..).zip(&paths).map(|(me, path)| Host::start(path, config(me, 3))).collect();
    commit(&mut hosts, "a");
    // The third node misses an entry that the others compact, so it needs a snapshot.
    commit(&mut hosts[..2], "b");
    let votes: Vec<_> = hosts.drain(..).map(|host| host.node.core().hard_state()).collect();
    hosts.extend((4..).zip(&paths).map(|(entropy, path)| Host::restart(path, entropy)));
    assert_eq!(hosts.iter().map(|host| host.node.core().hard_state()).collect::<Vec<_>>(), votes);
    commit(&mut hosts[..2], "c");
    for host in &mut hosts[..2] {
        host.node.compact(host.applied, host.state.clone().into()).unwrap();
    }
    commit(&mut hosts, "d");
    assert!(hosts[2].log.snapshot().unwrap().is_some_and(|snapshot| snapshot.state == "abc"));

    hosts.clear();
    hosts.extend((7..).zip(&paths).map(|(entropy, path)| Host::restart(path, entropy)));
    commit(&mut hosts, "e");
    for (me, host) in (1..).zip(&hosts) {
        let start = host.log.initial_state().unwrap().0.unwrap();
        assert_eq!(
            (&host.state[..], start.config, start.boot.0),
            (&b"abcde"[..], config(me, 3), 3)
        );
    }
}

fn entries(term: u64, indexes: std::ops::RangeInclusive<u64>) -> Vec<Entry> {
    indexes
        .map(|index| Entry {
            id: LogId::new(term, index),
            payload: Payload::Command(vec![7; 3_000].into()),
        })
        .collect()
}

fn snapshot() -> Snapshot {
    Snapshot {
        last: LogId::new(1, 5),
        hash: 9,
        members: config(1, 1).membership,
        state: Bytes::from(vec![3; 1_500_000]),
    }
}

const VOTE: HardState = HardState { term: Term(2), vote: Some(NodeId(1)) };

fn fill(storage: &mut dyn Storage) {
    assert_eq!(
        RawNode::restart_from(storage, LogIndex(0), 1).unwrap_err().kind(),
        ErrorKind::NotFound
    );
    storage.save_batch(&RawNode::start(config(1, 1), 1).unwrap().ready().batch.unwrap()).unwrap();
    storage.save_state(VOTE).unwrap();
    storage.save_entries(&entries(1, 1..=4)).unwrap();
    storage.save_entries(&entries(1, 5..=8)).unwrap();
    storage.truncate(LogIndex(6)).unwrap();
    storage.save_snapshot(&snapshot()).unwrap();
    storage.compact(LogId::new(1, 4)).unwrap();
    storage.save_entries(&entries(2, 7..=7)).unwrap();
}

fn filled(test: &str) -> PathBuf {
    let path = unused_path(test);
    fill(&mut FileLog::open(&path).unwrap());
    path
}

#[test]
fn both_storages_answer_the_same_queries() {
    let (mut memory, mut file) = (MemStorage::default(), FileLog::open(filled("queries")).unwrap());
    fill(&mut memory);
    for storage in [&memory as &dyn Storage, &file] {
        let (start, state) = storage.initial_state().unwrap();
        assert_eq!((start.map(|start| start.config), state), (Some(config(1, 1)), VOTE));
        assert_eq!((storage.first_index().unwrap().0, storage.last_index().unwrap().0), (5, 7));
        let terms =
            [3, 4, 6, 7, 8].map(|index| storage.term(LogIndex(index)).unwrap().map(|term| term.0));
        assert_eq!(terms, [None, Some(1), Some(1), Some(2), None]);
        assert_eq!(
            storage.entries(LogIndex(6), LogIndex(8)).unwrap(),
            Some([entries(1, 6..=6), entries(2, 7..=7)].concat())
        );
        assert_eq!(storage.entries(LogIndex(4), LogIndex(6)).unwrap(), None);
        assert!(storage.snapshot().unwrap() == Some(snapshot()));
        assert_eq!(
            RawNode::restart_from(storage, LogIndex(0), 2).unwrap().core().log().last(),
            LogId::new(2, 7)
        );
    }
    file.close().unwrap();
    assert!(file.last_index().is_err() && file.save_state(VOTE).is_err());
}

#[test]
fn changes_that_do_not_follow_are_refused_and_lose_nothing() {
    let path = filled("refused");
    let fresh = RawNode::start(config(1, 1), 1).unwrap().ready().batch.unwrap();
    let open = || FileLog::open(&path).unwrap();
    let refusal = |change: &dyn Fn(&mut FileLog) -> std::io::Result<()>| {
        change(&mut open()).unwrap_err().to_string()
    };
    assert!(
        refusal(&|log| log.save_entries(&entries(2, 9..=9))).contains("expected one that follows")
    );
    assert!(
        refusal(&|log| log.save_entries(&entries(1, 8..=8))).contains("expected one that follows")
    );
    assert!(
        refusal(&|log| log.compact(LogId::new(1, 6))).contains("found no snapshot that covers")
    );
    assert!(refusal(&|log| log.save_batch(&fresh)).contains("needs `RawNode::restart_from`"));

    let log = open();
    assert_eq!((log.first_index().unwrap().0, log.last_index().unwrap().0), (5, 7));
    assert!(FileLog::open(&path).unwrap_err().to_string().contains("locked"));
}

#[test]
fn a_folder_with_a_lost_or_damaged_file_never_looks_fresh() {
    let cut: fn(&Path) = |file| fs::write(file, &fs::read(file).unwrap()[..100]).unwrap();
    let remove: fn(&Path) = |file| fs::remove_file(file).unwrap();
    for (name, harm, expected) in [
        ("wal-", remove, "found no log"),
        ("snapshot", remove, "found no snapshot that covers"),
        ("snapshot", cut, "snapshot: found a damaged file"),
        ("settings", cut, "settings: found damaged bytes"),
        ("settings", remove, "found a log without the file `settings`"),
    ] {
        let path = filled("harmed");
        let files = fs::read_dir(path.join("log")).unwrap().map(Result::unwrap);
        files
            .filter(|file| file.file_name().to_string_lossy().starts_with(name))
            .for_each(|file| harm(&file.path()));
        let fresh = RawNode::start(config(1, 1), 1).unwrap().ready().batch.unwrap();
        let error = FileLog::open(&path)
            .and_then(|mut log| log.save_batch(&fresh))
            .unwrap_err()
            .to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn settings_come_back_from_their_bytes() {
    let mut storage = MemStorage::default();
    fill(&mut storage);
    let start = storage.initial_state().unwrap().0.unwrap();
    let bytes = start.encode();
    assert_eq!(Start::decode(&bytes).unwrap(), start);
    assert!((0..bytes.len()).all(|len| Start::decode(&bytes[..len]).is_err()));
}
