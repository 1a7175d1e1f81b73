//! Scenarios as people save and type them: every encoding gives the same scenario, and common
//! mistakes get a hint.
//!
//! Not here: semantic errors (`scenario_errors.rs`), choices (`scenario_choices.rs`).

use std::fs;
use std::path::{Path, PathBuf};

use squall_sim::scenario::lint::{Severity, lint};
use squall_sim::scenario::{Scenario, load};

const STORM: &str = r#"// The leader is cut off für a while. 雷
Scenario(
    nodes: 5,
    safety: "8s",
    clients: [Kv()],
    faults: [(when: At("2s"), lasts: "1s", what: Cut(Isolate(Leader)))],
    sometimes: ["leader_changed"],
)
"#;

fn folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).expect("a folder of our own");
    folder
}

fn utf16(text: &str, write: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(write).collect()
}

#[test]
fn every_way_to_save_a_file_gives_the_same_scenario() {
    let marked = format!("\u{feff}{STORM}");
    let windows = STORM.replace('\n', "\r\n");
    let files: Vec<(&str, Vec<u8>)> = vec![
        ("plain.ron", STORM.into()),
        ("shouted.RON", STORM.into()),
        ("marked.ron", marked.clone().into()),
        ("little.ron", utf16(&marked, u16::to_le_bytes)),
        ("big.ron", utf16(&marked, u16::to_be_bytes)),
        ("little-without-mark.ron", utf16(STORM, u16::to_le_bytes)),
        ("big-without-mark.ron", utf16(STORM, u16::to_be_bytes)),
        ("windows.ron", windows.clone().into()),
        ("windows-marked.ron", utf16(&format!("\u{feff}{windows}"), u16::to_le_bytes)),
        ("old-mac.ron", STORM.replace('\n', "\r").into()),
        ("blank-lines.ron", format!("\n \n\t\n{STORM}\n\n").into()),
        (
            "block-comment.ron",
            STORM.replacen("// ", "/* ", 1).replacen(" 雷", "\n 雷 */", 1).into(),
        ),
        ("attribute.ron", format!("#![enable(implicit_some)]\n{STORM}").into()),
    ];

    let folder = folder("saved");
    for (name, bytes) in &files {
        fs::write(folder.join(name), bytes).expect("a file of our own");
    }

    let wanted = Scenario::parse("plain", STORM).expect("a valid scenario");
    assert_eq!(Scenario::parse("marked", &marked).as_ref(), Ok(&wanted), "whoever reads the file");
    let sources = load(&folder.display().to_string()).expect("readable files");
    assert_eq!(sources.len(), files.len());

    for source in sources {
        assert_eq!(source.scenario().as_ref(), Ok(&wanted), "{}", source.file);
        assert_eq!(lint(&source.file, &source.text), [], "{}", source.file);
    }
}

#[test]
fn half_a_character_is_refused_with_its_place() {
    let file = folder("half").join("half.ron");
    let mut bytes = utf16("\u{feff}// One.\nScenario(", u16::to_le_bytes);
    bytes.push(0x20);
    fs::write(&file, bytes).expect("a file of our own");
    let error = load(&file.display().to_string()).expect_err("an odd number of bytes");
    assert_eq!((error.line, error.column), (2, 10), "{error}");
    assert_eq!(
        (&*error.found, &*error.expected),
        ("half a character at byte offset 36", "text in UTF-8 or UTF-16")
    );
}

#[test]
fn a_short_story_will_do_and_a_missing_one_is_described() {
    let told = |comment: &str| {
        let text = STORM.replacen("// The leader is cut off für a while. 雷", comment, 1);
        lint("storm.ron", &text)
            .into_iter()
            .map(|finding| (finding.severity, finding.error.expected))
            .collect::<Vec<_>>()
    };

    for comment in [
        "// Leader crash",
        "/// Leader crash.",
        "/* Leader\n * crash */",
        "//\n// Leader crash\n//",
    ] {
        assert_eq!(told(comment), [], "{comment}");
    }

    for comment in ["", "//", "// ----", "/* */"] {
        let found = told(comment);
        let [(Severity::Error, expected)] = &found[..] else { panic!("{comment}: {found:?}") };
        assert!(
            expected.contains("a comment that tells the story") && expected.contains("`// "),
            "{expected}"
        );
    }
}

