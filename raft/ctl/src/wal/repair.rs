//! `wal repair`: plans the changes that make a start accept a folder, and makes them if `--yes` is
//! given.
//!
//! `squall_raft::store::repair` plans the changes in the log, and checks them against the folder as
//! it would be afterwards. [`super::around`] repairs the files around the log. Both become one list
//! of steps ([`super::work`]). The steps are carried out under the server's lock, after all data
//! that they remove were copied.

use std::path::{Path, PathBuf};

use squall_raft::process::{DiskOp, DiskReply};
use squall_raft::server::files::{Disk, Files, Place, ReadOnly};
use squall_raft::store::format::{FileHeader, SECTOR_BYTES, SegmentId};
use squall_raft::store::repair::{Change, Next, Plan, Planner};
use squall_raft::store::{Identity, StoreError};

use super::around::{self, FolderRepair, What};
use super::survey::{self, AcceptsJson, BootJson, NO_SNAPSHOT, list};
use super::work::Work;
use super::{DAMAGED, messages, text};
use crate::{Refused, shell};

const WARNING: &str = "WARNING: acknowledged entries and votes may be lost by this. Afterwards the \
                       node must not vote, nor count towards a quorum, as who it was: remove it \
                       from its cluster, and let it join as a new member.";

/// The arguments of the command.
#[derive(Clone, Copy, Debug)]
pub(super) struct Wanted<'a> {
    pub dir: &'a Path,
    pub yes: bool,
    pub discard_acknowledged: bool,
    pub keep_in: Option<&'a Path>,
}

/// All problems that were found, and their repairs.
#[derive(Debug)]
pub(super) struct Diagnosis {
    folder_repairs: Vec<FolderRepair>,
    plan: Plan,
}

pub(super) fn repair(wanted: Wanted<'_>) -> Result<u8, Refused> {
    let place = Place::find(wanted.dir).map_err(|error| messages::refused(&error))?;
    if place.is_locked().map_err(|failure| messages::failed(&failure))? {
        return Err(messages::running(wanted.dir));
    }

    // The lock keeps servers from starting, so that the plan stays valid. Without `--yes` nothing
    // is created, not even the lock file.
    let mut files = if wanted.yes {
        Some(place.lock().map_err(|error| messages::refused(&error))?)
    } else {
        None
    };

    let found = match look(&place)? {
        Ok(found) => found,
        Err(error) => {
            messages::warn(&hopeless(&place, &error));
            return Ok(DAMAGED);
        }
    };

    messages::say(&found.describe(&place.log));
    if found.is_fine() && super::work::as_a_boot(&found.plan).all(|op| text::op(op).is_none()) {
        return end_with(&place, "there is nothing to do\n");
    }
    if found.is_blocked() {
        messages::warn("nothing was changed: see to what is said above first, then look again");
        return Ok(DAMAGED);
    }
    if found.plan.discards() && !wanted.discard_acknowledged {
        let command = Wanted { yes: true, discard_acknowledged: true, ..wanted }.command();
        messages::warn(&format!(
            "nothing was changed: this needs --discard-acknowledged, and after it the node must \
             join as a new member: {command}"
        ));
        return Ok(DAMAGED);
    }

    let Some(files) = &mut files else {
        messages::warn(&format!(
            "nothing was changed: --yes does it: {}",
            Wanted { yes: true, ..wanted }.command()
        ));
        return Ok(if found.is_accepted() { 0 } else { DAMAGED });
    };
    carry_out(&place, files, &found, wanted)?;
    verify(&place)
}

impl Wanted<'_> {
    /// The command line with these arguments.
    fn command(&self) -> String {
        let mut command = format!("{} wal repair {}", shell::command(), shell::quoted(self.dir));
        let flags = [(self.yes, " --yes"), (self.discard_acknowledged, " --discard-acknowledged")];
        flags.iter().filter(|(is_set, _)| *is_set).for_each(|(_, flag)| command += flag);
        command
            + &self
                .keep_in
                .map_or_else(String::new, |dir| format!(" --keep-in {}", shell::quoted(dir)))
    }
}

impl Diagnosis {
    /// Returns whether a start accepts the folder as it is.
    fn is_accepted(&self) -> bool {
        self.plan.remedies.is_empty()
            && self.folder_repairs.iter().all(|folder_repair| !folder_repair.is_refused)
    }

    /// Returns whether a start accepts the folder as it is, and the log will not be harmed later.
    fn is_fine(&self) -> bool {
        self.plan.remedies.is_empty() && self.folder_repairs.is_empty()
    }

    /// Returns whether there is a problem that only people can solve.
    pub fn is_blocked(&self) -> bool {
        self.folder_repairs
            .iter()
            .any(|folder_repair| matches!(folder_repair.what, What::Nothing(_)))
    }

    fn forecast(&self) -> AcceptsJson {
        AcceptsJson::from(&self.plan.forecast)
    }

    fn describe(&self, log: &Path) -> String {
        let mut out = String::new();
        for folder_repair in &self.folder_repairs {
            out += &format!("{}\n  {}\n", folder_repair.against, folder_repair.does());
        }
        for remedy in &self.plan.remedies {
            out += &format!("{}\n", messages::of_log(log, &remedy.against));
            remedy.changes.iter().for_each(|change| out += &format!("  {}\n", words(change)));
        }
        if self.plan.discards() {
            out += &format!("{WARNING}\n");
        }
        let then = if self.is_fine() { "" } else { "then " };
        out + then + &text::accepts(&self.forecast())
    }
}

