//! A lane of a client: works through operations, one at a time.
//!
//! This module decides what a client may conclude from an answer, and the judged history is only
//! correct if that is right: a refusal of one attempt says nothing about an earlier attempt of the
//! same operation.
//!
//! A client may also leave retries and the search for the leader to the arena's client of the whole
//! cluster.
//!
//! Lanes take the next operation of their client's plan in turn. So the operations of one client
//! overtake each other, and are repeated in any order. Not here: the requests and the meaning of
//! answers ([`Caller`]).

use std::sync::Arc;

use squall_checkers::history::{Operation, Outcome};
use squall_raft::types::{LogIndex, NodeId};

use super::{ClientAction, ClientContext, OutputOf};
use crate::plan::{self, Pace, Plan};
use crate::scenario::Nanos;
use crate::system::{Asked, Begin, Caller, Next, ReplyOf, RequestOf, System, Turn};

/// Pause before the next attempt, if a refusal names no other leader.
const REFUSED_PAUSE_NS: u64 = 10_000_000;

/// Longer than any run.
const TIMEOUT_MAX_NS: u64 = 3_600_000_000_000;

/// The maximum number of times that the timeout doubles from attempt to attempt. Without longer
/// timeouts, repeated requests would overload a system that is slower than a timeout.
const BACKOFF_DOUBLINGS: u32 = 3;

/// The state that the lanes of a client share.
#[derive(Clone)]
pub(super) struct Shared<S: System> {
    /// Shared by all clients of a run, because a plan holds a thousand operations.
    plan: Arc<Plan>,
    /// This client's place in the plan.
    position: usize,
    /// The number of lanes.
    lanes: u32,
    /// True if the driver's client of the whole cluster finds the leader, has the session, and
    /// repeats requests.
    pub(super) of_cluster: bool,
    /// The next operation that a lane takes.
    next: usize,
    believed_leader: NodeId,
    /// The time of the next reminder, if one is set.
    reminder_ns: Option<u64>,
    pub(super) caller: S::Caller,
}

/// The part of a client that runs one operation at a time.
#[derive(Clone)]
pub(super) struct Lane<S: System> {
    /// The place of its operation in the plan.
    cursor: usize,
    due_ns: u64,
    state: State<S>,
    /// The handle of the last request.
    handle: u64,
    generation: u32,
    /// The time after which the answer to the present attempt is overdue.
    overdue_ns: u64,
}

#[derive(Clone)]
enum State<S: System> {
    /// Waiting until the next operation is due.
    Thinking,
    /// Waiting for the answer to a request that the next operation needs first.
    Preparing(Box<RequestOf<S>>, RequestAttempts),
    /// Waiting for an answer.
    Asking(Box<Asking<S>>),
    /// All done, or told to stop.
    Finished,
}

/// The attempts at one request.
#[derive(Clone, Copy, Debug)]
struct RequestAttempts {
    first_handle: u64,
    deadline_ns: u64,
    left: u64,
    /// The number of times that the present timeout was doubled.
    doublings: u32,
    /// Waiting for a pause to end, and not for an answer.
    pausing: bool,
}

#[derive(Clone)]
struct Asking<S: System> {
    asked: Asked<S>,
    late_duplicate: Option<Nanos>,
    attempts: RequestAttempts,
}

/// The lane that sent the request with this handle.
#[inline]
pub(super) fn place_of(handle: u64, lanes: usize) -> usize {
    // Nearly all clients have one lane, and a division takes longer than the question.
    if lanes == 1 { 0 } else { usize::try_from(handle % lanes as u64).unwrap_or(0) }
}

impl<S: System> Shared<S> {
    pub(super) fn new(plan: Arc<Plan>, position: usize, lanes: u32) -> Self {
        let believed_leader = NodeId(1 + plan.clients[position].id % plan.nodes);
        Self {
            plan,
            position,
            lanes,
            of_cluster: false,
            next: 0,
            believed_leader,
            reminder_ns: None,
            caller: S::Caller::default(),
        }
    }

