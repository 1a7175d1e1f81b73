//! Anomalies of each node's disk, as far as events show them: reasons to halt, and marks.
//!
//! These records are kept even without checks, because restarts of nodes depend on them. Not here:
//! the judgement ([`squall_checkers::recoverability`]).

use std::collections::BTreeMap;

use squall_checkers::recoverability::{FoundRot, GaveUp};

use super::marks::Marks;
use super::position;
use crate::disk::{Disk, DiskAnomaly, DiskFault, FaultOutcome, PowerLoss, SlipKind};
use crate::scenario::Mark;

/// The records of all disks.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Disks {
    nodes: Vec<Notes>,
    /// The number of faults that the atlas forbade, by kind.
    suppressed: BTreeMap<&'static str, u64>,
    power_losses: u64,
    /// The operations that lasting faults have hit, and those that the atlas has spared, by node
    /// and kind of fault.
    effects: BTreeMap<(u64, &'static str), (u64, u64)>,
    /// True if any disk has ever lacked promised data, or done something other than it was told.
    has_spoilt: bool,
}

/// The record of one disk.
#[derive(Clone, Copy, Debug, Default)]
struct Notes {
    /// An operation of any boot went wrong.
    has_failed: bool,
    /// An operation of this boot failed.
    failed: bool,
    /// An operation of this boot found no room.
    no_room: bool,
    /// An operation of this boot did something other than it was told.
    strange: bool,
    /// The node led when an operation went wrong.
    led: bool,
    /// The syncs that have succeeded since an operation gave a wrong result. A node may restart
    /// before its halt is judged.
    syncs_since_error: Option<u64>,
    /// This boot has read its disk, and taken part.
    came_up: bool,
    /// A write went astray, and no power loss has shown intact media since. The page cache may hide
    /// its loss.
    wrote_astray: bool,
    /// A failed sync has dropped a new name. A power loss may then bring back a file that was
    /// repaired.
    has_forgotten_name: bool,
    /// The media lack promised data.
    broken: bool,
    /// They did so, and no process that took part has left them intact since.
    was_broken: bool,
    /// The folder is an older copy or an empty one, which other members refuse.
    is_impostor: bool,
}

impl Disks {
    pub fn new(nodes: u64) -> Self {
        Self {
            nodes: (0..nodes).map(|_| Notes::default()).collect(),
            suppressed: BTreeMap::new(),
            power_losses: 0,
            effects: BTreeMap::new(),
            has_spoilt: false,
        }
    }

