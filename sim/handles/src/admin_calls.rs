//! The admin requests that change no members. A machine carries each one out by a public call of
//! its handle.
//!
//! Not here: membership changes ([`crate::operator`]).

use std::fmt;

use squall_raft::Failure;
use squall_raft::types::NodeId;

use crate::Cx;
use crate::report::Request;
use crate::run::faults::actions::Order;
use crate::service::Member;

#[derive(Clone, Copy, Debug)]
pub struct AdminCall {
    /// The place in the plan of the fault that requests it.
    pub fault: u32,
    call: Call,
}

#[derive(Clone, Copy, Debug)]
enum Call {
    Campaign,
    Snapshot,
    HandOver,
    HandOverTo(NodeId),
}

/// Sends an admin request to a machine, or to the one that leads.
pub(super) fn give(cx: &mut Cx<'_>, fault: u32, to: Option<u64>, order: &Order) {
    let Some(to) = to.or_else(|| cx.judge.roster.leader()) else { return };
    #[deny(clippy::wildcard_enum_match_arm)]
    let call = match *order {
        Order::Campaign => Call::Campaign,
        Order::Snapshot => Call::Snapshot,
        Order::HandOver(successor) => match cx.judge.roster.seat(successor).member {
            Some((_, id)) if successor != to => Call::HandOverTo(id),
            _ => Call::HandOver,
        },
        Order::Members { .. } | Order::Change { .. } => return,
        _ => unreachable!("clippy demands an arm for each variant"),
    };
    cx.request(NodeId(to), Request::AdminCall(AdminCall { fault, call }));
}

impl AdminCall {
    pub(super) async fn run(self, member: Option<Member>) -> Result<(), Failure> {
        let member = member.ok_or(Failure::Stopped)?;
        match self.call {
            Call::Campaign => member.campaign().await,
            Call::Snapshot => member.snapshot().await.map(drop),
            Call::HandOver => member.hand_over().await.map(drop),
            Call::HandOverTo(id) => member.hand_over_to(id).await.map(drop),
        }
    }
}

impl fmt::Display for AdminCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.call {
            Call::Campaign => f.write_str("campaign()"),
            Call::Snapshot => f.write_str("snapshot()"),
            Call::HandOver => f.write_str("hand_over()"),
            Call::HandOverTo(id) => write!(f, "hand_over_to({id})"),
        }
    }
}
