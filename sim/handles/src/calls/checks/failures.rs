//! The reasons for failures and delays. Each kind of failure needs its cause, and a calm cluster
//! has few of those.

use squall_checkers::violation::Property;
use squall_raft::Failure;
use squall_raft::node::request::Refused;

use super::super::draw::MESSAGE_BYTES;
use super::super::methods::Method;
use super::{Begun, Checks, Promise, Return, Rules, Verdict};
use crate::roster::Roster;
use crate::scenario::Nanos;
use crate::store::{Command, Odd, Verb, long_bytes};
use crate::system::At;

const FAILURES: Rules = Rules("failures", Property::Linearizability);
const CALM: Rules = Rules("calm", Property::Liveness);

/// The bytes that a session adds to a command.
const SESSION_BYTES: u64 = 25;

impl Checks {
    pub(super) fn judge_failure(
        &self,
        begun @ Begun { call, .. }: &Begun,
        end: &Return,
        roster: &Roster,
    ) -> Verdict {
        if !self.service.is_built_in() {
            return Ok(());
        }
        let is_calm = self.is_calm_for(begun, roster);
        let Some(failure) = end.failure() else {
            let is_too_large = end.found().is_some()
                && call.promise() == Promise::Command
                && call.bytes.len() as u64 > self.command_bytes_max;
            return FAILURES.demand(!is_too_large, "a command above the limit is accepted");
        };

        let (promise, command) = (call.promise(), Command::decode(&call.bytes));
        let (is_command, verb) = (
            promise == Promise::Command,
            command.as_ref().map_or(Verb::Garble, |command| command.verb),
        );
        let has_huge_answer = verb == Verb::Recite
            && command.as_ref().is_some_and(|it| long_bytes(it.id) > MESSAGE_BYTES as usize);
        let may_be_new =
            command.is_none_or(|it| it.version > 1 || it.odd != Odd::Plain || it.new.len() > 4_096);
        let gives_up_early = end.took_ns < call.timeout.in_ns() && waits_to_the_end(begun, end);
        let is_order = matches!(
            promise,
            Promise::HandOver | Promise::Campaign | Promise::Snapshot | Promise::Backup
        );
        let is_hurried = call.timeout.in_ns() < self.calm.prompt_ns || self.waits_for_writes(begun);
        let is_troubled = !is_calm || is_hurried;
        let is_fenced_out = call.method.is_fenced() && !has_led_throughout(begun, end, roster);

        // The first says whether the call can fail so at all, and the second whether it may do so
        // now.
        let (fits, has_cause) = match failure {
            Failure::Stopped | Failure::Removed | Failure::Halted(_) => {
                (end.end.as_ref() == Some(failure), true)
            }
            Failure::Answer(_) => (is_command && (verb == Verb::Mumble || has_huge_answer), true),
            Failure::Refused(Refused::TooLarge) if has_huge_answer && !is_command => (true, true),
            Failure::Invalid(_) if is_command => (verb == Verb::Garble, true),
            Failure::Invalid(_) => {
                (promise.is_read() && matches!(verb, Verb::Tick | Verb::Mumble), true)
            }
            Failure::Refused(Refused::TooLarge) => {
                (call.bytes.len() as u64 + SESSION_BYTES > self.command_bytes_max, true)
            }
            Failure::Refused(Refused::Unreadable) if verb == Verb::Garble => {
                (matches!(call.method, Method::Command | Method::CommandAt), true)
            }
            Failure::Refused(Refused::Unreadable) => (is_command && may_be_new, !is_calm),
            Failure::Refused(Refused::NotLeader { .. }) if is_command => (is_fenced_out, true),
            Failure::Refused(Refused::MayNotCampaign) => (promise == Promise::Campaign, true),
            Failure::Refused(Refused::NoSnapshot) => {
                (matches!(promise, Promise::Snapshot | Promise::Backup), !is_calm)
            }
            Failure::Refused(_) if call.method == Method::VerifyLeader => {
                (true, !is_calm || !roster.seat(begun.at.node).leads)
            }
            Failure::Refused(_) | Failure::Address(_) => {
                (is_order || promise == Promise::Status, is_troubled || self.names_stranger(begun))
            }
            Failure::UnknownMember(_) => (is_order || promise == Promise::Status, true),
            Failure::Handover(_) => {
                (promise == Promise::HandOver, is_troubled || !self.has_successor(begun))
            }
            Failure::Unknown(_) if is_fenced_out => (true, is_troubled),
            // A refusal or a lost session ends the repetitions, too.
            Failure::Unknown(_) if is_command => {
                (!gives_up_early || may_be_new || !self.calm.keeps_answers, is_troubled)
            }
            Failure::Unknown(_) => (is_order, is_troubled),
            Failure::NoMember(_) => (call.link.is_some() || end.end.is_some(), !is_calm),
            Failure::OutOfTime(_) => (!gives_up_early, is_troubled),
            _ => (false, false),
        };
        FAILURES.demand(fits, "a failure names a cause that its call does not have")?;
        CALM.demand(has_cause || end.end.is_some(), "a call fails on a healthy cluster")
    }

