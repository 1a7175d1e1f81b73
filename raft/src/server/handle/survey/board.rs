//! The facts that a member's state machine, its driver and its survey share.
//!
//! Not here: the decisions that produce them ([`super::levels`], [`super::states`]).

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt;
use std::panic::{AssertUnwindSafe, RefUnwindSafe, catch_unwind};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64};
use std::sync::{Arc, Mutex, OnceLock};

use bytes::Bytes;
use tokio::sync::Notify;

use super::Level;
use crate::server::TooNew;
use crate::server::env::tasks::lock;
use crate::server::handle::encoding::Format;
use crate::server::handle::typed::layout::{NameTag, no_answer, tag_of};
use crate::server::shared_node::gate::{Check, Gate, Passage};
use crate::status::{Gossip, Status};
use crate::types::{LocalTime, LogIndex, NodeId};

const WAITING: &str = "they wait until all members are upgraded";

/// Finishes the fingerprint of a state, without the state machine.
pub type Sample = Box<dyn FnOnce() -> Result<u64, String> + Send>;

/// A state machine with types, as the survey sees it.
pub trait Surveyed {
    /// The board of its member.
    fn board(&self) -> &Arc<Board>;

    /// Lets the next view have the state even during an upgrade.
    fn prepare_export(&self);

    /// Offers the board a sample, if the state is still that of the entry `at`. The state includes
    /// no entry after `applied`.
    fn sample(&self, at: LogIndex, applied: LogIndex);
}

/// Finds the state machine with types in that of the driver.
type Downcast = fn(&dyn Any) -> Option<&dyn Surveyed>;

/// The shared facts. An ordinary command only reads atomics here.
pub struct Board {
    /// The level that this member reads.
    pub(super) own: Level,
    /// The name by which the cluster knows the state machine. A member with an older type would
    /// halt at another one.
    name_tag: AtomicU32,
    level_of: fn(&[u8]) -> Option<Level>,
    to_first_format: fn(&mut Bytes),
    /// The highest level of any command or snapshot that this member has. Every member needs it, so
    /// it is always allowed.
    used: (AtomicU32, AtomicBool),
    /// The entry at which a sample is wanted, or 0.
    sample_due: AtomicU64,
    is_encoding: AtomicBool,
    pub(super) facts: Mutex<Facts>,
    /// Notified when a request waits for the next round.
    pub(super) hurry: Notify,
    /// See [`Gate::too_new`].
    pub(in crate::server::handle) too_new: OnceLock<TooNew>,
    pub(super) surveyed: OnceLock<Downcast>,
    pub(super) clock: OnceLock<Box<dyn Fn() -> LocalTime + Send + Sync>>,
}

/// A server is unwind safe, so its gate must be. Only the clock lacks the trait, and that is only
/// read.
impl RefUnwindSafe for Board {}

#[derive(Default)]
pub(super) struct Facts {
    /// The level that all members read; `None` for a state machine without a handle.
    pub agreed: Option<Level>,
    /// The number of membership changes that no round has looked at yet.
    pub doubts: u64,
    /// True if something was refused for its format.
    pub wants_second_format: bool,
    pub compare_at: Option<LogIndex>,
    /// A sample that is not finished, with the time that it has taken so far.
    pub offered: Option<(LogIndex, Sample, u64)>,
    pub sample: Option<(LogIndex, u64)>,
    /// The earliest time at which this member orders another comparison.
    pub rests_until: LocalTime,
    pub differing: BTreeMap<NodeId, LogIndex>,
    snapshot_refusal: Option<String>,
    check: Option<Check>,
}

/// The status shows work on a snapshot as long as this value lives.
pub struct Encoding<'a>(&'a AtomicBool);

impl Drop for Encoding<'_> {
    fn drop(&mut self) {
        self.0.store(false, Relaxed);
    }
}

impl Board {
    pub(in crate::server::handle) fn new(
        name: &str,
        version: u32,
        level_of: fn(&[u8]) -> Option<Level>,
        to_first_format: fn(&mut Bytes),
    ) -> Self {
        Self {
            own: Level::new(version, true),
            name_tag: u32::from_le_bytes(tag_of(name)).into(),
            level_of,
            to_first_format,
            used: (version.min(Level::FIRST.version).into(), false.into()),
            sample_due: AtomicU64::new(0),
            is_encoding: AtomicBool::new(false),
            facts: Mutex::default(),
            hurry: Notify::new(),
            too_new: OnceLock::new(),
            surveyed: OnceLock::new(),
            clock: OnceLock::new(),
        }
    }

    pub(in crate::server::handle) fn name_tag(&self) -> NameTag {
        self.name_tag.load(Relaxed).to_le_bytes()
    }

    pub(in crate::server::handle) fn use_name(&self, name: &str) {
        self.name_tag.store(u32::from_le_bytes(tag_of(name)), Relaxed);
    }

    pub(super) fn used(&self) -> Level {
        Level::new(self.used.0.load(Relaxed), self.used.1.load(Relaxed))
    }

    /// The level that this member may write.
    pub(super) fn level(&self) -> Level {
        lock(&self.facts).agreed.unwrap_or(self.own).max(self.used())
    }

    pub(in crate::server::handle) fn note_use(&self, level: Level) {
        if !self.used().covers(level) {
            self.used.0.fetch_max(level.version, Relaxed);
            self.used.1.fetch_or(level.format == Format::Second, Relaxed);
        }
    }

