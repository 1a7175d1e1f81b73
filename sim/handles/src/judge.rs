//! The observer of a run with handles. It passes events to the checks, and translates reports into
//! marks and triggers.
//!
//! Not here: the checks ([`super::consensus`], [`calls`], [`operator`]).

use squall_raft::observation::Observation;
use squall_raft::types::{NodeId, SessionId};

use super::consensus::Consensus;
use super::process::Program;
use super::report::Report;
use super::roster::Roster;
use super::{Handles, calls};
use crate::arena::Watch;
use crate::disk::{DiskFault, FaultOutcome};
use crate::operator;
use crate::plan::Plan;
use crate::run::sight::Sight;
use crate::run::text::about;
use crate::scenario::{Event, Mark};
use crate::system::{At, Judging};
use crate::systems::engine::judge::{EngineMarks, begins_snapshot, is_rotation};
use crate::world::{Observer, WorldEvent};

#[derive(Clone)]
pub struct Judge {
    pub(crate) sight: Sight,
    pub(crate) roster: Roster,
    pub(crate) calls: calls::Checks,
    pub(super) operator: operator::Inbox,
    pub(super) health: operator::Health,
    consensus: Consensus,
    marks: EngineMarks,
}

impl Judge {
    pub(super) fn new(system: &Handles, plan: &Plan, watch: Watch) -> Self {
        Self {
            sight: Sight::new(plan, watch),
            roster: Roster::new(plan.nodes),
            calls: calls::Checks::new(plan, &system.service),
            operator: operator::Inbox::default(),
            health: operator::Health::new(plan.nodes),
            consensus: Consensus::new(plan.nodes),
            marks: EngineMarks::new(plan.nodes),
        }
    }

    /// The last committed members of the main cluster.
    pub fn members(&self) -> Option<&squall_raft::membership::Configuration> {
        self.operator.members()
    }

    /// Takes an event that is no routine of the network, a disk or a client. The checks see the
    /// roster as it is after the event.
    #[inline(never)]
    fn follow(&mut self, at_ns: u64, number: u64, event: &WorldEvent<'_, Program>) {
        let at @ At { node, .. } =
            At { ns: at_ns, event: number, node: about(event).0[0].unwrap_or_default() };
        match *event {
            WorldEvent::Observed { observation, .. } => self.reported(at, observation),
            WorldEvent::Killed { .. }
            | WorldEvent::PowerLost { .. }
            | WorldEvent::Halted { .. } => {
                let was_writing = self.consensus.ended(at, self.roster.seat(node), &mut self.sight);
                let has_lost_bytes =
                    matches!(event, WorldEvent::PowerLost { loss, .. } if loss.lost_bytes > 0);
                self.sight
                    .marks
                    .hit_if(was_writing && has_lost_bytes, Mark::PowerLostBetweenAppendAndFsync);
                self.roster.ended(node);
            }
            WorldEvent::DiskFaulted {
                fault: DiskFault::Replace | DiskFault::Wipe | DiskFault::Slip(_),
                dealt,
                ..
            } if dealt != FaultOutcome::Suppressed => {
                self.consensus.vacate(node);
                self.roster.vacate(node);
            }
            _ => {}
        }

        self.calls.service.event(event);
        self.calls.event(at, event, &self.roster, &mut self.sight);
        self.sight.event(at_ns, event);
        if let (WorldEvent::Halted { .. }, Some(gave_up)) = (event, self.sight.halted.last_mut()) {
            self.roster.seat(node).exit.iter().for_each(|exit| gave_up.reason = exit.to_string());
        }
    }

