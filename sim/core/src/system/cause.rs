//! The cause of a failure, stated by the code that finds it. Failures with one cause are probably
//! one bug.
//!
//! Shrinking, hunts and hints decide by the cause, and never search a message. It travels beside
//! the released types, which cannot gain a field. Not here: the causes of single events
//! ([`crate::run::record`]).

use std::fmt;

use squall_checkers::liveness::Demand;
use squall_checkers::violation::{Property, Violation};

use super::Template;

/// The name of the check of the clients' history.
pub const HISTORY: &str = "history";

/// A failure without everything that differs from run to run. Its text is its name in summaries and
/// in the state of a hunt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cause {
    /// The violated property.
    pub property: Property,
    /// The check that has found it. A panic, for example, needs none.
    pub check: Option<String>,
    /// The way in which the property is violated.
    pub symptom: Symptom,
}

/// The way in which a property is violated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Symptom {
    /// A healed cluster does not meet this demand.
    Unmet(Demand),
    /// A client has got a wrong answer, and nothing else is known of it.
    WrongAnswer,
    /// An operation has got a wrong answer.
    WrongAnswerTo {
        /// Its kind or its name, such as "a read".
        operation: String,
        /// The role of the node that has answered, if the system names leaders.
        by: Option<Answerer>,
    },
    /// The code has panicked at this file and line.
    PanicAt(String),
    /// A run has a violation with this cause, and its file expects this other end.
    OtherEnd(Box<Cause>, String),
    /// A run violates nothing, but lacks the end that its file expects.
    MissingEnd(Template),
    /// The user's check, invariant or rule of this name is broken.
    Own(String),
    /// Any other rule is broken.
    Rule(Template),
}

/// The role in which a node answers a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answerer {
    /// The node leads, and none of the next three cases applies.
    Leader,
    /// The node has committed nothing since its election.
    NewLeader,
    /// The node has led in the same term before its last start.
    RestartedLeader,
    /// A later term has a leader.
    FormerLeader,
    /// The node does not lead.
    Follower,
}

impl Answerer {
    const fn name(self) -> &'static str {
        match self {
            Self::Leader => "the leader",
            Self::NewLeader => "a new leader",
            Self::RestartedLeader => "a restarted leader",
            Self::FormerLeader => "a former leader",
            Self::Follower => "a follower",
        }
    }
}

impl Cause {
    /// The cause of a failure that no check has found.
    #[must_use]
    pub const fn new(property: Property, symptom: Symptom) -> Self {
        Self { property, check: None, symptom }
    }

    /// As [`Self::new`], for the rule that a message states.
    pub(crate) fn rule(property: Property, message: &str) -> Self {
        Self::new(property, Symptom::Rule(Template::of(message)))
    }

    /// Returns whether the check of the clients' history has found it.
    pub fn is_in_history(&self) -> bool {
        self.check.as_deref() == Some(HISTORY)
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", self.property)?;
        match &self.symptom {
            Symptom::Unmet(demand) => f.write_str(demand.failure_name()),
            Symptom::WrongAnswer => f.write_str("no order of the operations"),
            Symptom::WrongAnswerTo { operation, by } => {
                write!(
                    f,
                    "{} gives a wrong answer to {operation}",
                    by.map_or("a node", Answerer::name)
                )
            }
            Symptom::Own(name) => write!(f, "{name:?}"),
            Symptom::PanicAt(place) => write!(f, "at {place}"),
            Symptom::OtherEnd(found, expected) => write!(f, "found {found}, expected {expected}"),
            Symptom::MissingEnd(template) | Symptom::Rule(template) => template.fmt(f),
        }
    }
}

/// A violation in the clients' history.
#[derive(Clone, Debug)]
pub struct WrongAnswer {
    /// The violation.
    pub violation: Box<Violation>,
    /// The time of the answer, if one is to blame.
    pub at_ns: Option<u64>,
    /// The name of the call, if the run's own clients have not made it.
    pub(crate) call: Option<String>,
}

impl WrongAnswer {
    /// A violation that names no call.
    #[must_use]
    pub const fn new(violation: Box<Violation>, at_ns: Option<u64>) -> Self {
        Self { violation, at_ns, call: None }
    }

    /// Names the call, by its text.
    #[must_use]
    pub fn to(self, call: &str) -> Self {
        Self { call: name_of(call), ..self }
    }
}

/// The first word of an operation's text, which leaves out its keys and values. A path counts as
/// one word.
pub fn name_of(text: &str) -> Option<String> {
    let mut words = text.split(|sign: char| !sign.is_alphabetic() && !matches!(sign, '_' | ':'));
    words
        .find_map(|word| Some(word.trim_matches(':')).filter(|word| !word.is_empty()))
        .map(|word| format!("`{word}`"))
}

/// A violation with its cause. It is boxed, so that a check which finds nothing returns one word.
#[derive(Clone, Debug)]
pub struct Caught {
    /// The description for people.
    pub violation: Box<Violation>,
    /// The key by which hunts group it.
    pub cause: Cause,
}

impl Caught {
    /// A violation that shows without a check.
    #[cold]
    pub fn new(property: Property, message: String) -> Box<Self> {
        Box::new(Self {
            cause: Cause::rule(property, &message),
            violation: Violation::new(property, message),
        })
    }

    /// A violation that a check has found. Its message then begins with the name of the check.
    #[cold]
    pub fn by(check: &str, mut violation: Box<Violation>) -> Box<Self> {
        let check = check.replace('_', "-");
        violation.message = format!("check {check}: {}", violation.message);
        let cause =
            Cause { check: Some(check), ..Cause::rule(violation.property, &violation.message) };
        let is_wrong_answer = cause.property == Property::Linearizability && cause.is_in_history();
        Box::new(Self { violation, cause }).showing(is_wrong_answer.then_some(Symptom::WrongAnswer))
    }

    /// States the symptom, if more is known than a broken rule.
    pub fn showing(mut self: Box<Self>, symptom: Option<Symptom>) -> Box<Self> {
        if let Some(symptom) = symptom {
            self.cause.symptom = symptom;
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cause(check: &str, property: Property, message: &str) -> Cause {
        Caught::by(check, Violation::new(property, message.to_owned())).cause
    }

    #[test]
    fn no_words_of_a_message_choose_the_check_or_the_symptom() {
        for message in
            ["check history: no leader", "found a run that passed", "it stops at lib.rs:7"]
        {
            for property in Property::ALL {
                let Cause { check, symptom, .. } = cause("own_terms", property, message);
                assert_eq!(check.as_deref(), Some("own-terms"));
                assert!(matches!(symptom, Symptom::Rule(_)), "{property}: {message}");
            }
            assert_eq!(
                cause(HISTORY, Property::Linearizability, message).symptom,
                Symptom::WrongAnswer
            );
        }
    }

    #[test]
    fn the_name_of_an_operation_has_no_arguments() {
        let names =
            ["Add(7)", "\"cas\" k1 2", "Raft::read_with(Lease)", "get: k2", "17"].map(name_of);
        assert_eq!(
            names.map(Option::unwrap_or_default),
            ["`Add`", "`cas`", "`Raft::read_with`", "`get`", ""]
        );
    }

    #[test]
    fn the_rules_of_one_check_are_different_causes() {
        let of = |message| cause("audit", Property::Bounded, message);
        assert_eq!(of("node 1 keeps 7 reads"), of("node 3 keeps 12 reads"));
        assert_ne!(of("node 1 keeps 7 reads"), of("node 1 keeps 7 sessions"));
    }
}
