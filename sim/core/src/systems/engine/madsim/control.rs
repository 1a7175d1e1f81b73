//! Faults of machines, links and clocks between two steps.
//!
//! The faults are the same as in the world. They use madsim's own functions if it has some.
//! Not here: the times and targets of faults, which the run decides.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use madsim::net::NetSim;
use squall_checkers::violation::{Property, Violation};
use squall_raft::applier::StateMachine;
use squall_raft::node::Node;
use squall_raft::node::request::Request;
use squall_raft::process::Boot;
use squall_raft::server::{Server, ServerConfig};
use squall_raft::types::{BootNumber, NodeId};

use super::cluster_gateway::ClusterGateway;
use super::disk_ops::DiskOps;
use super::env::{self, Queue, SimEnv};
use super::journal::Entry;
use super::limits::{DRAIN_NS, limits};
use super::shared::lock;
use super::tap::Scribe;
use super::{BURIAL, Field, Madsim, audit, wire};
use crate::clock::{Clock, RATE_PPM_MAX, RATE_PPM_MIN};
use crate::disk::{Crash, DiskFault, DiskWeather, FaultOutcome};
use crate::entropy::v1::{between, mix};
use crate::network::{Fate, LinkFaults, LinkWeather};
use crate::world::{CLOCK_ORIGIN_NS, ClientId, Observer, RequestHandle, Status, WorldEvent};

