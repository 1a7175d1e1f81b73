//! A test of servers: two of them meet mock clients on narrow links. No fault disturbs them before
//! the last step.
//!
//! | the leader meets | it must |
//! | --- | --- |
//! | a command that is longer than any queue, and slower than a heartbeat | commit it at the speed of the links, and send it once |
//! | clients that ask for more than its room for answers; some hang up | answer each request, refuse none, and free the room |
//! | few bytes of commands after a snapshot | take no further snapshot |
//! | an order for a snapshot while it writes an older one | answer with one that covers all which it had applied |
//! | a client that falls silent after a long life | close its connection, and not before |
//! | a failure of its log beside open requests | answer them all |
//!
//! Not here: connections that break the protocol ([`super::super::visitors`]).

use std::collections::BTreeMap;
use std::time::Duration;

use madsim::time::{sleep, timeout};
use squall_checkers::violation::{Property, Verdict, Violation};
use squall_raft::config::Config;
use squall_raft::membership::{Change, Configuration};
use squall_raft::node::NodeConfig;
use squall_raft::node::request::{Reply, Request};
use squall_raft::server::client::{Client, Options};
use squall_raft::server::env::Env as _;
use squall_raft::server::limits::Limits;
use squall_raft::server::wire::Hello;
use squall_raft::server::{Server, ServerConfig};
use squall_raft::types::{BootNumber, ClusterId, LogIndex, NodeId, SessionId};
use squall_sim::entropy::v1::between;

use super::MS;
use super::caller::Caller;
use super::echo::Echo;
use super::env::{MockEnv, STEP, address};

const KIB: u64 = 1 << 10;
const CLUSTER: ClusterId = ClusterId(1);
const NODES: [NodeId; 2] = [NodeId(1), NodeId(2)];

/// The shortest and the longest of the long commands. The shortest one is the reason for a
/// snapshot.
const LONG_BYTES: (u64, u64) = (256 * KIB, 512 * KIB);

/// The room for long answers.
const ROOM_BYTES: u64 = 32 * KIB;

/// The clients that ask at the same time, and the requests of each.
const CALLERS: u64 = 4;
const BURST: u64 = 6;

/// The time for which a client may be silent.
const IDLE_NS: u64 = 400 * MS;

/// The time for any step that has no limit of its own.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The error of a step: what the leader does wrong.
type Step<T = ()> = Result<T, String>;

pub(super) async fn judge(env: MockEnv) -> Verdict {
    let steps = async {
        let (drill, follower) = Drill::begin(env).await?;
        drill.carry_long_command().await?;
        let snapshot = drill.snapshot();
        drill.meet_greedy_clients().await?;
        if drill.snapshot() != snapshot || snapshot == Some(LogIndex(0)) {
            return Err(format!(
                "does not take one snapshot for each {} bytes of commands",
                LONG_BYTES.0
            ));
        }
        drill.order_snapshots().await?;
        drill.meet_silent_client().await?;
        drill.register().await?; // A snapshot has something new to cover.
        drop(follower);
        drill.halt().await
    };

    steps.await.map_err(|what| {
        Violation::new(
            Property::Transport,
            format!("in a drill with mock clients, a server {what}"),
        )
    })
}

async fn start(env: MockEnv, me: NodeId) -> Server<Echo, MockEnv> {
    let mut raft = Config {
        initialize: true,
        ..Config::new(CLUSTER, me, Configuration::of_voters(NODES).expect("voters"))
    };
    (raft.log.preallocate, raft.log.zero_ahead_bytes, raft.snapshots.bytes) =
        (false, 0, LONG_BYTES.0);

    let limits = Limits {
        write_bytes: 1 << 10,
        bulk_bytes_max: 4 * KIB,
        answers_bytes_max: usize::try_from(ROOM_BYTES).expect("a small number"),
        session_idle_ns: IDLE_NS,
        ..Limits::for_config(&raft)
    };

    let peers: BTreeMap<_, _> =
        NODES.into_iter().filter(|node| *node != me).map(|node| (node, address(node))).collect();
    let config = ServerConfig {
        node: NodeConfig { raft, machine: Echo },
        boot: BootNumber(1),
        listen: address(me),
        peers,
        limits,
    };
    Server::start(env, config, ()).await.expect("valid settings")
}

