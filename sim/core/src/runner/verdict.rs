//! The verdict on a run or a scenario: one word and an exit code.

use std::collections::BTreeMap;

use serde::de::{Error as _, Unexpected};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use squall_checkers::violation::{Property, Violation};

use crate::scenario::{Expect, Mark};
use crate::system::{Caught, Cause, Symptom, Template};

/// The verdict in one word. A campaign reports the first one in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// Two runs of one seed differ.
    Nondeterminism,
    /// The system under test panicked.
    Panic,
    /// A safety property is violated.
    Safety,
    /// A run did not advance, or exceeded its budget.
    Stuck,
    /// A healed cluster did not make progress.
    Liveness,
    /// A checker reached its limit without a verdict.
    GaveUp,
    /// A situation that the scenario is about never came up.
    Vacuous,
    /// The result is as expected.
    Pass,
    /// Permanent faults left no healthy quorum that could have made progress: no failure, and no
    /// pass. Several runs get this verdict only if none of them passed.
    Unavailable,
}

impl Verdict {
    /// Every verdict, the worst one first.
    const ALL: [Self; 9] = [
        Self::Nondeterminism,
        Self::Panic,
        Self::Safety,
        Self::Stuck,
        Self::Liveness,
        Self::GaveUp,
        Self::Vacuous,
        Self::Pass,
        Self::Unavailable,
    ];

    /// The exit code.
    #[must_use]
    pub const fn code(self) -> u8 {
        match self {
            Self::Pass | Self::Unavailable => 0,
            Self::Safety => 10,
            Self::Liveness => 11,
            Self::Panic => 12,
            Self::Nondeterminism => 13,
            Self::GaveUp => 14,
            Self::Vacuous => 15,
            Self::Stuck => 16,
        }
    }

    /// The word in tables and in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Pass => "pass",
            Self::Safety => "safety",
            Self::Liveness => "liveness",
            Self::Panic => "panic",
            Self::Nondeterminism => "nondeterminism",
            Self::GaveUp => "gave_up",
            Self::Stuck => "stuck",
            Self::Vacuous => "vacuous",
            Self::Unavailable => "unavailable",
        }
    }

    /// The verdict for the violation of a property.
    #[must_use]
    pub const fn of(property: Property) -> Self {
        match property {
            Property::Liveness => Self::Liveness,
            Property::Panic => Self::Panic,
            Property::Nondeterminism => Self::Nondeterminism,
            Property::Stuck => Self::Stuck,
            Property::GaveUp => Self::GaveUp,
            _ => Self::Safety,
        }
    }
}

impl Serialize for Verdict {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl<'de> Deserialize<'de> for Verdict {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = String::deserialize(deserializer)?;
        let verdict = Self::ALL.into_iter().find(|verdict| verdict.name() == name);
        verdict.ok_or_else(|| {
            D::Error::invalid_value(Unexpected::Str(&name), &"the name of a verdict")
        })
    }
}

/// The failure of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The verdict, which has the exit code.
    pub verdict: Verdict,
    /// The violated property, or [`Property::Expect`] if the run differs from its file's
    /// expectation.
    pub property: Property,
    /// A description in one sentence.
    pub message: String,
    /// The events that led there.
    pub evidence: Vec<String>,
}

impl Failure {
    /// The name of what is violated, and the rest of the message. A user's own check has its name
    /// in quotes.
    #[doc(hidden)]
    #[must_use]
    pub fn headed(&self) -> (&str, &str) {
        let own = self.message.strip_prefix("check ").filter(|rest| rest.starts_with('"'));
        let parts = own.and_then(|own| Some(own.split_at(own.find("\": ")? + 1)));
        parts.map_or((self.property.name(), &self.message), |(name, rest)| (name, &rest[2..]))
    }

    /// The [`headline`], and the rest of the message.
    #[doc(hidden)]
    #[must_use]
    pub fn headlined(&self) -> (String, &str) {
        let (name, rest) = self.headed();
        let is_own = name != self.property.name();
        (if is_own { format!("{name} is violated") } else { headline(self.property) }, rest)
    }
}