fn hopeless(place: &Place, error: &StoreError) -> String {
    let log = shell::quoted(&place.log);
    if let StoreError::NoLog { .. } = error {
        return format!(
            "{log}: found no log\n\
             nothing was changed: if it is on a volume of its own, see that this is mounted there"
        );
    }
    let error = messages::of_log(&place.log, error);
    format!(
        "{error}\n\
         nothing was changed: no intact log is left without this; the node must join as a new \
         member, in a folder of its own"
    )
}

fn words(change: &Change) -> String {
    match change {
        Change::SetAside { file } => format!("take {file} out"),
        Change::Lengthen { file, len } => format!("make {file} {len} bytes long again, with zeros"),
        Change::Zero { file, from } => format!("overwrite {file} with zeros from byte {from} on"),
    }
}

/// Checks that the folder needs no further repair.
fn verify(place: &Place) -> Result<u8, Refused> {
    if look(place)?.is_ok_and(|found| found.is_fine()) {
        return end_with(place, "a boot accepts the log now\n");
    }
    messages::warn("a boot would still refuse the log, which is a bug of this command");
    Ok(DAMAGED)
}

/// Reports success, unless a boot lacks the snapshot of the intact log.
fn end_with(place: &Place, success: &str) -> Result<u8, Refused> {
    if let BootJson::Refuses { reason: NO_SNAPSHOT, error, .. } =
        survey::survey(place, |_, _| Ok(()))?.boot
    {
        messages::warn(&format!(
            "a boot halts all the same: {error}; only a backup of the snapshot helps"
        ));
        return Ok(DAMAGED);
    }
    messages::say(success);
    Ok(0)
}

/// Plans the repair. The inner error is the reason why there is no intact log to save.
pub(super) fn look(place: &Place) -> Result<Result<Diagnosis, StoreError>, Refused> {
    let mut disk = place.read_only();
    let (mut planner, mut op) = Planner::start(newest_identity(&mut disk)?);
    let plan = loop {
        let Ok(reply) = disk.execute(&op) else {
            return Err(Refused(
                disk.last_failure().map_or_else(String::new, |failure| messages::failed(failure).0),
            ));
        };
        match planner.step(reply) {
            Next::Do(next) => op = next,
            Next::Plan(plan) => break plan,
            Next::Hopeless(error) => return Ok(Err(error)),
        }
    };

    let named = list(&mut disk)?.iter().map(|(file, _)| around::boot_of(file)).max();
    let mut folder_repairs =
        around::folder_repairs(place, planner.last_boot().0.max(named.unwrap_or(0)));
    if folder_repairs.iter().any(|folder_repair| matches!(folder_repair.what, What::LastBoot(_))) {
        // The segments after the damage may show a later boot number.
        folder_repairs =
            around::folder_repairs(place, survey::survey(place, |_, _| Ok(()))?.greatest_boot);
    }
    Ok(Ok(Diagnosis { folder_repairs, plan }))
}

/// The identity in the newest intact header. The recovery refuses a mixture of several logs.
pub(super) fn newest_identity(disk: &mut ReadOnly) -> Result<Identity, Refused> {
    let files = list(disk)?.into_iter().filter(|(_, bytes)| *bytes >= SECTOR_BYTES as u64);
    let mut segments: Vec<_> =
        files.filter_map(|(file, _)| Some((SegmentId::parse(&file)?.unique, file))).collect();
    segments.sort_by(|one, other| other.cmp(one));
    for (_, file) in segments {
        let header = DiskOp::Read { file, offset: 0, len: SECTOR_BYTES as u64 };
        if let Ok(DiskReply::Bytes(bytes)) = disk.execute(&header)
            && let Some(Ok(header)) = bytes.first_chunk().map(FileHeader::decode)
        {
            return Ok(header.identity);
        }
    }
    Ok(Identity::default())
}

/// All steps, in a safe order: after each step, a start either refuses the folder or reads it like
/// the final one.
pub(super) fn work(place: &Place, found: &Diagnosis) -> Result<Work, Refused> {
    let mut work = Work::default();
    if let Some(server) = &place.server {
        found
            .folder_repairs
            .iter()
            .for_each(|folder_repair| folder_repair.add_to(&mut work, server));
    }
    work.follow(&place.log, &found.plan)?;
    Ok(work)
}

/// Copies all data that will be removed, and then carries out the repair.
fn carry_out(
    place: &Place,
    files: &mut Files,
    found: &Diagnosis,
    wanted: Wanted<'_>,
) -> Result<(), Refused> {
    let work = work(place, found)?;
    work.check_room(&place.log)?;
    let beside = || place.log.parent().unwrap_or(&place.log).to_owned();
    let above: PathBuf = wanted.keep_in.map_or_else(beside, Path::to_owned);
    let cut = work.keep(&above, &place.log).map_err(|error| {
        Refused(format!(
            "{error}\n\
             nothing was changed: copies of what goes are made first. Make room for them, or say \
             where there is some: {} --keep-in DIR",
            Wanted { keep_in: None, ..wanted }.command()
        ))
    })?;

    let kept = cut.map_or_else(String::new, |cut| {
        format!("the removed bytes are stored in {}\n", shell::quoted(cut.path()))
    });
    work.carry_out(place, files).map_err(|Refused(error)| {
        Refused(format!(
            "{error}\nthe repair is not finished, and nothing is lost\n{kept}to continue: {}",
            wanted.command()
        ))
    })?;
    messages::say(&kept);
    Ok(())
}
