//! A lane of a client: works through operations, one at a time.
//!
//! This module decides what a client may conclude from an answer, and the judged history is only correct if that is
//! right: a refusal of one attempt says nothing about an earlier attempt of the same operation.
//!
//! A client may also leave sessions, retries and the search for the leader to the driver's client of the whole cluster.
//!
//! Lanes share the client's session, and take the next operation of its plan in turn. So commands of one session
//! overtake each other, and are repeated in any order.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use squall_checkers::history::{Operation, Outcome};
use squall_raft::applier::command::Command;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::types::{LogIndex, NodeId, SessionId};

use super::outages::writes::{Asked, Writes};
use super::subject::{Ask, Subject};
use super::{ClientAction, ClientContext, InputOf, OutputOf, Source};
use crate::plan::{self, Pace, Plan};
use crate::scenario::Nanos;

/// Pause before the next attempt, if a refusal names no other leader.
const REFUSED_PAUSE_NS: u64 = 10_000_000;

/// Longer than any run.
const PATIENCE_MAX_NS: u64 = 3_600_000_000_000;

/// The most times that the timeout doubles from attempt to attempt. Without longer timeouts, repeated requests would
/// overload a system that is slower than a timeout.
const BACKOFF_DOUBLINGS: u32 = 3;

/// The state that the lanes of a client share.
#[derive(Clone)]
pub(super) struct Shared {
    /// Shared by all clients of a run, because a plan holds a thousand operations.
    plan: Arc<Plan>,
    /// This client's place in the plan.
    position: usize,
    /// The number of lanes.
    lanes: u32,
    /// True if the driver's client of the whole cluster finds the leader, has the session, and repeats requests.
    pub(super) of_cluster: bool,
    /// The next operation that a lane takes.
    next: usize,
    session: Option<SessionId>,
    sequence: u64,
    /// The beginning of the last command of the session that got its answer.
    used_ns: u64,
    /// The commands in flight, by session and sequence number.
    commands: Vec<(SessionId, u64)>,
    believed_leader: NodeId,
    /// The time of the next reminder, if one is set.
    reminder_ns: Option<u64>,
    /// The value that the client last read or wrote, by key.
    seen: BTreeMap<u64, Option<Bytes>>,
    /// For the judge of outages.
    pub(super) writes: Writes,
}

/// One operation at a time.
#[derive(Clone)]
pub(super) struct Lane<S: Subject> {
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
enum State<S: Subject> {
    /// Waiting until the next operation is due.
    Thinking,
    /// Opening a session, so that the next operation can be sent.
    Registering(RequestAttempts),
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
struct Asking<S: Subject> {
    key: u64,
    late_duplicate: Option<Nanos>,
    input: InputOf<S>,
    is_query: bool,
    request: Request,
    invoked_at_ns: u64,
    attempts: RequestAttempts,
}

/// The lane that sent the request with this handle.
#[inline]
pub(super) fn place_of(handle: u64, lanes: usize) -> usize {
    // Nearly all clients have one lane, and a division takes longer than the question.
    if lanes == 1 { 0 } else { usize::try_from(handle % lanes as u64).unwrap_or(0) }
}

impl Shared {
    pub(super) fn new(plan: Arc<Plan>, position: usize, lanes: u32) -> Self {
        let believed_leader = NodeId(1 + plan.clients[position].id % plan.nodes);
        Self {
            plan,
            position,
            lanes,
            of_cluster: false,
            next: 0,
            session: None,
            sequence: 0,
            used_ns: 0,
            commands: Vec::new(),
            believed_leader,
            reminder_ns: None,
            seen: BTreeMap::new(),
            writes: Writes::default(),
        }
    }

    /// This client's part of the plan.
    pub(super) fn mine(&self) -> &plan::Client {
        &self.plan.clients[self.position]
    }

    /// Removes the reminder if its time has come.
    pub(super) fn reminder_passed(&mut self, now_ns: u64) {
        self.reminder_ns = self.reminder_ns.filter(|at_ns| *at_ns > now_ns);
    }

