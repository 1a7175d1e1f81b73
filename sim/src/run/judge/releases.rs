//! A node that hears a member of an older release does without what that release lacks: purges, leases and reads at followers.
//!
//! That member is the present engine behind the older release's network format, so it would come to no harm. The rule is judged
//! until the members first change. Not here: the format (`arena::madsim`).

use std::collections::BTreeSet;

use squall_checkers::violation::{Property, Violation};
use squall_raft::message::{Body, Message};
use squall_raft::observation::Observation;
use squall_raft::server::codec::{KINDS_AT_FIRST, KINDS_WITH_CHANGES, KINDS_WITH_DETAILS};

use super::{Judge, broken, position};
use crate::arena::DriverLimits;

impl Judge {
    /// True if a node runs the first release, which has no snapshots and repairs nobody.
    pub(in crate::run) fn runs_first_release(&self, node: u64) -> bool {
        let boot = self.boots.get(position(node)).copied().unwrap_or_default();
        self.releases.driver.is_some_and(|driver| driver.older_kinds == KINDS_AT_FIRST && driver.is_older(position(node), boot))
    }

    /// True if a node runs that release again, after it was upgraded.
    pub(in crate::run) fn has_gone_back_before_snapshots(&self, node: u64) -> bool {
        self.runs_first_release(node) && self.boots.get(position(node)).is_some_and(|boot| *boot > 1)
    }
}

/// The older members that each node has heard.
#[derive(Clone, Debug, Default)]
pub(in crate::run) struct Releases {
    /// `None` if all nodes run the same release.
    driver: Option<DriverLimits>,
    /// A node and an older member, both in their present boots.
    heard: BTreeSet<(u64, u64)>,
    /// True once the members have changed. Nothing counts as heard from then on.
    has_regrouped: bool,
}

impl Releases {
    pub fn of(driver: DriverLimits) -> Self {
        Self { driver: (driver.older_nodes > 0).then_some(driver), ..Self::default() }
    }

    /// Notes a message that a node takes from the present boot of another one.
    #[inline]
    pub(super) fn took(&mut self, node: u64, from: u64, boot: u64) {
        if !self.has_regrouped && self.driver.is_some_and(|driver| driver.is_older(position(from), boot)) {
            self.heard.insert((node, from));
        }
    }

    /// Judges what a node reports.
    #[inline]
    pub(super) fn observed(&mut self, node: u64, observation: &Observation) -> Option<Box<Violation>> {
        let kinds = self.driver?.older_kinds;
        let (property, what) = match observation {
            Observation::Purged { .. } if kinds == KINDS_AT_FIRST => (Property::Liveness, "purges its log"),
            Observation::ReadByLease { .. } if kinds < KINDS_WITH_CHANGES => (Property::Linearizability, "relies on its lease"),
            // A leader's snapshot leaves no choice.
            Observation::LogReplaced { .. } => {
                self.forget(node);
                return None;
            }
            Observation::MembersChanged { .. } => {
                (self.heard, self.has_regrouped) = (BTreeSet::new(), true);
                return None;
            }
            _ => return None,
        };
        let (_, older) = self.heard.iter().find(|(by, _)| *by == node)?;
        broken(property, node, &format!("{what}, and knows that node {older} runs an older release"))
    }

    /// Judges a message that leaves a node. The driver would drop this question, and the reads would wait for ever.
    #[inline]
    pub(super) fn sent(&self, node: u64, to: u64, message: &Message) -> Option<Box<Violation>> {
        let is_unknown = matches!(message.body, Body::RequestReadIndex { .. }) && self.driver?.older_kinds < KINDS_WITH_DETAILS;
        if !is_unknown || !self.heard.contains(&(node, to)) {
            return None;
        }
        broken(Property::Liveness, node, &format!("asks for a read index, and knows that node {to} runs an older release"))
    }

    /// Forgets what a node has heard and said.
    pub(super) fn forget(&mut self, node: u64) {
        self.heard.retain(|(by, from)| *by != node && *from != node);
    }
}
