//! The operator's planned work. A job begins when the last one is done and all members serve, as
//! the manual demands. A hasty operator does not wait for members that are down.
//!
//! Other faults do not wait for a job. Not here: the calls that follow ([`super::members`]), and
//! new clusters ([`super::recovery`]).

use squall_raft::types::NodeId;

use super::admin_requests::{Call, Order};
use super::folders::Kind;
use super::recovery::Recovery;
use super::site::{NEW, OLD, Place, Slot};
use super::{Operator, folders, id_of};
use crate::Cx;
use crate::entropy::{Entropy, Owner};
use crate::report::Request;
use crate::run::faults::actions;
use crate::run::sight::position;
use crate::scenario::{Join, Mark, What};
use crate::system::SystemAction;

/// The work for one fault.
#[derive(Clone)]
pub(super) struct Job {
    /// The fault's place in the plan.
    pub fault: u32,
    pub machines: Vec<u64>,
    /// The new places of these machines, if the fault names them.
    places: Vec<Place>,
    asked: Option<u64>,
}

/// The step for which the present job waits.
#[derive(Clone, Default)]
pub(super) enum Stage {
    #[default]
    Idle,
    /// Its machines shut down since this time.
    Stopping(Job, u64),
    Recovering(Recovery),
}

impl Job {
    pub fn of(action: SystemAction<'_>) -> Option<Self> {
        let (fault, asked, machines, places) = match action {
            SystemAction::Deployment { fault, nodes, .. } => {
                (fault, None, nodes.to_vec(), Vec::new())
            }
            SystemAction::AdminRequest {
                fault,
                to,
                order: actions::Order::Members { nodes, .. },
            } => (fault, to, nodes.clone(), Vec::new()),
            SystemAction::AdminRequest {
                fault,
                to,
                order: actions::Order::Change { voters, learners, without },
            } => {
                let groups =
                    [(voters, Place::Voter), (learners, Place::Learner), (without, Place::Off)];
                let (machines, places) = groups
                    .iter()
                    .flat_map(|(all, place)| all.iter().map(|it| (*it, *place)))
                    .unzip();
                (fault, to, machines, places)
            }
            _ => return None,
        };
        Some(Self { fault, machines, places, asked })
    }
}

impl Operator {
    pub(super) fn work(&mut self, cx: &mut Cx<'_>) {
        match std::mem::take(&mut self.stage) {
            Stage::Stopping(job, _)
                if job.machines.iter().all(|machine| cx.is_down(NodeId(*machine))) =>
            {
                self.stopped(cx, &job)
            }
            Stage::Recovering(recovery) => self.recover(cx, recovery),
            stage => self.stage = stage,
        }

        if !self.site.is_upgraded && self.old_machine().is_none() {
            self.site.is_upgraded = true;
        }
        if !self.waiting.front().is_some_and(|job| self.may_begin(cx, job)) {
            return;
        }
        let Some(job) = self.waiting.pop_front() else { return };

        let (fault, key) = (job.fault, cx.plan.faults[job.fault as usize].key());
        self.draws = Entropy::new(cx.plan.seed)
            .stream(Owner::Operator, key.wrapping_add(job.machines.len() as u64));
        (self.changes.asked, self.changes.is_general) = (job.asked, self.draws.below(4) == 0);
        self.machines.iter_mut().for_each(|machine| machine.other_folders.forget_backups());
        let has_begun = self.begin_job(cx, job);
        cx.tried(fault, has_begun);
    }

    /// A machine that should serve, and has the old program.
    pub(super) fn old_machine(&self) -> Option<u64> {
        self.site.with(|slot| slot.place.is_wanted() && slot.version == OLD).first().copied()
    }

