//! `squall wal`: its output on golden logs, whole and damaged. It changes only what it was told to
//! change.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::Path;

use serde_json::{Value, json};

use crate::support::{Folder, Said};

/// The segments of the golden folders, oldest first.
pub const SEGMENTS: [&str; 3] = [
    "wal-0000000000000008-0000000300000004.log",
    "wal-0000000000000006-0000000300000005.log",
    "wal-0000000000000007-0000000300000006.log",
];

/// The number of the boot that wrote the segments.
const BOOT: &str = "squall boot 3 crc32c 24692f19\n";

/// A server's folder, `node`, that contains a golden log, and the snapshot that covers its purged
/// head.
pub fn node(test: &str, golden: &str) -> Folder {
    let folder = Folder::new(test);
    for golden in [golden, "snap-v1"] {
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("../raft/testdata").join(golden);
        for entry in fs::read_dir(source).unwrap() {
            let entry = entry.unwrap();
            let name = entry.file_name().into_string().unwrap();
            folder.write(&format!("node/log/{name}"), fs::read(entry.path()).unwrap());
        }
    }
    folder.write("node/lock", "");
    folder.write("node/boot", BOOT);
    folder
}

/// Every file below a folder: content, length and modification time.
fn all(folder: &Folder) -> BTreeMap<String, (Vec<u8>, String)> {
    let (mut found, mut open) = (BTreeMap::new(), vec![folder.path("node")]);
    while let Some(path) = open.pop() {
        for entry in fs::read_dir(path).unwrap() {
            let path = entry.unwrap().path();
            let changed = format!("{:?}", fs::metadata(&path).unwrap().modified().unwrap());
            if path.is_dir() {
                found.insert(path.display().to_string(), (Vec::new(), changed));
                open.push(path);
            } else {
                found.insert(path.display().to_string(), (fs::read(&path).unwrap(), changed));
            }
        }
    }
    found
}

/// Runs the command and checks that it changes nothing.
pub fn look(folder: &Folder, arguments: &[&str]) -> Said {
    let before = all(folder);
    let said = folder.squall(&[&["wal"], arguments].concat());
    assert!(all(folder) == before, "{arguments:?} changed something: {said:?}");
    said
}

pub fn change(folder: &Folder, segment: usize, at: usize, byte: u8) {
    let name = format!("node/log/{}", SEGMENTS[segment]);
    let mut content = fs::read(folder.path(&name)).unwrap();
    content[at] ^= byte;
    folder.write(&name, content);
}

#[test]
fn a_log_in_order_is_shown_segment_by_segment() {
    let folder = node("wal-in-order", "wal-v1-segments");
    for dir in ["node", "node/log"] {
        let said = look(&folder, &["inspect", dir, "--json"]);
        let found = said.json();
        assert_eq!((said.code, said.err.as_str()), (0, ""), "{said:?}");
        assert_eq!(
            found["identity"],
            json!({ "cluster": 0x5175_616c_6c00_0007_u64, "node": 2, "incarnation": 1 })
        );
        assert_eq!(found["running"], json!(false));

        let files: Vec<_> = found["segments"]
            .as_array()
            .unwrap()
            .iter()
            .map(|segment| segment["file"].as_str().unwrap())
            .collect();
        assert_eq!(files, SEGMENTS, "oldest first");

        let middle = &found["segments"][1];
        assert_eq!(
            (&middle["previous"], &middle["sealed_by"]),
            (&json!("0000000300000004"), &json!("0000000300000006"))
        );
        assert_eq!(
            (&middle["base"], &middle["reserved_bytes"], &middle["pieces"]),
            (&json!(6), &json!(0), &json!([]))
        );

        let boot = &found["boot"];
        assert_eq!(
            (&boot["outcome"], &boot["term"], &boot["vote"], &boot["does"]),
            (&json!("accepts"), &json!(3), &json!(1), &json!([]))
        );
        assert_eq!(
            (&boot["purged"], &boot["entries"], &boot["last"]),
            (&json!({ "index": 4, "term": 1 }), &json!(4), &json!(8))
        );
    }

    let said = look(&folder, &["inspect", "node"]);
    assert_eq!(
        (said.code, said.out.lines().count()),
        (0, 8),
        "a head, a line for each segment and for all, the snapshot, what a boot finds: {said:?}"
    );
    assert!(
        said.out.contains("node 2 (incarnation 1) of cluster 5869704807643611143")
            && said.out.contains("a boot would accept it: term 3")
    );
}

