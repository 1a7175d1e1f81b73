//! Lets the faults of a scenario hit handles. A scenario's node n is machine n, whatever id its member has drawn.
//!
//! The faults begin while the nodes found their cluster and join it. Settings and clients are those of [`super`].

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use madsim::net::NetSim;
use madsim::runtime::Handle;
use madsim::time::{TimeHandle, sleep};
use squall_raft::node::Node;
use squall_raft::observation::{Observation, RoleKind};
use squall_raft::process::Effect;
use squall_raft::server::tap::Tap;
use squall_raft::types::LocalTime;
use squall_raft::{Raft, StateMachine};

use super::env::Machine;
use super::{Host, Texts, Told, lock, settle};
use squall_core::systems::squall::settings::address;
use squall_sim::entropy::Entropy;
use squall_sim::plan::Plan;
use squall_sim::run::cluster::Cluster;
use squall_sim::run::faults::Faults;
use squall_sim::run::faults::actions::{Action, Order, Outputs};
use squall_sim::scenario::Event;

/// The period at which triggers and orders are looked at.
const POLL: Duration = Duration::from_millis(2);

/// Hands the observations of a machine's member to the triggers, and checks the changes that it makes as a leader.
pub(super) struct Watcher(pub usize, pub Arc<Mutex<Told>>);

impl<S: StateMachine> Tap<S> for Watcher {
    fn effect(&mut self, _: LocalTime, effect: &Effect<Node<S>>) {
        if let Effect::Observe(observation) = effect {
            lock(&self.1).observed.push((self.0, *observation));
        }
    }

    fn settled(&mut self, _: LocalTime, node: &Node<S>) {
        let Some(core) = node.core().filter(|core| core.role().kind() == RoleKind::Leader) else { return };
        let (before, now) = (core.members_at(core.commit_index()).voters().len(), core.membership().voters().len());
        if now < before {
            lock(&self.1).errors.push(format!("machine {}: found a change to {now} voters, expected at least {before}", self.0));
        }
    }
}

/// Carries out the orders for one machine through its handle. They may be refused.
pub(super) async fn take_orders(at: usize, raft: Raft<Texts, Machine>, told: Arc<Mutex<Told>>) {
    loop {
        sleep(POLL).await;
        let order = lock(&told).orders.remove(&at);
        let is_done = match order {
            Some(Order::Campaign) => raft.campaign().await.is_ok(),
            Some(Order::Snapshot) => raft.snapshot().await.is_ok(),
            Some(Order::HandOver(to)) => raft.hand_over_to(address(position(to)).as_str()).await.is_ok(),
            _ => false,
        };
        if is_done {
            lock(&told).count("order");
        }
    }
}

fn position(node: u64) -> usize {
    usize::try_from(node - 1).expect("a few")
}

/// Notes an observation, and returns the event for triggers that it is.
fn observe(cluster: &mut Cluster, node: u64, observation: Observation) -> Option<Event> {
    Some(match observation {
        Observation::Recovered { term, .. } => {
            cluster.set_up(node, true);
            cluster.came_up(node, term.0);
            Event::Recovered
        }
        Observation::RoleChanged { term, role } => {
            cluster.set_term(node, term.0);
            cluster.set_role(node, role);
            match role {
                RoleKind::Follower => Event::BecomeFollower,
                RoleKind::PreCandidate => Event::BecomePreCandidate,
                RoleKind::Candidate => Event::BecomeCandidate,
                RoleKind::Leader => Event::BecomeLeader,
            }
        }
        Observation::TermAdopted { .. } => Event::TermAdopted,
        Observation::Voted { .. } => Event::Vote,
        Observation::Appended { .. } => Event::Append,
        Observation::Truncated { .. } => Event::Truncate,
        Observation::Committed { .. } => Event::Commit,
        Observation::Applied { .. } => Event::Apply,
        Observation::MembersChanged { .. } => Event::MembersChanged,
        Observation::TookOver { .. } => Event::TookOver,
        Observation::SnapshotTaken { .. } => Event::SnapshotTaken,
        Observation::Purged { .. } => Event::Purge,
        Observation::LogReplaced { .. } => Event::LogReplaced,
        _ => return None,
    })
}