/// The correct text, its mistaken replacement, and the hint that the error must contain.
const HINTS: &[(&str, &str, &str)] = &[
    // Numbers or texts in place of names.
    ("Isolate(Leader)", "Isolate(3)", "found `3`, expected `Node(3)`"),
    ("Isolate(Leader)", "Isolate(\"3\")", "expected `Node(3)`"),
    (
        "Isolate(Leader)",
        "Isolate(\"Leader\")",
        "found `\"Leader\"`, expected `Leader`, a name without quotes",
    ),
    ("Isolate(Leader)", "Isolate([1, 2])", "expected `Node(1)`"),
    ("Isolate(Leader)", "OneWay(from: 1, to: Node(2))", "expected `Node(1)`"),
    ("At(\"2s\")", "\"2s\"", "found `\"2s\"`, expected `At(\"2s\")`"),
    ("At(\"2s\")", "2s", "expected `At(\"2s\")`"),
    ("At(\"2s\")", "2", "expected `At(\"2s\")`, with a unit"),
    ("At(\"2s\")", "(\"1s\", \"2s\")", "expected a trigger, such as `Between(\"1s\", \"2s\")`"),
    // Comments and quotes of other languages.
    ("// The", "# The", "found `#`, expected a comment with `//` in front"),
    ("    nodes", "    # Five.\n    nodes", "expected a comment with `//` in front"),
    ("    nodes", "    ; Five.\n    nodes", "expected a comment with `//` in front"),
    ("    nodes", "    -- Five.\n    nodes", "expected a comment with `//` in front"),
    ("\"8s\"", "'8s'", "found `'8s'`, expected \"8s\", in double quotes"),
    ("\"leader_changed\"", "'leader_changed'", "expected \"leader_changed\", in double quotes"),
    ("\"8s\"", "\u{201c}8s\u{201d}", "expected plain double quotes"),
    ("    nodes", "\u{a0}\u{a0}nodes", "expected a plain space"),
    // Terms of other tools.
    (
        "Cut(Isolate(Leader))",
        "Crash(Leader)",
        "found `Crash`, expected `Kill(..)` for the process or `PowerLoss(..)`",
    ),
    ("Cut(Isolate(Leader))", "Restart(Leader)", "expected `Kill(..)`"),
    ("Cut(Isolate(Leader))", "Partition(Leader)", "found `Partition`, expected `Cut(Isolate(..))`"),
    ("Cut(Isolate(Leader))", "Isolate(Leader)", "expected `Cut(Isolate(..))`"),
    ("Cut(Isolate(Leader))", "NetworkDelay(Leader)", "a kind of fault"),
    ("Cut(Isolate(Leader))", "PodKill(Leader)", "expected `Kill(..)`"),
    ("Cut(Isolate(Leader))", "HammerTime(Leader)", "expected `Pause(..)`"),
    ("Cut(Isolate(Leader))", "Clog(Leader)", "expected `Flap("),
    ("Cut(Isolate(Leader))", "BitFlip(Leader)", "expected `BitRot("),
    ("Cut(Isolate(Leader))", "ClockSkew(Leader)", "expected `ClockRate("),
    ("Isolate(Leader)", "Isolate(Primary)", "expected `Leader`"),
    ("lasts", "duration", "found unknown field `duration`, expected `lasts`"),
    ("when: At(\"2s\")", "at: \"2s\"", "expected `when: At(..)`"),
    ("what", "action", "expected `what: Kill(..)`"),
];

#[test]
fn what_people_write_who_know_other_formats_and_tools_gets_a_hint() {
    for (ours, theirs, hint) in HINTS {
        let text = STORM.replacen(ours, theirs, 1);
        assert_ne!(text, STORM, "{ours}");
        let error = Scenario::parse("storm.ron", &text).expect_err(theirs).to_string();
        assert!(error.contains(hint), "{theirs}\n  says {error}\n  not  {hint}");
    }
}