#[test]
fn every_record_is_shown_if_wanted() {
    let folder = node("wal-records", "wal-v1-damaged-payload");
    let said = look(&folder, &["inspect", "node", "--json", "--records"]);
    let lines: Vec<Value> =
        said.out.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let (survey, frames) = lines.split_last().unwrap();
    assert_eq!(survey["totals"]["frames"], json!(frames.len()));

    let numbers: Vec<_> = frames.iter().map(|frame| frame["frame"].as_u64().unwrap()).collect();
    assert!(numbers.is_sorted(), "oldest first: {numbers:?}");
    let records: Vec<_> =
        frames.iter().flat_map(|frame| frame["records"].as_array().unwrap()).collect();
    assert_eq!(survey["totals"]["records"], json!(records.len()));

    let damaged: Vec<_> =
        records.iter().filter(|record| record["intact"] == json!(false)).collect();
    assert_eq!(
        damaged,
        [&&json!({
            "kind": "command", "index": 6, "term": 3, "payload_bytes": 1600, "intact": false
        })]
    );

    let text = look(&folder, &["inspect", "node", "--records"]);
    assert_eq!(text.out.lines().filter(|line| line.contains("  frame ")).count(), records.len());
    assert!(
        text.out.contains("command        index 6  term 3  1600 bytes  DAMAGED"),
        "{}",
        text.out
    );
}

#[test]
fn a_damaged_payload_is_exit_17_and_repair_leaves_it_to_the_peers() {
    let folder = node("wal-payload", "wal-v1-damaged-payload");
    let said = look(&folder, &["inspect", "node"]);
    assert_eq!(said.code, 17, "{said:?}");
    assert!(
        said.out.contains("a peer must send 1 entry again, because of damage: 6 of term 3"),
        "{}",
        said.out
    );
    let said = look(&folder, &["repair", "node", "--yes"]);
    assert_eq!(said.code, 0, "{said:?}");
    assert!(said.out.contains("there is nothing to do"), "{}", said.out);
}

#[test]
fn a_torn_tail_is_overwritten_as_a_boot_would_and_kept() {
    let folder = node("wal-torn", "wal-v1-torn-tail");
    let newest = format!("node/log/{}", SEGMENTS[2]);
    let torn = fs::read(folder.path(&newest)).unwrap();
    let said = look(&folder, &["inspect", "node", "--json"]);
    assert_eq!(
        (said.code, &said.json()["boot"]["torn_bytes"]),
        (0, &json!(1536)),
        "what a power loss leaves is no damage"
    );
    assert_eq!(said.json()["segments"][2]["unwritten_frames"], json!(1));

    let said = look(&folder, &["repair", "node"]);
    assert!(said.code == 0 && said.err.contains("--yes"), "{said:?}");
    let said = folder.squall(&["wal", "repair", "node", "--yes"]);
    assert!(said.code == 0 && said.out.contains("a boot accepts the log now"), "{said:?}");
    assert_eq!(folder.list("node"), ["boot", "cut-1", "lock", "log"]);

    let copy = format!("{}.from-2048", SEGMENTS[2]);
    assert_eq!(folder.list("node/cut-1"), [copy.as_str(), "why.txt"]);
    assert_eq!(fs::read(folder.path(&format!("node/cut-1/{copy}"))).unwrap(), torn[2048..3584]);
    assert!(folder.read("node/cut-1/why.txt").contains("a write that the power failed in"));
    assert!(fs::read(folder.path(&newest)).unwrap()[2048..].iter().all(|byte| *byte == 0));
    let again = look(&folder, &["repair", "node", "--yes"]);
    assert!(again.code == 0 && again.out.contains("there is nothing to do"), "{again:?}");
}

