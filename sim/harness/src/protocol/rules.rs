//! The rules that a user states for a protocol, and the clients' calls as those rules see them.
//!
//! Not here: a model of the answers (`model`), and the time that a rule gets (`eventually`).

use std::sync::Arc;
use std::time::Duration;

use squall_checkers::history::Outcome;

use super::erased::{Running, Value, typed_nodes};
use super::model::AnyModel;
use super::{Id, Protocol};

/// One operation of a client, with all its attempts.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Call<Q, A> {
    /// The client, and the number of the operation within it.
    pub id: Id,
    /// The request.
    pub request: Q,
    /// The answer, a [refusal](super::Io::refuse), or neither.
    pub outcome: Outcome<A>,
    /// The id of the node that has answered.
    pub node: Option<u64>,
    /// The true time at which the client began.
    pub began: Duration,
    /// The true time at which it had its outcome, or gave up.
    pub ended: Duration,
}

pub(super) type AnyCall = Call<Value, Value>;

/// A rule over nodes and calls of any type.
pub(super) type Rule =
    Arc<dyn Fn(&[(u64, &dyn Running)], &[AnyCall]) -> Result<(), String> + Send + Sync>;

/// The object as which a protocol must answer.
#[derive(Clone, Default)]
pub(super) enum Answers {
    #[default]
    KeyValue,
    Own(Arc<dyn AnyModel>),
    Any,
}

/// The rules of one protocol.
#[derive(Clone, Default)]
pub struct Rules {
    pub(super) answers: Answers,
    pub(super) checks: Vec<(String, Rule)>,
    pub(super) eventually: Vec<(String, Rule)>,
}

impl Rules {
    /// Drops the demand that answers are linearizable.
    pub fn without_model(&mut self) {
        self.answers = Answers::Any;
    }

    /// Adds a rule over the calls of a whole run.
    pub fn check<Q: Clone + 'static, A: Clone + 'static>(
        &mut self,
        name: &str,
        holds: impl Fn(&[Call<Q, A>]) -> Result<(), String> + Send + Sync + 'static,
    ) {
        self.checks.push((name.to_owned(), Arc::new(move |_, calls| holds(&typed(calls)))));
    }

    /// Adds a rule for the end of a run.
    pub fn eventually<P: Protocol, Q: Clone + 'static, A: Clone + 'static>(
        &mut self,
        name: &str,
        holds: impl Fn(&[(u64, &P)], &[Call<Q, A>]) -> Result<(), String> + Send + Sync + 'static,
    ) {
        self.eventually.push((
            name.to_owned(),
            Arc::new(move |nodes, calls| holds(&typed_nodes(nodes), &typed(calls))),
        ));
    }

    /// Returns whether clients must keep their calls.
    pub(super) fn need_calls(&self) -> bool {
        matches!(self.answers, Answers::Own(_))
            || !self.checks.is_empty()
            || !self.eventually.is_empty()
    }
}

fn typed<Q: Clone + 'static, A: Clone + 'static>(calls: &[AnyCall]) -> Vec<Call<Q, A>> {
    let one = |&Call { id, ref request, ref outcome, node, began, ended }: &AnyCall| {
        let outcome = match outcome {
            Outcome::Ok(answer) => Outcome::Ok(answer.get::<A>().clone()),
            Outcome::Fail => Outcome::Fail,
            Outcome::Unknown => Outcome::Unknown,
        };
        Call { id, request: request.get::<Q>().clone(), outcome, node, began, ended }
    };
    calls.iter().map(one).collect()
}
