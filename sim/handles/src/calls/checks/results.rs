//! The promises of calls that have succeeded, except commands.

use std::sync::Arc;

use squall_checkers::violation::Property;
use squall_raft::membership::Configuration;
use squall_raft::status::{Kind, Member};
use squall_raft::{LogIndex, Status};

use super::super::methods::Method;
use super::super::reports::Success;
use super::ledger::Claim;
use super::{Begun, Checks, Promise, Return, Rules, Verdict};
use crate::roster::{Roster, Seat};
use crate::store;
use crate::system::At;

const READS: Rules = Rules("reads", Property::Linearizability);
const BACKUPS: Rules = Rules("backups", Property::Linearizability);
const RESULTS: Rules = Rules("results", Property::Linearizability);

impl Checks {
    pub(super) fn judge_result(
        &mut self,
        place: usize,
        end: &Arc<Return>,
        at: At,
        roster: &Roster,
    ) -> Verdict {
        let Some(found) = end.found() else { return Ok(()) };
        let begun = &self.calls[place];
        let (count, state) = match end.call.promise() {
            Promise::Fresh | Promise::AtLeast | Promise::Local => {
                (self.read(begun, found)?, found.state.clone())
            }
            Promise::Backup => self.backup(begun, found)?,
            _ => return self.other(begun, found, roster.seat(at.node)),
        };
        let (is_fresh, ledger) = (self.is_fresh(begun), &mut self.ledgers[begun.ledger]);
        if is_fresh {
            ledger.answered = ledger.answered.max(count);
        }
        ledger.read(count, Claim { end: Arc::clone(end), state, at_ns: at.ns });
        self.calls[place].count = Some(count);
        Ok(())
    }

    /// Returns the number of commands in the state that was read.
    fn read(
        &self,
        begun @ Begun { call, .. }: &Begun,
        found: &Success,
    ) -> Result<usize, super::Breach> {
        let ledger = &self.ledgers[begun.ledger];
        let index =
            found.index.or_else(|| store::last_index(found.answer.as_ref()?)).unwrap_or_default();
        let last_command = |index| ledger.index(ledger.count(index));
        READS.reaches(ledger.applied, index, "a read has an entry that no member has applied")?;
        if self.is_fresh(begun) {
            READS.reaches(
                index,
                ledger.index(begun.answered),
                "a read lacks a command that was answered before",
            )?;
        }

        if call.promise() == Promise::AtLeast {
            const RULE: &str = "a read lacks the entry that it has asked for";
            READS.reaches(found.index.unwrap_or(ledger.applied), call.index, RULE)?;
            READS.reaches(index, last_command(call.index), RULE)?;
        }

        if call.method.is_of_handle() {
            READS.reaches(
                index,
                last_command(begun.own.1),
                "a read lacks a command that its member had applied",
            )?;
        }
        Ok(ledger.count(index))
    }

    /// Returns the number of commands in a backup, and its state.
    fn backup(
        &self,
        begun: &Begun,
        found: &Success,
    ) -> Result<(usize, Option<String>), super::Breach> {
        let (ledger, index) = (&self.ledgers[begun.ledger], found.index.unwrap_or_default());
        BACKUPS.reaches(
            index,
            ledger.index(begun.answered),
            "a backup lacks a command that was answered before",
        )?;
        let state = store::in_backup(&found.backup, LogIndex(index)).map(|state| state.to_string());
        BACKUPS.demand(
            state.is_some(),
            "a backup is not whole, cannot be decoded, or has another index",
        )?;
        Ok((ledger.count(index), state))
    }

