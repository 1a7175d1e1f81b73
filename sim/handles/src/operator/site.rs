//! The deployment as its operator intends it: the place, the address and the command line of each
//! machine.
//!
//! Not here: the state of the machines, and the way towards this intention ([`super::jobs`]).

use std::ops::RangeInclusive;
use std::time::Duration;

use squall_raft::types::{ClusterId, NodeId};

use super::Operator;
use super::folders::Kind;
use super::launch::{Launch, Role};
use crate::Cx;
use crate::entropy::Stream;
use crate::extras::{Deployment, PlanExtras};
use crate::fault_model::Excuse;
use crate::fault_model::calm::calm_despite;
use crate::host::{Balancing, Directory};
use crate::plan::Plan;
use crate::run::sight::position;
use crate::scenario::{Join, Nanos, What};

/// The name at which clients outside connect. It leads to the balancer, or to all machines.
pub const ENTRANCE: &str = "service:7000";

const SHARED_NAME: &str = "peers:7000";
const BALANCER: &str = "10.9.9.9:7000";
const STRANGERS_NAME: &str = "staging:7000";

/// The versions of the state machine.
pub(super) const OLD: u32 = 1;
pub(super) const NEW: u32 = 2;

/// The purpose of a machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Place {
    #[default]
    Off,
    Voter,
    Learner,
    /// It runs until its member is removed.
    Leaving,
}

impl Place {
    pub const fn is_wanted(self) -> bool {
        matches!(self, Self::Voter | Self::Learner)
    }
}

/// The intention for one machine.
#[derive(Clone, Copy, Default)]
pub(super) struct Slot {
    pub place: Place,
    /// True if lists, the shared name and the balancer lead to it. A join waits until most of these
    /// machines vote.
    pub is_listed: bool,
    /// True if its node waits to be added.
    pub is_manual: bool,
    pub version: u32,
    /// The machine after whose join this one is switched off.
    pub successor: Option<u64>,
    /// The numbers in its IP address and in its name. The name stays when the member moves.
    pub host: u64,
    name: u64,
    /// The time from which names lead to its address.
    named_ns: u64,
}

#[derive(Clone)]
pub(super) struct Site {
    pub settings: Deployment,
    /// True while the command lines must bootstrap nothing.
    pub is_wrong: bool,
    /// True once no machine had the old version. There is no way back then.
    pub is_upgraded: bool,
    /// True once a machine has got the old version after that, or an old learner may have been left
    /// behind.
    pub is_late: bool,
    pub fixed_id: Option<ClusterId>,
    slots: Vec<Slot>,
    /// The number of addresses that were given out.
    pub hosts: u64,
    balancing: Balancing,
    directory: Directory,
    /// The state of each slot in the directory: its host, its name, and whether it is named and
    /// listed.
    published: Vec<(u64, u64, bool, bool)>,
}

fn ip(host: u64) -> String {
    format!("10.0.{}.{}:7000", host / 256, host % 256)
}

fn name(number: u64) -> String {
    format!("db{number}:7000")
}

impl Site {
    pub fn new(plan: &Plan, directory: Directory, draws: &mut Stream) -> Self {
        let settings = PlanExtras::of(plan).deployment.unwrap_or_default();
        let members = plan.nodes.saturating_sub(settings.spare).max(1);
        let voters = members.saturating_sub(settings.learners).max(1);
        let mut site = Self {
            settings,
            is_wrong: settings.wrong_until.0 > 0,
            is_upgraded: !settings.begins_old,
            is_late: false,
            fixed_id: Some(ClusterId(draws.between(1, 999))).filter(|_| settings.fixed_id),
            slots: (0..plan.nodes).map(|_| Slot::default()).collect(),
            hosts: 0,
            balancing: if draws.below(2) == 0 { Balancing::Random } else { Balancing::RoundRobin },
            directory,
            published: Vec::new(),
        };

        for machine in 1..=members {
            site.install(
                machine,
                if machine <= voters { Place::Voter } else { Place::Learner },
                0,
                draws,
            );
        }

        if settings.join == Join::Balancer && draws.below(2) == 0 {
            site.directory.exclude(crate::outside(plan));
        }
        site.publish(0);
        site
    }

    pub fn all(&self) -> RangeInclusive<u64> {
        1..=self.slots.len() as u64
    }

    pub fn slot(&self, machine: u64) -> &Slot {
        &self.slots[position(machine)]
    }

    pub fn slot_mut(&mut self, machine: u64) -> &mut Slot {
        &mut self.slots[position(machine)]
    }

    /// The machines with such a slot.
    pub fn with(&self, fits: fn(&Slot) -> bool) -> Vec<u64> {
        self.all().filter(|machine| fits(self.slot(*machine))).collect()
    }

