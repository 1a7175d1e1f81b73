//! The simulated kernel of one process: its inputs, its outputs, and the order of its threads.
//!
//! ```text
//!            the call returns              the thread runs
//!   Calling ------------------> Returning -----------------> Calling
//!    |   ^
//!    v   | woken: the call is tried again from its start
//!   waits
//! ```
//!
//! Each arrow is one step of a drawn thread, and a thread may be stalled before each. Not here:
//! ptrace ([`crate::tracer`]).
//! Read next: `calls`, the table of all calls.

mod calls;
mod descriptors;
mod files;
mod identity;
mod names;
mod net;
mod polling;
mod signals;
mod streams;
mod threads;
mod time;

use core::net::{Ipv4Addr, SocketAddrV4};
use std::collections::BTreeMap;

use nix::errno::Errno;
use nix::libc::{SYS_fdatasync, SYS_fsync};
use squall_entropy::{Entropy, Owner, Stream};
use squall_raft::process::DiskOp;

use self::descriptors::Table;
use self::files::Files;
pub(crate) use self::files::Listing;
use self::net::Network;
pub use self::net::Segment;
use self::streams::Terminal;
use self::time::Timer;
use crate::tracer::{Guest, MAIN, Stop};
use crate::{Command, Exit};

pub(crate) const MS: u64 = 1_000_000;
pub(crate) const SECOND: u64 = 1_000 * MS;
pub(crate) const NEVER: u64 = u64::MAX;

/// The calls that a process makes at one instant. It then rests, and the longer the more often it
/// has done so without waiting. So a busy loop lets time pass, and costs little.
const SLICE_CALLS: u32 = 64;
const REST_NS: u64 = 50_000;
const REST_NS_MAX: u64 = 10 * MS;

/// This many calls for real files take no time. They differ with the libraries of a machine.
const FREE_CALLS: u32 = 50_000;

/// A process draws one of these: one step in this many is stalled, for at most this time. A random
/// order alone finds few races.
const STALLS: [(u64, u64); 5] = [(0, 0), (0, 0), (200, 50 * MS), (40, 10 * MS), (8, MS)];

/// And one of these: a thread continues for this many steps on average, before the next one is
/// drawn.
const TURN_STEPS: [u64; 3] = [1, 8, 64];

const LATE_SYNC_NS_MAX: u64 = 20 * MS;

/// All that a process starts with, beside its command.
pub(crate) struct Start {
    pub host: String,
    pub address: Ipv4Addr,
    pub nodes: u64,
    pub entropy: u64,
    pub now_ns: u64,
    pub wall_ns: u64,
    /// The time for which threads may be stalled.
    pub stormy_ns: u64,
    pub listing: Listing,
}

/// Something that leaves the process.
pub(crate) enum Output {
    Send(Segment),
    Disk(u64, DiskOp),
    Line(String),
    Listens(SocketAddrV4),
    Exit(Exit),
}

/// The reason why a call has no plain result.
enum Break {
    Error(Errno),
    /// The thread waits, at most until this time.
    Wait(Wait, u64),
    Exit(Exit),
}

type Answer<T = u64> = Result<T, Break>;

