//! A test after a healthy run: one server stays, and meets connections that break the protocol.
//! Then it pauses: briefly, which its client must not notice, and for long, which it must.
//!
//! Not here: the connections ([`super::visitors`]).

use std::io;
use std::sync::Arc;
use std::time::Duration;

use madsim::net::TcpStream;
use madsim::time::{TimeHandle, timeout};
use squall_checkers::violation::{Property, Violation};
use squall_raft::applier::StateMachine;
use squall_raft::node::request::Request;
use squall_raft::server::Server;
use squall_raft::server::client::{Client, Options, Unanswered};
use squall_raft::server::dialling::Trouble;
use squall_raft::server::limits::Limits;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::limits::limits;
use super::shared::lock;
use super::visitors::{self, Visitor};
use super::{Madsim, env, gateway};
use crate::clock::RATE_PPM_TRUE;
use crate::plan::Plan;
use crate::run::subject::KvSubject;
use crate::runner::single::{How, start_in};
use crate::scenario::Scenario;
use crate::world::{ClientId, RequestHandle};

/// The latency of all links meanwhile.
const LATENCY: Duration = Duration::from_millis(1);

/// The time that links and madsim's timers may add to a limit, or take from it.
const SLACK_NS: u64 = 20_000_000;

#[test]
fn servers_halt_in_order_and_defend_themselves() {
    let text = r#"Scenario(
        nodes: (3, 5),
        safety: "1s",
        engine: (tight_driver: true, cluster_clients: true, follower_reads: (false, true), lease_reads: (false, true)),
        clients: [Kv(count: 3)],
    )"#;
    let scenario = Scenario::parse("tight.ron", text).expect("a valid scenario");
    for seed in 0..squall_effort::pick(3, 12) {
        let plan = Arc::new(Plan::draw("tight", &scenario, seed));
        let mut run = start_in::<_, Madsim<_>>(&plan, &KvSubject, How::default(), &mut ())
            .expect("valid settings");
        while !run.is_over() {
            run.step(&mut ());
        }
        let mut arena = run.into_arena();
        arena.await_answers();
        assert_eq!(arena.audit_halt().or_else(|| arena.audit_defences()), None, "seed {seed}");
    }
}

