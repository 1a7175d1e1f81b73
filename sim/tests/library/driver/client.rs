//! A test of the driver's client of the whole cluster: it meets mock members, and must keep its
//! promises.
//!
//! | the members | the client must |
//! | --- | --- |
//! | give every kind of outcome | keep to its deadlines, tell the truth about effects, and read in the way that it was told |
//! | have no leader | ask seldom, and find the next leader soon |
//! | have a new leader | follow the hint to it and stay there, and spread the reads that any member may answer |
//! | lose one answer among many | get that answer before its session forgets it, and then continue at once |
//! | are led by a new member, whose name has a wrong address first | learn the name, even if an answer is lost, and reach it |
//!
//! Not here: the client among real members ([`super::super::cluster_gateway`]).

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use madsim::task::JoinHandle;
use madsim::time::{sleep, timeout};
use squall_checkers::violation::Property::{ExactlyOnce, Linearizability, Liveness};
use squall_checkers::violation::{Property, Verdict, Violation};
use squall_raft::server::cluster::{ClusterClient, Failure, Reading};
use squall_raft::server::env::Env as _;
use squall_raft::types::{ClusterId, NodeId};
use squall_sim::entropy::v1::between;

use super::cluster::{self, MEMBERS, MockCluster, NEWCOMER, Weather};
use super::env::{MockEnv, address};
use super::{MS, lock};

/// The callers that share the client. In half of the storms there is only one.
const CALLERS: u64 = 6;

/// The requests of all callers in a storm.
const REQUESTS: u64 = 120;

/// The time that madsim's timers may add to a deadline.
const SLACK_NS: u64 = 5 * MS;

/// The time after which the client has dialled and asked each member again.
const REST: Duration = Duration::from_millis(1_500);

/// The maximum number of requests to one member during such a time without a leader. Its pauses
/// double from 10 ms to at least 250 ms.
const SEARCHES_MAX: u64 = 12;

/// More commands than the answers that a session keeps.
const MANY: u64 = 150;

pub(super) async fn judge(env: MockEnv) -> Verdict {
    let cluster = MockCluster::new(env.entropy());
    let (down, cluster) = (cluster.down, Arc::new(Mutex::new(cluster)));
    for member in (1..=MEMBERS).map(NodeId).filter(|member| *member != down).chain([NEWCOMER]) {
        let cluster = Arc::clone(&cluster);
        env.serve(&address(member), move |stream| {
            cluster::serve(Arc::clone(&cluster), member, stream)
        });
    }

    let addresses =
        BTreeMap::from_iter((1..=MEMBERS).map(NodeId).map(|member| (member, address(member))));
    let drill =
        Drill { client: ClusterClient::new(env.clone(), ClusterId(1), &addresses), env, cluster };
    drill.meet_storm().await?;
    drill.miss_leader().await?;
    drill.follow_leader().await?;
    drill.miss_answer().await?;
    drill.find_newcomer().await
}

fn breaks<T>(property: Property, what: &str) -> Result<T, Box<Violation>> {
    Err(Violation::new(
        property,
        format!("in a drill with mock members, the client of the whole cluster {what}"),
    ))
}

/// Commands and queries are numbers. Those of a storm rise from one request of a caller to the
/// next.
fn bytes_of(number: u64) -> Bytes {
    format!("{number:04}").into()
}

#[derive(Clone)]
struct Drill {
    client: ClusterClient<MockEnv>,
    env: MockEnv,
    cluster: Arc<Mutex<MockCluster>>,
}

