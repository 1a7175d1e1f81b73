//! The tables of `status` and `members`, their JSON, and the problems that they show.

use serde_json::{Value, json};
use squall_raft::status::{Kind, Member};
use squall_raft::{Failure, NodeId, Status};

use super::{Client, FAILED, Report};
use crate::shown;

type Answer = (NodeId, String, Result<Status, Failure>);

/// The cell of a value that is not known.
const NONE: &str = "-";

/// The status of the leader with the latest term. A former one may not know yet that it is deposed.
fn leader(answers: &[Answer]) -> Option<&Status> {
    answers
        .iter()
        .filter_map(|(.., status)| status.as_ref().ok())
        .filter(|status| status.is_leader())
        .max_by_key(|status| status.term)
}

pub(super) async fn of_all(client: &Client) -> Report {
    let answers = client.statuses().await;
    let (leader, problems) = (leader(&answers), problems(&answers));
    let any = leader.or_else(|| answers.iter().find_map(|(.., status)| status.as_ref().ok()));
    let row = |(id, address, status): &Answer| {
        let (seen, status) = (any.and_then(|any| any.member(*id)), status.as_ref().ok());
        let role = status.map_or("silent".to_owned(), |status| match (&status.halted, status.role) {
            (Some(_), _) => "halted".to_owned(),
            (None, role) => role.map_or("starting".to_owned(), |role| role.to_string()),
        });
        vec![
            id.to_string(),
            cell(status.and_then(|status| status.name.as_ref())),
            address.clone(),
            cell(seen.map(|member| member.kind)),
            role,
            cell(status.map(|status| status.term)),
            cell(status.map(|status| status.commit_index)),
            cell(status.map(|status| status.applied_index)),
            cell(status.map(|status| status.snapshot.index)),
            cell(seen.and_then(|member| member.lag)),
        ]
    };
    let head = ["ID", "NAME", "ADDRESS", "KIND", "ROLE", "TERM", "COMMIT", "APPLIED", "SNAPSHOT", "LAG"];
    let machine = any.and_then(|any| any.machine.as_ref());
    let title =
        format!("cluster {}{}", cell(any.map(|any| any.cluster)), machine.map(|name| format!(" of {name}")).unwrap_or_default());
    let verdict = if problems.is_empty() { "no problems".to_owned() } else { problems.join("\n") };
    let object = |(id, address, status): &Answer| {
        let error = status.as_ref().err().map(ToString::to_string);
        json!({ "id": id.0, "address": address, "status": status.as_ref().ok().map(status_json), "error": error })
    };
    Report {
        text: format!("{title}\n{}\n{verdict}", table(&head, answers.iter().map(row))),
        code: if problems.is_empty() { 0 } else { FAILED },
        json: json!({
            "cluster": any.map(|any| any.cluster.0),
            "machine": machine,
            "leader": leader.map(|leader| leader.id.0),
            "members": Vec::from_iter(answers.iter().map(object)),
            "problems": problems,
        }),
    }
}

fn problems(answers: &[Answer]) -> Vec<String> {
    let mut problems = Vec::from_iter(leader(answers).is_none().then(|| "no member leads".to_owned()));
    for (id, _, status) in answers {
        match status {
            Err(failure) => problems.push(format!("node {id} does not answer: {failure}")),
            Ok(Status { halted: Some(reason), .. }) => problems.push(reason.clone()),
            Ok(status) => {
                if status.leader.is_none() && leader(answers).is_some() {
                    problems.push(format!("node {id} does not hear the leader"));
                }
                let differing = status.members.iter().filter_map(|other| Some((other.id, other.differs_at?)));
                problems.extend(
                    differing
                        .map(|(other, at)| format!("the state of node {id} differs from that of node {other} at entry {at}")),
                );
            }
        }
    }
    problems
}

pub(super) fn members(members: &[Member]) -> Report {
    let row = |member: &Member| {
        let contact = member.last_contact.map(|span| format!("{} ms ago", span.as_millis()));
        vec![
            member.id.to_string(),
            cell(member.address.as_ref()),
            member.kind.to_string(),
            cell(member.lag),
            cell(contact),
            cell(member.breaker),
        ]
    };
    let text = table(&["ID", "ADDRESS", "KIND", "LAG", "LAST CONTACT", "BREAKER"], members.iter().map(row));
    Report::done(text, json!({ "members": Vec::from_iter(members.iter().map(member_json)) }))
}

/// One line about what a call may be waiting for.
pub(super) async fn progress(client: &Client) -> String {
    let answers = client.statuses().await;
    let mut parts = problems(&answers);
    for member in leader(&answers).iter().flat_map(|leader| &leader.members).filter(|member| member.kind == Kind::Learner) {
        parts.extend(member.lag.map(|lag| format!("node {} lacks {lag} entries", member.id)));
    }
    for status in answers.iter().filter_map(|(.., status)| status.as_ref().ok()) {
        parts.extend(
            status.snapshot_bytes_done.map(|bytes| format!("node {} is at {} MiB of a snapshot", status.id, bytes >> 20)),
        );
    }
    if parts.is_empty() { "all members answer".to_owned() } else { parts.join("; ") }
}

fn status_json(status: &Status) -> Value {
    json!({
        "name": status.name,
        "role": status.role.map(|role| role.to_string()),
        "term": status.term.0,
        "leader": status.leader.map(|leader| leader.0),
        "first_index": status.first_index.0,
        "last_index": status.last_index.0,
        "commit_index": status.commit_index.0,
        "applied_index": status.applied_index.0,
        "snapshot_index": status.snapshot.index.0,
        "members": Vec::from_iter(status.members.iter().map(member_json)),
        "halted": status.halted,
    })
}

fn member_json(member: &Member) -> Value {
    json!({
        "id": member.id.0,
        "address": member.address,
        "kind": member.kind.to_string(),
        "lag": member.lag,
        "last_contact_ms": member.last_contact.map(|span| u64::try_from(span.as_millis()).unwrap_or(u64::MAX)),
        "breaker": member.breaker.map(|breaker| breaker.to_string()),
        "differs_at": member.differs_at.map(|index| index.0),
    })
}

fn cell(value: Option<impl ToString>) -> String {
    value.map_or_else(|| NONE.to_owned(), |value| shown::name(&value.to_string()).into_owned())
}

fn table(head: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let rows = Vec::from_iter([Vec::from_iter(head.iter().map(ToString::to_string))].into_iter().chain(rows));
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or_default();
    let line = |row: &Vec<String>| {
        let cells = row.iter().enumerate().map(|(column, cell)| format!("{cell:0$}  ", width(column)));
        String::from_iter(cells).trim_end().to_owned()
    };
    Vec::from_iter(rows.iter().map(line)).join("\n")
}
