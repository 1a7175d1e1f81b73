//! The life of a deployment. So far all machines start at once with one list of addresses, and the operator does nothing.
#![allow(dead_code, clippy::all, clippy::pedantic, reason = "the operator is not here yet")]

mod launch;

use std::rc::Rc;

use squall_raft::types::NodeId;

pub use self::launch::Launch;
use super::hooks::HandleHooks;
use super::host::Directory;
use super::{Cx, Handles, process};
use crate::plan::Plan;
use crate::scenario::Capability;
use crate::system::{Notice, Proposal};

/// The name at which clients from outside connect.
pub const ENTRANCE: &str = "service:7000";

pub const CANNOT: &[Capability] = &[Capability::Wipe, Capability::Renewal, Capability::Slip, Capability::Members];

pub type Order = u64;
pub type Reply = u64;

#[derive(Clone)]
pub struct Life(Vec<String>);

impl Life {
    pub fn new(plan: &Plan, directory: &Directory) -> Self {
        let addresses = Vec::from_iter((1..=plan.nodes).map(|machine| format!("10.0.0.{machine}:7000")));
        addresses.iter().zip(1..).for_each(|(address, machine)| directory.bind(address, NodeId(machine)));
        directory.name(ENTRANCE, addresses.clone());
        Self(addresses)
    }

    pub fn launch(&self, machine: u64) -> Launch {
        let (name, listen) = (format!("n{machine}"), format!("10.0.0.{machine}:7000"));
        Launch { name, listen, join: self.0.clone(), may_found: true, version: 2, ..Launch::default() }
    }

    pub fn is_due(&self) -> bool {
        false
    }

    pub fn must_serve(&self, _: u64) -> bool {
        true
    }
}

impl HandleHooks {
    pub(super) fn life_notice(&mut self, _: &mut Cx<'_>, _: &Notice<'_, Handles>) {}

    pub(super) fn life_agrees(&mut self, _: &mut Cx<'_>, _: &Proposal<'_>) -> bool {
        true
    }

    pub(super) fn life_unmet(&self, _: &Cx<'_>) -> Option<String> {
        None
    }
}

pub async fn answer(_: Rc<process::Local>, order: Order) -> Reply {
    order
}
