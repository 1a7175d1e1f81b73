//! A client of our engine: its session, the kinds of its reads, and what it concludes from an
//! answer.
//!
//! The lanes of a client share its session, so commands of one session overtake each other. Not
//! here: times and attempts ([`crate::run::clients`]), and the bytes of commands
//! ([`super::subject`]).

use std::collections::BTreeMap;

use bytes::Bytes;
use squall_checkers::history::Outcome;
use squall_checkers::violation::{Property, Violation};
use squall_raft::applier::command::Command;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::types::{LogIndex, NodeId, SessionId};

use super::liveness::outages::writes::{self, Writes};
use super::subject::{Ask, Subject};
use crate::plan::Operation;
use crate::run::clients::{ClientAction, ClientContext, Source};
use crate::run::context::Context;
use crate::system::{Asked, Begin, Caller, Next, Turn};

/// The session of a client.
#[derive(Clone, Default)]
pub struct Session {
    session: Option<SessionId>,
    sequence: u64,
    /// The beginning of the last command of the session that got its answer.
    used_ns: u64,
    /// The commands in flight, by session and sequence number.
    commands: Vec<(SessionId, u64)>,
    /// The value that the client last read or wrote, by key.
    seen: BTreeMap<u64, Option<Bytes>>,
    /// The writes that the check of outages follows.
    pub(super) writes: Writes,
}

impl<S: Subject> Caller<S> for Session {
    fn begin(
        &mut self,
        turn: Turn<'_>,
        operation: &Operation,
        context: &mut ClientContext<'_, S>,
    ) -> Begin<S> {
        let (engine, number) = (&turn.plan.engine, turn.number);
        let Ask { input, bytes, is_query } =
            context.subject.ask(operation, self.seen.get(&operation.key).and_then(Option::as_ref));
        let is_other_read = is_query && engine.other_reads && number.is_multiple_of(3);
        if is_other_read {
            look_at_member(number / 3, &bytes, context);
        }

        let is_command = !is_query || is_other_read && context.subject.applies_queries();
        let needs_session = is_command && !turn.of_cluster;
        let Some(session) = self.session.or_else(|| (!needs_session).then_some(SessionId(0)))
        else {
            return Begin::Prepare(Request::Register);
        };

        let request = match () {
            () if is_command => self.command(session, bytes),
            () if engine.follower_reads && number.is_multiple_of(2) => {
                Request::FollowerQuery { query: bytes }
            }
            () if engine.lease_reads => Request::LeaseQuery { query: bytes },
            () => Request::Query { query: bytes },
        };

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
        turn: Turn<'_>,
        asked: Option<&Asked<S>>,
        (from, reply): (NodeId, Reply),
        context: &mut ClientContext<'_, S>,
    ) -> Next<S> {
        if let Some(asked) = asked {
            self.judge_answer(turn, asked, &reply, context);
        }
        match (reply, asked) {
            (Reply::Refused(_), _) if turn.of_cluster => Next::Over(Outcome::Fail),
            (Reply::Unknown, _) if turn.of_cluster => Next::Over(Outcome::Unknown),
            (Reply::Registered { session }, None) => {
                // Another lane may have opened a session meanwhile. This one is then never used.
                if self.session.is_none() {
                    (self.session, self.sequence) = (Some(session), 0);
                }
                Next::Prepared
            }
            (Reply::Applied { index, output }, Some(asked)) => {
                self.take_output(asked, (from, &output), turn.of_cluster.then_some(index), context)
            }
            (Reply::Answered { applied, output }, Some(asked)) => {
                self.take_output(asked, (from, &output), Some(applied), context)
            }
            (Reply::SessionExpired | Reply::Forgotten, Some(asked)) => {
                // Another lane may have opened a new session already.
                self.session.take_if(|present| {
                    command_of(&asked.request).is_some_and(|(session, _)| session == *present)
                });
                Next::Over(Outcome::Unknown)
            }
            (Reply::Refused(Refused::TooLarge), _) => Next::Over(Outcome::Fail),
            (Reply::Refused(Refused::NotLeader { leader }), _) => Next::Elsewhere(leader),
            (Reply::Refused(Refused::NotReady), _) => Next::Elsewhere(None),
            (Reply::Refused(_), _) => Next::Later,
            (Reply::Unknown, _) => Next::Unknown,
            // Clients ask for nothing that has another answer.
            _ => Next::Nothing,
        }
    }

    fn suits_any_node(request: &Request) -> bool {
        matches!(request, Request::FollowerQuery { .. })
    }

    #[inline]
    fn sent(&mut self, to: Option<NodeId>, request: &Request) {
        self.writes.sent(to.map_or(writes::Asked::Cluster, writes::Asked::Node), request);
    }

