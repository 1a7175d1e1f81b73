//! `squall wal revive`: begins a new cluster with the folder of one survivor, if `--unsafe-new-cluster` is given.
//!
//! The old folder is only read. The new one is written in a subfolder, and gets its log when everything in it is durable. So an
//! interrupted command leaves no folder that looks complete.
//!
//! Not here: the content of the new log (`squall_raft::store::revival`).

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{self, Path};

use serde::Serialize;
use squall_raft::membership::Configuration;
use squall_raft::server::files::{Disk, Folder, OpenError, Place, ReadOnly};
use squall_raft::store::format::SegmentId;
use squall_raft::store::revival::{RevivalError, Survivor};
use squall_raft::store::{Identity, Options, StoreError};
use squall_raft::types::{ClusterId, LogId, NodeId};

use super::super::{Refused, output, run, shell};
use super::survey::{IdJson, IdentityJson, list};
use super::{DAMAGED, messages, repair};

/// The name of the new folder's content while it is written.
const DRAFT: &str = "unfinished";

/// The files that a start needs. The log comes last, because a start refuses a folder without one.
const CONTENT: [&str; 2] = ["boot", "log"];

const WARNING: &str = "WARNING: this is only for a cluster that has lost most of its members for ever. If they return, there are two \
                       clusters, and both accept writes. Never start a member of the old cluster again.";

/// The arguments of the command.
#[derive(Clone, Copy, Debug)]
pub(super) struct Wanted<'a> {
    pub dir: &'a Path,
    pub out: &'a Path,
    pub cluster: Option<ClusterId>,
    pub unsafe_new_cluster: bool,
    pub discard_acknowledged: bool,
    pub json: bool,
}

/// The object of `--json`, which `README.md` in this folder documents. Fields are never renamed.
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
    let survivor = read(&mut disk)?.and_then(|survivor| match survivor.damaged() {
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
        messages::say(&describe(&survivor, &place.log));
    }
    if wanted.unsafe_new_cluster {
        let cluster = wanted.cluster.unwrap_or_else(|| drawn(old));
        let (identity, last) = write(&mut survivor, cluster, &mut disk, wanted.out)?;
        found.written = Some(WrittenJson::new(wanted.out, identity, last));
        if !wanted.json {
            messages::say(&next_steps(wanted.out, identity));
        }
    } else {
        let command = Wanted { unsafe_new_cluster: true, ..wanted }.command();
        messages::warn(&format!("nothing was written: --unsafe-new-cluster does it: {command}"));
    }
    if wanted.json {
        output::json(&found)?;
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
        let flags = [
            (self.discard_acknowledged, " --discard-acknowledged"),
            (self.json, " --json"),
            (self.unsafe_new_cluster, " --unsafe-new-cluster"),
        ];
        flags.iter().filter(|(is_set, _)| *is_set).for_each(|(_, flag)| command += flag);
        command
    }

    /// Tells why no cluster can begin with the folder, and what may help.
    fn explain(&self, place: &Place, disk: &ReadOnly, error: &RevivalError) -> Result<u8, Refused> {
        let log = shell::quoted(&place.log);
        let others = "nothing was written: take the folder of another member, or an older copy of this one";
        let text = match (error, disk.last_failure()) {
            (RevivalError::Store(StoreError::Disk { .. }), Some(failure)) => return Err(messages::failed(failure)),
            (RevivalError::Store(StoreError::NoLog { .. }), _) => format!("{log}: found no log, expected that of a member"),
            (RevivalError::Store(error @ StoreError::NewerVersion { .. }), _) => {
                let error = messages::of_log(&place.log, error);
                format!("{error}\nnothing was written: run this command of the release that wrote the log")
            }
            (RevivalError::Store(error), _) => {
                let (error, repair) = (messages::of_log(&place.log, error), shell::quoted(self.dir));
                let command = shell::command();
                format!("{error}\nnothing was written: to see what can be done about it: {command} wal repair {repair}")
            }
            (RevivalError::Damaged { id }, _) => {
                let command = Self { discard_acknowledged: true, ..*self }.command();
                format!("{log}: {error}\n{others}. To give up entry {} and all behind it: {command}", id.index)
            }
            (error, _) => format!("{log}: {error}\n{others}"),
        };
        messages::warn(&text);
        Ok(DAMAGED)
    }
}

/// Reads the log of a folder, whoever it belongs to. The inner error is the reason why no cluster can begin with it.
fn read(disk: &mut ReadOnly) -> Result<Result<Survivor, RevivalError>, Refused> {
    let identity = repair::newest_identity(disk)?;
    if !list(disk)?.iter().any(|(file, _)| SegmentId::parse(file).is_some()) {
        let Identity { cluster, me } = identity;
        return Ok(Err(StoreError::NoLog { cluster, me }.into()));
    }
    Ok(Survivor::read(Options::new(identity), &mut |op| disk.execute(op)))
}

/// Checks that the new folder can be made without a change of anything else.
fn check_out(out: &Path, old: &Place) -> Result<(), Refused> {
    let found = |found: &str| Err(not_empty(out, found));
    match has_files(out, &[]) {
        Ok(true) => return found("files in it"),
        Ok(false) => {}
        Err(error) if error.kind() == ErrorKind::NotADirectory => return found("a file"),
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        Err(error) => return Err(messages::about(out)(error)),
    }
    let absolute = path::absolute(out).map_err(messages::about(out))?;
    let above = absolute.ancestors().find_map(|above| fs::canonicalize(above).ok()).unwrap_or_default();
    let log = fs::canonicalize(&old.log).ok();
    let is_within = old.server.iter().chain(&log).any(|old| above.starts_with(old));
    if is_within { found("a place in the old folder") } else { Ok(()) }
}

