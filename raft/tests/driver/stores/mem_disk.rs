//! A folder in memory answers as a real one does.

use bytes::Bytes;
use proptest::prelude::*;
use squall_raft::Folder;
use squall_raft::process::{DiskError, DiskOp, DiskReply, FileName};
use squall_raft::server::files::Disk as _;
use squall_raft::server::stores::MemDisk;

use crate::kit::unused_path;

fn op() -> impl Strategy<Value = DiskOp> {
    let file = || prop::sample::select(&["a", "a", "b", "../c"][..]).prop_map(FileName::from);
    let bytes = prop::collection::vec(0..2_u8, 0..6).prop_map(Bytes::from);
    // The places lie around the borders of the blocks in memory.
    let place =
        || (0..3_u64, 0..20_u64).prop_map(|(block, at)| ((block << 15) + at).saturating_sub(8));
    prop_oneof![
        file().prop_map(|file| DiskOp::Create { file }),
        (file(), place(), bytes).prop_map(|(file, offset, bytes)| DiskOp::Write {
            file,
            offset,
            bytes
        }),
        (file(), place()).prop_map(|(file, len)| DiskOp::Allocate { file, len }),
        (file(), place()).prop_map(|(file, len)| DiskOp::Truncate { file, len }),
        (file(), place(), place()).prop_map(|(file, offset, len)| DiskOp::Read {
            file,
            offset,
            len
        }),
        (file(), file()).prop_map(|(from, to)| DiskOp::Rename { from, to }),
        file().prop_map(|file| DiskOp::Remove { file }),
        Just(DiskOp::List),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..squall_effort::cases(128) })]

    #[test]
    fn a_folder_in_memory_answers_as_a_real_one(ops in prop::collection::vec(op(), 300)) {
        let (mut real, mut memory) =
            (Folder::open(&unused_path("twin")).unwrap().files, MemDisk::new());
        for op in ops {
            prop_assert_eq!(memory.execute(&op), real.execute(&op), "{:?}", op);
            let all = DiskOp::Read { file: "a".into(), offset: 0, len: 1 << 20 };
            prop_assert!(memory.execute(&all) == real.execute(&all), "after {:?}", op);
        }
    }
}

#[test]
fn clones_share_files_and_boots_and_reserved_space_takes_no_memory() {
    let (mut disk, file) = (MemDisk::new(), FileName::from("a"));
    assert_eq!([disk.next_boot().0, disk.clone().next_boot().0], [1, 2]);
    disk.clone().execute(&DiskOp::Create { file: file.clone() }).unwrap();
    disk.execute(&DiskOp::Allocate { file: file.clone(), len: 1 << 40 }).unwrap();
    disk.execute(&DiskOp::Write {
        file: file.clone(),
        offset: 1 << 30,
        bytes: vec![0; 512].into(),
    })
    .unwrap();
    assert_eq!(disk.used_bytes(), 0);
    let far = DiskOp::Write { file: file.clone(), offset: u64::MAX - 1, bytes: vec![1].into() };
    assert_eq!(disk.execute(&far), Err(DiskError::NoSpace));
    assert_eq!(disk.execute(&DiskOp::List), Ok(DiskReply::Files(vec![(file, 1 << 40)])));
}
