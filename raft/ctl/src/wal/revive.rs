//! `wal revive`: begins a new cluster with the folder of one survivor, if `--unsafe-new-cluster` is
//! given.
//!
//! The old folder is only read. [`new_folder`] makes the new one.
//!
//! Not here: the content of the new log (`squall_raft::store::revival`).

use std::fs;
use std::path::{self, Path};

use bytes::Bytes;
use serde::Serialize;
use squall_raft::Native;
use squall_raft::membership::Configuration;
use squall_raft::server::env::Env as _;
use squall_raft::server::files::{Disk, Folder, OpenError, Place, ReadOnly};
use squall_raft::server::handle::revive_record;
use squall_raft::store::format::SegmentId;
use squall_raft::store::revival::{RevivalError, Survivor};
use squall_raft::store::{Identity, Options, StoreError};
use squall_raft::types::{ClusterId, LogId, LogIndex, NodeId};

use super::records::{self, Records};
use super::survey::{IdJson, IdentityJson, list};
use super::{DAMAGED, messages, new_folder, repair};
use crate::{Refused, shell};

const WARNING: &str = "WARNING: this is only for a cluster that has lost most of its members for \
                       ever. If they return, there are two clusters, and both accept writes. Never \
                       start a member of the old cluster again.";

const WARNING_OF_CUT: &str = "WARNING: if any member has applied the entries that are left out, \
                              acknowledged writes are lost. Stop all members of the old cluster, \
                              and never start one again.";

/// The arguments of the command.
#[derive(Clone, Copy, Debug)]
pub(super) struct Wanted<'a> {
    pub dir: &'a Path,
    pub out: &'a Path,
    pub cluster: Option<ClusterId>,
    pub before: Option<LogIndex>,
    pub unsafe_new_cluster: bool,
    pub discard_acknowledged: bool,
    pub json: bool,
}

/// The object of `--json`, which `raft/docs/wal.md` documents. Fields are never renamed.
#[derive(Debug, Serialize)]
struct RevivalJson {
    log: String,
    from: IdentityJson,
    members: Option<MembersJson>,
    committed: IdJson,
    last: IdJson,
    written: Option<WrittenJson>,
}

#[derive(Debug, Serialize)]
struct MembersJson {
    voters: Vec<u64>,
    outgoing: Vec<u64>,
    learners: Vec<u64>,
}

#[derive(Debug, Serialize)]
struct WrittenJson {
    folder: String,
    cluster: u64,
    node: u64,
    last: IdJson,
}

pub(super) fn revive(wanted: Wanted<'_>) -> Result<u8, Refused> {
    let place = Place::find(wanted.dir).map_err(|error| messages::refused(&error))?;
    check_out(wanted.out, &place)?;
    let _held = place.hold().map_err(|error| match error {
        OpenError::Locked { .. } => messages::running(wanted.dir),
        other => messages::refused(&other),
    })?;
    let mut disk = place.read_only();
    let records = Records::of(&place);
    let mut survivor = read(&mut disk, records.as_ref().and_then(|records| records.note.clone()))?;
    if let Some(objection) = records.and_then(|records| wanted.objection(&records, &survivor)) {
        messages::warn(&objection);
        return Ok(DAMAGED);
    }

    let left_out = match (&mut survivor, wanted.before) {
        (Ok(survivor), Some(before)) => end_before(survivor, before, &place.log)?,
        _ => String::new(),
    };
    let survivor = survivor.and_then(|survivor| match survivor.damaged() {
        Some(id) if !wanted.discard_acknowledged => Err(RevivalError::Damaged { id }),
        _ => survivor.without_damage(),
    });
    let mut survivor = match survivor {
        Ok(survivor) => survivor,
        Err(error) => return wanted.explain(&place, &disk, &error),
    };

    let old = survivor.identity().cluster;
    if wanted.cluster == Some(old) {
        return Err(RevivalError::SameCluster(old).into());
    }

    let mut found = RevivalJson::of(&place, &survivor);
    if !wanted.json {
        messages::say(&describe(&survivor, &place.log, &left_out));
    }

    if wanted.unsafe_new_cluster {
        let cluster = wanted.cluster.unwrap_or_else(|| drawn(old));
        let (identity, last, has_handle) = write(&mut survivor, cluster, &place, wanted.out)?;
        found.written = Some(WrittenJson::new(wanted.out, identity, last));
        if !wanted.json {
            messages::say(&new_folder::next_steps(
                wanted.out,
                identity.cluster,
                identity.me.node,
                has_handle,
            ));
        }
    } else {
        let command = Wanted { unsafe_new_cluster: true, ..wanted }.command();
        messages::warn(&format!("nothing was written: --unsafe-new-cluster does it: {command}"));
    }

    if wanted.json {
        messages::json(&found)?;
    }
    Ok(0)
}