    /// This client's part of the plan.
    pub(super) fn mine(&self) -> &plan::Client {
        &self.plan.clients[self.position]
    }

    /// The caller, with an operation of the plan.
    fn turn(&mut self, number: usize) -> (&mut S::Caller, Turn<'_>) {
        let (plan, of_cluster) = (&*self.plan, self.of_cluster);
        (&mut self.caller, Turn { plan, client: &plan.clients[self.position], number, of_cluster })
    }

    /// Removes the reminder if its time has come.
    pub(super) fn reminder_passed(&mut self, now_ns: u64) {
        self.reminder_ns = self.reminder_ns.filter(|at_ns| *at_ns > now_ns);
    }

    fn next_node(&self, nodes: &[NodeId]) -> NodeId {
        let next = nodes.iter().find(|node| **node > self.believed_leader).or(nodes.first());
        next.copied().unwrap_or(self.believed_leader)
    }
}

impl<S: System> Lane<S> {
    /// The lane at this place, with the next operation of the plan.
    pub(super) fn new(shared: &mut Shared<S>, place: u32) -> Self {
        let cursor = shared.next;
        shared.next += 1;
        let due_ns = shared.mine().operations.get(cursor).map_or(0, |operation| operation.think.0);
        let (handle, generation) = (u64::from(place), place);
        Self { cursor, due_ns, state: State::Thinking, handle, generation, overdue_ns: 0 }
    }

    pub(super) const fn is_asking(&self) -> bool {
        matches!(self.state, State::Asking(_))
    }

    pub(super) const fn is_finished(&self) -> bool {
        matches!(self.state, State::Finished)
    }

    /// The operation that is in flight or is being prepared: its number and the time of its
    /// invocation.
    pub(super) fn unanswered(&self) -> Option<(u64, u64)> {
        match &self.state {
            State::Asking(asking) => Some((self.cursor as u64, asking.asked.invoked_at_ns)),
            State::Preparing(..) => Some((self.cursor as u64, self.due_ns)),
            State::Thinking | State::Finished => None,
        }
    }

    /// Sets the first alarm.
    pub(super) fn start(&mut self, shared: &Shared<S>, context: &mut ClientContext<'_, S>) {
        self.wake_at(self.due_ns, shared, context);
    }

    /// Handles an alarm.
    pub(super) fn on_wake(
        &mut self,
        shared: &mut Shared<S>,
        generation: u32,
        context: &mut ClientContext<'_, S>,
    ) {
        if generation != self.generation {
            return;
        }
        match &self.state {
            State::Thinking if !context.open => self.state = State::Finished,
            State::Thinking => self.begin(shared, context),
            // The pause is over.
            State::Preparing(..) | State::Asking(_) => self.send_attempt(shared, context),
            State::Finished => {}
        }
    }

    /// Handles a reminder.
    pub(super) fn on_reminder(
        &mut self,
        shared: &mut Shared<S>,
        context: &mut ClientContext<'_, S>,
    ) {
        if self.attempts().is_none_or(|attempts| attempts.pausing) {
            return; // No answer is outstanding.
        }
        if self.overdue_ns <= context.now_ns {
            self.on_timeout(shared, context);
        } else {
            self.remind(shared, context);
        }
    }

