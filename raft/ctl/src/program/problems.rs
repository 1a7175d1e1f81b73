//! The problems that a [`Statuses`] shows, one line for each.
//!
//! Not here: the problems that a member finds by itself. They are quoted.

use std::collections::{BTreeMap, BTreeSet};

use squall_raft::Status;
use squall_raft::status::{Breaker, Kind};

use super::statuses::{Row, Statuses, is_one_cluster, own_address};

/// The advice for any split. Either side may have writes that the other lacks.
const KEEP_BOTH: &str = "stop the clients, and keep all folders until you have compared their data";

/// All problems, the gravest first.
pub(super) fn all(statuses: &Statuses) -> Vec<String> {
    let parts = [
        other_clusters(statuses),
        copies(statuses),
        of_members(statuses),
        broken_links(statuses),
        of_addresses(statuses),
    ];
    let mut said = BTreeSet::new();
    parts
        .into_iter()
        .flatten()
        .chain(lost_quorum(statuses))
        .filter(|line| said.insert(line.clone()))
        .collect()
}

/// The problems for which a call may be waiting.
pub(super) fn of_members(statuses: &Statuses) -> Vec<String> {
    let has_leader = statuses.leader().is_some();
    let mut problems = Vec::from_iter((!has_leader).then(|| "no member leads".to_owned()));
    for Row { id, status, .. } in statuses.rows() {
        match status {
            Err(why) if has_leader => problems.push(format!(
                "node {id} does not answer: {why}; start it, or if it is lost for ever, run \
                 `squallctl remove {id}`"
            )),
            Err(why) => problems.push(format!("node {id} does not answer: {why}")),
            Ok(Status { halted: Some(reason), .. }) => problems.push(reason.clone()),
            Ok(status) => {
                if status.leader.is_none() && has_leader {
                    problems.push(format!("node {id} does not hear the leader"));
                }
                // Newer members compare their states, and report a difference as a problem.
                let others = status.members.iter().filter(|_| status.start.is_none());
                for (other, at) in others.filter_map(|other| Some((other.id, other.differs_at?))) {
                    problems.push(format!(
                        "the state of node {id} differs from that of node {other} at entry {at}"
                    ));
                }
            }
        }
    }
    problems.extend(reported(statuses));
    problems
}

/// The members that run, and cannot connect to each other. That may do no harm until the leader
/// fails.
pub(super) fn broken_links(statuses: &Statuses) -> Vec<String> {
    let running = Vec::from_iter(
        statuses
            .rows()
            .into_iter()
            .filter_map(|row| row.status.ok().filter(|it| it.role.is_some())),
    );
    let is_cut = |from: &Status, to: &Status| {
        from.member(to.id).and_then(|to| to.breaker).is_some_and(|it| it != Breaker::Closed)
    };
    let pairs = running.iter().flat_map(|one| {
        running.iter().filter(|other| one.id < other.id).map(move |other| (one, other))
    });
    pairs
        .filter(|(one, other)| is_cut(one, other) || is_cut(other, one))
        .map(|(one, other)| {
            format!(
                "nodes {} and {} have no connection; their logs name the cause",
                one.id, other.id
            )
        })
        .collect()
}

/// The members' own problems. Several members may report the same one.
fn reported(statuses: &Statuses) -> Vec<String> {
    let mut reporters = BTreeMap::<_, BTreeSet<_>>::new();
    for (_, status) in statuses.ours() {
        for problem in &status.problems {
            reporters.entry((problem.kind, &problem.text)).or_default().insert(status.id);
        }
    }
    let lines = reporters.into_iter().map(|((_, text), nodes)| {
        match &Vec::from_iter(nodes.iter().map(ToString::to_string))[..] {
            [one] => format!("node {one} reports: {text}"),
            several => format!("nodes {} report: {text}", several.join(", ")),
        }
    });
    lines.collect()
}

fn place((at, status): &(String, Status)) -> String {
    format!("{} (applied up to entry {})", own_address(status).unwrap_or(at), status.applied_index)
}

fn other_clusters(statuses: &Statuses) -> Vec<String> {
    let mut clusters = Vec::<Vec<&(String, Status)>>::new();
    for heard in &statuses.heard {
        match clusters.iter_mut().find(|nodes| is_one_cluster(&nodes[0].1, &heard.1)) {
            Some(nodes) => nodes.push(heard),
            None => clusters.push(vec![heard]),
        }
    }

    let side = |nodes: &[&(String, Status)]| {
        format!(
            "cluster {} at {}",
            nodes[0].1.cluster,
            Vec::from_iter(nodes.iter().copied().map(place)).join(", ")
        )
    };

    let lines = clusters.iter().skip(1).map(|other| {
        let twice = if other[0].1.cluster == clusters[0][0].1.cluster {
            " that were bootstrapped with one id"
        } else {
            ""
        };
        let (ours, other) = (side(&clusters[0]), side(other));
        format!(
            "split: found two clusters{twice}, expected one: {ours}, and {other}; if these \
             addresses are right, {KEEP_BOTH}"
        )
    });
    lines.collect()
}