    pub fn wanted(&self) -> Vec<u64> {
        self.with(|slot| slot.place.is_wanted())
    }

    pub fn voters(&self) -> Vec<u64> {
        self.with(|slot| slot.place == Place::Voter)
    }

    pub fn newest_version(&self) -> u32 {
        if self.is_upgraded || self.slots.iter().any(|slot| slot.version == NEW) {
            NEW
        } else {
            OLD
        }
    }

    /// Returns whether the operator would start the old version now.
    pub const fn may_go_back(&self) -> bool {
        !self.is_upgraded || self.settings.stale && self.settings.begins_old
    }

    pub fn go_back(&mut self, machine: u64) {
        self.slot_mut(machine).version = OLD;
        self.is_late |= self.is_upgraded;
    }

    /// Makes a machine a new one, with a name and an address that nobody has had.
    pub fn install(&mut self, machine: u64, place: Place, now_ns: u64, draws: &mut Stream) {
        self.hosts += 1;
        let (version, is_listed) = (self.newest_version(), place == Place::Voter);
        *self.slot_mut(machine) =
            Slot { place, is_listed, version, name: self.hosts, ..Slot::default() };
        self.put_at(machine, self.hosts, now_ns, draws);
    }

    pub fn put_at(&mut self, machine: u64, host: u64, now_ns: u64, draws: &mut Stream) {
        let named_ns = now_ns + draws.between(0, self.settings.late_names.0);
        *self.slot_mut(machine) = Slot { host, named_ns, ..*self.slot(machine) };
    }

    /// The address that a machine's member tells.
    pub fn address(&self, machine: u64) -> String {
        let slot = self.slot(machine);
        if self.settings.join == Join::Names { name(slot.name) } else { ip(slot.host) }
    }

    /// Returns whether an address is that of a machine, in any spelling.
    pub fn is_at(&self, machine: u64, address: &str) -> bool {
        address == ip(self.slot(machine).host) || address == name(self.slot(machine).name)
    }

    /// Ends the settings that must bootstrap nothing.
    pub fn correct(&mut self) {
        self.is_wrong = false;
        self.published.clear();
    }

    /// Brings addresses, names and the balancer up to date.
    pub fn publish(&mut self, now_ns: u64) {
        let present = Vec::from_iter(
            self.slots
                .iter()
                .map(|slot| (slot.host, slot.name, slot.named_ns <= now_ns, slot.is_listed)),
        );
        if present == self.published {
            return;
        }

        for (host, number, ..) in std::mem::replace(&mut self.published, present) {
            [ip(host), name(number)].iter().for_each(|address| self.directory.unbind(address));
        }
        let (mut all, mut shared) = (Vec::new(), Vec::new());
        for (machine, &(host, number, is_named, is_listed)) in
            (1..).zip(&self.published).filter(|(_, slot)| slot.0 > 0)
        {
            self.directory.bind(&ip(host), NodeId(machine));
            self.directory.name(&name(number), Vec::from_iter(is_named.then(|| ip(host))));
            all.extend(is_named.then(|| ip(host)));
            shared.extend((is_named && is_listed).then(|| ip(host)));
        }

        self.directory.name(
            ENTRANCE,
            if self.settings.join == Join::Balancer { vec![BALANCER.to_owned()] } else { all },
        );
        self.directory.name(SHARED_NAME, shared.clone());
        self.directory.balance(
            BALANCER,
            shared,
            if self.is_wrong { Balancing::PrefersLocal } else { self.balancing },
        );
    }

    /// The usual command line of a machine.
    fn launch(&self, machine: u64) -> Launch {
        let (settings, slot, mut listed) =
            (&self.settings, self.slot(machine), self.with(|slot| slot.is_listed));
        let (count, is_shared) =
            (listed.len(), matches!(settings.join, Join::Name | Join::Balancer));
        let has_uneven_lists =
            self.is_wrong && matches!(settings.join, Join::List | Join::Names) && count >= 3;
        listed.retain(|other| !has_uneven_lists || !slot.is_listed || other.abs_diff(machine) <= 1);

        let mut join = match settings.join {
            Join::Name => vec![SHARED_NAME.to_owned()],
            Join::Balancer => vec![BALANCER.to_owned()],
            _ => listed.iter().map(|machine| self.address(*machine)).collect(),
        };
        if settings.join == Join::Names && machine.is_multiple_of(2) {
            join.reverse();
            join.extend(listed.iter().map(|other| ip(self.slot(*other).host)));
        }

        let finds_itself = slot.is_listed
            && count > 1
            && !self.is_wrong
            && !matches!(settings.join, Join::Seed | Join::Balancer);
        let advertises =
            if settings.all_interfaces { !finds_itself } else { settings.join == Join::Names };
        let given = |span: Nanos| (span.0 > 0).then(|| Duration::from_nanos(span.0));
        Launch {
            name: format!("n{machine}"),
            listen: if settings.all_interfaces { "0.0.0.0:7000".to_owned() } else { ip(slot.host) },
            advertise: advertises.then(|| self.address(machine)),
            join,
            expect_nodes: (is_shared && !self.is_wrong).then_some(count),
            voters: settings.counts_voters.then(|| self.voters().len()),
            may_found: !self.is_wrong || is_shared || has_uneven_lists,
            at_new_address: false,
            role: match slot.place {
                _ if slot.is_manual => Role::Added,
                Place::Learner => Role::Learner,
                _ => Role::Voter,
            },
            cluster: self.fixed_id,
            join_within: given(settings.join_within),
            snapshot_interval: given(settings.snapshot_interval),
            keep_running: settings.keep_running,
            log_store: settings.log_store,
            snapshot_store: settings.snapshot_store,
            version: slot.version,
        }
    }
}