    pub const fn suppressed(&self) -> &BTreeMap<&'static str, u64> {
        &self.suppressed
    }

    pub const fn power_losses(&self) -> u64 {
        self.power_losses
    }

    fn of(&mut self, node: u64) -> Option<&mut Notes> {
        self.nodes.get_mut(usize::try_from(node.checked_sub(1)?).ok()?)
    }

    /// True if the media lacked promised data when they were last checked.
    pub fn is_broken(&self, node: u64) -> bool {
        self.nodes.get(position(node)).is_some_and(|notes| notes.broken)
    }

    fn look(&mut self, node: u64, disk: &Disk) {
        if let Some(notes) = self.of(node) {
            (notes.broken, notes.has_forgotten_name) =
                (!disk.is_intact(), disk.has_forgotten_name());
            notes.was_broken |= notes.broken;
            self.has_spoilt |= notes.broken;
        }
    }

    fn suppress(&mut self, kind: &'static str, count: u64, marks: &mut Marks) {
        if count > 0 {
            *self.suppressed.entry(kind).or_default() += count;
            marks.hit(Mark::FaultSuppressedByAtlas);
        }
    }

    /// Forgets the disk that was replaced.
    pub fn replaced(&mut self, node: u64) {
        if let Some(notes) = self.of(node) {
            *notes = Notes::default();
        }
    }

    /// Notes that an operator error has given a node an earlier folder.
    pub fn went_back(&mut self, node: u64, is_impostor: bool) {
        self.nodes[position(node)] = Notes { was_broken: true, is_impostor, ..Notes::default() };
        self.has_spoilt = true;
    }

    pub fn booted(&mut self, node: u64) {
        if let Some(notes) = self.of(node) {
            let may_hide_damage =
                notes.wrote_astray || notes.has_forgotten_name || notes.is_impostor;
            let is_repaired =
                std::mem::take(&mut notes.came_up) && !notes.broken && !may_hide_damage;
            notes.was_broken &= !is_repaired;
            (notes.failed, notes.no_room, notes.strange, notes.led) = (false, false, false, false);
        }
    }

    pub fn came_up(&mut self, node: u64) {
        if let Some(notes) = self.of(node) {
            notes.came_up = true;
        }
    }

    #[inline]
    pub fn synced(&mut self, node: u64) {
        if let Some(syncs) = self.of(node).and_then(|notes| notes.syncs_since_error.as_mut()) {
            *syncs += 1;
        }
    }

    /// The syncs that have succeeded since an operation gave a wrong result. `None` if none did.
    pub fn syncs_since_error(&self, node: u64) -> Option<u64> {
        self.nodes.get(position(node))?.syncs_since_error
    }

    /// Records an anomaly. The role is recorded now, because a leader steps down before it ends
    /// itself.
    pub fn touched(&mut self, node: u64, touch: DiskAnomaly, leads: bool, marks: &mut Marks) {
        let is_wrong = !matches!(touch, DiskAnomaly::OutOfOrder | DiskAnomaly::Spared);
        self.has_spoilt |= is_wrong;
        let (hit, spared) = self.effects.entry((node, cause(touch))).or_default();
        *(if touch == DiskAnomaly::Spared { spared } else { hit }) += 1;
        let Some(notes) = self.of(node) else { return };

        notes.led |= leads;
        notes.has_failed |= is_wrong;
        // A process cannot notice a lie.
        if is_wrong && touch != DiskAnomaly::Lied {
            notes.syncs_since_error = Some(0);
        }

        match touch {
            DiskAnomaly::Failed(_) => notes.failed = true,
            DiskAnomaly::NoRoom => notes.no_room = true,
            DiskAnomaly::Lied => {
                notes.strange = true;
                marks.hit(Mark::FsyncLied);
            }
            DiskAnomaly::ReadAstray => {
                notes.strange = true;
                marks.hit(Mark::ReadWentAstray);
            }
            DiskAnomaly::WroteAstray => {
                (notes.strange, notes.wrote_astray, notes.was_broken) = (true, true, true);
                marks.hit(Mark::WriteWentAstray);
            }
            DiskAnomaly::Spared => self.suppress("misdirect", 1, marks),
            DiskAnomaly::OutOfOrder => {}
        }
    }

    /// The operations of a node that faults of this kind have hit and spared. `None` for a fault
    /// that happens only once.
    pub fn effects(&self, node: u64, fault: &DiskFault) -> Option<(u64, u64)> {
        fault.lasts().then(|| self.effects.get(&(node, kind(fault))).copied().unwrap_or_default())
    }

    pub fn faulted(
        &mut self,
        node: u64,
        fault: &DiskFault,
        dealt: FaultOutcome,
        disk: &Disk,
        marks: &mut Marks,
    ) {
        self.look(node, disk);
        match dealt {
            FaultOutcome::Suppressed => self.suppress(kind(fault), 1, marks),
            FaultOutcome::Rotted { flipped, spared } => {
                self.suppress(kind(fault), spared, marks);
                marks.hit_if(flipped > 0, Mark::BitsRotted);
            }
            FaultOutcome::Done => marks.hit_if(*fault == DiskFault::Wipe, Mark::DiskWiped),
            FaultOutcome::Nothing => {}
        }
    }

    pub fn lost_power(&mut self, node: u64, loss: &PowerLoss, disk: &Disk, marks: &mut Marks) {
        self.power_losses += 1;
        self.look(node, disk);
        if let Some(notes) = self.of(node) {
            notes.wrote_astray &= notes.broken;
        }
        self.suppress("lost_promise", loss.spared, marks);
        marks.hit_if(loss.broken > 0, Mark::PromiseBroken);
        marks.hit_if(loss.garbage_sectors() > 0, Mark::TornSectorWithGarbage);
    }

    pub fn killed(&mut self, node: u64, disk: &Disk) {
        self.look(node, disk);
    }

    /// The facts about an entry that a running node found damaged.
    pub fn found_rot(&self, node: u64, at_ns: u64, index: u64) -> FoundRot {
        let notes = self.nodes.get(position(node)).copied().unwrap_or_default();
        let touched = notes.failed || notes.strange || notes.wrote_astray;
        FoundRot { node, at_ns, index, touched, intact: !notes.broken }
    }

    /// The facts that may justify a node that gave up, or lost its state.
    pub fn gave_up(&self, node: u64, at_ns: u64, reason: &str) -> GaveUp {
        let notes = self.nodes.get(position(node)).copied().unwrap_or_default();
        let touched = notes.failed || notes.no_room || notes.strange;
        GaveUp {
            node,
            at_ns,
            reason: reason.to_owned(),
            touched,
            intact: !notes.broken && !notes.is_impostor,
        }
    }

    /// Returns whether other members refuse the node's folder.
    pub fn is_impostor(&self, node: u64) -> bool {
        self.nodes.get(position(node)).is_some_and(|notes| notes.is_impostor)
    }

    /// Returns whether an operation of this boot went wrong.
    pub fn went_wrong(&self, node: u64) -> bool {
        let notes = self.nodes.get(position(node)).copied().unwrap_or_default();
        notes.failed || notes.no_room || notes.strange
    }

    /// Returns whether a misdirected write may still be missing.
    pub fn wrote_astray(&self, node: u64) -> bool {
        self.nodes.get(position(node)).is_some_and(|notes| notes.wrote_astray)
    }

    /// Returns whether the present process may have met damaged media.
    pub fn was_damaged(&self, node: u64) -> bool {
        self.nodes.get(position(node)).is_some_and(|notes| notes.was_broken)
    }

    /// Returns whether the disk has carried out every operation as it was told, in any boot.
    pub fn has_never_failed(&self, node: u64) -> bool {
        self.nodes.get(position(node)).is_some_and(|notes| !notes.has_failed && !notes.was_broken)
    }

    /// Returns whether any node may hold wrong data from any disk.
    pub const fn may_have_spoilt_data(&self) -> bool {
        self.has_spoilt
    }

    /// Records that a node gave up. Returns the facts that may justify it.
    pub fn halted(
        &mut self,
        node: u64,
        at_ns: u64,
        reason: &str,
        disk: &Disk,
        marks: &mut Marks,
    ) -> GaveUp {
        self.look(node, disk);
        let notes = self.nodes.get(position(node)).copied().unwrap_or_default();
        marks.hit_if(notes.led, Mark::LeaderHaltedByDisk);
        marks.hit_if(notes.failed, Mark::DiskErrorHaltedNode);
        marks.hit_if(notes.no_room, Mark::FullDiskHaltedNode);
        marks.hit_if(notes.broken, Mark::DamageHaltedNode);
        marks.hit_if(notes.broken && notes.wrote_astray, Mark::MisdirectedWriteReported);
        marks.hit_if(disk.is_wiped(), Mark::WipedNodeStayedOut);
        marks.hit_if(
            notes.is_impostor && !notes.broken && !self.went_wrong(node),
            Mark::ImpostorHalted,
        );
        self.gave_up(node, at_ns, reason)
    }
}

