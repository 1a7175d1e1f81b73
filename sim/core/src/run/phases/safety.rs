//! The safety phase: carries out the actions of faults in the arena.
//!
//! Not here: the times and targets of faults ([`crate::run::faults`]), and the healing
//! ([`super::liveness`]).

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_raft::types::NodeId;

use crate::arena::Arena;
use crate::disk::DiskFault;
use crate::run::faults::actions::{Action, AlarmKind, Outputs};
use crate::run::{AlarmToken, Both, Run, settings};
use crate::scenario::{Cut, Family, Mark, What};
use crate::system::{ArenaAction, Judging, Notice, Rot, System, SystemAction, Watcher};

/// Faults.
impl<S: System, A: Arena<S::Process>> Run<S, A> {
    /// Begins the faults that have waited for the events of a step.
    pub(in crate::run) fn fire_triggers(&mut self, observer: &mut Watcher<'_, S>) {
        if self.judge.sight().happened.is_empty() {
            return;
        }
        let mut outputs = Outputs::default();
        for (event, node) in std::mem::take(&mut self.judge.sight_mut().happened) {
            self.faults.on_named_event(
                self.arena.now(),
                event,
                node,
                &self.judge.sight().cluster,
                &mut outputs,
            );
        }
        self.inject(outputs, observer);
    }

    /// Finds the nodes that the target `Spare` matches, if this alarm begins a fault.
    pub(in crate::run) fn find_spare_nodes(&mut self, alarm: AlarmKind) {
        if self.hits_spare && matches!(alarm, AlarmKind::Begin(_)) {
            self.sight_mut().cluster.spare = self.ask(|hooks, cx| cx.spare_nodes(hooks));
        }
    }

    pub(in crate::run) fn inject(&mut self, outputs: Outputs, observer: &mut Watcher<'_, S>) {
        for (i, nodes) in outputs.began {
            self.note_fault(i, &nodes, observer);
        }
        for action in outputs.actions {
            self.act(&action, observer);
        }
        for alarm in outputs.alarms {
            self.wake(alarm.at_ns, AlarmToken::Fault(alarm.what), observer);
        }
    }

    fn note_fault(&mut self, i: u32, nodes: &[u64], observer: &mut Watcher<'_, S>) {
        let leader = self.judge.sight().cluster.leader();
        let plan = Arc::clone(&self.plan);
        let Some(fault) = plan.faults.get(i as usize) else {
            return;
        };

        self.notify(Notice::FaultBegins(&fault.what, nodes), observer);
        // A disk fault reports its own effect when it is injected, and an admin request when it is
        // answered.
        if !matches!(fault.what.family(), Family::Storage | Family::Operator) {
            self.tried.note(i, true);
        }

        if let What::QuietHealing(quiet) = fault.what {
            self.healing.quiet = self.healing.quiet.max(Some(quiet));
        } else if fault.what.family() != Family::Clock
            && !matches!(fault.what, What::LightSnapshots { .. })
        {
            self.judge.sight_mut().marks.fault_began();
        }

        let hits_leader = leader.is_some_and(|leader| nodes.contains(&leader));
        let marks = &mut self.judge.sight_mut().marks;
        let (What::Cut(cut) | What::Flap { cut, .. }) = &fault.what else { return };
        marks.hit_if(
            hits_leader && self.clients.totals().writes_in_flight > 0,
            Mark::LeaderCutWhileClientsWrote,
        );
        let Some(leader) = leader else { return };

        let links = self.faults.cut_by(i);
        match cut {
            Cut::OneWay { .. } => {
                let is_one_way = |&(from, to): &(u64, u64)| {
                    [from, to].contains(&leader) && !links.contains(&(to, from))
                };
                marks.hit_if(links.iter().any(is_one_way), Mark::OneWayCutOfLeader);
            }
            Cut::Split { .. } | Cut::Groups(_) => {
                let with_leader =
                    plan.nodes - links.iter().filter(|(from, _)| *from == leader).count() as u64;
                marks.hit_if(with_leader * 2 < plan.nodes, Mark::MinorityPartition);
                marks.hit_if(with_leader * 2 > plan.nodes, Mark::MajorityPartition);
            }
            Cut::Isolate(_) => {}
        }
    }

