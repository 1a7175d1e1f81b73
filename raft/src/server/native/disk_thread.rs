//! A thread that only waits for a server's disk.
//!
//! A disk operation blocks, sometimes for seconds. The runtime has threads for blocking work, but
//! they also look up names and do the work of the program around the server. If all of them were
//! busy, a disk operation would wait for a name server, and the node would consider its disk
//! stalled.
//!
//! ```text
//!            an operation           release
//!       +----------------------+   +-------> released: the folder is free
//!       v                      |   |
//!     idle ----------------> busy -+-------> leaving --- the operation ends ---> released
//! ```
//!
//! A user's stores work on this thread, too. Not here: the operations ([`crate::server::files`]).

use std::path::PathBuf;
use std::sync::{Arc, Condvar, Mutex, mpsc};
use std::time::Duration;
use std::{io, thread};

use tokio::sync::oneshot;

use crate::process::{DiskError, DiskOp, DiskReply};
use crate::server::env::tasks::lock;
use crate::server::env::{AboutDisk, DiskUsage};
use crate::server::files::{Disk, Files, Leaving};
use crate::server::stores::{GivenStores, LogOp, LogReply, MemDisk};
use crate::store::names::reserve_name;
use crate::store::snapshot::{parse_draft, parse_name, parse_part};

/// The pause before an operation is repeated because no file could be opened.
const RETRY: Duration = Duration::from_millis(20);

type DiskResult = Result<DiskReply, DiskError>;

/// Files and the thread that works on them. Clones share both. The folder is released when the last
/// clone is dropped.
#[derive(Clone, Debug)]
pub(in crate::server) struct DiskThread(Arc<Handle>);

#[derive(Debug)]
struct Handle(Arc<DiskQueue>);

impl Drop for Handle {
    fn drop(&mut self) {
        self.0.release();
    }
}

#[derive(Debug)]
struct DiskQueue {
    /// The path of the folder, or the name of one in memory.
    folder: PathBuf,
    is_in_memory: bool,
    stores: GivenStores,
    state: Mutex<QueueState>,
    /// The error of the last operation that failed.
    failure: Mutex<Option<String>>,
    /// Notified when the files are released.
    released: Condvar,
}

#[derive(Debug)]
struct QueueState {
    files: FolderUse,
    /// The queue to the thread. The thread begins with the first operation, because most clients
    /// never have one.
    jobs: Option<mpsc::Sender<Job>>,
}

/// A node's folder.
#[derive(Debug)]
enum Volume {
    Real(Box<Files>),
    Memory(MemDisk),
}

impl Volume {
    fn usage(&mut self) -> Option<DiskUsage> {
        let disk: &mut dyn Disk = match self {
            Self::Real(files) => &mut **files,
            Self::Memory(disk) => disk,
        };
        let Ok(DiskReply::Files(files)) = disk.execute(&DiskOp::List) else { return None };
        let (mut usage, reserve) =
            (DiskUsage { free: disk.room()?.0, ..DiskUsage::default() }, reserve_name());
        for (file, len) in files {
            usage.used = usage.used.saturating_add(len);
            if parse_name(&file).is_some() {
                usage.snapshot = usage.snapshot.max(len);
            } else if file == reserve || parse_draft(&file).or(parse_part(&file)).is_some() {
                usage.reserved = usage.reserved.saturating_add(len);
            }
        }
        Some(usage)
    }
}

/// The present holder of the files.
#[derive(Debug)]
enum FolderUse {
    Idle(Volume),
    /// The thread has the files.
    Busy,
    /// The thread has the files for one last operation. Nobody can use them afterwards.
    Leaving(Leaving),
    Released,
}

#[derive(Debug)]
enum Job {
    Disk(DiskOp, oneshot::Sender<DiskResult>),
    Log(LogOp, oneshot::Sender<io::Result<LogReply>>),
    Usage(oneshot::Sender<Option<DiskUsage>>),
}

impl DiskThread {
    pub(in crate::server) fn new(files: Files) -> Self {
        Self::on(files.folder().to_owned(), Volume::Real(Box::new(files)))
    }

    pub(in crate::server) fn in_memory(disk: MemDisk) -> Self {
        Self::on(disk.name(), Volume::Memory(disk))
    }

