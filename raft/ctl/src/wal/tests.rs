//! Random damage to real folders: a start accepts the folder after a repair, and every byte that is
//! gone was kept.
//!
//! Not here: the output of the command (`tests/cli/wal.rs`), and the quality of a plan
//! (`raft/tests/engine/store/repair.rs`).

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use squall_raft::entry::{Entry, HardState, Payload, Persist};
use squall_raft::process::{DiskOp, OpId};
use squall_raft::server::files::{Disk, Files, Folder, Place};
use squall_raft::store::wal::Wal;
use squall_raft::store::{Identity, Options, StoreEvent};
use squall_raft::types::{IoId, LogId, LogIndex, NodeId, Term};

use super::cut::{COPY_BYTES, copy_part};
use super::repair;
use super::work::{Step, Work, carry_out};
use crate::Refused;

/// Contents by path, below a server's folder.
type Content = BTreeMap<String, Vec<u8>>;

/// SplitMix64.
struct Draws(u64);

impl Draws {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let z = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((z ^ (z >> 31)) % end.max(1) as u64).unwrap()
    }
}

/// The folder of one test. It is removed when this value is dropped.
struct Scratch(PathBuf);

impl Scratch {
    #[expect(clippy::disallowed_methods, reason = "the folder of this process, and of no other")]
    fn new(test: &str) -> Self {
        let path = std::env::temp_dir().join(format!("squall-{test}-{}", std::process::id()));
        fs::create_dir_all(&path).unwrap();
        Self(path)
    }

    fn node(&self) -> PathBuf {
        self.0.join("node")
    }

    /// Makes the server's folder hold this and nothing else, and removes all copies.
    fn fill(&self, content: &Content) {
        fs::remove_dir_all(&self.0).unwrap();
        fs::create_dir_all(self.node().join("log")).unwrap();
        for (name, bytes) in content {
            fs::write(self.node().join(name), bytes).unwrap();
        }
    }

    fn content(&self) -> Content {
        let mut content = Content::new();
        read_below(&self.node(), "", &mut content);
        content.retain(|name, _| !name.starts_with("cut-"));
        content
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

fn read_below(folder: &Path, prefix: &str, content: &mut Content) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = format!("{prefix}{}", path.file_name().unwrap().to_string_lossy());
        if path.is_dir() {
            read_below(&path, &format!("{name}/"), content);
        } else {
            content.insert(name, fs::read(&path).unwrap());
        }
    }
}

/// A store on real files.
struct Store {
    files: Files,
    wal: Wal,
    out: Vec<(OpId, DiskOp)>,
    id: IoId,
}

impl Store {
    fn boot(node: &Path, preallocate: bool) -> (Self, StoreEvent) {
        let Folder { boot, files } = Folder::open(node).unwrap();
        let options = Options {
            segment_bytes: 8 * 512,
            preallocate,
            initialize: boot.0 == 1,
            ..Options::new(Identity::default())
        };
        let mut out = Vec::new();
        let wal = Wal::boot(options, boot, &mut out);
        let mut store = Self { files, wal, out, id: IoId { boot, seq: 0 } };
        let event = store.run();
        (store, event)
    }

    fn run(&mut self) -> StoreEvent {
        loop {
            let (op, what) = self.out.pop().expect("an operation is under way");
            let result = self.files.execute(&what);
            if let Some(event) = self.wal.disk_done(op, result, &mut self.out) {
                return event;
            }
        }
    }

    fn persist(&mut self, what: impl FnOnce(&mut Wal, IoId)) {
        self.id.seq += 1;
        what(&mut self.wal, self.id);
        self.wal.flush(&mut self.out);
        assert_eq!(self.run(), StoreEvent::Durable(self.id));
    }
}

/// The contents of a server's folder at several times, in order.
fn life(scratch: &Scratch, preallocate: bool, draws: &mut Draws) -> Vec<Content> {
    let (mut moments, mut last) = (Vec::new(), 0);
    scratch.fill(&Content::new());
    for boot in 1..=3 {
        let (mut store, event) = Store::boot(&scratch.node(), preallocate);
        assert!(matches!(event, StoreEvent::Recovered(_)), "{event:?}");
        let term = Term(boot);
        store.persist(|wal, id| {
            wal.persist(id, Persist::HardState(HardState { term, vote: Some(NodeId(1)) }))
        });

        for _ in 0..6 {
            let entries: Vec<_> = (1..=1 + draws.below(3) as u64)
                .map(|more| Entry {
                    id: LogId::new(boot, last + more),
                    payload: Payload::Command(Bytes::from(vec![7; draws.below(1_200)])),
                })
                .collect();
            last += entries.len() as u64;
            store.persist(|wal, id| wal.persist(id, Persist::Append(entries.into())));
            moments.push(scratch.content());
        }

        last -= 1;
        store.persist(|wal, id| wal.persist(id, Persist::Truncate { last: LogIndex(last) }));
        if boot == 2 {
            store.persist(|wal, id| wal.purge(id, LogId::new(1, 4)));
        }
        moments.push(scratch.content());
    }
    moments
}