    /// A command with the next number of the session.
    fn command(&mut self, session: SessionId, command: Bytes) -> Request {
        self.sequence += 1;
        self.commands.push((session, self.sequence));
        let in_flight = self.commands.iter().filter(|(of, _)| *of == session);
        let first_outstanding = in_flight.map(|(_, sequence)| *sequence).min().unwrap_or(self.sequence);
        Request::Command { session, sequence: self.sequence, first_outstanding, command }
    }

    /// Judges the reason for a command's outcome. A history is linearizable even if all commands are turned away.
    #[inline]
    fn judge_answer<S: Subject>(
        &mut self,
        (request, invoked_at_ns): (&Request, u64),
        reply: &Reply,
        context: &mut ClientContext<'_, S>,
    ) {
        let Request::Command { session, sequence, first_outstanding, ref command } = *request else { return };
        let (limits, is_present) = (&self.plan.engine.limits, self.session == Some(session));
        let bytes = || Command::Session { session, sequence, first_outstanding, command }.encode().len() as u64;
        let found = match reply {
            Reply::Applied { .. } if command.len() as u64 > limits.command_bytes_max => "applied, though it is too long",
            Reply::Applied { .. } if is_present => {
                self.used_ns = invoked_at_ns;
                return;
            }
            Reply::SessionExpired if is_present => {
                return context.wishes.push(ClientAction::LostSession { unused_ns: context.now_ns - self.used_ns });
            }
            Reply::Forgotten if is_present && self.sequence.saturating_sub(sequence) < limits.session_answers_max => {
                "forgotten, though its session has room for the answer"
            }
            Reply::Refused(Refused::TooLarge) if bytes() <= limits.command_bytes_max => "refused as too long, though it is not",
            _ => return,
        };
        context
            .wishes
            .push(ClientAction::Accuse { found: format!("found command {sequence} of client {} {found}", self.mine().id) });
    }

    fn next_node(&self, nodes: &[NodeId]) -> NodeId {
        let next = nodes.iter().find(|node| **node > self.believed_leader).or(nodes.first());
        next.copied().unwrap_or(self.believed_leader)
    }
}

impl<S: Subject> Lane<S> {
    /// The lane at this place, with the next operation of the plan.
    pub(super) fn new(shared: &mut Shared, place: u32) -> Self {
        let cursor = shared.next;
        shared.next += 1;
        let due_ns = shared.mine().operations.get(cursor).map_or(0, |operation| operation.think.0);
        let (handle, generation) = (u64::from(place), place);
        Self { cursor, due_ns, state: State::Thinking, handle, generation, overdue_ns: 0 }
    }

    pub(super) const fn is_asking(&self) -> bool {
        matches!(self.state, State::Asking(_))
    }

    /// The operation that is in flight or waits for a session: its number and the time of its invocation.
    pub(super) fn unanswered(&self) -> Option<(u64, u64)> {
        match &self.state {
            State::Asking(asking) => Some((self.cursor as u64, asking.invoked_at_ns)),
            State::Registering(_) => Some((self.cursor as u64, self.due_ns)),
            State::Thinking | State::Finished => None,
        }
    }

    /// Sets the first alarm.
    pub(super) fn start(&mut self, shared: &Shared, context: &mut ClientContext<'_, S>) {
        self.wake_at(self.due_ns, shared, context);
    }

    /// Handles an alarm.
    pub(super) fn on_wake(&mut self, shared: &mut Shared, generation: u32, context: &mut ClientContext<'_, S>) {
        if generation != self.generation {
            return;
        }
        match &self.state {
            State::Thinking if !context.open => self.state = State::Finished,
            State::Thinking => self.begin(shared, context),
            // The pause is over.
            State::Registering(_) | State::Asking(_) => self.send_attempt(shared, context),
            State::Finished => {}
        }
    }

