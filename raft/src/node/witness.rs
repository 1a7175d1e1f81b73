//! A node that keeps no state machine, and the snapshots that such members get.
//!
//! The log says which members are witnesses. A node that becomes one drops its state. It cannot get
//! it back, so it halts if it is to join as another kind of member later: it would vote for entries
//! whose effect is lost.
//! Not here: what a witness does in elections ([`crate::core::witness`]).

use bytes::Bytes;

use super::applying::header;
use super::sending::Wanted;
use super::{EffectSink, HaltReason, Node, NodePhase, Running};
use crate::applier::snapshot::parts_for_witness;
use crate::applier::{Applier, StateMachine};
use crate::config::Config;
use crate::core::{self, Core, SnapshotInput};
use crate::message::SnapshotPart;
use crate::process::Effects;
use crate::store::snapshot::put_record;
use crate::types::{LocalTime, LogId, NodeId};

impl<S: StateMachine> Running<S> {
    /// True if the members by the log and the applier differ about this node.
    #[inline]
    pub(super) fn is_other_kind(&self) -> bool {
        self.seat
            .here()
            .is_some_and(|applier| applier.witness().is_some() != self.core.is_witness())
    }
}

impl<S: StateMachine> Node<S> {
    /// Drops the state of a node that has become a witness.
    #[cold]
    pub(super) fn change_kind(&mut self, out: &mut Effects<Self>) {
        let NodePhase::Running(running) = &mut self.phase else { return };
        let ((since, members), me) = (running.core.present_members(), self.config.raft.me);
        let now = members.incarnation(me.node).max(me.incarnation);
        let Some(applier) = running.seat.here_mut() else { return };

        match applier.witness() {
            // The change may still be undone until it is applied.
            None if since <= applier.applied() && !running.core.is_ahead_of_members() => {
                // The next job stays, because its entries follow the same index.
                *applier = Applier::of_witness(
                    self.config.machine.fresh(),
                    &self.config.raft.limits,
                    applier.applied(),
                    now,
                );
            }
            Some(witness) if members.contains(me.node) && now > witness => {
                self.halt(HaltReason::WitnessNeedsState, None, out);
            }
            _ => {}
        }
    }

    /// Sends the witnesses that need a snapshot one without a state. There is nothing to read for
    /// it.
    pub(super) fn send_to_witnesses(&mut self, now: LocalTime, out: &mut Effects<Self>) {
        let NodePhase::Running(running) = &mut self.phase else { return };
        let Running { core, outbox, waiting, snapshots, .. } = &mut **running;
        // Each part may make the core ask for the next one.
        while let Some(place) =
            snapshots.sending.place_of(|part| core.membership().is_witness(part.to))
            && let Some(Wanted { to, last, offset }) = snapshots.sending.take(place)
        {
            let part = part_for_witness(&self.config.raft, core, to, last, offset).map(Box::new);
            let mut sink = EffectSink { store: &mut self.store, outbox, waiting, snapshots, out };
            core.handle(now, core::Input::Snapshot(SnapshotInput::Read { to, part }), &mut sink);
        }
    }
}

/// A part of a snapshot for a witness; `None` if the log has another entry at this place, or none.
fn part_for_witness(
    config: &Config,
    core: &Core,
    to: NodeId,
    last: LogId,
    offset: u64,
) -> Option<SnapshotPart> {
    let mut file = Vec::new();
    put_record(
        &header(config, core, core.log().holds(last).then_some(last.index)?).encode(),
        &mut file,
    );
    for part in parts_for_witness(last.index, core.membership().incarnation(to)) {
        put_record(&part, &mut file);
    }
    let file_bytes = file.len() as u64;
    let end = offset.saturating_add(config.limits.append_bytes_max).min(file_bytes);
    let [from, end] = [offset, end].map(|at| usize::try_from(at).unwrap_or(usize::MAX));
    let bytes = Bytes::copy_from_slice(file.get(from..end).filter(|bytes| !bytes.is_empty())?);
    Some(SnapshotPart { last, file_bytes, offset, bytes })
}
