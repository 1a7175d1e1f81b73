//! The safety phase: carries out the actions of faults in the arena.
//!
//! Not here: the times and targets of faults ([`crate::run::faults`]), and the healing ([`super::liveness`]).

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_raft::node::Node;
use squall_raft::node::request::Request;
use squall_raft::types::NodeId;

use crate::arena::Arena;
use crate::disk::{DiskFault, FaultOutcome};
use crate::run::clients::subject::Subject;
use crate::run::faults::actions::{Action, Outputs};
use crate::run::faults::rot;
use crate::run::settings;
use crate::run::{AlarmToken, Both, Run};
use crate::scenario::{Cut, Family, Mark, What};
use crate::world::{ClientId, Observer, RequestHandle};

/// Faults.
impl<S: Subject, A: Arena<Node<S::Machine>>> Run<S, A> {
    pub(in crate::run) fn fire_triggers(&mut self, observer: &mut dyn Observer<Node<S::Machine>>) {
        if self.judge.happened.is_empty() {
            return;
        }
        let mut outputs = Outputs::default();
        for (event, node) in std::mem::take(&mut self.judge.happened) {
            self.faults.on_event(self.arena.now(), event, node, &self.judge.cluster, &mut outputs);
        }
        self.obey(outputs, observer);
    }

    pub(in crate::run) fn obey(&mut self, outputs: Outputs, observer: &mut dyn Observer<Node<S::Machine>>) {
        for (i, nodes) in outputs.began {
            self.note_fault(i, &nodes);
        }
        for action in outputs.actions {
            self.act(&action, observer);
        }
        for alarm in outputs.alarms {
            self.wake(alarm.at_ns, AlarmToken::Fault(alarm.what), observer);
        }
    }

    fn note_fault(&mut self, i: u32, nodes: &[u64]) {
        let leader = self.judge.cluster.leader();
        let plan = Arc::clone(&self.plan);
        let Some(fault) = plan.faults.get(i as usize) else {
            return;
        };
        // A disk fault reports its own effect when it is injected.
        *self.tried.entry(i).or_default() |= fault.what.family() != Family::Storage;
        if fault.what.family() != Family::Clock {
            self.judge.marks.fault_began();
        }
        let hits_leader = leader.is_some_and(|leader| nodes.contains(&leader));
        let marks = &mut self.judge.marks;
        let (What::Cut(cut) | What::Flap { cut, .. }) = &fault.what else { return };
        marks.hit_if(hits_leader && self.totals.writes_in_flight > 0, Mark::LeaderCutWhileClientsWrote);
        match cut {
            Cut::OneWay { .. } => marks.hit_if(hits_leader, Mark::OneWayCutOfLeader),
            Cut::Split { .. } | Cut::Groups(_) => {
                let side = nodes.len() as u64;
                let with_leader = if hits_leader { side } else { plan.nodes - side };
                marks.hit_if(leader.is_some() && with_leader * 2 < plan.nodes, Mark::MinorityPartition);
                marks.hit_if(leader.is_some() && with_leader * 2 > plan.nodes, Mark::MajorityPartition);
            }
            Cut::Isolate(_) => {}
        }
    }

    /// Injects a fault into a disk, if the atlas allows it.
    fn inflict(
        &mut self,
        node: u64,
        fault: u32,
        what: DiskFault,
        outside_atlas: bool,
        observer: &mut dyn Observer<Node<S::Machine>>,
    ) {
        let allowed = self.allows(node, &what, outside_atlas);
        let both = &mut Both::of(&mut self.judge, observer);
        let dealt = self.arena.inflict(NodeId(node), fault, what, allowed, both);
        let took_effect = matches!(dealt, Some(FaultOutcome::Done | FaultOutcome::Rotted { flipped: 1.., .. }));
        *self.tried.entry(fault).or_default() |= took_effect;
    }

    fn act(&mut self, action: &Action, observer: &mut dyn Observer<Node<S::Machine>>) {
        self.copy_databases();
        let both = &mut Both::of(&mut self.judge, observer);
        let arena = &mut self.arena;
        match *action {
            Action::Reset { one, other } => {
                let took_effect = arena.reset(NodeId(one), NodeId(other), both);
                let hits_leader = self.judge.cluster.leader().is_some_and(|leader| [one, other].contains(&leader));
                let wrote = self.totals.writes_in_flight > 0;
                self.judge.marks.hit_if(took_effect && hits_leader && wrote, Mark::ConnectionResetWhileClientsWrote);
            }
            Action::Kill(node) => {
                arena.kill(NodeId(node), both);
            }
            Action::Campaign(node) => {
                arena.request(ClientId(0), RequestHandle(0), NodeId(node), Request::Campaign, both);
            }
            Action::HandOver(node) => self.hand_over(node, observer),
            Action::Members { ref nodes, key } => self.change_members(nodes, key, observer),
            Action::Change { voter, learner, without } => self.place_members([voter, learner, without], observer),
            Action::Snapshot(node) => {
                arena.request(ClientId(0), RequestHandle(0), NodeId(node), Request::Snapshot, both);
            }
            Action::Renew(node) => self.lose(node),
            Action::PowerLoss(node) => {
                arena.power_loss(NodeId(node), both);
            }
            Action::Start(node) => self.start_node(node, observer),
            Action::Inflict { node, fault, what, outside_atlas } => self.inflict(node, fault, what, outside_atlas, observer),
            Action::Rot { node, fault, key, bits, place, outside_atlas } => {
                if let Some((segment, bytes)) = arena.with_disk(NodeId(node), |disk| rot::find(disk, place)).flatten() {
                    let what = DiskFault::RotIn { key, bits, segment, bytes: (bytes.start, bytes.end), outside_atlas };
                    self.inflict(node, fault, what, outside_atlas, observer);
                }
            }
            Action::Relieve { node, fault } => {
                arena.relieve(NodeId(node), fault, both);
            }
            Action::DecideCrash { node, executed } => {
                arena.decide_crash(NodeId(node), executed);
            }
            Action::Pause(node) => {
                arena.pause(NodeId(node), both);
            }
            Action::Resume(node) => {
                arena.resume(NodeId(node), both);
            }
            Action::Cut { from, to } => {
                arena.set_cut(NodeId(from), NodeId(to), true, both);
            }
            Action::Mend { from, to } => {
                arena.set_cut(NodeId(from), NodeId(to), false, both);
            }
            Action::LinkWeather { from, to, weather } => {
                arena.set_link_weather(NodeId(from), NodeId(to), settings::links(&weather), both);
            }
            Action::LinkFaults { from, to, ref faults } => {
                arena.set_link_faults(NodeId(from), NodeId(to), faults.clone(), both);
            }
            Action::Disk { node, fsync, stalled } => {
                arena.set_disk_weather(NodeId(node), settings::disks(&self.plan, fsync, stalled), both);
            }
            Action::ClockRate { node, rate_ppm } => {
                arena.set_clock_rate(NodeId(node), rate_ppm, both);
            }
            Action::ClockJump { node, by_ns } => {
                arena.shift_clock(NodeId(node), by_ns, both);
            }
        }
    }
}

/// Totals of the faults.
impl<S: Subject, A: Arena<Node<S::Machine>>> Run<S, A> {
    /// The number of faults that took effect so far, by kind.
    pub(crate) fn faults_that_took_effect(&self) -> BTreeMap<String, u64> {
        self.faults.took_effect().iter().map(|(kind, count)| ((*kind).to_owned(), *count)).collect()
    }
}