/// Damage in a frame that another one follows, and in the header of the newest segment. The
/// repaired log ends before it.
#[test]
fn damage_is_cut_off_only_if_that_is_said_in_full() {
    let newest = SEGMENTS[2];
    let cases = [
        (
            512 + 20,
            "the frame header does not match its checksum; an intact frame follows",
            format!("{newest}.from-512"),
            SEGMENTS.to_vec(),
        ),
        (
            40,
            "the file header does not match its checksum",
            format!("{}.from-3072", SEGMENTS[1]),
            SEGMENTS[..2].to_vec(),
        ),
    ];

    for (at, what, copy, mut left) in cases {
        let folder = node("wal-damage", "wal-v1-preallocated");
        change(&folder, 2, at, 1);
        let damaged = all(&folder);
        let said = look(&folder, &["inspect", "node"]);
        assert!(said.code == 17 && said.out.contains(what), "{}", said.out);
        assert!(
            said.out.contains("a boot would refuse this log, and change nothing: "),
            "{}",
            said.out
        );

        for arguments in [
            &["repair", "node"][..],
            &["repair", "node", "--yes"],
            &["repair", "node", "--discard-acknowledged"],
        ] {
            let said = look(&folder, arguments);
            assert!(
                said.code == 17
                    && said.out.contains("WARNING: acknowledged entries and votes may be lost"),
                "{arguments:?}: {said:?}"
            );
            assert!(said.err.starts_with("nothing was changed"), "{said:?}");
        }

        let said = folder.squall(&["wal", "repair", "node", "--yes", "--discard-acknowledged"]);
        assert_eq!(said.code, 0, "{said:?}");
        left.sort_unstable();
        assert_eq!(folder.list("node/log")[1..], left, "behind the snapshot");

        let mut taken = vec![copy.as_str(), "why.txt"];
        taken.extend((left.len() == 2).then_some(newest));
        taken.sort_unstable();
        assert_eq!(folder.list("node/cut-1"), taken);

        // The copy contains every byte that was removed.
        let (file, from) = copy.split_once(".from-").unwrap();
        let kept = fs::read(folder.path(&format!("node/cut-1/{copy}"))).unwrap();
        let from: usize = from.parse().unwrap();
        let (before, _) = &damaged[&folder.path(&format!("node/log/{file}")).display().to_string()];
        assert!(
            before[from..from + kept.len()] == kept
                && before[from + kept.len()..].iter().all(|byte| *byte == 0)
        );
        assert!(folder.read("node/cut-1/why.txt").contains("does not match its checksum"));

        let said = look(&folder, &["inspect", "node", "--json"]);
        let boot = &said.json()["boot"];
        assert_eq!((said.code, &boot["outcome"], &boot["last"]), (0, &json!("accepts"), &json!(6)));
    }
}

#[test]
fn what_is_no_log_is_taken_out_without_loss_and_unfinished_files_stay() {
    let folder = node("wal-leftovers", "wal-v1-segments");
    let unfinished = SEGMENTS[2].replace(".log", ".new");
    folder.write(&format!("node/log/{unfinished}"), "half a header");
    folder.write("node/log/notes-2.txt", "precious");

    let said = look(&folder, &["inspect", "node", "--json"]);
    assert_eq!((said.code, &said.json()["boot"]["file"]), (17, &json!("notes-2.txt")));
    let whats: Vec<_> = said.json()["others"]
        .as_array()
        .unwrap()
        .iter()
        .map(|other| other["what"].clone())
        .collect();
    assert_eq!(whats, ["unknown", "snapshot", "unfinished"]);

    let said = folder.squall(&["wal", "repair", "node/log", "--yes"]);
    assert_eq!(said.code, 0, "{said:?}");
    assert_eq!(folder.list("node/cut-1"), ["notes-2.txt", "why.txt"]);
    assert!(folder.list("node/log").contains(&unfinished));
    assert!(look(&folder, &["repair", "node", "--yes"]).out.contains("there is nothing to do"));
    assert_eq!(folder.read("node/cut-1/notes-2.txt"), "precious");
    assert_eq!(look(&folder, &["inspect", "node"]).code, 0);
}

#[test]
fn while_a_server_runs_it_is_looked_at_and_not_touched() {
    let folder = node("wal-running", "wal-v1-torn-tail");
    let lock = File::options().write(true).open(folder.path("node/lock")).unwrap();
    lock.try_lock().unwrap();
    let said = look(&folder, &["inspect", "node", "--json"]);
    assert_eq!((said.code, &said.json()["running"]), (0, &json!(true)));
    assert!(
        look(&folder, &["inspect", "node/log"])
            .out
            .contains("a server runs here, so the picture may be moving")
    );

    for dir in ["node", "node/log"] {
        let said = look(&folder, &["repair", dir, "--yes"]);
        assert_eq!(
            (said.code, said.only_line()),
            (2, format!("{dir}: found a server running here, expected none").as_str())
        );
    }
}