async fn in_time<T>(what: &str, step: impl Future<Output = Step<T>>) -> Step<T> {
    timeout(TIMEOUT, step)
        .await
        .unwrap_or_else(|_| Err(format!("does not {what} within {} s", TIMEOUT.as_secs())))
}

struct Drill {
    /// The leader's machine.
    env: MockEnv,
    node: NodeId,
    leader: Server<Echo, MockEnv>,
}

impl Drill {
    /// Returns the test and the follower.
    async fn begin(env: MockEnv) -> Step<(Self, Server<Echo, MockEnv>)> {
        env.narrow_links();
        let machines = [env.with_disk(), env.with_disk()];
        let mut servers = vec![
            start(machines[0].clone(), NODES[0]).await,
            start(machines[1].clone(), NODES[1]).await,
        ];
        let elected = async {
            loop {
                for (at, server) in servers.iter().enumerate() {
                    if matches!(server.call(Request::Register).await, Reply::Registered { .. }) {
                        return Ok(at);
                    }
                }
                sleep(50 * STEP).await;
            }
        };

        let at = in_time("become leader", elected).await?;
        Ok((
            Self { env: machines[at].clone(), node: NODES[at], leader: servers.remove(at) },
            servers.remove(0),
        ))
    }

    fn draw(&self, (low, high): (u64, u64)) -> u64 {
        between(self.env.entropy(), low, high)
    }

    fn snapshot(&self) -> Option<LogIndex> {
        self.leader.look(|node| node.core().map(|core| core.snapshot().index))
    }

    async fn register(&self) -> Step<SessionId> {
        match in_time("open a session", async { Ok(self.leader.call(Request::Register).await) })
            .await?
        {
            Reply::Registered { session } => Ok(session),
            other => Err(format!("answers a registration with {other:?}")),
        }
    }

    async fn connect(&self) -> Step<Caller> {
        let hello = Hello { cluster: CLUSTER, from: None, to: self.node, boot: BootNumber(1) };
        Caller::connect(&self.env, &address(self.node), &hello)
            .await
            .ok_or_else(|| "takes no connection".to_owned())
    }

    async fn carry_long_command(&self) -> Step {
        let (session, bytes) = (self.register().await?, self.draw(LONG_BYTES));
        let options = Options {
            patience_ns: 50 * MS,
            keepalive_ns: IDLE_NS / 4,
            ..Options::new(CLUSTER, self.node, address(self.node))
        };
        let (client, before) =
            (Client::new(self.env.clone(), options), self.leader.stats().bytes_sent);

        // Each of the two links takes half a millisecond for a KiB.
        let span_ns = bytes / KIB * MS + 200 * MS;
        let command = Request::Command {
            session,
            sequence: 1,
            first_outstanding: 1,
            command: Echo::request(0, bytes),
        };
        let answer = client.ask(command, span_ns).await;
        if !matches!(answer, Ok(Reply::Applied { .. })) {
            return Err(format!(
                "does not commit a command of {bytes} bytes within {span_ns} ns; its client has \
                 {answer:?}"
            ));
        }

        sleep(Duration::from_nanos(span_ns / 2)).await;
        match self.leader.stats().bytes_sent - before {
            sent if sent > bytes + bytes / 4 => {
                Err(format!("sends {sent} bytes to its follower for a command of {bytes}"))
            }
            _ => Ok(()),
        }
    }

    async fn meet_greedy_clients(&self) -> Step {
        let mut callers = Vec::new();
        for _ in 0..CALLERS {
            let wishes = (0..BURST).map(|_| Wish {
                is_command: self.draw((0, 1)) == 0,
                bytes: (2 * KIB) << self.draw((0, 4)),
            });
            let wishes = Vec::from_iter(wishes);
            let reads = self.draw((0, 2 * BURST)).min(BURST);
            let burst = Burst { session: self.register().await?, wishes, reads, is_alone: false };
            callers.push(madsim::task::spawn(burst.send(self.connect().await?)));
        }

        for caller in callers {
            caller.await.expect("nobody aborts it")?;
        }

        // The answers to clients that have hung up fail meanwhile.
        sleep(Duration::from_nanos(IDLE_NS)).await;
        let wishes =
            [true, false].map(|is_command| Wish { is_command, bytes: ROOM_BYTES }).to_vec();
        Burst { session: self.register().await?, wishes, reads: 2, is_alone: true }
            .send(self.connect().await?)
            .await
    }