impl Drill {
    fn cluster(&self) -> MutexGuard<'_, MockCluster> {
        lock(&self.cluster)
    }

    async fn meet_storm(&self) -> Verdict {
        let callers = if self.env.entropy().is_multiple_of(2) { 1 } else { CALLERS };
        let calls = |caller| {
            madsim::task::spawn(
                self.clone()
                    .call_in_storm(caller * REQUESTS..caller * REQUESTS + REQUESTS / callers),
            )
        };
        let mut failed = Vec::new();
        for caller in Vec::from_iter((0..callers).map(calls)) {
            failed.extend(caller.await.expect("nobody aborts it")?);
        }
        sleep(REST).await;

        let mut cluster = self.cluster();
        cluster.elect();
        if let Some(command) = failed.iter().find(|command| cluster.effects.contains(command)) {
            return breaks(
                ExactlyOnce,
                &format!("says that command {command:?} had no effect, and it had one"),
            );
        }
        if BTreeSet::from_iter(&cluster.effects).len() < cluster.effects.len() {
            return breaks(ExactlyOnce, "lets a command take effect twice");
        }
        if callers == 1 && !cluster.effects.is_sorted() {
            return breaks(
                Linearizability,
                "lets a command that was given up take effect after the next one",
            );
        }
        Ok(())
    }

    /// Makes one request after the other. Returns the commands that are said to have had no effect.
    async fn call_in_storm(self, numbers: Range<u64>) -> Result<Vec<Bytes>, Box<Violation>> {
        let mut failed = Vec::new();
        for request in numbers.map(bytes_of) {
            let patience_ns =
                between(self.env.entropy(), 2 * MS, (10 * MS) << (self.env.entropy() % 8));
            let client = self.client.within(Duration::from_nanos(patience_ns));
            let call = async {
                if self.env.entropy().is_multiple_of(3) {
                    return self.read(&client, &request).await;
                }
                match client.command(request.clone()).await {
                    Ok(answer) if answer != request => {
                        return breaks(
                            Linearizability,
                            "gives a command the answer to another one",
                        );
                    }
                    Ok(_) | Err(Failure::Unknown(_)) => {}
                    Err(Failure::OutOfTime(_)) => failed.push(request.clone()),
                    Err(failure) => {
                        return breaks(
                            Liveness,
                            &format!("gives up before its deadline: {failure}"),
                        );
                    }
                }
                Ok(())
            };

            let overdue = |_| breaks(Liveness, "does not end a request at its deadline");
            timeout(Duration::from_nanos(patience_ns + SLACK_NS), call)
                .await
                .unwrap_or_else(overdue)?;
        }
        Ok(failed)
    }

    /// Reads in a drawn way. The answer names the way in which it was read.
    async fn read(&self, client: &ClusterClient<MockEnv>, query: &Bytes) -> Verdict {
        let by = async |reading| client.reading(reading).query(query.clone()).await;
        let (way, answer) = match self.env.entropy() % 4 {
            0 => ("round ", by(Reading::Round).await),
            1 => ("lease ", by(Reading::Lease).await),
            2 => ("follower ", by(Reading::AnyMember).await),
            _ => ("local ", client.local_query(query.clone()).await.map(|(_, answer)| answer)),
        };
        match answer {
            Ok(answer) if answer != [way.as_bytes(), query].concat() => breaks(
                Linearizability,
                &format!("answers the {way}query {query:?} with {answer:?}"),
            ),
            Ok(_) | Err(Failure::OutOfTime(_)) => Ok(()),
            Err(failure) => breaks(Liveness, &format!("ends a query with this failure: {failure}")),
        }
    }

    async fn miss_leader(&self) -> Verdict {
        self.change_to(Weather::NoLeader);
        let callers = self.begin_commands(CALLERS, 1);
        sleep(REST).await;
        let (found, most) =
            (self.change_to(Weather::Calm).len() as u64, CALLERS + MEMBERS * SEARCHES_MAX);
        if found > most {
            return breaks(
                Liveness,
                &format!("sends {found} requests while nobody leads, expected at most {most}"),
            );
        }
        end_within(callers, 600 * MS, "after an election").await
    }

    async fn follow_leader(&self) -> Verdict {
        self.cluster().elect();
        self.change_to(Weather::Calm);
        end_within(self.begin_commands(1, MEMBERS), 4 * MEMBERS * MS, "with a hint at the leader")
            .await?;

        let asked = self.change_to(Weather::Calm);
        if asked.len() as u64 > 1 + MEMBERS {
            return breaks(
                Liveness,
                &format!("sends {} requests for {MEMBERS} commands, and has a hint", asked.len()),
            );
        }

        for _ in 0..MEMBERS {
            drop(self.client.reading(Reading::AnyMember).query(Bytes::new()).await);
        }
        let (asked, down) = (self.change_to(Weather::Calm), self.cluster().down);
        match (1..=MEMBERS).map(NodeId).find(|member| *member != down && !asked.contains(member)) {
            Some(member) => {
                breaks(Liveness, &format!("sends no read to member {member} in its turn"))
            }
            None => Ok(()),
        }
    }

    async fn miss_answer(&self) -> Verdict {
        self.change_to(Weather::OneLostAnswer);
        // The first attempt waits for half a second.
        end_within(
            self.begin_commands(CALLERS, MANY / (CALLERS - 1)),
            650 * MS,
            "after a lost answer",
        )
        .await
    }

    async fn find_newcomer(&self) -> Verdict {
        self.cluster().admit_newcomer();
        end_within(self.begin_commands(1, 1), 2_000 * MS, "under a leader that has joined later")
            .await
    }

    /// Changes the weather. Returns the members that were asked in the former one.
    fn change_to(&self, weather: Weather) -> Vec<NodeId> {
        let mut cluster = self.cluster();
        cluster.weather = weather;
        std::mem::take(&mut cluster.asked)
    }

    /// Lets each of some callers send this many commands, one after the other.
    fn begin_commands(&self, callers: u64, each: u64) -> Vec<JoinHandle<Result<(), Failure>>> {
        let call = |_| {
            let client = self.client.clone();
            madsim::task::spawn(async move {
                for command in (0..each).map(bytes_of) {
                    client.command(command).await?;
                }
                Ok(())
            })
        };
        (0..callers).map(call).collect()
    }
}

/// Waits for callers, all of whose commands must succeed in time.
async fn end_within(
    callers: Vec<JoinHandle<Result<(), Failure>>>,
    span_ns: u64,
    when: &str,
) -> Verdict {
    let all = async {
        for caller in callers {
            caller.await.expect("nobody aborts it")?;
        }
        Ok::<(), Failure>(())
    };
    match timeout(Duration::from_nanos(span_ns), all).await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(failure)) => breaks(Liveness, &format!("gives a command up {when}: {failure}")),
        Err(_) => {
            breaks(Liveness, &format!("takes more than {span_ns} ns for its commands {when}"))
        }
    }
}