    #[inline]
    fn heard(&mut self, reply: &Reply) {
        self.writes.answered(reply);
    }

    fn ended(&mut self, request: &Request, index: Option<LogIndex>) -> Source {
        let Some(command @ (session, sequence)) = command_of(request) else {
            return index.map_or(Source::Nowhere, Source::Answered);
        };
        self.commands.retain(|other| *other != command);
        index.map_or(Source::Command { session, sequence }, Source::Applied)
    }
}

impl Session {
    /// A command with the next number of the session.
    fn command(&mut self, session: SessionId, command: Bytes) -> Request {
        self.sequence += 1;
        self.commands.push((session, self.sequence));
        let in_flight = self.commands.iter().filter(|(of, _)| *of == session);
        let first_outstanding =
            in_flight.map(|(_, sequence)| *sequence).min().unwrap_or(self.sequence);
        Request::Command { session, sequence: self.sequence, first_outstanding, command }
    }

    fn take_output<S: Subject>(
        &mut self,
        Asked { key, input, request, .. }: &Asked<S>,
        (from, bytes): (NodeId, &Bytes),
        index: Option<LogIndex>,
        context: &mut ClientContext<'_, S>,
    ) -> Next<S> {
        let Some(output) = context.subject.answer(input, bytes) else {
            let found = format!(
                "found {bytes:?} from node {from} as the answer to {request:?}, which cannot get it"
            );
            context.wishes.push(ClientAction::Accuse { found });
            return Next::Over(Outcome::Unknown);
        };
        if let Some(seen) = context.subject.seen(input, &output) {
            self.seen.insert(*key, seen);
        }
        Next::Done { output, index }
    }

    /// Judges the reason for a command's outcome. A history is linearizable even if all commands
    /// are turned away.
    #[inline]
    fn judge_answer<S: Subject>(
        &mut self,
        turn: Turn<'_>,
        Asked { request, invoked_at_ns, .. }: &Asked<S>,
        reply: &Reply,
        context: &mut ClientContext<'_, S>,
    ) {
        let Request::Command { session, sequence, first_outstanding, ref command } = *request
        else {
            return;
        };

        let (limits, is_present) = (&turn.plan.engine.limits, self.session == Some(session));
        let bytes = || {
            Command::Session { session, sequence, first_outstanding, command }.encode().len() as u64
        };
        let found = match reply {
            Reply::Applied { .. } if command.len() as u64 > limits.command_bytes_max => {
                "applied, though it is too long"
            }
            Reply::Applied { .. } if is_present => {
                self.used_ns = *invoked_at_ns;
                return;
            }
            Reply::SessionExpired if is_present => {
                return context
                    .wishes
                    .push(ClientAction::LostSession { unused_ns: context.now_ns - self.used_ns });
            }
            Reply::Forgotten
                if is_present
                    && self.sequence.saturating_sub(sequence) < limits.session_answers_max =>
            {
                "forgotten, though its session has room for the answer"
            }
            Reply::Refused(Refused::TooLarge) if bytes() <= limits.command_bytes_max => {
                "refused as too long, though it is not"
            }
            _ => return,
        };

        context.wishes.push(ClientAction::Accuse {
            found: format!("found command {sequence} of client {} {found}", turn.client.id),
        });
    }
}

/// Judges the end of a session. It needs a full table, or enough time without a command.
#[cold]
pub(super) fn judge_lost_session<S: Subject>(cx: &mut Context<'_, S>, unused_ns: u64) {
    let (expiry_ns, sessions_max) =
        (cx.plan.engine.session_expiry.0, cx.plan.engine.limits.sessions_max);
    let may_be_full = cx.judge.checks.sessions.registrations_max() > sessions_max;
    let may_be_old = expiry_ns > 0 && cx.judge.led_ns_max(unused_ns) >= expiry_ns;
    if cx.has_checks() && !may_be_full && !may_be_old {
        let found = format!(
            "found a session closed at most {unused_ns} ns after its last command, and there is \
             room for it"
        );
        cx.fail("sessions", Violation::new(Property::ExactlyOnce, found));
    }
}

/// Asks the member whose turn it is for what it knows by itself. Only checks see the answer.
fn look_at_member<S: Subject>(turn: usize, query: &Bytes, context: &mut ClientContext<'_, S>) {
    let Some(to) = context.nodes.get(turn % context.nodes.len().max(1)).copied() else { return };
    let request = if turn.is_multiple_of(11) {
        Request::Members
    } else {
        Request::LocalQuery { query: query.clone() }
    };
    context.wishes.push(ClientAction::Send { to, handle: 0, request });
}

/// The session and the sequence number of a command.
const fn command_of(request: &Request) -> Option<(SessionId, u64)> {
    match request {
        Request::Command { session, sequence, .. } => Some((*session, *sequence)),
        _ => None,
    }
}
