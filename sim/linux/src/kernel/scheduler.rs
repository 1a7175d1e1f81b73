//! The order of all threads of a machine.
//!
//! ```text
//!            the call returns              the thread runs
//!   Calling ------------------> Returning -----------------> Calling
//!    |   ^
//!    v   | woken: the call is tried again from its start
//!   waits
//! ```
//!
//! Each arrow is one step of a drawn thread, and a thread may be stalled before each. A print is no
//! step, so that an added one keeps the run.

use std::collections::BTreeMap;

use bytes::Bytes;
use nix::libc::{SYS_fdatasync, SYS_fsync};
use squall_entropy::Stream;

use super::processes::ProcessId;
use super::{Answer, Break, Call, Kernel, MS, NEVER, Output, Wait, names};
use crate::Exit;
use crate::tracer::{Stop, ThreadId};

/// The calls that a machine makes at one instant. It then rests, and the longer the more often it
/// has done so without waiting. So a busy loop lets time pass, and costs little.
const SLICE_CALLS: u32 = 64;
const REST_NS: u64 = 50_000;
const REST_NS_MAX: u64 = 10 * MS;

/// This many calls for real files take no time. They differ with the libraries of a machine.
const FREE_CALLS: u32 = 50_000;

/// A thread gives way after this many calls that are no steps, because it may wait in a loop.
const QUIET_CALLS_MAX: u32 = 256;
const PRINTS_MAX: u32 = 2_000;

/// A machine draws one of these: one step in this many is stalled, for at most this time. A random
/// order alone finds few races.
const STALLS: [(u64, u64); 5] = [(0, 0), (0, 0), (200, 50 * MS), (40, 10 * MS), (8, MS)];

/// And one of these: a thread continues for this many steps on average, before the next one is
/// drawn.
const TURN_STEPS: [u64; 3] = [1, 8, 64];

/// And one of these: the time that a sleep of less than a millisecond takes at least, beside other
/// threads. Runtimes poll with such sleeps, which make half of all calls of Go.
const SHORT_SLEEPS_NS: [u64; 4] = [MS, 5 * MS, 5 * MS, 5 * MS];

const LATE_SYNC_NS_MAX: u64 = 20 * MS;

/// The declined calls that a machine reports. A program may try each number.
const DECLINED_MAX: usize = 30;

pub(super) struct Thread {
    pub process: ProcessId,
    pub call: Call,
    /// Set once the call has returned.
    pub result: Option<i64>,
    pub wait: Option<Wait>,
    /// The end of its wait or its stall.
    pub ready_ns: u64,
    /// True while its process is stopped or is ending. It then only finishes its turn at the disk.
    pub is_frozen: bool,
    /// The address of a futex that is cleared at its end, and that of its list of robust mutexes.
    pub clears: u64,
    pub robust_list: u64,
    /// The bytes that its `sendfile` has read.
    pub carried: Option<Bytes>,
}

pub(super) struct Scheduler {
    draws: Stream,
    pub steps: u64,
    turn_steps: u64,
    stalls: (u64, u64),
    pub short_sleep_ns: u64,
    calm_from_ns: u64,
    /// The slices since all threads have waited, the calls left in the present one, and the end of
    /// the rest after it.
    slices: u64,
    budget: u32,
    rests_until_ns: u64,
    free_calls: u32,
    paused_until_ns: u64,
}

impl Thread {
    pub fn new(process: ProcessId, clears: u64) -> Self {
        let (call, result) = (Call::default(), Some(0));
        Self {
            process,
            call,
            result,
            wait: None,
            ready_ns: 0,
            is_frozen: false,
            clears,
            robust_list: 0,
            carried: None,
        }
    }

    pub const fn wake(&mut self) {
        (self.wait, self.ready_ns) = (None, 0);
    }
}

impl Scheduler {
    pub fn new(mut draws: Stream, calm_from_ns: u64) -> Self {
        Self {
            steps: 0,
            turn_steps: one_of(&mut draws, &TURN_STEPS),
            stalls: one_of(&mut draws, &STALLS),
            short_sleep_ns: one_of(&mut draws, &SHORT_SLEEPS_NS),
            draws,
            calm_from_ns,
            slices: 0,
            budget: 0,
            rests_until_ns: 0,
            free_calls: FREE_CALLS,
            paused_until_ns: 0,
        }
    }
}

pub(super) fn one_of<T: Copy>(draws: &mut Stream, choices: &[T]) -> T {
    choices[draws.below(choices.len() as u64) as usize]
}

impl Kernel {
    fn ready_ns(&self, id: ThreadId, thread: &Thread) -> u64 {
        if thread.is_frozen && self.files.thread_at_disk() != Some(id) {
            NEVER
        } else {
            thread.ready_ns.max(self.scheduler.paused_until_ns)
        }
    }