    /// Passes an action to the system or to the arena.
    fn act(&mut self, action: &Action, observer: &mut Watcher<'_, S>) {
        let of_system = match *action {
            Action::Order { fault, to, ref order } => {
                SystemAction::AdminRequest { fault, to, order }
            }
            Action::Slip { fault, node, ref slip } => {
                SystemAction::OperatorError { fault, node, error: slip }
            }
            Action::Renew(node) => SystemAction::Renew(node),
            Action::Rot { node, fault, key, bits, place, outside_atlas } => {
                SystemAction::Rot(Rot { node, fault, key, bits, place, outside_atlas })
            }
            Action::Life { fault, ref nodes, begins } => {
                SystemAction::Deployment { fault, nodes, begins }
            }
            Action::Inflict { fault, node, what: DiskFault::Wipe, .. } if S::EMPTIES_DISKS => {
                SystemAction::Wipe { fault, node }
            }
            Action::ClockJump { node, by_ns } if S::HAS_WALL_CLOCK => {
                SystemAction::WallClockJump { node, by_ns }
            }

            Action::Kill(node) => {
                return self.act_on_arena(ArenaAction::Kill(node), action, observer);
            }
            Action::PowerLoss(node) => {
                return self.act_on_arena(ArenaAction::PowerLoss(node), action, observer);
            }
            Action::Reset { one, other } => {
                return self.act_on_arena(ArenaAction::Reset(one, other), action, observer);
            }
            Action::Start(_)
            | Action::Pause(_)
            | Action::Resume(_)
            | Action::Cut { .. }
            | Action::Mend { .. }
            | Action::LinkWeather { .. }
            | Action::LinkFaults { .. }
            | Action::Trap { .. }
            | Action::Disk { .. }
            | Action::Inflict { .. }
            | Action::Relieve { .. }
            | Action::DecideCrash { .. }
            | Action::ClockRate { .. }
            | Action::ClockJump { .. } => {
                return self.act_on_arena(ArenaAction::Other, action, observer);
            }

            #[expect(deprecated, reason = "they stay for those who name them")]
            Action::Campaign(_)
            | Action::HandOver(_)
            | Action::Members { .. }
            | Action::Change { .. }
            | Action::Snapshot(_) => {
                unreachable!("found {action:?}, expected `Action::Order`")
            }
        };
        self.notify(Notice::Inject(of_system), observer);
    }

    #[allow(clippy::wildcard_enum_match_arm, reason = "`act` has sorted every variant")]
    fn act_on_arena(&mut self, kind: ArenaAction, action: &Action, observer: &mut Watcher<'_, S>) {
        self.notify(Notice::ArenaActs(kind), observer);

        let both = &mut Both::of(&mut self.judge, observer);
        let arena = &mut self.arena;
        match *action {
            Action::Kill(node) => _ = arena.kill(NodeId(node), both),
            Action::PowerLoss(node) => _ = arena.power_loss(NodeId(node), both),
            Action::Start(node) => self.start_node(node, observer),
            Action::Pause(node) => _ = arena.pause(NodeId(node), both),
            Action::Resume(node) => _ = arena.resume(NodeId(node), both),

            Action::Cut { from, to } => _ = arena.set_cut(NodeId(from), NodeId(to), true, both),
            Action::Mend { from, to } => _ = arena.set_cut(NodeId(from), NodeId(to), false, both),
            Action::LinkWeather { from, to, weather } => {
                arena.set_link_weather(NodeId(from), NodeId(to), settings::links(&weather), both);
            }
            Action::LinkFaults { from, to, ref faults } => {
                arena.set_link_faults(NodeId(from), NodeId(to), faults.clone(), both);
            }
            Action::Trap { from, to, ref trap } => {
                arena.add_trap(NodeId(from), NodeId(to), trap.clone())
            }
            Action::Reset { one, other } => {
                let took_effect = arena.reset(NodeId(one), NodeId(other), both);
                let leader = self.judge.sight().cluster.leader();
                let hits_leader = leader.is_some_and(|leader| [one, other].contains(&leader));
                let hits_writes = hits_leader && self.clients.totals().writes_in_flight > 0;
                let marks = &mut self.judge.sight_mut().marks;
                marks.hit_if(took_effect && hits_writes, Mark::ConnectionResetWhileClientsWrote);
            }

            Action::Disk { node, fsync, stalled } => {
                let weather = settings::disks(&self.plan, fsync, stalled);
                arena.set_disk_weather(NodeId(node), weather, both);
            }
            Action::Inflict { node, fault, what, outside_atlas } => {
                let (hooks, mut cx) = self.lend(observer);
                cx.inflict(hooks, NodeId(node), fault, what, outside_atlas);
            }
            Action::Relieve { node, fault } => {
                arena.relieve(NodeId(node), fault, both);
                self.tried.settle(Some((node, fault)), &self.judge.sight().disks);
            }
            Action::DecideCrash { node, executed } => {
                arena.decide_crash(NodeId(node), executed);
            }

            Action::ClockRate { node, rate_ppm } => {
                arena.set_clock_rate(NodeId(node), rate_ppm, both);
            }
            Action::ClockJump { node, by_ns } => _ = arena.shift_clock(NodeId(node), by_ns, both),

            _ => unreachable!("found {action:?}, expected an action on the arena"),
        }
    }
}

/// Totals of the faults.
impl<S: System, A: Arena<S::Process>> Run<S, A> {
    /// The number of faults that took effect so far, by kind. Admin requests count unless they were
    /// refused or reached nobody.
    pub(in crate::run) fn faults_that_took_effect(&self) -> BTreeMap<String, u64> {
        let mut counts = self.faults.took_effect().clone();
        for (fault, i) in self
            .plan
            .faults
            .iter()
            .zip(0..)
            .filter(|(fault, _)| fault.what.family() == Family::Operator)
        {
            *counts.entry(fault.what.kind()).or_default() +=
                u64::from(self.tried().get(&i) == Some(&true));
        }
        counts
            .into_iter()
            .filter(|(_, count)| *count > 0)
            .map(|(kind, count)| (kind.to_owned(), count))
            .collect()
    }
}
