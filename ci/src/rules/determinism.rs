//! Sources that determine a run must not use anything that could make two runs of one seed differ.
//!
//! Clippy bans types and functions too, but an attribute next to the code can lift its bans. Only
//! [`EDGES`] can lift these, so that all exceptions and their reasons are in one list. An exception
//! that is no longer needed is a finding.
//! Not here: floats in arguments, which `clippy::float_arithmetic` detects better.

use crate::finding::Finding;
use crate::tokens::{Token, find};
use crate::tree::{File, Tree, is_in_simulator};

/// A kind of nondeterminism.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ban {
    /// Iteration in random order.
    Unordered,
    /// The time of the machine.
    Clock,
    /// Threads and thread-local state.
    Threads,
    /// Crates that run tasks or threads.
    Executors,
    /// Tasks, time and sockets of tokio, which the driver must use through its `Env`. Tokio's
    /// channels and traits are allowed.
    Runtime,
    /// Randomness without a seed.
    Entropy,
    /// Files, sockets and the environment.
    Outside,
    /// Rounding that depends on the machine and the order of operations.
    Floats,
}

/// A pattern of tokens, its ban, and the replacement to use.
const PATTERNS: &[(&str, Ban, &str)] = &[
    (
        "HashMap|HashSet|hash_map|hash_set|DefaultHasher",
        Ban::Unordered,
        "BTreeMap, BTreeSet or Vec: hashing order is random",
    ),
    (
        "Instant|SystemTime|UNIX_EPOCH",
        Ban::Clock,
        "time as an argument: the wall clock is no input of a run",
    ),
    ("clock_gettime", Ban::Clock, "time as an argument: the machine's clock is no input of a run"),
    ("std : : thread", Ban::Threads, "one thread: a run must not depend on a scheduler"),
    (
        "thread : : spawn|scope|sleep|current|Builder",
        Ban::Threads,
        "one thread: a run must not depend on a scheduler",
    ),
    ("thread_local", Ban::Threads, "state that is passed in: hidden state outlives a run"),
    ("tokio|rayon|crossbeam", Ban::Executors, "one thread: a run must not depend on a scheduler"),
    (
        "tokio : : spawn|task|time|net|fs|process|signal|runtime",
        Ban::Runtime,
        "`Env`: a simulation has its own",
    ),
    (
        "RandomState|thread_rng|OsRng|SysRng|ThreadRng|getrandom|fastrand",
        Ban::Entropy,
        "draws from the seed",
    ),
    ("rand : :", Ban::Entropy, "draws of `entropy`: samplers of `rand` change between versions"),
    ("process : : id", Ban::Entropy, "a number from the seed: the process id differs between runs"),
    (
        "std : : fs|net|env|process",
        Ban::Outside,
        "bytes as arguments: the engine and the checkers touch nothing outside",
    ),
    ("f32|f64", Ban::Floats, "integers with their unit in the name, such as ppm"),
];

/// The bans for sources that determine a run.
const ALL_OF_A_RUN: &[Ban] = &[
    Ban::Unordered,
    Ban::Clock,
    Ban::Threads,
    Ban::Executors,
    Ban::Entropy,
    Ban::Outside,
    Ban::Floats,
];

/// The bans for each folder. The first matching one applies, and the rest of the simulator has
/// those of a run.
const SCOPES: &[(&str, &[Ban])] = &[
    (
        "raft/src/server/",
        &[Ban::Unordered, Ban::Clock, Ban::Threads, Ban::Runtime, Ban::Entropy, Ban::Outside],
    ),
    (
        "raft/services/src/",
        &[Ban::Unordered, Ban::Clock, Ban::Threads, Ban::Runtime, Ban::Entropy, Ban::Outside],
    ),
    (
        "sim/handles/src/",
        &[
            Ban::Unordered,
            Ban::Clock,
            Ban::Threads,
            Ban::Runtime,
            Ban::Entropy,
            Ban::Outside,
            Ban::Floats,
        ],
    ),
    ("raft/src/", ALL_OF_A_RUN),
    ("checkers/src/", ALL_OF_A_RUN),
];