    /// Handles an answer.
    pub(super) fn on_reply(
        &mut self,
        shared: &mut Shared<S>,
        handle: u64,
        from: NodeId,
        reply: ReplyOf<S>,
        context: &mut ClientContext<'_, S>,
    ) {
        shared.caller.heard(&reply);
        let Some(attempts) = self.attempts().filter(|attempts| handle >= attempts.first_handle)
        else {
            return; // The answer belongs to an operation that is over.
        };
        let is_latest = handle == self.handle && !attempts.pausing;
        let (caller, turn) = shared.turn(self.cursor);
        match caller.answered(turn, self.asked(), (from, reply), context) {
            Next::Prepared if context.open => self.begin(shared, context),
            Next::Prepared => self.state = State::Finished,
            Next::Done { output, index } => {
                if self.asked().is_some_and(|asked| !S::Caller::suits_any_node(&asked.request)) {
                    shared.believed_leader = from;
                }
                self.finish_at(Outcome::Ok(output), index, shared, context);
            }
            Next::Over(outcome) => self.finish(outcome, shared, context),
            // Only the answer to the latest attempt decides the next step.
            Next::Elsewhere(_) | Next::Later | Next::Unknown if !is_latest => {}
            Next::Elsewhere(Some(leader)) if leader != shared.believed_leader => {
                shared.believed_leader = leader;
                self.pause(0, shared, context);
            }
            Next::Elsewhere(_) => {
                shared.believed_leader = shared.next_node(context.nodes);
                self.pause(REFUSED_PAUSE_NS, shared, context);
            }
            Next::Later => self.pause(REFUSED_PAUSE_NS, shared, context),
            // A node outside of the healthy quorum may forward each attempt, and never learn an
            // outcome.
            Next::Unknown if !context.nodes.contains(&shared.believed_leader) => {
                self.on_timeout(shared, context)
            }
            Next::Unknown => self.on_unknown(shared, context),
            Next::Nothing => {}
        }
    }

    fn asked(&self) -> Option<&Asked<S>> {
        if let State::Asking(asking) = &self.state { Some(&asking.asked) } else { None }
    }

    /// Ends for ever. The outcome of an operation in flight is unknown.
    pub(super) fn close(&mut self, shared: &mut Shared<S>, context: &mut ClientContext<'_, S>) {
        if self.is_asking() {
            self.finish(Outcome::Unknown, shared, context);
        }
        self.state = State::Finished;
    }

    fn begin(&mut self, shared: &mut Shared<S>, context: &mut ClientContext<'_, S>) {
        let (caller, turn) = shared.turn(self.cursor);
        let Some(operation) = turn.client.operations.get(self.cursor) else {
            self.state = State::Finished;
            return;
        };

        let late_duplicate = operation.late_duplicate.filter(|_| !turn.of_cluster);
        let begin = caller.begin(turn, operation, context);
        let attempts = self.attempts_from_now(shared, context);
        self.state = match begin {
            Begin::Prepare(request) => State::Preparing(Box::new(request), attempts),
            Begin::Ask(asked) => {
                context.totals.in_flight += 1;
                context.totals.writes_in_flight += u64::from(!asked.is_query);
                context.totals.in_flight_max =
                    context.totals.in_flight_max.max(context.totals.in_flight);
                if let Some(live) = context.live.as_deref_mut() {
                    live.invoke(self.operation_id(shared), asked.input.clone());
                }
                let late_duplicate =
                    late_duplicate.filter(|_| S::Caller::may_repeat(context.subject, &asked));
                State::Asking(Box::new(Asking { asked, late_duplicate, attempts }))
            }
        };
        self.send_attempt(shared, context);
    }

    /// Identifies the present operation among all operations of the run.
    fn operation_id(&self, shared: &Shared<S>) -> u64 {
        (shared.position as u64) << 32 | self.cursor as u64
    }

    fn attempts_from_now(
        &self,
        shared: &Shared<S>,
        context: &ClientContext<'_, S>,
    ) -> RequestAttempts {
        let mine = shared.mine();
        let tries = mine.retries.saturating_add(1);
        RequestAttempts {
            first_handle: self.handle + 1,
            deadline_ns: context.now_ns.saturating_add(mine.timeout.0.saturating_mul(tries)),
            left: mine.retries,
            doublings: 0,
            pausing: false,
        }
    }

    fn attempts(&self) -> Option<RequestAttempts> {
        match &self.state {
            State::Preparing(_, attempts) => Some(*attempts),
            State::Asking(asking) => Some(asking.attempts),
            State::Thinking | State::Finished => None,
        }
    }

