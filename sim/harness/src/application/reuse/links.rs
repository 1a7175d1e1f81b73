//! The fields of commands that take values of answers, and the references that a plan gets for
//! them.

use std::collections::BTreeSet;

use super::{Leaf, is_sent, leaves, operation_of};
use crate::application::draw::Draw;
use crate::application::value::Value;

/// One way to fill fields of a command, with the results of its [trials](super::study).
#[derive(Clone, Debug, Default)]
pub(super) struct Link {
    /// The operation whose answers have the values.
    pub producer: String,
    /// The path of each field, and the path of its value.
    pub fields: Vec<(String, String)>,
    pub trials: usize,
    /// The trials in which the state machine knew the values.
    pub known: usize,
    /// Those of them that had an effect. The others may only have met another refusal.
    pub effective: usize,
    /// Those of them in which it did not know drawn values.
    pub needed: usize,
    /// Those of them after which the values were used up.
    pub spent: usize,
}

impl Link {
    /// The share of successes in percent, if one more trial had this result. A field that does not
    /// matter should stay random.
    pub fn score(&self, hope: bool) -> usize {
        let cost =
            |(field, source): &(String, String)| if has_same_name(field, source) { 4 } else { 6 };
        ((50 * (self.known + self.effective) + 100 * usize::from(hope)) / (self.trials + 1))
            .saturating_sub(self.fields.iter().map(cost).sum())
    }

    fn is_proven(&self) -> bool {
        self.known >= 4 && 3 * self.known >= self.trials
    }

    /// Trials cannot prove each link. A fencing token, for example, is as good as any higher
    /// number.
    fn is_likely(&self) -> bool {
        self.fields.iter().all(|(field, source)| {
            has_same_name(field, source) && operation_of(field) != operation_of(source)
        })
    }

    pub fn fits(&self, slots: &[Leaf]) -> bool {
        self.fields.iter().all(|(field, _)| slots.iter().any(|slot| slot.path == *field))
    }

    /// The command with references, and the places of those that lead into answers.
    pub fn bind(&self, command: &Value, slots: &[Leaf]) -> (Value, Vec<Vec<usize>>) {
        let (mut command, mut answered) = (command.clone(), Vec::new());
        for slot in slots {
            if let Some((_, source)) = self.fields.iter().find(|(field, _)| *field == slot.path) {
                *command.at(&slot.place) = Value::Reference(source.clone());
                answered.extend((!is_sent(source)).then(|| slot.place.clone()));
            }
        }
        (command, answered)
    }
}

pub(super) fn has_same_name(field: &str, source: &str) -> bool {
    let name = |path: &'_ str| {
        path.rfind(char::is_alphabetic).and_then(|at| path[..at].rfind('.')).unwrap_or_default()
    };
    let (field, source) = (&field[name(field)..], &source[name(source)..]);
    field.eq_ignore_ascii_case(source) && !is_sent(field)
}

/// The links of one state machine.
#[derive(Debug, Default)]
pub struct Links {
    best: Vec<Link>,
    /// The paths that the answers of the study had.
    pub(super) paths: BTreeSet<String>,
}

impl Links {
    /// The best of these links for each producer and each set of commands.
    pub(super) fn best_of(tried: &[Link], takes_likely: bool) -> Self {
        let mut good = Vec::from_iter(
            tried.iter().filter(|link| link.is_proven() || takes_likely && link.is_likely()),
        );
        good.sort_by_key(|link| (link.is_proven(), link.score(false)));

        let mut best = Vec::<Link>::new();
        for link in good.into_iter().rev() {
            let beats = |better: &Link| {
                let overlaps = better
                    .fields
                    .iter()
                    .any(|(field, _)| link.fields.iter().any(|it| it.0 == *field));
                overlaps
                    && (better.producer == link.producer
                        || 4 * link.score(false) < 3 * better.score(false))
            };
            if !best.iter().any(beats) {
                best.push(link.clone());
            }
        }
        Self { best, paths: BTreeSet::new() }
    }

    /// Refuses a path with a step that seems to have been renamed. Its record would pass, and guard
    /// nothing.
    pub fn check_paths(&self, command: &str) -> Result<(), String> {
        let Ok(command) = Value::parse(command) else { return Ok(()) };
        for leaf in leaves(&command, None) {
            let Value::Reference(path) = leaf.value else { continue };
            let is_near = |known: &&String| {
                let differing = known
                    .split('.')
                    .zip(path.split('.'))
                    .filter(|(one, other)| one != other)
                    .count();
                differing == 1
                    && operation_of(known) == operation_of(&path)
                    && is_sent(known) == is_sent(&path)
            };

            let near =
                Vec::from_iter(self.paths.iter().filter(is_near).map(|known| format!("${known}")));
            if !self.paths.contains(&path) && !near.is_empty() {
                return Err(format!(
                    "no answer has ${path} now, but some have {}",
                    near.join(", ")
                ));
            }
        }
        Ok(())
    }

    /// Draws a choice with references that goes before a command. If the command is useless without
    /// them, it also returns the operation that should take its place.
    pub fn choice(&self, command: &Value, draw: &mut Draw) -> Option<(String, Option<&str>)> {
        let slots = if self.best.is_empty() { return None } else { leaves(command, None) };
        let fitting = Vec::from_iter(self.best.iter().filter(|link| link.fits(&slots)));
        let link = (!fitting.is_empty()).then(|| draw.pick(&fitting))?;
        let is_needed = link.is_proven() && 2 * link.needed > link.known;
        let has_one_source =
            link.fields.iter().all(|it| operation_of(&it.1) == operation_of(&link.fields[0].1));
        let spends = is_needed && has_one_source && 2 * link.spent > link.known;
        let which = match draw.below(if is_needed { 33 } else { 96 }) {
            // Another command may have begun what this one finishes.
            0..6 if !spends => "spent".to_owned(),
            0..20 => "own".to_owned(),
            20..24 => "other".to_owned(),
            24..30 => draw.between(1, 9).to_string(),
            30..32 => "spent".to_owned(),
            _ => return None,
        };

        // At times one field stays as it was drawn, such as the owner beside a valid receipt.
        let mut partial = link.clone();
        if link.fields.len() > 1 && draw.below(8) == 0 {
            partial.fields.remove(draw.below(link.fields.len()));
        }

        let choice = format!(
            "{} {} {which} else ",
            partial.bind(command, &slots).0,
            if spends { "spending" } else { "using" }
        );
        Some((choice, is_needed.then_some(&link.producer)))
    }
}
