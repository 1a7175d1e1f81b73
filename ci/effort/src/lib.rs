//! The seeds and the effort of this repository's tests. Every test that searches takes both from
//! here.
//!
//! | variable | effect |
//! | --- | --- |
//! | none | fixed seeds, so that one commit has one verdict |
//! | `CI` or `SQUALL_SEEDS` | each test program draws its seed, and prints it |
//! | `SQUALL_SEED=N` | the seed is N |
//! | `SQUALL_SEEDS=N` | each scenario gets N seeds, whatever the effort |
//! | `SQUALL_EFFORT` | `low`, which is the default, `full` or `nightly` |
//!
//! Not here: the seeds of a user's test target, which `squall-sim` draws by default.

use std::io::Write as _;
use std::ops::Range;
use std::sync::LazyLock;

use proptest::test_runner::{Config, RngSeed};

/// Never change this seed because a test fails with it: the failure is real.
const FIXED_SEED: u64 = 1;

/// A low effort has one of this many cases.
const LOW_SHARE: u32 = 8;

static SETTINGS: LazyLock<Settings> = LazyLock::new(|| {
    let variable =
        |name: &str| std::env::var_os(name).map(|value| value.to_string_lossy().into_owned());
    Settings::read(&variable).unwrap_or_else(|mistake| {
        // A panic would repeat the mistake in every test.
        say(&mistake);
        std::process::exit(2)
    })
});

static SEED: LazyLock<u64> = LazyLock::new(|| SETTINGS.seed.unwrap_or_else(draw_seed));

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Effort {
    Low,
    Full,
    Nightly,
}

#[derive(Debug, PartialEq, Eq)]
struct Settings {
    effort: Effort,
    /// `None` if it is to be drawn.
    seed: Option<u64>,
    seed_count: Option<u64>,
}

impl Settings {
    fn read(variable: &dyn Fn(&str) -> Option<String>) -> Result<Self, String> {
        let effort = match variable("SQUALL_EFFORT").as_deref() {
            None | Some("low") => Effort::Low,
            Some("full") => Effort::Full,
            Some("nightly") => Effort::Nightly,
            Some(other) => {
                return Err(format!(
                    "SQUALL_EFFORT: found {other:?}, expected low, full or nightly"
                ));
            }
        };

        let number = |name: &str, least: u64, most: u64| {
            let parse = |text: String| {
                let number = text.parse().ok().filter(|number| (least..=most).contains(number));
                number.ok_or_else(|| {
                    format!("{name}: found {text:?}, expected a number from {least} to {most}")
                })
            };
            variable(name).map(parse).transpose()
        };
        let seed_count = number("SQUALL_SEEDS", 1, 1_000_000)?;
        let is_in_ci =
            variable("CI").is_some_and(|value| !["", "0", "false"].contains(&value.as_str()));
        let is_drawn = seed_count.is_some() || is_in_ci;
        // The rest of the range is room for the seeds that follow the first one.
        let seed = number("SQUALL_SEED", 0, u64::MAX / 2)?.or((!is_drawn).then_some(FIXED_SEED));
        Ok(Self { effort, seed, seed_count })
    }
}

/// The seed of this test program.
#[must_use]
pub fn seed() -> u64 {
    *SEED
}

/// The seeds of one scenario: `low` or `full` many, unless `SQUALL_SEEDS` sets their number.
#[must_use]
pub fn seeds(low: u64, full: u64) -> Range<u64> {
    seed()..seed() + SETTINGS.seed_count.unwrap_or(pick(low, full))
}

/// The settings of a property test with this many cases at full effort.
#[must_use]
pub fn cases(full: u32) -> Config {
    Config { cases: pick(full.div_ceil(LOW_SHARE), full), ..seeded() }
}

/// The settings of a property test whose cases do not depend on the effort, such as one that must
/// find a mutant.
#[must_use]
pub fn seeded() -> Config {
    Config { rng_seed: RngSeed::Fixed(seed()), ..Config::default() }
}

/// Chooses a count or a stride by the effort.
pub fn pick<T>(low: T, full: T) -> T {
    if is_full() { full } else { low }
}

/// Returns whether the effort is at least `full`. Only then may a test demand that its search has
/// reached rare cases.
#[must_use]
pub fn is_full() -> bool {
    SETTINGS.effort != Effort::Low
}

/// Returns whether searches may take hours.
#[must_use]
pub fn is_nightly() -> bool {
    SETTINGS.effort == Effort::Nightly
}

/// Draws a seed that is short enough to be typed.
#[expect(clippy::disallowed_types, reason = "drawn before anything runs, and printed")]
fn draw_seed() -> u64 {
    use std::hash::{BuildHasher as _, RandomState};

    let seed = RandomState::new().hash_one(()) % 1_000_000_000_000;
    say(&format!("these tests have drawn their seed; SQUALL_SEED={seed} repeats them"));
    seed
}

/// Prints a line. The test runner would capture that of `eprintln!`.
fn say(line: &str) {
    // A test need not fail because nobody reads its output.
    let _ = writeln!(std::io::stderr(), "{line}");
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(variables: &[(&str, &str)]) -> Result<Settings, String> {
        Settings::read(&|name| {
            variables.iter().find(|(set, _)| *set == name).map(|(_, value)| (*value).to_owned())
        })
    }

    #[test]
    fn the_seed_is_fixed_unless_a_variable_asks_for_another() {
        let seed = |variables: &[(&str, &str)]| read(variables).map(|settings| settings.seed);
        assert_eq!(seed(&[]), Ok(Some(1)));
        assert_eq!(seed(&[("SQUALL_EFFORT", "full")]), Ok(Some(1)));
        assert_eq!(seed(&[("CI", "true")]), Ok(None));
        assert_eq!(seed(&[("CI", "false")]), Ok(Some(1)));
        assert_eq!(seed(&[("SQUALL_SEEDS", "5")]), Ok(None));
        assert_eq!(
            seed(&[("CI", "true"), ("SQUALL_SEEDS", "5"), ("SQUALL_SEED", "7")]),
            Ok(Some(7))
        );
    }

    #[test]
    fn only_its_own_variable_sets_the_effort() {
        let effort = |variables: &[(&str, &str)]| read(variables).map(|settings| settings.effort);
        assert_eq!(effort(&[("CI", "true"), ("SQUALL_SEEDS", "500")]), Ok(Effort::Low));
        assert_eq!(effort(&[("SQUALL_EFFORT", "nightly")]), Ok(Effort::Nightly));
    }

    #[test]
    fn a_wrong_value_is_named() {
        for (name, value) in [
            ("SQUALL_EFFORT", "high"),
            ("SQUALL_SEEDS", "0"),
            ("SQUALL_SEEDS", ""),
            ("SQUALL_SEED", "-1"),
        ] {
            let mistake = read(&[(name, value)]).expect_err("the value is wrong");
            assert!(
                mistake.starts_with(&format!("{name}: found {value:?}, expected ")),
                "{mistake}"
            );
        }
    }
}
