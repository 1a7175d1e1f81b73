//! The results as a table for people and as JSON for programs: medians, messages, and ratios to
//! each peer.

use std::path::PathBuf;

use serde_json::{Value, json};

use crate::rows::{Measured, Row};
use crate::sample::Work;

type Rows = [(Row, Vec<Measured>)];

/// Prints the table. A ratio compares work per CPU time; above 1 means faster than the peer.
pub fn print(rows: &Rows) {
    for (row, measured) in rows {
        println!(
            "\n{} ({}; lowest and highest of {} rounds)",
            row.name,
            row.unit,
            measured[0].samples.len()
        );

        for contender in measured {
            let (low, figure, high) = contender.figures();
            let mut counted = vec![format!("{} messages", contender.messages())];
            if let Some((message, other)) = contender.allocations() {
                counted.extend(message.map(|message| format!("{message} allocations per message")));
                counted.push(format!("{other} allocations"));
            }
            let counted = counted.join(", ");
            println!(
                "  {:<36}{figure:>10}  ({low} to {high}); {counted} per {}",
                contender.name, row.per
            );
        }

        for contender in measured.iter().filter(|contender| !contender.is_peer) {
            for peer in measured.iter().filter(|peer| peer.is_peer) {
                println!(
                    "  {:<36}{:>10}  times {}",
                    contender.name,
                    ratio(contender, peer),
                    peer.name
                );
            }
        }
    }
}

/// Writes `peers.json` into the build folder.
///
/// # Panics
/// If the file cannot be written.
pub fn write(rows: &Rows) {
    let rows: Vec<Value> = rows.iter().map(|(row, measured)| of_row(row, measured)).collect();
    let path = folder().join("peers.json");
    let text = serde_json::to_string_pretty(&json!({ "rows": rows }))
        .unwrap_or_else(|error| panic!("{error}"));
    std::fs::write(&path, text + "\n")
        .unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    println!("\nwritten to {}", path.display());
}

fn of_row(row: &Row, measured: &[Measured]) -> Value {
    let contenders: Vec<Value> = measured
        .iter()
        .map(|contender| {
            let (low, figure, high) = contender.figures();
            let allocations = contender.allocations();
            let peers = measured.iter().filter(|peer| peer.is_peer && !contender.is_peer);
            let ratios: serde_json::Map<_, _> =
                peers.map(|peer| (peer.name.to_owned(), number(&ratio(contender, peer)))).collect();
            json!({
                "name": contender.name, "peer": contender.is_peer, "median": figure, "lowest": low,
                "highest": high,
                "messages": number(&contender.messages()),
                "allocations_per_message": allocations.as_ref()
                    .and_then(|(message, _)| message.as_deref()).map_or(Value::Null, number),
                "allocations": allocations.as_ref().map_or(Value::Null, |(_, other)| number(other)),
                "ratios": ratios,
            })
        })
        .collect();
    json!({ "name": row.name, "unit": row.unit, "counted_per": row.per, "contenders": contenders })
}

fn ratio(contender: &Measured, peer: &Measured) -> String {
    decimal(contender.figures().1, peer.figures().1)
}

impl Measured {
    /// The lowest, the median and the highest rate.
    fn figures(&self) -> (u64, u64, u64) {
        let rate =
            |amount: u64, cpu_ns: u64| u128::from(amount) * 1_000_000_000 / u128::from(cpu_ns);
        let rates = self.samples.iter().map(|sample| rate(sample.work.amount, sample.cpu_ns));
        let mut rates: Vec<u64> =
            rates.map(|rate| u64::try_from(rate).unwrap_or(u64::MAX)).collect();
        rates.sort_unstable();
        (rates[0], rates[rates.len() / 2], rates[rates.len() - 1])
    }

    /// The mean allocations per message, if there was any, and per unit of the row; `None` if they
    /// were not counted.
    fn allocations(&self) -> Option<(Option<String>, String)> {
        let sum = |of: fn(&Work) -> Option<u64>| {
            self.samples.iter().map(|sample| of(&sample.work)).sum::<Option<u64>>()
        };
        let asked = sum(|work| work.allocations)?;
        let (messages, amount) = (sum(|work| Some(work.messages))?, sum(|work| Some(work.amount))?);
        Some(((messages > 0).then(|| decimal(asked, messages)), decimal(asked, amount)))
    }

    /// The mean number of messages per unit of the row.
    fn messages(&self) -> String {
        let sum =
            |of: fn(&Work) -> u64| self.samples.iter().map(|sample| of(&sample.work)).sum::<u64>();
        decimal(sum(|work| work.messages), sum(|work| work.amount))
    }
}

/// The `target` folder, derived from the path of the bench:
/// `target/release/deps/peers-0123456789abcdef`.
fn folder() -> PathBuf {
    let program = std::env::current_exe().unwrap_or_default();
    program.ancestors().nth(3).map(PathBuf::from).unwrap_or_default()
}

/// A quotient with two decimal places.
fn decimal(dividend: u64, divisor: u64) -> String {
    let hundredths = u128::from(dividend) * 100 / u128::from(divisor.max(1));
    format!("{}.{:02}", hundredths / 100, hundredths % 100)
}

fn number(decimal: &str) -> Value {
    decimal.parse::<f64>().map_or(Value::Null, Value::from)
}