#[test]
fn what_cannot_be_read_or_mended_is_named() {
    let folder = node("wal-hopeless", "wal-v1-segments");
    for arguments in [["inspect", "nowhere"], ["repair", "nowhere"], ["inspect", "node/lock"]] {
        let said = look(&folder, &arguments);
        assert!(said.code == 2 && said.only_line().contains(arguments[1]), "{said:?}");
    }
    change(&folder, 0, 40, 1); // the oldest header
    let said = look(&folder, &["repair", "node", "--yes", "--discard-acknowledged"]);
    assert!(said.code == 17 && said.err.contains(SEGMENTS[0]), "{said:?}");
    fs::create_dir_all(folder.path("node/empty")).unwrap();
    let said = look(&folder, &["inspect", "node/empty"]);
    assert!(said.code == 17 && said.out.contains("found no log"), "{said:?}");
}

#[test]
fn no_lock_is_made_by_looking() {
    let folder = node("wal-no-lock", "wal-v1-segments");
    fs::remove_file(folder.path("node/lock")).unwrap();
    assert_eq!(look(&folder, &["inspect", "node"]).code, 0);
    look(&folder, &["repair", "node"]);
    assert_eq!(folder.list("node"), ["boot", "log"]);
}

/// A start would refuse these folders, so the inspection reports them. The new number is above
/// every number in the log.
#[test]
fn a_boot_number_that_is_missing_or_damaged_or_too_small_is_replaced() {
    for (boot, reason) in [
        (None, json!("the boot number is missing")),
        (Some("squall boot 4 crc32c 24692f19\n"), json!("the boot number is damaged")),
        (Some(""), json!("the boot number is damaged")),
        // A start accepts this folder, but would use boot numbers again.
        (Some("squall boot 1 crc32c c5525fee\n"), json!(null)),
    ] {
        let folder = node("wal-boot", "wal-v1-segments");
        match boot {
            Some(boot) => folder.write("node/boot", boot),
            None => fs::remove_file(folder.path("node/boot")).unwrap(),
        }
        let said = look(&folder, &["inspect", "node", "--json"]);
        let found = said.json();
        assert_eq!(
            (said.code, &found["boot"]["reason"]),
            (if reason.is_null() { 0 } else { 17 }, &reason),
            "{said:?}"
        );
        assert_eq!(
            (
                &found["folder"]["greatest_boot"],
                found["folder"]["faults"].as_array().unwrap().len()
            ),
            (&json!(3), 1)
        );
        let log = if reason.is_null() { &found["boot"] } else { &found["boot"]["then"] };
        assert_eq!((&log["outcome"], &log["last"]), (&json!("accepts"), &json!(8)));
        let said = look(&folder, &["repair", "node"]);
        assert!(
            said.out.contains("write boot number 1048579") && said.err.contains("--yes"),
            "{said:?}"
        );
        let said = folder.squall(&["wal", "repair", "node", "--yes"]);
        assert!(said.code == 0 && said.out.contains("a boot accepts the log now"), "{said:?}");
        assert!(folder.read("node/boot").starts_with("squall boot 1048579 "));
        if let Some(boot) = boot {
            assert_eq!(folder.read("node/cut-1/boot"), boot);
        }
        assert_eq!(look(&folder, &["inspect", "node"]).code, 0);
        assert!(look(&folder, &["repair", "node", "--yes"]).out.contains("there is nothing to do"));
    }
}

/// If there is another volume, the log is stored there. On Linux, this is one in memory.
#[test]
#[expect(clippy::disallowed_methods, reason = "the folder of this process, and of no other")]
fn a_log_on_a_volume_of_its_own_is_repaired() {
    let folder = node("wal-volume", "wal-v1-preallocated");
    let other = Path::new("/dev/shm");
    let other = if other.is_dir() { other.to_owned() } else { std::env::temp_dir() };
    let volume = other.join(format!("squall-volume-{}", std::process::id()));
    fs::create_dir_all(&volume).unwrap();
    for name in folder.list("node/log") {
        fs::copy(folder.path("node/log").join(&name), volume.join(&name)).unwrap();
    }
    fs::remove_dir_all(folder.path("node/log")).unwrap();
    std::os::unix::fs::symlink(&volume, folder.path("node/log")).unwrap();
    change(&folder, 2, 40, 1);
    folder.write("node/log/notes-2.txt", "precious");

    let newest = fs::read(volume.join(SEGMENTS[2])).unwrap();
    let said = folder.squall(&["wal", "repair", "node/log", "--yes", "--discard-acknowledged"]);
    let left = fs::read_dir(&volume).unwrap().count();
    fs::remove_dir_all(&volume).unwrap();
    assert_eq!((said.code, left), (0, 3), "{said:?}");
    assert!(fs::read(folder.path("node/cut-1").join(SEGMENTS[2])).unwrap() == newest);
    assert_eq!(folder.read("node/cut-1/notes-2.txt"), "precious");
}

