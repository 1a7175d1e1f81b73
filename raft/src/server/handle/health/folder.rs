//! Finds out whether a running member could start again.
//!
//! A process keeps its open files after their removal, and reads most of them only at its start. So
//! one loop probes the name of each file that a start needs, and a slower one scrubs the bytes.
//!
//! | file | gone | damaged, or unreadable for long |
//! | --- | --- | --- |
//! | snapshot | It is written anew. | It is written anew. |
//! | segment | The member halts. | A snapshot takes its place. |
//! | `identity-a`, `identity-b` | The member halts. | It is written anew. |
//! | `member` | The member halts. | Only an operator can help. |
//!
//! Not here: the checksums ([`super::scrub`]), the replacement (`node/folder.rs`).

use std::collections::BTreeMap;
use std::sync::Mutex;

use tokio::sync::oneshot;

use super::note;
use super::scrub::{Progress, Scrub};
use crate::node::{HaltReason, Needed};
use crate::process::{DiskError, DiskOp, DiskReply, FileName};
use crate::server::env::Env;
use crate::server::env::tasks::lock;
use crate::server::files::obstacle_to_start;
use crate::server::halted::REJOIN;
use crate::server::handle::Inner;
use crate::server::handle::record::{MEMBER, path_of};
use crate::status::ProblemKind;
use crate::store::names::Owner;
use crate::store::rereads::{BadRead, Condition, Rereads};

const SECOND_NS: u64 = 1_000_000_000;

/// The pause before each round of either loop. A removed file must be noticed within 5 s.
const ROUND_NS: u64 = 4 * SECOND_NS;

/// The pause after a failed read. Errors that pass sooner are no problem.
const RETRY_NS: u64 = SECOND_NS;

/// Works until the member has ended. The rate is in bytes per second.
pub(in crate::server::handle) async fn watch<E: Env>(inner: &Inner<E>, scrub_rate: u64) {
    let watch = Watch { inner, scrub_rate, findings: Mutex::default() };
    tokio::select! {
        biased;
        () = inner.hub.closed() => {}
        () = watch.probe_all() => {}
        () = watch.scrub_all(), if scrub_rate > 0 => {}
    }
}

struct Watch<'a, E: Env> {
    inner: &'a Inner<E>,
    scrub_rate: u64,
    findings: Mutex<Findings>,
}

/// The reasons why a start would not find all that it needs.
#[derive(Default)]
struct Findings {
    files: BTreeMap<FileName, String>,
    /// The refusal that other files would cause.
    obstacle: Option<String>,
}

impl Findings {
    /// Forgets the files that were replaced, and describes the rest.
    fn describe(&mut self, needed: &[Needed]) -> Option<String> {
        self.files.retain(|file, _| {
            needed.iter().any(|it| it.file == *file && (it.is_given_up || !is_snapshot(file)))
        });
        let mut all = self.obstacle.iter().chain(self.files.values());
        let first = all.next()?;
        Some(match all.count() {
            0 => first.clone(),
            others => format!("{first}; further such files: {others}"),
        })
    }
}

fn is_snapshot(file: &FileName) -> bool {
    matches!(Owner::of(file), Owner::Snapshot(_))
}

fn remedy(file: &FileName) -> &'static str {
    match Owner::of(file) {
        Owner::Segment(_) => "keep the member running until a snapshot has replaced it",
        Owner::Snapshot(_) | Owner::Identity => {
            "keep the member running until it has written the file anew"
        }
        _ => "take a backup, and replace this member",
    }
}

