//! Mock members that share one table of sessions. They answer as real members may, and note the
//! commands that take effect.

use std::sync::{Arc, Mutex};

use bytes::{Bytes, BytesMut};
use madsim::time::sleep;
use squall_raft::applier::session::{Admission, Sessions};
use squall_raft::config::Limits;
use squall_raft::membership::{Change, Configuration};
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::server::codec::{self, Incoming, Receiver};
use squall_raft::server::wire::Hello;
use squall_raft::types::{LogIndex, NodeId, Peer, SessionId};
use squall_sim::entropy::v1::mix;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};

use super::env::{STEP, address};
use super::lock;

/// The number of members at first.
pub(super) const MEMBERS: u64 = 5;

/// The member that joins later. It is never down.
pub(super) const NEWCOMER: NodeId = NodeId(3 * MEMBERS);

/// Serves a connection to a member until either side hangs up.
pub(super) async fn serve(
    cluster: Arc<Mutex<MockCluster>>,
    member: NodeId,
    mut stream: DuplexStream,
) -> Option<()> {
    let limits = codec::Limits::default();
    let (mut receiver, mut due, mut late) =
        (Receiver::new(limits), BytesMut::new(), BytesMut::new());
    while stream.read_buf(receiver.buffer()).await.ok()? > 0 {
        sleep(STEP).await;
        while let Some(incoming) = receiver.next().ok()? {
            match incoming {
                Incoming::Hello(hello) => {
                    codec::encode_welcome(
                        &Hello { from: Some(Peer { node: member, ..Peer::default() }), ..hello },
                        &mut due,
                    );
                }
                Incoming::Request { id, request } => match lock(&cluster).react(member, request) {
                    Reaction::Answer(reply) => {
                        codec::encode_reply(id, &reply, &limits, &mut due).ok()?;
                        due.unsplit(late.split());
                    }
                    Reaction::LateAnswer(reply) => {
                        codec::encode_reply(id, &reply, &limits, &mut late).ok()?
                    }
                    Reaction::Silence => {}
                    Reaction::HangUp => return None,
                },
                _ => codec::encode_ping(&mut due),
            }
        }
        stream.write_all_buf(&mut due).await.ok()?;
    }
    None
}

/// The way in which the members behave.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Weather {
    /// Leaders change, sessions expire, and requests meet every kind of outcome.
    Storm,
    /// Each member refuses each request.
    NoLeader,
    /// The leader carries out the next request, and does not answer it. Then it is calm.
    OneLostAnswer,
    /// The leader answers at once, and the others name it.
    Calm,
}

/// A member's reaction to a request.
enum Reaction {
    Answer(Reply),
    /// The answer leaves behind that to the next request.
    LateAnswer(Reply),
    Silence,
    HangUp,
}

/// The state of all members.
pub(super) struct MockCluster {
    pub weather: Weather,
    /// A member that takes no connection. It may be none of them.
    pub down: NodeId,
    /// The member that got each request.
    pub asked: Vec<NodeId>,
    /// The commands that took effect, in order.
    pub effects: Vec<Bytes>,
    leader: NodeId,
    /// The members, once the newcomer is one of them.
    members: Option<Configuration>,
    was_asked_for_members: bool,
    sessions: Sessions,
    index: LogIndex,
    /// Requests that a former leader has taken. They take effect later.
    uncommitted: Vec<Request>,
    key: u64,
    draws: u64,
}

impl MockCluster {
    pub fn new(key: u64) -> Self {
        let mut cluster = Self {
            weather: Weather::Storm,
            down: NodeId(1 + key % (2 * MEMBERS)),
            asked: Vec::new(),
            effects: Vec::new(),
            leader: NodeId(0),
            members: None,
            was_asked_for_members: false,
            sessions: Sessions::new(&Limits::default()),
            index: LogIndex(0),
            uncommitted: Vec::new(),
            key,
            draws: 0,
        };
        cluster.elect();
        cluster
    }

    /// Draws 64 bits.
    fn draw(&mut self) -> u64 {
        self.draws += 1;
        mix(self.key, self.draws, 0, 0, 0)
    }

    fn any_member(&mut self) -> NodeId {
        NodeId(1 + self.draw() % MEMBERS)
    }

