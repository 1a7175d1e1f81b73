//! Collects the reports that concern the operator, who reads them after each step of the world.
//!
//! Not here: their judgement ([`super::checks`]), which needs the operator's intention.

use std::sync::Arc;

use squall_raft::membership::Configuration;
use squall_raft::observation::Observation;
use squall_raft::types::{LogId, NodeId};

use crate::calls;
use crate::report::Report;
use crate::roster::Roster;

/// An event at a machine.
#[derive(Clone)]
pub(super) enum News {
    Booted,
    Recovered,
    TookSnapshot(LogId),
    Serves,
    BackedUp(Arc<calls::Return>),
    /// A backup was refused after this many nanoseconds.
    BackupRefused(u64),
    /// The node accepts the messages of a start of this member from now on.
    Admits(NodeId),
    /// The node exits, and has led until now.
    ExitsAsLeader,
    /// The node leads the main cluster, and has replaced the first members by the second ones.
    Changed(Box<[Configuration; 2]>),
}

#[derive(Clone, Default)]
pub(crate) struct Inbox {
    pub(super) news: Vec<(u64, News)>,
    /// The last committed members of the main cluster, with the index of their entry.
    pub(super) committed: Option<(u64, Configuration)>,
}

impl Inbox {
    pub const fn is_due(&self) -> bool {
        !self.news.is_empty()
    }

    /// The last committed members of the main cluster.
    pub fn members(&self) -> Option<&Configuration> {
        self.committed.as_ref().map(|(_, members)| members)
    }

    /// Takes a report. The roster does not reflect it yet.
    pub fn reported(&mut self, machine: u64, report: &Report, roster: &Roster) {
        let seat = roster.seat(machine);
        let led = seat.members.as_ref().filter(|_| seat.leads && roster.is_of_main(seat));
        let news = match (report, led) {
            (Report::Is { .. }, _) => News::Booted,
            (Report::Node(Observation::Recovered { .. }), _) => News::Recovered,
            (Report::Node(Observation::SnapshotTaken { last, .. }), _) => News::TookSnapshot(*last),
            (Report::Node(Observation::Admitted { member, start: Some(_) }), _) => {
                News::Admits(*member)
            }
            (Report::Call(calls::Report::Returned(end)), _)
                if end.found().is_some_and(|found| !found.backup.is_empty()) =>
            {
                News::BackedUp(Arc::clone(end))
            }
            (Report::Call(calls::Report::Returned(end)), _) if end.is_refused_backup() => {
                News::BackupRefused(end.took_ns)
            }
            (Report::Serves, _) => News::Serves,
            (Report::Exits(_), Some(_)) => News::ExitsAsLeader,
            (Report::Members(after, since), Some(before)) => {
                self.commit(seat.commit, *since, after);
                News::Changed(Box::new([before.clone(), (**after).clone()]))
            }
            (Report::Node(Observation::Committed { index, .. }), Some(members)) => {
                return self.commit(index.0, seat.members_since, members);
            }
            _ => return,
        };
        self.news.push((machine, news));
    }

    fn commit(&mut self, index: u64, since: u64, members: &Configuration) {
        if since <= index && self.committed.as_ref().is_none_or(|(known, _)| *known < since) {
            self.committed = Some((since, members.clone()));
        }
    }
}
