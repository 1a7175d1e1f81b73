//! Makes a drawn call, and reports its beginning and its end.

use std::pin::{Pin, pin};
use std::sync::Arc;

use bytes::Bytes;
use squall_raft::applier::erased::AnyMachine;
use squall_raft::server::cluster::Reading;
use squall_raft::server::env::Env as _;
use squall_raft::{
    ClusterClient, Consistency, Done, Failure, LogIndex, NodeId, Snapshot, StateMachine as _,
    Status, Term,
};

use super::draw::Swarm;
use super::methods::{Method, Promise};
use super::reports::{Invocation, Return, Success};
use super::{Cluster, Report, Sampler, Scale, Timeouts};
use crate::host::Sim;
use crate::operator::ENTRANCE;
use crate::service::{Member, Service, Via};
use crate::store::{Checked, Command, Stores, Verb};

/// A handle or a client, with the facts that its calls need.
pub(super) struct Callee {
    pub env: Sim,
    pub service: Arc<dyn Service>,
    pub swarm: Swarm,
    pub scale: Scale,
    pub via: Via,
    /// The status of a member at the first contact.
    pub first: Status,
    /// See [`Invocation`].
    pub link: Option<u64>,
    pub is_standard: bool,
}

impl Callee {
    pub const fn member(&self) -> Option<&Member> {
        if let Via::Member(member) = &self.via { Some(member) } else { None }
    }

    pub const fn cluster(&self) -> Cluster {
        (self.first.cluster, self.first.origin)
    }

    /// Draws the arguments of a method, except a command. `index` is a recent one.
    pub fn invocation(&self, method: Method, index: u64, sampler: &mut Sampler) -> Invocation {
        let mut who = self.first.id;
        if method.names_member() {
            let members = self
                .member()
                .map_or_else(|| self.first.members.clone(), |member| member.status().members);
            who =
                sampler.pick(&Vec::from_iter(members.iter().map(|member| member.id).chain([who])));
        }

        let has_readings = method.row().promise == Promise::Fresh && !method.is_of_handle();
        let fenced = self.member().filter(|_| method == Method::AsLeaderOf);
        let term = fenced.map(|member| {
            Term(member.status().term.0.saturating_add_signed(sampler.pick(&[0, 0, 0, 0, -1, 1])))
        });
        Invocation {
            method,
            cluster: self.cluster(),
            client: 0,
            link: self.link,
            is_standard: self.is_standard,
            bytes: Bytes::new(),
            text: String::new(),
            index: index + sampler.pick(&[0, 0, 1, 3]),
            who,
            term,
            reading: if has_readings {
                sampler.pick(&[Reading::Round, Reading::Lease, Reading::AnyMember])
            } else {
                Reading::Round
            },
            timeout: Timeouts::draw(sampler.next(), self.scale),
        }
    }

    /// Begins a call that no client has planned, in a task of its own. A burst has more commands
    /// than a session has places.
    pub fn make_further(
        self: &Arc<Self>,
        index: u64,
        sampler: &mut Sampler,
        fits: &dyn Fn(Promise) -> bool,
    ) {
        let method = sampler
            .method(self.member().is_some(), &|promise| self.swarm.has(promise) && fits(promise));
        let is_burst =
            self.swarm.has_bursts && method.row().promise == Promise::Command && sampler.one_in(8);
        for _ in 0..if is_burst { 40 + sampler.below(110) } else { 1 } {
            let (mut call, this, unique) =
                (self.invocation(method, index, sampler), Arc::clone(self), self.env.entropy());
            let tick = || Command::new(unique | 255, Verb::Tick);
            if let Some(command) =
                if is_burst { Some(tick()) } else { self.swarm.command(method, sampler, unique) }
            {
                (call.text, call.bytes) = (command.to_string(), command.encode());
            }
            self.env.spawn(async move { drop(this.make(call).await) });
        }
    }

    pub fn make(&self, call: Invocation) -> Pin<Box<dyn Future<Output = Arc<Return>> + Send + '_>> {
        Box::pin(async move {
            let (call, began) = (Arc::new(call), self.env.now());
            Report::Invoked(Arc::clone(&call)).send(&self.env);
            let mut result = {
                let work = pin!(self.dispatch(&call));
                let work = pin!(call.timeout.run(&self.env, work));
                // These limits count for each member, or only while nothing advances.
                let has_limit =
                    !matches!(call.method, Method::Statuses | Method::StatusesAt | Method::Backup);
                if has_limit {
                    call.timeout.timed(&self.env, &call, work).await
                } else {
                    work.await
                }
            };
            if let Some(Ok(Success { answer: Some(answer), text, .. })) = &mut result {
                *text = self.service.answer_text(answer.clone(), call.promise().is_read());
            }
            let (took_ns, end) = (
                self.env.now().0 - began.0,
                self.member().and_then(|member| member.client().err()),
            );
            let end = Arc::new(Return { call, result, took_ns, end });
            Report::Returned(Arc::clone(&end)).send(&self.env);
            end
        })
    }

    async fn dispatch(&self, call: &Invocation) -> Result<Success, Failure> {
        let limit = call.timeout.limit_ns.map(|_| call.timeout.limit());
        let client = match &self.via {
            Via::Member(member) if call.method.is_of_handle() => {
                return on_handle(
                    limit.map_or_else(|| member.clone(), |limit| member.within(limit)),
                    call,
                )
                .await;
            }
            Via::Member(member) => member.client()?,
            Via::Outside(client) => client,
        };

        on_client(
            limit
                .map_or_else(|| client.clone(), |limit| client.within(limit))
                .reading(call.reading),
            call,
        )
        .await
    }
}