    /// Lets another member lead. It commits what the former ones have left.
    pub fn elect(&mut self) {
        let former = self.leader;
        while [NodeId(0), former, self.down].contains(&self.leader) {
            self.leader = self.any_member();
        }
        for request in std::mem::take(&mut self.uncommitted) {
            self.carry_out(request);
        }
    }

    /// Lets the newcomer join and lead. The first address of its name belongs to the former leader.
    pub fn admit_newcomer(&mut self) {
        let name = format!("member{}.{}", self.leader, address(NEWCOMER));
        let before = Configuration::of_voters((1..=MEMBERS).map(NodeId)).expect("voters");
        self.members = Some(
            Change::default()
                .voter(NEWCOMER)
                .at(NEWCOMER, name)
                .apply_to(&before)
                .expect("a valid change"),
        );
        self.leader = NEWCOMER;
    }

    fn react(&mut self, member: NodeId, request: Request) -> Reaction {
        self.asked.push(member);
        if let (Request::Members, Some(members)) = (&request, self.members.clone()) {
            let is_lost = !std::mem::replace(&mut self.was_asked_for_members, true);
            return if is_lost {
                Reaction::Silence
            } else {
                Reaction::Answer(Reply::Members { since: self.index, members })
            };
        }

        let refuse = |why| Reaction::Answer(Reply::Refused(why));
        let serves = member == self.leader
            || matches!(request, Request::FollowerQuery { .. } | Request::LocalQuery { .. });
        match self.weather {
            Weather::NoLeader => refuse(Refused::NotLeader { leader: None }),
            Weather::Storm if serves => self.react_in_storm(request),
            Weather::Storm => {
                let hints = [Some(self.leader), Some(self.any_member()), None];
                refuse(Refused::NotLeader {
                    leader: hints[usize::try_from(self.draw() % 3).unwrap_or(0)],
                })
            }
            _ if !serves => refuse(Refused::NotLeader { leader: Some(self.leader) }),
            Weather::OneLostAnswer => {
                self.weather = Weather::Calm;
                self.carry_out(request);
                Reaction::Silence
            }
            Weather::Calm => Reaction::Answer(self.carry_out(request)),
        }
    }

    fn react_in_storm(&mut self, request: Request) -> Reaction {
        if self.draw().is_multiple_of(32) {
            self.elect();
        }
        if self.draw().is_multiple_of(16) {
            self.sessions = Sessions::new(&Limits::default());
        }

        let reaction = match self.draw() % 32 {
            0 | 1 => return Reaction::Answer(Reply::Refused(Refused::Busy)),
            2 | 3 => return Reaction::Answer(Reply::Refused(Refused::NotReady)),
            4 => return Reaction::LateAnswer(self.carry_out(request)),
            5..=8 => Reaction::Answer(Reply::Unknown),
            9 => Reaction::HangUp,
            10 => Reaction::Silence,
            _ => return Reaction::Answer(self.carry_out(request)),
        };

        match self.draw() % 3 {
            0 => drop(self.carry_out(request)),
            1 => self.uncommitted.push(request),
            _ => {}
        }
        reaction
    }

    /// A command is its own answer. So is a query, with the name of its kind.
    fn carry_out(&mut self, request: Request) -> Reply {
        self.index = self.index.next();
        let index = self.index;
        let answered = |kind: &str, query: &[u8]| Reply::Answered {
            applied: index,
            output: [kind.as_bytes(), query].concat().into(),
        };

        match request {
            Request::Register => {
                self.sessions.register(SessionId(index.0));
                Reply::Registered { session: SessionId(index.0) }
            }
            Request::Command { session, sequence, first_outstanding, command } => {
                let take_effect = || {
                    self.effects.push(command.clone());
                    command
                };
                match self.sessions.admit(index, session, sequence, first_outstanding, take_effect)
                {
                    Admission::New(output) | Admission::Repeated(Some(output)) => {
                        Reply::Applied { index, output }
                    }
                    Admission::Repeated(None) => Reply::Forgotten,
                    Admission::Expired => Reply::SessionExpired,
                }
            }
            Request::Query { query } => answered("round ", &query),
            Request::LeaseQuery { query } => answered("lease ", &query),
            Request::FollowerQuery { query } => answered("follower ", &query),
            Request::LocalQuery { query } => answered("local ", &query),
            _ => Reply::Refused(Refused::NotReady),
        }
    }
}