fn copies(statuses: &Statuses) -> Vec<String> {
    let mut places = BTreeMap::<_, Vec<_>>::new();
    statuses.ours().for_each(|heard| places.entry(heard.1.id).or_default().push(place(heard)));
    let copied = places.into_iter().filter(|(_, places)| places.len() > 1);
    copied
        .map(|(id, at)| {
            format!(
                "split: found copies of node {id} at {}, expected one; {KEEP_BOTH}",
                at.join(" and ")
            )
        })
        .collect()
}

/// The addresses that lead to no member.
fn of_addresses(statuses: &Statuses) -> Vec<String> {
    let rows = statuses.rows();
    let is_said = |at: &str, why: &str| {
        rows.iter()
            .any(|row| row.status.as_ref().is_err_and(|said| row.address == at || said == why))
    };
    let silent = statuses.silent.iter().filter(|(at, why)| !is_said(at, why));
    let outside = statuses
        .ours()
        .filter(|(_, status)| rows.iter().all(|row| row.id != status.id))
        .map(|(at, status)| {
            let why = if status.is_removed {
                "it was removed"
            } else {
                "it has not joined yet, or was removed"
            };
            format!(
                "node {} at {at} is no member: {}",
                status.id,
                status.halted.as_deref().unwrap_or(why)
            )
        });
    silent.map(|(at, why)| format!("no member answers at {at}: {why}")).chain(outside).collect()
}

/// A halted member counts as present, because its halt names a remedy that loses nothing.
fn lost_quorum(statuses: &Statuses) -> Option<String> {
    let view =
        statuses.view().filter(|_| statuses.ours().all(|(_, status)| status.leader.is_none()))?;
    let mut voters = statuses.rows();
    voters.retain(|row| view.member(row.id).is_some_and(|member| member.kind != Kind::Learner));
    let (present, all) = (voters.iter().filter(|row| row.status.is_ok()).count(), voters.len());
    (all > 0 && present <= all / 2).then(|| {
        format!(
            "no quorum: found {present} of {all} voters, expected {}; give `--at` all addresses, \
             or start the others with their folders. If those are lost for ever, the last resort \
             is `squallctl wal revive` on a survivor's folder, which may lose the latest writes",
            all / 2 + 1
        )
    })
}

#[cfg(test)]
mod tests {
    use squall_raft::{Applying, ClusterId, LogIndex, Machine, NodeId, Raft};

    use super::*;

    #[derive(Default, serde::Serialize, serde::Deserialize)]
    struct Nothing;

    impl Machine for Nothing {
        type Command = ();
        type Answer = ();
        fn apply(&mut self, (): (), _: &Applying) {}
    }

    /// The status of a node that leads alone, as a release without origins tells it.
    async fn alone(id: u64, address: &str) -> Status {
        let (_, members) = Raft::<Nothing>::cluster_in_memory(1).await.unwrap();
        members[0].apply(()).await.unwrap();
        let mut status = members[0].status();
        (status.cluster, status.id, status.origin, status.start) =
            (ClusterId(7), NodeId(id), None, None);
        (status.members[0].id, status.members[0].address) = (NodeId(id), Some(address.to_owned()));
        status
    }

    fn said(both: [&Status; 2]) -> String {
        let mut statuses = Statuses::default();
        for (at, status) in ["a:1", "b:1"].into_iter().zip(both) {
            statuses.note(at, vec![(at.to_owned(), Ok(status.clone()))]);
        }
        all(&statuses).join("\n")
    }

    #[tokio::test]
    async fn splits_under_one_id_are_named_and_two_ways_to_one_node_are_none() {
        let mut one = alone(1, "a:1").await;
        assert_eq!(said([&one, &one]), "");
        assert!(said([&one, &alone(1, "b:1").await]).contains("copies of node 1 at a:1"));
        assert!(said([&one, &alone(2, "b:1").await]).contains("bootstrapped with one id"));
        let mut other = one.clone();
        (one.start, other.start) = (Some(1), Some(2));
        assert!(said([&one, &other]).contains("copies of node 1"));
        (one.origin, other.origin) = (Some(1), Some(2));
        assert!(said([&one, &other]).contains("bootstrapped with one id"));
    }

    #[tokio::test]
    async fn two_members_that_answer_and_have_no_connection_are_named() {
        let (mut one, mut other) = (alone(1, "a:1").await, alone(2, "b:1").await);
        one.members.extend(other.members);
        other.members = one.members.clone();
        assert_eq!(said([&one, &other]), "");
        other.members[0].breaker = Some(Breaker::Open);
        assert!(said([&one, &other]).starts_with("nodes 1 and 2 have no connection"));
    }

    #[tokio::test]
    async fn differing_answers_count_only_for_members_that_compare_no_states() {
        let mut one = alone(1, "a:1").await;
        one.members[0].differs_at = Some(LogIndex(5));
        assert!(said([&one, &one]).ends_with("at entry 5"));
        one.start = Some(1);
        assert_eq!(said([&one, &one]), "");
    }
}