/// Processes.
impl<M: StateMachine + Send + 'static> Madsim<M> {
    pub(super) fn start_host(
        &mut self,
        node: NodeId,
        observer: &mut dyn Observer<Node<M>>,
    ) -> bool {
        self.read_journal(observer);
        let Some(at) = self.position(node).filter(|at| self.hosts[*at].status == Status::Down)
        else {
            return false;
        };

        let boot = self.next_boot(at);
        self.trace.emit_slowly(self.shared.now_ns(), observer, WorldEvent::Booted { node, boot });
        let peers: BTreeMap<NodeId, String> =
            self.hosts.iter().enumerate().map(|(at, host)| (host.id, env::address(at))).collect();
        let is_older = self.driver.is_some_and(|driver| driver.is_older(at, boot.number.0.into()));
        let host = &mut self.hosts[at];
        (host.status, host.is_older, host.started_ns) =
            (Status::Up, is_older, self.shared.now_ns());
        host.server = Arc::default();

        let config = ServerConfig {
            limits: limits(&host.config.raft, self.driver, is_older),
            node: host.config.clone(),
            boot: boot.number,
            listen: env::address(at),
            peers,
        };

        let apply_time = (host.config.raft.cluster, host.config.raft.apply_time_ns);
        let queue = if self.driver.is_some_and(|driver| driver.is_tight) {
            Queue::OfLog(Arc::default())
        } else {
            Queue::Only
        };
        let env = SimEnv {
            shared: Arc::clone(&self.shared),
            machine: at,
            boot: boot.number,
            apply_time,
            queue,
        };

        let (slot, persisted, shared) =
            (Arc::clone(&host.server), Arc::clone(&host.persisted), Arc::clone(&self.shared));
        let handle = self.runtime.handle();
        handle.restart(host.madsim);
        if let Some(machine) = handle.get_node(host.madsim) {
            machine.spawn(async move {
                let scribe = Scribe::new(Arc::clone(&shared), node, at, persisted);
                match Server::start(env, config, scribe).await {
                    Ok(server) => *lock(&slot) = Some(server),
                    Err(_) => {
                        shared.write(Entry::Halted { node, reason: "the server did not start" })
                    }
                }
            });
        }
        true
    }

    fn next_boot(&mut self, at: usize) -> Boot {
        let host = &mut self.hosts[at];
        host.boot = BootNumber(host.boot.0 + 1);
        let key = self.boot_key;
        let draw = |field: Field| mix(key, host.id.0, u64::from(host.boot.0), 0, field as u64);
        let origin_ns = between(draw(Field::ClockOrigin), CLOCK_ORIGIN_NS.0, CLOCK_ORIGIN_NS.1);
        let origin_ns = origin_ns.saturating_add(host.clock_offset_ns);
        let now_ns = self.shared.now_ns();
        let clock = Clock::new(now_ns, origin_ns, self.shared.clock(at).rate_ppm());
        self.shared.set_clock(at, clock);

        let mut machine = self.shared.machine(at);
        machine.device.begin_boot(host.boot.0);
        machine.pending_ops = DiskOps::default();
        machine.disk_ops = 0;
        machine.disk_busy_ns = 0;
        machine.entropy_key = draw(Field::BootEntropy);
        machine.entropy_draws = 0;
        machine.garbled = 0;
        machine.applies = false;
        machine.has_flaky_sockets = self.driver.is_some_and(|driver| driver.is_tight);
        Boot { now: clock.local(now_ns), entropy: machine.entropy_key, number: host.boot }
    }

    /// Tells every other server to shut down before it is killed, as service managers do. Its
    /// clients get their answers first.
    fn stop(&mut self, at: usize) {
        let host = &self.hosts[at];
        let (node, draw) =
            (host.id, mix(self.boot_key, host.id.0, u64::from(host.boot.0), 0, Field::Stop as u64));
        if host.status != Status::Up || draw.is_multiple_of(2) {
            return;
        }

        self.audit_counters(at);
        let server = lock(&self.hosts[at].server).take();
        let Some(server) = server else { return };
        let gateway = &self.gateways[at];
        let is_heard = self.runtime.block_on(gateway.is_heard());
        let (lost_before, not_ready_before) = (gateway.lost(), gateway.not_ready());
        let began = self.shared.local_now(at);
        let shutdown = self.runtime.block_on(server.shutdown());
        let had_time = self.shared.local_now(at) < began.plus_ns(DRAIN_NS);
        let busy = self.shared.machine(at).busy();
        if let Some(violation) = audit::shutdown(node, shutdown, had_time, busy) {
            self.violation.get_or_insert(violation);
        }

        // The last answers are still on their way.
        let latency = Duration::from_nanos(self.base.latency_max_ns) + BURIAL;
        self.runtime.block_on(async move { madsim::time::sleep(latency).await });
        let (lost, not_ready) =
            (gateway.lost() - lost_before, gateway.not_ready() - not_ready_before);
        if is_heard && not_ready > 0 {
            let found = format!(
                "found {not_ready} commands that a shutdown of node {node} refused, though the \
                 node had taken them"
            );
            self.violation.get_or_insert_with(|| Violation::new(Property::ExactlyOnce, found));
        }

        if is_heard && shutdown.drained && lost > 0 {
            let found = format!(
                "found {lost} requests without an answer after a shutdown of node {node}, which \
                 said that all had one"
            );
            self.violation.get_or_insert_with(|| Violation::new(Property::Liveness, found));
        }
    }

    /// Ends a boot. A drawn part of its disk operations in flight is still executed.
    fn end_boot(&mut self, at: usize) -> Crash {
        self.audit_counters(at);
        let host = &mut self.hosts[at];
        host.status = Status::Down;
        drop(lock(&host.server).take());
        self.runtime.handle().kill(host.madsim);
        self.shared.machine(at).device.crash()
    }

    /// Adds up the counters of a server, and checks its guarantees.
    pub(super) fn audit_counters(&mut self, at: usize) {
        let host = &self.hosts[at];
        let (node, stats) =
            (host.id, lock(&host.server).as_ref().map(Server::stats).unwrap_or_default());
        let garbled = self.shared.machine(at).garbled;
        self.traffic += audit::traffic(&stats);
        if let Some(violation) = audit::violation(node, &stats, garbled) {
            self.violation.get_or_insert(violation);
        }
    }

    fn running(&self, node: NodeId) -> Option<usize> {
        self.position(node).filter(|at| self.hosts[*at].status != Status::Down)
    }

    pub(super) fn kill_host(&mut self, node: NodeId, observer: &mut dyn Observer<Node<M>>) -> bool {
        self.read_journal(observer);
        let Some(at) = self.running(node) else { return false };
        self.stop(at);
        self.read_journal(observer);
        if self.hosts[at].status == Status::Down {
            return true; // It halted meanwhile.
        }
        let crash = self.end_boot(at);
        let machine = self.shared.machine(at);
        let event = WorldEvent::Killed { node, crash, disk: machine.device.disk() };
        self.trace.emit_slowly(self.shared.now_ns(), observer, event);
        true
    }

    pub(super) fn power_loss_of_host(
        &mut self,
        node: NodeId,
        observer: &mut dyn Observer<Node<M>>,
    ) -> bool {
        self.read_journal(observer);
        let Some(at) = self.position(node) else { return false };
        if self.hosts[at].status == Status::Down
            && self.shared.machine(at).device.disk().unsynced() == 0
        {
            return false;
        }
        let crash = self.end_boot(at);
        let mut machine = self.shared.machine(at);
        let loss = machine.device.lose_power();
        self.counters.lost_bytes += loss.lost_bytes;
        let event = WorldEvent::PowerLost { node, crash, loss: &loss, disk: machine.device.disk() };
        self.trace.emit_slowly(self.shared.now_ns(), observer, event);
        true
    }

    /// Ends the boot of a node that halted itself.
    pub(super) fn halted(
        &mut self,
        at_ns: u64,
        node: NodeId,
        reason: &'static str,
        observer: &mut dyn Observer<Node<M>>,
    ) {
        let Some(at) = self.running(node) else { return };
        let crash = self.end_boot(at);
        let machine = self.shared.machine(at);
        let event = WorldEvent::Halted { node, reason, crash, disk: machine.device.disk() };
        self.trace.emit_slowly(at_ns, observer, event);
    }

    pub(super) fn pause_host(
        &mut self,
        node: NodeId,
        observer: &mut dyn Observer<Node<M>>,
    ) -> bool {
        self.read_journal(observer);
        let Some(at) = self.running(node).filter(|at| self.hosts[*at].status == Status::Up) else {
            return false;
        };
        self.hosts[at].status = Status::Paused;
        self.runtime.handle().pause(self.hosts[at].madsim);
        self.trace.emit_slowly(self.shared.now_ns(), observer, WorldEvent::Paused { node });
        true
    }

    pub(super) fn resume_host(
        &mut self,
        node: NodeId,
        observer: &mut dyn Observer<Node<M>>,
    ) -> bool {
        self.read_journal(observer);
        let Some(at) = self.running(node).filter(|at| self.hosts[*at].status == Status::Paused)
        else {
            return false;
        };
        self.hosts[at].status = Status::Up;
        self.runtime.handle().resume(self.hosts[at].madsim);
        self.trace.emit_slowly(
            self.shared.now_ns(),
            observer,
            WorldEvent::Resumed { node, waiting: 0 },
        );
        true
    }

    pub(super) fn ask(
        &mut self,
        client: ClientId,
        handle: RequestHandle,
        to: NodeId,
        request: Request,
        observer: &mut dyn Observer<Node<M>>,
    ) -> bool {
        self.read_journal(observer);
        let Some(at) = self.position(to) else { return false };
        self.counters.requests += 1;
        self.shared.judge(wire::request(&request));
        let now_ns = self.shared.now_ns();
        let event = WorldEvent::Requested {
            client,
            handle,
            to,
            request: &request,
            fate: Fate::default(),
            due_ns: now_ns,
        };
        self.trace.emit_slowly(now_ns, observer, event);
        self.gateways[at].ask(client, handle, request);
        true
    }

    pub(super) fn ask_cluster(
        &mut self,
        (client, handle): (ClientId, RequestHandle),
        request: Request,
        timeout_ns: u64,
        observer: &mut dyn Observer<Node<M>>,
    ) -> bool {
        self.read_journal(observer);
        let cluster = self.cluster.get_or_insert_with(|| {
            let clients =
                self.runtime.handle().get_node(self.clients).expect("the clients' machine");
            let env = SimEnv::of_clients(&self.shared, self.hosts.len());
            ClusterGateway::open(
                &self.runtime,
                &clients,
                &env,
                self.hosts.iter().map(|host| &host.config.raft),
            )
        });

        self.counters.requests += 1;
        let (now_ns, to) = (self.shared.now_ns(), cluster.believed_leader());
        let event = WorldEvent::Requested {
            client,
            handle,
            to,
            request: &request,
            fate: Fate::default(),
            due_ns: now_ns,
        };

        self.trace.emit_slowly(now_ns, observer, event);
        cluster.ask(client, handle, request, timeout_ns);
        true
    }
}

