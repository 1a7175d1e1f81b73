//! The environment of the driver, the handle and the clients in a simulated process.

use std::ops::Range;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use std::{fmt, io};

use squall_raft::node::duration_ns;
use squall_raft::process::DiskOp;
use squall_raft::server::env::{Env, JoinFailure};
use squall_raft::server::files::PeersPlace;
use squall_raft::server::stores::{LogOp, LogReply};
use squall_raft::types::{ClusterId, LocalTime, NodeId};

use super::disk::{Folder, OwnStores};
use super::sockets::Listener;
use super::stream::Stream;
use super::tasks::Task;
use super::{DiskResult, Draw, Host, MS, Own, Queued};
use crate::disk::annex::Mounted;
use crate::entropy::v1::below;
use crate::run::record::logs::Origin;
use crate::scenario::Defect;

/// The time since 1970 at the beginning of a run. Faults of clocks do not reach the wall clock.
const WALL_CLOCK_BEGINS: Duration = Duration::from_secs(1_800_000_000);

/// One in this many pieces of work waits for its thread. Each wait costs an event of the world.
const LATE_WORK_ONE_IN: u64 = 16;

/// The longest such wait.
const LATE_WORK_NS_MAX: u64 = 5 * MS;

/// The longest time of work beside the state machine.
const WORK_APART_NS_MAX: u64 = 20 * MS;

/// A process's view of its machine.
#[derive(Clone)]
pub struct Sim(Arc<View>);

#[derive(Clone)]
struct View {
    host: Arc<Host>,
    folder: Arc<Folder>,
    /// True for the queue of snapshots.
    is_for_snapshots: bool,
    apply_time_ns: (u64, u64),
    join_failure: Arc<OnceLock<JoinFailure>>,
}

impl Sim {
    pub(super) fn new(host: Arc<Host>) -> Self {
        Self(Arc::new(View {
            folder: Folder::new(Arc::clone(&host), Mounted::default()).into(),
            host,
            is_for_snapshots: false,
            apply_time_ns: (0, 0),
            join_failure: Arc::default(),
        }))
    }

    fn with(mut self, change: impl FnOnce(&mut View)) -> Self {
        change(Arc::make_mut(&mut self.0));
        self
    }

    pub(crate) fn join_failure(&self) -> Option<JoinFailure> {
        self.0.join_failure.get().copied()
    }

    /// Sets the shortest and the longest time of a command.
    #[must_use]
    pub(crate) fn with_apply_time(self, range_ns: (u64, u64)) -> Self {
        self.with(|view| view.apply_time_ns = range_ns)
    }

    /// Returns whether this start may apply commands in the step that commits them. Half of the
    /// starts do, unless commands take time.
    pub(crate) fn allows_quick_commands(&self) -> bool {
        self.0.apply_time_ns.1 == 0 && self.0.host.boot.entropy.count_ones().is_multiple_of(2)
    }

    /// The environment for one start of a member, whose end releases the folder.
    ///
    /// # Errors
    /// If a restored folder cannot be moved into the stores.
    pub async fn open(&self, annex: Mounted, own: OwnStores) -> io::Result<Self> {
        let folder = Folder::new(Arc::clone(&self.0.host), annex);
        if own.log || own.snapshots {
            folder.open_stores(own).await?;
        }
        Ok(self.clone().with(|view| view.folder = folder.into()))
    }

    /// The machine, as a node of the world.
    #[must_use]
    pub fn machine(&self) -> NodeId {
        self.0.host.me
    }

    /// Returns whether the machine's program has a defect now.
    #[must_use]
    pub fn has(&self, defect: Defect) -> bool {
        self.0.host.directory.has_defect(self.machine(), defect)
    }

    /// Adds an output of the process after all earlier ones.
    pub(crate) fn emit(&self, own: Own) {
        self.0.host.queue(Queued::Own(own));
    }

    /// Names a function that sees each command which this process gives to `apply`. The first
    /// function stays.
    pub fn on_submit(&self, see: super::OnSubmit) {
        self.0.host.on_submit.get_or_init(|| see);
    }

