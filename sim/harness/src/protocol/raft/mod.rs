//! The additions for a protocol that is a Raft: its reports, their judge, its operators, and the
//! demands on a healed cluster.
//!
//! Not here: the rules of the paper, which judge our own engine too (`systems::raft`).

pub(super) mod admin_requests;
pub(super) mod demands;
pub(super) mod judge;
pub(super) mod outages;
pub(super) mod renewals;
pub(super) mod reports;