    /// Handles a reminder.
    pub(super) fn on_reminder(&mut self, shared: &mut Shared, context: &mut ClientContext<'_, S>) {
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
        shared: &mut Shared,
        handle: u64,
        from: NodeId,
        reply: Reply,
        context: &mut ClientContext<'_, S>,
    ) {
        shared.writes.answered(&reply);
        let Some(attempts) = self.attempts().filter(|attempts| handle >= attempts.first_handle) else {
            return; // The answer belongs to an operation that is over.
        };
        let is_latest = handle == self.handle && !attempts.pausing;
        if let State::Asking(asking) = &self.state {
            shared.judge_answer((&asking.request, asking.invoked_at_ns), &reply, context);
        }
        match reply {
            Reply::Refused(_) if shared.of_cluster => self.finish(Outcome::Fail, shared, context),
            Reply::Unknown if shared.of_cluster => self.finish(Outcome::Unknown, shared, context),
            Reply::Registered { session } => self.on_registered(session, shared, context),
            Reply::Applied { index, output } => {
                let index = Some(index).filter(|_| shared.of_cluster);
                self.on_output(from, &output, index, shared, context);
            }
            Reply::Answered { applied, output } => self.on_output(from, &output, Some(applied), shared, context),
            Reply::SessionExpired | Reply::Forgotten => {
                // Another lane may have opened a new session already.
                if self.session() == shared.session {
                    shared.session = None;
                }
                self.finish(Outcome::Unknown, shared, context);
            }
            Reply::Refused(Refused::TooLarge) => self.finish(Outcome::Fail, shared, context),
            // Only the answer to the latest attempt decides the next step.
            Reply::Refused(why) if is_latest => self.on_refused(why, shared, context),
            // A node outside of the healthy quorum may forward each attempt, and never learn an outcome.
            Reply::Unknown if is_latest && !context.nodes.contains(&shared.believed_leader) => self.on_timeout(shared, context),
            Reply::Unknown if is_latest => self.retry(shared, context),
            // An outdated answer, or one to an operator's order to campaign, which no client waits for.
            // Clients ask for nothing that has another answer.
            _ => {}
        }
    }

    /// Ends for ever. The outcome of an operation in flight is unknown.
    pub(super) fn close(&mut self, shared: &mut Shared, context: &mut ClientContext<'_, S>) {
        if self.is_asking() {
            self.finish(Outcome::Unknown, shared, context);
        }
        self.state = State::Finished;
    }

    /// The session of the command in flight.
    fn session(&self) -> Option<SessionId> {
        match &self.state {
            State::Asking(asking) => command_of(&asking.request).map(|(session, _)| session),
            State::Thinking | State::Registering(_) | State::Finished => None,
        }
    }

    fn begin(&mut self, shared: &mut Shared, context: &mut ClientContext<'_, S>) {
        let Some(operation) = shared.mine().operations.get(self.cursor) else {
            self.state = State::Finished;
            return;
        };
        let (key, late_duplicate) = (operation.key, operation.late_duplicate.filter(|_| !shared.of_cluster));
        let seen = shared.seen.get(&key).and_then(Option::as_ref);
        let Ask { input, bytes, is_query } = context.subject.ask(operation, seen);
        let is_other_read = is_query && shared.plan.engine.other_reads && self.cursor.is_multiple_of(3);
        if is_other_read {
            context.look_at_member(self.cursor / 3, &bytes);
        }
        let is_command = !is_query || is_other_read && context.subject.applies_queries();
        let needs_session = is_command && !shared.of_cluster;
        let Some(session) = shared.session.or_else(|| (!needs_session).then_some(SessionId(0))) else {
            self.state = State::Registering(self.attempts_from_now(shared, context));
            self.send_attempt(shared, context);
            return;
        };
        let engine = &shared.plan.engine;
        let request = match () {
            () if is_command => shared.command(session, bytes),
            () if engine.follower_reads && self.cursor.is_multiple_of(2) => Request::FollowerQuery { query: bytes },
            () if engine.lease_reads => Request::LeaseQuery { query: bytes },
            () => Request::Query { query: bytes },
        };
        context.totals.in_flight += 1;
        context.totals.writes_in_flight += u64::from(!is_query);
        context.totals.in_flight_max = context.totals.in_flight_max.max(context.totals.in_flight);
        if let Some(live) = context.live.as_deref_mut() {
            live.invoke(self.operation_id(shared), input.clone());
        }
        let attempts = self.attempts_from_now(shared, context);
        let invoked_at_ns = context.now_ns;
        self.state = State::Asking(Box::new(Asking { key, late_duplicate, input, is_query, request, invoked_at_ns, attempts }));
        self.send_attempt(shared, context);
    }

    /// Identifies the present operation among all operations of the run.
    fn operation_id(&self, shared: &Shared) -> u64 {
        (shared.position as u64) << 32 | self.cursor as u64
    }