/// An exception: the start of a path, the permitted bans, and the reason.
pub type Edge = (&'static str, &'static [Ban], &'static str);

/// All exceptions. The list should shrink, and each entry must still be needed.
pub const EDGES: &[Edge] = &[
    (
        "raft/services/src/mutants.rs",
        &[Ban::Outside],
        "the variable that names a planted bug, in builds for tests only",
    ),
    (
        "sim/harness/src/application/value/write.rs",
        &[Ban::Floats],
        "a user's floats become texts, without arithmetic",
    ),
    (
        "sim/harness/src/application/value/read.rs",
        &[Ban::Floats, Ban::Threads],
        "those texts become floats again; errors that serde drops are collected, during one call",
    ),
    (
        "sim/core/src/run/record/logs.rs",
        &[Ban::Threads],
        "log lines wait for the observer of their run",
    ),
    ("sim/core/src/world/origin.rs", &[Ban::Threads], "a log line finds its node, during one call"),
    (
        "raft/src/server/env/os.rs",
        &[Ban::Clock, Ban::Entropy],
        "the wall clock and the entropy of production",
    ),
    ("raft/src/server/stores/folder_snapshots.rs", &[Ban::Outside], "snapshots in a real folder"),
    (
        "sim/harness/src/protocol/tasks.rs",
        &[Ban::Threads],
        "the free functions of a runtime find their node, during one call",
    ),
    (
        "raft/src/server/native/mod.rs",
        &[Ban::Clock, Ban::Runtime, Ban::Outside],
        "production's `Env`: what the rest of the driver reaches the machine through",
    ),
    (
        "raft/src/server/connecting/names.rs",
        &[Ban::Runtime, Ban::Outside],
        "lookups of names, which only production's `Env` needs and which outlive whoever asked",
    ),
    (
        "raft/src/server/files/",
        &[Ban::Outside],
        "the folder of a server, which only production's `Env` carries",
    ),
    ("raft/src/server/files/peers.rs", &[Ban::Runtime], "begins the thread of a real file"),
    (
        "raft/src/server/network/tls/",
        &[Ban::Outside, Ban::Runtime],
        "reads certificates; TLS is no part of a simulation",
    ),
    ("raft/src/server/native/disk_thread.rs", &[Ban::Threads], "waits for the disk, which blocks"),
    (
        "raft/src/server/files/work_thread.rs",
        &[Ban::Threads, Ban::Runtime],
        "applies commands, which may take seconds",
    ),
    ("raft/src/server/shared_node/mod.rs", &[Ban::Threads], "asks whether a panic unwinds past it"),
    (
        "raft/services/src/commit_log/local/folder.rs",
        &[Ban::Entropy, Ban::Outside],
        "a log in a real folder, and its identity",
    ),
    (
        "raft/src/server/mutants.rs",
        &[Ban::Threads],
        "the mutant of one step of a handle; only with the feature `mutants`",
    ),
    (
        "checkers/src/mutants.rs",
        &[Ban::Threads],
        "the mutant of a test; only with the feature `mutants`",
    ),
    (
        "sim/core/src/systems/engine/madsim/",
        &[Ban::Executors],
        "madsim's executor, which runs tokio's traits and channels on one thread of the run",
    ),
    (
        "sim/core/src/systems/engine/madsim/mod.rs",
        &[Ban::Threads],
        "asks whether a panic unwinds past it",
    ),
    (
        "sim/core/src/systems/engine/madsim/env.rs",
        &[Ban::Outside],
        "addresses of machines, which are names and no sockets",
    ),
    (
        "sim/handles/src/calls/methods.rs",
        &[Ban::Outside],
        "its test reads the sources of the handle",
    ),
    ("sim/src/campaign/sweep.rs", &[Ban::Threads], "threads between runs, never inside of one"),
    (
        "sim/core/src/runner/cpu.rs",
        &[Ban::Clock, Ban::Threads],
        "CPU time between runs, never inside of one",
    ),
    (
        "sim/src/campaign/in_order.rs",
        &[Ban::Threads],
        "threads for whole runs, whose results are taken in a fixed order",
    ),
    (
        "sim/core/src/runner/apart.rs",
        &[Ban::Threads],
        "a thread for a whole run, which has no other",
    ),
    (
        "sim/core/src/runner/panics.rs",
        &[Ban::Threads],
        "what a panic said, from the hook to the catch on the same thread",
    ),
    (
        "sim/core/src/run/disorder.rs",
        &[Ban::Unordered],
        "the planted nondeterminism that comparisons must find",
    ),
    (
        "sim/language/src/erased/typed.rs",
        &[Ban::Floats],
        "names the methods that each deserializer must have",
    ),
    (
        "sim/language/src/scenario/error.rs",
        &[Ban::Outside],
        "reads a scenario's file, or says what is wrong with it",
    ),
    ("sim/src/scenario/load.rs", &[Ban::Outside], "scenarios are files, read before anything runs"),
    (
        "sim/src/seeds/",
        &[Ban::Outside],
        "records are files, written after a run and read before one",
    ),
    ("sim/src/harness/mod.rs", &[Ban::Outside], "the exit code of a user's test target"),
    ("sim/src/protocol.rs", &[Ban::Outside], "the exit code of a protocol's test target"),
    (
        "sim/src/harness/target.rs",
        &[Ban::Outside, Ban::Threads],
        "the arguments and the name of a user's test, and its process",
    ),
    (
        "sim/src/harness/programs.rs",
        &[Ban::Outside],
        "the exit code of the test target of programs",
    ),
    (
        "sim/src/programs/commands.rs",
        &[Ban::Outside],
        "executables and their files, read before anything runs",
    ),
    ("sim/src/programs/system_file.rs", &[Ban::Outside], "builds, before anything runs"),
    ("sim/linux/src/tracer/", &[Ban::Outside], "the real child of a program"),
    (
        "sim/linux/src/tracer/watch.rs",
        &[Ban::Clock, Ban::Threads],
        "its core, and the watchdog that can only end its run",
    ),
    ("sim/linux/src/kernel/files/", &[Ban::Outside], "its libraries, which are only read"),
    ("sim/src/main.rs", &[Ban::Outside], "the exit code"),
    (
        "sim/src/cli/",
        &[Ban::Threads, Ban::Clock, Ban::Entropy, Ban::Outside],
        "terminal, files and what people wait for, and the base seed before anything runs",
    ),
];

/// Checks that a source uses nothing that is banned in its folder, except floats.
#[must_use]
pub fn is_deterministic(file: &File) -> Vec<Finding> {
    uses(file, |ban| ban != Ban::Floats)
}

/// Checks that no source under these bans computes with floats.
#[must_use]
pub fn has_no_floats(file: &File) -> Vec<Finding> {
    uses(file, |ban| ban == Ban::Floats)
}

fn uses(file: &File, wanted: impl Fn(Ban) -> bool) -> Vec<Finding> {
    if scope(&file.path).is_empty() {
        return Vec::new();
    }
    let banned =
        |ban: Ban| wanted(ban) && scope(&file.path).contains(&ban) && !excepted(&file.path, ban);
    let hits = hits(file).into_iter().filter(|(_, ban, ..)| banned(*ban));
    hits.map(|(line, _, text, instead)| {
        Finding::new(&file.path, line, format!("`{text}`"), instead)
    })
    .collect()
}

/// Checks that a file still needs each exception.
#[must_use]
pub fn has_no_stale_edges(tree: &Tree) -> Vec<Finding> {
    stale_edges(tree, EDGES)
}

/// Like [`has_no_stale_edges`], with a given list.
#[must_use]
pub fn stale_edges(tree: &Tree, edges: &[Edge]) -> Vec<Finding> {
    let used = |path: &str, ban: Ban| {
        let mut covered = tree.files.iter().filter(|file| file.path.starts_with(path));
        covered.any(|file| hits(file).iter().any(|(_, found, ..)| *found == ban))
    };
    let pairs = edges.iter().flat_map(|(path, bans, _)| bans.iter().map(move |ban| (*path, *ban)));
    let stale = pairs.filter(|(path, ban)| !used(path, *ban));
    stale
        .map(|(path, ban)| {
            Finding::new(
                path,
                1,
                format!("an unused exception for {ban:?}"),
                "its removal from EDGES",
            )
        })
        .collect()
}

fn scope(path: &str) -> &'static [Ban] {
    let otherwise = if is_in_simulator(path) { ALL_OF_A_RUN } else { &[] };
    SCOPES.iter().find(|(folder, _)| path.starts_with(folder)).map_or(otherwise, |(_, bans)| bans)
}