/// Damages a folder in one random way. Returns a description.
fn harm(content: &mut Content, moments: &[Content], draws: &mut Draws) -> String {
    let names: Vec<_> = content.keys().filter(|name| *name != "lock").cloned().collect();
    let Some(name) = names.get(draws.below(names.len())).cloned() else {
        return "nothing".to_owned();
    };

    let other = names[draws.below(names.len())].clone();
    let moment = &moments[draws.below(moments.len())];
    let bytes = content.get_mut(&name).unwrap();
    let at = draws.below(bytes.len());
    let end = (at + 1 + draws.below(2_000)).min(bytes.len());
    let what = match draws.below(9) {
        0 => {
            bytes.truncate(at);
            "cut"
        }
        1 | 2 if at < bytes.len() => {
            bytes[at] ^= 1 << draws.below(8);
            "a bit flipped"
        }
        3 => {
            bytes[at..end].fill(0);
            "zeros"
        }
        4 => {
            bytes.extend((0..=draws.below(1_500)).map(|_| draws.below(256).to_le_bytes()[0]));
            "garbage behind the end"
        }
        5 => {
            content.remove(&name);
            "removed"
        }
        6 => {
            let (one, two) = (content[&name].clone(), content[&other].clone());
            content.extend([(name.clone(), two), (other, one)]);
            "swapped"
        }
        7 => {
            let names = ["log/why.txt", "log/boot", "log/notes", "log/a.from-5", "boot.new"];
            content.insert(names[draws.below(names.len())].to_owned(), vec![1, 2, 3]);
            "a file of somebody else beside"
        }
        _ => {
            let older = moment.get(&name).cloned();
            older.map(|older| content.insert(name.clone(), older));
            "as it was at another time"
        }
    };
    format!("{name} at {at}: {what}")
}

/// Carries out the first steps of `repair --yes --discard-acknowledged`. Returns whether these were
/// all of them; `None` if the folder cannot be repaired.
fn repair_up_to(node: &Path, steps: usize) -> Option<bool> {
    let place = Place::find(node).unwrap();
    let mut files = place.lock().unwrap();
    let found = repair::look(&place).unwrap().ok().filter(|found| !found.is_blocked())?;
    let work = repair::work(&place, &found).unwrap();
    let kept = work.keep(node, &place.log).unwrap();
    assert!(kept.is_none_or(|cut| cut.path().starts_with(node)));
    work.steps.iter().take(steps).for_each(|step| carry_out(step, &place, &mut files).unwrap());
    Some(steps >= work.steps.len())
}

/// Checks that every byte of `before` is still there, or was kept with its file and offset.
fn assert_kept(before: &Content, scratch: &Scratch, what: &str) {
    let (after, mut kept) = (scratch.content(), Content::new());
    read_below(&scratch.node(), "", &mut kept);
    kept.retain(|name, _| name.starts_with("cut-"));
    for (path, bytes) in before {
        let name = path.rsplit('/').next().unwrap();
        let in_log = path.starts_with("log/");
        // Copies of this file, with the offsets at which they begin in it.
        let copies: Vec<(usize, &Vec<u8>)> = kept
            .iter()
            .filter_map(|(copy, bytes)| {
                let (_, copy) = copy.split_once('/')?;
                let is_whole =
                    copy == name && (name.starts_with("wal-") || !in_log || name == "notes");
                if is_whole || (in_log && copy.strip_prefix("log/") == Some(name)) {
                    return Some((0, bytes));
                }
                let from = copy.strip_prefix(name)?.strip_prefix(".from-")?;
                Some((from.parse().ok()?, bytes))
            })
            .collect();

        let now = after.get(path).map_or(&[][..], |bytes| bytes);
        for (at, byte) in bytes.iter().enumerate().filter(|(at, byte)| now.get(*at) != Some(*byte))
        {
            let is_kept = copies.iter().any(|(from, copy)| {
                at.checked_sub(*from).and_then(|at| copy.get(at)) == Some(byte)
            });
            assert!(is_kept, "{what}: byte {at} of {path} is gone; kept: {:?}", kept.keys());
        }
    }
}

