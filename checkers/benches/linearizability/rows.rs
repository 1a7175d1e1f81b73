//! The rows of the table: recorded histories, and generated ones of the shapes in `porcupine.csv`.
//!
//! A row's name consists of its values, keys, operations, clients, operations per million with an
//! unknown outcome, and the fault. Not here: measuring (`main`).

use super::collections;
use super::faults::{Fault, plant};
use super::generate::{Drawn, Mix, Shape, draw};

/// Porcupine's verdict on the file of this name (June 2026, Go 1.27), and its median time for the
/// check alone, on one core. It had 60 s and 12 GB.
pub struct Row {
    pub name: String,
    pub porcupine_verdict: String,
    pub porcupine_ms: Option<f64>,
}

/// Generated histories that resemble the recorded ones: registers with compare-and-set under
/// Jepsen, and appends by many clients.
const LIKE_RECORDED: [&str; 4] = [
    "small_k1_n200_c5_u30000_ok",
    "small_k1_n200_c5_u30000_stale",
    "appends_k10_n1000_c10_u0_ok",
    "appends_k10_n1000_c50_u0_ok",
];

/// All rows in the order of the table. Rows of recorded histories are included only if those are
/// available.
pub fn rows(has_recorded: bool) -> Vec<Row> {
    let row = |line: &str| {
        let mut columns = line.split(',').map(str::to_owned);
        let mut column = || columns.next().expect("a row has three columns");
        let (name, porcupine_verdict, ms) = (column(), column(), column());
        Row { name, porcupine_verdict, porcupine_ms: ms.parse().ok() }
    };
    let is_recorded = |row: &Row| row.name.contains('.');
    let ours =
        LIKE_RECORDED.iter().chain(&collections::ROWS).map(|name| row(&format!("{name},not run,")));
    let peers = include_str!("porcupine.csv").lines().skip(1).map(row);
    peers.filter(|row| has_recorded || !is_recorded(row)).chain(ours).collect()
}

/// The generated history of a row; `None` for a recorded one.
pub fn generated(name: &str) -> Option<(Drawn, bool)> {
    let parts: Vec<&str> = name.split('_').collect();
    let &[mix, keys, operations, clients, unknown, end] = &parts[..] else { return None };
    let mix = match mix {
        "uniq" => Mix::Unique,
        "small" => Mix::Small,
        "putget" => Mix::PutGet,
        "appends" => Mix::Appends,
        _ => return None,
    };

    let number = |part: &str| part[1..].parse::<u64>().expect("a letter and a number");
    let shape = Shape {
        mix,
        keys: number(keys),
        operations: usize::try_from(number(operations)).expect("it fits"),
        clients: number(clients),
        unknown_ppm: number(unknown),
        seed: number(operations) / 1_000 + number(clients),
    };

    let fault = match end {
        "stale" => Some(Fault::Stale),
        "lost" => Some(Fault::Lost),
        "dup" => Some(Fault::Dup),
        _ => None,
    };

    // Not every history has a place for every fault. If there is none, the next seed is tried.
    let drawn = (0..100).find_map(|more| {
        let mut drawn = draw(Shape { seed: shape.seed + 1_000 * more, ..shape });
        let is_planted = fault.is_none_or(|fault| plant(&mut drawn, mix, fault));
        is_planted.then_some(drawn)
    });
    Some((drawn.expect("one of a hundred histories has a place for the fault"), fault.is_none()))
}
