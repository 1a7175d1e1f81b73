//! The device: executes one operation after the other with drawn latencies, and decides about those
//! in flight at a crash.
//!
//! An operation takes effect at the instant at which it completes. At a crash, a drawn prefix of
//! the operations in flight is executed, without an answer to the process. If the device reorders,
//! it is a drawn set instead, with all dependencies of its members (`order`).
//!
//! Not here: the effects of operations ([`super::Disk`]), their faults (`fault`).

use std::collections::VecDeque;

use squall_raft::process::{DiskError, DiskOp, DiskReply, OpId};

use super::fault::{DiskAnomaly, DiskFault, FaultOutcome, InForce};
use super::order::depends;
use super::power::PowerLoss;
use super::{Disk, Stamp};
use crate::entropy::v1::{between, chance_ppm, mix};

/// The purpose of a draw. The numbers are part of every recorded seed: never renumber.
#[derive(Clone, Copy)]
#[repr(u64)]
pub(super) enum Field {
    Latency = 1,
    ExecutedAtCrash = 2,
    PowerLossStyle = 3,
    Fate = 4,
    CutAt = 5,
    Sector = 6,
    Slow = 7,
    SlowLatency = 8,
    Order = 9,
    Garbage = 10,
    FailedWrite = 11,
    SyncFailed = 12,
    Reverts = 13,
    Rot = 14,
    AstrayTo = 15,
    AstrayFrom = 16,
    LiesKept = 17,
}

/// The speed of a disk. In each range all values are equally likely.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskWeather {
    /// Shortest and longest time of an operation that changes a file or the folder in the page
    /// cache.
    pub write_min_ns: u64,
    /// See [`Self::write_min_ns`].
    pub write_max_ns: u64,
    /// Shortest and longest time of a read or a listing.
    pub read_min_ns: u64,
    /// See [`Self::read_min_ns`].
    pub read_max_ns: u64,
    /// Shortest and longest time of a sync of a file or of the folder.
    pub fsync_min_ns: u64,
    /// See [`Self::fsync_min_ns`].
    pub fsync_max_ns: u64,
    /// Slow operations per million. They take a time from [`Self::slow_min_ns`] to
    /// [`Self::slow_max_ns`] instead.
    pub slow_ppm: u32,
    /// Shortest and longest time of an operation that is slow.
    pub slow_min_ns: u64,
    /// See [`Self::slow_min_ns`].
    pub slow_max_ns: u64,
    /// No operation completes while this is set.
    pub stalled: bool,
}

impl DiskWeather {
    /// Each kind of operation always takes the same time.
    #[must_use]
    pub const fn fixed(write_ns: u64, read_ns: u64, fsync_ns: u64) -> Self {
        Self {
            write_min_ns: write_ns,
            write_max_ns: write_ns,
            read_min_ns: read_ns,
            read_max_ns: read_ns,
            fsync_min_ns: fsync_ns,
            fsync_max_ns: fsync_ns,
            slow_ppm: 0,
            slow_min_ns: 0,
            slow_max_ns: 0,
            stalled: false,
        }
    }

    fn latency_ns(&self, op: &DiskOp, bits: u64) -> u64 {
        let (min_ns, max_ns) = match op {
            DiskOp::WriteSync { .. } => {
                (self.write_min_ns + self.fsync_min_ns, self.write_max_ns + self.fsync_max_ns)
            }
            DiskOp::Sync { .. } | DiskOp::SyncDir => (self.fsync_min_ns, self.fsync_max_ns),
            DiskOp::Read { .. } | DiskOp::List => (self.read_min_ns, self.read_max_ns),
            _ => (self.write_min_ns, self.write_max_ns),
        };
        between(bits, min_ns, max_ns)
    }
}

/// The fate of the operations in flight when a process ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Crash {
    /// The number of operations that were issued and not completed.
    pub in_flight: u64,
    /// The number of them that were still executed: the first ones, unless the device reorders.
    pub executed: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Issued {
    pub(crate) op: OpId,
    pub(crate) what: DiskOp,
    pub(super) stamp: Stamp,
}

/// A completed operation.
#[derive(Debug)]
#[doc(hidden)]
pub struct Completed {
    pub(crate) issued: Issued,
    #[doc(hidden)]
    pub result: Result<DiskReply, DiskError>,
    /// The anomaly, if there was one.
    pub(crate) touch: Option<DiskAnomaly>,
}

#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Device {
    pub(crate) key: u64,
    weather: DiskWeather,
    disk: Disk,
    faults: InForce,
    queue: VecDeque<Issued>,
    /// The position in the queue of the operation in progress.
    serving: usize,
    /// The stamp of the next operation.
    next: Stamp,
    /// The number of completed operations of this boot.
    done: u64,
    /// The number of the operation that has a breakpoint.
    break_before: Option<u64>,
    /// True if a crash executes the operation in progress; drawn if `None`.
    executed_at_crash: Option<bool>,
    power_losses: u64,
}

