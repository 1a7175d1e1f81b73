//! A client of the plan. It hands each operation to one process and never repeats it, because the
//! handle does that.
//!
//! Not here: the history that is judged. A call may outlast its client's timeout, so
//! [`super::checks`] follows the calls themselves.

use std::borrow::Cow;
use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

use squall_checkers::history::Outcome;
use squall_checkers::model::Model;
use squall_raft::types::NodeId;

use super::reports::Planned;
use super::{Call, MS, Reply, Sampler};
use crate::plan;
use crate::report::{self, Request};
use crate::run::clients::ClientContext;
use crate::scenario::What;
use crate::service::{Script, Work};
use crate::system::{self, Asked, Begin, Next, Turn};
use crate::{Handles, outside};

#[derive(Clone, Default)]
pub struct Caller {
    script: Option<Rc<RefCell<Box<dyn Script>>>>,
    /// The index in its last answer.
    index: u64,
    /// The cluster that the operator wants it to use.
    pub(crate) cluster: Option<super::Cluster>,
    /// The time at which its last write with an answer began.
    pub(crate) wrote_ns: Option<u64>,
    /// The same for a read.
    pub(crate) read_ns: Option<u64>,
    /// The number of its writes since the healing that a member could not read.
    pub(crate) unreadable: usize,
    /// True from the beginning of an operation at the outside until the next answer.
    pub(crate) is_waiting: bool,
}

impl system::Caller<Handles> for Caller {
    fn begin(
        &mut self,
        turn: Turn<'_>,
        operation: &plan::Operation,
        context: &mut ClientContext<'_, Handles>,
    ) -> Begin<Handles> {
        let (Turn { plan, client, .. }, service, is_healed) =
            (turn, &context.subject.service, !context.may_give_up);
        let mut sampler = Sampler::of(turn, operation);
        let is_old = sampler.one_in(2)
            && plan.faults.iter().any(|fault| matches!(fault.what, What::Upgrade { .. }));
        let script = self.script.get_or_insert_with(|| Rc::new(RefCell::new(service.script())));
        let (work, text) = script.borrow_mut().work(turn, operation, 2 - u32::from(is_old));

        // A client stays on its side, so that one side cannot meet the demands for the other.
        let is_outside = match work {
            Work::Own { is_outside } => is_outside,
            _ => (plan.seed ^ client.id).is_multiple_of(2),
        };

        // A user's code stays at one member for a while. Otherwise all clients would soon wait at
        // the one that is paused.
        if matches!(work, Work::Own { .. }) && !is_healed {
            sampler = Sampler(
                plan.seed.wrapping_add(client.id).wrapping_add(context.now_ns / (1_700 * MS)),
            );
        }

        let wait_ns = match (is_healed, service.is_built_in()) {
            (true, _) => plan.engine.election_timeout.high.0.saturating_mul(7).max(2_000 * MS),
            (false, true) => client.timeout.0,
            (false, false) => client.timeout.0.saturating_mul(client.retries.saturating_add(1)),
        };
        self.is_waiting = is_outside && service.is_built_in();

        let (is_query, outside) =
            (matches!(work, Work::Query(_)), is_outside.then(|| outside(plan)));
        let (input, index, cluster) = ((text.clone(), is_query), self.index, self.cluster);
        let planned = Planned {
            client: client.id,
            work,
            text,
            sampler,
            outside,
            wait_ns,
            index,
            cluster,
            is_healed,
        };

        let request = Request::Call(Call(Arc::new(planned)));
        Begin::Ask(Asked {
            key: operation.key,
            input,
            is_query,
            request,
            invoked_at_ns: context.now_ns,
        })
    }

    fn answered(
        &mut self,
        _: Turn<'_>,
        asked: Option<&Asked<Handles>>,
        (_, reply): (NodeId, report::Reply),
        _: &mut ClientContext<'_, Handles>,
    ) -> Next<Handles> {
        let (
            Some(asked @ Asked { request: Request::Call(Call(planned)), .. }),
            report::Reply::Call(reply),
        ) = (asked, reply)
        else {
            return Next::Nothing;
        };

        match reply {
            Reply::Done { answer, text, index } => {
                if let Some(script) = &self.script {
                    let bytes = if let Work::Command(bytes) | Work::Query(bytes) = &planned.work {
                        bytes
                    } else {
                        &bytes::Bytes::new()
                    };
                    script.borrow_mut().heard(asked.key, (bytes, &planned.text), (&answer, &text));
                }
                let last_ns = if asked.is_query { &mut self.read_ns } else { &mut self.wrote_ns };
                (*last_ns, self.index) = (Some(asked.invoked_at_ns).max(*last_ns), index);
                self.is_waiting = false;
                Next::Done { output: text, index: None }
            }
            Reply::Absent => Next::Later,
            Reply::Unreadable => {
                self.unreadable += usize::from(planned.is_healed && !asked.is_query);
                Next::Over(Outcome::Fail)
            }
            Reply::Failed => Next::Over(Outcome::Fail),
            Reply::Unknown => Next::Over(Outcome::Unknown),
        }
    }

    fn route(request: &Request, attempt: u64, nodes: &[NodeId]) -> Option<(NodeId, u64)> {
        let Request::Call(Call(planned)) = request else { return None };
        let place = planned.sampler.bits().wrapping_add(attempt).checked_rem(nodes.len() as u64);
        Some((
            planned.outside.or_else(|| nodes.get(usize::try_from(place?).ok()?).copied())?,
            planned.wait_ns,
        ))
    }

    fn may_repeat(_: &Handles, _: &Asked<Handles>) -> bool {
        false
    }
}

/// Describes commands and answers, which are texts. It judges nothing, because the order of the log
/// makes a search needless. It is a [`Model`] because the released `Subject`, `LogJudge` and
/// [`ClientContext`] take the types of a history from one.
#[derive(Clone, Copy)]
pub struct Spec;

pub fn words((command, _): &(String, bool), answer: Option<&String>) -> String {
    answer.map_or_else(|| format!("`{command}`"), |answer| format!("`{command}` -> {answer}"))
}

impl Model for Spec {
    type Key = ();
    /// A command, and whether it is a query.
    type Input = (String, bool);
    type Output = String;
    type State = ();
    type Horizon = ();

    fn partition_key<'a>(&self, _: &'a Self::Input) -> Cow<'a, ()> {
        Cow::Owned(())
    }

    fn init(&self) {}

    fn step(&self, (): &(), _: &Self::Input, _: Option<&String>) -> Option<()> {
        unreachable!("a system with a judge of the log is never searched")
    }

    fn describe(&self, input: &Self::Input, answer: Option<&String>) -> String {
        words(input, answer)
    }

    fn describe_state(&self, (): &()) -> String {
        String::new()
    }

    fn describe_key(&self, (): &()) -> String {
        String::new()
    }
}