    fn attempts_from_now(&self, shared: &Shared, context: &ClientContext<'_, S>) -> RequestAttempts {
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
            State::Registering(attempts) => Some(*attempts),
            State::Asking(asking) => Some(asking.attempts),
            State::Thinking | State::Finished => None,
        }
    }

    fn attempts_mut(&mut self) -> Option<&mut RequestAttempts> {
        match &mut self.state {
            State::Registering(attempts) => Some(attempts),
            State::Asking(asking) => Some(&mut asking.attempts),
            State::Thinking | State::Finished => None,
        }
    }

    fn send_attempt(&mut self, shared: &mut Shared, context: &mut ClientContext<'_, S>) {
        let request = match &self.state {
            State::Asking(asking) => asking.request.clone(),
            _ => Request::Register,
        };
        let doublings = self.attempts().map_or(0, |attempts| attempts.doublings);
        if let Some(attempts) = self.attempts_mut() {
            attempts.pausing = false;
        }
        self.handle += u64::from(shared.lanes);
        if shared.of_cluster {
            let patience_ns = self.patience_ns(shared, context);
            shared.writes.sent(Asked::Cluster, &request);
            context.wishes.push(ClientAction::SendToCluster { handle: self.handle, request, patience_ns });
            self.forget_wake(shared);
            return;
        }
        // Each attempt goes to another node.
        let any = || usize::try_from(self.handle / u64::from(shared.lanes)).map_or(0, |turn| turn % context.nodes.len().max(1));
        let to = match request {
            Request::FollowerQuery { .. } => context.nodes.get(any()).copied().unwrap_or(shared.believed_leader),
            _ => shared.believed_leader,
        };
        shared.writes.sent(Asked::Node(to), &request);
        context.wishes.push(ClientAction::Send { to, handle: self.handle, request });
        let wait_ns = shared.mine().timeout.0.saturating_mul(1 << doublings);
        self.overdue_ns = context.now_ns.saturating_add(wait_ns);
        self.forget_wake(shared);
        self.remind(shared, context);
    }

    /// The time that the client of the whole cluster gets. It is short for some operations, and in the liveness phase it never ends.
    fn patience_ns(&self, shared: &Shared, context: &ClientContext<'_, S>) -> u64 {
        let (timeout_ns, tries) = (shared.mine().timeout.0, shared.mine().retries.saturating_add(1));
        match self.cursor % 4 {
            _ if !context.may_give_up => PATIENCE_MAX_NS,
            0 => timeout_ns,
            _ => timeout_ns.saturating_mul(tries).min(PATIENCE_MAX_NS),
        }
    }

    fn on_timeout(&mut self, shared: &mut Shared, context: &mut ClientContext<'_, S>) {
        shared.believed_leader = shared.next_node(context.nodes);
        if let Some(attempts) = self.attempts_mut() {
            attempts.doublings = (attempts.doublings + 1).min(BACKOFF_DOUBLINGS);
        }
        self.retry(shared, context);
    }

