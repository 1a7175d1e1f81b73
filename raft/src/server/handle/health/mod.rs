//! Finds the problems of a running member that stop no call: lost files, members that lag,
//! certificates that expire, and a `tend` that panics.
//!
//! Not here: splits (`bootstrap/split_detection.rs`), and versions and differing states (`survey`).

pub(super) mod folder;

mod scrub;

mod lag;

mod tending;

use std::collections::BTreeMap;

use self::lag::{Lag, Position};
pub(super) use self::tending::tend;
use super::Inner;
use crate::node::{UnderWay, Work};
use crate::server::env::Env;
use crate::status::{Breaker, Kind, ProblemKind, Status};
use crate::types::NodeId;

/// The time between two looks.
const ROUND_NS: u64 = 1_000_000_000;

/// The interval while the member reads its disk. It is short, so that the first metrics are not
/// late.
const STARTING_NS: u64 = 100_000_000;

/// Looks at the member and reports its figures, until it has ended.
pub(super) async fn watch<E: Env>(inner: &Inner<E>) {
    let mut lags = Lags::default();
    // A member of a slow cluster may be behind for longer, so lags get only one of several looks.
    let mut rounds = (0..inner.scale.ns(ROUND_NS) / ROUND_NS).cycle();
    #[cfg(feature = "metrics")]
    let mut figures = super::maintenance::metrics::Figures::default();
    loop {
        note(
            inner,
            ProblemKind::Certificate,
            inner.env.certificate_problem().await.filter(|_| !mutant!(ExpiryUnreported)),
        );

        let snapshots = inner.running().map(|shared| shared.snapshots_under_way()).ok();
        let status = inner.status();
        if rounds.next() == Some(0) {
            note(
                inner,
                ProblemKind::Lagging,
                lags.look(&status, snapshots.as_deref().unwrap_or_default()),
            );
        }

        #[cfg(feature = "metrics")]
        figures.publish(&inner.status(), &inner.stats());
        match (status.role, snapshots) {
            (None, None) => return,
            (None, Some(_)) => inner.pause(STARTING_NS).await,
            (Some(_), _) => inner.pause(ROUND_NS).await,
        }
    }
}

pub(super) fn note<E: Env>(inner: &Inner<E>, kind: ProblemKind, text: Option<String>) {
    if let Some(shared) = inner.shared.upgrade() {
        shared.note_problem(kind, text);
    }
}

/// Each member watches its own state machine, and a leader the logs of the others.
#[derive(Default)]
struct Lags(BTreeMap<NodeId, Lag>);

impl Lags {
    /// Names the members that lag.
    fn look(&mut self, status: &Status, snapshots: &[UnderWay]) -> Option<String> {
        let mut before = std::mem::take(&mut self.0);
        status.role?;
        let mut lags = |node, done, missing| {
            let concerns = |work: &&UnderWay| {
                node == if let Work::Sending { to } = work.work { to } else { status.id }
            };
            let snapshot_bytes = snapshots
                .iter()
                .filter(concerns)
                .map(|work| work.bytes)
                .reduce(u64::saturating_add);
            self.0.entry(node).or_insert(before.remove(&node).unwrap_or_default()).look(Position {
                done,
                missing,
                snapshot_bytes,
            })
        };

        let (Status { id, applied_index, commit_index, last_index, .. }, mut lines) =
            (status, Vec::new());
        // A leader whose disk hangs steps down, unless it is the only voter. That one just commits
        // nothing.
        let votes_alone =
            status.members.iter().all(|member| member.id == *id || member.kind == Kind::Learner);
        let due = if votes_alone { last_index } else { commit_index };
        if lags(*id, applied_index.0, due.0.saturating_sub(applied_index.0)) {
            lines.push(format!(
                "node {id} does not catch up: it has applied {applied_index} of {due} entries; \
                 look for a slow or blocked command or read, and at its disk"
            ));
        }

        // A member that cannot be reached is reported as that.
        let reached =
            status.members.iter().filter(|member| member.breaker == Some(Breaker::Closed));
        for (peer, missing) in reached.filter_map(|member| Some((member.id, member.lag?))) {
            if lags(peer, last_index.0.saturating_sub(missing), missing) {
                lines.push(format!(
                    "node {peer} does not catch up: its log lacks {missing} of {last_index} \
                     entries; look at its disk, its network and its warnings"
                ));
            }
        }
        (!lines.is_empty() && !mutant!(LagUnreported)).then(|| lines.join("; "))
    }
}