    /// After the healing, restarts one old member after the other with the new program. Otherwise
    /// newer commands would be refused for ever.
    pub(super) fn finish_upgrade(&mut self, cx: &mut Cx<'_>) {
        if cx.is_in_safety_phase() || !self.begins_old() {
            return;
        }
        let upgrade =
            (0..).zip(&cx.plan.faults).find(|(_, fault)| matches!(fault.what, What::Upgrade(_)));
        if let (Some(machine), Some((fault, _))) =
            (self.old_machine().filter(|_| self.is_whole(cx)), upgrade)
        {
            self.stop_for(
                cx,
                Job { fault, machines: vec![machine], places: Vec::new(), asked: None },
            );
        }
    }

    fn is_fit(&self, cx: &Cx<'_>, machine: u64) -> bool {
        cx.judge.roster.seat(machine).serves
            && !folders::is_damaged(cx, machine)
            && self.machine(machine).other_folders.is_idle()
    }

    pub(super) fn is_whole(&self, cx: &Cx<'_>) -> bool {
        cx.judge.roster.leader().is_some()
            && self.site.wanted().into_iter().all(|it| self.is_fit(cx, it))
            && self.unfinished(cx).is_none()
    }

    /// Returns whether a hasty operator begins a job. Members may be down, but each must be able to
    /// return with its folder.
    fn dares(&self, cx: &Cx<'_>, what: &What) -> bool {
        let orphans = match what {
            What::Restart(_) | What::Upgrade(_) | What::Rollback(_) => &self.changes.abandoned[..],
            What::Revive(_) | What::Unmount(_) | What::Stranger(_) => return false,
            _ => &[],
        };
        // The operator waits for a start that is in flight, or a rolling job would skip that
        // machine.
        let is_starting = |it: u64| !cx.judge.roster.seat(it).serves && !cx.faults().holds_down(it);
        let can_return =
            |it: u64| !folders::is_damaged(cx, it) && self.machine(it).other_folders.is_idle();
        self.site.wanted().into_iter().all(|it| can_return(it) && !is_starting(it))
            && self.unfinished_but(cx, orphans).is_none()
    }

    /// Members may also move while others join.
    fn may_begin(&self, cx: &Cx<'_>, job: &Job) -> bool {
        let what = &cx.plan.faults[job.fault as usize].what;
        if !matches!(what, What::Move { .. }) {
            return self.is_whole(cx) || self.site.settings.hasty && self.dares(cx, what);
        }

        let is_ready = |it: u64| match self.machine(it).folder.kind {
            Kind::Joined => {
                self.is_fit(cx, it)
                    && self.must_serve(it)
                    && self.machine(it).folder.removed_ns.is_none()
            }
            kind => kind == Kind::Joining && self.machine(it).other_folders.is_idle(),
        };

        matches!(self.stage, Stage::Idle)
            && !self.changes.is_calling()
            && self.site.with(|slot| slot.place != Place::Off).into_iter().all(is_ready)
            && job.machines.iter().any(|it| self.is_fit(cx, *it) || !self.must_serve(*it))
            && self
                .site
                .wanted()
                .into_iter()
                .all(|it| job.machines.contains(&it) || self.can_be_found(cx, it))
    }

    /// Returns whether members that move have the address of this one, in their list or in their
    /// log. Its own addresses of them become wrong, and the manual demands one right address
    /// between them.
    fn can_be_found(&self, cx: &Cx<'_>, machine: u64) -> bool {
        let logged = cx
            .judge
            .operator
            .members()
            .zip(id_of(cx, machine))
            .and_then(|(members, id)| members.address(id));
        self.site.slot(machine).is_listed && self.site.settings.join != Join::Seed
            || self.machine(machine).folder.kind != Kind::Joined
            || logged.is_some_and(|address| self.site.is_at(machine, address))
    }