/// Links, disks, clocks.
impl<M: StateMachine + Send + 'static> Madsim<M> {
    pub(super) fn network(&self) -> Arc<NetSim> {
        self.runtime.block_on(async { NetSim::current() })
    }

    pub(super) fn cut_link(
        &mut self,
        from: NodeId,
        to: NodeId,
        cut: bool,
        observer: &mut dyn Observer<Node<M>>,
    ) -> bool {
        self.read_journal(observer);
        let (Some(source), Some(target)) = (self.position(from), self.position(to)) else {
            return false;
        };

        let cuts = self.cuts.entry((source, target)).or_default();
        let Some(now) = (if cut { cuts.checked_add(1) } else { cuts.checked_sub(1) }) else {
            return false;
        };

        *cuts = now;
        let (source, target) = (self.hosts[source].madsim, self.hosts[target].madsim);
        if now == 0 {
            self.network().unclog_link(source, target);
        } else {
            self.network().clog_link(source, target);
        }
        self.trace.emit_slowly(
            self.shared.now_ns(),
            observer,
            WorldEvent::CutChanged { from, to, cuts: now },
        );
        true
    }

    pub(super) fn reset_connections(
        &mut self,
        one: NodeId,
        other: NodeId,
        observer: &mut dyn Observer<Node<M>>,
    ) -> bool {
        self.read_journal(observer);
        let (Some(first), Some(second)) = (self.position(one), self.position(other)) else {
            return false;
        };
        let ends = self.shared.reset(first, second);
        self.trace.emit_slowly(
            self.shared.now_ns(),
            observer,
            WorldEvent::ConnectionReset { one, other, in_flight: ends },
        );
        ends > 0
    }

    pub(super) fn change_link(
        &mut self,
        from: NodeId,
        to: NodeId,
        weather: LinkWeather,
        observer: &mut dyn Observer<Node<M>>,
    ) -> bool {
        self.read_journal(observer);
        let (Some(source), Some(target)) = (self.position(from), self.position(to)) else {
            return false;
        };

        self.note_inexpressible(&weather);
        self.weather.insert((source, target), weather);
        let beyond = |ns: u64| ns.saturating_sub(self.base.latency_min_ns);
        let same = (weather.latency_min_ns, weather.latency_max_ns)
            == (self.base.latency_min_ns, self.base.latency_max_ns);
        let extra = if same {
            (0, 0)
        } else {
            (beyond(weather.latency_min_ns), beyond(weather.latency_max_ns))
        };
        self.shared.set_extra(source, target, extra);
        self.trace.emit_slowly(
            self.shared.now_ns(),
            observer,
            WorldEvent::LinkWeatherSet { from, to, weather },
        );
        true
    }

    /// Sets how many bytes a link changes. Streams have no other faults of this type.
    pub(super) fn change_link_faults(
        &mut self,
        from: NodeId,
        to: NodeId,
        faults: &LinkFaults,
        observer: &mut dyn Observer<Node<M>>,
    ) -> bool {
        self.read_journal(observer);
        let (Some(source), Some(target)) = (self.position(from), self.position(to)) else {
            return false;
        };
        let changed = self.shared.set_garble(source, target, faults.garble_ppm);
        if changed {
            let weather = self.weather.get(&(source, target)).copied().unwrap_or(self.base);
            self.trace.emit_slowly(
                self.shared.now_ns(),
                observer,
                WorldEvent::LinkWeatherSet { from, to, weather },
            );
        }
        changed
    }

    pub(super) fn change_disk(
        &mut self,
        node: NodeId,
        weather: DiskWeather,
        observer: &mut dyn Observer<Node<M>>,
    ) -> bool {
        self.read_journal(observer);
        let Some(at) = self.position(node) else { return false };
        let waker = {
            let mut machine = self.shared.machine(at);
            machine.device.set_weather(weather);
            machine.disk_waker.take_if(|_| !weather.stalled)
        };
        if let Some(waker) = waker {
            waker.wake();
        }
        self.trace.emit_slowly(
            self.shared.now_ns(),
            observer,
            WorldEvent::DiskWeatherSet { node, weather },
        );
        true
    }

    pub(super) fn inflict_on_disk(
        &mut self,
        node: NodeId,
        id: u32,
        fault: DiskFault,
        allowed: bool,
        observer: &mut dyn Observer<Node<M>>,
    ) -> Option<FaultOutcome> {
        self.read_journal(observer);
        let at = self.position(node)?;
        let is_down = self.hosts[at].status == Status::Down;
        let mut machine = self.shared.machine(at);
        let dealt = if !allowed {
            FaultOutcome::Suppressed
        } else if matches!(fault, DiskFault::Wipe | DiskFault::Replace) && !is_down {
            FaultOutcome::Nothing
        } else {
            machine.device.inflict(id, fault)
        };
        let event = WorldEvent::DiskFaulted { node, id, fault, dealt, disk: machine.device.disk() };
        self.trace.emit_slowly(self.shared.now_ns(), observer, event);
        Some(dealt)
    }

    pub(super) fn relieve_disk(
        &mut self,
        node: NodeId,
        id: u32,
        observer: &mut dyn Observer<Node<M>>,
    ) -> bool {
        self.read_journal(observer);
        let Some(at) = self.position(node) else { return false };
        let ended = self.shared.machine(at).device.relieve(id);
        if ended {
            self.trace.emit_slowly(
                self.shared.now_ns(),
                observer,
                WorldEvent::DiskRelieved { node, id },
            );
        }
        ended
    }

    pub(super) fn change_clock_rate(
        &mut self,
        node: NodeId,
        rate_ppm: u32,
        observer: &mut dyn Observer<Node<M>>,
    ) -> bool {
        self.read_journal(observer);
        if !(RATE_PPM_MIN..=RATE_PPM_MAX).contains(&rate_ppm) {
            return false;
        }
        let Some(at) = self.position(node) else { return false };
        self.shared.change_clock(at, |clock, now_ns| clock.set_rate(now_ns, rate_ppm));
        self.trace.emit_slowly(
            self.shared.now_ns(),
            observer,
            WorldEvent::ClockRateSet { node, rate_ppm },
        );
        true
    }

    pub(super) fn jump_clock(
        &mut self,
        node: NodeId,
        by_ns: u64,
        observer: &mut dyn Observer<Node<M>>,
    ) -> bool {
        self.read_journal(observer);
        let Some(at) = self.running(node) else { return false };
        self.shared.change_clock(at, |clock, now_ns| clock.shift(now_ns, by_ns));
        self.trace.emit_slowly(
            self.shared.now_ns(),
            observer,
            WorldEvent::ClockShifted { node, by_ns },
        );
        true
    }

    pub(super) fn change_clock_offset(
        &mut self,
        node: NodeId,
        offset_ns: u64,
        observer: &mut dyn Observer<Node<M>>,
    ) -> bool {
        self.read_journal(observer);
        let Some(at) = self.position(node) else { return false };
        self.hosts[at].clock_offset_ns = offset_ns;
        self.trace.emit_slowly(
            self.shared.now_ns(),
            observer,
            WorldEvent::ClockOffsetSet { node, offset_ns },
        );
        true
    }
}