    fn attempts_mut(&mut self) -> Option<&mut RequestAttempts> {
        match &mut self.state {
            State::Preparing(_, attempts) => Some(attempts),
            State::Asking(asking) => Some(&mut asking.attempts),
            State::Thinking | State::Finished => None,
        }
    }

    fn send_attempt(&mut self, shared: &mut Shared<S>, context: &mut ClientContext<'_, S>) {
        let request = match &self.state {
            State::Asking(asking) => asking.asked.request.clone(),
            State::Preparing(request, _) => (**request).clone(),
            State::Thinking | State::Finished => return,
        };

        let doublings = self.attempts().map_or(0, |attempts| attempts.doublings);
        if let Some(attempts) = self.attempts_mut() {
            attempts.pausing = false;
        }
        self.handle += u64::from(shared.lanes);
        if shared.of_cluster {
            let patience_ns = self.patience_ns(shared, context);
            shared.caller.sent(None, &request);
            context.wishes.push(ClientAction::SendToCluster {
                handle: self.handle,
                request,
                patience_ns,
            });
            self.forget_wake(shared);
            return;
        }

        // Each attempt goes to another node.
        let any = || {
            usize::try_from(self.handle / u64::from(shared.lanes))
                .map_or(0, |turn| turn % context.nodes.len().max(1))
        };
        let other = S::Caller::suits_any_node(&request).then(|| context.nodes.get(any()).copied());
        let attempt = self
            .attempts()
            .map_or(0, |attempts| (self.handle - attempts.first_handle) / u64::from(shared.lanes));
        let (to, wait_ns) =
            S::Caller::route(&request, attempt, context.nodes).unwrap_or_else(|| {
                (
                    other.flatten().unwrap_or(shared.believed_leader),
                    shared.mine().timeout.0.saturating_mul(1 << doublings),
                )
            });

        shared.caller.sent(Some(to), &request);
        context.wishes.push(ClientAction::Send { to, handle: self.handle, request });
        self.overdue_ns = context.now_ns.saturating_add(wait_ns);
        self.forget_wake(shared);
        self.remind(shared, context);
    }

    /// The time that the client of the whole cluster gets. It is short for some operations, and in
    /// the liveness phase it never ends.
    fn patience_ns(&self, shared: &Shared<S>, context: &ClientContext<'_, S>) -> u64 {
        let (timeout_ns, tries) =
            (shared.mine().timeout.0, shared.mine().retries.saturating_add(1));
        match self.cursor % 4 {
            _ if !context.may_give_up => TIMEOUT_MAX_NS,
            0 => timeout_ns,
            _ => timeout_ns.saturating_mul(tries).min(TIMEOUT_MAX_NS),
        }
    }

    fn on_timeout(&mut self, shared: &mut Shared<S>, context: &mut ClientContext<'_, S>) {
        shared.believed_leader = shared.next_node(context.nodes);
        if let Some(attempts) = self.attempts_mut() {
            attempts.doublings = (attempts.doublings + 1).min(BACKOFF_DOUBLINGS);
        }
        self.on_unknown(shared, context);
    }

    /// Continues after an attempt that may have had an effect.
    fn on_unknown(&mut self, shared: &mut Shared<S>, context: &mut ClientContext<'_, S>) {
        if self.asked().is_none_or(|asked| S::Caller::may_repeat(context.subject, asked)) {
            self.retry(shared, context);
        } else {
            self.finish(Outcome::Unknown, shared, context);
        }
    }

    /// Sends the request again with the same id, or gives up.
    fn retry(&mut self, shared: &mut Shared<S>, context: &mut ClientContext<'_, S>) {
        let may_give_up = context.may_give_up;
        let Some(attempts) = self.attempts_mut() else {
            return;
        };
        let exhausted = attempts.left == 0 || context.now_ns >= attempts.deadline_ns;
        attempts.left = attempts.left.saturating_sub(1);
        if exhausted && may_give_up && self.is_asking() {
            self.finish(Outcome::Unknown, shared, context);
            return;
        }
        context.totals.retried += u64::from(self.is_asking());
        self.send_attempt(shared, context);
    }

