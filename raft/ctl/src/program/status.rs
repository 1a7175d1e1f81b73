//! The tables of `status` and `members`, and their JSON.

use serde_json::{Value, json};
use squall_raft::Status;
use squall_raft::status::{Kind, Member};

use super::statuses::{Row, Statuses};
use super::{Client, FAILED, Report, problems};
use crate::shown;

/// The cell of a value that is not known.
const NONE: &str = "-";

/// `own` is a problem of the operator's certificate.
pub(super) fn of_all(statuses: &Statuses, own: Option<String>) -> Report {
    let (answers, leader, any) = (statuses.rows(), statuses.leader(), statuses.view());
    let problems = Vec::from_iter(problems::all(statuses).into_iter().chain(own));
    let row = |Row { id, address, status }: &Row<'_>| {
        let (seen, status) = (any.and_then(|any| any.member(*id)), status.as_ref().ok());
        let role =
            status.map_or("silent".to_owned(), |status| match (&status.halted, status.role) {
                (Some(_), _) => "halted".to_owned(),
                (None, role) => role.map_or("starting".to_owned(), |role| role.to_string()),
            });
        vec![
            id.to_string(),
            cell(status.and_then(|status| status.name.as_ref())),
            cell(Some(address).filter(|address| !address.is_empty())),
            cell(seen.map(|member| member.kind)),
            role,
            cell(status.map(|status| status.term)),
            cell(status.map(|status| status.commit_index)),
            cell(status.map(|status| status.applied_index)),
            cell(status.map(|status| status.snapshot.index)),
            cell(seen.and_then(|member| member.lag)),
            cell(status.and_then(|status| status.version)),
            cell(status.and_then(|status| status.cluster_version)),
        ]
    };

    let head = [
        "ID", "NAME", "ADDRESS", "KIND", "ROLE", "TERM", "COMMIT", "APPLIED", "SNAPSHOT", "LAG",
        "VERSION", "WRITES",
    ];
    let machine = any.and_then(|any| any.machine.as_ref());
    let title = format!(
        "cluster {}{}",
        cell(any.map(|any| any.cluster)),
        machine.map(|name| format!(" of {name}")).unwrap_or_default()
    );
    let verdict = if problems.is_empty() { "no problems".to_owned() } else { problems.join("\n") };
    let object = |Row { id, address, status }: &Row<'_>| {
        let error = status.as_ref().err().map(ToString::to_string);
        json!({
            "id": id.0,
            "address": address,
            "status": status.as_ref().ok().copied().map(status_json),
            "error": error
        })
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
    let text = table(
        &["ID", "ADDRESS", "KIND", "LAG", "LAST CONTACT", "BREAKER"],
        members.iter().map(row),
    );
    Report::done(text, json!({ "members": Vec::from_iter(members.iter().map(member_json)) }))
}

/// One line about what a call may be waiting for.
pub(super) async fn progress(client: &Client) -> String {
    let statuses = Statuses::of_members(client).await;
    let mut parts = problems::of_members(&statuses);
    for member in statuses
        .leader()
        .iter()
        .flat_map(|leader| &leader.members)
        .filter(|member| member.kind == Kind::Learner)
    {
        parts.extend(member.lag.map(|lag| format!("node {} lacks {lag} entries", member.id)));
    }

    for (_, status) in &statuses.heard {
        parts.extend(
            status
                .snapshot_bytes_done
                .map(|bytes| format!("node {} is at {} MiB of a snapshot", status.id, bytes >> 20)),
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
        "version": status.version,
        "cluster_version": status.cluster_version,
        "problems": Vec::from_iter(
            status.problems.iter()
                .map(|problem| json!({ "kind": problem.kind.name(), "text": problem.text }))
        ),
    })
}

fn member_json(member: &Member) -> Value {
    json!({
        "id": member.id.0,
        "address": member.address,
        "kind": member.kind.to_string(),
        "lag": member.lag,
        "last_contact_ms":
            member.last_contact.map(|span| u64::try_from(span.as_millis()).unwrap_or(u64::MAX)),
        "breaker": member.breaker.map(|breaker| breaker.to_string()),
        "differs_at": member.differs_at.map(|index| index.0),
    })
}

fn cell(value: Option<impl ToString>) -> String {
    value.map_or_else(|| NONE.to_owned(), |value| shown::name(&value.to_string()).into_owned())
}

fn table(head: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let rows = Vec::from_iter(
        [Vec::from_iter(head.iter().map(ToString::to_string))].into_iter().chain(rows),
    );
    let width = |column: usize| {
        rows.iter().map(|row| row[column].chars().count()).max().unwrap_or_default()
    };
    let line = |row: &Vec<String>| {
        let cells =
            row.iter().enumerate().map(|(column, cell)| format!("{cell:0$}  ", width(column)));
        String::from_iter(cells).trim_end().to_owned()
    };
    Vec::from_iter(rows.iter().map(line)).join("\n")
}
