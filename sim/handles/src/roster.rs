//! The member on each machine, as its reports show it. Members draw their ids, and a run may see
//! several clusters.
//!
//! The roster is kept without checks, too, because the operator and the end of a run depend on it.

use squall_raft::membership::Configuration;
use squall_raft::observation::{Observation, RoleKind};
use squall_raft::types::{ClusterId, NodeId};

use super::report::{Exit, Report};
use crate::run::sight::position;

/// A machine with its present folder. A machine that is down keeps the last values of its node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Seat {
    pub member: Option<(ClusterId, NodeId)>,
    /// Tells the copies of a restored cluster apart.
    pub origin: Option<u64>,
    /// True if the present process has its handle.
    pub serves: bool,
    /// True if any process had a handle with this folder.
    pub has_served: bool,
    pub leads: bool,
    pub members: Option<Configuration>,
    /// The index of the entry that names these members.
    pub members_since: u64,
    pub term: u64,
    pub last: u64,
    pub commit: u64,
    pub applied: u64,
    /// The reason why a process has last exited, unless a later one has served.
    pub exit: Option<Exit>,
}

/// The seats of all machines, and one for the outside.
#[derive(Clone, Debug)]
pub(crate) struct Roster {
    seats: Vec<Seat>,
    main: Option<ClusterId>,
    /// The origin of the main cluster, once a member of it has booted. A stranger may have the same
    /// id.
    origin: Option<u64>,
}

impl Roster {
    pub fn new(machines: u64) -> Self {
        Self { seats: (0..=machines).map(|_| Seat::default()).collect(), main: None, origin: None }
    }

    pub fn seat(&self, machine: u64) -> &Seat {
        &self.seats[position(machine)]
    }

    /// The cluster of which progress is demanded. It is the first one, until the operator names
    /// another.
    pub const fn main(&self) -> Option<ClusterId> {
        self.main
    }

    pub const fn set_main(&mut self, cluster: ClusterId) {
        (self.main, self.origin) = (Some(cluster), None);
    }

    /// Returns whether a machine's folder belongs to the main cluster.
    pub fn is_of_main(&self, seat: &Seat) -> bool {
        seat.member.is_some_and(|(cluster, _)| Some(cluster) == self.main)
            && seat.origin == self.origin
    }

    /// The machines whose folders belong to the main cluster.
    pub fn of_main(&self) -> impl Iterator<Item = (u64, &Seat)> {
        (1..).zip(&self.seats).filter(|(_, seat)| self.is_of_main(seat))
    }

    /// The machine with a member's folder. Among copies it is the one that serves, or that knows
    /// most.
    pub fn machine_of(&self, cluster: ClusterId, id: NodeId) -> Option<u64> {
        let copies = (1..).zip(&self.seats).filter(|(_, seat)| seat.member == Some((cluster, id)));
        copies
            .max_by_key(|(_, seat)| (seat.serves, seat.term, seat.last))
            .map(|(machine, _)| machine)
    }

    /// The machine that leads the highest term of the main cluster.
    pub fn leader(&self) -> Option<u64> {
        self.of_main()
            .filter(|(_, seat)| seat.leads)
            .max_by_key(|(_, seat)| seat.term)
            .map(|(machine, _)| machine)
    }

    pub(super) fn reported(&mut self, machine: u64, report: &Report) {
        let seat = &mut self.seats[position(machine)];
        match *report {
            Report::Is { cluster, id, origin } => {
                if *self.main.get_or_insert(cluster) == cluster {
                    self.origin = self.origin.or(origin);
                }
                if (seat.member, seat.origin) != (Some((cluster, id)), origin) {
                    *seat = Seat { member: Some((cluster, id)), origin, ..Seat::default() };
                }
            }
            Report::Node(ref observation) => seat.observed(observation),
            Report::Members(ref members, since) => {
                (seat.members, seat.members_since) = (Some((**members).clone()), since)
            }
            Report::Serves => (seat.serves, seat.has_served, seat.exit) = (true, true, None),
            Report::Exits(ref exit) => seat.exit = Some(exit.clone()),
            _ => {}
        }
    }

    pub(super) fn ended(&mut self, machine: u64) {
        let seat = &mut self.seats[position(machine)];
        (seat.serves, seat.leads) = (false, false);
    }

    /// Remembers the member of a folder that comes back.
    pub(super) fn reseat(&mut self, machine: u64, seat: Seat) {
        self.seats[position(machine)] = seat;
    }

    /// Forgets the member of a machine that gets another folder.
    pub(super) fn vacate(&mut self, machine: u64) {
        self.seats[position(machine)] = Seat::default();
    }
}

impl Seat {
    fn observed(&mut self, observation: &Observation) {
        match *observation {
            Observation::Recovered { term, last, .. } => {
                (self.term, self.last, self.commit, self.applied) = (term.0, last.index.0, 0, 0);
            }
            Observation::TermAdopted { term } => self.term = term.0,
            Observation::RoleChanged { term, role } => {
                (self.term, self.leads) = (term.0, role == RoleKind::Leader)
            }
            Observation::Appended { id, .. } | Observation::LogReplaced { last: id, .. } => {
                self.last = id.index.0
            }
            Observation::Truncated { last, .. } => self.last = last.0,
            Observation::Committed { index, .. } => self.commit = index.0,
            Observation::Applied { index, .. } | Observation::Restored { index, .. } => {
                self.applied = index.0
            }
            _ => {}
        }
    }
}