    /// Waits before the next attempt, after one that had no effect.
    fn pause(&mut self, pause_ns: u64, shared: &mut Shared<S>, context: &mut ClientContext<'_, S>) {
        let Some(attempts) = self.attempts_mut() else {
            return;
        };
        if context.now_ns >= attempts.deadline_ns {
            self.retry(shared, context);
            return;
        }
        attempts.pausing = true;
        self.wake_at(context.now_ns + pause_ns, shared, context);
    }

    fn finish(
        &mut self,
        outcome: Outcome<OutputOf<S>>,
        shared: &mut Shared<S>,
        context: &mut ClientContext<'_, S>,
    ) {
        self.finish_at(outcome, None, shared, context);
    }

    /// As [`Self::finish`]. `applied` is the index of the state from which a query was answered, or
    /// of a command's entry.
    fn finish_at(
        &mut self,
        outcome: Outcome<OutputOf<S>>,
        applied: Option<LogIndex>,
        shared: &mut Shared<S>,
        context: &mut ClientContext<'_, S>,
    ) {
        let State::Asking(asking) = std::mem::replace(&mut self.state, State::Thinking) else {
            return;
        };
        context.totals.in_flight -= 1;
        context.totals.writes_in_flight -= u64::from(!asking.asked.is_query);
        if matches!(outcome, Outcome::Unknown) {
            context.totals.unknown += 1;
        } else {
            context.totals.completed += 1;
            context.totals.reads += u64::from(asking.asked.is_query);
        }

        let source = shared.caller.ended(&asking.asked.request, applied);
        if let Some(sources) = context.sources.as_deref_mut() {
            sources.push(source);
        }

        if let Some(late) = asking.late_duplicate {
            let at_ns = context.now_ns.saturating_add(late.0);
            context.wishes.push(ClientAction::SendLate {
                at_ns,
                to: shared.believed_leader,
                request: asking.asked.request,
            });
        }

        if let Some(live) = context.live.as_deref_mut() {
            live.end(self.operation_id(shared), outcome.clone());
        }
        context.history.push(Operation {
            id: context.history.len() as u64,
            client: shared.mine().id,
            input: asking.asked.input,
            outcome,
            invoked_at: asking.asked.invoked_at_ns,
            returned_at: context.now_ns,
        });
        self.think(shared, context);
    }

    /// Plans the next operation.
    fn think(&mut self, shared: &mut Shared<S>, context: &mut ClientContext<'_, S>) {
        self.cursor = shared.next;
        shared.next += 1;
        let Some(next) = shared.mine().operations.get(self.cursor) else {
            self.state = State::Finished;
            return;
        };
        #[deny(clippy::wildcard_enum_match_arm)]
        let from_ns = match shared.mine().pace {
            Pace::AfterOutcome | Pace::Window(_) => context.now_ns,
            Pace::AfterDue => self.due_ns,
            _ => unreachable!("clippy demands an arm for each variant"),
        };
        self.due_ns = from_ns.saturating_add(next.think.0);
        self.wake_at(self.due_ns.max(context.now_ns), shared, context);
    }

    /// Ensures that a reminder comes when the answer is overdue, or earlier.
    fn remind(&mut self, shared: &mut Shared<S>, context: &mut ClientContext<'_, S>) {
        if shared.reminder_ns.is_none_or(|at_ns| at_ns > self.overdue_ns) {
            shared.reminder_ns = Some(self.overdue_ns);
            context.wishes.push(ClientAction::Remind { at_ns: self.overdue_ns });
        }
    }

    fn forget_wake(&mut self, shared: &Shared<S>) {
        self.generation = self.generation.wrapping_add(shared.lanes);
    }

    fn wake_at(&mut self, at_ns: u64, shared: &Shared<S>, context: &mut ClientContext<'_, S>) {
        self.forget_wake(shared);
        context.wishes.push(ClientAction::Wake { at_ns, generation: self.generation });
    }
}