impl<M: StateMachine + Send + 'static> Madsim<M> {
    /// Kills all servers but one, and judges that one's defences.
    pub(super) fn audit_defences(&self) -> Option<Box<Violation>> {
        // Node 2 has no tight limits.
        let order = if self.boot_key.is_multiple_of(2) { [2, 0] } else { [0, 2] };
        let at = order
            .into_iter()
            .find(|at| self.hosts.get(*at).is_some_and(|host| lock(&host.server).is_some()))?;
        let host = &self.hosts[at];
        let slot = lock(&host.server);
        let server = slot.as_ref()?;
        let mut peer = None;
        for other in self.hosts.iter().filter(|other| other.id != host.id) {
            drop(lock(&other.server).take());
            self.runtime.handle().kill(other.madsim);
            peer = Some(other.config.raft.me);
        }
        self.network().update_config(|config| config.send_latency = LATENCY..2 * LATENCY);
        self.shared.change_clock(at, |clock, now_ns| clock.set_rate(now_ns, RATE_PPM_TRUE));
        self.shared.machine(at).has_flaky_sockets = false;

        let limits = limits(&host.config.raft, self.driver, host.is_older);
        self.wait(limits.idle_ns + limits.keepalive_ns);
        let receive = |visitor: Visitor| {
            let who = visitor.who;
            self.receive(at, server, visitor, limits.keepalive_ns)
                .map_err(|what| format!("meets {who}, and {what}"))
        };
        let received =
            visitors::all(&host.config.raft, &limits, peer).into_iter().try_for_each(receive);
        let has_leader =
            server.look(|node| node.core().is_some_and(|core| core.leader().is_some()));
        let received = received.and_then(|()| {
            receive(visitors::unknown_member(&host.config.raft, &limits, has_leader))
        });
        let paused =
            || self.pause_briefly(at, limits.session_idle_ns).and_then(|()| self.fall_silent(at));
        let received = received.and_then(|()| self.miss_peers(at, server, &limits));
        let what = received
            .and_then(|()| self.be_mistaken(at))
            .and_then(|()| self.withdraw(at))
            .and_then(|()| paused())
            .err()?;
        Some(Violation::new(Property::Transport, format!("after the run, node {} {what}", host.id)))
    }

    fn receive(
        &self,
        at: usize,
        server: &Server<M, env::SimEnv>,
        visitor: Visitor,
        beat_ns: u64,
    ) -> Result<(), String> {
        let Visitor { is_greeted, stays_ns: (min_ns, max_ns), counter, .. } = visitor;
        let before = counter(&server.stats());
        self.shared.machine(at).has_deaf_peers = visitor.is_deaf;
        let visit = self.as_client(visit(env::address(at), visitor, Duration::from_nanos(beat_ns)));
        self.shared.machine(at).has_deaf_peers = false;

        let (was_greeted, stayed) = visit.map_err(|error| format!("cannot be reached: {error}"))?;
        if stayed > Duration::from_nanos(max_ns + SLACK_NS) {
            Err(format!("keeps the connection, expected its end within {max_ns} ns"))
        } else if stayed < Duration::from_nanos(min_ns.saturating_sub(SLACK_NS)) {
            Err(format!("hangs up after {} ns, expected at least {min_ns} ns", stayed.as_nanos()))
        } else if was_greeted != is_greeted {
            Err(if was_greeted { "answers it" } else { "does not answer its handshake" }.to_owned())
        } else if counter(&server.stats()) == before {
            Err("does not count the reason for which it hangs up".to_owned())
        } else if server
            .look(|node| node.core().is_some_and(|core| core.hard_state().term >= visitors::TERM))
        {
            Err("adopts its term".to_owned())
        } else {
            Ok(())
        }
    }

    /// Judges a server whose peers have been down for long. It still dials them as often as at
    /// first, or they would stay apart after a long partition.
    fn miss_peers(
        &self,
        at: usize,
        server: &Server<M, env::SimEnv>,
        limits: &Limits,
    ) -> Result<(), String> {
        let span_ns = limits.redial_max_ns + 2 * limits.handshake_ns + SLACK_NS;
        let before = server.stats().dial_failures;
        self.wait(span_ns);
        let members = server
            .look(|node| node.core().map(|core| core.membership().members()))
            .unwrap_or_default();
        let peers = members.iter().filter(|member| **member != self.hosts[at].id).count() as u64;
        match server.stats().dial_failures - before {
            dials if dials < peers => {
                Err(format!("dials its {peers} peers only {dials} times in {span_ns} ns"))
            }
            _ => Ok(()),
        }
    }

    /// Lets clients dial a server in place of another member. They must name the mistake, and dial
    /// again.
    fn be_mistaken(&self, at: usize) -> Result<(), String> {
        let right = gateway::options(at, &self.hosts[at].config.raft);
        for wrong in [
            Options { cluster: visitors::other(right.cluster), ..right.clone() },
            Options { node: visitors::UNKNOWN, ..right },
        ] {
            let env = env::SimEnv::of_clients(&self.shared, self.hosts.len());
            let dials = self.shared.dials().count(at);
            let trouble = self.as_client(async move {
                let client = Client::new(env, wrong);
                let trouble = client
                    .ask(Request::Members, SLACK_NS)
                    .await
                    .err()
                    .and_then(|_| client.trouble());
                madsim::time::sleep(Duration::from_nanos(gateway::REDIAL_MAX_NS)).await;
                trouble
            });
            if self.shared.dials().count(at) < dials + 2 {
                return Err(
                    "greets a client that means another member, which never dials again".to_owned()
                );
            }
            if !matches!(trouble, Some(Trouble::Stranger { .. })) {
                return Err(format!(
                    "greets a client that means another member, which reports {trouble:?}"
                ));
            }
        }
        Ok(())
    }

    /// Lets a request run out of time while its client connects. The client says that it was never
    /// sent, and must keep to that.
    fn withdraw(&self, at: usize) -> Result<(), String> {
        let (env, options) = (
            env::SimEnv::of_clients(&self.shared, self.hosts.len()),
            gateway::options(at, &self.hosts[at].config.raft),
        );
        let answer = self.as_client(async move {
            let client = Client::new(env, options);
            let answer = client.ask(visitors::WITHDRAWN, 1).await;
            madsim::time::sleep(Duration::from_nanos(SLACK_NS)).await;
            answer
        });
        if answer == Err(Unanswered::NeverSent) && self.shared.machine(at).took_withdrawn {
            return Err("gets a request that its client has reported as never sent".to_owned());
        }
        Ok(())
    }

    /// Runs a task on the clients' machine.
    pub(super) fn as_client<T: Send + 'static>(
        &self,
        task: impl Future<Output = T> + Send + 'static,
    ) -> T {
        let clients = self.runtime.handle().get_node(self.clients).expect("the clients' machine");
        self.runtime.block_on(clients.spawn(task)).expect("nobody aborts it")
    }

    /// Pauses a server for longer than a client may be silent. Its client speaks meanwhile, so it
    /// must keep the connection.
    fn pause_briefly(&self, at: usize, idle_ns: u64) -> Result<(), String> {
        let (host, gateway) = (&self.hosts[at], &self.gateways[at]);
        let before = (gateway.unanswered(), gateway.lost());
        self.runtime.handle().pause(host.madsim);
        gateway.ask(ClientId(0), RequestHandle(0), Request::Members);
        self.wait(idle_ns + SLACK_NS);
        self.runtime.handle().resume(host.madsim);
        self.wait(idle_ns / 2);
        if (gateway.unanswered(), gateway.lost()) == before {
            Ok(())
        } else {
            Err(format!(
                "is paused for {idle_ns} ns, and then does not answer the request that came \
                 meanwhile"
            ))
        }
    }

    /// Pauses a server with an open request. Its client must give the connection up, and each
    /// handshake that follows.
    fn fall_silent(&self, at: usize) -> Result<(), String> {
        let (host, gateway) = (&self.hosts[at], &self.gateways[at]);
        let options = gateway::options(at, &host.config.raft);
        let limit_ns =
            options.silence_ns + 3 * options.keepalive_ns + gateway::dial_ns_max(&host.config.raft);
        self.runtime.handle().pause(host.madsim);
        gateway.ask(ClientId(0), RequestHandle(0), Request::Members);
        self.wait(limit_ns);

        let (unanswered, dials) = (gateway.unanswered(), self.shared.dials().count(at));
        self.wait(gateway::dial_ns_max(&host.config.raft));
        self.runtime.handle().resume(host.madsim);
        if unanswered > 0 {
            Err(format!("is silent for {limit_ns} ns, and its client still waits"))
        } else if self.shared.dials().count(at) == dials {
            Err("answers no handshake, and its client does not dial again".to_owned())
        } else {
            Ok(())
        }
    }
}