/// A failure in a few words. Some properties are named after their failure, so "is violated" would
/// say the opposite.
#[doc(hidden)]
#[must_use]
pub fn headline(property: Property) -> String {
    match property {
        Property::Expect => "the run is not as the scenario expects".to_owned(),
        Property::Panic => "the system under test panicked".to_owned(),
        Property::Nondeterminism => "nondeterminism was found".to_owned(),
        Property::Stuck => "the run is stuck".to_owned(),
        Property::GaveUp => "a checker gave up".to_owned(),
        _ => format!("{} is violated", property.name()),
    }
}

/// The result of a run, before it is compared with the expectation.
#[derive(Clone, Copy, Debug)]
pub enum Did<'a> {
    /// The run passed.
    Nothing,
    /// The run had no healthy quorum from which progress could be demanded; nothing is violated.
    Unavailable,
    /// The run violated this property.
    Violated(&'a Violation),
}

/// Compares the result of a run with its scenario's expectation. `None` if they agree.
///
/// A run without a healthy quorum does not fail where a pass is expected, because it had no chance
/// to make progress.
#[must_use]
pub fn against(expect: &Expect, did: Did<'_>) -> Option<Failure> {
    if expect.ends().iter().any(|end| agrees(end, did)) {
        return None;
    }
    let (found, verdict) = match (did, expect) {
        (Did::Violated(found), Expect::Pass | Expect::Progresses | Expect::ServesWithin(_)) => {
            let (property, message) = (found.property, found.message.clone());
            return Some(Failure {
                verdict: Verdict::of(property),
                property,
                message,
                evidence: evidence(did),
            });
        }
        (Did::Nothing, _) => ("a run that passed".to_owned(), missed(expect)),
        (Did::Unavailable, _) => ("a run without a healthy quorum".to_owned(), missed(expect)),
        (Did::Violated(violation), Expect::Stalls) => {
            (format!("a violation of {violation}"), missed(expect))
        }
        (Did::Violated(violation), _) => {
            (format!("a violation of {violation}"), Verdict::of(violation.property))
        }
    };
    let message = format!("found {found}, expected {}", wanted(expect));
    Some(Failure { verdict, property: Property::Expect, message, evidence: evidence(did) })
}

/// As [`against`], for a run with a violation. Also returns the cause of the failure.
#[doc(hidden)]
pub fn of_violation(
    expect: &Expect,
    Caught { violation, cause }: &Caught,
) -> Option<(Failure, Cause)> {
    let failure = against(expect, Did::Violated(violation))?;
    let cause = match failure.property == cause.property {
        true => cause.clone(),
        false => {
            Cause::new(failure.property, Symptom::OtherEnd(Box::new(cause.clone()), wanted(expect)))
        }
    };
    Some((failure, cause))
}

/// As [`against`], for a run without a violation. Also returns the cause of the failure.
pub(super) fn of_sound_run(expect: &Expect, is_unavailable: bool) -> Option<(Failure, Cause)> {
    let failure = against(expect, if is_unavailable { Did::Unavailable } else { Did::Nothing })?;
    let cause = Cause::new(failure.property, Symptom::MissingEnd(Template::of(&failure.message)));
    Some((failure, cause))
}

/// The failure of a run that reached a mark which its file excludes.
#[must_use]
pub fn excluded(never: &[Mark], reached: &BTreeMap<Mark, u64>) -> Option<Failure> {
    let mark = never.iter().find(|mark| reached.contains_key(mark))?;
    let message = format!("found {mark}, which the file lists in `never`");
    Some(Failure {
        verdict: Verdict::Liveness,
        property: Property::Expect,
        message,
        evidence: Vec::new(),
    })
}