    /// Returns false if the manual has no way to do the job, or if there is nothing to do.
    fn begin_job(&mut self, cx: &mut Cx<'_>, mut job: Job) -> bool {
        let what = &cx.plan.faults[job.fault as usize].what;
        match *what {
            What::Scale { machines, manual, .. } => {
                return self.scale(cx, machines.low, manual.low);
            }
            What::Members(_) | What::Change { .. } | What::Ask { .. } => {
                return self.rearrange(cx, &job);
            }
            What::Upgrade(_) => {
                job.machines.retain(|machine| self.site.slot(*machine).version == OLD)
            }
            What::Rollback(_) => job.machines.retain(|machine| {
                self.site.slot(*machine).version == NEW && self.site.may_go_back()
            }),
            _ => {}
        }

        job.machines.retain(|machine| cx.judge.roster.seat(*machine).serves);
        let Some(&first) = job.machines.first() else { return false };
        match *what {
            What::Restore(_) => return self.begin_restore(job),
            What::Revive(_) => return self.lose_quorum(cx, first),
            What::Unmount(_) | What::Stranger(_) => {
                return self.displace(cx, &job, matches!(what, What::Stranger(_)));
            }
            What::Move { .. } => {}
            _ if job.machines.len() > 1 => {
                self.waiting.push_front(Job { machines: job.machines.split_off(1), ..job.clone() })
            }
            _ => {}
        }

        if self.begin_surge(cx, first, what) {
            return true;
        }
        if let What::Replace { manual, .. } = *what {
            // A join needs a quorum of the old members.
            let is_needed =
                self.site.slot(first).place == Place::Voter && self.site.voters().len() < 3;
            match self.site.with(|slot| slot.place == Place::Off).first() {
                Some(&spare) if is_needed || manual.low && self.draws.below(2) == 0 => {
                    self.place(cx, spare, self.site.slot(first).place, manual.low);
                    return self.place(cx, first, Place::Off, false);
                }
                None if is_needed => return false,
                _ if self.draws.below(2) == 0 => cx.kill(NodeId(first)),
                _ => {}
            }
        }
        self.stop_for(cx, job);
        true
    }

    fn stop_for(&mut self, cx: &mut Cx<'_>, job: Job) {
        for &machine in &job.machines {
            self.machine_mut(machine).held_until_ns = Some(u64::MAX);
            self.shut_down(cx, machine);
        }
        self.stage = Stage::Stopping(job, cx.now_ns());
    }

    pub(super) fn shut_down(&mut self, cx: &mut Cx<'_>, machine: u64) {
        let seat = cx.judge.roster.seat(machine);
        if seat.serves {
            self.machine_mut(machine).is_told_to_stop = true;
            self.machine_mut(machine).led_term = seat.leads.then_some(seat.term);
            cx.request(
                NodeId(machine),
                Request::Order(Order { call: Call::Shutdown, key: self.draws.below(2) }),
            );
        }
    }

    /// Changes the machines of a job, which are all down, and lets them start.
    fn stopped(&mut self, cx: &mut Cx<'_>, job: &Job) {
        let first = job.machines[0];
        match cx.plan.faults[job.fault as usize].what {
            What::Upgrade(_) => self.site.slot_mut(first).version = NEW,
            What::Rollback(_) if self.site.may_go_back() => {
                self.site.go_back(first);
                cx.judge.sight.marks.hit(Mark::RolledBack);
            }
            What::Move { reuse, .. } => self.give_addresses(cx, &job.machines, reuse.low),
            What::Replace { manual, .. } => self.replace(cx, first, manual.low),
            _ => {}
        }
        for &machine in &job.machines {
            let pause_ns =
                self.draws.between(0, cx.plan.engine.election_timeout.high.0) * self.draws.below(2);
            self.machine_mut(machine).held_until_ns = Some(cx.now_ns() + pause_ns);
        }
    }

