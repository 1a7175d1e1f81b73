//! State that the arena shares with the tasks inside it: machines, alarms, links and the journal.
//!
//! A run has one thread, so no lock ever blocks.
//!
//! Not here: changes by the run ([`super::Madsim`]), the view of the tasks ([`super::env`]).

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::Waker;
use std::time::Duration;

use madsim::time::{Sleep, TimeHandle};
use squall_checkers::violation::Verdict;
use squall_raft::types::LocalTime;
use tokio::sync::Notify;

use super::alarms::{Alarms, Bell};
use super::dials::Dials;
use super::disk_ops::DiskOps;
use super::journal::{Entry, Journal};
use super::stream::End;
use crate::clock::{Clock, RATE_PPM_TRUE};
use crate::disk::device::Device;
use crate::entropy::v1::{between, chance_ppm};

/// A machine's clock. It has no lock, because it is read several times per message and a run has
/// one thread.
struct SharedClock {
    world_ns: AtomicU64,
    local_ns: AtomicU64,
    rate_ppm: AtomicU32,
}

impl SharedClock {
    fn new() -> Self {
        Self {
            world_ns: AtomicU64::new(0),
            local_ns: AtomicU64::new(0),
            rate_ppm: AtomicU32::new(RATE_PPM_TRUE),
        }
    }

    fn load(&self) -> Clock {
        let (world_ns, local_ns) = (self.world_ns.load(Relaxed), self.local_ns.load(Relaxed));
        Clock::new(world_ns, local_ns, self.rate_ppm.load(Relaxed))
    }

    fn store(&self, clock: Clock) {
        let (world_ns, local_ns, rate_ppm) = clock.parts();
        self.world_ns.store(world_ns, Relaxed);
        self.local_ns.store(local_ns, Relaxed);
        self.rate_ppm.store(rate_ppm, Relaxed);
    }
}

/// A machine: a node's, or the one on which all clients live.
pub(super) struct Machine {
    pub(super) device: Device,
    /// The disk operations that the node of this boot waits for.
    pub(super) pending_ops: DiskOps,
    /// Disk operations of this boot so far.
    pub(super) disk_ops: u64,
    /// The time until which the disk is busy with its issued operations.
    pub(super) disk_busy_ns: u64,
    /// The task to wake when a stall of the disk ends.
    pub(super) disk_waker: Option<Waker>,
    /// The key of the boot's random numbers.
    pub(super) entropy_key: u64,
    pub(super) entropy_draws: u64,
    /// Pieces of bytes that were changed on their way to this boot.
    pub(super) garbled: u64,
    /// Answers `Busy` of all its nodes that no client has got for a command yet.
    pub(super) refusals: u64,
    /// True if a node has taken a request that its client had withdrawn.
    #[cfg(test)]
    pub(super) took_withdrawn: bool,
    /// True while the state machine works in the background.
    pub(super) applies: bool,
    /// True if its streams take only parts of some writes, and its listener fails now and then.
    pub(super) has_flaky_sockets: bool,
    /// True if its new streams take the handshake, and then stay full.
    pub(super) has_deaf_peers: bool,
    /// The name by which it has first dialled each machine. Other addresses follow if that dial
    /// fails.
    pub(super) dialled: BTreeMap<usize, String>,
}

impl Machine {
    pub(super) fn new(device: Device) -> Self {
        Self {
            device,
            pending_ops: DiskOps::default(),
            disk_ops: 0,
            disk_busy_ns: 0,
            disk_waker: None,
            entropy_key: 0,
            entropy_draws: 0,
            garbled: 0,
            refusals: 0,
            #[cfg(test)]
            took_withdrawn: false,
            applies: false,
            has_flaky_sockets: false,
            has_deaf_peers: false,
            dialled: BTreeMap::new(),
        }
    }

    /// The part of the machine that works for the node now, if any.
    pub(super) fn busy(&self) -> Option<&'static str> {
        if self.applies {
            Some("state machine")
        } else {
            self.pending_ops.has_begun().then_some("disk")
        }
    }
}

/// The range of a link's extra latency, beyond that of the other links.
pub(super) type Extra = (u64, u64);

