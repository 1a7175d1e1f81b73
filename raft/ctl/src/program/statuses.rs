//! Asks all given addresses and all members for their status, and sorts the answers by cluster and
//! member.
//!
//! Read next: [`super::problems`] judges the answers.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use squall_raft::server::network::Standard;
use squall_raft::server::pace::Pace;
use squall_raft::{Failure, NodeId, Status};

use super::{Client, TIMEOUT};

/// The time limit for further questions to load balancers.
const BALANCER_TIME: Duration = Duration::from_secs(3);

/// The time that members have to connect to one that has just started.
const RECONNECT_SECONDS: u64 = 4;

/// The answers of all nodes. The first one decides which cluster is shown.
#[derive(Default)]
pub(super) struct Statuses {
    /// Each process once, with the address at which it has answered.
    pub heard: Vec<(String, Status)>,
    /// The addresses that gave no status, with the reason.
    pub silent: Vec<(String, String)>,
    /// The addresses that were asked, and what has answered there.
    answered: Vec<(String, String)>,
    pace: Arc<Pace>,
}

/// A member of the cluster that is shown.
pub(super) struct Row<'a> {
    pub id: NodeId,
    pub address: &'a str,
    pub status: Result<&'a Status, String>,
}

/// The address that a node tells as its own.
pub(super) fn own_address(status: &Status) -> Option<&str> {
    status.member(status.id)?.address.as_deref()
}

/// Returns whether two nodes come from one bootstrap. Older releases tell no origin, but two
/// working clusters share no member.
pub(super) fn is_one_cluster(one: &Status, other: &Status) -> bool {
    let works = |status: &Status| status.leader.is_some() && status.member(status.id).is_some();
    let shares_members = || {
        !works(one)
            || !works(other)
            || one.members.iter().any(|member| other.member(member.id).is_some())
    };
    one.cluster == other.cluster
        && one.origin.zip(other.origin).map_or_else(shares_members, |(one, other)| one == other)
}

fn is_one_process(one: &Status, other: &Status) -> bool {
    (one.cluster, one.id, one.start) == (other.cluster, other.id, other.start)
        && (one.start.is_some() || own_address(one) == own_address(other))
}

