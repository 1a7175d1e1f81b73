//! The linearizability checker against a brute-force twin, and at the size of real runs.
//!
//! Not here: tests of single parts, which are next to those parts.
//! Read next: `twin`, the shortest definition of linearizability.

mod collections;
mod corners;
mod exhaustive;
mod explained;
mod generate;
mod initial;
mod large;
mod limits;
mod models;
#[cfg(feature = "mutants")]
mod mutants;
mod objects;
mod planted;
mod random;
mod streamed;
mod twin;
mod wide;
mod witnessed;

use objects::Object;
use squall_checkers::history::{History, Operation};
use squall_checkers::linearizability::{Algorithm, Limits, Verdict, check, check_by};
use squall_checkers::model::Model;
use squall_checkers::model::kv::{Input, Kv, Output};
use twin::{OpOf, Twin};

/// An operation on the key-value store.
type Op = Operation<Input, Output>;

/// The twin of the key-value store.
type KvTwin = Twin<objects::KvObject>;

/// The verdict of the checker under test.
fn verdict(operations: &[Op]) -> Verdict<bytes::Bytes> {
    let history = History::new(operations.to_vec()).expect("generated histories are well-formed");
    check(&Kv, &history, Limits::default())
}

/// How many of this many random histories are compared: all at night, and a quarter at full effort.
/// Every mutant is found by fewer than that (`mutants`).
fn sample(histories: u64) -> u64 {
    if squall_effort::is_nightly() { histories } else { histories / squall_effort::pick(32, 4) }
}

/// The stride through a list of histories that has this one at full effort. The factor is coprime
/// to each number of calls, so that a sample has every call in every position.
fn stride(full: usize) -> usize {
    squall_effort::pick(full * 37, full)
}

/// All algorithms that can find a verdict.
const ALGORITHMS: [Algorithm; 4] = [
    Algorithm::UniqueValues,
    Algorithm::DecreaseAndConquer,
    Algorithm::ConfigurationSets,
    Algorithm::DepthFirst,
];

/// The verdict, and that of each algorithm by itself, if it could judge the history.
struct Verdicts {
    verdict: Verdict<bytes::Bytes>,
    by: [(Algorithm, Option<Verdict<bytes::Bytes>>); ALGORITHMS.len()],
}

impl Verdicts {
    fn is_legal(&self) -> bool {
        matches!(self.verdict, Verdict::Ok(_))
    }
}

/// Compares each algorithm with the twin, and fails with the whole history if they differ.
fn compare(twin: &mut KvTwin, operations: &[Op]) -> Verdicts {
    compare_on(&Kv, twin, operations)
}

/// The same for any model of the twin's object.
fn compare_on<O: Object>(
    model: &impl Model<Key = bytes::Bytes, Input = O::Input, Output = O::Output>,
    twin: &mut Twin<O>,
    operations: &[OpOf<O>],
) -> Verdicts {
    let expected = twin.is_linearizable(operations);
    let history = History::new(operations.to_vec()).expect("generated histories are well-formed");
    let verdict = check(model, &history, Limits::default());
    let by = ALGORITHMS
        .map(|algorithm| (algorithm, check_by(algorithm, model, &history, Limits::default())));
    for by_one in by.iter().filter_map(|(_, found)| found.as_ref()).chain([&verdict]) {
        match by_one {
            Verdict::Ok(_) => {
                assert!(expected, "only the checker finds an order: {by_one:?}\n{operations:#?}")
            }
            Verdict::Illegal(_) => {
                assert!(!expected, "only the twin finds an order: {by_one:?}\n{operations:#?}")
            }
            Verdict::Unknown { .. } => {
                panic!("no verdict on a small history: {by_one:?}\n{operations:#?}")
            }
        }
        // All algorithms report the same impossible return.
        let is_same = expected || *by_one == verdict;
        assert!(is_same, "{by_one:?}, another algorithm found {verdict:?}\n{operations:#?}");
    }
    Verdicts { verdict, by }
}
