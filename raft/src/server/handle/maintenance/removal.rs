//! Finds out from a peer that this member was removed. A member that was away until that entry was
//! purged cannot learn it from the log.
//!
//! A peer may be behind, and its last change may never be committed. So only a committed
//! configuration counts, and only if the peer has committed the index of the member's own.
//!
//! Not here: the choice of the peers, and the stop ([`crate::server::handle::maintenance`]).

use crate::membership::Configuration;
use crate::node::request::{Reply, Request};
use crate::server::client::{Client, Options};
use crate::server::connecting::cluster_pin::ClusterPin;
use crate::server::env::Env;
use crate::server::handle::Inner;
use crate::server::shared_node::report::log_removal;
use crate::status::Status;
use crate::types::{LogIndex, NodeId};

/// Time limit for the peer's answer.
const ANSWER_NS: u64 = 2_000_000_000;

impl<E: Env> Inner<E> {
    /// Notes the removal of this member, if the peer that has answered with this status can prove
    /// it. The peer must be [kin](crate::server::connecting::cluster_pin::are_kin), or its indexes
    /// mean nothing here.
    pub(in crate::server::handle) async fn ask_about_removal(&self, peer: &Status, address: &str) {
        if !self.has_joined() || self.hub.is_removed() || peer.member(self.id).is_some() {
            return;
        }

        // The status is the older answer, so an entry up to its commit index cannot have been
        // replaced in between.
        let options = Options::new(peer.cluster, peer.id, address);
        let client =
            Client::bound(self.env.clone(), options, ClusterPin::of_member(self.scale).into());
        let Ok(Reply::Members { since, members }) =
            client.ask(Request::Members, self.scale.ns(ANSWER_NS)).await
        else {
            return;
        };
        let Ok(shared) = self.running() else { return };

        let is_proved = shared.has_core_that(&|core| {
            let (own_since, own) = core.present_members();
            // A crash may have taken the entry that added it. A peer that lacks this entry, too,
            // proves nothing.
            let earlier = [LogIndex(own_since.0.saturating_sub(1)), core.log().head().index];
            let was_added = own.contains(self.id)
                || earlier.iter().any(|at| core.members_at(*at).contains(self.id));
            // Later changes may hide that entry here. A present leader has it in any case, because
            // it was committed.
            let has_all =
                own_since > LogIndex(0) && peer.is_leader() && peer.term >= core.hard_state().term;
            (was_added || has_all && !mutant!(BatchedRemovalMissed))
                && proves_removal(self.id, own_since, peer, since, &members)
        });

        if is_proved && !mutant!(RemovalOnlyFromLog) {
            log_removal(self.id, since);
            self.hub.note_removal();
        }
    }
}

/// `own_since` and `since` are the entries of the last configurations of this member and of the
/// peer.
fn proves_removal(
    me: NodeId,
    own_since: LogIndex,
    peer: &Status,
    since: LogIndex,
    members: &Configuration,
) -> bool {
    // The first members of a node stem from its settings, and from no entry.
    let is_committed =
        LogIndex(0) < since && since <= peer.commit_index && members.contains(peer.id);
    is_committed && own_since <= peer.commit_index && !members.contains(me)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_later_committed_configuration_is_proof() {
        let voters =
            |ids: [u64; 3]| Configuration::of_voters(ids.map(NodeId)).expect("three voters");
        let proves = |own_since, ids, since, commit| {
            let peer =
                Status { id: NodeId(4), commit_index: LogIndex(commit), ..Status::default() };
            proves_removal(NodeId(1), LogIndex(own_since), &peer, LogIndex(since), &voters(ids))
        };
        assert!(proves(10, [2, 3, 4], 20, 20));
        assert!(proves(25, [2, 3, 4], 20, 30), "its own last change was never committed");
        assert!(!proves(10, [1, 3, 4], 20, 20), "it is a member");
        assert!(!proves(10, [2, 3, 4], 20, 19), "the change may be lost");
        assert!(!proves(10, [2, 3, 4], 5, 9), "the peer is behind");
        assert!(!proves(0, [2, 3, 4], 0, 9), "these are the peer's settings");
        assert!(!proves(10, [2, 3, 5], 20, 20), "the peer still joins");
    }
}