/// A limit on the length of files simulates a full disk.
#[test]
fn copies_that_cannot_be_written_are_told_before_anything_changes() {
    let folder = node("wal-full", "wal-v1-torn-tail");
    let before = all(&folder);
    let limited = "trap '' XFSZ; ulimit -f 1; exec \"$0\" wal repair node --yes";
    let mut command = folder.command(&[]);
    let program = command.get_program().to_owned();
    command = std::process::Command::new("sh");

    let said = Said::new(
        &command.current_dir(folder.path("")).args(["-c", limited]).arg(program).output().unwrap(),
    );
    assert!(
        said.code == 2
            && said.err.contains("nothing was changed")
            && said.err.contains("--keep-in"),
        "{said:?}"
    );
    assert!(all(&folder).keys().eq(before.keys()), "nothing is left of the copies");

    let said = folder.squall(&["wal", "repair", "node", "--yes", "--keep-in", "nowhere"]);
    assert!(
        said.code == 2
            && said.err.contains("nowhere/cut-1: ")
            && said.err.contains("nothing was changed"),
        "{said:?}"
    );

    folder.write("room/empty", "");
    let said = folder.squall(&["wal", "repair", "node", "--yes", "--keep-in", "room"]);
    assert_eq!((said.code, folder.list("room/cut-1").len()), (0, 2), "{said:?}");
}

#[test]
fn the_next_command_can_be_pasted_whatever_the_folder_is_called() {
    for name in ["a node", "it's", "two\nlines", "$HOME `x` \"y\" \\", "-n"] {
        let folder = node("wal-names", "wal-v1-torn-tail");
        fs::rename(folder.path("node"), folder.path(name)).unwrap();
        let said = folder.squall(&["wal", "repair", "--", name]);
        let (_, command) =
            said.err.split_once("--yes does it: ").unwrap_or_else(|| panic!("{said:?}"));
        let program = folder.command(&[]).get_program().to_owned();
        let typed = format!("squall() {{ \"$PROGRAM\" \"$@\"; }}\n{command}");
        let mut shell = std::process::Command::new("bash");
        let said = Said::new(
            &shell
                .current_dir(folder.path(""))
                .env("PROGRAM", program)
                .args(["-c", &typed])
                .output()
                .unwrap(),
        );

        assert!(
            said.code == 0 && said.out.contains("a boot accepts the log now"),
            "{name:?}: {typed}: {said:?}"
        );
    }
}

#[test]
fn a_reader_that_goes_away_changes_neither_the_repair_nor_the_exit_code() {
    let folder = node("wal-pipe", "wal-v1-damaged-payload");
    let unheard = |arguments: &[&str]| {
        let mut command = folder.command(arguments);
        let mut child = command
            .stdout(std::process::Stdio::piped())
            .stderr(std::process::Stdio::piped())
            .spawn()
            .unwrap();
        drop((child.stdout.take(), child.stderr.take()));
        child.wait().unwrap().code()
    };

    for more in [&[][..], &["--json"], &["--records"], &["--records", "--json"]] {
        assert_eq!(unheard(&[&["wal", "inspect", "node"], more].concat()), Some(17), "{more:?}");
    }
    folder.write("node/log/notes-2.txt", "precious");
    assert_eq!(unheard(&["wal", "repair", "node", "--yes"]), Some(0));
    assert_eq!(folder.read("node/cut-1/notes-2.txt"), "precious");
}

/// A log that names the lost snapshot also names the members, so the node can ask them for another
/// one.
#[test]
fn a_log_without_its_snapshot_is_accepted_if_a_leader_can_send_one() {
    for (golden, code) in [("wal-v1-snapshot", 0), ("wal-v1-segments", 17)] {
        let folder = node(&format!("lost-snapshot-{code}"), golden);
        assert_eq!(look(&folder, &["inspect", "node"]).code, 0);
        fs::remove_file(folder.path("node/log/snap-0000000000000004-0000000000000001.data"))
            .unwrap();
        let said = look(&folder, &["inspect", "node"]);
        assert_eq!(
            (said.code, said.out.contains("one must come from a peer")),
            (code, code == 0),
            "{said:?}"
        );
        assert_eq!(look(&folder, &["repair", "node"]).code, code);
    }
}