pub(super) struct Shared {
    time: TimeHandle,
    machines: Vec<Mutex<Machine>>,
    clocks: Vec<SharedClock>,
    alarms: Mutex<Alarms>,
    /// Notified when a new alarm rings before all others.
    alarms_changed: Notify,
    journal: Mutex<Journal>,
    /// Notified when the journal gets an urgent entry.
    urgent: Notify,
    links: Mutex<LinkTable>,
    dials: Mutex<Dials>,
    /// True if any link has an extra latency.
    has_extra: AtomicBool,
    /// True if any link changes bytes.
    has_garble: AtomicBool,
}

#[derive(Default)]
struct LinkTable {
    /// Extra latencies, by sender and receiver.
    extra: BTreeMap<(usize, usize), Extra>,
    /// Changed pieces of bytes per million, by sender and receiver.
    garble_ppm: BTreeMap<(usize, usize), u32>,
    /// Both ends of every connection, by the machine at that end and the other.
    ends: BTreeMap<(usize, usize), Vec<Weak<End>>>,
}

pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Shared {
    pub(super) fn new(time: TimeHandle, machines: Vec<Machine>, dials: Dials) -> Self {
        Self {
            time,
            clocks: machines.iter().map(|_| SharedClock::new()).collect(),
            machines: machines.into_iter().map(Mutex::new).collect(),
            alarms: Mutex::default(),
            alarms_changed: Notify::new(),
            journal: Mutex::default(),
            urgent: Notify::new(),
            links: Mutex::default(),
            dials: Mutex::new(dials),
            has_extra: AtomicBool::new(false),
            has_garble: AtomicBool::new(false),
        }
    }

    /// Virtual nanoseconds since the start.
    pub(super) fn now_ns(&self) -> u64 {
        u64::try_from(self.time.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    /// Sleeps until a world time. Meant for sleeps that are independent of the machines' clocks and
    /// are not dropped early.
    pub(super) fn sleep_until(&self, at_ns: u64) -> Sleep {
        self.time.sleep(Duration::from_nanos(at_ns.saturating_sub(self.now_ns())))
    }

    pub(super) fn machine(&self, at: usize) -> MutexGuard<'_, Machine> {
        lock(&self.machines[at])
    }

    /// The failed dials of clients.
    pub(super) fn dials(&self) -> MutexGuard<'_, Dials> {
        lock(&self.dials)
    }

    /// True if all clients live on this machine.
    pub(super) const fn is_of_clients(&self, machine: usize) -> bool {
        machine + 1 == self.machines.len()
    }

    /// Reports a broken guarantee.
    pub(super) fn judge(&self, verdict: Verdict) {
        if let Err(violation) = verdict {
            self.write(Entry::Violated(violation));
        }
    }

    /// A machine's clock as it runs now.
    pub(super) fn clock(&self, machine: usize) -> Clock {
        self.clocks[machine].load()
    }

    /// The time that a machine's clock shows.
    pub(super) fn local_now(&self, machine: usize) -> LocalTime {
        self.clock(machine).local(self.now_ns())
    }

    /// Sets a machine's clock while nothing on it sleeps.
    pub(super) fn set_clock(&self, machine: usize, clock: Clock) {
        self.clocks[machine].store(clock);
    }

    /// Records an event that happens now.
    pub(super) fn write(&self, entry: Entry) {
        self.write_at(self.now_ns(), entry);
    }

    /// Records an event that happens now, for callers that already know the time.
    pub(super) fn write_at(&self, now_ns: u64, entry: Entry) {
        if lock(&self.journal).write(now_ns, entry) {
            self.urgent.notify_one();
        }
    }

    pub(super) fn journal(&self) -> MutexGuard<'_, Journal> {
        lock(&self.journal)
    }

    /// Waits until the journal has an urgent entry.
    pub(super) async fn until_urgent(&self) {
        while !self.journal().urgent() {
            self.urgent.notified().await;
        }
    }
}

