//! The table below criterion's output.

use super::cpu::Samples;
use super::rows::{messages_per_commit, name, operations_per_run};

struct Row {
    name: &'static str,
    unit: &'static str,
    /// The figure is the work per nanosecond, multiplied by this.
    scale: u64,
}

const ROWS: [Row; 4] = [
    Row { name: "loaded", unit: "commits per CPU second", scale: 1_000_000_000 },
    Row { name: "idle", unit: "virtual : CPU", scale: 1 },
    Row { name: "runs", unit: "runs per CPU second", scale: 1_000_000_000 },
    Row { name: "runs, two fifths reads", unit: "runs per CPU second", scale: 1_000_000_000 },
];

/// Prints the table without the rows that were not run.
pub fn print(samples: &Samples) {
    println!("\n{:<24}{:<10}{:>12}", "row", "checkers", "figure");
    for row in &ROWS {
        for checks in [false, true] {
            let Some(figure) = samples.median_rate(&name(row.name, checks), row.scale) else {
                continue;
            };
            let on = if checks { "on" } else { "off" };
            println!("{:<24}{on:<10}{figure:>12}  {}", row.name, row.unit);
        }
    }

    let (messages, commits) = messages_per_commit();
    println!(
        "messages per commit, loaded: {} ({messages} for {commits})",
        decimal(messages, commits)
    );
    println!("operations per run of 10 virtual seconds: {}", operations_per_run());

    for what in ["world_clone", "run_clone"] {
        let Some((short, long)) = samples
            .median_ns(&format!("{what}/1000"))
            .zip(samples.median_ns(&format!("{what}/100000")))
        else {
            continue;
        };
        let ratio = decimal(long, short);
        println!(
            "{what} and drop: {short} ns at 10^3 entries, {long} ns at 10^5: ratio {ratio} (at \
             most 2)"
        );
    }
}

/// A quotient with two decimal places.
fn decimal(dividend: u64, divisor: u64) -> String {
    let hundredths = u128::from(dividend) * 100 / u128::from(divisor.max(1));
    format!("{}.{:02}", hundredths / 100, hundredths % 100)
}