    fn reported(&mut self, at @ At { node, .. }: At, report: &Report) {
        if self.sight.watch.checks {
            self.consensus.reported(at, report, self.roster.seat(node), &mut self.sight);
        }
        self.operator.reported(node, report, &self.roster);
        self.health.reported(at, report);
        self.roster.reported(node, report);
        match report {
            Report::Node(observation) => self.observed(at, observation),
            Report::Own(_, caught) if self.sight.watch.checks => self.sight.found(caught.clone()),
            Report::Part { is_sent: true } => self.sight.happened(Event::SnapshotPartSent, node),
            Report::Part { is_sent: false } => {
                self.sight.happened(Event::SnapshotPartReceived, node)
            }
            _ => {}
        }
    }

    fn observed(&mut self, At { node, ns, .. }: At, observation: &Observation) {
        let sight = &mut self.sight;
        let (mark, event) = match *observation {
            Observation::Recovered { term, torn_bytes, .. } => {
                sight.marks.hit_if(torn_bytes > 0, Mark::TornTailRepaired);
                return sight.came_up(node, term.0);
            }
            Observation::RoleChanged { term, role } => return sight.became(node, term.0, role),
            Observation::TermAdopted { term } => {
                sight.cluster.set_term(node, term.0);
                (None, Event::TermAdopted)
            }
            Observation::Applied { index, .. } => {
                if sight.applied_last.is_none_or(|(.., highest)| highest < index.0) {
                    sight.applied_last = Some((ns, node, index.0));
                }
                (None, Event::Apply)
            }
            Observation::Appended { .. } => (None, Event::Append),
            Observation::Committed { .. } => (None, Event::Commit),
            Observation::Voted { .. } => (None, Event::Vote),
            Observation::Truncated { .. } => (None, Event::Truncate),
            Observation::LogReplaced { .. } => (None, Event::LogReplaced),
            Observation::StatePersisted { .. } => (None, Event::SnapshotTaken),
            Observation::SnapshotTaken { .. } => (Some(Mark::SnapshotTaken), Event::SnapshotTaken),
            Observation::MembersChanged { is_joint: true, .. } => {
                (Some(Mark::TwoSetsOfVoters), Event::MembersChanged)
            }
            Observation::MembersChanged { .. } => {
                (Some(Mark::MembersChanged), Event::MembersChanged)
            }
            Observation::TookOver { .. } => (Some(Mark::LeadershipHandedOver), Event::TookOver),
            Observation::Mended { .. } => (Some(Mark::DamageMended), Event::Mended),
            Observation::Purged { .. } => (Some(Mark::LogPurged), Event::Purge),
            // A barrier, and no repetition.
            Observation::SessionDeduplicated { session: SessionId(0), .. } => return,
            _ => return self.marks.observed(node, observation, sight),
        };
        mark.into_iter().for_each(|mark| sight.marked(mark));
        sight.happened(event, node);
    }
}

impl Judging<Program> for Judge {
    fn sight(&self) -> &Sight {
        &self.sight
    }

    fn sight_mut(&mut self) -> &mut Sight {
        &mut self.sight
    }
}

impl Observer<Program> for Judge {
    #[inline(always)] // The caller knows the kind of the event, so a single arm remains.
    fn event(&mut self, at_ns: u64, number: u64, event: WorldEvent<'_, Program>) {
        match event {
            WorldEvent::DiskStarted { node: NodeId(node), what, .. } if begins_snapshot(what) => {
                self.sight.happened(Event::SnapshotBegun, node);
            }
            WorldEvent::DiskDone { what, result: Ok(_), .. } if is_rotation(what) => {
                self.sight.marked(Mark::SegmentRotated)
            }
            WorldEvent::Sent { .. }
            | WorldEvent::Delivered { .. }
            | WorldEvent::Dropped { .. }
            | WorldEvent::DiskStarted { .. }
            | WorldEvent::DiskDone { .. }
            | WorldEvent::TimerFired { .. }
            | WorldEvent::WakeSet { .. }
            | WorldEvent::Woken { .. }
            | WorldEvent::ClientWeatherSet { .. } => self.sight.event(at_ns, &event),
            _ => self.follow(at_ns, number, &event),
        }
    }
}
