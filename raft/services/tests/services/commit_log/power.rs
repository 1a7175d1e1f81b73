//! The power fails after each disk operation of the local log, of its recovery, and of a member's
//! checkpoints.

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use proptest::prelude::*;
use squall_raft::StateMachine as _;
use squall_raft::process::{DiskError, DiskOp, DiskReply};
use squall_raft::server::files::Disk;
use squall_raft::server::handle::Replicated as _;
use squall_services::commit_log::{Command, CommitLog, Log, LogOptions};
use squall_sim::Volume;

const SHORT: LogOptions = LogOptions::new().segment_bytes(3_000);

/// A volume that keeps a copy of itself after each change.
#[derive(Clone, Default)]
struct Watched(Volume, Arc<Mutex<Vec<Volume>>>);

impl Disk for Watched {
    fn execute(&mut self, op: &DiskOp) -> Result<DiskReply, DiskError> {
        let reply = self.0.execute(op);
        if !matches!(op, DiskOp::Read { .. } | DiskOp::List) {
            self.1.lock().unwrap().push(self.0.after_kill());
        }
        reply
    }
}

impl Watched {
    /// For each copy since the last call: the files after a kill, and after a power loss.
    fn crashes(&self, seed: u64) -> Vec<Volume> {
        let copies = std::mem::take(&mut *self.1.lock().unwrap());
        copies
            .into_iter()
            .zip(0..)
            .flat_map(|(copy, at)| [copy.after_power_loss(seed ^ at), copy])
            .collect()
    }
}

#[derive(Clone, Debug)]
enum Step {
    Append(Vec<usize>, bool),
    Truncate(prop::sample::Index),
    CutTail(prop::sample::Index),
    Reset(u8),
    Restart,
    Remove,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        12 => (prop::collection::vec(prop_oneof![0..3_usize, 0..1_200_usize], 1..5), any::<bool>())
            .prop_map(|(a, b)| Step::Append(a, b)),
        2 => any::<prop::sample::Index>().prop_map(Step::Truncate),
        2 => any::<prop::sample::Index>().prop_map(Step::CutTail),
        1 => any::<u8>().prop_map(Step::Reset),
        2 => Just(Step::Restart),
        1 => Just(Step::Remove),
    ]
}

/// The records that a log should have, and how many of them must survive.
#[derive(Clone, Debug, Default)]
struct Expected {
    lowest: u64,
    records: Vec<Bytes>,
    durable: usize,
}

impl Expected {
    fn allows(&self, (lowest, records): &(u64, Vec<Bytes>)) -> bool {
        *lowest == self.lowest && records.len() >= self.durable && self.records.starts_with(records)
    }
}

fn content(disk: impl Disk) -> (u64, Vec<Bytes>) {
    let mut log = Log::open_on(disk, SHORT).unwrap();
    (log.lowest(), log.reader().map(|record| record.unwrap().payload).collect())
}

proptest! {
    #![proptest_config(squall_effort::cases(40))]

    #[test]
    fn the_local_log_survives_a_power_loss_at_every_operation(
        steps in prop::collection::vec(step(), 1..25), seed: u64
    ) {
        let (disk, mut after) = (Watched::default(), Expected::default());
        let mut log = Log::open_on(disk.clone(), SHORT).unwrap();
        for (step, fill) in steps.into_iter().zip(0_u8..) {
            let mut before = after.clone();
            match &step {
                Step::Append(lengths, syncs) => {
                    let records =
                        Vec::from_iter(lengths.iter().map(|len| Bytes::from(vec![fill; *len])));
                    if *syncs { log.append_batch(&records) } else {
                        log.append_unsynced(&records)
                    }.unwrap();
                    after.records.extend(records);
                    before.records.clone_from(&after.records);
                }
                Step::Truncate(at) => {
                    after.lowest += after.records.drain(..at.index(after.records.len() + 1))
                        .count() as u64;
                    log.truncate(after.lowest).unwrap();
                }
                Step::CutTail(at) => {
                    after.records.truncate(at.index(after.records.len() + 1));
                    log.cut_tail(after.lowest + after.records.len() as u64).unwrap();
                }
                Step::Reset(first) => {
                    after = Expected { lowest: (*first).into(), ..Expected::default() };
                    log.reset_to(after.lowest).unwrap();
                }
                Step::Restart => log = Log::open_on(disk.clone(), SHORT).unwrap(),
                Step::Remove => {
                    log.remove().unwrap();
                    (log, after) =
                        (Log::open_on(disk.clone(), SHORT).unwrap(), Expected::default());
                }
            }

            if !matches!(step, Step::Append(_, false)) {
                after.durable = after.records.len();
            }
            prop_assert!(after.allows(&content(disk.0.after_power_loss(seed))), "behind {step:?}");

            for crashed in disk.crashes(seed) {
                let recovering = Watched(crashed, Arc::default());
                let found = content(recovering.clone());
                prop_assert_eq!(
                    &content(recovering.0.after_power_loss(!seed)),
                    &found,
                    "a start makes its records durable"
                );
                for found in recovering.crashes(!seed).into_iter().map(content).chain([found]) {
                    prop_assert!(before.allows(&found) || after.allows(&found), "within {step:?}");
                }
            }
        }
    }
}

fn parts(machine: &CommitLog) -> Vec<Bytes> {
    let first = machine.save(None);
    std::iter::successors(first, |part| Some(machine.save(Some(part.next.as_ref()?)).unwrap()))
        .map(|part| part.bytes)
        .collect()
}

#[test]
fn a_member_starts_from_a_whole_checkpoint_and_a_view_outlasts_its_records() {
    let disk = Watched::default();
    let mut machine = CommitLog::open_on(disk.clone(), SHORT).unwrap();
    let mut before = (None, parts(&machine));
    for turn in 0..12_u8 {
        let view = machine.view();
        let records = vec![Bytes::from(vec![turn; 700]); 5];
        for command in [Command::Append(records), Command::Truncate(u64::from(turn) * 4)] {
            machine.apply(&CommitLog::encode(command).unwrap());
        }

        if turn % 3 == 2 {
            let mut restored = machine.fresh();
            parts(&machine).iter().for_each(|part| restored.restore(part).unwrap());
            assert_eq!(restored.digest(), machine.digest());
            machine = restored;
        }

        machine.persist(&|| vec![turn]);
        assert_eq!(parts(&view), before.1);
        let after = (Some(Bytes::from(vec![turn])), parts(&machine));
        let start = |volume| {
            CommitLog::open_on(volume, SHORT).map(|it| (it.persisted(), parts(&it))).unwrap()
        };
        assert!(
            disk.crashes(turn.into())
                .into_iter()
                .map(start)
                .all(|found| found == before || found == after),
            "turn {turn}"
        );
        assert!((0..20).all(|seed| start(disk.0.after_power_loss(seed)) == after), "turn {turn}");
        before = after;
    }

    machine.persist(&Vec::new);
    let Ok(DiskReply::Files(files)) = disk.clone().execute(&DiskOp::List) else {
        panic!("it has files")
    };
    assert_eq!(
        files.iter().filter(|(name, _)| name.0.ends_with("state.0")).count(),
        1,
        "older generations are gone"
    );
}