impl From<Errno> for Break {
    fn from(error: Errno) -> Self {
        if error == Errno::ESRCH { Self::Exit(error.into()) } else { Self::Error(error) }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wait {
    /// Any change of a descriptor.
    Change,
    Time,
    Disk,
    /// The address, the set of bits, and the place in the queue.
    Futex(u64, u32, u64),
    Signals(u64),
    /// The thread has ended.
    Nothing,
}

#[derive(Clone, Copy, Default)]
struct Call {
    number: i64,
    arguments: [u64; 6],
    began_ns: u64,
    /// The progress of earlier tries, such as the bytes that they have written.
    done: u64,
    /// How often a write was halved, because the disk had no room for it.
    halvings: u32,
}

struct Thread {
    call: Call,
    /// Set once the call has returned.
    result: Option<i64>,
    wait: Option<Wait>,
    /// The end of its wait or its stall.
    ready_ns: u64,
    /// The address of a futex that is cleared at its end.
    clears: u64,
}

pub(crate) struct Kernel {
    guest: Guest,
    command: Command,
    host: String,
    pid: u64,
    pub now_ns: u64,
    /// The wall clock minus the monotonic one.
    wall_offset_ns: u64,
    /// The wall time at the start.
    started_ns: u64,
    /// The two times in the memory of the child.
    shown: (u64, u64),
    threads: BTreeMap<usize, Thread>,
    /// The thread whose call is being answered, and that call.
    current: usize,
    call: Call,
    spawned: usize,
    steps: u64,
    /// The order of threads, and the program's own randomness. They are apart, so that one does not
    /// shift the other.
    request: Stream,
    randomness: Stream,
    jitter: Stream,
    last_cycles: u64,
    turn_steps: u64,
    stalls: (u64, u64),
    calm_from_ns: u64,
    /// The slices since all threads have waited, the calls left in the present one, and the end of
    /// the rest after it.
    slices: u64,
    budget: u32,
    rests_until_ns: u64,
    free_calls: u32,
    /// Signals that no thread has taken yet, each with its thread if it is for a certain one.
    pending: Vec<(Option<usize>, i32)>,
    alarm: Timer,
    limits: BTreeMap<u32, [u64; 2]>,
    table: Table,
    terminal: Terminal,
    files: Files,
    network: Network,
    pub outputs: Vec<Output>,
}

impl Thread {
    fn new(clears: u64) -> Self {
        Self { call: Call::default(), result: Some(0), wait: None, ready_ns: 0, clears }
    }

    const fn wake(&mut self) {
        (self.wait, self.ready_ns) = (None, 0);
    }
}

impl Kernel {
    pub fn new(command: Command, start: Start) -> Result<Self, Exit> {
        let [mut request, mut randomness, jitter, ports] =
            [0, 1, 2, 3].map(|n| Entropy::new(start.entropy).stream(Owner::Boot, n));
        let mut kernel = Self {
            guest: Guest::start(&command, [randomness.u64(), randomness.u64()])
                .map_err(Exit::Unsupported)?,
            command,
            host: start.host,
            pid: randomness.between(1_000, 999_999),
            now_ns: start.now_ns,
            wall_offset_ns: start.wall_ns.saturating_sub(start.now_ns),
            started_ns: start.wall_ns,
            shown: (0, 0),
            threads: [(MAIN, Thread::new(0))].into(),
            current: MAIN,
            call: Call::default(),
            spawned: 0,
            steps: 0,
            turn_steps: TURN_STEPS[request.below(TURN_STEPS.len() as u64) as usize],
            stalls: STALLS[request.below(STALLS.len() as u64) as usize],
            request,
            randomness,
            jitter,
            last_cycles: 0,
            calm_from_ns: start.now_ns + start.stormy_ns,
            slices: 0,
            budget: 0,
            rests_until_ns: 0,
            free_calls: FREE_CALLS,
            pending: Vec::new(),
            alarm: Timer::OFF,
            limits: BTreeMap::new(),
            table: Table::new(),
            terminal: Terminal::default(),
            files: Files::new(&start.listing),
            network: Network::new(start.address, start.nodes, ports),
            outputs: Vec::new(),
        };
        kernel.remove_old_handles(&start.listing);
        Ok(kernel)
    }

    /// The next time at which [`Self::run`] has work without an input.
    pub fn deadline_ns(&self) -> u64 {
        let of_threads = self
            .threads
            .values()
            .map(|thread| thread.ready_ns)
            .min()
            .unwrap_or(NEVER)
            .max(self.rests_until_ns);
        of_threads.min(self.network.deadline_ns()).min(self.timers_deadline_ns())
    }

    /// Returns whether all threads wait for something other than the disk.
    pub fn is_idle(&self) -> bool {
        self.threads.values().all(|thread| thread.wait.is_some_and(|wait| wait != Wait::Disk))
    }

    /// Runs threads until all wait, or the slice is over.
    pub fn run(&mut self) {
        self.fire_timers();
        self.network.fire_timers(self.now_ns);
        self.budget = SLICE_CALLS;
        let ended = self.run_slice();
        self.outputs.extend(self.network.outgoing.drain(..).map(Output::Send));
        if let Err(exit) = ended {
            self.flush_terminal();
            self.outputs.extend(self.farewells().into_iter().map(Output::Send));
            self.outputs.push(Output::Exit(exit));
        }
    }

    fn run_slice(&mut self) -> Result<(), Exit> {
        while self.budget > 0 {
            if std::mem::take(&mut self.network.has_changed) {
                self.wake(Wait::Change);
            }
            self.interrupt_waits()?;
            let Some(thread) = self.pick() else {
                if self.threads.values().all(|thread| thread.wait.is_some()) {
                    (self.slices, self.rests_until_ns, self.terminal.lines_in_a_row) = (0, 0, 0);
                }
                return Ok(());
            };
            (self.current, self.steps) = (thread, self.steps + 1);
            match self.thread().result {
                Some(result) => self.resume(result)?,
                None => self.try_call()?,
            }
        }

        self.slices += 1;
        self.rests_until_ns = self.now_ns + (self.slices * REST_NS).min(REST_NS_MAX);
        Ok(())
    }

    fn thread(&mut self) -> &mut Thread {
        self.threads.get_mut(&self.current).expect("the current thread lives")
    }

    fn pick(&mut self) -> Option<usize> {
        let continues =
            self.threads.get(&self.current).is_some_and(|thread| thread.ready_ns <= self.now_ns);
        if continues && (self.threads.len() == 1 || self.request.below(self.turn_steps) > 0) {
            return Some(self.current);
        }
        let ready = Vec::from_iter(
            self.threads
                .iter()
                .filter(|(_, it)| it.ready_ns <= self.now_ns)
                .map(|(number, _)| *number),
        );
        if ready.len() > 1 {
            Some(ready[self.request.below(ready.len() as u64) as usize])
        } else {
            ready.first().copied()
        }
    }

    fn try_call(&mut self) -> Result<(), Exit> {
        self.call = self.thread().call;
        let result = match self.answer() {
            Ok(value) => value as i64,
            Err(Break::Error(error)) => -(error as i64),
            Err(Break::Exit(exit)) => return Err(exit),
            Err(Break::Wait(Wait::Nothing, _)) => return Ok(()),
            Err(Break::Wait(wait, until_ns)) => {
                let (call, thread) = (self.call, self.thread());
                (thread.call, thread.wait, thread.ready_ns) = (call, Some(wait), until_ns);
                return Ok(());
            }
        };

        self.end_disk_turn();
        self.thread().result = Some(result);
        self.may_stall();

        // The disk does one thing at a time. So a sync returns late, and other threads can write
        // what it has not covered.
        if matches!(self.call.number, SYS_fsync | SYS_fdatasync) && self.threads.len() > 1 {
            let late_ns = self.now_ns
                + self.request.below((self.now_ns - self.call.began_ns).min(LATE_SYNC_NS_MAX));
            self.thread().ready_ns = self.thread().ready_ns.max(late_ns);
        }
        Ok(())
    }

    fn resume(&mut self, result: i64) -> Result<(), Exit> {
        let time = (self.now_ns, self.now_ns + self.wall_offset_ns);
        if std::mem::replace(&mut self.shown, time) != time {
            self.guest.show_time(time.0, time.1)?;
        }

        let mut result = Some(self.deliver_signal(result)?);
        // Calls that concern only the process itself are no reason to change threads.
        for _ in 0..256 {
            match self.guest.resume(self.current, result)? {
                Stop::Call(number, arguments) => {
                    self.call =
                        Call { number, arguments, began_ns: self.now_ns, ..Call::default() };
                    result = None;
                    if !self.is_private() {
                        break;
                    }
                }
                Stop::Cycles => {
                    let cycles = self.cycles();
                    result = Some(self.guest.count_cycles(self.current, cycles));
                }
            }
        }

        let (call, thread) = (self.call, self.thread());
        (thread.call, thread.result) = (call, result);
        if std::mem::take(&mut self.files.was_real) && self.free_calls > 0 {
            self.free_calls -= 1;
        } else {
            self.budget -= 1;
        }
        self.may_stall();
        Ok(())
    }

    fn may_stall(&mut self) {
        self.thread().wake();
        let (one_in, longest_ns) = self.stalls;
        if one_in > 0
            && self.threads.len() > 1
            && self.now_ns < self.calm_from_ns
            && self.request.below(one_in) == 0
        {
            self.thread().ready_ns = self.now_ns + self.request.below(longest_ns);
        }
    }

    fn wake(&mut self, wait: Wait) {
        self.threads.values_mut().filter(|thread| thread.wait == Some(wait)).for_each(Thread::wake);
    }

    /// Lets the current thread wait, unless the time has come.
    const fn wait_until(&self, wait: Wait, until_ns: u64) -> Answer<()> {
        if self.now_ns < until_ns { Err(Break::Wait(wait, until_ns)) } else { Ok(()) }
    }

    /// Ends the run at the current call. `detail` follows its name.
    fn unsupported<T>(&self, detail: impl std::fmt::Display) -> Answer<T> {
        let what = format!("calls {} {detail}", names::of(self.call.number));
        Err(Break::Exit(Exit::Unsupported(what.trim_end().to_owned())))
    }

    /// Returns the flags of a call, if all are known.
    fn flags(&self, flags: u64, known: i32) -> Answer<i32> {
        match flags as i32 & !known {
            0 => Ok(flags as i32),
            unknown => self.unsupported(format_args!("with the flag {unknown:#x}")),
        }
    }

    /// Writes a result into the program's memory, unless the address is null.
    fn put(&self, at: u64, bytes: &[u8]) -> Answer {
        if at != 0 {
            self.guest.write(at, bytes)?;
        }
        Ok(0)
    }

    /// The calls in which its threads wait, for people.
    pub fn describe(&self) -> String {
        let mut counts = BTreeMap::<_, u64>::new();
        for thread in self.threads.values() {
            *counts
                .entry(thread.wait.map_or("running".to_owned(), |_| {
                    format!("in {}", names::of(thread.call.number))
                }))
                .or_default() += 1;
        }
        format!(
            "has threads: {}",
            Vec::from_iter(counts.iter().map(|(state, count)| format!("{count} {state}")))
                .join(", ")
        )
    }

    /// See [`Guest::release`].
    pub fn release(&mut self) -> Option<i32> {
        self.guest.release().ok()
    }
}

/// Fails a call unless a condition holds.
const fn require(holds: bool, error: Errno) -> Answer<()> {
    if holds { Ok(()) } else { fail(error) }
}

const fn fail<T>(error: Errno) -> Answer<T> {
    Err(Break::Error(error))
}