impl Wanted<'_> {
    /// The command line with these arguments.
    fn command(&self) -> String {
        let (dir, out) = (shell::quoted(self.dir), shell::quoted(self.out));
        let mut command = format!("{} wal revive {dir} --out {out}", shell::command());
        if let Some(cluster) = self.cluster {
            command += &format!(" --cluster {cluster}");
        }
        if let Some(before) = self.before {
            command += &format!(" --before {before}");
        }
        let flags = [
            (self.discard_acknowledged, " --discard-acknowledged"),
            (self.json, " --json"),
            (self.unsafe_new_cluster, " --unsafe-new-cluster"),
        ];
        flags.iter().filter(|(is_set, _)| *is_set).for_each(|(_, flag)| command += flag);
        command
    }

    /// The reason why no cluster should begin with the records of a commit log, if it needs them.
    fn objection(
        &self,
        records: &Records,
        survivor: &Result<Survivor, RevivalError>,
    ) -> Option<String> {
        let (damage, others) =
            (records.damage.join("\n"), "nothing was written: take the folder of another member");
        match survivor {
            Err(RevivalError::NoSnapshot { .. }) if !records.checked => Some(records.describe()),
            Err(RevivalError::NoSnapshot { .. }) if !damage.is_empty() => {
                Some(format!("{damage}\n{others}, or restore a backup"))
            }
            Ok(survivor)
                if survivor.note_for(ClusterId(0)).is_some()
                    && !damage.is_empty()
                    && !self.discard_acknowledged =>
            {
                let command = Self { discard_acknowledged: true, ..*self }.command();
                Some(format!(
                    "{damage}\n{others}. To continue without the damaged records: {command}"
                ))
            }
            _ => None,
        }
    }

    /// Tells why no cluster can begin with the folder, and what may help.
    fn explain(&self, place: &Place, disk: &ReadOnly, error: &RevivalError) -> Result<u8, Refused> {
        let log = shell::quoted(&place.log);
        let others =
            "nothing was written: take the folder of another member, or an older copy of this one";
        let text = match (error, disk.last_failure()) {
            (RevivalError::Store(StoreError::Disk { .. }), Some(failure)) => {
                return Err(messages::failed(failure));
            }
            (RevivalError::Store(StoreError::NoLog { .. }), _) => {
                format!("{log}: found no log, expected that of a member")
            }
            (RevivalError::Store(error @ StoreError::NewerVersion { .. }), _) => {
                let error = messages::of_log(&place.log, error);
                format!(
                    "{error}\n\
                     nothing was written: run this command of the release that wrote the log"
                )
            }
            (RevivalError::Store(error), _) => {
                let (error, repair) =
                    (messages::of_log(&place.log, error), shell::quoted(self.dir));
                let command = shell::command();
                format!(
                    "{error}\n\
                     nothing was written: to see what can be done about it: {command} wal repair \
                     {repair}"
                )
            }
            (RevivalError::Damaged { id }, _) => {
                let command = Self { discard_acknowledged: true, ..*self }.command();
                format!(
                    "{log}: {error}\n{others}. To give up entry {} and all after it: {command}",
                    id.index
                )
            }
            (error, _) => format!("{log}: {error}\n{others}"),
        };
        messages::warn(&text);
        Ok(DAMAGED)
    }
}

/// Reads the log of a folder, whoever it belongs to. The inner error is the reason why no cluster
/// can begin with it.
fn read(
    disk: &mut ReadOnly,
    note: Option<Bytes>,
) -> Result<Result<Survivor, RevivalError>, Refused> {
    let identity = repair::newest_identity(disk)?;
    if !list(disk)?.iter().any(|(file, _)| SegmentId::parse(file).is_some()) {
        let Identity { cluster, me } = identity;
        return Ok(Err(StoreError::NoLog { cluster, me }.into()));
    }
    Ok(Survivor::read_with_note(Options::new(identity), note, &mut |op| disk.execute(op)))
}

/// Ends the log before an entry. Returns a line about the entries that are left out.
fn end_before(survivor: &mut Survivor, before: LogIndex, log: &Path) -> Result<String, Refused> {
    let last = survivor.last().index;
    survivor.end_before(before).map_err(|possible| {
        let because = match survivor.head().index {
            _ if before > last => {
                format!("the log ends with entry {last}; another member may have more")
            }
            LogIndex(0) => "no entry would be left".to_owned(),
            head => format!(
                "the snapshot includes all entries up to {head}; another member or a backup may \
                 have an older one"
            ),
        };
        let (log, (min, max)) = (shell::quoted(log), possible.into_inner());
        Refused(format!(
            "{log}: found `--before {before}`, expected {min} to {max}, because {because}"
        ))
    })?;

    Ok(if before > last {
        String::new()
    } else {
        format!("the entries {before} to {last} are left out\n")
    })
}

