//! Follows the renewals of other members: their old folders count no more, and a renewal whose
//! entry was lost is repeated.
//!
//! Not here: the steps of the change ([`crate::core::membership`]).

use super::Context;
use super::handshake::{Contact, Identity};
use crate::applier::StateMachine;
use crate::core::Core;
use crate::core::role::Role;
use crate::greeting::Bootstrap;
use crate::observation::Observation;
use crate::types::NodeId;

/// A leader repeats a lost renewal after this many longest election timeouts. An operator may have
/// started the member first.
const RENEWAL_TIMEOUT: u64 = 10;

impl Identity {
    /// Marks the folders of members that the log renews. The mark outlives the entry, unless the
    /// entry is taken back.
    pub(super) fn note_renewals(&mut self, core: &Core) {
        let first_is_true = matches!(
            &self.record.bootstrap, Bootstrap::Bootstrapped(first) if *first == self.record.first
        );
        for known in &mut self.record.known {
            let members = core.membership();
            let is_taken_back = members.contains(known.node)
                && members.incarnation(known.node) <= known.incarnation;
            let is_renewed = !is_taken_back
                && (known.is_renewed
                    || core.has_renewed(known.node, known.incarnation, first_is_true));
            self.files.is_behind |=
                std::mem::replace(&mut known.is_renewed, is_renewed) != is_renewed;
        }
    }

    /// Finds a member that runs in a new incarnation, which the log does not have. The entry of its
    /// renewal was lost with a leader.
    pub(super) fn lost_renewal<S: StateMachine>(
        &mut self,
        context: &mut Context<'_, S>,
    ) -> Option<NodeId> {
        let (now, members) = (context.now, context.core.membership());
        let Role::Leader(leader) = context.core.role() else { return None };
        let patience_ns =
            context.config.timing.election_timeout_max_ns.saturating_mul(RENEWAL_TIMEOUT);
        let waits = |contact: &&mut Contact| {
            let is_silent = leader
                .progress(contact.node)
                .is_some_and(|progress| !progress.heard_at.is_within_ns(patience_ns, now));
            contact.heard.as_ref().is_some_and(|(_, claimed, since)| {
                is_silent
                    && *claimed > members.incarnation(contact.node)
                    && !since.is_within_ns(patience_ns, now)
            })
        };

        let contact = self.contacts.iter_mut().find(waits)?;
        let (greeting, incarnation, _) = contact.heard.as_ref()?;
        let tag = greeting.history.present().tag;
        if contact.reported.replace(tag) != Some(tag) {
            context.sink.out.observe(Observation::RenewalMissing {
                member: contact.node,
                incarnation: *incarnation,
            });
        }

        // A higher number cannot stem from one lost renewal. It may be a mistake in the settings.
        let is_next = incarnation.0 <= members.latest_incarnation().0.saturating_add(1);
        (is_next && leader.plan.is_none() && members.contains(contact.node)).then_some(contact.node)
    }
}