#[test]
fn every_byte_that_a_repair_takes_away_is_kept_and_a_start_accepts_the_rest() {
    let scratch = Scratch::new("wal-repair");
    let mut draws = Draws(5);
    let (mut repaired, mut hopeless) = (0, 0);
    for preallocate in [false, true] {
        let moments = life(&scratch, preallocate, &mut draws);
        for _ in 0..150 {
            let mut content = moments.last().unwrap().clone();
            let harms: Vec<_> =
                (0..=draws.below(3)).map(|_| harm(&mut content, &moments, &mut draws)).collect();
            let what = format!("preallocate {preallocate}: {harms:?}");
            scratch.fill(&content);
            if repair_up_to(&scratch.node(), usize::MAX).is_none() {
                hopeless += 1;
                content.entry("lock".to_owned()).or_default();
                assert!(scratch.content() == content, "{what}: hopeless, and changed");
                continue;
            }
            repaired += 1;
            assert_kept(&content, &scratch, &what);
            let (_, event) = Store::boot(&scratch.node(), preallocate);
            assert!(matches!(event, StoreEvent::Recovered(_)), "{what}: {event:?}");
        }
    }
    assert!(repaired > 150 && hopeless > 5, "{repaired} repaired, {hopeless} hopeless");
}

#[test]
fn a_repair_that_is_interrupted_anywhere_loses_nothing_and_is_finished_by_the_next() {
    let scratch = Scratch::new("wal-interrupted");
    let mut draws = Draws(6);
    let moments = life(&scratch, true, &mut draws);
    let mut interrupted = 0;
    for _ in 0..12 {
        let mut content = moments.last().unwrap().clone();
        let harms: Vec<_> = (0..3).map(|_| harm(&mut content, &moments, &mut draws)).collect();
        for steps in 0.. {
            scratch.fill(&content);
            let Some(is_done) = repair_up_to(&scratch.node(), steps) else { break };
            let what = format!("{steps} steps of {harms:?}");
            assert_kept(&content, &scratch, &what);
            assert_eq!(repair_up_to(&scratch.node(), usize::MAX), Some(true), "{what}");
            assert_kept(&content, &scratch, &what);
            let (_, event) = Store::boot(&scratch.node(), true);
            assert!(matches!(event, StoreEvent::Recovered(_)), "{what}: {event:?}");
            interrupted += 1;
            if is_done {
                break;
            }
        }
    }
    assert!(interrupted > 50, "{interrupted} interruptions");
}

#[test]
fn a_volume_without_room_for_lengths_is_told_before_anything_changes() {
    let scratch = Scratch::new("wal-room");
    scratch.fill(&Content::from([("log/a".to_owned(), vec![1; 9])]));
    let mut work = Work::default();
    assert!(work.check_room(&scratch.node().join("log")).is_ok());
    work.steps.push(Step::Log(DiskOp::Allocate { file: "a".into(), len: 1 << 62 }));
    let Err(Refused(why)) = work.check_room(&scratch.node().join("log")) else {
        panic!("there is no such volume")
    };
    assert!(why.contains("node/log: found ") && why.contains("nothing was changed"), "{why}");
}

/// The copies are made in this way between two volumes, because files cannot be linked there.
#[test]
fn a_copy_has_every_byte_and_its_length() {
    let scratch = Scratch::new("wal-copy");
    let (source, target) = (scratch.0.join("source"), scratch.0.join("target"));
    let mut content = vec![0; 3 * COPY_BYTES + 700];
    (content[1], content[COPY_BYTES + 5], content[3 * COPY_BYTES]) = (1, 2, 3);
    fs::write(&source, &content).unwrap();
    let len = content.len();
    for part in [0..len, 1..1, 5..COPY_BYTES + 6, 3 * COPY_BYTES..len, len - 9..len] {
        copy_part(&source, &target, &(part.start as u64..part.end as u64)).unwrap();
        assert!(fs::read(&target).unwrap() == content[part.clone()], "{part:?}");
        fs::remove_file(&target).unwrap();
    }
}