    fn on(folder: PathBuf, files: Volume) -> Self {
        let is_in_memory = matches!(files, Volume::Memory(_));
        let state = Mutex::new(QueueState { files: FolderUse::Idle(files), jobs: None });
        let (stores, failure, released) = Default::default();
        let queue = DiskQueue { folder, is_in_memory, stores, state, failure, released };
        Self(Arc::new(Handle(Arc::new(queue))))
    }

    /// Carries out one operation, after all earlier ones. It continues even if nobody waits for it
    /// any more.
    pub(in crate::server) async fn execute(&self, op: DiskOp) -> DiskResult {
        if let Some(result) = self.0.0.write_in_place(&op) {
            return result;
        }
        let (done, ended) = oneshot::channel();
        self.0.0.hand_over(Job::Disk(op, done))?;
        // The thread has panicked. The state of the disk is unknown, so it cannot be relied on.
        ended.await.unwrap_or(Err(DiskError::Io))
    }

    /// Like [`Self::execute`], for an operation of the log store.
    pub(in crate::server) async fn run(&self, op: LogOp) -> io::Result<LogReply> {
        let (done, ended) = oneshot::channel();
        // A job that is refused is dropped, which ends the wait.
        let _ = self.0.0.hand_over(Job::Log(op, done));
        ended.await.unwrap_or_else(|_| Err(io::Error::other("its thread does not run")))
    }

    /// Measures the folder between two operations.
    pub(super) async fn usage(&self) -> Option<DiskUsage> {
        let (done, ended) = oneshot::channel();
        self.0.0.hand_over(Job::Usage(done)).ok()?;
        ended.await.ok()?
    }

    pub(in crate::server) fn stores(&self) -> &GivenStores {
        &self.0.0.stores
    }

    pub(super) fn about(&self) -> AboutDisk {
        let DiskQueue { folder, is_in_memory, failure, .. } = &*self.0.0;
        AboutDisk {
            folder: (!is_in_memory).then(|| folder.clone()),
            failure: lock(failure).clone(),
        }
    }

    /// Releases the folder: now, or as soon as the operation in flight has ended. Does not wait.
    /// Every later operation fails.
    pub(in crate::server) fn release(&self) {
        self.0.0.release();
    }
}

impl DiskQueue {
    /// Writes a batch of the log to a folder in memory, which takes less time than waking the
    /// thread. Returns `None` for any other operation.
    fn write_in_place(&self, op: &DiskOp) -> Option<DiskResult> {
        let is_short = matches!(op, DiskOp::WriteSync { bytes, .. } if bytes.len() <= 1 << 20);
        if !self.is_in_memory || !is_short || self.stores.takes(op) {
            return None;
        }
        match &mut lock(&self.state).files {
            FolderUse::Idle(Volume::Memory(disk)) => Some(disk.execute(op)),
            _ => None,
        }
    }

    fn hand_over(self: &Arc<Self>, job: Job) -> Result<(), DiskError> {
        let mut state = lock(&self.state);
        if matches!(state.files, FolderUse::Leaving(_) | FolderUse::Released) {
            return Err(DiskError::Io);
        }

        if state.jobs.is_none() {
            let (jobs, queue) = mpsc::channel();
            let shared = Arc::clone(self);
            let begun = thread::Builder::new()
                .name("squall-disk".to_owned())
                .spawn(move || shared.work(&queue));
            if let Err(error) = begun {
                tracing::error!(
                    target: "squall", %error, "the thread for the disk cannot be started"
                );
                return Err(DiskError::Io);
            }
            state.jobs = Some(jobs);
        }

        // The woken thread often takes this processor at once, and needs the lock first.
        let jobs = state.jobs.clone();
        drop(state);
        jobs.and_then(|jobs| jobs.send(job).ok()).ok_or(DiskError::Io)
    }

    /// The main loop of the thread.
    fn work(&self, queue: &mpsc::Receiver<Job>) {
        let _end = End(self);
        for job in queue {
            let Some(mut files) = self.take() else { return };
            // The caller may be gone when the result is sent.
            match job {
                Job::Disk(op, done) => {
                    let result = self.route(&mut files, &op, &done);
                    self.put_back(files);
                    let _ = done.send(result);
                }
                Job::Usage(done) => {
                    let usage = files.usage();
                    self.put_back(files);
                    let _ = done.send(usage);
                }
                Job::Log(op, done) => {
                    let result = self.stores.run(&op);
                    self.put_back(files);
                    let _ = done.send(result);
                }
            }
        }
    }