fn has_files(folder: &Path, except: &[&str]) -> io::Result<bool> {
    let is_used = |entry: fs::DirEntry| !except.iter().chain(&["lost+found"]).any(|name| entry.file_name() == *name);
    Ok(fs::read_dir(folder)?.flatten().any(is_used))
}

fn not_empty(out: &Path, found: &str) -> Refused {
    Refused(format!("{}: found {found}, expected a new or empty folder", shell::quoted(out)))
}

/// Takes the new folder for this command alone. Another one may have used it since it was checked.
fn claim(out: &Path) -> Result<(), Refused> {
    match fs::create_dir_all(out).and_then(|()| fs::create_dir(out.join(DRAFT))) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => return Err(not_empty(out, "files in it")),
        made => made.map_err(messages::about(out))?,
    }
    if has_files(out, &[DRAFT]).unwrap_or(true) {
        let _ = fs::remove_dir(out.join(DRAFT));
        return Err(not_empty(out, "files in it"));
    }
    Ok(())
}

/// Draws the id of a new cluster. It is short enough to be typed.
fn drawn(old: ClusterId) -> ClusterId {
    loop {
        let new = ClusterId(run::drawn());
        if new != old && new != ClusterId(0) {
            return new;
        }
    }
}

/// Writes the new folder. After an error, nothing is left of it.
fn write(survivor: &mut Survivor, new: ClusterId, old: &mut ReadOnly, out: &Path) -> Result<(Identity, LogId), Refused> {
    let was_there = out.exists();
    claim(out)?;
    let written = write_in(survivor, new, old, out);
    if written.is_err() {
        // The folder was empty, so everything in it was made here.
        let _ = fs::remove_dir_all(out.join(DRAFT));
        let _ = fs::remove_file(out.join(CONTENT[0]));
        let _ = fs::remove_dir_all(out.join(CONTENT[1]));
        if !was_there {
            let _ = fs::remove_dir(out);
        }
    }
    written
}

fn write_in(survivor: &mut Survivor, new: ClusterId, old: &mut ReadOnly, out: &Path) -> Result<(Identity, LogId), Refused> {
    let draft = out.join(DRAFT);
    let Folder { boot, mut files } = Folder::open(&draft).map_err(|error| messages::refused(&error))?;
    let written = survivor.write(new, boot, &mut |op| old.execute(op), &mut |op| files.execute(op));
    let written = written.map_err(|error| match files.last_failure().or(old.last_failure()) {
        Some(failure) => messages::failed(failure),
        None => error.into(),
    })?;
    drop(files);
    for name in CONTENT {
        fs::rename(draft.join(name), out.join(name)).map_err(messages::about(out))?;
        File::open(out).and_then(|out| out.sync_all()).map_err(messages::about(out))?;
    }
    fs::remove_dir_all(&draft).map_err(messages::about(&draft))?;
    Ok(written)
}

fn describe(survivor: &Survivor, log: &Path) -> String {
    let Identity { cluster, me } = survivor.identity();
    let (head, last) = (survivor.head().index, survivor.last());
    let members =
        survivor.members().map_or_else(|| "not named by the log, so those of the servers' settings".to_owned(), members);
    let mut out = format!(
        "{}: node {} (incarnation {}) of cluster {cluster}\nits last members: {members}\n\
         the new cluster has everything up to entry {} of term {}\n",
        shell::quoted(log),
        me.node,
        me.incarnation,
        last.index,
        last.term
    );
    if head < last.index {
        let first = head.next();
        out += &format!(
            "the log does not tell which of the entries {first} to {} were committed: now all are, so commands without an answer \
             may take effect\n",
            last.index
        );
    }
    out += "what this member had not got yet is lost, even if clients were told that it is done\n";
    out + WARNING + "\n"
}

fn members(members: &Configuration) -> String {
    let list = |nodes: &[NodeId]| nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let sets = [("voters", members.voters()), ("outgoing voters", members.outgoing()), ("learners", members.learners())];
    let sets = sets.iter().filter(|(_, nodes)| !nodes.is_empty()).map(|(what, nodes)| format!("{what} {}", list(nodes)));
    sets.collect::<Vec<_>>().join("; ")
}

fn next_steps(out: &Path, Identity { cluster, me }: Identity) -> String {
    let node = me.node;
    format!(
        "{} is now the folder of node {node}, the only member of cluster {cluster}\n\
         1. start a server in it, without `initialize`: Config::new(ClusterId({cluster}), NodeId({node}), \
         Configuration::of_voters([NodeId({node})])?)\n\
         2. give ClusterId({cluster}) to the clients\n\
         3. start each new member with an empty folder, `initialize`, its own NodeId, and the same cluster and configuration; \
         then let it join with its address: Request::Change(Change::default().voter(NodeId(..)).at(NodeId(..), \"HOST:PORT\"))\n",
        shell::quoted(out)
    )
}

impl RevivalJson {
    fn of(place: &Place, survivor: &Survivor) -> Self {
        let Identity { cluster, me } = survivor.identity();
        Self {
            log: place.log.display().to_string(),
            from: IdentityJson { cluster: cluster.0, node: me.node.0, incarnation: me.incarnation.0 },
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
        Self { voters: list(members.voters()), outgoing: list(members.outgoing()), learners: list(members.learners()) }
    }
}

impl WrittenJson {
    fn new(out: &Path, Identity { cluster, me }: Identity, last: LogId) -> Self {
        Self { folder: out.display().to_string(), cluster: cluster.0, node: me.node.0, last: last.into() }
    }
}