fn excepted(path: &str, ban: Ban) -> bool {
    EDGES.iter().any(|(edge, bans, _)| path.starts_with(edge) && bans.contains(&ban))
}

type Hit = (usize, Ban, String, &'static str);

fn hits(file: &File) -> Vec<Hit> {
    if !file.has_extension("rs") {
        return Vec::new();
    }
    let tokens = file.tokens().unwrap_or_default();
    let mut hits = Vec::new();
    for (pattern, ban, instead) in PATTERNS {
        let length = pattern.split(' ').count();
        for at in find(tokens, pattern) {
            let text: String =
                tokens[at..at + length].iter().map(|token| token.text.as_str()).collect();
            hits.push((tokens[at].line, *ban, text, *instead));
        }
    }

    let instead = "an integer with its unit in the name";
    hits.extend(
        float_literals(tokens).map(|token| (token.line, Ban::Floats, token.text.clone(), instead)),
    );
    hits
}

/// Literals such as `1.5`. The lexer also sees one in `x.0.1`, but there a point comes before it.
fn float_literals(tokens: &[Token]) -> impl Iterator<Item = &Token> {
    let follows_point = |at: usize| at > 0 && tokens[at - 1].text == ".";
    tokens
        .iter()
        .enumerate()
        .filter(move |(at, token)| token.is_float() && !follows_point(*at))
        .map(|(_, token)| token)
}