    /// Stops all threads for a while. TCP continues.
    pub const fn pause(&mut self, span_ns: u64) {
        self.scheduler.paused_until_ns = self.now_ns + span_ns;
    }

    /// The next time at which [`Self::run`] has work without an input.
    pub fn deadline_ns(&self) -> u64 {
        let of_threads =
            self.threads.iter().fold(NEVER, |first, (id, it)| first.min(self.ready_ns(*id, it)));
        of_threads
            .max(self.scheduler.rests_until_ns)
            .min(self.network.deadline_ns())
            .min(self.timers_deadline_ns())
    }

    /// Returns whether all threads wait for something other than the disk.
    pub fn is_idle(&self) -> bool {
        self.threads.values().all(|thread| thread.wait.is_some_and(|wait| wait != Wait::Disk))
    }

    /// Runs threads until all wait, or the slice is over.
    pub fn run(&mut self) {
        self.fire_timers();
        self.network.fire_timers(self.now_ns);
        let ended = self.run_slice();
        self.outputs.extend(self.network.outgoing.drain(..).map(Output::Send));
        if let Err(exit) = ended {
            self.flush_terminal();
            self.outputs.push(Output::Exit(exit));
        }
    }

    fn run_slice(&mut self) -> Result<(), Exit> {
        self.scheduler.budget = SLICE_CALLS;
        while self.scheduler.budget > 0 {
            match self.step() {
                Ok(true) => {}
                Ok(false) => {
                    if self.threads.values().all(|thread| thread.wait.is_some() || thread.is_frozen)
                    {
                        (self.scheduler.slices, self.scheduler.rests_until_ns) = (0, 0);
                        self.terminal.lines_in_a_row = 0;
                    }
                    return Ok(());
                }
                Err(exit) => self.end_process(exit)?,
            }
        }

        self.scheduler.slices += 1;
        let rest_ns = (self.scheduler.slices * REST_NS).min(REST_NS_MAX);
        self.scheduler.rests_until_ns = self.now_ns + rest_ns;
        self.processes.entry(self.pid).and_modify(|busy| busy.cpu_ns += rest_ns);
        Ok(())
    }

    /// Takes one step, and returns false if no thread is ready. An error ends the current process.
    fn step(&mut self) -> Result<bool, Exit> {
        if let Some(exit) = self.files.refusal.take() {
            return Err(exit);
        }
        if std::mem::take(&mut self.network.has_changed) {
            self.wake(Wait::Change);
        }
        let last = self.current;
        self.signal_input();
        self.interrupt_waits()?;
        let Some(thread) = self.pick(last) else { return Ok(false) };

        self.switch_to(thread);
        self.scheduler.steps += 1;
        match self.thread().result {
            Some(result) => self.resume(result)?,
            None => self.try_call()?,
        }
        self.process_mut().ending.take().map_or(Ok(true), Err)
    }

    pub(super) fn switch_to(&mut self, thread: ThreadId) {
        let Thread { process, call, .. } = self.threads[&thread];
        (self.current, self.pid, self.call) = (thread, process, call);
    }

    fn pick(&mut self, last: ThreadId) -> Option<ThreadId> {
        let continues =
            self.threads.get(&last).is_some_and(|it| self.ready_ns(last, it) <= self.now_ns);
        if continues
            && (self.threads.len() == 1
                || self.scheduler.draws.below(self.scheduler.turn_steps) > 0)
        {
            return Some(last);
        }
        let ready = self.threads.iter().filter(|(id, it)| self.ready_ns(**id, it) <= self.now_ns);
        let ready = Vec::from_iter(ready.map(|(id, _)| *id));
        if ready.len() > 1 {
            Some(one_of(&mut self.scheduler.draws, &ready))
        } else {
            ready.first().copied()
        }
    }

    /// Tries the current call. Returns its result, unless it waits.
    fn result_of_call(&mut self) -> Result<Option<i64>, Exit> {
        match self.answer() {
            Ok(value) => Ok(Some(value as i64)),
            Err(Break::Error(error)) => Ok(Some(-(error as i64))),
            Err(Break::Declined(error, detail)) => {
                let what = self.call_words(detail);
                if self.declined.len() < DECLINED_MAX && self.declined.insert(what.clone()) {
                    self.outputs.push(Output::Declined(what));
                }
                Ok(Some(-(error as i64)))
            }
            Err(Break::Exit(exit)) => Err(exit),
            Err(Break::Wait(Wait::Nothing, _)) => Ok(None),
            Err(Break::Wait(wait, until_ns)) => {
                self.hold_descriptor();
                let (call, thread) = (self.call, self.thread());
                (thread.call, thread.wait, thread.ready_ns) = (call, Some(wait), until_ns);
                Ok(None)
            }
        }
    }

