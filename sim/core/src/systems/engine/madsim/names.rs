//! Judges the addresses that servers dial. Each change of an address gives the same machine a new
//! name.
//!
//! One connection serves both sides, so the other side's dial would hide a stale address.

use squall_checkers::violation::{Property, Violation};
use squall_raft::applier::StateMachine;

use super::shared::lock;
use super::{Host, Madsim, env};

impl<M: StateMachine + Send + 'static> Madsim<M> {
    /// Resets all connections of a cluster at rest. Servers must then first dial the addresses in
    /// their logs, or else in their settings.
    pub(super) fn audit_names(&self) -> Option<Box<Violation>> {
        for one in 0..self.hosts.len() {
            self.shared.machine(one).dialled.clear();
            (0..one).for_each(|other| _ = self.shared.reset(one, other));
        }
        self.wait(1);
        self.hosts.iter().enumerate().find_map(|(at, host)| self.stale_name(at, host))
    }

    fn stale_name(&self, at: usize, host: &Host<M>) -> Option<Box<Violation>> {
        let members =
            lock(&host.server).as_ref()?.look(|node| Some(node.core()?.membership().clone()))?;
        self.shared.machine(at).dialled.iter().find_map(|(there, found)| {
            let (node, peer) = (host.id, self.hosts.get(*there)?.id);
            let expected =
                members.address(peer).map_or_else(|| env::address(*there), str::to_owned);
            (members.contains(peer) && *found != expected).then(|| {
                let found = format!(
                    "after the run, node {node} dials node {peer} at {found}, expected {expected}"
                );
                Violation::new(Property::Transport, found)
            })
        })
    }
}
