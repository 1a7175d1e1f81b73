//! The facts that a user's tasks and clients state, and the rules across members that judge them.

use std::any::Any;

use squall_checkers::printable::cut;

use super::Cluster;
use crate::run::account::Account;
use crate::run::record::logs::Origin;
use crate::run::text::Seconds;

/// The maximum number of facts in the message of a failure.
const SHOWN_MAX: usize = 6;

type Holds = Box<dyn Fn(&dyn Any) -> bool + Send + Sync>;

pub(super) struct Rule {
    name: String,
    takes: fn(&dyn Any) -> bool,
    holds: Holds,
}

impl Rule {
    pub fn new<F: 'static>(
        name: &str,
        holds: impl Fn(&[F]) -> bool + Send + Sync + 'static,
    ) -> Self {
        let holds = Box::new(move |all: &dyn Any| {
            all.downcast_ref::<Vec<F>>().is_none_or(|all| holds(all))
        });
        Self { name: name.to_owned(), takes: |list| list.is::<Vec<F>>(), holds }
    }
}

/// A `Vec` of facts.
pub(super) trait List: Any + Send {
    fn append(&mut self, more: Box<dyn Any>);
    fn remove(&mut self, at: usize);
}

impl<F: Send + 'static> List for Vec<F> {
    fn append(&mut self, more: Box<dyn Any>) {
        self.extend(*more.downcast::<Self>().expect("each type has its own list"));
    }

    fn remove(&mut self, at: usize) {
        Self::remove(self, at);
    }
}

/// The facts of one type in one cluster, in the order in which they were stated.
struct Kind {
    cluster: Cluster,
    values: Box<dyn List>,
    /// The number and the words of each one.
    labels: Vec<(u64, String)>,
}

/// The facts that stand in one run.
#[derive(Default)]
pub(super) struct Facts(Vec<Kind>);

/// Returns whether any rule takes a fact.
pub(super) fn is_judged(fact: &dyn Any, rules: &[Rule]) -> bool {
    rules.iter().any(|rule| (rule.takes)(fact))
}

impl Facts {
    /// Adds a list of one fact. Returns the name of a rule that it breaks, and the facts in words.
    pub fn add(
        &mut self,
        (cluster, number): (Cluster, u64),
        fact: Box<dyn List>,
        text: &str,
        rules: &[Rule],
    ) -> Option<(String, String)> {
        let type_of = |list: &dyn Any| list.type_id();
        let at = self
            .0
            .iter()
            .position(|kind| kind.cluster == cluster && type_of(&*kind.values) == type_of(&*fact))
            .unwrap_or(self.0.len());
        match self.0.get_mut(at) {
            Some(kind) => kind.values.append(fact),
            None => self.0.push(Kind { cluster, values: fact, labels: Vec::new() }),
        }

        let (Kind { values, labels, .. }, Origin { node, at_ns }) =
            (&mut self.0[at], Origin::present().unwrap_or_default());
        labels.push((number, format!("`{}` of n{node} at {}", cut(text, 200), Seconds(at_ns))));
        let broken = rules.iter().find(|rule| !(rule.holds)(&**values))?;
        let (earlier, shown) = labels.split_at(labels.len().saturating_sub(SHOWN_MAX));

        // An equal fact is the likeliest one to conflict.
        let equal =
            earlier.iter().rfind(|(_, words)| words.starts_with(&format!("`{}`", cut(text, 200))));
        let hidden = earlier.len() - usize::from(equal.is_some());
        let shown = Vec::from_iter(equal.into_iter().chain(shown).map(|(_, words)| words.as_str()))
            .join(", ");
        let earlier = if hidden == 0 { String::new() } else { format!("{hidden} earlier ones, ") };
        Some((broken.name.clone(), format!("these facts break the rule: {earlier}{shown}")))
    }

    /// Notes for each rule whether it has seen a fact. A scenario may leave out the client that
    /// states those.
    pub fn account(&self, rules: &[Rule], has_all_clients: bool, account: &mut Account) {
        for rule in rules {
            let has_fact = self.0.iter().any(|kind| (rule.takes)(&*kind.values));
            if has_fact || has_all_clients {
                account.demand(&format!("the rule {:?}", rule.name), has_fact);
            }
        }
    }

    pub fn remove(&mut self, number: u64) {
        for Kind { values, labels, .. } in &mut self.0 {
            if let Ok(at) = labels.binary_search_by_key(&number, |(known, _)| *known) {
                labels.remove(at);
                values.remove(at);
            }
        }
    }
}