impl Operator {
    /// The command line for the next start of a machine.
    pub(super) fn launch(&self, cx: &Cx<'_>, machine: u64) -> Launch {
        let (site, mut launch) = (&self.site, self.site.launch(machine));
        let ip_of = |machine| ip(site.slot(machine).host);
        match self.machine(machine).folder.kind {
            Kind::Stranger(cluster) => {
                site.directory.name(STRANGERS_NAME, vec![ip_of(machine)]);
                let at_new_address = self.machine(machine).folder.is_elsewhere;
                let listen = if at_new_address {
                    ip_of(machine).replace(":7000", ":7001")
                } else {
                    ip_of(machine)
                };
                let join = Vec::from_iter((!at_new_address).then(|| STRANGERS_NAME.to_owned()));
                let (name, version) = ("stranger".to_owned(), launch.version);
                Launch {
                    name,
                    listen,
                    join,
                    cluster,
                    version,
                    at_new_address,
                    may_found: true,
                    ..Launch::default()
                }
            }
            // Only copies that reach each other can notice it.
            Kind::SecondCopy => {
                let join = site.wanted().into_iter().map(ip_of).collect();
                Launch {
                    join,
                    advertise: Some(ip_of(machine)),
                    expect_nodes: None,
                    cluster: None,
                    ..launch
                }
            }
            _ => {
                // Nodes that give up so soon may never run at the same time.
                launch.join_within.take_if(|_| !cx.is_in_safety_phase());
                launch.may_found &= !(site.settings.found_once && self.cluster.is_some());
                if site.settings.join == Join::Seed {
                    launch.join = self
                        .seed_for(cx, machine)
                        .map_or(launch.join, |seed| Vec::from_iter(seed.map(ip_of)));
                }
                launch
            }
        }
    }

    /// The one machine that another one joins, or none for the first machine. `None` if only the
    /// full list is safe.
    #[expect(clippy::option_option, reason = "there are three cases")]
    fn seed_for(&self, cx: &Cx<'_>, machine: u64) -> Option<Option<u64>> {
        let is_first = self.site.slot(machine).host == 1 && self.generation == 0;
        if self.cluster.is_none() && self.generation == 0 {
            return Some((!is_first).then_some(1));
        }

        // A node without a list relies on a call from its former cluster.
        let calm_ns =
            calm_despite(cx, &|what, _| matches!(what, What::WipeDisk(_) | What::Renew(_)));
        let is_expected = cx.judge.operator.members().is_some_and(|members| {
            members
                .voters()
                .iter()
                .any(|id| members.address(*id) == Some(&ip(1)) && !self.changes.is_leaving(*id))
        });
        let is_called =
            is_expected && cx.judge.roster.leader().is_some() && calm_ns > super::SECOND_NS;
        if is_first && is_called && self.machine(machine).folder.kind == Kind::Empty {
            return Some(None);
        }

        let is_seed =
            |other: &u64| *other != machine && self.machine(*other).folder.kind == Kind::Joined;
        self.site.voters().into_iter().find(is_seed).map(Some)
    }

    /// Gives a list to an empty node without one, because a fault may keep its former cluster from
    /// calling.
    pub(super) fn guard_seed(&mut self, cx: &mut Cx<'_>) {
        for machine in self.site.wanted() {
            let state = self.machine(machine);
            let awaits_call = self.cluster.is_some()
                && state.folder.kind == Kind::Empty
                && state.launch.join.is_empty();
            if cx.excuses(Excuse::SeedWithoutList, awaits_call) {
                self.restart(cx, machine);
            }
        }
    }
}