    /// Returns whether a snapshot may be written, given its format or the reason why it has none.
    /// Keeps the reason of a refusal.
    pub(in crate::server::handle) fn allow_snapshot(
        &self,
        format: Result<Format, &String>,
    ) -> bool {
        let refusal = match format {
            Ok(format)
                if self.allows(Level { format, ..self.own }) || mutant!(NewSnapshotsTooEarly) =>
            {
                None
            }
            Ok(_) => Some(WAITING.to_owned()),
            Err(why) => Some(format!(
                "the state cannot be encoded and decoded again ({why}); correct its type"
            )),
        };
        let facts = &mut *lock(&self.facts);
        facts.snapshot_refusal = refusal;
        facts.snapshot_refusal.is_none()
    }

    /// The reason why the last snapshot was refused, if the state itself is at fault.
    pub fn state_fault(&self) -> Option<String> {
        lock(&self.facts).snapshot_refusal.clone().filter(|why| why != WAITING)
    }

    fn allows(&self, needed: Level) -> bool {
        let level = self.level();
        if !level.covers(needed) {
            lock(&self.facts).wants_second_format |= needed.format > level.format;
            self.hurry.notify_one();
        }
        level.covers(needed)
    }

    pub(in crate::server::handle) fn encoding(&self) -> Encoding<'_> {
        self.is_encoding.store(true, Relaxed);
        Encoding(&self.is_encoding)
    }

    pub(in crate::server::handle) fn order_check(&self, check: Check) {
        lock(&self.facts).check = Some(check);
    }

    pub(super) fn order_sample(&self, at: LogIndex) {
        self.sample_due.store(at.0, Relaxed);
    }

    pub(in crate::server::handle) fn sample_due(&self) -> Option<LogIndex> {
        Some(LogIndex(self.sample_due.load(Relaxed))).filter(|due| due.0 > 0)
    }

    /// Takes a sample, if it is still wanted. It changes nothing, so its panic must not halt the
    /// member.
    pub(in crate::server::handle) fn offer_sample(&self, at: LogIndex, take: &dyn Fn() -> Sample) {
        if self.sample_due.compare_exchange(at.0, 0, Relaxed, Relaxed).is_ok()
            && let Some((Ok(sample), took_ns)) = self.timed(|| catch_unwind(AssertUnwindSafe(take)))
        {
            lock(&self.facts).offered = Some((at, sample, took_ns));
        }
    }

    /// Does some work, and returns its duration, too. Without a handle there is no clock, and the
    /// work is left out.
    pub(in crate::server::handle) fn timed<T>(&self, work: impl FnOnce() -> T) -> Option<(T, u64)> {
        let now = self.clock.get()?;
        let began = now();
        Some((work(), now().0.saturating_sub(began.0)))
    }
}

impl Gate for Board {
    fn too_new(&self) -> Option<TooNew> {
        self.too_new.get().copied()
    }

    fn for_command(&self, command: &[u8]) -> Passage {
        let has_name = command.starts_with(&self.name_tag());
        let Some(needed) = (self.level_of)(command).filter(|_| has_name) else {
            return Passage::Unreadable;
        };
        if self.used().covers(needed) || mutant!(NewCommandsTooEarly) {
            return Passage::Open;
        }
        if lock(&self.facts).doubts > 0 {
            self.hurry.notify_one();
            return Passage::Undecided;
        }
        if self.allows(needed) { Passage::Open } else { Passage::TooNew }
    }

    fn for_snapshot(&self) -> Passage {
        if self.allows(Level::new(self.own.version, false)) || mutant!(NewSnapshotsTooEarly) {
            Passage::Open
        } else {
            Passage::TooNew
        }
    }

    fn snapshot_taken(&self) {
        self.note_use(Level::new(self.own.version, false));
    }

    fn needed_version(&self) -> Option<u32> {
        Some(self.used().version).filter(|version| *version > Level::FIRST.version)
    }

    fn prepare_export(&self, machine: &dyn Any) -> bool {
        self.surveyed
            .get()
            .and_then(|surveyed| surveyed(machine))
            .inspect(|typed| typed.prepare_export())
            .is_some()
    }

    fn compares_states(&self) -> bool {
        true
    }

    fn doubt_members(&self) {
        lock(&self.facts).doubts += 1;
        self.hurry.notify_one();
    }

    fn take_check(&self) -> Option<Check> {
        lock(&self.facts).check.take()
    }

    fn snapshot_refusal(&self) -> Option<String> {
        lock(&self.facts).snapshot_refusal.clone()
    }

    fn no_answer(&self, why: &str) -> Option<Bytes> {
        (!mutant!(PanickedQueryUnanswered)).then(|| no_answer(why))
    }

    fn for_older_client(&self, answer: &mut Bytes) {
        (self.to_first_format)(answer);
    }

    fn add_to(&self, status: &mut Status) {
        let level = self.level();
        let Facts { compare_at, sample, ref differing, .. } = *lock(&self.facts);
        (status.version, status.cluster_version) = (Some(self.own.version), Some(level.version));
        status.gossip = Gossip {
            writes_second_format: level.format == Format::Second,
            compare_at,
            sample,
            ..status.gossip
        };
        status
            .members
            .iter_mut()
            .for_each(|member| member.differs_at = differing.get(&member.id).copied());
        if self.is_encoding.load(Relaxed) {
            status.snapshot_bytes_done.get_or_insert(0);
        }
    }
}

impl fmt::Debug for Board {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Board({:?})", self.own)
    }
}
