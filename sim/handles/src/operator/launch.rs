//! The command line of a machine: the settings of its builder, its stores, and the version of its
//! program.
//!
//! Not here: the engine's settings, which the plan has, and the choice of these values
//! ([`super::site`]).

use std::time::Duration;

use squall_raft::server::handle::{Builder, Replicated};
use squall_raft::types::ClusterId;

/// The way in which a node with an empty folder becomes a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// The node joins by itself, or bootstraps the cluster.
    #[default]
    Voter,
    /// `Builder::learner`.
    Learner,
    /// `Builder::wait_until_added`.
    Added,
}

/// The settings of one start. Most fields are named after a method of the builder.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Launch {
    pub(crate) name: String,
    pub(crate) listen: String,
    pub(crate) advertise: Option<String>,
    pub(crate) join: Vec<String>,
    pub(crate) expect_nodes: Option<usize>,
    pub(crate) voters: Option<usize>,
    pub(crate) may_found: bool,
    pub(crate) at_new_address: bool,
    pub(crate) role: Role,
    pub(crate) cluster: Option<ClusterId>,
    pub(crate) join_within: Option<Duration>,
    pub(crate) snapshot_interval: Option<Duration>,
    pub(crate) keep_running: bool,
    pub(crate) log_store: bool,
    pub(crate) snapshot_store: bool,
    /// The version of the state machine: 1 for the old one, 2 for the new one.
    pub version: u32,
}

impl Launch {
    /// Passes all settings but the stores and the version to a builder.
    pub fn apply<M: Replicated>(&self, builder: Builder<M>) -> Builder<M> {
        let mut builder = builder
            .trust_the_network()
            .name(&self.name)
            .listen(&self.listen)
            .join(self.join.clone());
        builder = self.advertise.iter().fold(builder.may_found(self.may_found), Builder::advertise);
        builder = self.expect_nodes.into_iter().fold(builder, Builder::expect_nodes);
        builder = self.voters.into_iter().fold(builder, Builder::voters);
        builder = self.cluster.into_iter().fold(builder, Builder::cluster);
        builder = self.join_within.into_iter().fold(builder, Builder::join_within);
        builder = self.snapshot_interval.into_iter().fold(builder, Builder::snapshot_interval);
        if self.at_new_address {
            builder = builder.at_new_address(true);
        }

        if self.keep_running {
            builder = builder.keep_running_when_removed();
        }
        match self.role {
            Role::Voter => builder,
            Role::Learner => builder.learner(),
            Role::Added => builder.wait_until_added(),
        }
    }
}
