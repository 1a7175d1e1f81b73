//! The text in the binary: a build without the feature `mutants` contains nothing about mutants.

use crate::support::Folder;

/// The source with the descriptions of all mutants, so that the search includes new ones.
const MUTANTS: &str = include_str!("../../../raft/src/mutants.rs");

/// The ids and descriptions, from rows of the form `ID Name =` with `"description",` below. Of a
/// wrapped description, only the first line counts.
fn texts() -> Vec<&'static str> {
    let rows = MUTANTS.lines().zip(MUTANTS.lines().skip(1)).filter_map(|(first, second)| {
        let id = first.strip_suffix(" =")?.split_whitespace().next()?;
        Some([id, second.trim().strip_prefix('"')?.trim_end_matches(['"', ',', '\\'])])
    });
    rows.flatten().collect()
}

/// Runs of printable characters, as `strings` finds them.
fn strings(bytes: &[u8]) -> impl Iterator<Item = &str> {
    bytes
        .split(|byte| !(b' '..=b'~').contains(byte))
        .filter(|run| run.len() >= 6)
        .filter_map(|run| std::str::from_utf8(run).ok())
}

/// The texts that the binary contains. A description must occur literally, an id as a word.
fn found(bytes: &[u8]) -> Vec<&'static str> {
    let texts = texts();
    let (ids, descriptions): (Vec<_>, Vec<_>) = texts.into_iter().partition(|text| text.len() <= 4);
    assert!(ids.len() >= 7 && descriptions.len() >= ids.len(), "{ids:?} {descriptions:?}");
    let mut found: Vec<_> = Vec::new();
    // Most strings are names of symbols. They have no space, unlike descriptions and prose.
    for run in strings(bytes).filter(|run| run.contains(' ')) {
        found.extend(descriptions.iter().filter(|text| run.contains(**text)));
        // An id counts only after a space, as in prose. Three characters alone occur by chance.
        found.extend(
            ids.iter()
                .filter(|id| run.match_indices(**id).any(|(at, _)| is_word(run, at, id.len()))),
        );
    }
    found.sort_unstable();
    found.dedup();
    found
}

fn is_word(run: &str, at: usize, len: usize) -> bool {
    let before = run[..at].bytes().next_back();
    let after = run[at + len..].bytes().next();
    before == Some(b' ') && after.is_none_or(|byte| b" ,.:;)".contains(&byte))
}

fn binary() -> Vec<u8> {
    std::fs::read(env!("CARGO_BIN_EXE_squall")).unwrap()
}

#[test]
#[cfg(not(feature = "mutants"))]
fn a_plain_build_knows_no_bugs() {
    assert_eq!(found(&binary()), Vec::<&str>::new());
    let folder = Folder::new("no-bugs");
    for arguments in [&["bugs"][..], &["bugs", "list"], &["bugs", "hunt", "none"]] {
        let said = folder.squall(arguments);
        assert!(said.code == 2 && said.err.contains("unrecognized subcommand 'bugs'"), "{said:?}");
    }
    assert!(!folder.squall(&["--help"]).out.contains("bugs"));
}

/// Proves that the search above finds the texts when they are there.
#[test]
#[cfg(feature = "mutants")]
fn a_build_with_planted_bugs_lists_them() {
    assert!(found(&binary()).len() >= 7, "{:?}", found(&binary()));
    let said = Folder::new("bugs").squall(&["bugs", "list"]);
    assert!(said.code == 0 && texts().iter().all(|text| said.out.contains(text)), "{said:?}");
}
