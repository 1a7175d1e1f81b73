//! A node that hears a member of an older release does without what that release lacks: purges,
//! leases and reads at followers.
//!
//! That member is the present engine behind the older release's network format, so it would come to
//! no harm. The rule is judged until an admin request changes the place of that member. Not here:
//! the format (`arena::madsim`).

use std::collections::BTreeSet;

use squall_checkers::violation::{Property, Violation};
use squall_raft::message::{Body, Message};
use squall_raft::observation::Observation;
use squall_raft::server::codec::{KINDS_AT_FIRST, KINDS_WITH_CHANGES, KINDS_WITH_DETAILS};

use super::{At, Check, Fact, Known, broken, position};
use crate::fault_model::checks::changed_member;

/// The older members that each node has heard.
#[derive(Clone, Debug, Default)]
pub struct Releases {
    /// A node and an older member, both in their present boots.
    heard: BTreeSet<(u64, u64)>,
}

impl Check<Fact<'_>, Known<'_>> for Releases {
    #[inline(always)] // The caller knows the kind of the fact, so a single arm remains.
    fn judge(
        &mut self,
        At { node, .. }: At,
        fact: Fact<'_>,
        known: &Known<'_>,
    ) -> Option<Box<Violation>> {
        let driver = known.nodes.driver.as_ref()?;
        match fact {
            Fact::Sent { to, message } => return self.sent(node, to, message, driver.older_kinds),
            Fact::Took { from, message, .. }
                if driver.is_older(position(from), known.nodes.boot(from)) =>
            {
                let is_present = known.nodes.admissions.is_of_present_start(from, message);
                let may_have_left = known.nodes.has_regrouped && changed_member(known.sight, from);
                self.heard.extend((is_present && !may_have_left).then_some((node, from)));
            }
            Fact::Observed(observation) => {
                return self.observed(node, observation, driver.older_kinds);
            }
            Fact::Booted => self.forget(node),
            _ => {}
        }
        None
    }
}

impl Releases {
    /// Judges what a node reports.
    #[inline]
    fn observed(
        &mut self,
        node: u64,
        observation: &Observation,
        kinds: u64,
    ) -> Option<Box<Violation>> {
        let (property, what) = match observation {
            Observation::Purged { .. } if kinds == KINDS_AT_FIRST => {
                (Property::Liveness, "purges its log")
            }
            Observation::ReadByLease { .. } if kinds < KINDS_WITH_CHANGES => {
                (Property::Linearizability, "relies on its lease")
            }
            // A leader's snapshot leaves no choice.
            Observation::LogReplaced { .. } => {
                self.forget(node);
                return None;
            }
            Observation::MembersChanged { .. } => {
                self.heard.clear();
                return None;
            }
            _ => return None,
        };

        let (_, older) = self.heard.iter().find(|(by, _)| *by == node)?;
        broken(
            property,
            node,
            &format!("{what}, and knows that node {older} runs an older release"),
        )
    }

    /// Judges a message that leaves a node. The driver would drop this question, and the reads
    /// would wait for ever.
    #[inline]
    fn sent(&self, node: u64, to: u64, message: &Message, kinds: u64) -> Option<Box<Violation>> {
        let is_unknown =
            matches!(message.body, Body::RequestReadIndex { .. }) && kinds < KINDS_WITH_DETAILS;
        if !is_unknown || !self.heard.contains(&(node, to)) {
            return None;
        }
        broken(
            Property::Liveness,
            node,
            &format!("asks for a read index, and knows that node {to} runs an older release"),
        )
    }

    /// Forgets what a node has heard and said.
    fn forget(&mut self, node: u64) {
        self.heard.retain(|(by, from)| *by != node && *from != node);
    }
}
