//! Accepts connections, receives their handshakes, and passes them to the tasks of peers and
//! clients.
//!
//! Anybody may connect. So a connection without a valid handshake has little time, and the number
//! of such connections is limited.
//!
//! Not here: the content of a handshake ([`super::peers::handshake`]).

use std::io::{self, ErrorKind};
use std::sync::Arc;

use tokio::io::AsyncWriteExt as _;
use tokio::sync::{Notify, Semaphore};

use super::connecting::cluster_pin;
use super::env::tasks::{Tasks, lock, within};
use super::env::{Env, Listener as _};
use super::limits::places::{Place, Places};
use super::network::failures::Failures;
use super::network::{Denial, Flaw, Role};
use super::peers::handshake;
use super::peers::handshake::{Identified, To};
use super::peers::roster::Roster;
use super::requests::connection;
use super::shared_node::SharedNode;
use super::shared_node::report::Span;
use super::stats::add;
use super::wire::{Hello, Introduction};
use crate::applier::StateMachine;
use crate::status::ProblemKind;
use crate::types::{LocalTime, NodeId};

/// The problem of a reached limit ends after so long without a refusal. Refused clients dial again
/// sooner.
const RELIEF_NS: u64 = 10_000_000_000;

/// The longest time that a client above the limit may stay to ask for the status.
const QUESTION_NS: u64 = 3_000_000_000;

/// The use of a connection after its handshake.
enum Admission {
    Peer(NodeId),
    Requests(Place),
    Question(Place),
}

/// The state that is needed to accept connections.
pub(in crate::server) struct Acceptor<S: StateMachine, E: Env> {
    pub(in crate::server) shared: Arc<SharedNode<S, E>>,
    pub(in crate::server) roster: Arc<Roster<S, E>>,
    /// Tasks for handshakes and for the requests of clients.
    pub(in crate::server) entrance: Arc<Tasks<E>>,
    /// Tasks that answer clients. They outlive the tasks that read the requests.
    pub(in crate::server) answers: Arc<Tasks<E>>,
    pub(in crate::server) unidentified: Arc<Semaphore>,
    pub(in crate::server) places: Places,
    /// Notified when a client takes the last place, or finds none.
    pub(in crate::server) limit_reached: Notify,
    /// Notified when all places for unidentified connections are taken.
    pub(in crate::server) crowded: Notify,
    pub(in crate::server) failures: Failures,
}

/// Accepts connections, for ever.
pub(in crate::server) async fn listen<S, E>(acceptor: Arc<Acceptor<S, E>>, listener: E::Listener)
where
    S: StateMachine + Send + 'static,
    E: Env,
{
    tokio::join!(biased; accept(Arc::clone(&acceptor), listener), acceptor.watch_limit());
}

async fn accept<S, E>(acceptor: Arc<Acceptor<S, E>>, mut listener: E::Listener)
where
    S: StateMachine + Send + 'static,
    E: Env,
{
    let (shared, entrance) = (Arc::clone(&acceptor.shared), Arc::clone(&acceptor.entrance));
    loop {
        if acceptor.unidentified.available_permits() == 0 {
            acceptor.crowded.notify_one();
        }

        // The semaphore is never closed. While all places are taken, new connections wait in the
        // system's backlog.
        let Ok(place) = Arc::clone(&acceptor.unidentified).acquire_owned().await else {
            return;
        };
        let Ok(stream) = listener.accept().await else {
            // Most likely the process has no free descriptors. Trying again at once would only
            // spin.
            shared.env.sleep_until(shared.env.now().plus_ns(shared.limits.redial_min_ns)).await;
            continue;
        };

        let acceptor = Arc::clone(&acceptor);
        entrance.spawn(async move {
            let identified = acceptor.receive(stream).await;
            drop(place);
            if let Some((identified, admission)) = identified {
                acceptor.pass_on(identified, admission).await;
            }
        });
    }
}