impl Device {
    #[doc(hidden)]
    pub fn new(key: u64, weather: DiskWeather) -> Self {
        Self {
            key,
            weather,
            disk: Disk::default(),
            faults: InForce::default(),
            queue: VecDeque::new(),
            serving: 0,
            next: Stamp::default(),
            done: 0,
            break_before: None,
            executed_at_crash: None,
            power_losses: 0,
        }
    }

    /// A device without latency, with a copy of a disk that is never full.
    pub(crate) fn with_copy_of(disk: &Disk, key: u64) -> Self {
        Self { disk: disk.with_room(), ..Self::new(key, DiskWeather::fixed(0, 0, 0)) }
    }

    /// True if a stall began or ended. The operation in progress must then be rescheduled.
    pub(crate) fn set_weather(&mut self, weather: DiskWeather) -> bool {
        std::mem::replace(&mut self.weather, weather).stalled != weather.stalled
    }

    #[cfg(madsim)]
    pub(crate) fn is_stalled(&self) -> bool {
        self.weather.stalled
    }

    pub(crate) fn disk(&self) -> &Disk {
        &self.disk
    }

    #[doc(hidden)]
    pub fn begin_boot(&mut self, boot: u32) {
        assert!(self.queue.is_empty());
        self.next = Stamp { boot, ordinal: 0 };
        (self.done, self.break_before, self.executed_at_crash) = (0, None, None);
    }

    /// Begins a lasting fault, or applies one that happens only once.
    pub(crate) fn inflict(&mut self, id: u32, fault: DiskFault) -> FaultOutcome {
        if !fault.lasts() {
            return self.disk.befall(self.key, fault);
        }
        self.faults.begin(id, fault, self.disk.used_bytes());
        self.disk.capacity_bytes = self.faults.capacity_bytes();
        FaultOutcome::Done
    }

    /// Gives the disk the files of another one. Faults in force stay.
    pub(crate) fn put_folder(&mut self, folder: Disk) {
        self.disk = Disk { capacity_bytes: self.disk.capacity_bytes, ..folder };
    }

    pub(crate) fn take_note(&mut self, note: super::mount::Note) {
        self.disk.take_note(note);
    }

    /// Ends a lasting fault. False if there is none with this number.
    pub(crate) fn relieve(&mut self, id: u32) -> bool {
        let ended = self.faults.end(id);
        self.disk.capacity_bytes = self.faults.capacity_bytes();
        ended
    }

    /// Sets a breakpoint before the completion of the operation with this number. The first one of
    /// a boot is 1.
    pub(crate) fn break_before(&mut self, nth: Option<u64>) {
        self.break_before = nth.filter(|nth| *nth > self.done);
    }

    /// Returns the number of the operation that is about to complete if it has a breakpoint, and
    /// removes the breakpoint.
    #[inline]
    pub(crate) fn take_break(&mut self) -> Option<u64> {
        self.break_before.take_if(|nth| *nth == self.done + 1)
    }

    /// Decides whether a crash executes the operation in progress.
    pub(crate) fn decide_crash(&mut self, executed: bool) {
        self.executed_at_crash = Some(executed);
    }

    /// Queues an operation. True if it is in progress now, so that its completion must be
    /// scheduled.
    #[doc(hidden)]
    pub fn issue(&mut self, op: OpId, what: DiskOp) -> bool {
        // Built in place, to save a move (see `Effects::push_with`).
        self.queue.extend(std::iter::once_with(|| Issued { op, what, stamp: self.next }));
        self.next.ordinal += 1;
        // A store seldom has more than two operations in flight, so the second one must be able to
        // overtake.
        let overtakes =
            !self.faults.is_calm() && self.queue.len() > 1 && self.pick() == self.queue.len() - 1;
        if overtakes {
            self.serving = self.queue.len() - 1;
        }
        overtakes || self.queue.len() == 1
    }

    /// The latency of the operation in progress, counted from now, and bits to break ties. `None`
    /// if there is no operation or the disk is stalled.
    #[inline]
    pub(crate) fn head_latency(&self) -> Option<(u64, u64)> {
        let head = self.queue.get(self.serving).filter(|_| !self.weather.stalled)?;
        let bits = self.draw(head.stamp, 0, Field::Latency);
        if self.weather.slow_ppm > 0
            && chance_ppm(self.draw(head.stamp, 0, Field::Slow), self.weather.slow_ppm)
        {
            let slow = self.draw(head.stamp, 0, Field::SlowLatency);
            return Some((between(slow, self.weather.slow_min_ns, self.weather.slow_max_ns), bits));
        }
        if self.disk.has_tree() && self.disk.syncs_clean_file(&head.what) {
            return Some((self.weather.write_max_ns, bits));
        }
        Some((self.weather.latency_ns(&head.what, bits), bits))
    }

