//! Each file in `scenarios/`, two bundled scenarios, and each record in `seeds/` is a test.

use bank::{Answer, Bank};

fn main() -> std::process::ExitCode {
    let storm = squall_sim::Storm::<Bank>::new().bundled(["leader-crash", "snapshots/any"]);
    let storm =
        storm.invariant("money is conserved", |bank| bank.balances.iter().sum::<u64>() == 100);
    storm.mark("overdrawn", |_, answer| *answer == Answer::Overdrawn).main()
}