impl<S: StateMachine + Send + 'static, E: Env> Acceptor<S, E> {
    /// Receives a handshake and answers it, within the time limit. Logs the cause of a failure.
    async fn receive(&self, stream: E::Stream) -> Option<(Identified<E>, Admission)> {
        let (shared, env) = (&self.shared, &self.shared.env);
        let (began, remote) = (env.now(), env.remote(&stream));
        let stalled = |cause: &str| {
            add(&shared.counters.idle_closed, 1);
            Err(io::Error::new(
                ErrorKind::TimedOut,
                format!("it stalled for {}{cause}", Span(env.now().0.saturating_sub(began.0))),
            ))
        };

        let crowded_at = env
            .crowded_handshake_ns()
            .map(|span_ns| began.plus_ns(shared.profile.scale.ns(span_ns)));
        let received = tokio::select! {
            biased;
            received = self.do_handshake(stream) => received,
            () = env.sleep_until(began.plus_ns(shared.limits.handshake_ns)) => stalled(""),
            () = self.crowded_out(crowded_at) => stalled(", and others wait for its place"),
        };
        received
            .inspect_err(|error| self.failures.note(shared.me, env.now(), remote.as_deref(), error))
            .ok()
            .flatten()
    }

    /// Waits until a handshake must give up its place, which is never before `earliest`. The oldest
    /// one does so first.
    async fn crowded_out(&self, earliest: Option<LocalTime>) {
        let Some(earliest) = earliest else { return std::future::pending().await };
        self.shared.env.sleep_until(earliest).await;
        loop {
            self.crowded.notified().await;
            if self.unidentified.available_permits() == 0 {
                return;
            }
        }
    }

    /// Returns `None` if the connection is over for Raft, and there is nothing to log.
    async fn do_handshake(
        &self,
        stream: E::Stream,
    ) -> io::Result<Option<(Identified<E>, Admission)>> {
        let (shared, ours) = (&self.shared, &self.roster.hello);
        let refuse = || add(&shared.counters.strangers_refused, 1);
        let Some(stream) = shared.env.admit(stream).await.inspect_err(|_| refuse())? else {
            return Ok(None);
        };

        let mut identified = handshake::accepted(stream, shared).await?;
        let Hello { cluster, from, to, .. } = identified.hello;
        let is_meant = cluster == ours.cluster && to == shared.me;
        let told = identified.receiver.abilities().told.clone();
        let Some(peer) = from else {
            let is_meant = is_meant || told.takes_any;
            add(&shared.counters.strangers_refused, u64::from(!is_meant && told.start.is_none()));
            let admission =
                if is_meant { self.find_place(&identified.stream, &told) } else { None };
            let is_refused = is_meant && admission.is_none();
            add(&shared.counters.strangers_refused, is_refused.into());

            // A question with this member's address is its own, possibly of an earlier start.
            let is_copy = (cluster, told.member) == (ours.cluster, Some(shared.me.0))
                && told.address != shared.profile.address;
            if is_copy && shared.env.role(&identified.stream) == Role::Member {
                *lock(&shared.profile.copy) = told.address.map(|address| (address, told.origin));
            }
            // A client that meant another member is told which member this is, so that its settings
            // can be corrected.
            handshake::send(&mut identified.stream, To::Client { is_refused }, ours, shared)
                .await?;
            return Ok(admission.map(|admission| (identified, admission)));
        };

        if shared.env.role(&identified.stream) != Role::Member {
            refuse();
            identified.stream.write_all(&Denial::WRONG_ROLE).await?;
            identified.stream.flush().await?;
            return Err(Denial::Theirs(Flaw::WrongRole).into());
        }
        if !is_meant {
            refuse();
            let cause = format!(
                "it asks for node {to} of cluster {}, expected node {} of cluster {}",
                cluster.0, shared.me, ours.cluster.0
            );
            return Err(io::Error::new(ErrorKind::InvalidInput, cause));
        }

        if cluster_pin::differ(shared.profile.origin, told.origin) {
            refuse();
            let cause = format!(
                "node {} has joined a copy of this cluster, expected a member of this one",
                peer.node
            );
            return Err(io::Error::new(ErrorKind::InvalidInput, cause));
        }

        if !self.roster.admit(peer.node, identified.receiver.abilities().are_members) {
            refuse();
            return Err(io::Error::new(
                ErrorKind::NotFound,
                format!("node {} is no member yet", peer.node),
            ));
        }
        handshake::send(&mut identified.stream, To::Member(peer.node), ours, shared).await?;
        Ok(Some((identified, Admission::Peer(peer.node))))
    }

    /// Finds a place for a connection that sends requests.
    fn find_place(&self, stream: &E::Stream, told: &Introduction) -> Option<Admission> {
        let Self { shared, places, .. } = self;
        if told.is_privileged && shared.env.role(stream) != Role::Client {
            let members = shared.look(|node| node.members().members().len());
            if let Some(place) = places.reserved(members.saturating_sub(1)) {
                return Some(Admission::Requests(place));
            }
        }

        let place = places.for_client().filter(|_| shared.env.has_room_for_client(stream));
        if place.is_none() || places.is_full() {
            self.note_limit();
        }
        match place {
            None if told.takes_any => places.for_question().map(Admission::Question),
            place => place.map(Admission::Requests),
        }
    }

    #[cold]
    fn note_limit(&self) {
        let cause = if self.places.is_full() {
            format!(
                "it has reached `sessions_max`, which is {}; raise that with \
                 `Builder::tune_limits`",
                self.shared.limits.sessions_max
            )
        } else {
            "its process may open no more files for them; raise `ulimit -n`".to_owned()
        };
        let text = format!(
            "node {} refuses further clients: {cause}, or let tasks share their clients",
            self.shared.me
        );
        self.shared.note_problem(ProblemKind::Connections, Some(text));
        self.limit_reached.notify_one();
    }

    /// Ends the problem of a reached limit whenever a place is free, and no client was refused for
    /// a while.
    async fn watch_limit(&self) {
        loop {
            self.limit_reached.notified().await;
            while within(&self.shared.env, RELIEF_NS, self.limit_reached.notified()).await
                || self.places.is_full()
            {}
            self.shared.note_problem(ProblemKind::Connections, None);
        }
    }

    async fn pass_on(&self, identified: Identified<E>, admission: Admission) {
        let shared = &self.shared;
        let (place, limit_ns) = match admission {
            Admission::Peer(node) => {
                if let Some(slot) = self.roster.slot(node) {
                    slot.offer(identified);
                }
                return;
            }
            Admission::Requests(place) => (place, None),
            Admission::Question(place) => (place, Some(shared.profile.scale.ns(QUESTION_NS))),
        };

        add(&shared.counters.sessions, 1);
        let served = std::pin::pin!(connection::serve(
            Arc::clone(shared),
            Arc::clone(&self.answers),
            place,
            identified
        ));
        match limit_ns {
            Some(limit_ns) => _ = within(&shared.env, limit_ns, served).await,
            None => served.await,
        }
    }
}