    /// Carries out an operation in the folder, or in the snapshot store. A listing needs both.
    fn route(
        &self,
        files: &mut Volume,
        op: &DiskOp,
        done: &oneshot::Sender<DiskResult>,
    ) -> DiskResult {
        let is_of_store = self.stores.takes(op);
        if is_of_store && *op != DiskOp::List {
            return self.stores.execute(op, Vec::new());
        }
        let reply = match files {
            Volume::Real(files) => self.carry_out(files, op, done)?,
            Volume::Memory(disk) => disk.execute(op)?,
        };
        match reply {
            DiskReply::Files(files) if is_of_store => self.stores.execute(op, files),
            reply => Ok(reply),
        }
    }

    fn take(&self) -> Option<Volume> {
        let mut state = lock(&self.state);
        match std::mem::replace(&mut state.files, FolderUse::Busy) {
            FolderUse::Idle(files) => Some(files),
            other => {
                state.files = other;
                None
            }
        }
    }

    fn put_back(&self, files: Volume) {
        let mut state = lock(&self.state);
        if matches!(state.files, FolderUse::Busy) {
            state.files = FolderUse::Idle(files);
            return;
        }
        let last = std::mem::replace(&mut state.files, FolderUse::Released);
        drop(state);
        // The stores and the files come first: a start that waits for the end of `leaving` then
        // opens them.
        self.stores.close();
        drop(files);
        if let FolderUse::Leaving(leaving) = last {
            drop(leaving);
        }
    }

    /// Carries out an operation, and repeats it while no file can be opened. That is no failure of
    /// the disk, because nothing was done. The operation waits until the program around the server,
    /// or the machine, has fewer files open.
    fn carry_out(
        &self,
        files: &mut Files,
        op: &DiskOp,
        done: &oneshot::Sender<DiskResult>,
    ) -> DiskResult {
        let mut has_waited = false;
        loop {
            let result = files.execute(op);
            let (Err(_), Some(failure)) = (&result, files.last_failure()) else { return result };
            if !failure.is_of_too_many_files() {
                // The node learns only the kind of error. Operators also need the place and the
                // cause.
                let place =
                    offset_of(op).map(|offset| format!(", at byte {offset}")).unwrap_or_default();
                let failure = format!("{failure}{place}");
                tracing::error!(target: "squall", %failure, "a disk operation failed");
                *lock(&self.failure) = Some(failure);
                return result;
            }

            if !has_waited {
                tracing::warn!(
                    target: "squall", %failure, "a disk operation waits until a file can be opened"
                );
            }
            has_waited = true;
            if done.is_closed() || self.is_released_within(RETRY) {
                return result;
            }
        }
    }

    fn is_released_within(&self, span: Duration) -> bool {
        let state = lock(&self.state);
        let waited = self
            .released
            .wait_timeout_while(state, span, |state| matches!(state.files, FolderUse::Busy));
        waited.is_ok_and(|(state, _)| !matches!(state.files, FolderUse::Busy))
    }

    fn release(&self) {
        let mut state = lock(&self.state);
        // This ends the thread.
        state.jobs = None;
        let before = match std::mem::replace(&mut state.files, FolderUse::Released) {
            FolderUse::Busy => {
                state.files = FolderUse::Leaving(Leaving::new(&self.folder));
                None
            }
            FolderUse::Idle(files) => Some(files),
            gone @ (FolderUse::Leaving(_) | FolderUse::Released) => {
                state.files = gone;
                None
            }
        };

        drop(state);
        self.released.notify_all();
        if before.is_some() {
            self.stores.close();
        }
        drop(before);
    }
}

const fn offset_of(op: &DiskOp) -> Option<u64> {
    match op {
        DiskOp::Write { offset, .. }
        | DiskOp::WriteSync { offset, .. }
        | DiskOp::Read { offset, .. } => Some(*offset),
        _ => None,
    }
}

/// Marks the end of the thread. After a panic its files are closed, and nobody must wait for them.
struct End<'a>(&'a DiskQueue);

impl Drop for End<'_> {
    fn drop(&mut self) {
        lock(&self.0.state).files = FolderUse::Released;
    }
}