    fn other(&self, begun @ Begun { call, .. }: &Begun, found: &Success, seat: &Seat) -> Verdict {
        let (ledger, index) = (&self.ledgers[begun.ledger], found.index.unwrap_or_default());
        let applied = if call.method.is_of_handle() { seat.applied } else { ledger.applied };
        let term = found.nodes.first().map_or(0, |node| ledger.last_term_of(*node));
        match call.promise() {
            Promise::Barrier => {
                // A later leader may have dropped the entries that were only accepted.
                let accepted = if ledger.accepted.0 == begun.accepted.0 {
                    begun.accepted.1
                } else {
                    begun.applied
                };
                RESULTS.reaches(
                    applied,
                    accepted,
                    "a barrier returns before the accepted entries are applied",
                )
            }
            Promise::VerifyLeader => RESULTS
                .demand(term >= begun.accepted.0, "a verified leader has not led during the call"),
            Promise::WaitForLeader => RESULTS.demand(
                term >= begun.own.0.max(1),
                "the awaited leader is none of the member's term",
            ),
            Promise::WaitApplied => {
                RESULTS.reaches(index, call.index, "a wait returns before its entry is applied")?;
                RESULTS.reaches(applied, index, "a wait returns an entry that is not applied")
            }
            Promise::HandOver
                if matches!(call.method, Method::HandOver | Method::ClientHandOver) =>
            {
                RESULTS.demand(
                    term > begun.accepted.0,
                    "a handover returns a member that has not taken over",
                )
            }
            Promise::HandOver => RESULTS.demand(
                found.nodes == [call.who] && term >= begun.accepted.0,
                "the chosen member has not taken over",
            ),
            Promise::Snapshot => {
                let least = if call.method.is_of_handle() { begun.own.1 } else { 0 };
                RESULTS.reaches(
                    index,
                    least,
                    "a snapshot lacks an entry that its member had applied",
                )?;
                RESULTS.reaches(applied, index, "a snapshot has an entry that is not applied")
            }
            Promise::Members => {
                let mut during = ledger.members.iter().skip(begun.members.saturating_sub(1));
                RESULTS.demand(
                    during.any(|members| lists(&found.members, members)),
                    "no leader had these members during the call",
                )?;
                RESULTS.demand(
                    found.members.iter().any(|member| member.lag.is_some()),
                    "the members lack the leader's lags",
                )
            }
            Promise::Status => {
                found.statuses.iter().try_for_each(|status| self.status(begun, status, seat))
            }
            _ => Ok(()),
        }
    }

    fn status(
        &self,
        Begun { call, ledger, end, .. }: &Begun,
        status: &Status,
        seat: &Seat,
    ) -> Verdict {
        if (status.cluster, status.origin) != call.cluster {
            return RESULTS.demand(
                call.method == Method::StatusesAt,
                "a client has turned to another cluster",
            );
        }

        let (ledger, term) = (&self.ledgers[*ledger], status.term.0);
        RESULTS.demand(
            status.leader.is_none_or(|leader| ledger.has_led(term, leader)),
            "a status names a wrong leader",
        )?;
        RESULTS.reaches(
            ledger.applied,
            status.applied_index.0,
            "a status has an entry that no member has applied",
        )?;
        RESULTS.demand(
            call.method != Method::ClientStatus || status.id == call.who,
            "a status is that of another member",
        )?;
        if call.method != Method::Status
            || status.role.is_none()
            || end.as_ref().is_some_and(|(end, _)| end.end.is_some())
        {
            return Ok(());
        }

        let told = (term, status.is_leader(), status.last_index.0, status.applied_index.0);
        let is_true = told == (seat.term, seat.leads, seat.last, seat.applied)
            && (seat.commit..=seat.commit.max(ledger.applied)).contains(&status.commit_index.0)
            && seat.members.as_ref().is_none_or(|members| lists(&status.members, members));
        RESULTS.demand(is_true, "a status differs from the reports of its node")
    }
}

/// Returns whether a list has exactly these members, with their votes.
fn lists(list: &[Member], members: &Configuration) -> bool {
    list.iter().map(|member| member.id).eq(members.members())
        && list.iter().all(|member| (member.kind != Kind::Learner) == members.is_voter(member.id))
}
