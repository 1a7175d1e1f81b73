//! The state of a program for people and for tools, as the public status of its member shows it.

use std::sync::PoisonError;

use serde_json::json;
use squall_raft::status::{Member, Status};

use super::outside;
use super::process::Local;
use crate::system::View;

pub(super) fn of(local: &Local) -> View {
    let (place, status) = match local.member() {
        Some(member) => (format!("serves at {}", member.address()), member.status()),
        None => (
            "starts".to_owned(),
            local.early.borrow().lock().unwrap_or_else(PoisonError::into_inner).clone(),
        ),
    };

    if status == Status::default() {
        let is_outside = local.config.me == outside(&local.config.plan);
        let line = if is_outside {
            "is the outside, where clients and the operator run"
        } else {
            "looks for its cluster"
        };
        return View { lines: vec![line.to_owned()], fields: json!({ "outside": is_outside }) };
    }

    let mut lines = vec![format!("{place} as {status}")];
    let Status {
        cluster,
        id,
        role,
        term,
        leader,
        last_index,
        commit_index,
        applied_index,
        members,
        problems,
        ..
    } = status;

    let named = |Member { id, kind, address, .. }| {
        format!("{id} ({kind} at {})", address.as_deref().unwrap_or("no address"))
    };
    lines.push(format!(
        "knows the members {}",
        Vec::from_iter(members.into_iter().map(named)).join(", ")
    ));
    lines.extend(
        problems
            .iter()
            .map(|problem| format!("has the problem `{}`: {}", problem.kind.name(), problem.text)),
    );

    let fields = json!({
        "cluster": cluster.0,
        "member": id.0,
        "role": role.map(|role| role.to_string()),
        "term": term.0,
        "leader": leader.map(|leader| leader.0),
        "last_index": last_index.0,
        "commit_index": commit_index.0,
        "applied_index": applied_index.0,
    });
    View { lines, fields }.with_state(local.config.service.shown_state(&local.env))
}