/// Stays until the server hangs up, or should have. Returns whether the server said anything, and
/// the time of the stay.
async fn visit(address: String, visitor: Visitor, beat: Duration) -> io::Result<(bool, Duration)> {
    let mut crowd = Vec::new();
    for _ in 0..visitor.behind {
        let mut stream = TcpStream::connect(&address).await?;
        say(&mut stream, &visitor.says).await?;
        crowd.push(stream);
    }

    let mut stream = TcpStream::connect(&address).await?;
    say(&mut stream, &visitor.says).await?;
    let time = TimeHandle::current();
    let (began, mut is_greeted) = (time.elapsed(), false);
    while time.elapsed() - began <= Duration::from_nanos(visitor.stays_ns.1 + SLACK_NS) {
        match timeout(beat, stream.read(&mut [0; 1024])).await {
            Ok(Ok(0) | Err(_)) => break,
            Ok(Ok(_)) => is_greeted = true,
            Err(_) => {}
        }
        if visitor.pings && say(&mut stream, &visitors::ping_of_length(0)).await.is_err() {
            break;
        }
    }
    Ok((is_greeted, time.elapsed() - began))
}

async fn say(stream: &mut TcpStream, bytes: &[u8]) -> io::Result<()> {
    // Madsim would deliver an empty piece, which looks like the end of the stream.
    if !bytes.is_empty() {
        stream.write_all(bytes).await?;
        stream.flush().await?;
    }
    Ok(())
}