/// Alarms.
impl Shared {
    pub(super) fn alarms(&self) -> MutexGuard<'_, Alarms> {
        lock(&self.alarms)
    }

    /// Sets an alarm for a world time.
    pub(super) fn set_alarm(&self, at_ns: u64, bell: Bell) -> super::alarms::AlarmId {
        let mut alarms = self.alarms();
        let earlier = alarms.next_ns().is_none_or(|next_ns| at_ns < next_ns);
        let id = alarms.set(at_ns, bell);
        if earlier {
            self.alarms_changed.notify_one();
        }
        id
    }

    /// Changes a machine's clock and with it all alarms on it.
    pub(super) fn change_clock(&self, machine: usize, change: impl FnOnce(&mut Clock, u64)) {
        let mut clock = self.clock(machine);
        change(&mut clock, self.now_ns());
        self.set_clock(machine, clock);
        self.alarms().clock_changed(machine, |local| clock.world(local));
        self.alarms_changed.notify_one();
    }

    /// Rings the alarms when they are due. Never returns.
    pub(super) async fn keep_time(self: Arc<Self>) {
        loop {
            while let Some(bell) = { self.alarms().take_due(self.now_ns()) } {
                match bell {
                    Bell::Task { waker, .. } => waker.wake(),
                    Bell::Run { token } => self.write(Entry::Woken { token }),
                }
            }

            let next_ns = self.alarms().next_ns();
            let changed = self.alarms_changed.notified();
            match next_ns {
                None => changed.await,
                Some(next_ns) => {
                    tokio::select! {
                        biased;
                        () = changed => {}
                        () = self.sleep_until(next_ns) => {}
                    }
                }
            }
        }
    }
}

/// Links.
impl Shared {
    /// The extra latency of a message from one machine to another, beyond madsim's own latency.
    pub(super) fn extra_latency_ns(
        &self,
        from: usize,
        to: usize,
        bits: impl FnOnce() -> u64,
    ) -> u64 {
        if !self.has_extra.load(Relaxed) {
            return 0;
        }
        lock(&self.links)
            .extra
            .get(&(from, to))
            .map_or(0, |(low_ns, high_ns)| between(bits(), *low_ns, *high_ns))
    }

    /// Sets the extra latency of a link. Zeros remove it.
    pub(super) fn set_extra(&self, from: usize, to: usize, extra: Extra) {
        let extras = &mut lock(&self.links).extra;
        if extra == (0, 0) {
            extras.remove(&(from, to));
        } else {
            extras.insert((from, to), extra);
        }
        self.has_extra.store(!extras.is_empty(), Relaxed);
    }

    /// True if a piece of bytes from one machine to another is changed on the way.
    pub(super) fn garbles(&self, from: usize, to: usize, bits: impl FnOnce() -> u64) -> bool {
        self.has_garble.load(Relaxed)
            && lock(&self.links)
                .garble_ppm
                .get(&(from, to))
                .is_some_and(|ppm| chance_ppm(bits(), *ppm))
    }

    /// Sets how many pieces of bytes a link changes, per million. False if that stays the same.
    pub(super) fn set_garble(&self, from: usize, to: usize, ppm: u32) -> bool {
        let rates = &mut lock(&self.links).garble_ppm;
        let before =
            if ppm == 0 { rates.remove(&(from, to)) } else { rates.insert((from, to), ppm) };
        self.has_garble.store(!rates.is_empty(), Relaxed);
        before.unwrap_or(0) != ppm
    }

    pub(super) fn add_end(&self, here: usize, there: usize, end: &Arc<End>) {
        let ends = &mut lock(&self.links).ends;
        let of_pair = ends.entry((here, there)).or_default();
        of_pair.retain(|end| end.strong_count() > 0);
        of_pair.push(Arc::downgrade(end));
    }

    /// The longest time for which a machine has read nothing from one of its open connections.
    pub(super) fn longest_silence_ns(&self, machine: usize) -> u64 {
        let (links, now) = (lock(&self.links), self.local_now(machine));
        let ends = links
            .ends
            .range((machine, 0)..=(machine, usize::MAX))
            .flat_map(|(_, ends)| ends)
            .filter_map(Weak::upgrade);
        ends.map(|end| end.silent_ns(now)).max().unwrap_or(0)
    }

    /// Resets every connection between two machines; returns the number of closed ends.
    pub(super) fn reset(&self, one: usize, other: usize) -> u64 {
        let mut links = lock(&self.links);
        let mut ends = 0;
        for pair in [(one, other), (other, one)] {
            for end in links.ends.remove(&pair).unwrap_or_default().iter().filter_map(Weak::upgrade)
            {
                end.reset();
                ends += 1;
            }
        }
        ends
    }
}