/// True if a run has this expected end.
fn agrees(end: &Expect, did: Did<'_>) -> bool {
    match (end, did) {
        (Expect::Pass | Expect::ServesWithin(_), Did::Nothing | Did::Unavailable)
        | (Expect::Progresses, Did::Nothing)
        | (Expect::Unavailable, Did::Unavailable) => true,
        (Expect::Violates(wanted), Did::Violated(found)) => wanted.name() == found.property.name(),
        (Expect::Stalls, Did::Violated(found)) => found.property == Property::Liveness,
        _ => false,
    }
}

/// An expected end in words.
fn wanted(end: &Expect) -> String {
    #[deny(clippy::wildcard_enum_match_arm)]
    match end {
        Expect::Pass => "a pass".to_owned(),
        Expect::Violates(wanted) => format!("a violation of {wanted}"),
        Expect::ServesWithin(bound) => format!("a pass with answers within {bound}"),
        Expect::Stalls => "a stall".to_owned(),
        Expect::Progresses => "progress".to_owned(),
        Expect::Unavailable => "a run without a healthy quorum".to_owned(),
        Expect::AnyOf(ends) => ends.iter().map(wanted).collect::<Vec<_>>().join(" or "),
        _ => unreachable!("clippy demands an arm for each variant"),
    }
}

/// The verdict if an expected violation or stall did not come.
fn missed(expect: &Expect) -> Verdict {
    let is_safety = expect.ends().iter().any(|end| matches!(end, Expect::Violates(_)));
    if is_safety { Verdict::Safety } else { Verdict::Liveness }
}

fn evidence(did: Did<'_>) -> Vec<String> {
    match did {
        Did::Violated(violation) => violation.evidence.iter().map(ToString::to_string).collect(),
        Did::Nothing | Did::Unavailable => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_file_expects_decides_what_a_failure_is() {
        let property = |name| crate::scenario::Property::from_name(name).expect("a known name");
        let safety = Violation::new(Property::LogMatching, "two logs differ".into());
        let stall = Violation::new(Property::Liveness, "no leader".into());
        let violates = Expect::Violates(property("log-matching"));
        let (safety, stall) = (Did::Violated(&safety), Did::Violated(&stall));
        let either = Expect::AnyOf(vec![Expect::Stalls, Expect::Pass]);
        let cases = [
            (Expect::Pass, Did::Nothing, None),
            (Expect::Pass, Did::Unavailable, None),
            (Expect::Pass, safety, Some((10, Property::LogMatching))),
            (Expect::Pass, stall, Some((11, Property::Liveness))),
            (violates.clone(), safety, None),
            (violates.clone(), stall, Some((11, Property::Expect))),
            (violates.clone(), Did::Unavailable, Some((10, Property::Expect))),
            (violates, Did::Nothing, Some((10, Property::Expect))),
            (Expect::Stalls, stall, None),
            (Expect::Stalls, safety, Some((11, Property::Expect))),
            (Expect::Stalls, Did::Nothing, Some((11, Property::Expect))),
            (Expect::Progresses, Did::Nothing, None),
            (Expect::Progresses, stall, Some((11, Property::Liveness))),
            (Expect::Progresses, Did::Unavailable, Some((11, Property::Expect))),
            (Expect::Unavailable, Did::Unavailable, None),
            (Expect::Unavailable, Did::Nothing, Some((11, Property::Expect))),
            (Expect::Unavailable, safety, Some((10, Property::Expect))),
            (either.clone(), stall, None),
            (either.clone(), Did::Nothing, None),
            (either, safety, Some((10, Property::Expect))),
        ];

        for (expect, did, wanted) in cases {
            let failure = against(&expect, did);
            assert_eq!(
                failure.map(|failure| (failure.verdict.code(), failure.property)),
                wanted,
                "{expect:?} {did:?}"
            );
        }
    }

    #[test]
    fn the_first_present_verdict_is_the_campaigns() {
        let codes = Verdict::ALL.map(Verdict::code);
        assert_eq!(codes, [13, 12, 10, 16, 11, 14, 15, 0, 0]);
        assert!(Verdict::ALL.is_sorted());
    }
}
