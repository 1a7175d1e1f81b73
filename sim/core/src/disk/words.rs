//! Faults of a disk in words, as sentences whose subject is the disk.

use super::{DiskAnomaly, DiskFault, FaultOutcome, SlipKind};

pub(crate) fn fault(fault: &DiskFault, outcome: FaultOutcome) -> String {
    let flipped = |planned: u64| {
        if let FaultOutcome::Rotted { flipped, .. } = outcome { flipped } else { planned }
    };
    let effect = match *fault {
        DiskFault::Errors { on, error, times, .. } => {
            let kinds = [
                (on.write, "writes"),
                (on.sync, "syncs"),
                (on.read, "reads"),
                (on.meta, "changes of the folder"),
            ];
            let kinds = Vec::from_iter(
                kinds.into_iter().filter_map(|(is_hit, name)| is_hit.then_some(name)),
            )
            .join(", ");
            format!(
                "will fail {} of its {kinds}: {error}",
                times.map_or("all".to_owned(), |times| times.to_string())
            )
        }
        DiskFault::Full { free_bytes } => format!("has only {free_bytes} free bytes"),
        DiskFault::Lying { .. } => "will only pretend to sync".to_owned(),
        DiskFault::Misdirect { reads, writes, .. } => {
            format!("will misdirect {reads} reads and {writes} writes")
        }
        DiskFault::Reorder => "will complete operations in any order".to_owned(),
        DiskFault::Rot { bits, .. } => format!("flips {} of its bits", flipped(bits)),
        DiskFault::RotIn { bits, segment, .. } => {
            format!("flips {} of the bits of {}", flipped(bits), segment.file_name())
        }
        DiskFault::Wipe => "loses all files".to_owned(),
        DiskFault::Replace => "is replaced by an empty one".to_owned(),
        DiskFault::Slip(kind) => slip(kind).to_owned(),
    };

    match outcome {
        FaultOutcome::Suppressed => {
            format!("is spared a fault that no cluster would survive ({effect})")
        }
        FaultOutcome::Nothing => format!("is not changed by a fault ({effect})"),
        FaultOutcome::Done | FaultOutcome::Rotted { .. } => effect,
    }
}

const fn slip(kind: SlipKind) -> &'static str {
    match kind {
        SlipKind::LostTail => "loses the last batch of its log",
        SlipKind::Backup => "is replaced by an older copy",
        SlipKind::EmptyFolder => "gets an empty folder, in which a log may begin",
        SlipKind::Clone => "is replaced by that of a clone",
        SlipKind::Original => "is the original again",
        SlipKind::FirstMembers => "is opened with other first members",
    }
}

pub(crate) fn anomaly(anomaly: DiskAnomaly) -> String {
    let words = match anomaly {
        DiskAnomaly::Failed(error) => return format!("fails an operation: {error}"),
        DiskAnomaly::NoRoom => "has no room for an operation",
        DiskAnomaly::Lied => "only pretends to sync",
        DiskAnomaly::ReadAstray => "reads from a wrong place",
        DiskAnomaly::WroteAstray => "writes to a wrong place",
        DiskAnomaly::Spared => "is spared a misdirected write",
        DiskAnomaly::OutOfOrder => "completes an operation before an earlier one",
    };
    words.to_owned()
}