/// Checks that the new folder can be made without a change of anything else.
fn check_out(out: &Path, old: &Place) -> Result<(), Refused> {
    new_folder::check(out)?;
    let absolute = path::absolute(out).map_err(messages::about(out))?;
    let above =
        absolute.ancestors().find_map(|above| fs::canonicalize(above).ok()).unwrap_or_default();
    let log = fs::canonicalize(&old.log).ok();
    let is_within = old.server.iter().chain(&log).any(|old| above.starts_with(old));
    if is_within { Err(new_folder::not_empty(out, "a place in the old folder")) } else { Ok(()) }
}

/// Draws the id of a new cluster. It is short enough to be typed.
fn drawn(old: ClusterId) -> ClusterId {
    loop {
        let new = ClusterId(Native::without_disk().entropy() % 1_000_000_000_000);
        if new != old && new != ClusterId(0) {
            return new;
        }
    }
}

/// Writes the new folder. Returns its owner, its last entry, and whether it is one of a handle.
fn write(
    survivor: &mut Survivor,
    new: ClusterId,
    place: &Place,
    out: &Path,
) -> Result<(Identity, LogId, bool), Refused> {
    new_folder::write(out, |Folder { boot, mut files }| {
        if let Some((old, note)) = place.server.as_ref().zip(survivor.note_for(new)) {
            records::copy(old, &out.join(new_folder::DRAFT), note)?;
        }
        let mut old = place.read_only();
        let (from, to) = (&mut |op: &_| old.execute(op), &mut |op: &_| files.execute(op));
        let written = survivor.write(new, boot, from, to).and_then(|(identity, last)| {
            let has_handle = revive_record(from, identity, to)
                .map_err(|error| StoreError::Disk { doing: "writing the member", error })?;
            Ok((identity, last, has_handle))
        });
        written.map_err(|error| {
            files
                .last_failure()
                .or(old.last_failure())
                .map_or_else(|| error.into(), messages::failed)
        })
    })
}

fn describe(survivor: &Survivor, log: &Path, left_out: &str) -> String {
    let Identity { cluster, me } = survivor.identity();
    let (head, last) = (survivor.head().index, survivor.last());
    let members = survivor.members().map_or_else(
        || "not named by the log, so those of the servers' settings".to_owned(),
        members,
    );
    let mut out = format!(
        "{}: node {} (incarnation {}) of cluster {cluster}\nits last members: {members}\n\
         the new cluster has everything up to entry {} of term {}\n{left_out}",
        shell::quoted(log),
        me.node,
        me.incarnation,
        last.index,
        last.term
    );

    if head < last.index {
        let first = head.next();
        out += &format!(
            "the log does not tell which of the entries {first} to {} were committed: now all are, \
             so commands without an answer may take effect\n",
            last.index
        );
    }
    out += "what this member had not got yet is lost, even if clients were told that it is done\n";
    out + if left_out.is_empty() { WARNING } else { WARNING_OF_CUT } + "\n"
}

fn members(members: &Configuration) -> String {
    let list =
        |nodes: &[NodeId]| nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let sets = [
        ("voters", members.voters()),
        ("outgoing voters", members.outgoing()),
        ("learners", members.learners()),
    ];
    let sets = sets
        .iter()
        .filter(|(_, nodes)| !nodes.is_empty())
        .map(|(what, nodes)| format!("{what} {}", list(nodes)));
    sets.collect::<Vec<_>>().join("; ")
}

impl RevivalJson {
    fn of(place: &Place, survivor: &Survivor) -> Self {
        let Identity { cluster, me } = survivor.identity();
        Self {
            log: place.log.display().to_string(),
            from: IdentityJson {
                cluster: cluster.0,
                node: me.node.0,
                incarnation: me.incarnation.0,
            },
            members: survivor.members().map(MembersJson::from),
            committed: survivor.head().into(),
            last: survivor.last().into(),
            written: None,
        }
    }
}

impl From<&Configuration> for MembersJson {
    fn from(members: &Configuration) -> Self {
        let list = |nodes: &[NodeId]| nodes.iter().map(|node| node.0).collect();
        Self {
            voters: list(members.voters()),
            outgoing: list(members.outgoing()),
            learners: list(members.learners()),
        }
    }
}

impl WrittenJson {
    fn new(out: &Path, Identity { cluster, me }: Identity, last: LogId) -> Self {
        Self {
            folder: out.display().to_string(),
            cluster: cluster.0,
            node: me.node.0,
            last: last.into(),
        }
    }
}