    fn try_call(&mut self) -> Result<(), Exit> {
        let Some(result) = self.result_of_call()? else { return Ok(()) };
        self.end_disk_turn();
        self.call.mask = None;
        self.end_call(result);
        self.may_stall();

        // The disk does one thing at a time. So a sync returns late, and other threads can write
        // what it has not covered.
        if matches!(self.call.number, SYS_fsync | SYS_fdatasync) && self.threads.len() > 1 {
            let late_ns = self.now_ns
                + self
                    .scheduler
                    .draws
                    .below((self.now_ns - self.call.began_ns).min(LATE_SYNC_NS_MAX));
            self.thread().ready_ns = self.thread().ready_ns.max(late_ns);
        }
        Ok(())
    }

    pub(super) fn end_call(&mut self, result: i64) {
        if let Some((_, object)) = self.call.held.take() {
            self.release(object);
        }
        let (call, thread) = (self.call, self.thread());
        (thread.call, thread.result, thread.carried) = (call, Some(result), None);
        thread.wake();
    }

    fn resume(&mut self, result: i64) -> Result<(), Exit> {
        let (current, times_ns) = (self.current, [self.now_ns, self.now_ns + self.wall_offset_ns]);
        self.guest_mut().show_time(times_ns)?;
        let was_real = self.files.was_real;

        let (mut result, mut quiet_calls, mut prints) = (Some(self.enter_handlers(result)?), 0, 0);
        while quiet_calls < QUIET_CALLS_MAX && prints < PRINTS_MAX {
            let Stop::Call(number, arguments) = self.guest_mut().resume(current, result.take())?
            else {
                let cycles = self.cycles();
                result = Some(self.guest_mut().count_cycles(current, cycles));
                quiet_calls += 1;
                continue;
            };

            self.call = Call { number, arguments, began_ns: self.now_ns, ..Call::default() };
            if self.is_for_terminal() {
                (result, prints) = (self.result_of_call()?, prints + 1);
            } else if self.is_instant() {
                (result, quiet_calls) = (self.result_of_call()?, quiet_calls + 1);
            } else if self.is_private() {
                quiet_calls += 1;
            } else {
                break;
            }
        }

        let (call, thread) = (self.call, self.thread());
        (thread.call, thread.result) = (call, result);
        self.files.was_real = false;
        if was_real && self.scheduler.free_calls > 0 {
            self.scheduler.free_calls -= 1;
        } else {
            self.scheduler.budget -= 1;
        }
        self.may_stall();
        Ok(())
    }

    fn may_stall(&mut self) {
        self.thread().wake();
        let Scheduler { stalls: (one_in, longest_ns), calm_from_ns, draws, .. } =
            &mut self.scheduler;
        if *one_in > 0
            && self.threads.len() > 1
            && self.now_ns < *calm_from_ns
            && draws.below(*one_in) == 0
        {
            self.thread().ready_ns = self.now_ns + draws.below(*longest_ns);
        }
    }

    pub(super) fn wake(&mut self, wait: Wait) {
        self.threads.values_mut().filter(|thread| thread.wait == Some(wait)).for_each(Thread::wake);
    }

    /// Lets the current thread wait, unless the time has come.
    pub(super) const fn wait_until(&self, wait: Wait, until_ns: u64) -> Answer<()> {
        if self.now_ns < until_ns { Err(Break::Wait(wait, until_ns)) } else { Ok(()) }
    }

    /// Returns whether the current call has waited until its deadline. Its arguments then need not
    /// be read again.
    pub(super) fn has_timed_out(&self) -> bool {
        matches!(self.threads[&self.current], Thread { wait: Some(_), ready_ns: 1.., .. })
    }

    /// For each process, the calls in which its threads wait, for people.
    pub fn describe(&self) -> Vec<String> {
        let line = |pid: &ProcessId| {
            let mut counts = BTreeMap::<_, u64>::new();
            for thread in self.threads.values().filter(|thread| thread.process == *pid) {
                let waits = thread.wait.map(|_| format!("in {}", names::of(thread.call.number)));
                *counts.entry(waits.unwrap_or_else(|| "running".to_owned())).or_default() += 1;
            }
            let counts =
                Vec::from_iter(counts.iter().map(|(state, count)| format!("{count} {state}")));
            let name = self.child_name(*pid).map(|name| name + " ").unwrap_or_default();
            format!("{name}has threads: {}", counts.join(", "))
        };
        self.processes.keys().map(line).collect()
    }
}
