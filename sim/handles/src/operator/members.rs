//! Compares the members with the operator's intention, and makes the calls that the nodes do not
//! make by themselves.
//!
//! Not here: the jobs that change the intention ([`super::jobs`]).

use squall_raft::membership::{Change, Configuration};
use squall_raft::server::cluster::Who;
use squall_raft::types::NodeId;

use super::admin_requests::{Answer, Call, Order, Reply};
use super::checks::fail;
use super::folders::Kind;
use super::jobs::Stage;
use super::site::{Place, Slot};
use super::{Operator, id_of};
use crate::fault_model::calm::may_have_been_silent;
use crate::report::Request;
use crate::{Cx, outside};

/// The operator's membership changes.
#[derive(Clone, Default)]
pub(super) struct Changes {
    /// The members that the operator removes.
    pub leaving: Vec<NodeId>,
    /// The members whose place the operator may have changed, at any time.
    pub touched: Vec<NodeId>,
    /// The members that have lost their place, at any time.
    pub removed: Vec<NodeId>,
    /// The members whose machines were switched off without a removal.
    pub abandoned: Vec<NodeId>,
    /// The maximum number of voters that a leader has named.
    pub voters_max: usize,
    /// The machine that makes the first call of the present job, if its fault names one.
    pub asked: Option<u64>,
    /// True if the present job calls `change` in place of the special methods.
    pub is_general: bool,
    open: Option<Open>,
}

/// A call without an answer.
#[derive(Clone)]
struct Open {
    call: Call,
    key: u64,
    via: u64,
    at_ns: u64,
    /// The places that it gives to members.
    goal: Vec<(NodeId, Place)>,
    /// True if nothing else can change these places.
    is_only_cause: bool,
}

impl Changes {
    pub fn is_leaving(&self, id: NodeId) -> bool {
        self.leaving.contains(&id)
    }

    pub const fn is_calling(&self) -> bool {
        self.open.is_some()
    }
}

pub(super) fn place_in(members: &Configuration, id: NodeId) -> Place {
    match (members.voters().contains(&id), members.learners().contains(&id)) {
        (true, _) => Place::Voter,
        (false, true) => Place::Learner,
        (false, false) => Place::Off,
    }
}

impl Operator {
    /// The first difference between the deployment and the intention, if there is one. A member may
    /// be down.
    pub(super) fn unfinished(&self, cx: &Cx<'_>) -> Option<String> {
        self.unfinished_but(cx, &[])
    }

    /// Like [`Self::unfinished`], but these members may remain without a machine.
    pub(super) fn unfinished_but(&self, cx: &Cx<'_>, orphans: &[NodeId]) -> Option<String> {
        let Some(members) = cx.judge.operator.members().filter(|members| !members.is_joint())
        else {
            return Some("the members are not settled".to_owned());
        };

        for machine in self.site.with(|slot| slot.place != Place::Off) {
            let (place, state) = (self.site.slot(machine).place, self.machine(machine));
            let what = match id_of(cx, machine).filter(|_| state.folder.kind == Kind::Joined) {
                _ if place == Place::Leaving => "has not left",
                _ if state.held_until_ns.is_some() => "has not shut down",
                None => "has not joined",
                Some(id) if place_in(members, id) != place => {
                    "has another place than its operator wants"
                }
                Some(id) if !members.address(id).is_some_and(|it| self.site.is_at(machine, it)) => {
                    "has a wrong address in the log"
                }
                Some(_) => continue,
            };
            return Some(format!("node {machine} {what}"));
        }

        let (found, wanted) = (
            members.members().iter().filter(|id| !orphans.contains(id)).count(),
            self.site.wanted().len(),
        );
        if found != wanted {
            return Some(format!("the cluster has {found} members for {wanted} machines"));
        }

        let is_changing = cx
            .judge
            .roster
            .leader()
            .is_some_and(|it| cx.judge.roster.seat(it).members.as_ref() != Some(members));
        (is_changing || self.changes.is_calling() || !matches!(self.stage, Stage::Idle))
            .then(|| "the operator's last call has not ended".to_owned())
    }

