//! A leader removes a voter that has been silent for long, if the cluster has more voters than [its
//! setting](crate::server::handle::Builder::voters).
//!
//! Such a voter remains when a new machine starts before an old one stops. It weakens the quorum,
//! and keeps an upgrade from ending.
//!
//! Not here: the voter that a joining node replaces
//! ([`crate::server::handle::start::replacement`]).

use crate::membership::Change;
use crate::scale::Scale;
use crate::server::client::probe::member_at;
use crate::server::cluster::Failure;
use crate::server::env::Env;
use crate::server::handle::Inner;
use crate::server::handle::start::replacement::long_silence;
use crate::status::{Kind, Member, Status};

/// Works until the task is aborted.
pub(in crate::server::handle) async fn watch<E: Env>(inner: &Inner<E>) {
    while let own = inner.status()
        && own.gossip.voters.is_some()
    {
        if surplus(&own, &[], inner.scale).is_some() {
            // The next round tries again.
            drop(remove_one(inner).await);
        }
        inner.pause(inner.scale.0).await;
    }
}

async fn remove_one<E: Env>(inner: &Inner<E>) -> Result<(), Failure> {
    let (before, mut running) = (inner.status(), Vec::new());
    for member in voters(&before).filter(|member| member.id != before.id) {
        let Some(address) = &member.address else { continue };
        let answer = member_at(&inner.env, address, Some(before.cluster), inner.scale).await.ok();
        running.extend(answer.filter(|status| status.id == member.id && status.halted.is_none()));
    }
    if surplus(&before, &running, inner.scale).is_none() {
        return Ok(());
    }

    // The voter may have returned during the questions, or a joining node may have replaced it.
    let members = inner.client.configuration(inner.client.deadline()).await?;
    let own = inner.status();
    let were_all_asked =
        !members.is_joint() && voters(&own).map(|it| it.id).eq(voters(&before).map(|it| it.id));
    if let Some(silent) = surplus(&own, &running, inner.scale).filter(|_| were_all_asked) {
        inner.client.change(Change::default().only_if(members).without(silent.id)).await?;
        tracing::warn!(
            target: "squall", node = own.id.0, "has removed the surplus {silent}, which was silent"
        );
    }
    Ok(())
}

fn voters(status: &Status) -> impl Iterator<Item = &Member> {
    status.members.iter().filter(|member| member.kind != Kind::Learner)
}

/// The voter that a leader should remove. `running` has the other voters that answer at their
/// addresses.
fn surplus<'a>(own: &'a Status, running: &[Status], scale: Scale) -> Option<&'a Member> {
    // While a cluster grows, its older members still have the lower number.
    let wanted =
        running.iter().filter_map(|other| other.gossip.voters).fold(own.gossip.voters?, usize::max);
    if !own.is_leader() || voters(own).count() <= wanted {
        return None;
    }
    let is_gone = |it: &&Member| {
        it.last_contact >= Some(long_silence(scale))
            && running.iter().all(|other| other.id != it.id)
    };
    voters(own).filter(is_gone).max_by_key(|member| member.last_contact)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::membership::Configuration;
    use crate::observation::RoleKind;
    use crate::status::Gossip;
    use crate::types::NodeId;

    fn status(id: u64, voters: Option<usize>) -> Status {
        Status {
            id: NodeId(id),
            gossip: Gossip { voters, ..Gossip::default() },
            ..Status::default()
        }
    }

    /// Node 1 leads four voters, and has not heard node 4 for 12 s.
    fn leaves(voters: Option<usize>, running: &[Status], election_seconds: u64) -> bool {
        let mut members = Member::all_of(
            &Configuration::of_voters([1, 2, 3, 4].map(NodeId)).expect("four voters"),
        );
        members[3].last_contact = Some(Duration::from_secs(12));
        let leader = Status { members, role: Some(RoleKind::Leader), ..status(1, voters) };
        surplus(&leader, running, Scale(election_seconds * 1_000_000_000)).is_some()
    }

    #[test]
    fn a_voter_leaves_only_if_it_is_surplus_for_all_and_long_gone() {
        assert!(leaves(Some(3), &[status(2, None), status(3, Some(3))], 1));
        assert!(!leaves(None, &[], 1));
        assert!(!leaves(Some(4), &[], 1));
        assert!(!leaves(Some(3), &[], 2), "the time grows with the election timeout");
        assert!(!leaves(Some(3), &[status(2, Some(5))], 1), "the cluster grows");
        assert!(!leaves(Some(3), &[status(4, Some(3))], 1), "it reads its disk");
    }
}