    async fn order_snapshots(&self) -> Step {
        let order =
            || in_time("take a snapshot", async { Ok(self.leader.call(Request::Snapshot).await) });
        let later = async {
            // A session is named after its entry.
            let SessionId(applied) = self.register().await?;
            match order().await? {
                Reply::SnapshotTaken { index } | Reply::NothingNew { index }
                    if index.0 >= applied =>
                {
                    Ok(())
                }
                other => Err(format!(
                    "answers {other:?} to an order for a snapshot, and had applied index {applied}"
                )),
            }
        };
        let (later, earlier) = tokio::join!(later, order());
        earlier.and(later)
    }

    async fn meet_silent_client(&self) -> Step {
        let mut caller = self.connect().await?;
        for _ in 0..self.draw((1, 5)) {
            sleep(Duration::from_nanos(self.draw((IDLE_NS / 4, IDLE_NS * 3 / 4)))).await;
            caller.ping().await.ok_or("closes the connection of a client that pings")?;
        }
        let since = self.env.now();
        let _ = timeout(Duration::from_nanos(2 * IDLE_NS), caller.reply()).await;
        match self.env.now().0 - since.0 {
            stayed_ns if (IDLE_NS..IDLE_NS + 20 * MS).contains(&stayed_ns) => Ok(()),
            stayed_ns => Err(format!(
                "keeps the connection of a silent client for {stayed_ns} ns, expected {IDLE_NS} ns"
            )),
        }
    }

    /// The follower is gone, so that most of the requests stay open.
    async fn halt(&self) -> Step {
        let change =
            Request::Change(Change::default().learner(NodeId(3)).at(NodeId(3), address(NodeId(3))));
        let requests = [
            Request::Register,
            Request::Query { query: Echo::request(0, 0) },
            Request::Snapshot,
            change,
        ];
        let mut caller = self.connect().await?;
        self.env.break_log();

        let answers = async {
            caller.ask(&requests).await?;
            for _ in &requests {
                caller.reply().await?;
            }
            Some(())
        };
        let answered = timeout(Duration::from_nanos(IDLE_NS / 2), answers).await.ok().flatten();
        answered.ok_or_else(|| "leaves a request open when its disk fails".to_owned())
    }
}

/// A request for an answer of this length.
#[derive(Clone, Copy, Debug)]
struct Wish {
    is_command: bool,
    bytes: u64,
}

/// The requests that a client sends at once.
struct Burst {
    session: SessionId,
    wishes: Vec<Wish>,
    /// The answers that it reads before it hangs up.
    reads: u64,
    /// True if no other answer takes up room.
    is_alone: bool,
}

impl Burst {
    async fn send(self, mut caller: Caller) -> Step {
        const CLOSED: &str = "closes the connection of a client that waits for answers";
        let request = |(sequence, wish): (u64, &Wish)| match Echo::request(wish.bytes, 0) {
            command if wish.is_command => {
                Request::Command { session: self.session, sequence, first_outstanding: 1, command }
            }
            query => Request::Query { query },
        };
        caller.ask(&Vec::from_iter((1..).zip(&self.wishes).map(request))).await.ok_or(CLOSED)?;

        for _ in 0..self.reads {
            let (at, reply) =
                in_time("give a long answer", async { Ok(caller.reply().await.ok_or(CLOSED)?) })
                    .await?;
            let wish = self.wishes.get(at).ok_or("answers a request that nobody has made")?;
            match reply {
                Reply::Applied { output, .. } | Reply::Answered { output, .. }
                    if output.len() as u64 == wish.bytes => {}
                Reply::Applied { output, .. } | Reply::Answered { output, .. } => {
                    return Err(format!(
                        "gives an answer of {} bytes, expected {}",
                        output.len(),
                        wish.bytes
                    ));
                }
                // There was no room for the answer.
                Reply::Unknown if wish.is_command && !self.is_alone => {}
                other => return Err(format!("answers {other:?}, expected {} bytes", wish.bytes)),
            }
        }
        Ok(())
    }
}