/// Carries out an action, and returns its name. `None` for one that these machines cannot do.
async fn act(hosts: &[Arc<Host>], cluster: &mut Cluster, action: Action) -> Option<&'static str> {
    let (runtime, network, told) = (Handle::current(), NetSim::current(), &hosts[0].told);
    let host = |node: u64| &hosts[position(node)];
    match action {
        Action::Kill(node) | Action::PowerLoss(node) => {
            cluster.set_up(node, false);
            host(node).hold_down();
            matches!(action, Action::PowerLoss(_)).then(|| lock(&host(node).machine.hardware).device.lose_power());
            return Some("crash");
        }
        Action::Start(node) => {
            cluster.set_up(node, true);
            lock(&host(node).machine.hardware).is_held_down = false;
        }
        Action::Pause(node) => {
            runtime.pause(host(node).node.id());
            return Some("pause");
        }
        Action::Resume(node) => runtime.resume(host(node).node.id()),
        Action::Cut { from, to } => {
            network.clog_link(host(from).node.id(), host(to).node.id());
            return Some("cut");
        }
        Action::Mend { from, to } => network.unclog_link(host(from).node.id(), host(to).node.id()),
        Action::Disk { node, fsync, stalled } => {
            let hardware = &mut *lock(&host(node).machine.hardware);
            (hardware.latency_ns, hardware.is_stalled) = ((fsync.low.0, fsync.high.0), stalled);
            return stalled.then_some("stall");
        }
        // A cluster survives only a loss that leaves it a quorum. So the last loss must be over.
        Action::Renew(node) if hosts.len() >= 3 && lock(told).is_whole(hosts.len()) => {
            host(node).lose_disk(None).await;
            return Some("lost disk");
        }
        Action::Order { to, order, .. } => {
            let to = to.or_else(|| cluster.leader())?;
            lock(told).orders.insert(position(to), order);
        }
        _ => {}
    }
    None
}

/// Runs the faults of a plan, heals all of them, and demands one voter at each address.
pub(super) async fn run(plan: &Plan, hosts: &[Arc<Host>]) -> Result<(), String> {
    let (told, mut outputs, mut cluster) = (&hosts[0].told, Outputs::default(), Cluster::new(plan.nodes));
    let planned = Arc::new(plan.faults.clone());
    let mut faults = Faults::new(planned, Entropy::new(plan.seed), squall_sim::run::calm(plan), plan.safety.0, &mut outputs);
    cluster.ids().for_each(|node| cluster.set_up(node, true));
    // Alarms of one time keep their order.
    let (mut alarms, mut numbers) = (BTreeMap::new(), 0_u64..);
    let began = TimeHandle::current().elapsed();
    loop {
        let now_ns = u64::try_from((TimeHandle::current().elapsed() - began).as_nanos()).expect("a run is short");
        if now_ns >= plan.safety.0 {
            break;
        }
        let observed = std::mem::take(&mut lock(told).observed);
        for (node, observation) in observed.into_iter().map(|(at, observation)| (at as u64 + 1, observation)) {
            if let Some(event) = observe(&mut cluster, node, observation) {
                faults.on_event(now_ns, event, node, &cluster, &mut outputs);
            }
        }
        alarms.extend(outputs.alarms.drain(..).zip(&mut numbers).map(|(alarm, number)| ((alarm.at_ns, number), alarm.what)));
        while let Some(due) = alarms.first_entry().filter(|first| first.key().0 <= now_ns) {
            faults.on_alarm(now_ns, due.remove(), &cluster, &mut outputs);
            for action in std::mem::take(&mut outputs.actions) {
                if let Some(name) = act(hosts, &mut cluster, action).await {
                    lock(told).count(name);
                }
            }
        }
        sleep(POLL).await;
    }
    for node in cluster.ids() {
        let mends = cluster.ids().map(|to| Action::Mend { from: node, to });
        let disk = Action::Disk { node, fsync: plan.disk.fsync, stalled: false };
        for action in mends.chain([Action::Start(node), Action::Resume(node), disk]) {
            act(hosts, &mut cluster, action).await;
        }
    }
    settle(hosts).await
}