    /// Judges the calls that are in flight, and `tend`.
    pub(super) fn judge_waiting(&mut self, at: At, roster: &Roster) -> Verdict {
        if !self.service.is_built_in() || !self.calm.is_look_due(at.ns) {
            return Ok(());
        }
        for begun in self.open.iter().map(|place| &self.calls[*place]) {
            let waited_ns = at.ns - begun.at.ns;
            let asks_all = matches!(begun.call.method, Method::Statuses | Method::StatusesAt);
            let may_wait = asks_all || self.waits_for_writes(begun) || self.names_stranger(begun);
            if waited_ns > self.calm.prompt_ns && !may_wait && self.is_calm_for(begun, roster) {
                return Err(CALM.breach("a call hangs on a healthy cluster", since(begun)));
            }
        }
        let idle = self.calm.idle_tend(at.ns, roster);
        idle.map_or(Ok(()), |node| {
            Err(CALM.breach("`tend` does not run", format!(" (at node {node})")))
        })
    }

    fn is_calm_for(&self, begun @ Begun { call, at, .. }: &Begun, roster: &Roster) -> bool {
        let is_member = |(_, id)| {
            self.ledgers[begun.ledger].members.last().is_some_and(|members| members.contains(id))
        };
        call.is_standard
            && self.calm.is_calm(at.ns, call.cluster, roster)
            && roster.seat(at.node).member.is_none_or(is_member)
    }

    /// Returns whether a call waits for an entry that nobody had written.
    fn waits_for_writes(&self, Begun { call, applied, .. }: &Begun) -> bool {
        matches!(call.promise(), Promise::AtLeast | Promise::WaitApplied) && call.index > *applied
    }

    fn names_stranger(&self, Begun { call, ledger, .. }: &Begun) -> bool {
        call.method.names_member()
            && self.ledgers[*ledger]
                .members
                .last()
                .is_none_or(|members| !members.contains(call.who))
    }

    fn has_successor(&self, Begun { call, ledger, .. }: &Begun) -> bool {
        let members = self.ledgers[*ledger].members.last();
        members.is_some_and(|members| {
            members.voters().len() > 1
                && (!call.method.names_member() || members.is_voter(call.who))
        })
    }
}

/// Returns whether a call uses all of its time. Others give up if nobody is there, or if no time is
/// left for another attempt.
fn waits_to_the_end(Begun { call, .. }: &Begun, end: &Return) -> bool {
    let promise = call.promise();
    let waits = promise.is_read()
        || matches!(promise, Promise::Command | Promise::WaitApplied | Promise::WaitForLeader);
    waits && call.link.is_none() && end.end.is_none()
}

/// Returns whether the member of a call has led the wanted term from its beginning until now.
fn has_led_throughout(
    Begun { call, at, accepted, own, .. }: &Begun,
    end: &Return,
    roster: &Roster,
) -> bool {
    let (seat, wanted) = (roster.seat(at.node), call.term.map_or(own.0, |term| term.0));
    seat.leads && end.end.is_none() && [accepted.0, own.0, seat.term] == [wanted; 3]
}

fn since(Begun { call, at, .. }: &Begun) -> String {
    format!(" ({call} at node {}, since {})", at.node, Nanos(at.ns))
}