impl<E: Env> Watch<'_, E> {
    async fn probe_all(&self) {
        loop {
            self.inner.pause(ROUND_NS).await;
            for Needed { file, .. } in self.needed() {
                let probe = DiskOp::Read { file: file.clone(), offset: 0, len: 0 };
                if self.read(&file, probe).await == Err(DiskError::NotFound) {
                    self.report_gone(&file);
                }
            }

            let obstacle = self.obstacle().await;
            lock(&self.findings).obstacle = obstacle;
            self.publish();
        }
    }

    async fn obstacle(&self) -> Option<String> {
        let (log, (tell, told)) = (self.inner.env.about_disk().folder?, oneshot::channel());
        self.inner.env.work_apart(move || drop(tell.send(obstacle_to_start(&log))));
        told.await.ok()?
    }

    async fn scrub_all(&self) {
        loop {
            self.inner.pause(ROUND_NS).await;
            for needed in self.needed() {
                match self.examine(&needed).await {
                    None => _ = lock(&self.findings).files.remove(&needed.file),
                    Some(Condition::Damaged) => self.replace(&needed.file, "is damaged"),
                    Some(Condition::Unreadable(error)) => {
                        self.replace(&needed.file, &format!("cannot be read ({error})"))
                    }
                }
            }
            self.publish();
        }
    }

    /// Returns `None` if the file is whole, or no longer needed.
    async fn examine(&self, needed: &Needed) -> Option<Condition> {
        let (mut rereads, mut rate) = (Rereads::default(), self.scrub_rate);
        loop {
            let bad = self.scrub(needed, rate).await?;
            if let Some(condition) = rereads.judge(bad) {
                return Some(condition);
            }
            if matches!(bad, BadRead::Failed(_)) {
                self.inner.pause(RETRY_NS).await;
            }
            rate = u64::MAX;
        }
    }

    /// Reads a file once, as far as its first bad piece.
    async fn scrub(&self, needed: &Needed, rate: u64) -> Option<BadRead> {
        let mut scrub = Scrub::of(needed)?;
        while self.is_needed(&needed.file) {
            let result = self.read(&needed.file, scrub.next_read()).await;
            let Ok(DiskReply::Bytes(bytes)) = &result else { return Some(BadRead::of(&result)) };
            let progress = scrub.take(bytes);
            self.inner.pause((bytes.len() as u64).saturating_mul(SECOND_NS) / rate).await;
            match progress {
                Progress::Continues => {}
                Progress::Whole => break,
                Progress::Wrong => return Some(BadRead::wrong(bytes)),
            }
        }
        None
    }

    /// Reads in the queue that writes the file, because each queue has its own open files.
    async fn read(&self, file: &FileName, read: DiskOp) -> Result<DiskReply, DiskError> {
        let is_beside = matches!(Owner::of(file), Owner::Snapshot(_) | Owner::Identity);
        let beside = self.inner.env.disk_beside().filter(|_| is_beside);
        beside.as_ref().unwrap_or(&self.inner.env).disk(read).await
    }

    fn needed(&self) -> Vec<Needed> {
        let of_node = self.inner.running().map(|node| node.needed_files()).unwrap_or_default();
        [Needed::new(MEMBER.into(), 0)].into_iter().chain(of_node).collect()
    }

    /// The node may have removed a file itself since a read began.
    fn is_needed(&self, file: &FileName) -> bool {
        self.needed().iter().any(|needed| needed.file == *file)
    }

    fn report_gone(&self, file: &FileName) {
        if is_snapshot(file) {
            self.replace(file, "is gone");
        } else if let Some(node) = self.inner.running().ok().filter(|_| self.is_needed(file)) {
            let path = path_of(&self.inner.env, &file.0);
            node.halt_because(
                HaltReason::FileGone,
                format!(
                    "{path}; if the folder was only moved, start the member there; otherwise \
                     {REJOIN}"
                ),
            );
        }
    }

    fn replace(&self, file: &FileName, finding: &str) {
        let Some(node) = self.inner.running().ok().filter(|_| self.is_needed(file)) else { return };
        let text = format!(
            "{} {finding}; check the disk, and {}",
            path_of(&self.inner.env, &file.0),
            remedy(file)
        );
        // The replacement may be there before any status shows the problem.
        if lock(&self.findings).files.insert(file.clone(), text.clone()).is_none() {
            tracing::warn!(target: "squall", node = self.inner.id.0, "{text}");
        }
        node.replace_file(file);
        self.publish();
    }

    fn publish(&self) {
        let needed = self.needed();
        let text = lock(&self.findings).describe(&needed);
        note(
            self.inner,
            ProblemKind::Folder,
            text.map(|text| format!("node {} may not be able to restart: {text}", self.inner.id)),
        );
    }
}