    /// Makes the next call, if one is needed.
    pub(super) fn change_members(&mut self, cx: &mut Cx<'_>) {
        let is_lost = |open: &Open| {
            cx.is_down(NodeId(open.via)) || self.machine(open.via).started_ns > Some(open.at_ns)
        };
        if self.changes.open.as_ref().is_some_and(|open| open.via <= cx.plan.nodes && is_lost(open))
        {
            self.changes.open = None;
        }

        let is_free = matches!(self.stage, Stage::Idle) && !self.changes.is_calling();
        let Some(members) =
            cx.judge.operator.members().filter(|members| is_free && !members.is_joint())
        else {
            return;
        };

        let (mut placed, mut awaited) = (Vec::new(), 0);
        for machine in self.site.wanted() {
            let (Slot { place, is_manual, .. }, kind) =
                (*self.site.slot(machine), self.machine(machine).folder.kind);
            match id_of(cx, machine).map(|id| (id, place_in(members, id))) {
                Some((_, now)) if now == place && kind == Kind::Joined => {}
                Some((id, now))
                    if now != place
                        && if kind == Kind::Joined { now != Place::Off } else { is_manual } =>
                {
                    placed.push((id, place, self.site.address(machine)));
                }
                _ => awaited += 1,
            }
        }

        // Votes are given before any is taken. A member without a folder may leave at any time.
        placed.retain(|(id, place, _)| {
            awaited == 0 || *place == Place::Voter || !members.contains(*id)
        });

        let next =
            placed.iter().find(|(_, place, _)| *place == Place::Voter).or(placed.first()).cloned();
        let is_last = awaited == 0 && placed.len() <= 1;
        let may_leave = |id: &NodeId| {
            members.contains(*id)
                && (is_last || self.site.all().all(|it| id_of(cx, it) != Some(*id)))
        };
        let is_alike = |old: &NodeId| {
            next.as_ref().is_none_or(|(_, place, _)| *place == place_in(members, *old))
        };
        let old = self.changes.leaving.iter().copied().find(may_leave).filter(is_alike);
        if next.is_none() && old.is_none() {
            return;
        }

        let goal = Vec::from_iter(
            next.iter().map(|(id, place, _)| (*id, *place)).chain(old.map(|id| (id, Place::Off))),
        );
        let is_reused = |address: &str| {
            self.site.wanted().iter().any(|machine| self.site.is_at(*machine, address))
        };
        let address = old
            .and_then(|id| members.address(id))
            .filter(|address| !is_reused(address) && self.draws.below(2) == 0);
        let call = match (next, address.map(Who::from).or(old.map(Who::Id))) {
            (next, _) if self.changes.is_general => {
                let change = next.map_or_else(Change::default, |(id, place, address)| {
                    let change = Change::default().at(id, &address);
                    if place == Place::Voter { change.voter(id) } else { change.learner(id) }
                });
                Call::Change(Box::new(old.into_iter().fold(change, Change::without)))
            }
            (Some((.., address)), Some(old)) => Call::Replace(old, address),
            (Some((_, Place::Voter, address)), None) => Call::Add(address),
            (Some((.., address)), None) => Call::AddLearner(address),
            (None, old) => Call::Remove(old.expect("one of the two is there")),
        };

        let drawn =
            self.changes.asked.take().unwrap_or_else(|| self.draws.between(1, cx.plan.nodes + 1));
        let can_call =
            cx.judge.roster.seat(drawn).serves && self.machine(drawn).folder.kind == Kind::Joined;
        self.call(cx, if can_call { drawn } else { outside(cx.plan).0 }, call, goal);
    }

    /// Lets a machine or the outside make a call that gives these places to members.
    pub(super) fn call(
        &mut self,
        cx: &mut Cx<'_>,
        via: u64,
        call: Call,
        goal: Vec<(NodeId, Place)>,
    ) {
        let key = self.draws.between(0, u64::MAX);
        let is_only_cause = goal.first().is_some_and(|(id, _)| !self.changes.touched.contains(id));
        self.changes.touched.extend(goal.iter().map(|(id, _)| id));
        self.changes.open =
            Some(Open { call: call.clone(), key, via, at_ns: cx.now_ns(), goal, is_only_cause });
        cx.request(NodeId(via), Request::Order(Order { call, key }));
    }

    /// Holds the result of a call against the committed members.
    pub(super) fn answered(&mut self, cx: &mut Cx<'_>, reply: &Reply) {
        let Some(Open { call, goal, is_only_cause, .. }) =
            self.changes.open.take_if(|open| open.key == reply.key)
        else {
            return;
        };

        let is_reached = cx
            .judge
            .operator
            .members()
            .is_some_and(|now| goal.iter().all(|(id, place)| place_in(now, *id) == *place));

        // A leader may have removed the same member as a surplus voter.
        let may_be_surplus = self.site.settings.counts_voters
            && may_have_been_silent(cx)
            && matches!(goal[..], [(_, Place::Off)]);
        let what = match &reply.result {
            Some(Ok(Answer::Backup(backup))) => return self.keep_backup(cx, backup),
            Some(Ok(Answer::Member(id))) if *id != goal[0].0 => {
                format!("has returned member {id}, and meant {}", goal[0].0)
            }
            Some(Ok(_)) if !is_reached => {
                "has succeeded, and no such change is committed".to_owned()
            }
            Some(Err(failure))
                if !failure.is_unknown() && is_only_cause && !may_be_surplus && is_reached =>
            {
                format!("has taken effect, and its failure denies that: {failure}")
            }
            _ => return,
        };
        fail(cx, "members", format!("the call {call} {what}"));
    }
}