    /// With `reuse`, several machines exchange their addresses, and a single one gets an abandoned
    /// address.
    fn give_addresses(&mut self, cx: &Cx<'_>, machines: &[u64], reuse: bool) {
        let mut hosts =
            Vec::from_iter(machines.iter().map(|machine| self.site.slot(*machine).host));
        hosts.rotate_left(1);
        if hosts.len() == 1 {
            hosts = Vec::from_iter(
                (1..=self.site.hosts)
                    .rfind(|host| self.site.all().all(|it| self.site.slot(it).host != *host)),
            );
        }

        for (at, machine) in machines.iter().enumerate() {
            let old = hosts.get(at).copied().filter(|_| reuse);
            self.site.hosts += u64::from(old.is_none());
            self.site.put_at(
                *machine,
                old.unwrap_or(self.site.hosts),
                cx.now_ns(),
                &mut self.draws,
            );
        }
    }

    /// Puts a new machine in place of one that is down.
    fn replace(&mut self, cx: &mut Cx<'_>, machine: u64, is_manual: bool) {
        let place = self.site.slot(machine).place;
        // Without a full list, a join waits 10 s for the old voter. Most operators do not.
        let is_slow =
            !matches!(self.site.settings.join, Join::List | Join::Names) && self.draws.below(8) > 0;
        self.changes.touched.extend(id_of(cx, machine).filter(|_| is_slow));
        self.changes
            .leaving
            .extend(id_of(cx, machine).filter(|_| is_manual || is_slow || place == Place::Learner));
        self.site.slot_mut(machine).place = Place::Off;
        self.place(cx, machine, place, is_manual);
    }

    fn scale(&mut self, cx: &mut Cx<'_>, count: u64, is_manual: bool) -> bool {
        let before = self.site.wanted().len() as u64;
        for (machine, _) in
            self.site.with(|slot| slot.place == Place::Off).into_iter().zip(before..count)
        {
            self.place(cx, machine, Place::Voter, is_manual);
        }
        while let wanted = self.site.wanted()
            && wanted.len() as u64 > count
        {
            let machine = wanted[position(self.draws.between(1, wanted.len() as u64))];
            self.place(cx, machine, Place::Off, false);
        }
        self.site.wanted().len() as u64 != before
    }

    /// Gives machines the places that a job names, or drawn ones.
    fn rearrange(&mut self, cx: &mut Cx<'_>, job: &Job) -> bool {
        let mut has_changed = false;
        for (at, &machine) in job.machines.iter().enumerate() {
            let mut others = vec![Place::Voter, Place::Learner, Place::Off];
            others.retain(|place| *place != self.site.slot(machine).place);
            let stays = job.machines.len() > 1 && self.draws.below(2) == 0;
            let drawn = (!stays).then(|| others[position(self.draws.between(1, 2))]);
            if let Some(place) = job.places.get(at).copied().or(drawn) {
                let is_manual = self.draws.below(2) == 0;
                has_changed |= self.place(cx, machine, place, is_manual);
            }
        }
        has_changed
    }

    /// Changes the intention for a machine. Returns false if it has that place, or is the last
    /// voter.
    pub(super) fn place(
        &mut self,
        cx: &mut Cx<'_>,
        machine: u64,
        place: Place,
        is_manual: bool,
    ) -> bool {
        match (self.site.slot(machine).place, place) {
            (before, _)
                if before == place
                    || before == Place::Leaving
                    || self.site.voters() == [machine] =>
            {
                return false;
            }
            (Place::Off, _) => {
                self.site.install(machine, place, cx.now_ns(), &mut self.draws);
                self.site.slot_mut(machine).is_manual = is_manual;
                self.give_new_folder(cx, machine);
                if self.site.is_upgraded
                    && self.site.may_go_back()
                    && !is_manual
                    && self.draws.below(2) == 0
                {
                    self.site.go_back(machine);
                }
            }
            (_, Place::Off) => {
                self.site.slot_mut(machine).place = Place::Leaving;
                self.changes.leaving.extend(id_of(cx, machine));
            }
            _ => self.site.slot_mut(machine).place = place,
        }
        true
    }

    pub(super) fn switch_off(&mut self, cx: &mut Cx<'_>, machine: u64) {
        self.give_new_folder(cx, machine);
        *self.site.slot_mut(machine) = Slot::default();
    }
}
