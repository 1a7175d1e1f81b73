//! Decides whether the deployment explains the exit of a process.
//!
//! Not here: exits that a disk fault explains (`run::phases::supervisor`), and panics of commands
//! ([`super::problems`]).

use squall_raft::server::TooNew;
use squall_raft::server::env::JoinFailure;
use squall_raft::types::NodeId;
use squall_raft::{BuildError, Failure};

use super::checks::{fail, is_crash};
use super::folders::{Kind, is_damaged};
use super::site::NEW;
use super::{Operator, SECOND_NS, id_of};
use crate::Cx;
use crate::calls::Scale;
use crate::fault_model::Excuse;
use crate::fault_model::calm::{calm_despite, has_clock_jumped};
use crate::report::Exit;
use crate::scenario::Mark;

/// The manual's default for `Builder::join_within`.
const JOIN_NS: u64 = 30 * SECOND_NS;

/// A node that has applied an entry within this time makes progress, so its join must not time out.
const PROGRESS_NS: u64 = SECOND_NS / 2;

impl Operator {
    /// Returns whether the deployment explains the exit of a process, and then plans its restart.
    /// Otherwise its disk must explain it.
    pub(super) fn exited(&mut self, cx: &mut Cx<'_>, machine: u64) -> bool {
        self.watch_strangers(cx);
        self.machine_mut(machine).exited_ns = Some(cx.now_ns());
        let Some(exit) = cx.judge.roster.seat(machine).exit.clone() else { return false };

        let blames_lag = matches!(exit, Exit::NotStarted(_, Some(JoinFailure::Lagging)));
        let makes_progress = cx.judge.health.chart(machine).applied_ns + PROGRESS_NS > cx.now_ns();
        if blames_lag && !has_clock_jumped(cx) && makes_progress {
            fail(
                cx,
                "starts",
                format!("node {machine} gives its join up while it applies entries"),
            );
        }

        let Some(mark) = self.explain(cx, machine, &exit) else {
            self.machine_mut(machine).folder.refusals += u64::from(is_damaged(cx, machine));
            return false;
        };
        let is_requested = matches!(mark, Mark::MemberShutDown | Mark::RemovedMemberStopped);
        let excuse =
            if mark == Mark::ImpostorHalted { Excuse::Impostor } else { Excuse::RefusedMember };
        cx.excuses(excuse, !is_requested);
        cx.judge.sight.marks.hit(mark);

        // The operator follows the advice of the message.
        if self.is_too_old(machine, &exit) {
            self.site.slot_mut(machine).version = NEW;
            self.site.is_upgraded = true;
        }
        let state = self.machine_mut(machine);
        let is_folder_useless = match mark {
            Mark::MemberShutDown => state.folder.removed_ns.is_some(),
            Mark::RemovedMemberStopped | Mark::ImpostorHalted => true,
            _ => false,
        };
        state.folder.refusals += u64::from(is_folder_useless);
        state.is_told_to_stop &= mark != Mark::MemberShutDown;
        cx.restart_later(NodeId(machine));
        true
    }

    /// The coverage mark of an exit for which the operator has given a cause.
    fn explain(&self, cx: &Cx<'_>, machine: u64, exit: &Exit) -> Option<Mark> {
        let state = self.machine(machine);
        let (kind, launch) = (state.folder.kind, &state.launch);
        let is_removed = id_of(cx, machine).is_some_and(|id| self.changes.removed.contains(&id));
        let is_too_old = self.is_too_old(machine, exit);

        if let Some(halted) = exit.halted() {
            return match kind {
                // A removal may finish an upgrade, and the old member may still get the next
                // commands.
                _ if is_removed && halted.too_new() == Some(TooNew::Command) => {
                    Some(Mark::RemovedMemberStopped)
                }
                _ if is_too_old => Some(Mark::OldProgramHalted),
                Kind::Impostor => Some(Mark::ImpostorHalted),
                Kind::SecondCopy => Some(Mark::RivalRefused),
                _ => None,
            };
        }

        let error = match exit {
            Exit::Ended(Failure::Stopped) if state.is_told_to_stop => {
                return Some(Mark::MemberShutDown);
            }
            Exit::Ended(Failure::Removed) if is_removed && !launch.keep_running => {
                return Some(Mark::RemovedMemberStopped);
            }
            Exit::Ended(_) => return None,
            Exit::NotStarted(error, _) => &**error,
        };

        let has_waited = self.may_have_timed_out(cx, machine);
        let may_yield = || self.rival_ns >= state.started_ns && !self.has_met_peer(cx, machine);
        match error {
            BuildError::Removed if is_removed => Some(Mark::RemovedMemberStopped),
            BuildError::Contradiction(_) if is_too_old => Some(Mark::OldProgramRefused),
            BuildError::Contradiction(_) if kind == Kind::SecondCopy || may_yield() => {
                Some(Mark::RivalRefused)
            }
            BuildError::Join(_) if has_waited && kind != Kind::Joined => Some(Mark::JoinTimedOut),
            // The node has not found itself among the addresses of a name.
            BuildError::Settings(_) if has_waited && launch.advertise.is_none() => {
                Some(Mark::JoinTimedOut)
            }
            _ => None,
        }
    }

    /// Returns whether a program blames newer data, and the cluster may really have some.
    fn is_too_old(&self, machine: u64, exit: &Exit) -> bool {
        let was_refused = matches!(exit, Exit::NotStarted(_, Some(JoinFailure::TooOld)));
        let has_halted = exit.halted().is_some_and(|halted| halted.too_new().is_some());
        (was_refused || has_halted) && self.may_be_too_old(machine)
    }

    fn may_have_timed_out(&self, cx: &Cx<'_>, machine: u64) -> bool {
        let state = self.machine(machine);
        let limit_ns = match state.launch.join_within {
            Some(_) => self.site.settings.join_within.0,
            None => Scale::of(cx.plan).ns(JOIN_NS),
        };
        // The node's clock may run fast.
        let shortest_ns = limit_ns / 5 * 4;
        has_clock_jumped(cx)
            || state.started_ns.is_some_and(|at_ns| cx.now_ns() - at_ns >= shortest_ns)
    }

    /// Returns whether a member of its list has served, within its reach, during the whole start of
    /// a machine.
    fn has_met_peer(&self, cx: &Cx<'_>, machine: u64) -> bool {
        let (state, roster) = (self.machine(machine), &cx.judge.roster);
        let is_peer = |other: u64| {
            let is_listed = state.launch.join.iter().any(|address| self.site.is_at(other, address));
            is_listed
                && roster.seat(other).serves
                && self.machine(other).served_ns < state.started_ns
        };
        self.site.settings.late_names.0 == 0
            && calm_despite(cx, &|what, _| is_crash(what))
                > cx.now_ns() - state.started_ns.unwrap_or(0)
            && roster.of_main().any(|(other, _)| is_peer(other))
    }
}