impl Statuses {
    /// Fails if no given address answers.
    pub async fn take(
        env: &Standard,
        given: Vec<String>,
        limit: Option<Duration>,
    ) -> Result<Self, Failure> {
        for _ in 0..RECONNECT_SECONDS.min(limit.unwrap_or(TIMEOUT).as_secs()) {
            let statuses = Self::take_once(env, given.clone(), limit).await?;
            if super::problems::broken_links(&statuses).is_empty() {
                return Ok(statuses);
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        Self::take_once(env, given, limit).await
    }

    async fn take_once(
        env: &Standard,
        given: Vec<String>,
        limit: Option<Duration>,
    ) -> Result<Self, Failure> {
        let mut statuses = Self::default();
        statuses.ask(env, given, limit).await;
        if statuses.heard.is_empty() {
            return Err(Failure::Address(
                Vec::from_iter(statuses.silent.into_iter().map(|(_, why)| why)).join("; "),
            ));
        }
        // The answers that came in time count.
        let balancer_time = statuses.pace.limit(BALANCER_TIME).min(limit.unwrap_or(Duration::MAX));
        drop(tokio::time::timeout(balancer_time, statuses.ask_balancers(env)).await);
        // The leader may know members that the first node does not.
        for _ in 0..2 {
            statuses.ask(env, statuses.unasked(), limit).await;
        }
        Ok(statuses)
    }

    /// The members as a client reaches them.
    pub async fn of_members(client: &Client) -> Self {
        let mut statuses = Self::default();
        for (_, address, status) in client.statuses().await {
            statuses.note(&address, vec![(address.clone(), status)]);
        }
        statuses
    }

    /// Asks all at once, so that silent addresses do not add up.
    async fn ask(&mut self, env: &Standard, names: Vec<String>, limit: Option<Duration>) {
        let limit = limit.unwrap_or_else(|| self.pace.limit(TIMEOUT));
        let begin = |name: &String| {
            let (env, names, pace) = (env.clone(), vec![name.clone()], Arc::clone(&self.pace));
            tokio::spawn(async move {
                tokio::time::timeout(limit, Client::statuses_with_pace(env, names, &pace)).await
            })
        };
        for (name, task) in names.iter().zip(Vec::from_iter(names.iter().map(begin))) {
            match task.await {
                Ok(Ok(answers)) => self.note(name, answers),
                _ => self
                    .silent
                    .push((name.clone(), format!("{name}: found no status within the time limit"))),
            }
        }
    }

    /// An address that is not the node's own may lead to another node each time. One round for each
    /// member rarely misses one.
    async fn ask_balancers(&mut self, env: &Standard) {
        let indirect = self.heard.iter().filter(|(at, status)| own_address(status) != Some(at));
        let indirect = BTreeSet::from_iter(indirect.map(|(at, _)| at.clone()));
        for _ in 0..self.rows().len() {
            for at in &indirect {
                let answers =
                    Client::statuses_with_pace(env.clone(), vec![at.clone()], &self.pace).await;
                self.note(at, answers.into_iter().filter(|(_, status)| status.is_ok()).collect());
            }
        }
    }

    /// Handles the answers of all addresses of one name.
    pub fn note(&mut self, name: &str, answers: Vec<(String, Result<Status, Failure>)>) {
        let is_silent = answers.iter().all(|(_, status)| status.is_err());
        for (at, status) in answers {
            match status {
                Ok(status) => {
                    self.answered.push((
                        name.to_owned(),
                        format!("node {} of cluster {}", status.id, status.cluster),
                    ));
                    if !self.heard.iter().any(|(_, known)| is_one_process(known, &status)) {
                        self.heard.push((at, status));
                    }
                }
                Err(why) => self
                    .silent
                    .push((if is_silent { name.to_owned() } else { at }, why.to_string())),
            }
        }
    }

    /// The addresses of members from which nothing is known yet.
    fn unasked(&self) -> Vec<String> {
        let is_known = |address: &String| {
            self.silent.iter().chain(&self.answered).any(|(at, _)| at == address)
                || self.heard.iter().any(|(_, status)| own_address(status) == Some(address))
        };
        let members = self.view().into_iter().flat_map(|view| &view.members);
        members
            .filter_map(|member| member.address.clone())
            .filter(|address| !is_known(address))
            .collect()
    }

    /// The nodes of the cluster that is shown.
    pub fn ours(&self) -> impl DoubleEndedIterator<Item = &(String, Status)> {
        self.heard.iter().filter(|(_, status)| is_one_cluster(&self.heard[0].1, status))
    }

    /// The status that knows the members best. A former leader may not know yet that it is deposed.
    pub fn view(&self) -> Option<&Status> {
        self.ours()
            .rev()
            .map(|(_, status)| status)
            .max_by_key(|status| (status.is_leader(), status.term, status.last_index))
    }

    pub fn leader(&self) -> Option<&Status> {
        self.view().filter(|view| view.is_leader())
    }

    /// The members in the order of their ids. Nodes that start or have halted may know no members,
    /// and then stand for themselves.
    pub fn rows(&self) -> Vec<Row<'_>> {
        let Some(view) = self.view().filter(|view| !view.members.is_empty()) else {
            return self
                .ours()
                .map(|(address, status)| Row { id: status.id, address, status: Ok(status) })
                .collect();
        };
        let rows = view.members.iter().map(|member| {
            let copies = self.ours().filter(|(_, status)| status.id == member.id);
            let heard =
                copies.min_by_key(|(_, status)| own_address(status) != member.address.as_deref());
            let address =
                member.address.as_ref().or(heard.map(|(at, _)| at)).map_or("", String::as_str);
            Row {
                id: member.id,
                address,
                status: heard.map(|(_, status)| status).ok_or_else(|| self.why_silent(address)),
            }
        });
        rows.collect()
    }

    fn why_silent(&self, address: &str) -> String {
        let at = |all: &[(String, String)]| {
            all.iter().find(|(at, _)| at == address).map(|(_, text)| text.clone())
        };
        let other =
            || at(&self.answered).map(|other| format!("{address}: found {other} in its place"));
        at(&self.silent)
            .or_else(other)
            .unwrap_or_else(|| "found no address that leads to it".to_owned())
    }
}