/// The kind of fault that causes an anomaly.
const fn cause(touch: DiskAnomaly) -> &'static str {
    match touch {
        DiskAnomaly::Failed(_) => "disk_errors",
        DiskAnomaly::NoRoom => "full_disk",
        DiskAnomaly::Lied => "lying_fsync",
        DiskAnomaly::ReadAstray | DiskAnomaly::WroteAstray | DiskAnomaly::Spared => "misdirect",
        DiskAnomaly::OutOfOrder => "reorder_disk",
    }
}

const fn kind(fault: &DiskFault) -> &'static str {
    match fault {
        DiskFault::Errors { .. } => "disk_errors",
        DiskFault::Full { .. } => "full_disk",
        DiskFault::Lying { .. } => "lying_fsync",
        DiskFault::Misdirect { .. } => "misdirect",
        DiskFault::Reorder => "reorder_disk",
        DiskFault::Rot { .. } => "bit_rot",
        DiskFault::RotIn { .. } => "rot_at",
        DiskFault::Wipe => "wipe_disk",
        DiskFault::Replace => "renew",
        DiskFault::Slip(SlipKind::LostTail) => "lose_tail",
        DiskFault::Slip(SlipKind::Backup) => "restore_backup",
        DiskFault::Slip(SlipKind::EmptyFolder) => "reinitialize",
        DiskFault::Slip(SlipKind::Clone | SlipKind::Original) => "clone_machine",
        DiskFault::Slip(SlipKind::FirstMembers) => "first_members",
    }
}
