//! The excuses of calls: faults, elections, membership changes, and clocks that do not keep time.

use squall_raft::config::Limits;
use squall_raft::observation::Observation;

use super::super::{Cluster, MS, Report, Scale, Swarm};
use crate::extras::PlanExtras;
use crate::fault_model::checks::Leases;
use crate::plan::Plan;
use crate::process::Program;
use crate::report;
use crate::roster::Roster;
use crate::run::settings;
use crate::run::sight::position;
use crate::scenario::Join;
use crate::system::At;
use crate::world::WorldEvent;

/// A cluster is calm so long after its bootstrap or an election.
const SETTLED_NS: u64 = 700 * MS;

/// A calm cluster answers within this time. It allows for one attempt at a member that is gone, and
/// for a held command.
const PROMPT_NS: u64 = 1_200 * MS;

/// A slow cluster gets this many steps more to settle, and to answer. A step is a round trip, a
/// durable write and a heartbeat.
const SETTLED_STEPS: u64 = 6;
const PROMPT_STEPS: u64 = 16;

/// The time between two looks at the calls that are in flight.
const LOOK_NS: u64 = 100 * MS;

#[derive(Clone)]
pub(super) struct Calm {
    pub leases: Leases,
    /// True if no session ends, and none forgets an answer.
    pub keeps_answers: bool,
    /// A calm cluster answers within this time.
    pub prompt_ns: u64,
    settled_ns: u64,
    /// `tend` looks at the state at least this often.
    tend_ns: u64,
    /// The time from which nothing excuses a call. It never comes in a plan with faults, tight
    /// limits, or an election timeout that is too short for its links and disks.
    from_ns: u64,
    /// The last look of `tend` at each machine.
    tended_ns: Vec<u64>,
    look_ns: u64,
}

impl Calm {
    pub fn new(plan: &Plan) -> Self {
        let Plan { engine, network, disk, .. } = plan;
        let swarm = Swarm::of(plan.seed);
        let has_default_limits =
            settings::engine(plan, 1).is_ok_and(|config| config.limits == Limits::default());
        let keeps_answers =
            has_default_limits && engine.session_expiry.0 == 0 && !swarm.has_long_values;

        let is_quick = network.latency.high.max(disk.fsync.high).max(disk.write.high).0 <= 10 * MS
            && engine.heartbeat.0 <= 100 * MS;
        let commit_ns = 2 * network.latency.high.0 + disk.write.high.0 + disk.fsync.high.0;
        let has_suiting_timeout =
            Scale::of(plan).is_slow() && 2 * commit_ns <= engine.election_timeout.low.0;
        let step_ns = if is_quick { 0 } else { commit_ns + engine.heartbeat.0 };
        let is_mild = plan.faults.len() == 1
            && PlanExtras::of(plan).deployment.is_none_or(|it| it.join != Join::Balancer)
            && network.loss_ppm == 0
            && (is_quick || has_suiting_timeout)
            && (disk.slow_ppm == 0 || disk.slow.high.0 <= 100 * MS)
            && engine.apply_time.high.0 == 0
            && !swarm.is_tight
            && keeps_answers;
        Self {
            leases: Leases::new(plan),
            keeps_answers,
            prompt_ns: PROMPT_NS + PROMPT_STEPS * step_ns,
            settled_ns: SETTLED_NS + SETTLED_STEPS * step_ns,
            tend_ns: 1_000 * MS + PROMPT_STEPS * step_ns,
            from_ns: if is_mild { 0 } else { u64::MAX },
            tended_ns: vec![0; position(plan.nodes + 1)],
            look_ns: 0,
        }
    }

    pub fn event(&mut self, At { ns, node, .. }: At, event: &WorldEvent<'_, Program>) {
        match *event {
            WorldEvent::Observed { observation, .. } => match *observation {
                report::Report::Serves
                | report::Report::Members(..)
                | report::Report::Node(Observation::RoleChanged { .. }) => {
                    self.from_ns = self.from_ns.max(ns + self.settled_ns);
                }
                report::Report::Call(Report::Tends { .. }) => self.tended_ns[position(node)] = ns,
                _ => {}
            },
            WorldEvent::ClockRateSet { rate_ppm, .. } => self.leases.rate_set(ns, node, rate_ppm),
            WorldEvent::ClockShifted { .. } => self.leases.jumped(ns, node),
            WorldEvent::Killed { .. } | WorldEvent::Halted { .. } => self.from_ns = u64::MAX,
            _ => {}
        }
    }

    /// Returns whether nothing has disturbed a cluster since a time, and all its members serve.
    pub fn is_calm(&self, since_ns: u64, (cluster, origin): Cluster, roster: &Roster) -> bool {
        let serves =
            |id| roster.machine_of(cluster, id).is_some_and(|machine| roster.seat(machine).serves);
        let leader = || {
            roster.leader().map(|leader| roster.seat(leader)).filter(|seat| seat.origin == origin)
        };
        since_ns >= self.from_ns
            && leader()
                .and_then(|seat| seat.members.as_ref())
                .is_some_and(|members| members.members().into_iter().all(serves))
    }

    pub const fn is_look_due(&mut self, now_ns: u64) -> bool {
        let is_due = now_ns >= self.look_ns;
        if is_due {
            self.look_ns = now_ns + LOOK_NS;
        }
        is_due
    }

    /// A member of a calm cluster whose `tend` is overdue.
    pub fn idle_tend(&self, now_ns: u64, roster: &Roster) -> Option<u64> {
        let since_ns = now_ns.saturating_sub(self.tend_ns);
        let mut idle = roster
            .of_main()
            .filter(|(node, seat)| seat.serves && self.tended_ns[position(*node)] < since_ns);
        idle.find(|(_, seat)| {
            self.is_calm(since_ns, (seat.member.unwrap_or_default().0, seat.origin), roster)
        })
        .map(|(node, _)| node)
    }
}