async fn on_handle(raft: Member, call: &Invocation) -> Result<Success, Failure> {
    let (bytes, index) = (call.bytes.clone(), LogIndex(call.index));
    let look = move |machine: &AnyMachine| Success {
        state: Stores.state_text(machine),
        ..answer(machine.query(&bytes))
    };
    match call.method {
        Method::Apply | Method::AsLeaderOf | Method::WithoutForwarding => {
            let raft = if call.method == Method::WithoutForwarding {
                raft.without_forwarding()
            } else {
                raft
            };
            let raft = call.term.map(|term| raft.as_leader_of(term)).unwrap_or(raft);
            raft.retyped::<Checked>().apply(call.bytes.clone()).await.map(done)
        }
        Method::Read => raft.read(look).await,
        Method::ReadLease => raft.read_with(Consistency::Lease, look).await,
        Method::ReadAtLeast => raft.read_with(Consistency::AtLeast(index), look).await,
        Method::ReadLocal => raft.read_with(Consistency::Local, look).await,
        Method::Barrier => raft.barrier().await.map(nothing),
        Method::VerifyLeader => raft.verify_leader().await.map(|()| node(raft.id())),
        Method::WaitForLeader => raft.wait_for_leader().await.map(node),
        Method::WaitApplied => raft.wait_applied(index).await.map(at),
        Method::Status => Ok(statuses(vec![raft.status()])),
        Method::Members => {
            raft.members().await.map(|members| Success { members, ..Success::default() })
        }
        Method::HandOver => raft.hand_over().await.map(node),
        Method::HandOverTo => raft.hand_over_to(call.who).await.map(node),
        Method::Campaign => raft.campaign().await.map(nothing),
        Method::Snapshot => raft.snapshot().await.map(snapshot),
        other => unreachable!("{} has no arm", other.row().name),
    }
}

async fn on_client(client: ClusterClient<Sim>, call: &Invocation) -> Result<Success, Failure> {
    let (bytes, index) = (call.bytes.clone(), LogIndex(call.index));
    match call.method {
        Method::ClientApply => client.apply::<Checked>(bytes).await.map(done),
        Method::Command => client.command(bytes).await.map(answer),
        Method::CommandAt => client.command_at(bytes).await.map(answer_at),
        Method::ClientRead => client.read::<Checked>(bytes).await.map(answer),
        Method::Query => client.query(bytes).await.map(answer),
        Method::QueryAt => client.query_at(bytes).await.map(answer_at),
        Method::ClientReadAtLeast => client.read_at_least::<Checked>(index, bytes).await.map(done),
        Method::QueryAtLeast => client.query_at_least(index, bytes).await.map(answer_at),
        Method::ClientReadLocal => client.read_local::<Checked>(bytes).await.map(done),
        Method::LocalQuery => client.local_query(bytes).await.map(answer_at),
        Method::ClientBarrier => client.barrier().await.map(nothing),
        Method::ClientVerifyLeader => client.verify_leader().await.map(node),
        Method::ClientWaitApplied => client.wait_applied(index).await.map(at),
        Method::ClientStatus => client.status(call.who).await.map(|status| statuses(vec![status])),
        Method::Statuses => Ok(statuses(
            client.statuses().await.into_iter().flat_map(|(.., status)| status).collect(),
        )),
        Method::StatusesAt => {
            let all = ClusterClient::statuses_at(client.env().clone(), ENTRANCE).await;
            Ok(statuses(all.into_iter().flat_map(|(_, status)| status).collect()))
        }
        Method::Leader => Ok(client.leader().map(node).unwrap_or_default()),
        Method::Troubles => {
            Ok(Success { nodes: client.troubles().keys().copied().collect(), ..Success::default() })
        }
        Method::ClientMembers => {
            client.members().await.map(|members| Success { members, ..Success::default() })
        }
        Method::ClientHandOver => client.hand_over().await.map(node),
        Method::ClientHandOverTo => client.hand_over_to(call.who).await.map(node),
        Method::ClientCampaign => client.campaign(call.who).await.map(nothing),
        Method::ClientSnapshot => client.snapshot(call.who).await.map(snapshot),
        Method::Backup => {
            fetch_backup(&client).await.map(|(index, backup)| Success { backup, ..at(index) })
        }
        other => unreachable!("{} has no arm", other.row().name),
    }
}

/// Takes a backup, and returns its last entry and its bytes.
pub async fn fetch_backup(client: &ClusterClient<Sim>) -> Result<(LogIndex, Vec<u8>), Failure> {
    let (mut backup, mut all) = (client.backup().await?, Vec::new());
    while let Some(bytes) = backup.next().await? {
        all.extend_from_slice(&bytes);
    }
    Ok((backup.index(), all))
}

fn nothing((): ()) -> Success {
    Success::default()
}

fn at(index: LogIndex) -> Success {
    Success { index: Some(index.0), ..Success::default() }
}

fn answer(answer: Bytes) -> Success {
    Success { answer: Some(answer), ..Success::default() }
}

fn answer_at((index, answer): (LogIndex, Bytes)) -> Success {
    Success { answer: Some(answer), ..at(index) }
}

fn done(done: Done<Bytes>) -> Success {
    answer_at((done.index, done.answer))
}

fn node(node: NodeId) -> Success {
    Success { nodes: vec![node], ..Success::default() }
}

fn statuses(statuses: Vec<Status>) -> Success {
    Success { statuses, ..Success::default() }
}

fn snapshot(snapshot: Snapshot) -> Success {
    let (Snapshot::Taken(index) | Snapshot::NothingNew(index)) = snapshot else {
        unreachable!("{snapshot:?} has no arm")
    };
    at(index)
}
