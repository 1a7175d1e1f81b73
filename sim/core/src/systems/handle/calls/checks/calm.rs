//! The excuses of calls: faults, elections, changes of the members, and clocks that do not keep time.

use squall_raft::observation::Observation;

use super::super::{Cluster, MS, Report, Swarm};
use crate::clock::RATE_PPM_TRUE;
use crate::plan::{Limits, Plan};
use crate::run::sight::position;
use crate::system::At;
use crate::systems::handle::process::Program;
use crate::systems::handle::report;
use crate::systems::handle::roster::Roster;
use crate::world::WorldEvent;

/// A cluster is calm so long after its founding or an election.
const SETTLED_NS: u64 = 700 * MS;

/// The same after a fault. A client needs 3 s to notice a dead connection, and up to 2 s to find the member again.
const RECOVERED_NS: u64 = 5_000 * MS;

/// The time between two looks at the calls that are under way.
const LOOK_NS: u64 = 100 * MS;

#[derive(Clone, Default)]
struct Machine {
    is_paused: bool,
    is_clock_stopped: bool,
    /// The version of its program; 0 if it is down.
    version: u32,
    /// The time by which `tend` must have looked again.
    tend_ns: u64,
    panics: u32,
}

#[derive(Clone)]
pub(super) struct Calm {
    /// False once a clock has broken the assumption of leases.
    pub keeps_leases: bool,
    drift_ppm: u32,
    /// The time from which nothing excuses a call. It never comes with slow or faulty links and disks, or with tight limits.
    from_ns: u64,
    cuts: Vec<(u64, u64)>,
    machines: Vec<Machine>,
    /// The last time at which a snapshot was taken or dropped.
    snapshot_ns: u64,
    look_ns: u64,
}

impl Calm {
    pub fn new(plan: &Plan) -> Self {
        let Plan { engine, network, disk, .. } = plan;
        let drift_ppm = if engine.lease_reads { 100_000 } else { 0 };
        let is_mild = network.loss_ppm <= 10_000
            && network.latency.high.max(disk.fsync.high).max(disk.write.high).0 <= 10 * MS
            && (disk.slow_ppm == 0 || disk.slow.high.0 <= 100 * MS)
            && engine.heartbeat.0 <= 100 * MS
            && engine.apply_time.high.0 == 0
            && !Swarm::of(plan.seed).is_tight
            && engine.limits == Limits::default();
        Self {
            keeps_leases: plan.clocks.iter().all(|clock| clock.rate_ppm.abs_diff(RATE_PPM_TRUE) <= drift_ppm),
            drift_ppm,
            from_ns: if is_mild { 0 } else { u64::MAX },
            cuts: Vec::new(),
            machines: vec![Machine::default(); position(plan.nodes + 2)],
            snapshot_ns: 0,
            look_ns: 0,
        }
    }

    pub fn event(&mut self, At { ns, node, .. }: At, event: &WorldEvent<'_, Program>) {
        let Some(machine) = self.machines.get_mut(position(node)) else { return };
        let excuse_ns = match *event {
            WorldEvent::Observed { observation, .. } => match *observation {
                report::Report::Serves => {
                    (machine.tend_ns, machine.panics) = (ns, 0);
                    SETTLED_NS
                }
                report::Report::Members(..) | report::Report::Node(Observation::RoleChanged { .. }) => SETTLED_NS,
                report::Report::Node(Observation::SnapshotTaken { .. } | Observation::SnapshotDropped { .. }) => {
                    return self.snapshot_ns = ns;
                }
                report::Report::Call(Report::Tends { version, panics }) => {
                    let pause_ns = if panics { (1_250 * MS) << machine.panics.min(6) } else { 0 };
                    (machine.version, machine.tend_ns, machine.panics) =
                        (version, ns + pause_ns, machine.panics + u32::from(panics));
                    return;
                }
                _ => return,
            },
            WorldEvent::Paused { .. } | WorldEvent::Resumed { .. } => {
                machine.is_paused = matches!(event, WorldEvent::Paused { .. });
                RECOVERED_NS
            }
            WorldEvent::ClockRateSet { rate_ppm, .. } => {
                self.keeps_leases &= rate_ppm.abs_diff(RATE_PPM_TRUE) <= self.drift_ppm;
                machine.is_clock_stopped = rate_ppm == 0;
                SETTLED_NS
            }
            WorldEvent::ClockShifted { .. } => {
                self.keeps_leases = false;
                RECOVERED_NS
            }
            WorldEvent::CutChanged { from, to, cuts } => {
                self.cuts.retain(|cut| *cut != (from.0, to.0));
                self.cuts.extend((cuts > 0).then_some((from.0, to.0)));
                RECOVERED_NS
            }
            WorldEvent::Killed { .. } | WorldEvent::PowerLost { .. } | WorldEvent::Halted { .. } => {
                (machine.is_paused, machine.version) = (false, 0);
                RECOVERED_NS
            }
            WorldEvent::Booted { boot, .. } if boot.number.0 > 1 => RECOVERED_NS,
            WorldEvent::ConnectionReset { .. } => RECOVERED_NS,
            WorldEvent::LinkWeatherSet { .. } | WorldEvent::DiskWeatherSet { .. } | WorldEvent::DiskFaulted { .. } => u64::MAX,
            _ => return,
        };
        self.from_ns = self.from_ns.max(ns.saturating_add(excuse_ns));
    }

    pub const fn end(&mut self) {
        self.from_ns = u64::MAX;
    }

    /// Returns whether nothing has disturbed a cluster since a time, and all its members serve.
    pub fn is_calm(&self, since_ns: u64, (cluster, origin): Cluster, roster: &Roster) -> bool {
        let serves = |id| roster.machine_of(cluster, id).is_some_and(|machine| roster.seat(machine).serves);
        let leader = || roster.leader().map(|leader| roster.seat(leader)).filter(|seat| seat.origin == origin);
        since_ns >= self.from_ns
            && self.cuts.is_empty()
            && self.machines.iter().all(|machine| !machine.is_paused && !machine.is_clock_stopped)
            && leader().and_then(|seat| seat.members.as_ref()).is_some_and(|members| members.members().into_iter().all(serves))
    }

    pub fn oldest_version(&self) -> u32 {
        self.machines.iter().map(|machine| machine.version).filter(|version| *version > 0).min().unwrap_or_default()
    }

    /// Returns whether snapshots wait for an upgrade, or one was dropped or replaced since a time.
    pub fn may_lack_snapshot(&self, since_ns: u64) -> bool {
        self.snapshot_ns >= since_ns || self.machines.iter().any(|machine| machine.version > self.oldest_version())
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
        let since_ns = now_ns.saturating_sub(1_000 * MS);
        let mut idle = roster.of_main().filter(|(node, seat)| seat.serves && self.machines[position(*node)].tend_ns < since_ns);
        idle.find(|(_, seat)| self.is_calm(since_ns, (seat.member.unwrap_or_default().0, seat.origin), roster))
            .map(|(node, _)| node)
    }
}