    /// Waits for some time on the machine's clock.
    pub fn sleep(&self, span_ns: u64) -> impl Future<Output = ()> + Send + Unpin + use<> {
        self.0.host.sleep(span_ns)
    }

    fn work_after_hang(&self, work: Box<dyn FnOnce() + Send>) {
        let env = self.clone();
        self.spawn(async move {
            while env.has(Defect::Hangs) {
                env.sleep(50 * MS).await;
            }
            work();
        });
    }

    fn work_for(&self, span_ns: u64, work: impl FnOnce() + Send + 'static) {
        let end = self.sleep(span_ns);
        self.spawn(async move {
            end.await;
            work();
        });
    }
}

impl fmt::Debug for Sim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "machine {}", self.machine())
    }
}

impl Env for Sim {
    type Stream = Stream;
    type Listener = Listener;
    type Task = Task;

    fn now(&self) -> LocalTime {
        LocalTime(self.0.host.now_ns())
    }

    fn wall_time(&self) -> Duration {
        WALL_CLOCK_BEGINS + Duration::from_nanos(Origin::present().unwrap_or_default().at_ns)
    }

    fn sleep_until(&self, at: LocalTime) -> impl Future<Output = ()> + Send + 'static {
        self.0.host.sleep_until(at.0)
    }

    fn spawn(&self, future: impl Future<Output = ()> + Send + 'static) -> Task {
        self.0.host.spawn(Box::pin(future))
    }

    fn work(&self, commands: Range<u64>, work: impl FnOnce() + Send + 'static) {
        if self.has(Defect::Hangs) {
            return self.work_after_hang(Box::new(work));
        }
        let View { host, apply_time_ns, .. } = &*self.0;
        let bits = host.draw(Draw::Work);
        let late_ns =
            if bits.is_multiple_of(LATE_WORK_ONE_IN) { below(bits, LATE_WORK_NS_MAX) } else { 0 };
        let took_ns: u64 =
            commands.map(|index| duration_ns(*apply_time_ns, host.boot.entropy, index)).sum();
        self.work_for(late_ns + took_ns, work);
    }

    fn work_apart(&self, work: impl FnOnce() + Send + 'static) {
        self.work_for(below(self.0.host.draw(Draw::Work), WORK_APART_NS_MAX), work);
    }

    async fn listen(&self, address: &str) -> io::Result<Listener> {
        Listener::bind(&self.0.host, address)
    }

    async fn addresses(&self, name: &str) -> io::Result<Vec<String>> {
        self.0.host.directory.look_up(name)
    }

    async fn dial(&self, address: &str) -> io::Result<Stream> {
        Stream::dial(&self.0.host, address).await
    }

    fn remote(&self, connection: &Stream) -> Option<String> {
        connection.remote()
    }

    async fn certificate_problem(&self) -> Option<String> {
        self.has(Defect::Certificate)
            .then(|| "the certificate of this member expires soon".to_owned())
    }

    fn disk(&self, op: DiskOp) -> impl Future<Output = DiskResult> + Send {
        self.0.folder.execute(op, self.0.is_for_snapshots)
    }

    fn disk_beside(&self) -> Option<Self> {
        Some(self.clone().with(|view| view.is_for_snapshots = true))
    }

    fn has_log_store(&self) -> bool {
        self.0.folder.given.has_log()
    }

    fn log_store(&self, op: LogOp) -> impl Future<Output = io::Result<LogReply>> + Send {
        self.0.folder.at_log_store(op)
    }

    fn serve_cluster(&self, cluster: ClusterId) {
        self.0.folder.given.serve(cluster);
    }

    fn snapshot_store_failure(&self) -> Option<String> {
        self.0.folder.given.failure()
    }

    fn peers_place(&self) -> Option<Arc<dyn PeersPlace>> {
        Some(Arc::new(self.0.folder.store.clone()))
    }

    fn join_failed(&self, cause: JoinFailure) {
        _ = self.0.join_failure.set(cause);
    }

    fn release(&self) {
        self.0.folder.release();
    }

    fn submits(&self, command: &bytes::Bytes) {
        self.0.host.on_submit.get().iter().for_each(|see| see(command));
    }

    fn entropy(&self) -> u64 {
        self.0.host.draw(Draw::Entropy)
    }
}