    /// Executes the operation in progress. The bytes of a write move to the disk and are missing in
    /// the result.
    #[inline(always)] // It has one caller, which takes the parts.
    #[doc(hidden)]
    pub fn complete(&mut self) -> Option<Completed> {
        let at = std::mem::take(&mut self.serving);
        let mut issued = if at == 0 { self.queue.pop_front() } else { self.queue.remove(at) }?;
        self.done += 1;
        self.executed_at_crash = None;
        if self.faults.is_calm() {
            let result = self.disk.execute_taking(&mut issued.what, issued.stamp);
            return Some(Completed { issued, result, touch: None });
        }
        let (result, touch) = self.execute(&mut issued);
        self.serving = self.pick();
        Some(Completed {
            issued,
            result,
            touch: touch.or((at > 0).then_some(DiskAnomaly::OutOfOrder)),
        })
    }

    fn execute(
        &mut self,
        issued: &mut Issued,
    ) -> (Result<DiskReply, DiskError>, Option<DiskAnomaly>) {
        let key = self.key;
        self.disk.suffer(issued, &mut self.faults, &|stamp, sector, field| {
            draw(key, stamp, sector, field)
        })
    }

    /// Picks the next operation: the first, or with reordering a drawn one that depends on none
    /// before it.
    fn pick(&self) -> usize {
        if self.queue.len() < 2 || !self.faults.reorders() {
            return 0;
        }
        let is_free = |at: &usize| {
            !self.queue.range(..*at).any(|earlier| depends(&self.queue[*at].what, &earlier.what))
        };
        let rank = |at: &usize| self.draw(self.queue[*at].stamp, 0, Field::Order);
        (0..self.queue.len()).filter(is_free).min_by_key(rank).unwrap_or(0)
    }

    /// Handles the end of a process: executes a drawn part of the operations in flight and drops
    /// the rest.
    pub(crate) fn crash(&mut self) -> Crash {
        let mut crash = Crash { in_flight: self.queue.len() as u64, executed: 0 };
        let (reorders, serving) = (self.faults.reorders(), std::mem::take(&mut self.serving));
        let decided = self.executed_at_crash.take();
        let mut left_out: Vec<DiskOp> = Vec::new();
        for (at, mut issued) in std::mem::take(&mut self.queue).into_iter().enumerate() {
            if left_out.iter().any(|earlier| depends(&issued.what, earlier)) {
                left_out.push(issued.what);
                continue;
            }

            let bits = self.draw(issued.stamp, 0, Field::ExecutedAtCrash);
            let decided = decided.filter(|_| at == serving);
            let is_executed = decided.unwrap_or(bits & 1 == 1);
            if let DiskOp::WriteSync { file, offset, bytes } = &mut issued.what
                && is_executed
                && decided.is_none()
                && bits & 2 == 0
            {
                // Only the write half is executed, so the data reaches only the page cache.
                let (file, bytes) = (file.clone(), std::mem::take(bytes));
                let mut write = DiskOp::Write { file: file.clone(), offset: *offset, bytes };
                let _ = self.disk.execute_taking(&mut write, issued.stamp);
                left_out.push(DiskOp::Sync { file });
            } else if is_executed {
                // The process is gone, so the result is dropped.
                let _ = self.execute(&mut issued);
                crash.executed += 1;
            } else {
                left_out.push(issued.what);
            }

            if !left_out.is_empty() && !reorders {
                break;
            }
        }
        crash
    }

    /// Cuts the power. A drawn part of the unsynced changes survives.
    #[doc(hidden)]
    pub fn lose_power(&mut self) -> PowerLoss {
        self.power_losses += 1;
        let style = mix(
            self.key,
            u64::from(self.next.boot),
            self.power_losses,
            0,
            Field::PowerLossStyle as u64,
        );
        let key = self.key;
        self.disk.lose_power(style, &|stamp, sector, field| draw(key, stamp, sector, field))
    }

    fn draw(&self, stamp: Stamp, sector: u64, field: Field) -> u64 {
        draw(self.key, stamp, sector, field)
    }
}

#[inline]
pub(super) fn draw(key: u64, stamp: Stamp, sector: u64, field: Field) -> u64 {
    mix(key, u64::from(stamp.boot), stamp.ordinal, sector, field as u64)
}