    /// Sends the request again with the same id, or gives up.
    fn retry(&mut self, shared: &mut Shared, context: &mut ClientContext<'_, S>) {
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

    fn on_refused(&mut self, why: Refused, shared: &mut Shared, context: &mut ClientContext<'_, S>) {
        let pause_ns = match why {
            Refused::NotLeader { leader: Some(leader) } if leader != shared.believed_leader => {
                shared.believed_leader = leader;
                0
            }
            Refused::NotLeader { .. } | Refused::NotReady => {
                shared.believed_leader = shared.next_node(context.nodes);
                REFUSED_PAUSE_NS
            }
            _ => REFUSED_PAUSE_NS,
        };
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

    fn on_registered(&mut self, session: SessionId, shared: &mut Shared, context: &mut ClientContext<'_, S>) {
        if let State::Registering(_) = self.state {
            // Another lane may have opened a session meanwhile. This one is then never used.
            if shared.session.is_none() {
                (shared.session, shared.sequence) = (Some(session), 0);
            }
            if context.open {
                self.begin(shared, context);
            } else {
                self.state = State::Finished;
            }
        }
    }

    fn on_output(
        &mut self,
        from: NodeId,
        output: &Bytes,
        applied: Option<LogIndex>,
        shared: &mut Shared,
        context: &mut ClientContext<'_, S>,
    ) {
        let State::Asking(asking) = &self.state else {
            return;
        };
        if !matches!(asking.request, Request::FollowerQuery { .. }) {
            shared.believed_leader = from;
        }
        match context.subject.answer(&asking.input, output) {
            Some(output) => {
                if let Some(seen) = context.subject.seen(&asking.input, &output) {
                    shared.seen.insert(asking.key, seen);
                }
                self.finish_at(Outcome::Ok(output), applied, shared, context);
            }
            None => {
                let found =
                    format!("found {output:?} from node {from} as the answer to {:?}, which cannot get it", asking.request);
                context.wishes.push(ClientAction::Accuse { found });
                self.finish(Outcome::Unknown, shared, context);
            }
        }
    }

    fn finish(&mut self, outcome: Outcome<OutputOf<S>>, shared: &mut Shared, context: &mut ClientContext<'_, S>) {
        self.finish_at(outcome, None, shared, context);
    }

    /// As [`Self::finish`]. `applied` is the index of the state from which a query was answered, or of a command's entry.
    fn finish_at(
        &mut self,
        outcome: Outcome<OutputOf<S>>,
        applied: Option<LogIndex>,
        shared: &mut Shared,
        context: &mut ClientContext<'_, S>,
    ) {
        let State::Asking(asking) = std::mem::replace(&mut self.state, State::Thinking) else {
            return;
        };
        context.totals.in_flight -= 1;
        context.totals.writes_in_flight -= u64::from(!asking.is_query);
        if matches!(outcome, Outcome::Unknown) {
            context.totals.unknown += 1;
        } else {
            context.totals.completed += 1;
            context.totals.reads += u64::from(asking.is_query);
        }
        if let Some(command) = command_of(&asking.request) {
            shared.commands.retain(|other| *other != command);
        }
        if let Some(sources) = context.sources.as_deref_mut() {
            sources.push(Source::of(&asking.request, applied));
        }
        if let Some(late) = asking.late_duplicate {
            let at_ns = context.now_ns.saturating_add(late.0);
            context.wishes.push(ClientAction::SendLate { at_ns, to: shared.believed_leader, request: asking.request });
        }
        if let Some(live) = context.live.as_deref_mut() {
            live.end(self.operation_id(shared), outcome.clone());
        }
        context.history.push(Operation {
            id: context.history.len() as u64,
            client: shared.mine().id,
            input: asking.input,
            outcome,
            invoked_at: asking.invoked_at_ns,
            returned_at: context.now_ns,
        });
        self.think(shared, context);
    }

    /// Plans the next operation.
    fn think(&mut self, shared: &mut Shared, context: &mut ClientContext<'_, S>) {
        self.cursor = shared.next;
        shared.next += 1;
        let Some(next) = shared.mine().operations.get(self.cursor) else {
            self.state = State::Finished;
            return;
        };
        let from_ns = match shared.mine().pace {
            Pace::AfterOutcome | Pace::Window(_) => context.now_ns,
            Pace::AfterDue => self.due_ns,
        };
        self.due_ns = from_ns.saturating_add(next.think.0);
        self.wake_at(self.due_ns.max(context.now_ns), shared, context);
    }

    /// Ensures that a reminder comes when the answer is overdue, or earlier.
    fn remind(&mut self, shared: &mut Shared, context: &mut ClientContext<'_, S>) {
        if shared.reminder_ns.is_none_or(|at_ns| at_ns > self.overdue_ns) {
            shared.reminder_ns = Some(self.overdue_ns);
            context.wishes.push(ClientAction::Remind { at_ns: self.overdue_ns });
        }
    }

    fn forget_wake(&mut self, shared: &Shared) {
        self.generation = self.generation.wrapping_add(shared.lanes);
    }

    fn wake_at(&mut self, at_ns: u64, shared: &Shared, context: &mut ClientContext<'_, S>) {
        self.forget_wake(shared);
        context.wishes.push(ClientAction::Wake { at_ns, generation: self.generation });
    }
}

/// The session and the sequence number of a command.
const fn command_of(request: &Request) -> Option<(SessionId, u64)> {
    match request {
        Request::Command { session, sequence, .. } => Some((*session, *sequence)),
        _ => None,
    }
}
